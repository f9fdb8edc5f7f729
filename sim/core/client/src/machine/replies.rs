//! Reply handling: completing commands, retrying after errors and following redirects.

use super::Client;
use super::epochs::node_of;
use super::generate::CommandOrTransaction;
use super::in_flight::LastReplyKind;
use super::retries::next_retry;
use super::subscriptions::{Subscription, trace_unnoticed_loss};
use crate::event::{ClientEvent, CommandOutcome, ReadResult, is_bounce};
use crate::interface::{Context, Effect};
use crate::policy::{
    ErrorAction, PipelineResendScope, RedirectAction, RedirectConnectionMode, RedirectScope,
    SurfacedRedirectHandling,
};
use crate::spec::ClientSpec;
use crate::tables::batches::{AfterBackoffAction, BatchState, BatchWaitReason};
use crate::tables::pool::ConnectionPurpose;
use rebound_engine::Time;
use rebound_server::valkey::{
    Addr, Command, ErrorKind, Redirect, RedirectKind, Reply, StoredValue,
};

/// The connection on which a reply arrived.
#[derive(Copy, Clone, Debug)]
pub(super) struct ReplyConnectionRef {
    pub slot: u32,
    /// Distinguishes the connection from later ones in the same slot.
    pub generation: u32,
    pub addr: Addr,
    /// The address of the node reached, which differs from `addr` if that is a host name.
    pub node: Addr,
    /// True if the client had already abandoned the connection.
    pub stale: bool,
}

/// A move of the whole client to a redirect's target. Concurrent redirects share its dial.
#[derive(Copy, Clone, Debug, Hash)]
pub(super) struct PendingRedirectSwitch {
    pub slot: u32,
    pub to: Addr,
    /// The batch that started the move.
    pub leader: u16,
}

/// The use that a client makes of a redirect.
#[derive(Copy, Clone, PartialEq, Eq)]
enum RedirectFate {
    Followed,
    /// The client gives up, or discards the redirect as stale.
    Dropped,
}

#[inline(always)]
pub(super) fn classify_reply(reply: &Reply) -> LastReplyKind {
    match *reply {
        Reply::Error(kind) => LastReplyKind::Failed(kind),
        Reply::Redirect(redirect) => LastReplyKind::Redirected(redirect),
        Reply::Ok
        | Reply::Pong
        | Reply::Queued
        | Reply::Nil
        | Reply::Int(_)
        | Reply::Value(_)
        | Reply::Array(_)
        | Reply::Elements(_)
        | Reply::Subscribed
        | Reply::Published(_)
        | Reply::Unsubscribed(_)
        | Reply::Info { .. }
        | Reply::Continue { .. }
        | Reply::FullResync { .. }
        | Reply::NewLine
        | Reply::Topology(_)
        | Reply::Reset
        | Reply::ConfigEpoch { .. }
        | Reply::Encoding(_)
        | Reply::Sentinel(_)
        | Reply::Module(_)
        | Reply::DualChannelSync => LastReplyKind::Served,
    }
}

/// Extracts the data from a reply.
#[inline]
pub(super) fn read_result(reply: &Reply) -> ReadResult {
    match *reply {
        Reply::Nil => ReadResult::Value(StoredValue::Absent),
        Reply::Int(number) => ReadResult::Value(StoredValue::Number(number)),
        Reply::Value(write) => ReadResult::Value(StoredValue::Text(write)),
        Reply::Elements(elements) => ReadResult::Elements(elements),
        Reply::Ok
        | Reply::Pong
        | Reply::Queued
        | Reply::Array(_)
        | Reply::Subscribed
        | Reply::Published(_)
        | Reply::Unsubscribed(_)
        | Reply::Error(_)
        | Reply::Redirect(_)
        | Reply::Info { .. }
        | Reply::Continue { .. }
        | Reply::FullResync { .. }
        | Reply::NewLine
        | Reply::Topology(_)
        | Reply::Reset
        | Reply::ConfigEpoch { .. }
        | Reply::Encoding(_)
        | Reply::Sentinel(_)
        | Reply::Module(_)
        | Reply::DualChannelSync => ReadResult::Nothing,
    }
}

