//! Rewrites the operator's commands that stall a hand-over, or make nodes redirect to each other.

use std::collections::BTreeMap;

use rebound_engine::Duration;
use rebound_sim::scenario::steps::{self, ActionSpec, RoleName, StepSpec, TriggerSpec};
use rebound_sim::scenario::{Plan, TimelineAction};
use rebound_sim::valkey::{AddressBook, Command, HashSlot, NodeId, SetSlot};

use super::patch::TimelineStepEdit;
use super::procedure::FAILOVER_TIMEOUT;

/// The time between two commands of a script that waits for each reply.
const NEXT_COMMAND: Duration = Duration::millis(10);

/// One command of the operator.
#[derive(Copy, Clone)]
struct OperatorCommand<'a> {
    /// The index of its step.
    step: usize,
    /// Its index in the step.
    position: usize,
    node: NodeId,
    command: &'a Command,
}

/// The commands that take the place of others, by the index of the step and the index in the step.
#[derive(Default)]
struct CommandReplacements(BTreeMap<usize, BTreeMap<usize, Vec<(NodeId, String)>>>);

impl CommandReplacements {
    fn replace(&mut self, old: OperatorCommand<'_>, new: Vec<(NodeId, String)>) {
        let of_step = self.0.entry(old.step).or_default();
        of_step.insert(old.position, new);
    }

    fn remove(&mut self, old: OperatorCommand<'_>) {
        self.replace(old, Vec::new());
    }

    fn into_edits(self, plan: &Plan) -> Vec<TimelineStepEdit> {
        let written = steps::read(plan);
        let mut edits = Vec::new();

        for (index, mut replacements) in self.0 {
            let (TimelineAction::Operator(node, _), Some(ActionSpec::Command { run, .. })) =
                (&plan.timeline[index].action, &written[index].action)
            else {
                continue;
            };

            let mut commands = Vec::new();
            for (position, text) in run.iter().enumerate() {
                match replacements.remove(&position) {
                    Some(new) => commands.extend(new),
                    None => commands.push((*node, text.clone())),
                }
            }

            // The next step of a sequence takes its time from this one.
            let is_followed = written.get(index + 1).is_some_and(|next| next.then);
            if commands.is_empty() && is_followed {
                commands.push((*node, "PING".to_owned()));
            }
            edits.push(edit(index, &in_sequence(plan, &written[index], &commands)));
        }
        edits
    }
}

/// Returns a step for each node's consecutive commands. The first has the timing of `original`.
fn in_sequence(plan: &Plan, original: &StepSpec, commands: &[(NodeId, String)]) -> Vec<StepSpec> {
    let mut steps = Vec::new();
    for of_node in commands.chunk_by(|one, next| one.0 == next.0) {
        let mut step = if steps.is_empty() {
            original.clone()
        } else {
            StepSpec {
                then: true,
                after: Some(NEXT_COMMAND),
                may_fail: original.may_fail,
                ..StepSpec::default()
            }
        };

        step.action = Some(ActionSpec::Command {
            node: plan.node_name(of_node[0].0).to_owned(),
            run: of_node.iter().map(|(_, text)| text.clone()).collect(),
        });
        steps.push(step);
    }
    steps
}

fn edit(index: usize, new: &[StepSpec]) -> TimelineStepEdit {
    let steps = steps::write(new).as_array().cloned().unwrap_or_default();
    TimelineStepEdit { index, steps }
}

/// Returns the operator's commands in the order of their steps.
fn operator_commands(plan: &Plan) -> Vec<OperatorCommand<'_>> {
    // A plan can have steps that its file lacks, and then their indices differ.
    if steps::read(plan).len() != plan.timeline.len() {
        return Vec::new();
    }

    let mut all = Vec::new();
    for (step, planned) in plan.timeline.iter().enumerate() {
        if let TimelineAction::Operator(node, commands) = &planned.action {
            for (position, command) in commands.iter().enumerate() {
                all.push(OperatorCommand {
                    step,
                    position,
                    node: *node,
                    command,
                });
            }
        }
    }
    all
}

fn host_and_port(plan: &Plan, node: NodeId) -> String {
    let address = plan.addresses.entry(AddressBook::of(node));
    format!("{} {}", address.host, address.port)
}

fn primary_of(plan: &Plan, node: NodeId) -> Option<NodeId> {
    plan.nodes[usize::from(node.0)].replica_of
}

/// Adds `TIMEOUT` to each `FAILOVER` that lacks it.
pub(super) fn limit_failovers(plan: &Plan) -> Vec<TimelineStepEdit> {
    let written = steps::read(plan);
    let mut replacements = CommandReplacements::default();

    for old in operator_commands(plan) {
        if let Command::Failover {
            timeout_ms: None, ..
        } = old.command
            && let Some(ActionSpec::Command { run, .. }) = &written[old.step].action
        {
            let limited = format!("{} {FAILOVER_TIMEOUT}", run[old.position]);
            replacements.replace(old, vec![(old.node, limited)]);
        }
    }
    replacements.into_edits(plan)
}

