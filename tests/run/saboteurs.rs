//! The matrix of saboteurs: each way to misbehave, with each workload, on each backend. A saboteur
//! that has struck must not exit with 0, and the honest store must.
//!
//! Backends with real processes take seconds per cell, so they run only a sample of their cells.
//! Set `FAULTBENCH_FULL_MATRIX=1` to run all of them.

mod dropped;
mod objects;
pub mod programs;
mod series;
mod simulated;
mod store;
mod suites;

use std::fs;
use std::sync::Mutex;

use faultbench::backend::{self, BACKENDS};
use faultbench_workloads::{WORKLOADS, WorkloadKind};
use serde_json::json;

use crate::hosts::site::{NSENTER, Site};
use crate::lab::{Lab, THIS_PROGRAM};
use crate::trials::{Outcome, Skipped, Test, skip, tests};
use programs::{FLAG, STRUCK};
use store::{Answer, DROPS_ONE, GOOD_START, HONEST, Node, WAYS};

pub const TESTS: &[Test] = tests![
    simulation => passes(&SIMULATION),
    every_backend_has_a_row,
    repeats_lose_elements_whatever_the_length_of_the_queue,
    [slow]
    no_dropped_update_passes => dropped::none_passes(),
    local => passes(&LOCAL),
    guest_kernel => passes(&GUEST_KERNEL),
    suites => suites::none_passes(),
    once_in_a_series => series::none_passes(),
    [nightly]
    existing_hosts => passes(&EXISTING_HOSTS),
    maelstrom => passes(&MAELSTROM),
];

/// The cells in which a saboteur strikes and may pass, as `(ways, workloads, reason)`.
const EXEMPTIONS: &[(&[&str], &[&str], &str)] = &[
    (
        &["applies-twice"],
        &["monotonic"],
        "`monotonic` promises only that no increment is lost, and that reads never decrease",
    ),
    (
        &[DROPS_ONE],
        &["sessions", "lock"],
        "another client's earlier write may win, and a lock may be declined",
    ),
    (
        &[
            "answers-constants",
            "loses-the-tail",
            "loses-on-one-replica",
            DROPS_ONE,
        ],
        &["breaker"],
        "`breaker` never reads what it writes",
    ),
    (
        &["applies-twice"],
        &["unique-ids"],
        "identifiers may have gaps",
    ),
    (
        &["one-node-read-only", "never-rejoins"],
        &["lin-kv", "txn-list-append", "txn-rw-register"],
        "Maelstrom lets a follower refuse all requests, so this gives only a warning",
    ),
];

#[derive(Clone, Copy)]
struct Cell {
    way: &'static str,
    workload: &'static str,
    seconds: u64,
}

impl Cell {
    /// True for all honest cells, and for a third of the others.
    fn is_on_diagonal(self) -> bool {
        let way = WAYS.iter().position(|it| *it == self.way);
        let workload = WORKLOADS.iter().position(|it| it.name == self.workload);
        way.zip(workload).is_none_or(|(a, b)| (a + b) % 3 == 0)
    }
}

struct Ran {
    code: i32,
    output: String,
    has_struck: bool,
}

struct Row {
    backend: &'static str,
    workloads: fn() -> Vec<&'static str>,
    /// Whether a cell is among those that every test run includes.
    is_sampled: fn(Cell) -> bool,
    /// The number of cells to run at once. Real processes spend most of their time waiting.
    threads: usize,
    run: fn(Cell) -> Result<Ran, Skipped>,
}

fn names(workloads: &[WorkloadKind]) -> Vec<&'static str> {
    workloads.iter().map(|kind| kind.name).collect()
}

/// The workloads that the protocol of the embedded stores can express.
fn embedded() -> Vec<&'static str> {
    let raft = faultbench::targets::describe("raft").unwrap().workloads;
    let mut all = names(WORKLOADS);
    all.retain(|name| raft.iter().any(|it| it == name));
    all
}

const SIMULATION: Row = Row {
    backend: "simulation",
    workloads: embedded,
    is_sampled: |cell| ["register", "counter"].contains(&cell.workload),
    threads: 1,
    run: |cell| {
        let options = options(cell);
        let options = options.each_ref().map(String::as_str);
        Ok(simulated::run(cell, &options, 1).0)
    },
};

const MAELSTROM: Row = Row {
    backend: "Maelstrom",
    workloads: || names(faultbench_workloads::maelstrom::WORKLOADS),
    is_sampled: |_| true,
    threads: 2,
    run: on_maelstrom,
};

/// The sample has a third of the cells that a simulation cannot run.
const LOCAL: Row = Row {
    backend: "local",
    workloads: || {
        // Only the embedded stores have clients that move between nodes. The workloads of a library
        // have their saboteur in engines.rs.
        let stays = |kind: &&WorkloadKind| {
            let workload = (kind.build)();
            !workload.moves_sessions() && !workload.needs_library()
        };
        WORKLOADS
            .iter()
            .filter(stays)
            .map(|kind| kind.name)
            .collect()
    },
    is_sampled: |cell| {
        !embedded().contains(&cell.workload) && (cell.is_on_diagonal() || cell.way == DROPS_ONE)
    },
    threads: 8,
    run: |cell| Ok(on_this_machine(&Lab::new()?, cell, &[])),
};

