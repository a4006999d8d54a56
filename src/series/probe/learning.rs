//! Works out from a survey's responses which rules a target file lacks.
//!
//! No learned rule may excuse a lost write. So nothing is ever learned to have had no effect, a
//! rule for refusals matches no acknowledgement and no missing key, and a rule for a missing key
//! matches only the very response that a key without writes has got.

mod evidence;
mod forms;
mod notes;
mod refusals;
mod success;
mod words;

use faultbench_checkers::Value;
use faultbench_workloads::{Failure, Outcome};
use serde::Serialize;

use crate::targets::description::responses::{Responses, Rule, Selector, Status};
use crate::targets::description::{ClientKind, Description};
use crate::targets::reading::response::{Ending, Response};
use crate::targets::reading::{Rules, is_rejected};
use crate::targets::survey::{Sample, Samples};
use crate::targets::text::UNFINISHED;
use crate::text::secret::echoes::masked;
use crate::topology::Topology;
use evidence::{Evidence, Refusal, is_shown};
use forms::Heard;
use refusals::{Clarity, Mark};

const LIKE_A_NODE_THAT_IS_DOWN: &str = "the program may exit with the same code if a node is down \
    or hangs, so a follower that never recovers can go unnoticed. If the program's text tells the \
    two apart, add a `text` to `responses.not-leader`";

const WITHOUT_END: &str = "nothing shows where a response ends: `end` in [client.text] marks no \
    place in it, and the store keeps the connection open. Correct `end`, or let the store end each \
    response with a newline";

const ZERO_IS_MISSING: &str = "the store answers alike for the value 0 and a missing key, but \
    workloads write 0. Put a digit before each value in the requests, as in 1{value}, remove \
    `responses.value`, and probe again";
const EMPTY_IS_MISSING: &str = "the store answers alike for an empty value and a missing key, or not \
    at all, but `key-value` writes empty values. Remove it from `workloads`, and use `register`";

#[derive(Debug, Default, Serialize)]
pub(crate) struct Learned {
    /// Which node leads.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub nodes: Option<String>,
    /// The lines that the file lacks.
    pub lines: Vec<Line>,
    /// The lines that `--update` has added.
    pub added: Vec<Line>,
    pub notes: Vec<String>,
    /// Without the lines, a run would misread responses.
    #[serde(skip)]
    pub is_incomplete: bool,
    /// With or without them, the workload would accuse a correct store.
    #[serde(skip)]
    pub is_unfit: bool,
}

/// A line of a target file. It replaces any with the same key.
#[derive(Debug, Serialize)]
pub(crate) struct Line {
    pub key: String,
    /// In TOML.
    pub value: String,
    pub reason: String,
}

impl Line {
    pub fn new(key: &str, value: &impl Serialize, reason: String) -> Line {
        let value = value.serialize(toml_edit::ser::ValueSerializer::new());
        Line {
            key: key.to_owned(),
            value: masked(&value.expect("a rule has no null").to_string()).into_owned(),
            reason,
        }
    }
}

struct Learner<'a> {
    target: &'a Description,
    rules: Rules,
    evidence: Evidence<'a>,
    /// The new rules for refusals.
    refusing: Vec<Rule>,
    learned: Learned,
}

/// The target's client must have chosen the survey's workload.
pub(crate) fn learn(target: &Description, nodes: &Topology, surveyed: &Samples) -> Learned {
    let (samples, tries) = (&surveyed.samples[..], &surveyed.tries[..]);
    let mut learner = Learner {
        rules: Rules::of(target),
        evidence: Evidence::of(samples, tries),
        refusing: Vec::new(),
        learned: Learned::default(),
        target,
    };
    learner.learn_end(samples);
    if samples.iter().any(|write| is_shown(write, samples)) {
        let selector = learner.learn_value();
        learner.learn_missing(selector.as_ref());
        learner.check_zero(selector.as_ref(), surveyed.empty.as_ref());
        learner.learn_refusals();
        learner.learn_errors();
        learner.learn_declined();
        learner.learn_success(selector.as_ref());
        let (evidence, learned) = (&learner.evidence, &mut learner.learned);
        learned.notes.extend(notes::wrong_requests(tries));
        learned.nodes = notes::roles(evidence, samples, nodes);
        learned
            .notes
            .extend(notes::losses(evidence, samples, nodes));
    } else if !samples.is_empty() {
        learner.learned.notes = notes::nothing_shown(target, samples, nodes);
    }
    learner.learned
}

