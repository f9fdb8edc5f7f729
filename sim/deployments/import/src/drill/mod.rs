//! Stage 3: assembles the scenario that `init` writes.
//!
//! The servers and clients are loaded as a scenario of their own first. The drill and the phases
//! then follow from that plan, with all defaults and overrides applied.

mod clients;
mod error;
mod guess;
mod rollout;
mod screening;
mod servers;
mod steps;
mod unseen_proxy;
mod versions;
mod warnings;

use itertools::Itertools;
use rebound_engine::Duration;
use rebound_sim::client::preset;
use rebound_sim::scenario::draft::{RunPhase, ScenarioDraft};
use rebound_sim::scenario::steps::NameList;
use rebound_sim::scenario::{Plan, escape, truncate};
use rebound_sim::valkey::{Config, DisklessLoad};
use rebound_trial::catalogue::{FailoverIntent, StoppedProcesses};
use rebound_trial::platform::PlatformReport;

use crate::deployment::ImportedDeployment;
use crate::files::ImportedProxy;
use crate::notes::{ImportNotes, UnknownScope};
use crate::options::{DeploymentMode, FailoverKind, ImportOptions};
use crate::process::ContainerFacts;
use crate::variation::{AssumedSubject, RangeEnd, Variation};
pub use error::DrillError;
pub use guess::{guesses_library, with_prompt_clients};
pub use screening::{approximate, with_light_load, with_sparse_load};
use servers::{DrillServers, ServerSections};
pub use servers::{REINTRODUCE_NODES, ServerFact, ServerFacts, ServerTraits};
use steps::{DrillParameters, DrillTimeline, seconds};
pub use steps::{SERVICE, START};

/// The assumed speed at which a server saves or loads its data, in bytes per millisecond.
const DISK_RATE: u64 = 100_000;
/// The assumed time from a pod's exit until its replacement listens.
const POD_START: Duration = Duration::secs(10);
/// The longest run that a scenario allows, in seconds.
const LONGEST_RUN: u64 = 3_600;
/// The name of a proxy in the scenario.
const PROXY: &str = "load-balancer";

/// The assumption of a planned failover without Sentinel, a cluster or a proxy.
pub const MOVED_NAME: &str = "No input shows how the clients find a new primary, so the drill gives \
    them a name, primary-service, which the operator moves.";

/// A drill for a deployment.
pub struct ImportedDrill {
    pub plan: Plan,
    pub intent: FailoverIntent,
    /// The number of ways in which it can meet the deployment, such as the pods that may be the primary.
    pub positions: usize,
    /// The server that its fault strikes in this position.
    pub primary: ServerTraits,
    /// The container of each server and Sentinel that has one, with its name in the scenario.
    pub containers: Vec<(String, ContainerFacts)>,
    /// The facts that decide the restart of each node.
    pub servers: Vec<ServerFacts>,
}

