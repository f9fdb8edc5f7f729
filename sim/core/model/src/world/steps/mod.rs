//! Tracks whether each timeline step takes effect.
//!
//! The tracker reads trace records only, so it works for any node that produces them.

mod reshard;
mod text;

use std::sync::Arc;

use self::reshard::TrackedResharding;
use crate::inspection::RawCommandReply;
use crate::trace::{Event, FaultKind};
use rebound_engine::Time;
use rebound_net::HostId;
use rebound_scenario::results::{StepOutcome, StepReport};
use rebound_scenario::scenario::{Action, Plan, SentinelAction};
use rebound_server::sentinel::{InstanceId, SentinelCommand, SentinelEvent, SentinelId};
use rebound_server::valkey::{
    Addr, ClusterEvent, Command, CommandKind, ErrorKind, FailoverEnd, Flags, ManualFailoverOutcome,
    MigrationFailure, MigrationStep, NodeId, Reply, Role, ServerEvent,
};

/// The reason why a step did not take effect.
#[derive(Copy, Clone, Debug)]
pub(super) enum TimelineStepProblem {
    NeverTriggered,
    NotReached,
    /// A fault was triggered after `phases.faults_until`.
    AfterHealing,
    NotRunning(InstanceId),
    AlreadyRunning(InstanceId),
    /// This other node was at the address of a restart.
    AddressInUse(NodeId),
    StillBooting(NodeId),
    /// The program of the group at this index was in the wrong state, which the text gives.
    ProgramState(usize, &'static str),
    HostIsDown(InstanceId),
    /// No connection was open on the paths of a network fault, and none was dialled while it lasted.
    NoTraffic,
    NoLeader,
    /// `REPLICAOF` names an address at which nothing listens.
    UnknownPrimary(Addr),
    Rejected(NodeId, Command, Reply),
    /// A Sentinel or a real server replied with the error at this index of `error_replies`.
    ErrorReply(InstanceId, usize),
    Refused(SentinelId, SentinelEvent),
    Unanswered(NodeId, Command),
    Died(InstanceId),
    FailoverEnded(FailoverEnd),
    SentinelAborted(SentinelId, SentinelEvent),
    MigrationFailed(MigrationFailure),
    /// The run ended while the failover or slot migration was in progress.
    InProgress,
    /// The resharding at this index of the tracker has stopped, or was running when the run ended.
    Resharding(usize),
    /// The state of `wait_for` did not hold between these times.
    WaitedInVain(Time, Time),
}

/// An operator command that has no reply yet.
struct OperatorRequest {
    step: usize,
    node: NodeId,
    command: Command,
}

/// A failover or slot migration that has been requested and has not completed.
struct PendingAdminOperation {
    step: usize,
    kind: AdminOperationKind,
    process: InstanceId,
    /// `true` if a fault or another command may have kept it from completing.
    disturbed: bool,
}

#[derive(Copy, Clone, PartialEq, Eq)]
enum AdminOperationKind {
    Failover,
    ClusterFailover,
    SentinelFailover,
    Migration,
}

/// The outcome of a step so far.
type TimelineStepStatus = (StepOutcome, Option<TimelineStepProblem>);

const NOT_REACHED: TimelineStepStatus = (
    StepOutcome::NotReached,
    Some(TimelineStepProblem::NotReached),
);
const APPLIED: TimelineStepStatus = (StepOutcome::Applied, None);

/// The steps of one run.
pub(super) struct TimelineStepTracker {
    plan: Arc<Plan>,
    /// By step. Reports share these strings.
    actions: Vec<Arc<str>>,
    statuses: Vec<TimelineStepStatus>,
    requests: Vec<OperatorRequest>,
    /// The commands of `send` steps that have no reply yet, each after its step.
    raw_requests: Vec<(usize, u32)>,
    /// The steps that still awaited a reply when the run ended.
    unanswered_steps: Vec<usize>,
    operations: Vec<PendingAdminOperation>,
    reshardings: Vec<TrackedResharding>,
    /// By node. A dead node has no role.
    roles: Vec<Option<Role>>,
    dead_sentinels: Vec<SentinelId>,
    error_replies: Vec<String>,
    /// The latest error of a real server, without its dash.
    pub(super) real_error: Option<String>,
    /// The steps that have sent commands to Sentinels, in order.
    sentinel_steps: Vec<(SentinelId, usize)>,
    /// The network faults that have met no connection so far, each as its step and its end.
    idle_faults: Vec<(usize, Time)>,
}

impl TimelineStepTracker {
    pub(super) fn new(plan: &Arc<Plan>) -> TimelineStepTracker {
        TimelineStepTracker {
            plan: Arc::clone(plan),
            actions: (0..plan.timeline.len())
                .map(|index| text::describe_step(plan, index).into())
                .collect(),
            statuses: vec![NOT_REACHED; plan.timeline.len()],
            requests: Vec::new(),
            raw_requests: Vec::new(),
            unanswered_steps: Vec::new(),
            operations: Vec::new(),
            reshardings: Vec::new(),
            roles: vec![None; plan.nodes.len()],
            dead_sentinels: Vec::new(),
            error_replies: Vec::new(),
            real_error: None,
            sentinel_steps: Vec::new(),
            idle_faults: Vec::new(),
        }
    }

