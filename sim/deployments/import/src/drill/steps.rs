//! Places a failover of the catalogue in an imported deployment, and gives it enough time.

use rebound_engine::Duration;
use rebound_sim::scenario::draft::ScenarioDraft;
use rebound_sim::scenario::steps::{ActionSpec, StepSpec};
use rebound_sim::scenario::{ManagedService, NodePlan, Plan};
use rebound_sim::valkey::NodeId;
use rebound_trial::catalogue::{FailoverKind, FailoverScript, StoppedProcesses};
use rebound_trial::platform::{endpoint_failover_time, move_to_service};
use rebound_trial::site::{
    DEMOTION_TIME, FailoverSite, failover_time, replicas_of, successor_among,
};

use super::error::DrillError;
use crate::deployment::ImportedDeployment;
use crate::drill::rollout;
use crate::drill::servers::ZONES;
use crate::options::{DeploymentMode, ImportOptions};
use crate::process::{ContainerFacts, RestartPolicy};

/// The second at which a drill starts. Clients, replicas and Sentinels have connected by then.
pub const START: u64 = 10;
/// The seconds for which a fault continues after the primary could have been replaced.
const OVERRUN: u64 = 15;
/// The seconds in which a client can show that it has recovered.
const SPARE: u64 = 5;
/// The name through which the clients of standalone servers reach the primary.
pub const SERVICE: &str = "primary-service";

/// The facts about a drill that its plan lacks.
pub struct DrillParameters<'d> {
    pub deployment: &'d ImportedDeployment,
    pub options: &'d ImportOptions,
    /// The version that an upgrade installs.
    pub upgrade_to: Option<String>,
    pub has_one_host: bool,
    /// True if the files show that the clients' name stays with the first primary.
    pub has_pinned_service: bool,
    /// The container of each process that has one.
    pub containers: Vec<(String, ContainerFacts)>,
    /// Each node with a Sentinel that is replaced together with it.
    pub sidecar_sentinels: Vec<(String, String)>,
    /// The Sentinels that a controller of their own replaces.
    pub rolled_sentinels: Vec<String>,
}

impl DrillParameters<'_> {
    pub(super) fn container_of(&self, process: &str) -> Option<&ContainerFacts> {
        let (_, facts) = self.containers.iter().find(|(name, _)| name == process)?;
        Some(facts)
    }
}

/// The timeline of a drill.
pub struct DrillTimeline {
    pub script: FailoverScript,
    pub steps: Vec<StepSpec>,
    /// The second by which the last step has ended.
    pub ends_at: u64,
    /// The seconds that servers and clients then need to recover.
    pub recovery: u64,
    /// Whether the steps move [`SERVICE`], at which the clients must start.
    pub moves_service: bool,
}

/// Returns the whole seconds that cover `span`.
pub fn seconds(span: Duration) -> u64 {
    span.as_nanos().div_ceil(1_000_000_000)
}

/// Refuses a drill that a managed service does not have, before it asks for further inputs.
pub(crate) fn check_platform(
    platform: Option<ManagedService>,
    mode: DeploymentMode,
    drill: FailoverKind,
) -> Result<(), DrillError> {
    let is_cluster = mode == DeploymentMode::Cluster;
    match platform.and_then(|platform| drill.misfit_on(platform, is_cluster)) {
        Some(why) => Err(DrillError::DoesNotFit(drill, why)),
        None => Ok(()),
    }
}

/// Puts the servers and clients of a scenario on a managed service. Returns the number of ages that
/// the clients' cached DNS record can have, of which `position` selects one.
pub(crate) fn move_to_platform(
    scenario: &mut ScenarioDraft,
    platform: ManagedService,
    position: usize,
) -> usize {
    /// The seconds for which the clients have had the record when the fault begins.
    const RECORD_AGES: [u64; 3] = [2, 6, START];

    move_to_service(scenario, platform, SERVICE);
    if !scenario.has_dns_records() {
        return 1;
    }

    // A client that renews the record just before the failover ends waits for another TTL.
    let arrival = Duration::secs(START - RECORD_AGES[position % RECORD_AGES.len()]);
    scenario.edit_client_groups(|group| group.set_arrival(arrival));
    RECORD_AGES.len()
}

