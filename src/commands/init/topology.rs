//! Builds the node list for `rebound init` from its input files, and adds any missing nodes.

use rebound_engine::CompactSort;
use rebound_host::info::member;
use rebound_sim::scenario::MAX_NODES;
use rebound_sim::valkey::HASH_SLOTS;

use super::cluster_nodes::ClusterNodesEntry;
use super::deployment::ImportedDeployment;
use super::settings::{ImportedSettings, node_name};
use crate::render::text::format::count;

/// The fewest primaries with which a cluster fails over.
const ASSUMED_SHARDS: usize = 3;

/// A node of the scenario.
pub struct ImportedNode {
    pub name: String,
    pub replica_of: Option<String>,
    /// The first and last slot of each range. `None` leaves the division to the scenario.
    pub slots: Option<Vec<(u16, u16)>>,
    pub settings: ImportedSettings,
}

/// Returns the complete settings of a node with the file `own`. A node without a file is taken to
/// be configured like the other nodes.
fn node_settings(
    deployment: &ImportedDeployment,
    own: Option<&ImportedSettings>,
) -> ImportedSettings {
    let shared = deployment.primary.as_ref();
    let own = own.or(shared).or(deployment.replicas.first());
    let included = shared.filter(|_| own.is_some_and(|own| own.has_include));
    let mut settings = deployment.observed.clone();
    for layer in included.into_iter().chain(own) {
        settings.overlay(layer);
    }
    settings
}

/// Returns a primary, followed by its replicas.
pub fn replicated(
    deployment: &ImportedDeployment,
    wanted: Option<usize>,
    assumptions: &mut Vec<String>,
) -> Vec<ImportedNode> {
    let primary = primary_name(deployment);
    let names = replica_names(deployment, &primary, wanted, assumptions);
    let files = &deployment.replicas;
    let is_unmatched =
        |file: &&ImportedSettings| file.own_name().is_none_or(|it| !names.contains(&it));
    let mut unmatched = files.iter().filter(is_unmatched);
    let mut nodes = vec![ImportedNode {
        name: primary.clone(),
        replica_of: None,
        slots: None,
        settings: node_settings(deployment, None),
    }];
    for name in &names {
        let own = files.iter().find(|it| it.own_name().as_ref() == Some(name));
        let own = own.or_else(|| unmatched.next()).or(files.first());
        nodes.push(ImportedNode {
            name: name.clone(),
            replica_of: Some(primary.clone()),
            slots: None,
            settings: node_settings(deployment, own),
        });
    }
    nodes
}

fn primary_name(deployment: &ImportedDeployment) -> String {
    let mut infos = deployment.server_infos.iter();
    (deployment.service.primary.clone())
        .or_else(|| infos.find_map(|it| node_name(it.get("master_host")?, it.get("master_port")?)))
        .or_else(|| (deployment.replicas.iter()).find_map(ImportedSettings::primary_name))
        .or_else(|| deployment.primary.as_ref()?.own_name())
        .unwrap_or_else(|| "valkey-0".to_owned())
}

fn replica_names(
    deployment: &ImportedDeployment,
    primary: &str,
    wanted: Option<usize>,
    assumptions: &mut Vec<String>,
) -> Vec<String> {
    // Sentinel and `INFO` may have different names for one replica, so only one list is used.
    let mut listed = deployment.service.replicas.clone();
    if listed.is_empty() {
        let infos = deployment.server_infos.iter();
        let infos = infos.filter(|info| info.get("role") == Some("master"));
        let name = |entry| node_name(member(entry, "ip")?, member(entry, "port")?);
        listed.extend(infos.flat_map(|info| info.list("slave")).filter_map(name));
    }
    let files = &deployment.replicas;
    let is_listed = !listed.is_empty();
    if !is_listed {
        listed.extend(files.iter().filter_map(ImportedSettings::own_name));
    }
    let mut names: Vec<String> = Vec::new();
    let add = |names: &mut Vec<String>, name: String| {
        let is_same = |other: &str| other.eq_ignore_ascii_case(&name);
        if !is_same(primary) && !names.iter().any(|other| is_same(other)) {
            names.push(name);
        }
    };
    listed.into_iter().for_each(|name| add(&mut names, name));
    let shown = is_listed.then_some(names.len());
    let known = wanted.or(shown).or(deployment.service.replica_count);
    let total = known.unwrap_or(files.len().max(2));
    if known.is_none() {
        assumptions.push(format!("The primary has {total} replicas (--replicas)."));
    }
    let kept = total.min(MAX_NODES - 1);
    if kept < total {
        assumptions.push(format!(
            "A scenario has at most {MAX_NODES} nodes, so it keeps {kept} of {total} replicas."
        ));
    }
    (0..=kept).for_each(|ordinal| add(&mut names, invent_replica_name(primary, ordinal)));
    names.truncate(kept);
    names
}

/// Invents a replica's name. A primary such as `db-0.headless` is a pod of a StatefulSet, whose
/// other pods differ only in the ordinal.
fn invent_replica_name(primary: &str, ordinal: usize) -> String {
    /// A larger number is more likely a year or a version.
    const MAX_ORDINAL: usize = 15;
    let (label, domain) = primary.split_at(primary.find(['.', ':']).unwrap_or(primary.len()));
    match label.rsplit_once('-') {
        Some((set, own)) if own.parse::<usize>().is_ok_and(|own| own <= MAX_ORDINAL) => {
            format!("{set}-{ordinal}{domain}")
        }
        Some(_) | None => format!("replica-{}", ordinal + 1),
    }
}

