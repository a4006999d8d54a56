//! Drafts a grammar from the commands of a Redis-compatible server.

use std::collections::BTreeMap;

use super::guesses::{self, has};
use super::text::{Draft, Entry};
use crate::targets::redis::docs::{Argument, Command, commands};

/// The group of the commands that take a key of any type.
const GENERIC: &str = "generic";
/// The commands that read a whole key, with their other arguments and the groups that they show.
const READS: [(&str, &str, &[&str]); 7] = [
    ("GET", "", &["string", "bitmap", "hyperloglog"]),
    ("HGETALL", "", &["hash"]),
    ("LRANGE", " 0 -1", &["list"]),
    ("SMEMBERS", "", &["set"]),
    ("ZRANGE", " 0 -1 WITHSCORES", &["sorted-set", "geo"]),
    ("XRANGE", " - +", &["stream"]),
    ("PEXPIRETIME", "", &[GENERIC]),
];
const NEEDS_CLOCK: &str = "these depend on the clock; see `clock-steps-ms` in the manual";

pub async fn of_redis(url: &str) -> Result<Draft, String> {
    Ok(of_commands(&commands(url).await?))
}

fn of_commands(all: &[Command]) -> Draft {
    let mut draft = Draft::default();
    draft.client = "client = \"resp\"".to_owned();
    let mut by_group = BTreeMap::<&str, Vec<Entry>>::new();
    for command in all {
        let (name, off) = (&*command.name, obstacle(command));
        let mut writer = Writer {
            draft: &mut draft,
            command,
            is_off: off.is_some(),
        };
        let words = Vec::from_iter(name.split(' ').map(word)).join(" ");
        let entry = Entry::new(joined([words.clone(), writer.sequence(&command.arguments)]));
        if off.is_some() {
            draft.ops.push(entry.off(off));
            continue;
        }
        let entry = if command.is("denyoom") { entry.with("weight", 3) } else { entry };
        by_group.entry(&command.group).or_default().push(entry);
        if let Some(arguments) = as_read(command, all) {
            let read = Entry::new(format!("{words} {}{arguments}", draft.key()));
            draft
                .dump
                .push(read.guessing("together, these show a key of any type"));
        }
        if command.is("nondeterministic_output_order") {
            draft.add_ignored(
                Entry::default()
                    .with("request", format!("{name} *"))
                    .with("only", "order"),
            );
        }
    }
    let mut types = Vec::new();
    for (group, entries) in by_group {
        let entry = Entry::new(format!(
            "{{{}}}",
            draft.rule(&format!("of {group}"), entries)
        ));
        if group == GENERIC { &mut draft.ops } else { &mut types }.push(entry);
    }
    if !types.is_empty() {
        let rule = draft.rule("of-type", types);
        draft
            .ops
            .push(Entry::new(format!("{{{rule}}}")).with("weight", 6));
        draft.per_group.push(Entry::new(rule));
    }
    draft
}

impl Command {
    fn is(&self, flag: &str) -> bool {
        self.flags.iter().any(|it| it == flag)
    }
}

/// The arguments after the key, if the dump needs this command.
fn as_read(command: &Command, all: &[Command]) -> Option<&'static str> {
    let known = READS.iter().find(|it| it.2.contains(&&*command.group));
    let is_shown = known.is_some_and(|read| all.iter().any(|it| it.name == read.0));
    let required = command.arguments.iter().filter(|it| !it.is_optional);
    let guessed = match Vec::from_iter(required)[..] {
        [_key] => Some(""),
        [_key, from, to] if has(&from.name, "start from") && has(&to.name, "end stop to") => {
            Some(if from.kind == "integer" { " 0 99" } else { " - +" })
        }
        _ => None,
    };
    let own = READS.iter().find(|it| it.0 == command.name).map(|it| it.1);
    own.or(guessed.filter(|_| !is_shown && command.is("readonly")))
}

fn any(all: &[Argument], is_meant: fn(&Argument) -> bool) -> bool {
    all.iter()
        .any(|it| !it.is_optional && (is_meant(it) || any(&it.arguments, is_meant)))
}

/// Why a command starts commented out.
fn obstacle(command: &Command) -> Option<&'static str> {
    let is_one_of = |flags: &[&str]| flags.iter().any(|it| command.is(it));
    let arguments = &command.arguments;
    if is_one_of(&["admin", "@dangerous", "syscmd"])
        || [
            "server",
            "cluster",
            "connection",
            "transactions",
            "scripting",
        ]
        .contains(&&*command.group)
    {
        Some(guesses::IS_DANGEROUS)
    } else if is_one_of(&["blocking", "@blocking", "pubsub"]) {
        Some(guesses::MAY_WAIT)
    } else if !any(arguments, |it| it.kind == "key") {
        Some(guesses::HAS_NO_KEY)
    // An id is random only if the request leaves it to the server.
    } else if command.is("nondeterministic_output") && !any(arguments, |it| it.token == "*")
        // Modules often lack that flag.
        || command.name.contains("RAND")
        || has(&command.summary, "random randomly")
        || has(&command.name, "info xinfo debug object")
    {
        Some("these give random responses, or describe the server's internals")
    } else {
        of_required(arguments)
    }
}

fn of_required(all: &[Argument]) -> Option<&'static str> {
    all.iter()
        .filter(|it| !it.is_optional)
        .find_map(of_argument)
}

