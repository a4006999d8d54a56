//! Describes the traffic, latency and duration of a run with Maelstrom nodes.

use crate::verdict::results::Messages;

/// Labelled lines for the terminal and the page.
pub fn lines(messages: &Messages) -> Vec<(&'static str, String)> {
    let Messages {
        all,
        between_servers,
        per_op,
        ..
    } = messages;
    let traffic =
        format!("{per_op:.2} per operation ({between_servers} between servers, {all} in all)");
    let mut lines = vec![("messages", traffic)];
    if let Some((median, max)) = messages.latency_median_ms.zip(messages.latency_max_ms) {
        let end = if messages.is_stable_latency {
            "every read returned an element"
        } else {
            "the reply"
        };
        lines.push((
            "latency",
            format!("median {median} ms, maximum {max} ms until {end}"),
        ));
    }
    let [node, real] = [messages.node_time_ms, messages.real_time_ms].map(|ms| ms as f64 / 1e3);
    let time = if messages.virtual_time {
        format!("fast-forwarded through {node:.1} s in {real:.1} s of real time")
    } else {
        format!("{real:.1} s of real time")
    };
    lines.push(("time", time));
    lines
}
