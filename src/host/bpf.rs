//! Classic BPF instructions (`Documentation/networking/filter.rst`), used to filter system calls
//! (`seccomp(2)`) and packets (`socket(7)`).

use libc::sock_filter;

/// Loads the input word at `offset`.
pub(super) const fn load(offset: u32) -> sock_filter {
    statement(libc::BPF_LD | libc::BPF_W | libc::BPF_ABS, offset)
}

pub(super) const fn end(result: u32) -> sock_filter {
    statement(libc::BPF_RET | libc::BPF_K, result)
}

pub(super) const fn statement(code: u32, k: u32) -> sock_filter {
    sock_filter {
        code: code as u16,
        jt: 0,
        jf: 0,
        k,
    }
}

/// A conditional jump: skips `jt` instructions if the comparison with `k` holds, and `jf` if not.
pub(super) const fn jump(comparison: u32, k: u32, jt: u8, jf: u8) -> sock_filter {
    sock_filter {
        jt,
        jf,
        ..statement(libc::BPF_JMP | comparison | libc::BPF_K, k)
    }
}
