//! Checkers for simple invariants, which can be tested without searching for an operation order.

pub mod bank;
pub mod breaker;
pub mod comments;
pub mod counter_bounds;
pub mod dirty_reads;
pub mod dumps;
pub mod echo;
pub mod etcd;
pub mod eventual;
pub mod g2;
pub mod kafka;
pub mod leader_per_term;
pub mod lock_safety;
pub mod log_agreement;
pub mod long_fork;
pub mod monotonic;
pub mod payments;
pub mod sequential_keys;
pub mod set;
pub mod storage;
pub mod total_queue;
pub mod unique_ids;
pub mod watch;
