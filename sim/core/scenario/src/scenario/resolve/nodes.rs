//! Validation of the nodes: replication topology, versions and configuration.

use std::collections::BTreeMap;

use super::{FieldError, Result, check, names};
use crate::scenario::ProxyHealthCheck;
use crate::scenario::defaults::DEFAULT_SAVE_POINTS;
use crate::scenario::format::{NodeSection, RestartRole, ScenarioFile};
use crate::scenario::identity::NO_VOLUME;
use crate::scenario::plan::NodePlan;
use crate::scenario::string_or_object::{ConfigOverrides, VersionName};
use rebound_engine::Duration;
use rebound_server::text::no_such;
use rebound_server::valkey::{
    AddressBook, Behaviour, Config, NodeId, Parameter, Persistence, RedirectLoopGuard,
};

/// The port of every DNS name.
pub(crate) const DNS_NAME_PORT: u16 = 6379;

/// Resolves the nodes and their addresses.
pub fn nodes(scenario: &ScenarioFile) -> Result<(Vec<NodePlan>, AddressBook)> {
    let written = &scenario.nodes;
    let shared = resolve_config("config", &Config::default(), scenario.config.as_ref())?;
    let ids = written.iter().zip(0..);
    let ids: BTreeMap<&str, NodeId> = ids.map(|(node, id)| (&*node.name, NodeId(id))).collect();

    let mut nodes = Vec::with_capacity(written.len());
    for (index, node) in written.iter().enumerate() {
        let path = format!("nodes[{index}]");
        let mut plan = NodePlan {
            name: node.name.clone(),
            replica_of: primary_of(&path, node, written, &ids)?,
            version: match &node.version {
                Some(name) => Some(node_version(format!("{path}.version"), name)?),
                None => None,
            },
            config: resolve_config(&format!("{path}.config"), &shared, node.config.as_ref())?,
        };

        // A `save` of `server_config` replaces the default too.
        let mut settings = scenario
            .server_config
            .keys()
            .chain(node.server_config.keys());
        let states_save =
            plan.config.save.is_some() || settings.any(|name| name.eq_ignore_ascii_case("save"));
        if !states_save && plan.config.persistence != Persistence::None {
            plan.config.save = DEFAULT_SAVE_POINTS.parse().ok();
        }
        nodes.push(plan);
    }

    check_no_cycles(&nodes)?;
    let mut primaries = (nodes.iter().enumerate()).filter(|(_, node)| node.replica_of.is_none());
    let allows_several = scenario.allow_several_primaries || scenario.cluster.is_some();
    if !allows_several
        && let Some((_, first)) = primaries.next()
        && let Some((index, second)) = primaries.next()
    {
        bail!(
            format!("nodes[{index}]"),
            "\"{}\" and \"{}\" are both primaries at the start: expected \"replica_of\", or \"allow_several_primaries\": true",
            first.name,
            second.name
        );
    }

    Ok((nodes, names::address_book(scenario)?))
}

/// Returns the initial targets of each DNS name, and adds its address after those of the nodes.
pub fn named(
    scenario: &ScenarioFile,
    names: &names::ScenarioNameTable<'_>,
    addresses: &mut AddressBook,
) -> Result<Vec<Vec<NodeId>>> {
    (scenario.names.iter().enumerate())
        .map(|(index, named)| {
            let path = format!("names[{index}]");
            (addresses.intern(&named.name, DNS_NAME_PORT))
                .map_err(|why| FieldError::new(&path, why))?;
            names.node_list(&format!("{path}.leads_to"), &named.leads_to)
        })
        .collect()
}

/// Returns the health checks, each after the index of its name.
pub(super) fn proxies(scenario: &ScenarioFile) -> Result<Vec<(usize, ProxyHealthCheck)>> {
    let checks: Vec<_> = scenario
        .names
        .iter()
        .enumerate()
        .filter_map(|(index, name)| Some((index, name.health_check?)))
        .collect();

    for (index, health) in &checks {
        let path = |field| format!("names[{index}].health_check.{field}");
        for (field, time) in [("every", Some(health.every)), ("timeout", health.timeout)] {
            if time.is_some_and(|time| !(Duration::millis(10)..=super::LONGEST_RUN).contains(&time))
            {
                bail!(path(field), "expected a time from 10ms to an hour");
            }
        }
        for (field, count) in [("rise", health.rise), ("fall", health.fall)] {
            check::between(path(field), u64::from(count), 1, 100)?;
        }
    }
    Ok(checks)
}

/// Returns the primary, if any, of each node with `restarts_as`.
pub(super) fn restart_roles(scenario: &ScenarioFile) -> Result<BTreeMap<NodeId, Option<NodeId>>> {
    let names: Vec<&str> = scenario.nodes.iter().map(|node| &*node.name).collect();
    let mut roles = BTreeMap::new();

    for (id, node) in (0..).map(NodeId).zip(&scenario.nodes) {
        let Some(role) = &node.restarts_as else {
            continue;
        };
        let path = format!("nodes[{}].restarts_as", id.0);
        if scenario.cluster.is_some() {
            bail!(
                path,
                "a cluster node takes its role from nodes.conf: remove the field"
            );
        }

        let primary = match role {
            RestartRole::Primary => None,
            RestartRole::ReplicaOf(wanted) if *wanted == node.name => {
                bail!(
                    path,
                    "the node would replicate itself: expected another node, or \"primary\""
                );
            }
            RestartRole::ReplicaOf(wanted) => {
                let Some(index) = names.iter().position(|name| name == wanted) else {
                    return Err(FieldError::new(
                        path,
                        no_such("node", "nodes", wanted, &names),
                    ));
                };
                Some(NodeId(index as u16))
            }
        };
        roles.insert(id, primary);
    }
    Ok(roles)
}

