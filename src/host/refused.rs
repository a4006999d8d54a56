//! Errors for failed system calls, with their consequence and a workaround.

use nix::errno::Errno;
use serde::{Deserialize, Serialize};

/// A failed system call. It is serializable so that child processes can report it to their parent.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
#[error("{call} failed with {}: {meaning}; {way_round}", Errno::from_raw(*.errno))]
pub struct Refused {
    /// The call and its main argument, such as `unshare(CLONE_NEWPID)`.
    pub call: String,
    pub errno: i32,
    /// The consequence of the failure.
    pub meaning: String,
    /// A workaround for the user.
    pub way_round: String,
}

impl Refused {
    /// Creates an error with a generic workaround for `errno`.
    pub fn new(call: &str, errno: Errno, meaning: &str) -> Refused {
        Refused {
            call: call.to_owned(),
            errno: errno as i32,
            meaning: meaning.to_owned(),
            way_round: general_workaround(errno).to_owned(),
        }
    }

    /// Creates an error for a call that needs a namespace, or the capabilities granted in one.
    pub fn namespaces(call: &str, errno: Errno, meaning: &str) -> Refused {
        Refused {
            way_round: namespace_workaround(errno, sysctl),
            ..Refused::new(call, errno, meaning)
        }
    }

    /// Creates an error for a `ptrace(2)` call.
    pub fn tracing(call: &str, errno: Errno, meaning: &str) -> Refused {
        Refused {
            way_round: ptrace_workaround(sysctl("kernel.yama.ptrace_scope")),
            ..Refused::new(call, errno, meaning)
        }
    }

    pub fn io(call: &str, error: &std::io::Error, meaning: &str) -> Refused {
        let errno = Errno::from_raw(error.raw_os_error().unwrap_or(0));
        Refused::new(call, errno, meaning)
    }
}

fn general_workaround(errno: Errno) -> &'static str {
    match errno {
        Errno::EMFILE | Errno::ENFILE => "raise the open file limit (ulimit -n)",
        Errno::EAGAIN => "raise the process limit (ulimit -u, or the container's pids limit)",
        Errno::EMSGSIZE => "raise the socket buffer limit (net.core.wmem_max), or run as root",
        Errno::ENOMEM => "free memory or raise the container's memory limit",
        Errno::EPERM | Errno::EACCES => {
            "run as root, or on a host that allows unprivileged user namespaces"
        }
        Errno::ENODEV | Errno::EOPNOTSUPP | Errno::EAFNOSUPPORT => {
            "the kernel lacks this feature: load its module or use another kernel"
        }
        _ => "run `faultbench doctor` to see what this host supports",
    }
}

/// The workaround for a ptrace failure, given Yama's `ptrace_scope`.
fn ptrace_workaround(scope: Option<i64>) -> String {
    match scope {
        Some(2) => "kernel.yama.ptrace_scope is 2 (privileged processes only): `sysctl -w \
                    kernel.yama.ptrace_scope=1`, or run as root"
            .to_owned(),
        Some(3..) => "kernel.yama.ptrace_scope is 3 and cannot be changed: reboot with a lower \
                      value"
            .to_owned(),
        _ => "in a container, add `--cap-add SYS_PTRACE`; otherwise detach any debugger or strace \
              from the process"
            .to_owned(),
    }
}

/// Reads a sysctl; `None` if the kernel does not have it.
fn sysctl(name: &str) -> Option<i64> {
    let path = format!("/proc/sys/{}", name.replace('.', "/"));
    std::fs::read_to_string(path).ok()?.trim().parse().ok()
}

const APPARMOR: &str = "kernel.apparmor_restrict_unprivileged_userns";

