//! The primary and the replicas among the servers of a manifest.

use itertools::Itertools;

use super::ImportedNode;
use super::domain::{DEFAULT_DOMAIN, check_cluster_domain};
use super::replicated::invent_replica_name;
use crate::defect::DefectKind;
use crate::deployment::ImportedDeployment;
use crate::deployment::settings::ImportedSettings;
use crate::network::{is_host_name, is_loopback, resolves_in_cluster};
use crate::notes::{ImportNotes, UnknownScope};
use crate::process::{ContainerFacts, SecondStart};
use crate::source::node_name;
use crate::template::{UNKNOWN_OUTPUT, find_placeholder, host_of, is_unknown};

/// Returns the name of the server at `index`: that of its container, if that is valid and unique.
pub(crate) fn container_name(servers: &[&ImportedSettings], index: usize) -> String {
    let host =
        |server: &ImportedSettings| server.container.as_ref().map(|facts| facts.host.clone());
    let is_unique = |name: &String| {
        servers[..index]
            .iter()
            .all(|earlier| host(earlier).as_ref() != Some(name))
    };
    // The clients are called `app`.
    host(servers[index])
        .filter(|name| is_unique(name) && name != "app")
        .and_then(|name| node_name(&name, "0"))
        .unwrap_or_else(|| format!("server-{index}"))
}

/// Returns the index of the server that `host` names, and whether a Service lies in between.
pub(crate) fn find_by_name(servers: &[&ImportedSettings], host: &str) -> Option<(usize, bool)> {
    let label = host.split('.').next().unwrap_or(host);
    let is_meant =
        |name: &String| name.eq_ignore_ascii_case(host) || name.eq_ignore_ascii_case(label);
    let mut containers = servers.iter().flat_map(|server| &server.container);
    if let Some(index) = containers.clone().position(|facts| is_meant(&facts.host)) {
        return Some((index, false));
    }

    // Compose and Swarm put the project's name before that of the service.
    let is_prefixed = |service: &str| {
        [
            format!("_{service}"),
            format!("_{service}_1"),
            format!("-{service}-1"),
        ]
        .iter()
        .any(|suffix| host.ends_with(suffix))
    };
    containers
        .clone()
        .find_position(|facts| is_meant(&facts.workload) || facts.aliases.iter().any(is_meant))
        .or_else(|| containers.find_position(|facts| !facts.is_pod && is_prefixed(&facts.workload)))
        .map(|(index, facts)| (index, facts.is_pod))
}

/// Returns whether only a container or a Service of the manifests could have the address `host`.
fn is_internal(deployment: &ImportedDeployment, host: &str) -> bool {
    let sentinels = deployment
        .service
        .sentinels
        .iter()
        .map(|sentinel| &sentinel.settings);
    let containers = deployment
        .servers()
        .chain(sentinels)
        .flat_map(|settings| &settings.container)
        .collect_vec();

    // A shared network, `links` and `extra_hosts` add addresses that are not the container's own.
    if containers.iter().any(|facts| {
        facts.shared_network.is_some() || facts.extra_hosts.iter().any(|name| name == host)
    }) {
        return false;
    }

    match host.rsplit_once('.') {
        None => is_host_name(host),
        Some(_) if is_host_name(host) => host.split('.').any(|label| label == "svc"),
        // The first address of a subnet is the gateway, which has the published ports.
        Some((subnet, last)) => {
            let is_in_subnet = |alias: &String| {
                alias
                    .rsplit_once('.')
                    .is_some_and(|(start, _)| start == subnet)
            };
            let mut servers = deployment.servers().flat_map(|server| &server.container);
            last != "1" && servers.all(|facts| facts.aliases.iter().any(is_in_subnet))
        }
    }
}

