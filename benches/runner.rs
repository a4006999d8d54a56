//! Measures the runner's maximum throughput. Operations pass through the workers, timeouts and
//! recorder to a client that responds immediately. The baseline calls that client in a bare loop.
//!
//!     cargo bench --bench runner

use futures_util::future::BoxFuture;
use std::collections::BTreeMap;
use std::hint::black_box;
use std::sync::Arc;
use std::time::{Duration, Instant};

use faultbench::link::conditions::Conditions;
use faultbench::node::NodeId;
use faultbench::plan::schedule::FaultTiming;
use faultbench::plan::{PLAN_VERSION, Plan, Setting, Timing};
use faultbench::report::progress::Silent;
use faultbench::runner::client::{Client, System};
use faultbench::runner::recorder::Recorder;
use faultbench::runner::stop::stop_pair;
use faultbench::runner::{self, RunContext, RunInputs};
use faultbench_checkers::Value;
use faultbench_workloads::{Call, Outcome};

/// This rate is so high that the runner never has to wait before the next operation.
const RATE_PER_S: u32 = 1_000_000;
const LOAD: Duration = Duration::from_secs(2);

struct NoOp;

impl Client for NoOp {
    fn call<'a>(&'a mut self, call: &'a Call) -> BoxFuture<'a, Outcome> {
        let returned = matches!(call, Call::Read { .. }).then_some(Value::Int(1));
        Box::pin(async move { Outcome::Ok(returned) })
    }
}

impl System for NoOp {
    fn connect(&self, _: NodeId) -> Box<dyn Client> {
        Box::new(NoOp)
    }

    fn settle(&self, _: Duration) -> BoxFuture<'_, Result<(), String>> {
        Box::pin(async { Ok(()) })
    }
}

fn plan() -> Plan {
    let setting = Setting {
        roles: Vec::new(),
        version: PLAN_VERSION,
        seed: 1,
        target: "no-op".into(),
        bug: None,
        options: BTreeMap::new(),
        binaries: BTreeMap::new(),
        images: BTreeMap::new(),
        ids: None,
        upgrades: BTreeMap::new(),
        references: BTreeMap::new(),
        nodes: 5,
        leaderless: false,
        workload: "register".into(),
        consistency: Vec::new(),
        promised: None,
        custom_workload: None,
        suite: None,
        program: None,
        model: None,
        network: Conditions::default(),
        nemesis: Vec::new(),
        mixed: false,
        simulated: false,
        whole_disk: false,
        disk_model: Default::default(),
        sequel: false,
        final_restart: None,
        skips_restarts: false,
        lists_changed_files: false,
        bursts: Vec::new(),
        virtual_time: None,
        concurrency: 10,
        rate_per_s: RATE_PER_S,
        time_limit_ms: LOAD.as_millis() as u64,
        op_timeout_ms: 1000,
        recovery_deadline_ms: 1000,
        asked: Vec::new(),
        origin: None,
    };
    let rhythm = FaultTiming {
        fault: LOAD,
        calm: LOAD,
        overlap: false,
        mixed: false,
    };
    Plan::draw(setting, &Timing::Drawn(rhythm)).expect("the plan settings are valid")
}

fn main() {
    let start = Instant::now();
    let plan = plan();
    let drawn = plan.ops.len() as f64 / start.elapsed().as_secs_f64();
    println!(
        "plan: {} calls generated, {:.0}k/s",
        plan.ops.len(),
        drawn / 1e3
    );

    let runtime = tokio::runtime::Builder::new_multi_thread()
        .worker_threads(2)
        .enable_all()
        .build()
        .expect("a runtime");
    let bare = bare_loop(&runtime, &plan);
    println!("bare loop, one thread: {:.0}k calls/s", bare / 1e3);

    let dir = tempfile::tempdir().expect("a directory");
    let path = dir.path().join("history.jsonl");
    let (_stopper, stop) = stop_pair();
    let parts = RunInputs {
        system: Arc::new(NoOp),
        testbed: None,
        progress: Box::new(Silent),
    };
    let recorder = Recorder::create(&path).expect("a history file");
    let context = Arc::new(RunContext::new(plan, parts, recorder, stop).expect("a context"));
    let facts = {
        let context = Arc::clone(&context);
        runtime.block_on(runtime.spawn(async move { runner::run(&context).await }))
    };
    let facts = facts.expect("the runner does not panic");
    let events = context.recorder.close().expect("a complete history");
    let bytes = std::fs::metadata(&path).expect("a history").len();
    let rate = facts.issued as f64 / facts.load.as_secs_f64();
    println!(
        "runner, two threads, recording: {:.0}k calls/s ({} events, {:.0} MB/s), {:.2} of the \
         bare loop",
        rate / 1e3,
        events,
        bytes as f64 / 1e6 / facts.load.as_secs_f64(),
        rate / bare,
    );
}

fn bare_loop(runtime: &tokio::runtime::Runtime, plan: &Plan) -> f64 {
    let mut client = NoOp;
    let start = Instant::now();
    runtime.block_on(async {
        for planned in &plan.ops {
            black_box(client.call(&planned.call).await);
        }
    });
    plan.ops.len() as f64 / start.elapsed().as_secs_f64()
}
