//! A period in which a program repeated a refused request or connection attempt without a pause.

use std::fmt;
use std::ops::Range;

use rebound_engine::{Duration, Time};
use rebound_server::text::grouped;

/// One loop of a program.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BusyLoop {
    pub period: Range<Time>,
    /// The number of refusals.
    pub repeats: u64,
    /// The name of the server that refused last.
    pub server: String,
    /// The last request and its error, or `None` if the program only tried to connect.
    pub exchange: Option<(String, String)>,
    /// True if Rebound ended the run because of it.
    pub has_ended_run: bool,
}

impl BusyLoop {
    pub fn request(&self) -> Option<&str> {
        self.exchange.as_ref().map(|(request, _)| request.as_str())
    }

    /// Returns the refusals in one second.
    pub fn rate(&self) -> u64 {
        let length = self.period.end.since(self.period.start);
        self.repeats.saturating_mul(Duration::secs(1).0) / length.0.max(1)
    }
}

/// Formats it as sentences.
impl fmt::Display for BusyLoop {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let server = &self.server;
        let millis = self.period.end.since(self.period.start).0 / Duration::millis(1).0;
        let pace = format!(
            "without a pause, {} times a second for {}",
            grouped(self.rate()),
            Duration::millis(millis)
        );

        match &self.exchange {
            Some((request, error)) => write!(
                f,
                "The program repeated a refused request {pace}. The last was {request}, to which \
                 `{server}` answered \"{error}\"."
            )?,
            None => write!(
                f,
                "The program tried to connect to `{server}` {pace}, and each attempt was refused."
            )?,
        }

        if self.has_ended_run {
            f.write_str(" Rebound ended the program there.")?;
        }
        Ok(())
    }
}
