//! The messages of `cluster_legacy.c`: failure detection, elections, manual failovers and migrations.

use rebound_engine::Duration;
use rebound_sim::valkey::{
    CannotFailOver, ClusterFailover, ElectionReset, HashSlot, MigrationFailure, MigrationStep,
    SlotRange, VoteRefusal,
};

use super::{first_match, leading_number, number_after};

/// A node that a message names by its ID.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub struct NodeMention<'a> {
    text: &'a str,
    /// The number of nodes that the message names before this one.
    position: usize,
}

impl NodeMention<'_> {
    /// Returns the node, given a function that looks up an ID. Only the caller can tell an ID from
    /// another word, because a migration's name has the same form.
    pub fn resolve<T>(self, node_with_id: impl FnMut(&str) -> Option<T>) -> Option<T> {
        let words = self.text.split(|c: char| !c.is_ascii_alphanumeric());
        words.filter_map(node_with_id).nth(self.position)
    }
}

/// A step of a cluster node.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub enum ClusterLogEvent<'a> {
    /// `cluster_state` has changed.
    StateChanged {
        /// True for `ok`, and false for `fail`.
        is_ok: bool,
    },
    /// The node marks a peer `PFAIL`.
    PossiblyFailing(NodeMention<'a>),
    /// The node marks a peer `FAIL`.
    Failed(NodeMention<'a>),
    /// The node clears a peer's `FAIL` flag.
    FailCleared(NodeMention<'a>),
    /// A replica has chosen the time of its election.
    ElectionPlanned {
        /// The time until the election.
        delay: Duration,
        /// The number of replicas that it considers ahead of itself.
        rank: u64,
        /// The rank of its primary among the failed ones. It is zero before 8.1.
        primary_rank: u64,
        /// Its replication offset.
        offset: Option<u64>,
    },
    /// A change of rank has moved the planned election.
    ElectionMoved,
    /// A replica asks for votes in this epoch.
    ElectionStarted(u64),
    /// A replica has given up its election in this epoch.
    ElectionReset(u64, ElectionReset),
    /// A replica has a majority.
    ElectionWon,
    /// A replica cannot begin or finish an election.
    CannotFailOver(CannotFailOver),
    /// The node votes for a replica in this epoch.
    Voted(NodeMention<'a>, u64),
    /// The node refuses a vote.
    VoteRefused {
        /// The replica that has asked for it.
        to: NodeMention<'a>,
        /// The request's epoch, which most of these messages lack before 8.1.
        epoch: Option<u64>,
        /// The reason.
        why: VoteRefusal,
    },
    /// The node has been given a configuration epoch.
    EpochSet {
        /// The new epoch.
        epoch: u64,
        /// True after an election, and false after `CLUSTER SET-CONFIG-EPOCH` or `CLUSTER RESET`.
        by_election: bool,
    },
    /// The node has taken a configuration epoch without a vote.
    EpochTaken {
        /// The new epoch.
        epoch: u64,
        /// True if another primary had the same epoch.
        after_collision: bool,
    },
    /// The node has learnt of a failover in a shard.
    ShardFailedOver,
    /// A replica has accepted `CLUSTER FAILOVER`.
    ManualFailoverAccepted {
        /// The command's option.
        how: ClusterFailover,
        /// True if its primary has sent the command, as it does when it shuts down.
        by_primary: bool,
    },
    /// A primary pauses its clients for this replica.
    ManualFailoverRequested(NodeMention<'a>),
    /// A replica has learnt the offset at which its primary has paused.
    PausedOffsetReceived(u64),
    /// A replica has reached that offset.
    CaughtUp,
    /// A manual failover has timed out.
    ManualFailoverTimedOut,
    /// An atomic slot migration has ended.
    MigrationFinished {
        /// Its first range of slots.
        slots: SlotRange,
        /// The node at its other end.
        peer: NodeMention<'a>,
        /// Its outcome.
        step: MigrationStep,
    },
    /// A message that begins like one of the above, and lacks a number or a known reason.
    Malformed,
}

/// Parses a whole message. Returns `None` if a number or a reason is missing.
type DetailParser = for<'a> fn(&'a str) -> Option<ClusterLogEvent<'a>>;

/// The beginnings of the messages that have no details, with `primary` for `master`.
const PLAIN: [(&str, ClusterLogEvent<'static>); 15] = {
    use ClusterLogEvent::{
        CaughtUp, ElectionMoved, ElectionWon, ManualFailoverTimedOut, ShardFailedOver, StateChanged,
    };
    const fn accepted_event(how: ClusterFailover, by_primary: bool) -> ClusterLogEvent<'static> {
        ClusterLogEvent::ManualFailoverAccepted { how, by_primary }
    }
    [
        ("Cluster state changed: ok", StateChanged { is_ok: true }),
        ("Cluster state changed: fail", StateChanged { is_ok: false }),
        ("Replica rank updated to ", ElectionMoved),
        ("Failed primary rank updated to ", ElectionMoved),
        ("Myself become the best ranked replica", ElectionMoved),
        ("Failover election won", ElectionWon),
        (
            "Currently unable to failover: Disconnected from primary for longer",
            ClusterLogEvent::CannotFailOver(CannotFailOver::DataTooOld),
        ),
        (
            "Currently unable to failover: Failover attempt expired",
            ClusterLogEvent::CannotFailOver(CannotFailOver::Expired),
        ),
        ("A failover occurred in shard", ShardFailedOver),
        (
            "Manual failover user request accepted",
            accepted_event(ClusterFailover::Agreed, false),
        ),
        (
            "Forced failover user request accepted",
            accepted_event(ClusterFailover::Force, false),
        ),
        (
            "Forced failover primary request accepted",
            accepted_event(ClusterFailover::Force, true),
        ),
        (
            "Taking over the primary",
            accepted_event(ClusterFailover::Takeover, false),
        ),
        ("All primary replication stream processed", CaughtUp),
        ("Manual failover timed out", ManualFailoverTimedOut),
    ]
};

/// The beginnings of the other messages, each with its parser.
const DETAILED: [(&str, DetailParser); 14] = [
    ("NODE ", |text| {
        Some(ClusterLogEvent::PossiblyFailing(first_node(text)))
    }),
    ("FAIL message received from ", |text| {
        Some(ClusterLogEvent::Failed(NodeMention { text, position: 1 }))
    }),
    ("Marking node ", |text| {
        Some(ClusterLogEvent::Failed(first_node(text)))
    }),
    ("Clear FAIL state for node ", |text| {
        Some(ClusterLogEvent::FailCleared(first_node(text)))
    }),
    ("Start of election delayed for ", |text| {
        Some(ClusterLogEvent::ElectionPlanned {
            delay: Duration::millis(number_after(text, "delayed for ")?),
            rank: number_after(text, "(rank #")?,
            primary_rank: number_after(text, "primary rank #").unwrap_or(0),
            offset: number_after(text, "offset "),
        })
    }),
    ("Starting a failover election for epoch ", |text| {
        number_after(text, "for epoch ").map(ClusterLogEvent::ElectionStarted)
    }),
    ("Failover election in progress for epoch ", |text| {
        let epoch = number_after(text, "for epoch ")?;
        let why = first_match(text, &RESETS)?;
        Some(ClusterLogEvent::ElectionReset(epoch, why))
    }),
    ("Failover auth granted to ", |text| {
        let epoch = number_after(text, "for epoch ")?;
        Some(ClusterLogEvent::Voted(first_node(text), epoch))
    }),
    ("Failover auth denied to ", |text| {
        Some(ClusterLogEvent::VoteRefused {
            to: first_node(text),
            epoch: number_after(text, "for epoch ").or_else(|| number_after(text, "reqEpoch (")),
            why: first_match(&with_current_terms(text), &REFUSALS)?,
        })
    }),
    ("configEpoch set to ", |text| {
        Some(ClusterLogEvent::EpochSet {
            epoch: number_after(text, "set to ")?,
            by_election: text.ends_with("after successful failover"),
        })
    }),
    ("New configEpoch set to ", parse_epoch_taken),
    ("configEpoch collision with node ", parse_epoch_taken),
    ("Manual failover requested by replica ", |text| {
        Some(ClusterLogEvent::ManualFailoverRequested(first_node(text)))
    }),
    (
        "Received replication offset for paused primary manual failover",
        |text| number_after(text, "failover: ").map(ClusterLogEvent::PausedOffsetReceived),
    ),
];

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

impl ClusterLogEvent<'_> {
    /// Parses the text of a log line. Returns `None` for any other message.
    pub fn parse(text: &str) -> Option<ClusterLogEvent<'_>> {
        let current = with_current_terms(text);
        if let Some((_, event)) = PLAIN.iter().find(|(start, _)| current.starts_with(start)) {
            return Some(*event);
        }
        // A migration logs each of its steps with the same beginning.
        if text.starts_with("Slot migration {") {
            return parse_migration_end(text);
        }
        let (_, parse) = DETAILED
            .iter()
            .find(|(start, _)| current.starts_with(start))?;
        Some(parse(text).unwrap_or(ClusterLogEvent::Malformed))
    }
}

/// Valkey 8.0 replaced `master` with `primary` in most messages.
fn with_current_terms(text: &str) -> String {
    text.replace("master", "primary")
}

fn first_node(text: &str) -> NodeMention<'_> {
    NodeMention { text, position: 0 }
}

