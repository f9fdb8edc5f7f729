//! A fast path for the common case: a client that sends one command at a time on an idle connection
//! and receives a successful reply.
//!
//! Most inputs of most runs are such steps. They need none of the client's tables, so they take a
//! fraction of the time and memory, like TCP's header prediction. The fast path applies no policy:
//! any other input first updates the tables and then takes the general path. Both paths have the
//! same effects, which `tests/random.rs` checks for every preset.

use super::generate::{CommandOrTransaction, GeneratedCommand, generate};
use super::in_flight::{InFlightCommand, LastReplyKind};
use super::replies::{classify_reply, read_result};
use super::routing::RoutingInfo;
use super::{Client, PendingCommandInfo, WaitReason, WorkloadWorker};
use crate::event::{ClientEvent, CommandOutcome};
use crate::interface::{ConnSlot, Context, Effect, Input};
use crate::spec::ClientSpec;
use crate::tables::pool::{ConnState, ConnectionPurpose};
use rebound_engine::{Duration, Time};
use rebound_server::valkey::{Addr, Reply, Request, RequestTag};

/// The only worker.
const WORKER: u16 = 0;

/// The state that a client on the fast path keeps outside its tables.
#[derive(Copy, Clone, Debug, Hash)]
pub(super) struct ClientFastPathState {
    /// The earliest of the client's other timers.
    other_timers: Time,
    /// The earliest reply deadline set so far, even if that command has completed.
    earliest_deadline: Time,
    /// The issue time of the open command, or else of the next one.
    issue_at: Time,
    /// The command that waits for its reply.
    open_command: Option<GeneratedCommand>,
    /// The connection of the latest command.
    conn: Option<IdleConnection>,
}

/// A ready connection that nothing else uses.
#[derive(Copy, Clone, Debug, Hash)]
struct IdleConnection {
    slot: ConnSlot,
    addr: Addr,
    node: Addr,
}

/// The effects of one step on the fast path, in the order of the fields.
pub struct FastPathEffects {
    pub note: ClientEvent,
    pub send: Option<(ConnSlot, Request)>,
    pub wake_at: Option<Time>,
}

impl ClientFastPathState {
    /// Returns the earliest timer other than the worker's.
    #[inline]
    fn next_other_timer(&self) -> Time {
        self.other_timers.min(self.earliest_deadline)
    }

    /// Returns the earliest timer.
    #[inline]
    pub(super) fn next_due(&self) -> Time {
        match self.open_command {
            Some(_) => self.next_other_timer(),
            None => self.next_other_timer().min(self.issue_at),
        }
    }

    #[inline]
    fn in_flight_command(
        &self,
        number: u32,
        generated: &GeneratedCommand,
        from: Addr,
    ) -> InFlightCommand {
        InFlightCommand::new(number, generated, WORKER, self.issue_at, from)
    }
}

impl Client {
    /// The length in bytes of the prefix of the struct that the fast path reads.
    pub const FAST_PATH_BYTES: usize = std::mem::offset_of!(Client, renewal_commands);

    /// Returns true if the next input is likely to need more than that prefix.
    #[inline]
    pub fn needs_tables(&self) -> bool {
        (self.fast_path.as_ref()).is_none_or(|fast_path| fast_path.conn.is_none())
    }

    /// Enters the fast path if the client's only activity is one thinking worker.
    #[inline]
    pub(super) fn enter_fast_path(&mut self, spec: &ClientSpec) {
        if self.open == 0
            && self.workers.len() == 1
            && spec.workload.pipeline == 1
            && self.subscriptions.is_empty()
            && !self.draining
            && !self.needs_discovery(spec)
            && let Some((issue_at, _)) = self.worker_timers.pop_due(Time::NEVER)
        {
            let earliest_deadline = std::mem::replace(&mut self.batches.earliest, Time::NEVER);
            self.fast_path = Some(ClientFastPathState {
                other_timers: self.next_due(),
                earliest_deadline,
                issue_at,
                open_command: None,
                conn: None,
            });
        }
    }

