//! The thread in the guest that stops the plan at the chosen moment and carries out the looks.
//!
//! Every run has this thread, and it only sleeps until that moment. A replay therefore has the
//! history of its run.

use std::fs::{self, File};
use std::io::{self, Read, Seek, Write};
use std::os::fd::{AsFd, OwnedFd};
use std::path::Path;
use std::sync::{Weak, mpsc};
use std::thread;
use std::time::{Duration, Instant};

use nix::poll::{PollFd, PollFlags, PollTimeout, poll};
use nix::pty::{Winsize, openpty};
use nix::sys::signal::{Signal, kill};
use nix::sys::termios::{LocalFlags, OutputFlags, SetArg, tcgetattr, tcsetattr};
use nix::unistd::Pid;
use tokio::runtime::Handle;

use super::keys::TICK;
use super::message::{Action, CORES, FromGuest, Look};
use crate::backend::cluster::Cluster;
use crate::backend::cluster::exec::Exec;
use crate::backend::guest::Fallible;
use crate::backend::guest::steps::NEVER_US;
use crate::faults::testbed::Testbed;
use crate::host::process::exit_code;
use crate::host::uml::calls::{self, MESSAGE_BYTES_MAX};
use crate::host::uml::init::{CORE_DUMPS, SHARED};

/// How long a signalled node gets to say something.
const SIGNAL_TIME: Duration = Duration::from_secs(1);
/// A shell is at its prompt if it has no child and has been silent for this long.
const SILENCE: Duration = Duration::from_millis(1);
/// How long to wait for the runner to stop, and for a core dump.
const WAIT_MAX: Duration = Duration::from_secs(1);
const SHELL: &str = "command -v bash >/dev/null && exec bash --norc -i; exec sh -i";

/// `zero` waits for the zero of the history's clock. After the looks, the run's process exits.
pub fn start(
    at: Option<Duration>,
    zero: fn() -> Instant,
    cluster: Weak<Cluster>,
    runtime: Handle,
) -> io::Result<()> {
    let look = move || {
        let due = zero() + at.unwrap_or(Duration::from_micros(NEVER_US));
        thread::sleep(due.saturating_duration_since(Instant::now()));
        if let Some(cluster) = cluster.upgrade() {
            stop_runner(&runtime);
            if let Err(error) = serve(&cluster) {
                errln!("{error}");
            }
            std::process::exit(0);
        }
    };
    thread::Builder::new()
        .name("look".into())
        .spawn(look)
        .map(drop)
}

/// The guest has one CPU, so the runtime has one thread. Without it, no call is made, and no fault
/// begins or ends. The network and the disks have threads of their own.
fn stop_runner(runtime: &Handle) {
    let (stopped, has_stopped) = mpsc::channel();
    runtime.spawn(async move {
        let _ = stopped.send(());
        loop {
            thread::park();
        }
    });
    let _ = has_stopped.recv_timeout(WAIT_MAX);
}

fn serve(cluster: &Cluster) -> Fallible<()> {
    let mut last = Ok(0);
    while let Some(look) = serde_json::from_slice::<Option<Look>>(&ask(&FromGuest::Ready(last))?)? {
        let done = match &look.action {
            Action::Exec(command) => exec(cluster, &look, command),
            Action::Shell { terminal } => shell(cluster, &look, terminal.as_ref()),
            Action::Signal(number) => signal(cluster, &look, *number).map(|()| 0),
            Action::Core => dump_cores(cluster, &look).map(|()| 0),
        };
        last = done.map_err(|error| error.to_string());
    }
    Ok(())
}

fn ask(message: &FromGuest<'_>) -> io::Result<Vec<u8>> {
    calls::send(&message.to_bytes())?;
    let mut answer = vec![0; MESSAGE_BYTES_MAX];
    let bytes = calls::receive(&mut answer)?;
    answer.truncate(bytes);
    Ok(answer)
}

fn in_sh(look: &Look, command: &str, env: Vec<(String, String)>) -> Exec {
    Exec {
        argv: ["sh", "-c", command].map(str::to_owned).into(),
        env,
        outside: look.outside,
    }
}

fn exec(cluster: &Cluster, look: &Look, command: &str) -> Fallible<i32> {
    let ((output, stdout), (errors, stderr)) = (io::pipe()?, io::pipe()?);
    let streams = [
        File::open("/dev/null")?.into(),
        stdout.into(),
        stderr.into(),
    ];
    let mut process = cluster.exec(look.node, &in_sh(look, command, Vec::new()), streams)?;
    let mut open = [output, errors].map(|pipe| Some(File::from(OwnedFd::from(pipe))));
    loop {
        let code = process.try_exit_status()?.map(exit_code);
        let wait = if code.is_some() { Duration::ZERO } else { SILENCE };
        if let (false, Some(code)) = (forward(&mut open, wait)?, code) {
            return Ok(code);
        }
    }
}

