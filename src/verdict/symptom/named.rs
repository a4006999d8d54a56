//! Symptoms as users name them, in a gate's `expect` and in known findings.

use faultbench_checkers::check::{assertions, suite};
use serde::{Deserialize, Serialize};

use super::Symptom;
use crate::text::{names, pattern};
use crate::verdict::logs::assertion::Reason;
use crate::verdict::{Exit, glossary};

const OF_LIVENESS: [Symptom; 6] = [
    Symptom::Crash { reason: None },
    Symptom::NoStart { reason: None },
    Symptom::NoRecovery,
    Symptom::MalformedReply,
    Symptom::RequirementMissed,
    Symptom::Error { reason: None },
];

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub struct Named {
    /// The names of anomalies and of liveness failures.
    pub names: Vec<String>,
    /// Narrows some of them to particular assertions, test commands or reasons.
    pub narrowed: Vec<Symptom>,
}

impl Named {
    /// Each entry is `NAME` or `NAME: DETAIL`. `not live` stands for every liveness failure.
    pub fn parse(entries: &[String]) -> Result<Named, String> {
        let mut named = Named::default();
        let mut whole = Vec::new();
        for entry in entries {
            let mut parts = entry.splitn(2, ':');
            let meant = meant(parts.next().unwrap_or_default())?;
            match parts.next().map(|it| it.strip_prefix(' ').unwrap_or(it)) {
                None => whole.extend(meant.clone()),
                Some(detail) => {
                    for name in &meant {
                        named.narrowed.push(narrowed(name, detail)?);
                    }
                }
            }
            for name in meant {
                if !named.names.contains(&name) {
                    named.names.push(name);
                }
            }
        }
        named
            .narrowed
            .retain(|it| !whole.iter().any(|name| it.is_named(name)));
        Ok(named)
    }

    /// The text that names this symptom and no other.
    pub(crate) fn exactly(symptom: &Symptom) -> String {
        match symptom {
            Symptom::Crash { reason } | Symptom::NoStart { reason } | Symptom::Error { reason } => {
                let reason = reason.as_deref().unwrap_or_default();
                format!("{}: ^{reason}$", symptom.name())
            }
            _ => symptom.to_string(),
        }
    }

    /// A reason needs only some consecutive words of the store's line, unless it stands between
    /// `^` and `$`.
    pub fn has(&self, symptom: &Symptom) -> bool {
        let fits = |own: &Symptom| match (own.reason(), symptom.reason()) {
            (Some(given), Some(said)) => {
                let said = Reason::parse(said);
                match anchored(given).map(Reason::parse) {
                    Some(whole) if whole.words == said.words => whole.covers(&said),
                    Some(whole) => {
                        whole.site.is_none() && pattern::message(whole.words) == said.words
                    }
                    None => Reason::parse(given).covers(&said),
                }
            }
            (Some(given), None) => anchored(given) == Some("") && symptom.is_named(own.name()),
            (None, _) => own.covers(symptom),
        };
        let is_whole = |name: &String| symptom.is_named(Symptom::anomaly(name, None).name());
        self.whole().any(is_whole) || self.narrowed.iter().any(fits)
    }

    pub fn is_of_liveness(&self) -> bool {
        self.names
            .iter()
            .all(|name| OF_LIVENESS.iter().any(|it| it.is_named(name)))
    }

    pub(crate) fn is_of_dumps(&self) -> bool {
        !self.names.is_empty()
            && self
                .names
                .iter()
                .all(|it| Symptom::anomaly(it, None).is_of_dumps())
    }

    fn whole(&self) -> impl Iterator<Item = &String> {
        let names = self.names.iter();
        names.filter(|name| !self.narrowed.iter().any(|it| it.is_named(name)))
    }

    pub fn text(&self) -> String {
        let narrowed = self.narrowed.iter().map(Symptom::to_string);
        Vec::from_iter(self.whole().cloned().chain(narrowed)).join(" or ")
    }
}

fn anchored(reason: &str) -> Option<&str> {
    reason.strip_prefix('^')?.strip_suffix('$')
}

