//! The operator's commands in a timeline, and an editor that replaces them.

use std::collections::BTreeMap;

use rebound_engine::{CompactSort, Duration, Time};
use rebound_sim::scenario::steps::{self, ActionSpec, StepSpec};
use rebound_sim::scenario::{Action, Plan};
use rebound_sim::valkey::{Command, NodeId};

use crate::patch::TimelineStepEdit;

/// The time between two commands of a script that waits for each reply.
const NEXT_COMMAND: Duration = Duration::millis(10);

/// One command of the operator.
#[derive(Copy, Clone)]
pub(super) struct OperatorCommand<'a> {
    /// The index of its step.
    pub step: usize,
    /// Its index in the step.
    pub position: usize,
    /// See [`Plan::estimated_step_times`].
    pub at: Time,
    pub node: NodeId,
    pub command: &'a Command,
}

impl PartialEq for OperatorCommand<'_> {
    fn eq(&self, other: &Self) -> bool {
        self.step == other.step && self.position == other.position
    }
}

impl OperatorCommand<'_> {
    pub fn follows(self, other: OperatorCommand<'_>) -> bool {
        (self.at, self.step, self.position) > (other.at, other.step, other.position)
    }
}

/// Returns the actions of the timeline in the order of their estimated times.
pub(super) fn timed_actions(plan: &Plan) -> Vec<(Time, &Action)> {
    let mut actions = Vec::new();
    for (at, step) in plan.estimated_step_times().into_iter().zip(&plan.timeline) {
        actions.extend(step.action.parts().iter().map(|action| (at, action)));
    }
    actions.compact_sort_by_key(|(at, _)| *at);
    actions
}

/// Returns the operator's commands in the order of their steps.
pub(super) fn operator_commands(plan: &Plan) -> Vec<OperatorCommand<'_>> {
    // A plan can have steps that its file lacks, and then their indices differ.
    if steps::read(plan).len() != plan.timeline.len() {
        return Vec::new();
    }

    let times = plan.estimated_step_times();
    let mut all = Vec::new();
    for (step, planned) in plan.timeline.iter().enumerate() {
        if let Action::Operator(node, commands) = &planned.action {
            for (position, command) in commands.iter().enumerate() {
                all.push(OperatorCommand {
                    step,
                    position,
                    at: times[step],
                    node: *node,
                    command,
                });
            }
        }
    }
    all
}

pub(super) fn command_action(process: &str, run: Vec<String>) -> ActionSpec {
    ActionSpec::Command {
        node: process.to_owned(),
        run,
    }
}

/// The name of a node or a Sentinel, and a command for it.
type AddressedCommand<'a> = (&'a str, String);

/// Collects the edits of one timeline.
pub(super) struct ScriptEditor<'a> {
    plan: &'a Plan,
    written: Vec<StepSpec>,
    /// The commands that take the place of others, by the index of the step and the index in the step.
    replacements: BTreeMap<usize, BTreeMap<usize, Vec<AddressedCommand<'a>>>>,
    appended: Vec<StepSpec>,
    /// The time between the commands of one step that go to different processes.
    pub interval: Duration,
}

impl<'a> ScriptEditor<'a> {
    pub fn new(plan: &'a Plan) -> Self {
        ScriptEditor {
            plan,
            written: steps::read(plan),
            replacements: BTreeMap::new(),
            appended: Vec::new(),
            interval: NEXT_COMMAND,
        }
    }

    /// Returns a command as the scenario spells it.
    pub fn text(&self, operator: OperatorCommand<'_>) -> String {
        let Some(ActionSpec::Command { run, .. }) = &self.written[operator.step].action else {
            return String::new();
        };
        run[operator.position].clone()
    }

    pub fn replace(&mut self, old: OperatorCommand<'_>, new: Vec<(NodeId, String)>) {
        let named = self.with_names(new);
        let of_step = self.replacements.entry(old.step).or_default();
        of_step.insert(old.position, named);
    }

    /// Replaces a command with those in `preparation`, and then with one for a Sentinel.
    pub(crate) fn replace_by_sentinel(
        &mut self,
        old: OperatorCommand<'_>,
        preparation: Vec<(NodeId, String)>,
        command: &str,
    ) {
        let mut named = self.with_names(preparation);
        named.push(("sentinel/0", command.to_owned()));
        let of_step = self.replacements.entry(old.step).or_default();
        of_step.insert(old.position, named);
    }

    pub(crate) fn remove(&mut self, old: OperatorCommand<'_>) {
        self.replace(old, Vec::new());
    }

    /// Adds a step at the end of the timeline, where it interrupts no sequence.
    pub(crate) fn append(&mut self, step: StepSpec) {
        self.appended.push(step);
    }

    fn with_names(&self, commands: Vec<(NodeId, String)>) -> Vec<AddressedCommand<'a>> {
        let name = |(node, text)| (self.plan.node_name(node), text);
        commands.into_iter().map(name).collect()
    }

    /// Returns the edits, in ascending order.
    pub(crate) fn into_edits(mut self) -> Vec<TimelineStepEdit> {
        let mut new_steps = BTreeMap::new();
        for (index, mut replacements) in std::mem::take(&mut self.replacements) {
            let Some(ActionSpec::Command { node, run }) = &self.written[index].action else {
                continue;
            };

            let mut commands = Vec::new();
            for (position, text) in run.iter().enumerate() {
                match replacements.remove(&position) {
                    Some(new) => commands.extend(new),
                    None => commands.push((node.as_str(), text.clone())),
                }
            }

            // The next step of a sequence takes its time from this one.
            let is_followed = self.written.get(index + 1).is_some_and(|next| next.then);
            if commands.is_empty() && is_followed {
                commands.push((node, "PING".to_owned()));
            }
            new_steps.insert(index, self.in_sequence(&self.written[index], &commands));
        }

        if !self.appended.is_empty()
            && let Some(last) = self.written.pop()
        {
            let at_end = new_steps.entry(self.written.len());
            at_end.or_insert(vec![last]).extend(self.appended);
        }

        let edit = |(index, new): (usize, Vec<StepSpec>)| TimelineStepEdit::new(index, &new);
        new_steps.into_iter().map(edit).collect()
    }

    /// Returns a step for each process's consecutive commands. The first has the timing of `original`.
    fn in_sequence(&self, original: &StepSpec, commands: &[AddressedCommand<'_>]) -> Vec<StepSpec> {
        let mut steps = Vec::new();
        for of_process in commands.chunk_by(|one, next| one.0 == next.0) {
            let mut step = if steps.is_empty() {
                original.clone()
            } else {
                StepSpec {
                    then: true,
                    after: Some(self.interval),
                    may_fail: original.may_fail,
                    ..StepSpec::default()
                }
            };

            let run = of_process.iter().map(|(_, text)| text.clone()).collect();
            step.action = Some(command_action(of_process[0].0, run));
            steps.push(step);
        }
        steps
    }
}