/// Returns the nodes of a cluster: each primary, followed by its replicas.
pub fn cluster(
    deployment: &ImportedDeployment,
    replicas: Option<usize>,
    assumptions: &mut Vec<String>,
) -> Result<Vec<ImportedNode>, String> {
    let settings = node_settings(deployment, None);
    let entries = &deployment.cluster_nodes;
    let shards = match (entries.is_empty(), replicas) {
        (true, _) => assumed_shards(replicas.unwrap_or(1), &settings, assumptions),
        (false, None) => listed_shards(entries, &settings, assumptions),
        (false, Some(_)) => {
            return Err("--replicas: CLUSTER NODES lists the replicas: remove the option".into());
        }
    };
    let total = shards.len();
    let mut nodes = Vec::new();
    let mut kept = 0;
    for shard in shards {
        if nodes.len() + shard.len() <= MAX_NODES {
            nodes.extend(shard);
            kept += 1;
        }
    }
    if kept == 0 {
        return Err(format!(
            "the cluster has no usable shard: expected a primary with fewer than {MAX_NODES} replicas"
        ));
    }
    if kept < total {
        assumptions.push(format!(
            "A scenario has at most {MAX_NODES} nodes, so it keeps {kept} of {total} shards and \
             divides the slots among them. One shard then serves a larger share of the commands \
             than in your cluster."
        ));
    }
    if kept < total || assigned_slots(&nodes) == 0 {
        nodes.iter_mut().for_each(|node| node.slots = None);
    }
    Ok(nodes)
}

fn assigned_slots(nodes: &[ImportedNode]) -> usize {
    let ranges = nodes.iter().flat_map(|node| node.slots.iter().flatten());
    ranges
        .map(|(first, last)| usize::from(last - first) + 1)
        .sum()
}

/// Returns whether the nodes list their slots, and some slot is not among them.
pub fn leaves_slots_uncovered(nodes: &[ImportedNode]) -> bool {
    (1..usize::from(HASH_SLOTS)).contains(&assigned_slots(nodes))
}

fn assumed_shards(
    replicas: usize,
    settings: &ImportedSettings,
    assumptions: &mut Vec<String>,
) -> Vec<Vec<ImportedNode>> {
    assumptions.push(format!(
        "The cluster has {ASSUMED_SHARDS} shards with {} each. Pass the output of CLUSTER NODES for \
         yours.",
        count(replicas as u64, "replica")
    ));
    let node = |shard, ordinal| ImportedNode {
        name: format!("shard-{shard}-{ordinal}"),
        replica_of: (ordinal > 0).then(|| format!("shard-{shard}-0")),
        slots: None,
        settings: settings.clone(),
    };
    let shard = |shard| (0..=replicas).map(|ordinal| node(shard, ordinal)).collect();
    (0..ASSUMED_SHARDS).map(shard).collect()
}

/// Returns the shards in the order of their slots.
fn listed_shards(
    entries: &[ClusterNodesEntry],
    settings: &ImportedSettings,
    assumptions: &mut Vec<String>,
) -> Vec<Vec<ImportedNode>> {
    let is_member = |entry: &&ClusterNodesEntry| {
        let is_gone = ["fail", "handshake", "noaddr"].map(|flag| entry.has_flag(flag));
        !entry.slots.is_empty() || !is_gone.contains(&true)
    };
    let members: Vec<&ClusterNodesEntry> = entries.iter().filter(is_member).collect();
    let name = |entry: &ClusterNodesEntry| {
        // Pods swap addresses, so a stale entry can have that of another node.
        let sharing = members
            .iter()
            .filter(|it| it.port == entry.port && it.ip == entry.ip);
        let name = node_name(&entry.ip, &entry.port.to_string()).filter(|_| sharing.count() == 1);
        name.unwrap_or_else(|| format!("node-{}", entry.id))
    };
    let node = |entry: &ClusterNodesEntry, primary: Option<&ClusterNodesEntry>| {
        let mut settings = settings.clone();
        if entry.has_flag("nofailover") {
            (settings.config).insert("cluster-replica-no-failover".to_owned(), true.into());
        }
        ImportedNode {
            name: name(entry),
            replica_of: primary.map(name),
            slots: primary.is_none().then(|| entry.slots.clone()),
            settings,
        }
    };
    let mut primaries = members.clone();
    primaries.retain(|entry| entry.primary.is_none());
    primaries.compact_sort_by_key(|entry| entry.slots.first().map_or(HASH_SLOTS, |range| range.0));
    let shard = |primary: &ClusterNodesEntry| {
        let replicas = members
            .iter()
            .filter(|it| it.primary.as_ref() == Some(&primary.id));
        let replicas = replicas.map(|replica| node(replica, Some(primary)));
        [node(primary, None)].into_iter().chain(replicas).collect()
    };
    let shards: Vec<Vec<ImportedNode>> = primaries.into_iter().map(shard).collect();
    let omitted = entries
        .len()
        .saturating_sub(shards.iter().map(Vec::len).sum());
    if omitted > 0 {
        assumptions.push(format!(
            "The scenario leaves out {} that failed, had not joined, or had no primary.",
            count(omitted as u64, "node")
        ));
    }
    if members
        .iter()
        .any(|it| it.is_migrating || it.has_flag("fail"))
    {
        let text =
            "The cluster starts healthy: every slot's owner is up, and no slot is migrating.";
        assumptions.push(text.to_owned());
    }
    shards
}
