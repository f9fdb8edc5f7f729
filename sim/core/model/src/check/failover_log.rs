//! A log of failovers, from which each finding gets the events that explain it.
//!
//! Events are grouped into episodes. An episode belongs to one shard and starts with a trigger,
//! such as an operator command or the death of a primary. It lasts until the first trigger after a
//! promotion.

use rebound_engine::{Duration, Time, memory};

use crate::check::RawFinding;
use crate::check::primaries::{NodeRoleOrDown, PrimaryTracker};
use crate::check::shards::Shard;
use crate::trace::Event;
use rebound_scenario::results::{Cause, CheckId, FailoverEvent, FailoverEventKind as Kind};
use rebound_scenario::scenario::Plan;
use rebound_server::sentinel::{InstanceId, SentinelEvent};
use rebound_server::valkey::{
    ClusterEvent, CommandKind, FailoverEnd, ManualFailoverOutcome, NodeId, Reply, Role, ServerEvent,
};

/// The most events that one finding names.
const MAX_EVENTS: usize = 7;

/// The time after a completed failover during which a finding without a node is attributed to it.
const AFTERMATH: Duration = Duration::secs(10);

struct ShardFailoverEvents {
    shard: Shard,
    events: Vec<FailoverEvent>,
}

impl ShardFailoverEvents {
    fn start(&self) -> Time {
        self.events[0].at
    }

    fn end(&self) -> Time {
        self.events[self.events.len() - 1].at
    }

    fn promoted_before(&self, time: Time) -> bool {
        let mut events = self.events.iter();
        events.any(|event| event.kind == Kind::Promoted && event.at < time)
    }

    /// Adds `event` to the episode, unless an earlier one already says as much.
    fn add(&mut self, event: FailoverEvent) {
        // Every Sentinel and every cluster node reports the same failure. The first report counts.
        let is_repeat = |earlier: &FailoverEvent| {
            earlier.node == event.node
                && match (earlier.kind, event.kind) {
                    (Kind::Sentinel(_, earlier), Kind::Sentinel(_, later)) => earlier == later,
                    (Kind::MarkedFailed(_), Kind::MarkedFailed(_)) => true,
                    (earlier, later) => earlier == later,
                }
        };
        if self.events.iter().any(is_repeat) {
            return;
        }

        // `+odown` replaces the `+sdown` that led to it. Once a quorum has agreed or a failover has
        // begun, a further `+sdown` or attempt adds nothing.
        let is = |event: &FailoverEvent, wanted: SentinelEvent| -> bool {
            matches!(event.kind, Kind::Sentinel(_, what) if what == wanted)
        };
        let is_logged = |wanted| self.events.iter().any(|event| is(event, wanted));
        if is(&event, SentinelEvent::ObjectivelyDown) {
            self.events.retain(|event| !is(event, SentinelEvent::Down));
        } else if is(&event, SentinelEvent::Down) || is(&event, SentinelEvent::TryFailover) {
            let has_progressed =
                is_logged(SentinelEvent::ObjectivelyDown) || is_logged(SentinelEvent::TryFailover);
            if has_progressed {
                return;
            }
        }

        // A command's reply is traced after its effects, at the same instant.
        let position = if matches!(event.kind, Kind::Command(_)) {
            self.events.partition_point(|earlier| earlier.at < event.at)
        } else {
            self.events.len()
        };
        self.events.insert(position, event);
    }
}

/// The failovers of one run.
pub(super) struct FailoverLog {
    episodes: Vec<ShardFailoverEvents>,
    /// The role that each node reported last, even if it has died since.
    roles: Vec<Option<Role>>,
    /// The primary that Sentinel monitors.
    monitored_primary: Option<NodeId>,
    /// The node that has just aborted its failover. The reply to `FAILOVER ABORT` looks like that
    /// to `FAILOVER`.
    aborting_node: Option<NodeId>,
}

impl FailoverLog {
    pub(super) fn new(plan: &Plan) -> FailoverLog {
        let monitored = plan.sentinel.as_ref().map(|sentinel| sentinel.primary);
        FailoverLog {
            episodes: Vec::new(),
            roles: vec![None; plan.nodes.len()],

            monitored_primary: monitored,
            aborting_node: None,
        }
    }

    /// Returns the bytes that the log takes.
    pub(super) fn memory(&self) -> u64 {
        let events = self.episodes.iter().map(|episode| episode.events.len());
        memory::of_list::<FailoverEvent>(events.sum())
    }

