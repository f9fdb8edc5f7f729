//! Client-side metrics: the latency of commands, and outages.
//!
//! A command that is served *promptly*, within the highest latency of a healthy system, starts no
//! outage. A redirected or postponed command is never prompt, however fast it was. The module
//! `outages` has the rule by which an outage is measured.
//!
//! A blocking pop that waits on a node for an element is no outage. Only the time during which it
//! is blocked on no node is.

use std::collections::VecDeque;
use std::sync::Arc;

use super::Time;
use super::blocking_pops::BlockingPops;
use super::outages::{ClientOutageTracker, LoadEnding, OutageScope};
use crate::trace::{ClientOutage, FaultKind};
use rebound_client::{ClientEvent, ClientId, CommandOutcome, PendingCommandInfo, WaitReason};
use rebound_diagnosis::state::service::ServiceHistory;
use rebound_engine::Duration;
use rebound_net::{HostId, TcpEvent};
use rebound_scenario::results::{ClientGroupTally, ReadOrWrite};
use rebound_scenario::scenario::wire_evidence::ClientStall;
use rebound_scenario::scenario::{ClientGroup, Plan};
use rebound_server::valkey::{CommandKind, GateVerdict, Message, NodeId, ServerEvent};

/// The round trips of a healthy client's first command: TCP handshake, client handshake, discovery
/// of the primary, and the command itself.
const ROUND_TRIPS: u64 = 4;

/// The latencies and outages of all clients in a run.
#[derive(Debug)]
pub(super) struct ClientMetrics {
    plan: Arc<Plan>,
    groups: Vec<ClientGroupTally>,
    /// Indexed by group: the highest latency of a healthy system.
    healthy_latencies: Vec<Duration>,
    pub(super) clients: Vec<ClientOutages>,
    /// Parallel to `clients`.
    summaries: Vec<ClientGroupAndHealth>,
}

/// The per-client state that the fast path reads. Sixteen fit in a cache line.
#[derive(Copy, Clone, Debug)]
struct ClientGroupAndHealth {
    group: u16,
    /// `true` if it has no outage, and none of its open commands was postponed or queued.
    is_healthy: bool,
}

/// The per-client state that only the slow path needs.
#[derive(Debug, Default)]
pub(super) struct ClientOutages {
    /// Indexed by [`ReadOrWrite`].
    outages_by_kind: [ClientOutageTracker; ReadOrWrite::ALL.len()],
    /// The sorted numbers of open commands that a server has postponed.
    postponed: VecDeque<u32>,
    /// Open commands that the application had to queue before issuing, with their waiting times.
    /// Sorted by number.
    queued: VecDeque<(u32, Duration)>,
    pops: BlockingPops,
}

impl ClientMetrics {
    pub(super) fn new(plan: &Arc<Plan>) -> ClientMetrics {
        let tally = |group: &ClientGroup| ClientGroupTally {
            name: group.name.clone(),
            clients: u64::from(group.count),
            ..ClientGroupTally::default()
        };
        let group_of = |(group, plan): (u16, &ClientGroup)| {
            (0..plan.count).map(move |_| ClientGroupAndHealth {
                group,
                is_healthy: true,
            })
        };
        ClientMetrics {
            plan: Arc::clone(plan),
            groups: plan.groups.iter().map(tally).collect(),
            healthy_latencies: (0..plan.groups.len())
                .map(|group| plan.longest_round_trip(group).times(ROUND_TRIPS))
                .collect(),
            clients: (0..plan.clients())
                .map(|_| ClientOutages::default())
                .collect(),
            summaries: (0..).zip(&plan.groups).flat_map(group_of).collect(),
        }
    }

    /// Prepares for a new run.
    pub(super) fn reset(&mut self) {
        for group in &mut self.groups {
            group.forget_runs();
        }
        for (client, summary) in self.clients.iter_mut().zip(&mut self.summaries) {
            summary.is_healthy = true;
            client
                .outages_by_kind
                .iter_mut()
                .for_each(ClientOutageTracker::reset);
            client.postponed.clear();
            client.queued.clear();
            client.pops = BlockingPops::default();
        }
    }