/// Returns true if the error means that a write reached a replica.
pub(super) fn is_readonly(kind: ErrorKind) -> bool {
    matches!(
        kind,
        ErrorKind::ReadOnly
            | ErrorKind::ExecAbortReadOnly
            | ErrorKind::ScriptReadOnly
            | ErrorKind::ScriptReadOnlyUnnamed
    )
}

/// Returns the policy's response to an error.
fn action_for_reply(spec: &ClientSpec, kind: ErrorKind) -> ErrorAction {
    let policy = &spec.policy;
    if let Some(cluster) = &policy.cluster {
        if kind == ErrorKind::TryAgain {
            return cluster.on_tryagain;
        }
        if kind.is_cluster_down() {
            return cluster.on_clusterdown;
        }
    }
    if is_readonly(kind) {
        policy.on_readonly
    } else if kind.code() == "NOREPLICAS" || kind == ErrorKind::ExecAbortNoReplicas {
        policy.on_noreplicas
    } else if matches!(kind, ErrorKind::MasterDown | ErrorKind::ExecAbortMasterDown) {
        policy.on_masterdown.unwrap_or(policy.on_transient)
    } else if kind.is_loading() {
        policy.on_loading.unwrap_or(policy.on_transient)
    } else if kind == ErrorKind::Unblocked {
        policy.on_transient
    } else if kind == ErrorKind::RuleTryAgain {
        policy.on_tryagain.unwrap_or(ErrorAction::Surface)
    } else {
        ErrorAction::Surface
    }
}

impl Client {
    /// Handles a reply to one of a batch's requests.
    pub(super) fn on_command_reply(
        &mut self,
        spec: &ClientSpec,
        ctx: &mut Context<'_>,
        slot: u32,
        batch: u16,
        reply: Reply,
    ) {
        let entry = self.batches.batch_mut(batch);
        if entry.state != BatchState::Sent || entry.slot != slot {
            return;
        }

        let position = entry.received;
        entry.received += 1;
        let complete = entry.received == entry.expected;
        let conn = self.conns.conn_mut(slot);
        let source = ReplyConnectionRef {
            slot,
            generation: conn.generation,
            addr: conn.addr,
            node: conn.node,
            stale: conn.abandoned,
        };
        if entry.transaction {
            self.on_transaction_reply(spec, ctx, batch, source, complete, reply);
            return;
        }

        let member = entry.members[entry.first + position as usize];
        let handles_each_reply = entry.each;
        let alone = entry.expected == 1;
        let answered = &mut self.in_flight[member as usize];
        answered.answer = classify_reply(&reply);
        answered.from = source.node;
        answered.saw = read_result(&reply);

        if complete {
            self.release_connection(spec, ctx, batch);
        }

        if !handles_each_reply {
            if complete {
                self.on_pipeline_complete(spec, ctx, batch, source);
            }
            return;
        }
        self.apply_result(spec, ctx, batch, member, source, alone);
        // `apply_result` has already dealt with the batch of a single command.
        if complete && !alone {
            self.batches.release(batch);
        }
    }

    /// Handles the error that a server sends before it closes a connection beyond `maxclients`.
    /// The client takes it for the reply to its first command, if it has sent one.
    pub(super) fn on_refusal(&mut self, spec: &ClientSpec, ctx: &mut Context<'_>, slot: u32) {
        if let Some(batch) = self
            .batches
            .awaiting_replies_on(self.conns.conn_mut(slot))
            .last()
        {
            let error = Reply::Error(ErrorKind::MaxClients);
            self.on_command_reply(spec, ctx, slot, batch, error);
        }
    }

