//! Counts a node's file operations, and holds the one that a trigger waits for.
//!
//! A held operation is put aside unanswered. The file system goes on with other requests, so the
//! node's other threads keep running.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Instant;

use parking_lot::Mutex;
use tokio::sync::oneshot;

use super::changes::Changes;
use crate::faults::trigger::{FileChange, FileCount, FileEvent, Operation, Side};
use crate::host::activities::Activities;
use crate::text::names::Name;
use crate::text::pattern::{file_class, matches_path};

/// The rest of an operation.
type Rest = Box<dyn FnOnce(Release) + Send>;

/// How an operation gets past the wires.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Release {
    AtOnce,
    AfterHold,
    /// It must have no further effect.
    Abandoned,
}

#[derive(Default)]
pub struct Tripwires(Mutex<State>);

#[derive(Default)]
struct State {
    /// While the node is down, operations come from faultbench or from an `init` command.
    is_running: bool,
    wires: BTreeMap<u64, Wire>,
    armed: u64,
    activities: Activities<(Operation, String)>,
    changes: Changes,
}

struct Wire {
    event: FileEvent,
    /// The number of matching events until the wire trips.
    left: u32,
    tripped: Option<oneshot::Sender<String>>,
    held: Option<Rest>,
}

/// Dropping this removes the wire, and continues the operation that it holds.
pub struct WireGuard(Arc<Tripwires>, u64);

impl Drop for WireGuard {
    fn drop(&mut self) {
        let wire = self.0.0.lock().wires.remove(&self.1);
        if let Some(rest) = wire.and_then(|wire| wire.held) {
            rest(Release::AfterHold);
        }
    }
}

impl Tripwires {
    /// The receiver gets the path of the file at the `nth` such event.
    pub fn arm(
        self: &Arc<Self>,
        event: FileEvent,
        nth: u32,
    ) -> (WireGuard, oneshot::Receiver<String>) {
        let (tripped, receiver) = oneshot::channel();
        let wire = Wire {
            event,
            left: nth,
            tripped: Some(tripped),
            held: None,
        };
        let mut state = self.0.lock();
        state.armed += 1;
        let number = state.armed;
        state.wires.insert(number, wire);
        (WireGuard(Arc::clone(self), number), receiver)
    }

    /// Calls `rest` now, unless this event trips a wire. A rename has two paths, and is known by
    /// the first. Otherwise one into a name could not be told from one out of it.
    pub(super) fn pass(
        &self,
        (side, operation): (Side, Operation),
        paths: &[String],
        rest: impl FnOnce(Release) + Send + 'static,
    ) {
        let mut state = self.0.lock();
        if let Some(path) = paths.first().filter(|_| state.is_running) {
            if side == Side::After {
                let class = file_class(path);
                state.changes.note(operation, &class);
                state.activities.count((operation, class));
            }
            for wire in state.wires.values_mut() {
                let event = &wire.event;
                let is_kind = (event.side, event.operation) == (side, operation);
                if !is_kind || !matches_path(&event.pattern, path) {
                    continue;
                }
                wire.left = wire.left.saturating_sub(1);
                if let Some(tripped) = wire.tripped.take_if(|_| wire.left == 0) {
                    wire.held = Some(Box::new(rest));
                    // The guard continues the operation if nobody is waiting any more.
                    let _ = tripped.send(paths.join(" to "));
                    return;
                }
            }
        }
        drop(state);
        rest(Release::AtOnce);
    }

    /// Whether an operation is held before it has taken effect.
    pub(super) fn holds_one_back(&self) -> bool {
        let holds = |wire: &Wire| wire.held.is_some() && wire.event.side == Side::Before;
        self.0.lock().wires.values().any(holds)
    }

    pub fn start(&self) {
        let mut state = self.0.lock();
        state.changes.is_serving = false;
        state.is_running = true;
    }

    pub fn note_serving(&self) {
        self.0.lock().changes.is_serving = true;
    }

    pub fn changed_files(&self) -> BTreeMap<String, FileChange<Instant>> {
        self.0.lock().changes.of_data()
    }

    /// Holds no more operations until the node [starts](Self::start) again. Returns whether one is
    /// held now. The kernel cannot end a process that waits for such an operation.
    pub fn stop(&self) -> bool {
        let mut state = self.0.lock();
        state.is_running = false;
        state.changes.note_stop();
        state.wires.values().any(|wire| wire.held.is_some())
    }

