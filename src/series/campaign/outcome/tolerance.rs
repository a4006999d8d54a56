//! What the store tolerates: one row for each class of fault.

use std::collections::{BTreeMap, BTreeSet};

use faultbench_checkers::history::sorting::sort_few;
use serde::Serialize;

use crate::faults::effects::FollowUp;
use crate::runner::disks::Reaction;
use crate::series::campaign::cases::classes::known;
use crate::series::campaign::cases::classes::{ClassId, Classes};
use crate::series::campaign::cases::matrix::OptionValue;
use crate::series::campaign::{Campaign, Combination, Strategy, is_decided};
use crate::series::judge::{Answer, Class, Fault};
use crate::series::record::Record;
use crate::verdict::Exit;
use crate::verdict::results::Results;

/// A setting is given up if no cluster has served with it in this many runs.
const FAILED_STARTS_MAX: u32 = 2;

#[derive(Debug, Clone, Serialize)]
pub struct Row {
    /// In `survives`, this word promises the class.
    pub name: &'static str,
    pub title: String,
    #[serde(rename = "promised")]
    pub is_promised: bool,
    /// Why the promise does not cover lost writes and stale reads.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) caveat: Option<String>,
    pub answer: Answer,
    /// Why the class cannot be tested.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub obstacle: Option<String>,
    /// Its observed faults in valid runs, after an acknowledged write.
    pub faults: u64,
    /// The runs that had those faults.
    pub(crate) runs: usize,
    /// Its crash points, and those of them that were tried.
    pub(crate) points: usize,
    pub(crate) points_tried: usize,
    /// The findings that it causes, or else those that hide its result, by position from 1.
    pub findings: Vec<usize>,
    /// How nodes have reacted to its I/O errors or damage in valid runs.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub reactions: BTreeSet<Reaction>,
    /// The controls that have run under its faults, and have failed under none at all. Empty if
    /// another control has failed under them, which shows that the test can see their harm.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub silent_controls: BTreeSet<String>,
    #[serde(skip)]
    needs_power_cut: bool,
    #[serde(skip)]
    spares_data: bool,
    #[serde(skip)]
    is_refused_here: bool,
    #[serde(skip)]
    pub(crate) setting: Option<OptionValue>,
    /// The runs with its setting that served no call; `None` once one has.
    #[serde(skip)]
    failed_starts: Option<u32>,
}

#[derive(Debug, Default, Serialize)]
#[serde(transparent)]
pub struct Tolerance(pub Vec<Row>);

impl Row {
    pub(crate) fn class(&self) -> Class {
        Class {
            is_promised: self.is_promised,
            allows_lost_writes: self.caveat.is_some(),
            needs_power_cut: self.needs_power_cut,
            spares_data: self.spares_data,
        }
    }

    fn is_unusable(&self) -> bool {
        self.failed_starts >= Some(FAILED_STARTS_MAX)
    }

    /// Whether the target can have its faults. A promise applies even if this host cannot test it.
    pub(crate) fn applies(&self) -> bool {
        self.is_of_faults()
            && (self.obstacle.is_none()
                || self.is_promised && (self.is_refused_here || self.is_unusable()))
    }

    /// Whether it is worth a line even though nothing has failed.
    pub fn is_of_faults(&self) -> bool {
        self.name != known::LOAD
    }
}

impl Tolerance {
    pub(crate) fn of(classes: &Classes) -> Tolerance {
        let rows = classes.iter().map(|class| Row {
            name: class.name,
            title: class.title.clone(),
            is_promised: class.is_promised,
            caveat: class.caveat.clone(),
            answer: Answer::NotTested,
            obstacle: class.obstacle.clone(),
            faults: 0,
            runs: 0,
            points: 0,
            points_tried: 0,
            needs_power_cut: class.effects.follow_up == Some(FollowUp::PowerCut),
            is_refused_here: class.is_refused_here,
            spares_data: class.spares_data,
            findings: Vec::new(),
            reactions: BTreeSet::new(),
            silent_controls: BTreeSet::new(),
            setting: class.setting.clone(),
            failed_starts: Some(0),
        });
        Tolerance(rows.collect())
    }

