//! The checks: safety and liveness properties that are evaluated during a run.
//!
//! Each check subscribes to some kinds of trace events and processes them as a stream. [`Checks`]
//! dispatches the events, for simulated and real servers alike.

mod bounce;
mod chains;
mod chronicle;
mod connection_storm;
mod duplicate_write;
mod early_unblock;
mod elections;
mod error_surfaced;
mod failover_log;
mod freshness;
mod history;
mod linearizability;
mod listed;
mod lost_message;
mod lost_write;
mod no_primary;
mod orphaned_replica;
mod primaries;
mod redirects;
mod rush;
mod shards;
mod stale_read;
mod stale_redirect;
mod stuck_client;
#[cfg(test)]
mod testing;
mod thundering_herd;
mod topic;
mod two_in_one_epoch;
mod two_primaries;
mod undone_migration;
mod unvoted_election;
mod whereabouts;

pub use freshness::{Freshness, Stale};
pub use linearizability::RunHistory;
pub use primaries::Primaries;
pub use shards::Shard;
pub(crate) use topic::Topic;

use std::collections::BTreeMap;
use std::sync::Arc;

use self::bounce::Bounce;
use self::chains::Chains;
use self::chronicle::Chronicle;
use self::connection_storm::ConnectionStorm;
use self::duplicate_write::DuplicateWrite;
use self::early_unblock::EarlyUnblock;
use self::error_surfaced::ErrorSurfaced;
use self::failover_log::FailoverLog;
use self::linearizability::Linearizability;
use self::lost_message::LostMessage;
use self::lost_write::LostWrite;
use self::no_primary::NoPrimary;
use self::orphaned_replica::OrphanedReplica;
use self::stale_read::StaleRead;
use self::stale_redirect::StaleRedirect;
use self::stuck_client::StuckClient;
use self::thundering_herd::ThunderingHerd;
use self::topic::Topics;
use self::two_in_one_epoch::TwoInOneEpoch;
use self::two_primaries::TwoPrimaries;
use self::undone_migration::UndoneMigration;
use self::unvoted_election::UnvotedElection;
use crate::trace::Event;
use rebound_client::{ClientId, Depth, Waits};
use rebound_engine::Time;
use rebound_scenario::results::{
    Cause, CauseCount, Causes, ChainHop, CheckId, FailoverEvent, Finding,
};
use rebound_scenario::scenario::Plan;
use rebound_server::valkey::{CommandKind, Data, Dropped, NodeId};

/// A finding with typed fields, before it is formatted for a report.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Found {
    /// The cause, which also identifies the check.
    pub cause: Cause,
    /// The time of the violation.
    pub at: Time,
    /// The affected command: its client, its number and its kind.
    pub command: Option<(ClientId, u32, CommandKind)>,
    /// The affected client, if no particular command is.
    pub client: Option<ClientId>,
    /// The redirects that the command received.
    pub chain: Vec<ChainHop>,
    /// The explanation, in full sentences.
    pub why: String,
    /// The node that the finding is about.
    pub node: Option<NodeId>,
    /// The period that the finding covers.
    pub period: (Time, Time),
    /// The failover events of that period, filled in by [`Checks::take_found`].
    pub events: Vec<FailoverEvent>,
}

impl Found {
    /// Creates a finding that concerns no client.
    pub(crate) fn of_nodes(cause: Cause, at: Time, why: String) -> Found {
        Found {
            cause,
            at,
            command: None,
            client: None,
            chain: Vec::new(),
            why,
            node: None,
            period: (at, at),
            events: Vec::new(),
        }
    }

    /// Sets the node that the finding is about.
    fn about(self, node: impl Into<Option<NodeId>>) -> Found {
        let node = node.into();
        Found { node, ..self }
    }

    /// Sets the period that the finding covers.
    fn during(self, since: Time, until: Time) -> Found {
        let period = (since, until);
        Found { period, ..self }
    }

    /// Creates a finding that concerns a command.
    fn of_command(
        cause: Cause,
        at: Time,
        command: (ClientId, u32, CommandKind),
        why: String,
    ) -> Found {
        Found {
            command: Some(command),
            ..Found::of_nodes(cause, at, why)
        }
    }
}

