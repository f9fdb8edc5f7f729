//! The row of each failover.

use rebound_engine::Duration;
use rebound_scenario::scenario::programs::requests::RequestStage::{
    AfterReply, BeforeExecution, BeforeReply,
};

use super::extended::MINORITY_TIME;
use super::properties::{
    FailoverOffer, FailoverProperties, FailoverStart, NodeAddressing, RequestSymptom, ServiceOffer,
    StoppedProcesses,
};
use super::{FailoverKind, LONG_FAULT};

impl FailoverKind {
    /// Returns its row in the catalogue.
    pub fn properties(self) -> &'static FailoverProperties {
        match self {
            Self::NoFault => &NO_FAULT,
            Self::Planned => &PLANNED,
            Self::PlannedFailover => &PLANNED_FAILOVER,
            Self::PlannedReadonly => &PLANNED_READONLY,
            Self::PlannedOnline => &PLANNED_ONLINE,
            Self::SlowHandOver => &SLOW_HAND_OVER,
            Self::Crash => &CRASH,
            Self::SilentHost => &SILENT_HOST,
            Self::SilentHostAndSentinel => &SILENT_HOST_AND_SENTINEL,
            Self::FrozenPrimary => &FROZEN_PRIMARY,
            Self::Partition => &PARTITION,
            Self::SplitBrain => &SPLIT_BRAIN,
            Self::LostReply => &LOST_REPLY,
            Self::Restart => &RESTART,
            Self::SlotMigration => &SLOT_MIGRATION,
            Self::RetiredNode => &RETIRED_NODE,
            Self::RollingRestart => &ROLLING_RESTART,
            Self::RollingUpgrade => &ROLLING_UPGRADE,
            Self::AllPodsRestart => &ALL_PODS_RESTART,
            Self::ZoneLoss => &ZONE_LOSS,
            Self::QuickRestart => &QUICK_RESTART,
            Self::LaggingReplica => &LAGGING_REPLICA,
            Self::LongOutage => &LONG_OUTAGE,
            Self::ClientPartition => &CLIENT_PARTITION,
            Self::ClosedConnection => &CLOSED_CONNECTION,
            Self::Failback => &FAILBACK,
            Self::MovedName => &MOVED_NAME,
            Self::ReplicaLoss => &REPLICA_LOSS,
            Self::FrozenSentinel => &FROZEN_SENTINEL,
            Self::SlowServer => &SLOW_SERVER,
            Self::LostMajority => &LOST_MAJORITY,
            Self::Drill => &DRILL,
            Self::CrashInMigration => &CRASH_IN_MIGRATION,
            Self::ScaleOut => &SCALE_OUT,
            Self::SourceFirstMigration => &SOURCE_FIRST_MIGRATION,
            Self::LoadingReplica => &LOADING_REPLICA,
        }
    }
}

/// The properties that a row does not state.
const USUAL: FailoverProperties = FailoverProperties {
    subject: "A failover",
    is_in_test: false,
    in_drill: FailoverOffer::Absent,
    is_ambiguous: false,
    is_on_request: true,
    // A service has no Sentinels, fails over before it restarts a node, and decides how long a
    // repair takes.
    on_services: ServiceOffer::None,
    start: FailoverStart::AtRequest,
    stages: &[BeforeExecution, BeforeReply, AfterReply],
    symptom: RequestSymptom::Indirect,
    is_soon_over: false,
    precedes_program: false,
    stops: StoppedProcesses::None,
    strikes_sentinel: false,
    is_hand_over: false,
    follows_runbook: false,
    fails_back: false,
    moves_slot: false,
    upgrades: false,
    drops_reply: false,
    is_brief_stall: false,
    loses_writes_on_purpose: false,
    inherits_migration: false,
    imposed_outage: Duration::ZERO,
    needs_replica: false,
    needs_empty_primary: false,
    needs_slow_resync: false,
    addressing: NodeAddressing::Any,
};

const NO_FAULT: FailoverProperties = FailoverProperties {
    subject: "A run without a fault",
    is_in_test: true,
    is_on_request: false,
    on_services: ServiceOffer::All,
    start: FailoverStart::Never,
    ..USUAL
};

const PLANNED: FailoverProperties = FailoverProperties {
    subject: "A planned failover",
    is_in_test: true,
    is_ambiguous: true,
    on_services: ServiceOffer::All,
    is_hand_over: true,
    symptom: RequestSymptom::Refusal,
    is_soon_over: true,
    ..USUAL
};

const PLANNED_FAILOVER: FailoverProperties = FailoverProperties {
    subject: "A planned failover",
    is_in_test: true,
    in_drill: FailoverOffer::Default,
    is_ambiguous: true,
    on_services: ServiceOffer::All,
    is_hand_over: true,
    follows_runbook: true,
    needs_replica: true,
    ..USUAL
};

const PLANNED_READONLY: FailoverProperties = FailoverProperties {
    subject: "Maintenance that keeps connections open",
    is_in_test: true,
    in_drill: FailoverOffer::Default,
    is_ambiguous: true,
    on_services: ServiceOffer::KeepingConnections,
    is_hand_over: true,
    symptom: RequestSymptom::Refusal,
    ..USUAL
};

