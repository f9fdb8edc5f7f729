//! The checks: safety and liveness properties that are evaluated during a run.
//!
//! Each check subscribes to some kinds of trace events and processes them as a stream. [`Checks`]
//! dispatches the events, for simulated and real servers alike.

mod bounce;
mod chains;
mod connection_storm;
mod diverged_replica;
mod duplicate_write;
mod early_unblock;
mod elections;
mod error_surfaced;
mod event_kind;
mod false_quorum;
mod forwards;
mod history;
mod inconsistent_slots;
mod linearizability;
mod long_outage;
mod lost_message;
mod lost_write;
mod missing_redirect;
mod no_primary;
pub mod observed;
mod orphaned_replica;
mod overstated_wait;
mod owners;
mod primaries;
mod rate_window;
mod redirects;
mod role_log;
mod sentinel_disagreement;
mod shards;
mod stale_read;
mod stale_redirect;
mod stale_values;
mod stuck_client;
#[cfg(test)]
mod testing;
mod thundering_herd;
mod transactions;
mod two_in_one_epoch;
mod two_primaries;
mod undone_migration;
mod unvoted_election;
mod write_provenance;
mod writes_at_risk;

pub(crate) use event_kind::EventKind;
pub use linearizability::OperationHistorySink;
pub use primaries::PrimaryTracker;
pub use shards::Shard;
pub use stale_values::{DetectedStaleRead, StaleReadDetector};

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

use self::bounce::BounceCheck;
pub use self::chains::count_bounces;
use self::chains::{RedirectChain, RedirectChains};
use self::connection_storm::ConnectionStormCheck;
use self::diverged_replica::DivergedReplicaCheck;
use self::duplicate_write::DuplicateWriteCheck;
use self::early_unblock::EarlyUnblockCheck;
use self::error_surfaced::ErrorSurfacedCheck;
use self::event_kind::EventKinds;
use self::false_quorum::FalseQuorumCheck;
use self::inconsistent_slots::InconsistentSlotsCheck;
use self::linearizability::LinearizabilityCheck;
use self::long_outage::LongOutageCheck;
use self::lost_message::LostMessageCheck;
use self::lost_write::LostWriteCheck;
use self::missing_redirect::MissingRedirectCheck;
use self::no_primary::NoPrimaryCheck;
use self::orphaned_replica::OrphanedReplicaCheck;
use self::overstated_wait::OverstatedWaitCheck;
use self::role_log::RoleLog;
use self::sentinel_disagreement::SentinelDisagreementCheck;
use self::stale_read::StaleReadCheck;
use self::stale_redirect::StaleRedirectCheck;
use self::stuck_client::StuckClientCheck;
use self::thundering_herd::ThunderingHerdCheck;
use self::transactions::RedirectedTransactions;
use self::two_in_one_epoch::DuplicateConfigEpochCheck;
use self::two_primaries::TwoPrimariesCheck;
use self::undone_migration::UndoneMigrationCheck;
use self::unvoted_election::UnvotedElectionCheck;
use self::writes_at_risk::WritesAtRisk;
use crate::inspection::InspectedNodeState;
use crate::trace::{Event, LostWritesByTime, Record};
use rebound_client::{ClientId, WaitReason};
use rebound_diagnosis::diagnosis::owners::owner_of_cause;
use rebound_diagnosis::state::service::ServiceHistory;
use rebound_engine::Time;

use rebound_scenario::results::{
    BounceCounts, BouncedClient, Cause, CauseCount, Causes, CheckId, CommandFate, Finding,
    FindingDetail, HarmfulOutage, Owner, RedirectChainHop,
};
use rebound_scenario::scenario::Plan;
use rebound_server::valkey::{
    Addr, CommandKind, Dataset, DroppedWrites, NodeId, ProcessEvent, ServerEvent,
};

