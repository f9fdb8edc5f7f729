//! A client as a whole: what it remembers, and where each input goes.

use std::collections::VecDeque;

use super::commands::NO_WORKER;
use super::discover::Probe;
use super::flight::Flight;
use super::numbers::Numbers;
use super::pool::{Class, Conns, Stage};
use super::redirect::Moving;
use super::routine::Routine;
use super::sentinels::Informants;
use super::spec::ClientSpec;
use super::subscriptions::Subscription;
use super::timers::{Thinking, Wakes};
use super::topology::Topology;
use super::units::{Awaited, Next, Progress, Units};
use super::workload::Pace;
use super::{ClientId, Context, Effect, Input, Note};
use rebound_engine::{Duration, Time};
use rebound_server::valkey::{Addr, AddressBook, CommandKind, Epoch, Reply, Tag};

/// A worker of a closed loop.
#[derive(Copy, Clone, Debug, Default, Hash)]
pub(super) struct Worker {
    /// Commands of its pipeline that have not ended.
    pub remaining: u16,
    /// How long it pauses after them.
    pub think: Duration,
}

/// What the client itself asks, as opposed to its application.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub(super) enum Own {
    /// `CLIENT CAPA` and `READONLY` on a new connection.
    Greeting = 0,
    /// `ROLE`.
    Role = 1,
    /// `DISCARD`.
    Discard = 2,
    /// `CLUSTER SLOTS`.
    Topology = 3,
    /// A subscription to a Sentinel.
    Events = 4,
}

/// The mark on the client's own requests.
pub(super) const fn own_tag(own: Own) -> Tag {
    Tag::own(own as u32)
}

/// A client: one application process with its library.
#[derive(Clone, Debug, Hash)]
#[repr(C)] // What its routine needs comes first.
pub struct Client {
    pub(super) id: ClientId,
    pub(super) open: u32,
    pub(super) primary: Addr,
    pub(super) routine: Option<Routine>,
    /// What it knows of its cluster, if its servers are one.
    pub(super) topology: Option<Box<Topology>>,
    /// Logical commands issued so far.
    pub(super) issued: u64,
    pub(super) wakes: Wakes,
    /// Commands that renewed a subscription.
    pub(super) renewed: u64,
    /// Epoch and address of the last redirect that it followed and that had an epoch.
    pub(super) known: Option<(Epoch, Addr)>,
    pub(super) draining: bool,
    pub(super) subscriptions: Vec<Subscription>,
    pub(super) flights: Vec<Flight>,
    pub(super) free_flights: Vec<u32>,
    pub(super) units: Units,
    pub(super) numbers: Numbers,
    pub(super) conns: Conns,
    pub(super) moving: Option<Moving>,
    pub(super) probe: Probe,
    pub(super) informants: Informants,
    pub(super) workers: Vec<Worker>,
    pub(super) thinking: Thinking,
    /// When the next command of an open loop is due.
    arrival: Time,
    /// Arrivals that wait until fewer commands are open: since when.
    backlog: VecDeque<Time>,
}

/// A command that has not ended.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub struct Pending {
    /// Its number with its client.
    pub command: u32,
    /// What it is.
    pub kind: CommandKind,
    /// Since when.
    pub issued_at: Time,
    /// How long its application had waited by then.
    pub queued: Duration,
    /// What it waits for.
    pub waits: Waits,
    /// The slot of the connection over which it was sent, while it waits for a reply.
    pub over: Option<u32>,
}

/// What an unfinished command waits for.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub enum Waits {
    /// A reply from this address.
    Reply(Addr),
    /// An element, by a blocking pop, from this address.
    Element(Addr),
    /// A connection to this address.
    Connection(Addr),
    /// Its turn on a connection to this address, on which a transaction is in progress.
    Turn(Addr),
    /// The time at which it follows a redirect to this address.
    Redirect {
        /// Where to.
        to: Addr,
        /// When.
        at: Time,
    },
    /// The time at which it is sent again after an error.
    Retry {
        /// Where to.
        to: Addr,
        /// When.
        at: Time,
    },
    /// The time at which it tries again to connect.
    Redial {
        /// Where to.
        to: Addr,
        /// When.
        at: Time,
    },
    /// Some node to say that it is a primary.
    Primary,
    /// Some node to say who serves which slot.
    Topology,
}

