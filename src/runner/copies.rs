//! Waits until the nodes agree on each group whose last operation has an unknown outcome.
//!
//! No dump says what such a group should show, and the operation may take effect at any time. So
//! all nodes are read again, until one round of dumps agrees.

use std::sync::Arc;
use std::time::Duration;

use faultbench_workloads::grammar::Dump;
use tokio::time::{Instant, sleep};

use super::RunContext;
use super::groups::REPLICA_PAUSE_MAX;
use super::worker::Worker;

const RETRY_PAUSE: Duration = Duration::from_millis(50);

pub(super) async fn compare(context: &Arc<RunContext>) {
    let Some(groups) = &context.groups else {
        return;
    };
    let nodes = context.servers().into_iter();
    let mut readers = Vec::from_iter(nodes.map(|node| Worker::new(node, context)));
    let deadline = context.plan.setting.recovery_deadline();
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
            if !groups.must_wait(&Vec::from_iter(&copies), began.elapsed(), deadline) {
                break;
            }
            sleep((began.elapsed() / 4).clamp(RETRY_PAUSE, REPLICA_PAUSE_MAX)).await;
        }
    }
}