    /// Acts on one member's result. An unfinished member moves to a new batch, unless it is `alone`
    /// in this one.
    #[inline(always)]
    fn apply_result(
        &mut self,
        spec: &ClientSpec,
        ctx: &mut Context<'_>,
        batch: u16,
        member: u32,
        source: ReplyConnectionRef,
        alone: bool,
    ) {
        // Some libraries do not check the reply to a subscription, and take a refusal for success.
        let is_ignored = self.ignores_refusal(spec, member);
        if is_ignored {
            self.in_flight[member as usize].answer = LastReplyKind::Served;
        }

        let answer = self.in_flight[member as usize].answer;
        if let LastReplyKind::Failed(kind) = answer {
            self.refresh_after_error(spec, ctx, kind);
        }

        let isolate = |client: &mut Client| {
            if alone {
                batch
            } else {
                client.detach(batch, member)
            }
        };
        let outcome = match answer {
            LastReplyKind::None => return,
            LastReplyKind::Served => CommandOutcome::Served,
            LastReplyKind::Failed(kind) if action_for_reply(spec, kind) == ErrorAction::Surface => {
                CommandOutcome::Error(kind)
            }
            LastReplyKind::Failed(kind) => {
                let isolated = isolate(self);
                self.retry_after_error(spec, ctx, isolated, kind, source);
                return;
            }
            LastReplyKind::Redirected(redirect) => {
                let isolated = isolate(self);
                self.handle_redirect(spec, ctx, isolated, redirect, source);
                return;
            }
        };

        let body = self.in_flight[member as usize].body;
        self.end(ctx, member, outcome);
        if let CommandOrTransaction::Single(Command::Subscribe(channel)) = body
            && outcome == CommandOutcome::Served
        {
            self.subscriptions.push(Subscription {
                channel,
                slot: source.slot,
                generation: source.generation,
            });
            if is_ignored {
                trace_unnoticed_loss(ctx, channel);
            }
        }
        if alone {
            self.batches.release(batch);
        }
    }

    /// Handles the last reply to a pipeline that is retried as a whole or from its first redirect.
    fn on_pipeline_complete(
        &mut self,
        spec: &ClientSpec,
        ctx: &mut Context<'_>,
        batch: u16,
        source: ReplyConnectionRef,
    ) {
        let entry = &self.batches.table[usize::from(batch)];
        let mut first_redirect = None;
        for (offset, member) in entry.members[entry.first..].iter().enumerate() {
            if let LastReplyKind::Redirected(redirect) = self.in_flight[*member as usize].answer {
                first_redirect = Some((entry.first + offset, redirect));
                break;
            }
        }

        // The results in `begin..end` are final. The members after them are resent.
        let (begin, end) = match (first_redirect, spec.policy.batch) {
            (None, _) => (entry.first, entry.members.len()),
            (Some((place, _)), PipelineResendScope::FromFirst) => (entry.first, place),
            (Some(_), PipelineResendScope::Whole | PipelineResendScope::Each) => (0, 0),
        };
        for place in begin..end {
            let member = self.batches.batch_mut(batch).members[place];
            self.apply_result(spec, ctx, batch, member, source, false);
        }

        if let Some((_, redirect)) = first_redirect {
            let entry = self.batches.batch_mut(batch);
            entry.first = entry.first.max(end);
            self.handle_redirect(spec, ctx, batch, redirect, source);
        } else {
            self.batches.release(batch);
        }
    }

    /// Handles a reply to `MULTI`, to a queued command, or to `EXEC`.
    fn on_transaction_reply(
        &mut self,
        spec: &ClientSpec,
        ctx: &mut Context<'_>,
        batch: u16,
        source: ReplyConnectionRef,
        complete: bool,
        reply: Reply,
    ) {
        let answer = classify_reply(&reply);
        let entry = self.batches.batch_mut(batch);
        let slot = entry.slot;
        let member = entry.members[0];
        if !complete {
            if let LastReplyKind::Redirected(redirect) = answer {
                entry.inner_redirect.get_or_insert(redirect);
            }
            return;
        }

        let inner_redirect = entry.inner_redirect;
        let is_exec_redirected = matches!(answer, LastReplyKind::Redirected(..));
        if is_exec_redirected {
            // The server may still be in MULTI.
            self.conns.conn_mut(slot).dirty = true;
        }
        self.release_connection(spec, ctx, batch);

        // 8.0.0-rc1 drops a redirected command from the transaction and executes the rest. A
        // library that checks only the reply to EXEC sees a success.
        let unnoticed =
            spec.policy.batch == PipelineResendScope::Each && answer == LastReplyKind::Served;
        self.in_flight[member as usize].from = source.node;
        self.in_flight[member as usize].answer = match inner_redirect {
            Some(redirect) if !unnoticed && !is_exec_redirected => {
                LastReplyKind::Redirected(redirect)
            }
            Some(_) | None => answer,
        };
        self.apply_result(spec, ctx, batch, member, source, true);
    }

