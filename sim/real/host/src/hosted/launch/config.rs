//! Generates the configuration files of real servers in virtual time, and rejects scenarios that
//! those files cannot express.

use rebound_engine::Duration;
use rebound_sim::scenario::{AccessSettings, CLUSTER_PROTOCOL, Plan, ServerSetting};
use rebound_sim::scenario::{quote_config_word, request::request};
use rebound_sim::sentinel::{InstanceId, SentinelId};
use rebound_sim::valkey::{
    AddressBook, Command, Config, ConfigSetting, NodeId, Parameter, Persistence,
};

use super::access::server_config_lines;
use super::binary::VerifiedServerBinary;
use super::hostnames;
use super::padding::{LOAD_STEP, LOAD_STEP_SETTING, has_load_step_setting, padding_bytes};
use crate::addresses::{self, bus_port};
use crate::config_files::{cluster_settings, monitor_settings, node_settings, nodes_conf};

pub(crate) const CONFIG_FILE: &str = "server.conf";
/// The observer and the operator each hold a connection, which counts towards `maxclients`.
const ADMIN_CONNECTIONS: u32 = 2;

/// Returns whether the runs of `plan` end with a reload, which needs the `DEBUG` command. Only
/// `exercise` makes data that are varied enough to be worth it.
pub(crate) fn reloads_aof(plan: &Plan) -> bool {
    !plan.real.exercises.is_empty()
}

/// Returns the settings without which a process cannot run in the simulation.
fn hosting_lines(plan: &Plan, process: InstanceId, binary: &VerifiedServerBinary) -> Vec<String> {
    let address = addresses::of_process(plan, process);
    let mut lines = vec![
        format!("bind {}", address.ip()),
        format!("port {}", address.port()),
        "protected-mode no".to_owned(),
        // jemalloc's thread would run at times that depend on the allocator's state.
        "jemalloc-bg-thread no".to_owned(),
        // The test cancels threads, and Rebound does not simulate that.
        "crash-memcheck-enabled no".to_owned(),
    ];
    if !binary.is_at_least(7, 0) && matches!(process, InstanceId::Node(_)) {
        // Later versions disable the command by default.
        lines.push("rename-command MODULE \"\"".to_owned());
    }
    lines
}

/// Returns the configuration of a process whose container has chosen all its `settings`.
pub(super) fn container_file(
    plan: &Plan,
    process: InstanceId,
    binary: &VerifiedServerBinary,
    settings: &[ServerSetting],
    access: &AccessSettings,
) -> String {
    let mut lines = hosting_lines(plan, process, binary);
    lines.extend(server_config_lines(settings.iter(), access));
    if let InstanceId::Node(node) = process {
        lines.extend(simulation_lines(plan, node, binary));
    }
    lines.join("\n") + "\n"
}

/// Returns the name and the contents of each file with which a process starts on an empty volume.
/// `incarnation` counts the volumes that it has lost.
pub(crate) fn initial_files(
    plan: &Plan,
    process: InstanceId,
    incarnation: u32,
    binary: &VerifiedServerBinary,
) -> Vec<(&'static str, String)> {
    let mut lines = hosting_lines(plan, process, binary);
    let mut files = Vec::new();
    match process {
        InstanceId::Node(node) => {
            lines.extend(node_lines(plan, node, binary));
            if let Some(cluster) = &plan.cluster {
                let text = if incarnation == 0 && plan.cluster_protocol().is_none() {
                    nodes_conf(plan, cluster, node, binary.is_at_least(7, 2), |other| {
                        let address = addresses::of_process(plan, InstanceId::Node(other));
                        format!("{address}@{}", bus_port(address.port()))
                    })
                } else {
                    blank_nodes_conf(plan, node, incarnation, binary.is_at_least(7, 2))
                };
                files.push(("nodes.conf", text));
            }
        }
        InstanceId::Sentinel(id) => lines.extend(sentinel_lines(plan, id, incarnation)),
    }

    lines.extend(hostnames::settings(plan, process));
    // Gossip is the default of a build that has this setting, and the only protocol of the others.
    let is_needed = |(name, _): &&ServerSetting| name != CLUSTER_PROTOCOL || !plan.uses_gossip();
    lines.extend(server_config_lines(
        plan.real.settings_of(process).filter(is_needed),
        &plan.access_of(process),
    ));
    files.push((CONFIG_FILE, lines.join("\n") + "\n"));
    files
}

