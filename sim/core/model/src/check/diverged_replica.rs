//! The `diverged-replica` check: a replica's data differ from its primary's, although it is at the
//! same replication offset or has long since received more of the stream.

use super::{Check, CheckState, Findings, RawFinding, RunEnd};
use crate::real::waivers::WaivableGuarantee;
use rebound_engine::{Duration, Time};
use rebound_scenario::results::{Cause, FindingDetail};
use rebound_scenario::scenario::Plan;
use rebound_server::valkey::Command;

/// The time that a replica has to apply what it has received, once all faults have healed.
const APPLY_WITHIN: Duration = Duration::secs(2);

#[derive(Default)]
pub(super) struct DivergedReplicaCheck;

impl Check for DivergedReplicaCheck {
    /// A writable replica diverges by design, and passes its data on when it is promoted.
    fn applies_to(plan: &Plan) -> bool {
        let makes_writable = |command: &Command| {
            let mut config = rebound_server::valkey::Config::default();
            if let Command::ConfigSet(setting) = command {
                setting.apply(&mut config);
            }
            !config.replica_read_only
        };
        plan.nodes.iter().all(|node| node.config.replica_read_only)
            && !plan.operators_commands().any(makes_writable)
            && !WaivableGuarantee::ReplicaFollowsPrimary.is_waived_in(plan)
    }

    fn end(&mut self, ending: &RunEnd<'_>, state: &CheckState, findings: &mut Findings) {
        for (node, inspection) in state.inspections() {
            if let Some(primary) = inspection.primary_with_other_id {
                let [replica, primary] = [node, primary].map(|node| state.plan.quoted_node(node));
                let why = format!(
                    "{replica} has its link to {primary} up, but has another replication ID."
                );
                let found = RawFinding::of_nodes(Cause::WrongReplicationId, ending.at, why);
                findings.add(found.cause, || found.about_node(node));
            }

            let Some(data) = &inspection.data else {
                continue;
            };
            let [first, others @ ..] = &data.differences[..] else {
                continue;
            };

            // Once the faults have healed, a replica gets some time to apply what has reached it.
            let is_recent = |since: Time| since.max(ending.healed_at) + APPLY_WITHIN > ending.at;
            if data.unapplied_since.is_some_and(is_recent) {
                continue;
            }

            let [replica, primary] = [node, data.primary].map(|node| state.plan.quoted_node(node));
            let [at_primary, at_replica] = [&first.at_primary, &first.at_replica]
                .map(|value| value.as_deref().unwrap_or("missing"));
            let more = match others.len() {
                0 => String::new(),
                1 => " 1 more key differs.".to_owned(),
                count => format!(" {count} more keys differ."),
            };
            let offset = data.offset;
            let at = data.at.unwrap_or(ending.at);
            let subject = if first.is_key { "key " } else { "" };
            let lead = match data.unapplied_since {
                None => format!(
                    "{replica} and its primary {primary} are both at offset {offset}, but {subject}"
                ),
                Some(since) => format!(
                    "{replica} has its link up, but is still at offset {offset}, although more of \
                     the stream of its primary {primary} had reached it by {since}. Key "
                ),
            };
            let why = format!(
                "{lead}{} is {at_primary} on {primary} and {at_replica} on {replica}.{more}",
                first.key
            );

            // An audit recognizes a known hazard of released servers by this detail.
            let offset_zero = (offset == 0).then_some(FindingDetail::OffsetZero);
            findings.add(Cause::DifferentData, || {
                RawFinding::of_nodes(Cause::DifferentData, at, why)
                    .about_node(node)
                    .during(Time::ZERO, at)
                    .with_details(first.details.iter().cloned().chain(offset_zero))
            });
        }
    }
}

#[cfg(test)]
mod tests {
    use rebound_scenario::results::CheckId;
    use rebound_server::valkey::NodeId;

    use super::*;
    use crate::check::Checks;
    use crate::check::testing::{findings_at, shards};
    use crate::inspection::{KeyDifference, ReplicaDataDiff};

    fn judged(timeline: &str, differences: Vec<KeyDifference>) -> Vec<String> {
        let mut checks = Checks::new(&shards(timeline), |check| check == CheckId::DivergedReplica);
        checks.inspected_state_mut(NodeId(3)).data =
            Some(ReplicaDataDiff::new(NodeId(0), 70, differences));
        findings_at(checks, Time(1))
    }

    #[test]
    fn a_connected_replica_with_another_replication_id_is_flagged() {
        let mut checks = Checks::new(&shards("[]"), |check| check == CheckId::DivergedReplica);
        checks.inspected_state_mut(NodeId(3)).primary_with_other_id = Some(NodeId(0));
        assert_eq!(
            findings_at(checks, Time(1)),
            ["`a2` has its link to `a` up, but has another replication ID."]
        );
    }

    #[test]
    fn a_different_key_is_flagged_unless_replicas_are_writable() {
        let missing = vec![KeyDifference::new("5".into(), [Some("\"x\"".into()), None])];
        assert_eq!(
            judged("[]", missing.clone()),
            [
                "`a2` and its primary `a` are both at offset 70, but key 5 is \"x\" on `a` and missing on `a2`."
            ]
        );
        assert!(judged("[]", Vec::new()).is_empty());
        for action in ["command", "send"] {
            let writable = format!(
                r#"[{{"at": "1s", "do": {{"{action}": {{"node": "a2", "run": ["CONFIG SET replica-read-only no"]}}}}}}]"#
            );
            assert!(judged(&writable, missing.clone()).is_empty());
        }
    }

    #[test]
    fn an_unapplied_stream_counts_from_its_arrival_or_the_end_of_the_faults() {
        let stalled = |arrived: u64, healed: u64| -> Vec<String> {
            let second = |count: u64| Time::ZERO + Duration::secs(count);
            let mut checks = Checks::new(&shards("[]"), |check| check == CheckId::DivergedReplica);
            let missing = vec![KeyDifference::new("5".into(), [Some("\"x\"".into()), None])];
            let mut data = ReplicaDataDiff::new(NodeId(0), 70, missing);
            data.unapplied_since = Some(second(arrived));
            checks.inspected_state_mut(NodeId(3)).data = Some(data);
            checks.end(&RunEnd {
                at: second(8),
                healed_at: second(healed),
                nodes: Vec::new(),
                unfinished: Vec::new(),
            });
            let found = checks.take_findings().into_iter();
            found.map(|found| found.why).collect()
        };
        assert_eq!(
            stalled(1, 5),
            [
                "`a2` has its link up, but is still at offset 70, although more of the stream of its \
                 primary `a` had reached it by 1.000000s. Key 5 is \"x\" on `a` and missing on `a2`."
            ]
        );
        assert!(stalled(7, 5).is_empty());
        assert!(stalled(1, 7).is_empty());
    }
}
