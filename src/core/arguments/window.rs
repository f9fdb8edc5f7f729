//! Time options: `--from` and `--until`, which select the part of a run to show, and `--max-time`.

use clap::Args;
use rebound_engine::{Duration, Time};
use rebound_view::TimeWindow;

use crate::exit::Failure;

/// Parses a span of wall-clock time, such as `10m`.
pub fn parse_wall_time(text: &str) -> Result<std::time::Duration, String> {
    let span = Duration::parse(text).map_err(|error| error.to_string())?;
    Ok(std::time::Duration::from_nanos(span.as_nanos()))
}

/// A half-open range of virtual time.
#[derive(Args, Clone, Copy)]
pub struct TimeWindowArguments {
    /// Leave out what happens before this time, such as 1.2s
    #[arg(long, value_name = "TIME", value_parser = Duration::parse)]
    pub from: Option<Duration>,
    /// Leave out what happens from this time on
    #[arg(long, value_name = "TIME", value_parser = Duration::parse)]
    pub until: Option<Duration>,
}

impl TimeWindowArguments {
    /// Returns the inclusive start and the exclusive end. An empty range is an error.
    pub fn times(self) -> Result<(Time, Time), Failure> {
        let time = |span: Option<Duration>, other| span.map_or(other, |span| Time(span.as_nanos()));
        let from = time(self.from, Time::ZERO);
        let until = time(self.until, Time::NEVER);
        if until <= from {
            return Err(Failure::usage(format!(
                "the range from {} until {} is empty: --until must be later than --from",
                Duration(from.nanos()),
                Duration(until.nanos())
            )));
        }
        Ok((from, until))
    }

    /// Like [`times`](Self::times), in the form that an HTML diagram takes.
    pub fn window(self) -> Result<TimeWindow, Failure> {
        let (from, _) = self.times()?;
        Ok(TimeWindow {
            from: from.nanos(),
            until: self.until.map(Duration::as_nanos),
        })
    }
}
