//! Finds the reason for each redirect, in the settings of its connection and in the slot maps that its
//! process had received.

use rebound_engine::Time;
use rebound_sim::results::ReadOrWrite;
use rebound_sim::scenario::Plan;
use rebound_sim::scenario::programs::wire_state::{
    ExplainedRedirect, RedirectReason, SlotMapAnswer,
};
use rebound_sim::valkey::{HashSlot, NodeId, RedirectKind, Role};

use super::commands::{ClientCommands, ObservedCommand};
use super::unanswered::REPLY_TIME;
use crate::observer::{
    AttemptId, AttemptOutcome, ObservedConnection, ObservedSlotMap, RequestAttempt,
};

/// The routing information of one run.
pub(super) struct RoutingEvidence<'a> {
    plan: &'a Plan,
    all: &'a ClientCommands,
    /// The maps that have arrived, in that order, each with its connection.
    maps: Vec<(&'a ObservedConnection, &'a ObservedSlotMap)>,
    /// By client: true if it has sent `READONLY` on any connection.
    reads_replicas: Vec<bool>,
}

/// A library may fetch the map on a connection of its own, so a map belongs to the whole process.
fn is_same_process(one: &ObservedConnection, other: &ObservedConnection) -> bool {
    one.program == other.program && one.process == other.process
}

impl<'a> RoutingEvidence<'a> {
    pub(super) fn new(plan: &'a Plan, all: &'a ClientCommands) -> RoutingEvidence<'a> {
        let facts = &all.facts;
        let mut maps = Vec::new();
        for (request, map) in &facts.slot_maps {
            if map.received_at != Time::NEVER {
                maps.push((facts.connection(facts.texts.connection_of(*request)), map));
            }
        }
        maps.sort_by_key(|(_, map)| map.received_at);

