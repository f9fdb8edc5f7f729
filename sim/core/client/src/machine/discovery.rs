//! Discovery of the primary, by `ROLE` or from Sentinels.
//!
//! A probe runs periodically (a refresh) or after an error (a search). At most one query is
//! outstanding.

use super::{Client, LibraryRequestKind};
use crate::event::CommandOutcome;
use crate::interface::Context;
use crate::policy::{Backoff, DisconnectAction};
use crate::spec::ClientSpec;
use crate::tables::batches::BatchWaitReason;
use crate::tables::pool::ConnState;
use rebound_engine::Time;
use rebound_server::valkey::{Addr, Reply, Role};

/// The reason for a probe.
#[derive(Copy, Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(super) enum PrimaryLookupReason {
    #[default]
    None,
    /// Checks that the primary still is the primary.
    Refresh,
    /// Finds a primary within `attempts` rounds.
    Search { attempts: u32, backoff: Backoff },
}

/// The state of the current probe.
#[derive(Copy, Clone, Debug, Hash)]
pub(super) struct PrimaryLookupState {
    pub goal: PrimaryLookupReason,
    /// The node or Sentinel to query.
    pub addr: Addr,
    /// The connection of the query, once it has been sent.
    pub slot: Option<u32>,
    /// Rounds of a search, or redirections and failures of a refresh.
    pub tries: u32,
    /// If true, `deadline` is when to send the query; otherwise it is the reply timeout.
    pub backing_off: bool,
    pub deadline: Time,
    /// The time of the next periodic refresh.
    pub refresh_at: Time,
}

impl Default for PrimaryLookupState {
    fn default() -> Self {
        PrimaryLookupState {
            goal: PrimaryLookupReason::None,
            addr: Addr(0),
            slot: None,
            tries: 0,
            backing_off: false,
            deadline: Time::NEVER,
            refresh_at: Time::NEVER,
        }
    }
}

impl Client {
    /// Returns the probe's next deadline.
    pub(super) fn probe_due(&self) -> Time {
        match self.probe.goal {
            PrimaryLookupReason::None => self.probe.refresh_at,
            PrimaryLookupReason::Refresh | PrimaryLookupReason::Search { .. } => {
                self.probe.deadline
            }
        }
    }

    pub(super) fn run_probe(&mut self, spec: &ClientSpec, ctx: &mut Context<'_>) {
        if self.probe_due() > ctx.now {
            return;
        }
        match self.probe.goal {
            PrimaryLookupReason::None => {
                self.probe.goal = PrimaryLookupReason::Refresh;
                self.probe.tries = 0;
                self.probe.addr = match spec.policy.sentinel {
                    Some(_) => self.first_probe_target(spec),
                    None => self.primary,
                };
                self.start_probe_query(spec, ctx);
            }
            PrimaryLookupReason::Refresh | PrimaryLookupReason::Search { .. }
                if self.probe.backing_off =>
            {
                self.start_probe_query(spec, ctx);
            }
            PrimaryLookupReason::Refresh | PrimaryLookupReason::Search { .. } => {
                // The reply timed out. Closing the connection fails the probe.
                if let Some(slot) = self.probe.slot {
                    self.close_after_timeout(spec, ctx, slot, None);
                } else {
                    self.on_probe_failed(spec, ctx);
                }
            }
        }
    }

    /// Starts a search for the primary, unless one is running.
    pub(super) fn start_search(
        &mut self,
        spec: &ClientSpec,
        ctx: &mut Context<'_>,
        attempts: u32,
        backoff: Backoff,
    ) {
        if matches!(self.probe.goal, PrimaryLookupReason::Search { .. }) {
            return;
        }
        self.probe.goal = PrimaryLookupReason::Search { attempts, backoff };
        self.probe.tries = 0;
        self.probe.addr = self.first_probe_target(spec);
        self.start_probe_query(spec, ctx);
    }

    /// Parks a batch that has no connection until a search ends, if the policy rediscovers on a
    /// disconnect. Returns true if it does.
    pub(super) fn try_rediscover(
        &mut self,
        spec: &ClientSpec,
        ctx: &mut Context<'_>,
        batch: u16,
        cause: CommandOutcome,
    ) -> bool {
        match spec.policy.on_disconnect {
            DisconnectAction::Redial => false,
            DisconnectAction::Rediscover { attempts, backoff } => {
                let entry = self.batches.batch_mut(batch);
                entry.cause = cause;
                self.batches.park(batch, BatchWaitReason::Primary);
                self.start_search(spec, ctx, attempts, backoff);
                true
            }
        }
    }

    fn start_probe_query(&mut self, spec: &ClientSpec, ctx: &mut Context<'_>) {
        self.probe.backing_off = false;
        self.probe.slot = None;
        let addr = self.probe.addr;
        let slot = self.query_connection(spec, ctx, addr);
        let conn = self.conns.conn_mut(slot);
        if conn.state == ConnState::Ready {
            self.send_probe_query(spec, ctx, slot);
        } else {
            // The dial has its own timeout.
            conn.probe = true;
            self.probe.deadline = Time::NEVER;
        }
    }

    /// Sends the probe's query on a ready connection.
    pub(super) fn send_probe_query(&mut self, spec: &ClientSpec, ctx: &mut Context<'_>, slot: u32) {
        if self.probe.goal == PrimaryLookupReason::None
            || self.conns.conn_mut(slot).addr != self.probe.addr
        {
            return;
        }
        self.discard_open_multi(ctx, slot);
        let query = Client::probe_query(spec, self.probe.addr);
        self.send(ctx, slot, LibraryRequestKind::Role.tag(), query);
        self.probe.slot = Some(slot);
        let timeout = spec.policy.reply_timeout();
        self.probe.deadline = spec.deadline_for(self.probe.addr, ctx.now, timeout);
    }

