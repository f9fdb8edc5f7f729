//! Converts a scenario to the model checker's input, which has its clients and steps but no times.

use std::sync::Arc;

use rebound_engine::{Duration, Time};
use rebound_sim::client::{ClientSpec, WorkloadPace};
use rebound_sim::results::CheckId;
use rebound_sim::scenario::{Action, ActionTarget, Plan, StepTiming, TimelineStep, UntimedForm};
use rebound_sim::valkey::{Addr, Behaviour, Command, HandOverRule, NodeId};
use rebound_sim::world::client_specs;

use crate::bounds::ExplorationBounds;
use crate::state::{ExploredNodeState, ModelCheckerState};
use crate::violations::CHECKS;

/// The fixed description of one client.
pub(crate) struct ExploredClientSpec {
    /// The index of its group in the plan.
    pub group: usize,
    /// The addresses at which it may start.
    pub start: Vec<Addr>,
    /// One specification for each kind of command that it may issue.
    pub specs: Vec<ClientSpec>,
}

/// A step of the scenario's timeline, which every complete interleaving takes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum UntimedTimelineStep {
    /// An operator runs commands on a node's own host.
    Operator(NodeId, Vec<Command>),
    /// A process crashes.
    Crash(NodeId),
    /// A crashed process restarts.
    Restart(NodeId),
}

/// The constant inputs of an exploration.
pub(crate) struct UntimedScenario {
    pub plan: Arc<Plan>,
    pub version: &'static Behaviour,
    pub clients: Vec<ExploredClientSpec>,
    /// The scripted steps, each with its index in the timeline.
    pub steps: Vec<(usize, UntimedTimelineStep)>,
    pub bounds: ExplorationBounds,
    /// The time without a step after which unfinished work counts as stuck.
    pub stuck_after: Duration,
    /// The late timers that the holds of the stated rule need to reach their limits.
    pub hold_waits: u8,
    /// True if `stale-read` is on, and the clients both set and get the key.
    pub can_read_stale_values: bool,
    /// True if the search adds faults to a timeline that only fails over. A fault can fail any
    /// command, so such an error counts only if its command has met the failover.
    pub needs_failover_for_errors: bool,
    /// Enables partial-order reduction.
    pub reduced: bool,
}

/// The time at which clients and operators start. All replicas are synchronized by then.
pub(crate) const START_TIME: Time = Time(1_030_000_000);

/// The maximum number of writes, because a state has one bit for each acknowledged write.
pub(crate) const MAX_WRITES: u32 = u64::BITS;

/// The maximum number of command sequences per client. Each is a separate step from the initial
/// state.
const MAX_PROGRAMS: u64 = 10_000;
/// Connections are numbered with 8 bits, and each node multiplies the number of states.
const MAX_NODES: usize = 16;

impl UntimedScenario {
    /// Prepares `plan` for exploration under `version`.
    ///
    /// # Errors
    /// If the scenario has an unsupported feature, or the bounds are too large.
    pub(crate) fn new(
        plan: &Arc<Plan>,
        version: &'static Behaviour,
        bounds: ExplorationBounds,
    ) -> Result<UntimedScenario, String> {
        check_supported(plan)?;
        let clients = explored_clients(plan, version, bounds);
        if let Some(why) = check_size(plan, &clients, bounds) {
            return Err(format!("{}: {why}", plan.name));
        }

        let mut mixes = plan.groups.iter().map(|group| group.workload.mix);
        let shares_key = mixes.clone().any(|mix| mix.get > 0) && mixes.any(|mix| mix.set > 0);

        let steps = untimed_steps(plan);
        let is_failover = |(_, step): &(usize, UntimedTimelineStep)| {
            matches!(step, UntimedTimelineStep::Operator(_, commands)
                if matches!(commands[..], [Command::Failover { .. }]))
        };
        let only_fails_over = !steps.is_empty() && steps.iter().all(is_failover);
        let has_faults = bounds.losses > 0 || bounds.crashes > 0 || bounds.waits > 0;

        Ok(UntimedScenario {
            version,
            clients,
            steps,
            hold_waits: waits_for_holds(plan),
            can_read_stale_values: shares_key && plan.has_check(CheckId::StaleRead),
            needs_failover_for_errors: only_fails_over && has_faults,
            stuck_after: plan.checks.stuck_client.within + Duration::secs(1),
            plan: plan.clone(),
            bounds,
            reduced: true,
        })
    }

