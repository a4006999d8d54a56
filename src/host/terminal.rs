//! Connects the user's terminal to a pseudo-terminal, as `ssh` does. A command in another session
//! can then have a controlling terminal, with job control and Ctrl-C.

use std::fs::File;
use std::io::{self, IsTerminal, Read, Write};
use std::os::fd::{AsFd, AsRawFd, FromRawFd, OwnedFd};
use std::os::unix::fs::OpenOptionsExt;
use std::thread;

use nix::errno::Errno;
use nix::poll::{PollFd, PollFlags, poll};
use nix::pty::{Winsize, openpty};
use nix::sys::stat::{Mode, fchmod};
use nix::sys::termios::{SetArg, Termios, cfmakeraw, tcgetattr, tcsetattr};
use terminal_size::{Height, Width, terminal_size};

/// How often to look whether the user has resized the terminal.
const RESIZE_POLL_MS: u8 = 100;

/// The controlling end of the pseudo-terminal.
pub struct Relay {
    master: File,
}

/// Makes the user's terminal pass on each key as it is, until this is dropped.
pub struct RawMode(Termios);

impl RawMode {
    /// `None` unless both stdin and stdout are a terminal.
    pub fn begin() -> io::Result<Option<RawMode>> {
        if !is_interactive() {
            return Ok(None);
        }
        let settings = tcgetattr(io::stdin())?;
        let mut raw = settings.clone();
        cfmakeraw(&mut raw);
        tcsetattr(io::stdin(), SetArg::TCSADRAIN, &raw)?;
        Ok(Some(RawMode(settings)))
    }
}

impl Drop for RawMode {
    fn drop(&mut self) {
        // This fails only if the terminal is gone.
        let _ = tcsetattr(io::stdin(), SetArg::TCSADRAIN, &self.0);
    }
}

/// Makes a new terminal the command's standard streams, and returns its controlling end. Unlike
/// `openpty`, it leaves no descriptor to the programs that other threads start.
pub(super) fn attach(command: &mut std::process::Command) -> io::Result<File> {
    let master = File::options()
        .read(true)
        .write(true)
        .custom_flags(libc::O_NOCTTY)
        .open("/dev/ptmx")?;
    let flags = libc::O_RDWR | libc::O_NOCTTY | libc::O_CLOEXEC;
    // SAFETY: both calls take only integers, and the second returns a new descriptor.
    let end = unsafe {
        Errno::result(libc::unlockpt(master.as_raw_fd()))?;
        OwnedFd::from_raw_fd(Errno::result(libc::ioctl(
            master.as_raw_fd(),
            libc::TIOCGPTPEER,
            flags,
        ))?)
    };
    // A program of any user may open /dev/stdout.
    fchmod(&end, Mode::from_bits_truncate(0o666))?;
    command
        .stdin(end.try_clone()?)
        .stdout(end.try_clone()?)
        .stderr(end);
    Ok(master)
}

fn is_interactive() -> bool {
    io::stdin().is_terminal() && io::stdout().is_terminal()
}

/// The rows and columns of the user's terminal; `None` unless both stdin and stdout are one.
pub fn size() -> Option<(u16, u16)> {
    let (Width(columns), Height(rows)) = terminal_size().unwrap_or((Width(80), Height(24)));
    is_interactive().then_some((rows, columns))
}

impl Relay {
    /// Returns the end for the command too. `None` unless both stdin and stdout are a terminal.
    pub fn open() -> io::Result<Option<(Relay, OwnedFd)>> {
        if !is_interactive() {
            return Ok(None);
        }
        let settings = tcgetattr(io::stdin())?;
        let pair = openpty(None, &settings)?;
        let master = pair.master.into();
        let relay = Relay { master };
        relay.copy_size();
        Ok(Some((relay, pair.slave)))
    }

    /// Copies in both directions until every process has closed the other end.
    pub fn run(mut self) -> io::Result<()> {
        let _raw = RawMode::begin()?;
        let mut input = self.master.try_clone()?;
        // The thread waits for a key until the process exits.
        thread::Builder::new().spawn(move || copy(io::stdin(), &mut input))?;
        let mut output = [0; 4096];
        loop {
            self.copy_size();
            let mut ready = [PollFd::new(self.master.as_fd(), PollFlags::POLLIN)];
            if !poll(&mut ready, RESIZE_POLL_MS).is_ok_and(|count| count > 0) {
                continue;
            }
            // Linux reports the end as an error.
            let Ok(bytes @ 1..) = self.master.read(&mut output) else {
                return Ok(());
            };
            io::stdout().write_all(&output[..bytes])?;
            io::stdout().flush()?;
        }
    }

    /// The kernel signals the command only if the size has changed.
    fn copy_size(&self) {
        // SAFETY: a winsize holds only integers, and both requests take a pointer to one.
        unsafe {
            let mut size: Winsize = std::mem::zeroed();
            if libc::ioctl(libc::STDIN_FILENO, libc::TIOCGWINSZ, &raw mut size) == 0 {
                libc::ioctl(self.master.as_raw_fd(), libc::TIOCSWINSZ, &raw const size);
            }
        }
    }
}

/// Passes on each key as soon as it is typed.
fn copy(mut from: impl Read, to: &mut File) -> io::Result<()> {
    let mut keys = [0; 1024];
    while let bytes @ 1.. = from.read(&mut keys)? {
        to.write_all(&keys[..bytes])?;
    }
    Ok(())
}
