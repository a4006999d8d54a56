//! Errors for failed system calls, with their consequence and a workaround.

mod obstacles;

use nix::errno::Errno;
use serde::{Deserialize, Serialize};

use obstacles::Host;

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
            way_round: Host::own().for_namespaces(call, errno),
            ..Refused::new(call, errno, meaning)
        }
    }

    /// Creates an error for a `ptrace(2)` call.
    pub fn tracing(call: &str, errno: Errno, meaning: &str) -> Refused {
        Refused {
            way_round: ptrace_workaround(Host::own().sysctl("kernel.yama.ptrace_scope")),
            ..Refused::new(call, errno, meaning)
        }
    }

    /// Creates an error for a seccomp filter with a listener.
    pub(super) fn listening(errno: Errno, meaning: &str) -> Refused {
        Refused {
            way_round: Host::own().for_listener(errno),
            ..Refused::new("seccomp(SECCOMP_SET_MODE_FILTER)", errno, meaning)
        }
    }

    /// Creates an error for a device that cannot be opened.
    pub(in crate::host) fn device(path: &str, error: &std::io::Error, meaning: &str) -> Refused {
        let refused = Refused::io(&format!("open({path})"), error, meaning);
        Refused {
            way_round: Host::own().for_device(path, Errno::from_raw(refused.errno)),
            ..refused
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
        Errno::EADDRNOTAVAIL => "all local ports are in use, so lower --rate or --concurrency",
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_the_call_and_errno() {
        let refused = Refused::new("unshare(CLONE_NEWUSER)", Errno::EPERM, "no user namespace");
        let text = refused.to_string();
        assert!(
            text.starts_with("unshare(CLONE_NEWUSER) failed with EPERM: "),
            "{text}"
        );
    }

    #[test]
    fn workaround_depends_on_ptrace_scope() {
        assert!(ptrace_workaround(Some(2)).contains("sysctl -w kernel.yama.ptrace_scope=1"));
        assert!(ptrace_workaround(Some(3)).contains("boot"));
        assert_eq!(ptrace_workaround(Some(1)), ptrace_workaround(None));
    }
}
