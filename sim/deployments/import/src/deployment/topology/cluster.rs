//! The shards of a cluster, and the settings of each of its nodes.

use rebound_engine::CompactSort;
use rebound_sim::scenario::MAX_NODES;
use rebound_sim::valkey::HASH_SLOTS;

use super::ImportedNode;
use super::containers::container_name;
use crate::defect::DefectKind;
use crate::deployment::ImportedDeployment;
use crate::deployment::settings::ImportedSettings;
use crate::files::ClusterNodesEntry;
use crate::notes::ImportNotes;
use crate::source::node_name;
use rebound_view::count;

/// The fewest primaries with which a cluster fails over.
const ASSUMED_SHARDS: usize = 3;

/// Returns the nodes of a cluster: each primary, followed by its replicas.
pub fn nodes(
    deployment: &ImportedDeployment,
    replicas: Option<usize>,
    notes: &mut ImportNotes,
) -> Result<Vec<ImportedNode>, String> {
    let mut members: Vec<_> = deployment
        .servers()
        .filter(|server| server.is_cluster())
        .collect();
    // If no input has `cluster-enabled yes`, all servers are taken to be members.
    if members.is_empty() {
        members.extend(deployment.servers());
    }

    let entries = &deployment.cluster_nodes;
    if entries.is_empty()
        && let Some(creation) = &deployment.cluster_creation
        && creation.nodes.is_some_and(|nodes| nodes != members.len())
    {
        notes.unknown(format!(
            "{}: this command does not name the {} that the drill has. Pass the output of \
             CLUSTER NODES as well.",
            creation.place,
            count(members.len() as u64, "node")
        ));
    }

    // `CLUSTER NODES` shows the shards. Without it, the inputs are taken to describe every node if
    // they are manifests, or enough files for the smallest cluster with one replica per shard.
    let is_complete = !deployment.containers.is_empty() || members.len() >= 2 * ASSUMED_SHARDS;
    let shards = if !entries.is_empty() {
        if replicas.is_some() {
            return Err("--replicas: CLUSTER NODES lists the replicas: remove the option".into());
        }
        assign_files(listed_shards(entries, notes), &members, notes)
    } else if is_complete {
        created_shards(&members, replicas.or(deployment.cluster_replicas), notes)
    } else {
        assign_files(
            assumed_shards(replicas.unwrap_or(1), notes),
            &members,
            notes,
        )
    };

    // Keep the shards that fit in a scenario.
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
            "the cluster has no usable shard: expected a primary with fewer than {MAX_NODES} \
             replicas"
        ));
    }
    if kept < total {
        notes.assume(format!(
            "A scenario has at most {MAX_NODES} nodes, so it keeps {kept} of {total} shards and \
             divides the slots among them. One shard then serves a larger share of the commands \
             than in your cluster."
        ));
    }

    // If no node lists slots, the scenario divides them evenly.
    if kept < total || assigned_slots(&nodes) == 0 {
        for node in &mut nodes {
            node.slots = None;
        }
    }
    Ok(nodes)
}

/// Divides `members` like `valkey-cli --cluster create`, which makes the first ones primaries.
fn created_shards(
    members: &[&ImportedSettings],
    replicas: Option<usize>,
    notes: &mut ImportNotes,
) -> Vec<Vec<ImportedNode>> {
    let mut members = members.to_vec();
    members.compact_sort_by_key(|member| member.is_replica());
    let primaries = members.partition_point(|member| !member.is_replica());
    let shards = if primaries < members.len() && replicas.is_none() {
        primaries
    } else {
        let default_replicas = usize::from(members.len() >= 2 * ASSUMED_SHARDS);
        members.len() / (replicas.unwrap_or(default_replicas) + 1)
    };
    let shards = shards.max(1);

    notes.assume(format!(
        "The cluster has {} in {}, with the primaries first (--replicas). Pass the output of \
         CLUSTER NODES for yours.",
        count(members.len() as u64, "node"),
        count(shards as u64, "shard")
    ));

    let name = |index: usize| container_name(&members, index);
    let node = |index| {
        let primary = (index >= shards).then(|| name(index % shards));
        ImportedNode::new(name(index), primary, members[index].clone())
    };
    (0..shards)
        .map(|shard| (shard..members.len()).step_by(shards).map(node).collect())
        .collect()
}

