//! Reads what the kernel has observed of the guest's programs; see `kernel/faultbench_watch.c`.

use std::fs::File;
use std::io::{self, BufRead, BufReader};
use std::net::Ipv4Addr;
use std::path::Path;
use std::time::Duration;

use faultbench_checkers::history::sorting::sort_few;

/// The names of the files, which the kernel writes to its working directory.
pub const PROGRAMS: &str = "programs";
pub const FILE_OPERATIONS: &str = "file-operations";

/// What all processes with one name have cost the host.
#[derive(Debug, PartialEq, Eq)]
pub struct Cost {
    pub program: String,
    /// The real time in which they ran, or in which the kernel ran for them.
    pub time: Duration,
    pub system_calls: u64,
    /// Mostly page faults.
    pub other_traps: u64,
}

/// The costliest program comes first.
pub fn costs(text: &str) -> Vec<Cost> {
    let cost = |line: &str| {
        let mut fields = line.splitn(4, ' ');
        let mut number = || fields.next()?.parse().ok();
        let (ns, system_calls, other_traps) = (number()?, number()?, number()?);
        Some(Cost {
            program: fields.next()?.to_owned(),
            time: Duration::from_nanos(ns),
            system_calls,
            other_traps,
        })
    };
    let mut costs = Vec::from_iter(text.lines().filter_map(cost));
    sort_few(&mut costs, |cost| std::cmp::Reverse(cost.time));
    costs
}

/// A system call that changes a file, as it begins.
#[derive(Debug, PartialEq, Eq)]
pub struct FileOperation {
    /// The guest's wall clock, without any node's offset.
    pub wall_ns: i64,
    /// The caller's address, which tells its node.
    pub address: Ipv4Addr,
    pub operation: String,
    pub path: String,
}

pub fn file_operations(file: &Path) -> io::Result<impl Iterator<Item = FileOperation>> {
    let records = BufReader::new(File::open(file)?).split(0);
    let records = records.map_while(Result::ok);
    Ok(records.filter_map(|record| file_operation(&String::from_utf8_lossy(&record))))
}

fn file_operation(record: &str) -> Option<FileOperation> {
    let mut fields = record.splitn(4, ' ');
    Some(FileOperation {
        wall_ns: fields.next()?.parse().ok()?,
        address: fields.next()?.parse().ok()?,
        operation: fields.next()?.to_owned(),
        path: fields.next()?.to_owned(),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_and_paths_may_contain_spaces() {
        let costs = costs("5 1 0 sh\n9000 7 2 Main Thread\n");
        assert_eq!(
            (&*costs[0].program, costs[0].system_calls),
            ("Main Thread", 7)
        );
        let operation = file_operation("12 10.0.0.2 sync /a b\nc").unwrap();
        assert_eq!((operation.wall_ns, &*operation.path), (12, "/a b\nc"));
    }
}
