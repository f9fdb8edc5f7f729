//! Rewrites the commands with which an operator changes the roles of standalone nodes.

use std::collections::BTreeSet;

use rebound_diagnosis::words::join_with_and;
use rebound_engine::{Duration, Time};
use rebound_sim::scenario::steps::{FailoverStateName, RoleName, StepSpec, TriggerSpec};
use rebound_sim::scenario::{Action, Plan, SentinelAction, StepTiming};
use rebound_sim::sentinel::SentinelCommand;
use rebound_sim::valkey::{Command, NodeId};
use rebound_trial::site::host_and_port;

use super::role_moves::{RoleMove, name_index, new_primary, peers, restart_times, stops};
use super::script::{
    OperatorCommand, ScriptEditor, command_action, operator_commands, timed_actions,
};
use super::{CATCH_UP, PROMOTION};
use crate::patch::TimelineStepEdit;
use crate::steps::{AFTER_DEMOTION, FAILOVER_TIMEOUT, PAUSE, REWRITE};

/// The time after which an operator gives up a hand-over whose target is down.
const ABORT_DELAY: Duration = Duration::secs(2);

/// The edits of a timeline, and the same change as instructions with the scenario's own names.
pub(crate) struct RoleScript<'a> {
    plan: &'a Plan,
    editor: ScriptEditor<'a>,
    sentences: Vec<String>,
}

impl<'a> RoleScript<'a> {
    fn new(plan: &'a Plan) -> Self {
        RoleScript {
            plan,
            editor: ScriptEditor::new(plan),
            sentences: Vec::new(),
        }
    }

    fn say(&mut self, sentence: String) {
        if !self.sentences.contains(&sentence) {
            self.sentences.push(sentence);
        }
    }

    /// Names nodes, as in "`a` and `b`".
    fn names(&self, nodes: impl IntoIterator<Item = NodeId>) -> String {
        let quote = |node| format!("`{}`", self.plan.node_name(node));
        let names: Vec<String> = nodes.into_iter().map(quote).collect();
        join_with_and(&names)
    }

    fn promotion_of(&self, node: NodeId) -> TriggerSpec {
        TriggerSpec {
            node: self.plan.node_name(node).to_owned(),
            becomes: Some(RoleName::Primary),
            ..TriggerSpec::default()
        }
    }

    fn failover_state_of(&self, node: NodeId, state: FailoverStateName) -> TriggerSpec {
        TriggerSpec {
            node: self.plan.node_name(node).to_owned(),
            failover_state: Some(state),
            ..TriggerSpec::default()
        }
    }

    /// Returns a step that runs `commands` on `node`, if `trigger` fires during `role_move`.
    fn reaction(
        &self,
        role_move: &RoleMove<'_>,
        trigger: TriggerSpec,
        node: NodeId,
        commands: Vec<String>,
    ) -> StepSpec {
        // A trigger fires at its first match, which can belong to an earlier move.
        let mut not_before = None;
        if let StepTiming::At(at) = self.plan.timeline[role_move.first.step].occasion
            && role_move.is_repeated
        {
            not_before = Some(at.since(Time::ZERO));
        }

        StepSpec {
            when: Some(trigger),
            not_before,
            may_fail: true,
            action: Some(command_action(self.plan.node_name(node), commands)),
            ..StepSpec::default()
        }
    }

    /// Makes `replicas` follow `successor` as soon as it is promoted.
    fn repoint(
        &mut self,
        role_move: &RoleMove<'_>,
        successor: NodeId,
        replicas: Vec<NodeId>,
        saves_roles: bool,
    ) {
        if replicas.is_empty() {
            return;
        }

        let follow = format!("REPLICAOF {}", host_and_port(self.plan, successor));
        let mut commands = vec![follow.clone()];
        if saves_roles {
            commands.push(REWRITE.to_owned());
        }
        for &replica in &replicas {
            let trigger = self.promotion_of(successor);
            let step = self.reaction(role_move, trigger, replica, commands.clone());
            self.editor.append(step);
        }

        let successor = self.names([successor]);
        let replicas = self.names(replicas);
        self.say(format!(
            "As soon as {successor} is the primary, run {follow} on {replicas}."
        ));
    }

