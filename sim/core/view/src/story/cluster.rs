//! Describes cluster trace events as English sentences.

use crate::format;
use rebound_sim::scenario::{DisplayNames, QuotedName};
use rebound_sim::valkey::{
    ClusterEvent, ClusterHealth, ErrorKind, ManualFailoverOutcome, MigrationStep, NodeId, SlotRange,
};

/// Returns the sentence that follows the node's name.
pub(super) fn describe_event(names: DisplayNames<'_>, node: NodeId, what: ClusterEvent) -> String {
    match what {
        ClusterEvent::PossiblyFailing { peer } => {
            format!(
                "has not heard from {} within the node timeout (PFAIL)",
                names.quoted_node(peer)
            )
        }
        ClusterEvent::Failed { peer } => {
            format!(
                "marks {} as failed: a majority cannot reach it (FAIL)",
                names.quoted_node(peer)
            )
        }
        ClusterEvent::Reachable { peer } => {
            format!("marks {} as reachable again", names.quoted_node(peer))
        }
        ClusterEvent::State { state } => {
            format!("considers the cluster {}", describe_health(state))
        }
        ClusterEvent::CannotFailOver { why } => {
            format!("does not stand for election: {}", why.describe())
        }
        ClusterEvent::ElectionPlanned {
            delay,
            rank,
            primaries,
        } => {
            let first = rank_remark(rank, primaries);
            format!("will stand for election in {delay}{first}")
        }
        ClusterEvent::ElectionMoved { delay } => {
            format!("will stand for election in {delay} instead: its rank has changed")
        }
        ClusterEvent::ElectionReset { epoch, why } => {
            let why = why.describe();
            format!("abandons its election (epoch {epoch}): {why}")
        }
        ClusterEvent::ElectionStarted { epoch } => format!("asks for votes in epoch {epoch}"),
        ClusterEvent::ElectionWon { epoch } => format!("has won the election of epoch {epoch}"),
        ClusterEvent::Voted { to, epoch } => {
            format!("votes for {} in epoch {epoch}", names.quoted_node(to))
        }
        ClusterEvent::VoteRefused { to, epoch, why } => format!(
            "refuses to vote for {} in epoch {epoch}: {}",
            names.quoted_node(to),
            why.describe()
        ),
        ClusterEvent::ManualFailoverStarted { replica } if replica == node => {
            "begins a manual failover".to_owned()
        }
        ClusterEvent::ManualFailoverStarted { replica } => {
            format!(
                "pauses writes for the manual failover to {}",
                names.quoted_node(replica)
            )
        }
        ClusterEvent::ManualFailoverEnded { how } => match how {
            ManualFailoverOutcome::Over => "ends the manual failover".to_owned(),
            ManualFailoverOutcome::TimedOut => {
                "abandons the manual failover: it timed out".to_owned()
            }
        },
        ClusterEvent::EpochTaken { epoch, .. } => {
            format!("bumps its epoch to {epoch} without a vote")
        }
        ClusterEvent::SlotsMoved {
            to, epoch, count, ..
        } => {
            let slots = format::count(u64::from(count), "slot");
            if to == node {
                format!("takes {slots} under epoch {epoch}")
            } else {
                format!(
                    "learns that {slots} now belong to {}, under epoch {epoch}",
                    names.quoted_node(to)
                )
            }
        }
        ClusterEvent::NodeMet { peer } => {
            format!("adds {} to its node table", names.quoted_node(peer))
        }
        ClusterEvent::NodeForgotten { peer } => format!("forgets {}", names.quoted_node(peer)),
        // A shard that has formed during the run has the number of an initial replica.
        ClusterEvent::ShardJoined { formed_by } if names.first_primary(formed_by).is_some() => {
            "moves to a new shard".to_owned()
        }
        ClusterEvent::ShardJoined { formed_by } => {
            format!("joins the shard of {}", names.quoted_node(formed_by))
        }
        ClusterEvent::SlotMigration { slots, peer, step } => {
            describe_migration(slots, names.quoted_node(peer), step)
        }
    }
}

/// Describes a step of a slot migration, seen from one end.
fn describe_migration(slots: SlotRange, peer: QuotedName<'_>, step: MigrationStep) -> String {
    match step {
        MigrationStep::Exports => format!("starts exporting slots {slots} to {peer}"),
        MigrationStep::Imports => format!("starts importing slots {slots} from {peer}"),
        MigrationStep::Pauses => {
            format!("pauses writes, so that {peer} can catch up on slots {slots}")
        }
        MigrationStep::Grants => format!("lets {peer} take slots {slots}; writes stay paused"),
        MigrationStep::Succeeds => {
            format!("completes the migration of slots {slots} with {peer}")
        }
        MigrationStep::Undone => {
            format!("loses the migrated slots {slots} again: {peer} has taken them")
        }
        MigrationStep::Fails(why) => format!(
            "abandons the migration of slots {slots} with {peer}: {}",
            why.describe()
        ),
    }
}

/// Explains an election delay by the replicas that rank ahead. Empty if there are none.
fn rank_remark(replicas: u64, primaries: u64) -> String {
    let replicas = match replicas {
        0 => None,
        1 => Some("a replica ranks better".to_owned()),
        _ => Some(format!("{replicas} replicas rank better")),
    };
    let primaries = match primaries {
        0 => None,
        1 => Some("replicas of another failed primary go first".to_owned()),
        _ => Some(format!("replicas of {primaries} failed primaries go first")),
    };
    let parts: Vec<String> = replicas.into_iter().chain(primaries).collect();
    if parts.is_empty() {
        String::new()
    } else {
        format!(": {}", parts.join(", and "))
    }
}

fn describe_health(state: ClusterHealth) -> &'static str {
    match state {
        ClusterHealth::Ok => "healthy",
        ClusterHealth::Starting => "down while it starts up",
        ClusterHealth::NotCovered => "down: not every slot is served",
        ClusterHealth::InMinority => "down: it cannot reach a majority of the primaries",
    }
}

/// Explains an error of the cluster gate.
pub(super) fn why_rejected(error: ErrorKind) -> &'static str {
    if error == ErrorKind::CrossSlot {
        "its keys are in several slots"
    } else if error == ErrorKind::TryAgain {
        "its slot is being moved, and some of its keys have moved already"
    } else if error == ErrorKind::ClusterDownUnbound {
        "no node serves its slot"
    } else {
        "the node considers the cluster down"
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use rebound_sim::scenario::parse;

    #[test]
    fn own_and_foreign_events_read_differently() {
        let nodes = r#"{"name": "old"}, {"name": "new", "replica_of": "old"}"#;
        let text =
            format!(r#"{{"name": "test", "nodes": [{nodes}], "clients": [{{"name": "app"}}]}}"#);
        let plan = parse(&text, "test.json").expect("right");
        let names = DisplayNames::new(&plan);
        let moved = |to| ClusterEvent::SlotsMoved {
            to,
            epoch: 5,
            count: 1,
            claim: None,
        };
        let own = describe_event(names, NodeId(0), moved(NodeId(0)));
        assert_eq!(own, "takes 1 slot under epoch 5");
        let other = describe_event(names, NodeId(0), moved(NodeId(1)));
        assert!(other.starts_with("learns that 1 slot"), "{other}");
        let paused = ClusterEvent::ManualFailoverStarted { replica: NodeId(1) };
        assert!(describe_event(names, NodeId(0), paused).starts_with("pauses writes"));
        assert_eq!(
            describe_event(names, NodeId(1), paused),
            "begins a manual failover"
        );
    }
}
