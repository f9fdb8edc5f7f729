//! Diagnosis of a redirect chain, from its hops and from the roles and slot owners at the time.

use super::chains::TrackedRedirect;
use super::role_log::{RoleLogEntry, RoleTransition};
use super::{Cause, CheckState};
use rebound_diagnosis::words::join_with_and;
use rebound_engine::Time;
use rebound_scenario::scenario::Plan;
use rebound_server::text::grouped;
use rebound_server::valkey::{
    ClusterEvent, Command, FailoverState, HashSlot, NodeId, RedirectKind, Role,
};

/// A command's redirect chain, with the state needed to explain it.
pub(super) struct RedirectChainAnalysis<'a> {
    pub(super) plan: &'a Plan,
    pub(super) state: &'a CheckState,
    pub(super) hops: &'a [TrackedRedirect],
    /// The time at which the command was issued, or `None` if it is unfinished.
    pub(super) issued_at: Option<Time>,
}

/// One owner of a slot. The initial owner has no epoch.
#[derive(Copy, Clone, PartialEq, Eq)]
pub(super) struct SlotOwner {
    node: NodeId,
    since: Time,
    epoch: Option<u64>,
}

/// The reason why a command kept being redirected.
pub(super) enum RedirectLoopDiagnosis<'a> {
    /// This redirect named a DNS name by which the client returned to the redirecting node.
    OwnName(&'a TrackedRedirect),
    /// The first node had demoted itself, and the second had not promoted itself yet.
    HandOver(NodeId, NodeId),
    /// The two nodes were replicas of each other.
    MutualReplicas(NodeId, NodeId),
    /// One node sent these consecutive redirects, of which there are at least two.
    Repeated(&'a [TrackedRedirect]),
    /// Roles changed while the command was being redirected.
    RoleChanges(Vec<RoleLogEntry>),
    /// Every redirecting node was a replica.
    ReplicaChain,
    /// The slot was migrating away from this node.
    SlotMigration(HashSlot, NodeId),
    /// Each of the two nodes considered the other the owner of the slot.
    OwnersDisagree(HashSlot, NodeId, NodeId),
    /// The scenario has a `CLUSTER SETSLOT` for this slot.
    SetSlot(HashSlot),
    /// This redirect named a node that no longer owned the slot.
    LateNews(HashSlot, &'a TrackedRedirect, SlotOwner),
    /// Every redirect was correct when it was sent. Holds the slot's latest new owner, if any.
    SlotMoved(HashSlot, Option<SlotOwner>),
}

impl RedirectLoopDiagnosis<'_> {
    pub(super) const fn cause(&self) -> Cause {
        match self {
            RedirectLoopDiagnosis::OwnName(_) => Cause::OwnName,
            RedirectLoopDiagnosis::HandOver(..) => Cause::HandOver,
            RedirectLoopDiagnosis::MutualReplicas(..) => Cause::MutualReplicas,
            RedirectLoopDiagnosis::Repeated(_) => Cause::RepeatedRedirect,
            RedirectLoopDiagnosis::RoleChanges(_) => Cause::RoleChanges,
            RedirectLoopDiagnosis::ReplicaChain => Cause::ReplicaChain,
            RedirectLoopDiagnosis::SlotMigration(..) => Cause::SlotMigration,
            RedirectLoopDiagnosis::OwnersDisagree(..) => Cause::OwnersDisagree,
            RedirectLoopDiagnosis::SetSlot(_) => Cause::SetSlot,
            RedirectLoopDiagnosis::LateNews(..) => Cause::LateNews,
            RedirectLoopDiagnosis::SlotMoved(..) => Cause::SlotMoved,
        }
    }
}

impl<'a> RedirectChainAnalysis<'a> {
    pub(super) fn diagnose(&self) -> RedirectLoopDiagnosis<'a> {
        if let Some(hop) = self.redirect_to_own_name() {
            return RedirectLoopDiagnosis::OwnName(hop);
        }
        let mut pairs = self.back_and_forth();
        match self.hops[0].via.slot() {
            Some(slot) => self.in_cluster(slot, pairs.next()),
            None => pairs
                .find_map(|(one, other)| self.diagnose_pair(one, other))
                .or_else(|| {
                    self.longest_repeated_series()
                        .map(RedirectLoopDiagnosis::Repeated)
                })
                .unwrap_or_else(|| self.diagnose_role_changes()),
        }
    }

    /// Describes the length of the chain and its diagnosis.
    pub(super) fn describe(&self, why: &RedirectLoopDiagnosis<'_>) -> String {
        let hops = self.hops;
        let bounces = match hops.iter().filter(|hop| hop.bounce).count() {
            0 => "none".to_owned(),
            bounces => grouped(bounces as u64),
        };
        format!(
            "The command got {} redirects in a row, {bounces} of them back to a node that had already redirected it. {}",
            grouped(hops.len() as u64),
            self.describe_one(why)
        )
    }

    fn describe_one(&self, why: &RedirectLoopDiagnosis<'_>) -> String {
        match why {
            RedirectLoopDiagnosis::OwnName(hop) => self.describe_own_name(hop),
            RedirectLoopDiagnosis::HandOver(old, new) => format!(
                "{} had demoted itself for a failover that was still in progress, and {} had not promoted itself yet: both were replicas, and each sent the client to the other.",
                self.name(*old),
                self.name(*new)
            ),
            RedirectLoopDiagnosis::MutualReplicas(one, other) => format!(
                "{} and {} were replicas of each other outside any failover, so each sent the client to the other.",
                self.name(*one),
                self.name(*other)
            ),
            RedirectLoopDiagnosis::Repeated(hops) => self.describe_repeated(hops),
            RedirectLoopDiagnosis::RoleChanges(entries) => {
                let described: Vec<String> = entries
                    .iter()
                    .map(|entry| self.describe_role_change(entry))
                    .collect();
                format!("Meanwhile {}.", join_with_and(&described))
            }
            RedirectLoopDiagnosis::ReplicaChain => {
                "Each of these nodes was a replica, and sent the client to its primary.".to_owned()
            }
            RedirectLoopDiagnosis::SlotMigration(slot, from) => format!(
                "Slot {} was being moved from {}, which redirected commands for keys that it did not have (ASK).{}",
                slot.0,
                self.name(*from),
                self.describe_refused_ask().unwrap_or_default()
            ),
            RedirectLoopDiagnosis::OwnersDisagree(slot, one, other) => {
                let (slot, one, other) = (slot.0, self.name(*one), self.name(*other));
                format!(
                    "{one} considered {other} the owner of slot {slot}, and {other} considered {one} the owner."
                )
            }
            RedirectLoopDiagnosis::SetSlot(slot) => format!(
                "Slots were being migrated with CLUSTER SETSLOT, possibly including slot {}.",
                slot.0
            ),
            RedirectLoopDiagnosis::LateNews(slot, hop, owner) => {
                let under = owner
                    .epoch
                    .map_or(String::new(), |epoch| format!(" under epoch {epoch}"));
                format!(
                    "{} sent the client to {}, though {} had owned slot {} since {}{under}: its slot map was out of date.",
                    self.name(hop.from),
                    self.plan.names().listener(hop.to),
                    self.name(owner.node),
                    slot.0,
                    owner.since
                )
            }
            RedirectLoopDiagnosis::SlotMoved(slot, Some(owner)) => format!(
                "Each redirect was correct when it was sent: {} took slot {} at {}.",
                self.name(owner.node),
                slot.0,
                owner.since
            ),
            RedirectLoopDiagnosis::SlotMoved(_, None) => {
                "Each redirect was correct when it was sent.".to_owned()
            }
        }
    }

    fn describe_own_name(&self, hop: &TrackedRedirect) -> String {
        let (from, name) = (self.name(hop.from), self.plan.names().address(hop.to));
        let initial = || {
            Some((
                Time::ZERO,
                self.plan.names[self.plan.dns_name_at(hop.to)?].to_vec(),
            ))
        };
        match self
            .state
            .role_log
            .name_targets(hop.to, hop.at)
            .or_else(initial)
        {
            Some((since, targets)) if !targets.contains(&hop.from) => format!(
                "{from} sent the client to {name}, which had led to {} since {since}, but the client came back to {from}.",
                self.name(targets[0])
            ),
            Some(_) | None => {
                format!("{from} sent the client to {name}, which resolved to {from} itself.")
            }
        }
    }

    /// Describes the redirect with which the target of an `ASK` sent the client back.
    fn describe_refused_ask(&self) -> Option<String> {
        let (ask, back) = self.back_and_forth().find(|(ask, back)| {
            matches!(
                (ask.via, back.via),
                (RedirectKind::Ask(_), RedirectKind::Moved(_))
            )
        })?;
        let role = if back.status.role == Role::Replica {
            "replica"
        } else {
            "primary"
        };
        Some(format!(
            " The target {} was a {role}, and answered MOVED {}.",
            self.name(back.from),
            self.name(ask.from)
        ))
    }

    fn describe_repeated(&self, hops: &[TrackedRedirect]) -> String {
        let last = &hops[hops.len() - 1];
        let down = self.target(last).and_then(|target| {
            let entry = self
                .state
                .role_log
                .changes_of(target)
                .rfind(|it| it.at <= last.at)?;
            (entry.became == RoleTransition::Dead)
                .then(|| format!(", which had been down since {}", entry.at))
        });
        format!(
            "The client retried at {}, which sent {} consecutive redirects, the last one to {}{}.",
            self.name(last.from),
            grouped(hops.len() as u64),
            self.plan.names().listener(last.to),
            down.unwrap_or_default()
        )
    }

    fn describe_role_change(&self, entry: &RoleLogEntry) -> String {
        let name = self.name(entry.node);
        let became = match entry.became {
            RoleTransition::Primary => "became a primary",
            RoleTransition::Replica => "became a replica",
            RoleTransition::Forced => "forced a failover",
            RoleTransition::Dead => "died",
        };
        format!("{name} {became} at {}", entry.at)
    }

    fn name(&self, node: NodeId) -> &str {
        self.plan.node_name(node)
    }

    fn target(&self, hop: &TrackedRedirect) -> Option<NodeId> {
        self.plan.addresses.node(hop.to)
    }

    /// Finds a redirect to a name that led the client back to the same node.
    fn redirect_to_own_name(&self) -> Option<&'a TrackedRedirect> {
        let mut pairs = self.hops.windows(2);
        let pair = pairs.find(|pair| {
            pair[0].from == pair[1].from && self.plan.dns_name_at(pair[0].to).is_some()
        });
        pair.map(|pair| &pair[0])
    }

    /// Finds the longest series of two or more redirects from one node.
    fn longest_repeated_series(&self) -> Option<&'a [TrackedRedirect]> {
        let series = self.hops.chunk_by(|one, next| one.from == next.from);
        let longest = series.max_by_key(|hops| hops.len())?;
        (longest.len() > 1).then_some(longest)
    }

    /// Returns the consecutive hops in which two nodes redirected to each other.
    fn back_and_forth(&self) -> impl Iterator<Item = (&'a TrackedRedirect, &'a TrackedRedirect)> {
        let pairs = self.hops.windows(2).map(|pair| (&pair[0], &pair[1]));
        pairs.filter(|(one, other)| {
            self.target(one) == Some(other.from) && self.target(other) == Some(one.from)
        })
    }

    fn diagnose_pair(
        &self,
        one: &TrackedRedirect,
        other: &TrackedRedirect,
    ) -> Option<RedirectLoopDiagnosis<'a>> {
        let in_progress = |hop: &&TrackedRedirect| hop.status.failover == FailoverState::InProgress;
        if let Some(old) = [one, other].into_iter().find(in_progress) {
            let new = if old.from == one.from { other } else { one };
            return Some(RedirectLoopDiagnosis::HandOver(old.from, new.from));
        }
        let is_replica = |hop: &TrackedRedirect| hop.status.role == Role::Replica;
        // If the first node was promoted in between, the second one redirected correctly.
        let is_promoted = self.state.role_log.was_primary_before(one.from, other.at);
        (is_replica(one) && is_replica(other) && !is_promoted)
            .then_some(RedirectLoopDiagnosis::MutualReplicas(one.from, other.from))
    }

    /// Diagnoses a chain in which no two nodes were replicas of each other.
    fn diagnose_role_changes(&self) -> RedirectLoopDiagnosis<'a> {
        let (first, last) = (self.hops[0].at, self.hops[self.hops.len() - 1].at);
        let since = self.issued_at.unwrap_or(first);
        let changes: Vec<RoleLogEntry> = self
            .state
            .role_log
            .changes_between(since, last)
            .copied()
            .collect();
        if changes.is_empty() {
            RedirectLoopDiagnosis::ReplicaChain
        } else {
            RedirectLoopDiagnosis::RoleChanges(changes)
        }
    }

    fn in_cluster(
        &self,
        slot: HashSlot,
        back: Option<(&TrackedRedirect, &TrackedRedirect)>,
    ) -> RedirectLoopDiagnosis<'a> {
        let asks = |hop: &&TrackedRedirect| matches!(hop.via, RedirectKind::Ask(_));
        if let Some(hop) = self.hops.iter().find(asks) {
            return RedirectLoopDiagnosis::SlotMigration(slot, hop.from);
        }
        if let Some((one, other)) = back
            && (one.bounce || self.hops.len() > 2)
        {
            return RedirectLoopDiagnosis::OwnersDisagree(slot, one.from, other.from);
        }
        let mut by_hand = self.plan.operators_commands();
        if by_hand.any(|command| matches!(command, Command::ClusterSetSlot(set, _) if *set == slot))
        {
            RedirectLoopDiagnosis::SetSlot(slot)
        } else {
            self.diagnose_owners(slot)
        }
    }

    /// Looks for the first redirect to a node that no longer owned the slot when the redirect was
    /// sent.
    fn diagnose_owners(&self, slot: HashSlot) -> RedirectLoopDiagnosis<'a> {
        let owners = self.successive_owners(slot);
        let mut given_since = self.issued_at.unwrap_or(self.hops[0].at);
        for hop in self.hops {
            let owned = |owner: &&SlotOwner| owner.since <= hop.at;
            let at_follow = owners.iter().rev().find(owned);
            // A hop has the time of its arrival. The node sent it at some point since the previous
            // hop, so any owner in that interval is a correct target.
            let meanwhile = owners
                .iter()
                .filter(|owner| owned(owner) && owner.since > given_since);
            let before = owners.iter().rev().find(|owner| owner.since <= given_since);
            let mut possible = before.into_iter().chain(meanwhile);
            if let (Some(to), Some(owner)) = (self.target(hop), at_follow)
                && !possible.any(|owner| owner.node == to)
            {
                return RedirectLoopDiagnosis::LateNews(slot, hop, *owner);
            }
            given_since = hop.at;
        }
        let last = self.hops[self.hops.len() - 1].at;
        // Correct redirects from one node mean that the client did not stay where they led.
        if let Some(series) = self
            .longest_repeated_series()
            .filter(|series| series.len() == self.hops.len())
        {
            return RedirectLoopDiagnosis::Repeated(series);
        }
        let taken = |owner: &&SlotOwner| owner.epoch.is_some() && owner.since <= last;
        RedirectLoopDiagnosis::SlotMoved(slot, owners.iter().rfind(taken).copied())
    }

    /// Returns the successive owners of `slot`. A failover moves all slots of a shard.
    fn successive_owners(&self, slot: HashSlot) -> Vec<SlotOwner> {
        let Some(cluster) = &self.plan.cluster else {
            return Vec::new();
        };
        let Some(first) = cluster.initial_owner(slot) else {
            return Vec::new();
        };
        let shards = self.state.primaries.shards();
        let mut owners = vec![SlotOwner {
            node: first,
            since: Time::ZERO,
            epoch: None,
        }];
        for (at, node, what) in self
            .state
            .role_log
            .elections_between(Time::ZERO, Time::NEVER)
        {
            if let ClusterEvent::SlotsMoved { epoch, .. } = what
                && shards.shard_before(*at, *node) == shards.shard_before(Time::ZERO, first)
            {
                owners.push(SlotOwner {
                    node: *node,
                    since: *at,
                    epoch: Some(*epoch),
                });
            }
        }
        owners
    }
}
