//! Validation of a scenario file, and its conversion to the resolved form that is simulated.
//!
//! It stops at the first error. `recovery` finds the others.

/// Returns early with a [`FieldError`] at `$path`. The other arguments are those of `format!`.
macro_rules! bail {
    ($path:expr, $($message:tt)+) => {
        return Err(FieldError::new($path, format!($($message)+)))
    };
}

mod access;
mod check;
mod clients;
mod cluster;
mod commands;
mod dns;
mod expect;
mod lifecycle;
mod names;
mod network;
mod nodes;
mod process;
mod raw_commands;
mod real;
mod reshard;
mod run_length;
mod sentinel;
mod timeline;
mod zones;

pub use self::access::is_access_setting;
pub(super) use self::check::require_identifier;
pub(super) use self::clients::STANDALONE_PRESET;
pub use self::clients::default_preset;
pub use self::names::{MAX_NODES, is_node_name};
pub(super) use self::network::is_default_latency;
pub use self::raw_commands::can_send;
pub use self::real::refusal as server_config_refusal;

use self::names::ScenarioNameTable;
use self::timeline::ActionResolveContext;
use rebound_server::valkey::Behaviour;

use super::check_config::ChecksConfig;
use super::dns::DnsPlan;
use super::error::FieldError;
use super::format::{RunBudgetSection, RunPhasesSection, ScenarioFile};
use super::former_defaults::FormerDefaults;
use super::live_support::live_obstacles;
use super::managed_service;
use super::plan::{ExecutionOptions, Plan, RandomFaultsPlan};
use super::programs::requests::RequestNames;
use super::stated_rule;
use rebound_engine::{Duration, ReplayFallback, RunLimits, Time};
use serde_json::Value;
use std::sync::Arc;

/// The longest run: one hour of virtual time.
const LONGEST_RUN: Duration = Duration::secs(3600);
/// Sequence numbers of events have 32 bits.
const MAX_EVENTS: u64 = 4_000_000_000;
/// The limit of `budget.max_backlog`, set by memory.
const MAX_BACKLOG: u64 = 100_000_000;

/// The limit of `budget.max_memory`, in bytes.
const MAX_MEMORY: u64 = 1 << 40;

type Result<T> = std::result::Result<T, FieldError>;

/// Resolves a scenario. `hash` and `written` are the hash and the JSON document of its file.
pub fn plan(
    scenario: &Arc<ScenarioFile>,
    path: &str,
    (hash, written): (u128, Value),
) -> Result<Plan> {
    let written = Arc::new(written);
    let plan = plan_around_steps(scenario, path, (hash, &written))?;
    match run_length::phases_around_recovery(&plan) {
        Some(longer) => plan_with_phases(scenario, path, (hash, written), &longer),
        None => Ok(plan),
    }
}

/// Returns the limits of the shortest run that holds the steps of `plan`, unless its scenario states
/// the end of the load.
pub(super) fn limits_around_steps(plan: &Plan) -> Option<RunLimits> {
    if plan.document.phases.load_until.is_some() {
        return None;
    }
    let shortest = plan_around_steps(&plan.document, &plan.path, (plan.hash, &plan.written));
    Some(shortest.ok()?.limits)
}

/// Resolves a scenario whose omitted phases are just long enough for its steps.
fn plan_around_steps(
    scenario: &Arc<ScenarioFile>,
    path: &str,
    (hash, written): (u128, &Arc<Value>),
) -> Result<Plan> {
    let resolve = |phases: &RunPhasesSection| {
        plan_with_phases(scenario, path, (hash, Arc::clone(written)), phases)
    };
    let mut phases = lifecycle::phases(scenario);

    let plan = resolve(&phases).or_else(|error| {
        phases = lifecycle::phases_around_faults(scenario, written, &phases).ok_or(error)?;
        resolve(&phases)
    })?;

    // Only a plan has the latencies that decide how long a resharding takes.
    match lifecycle::phases_around_reshardings(scenario, Some(&plan), &phases) {
        Some(longer) => resolve(&longer),
        None => Ok(plan),
    }
}

