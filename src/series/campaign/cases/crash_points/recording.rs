//! Derives the crash points from what a recording run has shown.

mod requests;

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use faultbench_checkers::history::sorting::sort_few;
use sha2::{Digest, Sha256};

use super::{CrashPoint, rounds};
use crate::faults::corrupt_file::{self, Harm};
use crate::faults::disk_fault::Failure;
use crate::faults::effects::Effects;
use crate::faults::request::Request;
use crate::faults::trigger::{Event, FileCount, FileEvent, LOAD, Operation, START_UP, Side};
use crate::faults::{DELAY, KILL, POWER, POWER_CLEAN, POWER_TORN, STRICT_POWER, fail_once};
use crate::runner::disks::FileClass;
use crate::series::campaign::cases::classes::{ClassId, Hit};
use crate::series::campaign::cases::lessons::Absence;
use crate::series::campaign::cases::space::Space;
use crate::series::gate::shard::Shard;
use crate::verdict::results::Results;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Blow {
    Kill,
    CleanCut,
    TornCut,
    StrictCut,
    Fail(Failure),
}

/// A fault at one side of an operation.
struct Moment {
    operation: Operation,
    side: Side,
    blow: Blow,
    /// It leaves a state of its own in each activity. The others are tried in one, and later.
    is_telling: bool,
}

fn moments() -> Vec<Moment> {
    use Blow::{CleanCut, Fail, Kill, StrictCut, TornCut};
    use Failure::{DropPages, Io, NoSpace, ShortWrite};
    use Operation::{Create, Remove, Rename, Sync, Truncate, Write};
    use Side::{After, Before};
    let table: [(Operation, Side, &[Blow], &[Blow]); 12] = [
        (Create, Before, &[], &[Fail(NoSpace)]),
        (Create, After, &[Kill], &[CleanCut, TornCut]),
        (
            Write,
            Before,
            &[Kill, Fail(Io)],
            &[Fail(ShortWrite), Fail(NoSpace)],
        ),
        (Write, After, &[], &[CleanCut, TornCut]),
        (Truncate, Before, &[], &[Fail(Io)]),
        (Truncate, After, &[Kill], &[CleanCut, TornCut]),
        (
            Sync,
            Before,
            &[CleanCut, TornCut, Fail(DropPages), Fail(Io)],
            &[],
        ),
        (Sync, After, &[Kill], &[StrictCut]),
        (Rename, Before, &[Kill], &[Fail(Io)]),
        (Rename, After, &[Kill, CleanCut], &[TornCut, StrictCut]),
        (Remove, Before, &[], &[Fail(Io)]),
        (Remove, After, &[Kill], &[CleanCut, TornCut]),
    ];
    let mut moments = Vec::new();
    for (operation, side, telling, others) in table {
        moments.extend(telling.iter().chain(others).map(|blow| Moment {
            operation,
            side,
            blow: *blow,
            is_telling: telling.contains(blow),
        }));
    }
    moments
}

impl Blow {
    fn request(self) -> Request {
        match self {
            Blow::Kill => Request::of(&KILL),
            Blow::CleanCut => Request::of(&POWER).in_mode(&POWER_CLEAN),
            Blow::TornCut => Request::of(&POWER).in_mode(&POWER_TORN),
            Blow::StrictCut => Request::of(&STRICT_POWER),
            Blow::Fail(failure) => fail_once(failure),
        }
    }
}

/// What a recording run has shown.
pub struct Recording<'a> {
    pub space: &'a Space,
    pub results: &'a Results,
    pub shard: Shard,
    /// It had no stress settings.
    pub is_plain: bool,
    /// It is only of the phase after an absence.
    pub is_of_absence: bool,
}

