//! The placeholders of secrets in a plan's options and in its test program's arguments.

use std::collections::BTreeSet;
use std::path::Path;

use super::Setting;
use crate::text::secret::{self, stored};

impl Setting {
    /// All text that can have placeholders.
    pub(crate) fn given_text(&self) -> String {
        let argv = self.program.iter().flat_map(|it| &it.argv);
        Vec::from_iter(self.options.values().chain(argv).map(String::as_str)).join(" ")
    }

    /// Learns the secrets that were kept for the plan in this file.
    pub(super) fn recall_secrets(&mut self, file: &Path) {
        let argv = self.program.iter_mut().flat_map(|it| &mut it.argv);
        for text in self.options.values_mut().chain(argv).chain(&mut self.asked) {
            *text = stored::recalled(file, text);
        }
    }

    /// Fails if a placeholder has no value, since the store would take it for the secret.
    pub(crate) fn check_secrets(&self) -> Result<(), String> {
        let text = self.given_text();
        let missing =
            BTreeSet::from_iter(secret::names_in(&text).filter(|it| secret::is_missing(it)));
        if missing.is_empty() {
            return Ok(());
        }
        let remedy = |name: &&str| {
            let mut options = self.options.iter();
            let option = options.find(|(_, value)| secret::names_in(value).any(|it| it == *name));
            let variable = secret::variable(name);
            match option {
                Some((option, value)) => format!(
                    "\n  for {option}={value}, set the environment variable {variable}, or pass --with {option}=VALUE"
                ),
                None => format!(
                    "\n  for the test program's {{secret:{name}}}, set the environment variable {variable}"
                ),
            }
        };
        Err(format!(
            "this run needs the secrets that were left out of its plan:{}",
            String::from_iter(missing.iter().map(remedy))
        ))
    }
}
