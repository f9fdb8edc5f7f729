//! Import of an older format of recorded random choices, which lists values in order of use.
//!
//! A position means nothing without the run that made the draws. So a positional schedule is
//! converted to named choices by running it once and recording them.

use std::collections::BTreeMap;

use crate::replay::RandomChoiceLog;

/// The values of one stream of a positional schedule.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum LegacyScheduleStream {
    /// Raw draws, uniform over `u64`, from which each choice derives its value.
    Draws(Vec<u64>),
    /// Values, each counted from the lower bound of its choice.
    Offsets(Vec<u64>),
}

impl LegacyScheduleStream {
    /// Returns the values in order.
    pub(crate) fn as_slice(&self) -> &[u64] {
        match self {
            LegacyScheduleStream::Draws(values) | LegacyScheduleStream::Offsets(values) => values,
        }
    }
}

/// The state of a conversion.
#[derive(Debug)]
pub(crate) struct LegacyScheduleImport {
    /// The positional schedule, by stream name.
    pub streams: BTreeMap<String, LegacyScheduleStream>,
    /// The named choices so far.
    pub recording: RandomChoiceLog,
}