    /// Adds the steps by which `plan` exceeds the current one.
    pub(super) fn extend(&mut self, plan: &Arc<Plan>) {
        let added = self.actions.len()..plan.timeline.len();
        self.statuses.resize(added.end, NOT_REACHED);
        self.actions
            .extend(added.map(|index| text::describe_step(plan, index).into()));
        self.plan = Arc::clone(plan);
    }

    pub(super) fn reset(&mut self) {
        self.statuses.fill(NOT_REACHED);
        self.requests.clear();
        self.raw_requests.clear();
        self.unanswered_steps.clear();
        self.operations.clear();
        self.reshardings.clear();
        self.roles.fill(None);
        self.dead_sentinels.clear();
        self.error_replies.clear();
        self.real_error = None;
        self.sentinel_steps.clear();
        self.idle_faults.clear();
    }

    pub(super) fn is_running(&self, sentinel: SentinelId) -> bool {
        !self.dead_sentinels.contains(&sentinel)
    }

    /// Returns whether `step` has run without a problem so far.
    pub(super) fn is_applied(&self, step: usize) -> bool {
        self.statuses[step].0 == StepOutcome::Applied
    }

    /// Returns whether every step has become due, and no node has yet to answer or finish one.
    pub(super) fn have_all_run(&self) -> bool {
        let is_due = |(outcome, _): &TimelineStepStatus| *outcome != StepOutcome::NotReached;
        self.statuses.iter().rev().all(is_due)
            && self.requests.is_empty()
            && self.operations.is_empty()
    }

    /// Returns whether a node has yet to answer a command of `step`.
    pub(super) fn awaits_reply(&self, step: usize) -> bool {
        let mut reshardings = self.reshardings.iter();
        self.requests.iter().any(|request| request.step == step)
            || reshardings.any(|resharding| resharding.is_running_for(step))
    }

    /// Records that `step` is due and has nothing to act on.
    pub(super) fn skip(&mut self, step: usize, problem: TimelineStepProblem) {
        self.statuses[step] = (StepOutcome::NoEffect, Some(problem));
    }

    /// Records that the state which `step` waits for did not hold from `since` to `until`.
    pub(super) fn give_up(&mut self, step: usize, since: Time, until: Time) {
        let problem = TimelineStepProblem::WaitedInVain(since, until);
        self.statuses[step] = (StepOutcome::NeverTriggered, Some(problem));
    }

