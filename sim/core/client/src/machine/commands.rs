//! The life cycle of a command: issuing, sending, resending and completing it.

use super::Client;
use super::generate::{CommandOrTransaction, GeneratedCommand, generate, inner_command};
use super::in_flight::{InFlightCommand, LastReplyKind};
use crate::event::CommandOutcome;
use crate::interface::{ConnSlot, Context, Effect};
use crate::policy::{PipelineResendScope, RedirectAction, RefreshTrigger, TimeoutAction};
use crate::spec::ClientSpec;
use crate::tables::batches::{AfterBackoffAction, BatchState, CommandBatch};
use crate::tables::pool::ConnectionPurpose;
use rebound_engine::{Duration, Time};
use rebound_server::valkey::{Command, Request, RequestTag};

/// The worker index of a command that belongs to an open loop or renews a subscription.
pub(super) const NO_WORKER: u16 = u16::MAX;

impl Client {
    /// Issues a worker's next command or pipeline.
    pub(super) fn issue_next(
        &mut self,
        spec: &ClientSpec,
        ctx: &mut Context<'_>,
        worker: u16,
        wanted_at: Time,
    ) {
        let id = self.id;
        self.issue_from(spec, ctx, worker, wanted_at, |ctx| generate(spec, id, ctx));
    }

    /// Returns the number of commands that the application has yet to issue.
    #[inline]
    pub(super) fn commands_left(&self, spec: &ClientSpec) -> u64 {
        let left = |most: u64| most.saturating_sub(self.issued_commands - self.renewal_commands);
        spec.workload.commands.map_or(u64::MAX, left)
    }

