//! The owner of a finding or of a part of an outage.
//!
//! Most follow from one question: could a correct client have been served then? If it could, the
//! client is responsible. If not, the scenario is, provided that `proof` finds a fault or a command
//! that accounts for it.
//!
//! The rules read only what has happened, never the scenario's steps. The first that applies decides.

mod proof;

use std::ops::Range;

use rebound_client::ClientId;
use rebound_engine::{Duration, Time};
use rebound_scenario::results::{Cause, CheckClass, CheckId, Owner};
use rebound_server::sentinel::InstanceId;
use rebound_server::valkey::{CommandKind, ErrorKind, FailoverState, HashSlot, NodeId};

use super::attempts::AttemptFailure;
use super::findings::RedirectLoopDiagnosis;
use super::obstacle::{ClientActivity, DeliveryProblem, Obstacle, PathProblem};
use super::redirects::{DiagnosedLeg, LegReason};
use super::servers::{ServerObstacle, WritePause};
pub use crate::events::FailureKind;
pub use crate::state::impositions::{DEMOTION_TIME, ELECTION_TIME};
use crate::state::leftover_pauses::EXPIRY_DELAY;
use crate::state::service::{Demand, InlineList, REACTION_TIME, Route, ServiceHistory};

/// The ways in which correct servers lose an acknowledged write, because they replicate and persist
/// it asynchronously. `WAIT` does not keep a replica without the write from being promoted.
const ASYNCHRONOUS_LOSSES: [Cause; 8] = [
    Cause::TwoHistories,
    Cause::Promotion,
    Cause::Force,
    Cause::Crash,
    Cause::Snapshot,
    Cause::Restart,
    Cause::ConfirmedByWait,
    Cause::UnconfirmedByWait,
];

/// A command or a call that its client did not get served.
#[derive(Clone, Debug)]
pub struct UnservedRequest {
    pub demand: Demand,
    pub period: Range<Time>,
    pub kind: FailureKind,
    /// The node at which it failed or waited, if it got as far as one.
    pub node: Option<NodeId>,
}

/// Returns the owner of a finding whose cause alone decides that.
pub fn owner_of_cause(cause: Cause) -> Owner {
    use Cause::*;
    let check = cause.check();
    if matches!(
        cause,
        EffectAgain | MisleadingReply | LostPop | NeverExecuted | ByClient | BusyLoop | DialLoop
    ) {
        // Only a client resends a command, drops a reply or opens connections.
        Owner::Client
    } else if matches!(
        cause,
        NoEffect
            | Requests
            | FromReplica
            | FromPrimary
            | ToDeadNode
            | ToReplica
            | BothTaken
            | WonAndTaken
    ) {
        // Correct servers and clients do this too: Valkey promises nothing better.
        Owner::Scenario
    } else if check.is_inconclusive() || matches!(cause, Unseen | UnseenEffect | FromNode | NoOrder)
    {
        // The finding shows a symptom, but not who caused it.
        Owner::Unknown
    } else if check.description().class != CheckClass::Clients
        || matches!(cause, ByServer | ToNobody | NoPrimaryYet)
        // A client program's failure gets its owner elsewhere, so this is a server's script.
        || check == CheckId::ProgramFailed
    {
        // No client can make a server break its own rules.
        Owner::Servers
    } else {
        // It depends on the circumstances, which the rules below examine.
        Owner::Unknown
    }
}

fn length(period: &Range<Time>) -> Duration {
    period.end.since(period.start)
}

impl ServiceHistory {
    /// Returns the nodes that could serve throughout a period, if those never changed.
    fn steady_servers(&self, demand: Demand, period: Range<Time>) -> Option<InlineList<NodeId>> {
        let mut spans = self.spans(demand, period);
        let (_, servers) = spans.pop()?;
        (spans.is_empty() && !servers.is_empty()).then_some(servers)
    }

