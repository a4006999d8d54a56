//! The `faultbench` program.

use std::process::ExitCode;

#[cfg(can_run)]
#[global_allocator]
static ALLOCATOR: faultbench::host::memory::Memory = faultbench::host::memory::Memory;
#[cfg(not(can_run))]
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

fn main() -> ExitCode {
    #[cfg(all(can_run, target_env = "gnu", target_feature = "crt-static"))]
    faultbench::host::nss::use_builtin_services();
    ExitCode::from(faultbench::cli::main(std::env::args_os()).code())
}