    /// Records that `step` is about to run. `sentinel` is the Sentinel that it addresses, if any.
    pub(super) fn start(&mut self, step: usize, sentinel: Option<SentinelId>, fault_active: bool) {
        self.statuses[step] = APPLIED;
        // If a disturbed operation does not complete, its step is interrupted, not unfinished.
        let disturbed =
            fault_active || self.roles.contains(&None) || !self.dead_sentinels.is_empty();
        let operation = |kind, process| PendingAdminOperation {
            step,
            kind,
            process,
            disturbed,
        };

        let plan = Arc::clone(&self.plan);
        let action = &plan.timeline[step].action;
        if let Action::Operator(node, commands) = action {
            for &command in commands {
                let node = *node;
                self.requests.push(OperatorRequest {
                    step,
                    node,
                    command,
                });
                if let Some(kind) = operation_of(command) {
                    self.operations
                        .push(operation(kind, InstanceId::Node(node)));
                }
                if let Command::ReplicaOf(Some(primary)) = command
                    && plan.addresses.node(primary).is_none()
                    && plan.dns_name_at(primary).is_none()
                {
                    self.skip(step, TimelineStepProblem::UnknownPrimary(primary));
                }
            }
        } else if let Action::Reshard(_) = action {
            self.reshardings
                .push(TrackedResharding::new(step, disturbed));
        } else if let Action::Send(_, commands) = action {
            // A successful `SHUTDOWN` gets no reply, and neither do the commands after it.
            let has_reply = |number: &u32| !plan.real.commands[*number as usize].is("SHUTDOWN");
            let awaited = commands.clone().take_while(has_reply);
            self.raw_requests
                .extend(awaited.map(|number| (step, number)));
        } else if let Action::Sentinel(_, SentinelAction::Commands(commands)) = action
            && let Some(sentinel) = sentinel
        {
            self.sentinel_steps.push((sentinel, step));
            for command in commands {
                if matches!(command, SentinelCommand::Failover(_)) {
                    let kind = AdminOperationKind::SentinelFailover;
                    self.operations
                        .push(operation(kind, InstanceId::Sentinel(sentinel)));
                }
            }
        }
    }

    /// Records that a network fault has no effect unless a connection is dialled before `until`.
    pub(super) fn await_dial(&mut self, step: usize, until: Time) {
        self.idle_faults.push((step, until));
    }

    #[inline]
    pub(super) fn on_dial(&mut self, now: Time, from: HostId, to: HostId) {
        let plan = &self.plan;
        let is_met = |action: &Action| {
            matches!(action, Action::Paths(paths, ..) if plan.joins(paths, from, to))
                || matches!(action, Action::Refuse(node, _) if plan.node_host(*node) == to)
        };
        self.idle_faults.retain(|&(step, until)| {
            now >= until || !plan.timeline[step].action.parts().iter().any(is_met)
        });
    }

    /// Records the first problem of a step. A failure replaces an interruption.
    fn fail(&mut self, step: usize, outcome: StepOutcome, problem: TimelineStepProblem) {
        let status = &mut self.statuses[step];
        let is_worse = status.0 == StepOutcome::Interrupted && outcome != StepOutcome::Interrupted;
        if status.1.is_none() || is_worse {
            *status = (outcome, Some(problem));
        }
    }

    /// Ends the operations of `process` without success.
    fn abandon(&mut self, process: InstanceId, problem: TimelineStepProblem) {
        while let Some(index) = self
            .operations
            .iter()
            .position(|operation| operation.process == process)
        {
            let operation = self.operations.remove(index);
            self.fail(operation.step, operation.outcome(), problem);
        }
    }

    fn mark_disturbed(&mut self) {
        for operation in &mut self.operations {
            operation.disturbed = true;
        }
        self.disturb_reshardings();
    }

    pub(super) fn observe(&mut self, event: &Event) {
        match *event {
            Event::Node(node, ref event) => self.observe_node(node, event),
            Event::Sentinel { by, what, .. } => self.observe_sentinel(by, what),
            Event::Fault { kind, from, .. } => {
                self.mark_disturbed();
                if matches!(kind, FaultKind::Crash | FaultKind::HostDown) {
                    self.on_node_died(NodeId(from.0 as u16));
                }
            }
            Event::Net(_) | Event::Client(..) => {}
        }
    }

