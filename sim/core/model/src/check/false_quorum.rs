//! The `false-quorum` check: a Sentinel replaces a running primary that no quorum considered down
//! at one time.
//!
//! The check uses only events that real Sentinels log.

use std::collections::{BTreeMap, BTreeSet};

use super::event_kind::{EventKind, EventKinds};
use super::role_log::RoleTransition;
use super::{Cause, Check, CheckState, Findings, RawFinding};
use crate::trace::Event;
use rebound_engine::{Duration, Time};
use rebound_scenario::results::FindingDetail;
use rebound_scenario::scenario::Plan;
use rebound_server::sentinel::{InstanceId, SentinelEvent, SentinelId};
use rebound_server::valkey::NodeId;

/// The time for which Sentinel means to count a peer's report: five times `sentinel_ask_period`.
const REPORT_LIFETIME: Duration = Duration::secs(5);

#[derive(Default)]
pub(super) struct FalseQuorumCheck {
    quorum: usize,
    /// The nodes that are subjectively down, each with a Sentinel that considers it so.
    sdown_views: BTreeSet<(NodeId, SentinelId)>,
    /// The last time at which a quorum considered each node down.
    last_quorum: BTreeMap<NodeId, Time>,
    /// The primary that each Sentinel considers objectively down, and since when.
    objectively_down: BTreeMap<SentinelId, (NodeId, Time)>,
    /// Every primary that each Sentinel has considered objectively down.
    ever_objectively_down: BTreeSet<(SentinelId, NodeId)>,
    /// The entry of `objectively_down` with which each Sentinel started its latest failover.
    failovers: BTreeMap<SentinelId, Option<(NodeId, Time)>>,
}

impl Check for FalseQuorumCheck {
    const SUBSCRIPTIONS: EventKinds = EventKinds::of(&[EventKind::Control]);

    fn new(plan: &Plan) -> FalseQuorumCheck {
        FalseQuorumCheck {
            quorum: plan.lowest_quorum() as usize,
            ..FalseQuorumCheck::default()
        }
    }

    fn applies_to(plan: &Plan) -> bool {
        plan.sentinel.is_some()
    }

    #[cold]
    fn observe(&mut self, now: Time, event: &Event, state: &CheckState, findings: &mut Findings) {
        let Event::Sentinel {
            by, what, about, ..
        } = *event
        else {
            return;
        };

        // This comes first, so that a quorum which the event ends has lasted until now.
        self.update_last_quorum(now);
        match (what, about) {
            (SentinelEvent::Down, InstanceId::Node(node)) => {
                self.sdown_views.insert((node, by));
            }
            (SentinelEvent::Up, InstanceId::Node(node)) => {
                self.sdown_views.remove(&(node, by));
            }
            (SentinelEvent::ObjectivelyDown, InstanceId::Node(node)) => {
                self.objectively_down.insert(by, (node, now));
                self.ever_objectively_down.insert((by, node));
            }
            (SentinelEvent::ObjectivelyUp, _) => {
                self.objectively_down.remove(&by);
            }
            (SentinelEvent::TryFailover, _) => {
                let reason = self.objectively_down.get(&by).copied();
                self.failovers.insert(by, reason);
            }
            (SentinelEvent::Promoted, _) => self.judge(now, by, state, findings),
            // After these events, the Sentinel has forgotten which nodes it considered down.
            (
                SentinelEvent::SwitchPrimary
                | SentinelEvent::Reset
                | SentinelEvent::Removed
                | SentinelEvent::Dies
                | SentinelEvent::HostDown,
                _,
            ) => {
                self.sdown_views.retain(|(_, sentinel)| *sentinel != by);
                self.objectively_down.remove(&by);
            }
            _ => {}
        }
    }
}

impl FalseQuorumCheck {
    fn update_last_quorum(&mut self, now: Time) {
        for (node, _) in &self.sdown_views {
            let reporters = self.sdown_views.iter().filter(|(other, _)| other == node);
            if reporters.count() >= self.quorum {
                self.last_quorum.insert(*node, now);
            }
        }
    }

