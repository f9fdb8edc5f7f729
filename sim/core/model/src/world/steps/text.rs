//! Text that describes a scenario's steps, and the reasons why a step did not take effect.

use crate::world::steps::{TimelineStepProblem, TimelineStepTracker};
use rebound_scenario::scenario::{
    Action, ActionTarget, AwaitedState, DisplayNames, Plan, StepTiming, StepWait, Trigger,
    TriggerMessage, escape, nearest, quoted,
};
use rebound_server::valkey::{Addr, Command, FailoverEnd, NodeId, Reply};

/// Describes a step by its action, or by its wait if it has no action. Names are not quoted,
/// because reports and checkpoints store this text as the label of the step.
pub(super) fn describe_step(plan: &Plan, index: usize) -> String {
    let step = &plan.timeline[index];
    if let Action::Operator(node, commands) = &step.action
        && commands
            .iter()
            .any(|command| matches!(command, Command::FailoverMalformed(_)))
        && let Some(written) = plan.document.timeline.get(index)
    {
        let texts = written.commands();
        return format!("{} on {}", escape(&texts.join("; ")), plan.node_name(*node));
    }

    match (step.occasion, &step.action) {
        (StepTiming::Then(Some(wait)), Action::Wait) => {
            let (subject, state) = describe_wait(plan.names(), wait);
            format!("wait until {subject} is {state}")
        }
        (_, action) => action.text(plan),
    }
}

/// Returns the subject and the state of a wait, such as `old` and `in-sync`.
fn describe_wait(names: DisplayNames<'_>, wait: StepWait) -> (String, &'static str) {
    match wait.process {
        Some(process) => (names.party(process), wait.state.name()),
        None if wait.state == AwaitedState::Accepted => {
            ("the previous step".to_owned(), wait.state.name())
        }
        None => ("the cluster".to_owned(), "healthy"),
    }
}

/// Explains a problem of the step at `index`, and names the fix where there is an obvious one.
pub(super) fn describe_problem(
    steps: &TimelineStepTracker,
    index: usize,
    problem: TimelineStepProblem,
) -> String {
    let plan = &*steps.plan;
    let names = plan.names().quoted();
    let process = |process| names.party(process);
    match problem {
        TimelineStepProblem::ErrorReply(by, error) => {
            let error = steps.error_replies[error].trim_end_matches('.');
            format!("{} answered \"{error}\".", process(by))
        }
        TimelineStepProblem::Resharding(number) => steps.reshardings[number].describe(plan),
        TimelineStepProblem::NeverTriggered => {
            describe_never_triggered(plan, plan.timeline[index].occasion)
        }
        TimelineStepProblem::NotReached
            if matches!(plan.timeline[index].occasion, StepTiming::Then(_)) =>
        {
            "The sequence had not reached this step when the run ended.".to_owned()
        }
        TimelineStepProblem::WaitedInVain(since, until) => {
            let StepTiming::Then(Some(wait)) = plan.timeline[index].occasion else {
                unreachable!("only a step with `wait_for` waits for a state");
            };
            let (subject, state) = describe_wait(plan.names().quoted(), wait);
            let end = if wait.within.is_some_and(|within| since + within <= until) {
                "when \"within\" expired"
            } else {
                "when the run ended (see phases.load_until)"
            };
            format!(
                "The wait never ended: {subject} was not {state} from {since} to {until}, {end}."
            )
        }
        TimelineStepProblem::NotReached => "The run ended before the step was due.".to_owned(),
        TimelineStepProblem::AfterHealing => format!(
            "The fault was due after phases.faults_until ({}). Raise that setting.",
            plan.limits.heal_at
        ),
        TimelineStepProblem::NotRunning(dead) => format!("{} was not running.", process(dead)),
        TimelineStepProblem::AddressInUse(holder) => {
            format!("{} was running at that address.", plan.quoted_node(holder))
        }
        TimelineStepProblem::AlreadyRunning(alive) => {
            format!("{} was still running.", process(alive))
        }
        TimelineStepProblem::ProgramState(group, state) => {
            format!("{} {state}", plan.groups[group].name)
        }
        TimelineStepProblem::StillBooting(node) => {
            format!("{} was still booting.", names.quoted_node(node))
        }
        TimelineStepProblem::HostIsDown(dead) => {
            format!("The host of {} was down.", process(dead))
        }
        TimelineStepProblem::NoTraffic => describe_no_traffic(&plan.timeline[index].action),
        TimelineStepProblem::NoLeader => "No Sentinel had been elected leader yet.".to_owned(),
        TimelineStepProblem::UnknownPrimary(address) => unknown_address(plan, address),
        TimelineStepProblem::Rejected(node, command, reply) => {
            describe_rejection(plan, node, command, reply)
        }
        TimelineStepProblem::Refused(sentinel, event) => {
            let error = event.name().trim_start_matches('-');
            format!("{} answered \"{error}\".", names.sentinel(sentinel))
        }
        TimelineStepProblem::Unanswered(node, command) => format!(
            "{} had not completed {} when the run ended.",
            names.quoted_node(node),
            command.kind().name()
        ),
        TimelineStepProblem::Died(dead) => {
            format!("{} went down before the step completed.", process(dead))
        }
        TimelineStepProblem::FailoverEnded(FailoverEnd::TimedOut) => {
            "The failover timed out.".to_owned()
        }
        TimelineStepProblem::FailoverEnded(FailoverEnd::Rejected) => {
            "The target rejected PSYNC FAILOVER, or the link to it broke.".to_owned()
        }
        TimelineStepProblem::FailoverEnded(_) => "The failover was aborted.".to_owned(),
        TimelineStepProblem::SentinelAborted(sentinel, event) => format!(
            "{} aborted the failover ({}).",
            names.sentinel(sentinel),
            event.name()
        ),
        TimelineStepProblem::MigrationFailed(why) => {
            format!("The migration failed: {}.", why.describe())
        }
        TimelineStepProblem::InProgress => format!(
            "The step had not completed when the run ended (phases.load_until is {}).",
            plan.limits.load_until
        ),
    }
}

