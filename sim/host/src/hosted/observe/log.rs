//! Parsing of the servers' log lines. The texts are those of Redis 6.2 to Valkey 9.1.

use rebound_engine::Duration;
use rebound_sim::scenario::Plan;
use rebound_sim::sentinel::{InstanceId, SentinelEvent, SentinelId};
use rebound_sim::valkey::{
    Addr, CannotFailOver, ClusterEvent, ElectionReset, FailoverEnd, HashSlot,
    ManualFailoverOutcome, MigrationFailure, MigrationStep, NodeId, Resync, SlotRange, VoteRefusal,
};

use crate::hosted::addresses;

/// An event that appears in a node's log and not in `INFO`.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub(crate) enum ParsedServerLogEvent {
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

/// The first RDB version whose signature is `VALKEY` instead of `REDIS`.
const FIRST_VALKEY_RDB_VERSION: u8 = 80;

pub(crate) fn number_after(text: &str, marker: &str) -> Option<u64> {
    let rest = text.split_once(marker)?.1;
    rest.split(|c: char| !c.is_ascii_digit())
        .next()?
        .parse()
        .ok()
}

fn first_match<T: Copy>(text: &str, table: &[(&str, T)]) -> Option<T> {
    (table.iter().find(|(marker, _)| text.contains(marker))).map(|(_, value)| *value)
}

/// Interprets a line of node `me`.
pub(crate) fn node_event(plan: &Plan, me: NodeId, text: &str) -> Option<ParsedServerLogEvent> {
    use ParsedServerLogEvent::{FailoverReason, LaggingReplica};
    const PLAIN: [(&str, ParsedServerLogEvent); 10] = [
        (
            "aborted: Failover manually aborted",
            FailoverReason(FailoverEnd::Aborted),
        ),
        (
            "aborted: Replica never caught up",
            FailoverReason(FailoverEnd::TimedOut),
        ),
        (" aborted: ", FailoverReason(FailoverEnd::Rejected)),
        (
            "time out exceeded, failing over",
            FailoverReason(FailoverEnd::Forced),
        ),
        (
            "Partial resynchronization request from",
            ParsedServerLogEvent::Resync(Resync::Partial),
        ),
        (
            "Full resync requested by replica",
            ParsedServerLogEvent::Resync(Resync::NoHistory),
        ),
        (
            "not accepted: Replication ID mismatch",
            ParsedServerLogEvent::Resync(Resync::OtherHistory),
        ),
        (
            "not accepted: Requested offset for second ID",
            ParsedServerLogEvent::Resync(Resync::AheadOfHistory),
        ),
        (
            "for lack of backlog",
            ParsedServerLogEvent::Resync(Resync::NotInBacklog),
        ),
        ("Lagging replica ", LaggingReplica),
    ];
    // Valkey 8.0 replaced the word in most messages.
    let text = &text.replace("master", "primary");
    let address = || {
        text.split([' ', ':'])
            .find_map(|word| addresses::lookup(plan, word))
    };
    if text.starts_with("FAILOVER requested to ") {
        return Some(ParsedServerLogEvent::FailoverRequested(address()));
    }
    if text.ends_with(" asks for synchronization") {
        return plan
            .addresses
            .node(address()?)
            .map(ParsedServerLogEvent::SyncRequested);
    }
    // `sendCurrentOffsetToReplica` (8.0.1, replication.c:2581).
    if let Some((_, rest)) = text.split_once("Sending to replica ")
        && rest.contains(" RDB end offset ")
    {
        let replica = addresses::lookup(plan, rest.split_once(':')?.0)?;
        return (plan.addresses.node(replica)).map(ParsedServerLogEvent::SnapshotOffsetSent);
    }
    // `rdbLoadRioWithLoadingCtx` (8.0.1, rdb.c:3011 and 3016). Before 8.1 it does not know the
    // `VALKEY` signature, and logs no version for such a snapshot.
    if let Some(version) = number_after(text, "Can't handle RDB format version ") {
        return u8::try_from(version)
            .ok()
            .map(ParsedServerLogEvent::SnapshotRejected);
    }
    if text.ends_with("Wrong signature trying to load DB from file") {
        return Some(ParsedServerLogEvent::SnapshotRejected(
            FIRST_VALKEY_RDB_VERSION,
        ));
    }
    first_match(text, &PLAIN)
        .or_else(|| cluster_event(plan, me, text).map(ParsedServerLogEvent::Cluster))
}