    /// Continues the held operations, or gives up those that have not begun.
    pub fn release(&self, goes_on: bool) {
        let take = |wire: &mut Wire| wire.held.take();
        let held = Vec::from_iter(self.0.lock().wires.values_mut().filter_map(take));
        let release = if goes_on { Release::AfterHold } else { Release::Abandoned };
        held.into_iter().for_each(|rest| rest(release));
    }

    pub fn begin_activity(&self, activity: Name) {
        self.0.lock().activities.begin(activity);
    }

    /// Does nothing if another activity has begun since.
    pub fn end_activity(&self, activity: Name, at: Instant) {
        self.0.lock().activities.end(activity, at);
    }

    pub fn counts(&self) -> Vec<FileCount> {
        let activities = &mut self.0.lock().activities;
        let mut all = Vec::new();
        for (during, counts) in activities.highest().clone() {
            all.extend(counts.into_iter().map(|(class, count)| FileCount {
                role: None,
                during: during.to_owned(),
                after_rare: activities.after_rare(during, &class),
                operation: class.0,
                files: class.1,
                count,
            }));
        }
        all
    }
}

#[cfg(test)]
mod tests {
    use std::sync::mpsc;

    use super::*;

    /// Passes a sync of each file, and returns the channel on which the operations end.
    fn sync(wires: &Tripwires, side: Side, files: &[&str]) -> mpsc::Receiver<(String, bool)> {
        let (sender, ended) = mpsc::channel();
        for file in files {
            let (sender, file) = (sender.clone(), (*file).to_owned());
            let paths = [file.clone()];
            let rest = move |release| drop(sender.send((file, release != Release::Abandoned)));
            wires.pass((side, Operation::Sync), &paths, rest);
        }
        ended
    }

    fn second_sync_of_a_log() -> (Arc<Tripwires>, WireGuard, oneshot::Receiver<String>) {
        let wires = Arc::<Tripwires>::default();
        let event = FileEvent {
            side: Side::Before,
            operation: Operation::Sync,
            pattern: "*.log".into(),
        };
        let (guard, tripped) = wires.arm(event, 2);
        (wires, guard, tripped)
    }

    #[test]
    fn only_the_chosen_operation_is_held() {
        let (wires, guard, mut tripped) = second_sync_of_a_log();
        assert_eq!(
            sync(&wires, Side::Before, &["a.log", "b.log"])
                .try_iter()
                .count(),
            2
        );
        wires.start();
        assert_eq!(
            sync(&wires, Side::After, &["a.log", "b.log"])
                .try_iter()
                .count(),
            2
        );
        let ended = sync(&wires, Side::Before, &["1.log", "db", "2.log", "3.log"]);
        assert!(
            ended
                .try_iter()
                .map(|(file, _)| file)
                .eq(["1.log", "db", "3.log"])
        );
        assert_eq!(tripped.try_recv().unwrap(), "2.log");
        drop(guard);
        assert_eq!(ended.try_recv(), Ok(("2.log".to_owned(), true)));
    }

    #[test]
    fn a_crash_fails_the_held_operation_once() {
        let (wires, guard, _tripped) = second_sync_of_a_log();
        wires.start();
        let ended = sync(&wires, Side::Before, &["1.log", "2.log"]);
        assert!(wires.stop());
        wires.release(false);
        drop(guard);
        assert!(
            ended
                .try_iter()
                .map(|(_, goes_on)| goes_on)
                .eq([true, false])
        );
    }

    #[test]
    fn a_common_operation_is_marked_where_it_follows_a_rare_one() {
        let wires = Tripwires::default();
        wires.start();
        wires.begin_activity("load");
        sync(&wires, Side::After, &["log"]);
        wires.begin_activity("replace");
        sync(&wires, Side::After, &["log", "log", "copy", "log", "log"]);
        let marked = wires.counts().into_iter();
        let marked = marked.filter_map(|it| Some(format!("{} #{}", it.files, it.after_rare?)));
        assert_eq!(Vec::from_iter(marked), ["./log #3"]);
    }

    #[test]
    fn operations_are_counted_by_activity() {
        let wires = Tripwires::default();
        wires.start();
        for files in [&["1.log", "2.log"][..], &["3.log"]] {
            wires.begin_activity("kill");
            sync(&wires, Side::After, files);
        }
        wires.end_activity("kill", Instant::now());
        sync(&wires, Side::After, &["db"]);
        let counts = wires.counts().into_iter();
        let counts = counts.map(|it| format!("{} {} {}", it.during, it.files, it.count));
        assert!(counts.eq(["kill ./*.log 2", "load ./db 1"]));
    }
}
