//! What stands for fast-forwarding on processors without it.

/// Creating a `Timekeeper` always fails.
pub mod virtual_time {
    use std::convert::Infallible;
    use std::time::Duration;

    use nix::errno::Errno;

    use crate::host::refused::Refused;

    pub struct Timekeeper(Infallible);

    impl Timekeeper {
        pub fn new() -> Result<Timekeeper, Refused> {
            let meaning = "fast-forwarding needs an x86-64 processor";
            Err(Refused {
                way_round: "pass --real-time".to_owned(),
                ..Refused::new("ptrace", Errno::ENOSYS, meaning)
            })
        }

        pub fn adopt(&mut self, _root: i32) -> Result<(), Refused> {
            match self.0 {}
        }

        pub fn kill(&mut self, _root: i32) {
            match self.0 {}
        }

        pub fn pause(&mut self, _root: i32) -> (usize, usize) {
            match self.0 {}
        }

        pub fn resume(&mut self, _root: i32) {
            match self.0 {}
        }

        pub fn note_input(&mut self, _root: i32) {
            match self.0 {}
        }

        pub fn now(&self) -> Duration {
            match self.0 {}
        }

        pub fn advance_to(&mut self, _time: Duration) {
            match self.0 {}
        }

        pub fn next_deadline(&self) -> Option<Duration> {
            match self.0 {}
        }

        pub fn run_until_idle(&mut self) -> Result<bool, String> {
            match self.0 {}
        }
    }
}