    /// Returns the metrics of each group. They are complete once the run has ended.
    pub(super) fn groups(&self) -> &[ClientGroupTally] {
        &self.groups
    }

    /// Returns each client's longest outage of `kind` in nanoseconds, once the run has ended.
    pub(super) fn longest_outage_nanos(&self, kind: ReadOrWrite) -> impl Iterator<Item = u64> {
        let clients = self.clients.iter();
        clients.map(move |client| client.outages_by_kind[kind as usize].longest().as_nanos())
    }

    /// Returns the outages for [`Sink::outages`](crate::trace::Sink::outages).
    pub(super) fn outages(&self) -> impl Iterator<Item = ClientOutage> {
        let clients = (0..).map(ClientId).zip(&self.clients);
        clients.flat_map(|(id, client)| {
            let kinds = ReadOrWrite::ALL.into_iter().zip(&client.outages_by_kind);
            kinds.flat_map(move |(kind, outages)| outages.outages(id, kind))
        })
    }

    #[inline(always)]
    pub(super) fn observe_client(&mut self, now: Time, client: ClientId, event: &ClientEvent) {
        match *event {
            ClientEvent::Issued {
                command,
                kind,
                queued_us,
                keys,
                ..
            } => self.on_command_issued(now, client, (command, kind, keys.base), queued_us),
            ClientEvent::Ended {
                command,
                kind,
                outcome,
                hops,
                took,
                key,
                ..
            } => {
                if outcome != CommandOutcome::Served
                    || hops > 0
                    || !self.count_if_served_promptly(client, kind, took)
                {
                    self.on_command_ended(now, client, (command, kind, key), outcome, (hops, took));
                }
            }
            ClientEvent::Hop { command, kind, .. } | ClientEvent::Ignored { command, kind, .. } => {
                if kind.is_blocking_pop() {
                    self.clients[client.0 as usize]
                        .pops
                        .on_disrupted(command, now);
                }
            }
            ClientEvent::Element { .. }
            | ClientEvent::Heard { .. }
            | ClientEvent::SubscriptionLost { .. } => {}
        }
    }

    #[inline(always)]
    pub(super) fn observe_node(&mut self, now: Time, node: NodeId, event: &ServerEvent) {
        let ServerEvent::Gate {
            peer,
            number: Some(number),
            command,
            verdict,
            ..
        } = *event
        else {
            return;
        };
        match verdict {
            GateVerdict::Passed if command.is_blocking_pop() => {
                self.on_pop_executed(now, peer, (number, command), node);
            }
            GateVerdict::Postponed(_) => self.on_postponed(now, peer, (number, command)),
            GateVerdict::Passed
            | GateVerdict::Redirected(..)
            | GateVerdict::Rejected(..)
            | GateVerdict::Forwarded { .. } => {}
        }
    }

    #[inline(always)]
    pub(super) fn observe_net(&mut self, now: Time, event: &TcpEvent<Message>) {
        if let TcpEvent::Closed { from, to, .. } = *event
            && let Some(client) = self.plan.client_at(to)
        {
            self.clients[client.0 as usize].pops.on_node_lost(from, now);
        }
    }

    pub(super) fn observe_fault(&mut self, now: Time, kind: FaultKind, host: HostId) {
        if matches!(kind, FaultKind::Crash | FaultKind::HostDown) {
            for client in &mut self.clients {
                client.pops.on_node_died(host, now);
            }
        }
    }

