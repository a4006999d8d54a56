//! Makes the runs that the judge needs: contrast runs, second tries and replays.

use super::{Attempt, Search};
use crate::backend::{self, RunError};
use crate::plan::Plan;
use crate::series::campaign::cases::space::REPEAT_FACTOR;
use crate::series::campaign::outcome::memory::Remembered;
use crate::series::campaign::{Combination, Space, Strategy};
use crate::series::gate::file::Case;
use crate::series::judge::{Contrast, Lack, Need, Removal};
use crate::series::reruns::again;
use crate::series::reruns::stronger::Shortfall;
use crate::series::spec::RunSpec;
use crate::series::unplanned::Unplanned;
use crate::text::names::joined;

impl Space {
    /// The options of a finding's run, with today's files. Fails if they no longer fit the target.
    pub(crate) fn replay(&self, earlier: &Remembered) -> Result<RunSpec, RunError> {
        let stored = RunSpec::parse(&earlier.args);
        let mut stored = stored.map_err(|error| RunError::Refused(error.to_string()))?;
        stored.binaries.clear();
        stored.images.clear();
        let spec = self.given.clone().over(stored);
        backend::check_faults(&spec.outline(earlier.seed)?).map(|()| spec)
    }
}

/// The finding's smallest plan, with the files that `spec` names.
fn smallest(earlier: &Remembered, spec: &RunSpec) -> Option<Plan> {
    let plan = Plan::read(earlier.smallest.as_ref()?.as_bytes()).ok()?;
    again::with_files_of(plan, spec.outline(earlier.seed).ok()?.setting)
}

