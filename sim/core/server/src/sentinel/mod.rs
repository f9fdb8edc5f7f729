//! Valkey Sentinel, as a pure state machine (`sentinel.c` of 8.0.1 and 9.0.5).
//!
//! Sentinels monitor a primary and its replicas. They fail the primary over on command, or when a
//! quorum considers it down. Requests, replies and wake-ups go in; commands to nodes and to other
//! Sentinels come out.
//!
//! Sentinel knows a node only by its address. A [`NodeId`] here is therefore an index into the
//! address book, and a node that has moved is two instances, as it is for a real Sentinel.

mod commands;
mod election;
mod failover;
mod hello;
mod info;
mod instance;
mod interface;
mod monitor;
mod reconfigure;
mod report;
mod requests;
mod switch;
mod timers;

#[cfg(test)]
mod tests;

pub use crate::valkey::Release;
pub use crate::valkey::sentinel_messages::{
    EVENTS, HELLO, InstanceId, SentinelEvent, SentinelHello, SentinelHelloId,
    SentinelHelloInterner, SentinelId, SentinelQuery, SentinelReply, Vote,
};
pub use failover::FailoverMode;
pub use interface::{ConnSlot, Context, Effect, IncomingConnSlot, Input, SentinelCommand};
pub use reconfigure::SentinelSetting;
pub use report::{MonitoredInstanceInfo, SentinelInfo};
pub use timers::SentinelTimers;

use std::collections::BTreeMap;

use self::election::SentinelVoteState;
use self::failover::SentinelFailoverProgress;
use self::instance::{FirstPeriodicSendTimes, MonitoredInstance};
use crate::valkey::{ClientsByKeyOrChannel, NodeId, Role};
use rebound_engine::{DefaultChoice, Distribution, Duration, Time};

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
    pub timers: SentinelTimers,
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
            timers: SentinelTimers::default(),
        }
    }
}

/// The state machine of one Sentinel process.
#[derive(Debug)]
pub struct Sentinel {
    id: SentinelId,
    config: SentinelConfig,
    /// `config` at the start of a run.
    initial: SentinelConfig,
    /// `false` from `SENTINEL REMOVE` until `SENTINEL MONITOR`.
    monitors: bool,
    /// The addresses under which a primary's `INFO` lists replicas that have moved.
    moved_replicas: BTreeMap<NodeId, NodeId>,
    /// The primary in the initial configuration file.
    configured_primary: NodeId,
    /// The file's `known-replica` and `known-sentinel` lines. A new Sentinel has none.
    known_instances: Vec<InstanceId>,
    /// The node that this Sentinel considers the primary.
    primary: NodeId,
    /// The primary's `config_epoch`.
    config_epoch: u32,
    /// `current_epoch`
    epoch: u32,
    /// This Sentinel's own vote (`leader` and `leader_epoch`).
    vote: SentinelVoteState,
    /// The monitored nodes and the peer Sentinels.
    instances: Vec<MonitoredInstance>,
    /// Indices into `instances`, in the iteration order of Valkey's hash tables.
    order: Vec<usize>,
    /// `SRI_O_DOWN`: a quorum considers the primary down.
    objectively_down: bool,
    failover: SentinelFailoverProgress,
    /// The start of TILT mode, while it lasts.
    tilt: Option<Time>,
    /// `previous_time`
    ticked_at: Time,
    /// The subscribers to Sentinel's events.
    subscribers: ClientsByKeyOrChannel,
}

impl Sentinel {
    /// Creates a stopped Sentinel that monitors `primary` and already knows the `known` instances.
    pub fn new(
        id: SentinelId,
        config: SentinelConfig,
        primary: NodeId,
        known: impl IntoIterator<Item = InstanceId>,
    ) -> Sentinel {
        let mut sentinel = Sentinel {
            id,
            initial: config.clone(),
            monitors: true,
            moved_replicas: BTreeMap::new(),
            config,
            configured_primary: primary,
            known_instances: known.into_iter().collect(),
            primary,
            config_epoch: 0,
            epoch: 0,
            vote: SentinelVoteState::default(),
            instances: Vec::new(),
            order: Vec::new(),
            objectively_down: false,
            failover: SentinelFailoverProgress::default(),
            tilt: None,
            ticked_at: Time::ZERO,
            subscribers: ClientsByKeyOrChannel::default(),
        };
        sentinel.reset();
        sentinel
    }

    /// Restores the initial state for a new run.
    pub fn reset(&mut self) {
        self.config.clone_from(&self.initial);
        self.monitors = true;
        self.moved_replicas.clear();
        self.primary = self.configured_primary;
        self.config_epoch = 0;
        self.epoch = 0;
        self.vote = SentinelVoteState::default();
        self.instances.clear();
        let all = std::iter::once(InstanceId::Node(self.configured_primary))
            .chain(self.known_instances.iter().copied());
        self.instances.extend(all.map(MonitoredInstance::new));
        self.clear_volatile_state();
    }

    /// Ends the process. The known instances, the epochs and the epoch of the last vote survive in
    /// the configuration file, which is rewritten at every change (`rewriteConfigSentinelOption`).
    pub fn crash(&mut self) {
        self.primary = self.current_primary();
        self.vote.leader = None;
        self.clear_volatile_state();
    }

