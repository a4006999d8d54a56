//! The replacement vDSO: the shim, followed by a copy of the vDSO's ELF image. The copy's wall
//! clock symbols point to the shim, and its other symbols point to the real vDSO.
//!
//! All 64-bit processes on a host have the same vDSO, although its address varies. We therefore
//! build the image once, from our own vDSO, and relocate it for each process.

use nix::errno::Errno;

use super::page::PAGE_BYTES;
use super::shim::{self, SHIM, Table};
use crate::host::processor::{INSTRUCTION_ALIGNMENT_BYTES, SYSCALL, VDSO_PREFIX};
use crate::host::refused::Refused;

/// Sizes and types of the ELF format (`elf(5)`).
const SECTION_BYTES: usize = 64;
const SYMBOL_BYTES: usize = 24;
const SHT_DYNSYM: u32 = 11;
const SHN_UNDEF: u16 = 0;
const SHN_ABS: u16 = 0xfff1;

/// Maps the name of a vDSO function to the address of its replacement in the shim.
type Replacement = fn(&[u8]) -> Option<u64>;

#[derive(Debug)]
pub(super) struct Image {
    /// The shim (padded to whole pages) followed by the vDSO copy. The symbols in `others` are not
    /// yet relocated.
    bytes: Vec<u8>,
    /// Offset of the vDSO copy in `bytes`.
    copy: usize,
    vdso_length: u64,
    /// Offsets in the real vDSO: two functions that the shim calls, and a `syscall` instruction.
    clock_gettime: u64,
    gettimeofday: u64,
    syscall: u64,
    /// Offset of a `syscall` instruction in the shim.
    syscall_in_shim: u64,
    /// Symbols that point to the real vDSO: (offset of the value in `bytes`, offset in the vDSO).
    others: Vec<(usize, u64)>,
}

impl Image {
    /// Fails if the kernel provides no vDSO or its format is unknown.
    pub(super) fn of_host() -> Result<Image, Refused> {
        Image::with_shim(shim::code(), shim::replacement)
    }

    /// Like [`Image::of_host`], with another shim. `code` must begin with room for a [`Table`].
    pub(super) fn with_shim(code: &[u8], replacement: Replacement) -> Result<Image, Refused> {
        let strange = || Refused {
            call: "getauxval(AT_SYSINFO_EHDR)".to_owned(),
            errno: Errno::ENOEXEC as i32,
            meaning: "cannot fake a clock: the kernel's vDSO is missing or has an unknown format"
                .to_owned(),
            way_round: "boot without `vdso=0`, or use another kernel".to_owned(),
        };
        own_vdso()
            .and_then(|vdso| Image::of(&vdso, code, replacement))
            .ok_or_else(strange)
    }

    fn of(vdso: &[u8], code: &[u8], replacement: Replacement) -> Option<Image> {
        let mut bytes = code.to_vec();
        bytes.resize(bytes.len().next_multiple_of(PAGE_BYTES), 0);
        let copy = bytes.len();
        bytes.extend_from_slice(vdso);
        let mut image = Image {
            bytes,
            copy,
            vdso_length: vdso.len() as u64,
            clock_gettime: 0,
            gettimeofday: 0,
            syscall: find_syscall(vdso)?,
            syscall_in_shim: find_syscall(code)?,
            others: Vec::new(),
        };
        for symbol in symbols(vdso)? {
            match symbol.name.strip_prefix(VDSO_PREFIX) {
                Some(b"clock_gettime") => image.clock_gettime = symbol.value,
                Some(b"gettimeofday") => image.gettimeofday = symbol.value,
                _ => {}
            }
            let place = copy + symbol.place;
            match replacement(symbol.name) {
                Some(address) => image.point_symbol_at(place, address),
                None => image.others.push((place, symbol.value)),
            }
        }
        (image.clock_gettime != 0 && image.gettimeofday != 0).then_some(image)
    }

    /// Points a symbol at `address`. Loaders add symbol values to the image base with wrapping
    /// arithmetic, so any address is reachable.
    fn point_symbol_at(&mut self, place: usize, address: u64) {
        let offset = address.wrapping_sub(self.address());
        self.bytes[place..place + 8].copy_from_slice(&offset.to_le_bytes());
    }

    /// The vDSO address to put in a process's auxiliary vector.
    pub(super) fn address(&self) -> u64 {
        SHIM + self.copy as u64
    }

    pub(super) fn length(&self) -> usize {
        self.bytes.len()
    }

    /// Address of a `syscall` instruction in the real vDSO.
    pub(super) fn syscall_in(&self, vdso: u64) -> u64 {
        vdso + self.syscall
    }

    /// Address of a `syscall` instruction in the shim. The filter does not trap calls from there.
    pub(super) fn syscall_in_shim(&self) -> u64 {
        SHIM + self.syscall_in_shim
    }