/// The findings of a run: counts for each cause, and the first few in full.
#[derive(Debug)]
pub(crate) struct Findings {
    /// One entry per cause. A run has few causes, so a linear search is fine.
    alike: Vec<Alike>,
    /// The number of findings that are kept in full for each cause.
    kept: u64,
}

impl Default for Findings {
    fn default() -> Findings {
        Findings {
            alike: Vec::new(),
            kept: Finding::KEPT_PER_CAUSE,
        }
    }
}

/// The findings of one cause.
#[derive(Debug)]
struct Alike {
    cause: Cause,
    total: u64,
    /// The affected clients, one bit each.
    harmed: Vec<u64>,
    kept: Vec<Found>,
}

impl Findings {
    /// Counts a finding. Calls `found`, which formats it, only if it is kept.
    pub(crate) fn add(&mut self, cause: Cause, found: impl FnOnce() -> Found) {
        let kept = self.kept;
        let alike = self.alike(cause);
        alike.total += 1;
        if alike.total <= kept {
            alike.kept.push(found());
        }
    }

    /// Marks `client` as affected by `cause`.
    pub(crate) fn harmed(&mut self, cause: Cause, client: ClientId) {
        let all = &mut self.alike(cause).harmed;
        let (word, bit) = (client.0 as usize / 64, client.0 % 64);
        if all.len() <= word {
            all.resize(word + 1, 0);
        }
        all[word] |= 1 << bit;
    }

    fn alike(&mut self, cause: Cause) -> &mut Alike {
        let place = self.alike.iter().position(|alike| alike.cause == cause);
        let place = place.unwrap_or_else(|| {
            self.alike.push(Alike {
                cause,
                total: 0,
                harmed: Vec::new(),
                kept: Vec::new(),
            });
            self.alike.len() - 1
        });
        &mut self.alike[place]
    }

    fn of(&self, check: CheckId) -> impl Iterator<Item = &Alike> {
        let all = self.alike.iter();
        all.filter(move |alike| alike.cause.check() == check)
    }

    fn total(&self, check: CheckId) -> u64 {
        self.of(check).map(|alike| alike.total).sum()
    }

    /// Returns the number of distinct clients that a check's findings affect.
    fn clients(&self, check: CheckId) -> u64 {
        let mut all: Vec<u64> = Vec::new();
        for alike in self.of(check) {
            all.resize(all.len().max(alike.harmed.len()), 0);
            let words = all.iter_mut().zip(&alike.harmed);
            words.for_each(|(word, more)| *word |= more);
        }
        ones(&all)
    }

    fn causes(&self) -> Causes<CauseCount> {
        let mut causes = Causes::new();
        for alike in &self.alike {
            let check = alike.cause.check().name().to_owned();
            let of_check: &mut BTreeMap<_, _> = causes.entry(check).or_default();
            let count = CauseCount {
                findings: alike.total,
                clients: ones(&alike.harmed),
            };
            of_check.insert(alike.cause.name().to_owned(), count);
        }
        causes
    }

    /// Removes the kept findings, sorted by the severity of check and cause, then by time. The
    /// counts stay.
    fn take(&mut self) -> Vec<Found> {
        let kept = self.alike.iter_mut().map(|alike| &mut alike.kept);
        let mut kept: Vec<Found> = kept.flat_map(std::mem::take).collect();
        kept.sort_by_key(|found| (found.cause.check(), found.cause, found.at));
        kept
    }
}

fn ones(words: &[u64]) -> u64 {
    words.iter().map(|word| u64::from(word.count_ones())).sum()
}

/// A command that was still open when the run ended.
#[derive(Clone, Debug)]
pub struct Unfinished {
    /// Its client, its number and its kind.
    pub command: (ClientId, u32, CommandKind),
    /// The time at which it was issued.
    pub issued_at: Time,
    /// The event that it waits for, or `None` if it has ended since.
    pub waits: Option<Waits>,
    /// `waits` as a phrase that follows "it".
    pub reason: String,
}

/// The state of a node at the end of a run.
pub struct NodeAtEnd<'a> {
    /// Its dataset. For a dead process, the dataset at its death.
    pub data: &'a Data,
    /// The data that it discarded during the run.
    pub dropped: &'a [Dropped],
    /// `true` if it is a primary.
    pub is_primary: bool,
    /// `true` if its process is running.
    pub is_alive: bool,
}

