//! Stubs for unsupported architectures. Creating an `Image` fails, so the rest is unreachable.

use std::sync::Arc;

use nix::errno::Errno;

use super::page::Page;
use crate::host::listener::{Installer, Interceptors};
use crate::host::refused::Refused;

#[derive(Debug)]
pub(super) enum Image {}

#[derive(Debug)]
pub(in crate::host) enum Watch {}

impl Image {
    pub(super) fn of_host() -> Result<Image, Refused> {
        Err(Refused {
            way_round: "run on an x86-64 machine".to_owned(),
            ..Refused::new(
                "faking a wall clock",
                Errno::ENOSYS,
                "fake clocks require the x86-64 architecture",
            )
        })
    }
}

impl Watch {
    pub(super) fn begin(
        _: &Arc<Page>,
        image: &Arc<Image>,
        _: Interceptors,
    ) -> Result<Watch, Refused> {
        match **image {}
    }

    pub(in crate::host) fn installer(&self) -> Installer {
        match *self {}
    }

    pub(in crate::host) fn first_program(self, _: impl Fn() -> bool) -> Result<(), Refused> {
        match self {}
    }
}

/// Stubs for fast-forwarding. Creating a `Timekeeper` always fails.
pub mod virtual_time {
    use std::time::Duration;

    use super::{Image, Refused};

    pub struct Timekeeper(Image);

    impl Timekeeper {
        pub fn new() -> Result<Timekeeper, Refused> {
            Image::of_host().map(Timekeeper)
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
