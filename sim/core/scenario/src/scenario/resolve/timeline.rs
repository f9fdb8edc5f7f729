//! Validation of timeline steps and random faults.

use super::commands::{check_mode, open_transaction};
use super::names::ScenarioNameTable;
use super::process::FaultTargetProcess;
use super::{
    FieldError, Result, check, dns, lifecycle, raw_commands, real, reshard, sentinel, zones,
};
use crate::scenario::action::{Action, ProgramAction, SentinelAction, SentinelTarget};
use crate::scenario::format::{
    ActionSpec, FailoverStateName, PathDirection, RandomFaultSpec, RandomFaultsSection, RoleName,
    StepSpec, TriggerSpec,
};
use crate::scenario::plan::{
    PathFault, Paths, Plan, RandomFaultPlan, RandomFaultsPlan, ResetOptions, SentinelPlan,
    StepTiming, TimelineStep, Trigger,
};
use crate::scenario::programs::requests::RequestTrigger;
use crate::scenario::{AwaitedState, Chance, DiskFault, DnsFault, DnsPlan, RealServerPlan};
use rebound_engine::{Duration, RunLimits, Time};
use rebound_net::Direction;
use rebound_server::sentinel::{FailoverMode, SentinelCommand, SentinelId};
use rebound_server::valkey::codec;
use rebound_server::valkey::{Addr, AddressBook, Command, CommandKind, FailoverState};

/// The maximum number of steps, and of faults.
const MAX_ITEMS: usize = 1_000;

/// The maximum number of commands in one step.
const MAX_COMMANDS: usize = 100;

/// The parts of the plan that actions refer to.
pub struct ActionResolveContext<'k> {
    pub names: &'k ScenarioNameTable<'k>,
    pub addresses: &'k mut AddressBook,
    pub sentinel: Option<&'k SentinelPlan>,
    pub limits: &'k RunLimits,
    /// The name under which Sentinels monitor the primary.
    pub service: &'k str,
    pub real: &'k mut RealServerPlan,
    pub dns: &'k DnsPlan,
    pub sentinel_addresses: &'k mut Vec<(Addr, SentinelId)>,
    pub awaited_requests: &'k mut Vec<RequestTrigger>,
}

impl<'k> ActionResolveContext<'k> {
    pub fn new(plan: &'k mut Plan, names: &'k ScenarioNameTable<'k>, service: &'k str) -> Self {
        ActionResolveContext {
            names,
            addresses: &mut plan.addresses,
            sentinel: plan.sentinel.as_ref(),
            limits: &plan.limits,
            service,
            real: &mut plan.real,
            dns: &plan.dns,
            sentinel_addresses: &mut plan.sentinel_addresses,
            awaited_requests: &mut plan.awaited_requests,
        }
    }
}

pub fn timeline(
    written: &[StepSpec],
    context: &mut ActionResolveContext<'_>,
) -> Result<Vec<TimelineStep>> {
    check_count("timeline", written.len())?;
    let steps = (written.iter().enumerate())
        .map(|(index, item)| timeline_item(&format!("timeline[{index}]"), item, context))
        .collect::<Result<Vec<_>>>()?;
    check_awaited_replies(&steps)?;
    Ok(steps)
}

/// Returns the options of a `reset`, or the defaults for any other step.
fn reset_options(path: &str, step: &StepSpec) -> Result<ResetOptions> {
    let Some(ActionSpec::Reset {
        orderly,
        only_request,
        ..
    }) = step.action
    else {
        return Ok(ResetOptions::default());
    };

    if only_request && !step.runs_at_request() {
        bail!(
            format!("{path}.do.reset.only_request"),
            "this step does not run at a request: expected \"when\" with \"request\", and no \"after\""
        );
    }
    Ok(ResetOptions {
        is_orderly: orderly,
        is_only_of_request: only_request,
    })
}

