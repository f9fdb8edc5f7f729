//! Progress in a terminal's title bar or tab, through the OSC 9;4 sequence.
//!
//! Some terminals show OSC 9 as a notification, so it is sent only to those known to support
//! progress. See <https://learn.microsoft.com/windows/terminal/tutorials/progress-bar-sequences>.

use std::env;
use std::io::{Write, stderr};
use std::sync::OnceLock;
use std::sync::atomic::{AtomicU64, Ordering};

/// Detects a supporting terminal from its environment variables.
fn is_supported() -> bool {
    static SUPPORTED: OnceLock<bool> = OnceLock::new();
    *SUPPORTED.get_or_init(|| {
        let program = env::var("TERM_PROGRAM").unwrap_or_default();
        env::var_os("WT_SESSION").is_some()
            || env::var_os("ConEmuANSI").is_some_and(|value| value == "ON")
            || ["WezTerm", "ghostty"].contains(&program.as_str())
    })
}

/// The last value sent. A sequence for every seed would cost more than the seed itself.
static LAST_PERCENT: AtomicU64 = AtomicU64::new(u64::MAX);

pub fn show(percent: u128) {
    let percent = percent.min(100) as u64;
    if is_supported() && LAST_PERCENT.swap(percent, Ordering::Relaxed) != percent {
        send(&format!("1;{percent}"));
    }
}

pub fn clear() {
    if is_supported() {
        send("0;");
    }
}

/// Sends the sequence, ignoring a closed standard error.
fn send(parameters: &str) {
    let _ = write!(stderr(), "\x1b]9;4;{parameters}\x07");
}
