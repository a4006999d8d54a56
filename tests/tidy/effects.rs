//! Only `faults` says what a fault does. Other modules may ask for a fault by its name, but must
//! ask its effects when they decide something.

use faultbench::faults::effects::{Data, FollowUp, Links, Members, Process, StartMode};
use faultbench::faults::{FAMILIES, crash_states, declarations};

use super::{is_test, none, sources};

/// These may compare or list the names of families.
const EXEMPT: [&str; 12] = [
    "src/faults",
    // Old formats and names.
    "src/compat",
    "src/plan/file/version1.rs",
    // The table of classes.
    "src/series/campaign/cases/classes/known.rs",
    // What a backend or a host supports.
    "src/backend/maelstrom.rs",
    "src/backend/simulation.rs",
    "src/host/fabric/backend.rs",
    "src/series/campaign/cases/obstacles.rs",
    "src/targets/description/hosts.rs",
    // The same words mean something else here.
    "src/report/html/harness_events.rs",
    "src/plan/script/entry.rs",
    "src/cli/campaign.rs",
];

/// Whether the line compares something with a family's name, or is part of a list of such names.
fn decides_by_name(line: &str) -> bool {
    // Crash states are a feature with modules of its own.
    let mut families = FAMILIES
        .iter()
        .filter(|it| it.name != crash_states::FAMILY.name);
    line.contains(".is_of(&")
        || families.any(|family| {
            let constant = family.name.to_uppercase().replace('-', "_");
            [format!("{:?}", family.name), format!("{constant}.name")]
                .iter()
                .any(|name| {
                    let Some((before, after)) = line.trim().split_once(name) else {
                        return false;
                    };
                    [
                        "== ",
                        "!= ",
                        "contains(",
                        "contains(&",
                        " | ",
                        "= [",
                        "= &[",
                    ]
                    .iter()
                    .any(|it| before.ends_with(it))
                        && !after.starts_with(']')
                        || [" =>", " |", " ==", "].contains"]
                            .iter()
                            .any(|it| after.starts_with(it))
                        || before.is_empty() && after == ","
                })
        })
}

#[test]
fn decisions_by_name_are_recognized() {
    for line in [
        r#"if it.family == "kill" {"#,
        r#"const ENDING: [&str; 2] = ["kill", "power"];"#,
        r#"    "lose-disk","#,
        r#""pause" => 1,"#,
        "[HOLD.name, PARTITION.name].contains(&during)",
        "request.is_of(&GROW)",
    ] {
        assert!(decides_by_name(line), "{line}");
    }
    assert!(!decides_by_name("Request::of(&KILL)"));
}

#[test]
fn nothing_is_decided_by_the_name_of_a_fault() {
    let mut found = Vec::new();
    for (path, text) in sources() {
        let name = path.display().to_string();
        if path.starts_with("src")
            && !is_test(&path)
            && !EXEMPT.iter().any(|it| name.starts_with(it))
        {
            let code = text.split("#[cfg(test)]\nmod tests {").next().unwrap();
            let lines = code.lines().filter(|it| decides_by_name(it));
            found.extend(lines.map(|it| format!("{name}: {}", it.trim())));
        }
    }
    none("ask the fault's `Effects` instead", found);
}

pub const HEADER: &str =
    "fault | the process | can destroy | includes | a campaign follows it with | can explain";

/// The manual's table: each fault with its other cells.
pub fn rows() -> Vec<(&'static str, String)> {
    let mut rows = Vec::new();
    for it in declarations() {
        let is_uniform = it
            .effects
            .iter()
            .all(|(_, effects)| *effects == it.effects[0].1);
        for (mode, effects) in it
            .effects
            .iter()
            .take(if is_uniform { 1 } else { usize::MAX })
        {
            let name = match is_uniform || mode.is_empty() {
                true => it.family.name,
                false => format!("{}:{mode}", it.family.name).leak(),
            };
            let end = match effects.process {
                Process::Runs => "keeps running",
                Process::Paused => "is paused",
                Process::MayExit => "may exit",
                Process::Stopped => "is stopped",
                Process::Killed => "is killed",
            };
            let start = match (effects.restart, effects.members) {
                (None, _) => "",
                (Some(StartMode::Upgraded), _) => ", and restarts in another version",
                (Some(StartMode::Drifted), _) => ", and restarts with other settings",
                (_, Members::Unchanged) => ", and restarts",
                _ => ", and joins as a new member",
            };
            let data = match effects.data {
                Data::Nothing if effects.links == Links::Altered => "data in transit",
                Data::Nothing => "–",
                Data::Unsynced => "unsynced writes",
                Data::UnsyncedNames => "unsynced writes and directory entries",
                Data::FailedWrites => "writes that got an error",
                Data::Synced => "synced writes",
                Data::PartsOfFiles => "any part of a file",
                Data::Everything => "all of the node's data",
            };
            let includes = effects.includes.iter().map(|it| format!("`{}`", it.word()));
            let includes = includes
                .reduce(|a, b| format!("{a}, {b}"))
                .unwrap_or("–".to_owned());
            let follow_up = match effects.follow_up {
                None => "–",
                Some(FollowUp::Restart) => "writes and a restart",
                Some(FollowUp::PowerCut) => "a power cut",
                Some(FollowUp::AllNodesUp) => "the return of all nodes",
                Some(FollowUp::Rollout) => "a restart, and the same on the other nodes",
            };
            let harm = if effects.can_harm_data() { "any failure" } else { "an outage" };
            rows.push((
                name,
                format!("{end}{start} | {data} | {includes} | {follow_up} | {harm}"),
            ));
        }
    }
    rows
}