    /// Handles the reply to `ROLE` or to a Sentinel query.
    pub(super) fn on_probe_reply(
        &mut self,
        spec: &ClientSpec,
        ctx: &mut Context<'_>,
        slot: u32,
        reply: Reply,
    ) {
        if self.probe.slot != Some(slot) {
            return;
        }
        self.probe.slot = None;
        self.finish_query(spec, ctx, slot);

        if let Reply::Sentinel(answer) = reply {
            return self.on_sentinel_reply(spec, ctx, answer);
        }

        let reported = if let Reply::Info {
            belief: status,
            primary,
            ..
        } = reply
        {
            Some((status.role, primary))
        } else {
            None
        };

        let is_replica = matches!(reported, Some((Role::Replica, _)));
        if is_replica
            && spec
                .policy
                .sentinel
                .is_some_and(|policy| policy.close_replica)
        {
            self.abandon_node(spec, ctx, self.probe.addr);
        }

        // In a refresh, a Sentinel client only confirms the node that a Sentinel has named. Any
        // other client follows a replica's reply to its primary, and probes that next.
        let by_sentinel = spec.policy.sentinel.is_some();
        match (self.probe.goal, reported) {
            (PrimaryLookupReason::None, _) => {}
            (PrimaryLookupReason::Refresh, Some((Role::Primary, _))) if by_sentinel => {
                self.adopt_primary(spec, ctx);
            }
            (PrimaryLookupReason::Refresh, Some(_)) if by_sentinel => {
                self.on_probe_failed(spec, ctx)
            }
            (PrimaryLookupReason::Refresh, Some((Role::Replica, Some(primary)))) => {
                self.primary = primary;
                self.probe.addr = primary;
                let wait = spec.policy.refresh_delay;
                self.schedule_probe(ctx, wait);
            }
            (PrimaryLookupReason::Refresh, Some(_)) => self.finish_probe(spec, ctx.now),
            (PrimaryLookupReason::Search { .. }, Some((Role::Primary, _))) => {
                self.adopt_primary(spec, ctx)
            }
            (PrimaryLookupReason::Refresh | PrimaryLookupReason::Search { .. }, _) => {
                self.on_probe_failed(spec, ctx)
            }
        }
    }

    /// Moves on after a query that got no reply, or no useful one.
    pub(super) fn on_probe_failed(&mut self, spec: &ClientSpec, ctx: &mut Context<'_>) {
        self.probe.slot = None;
        match self.probe.goal {
            PrimaryLookupReason::None => {}
            PrimaryLookupReason::Refresh => {
                self.probe.addr = match spec.policy.sentinel {
                    Some(_) => {
                        let last_target = self.probe.addr;
                        let next = self.next_probe_target(spec, last_target);
                        next.unwrap_or_else(|| self.first_probe_target(spec))
                    }
                    None => self.primary,
                };
                let wait = spec.policy.dial_backoff;
                self.schedule_probe(ctx, wait);
            }
            PrimaryLookupReason::Search { attempts, backoff } => {
                if let Some(next) = self.next_probe_target(spec, self.probe.addr) {
                    self.probe.addr = next;
                    self.schedule_probe(ctx, Backoff::NONE);
                    return;
                }

                // A Sentinel client's search ends at the node, whose own backoff may be running.
                let running_backoff = (spec.policy.sentinel)
                    .and_then(|_| self.remaining_backoff(self.probe.addr, ctx.now));
                let backoff = running_backoff.map_or(backoff, Backoff::constant);
                self.probe.addr = self.first_probe_target(spec);
                if self.probe.tries + 1 >= attempts {
                    self.finish_probe(spec, ctx.now);
                    self.finish_search(spec, ctx, false);
                } else {
                    self.schedule_probe(ctx, backoff);
                    self.probe.tries += 1;
                }
            }
        }
    }

    /// Schedules the next query after a backoff. Even a zero wait goes through the timer, so that a
    /// node that refuses connections cannot cause unbounded recursion.
    pub(super) fn schedule_probe(&mut self, ctx: &mut Context<'_>, backoff: Backoff) {
        let wait = backoff.wait(self.probe.tries, "probe-wait", ctx);
        if self.probe.goal == PrimaryLookupReason::Refresh {
            self.probe.tries = self.probe.tries.saturating_add(1);
        }
        self.probe.backing_off = true;
        self.probe.deadline = ctx.now + wait;
    }

    pub(super) fn finish_probe(&mut self, spec: &ClientSpec, now: Time) {
        self.probe.goal = PrimaryLookupReason::None;
        self.probe.tries = 0;
        self.probe.refresh_at = match spec.policy.refresh {
            Some(period) if !self.draining => now + period,
            Some(_) | None => Time::NEVER,
        };
    }

    /// Ends a search: the parked batches are sent to the primary, or fail if none was `found`.
    pub(super) fn finish_search(&mut self, spec: &ClientSpec, ctx: &mut Context<'_>, found: bool) {
        let mut left = self.batches.index_range();
        while let Some(batch) = self.batches.unpark(&mut left, BatchWaitReason::Primary) {
            let entry = self.batches.batch_mut(batch);
            entry.addr = self.primary;
            let cause = entry.cause;
            if found {
                self.dispatch(spec, ctx, batch);
            } else {
                self.fail(ctx, batch, cause);
            }
        }
    }

    /// Stops periodic refreshes. A running search continues.
    pub(super) fn stop_probe_refresh(&mut self) {
        self.probe.refresh_at = Time::NEVER;
        if self.probe.goal == PrimaryLookupReason::Refresh {
            self.probe.goal = PrimaryLookupReason::None;
            self.probe.slot = None;
        }
    }
}