impl Recording<'_> {
    /// The class of a fault on one node of a role, if the node can have it. Of classes for
    /// different settings, the promised one.
    fn class(&self, fault: &Request, role: Option<&str>) -> Option<ClassId> {
        let topology = &self.results.setting.topology();
        let group = role.map_or(Some(topology.clone()), |it| topology.only(it))?;
        let hit = Hit {
            what: fault,
            nodes: &[group.exposed().nodes().next()?],
            topology,
        };
        let classes = &self.space.classes;
        let all = classes.all_of(&hit).into_iter();
        let possible = all.filter(|it| classes[*it].allows(fault, &group));
        possible.min_by_key(|it| !classes[*it].is_promised)
    }

    fn point(&self, class: ClassId, fault: Request, event: Event) -> CrashPoint {
        CrashPoint {
            alone: self.results.setting.nodes == 1,
            role: None,
            during: LOAD.to_owned(),
            event,
            to: None,
            workload: None,
            power: fault.effects().is_power_cut(),
            fault,
            on_leader: None,
            crashes: 0,
            failures: 0,
            misses: 0,
            earlier: 0,
            class,
            is_telling: true,
            drawn: 0,
            counts: BTreeMap::new(),
            after_rare: None,
            beside: None,
            is_common: false,
            is_plain: self.is_plain,
        }
    }

    fn of_operation(&self, seen: &FileCount) -> Vec<CrashPoint> {
        let all = &self.results.file_operations;
        let is_start_up = seen.during == START_UP;
        let has_states = match self.results.setting.nodes {
            1 => !self.space.with_crash_states.is_empty(),
            _ => self.space.has_cluster_states,
        };
        let mut points = self.of_overlaps(seen);
        for moment in moments()
            .into_iter()
            .filter(|it| it.operation == seen.operation)
        {
            let fault = moment.blow.request();
            let class = match moment.blow {
                Blow::Kill if is_start_up => Some(self.space.classes.named(START_UP)),
                _ if is_start_up => None,
                // Crash states show these. They cannot hold an operation back, nor upgrade.
                _ if has_states
                    && moment.side == Side::After
                    && !Effects::named(&seen.during).is_upgrade() =>
                {
                    None
                }
                // A directory has no pages to drop, and for a file that is the harsher failure.
                Blow::Fail(failure)
                    if seen.operation == Operation::Sync
                        && (failure == Failure::DropPages) == is_directory(&seen.files, all) =>
                {
                    None
                }
                _ => self.class(&fault, seen.role.as_deref()),
            };
            // What a held operation adds to crash states shows best under load.
            let is_crash = !matches!(moment.blow, Blow::Fail(_));
            let is_spare = has_states && is_crash && !is_start_up && seen.during != LOAD;
            let event = FileEvent {
                side: moment.side,
                operation: moment.operation,
                pattern: seen.files.clone(),
            };
            points.extend(class.map(|class| CrashPoint {
                role: seen.role.clone(),
                during: seen.during.clone(),
                is_telling: moment.is_telling && !is_marker(&seen.files, all) && !is_spare,
                counts: [(self.results.setting.rate_per_s, seen.count)].into(),
                after_rare: seen.after_rare,
                ..self.point(class, fault, Event::File(event))
            }));
        }
        points
    }

    /// Holds an operation of some maintenance while its node catches up, or does other maintenance.
    /// The fault only carries the trigger. An operation on a name would block its whole directory.
    fn of_overlaps(&self, seen: &FileCount) -> Vec<CrashPoint> {
        let works = self.space.maintenance_of(self.results.setting.nodes);
        let works = Vec::from_iter(works.filter(Request::is_open));
        let mut all = self.results.file_operations.iter();
        let is_own = works.iter().any(|it| it.family() == seen.during)
            && [Operation::Write, Operation::Sync].contains(&seen.operation)
            && !all.any(|it| it.during == LOAD && it.files == seen.files)
            && seen.role.is_none()
            && self.results.setting.nodes > 1;
        let fault = Request::of(&DELAY)
            .with_strength("1ms")
            .expect("it is a valid delay");
        let Some(class) = self.class(&fault, None).filter(|_| is_own) else {
            return Vec::new();
        };
        let event = Event::File(FileEvent {
            side: Side::Before,
            operation: seen.operation,
            pattern: seen.files.clone(),
        });
        let others = works
            .iter()
            .map(Request::family)
            .filter(|it| *it != seen.during);
        let point = |other: &str| CrashPoint {
            during: seen.during.clone(),
            beside: Some(other.to_owned()),
            is_telling: seen.operation == Operation::Sync,
            ..self.point(class, fault.clone(), event.clone())
        };
        let absence = Absence::fault(self.space).family();
        [absence].into_iter().chain(others).map(point).collect()
    }

    fn of_file(&self, kept: &FileClass) -> Vec<CrashPoint> {
        let topology = self.results.setting.topology();
        let role = kept.role.as_deref();
        let has_peers =
            role.map_or(Some(topology.size()), |it| Some(topology.only(it)?.size())) > Some(2);
        let is_telling = self.is_written_under_load(kept);
        let mut points = Vec::new();
        for harm in [
            Harm::FlipBit,
            Harm::CutTail,
            Harm::ZeroBlock,
            Harm::RemoveFile,
        ] {
            let fault = corrupt_file::aimed(harm, &kept.files, 0);
            let Some(class) = self.class(&fault, role) else {
                continue;
            };
            for on_leader in [false, true].into_iter().filter(|it| *it || has_peers) {
                let event = FileEvent {
                    side: Side::After,
                    operation: Operation::Write,
                    pattern: kept.files.clone(),
                };
                points.push(CrashPoint {
                    role: kept.role.clone(),
                    on_leader: Some(on_leader),
                    is_telling,
                    ..self.point(class, fault.clone(), Event::File(event))
                });
            }
        }
        points
    }

    fn is_written_under_load(&self, kept: &FileClass) -> bool {
        let mut all = self.results.file_operations.iter();
        all.any(|it| it.during == LOAD && it.files == kept.files)
    }

    /// Shards agree on this without talking, even if their recordings differ.
    fn is_own(&self, point: &CrashPoint) -> bool {
        let digest = Sha256::digest(format!("{} {}", point.fault, point.event));
        self.shard
            .has(u16::from_le_bytes([digest[0], digest[1]]).into())
    }

    pub fn add_to(&self, points: &mut Vec<CrashPoint>) {
        let all = &self.results.file_operations;
        let seen = all.iter().filter(|seen| {
            has_effect(seen, all)
                && is_fair(self.space, seen)
                && rounds::can_crash(self.space, &seen.during)
        });
        // An operation that is tried in one activity is tried where it comes most reliably.
        let mut seen = Vec::from_iter(seen);
        sort_few(&mut seen, |it| (it.during == START_UP, it.during != LOAD));
        let of_operations = seen.into_iter().flat_map(|it| self.of_operation(it));
        let of_files = self
            .results
            .file_classes
            .iter()
            .flat_map(|it| self.of_file(it));
        for new in of_operations
            .chain(of_files)
            .chain(self.of_requests())
            .filter(|it| self.is_own(it) && (!self.is_of_absence || Absence::is_phase(&it.during)))
        {
            let is_twin = |it: &&mut CrashPoint| {
                (it.alone, &it.role, &it.event, it.class, it.on_leader)
                    == (new.alone, &new.role, &new.event, new.class, new.on_leader)
                    && (it.during == new.during || !new.is_telling)
                    && it.fault == new.fault
                    && it.to == new.to
                    && it.beside == new.beside
                    && it.workload == new.workload
            };
            match points.iter_mut().find(is_twin) {
                Some(known) if known.during == new.during => {
                    known.is_plain |= new.is_plain;
                    known.counts.extend(new.counts);
                    known.after_rare = known.after_rare.or(new.after_rare);
                }
                Some(_) => {}
                None => points.push(new),
            }
        }
    }
}

