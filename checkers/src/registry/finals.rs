//! Notices that a history may end with final reads that its file does not mark.

use super::alternative::{Alternative, Choice};
use super::survey::Survey;
use super::understand::Understood;
use crate::formats::{Format, Map};

const TRANSFERS_UNJUDGED: &str = "a bank whose balances must add up; the effect of each transfer is \
                                  not judged, unless you pass --consistency strict-serializable";

/// The models in which a mark changes what a read must return.
const CONVERGING: [&str; 3] = ["counter", "counter-bounds", "set"];

impl Survey {
    /// Adds the readings in which each client's last read is final, if the file leaves that open.
    /// Call it only if no consistency model is asked for: it also notes what a bank then ignores.
    pub fn doubt_finals(&self, understood: &mut Understood, format: &Format, map: &Map) {
        if understood.model.name == "bank" && self.sample().iter().any(|op| op.f == "transfer") {
            understood.notes.push(TRANSFERS_UNJUDGED.to_owned());
        }
        let has_marks = map.finals().is_some() || self.sample().iter().any(|op| op.is_final);
        if has_marks || !CONVERGING.contains(&understood.model.name) {
            return;
        }
        let [this, other] = [false, true].map(|are_last| Choice::Map(Map::of_finals(are_last)));
        let question = match format.name {
            "history-txt" | "jepsen-log" => {
                understood.notes.push(format!(
                    "a history without final reads, which only history.edn marks; use {other} if \
                     it ends with them"
                ));
                "which reads are final, as the run's history.edn does"
            }
            // Maelstrom's g-set marks its final reads in no file.
            "edn" if self.order.has_read_after_pause() => {
                "whether the reads after its pause are final, so that earlier reads may lag"
            }
            _ => return,
        };
        let [milder, stricter] = Alternative::both_ways(question, this, other);
        // Only a broadcast passes without marks although a node lacks an element at the end.
        if self.sample().iter().any(|op| op.f == "broadcast") {
            understood.alternatives.push(stricter);
        }
        understood.alternatives.push(milder);
    }
}
