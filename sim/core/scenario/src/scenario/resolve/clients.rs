//! Validation of client groups: seed addresses, policies and workloads.

use super::names::ScenarioNameTable;
use super::nodes::first_primary;
use super::{FieldError, Result, check};
use crate::scenario::ClusterPlan;
use crate::scenario::format::ScenarioFile;
use crate::scenario::plan::{ClientGroup, NodePlan, number_clients};
use crate::scenario::string_or_object::{ClientPolicySpec, NameList};
use rebound_client::{ClientSpec, PRESETS, Policy, Workload, WorkloadPace, check_in_cluster};
use rebound_engine::{Duration, RunLimits, Time};
use rebound_server::text::no_such;
use rebound_server::valkey::AddressBook;
use rebound_server::valkey::codec::KEYS;

/// The library of a group that names none, and that asks neither Sentinels nor a cluster.
pub(in crate::scenario) const STANDALONE_PRESET: &str = "valkey-go-redirect";

const MAX_CLIENTS: u64 = 100_000;
/// The maximum number of pending commands, and of connections, of all clients together.
const MAX_OPEN: u64 = 10_000_000;
/// The maximum weight of a command in a mix.
const MAX_WEIGHT: u64 = 1_000_000;

/// Resolves the client groups. The limits on clients, open commands, connections and keys apply to
/// the sum of all groups, and an error names the group that exceeds one.
pub fn groups(
    scenario: &ScenarioFile,
    nodes: &[NodePlan],
    names: &ScenarioNameTable<'_>,
    limits: &RunLimits,
    cluster: Option<&ClusterPlan>,
) -> Result<Vec<ClientGroup>> {
    let mut groups: Vec<ClientGroup> = Vec::new();
    let mut clients = 0_u64;
    let mut commands = 0_u64;
    let mut connections = 0_u64;
    let mut keys = 0_u64;

    for index in 0..scenario.clients.len() {
        let path = format!("clients[{index}]");
        let resolved = resolve_group(scenario, index, nodes, names, limits, cluster)?;

        let count = u64::from(resolved.count);
        let workload = &resolved.workload;
        clients += count;
        commands = commands.saturating_add(count.saturating_mul(workload.open_commands()));
        let per_client = u64::from(workload.connections) * nodes.len() as u64;
        connections = connections.saturating_add(count * per_client);
        let owners = if workload.own_keys { count } else { 1 };
        keys = keys.saturating_add(owners * u64::from(workload.keys));
        for (what, number, most) in [
            ("clients", clients, MAX_CLIENTS),
            ("commands open at once", commands, MAX_OPEN),
            ("connections", connections, MAX_OPEN),
            ("keys", keys, KEYS.into()),
        ] {
            if number > most {
                bail!(
                    &path,
                    "{number} {what} with this group: expected {most} at most in all groups"
                );
            }
        }

        // The policy and the workload must suit each other, and the cluster if there is one.
        let policy = &resolved.policy;
        ClientSpec::new(policy.clone(), workload.clone(), nodes.len() as u16)
            .map_err(|message| FieldError::new(&path, message))?;
        if let Some(cluster) = cluster {
            check_in_cluster(policy, workload, cluster.keys_per_tag)
                .map_err(|message| FieldError::new(&path, message))?;
        }
        groups.push(resolved);
    }

    number_clients(&mut groups);
    Ok(groups)
}

/// Resolves one client group. By default it has one client, which connects to the first primary
/// within the first 100 ms.
fn resolve_group(
    scenario: &ScenarioFile,
    index: usize,
    nodes: &[NodePlan],
    names: &ScenarioNameTable<'_>,
    limits: &RunLimits,
    cluster: Option<&ClusterPlan>,
) -> Result<ClientGroup> {
    let path = format!("clients[{index}]");
    let group = &scenario.clients[index];
    let count = group.count.unwrap_or(1);
    check::between(format!("{path}.count"), count, 1, MAX_CLIENTS)?;

    let default = ClientPolicySpec {
        preset: default_preset(scenario, &group.name).to_owned(),
        overrides: serde_json::Map::new(),
    };
    let library = group.library.as_ref().unwrap_or(&default);
    let mut policy = resolve_policy(&format!("{path}.library"), library, cluster, names)?;
    if let Some(readonly) = group.readonly {
        policy.readonly = readonly;
    }
    check_workload(&format!("{path}.workload"), &group.workload)?;

    let (from, to) = match &group.arrive {
        Some(arrival) => (arrival.from, arrival.to),
        None => (
            Duration::ZERO,
            Duration::millis(100).min(limits.load_until.since(Time::ZERO)),
        ),
    };
    check::ordered(format!("{path}.arrive"), from, to)?;
    let from = Time::ZERO + from;
    let to = Time::ZERO + to;
    if to > limits.load_until {
        bail!(
            format!("{path}.arrive"),
            "clients start at {to}, after phases.load_until ({}), when no new commands are issued",
            limits.load_until
        );
    }

    let asks_sentinels = policy.sentinel.is_some();
    let start = match &group.start {
        Some(written) => names.starts(&format!("{path}.start"), written, asks_sentinels)?,
        None => vec![AddressBook::of(first_primary(nodes))],
    };
    Ok(ClientGroup {
        name: group.name.clone(),
        first_client: 0,
        count,
        start,
        arrive: (from, to),
        policy,
        workload: group.workload.clone(),
    })
}

