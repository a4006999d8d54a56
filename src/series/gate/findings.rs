//! A built-in gate that reproduces and explains known results for real databases. The measurements
//! are saved as data, from which a documentation page is generated.

pub mod measured;

use std::str::FromStr;

use super::file::{self, Case};
use crate::series::spec::{Given, RunSpec};
use crate::targets;
use crate::targets::template::Template;

/// A gate file with one case per finding.
const FINDINGS: &str = include_str!("findings.toml");

pub fn all() -> Vec<Case> {
    let gate = file::parse(FINDINGS).expect("the built-in gate file is valid");
    let mut cases = gate.cases;
    for case in &mut cases {
        case.expectation.shown_min = 1;
    }
    cases
}

/// The value of `--versions`, such as `etcd=./etcd-3.4,./etcd-3.5`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Versions {
    program: String,
    paths: Vec<String>,
}

impl FromStr for Versions {
    type Err = String;

    fn from_str(text: &str) -> Result<Versions, String> {
        let wrong = || format!("{text:?} is not PROGRAM=PATH,PATH,…");
        let (program, paths) = text.split_once('=').ok_or_else(wrong)?;
        let paths: Vec<String> = paths.split(',').map(str::to_owned).collect();
        if program.is_empty() || paths.iter().any(|path| path.trim().is_empty()) {
            Err(wrong())
        } else {
            Ok(Versions {
                program: program.to_owned(),
                paths,
            })
        }
    }
}

impl Versions {
    /// Selects the cases that use the program, and repeats each case for every version.
    pub fn of(&self, cases: &[Case]) -> Vec<Case> {
        let program = Template::of(&self.program);
        let starts = |case: &&Case| {
            let target = targets::describe(case.spec.target());
            target.is_ok_and(|target| target.programs().any(|(started, _)| *started == program))
        };
        let with = |case: &Case| {
            let versions = self.paths.iter().map(|path| {
                let binary = format!("{}={path}", self.program);
                let mut case = case.clone();
                case.name = format!("{} {binary}", case.name);
                let binary = Given::new("binary", Some(binary));
                case.args.push(binary.to_string());
                case.spec.asked.push(binary);
                case.spec = RunSpec::of(&case.spec.asked).expect("each version has a path");
                case
            });
            versions.collect::<Vec<_>>()
        };
        cases.iter().filter(starts).flat_map(with).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_finding_has_an_explanation() {
        for case in all() {
            let ends_a_sentence = case.about.ends_with('.');
            let is_promise = case.expectation.anomalies.is_empty();
            assert!(!case.about.is_empty(), "{}", case.name);
            assert_eq!(
                ends_a_sentence, !is_promise,
                "{}: {}",
                case.name, case.about
            );
        }
    }

    #[test]
    fn versions_apply_only_to_targets_that_use_the_program() {
        let versions: Versions = "etcd=./a,./b".parse().unwrap();
        let cases = all();
        let of_etcd = cases
            .iter()
            .filter(|case| matches!(case.spec.target(), "etcd" | "patroni"));
        let with = versions.of(&cases);
        assert_eq!(with.len(), 2 * of_etcd.count());
        assert_eq!(with[1].spec.binaries["etcd"].to_str(), Some("./b"));
        for wrong in ["etcd", "=./a", "etcd=", "etcd=./a,"] {
            assert!(wrong.parse::<Versions>().is_err(), "{wrong}");
        }
    }
}