/// A finding with typed fields, before it is formatted for a report.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RawFinding {
    /// The cause, which also identifies the check.
    pub cause: Cause,
    /// The time of the violation.
    pub at: Time,
    /// The affected command: its client, its number and its kind.
    pub command: Option<(ClientId, u32, CommandKind)>,
    /// The affected client, if no particular command is.
    pub client: Option<ClientId>,
    /// The redirects that the command received.
    pub chain: Vec<RedirectChainHop>,
    /// The explanation, in full sentences.
    pub why: String,
    /// The node that the finding is about.
    pub node: Option<NodeId>,
    /// The period that the finding covers.
    pub period: (Time, Time),
    /// The facts that are more specific than the cause.
    pub details: Vec<FindingDetail>,
    /// The party that is responsible, filled in when the finding is counted.
    pub owner: Owner,
    /// The end of the command, if the finding is about one that may or may not have been served.
    pub fate: Option<CommandFate>,
}

impl RawFinding {
    /// Names only the client, if the command and its key had no part in the failure.
    #[must_use]
    pub fn without_command_if(mut self, is_stand_in: bool) -> RawFinding {
        if is_stand_in && let Some((client, ..)) = self.command.take() {
            self.client = Some(client);
        }
        self
    }

    /// Creates a finding that concerns no client.
    pub fn of_nodes(cause: Cause, at: Time, why: String) -> RawFinding {
        RawFinding {
            cause,
            at,
            command: None,
            client: None,
            chain: Vec::new(),
            why,
            node: None,
            period: (at, at),
            details: Vec::new(),
            owner: Owner::Unknown,
            fate: None,
        }
    }

    /// Adds facts that are more specific than the cause.
    pub(crate) fn with_details(
        mut self,
        details: impl IntoIterator<Item = FindingDetail>,
    ) -> RawFinding {
        self.details.extend(details);
        self
    }

    /// Sets the node that the finding is about.
    fn about_node(self, node: impl Into<Option<NodeId>>) -> RawFinding {
        let node = node.into();
        RawFinding { node, ..self }
    }

    /// Sets the period that the finding covers.
    fn during(self, since: Time, until: Time) -> RawFinding {
        let period = (since, until);
        RawFinding { period, ..self }
    }

    /// Creates a finding that concerns a command.
    pub fn of_command(
        cause: Cause,
        at: Time,
        command: (ClientId, u32, CommandKind),
        why: String,
    ) -> RawFinding {
        RawFinding {
            command: Some(command),
            ..RawFinding::of_nodes(cause, at, why)
        }
    }
}

/// The findings of a run: counts for each cause, and the first few in full.
#[derive(Clone, Debug)]
pub(crate) struct Findings {
    /// The latest report of [`Cause::MissingFile`], which replaces all findings when the run ends.
    pub(crate) missing_file: Option<String>,
    /// One entry per cause. A run has few causes, so a linear search is fine.
    by_cause: Vec<CauseFindings>,
    /// The number of findings that are kept in full for each cause.
    max_kept: u64,
    /// The checks whose findings are dropped, because the plan has them off.
    disabled: Vec<CheckId>,
    /// The times of all `lost-write` findings.
    pub(crate) lost_writes: LostWritesByTime,
    pub(crate) lost_writes_by_group: BTreeMap<usize, u64>,
    pub(crate) writes_at_risk: WritesAtRisk,
    /// The number of messages that subscribers missed, by the time of their publication.
    pub(crate) lost_messages: BTreeMap<Time, u64>,
    /// The causes that only some runs can show, and that this run was judged for.
    pub(crate) judged_causes: Vec<Cause>,
}

impl Default for Findings {
    fn default() -> Findings {
        Findings {
            missing_file: None,
            by_cause: Vec::new(),
            max_kept: Finding::KEPT_PER_CAUSE,
            disabled: Vec::new(),
            lost_writes: LostWritesByTime::default(),
            lost_writes_by_group: BTreeMap::new(),
            writes_at_risk: WritesAtRisk::default(),
            lost_messages: BTreeMap::new(),
            judged_causes: Vec::new(),
        }
    }
}

/// The findings of one cause.
#[derive(Clone, Debug)]
struct CauseFindings {
    cause: Cause,
    total: u64,
    /// The affected clients, one bit each.
    affected_clients: Vec<u64>,
    kept_findings: Vec<RawFinding>,
}