fn meant(typed: &str) -> Result<Vec<String>, String> {
    let of_liveness = OF_LIVENESS.map(|it| it.name().to_owned());
    if names::same(typed, Exit::Liveness.word()) {
        return Ok(of_liveness.into());
    }
    let known = || {
        let anomalies = glossary::anomalies().map(|it| -> &str { it.name });
        anomalies.chain(of_liveness.iter().map(String::as_str))
    };
    if let Some(name) = names::find(typed, known()) {
        return Ok(vec![name.to_owned()]);
    }
    Err(match names::closest(typed, known()) {
        Some(name) => format!("there is no anomaly {typed:?}; did you mean {name:?}?"),
        None => format!(
            "there is no anomaly {typed:?}; name one from `faultbench explain`, or {}",
            of_liveness.join(", ")
        ),
    })
}

fn narrowed(name: &str, detail: &str) -> Result<Symptom, String> {
    let reason = || match pattern::message(detail) {
        _ if anchored(detail).is_some() || Reason::parse(detail).site.is_some() => {
            Ok(Some(detail.to_owned()))
        }
        words if words.is_empty() => Err(format!(
            "the reason {detail:?} has only numbers or paths, which vary; quote words of the \
             store's error"
        )),
        words => Ok(Some(words)),
    };
    match OF_LIVENESS.into_iter().find(|it| it.is_named(name)) {
        Some(Symptom::Crash { .. }) => Ok(Symptom::Crash { reason: reason()? }),
        Some(Symptom::NoStart { .. }) => Ok(Symptom::NoStart { reason: reason()? }),
        Some(Symptom::Error { .. }) => Ok(Symptom::Error { reason: reason()? }),
        _ if [assertions::FAILED, suite::FAILED].contains(&name) => {
            Ok(Symptom::anomaly(name, Some(detail)))
        }
        _ if Symptom::anomaly(name, None).is_of_dumps() => Ok(Symptom::anomaly(name, Some(detail))),
        _ => Err(format!(
            "only {}, {}, the anomalies of a grammar, crash, no start and error take a text after \
             a colon; write {name:?}",
            assertions::FAILED,
            suite::FAILED
        )),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_reason_is_named_by_words_of_the_stores_line() {
        let reason = Some("panic index is missing".to_owned());
        let crash = Symptom::Crash { reason };
        for (entry, expected) in [
            ("Not_Live", true),
            ("crash", true),
            ("crash: panic: index 17 is missing", true),
            ("no start: is missing", true),
            ("crash: dex is", false),
            ("no-start", false),
            ("lost", false),
        ] {
            let named = Named::parse(&[entry.to_owned()]).unwrap();
            assert_eq!(named.has(&crash), expected, "{entry}");
        }
        for wrong in ["crash: 17", "no recovery: n1", "qqq"] {
            assert!(Named::parse(&[wrong.to_owned()]).unwrap_err().len() < 200);
        }
    }

    #[test]
    fn a_whole_reason_may_keep_its_punctuation_and_numbers() {
        let crash = |line| Symptom::Crash {
            reason: Some(pattern::message(line)),
        };
        let own = crash("7:M 12:00 # Bad file: page 7 is torn");
        for entry in [
            Named::exactly(&own),
            "crash: ^M Bad file: page 7 is torn$".to_owned(),
        ] {
            let named = Named::parse(&[entry]).unwrap();
            assert!(named.has(&crash("M Bad file: page 8 is torn")));
            assert!(!named.has(&crash("M Bad file: page 7 is torn twice")));
            assert!(!named.has(&crash("M Bad file")));
        }
    }

    #[test]
    fn a_difference_is_named_with_its_field_or_only_by_its_request() {
        let symptom = Symptom::anomaly("changed-dump", Some("GET @ readers/lag"));
        for (place, expected) in [
            ("GET", true),
            ("GET @ readers/lag", true),
            ("GET @ readers", false),
            ("LIST", false),
        ] {
            let named = Named::parse(&[format!("changed-dump: {place}")]).unwrap();
            assert_eq!(named.has(&symptom), expected, "{place}");
        }
    }

    #[test]
    fn a_site_may_be_named_in_part_or_not_at_all() {
        let reason = Some("AssertionError @ log.py:load: assert rows".to_owned());
        let crash = Symptom::Crash { reason };
        for (site, expected) in [
            ("", true),
            (" @ log.py", true),
            (" @ log.py:load", true),
            (" @ log.py:lo", false),
        ] {
            let named = Named::parse(&[format!("crash: AssertionError{site}")]).unwrap();
            assert_eq!(named.has(&crash), expected, "{site}");
        }
    }
}