impl Pending {
    /// What it waits for, in words.
    pub fn reason(&self, now: Time, addresses: &AddressBook) -> String {
        let host = |addr| &addresses.entry(addr).host;
        match self.waits {
            Waits::Reply(from) => format!("waits for a reply from {}", host(from)),
            Waits::Element(from) => format!("blocks on {}", host(from)),
            Waits::Connection(to) => format!("waits for a connection to {}", host(to)),
            Waits::Turn(to) => format!("waits for its turn on a connection to {}", host(to)),
            Waits::Redirect { to, at } => format!(
                "waits {} before following a redirect to {}",
                at.since(now),
                host(to)
            ),
            Waits::Retry { to, at } => format!(
                "waits {} before it is sent to {} again",
                at.since(now),
                host(to)
            ),
            Waits::Redial { to, at } => format!(
                "cannot connect to {}; tries again in {}",
                host(to),
                at.since(now)
            ),
            Waits::Primary => "searches for a primary".to_owned(),
            Waits::Topology => "waits to learn which node serves its slot".to_owned(),
        }
    }
}

impl Client {
    /// A client that has not begun. Its lists are made at once, so that they lie side by side in
    /// memory: the processor fetches them together.
    pub fn new(id: ClientId) -> Client {
        Client {
            id,
            primary: Addr(0),
            routine: None,
            known: None,
            draining: false,
            issued: 0,
            renewed: 0,
            subscriptions: Vec::new(),
            open: 0,
            flights: Vec::with_capacity(1),
            free_flights: Vec::with_capacity(4),
            units: Units::default(),
            numbers: Numbers::default(),
            conns: Conns::default(),
            moving: None,
            probe: Probe::default(),
            informants: Informants::default(),
            topology: None,
            workers: Vec::with_capacity(1),
            thinking: Thinking::default(),
            arrival: Time::NEVER,
            backlog: VecDeque::new(),
            wakes: Wakes::default(),
        }
    }

    /// Makes it as new for another run, starting at `start`; memory is kept.
    pub fn reset(&mut self, start: Addr) {
        let Client {
            id: _,
            primary,
            routine,
            known,
            draining,
            issued,
            renewed,
            subscriptions,
            open,
            flights,
            free_flights,
            units,
            numbers,
            conns,
            moving,
            probe,
            informants,
            topology,
            workers,
            thinking,
            arrival,
            backlog,
            wakes,
        } = self;
        *primary = start;
        *routine = None;
        *known = None;
        *draining = false;
        *issued = 0;
        *renewed = 0;
        subscriptions.clear();
        *open = 0;
        flights.clear();
        free_flights.clear();
        units.clear();
        numbers.clear();
        conns.clear();
        *moving = None;
        *probe = Probe::default();
        *informants = Informants::default();
        if let Some(topology) = topology {
            topology.clear(*primary);
        }
        workers.clear();
        thinking.clear();
        *arrival = Time::NEVER;
        backlog.clear();
        wakes.clear();
    }

    /// Takes an input in; what it wants done is added to the context's effects.
    pub fn handle(&mut self, spec: &ClientSpec, input: Input, ctx: &mut Context<'_>) {
        if let Some(step) = self.step(spec, input, ctx) {
            let send = step.send.map(|(slot, request)| Effect::Send(slot, request));
            ctx.effects.push(Effect::Note(step.note));
            ctx.effects.extend(send);
            ctx.effects.extend(step.wake_at.map(Effect::WakeAt));
        }
    }