fn cluster_event(plan: &Plan, me: NodeId, text: &str) -> Option<ClusterEvent> {
    const REFUSALS: [(&str, VoteRefusal); 8] = [
        ("its primary is up", VoteRefusal::PrimaryIsUp),
        ("already voted", VoteRefusal::AlreadyVoted),
        ("can't vote about this primary", VoteRefusal::VotedLately),
        ("not safe to vote", VoteRefusal::JustStarted),
        ("it is a primary", VoteRefusal::NotAReplica),
        ("I don't know its primary", VoteRefusal::NotAReplica),
        (": slot ", VoteRefusal::OldSlots),
        (": reqEpoch (", VoteRefusal::OldEpoch),
    ];
    const RESETS: [(&str, ElectionReset); 3] = [
        ("manual failover", ElectionReset::ManualFailover),
        ("a claim from node", ElectionReset::EpochTaken),
        ("", ElectionReset::Refused),
    ];
    const OBSTACLES: [(&str, CannotFailOver); 2] = [
        (
            "Disconnected from primary for longer",
            CannotFailOver::DataTooOld,
        ),
        ("attempt expired", CannotFailOver::Expired),
    ];
    plan.cluster.as_ref()?;
    let starts = |prefix: &str| text.starts_with(prefix);
    let peer = || {
        (text.split(|c: char| !c.is_ascii_hexdigit()))
            .find_map(|word| addresses::node_with_id(plan, word))
    };
    let epoch = || number_after(text, "for epoch ").or_else(|| number_after(text, "set to "));
    Some(if starts("Start of election delayed for ") {
        ClusterEvent::ElectionPlanned {
            delay: Duration::millis(number_after(text, "delayed for ")?),
            rank: number_after(text, "(rank #")?,
            primaries: number_after(text, "primary rank #").unwrap_or(0),
        }
    } else if starts("Starting a failover election for epoch ") {
        ClusterEvent::ElectionStarted { epoch: epoch()? }
    } else if starts("Failover auth granted to ") {
        ClusterEvent::Voted {
            to: peer()?,
            epoch: epoch()?,
        }
    } else if starts("Failover auth denied to ") {
        // Before 8.1 most of these lines lack the epoch, and the event would have to invent it.
        let epoch = epoch().or_else(|| number_after(text, "reqEpoch ("))?;
        ClusterEvent::VoteRefused {
            to: peer()?,
            epoch,
            why: first_match(text, &REFUSALS)?,
        }
    } else if starts("configEpoch set to ") && text.ends_with("after successful failover") {
        ClusterEvent::ElectionWon { epoch: epoch()? }
    } else if starts("New configEpoch set to ") || starts("configEpoch collision with node ") {
        ClusterEvent::EpochTaken {
            epoch: epoch()?,
            claim: None,
        }
    } else if starts("Failover election in progress for epoch ") {
        ClusterEvent::ElectionReset {
            epoch: epoch()?,
            why: first_match(text, &RESETS)?,
        }
    } else if starts("Currently unable to failover: ") {
        ClusterEvent::CannotFailOver {
            why: first_match(text, &OBSTACLES)?,
        }
    } else if starts("Manual failover requested by replica ") {
        ClusterEvent::ManualFailoverStarted { replica: peer()? }
    } else if (starts("Manual failover ") || starts("Forced failover "))
        && text.contains(" request accepted")
    {
        ClusterEvent::ManualFailoverStarted { replica: me }
    } else if starts("Manual failover timed out") {
        ClusterEvent::ManualFailoverEnded {
            how: ManualFailoverOutcome::TimedOut,
        }
    } else if starts("Slot migration {") {
        let first = HashSlot(number_after(text, "slots: ")?.try_into().ok()?);
        let last = HashSlot(
            number_after(text.split_once("slots: ")?.1, "-")?
                .try_into()
                .ok()?,
        );
        ClusterEvent::SlotMigration {
            slots: SlotRange { first, last },
            peer: peer()?,
            step: migration_end(text.split_once("} finished. State: ")?.1)?,
        }
    } else {
        return None;
    })
}

/// Interprets the state and message that `finishSlotMigrationJob` logs.
fn migration_end(result: &str) -> Option<MigrationStep> {
    const FAILURES: [(&str, MigrationFailure); 10] = [
        ("cancelled", MigrationFailure::Cancelled),
        ("Received error during handshake", MigrationFailure::Refused),
        ("Connection lost", MigrationFailure::Disconnected),
        ("Unable to connect", MigrationFailure::Disconnected),
        ("Timed out after too long", MigrationFailure::Silent),
        ("Timed out before streaming", MigrationFailure::PauseOver),
        ("Unpaused before migration", MigrationFailure::Unconfirmed),
        ("Unpaused before failover", MigrationFailure::PauseOver),
        ("flushed", MigrationFailure::Flushed),
        ("Slots ", MigrationFailure::OwnerChanged),
    ];
    if result.starts_with("success") {
        return Some(MigrationStep::Succeeds);
    }
    first_match(result, &FAILURES).map(MigrationStep::Fails)
}

