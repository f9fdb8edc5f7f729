//! Valkey Sentinel, as a pure state machine (`sentinel.c` of 8.0.1 and 9.0.5).
//!
//! Sentinels monitor a primary and its replicas. They fail the primary over on command, or when a
//! quorum considers it down. Requests, replies and wake-ups go in; commands to nodes and to other
//! Sentinels come out.

mod election;
mod failover;
mod hello;
mod info;
mod instance;
mod interface;
mod monitor;
mod note;
mod orders;
mod release;
mod service;
mod survey;
mod switch;
mod talk;
mod timers;

#[cfg(test)]
mod tests;

pub use failover::Way;
pub use interface::{ConnSlot, Context, Effect, Input, PeerSlot, SentinelCommand};
pub use note::Note;
pub use release::Release;
pub use survey::{Survey, Watched};
pub use talk::{Answer, Hello, HelloId, Hellos, Party, Query, SentinelId, Vote};
pub use timers::Timers;

use self::election::Ballot;
use self::failover::Failover;
use self::instance::Instance;
use crate::valkey::{Interests, NodeId, Role};
use rebound_engine::{Calm, Distribution, Duration, Time};

/// The channel `__sentinel__:hello`. A scenario cannot name it.
pub const HELLO: u32 = u32::MAX;

/// All channels on which Sentinels publish their events (`PSUBSCRIBE *`).
pub const EVENTS: u32 = u32::MAX - 1;

/// Sentinel's listening port (`REDIS_SENTINEL_PORT`).
pub const PORT: u16 = 26379;

/// `SENTINEL_MAX_PENDING_COMMANDS`
const MAX_PENDING: u32 = 100;
/// `CONFIG_DEFAULT_HZ`. Each tick picks a random rate between this and twice this, which
/// desynchronises Sentinels (`sentinelTimer`).
const HZ: u64 = 10;

/// Sentinel's configuration file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SentinelConfig {
    /// The release of the Sentinel binary.
    pub release: Release,
    /// The number of Sentinels that must consider the primary down before a failover can start.
    pub quorum: u32,
    /// `down-after-milliseconds`
    pub down_after: Duration,
    /// `failover-timeout`
    pub failover_timeout: Duration,
    /// `parallel-syncs`
    pub parallel_syncs: u32,
    /// `master-reboot-down-after-period`: the time that a restarted primary may spend loading
    /// before it is down. `None` means no limit.
    pub reboot_down_after: Option<Duration>,
    /// The time to rewrite the configuration file, which happens at every change.
    pub config_write: Distribution,
    /// The built-in periods and timeouts, which the file cannot set.
    pub timers: Timers,
}

impl Default for SentinelConfig {
    fn default() -> Self {
        SentinelConfig {
            release: Release::default(),
            quorum: 2,
            down_after: Duration::secs(30),
            failover_timeout: Duration::secs(180),
            parallel_syncs: 1,
            reboot_down_after: None,
            config_write: Distribution::Constant(Duration::ZERO),
            timers: Timers::default(),
        }
    }
}

/// The state machine of one Sentinel process.
#[derive(Debug)]
pub struct Sentinel {
    id: SentinelId,
    config: SentinelConfig,
    /// The primary in the initial configuration file.
    configured: NodeId,
    /// The file's `known-replica` and `known-sentinel` lines. A new Sentinel has none.
    known: Vec<Party>,
    /// The node that this Sentinel considers the primary.
    primary: NodeId,
    /// The primary's `config_epoch`.
    config_epoch: u32,
    /// `current_epoch`
    epoch: u32,
    /// This Sentinel's own vote (`leader` and `leader_epoch`).
    vote: Ballot,
    /// The monitored nodes and the peer Sentinels.
    instances: Vec<Instance>,
    /// Indices into `instances`, in the iteration order of Valkey's hash tables.
    order: Vec<usize>,
    /// `SRI_O_DOWN`: a quorum considers the primary down.
    objectively_down: bool,
    failover: Failover,
    /// The start of TILT mode, while it lasts.
    tilt: Option<Time>,
    /// `previous_time`
    ticked_at: Time,
    /// The subscribers to Sentinel's events.
    subscribers: Interests,
}

impl Sentinel {
    /// Creates a stopped Sentinel that monitors `primary` and already knows the `known` instances.
    pub fn new(
        id: SentinelId,
        config: SentinelConfig,
        primary: NodeId,
        known: impl IntoIterator<Item = Party>,
    ) -> Sentinel {
        let mut sentinel = Sentinel {
            id,
            config,
            configured: primary,
            known: known.into_iter().collect(),
            primary,
            config_epoch: 0,
            epoch: 0,
            vote: Ballot::default(),
            instances: Vec::new(),
            order: Vec::new(),
            objectively_down: false,
            failover: Failover::default(),
            tilt: None,
            ticked_at: Time::ZERO,
            subscribers: Interests::default(),
        };
        sentinel.reset();
        sentinel
    }

    /// Restores the initial state for a new run.
    pub fn reset(&mut self) {
        self.primary = self.configured;
        self.config_epoch = 0;
        self.epoch = 0;
        self.vote = Ballot::default();
        self.instances.clear();
        let all = std::iter::once(Party::Node(self.configured)).chain(self.known.iter().copied());
        self.instances.extend(all.map(Instance::new));
        self.forget_process();
    }

    /// Ends the process. The known instances, the epochs and the epoch of the last vote survive in
    /// the configuration file, which is rewritten at every change (`rewriteConfigSentinelOption`).
    pub fn crash(&mut self) {
        self.primary = self.current_primary();
        self.vote.leader = None;
        self.forget_process();
    }

