//! Valkey primaries and replicas, standalone or in a cluster, as pure state machines.
//!
//! - `version` holds the rules that differ between versions, as data.
//! - `server` is the state machine that follows those rules.
//! - `protocol` defines its commands, replies and configuration keys.
//! - The other modules define its trace events, dataset and replication primitives.

mod address;
mod channel;
mod data;
mod dropped;
mod epoch;
mod event;
mod expires;
mod hash_slot;
mod info_fields;
mod keepalive;
mod load_time;
mod pause;
mod protocol;
mod redirect;
mod replication;
mod script;
pub(crate) mod sentinel_messages;
mod server;
mod slot_set;
mod sync_slots;
mod topology;
mod version;

pub use address::{Addr, AddressBook, AddressEntry, NodeId, split_host_and_port};
pub use channel::{shard_channel, shard_channel_key};
pub use data::{Dataset, MgetValueTable, StoredValue, WriteResult};
pub use dropped::{DropCause, DroppedWrites};
pub use epoch::Epoch;
pub use event::{
    CannotFailOver, ClusterEvent, ClusterHealth, ElectionReset, FailoverEnd, GateVerdict,
    LoadedFrom, ManualFailoverEnd, ProcessEvent, Resync, ServerEvent, SlotClaim, VoteRefusal,
};
pub use hash_slot::{HASH_SLOTS, HashSlot, SlotRange};
pub use info_fields::{InfoFields, InfoFieldsId, InfoFieldsLog, NodeSet};
pub use protocol::codec;
pub use protocol::command::{
    ClientType, ClusterFailover, Command, CommandKind, ExternalRequestId, Flags, PauseKind,
    PeerAction, SetSlot, Shutdown, UnblockReason, WriteEffect,
};
pub use protocol::config::{Config, ConfigSetting, Parameter, Persistence};
pub use protocol::config_values::{
    AppendFsync, DisklessLoad, OutputBufferLimits, SavePoints, parse_bytes,
};
pub use protocol::error::ErrorKind;
pub use protocol::message::{
    BusKind, BusMessage, Encoding, FailoverState, LinkState, Message, PacketId, ReplicationStatus,
    Reply, ReplyValuesRef, Request, RequestTag, Role, TopologyId, WriteId,
};
pub use protocol::shutdown_options::ShutdownOnSignal;
pub use redirect::{Redirect, RedirectKind};
pub use replication::{MessageId, Offset, ReplId, ReplOp, SnapshotId, StreamEntry};
pub use script::Script;
pub(crate) use server::ClientIndex;
pub use server::{
    BusDirection, BusInput, ClusterBusPackets, ClusterInfo, ClusterMember, ClusterSpec, ConnSlot,
    Effect, EventLoopTurn, HostClock, Input, MessagePayloads, Module, ModuleCallOutcome,
    ModuleContext, PrimaryLinkId, RandomSource, ReplicaInfo, ReplicationInfo, Server, Snapshots,
    StartMode,
};
pub use sync_slots::{MigrationFailure, MigrationStep, SyncSlots};
pub use topology::{ClusterSlotsReplies, TopologyRange};
pub use version::canonical_version;
pub use version::{
    BEHAVIOURS, BaseVersion, Behaviour, BehaviourRule, Binaries, BlockedClients, BroadcastPolicy,
    ClusterRules, CombinationError, CountedVoteRefusals, Demotion, DualChannelReply, ElectionDelay,
    EmptyReplStreamRule, ErrorWording, FailoverTarget, FailureReports, Gate, GossipChoice,
    InjectedDefect, LostElectionRule, PostponedUnblock, Promotion, PromotionCheck,
    RedirectDuringFailover, RedirectEpoch, RedirectInMulti, RedirectLoopGuard, RedisRules,
    Remedies, Remedy, RemedyTargetRule, ServerBuild, SnapshotReader, StalePacketRule,
    behaviour_named, binaries_missing, defect_named,
};

#[doc(hidden)]
pub use crate::compat::valkey::*;
