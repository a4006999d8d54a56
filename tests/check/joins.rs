//! The files of one run's clients are one history, and those of separate runs are not.

use super::check;

/// Checks a directory with two tables.
#[track_caller]
fn expect(args: &[&str], names: [&str; 2], rows: [&str; 2], exit: i32, says: &str) {
    let dir = tempfile::tempdir().unwrap();
    for (name, rows) in names.into_iter().zip(rows) {
        let table = format!("client,op,value,start,end\n{rows}\n");
        std::fs::write(dir.path().join(name), table).unwrap();
    }
    let (found, text) = check(&[args, &[dir.path().to_str().unwrap()]].concat(), "");
    assert!(found == exit && text.contains(says), "{found}: {text}");
}

const JOINED: &str = "one history in 2 files";
const PLAIN: [&str; 2] = ["east.csv", "west.csv"];

#[test]
fn files_are_joined_by_their_clients_values_or_names() {
    let stale = ["ann,put,u,1,2\nann,get,u,7,8", "bob,get,,4,5"];
    expect(&[], PLAIN, stale, 1, JOINED);
    expect(&["--join=false"], PLAIN, stale, 0, "2 valid");
    expect(&[], PLAIN, ["1,put,u,1,2", "2,get,u,4,5"], 0, JOINED);
    let numbered = ["worker-1.csv", "worker-2.csv"];
    expect(&[], numbered, ["0,put,u,1,2", "0,get,,4,5"], 1, JOINED);
}

#[test]
fn separate_runs_are_joined_only_on_request() {
    let runs = ["0,put,u,1,2\n0,get,u,7,8", "0,put,v,3,4\n0,get,v,5,6"];
    expect(&[], PLAIN, runs, 0, "2 valid");
    expect(
        &[],
        ["a-client-0.csv", "b-client-0.csv"],
        runs,
        0,
        "2 valid",
    );
    expect(&["--join"], PLAIN, runs, 1, JOINED);
}

#[test]
fn a_refusal_names_the_file_of_its_record() {
    expect(
        &["--join"],
        PLAIN,
        ["1,put,u,1,2", "2,get,u,5,4"],
        254,
        "west.csv:2:",
    );
}
