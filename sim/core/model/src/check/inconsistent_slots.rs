//! The `inconsistent-slots` check: the nodes of a settled cluster disagree on the owner of a slot,
//! do not report it to clients, or have two primaries in one shard.

use std::collections::{BTreeMap, BTreeSet};

use super::event_kind::{EventKind, EventKinds};
use super::{Check, CheckState, Findings, RawFinding, RunEnd};
use crate::inspection::{NodeSlotMapView, SlotListing};
use crate::trace::Event;
use rebound_engine::Time;
use rebound_scenario::results::Cause;
use rebound_scenario::scenario::Plan;
use rebound_server::valkey::{
    ClusterEvent, CommandKind, HASH_SLOTS, HashSlot, NodeId, ServerEvent, SlotRange,
};

#[derive(Default)]
pub(super) struct InconsistentSlotsCheck {
    /// The time of the last fault, operator command, or change of a node's table.
    last_change: Time,
}

impl Check for InconsistentSlotsCheck {
    const SUBSCRIPTIONS: EventKinds = EventKinds::of(&[EventKind::Nodes, EventKind::Control]);

    fn applies_to(plan: &Plan) -> bool {
        plan.cluster.is_some()
    }

    fn observe(&mut self, now: Time, event: &Event, _: &CheckState, _: &mut Findings) {
        if let Event::Fault { .. }
        | Event::Node(
            _,
            ServerEvent::Operator { .. }
            | ServerEvent::Cluster(
                ClusterEvent::SlotsMoved { .. }
                | ClusterEvent::EpochTaken { .. }
                | ClusterEvent::ElectionWon { .. }
                | ClusterEvent::ShardJoined { .. }
                | ClusterEvent::NodeMet { .. }
                | ClusterEvent::NodeForgotten { .. },
            ),
        ) = event
        {
            self.last_change = now;
        }
    }

    fn end(&mut self, ending: &RunEnd<'_>, state: &CheckState, findings: &mut Findings) {
        // The nodes are judged only once the last change has had time to spread.
        let replies = state
            .inspections()
            .filter_map(|(_, node)| node.replies.last());
        let since = replies
            .map(|reply| reply.at)
            .fold(self.last_change, Time::max);
        // A node hears from every other one within `cluster-node-timeout`.
        let timeouts = state
            .plan
            .nodes
            .iter()
            .map(|node| node.config.cluster_node_timeout);
        let allowed =
            timeouts.max().unwrap_or_default() + state.plan.checks.inconsistent_slots.allowed_for;
        if ending.at < ending.healed_at || ending.at.since(since) <= allowed {
            return;
        }

        let views = state.inspections();
        let views = views.filter_map(|(node, inspection)| Some((node, inspection.slots.as_ref()?)));
        let cluster = FinalClusterViews::new(&state.plan, views.collect());
        let mut contradictions = Vec::new();
        for (node, view) in &cluster.views {
            findings.judged_causes.extend(&view.judged_causes);
            for contradiction in view.contradictions.iter().cloned() {
                let found = (contradiction.cause, Some(*node), contradiction.text);
                contradictions.push((found, contradiction.detail));
            }
        }

        let disagreements = [
            cluster.different_owners(),
            cluster.no_owner(),
            cluster.shared_shard_id(),
        ];
        let disagreements = disagreements
            .into_iter()
            .flatten()
            .chain(cluster.find_omitted_slots())
            .map(|found| (found, None));
        for ((cause, node, what), detail) in disagreements.chain(contradictions) {
            let why =
                format!("{what} No fault, command or change of slots had occurred since {since}.");
            let found = RawFinding::of_nodes(cause, ending.at, why).about_node(node);
            findings.add(cause, || {
                found.during(since, ending.at).with_details(detail)
            });
        }
    }
}

/// The cause of a finding, its node and its first sentence.
type SlotInconsistency = (Cause, Option<NodeId>, String);

/// The views of the running nodes.
struct FinalClusterViews<'a> {
    plan: &'a Plan,
    views: Vec<(NodeId, &'a NodeSlotMapView)>,
    /// All slots, split so that no view or listing changes within a range.
    ranges: Vec<SlotRange>,
}

/// Returns the nodes under which `listing` has the slots of `range`.
fn listed_owners(listing: &SlotListing, range: SlotRange) -> impl Iterator<Item = NodeId> {
    let has = move |own: &SlotRange| (own.first..=own.last).contains(&range.first);
    listing
        .iter()
        .filter_map(move |(own, node)| has(own).then_some(*node))
}

fn describe(SlotRange { first, last }: SlotRange) -> String {
    if first == last {
        format!("slot {}", first.0)
    } else {
        format!("slots {}-{}", first.0, last.0)
    }
}

