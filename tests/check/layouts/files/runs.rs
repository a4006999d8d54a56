//! Draws short runs. Only those of converging stores need to be right, because the files of a run
//! are compared with each other.

use faultbench_checkers::formats::{ReadOptions, open};
use faultbench_checkers::registry::model_named;
use faultbench_checkers::{Op, OpType};
use rand::RngExt;
use rand::seq::IndexedRandom;

use crate::layouts::history::Random;

const PROCESSES: usize = 3;
const MILLISECOND: u64 = 1_000_000;

#[derive(Default)]
struct Run {
    edn: String,
    time: u64,
    are_calls_final: bool,
}

impl Run {
    fn event(&mut self, process: usize, kind: OpType, f: &str, value: &str) {
        self.time += MILLISECOND;
        self.edn += &format!(
            "{{:time {}, :process {process}, :type :{}, :f :{f}, :value {value}, :final? {}}}\n",
            self.time,
            kind.name(),
            self.are_calls_final
        );
    }

    fn call(&mut self, process: usize, f: &str, argument: &str, result: &str) {
        self.event(process, OpType::Invoke, f, argument);
        self.event(process, OpType::Ok, f, result);
    }

    fn ops(self) -> Vec<Op> {
        let input = Box::new(std::io::Cursor::new(self.edn));
        let reader = open(input, "run", ReadOptions::default()).unwrap();
        reader.map(Result::unwrap).collect()
    }
}

/// The argument and the result of a call, in which `N` is a new number and `K` a known one.
fn shapes(model: &str, f: &str) -> &'static [[&'static str; 2]] {
    match (model, f) {
        ("list-append", _) => &[["[[:append 1 N]]"; 2], ["[[:r 1 nil]]", "[[:r 1 [K]]]"]],
        ("set-add", _) => &[["[[:add 1 N]]"; 2], ["[[:r 1 nil]]", "[[:r 1 #{K}]]"]],
        ("counter-inc", _) => &[["[[:inc 1 N]]"; 2], ["[[:r 1 nil]]", "[[:r 1 K]]"]],
        ("long-fork", _) => &[
            ["[[:w N 1]]"; 2],
            ["[[:r 2 nil] [:r 3 nil]]", "[[:r 2 1] [:r 3 nil]]"],
        ],
        ("kafka", "send") => &[["[[:send 1 N]]", "[[:send 1 [N N]]]"]],
        ("kafka", "poll") => &[["[[:poll]]", "[[:poll {1 [[K K]]}]]"]],
        ("kafka", "assign") => &[["[1]"; 2]],
        ("kafka", _) | (_, "open") => &[],
        (_, "txn") => &[["[[:w 1 N]]"; 2], ["[[:r 1 nil]]", "[[:r 1 K]]"]],
        ("bank", "read") => &[["nil", "{0 5, 1 5}"], ["nil", "{0 K, 1 5}"]],
        (_, "transfer") => &[["{:from 0, :to 1, :amount N}"; 2]],
        ("versioned-register" | "counting-register", "read") => &[["nil", "[K K]"]],
        ("versioned-register" | "counting-register", "write") => &[["[nil N]", "[N N]"]],
        ("versioned-register" | "counting-register", _) => &[],
        ("sequential-keys", "read") => &[["1", "[1 [nil \"1_0\"]]"], ["1", "[1 [\"1_1\" nil]]"]],
        ("g2", _) => &[["[1 [N nil]]"; 2], ["[1 [nil N]]"; 2]],
        ("log", "get") => &[],
        ("log", "append") => &[["N", "nil"]],
        ("monotonic", "inc") => &[["nil", "N"]],
        ("fenced-lock" | "lock-safety", "acquire") => &[["nil", "K"]],
        (_, "inspect") => &[["nil", "{:term K, :leader N}"]],
        (_, "acquire" | "release" | "delete") => &[["nil"; 2]],
        (
            "set" | "linearizable-set" | "log" | "log-agreement" | "comments" | "dirty-reads",
            "read",
        )
        | (_, "drain") => &[["nil", "[K]"], ["nil", "[]"]],
        (_, "read" | "get" | "dequeue" | "pop" | "delete-min" | "generate") => &[["nil", "K"]],
        (_, "contains") => &[["K", "true"], ["K", "false"]],
        (_, "cas") => &[["[K N]"; 2]],
        (_, "get-and-set" | "add-and-get") => &[["N", "K"]],
        _ => &[["N"; 2]],
    }
}