    /// Leaves the fast path, bringing the tables to the state that the general path would have
    /// produced.
    #[inline(never)]
    pub(crate) fn leave_fast_path(&mut self, spec: &ClientSpec) {
        let Some(fast_path) = self.fast_path.take() else {
            return;
        };
        self.batches.earliest = fast_path.earliest_deadline;
        let Some((generated, conn)) = fast_path.open_command.zip(fast_path.conn) else {
            return self.worker_timers.push(fast_path.issue_at, WORKER);
        };
        self.workers[usize::from(WORKER)] = WorkloadWorker {
            remaining_commands: 1,
            think: generated.think,
        };
        let batch = self
            .batches
            .take(ConnectionPurpose::Shared, conn.addr, fast_path.issue_at);
        self.enter(
            batch,
            fast_path.in_flight_command(self.latest_number(), &generated, self.primary),
        );
        let deadline = fast_path.issue_at + spec.policy.reply_timeout();
        self.await_replies(batch, conn.slot.0, 1, deadline);
    }

    /// Like [`handle`](Self::handle), but returns the effects of a fast-path step instead of
    /// pushing them to the context, so that the driver can perform them directly.
    #[inline(always)]
    pub fn step(
        &mut self,
        spec: &ClientSpec,
        input: Input,
        ctx: &mut Context<'_>,
    ) -> Option<FastPathEffects> {
        // The fast path has two steps, a reply and the next command. It takes them only while no
        // other timer is due.
        if let Input::Reply(slot, tag, reply) = &input {
            if let Some(step) = self.complete_fast(ctx.now, *slot, *tag, reply) {
                return Some(step);
            }
        } else if let Some(fast_path) = &self.fast_path
            && matches!(input, Input::Wake)
            && ctx.now < fast_path.next_other_timer()
            && fast_path.open_command.is_none()
            && fast_path.issue_at == ctx.now
            && self.commands_left(spec) > 0
        {
            self.wake_ups.expire(ctx.now);
            let generated = generate(spec, self.id, ctx);
            let step = self.issue_fast(spec, ctx, &generated);
            if step.is_none() {
                self.issue_on_general_path(spec, ctx, move |_| generated);
            }
            return step;
        }

        let is_stale_wake_up = matches!(input, Input::Wake) && self.skip_stale_deadline(ctx);
        if !is_stale_wake_up {
            self.handle_general(spec, input, ctx);
        }
        None
    }

    /// Consumes a wake-up for the deadline of a command that has already completed, if the worker
    /// is thinking and no other timer is due. Returns true if it did.
    #[inline]
    fn skip_stale_deadline(&mut self, ctx: &mut Context<'_>) -> bool {
        let Some(fast_path) = self.fast_path.as_mut().filter(|fast_path| {
            fast_path.open_command.is_none()
                && fast_path.earliest_deadline <= ctx.now
                && ctx.now < fast_path.other_timers.min(fast_path.issue_at)
        }) else {
            return false;
        };
        fast_path.earliest_deadline = Time::NEVER;
        self.wake_ups.expire(ctx.now);
        let due = fast_path.next_due();
        ctx.effects
            .extend(self.wake_ups.request(due).then_some(Effect::WakeAt(due)));
        true
    }