/// Resolves a scenario with these phases. The order of the sections decides which error is reported.
fn plan_with_phases(
    scenario: &Arc<ScenarioFile>,
    path: &str,
    (hash, written): (u128, Arc<Value>),
    phases: &RunPhasesSection,
) -> Result<Plan> {
    check::format(scenario)?;
    check::scenario_name(&scenario.name)?;
    let version = match &scenario.version {
        Some(name) => names::version("version", name)?,
        None => Behaviour::newest(),
    };
    let limits = resolve_limits(phases)?;

    // The processes, their addresses and the network between them.
    let names = ScenarioNameTable::new(scenario)?;
    let (mut nodes, mut addresses) = nodes::nodes(scenario)?;
    let rule = stated_rule::resolve(scenario)?;
    let table = rule.as_ref().map(|rule| Arc::new(rule.table));
    for node in &mut nodes {
        node.config.rule.clone_from(&table);
    }
    let dns_targets = nodes::named(scenario, &names, &mut addresses)?;
    let cluster = cluster::cluster(scenario, &nodes)?;
    cluster::check_no_failover(scenario, &nodes, version)?;
    cluster::record_hostnames(scenario, &names, &mut addresses)?;
    let network = network::network(&scenario.network, &names)?;
    let groups = clients::groups(scenario, &nodes, &names, &limits, cluster.as_ref())?;
    if cluster.is_some() {
        cluster::check_triggers(&scenario.timeline)?;
    }
    let sentinel = match &scenario.sentinel {
        Some(written) => Some(sentinel::sentinel(written, &nodes, &names)?),
        None => None,
    };
    for name in names.sentinels() {
        let added = addresses.intern(name, rebound_server::sentinel::PORT);
        added.map_err(|message| FieldError::new("sentinel.count", message))?;
    }
    let service = sentinel::service_name(scenario)?;

    let mut real = real::plan(scenario)?;
    check::notes(scenario)?;
    let proxies = nodes::proxies(scenario)?;
    let restart_roles = nodes::restart_roles(scenario)?;
    check_slow_machine(scenario)?;
    let platform = managed_service::resolve(scenario)?;
    if let Some(section) = &scenario.sentinel
        && let Some(shared) = &sentinel
    {
        real.sentinel_instances = sentinel::instances(section, shared, service)?;
    }

    let mut plan = Plan {
        name: scenario.name.clone(),
        path: path.to_owned(),
        overrides: Vec::new(),
        hash,
        file_hash: hash,
        former_defaults: FormerDefaults::default(),
        document: Arc::clone(scenario),
        written,
        version,
        nodes,
        restart_roles,
        nodes_without_volume: nodes::without_volume(scenario).collect(),
        platform,
        addresses,
        names: dns_targets,
        proxies,
        localhost_name: scenario.names.iter().position(|name| name.on_localhost),
        network,
        zones: names.zones.clone(),
        cluster,
        groups,
        is_on_request: scenario.on_request,
        password: scenario.password.clone(),
        client_secret: None,
        sentinel,
        limits,
        choices: scenario.choices.clone().map(Arc::new),
        // The random choices that `choices` does not name take their defaults.
        unnamed: ReplayFallback::Calm,
        tie_break: scenario.tie_break.into(),
        checks: scenario.checks.clone(),
        rule_lines: rule.map(|rule| rule.lines).unwrap_or_default(),
        real,
        // `complete` resolves these.
        dns: DnsPlan::default(),
        sentinel_addresses: Vec::new(),
        timeline: Vec::new(),
        awaited_requests: Vec::new(),
        faults: RandomFaultsPlan::default(),
        expect: Vec::new(),
        // Jobs set these.
        programs: None,
        visit: None,
        removed_steps: Vec::new(),
        request_names: RequestNames::default(),
        execution: ExecutionOptions::default(),
    };
    complete(&mut plan, scenario, &names)?;
    Ok(plan)
}

/// Adds the actions and expectations to the plan of a deployment, and checks the rules that need the
/// whole plan.
fn complete(plan: &mut Plan, scenario: &ScenarioFile, names: &ScenarioNameTable<'_>) -> Result<()> {
    // Restarts add addresses, which need DNS records.
    let service = sentinel::service_name(scenario)?;
    lifecycle::reserve_addresses(
        scenario,
        &mut ActionResolveContext::new(plan, names, service),
    )?;
    plan.dns = dns::plan(scenario, names, &plan.real, &mut plan.addresses)?;

    let mut context = ActionResolveContext::new(plan, names, service);
    let timeline = timeline::timeline(&scenario.timeline, &mut context)?;
    plan.faults = timeline::faults(&scenario.faults, &mut context)?;
    plan.timeline = timeline;

    validate_checks(&scenario.checks)?;
    plan.real.expectations = expect::server_expectations(&scenario.expect)?;
    plan.expect = expect::resolve_expectations(&scenario.expect, plan.version, &plan.checks)?;

    access::resolve(plan)?;
    zones::check_action_count(plan.actions())?;
    apply_budget(plan, &scenario.budget)?;
    check_memory(plan)?;
    check_live(plan)
}

/// Rejects a plan that says `live`, but that real servers cannot run.
fn check_live(plan: &Plan) -> Result<()> {
    if plan.document.live
        && let Some(step) = live_obstacles(plan).into_iter().next()
    {
        let message = format!(
            "cannot run on real servers ({}), but the scenario says \"live\": true",
            step.why
        );
        return Err(FieldError::new(step.place, message));
    }
    Ok(())
}

