//! Reads the kernel's vDSO, an ELF file (`elf(5)`), and redirects some of its functions.

use super::page::PAGE_BYTES;
use crate::host::processor::jump_to;

const HEADER_BYTES: usize = 64;
const SEGMENT_BYTES: usize = 56;
const SECTION_BYTES: usize = 64;
const SYMBOL_BYTES: usize = 24;
const SHT_DYNSYM: u32 = 11;
const SHN_UNDEF: u16 = 0;
const SHN_ABS: u16 = 0xfff1;

/// Offsets of fields in the file's header, in that of a segment, and in that of a section.
const E_PHOFF: usize = 32;
const E_SHOFF: usize = 40;
const E_PHNUM: usize = 56;
const E_SHNUM: usize = 60;
const E_SHSTRNDX: usize = 62;
const P_FILESZ: usize = 32;
const P_MEMSZ: usize = 40;
const SH_OFFSET: usize = 24;

/// Suits instructions, their constants and the section headers.
const ALIGNMENT_BYTES: usize = 16;

pub(super) struct Symbol<'a> {
    pub name: &'a [u8],
    /// File offset of `value`.
    place: usize,
    pub value: u64,
}

/// Copies our own vDSO, rounded up to whole pages. Its section headers mark where it ends.
pub(super) fn own() -> Option<Vec<u8>> {
    // SAFETY: getauxval(3) has no preconditions.
    let address = unsafe { libc::getauxval(libc::AT_SYSINFO_EHDR) } as *const u8;
    if address.is_null() {
        return None;
    }
    // SAFETY: the kernel maps a whole ELF file there, read-only, for the life of the process.
    let header = unsafe { std::slice::from_raw_parts(address, HEADER_BYTES) };
    let length = file_bytes(header)?.next_multiple_of(PAGE_BYTES);
    // SAFETY: as above, and the mapping ends with a whole page.
    Some(unsafe { std::slice::from_raw_parts(address, length) }.to_vec())
}

fn file_bytes(header: &[u8]) -> Option<usize> {
    Some(sections(header)?.last()? + SECTION_BYTES)
}

/// The offsets of the section headers, if this is a 64-bit ELF file.
fn sections(header: &[u8]) -> Option<impl Iterator<Item = usize> + Clone + use<>> {
    let is_elf64 = header.starts_with(b"\x7fELF\x02");
    let (first, count) = (offset_at(header, E_SHOFF)?, u16_at(header, E_SHNUM)?);
    is_elf64.then(|| (0..usize::from(count)).map(move |index| first + index * SECTION_BYTES))
}

/// The offset of the header of the only segment that is loaded.
fn segment(file: &[u8]) -> Option<usize> {
    let (first, count) = (offset_at(file, E_PHOFF)?, u16_at(file, E_PHNUM)?);
    let mut headers = (0..usize::from(count)).map(|index| first + index * SEGMENT_BYTES);
    headers.find(|header| u32_at(file, *header) == Some(libc::PT_LOAD))
}

/// The function symbols that the file exports.
pub(super) fn symbols(file: &[u8]) -> Option<Vec<Symbol<'_>>> {
    let mut headers = sections(file)?;
    let part = |header: usize| {
        let offset = offset_at(file, header + SH_OFFSET)?;
        let end = offset.checked_add(offset_at(file, header + 32)?)?;
        Some((offset, file.get(offset..end)?))
    };
    let is_dynsym = |header: &usize| u32_at(file, header + 4) == Some(SHT_DYNSYM);
    let dynsym = headers.clone().find(is_dynsym)?;
    let (start, table) = part(dynsym)?;
    let (_, names) = part(headers.nth(u32_at(file, dynsym + 40)? as usize)?)?;
    let mut found = Vec::new();
    for (index, entry) in table.as_chunks::<SYMBOL_BYTES>().0.iter().enumerate() {
        let section = u16_at(entry, 6)?;
        if section != SHN_UNDEF && section != SHN_ABS {
            let name = names.get(u32_at(entry, 0)? as usize..)?;
            found.push(Symbol {
                name: name.split(|&byte| byte == 0).next()?,
                place: start + index * SYMBOL_BYTES + 8,
                value: offset_at(entry, 8)? as u64,
            });
        }
    }
    Some(found)
}

