//! Stubs for unsupported architectures. Creating an `Image` fails, so the rest is unreachable.

use std::sync::Arc;

use nix::errno::Errno;

use super::page::Page;
use crate::host::fabric::Diversion;
use crate::host::listener::Installer;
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
        _: Option<Diversion>,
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