impl Findings {
    fn new(plan: &Plan) -> Findings {
        let is_disabled = |check: &CheckId| !plan.checks.is_enabled(*check);
        Findings {
            disabled: CheckId::ALL.into_iter().filter(is_disabled).collect(),
            ..Findings::default()
        }
    }

    fn clear(&mut self) {
        *self = Findings {
            disabled: std::mem::take(&mut self.disabled),
            ..Findings::default()
        };
    }

    fn is_disabled(&self, cause: Cause) -> bool {
        self.disabled.contains(&cause.check())
    }

    /// Counts a message that one subscriber missed. A finding stands for a whole subscription.
    fn count_lost_message(&mut self, published_at: Time) {
        if !self.disabled.contains(&CheckId::LostMessage) {
            *self.lost_messages.entry(published_at).or_default() += 1;
        }
    }

    /// Counts a finding whose cause decides its owner.
    pub(crate) fn add(&mut self, cause: Cause, found: impl FnOnce() -> RawFinding) {
        self.add_owned(cause, owner_of_cause(cause), found);
    }

    /// Counts a finding. Calls `found`, which formats it, only if it is kept.
    pub(crate) fn add_owned(
        &mut self,
        cause: Cause,
        owner: Owner,
        found: impl FnOnce() -> RawFinding,
    ) {
        self.add_with_fate(cause, owner, None, found);
    }

    /// Like [`add_owned`](Self::add_owned), for a finding whose harm depends on its command's end.
    fn add_with_fate(
        &mut self,
        cause: Cause,
        owner: Owner,
        fate: Option<CommandFate>,
        found: impl FnOnce() -> RawFinding,
    ) {
        if self.is_disabled(cause) {
            return;
        }
        let max_kept = self.max_kept;
        let by_cause = self.by_cause(cause);
        by_cause.total += 1;

        // The verdict for some owners and the main finding are read from the kept findings, so each
        // owner needs one, and so does each way in which its commands ended.
        let is_alike = |kept: &RawFinding| kept.owner == owner && kept.fate == fate;
        let is_first = || max_kept > 0 && !by_cause.kept_findings.iter().any(is_alike);
        if by_cause.total <= max_kept || is_first() {
            by_cause.kept_findings.push(RawFinding {
                owner,
                fate,
                ..found()
            });
        }
    }

    /// Marks `client` as affected by `cause`.
    pub(crate) fn mark_affected(&mut self, cause: Cause, client: ClientId) {
        if self.is_disabled(cause) {
            return;
        }
        let bitmap = &mut self.by_cause(cause).affected_clients;
        let word = client.0 as usize / 64;
        let bit = client.0 % 64;
        if bitmap.len() <= word {
            bitmap.resize(word + 1, 0);
        }
        bitmap[word] |= 1 << bit;
    }

    fn by_cause(&mut self, cause: Cause) -> &mut CauseFindings {
        let place = self
            .by_cause
            .iter()
            .position(|by_cause| by_cause.cause == cause);
        let place = place.unwrap_or_else(|| {
            self.by_cause.push(CauseFindings {
                cause,
                total: 0,
                affected_clients: Vec::new(),
                kept_findings: Vec::new(),
            });
            self.by_cause.len() - 1
        });
        &mut self.by_cause[place]
    }

    fn of_check(&self, check: CheckId) -> impl Iterator<Item = &CauseFindings> {
        let all = self.by_cause.iter();
        all.filter(move |by_cause| by_cause.cause.check() == check)
    }

    fn flags_run(&self) -> bool {
        let mut all = self.by_cause.iter();
        all.any(|found| found.total > 0 && !found.cause.check().is_inconclusive())
    }

    fn total_count(&self, check: CheckId) -> u64 {
        self.of_check(check).map(|by_cause| by_cause.total).sum()
    }

    /// Returns the number of distinct clients that a check's findings affect. It is zero for checks
    /// of nodes.
    pub(crate) fn affected_client_count(&self, check: CheckId) -> u64 {
        let mut all: Vec<u64> = Vec::new();
        for by_cause in self.of_check(check) {
            all.resize(all.len().max(by_cause.affected_clients.len()), 0);
            let words = all.iter_mut().zip(&by_cause.affected_clients);
            words.for_each(|(word, more)| *word |= more);
        }
        count_set_bits(&all)
    }