    /// Returns whether a scripted step or a restart is still to come.
    pub(crate) fn has_pending_steps(&self, state: &ModelCheckerState) -> bool {
        let returns =
            |(node, one): (u16, &ExploredNodeState)| !one.up && self.may_return(NodeId(node));
        usize::from(state.steps) < self.steps.len() || (0..).zip(&state.nodes).any(returns)
    }

    /// Returns whether `node` may restart at any time. It may not if the timeline crashes it.
    pub(crate) fn may_return(&self, node: NodeId) -> bool {
        !self
            .steps
            .iter()
            .any(|(_, step)| *step == UntimedTimelineStep::Crash(node))
    }

    /// Describes the parts of the scenario that the exploration ignores.
    pub(crate) fn left_out(&self) -> Vec<String> {
        let items = self.plan.timeline.iter().enumerate();
        let omitted = items.filter(|(_, item)| scripted_steps(&item.action).is_none());
        let mut left_out: Vec<String> = omitted
            .map(|(index, _)| {
                format!(
                    "timeline[{index}]: explore tries every delay, and --losses sets how many \
                         connections break"
                )
            })
            .collect();
        let waits = |item: &TimelineStep| matches!(item.occasion, StepTiming::When { .. });
        if self.plan.timeline.iter().any(waits) {
            left_out.push(
                "the triggers of steps: each step can happen at any time after the previous one"
                    .to_owned(),
            );
        }
        if !self.plan.faults.specs.is_empty() {
            left_out
                .push("optional faults: use --losses, --crashes and --waits instead".to_owned());
        }
        for group in self.plan.groups.iter().skip(self.clients.len()) {
            left_out.push(format!("the clients `{}`: raise --clients", group.name));
        }
        left_out
    }

    /// Returns the supported checks that the scenario enables.
    pub(crate) fn enabled_checks(&self) -> impl Iterator<Item = CheckId> {
        let on = |check: &CheckId| self.plan.checks.is_enabled(*check);
        CHECKS.into_iter().filter(on)
    }
}

/// Returns the late timers with which a command can reach the limit of the stated rule's hold at
/// each moment.
fn waits_for_holds(plan: &Plan) -> u8 {
    let cases = plan.stated_rule().into_iter().flat_map(HandOverRule::cases);
    let limited = cases.filter(|(_, response)| response.hold_limit.is_some());
    let mut moments: Vec<_> = limited.map(|(case, _)| case.moment).collect();
    moments.dedup();
    moments.len() as u8
}

fn untimed_steps(plan: &Plan) -> Vec<(usize, UntimedTimelineStep)> {
    let items = plan.timeline.iter().enumerate();
    let steps = items.flat_map(|(index, item)| {
        let steps = scripted_steps(&item.action).into_iter().flatten();
        steps.map(move |step| (index, step))
    });
    steps.collect()
}

/// Returns the steps for `action`, or `None` if arbitrary delays and losses subsume it.
fn scripted_steps(action: &Action) -> Option<Vec<UntimedTimelineStep>> {
    let ActionTarget::Node(node) = action.target() else {
        return None;
    };
    let crash = UntimedTimelineStep::Crash(node);
    let restart = UntimedTimelineStep::Restart(node);
    match action.description().untimed {
        UntimedForm::Commands => {
            let commands = action.commands().to_vec();
            Some(vec![UntimedTimelineStep::Operator(node, commands)])
        }
        UntimedForm::Crash if action.duration().is_some() => Some(vec![crash, restart]),
        UntimedForm::Crash => Some(vec![crash]),
        UntimedForm::Restart => Some(vec![restart]),
        UntimedForm::Omitted | UntimedForm::Unsupported => None,
    }
}

/// Returns the clients, dealt round-robin from the groups and sorted by group. A stated rule can
/// treat each group differently, so each then has a client, and the search chooses those that start.
fn explored_clients(
    plan: &Plan,
    version: &'static Behaviour,
    bounds: ExplorationBounds,
) -> Vec<ExploredClientSpec> {
    let groups = plan.groups.len();
    let least = plan.stated_rule().map_or(0, |_| groups);
    let dealt = (0..groups).cycle().take(least.max(bounds.clients.into()));
    let mut places: Vec<usize> = dealt.collect();
    places.sort_unstable();
    let specs = group_specs(plan, version, bounds);
    let explored = |group: usize| ExploredClientSpec {
        group,
        start: plan.groups[group].start.clone(),
        specs: specs[group].each_command(),
    };
    places.into_iter().map(explored).collect()
}

