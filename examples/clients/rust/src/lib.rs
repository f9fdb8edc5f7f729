//! The application that both Rust examples share: its commands and the report of its calls.

use std::env;
use std::fs::File;
use std::io::Write;
use std::time::{Duration, Instant};

use serde_json::{Value, json};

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

/// Returns the seconds that the JSON object in `SETTINGS` has for a setting of the library.
pub fn timeout(name: &str) -> Option<Duration> {
    let settings: Value = env::var("SETTINGS")
        .ok()?
        .parse()
        .expect("SETTINGS is JSON");
    settings[name].as_f64().map(Duration::from_secs_f64)
}

/// The file that `REBOUND_CALLS` names. Only one call is open at a time, so all have the same ID.
pub struct Calls(File);

impl Calls {
    /// Opens the file. Without the variable, the lines are discarded.
    pub fn open() -> Calls {
        let path = env::var("REBOUND_CALLS").unwrap_or("/dev/null".to_owned());
        Calls(
            File::options()
                .append(true)
                .create(true)
                .open(path)
                .expect("REBOUND_CALLS can be opened"),
        )
    }

    fn write(&mut self, line: &Value) {
        self.0
            .write_all(format!("{line}\n").as_bytes())
            .expect("REBOUND_CALLS is writable");
    }

    /// Reports the start of a call.
    pub fn start(&mut self, kind: Kind, key: &str) {
        let kind = ["write", "read"][kind as usize];
        self.write(&json!({"call": 1, "kind": kind, "key": key}));
    }

    /// Reports its reply, or Rebound's code for its error. Panics if the reply is another command's.
    pub fn end(&mut self, kind: Kind, key: &str, result: Result<&Option<String>, &str>) {
        self.write(&result.map_or_else(
            |code| json!({"call": 1, "error": code}),
            |_| json!({"call": 1, "ok": true}),
        ));
        if let Ok(Some(reply)) = result {
            assert_eq!(reply, ["OK", key][kind as usize], "{kind:?} {key}");
        }
    }
}
