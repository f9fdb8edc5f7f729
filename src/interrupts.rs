//! The signals that end Rebound. The first Ctrl-C stops a batch after the seeds in progress. Any
//! other signal exits at once, after removing the runs' private directories.

use std::sync::atomic::{AtomicBool, Ordering};

use signal_hook::consts::{SIGHUP, SIGINT, SIGTERM};
use signal_hook::iterator::Signals;
use signal_hook::low_level::emulate_default_handler;

use crate::exit::Failure;
use crate::output::print_message;

static INSTALLED: AtomicBool = AtomicBool::new(false);
static INTERRUPTED: AtomicBool = AtomicBool::new(false);
/// True if the running command polls [`interrupted`].
static GRACEFUL: AtomicBool = AtomicBool::new(false);
/// True if the running command has its own handler for the first signal.
static DELEGATED: AtomicBool = AtomicBool::new(false);

/// By the shell's convention, the exit code after a signal is this plus the signal's number.
const SIGNAL_EXIT_BASE: i32 = 128;

/// Returns whether Ctrl-C was pressed.
pub fn interrupted() -> bool {
    INTERRUPTED.load(Ordering::Relaxed)
}

/// Makes the first Ctrl-C set [`interrupted`] instead of exiting.
pub fn enable_graceful_stop() -> Result<(), Failure> {
    GRACEFUL.store(true, Ordering::Relaxed);
    install_handler()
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

fn handle(signal: i32) {
    let is_delegated = DELEGATED.load(Ordering::Relaxed);
    if !is_delegated && signal != SIGINT {
        rebound_host::remove_run_directories_before_exit();
        // The parent then sees a death by this signal.
        let _ = emulate_default_handler(signal);
        std::process::exit(SIGNAL_EXIT_BASE + signal);
    }
    if !INTERRUPTED.swap(true, Ordering::Relaxed) {
        if is_delegated {
            return;
        }
        if GRACEFUL.load(Ordering::Relaxed) {
            return print_message(
                "stopping after the seeds in progress; press Ctrl-C again to stop immediately",
            );
        }
        print_message("interrupted before there was a result");
    }
    rebound_host::remove_run_directories_before_exit();
    std::process::exit(SIGNAL_EXIT_BASE + signal);
}