    /// Issues a single command on an idle shared connection. Returns `None`, and changes nothing,
    /// if the command needs the general path.
    #[inline(always)]
    fn issue_fast(
        &mut self,
        spec: &ClientSpec,
        ctx: &Context<'_>,
        generated: &GeneratedCommand,
    ) -> Option<FastPathEffects> {
        let CommandOrTransaction::Single(command) = generated.body else {
            return None;
        };
        if ConnectionPurpose::of(generated.kind) != ConnectionPurpose::Shared {
            return None;
        }

        let number = self.issued_commands as u32;
        let addr = self.first_destination(
            spec,
            ctx,
            RoutingInfo {
                number,
                kind: generated.kind,
                slot: generated.slot,
            },
        )?;
        let conn = match self.fast_path.as_ref()?.conn {
            Some(conn) if conn.addr == addr => conn,
            Some(_) | None => self.idle_connection(addr)?,
        };

        let fast_path = self.fast_path.as_mut()?;
        let deadline = ctx.now + spec.policy.reply_timeout();
        fast_path.earliest_deadline = fast_path.earliest_deadline.min(deadline);
        fast_path.open_command = Some(*generated);
        fast_path.conn = Some(conn);
        self.issued_commands += 1;
        self.open += 1;

        let tag = RequestTag::command(number);
        let until = fast_path.next_other_timer();
        Some(FastPathEffects {
            note: fast_path
                .in_flight_command(number, generated, self.primary)
                .issued_event(spec),
            send: Some((conn.slot, Request { tag, command })),
            wake_at: self.wake_ups.request(until).then_some(until),
        })
    }

    /// Issues a generated command that the fast path cannot handle. It comes as a copy in a closure,
    /// so that the fast path can keep the original in registers.
    #[cold]
    fn issue_on_general_path(
        &mut self,
        spec: &ClientSpec,
        ctx: &mut Context<'_>,
        generated: impl Fn(&mut Context<'_>) -> GeneratedCommand,
    ) {
        self.leave_fast_path(spec);
        self.worker_timers.clear();
        self.issue_from(spec, ctx, WORKER, ctx.now, generated);
        self.finish_input(spec, ctx);
    }

    /// Completes the open command if `reply` serves it and a think time follows. Returns `None`,
    /// and changes nothing, if the reply needs the general path.
    #[inline(always)]
    pub fn complete_fast(
        &mut self,
        now: Time,
        slot: ConnSlot,
        tag: RequestTag,
        reply: &Reply,
    ) -> Option<FastPathEffects> {
        let number = self.latest_number();
        let fast_path = self.fast_path.as_mut()?;
        let generated = fast_path.open_command.as_ref()?;
        let conn = fast_path.conn?;
        let is_awaited = slot == conn.slot && tag.part_of() == Some(number);
        if !is_awaited
            || now >= fast_path.next_other_timer()
            || !matches!(classify_reply(reply), LastReplyKind::Served)
            || generated.think == Duration::ZERO
        {
            return None;
        }

        let command = InFlightCommand {
            saw: read_result(reply),
            ..fast_path.in_flight_command(number, generated, conn.node)
        };
        fast_path.issue_at = now + generated.think;
        fast_path.open_command = None;
        self.open -= 1;

        let due = fast_path.next_due();
        Some(FastPathEffects {
            note: command.ended_event(now, CommandOutcome::Served),
            send: None,
            wake_at: self.wake_ups.request(due).then_some(due),
        })
    }

    /// Returns the connection that a command to `addr` would use, if it can be sent immediately.
    #[inline(never)]
    fn idle_connection(&self, addr: Addr) -> Option<IdleConnection> {
        let mut pool = self.conns.pooled_conns();
        let (slot, conn) =
            pool.find(|(_, conn)| conn.addr == addr && conn.class == ConnectionPurpose::Shared)?;
        let is_used =
            !conn.is_idle() || conn.in_transaction || conn.dirty || conn.first_timeout.is_some();
        (conn.state == ConnState::Ready && !is_used).then_some(IdleConnection {
            slot: ConnSlot(slot),
            addr,
            node: conn.node,
        })
    }

    /// Returns the open command of the fast path.
    pub(crate) fn pending_on_fast_path(&self) -> Option<PendingCommandInfo> {
        let fast_path = self.fast_path.as_ref()?;
        let (generated, conn) = fast_path.open_command.zip(fast_path.conn)?;
        Some(PendingCommandInfo {
            command: self.latest_number(),
            kind: generated.kind,
            issued_at: fast_path.issue_at,
            queued: Duration::ZERO,
            waits: WaitReason::Reply(conn.addr),
            over: Some(conn.slot.0),
        })
    }

    #[inline]
    fn latest_number(&self) -> u32 {
        (self.issued_commands as u32).wrapping_sub(1)
    }
}