    /// Returns whether following a redirect would have led to a serving node. A real client may
    /// also begin its mistake during a change, and persist in it long afterwards.
    fn could_have_followed(&self, demand: Demand, period: Range<Time>) -> bool {
        let is_real = self.state.plan.is_external(demand.client);
        let spans = self.spans(demand, period);
        let mut served = spans.iter().filter(|(_, servers)| !servers.is_empty());
        served.any(|(span, _)| spans.len() == 1 || (is_real && length(span) > REACTION_TIME))
    }

    /// Returns whether nothing had happened yet that could keep a node from answering a request.
    fn is_calm(&self, request: &UnservedRequest) -> bool {
        let state = &self.state;
        let host = state.plan.client_host(request.demand.client);
        !self.was_disturbed(request.period.end)
            && state.nodes().all(|(id, _)| !state.is_lossy(host, id))
    }

    fn is_at_right_node(&self, request: &UnservedRequest) -> bool {
        request.node.is_some_and(|node| {
            self.servers(request.demand, request.period.end)
                .contains(&node)
        })
    }

    /// Returns whether a request waited at a node that had not lifted the pause of its manual
    /// failover. A client that stays unserved long after that pause has a fault of its own.
    fn is_held_by_leftover_pause(&self, request: &UnservedRequest) -> bool {
        if request.kind != FailureKind::Unanswered {
            return false;
        }
        let Range { start, end } = request.period;

        self.leftover_pauses.iter().any(|(id, pause)| {
            let overlaps = start < pause.end && pause.start < end;
            let is_at_node = match request.node {
                Some(node) => node == id,
                // A demoted node redirects a new request at once, unless its connection is held.
                None => {
                    let ends_with_pause = pause.end <= end + EXPIRY_DELAY;
                    self.is_in_shard(request.demand, id)
                        && (start <= pause.start || ends_with_pause)
                }
            };

            overlaps
                && is_at_node
                && end <= pause.end + REACTION_TIME
                && self.answers(request.demand.client, id, end)
        })
    }

    fn is_in_shard(&self, demand: Demand, id: NodeId) -> bool {
        let shard = self.state.node(id).shard;
        matches!(demand.route, Route::Shard(first) if self.state.plan.shard_of(first) == shard)
    }

    /// Returns whether another node could have served a request for longer than `allowed`.
    fn could_have_moved(&self, request: &UnservedRequest, allowed: Duration) -> bool {
        length(&request.period) > allowed
            && self
                .spans(request.demand, request.period.clone())
                .into_iter()
                .any(|(span, servers)| {
                    length(&span) > allowed
                        && !servers.is_empty()
                        && request.node.is_none_or(|node| !servers.contains(&node))
                })
    }

    /// Returns the owner of an error. A client may learn of a change only by failing, so `noticed`
    /// keeps the time of its first failure since the last change.
    pub fn owner_of_error(&self, request: &UnservedRequest, noticed: &mut Option<Time>) -> Owner {
        let presumed = self.presumed_owner_of_error(request, noticed);
        self.proven_owner(presumed, request.demand, &request.period)
    }

    fn presumed_owner_of_error(
        &self,
        request: &UnservedRequest,
        noticed: &mut Option<Time>,
    ) -> Owner {
        let demand = request.demand;
        let Range { start, end } = request.period;
        // An earlier failure counts only if the serving nodes have not changed since.
        let earlier = noticed.filter(|at| self.steady_servers(demand, *at..end).is_some());
        let noticed = *noticed.insert(earlier.unwrap_or(end));
        let patience = self.state.plan.checks.stuck_client.within;

        match request.kind {
            _ if self.is_held_by_leftover_pause(request) => Owner::Servers,
            // A timeout would have led it to the node that was serving.
            FailureKind::Unanswered if self.could_have_moved(request, patience) => Owner::Client,
            // Nobody could serve it, or the serving node changed under it.
            _ if self
                .steady_servers(demand, start..end + Duration(1))
                .is_none() =>
            {
                Owner::Scenario
            }
            // The node may have refused any client, or only this one.
            FailureKind::Unrecognized => Owner::Unknown,
            // Just after a change, a client may have used up its attempts.
            FailureKind::Redirected
                if self
                    .steady_servers(demand, Time(start.0.saturating_sub(REACTION_TIME.0))..end)
                    .is_some() =>
            {
                Owner::Client
            }
            // There was no change to learn of.
            _ if self.is_calm(request) => Owner::Client,
            // It did the right thing, and an earlier fault may have broken its connection.
            FailureKind::Unanswered if self.is_at_right_node(request) => Owner::Scenario,
            // An earlier failure had told it of the change, and it has had time to react.
            _ if start > noticed + REACTION_TIME => Owner::Client,
            // This failure is how it learns of the change.
            FailureKind::Refused
            | FailureKind::Rejected
            | FailureKind::Redirected
            | FailureKind::Unanswered => Owner::Scenario,
        }
    }