/// Replaces each `REPLICAOF` that demotes a primary below one of its replicas, and any that promotes
/// that replica, with one `FAILOVER` at the time of the first.
pub(super) fn fail_over_for_replicaof(plan: &Plan) -> Vec<TimelineStepEdit> {
    let commands = operator_commands(plan);
    let mut promotions = commands.clone();
    promotions.retain(|promotion| matches!(promotion.command, Command::ReplicaOf(None)));

    // The current primary of each initial one, after the swaps so far.
    let mut primaries = BTreeMap::new();
    let mut replacements = CommandReplacements::default();
    for demotion in commands {
        let Command::ReplicaOf(Some(address)) = demotion.command else {
            continue;
        };
        let Some(successor) = plan.addresses.node(*address) else {
            continue;
        };
        let root = plan.root_of(successor);
        let primary = primaries.entry(root).or_insert(root);
        if demotion.node != *primary || successor == *primary {
            continue;
        }
        *primary = successor;

        let mut first = demotion;
        replacements.remove(demotion);
        if let Some(index) = promotions.iter().position(|own| own.node == successor) {
            let promotion = promotions.remove(index);
            replacements.remove(promotion);
            if promotion.step < demotion.step {
                first = promotion;
            }
        }

        let target = host_and_port(plan, successor);
        let failover = format!("FAILOVER TO {target} {FAILOVER_TIMEOUT}");
        replacements.replace(first, vec![(demotion.node, failover)]);
    }
    replacements.into_edits(plan)
}

/// Adds steps that make the other replicas of a primary follow the one that is promoted. Any of them
/// can be that one, so each gets steps that only its promotion triggers.
pub(super) fn repoint_replicas(plan: &Plan) -> Vec<TimelineStepEdit> {
    let mut successors = Vec::new();
    for promotion in operator_commands(plan) {
        for node in (0..plan.nodes.len() as u16).map(NodeId) {
            let may_promote = if let Command::Failover { to, .. } = promotion.command {
                let is_named = to.map(|address| plan.addresses.node(address) == Some(node));
                is_named.unwrap_or(primary_of(plan, node) == Some(promotion.node))
            } else {
                matches!(promotion.command, Command::ReplicaOf(None)) && promotion.node == node
            };
            if may_promote && !successors.contains(&node) {
                successors.push(node);
            }
        }
    }

    let mut added = Vec::new();
    for successor in successors {
        for (other, node) in (0..).map(NodeId).zip(&plan.nodes) {
            let is_sibling = other != successor
                && node.replica_of.is_some()
                && plan.root_of(other) == plan.root_of(successor);
            if is_sibling {
                added.push(repoint(plan, other, successor));
            }
        }
    }

    if added.is_empty() {
        return Vec::new();
    }

    // At the end of the timeline, the new steps interrupt no sequence.
    let mut written = steps::read(plan);
    let Some(last) = written.pop() else {
        return Vec::new();
    };
    added.insert(0, last);
    vec![edit(written.len(), &added)]
}

fn repoint(plan: &Plan, replica: NodeId, successor: NodeId) -> StepSpec {
    StepSpec {
        when: Some(TriggerSpec {
            node: plan.node_name(successor).to_owned(),
            becomes: Some(RoleName::Primary),
            ..TriggerSpec::default()
        }),
        may_fail: true,
        action: Some(ActionSpec::Command {
            node: plan.node_name(replica).to_owned(),
            run: vec![format!("REPLICAOF {}", host_and_port(plan, successor))],
        }),
        ..StepSpec::default()
    }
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
        let target_of = |(command, action): &(OperatorCommand<'_>, SetSlot)| match *action {
            SetSlot::Migrating(target) | SetSlot::Node(target) => Some(target),
            SetSlot::Importing(_) => Some(command.node),
            SetSlot::Stable => None,
        };
        let target = target_of(commands.first()?)?;
        if target == source
            || commands
                .iter()
                .any(|other| target_of(other) != Some(target))
        {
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
pub(super) fn order_setslot(plan: &Plan) -> Vec<TimelineStepEdit> {
    let mut replacements = CommandReplacements::default();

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
            replacements.remove(command);
        }
        match planned.opening.first() {
            Some(&first) => replacements.replace(first, opening),
            None => closing = [opening, closing].concat(),
        }
        let endings = planned.closing.iter().chain(&planned.announcing);
        if let Some(&first) = endings.min_by_key(|command| command.step) {
            replacements.replace(first, closing);
        }
    }
    replacements.into_edits(plan)
}

/// Replaces the commands of each move of a slot with one atomic migration.
pub(super) fn migrate_atomically(plan: &Plan) -> Vec<TimelineStepEdit> {
    let mut replacements = CommandReplacements::default();

    for planned in ManualSlotMove::all(plan) {
        let commands = planned.commands();
        for &command in &commands {
            replacements.remove(command);
        }

        let slot = planned.slot;
        let target = plan.node_name(planned.target);
        let migrate = format!("CLUSTER MIGRATESLOTS SLOTSRANGE {slot} {slot} NODE {target}");
        if let Some(&first) = commands.iter().min_by_key(|command| command.step) {
            replacements.replace(first, vec![(planned.source, migrate)]);
        }
    }
    replacements.into_edits(plan)
}