    /// Completes, abandons or disturbs the pending operations, as a node's event implies.
    ///
    /// An operation is disturbed if a fault or another command may keep it from completing.
    fn observe_node(&mut self, node: NodeId, event: &ServerEvent) {
        let process = InstanceId::Node(node);
        match *event {
            ServerEvent::Operator { command, reply, .. } => self.on_reply(node, command, reply),
            ServerEvent::Role { role, .. } => {
                let before = self.roles[usize::from(node.0)].replace(role);
                if before == Some(Role::Replica) && role == Role::Primary {
                    self.operations
                        .retain(|operation| !operation.completes_with_promotion(node));
                    self.mark_disturbed();
                } else if before == Some(Role::Primary) && role == Role::Replica {
                    self.halt_reshardings_of(node);
                }
            }
            ServerEvent::Failover { how, .. } => match how {
                FailoverEnd::Aborted => {
                    self.mark_disturbed();
                    self.abandon(process, TimelineStepProblem::FailoverEnded(how));
                }
                FailoverEnd::TimedOut | FailoverEnd::Rejected => {
                    self.abandon(process, TimelineStepProblem::FailoverEnded(how));
                }
                FailoverEnd::Success => self
                    .operations
                    .retain(|operation| operation.process != process),
                FailoverEnd::Underway | FailoverEnd::Forced => {}
            },
            ServerEvent::Cluster(ClusterEvent::ManualFailoverStarted { replica }) => {
                self.disturb_reshardings();
                for operation in &mut self.operations {
                    if operation.process != InstanceId::Node(replica) {
                        operation.disturbed = true;
                    }
                }
            }
            ServerEvent::Cluster(ClusterEvent::ManualFailoverEnded {
                how: ManualFailoverOutcome::TimedOut,
            }) => self.abandon(
                process,
                TimelineStepProblem::FailoverEnded(FailoverEnd::TimedOut),
            ),
            ServerEvent::Cluster(ClusterEvent::SlotMigration { step, peer, .. }) => {
                if step == MigrationStep::Succeeds {
                    let ends = [process, InstanceId::Node(peer)];
                    self.operations.retain(|operation| {
                        operation.kind != AdminOperationKind::Migration
                            || !ends.contains(&operation.process)
                    });
                } else if let MigrationStep::Fails(why) = step {
                    if why == MigrationFailure::Cancelled {
                        self.mark_disturbed();
                    }
                    self.abandon(process, TimelineStepProblem::MigrationFailed(why));
                }
            }
            ServerEvent::Cluster(_)
            | ServerEvent::Gate { .. }
            | ServerEvent::Released { .. }
            | ServerEvent::Repeated { .. }
            | ServerEvent::Published { .. }
            | ServerEvent::Resync { .. }
            | ServerEvent::Process(_) => {}
        }
    }

    /// Matches a reply with the oldest request of its kind, whose step fails if it is an error.
    fn on_reply(&mut self, node: NodeId, kind: CommandKind, reply: Reply) {
        let is_error = matches!(reply, Reply::Error(_) | Reply::Redirect(_));
        if !is_error && matches!(kind, CommandKind::ClientPause | CommandKind::ClientKill) {
            self.mark_disturbed();
        }

        let answers =
            |request: &OperatorRequest| request.node == node && request.command.kind() == kind;
        // A command from `faults` belongs to no step.
        let Some(index) = self.requests.iter().position(answers) else {
            return;
        };
        let OperatorRequest { step, command, .. } = self.requests.remove(index);
        if is_error {
            self.operations.retain(|operation| operation.step != step);
            let mut problem = TimelineStepProblem::Rejected(node, command, reply);
            if let Some(text) = self.real_error.take()
                && !matches!(reply, Reply::Error(error) if error.text()[1..] == text)
            {
                problem = TimelineStepProblem::ErrorReply(
                    InstanceId::Node(node),
                    self.error_replies.len(),
                );
                self.error_replies.push(text);
            }
            self.fail(step, StepOutcome::Rejected, problem);
        }
    }

    /// Gives the text of its error to the step whose `MIGRATE` has just been rejected, if any.
    pub(super) fn on_migrate_error(&mut self, node: NodeId, error: String) {
        let problems = self
            .statuses
            .iter_mut()
            .filter_map(|(_, problem)| problem.as_mut());
        for problem in problems {
            if matches!(*problem, TimelineStepProblem::Rejected(by, Command::Migrate(_), Reply::Error(ErrorKind::Other)) if by == node)
            {
                *problem = TimelineStepProblem::ErrorReply(
                    InstanceId::Node(node),
                    self.error_replies.len(),
                );
                return self.error_replies.push(error);
            }
        }
    }

