//! Rewrites the operator's commands that limit or force a hand-over, and those that move a slot.

use std::collections::BTreeMap;

use rebound_sim::scenario::Plan;
use rebound_sim::valkey::{Command, HashSlot, NodeId, SetSlot};

use super::script::{OperatorCommand, ScriptEditor, operator_commands};
use crate::patch::TimelineStepEdit;
use crate::steps::FAILOVER_TIMEOUT;

/// Adds `TIMEOUT` to each `FAILOVER` that lacks it.
pub(crate) fn limit_failovers(plan: &Plan) -> Vec<TimelineStepEdit> {
    let mut editor = ScriptEditor::new(plan);
    for old in operator_commands(plan) {
        if let Command::Failover {
            timeout_ms: None, ..
        } = old.command
        {
            let limited = format!("{} {FAILOVER_TIMEOUT}", editor.text(old));
            editor.replace(old, vec![(old.node, limited)]);
        }
    }
    editor.into_edits()
}

/// Removes `FORCE` from each `FAILOVER`.
pub(crate) fn unforce_failovers(plan: &Plan) -> Vec<TimelineStepEdit> {
    let mut editor = ScriptEditor::new(plan);
    for old in operator_commands(plan) {
        if let Command::Failover { force: true, .. } = old.command {
            let text = editor.text(old);
            let mut words: Vec<&str> = text.split_whitespace().collect();
            words.retain(|word| !word.eq_ignore_ascii_case("FORCE"));
            editor.replace(old, vec![(old.node, words.join(" "))]);
        }
    }
    editor.into_edits()
}

/// The `CLUSTER SETSLOT` commands that move one slot from its initial owner to one other node.
struct ManualSlotMove<'a> {
    slot: u16,
    source: NodeId,
    target: NodeId,
    /// `IMPORTING` and `MIGRATING`.
    opening: Vec<OperatorCommand<'a>>,
    /// `NODE`, at the source and the target.
    closing: Vec<OperatorCommand<'a>>,
    /// `NODE`, at any other node.
    announcing: Vec<OperatorCommand<'a>>,
}

impl<'a> ManualSlotMove<'a> {
    /// Returns the move that `commands` make, unless they cancel it or have several targets.
    fn of(plan: &Plan, slot: u16, commands: &[(OperatorCommand<'a>, SetSlot)]) -> Option<Self> {
        let source = plan.cluster.as_ref()?.initial_owner(HashSlot(slot))?;

        // `IMPORTING` at another node is a mistake, if the other commands agree on the target.
        let mut named = Vec::new();
        let mut importers = Vec::new();
        for (command, action) in commands {
            match *action {
                SetSlot::Migrating(target) | SetSlot::Node(target) => named.push(target),
                SetSlot::Importing(_) => importers.push(command.node),
                SetSlot::Stable => return None,
            }
        }
        let targets = if named.is_empty() { importers } else { named };
        let target = *targets.first()?;
        if target == source || targets.iter().any(|other| *other != target) {
            return None;
        }

        let mut planned = ManualSlotMove {
            slot,
            source,
            target,
            opening: Vec::new(),
            closing: Vec::new(),
            announcing: Vec::new(),
        };
        for &(command, action) in commands {
            if !matches!(action, SetSlot::Node(_)) {
                planned.opening.push(command);
            } else if command.node == source || command.node == target {
                planned.closing.push(command);
            } else {
                planned.announcing.push(command);
            }
        }
        Some(planned)
    }

    fn all(plan: &'a Plan) -> Vec<Self> {
        let mut by_slot = BTreeMap::<u16, Vec<_>>::new();
        for operator in operator_commands(plan) {
            if let Command::ClusterSetSlot(slot, action) = operator.command {
                by_slot.entry(slot.0).or_default().push((operator, *action));
            }
        }

        by_slot
            .iter()
            .filter_map(|(slot, commands)| Self::of(plan, *slot, commands))
            .collect()
    }

    fn commands(&self) -> Vec<OperatorCommand<'a>> {
        [&self.opening[..], &self.closing, &self.announcing].concat()
    }

    /// Returns whether the target hears of each stage before the source, and other nodes last.
    fn is_in_order(&self) -> bool {
        let mut commands = self.commands();
        commands.sort_by_key(|command| (command.step, command.position));

        let nodes: Vec<NodeId> = commands.iter().map(|command| command.node).collect();
        let stage = [self.target, self.source];
        self.opening.len() == stage.len()
            && nodes.starts_with(&stage)
            && (nodes.len() == stage.len() || nodes[stage.len()..].starts_with(&stage))
    }
}

/// Puts the commands of each move of a slot in order, and adds those that are missing. Each stage
/// keeps the time of its first command.
pub(crate) fn order_setslot(plan: &Plan) -> Vec<TimelineStepEdit> {
    let mut editor = ScriptEditor::new(plan);

    for planned in ManualSlotMove::all(plan) {
        if planned.is_in_order() {
            continue;
        }
        let setslot = |at: NodeId, action: &str, about: NodeId| {
            let about = plan.node_name(about);
            let text = format!("CLUSTER SETSLOT {} {action} {about}", planned.slot);
            (at, text)
        };

        let opening = vec![
            setslot(planned.target, "IMPORTING", planned.source),
            setslot(planned.source, "MIGRATING", planned.target),
        ];
        let others = planned.announcing.iter().map(|command| command.node);
        let mut closing: Vec<_> = [planned.target, planned.source]
            .into_iter()
            .chain(others)
            .map(|node| setslot(node, "NODE", planned.target))
            .collect();

        for command in planned.commands() {
            editor.remove(command);
        }
        match planned.opening.first() {
            Some(&first) => editor.replace(first, opening),
            None => closing = [opening, closing].concat(),
        }
        let endings = planned.closing.iter().chain(&planned.announcing);
        if let Some(&first) = endings.min_by_key(|command| command.step) {
            editor.replace(first, closing);
        }
    }
    editor.into_edits()
}

/// Replaces the commands of each move of a slot with one atomic migration.
pub(crate) fn migrate_atomically(plan: &Plan) -> Vec<TimelineStepEdit> {
    let mut editor = ScriptEditor::new(plan);

    for planned in ManualSlotMove::all(plan) {
        let commands = planned.commands();
        for &command in &commands {
            editor.remove(command);
        }

        let slot = planned.slot;
        let target = plan.node_name(planned.target);
        let migrate = format!("CLUSTER MIGRATESLOTS SLOTSRANGE {slot} {slot} NODE {target}");
        if let Some(&first) = commands.iter().min_by_key(|command| command.step) {
            editor.replace(first, vec![(planned.source, migrate)]);
        }
    }
    editor.into_edits()
}