/// The final state of a run, for the checks that judge it.
pub struct Ending<'a> {
    /// The time at which the run ended.
    pub at: Time,
    /// The time at which all faults healed.
    pub healed_at: Time,
    /// The nodes in order. Empty if their state cannot be inspected.
    pub nodes: Vec<NodeAtEnd<'a>>,
    /// The oldest unfinished command of each client that has one.
    pub unfinished: Vec<Unfinished>,
}

/// A check. One value is reused for all runs of a plan.
trait Check {
    /// The events that `observe` receives.
    const LISTENS: Topics;

    fn new(plan: &Arc<Plan>) -> Self;

    /// Returns whether the check can find anything in runs of `plan`.
    fn concerns(_plan: &Plan) -> bool {
        true
    }

    /// Processes an event. `shared` has seen it already.
    fn observe(&mut self, now: Time, event: &Event, known: &Known, findings: &mut Findings);

    /// Judges the final state of the run.
    fn end(&mut self, _ending: &Ending<'_>, _known: &Known, _findings: &mut Findings) {}

    /// Prepares for a new run.
    fn reset(&mut self);

    /// Returns the bytes of any state that grows with the length of the run.
    fn memory(&self) -> u64 {
        0
    }
}

/// State that several checks read, or that the report needs even if those checks are off.
struct Known {
    primaries: Primaries,
    chronicle: Chronicle,
    chains: Chains,
    failovers: FailoverLog,
}

impl Known {
    const LISTENS: Topics = Topics::of(&[Topic::Nodes, Topic::Control, Topic::Hop, Topic::Ended]);

    fn new(plan: &Plan) -> Known {
        Known {
            primaries: Primaries::new(plan),
            chronicle: Chronicle::default(),
            chains: Chains::new(plan),
            failovers: FailoverLog::new(plan),
        }
    }

    #[inline(always)]
    fn observe(&mut self, now: Time, event: &Event, topic: Topic) {
        match topic {
            Topic::Nodes => {
                self.primaries.observe(now, event);
                self.chronicle.observe(now, event);
                self.failovers.observe(now, event, &self.primaries);
            }
            Topic::Control => self.failovers.observe(now, event, &self.primaries),
            Topic::Hop | Topic::Ended => self.chains.observe(now, event),
            Topic::Delivered
            | Topic::Gate
            | Topic::Dialled
            | Topic::Issued
            | Topic::Element
            | Topic::Repeated
            | Topic::PubSub
            | Topic::Other => {}
        }
    }