    /// Takes any input, by the general rules.
    #[inline(never)]
    pub(super) fn follow_rules(&mut self, spec: &ClientSpec, input: Input, ctx: &mut Context<'_>) {
        if self.routine.is_some() {
            self.end_routine(spec);
        }
        match input {
            Input::Start => self.start(spec, ctx),
            Input::Wake => self.wakes.passed(ctx.now),
            Input::Connected(slot) => self.connected(spec, ctx, slot.0),
            Input::ConnectFailed(slot, _) => self.dial_failed(spec, ctx, slot.0),
            Input::Reply(slot, tag, reply) => self.replied(spec, ctx, slot.0, tag, reply),
            Input::Closed(slot, _) => self.lost(spec, ctx, slot.0, None),
            Input::Drain => self.drain(),
        }
        self.finish_input(spec, ctx);
    }

    /// Does what has become due, and asks to be woken for the rest.
    #[inline(always)]
    pub(super) fn finish_input(&mut self, spec: &ClientSpec, ctx: &mut Context<'_>) {
        let wanted = self.run_due(spec, ctx);
        let open = self.flights.len() - self.free_flights.len();
        assert_eq!(open, self.open as usize, "open commands are counted");
        if self.wakes.want(wanted) {
            ctx.effects.push(Effect::WakeAt(wanted));
        }
        self.begin_routine(spec);
    }

    fn start(&mut self, spec: &ClientSpec, ctx: &mut Context<'_>) {
        if let Some(period) = spec.policy.refresh {
            self.probe.refresh_at = ctx.now + period;
        }
        if let Some(policy) = &spec.policy.sentinel {
            self.meet_sentinels(spec, policy, ctx.now);
        }
        if spec.policy.cluster.is_some() {
            self.join_cluster(spec, ctx);
        } else if spec.policy.warm_up {
            for node in 0..spec.nodes {
                self.dial(spec, ctx, Class::Shared, Addr(node));
            }
        }
        match spec.workload.pace {
            Pace::Closed { workers, .. } => {
                self.workers.resize(usize::from(workers), Worker::default());
                for worker in 0..workers {
                    self.thinking.push(ctx.now, worker);
                }
            }
            Pace::Open { .. } => self.arrival = self.next_arrival(spec, ctx),
        }
    }

    fn next_arrival(&self, spec: &ClientSpec, ctx: &mut Context<'_>) -> Time {
        let gap = (ctx.chooser).sample(ctx.workload_stream, "gap", &spec.think);
        // At least a nanosecond, so that arrivals come to an end.
        ctx.now + gap.max(Duration(1))
    }

    #[inline]
    fn replied(
        &mut self,
        spec: &ClientSpec,
        ctx: &mut Context<'_>,
        slot: u32,
        tag: Tag,
        reply: Reply,
    ) {
        if !self.conns.is_used(slot) {
            return;
        }
        if let Some(number) = tag.part_of() {
            if let Some(unit) = self.numbers.unit(number) {
                self.answered(spec, ctx, slot, unit, reply);
            }
        } else if let Reply::Published(message) = reply {
            ctx.effects.push(Effect::Note(Note::Heard { message }));
        } else if tag == own_tag(Own::Greeting) {
            self.greeted(spec, ctx, slot);
        } else if tag == own_tag(Own::Role) {
            self.role_told(spec, ctx, slot, reply);
        } else if tag == own_tag(Own::Topology) {
            self.topology_told(spec, ctx, slot, reply);
        } else if let Reply::Sentinel(event) = reply {
            self.event_told(spec, ctx.now, Some(event));
        } else if tag == own_tag(Own::Events) {
            self.event_told(spec, ctx.now, None);
        }
    }

    fn drain(&mut self) {
        self.draining = true;
        self.thinking.clear();
        self.arrival = Time::NEVER;
        self.backlog.clear();
        self.stop_refresh();
        self.stop_asking();
    }

