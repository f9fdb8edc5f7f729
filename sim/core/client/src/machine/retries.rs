//! Retries after connection failures: their limits, their backoff and their target.

use super::Client;
use crate::event::CommandOutcome;
use crate::interface::Context;
use crate::policy::{
    Backoff, ConnectBackoffScope, DisconnectAction, Policy, RefreshTrigger, RetryTarget,
    RetryableCommands,
};
use crate::spec::ClientSpec;
use crate::tables::batches::{AfterBackoffAction, BatchState, BatchWaitReason, CommandBatch};
use crate::tables::pool::{ConnState, ConnectionPurpose};
use rebound_engine::{Duration, Time};
use rebound_server::valkey::{Addr, ErrorKind, Flags};

/// A client's record of a node whose connections have failed. A new connection deletes it.
#[derive(Copy, Clone, Debug, Hash)]
pub(super) struct NodeReconnectState {
    addr: Addr,
    /// The number of waits so far, under [`ConnectBackoffScope::PerNode`].
    wait_count: u32,
    /// The earliest time of the next connection attempt.
    dial_at: Time,
    /// Idle connections that the node has closed without the library noticing.
    unnoticed_closes: u32,
}

/// Returns the number of a batch's next retry, counted from zero, or `None` if the policy's budget
/// is spent. `of_its_kind` counts the earlier retries with the same cause.
pub(super) fn next_retry(policy: &Policy, batch: &CommandBatch, of_its_kind: u32) -> Option<u32> {
    let Some(budget) = policy.retry_budget else {
        return Some(of_its_kind);
    };
    let redirects = batch.redirects * u32::from(budget.counts_redirects);
    let spent = [batch.dial_failures, batch.resends, batch.error_retries]
        .into_iter()
        .fold(redirects, u32::saturating_add);
    (spent < budget.retries).then_some(spent)
}

/// Returns true if a batch's latest connection failure has completed a round.
fn ends_round(policy: &Policy, batch: &CommandBatch) -> bool {
    let resends = policy.retry_budget.map_or(0, |_| batch.resends);
    (batch.dial_failures.saturating_add(resends)).is_multiple_of(policy.dials_per_round())
}

impl Client {
    /// Returns true if the policy retries all unfinished commands of a batch.
    pub(super) fn is_retried(&self, spec: &ClientSpec, batch: u16) -> bool {
        let entry = &self.batches.table[usize::from(batch)];
        let is_read = |place: &u32| {
            let kind = self.in_flight[*place as usize].kind;
            kind.flags().any(Flags::READ)
        };
        match spec.policy.retry_commands {
            RetryableCommands::All => true,
            RetryableCommands::Reads => {
                entry.class == ConnectionPurpose::Subscriber
                    || entry.members[entry.first..].iter().all(is_read)
            }
        }
    }

    /// Retries or fails a batch whose connection attempt has failed.
    pub(super) fn on_unreachable(&mut self, spec: &ClientSpec, ctx: &mut Context<'_>, batch: u16) {
        if self.is_retried(spec, batch) {
            self.retry_dial(spec, ctx, batch);
        } else {
            self.fail(ctx, batch, CommandOutcome::Unreachable);
        }
    }

    /// Counts a failed connection attempt, and schedules the next one if the limits allow it.
    pub(super) fn retry_dial(&mut self, spec: &ClientSpec, ctx: &mut Context<'_>, batch: u16) {
        let policy = &spec.policy;
        let entry = self.batches.batch_mut(batch);
        entry.state = BatchState::Idle;
        entry.redirected = false;
        entry.asking = false;
        entry.cause = CommandOutcome::Unreachable;

        // With this setting a subscriber dials at a fixed interval, and no limit applies.
        if let Some(wait) = policy.subscriber_redial
            && entry.class == ConnectionPurpose::Subscriber
        {
            return self.back_off(spec, ctx, batch, wait, AfterBackoffAction::Dial);
        }

        let retry = next_retry(policy, entry, entry.dial_failures);
        entry.dial_failures = entry.dial_failures.saturating_add(1);
        let addr = entry.addr;
        let failures = entry.dial_failures;
        let ends_round = ends_round(policy, entry);
        let uses_pool = entry.class != ConnectionPurpose::Subscriber;
        let is_rejected = self.is_breaker_open(spec, addr);
        if ends_round && uses_pool {
            self.count_failed_round(spec, ctx.now, addr);
        }

        // go-redis marks an address as exhausted only if it has dialled it (`dialConn`, 9.24.1). A
        // round that its breaker rejects refreshes nothing, and is retried like a lost connection.
        if ends_round && policy.dial_round.is_some() && !is_rejected {
            self.on_refresh_trigger(spec, ctx, RefreshTrigger::Unreachable);
        }
        let rounds = failures / policy.dials_per_round();
        let has_resends = policy.timeout_resends.is_some_and(|limit| rounds <= limit);
        let has_dials = policy.dial_attempts.is_none_or(|limit| failures < limit);

        let is_allowed = (has_dials || (is_rejected && has_resends))
            && !self.is_past_deadline(spec, ctx.now, batch);
        let retry = match retry {
            Some(retry) if is_allowed => retry,
            _ => return self.fail(ctx, batch, CommandOutcome::Unreachable),
        };

        // A fixed pause separates the dials of one round. The backoff applies between rounds.
        if !ends_round && let Some(round) = policy.dial_round {
            return self.back_off(spec, ctx, batch, round.pause, AfterBackoffAction::Dial);
        }

        let backoff = match (policy.on_disconnect, policy.sentinel) {
            // A Sentinel may keep naming a dead node, so every search would succeed. Count failed
            // dials instead.
            (DisconnectAction::Rediscover { attempts, backoff }, Some(_)) => {
                if failures >= attempts {
                    return self.fail(ctx, batch, CommandOutcome::Unreachable);
                }
                self.require_primary_query(addr);
                backoff
            }
            (DisconnectAction::Redial | DisconnectAction::Rediscover { .. }, _) => {
                if self.try_rediscover(spec, ctx, batch, CommandOutcome::Unreachable) {
                    return;
                }
                policy.dial_backoff
            }
        };

        let wait = match policy.dial_schedule {
            ConnectBackoffScope::PerCommand => {
                backoff.wait(retry / policy.dials_per_round(), "dial-wait", ctx)
            }
            // The batch waits in `wait_out_outage`.
            ConnectBackoffScope::PerNode => Duration::ZERO,
        };
        self.back_off(spec, ctx, batch, wait, AfterBackoffAction::Dial);
    }