/// Notes the reason why `host` may not lead to the server at `index`, whose name it resembles.
fn check_name(servers: &[&ImportedSettings], index: usize, host: &str, notes: &mut ImportNotes) {
    let Some(facts) = &servers[index].container else {
        return;
    };
    if !is_host_name(host) {
        return;
    }

    // `init` answers a script's `hostname -f` with the default domain, so that one proves nothing.
    if !host.ends_with(&format!(".svc.{DEFAULT_DOMAIN}")) {
        check_cluster_domain(facts, host, notes);
    }

    let named = servers
        .iter()
        .filter(|server| find_by_name(&[server], host).is_some());
    let mistake = if facts.is_pod && !resolves_in_cluster(facts, host) {
        "resolves through no Service in the files. Check serviceName, the selector and the \
         namespace, or pass that Service"
    } else if !named
        .flat_map(|server| &server.container)
        .map(|other| &other.host)
        .all_equal()
    {
        "leads to several servers. Name only the primary"
    } else {
        return;
    };
    // If the files are complete, nothing replicates or is monitored, so this precedes every risk.
    notes.leading_unknown(format!(
        "{host} {mistake}. The drill assumes that it leads to {} ({}).",
        facts.host, facts.place
    ));
}

/// Returns the index of the server to which an address leads, and notes a wrong address.
fn resolve_address(
    deployment: &ImportedDeployment,
    servers: &[&ImportedSettings],
    sender: &ImportedSettings,
    (host, port): (&str, &str),
    notes: &mut ImportNotes,
) -> Option<usize> {
    const FIX: &str = "Check replicaof and `sentinel monitor`";
    // An alias of `links` stands for its service.
    let mut links = sender.container.iter().flat_map(|facts| &facts.links);
    let host = links
        .find(|(_, alias)| alias == host)
        .map_or(host, |(service, _)| service);

    let listens = |server: &&ImportedSettings| server.network.may_listen_on(port);
    let by_name = find_by_name(servers, host_of(host)).map(|(first, is_forwarded)| {
        check_name(servers, first, host, notes);
        // Several servers can share an address.
        let machine = |index: usize| {
            servers[index]
                .container
                .as_ref()
                .map(ContainerFacts::network_namespace)
        };
        let listener = servers
            .iter()
            .positions(listens)
            .find(|index| machine(*index) == machine(first));
        (listener.unwrap_or(first), is_forwarded)
    });

    let host = host_of(host);
    // A script's unknown output is not an address that another input could supply.
    if is_unknown(host) && !host.contains(UNKNOWN_OUTPUT) {
        notes.unknown(format!(
            "{}: the address {} is not in the files. The drill assumes that it leads to the \
             primary. Pass the object that defines it, or the output of `docker compose \
             config`.",
            servers[0].place.file,
            host.to_ascii_uppercase()
        ));
    }

    // If the name leads nowhere, a port on which exactly one server listens identifies that server.
    let by_port = servers.iter().positions(listens).exactly_one().ok();
    let name = if find_placeholder(host).is_none() {
        node_name(host, port)
    } else {
        None
    };
    match (name, by_name) {
        (Some(name), Some((index, is_forwarded))) if !listens(&servers[index]) => {
            let text = format!(
                "{name} has a port on which {} does not listen. {FIX}.",
                container_name(servers, index)
            );
            if is_forwarded {
                notes.warn(format!(
                    "{text} The drill assumes that the port is forwarded."
                ));
            } else {
                notes.problem(text);
            }
        }
        (Some(_), None) if is_loopback(host) && servers.iter().any(listens) => {}
        (Some(name), None) if is_loopback(host) => {
            notes.problem(format!("No server listens on {name}. {FIX}."))
        }
        (Some(name), None) if is_internal(deployment, host) => notes.possible_problem(format!(
            "{name} is not the address of any server or Service in the files. {FIX}, or pass the \
             file that defines it."
        )),
        (Some(name), None) if by_port.is_none() && !notes.is_ignored(host) => {
            notes.unknown(format!(
                "{}: {name} is not the address of any container in the files. {FIX}. If it leads \
                 to the primary, as the drill assumes, pass --ignore {host}.",
                servers[0].place.file
            ))
        }
        (Some(name), None) => {
            notes.assume(format!("{name} leads to a published port of the primary."))
        }
        _ => {}
    }

    by_name.map(|(index, _)| index).or(by_port)
}