    #[inline(never)]
    pub(super) fn observe(&mut self, at: Time, event: &Event, primaries: &PrimaryTracker) {
        let Some((node, kind)) = self.classify(event) else {
            return;
        };
        // Sentinel marks a demoted primary down. That continues the episode that demoted it.
        let is_trigger = is_trigger(kind)
            && !(matches!(kind, Kind::Sentinel(..))
                && primaries.status_of(node) == NodeRoleOrDown::Replica);
        let shard = primaries.shards().shard_of(node);
        let event = FailoverEvent::new(at, node, kind);
        match self.episodes.iter_mut().rfind(|last| last.shard == shard) {
            Some(last) if !(is_trigger && last.promoted_before(at)) => last.add(event),
            // A late report of a failure that has been handled explains nothing.
            Some(last) if is_late_report(last, event) => {}
            Some(_) | None => self.episodes.push(ShardFailoverEvents {
                shard,
                events: vec![event],
            }),
        }
    }

    fn role(&self, node: NodeId) -> Option<Role> {
        self.roles[usize::from(node.0)]
    }

    /// Returns the node and the kind of `event`, if it is a step of a failover.
    fn classify(&mut self, event: &Event) -> Option<(NodeId, Kind)> {
        if let Some((node, NodeRoleOrDown::Gone)) = NodeRoleOrDown::from_event(event) {
            return (self.role(node) == Some(Role::Primary)).then_some((node, Kind::Died));
        }

        match *event {
            Event::Node(node, ServerEvent::Role { role, primary, .. }) => {
                // A node's first role event only gives its initial role.
                match (self.roles[usize::from(node.0)].replace(role)?, role) {
                    (Role::Replica, Role::Primary) => Some((node, Kind::Promoted)),
                    (Role::Primary, Role::Replica) => Some((node, Kind::Demoted(primary))),
                    (Role::Primary, Role::Primary) | (Role::Replica, Role::Replica) => None,
                }
            }
            Event::Node(node, ServerEvent::Operator { command, reply, .. }) => {
                // The reply to `FAILOVER ABORT` follows the failover's end, and starts nothing.
                let was_abort = self.aborting_node.take() == Some(node);
                let changes_roles = command == CommandKind::ReplicaOf
                    || (command == CommandKind::Failover && !was_abort);
                (changes_roles && reply == Reply::Ok).then_some((node, Kind::Command(command)))
            }
            Event::Node(node, ServerEvent::Failover { how, .. }) => {
                self.aborting_node = (how == FailoverEnd::Aborted).then_some(node);
                self.aborting_node.map(|node| (node, Kind::FailoverAborted))
            }
            Event::Node(node, ServerEvent::Cluster(what)) => self.classify_cluster(node, what),
            Event::Sentinel {
                by,
                what,
                about: InstanceId::Node(node),
                ..
            } => {
                if what == SentinelEvent::SwitchPrimary {
                    self.monitored_primary = Some(node);
                }

                let is_primary_down =
                    what == SentinelEvent::Down && self.monitored_primary == Some(node);
                let is_relevant = is_primary_down
                    || what.aborts_failover()
                    || matches!(
                        what,
                        SentinelEvent::ObjectivelyDown
                            | SentinelEvent::TryFailover
                            | SentinelEvent::Selected
                            | SentinelEvent::ConvertToReplica
                            | SentinelEvent::Reset
                            | SentinelEvent::Removed
                    );
                is_relevant.then_some((node, Kind::Sentinel(by, what)))
            }
            Event::Node(..)
            | Event::Sentinel { .. }
            | Event::Net(_)
            | Event::Client(..)
            | Event::Fault { .. } => None,
        }
    }

