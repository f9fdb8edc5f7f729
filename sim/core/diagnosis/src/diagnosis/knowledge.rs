//! The outdated answer on which a real client relies. Its settings are unknown, so only the times of
//! its queries show why it stays at the wrong node.

use rebound_engine::{Duration, Time};
use rebound_scenario::scenario::programs::wire_state::SlotMapAnswer;
use rebound_server::valkey::{Addr, NodeId};

use super::obstacle::{LookupProblem, StayReason};
use super::view::{AvailableServers, ClientView};
use crate::events::{Annotation, ClientOutage};
use crate::state::DeploymentState;
use crate::state::recording::OutageRecorder;

/// A way to find the primary.
#[derive(Copy, Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum KnowledgeSource {
    Sentinel,
    SlotMap,
    Name(Addr),
}

/// Two consecutive queries, between which a client kept failing.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub(crate) struct StaleKnowledge {
    pub(crate) source: KnowledgeSource,
    pub(crate) asked_at: Time,
    pub(crate) asked_again_at: Option<Time>,
}

/// Returns a real client's queries in the whole run, sorted.
pub(super) fn queries_of(
    recorder: &OutageRecorder<'_>,
    outage: &ClientOutage,
) -> Vec<(KnowledgeSource, Time)> {
    let plan = recorder.plan;
    let client = outage.client;
    let Some(recording) = &plan.visit else {
        return Vec::new();
    };
    if !plan.is_external(client) {
        return Vec::new();
    }

    let source = if plan.cluster.is_some() {
        KnowledgeSource::SlotMap
    } else {
        KnowledgeSource::Sentinel
    };
    let times = recording.topology_queries(client).into_iter();
    let mut queries: Vec<_> = times.map(|at| (source, at)).collect();
    for (at, host, annotation) in &recorder.annotations {
        if let Annotation::Lookup(name, _) = annotation
            && *host == plan.client_host(client)
        {
            queries.push((KnowledgeSource::Name(*name), *at));
        }
    }

    queries.sort_unstable();
    queries
}

/// Returns the slot maps that a real client's process has received in the whole run, in order.
pub(super) fn slot_maps_of(
    recorder: &OutageRecorder<'_>,
    outage: &ClientOutage,
) -> Vec<SlotMapAnswer> {
    match (&recorder.plan.visit, outage.shard) {
        (Some(recording), Some(shard)) => recording.slot_maps(outage.client, shard, outage.until),
        _ => Vec::new(),
    }
}

/// Returns the first instants at which a real client's DNS answers are past their TTL. No event
/// marks them, but from then on an old address no longer excuses the client.
pub(super) fn answer_expiries(recorder: &OutageRecorder<'_>, outage: &ClientOutage) -> Vec<Time> {
    let mut expiries = Vec::new();
    if !recorder.plan.is_external(outage.client) {
        return expiries;
    }

    for (at, host, annotation) in &recorder.annotations {
        if let Annotation::Lookup(_, Some(answer)) = annotation
            && *host == recorder.plan.client_host(outage.client)
            && answer.ttl > Duration::ZERO
        {
            expiries.push(*at + answer.latency + answer.ttl + Duration(1));
        }
    }
    expiries
}