    /// Does all that is due, and says when something is due again.
    #[inline(always)]
    fn run_due(&mut self, spec: &ClientSpec, ctx: &mut Context<'_>) -> Time {
        let mut next = self.next_due();
        // What follows from something else than time: a subscription may be over, and there may be
        // room for an arrival that waits.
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
        self.run_units(spec, ctx);
        self.run_probe(spec, ctx);
        self.run_topology(spec, ctx);
        self.run_listening(spec, ctx);
        if let Pace::Open { max_open, .. } = spec.workload.pace {
            self.run_arrivals(spec, ctx, u32::from(max_open));
        }
        while let Some((at, worker)) = self.thinking.pop_due(ctx.now) {
            self.issue(spec, ctx, worker, at);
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
            self.issue(spec, ctx, NO_WORKER, wanted_at);
        }
        if self.commands_left(spec) == 0 {
            self.arrival = Time::NEVER;
            self.backlog.clear();
        }
    }

    /// When it has something to do, whatever comes.
    #[inline]
    pub fn next_due(&self) -> Time {
        if let Some(routine) = &self.routine {
            return routine.next_due();
        }
        let lingering = self.conns.lingering.front().map(|(at, ..)| *at);
        self.thinking
            .next()
            .min(lingering.unwrap_or(Time::NEVER))
            .min(self.arrival)
            .min(self.conns.earliest)
            .min(self.units.earliest)
            .min(self.probe_due())
            .min(self.listening_due())
            .min(self.topology_due())
    }

    /// Logical commands that have not ended.
    pub fn open_commands(&self) -> u32 {
        self.open
    }

    /// The node that it takes for the primary now.
    pub fn primary(&self) -> Addr {
        self.primary
    }

    /// Its oldest unfinished command.
    pub fn oldest_open(&self) -> Option<Pending> {
        self.unfinished().min_by_key(|pending| pending.command)
    }

    /// Its unfinished commands, in no particular order.
    pub fn unfinished(&self) -> impl Iterator<Item = Pending> {
        let units = self.units.table.iter();
        let units = units.filter(|unit| unit.state != Progress::Free);
        let entered = units.flat_map(move |unit| {
            let answered = if unit.each && !unit.transaction && unit.state == Progress::Sent {
                unit.received as usize
            } else {
                0
            };
            let waits = self.waits_of(unit);
            let over = (unit.state == Progress::Sent).then_some(unit.slot);
            let open = unit.members.iter().skip(unit.first + answered);
            open.map(move |place| {
                let flight = &self.flights[*place as usize];
                Pending {
                    command: flight.number,
                    kind: flight.kind,
                    issued_at: flight.issued_at,
                    queued: flight.queued,
                    waits,
                    over,
                }
            })
        });
        entered.chain(self.pending_in_routine())
    }

    fn waits_of(&self, unit: &super::units::Unit) -> Waits {
        let (to, at) = (unit.addr, unit.deadline);
        match unit.state {
            Progress::Sent if unit.class == Class::Blocking => Waits::Element(to),
            Progress::Sent => Waits::Reply(to),
            Progress::Queued => match self.conns.table[unit.slot as usize].stage {
                Stage::Ready => Waits::Turn(to),
                Stage::Free | Stage::Dialling | Stage::Greeting(_) => Waits::Connection(to),
            },
            Progress::Sleeping(Next::Follow(to)) => Waits::Redirect { to, at },
            Progress::Sleeping(Next::Retry) => Waits::Retry { to, at },
            Progress::Sleeping(Next::Dial | Next::Resend) => Waits::Redial { to, at },
            Progress::Parked(Awaited::Move) => {
                Waits::Connection(self.moving.map_or(to, |moving| moving.to))
            }
            Progress::Parked(Awaited::Primary) => Waits::Primary,
            Progress::Parked(Awaited::Map) => Waits::Topology,
            Progress::Free | Progress::Idle => Waits::Retry { to, at },
        }
    }
}
