//! The clients of the scenario that `init` writes: their library, number and request rate.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use itertools::Itertools;
use rebound_sim::client::{ClientLibraryPreset, PRESETS, preset};
use rebound_sim::scenario::draft::ClientGroupDraft;
use rebound_sim::scenario::{hint, quoted, removed_library};
use rebound_trial::observation::PROBE_THINK;
use serde_json::{Value, json};

use crate::deployment::ImportedDeployment;
use crate::library::{ReportedLibrary, VersionCoverage};
use crate::notes::ImportNotes;
use crate::options::{DeploymentMode, ImportOptions, MAX_CLIENTS};
use crate::variation::{AssumedSubject, Variation};

pub(crate) const PROMPT_SENTINEL_PRESET: &str = "sentinel-aware";
const DEFAULT_CLIENTS: u32 = 50;

/// The most commands in a run. Each takes four or five events, so a run takes well under a second,
/// and a comparison of many variants under a minute.
const MAX_COMMANDS: u64 = 250_000;

/// The same if no input gives the rate. A table has about 50 runs, and its probes time the outages.
const MAX_ASSUMED_COMMANDS: u64 = 25_000;
/// The longest think time that this lower limit may cause, in milliseconds.
const MAX_ASSUMED_THINK: u64 = 500;

/// The factor by which a light load has fewer clients and commands than the usual assumed one.
const LIGHT_LOAD_FACTOR: u32 = 10;

/// Sentinels, replicas and exporters alone cause a few commands per second.
const IDLE_RATE: u64 = 20;

/// Presets whose library has another common constructor, which `CLIENT LIST` does not reveal: the
/// preset, its constructor, the other one, and the preset of that.
const CONSTRUCTORS: [[&str; 4]; 5] = [
    ["valkey-py", "Valkey()", "from_url()", "valkey-py-from-url"],
    ["redis-py", "Redis()", "from_url()", "redis-py-from-url"],
    ["redis-py-7", "Redis()", "from_url()", "redis-py-5"],
    [
        "lettuce-sentinel",
        "connect()",
        "MasterReplica",
        "lettuce-master-replica",
    ],
    [
        "lettuce-6-sentinel",
        "connect()",
        "MasterReplica",
        "lettuce-master-replica",
    ],
];

/// Returns a group of clients for each library, the largest first, without their pace.
pub fn groups(
    deployment: &ImportedDeployment,
    mode: DeploymentMode,
    options: &ImportOptions,
    notes: &mut ImportNotes,
) -> Result<Vec<ClientGroupDraft>, String> {
    let mut counts = BTreeMap::<&str, u32>::new();
    for (reported, count) in connections(deployment, options, notes) {
        let preset = match &options.client {
            Some(library) => preset_for(library, mode)?,
            None => infer_preset(&reported, deployment, mode, notes)?,
        };
        note_limits(preset, notes);

        let sum = counts.entry(preset.name).or_default();
        *sum = sum.saturating_add(count);
    }

    // Each library also gets two probes: a writer and a reader that measure outages.
    let most = u64::from(MAX_CLIENTS) - 2 * counts.len() as u64;
    let total: u64 = counts.values().copied().map(u64::from).sum();
    let wanted = options.clients.map_or(total, u64::from).min(most);

    // The libraries share the wanted number in their observed proportions.
    let mut left = wanted;
    let mut groups = Vec::new();
    for (policy, count) in counts
        .into_iter()
        .sorted_by_key(|(_, count)| Reverse(*count))
    {
        let count = (u64::from(count) * wanted).div_ceil(total).min(left);
        let name = if groups.is_empty() {
            "app".to_owned()
        } else {
            format!("app-{}", groups.len() + 1)
        };
        if count > 0 {
            let mut group = ClientGroupDraft::new(&name);
            group.set_count(count);
            group.set_library(policy.into());
            groups.push(group);
        }
        left -= count;
    }
    Ok(groups)
}

/// A library that follows redirects would bypass a proxy, or the endpoint of a managed service.
fn default_library(deployment: &ImportedDeployment, mode: DeploymentMode) -> &'static str {
    if deployment.proxy.is_some() || deployment.platform.is_some() {
        "go-redis"
    } else if mode == DeploymentMode::Standalone {
        "valkey-go-redirect"
    } else {
        "valkey-go"
    }
}