/// Returns the `nodes.conf` that a server without one would create, but with an ID from which Rebound
/// can tell the node.
fn blank_nodes_conf(plan: &Plan, node: NodeId, incarnation: u32, with_shard_id: bool) -> String {
    let id = addresses::process_id(node.0, incarnation);
    // Without this field the node belongs to no shard, and `CLUSTER SHARDS` can make it crash.
    let shard = if with_shard_id {
        format!(",,shard-id=f{}", &id[1..])
    } else {
        String::new()
    };
    let variables = if plan.uses_gossip() {
        "vars currentEpoch 0 lastVoteEpoch 0\n"
    } else {
        ""
    };
    format!("{id} :0@0{shard} myself,master - 0 0 0 connected\n{variables}")
}

/// Raises the value of `CONFIG SET maxclients` as in the configuration file. Other commands are
/// returned unchanged.
pub(crate) fn reserve_admin_connections(command: Command) -> Command {
    if let Command::ConfigSet(setting) = command
        && setting.parameter == Parameter::Maxclients
    {
        let mut config = Config::default();
        setting.apply(&mut config);
        let limit = config.maxclients.saturating_add(ADMIN_CONNECTIONS);
        ConfigSetting::read(setting.parameter, &limit.to_string())
            .map_or(command, Command::ConfigSet)
    } else {
        command
    }
}

/// Returns the settings of a node, from its configuration in the model.
fn node_lines(plan: &Plan, node: NodeId, binary: &VerifiedServerBinary) -> Vec<String> {
    let planned = &plan.nodes[usize::from(node.0)];
    let config = Config {
        maxclients: planned.config.maxclients + ADMIN_CONNECTIONS,
        ..planned.config.clone()
    };
    let mut lines = node_settings(&config, binary.is_at_least(7, 0));

    if config.save.is_none() {
        lines.push("save \"\"".to_owned());
        if config.persistence != Persistence::None {
            // A save point that never comes due still makes `SHUTDOWN` save, as the model does.
            lines.push("save 86400 1000000000".to_owned());
        }
    }
    if config.persistence == Persistence::Everything {
        lines.extend(["appendonly yes", "appendfsync always"].map(str::to_owned));
    }

    for (name, is_set) in [
        ("requirepass", config.requirepass),
        ("masterauth", config.primaryauth),
    ] {
        if is_set {
            lines.push(format!(
                "{name} {}",
                quote_config_word(plan.shared_password())
            ));
        }
    }
    if config.dual_channel_replication_enabled {
        lines.push("dual-channel-replication-enabled yes".to_owned());
    }

    lines.extend(simulation_lines(plan, node, binary));
    if plan.cluster.is_some() {
        let since_8_1 = binary.build.product == "valkey" && binary.is_at_least(8, 1);
        lines.extend(cluster_settings(&config, since_8_1));
    } else if let Some(primary) = planned.replica_of {
        lines.push(replicaof_line(plan, primary));
    }
    lines
}

fn replicaof_line(plan: &Plan, primary: NodeId) -> String {
    let (host, port) = addresses::host_and_port(plan, AddressBook::of(primary));
    format!("replicaof {host} {port}")
}

/// Returns a node's configuration `text` with this `primary` in place of the saved one.
pub(super) fn with_role(text: &str, plan: &Plan, primary: Option<NodeId>) -> String {
    let others = text.lines().filter(|line| !line.starts_with("replicaof "));
    let mut lines: Vec<String> = others.map(str::to_owned).collect();
    if let Some(primary) = primary {
        lines.push(replicaof_line(plan, primary));
    }
    lines.join("\n") + "\n"
}

