//! Former names of public items, kept for API compatibility.

use rebound_engine::Time;

use crate::sentinel::{
    ConnSlot, InstanceId, SentinelEvent, SentinelHello, SentinelHelloId, SentinelHelloInterner,
};
use crate::valkey::{
    Behaviour, BehaviourRuleAccessor, Belief, CannotFailOver, ClusterSlotsEntry,
    ClusterSlotsReplies, ClusterSlotsReplyId, Config, ElectionReset, InjectedDefect,
    MgetValueTable, MigrationFailure, NodeId, Remedy, RemedyTargetRule, ReplId, ReplyValuesRef,
    Server, StableInfoFields, StableInfoFieldsId, StableInfoFieldsInterner, StoredValue,
    VoteRefusal,
};

pub mod valkey {
    pub use crate::valkey::StoredValue as Value;
    pub use crate::valkey::{
        AdvertisedSlotsAndEpoch as Claim, BaseVersion as Base, BehaviourRuleAccessor as Rule,
        BusDirection as Way, ClusterInfo as ClusterSurvey, ConfigSetting as Setting,
        Dataset as Data, DroppedWrites as Dropped, ErrorWording as Wording,
        ExternalCommandOutcome as Outcome, HostClock as Clock, ManualFailoverOutcome as ManualEnd,
        MembershipSubcommand as Relation, RandomSource as Chance, RemedyTargetRule as Axis,
        ReplicaInfo as ReplicaSurvey, ReplicationInfo as ReplicationSurvey,
        ReplicationStatus as Belief, RoleBroadcastTiming as News, ServerEvent as Note,
        ServerStartMode as Start, StableInfoFields as Particulars,
        StableInfoFieldsId as ParticularsId, StableInfoFieldsInterner as ParticularsLog,
        WriteEffect as Writes, WriteLossCause as Replaced,
    };
    pub use crate::valkey::{
        BehaviourNameError as CombinationError, BusLinkEvent as BusInput, BusPacketId as PacketId,
        ClientUnblockMode as UnblockReason, ClusterSlotsEntry as TopologyRange,
        ClusterSlotsReplyId as TopologyId, DatasetOrigin as LoadedFrom, DemotionTiming as Demotion,
        ElectionDelayRule as ElectionDelay, ExternalCommandContext as ModuleContext,
        ExternalCommandHandler as Module, FailoverRemedySet as Remedies,
        FailoverTargetRedirectRule as FailoverTarget, FailureReportCountRule as FailureReports,
        GossipSelectionRule as GossipChoice, HandOverDualChannelRule as DualChannelReply,
        InitialClusterLayout as ClusterSpec, LegacyRedisRules as RedisRules,
        PostponedUnblockRule as PostponedUnblock, PromotionRetryRule as Promotion,
        RdbDownloadMode as SnapshotReader, RdbSnapshotStore as Snapshots,
        RedirectEpochSupport as RedirectEpoch, ReplOffset as Offset,
        ReplStreamEntry as StreamEntry, ReportedClusterNode as ClusterMember,
        RoleChangeUnblockRule as BlockedClients, SyncSlotsSubcommand as SyncSlots,
    };
    pub use crate::valkey::{
        BusPacketStore as Packets, ClusterSlotsReplies as Topologies,
        EmptyReplStreamRule as EmptyStream, EventLoopTurn as Turn, ExternalRequestId as CallId,
        InjectedDefect as Defect, LostElectionRule as LostElection, MgetValueTable as ElementLog,
        PrimaryLinkId as LinkNo, RedirectDuringFailover as WhileInProgress,
        RedirectLoopGuard as ClientGuard, ReplyValuesRef as Elements, RequestTag as Tag,
        StalePacketRule as StalePackets, VoteRefusalCountRule as CountedRefusals,
        WriteDuplicateStatus as Execution,
    };
}

pub mod sentinel {
    pub use crate::sentinel::IncomingConnSlot as PeerSlot;
    pub use crate::sentinel::{
        FailoverMode as Way, InstanceId as Party, MonitoredInstanceInfo as Watched,
        SentinelEvent as Note, SentinelHelloInterner as Hellos, SentinelInfo as Survey,
        SentinelQuery as Query, SentinelRelease as Release, SentinelReply as Answer,
        SentinelTimers as Timers,
    };
    pub use crate::sentinel::{SentinelHello as Hello, SentinelHelloId as HelloId};
}

