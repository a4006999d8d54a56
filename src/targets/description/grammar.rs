//! Completes and checks the grammars of a target file.

use faultbench_workloads::grammar::{Generator, Grammar, GrammarError};
use toml::de::DeTable;

use super::{ClientKind, Description};
use crate::targets::grammars::GRAMMARS;
use crate::text::names;

/// The values of `client.built-in` that can send a grammar's requests.
const BUILT_IN_CLIENTS: [&str; 4] = ["etcd", "nats", "redis-cluster", "redis-sentinel"];

/// The line of the wrong entry, or else of the closest table that the file has.
fn line_of(text: &str, workload: &str, error: &GrammarError) -> Option<usize> {
    let file = DeTable::parse(text).ok()?;
    let mut found = file.get_ref().get("workload")?;
    for key in [workload, "grammar"]
        .into_iter()
        .chain(error.keys.iter().map(String::as_str))
    {
        found = found.get_ref().get(key).unwrap_or(found);
    }
    let found = error
        .entry
        .and_then(|it| found.get_ref().get(it))
        .unwrap_or(found);
    Some(text.get(..found.span().start)?.split('\n').count())
}

fn complete(grammar: &mut Grammar, options: &[&str]) -> Result<(), GrammarError> {
    let own_first = grammar.first.len();
    while let Some(name) = &grammar.include {
        let wrong = |problem| GrammarError::at(&["include"], None, problem);
        let missing = || {
            wrong(names::missing(
                "built-in grammar",
                name,
                GRAMMARS.iter().map(|it| it.0),
            ))
        };
        let (_, text) = GRAMMARS
            .iter()
            .find(|it| it.0 == name)
            .ok_or_else(missing)?;
        grammar.add(toml::from_str(text).map_err(|error| wrong(error.to_string()))?);
    }
    if let Some(name) = grammar
        .options
        .keys()
        .find(|it| !options.contains(&it.as_str()))
    {
        let problem = names::missing("option", name, options.iter().copied());
        return Err(GrammarError::at(&["options", name], None, problem));
    }
    let generator = Generator::of(grammar, None).map_err(|error| {
        let included = if error.keys == ["first"] { grammar.first.len() - own_first } else { 0 };
        GrammarError {
            entry: error.entry.and_then(|it| it.checked_sub(included)),
            ..error
        }
    })?;
    let problem = "no read names its group; put {group} into the name of every key or table, so \
                   that clients do not change each other's data";
    if generator.names_group() {
        Ok(())
    } else {
        Err(GrammarError::at(&["dump"], None, problem))
    }
}

impl Description {
    pub(super) fn complete_grammars(&mut self, text: &str) -> Result<(), String> {
        let options = Vec::from_iter(self.options.keys().map(String::as_str));
        for (name, workload) in &mut self.workload {
            if let Some(grammar) = &mut workload.grammar {
                self.grammar_secrets.take_from(grammar, text);
            }
            let completed = workload
                .grammar
                .iter_mut()
                .try_for_each(|it| complete(it, &options));
            completed.map_err(|error| {
                let line = line_of(text, name, &error).map(|it| format!("line {it}: "));
                format!(
                    "{}[workload.{name}.grammar] {error}",
                    line.unwrap_or_default()
                )
            })?;
        }
        Ok(())
    }

    pub(super) fn check_takes_grammar(&self) -> Result<(), String> {
        match &self.client {
            _ if self.has_hosts() => {
                Err("a grammar needs a local cluster, for its reference instance".to_owned())
            }
            ClientKind::BuiltIn(name) if !BUILT_IN_CLIENTS.contains(&name.as_str()) => {
                Err(format!(
                    "the built-in client {name:?} cannot send a grammar's requests; use a client \
                 program, or one of {}",
                    BUILT_IN_CLIENTS.join(", ")
                ))
            }
            _ => Ok(()),
        }
    }

    pub fn has_grammar(&self, workload: &str) -> bool {
        self.workload
            .get(workload)
            .is_some_and(|it| it.grammar.is_some())
    }
}

#[cfg(test)]
mod tests {
    use faultbench_checkers::dumps::given_lifetime;
    use faultbench_workloads::grammar::Group;

    use super::*;

    fn including(client: &str, name: &str) -> Result<Description, String> {
        let text = format!(
            "nodes = 1\nport = 1\nclient.built-in = '{client}'\nprocess = [{{ command = ['x'] }}]\n\
             workload.mine.grammar.include = '{name}'"
        );
        let mut file = Description::parse(&text, "t", ".".into())?;
        crate::targets::built_in_client::complete(&mut file).map(|()| file)
    }

    #[test]
    fn each_built_in_grammar_can_be_included_if_the_client_takes_grammars() {
        for (name, _) in GRAMMARS {
            assert!(including("etcd", name).unwrap().has_grammar("mine"));
        }
        let error = including("zookeeper", "redis").unwrap_err();
        assert!(
            error.contains("cannot send a grammar's requests"),
            "{error}"
        );
    }

    #[test]
    fn a_wrong_grammar_gets_an_error_with_its_line() {
        let start =
            "client = 'stdio'\n[[process]]\ncommand = ['x']\n[workload.api.grammar]\nops = ['A']\n";
        for (fields, expected) in [
            (
                "dump = [\n'{group}',\n'{kye}']",
                "line 8: [workload.api.grammar] `dump`: there is no rule `kye`",
            ),
            (
                "dump = ['a']",
                "line 6: [workload.api.grammar] `dump`: no read names its group",
            ),
            (
                "[workload.api.grammar.rules]\nb = ['']\na = ['{a}']",
                "line 8: [workload.api.grammar] `rules.a`",
            ),
            ("\ninclude = 'reddis'", "line 7: "),
            ("options.size = '1'", "line 6: "),
            ("\nadmin = [{ text = 'a', wieght = 1 }]", "line 7,"),
            ("", "line 4: "),
        ] {
            let error =
                Description::parse(&format!("{start}{fields}"), "t", ".".into()).unwrap_err();
            assert!(error.contains(expected), "{error}");
        }
    }

    /// Such a lifetime would turn each finding in its group into a doubt.
    #[test]
    fn a_built_in_grammar_gives_short_lifetimes_only_with_held_clocks() {
        for (name, _) in GRAMMARS {
            let file = including("etcd", name).unwrap();
            let grammar = file.workload["mine"].grammar.as_ref().unwrap();
            let generator = Generator::of(grammar, None).unwrap();
            let all = (1..200).flat_map(|group| generator.operations(Group(group), 50));
            let is_short =
                |text: &String| given_lifetime(text).is_some_and(|seconds| seconds < 1e5);
            let short = Vec::from_iter(all.map(|operation| operation.text).filter(is_short));
            assert!(
                short.is_empty(),
                "{name}: {:?}",
                short.iter().min_by_key(|text| text.len())
            );
        }
    }
}