fn of_argument(it: &Argument) -> Option<&'static str> {
    match &*it.kind {
        "oneof" => it.arguments.iter().map(of_argument).min().flatten(),
        "block" => of_required(&it.arguments),
        "key" | "unix-time" => None,
        _ if it.token == "*" || has(&it.name, "second millisecond ms ttl time timeout") => {
            Some(NEEDS_CLOCK)
        }
        _ if has(&it.name, "db host port file filename") => Some(guesses::IS_DANGEROUS),
        _ if ["~", "ANY"].contains(&&*it.token) => Some("these leave the result to the server"),
        _ => None,
    }
}

/// A word in the syntax of `redis-cli`, in which no brace begins a placeholder.
fn word(text: &str) -> String {
    match text
        .bytes()
        .all(|it| it.is_ascii_graphic() && !b"{\"'\\".contains(&it))
    {
        true => text.to_owned(),
        false => format!("\"{}\"", text.as_bytes().escape_ascii()).replace('{', "\\x7b"),
    }
}

fn joined(words: impl IntoIterator<Item = String>) -> String {
    Vec::from_iter(words.into_iter().filter(|it| !it.is_empty())).join(" ")
}

struct Writer<'a> {
    draft: &'a mut Draft,
    command: &'a Command,
    /// Such a command gets only its required arguments.
    is_off: bool,
}

impl Writer<'_> {
    fn sequence(&mut self, all: &[Argument]) -> String {
        let (mut words, mut rest) = (Vec::new(), all.iter().peekable());
        while let Some(it) = rest.next() {
            let is_count = it.name.starts_with("num") && !it.is_optional;
            if let Some(counted) = rest.next_if(|next| is_count && next.is_multiple) {
                let one = self.value(counted);
                let forms = [format!("1 {one}"), format!("2 {one} {one}")];
                words.extend([word(&it.token), self.draft.one_of(&it.name, &forms, "")]);
            } else if !it.is_optional {
                words.push(self.argument(it));
            } else if !self.is_off && of_argument(it).is_none() {
                let is_choice = it.kind == "oneof" && it.token.is_empty() && !it.is_multiple;
                let forms = if is_choice { self.choices(it) } else { vec![self.argument(it)] };
                let name =
                    if it.token.contains(char::is_alphabetic) { &it.token } else { &it.name };
                words.push(self.draft.one_of(name, &forms, "?"));
            }
        }
        joined(words)
    }

    fn choices(&mut self, of: &Argument) -> Vec<String> {
        let is_off = self.is_off;
        let usable = of
            .arguments
            .iter()
            .filter(|it| is_off || of_argument(it).is_none());
        usable
            .take(if is_off { 1 } else { usize::MAX })
            .map(|it| self.argument(it))
            .collect()
    }

    fn argument(&mut self, it: &Argument) -> String {
        let (token, value) = (word(&it.token), self.value(it));
        if !it.is_multiple || self.is_off {
            return joined([token, value]);
        }
        let (once, each) = if it.repeats_token {
            (String::new(), joined([token, value]))
        } else {
            (token, value)
        };
        joined([
            once,
            self.draft
                .one_of(&format!("each {}", it.name), &[each], "*1..2"),
        ])
    }

    fn value(&mut self, it: &Argument) -> String {
        let is_bound = has(&it.name, "min max start end stop id increment");
        match &*it.kind {
            "pure-token" => String::new(),
            "key" => self.draft.key(),
            "block" => self.sequence(&it.arguments),
            "oneof" => {
                let choices = self.choices(it);
                self.draft.one_of(&it.name, &choices, "")
            }
            "unix-time" if has(&it.name, "millisecond ms") => "400000000{0..3}000".to_owned(),
            "unix-time" => "400000000{0..3}".to_owned(),
            "integer" | "double" => "{-1..3}".to_owned(),
            "pattern" => "*".to_owned(),
            _ if is_bound && self.command.name.contains("LEX") => "[{0..9}".to_owned(),
            _ if is_bound => "{0..9}".to_owned(),
            _ if has(&it.name, "value element") => {
                self.draft
                    .one_of("value", &["{0..3}", "{letters:1..2000}"], "")
            }
            _ => "{1..2}".to_owned(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Each argument after the key is `NAME:TYPE`.
    fn read(name: &str, summary: &str, arguments: &str) -> Command {
        let arguments = ["key:key"].into_iter().chain(arguments.split_whitespace());
        let argument = |(name, kind): (&str, &str)| Argument {
            name: name.to_owned(),
            kind: kind.to_owned(),
            ..Argument::default()
        };
        Command {
            name: name.to_owned(),
            summary: summary.to_owned(),
            group: "shelf".to_owned(),
            flags: vec!["readonly".to_owned()],
            arguments: arguments
                .filter_map(|text| text.split_once(':'))
                .map(argument)
                .collect(),
        }
    }

    #[test]
    fn the_dump_reads_the_ranges_of_a_new_type_and_nothing_random() {
        let draft = of_commands(&[
            read("SHLEN", "", ""),
            read("SHRANDITEM", "", ""),
            read("SHPICK", "Returns a random item.", ""),
            read("SHSLICE", "", "start:integer end:integer"),
            read("SHBETWEEN", "", "fromName:string toName:string"),
            read("SHDISTANCE", "", "one:string other:string"),
        ]);
        let file: toml::Table = draft.text("api").parse().unwrap();
        let dump = file["workload"]["api"]["grammar"]["dump"]
            .as_array()
            .unwrap();
        let dump = Vec::from_iter(dump.iter().filter_map(toml::Value::as_str));
        assert_eq!(
            dump,
            ["SHLEN {key}", "SHSLICE {key} 0 99", "SHBETWEEN {key} - +"]
        );
    }
}