    /// Relocates the image for a process whose real vDSO is at `vdso`. Map the result at [`SHIM`].
    pub(super) fn for_vdso(&self, vdso: u64) -> Vec<u8> {
        let table = Table {
            vdso,
            vdso_length: self.vdso_length,
            clock_gettime: vdso + self.clock_gettime,
            gettimeofday: vdso + self.gettimeofday,
        }
        .bytes();
        let mut bytes = self.bytes.clone();
        bytes[..table.len()].copy_from_slice(&table);
        for &(place, value) in &self.others {
            let offset = (vdso + value).wrapping_sub(self.address());
            bytes[place..place + 8].copy_from_slice(&offset.to_le_bytes());
        }
        bytes
    }
}

fn find_syscall(code: &[u8]) -> Option<u64> {
    let found = code
        .windows(SYSCALL.len())
        .step_by(INSTRUCTION_ALIGNMENT_BYTES)
        .position(|bytes| bytes == SYSCALL);
    Some((found? * INSTRUCTION_ALIGNMENT_BYTES) as u64)
}

/// Copies our own vDSO, rounded up to whole pages. Its section headers mark where it ends.
fn own_vdso() -> Option<Vec<u8>> {
    const HEADER_BYTES: usize = 64;
    // SAFETY: getauxval(3) has no preconditions.
    let address = unsafe { libc::getauxval(libc::AT_SYSINFO_EHDR) } as *const u8;
    if address.is_null() {
        return None;
    }
    // SAFETY: the kernel maps a whole ELF file there, read-only, for the life of the process.
    let header = unsafe { std::slice::from_raw_parts(address, HEADER_BYTES) };
    let (sections, count) = sections(header)?;
    let length = (sections + count * SECTION_BYTES).next_multiple_of(PAGE_BYTES);
    // SAFETY: as above, and the mapping ends with a whole page.
    Some(unsafe { std::slice::from_raw_parts(address, length) }.to_vec())
}

/// The offset and count of the section headers, if this is a 64-bit ELF file.
fn sections(header: &[u8]) -> Option<(usize, usize)> {
    let is_elf64 = header.starts_with(b"\x7fELF\x02");
    let (offset, count) = (u64_at(header, 40)?, u16_at(header, 60)?);
    is_elf64.then_some((offset as usize, usize::from(count)))
}

struct Symbol<'a> {
    name: &'a [u8],
    /// File offset of `value`.
    place: usize,
    value: u64,
}

/// The function symbols that an ELF file exports.
fn symbols(file: &[u8]) -> Option<Vec<Symbol<'_>>> {
    let (first, count) = sections(file)?;
    let section = |index: usize| file.get(first + index * SECTION_BYTES..);
    let part = |header: &[u8]| {
        let (offset, length) = (u64_at(header, 24)? as usize, u64_at(header, 32)? as usize);
        Some((offset, file.get(offset..offset.checked_add(length)?)?))
    };
    let mut headers = (0..count).filter_map(section);
    let dynsym = headers.find(|header| u32_at(header, 4) == Some(SHT_DYNSYM))?;
    let (start, table) = part(dynsym)?;
    let (_, names) = part(section(u32_at(dynsym, 40)? as usize)?)?;
    let mut found = Vec::new();
    for (index, entry) in table.chunks_exact(SYMBOL_BYTES).enumerate() {
        let section = u16_at(entry, 6)?;
        if section != SHN_UNDEF && section != SHN_ABS {
            let name = names.get(u32_at(entry, 0)? as usize..)?;
            found.push(Symbol {
                name: name.split(|&byte| byte == 0).next()?,
                place: start + index * SYMBOL_BYTES + 8,
                value: u64_at(entry, 8)?,
            });
        }
    }
    Some(found)
}

fn u16_at(bytes: &[u8], offset: usize) -> Option<u16> {
    Some(u16::from_le_bytes(*bytes.get(offset..)?.first_chunk()?))
}

fn u32_at(bytes: &[u8], offset: usize) -> Option<u32> {
    Some(u32::from_le_bytes(*bytes.get(offset..)?.first_chunk()?))
}

fn u64_at(bytes: &[u8], offset: usize) -> Option<u64> {
    Some(u64::from_le_bytes(*bytes.get(offset..)?.first_chunk()?))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn symbols_point_to_the_shim_or_the_real_vdso() {
        let vdso = 0x7fff_1234_5000;
        let image = Image::of_host().unwrap();
        let bytes = image.for_vdso(vdso);
        let symbols = symbols(&bytes[image.copy..]).unwrap();
        assert!(symbols.len() >= 4);
        let mut faked = 0;
        for symbol in symbols {
            let leads_to = image.address().wrapping_add(symbol.value);
            match shim::replacement(symbol.name) {
                Some(address) => {
                    assert_eq!(leads_to, address);
                    faked += 1;
                }
                None => assert!((vdso..vdso + image.vdso_length).contains(&leads_to)),
            }
        }
        assert!(faked >= 2);
    }

    #[test]
    fn rejects_invalid_images() {
        let of = |vdso: &[u8]| Image::of(vdso, shim::code(), shim::replacement);
        assert!(of(b"").is_none());
        assert!(of(&[0; 4096]).is_none());
        let mut torn = own_vdso().unwrap();
        torn.truncate(1000);
        assert!(of(&torn).is_none());
    }
}