    /// Like [`issue_next`](Self::issue_next), but takes the commands from `next`.
    #[inline]
    pub(super) fn issue_from(
        &mut self,
        spec: &ClientSpec,
        ctx: &mut Context<'_>,
        worker: u16,
        wanted_at: Time,
        next: impl Fn(&mut Context<'_>) -> GeneratedCommand,
    ) {
        let count = u64::from(spec.workload.pipeline).min(self.commands_left(spec));
        // A draining client has been told to issue no new commands.
        if count == 0 || self.draining {
            return;
        }

        let batch = self
            .batches
            .take(ConnectionPurpose::Shared, self.primary, ctx.now);
        for index in 0..count {
            let generated = next(ctx);
            // The commands of an open loop have no worker.
            if index == 0 && worker != NO_WORKER {
                let worker_state = &mut self.workers[usize::from(worker)];
                worker_state.remaining_commands = count as u16;
                worker_state.think = generated.think;
            }
            self.add(spec, ctx, batch, generated, worker, wanted_at);
            if count == 1 {
                self.batches.batch_mut(batch).class = ConnectionPurpose::of(generated.kind);
            }
        }

        // Replies are handled one by one, unless the policy may resend several commands together.
        let entry = self.batches.batch_mut(batch);
        entry.pipelined = count > 1;
        entry.each = count == 1
            || spec.policy.batch == PipelineResendScope::Each
            || spec.policy.redirect == RedirectAction::Surface
            || !spec.policy.follow_pipelines;
        self.dispatch(spec, ctx, batch);
    }

    /// Issues a command as a member of a batch.
    #[inline]
    pub(super) fn add(
        &mut self,
        spec: &ClientSpec,
        ctx: &mut Context<'_>,
        batch: u16,
        generated: GeneratedCommand,
        worker: u16,
        wanted_at: Time,
    ) {
        let member = InFlightCommand {
            queued_for: ctx.now.since(wanted_at),
            ..InFlightCommand::new(
                self.issued_commands as u32,
                &generated,
                worker,
                ctx.now,
                self.primary,
            )
        };
        self.issued_commands += 1;
        self.open += 1;
        ctx.effects.push(Effect::Note(member.issued_event(spec)));
        self.enter(batch, member);
    }

    /// Records the latest command in the tables as a member of a batch.
    #[inline]
    pub(super) fn enter(&mut self, batch: u16, member: InFlightCommand) {
        self.command_index.add_command(batch, member.number);
        let place = self.store(member);
        let entry = self.batches.batch_mut(batch);
        entry.members.push(place);
        entry.transaction = matches!(member.body, CommandOrTransaction::Transaction { .. });
    }

    #[inline]
    fn store(&mut self, member: InFlightCommand) -> u32 {
        if let Some(place) = self.free_commands.pop() {
            self.in_flight[place as usize] = member;
            place
        } else {
            self.in_flight.push(member);
            self.in_flight.len() as u32 - 1
        }
    }

    /// Moves a member of a pipeline into a new batch, and returns that batch.
    pub(super) fn detach(&mut self, batch: u16, member: u32) -> u16 {
        let CommandBatch {
            class,
            addr,
            issued_at,
            pipelined,
            ..
        } = *self.batches.batch_mut(batch);
        let new_batch = self.batches.take(class, addr, issued_at);
        self.batches.batch_mut(new_batch).pipelined = pipelined;
        self.join(new_batch, member);
        new_batch
    }

    /// Appends a command from another batch to this one.
    pub(super) fn join(&mut self, batch: u16, member: u32) {
        self.batches.batch_mut(batch).members.push(member);
        let number = self.in_flight[member as usize].number;
        self.command_index.move_to(batch, number);
    }

    /// Discards the results of a batch's unfinished members before it is resent.
    pub(super) fn clear_results(&mut self, batch: u16) {
        let entry = &self.batches.table[usize::from(batch)];
        for place in &entry.members[entry.first..] {
            self.in_flight[*place as usize].answer = LastReplyKind::None;
        }
    }

    /// Sends a batch on a ready connection.
    pub(super) fn transmit(
        &mut self,
        spec: &ClientSpec,
        ctx: &mut Context<'_>,
        batch: u16,
        slot: u32,
    ) {
        self.discard_open_multi(ctx, slot);
        let entry = &mut self.batches.table[usize::from(batch)];
        if std::mem::take(&mut entry.asking) {
            let first = entry.members[entry.first];
            let request = Request {
                tag: RequestTag::ahead_of(self.in_flight[first as usize].number),
                command: Command::Asking,
            };
            ctx.effects.push(Effect::Send(ConnSlot(slot), request));
        }

        let mut reply_timeout = spec.policy.reply_timeout();
        let mut expected_replies = 0;
        for place in &entry.members[entry.first..] {
            let member = &self.in_flight[*place as usize];
            let tag = RequestTag::command(member.number);
            let mut send = |command| {
                expected_replies += 1;
                ctx.effects
                    .push(Effect::Send(ConnSlot(slot), Request { tag, command }));
            };
            match member.body {
                CommandOrTransaction::Single(command) => {
                    // A blocking command extends the timeout by its own. Zero blocks forever.
                    if let Command::BlPop { timeout_ms, .. } = command {
                        reply_timeout = match timeout_ms {
                            0 => Duration(u64::MAX),
                            ms => reply_timeout + Duration::millis(u64::from(ms)),
                        };
                    }
                    send(command);
                }
                CommandOrTransaction::Transaction { keys, at, first } => {
                    send(Command::Multi);
                    for index in 0..spec.workload.transaction_size {
                        send(inner_command(&spec.workload, keys, at, first, index));
                    }
                    send(Command::Exec);
                }
            }
        }

        self.await_replies(batch, slot, expected_replies, ctx.now + reply_timeout);
    }

    /// Marks a batch as sent and starts its reply timeout.
    #[inline(always)]
    pub(super) fn await_replies(&mut self, batch: u16, slot: u32, expected: u32, deadline: Time) {
        let entry = self.batches.batch_mut(batch);
        entry.state = BatchState::Sent;
        entry.slot = slot;
        entry.received = 0;
        entry.expected = expected;
        entry.inner_redirect = None;
        entry.redirected = false;
        let conn = self.conns.conn_mut(slot);
        conn.in_transaction = entry.transaction;
        self.batches.load(batch, conn);
        self.batches.set_deadline(batch, deadline);
    }

    /// Performs `next` after `wait`, or immediately if `wait` is zero.
    #[inline]
    pub(super) fn sleep(
        &mut self,
        spec: &ClientSpec,
        ctx: &mut Context<'_>,
        batch: u16,
        wait: Duration,
        next: AfterBackoffAction,
    ) {
        if wait == Duration::ZERO {
            self.resume(spec, ctx, batch, next);
        } else {
            self.batches.batch_mut(batch).state = BatchState::Sleeping(next);
            self.batches.set_deadline(batch, ctx.now + wait);
        }
    }

    #[inline]
    fn resume(
        &mut self,
        spec: &ClientSpec,
        ctx: &mut Context<'_>,
        batch: u16,
        next: AfterBackoffAction,
    ) {
        match next {
            AfterBackoffAction::Follow(to) => self.follow_redirect(spec, ctx, batch, to),
            AfterBackoffAction::TimeOut => {
                self.clear_results(batch);
                self.fail(ctx, batch, CommandOutcome::TimedOut);
            }
            AfterBackoffAction::Reject => self.on_unreachable(spec, ctx, batch),
            AfterBackoffAction::Resend => self.resend(spec, ctx, batch),
            AfterBackoffAction::Retry | AfterBackoffAction::Dial => self.retry(spec, ctx, batch),
        }
    }

    /// Handles the reply timeout of a batch.
    fn on_reply_timeout(&mut self, spec: &ClientSpec, ctx: &mut Context<'_>, batch: u16) {
        let entry = self.batches.batch_mut(batch);
        let slot = entry.slot;
        let class = entry.class;

        // A socket timeout runs from the latest write, so only the last batch's deadline counts.
        if spec.policy.socket_timeout().is_some() {
            let conn = self.conns.conn_mut(slot);
            if self.batches.awaiting_replies_on(conn).next() == Some(batch) {
                self.close_after_timeout(spec, ctx, slot, Some(batch));
            }
            return;
        }

        if spec.policy.on_timeout == TimeoutAction::Close
            || class != ConnectionPurpose::Shared
            || self.record_silence(spec, ctx.now, slot)
        {
            self.close_after_timeout(spec, ctx, slot, Some(batch));
            return;
        }

        self.fail_unanswered(spec, ctx, batch, CommandOutcome::TimedOut);
        self.on_refresh_trigger(spec, ctx, RefreshTrigger::Timeout);
    }

    /// Notes a reply timeout on a connection. Returns true if it has been silent for too long.
    fn record_silence(&mut self, spec: &ClientSpec, now: Time, slot: u32) -> bool {
        let keepalive = spec.policy.keepalive;
        let Some(limit) = keepalive.and_then(|keepalive| keepalive.max_silence) else {
            return false;
        };

        let first_timeout = *self.conns.conn_mut(slot).first_timeout.get_or_insert(now);
        spec.policy.reply_timeout() + now.since(first_timeout) >= limit
    }

    /// Fails a batch that has been sent, and keeps its connection. Late replies are ignored.
    pub(super) fn fail_unanswered(
        &mut self,
        spec: &ClientSpec,
        ctx: &mut Context<'_>,
        batch: u16,
        outcome: CommandOutcome,
    ) {
        let entry = self.batches.batch_mut(batch);
        let slot = entry.slot;
        if entry.each && !entry.transaction {
            entry.first += entry.received as usize;
        }
        // The reply to EXEC will be ignored, and it may leave the server in MULTI.
        self.conns.conn_mut(slot).dirty |= entry.transaction;
        self.release_connection(spec, ctx, batch);
        self.fail(ctx, batch, outcome);
    }

    /// Completes a batch. Members with a result keep it; the others end with `otherwise`.
    pub(super) fn fail(&mut self, ctx: &mut Context<'_>, batch: u16, otherwise: CommandOutcome) {
        let first = self.batches.batch_mut(batch).first;
        for place in first..self.batches.batch_mut(batch).members.len() {
            let member = self.batches.batch_mut(batch).members[place];
            let outcome = match self.in_flight[member as usize].answer {
                LastReplyKind::Served => CommandOutcome::Served,
                LastReplyKind::Failed(kind) => CommandOutcome::Error(kind),
                LastReplyKind::None | LastReplyKind::Redirected(..) => otherwise,
            };
            self.end(ctx, member, outcome);
        }
        self.batches.release(batch);
    }

    /// Completes a command, and schedules its worker's next one.
    pub(super) fn end(&mut self, ctx: &mut Context<'_>, member: u32, outcome: CommandOutcome) {
        let ended = &self.in_flight[member as usize];
        ctx.effects
            .push(Effect::Note(ended.ended_event(ctx.now, outcome)));
        self.free_commands.push(member);
        self.command_index.end(ended.number);
        self.open -= 1;
        if ended.worker != NO_WORKER {
            let worker = &mut self.workers[usize::from(ended.worker)];
            worker.remaining_commands -= 1;
            if worker.remaining_commands == 0 && !self.draining {
                let at = ctx.now + worker.think;
                self.worker_timers.push(at, ended.worker);
            }
        }
    }

    /// Wakes the batches whose backoff or timeout has expired.
    #[inline]
    pub(super) fn run_batches(&mut self, spec: &ClientSpec, ctx: &mut Context<'_>) {
        if self.batches.earliest <= ctx.now {
            self.wake_batches(spec, ctx);
        }
    }

    #[inline(never)]
    fn wake_batches(&mut self, spec: &ClientSpec, ctx: &mut Context<'_>) {
        let mut left = self.batches.index_range();
        while let Some(batch) = self.batches.next_due(&mut left, ctx.now) {
            let entry = self.batches.batch_mut(batch);
            match entry.state {
                BatchState::Sent => self.on_reply_timeout(spec, ctx, batch),
                BatchState::Queued => {
                    let slot = entry.slot;
                    self.conns.stop_waiting(slot, batch);
                    self.fail(ctx, batch, CommandOutcome::TimedOut);
                }
                BatchState::Sleeping(next) => {
                    entry.state = BatchState::Idle;
                    self.resume(spec, ctx, batch, next);
                }
                BatchState::Free | BatchState::Idle | BatchState::Parked(_) => {}
            }
        }
        self.batches.update_earliest();
    }
}