    /// Saves the role of `node` when a `FAILOVER` has changed it.
    fn save_after_failover(&mut self, role_move: &RoleMove<'_>, node: NodeId) {
        let trigger = if node == role_move.old {
            self.failover_state_of(node, FailoverStateName::NoFailover)
        } else {
            self.promotion_of(node)
        };
        let step = self.reaction(role_move, trigger, node, vec![REWRITE.to_owned()]);
        self.editor.append(step);
    }

    fn save_after_command(&mut self, operator: OperatorCommand<'_>) {
        let commands = [self.editor.text(operator), REWRITE.to_owned()];
        let at_node = commands.map(|text| (operator.node, text));
        self.editor.replace(operator, at_node.into());
    }

    fn say_saved(&mut self, nodes: BTreeSet<NodeId>) {
        let nodes = self.names(nodes);
        self.say(format!(
            "Run {REWRITE} on {nodes} as soon as the roles have changed, so that a restart does not \
             undo the change."
        ));
    }

    pub fn into_edits(self) -> Vec<TimelineStepEdit> {
        self.editor.into_edits()
    }

    pub fn instructions(&self) -> String {
        self.sentences.join(" ")
    }
}

/// Returns the replicas that a move leaves with the old primary.
fn other_replicas(plan: &Plan, role_move: &RoleMove<'_>, successor: NodeId) -> Vec<NodeId> {
    let mut nodes = peers(plan, successor);
    nodes.retain(|node| *node != role_move.old);
    nodes
}

/// Returns the first time from `since` on at which `node` or one of its peers restarts.
fn next_restart(plan: &Plan, node: NodeId, since: Time) -> Option<Time> {
    let nodes = peers(plan, node).into_iter().chain([node]);
    let times = nodes.flat_map(|node| restart_times(plan, node));
    times.filter(|at| *at >= since).min()
}

fn is_replicaof(operator: &OperatorCommand<'_>) -> bool {
    matches!(operator.command, Command::ReplicaOf(_))
}

/// Replaces the `REPLICAOF` commands of each planned move with one `FAILOVER` at the time of the first.
/// It then repoints the replicas that the script forgets, and saves the roles if a node restarts.
pub(crate) fn fail_over_for_replicaof(plan: &Plan) -> RoleScript<'_> {
    let mut script = RoleScript::new(plan);
    let mut remaining = operator_commands(plan);
    remaining.retain(is_replicaof);

    let mut moves = RoleMove::all(plan);
    moves.retain(|role_move| !role_move.is_failover() && role_move.is_planned(plan));
    for command in moves.iter().flat_map(RoleMove::commands) {
        script.editor.remove(command);
        remaining.retain(|other| *other != command);
    }

    let mut saved = BTreeSet::new();
    for role_move in &moves {
        let old = role_move.old;
        let successor = role_move.successors[0];
        let target = host_and_port(plan, successor);
        let failover = format!("FAILOVER TO {target} {FAILOVER_TIMEOUT}");
        script.say(format!(
            "Run {failover} on {}, instead of changing the roles with REPLICAOF.",
            script.names([old])
        ));
        script
            .editor
            .replace(role_move.first, vec![(old, failover)]);

        let mut repointing = remaining.clone();
        repointing.retain(|command| new_primary(plan, *command) == Some(successor));
        let replicas = other_replicas(plan, role_move, successor);
        let mut forgotten = replicas.clone();
        forgotten.retain(|node| repointing.iter().all(|command| command.node != *node));

        let saves_roles = next_restart(plan, old, role_move.first.at).is_some();
        script.repoint(role_move, successor, forgotten, saves_roles);
        if saves_roles {
            script.save_after_failover(role_move, old);
            script.save_after_failover(role_move, successor);
            for command in repointing {
                script.save_after_command(command);
            }
            saved.extend(replicas.into_iter().chain([old, successor]));
        }
    }

    if !saved.is_empty() {
        script.say_saved(saved);
    }
    script
}

