//! Sentinel's timer: reconnection, periodic commands and `SDOWN` detection
//! (`sentinelHandleValkeyInstance`, 8.0.1).

use super::instance::Link;
use super::interface::{ConnSlot, Context, Effect};
use super::note::Note;
use super::talk::Party;
use super::{HELLO, HZ, MAX_PENDING, Sentinel, longer_ago};
use crate::valkey::{Command, ErrorKind, Reply, Request, Role, Tag};
use rebound_engine::{Duration, Time};

/// The kind of a request, carried in its tag to route the reply.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub(super) enum Mark {
    /// A command whose reply is discarded.
    Order = 0,
    Ping = 1,
    Info = 2,
    Hello = 3,
    /// `SENTINEL IS-MASTER-DOWN-BY-ADDR`
    Ask = 4,
}

impl Mark {
    pub(super) const fn tag(self) -> Tag {
        Tag::own(self as u32)
    }
}

impl Sentinel {
    /// `sentinelTimer`: handles the primary, its replicas and the other Sentinels in that order,
    /// then completes a finished failover.
    pub(super) fn tick(&mut self, ctx: &mut Context<'_>) {
        self.check_tilt(ctx);
        let primary = self.primary_place();
        self.attend(primary, ctx);
        for sentinels in [false, true] {
            for turn in 0..self.order.len() {
                let place = self.order[turn];
                if place != primary && self.instances[place].is_sentinel() == sentinels {
                    self.attend(place, ctx);
                }
            }
        }
        if self.failover.is_to_switch() {
            self.switch_to_promoted(ctx);
        }
        let hz = HZ + ctx.chooser.below(ctx.tick_stream, "hz", HZ);
        let next = ctx.now + Duration::millis(1_000 / hz);
        ctx.effects.push(Effect::WakeAt(next));
    }

    /// `sentinelCheckTiltCondition`: a process that has not run for two seconds enters TILT.
    fn check_tilt(&mut self, ctx: &mut Context<'_>) {
        if longer_ago(ctx.now, self.ticked_at, self.config.timers.tilt_trigger) {
            self.tilt = Some(ctx.now);
            self.tell(Note::TiltBegins, Party::Sentinel(self.id), ctx);
        }
        self.ticked_at = ctx.now;
    }

    /// Returns whether Sentinel is in TILT, where it monitors but does not act. The first call
    /// after thirty seconds ends TILT.
    fn is_in_tilt(&mut self, ctx: &mut Context<'_>) -> bool {
        let Some(since) = self.tilt else { return false };
        if ctx.now.since(since) < self.config.timers.tilt_period {
            return true;
        }
        self.tilt = None;
        self.tell(Note::TiltEnds, Party::Sentinel(self.id), ctx);
        false
    }

    fn attend(&mut self, place: usize, ctx: &mut Context<'_>) {
        self.reconnect(place, ctx);
        self.ask_regularly(place, ctx);
        if self.is_in_tilt(ctx) {
            return;
        }
        self.check_down(place, ctx);
        if self.is_primary(place) {
            self.check_objectively_down(ctx);
            if self.start_failover_if_needed(ctx) {
                self.ask_others(true, ctx);
            }
            self.advance_failover(ctx);
            self.ask_others(false, ctx);
        }
    }

    /// `sentinelReconnectInstance`: reconnects at most once a second. Requests are queued
    /// meanwhile.
    fn reconnect(&mut self, place: usize, ctx: &mut Context<'_>) {
        let now = ctx.now;
        let instance = &mut self.instances[place];
        let lately = |at| now.since(at) < self.config.timers.ping_period;
        if instance.is_connected() || instance.dialled_at.is_some_and(lately) {
            return;
        }
        instance.dialled_at = Some(now);
        let who = instance.who;
        let subscribes = !instance.is_sentinel() && instance.subscription == Link::Closed;
        if subscribes {
            instance.subscription = Link::Dialling(now);
        }
        if instance.commands == Link::Closed {
            instance.commands = Link::Dialling(now);
            instance.pending = 0;
            instance.note_ping(now);
            ctx.effects.push(Effect::Dial(ConnSlot::commands(who)));
            self.send(place, Mark::Ping, Command::Ping, ctx);
        }
        if subscribes {
            ctx.effects.push(Effect::Dial(ConnSlot::subscription(who)));
        }
    }

    /// Marks a connection established and sends its queued requests.
    pub(super) fn connected(&mut self, slot: ConnSlot, ctx: &mut Context<'_>) {
        let Some(place) = self.place(slot.who()) else {
            return;
        };
        let instance = &mut self.instances[place];
        let link = if slot.is_subscription() {
            &mut instance.subscription
        } else {
            &mut instance.commands
        };
        *link = Link::Open(link.dialled_at().unwrap_or(ctx.now));
        if slot.is_subscription() {
            let request = Request {
                tag: Mark::Order.tag(),
                command: Command::Subscribe(HELLO),
            };
            ctx.effects.push(Effect::Send(slot, request));
        }
        if !slot.is_subscription() {
            let queued = instance.queued.drain(..);
            ctx.effects
                .extend(queued.map(|request| Effect::Send(slot, request)));
        }
    }

