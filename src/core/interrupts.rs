//! The signals that end Rebound. The first Ctrl-C stops a batch after the seeds in progress. Any
//! other signal exits at once, after removing the runs' private directories. `test` instead ends its
//! runs at Ctrl-C or `SIGTERM`, and reports the finished ones.

use std::sync::OnceLock;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use rebound_batch::Interruption;
use signal_hook::consts::{SIGHUP, SIGINT, SIGTERM};
use signal_hook::iterator::Signals;
use signal_hook::low_level::emulate_default_handler;

use crate::exit::Failure;
use crate::hook::{Hook, PartName};
use crate::output::print_message;
use crate::writer;

/// Removes the private directories of all runs, before the process exits at a signal.
pub static REMOVE_RUN_DIRECTORIES: Hook<fn()> = Hook::new(PartName::Real);

static INSTALLED: AtomicBool = AtomicBool::new(false);
static INTERRUPTED: AtomicBool = AtomicBool::new(false);
/// True if the running command polls [`interrupted`].
static GRACEFUL: AtomicBool = AtomicBool::new(false);
/// True if the running command has its own handler for the first signal.
static DELEGATED: AtomicBool = AtomicBool::new(false);
/// True if the running command ends its runs as soon as it is [`interrupted`].
static PROMPT: AtomicBool = AtomicBool::new(false);
/// The first signal that a command has held back, and its time.
static FIRST_SIGNAL: OnceLock<(i32, Instant)> = OnceLock::new();

/// `timeout` signals its child and then the child's process group, which is one request to stop.
const ECHO_TIME: Duration = Duration::from_millis(250);

/// By the shell's convention, the exit code after a signal is this plus the signal's number.
pub const SIGNAL_EXIT_BASE: i32 = 128;

/// Returns whether Ctrl-C was pressed.
pub fn interrupted() -> bool {
    INTERRUPTED.load(Ordering::Relaxed)
}

/// Makes the first Ctrl-C set [`interrupted`] instead of exiting.
pub fn enable_graceful_stop() -> Result<(), Failure> {
    GRACEFUL.store(true, Ordering::Relaxed);
    install_handler()
}

/// Like [`enable_graceful_stop`], for a job that asks whether it must stop.
pub fn graceful_interruption() -> Result<Interruption, Failure> {
    enable_graceful_stop()?;
    Ok(Interruption(interrupted))
}

/// Makes the first Ctrl-C or `SIGTERM` set [`interrupted`] instead of exiting.
pub fn enable_prompt_stop() -> Result<(), Failure> {
    PROMPT.store(true, Ordering::Relaxed);
    install_handler()
}

/// Exits as the signal would have that [`enable_prompt_stop`] has held back.
pub fn exit_without_result() -> ! {
    print_message("interrupted before there was a result");
    exit_by(FIRST_SIGNAL.get().map_or(SIGINT, |(signal, _)| *signal))
}

/// Dies of a `SIGTERM` that was held back, so that a CI job that has run out of time does not pass.
pub fn finish_termination() {
    if let Some((SIGTERM, _)) = FIRST_SIGNAL.get() {
        exit_by(SIGTERM);
    }
}

/// Leaves the first signal to a handler that the caller has registered.
pub fn delegate_first_signal() {
    DELEGATED.store(true, Ordering::Relaxed);
}

/// Starts listening for signals. When Rebound exits, Linux kills its real servers and programs.
pub fn install_handler() -> Result<(), Failure> {
    if INSTALLED.swap(true, Ordering::Relaxed) {
        return Ok(());
    }
    let failed = |error| Failure::usage(format!("cannot listen for signals: {error}"));
    let hangup = (is_ignored(SIGHUP) == Some(false)).then_some(SIGHUP);
    let mut signals = Signals::new([SIGINT, SIGTERM].into_iter().chain(hangup)).map_err(failed)?;
    std::thread::Builder::new()
        .spawn(move || signals.forever().for_each(handle))
        .map_err(failed)?;
    Ok(())
}

/// Returns whether the process ignores `signal`, as under `nohup`, which a handler would undo.
fn is_ignored(signal: i32) -> Option<bool> {
    let status = std::fs::read_to_string("/proc/self/status").ok()?;
    let mask = status
        .lines()
        .find_map(|line| line.strip_prefix("SigIgn:"))?;
    Some(u64::from_str_radix(mask.trim(), 16).ok()? & (1 << (signal - 1)) != 0)
}

fn remove_run_directories() {
    if let Some(remove) = REMOVE_RUN_DIRECTORIES.get() {
        remove();
    }
}

fn exit_by(signal: i32) -> ! {
    remove_run_directories();
    if signal != SIGINT {
        // The parent then sees a death by this signal.
        let _ = emulate_default_handler(signal);
    }
    std::process::exit(SIGNAL_EXIT_BASE + signal)
}

fn handle(signal: i32) {
    // A command with its own handler knows whether the signal is its ordinary end.
    let is_delegated = DELEGATED.load(Ordering::Relaxed);
    if !is_delegated {
        writer::mark_unfinished();
    }

    if PROMPT.load(Ordering::Relaxed) && signal != SIGHUP {
        let (_, first_at) = FIRST_SIGNAL.get_or_init(|| (signal, Instant::now()));
        INTERRUPTED.store(true, Ordering::Relaxed);
        if first_at.elapsed() < ECHO_TIME {
            return;
        }
        exit_by(signal);
    }

    if !is_delegated && signal != SIGINT {
        exit_by(signal);
    }
    if FIRST_SIGNAL
        .get()
        .is_some_and(|(_, first_at)| first_at.elapsed() < ECHO_TIME)
    {
        return;
    }
    if !INTERRUPTED.swap(true, Ordering::Relaxed) {
        if is_delegated {
            return;
        }
        if GRACEFUL.load(Ordering::Relaxed) {
            FIRST_SIGNAL.get_or_init(|| (signal, Instant::now()));
            return print_message(
                "stopping after the seeds in progress; press Ctrl-C again to stop immediately",
            );
        }
        print_message("interrupted before there was a result");
    }
    remove_run_directories();
    std::process::exit(SIGNAL_EXIT_BASE + signal);
}
