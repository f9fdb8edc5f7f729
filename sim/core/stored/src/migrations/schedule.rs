//! The schedules of release `d236899`, which list each stream's values in the order of their use.
//!
//! A position means nothing without the run that made the draws. So the reader runs the scenario
//! once with these streams, and records the named choices.

use std::collections::BTreeMap;

use rebound_engine::LegacyScheduleStream;
use serde::Deserialize;

/// Decimal values by stream name.
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct PositionalSchedule {
    streams: BTreeMap<String, Vec<String>>,
}

/// A value of a stream that is not a decimal number below 2^64.
#[derive(Debug)]
pub struct InvalidChoice<'a> {
    pub stream: &'a str,
    pub value: &'a str,
}

/// The choices of a stream that have no counterpart in the current model, counted from 1.
#[derive(Debug)]
pub struct LeftoverChoices<'a> {
    pub stream: &'a str,
    pub first: usize,
    pub last: usize,
}

impl PositionalSchedule {
    /// Returns the streams that the current model can follow.
    ///
    /// # Errors
    /// The first invalid value.
    pub fn streams(&self) -> Result<BTreeMap<String, LegacyScheduleStream>, InvalidChoice<'_>> {
        let mut streams = BTreeMap::new();
        for (stream, texts) in &self.streams {
            let values = texts
                .iter()
                .map(|value| value.parse().map_err(|_| InvalidChoice { stream, value }))
                .collect::<Result<_, _>>()?;
            if let Some(values) = interpret(stream, values) {
                streams.insert(stream.clone(), values);
            }
        }
        Ok(streams)
    }

    /// Returns the choices beyond the number that a run has `used` of each stream.
    pub fn leftovers(&self, used: &BTreeMap<String, usize>) -> Vec<LeftoverChoices<'_>> {
        let streams = self.streams.iter().map(|(stream, texts)| LeftoverChoices {
            stream,
            first: used.get(stream).unwrap_or(&0) + 1,
            last: texts.len(),
        });
        streams.filter(|rest| rest.first <= rest.last).collect()
    }
}

/// Returns the meaning that the release gave to the values of a stream. Returns `None` for Sentinel
/// and cluster bus streams, on which the current model asks different questions.
fn interpret(stream: &str, values: Vec<u64>) -> Option<LegacyScheduleStream> {
    let (kind, _) = stream.split_once('/')?;
    let (_, purpose) = stream.rsplit_once('/')?;
    match (kind, purpose) {
        ("net", _) | ("client", "workload") => Some(LegacyScheduleStream::Draws(values)),
        ("client", "arrival" | "policy") | ("node", "phase") | ("fault", _) | ("engine", "tie") => {
            Some(LegacyScheduleStream::Offsets(values))
        }
        (_, _) => None,
    }
}