    fn forget_process(&mut self) {
        let Sentinel {
            id: _,
            config: _,
            configured: _,
            known: _,
            // Persisted in the configuration file.
            primary: _,
            config_epoch: _,
            epoch: _,
            vote: _,
            instances: _,
            order,
            objectively_down,
            failover,
            tilt,
            ticked_at,
            subscribers,
        } = self;
        order.clear();
        *objectively_down = false;
        *failover = Failover::default();
        *tilt = None;
        *ticked_at = Time::ZERO;
        subscribers.clear();
    }

    /// Handles an input and appends the resulting effects to `ctx`.
    pub fn handle(&mut self, input: Input, ctx: &mut Context<'_>) {
        match input {
            Input::Start => {
                for instance in &mut self.instances {
                    instance.meet(role_of(instance.who, self.primary), ctx.now);
                }
                self.order_anew(ctx);
                if ctx.now == Time::ZERO && !self.known.is_empty() {
                    self.have_run_before(ctx);
                }
                self.ticked_at = ctx.now;
                let tick = 1_000_000_000 / HZ;
                let apart = Calm::Always(self.part_of(tick));
                let first = (ctx.chooser).one_of(ctx.tick_stream, "tick", tick, apart);
                ctx.effects.push(Effect::WakeAt(ctx.now + Duration(first)));
            }
            Input::Wake => self.tick(ctx),
            Input::Command(SentinelCommand::Failover(way)) => self.failover_command(way, ctx),
            Input::Command(SentinelCommand::Reset) => self.reset_command(ctx),
            Input::Connected(slot) => self.connected(slot, ctx),
            Input::Disconnected(slot) => {
                if let Some(place) = self.place(slot.who()) {
                    self.instances[place].lost(slot);
                }
            }
            Input::Reply(slot, tag, reply) => self.replied(slot, tag, reply, ctx),
            Input::Request(peer, request) => self.answer(peer, request, ctx),
            Input::Left(peer) => self.set_subscriber(peer, false),
        }
    }

    /// Gives the INFO and hello timers random phases, for a Sentinel that was running before time
    /// zero.
    fn have_run_before(&mut self, ctx: &mut Context<'_>) {
        let mut part =
            |topic, period: Duration| Duration(ctx.chooser.below(ctx.tick_stream, topic, period.0));
        let timers = &self.config.timers;
        let info = part("info", timers.info_period);
        let hello = part("hello", timers.publish_period);
        for instance in &mut self.instances {
            instance.info_by = Some(ctx.now + info);
            instance.hello_by = Some(ctx.now + hello);
        }
    }

    /// Returns a phase offset unique to this Sentinel, so that by default no two timers fire
    /// together.
    fn part_of(&self, period: u64) -> u64 {
        period * u64::from(self.id.0 % 16) / 16
    }

    fn order_anew(&mut self, ctx: &mut Context<'_>) {
        self.order.clear();
        for place in 0..self.instances.len() {
            self.put_in_order(place, ctx);
        }
    }

    /// Inserts an instance at a random position, because each process seeds its hash tables
    /// differently.
    fn put_in_order(&mut self, place: usize, ctx: &mut Context<'_>) {
        let turns = self.order.len() as u64 + 1;
        let last = Calm::Always(turns - 1);
        let turn = (ctx.chooser).one_of(ctx.tick_stream, "turn", turns, last);
        self.order.insert(turn as usize, place);
    }

    fn place(&self, who: Party) -> Option<usize> {
        self.instances
            .iter()
            .position(|instance| instance.who == who)
    }

    fn primary_place(&self) -> usize {
        self.place(Party::Node(self.primary))
            .expect("the primary is one of those that it watches")
    }

    fn is_primary(&self, place: usize) -> bool {
        self.instances[place].who == Party::Node(self.primary)
    }

    /// Returns all other Sentinels that this one has ever discovered.
    fn peers(&self) -> impl Iterator<Item = &Instance> {
        self.instances
            .iter()
            .filter(|instance| instance.is_sentinel())
    }

    /// Returns the known replicas.
    fn replicas(&self) -> impl Iterator<Item = &Instance> {
        let primary = Party::Node(self.primary);
        self.instances
            .iter()
            .filter(move |instance| !instance.is_sentinel() && instance.who != primary)
    }

    /// `sentinelFlushConfig` blocks until the file is on disk. If two Sentinels start an election
    /// within that time, each has voted for itself.
    fn save(&self, ctx: &mut Context<'_>) {
        let takes = (ctx.chooser).sample(ctx.disk_stream, "disk", &self.config.config_write);
        ctx.effects.push(Effect::Write(takes));
    }

    /// `sentinelEvent`: logs an event and publishes it to subscribers.
    fn tell(&self, what: Note, about: Party, ctx: &mut Context<'_>) {
        self.log(what, about, ctx);
        self.publish(what, about, ctx);
    }

    fn log(&self, what: Note, about: Party, ctx: &mut Context<'_>) {
        ctx.effects.push(Effect::Note {
            what,
            about,
            epoch: self.epoch,
        });
    }
}

/// Returns an instance's role in Sentinel's table, regardless of the role that it reports.
fn role_of(who: Party, primary: NodeId) -> Role {
    if who == Party::Node(primary) {
        Role::Primary
    } else {
        Role::Replica
    }
}

fn longer_ago(now: Time, since: Time, span: Duration) -> bool {
    now.since(since) > span
}