    /// Returns the number of findings and of affected clients for each cause.
    pub(crate) fn counts_by_cause(&self) -> Causes<CauseCount> {
        let mut causes = Causes::new();
        for by_cause in &self.by_cause {
            let check = by_cause.cause.check().name().to_owned();
            let of_check: &mut BTreeMap<_, _> = causes.entry(check).or_default();
            let count = CauseCount {
                findings: by_cause.total,
                clients: count_set_bits(&by_cause.affected_clients),
            };
            of_check.insert(by_cause.cause.name().to_owned(), count);
        }
        causes
    }

    /// Removes the kept findings, sorted by the severity of check and cause, then by time. The
    /// counts stay.
    fn take(&mut self) -> Vec<RawFinding> {
        let kept = self
            .by_cause
            .iter_mut()
            .map(|by_cause| &mut by_cause.kept_findings);
        let mut kept: Vec<_> = kept.flat_map(std::mem::take).collect();
        kept.sort_by_key(|found| (found.cause.check(), found.cause, found.at));
        kept
    }
}

fn count_set_bits(words: &[u64]) -> u64 {
    words.iter().map(|word| u64::from(word.count_ones())).sum()
}

/// A command that was still open when the run ended.
#[derive(Clone, Debug)]
pub struct UnfinishedCommand {
    /// Its client, its number and its kind.
    pub command: (ClientId, u32, CommandKind),
    /// The time at which it was issued.
    pub issued_at: Time,
    /// The event that it waits for, or `None` if it has ended since.
    pub waits: Option<WaitReason>,
    /// `waits` as a phrase that follows "it".
    pub reason: String,
}

/// The state of a node at the end of a run.
pub struct NodeAtEnd<'a> {
    /// Its dataset. For a dead process, the dataset at its death.
    pub data: &'a Dataset,
    /// The data that it discarded during the run.
    pub dropped: &'a [DroppedWrites],
    /// `true` if it is a primary.
    pub is_primary: bool,
    /// `true` if its process is running.
    pub is_alive: bool,
}

/// The final state of a run, for the checks that judge it.
pub struct RunEnd<'a> {
    /// The time at which the run ended.
    pub at: Time,
    /// The time at which all faults healed.
    pub healed_at: Time,
    /// The nodes in order. Empty if their state cannot be inspected.
    pub nodes: Vec<NodeAtEnd<'a>>,
    /// The oldest unfinished command of each client that has one.
    pub unfinished: Vec<UnfinishedCommand>,
}

/// A check. One value is reused for all runs of a plan.
trait Check: Default {
    /// The events that `observe` receives.
    const SUBSCRIPTIONS: EventKinds = EventKinds::of(&[]);

    fn new(_plan: &Plan) -> Self {
        Self::default()
    }

    /// Returns whether the check can find anything in runs of `plan`.
    fn applies_to(_plan: &Plan) -> bool {
        true
    }

    /// Processes an event. `state` has seen it already.
    fn observe(&mut self, _now: Time, _event: &Event, _state: &CheckState, _: &mut Findings) {}

    /// Judges the final state of the run.
    fn end(&mut self, _ending: &RunEnd<'_>, _state: &CheckState, _findings: &mut Findings) {}

    /// Prepares for a new run. A check with large buffers overrides this to reuse them.
    fn reset(&mut self, plan: &Plan) {
        *self = Self::new(plan);
    }

    /// Returns the bytes of any state that grows with the length of the run.
    fn memory(&self) -> u64 {
        0
    }
}

/// State that several checks read, or that the report needs even if those checks are off.
struct CheckState {
    plan: Arc<Plan>,
    service: ServiceHistory,
    primaries: PrimaryTracker,
    role_log: RoleLog,
    chains: RedirectChains,
    transactions: RedirectedTransactions,
    /// By node. The entries stay empty if the source of the events cannot inspect its nodes.
    inspections: Vec<InspectedNodeState>,
    /// The addresses that restarts have given to nodes, oldest first.
    moves: Vec<(Time, Addr, NodeId)>,
    /// The outages that are harms in themselves. They are known only at the end of the run.
    harmful_outages: Vec<HarmfulOutage>,
}

impl CheckState {
    const SUBSCRIPTIONS: EventKinds = EventKinds::of(&[
        EventKind::Nodes,
        EventKind::Control,
        EventKind::Process,
        EventKind::ErrorGate,
        EventKind::ForwardGate,
        EventKind::Hop,
        EventKind::Ended,
    ]);