pub mod text {
    pub use crate::text::{escape as plain, is_unprintable as is_unseen, truncate as cut};
}

impl Behaviour {
    #[doc(hidden)]
    #[deprecated(note = "renamed to `compatible_remedies`")]
    pub fn open_to(&self) -> Vec<Remedy> {
        self.compatible_remedies()
    }
}

impl BehaviourRuleAccessor {
    #[doc(hidden)]
    #[deprecated(note = "renamed to `swap_in`")]
    pub fn of_other(&self, behaviour: &Behaviour, other: &Behaviour) -> &'static Behaviour {
        self.swap_in(behaviour, other)
    }
}

impl CannotFailOver {
    #[doc(hidden)]
    #[deprecated(note = "renamed to `describe`")]
    pub fn in_words(self) -> &'static str {
        self.describe()
    }
}

impl ConnSlot {
    #[doc(hidden)]
    #[deprecated(note = "renamed to `instance`")]
    pub const fn who(self) -> InstanceId {
        self.instance()
    }
}

impl InjectedDefect {
    #[doc(hidden)]
    #[deprecated(note = "renamed to `description`")]
    pub fn what(self) -> &'static str {
        self.description()
    }
}

impl ElectionReset {
    #[doc(hidden)]
    #[deprecated(note = "renamed to `describe`")]
    pub fn in_words(self) -> &'static str {
        self.describe()
    }
}

impl MgetValueTable {
    #[doc(hidden)]
    #[deprecated(note = "renamed to `store`")]
    pub fn keep(&mut self, values: impl Iterator<Item = StoredValue>) -> ReplyValuesRef {
        self.store(values)
    }
}

impl SentinelHelloInterner {
    #[doc(hidden)]
    #[deprecated(note = "renamed to `intern`")]
    pub fn keep(&mut self, hello: SentinelHello) -> SentinelHelloId {
        self.intern(hello)
    }
}

impl StableInfoFieldsInterner {
    #[doc(hidden)]
    #[deprecated(note = "renamed to `intern`")]
    pub fn keep(&mut self, fields: StableInfoFields) -> StableInfoFieldsId {
        self.intern(fields)
    }
}

impl MigrationFailure {
    #[doc(hidden)]
    #[deprecated(note = "renamed to `describe`")]
    pub fn in_words(self) -> &'static str {
        self.describe()
    }
}

impl RemedyTargetRule {
    #[doc(hidden)]
    #[deprecated(note = "renamed to `description`")]
    pub const fn words(self) -> &'static str {
        self.description()
    }
}

impl ReplId {
    #[doc(hidden)]
    #[deprecated(note = "renamed to `new`")]
    pub fn made(node: NodeId, number: u32) -> ReplId {
        ReplId::new(node, number)
    }
}

impl SentinelEvent {
    #[doc(hidden)]
    #[deprecated(note = "renamed to `is_process_event`")]
    pub const fn is_of_process(self) -> bool {
        self.is_process_event()
    }
}

impl Server {
    #[doc(hidden)]
    #[deprecated(note = "renamed to `replication_status`")]
    pub fn belief(&self) -> Belief {
        self.replication_status()
    }

    #[doc(hidden)]
    #[deprecated(note = "renamed to `canonicalize`")]
    pub fn forget_the_past(&mut self, now: Time, config: &Config) {
        self.canonicalize(now, config)
    }
}

impl ClusterSlotsReplies {
    #[doc(hidden)]
    #[deprecated(note = "renamed to `intern`")]
    pub fn keep(&mut self, ranges: Vec<ClusterSlotsEntry>) -> ClusterSlotsReplyId {
        self.intern(ranges)
    }
}

impl VoteRefusal {
    #[doc(hidden)]
    #[deprecated(note = "renamed to `describe`")]
    pub fn in_words(self) -> &'static str {
        self.describe()
    }
}
