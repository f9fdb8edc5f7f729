//! The checks: invariants and liveness properties watched during a run.
//!
//! Each says which records it listens to, looks at them as they come and keeps little. [`Checks`]
//! brings them the records, in the world and beside real servers alike.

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

/// Something that a check found, before it is put into words for a report.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Found {
    /// Why, in a word; it tells the check.
    pub cause: Cause,
    /// When.
    pub at: Time,
    /// Whose command, its number and what it is.
    pub command: Option<(ClientId, u32, CommandKind)>,
    /// A client without a particular command.
    pub client: Option<ClientId>,
    /// The redirects that it met.
    pub chain: Vec<ChainHop>,
    /// What happened and why.
    pub why: String,
    /// The node that the finding is about.
    pub node: Option<NodeId>,
    /// The period that the finding covers.
    pub period: (Time, Time),
    /// The failover events of that period, filled in by [`Checks::take_found`].
    pub events: Vec<FailoverEvent>,
}

impl Found {
    /// A finding that is about no client.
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

    /// A finding that is about a command.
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

/// What checks have found: how often, and the first few in words.
#[derive(Debug)]
pub(crate) struct Findings {
    /// By cause, of which a run has few.
    alike: Vec<Alike>,
    /// How many of one cause are kept.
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
    /// Whom they are about, one bit per client.
    harmed: Vec<u64>,
    kept: Vec<Found>,
}

impl Findings {
    /// Reports something. The words are asked for only if they are kept.
    pub(crate) fn add(&mut self, cause: Cause, found: impl FnOnce() -> Found) {
        let kept = self.kept;
        let alike = self.alike(cause);
        alike.total += 1;
        if alike.total <= kept {
            alike.kept.push(found());
        }
    }

    /// Notes that a finding of this cause is about this client, among others perhaps.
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

    /// The findings of a check, by cause.
    fn of(&self, check: CheckId) -> impl Iterator<Item = &Alike> {
        let all = self.alike.iter();
        all.filter(move |alike| alike.cause.check() == check)
    }

    /// How many findings a check has.
    fn total(&self, check: CheckId) -> u64 {
        self.of(check).map(|alike| alike.total).sum()
    }

    /// How many clients its findings are about.
    fn clients(&self, check: CheckId) -> u64 {
        let mut all: Vec<u64> = Vec::new();
        for alike in self.of(check) {
            all.resize(all.len().max(alike.harmed.len()), 0);
            let words = all.iter_mut().zip(&alike.harmed);
            words.for_each(|(word, more)| *word |= more);
        }
        ones(&all)
    }

    /// The causes of what was found.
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

    /// What was kept, the most important check's and cause's first, and each one's in order of time.
    /// The counts stay.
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

/// A command without an end when the run ended.
#[derive(Clone, Debug)]
pub struct Unfinished {
    /// Whose command, its number and what it is.
    pub command: (ClientId, u32, CommandKind),
    /// When it was issued.
    pub issued_at: Time,
    /// What it waits for; absent if it has ended since.
    pub waits: Option<Waits>,
    /// The same in words.
    pub reason: String,
}

/// A node when the run ended.
pub struct NodeAtEnd<'a> {
    /// Its data; of a dead process, what it had when it died.
    pub data: &'a Data,
    /// What it has had and lost.
    pub dropped: &'a [Dropped],
    /// Whether it is a primary.
    pub is_primary: bool,
    /// Whether its process exists.
    pub is_alive: bool,
}

/// How a run ended, for checks that look at the end.
pub struct Ending<'a> {
    /// When the run ended.
    pub at: Time,
    /// When everything healed.
    pub healed_at: Time,
    /// Each node; none where nobody can look into them.
    pub nodes: Vec<NodeAtEnd<'a>>,
    /// The oldest unfinished command of each client that has one.
    pub unfinished: Vec<Unfinished>,
}

/// A check of one run after another.
trait Check {
    /// The records that it looks at.
    const LISTENS: Topics;

    /// Of a plan's runs.
    fn new(plan: &Arc<Plan>) -> Self;