    /// Returns the change by which `shard` lost its primary at exactly `at`. The primaries of several
    /// shards can die at the same instant.
    fn primary_lost_at(&self, at: Time, shard: usize) -> Option<&role_log::RoleLogEntry> {
        let is_member = |node| self.primaries.shards().shard_before(at, node) == shard;
        self.role_log.primary_lost_among(at, &is_member)
    }

    fn new(plan: &Arc<Plan>) -> CheckState {
        CheckState {
            plan: Arc::clone(plan),
            service: ServiceHistory::new(plan),
            primaries: PrimaryTracker::new(plan),
            role_log: RoleLog::default(),
            chains: RedirectChains::new(plan),
            transactions: RedirectedTransactions::default(),
            moves: Vec::new(),
            harmful_outages: Vec::new(),
            inspections: vec![InspectedNodeState::default(); plan.nodes.len()],
        }
    }

    /// Returns the last node to have had `address` by the time `at`.
    fn node_at(&self, address: Addr, at: Time) -> Option<NodeId> {
        let latest = self
            .moves
            .iter()
            .rfind(|(since, to, _)| *to == address && *since <= at);
        latest
            .map(|(.., node)| *node)
            .or(self.plan.addresses.node(address))
    }

    fn inspections(&self) -> impl Iterator<Item = (NodeId, &InspectedNodeState)> {
        (0..).map(NodeId).zip(&self.inspections)
    }

    /// Passes an event to each tracker that needs its kind.
    #[inline(always)]
    fn observe(&mut self, now: Time, event: &Event, kind: EventKind) {
        if matches!(
            kind,
            EventKind::Nodes | EventKind::Process | EventKind::Control | EventKind::ErrorGate
        ) {
            self.service.observe(&Record {
                at: now,
                event: *event,
            });
        }

        match kind {
            EventKind::Nodes => {
                if let Event::Node(node, ServerEvent::Process(ProcessEvent::Moves { to })) = *event
                {
                    self.moves.push((now, to, node));
                }
                self.primaries.observe(now, event);
                self.role_log.observe(now, event);
            }
            EventKind::Process => self.role_log.observe(now, event),
            EventKind::RedirectGate => self.transactions.on_redirect(&self.plan, event),
            EventKind::ForwardGate => self.chains.count_forward(&self.plan, event),
            EventKind::Hop => {
                self.chains.observe(now, event);
                self.transactions.on_progress(event);
            }
            EventKind::Ended => {
                self.chains.observe(now, event);
                self.transactions.on_progress(event);
                self.observe_outcome(now, event);
            }
            EventKind::Delivered
            | EventKind::Control
            | EventKind::Gate
            | EventKind::ErrorGate
            | EventKind::ReadOnlyGate
            | EventKind::Dialled
            | EventKind::ReadGate
            | EventKind::IssuedWrite
            | EventKind::Element
            | EventKind::Repeated
            | EventKind::PubSub
            | EventKind::Resync
            | EventKind::Other => {}
        }
    }

