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
mod sentinel;
mod timeline;
mod zones;

pub use self::access::is_access_setting;
pub(super) use self::check::require_identifier;
pub(super) use self::clients::default_preset;
pub use self::names::MAX_NODES;
pub(super) use self::network::is_default_latency;
pub use self::raw_commands::can_send;
pub use self::real::refusal as server_config_refusal;

use self::names::ScenarioNameTable;
use super::check_settings::ChecksSection;
use super::error::FieldError;
use super::format::{RunBudgetSection, RunPhasesSection, ScenarioFile, TieBreakSpec};
use super::live_support::live_obstacles;
use super::managed_service;
use super::plan::Plan;
use super::string_or_object::VersionName;
use rebound_engine::{Duration, ReplayFallback, RunLimits, TieBreak, Time};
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
pub fn plan(scenario: &ScenarioFile, path: &str, (hash, written): (u128, Value)) -> Result<Plan> {
    let written = Arc::new(written);
    let resolve = |phases: &RunPhasesSection| {
        plan_with_phases(scenario, path, (hash, Arc::clone(&written)), phases)
    };
    let mut phases = lifecycle::phases(scenario);

    // A scenario that fits the default phases keeps them, and with them its traces.
    let plan = resolve(&phases).or_else(|error| {
        phases = lifecycle::phases_around_faults(scenario, &written, &phases).ok_or(error)?;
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
    scenario: &ScenarioFile,
    path: &str,
    (hash, written): (u128, Arc<Value>),
    phases: &RunPhasesSection,
) -> Result<Plan> {
    check::scenario_name(&scenario.name)?;
    let default = VersionName("8.0.0-rc1".into());
    let version = names::behaviour("behaviour", scenario.version.as_ref().unwrap_or(&default))?;
    let limits = resolve_limits(phases)?;

    // The processes, their addresses and the network between them.
    let names = ScenarioNameTable::new(scenario)?;
    let (nodes, mut addresses) = nodes::nodes(scenario)?;
    let dns_targets = nodes::named(scenario, &names, &mut addresses)?;
    let cluster = cluster::cluster(scenario, &nodes)?;
    cluster::check_no_failover(scenario, &nodes, version)?;
    cluster::record_hostnames(scenario, &names, &mut addresses)?;
    let network = network::network(&scenario.network, &names)?;
    let groups = clients::groups(&scenario.clients, &nodes, &names, &limits, cluster.as_ref())?;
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

    // The settings of real servers, and the fields that `Plan` itself lacks.
    let mut real = real::plan(scenario)?;
    real.extensions.proxies = nodes::proxies(scenario)?;
    real.extensions.restart_roles = nodes::restart_roles(scenario)?;
    real.extensions.max_reconnects = scenario.budget.max_reconnects;
    real.extensions.is_on_request = scenario.on_request;
    real.extensions.has_slow_machine = has_slow_machine(scenario)?;
    real.extensions.platform = managed_service::resolve(scenario)?;
    if let Some(section) = &scenario.sentinel
        && let Some(shared) = &sentinel
    {
        real.extensions.sentinel_instances = sentinel::instances(section, shared, service)?;
    }

    // Actions can add addresses, and commands for real servers.
    let mut context = timeline::ActionResolveContext {
        real: &mut real,
        names: &names,
        addresses: &mut addresses,
        sentinel: sentinel.as_ref(),
        limits: &limits,
        service,
    };
    lifecycle::reserve_addresses(scenario, &mut context)?;
    context.real.extensions.dns = dns::plan(scenario, &names, context.real, context.addresses)?;
    let timeline = timeline::timeline(&scenario.timeline, &mut context)?;
    let faults = timeline::faults(&scenario.faults, &mut context)?;

    validate_checks(&scenario.checks)?;
    let server_expectations = expect::server_expectations(&scenario.expect)?;
    let expect = expect::resolve_expectations(&scenario.expect, version, &scenario.checks)?;

    let mut plan = Plan {
        name: scenario.name.clone(),
        path: path.to_owned(),
        overrides: Vec::new(),
        hash,
        written,
        live: scenario.live,
        version,
        nodes,
        addresses,
        names: dns_targets,
        network,
        cluster,
        groups,
        // Only a plan for external clients has a recording of them.
        visit: None,
        password: scenario.password.clone(),
        sentinel,
        timeline,
        faults,
        limits,
        choices: scenario.choices.clone().map(Arc::new),
        // The random choices that `choices` does not name take their defaults.
        unnamed: ReplayFallback::Calm,
        tie_break: match scenario.tie_break {
            TieBreakSpec::Fifo => TieBreak::Fifo,
            TieBreakSpec::Seeded => TieBreak::Seeded,
        },
        checks: scenario.checks.released(),
        expect,
        real,
        zones: names.zones,
    };

    // `Plan::checks` has a field for only some checks. The settings of the others are an extension.
    plan.extensions_mut().checks = scenario.checks.extended();
    plan.real.expectations = server_expectations;

    // The remaining rules need the whole plan.
    access::resolve(&mut plan)?;
    zones::check_action_count(plan.actions())?;
    apply_budget(&mut plan, &scenario.budget)?;
    check_memory(&plan)?;
    check_live(&plan)?;
    Ok(plan)
}

/// Rejects a plan that says `live`, but that real servers cannot run.
fn check_live(plan: &Plan) -> Result<()> {
    if plan.live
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
pub fn append_timeline(plan: &mut Plan, scenario: &ScenarioFile) -> Result<()> {
    let mut context = timeline::ActionResolveContext {
        real: &mut plan.real,
        names: &ScenarioNameTable::new(scenario)?,
        addresses: &mut plan.addresses,
        sentinel: plan.sentinel.as_ref(),
        limits: &plan.limits,
        service: sentinel::service_name(scenario)?,
    };
    plan.timeline
        .extend(timeline::timeline(&scenario.timeline, &mut context)?);
    check::between("timeline", plan.timeline.len() as u64, 0, u16::MAX.into())
}

fn validate_checks(checks: &ChecksSection) -> Result<()> {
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
fn has_slow_machine(scenario: &ScenarioFile) -> Result<bool> {
    if scenario.slow_machine && scenario.name != super::programs::NO_SCENARIO {
        return Err(FieldError::new(
            "slow_machine",
            "this applies only to a program that starts its own servers: leave out the scenario, \
             or slow a process with a `pause` or `slow` step",
        ));
    }
    Ok(scenario.slow_machine)
}