/// Makes the other replicas of a primary follow the one that is promoted. Where any of them can be
/// that one, each gets steps that only its promotion triggers.
pub(crate) fn repoint_replicas(plan: &Plan) -> RoleScript<'_> {
    // A command at a fixed time may come too late, so only the others count.
    let mut reactions = operator_commands(plan);
    reactions.retain(|command| !matches!(plan.timeline[command.step].occasion, StepTiming::At(_)));

    let mut script = RoleScript::new(plan);
    for role_move in RoleMove::all(plan) {
        for &successor in &role_move.successors {
            let mut replicas = other_replicas(plan, &role_move, successor);
            replicas.retain(|node| {
                let mut own = reactions.iter().filter(|command| command.node == *node);
                !own.any(|command| new_primary(plan, *command) == Some(successor))
            });
            script.repoint(&role_move, successor, replicas, false);
        }
    }
    script
}

/// Adds `CONFIG REWRITE` after each change of a node's role or primary, if a node restarts before the
/// script has saved that change.
pub(crate) fn rewrite_configs(plan: &Plan) -> RoleScript<'_> {
    let commands = operator_commands(plan);
    let is_unsaved = |node: NodeId, change: OperatorCommand<'_>| {
        let Some(restart) = next_restart(plan, node, change.at) else {
            return false;
        };
        // A `FAILOVER` has not changed any role by the time of its reply.
        let is_immediate = is_replicaof(&change);
        !commands.iter().any(|other| {
            let is_later = other.at > change.at || (is_immediate && other.follows(change));
            let is_rewrite = matches!(other.command, Command::ConfigRewrite);
            is_rewrite && other.node == node && is_later && other.at <= restart
        })
    };

    let mut script = RoleScript::new(plan);
    let mut saved = BTreeSet::new();
    for &command in &commands {
        if is_replicaof(&command) && is_unsaved(command.node, command) {
            script.save_after_command(command);
            saved.insert(command.node);
        }
    }
    for role_move in RoleMove::all(plan) {
        for &node in [&role_move.old].into_iter().chain(&role_move.successors) {
            if role_move.is_failover() && is_unsaved(node, role_move.first) {
                script.save_after_failover(&role_move, node);
                saved.insert(node);
            }
        }
    }

    script.say_saved(saved);
    script
}

/// Replaces the name in each `REPLICAOF` with the address of the node that it stands for. A replica
/// redirects to the text that it was given, which a client may still resolve to that replica.
pub(crate) fn follow_addresses(plan: &Plan) -> RoleScript<'_> {
    let mut script = RoleScript::new(plan);
    for operator in operator_commands(plan) {
        if let Command::ReplicaOf(Some(address)) = operator.command
            && name_index(plan, *address).is_some()
            && let Some(primary) = new_primary(plan, operator)
        {
            let follow = format!("REPLICAOF {}", host_and_port(plan, primary));
            script.say(format!(
                "Run {follow} on {}, with the primary's own address instead of the name `{}`.",
                script.names([operator.node]),
                plan.addresses.entry(*address).host
            ));
            script
                .editor
                .replace(operator, vec![(operator.node, follow)]);
        }
    }
    script
}

/// Aborts each `FAILOVER` whose target a step ends, before that target returns. The abort of a
/// hand-over to a running target can leave two primaries.
pub(crate) fn abort_failovers(plan: &Plan) -> RoleScript<'_> {
    let actions = timed_actions(plan);
    let stays_down = |node: NodeId| {
        actions.iter().any(|(at, action)| {
            let is_frozen = matches!(action, Action::Pause(..));
            let is_brief = action.duration().is_some_and(|time| time <= ABORT_DELAY);
            let mut restarts = restart_times(plan, node).into_iter();
            let returns_early = restarts.any(|start| start > *at && start <= *at + ABORT_DELAY);
            stops(action, node) && !is_frozen && !is_brief && !returns_early
        })
    };

    let mut script = RoleScript::new(plan);
    for role_move in RoleMove::all(plan) {
        if !role_move.is_failover() || !role_move.successors.iter().any(|node| stays_down(*node)) {
            continue;
        }

        let old = role_move.old;
        let trigger = script.failover_state_of(old, FailoverStateName::FailoverInProgress);
        let mut step = script.reaction(&role_move, trigger, old, vec!["FAILOVER ABORT".to_owned()]);
        step.after = Some(ABORT_DELAY);
        script.editor.append(step);
        script.say(format!(
            "If {} still shows failover-in-progress after {ABORT_DELAY} and its target is down, run \
             FAILOVER ABORT on it before the target restarts.",
            script.names([old])
        ));
    }
    script
}