    fn reset(&mut self, plan: &Arc<Plan>) {
        self.service = ServiceHistory::new(plan);
        self.primaries = PrimaryTracker::new(plan);
        self.role_log = RoleLog::default();
        self.chains.reset();
        self.transactions = RedirectedTransactions::default();
        self.moves.clear();
        self.harmful_outages.clear();
        self.inspections.fill_with(InspectedNodeState::default);
    }
}

/// Generates [`Checks`] from each check's field name, `CheckId` variant and type.
/// The dispatch is static, so each call site compiles only the checks that subscribe to its kind of
/// event.
macro_rules! checks {
    ($($field:ident: $Id:ident, $Check:ident;)*) => {
        /// All checks of a run.
        pub struct Checks {
            $(
                /// `None` if the check is turned off.
                $field: Option<$Check>,
            )*
            state: CheckState,
            /// The union of all subscriptions.
            wanted: EventKinds,
            pub(crate) findings: Findings,
        }

        impl Checks {
            /// Creates the checks that `plan` enables. `judged` excludes those that the source of
            /// the events cannot support.
            pub fn new(plan: &Arc<Plan>, judged: impl Fn(CheckId) -> bool) -> Checks {
                let mut wanted = CheckState::SUBSCRIPTIONS;
                if RedirectedTransactions::can_occur(plan) {
                    wanted = wanted.union(EventKinds::of(&[EventKind::RedirectGate]));
                }
                $(
                    let enabled = plan.has_check(CheckId::$Id)
                        && judged(CheckId::$Id)
                        && $Check::applies_to(plan);
                    let $field = enabled.then(|| $Check::new(plan));
                    if enabled {
                        wanted = wanted.union($Check::SUBSCRIPTIONS);
                    }
                )*
                Checks {
                    $($field,)*
                    state: CheckState::new(plan),
                    wanted,
                    findings: Findings::new(plan),
                }
            }

            /// Like [`observe`](Self::observe), but specialized for a `kind` that is known at the
            /// call site.
            #[inline(always)]
            pub(crate) fn observe_kind(&mut self, kind: EventKind, now: Time, event: &Event) {
                self.state.observe(now, event, kind);
                $(if $Check::SUBSCRIPTIONS.has(kind) && let Some(check) = &mut self.$field {
                    check.observe(now, event, &self.state, &mut self.findings);
                })*
            }

            /// Lets every check judge the final state of the run.
            pub fn end(&mut self, ending: &RunEnd<'_>) {
                self.state.chains.end();
                self.state.observe_unfinished_loops(ending.at);
                self.state.add_observed_findings(&mut self.findings);
                $(if let Some(check) = &mut self.$field {
                    check.end(ending, &self.state, &mut self.findings);
                })*
            }

            /// Returns the bytes that the checks use.
            pub(crate) fn memory(&self) -> u64 {
                let mut bytes = self.state.chains.memory()
                    + self.state.role_log.memory()
                    + self.state.primaries.shards().memory();
                $(if let Some(check) = &self.$field {
                    bytes += check.memory();
                })*
                bytes
            }

            /// Prepares for a new run.
            pub(crate) fn reset(&mut self, plan: &Arc<Plan>) {
                $(if let Some(check) = &mut self.$field {
                    check.reset(plan);
                })*
                self.state.reset(plan);
                self.findings.clear();
            }
        }

        /// Fails to compile if the model should judge a `CheckId` that has no check. The runner and
        /// undecided checks report the inconclusive ones, and the world reports failed programs.
        const _: () = {
            let mut index = 0;
            while index < CheckId::ALL.len() {
                let check = CheckId::ALL[index];
                let is_listed = matches!(check, CheckId::ProgramFailed | $(CheckId::$Id)|*)
                    || check.is_inconclusive();
                assert!(is_listed || check.needs_real_servers(), "`checks!` lacks a check");
                index += 1;
            }
        };
    };
}

checks! {
    bounce: Bounce, BounceCheck;
    lost_write: LostWrite, LostWriteCheck;
    duplicate_write: DuplicateWrite, DuplicateWriteCheck;
    two_primaries: TwoPrimaries, TwoPrimariesCheck;
    no_primary: NoPrimary, NoPrimaryCheck;
    stuck_client: StuckClient, StuckClientCheck;
    lost_message: LostMessage, LostMessageCheck;
    undone_migration: UndoneMigration, UndoneMigrationCheck;
    two_in_one_epoch: TwoInOneEpoch, DuplicateConfigEpochCheck;
    unvoted_election: UnvotedElection, UnvotedElectionCheck;
    error_surfaced: ErrorSurfaced, ErrorSurfacedCheck;
    connection_storm: ConnectionStorm, ConnectionStormCheck;
    stale_redirect: StaleRedirect, StaleRedirectCheck;
    thundering_herd: ThunderingHerd, ThunderingHerdCheck;
    early_unblock: EarlyUnblock, EarlyUnblockCheck;
    stale_read: StaleRead, StaleReadCheck;
    linearizability: Linearizability, LinearizabilityCheck;
    orphaned_replica: OrphanedReplica, OrphanedReplicaCheck;
    false_quorum: FalseQuorum, FalseQuorumCheck;
    diverged_replica: DivergedReplica, DivergedReplicaCheck;
    overstated_wait: OverstatedWait, OverstatedWaitCheck;
    inconsistent_slots: InconsistentSlots, InconsistentSlotsCheck;
    missing_redirect: MissingRedirect, MissingRedirectCheck;
    sentinel_disagreement: SentinelDisagreement, SentinelDisagreementCheck;
    // This one asks whether the others have a finding, and so comes last.
    long_outage: LongOutage, LongOutageCheck;
}

impl Checks {
    pub(crate) fn service(&self) -> &ServiceHistory {
        &self.state.service
    }

