//! Trying a command again when its connection is lost or cannot be made.

use super::Context;
use super::note::CommandOutcome;
use super::policy::DisconnectAction;
use super::spec::ClientSpec;
use super::state::Client;
use super::units::{Next, Progress};
use rebound_engine::Time;

impl Client {
    /// A connection attempt failed that `unit` waited for.
    pub(super) fn unreachable(&mut self, spec: &ClientSpec, ctx: &mut Context<'_>, unit: u16) {
        let policy = &spec.policy;
        let work = self.units.at(unit);
        work.state = Progress::Idle;
        work.redirected = false;
        work.asking = false;
        work.dial_failures += 1;
        let failures = work.dial_failures;
        if policy.dial_attempts.is_some_and(|most| failures >= most) {
            self.fail(ctx, unit, CommandOutcome::Unreachable);
            return;
        }
        let backoff = match (policy.on_disconnect, policy.sentinel) {
            // A Sentinel may name a dead node again and again, so asking alone is no attempt.
            (DisconnectAction::Rediscover { attempts, backoff }, Some(_)) => {
                if failures >= attempts {
                    self.fail(ctx, unit, CommandOutcome::Unreachable);
                    return;
                }
                backoff
            }
            (DisconnectAction::Redial | DisconnectAction::Rediscover { .. }, _) => {
                if self.rediscovers(spec, ctx, unit, CommandOutcome::Unreachable) {
                    return;
                }
                policy.dial_backoff
            }
        };
        let wait = backoff.wait(failures - 1, "dial-wait", ctx);
        let patience = policy.unsent_until(self.units.at(unit).issued_at);
        let wait = wait.min(patience.since(ctx.now));
        self.sleep(spec, ctx, unit, wait, Next::Dial);
    }

    /// A unit's replies will not come any more.
    pub(super) fn interrupted(
        &mut self,
        spec: &ClientSpec,
        ctx: &mut Context<'_>,
        unit: u16,
        cause: CommandOutcome,
    ) {
        let work = self.units.at(unit);
        work.deadline = Time::NEVER;
        if work.each && !work.transaction {
            work.first += work.received as usize;
        }
        let most = spec.policy.timeout_resends;
        if most.is_none_or(|most| work.resends < most) {
            let wait = spec
                .policy
                .resend_delay
                .wait(work.resends, "resend-wait", ctx);
            work.resends = work.resends.saturating_add(1);
            work.cause = cause;
            self.sleep(spec, ctx, unit, wait, Next::Resend);
        } else {
            self.fail(ctx, unit, cause);
        }
    }

    /// Sends an interrupted unit again, after a search for the primary if the library makes one.
    pub(super) fn resend(&mut self, spec: &ClientSpec, ctx: &mut Context<'_>, unit: u16) {
        let work = self.units.at(unit);
        let (cause, class, addr) = (work.cause, work.class, work.addr);
        if spec.policy.sentinel.is_some_and(|policy| policy.redial) {
            self.connection_to(spec, ctx, class, addr);
        }
        if !self.rediscovers(spec, ctx, unit, cause) {
            self.dispatch(spec, ctx, unit);
        }
    }
}