    /// Returns the owner of a period in which a client was not served at all.
    pub fn owner_of_wait(&self, request: &UnservedRequest, has_ended: bool) -> Owner {
        let presumed = self.presumed_owner_of_wait(request, has_ended);
        self.proven_owner(presumed, request.demand, &request.period)
    }

    fn presumed_owner_of_wait(&self, request: &UnservedRequest, has_ended: bool) -> Owner {
        let demand = request.demand;
        let plan = &self.state.plan;
        let spans = self.spans(demand, request.period.clone());
        let (last, servers) = &spans[spans.len() - 1];
        let served = spans.iter().filter(|(_, servers)| !servers.is_empty());
        let longest = served.map(|(span, _)| length(span)).max();
        let is_ignored = request.kind == FailureKind::Unanswered && self.is_at_right_node(request);
        let is_lossy = |node| self.state.is_lossy(plan.client_host(demand.client), node);

        if self.is_held_by_leftover_pause(request) {
            Owner::Servers
        } else if longest.is_some() && request.kind == FailureKind::Unrecognized {
            // The node that seemed to serve may have refused any client.
            Owner::Unknown
        } else if is_ignored && request.node.is_some_and(is_lossy) {
            // It asked the right node, and the network lost packets.
            Owner::Scenario
        } else if is_ignored && spans.len() == 1 {
            // The client asked the right node, and no known fault kept that from answering.
            Owner::Unknown
        } else if longest
            .is_some_and(|time| time > REACTION_TIME || (spans.len() == 1 && self.is_calm(request)))
        {
            // A node served for longer than a client needs to react, or nothing called for that.
            Owner::Client
        } else if servers.is_empty() && !has_ended {
            // No client could have done better, so it depends on whether the servers were overdue.
            self.owner_of_gap(demand, last.clone())
        } else if has_ended {
            // It recovered as soon as can be expected.
            Owner::Scenario
        } else {
            // The client ended before it had to have recovered.
            Owner::Unknown
        }
    }

    /// Returns the owner of the messages that a subscriber has missed throughout a period. It had
    /// `abandoned` a node before that, if nothing told it of the end of its subscription there.
    pub fn owner_of_missed_messages(
        &self,
        request: &UnservedRequest,
        abandoned: Option<NodeId>,
    ) -> Owner {
        // Only a health check or a timeout reveals a silent host, and those take seconds.
        let client = request.demand.client;
        let is_silent = |node| !self.answers(client, node, request.period.end);
        let plan = &self.state.plan;
        let may_wait_for_sentinel =
            plan.is_external(client) && self.has_silent_sentinel(client, request.period.end);
        let allowed = if request.node.or(abandoned).is_some_and(is_silent) || may_wait_for_sentinel
        {
            plan.checks.stuck_client.within
        } else {
            REACTION_TIME
        };

        // Pub/Sub keeps no messages, so only a late resubscription is avoidable.
        if self.could_have_moved(request, allowed) {
            Owner::Client
        } else {
            Owner::Scenario
        }
    }

