//! Ctrl-C handling. The first interrupt stops a batch after the seeds in progress, and the second
//! exits immediately.

use std::sync::atomic::{AtomicBool, AtomicU32, Ordering};

use crate::exit::Failure;
use crate::output::print_message;

static INTERRUPTS: AtomicU32 = AtomicU32::new(0);
/// True if the running command polls [`interrupted`].
static GRACEFUL: AtomicBool = AtomicBool::new(false);

/// The shell convention of 128 plus the signal number.
const EXIT_INTERRUPTED: i32 = 130;

/// Returns whether Ctrl-C was pressed.
pub fn interrupted() -> bool {
    INTERRUPTS.load(Ordering::Relaxed) > 0
}

/// Makes the first interrupt set [`interrupted`] instead of exiting.
pub fn enable_graceful_stop() -> Result<(), Failure> {
    GRACEFUL.store(true, Ordering::Relaxed);
    install_handler()
}

/// Makes an interrupt exit with a message, until [`enable_graceful_stop`] is called. The kernel
/// then kills any real servers, and the next run removes their files.
pub fn install_handler() -> Result<(), Failure> {
    let installed = ctrlc::set_handler(|| {
        if !GRACEFUL.load(Ordering::Relaxed) {
            print_message("interrupted before there was a result");
            std::process::exit(EXIT_INTERRUPTED);
        }
        if INTERRUPTS.fetch_add(1, Ordering::Relaxed) > 0 {
            std::process::exit(EXIT_INTERRUPTED);
        }
        print_message(
            "stopping after the seeds in progress; press Ctrl-C again to stop immediately",
        );
    });
    match installed {
        Ok(()) | Err(ctrlc::Error::MultipleHandlers) => Ok(()),
        Err(error) => Err(Failure::usage(format!("cannot listen for Ctrl-C: {error}"))),
    }
}
