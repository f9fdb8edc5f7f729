//! Valkey primaries and replicas, standalone or in a cluster, as pure state machines.
//!
//! - `version` holds the rules that differ between versions, as data.
//! - `server` is the state machine that follows those rules.
//! - The other modules define its commands, messages, events and dataset.

mod address;
mod base;
mod behaviour;
mod binaries;
mod cluster_rules;
mod combination;
mod data;
mod defect;
mod dropped;
mod epoch;
mod expires;
mod gate;
mod hash_slot;
mod load_time;
mod lookup;
mod note;
mod particulars;
mod pause;
mod protocol;
mod redirect;
mod redis_rules;
mod remedy;
mod replication;
mod rule;
mod script;
mod server;
mod slot_set;
mod sync_slots;
mod topology;
mod version;

use protocol::{command, command as command_table, config, error, message};

pub use address::{Addr, AddressBook, AddressEntry, NodeId};
pub use base::Base;
pub use behaviour::{
    BEHAVIOURS, Behaviour, BlockedClients, ClientGuard, Demotion, DualChannelReply, EmptyStream,
    FailoverTarget, PostponedUnblock, Promotion, PromotionCheck, RedirectEpoch, RedirectInMulti,
    SnapshotReader, WhileInProgress, Wording,
};
pub use binaries::{Binaries, ServerBuild, binaries_missing};
pub use cluster_rules::{
    ClusterRules, CountedRefusals, ElectionDelay, FailureReports, GossipChoice, LostElection, News,
    StalePackets,
};
pub use combination::CombinationError;
pub use command::{
    CallId, ClientType, ClusterFailover, Command, PauseKind, Relation, SetSlot, Shutdown,
    UnblockReason,
};
pub use command_table::{CommandKind, Flags, Writes};
pub use config::{Config, Parameter, Persistence, Setting};
pub use data::{Data, ElementLog, Execution, Value};
pub use defect::Defect;
pub use dropped::{Dropped, Replaced};
pub use epoch::Epoch;
pub use error::ErrorKind;
pub use gate::Gate;
pub use hash_slot::{HASH_SLOTS, HashSlot, SlotRange};
pub use lookup::{behaviour_named, defect_named};
pub use message::{
    Belief, BusKind, BusMessage, Elements, Encoding, FailoverState, LinkState, Message, PacketId,
    Reply, Request, Role, Tag, TopologyId, WriteId,
};
pub use note::{
    CannotFailOver, Claim, ClusterEvent, ClusterHealth, ElectionReset, FailoverEnd, GateVerdict,
    LoadedFrom, ManualEnd, Note, ProcessEvent, Resync, VoteRefusal,
};
pub use particulars::{NodeSet, Particulars, ParticularsId, ParticularsLog};
pub use protocol::codec;
pub use redirect::{Redirect, RedirectKind};
pub use redis_rules::RedisRules;
pub use remedy::{Axis, Remedies, Remedy};
pub use replication::{MessageId, Offset, ReplId, ReplOp, SnapshotId, StreamEntry};
pub use rule::Rule;
pub use script::Script;
pub(crate) use server::Interests;
pub use server::{
    BusInput, Chance, Clock, ClusterMember, ClusterSpec, ClusterSurvey, ConnSlot, Effect, Input,
    LinkNo, Module, ModuleContext, Outcome, Packets, Payloads, ReplicaSurvey, ReplicationSurvey,
    Server, Snapshots, Start, Turn, Way,
};
pub use sync_slots::{MigrationFailure, MigrationStep, SyncSlots};
pub use topology::{Topologies, TopologyRange};
