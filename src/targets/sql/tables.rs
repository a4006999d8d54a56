//! The SQL schema. Each run has one workload and a fresh database, so workloads can share tables.

/// Stores one number per key, for registers, counters and accounts.
pub const REGISTERS: &str = "faultbench_registers";
/// The elements of the set or the queue.
pub const ELEMENTS: &str = "faultbench_elements";
/// Stores one list per key, as text with a comma after each number.
pub const LISTS: &str = "faultbench_lists";
/// A counter that is incremented to check whether a node has caught up.
pub const MARKS: &str = "faultbench_marks";

/// Creates any missing tables.
pub const CREATE: &[&str] = &[
    "CREATE TABLE IF NOT EXISTS faultbench_registers (k BIGINT PRIMARY KEY, v BIGINT NOT NULL)",
    "CREATE TABLE IF NOT EXISTS faultbench_elements (k BIGINT PRIMARY KEY)",
    "CREATE TABLE IF NOT EXISTS faultbench_lists (k BIGINT PRIMARY KEY, v TEXT NOT NULL)",
    "CREATE TABLE IF NOT EXISTS faultbench_marks (k BIGINT PRIMARY KEY, v BIGINT NOT NULL)",
];

/// Reads the marker. Its table is created last, so success means that all tables exist.
pub const READ_MARKER: &str = "SELECT v FROM faultbench_marks WHERE k = 0";