    /// Whether runs of this plan can have what it looks for.
    fn concerns(_plan: &Plan) -> bool {
        true
    }

    /// Takes note of a record. What is known has it already.
    fn observe(&mut self, now: Time, event: &Event, known: &Known, findings: &mut Findings);

    /// The run has ended.
    fn end(&mut self, _ending: &Ending<'_>, _known: &Known, _findings: &mut Findings) {}

    /// Prepares for a new run.
    fn reset(&mut self);

    /// Bytes that it takes, if it keeps more the longer a run is.
    fn memory(&self) -> u64 {
        0
    }
}

/// What several checks ask for, or a report counts even if no check does.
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

/// Lists the checks: the name of the field that configures one in `CheckConfig`, the check,
/// which is called as its id is. All that is done with every check is made from this list.
macro_rules! checks {
    ($($field:ident: $Check:ident;)*) => {
        /// All checks of a run.
        pub struct Checks {
            $(
                /// Absent if it is turned off.
                $field: Option<$Check>,
            )*
            known: Known,
            /// What at least one check looks at.
            wanted: Topics,
            /// What they have found so far.
            pub(crate) findings: Findings,
        }

        impl Checks {
            /// Those that a plan enables and that `judged` says can be judged where the records
            /// come from.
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

            /// [`observe`](Self::observe), compiled for the topic that the caller names.
            #[inline(always)]
            pub(crate) fn observe_about(&mut self, topic: Topic, now: Time, event: &Event) {
                self.known.observe(now, event, topic);
                $(if $Check::LISTENS.has(topic) && let Some(check) = &mut self.$field {
                    check.observe(now, event, &self.known, &mut self.findings);
                })*
            }

            /// The run has ended.
            pub fn end(&mut self, ending: &Ending<'_>) {
                self.known.chains.end();
                $(if let Some(check) = &mut self.$field {
                    check.end(ending, &self.known, &mut self.findings);
                })*
            }

            /// Bytes that they take.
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

        /// No id is without its check; `BudgetExceeded` is what a run says, or any check that
        /// cannot decide, and the world reports `ServerCrash`.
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
    /// Takes note of a record.
    #[inline]
    pub fn observe(&mut self, now: Time, event: &Event) {
        let topic = Topic::of(event);
        if self.wants(topic) {
            self.observe_about(topic, now, event);
        }
    }

    /// Whether anything looks at records of a topic.
    #[inline(always)]
    pub(crate) fn wants(&self, topic: Topic) -> bool {
        self.wanted.has(topic)
    }

    /// Prefetches for a client's next redirect.
    #[inline(always)]
    pub(crate) fn prefetch(&self, client: ClientId, depth: Depth) {
        self.known.chains.prefetch(client, depth);
    }

    /// Keeps this many findings of one cause, until the next run.
    pub(crate) fn keep(&mut self, findings: u64) {
        self.findings.kept = findings;
    }

    /// How many findings a check has.
    pub fn total(&self, check: CheckId) -> u64 {
        self.findings.total(check)
    }

    /// How many clients a check's findings are about; zero if they are about nodes.
    pub fn clients(&self, check: CheckId) -> u64 {
        self.findings.clients(check)
    }

    /// The causes of what was found, with how often and to how many clients.
    pub fn causes(&self) -> Causes<CauseCount> {
        self.findings.causes()
    }

    /// What was found, the first few of each cause, the most important check's first.
    pub fn take_found(&mut self) -> Vec<Found> {
        let mut kept = self.findings.take();
        for found in &mut kept {
            found.events = self.known.failovers.explain(found, &self.known.primaries);
        }
        kept
    }

    /// Redirects, and those that led back, of each command that has been redirected and has no
    /// end.
    pub(crate) fn open_chains(&self) -> impl Iterator<Item = (u32, u32)> {
        self.known.chains.open()
    }

    /// Clients with a command that was redirected more often than allowed.
    pub(crate) fn flagged_clients(&self) -> u64 {
        self.known.chains.flagged()
    }
}
