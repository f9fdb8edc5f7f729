//! Tells an application's container from one that may take part in a failover.

use super::files::ContainerFiles;
use super::shell::ScriptOutcome;
use super::spec::ContainerSpec;
use crate::source::is_listed;

/// The words in the names of tools that route connections, or that manage servers or containers.
const TOOL_WORDS: &str = "*proxy* *balancer lb envoy nutcracker predixy codis stunnel socat keepalived \
    consul *operator controller agent failover autoheal watchdog watchtower chaos* pumba";
/// The words in the names of servers, and of the jobs that set them up.
const SERVER_WORDS: &str =
    "*redis* *valkey* *sentinel* keydb dragonfly* cluster master primary replica* slave*";
/// The words that make `redis-demo-app` an application all the same.
const APPLICATION_WORDS: &str =
    "api app application backend client consumer frontend producer web worker";

/// Returns whether nothing suggests that a container of `workload`, which runs no server, is more
/// than a client.
pub(super) fn is_application(
    workload: &str,
    spec: &ContainerSpec,
    outcome: &ScriptOutcome<'_>,
    files: &ContainerFiles<'_>,
) -> bool {
    let names = format!("{workload} {} {}", spec.name, spec.image.name).to_ascii_lowercase();
    let has_word = |list| {
        let mut words = names.split(|char: char| !char.is_ascii_alphabetic());
        words.any(|word| is_listed(word, list))
    };
    let is_named_like_server = has_word(SERVER_WORDS) && !has_word(APPLICATION_WORDS);
    if has_word(TOOL_WORDS) || is_named_like_server {
        return false;
    }

    // A script with these tools can send any command in a part that was not followed.
    let has_server_tools = spec.image.resembles_official() || spec.image.is_bitnami;
    let command = spec.command();
    let names_tool = command
        .iter()
        .any(|word| is_listed(&word.text, "*redis-* *valkey-* *kubectl*"));
    if has_server_tools || names_tool || !outcome.requests.is_empty() {
        return false;
    }

    let controls_docker = spec
        .mounts
        .iter()
        .any(|mount| mount.target.ends_with("docker.sock"));
    !controls_docker && !forwards_tcp(spec, files)
}

/// nginx usually serves HTTP, but its `stream` block can be in front of the servers.
fn forwards_tcp(spec: &ContainerSpec, files: &ContainerFiles<'_>) -> bool {
    match files.read("/etc/nginx/nginx.conf") {
        Some(text) => text
            .concat()
            .split([' ', '\t', '\n', '{'])
            .any(|word| word == "stream"),
        None => spec
            .mounts
            .iter()
            .any(|mount| is_listed(&mount.target, "/etc/nginx /etc/nginx/nginx.conf")),
    }
}