    pub(crate) fn harmful_outages(&self) -> &[HarmfulOutage] {
        &self.state.harmful_outages
    }

    /// Sets the outages from which [`Checks::end`] takes its examples.
    pub(crate) fn set_harmful_outages(&mut self, outages: Vec<HarmfulOutage>) {
        self.state.harmful_outages = outages;
    }

    /// Passes an event to the checks that subscribe to it.
    #[inline]
    pub fn observe(&mut self, now: Time, event: &Event) {
        let kind = EventKind::of(event);
        if self.has_subscriber(kind) {
            self.observe_kind(kind, now, event);
        }
    }

    /// Returns whether anything subscribes to `kind`.
    #[inline]
    pub(crate) fn has_subscriber(&self, kind: EventKind) -> bool {
        self.wanted.has(kind)
    }

    /// Returns the open redirect chains of `client`.
    #[inline]
    pub(crate) fn chains_of(&self, client: ClientId) -> &VecDeque<RedirectChain> {
        &self.state.chains.open_chains[client.0 as usize]
    }

    /// Returns the facts about `node` that the checks will judge at the end of the run.
    pub(crate) fn inspected_state_mut(&mut self, node: NodeId) -> &mut InspectedNodeState {
        &mut self.state.inspections[usize::from(node.0)]
    }

    pub(crate) fn inspected_states(&self) -> &[InspectedNodeState] {
        &self.state.inspections
    }

    /// Sets the number of findings that are kept in full for each cause, until the next run.
    pub(crate) fn set_kept_findings(&mut self, findings: u64) {
        self.findings.max_kept = findings;
    }

    /// Replaces all findings with one that says `why` the run cannot be judged.
    pub(crate) fn replace_findings(&mut self, cause: Cause, why: String) {
        if self.findings.is_disabled(cause) {
            return;
        }
        let found = RawFinding::of_nodes(cause, Time::ZERO, why);
        self.findings.clear();
        self.findings.add(found.cause, || found);
    }

    /// Returns the number of findings of `check`.
    pub fn total(&self, check: CheckId) -> u64 {
        self.findings.total_count(check)
    }

    /// Removes and returns the first few findings of each cause, the most severe check first.
    pub fn take_findings(&mut self) -> Vec<RawFinding> {
        self.findings.take()
    }

    /// Returns the number of hops of each redirected command that is still open.
    pub(crate) fn open_chains(&self) -> impl Iterator<Item = u32> {
        self.state.chains.open()
    }

    /// Returns the number of clients with a command that was redirected more often than allowed.
    pub(crate) fn flagged_clients(&self) -> u64 {
        self.state.chains.flagged()
    }

    /// Returns the bounces of all commands, even if their check is off.
    pub(crate) fn bounces(&self) -> BounceCounts {
        self.state.chains.bounces.clone()
    }

    pub(crate) fn bounced_client_ids(&self) -> impl Iterator<Item = ClientId> {
        self.bounce.iter().flat_map(BounceCheck::client_ids)
    }

    /// Returns the clients that the `bounce` check has flagged, or `None` if it is off.
    pub(crate) fn bounced_clients(&self) -> Option<Vec<BouncedClient>> {
        Some(self.bounce.as_ref()?.bounced_clients(&self.state.plan))
    }
}
