//! Validation of cluster mode, and the initial assignment of slots.

use super::names::ScenarioNameTable;
use super::nodes::DNS_NAME_PORT;
use super::{FieldError, Result, check};
use crate::scenario::ClusterPlan;
use crate::scenario::format::{NodeSection, ScenarioFile, StepSpec};
use crate::scenario::plan::NodePlan;
use rebound_server::text::quoted;
use rebound_server::valkey::{
    AddressBook, Behaviour, Config, ConfigSetting, HASH_SLOTS, HashSlot, NodeId, Parameter,
};
use serde_json::{Map, Value};

/// The maximum number of keys that share a hash tag.
const MAX_PER_TAG: u64 = 1_000_000;

/// First and last slot of a range.
type SlotBounds = (HashSlot, HashSlot);

/// Resolves the `cluster` section and assigns the slots: evenly, unless some node lists its own.
/// Without that section, no node may have a field of cluster mode.
pub fn cluster(scenario: &ScenarioFile, nodes: &[NodePlan]) -> Result<Option<ClusterPlan>> {
    let Some(written) = &scenario.cluster else {
        let has_cluster_field = |node: &NodeSection| node.slots.is_some() || node.alone;
        return match scenario.nodes.iter().position(has_cluster_field) {
            None => Ok(None),
            Some(index) if scenario.nodes[index].alone => Err(FieldError::new(
                format!("nodes[{index}].alone"),
                "\"alone\" applies only to cluster nodes: expected \"cluster\": {} next to \
                 \"nodes\"",
            )),
            Some(index) => Err(FieldError::new(
                format!("nodes[{index}].slots"),
                "standalone servers have no slots: expected \"cluster\": {} next to \"nodes\"",
            )),
        };
    };

    let keys_per_tag = written.keys_per_tag.unwrap_or(1);
    check::between("cluster.keys_per_tag", keys_per_tag, 1, MAX_PER_TAG)?;
    check_no_chains(nodes)?;
    // A lone node starts as a cluster of its own, without peers or slots.
    let alone = resolve_lone_nodes(scenario, nodes)?;

    // An empty list only exempts its node from the even division, unless slots may stay uncovered.
    let listed = resolve_explicit_slots(scenario, nodes)?;
    let has_list = scenario.nodes.iter().any(|node| node.slots.is_some());
    let is_explicit = listed.iter().any(|ranges| !ranges.is_empty());
    let slots = if is_explicit || (has_list && written.uncovered) {
        listed
    } else {
        let is_exempt = |node: &NodeSection| node.alone || node.slots.is_some();
        let exempt: Vec<bool> = scenario.nodes.iter().map(is_exempt).collect();
        even_slots(nodes, &exempt)
    };
    if let Some((first, last)) = first_free(&slots)
        && !written.uncovered
    {
        bail!(
            "nodes",
            "no node owns {}: expected it in some primary's \"slots\", or \"uncovered\": true in \"cluster\"",
            describe_slots(first, last)
        );
    }

    Ok(Some(ClusterPlan {
        slots,
        alone,
        // The nodes start as after a recent `CLUSTER MEET`, rather than from `nodes.conf`.
        loaded: false,
        keys_per_tag,
    }))
}

/// Applies `changes` to `base`. `cluster-replica-no-failover` takes a word as well as a boolean, and
/// sets two fields.
pub(super) fn config_with_changes(
    path: &str,
    base: &Config,
    changes: &Map<String, Value>,
) -> Result<Config> {
    let parameter = Parameter::ClusterReplicaNoFailover;
    let mut changes = changes.clone();
    let written = changes.remove(parameter.name());
    let mut config: Config = check::with_changes(path, base, &changes)?;
    config.cluster_replica_no_failover_if_empty = base.cluster_replica_no_failover_if_empty;
    let Some(written) = written else {
        return Ok(config);
    };
    let word = written.as_bool().map(|yes| if yes { "yes" } else { "no" });
    let word = word.or(written.as_str()).unwrap_or_default();
    let Ok(setting) = ConfigSetting::read(parameter, word) else {
        bail!(
            format!("{path}.{}", parameter.name()),
            "found {written}, expected true, false or \"if-empty\""
        );
    };
    setting.apply(&mut config);
    Ok(config)
}

