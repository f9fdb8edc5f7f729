//! A circuit breaker that stops connection attempts to a node that keeps refusing them.

use super::Client;
use crate::interface::Context;
use crate::spec::ClientSpec;
use crate::tables::batches::AfterBackoffAction;
use crate::tables::pool::ConnectionPurpose;
use rebound_engine::{Duration, Time};
use rebound_server::valkey::Addr;

/// The time in which an open breaker fails a round of dials. It is not zero, so that a client that
/// never waits cannot stop the clock.
const REJECTION_TIME: Duration = Duration::micros(100);

/// The breaker of one connection pool. Only a successful probe resets it, so failures add up over
/// several outages.
#[derive(Copy, Clone, Debug, Hash)]
pub(super) struct CircuitBreakerState {
    pool: Addr,
    failed_rounds: u32,
    /// The time of the next probe, if the breaker is open.
    probe_at: Option<Time>,
    /// True while a probe waits for a Sentinel to name the primary.
    is_asking: bool,
}

/// Returns the key of the pool for `addr`. A Sentinel client has one pool for every primary.
fn pool_of(spec: &ClientSpec, addr: Addr) -> Addr {
    spec.policy.sentinel.map_or(addr, |_| Addr(0))
}

impl Client {
    /// Counts a failed round of dials, and opens the breaker at the policy's limit.
    pub(super) fn count_failed_round(&mut self, spec: &ClientSpec, now: Time, addr: Addr) {
        let Some(policy) = spec.policy.dial_breaker else {
            return;
        };

        let pool = pool_of(spec, addr);
        let known = self
            .breakers
            .iter()
            .position(|breaker| breaker.pool == pool);
        let index = known.unwrap_or_else(|| {
            self.breakers.push(CircuitBreakerState {
                pool,
                failed_rounds: 0,
                probe_at: None,
                is_asking: false,
            });
            self.breakers.len() - 1
        });

        let breaker = &mut self.breakers[index];
        if breaker.probe_at.is_none() {
            breaker.failed_rounds += 1;
            if breaker.failed_rounds >= policy.failures {
                breaker.probe_at = Some(now);
            }
        }
    }

    pub(super) fn is_breaker_open(&self, spec: &ClientSpec, addr: Addr) -> bool {
        let pool = pool_of(spec, addr);
        let mut breakers = self.breakers.iter();
        breakers.any(|breaker| breaker.pool == pool && breaker.probe_at.is_some())
    }

    /// Fails a batch's next round of dials if the breaker is open. Returns true if it does.
    #[inline]
    pub(super) fn reject_at_breaker(
        &mut self,
        spec: &ClientSpec,
        ctx: &mut Context<'_>,
        batch: u16,
    ) -> bool {
        if self.breakers.is_empty() {
            return false;
        }

        let entry = self.batches.batch_mut(batch);
        let class = entry.class;
        let addr = entry.addr;
        let failures = entry.dial_failures;
        let dials = spec.policy.dials_per_round();

        // A round is the policy's series of dials between two backoffs. One that has begun is
        // completed, and subscribers do not use the pool.
        if !self.is_breaker_open(spec, addr)
            || !failures.is_multiple_of(dials)
            || class == ConnectionPurpose::Subscriber
            || self.has_ready_connection(addr)
        {
            return false;
        }

        // `retry_dial` counts the last dial of the round.
        self.batches.batch_mut(batch).dial_failures = failures.saturating_add(dials - 1);
        self.clear_results(batch);
        // The rejection takes time, so that a client without a backoff cannot stop the clock.
        self.sleep(spec, ctx, batch, REJECTION_TIME, AfterBackoffAction::Reject);
        true
    }

    /// Returns the time of the next probe. Probes end with the client's last command.
    #[inline]
    pub(super) fn breakers_due(&self) -> Time {
        if self.breakers.is_empty() || (self.draining && self.open == 0) {
            return Time::NEVER;
        }
        let probes = self.breakers.iter().filter_map(|breaker| breaker.probe_at);
        probes.min().unwrap_or(Time::NEVER)
    }

    /// Dials the nodes whose probes are due.
    pub(super) fn run_breakers(&mut self, spec: &ClientSpec, ctx: &mut Context<'_>) {
        let Some(policy) = spec.policy.dial_breaker else {
            return;
        };
        if self.breakers_due() > ctx.now {
            return;
        }
        for index in 0..self.breakers.len() {
            let breaker = &mut self.breakers[index];
            if breaker.probe_at.is_none_or(|at| at > ctx.now) {
                continue;
            }
            breaker.probe_at = Some(ctx.now + policy.probe_every);
            let addr = breaker.pool;
            if spec.policy.sentinel.is_some() {
                breaker.is_asking = true;
                self.probe.refresh_at = self.probe.refresh_at.min(ctx.now);
            } else {
                self.connection_to(spec, ctx, ConnectionPurpose::Check, addr);
            }
        }
    }

    /// Dials the primary that a Sentinel has named, if a probe has asked for it.
    pub(super) fn probe_named_primary(&mut self, spec: &ClientSpec, ctx: &mut Context<'_>) {
        if let Some(breaker) = self.breakers.first_mut()
            && std::mem::take(&mut breaker.is_asking)
        {
            self.connection_to(spec, ctx, ConnectionPurpose::Check, self.primary);
        }
    }

    /// Closes the breaker after a probe has connected to `addr`.
    pub(super) fn close_breaker(&mut self, spec: &ClientSpec, addr: Addr) {
        if spec.policy.sentinel.is_none() || addr == self.primary {
            let pool = pool_of(spec, addr);
            self.breakers.retain(|breaker| breaker.pool != pool);
        }
    }
}
