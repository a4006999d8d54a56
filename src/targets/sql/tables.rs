//! The SQL schema. All workloads use the same table layout, but each run has its own tables.

/// The names of a run's tables.
pub struct Tables {
    /// Stores one number per key, for registers, counters and accounts.
    pub registers: String,
    /// The elements of the set or the queue.
    pub elements: String,
    /// Stores one list per key, as text with a comma after each number.
    pub lists: String,
    /// A counter that is incremented to check whether a node has caught up.
    pub marks: String,
}

impl Tables {
    pub fn new(prefix: &str) -> Tables {
        Tables {
            registers: format!("{prefix}_registers"),
            elements: format!("{prefix}_elements"),
            lists: format!("{prefix}_lists"),
            marks: format!("{prefix}_marks"),
        }
    }

    /// The statements that create any missing tables.
    pub fn create(&self) -> [String; 4] {
        [
            (&self.registers, ", v BIGINT NOT NULL"),
            (&self.elements, ""),
            (&self.lists, ", v TEXT NOT NULL"),
            (&self.marks, ", v BIGINT NOT NULL"),
        ]
        .map(|(name, value)| {
            format!("CREATE TABLE IF NOT EXISTS {name} (k BIGINT PRIMARY KEY{value})")
        })
    }

    /// The query for the marker row. Its table is created last, so if the query succeeds, all
    /// tables exist.
    pub fn read_marker(&self) -> String {
        format!("SELECT v FROM {} WHERE k = 0", self.marks)
    }
}
