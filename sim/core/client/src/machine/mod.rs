//! The [`Client`] state machine: its state, the dispatch of inputs, and its timers.
//!
//! Each submodule adds the methods for one concern. Commands travel in batches: a single command, a
//! pipeline or a transaction.

mod breaker;
mod canonical;
mod commands;
mod connections;
mod departures;
mod discovery;
pub(crate) mod epochs;
mod fast_path;
mod generate;
mod in_flight;
mod node_checks;
mod prefetch;
mod replies;
mod retries;
mod routing;
mod sentinels;
mod subscriptions;
mod topology;

use std::collections::VecDeque;

pub use self::fast_path::FastPathEffects;
pub use self::prefetch::PrefetchDepth;

use self::breaker::CircuitBreakerState;
use self::commands::NO_WORKER;
use self::discovery::PrimaryLookupState;
use self::fast_path::ClientFastPathState;
use self::in_flight::InFlightCommand;
use self::replies::PendingRedirectSwitch;
use self::retries::NodeReconnectState;
use self::sentinels::SentinelDiscovery;
use self::subscriptions::Subscription;
use self::topology::TopologyState;
use crate::event::ClientEvent;
use crate::interface::{ClientId, Context, Effect, Input};
use crate::spec::ClientSpec;
use crate::tables::batches::{
    AfterBackoffAction, BatchState, BatchTable, BatchWaitReason, CommandBatch,
};
use crate::tables::command_index::CommandToBatchIndex;
use crate::tables::pool::{ConnPool, ConnState, ConnectionPurpose};
use crate::tables::redirectors::RedirectingNodesSpillSet;
use crate::tables::timers::{PendingWakeUps, WorkerTimers};
use crate::workload::WorkloadPace;
use rebound_engine::{Duration, Time};
use rebound_server::text::QuotedName;
use rebound_server::valkey::{Addr, AddressBook, CommandKind, Epoch, ErrorKind, Reply, RequestTag};

/// A worker of a closed loop.
#[derive(Copy, Clone, Debug, Default, Hash)]
struct WorkloadWorker {
    /// The number of unfinished commands in its pipeline.
    pub remaining_commands: u16,
    /// The think time after the pipeline.
    pub think: Duration,
}

/// A request that the library sends on its own behalf. The discriminant is its tag.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
enum LibraryRequestKind {
    /// `CLIENT CAPA` and `READONLY` on a new connection.
    Handshake = 0,
    /// `ROLE`.
    Role = 1,
    /// `DISCARD`.
    Discard = 2,
    /// `CLUSTER SLOTS`.
    Topology = 3,
    /// A subscription to a Sentinel.
    Events = 4,
}

impl LibraryRequestKind {
    const fn tag(self) -> RequestTag {
        RequestTag::own(self as u32)
    }
}

/// A client: one application process with its library.
#[derive(Clone, Debug, Hash)]
#[repr(C)] // The fast path's fields come first: see `FAST_PATH_BYTES`.
pub struct Client {
    id: ClientId,
    open: u32,
    pub(crate) primary: Addr,
    fast_path: Option<ClientFastPathState>,
    /// The slot map and its refresh, in a cluster.
    topology: Option<Box<TopologyState>>,
    /// The number of commands issued so far.
    pub(crate) issued_commands: u64,
    wake_ups: PendingWakeUps,
    /// The number of those that the library issued to renew a subscription.
    pub(crate) renewal_commands: u64,
    /// The epoch and target of the last followed redirect that had an epoch.
    known_epoch: Option<(Epoch, Addr)>,
    draining: bool,
    subscriptions: Vec<Subscription>,
    in_flight: Vec<InFlightCommand>,
    free_commands: Vec<u32>,
    batches: BatchTable,
    command_index: CommandToBatchIndex,
    conns: ConnPool,
    outages: Vec<NodeReconnectState>,
    breakers: Vec<CircuitBreakerState>,
    pending_switch: Option<PendingRedirectSwitch>,
    probe: PrimaryLookupState,
    sentinels: SentinelDiscovery,
    workers: Vec<WorkloadWorker>,
    worker_timers: WorkerTimers,
    /// The next arrival of an open loop.
    arrival: Time,
    /// The times of the arrivals that wait because `max_open` commands are open.
    backlog: VecDeque<Time>,
    redirectors: RedirectingNodesSpillSet,
}