    #[inline(always)]
    fn on_command_issued(
        &mut self,
        now: Time,
        client: ClientId,
        (number, kind, key): (u32, CommandKind, u32),
        queued_us: u32,
    ) {
        let summary = &mut self.summaries[client.0 as usize];
        let client = &mut self.clients[client.0 as usize];
        self.groups[usize::from(summary.group)].commands.issued += 1;
        if queued_us > 0 {
            let queued = Duration::micros(queued_us.into());
            client.queued.push_back((number, queued));
            summary.is_healthy = false;
        }
        if kind.is_blocking_pop() {
            client.pops.on_issued(number, key, now);
        }
    }

    /// The fast path for a command that was served without a redirect. Counts it and returns `true`
    /// if it neither starts nor ends an outage.
    #[inline(always)]
    fn count_if_served_promptly(
        &mut self,
        client: ClientId,
        kind: CommandKind,
        took: Duration,
    ) -> bool {
        let summary = self.summaries[client.0 as usize];
        let group = usize::from(summary.group);
        let prompt =
            summary.is_healthy && took <= self.healthy_latencies[group] && !kind.is_blocking_pop();
        if prompt {
            let group = &mut self.groups[group];
            group.commands.served += 1;
            group.service[ReadOrWrite::of(kind) as usize]
                .latencies
                .add(took.as_nanos());
        }
        prompt
    }

    /// Counts a command that the fast path has not, and updates its client's outages.
    #[inline(never)]
    fn on_command_ended(
        &mut self,
        now: Time,
        client: ClientId,
        (number, kind, key): (u32, CommandKind, u32),
        outcome: CommandOutcome,
        (hops, took): (u32, Duration),
    ) {
        let summary = &mut self.summaries[client.0 as usize];
        let client = &mut self.clients[client.0 as usize];
        // Latency includes the time for which the command was queued before it was issued.
        let took = took + client.forget_queued(number);
        let group = &mut self.groups[usize::from(summary.group)];

        let code = outcome.code();
        match code {
            None => group.commands.served += 1,
            Some(code) => {
                group.commands.failed += 1;
                group.error(code, 1);
            }
        }

        let was_postponed = client.forget_postponed(number);
        let target = OutageScope::of(&self.plan, kind, key);
        if kind.is_blocking_pop() {
            client.on_pop_ended((number, kind), target, now, code.is_none());
            summary.is_healthy = client.is_healthy();
            return;
        }

        let kind = ReadOrWrite::of(kind);
        group.service[kind as usize].latencies.add(took.as_nanos());

        let issued = Time(now.0 - took.0);
        let healthy_latency = self.healthy_latencies[usize::from(summary.group)];
        let prompt = code.is_none() && hops == 0 && !was_postponed && took <= healthy_latency;
        let outages = &mut client.outages_by_kind[kind as usize];
        if code.is_some() {
            outages.on_failed(target, issued, now);
        } else {
            outages.on_served(target, issued, now, prompt);
            // The outage of its own kind has just ended.
            for outages in &mut client.outages_by_kind {
                outages.on_other_served(target, now);
            }
        }

        // A client that hangs in a read sends no write, but it is not thinking either.
        if !prompt {
            for outages in &mut client.outages_by_kind {
                outages.on_other_wait(issued, now);
            }
        }
        summary.is_healthy = client.is_healthy();
    }

    /// Records that a node executed a blocking pop, which either got an element or is now blocked.
    #[cold]
    fn on_pop_executed(
        &mut self,
        now: Time,
        peer: HostId,
        (number, kind): (u32, CommandKind),
        node: NodeId,
    ) {
        let Some(client) = self.plan.client_at(peer) else {
            return;
        };
        let summary = self.summaries[client.0 as usize];
        let client = &mut self.clients[client.0 as usize];
        let longest = self.healthy_latencies[usize::from(summary.group)];
        let Some(pop) = client.pops.on_blocked(number, node) else {
            return;
        };
        if let Some(since) = pop.unserved_since {
            let prompt = !pop.is_disrupted && now.since(since) <= longest;
            let target = OutageScope::of(&self.plan, kind, pop.key);
            client.outages_by_kind[ReadOrWrite::of(kind) as usize]
                .on_served(target, since, now, prompt);
        }
    }

