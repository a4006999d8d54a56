//! Turns anomalies into a verdict by checking whether they rule out a claimed model.

use serde_json::{Map, json};

use super::evidence::Evidence;
use super::history::{Mop, Outcome};
use super::inference::{Ambiguous, Case, Inference, infer_acknowledged};
use super::phenomena::{self, Witness};
use super::{Datatype, ReadsReveal};
use crate::check::Assume;
use crate::check::budget::{Exhausted, Meter};
use crate::check::per_key::NO_DEPENDENCY;
use crate::check::report::NOTHING_TESTED;
use crate::check::report::{Claim, Finding, Report, Validity};
use crate::consistency::{
    Anomaly, AnomalySet, MODELS, Model, ModelSet, allows_dirty_reads, breaks, ruled_out,
    weaker_or_equal,
};
use crate::graph::WW;
use crate::history::plural::counted;
use crate::history::sorting::{sort_by_number, sort_few};

const INFERENCE: &str = "the inference of dependencies";
const SEARCH: &str = "the search for cycles";

/// Adds session and real-time edges, and checks that the graph fits the memory budget.
fn ordered<D: Datatype>(inference: &mut Inference<D>, meter: &mut Meter) -> Result<(), Exhausted> {
    super::order::add(inference, meter)?;
    meter.step(inference.builder.bytes_to_build())
}

impl<'h, D: Datatype> Evidence<'h, D> {
    pub fn gather(mut inference: Inference<'h, D>, claims: &'h [Model], meter: &mut Meter) -> Self {
        let mut evidence = Evidence::new(inference.history, claims);
        evidence.dependencies = inference.builder.edges();
        evidence.is_open = !inference.accesses.is_empty();
        let ordered = match inference.exhausted {
            Some(exhausted) => Err((INFERENCE, exhausted)),
            None => ordered(&mut inference, meter).map_err(|exhausted| (SEARCH, exhausted)),
        };
        (evidence.cases, evidence.ambiguous) = (inference.cases, inference.ambiguous);
        if let Err(cut_short) = ordered {
            evidence.cut_short = Some(cut_short);
            return evidence;
        }
        evidence.committed = inference.committed;
        let graph = inference.builder.build();
        let found = phenomena::find(&graph, evidence.history.sessions_only, meter);
        evidence.cut_short = found.exhausted.map(|exhausted| (SEARCH, exhausted));
        evidence.phenomena = found;
        evidence.try_aborting(inference.assume, meter);
        if evidence.cut_short.is_none() {
            evidence.searched = (D::SEARCH)(&evidence, &graph, inference.accesses, meter);
        }
        evidence
    }

    /// Looks for anomalies again without the transactions that may have aborted, if one of those
    /// may be all that rules out a model with dirty reads. Such a model also allows reads to
    /// diverge, but only by writes that were rolled back.
    fn try_aborting(&mut self, assume: Assume, meter: &mut Meter) {
        let mut txns = self.history.txns.iter().zip(&self.committed);
        let may_excuse = self.ruled_out().iter().any(allows_dirty_reads)
            && txns.any(|(txn, is_read)| *is_read && txn.outcome == Outcome::Info);
        let reads_diverge = self.cases.count_of(Anomaly::IncompatibleOrder) > 0;
        if !may_excuse && !reads_diverge {
            return;
        }
        let mut inference = infer_acknowledged(self.history, assume, meter);
        let mut shown: AnomalySet = inference.cases.counts().map(|(it, _)| it).collect();
        let have_commits_diverged = inference.have_commits_diverged;
        let mut exhausted = inference.exhausted;
        exhausted = exhausted.or_else(|| ordered(&mut inference, meter).err());
        if exhausted.is_none() {
            let graph = inference.builder.build();
            let found = phenomena::find(&graph, self.history.sessions_only, meter);
            found
                .witnesses
                .iter()
                .for_each(|it| shown.insert(it.anomaly));
            exhausted = found.exhausted;
        }
        if reads_diverge {
            let out = ruled_out(shown);
            let models = MODELS.iter().map(|kind| kind.model);
            let is_unordered = |model: &Model| have_commits_diverged || out.contains(*model);
            self.unordered = models.filter(is_unordered).collect();
        }
        self.if_aborted = may_excuse.then_some(shown);
        self.cut_short = self.cut_short.or(exhausted.map(|it| (SEARCH, it)));
    }