    /// Handles an error that the policy does not simply surface.
    fn retry_after_error(
        &mut self,
        spec: &ClientSpec,
        ctx: &mut Context<'_>,
        batch: u16,
        kind: ErrorKind,
        source: ReplyConnectionRef,
    ) {
        let late = self.is_past_deadline(spec, ctx.now, batch);
        let is_retried = self.is_retried(spec, batch);
        let entry = self.batches.batch_mut(batch);
        entry.cause = CommandOutcome::Error(kind);
        let tries = entry.error_retries;
        let retry = if is_retried && !late {
            next_retry(&spec.policy, entry, tries)
        } else {
            None
        };
        entry.error_retries = tries.saturating_add(1);

        match (action_for_reply(spec, kind), retry) {
            (ErrorAction::Retry { attempts, backoff }, Some(retry)) if tries < attempts => {
                let wait = backoff.wait(retry, "error-wait", ctx);
                self.back_off(spec, ctx, batch, wait, AfterBackoffAction::Retry);
            }
            (ErrorAction::Reconnect { attempts, backoff }, Some(retry)) if tries < attempts => {
                let wait = backoff.wait(retry, "error-wait", ctx);
                self.replace_connection(spec, ctx, source);
                self.requery_before_reconnect(spec, source.addr);
                self.back_off(spec, ctx, batch, wait, AfterBackoffAction::Retry);
            }
            (ErrorAction::Rediscover { attempts, backoff }, _) if tries < attempts && !late => {
                self.batches.park(batch, BatchWaitReason::Primary);
                self.start_search(spec, ctx, attempts, backoff);
            }
            // The connection is replaced even if the command has no retry left.
            (ErrorAction::Leave | ErrorAction::Reconnect { .. }, _) => {
                self.replace_connection(spec, ctx, source);
                self.requery_before_reconnect(spec, source.addr);
                self.fail(ctx, batch, CommandOutcome::Error(kind));
            }
            (
                ErrorAction::Surface | ErrorAction::Retry { .. } | ErrorAction::Rediscover { .. },
                _,
            ) => {
                self.fail(ctx, batch, CommandOutcome::Error(kind));
            }
        }
    }

    pub(super) fn is_past_deadline(&mut self, spec: &ClientSpec, now: Time, batch: u16) -> bool {
        let since = now.since(self.batches.batch_mut(batch).issued_at);
        spec.policy
            .redirect_deadline
            .is_some_and(|limit| since > limit)
    }

