//! Diagnosis of a redirect chain, from its hops and from the roles and slot owners at the time.

use super::CheckState;
use super::chains::TrackedRedirect;
use super::role_log::{RoleLogEntry, RoleTransition};
use rebound_diagnosis::diagnosis::findings::{RedirectLoopDiagnosis, SlotOwner};
use rebound_diagnosis::state::SlotAssignment;
use rebound_diagnosis::state::setslot_waits::SetSlotWait;
use rebound_engine::{Duration, Time};
use rebound_server::valkey::{ClusterEvent, FailoverState, HashSlot, NodeId, RedirectKind, Role};

/// A real server's log can report a migration this long before its slot map is seen to change.
const REPORT_DELAY: Duration = Duration::millis(1);

/// A command's redirect chain, with the state needed to explain it.
pub(super) struct RedirectChainAnalysis<'a> {
    pub(super) state: &'a CheckState,
    pub(super) hops: &'a [TrackedRedirect],
    /// The time at which the command was issued, or `None` if it is unfinished.
    pub(super) issued_at: Option<Time>,
}

impl<'a> RedirectChainAnalysis<'a> {
    pub(super) fn diagnose(&self) -> RedirectLoopDiagnosis<'a> {
        if let Some(hop) = self.redirect_to_own_name() {
            return RedirectLoopDiagnosis::OwnName(hop, self.other_target_of_name(hop));
        }
        let mut pairs = self.back_and_forth();
        match self.hops[0].via.slot() {
            Some(slot) => self.in_cluster(slot, pairs.next()),
            None => pairs
                .find_map(|(one, other)| self.diagnose_pair(one, other))
                .or_else(|| {
                    self.longest_repeated_series()
                        .map(|series| self.repeated(series))
                })
                .or_else(|| self.dead_target())
                .unwrap_or_else(|| self.diagnose_role_changes()),
        }
    }

    /// Returns the nodes to which the name in `hop` led, and since when, if it has a name.
    fn targets_of_name(&self, hop: &TrackedRedirect) -> Option<(Time, Vec<NodeId>)> {
        let initial = &self.state.plan.names[self.state.plan.dns_name_at(hop.to)?];
        let changed = self.state.role_log.name_targets(hop.to, hop.at);
        Some(changed.unwrap_or_else(|| (Time::ZERO, initial.to_vec())))
    }

    /// Returns the node to which the name in `hop` led, and since when, unless it led to the sender.
    fn other_target_of_name(&self, hop: &TrackedRedirect) -> Option<(NodeId, Time)> {
        let (since, targets) = self.targets_of_name(hop)?;
        (!targets.contains(&hop.from)).then(|| (targets[0], since))
    }

    /// Returns the death of the node that `hop` named, if it was still down then.
    fn death_of_target(&self, hop: &TrackedRedirect) -> Option<RoleLogEntry> {
        let mut changes = self.state.role_log.changes_of(self.target(hop)?);
        let last = changes.rfind(|entry| entry.at <= hop.at)?;
        (last.became == RoleTransition::Dead).then_some(*last)
    }

    /// Returns a `CLUSTER SETSLOT` that a node of the chain had not applied for want of its replicas,
    /// and the time at which the client sent that node the command.
    pub(super) fn unapplied_setslot(&self) -> Option<(&'a SetSlotWait, Time)> {
        let mut sent_at = self.issued_at.unwrap_or(self.hops[0].at);
        self.hops.iter().find_map(|hop| {
            let at = std::mem::replace(&mut sent_at, hop.at);
            let waits = &self.state.service.setslot_waits;
            let wait = waits.unapplied(hop.from, hop.via.slot()?, at)?;
            Some((wait, at))
        })
    }

    fn repeated(&self, series: &'a [TrackedRedirect]) -> RedirectLoopDiagnosis<'a> {
        let death = self.death_of_target(&series[series.len() - 1]);
        RedirectLoopDiagnosis::Repeated(series, death.map(|entry| entry.at))
    }

    /// The last redirect does not count, because it has caused no further one.
    fn dead_target(&self) -> Option<RedirectLoopDiagnosis<'a>> {
        let (_, earlier) = self.hops.split_last()?;
        let death = earlier.iter().find_map(|hop| self.death_of_target(hop))?;
        let mut senders = Vec::new();
        for hop in self.hops {
            if !senders.contains(&hop.from) && self.death_of_target(hop) == Some(death) {
                senders.push(hop.from);
            }
        }
        Some(RedirectLoopDiagnosis::DeadTarget(senders, death))
    }

    /// Returns the other node that a redirect named. One without a host leads back to its sender,
    /// and does not show which node the sender meant.
    fn target(&self, hop: &TrackedRedirect) -> Option<NodeId> {
        let named = self.state.plan.addresses.node(hop.to)?;
        (named != hop.from).then_some(named)
    }

    /// Finds a redirect to a name that led the client back to the same node.
    fn redirect_to_own_name(&self) -> Option<&'a TrackedRedirect> {
        let mut pairs = self.hops.windows(2);
        let pair = pairs.find(|pair| {
            pair[0].from == pair[1].from && self.state.plan.dns_name_at(pair[0].to).is_some()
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
        let first = self.hops[0].at;
        let last = self.hops[self.hops.len() - 1].at;
        let since = self.issued_at.unwrap_or(first);

        // The role of a node that the command never met explains none of its redirects.
        let is_of_chain = |entry: &&RoleLogEntry| {
            let mut hops = self.hops.iter();
            hops.any(|hop| hop.from == entry.node || self.leads_to(hop, entry.node))
        };
        let changes = self.state.role_log.changes_between(since, last);
        let changes: Vec<RoleLogEntry> = changes.filter(is_of_chain).copied().collect();
        if !changes.is_empty() {
            return RedirectLoopDiagnosis::RoleChanges(changes);
        }

        let are_replicas = self.hops.iter().all(|hop| hop.status.role == Role::Replica);
        let is_followed =
            matches!(self.hops, [first, second, ..] if self.leads_to(first, second.from));
        if are_replicas && is_followed {
            RedirectLoopDiagnosis::ReplicaChain
        } else {
            RedirectLoopDiagnosis::Unknown
        }
    }

    /// Returns whether the address or the name in a redirect led to `node` at that time.
    fn leads_to(&self, hop: &TrackedRedirect, node: NodeId) -> bool {
        match self.targets_of_name(hop) {
            Some((_, targets)) => targets.contains(&node),
            None => self.state.node_at(hop.to, hop.at) == Some(node),
        }
    }

    fn in_cluster(
        &self,
        slot: HashSlot,
        back: Option<(&TrackedRedirect, &TrackedRedirect)>,
    ) -> RedirectLoopDiagnosis<'a> {
        let asks = |hop: &&TrackedRedirect| matches!(hop.via, RedirectKind::Ask(_));
        if let Some(hop) = self.hops.iter().find(asks) {
            let refusal = (self.back_and_forth())
                .find_map(|(ask, back)| (asks(&ask) && !asks(&back)).then_some(back));
            return RedirectLoopDiagnosis::SlotMigration(slot, hop.from, refusal);
        }
        if let Some((one, other)) = back
            && (one.bounce || self.hops.len() > 2)
        {
            return RedirectLoopDiagnosis::OwnersDisagree(slot, one.from, other.from);
        }
        self.diagnose_owners(slot)
    }

    /// Explains a redirect to another node than `owner`, which had the slot when it arrived.
    fn diagnose_wrong_target(
        &self,
        slot: HashSlot,
        hop: &'a TrackedRedirect,
        owner: SlotOwner,
    ) -> RedirectLoopDiagnosis<'a> {
        // The sender is early if its shard was told of a new owner that has not taken the slot.
        let shards = self.state.primaries.shards();
        let shard_of = |node| shards.shard_before(hop.at, node);
        let assignments = self.state.service.slot_assignments(slot).iter();
        let mut told = assignments.filter(|assignment| {
            (owner.since..=hop.at).contains(&assignment.at)
                && shard_of(assignment.by) == shard_of(hop.from)
        });
        if let Some(assignment) = told.next_back()
            && self.target(hop) == Some(assignment.owner)
        {
            return RedirectLoopDiagnosis::SetSlot(slot, hop, *assignment);
        }

        if owner.by_set_slot {
            let taken = SlotAssignment {
                at: owner.since,
                by: owner.node,
                owner: owner.node,
            };
            RedirectLoopDiagnosis::SetSlot(slot, hop, taken)
        } else {
            RedirectLoopDiagnosis::LateNews(slot, hop, owner)
        }
    }

    /// Looks for the first redirect to a node that no longer owned the slot when the redirect was
    /// sent.
    fn diagnose_owners(&self, slot: HashSlot) -> RedirectLoopDiagnosis<'a> {
        let owners = self.successive_owners(slot);
        let start = self.issued_at.unwrap_or(self.hops[0].at);

        let mut previous_hop_at = start;
        for hop in self.hops {
            let owned = |owner: &&SlotOwner| owner.since <= hop.at;
            let owner_on_arrival = owners.iter().rev().find(owned);
            // A hop has the time of its arrival. The node sent it at some point since the previous
            // hop, so any owner in that interval is a correct target.
            let meanwhile = owners
                .iter()
                .filter(|owner| owned(owner) && owner.since > previous_hop_at);
            let before = owners
                .iter()
                .rev()
                .find(|owner| owner.since <= previous_hop_at);
            let mut possible = before.into_iter().chain(meanwhile);
            if let (Some(to), Some(owner)) = (self.target(hop), owner_on_arrival)
                && !possible.any(|owner| owner.node == to)
            {
                return self.diagnose_wrong_target(slot, hop, *owner);
            }
            previous_hop_at = hop.at;
        }

        let last = self.hops[self.hops.len() - 1].at;
        // Correct redirects from one node mean that the client did not stay where they led.
        if let Some(series) = self
            .longest_repeated_series()
            .filter(|series| series.len() == self.hops.len())
        {
            return self.repeated(series);
        }

        // The owner's change explains the chain only if every hop could be checked above.
        let is_checked = self.hops.iter().all(|hop| self.target(hop).is_some());
        let new_owner = if is_checked {
            owners
                .iter()
                .rfind(|owner| start < owner.since && owner.since <= last)
        } else {
            None
        };
        self.dead_target()
            .or(new_owner.map(|owner| RedirectLoopDiagnosis::SlotMoved(slot, *owner)))
            .unwrap_or(RedirectLoopDiagnosis::Unknown)
    }

    /// Returns the successive owners of `slot`. A failover moves all slots of a shard, and a
    /// migration moves some to another shard.
    fn successive_owners(&self, slot: HashSlot) -> Vec<SlotOwner> {
        let cluster = self.state.plan.cluster.as_ref();
        let Some(initial_owner) = cluster.and_then(|cluster| cluster.initial_owner(slot)) else {
            return Vec::new();
        };
        let mut owners = vec![SlotOwner {
            node: initial_owner,
            since: Time::ZERO,
            epoch: None,
            by_set_slot: false,
        }];

        // `CLUSTER SETSLOT` moves a slot once its new owner has executed that.
        let assignments = self.state.service.slot_assignments(slot).iter();
        let mut since = Time::ZERO;
        for taken in assignments.filter(|assignment| assignment.by == assignment.owner) {
            self.add_automatic_owners(slot, since, taken.at, &mut owners);
            since = taken.at + Duration(1);
            if owners.last().is_some_and(|last| last.node != taken.owner) {
                owners.push(SlotOwner {
                    node: taken.owner,
                    since: taken.at,
                    epoch: None,
                    by_set_slot: true,
                });
            }
        }
        self.add_automatic_owners(slot, since, Time::NEVER, &mut owners);
        owners
    }

    /// Appends the owners that failovers and atomic migrations gave `slot` in a period.
    fn add_automatic_owners(
        &self,
        slot: HashSlot,
        since: Time,
        until: Time,
        owners: &mut Vec<SlotOwner>,
    ) {
        let shards = self.state.primaries.shards();
        let mut current = owners[owners.len() - 1];
        let mut shard = shards.shard_before(current.since, current.node);

        for &(at, node, what) in self.state.role_log.elections_between(since, until) {
            let is_of_shard = shards.shard_before(at, node) == shard;
            let next = if let ClusterEvent::SlotsMoved { epoch, .. } = what {
                is_of_shard.then_some(SlotOwner {
                    node,
                    since: at,
                    epoch: Some(epoch),
                    by_set_slot: false,
                })
            } else if let ClusterEvent::SlotMigration { slots, peer, .. } = what
                && slots.contains(slot)
            {
                // Both ends report a migration, and only the one that has taken slots is its target.
                let outsider = if is_of_shard { peer } else { node };
                self.last_claim(outsider, current.since, at + REPORT_DELAY)
            } else {
                None
            };

            // An owner also takes the slots of other migrations.
            if let Some(next) = next.filter(|next| next.node != current.node) {
                shard = shards.shard_before(next.since, next.node);
                current = next;
                owners.push(next);
            }
        }
    }

    /// Returns the last time after `since`, up to `until`, at which `node` took slots.
    fn last_claim(&self, node: NodeId, since: Time, until: Time) -> Option<SlotOwner> {
        let events = self.state.role_log.elections_between(since, until);
        let claims = events.filter_map(|&(at, by, what)| {
            let ClusterEvent::SlotsMoved { epoch, .. } = what else {
                return None;
            };
            (by == node && at > since).then_some(SlotOwner {
                node,
                since: at,
                epoch: Some(epoch),
                by_set_slot: false,
            })
        });
        claims.last()
    }
}