/// Returns the preset for clients that report `library`, and notes how far it can be trusted.
///
/// Libraries, and releases of one library, differ in whether they recover at all. A stand-in for one
/// that the replies name must therefore not pass a drill.
fn infer_preset(
    library: &ReportedLibrary,
    deployment: &ImportedDeployment,
    mode: DeploymentMode,
    notes: &mut ImportNotes,
) -> Result<&'static ClientLibraryPreset, String> {
    let uncovered = |stand_in: &str| {
        format!(
            "No model covers {library} in {mode} mode, so the drill uses {stand_in}. Choose a library \
             with --client, or run your program with `rebound test`."
        )
    };

    let Some((preset, coverage)) = library.nearest_preset(mode) else {
        let guess = default_library(deployment, mode);
        if !library.name.is_empty() {
            notes.unknown(uncovered(guess));
        }
        notes.assume_within(
            AssumedSubject::Library,
            [guess, "ioredis"].map(Variation::Library),
            format!("The clients use {guess} (--client)."),
        );
        return preset_for(guess, mode);
    };

    match coverage {
        VersionCoverage::Covered => notes.assume(format!(
            "{library} has its default settings, as in the modelled {} (--client).",
            preset.name
        )),
        VersionCoverage::Unreported => notes.assume(format!(
            "{library} reports no version, and has the defaults of {} (--client).",
            preset.release.unwrap_or(preset.name)
        )),
        VersionCoverage::Uncovered => notes.unknown(uncovered(preset.name)),
    }
    Ok(preset)
}

/// Notes the ways in which the application's client may differ from `preset`.
fn note_limits(preset: &ClientLibraryPreset, notes: &mut ImportNotes) {
    if preset.lacks_comparison() {
        notes.assume(format!(
            "The modelled {} follows its library's source, but was never compared with the running library.",
            preset.name
        ));
    }

    // Only go-redis has this breaker, and it sizes its pool by the application's processors.
    if let Some(breaker) = preset.policy().dial_breaker {
        notes.assume(format!(
            "The pool of {} has {} connections, its default for two processors (--set \
             dial_breaker.failures=N).",
            preset.name, breaker.failures
        ));
    }

    for [name, assumed, other, other_preset] in CONSTRUCTORS {
        if name == preset.name {
            notes.assume(format!(
                "The clients use {assumed}, and not {other} (--client {other_preset})."
            ));
        }
    }
}

/// Returns the policy of the probes of a group whose `policy` is only assumed. They retry promptly, so
/// that `run` shows the deployment's own outage beside that of the library.
fn prompt_policy(policy: &Value, deployment: &ImportedDeployment) -> Option<Value> {
    let name = policy.as_str()?;
    let mode = DeploymentMode::of_preset(preset(name)?);

    let mut reported = deployment
        .client_lists
        .iter()
        .flat_map(|list| list.libraries.keys())
        .filter_map(|library| library.nearest_preset(mode));
    // The library is a guess if it is the default one, and no `CLIENT LIST` reports it.
    let is_default = preset_for(default_library(deployment, mode), mode)
        .ok()?
        .name
        == name;
    if !is_default || reported.any(|(preset, _)| preset.name == name) {
        return None;
    }

    let mut prompt = match mode {
        DeploymentMode::Standalone if deployment.proxy.is_some() => {
            json!({"preset": "no-capa", "on_readonly": "leave"})
        }
        DeploymentMode::Standalone => json!({"preset": "warm", "on_readonly": "leave"}),
        DeploymentMode::Sentinel => {
            json!({"preset": PROMPT_SENTINEL_PRESET, "sentinel": {"on_switch": "0s"}})
        }
        // It dials every node, so a shorter wait would be a connection storm.
        DeploymentMode::Cluster => {
            json!({"preset": "warm-cluster", "dial_backoff": {"low": "250ms", "base": "250ms", "high": "250ms"}})
        }
    };

    for timeout in ["command_timeout", "dial_timeout"] {
        prompt[timeout] = "500ms".into();
    }
    Some(prompt)
}

/// Returns the number of clients by the library that they report.
fn connections(
    deployment: &ImportedDeployment,
    options: &ImportOptions,
    notes: &mut ImportNotes,
) -> BTreeMap<ReportedLibrary, u32> {
    let mut counts = BTreeMap::<ReportedLibrary, u32>::new();
    // A client connects to many nodes, so the lists do not add up.
    for (library, count) in deployment
        .client_lists
        .iter()
        .flat_map(|list| &list.libraries)
    {
        let most = counts.entry(library.clone()).or_default();
        *most = (*most).max(*count).min(MAX_CLIENTS);
    }
    if !counts.is_empty() {
        return counts;
    }

    // Without `CLIENT LIST`, `INFO` may give the number. One connection is that command's own.
    let infos = deployment.server_infos.iter();
    let connected = infos
        .filter_map(|info| info.number("connected_clients"))
        .max();
    let (count, origin) = match connected {
        Some(count) if count > 1 && deployment.client_lists.is_empty() => {
            (count.min(MAX_CLIENTS.into()) as u32, ", as INFO reports")
        }
        _ if options.has_light_load => (DEFAULT_CLIENTS / LIGHT_LOAD_FACTOR, ""),
        _ => (DEFAULT_CLIENTS, ""),
    };
    if options.clients.is_none() {
        notes.assume(format!("There are {count} clients{origin} (--clients)."));
    }
    counts.insert(ReportedLibrary::default(), count);
    counts
}

