//! Scenarios that bypass the vDSO: raw system calls, absolute deadlines and blocked signals.
//!
//! Each scenario runs with a fake clock and panics if it sees a time that differs from
//! `SystemTime`. `SystemTime` itself uses the vDSO. The parent module compares `SystemTime` with
//! the host's clock.

use std::mem::zeroed;
use std::ptr::null_mut;
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

use nix::errno::Errno;

use crate::harness::Scenario;

pub const SCENARIOS: &[Scenario] = &[
    ("clock-program-asks", asks),
    ("clock-program-finds-the-vdso", finds_the_vdso),
    ("clock-program-waits", waits),
    ("clock-program-blocks-signals", blocks_signals),
    ("clock-program-executes-in-a-thread", executes_in_a_thread),
    ("clock-program-executes-from-threads", executes_from_threads),
];

/// How long the program waits by its own clock.
const WAIT: Duration = Duration::from_millis(60);

/// A watchdog timeout. A wait could take hours if it wrongly used the host's clock.
const HANGS_S: u32 = 20;

fn now() -> Duration {
    SystemTime::now().duration_since(UNIX_EPOCH).unwrap()
}

fn timespec(time: Duration) -> libc::timespec {
    libc::timespec {
        tv_sec: time.as_secs() as i64,
        tv_nsec: i64::from(time.subsec_nanos()),
    }
}

fn duration(time: &libc::timespec) -> Duration {
    Duration::new(time.tv_sec as u64, time.tv_nsec as u32)
}

fn check(call: &str, result: libc::c_long) {
    assert!(result >= 0, "{call}: {}", Errno::last());
}

/// Reads the time with raw system calls, like a program without libc.
fn by_system_call() -> Vec<(&'static str, Duration)> {
    let mut times = Vec::new();
    for (name, clock) in [
        ("CLOCK_REALTIME", libc::CLOCK_REALTIME),
        ("CLOCK_REALTIME_COARSE", libc::CLOCK_REALTIME_COARSE),
        ("CLOCK_TAI", libc::CLOCK_TAI),
    ] {
        let mut time = timespec(Duration::ZERO);
        // SAFETY: the kernel writes to `time`.
        let result = unsafe { libc::syscall(libc::SYS_clock_gettime, clock, &raw mut time) };
        check(name, result);
        times.push((name, duration(&time)));
    }
    // SAFETY: the kernel writes to `time` and ignores the null pointer.
    unsafe {
        let mut time: libc::timeval = zeroed();
        let none = null_mut::<libc::c_void>();
        check(
            "gettimeofday",
            libc::syscall(libc::SYS_gettimeofday, &raw mut time, none),
        );
        let micros = Duration::from_micros(time.tv_usec as u64);
        times.push((
            "gettimeofday",
            Duration::from_secs(time.tv_sec as u64) + micros,
        ));
    }
    #[cfg(target_arch = "x86_64")]
    {
        // SAFETY: time(2) takes a null pointer.
        let seconds = unsafe { libc::syscall(libc::SYS_time, null_mut::<libc::c_void>()) };
        // `time` truncates to seconds. Adding 500 ms limits the error to half a second.
        times.push((
            "time",
            Duration::from_secs(seconds as u64) + Duration::from_millis(500),
        ));
    }
    times
}

/// All ways of reading the time agree.
fn asks() -> i32 {
    for (name, time) in by_system_call() {
        let off = time.abs_diff(now());
        // TAI may be ahead by 37 leap seconds.
        assert!(off < Duration::from_secs(60), "{name} is {off:?} off");
    }
    // SAFETY: time(3) takes a null pointer.
    let off = unsafe { libc::time(null_mut()) }.abs_diff(now().as_secs() as i64);
    assert!(off <= 1, "time(3) is {off} s off");
    0
}

/// Does as `rustix::time`: asks the kernel for the vDSO, and takes only a function within it.
fn finds_the_vdso() -> i32 {
    let vector = std::fs::read("/proc/self/auxv").unwrap();
    let words = Vec::from_iter(
        vector
            .as_chunks()
            .0
            .iter()
            .map(|it| u64::from_ne_bytes(*it)),
    );
    let entry = words.chunks(2).find(|it| it[0] == libc::AT_SYSINFO_EHDR);
    let start = entry.unwrap()[1] as usize;
    let mut time = timespec(Duration::ZERO);
    // SAFETY: the kernel has mapped an ELF file at `start`, and the function has this type.
    unsafe {
        let header = &*(start as *const libc::Elf64_Ehdr);
        let first = (start + header.e_phoff as usize) as *const libc::Elf64_Phdr;
        let segments = std::slice::from_raw_parts(first, header.e_phnum.into());
        let loaded = segments.iter().find(|it| it.p_type == libc::PT_LOAD);
        let vdso = libc::dlopen(
            c"linux-vdso.so.1".as_ptr(),
            libc::RTLD_LAZY | libc::RTLD_NOLOAD,
        );
        let names = [c"__vdso_clock_gettime", c"__kernel_clock_gettime"];
        let mut found = names.iter().map(|it| libc::dlsym(vdso, it.as_ptr()));
        let function = found.find(|it| !it.is_null()).unwrap();
        assert!((start..start + loaded.unwrap().p_memsz as usize).contains(&function.addr()));
        let read: extern "C" fn(libc::clockid_t, &mut libc::timespec) -> i32 =
            std::mem::transmute(function);
        assert_eq!(read(libc::CLOCK_REALTIME, &mut time), 0);
    }
    assert!(duration(&time).abs_diff(now()) < Duration::from_secs(60));
    0
}

