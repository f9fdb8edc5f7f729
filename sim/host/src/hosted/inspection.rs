//! Collects the real nodes' final state for the correctness checks ([`rebound_sim::inspection`]).

use rebound_sim::inspection::{NodeSlotMapView, ReplicaDataDiff, SlotListing};
use rebound_sim::real::{Context, Effect, FinalNodeState, ServerError};
use rebound_sim::scenario::Plan;
use rebound_sim::valkey::{CommandKind, HashSlot, LinkState, NodeId, Role, SlotRange};

use super::addresses::node_with_id;
use super::deployment::RealServerDeployment;
use super::keyspace::{KeyspaceSnapshot, Query, query};
use super::server::StatusQueryKind;
use super::status::{self, NodeStatus};
use crate::reply::{Resp, field, field_items};

impl RealServerDeployment {
    /// Fills in the `inspection` of each node.
    pub(super) fn inspect_for_checks(
        &mut self,
        finals: &mut [FinalNodeState],
        context: &mut Context<'_>,
    ) -> Result<(), ServerError> {
        let mut datasets: Vec<(NodeId, (NodeStatus, KeyspaceSnapshot))> = Vec::new();
        for (node, state) in (0..).map(NodeId).zip(finals.iter_mut()) {
            let mut failure = None;
            let plan = std::sync::Arc::clone(&self.plan);
            let queries = self.comparisons.queries.clone();
            let mut ask = |queries: Vec<Query>| {
                let replies = self.ask(usize::from(node.0), &queries, context);
                replies.unwrap_or_else(|error| {
                    failure = Some(error);
                    None
                })
            };
            if plan.checks.inconsistent_slots.enabled && plan.cluster.is_some() {
                state.inspection.slots = read_slots(&plan, node, &mut ask);
            }
            if plan.checks.diverged_replica.enabled && plan.nodes.len() > 1 {
                datasets.extend(read_data(&plan, node, queries, &mut ask).map(|data| (node, data)));
            }
            failure.map_or(Ok(()), Err)?;
        }
        for (node, (status, keys)) in &datasets {
            let index = usize::from(node.0);
            let primary = datasets.iter().find(|(_, (other, _))| {
                (other.belief.role, status.belief.link) == (Role::Primary, LinkState::Up)
                    && other.replid == status.replid
            });
            let Some((primary, (ahead, theirs))) = primary else {
                continue;
            };
            let mut differences = theirs.differences(keys, self.comparisons.has_one_version);
            differences.retain(|found| found.is_key || ahead.offset == status.offset);
            let mut data = ReplicaDataDiff::new(*primary, status.offset, differences);
            if ahead.offset != status.offset {
                data.unapplied_since = self.stream_arrived_beyond(index, status.offset);
                if data.unapplied_since.is_none() || self.may_hold_stream(index, context)? {
                    continue;
                }
            }
            finals[index].inspection.data = Some(data);
        }
        for (node, data) in std::mem::take(&mut self.comparisons.found) {
            finals[usize::from(node.0)].inspection.data = Some(data);
        }
        for wait in self.waits.drain(..) {
            let state = &mut finals[usize::from(wait.primary.0)];
            state.inspection.waits.push(wait.reply);
        }
        Ok(())
    }

    /// Returns whether a pause may be holding back the stream of the replica at `index`.
    fn may_hold_stream(
        &mut self,
        index: usize,
        context: &mut Context<'_>,
    ) -> Result<bool, ServerError> {
        let list = [query(&["CLIENT", "LIST", "TYPE", "master"])];
        let replies = self.ask(index, &list, context)?;
        let line = replies.and_then(|mut replies| replies.pop()?.text());
        Ok(!line.is_some_and(|line| is_unblocked_client(&line)))
    }

    /// Runs a node, without letting time pass, until it has answered `queries`. Returns `None` if it
    /// is dead or paused.
    pub(super) fn ask(
        &mut self,
        index: usize,
        queries: &[Query],
        context: &mut Context<'_>,
    ) -> Result<Option<Vec<Resp>>, ServerError> {
        let Some(process) = &mut self.servers[index].process else {
            return Ok(None);
        };
        process.replies.clear();
        for words in queries {
            process.observer.set_exempt_from_pauses(false);
            process.observer.send(words, StatusQueryKind::Other);
        }
        for _ in 0..queries.len() / 100 + 10 {
            let known = context.effects.len();
            self.run_turn(index, context)?;
            if (context.effects[known..].iter()).any(|effect| matches!(effect, Effect::Exited(_))) {
                self.servers[index].kill();
            }
            let Some(process) = &mut self.servers[index].process else {
                return Ok(None);
            };
            if process.observer.is_idle() {
                let replies = std::mem::take(&mut process.replies);
                return Ok((replies.len() == queries.len()).then_some(replies));
            }
        }
        Ok(None)
    }
}

