//! A self-contained page that compares availability and latency, with and without faults.

use faultbench_checkers::statistics::FunctionStatistics;
use maud::{PreEscaped, html};
use svg::Document;
use svg::node::element::{Circle, Group, Line, Rectangle};

use super::{DECLINED, is_declined, name, table};
use crate::report::diagram::ink;
use crate::report::markup::document;
use crate::series::compare::{Row, Situation};

/// X coordinates of the availability bars, the latency axis and the right edge, in pixels.
const BARS: f64 = 190.0;
const LATENCIES: f64 = 400.0;
const WIDTH: f64 = 900.0;
/// Width of a 100 % bar, in pixels.
const BAR: f64 = 120.0;
const MARGIN: f64 = 12.0;
/// The logarithmic latency axis starts at 0.1 ms.
const FASTEST_NS: f64 = 1e5;
const DECADES: u32 = 5;

const STYLE: &str = "
body { font: 15px/1.5 system-ui, sans-serif; max-width: 60rem; margin: 0 auto; padding: 1rem; }
h1 { font-size: 1.3rem; overflow-wrap: anywhere; }
figure { margin: 0; overflow-x: auto; }
pre { overflow-x: auto; font-size: 0.85rem; }";

/// Renders the page. `title` describes the test.
pub fn page(title: &str, rows: &[Row]) -> String {
    let body = html! {
        h1 { (title) }
        figure {
            (PreEscaped(picture(title, rows).to_string()))
            figcaption {
                "Bars: availability. Dots: median latency of successful operations. "
                "Each line extends to the 99th percentile."
            }
        }
        pre { (anstream::adapter::strip_str(&table(rows))) }
    };
    document(title, &[STYLE], body)
}

/// A row of the chart.
enum Drawn<'a> {
    Store(&'a Row),
    Calls(Situation, &'a FunctionStatistics),
}

fn picture(title: &str, rows: &[Row]) -> Document {
    let lines = rows.iter().flat_map(|row| {
        let functions = row.calls[0].functions.iter().map(|function| &function.f);
        let calls = functions.flat_map(|f| {
            row.calls.iter().filter_map(move |calls| {
                let found = calls.functions.iter().find(|function| function.f == *f);
                found.map(|function| Drawn::Calls(calls.situation, function))
            })
        });
        std::iter::once(Drawn::Store(row)).chain(calls)
    });
    let lines: Vec<Drawn<'_>> = lines.collect();
    let line = ink::LINE + 4.0;
    let height = (lines.len() + 1) as f64 * line + 2.0 * MARGIN;
    let mut document = ink::document(WIDTH, height, title).add(axis(height));
    for (drawn, at) in lines.iter().zip(1..) {
        let y = MARGIN + f64::from(at) * line;
        document = document.add(match drawn {
            Drawn::Store(row) => store(row, y),
            Drawn::Calls(situation, function) => calls(*situation, function, y),
        });
    }
    document
}

/// Grid lines and labels of the latency axis.
fn axis(height: f64) -> Group {
    (0..=DECADES).fold(Group::new(), |group, decade| {
        let ns = FASTEST_NS * 10_f64.powi(decade as i32);
        let x = place(ns);
        let line = Line::new()
            .set("x1", x)
            .set("x2", x)
            .set("y1", MARGIN + ink::LINE)
            .set("y2", height - MARGIN)
            .set("stroke", "currentColor")
            .set("stroke-opacity", 0.2);
        let label = match ns {
            ns if ns < 1e9 => format!("{} ms", ns / 1e6),
            ns => format!("{} s", ns / 1e9),
        };
        let label = ink::text(x, MARGIN + 4.0, &label).set("text-anchor", "middle");
        group.add(line).add(label)
    })
}

fn place(ns: f64) -> f64 {
    let share = (ns / FASTEST_NS).log10() / f64::from(DECADES);
    LATENCIES + share.clamp(0.0, 1.0) * (WIDTH - LATENCIES - 4.0 * MARGIN)
}

fn store(row: &Row, y: f64) -> Group {
    let kept = match row.kept.as_slice() {
        [] => "no model confirmed in this run".to_owned(),
        kept => format!("kept {} in this run", kept.join(", ")),
    };
    let stale = row.stale.as_ref().filter(|stale| stale.reads > 0);
    let stale = stale.map(|stale| 100.0 * stale.stale as f64 / stale.reads as f64);
    let stale = stale.map_or_else(String::new, |share| {
        format!("; {share:.1} % of reads stale")
    });
    let target = ink::line(&row.target);
    let after = MARGIN + ink::width(&target) + 2.0 * MARGIN;
    let name = ink::text(MARGIN, y + 4.0, &target).set("font-weight", "bold");
    Group::new()
        .add(name)
        .add(ink::text(after, y + 4.0, &ink::line(&(kept + &stale))))
}

fn calls(situation: Situation, function: &FunctionStatistics, y: f64) -> Group {
    let colour = match situation {
        Situation::Calm => "#1e8449",
        Situation::Majority => "#bf5600",
        Situation::Minority => "#8250df",
    };
    let share = function.availability.share();
    let bar = |width: f64, opacity: f64| {
        Rectangle::new()
            .set("x", BARS)
            .set("y", y - 5.0)
            .set("width", width)
            .set("height", 10)
            .set("fill", colour)
            .set("fill-opacity", opacity)
    };
    let label = format!("{}, {}", function.f, name(situation));
    let percent = format!("{:.1} %", 100.0 * share);
    let group = Group::new().add(ink::text(2.0 * MARGIN, y + 4.0, &ink::line(&label)));
    if is_declined(function) {
        return group.add(ink::text(BARS, y + 4.0, DECLINED));
    }
    let group = group
        .add(bar(BAR, 0.15))
        .add(bar(BAR * share, 1.0))
        .add(ink::text(BARS + BAR + 6.0, y + 4.0, &percent));
    let Some(latency) = function.latency else {
        return group;
    };
    let [p50, p99] = [latency.p50, latency.p99].map(|ns| place(ns as f64));
    let range = ink::stroke(
        format!("M{p50:.1},{y} H{p99:.1} M{p99:.1},{} v8", y - 4.0),
        colour,
    );
    let median = Circle::new()
        .set("cx", p50)
        .set("cy", y)
        .set("r", 4)
        .set("fill", colour);
    group.add(range).add(median)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::series::compare::Calls;

    #[test]
    fn store_names_are_escaped() {
        let row = Row {
            target: "</pre><script>{{table}}".to_owned(),
            nodes: 3,
            is_covered: true,
            kept: vec!["causal"],
            undecided: Vec::new(),
            stale: None,
            calls: [Situation::Calm, Situation::Majority, Situation::Minority].map(|situation| {
                Calls {
                    situation,
                    functions: Vec::new(),
                }
            }),
            problems: Vec::new(),
            dir: "store/x".to_owned(),
        };
        let page = page("a & b", &[row]);
        assert!(page.contains("<h1>a &amp; b</h1>"), "{page}");
        assert!(!page.contains("<script"), "{page}");
        assert!(page.contains("kept causal in this run"), "{page}");
    }
}