/// Gives each file to the node with its port, or else to the next one with its role.
fn assign_files(
    mut shards: Vec<Vec<ImportedNode>>,
    files: &[&ImportedSettings],
    notes: &mut ImportNotes,
) -> Vec<Vec<ImportedNode>> {
    let apply = |node: &mut ImportedNode, file: &ImportedSettings| {
        // The node's settings so far come from its flags in `CLUSTER NODES`, which outrank files.
        let from_flags = std::mem::replace(&mut node.settings, file.clone());
        node.settings.config.extend(from_flags.config);
    };

    let mut free: Vec<&mut ImportedNode> = shards.iter_mut().flatten().collect();
    for file in files {
        // The best match has the name of the reply's server, then the port, then the role.
        let mismatch = |index: &usize| {
            let node = &free[*index];
            (
                file.place.server.as_deref() != Some(&node.name),
                node.name.rsplit(':').next() != Some(file.port()),
                node.replica_of.is_some() != file.is_replica(),
            )
        };
        let Some(index) = (0..free.len()).min_by_key(mismatch) else {
            break;
        };
        if files.len() > 1 && file.container.is_none() && file.place.server.is_none() {
            notes.assume(format!(
                "{} describes {}.",
                file.place.file, free[index].name
            ));
        }
        apply(free.remove(index), file);
    }

    if !free.is_empty()
        && let Some(first) = files.iter().min_by_key(|file| file.is_replica())
    {
        notes.assume(format!(
            "Nodes without a file of their own have the settings of {}.",
            first.place.file
        ));
        for node in free {
            apply(node, first);
        }
    }
    shards
}

fn assigned_slots(nodes: &[ImportedNode]) -> usize {
    let ranges = nodes.iter().flat_map(|node| node.slots.iter().flatten());
    ranges
        .map(|(first, last)| usize::from(last - first) + 1)
        .sum()
}

/// Returns whether the nodes list their slots, and some slot is not among them.
pub(crate) fn leaves_slots_uncovered(nodes: &[ImportedNode]) -> bool {
    (1..usize::from(HASH_SLOTS)).contains(&assigned_slots(nodes))
}

fn assumed_shards(replicas: usize, notes: &mut ImportNotes) -> Vec<Vec<ImportedNode>> {
    notes.assume(format!(
        "The cluster has {ASSUMED_SHARDS} shards with {} each. Pass the output of CLUSTER NODES \
         for yours.",
        count(replicas as u64, "replica")
    ));
    let node = |shard, ordinal| {
        let name = format!("shard-{shard}-{ordinal}");
        let primary = (ordinal > 0).then(|| format!("shard-{shard}-0"));
        ImportedNode::new(name, primary, ImportedSettings::default())
    };
    let shard = |shard| (0..=replicas).map(|ordinal| node(shard, ordinal)).collect();
    (0..ASSUMED_SHARDS).map(shard).collect()
}

/// Returns the shards in the order of their slots.
fn listed_shards(entries: &[ClusterNodesEntry], notes: &mut ImportNotes) -> Vec<Vec<ImportedNode>> {
    let is_member = |entry: &&ClusterNodesEntry| {
        let is_gone = ["fail", "handshake", "noaddr"]
            .iter()
            .any(|flag| entry.has_flag(flag));
        !entry.slots.is_empty() || !is_gone
    };
    let members: Vec<&ClusterNodesEntry> = entries.iter().filter(is_member).collect();

    let name = |entry: &ClusterNodesEntry| {
        // Pods swap addresses, so a stale entry can have that of another node.
        let sharing = members
            .iter()
            .filter(|other| other.port == entry.port && other.ip == entry.ip);
        match node_name(&entry.ip, &entry.port.to_string()) {
            Some(name) if sharing.count() == 1 => name,
            Some(_) | None => format!("node-{}", entry.id),
        }
    };
    let node = |entry: &ClusterNodesEntry, primary: Option<&ClusterNodesEntry>| {
        let mut settings = ImportedSettings::default();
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
            .filter(|member| member.primary.as_ref() == Some(&primary.id));
        let replicas = replicas.map(|replica| node(replica, Some(primary)));
        [node(primary, None)].into_iter().chain(replicas).collect()
    };
    let shards: Vec<Vec<ImportedNode>> = primaries.into_iter().map(shard).collect();

    // A member with `fail` still owns slots, so its failover has not happened. `fail?` is PFAIL.
    for suspect in members
        .iter()
        .filter(|member| member.has_flag("fail?") || member.has_flag("fail"))
    {
        notes.unknown(format!(
            "{} may be down, but runs in the drill. Ask again once it is up or replaced.",
            name(suspect)
        ));
    }

    for owner in members.iter().filter(|member| member.has_flag("fail")) {
        let is_replica = |other: &&ClusterNodesEntry| other.primary.as_ref() == Some(&owner.id);
        if !members.iter().any(is_replica) {
            let ranges = owner
                .slots
                .iter()
                .map(|(first, last)| format!("{first}-{last}"));
            notes.defect(DefectKind::FailedOwner, &owner.place, format!(
                "The slots {} belong to {}, which has failed and has no working replica. Nothing \
                 serves them until that node returns.",
                ranges.collect::<Vec<_>>().join(", "),
                name(owner)
            ));
        }
    }

    let omitted = entries
        .len()
        .saturating_sub(shards.iter().map(Vec::len).sum());
    if omitted > 0 {
        notes.assume(format!(
            "The scenario leaves out {} that failed, had not joined, or had no primary.",
            count(omitted as u64, "node")
        ));
    }
    if members.iter().any(|member| member.is_migrating) {
        let text = "The cluster starts healthy: every slot's owner is up, and no slot is \
            migrating.";
        notes.assume(text);
    }
    shards
}