    #[cold]
    fn on_postponed(&mut self, now: Time, peer: HostId, (number, kind): (u32, CommandKind)) {
        let Some(client) = self.plan.client_at(peer) else {
            return;
        };
        let summary = &mut self.summaries[client.0 as usize];
        let client = &mut self.clients[client.0 as usize];
        if kind.is_blocking_pop() {
            client.pops.on_disrupted(number, now);
        } else if let Err(index) = client.postponed.binary_search(&number) {
            client.postponed.insert(index, number);
            summary.is_healthy = false;
        }
    }

    /// Returns the time since which an external client's unfinished command has not been served.
    /// A pop that is blocked on a running node is being served. Call this before
    /// `count_unfinished`.
    pub(super) fn settle_external_command(
        &mut self,
        client: ClientId,
        now: Time,
        pending: &PendingCommandInfo,
    ) -> Option<Time> {
        if !matches!(pending.waits, WaitReason::Element(_)) {
            return Some(pending.issued_at);
        }
        let group = usize::from(self.summaries[client.0 as usize].group);
        let in_transit_since = Time(now.0.saturating_sub(self.healthy_latencies[group].0));
        self.clients[client.0 as usize]
            .pops
            .mark_connected(pending.command, in_transit_since)
    }

    /// Records an outage that an external client's commands do not show.
    pub(super) fn add_stall(&mut self, stall: &ClientStall) {
        let (client, _, kind) = stall.command;
        self.clients[client.0 as usize].outages_by_kind[ReadOrWrite::of(kind) as usize].add_period(
            None,
            [stall.since, stall.until],
            stall.has_ended,
        );
    }

    /// Replaces a real client's outages with those of the observer, which has also seen its lookups,
    /// dials and handshakes.
    pub(super) fn replace_outages(&mut self, client: ClientId, observed: &[ClientOutage]) {
        let trackers = &mut self.clients[client.0 as usize].outages_by_kind;
        trackers.iter_mut().for_each(ClientOutageTracker::reset);

        let own = observed.iter().filter(|outage| outage.client == client);
        let mut of_writes = own
            .clone()
            .filter(|outage| outage.kind == ReadOrWrite::Write);
        trackers[ReadOrWrite::Write as usize].only_reads =
            of_writes.all(|outage| outage.only_reads);

        for outage in own {
            let tracker = &mut trackers[outage.kind as usize];
            if outage.of_consumer || outage.only_like.is_some() || outage.last_served_at.is_some() {
                tracker.of_parts.push(*outage);
            } else {
                tracker.add_period(outage.shard, [outage.since, outage.until], outage.has_ended);
            }
        }
    }

    /// Counts a client's unfinished commands. Each that is late leaves an outage that never ends.
    pub(super) fn count_unfinished(
        &mut self,
        client: ClientId,
        now: Time,
        unfinished: impl Iterator<Item = PendingCommandInfo>,
    ) {
        let summary = self.summaries[client.0 as usize];
        let client = &mut self.clients[client.0 as usize];
        let group = &mut self.groups[usize::from(summary.group)];

        for pending in unfinished {
            group.commands.unfinished += 1;
            let kind = ReadOrWrite::of(pending.kind);
            let since = if pending.kind.is_blocking_pop() {
                let pop = client.pops.take(pending.command);
                pop.and_then(|pop| pop.unserved_since)
            } else {
                let took = now.since(pending.issued_at) + pending.queued;
                group.service[kind as usize].latencies.add(took.as_nanos());
                // A command that was still within its normal latency is no outage.
                let is_late = took > self.healthy_latencies[usize::from(summary.group)];
                is_late.then(|| Time(now.0 - took.0))
            };

            if let Some(since) = since {
                // The scope does not matter, since the outage lasts until the end.
                client.outages_by_kind[kind as usize].on_failed(
                    OutageScope::Keyless,
                    since,
                    Time::NEVER,
                );
            }
        }
    }

