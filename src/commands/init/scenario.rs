//! Assembly of the scenario that `init` writes.
//!
//! The servers and clients are loaded as a scenario of their own first. The drill and the phases
//! then follow from that plan, with all defaults and overrides applied.

use rebound_sim::scenario::{Plan, escape, parse, truncate};
use rebound_sim::valkey::{behaviour_named, canonical_version};
use serde_json::{Map, Value, json};

use super::clients;
use super::deployment::ImportedDeployment;
use super::drill::{self, DrillTimeline, SERVICE, seconds};
use super::info::InfoOutput;
use super::options::{Arguments, DeploymentMode, FailoverDrill};
use super::settings::ImportedSettings;
use super::topology::{self, ImportedNode};

/// The assumed speed at which a server saves or loads its data, in bytes per millisecond.
const DISK_RATE: u64 = 100_000;
/// The assumed time from a pod's exit until its replacement listens.
const POD_START: &str = "10s";
/// The longest run that a scenario allows, in seconds.
const LONGEST_RUN: u64 = 3_600;

/// Returns a valid scenario in canonical form.
pub fn build(
    deployment: &ImportedDeployment,
    arguments: &Arguments,
    assumptions: &mut Vec<String>,
) -> Result<Value, String> {
    let drill = arguments.drill();
    let mode = deployment.mode(arguments, assumptions)?;
    let (version, upgrade_to) = running_and_upgrade_versions(deployment, arguments, assumptions)?;
    let stem = arguments.out.as_ref().and_then(|path| path.file_stem());
    let name = stem.map_or(drill.to_string(), |it| escape(&it.to_string_lossy()));
    let mut document = json!({
        "name": truncate(&name, 90),
        "source": format!("rebound init --drill {drill}"),
        "behaviour": version,
    });
    add_servers(&mut document, deployment, mode, arguments, assumptions)?;
    if mode == DeploymentMode::Sentinel {
        document["sentinel"] = sentinels_json(deployment, &version, arguments, assumptions);
    }
    add_machine_times(&mut document, deployment, drill, arguments, assumptions);
    let mut group = clients::group(deployment, mode, arguments, assumptions)?;
    if mode == DeploymentMode::Cluster {
        let nodes = document["nodes"].as_array().into_iter().flatten();
        let primaries = nodes.filter(|node| node["replica_of"].is_null());
        group["start"] = primaries.map(|node| node["name"].clone()).collect();
    }
    document["clients"] = json!([group]);
    let plan = arguments.overrides.apply(&load(&document)?);
    let plan = plan.map_err(|failure| failure.message)?;
    let mut document = Value::clone(&plan.written);
    let timeline = drill::timeline(drill, &plan, upgrade_to.as_deref())?;
    add_drill(&mut document, &plan, timeline, assumptions);
    Ok(Value::clone(&load(&document)?.written))
}

fn load(document: &Value) -> Result<Plan, String> {
    parse(&document.to_string(), "the scenario").map_err(|error| {
        format!(
            "the files give no valid scenario: {}: {}",
            error.path, error.message
        )
    })
}

/// Returns the plain name of a version that the model has.
fn version(text: &str) -> Result<String, String> {
    behaviour_named(text)?;
    Ok(canonical_version(text).unwrap_or_else(|| text.to_owned()))
}

/// Returns the version that the servers run, and the one that an upgrade installs.
fn running_and_upgrade_versions(
    deployment: &ImportedDeployment,
    arguments: &Arguments,
    assumptions: &mut Vec<String>,
) -> Result<(String, Option<String>), String> {
    let is_upgrade = arguments.drill() == FailoverDrill::RollingUpgrade;
    let mut infos = deployment
        .server_infos
        .iter()
        .chain(&deployment.sentinel_infos);
    let from = match (&arguments.from, infos.find_map(InfoOutput::version)) {
        (Some(text), _) => version(text).map_err(|why| format!("--from: {why}"))?,
        (None, Some(text)) => {
            version(&text).map_err(|why| format!("INFO: {why}; choose a version with --from"))?
        }
        (None, None) if is_upgrade => {
            return Err(
                "rolling-upgrade needs the version that the servers run: pass --from, or \
                        the output of INFO"
                    .to_owned(),
            );
        }
        (None, None) => {
            let latest = version("latest")?;
            assumptions.push(format!("The servers run Valkey {latest} (--from)."));
            latest
        }
    };
    if !is_upgrade {
        return match arguments.to {
            Some(_) => Err("--to applies only to --drill rolling-upgrade".to_owned()),
            None => Ok((from, None)),
        };
    }
    let to = version(arguments.to.as_deref().unwrap_or("latest"));
    let to = to.map_err(|why| format!("--to: {why}"))?;
    if to == from {
        return Err(format!(
            "the servers already run {to}: pass another version with --to, or --drill rolling-restart"
        ));
    }
    Ok((from, Some(to)))
}

