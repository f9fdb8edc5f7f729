//! A real node's keys and values, in a form that does not depend on its version or encodings.

use std::collections::{BTreeMap, BTreeSet};

use rebound_sim::inspection::KeyDifference;
use rebound_sim::scenario::quoted;

use crate::reply::Resp;

/// A database with more keys is not read.
const MAX_KEYS: usize = 10_000;

/// The value of a key.
#[derive(Clone, Debug, PartialEq, Eq)]
struct KeyContents {
    kind: String,
    expires: bool,
    /// `None` if the node refused to read the key.
    elements: Option<Vec<String>>,
}

/// The keys of a node, by database and name.
#[derive(Debug, Default)]
pub(super) struct KeyspaceSnapshot(BTreeMap<(u32, String), KeyContents>);

/// A command as its words.
pub(super) type Query = Vec<String>;

pub(super) fn query(words: &[&str]) -> Query {
    words.iter().map(|word| (*word).to_owned()).collect()
}

/// Returns the command that reads a key of this type.
fn read_command(kind: &str, key: &str) -> Query {
    match kind {
        // A value may have megabytes.
        "string" => query(&["GETRANGE", key, "0", "4095"]),
        "list" => query(&["LRANGE", key, "0", "-1"]),
        "set" => query(&["SMEMBERS", key]),
        "hash" => query(&["HGETALL", key]),
        "zset" => query(&["ZRANGE", key, "0", "-1"]),
        "stream" => query(&["XRANGE", key, "-", "+"]),
        _ => query(&["TYPE", key]),
    }
}

/// Returns the elements of a value, sorted if its type has no order.
fn elements(kind: &str, reply: &Resp) -> Option<Vec<String>> {
    let Some(items) = reply.items() else {
        return reply.text().map(|text| vec![text]);
    };
    let text = |item: &Resp| item.text().unwrap_or_else(|| item.json().to_string());
    let join = |items: &[Resp]| items.iter().map(text).collect::<Vec<_>>().join("=");
    let width = if kind == "hash" { 2 } else { 1 };
    let mut elements: Vec<String> = items.chunks(width).map(join).collect();
    if matches!(kind, "set" | "hash") {
        elements.sort();
    }
    Some(elements)
}

impl KeyspaceSnapshot {
    /// Reads all keys with `ask`, which returns one reply for each command or `None`. Returns `None`
    /// if the node does not list its keys.
    pub(super) fn read(
        mut ask: impl FnMut(Vec<Query>) -> Option<Vec<Resp>>,
    ) -> Option<KeyspaceSnapshot> {
        let info = ask(vec![query(&["INFO", "keyspace"])])?.pop()?.text()?;
        let databases =
            (info.lines()).filter_map(|line| line.strip_prefix("db")?.split(':').next());
        let mut keyspace = KeyspaceSnapshot::default();
        for database in databases {
            let list = vec![query(&["SELECT", database]), query(&["KEYS", "*"])];
            let keys = ask(list)?.pop()?;
            let keys: Vec<String> = keys.items()?.iter().filter_map(Resp::text).collect();
            if keys.len() > MAX_KEYS {
                return None;
            }
            let about = keys
                .iter()
                .flat_map(|key| [query(&["TYPE", key]), query(&["PTTL", key])]);
            let about = ask(about.collect())?;
            let kinds = about
                .iter()
                .step_by(2)
                .map(|kind| kind.text().unwrap_or_default());
            let kinds: Vec<String> = kinds.collect();
            let reads = kinds
                .iter()
                .zip(&keys)
                .map(|(kind, key)| read_command(kind, key));
            let values = ask(reads.collect())?;
            for (index, (key, kind)) in keys.into_iter().zip(kinds).enumerate() {
                let contents = KeyContents {
                    expires: about[2 * index + 1] != Resp::Int(-1),
                    elements: elements(&kind, &values[index]),
                    kind,
                };
                keyspace.0.insert((database.parse().ok()?, key), contents);
            }
        }
        Some(keyspace)
    }

    /// Returns the keys in which `replica` differs from this primary.
    pub(super) fn differences(&self, replica: &KeyspaceSnapshot) -> Vec<KeyDifference> {
        let keys: BTreeSet<&(u32, String)> = self.0.keys().chain(replica.0.keys()).collect();
        let difference = |key: &(u32, String)| {
            let both = [self, replica].map(|keyspace| keyspace.0.get(key));
            let differs = match both {
                [Some(one), Some(other)] => {
                    one.elements.is_some() && other.elements.is_some() && one != other
                }
                // Each node hides an expired key by its own clock.
                [Some(only), None] | [None, Some(only)] => !only.expires,
                [None, None] => false,
            };
            let name = || match key {
                (0, name) => quoted(name),
                (database, name) => format!("{} of database {database}", quoted(name)),
            };
            differs.then(|| KeyDifference::new(name(), both.map(|value| value.map(describe))))
        };
        keys.into_iter().filter_map(difference).collect()
    }
}

fn describe(contents: &KeyContents) -> String {
    let elements = contents.elements.as_deref().unwrap_or_default().join(" ");
    let value = quoted(&elements);
    let expiry = if contents.expires {
        " with an expiry"
    } else {
        ""
    };
    match &*contents.kind {
        "string" => format!("{value}{expiry}"),
        kind => format!("the {kind} {value}{expiry}"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Reads a node whose database 3 has these sets, each with its `PTTL` and its members.
    fn node(sets: &[(&str, i64, &str)]) -> KeyspaceSnapshot {
        let bulk = |text: &str| Resp::Bulk(text.into());
        let set = |key: &str| sets.iter().find(|set| set.0 == key).unwrap();
        let answer = |words: &Query| match &*words[0] {
            "INFO" => bulk("# Keyspace\r\ndb3:keys=1\r\n"),
            "KEYS" => Resp::Array(sets.iter().map(|set| bulk(set.0)).collect()),
            "TYPE" => Resp::Simple("set".to_owned()),
            "PTTL" => Resp::Int(set(&words[1]).1),
            "SMEMBERS" => Resp::Array(set(&words[1]).2.split(' ').map(bulk).collect()),
            _ => Resp::Simple("OK".to_owned()),
        };
        KeyspaceSnapshot::read(|queries| Some(queries.iter().map(answer).collect())).unwrap()
    }

    #[test]
    fn order_and_expired_keys_are_no_difference() {
        let primary = node(&[("k", -1, "a b"), ("volatile", 5, "a")]);
        assert!(primary.differences(&node(&[("k", -1, "b a")])).is_empty());
        let found = primary.differences(&node(&[("extra", -1, "a"), ("k", 9, "a b")]));
        let keys: Vec<&str> = found.iter().map(|found| &*found.key).collect();
        assert_eq!(keys, ["\"extra\" of database 3", "\"k\" of database 3"]);
        assert_eq!(found[0].at_primary, None);
        assert_eq!(
            found[1].at_replica.as_deref(),
            Some("the set \"a b\" with an expiry")
        );
    }
}
