//! Sentinel's timer: reconnection, periodic commands and `SDOWN` detection
//! (`sentinelHandleValkeyInstance`, 8.0.1).

use super::hello::HelloRoute;
use super::instance::InstanceLinkState;
use super::interface::{ConnSlot, Context, Effect};
use super::{HELLO, HZ, InstanceId, MAX_PENDING, Sentinel, SentinelEvent, elapsed_exceeds};
use crate::valkey::{Command, ErrorKind, Reply, Request, RequestTag, Role};
use rebound_engine::{Duration, Time};

/// The kind of a request, carried in its tag to route the reply.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub(super) enum SentinelRequestKind {
    /// A command whose reply is discarded.
    Untracked = 0,
    Ping = 1,
    Info = 2,
    Hello = 3,
    /// `SENTINEL IS-MASTER-DOWN-BY-ADDR`
    Ask = 4,
}

impl SentinelRequestKind {
    pub(super) const fn tag(self) -> RequestTag {
        RequestTag::own(self as u32)
    }
}

impl Sentinel {
    /// `sentinelTimer`: handles the primary, its replicas and the other Sentinels in that order,
    /// then completes a finished failover.
    pub(super) fn tick(&mut self, ctx: &mut Context<'_>) {
        let first_effect = ctx.effects.len();
        self.check_tilt(ctx);
        let primary = self.primary_index();
        if self.monitors {
            self.handle_instance(primary, ctx);
        }
        for sentinels in [false, true] {
            for position in 0..self.order.len() {
                let index = self.order[position];
                if index != primary && self.instances[index].is_sentinel() == sentinels {
                    self.handle_instance(index, ctx);
                }
            }
        }
        if self.failover.is_ready_to_switch() {
            discard_reconfigurations(ctx.effects, first_effect);
            self.switch_to_promoted(ctx);
        }
        let hz = HZ + ctx.chooser.below(ctx.tick_stream, "hz", HZ);
        let next = ctx.now + Duration::millis(1_000 / hz);
        ctx.effects.push(Effect::WakeAt(next));
    }

