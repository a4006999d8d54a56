//! User and host name lookups in a statically linked binary.
//!
//! Even a static glibc loads the modules listed in `/etc/nsswitch.conf`, such as `systemd` or
//! `sss`. Those modules are built for the host's glibc and can crash with any other version.

use std::ffi::{c_char, c_int};

unsafe extern "C" {
    fn __nss_configure_lookup(database: *const c_char, services: *const c_char) -> c_int;
}

/// Restricts lookups to `/etc/passwd`, `/etc/hosts` and DNS, which glibc 2.34 and later support
/// without modules. Call this before starting any thread.
pub fn use_builtin_services() {
    for (database, services) in [(c"passwd", c"files"), (c"hosts", c"files dns")] {
        // SAFETY: both arguments are static, NUL-terminated strings.
        unsafe { __nss_configure_lookup(database.as_ptr(), services.as_ptr()) };
    }
}