    fn findings(&self) -> Vec<(Anomaly, Finding)> {
        let mut cases: Vec<&(Anomaly, Case)> = self.cases.first().iter().collect();
        sort_few(&mut cases, |(anomaly, _)| *anomaly);
        let cases = cases.into_iter().map(|(anomaly, case)| {
            let count = self.cases.count_of(*anomaly);
            (*anomaly, case.finding(self.history, *anomaly, count))
        });
        let mut findings: Vec<(Anomaly, Finding)> = cases.collect();
        for witness in easiest_first(&self.phenomena.witnesses) {
            let finding = self.history.cycle(witness.anomaly, &witness.cycle);
            findings.push((witness.anomaly, finding));
        }
        findings.extend(self.searched.refuted.iter().cloned());
        findings
    }

    /// The report of the checker named `model`, whose objects are called `objects`.
    pub fn report_as(&self, model: &'static str, objects: &str) -> Report {
        let claims = self.claims.iter().map(|model| self.defined(*model));
        let claims = claims.collect::<Vec<String>>().join(", ");
        let promise = format!("{claims} transactions on {objects}");
        let mut report = Report::new(model, promise);
        let findings = self.findings();
        let out = self.ruled_out();
        self.figures(&mut report, out);
        self.answer(&mut report, out);
        let broken = self.claims.iter().copied().filter(|it| out.contains(*it));
        add_findings(&mut report, findings, &Vec::from_iter(broken));
        report
    }

    /// The name of a model, with the source of its definition if the name is ambiguous.
    fn defined(&self, model: Model) -> String {
        match model {
            Model::ReadCommitted if self.history.sessions_only => {
                "read-committed (Biswas & Enea's)".to_owned()
            }
            Model::ReadCommitted => "read-committed (Adya's PL-2)".to_owned(),
            other => other.name().to_owned(),
        }
    }

    /// Sets the verdict of each claim and the overall verdict.
    fn answer(&self, report: &mut Report, out: ModelSet) {
        let doubt = self.doubt();
        let claim = |model: &Model| {
            let validity = if out.contains(*model) {
                Validity::Invalid
            } else if doubt.is_some() || !self.holds(*model) {
                Validity::Unknown
            } else {
                Validity::Valid
            };
            Claim::new(*model, validity)
        };
        report.claims = self.claims.iter().map(claim).collect();
        let answers = report.claims.iter().map(|claim| claim.validity);
        report.validity = answers.fold(Validity::Valid, Validity::and);
        let partly = |model: &&Model| !out.contains(**model) && !self.holds(**model);
        if let Some(doubt) = doubt {
            report.doubt(doubt);
        } else if let Some((model, exhausted)) = self.searched.cut_short {
            report.doubt(format!(
                "the search for an order that proves {} ended early: {exhausted}",
                model.name()
            ));
        } else if let Some(model) = self.claims.iter().find(partly)
            && self.history.sessions_only
            && model.keeps_real_time()
        {
            report.doubt(format!(
                "{} depends on real time, which this history does not record",
                model.name()
            ));
        } else if let Some(model) = self.claims.iter().find(partly)
            && self.unordered.contains(*model)
        {
            report.doubt(format!(
                "reads of one key diverge, and {} allows that only for writes that were rolled \
                 back, which do not explain it here; check read-committed to see the reads",
                model.name()
            ));
        } else if let Some(model) = self.claims.iter().find(partly) {
            report.doubt(format!(
                "found no violation of {}, but that does not prove it holds",
                model.name()
            ));
        }
    }

    /// If the absence of anomalies is not enough to prove the claims, returns the reason.
    fn doubt(&self) -> Option<String> {
        // Check the budget first, because running out can cause any of the conditions below.
        if let Some((what, exhausted)) = self.cut_short {
            return Some(format!("{what} ended early: {exhausted}"));
        }
        let mut outcomes = self.history.txns.iter().map(|txn| txn.outcome);
        if !outcomes.any(|outcome| outcome == Outcome::Ok) {
            return Some(NOTHING_TESTED.to_owned());
        }
        if let Some(ambiguous) = self.ambiguous.first() {
            return Some(self.ambiguity(ambiguous));
        }
        let is_tested = match D::READS_REVEAL {
            // A sum can be checked even if it yields no dependency.
            ReadsReveal::Sum => self.history.mops.iter().any(Mop::is_read),
            _ => self.dependencies > 0,
        };
        (!is_tested).then(|| NO_DEPENDENCY.to_owned())
    }

