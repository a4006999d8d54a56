//! The points at the requests of a recording.

use faultbench_checkers::history::sorting::sort_few;

use super::super::{CrashPoint, rounds};
use super::Recording;
use crate::faults::KILL;
use crate::faults::request::Request;
use crate::faults::request_fault::RequestFault::{self, Cut, Drop, Late, Orphan, Reset};
use crate::faults::trigger::{Event, LOAD, RequestCount, RequestEvent, START_UP, Side};
use crate::series::campaign::cases::classes::Hit;
use crate::topology::node::NodeId;

const ERROR: RequestFault = RequestFault::UNAVAILABLE;

/// Every fault that can happen at the event. Those that reveal most bugs come first.
fn faults(event: &RequestEvent) -> Vec<RequestFault> {
    let mut all = match event.side {
        Side::After => vec![ERROR, Reset, Cut, Drop, Late],
        Side::Before => vec![Orphan, ERROR, Late, Reset, Drop],
    };
    all.retain(|it| it.check(Some(&Event::Request(event.clone()))).is_ok());
    all
}

fn is_write(event: &RequestEvent) -> bool {
    event.pattern.is_http() && !["GET", "HEAD"].contains(&event.pattern.name())
}

/// A request counts for its sender's activity. If peers have sent it only to a node that `fault`
/// has stopped, it is part of that node's return, and a steady load would wait for it in vain.
fn ascribe_to_return(all: &mut [RequestCount], stopped: &[NodeId], fault: &str) {
    let to_others = all
        .iter()
        .filter(|it| it.during == LOAD && !stopped.contains(&it.to));
    let steady = Vec::from_iter(to_others.map(|it| it.event.clone()));
    for seen in all {
        if seen.during == LOAD && seen.from != NodeId::CLIENTS && !steady.contains(&seen.event) {
            fault.clone_into(&mut seen.during);
        }
    }
}

impl Recording<'_> {
    pub(super) fn of_requests(&self) -> Vec<CrashPoint> {
        let mut all = self.results.requests.clone();
        // With roles, a round aims only at the requests that its victim sends.
        if self.space.target.role.is_empty() {
            for fault in &self.results.faults {
                ascribe_to_return(&mut all, &fault.stopped, fault.family);
            }
        }
        let mut seen = Vec::from_iter(
            all.iter()
                .filter(|it| it.during != START_UP && rounds::can_crash(self.space, &it.during)),
        );
        sort_few(&mut seen, |it| it.during != LOAD);
        seen.into_iter()
            .filter_map(|it| self.of_request(it))
            .flatten()
            .collect()
    }

    fn of_request(&self, seen: &RequestCount) -> Option<Vec<CrashPoint>> {
        let event = seen
            .event
            .request()
            .filter(|it| it.pattern.is_http() || seen.during == LOAD)?;
        let setting = &self.results.setting;
        let topology = &setting.topology();
        let role_of = |node| topology.role_of(node).map(|it| it.name.clone());
        let point = |class, fault| CrashPoint {
            role: role_of(seen.from),
            workload: Some(setting.workload.clone()),
            during: seen.during.clone(),
            counts: [(setting.rate_per_s, seen.count)].into(),
            is_telling: false,
            ..self.point(class, fault, seen.event.clone())
        };
        let mut points = Vec::new();
        // A request that is still being sent cannot outlive its sender.
        for fault in faults(event)
            .iter()
            .filter(|it| **it != Orphan || !seen.is_streaming)
        {
            let hit = Hit {
                what: fault,
                nodes: &[seen.from, seen.to],
                topology,
            };
            let class = self.space.classes.all_of(&hit).first().copied();
            // The write takes effect, while its sender has been told that it failed.
            let misleads =
                *fault == Orphan || event.side == Side::After && [ERROR, Reset].contains(fault);
            points.extend(class.map(|class| CrashPoint {
                to: role_of(seen.to),
                is_telling: misleads && is_write(event),
                ..point(class, fault.request())
            }));
        }
        if event.side == Side::After && is_write(event) {
            let kill = Request::of(&KILL);
            let class = self.class(&kill, role_of(seen.from).as_deref());
            points.extend(class.map(|class| point(class, kill)));
        }
        Some(points)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::faults::REQUEST;
    use crate::faults::trigger::RequestPattern;

    #[test]
    fn what_only_a_restarted_node_gets_is_no_part_of_the_load() {
        let mut all = [("n2", "/ping"), ("n3", "/ping"), ("n3", "/catch-up")].map(|(to, path)| {
            let seen = serde_json::json!({
                "during": LOAD, "from": "n1", "to": to, "event": format!("before POST:{path}"),
                "protocol": "http1", "count": 1,
            });
            serde_json::from_str::<RequestCount>(&seen.to_string()).unwrap()
        });
        ascribe_to_return(&mut all, &[], "request");
        ascribe_to_return(&mut all, &[NodeId(2)], "kill");
        assert_eq!(all.map(|it| it.during), [LOAD, LOAD, "kill"]);
    }

    #[test]
    fn every_fault_is_tried_wherever_it_can_happen() {
        for pattern in [
            RequestPattern::any_http(),
            RequestPattern::Message { port: None },
        ] {
            for side in [Side::Before, Side::After] {
                let event = RequestEvent {
                    side,
                    pattern: pattern.clone(),
                };
                for mode in REQUEST.modes.iter().filter(|it| it.is_usual) {
                    let action = Request::of(&REQUEST).in_mode(mode).only_action();
                    let fault = action.and_then(|it| it.on_request()).unwrap_or(ERROR);
                    let fits = fault.check(Some(&Event::Request(event.clone()))).is_ok();
                    assert_eq!(faults(&event).contains(&fault), fits, "{fault} {side}");
                }
            }
        }
    }
}