    /// Sleeps before a retry, at most until the batch's `unsent_timeout`.
    pub(super) fn back_off(
        &mut self,
        spec: &ClientSpec,
        ctx: &mut Context<'_>,
        batch: u16,
        wait: Duration,
        next: AfterBackoffAction,
    ) {
        let deadline = spec
            .policy
            .unsent_deadline(self.batches.batch_mut(batch).issued_at);
        if wait > Duration::ZERO && ctx.now + wait >= deadline {
            let left = deadline.since(ctx.now);
            self.sleep(spec, ctx, batch, left, AfterBackoffAction::TimeOut);
        } else {
            self.sleep(spec, ctx, batch, wait, next);
        }
    }

    /// Resends or fails a batch whose connection closed before all replies arrived.
    pub(super) fn on_interrupted(
        &mut self,
        spec: &ClientSpec,
        ctx: &mut Context<'_>,
        batch: u16,
        cause: CommandOutcome,
    ) {
        let policy = &spec.policy;
        let entry = self.batches.batch_mut(batch);
        entry.deadline = Time::NEVER;
        if entry.each && !entry.transaction {
            // The members that have had a reply were handled then, and are not resent.
            entry.first += entry.received as usize;
        }

        let resends = entry.resends;
        let Some(retry) = next_retry(policy, entry, resends) else {
            return self.fail(ctx, batch, cause);
        };
        let is_within_limit = policy.timeout_resends.is_none_or(|limit| resends < limit);
        if !is_within_limit || !self.is_retried(spec, batch) {
            return self.fail(ctx, batch, cause);
        }

        let wait = policy.resend_delay.wait(retry, "resend-wait", ctx);
        let entry = self.batches.batch_mut(batch);
        entry.resends = resends.saturating_add(1);
        entry.cause = cause;
        self.sleep(spec, ctx, batch, wait, AfterBackoffAction::Resend);
    }

    /// Resends an interrupted batch, after a search for the primary if the policy asks for one.
    pub(super) fn resend(&mut self, spec: &ClientSpec, ctx: &mut Context<'_>, batch: u16) {
        let entry = self.batches.batch_mut(batch);
        let cause = entry.cause;
        let class = entry.class;
        let addr = entry.addr;

        if spec.policy.sentinel.is_some_and(|policy| policy.redial) {
            self.connection_to(spec, ctx, class, addr);
        }
        if !self.try_rediscover(spec, ctx, batch, cause) {
            self.retry(spec, ctx, batch);
        }
    }

    /// Dispatches a batch again after a failure, to the node that the policy retries at.
    pub(super) fn retry(&mut self, spec: &ClientSpec, ctx: &mut Context<'_>, batch: u16) {
        let target = spec.policy.cluster.as_ref().map(|policy| policy.retry_at);
        let entry = self.batches.batch_mut(batch);
        let failed_addr = entry.addr;
        let is_subscriber = entry.class == ConnectionPurpose::Subscriber;
        // After a connection failure, `retry_at` asks for a refresh only at the end of a round.
        let needs_refresh = match entry.cause {
            CommandOutcome::Error(kind) => kind != ErrorKind::TryAgain,
            CommandOutcome::Served
            | CommandOutcome::Redirect
            | CommandOutcome::TimedOut
            | CommandOutcome::Disconnected
            | CommandOutcome::Unreachable => ends_round(&spec.policy, entry),
        };

        // Without a detour, the batch is routed as usual.
        let detour = match target {
            _ if self.renews_anywhere(spec, batch) => self.random_node(ctx),
            Some(RetryTarget::RefreshedOwner | RetryTarget::RefreshedAnyPrimary)
                if needs_refresh =>
            {
                self.batches.batch_mut(batch).deadline = Time::NEVER;
                self.batches.park(batch, BatchWaitReason::SlotMap);
                self.clear_results(batch);
                return self.ensure_refresh(spec, ctx);
            }
            None | Some(RetryTarget::Owner | RetryTarget::RefreshedOwner) => None,
            Some(RetryTarget::AnyPrimary | RetryTarget::RefreshedAnyPrimary) => {
                self.random_primary(ctx)
            }
            Some(RetryTarget::SameNode) => {
                let stays = !is_subscriber && !self.has_left_cluster(ctx, failed_addr);
                stays.then_some(failed_addr)
            }
            Some(RetryTarget::OtherNode) => self.random_other_node(ctx, failed_addr),
        };
        self.dispatch_to(spec, ctx, batch, detour);
    }

