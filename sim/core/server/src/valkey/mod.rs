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
mod key_writes;
mod load_time;
mod migrate;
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
pub use data::{Dataset, MgetValueTable, StoredValue, WriteDuplicateStatus};
pub use dropped::{DroppedWrites, WriteLossCause};
pub use epoch::Epoch;
pub use event::{
    AdvertisedSlotsAndEpoch, CannotFailOver, ClusterEvent, ClusterHealth, DatasetOrigin,
    ElectionReset, FailoverEnd, GateVerdict, ManualFailoverOutcome, ProcessEvent, Resync,
    ServerEvent, VoteRefusal,
};
pub use hash_slot::{HASH_SLOTS, HashSlot, SlotRange};
pub use info_fields::{NodeSet, StableInfoFields, StableInfoFieldsId, StableInfoFieldsInterner};
pub use migrate::{KeyDumpId, KeyList, MigrateArguments, MigrateError};
pub use protocol::codec;
pub use protocol::command::{
    ClientType, ClientUnblockMode, ClusterFailover, Command, CommandKind, ExternalRequestId, Flags,
    MembershipSubcommand, PauseKind, SetSlot, Shutdown, WriteEffect,
};
pub use protocol::config::{Config, ConfigSetting, Parameter, Persistence};
pub use protocol::config_values::{
    AppendFsync, DisklessLoad, OutputBufferLimits, SavePointList, parse_bytes,
};
pub use protocol::error::ErrorKind;
pub use protocol::message::{
    BusKind, BusMessage, BusPacketId, ClusterSlotsReplyId, Encoding, FailoverState, LinkState,
    Message, ReplicationStatus, Reply, ReplyValuesRef, Request, RequestTag, Role, WriteId,
};
pub use protocol::shutdown_options::ShutdownOnSignal;
pub use redirect::{Redirect, RedirectKind};
pub use replication::{MessageId, ReplId, ReplOffset, ReplOp, ReplStreamEntry, SnapshotId};
pub use script::Script;
pub(crate) use server::ClientsByKeyOrChannel;
pub use server::{
    BusDirection, BusLinkEvent, BusPacketStore, ClusterInfo, ConnSlot, Effect, EventLoopTurn,
    ExternalCommandContext, ExternalCommandHandler, ExternalCommandOutcome, HostClock,
    InitialClusterLayout, Input, MessagePayloadStore, PrimaryLinkId, RandomSource,
    RdbSnapshotStore, ReplicaInfo, ReplicationInfo, ReportedClusterNode, Server, ServerStartMode,
};
pub use sync_slots::{MigrationFailure, MigrationStep, SyncSlotsSubcommand};
pub use topology::{ClusterSlotsEntry, ClusterSlotsReplies};
pub use version::Architecture;
pub use version::canonical_version;
pub use version::{
    Base, Behaviour, ClusterRules, DemotionTiming, ElectionDelayRule, EmptyReplStreamRule,
    ErrorWording, FailoverRemedySet, FailoverTargetRedirectRule, FailureReportCountRule, Gate,
    GossipSelectionRule, HandOverDualChannelRule, InjectedDefect, LegacyRedisRules,
    OpaqueServerBinaries, PostponedUnblockRule, PromotionCheck, PromotionRetryRule,
    RdbDownloadMode, RedirectEpochSupport, RedirectInMulti, RedirectLoopGuard, Remedy,
    RemedyTargetRule, RoleBroadcastTiming, RoleChangeUnblockRule, ServerBuild, StalePacketRule,
    VersionNameError, VersionRuleAccessor, binaries_missing, defect_named, version_named,
};
pub use version::{
    FORMER_PATCHES, FailoverAbortPolicy, KNOWN_DEFECTS, KnownDefect, RULE_CHANGES, Release,
    RuleChange, SHIPPED_REMEDIES, ServerRelease, releases, stored_version_name, versions,
    with_patch,
};
pub use version::{
    HandOverRule, RuleAccess, RuleAction, RuleCase, RuleClients, RuleMoment, RuleResponse,
    RuleSelector, RuleUse,
};
pub use version::{is_newer_than_model, nearest_version, substitution_warning};
