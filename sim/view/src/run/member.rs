//! What a node is to its cluster, and what the others think of it.

use std::fmt;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::words;
use rebound_sim::scenario::Names;
use rebound_sim::valkey::{Claim, ClusterEvent, ClusterHealth, ManualEnd, NodeId};

/// What is known of a node as a member of its cluster.
#[derive(Clone, Debug, Default)]
pub(crate) struct Member {
    /// What it claims; unknown outside of clusters, and on real servers.
    claim: Option<Claim>,
    /// What it takes the cluster for.
    health: ClusterHealth,
    /// Whether a manual failover pauses writes here.
    pub manual_failover: bool,
    election: Option<Election>,
    /// Who has not heard of it for the node time-out, and who has marked it as failed.
    doubted_by: Vec<(NodeId, Doubt)>,
}

/// How far a replica is with its election.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
enum Election {
    /// It waits for its turn.
    Planned,
    /// It has asked for votes. `votes` counts those that were given to it.
    Asks { epoch: u64, votes: u64 },
}

/// What a node thinks of another.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
enum Doubt {
    PossiblyFailing,
    Failed,
}

/// Something that a node decides about another.
#[derive(Copy, Clone, Debug)]
pub(super) enum Opinion {
    /// It has not heard of it for the node time-out (`PFAIL`).
    PossiblyFailing,
    /// It marks it as failed (`FAIL`).
    Failed,
    /// It reaches it, no longer knows it, or has no opinion any more.
    None,
    /// It votes for it under this epoch.
    Vote(u64),
}

impl Opinion {
    /// What an event says of another node, if it does.
    pub(super) fn of(what: ClusterEvent) -> Option<(NodeId, Opinion)> {
        if let ClusterEvent::PossiblyFailing { peer } = what {
            Some((peer, Opinion::PossiblyFailing))
        } else if let ClusterEvent::Failed { peer } = what {
            Some((peer, Opinion::Failed))
        } else if let ClusterEvent::Reachable { peer } | ClusterEvent::NodeForgotten { peer } = what
        {
            Some((peer, Opinion::None))
        } else if let ClusterEvent::Voted { to, epoch } = what {
            Some((to, Opinion::Vote(epoch)))
        } else {
            None
        }
    }
}

impl Member {
    /// Something happens to the node, `own`, in its cluster. Whether anything is said of it for
    /// which that matters.
    pub(super) fn experiences(&mut self, own: NodeId, what: ClusterEvent) -> bool {
        match what {
            ClusterEvent::State { state } => self.health = state,
            ClusterEvent::ElectionPlanned { .. } => self.election = Some(Election::Planned),
            ClusterEvent::ElectionStarted { epoch } => {
                self.election = Some(Election::Asks { epoch, votes: 0 });
            }
            ClusterEvent::ElectionWon { .. }
            | ClusterEvent::ElectionReset { .. }
            | ClusterEvent::CannotFailOver { .. } => self.election = None,
            ClusterEvent::ManualFailoverStarted { replica } => {
                self.manual_failover = replica != own;
            }
            ClusterEvent::ManualFailoverEnded { how } => {
                self.manual_failover = false;
                match how {
                    ManualEnd::Over => {}
                    ManualEnd::TimedOut => self.election = None,
                }
            }
            ClusterEvent::EpochTaken { claim, .. } | ClusterEvent::SlotsMoved { claim, .. } => {
                return self.claims(claim);
            }
            ClusterEvent::PossiblyFailing { .. }
            | ClusterEvent::Failed { .. }
            | ClusterEvent::Reachable { .. }
            | ClusterEvent::ElectionMoved { .. }
            | ClusterEvent::Voted { .. }
            | ClusterEvent::VoteRefused { .. }
            | ClusterEvent::ShardJoined { .. }
            | ClusterEvent::NodeMet { .. }
            | ClusterEvent::NodeForgotten { .. }
            | ClusterEvent::SlotMigration { .. } => return false,
        }
        true
    }

    /// What it serves from now on, if that is known. Whether that is new.
    pub(super) fn claims(&mut self, claim: Option<Claim>) -> bool {
        let before = self.claim;
        self.claim = claim.or(before);
        self.claim != before
    }

    /// Its role or its primary is another: the election is over.
    pub(super) fn changes_role(&mut self) {
        self.election = None;
    }