/// Rejects `cluster-replica-no-failover if-empty` at a node whose version would not start with it.
pub(super) fn check_no_failover(
    scenario: &ScenarioFile,
    nodes: &[NodePlan],
    version: &'static Behaviour,
) -> Result<()> {
    let key = Parameter::ClusterReplicaNoFailover.name();
    for (index, (node, written)) in nodes.iter().zip(&scenario.nodes).enumerate() {
        let version = node.version.unwrap_or(version);
        if node.config.cluster_replica_no_failover_if_empty && !version.cluster.no_failover_if_empty
        {
            let own = written
                .config
                .as_ref()
                .filter(|own| own.0.contains_key(key));
            let section = own.map_or("config".to_owned(), |_| format!("nodes[{index}].config"));
            bail!(
                format!("{section}.{key}"),
                "\"if-empty\" is new in 9.2, but {} runs {}: expected true, false, or \"version\": \"9.2\"",
                quoted(&node.name),
                version.name
            );
        }
    }
    Ok(())
}

/// Records the hostnames that nodes announce to clients.
pub(crate) fn record_hostnames(
    scenario: &ScenarioFile,
    names: &ScenarioNameTable<'_>,
    addresses: &mut AddressBook,
) -> Result<()> {
    for (index, node) in scenario.nodes.iter().enumerate() {
        let Some(hostname) = &node.hostname else {
            continue;
        };
        let path = format!("nodes[{index}].hostname");
        if scenario.cluster.is_none() {
            bail!(
                path,
                "only cluster nodes announce a hostname: expected \"cluster\": {{}} next \
                 to \"nodes\", or REPLICAOF with the name in the timeline"
            );
        }
        let endpoint = names.address_of(names.dns_name(&path, hostname)?);
        if node.port.is_some_and(|port| port != DNS_NAME_PORT) {
            bail!(
                path,
                "names always use port {DNS_NAME_PORT}: expected no other \"port\""
            );
        }
        addresses.announce(NodeId(index as u16), endpoint);
    }
    Ok(())
}

/// A node of a cluster replicates a primary, never another replica
/// (8.0.1, `clusterCommandSpecial`, cluster_legacy.c: `CLUSTER REPLICATE`).
fn check_no_chains(nodes: &[NodePlan]) -> Result<()> {
    for (index, node) in nodes.iter().enumerate() {
        let above = node.replica_of.and_then(|id| nodes.get(usize::from(id.0)));
        if let Some(above) = above.filter(|above| above.replica_of.is_some()) {
            bail!(
                format!("nodes[{index}].replica_of"),
                "\"{}\" is a replica itself: in a cluster, expected a primary",
                above.name
            );
        }
    }
    Ok(())
}

/// Returns for each node whether it starts alone. Such a node has no slots, replicas or primary.
fn resolve_lone_nodes(scenario: &ScenarioFile, nodes: &[NodePlan]) -> Result<Vec<bool>> {
    for (index, node) in scenario
        .nodes
        .iter()
        .enumerate()
        .filter(|(_, node)| node.alone)
    {
        let replica = (nodes.iter()).find(|other| other.replica_of == Some(NodeId(index as u16)));
        let what = match replica {
            Some(replica) => format!("\"{}\" is its replica", replica.name),
            None if node.slots.is_some() => "it has \"slots\"".to_owned(),
            None if node.replica_of.is_some() => "it has a primary".to_owned(),
            None => continue,
        };
        bail!(
            format!("nodes[{index}].alone"),
            "{what}: not allowed for a node that starts alone"
        );
    }
    Ok(scenario.nodes.iter().map(|node| node.alone).collect())
}

