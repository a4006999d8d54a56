//! Drives the real search against the model store, on a clock of its own.

use std::cell::Cell;
use std::path::Path;
use std::time::{Duration, Instant};

use crate::backend;
use crate::series::campaign::{Campaign, Earlier, Exploration, Memory, Selection, Worker};
use crate::series::gate::shard::Shard;
use crate::series::record::Record;
use crate::series::spec::RunSpec;
use crate::series::tests::model::{Store, journalled, target};
use crate::series::{Ending, Ran, Source};

/// One campaign, with the journals of all its processes.
pub struct Night {
    pub selection: Selection,
    pub journal: Vec<Record>,
    /// The fault families that the host lacks.
    pub excluded: Vec<&'static str>,
    /// What the file of the memory holds.
    pub saved: Memory,
    _dir: tempfile::TempDir,
}

/// One process of a campaign. It resumes if its shard has a journal.
#[derive(Debug, Clone, Copy)]
pub struct Process {
    pub shard: Shard,
    pub jobs: usize,
    pub time_limit_s: u64,
    /// The user interrupts it after this many runs.
    pub runs_max: usize,
}

impl Default for Process {
    fn default() -> Process {
        Process {
            shard: Shard::default(),
            jobs: 2,
            time_limit_s: 60,
            runs_max: usize::MAX,
        }
    }
}

struct InProgress {
    ends_s: f64,
    ran: Ran,
}

impl Night {
    pub fn new(nodes: usize, survives: &[&str]) -> Night {
        let dir = tempfile::tempdir().unwrap();
        let selection = Selection {
            given: RunSpec::parse(&["-t", &target(dir.path(), nodes), "--rate=1"]).unwrap(),
            survives: survives.iter().map(ToString::to_string).collect(),
            ..Selection::default()
        };
        Night {
            selection,
            journal: Vec::new(),
            excluded: Vec::new(),
            saved: Memory::default(),
            _dir: dir,
        }
    }

    /// `fields` go before the tables of the file.
    pub fn add_to_target(&self, fields: &str) {
        let file = self.selection.given.target();
        let text = std::fs::read_to_string(file).unwrap();
        std::fs::write(file, format!("{fields}\n{text}\n")).unwrap();
    }

    pub fn begin_next(&mut self) {
        self.selection.memory = self.saved.clone();
        self.journal.clear();
    }

    fn explore(
        &mut self,
        process: Process,
        search: impl FnOnce(Exploration<'_>) -> Ending,
    ) -> Campaign {
        let selection = &self.selection;
        let (mut campaign, mut space) = selection.plan().unwrap();
        campaign.shard = process.shard;
        campaign.inherit(&self.saved);
        let backend = backend::of(&campaign.combinations[0].case.outline().unwrap().setting);
        let strategies =
            selection.fit(backend, || self.excluded.clone(), &mut space, &mut campaign);
        let ending = search(Exploration {
            worker: Worker::new(&campaign, &space, String::new()),
            campaign: &mut campaign,
            space: &space,
            strategies: &strategies.unwrap(),
            seeds: &selection.seeds(),
            passes: selection.passes(),
            until_fails: false,
            watch: &mut |_, _| Ok(()),
            headroom: None,
            started: Instant::now(),
            time_limit: Duration::from_secs(process.time_limit_s),
            shrinks: false,
        });
        campaign.conclude(ending);
        if process.shard.count() == 1 {
            let file = serde_json::to_string(&campaign.passed_on()).unwrap();
            self.saved = serde_json::from_str(&file).unwrap();
        }
        campaign
    }

    pub fn search(&mut self, store: &Store, process: Process) -> Campaign {
        let is_own = |run: &&Record| Worker::of(run).unwrap().shard == process.shard;
        let own = self.journal.iter().filter(is_own).cloned().collect();
        let earlier = Earlier::new(own, Vec::new(), Path::new("")).unwrap();
        let mut lines = Vec::new();
        let campaign = self.explore(process, |exploration| {
            let now_s = std::rc::Rc::new(Cell::new(0.0));
            let clock = now_s.clone();
            let mut search =
                exploration.search(earlier, move || Duration::from_secs_f64(clock.get()));
            let mut running = Vec::new();
            while lines.len() < process.runs_max {
                while running.len() < process.jobs
                    && let Some(job) = search.next()
                {
                    assert!(now_s.get() < 1.1 * process.time_limit_s as f64 + 60.0);
                    let ran = store.run(job);
                    running.push(InProgress {
                        ends_s: now_s.get() + ran.record.seconds + 0.5,
                        ran,
                    });
                }
                running.sort_by(|a, b| b.ends_s.total_cmp(&a.ends_s));
                let Some(InProgress { ends_s, mut ran }) = running.pop() else {
                    break;
                };
                now_s.set(ends_s);
                search.annotate(&mut ran);
                lines.push(journalled(&ran.record));
                assert!(search.take(ran).unwrap().is_continue());
            }
            let ending = if lines.len() < process.runs_max {
                Ending::Finished
            } else {
                Ending::Interrupted
            };
            lines.extend(search.last_line(ending));
            search.end(ending)
        });
        self.journal.extend(lines);
        campaign
    }

    /// Merges as if the time limit, and no interrupt, had ended each search.
    pub fn merge_as_ended(&mut self) -> Campaign {
        self.journal = self
            .journal
            .drain(..)
            .filter_map(Worker::mark_end)
            .collect();
        self.merge()
    }

    pub fn merge(&mut self) -> Campaign {
        let earlier = Earlier::new(self.journal.clone(), Vec::new(), Path::new("")).unwrap();
        self.explore(Process::default(), |exploration| {
            exploration.sum_up(earlier);
            Ending::Finished
        })
    }
}