impl Search<'_> {
    /// The first run that is wanted and has not begun.
    pub(super) fn needed(&mut self, is_wanted: impl Fn(&Need) -> bool) -> Option<Attempt> {
        loop {
            let mut needs = self.of.campaign.judgement.needs.iter();
            let need = needs
                .find(|it| is_wanted(it) && !self.met.contains(it))?
                .clone();
            self.met.insert(need.clone());
            let attempt = match need {
                Need::Contrast {
                    run,
                    contrast,
                    is_optional: true,
                    ..
                } => self.cause_of(run, contrast),
                Need::Contrast { run, contrast, .. } => self.contrast(run, contrast),
                Need::Retry { run, lack } => self.retry(run, lack),
                Need::Replay {
                    earlier,
                    tries_before,
                } => self.replay(earlier, tries_before),
                Need::Aims { .. } => None,
            };
            if attempt.is_some() {
                return attempt;
            }
        }
    }

    /// A rerun that helps to confirm the cause of a failure. `is_idle` says that the
    /// search has nothing else to do.
    pub(super) fn confirmation(&mut self, is_idle: bool) -> Option<Attempt> {
        let needs = self.of.campaign.judgement.confirmations.clone();
        if needs.is_empty() || !self.has_time_to_confirm(is_idle) {
            return None;
        }
        needs
            .into_iter()
            .find_map(|need| match (self.met.insert(need.clone()), need) {
                (true, Need::Contrast { run, contrast, .. }) => self.contrast(run, contrast),
                _ => None,
            })
    }

    /// Another run of the plan that a run has had.
    fn again(&self, run: usize) -> Option<Attempt> {
        let campaign = &*self.of.campaign;
        let account = &campaign.accounts[run];
        let record = &account.record;
        let mut attempt = self.attempt(account.combination, record.seed);
        if attempt.case.args != record.args {
            let spec = RunSpec::parse(&record.args).ok()?;
            attempt.case = Case::new(record.case.clone(), spec, &[record.seed]);
        }
        let origin = campaign.origin_of(run);
        if account.has_smallest_plan {
            attempt.plan = Some(smallest(origin.replayed?, &attempt.case.spec)?);
        }
        attempt.without = origin.without;
        attempt
            .like
            .clone_from(&campaign.evidence[run].facts.faults);
        Some(attempt)
    }

    fn contrast(&mut self, run: usize, contrast: Contrast) -> Option<Attempt> {
        let mut attempt = self.again(run)?;
        let number = self.next_number();
        let campaign = &mut *self.of.campaign;
        let faults = campaign.evidence[run].facts.faults.iter();
        let removed = faults.filter(|it| contrast.without.iter().any(|gone| gone.fault == it.id));
        let mut words = Vec::from_iter(removed.map(|it| it.word.as_str()));
        words.sort_unstable();
        words.dedup();
        let failed = &campaign.combinations[attempt.at];
        let fault = match joined(&words) {
            Some(words) => format!("{} without {words}", failed.fault),
            None => format!("{} again", failed.fault),
        };
        attempt.case.name = format!("#{number} {}, {fault}", failed.workload);
        campaign.combinations.push(Combination {
            setting: failed.setting.clone(),
            reason: "a plan has failed, and may or may not need these faults".to_owned(),
            ..Combination::of(Strategy::Contrast, fault, attempt.case.clone())
        });
        attempt.at = campaign.combinations.len() - 1;
        attempt.without.extend(&contrast.without);
        attempt.contrast = Some(contrast);
        Some(attempt)
    }

    /// The rerun of a failure that counts anyway. Without its kill it has no restart either, or the
    /// same bug would be reported a second time, under `restart`.
    fn cause_of(&mut self, run: usize, contrast: Contrast) -> Option<Attempt> {
        // With a grammar, shrinking finds the cause at a fraction of the cost.
        if self.of.shrinks && !self.of.campaign.accounts[run].of_grammar.is_empty() {
            return None;
        }
        let whole = |fault| Removal {
            fault,
            leaves: None,
        };
        let mut faults = self.of.campaign.evidence[run].facts.faults.iter();
        let lacks_kill = faults.any(|it| it.is_kill() && contrast.without.contains(&whole(it.id)));
        let mut attempt = self.contrast(run, contrast)?;
        attempt
            .without
            .extend(lacks_kill.then(|| whole(Unplanned::SequelRestart.id())));
        Some(attempt)
    }

    /// With more calls, or more time to start. What the user has chosen stays as it is. For other
    /// bad luck, a new run is worth as much.
    fn retry(&self, run: usize, lack: Lack) -> Option<Attempt> {
        let mut attempt = self.again(run).filter(|it| it.plan.is_none())?;
        let space = self.of.space;
        let mut spec = attempt.case.spec;
        // A store may be unable to serve with another number of nodes than its usual one.
        let is_usual = spec.nodes.is_none_or(|it| it == space.sizes()[0]);
        let has_served = self.of.campaign.evidence[run].counts.ok > 0;
        match lack {
            Lack::Start | Lack::Overload if is_usual && !has_served => {
                let longer = spec
                    .recovery_deadline_of(&space.target)
                    .saturating_mul(REPEAT_FACTOR);
                spec.recovery_deadline = space.given.recovery_deadline.or(Some(longer));
            }
            Lack::Calls if space.given.rate.is_none() => {
                let setting = spec.outline(attempt.seed).ok()?.setting;
                spec = Shortfall::first(lack).options(&spec, &setting, false);
            }
            _ => return None,
        }
        attempt.case = Case::new(attempt.case.name, spec, &[attempt.seed]);
        attempt.is_repeat = true;
        Some(attempt)
    }

    /// The first replay has the finding's smallest plan. The others have the whole run, which
    /// depends less on the details of the code.
    fn replay(&mut self, at: usize, tries_before: usize) -> Option<Attempt> {
        let campaign = &mut *self.of.campaign;
        let earlier = &campaign.memory.findings[at];
        let spec = self.of.space.replay(earlier).ok()?;
        let plan = (tries_before == 0)
            .then(|| smallest(earlier, &spec))
            .flatten();
        let seed = earlier.seed;
        let without = earlier.without.clone();
        let like = earlier.faults.clone().unwrap_or_default();
        let name = format!("replay {} of earlier finding {}", tries_before + 1, at + 1);
        let settings = spec
            .options
            .iter()
            .map(|(name, value)| format!("{name}={value}"));
        campaign.combinations.push(Combination {
            setting: Some(Vec::from_iter(settings).join(" ")).filter(|it| !it.is_empty()),
            replays: Some(at),
            reason: "an earlier campaign has found this".to_owned(),
            ..Combination::of(
                Strategy::Replay,
                "replay".to_owned(),
                Case::new(name, spec, &[seed]),
            )
        });
        let position = campaign.combinations.len() - 1;
        Some(Attempt {
            plan,
            without,
            like,
            ..self.attempt(position, seed)
        })
    }
}