/// A file of the same length, in which each symbol that has a `replacement` leads to that address.
///
/// Some programs reject a symbol outside the loaded segment, so a jump is added to its end. The
/// kernel's own code stays where it is, since Go on Arm must know when a signal arrives there.
pub(super) fn redirected(
    file: &[u8],
    replacement: impl Fn(&[u8]) -> Option<u64>,
) -> Option<Vec<u8>> {
    let segment = segment(file)?;
    let loaded = offset_at(file, segment + P_MEMSZ)?;
    let mut new = file.get(..loaded)?.to_vec();
    let mut jumps = Vec::new();
    for symbol in symbols(file)? {
        let Some(address) = replacement(symbol.name) else {
            continue;
        };
        let known = jumps.iter().find(|(to, _)| *to == address);
        let place = known.map(|(_, place)| *place).unwrap_or_else(|| {
            let place = new.len().next_multiple_of(ALIGNMENT_BYTES);
            new.resize(place, 0);
            new.extend(jump_to(address));
            jumps.push((address, place));
            place
        });
        set(&mut new, symbol.place, place)?;
    }
    let added = (new.len() - loaded).next_multiple_of(ALIGNMENT_BYTES);
    new.resize(loaded + added, 0);
    set(&mut new, segment + P_FILESZ, loaded + added)?;
    set(&mut new, segment + P_MEMSZ, loaded + added)?;
    append_sections(&mut new, file, loaded)?;
    (new.len() <= file.len()).then(|| {
        new.resize(file.len(), 0);
        new
    })
}

/// Appends the part of `file` that is not loaded, if it still fits. Only debuggers read it.
fn append_sections(new: &mut Vec<u8>, file: &[u8], loaded: usize) -> Option<()> {
    let added = new.len() - loaded;
    let rest = file.get(loaded..file_bytes(file)?)?;
    if new.len() + rest.len() > file.len() {
        new.get_mut(E_SHNUM..E_SHSTRNDX + 2)?.fill(0);
        return set(new, E_SHOFF, 0);
    }
    new.extend(rest);
    let moved = sections(file)?.map(|header| header + added + SH_OFFSET);
    for place in moved.chain([E_SHOFF]) {
        let offset = offset_at(new, place)?;
        if offset >= loaded {
            set(new, place, offset + added)?;
        }
    }
    Some(())
}

fn set(bytes: &mut [u8], place: usize, value: usize) -> Option<()> {
    *bytes.get_mut(place..)?.first_chunk_mut()? = (value as u64).to_le_bytes();
    Some(())
}

fn u16_at(bytes: &[u8], offset: usize) -> Option<u16> {
    Some(u16::from_le_bytes(*bytes.get(offset..)?.first_chunk()?))
}

fn u32_at(bytes: &[u8], offset: usize) -> Option<u32> {
    Some(u32::from_le_bytes(*bytes.get(offset..)?.first_chunk()?))
}

fn offset_at(bytes: &[u8], offset: usize) -> Option<usize> {
    Some(u64::from_le_bytes(*bytes.get(offset..)?.first_chunk()?) as usize)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::host::clock::shim::replacement;

    fn loaded(file: &[u8]) -> usize {
        offset_at(file, segment(file).unwrap() + P_MEMSZ).unwrap()
    }

    #[test]
    fn every_symbol_stays_in_the_segment_and_only_clocks_are_redirected() {
        let mut old = own().unwrap();
        old.extend([0; PAGE_BYTES]);
        let new = redirected(&old, replacement).unwrap();
        let mut faked = 0;
        for (before, after) in symbols(&old).unwrap().iter().zip(symbols(&new).unwrap()) {
            let code = &new[..loaded(&new)][after.value as usize..];
            match replacement(after.name) {
                Some(address) => {
                    assert!(code.starts_with(&jump_to(address)));
                    faked += 1;
                }
                None => assert_eq!(after.value, before.value),
            }
            let original = before.value as usize..loaded(&old);
            assert_eq!(new[original.clone()], old[original]);
        }
        assert!(faked >= 2);
    }

    #[test]
    fn a_file_without_room_loses_only_its_section_headers() {
        let mut old = own().unwrap();
        old.extend([0; PAGE_BYTES]);
        let roomy = redirected(&old, replacement).unwrap();
        old.truncate(file_bytes(&old).unwrap());
        let tight = redirected(&old, replacement).unwrap();
        assert_eq!((tight.len(), file_bytes(&tight)), (old.len(), None));
        let segment = HEADER_BYTES..loaded(&roomy);
        assert_eq!(tight[segment.clone()], roomy[segment]);
    }
}
