//! Progress in the title bars and tabs of terminals that show it, by the sequence OSC 9;4.
//!
//! To others the sequence means nothing, or that somebody is to be notified: only terminals that are known
//! to show it get it. <https://learn.microsoft.com/windows/terminal/tutorials/progress-bar-sequences>

use std::env;
use std::io::{Write, stderr};
use std::sync::OnceLock;
use std::sync::atomic::{AtomicU64, Ordering};

/// Whether the terminal shows progress, by what it says of itself.
fn is_supported() -> bool {
    static SUPPORTED: OnceLock<bool> = OnceLock::new();
    *SUPPORTED.get_or_init(|| {
        let program = env::var("TERM_PROGRAM").unwrap_or_default();
        env::var_os("WT_SESSION").is_some()
            || env::var_os("ConEmuANSI").is_some_and(|value| value == "ON")
            || ["WezTerm", "ghostty"].contains(&program.as_str())
    })
}

/// What was shown last: a sequence for each seed would be more than for the work.
static LAST_PERCENT: AtomicU64 = AtomicU64::new(u64::MAX);

/// Shows how much is done.
pub fn show(percent: u128) {
    let percent = percent.min(100) as u64;
    if is_supported() && LAST_PERCENT.swap(percent, Ordering::Relaxed) != percent {
        send(&format!("1;{percent}"));
    }
}

/// Shows nothing any more.
pub fn clear() {
    if is_supported() {
        send("0;");
    }
}

/// A closed standard error is no error.
fn send(parameters: &str) {
    let _ = write!(stderr(), "\x1b]9;4;{parameters}\x07");
}