const PLANNED_ONLINE: FailoverProperties = FailoverProperties {
    subject: "Maintenance that goes on serving",
    in_drill: FailoverOffer::Extended,
    is_ambiguous: true,
    on_services: ServiceOffer::ServingInMaintenance,
    ..USUAL
};

const SLOW_HAND_OVER: FailoverProperties = FailoverProperties {
    subject: "A slow hand-over",
    is_in_test: true,
    // The write pause holds the connections that are in use when a hand-over begins, so only a
    // newcomer meets the two replicas (Valkey issue 821).
    precedes_program: true,
    is_hand_over: true,
    symptom: RequestSymptom::Refusal,
    is_soon_over: true,
    ..USUAL
};

const CRASH: FailoverProperties = FailoverProperties {
    subject: "A crash of the primary",
    is_in_test: true,
    in_drill: FailoverOffer::Default,
    on_services: ServiceOffer::All,
    stages: &[AfterReply, BeforeReply, BeforeExecution],
    stops: StoppedProcesses::Primary,
    symptom: RequestSymptom::Disconnect,
    ..USUAL
};

const SILENT_HOST: FailoverProperties = FailoverProperties {
    subject: "Losing the primary's host",
    is_in_test: true,
    in_drill: FailoverOffer::Default,
    on_services: ServiceOffer::All,
    stops: StoppedProcesses::Host,
    symptom: RequestSymptom::Silence,
    ..USUAL
};

const SILENT_HOST_AND_SENTINEL: FailoverProperties = FailoverProperties {
    subject: "Losing the hosts of the primary and a Sentinel",
    is_in_test: true,
    stops: StoppedProcesses::Host,
    strikes_sentinel: true,
    symptom: RequestSymptom::Silence,
    ..USUAL
};

const FROZEN_PRIMARY: FailoverProperties = FailoverProperties {
    subject: "A frozen primary",
    is_in_test: true,
    on_services: ServiceOffer::All,
    symptom: RequestSymptom::Silence,
    ..USUAL
};

const PARTITION: FailoverProperties = FailoverProperties {
    subject: "A primary that no host reaches",
    is_in_test: true,
    is_ambiguous: true,
    // No source says what an endpoint does with a primary that returns.
    on_services: ServiceOffer::Clusters,
    symptom: RequestSymptom::Silence,
    ..USUAL
};

const SPLIT_BRAIN: FailoverProperties = FailoverProperties {
    subject: "A primary that is cut off",
    is_in_test: true,
    in_drill: FailoverOffer::Default,
    is_ambiguous: true,
    on_services: ServiceOffer::Clusters,
    needs_replica: true,
    ..USUAL
};

const LOST_REPLY: FailoverProperties = FailoverProperties {
    subject: "A lost reply",
    is_in_test: true,
    on_services: ServiceOffer::All,
    stages: &[BeforeReply],
    drops_reply: true,
    symptom: RequestSymptom::Unique,
    is_soon_over: true,
    ..USUAL
};

const RESTART: FailoverProperties = FailoverProperties {
    subject: "A restart of the primary",
    is_in_test: true,
    stops: StoppedProcesses::PrimaryBriefly,
    is_soon_over: true,
    ..USUAL
};

const SLOT_MIGRATION: FailoverProperties = FailoverProperties {
    subject: "A slot migration",
    is_in_test: true,
    is_ambiguous: true,
    on_services: ServiceOffer::All,
    moves_slot: true,
    symptom: RequestSymptom::Migration,
    is_soon_over: true,
    ..USUAL
};

const RETIRED_NODE: FailoverProperties = FailoverProperties {
    subject: "Retiring a primary",
    is_in_test: true,
    on_services: ServiceOffer::All,
    stops: StoppedProcesses::OneForGood,
    symptom: RequestSymptom::Refusal,
    is_soon_over: true,
    ..USUAL
};

const ROLLING_RESTART: FailoverProperties = FailoverProperties {
    subject: "A rolling restart",
    is_in_test: true,
    in_drill: FailoverOffer::Default,
    is_on_request: false,
    stops: StoppedProcesses::EachInTurn,
    follows_runbook: true,
    addressing: NodeAddressing::FollowingNames,
    ..USUAL
};

const ROLLING_UPGRADE: FailoverProperties = FailoverProperties {
    subject: "A rolling upgrade",
    in_drill: FailoverOffer::Default,
    stops: StoppedProcesses::EachInTurn,
    follows_runbook: true,
    upgrades: true,
    ..USUAL
};

const ALL_PODS_RESTART: FailoverProperties = FailoverProperties {
    subject: "A restart of all servers",
    is_in_test: true,
    in_drill: FailoverOffer::Default,
    is_on_request: false,
    stops: StoppedProcesses::All,
    ..USUAL
};

const ZONE_LOSS: FailoverProperties = FailoverProperties {
    subject: "Losing the primary's zone",
    in_drill: FailoverOffer::Default,
    on_services: ServiceOffer::All,
    stops: StoppedProcesses::Zone,
    ..USUAL
};

