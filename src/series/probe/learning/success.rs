//! Learns how a store words a success, and a condition that it declines.

use faultbench_workloads::{Failure, Outcome};

use super::Learner;
use super::evidence::Evidence;
use super::forms::{Heard, pattern};
use super::words::CONFLICT;
use crate::targets::description::responses::{Rule, Selector};
use crate::targets::reading::matching::ANY;
use crate::targets::reading::response::Ending;

impl<'a> Learner<'a> {
    /// A declined operation has certainly had no effect, so the response must say more than no.
    pub(super) fn learn_declined(&mut self) {
        let mut rules = Vec::new();
        let (mut example, mut doubtful) = (None, None);
        for &heard in &self.evidence.declined {
            let rule = of_function(heard, heard.exact_rule(None));
            let mut others = self
                .evidence
                .acknowledged
                .iter()
                .chain(&self.evidence.other_updates);
            let is_specific = CONFLICT.are_in(&heard.response.quoted())
                && !others.any(|other| other.matches(&rule));
            if self.is_declined(heard) {
                continue;
            }
            if is_specific {
                example = example.or(Some(heard));
                rules.push(rule);
            } else if !matches!(self.outcome(heard), Outcome::Fail(_)) {
                doubtful = doubtful.or(Some(heard));
            }
        }
        self.learned.notes.extend(doubtful.map(|heard| {
            format!(
                "a `{}` with a false condition has an unknown outcome ({}). If only a false \
                 condition gives that response, describe it in `responses.declined`",
                heard.sample.call.f(),
                heard.response
            )
        }));
        if let Some(example) = example {
            let example = ("a false condition", example);
            self.add(("declined", |all| &all.declined), rules, example);
        }
    }

    fn is_declined(&self, heard: Heard<'_>) -> bool {
        matches!(self.outcome(heard), Outcome::Fail(Failure::Declined(_)))
    }