type Wait = (&'static str, fn(libc::timespec));

const WAITS: &[Wait] = &[
    ("clock_nanosleep", |deadline| {
        let clock = libc::CLOCK_REALTIME;
        // SAFETY: the call only reads the deadline, and accepts a null pointer for its output.
        unsafe {
            libc::clock_nanosleep(clock, libc::TIMER_ABSTIME, &raw const deadline, null_mut())
        };
    }),
    ("pthread_cond_timedwait", |deadline| {
        // SAFETY: both objects use their static initialisers, and neither moves while in use.
        unsafe {
            let (mut condition, mut mutex) = (
                libc::PTHREAD_COND_INITIALIZER,
                libc::PTHREAD_MUTEX_INITIALIZER,
            );
            libc::pthread_mutex_lock(&raw mut mutex);
            libc::pthread_cond_timedwait(&raw mut condition, &raw mut mutex, &raw const deadline);
        }
    }),
    ("sem_timedwait", |deadline| {
        // SAFETY: the semaphore is initialised before use and does not move.
        unsafe {
            let mut semaphore: libc::sem_t = zeroed();
            libc::sem_init(&raw mut semaphore, 0, 0);
            libc::sem_timedwait(&raw mut semaphore, &raw const deadline);
        }
    }),
    ("FUTEX_LOCK_PI", |deadline| {
        // Mark the lock as held by the main thread, so that this thread blocks.
        let word = std::process::id();
        // SAFETY: the word and the deadline live until the call returns.
        unsafe {
            let lock = libc::FUTEX_LOCK_PI;
            libc::syscall(
                libc::SYS_futex,
                &raw const word,
                lock,
                0,
                &raw const deadline,
            );
        }
    }),
    ("futex_waitv", |deadline| {
        let word = 0_u32;
        // SAFETY: the word, the one waiter and the deadline live until the call returns.
        unsafe {
            let mut waiter: libc::futex_waitv = zeroed();
            waiter.uaddr = (&raw const word).expose_provenance() as u64;
            waiter.flags = libc::FUTEX2_SIZE_U32 as u32;
            let (waiter, deadline) = (&raw const waiter, &raw const deadline);
            let clock = libc::CLOCK_REALTIME;
            libc::syscall(libc::SYS_futex_waitv, waiter, 1, 0, deadline, clock);
        }
    }),
    ("timerfd_settime", |deadline| {
        // SAFETY: the structures live until the calls return.
        unsafe {
            let timer = libc::timerfd_create(libc::CLOCK_REALTIME, 0);
            let mut set: libc::itimerspec = zeroed();
            set.it_value = deadline;
            libc::timerfd_settime(timer, libc::TFD_TIMER_ABSTIME, &raw const set, null_mut());
            let mut expired = 0_u64;
            libc::read(timer, (&raw mut expired).cast(), size_of_val(&expired));
            libc::close(timer);
        }
    }),
    ("timer_settime", |deadline| {
        // SAFETY: the structures live until the calls return.
        unsafe {
            let mut signals: libc::sigset_t = zeroed();
            libc::sigaddset(&raw mut signals, libc::SIGALRM);
            libc::pthread_sigmask(libc::SIG_BLOCK, &raw const signals, null_mut());
            let mut event: libc::sigevent = zeroed();
            event.sigev_notify = libc::SIGEV_THREAD_ID;
            event.sigev_signo = libc::SIGALRM;
            event.sigev_notify_thread_id = libc::gettid();
            let mut timer: libc::timer_t = null_mut();
            libc::timer_create(libc::CLOCK_REALTIME, &raw mut event, &raw mut timer);
            let mut set: libc::itimerspec = zeroed();
            set.it_value = deadline;
            libc::timer_settime(timer, libc::TIMER_ABSTIME, &raw const set, null_mut());
            libc::sigwait(&raw const signals, &mut 0);
            libc::timer_delete(timer);
        }
    }),
];

/// Each wait ends when the fake clock reaches the deadline, not earlier and not much later.
fn waits() -> i32 {
    // SAFETY: alarm(2) has no preconditions.
    unsafe { libc::alarm(HANGS_S) };
    for (name, wait) in WAITS {
        let deadline = now() + WAIT;
        let waited = move || wait(timespec(deadline));
        std::thread::spawn(waited).join().unwrap();
        let end = now();
        // Allow for the kernel's timer resolution and our fixed-point rates.
        let early = deadline.saturating_sub(end);
        assert!(early < Duration::from_micros(10), "{name}: {early:?} early");
        let late = end.saturating_sub(deadline);
        assert!(late < Duration::from_secs(5), "{name}: {late:?} late");
    }
    // Monotonic deadlines must not be converted.
    let start = Instant::now();
    monotonic_timer(WAIT);
    let waited = start.elapsed();
    assert!(
        (WAIT..Duration::from_secs(5)).contains(&waited),
        "{waited:?}"
    );
    0
}

fn monotonic_timer(wait: Duration) {
    // SAFETY: the structures live until the calls return.
    unsafe {
        let mut time = timespec(Duration::ZERO);
        libc::clock_gettime(libc::CLOCK_MONOTONIC, &raw mut time);
        let timer = libc::timerfd_create(libc::CLOCK_MONOTONIC, 0);
        let mut set: libc::itimerspec = zeroed();
        set.it_value = timespec(duration(&time) + wait);
        libc::timerfd_settime(timer, libc::TFD_TIMER_ABSTIME, &raw const set, null_mut());
        let mut expired = 0_u64;
        libc::read(timer, (&raw mut expired).cast(), size_of_val(&expired));
        libc::close(timer);
    }
}

extern "C" fn asks_in_handler(_: libc::c_int) {
    // Async-signal-safe unless it panics, which fails the test anyway.
    assert!(by_system_call()[0].1.abs_diff(now()) < Duration::from_secs(1));
}

/// Time system calls must work no matter how a program blocks signals.
fn blocks_signals() -> i32 {
    // SAFETY: the structures live until the calls return, and the handler only reads the time.
    unsafe {
        let mut all: libc::sigset_t = zeroed();
        libc::sigfillset(&raw mut all);
        let mut action: libc::sigaction = zeroed();
        action.sa_sigaction = asks_in_handler as extern "C" fn(libc::c_int) as usize;
        action.sa_mask = all;
        libc::sigaction(libc::SIGUSR1, &raw const action, null_mut());
        libc::sigaction(libc::SIGSYS, &raw const action, null_mut());
        libc::raise(libc::SIGUSR1);

        let mut before: libc::sigset_t = zeroed();
        libc::pthread_sigmask(libc::SIG_SETMASK, &raw const all, &raw mut before);
        asks();
        let mut now: libc::sigset_t = zeroed();
        libc::pthread_sigmask(libc::SIG_BLOCK, std::ptr::null(), &raw mut now);
        assert_eq!(libc::sigismember(&raw const now, libc::SIGUSR1), 1);
        assert_eq!(libc::sigismember(&raw const before, libc::SIGUSR1), 0);

        let mut all_but_one = all;
        libc::sigdelset(&raw mut all_but_one, libc::SIGUSR1);
        libc::raise(libc::SIGUSR1);
        libc::sigsuspend(&raw const all_but_one);
        libc::raise(libc::SIGUSR1);
        assert_eq!(
            libc::ppoll(null_mut(), 0, std::ptr::null(), &raw const all_but_one),
            -1
        );
        libc::raise(libc::SIGUSR1);
        let (none, forever) = (null_mut(), std::ptr::null());
        let interrupted = libc::pselect(0, none, none, none, forever, &raw const all_but_one);
        assert_eq!(interrupted, -1);
    }
    #[cfg(target_arch = "aarch64")]
    keeps_registers();
    0
}

/// A compiler may keep values in any register but x0 across a system call.
#[cfg(target_arch = "aarch64")]
fn keeps_registers() {
    let set = u64::MAX;
    let mut before: [u64; 18] = std::array::from_fn(|index| 1000 + index as u64);
    before[..4].copy_from_slice(&[libc::SIG_BLOCK as u64, (&raw const set).addr() as u64, 0, 8]);
    before[8] = libc::SYS_rt_sigprocmask as u64;
    let mut x = before;
    // SAFETY: the call only reads `set`.
    unsafe {
        std::arch::asm!(
            "svc #0",
            inout("x0") x[0], inout("x1") x[1], inout("x2") x[2], inout("x3") x[3],
            inout("x4") x[4], inout("x5") x[5], inout("x6") x[6], inout("x7") x[7],
            inout("x8") x[8], inout("x9") x[9], inout("x10") x[10], inout("x11") x[11],
            inout("x12") x[12], inout("x13") x[13], inout("x14") x[14], inout("x15") x[15],
            inout("x16") x[16], inout("x17") x[17],
        );
    }
    assert_eq!(x[0], 0);
    assert_eq!(x[1..], before[1..]);
}

/// Calls exec from a thread other than the main thread.
fn executes_in_a_thread() -> i32 {
    let exec = || {
        let date = [
            c"sh".as_ptr(),
            c"-c".as_ptr(),
            c"date +%s%N".as_ptr(),
            std::ptr::null(),
        ];
        // SAFETY: `date` is a null-terminated array of C strings.
        unsafe { libc::execvp(date[0], date.as_ptr()) }
    };
    std::thread::spawn(exec).join().unwrap()
}

fn executes_from_threads() -> i32 {
    std::thread::scope(|scope| {
        for _ in 0..8 {
            scope.spawn(|| {
                for _ in 0..4 {
                    let mut date = std::process::Command::new("date");
                    assert!(date.arg("+%s%N").status().unwrap().success());
                }
            });
        }
    });
    0
}
