//! The `overstated-wait` check: `WAIT` counted more replicas than had the connection's last write.

use super::event_kind::{EventKind, EventKinds};
use super::primaries::NodeRoleOrDown;
use super::{Check, CheckState, Findings, RawFinding, RunEnd};
use crate::inspection::WaitReply;
use crate::trace::Event;
use rebound_diagnosis::words::join_nodes;
use rebound_engine::{Time, memory};
use rebound_scenario::results::Cause;
use rebound_scenario::scenario::Plan;
use rebound_server::valkey::{CommandKind, NodeId};

#[derive(Default)]
pub(super) struct OverstatedWaitCheck {
    /// The times at which nodes died, or changed their role or link.
    changes: Vec<(Time, NodeId)>,
}

impl Check for OverstatedWaitCheck {
    const SUBSCRIPTIONS: EventKinds = EventKinds::of(&[EventKind::Nodes]);

    fn applies_to(plan: &Plan) -> bool {
        !plan.real.commands.is_empty()
            || !plan.real.exercises.is_empty()
            || (plan.operators_commands()).any(|command| command.kind() == CommandKind::Wait)
    }

    fn memory(&self) -> u64 {
        memory::of_list::<(Time, NodeId)>(self.changes.len())
    }

    fn observe(&mut self, now: Time, event: &Event, _: &CheckState, _: &mut Findings) {
        if let Some((node, _)) = NodeRoleOrDown::from_event(event) {
            self.changes.push((now, node));
        }
    }

    fn end(&mut self, _: &RunEnd<'_>, state: &CheckState, findings: &mut Findings) {
        for (node, inspection) in state.inspections() {
            for wait in &inspection.waits {
                if let Some(found) = self.judge(node, wait, state) {
                    findings.add(found.cause, || found);
                }
            }
        }
    }
}

impl OverstatedWaitCheck {
    /// Returns a finding if `wait` counted more replicas than can have had the write.
    fn judge(&self, primary: NodeId, wait: &WaitReply, state: &CheckState) -> Option<RawFinding> {
        // A node that has changed since the write may have acknowledged it and then lost it.
        let has_changed = |node: NodeId| {
            let mut changes = self.changes.iter();
            changes.any(|(at, of)| *of == node && (wait.written_at..=wait.at).contains(at))
        };
        // If the primary has another value, so may a replica that is ahead of the write.
        if has_changed(primary) || wait.lacking.contains(&primary) {
            return None;
        }

        let shards = state.primaries.shards();
        let (lacking, others): (Vec<NodeId>, Vec<NodeId>) = shards
            .nodes_before(wait.at, shards.shard_before(wait.at, primary))
            .filter(|node| *node != primary)
            .partition(|node| wait.lacking.contains(node) && !has_changed(*node));
        if lacking.is_empty() || wait.replicas as usize <= others.len() {
            return None;
        }

        let lacking: Vec<String> = lacking
            .iter()
            .map(|node| state.plan.quoted_node(*node).to_string())
            .collect();
        let (command, write) = match &wait.by_offset {
            Some((command, offset)) => (command.as_str(), format!("write up to offset {offset}")),
            None => ("WAIT", format!("SET of key {}", wait.key)),
        };
        let why = format!(
            "{} answered {command} with {} at {}, but at most {} of its replicas had the {write} \
             that it had acknowledged at {}: {} did not.",
            state.plan.quoted_node(primary),
            wait.replicas,
            wait.at,
            others.len(),
            wait.written_at,
            join_nodes(&lacking)
        );
        let found = RawFinding::of_nodes(Cause::ReplicaLacksWrite, wait.at, why);
        Some(found.about_node(primary).during(wait.written_at, wait.at))
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use rebound_scenario::results::CheckId;
    use rebound_scenario::scenario::parse;

    use super::*;
    use crate::check::Checks;
    use crate::check::testing::{crashed, findings_at, shards};

    /// Judges a reply of 1 by `a` at time 20, for a write at time 10.
    fn judged(lacking: &[u16], replica_died_at: Option<u64>) -> Vec<String> {
        let plan =
            shards(r#"[{"at": "1s", "do": {"command": {"node": "a", "run": ["WAIT 1 0"]}}}]"#);
        let mut checks = Checks::new(&plan, |check| check == CheckId::OverstatedWait);
        if let Some(at) = replica_died_at {
            checks.observe(Time(at), &crashed(3).event);
        }
        let mut wait = WaitReply::new(Time(20), 1, "5".into(), Time(10));
        wait.lacking = lacking.iter().copied().map(NodeId).collect();
        checks.inspected_state_mut(NodeId(0)).waits.push(wait);
        findings_at(checks, Time(30))
    }

    #[test]
    fn only_a_replica_that_never_had_the_write_counts_against_the_reply() {
        let found = judged(&[3], None);
        assert!(
            found[0].contains("at most 0 of its replicas") && found[0].ends_with("`a2` did not.")
        );
        assert_eq!(judged(&[3], Some(5)).len(), 1);
        assert!(
            judged(&[3], Some(15)).is_empty(),
            "it may have lost the write"
        );
        assert!(judged(&[1, 2, 4, 5], None).is_empty(), "other shards");
        assert!(judged(&[0, 3], None).is_empty(), "the key was overwritten");
    }

    #[test]
    fn a_lagging_replica_is_allowed_if_enough_others_have_the_write() {
        let text = r#"{"name": "test",
            "nodes": [{"name": "a"}, {"name": "b", "replica_of": "a"}, {"name": "c", "replica_of": "a"}],
            "timeline": [{"at": "1s", "do": {"command": {"node": "a", "run": ["WAIT 1 0"]}}}]}"#;
        let plan = Arc::new(parse(text, "test.json").expect("a valid scenario"));
        for (replicas, findings) in [(1, 0), (2, 1)] {
            let mut checks = Checks::new(&plan, |check| check == CheckId::OverstatedWait);
            let mut wait = WaitReply::new(Time(20), replicas, "5".into(), Time(10));
            wait.lacking.push(NodeId(2));
            checks.inspected_state_mut(NodeId(0)).waits.push(wait);
            assert_eq!(findings_at(checks, Time(30)).len(), findings);
        }
    }
}
