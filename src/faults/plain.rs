//! Faults that have no mode or strength.

use std::fmt;
use std::sync::Arc;

use super::evidence::Injection;
use super::selector::SelectedNodes;
use super::testbed::Testbed;
use super::{Action, Family, Outage};

/// The signature of [`Action::inject`].
pub type Inject = fn(&Arc<dyn Testbed>, &SelectedNodes) -> Injection;

/// An action without parameters. Displays as its family's name.
#[derive(Debug)]
pub struct Plain {
    family: &'static Family,
    outage: Outage,
    inject: Inject,
}

impl Plain {
    pub fn action(family: &'static Family, outage: Outage, inject: Inject) -> Arc<dyn Action> {
        Arc::new(Plain {
            family,
            outage,
            inject,
        })
    }
}

impl fmt::Display for Plain {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.family.name)
    }
}

impl Action for Plain {
    fn family(&self) -> &'static Family {
        self.family
    }

    fn outage(&self) -> Outage {
        self.outage
    }

    fn inject(&self, testbed: &Arc<dyn Testbed>, selected: &SelectedNodes) -> Injection {
        (self.inject)(testbed, selected)
    }
}