/// Returns the planned moves among the nodes that the Sentinels monitor. Commands beside a
/// `SENTINEL FAILOVER` belong to that failover, so such a timeline has none.
fn moves_behind_sentinel(plan: &Plan) -> Vec<RoleMove<'_>> {
    let asks_sentinel = plan.actions().any(|action| {
        let Action::Sentinel(_, SentinelAction::Commands(commands)) = action else {
            return false;
        };
        let mut commands = commands.iter();
        commands.any(|command| matches!(command, SentinelCommand::Failover(_)))
    });
    let Some(sentinel) = &plan.sentinel else {
        return Vec::new();
    };
    if asks_sentinel {
        return Vec::new();
    }

    let mut moves = RoleMove::all(plan);
    moves.retain(|role_move| {
        plan.root_of(role_move.old) == sentinel.primary && role_move.is_planned(plan)
    });
    moves
}

/// Removes the commands of `moves`, and those that repoint replicas, which is Sentinel's work.
fn remove_moves(script: &mut RoleScript<'_>, moves: &[RoleMove<'_>]) {
    let plan = script.plan;
    for role_move in moves {
        for command in role_move.commands() {
            script.editor.remove(command);
        }
        for command in operator_commands(plan) {
            if new_primary(plan, command).is_some_and(|node| role_move.successors.contains(&node)) {
                script.editor.remove(command);
            }
        }
    }
}

fn replaced_command(role_move: &RoleMove<'_>) -> &'static str {
    if role_move.is_failover() {
        "FAILOVER"
    } else {
        "REPLICAOF"
    }
}

/// Replaces each move that bypasses the Sentinels with a coordinated failover.
pub(crate) fn coordinate_moves(plan: &Plan) -> RoleScript<'_> {
    let mut script = RoleScript::new(plan);
    let moves = moves_behind_sentinel(plan);
    remove_moves(&mut script, &moves);

    let failover = format!("SENTINEL FAILOVER {} COORDINATED", plan.sentinel_service());
    for role_move in &moves {
        script
            .editor
            .replace_by_sentinel(role_move.first, Vec::new(), &failover);
        script.say(format!(
            "Run {failover} on a Sentinel, instead of changing the roles with {}.",
            replaced_command(role_move)
        ));
    }
    script
}

/// Replaces the only move that bypasses the Sentinels with a pause, a failover and a demotion.
pub(crate) fn pause_for_move(plan: &Plan) -> RoleScript<'_> {
    let mut script = RoleScript::new(plan);
    let moves = moves_behind_sentinel(plan);

    // A second failover would trigger the demotion of the first.
    let [role_move] = &moves[..] else {
        return script;
    };
    remove_moves(&mut script, &moves);

    let old = role_move.old;
    let failover = format!("SENTINEL FAILOVER {}", plan.sentinel_service());
    let pause = vec![(old, PAUSE.to_owned())];
    script.editor.interval = CATCH_UP;
    script
        .editor
        .replace_by_sentinel(role_move.first, pause, &failover);

    // Sentinel chooses the successor, so each replica gets a step that only its promotion triggers.
    let mut demotions = Vec::new();
    for successor in peers(plan, old) {
        let demotion = format!("REPLICAOF {}", host_and_port(plan, successor));
        let mut commands = vec![demotion.clone()];
        commands.extend(AFTER_DEMOTION.map(str::to_owned));
        demotions.push(demotion);

        let mut step = script.reaction(role_move, script.promotion_of(successor), old, commands);
        step.after = Some(PROMOTION);
        script.editor.append(step);
    }

    let old = script.names([old]);
    script.say(format!(
        "Instead of changing the roles with {}, run {PAUSE} on {old}, and then {failover} on a \
         Sentinel. Once the Sentinels name the new primary, run {} on {old}, followed by {}.",
        replaced_command(role_move),
        demotions.join(" or "),
        join_with_and(&AFTER_DEMOTION)
    ));
    script
}
