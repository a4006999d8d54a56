//! Finds transactions that polled each other's messages (G1c in Adya 1999).
//!
//! Kafka may interleave the messages of different transactions, so write order is not a dependency
//! here.

use serde_json::json;

use super::Found;
use super::history::History;
use super::order::Orders;
use crate::OpType;
use crate::check::budget::{Exhausted, Meter};
use crate::check::report::Finding;
use crate::check::words::{self, Moment};
use crate::graph::cycles::shortest_of_any;
use crate::graph::{GraphBuilder, WR};

pub(super) fn judge(
    history: &History,
    orders: &Orders,
    found: &mut Found,
    meter: &mut Meter,
) -> Result<(), Exhausted> {
    let operations = history.done.len() as u32;
    let mut builder = GraphBuilder::with_nodes(operations);
    for (number, done) in (0..).zip(&history.done) {
        if done.kind != OpType::Ok {
            continue;
        }
        for message in done.messages.iter().filter(|message| message.is_polled) {
            meter.step(builder.bytes())?;
            if let Some(writer) = orders.writers.get(&(message.key, message.value)) {
                builder.edge(*writer, number, WR);
            }
        }
    }
    let Some(cycle) = shortest_of_any(&builder.build(), operations, meter)? else {
        return Ok(());
    };
    let end = |number: u32| history.done[number as usize].end;
    let ends: Vec<Moment> = cycle.iter().map(|edge| end(edge.from)).collect();
    found.add("G1c", || {
        let mut indices: Vec<u64> = ends.iter().map(|end| end.index).collect();
        indices.sort_unstable();
        let label = |number| indices.partition_point(|index| *index <= end(number).index);
        let reasons = cycle.iter().map(|edge| {
            format!(
                "T{} polled a message from T{}",
                label(edge.to),
                label(edge.from)
            )
        });
        let reasons: Vec<String> = reasons.collect();
        let summary = format!(
            "{}, so one of these transactions saw an uncommitted message",
            words::list(&reasons)
        );
        Finding::new("G1c", summary, &ends, json!({ "cycle": reasons }))
            .with_title("Circular dependency")
            .with_all_wrong()
            .with_labels(indices)
    });
    Ok(())
}
