//! Measures the overhead of a fake clock: the cost of reading the time, the cost of starting a
//! program, and the delay before a process sees a clock change.
//!
//! Run with `cargo bench --bench clock`.

#[cfg(target_os = "linux")]
fn main() {
    linux::main();
}

#[cfg(not(target_os = "linux"))]
fn main() {
    eprintln!("skipped: clocks are faked on Linux only");
}

#[cfg(target_os = "linux")]
mod linux {
    use std::fs::File;
    use std::hint::black_box;
    use std::io::{BufRead, BufReader};
    use std::time::{Duration, Instant, SystemTime};

    use faultbench::host::clock::{Clock, Keeper};
    use faultbench::host::process::Spawn;
    use faultbench::host::sandbox;
    use nix::time::{ClockId, clock_gettime};

    const READINGS: u32 = 20_000;
    const ROUNDS: usize = 300;
    const EXECUTIONS: u32 = 50;
    const EXECUTION_ROUNDS: usize = 20;
    const JUMPS: usize = 500;
    const JUMP: Duration = Duration::from_secs(10);
    /// The pause between clock jumps. It gives the watching program time to report each jump.
    const PAUSE: Duration = Duration::from_millis(2);

    pub fn main() {
        let arguments: Vec<String> = std::env::args().skip(1).collect();
        match arguments.first().map(String::as_str) {
            Some("read") => return println!("{}", readings()),
            Some("watch") => return watch(),
            // Exit early under `cargo test --benches`, which does not pass `--bench`.
            _ if !arguments.iter().any(|argument| argument == "--bench") => {
                return println!("skipped: run by `cargo bench`");
            }
            _ => {}
        }
        if let Err(error) = sandbox::enter(sandbox::Options::default()) {
            return eprintln!("skipped: {error}");
        }
        let clock = match Keeper::new().and_then(|keeper| Clock::new(&keeper)) {
            Ok(clock) => clock,
            Err(refused) => return eprintln!("skipped: {refused}"),
        };
        println!("ns per read (wall, monotonic), best of {ROUNDS} rounds:");
        for (name, clock) in [("host's clock", None), ("fake clock", Some(&clock))] {
            println!("{name:>14}: {}", first_output_line(clock, "read"));
        }
        let [host, own] = [None, Some(&clock)].map(execution_time);
        println!("running a program takes {host:?}, or {own:?} with a fake clock");
        println!("a jump is seen after {} (median, worst)", jumps(&clock));
    }

    fn spawn_self<'a>(clock: Option<&'a Clock>, job: &str) -> Spawn<'a> {
        let mut spawn = Spawn::new(std::env::current_exe().expect("a program has a path"));
        spawn.args = vec![job.into()];
        spawn.clock = clock;
        spawn
    }

    fn first_output_line(clock: Option<&Clock>, job: &str) -> String {
        let (_process, _input, output) = spawn_self(clock, job).start_piped().unwrap();
        let mut line = String::new();
        let mut output = BufReader::new(File::from(output));
        output.read_line(&mut line).unwrap();
        line.trim().to_owned()
    }

    /// Measures the cost of reading the wall clock and the monotonic clock. Reports the best round,
    /// which has the least noise.
    fn readings() -> String {
        let cost = |read: fn()| {
            let rounds = (0..ROUNDS).map(|_| {
                let start = Instant::now();
                (0..READINGS).for_each(|_| read());
                start.elapsed()
            });
            let best = rounds.min().unwrap_or_default();
            best.as_nanos() as f64 / f64::from(READINGS)
        };
        let wall = cost(|| _ = black_box(SystemTime::now()));
        let monotonic = cost(|| _ = black_box(Instant::now()));
        format!("{wall:.1}, {monotonic:.1}")
    }

    /// The time a shell takes to run `/bin/true` once, in the best of several rounds.
    fn execution_time(clock: Option<&Clock>) -> Duration {
        let script = format!("for i in $(seq {EXECUTIONS}); do /bin/true; done");
        let rounds = (0..EXECUTION_ROUNDS).map(|_| {
            let mut shell = Spawn::new("/bin/sh");
            shell.args = vec!["-c".into(), script.clone().into()];
            shell.clock = clock;
            let start = Instant::now();
            let mut process = shell.start().unwrap();
            while process.try_exit_status().unwrap().is_none() {
                std::thread::sleep(PAUSE);
            }
            start.elapsed()
        });
        rounds.min().unwrap_or_default() / EXECUTIONS
    }

    fn monotonic() -> Duration {
        clock_gettime(ClockId::CLOCK_MONOTONIC).unwrap().into()
    }

    /// Prints the monotonic time of each observed jump, in nanoseconds.
    fn watch() {
        let mut last = SystemTime::now();
        println!("{}", monotonic().as_nanos());
        loop {
            let now = SystemTime::now();
            if now
                .duration_since(last)
                .is_ok_and(|passed| passed > JUMP / 2)
            {
                println!("{}", monotonic().as_nanos());
            }
            last = now;
        }
    }

    fn jumps(clock: &Clock) -> String {
        let (_process, _input, output) = spawn_self(Some(clock), "watch").start_piped().unwrap();
        let mut lines = BufReader::new(File::from(output)).lines();
        let mut seen = || {
            let line = lines.next().unwrap().unwrap();
            Duration::from_nanos(line.parse().unwrap())
        };
        seen();
        let mut times: Vec<Duration> = (0..JUMPS)
            .map(|_| {
                std::thread::sleep(PAUSE);
                let jumped = monotonic();
                clock.jump(JUMP.as_nanos() as i64);
                seen().saturating_sub(jumped)
            })
            .collect();
        let median = median(&mut times);
        format!("{median:?}, {:?}", times[times.len() - 1])
    }

    fn median(times: &mut [Duration]) -> Duration {
        times.sort();
        times[times.len() / 2]
    }
}