    /// Records the reply to a command of a `send` step.
    pub(super) fn on_raw_reply(&mut self, reply: &RawCommandReply) {
        self.raw_requests
            .retain(|(_, number)| *number != reply.command);
        let Some(error) = &reply.error else {
            // Rebound does not know what the command does.
            return self.mark_disturbed();
        };
        let plan = Arc::clone(&self.plan);
        for (step, item) in plan.timeline.iter().enumerate() {
            if let Action::Send(by, commands) = &item.action
                && commands.contains(&reply.command)
            {
                let problem = TimelineStepProblem::ErrorReply(*by, self.error_replies.len());
                self.error_replies.push(error.clone());
                self.fail(step, StepOutcome::Rejected, problem);
            }
        }
    }

    /// Records a Sentinel's error reply to `command`, for the latest step that has sent it.
    pub(super) fn on_sentinel_error(
        &mut self,
        sentinel: SentinelId,
        command: SentinelCommand,
        error: String,
    ) {
        let has_sent = |step: usize| {
            matches!(
                &self.plan.timeline[step].action,
                Action::Sentinel(_, SentinelAction::Commands(commands))
                    if commands.contains(&command)
            )
        };
        let sent = self.sentinel_steps.iter().rfind(|&&(by, step)| {
            by == sentinel && has_sent(step) && self.statuses[step].0 != StepOutcome::Rejected
        });
        // A command from `faults` belongs to no step.
        let Some(&(_, step)) = sent else {
            return;
        };

        self.operations.retain(|operation| operation.step != step);
        let process = InstanceId::Sentinel(sentinel);
        let problem = TimelineStepProblem::ErrorReply(process, self.error_replies.len());
        self.error_replies.push(error);
        self.fail(step, StepOutcome::Rejected, problem);
    }

    /// Fails the steps that a Sentinel refuses or aborts, and notes which Sentinels are dead.
    fn observe_sentinel(&mut self, sentinel: SentinelId, event: SentinelEvent) {
        let process = InstanceId::Sentinel(sentinel);
        if event.is_process_event()
            || matches!(event, SentinelEvent::Reset | SentinelEvent::Removed)
        {
            self.mark_disturbed();
        }

        if matches!(
            event,
            SentinelEvent::RefusedDuplicate | SentinelEvent::RefusedNoSuchName
        ) {
            if let Some(&(_, step)) = self.sentinel_steps.iter().rfind(|(by, _)| *by == sentinel) {
                self.operations.retain(|operation| operation.step != step);
                self.fail(
                    step,
                    StepOutcome::Rejected,
                    TimelineStepProblem::Refused(sentinel, event),
                );
            }
        } else if event.is_refusal() {
            // An earlier request may be in progress, so the refusal is of the latest one.
            if let Some(index) = self
                .operations
                .iter()
                .rposition(|operation| operation.process == process)
            {
                let step = self.operations.remove(index).step;
                self.fail(
                    step,
                    StepOutcome::Rejected,
                    TimelineStepProblem::Refused(sentinel, event),
                );
            }
        } else if event.aborts_failover() {
            self.abandon(
                process,
                TimelineStepProblem::SentinelAborted(sentinel, event),
            );
        } else if matches!(event, SentinelEvent::Dies | SentinelEvent::HostDown) {
            self.dead_sentinels.push(sentinel);
            self.abandon(process, TimelineStepProblem::Died(process));
        } else if event == SentinelEvent::StartsAgain {
            self.dead_sentinels.retain(|dead| *dead != sentinel);
        }
    }

    fn on_node_died(&mut self, node: NodeId) {
        let process = InstanceId::Node(node);
        self.roles[usize::from(node.0)] = None;
        self.halt_reshardings_of(node);
        self.abandon(process, TimelineStepProblem::Died(process));

        while let Some(index) = self
            .requests
            .iter()
            .position(|request| request.node == node)
        {
            let request = self.requests.remove(index);
            // A successful SHUTDOWN has no reply.
            if !matches!(request.command, Command::Shutdown(_)) {
                self.fail(
                    request.step,
                    StepOutcome::Interrupted,
                    TimelineStepProblem::Died(process),
                );
            }
        }
    }

