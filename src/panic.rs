//! Panic handling. A panic becomes one message and exit code 70.

use crate::exit::Failure;

/// Records panics instead of printing them. With `RUST_BACKTRACE` set, they are also printed.
pub fn install_hook() {
    let backtrace = std::env::var_os("RUST_BACKTRACE").is_some_and(|value| value != "0");
    rebound_batch::panics::install_hook(backtrace);
}

/// Calls `work` and converts a panic into a failure. `describe` says what was running.
pub fn catch<T>(describe: impl FnOnce() -> String, work: impl FnOnce() -> T) -> Result<T, Failure> {
    Ok(rebound_batch::panics::catch_with_context(describe, work)?)
}