/// A snapshot of an unfinished command.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub struct PendingCommandInfo {
    /// The command's sequence number within its client.
    pub command: u32,
    /// The kind of command.
    pub kind: CommandKind,
    /// The time of its issue.
    pub issued_at: Time,
    /// Time spent in the application's backlog before the issue.
    pub queued: Duration,
    /// The reason that it is unfinished.
    pub waits: WaitReason,
    /// The slot of the connection on which it awaits a reply, if it does.
    pub over: Option<u32>,
}

/// The event that an unfinished command waits for.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub enum WaitReason {
    /// A reply from this address.
    Reply(Addr),
    /// An element for a blocking pop at this address.
    Element(Addr),
    /// A connection to this address.
    Connection(Addr),
    /// The end of a transaction that occupies the connection to this address.
    Turn(Addr),
    /// The end of the backoff before following a redirect.
    Redirect {
        /// The redirect's target.
        to: Addr,
        /// The end of the backoff.
        at: Time,
    },
    /// The end of the backoff before a retry after an error.
    Retry {
        /// The node to retry at.
        to: Addr,
        /// The end of the backoff.
        at: Time,
    },
    /// The end of the backoff before the next connection attempt.
    Redial {
        /// The node to connect to.
        to: Addr,
        /// The end of the backoff.
        at: Time,
    },
    /// The end of a search for the primary.
    Primary,
    /// A slot map.
    Topology,
}

impl PendingCommandInfo {
    /// Describes what the command waits for, as a predicate such as "blocks on `a`".
    pub fn reason(&self, now: Time, addresses: &AddressBook) -> String {
        let host = |addr| QuotedName(&addresses.entry(addr).host);
        match self.waits {
            WaitReason::Reply(from) => format!("waits for a reply from {}", host(from)),
            WaitReason::Element(from) => format!("blocks on {}", host(from)),
            WaitReason::Connection(to) => format!("waits for a connection to {}", host(to)),
            WaitReason::Turn(to) => format!("waits for its turn on a connection to {}", host(to)),
            WaitReason::Redirect { to, at } => format!(
                "waits {} before following a redirect to {}",
                at.since(now),
                host(to)
            ),
            WaitReason::Retry { to, at } => format!(
                "waits {} before it is sent to {} again",
                at.since(now),
                host(to)
            ),
            WaitReason::Redial { to, at } => format!(
                "cannot connect to {}, and tries again in {}",
                host(to),
                at.since(now)
            ),
            WaitReason::Primary => "searches for a primary".to_owned(),
            WaitReason::Topology => "waits to learn which node serves its slot".to_owned(),
        }
    }
}

impl Client {
    /// Creates a client that has not started. Its tables are allocated together, so that they are
    /// adjacent in memory and the processor fetches them together.
    pub fn new(id: ClientId) -> Client {
        Client {
            id,
            primary: Addr(0),
            fast_path: None,
            known_epoch: None,
            draining: false,
            issued_commands: 0,
            renewal_commands: 0,
            subscriptions: Vec::new(),
            open: 0,
            in_flight: Vec::with_capacity(1),
            free_commands: Vec::with_capacity(4),
            batches: BatchTable::default(),
            command_index: CommandToBatchIndex::default(),
            conns: ConnPool::default(),
            outages: Vec::new(),
            breakers: Vec::new(),
            pending_switch: None,
            probe: PrimaryLookupState::default(),
            sentinels: SentinelDiscovery::default(),
            topology: None,
            workers: Vec::with_capacity(1),
            worker_timers: WorkerTimers::default(),
            arrival: Time::NEVER,
            backlog: VecDeque::new(),
            redirectors: RedirectingNodesSpillSet::default(),
            wake_ups: PendingWakeUps::default(),
        }
    }