    /// Judges the failover in which `leader` has just promoted a replica.
    fn judge(
        &mut self,
        now: Time,
        leader: SentinelId,
        state: &CheckState,
        findings: &mut Findings,
    ) {
        // An operator's `SENTINEL FAILOVER` needs no quorum.
        let Some((primary, declared_at)) = self.failovers.remove(&leader).flatten() else {
            return;
        };

        // Replacing a primary that is dead does no harm, however the Sentinels came to it.
        let last_quorum = self.last_quorum.get(&primary).copied();
        let had_quorum = last_quorum.is_some_and(|at| at + REPORT_LIFETIME >= declared_at);
        let last_change = state.role_log.changes_of(primary).next_back();
        if had_quorum || last_change.is_some_and(|last| last.became == RoleTransition::Dead) {
            return;
        }

        let cause = match last_quorum {
            Some(_) => Cause::StaleReports,
            None => Cause::NeverAgreed,
        };
        findings.add(cause, || {
            let history = match last_quorum {
                Some(at) => format!("had last considered it down together at {at}"),
                None => "had never considered it down together".to_owned(),
            };
            let mut why = format!(
                "{} marked {} objectively down at {declared_at} and replaced it while it was \
                 running, although a quorum of {} Sentinels {history}.",
                state.plan.names().sentinel(leader),
                state.plan.quoted_node(primary),
                self.quorum
            );

            // An audit recognizes a known hazard of released Sentinels by such an earlier `+odown`.
            let earlier = self
                .ever_objectively_down
                .iter()
                .find(|(by, node)| *by == leader && *node != primary);
            if let Some((_, other)) = earlier {
                let other = state.plan.quoted_node(*other);
                why += &format!(" It had earlier marked {other} objectively down.");
            }

            let finding = RawFinding::of_nodes(cause, now, why).about_node(primary);
            finding
                .during(declared_at, now)
                .with_details(earlier.map(|_| FindingDetail::EarlierOdown))
        });
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use super::*;
    use crate::check::{CheckId, Checks};
    use SentinelEvent::{Down, ObjectivelyDown, Promoted, SwitchPrimary, TryFailover, Up};

    /// Returns the causes found if Sentinel 0 fails over at 20 s, after these events about the
    /// primary: the second, the Sentinel and what it logs.
    fn causes(before: &[(u64, u8, SentinelEvent)], leader: &[SentinelEvent]) -> Vec<Cause> {
        let text = r#"{"name": "test", "sentinel": {}, "nodes": [{"name": "a"}]}"#;
        let plan = rebound_scenario::scenario::parse(text, "test.json").expect("a scenario");
        let mut checks = Checks::new(&Arc::new(plan), |check| check == CheckId::FalseQuorum);
        let failover = leader.iter().map(|what| (20, 0, *what));
        for (second, by, what) in before.iter().copied().chain(failover) {
            let event = Event::Sentinel {
                by: SentinelId(by),
                what,
                about: InstanceId::Node(NodeId(0)),
                epoch: 0,
            };
            checks.observe(Time::ZERO + Duration::secs(second), &event);
        }
        checks.take_findings().iter().map(|it| it.cause).collect()
    }

    #[test]
    fn only_a_recent_quorum_justifies_an_automatic_failover() {
        let automatic = [Down, ObjectivelyDown, TryFailover, Promoted];
        let outage = |until| [(1, 0, Down), (1, 1, Down), (until, 0, Up), (until, 1, Up)];
        assert_eq!(causes(&[(19, 1, Down)], &automatic), []);
        assert_eq!(causes(&outage(15), &automatic), []);
        assert_eq!(causes(&outage(14), &automatic), [Cause::StaleReports]);
        let switched = [(1, 1, Down), (2, 1, SwitchPrimary)];
        assert_eq!(causes(&switched, &automatic), [Cause::NeverAgreed]);
        assert_eq!(causes(&[], &[TryFailover, Promoted]), []);
    }
}
