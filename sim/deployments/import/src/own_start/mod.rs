//! Describes a deployment for real servers that start from its own settings, at its own addresses.

mod config;
mod machines;
mod members;

use std::collections::BTreeSet;
use std::net::{Ipv4Addr, SocketAddrV4};

use rebound_engine::Duration;
use rebound_sim::real::own_start::{OwnProcess, OwnRole, OwnStart};
use rebound_sim::scenario::Plan;

use self::config::ConfigWriter;
use self::machines::Machines;
use self::members::{MAX_PROCESSES, Member};
use crate::deployment::{ImportedDeployment, topology};
use crate::network::FORWARDING;
use crate::notes::ImportNotes;
use crate::options::ImportOptions;

/// The first of the ports for copies of a file that share one machine. Their buses lie 10,000 above.
const FIRST_SPARE_PORT: u16 = 41_000;
/// The time in which processes find each other, apart from the delay of a first sync.
const TIME_TO_CONNECT: Duration = Duration::secs(40);
/// The elections that may fail by chance before one succeeds.
const ELECTIONS: u64 = 4;
const LONGEST_WAIT: Duration = Duration::secs(3_600);

/// A deployment that real servers can start.
pub struct StartableDeployment {
    pub start: OwnStart,
    /// The settings that were left out or changed.
    pub replaced: BTreeSet<String>,
    /// A condition that the inputs leave open, and under which a failure would not be the deployment's.
    pub doubt: Option<String>,
}

/// The reason why a deployment is not started, as a clause after "because".
#[derive(thiserror::Error, Debug)]
pub enum StartObstacle {
    #[error("not every {0} has a file of its own")]
    MissingFiles(&'static str),
    #[error("the inputs do not show all settings of {0}")]
    PartialSettings(String),
    #[error("they do not show which process has the IPv4 address of {0}")]
    UnknownAddress(String),
    #[error("that needs the command {0}, which they disable")]
    DisabledCommand(&'static str),
    #[error("they have over {MAX_PROCESSES} processes")]
    TooLarge,
    #[error("of --ignore {FORWARDING}")]
    Forwarded,
}

/// Describes the processes of the drill `plan` as their files do. Returns `None` if the inputs are no
/// such files: replies show processes that have started already.
///
/// # Errors
/// If the files are not enough to start the deployment.
pub fn describe(
    deployment: &ImportedDeployment,
    plan: &Plan,
    options: &ImportOptions,
    notes: &ImportNotes,
) -> Result<Option<StartableDeployment>, StartObstacle> {
    let has_files = deployment.servers().next().is_some();
    let has_replies = deployment.servers().any(|server| server.is_observed)
        || deployment
            .service
            .sentinels
            .iter()
            .any(|sentinel| !sentinel.has_file);
    if !has_files || has_replies || deployment.platform.is_some() {
        return Ok(None);
    }

    // The drills have noted all that this repeats.
    let mut own_notes = notes.clone();
    if own_notes.is_ignored(FORWARDING) {
        return Err(StartObstacle::Forwarded);
    }
    let replicas = options.replicas.map(usize::from);
    let nodes = deployment
        .mode(options, &mut own_notes)
        .and_then(|mode| topology::nodes(deployment, mode, replicas, &mut own_notes));
    let Ok(nodes) = nodes else {
        return Ok(None);
    };

    let service = &deployment.service.name;
    let mut members = members::of_deployment(deployment, &nodes, plan)?;
    let mut machines = Machines::assign(&members, service)?;
    let client = if machines.is_single {
        let copies = members.iter_mut().filter(|member| member.is_copy);
        for (copy, port) in copies.zip(FIRST_SPARE_PORT..) {
            copy.spare_port = Some(port);
        }
        machines.of_members[0]
    } else {
        machines.take_unused()
    };

    let has_copies = members.iter().any(|member| member.is_copy);
    let mut writer = ConfigWriter::new(&machines, service, has_copies, notes);
    let mut processes: Vec<OwnProcess> = Vec::new();
    for (member, &machine) in members.iter().zip(&machines.of_members) {
        let mut config = writer.write(member, machine)?;
        if let OwnRole::Replica(primary) = member.role
            && member.is_copy
            && plan.cluster.is_none()
        {
            let address = processes[primary].address;
            config += &format!("replicaof {} {}\n", address.ip(), address.port());
        }

        let bus_port = member
            .value("cluster-port")
            .and_then(|port| port.parse().ok());
        processes.push(OwnProcess {
            name: member.name(),
            role: member.role,
            machine,
            address: SocketAddrV4::new(expected_ip(member, machine, &machines), member.port()),
            bus_port: bus_port.filter(|port| *port != 0),
            is_announced: member
                .value("replica-announced")
                .is_none_or(|value| value != "no"),
            config,
            renamed_commands: member.renamed_commands()?,
        });
    }

    let servers = members
        .iter()
        .filter(|member| member.role != OwnRole::Sentinel);
    let needs_replicas = |member: &Member<'_>| member.number("min-replicas-to-write") > Some(1);
    let mut doubt = machines.doubt.clone();
    if servers.count() < nodes.len() && members.iter().any(needs_replicas) {
        doubt = Some("there are more replicas than files".to_owned());
    }

    let sync_delay = members
        .iter()
        .filter_map(|member| member.number("repl-diskless-sync-delay"));
    let time_to_connect = TIME_TO_CONNECT + Duration::secs(sync_delay.max().unwrap_or(0).min(600));
    Ok(Some(StartableDeployment {
        replaced: writer.replaced,
        doubt,
        start: OwnStart {
            processes,
            service: plan.sentinel.is_some().then(|| service.clone()),
            is_cluster: plan.cluster.is_some(),
            names: machines.names,
            client,
            time_to_connect,
            time_to_fail_over: time_to_connect + time_to_elect(&members).min(LONGEST_WAIT),
            version: plan.version.name,
        },
    }))
}

/// Returns the address at which an operator reaches a process.
fn expected_ip(member: &Member<'_>, machine: Ipv4Addr, machines: &Machines) -> Ipv4Addr {
    if !machines.is_single {
        return machine;
    }

    let bind = member.value("bind").unwrap_or_default();
    let mut bound = bind.split(' ').filter_map(|host| host.parse().ok());
    bound
        .find(Ipv4Addr::is_loopback)
        .unwrap_or(Ipv4Addr::LOCALHOST)
}

/// Returns the time in which the voters notice a crash, and hold several elections.
fn time_to_elect(members: &[Member<'_>]) -> Duration {
    let times = members.iter().map(|member| {
        let setting = |name: &str, default: u64| {
            let value = member
                .settings
                .config
                .get(name)
                .and_then(|value| value.as_u64());
            value.or(member.number(name)).unwrap_or(default)
        };

        // These are the pauses of `sentinelStartFailoverIfNeeded` and `clusterHandleReplicaFailover`
        // (8.0.1) between two attempts.
        let (detection, pause) = if member.role == OwnRole::Sentinel {
            let timeout = setting("failover-timeout", 180_000);
            (
                setting("down-after-milliseconds", 30_000),
                timeout.saturating_mul(2),
            )
        } else if member.settings.is_cluster() {
            let timeout = setting("cluster-node-timeout", 15_000);
            (timeout.saturating_mul(2), timeout.saturating_mul(4))
        } else {
            (0, 0)
        };
        detection.saturating_add(pause.saturating_mul(ELECTIONS))
    });
    Duration::millis(times.max().unwrap_or(0).min(u32::MAX.into()))
}
