//! Maps the events in a server's log ([`crate::server_log`]) to the scenario's nodes and Sentinels.

use rebound_sim::scenario::Plan;
use rebound_sim::sentinel::InstanceId;
use rebound_sim::valkey::{
    Addr, ClusterEvent, ClusterFailover, FailoverEnd, ManualFailoverOutcome, NodeId, Resync,
};

use crate::addresses;
use crate::hosted::cluster_ids::ClusterIds;
use crate::server_log::{
    ClusterLogEvent, NodeLogEvent, NodeMention, ReplicationLogEvent, SentinelLogEvent,
    SentinelLogSubject,
};

/// An event that appears in a node's log and not in `INFO`.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub(super) enum LogOnlyEvent {
    Cluster(ClusterEvent),
    /// `FAILOVER` has been accepted, with this target if it named one.
    FailoverRequested(Option<Addr>),
    /// The next change of the failover state has this reason.
    FailoverReason(FailoverEnd),
    /// This replica has sent `PSYNC`.
    SyncRequested(NodeId),
    /// The decision about that request.
    Resync(Resync),
    /// This replica has been told where its dual-channel snapshot ends.
    SnapshotOffsetSent(NodeId),
    /// A replica is behind while the server shuts down.
    LaggingReplica,
    /// The server cannot load a snapshot of this RDB version.
    SnapshotRejected(u8),
}

/// Interprets a line of node `me`.
pub(super) fn node_event(
    plan: &Plan,
    ids: &ClusterIds,
    me: NodeId,
    text: &str,
) -> Option<LogOnlyEvent> {
    match NodeLogEvent::parse(text)? {
        NodeLogEvent::Replication(event) => replication_event(plan, event),
        NodeLogEvent::Cluster(event) => {
            plan.cluster.as_ref()?;
            cluster_event(ids, me, event).map(LogOnlyEvent::Cluster)
        }
    }
}

fn replication_event(plan: &Plan, event: ReplicationLogEvent<'_>) -> Option<LogOnlyEvent> {
    use ReplicationLogEvent as Logged;
    let lookup = |address: &str| addresses::lookup(plan, address.split_once(':')?.0);
    let node_at = |address| plan.addresses.node(lookup(address)?);
    Some(match event {
        Logged::FailoverRequested(target) => {
            LogOnlyEvent::FailoverRequested(target.and_then(lookup))
        }
        Logged::FailoverBegins { is_forced: true } => {
            LogOnlyEvent::FailoverReason(FailoverEnd::Forced)
        }
        Logged::FailoverAborted(why) => LogOnlyEvent::FailoverReason(why),
        Logged::SyncRequested(replica) => LogOnlyEvent::SyncRequested(node_at(replica)?),
        Logged::ResyncDecided(how) => LogOnlyEvent::Resync(how),
        Logged::SnapshotOffsetSent(replica) => LogOnlyEvent::SnapshotOffsetSent(node_at(replica)?),
        Logged::LaggingReplica => LogOnlyEvent::LaggingReplica,
        Logged::SnapshotRejected(version) => LogOnlyEvent::SnapshotRejected(version),
        // The status shows the results of these steps.
        Logged::FailoverBegins { is_forced: false }
        | Logged::PrimaryModeEnabled
        | Logged::ReplicaOfEnabled
        | Logged::ReplicationIdShifted(_)
        | Logged::Demoted
        | Logged::Connecting { .. }
        | Logged::PartialResyncRequested(_)
        | Logged::PartialResyncSucceeded
        | Logged::FullResyncBegins
        | Logged::SnapshotDownloaded
        | Logged::FullResyncFinished => return None,
    })
}

fn cluster_event(ids: &ClusterIds, me: NodeId, event: ClusterLogEvent<'_>) -> Option<ClusterEvent> {
    use ClusterLogEvent as Logged;
    let node = |peer: NodeMention<'_>| peer.resolve(|id| ids.node(id));
    Some(match event {
        Logged::ElectionPlanned {
            delay,
            rank,
            primary_rank,
            ..
        } => ClusterEvent::ElectionPlanned {
            delay,
            rank,
            primaries: primary_rank,
        },
        Logged::ElectionStarted(epoch) => ClusterEvent::ElectionStarted { epoch },
        Logged::ElectionReset(epoch, why) => ClusterEvent::ElectionReset { epoch, why },
        Logged::CannotFailOver(why) => ClusterEvent::CannotFailOver { why },
        Logged::Voted(to, epoch) => ClusterEvent::Voted {
            to: node(to)?,
            epoch,
        },
        // Without a logged epoch, the event would have to invent one.
        Logged::VoteRefused { to, epoch, why } => ClusterEvent::VoteRefused {
            to: node(to)?,
            epoch: epoch?,
            why,
        },
        // Unlike the message of the victory itself, this one has the epoch.
        Logged::EpochSet { epoch, by_election } => {
            by_election.then_some(ClusterEvent::ElectionWon { epoch })?
        }
        Logged::EpochTaken { epoch, .. } => ClusterEvent::EpochTaken { epoch, claim: None },
        Logged::ManualFailoverRequested(replica) => ClusterEvent::ManualFailoverStarted {
            replica: node(replica)?,
        },
        Logged::ManualFailoverAccepted { how, .. } => match how {
            ClusterFailover::Agreed | ClusterFailover::Force => {
                ClusterEvent::ManualFailoverStarted { replica: me }
            }
            // A takeover is complete when the command returns.
            ClusterFailover::Takeover => return None,
        },
        Logged::ManualFailoverTimedOut => ClusterEvent::ManualFailoverEnded {
            how: ManualFailoverOutcome::TimedOut,
        },
        Logged::MigrationFinished { slots, peer, step } => ClusterEvent::SlotMigration {
            slots,
            peer: node(peer)?,
            step,
        },
        // The status shows these changes, or the trace has no event for them.
        Logged::StateChanged { .. }
        | Logged::PossiblyFailing(_)
        | Logged::Failed(_)
        | Logged::FailCleared(_)
        | Logged::ElectionMoved
        | Logged::ElectionWon
        | Logged::ShardFailedOver
        | Logged::PausedOffsetReceived(_)
        | Logged::CaughtUp
        | Logged::Malformed => return None,
    })
}