/// Returns whether a line of `CLIENT LIST` lacks the flag `b`, which a postponed client has too.
fn is_unblocked_client(line: &str) -> bool {
    let flags = line.split(' ').find_map(|word| word.strip_prefix("flags="));
    flags.is_some_and(|flags| !flags.contains('b'))
}

fn read_status(
    plan: &Plan,
    node: NodeId,
    ask: &mut impl FnMut(Vec<Query>) -> Option<Vec<Resp>>,
) -> Option<NodeStatus> {
    let replies = ask(status::queries(plan)
        .iter()
        .map(|words| query(words))
        .collect())?;
    let text: String = replies.iter().filter_map(Resp::text).collect();
    NodeStatus::parse(plan, node, &text).filter(|status| !status.loading)
}

/// Returns a node's data with its status.
fn read_data(
    plan: &Plan,
    node: NodeId,
    queries: Vec<Query>,
    ask: &mut impl FnMut(Vec<Query>) -> Option<Vec<Resp>>,
) -> Option<(NodeStatus, KeyspaceSnapshot)> {
    let keys = KeyspaceSnapshot::parse(ask(queries)?)?;
    let status = read_status(plan, node, ask)?;
    (keys.replid == status.replid && keys.offset == status.offset).then_some((status, keys))
}

fn read_slots(
    plan: &Plan,
    node: NodeId,
    ask: &mut impl FnMut(Vec<Query>) -> Option<Vec<Resp>>,
) -> Option<NodeSlotMapView> {
    let members = read_status(plan, node, ask)?.cluster?.members;
    let mut view = NodeSlotMapView::default();
    for (node, member) in members {
        view.known.push(node);
        view.owners
            .extend(member.slots.iter().map(|&(first, last)| {
                let (first, last) = (HashSlot(first as u16), HashSlot(last as u16));
                (SlotRange { first, last }, node)
            }));
    }
    let replies = ask(vec![
        query(&["CLUSTER", "SLOTS"]),
        query(&["CLUSTER", "SHARDS"]),
    ])?;
    // A version without `CLUSTER SHARDS` answers with an error.
    if let Some(ranges) = replies[0].items() {
        let listing = ranges.iter().filter_map(|range| slots_entry(plan, range));
        view.listings
            .push((CommandKind::ClusterSlots, listing.collect()));
    }
    if let Some(shards) = replies[1].items() {
        let listing = shards.iter().filter_map(|shard| shards_entry(plan, shard));
        view.listings
            .push((CommandKind::ClusterShards, listing.flatten().collect()));
    }
    Some(view)
}

/// Parses the ends of a range. Redis 7.0.0 gives those of `CLUSTER SHARDS` as strings.
fn slot_range(first: &Resp, last: &Resp) -> Option<SlotRange> {
    let slot = |end: &Resp| {
        end.to_u16()
            .or_else(|| end.text()?.parse().ok())
            .map(HashSlot)
    };
    let (first, last) = (slot(first)?, slot(last)?);
    Some(SlotRange { first, last })
}

/// Parses an entry of `CLUSTER SLOTS` into its range and its primary.
fn slots_entry(plan: &Plan, entry: &Resp) -> Option<(SlotRange, NodeId)> {
    let [first, last, primary] = entry.items()?.first_chunk()?;
    let id = primary.items()?.get(2)?.text()?;
    Some((slot_range(first, last)?, node_with_id(plan, &id)?))
}

/// Parses an entry of `CLUSTER SHARDS` into each of its ranges with each of its nodes.
fn shards_entry(plan: &Plan, entry: &Resp) -> Option<SlotListing> {
    let list = |name: &str| field_items(entry.items()?, name);
    let ranges = list("slots")?.chunks_exact(2);
    let ranges = ranges.filter_map(|ends| slot_range(&ends[0], &ends[1]));
    let nodes = list("nodes")?.iter();
    let nodes = nodes.filter_map(|node| node_with_id(plan, &field(node.items()?, "id")?));
    Some(
        ranges
            .flat_map(|range| nodes.clone().map(move |node| (range, node)))
            .collect(),
    )
}