fn shell(cluster: &Cluster, look: &Look, terminal: Option<&(String, u16, u16)>) -> Fallible<i32> {
    let size = terminal.map(|(_, ws_row, ws_col)| Winsize {
        ws_row: *ws_row,
        ws_col: *ws_col,
        ws_xpixel: 0,
        ws_ypixel: 0,
    });
    let pair = openpty(size.as_ref(), None)?;
    let (term, prompt) = match terminal {
        Some((term, ..)) => (
            term.clone(),
            format!("{}$ ", (cluster as &dyn Testbed).name(look.node)),
        ),
        None => {
            let mut settings = tcgetattr(&pair.slave)?;
            settings.local_flags.remove(LocalFlags::ECHO);
            settings.output_flags.remove(OutputFlags::OPOST);
            tcsetattr(&pair.slave, SetArg::TCSANOW, &settings)?;
            ("dumb".to_owned(), String::new())
        }
    };
    let env = vec![("TERM".to_owned(), term)];
    // A shell that is not interactive drops `PS1` from its environment.
    let command = format!("export PS1='{prompt}'; {SHELL}");
    let streams = [pair.slave.try_clone()?, pair.slave.try_clone()?, pair.slave];
    let mut process = cluster.exec(look.node, &in_sh(look, &command, env), streams)?;
    let mut input = File::from(pair.master);
    let (mut open, mut asked) = ([Some(input.try_clone()?)], Instant::now());
    loop {
        let code = process.try_exit_status()?.map(exit_code);
        let has_spoken = forward(&mut open, SILENCE)?;
        if let Some(code) = code.filter(|_| !has_spoken) {
            return Ok(code);
        }
        let is_idle = !has_spoken && process.pids()?.len() == 1 && is_asleep(process.pid());
        if is_idle || asked.elapsed() >= TICK {
            let keys = ask(&FromGuest::WantsKeys { is_idle })?;
            // The shell may have ended.
            let _ = input.write_all(keys.get(1..).unwrap_or_default());
            asked = Instant::now();
        }
    }
}

/// Waits for output, and sends it to the host. Returns whether there was any.
fn forward(open: &mut [Option<File>], wait: Duration) -> io::Result<bool> {
    let files = open.iter().flatten();
    let mut polled = Vec::from_iter(files.map(|it| PollFd::new(it.as_fd(), PollFlags::POLLIN)));
    let _ = poll(
        &mut polled,
        PollTimeout::try_from(wait).unwrap_or(PollTimeout::ZERO),
    );
    let mut ready = Vec::from_iter(polled.iter().map(|it| it.any() == Some(true))).into_iter();
    let (mut bytes, mut has_any) = (vec![0; MESSAGE_BYTES_MAX - 1], false);
    for (n, stream) in open.iter_mut().enumerate() {
        let Some(file) = stream.as_mut().filter(|_| ready.next() == Some(true)) else {
            continue;
        };
        // A terminal reports its end as an error.
        let Ok(count @ 1..) = file.read(&mut bytes) else {
            *stream = None;
            continue;
        };
        let bytes = &bytes[..count];
        let message = if n == 0 { FromGuest::Output(bytes) } else { FromGuest::Errors(bytes) };
        calls::send(&message.to_bytes())?;
        has_any = true;
    }
    Ok(has_any)
}

/// The letter for the state of a process, if it exists.
fn state(pid: i32) -> Option<char> {
    let status = fs::read_to_string(format!("/proc/{pid}/stat")).ok()?;
    status.rsplit_once(") ")?.1.chars().next()
}

fn is_asleep(pid: i32) -> bool {
    state(pid) == Some('S')
}

/// Fails if the node is down.
fn processes(cluster: &Cluster, look: &Look) -> Fallible<Vec<Pid>> {
    let pids = cluster.pids(look.node)?;
    if pids.is_empty() {
        let name = (cluster as &dyn Testbed).name(look.node);
        return Err(format!("{name} is down; choose another time").into());
    }
    Ok(pids.into_iter().map(Pid::from_raw).collect())
}

fn signal(cluster: &Cluster, look: &Look, number: i32) -> Fallible<()> {
    let signal = Signal::try_from(number)?;
    for pid in processes(cluster, look)? {
        // A process may just have ended. One that is paused must go on to get the signal.
        let _ = kill(pid, Signal::SIGCONT).and_then(|()| kill(pid, signal));
    }
    thread::sleep(SIGNAL_TIME);
    Ok(())
}

fn dump_cores(cluster: &Cluster, look: &Look) -> Fallible<()> {
    let pids = processes(cluster, look)?;
    for pid in &pids {
        let _ = kill(*pid, Signal::SIGSTOP);
    }
    // The end of a container's first process would end the others.
    for pid in pids
        .iter()
        .rev()
        .filter(|pid| calls::dump_core(**pid).is_ok())
    {
        let since = Instant::now();
        while !matches!(state(pid.as_raw()), None | Some('Z')) && since.elapsed() < WAIT_MAX {
            thread::sleep(SILENCE);
        }
    }
    let to = Path::new(SHARED).join(CORES);
    fs::create_dir_all(&to)?;
    let entries = fs::read_dir(CORE_DUMPS)?.flatten();
    let cores = Vec::from_iter(entries.filter(|it| it.path().extension() == Some("core".as_ref())));
    if cores.is_empty() {
        return Err("the node left no core dump".into());
    }
    for core in cores {
        copy_sparse(&core.path(), &to.join(core.file_name()))?;
    }
    Ok(())
}

/// Leaves holes for zeros. A runtime may reserve gigabytes that it never uses.
pub fn copy_sparse(from: &Path, to: &Path) -> io::Result<()> {
    const BLOCK_BYTES: usize = 1 << 18;
    let (mut from, mut to) = (File::open(from)?, File::create(to)?);
    let (mut block, zeros) = (vec![0; BLOCK_BYTES], vec![0; BLOCK_BYTES]);
    while let bytes @ 1.. = from.read(&mut block)? {
        match block[..bytes] == zeros[..bytes] {
            true => to.seek_relative(bytes as i64)?,
            false => to.write_all(&block[..bytes])?,
        }
    }
    to.set_len(from.stream_position()?)
}