fn add_servers(
    document: &mut Value,
    deployment: &ImportedDeployment,
    mode: DeploymentMode,
    arguments: &Arguments,
    assumptions: &mut Vec<String>,
) -> Result<(), String> {
    let replicas = arguments.replicas.map(usize::from);
    let mut nodes = if mode == DeploymentMode::Cluster {
        let nodes = topology::cluster(deployment, replicas, assumptions)?;
        document["cluster"] = json!({});
        if topology::leaves_slots_uncovered(&nodes) {
            document["cluster"]["uncovered"] = true.into();
            assumptions.push("Some slots have no owner, as in CLUSTER NODES.".to_owned());
        }
        nodes
    } else {
        topology::replicated(deployment, replicas, assumptions)
    };
    if deployment.primary.is_none() && deployment.replicas.is_empty() && !arguments.files.is_empty()
    {
        let text = "Settings that the files do not show have their defaults. Pass valkey.conf or \
                    the output of CONFIG GET * for yours.";
        assumptions.push(text.to_owned());
    }
    if deployment.replicas.is_empty() {
        authenticate_replicas(&mut nodes, assumptions);
    }
    document["nodes"] = nodes.iter().map(node_entry).collect();
    add_settings(document, "config", &nodes, |it| &it.config);
    add_settings(document, "server_config", &nodes, |it| &it.server_config);
    Ok(())
}

/// Gives replicas the password if only a primary's file is known. They could not exist without it.
fn authenticate_replicas(nodes: &mut [ImportedNode], assumptions: &mut Vec<String>) {
    let is_set = |name| nodes[0].settings.config.get(name) == Some(&Value::Bool(true));
    if !is_set("requirepass") || is_set("primaryauth") {
        return;
    }
    for replica in nodes.iter_mut().filter(|node| node.replica_of.is_some()) {
        (replica.settings.config).insert("primaryauth".to_owned(), true.into());
    }
    assumptions.push(
        "The files set requirepass but not masterauth. The replicas have it, but a former primary \
         cannot replicate (--set masterauth=yes)."
            .to_owned(),
    );
}

fn node_entry(node: &ImportedNode) -> Value {
    let mut entry = json!({"name": node.name});
    if let Some(primary) = &node.replica_of {
        entry["replica_of"] = json!(primary);
    }
    if let Some(slots) = &node.slots {
        let range = |(first, last): &(u16, u16)| format!("{first}-{last}");
        entry["slots"] = slots.iter().map(range).collect();
    }
    entry
}

/// Stores a setting in the scenario's `field` if all nodes share it, and otherwise in each node's.
fn add_settings(
    document: &mut Value,
    field: &str,
    nodes: &[ImportedNode],
    part: fn(&ImportedSettings) -> &Map<String, Value>,
) {
    for (index, node) in nodes.iter().enumerate() {
        for (name, value) in part(&node.settings) {
            let is_shared = nodes
                .iter()
                .all(|it| part(&it.settings).get(name) == Some(value));
            let section = if is_shared {
                &mut *document
            } else {
                &mut document["nodes"][index]
            };
            section[field][name] = value.clone();
        }
    }
}