impl<'a> Learner<'a> {
    /// Adds the new items to a list of the file. Returns false if there are none.
    fn add<T: Serialize + Clone + PartialEq>(
        &mut self,
        (name, list): (&str, fn(&Responses) -> &Vec<T>),
        new: Vec<T>,
        (what, example): (&str, Heard<'_>),
    ) -> bool {
        let mut all = list(&self.target.responses).clone();
        let known = all.len();
        for item in new {
            if !all.contains(&item) {
                all.push(item);
            }
        }
        if all.len() == known {
            return false;
        }
        let key = format!("responses.{name}");
        let reason = format!("{what}: {}", example.response.quoted());
        self.learned.lines.push(match &all[..] {
            [one] => Line::new(&key, one, reason),
            _ => Line::new(&key, &all, reason),
        });
        true
    }

    /// Notes that the file's rules misread this response.
    fn note_misread(&mut self, (what, heard): (&str, Heard<'_>), has_remedy: bool) {
        self.learned.is_incomplete = true;
        if !has_remedy {
            self.learned.notes.push(format!(
                "the target file misreads {what} ({}); correct its `responses` and the fields of \
                 `ops.{}`",
                heard.response,
                heard.sample.call.f()
            ));
        }
    }

    /// A server may end its responses with nothing, and keep the connection open.
    fn learn_end(&mut self, samples: &[Sample]) {
        let is_unfinished = |sample: &Sample| match &sample.outcome {
            Outcome::Info(why) => why.starts_with(UNFINISHED),
            _ => false,
        };
        let ClientKind::Text(api) = &self.target.client else {
            return;
        };
        if !samples.iter().any(is_unfinished) {
            return;
        }
        let mut answered = samples.iter().filter(|sample| sample.response.is_some());
        if api.end.is_none() {
            let reason = "The responses end without a newline.".to_owned();
            self.learned
                .lines
                .push(Line::new("client.text.end", &"", reason));
            self.learned.is_incomplete = true;
        } else if answered.all(|sample| sample.call.is_read() || is_unfinished(sample)) {
            self.learned.is_unfit = true;
            self.learned.notes.push(WITHOUT_END.to_owned());
        }
    }

    /// Whether the response was given up before the rules could read it.
    fn lacks_end(&self) -> bool {
        self.learned
            .lines
            .iter()
            .any(|line| line.key == "client.text.end")
    }

    fn outcome(&self, heard: Heard<'_>) -> Outcome {
        if self.lacks_end() {
            return self.rules.outcome(&heard.sample.call, heard.response);
        }
        heard.sample.outcome.clone()
    }

    /// Returns where the value is.
    fn learn_value(&mut self) -> Option<Selector> {
        let &(read, write) = self.evidence.values.last()?;
        let selector = read.selector(&write.value())?;
        let is_misread = |(read, write): &&(Heard<'_>, &Sample)| {
            self.outcome(*read) != Outcome::Ok(Some(write.call.value()))
        };
        let Some(&(misread, _)) = self.evidence.values.iter().find(is_misread) else {
            return Some(selector);
        };
        let example = ("a value", misread);
        let has_remedy = self.rules.selector(&read.sample.call).is_none()
            && self.add(("value", |all| &all.value), vec![selector.clone()], example);
        if has_remedy
            && selector.text.is_none()
            && !selector.base64
            && self.target.responses.value.is_empty()
        {
            let line = self.learned.lines.pop()?;
            self.learned
                .lines
                .push(Line::new(&line.key, &selector.field, line.reason));
        }
        self.note_misread(example, has_remedy);
        Some(selector)
    }

    fn learn_missing(&mut self, selector: Option<&Selector>) {
        let missing = &self.evidence.missing;
        let is_misread = |read: &&Heard<'_>| self.outcome(**read) != Outcome::Ok(Some(Value::Nil));
        // A null or a 404 may be right by default, and still be what a refusal has too.
        let is_shared = |read: &&Heard<'_>| {
            let has_same_status =
                |refusal: &Refusal<'_>| refusal.heard.response.ending == read.response.ending;
            self.rules.given.missing.is_empty() && self.all_refusals().any(has_same_status)
        };
        let misread = missing.iter().find(is_misread).copied();
        let Some(example) = misread.or(missing.iter().find(is_shared).copied()) else {
            return;
        };
        let pointer = selector.and_then(|selector| selector.field.as_deref());
        let is_safe = |read: &&Heard<'_>| {
            let rule = read.exact_rule(pointer);
            let mut values = self.evidence.values.iter();
            names_absence(**read) && !values.any(|(value, _)| value.matches(&rule))
        };
        let rules = missing
            .iter()
            .filter(is_safe)
            .map(|read| read.exact_rule(pointer));
        let example = ("a missing key", example);
        let has_remedy = self.add(("missing", |all| &all.missing), rules.collect(), example);
        if misread.is_some() {
            self.note_misread(example, has_remedy);
        }
    }

