//! Formats the longest outage.

use faultbench_checkers::history::sorting::sort_few;
pub use faultbench_checkers::statistics::outages::{Outage, Outages};

const NODES_SHOWN_MAX: usize = 3;
/// A node is listed separately if its outage lasted at least `WORSE_NS` nanoseconds and was at
/// least `WORSE_TIMES` times as long as the cluster-wide outage.
const WORSE_TIMES: u64 = 2;
const WORSE_NS: u64 = 100_000_000;

/// Formats the longest outage that affected all clients. Nodes with much longer outages are listed
/// too, as in `1.24 s cluster-wide, 5.00 s for clients of n1`.
pub fn longest(outages: &Outages) -> String {
    let Some(all) = &outages.all else {
        return "no requests".to_owned();
    };
    let is_worse = |outage: &Outage| outage.ns() >= (all.ns() * WORSE_TIMES).max(WORSE_NS);
    let worse = outages.nodes.iter().filter(|(_, outage)| is_worse(outage));
    let Some((_, worst)) = worse.clone().max_by_key(|(_, outage)| outage.ns()) else {
        return all.text();
    };
    let mut nodes: Vec<&str> = worse.map(|(node, _)| node.as_str()).collect();
    sort_few(&mut nodes, |node| (node.len(), *node));
    let (bound, nodes) = match nodes.len() {
        1 => ("", nodes.join(" ")),
        ..=NODES_SHOWN_MAX => ("up to ", nodes.join(" ")),
        count => ("up to ", format!("{count} nodes")),
    };
    format!(
        "{} cluster-wide, {bound}{} for clients of {nodes}",
        all.text(),
        worst.text()
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lists_nodes_with_longer_outages() {
        let outage = |ms: i64| Outage {
            begin: 0,
            end: ms * 1_000_000,
            is_over: true,
        };
        let outages = |all: i64, nodes: &[(&str, i64)]| Outages {
            all: Some(outage(all)),
            nodes: nodes
                .iter()
                .map(|(node, ms)| ((*node).to_owned(), outage(*ms)))
                .collect(),
        };
        let shown = longest(&outages(12, &[("n1", 5000), ("n2", 30)]));
        assert_eq!(shown, "12 ms cluster-wide, 5.00 s for clients of n1");
        assert_eq!(longest(&outages(1240, &[("n1", 1300)])), "1.24 s");
    }
}
