//! A container's resource limits and stop signal, by the names that Docker uses.

use std::io;

use nix::sys::resource::{Resource, getrlimit, setrlimit};
use nix::sys::signal::Signal;

use crate::text::names;

const RESOURCES: [(&str, Resource); 15] = [
    ("core", Resource::RLIMIT_CORE),
    ("cpu", Resource::RLIMIT_CPU),
    ("data", Resource::RLIMIT_DATA),
    ("fsize", Resource::RLIMIT_FSIZE),
    ("locks", Resource::RLIMIT_LOCKS),
    ("memlock", Resource::RLIMIT_MEMLOCK),
    ("msgqueue", Resource::RLIMIT_MSGQUEUE),
    ("nice", Resource::RLIMIT_NICE),
    ("nofile", Resource::RLIMIT_NOFILE),
    ("nproc", Resource::RLIMIT_NPROC),
    ("rss", Resource::RLIMIT_RSS),
    ("rtprio", Resource::RLIMIT_RTPRIO),
    ("rttime", Resource::RLIMIT_RTTIME),
    ("sigpending", Resource::RLIMIT_SIGPENDING),
    ("stack", Resource::RLIMIT_STACK),
];

/// Docker's usual limit on open files. A shell's 1024 is too few for many servers.
const OPEN_FILES: u64 = 1 << 20;
/// The real-time signals, as glibc and Docker number them.
const REAL_TIME: (i32, i32) = (34, 64);

#[derive(Debug, Clone, Copy)]
pub struct Limit {
    resource: Resource,
    soft: u64,
    hard: u64,
}

impl Limit {
    /// A negative value means unlimited.
    pub fn named(name: &str, soft: i64, hard: i64) -> Result<Limit, String> {
        let found = RESOURCES.iter().find(|(known, _)| *known == name);
        let missing = || names::missing("ulimit", name, RESOURCES.iter().map(|(name, _)| *name));
        let resource = found.ok_or_else(missing)?.1;
        let [soft, hard] = [soft, hard].map(|it| u64::try_from(it).unwrap_or(libc::RLIM_INFINITY));
        if soft > hard {
            return Err(format!(
                "ulimit {name}: the soft limit is above the hard limit"
            ));
        }
        Ok(Limit {
            resource,
            soft,
            hard,
        })
    }

    pub fn usual_open_files() -> Limit {
        Limit {
            resource: Resource::RLIMIT_NOFILE,
            soft: OPEN_FILES,
            hard: OPEN_FILES,
        }
    }

    /// Our own hard limit, if it is lower. A container never gets more, whoever runs it.
    pub fn ceiling(&self) -> Option<u64> {
        let (_, ours) = getrlimit(self.resource).ok()?;
        (ours < self.hard).then_some(ours)
    }

    pub(super) fn apply(&self) -> io::Result<()> {
        let hard = self.ceiling().unwrap_or(self.hard);
        Ok(setrlimit(self.resource, self.soft.min(hard), hard)?)
    }
}

/// Reads a signal such as `SIGINT`, `int`, `2` or `SIGRTMIN+3`.
pub fn signal_number(text: &str) -> Result<i32, String> {
    let upper = text.trim().to_ascii_uppercase();
    let name = upper.strip_prefix("SIG").unwrap_or(&upper);
    let (first, last) = REAL_TIME;
    let offset = |text: &str| if text.is_empty() { Some(0) } else { text.parse::<i8>().ok() };
    let number = match (name.strip_prefix("RTMIN"), name.strip_prefix("RTMAX")) {
        (Some(rest), _) => offset(rest).map(|offset| first + i32::from(offset)),
        (_, Some(rest)) => offset(rest).map(|offset| last + i32::from(offset)),
        _ => match format!("SIG{name}").parse::<Signal>() {
            Ok(signal) => Some(signal as i32),
            Err(_) => name.parse().ok(),
        },
    };
    let number = number.filter(|number| (1..=last).contains(number));
    number.ok_or_else(|| format!("{text:?} is not a signal; expected a name such as SIGINT"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn signals_are_read_as_docker_reads_them() {
        for (text, number) in [("SIGINT", 2), ("quit", 3), ("15", 15), ("SIGRTMIN+3", 37)] {
            assert_eq!(signal_number(text), Ok(number));
        }
        for text in ["", "0", "65", "SIGNONE", "RTMAX+1"] {
            assert!(signal_number(text).is_err(), "{text}");
        }
    }
}
