//! The reader of a stored outage, which gives every phase the identity of its obstacle.

use std::num::NonZeroU64;

use rebound_stored::migrations::outage::without_group;
use serde::{Deserialize, Deserializer};

use crate::report::{ExplainedOutage, MeasuredPeriod, ObstacleId, OutagePhase, OutageSpread};

/// The stored fields of an outage. The compiler checks them against [`ExplainedOutage`].
#[derive(Deserialize)]
#[serde(remote = "ExplainedOutage", deny_unknown_fields)]
struct StoredOutage {
    group: String,
    client: String,
    of_writes: bool,
    #[serde(default)]
    of_consumer: bool,
    #[serde(default)]
    has_peers: bool,
    request: Option<String>,
    spread: Option<OutageSpread>,
    shard: Option<String>,
    last_served_ns: Option<u64>,
    since_ns: u64,
    until_ns: u64,
    ended: bool,
    #[serde(default)]
    not_retried: bool,
    unanswered_requests: Option<NonZeroU64>,
    measured: Option<MeasuredPeriod>,
    phases: Vec<OutagePhase>,
}

impl<'de> Deserialize<'de> for ExplainedOutage {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let mut outage = StoredOutage::deserialize(deserializer)?;
        for phase in &mut outage.phases {
            if phase.obstacle.is_from_earlier_release() {
                phase.obstacle = ObstacleId::migrated(&without_group(&phase.why, &outage.group));
            }
        }
        Ok(outage)
    }
}
