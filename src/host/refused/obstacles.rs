//! Tells what has made this host refuse a call, and the one change that lifts it.

use std::path::Path;

use nix::errno::Errno;

use super::general_workaround;

const APPARMOR: &str = "kernel.apparmor_restrict_unprivileged_userns";
/// The profile that Ubuntu gives a process in a new user namespace.
const LIMITING_PROFILE: &str = "unprivileged_userns";
const DOCKER_OPTIONS: &str = "--user root --cap-add SYS_ADMIN --cap-add NET_ADMIN --cap-add \
                              SYS_PTRACE --device /dev/fuse --security-opt apparmor=unconfined";

/// The host's settings, as files below a root.
pub(super) struct Host<'a> {
    root: &'a Path,
    is_pod: bool,
}

impl Host<'_> {
    pub(super) fn own() -> Host<'static> {
        Host {
            root: Path::new("/"),
            is_pod: std::env::var_os("KUBERNETES_SERVICE_HOST").is_some(),
        }
    }

    /// Empty if there is no such file.
    fn read(&self, path: &str) -> String {
        let text = std::fs::read_to_string(self.root.join(path)).unwrap_or_default();
        text.trim().to_owned()
    }

    /// `None` if the kernel does not have it.
    pub(super) fn sysctl(&self, name: &str) -> Option<i64> {
        let path = format!("proc/sys/{}", name.replace('.', "/"));
        self.read(&path).parse().ok()
    }

    fn is_container(&self) -> bool {
        let marks = [".dockerenv", "run/.containerenv"];
        self.is_pod || marks.iter().any(|it| self.root.join(it).exists())
    }

    fn container_remedy(&self, options: &str) -> String {
        match self.is_pod {
            true => "give the container `securityContext: {privileged: true, runAsUser: 0}`, as \
                     `--on kubernetes --privileged` does"
                .into(),
            false => format!("start the container with `{options}`"),
        }
    }

    /// For a call that needs a namespace, or the capabilities granted in one.
    pub(super) fn for_namespaces(&self, call: &str, errno: Errno) -> String {
        match errno {
            Errno::EPERM | Errno::EACCES => self.for_denial(call, errno),
            Errno::ENOSPC | Errno::EUSERS => {
                let limits = ["user", "net", "pid"].map(|it| format!("user.max_{it}_namespaces"));
                match limits.iter().find(|it| self.sysctl(it) == Some(0)) {
                    Some(name) => format!("{name} is 0: run `sudo sysctl -w {name}=15000`"),
                    None => "a namespace limit was reached: raise user.max_*_namespaces".to_owned(),
                }
            }
            Errno::EINVAL | Errno::ENOSYS => {
                "this kernel was built without the required namespaces (CONFIG_USER_NS, \
                 CONFIG_PID_NS, CONFIG_NET_NS)"
                    .to_owned()
            }
            _ => general_workaround(errno).to_owned(),
        }
    }

    fn for_denial(&self, call: &str, errno: Errno) -> String {
        let is_off = self.sysctl("kernel.unprivileged_userns_clone") == Some(0);
        let is_limited = self.sysctl(APPARMOR) == Some(1);
        // Ubuntu's limit lets this call pass, or fails it with another error.
        let is_filtered = call == "unshare(CLONE_NEWUSER)"
            && errno == Errno::EPERM
            && self.read("proc/self/status").contains("Seccomp:\t2");
        if self.is_container() || is_filtered && !is_off {
            let label = self.read("proc/self/attr/current");
            let profile = label.strip_suffix(" (enforce)");
            let obstacle = match profile.filter(|it| !it.contains(LIMITING_PROFILE)) {
                _ if is_filtered => "the container's seccomp profile forbids namespaces".to_owned(),
                Some(profile) if call.starts_with("mount") => {
                    format!("the container's AppArmor profile {profile} forbids mounts")
                }
                _ => "the container lacks the capabilities for namespaces".to_owned(),
            };
            format!("{obstacle}: {}", self.container_remedy(DOCKER_OPTIONS))
        } else if is_off {
            "user namespaces are off: run `sudo sysctl -w kernel.unprivileged_userns_clone=1`"
                .to_owned()
        } else if is_limited {
            apparmor_workaround(&std::env::current_exe().unwrap_or_default())
        } else {
            "the host's security policy forbids namespaces to this user: run as root".to_owned()
        }
    }

    /// For a seccomp filter with a listener.
    pub(super) fn for_listener(&self, errno: Errno) -> String {
        let release = self.read("proc/sys/kernel/osrelease").to_lowercase();
        match errno {
            Errno::EBUSY if release.contains("microsoft") => {
                "Linux allows one seccomp listener, and WSL's mirrored networking has taken it: set \
                 `networkingMode=nat` in %UserProfile%\\.wslconfig, and run `wsl --shutdown`"
            }
            Errno::EBUSY => {
                "Linux allows one seccomp listener, and a container or sandbox around faultbench \
                 has taken it: run outside it"
            }
            Errno::EINVAL | Errno::ENOSYS => {
                "this kernel has no seccomp listeners: use Linux 5.9 or later"
            }
            Errno::EPERM | Errno::EACCES => {
                "a seccomp profile forbids further filters: in a container, add `--security-opt \
                 seccomp=unconfined`"
            }
            _ => general_workaround(errno),
        }
        .to_owned()
    }

    /// For a device that cannot be opened. Its kernel module has the same name.
    pub(super) fn for_device(&self, path: &str, errno: Errno) -> String {
        let module = path.rsplit('/').next().unwrap_or(path);
        match errno {
            Errno::EACCES => format!("run `sudo chmod 666 {path}`"),
            Errno::ENOENT | Errno::EPERM if self.is_container() => {
                self.container_remedy(&format!("--device {path}"))
            }
            Errno::ENOENT | Errno::ENODEV => format!("run `sudo modprobe {module}`"),
            _ => general_workaround(errno).to_owned(),
        }
    }
}