/// Returns each group's specification, reduced to sequential commands on one key.
fn group_specs(
    plan: &Plan,
    version: &'static Behaviour,
    bounds: ExplorationBounds,
) -> Vec<ClientSpec> {
    let mut plan = plan.clone();
    for group in &mut plan.groups {
        let workload = &mut group.workload;
        workload.keys = 1;
        workload.own_keys = false;
        workload.pipeline = 1;
        workload.connections = 1;
        workload.commands = Some(bounds.commands.into());
        workload.pace = WorkloadPace::Closed {
            workers: 1,
            think: Duration::ZERO,
        };
    }
    client_specs(&plan, version.client_guard)
}

/// Returns an error that names the first feature of `plan` that the model checker lacks.
fn check_supported(plan: &Plan) -> Result<(), String> {
    let plain = "plain standalone servers";
    let refuse = |what: &str, supported: &str| {
        let name = &plan.name;
        Err(format!(
            "{name} has {what}: explore supports only {supported}"
        ))
    };

    let has_zone_step = plan
        .timeline
        .iter()
        .any(|item| matches!(item.action, Action::Zone(..)));
    for (is_used, feature) in [
        (plan.cluster.is_some(), "a cluster"),
        (plan.sentinel.is_some(), "Sentinels"),
        (has_zone_step, "a step on a zone or a machine"),
        (
            plan.describe_unknowns(plan.version).is_some(),
            "\"unknowns\"",
        ),
        (!plan.proxies.is_empty(), "\"health_check\""),
        (!plan.restart_roles.is_empty(), "\"restarts_as\""),
        (
            plan.describe_known_problems().is_some(),
            "\"known_problems\"",
        ),
    ] {
        if is_used {
            return refuse(feature, plain);
        }
    }
    if let Some(setting) = plan.unsimulated_setting() {
        return refuse(
            &format!("a setting that the model lacks ({setting})"),
            plain,
        );
    }
    if plan.nodes.len() > MAX_NODES {
        return Err(format!(
            "{} has {} nodes: explore supports at most {MAX_NODES}",
            plan.name,
            plan.nodes.len()
        ));
    }
    if !plan.names.is_empty() {
        return refuse("entries in \"names\"", plain);
    }

    let is_sequenced = |item: &TimelineStep| matches!(item.occasion, StepTiming::Then(_));
    if plan.timeline.iter().any(is_sequenced) {
        return refuse("steps with \"then\"", "\"at\" and \"when\"");
    }

    let is_unsupported = |action: &Action| action.description().untimed == UntimedForm::Unsupported;
    if plan.actions().any(is_unsupported) {
        let what = "\"terminate\", or a restart with a version or an address";
        return refuse(what, "SHUTDOWN, crashes and plain restarts");
    }
    Ok(())
}

/// Returns an error message if the clients have too many command sequences or writes.
fn check_size(
    plan: &Plan,
    clients: &[ExploredClientSpec],
    bounds: ExplorationBounds,
) -> Option<String> {
    let count = clients.len() as u64;
    let commands = u64::from(bounds.commands);
    for explored in clients {
        let kinds = explored.specs.len() as u64;
        let programs = kinds.pow(bounds.commands.into());
        if programs > MAX_PROGRAMS {
            return Some(format!(
                "{commands} commands of {kinds} kinds give {programs} command sequences per \
                 client: expected at most {MAX_PROGRAMS}, with fewer commands or a smaller \
                 workload.mix"
            ));
        }

        let per_command = u64::from(plan.groups[explored.group].workload.most_writes()).max(1);
        let writes = count * commands * per_command;
        if writes > MAX_WRITES.into() {
            return Some(format!(
                "{count} clients with {commands} commands of up to {per_command} writes make \
                 {writes} writes: expected at most {MAX_WRITES}, with fewer clients, fewer \
                 commands or a smaller workload.transaction_size"
            ));
        }
    }
    None
}