    /// A store that reports one error with a good status will report others so, under faults.
    pub(super) fn learn_success(&mut self, selector: Option<&Selector>) {
        let evidence = &self.evidence;
        let Some(&write) = evidence.acknowledged.first() else {
            return;
        };
        let mut failures = Vec::from_iter(self.all_refusals().map(|refusal| refusal.heard));
        failures.extend(&evidence.declined);
        let has_flag = |heard: &Heard<'_>| {
            heard.record().is_some() && !marks_of(*heard).is_empty()
                || heard.response.text == "true"
        };
        let hides_errors = has_flag(&write)
            || evidence.values.iter().any(|(read, _)| has_flag(read))
            || failures
                .iter()
                .any(|heard| heard.response.has_good_status());
        // A plain text hardly varies, so a rule for it costs nothing but a line.
        let is_cheap = write.record().is_none() && !self.learned.lines.is_empty();
        let given = &self.rules.given;
        let is_unguarded = |f: &str| {
            (hides_errors || is_cheap && f != "read")
                && !given
                    .ok
                    .iter()
                    .chain(&given.error)
                    .any(|rule| rule.applies_to(f))
        };
        let (groups, note) = self.successes_by_function();
        let (mut rules, mut misread) = (Vec::new(), None);
        for all in &groups {
            let call = &all[0].sample.call;
            let is_accepted = |heard: &&Heard<'_>| matches!(self.outcome(**heard), Outcome::Ok(_));
            let mut declined = evidence
                .declined
                .iter()
                .filter(|other| other.sample.call.f() == call.f());
            let wrong = all.iter().find(|heard| !is_accepted(heard));
            let wrong = wrong.or_else(|| declined.find(is_accepted)).copied();
            // Over TCP, only `OK` is a success by default. A result already tells the outcome.
            let is_exact =
                all[0].response.ending == Ending::Line || self.rules.selector(call).is_some();
            if wrong.is_some() || is_unguarded(call.f()) && !is_exact {
                rules.extend(success_rules(all, &failures));
            }
            misread = misread.or(wrong);
        }
        let mut for_reads = Vec::new();
        if is_unguarded("read") {
            for_reads = self.rules_for_reads(selector, &failures);
        }
        if for_reads.is_empty() && !given.ok.iter().any(|rule| rule.applies_to("read")) {
            for_reads.extend(self.word_before_values(&failures));
        }
        rules.extend(for_reads);
        self.learned.notes.extend(note);
        let rules = shared(rules, self.target.client.functions().len());
        let has_remedy = self.add(("ok", |all| &all.ok), rules, ("a finished write", write));
        if let Some(heard) = misread {
            self.note_misread(("an update's response", heard), has_remedy);
        }
    }

    /// Leaves out the updates that were only accepted, since no fault has met them. Has a note if a
    /// function gets nothing else.
    fn successes_by_function(&self) -> (Vec<Vec<Heard<'a>>>, Option<String>) {
        let mut groups = vec![self.evidence.acknowledged.clone()];
        groups.extend(self.evidence.other_updates.iter().map(|own| vec![*own]));
        let is_open = |heard: &Heard<'_>| {
            heard.response.promises_nothing() && !matches!(self.outcome(*heard), Outcome::Ok(_))
        };
        let open = groups.iter().find(|all| all.iter().all(is_open));
        let note = open.map(|all| about_accepted(all[0].sample.call.f()));
        for all in &mut groups {
            all.retain(|heard| !is_open(heard));
        }
        groups.retain(|all| !all.is_empty());
        (groups, note)
    }

    /// A first word that only values have shows a success over text, whatever follows it.
    fn word_before_values(&self, failures: &[Heard<'_>]) -> Option<Rule> {
        let Evidence {
            values, missing, ..
        } = &self.evidence;
        let &(first, _) = values.first()?;
        let rule = of_function(first, first.first_word_rule()?);
        let mut others = missing.iter().chain(failures);
        let is_mark = matches!(first.response.ending, Ending::Line | Ending::Exit(_))
            && first.response.document.is_none()
            && !self.learned.lines.is_empty()
            && values.iter().all(|(read, _)| read.matches(&rule))
            && !others.any(|other| rule.matches(&other.sample.call, other.response));
        is_mark.then_some(rule)
    }

    fn rules_for_reads(&self, selector: Option<&Selector>, failures: &[Heard<'_>]) -> Vec<Rule> {
        let reads = Vec::from_iter(self.evidence.values.iter().map(|(read, _)| *read));
        match reads.first() {
            Some(read) if read.record().is_some() => {
                let rules = success_rules(&reads, failures).into_iter();
                rules.map(|rule| for_any_value(rule, selector)).collect()
            }
            Some(read) if matches!(read.response.ending, Ending::Http(_)) && is_bare(selector) => {
                let rule = Rule {
                    text: pattern(r#"^"?(-?\d|"?$)"#),
                    ..Rule::default()
                };
                vec![of_function(*read, rule)]
            }
            _ => Vec::new(),
        }
    }
}

fn about_accepted(f: &str) -> String {
    format!(
        "the store answers `{f}` with 202 Accepted, which promises nothing, so its outcome is \
         unknown. If the store has then finished it, add {{ f = \"{f}\", status = 202 }} to \
         `responses.ok`"
    )
}

fn marks_of(heard: Heard<'_>) -> Vec<Rule> {
    [heard.success_marks(), heard.unset_errors()].concat()
}

fn of_function(heard: Heard<'_>, rule: Rule) -> Rule {
    let f = Some(heard.sample.call.f().to_owned());
    Rule { f, ..rule }
}

/// One rule for all, if each of the target's functions has the same.
fn shared(rules: Vec<Rule>, functions: usize) -> Vec<Rule> {
    let plain = |rule: &Rule| Rule {
        f: None,
        ..rule.clone()
    };
    let is_same = rules.iter().all(|rule| plain(rule) == plain(&rules[0]));
    if is_same && rules.len() == functions {
        Vec::from_iter(rules.first().map(plain))
    } else {
        rules
    }
}

/// Whether the whole response is the value, with or without quotes.
fn is_bare(selector: Option<&Selector>) -> bool {
    let pattern = selector.and_then(|selector| selector.text.as_ref());
    pattern.is_some_and(|pattern| ["^(.*)$", "^\"(.*)\"$"].contains(&pattern.0.as_str()))
}

/// One mark that all of these responses have and no failure has, or else a rule for each form.
fn success_rules(all: &[Heard<'_>], failures: &[Heard<'_>]) -> Vec<Rule> {
    // Only an exact rule names a status.
    let marks = marks_of(all[0]).into_iter();
    let marks = marks.filter(|_| all.iter().all(|heard| heard.response.has_good_status()));
    let common = marks.map(|mark| of_function(all[0], mark)).find(|mark| {
        all.iter().all(|heard| heard.matches(mark))
            && !failures.iter().any(|heard| heard.matches(mark))
    });
    let mut rules = Vec::from_iter(common);
    for heard in all {
        if !rules.iter().any(|rule| heard.matches(rule)) {
            rules.push(of_function(*heard, heard.exact_rule(None)));
        }
    }
    rules
}

/// A rule must not depend on the value itself, which may also be 0 or empty.
fn for_any_value(mut rule: Rule, selector: Option<&Selector>) -> Rule {
    let pointer = selector.and_then(|selector| selector.field.as_ref());
    if rule.field.is_some() && rule.field.as_ref() == pointer {
        rule.text = pattern("");
    }
    let shape = rule.json.as_mut().zip(pointer);
    if let Some(value) = shape.and_then(|(shape, pointer)| shape.0.pointer_mut(pointer)) {
        *value = ANY.into();
    }
    rule
}