/// Ubuntu allows user namespaces to a program whose profile asks for them.
fn apparmor_workaround(program: &Path) -> String {
    let profile = format!(
        "abi <abi/4.0>, profile faultbench-local {program:?} flags=(unconfined) {{ userns, }}"
    );
    format!(
        "Ubuntu's AppArmor limits user namespaces: allow them to this program with `echo {} | sudo \
         tee /etc/apparmor.d/faultbench-local | sudo apparmor_parser -r`",
        crate::text::shell::quote(&profile)
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    type File = (&'static str, &'static str);

    const UBUNTU: File = ("proc/sys/kernel/apparmor_restrict_unprivileged_userns", "1");
    const DOCKER: File = (".dockerenv", "");
    const FILTER: File = ("proc/self/status", "NoNewPrivs:\t0\nSeccomp:\t2\n");
    const PROFILE: File = ("proc/self/attr/current", "docker-default (enforce)\n");
    const WSL: File = (
        "proc/sys/kernel/osrelease",
        "6.6.87.2-microsoft-standard-WSL2",
    );
    const UNSHARE: &str = "unshare(CLONE_NEWUSER)";
    const MAP: &str = "write(/proc/self/setgroups)";

    fn on(files: &[File], ask: impl Fn(Host<'_>) -> String) -> String {
        let root = tempfile::tempdir().unwrap();
        for (path, text) in files {
            let path = root.path().join(path);
            std::fs::create_dir_all(path.parent().unwrap()).unwrap();
            std::fs::write(path, text).unwrap();
        }
        ask(Host {
            root: root.path(),
            is_pod: false,
        })
    }

    fn names(files: &[File], call: &str, errno: Errno, words: &[&str]) {
        let way = on(files, |host| host.for_namespaces(call, errno));
        assert!(words.iter().all(|it| way.contains(it)), "{way}");
        assert_eq!(way.matches('`').count(), 2, "one command: {way}");
    }

    #[test]
    fn ubuntus_limit_gets_a_profile_for_this_program() {
        let program = std::env::current_exe().unwrap();
        let profile = format!("{program:?} flags=(unconfined) {{ userns, }}");
        names(&[UBUNTU], MAP, Errno::EACCES, &[&profile]);
        names(&[UBUNTU, FILTER], MAP, Errno::EPERM, &[&profile]);
    }

    #[test]
    fn a_container_on_ubuntu_gets_its_own_obstacle_and_options() {
        let all = [UBUNTU, DOCKER, FILTER, PROFILE];
        let seccomp = ["seccomp profile", DOCKER_OPTIONS];
        names(&all, UNSHARE, Errno::EPERM, &seccomp);
        names(&[UBUNTU, FILTER], UNSHARE, Errno::EPERM, &seccomp);
        let apparmor = ["profile docker-default forbids mounts", DOCKER_OPTIONS];
        names(
            &all,
            "mount(/, MS_REC|MS_PRIVATE)",
            Errno::EACCES,
            &apparmor,
        );
        names(&all, MAP, Errno::EACCES, &["capabilities", DOCKER_OPTIONS]);
        let in_pod = on(&[UBUNTU], |mut host| {
            host.is_pod = true;
            host.for_namespaces(MAP, Errno::EACCES)
        });
        assert!(in_pod.contains("privileged: true"), "{in_pod}");
    }

    #[test]
    fn a_sysctl_is_blamed_only_for_its_own_error() {
        let off = ("proc/sys/kernel/unprivileged_userns_clone", "0");
        let none = ("proc/sys/user/max_user_namespaces", "0");
        let (turn_on, raise) = (["userns_clone=1"], ["max_user_namespaces=15000"]);
        names(&[off, FILTER], UNSHARE, Errno::EPERM, &turn_on);
        names(&[UBUNTU, off, none], UNSHARE, Errno::ENOSPC, &raise);
        let open = on(&[(UBUNTU.0, "0")], |it| {
            it.for_namespaces(MAP, Errno::EPERM)
        });
        assert!(!open.contains("AppArmor"), "{open}");
    }

    #[test]
    fn only_wsl_gets_its_networking_mode() {
        let has_mode = |files| on(files, |it| it.for_listener(Errno::EBUSY)).contains("=nat");
        assert!(has_mode(&[WSL]) && has_mode(&[WSL, DOCKER]) && !has_mode(&[DOCKER]));
    }

    #[test]
    fn a_device_is_missing_or_closed() {
        let way = |files, errno| on(files, |it| it.for_device("/dev/fuse", errno));
        assert!(way(&[], Errno::ENOENT).contains("modprobe fuse"));
        assert!(way(&[DOCKER], Errno::ENOENT).contains("--device /dev/fuse"));
        assert!(way(&[DOCKER], Errno::EACCES).contains("chmod 666 /dev/fuse"));
    }
}