/// Returns the scenario for `drill`, whose canonical form has no passwords.
pub fn build(
    deployment: &ImportedDeployment,
    drill: FailoverKind,
    options: &ImportOptions,
    notes: &mut ImportNotes,
) -> Result<ImportedDrill, DrillError> {
    let mode = deployment.mode(options, notes)?;
    steps::check_platform(deployment.platform, mode, drill)?;
    let mut servers = DrillServers::new(deployment, mode, options, notes)?;
    // A position is a choice of the shard that fails, or of the server that is the primary.
    let mut positions = servers.arrange(deployment, drill, options, notes);

    let mut sections = servers.sections(deployment, drill, options, notes)?;
    servers.check_connectivity(deployment, &sections.version, options, notes);
    servers.check_restarts(drill, options, notes);
    servers.check_unsaved_settings(options, notes);
    servers.add_lookups(&mut sections, drill, options, notes);
    assume_persistence(deployment, drill, options, notes);
    servers.assign_machines(&mut sections, notes);
    if drill.stops().is_host_loss() {
        servers.assign_hosts(&mut sections, notes);
    }
    let proxy = add_proxy(&mut sections, deployment, &servers, mode, options, notes);

    let containers = servers.containers();
    let is_uncertain = containers.iter().any(|(_, facts)| facts.is_uncertain);
    if is_uncertain {
        doubt_problems(&containers, notes);
    }

    let find_target = || versions::upgrade_target(&sections.version, deployment, options, notes);
    let upgrade_to = drill.properties().upgrades.then(find_target).transpose()?;
    let parameters = DrillParameters {
        deployment,
        options,
        upgrade_to,
        containers: containers.clone(),
        sidecar_sentinels: servers.sidecar_sentinels(),
        rolled_sentinels: servers.rolled_sentinels(),
        has_one_host: servers.has_one_host(),
        has_pinned_service: servers.has_pinned_service,
    };

    let mut scenario = sections.into_draft();
    let name = escape(options.name.as_deref().unwrap_or(drill.name()));
    scenario.set_name(&truncate(&name, 90));
    scenario.state_format();
    scenario.set_source(&format!("Written by rebound init --drill {}", drill.name()));
    add_machine_times(&mut scenario, deployment, drill, options, notes);
    servers.assume_next_start(deployment, drill, options, notes);
    add_clients(&mut scenario, deployment, mode, proxy, options, notes)?;
    if let Some(platform) = deployment.platform {
        positions *= steps::move_to_platform(&mut scenario, platform, options.position);
    }
    if options.position >= positions {
        return Err(format!("--position: expected a number below {positions}").into());
    }
    let new_addresses = servers.move_pods(&mut scenario, drill, options, notes);

    // The warnings and the steps depend on the defaults and on `--set`, which only a plan resolves.
    let plan = validate(&scenario)?
        .with_overrides(&options.overrides)
        .map_err(|error| error.to_string())?;
    let (restarting, running_values) = servers.with_next_start(&plan, drill, options)?;
    let mut scenario = ScenarioDraft::of(&restarting);
    if !options.overrides_key("dataset-load") {
        skip_missing_files(&mut scenario, &restarting);
    }

    check_reboot_period(deployment, &plan, drill, options, notes);
    servers.check_container_probes(&plan, drill, notes);
    if let Some(proxy) = proxy {
        proxy.check_capacity(plan.clients().into(), notes);
    }
    add_caveats(&mut scenario, drill, notes);
    // A mismatch between guesses says nothing about the deployment.
    if !is_uncertain {
        let mut warnings = warnings::of_plan(&plan, deployment.service.sentinels_down);
        warnings::add_unfit_successors(&mut warnings, &mut servers.unfit_successors);
        notes.prepend_warnings(warnings, |name| servers.origin_of(name));
    }

    let mut timeline = steps::timeline(drill, &plan, &parameters)?;
    new_addresses.assign(&mut timeline.steps);
    timeline.steps.splice(..0, running_values);
    let intent = timeline.script.intent;
    if drill.is_rolling() {
        rollout::note_pace(&parameters, notes);
    }
    add_drill(&mut scenario, deployment, options, &plan, timeline, notes);

    Ok(ImportedDrill {
        plan: validate(&scenario)?,
        intent,
        positions,
        servers: servers.facts(deployment, &plan, options),
        primary: servers.primary,
        containers,
    })
}

/// Adds the client groups, and the addresses at which they start.
fn add_clients(
    scenario: &mut ScenarioDraft,
    deployment: &ImportedDeployment,
    mode: DeploymentMode,
    proxy: Option<&ImportedProxy>,
    options: &ImportOptions,
    notes: &mut ImportNotes,
) -> Result<(), String> {
    // Behind a proxy, clients see one server.
    let client_mode = if proxy.is_some() {
        DeploymentMode::Standalone
    } else {
        mode
    };
    scenario.set_client_groups(clients::groups(deployment, client_mode, options, notes)?);

    let start = if mode == DeploymentMode::Cluster {
        NameList::Several(scenario.primaries())
    } else if proxy.is_some() {
        NameList::One(PROXY.to_owned())
    } else {
        return Ok(());
    };
    scenario.edit_client_groups(|group| group.set_start(&start));
    Ok(())
}

/// Adds the proxy through which the clients connect, if there is one, and returns it.
fn add_proxy<'d>(
    sections: &mut ServerSections,
    deployment: &'d ImportedDeployment,
    servers: &DrillServers,
    mode: DeploymentMode,
    options: &ImportOptions,
    notes: &mut ImportNotes,
) -> Option<&'d ImportedProxy> {
    let library = options.client.as_deref().and_then(preset);
    let asks_sentinel = library.map(DeploymentMode::of_preset) == Some(DeploymentMode::Sentinel);
    if mode == DeploymentMode::Cluster || asks_sentinel {
        if deployment.proxy.is_some() {
            notes.assume("The clients connect to the nodes themselves, and not through the proxy.");
        }
        return None;
    }

    let Some(proxy) = &deployment.proxy else {
        unseen_proxy::report(deployment, mode, notes);
        return None;
    };
    let entry = servers.proxy_entry(proxy, deployment, notes);
    sections.proxies.push(entry);
    Some(proxy)
}

/// The files that a server finds at a restart decide whether it loses writes.
fn assume_persistence(
    deployment: &ImportedDeployment,
    drill: FailoverKind,
    options: &ImportOptions,
    notes: &mut ImportNotes,
) {
    let is_stated = options.overrides_key("appendonly") || options.overrides_key("persistence");
    if is_stated || !UnknownScope::Restart.includes(drill) {
        return;
    }

    if let Some(input) = deployment.missing_source("appendonly") {
        notes.assume_within(
            AssumedSubject::Persistence,
            ["appendonly=yes", "persistence=none"].map(Variation::set),
            format!("The servers have no AOF, and restart from their last snapshot. Pass {input}."),
        );
    }
}