/// Returns the preset that the group with this name has without a `library`. A group that starts at an
/// entry of `names` leaves it to that name to follow the Sentinels.
pub fn default_preset(scenario: &ScenarioFile, group: &str) -> &'static str {
    let group = scenario.clients.iter().find(|entry| entry.name == group);
    let start = group.and_then(|group| group.start.as_ref());
    let is_name = |host: &String| scenario.names.iter().any(|entry| entry.name == *host);
    let starts_at_name = start.is_some_and(|start| match start {
        NameList::One(host) => is_name(host),
        NameList::Several(hosts) => hosts.iter().any(is_name),
    });

    if scenario.cluster.is_some() {
        "valkey-go-cluster"
    } else if scenario.sentinel.is_some() && !starts_at_name {
        "valkey-go-sentinel"
    } else {
        STANDALONE_PRESET
    }
}

/// Returns the chosen preset with the scenario's changes applied.
fn resolve_policy(
    path: &str,
    choice: &ClientPolicySpec,
    cluster: Option<&ClusterPlan>,
    names: &ScenarioNameTable<'_>,
) -> Result<Policy> {
    let Some(preset) = rebound_client::preset(&choice.preset) else {
        let names: Vec<&str> = PRESETS.iter().map(|preset| preset.name).collect();
        return Err(FieldError::new(
            path,
            no_such("library", "libraries", &choice.preset, &names)
                + "; `rebound libraries` lists them",
        ));
    };
    let policy: Policy = check::with_changes(path, &preset.policy(), &choice.overrides)?;

    check_policy_mode(path, &choice.preset, &policy, cluster.is_some())?;
    if policy.sentinel.is_some() && !names.has_sentinels() {
        bail!(
            path,
            "\"{}\" needs Sentinels, but there are none: expected another library, or \"sentinel\": {{}} in the scenario",
            choice.preset
        );
    }

    for (field, span) in [
        ("dial_timeout", Some(policy.dial_timeout)),
        ("command_timeout", policy.command_timeout),
        ("unsent_timeout", policy.unsent_timeout),
    ] {
        if span == Some(Duration::ZERO) {
            bail!(
                format!("{path}.{field}"),
                "0 is too short: everything would fail at once"
            );
        }
    }
    if let Some(Err(why)) = policy.keepalive.map(|keepalive| keepalive.check()) {
        return Err(FieldError::new(format!("{path}.keepalive"), why));
    }
    if policy.refresh == Some(Duration::ZERO) {
        bail!(
            format!("{path}.refresh"),
            "0 is too short: expected an interval, or null for never"
        );
    }
    Ok(policy)
}

/// Requires a cluster policy for a cluster, and a standalone policy otherwise.
fn check_policy_mode(path: &str, preset: &str, policy: &Policy, cluster: bool) -> Result<()> {
    let message = match (policy.cluster.is_some(), cluster) {
        (true, true) | (false, false) => return Ok(()),
        (false, true) => {
            let own = PRESETS.iter().filter(|p| p.policy().cluster.is_some());
            let names: Vec<String> = own.map(|p| format!("\"{}\"", p.name)).collect();
            format!(
                "\"{preset}\" does not support clusters, but these servers are one: expected one of {}",
                names.join(", ")
            )
        }
        (true, false) => format!(
            "\"{preset}\" is for clusters, but these servers are not one: expected another library, or \"cluster\": {{}} in the scenario"
        ),
    };
    Err(FieldError::new(path, message))
}

/// Checks that each number of a workload is within its limits.
fn check_workload(path: &str, workload: &Workload) -> Result<()> {
    let field_path = |field: &str| format!("{path}.{field}");
    match workload.pace {
        WorkloadPace::Closed { workers, think } => {
            check::between(
                field_path("pace.closed.workers"),
                workers,
                1,
                u16::MAX.into(),
            )?;
            check::not_longer_than_a_run(field_path("pace.closed.think"), think)?;
        }
        WorkloadPace::Open { every, max_open } => {
            check::require_positive(field_path("pace.open.every"), every)?;
            check::between(
                field_path("pace.open.max_open"),
                max_open,
                1,
                u16::MAX.into(),
            )?;
        }
    }

    let mut total_weight = 0;
    for (command, weight) in workload.mix.shares() {
        check::between(field_path(&format!("mix.{command}")), weight, 0, MAX_WEIGHT)?;
        total_weight += u64::from(weight);
    }
    if total_weight == 0 {
        let message = "every command has frequency 0: expected at least one above 0";
        return Err(FieldError::new(field_path("mix"), message));
    }

    check::between(field_path("keys"), workload.keys, 1, KEYS.into())?;
    // An `MGET` reads consecutive keys, so the workload must have that many.
    let max_mget_keys = if workload.mix.mget > 0 {
        u64::from(workload.keys).min(255)
    } else {
        255
    };
    check::between(
        field_path("mget_keys"),
        workload.mget_keys,
        1,
        max_mget_keys,
    )?;
    check::between(
        field_path("transaction_size"),
        workload.transaction_size,
        1,
        255,
    )?;
    check::between(
        field_path("pipeline"),
        workload.pipeline,
        1,
        u16::MAX.into(),
    )?;
    check::between(field_path("connections"), workload.connections, 1, 1_000)?;
    check::not_longer_than_a_run(field_path("blpop_timeout"), workload.blpop_timeout)
}