fn sentinels_json(
    deployment: &ImportedDeployment,
    server_version: &str,
    arguments: &Arguments,
    assumptions: &mut Vec<String>,
) -> Value {
    let service = &deployment.service;
    let mut section = Value::Object(service.section.clone());
    let own = deployment
        .sentinel_infos
        .iter()
        .find_map(InfoOutput::version);
    let own = own.and_then(|text| version(&text).ok());
    // A remedy is not part of a Sentinel's version.
    section["version"] = json!(own.as_deref().or(server_version.split('+').next()));
    section["service"] = json!(service.name);
    let quorum = service.quorum.unwrap_or(1);
    let shown = service.sentinel_count.filter(|count| *count >= quorum);
    let count = shown.unwrap_or((quorum.saturating_mul(2) - 1).max(3));
    if shown.is_none() && !arguments.overrides_key("count") {
        assumptions.push(format!(
            "There are {count} Sentinels (--set sentinel:count=N)."
        ));
    }
    section["count"] = count.into();
    section["quorum"] = service.quorum.unwrap_or(count / 2 + 1).into();
    if !service.server_config.is_empty() {
        section["server_config"] = service.server_config.clone().into();
    }
    if matches!(
        arguments.drill(),
        FailoverDrill::RollingRestart | FailoverDrill::RollingUpgrade
    ) {
        assumptions.push("The Sentinels keep running, and keep their version.".to_owned());
    }
    section
}

/// Adds the times that depend on the machine and on the size of the dataset.
fn add_machine_times(
    document: &mut Value,
    deployment: &ImportedDeployment,
    drill: FailoverDrill,
    arguments: &Arguments,
    assumptions: &mut Vec<String>,
) {
    if matches!(
        drill,
        FailoverDrill::RollingRestart | FailoverDrill::RollingUpgrade
    ) && !arguments.overrides_key("boot")
    {
        document["config"]["boot"] = POD_START.into();
        assumptions.push(format!(
            "A stopped server listens again after {POD_START}, at the same address and with its \
             files (--set boot=DURATION)."
        ));
    }
    let infos = deployment.server_infos.iter();
    let bytes = infos.filter_map(|info| info.number("used_memory")).max();
    match bytes.filter(|bytes| bytes / DISK_RATE >= 100) {
        Some(bytes) => {
            let time = format!("{}ms", bytes / DISK_RATE);
            for name in ["dataset-load", "snapshot-save", "snapshot-load"] {
                document["config"][name] = json!(time);
            }
            assumptions.push(format!(
                "The {} MB that INFO reports are saved and loaded at {} MB/s (--set dataset-load, \
                 snapshot-save and snapshot-load).",
                bytes / 1_000_000,
                DISK_RATE / 1_000
            ));
        }
        None if arguments.overrides_key("dataset-load") => {}
        None => assumptions.push(
            "The dataset is small and loads at once. Pass the output of INFO for its size, or \
             --set dataset-load=DURATION."
                .to_owned(),
        ),
    }
}

/// Adds the steps, and the phases and pace that fit them.
fn add_drill(
    document: &mut Value,
    plan: &Plan,
    timeline: DrillTimeline,
    assumptions: &mut Vec<String>,
) {
    let group = &plan.groups[0];
    // A command that is open when the load ends may have to wait for its timeout.
    let settle = 30 + group.policy.command_timeout.map_or(30, seconds).min(120);
    let needed = timeline.ends_at + timeline.recovery;
    let load_until = needed.min(LONGEST_RUN - settle);
    if load_until < needed {
        let text = "The drill fits into an hour, the longest run. It may need more, and is then \
                    inconclusive.";
        assumptions.push(text.to_owned());
    }
    document["description"] = timeline.description.into();
    document["timeline"] = timeline.steps.into();
    document["phases"] = json!({
        "faults_until": format!("{}s", timeline.ends_at.min(load_until)),
        "load_until": format!("{load_until}s"),
        "settle_within": format!("{settle}s"),
    });
    if timeline.moves_service {
        document["names"] = json!([{"name": SERVICE, "leads_to": plan.nodes[0].name}]);
        document["clients"][0]["start"] = SERVICE.into();
    }
    let clients = u64::from(group.count);
    if document["clients"][0]["workload"]["pace"].is_null() {
        let think = format!("{}ms", clients::think_millis(clients, load_until));
        assumptions.push(format!(
            "Each client waits about {think} between commands, which keeps a run short. Counts of \
             errors and lost writes grow with your real rate (--set pace.closed.think=DURATION)."
        ));
        let pace = json!({"closed": {"workers": 1, "think": think}});
        document["clients"][0]["workload"]["pace"] = pace;
    }
}