/// Returns the node or Sentinel that a Sentinel's event is about.
pub(super) fn sentinel_subject(plan: &Plan, event: SentinelLogEvent<'_>) -> Option<InstanceId> {
    match event.subject? {
        SentinelLogSubject::Address(host, port) => addresses::process_named(plan, host, port),
        SentinelLogSubject::Id(id) => {
            let index = addresses::index_of_id(id)?;
            let sentinel = plan.sentinels().find(|id| u16::from(id.0) == index);
            sentinel.map(InstanceId::Sentinel)
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use rebound_sim::scenario::request::cluster_id;
    use rebound_sim::sentinel::SentinelEvent;
    use rebound_sim::valkey::{HashSlot, MigrationStep, SlotRange, VoteRefusal};

    fn plan(fields: &str) -> Plan {
        let text = format!(
            r#"{{"name": "p", {fields}, "nodes": [{{"name": "a"}}, {{"name": "b", "replica_of": "a"}}]}}"#
        );
        rebound_sim::scenario::parse(&text, "p.json").unwrap()
    }

    #[test]
    fn votes_are_read_in_the_wording_of_both_products() {
        let (plan, id) = (plan(r#""cluster": {}"#), cluster_id(NodeId(1)));
        let parse = |text: String| node_event(&plan, &ClusterIds::new(&plan), NodeId(0), &text);
        let vote = Some(LogOnlyEvent::Cluster(ClusterEvent::Voted {
            to: NodeId(1),
            epoch: 7,
        }));
        assert_eq!(
            parse(format!("Failover auth granted to {id} for epoch 7")),
            vote
        );
        assert_eq!(
            parse(format!("Failover auth granted to {id} () for epoch 7")),
            vote
        );
        let refusal = ClusterEvent::VoteRefused {
            to: NodeId(1),
            epoch: 7,
            why: VoteRefusal::AlreadyVoted,
        };
        let denied = format!("Failover auth denied to {id}: already voted for epoch 7");
        assert_eq!(parse(denied), Some(LogOnlyEvent::Cluster(refusal)));
    }

    #[test]
    fn a_slot_migration_ends_with_its_slots_and_peer() {
        let (plan, id) = (plan(r#""cluster": {}"#), cluster_id(NodeId(1)));
        let job = format!(
            "Slot migration {{name: 74, operation: export, target_node_id: {id}, slots: 5-20}}"
        );
        let parse = |rest: &str| {
            node_event(
                &plan,
                &ClusterIds::new(&plan),
                NodeId(0),
                &format!("{job} {rest}"),
            )
        };
        let event = ClusterEvent::SlotMigration {
            slots: SlotRange {
                first: HashSlot(5),
                last: HashSlot(20),
            },
            peer: NodeId(1),
            step: MigrationStep::Succeeds,
        };
        assert_eq!(
            parse("finished. State: success, Message:"),
            Some(LogOnlyEvent::Cluster(event))
        );
        assert_eq!(parse("connection established."), None);
    }

    #[test]
    fn a_rejected_snapshot_has_its_rdb_version() {
        let plan = plan(r#""cluster": {}"#);
        for (text, version) in [
            ("Can't handle RDB format version 11", 11),
            ("Wrong signature trying to load DB from file", 80),
        ] {
            assert_eq!(
                node_event(&plan, &ClusterIds::new(&plan), NodeId(1), text),
                Some(LogOnlyEvent::SnapshotRejected(version))
            );
        }
    }

    #[test]
    fn a_switch_is_about_the_new_primary() {
        let text = "+switch-master mymaster 192.0.2.1 6379 192.0.2.2 6379";
        let event = SentinelLogEvent::parse(text).unwrap();
        let subject = sentinel_subject(&plan(r#""sentinel": {}"#), event);
        assert_eq!(event.kind, SentinelEvent::SwitchPrimary);
        assert_eq!(subject, Some(InstanceId::Node(NodeId(1))));
    }
}