const GUEST_KERNEL: Row = Row {
    backend: "guest kernel",
    is_sampled: |cell| {
        let ways = [HONEST, "read-only-after-restart", "crashes-once"];
        cell.workload == "counter" && ways.contains(&cell.way)
    },
    threads: 2,
    run: |cell| {
        backend::guest::kernel().or_else(skip)?;
        Ok(on_this_machine(&Lab::anywhere(), cell, &["--virtual"]))
    },
    ..LOCAL
};

const EXISTING_HOSTS: Row = Row {
    backend: "existing hosts",
    is_sampled: GUEST_KERNEL.is_sampled,
    threads: 4,
    run: on_hosts,
    ..LOCAL
};

const ROWS: [&Row; 5] = [
    &SIMULATION,
    &MAELSTROM,
    &LOCAL,
    &GUEST_KERNEL,
    &EXISTING_HOSTS,
];

/// The honest store gets deadlines that a busy machine can meet. A saboteur fails on time or not.
fn options(cell: Cell) -> [String; 8] {
    let (timeout, deadline) = if cell.way == HONEST { ("10s", "60s") } else { ("1s", "2s") };
    [
        format!("--workload={}", cell.workload),
        "--nodes=2".to_owned(),
        "--concurrency=6".to_owned(),
        "--rate=100".to_owned(),
        format!("--time-limit={}s", cell.seconds),
        "--schedule=kill:n2 at 1s for 300ms".to_owned(),
        format!("--op-timeout={timeout}"),
        format!("--recovery-deadline={deadline}"),
    ]
}

/// The lines of a target file that do not depend on where the nodes are.
fn target(cell: Cell) -> String {
    let (program, Cell { way, workload, .. }) = (THIS_PROGRAM, cell);
    format!(
        "port = 7000
workloads = ['{workload}']
client = {{ command = ['{program}', '{FLAG}', 'client', '{{ip}}:7000'] }}
[[process]]
command = ['{program}', '{FLAG}', 'server', '{{dir}}/log', '{way}', '{workload}', '{{n}}', '0.0.0.0:7000']
"
    )
}

fn ran(lab: &Lab, args: &[&str]) -> Ran {
    let ended = lab.faultbench(args);
    let nodes = fs::read_dir(lab.latest().join("nodes"))
        .into_iter()
        .flatten();
    let mut logs =
        nodes.flat_map(|node| fs::read_to_string(node.unwrap().path().join("stderr.log")));
    Ran {
        code: ended.code.unwrap(),
        has_struck: logs.any(|log| log.contains(STRUCK)),
        output: ended.stdout + &ended.stderr,
    }
}

fn on_this_machine(lab: &Lab, cell: Cell, more: &[&str]) -> Ran {
    let file = format!(
        "nodes = 2\n{}ready = {{ tcp = '{{ip}}:7000' }}",
        target(cell)
    );
    fs::write(lab.path("saboteur.toml"), file).unwrap();
    let options = options(cell);
    let args = ["run", "--quiet", "--seed=1", "--target=saboteur.toml"];
    ran(
        lab,
        &[&args[..], &options.each_ref().map(String::as_str), more].concat(),
    )
}

fn on_maelstrom(cell: Cell) -> Result<Ran, Skipped> {
    let lab = crate::maelstrom::lab()?;
    let (program, log) = (THIS_PROGRAM, lab.path("log").display().to_string());
    let options = "maelstrom --seed=1 --node-count=2 --concurrency=2n --rate=50 --time-limit=4 \
                   --nemesis=kill:n1 --nemesis-interval=2";
    let node = [
        "--bin",
        program,
        "--",
        FLAG,
        "maelstrom",
        &log,
        cell.way,
        cell.workload,
    ];
    let args = options.split(' ').chain(["-w", cell.workload]).chain(node);
    Ok(ran(&lab, &Vec::from_iter(args)))
}

fn on_hosts(cell: Cell) -> Result<Ran, Skipped> {
    let (program, Cell { way, workload, .. }) = (THIS_PROGRAM, cell);
    let server =
        format!("exec {program} {FLAG} server $PWD/log {way} {workload} \\$1 0.0.0.0:7000");
    let setup = format!("host 1; host 2; echo \"{server} 2>>$PWD/errors\" | deploy 7000 '1 2'");
    let site = Site::new("setsid", &setup)?;
    let target = target(cell);
    let (client, _) = target.split_once("[[process]]").unwrap();
    let start = crate::hosts::site::START;
    let file = format!("nodes = ['db1', 'db2']\nallow = ['kill']\n{NSENTER}\n{start}\n{client}");
    site.write("saboteur.toml", &file);
    let options = options(cell).map(|option| format!("'{option}'")).join(" ");
    let run = format!("faultbench run --quiet --seed=1 --target=saboteur.toml {options}");
    let output = site.sh(&format!("set +e; {run}; echo $?"));
    Ok(Ran {
        code: output.lines().last().unwrap().parse().unwrap(),
        has_struck: site.read("errors").contains(STRUCK),
        output,
    })
}

