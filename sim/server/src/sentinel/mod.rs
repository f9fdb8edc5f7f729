//! Sentinel: processes that watch a primary and its replicas from outside, and replace the primary
//! when they are told to, or when enough of them find it down (`sentinel.c` of 8.0.1 and 9.0.5).
//!
//! Each is a pure state machine, like servers and clients: requests, replies and wake-ups go in,
//! commands to nodes and to other Sentinels come out.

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

/// The channel `__sentinel__:hello`, which no scenario can name.
pub const HELLO: u32 = u32::MAX;

/// All channels on which Sentinels publish their events (`PSUBSCRIBE *`).
pub const EVENTS: u32 = u32::MAX - 1;

/// The port on which it listens (`REDIS_SENTINEL_PORT`).
pub const PORT: u16 = 26379;

/// `SENTINEL_MAX_PENDING_COMMANDS`
const MAX_PENDING: u32 = 100;
/// `CONFIG_DEFAULT_HZ`: a tick comes this often, or up to twice as often, drawn anew each time so
/// that several Sentinels fall out of step (`sentinelTimer`).
const HZ: u64 = 10;

/// Sentinel's configuration file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SentinelConfig {
    /// What it can do.
    pub release: Release,
    /// How many Sentinels must find the primary down before one of them may replace it.
    pub quorum: u32,
    /// `down-after-milliseconds`
    pub down_after: Duration,
    /// `failover-timeout`
    pub failover_timeout: Duration,
    /// `parallel-syncs`
    pub parallel_syncs: u32,
    /// `master-reboot-down-after-period`: how long a primary may load its data after a restart
    /// before it is down; none for as long as it takes.
    pub reboot_down_after: Option<Duration>,
    /// How long it takes to write the configuration file, which happens at every change.
    pub config_write: Distribution,
    /// What no file says.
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

/// A Sentinel.
#[derive(Debug)]
pub struct Sentinel {
    id: SentinelId,
    config: SentinelConfig,
    /// The primary of its configuration file at first.
    configured: NodeId,
    /// Whom else that file names (`known-replica`, `known-sentinel`). If it names nobody, Sentinel is new.
    known: Vec<Party>,
    /// What it takes for the primary.
    primary: NodeId,
    /// `config_epoch` of what it takes for the primary.
    config_epoch: u32,
    /// `current_epoch`
    epoch: u32,
    /// Its own vote about the primary (`leader` and `leader_epoch`).
    vote: Ballot,
    /// The nodes and the other Sentinels that it watches.
    instances: Vec<Instance>,
    /// The places of the instances in the order in which its hash tables give them.
    order: Vec<usize>,
    /// Whether enough Sentinels find the primary down (`SRI_O_DOWN`).
    objectively_down: bool,
    failover: Failover,
    /// When it entered TILT, if it is there.
    tilt: Option<Time>,
    /// `previous_time`
    ticked_at: Time,
    /// Who has subscribed to its events.
    subscribers: Interests,
}

impl Sentinel {
    /// A Sentinel that has not been started. It is to watch `primary`, and has met `known` before.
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

    /// Prepares for a new run.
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

    /// The process ends. Its configuration file, which it rewrites at every change, keeps whom it
    /// knows, the epochs, and for which epoch it has voted (`rewriteConfigSentinelOption`).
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
            // What the configuration file keeps.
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

    /// Handles an input; what it wants done is in the context then.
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

    /// The run begins in the middle of a Sentinel's life: when it asks for INFO next, and says hello, is
    /// left to chance.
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

    /// A part of a period that no other Sentinel has: calmly they are not at it at the same time.
    fn part_of(&self, period: u64) -> u64 {
        period * u64::from(self.id.0 % 16) / 16
    }

    fn order_anew(&mut self, ctx: &mut Context<'_>) {
        self.order.clear();
        for place in 0..self.instances.len() {
            self.put_in_order(place, ctx);
        }
    }

    /// An instance gets its place in a hash table: whichever, since each process hashes differently.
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

    /// The place of what it takes for the primary.
    fn primary_place(&self) -> usize {
        self.place(Party::Node(self.primary))
            .expect("the primary is one of those that it watches")
    }

    fn is_primary(&self, place: usize) -> bool {
        self.instances[place].who == Party::Node(self.primary)
    }

    /// The other Sentinels that it has ever met.
    fn peers(&self) -> impl Iterator<Item = &Instance> {
        self.instances
            .iter()
            .filter(|instance| instance.is_sentinel())
    }

    /// The primary's replicas, as far as it has met them.
    fn replicas(&self) -> impl Iterator<Item = &Instance> {
        let primary = Party::Node(self.primary);
        self.instances
            .iter()
            .filter(move |instance| !instance.is_sentinel() && instance.who != primary)
    }

    /// `sentinelFlushConfig`: nothing else is done until the file is on the disk. Of two Sentinels that
    /// want to be voted for within that time, each has voted for itself.
    fn save(&self, ctx: &mut Context<'_>) {
        let takes = (ctx.chooser).sample(ctx.disk_stream, "disk", &self.config.config_write);
        ctx.effects.push(Effect::Write(takes));
    }

    /// Tells its log, and whoever has subscribed to its events (`sentinelEvent`).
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

/// What an instance is in Sentinel's own table, whatever a node says of itself.
fn role_of(who: Party, primary: NodeId) -> Role {
    if who == Party::Node(primary) {
        Role::Primary
    } else {
        Role::Replica
    }
}

/// Whether more than `span` has passed since something that has happened.
fn longer_ago(now: Time, since: Time, span: Duration) -> bool {
    now.since(since) > span
}