    fn clear_volatile_state(&mut self) {
        let Sentinel {
            id: _,
            config: _,
            configured_primary: _,
            initial: _,
            moved_replicas: _,
            known_instances: _,
            // Persisted in the configuration file.
            primary: _,
            monitors: _,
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
        *failover = SentinelFailoverProgress::default();
        *tilt = None;
        *ticked_at = Time::ZERO;
        subscribers.clear();
    }

    /// Handles an input and appends the resulting effects to `ctx`.
    pub fn handle(&mut self, input: Input, ctx: &mut Context<'_>) {
        match input {
            Input::Start => self.start(ctx),
            Input::Wake => self.tick(ctx),
            Input::Command(command) => self.handle_operator_command(command, ctx),
            Input::Connected(slot) => self.handle_connected(slot, ctx),
            Input::Disconnected(slot) => {
                if let Some(index) = self.index_of(slot.instance()) {
                    self.instances[index].disconnect(slot);
                }
            }
            Input::Reply(slot, tag, reply) => self.handle_reply(slot, tag, reply, ctx),
            Input::Request(peer, request) => self.handle_request(peer, request, ctx),
            Input::Left(peer) => self.set_subscriber(peer, false),
        }
    }

    /// Reinitializes the instances of a process that has just started, and schedules its first
    /// tick.
    fn start(&mut self, ctx: &mut Context<'_>) {
        for instance in &mut self.instances {
            instance.reinit(role_of(instance.id, self.primary), ctx.now);
        }
        self.reshuffle(ctx);

        // A Sentinel that knows its instances when the run begins is treated as already running.
        if ctx.now == Time::ZERO && !self.known_instances.is_empty() {
            self.randomize_phases(ctx);
            for instance in &mut self.instances {
                instance.was_connected = true;
            }
        }

        self.ticked_at = ctx.now;
        let tick_nanos = 1_000_000_000 / HZ;
        let default = DefaultChoice::Always(self.phase_offset(tick_nanos));
        let delay = (ctx.chooser).one_of(ctx.tick_stream, "tick", tick_nanos, default);
        ctx.effects.push(Effect::WakeAt(ctx.now + Duration(delay)));
    }

    /// Gives the periodic commands random phases, for a Sentinel that was running before time zero.
    /// At phase zero they count from the first connection.
    fn randomize_phases(&mut self, ctx: &mut Context<'_>) {
        let mut first = |topic, period: Duration| {
            let phase = ctx.chooser.below(ctx.tick_stream, topic, period.0);
            (phase > 0).then_some(ctx.now + Duration(phase))
        };
        let phases = FirstPeriodicSendTimes {
            info: first("info", self.config.timers.info_period),
            info_superseded: false,
            hello: first("hello", self.config.timers.publish_period),
            ping: first("ping", self.ping_period()),
        };
        for instance in &mut self.instances {
            instance.phases = phases;
        }
    }

    fn ping_period(&self) -> Duration {
        self.config.down_after.min(self.config.timers.ping_period)
    }

    /// Returns a phase offset unique to this Sentinel, so that by default no two timers fire
    /// together.
    fn phase_offset(&self, period: u64) -> u64 {
        period * u64::from(self.id.0 % 16) / 16
    }

    fn reshuffle(&mut self, ctx: &mut Context<'_>) {
        self.order.clear();
        for index in 0..self.instances.len() {
            self.insert_at_random(index, ctx);
        }
    }

    /// Inserts an instance at a random position, because each process seeds its hash tables
    /// differently.
    fn insert_at_random(&mut self, index: usize, ctx: &mut Context<'_>) {
        let positions = self.order.len() as u64 + 1;
        let last = DefaultChoice::Always(positions - 1);
        let position = (ctx.chooser).one_of(ctx.tick_stream, "turn", positions, last);
        self.order.insert(position as usize, index);
    }

    fn index_of(&self, id: InstanceId) -> Option<usize> {
        self.instances.iter().position(|instance| instance.id == id)
    }

    fn primary_index(&self) -> usize {
        self.index_of(InstanceId::Node(self.primary))
            .expect("the primary is one of those that it watches")
    }

    fn is_primary(&self, index: usize) -> bool {
        self.instances[index].id == InstanceId::Node(self.primary)
    }

    /// Returns all other Sentinels that this one has ever discovered.
    fn peers(&self) -> impl Iterator<Item = &MonitoredInstance> {
        self.instances
            .iter()
            .filter(|instance| instance.is_sentinel())
    }

    /// Returns the known replicas.
    fn replicas(&self) -> impl Iterator<Item = &MonitoredInstance> {
        let primary = InstanceId::Node(self.primary);
        self.instances
            .iter()
            .filter(move |instance| !instance.is_sentinel() && instance.id != primary)
    }

    /// `sentinelFlushConfig` blocks until the file is on disk. If two Sentinels start an election
    /// within that time, each has voted for itself.
    fn flush_config(&self, ctx: &mut Context<'_>) {
        let takes = (ctx.chooser).sample(ctx.disk_stream, "disk", &self.config.config_write);
        ctx.effects.push(Effect::Write(takes));
    }

    /// `sentinelEvent`: logs an event and publishes it to subscribers.
    fn emit(&self, kind: SentinelEvent, about: InstanceId, ctx: &mut Context<'_>) {
        self.log(kind, about, ctx);
        self.publish(kind, about, ctx);
    }

    fn log(&self, kind: SentinelEvent, about: InstanceId, ctx: &mut Context<'_>) {
        ctx.effects.push(Effect::Note {
            what: kind,
            about,
            epoch: self.epoch,
        });
    }
}

/// Returns an instance's role in Sentinel's table, regardless of the role that it reports.
fn role_of(id: InstanceId, primary: NodeId) -> Role {
    if id == InstanceId::Node(primary) {
        Role::Primary
    } else {
        Role::Replica
    }
}

fn elapsed_exceeds(now: Time, since: Time, span: Duration) -> bool {
    now.since(since) > span
}
