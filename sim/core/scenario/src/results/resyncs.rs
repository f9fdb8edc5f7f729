//! Counts of partial and full resyncs.

use std::collections::BTreeMap;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use rebound_server::valkey::Resync;

/// The resyncs of a replica.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct ResyncCounts {
    /// Partial resyncs.
    pub partial: u64,
    /// Full resyncs by reason: `no-history`, `other-history`, `ahead-of-history`, `no-backlog` or
    /// `not-in-backlog`.
    pub full: BTreeMap<String, u64>,
}

impl ResyncCounts {
    /// Counts one resync.
    pub fn count(&mut self, how: Resync) {
        match how {
            Resync::Partial => self.partial += 1,
            Resync::NoHistory
            | Resync::OtherHistory
            | Resync::AheadOfHistory
            | Resync::NoBacklog
            | Resync::NotInBacklog => *self.full.entry(how.name().to_owned()).or_default() += 1,
        }
    }

    pub(crate) fn merge(&mut self, others: &ResyncCounts) {
        self.partial += others.partial;
        for (why, count) in &others.full {
            *self.full.entry(why.clone()).or_default() += count;
        }
    }

    /// Returns the number of full resyncs.
    pub fn full(&self) -> u64 {
        self.full.values().sum()
    }
}
