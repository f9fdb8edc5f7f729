//! The machine on which a node's script runs: its variables, search path, clock and volume.

use rebound_sim::scenario::Plan;
use rebound_sim::sentinel::InstanceId;

use crate::hosted::launch::{RealServerInstance, RealServers};
use crate::programs::ProgramMachineOptions;

/// Returns the machine for a script of the node at `index`. Its clock is that of the kernels.
pub(super) fn machine_options(
    plan: &Plan,
    servers: &RealServers,
    index: usize,
    seed: u64,
) -> ProgramMachineOptions {
    let (server, clock) = (&servers[index], servers.clock());
    let mut options = ProgramMachineOptions::new(seed, *server.address().ip());
    options.host_name = plan.dns().records[index].short_name().to_owned();
    options.variables = variables(plan, servers, server);
    options
        .variables
        .push(("HOSTNAME".to_owned(), options.host_name.clone()));
    options.wall_clock = server.with_clock_error(clock.epoch());
    options.volume = Some(servers.directory_of(index));
    options
}

fn variables(
    plan: &Plan,
    servers: &RealServers,
    own: &RealServerInstance,
) -> Vec<(String, String)> {
    let dns = plan.dns();
    let host = |server: &RealServerInstance| {
        if dns.announces_name(server.id()) {
            dns.host_record(server.id()).name.clone()
        } else {
            server.address().ip().to_string()
        }
    };
    let address =
        |server: &RealServerInstance| format!("{}:{}", host(server), server.address().port());
    let all: Vec<String> = servers.iter().map(address).collect();
    let (nodes, sentinels) = all.split_at(plan.nodes.len());
    let primary = own
        .node()
        .map_or(own.id(), |node| InstanceId::Node(plan.root_of(node)));
    let always = [
        ("PATH", search_path(own)),
        ("REBOUND_HOST", host(own)),
        ("REBOUND_PORT", own.address().port().to_string()),
        ("REBOUND_IP", own.address().ip().to_string()),
        (
            "REBOUND_INITIAL_PRIMARY",
            all[servers.index_of(primary)].clone(),
        ),
        ("REBOUND_NODES", nodes.join(",")),
        ("REBOUND_SENTINELS", sentinels.join(",")),
        ("REBOUND_SERVICE", plan.sentinel_service().to_owned()),
    ];
    let password = own.access().settings().required_password.clone();
    let all = always
        .into_iter()
        .chain(password.map(|it| ("REBOUND_PASSWORD", it)));
    all.map(|(name, value)| (name.to_owned(), value)).collect()
}

/// Returns the caller's `PATH`, and then the server's directory for its `valkey-cli`.
fn search_path(server: &RealServerInstance) -> String {
    let inherited = std::env::var("PATH").unwrap_or_else(|_| "/usr/bin:/bin".to_owned());
    let tools = server.binary().executable.with_file_name("");
    format!("{inherited}:{}", tools.display())
}