    /// Another node makes up its mind about this one. Whether that is new.
    pub(super) fn is_judged(&mut self, by: NodeId, opinion: Opinion) -> bool {
        let doubt = match opinion {
            Opinion::PossiblyFailing => Some(Doubt::PossiblyFailing),
            Opinion::Failed => Some(Doubt::Failed),
            Opinion::None => None,
            Opinion::Vote(under) => {
                if let Some(Election::Asks { epoch, votes }) = &mut self.election {
                    *votes += u64::from(*epoch == under);
                }
                return true;
            }
        };
        let before = self.doubted_by.iter().find(|(node, _)| *node == by);
        if before.map(|(_, doubt)| *doubt) == doubt {
            return false;
        }
        self.doubted_by.retain(|(node, _)| *node != by);
        self.doubted_by.extend(doubt.map(|doubt| (by, doubt)));
        self.doubted_by.sort_unstable_by_key(|(node, _)| *node);
        true
    }

    /// Its process is gone; what others think of it stays.
    pub(super) fn dies(&mut self) {
        *self = Member {
            doubted_by: std::mem::take(&mut self.doubted_by),
            ..Member::default()
        };
    }

    pub(super) fn state(&self, names: Names<'_>) -> Option<MemberState> {
        let claim = self.claim?;
        let by = |wanted| {
            let those = self.doubted_by.iter();
            let those = those.filter(|(_, doubt)| *doubt == wanted);
            those
                .map(|(node, _)| names.node(*node).to_owned())
                .collect()
        };
        Some(MemberState {
            slots: claim.slots,
            epoch: claim.epoch,
            down: match self.health {
                ClusterHealth::Ok => None,
                ClusterHealth::Starting => Some("it has just started".to_owned()),
                ClusterHealth::NotCovered => Some("not every slot is served".to_owned()),
                ClusterHealth::InMinority => {
                    Some("it cannot reach a majority of the primaries".to_owned())
                }
            },
            election: self.election.map(|election| match election {
                Election::Planned => "waits to ask for votes".to_owned(),
                Election::Asks { epoch, votes: 0 } => format!("asks for votes in epoch {epoch}"),
                Election::Asks { epoch, votes } => {
                    format!("asks for votes in epoch {epoch}: {votes} given")
                }
            }),
            possibly_failing_for: by(Doubt::PossiblyFailing),
            failed_for: by(Doubt::Failed),
        })
    }
}

/// A node as a member of its cluster.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct MemberState {
    /// How many slots it claims.
    pub slots: u16,
    /// Its `configEpoch`.
    pub epoch: u32,
    /// Why it takes the cluster for down, and answers `-CLUSTERDOWN`; absent while it does not.
    pub down: Option<String>,
    /// How far it is with its election; absent if it holds none.
    pub election: Option<String>,
    /// The nodes that have not heard of it for the node time-out (`PFAIL`).
    pub possibly_failing_for: Vec<String>,
    /// The nodes that have marked it as failed (`FAIL`).
    pub failed_for: Vec<String>,
}

impl MemberState {
    /// `b has not heard of it (PFAIL); c and c2 mark it as failed (FAIL)`; nothing if nobody doubts it.
    pub(crate) fn doubts(&self) -> Option<String> {
        let say = |nodes: &[String], one: &str, several: &str| {
            let says = if nodes.len() == 1 { one } else { several };
            (!nodes.is_empty()).then(|| format!("{} {says}", words::listed(nodes)))
        };
        let possibly = say(
            &self.possibly_failing_for,
            "cannot reach it (PFAIL)",
            "cannot reach it (PFAIL)",
        );
        let failed = say(
            &self.failed_for,
            "marks it as failed (FAIL)",
            "mark it as failed (FAIL)",
        );
        let parts: Vec<String> = possibly.into_iter().chain(failed).collect();
        (!parts.is_empty()).then(|| parts.join("; "))
    }
}

impl fmt::Display for MemberState {
    /// `5,461 slots, epoch 1, b marks it as failed (FAIL)`
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut parts = Vec::new();
        if self.slots > 0 {
            parts.push(words::count(self.slots.into(), "slot"));
            parts.push(format!("epoch {}", self.epoch));
        }
        parts.extend(self.election.clone());
        let down = self.down.as_ref();
        parts.extend(down.map(|why| format!("considers the cluster down, because {why}")));
        parts.extend(self.doubts());
        f.write_str(&parts.join(", "))
    }
}