const QUICK_RESTART: FailoverProperties = FailoverProperties {
    subject: "A quick restart of the primary",
    in_drill: FailoverOffer::Default,
    stops: StoppedProcesses::PrimaryBriefly,
    ..USUAL
};

const LAGGING_REPLICA: FailoverProperties = FailoverProperties {
    subject: "A crash while replication lags",
    is_in_test: true,
    // No setting of the servers prevents this loss.
    in_drill: FailoverOffer::ByName,
    loses_writes_on_purpose: true,
    on_services: ServiceOffer::All,
    stops: StoppedProcesses::OneForGood,
    needs_replica: true,
    ..USUAL
};

const LONG_OUTAGE: FailoverProperties = FailoverProperties {
    subject: "A late replacement of the primary",
    is_in_test: true,
    stops: StoppedProcesses::OneForGood,
    symptom: RequestSymptom::Disconnect,
    imposed_outage: LONG_FAULT,
    ..USUAL
};

const CLIENT_PARTITION: FailoverProperties = FailoverProperties {
    subject: "Cutting off the clients",
    is_in_test: true,
    in_drill: FailoverOffer::Extended,
    on_services: ServiceOffer::All,
    imposed_outage: LONG_FAULT,
    ..USUAL
};

const CLOSED_CONNECTION: FailoverProperties = FailoverProperties {
    subject: "A closed connection",
    is_in_test: true,
    on_services: ServiceOffer::All,
    stages: &[BeforeReply],
    drops_reply: true,
    symptom: RequestSymptom::Unique,
    is_soon_over: true,
    ..USUAL
};

const FAILBACK: FailoverProperties = FailoverProperties {
    subject: "A failover with a failback",
    is_in_test: true,
    in_drill: FailoverOffer::Extended,
    on_services: ServiceOffer::Clusters,
    stops: StoppedProcesses::Primary,
    is_hand_over: true,
    fails_back: true,
    needs_replica: true,
    ..USUAL
};

const MOVED_NAME: FailoverProperties = FailoverProperties {
    subject: "A host name that moves",
    is_in_test: true,
    on_services: ServiceOffer::NamedClusters,
    addressing: NodeAddressing::ShardNames,
    symptom: RequestSymptom::Refusal,
    is_soon_over: true,
    ..USUAL
};

const REPLICA_LOSS: FailoverProperties = FailoverProperties {
    subject: "Losing a replica's host",
    is_in_test: true,
    on_services: ServiceOffer::All,
    start: FailoverStart::AtReplicaRequest,
    stops: StoppedProcesses::OneForGood,
    symptom: RequestSymptom::Unique,
    ..USUAL
};

const FROZEN_SENTINEL: FailoverProperties = FailoverProperties {
    subject: "A crash while a Sentinel is frozen",
    is_in_test: true,
    stops: StoppedProcesses::OneForGood,
    strikes_sentinel: true,
    symptom: RequestSymptom::Disconnect,
    ..USUAL
};

const SLOW_SERVER: FailoverProperties = FailoverProperties {
    subject: "A stall of the primary",
    is_in_test: true,
    on_services: ServiceOffer::All,
    is_brief_stall: true,
    is_soon_over: true,
    ..USUAL
};

const LOST_MAJORITY: FailoverProperties = FailoverProperties {
    subject: "Losing the primary and most voters",
    in_drill: FailoverOffer::Extended,
    stops: StoppedProcesses::MostVoters,
    imposed_outage: MINORITY_TIME,
    ..USUAL
};

const DRILL: FailoverProperties = FailoverProperties {
    subject: "The scenario's own timeline",
    is_in_test: true,
    is_ambiguous: true,
    is_on_request: false,
    on_services: ServiceOffer::All,
    start: FailoverStart::OwnTimeline,
    ..USUAL
};

const CRASH_IN_MIGRATION: FailoverProperties = FailoverProperties {
    subject: "A crash during a slot migration",
    is_in_test: true,
    is_on_request: false,
    on_services: ServiceOffer::All,
    stops: StoppedProcesses::OneForGood,
    moves_slot: true,
    inherits_migration: true,
    ..USUAL
};

const SCALE_OUT: FailoverProperties = FailoverProperties {
    subject: "A slot migration to a new node",
    is_in_test: true,
    is_ambiguous: true,
    is_on_request: false,
    on_services: ServiceOffer::All,
    moves_slot: true,
    needs_empty_primary: true,
    symptom: RequestSymptom::Migration,
    is_soon_over: true,
    ..USUAL
};

const SOURCE_FIRST_MIGRATION: FailoverProperties = FailoverProperties {
    subject: "A slot migration that ends at its source first",
    is_in_test: true,
    is_on_request: false,
    symptom: RequestSymptom::Migration,
    is_soon_over: true,
    moves_slot: true,
    ..USUAL
};

const LOADING_REPLICA: FailoverProperties = FailoverProperties {
    subject: "A replica that loads slowly",
    is_in_test: true,
    is_on_request: false,
    on_services: ServiceOffer::All,
    start: FailoverStart::AtReplicaRequest,
    symptom: RequestSymptom::Unique,
    needs_slow_resync: true,
    ..USUAL
};
