//! Reads the times of a table. All of them share one unit, so that they keep their order.

use super::refusal::{Refusal, Settled};
use super::roles::Roles;
use super::table::{Col, Row, Table};
use crate::formats::lexicon::{Role, plain};
use crate::formats::times::{self, Written};

#[derive(Debug)]
pub(super) struct Clock {
    /// The nanoseconds per unit of each role, in the order of `ROLES`.
    units: [i64; 4],
    /// The unit of the fields whose names give none. `None` if they are whole numbers, whose unit
    /// is guessed later.
    pub unit: Option<i64>,
}

const ROLES: [Role; 4] = [Role::Start, Role::End, Role::Duration, Role::Time];

impl Clock {
    pub fn infer(table: &Table, roles: &Roles) -> Settled<Clock> {
        let named = |role| {
            let unit = times::named(&plain(&table.columns[roles.one(role)?].name)).1;
            (unit > 0).then_some(unit)
        };
        let (mut has_fractions, mut has_dates, mut earliest) = (false, false, None);
        for role in ROLES {
            let Some(column) = roles.one(role) else {
                continue;
            };
            for row in 0..table.len() {
                match written(table, row, column)? {
                    Some(Written::Number { whole, fraction }) => {
                        has_fractions |= fraction != 0;
                        if role != Role::Duration && whole > 0 {
                            earliest = Some(earliest.unwrap_or(whole).min(whole));
                        }
                    }
                    Some(Written::Date(_)) => has_dates = true,
                    None => {}
                }
            }
        }
        let asked = table.map.unit.map(|(_, unit)| unit);
        let moments = [Role::Start, Role::End, Role::Time];
        let has_scale = has_fractions || has_dates || named(Role::Duration).is_some();
        let guessed = has_scale.then(|| times::unit_of_fractions(earliest.unwrap_or(0)));
        let unit = asked.or(moments.into_iter().find_map(named));
        if unit.is_none() && !has_dates && named(Role::Duration).is_some() {
            let words = ["a start without a unit", "one, to add the duration to it"];
            let choices = times::UNITS.map(|unit| crate::formats::map::Map {
                unit: Some(unit),
                ..Default::default()
            });
            return Err(Refusal::of(table, 0, words, choices));
        }
        let unit = unit.or(guessed);
        Ok(Clock {
            units: ROLES.map(|role| named(role).or(unit).unwrap_or(1)),
            unit,
        })
    }

    /// A time in attoseconds.
    pub fn exact(&self, (table, roles): (&Table, &Roles), row: Row, role: Role) -> Option<i128> {
        let unit = self.units[ROLES.iter().position(|known| *known == role)?];
        Some(Written::of(roles.cell(table, row, role)?)?.exact(unit))
    }

    /// When a call began, and when it returned. A call that never returned has no end, or one that
    /// is zero, negative or the largest integer.
    pub fn span(
        &self,
        (table, roles): (&Table, &Roles),
        row: Row,
    ) -> Settled<(i128, Option<i128>)> {
        let exact = |role| self.exact((table, roles), row, role);
        let refuse = |words| Refusal::of(table, row, words, []);
        let start =
            exact(Role::Start).ok_or_else(|| refuse(["a call without a start", "a time"]))?;
        let length = exact(Role::Duration).filter(|length| *length >= 0);
        let is_endless = roles
            .cell(table, row, Role::End)
            .and_then(Written::of)
            .is_some_and(|end| {
                matches!(
                    end,
                    Written::Number {
                        whole: i64::MAX,
                        ..
                    }
                )
            });
        let end =
            exact(Role::End).filter(|end| !is_endless && (*end > 0 || start < 0 && *end >= start));
        match end.or(length.map(|length| start.saturating_add(length))) {
            Some(end) if end < start => Err(refuse([
                "a call that ends before it starts",
                "both times from one clock",
            ])),
            end => Ok((start, end)),
        }
    }
}

fn written(table: &Table, row: Row, column: Col) -> Settled<Option<Written>> {
    let Some(value) = table.cell(row, column).filter(|v| v.as_name() != Some("")) else {
        return Ok(None);
    };
    Written::of(value).map(Some).ok_or_else(|| {
        let found = format!("{value} in `{}`", table.columns[column].path);
        let expected = "a number, or a date such as 2024-05-01T10:00:00.5Z";
        Refusal::of(table, row, [&found, expected], [])
    })
}
