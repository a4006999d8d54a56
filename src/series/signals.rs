//! Interrupts. The first signal ends the runs early, and the second exits.

use std::io;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock};
use std::thread;
use std::time::Duration;

use futures_util::future::select_all;
use nix::sys::signal::{SigSet, Signal};
use tokio::signal::unix::{SignalKind, signal};

use crate::host::sandbox::is_ignored;
use crate::runner::stop::{Stop, Stopper, stop_pair};
use crate::verdict::Exit;

/// One interrupt can arrive as several signals, as when `timeout` signals a whole group.
const DEBOUNCE: Duration = Duration::from_millis(300);

static IS_AWAITED: AtomicBool = AtomicBool::new(false);

/// Listens for the rest of the process's life. Starts a thread, so enter the sandbox first.
pub fn interrupts() -> io::Result<Stop> {
    static STOP: OnceLock<Stop> = OnceLock::new();
    if let Some(stop) = STOP.get() {
        return Ok(stop.clone());
    }
    let (stopper, stop) = stop_pair();
    let notice =
        "interrupted: ending the run and checking its history; interrupt again to exit now";
    listen(Arc::new(stopper), Some(notice))?;
    Ok(STOP.get_or_init(|| stop).clone())
}

/// Like [`interrupts`], once no run is in progress. The interrupt then needs no notice.
pub fn awaited_interrupt() -> io::Result<Stop> {
    IS_AWAITED.store(true, Ordering::Relaxed);
    interrupts()
}

/// Prints `notice` and requests a stop at the first interrupt.
pub(super) fn listen(stopper: Arc<Stopper>, notice: Option<&'static str>) -> io::Result<()> {
    let mut runtime = tokio::runtime::Builder::new_current_thread();
    let runtime = runtime.enable_all().build()?;
    let mut kinds = vec![
        SignalKind::interrupt(),
        SignalKind::terminate(),
        SignalKind::quit(),
    ];
    // Under nohup(1), the run should survive a hangup.
    kinds.extend((!is_ignored(Signal::SIGHUP)).then(SignalKind::hangup));
    let signals = async {
        kinds
            .into_iter()
            .map(signal)
            .collect::<io::Result<Vec<_>>>()
    };
    let mut signals = runtime.block_on(signals)?;
    let wait = async move {
        next(&mut signals).await;
        let notice = notice.filter(|_| !IS_AWAITED.load(Ordering::Relaxed));
        notice.inspect(|notice| errln!("{notice}"));
        stopper.request();
        let repeats = async {
            loop {
                next(&mut signals).await;
            }
        };
        let _ = tokio::time::timeout(DEBOUNCE, repeats).await;
        next(&mut signals).await;
        if !IS_AWAITED.load(Ordering::Relaxed) {
            errln!("stopped without checking the history; use `faultbench check` to check it");
        }
        std::process::exit(i32::from(Exit::Harness.code()));
    };
    in_background(move || runtime.block_on(wait))
}

async fn next(signals: &mut [tokio::signal::unix::Signal]) {
    select_all(signals.iter_mut().map(|one| Box::pin(one.recv()))).await;
}

/// Starts a thread that leaves SIGCHLD to the tracer of Maelstrom nodes, which waits for it.
pub(super) fn in_background(work: impl FnOnce() + Send + 'static) -> io::Result<()> {
    let work = || {
        // If blocking fails, the tracer merely waits until its timeout.
        let _ = SigSet::from(Signal::SIGCHLD).thread_block();
        work();
    };
    thread::Builder::new().spawn(work).map(drop)
}