/// Rejects `accepted` after the commands whose replies a run does not track.
fn check_awaited_replies(steps: &[TimelineStep]) -> Result<()> {
    for (index, step) in steps.iter().enumerate().skip(1) {
        if let StepTiming::Then(Some(wait)) = step.occasion
            && wait.state == AwaitedState::Accepted
            && matches!(
                steps[index - 1].action,
                Action::Send(..) | Action::Sentinel(_, SentinelAction::Commands(_))
            )
        {
            bail!(
                format!("timeline[{index}].wait_for.is"),
                "\"accepted\" cannot follow \"send\" or a Sentinel's command: expected a \"command\" on a node"
            );
        }
    }
    Ok(())
}

/// Resolves one step. Its action must start in time and, if the step has a fixed time, end before
/// the faults heal.
fn timeline_item(
    path: &str,
    item: &StepSpec,
    context: &mut ActionResolveContext<'_>,
) -> Result<TimelineStep> {
    let after = item.after.unwrap_or(Duration::ZERO);
    check::not_longer_than_a_run(format!("{path}.after"), after)?;
    let action = match &item.action {
        Some(written) => resolve_action(
            &format!("{path}.do"),
            written,
            FaultDurationSource::Own,
            context,
        )?,
        None if item.then || item.may_fail => Action::Wait,
        None => bail!(path, "missing field \"do\": expected an action"),
    };

    let (timing, field, earliest) = resolve_timing(path, item, context)?;

    let earliest = earliest + after;
    let limits = context.limits;
    if let Some(written) = &item.action {
        check_start(&format!("{path}.{field}"), earliest, written, limits)?;
    }
    if let (StepTiming::At(_), Some(lasts)) = (timing, action.duration()) {
        let end = earliest + lasts;
        if end > limits.heal_at {
            bail!(
                format!("{path}.do"),
                "lasts until {end}, but everything heals at phases.faults_until ({})",
                limits.heal_at
            );
        }
    }

    Ok(TimelineStep {
        occasion: timing,
        after,
        action,
        may_fail: item.may_fail,
        reset: reset_options(path, item)?,
    })
}

/// Resolves a step's `at`, `when` or `then`, of which it must have exactly one. Also returns the
/// field to blame if the step starts too late, and its earliest time without the delay `after`.
fn resolve_timing(
    path: &str,
    item: &StepSpec,
    context: &mut ActionResolveContext<'_>,
) -> Result<(StepTiming, &'static str, Time)> {
    if item.then {
        if item.at.is_some() || item.when.is_some() || item.not_before.is_some() {
            bail!(
                format!("{path}.then"),
                "the step follows the previous one: expected no \"at\", \"when\" or \"not_before\""
            );
        }
        let wait = (item.wait_for.as_ref())
            .map(|wait| lifecycle::wait(&format!("{path}.wait_for"), wait, context.names));
        return Ok((StepTiming::Then(wait.transpose()?), "after", Time::ZERO));
    }
    if item.wait_for.is_some() {
        bail!(
            format!("{path}.wait_for"),
            "\"wait_for\" goes with \"then\": true, in place of \"at\" or \"when\""
        );
    }

    match (&item.at, &item.when) {
        (Some(at), None) => {
            if item.not_before.is_some() {
                bail!(
                    format!("{path}.not_before"),
                    "\"not_before\" goes with \"when\", not with \"at\""
                );
            }
            let at = Time::ZERO + *at;
            Ok((StepTiming::At(at), "at", at))
        }
        (None, Some(when)) => {
            let path = format!("{path}.when");
            let trigger = match real::resolve_trigger(&path, when, context)? {
                Some(trigger) => trigger,
                None => resolve_trigger(&path, when, context.names)?,
            };
            let not_before = Time::ZERO + item.not_before.unwrap_or(Duration::ZERO);
            let timing = StepTiming::When {
                trigger,
                not_before,
            };
            Ok((timing, "not_before", not_before))
        }
        (None, None) => bail!(
            path,
            "neither \"at\" nor \"when\": expected one of them, or \"then\": true"
        ),
        (Some(_), Some(_)) => bail!(path, "both \"at\" and \"when\": expected one of them"),
    }
}