impl ClientView<'_> {
    /// Returns the times of the last query of `source` and of the next one.
    fn last_query(&self, source: KnowledgeSource) -> Option<StaleKnowledge> {
        // The queries are sorted by source, and then by time.
        let next = self
            .queries
            .partition_point(|query| *query <= (source, self.now));
        let time = |index: usize| {
            let (queried, at) = *self.queries.get(index)?;
            (queried == source).then_some(at)
        };
        Some(StaleKnowledge {
            source,
            asked_at: time(next.checked_sub(1)?)?,
            asked_again_at: time(next),
        })
    }

    /// Returns the last lookup, if its answer is wrong and past its TTL. Until then, a correct client
    /// may use it too.
    pub(super) fn expired_lookup(&self, state: &DeploymentState) -> Option<StaleKnowledge> {
        if self.needs_no_lookup(state) {
            return None;
        }

        let name = self.last_lookup?;
        let query = self.last_query(KnowledgeSource::Name(name))?;
        let answer = self.knowledge(state)?.lookups.get(&name)?.as_ref()?;
        let is_wrong = self.lookup_problem(state, name) == Some(LookupProblem::OldAddress);
        (is_wrong && self.now > query.asked_at + answer.latency + answer.ttl).then_some(query)
    }

    /// Returns whether the last lookup gave only old addresses of other nodes, and so cannot be the
    /// reason for a failure at `node`.
    pub(super) fn is_lookup_of_other_node(
        &self,
        state: &DeploymentState,
        node: Option<NodeId>,
    ) -> bool {
        let Some((name, known)) = self.last_lookup.zip(self.knowledge(state)) else {
            return false;
        };
        let answers = known.lookups.get(&name).into_iter().flatten();
        let mut addresses = answers.flat_map(|answer| &answer.addresses);
        self.lookup_problem(state, name) == Some(LookupProblem::OldAddress)
            && addresses.all(|address| {
                let found = state.plan.addresses.node(*address);
                found.is_some() && found != node
            })
    }

    /// Returns the last slot map that has reached a real client's process.
    fn last_slot_map(&self) -> Option<&SlotMapAnswer> {
        let maps = &self.slot_maps;
        maps[..maps.partition_point(|map| map.received_at <= self.now)].last()
    }

    /// Returns whether the client's slot map has the address of a running node. It can then reach
    /// the cluster, and learn all other addresses, whatever the names of its seeds resolved to.
    pub(super) fn needs_no_lookup(&self, state: &DeploymentState) -> bool {
        let mut addresses = self
            .last_slot_map()
            .into_iter()
            .flat_map(|map| &map.ip_addresses);
        addresses.any(|address| {
            state
                .resolve(*address)
                .is_some_and(|node| state.is_running(node))
        })
    }

    /// Returns the last query for the slot map, if its answer has an address that `node` has left.
    pub(super) fn map_with_old_address(
        &self,
        state: &DeploymentState,
        node: NodeId,
    ) -> Option<StaleKnowledge> {
        let is_old = |address: &Addr| {
            state.plan.addresses.node(*address) == Some(node) && state.resolve(*address).is_none()
        };
        if !self.last_slot_map()?.ip_addresses.iter().any(is_old) {
            return None;
        }
        self.last_query(KnowledgeSource::SlotMap)
    }

    /// Explains a real client that stays at the wrong node, although it has fetched the slot map
    /// since the right one became available.
    pub(super) fn reason_despite_slot_map(
        &self,
        available: &AvailableServers<'_>,
    ) -> Option<StayReason> {
        let map = self.last_slot_map()?;
        if map.received_at <= available.since {
            return None;
        }
        map.is_wrong
            .then_some(StayReason::WrongSlotMap(map.command, map.owner))
    }

    /// Returns the last query for the topology, if that has changed since.
    pub(super) fn outdated_topology(
        &self,
        state: &DeploymentState,
        available: &AvailableServers<'_>,
    ) -> Option<StaleKnowledge> {
        (self.last_query(KnowledgeSource::Sentinel))
            .or(self.last_query(KnowledgeSource::SlotMap))
            .filter(|query| query.asked_at <= available.since.max(state.routing_changed_at))
    }

    /// Returns whether the client failed again without a new query. One failure is how it learns of a
    /// change, and the attempts that are under way fail with it.
    pub(super) fn keeps_relying_on(&self, query: &StaleKnowledge) -> bool {
        let failed = &self.attempts.failed;
        let [start, end] = [query.asked_at, query.asked_again_at.unwrap_or(Time::NEVER)]
            .map(|at| failed.partition_point(|attempt| attempt.at < at));
        matches!(&failed[start..end], [first, .., last] if last.decided_at > first.at + ClientOutage::LONGEST_SILENCE)
    }
}
