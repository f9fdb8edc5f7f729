//! The clients of the scenario that `init` writes: their library, number and request rate.

use rebound_sim::client::{PRESETS, preset};
use rebound_sim::scenario::{hint, quoted};
use serde_json::{Value, json};

use crate::deployment::ImportedDeployment;
use crate::notes::ImportNotes;
use crate::options::{DeploymentMode, ImportOptions, MAX_CLIENTS};

const DEFAULT_LIBRARY: &str = "valkey-go";
const DEFAULT_CLIENTS: u32 = 50;

/// The most commands in a run. Each takes four or five events, so a run takes well under a second,
/// and a comparison of many variants under a minute.
const MAX_COMMANDS: u64 = 250_000;

/// Returns the group of clients, without its pace.
pub fn group(
    deployment: &ImportedDeployment,
    mode: DeploymentMode,
    options: &ImportOptions,
    notes: &mut ImportNotes,
) -> Result<Value, String> {
    let library = options.client.as_deref().unwrap_or_else(|| {
        notes.assume(format!("The clients use {DEFAULT_LIBRARY} (--client)."));
        DEFAULT_LIBRARY
    });
    let count = options.clients.unwrap_or_else(|| {
        let infos = deployment.server_infos.iter();
        let connected = infos.filter_map(|it| it.number("connected_clients")).max();
        // One connection is that of the `INFO` command itself.
        let connected = connected.filter(|connected| *connected > 1);
        let count = connected.map_or(DEFAULT_CLIENTS, |it| it.min(MAX_CLIENTS.into()) as u32);
        let origin = connected.map_or("", |_| ", as INFO reports");
        notes.assume(format!("There are {count} clients{origin} (--clients)."));
        count
    });
    Ok(json!({"name": "app", "count": count, "policy": preset_for(library, mode)?}))
}

/// Returns the name of the preset that `library` has in `mode`.
fn preset_for(library: &str, mode: DeploymentMode) -> Result<&'static str, String> {
    let aliases = preset(library).into_iter();
    let aliases = aliases.flat_map(|it| it.aliases.iter().copied().chain([it.name]));
    let names = [library].into_iter().chain(aliases);
    let mut presets = names.flat_map(|name| [preset(name), preset(&format!("{name}-{mode}"))]);
    if let Some(found) =
        presets.find_map(|it| it.filter(|it| DeploymentMode::of_preset(it) == mode))
    {
        return Ok(found.name);
    }
    let suffix = format!("-{mode}");
    let fitting = PRESETS
        .iter()
        .filter(|it| DeploymentMode::of_preset(it) == mode);
    let libraries: Vec<&str> = fitting
        .map(|it| it.name.trim_end_matches(&suffix))
        .collect();
    Err(format!(
        "--client: {} has no preset for a {mode} deployment{}; `rebound policies` lists them",
        quoted(library),
        hint("libraries", library, &libraries)
    ))
}

/// Returns the shortest round think time, in milliseconds, with which `clients` issue at most
/// [`MAX_COMMANDS`] in `seconds`.
pub fn think_millis(clients: u64, seconds: u64) -> u64 {
    let least = clients * seconds * 1_000 / MAX_COMMANDS;
    let mut round = (1..9).flat_map(|power| [1, 2, 5].map(|digit| digit * 10_u64.pow(power)));
    round.find(|millis| *millis >= least).unwrap_or(least)
}
