//! Panics: a defect of Rebound is one message and an exit code, not a wall of addresses.

use crate::exit::Failure;

/// Lets panics be noted instead of printed. With `RUST_BACKTRACE` set they are printed as well.
pub fn install_hook() {
    let backtrace = std::env::var_os("RUST_BACKTRACE").is_some_and(|value| value != "0");
    rebound_batch::guard::note_panics(backtrace);
}

/// Does `work`, whose place in the program `what` names.
///
/// # Errors
/// If `work` panics.
pub fn catch<T>(describe: impl FnOnce() -> String, work: impl FnOnce() -> T) -> Result<T, Failure> {
    Ok(rebound_batch::guard::guard_described(describe, work)?)
}
