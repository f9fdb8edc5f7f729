//! The application that both Rust examples share: its commands and its statistics.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};
use std::{env, fmt};

const INTERVAL: Duration = Duration::from_millis(10);

/// Returns the value of `REBOUND_<name>`. Panics if it is not set.
pub fn setting(name: &str) -> String {
    env::var(format!("REBOUND_{name}")).expect("started by `rebound serve`")
}

/// The kind of a command.
#[derive(Copy, Clone, Debug)]
pub enum Kind {
    /// `SET`
    Set,
    /// `GET`
    Get,
}

/// Yields `SET` and `GET` alternately, each with a key, until the time is up. No two commands are
/// the same.
pub fn commands() -> impl Iterator<Item = (Kind, String)> {
    let seconds = setting("SECONDS").parse().expect("a number of seconds");
    let end = Instant::now() + Duration::from_secs_f64(seconds);
    (0..)
        .flat_map(|number| [Kind::Set, Kind::Get].map(|kind| (kind, format!("key:{number}"))))
        .take_while(move |_| Instant::now() < end)
}

/// Returns a function that gives the time until the next command is due. It catches up after short
/// delays.
pub fn pauses() -> impl FnMut() -> Duration {
    let mut due = Instant::now();
    move || {
        let now = Instant::now();
        due = if now < due + 10 * INTERVAL { due } else { now } + INTERVAL;
        due.saturating_duration_since(now)
    }
}

/// The application's statistics. An outage lasts from the issue of a command until one of the same
/// kind is served.
#[derive(Debug, Default)]
pub struct Tally {
    served: u32,
    errors: BTreeMap<String, u32>,
    waiting_since: [Option<Instant>; 2],
    outage: Duration,
}

impl Tally {
    /// Counts a command that has just ended, with Rebound's code for its error if it failed.
    pub fn count(&mut self, kind: Kind, issued: Instant, error: Option<&str>) {
        let since = &mut self.waiting_since[kind as usize];
        self.outage = self.outage.max(since.get_or_insert(issued).elapsed());
        if let Some(code) = error {
            *self.errors.entry(code.to_owned()).or_default() += 1;
        } else {
            self.served += 1;
            *since = None;
        }
    }
}

impl fmt::Display for Tally {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let outage = self.outage.as_millis();
        serde_json::json!({"served": self.served, "errors": self.errors, "outage_ms": outage})
            .fmt(out)
    }
}
