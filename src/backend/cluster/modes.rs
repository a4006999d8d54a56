//! Remembers how a node would have had to be started at each earlier instant.

use std::time::Instant;

use crate::faults::testbed::StartMode;

#[derive(Clone, Default)]
pub struct Modes(Vec<Since>);

#[derive(Clone, Copy)]
struct Since {
    at: Instant,
    mode: Option<StartMode>,
}

impl Modes {
    /// `None` while faultbench is changing the node, so that a start would find it half done.
    pub fn at(&self, instant: Instant) -> Option<StartMode> {
        self.0.iter().rfind(|it| it.at <= instant)?.mode
    }

    pub(super) fn note_wipe(&mut self) {
        self.push(None);
    }

    /// Comes before the start of a process, and after its `init`.
    pub(super) fn note_start(&mut self, mode: StartMode, is_last_process: bool) {
        if self.0.last().and_then(|it| it.mode) != Some(mode) {
            self.push(is_last_process.then_some(mode));
        }
    }

    fn push(&mut self, mode: Option<StartMode>) {
        let at = Instant::now();
        self.0.push(Since { at, mode });
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_node_has_no_mode_from_a_wipe_until_all_its_processes_start() {
        let mut modes = Modes::default();
        let mut instants = Vec::new();
        let steps: [fn(&mut Modes); 5] = [
            |it| it.note_start(StartMode::Usual, true),
            |it| it.note_start(StartMode::Usual, false),
            Modes::note_wipe,
            |it| it.note_start(StartMode::Joining, false),
            |it| it.note_start(StartMode::Joining, true),
        ];
        for step in steps {
            step(&mut modes);
            instants.push(Instant::now());
            std::thread::sleep(std::time::Duration::from_millis(1));
        }
        let usual = Some(StartMode::Usual);
        assert_eq!(
            Vec::from_iter(instants.into_iter().map(|it| modes.at(it))),
            [usual, usual, None, None, Some(StartMode::Joining)]
        );
    }
}