/// Returns a primary, followed by its replicas.
pub fn nodes(
    deployment: &ImportedDeployment,
    wanted: Option<usize>,
    notes: &mut ImportNotes,
) -> Vec<ImportedNode> {
    // Nodes of a cluster in the same manifests are left out, unless there are no other servers.
    let servers: Vec<_> = deployment
        .containers
        .iter()
        .min_set_by_key(|server| server.is_cluster());
    let names: Vec<String> = (0..servers.len())
        .map(|index| container_name(&servers, index))
        .collect();

    let mut resolve = |from, address| resolve_address(deployment, &servers, from, address, notes);
    // A reply has the address of a running container, which no manifest shows.
    let declared = deployment
        .service
        .sentinels
        .iter()
        .filter(|sentinel| !sentinel.settings.is_observed)
        .filter_map(|sentinel| Some((&sentinel.settings, sentinel.primary.as_ref()?)));
    let targets = declared
        .filter_map(|(sender, (host, port))| resolve(sender, (host, port)))
        .unique()
        .collect_vec();
    let shown_primary = || {
        let (host, _) = deployment.service.address.as_ref()?;
        let (index, _) = find_by_name(&servers, host)?;
        (!servers[index].is_replica()).then_some(index)
    };
    let monitored = targets.first().copied().or_else(shown_primary);
    let mut parents: Vec<Option<usize>> = servers
        .iter()
        .map(|server| resolve(server, server.primary_address()?))
        .collect();

    // Follow `replicaof` from the likeliest primary. The number of steps is bounded, because it
    // may form a cycle.
    let start = monitored
        .or(parents.iter().flatten().next().copied())
        .or(servers.iter().position(|server| !server.is_replica()))
        .unwrap_or(0);
    let primary = std::iter::successors(Some(start), |index| parents[*index])
        .take(servers.len())
        .last()
        .unwrap_or(start);

    if targets.len() > 1 {
        notes.topology_problem(format!(
            "The Sentinels monitor different servers. Give every `sentinel monitor` the address \
             of {}.",
            names[primary]
        ));
    } else if monitored.is_some_and(|index| index != primary) {
        notes.topology_problem(format!(
            "The Sentinels monitor the replica {}. Give `sentinel monitor` the address of {}.",
            names[start], names[primary]
        ));
    }
    if servers[primary].is_replica() {
        notes.assume(format!(
            "{} starts as the primary, although it may have replicaof.",
            names[primary]
        ));
    }

    complete_parents(
        deployment,
        &servers,
        (primary, &names[primary]),
        &mut parents,
        notes,
    );
    let order = replication_tree(&parents, primary);
    warn_of_others(&servers, &order, &names[primary], notes);
    check_proxied_primaries(deployment, &servers, &order, notes);

    let node = |index: usize| {
        let parent = parents[index].map(|parent| names[parent].clone());
        ImportedNode::new(names[index].clone(), parent, servers[index].clone())
    };
    let mut nodes = order.into_iter().map(node).collect();
    if let Some(replicas) = wanted {
        resize(&mut nodes, replicas + 1);
    }
    nodes
}

/// Gives `primary` no parent, and makes it the parent of each server that seems to be a replica but
/// whose own primary is not known.
fn complete_parents(
    deployment: &ImportedDeployment,
    servers: &[&ImportedSettings],
    (primary, primary_name): (usize, &str),
    parents: &mut [Option<usize>],
    notes: &mut ImportNotes,
) {
    let workload = |index: usize| {
        servers[index]
            .container
            .as_ref()
            .map_or("", |facts| &facts.workload)
    };
    let known = known_replicas(deployment, servers);
    // An assumption only fills a gap. Without an unknown, nothing else could assign a role.
    let shows_everything = !deployment.shows_replication()
        && notes
            .unknowns
            .iter()
            .all(|unknown| unknown.scope != UnknownScope::All)
        && servers
            .iter()
            .flat_map(|server| &server.container)
            .all(|facts| facts.second_start == SecondStart::Same);

    for (index, parent) in parents.iter_mut().enumerate() {
        if index == primary {
            *parent = None;
        } else if servers[index].is_replica() || known.contains(&index) {
            if *parent == Some(index) {
                notes.unknown(format!(
                    "{} has its own address in `replicaof`, which the drill replaces with that of \
                     {primary_name}. Correct the address.",
                    container_name(servers, index)
                ));
            }
            *parent = parent.filter(|other| *other != index).or(Some(primary));
        } else if has_hidden_role(servers[index]) {
            *parent = Some(primary);
            notes.assume(format!(
                "The servers whose settings are a guess replicate {primary_name}."
            ));
        } else if workload(index) == workload(primary) && shows_everything {
            notes.defect(
                DefectKind::NoReplica,
                &servers[index].place,
                format!(
                    "No instance of {} gets replicaof, so each is a primary with its own data. Add \
                 replicaof to the start script of the others, which erases their data.",
                    workload(index)
                ),
            );
        } else if workload(index) == workload(primary) {
            *parent = Some(primary);
            notes.unknown_in_script(format!(
                "No instance of {} is seen to get replicaof, so each may be a primary with \
                 its own data. The drill assumes that the others replicate {primary_name}. If \
                 nothing arranges that, add replicaof to their start script.",
                workload(index)
            ));
        }
    }
}