/// Returns the steps of `drill` for the servers of `plan`.
pub fn timeline(
    drill: FailoverKind,
    plan: &Plan,
    parameters: &DrillParameters<'_>,
) -> Result<DrillTimeline, DrillError> {
    let primary = NodeId(0);
    let replica = successor_among(plan, replicas_of(plan, primary));
    let node = &plan.nodes[usize::from(primary.0)];
    let name = plan.node_name(primary);
    // An endpoint is the DNS name through which a managed service leads clients to the primary.
    let endpoint_time = endpoint_failover_time(plan);
    let has_endpoint = endpoint_time.is_some();
    // The seconds within which the primary is replaced, or 0 if nothing replaces it.
    let failover = endpoint_time.or(failover_time(plan)).map_or(0, seconds);

    let container = parameters.container_of(name);
    let companions = parameters
        .containers
        .iter()
        .filter(|(_, other)| container.is_some_and(|facts| ends_with(other, facts)));

    // Without an automatic failover or a proxy, the clients follow a name that the drill moves.
    let is_hand_over = drill.properties().is_hand_over;
    let moves_service =
        is_hand_over && failover == 0 && plan.names.is_empty() && !parameters.has_pinned_service;
    let zone = plan.document.nodes[usize::from(primary.0)].zone.as_deref();
    let (rollout, rollout_seconds) = rollout::of_deployment(plan, drill, parameters);

    // A managed service builds a new replica, which takes longer than a drill.
    let returns = !has_endpoint || replica.is_none();
    let site = FailoverSite {
        plan,
        version: plan.version,
        primary: name,
        replica: replica.map(|id| (id, plan.node_name(id))),
        companions: companions.map(|(process, _)| &**process).collect(),
        zone: zone.or(Some(ZONES[0])),
        has_one_host: parameters.has_one_host,
        fault_length: Duration::secs(failover + OVERRUN),
        downtime: returns.then_some(Duration::secs(failover + OVERRUN)),
        restart_policy: match container.map(|facts| facts.restart) {
            Some(RestartPolicy::ByHand) if parameters.options.adds_restart_policy => {
                RestartPolicy::AT_ONCE
            }
            stated => stated.unwrap_or_default(),
        },
        name: (moves_service || has_endpoint).then_some(SERVICE),
        has_operator: has_endpoint,
        rollout,
    };

    let is_planned = is_hand_over && drill.properties().follows_runbook;
    let kind = if is_planned && has_endpoint && parameters.deployment.keeps_writers_connected {
        FailoverKind::PlannedReadonly
    } else {
        drill
    };
    let script = site
        .script_as_configured(kind)
        .map_err(|why| DrillError::DoesNotFit(drill, why))?;

    let at = |second, action| StepSpec {
        at: Some(Duration::secs(second)),
        action,
        ..StepSpec::default()
    };
    let mut steps = Vec::new();
    // Sentinels that are down in the deployment go down before the drill starts.
    for index in running_sentinels(plan, parameters)..plan.sentinels().count() {
        let node = format!("sentinel/{index}");
        steps.push(at(1, Some(ActionSpec::HostDown { node, lasts: None })));
    }
    steps.extend(script.timeline(&at(START, None)));

    // The faults take `length` seconds, and the servers begin to recover `delay` seconds later.
    let config = &node.config;
    let (length, delay) = if is_planned && !has_endpoint {
        (7, 0)
    } else if drill.is_rolling() {
        // A primary may wait for its replicas before it exits, or hand over first.
        (
            rollout_seconds + seconds(config.shutdown_timeout) + OVERRUN,
            0,
        )
    } else if drill.stops() == StoppedProcesses::All {
        let shutdown = seconds(config.shutdown_timeout + config.snapshot_save);
        (
            shutdown + rollout_seconds + startup_seconds(node) + 2,
            failover,
        )
    } else {
        let lengths = steps
            .iter_mut()
            .filter_map(|step| step.action.as_mut()?.length_mut().copied());
        (
            seconds(lengths.fold(site.fault_length.max(script.duration), Duration::max)),
            startup_seconds(node),
        )
    };

    // A client may send a request to a failed node until that node is replaced.
    let last_failure = if drill.stops().is_replacement() {
        length
    } else if is_planned && !has_endpoint {
        0
    } else {
        failover
    };
    let client_recovery = (last_failure + longest_timeout(plan) + SPARE).saturating_sub(length);
    let server_recovery = delay + recovery_seconds(plan, node) + extra_seconds(plan, failover);

    Ok(DrillTimeline {
        script,
        steps,
        ends_at: START + length,
        recovery: client_recovery.max(server_recovery),
        moves_service,
    })
}

/// Returns the most seconds after which a client gives up on a command. A load that ends earlier
/// would show that client as one that never recovers.
fn longest_timeout(plan: &Plan) -> u64 {
    let timeouts = plan
        .groups
        .iter()
        .filter_map(|group| group.policy.command_timeout);
    timeouts.max().map_or(0, seconds)
}

pub(crate) fn running_sentinels(plan: &Plan, parameters: &DrillParameters<'_>) -> usize {
    plan.sentinels()
        .count()
        .saturating_sub(parameters.deployment.service.sentinels_down)
}

/// Returns the seconds from a restart until the node has loaded its data.
pub(crate) fn startup_seconds(node: &NodePlan) -> u64 {
    seconds(node.config.boot + node.config.dataset_load)
}

/// Returns the seconds for a full resync, including two runs of `replicationCron`.
pub(crate) fn resync_seconds(node: &NodePlan) -> u64 {
    let config = &node.config;
    seconds(config.repl_diskless_sync_delay + config.snapshot_save + config.snapshot_load) + 2
}

/// Returns the seconds in which a former primary becomes a replica, with some to spare for clients.
fn recovery_seconds(plan: &Plan, node: &NodePlan) -> u64 {
    plan.sentinel.as_ref().map_or(0, |_| seconds(DEMOTION_TIME)) + resync_seconds(node) + SPARE
}

/// Returns whether `process` runs in the background of the container that `main` keeps alive.
fn ends_with(process: &ContainerFacts, main: &ContainerFacts) -> bool {
    let is_same_container = main.host == process.host && main.container == process.container;
    is_same_container && !main.is_background && process.is_background
}

/// Returns the further seconds that a slow proxy needs, and a primary that restarts as a replica.
/// `failover` is the seconds of an ordinary failover.
fn extra_seconds(plan: &Plan, failover: u64) -> u64 {
    /// Sentinel allows a primary that reports the role of a replica two more `INFO` periods
    /// (`sentinelCheckSubjectivelyDown`, 8.0.1, sentinel.c).
    const WRONG_ROLE_SECONDS: u64 = 20;

    let rise_times = plan
        .proxies
        .iter()
        .map(|(_, check)| seconds(check.every.times(check.rise.into())));
    let mut extra = rise_times.max().unwrap_or(0).saturating_sub(SPARE);

    if matches!(plan.restart_roles.get(&NodeId(0)), Some(Some(_))) {
        extra += failover + WRONG_ROLE_SECONDS;
    }
    extra
}