    #[expect(
        clippy::wildcard_enum_match_arm,
        reason = "few cluster events decide a failover"
    )]
    fn classify_cluster(&self, node: NodeId, what: ClusterEvent) -> Option<(NodeId, Kind)> {
        let is_replica = self.role(node) == Some(Role::Replica);
        match what {
            ClusterEvent::Failed { peer } if self.role(peer) == Some(Role::Primary) => {
                Some((peer, Kind::MarkedFailed(node)))
            }
            ClusterEvent::ManualFailoverStarted { replica } if replica == node => {
                Some((node, Kind::ManualFailover))
            }
            ClusterEvent::ManualFailoverEnded {
                how: ManualFailoverOutcome::TimedOut,
            } if is_replica => Some((node, Kind::ManualFailoverTimedOut)),
            ClusterEvent::ElectionWon { epoch } => Some((node, Kind::ElectionWon(epoch))),
            ClusterEvent::EpochTaken { epoch, .. } if is_replica => {
                Some((node, Kind::Takeover(epoch)))
            }
            _ => None,
        }
    }

    /// Returns the events that explain `found`, in order of time.
    pub(super) fn explain(
        &self,
        found: &RawFinding,
        primaries: &PrimaryTracker,
    ) -> Vec<FailoverEvent> {
        let check = found.cause.check();
        if matches!(
            check,
            CheckId::BudgetExceeded
                | CheckId::NotSimulated
                | CheckId::NotJudged
                | CheckId::TwoInOneEpoch
                | CheckId::UnvotedElection
                | CheckId::UndoneMigration
        ) {
            return Vec::new();
        }

        // A node redirects to other shards, and reports their failures as CLUSTERDOWN.
        let spans_shards = check == CheckId::Bounce
            || matches!(
                found.cause,
                Cause::ClusterDown | Cause::Error("CLUSTERDOWN")
            );
        let node = if spans_shards { None } else { found.node };
        let shard = node.map(|node| primaries.shards().shard_before(found.period.1, node));
        let mut events = self.events_during(shard, found.period);

        // The other checks describe the changes of role in their own words.
        if check != CheckId::ErrorSurfaced {
            events.retain(|event| !is_role_change(event.kind));
            if events
                .iter()
                .all(|event| matches!(event.kind, Kind::Command(_) | Kind::FailoverAborted))
            {
                return Vec::new();
            }
        }
        // `no-primary` gives its own account of the elections.
        if check == CheckId::NoPrimary {
            events.retain(|event| !matches!(event.kind, Kind::ElectionWon(_)));
        }

        events.sort_by_key(|event| event.at);
        // Changes of role are dropped first, except for those of the finding's own node.
        while events.len() > MAX_EVENTS {
            let is_minor =
                |event: &FailoverEvent| is_role_change(event.kind) && Some(event.node) != node;
            let last_minor = events.iter().rposition(is_minor);
            events.remove(last_minor.unwrap_or(events.len() - 1));
        }
        events
    }

    /// Returns the episodes of `shard`, or of all shards, that started in a period or led up to it.
    fn events_during(
        &self,
        shard: Option<Shard>,
        (since, until): (Time, Time),
    ) -> Vec<FailoverEvent> {
        let mut events = Vec::new();
        let mut finished_shards = Vec::new();
        for episode in self.episodes.iter().rev() {
            if episode.start() > until
                || shard.is_some_and(|shard| shard != episode.shard)
                || finished_shards.contains(&episode.shard)
            {
                continue;
            }
            if episode.start() <= since {
                finished_shards.push(episode.shard);
                let is_over = episode.promoted_before(since) && episode.end() + AFTERMATH < since;
                if is_over && shard.is_none() {
                    continue;
                }
            }
            let in_time = |event: &&FailoverEvent| event.at <= until;
            events.splice(0..0, episode.events.iter().filter(in_time).copied());
        }
        events
    }
}

fn is_role_change(kind: Kind) -> bool {
    matches!(kind, Kind::Died | Kind::Promoted | Kind::Demoted(_))
}

fn is_trigger(kind: Kind) -> bool {
    matches!(
        kind,
        Kind::Command(CommandKind::Failover | CommandKind::ReplicaOf)
            | Kind::Died
            | Kind::MarkedFailed(_)
            | Kind::ManualFailover
            | Kind::Sentinel(
                _,
                SentinelEvent::Down
                    | SentinelEvent::ObjectivelyDown
                    | SentinelEvent::TryFailover
                    | SentinelEvent::Reset
            )
    )
}

/// Returns whether `event` is about a former primary, which `episode` has replaced.
fn is_late_report(episode: &ShardFailoverEvents, event: FailoverEvent) -> bool {
    let promoted = episode
        .events
        .iter()
        .rfind(|earlier| earlier.kind == Kind::Promoted);
    let is_report = matches!(
        event.kind,
        Kind::Died
            | Kind::MarkedFailed(_)
            | Kind::Sentinel(_, SentinelEvent::Down | SentinelEvent::ObjectivelyDown)
    );
    let was_reported = episode.events.iter().any(|earlier| {
        earlier.node == event.node
            && matches!(earlier.kind, Kind::MarkedFailed(_) | Kind::Sentinel(..))
    });
    is_report && was_reported && promoted.is_some_and(|promoted| promoted.node != event.node)
}
