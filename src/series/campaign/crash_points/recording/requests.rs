//! The points at the requests of a recording.

use super::super::{CrashPoint, rounds};
use super::Recording;
use crate::faults::KILL;
use crate::faults::request::Request;
use crate::faults::request_fault::RequestFault::{self, Cut, Drop, Late, Orphan, Reset};
use crate::faults::trigger::{LOAD, RequestCount, RequestEvent, START_UP, Side};
use crate::series::campaign::classes::Hit;

const ERROR: RequestFault = RequestFault::UNAVAILABLE;

fn faults(event: &RequestEvent) -> &'static [RequestFault] {
    match event.side {
        Side::After if event.pattern.is_http() => &[ERROR, Reset, Cut, Drop],
        Side::Before if event.pattern.is_http() => &[Orphan, ERROR, Late],
        Side::After => &[Reset],
        Side::Before => &[Orphan],
    }
}

fn is_write(event: &RequestEvent) -> bool {
    event.pattern.is_http() && !["GET", "HEAD"].contains(&event.pattern.name())
}

impl Recording<'_> {
    pub(super) fn of_requests(&self) -> Vec<CrashPoint> {
        let all = &self.results.requests;
        let mut seen = Vec::from_iter(
            all.iter()
                .filter(|it| it.during != START_UP && rounds::can_crash(self.space, &it.during)),
        );
        seen.sort_by_key(|it| it.during != LOAD);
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
        for fault in faults(event) {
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
