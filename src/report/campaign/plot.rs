//! A campaign's progress over time, as one small plot for each count.

use maud::{Markup, html};

use super::status::clock;
use crate::series::campaign::{Campaign, Progress};

const WIDTH: f64 = 360.0;
const HEIGHT: f64 = 150.0;
const LEFT: f64 = 42.0;
const RIGHT: f64 = WIDTH - 10.0;
const TOP: f64 = 20.0;
const BOTTOM: f64 = HEIGHT - 22.0;

pub fn plots(campaign: &Campaign) -> Markup {
    let points = campaign.crash_points.all.len();
    html! {
        .plots {
            (plot(campaign, "Runs", 0, |it| it.runs))
            (plot(campaign, "Crash points tried", points, |it| it.crash_points))
            (plot(campaign, "Distinct log messages", 0, |it| it.log_messages))
        }
    }
}

/// `goal` is the least value at the top of the axis. Nothing is drawn of a count that stays at 0.
fn plot(campaign: &Campaign, name: &str, goal: usize, count: fn(&Progress) -> usize) -> Markup {
    let Some(last) = campaign
        .progress
        .last()
        .filter(|it| count(it) > 0 && it.after_s > 0.0)
    else {
        return html! {};
    };
    let top = count(last).max(goal);
    let x = |seconds: f64| (LEFT + (RIGHT - LEFT) * seconds / last.after_s).round();
    let y = |count: usize| (BOTTOM - (BOTTOM - TOP) * count as f64 / top as f64).round();
    let steps = campaign
        .progress
        .iter()
        .map(|it| format!("H{}V{}", x(it.after_s), y(count(it))));
    let path = format!("M{LEFT} {BOTTOM}{}", String::from_iter(steps));
    let end = clock(last.after_s as u64);
    html! {
        figure {
            figcaption { (name) ": " b { (count(last)) } }
            svg viewBox=(format!("0 0 {WIDTH} {HEIGHT}")) role="img" aria-label={ (name) " over time" } {
                @for value in [0, top] {
                    line x1=(LEFT) x2=(RIGHT) y1=(y(value)) y2=(y(value)) {}
                    text x=(LEFT - 6.0) y=(y(value) + 4.0) text-anchor="end" { (value) }
                }
                text x=(LEFT) y=(HEIGHT - 4.0) { "0:00" }
                text x=(RIGHT) y=(HEIGHT - 4.0) text-anchor="end" { (end) }
                @for group in campaign.findings.groups() {
                    @let times = group.all().flat_map(|it| &it.runs).map(|it| it.found_after_s);
                    @let at = x(times.fold(last.after_s, f64::min));
                    @if group.main.counts() {
                        line.found x1=(at) x2=(at) y1=(TOP - 4.0) y2=(BOTTOM) {}
                        text.found x=(at) y=(TOP - 8.0) text-anchor="middle" { (group.number) }
                    }
                }
                path d=(path) {}
            }
        }
    }
}