/// Arbitrary calls of a model's functions, which overlap, fail and time out.
pub fn of_model(model: &str, random: &mut Random) -> Vec<Op> {
    struct Pending {
        f: &'static str,
        argument: String,
        result: String,
    }
    let functions = model_named(model).unwrap().functions;
    let mut run = Run::default();
    let mut pending: [Option<Pending>; PROCESSES] = Default::default();
    let mut processes: [usize; PROCESSES] = std::array::from_fn(|slot| slot);
    let mut new = 2;
    for _ in 0..random.random_range(12..40) {
        let slot = random.random_range(0..PROCESSES);
        if let Some(call) = pending[slot].take() {
            let (kind, value) = match random.random_range(0..8) {
                0 => (OpType::Fail, &call.argument),
                1 => (OpType::Info, &call.argument),
                _ => (OpType::Ok, &call.result),
            };
            run.event(processes[slot], kind, call.f, value);
            processes[slot] += if kind == OpType::Info { PROCESSES } else { 0 };
            continue;
        }
        let f = *functions.choose(random).unwrap();
        let Some(shape) = shapes(model, f).choose(random) else {
            continue;
        };
        let known = (new - random.random_range(0..2)).to_string();
        new += usize::from(shape.concat().contains('N'));
        let [argument, result] =
            shape.map(|it| it.replace('N', &new.to_string()).replace('K', &known));
        run.event(processes[slot], OpType::Invoke, f, &argument);
        pending[slot] = Some(Pending {
            f,
            argument,
            result,
        });
    }
    run.ops()
}

/// Maelstrom's workloads that end with a read on each node.
#[derive(Debug, Clone, Copy, PartialEq)]
pub enum Workload {
    Broadcast,
    Set,
    GrowingCounter,
    Counter,
}

pub const CONVERGING: [Workload; 4] = [
    Workload::Broadcast,
    Workload::Set,
    Workload::GrowingCounter,
    Workload::Counter,
];

/// Nodes that hear of each other's updates only in the pause. If `is_lossy`, one misses the last.
pub fn converging(workload: Workload, is_lossy: bool, random: &mut Random) -> Vec<Op> {
    let shown = |held: &[i64]| match workload {
        Workload::Broadcast | Workload::Set => format!("{held:?}"),
        Workload::GrowingCounter | Workload::Counter => held.iter().sum::<i64>().to_string(),
    };
    let f = if workload == Workload::Broadcast { "broadcast" } else { "add" };
    let mut run = Run::default();
    let mut nodes: [Vec<i64>; PROCESSES] = Default::default();
    for number in 1..random.random_range(3..8) {
        let node = random.random_range(0..PROCESSES);
        let is_negative = workload == Workload::Counter && random.random();
        let added = if is_negative { -number } else { number };
        nodes[node].push(added);
        run.call(node, f, &added.to_string(), &added.to_string());
        let node = random.random_range(0..PROCESSES);
        run.call(node, "read", "nil", &shown(&nodes[node]));
    }
    run.time += 10_000 * MILLISECOND;
    run.are_calls_final = true;
    let all = nodes.concat();
    let behind = random.random_range(0..PROCESSES);
    for node in 0..PROCESSES {
        let held = &all[..all.len() - usize::from(is_lossy && node == behind)];
        run.call(node, "read", "nil", &shown(held));
    }
    run.ops()
}
