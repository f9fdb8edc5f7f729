//! Ctrl-C: the first one ends long work after what is in hand, the second one ends it at once.

use std::sync::atomic::{AtomicBool, AtomicU32, Ordering};

use crate::exit::Failure;
use crate::output::print_message;

static INTERRUPTS: AtomicU32 = AtomicU32::new(0);
/// Whether the running command looks at [`interrupted`].
static GRACEFUL: AtomicBool = AtomicBool::new(false);

/// The exit code of a program that was interrupted, as shells give it.
const EXIT_INTERRUPTED: i32 = 130;

/// Whether there was one.
pub fn interrupted() -> bool {
    INTERRUPTS.load(Ordering::Relaxed) > 0
}

/// Lets the first interrupt stop the work in an orderly way.
///
/// # Errors
/// If the system does not allow it.
pub fn enable_graceful_stop() -> Result<(), Failure> {
    GRACEFUL.store(true, Ordering::Relaxed);
    install_handler()
}

/// Makes an interrupt end the program with a message, until [`listen`] is called. The kernel then
/// kills any real servers, and the next run removes their files.
///
/// # Errors
/// If the system does not allow it.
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