/// No reply shows `master-reboot-down-after-period`. It fails over a primary that restarts before it
/// is considered down, and is then still loading at the next `PING`.
fn check_reboot_period(
    deployment: &ImportedDeployment,
    plan: &Plan,
    drill: FailoverKind,
    options: &ImportOptions,
    notes: &mut ImportNotes,
) {
    const NAME: &str = "master-reboot-down-after-period";
    let is_hidden = deployment
        .service
        .sentinels
        .iter()
        .any(|sentinel| !sentinel.has_file);
    if !is_hidden || options.overrides_key(NAME) {
        return;
    }

    let config = &plan.nodes[0].config;
    let boots_undetected = Some(config.boot) < plan.detection_time();
    let is_quick = drill.stops() == StoppedProcesses::PrimaryBriefly
        || (drill.is_rolling() && boots_undetected);
    if !is_quick {
        return;
    }

    let text =
        format!("No reply shows {NAME}, so the drill has 0. Pass sentinel.conf, or --set it.");
    // Sentinel pings every second, so only a longer load is sure to meet a `PING`.
    if seconds(config.dataset_load) > 1 {
        notes.unknown(text);
    } else {
        notes.assume_within(
            AssumedSubject::RebootPeriod,
            [Variation::Set(format!("{NAME}=100"))],
            text,
        );
    }
}

/// Turns the problems into unknowns, because some settings are a guess. A run that executes the start
/// scripts needs no guess about the topology.
fn doubt_problems(containers: &[(String, ContainerFacts)], notes: &mut ImportNotes) {
    let is_about_scripts = containers
        .iter()
        .all(|(_, facts)| !facts.is_uncertain || facts.has_script_doubt);
    for problem in std::mem::take(&mut notes.problems) {
        let text = format!("{} This may follow from a wrong guess.", problem.warning);
        if is_about_scripts && problem.is_about_topology {
            notes.unknown_in_script(text);
        } else {
            notes.unknown(text);
        }
    }
}

/// Adds the known problems and the unknowns.
fn add_caveats(scenario: &mut ScenarioDraft, drill: FailoverKind, notes: &mut ImportNotes) {
    if !notes.problems.is_empty() {
        let problems = notes.problems.iter().map(|problem| escape(&problem.text));
        scenario.set_known_problems(problems.unique().collect());
    }

    let mut unknowns = notes.unknowns.clone();
    unknowns.retain(|unknown| unknown.scope.includes(drill));
    for unknown in &mut unknowns {
        unknown.text = escape(&unknown.text);
    }
    if !unknowns.is_empty() {
        let distinct = unknowns.iter().unique_by(|unknown| &unknown.text);
        scenario.set_unknowns(&distinct.collect_vec());
    }
}

fn validate(scenario: &ScenarioDraft) -> Result<Plan, String> {
    scenario.validate("the scenario").map_err(|error| {
        format!(
            "the files give no valid scenario: {}: {}",
            error.path, error.message
        )
    })
}

/// Adds the times that depend on the machine and on the size of the dataset.
fn add_machine_times(
    scenario: &mut ScenarioDraft,
    deployment: &ImportedDeployment,
    drill: FailoverKind,
    options: &ImportOptions,
    notes: &mut ImportNotes,
) {
    let boot_end = |value, condition, assumed| RangeEnd {
        variation: Variation::set(value),
        condition,
        assumed,
        option: "--set boot",
    };
    if drill.stops().is_replacement() && !options.overrides_key("boot") {
        scenario.set_setting("boot", POD_START);
        notes.assume_within(
            AssumedSubject::BootTime,
            ["boot=1s", "boot=60s"].map(Variation::set),
            format!("A stopped server listens again after {POD_START} (--set boot=DURATION)."),
        );
        notes.range_ends.extend([
            boot_end("boot=1s", "return in 1s", "return in 10s"),
            boot_end("boot=60s", "return in 60s", "return in 10s"),
        ]);
    } else if drill.properties().is_single_crash() && !options.overrides_key("boot") {
        notes.assume_within(
            AssumedSubject::BootTime,
            [Variation::set("boot=10s")],
            "A server that restarts after a crash listens at once (--set boot=DURATION).",
        );
        // A quick restart is quick by definition.
        if drill.stops() == StoppedProcesses::Primary {
            let slow = boot_end("boot=10s", "take 10s to start", "start at once");
            notes.range_ends.push(slow);
        }
    }

    if !options.overrides_key("latency") {
        notes.assume_within(
            AssumedSubject::Latency,
            [Variation::set("latency=2ms")],
            "The network has the latency of one availability zone (--set latency=DURATION).",
        );
    }

    add_disk_times(scenario, deployment, options, notes);
}

