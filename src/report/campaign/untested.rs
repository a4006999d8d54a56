//! Says what a campaign has not tested.

use crate::report::layout::counted;
use crate::series::campaign::{Answer, Campaign, Strategy};
use crate::text::clip::escaped;
use crate::text::names::joined;

const WORKLOAD: &str = "workload";
/// The most workloads that the headline names.
const WORKLOADS_MAX: usize = 3;

fn listed(parts: &[String]) -> Option<String> {
    joined(&Vec::from_iter(parts.iter().map(String::as_str))).map(|it| escaped(&it))
}

/// The gaps that a verdict must mention. `list` gets names, and the noun for one of them.
fn gaps(campaign: &Campaign, list: fn(&[String], &str) -> String) -> Vec<String> {
    let untested = &campaign.untested;
    let named = [
        (&untested.faults, "promised fault"),
        (&untested.workloads, WORKLOAD),
    ];
    let named = named.into_iter().filter(|(names, _)| !names.is_empty());
    let strategies = untested.strategies.iter().map(|it| match it {
        Strategy::CrashPoints => points(campaign, *it).unwrap_or("crash points".to_owned()),
        Strategy::Requests => points(campaign, *it).unwrap_or("faults on requests".to_owned()),
        Strategy::CrashStates => match campaign.crash_states.states.tried {
            0 => "crash states".to_owned(),
            tried => format!("enough crash states (only {tried})"),
        },
        Strategy::Swarm => "sequences of faults".to_owned(),
        _ => "single faults".to_owned(),
    });
    let others = untested.others.iter().map(|it| (*it).to_owned());
    named
        .map(|(names, noun)| list(names, noun))
        .chain(strategies)
        .chain(others)
        .collect()
}

fn points(campaign: &Campaign, strategy: Strategy) -> Option<String> {
    let points = campaign.crash_points.of(strategy);
    let untried = points.untried(&campaign.tolerance);
    let noun = if strategy == Strategy::Requests { "request fault" } else { "crash point" };
    (untried > 0).then(|| format!("{untried} of {}", counted(points.all.len(), noun)))
}

/// For the headline, which has room only for the names of a few workloads.
fn briefly(names: &[String], noun: &str) -> String {
    match noun {
        WORKLOAD => format!(
            "{} ({})",
            counted(names.len(), noun),
            super::first_few(names, WORKLOADS_MAX).join(", ")
        ),
        _ => counted(names.len(), noun),
    }
}

pub fn workloads(campaign: &Campaign) -> Option<String> {
    let names = Some(&campaign.untested.workloads).filter(|it| !it.is_empty())?;
    Some(format!(
        "The campaign did not test {}",
        escaped(&briefly(names, WORKLOAD))
    ))
}

pub fn in_brief(campaign: &Campaign) -> Option<String> {
    let gaps = gaps(campaign, briefly);
    Some(format!("The campaign did not test {}", listed(&gaps)?))
}

pub fn line(campaign: &Campaign) -> Option<String> {
    let mut parts = gaps(campaign, |names, noun| {
        format!("{} ({})", counted(names.len(), noun), names.join(", "))
    });
    let others = [Strategy::CrashPoints, Strategy::Requests].into_iter();
    let others = others.filter(|it| !campaign.untested.strategies.contains(it));
    parts.extend(others.filter_map(|it| points(campaign, it)));
    let hidden = Vec::from_iter(campaign.exercised.requests_hidden_by.iter().cloned());
    parts.extend(listed(&hidden).map(|it| format!("single requests inside {it}")));
    let rows = campaign
        .tolerance
        .0
        .iter()
        .filter(|it| it.applies() && !campaign.has_named_faults);
    match rows
        .filter(|it| it.answer == Answer::NotTested && !it.is_promised)
        .count()
    {
        0 => {}
        1 => parts.push("1 fault that is not promised".to_owned()),
        count => parts.push(format!("{count} faults that are not promised")),
    }
    Some(format!("Not tested: {}.", listed(&parts)?))
}