/// Interprets a line of Sentinel `me` (`sentinelEvent`): the event and whom it is about.
pub(crate) fn sentinel_event(
    plan: &Plan,
    me: SentinelId,
    text: &str,
) -> Option<(SentinelEvent, InstanceId)> {
    let words: Vec<&str> = text.split(' ').collect();
    let what = SentinelEvent::events().find(|note| note.name() == words[0])?;
    let about = if what == SentinelEvent::VoteForLeader {
        let index = words.get(1).and_then(|id| addresses::index_of_id(id));
        (plan.sentinels().find(|id| Some(id.0.into()) == index)).map(InstanceId::Sentinel)
    } else {
        // `+switch-master name old-ip old-port new-ip new-port`, or `event type name ip port …`.
        let index = if what == SentinelEvent::SwitchPrimary {
            4
        } else {
            3
        };
        words
            .get(index)
            .and_then(|host| addresses::process_named(plan, host))
    };
    Some((what, about.unwrap_or(InstanceId::Sentinel(me))))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::server_log::LogLine;
    use rebound_sim::scenario::request::cluster_id;

    fn plan(fields: &str) -> Plan {
        let text = format!(
            r#"{{"name": "p", {fields}, "nodes": [{{"name": "a"}}, {{"name": "b", "replica_of": "a"}}]}}"#
        );
        rebound_sim::scenario::parse(&text, "p.json").unwrap()
    }

    #[test]
    fn the_prefix_gives_the_level_and_the_process() {
        let line = LogLine::parse("1207:C 01 Jan 2026 00:00:07.120 * DB saved on disk");
        assert_eq!(
            (line.text, line.is_notice, line.from_child),
            ("DB saved on disk", true, true)
        );
        assert!(!LogLine::parse("7:M 01 Jan 2026 00:00:07.120 - Accepted 127.0.0.1:1").is_notice);
        assert_eq!(
            LogLine::parse("------ STACK TRACE ------").text,
            "------ STACK TRACE ------"
        );
    }

    #[test]
    fn votes_are_read_in_the_wording_of_both_products() {
        let (plan, id) = (plan(r#""cluster": {}"#), cluster_id(NodeId(1)));
        let fact = |text: String| node_event(&plan, NodeId(0), &text);
        let vote = Some(ParsedServerLogEvent::Cluster(ClusterEvent::Voted {
            to: NodeId(1),
            epoch: 7,
        }));
        assert_eq!(
            fact(format!("Failover auth granted to {id} for epoch 7")),
            vote
        );
        assert_eq!(
            fact(format!("Failover auth granted to {id} () for epoch 7")),
            vote
        );
        let refusal = ClusterEvent::VoteRefused {
            to: NodeId(1),
            epoch: 7,
            why: VoteRefusal::AlreadyVoted,
        };
        let denied = format!("Failover auth denied to {id}: already voted for epoch 7");
        assert_eq!(fact(denied), Some(ParsedServerLogEvent::Cluster(refusal)));
    }

    #[test]
    fn a_slot_migration_ends_with_its_slots_and_peer() {
        let (plan, id) = (plan(r#""cluster": {}"#), cluster_id(NodeId(1)));
        let job = format!(
            "Slot migration {{name: 74, operation: export, target_node_id: {id}, slots: 5-20}}"
        );
        let fact = |rest: &str| node_event(&plan, NodeId(0), &format!("{job} {rest}"));
        let event = ClusterEvent::SlotMigration {
            slots: SlotRange {
                first: HashSlot(5),
                last: HashSlot(20),
            },
            peer: NodeId(1),
            step: MigrationStep::Succeeds,
        };
        assert_eq!(
            fact("finished. State: success, Message:"),
            Some(ParsedServerLogEvent::Cluster(event))
        );
        assert_eq!(fact("connection established."), None);
    }

    #[test]
    fn a_rejected_snapshot_has_its_rdb_version() {
        let plan = plan(r#""cluster": {}"#);
        for (text, version) in [
            ("Can't handle RDB format version 11", 11),
            ("Wrong signature trying to load DB from file", 80),
        ] {
            assert_eq!(
                node_event(&plan, NodeId(1), text),
                Some(ParsedServerLogEvent::SnapshotRejected(version))
            );
        }
    }

    #[test]
    fn a_switch_is_about_the_new_primary() {
        let text = "+switch-master mymaster 192.0.2.1 6379 192.0.2.2 6379";
        let event = sentinel_event(&plan(r#""sentinel": {}"#), SentinelId(0), text);
        assert_eq!(
            event,
            Some((SentinelEvent::SwitchPrimary, InstanceId::Node(NodeId(1))))
        );
    }
}
