//! Names the known bugs of released versions that a run with a grammar has met.

use faultbench_checkers::check::report::Finding;
use serde::Deserialize;

use super::requests::Requests;
use super::{Cause, Exit, Part, Verdict};
use crate::plan::Setting;
use crate::runner::RunFacts;
use crate::targets::grammars::KNOWN_BUGS;
use crate::targets::version::{number, parts};

#[derive(Deserialize)]
struct File {
    bug: Vec<Bug>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
struct Bug {
    /// The start of the line in which the store gives its version.
    program: String,
    versions: Vec<Versions>,
    #[serde(default)]
    min_nodes: usize,
    shows: Sign,
    text: String,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Versions {
    from: String,
    before: String,
}

#[derive(Deserialize)]
#[serde(rename_all = "kebab-case")]
enum Sign {
    /// The operation with this name gets no response, even without faults.
    Unanswered(String),
    Difference(Difference),
}

/// A response that differs. An empty text fits any.
#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
struct Difference {
    /// The start of its request.
    request: String,
    /// A part of the path of its field.
    field: String,
    /// A part of an earlier request on its key group.
    after: String,
}

impl Difference {
    fn fits(&self, finding: &Finding) -> bool {
        let detail = |name: &str| finding.details[name].as_str().unwrap_or_default();
        Requests::of_finding(finding).is_some_and(|requests| {
            detail("request").starts_with(&self.request)
                && detail("field").contains(&self.field)
                && requests.lines.join("\n").contains(&self.after)
        })
    }
}

/// The known bugs of the version that a run has tested.
pub(crate) struct KnownBugs<'a> {
    version: &'a str,
    bugs: Vec<Bug>,
}

impl<'a> KnownBugs<'a> {
    /// `None` if the run has no grammar, or the store has not given its version.
    pub fn of_run(setting: &Setting, version: Option<&'a str>) -> Option<KnownBugs<'a>> {
        setting.grammar()?;
        Some(KnownBugs::of(
            version?,
            setting.topology().servers().count(),
        ))
    }

    fn of(version: &'a str, nodes: usize) -> KnownBugs<'a> {
        let File { bug: mut bugs } = toml::from_str(KNOWN_BUGS).expect("a test reads this file");
        let own = parts(version);
        let has_own = |range: &Versions| (parts(&range.from)..parts(&range.before)).contains(&own);
        bugs.retain(|bug| {
            version.starts_with(&bug.program)
                && nodes >= bug.min_nodes
                && bug.versions.iter().any(has_own)
        });
        KnownBugs { version, bugs }
    }

    fn words(&self, bug: &Bug) -> String {
        format!(
            "a known bug of version {}: {}",
            number(self.version),
            bug.text
        )
    }

    /// A request that this version never answers ends the run before its last steps, and says
    /// nothing about the store's recovery. Such a run neither passes nor is `not live`.
    pub fn amend(&self, verdict: &mut Verdict, facts: &RunFacts) {
        let is_met = |bug: &&Bug| match &bug.shows {
            Sign::Unanswered(name) => facts.unanswered.as_ref() == Some(name),
            Sign::Difference(_) => false,
        };
        let (Some(bug), [problem]) = (
            self.bugs.iter().find(is_met),
            &verdict.liveness.problems[..],
        ) else {
            return;
        };
        let mut coverage = Part::default();
        let met = format!("the run has met {}", self.words(bug));
        coverage.add(Cause::Incomplete, [met, problem.clone()]);
        coverage.problems.append(&mut verdict.coverage.problems);
        (verdict.liveness, verdict.coverage) = (Part::default(), coverage);
        if verdict.exit() == Exit::Liveness {
            verdict.exit_code = Exit::Coverage.code();
        }
    }

    /// One for each bug that a finding resembles. The findings still count.
    pub fn warnings(&self, findings: &[Finding]) -> Vec<String> {
        let warning = |bug: &Bug| {
            let Sign::Difference(difference) = &bug.shows else {
                return None;
            };
            let at = findings
                .iter()
                .position(|finding| difference.fits(finding))?;
            Some(format!("finding {} may be {}", at + 1, self.words(bug)))
        };
        self.bugs.iter().filter_map(warning).collect()
    }
}

#[cfg(test)]
mod tests {
    use faultbench_checkers::check::report::Validity;
    use serde_json::json;

    use super::*;

    const DELETE: &str = "STREAM.MSG.DELETE";

    fn amended(
        version: &str,
        nodes: usize,
        unanswered: &str,
        problems: usize,
        exit: Exit,
    ) -> Verdict {
        let mut verdict = Verdict {
            safety: Validity::Valid,
            liveness: Part::default(),
            harness: Part::default(),
            coverage: Part::default(),
            overload: None,
            doubt: None,
            exit_code: exit.code(),
        };
        verdict
            .liveness
            .add(Cause::NotRecovered, vec!["silent".to_owned(); problems]);
        let facts = RunFacts {
            unanswered: Some(unanswered.to_owned()),
            ..RunFacts::default()
        };
        KnownBugs::of(version, nodes).amend(&mut verdict, &facts);
        verdict
    }

    #[test]
    fn only_the_request_that_a_version_never_answers_is_no_liveness_failure() {
        use Exit::*;
        for (version, nodes, unanswered, problems, before, after) in [
            ("nats-server: v2.9.10", 3, DELETE, 1, Liveness, Coverage),
            ("nats-server: v2.10.27", 3, DELETE, 1, Liveness, Coverage),
            ("nats-server: v2.12.0", 3, DELETE, 1, Liveness, Coverage),
            ("nats-server: v2.9.10", 3, DELETE, 1, Safety, Safety),
            ("nats-server: v2.9.10", 3, DELETE, 2, Liveness, Liveness),
            ("nats-server: v2.9.10", 1, DELETE, 1, Liveness, Liveness),
            ("nats-server: v2.9.10", 3, "PUBLISH", 1, Liveness, Liveness),
            ("nats-server: v2.11.10", 3, DELETE, 1, Liveness, Liveness),
            ("nats-server: v2.12.1", 3, DELETE, 1, Liveness, Liveness),
            ("mine 2.9.10", 3, DELETE, 1, Liveness, Liveness),
        ] {
            let verdict = amended(version, nodes, unanswered, problems, before);
            assert_eq!(verdict.exit(), after, "{version} {nodes} {unanswered}");
            let is_named = verdict.coverage.problems.concat().contains("known bug");
            assert_eq!(is_named, after != Liveness, "{verdict:?}");
        }
    }

    #[test]
    fn a_finding_that_resembles_a_known_bug_gets_its_link() {
        let warnings = |version, request: &str, field: &str, earlier: &str| {
            let details = json!({
                "group": "g000001", "subject": request, "request": request, "field": field,
                "steps": [{"request": earlier}],
            });
            let finding = Finding {
                anomaly: "changed-dump",
                summary: String::new(),
                ops: Vec::new(),
                time: None,
                details,
            };
            KnownBugs::of(version, 1).warnings(&[finding]).concat()
        };
        let (old, new) = ("Redis server v=7.0.15 sha=0", "Redis server v=8.8.0 sha=0");
        let stream = "XINFO STREAM a FULL";
        assert!(warnings(old, stream, "groups/consumers", "").contains("14963"));
        assert!(warnings(old, "GET a", "", "BITFIELD a OVERFLOW FAIL").contains("15599"));
        assert_eq!(warnings(new, stream, "groups/consumers", ""), "");
        assert_eq!(warnings(old, stream, "entries", ""), "");
        assert_eq!(warnings(old, "GET a", "", "SET a 1"), "");
    }
}