impl<'a> FinalClusterViews<'a> {
    fn new(plan: &'a Plan, views: Vec<(NodeId, &'a NodeSlotMapView)>) -> FinalClusterViews<'a> {
        let listings = views.iter().flat_map(|(_, view)| {
            let replies = view.listings.iter().map(|(_, listing)| listing);
            replies.chain([&view.owners]).flatten()
        });
        let initial = plan
            .cluster
            .iter()
            .flat_map(|cluster| cluster.slots.iter().flatten());
        let ends = listings
            .map(|(range, _)| (range.first, range.last))
            .chain(initial.copied());
        let starts = ends.flat_map(|(first, last)| [first.0, last.0.saturating_add(1)]);
        let starts: BTreeSet<u16> = starts.chain([0, HASH_SLOTS]).collect();
        let ranges = starts.iter().zip(starts.iter().skip(1));
        let ranges = ranges.map(|(first, next)| SlotRange {
            first: HashSlot(*first),
            last: HashSlot(next - 1),
        });
        FinalClusterViews {
            plan,
            ranges: ranges.collect(),
            views,
        }
    }

    /// Finds a node that contradicts another one about that node's own slots.
    fn different_owners(&self) -> Option<SlotInconsistency> {
        let views = &self.views;

        // A large cluster has millions of pairs of nodes, but few distinct tables.
        let mut distinct: Vec<(&SlotListing, Vec<Option<NodeId>>)> = Vec::new();
        let mut table_of = |listing: &'a SlotListing| {
            let known = distinct.iter().position(|(other, _)| *other == listing);
            known.unwrap_or_else(|| {
                let owners = self
                    .ranges
                    .iter()
                    .map(|range| listed_owners(listing, *range).next());
                distinct.push((listing, owners.collect()));
                distinct.len() - 1
            })
        };
        let tables: Vec<usize> = views
            .iter()
            .map(|(_, view)| table_of(&view.owners))
            .collect();

        let is_running = |node: NodeId| views.iter().any(|(running, _)| *running == node);
        for (&(node, view), &table) in views.iter().zip(&tables) {
            for (&(observer, observer_view), &observer_table) in views.iter().zip(&tables) {
                if table == observer_table {
                    continue;
                }

                let both_know = |node: NodeId| {
                    view.known.contains(&node) && observer_view.known.contains(&node)
                };
                let owners = distinct[table].1.iter().zip(&distinct[observer_table].1);
                for (range, (&owner, &observed_owner)) in self.ranges.iter().zip(owners) {
                    if owner == observed_owner {
                        continue;
                    }

                    // Only an owner announces its slots, so nobody can learn of one that is dead.
                    let should_agree = [owner, observed_owner].contains(&Some(node))
                        && [owner, observed_owner, Some(observer)]
                            .into_iter()
                            .flatten()
                            .all(both_know)
                        && owner.is_none_or(is_running);
                    if should_agree {
                        let what = format!(
                            "{} has {} as the owner of {}, but {} has {}.",
                            self.plan.quoted_node(node),
                            self.owner_name(owner),
                            describe(*range),
                            self.plan.quoted_node(observer),
                            self.owner_name(observed_owner)
                        );
                        return Some((Cause::DifferentOwners, Some(observer), what));
                    }
                }
            }
        }
        None
    }

    fn owner_name(&self, owner: Option<NodeId>) -> String {
        match owner {
            Some(node) => self.plan.quoted_node(node).to_string(),
            None => "no node".to_owned(),
        }
    }

    /// Finds slots that every node has lost.
    fn no_owner(&self) -> Option<SlotInconsistency> {
        let cluster = self.plan.cluster.as_ref()?;
        // An operator may have unassigned the slots on purpose.
        let may_unassign = (self.plan.operators_commands())
            .any(|command| command.kind() == CommandKind::ClusterForget)
            || self.plan.has_operator_program()
            || self.plan.real.commands.iter().any(|raw| raw.is("CLUSTER"));
        if may_unassign {
            return None;
        }

        self.ranges.iter().find_map(|range| {
            let initial_owner = cluster.initial_owner(range.first)?;
            let mut views = self
                .views
                .iter()
                .filter(|(_, view)| view.known.contains(&initial_owner))
                .peekable();
            let is_lost = views.peek().is_some()
                && views.all(|(_, view)| listed_owners(&view.owners, *range).next().is_none());
            if !is_lost {
                return None;
            }

            let range = describe(*range);
            let owner = self.plan.quoted_node(initial_owner);
            let what = format!("No node has an owner for {range}, which {owner} had at the start.");
            Some((Cause::NoOwner, None, what))
        })
    }

    /// Finds two primaries with one shard ID. Nodes take a primary of their own shard for their
    /// successor (`clusterUpdateSlotsConfigWith`, 8.0.1), so a node that leaves its shard needs a
    /// new ID (Valkey PR 2283).
    fn shared_shard_id(&self) -> Option<SlotInconsistency> {
        let mut by_shard_id = BTreeMap::new();
        for &(node, view) in &self.views {
            let Some(id) = &view.primary_shard_id else {
                continue;
            };
            let (other, other_view) = *by_shard_id.entry(id).or_insert((node, view));

            // A primary that has not heard of its successor is a matter for `two-primaries`.
            let know_each_other = view.known.contains(&other) && other_view.known.contains(&node);
            if other != node && know_each_other && view.owners == other_view.owners {
                let what = format!(
                    "The two primaries {} and {} share one shard ID, by their replies to CLUSTER \
                     MYSHARDID.",
                    self.plan.quoted_node(other),
                    self.plan.quoted_node(node)
                );
                return Some((Cause::SharedShardId, Some(node), what));
            }
        }
        None
    }

    /// Finds the replies that omit slots of the node's own table.
    fn find_omitted_slots(&self) -> impl Iterator<Item = SlotInconsistency> {
        self.views.iter().flat_map(move |&(node, view)| {
            view.listings.iter().filter_map(move |(command, listing)| {
                let (range, owner) = self.ranges.iter().find_map(|range| {
                    let owner = listed_owners(&view.owners, *range).next()?;
                    (!listed_owners(listing, *range).any(|node| node == owner))
                        .then_some((*range, owner))
                })?;
                let what = format!(
                    "{} on {} does not list {} under {}, the owner in its CLUSTER NODES.",
                    command.name(),
                    self.plan.quoted_node(node),
                    describe(range),
                    self.plan.quoted_node(owner)
                );
                Some((Cause::UnreportedSlots, Some(node), what))
            })
        })
    }
}

