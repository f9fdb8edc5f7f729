//! The `sentinel-disagreement` check: the Sentinels do not agree on a running primary at the end of
//! the run, although there is one.

use rebound_diagnosis::diagnosis::owners::ELECTION_TIME;
use rebound_engine::Time;
use rebound_scenario::results::Cause;
use rebound_server::valkey::{Addr, NodeId};

use super::primaries::NodeRoleOrDown;
use super::{Check, CheckState, Findings, RawFinding, RunEnd};

#[derive(Default)]
pub(super) struct SentinelDisagreementCheck;

impl Check for SentinelDisagreementCheck {
    fn end(&mut self, ending: &RunEnd<'_>, state: &CheckState, findings: &mut Findings) {
        let plan = &state.plan;
        let end = ending.at;
        let Some(sentinels) = &plan.sentinel else {
            return;
        };
        if end < ending.healed_at {
            return;
        }

        // Sentinel identifies a node that has moved by the index of its new address.
        let node_of = |named: NodeId| state.node_at(Addr(named.0), end);
        let supporters = |primary: &NodeId| {
            let answers = state.service.sentinel_answers();
            answers
                .filter(|(_, named, _)| node_of(*named) == Some(*primary))
                .count()
        };
        let primaries = || state.primaries.in_shard_of(sentinels.primary);
        // Of several primaries, the one that most Sentinels name is taken as the right one.
        // `no-primary` reports a deployment without a primary.
        let Some(primary) = primaries().max_by_key(supporters) else {
            return;
        };

        // After the last change, the Sentinels get the time to detect it and to hold an election.
        let role_changes = state
            .role_log
            .changes_between(Time::ZERO, end)
            .map(|change| change.at);
        let stable_since = role_changes.fold(state.service.last_fault_at, Time::max);
        let allowed = state.service.detection_time().unwrap_or_default() + ELECTION_TIME;

        for (id, named, changed_at) in state.service.sentinel_answers() {
            let since = changed_at.max(stable_since);
            let (cause, condition) = match node_of(named) {
                _ if end <= since + allowed => continue,
                Some(node) if node == primary => continue,
                Some(node) if primaries().any(|other| other == node) => {
                    (Cause::DifferentPrimaries, "a second primary")
                }
                Some(node) if state.primaries.status_of(node) != NodeRoleOrDown::Gone => {
                    (Cause::NotAPrimary, "a replica")
                }
                Some(_) | None => (Cause::NotAPrimary, "not running"),
            };

            findings.add(cause, || {
                let why = format!(
                    "{} still names {} as the primary at the end, but that node is {condition}. \
                     {} of the {} running Sentinels name the primary {}.",
                    plan.names().sentinel(id),
                    plan.quoted_node(named),
                    supporters(&primary),
                    state.service.sentinel_answers().count(),
                    plan.quoted_node(primary)
                );
                RawFinding::of_nodes(cause, since, why)
                    .about_node(node_of(named))
                    .during(since, end)
            });
        }
    }
}
