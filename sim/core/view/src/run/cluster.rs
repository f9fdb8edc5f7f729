//! The printable snapshot of a node's cluster state.

use std::fmt;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::format;
use rebound_diagnosis::state::{ElectionState, FailureFlag, TrackedClusterState};
use rebound_sim::scenario::DisplayNames;
use rebound_sim::valkey::ClusterHealth;

/// A node's cluster state.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct ClusterStateReport {
    /// The number of slots that it claims.
    pub slots: u16,
    /// Its `configEpoch`.
    pub epoch: u32,
    /// The reason that it considers the cluster down and answers `-CLUSTERDOWN`. Absent while the
    /// cluster is up.
    pub down: Option<String>,
    /// The progress of its election. Absent if it has none.
    pub election: Option<String>,
    /// The nodes that have not heard from it within the node timeout (`PFAIL`).
    pub possibly_failing_for: Vec<String>,
    /// The nodes that have marked it as failed (`FAIL`).
    pub failed_for: Vec<String>,
}

impl ClusterStateReport {
    /// Returns `None` outside cluster mode.
    pub(super) fn of(
        state: &TrackedClusterState,
        names: DisplayNames<'_>,
    ) -> Option<ClusterStateReport> {
        let claim = state.claim?;
        let flagged_by = |wanted| {
            state
                .flagged_by
                .iter()
                .filter(|(_, flag)| *flag == wanted)
                .map(|(node, _)| names.node(*node).to_owned())
                .collect()
        };

        Some(ClusterStateReport {
            slots: claim.slots,
            epoch: claim.epoch,
            down: match state.health {
                ClusterHealth::Ok => None,
                ClusterHealth::Starting => Some("it had just started".to_owned()),
                ClusterHealth::NotCovered => Some("not every slot was served".to_owned()),
                ClusterHealth::InMinority => {
                    Some("it could not reach a majority of the primaries".to_owned())
                }
            },
            election: match state.election {
                ElectionState::Planned => Some("waits to ask for votes".to_owned()),
                ElectionState::Asks { epoch, votes: 0 } => {
                    Some(format!("asks for votes in epoch {epoch}"))
                }
                ElectionState::Asks { epoch, votes } => {
                    Some(format!("asks for votes in epoch {epoch}: {votes} given"))
                }
                ElectionState::Idle | ElectionState::Lost | ElectionState::Barred(_) => None,
            },
            possibly_failing_for: flagged_by(FailureFlag::PossiblyFailing),
            failed_for: flagged_by(FailureFlag::Failed),
        })
    }

    /// Describes the failure flags, if there are any: `b cannot reach it (PFAIL); c and c2 mark it
    /// as failed (FAIL)`.
    pub(crate) fn describe_flags(&self) -> Option<String> {
        let clause = |nodes: &[String], verb: &str| {
            (!nodes.is_empty()).then(|| format!("{} {verb}", format::join_names(nodes)))
        };
        let possibly = clause(&self.possibly_failing_for, "cannot reach it (PFAIL)");
        let marks = if self.failed_for.len() == 1 {
            "marks"
        } else {
            "mark"
        };
        let failed = clause(&self.failed_for, &format!("{marks} it as failed (FAIL)"));
        let parts: Vec<String> = possibly.into_iter().chain(failed).collect();
        (!parts.is_empty()).then(|| parts.join("; "))
    }
}

impl fmt::Display for ClusterStateReport {
    /// `5,461 slots, epoch 1, b marks it as failed (FAIL)`
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut parts = Vec::new();
        if self.slots > 0 {
            parts.push(format::count(self.slots.into(), "slot"));
            parts.push(format!("epoch {}", self.epoch));
        }
        parts.extend(self.election.clone());
        let down = self.down.as_ref();
        parts
            .extend(down.map(|why| format!("considers the cluster down, initially because {why}")));
        parts.extend(self.describe_flags());
        f.write_str(&parts.join(", "))
    }
}