#[cfg(test)]
mod tests {
    use rebound_engine::Duration;
    use rebound_scenario::results::CheckId;

    use super::*;
    use crate::check::Checks;
    use crate::check::testing::{findings_at, shards};

    /// Returns a table in which slot 0 belongs to `first`, and the others to `a`.
    fn table(first: Option<u16>) -> SlotListing {
        let range = |first, last| SlotRange {
            first: HashSlot(first),
            last: HashSlot(last),
        };
        let first = first.map(|node| (range(0, 0), NodeId(node)));
        first
            .into_iter()
            .chain([(range(1, HASH_SLOTS - 1), NodeId(0))])
            .collect()
    }

    /// Judges a cluster in which `a` and `b` run and have these owners of slot 0.
    fn judged(
        owners: [Option<u16>; 2],
        seconds: u64,
        change: impl Fn(&mut NodeSlotMapView),
    ) -> Vec<String> {
        let mut checks = Checks::new(&shards("[]"), |check| check == CheckId::InconsistentSlots);
        for (node, owner) in (0..).map(NodeId).zip(owners) {
            let mut view = NodeSlotMapView {
                contradictions: Vec::new(),
                judged_causes: Vec::new(),
                known: (0..6).map(NodeId).collect(),
                owners: table(owner),
                listings: Vec::new(),
                primary_shard_id: None,
            };
            change(&mut view);
            checks.inspected_state_mut(node).slots = Some(view);
        }
        findings_at(checks, Time::ZERO + Duration::secs(seconds))
    }

    #[test]
    fn nodes_must_agree_once_they_have_had_the_time() {
        let found = judged([Some(1), Some(0)], 20, |_| {});
        assert!(
            found[0].starts_with("`a` has `b` as the owner of slot 0, but `b` has `a`."),
            "{found:?}"
        );
        assert!(judged([Some(1), Some(0)], 16, |_| {}).is_empty());
        assert!(judged([Some(1), Some(1)], 20, |_| {}).is_empty());
    }

    #[test]
    fn nodes_need_not_agree_on_what_they_cannot_hear() {
        assert!(
            judged([Some(2), Some(0)], 20, |_| {}).is_empty(),
            "c is dead"
        );
        let forget_b = |view: &mut NodeSlotMapView| view.known.retain(|node| *node != NodeId(1));
        assert!(judged([Some(0), Some(1)], 20, forget_b).is_empty());
    }

    #[test]
    fn a_slot_must_keep_an_owner_and_be_reported() {
        assert!(judged([None, None], 20, |_| {})[0].starts_with("No node has an owner for slot 0"));
        let replies = |view: &mut NodeSlotMapView| {
            view.listings = vec![
                (CommandKind::ClusterSlots, table(Some(0))),
                (CommandKind::ClusterShards, table(None)),
            ];
        };
        let found = judged([Some(0), Some(0)], 20, replies);
        assert_eq!(found.len(), 2);
        assert!(
            found[0].contains("SHARDS on `a` does not list slot 0 under `a`"),
            "{found:?}"
        );
    }

    #[test]
    fn primaries_that_know_each_other_need_different_shard_ids() {
        let share = |view: &mut NodeSlotMapView| view.primary_shard_id = Some("f1".to_owned());
        let found = judged([Some(0), Some(0)], 20, share);
        assert!(found[0].contains("`a` and `b` share one shard ID"));

        let share_apart = |view: &mut NodeSlotMapView| {
            share(view);
            view.known.retain(|node| *node != NodeId(1));
        };
        assert!(judged([Some(0), Some(0)], 20, share_apart).is_empty());
    }

    #[test]
    fn a_slot_needs_no_owner_once_its_first_owner_is_forgotten() {
        let forget_a = |view: &mut NodeSlotMapView| view.known.retain(|node| *node != NodeId(0));
        assert!(judged([None, None], 20, forget_a).is_empty());
    }
}
