//! The properties of a failover. Code outside the catalogue reads these, and never a failover's name.

use rebound_engine::Duration;
use rebound_scenario::scenario::programs::requests::RequestStage;

/// The row of one failover in the catalogue.
#[derive(Copy, Clone, Debug)]
pub struct FailoverProperties {
    /// The fault, as the subject of a sentence.
    pub subject: &'static str,
    /// True if `test` runs it in each deployment that it fits.
    pub is_in_test: bool,
    pub in_drill: FailoverOffer,
    /// True if a reader could take its name for another fault, so that tables must describe it.
    pub is_ambiguous: bool,
    /// True if a program can ask for it with `--on-request`.
    pub is_on_request: bool,
    pub on_services: ServiceOffer,

    pub start: FailoverStart,
    /// The stages of a program's request at which it can begin, the most revealing first.
    pub stages: &'static [RequestStage],
    pub symptom: RequestSymptom,
    /// True if the servers are healthy again once they have noticed it, so that a short run will do.
    pub is_soon_over: bool,
    /// True if it also runs once before a program's first request.
    pub precedes_program: bool,

    pub stops: StoppedProcesses,
    /// True if it also disables a Sentinel, which must be one that the program uses.
    pub strikes_sentinel: bool,
    /// True if an operator or a service moves the primary on purpose.
    pub is_hand_over: bool,
    /// True if it stands for the operator's own procedure, which advice may change.
    pub follows_runbook: bool,
    /// True if the first primary takes over again, so that there are two promotions.
    pub fails_back: bool,
    /// True if it moves the request's slot, and so concerns two shards.
    pub moves_slot: bool,
    /// True if the servers return with another version.
    pub upgrades: bool,
    /// True if it only ends a connection, just before a reply.
    pub drops_reply: bool,
    /// True if the primary only stalls, so that a client could wait for it.
    pub is_brief_stall: bool,
    /// True if it is built to lose acknowledged writes, whatever the client does.
    pub loses_writes_on_purpose: bool,
    /// True if a successor continues a slot migration. A successor that is unaware of it accepts
    /// writes to keys that have already moved, so `MIGRATE` then fails with `BUSYKEY`.
    pub inherits_migration: bool,
    /// The time for which its fault rules out any service, whatever the deployment.
    pub imposed_outage: Duration,

    /// True if it shows nothing in a shard that has no replica.
    pub needs_replica: bool,
    /// True if it needs a primary without slots, which `test` adds to a cluster that has none.
    pub needs_empty_primary: bool,
    /// True if a restarted replica must need a full resync that it loads for [`super::LOAD_TIME`].
    pub needs_slow_resync: bool,
    pub addressing: NodeAddressing,
}

/// The selections of a command that run a failover.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub enum FailoverOffer {
    /// The command lacks it.
    Absent,
    /// Only its name selects it.
    ByName,
    /// `--drill all` runs it.
    Extended,
    /// `drill` also tests each fix with it, even if it is not selected.
    Default,
}

/// The managed services (`--platform`) that have a failover.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub enum ServiceOffer {
    None,
    All,
    Clusters,
    /// Clusters whose nodes announce host names.
    NamedClusters,
    /// Endpoints that can leave the connections to a demoted primary open. Plain servers lack it.
    KeepingConnections,
    /// Endpoints that go on serving during maintenance. Plain servers lack it.
    ServingInMaintenance,
}

/// The event at which `test` begins a failover.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub enum FailoverStart {
    AtRequest,
    /// A request that a replica serves. The fault strikes that replica.
    AtReplicaRequest,
    /// The user's own timeline has its times.
    OwnTimeline,
    /// There is no fault.
    Never,
}

/// The fate of the request at which a failover begins. A program usually has one error path for each,
/// and an earlier one more often has a mistake.
#[derive(Copy, Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum RequestSymptom {
    /// The primary dies, and the connection ends with it.
    Disconnect,
    /// The primary no longer answers.
    Silence,
    /// A node refuses or redirects it, unless it has already been executed.
    Refusal,
    /// Its slot moves.
    Migration,
    /// No other failover stands for this one.
    Unique,
    /// The failover hardly depends on the request.
    Indirect,
}

/// The processes that a failover stops.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub enum StoppedProcesses {
    None,
    /// One server, which stays down.
    OneForGood,
    /// The primary, which its platform may restart.
    Primary,
    /// The primary, which returns before anything notices that it was down.
    PrimaryBriefly,
    /// All on the primary's host.
    Host,
    /// All in the primary's zone.
    Zone,
    /// Each server in turn, with SIGTERM.
    EachInTurn,
    /// All at once, with SIGTERM.
    All,
    /// The primary, and most of the Sentinels or of the other primaries.
    MostVoters,
}

/// The way in which a program must know the nodes for a failover to show anything.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub enum NodeAddressing {
    Any,
    /// The nodes of each shard announce one host name.
    ShardNames,
    /// The program starts at names that follow the nodes to new addresses.
    FollowingNames,
}

impl FailoverProperties {
    /// Returns whether its only fault is one crash of the primary, which its platform may restart.
    pub fn is_single_crash(&self) -> bool {
        self.stops.is_crash_of_primary() && !self.fails_back
    }
}

impl StoppedProcesses {
    /// Returns whether only the primary's process stops, and may return.
    pub(crate) fn is_crash_of_primary(self) -> bool {
        matches!(self, Self::Primary | Self::PrimaryBriefly)
    }

    /// Returns whether machines lose power.
    pub fn is_host_loss(self) -> bool {
        matches!(self, Self::Host | Self::Zone)
    }

    /// Returns whether an orchestrator replaces every server.
    pub fn is_replacement(self) -> bool {
        matches!(self, Self::EachInTurn | Self::All)
    }
}