/// Requires a fault to start before `faults_until`, and any other action before `load_until`.
fn check_start(path: &str, at: Time, act: &ActionSpec, limits: &RunLimits) -> Result<()> {
    // Longer phases would not help such a step.
    if at >= Time::ZERO + super::LONGEST_RUN {
        let message =
            format!("{at} is later than a run can last: expected less than an hour (60m)");
        return Err(FieldError::new(path, message));
    }

    let (last, phase, reason) = if act.kind().description().is_fault() {
        (limits.heal_at, "faults_until", "when everything heals")
    } else {
        (
            limits.load_until,
            "load_until",
            "after which a run ends as soon as it can",
        )
    };
    if at < last {
        return Ok(());
    }
    Err(FieldError::new(
        path,
        format!("{at} is not before phases.{phase} ({last}), {reason}"),
    ))
}

pub fn faults(
    written: &RandomFaultsSection,
    context: &mut ActionResolveContext<'_>,
) -> Result<RandomFaultsPlan> {
    check_count("faults.may", written.may.len())?;
    let specs = (written.may.iter().enumerate())
        .map(|(index, may)| resolve_random_fault(&format!("faults.may[{index}]"), may, context))
        .collect::<Result<Vec<_>>>()?;
    let all = u32::try_from(specs.len()).unwrap_or(u32::MAX);
    Ok(RandomFaultsPlan {
        budget: written.budget.unwrap_or(all),
        specs,
    })
}

/// Resolves an entry of `faults.may`. Its action carries the longest duration that a run may draw.
fn resolve_random_fault(
    path: &str,
    may: &RandomFaultSpec,
    context: &mut ActionResolveContext<'_>,
) -> Result<RandomFaultPlan> {
    let (first, last) = may.between;
    check::ordered(format!("{path}.between"), first, last)?;
    check_start(
        &format!("{path}.between"),
        Time::ZERO + last,
        &may.action,
        context.limits,
    )?;

    let at_lasts = format!("{path}.lasts");
    let source = match may.lasts {
        Some((low, high)) => {
            check::ordered(&at_lasts, low, high)?;
            check::require_positive(&at_lasts, low)?;
            FaultDurationSource::Drawn(high)
        }
        None => FaultDurationSource::Missing,
    };
    let action = resolve_action(&format!("{path}.do"), &may.action, source, context)?;
    if may.lasts.is_some() && action.duration().is_none() {
        bail!(
            at_lasts,
            "this action has no duration: expected no \"lasts\""
        );
    }

    Ok(RandomFaultPlan {
        odds: may
            .chance
            .unwrap_or(Chance::from_ppm(1_000_000))
            .probability(),
        between: (Time::ZERO + first, Time::ZERO + last),
        lasts: may.lasts.unwrap_or_default(),
        action,
    })
}

/// The source of an action's duration.
#[derive(Copy, Clone)]
enum FaultDurationSource {
    /// The action's own field, in a timeline step.
    Own,
    /// The enclosing fault's `lasts`, with this upper bound.
    Drawn(Duration),
    /// The enclosing fault, which lacks `lasts`.
    Missing,
}

impl FaultDurationSource {
    /// Returns the duration of an action that requires one.
    fn required_duration(self, path: &str, own: Option<Duration>) -> Result<Duration> {
        match self.optional_duration(path, "lasts", own)? {
            Some(lasts) => Ok(lasts),
            None => Err(FieldError::new(
                path,
                match self {
                    FaultDurationSource::Own => {
                        "missing field \"lasts\": expected how long, such as \"2s\""
                    }
                    FaultDurationSource::Drawn(_) | FaultDurationSource::Missing => {
                        "missing field \"lasts\" next to \"do\": expected two durations, such as [\"10ms\", \"800ms\"]"
                    }
                },
            )),
        }
    }

    /// Returns the duration of an action for which it is optional.
    fn optional_duration(
        self,
        path: &str,
        field: &str,
        own: Option<Duration>,
    ) -> Result<Option<Duration>> {
        let at = format!("{path}.{field}");
        match (self, own) {
            (FaultDurationSource::Own, Some(lasts)) => {
                check::require_positive(at, lasts)?;
                Ok(Some(lasts))
            }
            (FaultDurationSource::Own | FaultDurationSource::Missing, None) => Ok(None),
            (FaultDurationSource::Drawn(longest), None) => Ok(Some(longest)),
            (FaultDurationSource::Drawn(_) | FaultDurationSource::Missing, Some(_)) => {
                Err(FieldError::new(
                    at,
                    "a fault has its own duration: expected \"lasts\" next to \"do\"",
                ))
            }
        }
    }
}