    /// Ends the run. `untriggered` lists the steps that still wait for their `when` condition.
    pub(super) fn end(&mut self, untriggered: impl Iterator<Item = usize>) {
        while let Some((step, _)) = self.idle_faults.pop() {
            self.skip(step, TimelineStepProblem::NoTraffic);
        }
        for step in untriggered {
            self.statuses[step] = (
                StepOutcome::NeverTriggered,
                Some(TimelineStepProblem::NeverTriggered),
            );
        }
        self.unanswered_steps
            .extend(self.raw_requests.iter().map(|(step, _)| *step));
        while let Some(request) = self.requests.pop() {
            self.unanswered_steps.push(request.step);
            if !request.command.kind().flags().any(Flags::BLOCKING) {
                let problem = TimelineStepProblem::Unanswered(request.node, request.command);
                self.fail(request.step, StepOutcome::Unfinished, problem);
            }
        }
        self.end_reshardings();
        while let Some(operation) = self.operations.pop() {
            self.fail(
                operation.step,
                operation.outcome(),
                TimelineStepProblem::InProgress,
            );
        }
    }

    pub(super) fn report(&self) -> Vec<StepReport> {
        (0..self.statuses.len())
            .map(|index| self.report_of(index))
            .collect()
    }

    pub(super) fn report_of(&self, index: usize) -> StepReport {
        let (outcome, problem) = &self.statuses[index];
        let mut report = StepReport::new(index, Arc::clone(&self.actions[index]), *outcome);
        report.lacks_reply = self.unanswered_steps.contains(&index) || self.awaits_reply(index);
        report.may_fail = self.plan.timeline[index].may_fail;
        report.reason = problem.map(|problem| text::describe_problem(self, index, problem));
        report
    }
}

impl PendingAdminOperation {
    fn outcome(&self) -> StepOutcome {
        if self.disturbed {
            StepOutcome::Interrupted
        } else {
            StepOutcome::Unfinished
        }
    }

    fn completes_with_promotion(&self, promoted: NodeId) -> bool {
        match self.kind {
            AdminOperationKind::Failover => self.process != InstanceId::Node(promoted),
            AdminOperationKind::ClusterFailover => self.process == InstanceId::Node(promoted),
            AdminOperationKind::SentinelFailover => true,
            AdminOperationKind::Migration => false,
        }
    }
}

fn operation_of(command: Command) -> Option<AdminOperationKind> {
    if matches!(command, Command::Failover { .. }) {
        Some(AdminOperationKind::Failover)
    } else if matches!(command, Command::ClusterFailover(_)) {
        Some(AdminOperationKind::ClusterFailover)
    } else {
        matches!(command, Command::ClusterMigrateSlots(..)).then_some(AdminOperationKind::Migration)
    }
}

#[cfg(test)]
mod tests {
    use rebound_scenario::scenario::parse;
    use rebound_server::sentinel::FailoverMode;

    use super::*;

    #[test]
    fn a_sentinels_error_rejects_the_step_that_sent_the_command() {
        let text = r#"{"name": "test", "version": "9.1", "sentinel": {},
            "nodes": [{"name": "a"}, {"name": "b", "replica_of": "a"}],
            "timeline": [
                {"at": "1s", "do": {"command": {"node": "sentinel/0", "run": ["SENTINEL FAILOVER mymaster COORDINATED"]}}},
                {"at": "1s", "do": {"command": {"node": "sentinel/0", "run": ["SENTINEL RESET mymaster"]}}}]}"#;
        let plan = Arc::new(parse(text, "test.json").expect("a valid scenario"));
        let mut steps = TimelineStepTracker::new(&plan);
        let sentinel = SentinelId(0);
        steps.start(0, Some(sentinel), false);
        steps.start(1, Some(sentinel), false);
        let failover = SentinelCommand::Failover(FailoverMode::Coordinated);
        steps.on_sentinel_error(sentinel, failover, "ERR syntax error".to_owned());
        steps.end(std::iter::empty());
        let report = steps.report();
        assert_eq!(report[0].outcome, StepOutcome::Rejected);
        assert_eq!(
            report[0].reason.as_deref(),
            Some("sentinel/0 answered \"ERR syntax error\".")
        );
        assert_eq!(report[1].outcome, StepOutcome::Applied);
    }
}