fn describe_no_traffic(action: &Action) -> String {
    let ActionTarget::Paths(paths) = action.target() else {
        return "No host dialled the node meanwhile. Open connections are unaffected, so add a \"reset\".".to_owned();
    };
    let hint = if paths.both_ways {
        "Check the hosts and the time."
    } else {
        "\"from\" names the hosts that open the connections: clients, Sentinels and replicas dial a primary. Swap the ends, add \"both_ways\": true, or use \"partition\"."
    };
    format!("It met no connection and no dial. {hint}")
}

/// Says which event a `when` step has waited for in vain.
fn describe_never_triggered(plan: &Plan, occasion: StepTiming) -> String {
    let StepTiming::When {
        trigger,
        not_before,
    } = occasion
    else {
        unreachable!("only a `when` step waits for a trigger");
    };

    let name = |node| plan.quoted_node(node);
    let message = |message| match message {
        TriggerMessage::HandshakePing => "handshake-ping",
        TriggerMessage::PsyncFailover => "psync-failover",
        TriggerMessage::PsyncFailoverReply => "psync-failover-reply",
    };
    let condition = match trigger {
        Trigger::FailoverState(node, state) => {
            format!("{} never entered {}", name(node), state.name())
        }
        Trigger::Promoted(node) => format!("{} never became a primary", name(node)),
        Trigger::Demoted(node) => format!("{} never became a replica", name(node)),
        Trigger::Sends(node, sent) => format!("{} never sent {}", name(node), message(sent)),
        Trigger::Receives(node, sent) => format!("{} never received {}", name(node), message(sent)),
        Trigger::Real(index) => {
            let (process, condition) = &plan.real.conditions[usize::from(index)];
            format!(
                "{} never {condition}",
                plan.names().quoted().party(*process)
            )
        }
        Trigger::Request(index) => {
            let request = &plan.awaited_requests[usize::from(index)];
            format!("no node served {} for a program", quoted(&request.pattern))
        }
        Trigger::Says(None, event) => format!("no Sentinel logged {}", event.name()),
        Trigger::Says(Some(sentinel), event) => {
            format!(
                "{} never logged {}",
                plan.names().sentinel(sentinel),
                event.name()
            )
        }
    };

    let after = if not_before.nanos() == 0 {
        String::new()
    } else {
        format!(" after {not_before}")
    };
    format!("Its \"when\" condition never triggered: {condition}{after}.")
}

fn describe_rejection(plan: &Plan, node: NodeId, command: Command, reply: Reply) -> String {
    let node = plan.quoted_node(node);
    let Reply::Error(error) = reply else {
        return format!("{node} answered {} with a redirect.", command.kind().name());
    };
    let mut text = format!(
        "{node} answered \"{}\"",
        error.text().trim_start_matches('-')
    );
    if !error.text().ends_with('.') {
        text.push('.');
    }
    if let Command::Failover { to: Some(to), .. } = command
        && plan.addresses.node(to).is_none()
    {
        text = format!("{text} {}", unknown_address(plan, to));
    }
    text
}

fn unknown_address(plan: &Plan, address: Addr) -> String {
    let hosts: Vec<&str> = plan.addresses.nodes().map(|(_, host)| host).collect();
    let suggestion = nearest(&plan.addresses.entry(address).host, &hosts)
        .and_then(|near| hosts.iter().position(|host| *host == near));
    let hint = match suggestion {
        Some(index) => {
            let entry = plan.addresses.entry(Addr(index as u16));
            format!("Did you mean \"{}\" (port {})?", entry.host, entry.port)
        }
        None if hosts.len() > 16 => format!("The nodes are {}, and so on.", hosts[..6].join(", ")),
        None => format!("The nodes are {}.", hosts.join(", ")),
    };
    format!(
        "No node has the address {}. {hint}",
        plan.addresses.text(address)
    )
}