    /// Resets the client for another run that starts at the address `start`, keeping its
    /// allocations.
    pub fn reset(&mut self, start: Addr) {
        let Client {
            id: _,
            primary,
            fast_path,
            known_epoch,
            draining,
            issued_commands,
            renewal_commands,
            subscriptions,
            open,
            in_flight,
            free_commands,
            batches,
            command_index,
            conns,
            outages,
            breakers,
            pending_switch,
            probe,
            sentinels,
            topology,
            workers,
            worker_timers,
            arrival,
            backlog,
            redirectors,
            wake_ups,
        } = self;

        *primary = start;
        *fast_path = None;
        *known_epoch = None;
        *draining = false;
        *issued_commands = 0;
        *renewal_commands = 0;
        subscriptions.clear();
        *open = 0;
        in_flight.clear();
        free_commands.clear();
        batches.clear();
        command_index.clear();
        conns.clear();
        outages.clear();
        breakers.clear();
        *pending_switch = None;
        *probe = PrimaryLookupState::default();
        *sentinels = SentinelDiscovery::default();
        if let Some(topology) = topology {
            topology.clear(*primary);
        }
        workers.clear();
        worker_timers.clear();
        *arrival = Time::NEVER;
        backlog.clear();
        redirectors.clear();
        wake_ups.clear();
    }

    /// Handles an input, and appends the resulting effects to the context.
    pub fn handle(&mut self, spec: &ClientSpec, input: Input, ctx: &mut Context<'_>) {
        if let Some(step) = self.step(spec, input, ctx) {
            let send = step.send.map(|(slot, request)| Effect::Send(slot, request));
            ctx.effects.push(Effect::Note(step.note));
            ctx.effects.extend(send);
            ctx.effects.extend(step.wake_at.map(Effect::WakeAt));
        }
    }

    /// Handles any input on the general path.
    #[inline(never)]
    fn handle_general(&mut self, spec: &ClientSpec, input: Input, ctx: &mut Context<'_>) {
        if self.fast_path.is_some() {
            self.leave_fast_path(spec);
        }
        match input {
            Input::Start => self.start(spec, ctx),
            Input::Wake => self.wake_ups.expire(ctx.now),
            Input::Connected(slot) => self.on_connected(spec, ctx, slot.0),
            Input::ConnectFailed(slot, _) => self.on_dial_failed(spec, ctx, slot.0),
            Input::Reply(slot, tag, reply) => self.on_reply(spec, ctx, slot.0, tag, reply),
            Input::Closed(slot, _) => {
                self.record_close(spec, ctx, slot.0);
                self.on_connection_lost(spec, ctx, slot.0, None);
            }
            Input::Drain => self.drain(),
        }
        self.finish_input(spec, ctx);
    }

    /// Runs the timers that are due, and requests a wake-up for the next one.
    #[inline(always)]
    fn finish_input(&mut self, spec: &ClientSpec, ctx: &mut Context<'_>) {
        let wanted = self.run_due(spec, ctx);
        let open = self.in_flight.len() - self.free_commands.len();
        assert_eq!(open, self.open as usize, "open commands are counted");
        if self.wake_ups.request(wanted) {
            ctx.effects.push(Effect::WakeAt(wanted));
        }
        self.enter_fast_path(spec);
    }

    fn start(&mut self, spec: &ClientSpec, ctx: &mut Context<'_>) {
        if let Some(period) = spec.policy.refresh {
            self.probe.refresh_at = ctx.now + period;
        }
        if let Some(policy) = &spec.policy.sentinel {
            self.start_sentinel_discovery(spec, policy, ctx.now);
        }
        if spec.policy.cluster.is_some() {
            self.join_cluster(spec, ctx);
        } else if spec.policy.warm_up {
            for node in 0..spec.nodes {
                self.dial(spec, ctx, ConnectionPurpose::Shared, Addr(node));
            }
        }
        match spec.workload.pace {
            WorkloadPace::Closed { workers, .. } => {
                self.workers
                    .resize(usize::from(workers), WorkloadWorker::default());
                for worker in 0..workers {
                    self.worker_timers.push(ctx.now, worker);
                }
            }
            WorkloadPace::Open { .. } => self.arrival = self.next_arrival(spec, ctx),
        }
    }