    /// Returns the owner of a lost write that `node` acknowledged at `time`.
    pub fn owner_of_lost_write(
        &self,
        cause: Cause,
        client: Option<ClientId>,
        node: Option<NodeId>,
        time: Time,
    ) -> Owner {
        let since = Time(time.0.saturating_sub(REACTION_TIME.0));
        // Only Sentinel announces a switch while the old primary still accepts writes.
        let ignored_switch = |(client, node)| {
            let demand = Demand::new(client, CommandKind::Set, None);
            self.state.plan.sentinel.is_some()
                && self.answers(client, node, since)
                && self
                    .steady_servers(demand, since..time)
                    .is_some_and(|servers| !servers.contains(&node))
        };
        if cause == Cause::RedirectInMulti {
            // `EXEC` must not report success without its commands (Valkey PR 895).
            Owner::Servers
        } else if client.zip(node).is_some_and(ignored_switch) {
            Owner::Client
        } else if cause == Cause::OtherShard {
            // Two shards accepted writes for one slot.
            self.owner_of_slot_maps(None)
        } else if ASYNCHRONOUS_LOSSES.contains(&cause) && self.impositions.can_lose_writes {
            Owner::Scenario
        } else {
            // Asynchronous replication does not explain it, and nothing proves a defect.
            Owner::Unknown
        }
    }

    /// Returns whether the servers lost a write by electing a replica that had never synchronized,
    /// although a synchronized one with the write could have won. Replicas are ranked to prevent
    /// that. `has_write` says whether a node had the write at a time.
    pub fn is_lost_by_election(&self, has_write: impl Fn(NodeId, Time) -> bool) -> bool {
        self.elections.bypassed.iter().any(|election| {
            self.state.node(election.winner).promoted_at >= election.at
                && has_write(election.replica, election.at)
                && !has_write(election.winner, election.at)
        })
    }

    /// Returns whether a node has demoted itself for a `FAILOVER` that is still in progress.
    pub fn is_handing_over(&self, node: NodeId) -> bool {
        self.state.node(node).failover == FailoverState::InProgress
    }

    /// Returns the owner of a redirect chain. `is_mishandled` says that the client did not go where
    /// a redirect led, or went there without `ASKING`.
    pub fn owner_of_chain(
        &self,
        why: &RedirectLoopDiagnosis<'_>,
        demand: Demand,
        period: Range<Time>,
        is_mishandled: bool,
    ) -> Owner {
        let presumed = self.presumed_owner_of_chain(why, demand, period.clone(), is_mishandled);

        // Nodes that contradict each other loop whether or not they also refuse the client.
        let is_contradiction = matches!(
            why,
            RedirectLoopDiagnosis::MutualReplicas(..) | RedirectLoopDiagnosis::OwnersDisagree(..)
        );
        let host = self.state.plan.client_host(demand.client);
        let fact = self.deciding_fact((!is_contradiction).then_some(host), &period);
        self.owner_given_fact(presumed, fact, demand, &period)
    }

    fn presumed_owner_of_chain(
        &self,
        why: &RedirectLoopDiagnosis<'_>,
        demand: Demand,
        period: Range<Time>,
        is_mishandled: bool,
    ) -> Owner {
        use RedirectLoopDiagnosis::*;
        match why {
            // An operator has made the node a replica of an address that leads back to it.
            OwnName(hop, None) if self.follows_order(hop.from, hop.at) => Owner::Scenario,
            // The node could have known that its redirect leads back to it.
            HandOver(..) | OwnName(_, None) => Owner::Servers,
            // News of a death or of a new owner takes time to spread.
            DeadTarget(..) | Repeated(_, Some(_)) | LateNews(..) => Owner::Scenario,
            // The node redirected to itself.
            Repeated([hop, ..], _) if self.state.resolve(hop.to) == Some(hop.from) => {
                if self.follows_order(hop.from, hop.at) {
                    Owner::Scenario
                } else {
                    Owner::Servers
                }
            }
            // Following the redirect properly would have ended the chain.
            _ if is_mishandled && self.could_have_followed(demand, period.clone()) => Owner::Client,
            // The nodes contradict each other, which is the fault of whoever configured them.
            MutualReplicas(..) => self.owner_of_roles(),
            // A migration that was only opened has changed no node's opinion of the owner.
            OwnersDisagree(slot, ..) if self.slot_assignments(*slot).is_empty() => Owner::Servers,
            OwnersDisagree(slot, ..) | SlotMigration(slot, _, Some(_)) => {
                self.owner_of_slot_maps(Some(*slot))
            }
            // Each redirect was right when it was sent.
            OwnName(..) | Repeated(..) | RoleChanges(..) | ReplicaChain | SlotMigration(..)
            | SetSlot(..) | SlotMoved(..) => Owner::Scenario,
            // For a while, no redirect could have led to a serving node.
            Unknown
                if self
                    .spans(demand, period)
                    .iter()
                    .any(|(_, servers)| servers.is_empty()) =>
            {
                Owner::Scenario
            }
            Unknown => Owner::Unknown,
        }
    }