    /// A read, with the response that it would get if its key had this value.
    fn read_of(&self, value: &str) -> Option<(&'a Sample, Response)> {
        let &(read, write) = self.evidence.values.last()?;
        let text = read.response.text.replace(&write.value(), value);
        Some((read.sample, Response::new(read.response.ending, &text)))
    }

    /// Workloads write 0 or an empty string, which must not look like a missing key.
    fn check_zero(&mut self, selector: Option<&Selector>, empty: Option<&Sample>) {
        let Some((read, _)) = self.evidence.values.last() else {
            return;
        };
        // A store that keeps the quotes which stand for the empty value never has to show it.
        let is_blank = |read: &Sample| read.outcome != Outcome::Ok(Some(Value::Int(0)));
        let (zero, note) = match read.sample.call.as_key_value() {
            _ if self.target.stale_reads => return,
            None => ("0", ZERO_IS_MISSING),
            Some(_) if self.rules.encoding.has_stand_in && !empty.is_some_and(is_blank) => return,
            Some(_) => ("", EMPTY_IS_MISSING),
        };
        let pointer = selector.and_then(|selector| selector.field.as_deref());
        let is_missing = |(read, response): (&Sample, Response)| {
            self.evidence.missing.iter().any(|missing| {
                missing.response.ending == response.ending
                    && missing.exact_rule(pointer).matches(&read.call, &response)
            })
        };
        let is_silence = |(_, response): &(&Sample, Response)| {
            response.text.is_empty() && empty.is_some_and(|read| read.response.is_none())
        };
        let read = self.read_of(zero);
        if read.as_ref().is_some_and(is_silence) || read.is_some_and(is_missing) {
            self.learned.is_unfit = true;
            self.learned.notes.push(note.to_owned());
        }
    }

    /// A number that marks the refusal of a write may also be a read's value.
    fn sparing_values(&self, rule: &Rule, refusal: Heard<'_>) -> Rule {
        let numbers = refusal
            .response
            .text
            .split(|letter: char| !letter.is_ascii_digit());
        let mut reads = numbers
            .filter(|number| !number.is_empty())
            .filter_map(|number| self.read_of(number));
        let mut rule = rule.clone();
        if reads.any(|(read, response)| rule.matches(&read.call, &response)) {
            rule.f = Some(refusal.sample.call.f().to_owned());
        }
        rule
    }

