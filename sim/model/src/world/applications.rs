//! What applications feel: how long their commands take, and how long they go unserved.
//!
//! An **outage** of a client's reads or writes lasts from the issue of a command to the end of the
//! next one of that kind that is served. A command that is served at once is none: at once is what
//! it takes at most where nothing is wrong, and a command that was redirected or postponed was not
//! served at once, however fast it was.
//!
//! A blocking pop waits for an element, which is no outage; only the time that no node has it
//! waiting is.

use std::sync::Arc;

use super::Time;
use crate::client::{ClientId, CommandOutcome, Note as ClientNote, Pending};
use crate::results::{GroupTally, ServiceKind};
use crate::scenario::Plan;
use crate::trace::{Event, FaultKind};
use crate::valkey::{CommandKind, GateVerdict, NodeId, Note as NodeNote};
use rebound_engine::Duration;
use rebound_net::{HostId, Note as NetNote};

/// Round trips of a healthy client's first command: to connect, to say who it is, to learn who
/// serves it, and the command.
const ROUND_TRIPS: u64 = 4;

/// The applications of a run.
#[derive(Debug)]
pub(super) struct Applications {
    plan: Arc<Plan>,
    groups: Vec<GroupTally>,
    /// By group: what a command takes at most where nothing is wrong.
    at_once: Vec<Duration>,
    clients: Vec<Application>,
}

/// One client's application.
#[derive(Debug, Default)]
struct Application {
    group: u16,
    /// By [`ServiceKind`].
    lines: [Line; ServiceKind::ALL.len()],
    /// Numbers of commands that a server has postponed and that have no end yet.
    postponed: Vec<u32>,
    /// Commands without an end that the application could not issue when it wanted them: how long
    /// they had waited.
    queued: Vec<(u32, Duration)>,
    /// Blocking pops without an end.
    pops: Vec<Pop>,
}

/// One kind of a client's commands.
#[derive(Copy, Clone, Debug, Default)]
struct Line {
    /// The issue of the first command that failed since one was served.
    failing_since: Option<Time>,
    longest_outage: Duration,
}

/// A blocking pop.
#[derive(Copy, Clone, Debug)]
struct Pop {
    number: u32,
    /// The node that has it waiting, or had it last.
    at: Option<NodeId>,
    /// Since when no node has it waiting, as far as is known.
    unserved_since: Option<Time>,
    /// Whether more than the way there keeps it from waiting.
    troubled: bool,
}

impl Line {
    fn served(&mut self, issued: Time, now: Time, at_once: bool) {
        let since = match self.failing_since.take() {
            Some(failing) => failing.min(issued),
            None if at_once => return,
            None => issued,
        };
        self.longest_outage = self.longest_outage.max(now.since(since));
    }

    fn failed(&mut self, issued: Time) {
        let since = self.failing_since.get_or_insert(issued);
        *since = issued.min(*since);
    }
}

impl Applications {
    pub(super) fn new(plan: &Arc<Plan>) -> Applications {
        let tally = |group: &crate::scenario::ClientGroup| GroupTally {
            name: group.name.clone(),
            clients: u64::from(group.count),
            ..GroupTally::default()
        };
        let group_of = |(group, plan): (u16, &crate::scenario::ClientGroup)| {
            (0..plan.count).map(move |_| Application {
                group,
                ..Application::default()
            })
        };
        Applications {
            plan: Arc::clone(plan),
            groups: plan.groups.iter().map(tally).collect(),
            at_once: (0..plan.groups.len())
                .map(|group| plan.longest_round_trip(group).times(ROUND_TRIPS))
                .collect(),
            clients: (0..).zip(&plan.groups).flat_map(group_of).collect(),
        }
    }

    /// Prepares for a new run.
    pub(super) fn reset(&mut self) {
        for group in &mut self.groups {
            group.forget_runs();
        }
        for client in &mut self.clients {
            client.lines = Default::default();
            client.postponed.clear();
            client.queued.clear();
            client.pops.clear();
        }
    }

    /// What each group felt, once the run has ended.
    pub(super) fn groups(&self) -> &[GroupTally] {
        &self.groups
    }

    /// Each client's longest outage of a kind, in nanoseconds, once the run has ended.
    pub(super) fn outages(&self, kind: ServiceKind) -> impl Iterator<Item = u64> {
        let clients = self.clients.iter();
        clients.map(move |client| client.lines[kind as usize].longest_outage.as_nanos())
    }

