//! Waits until the nodes agree on each group whose last operation has an unknown outcome.
//!
//! No dump says what such a group should show, and the operation may take effect at any time. So
//! all nodes are read again, until one round of dumps agrees.

use std::sync::Arc;
use std::time::Duration;

use faultbench_checkers::dumps;
use faultbench_workloads::grammar::Dump;
use tokio::time::{Instant, sleep};

use super::RunContext;
use super::worker::Worker;

const RETRY_PAUSE: Duration = Duration::from_millis(50);

pub(super) async fn compare(context: &Arc<RunContext>) {
    let Some(groups) = &context.groups else {
        return;
    };
    let nodes = context.servers().into_iter();
    let mut readers = Vec::from_iter(nodes.map(|node| Worker::new(node, context)));
    let mut lag = groups.generator.replica_lag();
    for group in groups.with_unknown_outcome() {
        let dump = Dump {
            is_local: true,
            is_retry: true,
            ..groups.dump(group)
        };
        let began = Instant::now();
        while readers.len() > 1 && !context.stop.is_requested() {
            let mut copies = Vec::new();
            // The final reads have already reported a node that does not serve.
            for mut reader in std::mem::take(&mut readers) {
                if let Ok(copy) = reader.dump(&dump, Duration::ZERO).await {
                    copies.push(copy);
                    readers.push(reader);
                }
            }
            let ignore = &groups.generator.grammar.ignore;
            if copies
                .windows(2)
                .all(|pair| dumps::nodes_agree(ignore, &pair[0], &pair[1]))
            {
                break;
            }
            if began.elapsed() >= lag {
                lag = Duration::ZERO;
                break;
            }
            sleep(RETRY_PAUSE.max(began.elapsed() / 4)).await;
        }
    }
}