    /// Closes the outages of a client at the end of the run, after `count_unfinished`.
    pub(super) fn end_outages(&mut self, id: ClientId, now: Time, history: &ServiceHistory) {
        let group = usize::from(self.summaries[id.0 as usize].group);
        let ending = LoadEnding {
            now,
            healed_at: self.plan.limits.heal_at,
            load_until: self.plan.limits.load_until.min(now),
            has_limited_commands: self.plan.groups[group].workload.commands.is_some(),
        };

        let client = &mut self.clients[id.0 as usize];
        for (kind, outages) in ReadOrWrite::ALL
            .into_iter()
            .zip(&mut client.outages_by_kind)
        {
            outages.end(ending, |scope, period| {
                history.first_service(scope.demand(id, kind), period)
            });

            let service = &mut self.groups[group].service[kind as usize];
            let longest = outages.longest().as_nanos();
            service.outages.add(longest);
            service.longest_outage = service.longest_outage.max(longest);
        }
    }
}

impl ClientOutages {
    fn is_healthy(&self) -> bool {
        self.postponed.is_empty()
            && self.queued.is_empty()
            && !self
                .outages_by_kind
                .iter()
                .any(ClientOutageTracker::is_ongoing)
    }

    /// Removes a finished command from `queued`, and returns its waiting time.
    #[inline]
    fn forget_queued(&mut self, number: u32) -> Duration {
        let index = self
            .queued
            .binary_search_by_key(&number, |(queued, _)| *queued);
        let queued = index.ok().and_then(|index| self.queued.remove(index));
        queued.map_or(Duration::ZERO, |(_, waited)| waited)
    }

    /// Removes a finished command from `postponed`, and returns whether it was there.
    #[inline]
    fn forget_postponed(&mut self, number: u32) -> bool {
        let index = self.postponed.binary_search(&number);
        index.map(|index| self.postponed.remove(index)).is_ok()
    }

    fn on_pop_ended(
        &mut self,
        (number, kind): (u32, CommandKind),
        target: OutageScope,
        now: Time,
        served: bool,
    ) {
        if let Some(pop) = self.pops.take(number)
            && !served
        {
            let since = pop.unserved_since.unwrap_or(now);
            self.outages_by_kind[ReadOrWrite::of(kind) as usize].on_failed(target, since, now);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    proptest! {
        #[test]
        fn the_fast_path_changes_nothing(
            commands in prop::collection::vec((0_usize..3, 0..8, 0_u64..20), 0..12)
        ) {
            let text = r#"{"name": "one", "nodes": [{"name": "a"}],
                           "clients": [{"name": "app", "count": 1, "library": "warm"}]}"#;
            let plan = Arc::new(rebound_scenario::scenario::parse(text, "one").unwrap());
            let [with, without] = [true, false].map(|short| {
                let (mut felt, client, mut now) = (ClientMetrics::new(&plan), ClientId(0), Time(1_000));
                for (number, (kind, fate, sixteenths)) in (0..).zip(commands.iter().copied()) {
                    let kind = [CommandKind::Get, CommandKind::Set, CommandKind::BlPop][kind];
                    let (waited, postponed, failed) = (fate == 0, fate == 1, fate == 2);
                    felt.on_command_issued(now, client, (number, kind, 0), waited.into());
                    if postponed {
                        felt.on_postponed(now, plan.client_host(client), (number, kind));
                    }
                    let took = Duration(felt.healthy_latencies[0].0 * sixteenths / 16);
                    now += took;
                    let outcome = if failed { CommandOutcome::TimedOut } else { CommandOutcome::Served };
                    if failed || !short || !felt.count_if_served_promptly(client, kind, took) {
                        felt.on_command_ended(now, client, (number, kind, 0), outcome, (0, took));
                    }
                }
                felt.end_outages(client, now, &ServiceHistory::new(&plan));
                felt.groups
            });
            prop_assert_eq!(with, without);
        }
    }
}