    /// Takes note of a record.
    #[inline(always)]
    pub(super) fn observe(&mut self, now: Time, event: &Event) {
        match *event {
            Event::Client(
                client,
                ClientNote::Issued {
                    command,
                    kind,
                    queued_us,
                    ..
                },
            ) => self.issued(now, client, (command, kind), queued_us),
            Event::Client(
                client,
                ClientNote::Ended {
                    command,
                    kind,
                    outcome,
                    hops,
                    took,
                    ..
                },
            ) => self.ended(now, client, (command, kind), outcome, (hops, took)),
            Event::Client(
                client,
                ClientNote::Hop { command, kind, .. } | ClientNote::Ignored { command, kind, .. },
            ) => {
                if kind.is_blocking_pop() {
                    self.clients[client.0 as usize].pop_refused(command, now);
                }
            }
            Event::Node(
                node,
                NodeNote::Gate {
                    peer,
                    number: Some(number),
                    command,
                    verdict,
                    ..
                },
            ) => match verdict {
                GateVerdict::Passed if command.is_blocking_pop() => {
                    self.pop_waits(now, peer, number, node);
                }
                GateVerdict::Postponed(_) => self.postponed(now, peer, (number, command)),
                GateVerdict::Passed | GateVerdict::Redirected(..) | GateVerdict::Rejected(..) => {}
            },
            Event::Net(NetNote::Closed { from, to, .. }) => {
                if let Some(client) = self.plan.client_at(to) {
                    self.clients[client.0 as usize].lost(from, now);
                }
            }
            Event::Fault {
                kind: FaultKind::Crash | FaultKind::HostDown,
                from,
                ..
            } => {
                for client in &mut self.clients {
                    client.lost(from, now);
                }
            }
            Event::Client(
                _,
                ClientNote::Element { .. }
                | ClientNote::Heard { .. }
                | ClientNote::SubscriptionLost { .. },
            )
            | Event::Node(
                _,
                NodeNote::Gate { number: None, .. }
                | NodeNote::Released { .. }
                | NodeNote::Role { .. }
                | NodeNote::Failover { .. }
                | NodeNote::Operator { .. }
                | NodeNote::Cluster(_)
                | NodeNote::Process(_)
                | NodeNote::Repeated { .. }
                | NodeNote::Published { .. }
                | NodeNote::Resync { .. },
            )
            | Event::Net(
                NetNote::Dialled { .. }
                | NetNote::Connected { .. }
                | NetNote::ConnectFailed { .. }
                | NetNote::Delivered { .. },
            )
            | Event::Fault { .. }
            | Event::Sentinel { .. } => {}
        }
    }

    #[inline]
    fn issued(
        &mut self,
        now: Time,
        client: ClientId,
        (number, kind): (u32, CommandKind),
        queued_us: u32,
    ) {
        let client = &mut self.clients[client.0 as usize];
        self.groups[usize::from(client.group)].commands.issued += 1;
        if queued_us > 0 {
            let queued = Duration::micros(queued_us.into());
            client.queued.push((number, queued));
        }
        if kind.is_blocking_pop() {
            client.pops.push(Pop {
                number,
                at: None,
                unserved_since: Some(now),
                troubled: false,
            });
        }
    }

    #[inline]
    fn ended(
        &mut self,
        now: Time,
        client: ClientId,
        (number, kind): (u32, CommandKind),
        outcome: CommandOutcome,
        (hops, took): (u32, Duration),
    ) {
        let client = &mut self.clients[client.0 as usize];
        let took = took + client.forget_queued(number);
        let group = &mut self.groups[usize::from(client.group)];
        let code = outcome.code();
        match code {
            None => group.commands.served += 1,
            Some(code) => {
                group.commands.failed += 1;
                group.error(code, 1);
            }
        }
        let was_postponed = client.forget_postponed(number);
        if kind.is_blocking_pop() {
            client.popped(number, now, code.is_none());
            return;
        }
        let kind = ServiceKind::of(kind);
        group.service[kind as usize].latencies.add(took.as_nanos());
        let issued = Time(now.0 - took.0);
        let line = &mut client.lines[kind as usize];
        if code.is_some() {
            line.failed(issued);
        } else {
            let longest = self.at_once[usize::from(client.group)];
            let at_once = hops == 0 && !was_postponed && took <= longest;
            line.served(issued, now, at_once);
        }
    }

