//! The rule of `min-replicas-to-write` and `min-replicas-max-lag`, which bound the writes that an
//! isolated primary can lose (`refreshGoodReplicasCount`, 9.1.2, replication.c).

use std::collections::BTreeMap;

use rebound_engine::{Duration, Time};
use rebound_sim::results::Cause;
use rebound_sim::valkey::Config;

use super::context::RuleContext;

/// A server measures a replica's lag in whole seconds, and counts its replicas once a second.
const ROUNDING: Duration = Duration::secs(2);

/// The signs of life that one process has had from other nodes.
#[derive(Debug, Default)]
pub(super) struct MinReplicasRule {
    /// The last arrival from each node, by the node's index.
    heard_at: BTreeMap<usize, Time>,
    /// The end of the last full resync, which resets a replica's lag without a message from it.
    synchronized_at: Time,
    online_replicas: usize,
}

impl MinReplicasRule {
    pub(super) fn hear_from(&mut self, node: usize, now: Time) {
        self.heard_at.insert(node, now);
    }

    pub(super) fn on_status(&mut self, online_replicas: usize, now: Time) {
        if std::mem::replace(&mut self.online_replicas, online_replicas) < online_replicas {
            self.synchronized_at = now;
        }
    }

    pub(super) fn on_log_line(&mut self, text: &str, now: Time) {
        // The whole line is "Synchronization with replica <name> succeeded".
        if text.ends_with("succeeded") {
            self.synchronized_at = now;
        }
    }

    /// Judges a client's write that the node has acknowledged as a primary.
    pub(super) fn judge_write(&self, config: &Config, context: &mut RuleContext) {
        let required = config.min_replicas_to_write;
        let max_lag = config.min_replicas_max_lag;
        let is_old = |at: Time| context.is_past(at, max_lag + ROUNDING);
        // A process that was stopped reads old messages late.
        let has_settled = context.running_since.is_some_and(is_old) && is_old(self.synchronized_at);
        let recent = self.heard_at.values().filter(|at| !is_old(**at)).count();

        if has_settled && max_lag > Duration::ZERO && (recent as u64) < u64::from(required) {
            let text = format!(
                "acknowledged a write, although {recent} of its replicas had sent anything within \
                 min-replicas-max-lag ({max_lag}). min-replicas-to-write is {required}."
            );
            context.report(Cause::WriteWithoutReplicas, text);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_write_needs_enough_replicas_that_were_heard_recently() {
        let second = |seconds| Time::ZERO + Duration::secs(seconds);
        let config = Config {
            min_replicas_to_write: 2,
            min_replicas_max_lag: Duration::secs(1),
            ..Config::default()
        };
        let causes = |rule: &MinReplicasRule, now| {
            let mut context = RuleContext {
                now: second(now),
                running_since: Some(Time::ZERO),
                ..RuleContext::default()
            };
            rule.judge_write(&config, &mut context);
            context.causes()
        };
        let mut rule = MinReplicasRule::default();
        rule.hear_from(1, second(10));
        rule.hear_from(2, second(13));
        assert_eq!(causes(&rule, 13), []);
        assert_eq!(causes(&rule, 14), [Cause::WriteWithoutReplicas]);
        rule.on_log_line("Synchronization with replica b succeeded", second(12));
        assert_eq!(causes(&rule, 14), []);
    }
}