/// Appends the timeline of `scenario` to a plan of the same deployment.
pub(crate) fn append_timeline(plan: &mut Plan, scenario: &ScenarioFile) -> Result<()> {
    let names = ScenarioNameTable::new(scenario)?;
    let mut context = ActionResolveContext::new(plan, &names, sentinel::service_name(scenario)?);
    let steps = timeline::timeline(&scenario.timeline, &mut context)?;
    plan.timeline.extend(steps);
    check::between("timeline", plan.timeline.len() as u64, 0, u16::MAX.into())
}

fn validate_checks(checks: &ChecksConfig) -> Result<()> {
    if !checks.budget_exceeded.enabled {
        bail!(
            "checks.budget-exceeded.enabled",
            "a run that was stopped early cannot be clean: expected higher limits in \"budget\" instead"
        );
    }
    for (path, duration) in [
        (
            "checks.thundering-herd.within",
            checks.thundering_herd.within,
        ),
        ("checks.still-blocked.within", checks.still_blocked.within),
        (
            "checks.broken-durability.within",
            checks.broken_durability.within,
        ),
    ] {
        check::require_positive(path, duration)?;
    }
    Ok(())
}

/// Sets each budget to the scenario's value, or else to the default for the plan's load.
fn apply_budget(plan: &mut Plan, budget: &RunBudgetSection) -> Result<()> {
    for (path, value, most) in [
        ("budget.max_events", budget.max_events, MAX_EVENTS),
        ("budget.max_backlog", budget.max_backlog, MAX_BACKLOG),
        ("budget.max_memory", budget.max_memory, MAX_MEMORY),
    ] {
        if let Some(value) = value {
            check::between(path, value, 1, most)?;
        }
    }
    let default_backlog = || plan.default_max_backlog().min(MAX_BACKLOG);
    plan.limits = RunLimits {
        max_events: budget.max_events.unwrap_or(Plan::DEFAULT_MAX_EVENTS),
        max_backlog: budget.max_backlog.unwrap_or_else(default_backlog),
        max_memory: (budget.max_memory).unwrap_or_else(|| plan.default_max_memory()),
        ..plan.limits
    };
    Ok(())
}

/// Rejects a plan whose estimated memory exceeds its budget.
fn check_memory(plan: &Plan) -> Result<()> {
    let needed = plan.memory_required();
    let most = plan.limits.max_memory;
    if needed <= most {
        return Ok(());
    }

    const MB: u64 = 1_000_000;
    Err(FieldError::new(
        "clients",
        format!(
            "their commands and keys may take {} MB of memory at once: expected {} MB at most, or \
             a larger \"max_memory\" in \"budget\"",
            needed.div_ceil(MB),
            most / MB
        ),
    ))
}

/// Returns the phases, with budgets that [`apply_budget`] replaces.
fn resolve_limits(phases: &RunPhasesSection) -> Result<RunLimits> {
    let faults_until = phases.faults_until.unwrap_or_else(|| {
        let default = Duration::secs(5);
        phases.load_until.map_or(default, |load| default.min(load))
    });
    let load_until = phases
        .load_until
        .unwrap_or(faults_until + Duration::secs(3));
    let settle_within = phases.settle_within.unwrap_or(Duration::secs(30));

    check::require_positive("phases.load_until", load_until)?;
    check::require_positive("phases.settle_within", settle_within)?;
    if load_until < faults_until {
        bail!(
            "phases.load_until",
            "load ends at {load_until}, before faults end at {faults_until}: expected faults_until <= load_until"
        );
    }

    let deadline = load_until + settle_within;
    if deadline > LONGEST_RUN {
        bail!(
            "phases",
            "load_until and settle_within add up to {deadline}: expected an hour (60m) at most"
        );
    }

    Ok(RunLimits {
        heal_at: Time::ZERO + faults_until,
        load_until: Time::ZERO + load_until,
        deadline: Time::ZERO + deadline,
        max_events: MAX_EVENTS,
        max_backlog: MAX_BACKLOG,
        max_memory: MAX_MEMORY,
    })
}

/// A client that stalls for seconds would fail the checks of a scenario.
fn check_slow_machine(scenario: &ScenarioFile) -> Result<()> {
    if scenario.slow_machine && scenario.name != super::programs::NO_SCENARIO {
        return Err(FieldError::new(
            "slow_machine",
            "this applies only to a program that starts its own servers: leave out the scenario, \
             or slow a process with a `pause` or `slow` step",
        ));
    }
    Ok(())
}