/// Gives the groups the observed rate, as far as a run of `seconds` stays short.
pub(crate) fn add_pace(
    groups: &mut [ClientGroupDraft],
    deployment: &ImportedDeployment,
    options: &ImportOptions,
    seconds: u64,
    notes: &mut ImportNotes,
) {
    let clients: u64 = groups.iter().filter_map(ClientGroupDraft::count).sum();

    // A replica also counts the commands of its primary.
    let primaries = deployment
        .server_infos
        .iter()
        .filter(|info| info.get("role") != Some("slave"));
    let rate = primaries
        .filter_map(|info| info.number("instantaneous_ops_per_sec"))
        .filter(|rate| *rate > IDLE_RATE)
        .reduce(u64::saturating_add);

    let (think, text) = if let Some(rate) = rate {
        let kept = rate.min(MAX_COMMANDS / seconds);
        let text = if kept < rate {
            format!(
                "The clients send {kept} of the {rate} commands per second that INFO reports, which \
                 keeps a run short. Your counts of errors and lost writes are that much higher"
            )
        } else {
            format!("Half of the {rate} commands per second that INFO reports are writes")
        };
        // A client waits between its commands, so the total rate is `clients` / think time.
        let think_micros = (clients * 1_000_000 / kept).min(seconds * 1_000_000);
        (format!("{think_micros}us"), text)
    } else {
        let think = format!("{}ms", think_millis(clients, seconds, options));
        let text = format!(
            "Each client waits about {think} between commands, which keeps a run short. Counts of \
             errors and lost writes grow with your real rate"
        );
        (think, text)
    };

    for group in groups.iter_mut().filter(|group| !group.has_pace()) {
        group.set_think_time(&think);
        notes.assume(format!("{text} (--set pace.closed.think=DURATION)."));
    }
}

/// Returns a writer and a reader with the library of `group`. A client that hangs in a read sends no
/// write, and a slow one may miss an outage, so these two add to what the group shows.
pub(crate) fn probes(
    group: &ClientGroupDraft,
    deployment: &ImportedDeployment,
    options: &ImportOptions,
) -> [ClientGroupDraft; 2] {
    let policy = match prompt_policy(group.library(), deployment) {
        Some(prompt) if options.client.is_none() => prompt,
        _ => group.library().clone(),
    };

    [("writer", "set"), ("reader", "get")].map(|(role, command)| {
        let mut probe = group.clone();
        probe.set_name(&format!("{}-{role}", group.name()));
        probe.set_count(1);
        probe.set_library(policy.clone());
        probe.set_only_command(command);
        probe.set_think_time(PROBE_THINK);
        probe
    })
}

/// Returns the preset that `library` has in `mode`.
fn preset_for(library: &str, mode: DeploymentMode) -> Result<&'static ClientLibraryPreset, String> {
    if let Some(message) = removed_library(library) {
        return Err(format!("--client: {message}"));
    }

    let mut names = vec![library];
    if let Some(named) = preset(library) {
        names.push(named.name);
        names.extend(named.aliases);
        // Only a standalone client has an option for redirects.
        names.extend(named.name.strip_suffix("-redirect"));
    }

    // A preset for Sentinel or a cluster has the mode in its name. A recipe is a library with
    // the settings that Rebound recommends.
    for name in names {
        let in_mode = match name.strip_suffix("-recipe") {
            Some(base) => format!("{base}-{mode}-recipe"),
            None => format!("{name}-{mode}"),
        };
        let mut presets = [name, &in_mode].into_iter().filter_map(preset);
        if let Some(found) = presets.find(|preset| DeploymentMode::of_preset(preset) == mode) {
            return Ok(found);
        }
    }

    let suffix = format!("-{mode}");
    let fitting = PRESETS
        .iter()
        .filter(|preset| DeploymentMode::of_preset(preset) == mode);
    let libraries: Vec<&str> = fitting
        .map(|preset| preset.name.trim_end_matches(&suffix))
        .collect();
    Err(format!(
        "--client: {} is not modelled for a {mode} deployment{}; `rebound libraries` lists those that are",
        quoted(library),
        hint("libraries", library, &libraries)
    ))
}

/// Returns the shortest round think time, in milliseconds, with which `clients` issue at most
/// [`MAX_ASSUMED_COMMANDS`] in `seconds`. Many clients may issue up to [`MAX_COMMANDS`].
fn think_millis(clients: u64, seconds: u64, options: &ImportOptions) -> u64 {
    let mut commands = MAX_ASSUMED_COMMANDS;
    if options.has_light_load {
        commands /= u64::from(LIGHT_LOAD_FACTOR);
    }

    let client_millis = clients * seconds * 1_000;
    let light = (client_millis / commands).min(MAX_ASSUMED_THINK);
    let least = light.max(client_millis / MAX_COMMANDS);
    let mut round = (1..9).flat_map(|power| [1, 2, 5].map(|digit| digit * 10_u64.pow(power)));
    round.find(|millis| *millis >= least).unwrap_or(least)
}
