//! The machine on which a node's script runs: its variables, search path, clock and volume.

use std::io;
use std::path::{Path, PathBuf};

use rebound_formats::script_folder::{POD_IP_REFERENCE, ScriptContainer};
use rebound_kernel::container::ContainerView;
use rebound_sim::scenario::Plan;
use rebound_sim::sentinel::InstanceId;

use super::pod::{ContainerCommand, RunningPod};
use super::process::ScriptHost;
use crate::hosted::launch::{RealServerInstance, RealServers};
use crate::program::find;
use crate::programs::{ProgramCommand, ProgramMachineOptions};

/// Returns the machine for a script of the node at `index`. Its clock is that of the kernels.
pub(super) fn machine_options(
    plan: &Plan,
    servers: &RealServers,
    index: usize,
    seed: u64,
) -> ProgramMachineOptions {
    let server = &servers[index];
    let clock = servers.clock;
    let mut options = ProgramMachineOptions::new(seed, *server.address.ip());
    options.host_name = plan.dns.records[index].short_name().to_owned();
    options.variables = variables(plan, servers, server);
    options
        .variables
        .push(("HOSTNAME".to_owned(), options.host_name.clone()));
    options.wall_clock = server.with_clock_error(clock.epoch);
    options.volume = Some(servers.directory_of(index));
    options
}

/// Returns the variables that tell a script of `owner` about its server and the deployment.
fn variables(
    plan: &Plan,
    servers: &RealServers,
    owner: &RealServerInstance,
) -> Vec<(String, String)> {
    let dns = &plan.dns;
    let host = |server: &RealServerInstance| {
        if dns.announces_name(server.id) {
            dns.host_record(server.id).name.clone()
        } else {
            server.address.ip().to_string()
        }
    };
    let address =
        |server: &RealServerInstance| format!("{}:{}", host(server), server.address.port());

    let endpoints: Vec<String> = servers.iter().map(address).collect();
    let (nodes, sentinels) = endpoints.split_at(plan.nodes.len());
    let primary = owner
        .node()
        .map_or(owner.id, |node| InstanceId::Node(plan.root_of(node)));

    let always = [
        ("PATH", search_path(owner)),
        ("REBOUND_HOST", host(owner)),
        ("REBOUND_PORT", owner.address.port().to_string()),
        ("REBOUND_IP", owner.address.ip().to_string()),
        (
            "REBOUND_INITIAL_PRIMARY",
            endpoints[servers.index_of(primary)].clone(),
        ),
        ("REBOUND_NODES", nodes.join(",")),
        ("REBOUND_SENTINELS", sentinels.join(",")),
        ("REBOUND_SERVICE", plan.sentinel_service().to_owned()),
    ];

    let password = owner.access.settings.required_password.clone();
    let password = password.map(|password| ("REBOUND_PASSWORD", password));
    always
        .into_iter()
        .chain(password)
        .map(|(name, value)| (name.to_owned(), value))
        .collect()
}

/// Returns the caller's `PATH`, and then the server's directory for its `valkey-cli`.
fn search_path(server: &RealServerInstance) -> String {
    let inherited = std::env::var("PATH").unwrap_or_else(|_| "/usr/bin:/bin".to_owned());
    let tools = server.binary.executable.with_file_name("");
    format!("{inherited}:{}", tools.display())
}

/// Returns the command and the machine for a script of a container.
pub(super) fn in_container(
    host: &ScriptHost<'_>,
    pod: &RunningPod,
    script: &ContainerCommand,
    seed: u64,
) -> io::Result<(ProgramCommand, ProgramMachineOptions)> {
    const PATH: &str = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin";
    let spec = pod.spec();
    let server = &host.servers[host.index];
    let container = &spec.containers[script.container];
    // A pod has the address and the data directory of its first server: its node, if it has one.
    let ip = *host.servers[pod.members[0]].address.ip();
    let expand = |text: &String| text.replace(POD_IP_REFERENCE, &ip.to_string());

    let mut options = ProgramMachineOptions::new(seed, ip);
    options.host_name.clone_from(&spec.name);
    options.wall_clock = server.with_clock_error(host.servers.clock.epoch);
    options.variables = Vec::from(
        [("PATH", PATH), ("TMPDIR", "/tmp")]
            .map(|(name, value)| (name.to_owned(), value.to_owned())),
    );
    options.variables.extend(
        container
            .variables
            .iter()
            .map(|(name, value)| (name.clone(), expand(value))),
    );

    let data = host.servers.directory_of(pod.members[0]);
    let client = find_client(server);
    // The client's libraries may be in `../lib`.
    let prefix = client
        .as_ref()
        .and_then(|path| path.ancestors().nth(2))
        .filter(|path| path.parent().is_some());
    // A hook runs in the existing container. Any other script starts from the image's files, unless
    // a container that restarts keeps its own, as under Docker.
    options.container = Some(ContainerView {
        root: pod
            .files
            .container_root(script.container, !script.is_hook && !spec.reuses_containers)?,
        mounts: container
            .mounts
            .iter()
            .map(|mount| pod.files.bind(mount, &data))
            .collect::<io::Result<_>>()?,
        visible: client
            .iter()
            .cloned()
            .chain(prefix.map(|path| path.join("lib")))
            .collect(),
        links: tool_links(container, client.as_deref()),
        working_directory: Path::new("/").join(&container.directory),
        dns_name: spec.dns_name.clone(),
        user: container.user,
    });

    // The folder's variables come from Rebound's command line, and override the container's.
    let command = ProgramCommand::in_container(
        script.words.iter().map(expand),
        pod.files.folder.variables.clone(),
    );
    Ok((command, options))
}

/// Returns the `valkey-cli` or `redis-cli` beside the server, or else in the caller's `PATH`.
fn find_client(server: &RealServerInstance) -> Option<PathBuf> {
    let names = ["valkey-cli", "redis-cli"].map(PathBuf::from);
    let beside = names
        .clone()
        .map(|name| server.binary.executable.with_file_name(name));
    beside
        .iter()
        .chain(&names)
        .find_map(|path| find(path).ok()?.canonicalize().ok())
}

/// Returns the links that put this machine's tools where the container's image has its own.
fn tool_links(container: &ScriptContainer, client: Option<&Path>) -> Vec<(PathBuf, PathBuf)> {
    let mut links = Vec::new();
    for product in ["valkey", "redis"] {
        for directory in ["/usr/local".to_owned(), format!("/opt/bitnami/{product}")] {
            let path = PathBuf::from(format!("{directory}/bin/{product}-cli"));
            links.extend(
                client
                    .filter(|client| *client != path)
                    .map(|client| (path, client.to_owned())),
            );
        }
    }
    links.extend(
        container
            .sh_is_bash
            .then(|| ("/bin/sh".into(), "/bin/bash".into())),
    );
    links
}