/// What is wrong with a cell's result, if anything.
fn problem(row: &Row, cell: Cell, ran: &Ran) -> Option<&'static str> {
    let is_exempt = EXEMPTIONS
        .iter()
        .any(|(ways, workloads, _)| ways.contains(&cell.way) && workloads.contains(&cell.workload));
    // A client program must validate its store's answers, and hosts must be left running.
    let may_break_harness = cell.way == "answers-garbage" || row.backend == "existing hosts";
    let is_timeless = [SIMULATION.backend, MAELSTROM.backend].contains(&row.backend);
    Some(match ran.code {
        0 if ran.has_struck && !is_exempt => "a saboteur passed",
        0 => return None,
        _ if cell.way == HONEST => "the honest store failed",
        254 => "the run was refused",
        255 if !may_break_harness => "the harness took the blame",
        _ if is_timeless && !ran.has_struck => "a store that did nothing wrong failed",
        _ => return None,
    })
}

/// On a busy machine, the fault may come too late to cover the honest store, which gets more time.
fn run(row: &Row, cell: Cell) -> Result<Ran, Skipped> {
    let ran = (row.run)(cell)?;
    if cell.way == HONEST && ran.code == 4 && cell.seconds < 30 {
        let seconds = 4 * cell.seconds;
        return run(row, Cell { seconds, ..cell });
    }
    Ok(ran)
}

fn passes(row: &Row) -> Outcome {
    let is_full = std::env::var_os("FAULTBENCH_FULL_MATRIX").is_some();
    let ways = [HONEST].into_iter().chain(WAYS);
    let cells = ways.flat_map(|way| {
        (row.workloads)().into_iter().map(move |workload| Cell {
            way,
            workload,
            seconds: 3,
        })
    });
    let cells = Mutex::new(cells.filter(|cell| is_full || (row.is_sampled)(*cell)));
    let work = || {
        let next = std::iter::from_fn(|| cells.lock().unwrap().next());
        next.map(|cell| Ok((cell, run(row, cell)?)))
            .collect::<Result<Vec<_>, Skipped>>()
    };
    let results = std::thread::scope(|scope| {
        let threads = Vec::from_iter((0..row.threads).map(|_| scope.spawn(work)));
        let results = threads.into_iter().map(|thread| thread.join().unwrap());
        results.collect::<Result<Vec<_>, Skipped>>()
    });
    let results: Vec<(Cell, Ran)> = results?.into_iter().flatten().collect();
    let mut problems = Vec::new();
    for (cell, ran) in &results {
        let (Cell { way, workload, .. }, code) = (cell, ran.code);
        let verdict = ran.output.lines().next().unwrap_or_default();
        let line = format!("{way}, {workload}: exit {code}: {verdict}");
        if is_full {
            eprintln!("{}, struck: {}, {line}", row.backend, ran.has_struck);
        }
        problems.extend(problem(row, *cell, ran).map(|problem| format!("{problem}: {line}")));
    }
    assert!(problems.is_empty(), "{}", problems.join("\n"));
    let struck = Vec::from_iter(
        results
            .iter()
            .filter(|it| it.1.has_struck)
            .map(|it| it.0.way),
    );
    assert!(!struck.is_empty() && !struck.contains(&HONEST));
    if row.backend == SIMULATION.backend {
        assert_eq!(WAYS.iter().find(|way| !struck.contains(way)), None);
    }
    Ok(())
}

/// The order of real calls decides how long the queue is when the saboteur begins.
fn repeats_lose_elements_whatever_the_length_of_the_queue() -> Outcome {
    for length in 0..4 {
        let mut log = Vec::new();
        let mut node = Node::start(0, "applies-twice", "queue", &mut log);
        let mut calls = vec!["dequeue"; GOOD_START - length];
        calls.extend(vec!["enqueue"; length + 3]);
        calls.extend(["dequeue", "dequeue", "drain"]);
        let mut owed = Vec::new();
        for (element, f) in calls.into_iter().enumerate() {
            let Answer::Ok(taken) = node.serve(json!({"f": f, "value": element}), &mut log) else {
                panic!("{f} was refused");
            };
            owed.extend((f == "enqueue").then(|| json!(element)));
            owed.retain(|it| *it != taken && !objects::items(&taken).contains(it));
        }
        assert!(node.has_struck && !owed.is_empty(), "length {length}");
    }
    Ok(())
}

fn every_backend_has_a_row() -> Outcome {
    for backend in BACKENDS {
        let name = backend.name();
        assert!(
            ROWS.iter().any(|row| row.backend == name),
            "{name} has no row"
        );
    }
    Ok(())
}
