//! Tells an application's container from one that may take part in a failover, and in which ones.

use super::shell::ScriptOutcome;
use super::spec::ContainerSpec;
use crate::notes::UnknownScope;
use crate::source::is_listed;

/// The words in the names of tools that can route connections.
pub(super) const ROUTER_WORDS: &str =
    "*proxy* *balancer lb envoy nutcracker predixy codis stunnel socat keepalived consul";
/// The words in the names of tools that react to the failure of a server or a container.
const MANAGER_WORDS: &str =
    "*operator controller agent failover autoheal watchdog watchtower chaos* pumba";
/// The words in the names of servers, and of the jobs that set them up.
pub(super) const SERVER_WORDS: &str =
    "*redis* *valkey* *sentinel* keydb dragonfly* cluster master primary replica* slave*";
/// The words that make `redis-demo-app` an application all the same.
const APPLICATION_WORDS: &str = "api app application backend client consumer frontend producer web \
    worker *commander dashboard *exporter gui *insight ui";
/// The words in the names of load generators, which often run in a server's image.
const LOAD_WORDS: &str = "bench *benchmark* memtier";

pub(super) fn has_word(names: &str, list: &str) -> bool {
    let names = names.to_ascii_lowercase();
    let mut words = names.split(|char: char| !char.is_ascii_alphabetic());
    words.any(|word| is_listed(word, list))
}

/// Returns the drills that a container of `workload`, which runs no server, could change, even if no
/// request passes through it. Returns `None` if nothing suggests that it is more than a client.
pub(super) fn influence(
    workload: &str,
    spec: &ContainerSpec,
    outcome: &ScriptOutcome<'_>,
) -> Option<UnknownScope> {
    let names = format!("{workload} {} {}", spec.name, spec.image.name);
    if has_word(&names, LOAD_WORDS) {
        return None;
    }

    // A command can change any setting.
    if has_tools(spec, outcome) {
        return Some(UnknownScope::All);
    }

    // A manager acts once a primary has failed. Without a way to the servers, it can at most restart
    // a process that has crashed.
    let is_manager = has_word(&names, MANAGER_WORDS);
    let is_named_like_server = has_word(&names, SERVER_WORDS);
    let controls_docker = spec
        .mounts
        .iter()
        .any(|mount| mount.target.ends_with("docker.sock"));
    if is_named_like_server && (is_manager || !has_word(&names, APPLICATION_WORDS)) {
        // It may be a further server, or an operator that also takes part in planned changes.
        Some(UnknownScope::All)
    } else if is_manager && mentions_servers(spec) {
        Some(UnknownScope::LostPrimary)
    } else if is_manager || controls_docker {
        Some(UnknownScope::Crash)
    } else {
        None
    }
}

/// Returns the drills that a container beside a server could change. It shares that server's network,
/// and stops with its pod.
pub(super) fn sidecar_influence(spec: &ContainerSpec, outcome: &ScriptOutcome<'_>) -> UnknownScope {
    let names = format!("{} {}", spec.name, spec.image.name);
    let is_only_manager = has_word(&names, MANAGER_WORDS)
        && !has_word(&names, ROUTER_WORDS)
        && !has_word(&names, SERVER_WORDS);

    if is_only_manager && !has_tools(spec, outcome) {
        UnknownScope::LostPrimary
    } else {
        UnknownScope::All
    }
}

/// A script with these tools can send any command in a part that was not followed.
fn has_tools(spec: &ContainerSpec, outcome: &ScriptOutcome<'_>) -> bool {
    let has_server_image = spec.image.resembles_official() || spec.image.is_bitnami;
    let command = spec.command();
    let names_tool = command
        .iter()
        .any(|word| is_listed(&word.text, "*redis-* *valkey-* *kubectl*"));
    has_server_image || names_tool || !outcome.requests.is_empty()
}

/// Returns whether its command or a variable may give it the address of a server.
fn mentions_servers(spec: &ContainerSpec) -> bool {
    let command = spec.command();
    let words = command.iter().map(|word| word.text.clone());
    let variables = spec.variables.exported();
    let mut texts = words.chain(variables.map(|(name, value)| format!("{name}={value}")));

    spec.variables.missing_source.is_some()
        || texts.any(|text| has_word(&text, SERVER_WORDS) || text.contains("6379"))
}