    fn all_refusals(&self) -> impl Iterator<Item = &Refusal<'a>> {
        self.evidence
            .refusals
            .iter()
            .chain(&self.evidence.early_refusals)
    }

    fn learn_refusals(&mut self) {
        let Some(example) = self.evidence.refusals.first().map(|refusal| refusal.heard) else {
            return;
        };
        let mut rules: Vec<Rule> = Vec::new();
        let mut misread = None;
        for (nth, refusal) in self.all_refusals().enumerate() {
            let heard = refusal.heard;
            if self
                .rules
                .says_not_leader(&heard.sample.call, heard.response)
            {
                continue;
            }
            let is_steady = nth < self.evidence.refusals.len();
            let is_needed = heard.is_read() || heard.response.has_good_status();
            if is_steady && is_needed && heard.response.redirect.is_none() {
                misread = misread.or(Some(heard));
            }
            if !rules.iter().any(|rule| heard.matches(rule)) {
                let least = if is_steady { Clarity::Different } else { Clarity::SaysNotLeader };
                let best = self.best_mark(refusal).filter(|mark| mark.clarity >= least);
                rules.extend(best.map(|mark| self.sparing_values(&mark.rule, heard)));
            }
        }
        let rules = self.sparing_reads(rules);
        self.refusing.clone_from(&rules);
        let has_only_exit_code = |rule: &Rule| rule.text.is_none() && rule.field.is_none();
        if matches!(example.response.ending, Ending::Exit(_))
            && rules.iter().any(has_only_exit_code)
        {
            self.learned.notes.push(LIKE_A_NODE_THAT_IS_DOWN.to_owned());
        }
        let example = ("a refusal", misread.unwrap_or(example));
        let has_remedy = self.add(("not-leader", |all| &all.not_leader), rules, example);
        if misread.is_some() {
            self.note_misread(example, has_remedy);
        }
    }

    /// A status that would say "no effect" does not, if the store also refuses writes with it.
    fn learn_errors(&mut self) {
        let rules = &self.rules;
        let is_open = |heard: &Heard<'_>| {
            let bare = Response::new(heard.response.ending, "");
            let outcome = rules.outcome(&heard.sample.call, &bare);
            let has_status = |rule: &Rule| rule.matches(&heard.sample.call, &bare);
            is_rejected(bare.ending)
                && matches!(outcome, Outcome::Fail(Failure::Unavailable(_)))
                && !rules
                    .given
                    .unavailable
                    .iter()
                    .chain(&self.refusing)
                    .any(has_status)
        };
        let mut writes = self.evidence.refusals.iter().map(|refusal| refusal.heard);
        if let Some(heard) = writes.find(|heard| !heard.is_read() && is_open(heard)) {
            let rule = Rule {
                status: heard.response.status().map(|status| vec![status]),
                ..Rule::default()
            };
            let example = ("a status that may follow a write's effect", heard);
            self.add(("error", |all| &all.error), vec![rule], example);
        }
    }

    /// If followers answer reads, one that refuses a read is broken, and must not be passed over.
    fn sparing_reads(&self, rules: Vec<Rule>) -> Vec<Rule> {
        let mut updates = self.target.client.functions();
        updates.retain(|f| !["read", "scan"].contains(f));
        if updates.is_empty()
            || self
                .evidence
                .refusals
                .iter()
                .any(|refusal| refusal.heard.is_read())
        {
            return rules;
        }
        let for_updates = |rule: Rule| {
            let own = updates.iter().filter(|f| rule.applies_to(f));
            Vec::from_iter(own.map(|f| Rule {
                f: Some((*f).to_owned()),
                ..rule.clone()
            }))
        };
        rules.into_iter().flat_map(for_updates).collect()
    }

    fn best_mark<'r>(&self, refusal: &'r Refusal<'_>) -> Option<&'r Mark> {
        let given = &self.rules.given;
        let taken = given.declined.iter().chain(&given.missing);
        let taken: Vec<Status> = taken
            .flat_map(|rule| rule.status.clone())
            .flatten()
            .collect();
        let is_free = |mark: &&Mark| {
            let mut statuses = mark.rule.status.iter().flatten();
            mark.clarity == Clarity::Different || !statuses.any(|status| taken.contains(status))
        };
        let rank = |mark: &&Mark| {
            let matched = self
                .all_refusals()
                .filter(|other| other.heard.matches(&mark.rule));
            let suits_all = mark.rule.f.is_none() && mark.clarity >= Clarity::Negative;
            (suits_all, mark.clarity, matched.count())
        };
        // Of equal marks, the outermost field wins.
        refusal.marks.iter().rev().filter(is_free).max_by_key(rank)
    }
}

/// A bare server error may stand for a missing key, but stands for any other error too.
fn names_absence(read: Heard<'_>) -> bool {
    let text = &read.response.text;
    let is_specific = match read.response.ending {
        Ending::Http(status) => !status.is_server_error(),
        Ending::Grpc(Some(_)) => false,
        _ => true,
    };
    is_specific || words::ABSENCE.are_in(text) || text.contains(&read.sample.key())
}

#[cfg(test)]
mod tests;
