//! The command that repeats a campaign. It is made from the parsed options, which hold no secrets.

use super::CampaignArgs;
use crate::cli::options::Offer;
use crate::series::campaign::Selection;
use crate::series::gate::seeds::Seeds;
use crate::series::spec::Given;
use crate::text::shell::{quote, shown_option};

/// A merge has no `args`, and so cannot name the time limit or the file of known findings.
pub fn of(selection: &Selection, args: Option<&CampaignArgs>) -> String {
    let given = selection
        .given
        .asked
        .iter()
        .filter(|it| it.name != "target");
    let (own, of_runs): (Vec<_>, Vec<_>) = given.partition(|it| CampaignArgs::offers(&it.name));
    let mut words = vec![selection.given.target().to_owned()];
    words.extend(own.iter().map(ToString::to_string));
    let strategies = Vec::from_iter(selection.strategies.iter().map(ToString::to_string));
    for (name, list) in [
        ("workload", selection.workloads.join(",")),
        ("nemesis", selection.faults.join(",")),
        ("survives", selection.survives.join(",")),
        ("only", strategies.join(",")),
        ("seeds", Seeds::These(selection.seeds.clone()).to_string()),
    ] {
        words.extend((!list.is_empty()).then(|| format!("--{name}={list}")));
    }
    if let Some(args) = args {
        words.extend(args.limits());
        words.extend(
            args.known
                .known_file
                .iter()
                .map(|it| format!("--known={}", it.display())),
        );
        words.extend(args.shard.map(|it| format!("--shard={}", String::from(it))));
        words.extend(args.output.series.jobs.map(|it| format!("--jobs={it}")));
    }
    words.extend((!of_runs.is_empty()).then(|| "--".to_owned()));
    words.extend(
        of_runs
            .iter()
            .map(|it| Given::new(shown_option(&it.name), it.value.clone()).to_string()),
    );
    format!(
        "faultbench campaign {}",
        Vec::from_iter(words.iter().map(|it| quote(it))).join(" ")
    )
}

impl CampaignArgs {
    /// The options that say when the search ends.
    pub(super) fn limits(&self) -> Vec<String> {
        let limit = humantime::format_duration(self.time_limit);
        let mut flags = vec![format!("--time-limit={limit}")];
        flags.extend(self.until_fails.then(|| "--until-fails".to_owned()));
        flags.extend(self.no_shrink.then(|| "--no-shrink".to_owned()));
        flags
    }
}