    fn next_arrival(&self, spec: &ClientSpec, ctx: &mut Context<'_>) -> Time {
        let gap = (ctx.chooser).sample(ctx.workload_stream, "gap", &spec.think);
        // A gap of at least 1 ns guarantees that `run_arrivals` terminates.
        ctx.now + gap.max(Duration(1))
    }

    #[inline]
    fn on_reply(
        &mut self,
        spec: &ClientSpec,
        ctx: &mut Context<'_>,
        slot: u32,
        tag: RequestTag,
        reply: Reply,
    ) {
        if !self.conns.is_used(slot) {
            return;
        }
        self.conns.conn_mut(slot).first_timeout = None;

        // A tag names either an application's command or a kind of the library's own requests.
        if let Some(number) = tag.part_of() {
            if let Some(batch) = self.command_index.batch_of(number) {
                self.on_command_reply(spec, ctx, slot, batch, reply);
            }
        } else if reply == Reply::Error(ErrorKind::MaxClients) && tag == RequestTag::PUSHED {
            // The server has sent this unasked, and will close the connection.
            self.on_refusal(spec, ctx, slot);
        } else if let Reply::Published(message) = reply {
            ctx.effects
                .push(Effect::Note(ClientEvent::Heard { message }));
        } else if let Reply::Unsubscribed(channel) = reply {
            self.on_unsubscribed(spec, ctx, slot, channel);
        } else if tag == LibraryRequestKind::Handshake.tag() {
            self.on_handshake_reply(spec, ctx, slot);
        } else if tag == LibraryRequestKind::Role.tag() {
            self.on_probe_reply(spec, ctx, slot, reply);
        } else if tag == LibraryRequestKind::Topology.tag() {
            self.on_topology_reply(spec, ctx, slot, reply);
        } else if let Reply::Sentinel(event) = reply {
            self.on_sentinel_event(spec, ctx.now, Some(event));
        } else if tag == LibraryRequestKind::Events.tag() {
            // The confirmation counts as a switch, because one may have been missed until now.
            self.on_sentinel_event(spec, ctx.now, None);
        }
    }

    fn drain(&mut self) {
        self.draining = true;
        self.worker_timers.clear();
        self.arrival = Time::NEVER;
        self.backlog.clear();
        self.stop_probe_refresh();
        self.stop_topology_refresh();
    }

    /// Runs all timers that are due, and returns the next deadline.
    #[inline(always)]
    fn run_due(&mut self, spec: &ClientSpec, ctx: &mut Context<'_>) -> Time {
        let mut next = self.next_due();
        // Two things have no timer: a subscription may have ended, and the backlog may have room.
        let mut more = !self.subscriptions.is_empty() || !self.backlog.is_empty();
        while next <= ctx.now || more {
            self.run_all(spec, ctx);
            next = self.next_due();
            more = false;
        }
        next
    }

    #[inline(never)]
    fn run_all(&mut self, spec: &ClientSpec, ctx: &mut Context<'_>) {
        self.run_connections(spec, ctx);
        self.run_subscriptions(spec, ctx);
        self.run_batches(spec, ctx);
        self.run_breakers(spec, ctx);
        self.run_probe(spec, ctx);
        self.run_topology(spec, ctx);
        self.run_sentinel_events(spec, ctx);
        self.run_deferred_switch(spec, ctx);
        if let WorkloadPace::Open { max_open, .. } = spec.workload.pace {
            self.run_arrivals(spec, ctx, u32::from(max_open));
        }
        while let Some((at, worker)) = self.worker_timers.pop_due(ctx.now) {
            self.issue_next(spec, ctx, worker, at);
        }
    }