fn resolve_action(
    path: &str,
    act: &ActionSpec,
    length: FaultDurationSource,
    context: &mut ActionResolveContext<'_>,
) -> Result<Action> {
    zones::resolve_action(path, act, context.names, |act| {
        single_action(path, act, length, context)
    })
}

/// Resolves an action whose target is not a zone or a machine. `length` says whether its duration
/// is written in the action or drawn by a random fault.
#[expect(clippy::too_many_lines, reason = "one arm for each action")]
fn single_action(
    path: &str,
    act: &ActionSpec,
    length: FaultDurationSource,
    context: &mut ActionResolveContext<'_>,
) -> Result<Action> {
    let names = context.names;
    let path = &format!("{path}.{}", act.kind().name());
    let at = |field: &str| format!("{path}.{field}");
    let node = |name: &str| names.node(at("node"), name);
    let process = |name: &str| FaultTargetProcess::from_name(at("node"), name, names);
    let duration = |written: &Option<Duration>| length.required_duration(path, *written);
    let paths = |from, to, both_ways| {
        let ends = names.ends(path, from, to, both_ways);
        ends.map(|ends| Paths { ends, both_ways })
    };

    Ok(match act {
        ActionSpec::Command { node: name, run } => {
            let path = at("run");
            check_command_count(&path, run.len())?;
            match (process(name)?, context.sentinel) {
                (FaultTargetProcess::Sentinel(sentinel), Some(plan)) => {
                    let mut commands = Vec::new();
                    for (index, text) in run.iter().enumerate() {
                        let path = format!("{path}[{index}]");
                        let monitored = (plan, context.service);
                        commands.extend(sentinel::parse_command(
                            &path,
                            text,
                            monitored,
                            context.addresses,
                        )?);
                    }
                    Action::Sentinel(sentinel, SentinelAction::Commands(commands))
                }
                (FaultTargetProcess::Node(_) | FaultTargetProcess::Program(_), _) => {
                    Action::Operator(node(name)?, parse_commands(&path, run, context)?)
                }
                (FaultTargetProcess::Sentinel(_), None) => return Err(no_sentinel_error(path)),
            }
        }
        ActionSpec::Reshard(written) => reshard::resolve_action(path, written, names)?,
        ActionSpec::Point { name, to } => Action::Point(
            names.dns_name(at("name"), name)?,
            names.node_list(&at("to"), to)?,
        ),
        ActionSpec::Sentinel { failover } => {
            let Some(sentinel) = context.sentinel else {
                return Err(no_sentinel_error(path.clone()));
            };
            if *failover == FailoverMode::Coordinated {
                sentinel::check_coordinated(&at("failover"), sentinel)?;
            }
            let command = SentinelCommand::Failover(*failover);
            Action::Sentinel(
                SentinelTarget::This(SentinelId(0)),
                SentinelAction::Commands(vec![command]),
            )
        }
        ActionSpec::Partition { groups, lasts } => {
            let ends = names.ends_of_partition(&at("groups"), groups)?;
            Action::Paths(
                Paths {
                    ends,
                    both_ways: true,
                },
                PathFault::Cut(None),
                duration(lasts)?,
            )
        }
        ActionSpec::Cut(between) => Action::Paths(
            paths(&between.from, &between.to, between.both_ways)?,
            PathFault::Cut(between.direction.map(resolve_direction)),
            duration(&between.lasts)?,
        ),
        ActionSpec::Clog(between) => Action::Paths(
            paths(&between.from, &between.to, between.both_ways)?,
            PathFault::Clog(between.direction.map(resolve_direction)),
            duration(&between.lasts)?,
        ),
        ActionSpec::Spike {
            from,
            to,
            both_ways,
            extra,
            lasts,
        } => {
            let paths = paths(from, to, *both_ways)?;
            check::require_positive(at("extra"), *extra)?;
            Action::Paths(paths, PathFault::Spike(*extra), duration(lasts)?)
        }
        ActionSpec::Loss {
            from,
            to,
            both_ways,
            loss,
            lasts,
        } => {
            let paths = paths(from, to, *both_ways)?;
            Action::Paths(paths, PathFault::Loss(loss.probability()), duration(lasts)?)
        }
        ActionSpec::Reset { orderly: true, .. } if !matches!(length, FaultDurationSource::Own) => {
            bail!(
                at("orderly"),
                "a random fault cannot be orderly: expected this action in \"timeline\""
            )
        }
        ActionSpec::Reset {
            only_request: true, ..
        } if !matches!(length, FaultDurationSource::Own) => {
            bail!(
                at("only_request"),
                "a random fault has no request: expected this action in \"timeline\""
            )
        }
        ActionSpec::Reset {
            from,
            to,
            both_ways,
            orderly: _,
            only_request: _,
        } => Action::Reset(paths(from, to, *both_ways)?),
        ActionSpec::Pause { node: name, lasts } => {
            let process = process(name)?;
            let lasts = duration(lasts)?;
            process.select_action(
                |id| Action::Pause(id, lasts),
                SentinelAction::Pause(lasts),
                ProgramAction::Pause(lasts),
            )
        }
        ActionSpec::Refuse { node: name, lasts } => Action::Refuse(node(name)?, duration(lasts)?),
        ActionSpec::Slow {
            node: name,
            factor,
            lasts,
        } => {
            check::between(at("factor"), *factor, 2, 1_000_000)?;
            let node = node(name)?;
            Action::Slow(node, *factor, duration(lasts)?)
        }
        ActionSpec::Crash {
            node: name,
            restart_after,
        } => {
            let process = process(name)?;
            let down = length.optional_duration(path, "restart_after", *restart_after)?;
            process.select_action(
                |id| Action::Crash(id, down),
                SentinelAction::Crash(down),
                ProgramAction::Crash(down),
            )
        }
        ActionSpec::HostDown { node: name, lasts } => {
            let process = process(name)?;
            let lasts = length
                .optional_duration(path, "lasts", *lasts)?
                .unwrap_or(Action::FOR_GOOD);
            let on_node = |id| Action::HostDown(id, lasts);
            process.select_action(
                on_node,
                SentinelAction::HostDown(lasts),
                ProgramAction::HostDown(lasts),
            )
        }
        ActionSpec::Restart {
            node: name,
            version: None,
            address: None,
            old_address: None,
        } => process(name)?.select_action(
            Action::Restart,
            SentinelAction::Restart,
            ProgramAction::Restart,
        ),
        ActionSpec::Restart {
            node,
            version,
            address,
            old_address,
        } => {
            let moves = (address.as_deref(), *old_address);
            lifecycle::restart_with(path, node, version.as_ref(), moves, context)?
        }
        ActionSpec::Terminate { node, grace } => lifecycle::terminate(path, node, *grace, names)?,
        ActionSpec::FillDisk { node, lasts } => {
            let lasts = duration(lasts)?;
            real::disk_fault(path, node, DiskFault::Full, lasts, names)?
        }
        ActionSpec::SlowDisk { node, fsync, lasts } => {
            let lasts = duration(lasts)?;
            real::disk_fault(path, node, DiskFault::Slow(*fsync), lasts, names)?
        }
        ActionSpec::DnsDown { lasts } => Action::Dns(DnsFault::Down, duration(lasts)?),
        ActionSpec::SlowDns { latency, lasts } => {
            check::require_positive(at("latency"), *latency)?;
            Action::Dns(DnsFault::Slow(*latency), duration(lasts)?)
        }
        ActionSpec::RemoveRecord { name, lasts } => {
            let fault = dns::removed_record(at("name"), name, context.dns)?;
            Action::Dns(fault, duration(lasts)?)
        }
        ActionSpec::JumpClock {
            node,
            forward,
            back,
        } => real::clock_jump(path, node, [*forward, *back], names)?,
        ActionSpec::Exercise {
            families,
            every,
            lasts,
        } => real::resolve_exercise(path, families, [*every, *lasts], context.real)?,
        ActionSpec::Send {
            node,
            run,
            connection,
        } => {
            check_command_count(&at("run"), run.len())?;
            raw_commands::resolve_action(path, node, run, *connection, names, context.real)?
        }
    })
}