    /// Handles a batch with redirected members. `redirect` is the first of their redirects.
    fn handle_redirect(
        &mut self,
        spec: &ClientSpec,
        ctx: &mut Context<'_>,
        batch: u16,
        redirect: Redirect,
        source: ReplyConnectionRef,
    ) {
        let to = redirect.to;
        let policy = &spec.policy;
        // The slot map learns from a redirect even if the command does not follow it.
        if policy.cluster.is_some() {
            self.batches.batch_mut(batch).asking = matches!(redirect.kind, RedirectKind::Ask(_));
            self.update_slot_map(spec, ctx, redirect, source);
        }

        let late = self.is_past_deadline(spec, ctx.now, batch);
        let entry = self.batches.batch_mut(batch);
        let follows = policy.redirect == RedirectAction::Follow
            && (policy.follow_transactions || !entry.transaction)
            && (policy.follow_pipelines || !entry.pipelined);
        if !follows {
            return self.surface_redirect(spec, ctx, batch, to, source);
        }

        // A redirect is stale if its connection was abandoned, or if its epoch is out of date.
        let from_abandoned_conn = source.stale && policy.stale_filter;
        if !from_abandoned_conn
            && !late
            && let Some(epochs) = self.stale_epochs(spec, batch, redirect)
        {
            self.record_hops(spec, ctx, batch, source, RedirectFate::Dropped);
            let wait = self.ignore_redirect(ctx, batch, source.node, epochs);
            self.sleep(spec, ctx, batch, wait, AfterBackoffAction::Retry);
            return;
        }

        let entry = self.batches.batch_mut(batch);
        let followed = entry.redirects;
        let max_redirects = match policy.max_transaction_redirects {
            Some(limit) if entry.transaction => Some(limit),
            Some(_) | None => policy.max_redirects,
        };
        let is_budget_spent = policy
            .retry_budget
            .is_some_and(|budget| budget.counts_redirects)
            && next_retry(policy, entry, followed).is_none();
        if late || is_budget_spent || max_redirects.is_some_and(|limit| followed >= limit) {
            self.record_hops(spec, ctx, batch, source, RedirectFate::Dropped);
            self.fail(ctx, batch, CommandOutcome::Redirect);
            // The pool is renewed before the attempts are counted.
            if policy.reach == RedirectConnectionMode::NewPool && !from_abandoned_conn {
                self.renew_pool(spec, ctx, to);
            }
            return;
        }

        entry.redirects += 1;
        if from_abandoned_conn {
            self.record_hops(spec, ctx, batch, source, RedirectFate::Dropped);
            self.dispatch(spec, ctx, batch);
            return;
        }

        self.adopt_epoch(batch, redirect);
        let bounces = self.record_hops(spec, ctx, batch, source, RedirectFate::Followed);
        let mut wait = policy.redirect_delay.wait(followed, "redirect-wait", ctx);
        // The bounce guard delays the return to a node that has already redirected the command.
        if let Some(guard) = policy.bounce_guard
            && let Some(bounces) = bounces
        {
            wait += guard.wait(bounces - 1, "guard-wait", ctx);
        }
        self.sleep(spec, ctx, batch, wait, AfterBackoffAction::Follow(to));
    }

    /// Passes a redirect that the library does not follow to the application, which either follows
    /// it after a backoff or gives up.
    fn surface_redirect(
        &mut self,
        spec: &ClientSpec,
        ctx: &mut Context<'_>,
        batch: u16,
        to: Addr,
        source: ReplyConnectionRef,
    ) {
        let entry = self.batches.batch_mut(batch);
        let tries = entry.application_retries;
        entry.application_retries += 1;

        match spec.policy.application {
            SurfacedRedirectHandling::Retry { attempts, backoff } if tries < attempts => {
                self.record_hops(spec, ctx, batch, source, RedirectFate::Followed);
                let wait = backoff.wait(tries, "application-wait", ctx);
                self.sleep(spec, ctx, batch, wait, AfterBackoffAction::Follow(to));
            }
            SurfacedRedirectHandling::GiveUp | SurfacedRedirectHandling::Retry { .. } => {
                self.record_hops(spec, ctx, batch, source, RedirectFate::Dropped);
                self.fail(ctx, batch, CommandOutcome::Redirect);
            }
        }
    }

    /// Records a hop for each redirected member of a batch. Returns the highest bounce count among
    /// the members that bounced, if any did.
    fn record_hops(
        &mut self,
        spec: &ClientSpec,
        ctx: &mut Context<'_>,
        batch: u16,
        source: ReplyConnectionRef,
        fate: RedirectFate,
    ) -> Option<u32> {
        let entry = &self.batches.table[usize::from(batch)];
        let node = ctx.addresses.node(source.node);
        let from = node_of(ctx, source.node);

        let mut max_bounces = None;
        for place in &entry.members[entry.first..] {
            let member = &mut self.in_flight[*place as usize];
            let LastReplyKind::Redirected(Redirect {
                to,
                kind: via,
                belief,
                ..
            }) = member.answer
            else {
                continue;
            };

            member.hops += 1;
            let redirectors = &mut self.redirectors;
            if member.hops == 1 {
                redirectors.forget(*place);
            }

            // A host name's target is known only once that node replies.
            let came_back = member.by_name == Some(source.addr)
                && is_bounce(node, |node| {
                    redirectors.contains(*place, member.redirected_by, node)
                });
            if let Some(node) = node {
                redirectors.insert(*place, &mut member.redirected_by, node);
            }

            // A library that knows only one node resends there, whatever the redirect says.
            let target = if spec.policy.same_node_only {
                node
            } else {
                ctx.addresses.node(to)
            };
            member.by_name = target.is_none().then_some(to);
            let goes_back = is_bounce(target, |node| {
                redirectors.contains(*place, member.redirected_by, node)
            });

            // A bounce is a redirect to a node that has already redirected this command.
            let bounce = goes_back || came_back;
            if bounce {
                member.bounces += 1;
                max_bounces = max_bounces.max(Some(member.bounces));
            }
            ctx.effects.push(Effect::Note(ClientEvent::Hop {
                command: member.number,
                kind: member.kind,
                from,
                to,
                via,
                hops: member.hops,
                bounce,
                belief,
                is_followed: fate == RedirectFate::Followed,
            }));
        }
        max_bounces
    }