    fn run_arrivals(&mut self, spec: &ClientSpec, ctx: &mut Context<'_>, max_open: u32) {
        while self.arrival <= ctx.now {
            self.backlog.push_back(self.arrival);
            self.arrival = self.next_arrival(spec, ctx);
        }
        let pipeline = u32::from(spec.workload.pipeline);
        while self.open + pipeline <= max_open
            && let Some(wanted_at) = self.backlog.pop_front()
        {
            self.issue_next(spec, ctx, NO_WORKER, wanted_at);
        }
        if self.commands_left(spec) == 0 {
            self.arrival = Time::NEVER;
            self.backlog.clear();
        }
    }

    /// Returns the client's earliest deadline.
    #[inline]
    pub fn next_due(&self) -> Time {
        if let Some(fast_path) = &self.fast_path {
            return fast_path.next_due();
        }
        let lingering = self.conns.lingering.front().map(|conn| conn.until);
        self.worker_timers
            .next()
            .min(lingering.unwrap_or(Time::NEVER))
            .min(self.arrival)
            .min(self.conns.earliest)
            .min(self.batches.earliest)
            .min(self.breakers_due())
            .min(self.probe_due())
            .min(self.sentinel_events_due())
            .min(self.sentinels.node_checks.due())
            .min(self.topology_due())
    }

    /// Returns the number of unfinished commands.
    pub fn open_commands(&self) -> u32 {
        self.open
    }

    /// Returns the oldest unfinished command.
    pub fn oldest_open(&self) -> Option<PendingCommandInfo> {
        self.unfinished().min_by_key(|pending| pending.command)
    }

    /// Returns the unfinished commands in no particular order.
    pub fn unfinished(&self) -> impl Iterator<Item = PendingCommandInfo> {
        let batches = self.batches.table.iter();
        let batches = batches.filter(|batch| batch.state != BatchState::Free);
        let entered = batches.flat_map(move |batch| {
            let answered = if batch.each && !batch.transaction && batch.state == BatchState::Sent {
                batch.received as usize
            } else {
                0
            };
            let waits = self.wait_reason(batch);
            let over = (batch.state == BatchState::Sent).then_some(batch.slot);
            let open = batch.members.iter().skip(batch.first + answered);
            open.map(move |place| {
                let member = &self.in_flight[*place as usize];
                PendingCommandInfo {
                    command: member.number,
                    kind: member.kind,
                    issued_at: member.issued_at,
                    queued: member.queued_for,
                    waits,
                    over,
                }
            })
        });
        entered.chain(self.pending_on_fast_path())
    }

    fn wait_reason(&self, batch: &CommandBatch) -> WaitReason {
        let to = batch.addr;
        let at = batch.deadline;
        match batch.state {
            BatchState::Sent if batch.class == ConnectionPurpose::Blocking => {
                WaitReason::Element(to)
            }
            BatchState::Sent => WaitReason::Reply(to),
            BatchState::Queued => match self.conns.table[batch.slot as usize].state {
                ConnState::Ready => WaitReason::Turn(to),
                ConnState::Free | ConnState::Dialling | ConnState::Handshake(_) => {
                    WaitReason::Connection(to)
                }
            },
            BatchState::Sleeping(AfterBackoffAction::Follow(to)) => WaitReason::Redirect { to, at },
            BatchState::Sleeping(AfterBackoffAction::Retry) => WaitReason::Retry { to, at },
            BatchState::Sleeping(
                AfterBackoffAction::Dial
                | AfterBackoffAction::Resend
                | AfterBackoffAction::TimeOut
                | AfterBackoffAction::Reject,
            ) => WaitReason::Redial { to, at },
            BatchState::Parked(BatchWaitReason::Move) => {
                WaitReason::Connection(self.pending_switch.map_or(to, |moving| moving.to))
            }
            BatchState::Parked(BatchWaitReason::Primary) => WaitReason::Primary,
            BatchState::Parked(BatchWaitReason::SlotMap) => WaitReason::Topology,
            BatchState::Free | BatchState::Idle => WaitReason::Retry { to, at },
        }
    }
}