    /// A node has executed a blocking pop: it has an element, or waits for one.
    #[cold]
    fn pop_waits(&mut self, now: Time, peer: HostId, number: u32, node: NodeId) {
        let Some(client) = self.plan.client_at(peer) else {
            return;
        };
        let client = &mut self.clients[client.0 as usize];
        let longest = self.at_once[usize::from(client.group)];
        let Some(pop) = client.pops.iter_mut().find(|pop| pop.number == number) else {
            return;
        };
        if let Some(since) = pop.unserved_since.take() {
            let at_once = !pop.troubled && now.since(since) <= longest;
            client.lines[ServiceKind::Write as usize].served(since, now, at_once);
        }
        (pop.at, pop.troubled) = (Some(node), false);
    }

    #[cold]
    fn postponed(&mut self, now: Time, peer: HostId, (number, kind): (u32, CommandKind)) {
        let Some(client) = self.plan.client_at(peer) else {
            return;
        };
        let client = &mut self.clients[client.0 as usize];
        if kind.is_blocking_pop() {
            client.pop_refused(number, now);
        } else if !client.postponed.contains(&number) {
            client.postponed.push(number);
        }
    }

    /// The run has ended, with these commands of a client unfinished.
    pub(super) fn end_client(
        &mut self,
        client: ClientId,
        now: Time,
        unfinished: impl Iterator<Item = Pending>,
    ) {
        let client = &mut self.clients[client.0 as usize];
        let group = &mut self.groups[usize::from(client.group)];
        for pending in unfinished {
            group.commands.unfinished += 1;
            let kind = ServiceKind::of(pending.kind);
            let since = if pending.kind.is_blocking_pop() {
                let pop = client.pops.iter().find(|pop| pop.number == pending.command);
                pop.and_then(|pop| pop.unserved_since)
            } else {
                let took = now.since(pending.issued_at) + pending.queued;
                group.service[kind as usize].latencies.add(took.as_nanos());
                Some(Time(now.0 - took.0))
            };
            if let Some(since) = since {
                client.lines[kind as usize].failed(since);
            }
        }
        for (line, service) in client.lines.iter_mut().zip(&mut group.service) {
            // An outage that is not over lasts until the end.
            line.served(now, now, true);
            let longest = line.longest_outage.as_nanos();
            service.outages.add(longest);
            service.longest_outage = service.longest_outage.max(longest);
        }
    }
}

impl Application {
    /// How long a command that is over had waited to be issued.
    #[inline]
    fn forget_queued(&mut self, number: u32) -> Duration {
        let place = (self.queued.iter()).position(|(queued, _)| *queued == number);
        place.map_or(Duration::ZERO, |place| self.queued.swap_remove(place).1)
    }

    /// Whether a command had been postponed, which is over.
    #[inline]
    fn forget_postponed(&mut self, number: u32) -> bool {
        if self.postponed.is_empty() {
            return false;
        }
        let place = self.postponed.iter().position(|other| *other == number);
        place
            .map(|place| self.postponed.swap_remove(place))
            .is_some()
    }

    /// A pop was redirected or postponed.
    fn pop_refused(&mut self, number: u32, now: Time) {
        for pop in self.pops.iter_mut().filter(|pop| pop.number == number) {
            pop.unserved_since.get_or_insert(now);
            pop.troubled = true;
        }
    }

    /// A connection from a node is gone, or the node is. What waited there may wait no more: it
    /// does not if it is sent again.
    fn lost(&mut self, node: HostId, now: Time) {
        for pop in &mut self.pops {
            if pop.at.is_some_and(|at| u32::from(at.0) == node.0) {
                pop.unserved_since.get_or_insert(now);
                pop.troubled = true;
            }
        }
    }

    fn popped(&mut self, number: u32, now: Time, served: bool) {
        let Some(place) = self.pops.iter().position(|pop| pop.number == number) else {
            return;
        };
        let pop = self.pops.swap_remove(place);
        if !served {
            let since = pop.unserved_since.unwrap_or(now);
            self.lines[ServiceKind::Write as usize].failed(since);
        }
    }
}
