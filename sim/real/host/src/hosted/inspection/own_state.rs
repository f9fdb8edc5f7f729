//! Compares a cluster node's slots with its own keys and its `nodes.conf`.
//!
//! `inconsistent-slots` reports the contradictions only if the cluster has settled.

use std::collections::BTreeMap;

use rebound_formats::cluster_nodes::ClusterNodesLine;
use rebound_sim::inspection::SlotContradiction;
use rebound_sim::results::{Cause, FindingDetail};
use rebound_sim::scenario::{Action, ActionTarget, Plan, RawCommand, quoted};
use rebound_sim::valkey::{CommandKind, HashSlot, NodeId};

use crate::addresses;
use crate::hosted::checks::keyspace::KeyspaceSnapshot;
use crate::hosted::observe::status::NodeStatus;

/// Describes the role and the slots of each node that a restart must remember, by its ID.
fn describe_members(table: &str) -> BTreeMap<&str, String> {
    let describe = |line: &ClusterNodesLine<'_>| {
        let slots: Vec<_> = line
            .slot_words()
            .filter(|word| !word.starts_with('['))
            .collect();
        if slots.is_empty() {
            // Gossip restores the rest, and a node does not save each change of it at once.
            if !line.has_flag("myself") {
                return None;
            }
            return Some(format!("a replica of {}", line.primary?));
        }
        Some(format!(
            "the owner of {} with config epoch {}",
            slots.join(" "),
            line.epoch()?
        ))
    };

    let lines = table.lines().filter_map(ClusterNodesLine::parse);
    lines
        .filter_map(|line| Some((line.id, describe(&line)?)))
        .collect()
}

/// Compares a node's reply to `CLUSTER NODES` with its `nodes.conf`.
pub(super) fn compare_with_file(
    plan: &Plan,
    node: NodeId,
    reply: &str,
    file: &str,
) -> Option<SlotContradiction> {
    let tables = [reply, file].map(describe_members);
    let mut ids = tables.iter().flat_map(BTreeMap::keys);
    let id = ids.find(|id| tables[0].get(*id) != tables[1].get(*id))?;
    let [known, saved] = tables
        .each_ref()
        .map(|table| table.get(id).map_or("a node without slots", String::as_str));
    let text = format!(
        "{} knows {id} as {known}, but its nodes.conf has it as {saved}.",
        plan.quoted_node(node)
    );
    Some(SlotContradiction {
        cause: Cause::UnsavedSlots,
        text: addresses::with_names(plan, &text),
        detail: None,
    })
}

/// Returns whether the operator may have given a slot to a replica, which `CLUSTER ADDSLOTS` permits.
pub(super) fn may_add_slots(plan: &Plan) -> bool {
    let adds_slots = |command: &RawCommand| {
        let subcommand = command.argument(1).unwrap_or_default();
        command.is("CLUSTER") && subcommand.to_ascii_uppercase().starts_with("ADDSLOTS")
    };
    plan.visit.is_some() || plan.has_operator_program() || plan.real.commands.iter().any(adds_slots)
}

/// Looks for slots in a replica's own line of `CLUSTER NODES`. A node gives up its slots before it
/// becomes a replica (`clusterSetPrimary`, 9.1.0), and would otherwise serve them from another's data.
pub(super) fn find_slots_on_replica(
    plan: &Plan,
    node: NodeId,
    reply: &str,
) -> Option<SlotContradiction> {
    let mut lines = reply.lines().filter_map(ClusterNodesLine::parse);
    let own = lines.find(|line| line.has_flag("myself") && line.has_flag("slave"))?;
    let slots = own.slot_words().find(|word| !word.starts_with('['))?;

    Some(SlotContradiction {
        cause: Cause::SlotsOnReplica,
        text: format!(
            "{} is a replica, but its CLUSTER NODES lists it as the owner of {slots}.",
            plan.quoted_node(node)
        ),
        detail: None,
    })
}

/// Returns whether the operator can leave keys without their slot in the shard of `node`,
/// as by abandoning an import.
pub(super) fn may_strand_keys(plan: &Plan, node: NodeId) -> bool {
    let imports = |command: &RawCommand| {
        let state = command.argument(3).unwrap_or_default();
        command.is("CLUSTER") && state.eq_ignore_ascii_case("IMPORTING")
    };
    let sets_slot = |action: &Action| {
        if let Action::Send(_, numbers) = action {
            numbers
                .clone()
                .any(|number| imports(&plan.real.commands[number as usize]))
        } else {
            action
                .commands()
                .iter()
                .any(|command| command.kind() == CommandKind::ClusterSetSlot)
        }
    };
    let is_in_shard = |action: &&Action| matches!(action.target(), ActionTarget::Node(other) if plan.root_of(other) == plan.root_of(node));
    plan.visit.is_some()
        || plan.real.unassigns_slots()
        || plan.reshardings().next().is_some()
        || plan.actions().filter(is_in_shard).any(sets_slot)
}

/// Looks for a key of a primary in a slot that it neither owns nor imports. `diverged-replica`
/// covers the keys of replicas.
pub(super) fn find_stray_key(
    plan: &Plan,
    node: NodeId,
    status: &NodeStatus,
    data: &KeyspaceSnapshot,
) -> Option<SlotContradiction> {
    let member = status.member(node)?;
    if status.primary.is_some() || member.is_importing {
        return None;
    }
    let key = data
        .key_names()
        .find(|key| !member.has_slot(HashSlot::of(key)))?;
    let text = format!(
        "{} has the key {}, but neither owns nor imports its slot {}.",
        plan.quoted_node(node),
        quoted(&String::from_utf8_lossy(key)),
        HashSlot::of(key).0
    );
    Some(SlotContradiction {
        cause: Cause::StrayKeys,
        text,
        detail: Some(FindingDetail::Key(
            String::from_utf8_lossy(key).into_owned(),
        )),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_replica_may_know_of_an_open_slot_but_may_not_own_one() {
        let text = r#"{"name": "s", "nodes": [{"name": "a"}]}"#;
        let plan = rebound_sim::scenario::parse(text, "s.json").unwrap();
        let is_flagged = |flags: &str, slots: &str| {
            let line = format!("a1 10.0.0.1:6379@16379 {flags} b1 0 0 1 connected {slots}");
            find_slots_on_replica(&plan, NodeId(0), &line).is_some()
        };

        assert!(is_flagged("myself,slave", "0-99"));
        assert!(!is_flagged("myself,slave", "[7->-c1]"));
        assert!(!is_flagged("myself,master", "0-99"));
    }
}