/// Returns the nodes whose `persistence` is `no-volume`. Their [`Config`] has [`Persistence::None`].
pub(super) fn without_volume(scenario: &ScenarioFile) -> impl Iterator<Item = NodeId> {
    (0..)
        .map(NodeId)
        .zip(&scenario.nodes)
        .filter_map(|(id, node)| {
            let mut configs = node.config.iter().chain(&scenario.config);
            (configs.find_map(|config| config.0.get("persistence"))? == NO_VOLUME).then_some(id)
        })
}

/// Returns the first node that starts as a primary.
pub(super) fn first_primary(nodes: &[NodePlan]) -> NodeId {
    let index = nodes.iter().position(|node| node.replica_of.is_none());
    NodeId(index.unwrap_or(0) as u16)
}

fn primary_of(
    path: &str,
    node: &NodeSection,
    all: &[NodeSection],
    ids: &BTreeMap<&str, NodeId>,
) -> Result<Option<NodeId>> {
    let Some(wanted) = &node.replica_of else {
        return Ok(None);
    };
    let Some(id) = ids.get(wanted.as_str()) else {
        let names: Vec<&str> = all.iter().map(|node| node.name.as_str()).collect();
        let message = no_such("node", "nodes", wanted, &names);
        return Err(FieldError::new(format!("{path}.replica_of"), message));
    };
    Ok(Some(*id))
}

/// Requires every replication chain to end at a primary.
fn check_no_cycles(nodes: &[NodePlan]) -> Result<()> {
    for (index, node) in nodes.iter().enumerate() {
        let mut chain = vec![node.name.as_str()];
        let mut next = node.replica_of;
        while let Some(primary) = next {
            let Some(above) = nodes.get(usize::from(primary.0)) else {
                break;
            };
            chain.push(&above.name);
            if chain.len() > nodes.len() + 1 || above.name == node.name {
                bail!(
                    format!("nodes[{index}].replica_of"),
                    "replicas in a cycle: {} (expected a primary at the end)",
                    chain.join(" -> ")
                );
            }
            next = above.replica_of;
        }
    }
    Ok(())
}

/// Applies `changes` to `base` and validates the result.
fn resolve_config(path: &str, base: &Config, changes: Option<&ConfigOverrides>) -> Result<Config> {
    let Some(ConfigOverrides(changes)) = changes else {
        return Ok(base.clone());
    };

    let mut changes = changes.clone();
    if let Some(persistence) = changes.get_mut("persistence") {
        let known = ["none", NO_VOLUME, "last-sync", "everything"];
        if let Some(unknown) = persistence.as_str().filter(|value| !known.contains(value)) {
            return Err(FieldError::new(
                format!("{path}.persistence"),
                no_such("value", "values", unknown, &known),
            ));
        }
        // The model's `Config` has no such value. `without_volume` lists these nodes for the plan.
        if persistence == NO_VOLUME {
            *persistence = "none".into();
        }
    }

    let config = super::cluster::config_with_changes(path, base, &changes)?;
    let at = |key: &str| format!("{path}.{key}");
    // These are the simulator's limits, which differ from those of `CONFIG SET`.
    for (parameter, value, max) in [
        (Parameter::Hz, u64::from(config.hz), 500),
        (
            Parameter::ReplPingReplicaPeriod,
            config.repl_ping_replica_period.into(),
            1 << 31,
        ),
        (Parameter::Maxclients, config.maxclients.into(), 10_000_000),
    ] {
        check::between(at(parameter.name()), value, 1, max)?;
    }
    let backlog = Parameter::ReplBacklogSize.name();
    check::between(at(backlog), config.repl_backlog_size, 0, 1 << 40)?;
    check::between(at("value-size"), config.value_size, 0, 1 << 20)?;

    if config.appendonly && config.persistence == Persistence::Everything {
        bail!(
            at("persistence"),
            "\"everything\" would override appendonly and appendfsync: expected \"last-sync\" or \"none\""
        );
    }
    check::require_positive(at(Parameter::ReplTimeout.name()), config.repl_timeout)?;
    if config.tcp_keepalive != Duration::ZERO && config.tcp_keepalive < Duration::secs(1) {
        bail!(
            at(Parameter::TcpKeepalive.name()),
            "{} is too short: expected at least 1s, or 0s to turn it off",
            config.tcp_keepalive
        );
    }

    let delays = [
        (
            Parameter::ReplDisklessSyncDelay,
            config.repl_diskless_sync_delay,
        ),
        (Parameter::MinReplicasMaxLag, config.min_replicas_max_lag),
        (Parameter::ShutdownTimeout, config.shutdown_timeout),
    ];
    let delays = delays.map(|(parameter, span)| (parameter.name(), span));
    for (key, span) in delays.into_iter().chain(config.machine_times()) {
        check::not_longer_than_a_run(at(key), span)?;
    }
    Ok(config)
}

/// Resolves one node's version, which cannot include a remedy for clients.
pub(super) fn node_version(path: String, name: &VersionName) -> Result<&'static Behaviour> {
    let version = names::version(&path, name)?;
    match version.client_guard {
        RedirectLoopGuard::AsLibrary => Ok(version),
        RedirectLoopGuard::Everywhere => Err(FieldError::new(
            path,
            "\"bounce-guard\" is a client rule: expected it in the scenario's version, or in \
             a client's library",
        )),
    }
}