    /// Returns the owner of nodes' disagreement about a slot. `SETSLOT` tells one node at a time.
    fn owner_of_slot_maps(&self, slot: Option<HashSlot>) -> Owner {
        if self.has_set_slot(slot) {
            Owner::Scenario
        } else {
            Owner::Servers
        }
    }

    /// Returns the owner of wrong roles that nothing in the deployment is there to correct.
    fn owner_of_roles(&self) -> Owner {
        // Otherwise `FAILOVER` has left them, although it must either finish or roll back.
        if self.has_node_died || self.has_assigned_roles() {
            Owner::Scenario
        } else {
            Owner::Servers
        }
    }

    /// Returns whether only Sentinel can have given a node a wrong role. A role changes before the
    /// reply that names its author, so ask afterwards.
    pub fn are_roles_automatic(&self) -> bool {
        self.state.plan.sentinel.is_some() && !self.has_assigned_roles()
    }

    /// Returns whether a node is its own replica.
    pub fn has_own_replica(&self) -> bool {
        self.state.nodes().any(|(id, node)| {
            node.is
                .primary
                .and_then(|address| self.state.resolve(address))
                == Some(id)
        })
    }

    /// Returns the time in which the processes that run now detect the failure of a primary.
    pub fn detection_time(&self) -> Option<Duration> {
        self.state
            .plan
            .detection_time_among(|process| match process {
                InstanceId::Node(id) => self.state.is_running(id),
                InstanceId::Sentinel(id) => self.state.sentinels[usize::from(id.0)].is_running,
            })
    }

    /// Returns the owner of a bad state of a shard that lasts until the end of the run. Once a
    /// deployment has detected the state, it may take `repair_time` to correct it.
    pub fn owner_of_final_state(
        &self,
        shard: Option<usize>,
        period: Range<Time>,
        repair_time: Duration,
    ) -> Owner {
        let Some(detection_time) = self.detection_time() else {
            return self.owner_of_roles();
        };
        let mut members = self
            .state
            .nodes()
            .filter(|(_, node)| shard.is_none_or(|shard| shard == node.shard));
        let is_overdue = period.end > period.start + detection_time + repair_time;
        // A repair needs both the time and a running node.
        if is_overdue && members.any(|(id, _)| self.state.is_running(id)) {
            Owner::Servers
        } else {
            self.owner_of_state(period)
        }
    }

    /// Returns the owner of a period in which no client could have been served.
    fn owner_of_gap(&self, demand: Demand, period: Range<Time>) -> Owner {
        let later = self.spans(demand, period.end..Time::NEVER);
        // The servers did recover, after the client had stopped.
        if later.iter().any(|(_, servers)| !servers.is_empty()) {
            return Owner::Scenario;
        }
        let shard = match demand.route {
            Route::Shard(node) => Some(self.state.plan.shard_of(node)),
            Route::AnyNode | Route::UnknownShard => None,
        };
        self.owner_of_final_state(shard, period, ELECTION_TIME)
    }

    /// Splits an outage into the spans in which a client could have been served, and the others.
    pub(super) fn owners_over(
        &self,
        demand: Demand,
        period: Range<Time>,
        has_ended: bool,
    ) -> Vec<(Range<Time>, Owner)> {
        let mut owned = Vec::new();
        for (span, servers) in self.spans(demand, period) {
            let presumed = if !servers.is_empty() {
                Owner::Client
            } else if has_ended {
                Owner::Scenario
            } else {
                self.owner_of_gap(demand, span.clone())
            };

            if presumed == Owner::Scenario {
                owned.extend(self.owners_of_downtime(demand, span));
            } else {
                owned.push((span, presumed));
            }
        }
        owned
    }