    /// The untested classes that sequences can try. The promised ones come first, and among them
    /// those that lose most.
    pub(crate) fn untested(&self, classes: &Classes) -> Vec<ClassId> {
        let is_due =
            |id: &ClassId| classes[*id].is_drawn() && self.0[id.0].answer == Answer::NotTested;
        let mut due = Vec::from_iter(classes.ids().rev().filter(is_due));
        sort_few(&mut due, |id| {
            let class = &classes[*id];
            (
                !class.is_promised,
                !class.effects.can_harm_data(),
                !class.effects.is_power_cut(),
            )
        });
        due
    }

    /// Notes whether the store starts with the settings that promise more.
    pub(crate) fn learn_start(&mut self, options: &BTreeMap<String, String>, run: &Record) {
        for row in &mut self.0 {
            let is_set = |it: &OptionValue| options.get(&it.name) == Some(&it.value);
            if row.setting.as_ref().is_some_and(is_set) && !run.is_finding() {
                let failed = row.failed_starts.filter(|_| run.ok_ops == 0);
                row.failed_starts = failed.map(|it| it + 1);
                row.obstacle = (row.obstacle.take()).or(row
                    .is_unusable()
                    .then(|| "the store does not start with it".to_owned()));
            }
        }
    }

    pub(crate) fn learn_reactions(
        &mut self,
        classes: &Classes,
        faults: &[Fault],
        results: &Results,
    ) {
        let is_wound =
            |it: &&Fault| it.tests > 0 && classes[ClassId(it.class)].effects.can_destroy_node();
        for fault in faults
            .iter()
            .filter(is_wound)
            .filter(|_| results.verdict.exit() == Exit::Valid)
        {
            self.0[fault.class]
                .reactions
                .extend(&results.disk_reactions);
        }
    }

    /// Whether the combination has a setting that promises more, and with which no cluster starts.
    pub(crate) fn has_unusable_setting(&self, combination: &Combination) -> bool {
        let options = &combination.case.spec.options;
        let unusable = self.0.iter().filter(|it| it.is_unusable());
        unusable
            .flat_map(|it| &it.setting)
            .any(|it| options.get(&it.name) == Some(&it.value))
    }
}

impl Campaign {
    pub(crate) fn fill_rows(&mut self) {
        let mut rows = std::mem::take(&mut self.tolerance.0);
        for (id, row) in (0..).map(ClassId).zip(&mut rows) {
            let judged = &self.judgement.rows[id.0];
            row.answer = judged.answer;
            row.faults = judged.faults;
            row.runs = judged.runs;
            row.findings = judged.findings.iter().map(|at| at + 1).collect();
            let points = self.crash_points.all.iter().filter(|it| it.class == id);
            row.points = points.clone().count();
            row.points_tried = points.filter(|it| it.crashes > 0).count();
            let is_proven = self.combinations.iter().any(|it| {
                it.strategy == Strategy::Control
                    && it.classes.contains(&id)
                    && it.runs.iter().any(Record::is_finding)
            });
            let silent = self.combinations.iter().filter(|it| {
                it.strategy == Strategy::Control
                    && !is_proven
                    && it.classes.last() == Some(&id)
                    && it.runs.iter().any(is_decided)
                    && !self.is_exposed(it)
            });
            row.silent_controls = silent.map(|it| it.weakness().to_owned()).collect();
        }
        self.tolerance.0 = rows;
    }

    /// The settings that have caused a violation, or with which the store does not start.
    pub(crate) fn settings_to_avoid(&self) -> BTreeSet<String> {
        let unusable = self.tolerance.0.iter().filter(|it| it.is_unusable());
        let unusable = unusable
            .flat_map(|it| &it.setting)
            .map(OptionValue::to_string);
        let broken = self.broken_settings().into_iter().map(str::to_owned);
        broken.chain(unusable).collect()
    }
}