fn check_command_count(path: &str, count: usize) -> Result<()> {
    if count == 0 || count > MAX_COMMANDS {
        bail!(path, "{count} commands: expected 1 to {MAX_COMMANDS}");
    }
    Ok(())
}

fn no_sentinel_error(path: String) -> FieldError {
    FieldError::new(
        path,
        "there is no Sentinel: expected a field \"sentinel\" of the scenario, such as {\"down_after\": \"30s\"}",
    )
}

/// Parses an operator's commands to a node.
fn parse_commands(
    path: &str,
    run: &[String],
    context: &mut ActionResolveContext<'_>,
) -> Result<Vec<Command>> {
    let mut commands = Vec::new();
    for (index, text) in run.iter().enumerate() {
        let error = |message: String| FieldError::new(format!("{path}[{index}]"), message);
        let command = codec::parse(text, context.addresses).map_err(|message| {
            // A list of single words is probably one command that was split.
            let is_split = run.len() > 1 && !run.iter().any(|item| item.contains(' '));
            let hint = ". Each item is a whole command, as in [\"FAILOVER TO new 6379\"]";
            error(message + if is_split { hint } else { "" })
        })?;
        check_mode(command, context.names.is_cluster()).map_err(error)?;
        if command.kind() == CommandKind::Migrate && open_transaction(&commands).is_some() {
            let message = "the model cannot run MIGRATE in a transaction: expected it outside MULTI, or in \"send\"";
            return Err(error(message.to_owned()));
        }
        commands.push(command);
    }

    if let Some(index) = open_transaction(&commands) {
        bail!(
            format!("{path}[{index}]"),
            "MULTI without EXEC: expected \"EXEC\" or \"DISCARD\" after it in the same \"run\""
        );
    }
    Ok(commands)
}