/// Ubuntu allows user namespaces to a program whose profile asks for them.
fn apparmor_workaround(program: &std::path::Path) -> String {
    let profile = format!(
        "abi <abi/4.0>, profile faultbench-local {program:?} flags=(unconfined) {{ userns, }}"
    );
    format!(
        "Ubuntu's AppArmor limits user namespaces: install faultbench's .deb, or allow this program \
         with `echo {} | sudo tee /etc/apparmor.d/faultbench-local | sudo apparmor_parser -r`, or \
         allow all with `sudo sysctl -w {APPARMOR}=0`, or run as root",
        crate::text::shell::quote(&profile)
    )
}

/// The workaround for a namespace failure, based on the settings that `sysctl` reads.
fn namespace_workaround(errno: Errno, sysctl: impl Fn(&str) -> Option<i64>) -> String {
    if sysctl(APPARMOR) == Some(1) {
        return apparmor_workaround(&std::env::current_exe().unwrap_or_default());
    }
    let closed = [
        (
            "kernel.unprivileged_userns_clone",
            0,
            1,
            "Debian's restriction",
        ),
        (
            "user.max_user_namespaces",
            0,
            15_000,
            "the limit of user namespaces",
        ),
        (
            "user.max_net_namespaces",
            0,
            15_000,
            "the limit of network namespaces",
        ),
        (
            "user.max_pid_namespaces",
            0,
            15_000,
            "the limit of pid namespaces",
        ),
    ];
    for (name, shut, open, what) in closed {
        if sysctl(name) == Some(shut) {
            return format!("{name} is {shut} ({what}): `sysctl -w {name}={open}`, or run as root");
        }
    }
    match errno {
        Errno::ENOSPC | Errno::EUSERS => {
            "a namespace limit was reached: raise user.max_*_namespaces".to_owned()
        }
        Errno::EINVAL | Errno::ENOSYS => {
            "this kernel was built without the required namespaces (CONFIG_USER_NS, CONFIG_PID_NS, \
             CONFIG_NET_NS)"
                .to_owned()
        }
        Errno::EPERM | Errno::EACCES => {
            "a container's seccomp profile or masked /proc can forbid this: start the container \
             with `--privileged`, or `--cap-add SYS_ADMIN --cap-add NET_ADMIN --security-opt \
             seccomp=unconfined --security-opt apparmor=unconfined --security-opt \
             systempaths=unconfined`; outside a container, run as root"
                .to_owned()
        }
        _ => general_workaround(errno).to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_the_call_errno_and_sysctl() {
        let way = namespace_workaround(Errno::EPERM, |name| {
            (name == "kernel.unprivileged_userns_clone").then_some(0)
        });
        assert!(
            way.contains("sysctl -w kernel.unprivileged_userns_clone=1"),
            "{way}"
        );
        let refused = Refused::new("unshare(CLONE_NEWUSER)", Errno::EPERM, "no user namespace");
        let text = refused.to_string();
        assert!(
            text.starts_with("unshare(CLONE_NEWUSER) failed with EPERM: "),
            "{text}"
        );
    }

    #[test]
    fn ubuntus_limit_gets_a_profile_for_this_program() {
        let way = namespace_workaround(Errno::EACCES, |name| (name == APPARMOR).then_some(1));
        let program = std::env::current_exe().unwrap();
        assert!(
            way.contains(&format!("{program:?} flags=(unconfined) {{ userns, }}")),
            "{way}"
        );
    }

    #[test]
    fn workaround_depends_on_ptrace_scope() {
        assert!(ptrace_workaround(Some(2)).contains("sysctl -w kernel.yama.ptrace_scope=1"));
        assert!(ptrace_workaround(Some(3)).contains("boot"));
        assert_eq!(ptrace_workaround(Some(1)), ptrace_workaround(None));
    }

    #[test]
    fn permissive_sysctls_are_not_blamed() {
        let way = namespace_workaround(Errno::EPERM, |name| match name {
            "kernel.apparmor_restrict_unprivileged_userns" => Some(0),
            "user.max_user_namespaces" => Some(1000),
            _ => None,
        });
        assert!(way.contains("seccomp"), "{way}");
    }
}
