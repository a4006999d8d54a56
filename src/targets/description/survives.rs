//! What a store promises to survive, beyond the faults that every store must.

use super::Description;
use crate::faults::request::Request;
use crate::faults::trigger::START_UP;
use crate::text::names::same;

/// The word for every fault.
const ALL: &str = "all";

/// The parsed form of a `survives` list.
#[derive(Debug, Clone, Default)]
pub struct Survives {
    pub faults: Vec<Request>,
    /// A kill during the cluster's first start.
    pub start_up: bool,
    pub all: bool,
}

impl Description {
    pub fn promises_in(&self, words: &[String]) -> Result<Survives, String> {
        let mut survives = Survives::default();
        for word in words {
            if same(word, START_UP) {
                survives.start_up = true;
            } else if same(word, ALL) {
                survives.all = true;
            } else {
                let request = Request::parse_in(word, &[], &self.topology(0));
                let request = request.map_err(|problem| format!("`survives`: {problem}"))?;
                survives.faults.push(request);
            }
        }
        Ok(survives)
    }
}