        let clients = all.clients.by_program.iter().flatten();
        RoutingEvidence {
            plan,
            all,
            maps,
            reads_replicas: clients.map(|client| client.readonly).collect(),
        }
    }

    /// Returns what each map of an attempt's process has said about the attempt's slot.
    pub(super) fn answers_for(&self, attempt: &RequestAttempt) -> Vec<SlotMapAnswer> {
        let Some(slot) = attempt.shard_slot() else {
            return Vec::new();
        };
        let own = self.all.connection_of(attempt);

        self.maps
            .iter()
            .filter(|(connection, _)| is_same_process(connection, own))
            .filter_map(|(_, map)| self.answer(map, slot))
            .collect()
    }

    /// Returns `None` if the map lists a name that can lead to several nodes.
    fn answer(&self, map: &ObservedSlotMap, slot: HashSlot) -> Option<SlotMapAnswer> {
        let owner = match map.contents.owner(slot) {
            Some(address) => Some(self.plan.addresses.node(*address)?),
            None => None,
        };

        Some(SlotMapAnswer {
            received_at: map.received_at,
            command: map.command,
            owner,
            is_wrong: owner.is_none_or(|node| self.is_replaced(node, map.asked_at)),
            ip_addresses: map.contents.ip_addresses.clone(),
        })
    }

    /// Returns whether another node of the shard was promoted last, before `time`.
    fn is_replaced(&self, node: NodeId, time: Time) -> bool {
        let mut promotions = self.all.facts.servers.promotions.iter();
        let last = promotions.rfind(|(at, other)| *at < time && self.is_same_shard(node, *other));
        last.is_some_and(|(_, promoted)| *promoted != node)
    }

    fn is_same_shard(&self, node: NodeId, other: NodeId) -> bool {
        self.plan.shard_of(node) == self.plan.shard_of(other)
    }

    /// Returns the answer of the last map that an attempt's process had received by `time`.
    fn answer_at(&self, attempt: &RequestAttempt, time: Time) -> Option<SlotMapAnswer> {
        let own = self.all.connection_of(attempt);
        let received = &self.maps[..self
            .maps
            .partition_point(|(_, map)| map.received_at <= time)];
        let (_, map) = received
            .iter()
            .rfind(|(connection, _)| is_same_process(connection, own))?;
        self.answer(map, attempt.slot?)
    }

    /// Returns the answer by which a client could have routed an attempt. A library needs a moment
    /// to apply a map, so one that has just changed the owner leaves that open.
    fn known_answer(&self, attempt: &RequestAttempt) -> Option<SlotMapAnswer> {
        let latest = self.answer_at(attempt, attempt.begun)?;
        let shortly_before = Time(attempt.begun.0.saturating_sub(REPLY_TIME.0));
        let earlier = self.answer_at(attempt, shortly_before);

        let has_just_changed = earlier.is_some_and(|earlier| earlier.owner != latest.owner);
        (!has_just_changed).then_some(latest)
    }

    /// Returns the redirects of a command whose reasons are known, in order.
    pub(super) fn explain(&self, command: &ObservedCommand) -> Vec<ExplainedRedirect> {
        let facts = &self.all.facts;
        let mut explained = Vec::new();
        let mut named = None;

        for id in self.all.attempts_of(command) {
            let attempt = facts.attempt(id);
            let previous_target = named.take();
            let AttemptOutcome::Redirected(index) = attempt.outcome else {
                continue;
            };
            let redirect = facts.redirects[index as usize];
            named = self.plan.addresses.node(redirect.to);

            // A migration is the only reason for an `ASK`.
            let from = self.all.connection_of(attempt).node;
            let (Some(from), Some(to)) = (from, named) else {
                continue;
            };
            if matches!(redirect.kind, RedirectKind::Ask(_)) {
                continue;
            }

            let hop = RedirectedAttempt {
                id,
                attempt,
                from,
                to,
                is_at_replica: redirect.belief.role == Role::Replica,
                was_sent_there: previous_target == Some(from),
            };
            if let Some(reason) = self.reason_for(&hop) {
                explained.push(ExplainedRedirect {
                    client: self.all.client_id(self.all.owner_of(attempt)),
                    request: facts.describe(attempt).pattern(),
                    from,
                    to,
                    reason,
                    is_harmful: id == command.last || previous_target.is_some(),
                });
            }
        }
        explained
    }

    fn reason_for(&self, hop: &RedirectedAttempt<'_>) -> Option<RedirectReason> {
        let known = self.known_answer(hop.attempt);
        let is_map_right = known.as_ref().is_some_and(|map| map.owner == Some(hop.to));

        // A client that only missed a demotion did not mean to read from a replica.
        let wants_replica = is_map_right || self.reads_replicas[self.all.owner_of(hop.attempt)];
        if wants_replica && let Some(reason) = self.lack_of_readonly(hop) {
            return Some(reason);
        }

        // The node decided at some time after the request had left.
        if self.is_replaced(hop.to, hop.attempt.begun)
            && self.is_replaced(hop.to, hop.attempt.ended)
        {
            return Some(RedirectReason::WrongTarget);
        }

        // The map has not chosen a node that an earlier redirect named.
        if hop.was_sent_there {
            return None;
        }

        let map = known?;
        if is_map_right {
            // A map can name the next owner only by chance, if it was wrong when it arrived.
            return (!map.is_wrong).then(|| RedirectReason::IgnoredMap {
                received_at: map.received_at,
                follows_ask: self.follows_ask(hop),
            });
        }

        let goes_by_map = map
            .owner
            .is_none_or(|owner| self.is_same_shard(owner, hop.from));
        if !goes_by_map {
            None
        } else if map.is_wrong {
            Some(RedirectReason::WrongMap(map.command, map.owner))
        } else {
            Some(RedirectReason::OldMap(map.received_at))
        }
    }

    /// A replica serves the reads of its primary's slots only after `READONLY`.
    fn lack_of_readonly(&self, hop: &RedirectedAttempt<'_>) -> Option<RedirectReason> {
        let facts = &self.all.facts;
        let could_serve = hop.is_at_replica
            && ReadOrWrite::of(hop.attempt.kind) == ReadOrWrite::Read
            && self.is_same_shard(hop.from, hop.to);
        if !could_serve || facts.settings_of(hop.attempt).is_readonly {
            return None;
        }

        let (earlier, later) = facts.changes_around(hop.attempt);
        let last_grant = earlier
            .iter()
            .rposition(|change| change.settings.is_readonly);
        let next_grant = later.iter().find(|change| change.settings.is_readonly);
        Some(RedirectReason::LacksReadonly {
            revoked_at: last_grant.map(|index| earlier[index + 1].at),
            granted_at: next_grant.map(|change| change.at),
        })
    }

    /// Returns whether the client had just been sent to the same node by an `ASK` for another slot.
    fn follows_ask(&self, hop: &RedirectedAttempt<'_>) -> bool {
        let facts = &self.all.facts;
        let earlier = facts.attempts[..hop.id as usize].iter().rev();
        let mut recent = earlier.take_while(|other| hop.attempt.begun <= other.begun + REPLY_TIME);

        recent.any(|other| {
            let AttemptOutcome::Redirected(index) = other.outcome else {
                return false;
            };
            let redirect = facts.redirects[index as usize];
            matches!(redirect.kind, RedirectKind::Ask(slot) if Some(slot) != hop.attempt.slot)
                && self.plan.addresses.node(redirect.to) == Some(hop.from)
                && self.all.owner_of(other) == self.all.owner_of(hop.attempt)
                && other.ended <= hop.attempt.begun
        })
    }
}

/// An attempt that got `MOVED` or `REDIRECT`.
struct RedirectedAttempt<'a> {
    id: AttemptId,
    attempt: &'a RequestAttempt,
    from: NodeId,
    to: NodeId,
    is_at_replica: bool,
    /// True if the command's previous redirect had named `from`.
    was_sent_there: bool,
}