    fn reset(&mut self) {
        self.primaries.reset();
        self.chronicle.reset();
        self.chains.reset();
        self.failovers.reset();
    }
}

/// Generates [`Checks`] from pairs of a `CheckConfig` field and a type named like its `CheckId`.
/// The dispatch is static, so each call site compiles only the checks that subscribe to its kind of
/// event.
macro_rules! checks {
    ($($field:ident: $Check:ident;)*) => {
        /// All checks of a run.
        pub struct Checks {
            $(
                /// `None` if the check is turned off.
                $field: Option<$Check>,
            )*
            known: Known,
            /// The union of all subscriptions.
            wanted: Topics,
            pub(crate) findings: Findings,
        }

        impl Checks {
            /// Creates the checks that `plan` enables. `judged` excludes those that the source of
            /// the events cannot support.
            pub fn new(plan: &Arc<Plan>, judged: impl Fn(CheckId) -> bool) -> Checks {
                let mut wanted = Known::LISTENS;
                $(
                    let enabled = plan.checks.$field.enabled
                        && judged(CheckId::$Check)
                        && $Check::concerns(plan);
                    let $field = enabled.then(|| $Check::new(plan));
                    if enabled {
                        wanted = wanted.and($Check::LISTENS);
                    }
                )*
                Checks {
                    $($field,)*
                    known: Known::new(plan),
                    wanted,
                    findings: Findings::default(),
                }
            }

            /// Like [`observe`](Self::observe), but specialized for a `topic` that is known at the
            /// call site.
            #[inline(always)]
            pub(crate) fn observe_about(&mut self, topic: Topic, now: Time, event: &Event) {
                self.known.observe(now, event, topic);
                $(if $Check::LISTENS.has(topic) && let Some(check) = &mut self.$field {
                    check.observe(now, event, &self.known, &mut self.findings);
                })*
            }

            /// Lets every check judge the final state of the run.
            pub fn end(&mut self, ending: &Ending<'_>) {
                self.known.chains.end();
                $(if let Some(check) = &mut self.$field {
                    check.end(ending, &self.known, &mut self.findings);
                })*
            }

            /// Returns the bytes that the checks use.
            pub(crate) fn memory(&self) -> u64 {
                let mut bytes = self.known.chains.memory()
                    + self.known.chronicle.memory()
                    + self.known.failovers.memory()
                    + self.known.primaries.shards().memory();
                $(if let Some(check) = &self.$field {
                    bytes += check.memory();
                })*
                bytes
            }

            /// Prepares for a new run.
            pub(crate) fn reset(&mut self) {
                $(if let Some(check) = &mut self.$field {
                    check.reset();
                })*
                self.known.reset();
                self.findings = Findings::default();
            }
        }

        /// Fails to compile if a `CheckId` has no check. The runner and undecided checks report
        /// `BudgetExceeded`, and the world reports `ServerCrash`.
        const _: fn(CheckId) = |check| match check {
            $(CheckId::$Check)|* | CheckId::BudgetExceeded | CheckId::ServerCrash => {}
        };
    };
}

checks! {
    bounce: Bounce;
    lost_write: LostWrite;
    duplicate_write: DuplicateWrite;
    two_primaries: TwoPrimaries;
    no_primary: NoPrimary;
    stuck_client: StuckClient;
    lost_message: LostMessage;
    undone_migration: UndoneMigration;
    two_in_one_epoch: TwoInOneEpoch;
    unvoted_election: UnvotedElection;
    error_surfaced: ErrorSurfaced;
    connection_storm: ConnectionStorm;
    stale_redirect: StaleRedirect;
    thundering_herd: ThunderingHerd;
    early_unblock: EarlyUnblock;
    stale_read: StaleRead;
    linearizability: Linearizability;
    orphaned_replica: OrphanedReplica;
}

impl Checks {
    /// Passes an event to the checks that subscribe to it.
    #[inline]
    pub fn observe(&mut self, now: Time, event: &Event) {
        let topic = Topic::of(event);
        if self.wants(topic) {
            self.observe_about(topic, now, event);
        }
    }

    /// Returns whether anything subscribes to `topic`.
    #[inline(always)]
    pub(crate) fn wants(&self, topic: Topic) -> bool {
        self.wanted.has(topic)
    }

    /// Prefetches for a client's next redirect.
    #[inline(always)]
    pub(crate) fn prefetch(&self, client: ClientId, depth: Depth) {
        self.known.chains.prefetch(client, depth);
    }

    /// Sets the number of findings that are kept in full for each cause, until the next run.
    pub(crate) fn keep(&mut self, findings: u64) {
        self.findings.kept = findings;
    }

    /// Returns the number of findings of `check`.
    pub fn total(&self, check: CheckId) -> u64 {
        self.findings.total(check)
    }

    /// Returns the number of clients that the findings of `check` affect. It is zero for checks of
    /// nodes.
    pub fn clients(&self, check: CheckId) -> u64 {
        self.findings.clients(check)
    }

    /// Returns the number of findings and of affected clients for each cause.
    pub fn causes(&self) -> Causes<CauseCount> {
        self.findings.causes()
    }

    /// Removes and returns the first few findings of each cause, the most severe check first.
    pub fn take_found(&mut self) -> Vec<Found> {
        let mut kept = self.findings.take();
        for found in &mut kept {
            found.events = self.known.failovers.explain(found, &self.known.primaries);
        }
        kept
    }

    /// Returns the number of hops and of bounces of each redirected command that is still open.
    pub(crate) fn open_chains(&self) -> impl Iterator<Item = (u32, u32)> {
        self.known.chains.open()
    }

    /// Returns the number of clients with a command that was redirected more often than allowed.
    pub(crate) fn flagged_clients(&self) -> u64 {
        self.known.chains.flagged()
    }
}