/// Returns whether an image or a script that is not understood gives a server its role.
fn has_hidden_role(server: &ImportedSettings) -> bool {
    server
        .container
        .as_ref()
        .is_some_and(|facts| facts.is_uncertain || facts.second_start == SecondStart::Unknown)
}

/// Returns the servers in `known-replica` lines, which Sentinel turns into replicas.
fn known_replicas(deployment: &ImportedDeployment, servers: &[&ImportedSettings]) -> Vec<usize> {
    deployment
        .service
        .replicas
        .iter()
        .filter_map(|name| Some(find_by_name(servers, name.split(':').next()?)?.0))
        .collect()
}

/// Names the servers that are not in `order`.
fn warn_of_others(
    servers: &[&ImportedSettings],
    order: &[usize],
    primary: &str,
    notes: &mut ImportNotes,
) {
    let others = (0..servers.len())
        .filter(|index| !order.contains(index))
        .filter_map(|index| Some(&servers[index].container.as_ref()?.workload))
        .unique()
        .join(", ");
    if !others.is_empty() {
        let text = format!(
            "The drill leaves out the servers that do not replicate {primary}: {others}. A replica \
             needs replicaof, which erases its own data, so first check that no client writes to it.",
        );
        notes.warn(&text);
        notes.leading.push(text);
    }
}

/// Reports a proxy that lists a server of the replication tree `order`, and a primary outside it.
/// Both pass any health check, so clients see two sets of data.
fn check_proxied_primaries(
    deployment: &ImportedDeployment,
    servers: &[&ImportedSettings],
    order: &[usize],
    notes: &mut ImportNotes,
) {
    let Some(proxy) = &deployment.proxy else {
        return;
    };
    let (inside, outside): (Vec<_>, Vec<_>) = proxy
        .servers
        .iter()
        .filter_map(|(host, _)| Some((host, find_by_name(servers, host)?.0)))
        .partition(|(_, index)| order.contains(index));
    if inside.is_empty() {
        return;
    }

    let primary = container_name(servers, order[0]);
    for (host, index) in outside {
        if !servers[index].is_replica() && !notes.is_ignored(host) {
            notes.topology_problem(format!(
                "The proxy leads to {primary} and {host}, which are both primaries with their own \
                 data. Take {host} out of the proxy, and copy the keys that you need to {primary}. \
                 Then give it replicaof, which erases its data, and list it again with a health \
                 check that expects role:master. If it is a replica already, pass --ignore {host}."
            ));
        }
    }
}

/// Returns `root` and all servers that replicate it, each after its own primary.
fn replication_tree(parents: &[Option<usize>], root: usize) -> Vec<usize> {
    let mut order = vec![root];
    let mut next = 0;
    while let Some(&parent) = order.get(next) {
        order.extend(parents.iter().positions(|other| *other == Some(parent)));
        next += 1;
    }
    order
}

/// Removes the last nodes, or adds replicas with the last one's settings.
fn resize(nodes: &mut Vec<ImportedNode>, total: usize) {
    let primary = nodes[0].name.clone();
    let settings = nodes[nodes.len() - 1].settings.clone();
    for name in (0..total).map(|ordinal| invent_replica_name(&primary, ordinal)) {
        if nodes.iter().all(|node| node.name != name) {
            let replica = ImportedNode::new(name, Some(primary.clone()), settings.clone());
            nodes.push(replica);
        }
    }
    nodes.truncate(total);
}