    /// `sentinelCheckTiltCondition`: a process that has not run for two seconds enters TILT.
    fn check_tilt(&mut self, ctx: &mut Context<'_>) {
        if elapsed_exceeds(ctx.now, self.ticked_at, self.config.timers.tilt_trigger) {
            self.tilt = Some(ctx.now);
            let myself = InstanceId::Sentinel(self.id);
            self.emit(SentinelEvent::TiltBegins, myself, ctx);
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
        self.emit(SentinelEvent::TiltEnds, InstanceId::Sentinel(self.id), ctx);
        false
    }

    fn handle_instance(&mut self, index: usize, ctx: &mut Context<'_>) {
        self.reconnect(index, ctx);
        self.send_periodic_commands(index, ctx);
        if self.is_in_tilt(ctx) {
            return;
        }
        self.check_subjectively_down(index, ctx);
        if self.is_primary(index) {
            self.check_objectively_down(ctx);
            if self.start_failover_if_needed(ctx) {
                self.ask_peers(true, ctx);
            }
            self.advance_failover(ctx);
            self.ask_peers(false, ctx);
        }
    }

    /// `sentinelReconnectInstance`: reconnects at most once a second. Requests are queued
    /// meanwhile.
    fn reconnect(&mut self, index: usize, ctx: &mut Context<'_>) {
        let now = ctx.now;
        let instance = &mut self.instances[index];
        let recent = |at| now.since(at) < self.config.timers.ping_period;
        if instance.is_connected() || instance.dialled_at.is_some_and(recent) {
            return;
        }
        // A connection from before time zero does not delay the next attempt (`last_reconn_time`
        // in `sentinelReconnectInstance`, 8.0.1).
        let was_connected = std::mem::take(&mut instance.was_connected);
        instance.dialled_at = (!was_connected).then_some(now);
        let id = instance.id;
        let subscribes =
            !instance.is_sentinel() && instance.subscription == InstanceLinkState::Closed;
        if subscribes {
            instance.subscription = InstanceLinkState::Connecting(now);
        }
        if instance.commands == InstanceLinkState::Closed {
            instance.commands = InstanceLinkState::Connecting(now);
            instance.pending_commands = 0;
            instance.record_ping(now);
            ctx.effects.push(Effect::Dial(ConnSlot::commands(id)));
            self.send(index, SentinelRequestKind::Ping, Command::Ping, ctx);
        }
        if subscribes {
            ctx.effects.push(Effect::Dial(ConnSlot::subscription(id)));
        }
    }

    /// Marks a connection established and sends its queued requests.
    pub(super) fn handle_connected(&mut self, slot: ConnSlot, ctx: &mut Context<'_>) {
        let Some(index) = self.index_of(slot.instance()) else {
            return;
        };
        let instance = &mut self.instances[index];
        let link = if slot.is_subscription() {
            &mut instance.subscription
        } else {
            &mut instance.commands
        };
        *link = InstanceLinkState::Open(link.dialled_at().unwrap_or(ctx.now));
        if slot.is_subscription() {
            let request = Request {
                tag: SentinelRequestKind::Untracked.tag(),
                command: Command::Subscribe(HELLO),
            };
            ctx.effects.push(Effect::Send(slot, request));
        } else {
            let queued = instance.queued.drain(..);
            ctx.effects
                .extend(queued.map(|request| Effect::Send(slot, request)));
        }
    }

    /// `sentinelSendPeriodicCommands`: sends INFO, PING and the hello message when they are due.
    fn send_periodic_commands(&mut self, index: usize, ctx: &mut Context<'_>) {
        let now = ctx.now;
        let instance = &self.instances[index];
        if !instance.is_connected() || instance.pending_commands >= MAX_PENDING {
            return;
        }

        let needs_frequent_info = self.objectively_down
            || self.failover.is_in_progress()
            || instance.link_down_seconds != 0;
        let info_period = if !self.is_primary(index) && needs_frequent_info {
            Duration::secs(1)
        } else {
            self.config.timers.info_period
        };
        let ping_period = self.ping_period();
        // A hello is a PUBLISH. A write pause would hold it back, and the PINGs behind it too.
        let postponed = self.would_be_postponed(index);

        // A command is due when its period has passed. A Sentinel that was running before time zero
        // is partway through each period, so it also has a first send time for each (`phases`).
        // `take_if_due` clears that time. For INFO the reply does, unless `info_superseded` is set.
        let instance = &mut self.instances[index];
        let period_passed =
            |at: Option<Time>, period| at.is_none_or(|at| elapsed_exceeds(now, at, period));
        let take_if_due = |phase: &mut Option<Time>| phase.take_if(|at| *at <= now).is_some();
        let first_info_due = if instance.phases.info_superseded {
            take_if_due(&mut instance.phases.info)
        } else {
            instance.phases.info.is_some_and(|at| at <= now)
        };
        let info_due = !instance.is_sentinel()
            && (first_info_due || period_passed(instance.info_at, info_period));
        let ping_due = take_if_due(&mut instance.phases.ping)
            || (elapsed_exceeds(now, instance.pong_at, ping_period)
                && (instance.pinged_at).is_none_or(|at| now.since(at).times(2) > ping_period));
        let hello_due = !postponed
            && (take_if_due(&mut instance.phases.hello)
                || period_passed(instance.published_at, self.config.timers.publish_period));

        if info_due {
            self.send(index, SentinelRequestKind::Info, Command::Info, ctx);
        }
        if ping_due {
            self.instances[index].record_ping(now);
            self.send(index, SentinelRequestKind::Ping, Command::Ping, ctx);
        }
        if hello_due {
            self.send_hello(index, ctx);
        }
    }

    /// Returns whether a write pause would postpone PUBLISH, and with it the following PINGs.
    /// Sentinel checks this since 9.0 (PR 1292).
    fn would_be_postponed(&self, index: usize) -> bool {
        let coordinates = self.is_primary(index) && self.failover.is_coordinating();
        self.config.release.coordinates && (coordinates || self.instances[index].failing_over)
    }

    /// Handles a reply, or a message on the subscription.
    pub(super) fn handle_reply(
        &mut self,
        slot: ConnSlot,
        tag: RequestTag,
        reply: Reply,
        ctx: &mut Context<'_>,
    ) {
        let Some(index) = self.index_of(slot.instance()) else {
            return;
        };
        let instance = &mut self.instances[index];

        if slot.is_subscription() {
            instance.heard_at = Some(ctx.now);
            if let Reply::Published(message) = reply
                && let Some(hello) = message.hello_id()
            {
                self.process_hello(ctx.hellos.get(hello), HelloRoute::Relayed, ctx);
            }
            return;
        }

        instance.pending_commands = instance.pending_commands.saturating_sub(1);
        if tag == SentinelRequestKind::Ping.tag() {
            // `sentinelPingReplyCallback`
            let pong = reply == Reply::Pong;
            if pong {
                instance.rebooted_at = None;
            }
            let shows_availability =
                |error: ErrorKind| error.is_loading() || error == ErrorKind::MasterDown;
            if pong || matches!(reply, Reply::Error(error) if shows_availability(error)) {
                instance.available_at = ctx.now;
                instance.ping_since = None;
            }
            instance.pong_at = ctx.now;
        } else if tag == SentinelRequestKind::Hello.tag() {
            if !matches!(reply, Reply::Error(_)) {
                instance.published_at = Some(ctx.now);
            }
        } else if tag == SentinelRequestKind::Info.tag() {
            self.refresh_instance_info(index, reply, ctx);
        } else if let Reply::Sentinel(answer) = reply {
            self.handle_primary_down_reply(slot, answer, ctx.now);
        }
    }

    /// `sentinelCheckSubjectivelyDown`: closes silent connections and marks unresponsive instances
    /// `SDOWN`. A primary is also down if it has reported the replica role for too long (issue
    /// 1291), or is still loading too long after a restart.
    fn check_subjectively_down(&mut self, index: usize, ctx: &mut Context<'_>) {
        let now = ctx.now;
        let is_primary = self.is_primary(index);
        let down_after = self.config.down_after;
        let instance = &mut self.instances[index];

        let silent_for = match (instance.ping_since, instance.is_connected()) {
            (Some(since), _) => now.since(since),
            (None, false) => now.since(instance.available_at),
            (None, true) => Duration::ZERO,
        };

        // Close a silent connection so that it is dialled again, unless it was opened recently.
        let is_old_enough = |link: InstanceLinkState| {
            link.dialled_at().is_some_and(|at| {
                elapsed_exceeds(now, at, self.config.timers.min_link_reconnect_period)
            })
        };
        let exceeds_half_timeout = |since| now.since(since).times(2) > down_after;
        if is_old_enough(instance.commands)
            && instance.ping_since.is_some_and(exceeds_half_timeout)
            && exceeds_half_timeout(instance.pong_at)
        {
            let slot = ConnSlot::commands(instance.id);
            instance.disconnect(slot);
            ctx.effects.push(Effect::Close(slot));
        }

        let subscription_is_silent = (instance.heard_at)
            .is_none_or(|at| elapsed_exceeds(now, at, self.config.timers.publish_period.times(3)));
        if is_old_enough(instance.subscription) && subscription_is_silent {
            let slot = ConnSlot::subscription(instance.id);
            instance.disconnect(slot);
            ctx.effects.push(Effect::Close(slot));
        }

        let grace = || down_after + self.config.timers.info_period.times(2);
        let demoted = is_primary
            && instance.role == Role::Replica
            && elapsed_exceeds(now, instance.role_since, grace());
        let is_stuck_loading = (instance.rebooted_at.zip(self.config.reboot_down_after))
            .is_some_and(|(at, allowed)| elapsed_exceeds(now, at, allowed));
        let down = silent_for > down_after || demoted || is_stuck_loading;

        if down != instance.is_sdown {
            instance.is_sdown = down;
            let id = instance.id;
            if down {
                instance.down_at = Some(now);
                self.emit(SentinelEvent::Down, id, ctx);
            } else {
                self.emit(SentinelEvent::Up, id, ctx);
            }
        }
    }
}

/// Removes the `REPLICAOF` transactions from `effects[first..]`. Sentinel buffers commands until
/// its timer returns, and the switch frees the connections before that (`sentinelResetPrimary`,
/// 8.0.1). A replica therefore never receives the command behind `+slave-reconf-sent-be`.
fn discard_reconfigurations(effects: &mut Vec<Effect>, first: usize) {
    let tag = SentinelRequestKind::Untracked.tag();
    let reconfigures =
        |effect: &mut Effect| matches!(*effect, Effect::Send(_, request) if request.tag == tag);
    effects.extract_if(first.., reconfigures).for_each(drop);
}