fn parse_epoch_taken(text: &str) -> Option<ClusterLogEvent<'_>> {
    Some(ClusterLogEvent::EpochTaken {
        epoch: number_after(text, "set to ")?,
        after_collision: text.starts_with("configEpoch collision"),
    })
}

fn parse_migration_end(text: &str) -> Option<ClusterLogEvent<'_>> {
    let (_, range) = text.split_once("slots: ")?;
    let slot = |number: Option<u64>| Some(HashSlot(number?.try_into().ok()?));
    Some(ClusterLogEvent::MigrationFinished {
        slots: SlotRange {
            first: slot(leading_number(range))?,
            last: slot(number_after(range, "-"))?,
        },
        peer: first_node(text),
        step: migration_outcome(text.split_once("} finished. State: ")?.1)?,
    })
}

/// Interprets the state and message that `finishSlotMigrationJob` logs.
fn migration_outcome(result: &str) -> Option<MigrationStep> {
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_fail_message_is_about_its_second_node() {
        let text = "FAIL message received from a1 () about b2 ()";
        let Some(ClusterLogEvent::Failed(peer)) = ClusterLogEvent::parse(text) else {
            panic!("{text} is not a failure");
        };
        let known = |id: &str| ["a1", "b2"].iter().position(|known| *known == id);
        assert_eq!(peer.resolve(known), Some(1));
    }

    #[test]
    fn a_refusal_is_read_in_the_wording_of_both_products() {
        let refusal = |text| {
            let Some(ClusterLogEvent::VoteRefused { epoch, why, .. }) =
                ClusterLogEvent::parse(text)
            else {
                panic!("{text} is not a refusal");
            };
            (epoch, why)
        };
        assert_eq!(
            refusal("Failover auth denied to a1: its master is up"),
            (None, VoteRefusal::PrimaryIsUp)
        );
        assert_eq!(
            refusal("Failover auth denied to a1 () for epoch 7: its primary is up"),
            (Some(7), VoteRefusal::PrimaryIsUp)
        );
    }

    #[test]
    fn a_known_message_with_unknown_details_is_malformed() {
        let text = "Failover auth denied to a1: a new reason";
        assert_eq!(
            ClusterLogEvent::parse(text),
            Some(ClusterLogEvent::Malformed)
        );
        assert_eq!(ClusterLogEvent::parse("Ready to accept connections"), None);
    }
}
