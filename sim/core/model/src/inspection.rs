//! The final state of nodes, for the checks that cannot derive it from the trace.
//!
//! The world reads it from the model's servers, and `rebound-host` asks real ones. Both only collect
//! facts, so one check judges both.

use rebound_engine::Time;
use rebound_scenario::results::{Cause, FindingDetail};
use rebound_server::valkey::{CommandKind, NodeId, SlotRange, WriteId};

/// The facts that were collected about one node.
#[derive(Clone, Debug, Default)]
pub struct InspectedNodeState {
    /// Its data at the end, if it is a replica with its primary's replication ID, and either has
    /// the same offset or has not applied all that it received. For a real server that differed
    /// from its primary earlier, it is the first such comparison.
    pub data: Option<ReplicaDataDiff>,
    /// Its view of the cluster at the end, if it is running.
    pub slots: Option<NodeSlotMapView>,
    /// Its replies to the operator's `WAIT` that counted at least one replica.
    pub waits: Vec<WaitReply>,
    /// Its replies to raw commands, in order.
    pub replies: Vec<RawCommandReply>,
    /// The writes of `exercise` that it has acknowledged.
    pub writes: Vec<OpaqueWrite>,
    /// The commands that it has answered with an error that blames itself.
    pub failed_commands: Vec<String>,
    /// Its primary, if both ends of their link are open and the two have different replication IDs.
    pub primary_with_other_id: Option<NodeId>,
    /// The writes to keys that no longer existed when it migrated their slots. No node needs them.
    pub settled_writes: std::collections::BTreeSet<WriteId>,
}

/// Commands that the model does not know, identified by their place in the replication stream.
#[derive(Clone, Debug)]
pub struct OpaqueWrite {
    /// The time of the acknowledgement.
    pub at: Time,
    /// The ID under which the nodes' final data record the commands.
    pub id: WriteId,
    /// The commands and their place, as a noun phrase.
    pub description: String,
}

/// The comparison of a replica's keys with those of its primary.
#[derive(Clone, Debug)]
pub struct ReplicaDataDiff {
    /// The primary.
    pub primary: NodeId,
    /// The replica's replication offset.
    pub offset: u64,
    /// The keys that differ.
    pub differences: Vec<KeyDifference>,
    /// If the replica is behind and not paused: a time by which the stream beyond `offset` had
    /// reached it. `None` if the primary is at `offset` too.
    pub unapplied_since: Option<Time>,
    /// The time of the comparison, if it was before the end of the run.
    pub at: Option<Time>,
}

impl ReplicaDataDiff {
    /// Creates a comparison at equal offsets.
    pub fn new(primary: NodeId, offset: u64, differences: Vec<KeyDifference>) -> ReplicaDataDiff {
        ReplicaDataDiff {
            primary,
            offset,
            differences,
            unapplied_since: None,
            at: None,
        }
    }
}

/// A key whose value differs between a replica and its primary.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct KeyDifference {
    /// The key, as a finding names it after the word "key". If `is_key` is false, this is a whole
    /// noun phrase.
    pub key: String,
    /// A short description of the primary's value, or `None` if it lacks the key.
    pub at_primary: Option<String>,
    /// The same for the replica.
    pub at_replica: Option<String>,
    /// `false` if the difference is in something else than a key, such as a function library.
    pub is_key: bool,
    /// The key and the kind of its difference, on real servers.
    pub details: Vec<FindingDetail>,
}

impl KeyDifference {
    /// Creates a difference from the values at the primary and at the replica.
    pub fn new(key: String, [at_primary, at_replica]: [Option<String>; 2]) -> KeyDifference {
        KeyDifference {
            key,
            at_primary,
            at_replica,
            is_key: true,
            details: Vec::new(),
        }
    }
}

/// Ranges of slots, each with a node. A range is repeated if it is listed under several nodes.
pub type SlotListing = Vec<(SlotRange, NodeId)>;

/// A node's view of its cluster.
#[derive(Clone, Debug, Default)]
pub struct NodeSlotMapView {
    /// The nodes that it knows, including itself.
    pub known: Vec<NodeId>,
    /// The owners of slots, as in `CLUSTER NODES`.
    pub owners: SlotListing,
    /// The replies to `CLUSTER SLOTS` and `CLUSTER SHARDS`. The model derives both from `owners`,
    /// so only real servers have any.
    pub listings: Vec<(CommandKind, SlotListing)>,
    /// The ways in which a real node's keys and `nodes.conf` contradict `owners`.
    pub contradictions: Vec<SlotContradiction>,
    /// The causes of the contradictions that could be looked for.
    pub judged_causes: Vec<Cause>,
    /// The reply of a real primary to `CLUSTER MYSHARDID`, which is new in 7.2.
    pub primary_shard_id: Option<String>,
}

/// A conflict between a real node's slots and its keys or its `nodes.conf`.
#[derive(Clone, Debug)]
pub struct SlotContradiction {
    pub cause: Cause,
    /// The first sentence of its finding.
    pub text: String,
    pub detail: Option<FindingDetail>,
}

/// A reply to `WAIT`, with the nodes that lacked the connection's last `SET` at that moment.
#[derive(Clone, Debug)]
pub struct WaitReply {
    /// The time of the reply.
    pub at: Time,
    /// The number of replicas that it reported.
    pub replicas: u32,
    /// The key of the `SET`.
    pub key: String,
    /// The time at which the `SET` was acknowledged.
    pub written_at: Time,
    /// The nodes that were not running or did not have the value. It includes the node itself if
    /// the value had been replaced.
    pub lacking: Vec<NodeId>,
    /// For a write of `exercise`: the name of the waiting command, and the replication offset at
    /// which the write ends. A node then lacks the write if its offset is lower, and `key` is empty.
    pub by_offset: Option<(String, u64)>,
}

impl WaitReply {
    /// Creates a reply for which no node is known to lack the write.
    pub fn new(at: Time, replicas: u32, key: String, written_at: Time) -> WaitReply {
        WaitReply {
            at,
            replicas,
            key,
            written_at,
            lacking: Vec::new(),
            by_offset: None,
        }
    }
}

/// A real server's reply to a command of a `send` step.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RawCommandReply {
    /// The time of the reply.
    pub at: Time,
    /// The command's index in `RealServerPlan::commands`.
    pub command: u32,
    /// The error, without its `-`.
    pub error: Option<String>,
}
