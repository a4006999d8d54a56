//! Watches a process tree and installs the fake clock in every program that the tree executes.

use std::io;
use std::os::fd::{AsRawFd, OwnedFd};
use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::sync::mpsc::{Receiver, RecvTimeoutError, Sender, channel};
use std::thread;
use std::time::Duration;

use nix::errno::Errno;

use super::execution::{self, Executed};
use super::filter;
use super::image::Image;
use super::page::Page;
use super::shim::PAGE;
use crate::host::capabilities::Capabilities;
use crate::host::listener::{self, Call, Installer, Interceptors, Listener};
use crate::host::refused::Refused;
use crate::host::shortage;

/// How long to wait for an exec's result before checking whether the process has exited.
const RESULT_TIMEOUT: Duration = Duration::from_secs(1);

const MEANING: &str = "cannot make a node's programs use the fake clock";

/// The watcher of a process tree that is about to start.
#[derive(Debug)]
pub(in crate::host) struct Watch {
    /// The root process sends its seccomp listener over this socket.
    pipe: OwnedFd,
    /// The result of the first exec.
    first: Receiver<Result<(), Refused>>,
    /// The calls that are intercepted for others.
    others: Vec<libc::c_long>,
}

impl Watch {
    pub(super) fn begin(
        page: &Arc<Page>,
        image: &Arc<Image>,
        interceptors: Interceptors,
    ) -> Result<Watch, Refused> {
        let meaning = "cannot set up a node's fake clock";
        let (reader, pipe) = listener::channel(meaning)?;
        let (sender, first) = channel();
        let others = interceptors.calls();
        let tree = Tree {
            page: Arc::clone(page),
            image: Arc::clone(image),
            first: sender,
            has_begun: Arc::default(),
            interceptors,
        };
        spawn_named("clock-tree", move || tree.watch(reader))
            .map_err(|error| Refused::io("clone(CLONE_THREAD)", &error, meaning))?;
        Ok(Watch {
            pipe,
            first,
            others,
        })
    }

    /// Returns the filter installer. The child must run the installer just before exec, because the
    /// filter applies to all later system calls. Keep `self` alive until the installer has run.
    pub(in crate::host) fn installer(&self) -> Installer {
        Installer {
            program: filter::program(&self.others),
            parent: self.pipe.as_raw_fd(),
        }
    }

    /// Waits until the clock is installed in the first program, or until `has_ended` returns true.
    /// Fails if the clock could not be installed. The program does not run in that case.
    pub(in crate::host) fn first_program(
        self,
        has_ended: impl Fn() -> bool,
    ) -> Result<(), Refused> {
        // Close our end, so that the watcher thread sees EOF if the child sent no listener.
        drop(self.pipe);
        loop {
            match self.first.recv_timeout(RESULT_TIMEOUT) {
                Ok(result) => return result,
                Err(RecvTimeoutError::Disconnected) => return Ok(()),
                // Before Linux 6.11, the watcher does not see the tree exit until we reap it.
                Err(RecvTimeoutError::Timeout) if has_ended() => return Ok(()),
                Err(RecvTimeoutError::Timeout) => {}
            }
        }
    }
}

fn spawn_named(name: &str, job: impl FnOnce() + Send + 'static) -> io::Result<()> {
    let started = thread::Builder::new().name(name.to_owned()).spawn(job);
    started.map(drop)
}

#[derive(Clone)]
struct Tree {
    page: Arc<Page>,
    image: Arc<Image>,
    first: Sender<Result<(), Refused>>,
    /// Set after the first successful exec in the tree.
    has_begun: Arc<AtomicBool>,
    interceptors: Interceptors,
}

impl Tree {
    /// Handles the tree's intercepted system calls until all its processes have exited.
    fn watch(self, pipe: OwnedFd) {
        let listener = match Listener::of_child(pipe, MEANING) {
            Some(Ok(listener)) => Arc::new(listener),
            Some(Err(refused)) => return self.report(Err(refused)),
            None => return,
        };
        while let Some(call) = listener.next() {
            if self.interceptors.answer(call, &listener) {
                continue;
            }
            if call.arguments[0] == PAGE {
                // This is the dummy execve from `execution::map`. Errors are handled there.
                let _ = listener.give(call, self.page.reader());
                continue;
            }
            // Use one thread per exec: ptrace is per thread, and execs can be concurrent.
            let (tree, listening) = (self.clone(), Arc::clone(&listener));
            let started = spawn_named("clock-exec", move || tree.follow(call, &listening));
            if let Err(error) = started {
                tracing::warn!("cannot start a thread to install a fake clock: {error}");
                let _ = listener.refuse(call, Errno::EAGAIN);
            }
        }
    }

    fn follow(&self, call: Call, listener: &Listener) {
        match execution::follow(call, listener, &self.image, &self.has_begun) {
            Ok(Executed::Nothing) => {}
            Ok(Executed::Clocked) => self.report(Ok(())),
            Ok(Executed::Foreign) => {
                tracing::warn!("a 32-bit program uses the host's clock instead of the fake clock");
                self.report(Ok(()));
            }
            Err(refused) => self.report(Err(refused)),
        }
    }

    /// Sends the first exec's result to `first_program`. Errors of later execs are logged, and
    /// explain a breakdown if the capability for tracing is missing.
    fn report(&self, what: Result<(), Refused>) {
        if let Err(unheard) = self.first.send(what)
            && let Err(refused) = unheard.0
        {
            tracing::warn!("{refused}");
            if !Capabilities::may_trace_all() {
                shortage::note_for_node(refused);
            }
        }
    }
}