    /// Refines the owner of a span that lasts until `end` with the obstacle that the client's traffic
    /// shows. The trace lacks the text of an error that the model does not have, so `other_errors`
    /// classifies those.
    pub(super) fn owner_of_phase(
        &self,
        demand: Demand,
        obstacle: &Obstacle,
        of_span: Owner,
        end: Time,
        other_errors: Option<FailureKind>,
    ) -> Owner {
        let is_cluster = self.state.plan.cluster.is_some();
        match obstacle {
            // The target of `ASK` must send back a client that omits `ASKING`.
            Obstacle::Loop(_, legs)
                if legs
                    .iter()
                    .any(|leg| leg.reason == LegReason::WithoutAsking) =>
            {
                Owner::Client
            }
            // The redirect was right, and the client did not go where the name led.
            Obstacle::Loop(_, legs) if legs.iter().any(DiagnosedLeg::misses_target) => of_span,
            // The client followed every redirect, so the slot maps contradict each other.
            Obstacle::Loop(..) if is_cluster => self.owner_of_slot_maps(None),
            // No fault forces Sentinel to make a primary its own replica.
            Obstacle::Servers(ServerObstacle::ReplicationCycle(nodes))
                if nodes.len() == 1 && self.are_roles_automatic() =>
            {
                Owner::Servers
            }
            // Even a cycle that ends is avoidable, unless the scenario has imposed it.
            Obstacle::Servers(ServerObstacle::ReplicationCycle(_))
                if of_span == Owner::Scenario =>
            {
                self.owner_of_roles()
            }
            // The replica has every write, so nothing keeps a correct primary waiting.
            Obstacle::Servers(ServerObstacle::Paused(_, WritePause::StalledFailover(_))) => {
                Owner::Servers
            }
            // A correct node lifts the pause when the failover ends.
            Obstacle::Servers(ServerObstacle::Paused(_, WritePause::Leftover)) => Owner::Servers,
            // While nobody serves, the conduct of the client makes no difference.
            _ if of_span != Owner::Client => of_span,
            // Any other node would have served it.
            Obstacle::Servers(_) if is_cluster && demand.route == Route::AnyNode => Owner::Client,
            Obstacle::Servers(ServerObstacle::TooFewReplicas(_)) => self.owner_of_refusal(end),
            // No fault or command needs a limit that is too low for the clients. One that suffices
            // is reached only by clients that keep more connections than they use.
            Obstacle::Rejected(AttemptFailure::Rejected(_, ErrorKind::MaxClients), _) => {
                if self.has_room_for_all_clients() {
                    Owner::Client
                } else {
                    Owner::Servers
                }
            }
            // The traffic shows an obstacle that any client would have met.
            Obstacle::Servers(_)
            | Obstacle::Lookup(..)
            | Obstacle::Undelivered(_, DeliveryProblem::NotForwarded(_))
            | Obstacle::Unreachable(
                PathProblem::NoHealthyBackend(..)
                | PathProblem::Slow(_)
                | PathProblem::LossyDial(_)
                | PathProblem::LossyReply(_),
            ) => Owner::Scenario,
            // The workload is a part of the scenario.
            Obstacle::Delay(ClientActivity::ThinkTime(_)) => Owner::Scenario,
            Obstacle::Unknown(..) | Obstacle::Unrecorded => Owner::Unknown,
            // The error says whether the node would have served another client.
            Obstacle::Rejected(failure, _) => match failure
                .kind()
                .filter(|kind| *kind != FailureKind::Unrecognized)
                .or(other_errors)
            {
                Some(FailureKind::Refused) => self.owner_of_refusal(end),
                Some(FailureKind::Rejected) => Owner::Client,
                _ => Owner::Unknown,
            },
            // A node was serving, and the client was elsewhere or idle.
            Obstacle::Loop(..)
            | Obstacle::Stale(_)
            | Obstacle::Unreachable(_)
            | Obstacle::Undelivered(..)
            | Obstacle::Delay(_) => Owner::Client,
        }
    }
}

#[cfg(test)]
mod tests;
