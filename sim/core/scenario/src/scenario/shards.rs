//! Expansion of `cluster.shards`, `cluster.replicas` and `cluster.zones` into a list of nodes.

use std::collections::BTreeMap;

use rebound_server::text::quoted;
use serde_json::{Map, Value, json};

use super::error::FieldError;
use super::json_path::split_index;
use super::resolve::MAX_NODES;

/// The names of the zones, if a scenario gives only their number.
const ZONE_LETTERS: &str = "abcdefghijklmnopqrstuvwxyz";

/// For each node of an expanded document, its index in the author's `nodes`, if it is there.
#[derive(Default)]
pub(super) struct NodeSourceIndices(Vec<Option<usize>>);

impl NodeSourceIndices {
    /// Converts a path in the expanded document to one in the author's.
    pub(crate) fn written_path(&self, path: &str) -> Option<String> {
        let (index, rest) = split_index(path.strip_prefix("nodes")?)?;
        Some(match self.0.get(index)? {
            Some(written) => format!("nodes[{written}]{rest}"),
            None => "cluster.shards".to_owned(),
        })
    }
}

/// Replaces the layout in `cluster` by the nodes that it describes, if there is one.
///
/// Node `shard-S-0` is the primary of shard `S`, and `shard-S-1` its first replica. An entry of
/// `nodes` with such a name adds its fields to that node. Other entries follow the generated ones.
pub(super) fn expand(root: &mut Map<String, Value>) -> Result<NodeSourceIndices, FieldError> {
    let Some(Value::Object(cluster)) = root.get_mut("cluster") else {
        return Ok(NodeSourceIndices::default());
    };
    let [shards, replicas, zones] = ["shards", "replicas", "zones"]
        .map(|key| cluster.remove(key).filter(|value| !value.is_null()));
    let Some(shards) = shards else {
        let field = if replicas.is_some() {
            "replicas"
        } else if zones.is_some() {
            "zones"
        } else {
            return Ok(NodeSourceIndices::default());
        };
        return Err(FieldError::new(
            format!("cluster.{field}"),
            format!("\"{field}\" applies to generated nodes: expected \"shards\" as well"),
        ));
    };

    let shards = parse_bounded_number("cluster.shards", &shards, 1, MAX_NODES)?;
    let replicas = replicas.map_or(Ok(1), |value| {
        parse_bounded_number("cluster.replicas", &value, 0, MAX_NODES - 1)
    })?;
    let zones = zones.map_or(Ok(Vec::new()), zone_names)?;
    let total = shards * (1 + replicas);
    if total > MAX_NODES {
        return Err(FieldError::new(
            "cluster.shards",
            format!(
                "the shards and their replicas are {total} nodes: expected {MAX_NODES} at most"
            ),
        ));
    }

    let written = match root.remove("nodes") {
        None | Some(Value::Null) => Vec::new(),
        Some(Value::Array(written)) => written,
        Some(_) => return Err(FieldError::new("nodes", "expected a list of nodes")),
    };
    let mut nodes = generate(shards, replicas, &zones);
    let origins = merge(&mut nodes, written);
    root.insert("nodes".to_owned(), nodes.into());
    Ok(origins)
}

fn parse_bounded_number(
    path: &str,
    value: &Value,
    least: usize,
    most: usize,
) -> Result<usize, FieldError> {
    let number = value
        .as_u64()
        .and_then(|number| usize::try_from(number).ok())
        .filter(|number| (least..=most).contains(number));
    number.ok_or_else(|| {
        let found = match value {
            Value::String(text) => format!("string {}", quoted(text)),
            Value::Array(_) => "a list".to_owned(),
            Value::Object(_) => "an object".to_owned(),
            Value::Null | Value::Bool(_) | Value::Number(_) => value.to_string(),
        };
        let message = format!("found {found}, expected a whole number from {least} to {most}");
        FieldError::new(path, message)
    })
}

fn zone_names(zones: Value) -> Result<Vec<String>, FieldError> {
    let Value::Array(listed) = zones else {
        let count = parse_bounded_number("cluster.zones", &zones, 1, ZONE_LETTERS.len()).map_err(
            |error| FieldError::new(error.path, format!("{}, or a list of names", error.message)),
        )?;
        return Ok(ZONE_LETTERS.chars().take(count).map(String::from).collect());
    };
    if !(1..=MAX_NODES).contains(&listed.len()) {
        let message = format!("{} zones: expected 1 to {MAX_NODES}", listed.len());
        return Err(FieldError::new("cluster.zones", message));
    }

    let mut names: Vec<String> = Vec::new();
    for (index, name) in listed.iter().enumerate() {
        let path = format!("cluster.zones[{index}]");
        let Some(name) = name
            .as_str()
            .filter(|name| !names.iter().any(|earlier| earlier == name))
        else {
            return Err(FieldError::new(
                path,
                "expected a name that no other zone has",
            ));
        };
        super::resolve::require_identifier(&path, name)?;
        names.push(name.to_owned());
    }
    Ok(names)
}

/// Returns each primary, followed by its replicas. Primaries take the zones in turn, and each
/// replica is in the next zone. With too few zones, replicas share those that their primary is not
/// in.
fn generate(shards: usize, replicas: usize, zones: &[String]) -> Vec<Value> {
    let node = |shard: usize, member: usize| {
        let mut node = json!({"name": format!("shard-{shard}-{member}")});
        if member > 0 {
            node["replica_of"] = format!("shard-{shard}-0").into();
        }
        let distance = match (member, zones.len()) {
            (_, 0) => return node,
            (0, _) | (_, 1) => 0,
            (_, count) => 1 + (member - 1) % (count - 1),
        };
        node["zone"] = zones[(shard + distance) % zones.len()].as_str().into();
        node
    };
    (0..shards)
        .flat_map(|shard| (0..=replicas).map(move |member| node(shard, member)))
        .collect()
}

/// Merges the author's entries into the generated nodes. A second entry for a node is appended, so
/// that validation reports the duplicate.
fn merge(nodes: &mut Vec<Value>, written: Vec<Value>) -> NodeSourceIndices {
    let names = nodes.iter().filter_map(|node| node["name"].as_str());
    let mut generated: BTreeMap<String, usize> = names.map(str::to_owned).zip(0..).collect();
    let mut origins = vec![None; nodes.len()];
    for (origin, entry) in written.into_iter().enumerate() {
        let index = entry["name"]
            .as_str()
            .and_then(|name| generated.remove(name));
        match (index, entry) {
            (Some(index), Value::Object(fields)) => {
                for (key, value) in fields {
                    nodes[index][key] = value;
                }
                origins[index] = Some(origin);
            }
            (_, entry) => {
                nodes.push(entry);
                origins.push(Some(origin));
            }
        }
    }
    NodeSourceIndices(origins)
}