    /// `sentinelSendPeriodicCommands`
    fn ask_regularly(&mut self, place: usize, ctx: &mut Context<'_>) {
        let now = ctx.now;
        let instance = &self.instances[place];
        if !instance.is_connected() || instance.pending >= MAX_PENDING {
            return;
        }
        let closely = self.objectively_down
            || self.failover.is_under_way()
            || instance.link_down_seconds != 0;
        let info_period = if !self.is_primary(place) && closely {
            Duration::secs(1)
        } else {
            self.config.timers.info_period
        };
        let ping_period = self.config.down_after.min(self.config.timers.ping_period);
        let due = |at: Option<Time>, period| at.is_none_or(|at| longer_ago(now, at, period));
        let early = |by: Option<Time>| by.is_some_and(|by| now >= by);
        let info_due = !instance.is_sentinel()
            && (due(instance.info_at, info_period) || early(instance.info_by));
        let ping_due = longer_ago(now, instance.pong_at, ping_period)
            && (instance.pinged_at).is_none_or(|at| now.since(at).times(2) > ping_period);
        let hello_due = (due(instance.published_at, self.config.timers.publish_period)
            || early(instance.hello_by))
            && !self.would_be_postponed(place);
        if info_due {
            self.instances[place].info_by = None;
            self.send(place, Mark::Info, Command::Info, ctx);
        }
        if ping_due {
            self.instances[place].note_ping(now);
            self.send(place, Mark::Ping, Command::Ping, ctx);
        }
        if hello_due {
            self.instances[place].hello_by = None;
            self.say_hello(place, ctx);
        }
    }

    /// Returns whether a write pause would postpone PUBLISH, and with it the following PINGs.
    /// Sentinel checks this since 9.0 (PR 1292).
    fn would_be_postponed(&self, place: usize) -> bool {
        let coordinates = self.is_primary(place) && self.failover.is_coordinating();
        self.config.release.coordinates() && (coordinates || self.instances[place].failing_over)
    }

    /// Handles a reply, or a message on the subscription.
    pub(super) fn replied(
        &mut self,
        slot: ConnSlot,
        tag: Tag,
        reply: Reply,
        ctx: &mut Context<'_>,
    ) {
        let Some(place) = self.place(slot.who()) else {
            return;
        };
        let instance = &mut self.instances[place];
        if slot.is_subscription() {
            instance.heard_at = Some(ctx.now);
            if let Reply::Published(message) = reply
                && let Some(hello) = message.hello()
            {
                self.hear_hello(ctx.hellos.get(hello), ctx);
            }
            return;
        }
        instance.pending = instance.pending.saturating_sub(1);
        if tag == Mark::Ping.tag() {
            // `sentinelPingReplyCallback`
            let pong = reply == Reply::Pong;
            if pong {
                instance.rebooted_at = None;
            }
            let passes = |error: ErrorKind| error.is_loading() || error == ErrorKind::MasterDown;
            if pong || matches!(reply, Reply::Error(error) if passes(error)) {
                instance.available_at = ctx.now;
                instance.ping_since = None;
            }
            instance.pong_at = ctx.now;
        } else if tag == Mark::Hello.tag() {
            if !matches!(reply, Reply::Error(_)) {
                instance.published_at = Some(ctx.now);
            }
        } else if tag == Mark::Info.tag() {
            self.refresh(place, reply, ctx);
        } else if let Reply::Sentinel(answer) = reply {
            self.told_of_primary(slot, answer, ctx.now);
        }
    }

    /// `sentinelCheckSubjectivelyDown`: closes silent connections and marks unresponsive instances
    /// `SDOWN`. A primary is also down if it has reported the replica role for too long (issue
    /// 1291), or is still loading too long after a restart.
    fn check_down(&mut self, place: usize, ctx: &mut Context<'_>) {
        let now = ctx.now;
        let is_primary = self.is_primary(place);
        let down_after = self.config.down_after;
        let instance = &mut self.instances[place];
        let silent = match (instance.ping_since, instance.is_connected()) {
            (Some(since), _) => now.since(since),
            (None, false) => now.since(instance.available_at),
            (None, true) => Duration::ZERO,
        };
        let old = |link: Link| {
            link.dialled_at()
                .is_some_and(|at| longer_ago(now, at, self.config.timers.min_link_reconnect_period))
        };
        let half = |since| now.since(since).times(2) > down_after;
        if old(instance.commands) && instance.ping_since.is_some_and(half) && half(instance.pong_at)
        {
            let slot = ConnSlot::commands(instance.who);
            instance.lost(slot);
            ctx.effects.push(Effect::Close(slot));
        }
        let unheard = (instance.heard_at)
            .is_none_or(|at| longer_ago(now, at, self.config.timers.publish_period.times(3)));
        if old(instance.subscription) && unheard {
            let slot = ConnSlot::subscription(instance.who);
            instance.lost(slot);
            ctx.effects.push(Effect::Close(slot));
        }
        let demoted = is_primary
            && instance.role == Role::Replica
            && longer_ago(
                now,
                instance.role_since,
                down_after + self.config.timers.info_period.times(2),
            );
        let loads = (instance.rebooted_at.zip(self.config.reboot_down_after))
            .is_some_and(|(at, allowed)| longer_ago(now, at, allowed));
        let down = silent > down_after || demoted || loads;
        if down != instance.down {
            instance.down = down;
            let who = instance.who;
            if down {
                instance.down_at = Some(now);
            }
            self.tell(if down { Note::Down } else { Note::Up }, who, ctx);
        }
    }
}