/// Adds the times in which a server saves and loads the dataset, if `INFO` reports a large one.
fn add_disk_times(
    scenario: &mut ScenarioDraft,
    deployment: &ImportedDeployment,
    options: &ImportOptions,
    notes: &mut ImportNotes,
) {
    let disk_times = |time: &str| {
        Variation::Set(format!(
            "dataset-load={time} snapshot-save={time} snapshot-load={time}"
        ))
    };

    let infos = deployment.server_infos.iter();
    let Some(bytes) = infos.filter_map(|info| info.number("used_memory")).max() else {
        if !options.overrides_key("dataset-load") {
            notes.assume_within(
                AssumedSubject::DatasetSize,
                [disk_times("10s")],
                "The dataset is small and loads at once. Pass the output of INFO for its size, or \
                 --set dataset-load=DURATION.",
            );
        }
        return;
    };

    let millis = bytes / DISK_RATE;
    if millis < 100 {
        return;
    }
    for name in ["dataset-load", "snapshot-save", "snapshot-load"] {
        scenario.set_setting(name, format!("{millis}ms"));
    }

    // The extremes of this assumption are disks four times as fast, and half as fast.
    let other_speeds = [millis / 4, millis * 2].map(|millis| disk_times(&format!("{millis}ms")));
    let text = format!(
        "The {} MB that INFO reports are saved and loaded at {} MB/s (--set dataset-load, \
         snapshot-save and snapshot-load).",
        bytes / 1_000_000,
        DISK_RATE / 1_000
    );
    notes.assume_within(AssumedSubject::DiskSpeed, other_speeds, text);
}

/// Lets the servers of `plan` that have no file restart without loading one. Even a replica that saves
/// nothing keeps the snapshot of its full resync, unless it loads that from the socket.
fn skip_missing_files(scenario: &mut ScenarioDraft, plan: &Plan) {
    for (index, node) in plan.nodes.iter().enumerate() {
        let config = &node.config;
        let has_snapshot =
            node.replica_of.is_some() && config.repl_diskless_load == DisklessLoad::Disabled;
        if saves_nothing(config) && !has_snapshot && config.dataset_load > Duration::ZERO {
            scenario.set_node_setting(index, "dataset-load", Duration::ZERO);
        }
    }
}

/// Returns whether a server has neither an AOF nor save points.
fn saves_nothing(config: &Config) -> bool {
    let mut points = config.save.iter();
    !config.has_append_only_file() && points.any(|points| points.to_string().is_empty())
}

/// Adds the steps, and the phases and pace that fit them.
fn add_drill(
    scenario: &mut ScenarioDraft,
    deployment: &ImportedDeployment,
    options: &ImportOptions,
    plan: &Plan,
    timeline: DrillTimeline,
    notes: &mut ImportNotes,
) {
    if let Some(platform) = PlatformReport::of(plan) {
        notes.warn(platform.sentences().join(" "));
    }

    // A command that is open when the load ends may have to wait for its timeout.
    let settle = 30
        + plan
            .groups
            .iter()
            .map(|group| group.policy.command_timeout.map_or(30, seconds))
            .fold(0, u64::max)
            .min(120);
    let needed = timeline.ends_at + timeline.recovery;
    let load_until = needed.min(LONGEST_RUN - settle);
    if load_until < needed {
        let text = "The drill fits into an hour, the longest run. It may need more, and is then \
                    inconclusive.";
        notes.assume(text);
    }

    let faults_until = timeline.ends_at.min(load_until);
    scenario.set_description(&timeline.script.description);
    scenario.set_timeline(&timeline.steps);
    scenario.set_phase(RunPhase::FaultsUntil, Duration::secs(faults_until));
    scenario.set_phase(RunPhase::LoadUntil, Duration::secs(load_until));
    scenario.set_phase(RunPhase::SettleWithin, Duration::secs(settle));

    if plan.unsimulated_setting().is_some() {
        // A replica of Redis 8 that cannot log in retries at once, which takes minutes to simulate. A
        // server's cron dials at most ten times a second.
        scenario.set_max_reconnects(10 * (load_until + settle));
    }
    if timeline.moves_service {
        notes.assume(MOVED_NAME);
        scenario.set_endpoint(SERVICE, &NameList::One(plan.nodes[0].name.clone()));
    }

    let mut groups = scenario.client_groups();
    clients::add_pace(&mut groups, deployment, options, load_until, notes);
    let probes = groups
        .iter()
        .flat_map(|group| clients::probes(group, deployment, options))
        .collect_vec();
    groups.extend(probes);
    scenario.set_client_groups(groups);
}