/// Divides the slots as `valkey-cli --cluster create` does: as evenly as possible, in the order of
/// the nodes (8.0.1, valkey-cli.c, `clusterManagerCommandCreate`).
fn even_slots(nodes: &[NodePlan], exempt: &[bool]) -> Vec<Vec<SlotBounds>> {
    let has_slots = |(node, exempt): &(&NodePlan, &bool)| node.replica_of.is_none() && !**exempt;
    let count = nodes.iter().zip(exempt).filter(has_slots).count() as u32;
    let mut nth = 0;
    let mut first = 0;
    let share = |node: (&NodePlan, &bool)| {
        if !has_slots(&node) {
            return Vec::new();
        }
        nth += 1;
        // The next range starts at 16384 · nth / count, rounded half up.
        let next = (2 * nth * u32::from(HASH_SLOTS) + count) / (2 * count);
        let range = (HashSlot(first), HashSlot(next as u16 - 1));
        first = next as u16;
        vec![range]
    };
    nodes.iter().zip(exempt).map(share).collect()
}

/// Returns the sorted slot ranges that each node lists. A slot may have only one owner.
fn resolve_explicit_slots(
    scenario: &ScenarioFile,
    nodes: &[NodePlan],
) -> Result<Vec<Vec<SlotBounds>>> {
    let mut owners: Vec<Option<&str>> = vec![None; usize::from(HASH_SLOTS)];
    let mut ranges_by_node = Vec::with_capacity(nodes.len());
    for (index, node) in scenario.nodes.iter().enumerate() {
        let path = format!("nodes[{index}].slots");
        if node.slots.is_some() && node.replica_of.is_some() {
            bail!(
                path,
                "a replica has no slots of its own: expected them at its primary"
            );
        }

        let mut ranges = Vec::new();
        for (nth, text) in node.slots.iter().flatten().enumerate() {
            let path = format!("{path}[{nth}]");
            let (first, last) = parse_slot_range(&path, text)?;
            for slot in first.0..=last.0 {
                if let Some(other) = owners[usize::from(slot)] {
                    bail!(
                        path,
                        "slot {slot} already belongs to \"{other}\": expected one owner"
                    );
                }
                owners[usize::from(slot)] = Some(&node.name);
            }
            ranges.push((first, last));
        }
        ranges.sort();
        ranges_by_node.push(ranges);
    }
    Ok(ranges_by_node)
}

/// Parses `7000` or `0-5460`.
pub(super) fn parse_slot_range(path: &str, text: &str) -> Result<SlotBounds> {
    let slot = |word: &str| {
        let number = word.parse::<u16>().ok()?;
        (number < HASH_SLOTS && number.to_string() == word).then_some(HashSlot(number))
    };
    let (first, last) = text.split_once('-').unwrap_or((text, text));
    match (slot(first), slot(last)) {
        (Some(first), Some(last)) if first <= last => Ok((first, last)),
        (Some(_) | None, Some(_) | None) => Err(FieldError::new(
            path,
            format!(
                "slots {}: expected a slot such as \"7000\" or a range such as \"0-5460\", from 0 to {}",
                quoted(text),
                HASH_SLOTS - 1
            ),
        )),
    }
}

/// Returns the first range of unassigned slots.
fn first_free(slots: &[Vec<SlotBounds>]) -> Option<(u16, u16)> {
    let mut taken: Vec<SlotBounds> = slots.iter().flatten().copied().collect();
    taken.sort();
    let mut next = 0;
    for (first, last) in taken {
        if first.0 > next {
            return Some((next, first.0 - 1));
        }
        next = last.0 + 1;
    }
    (next < HASH_SLOTS).then_some((next, HASH_SLOTS - 1))
}

fn describe_slots(first: u16, last: u16) -> String {
    if first == last {
        format!("slot {first}")
    } else {
        format!("slots {first} to {last}")
    }
}

/// Rejects the triggers of `FAILOVER`, which never fire in a cluster.
pub(crate) fn check_triggers(timeline: &[StepSpec]) -> Result<()> {
    for (index, item) in timeline.iter().enumerate() {
        let Some(when) = &item.when else { continue };
        for (field, given) in [
            ("failover_state", when.failover_state.is_some()),
            ("sends", when.sends.is_some()),
            ("receives", when.receives.is_some()),
        ] {
            if given {
                bail!(
                    format!("timeline[{index}].when.{field}"),
                    "a cluster has no FAILOVER, so this never happens: expected \"becomes\", or \"at\" a time"
                );
            }
        }
    }
    Ok(())
}