    /// Holds back or interrupts a batch whose node has an outage. Returns true if it did.
    ///
    /// An outage here is the client's record of a node whose connections have failed.
    #[inline]
    pub(super) fn wait_out_outage(
        &mut self,
        spec: &ClientSpec,
        ctx: &mut Context<'_>,
        batch: u16,
    ) -> bool {
        let entry = self.batches.batch_mut(batch);
        let class = entry.class;
        let addr = entry.addr;
        let Some(index) = self.outages.iter().position(|outage| outage.addr == addr) else {
            return false;
        };
        if self.has_ready_connection(addr) {
            return false;
        }

        let outage = &mut self.outages[index];
        // The library finds out that an idle connection is closed only by sending a command on it.
        if outage.unnoticed_closes > 0 && class == ConnectionPurpose::Shared {
            outage.unnoticed_closes -= 1;
            self.clear_results(batch);
            self.batches.batch_mut(batch).received = 0;
            self.on_interrupted(spec, ctx, batch, CommandOutcome::Disconnected);
            return true;
        }

        let dial_at = outage.dial_at;
        if dial_at <= ctx.now {
            return false;
        }
        self.clear_results(batch);
        self.back_off(
            spec,
            ctx,
            batch,
            dial_at.since(ctx.now),
            AfterBackoffAction::Dial,
        );
        true
    }

    /// Returns the time until `addr` may be dialled again, if its backoff is running.
    pub(super) fn remaining_backoff(&self, addr: Addr, now: Time) -> Option<Duration> {
        let outage = self.outages.iter().find(|outage| outage.addr == addr)?;
        (outage.dial_at > now).then(|| outage.dial_at.since(now))
    }

    pub(super) fn has_ready_connection(&self, addr: Addr) -> bool {
        let mut pool = self.conns.pooled_conns();
        pool.any(|(_, conn)| conn.addr == addr && conn.state == ConnState::Ready)
    }

    /// Records that the peer or the network has closed the connection in `slot`.
    pub(super) fn record_close(&mut self, spec: &ClientSpec, ctx: &mut Context<'_>, slot: u32) {
        if !self.conns.is_used(slot) {
            return;
        }
        let policy = &spec.policy;
        let conn = self.conns.conn_mut(slot);
        let addr = conn.addr;
        let is_for_commands = conn.class == ConnectionPurpose::Shared && !spec.is_sentinel(addr);
        if !is_for_commands || conn.abandoned || conn.state != ConnState::Ready {
            return;
        }
        if !policy.notices_close && conn.is_idle() {
            self.outage_record_mut(addr).unnoticed_closes += 1;
        }
        if policy.dial_schedule == ConnectBackoffScope::PerNode
            && policy.resend_delay != Backoff::NONE
        {
            let wait = policy.resend_delay.wait(0, "resend-wait", ctx);
            let outage = self.outage_record_mut(addr);
            outage.wait_count = 1;
            outage.dial_at = ctx.now + wait;
        }
    }

    /// Starts a node's next backoff after a failed connection attempt, unless one is running.
    pub(super) fn record_failed_dial(
        &mut self,
        spec: &ClientSpec,
        ctx: &mut Context<'_>,
        addr: Addr,
    ) {
        if spec.policy.dial_schedule == ConnectBackoffScope::PerCommand || spec.is_sentinel(addr) {
            return;
        }
        let outage = self.outage_record_mut(addr);
        if outage.dial_at <= ctx.now {
            let wait = spec
                .policy
                .dial_backoff
                .wait(outage.wait_count, "dial-wait", ctx);
            outage.wait_count = outage.wait_count.saturating_add(1);
            outage.dial_at = ctx.now + wait;
        }
    }

    /// Deletes the record of a node's outage.
    pub(super) fn end_outage(&mut self, addr: Addr) {
        self.outages.retain(|outage| outage.addr != addr);
    }

    /// Returns the record of a node's outage, creating it if necessary.
    fn outage_record_mut(&mut self, addr: Addr) -> &mut NodeReconnectState {
        let known = self.outages.iter().position(|outage| outage.addr == addr);
        let index = known.unwrap_or_else(|| {
            self.outages.push(NodeReconnectState {
                addr,
                wait_count: 0,
                dial_at: Time::ZERO,
                unnoticed_closes: 0,
            });
            self.outages.len() - 1
        });
        &mut self.outages[index]
    }
}