/// Returns the settings on which the checks, the load times and the cluster bus rely.
fn simulation_lines(plan: &Plan, node: NodeId, binary: &VerifiedServerBinary) -> Vec<String> {
    let mut lines = Vec::new();
    if reloads_aof(plan) && binary.is_at_least(7, 0) {
        lines.push("enable-debug-command local".to_owned());
    }
    if padding_bytes(plan).is_some() {
        lines.push("rdbcompression no".to_owned());
        if has_load_step_setting(binary) {
            lines.push(format!("{LOAD_STEP_SETTING} {LOAD_STEP}"));
        }
    }
    if plan.cluster.is_some() {
        lines.push("cluster-enabled yes".to_owned());
        let port = addresses::of_process(plan, InstanceId::Node(node)).port();
        if bus_port(port) < port && binary.is_at_least(7, 0) {
            lines.push(format!("cluster-port {}", bus_port(port)));
        }
    }
    lines
}

fn sentinel_lines(plan: &Plan, id: SentinelId, incarnation: u32) -> Vec<String> {
    let mut sentinels = plan.sentinel_plan(id).expect("the plan has Sentinels");
    // A Sentinel that may be locked out must know only what it can discover.
    sentinels.new |= incarnation > 0 || plan.access_restriction().is_some();
    // A new file names the same primary as the nodes' own configuration, even after a failover.
    if incarnation > 0
        && let Some(&Some(configured)) = plan.restart_roles.get(&sentinels.primary)
    {
        sentinels.primary = configured;
    }

    let at = |process| {
        let (host, port) = addresses::host_and_port(plan, addresses::initial_addr(plan, process));
        format!("{host} {port}")
    };
    let nodes = (0..).map(NodeId).zip(&plan.nodes);
    let replicas = nodes.filter(|(_, node)| node.replica_of == Some(sentinels.primary));
    let replicas = replicas.map(|(node, _)| node);
    // A Sentinel knows a replica that announces a name only if it can resolve that name.
    let replicas = replicas.filter(|node| !plan.dns.announces_name(InstanceId::Node(*node)));
    let has_password = plan.nodes.iter().any(|node| node.config.requirepass);
    let password = has_password.then(|| quote_config_word(plan.shared_password()));
    let mut lines = vec![format!(
        "sentinel myid {}",
        addresses::process_id(id.0.into(), incarnation)
    )];
    lines.extend(monitor_settings(
        (&sentinels, plan.sentinel_service()),
        id,
        replicas,
        password,
        at,
    ));
    lines
}

/// Returns why a scenario cannot run on real servers, if it cannot.
pub(crate) fn why_unsupported(plan: &Plan) -> Option<String> {
    /// Each node is a process, and in a cluster it has two connections with every other.
    const MAX_NODES: usize = 100;
    if plan.nodes.len() > MAX_NODES {
        return Some(format!(
            "it has {} nodes, and the limit is {MAX_NODES}; the model runs it without --server",
            plan.nodes.len()
        ));
    }

    for node in &plan.nodes {
        let config = &node.config;
        for (name, span) in [
            ("repl-timeout", config.repl_timeout),
            ("repl-diskless-sync-delay", config.repl_diskless_sync_delay),
            ("min-replicas-max-lag", config.min_replicas_max_lag),
            ("timeout", config.timeout),
            ("shutdown-timeout", config.shutdown_timeout),
        ] {
            if !span.as_nanos().is_multiple_of(Duration::secs(1).as_nanos()) {
                return Some(format!(
                    "{name} of {} is {span}, and a server takes whole seconds",
                    node.name
                ));
            }
        }
    }

    plan.operators_commands().find_map(|command| {
        let words = request(*command, plan.cluster.as_ref(), |addr| {
            addresses::host_and_port(plan, addr)
        });
        words.err().map(|why| {
            format!(
                "its operator runs {}, and {}",
                command.kind().name(),
                why.reason()
            )
        })
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn config_set_maxclients_leaves_room_for_the_admin_connections() {
        let set = |parameter, text: &str| {
            Command::ConfigSet(ConfigSetting::read(parameter, text).unwrap())
        };
        assert_eq!(
            reserve_admin_connections(set(Parameter::Maxclients, "18")),
            set(Parameter::Maxclients, "20")
        );
        let other = set(Parameter::ReplTimeout, "18");
        assert_eq!(reserve_admin_connections(other), other);
    }
}
