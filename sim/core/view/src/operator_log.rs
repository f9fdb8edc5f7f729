//! The commands that a scenario's steps have sent to the nodes, with their replies.

use rebound_diagnosis::events::ErrorTexts;
use rebound_engine::Time;
use rebound_sim::scenario::wire_log::OperatorRequest;
use rebound_sim::scenario::{Action, Plan};
use rebound_sim::valkey::{Command, CommandKind, NodeId, Reply};

use crate::format::Describe;
use crate::story::operator_command;

/// Recovers the arguments of the operator's commands, of which the trace has only the kinds.
#[derive(Default)]
pub struct OperatorCommandTracker {
    /// The commands without a reply, in order, each with the index of its step.
    pending: Vec<(usize, NodeId, Command)>,
}

impl OperatorCommandTracker {
    /// Notes that the timeline step at `index` has begun.
    pub fn on_step(&mut self, plan: &Plan, index: usize) {
        // The plan lacks the steps that a program has asked for during the run.
        if let Some(step) = plan.timeline.get(index)
            && let Action::Operator(node, commands) = &step.action
        {
            let sent = commands.iter().map(|command| (index, *node, *command));
            self.pending.extend(sent);
        }
    }

    /// Returns the command that `node` has answered. It has no arguments if those are in doubt.
    pub fn on_reply(
        &mut self,
        plan: &Plan,
        errors: &ErrorTexts,
        at: Time,
        node: NodeId,
        kind: CommandKind,
        reply: Reply,
    ) -> OperatorRequest {
        let names = plan.names();
        let command = self.take_pending(plan, node, kind);
        let command = command.or_else(|| operator_command(plan, node, kind));
        OperatorRequest {
            at_ns: at.0,
            server: plan.node_name(node).to_owned(),
            request: command.map_or(kind.name().to_owned(), |command| command.describe(names)),
            reply: Some(reply.quote(names, errors)),
        }
    }

    fn take_pending(&mut self, plan: &Plan, node: NodeId, kind: CommandKind) -> Option<Command> {
        let is_alike =
            |(_, to, command): &(usize, NodeId, Command)| *to == node && command.kind() == kind;
        let oldest = self.pending.iter().position(is_alike)?;
        let (step, _, command) = self.pending.remove(oldest);

        // The command of an earlier step may have been lost, and other sources announce none.
        let mut others = self.pending.iter().filter(|other| is_alike(other));
        let is_of_one_step = others.all(|(other, ..)| *other == step);
        let has_other_sources =
            !plan.faults.specs.is_empty() || plan.reshardings().next().is_some();
        (is_of_one_step && !has_other_sources).then_some(command)
    }
}