fn resolve_direction(heading: PathDirection) -> Direction {
    match heading {
        PathDirection::Forward => Direction::Forward,
        PathDirection::Backward => Direction::Backward,
    }
}

/// Resolves a trigger that the model can fire. It must name exactly one condition.
fn resolve_trigger(
    path: &str,
    when: &TriggerSpec,
    names: &ScenarioNameTable<'_>,
) -> Result<Trigger> {
    if let Some(event) = &when.says {
        return sentinel::resolve_log_trigger(path, when, event, names);
    }

    let node = names.node(format!("{path}.node"), &when.node)?;
    let mut triggers = [
        when.failover_state.map(|state| {
            let state = match state {
                FailoverStateName::NoFailover => FailoverState::NoFailover,
                FailoverStateName::WaitingForSync => FailoverState::WaitForSync,
                FailoverStateName::FailoverInProgress => FailoverState::InProgress,
            };
            Trigger::FailoverState(node, state)
        }),
        when.becomes.map(|role| match role {
            RoleName::Primary => Trigger::Promoted(node),
            RoleName::Replica => Trigger::Demoted(node),
        }),
        when.sends.map(|sent| Trigger::Sends(node, sent)),
        when.receives.map(|sent| Trigger::Receives(node, sent)),
    ]
    .into_iter()
    .flatten();

    match (triggers.next(), triggers.next()) {
        (Some(trigger), None) => Ok(trigger),
        (None, _) | (Some(_), Some(_)) => Err(FieldError::new(
            path,
            "expected \"node\" and exactly one of \"failover_state\", \"becomes\", \"sends\", \"receives\", \"says\", \"logs\", \"writes\", \"wrote\", \"request\"",
        )),
    }
}

fn check_count(path: &str, count: usize) -> Result<()> {
    check::between(path, count as u64, 0, MAX_ITEMS as u64)
}