    /// Explains that the verdict is `unknown` because a value has more than one source.
    fn ambiguity(&self, ambiguous: &Ambiguous) -> String {
        let mop = |number: u32| &self.history.mops[number as usize];
        let write = mop(ambiguous.write);
        let (value, key) = (
            self.history.codes.text(write.value),
            self.history.key_text(write.key),
        );
        let wrote = self.history.txn_name(write.txn);
        let why = match ambiguous.other {
            Some(other) => {
                let other = self.history.txn_name(mop(other).txn);
                format!("{wrote} and {other} both wrote {value} to key {key}")
            }
            None => format!("{wrote} wrote {value} to key {key}, which is also its initial value"),
        };
        format!(
            "{why}, so a read of that value does not identify its writer; skipped {}, because \
             values must be unique for each key",
            counted(self.ambiguous.len(), "key")
        )
    }

    fn figures(&self, report: &mut Report, out: ModelSet) {
        let count = |outcome| {
            let txns = self.history.txns.iter();
            txns.filter(|txn| txn.outcome == outcome).count() as u64
        };
        report.figure(
            "transactions",
            json!({
                "ok": count(Outcome::Ok),
                "failed": count(Outcome::Fail),
                "indefinite": count(Outcome::Info),
            }),
        );
        report.figure("keys", self.history.keys.codes.len());
        report.figure("dependencies", self.dependencies);
        if !self.is_narrow {
            report.figure("cyclic_components", self.phenomena.components);
            report.figure("nodes_in_cycles", self.phenomena.nodes_in_cycles);
        }
        let models = MODELS.iter().map(|kind| kind.model);
        let tested: ModelSet = models.filter(|model| model.is_transactional()).collect();
        let holding = tested.iter().filter(|model| self.holds(*model)).collect();
        add_model_figures(report, (self.shown(), out), tested, holding);
    }
}

/// For each anomaly, lists the shortest cycle first, since it is easiest to follow. A `ww` edge
/// counts double, because users cannot see such an edge in the store's answers.
fn easiest_first(all: &[Witness]) -> Vec<&Witness> {
    let mut witnesses = Vec::from_iter(all);
    sort_by_number(&mut witnesses, |witness| {
        let group = all
            .iter()
            .take_while(|other| other.anomaly != witness.anomaly)
            .count();
        let hidden = witness.cycle.iter().filter(|edge| edge.kind == WW).count();
        (group as u64) << 32 | (witness.cycle.len() + hidden) as u64
    });
    witnesses
}

/// Adds the findings that break a claim, and lists the rest under `allowed_by_the_claim`.
/// Interleaves the findings, so that each anomaly is listed once before any is listed twice.
fn add_findings(report: &mut Report, findings: Vec<(Anomaly, Finding)>, claims: &[Model]) {
    let mut ranked: Vec<(usize, Finding)> = Vec::new();
    let mut allowed = Map::new();
    for (anomaly, finding) in findings {
        if claims.iter().any(|model| breaks(anomaly, *model)) {
            let same = |(_, other): &&(usize, Finding)| other.anomaly == finding.anomaly;
            ranked.push((ranked.iter().filter(same).count(), finding));
        } else if !allowed.contains_key(anomaly.name()) {
            allowed.insert(anomaly.name().to_owned(), finding.summary.into());
        }
    }
    sort_by_number(&mut ranked, |(rank, _)| *rank as u64);
    ranked.truncate(Report::FINDINGS_MAX);
    report.findings = ranked.into_iter().map(|(_, finding)| finding).collect();
    report.figure("allowed_by_the_claim", allowed);
}

/// Reports which `tested` models are ruled out, which hold, and which are undecided.
fn add_model_figures(
    report: &mut Report,
    (shown, out): (AnomalySet, ModelSet),
    tested: ModelSet,
    holding: ModelSet,
) {
    let names: Vec<&str> = shown.iter().map(Anomaly::name).collect();
    report.figure("anomalies", names);
    let by_what = |model: Model| {
        let by = shown.iter().filter(|anomaly| breaks(*anomaly, model));
        by.map(Anomaly::name).collect::<Vec<&str>>()
    };
    let ruled_out: Map<String, serde_json::Value> = out
        .and(tested)
        .iter()
        .map(|model| (model.name().to_owned(), by_what(model).into()))
        .collect();
    report.figure("ruled_out", ruled_out);
    let named = |models: Vec<Model>| models.into_iter().map(Model::name).collect::<Vec<_>>();
    report.figure("weakest_ruled_out", named(out.and(tested).weakest()));
    let standing = holding.without(out);
    report.figure("strongest_standing", named(standing.strongest()));
    // A model that holds implies all weaker ones.
    let below: ModelSet = standing
        .iter()
        .flat_map(|model| weaker_or_equal(model).iter())
        .collect();
    let undecided = tested.without(holding).without(out).without(below);
    report.figure("not_decided", named(undecided.iter().collect()));
}