/// Whether the files are created and removed without ever being filled.
fn is_marker(files: &str, all: &[FileCount]) -> bool {
    let own = all.iter().filter(|it| it.files == files);
    BTreeSet::from_iter(own.map(|it| it.operation)) == [Operation::Create, Operation::Remove].into()
}

fn is_directory(files: &str, all: &[FileCount]) -> bool {
    all.iter()
        .any(|it| Path::new(&it.files).parent() == Some(Path::new(files)))
}

/// False for a role that is exempt from faults, and for the start-up of a role that others wait
/// for. Their own first start, such as a migration, need not survive its crash.
fn is_fair(space: &Space, seen: &FileCount) -> bool {
    let layout = &space.target.layout;
    let mut awaited = layout.iter().flat_map(|node| &node.after);
    let is_awaited = awaited.any(|(node, _)| seen.role.as_ref() == Some(&layout[node.0].role));
    let mut exempt = layout.iter().filter(|it| it.exempt == Some(true));
    !(is_awaited && seen.during == START_UP)
        && exempt.all(|it| seen.role.as_ref() != Some(&it.role))
}

/// False for the sync of a file or a directory that has not changed in the same activity. Some
/// stores sync all their files when they start.
fn has_effect(seen: &FileCount, all: &[FileCount]) -> bool {
    let changes = |other: &FileCount| match other.operation {
        Operation::Sync => false,
        Operation::Write | Operation::Truncate => other.files == seen.files,
        _ => Path::new(&other.files).parent() == Some(Path::new(&seen.files)),
    };
    // A write through a memory map is not seen, but then the syncs repeat.
    seen.operation != Operation::Sync
        || seen.count > 2
        || all
            .iter()
            .any(|other| other.during == seen.during && changes(other))
}