    /// Sends a batch to a redirect's target, moving the client too if the policy says so.
    #[inline(always)]
    pub(super) fn follow_redirect(
        &mut self,
        spec: &ClientSpec,
        ctx: &mut Context<'_>,
        batch: u16,
        to: Addr,
    ) {
        let policy = &spec.policy;
        let entry = self.batches.batch_mut(batch);
        let to = if policy.same_node_only {
            entry.addr
        } else {
            to
        };

        // The scope is what moves to the target: this command, or the whole client. The reach is
        // the connection that is used: one kept open (`Warm`), a new pool, or a new connection.
        match (policy.scope, policy.reach) {
            (RedirectScope::Command, _) => {
                entry.addr = to;
                entry.redirected = true;
                self.dispatch(spec, ctx, batch);
            }
            (RedirectScope::Client, RedirectConnectionMode::Warm) => {
                self.primary = to;
                self.dispatch(spec, ctx, batch);
            }
            (RedirectScope::Client, RedirectConnectionMode::NewPool) => {
                self.renew_pool(spec, ctx, to);
                self.dispatch(spec, ctx, batch);
            }
            (RedirectScope::Client, RedirectConnectionMode::Dial) => {
                self.batches.park(batch, BatchWaitReason::Move);
                self.clear_results(batch);
                if self.pending_switch.is_none() {
                    let slot = self.dial(spec, ctx, ConnectionPurpose::Move, to);
                    self.pending_switch = Some(PendingRedirectSwitch {
                        slot,
                        to,
                        leader: batch,
                    });
                }
            }
        }
    }

    fn renew_pool(&mut self, spec: &ClientSpec, ctx: &mut Context<'_>, to: Addr) {
        self.primary = to;
        self.abandon_pool(spec, ctx, None);
    }

    /// Completes a move once the connection to the new primary is ready.
    pub(super) fn complete_move(&mut self, spec: &ClientSpec, ctx: &mut Context<'_>) {
        let Some(moving) = self.pending_switch.take() else {
            return;
        };
        self.primary = moving.to;
        self.conns.mark_shared(moving.slot);
        self.abandon_pool(spec, ctx, Some(moving.slot));
        let mut left = self.batches.index_range();
        while let Some(batch) = self.batches.unpark(&mut left, BatchWaitReason::Move) {
            self.dispatch(spec, ctx, batch);
        }
    }

    /// Cancels a move whose target is unreachable. The batch that dialled backs off; the others
    /// return to the old primary immediately.
    pub(super) fn cancel_move(&mut self, spec: &ClientSpec, ctx: &mut Context<'_>) {
        let Some(moving) = self.pending_switch.take() else {
            return;
        };
        let mut left = self.batches.index_range();
        while let Some(batch) = self.batches.unpark(&mut left, BatchWaitReason::Move) {
            if batch == moving.leader {
                // The failure belongs to the target. `dispatch` restores the primary's address.
                self.batches.batch_mut(batch).addr = moving.to;
                self.retry_dial(spec, ctx, batch);
            } else {
                self.dispatch(spec, ctx, batch);
            }
        }
    }
}
