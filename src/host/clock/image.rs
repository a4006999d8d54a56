//! What a process gets with its clock: the shim, and the changes that lead its vDSO's clock
//! symbols there.
//!
//! All 64-bit processes on a host have the same vDSO, although its address varies. We therefore
//! work out the changes once, from our own vDSO.

use nix::errno::Errno;

use super::page::PAGE_BYTES;
use super::remote::Remote;
use super::shim::{self, SHIM, Table};
use super::vdso;
use crate::host::processor::{INSTRUCTION_ALIGNMENT_BYTES, SYSCALL, VDSO_PREFIX};
use crate::host::refused::Refused;

/// Maps the name of a vDSO function to the address of its replacement in the shim.
type Replacement = fn(&[u8]) -> Option<u64>;

#[derive(Debug)]
pub(super) struct Image {
    /// Padded to whole pages. Its table is not yet filled in.
    shim: Vec<u8>,
    vdso_length: u64,
    /// Offsets in the vDSO: two functions that the shim calls, and a `syscall` instruction.
    clock_gettime: u64,
    gettimeofday: u64,
    syscall: u64,
    /// Offset of a `syscall` instruction in the shim.
    syscall_in_shim: u64,
    /// The words of the vDSO that change, each after its offset.
    changes: Vec<(u64, u64)>,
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
        vdso::own()
            .and_then(|vdso| Image::of(&vdso, code, replacement))
            .ok_or_else(strange)
    }

    fn of(vdso: &[u8], code: &[u8], replacement: Replacement) -> Option<Image> {
        let mut shim = code.to_vec();
        shim.resize(code.len().next_multiple_of(PAGE_BYTES), 0);
        let symbols = vdso::symbols(vdso)?;
        let function = |name: &[u8]| {
            let mut symbols = symbols.iter();
            let found = symbols.find(|it| it.name.strip_prefix(VDSO_PREFIX) == Some(name));
            found.map(|it| it.value)
        };
        let redirected = vdso::redirected(vdso, replacement)?;
        let words = vdso.as_chunks().0.iter().zip(redirected.as_chunks().0);
        let changes = (0..).step_by(size_of::<u64>()).zip(words);
        Some(Image {
            shim,
            vdso_length: vdso.len() as u64,
            clock_gettime: function(b"clock_gettime")?,
            gettimeofday: function(b"gettimeofday")?,
            syscall: find_syscall(vdso)?,
            syscall_in_shim: find_syscall(code)?,
            changes: changes
                .filter(|(_, (old, new))| old != new)
                .map(|(offset, (_, new))| (offset, u64::from_le_bytes(*new)))
                .collect(),
        })
    }

    pub(super) fn length(&self) -> usize {
        self.shim.len()
    }

    /// Address of a `syscall` instruction in the vDSO.
    pub(super) fn syscall_in(&self, vdso: u64) -> u64 {
        vdso + self.syscall
    }

    /// Address of a `syscall` instruction in the shim. The filter does not trap calls from there.
    pub(super) fn syscall_in_shim(&self) -> u64 {
        SHIM + self.syscall_in_shim
    }

    /// The shim for a process whose vDSO is at `vdso`. Map it at [`SHIM`].
    pub(super) fn for_vdso(&self, vdso: u64) -> Vec<u8> {
        let table = Table {
            vdso,
            vdso_length: self.vdso_length,
            clock_gettime: vdso + self.clock_gettime,
            gettimeofday: vdso + self.gettimeofday,
        }
        .bytes();
        let mut bytes = self.shim.clone();
        bytes[..table.len()].copy_from_slice(&table);
        bytes
    }

    /// Changes the process's vDSO. The kernel gives it its own copy of each page that we write.
    pub(super) fn redirect(&self, remote: &Remote, vdso: u64) -> Result<(), Errno> {
        let mut changes = self.changes.iter();
        changes.try_for_each(|&(offset, word)| remote.write(vdso + offset, word))
    }
}

fn find_syscall(code: &[u8]) -> Option<u64> {
    let found = code
        .windows(SYSCALL.len())
        .step_by(INSTRUCTION_ALIGNMENT_BYTES)
        .position(|bytes| bytes == SYSCALL);
    Some((found? * INSTRUCTION_ALIGNMENT_BYTES) as u64)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rejects_invalid_images() {
        let of = |vdso: &[u8]| Image::of(vdso, shim::code(), shim::replacement);
        assert!(of(b"").is_none());
        assert!(of(&[0; 4096]).is_none());
        let mut torn = vdso::own().unwrap();
        assert!(of(&torn).is_some());
        torn.truncate(1000);
        assert!(of(&torn).is_none());
    }
}
