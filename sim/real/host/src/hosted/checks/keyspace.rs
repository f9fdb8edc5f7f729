//! A real node's data at one replication offset, and the differences between two such snapshots.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use rebound_formats::info;
use rebound_sim::inspection::KeyDifference;
use rebound_sim::results::FindingDetail;
use rebound_sim::scenario::quoted;

use super::values::{Expiry, ValueParts};
use crate::reply::{Resp, field};

/// A command as its words.
pub(crate) type Query = Vec<String>;

pub(crate) fn to_query(words: &[&str]) -> Query {
    words.iter().map(|word| (*word).to_owned()).collect()
}

/// The features that every server of a run has.
#[derive(Copy, Clone)]
pub(crate) struct SnapshotOptions {
    pub(crate) is_cluster: bool,
    /// True from Redis 7.0 on. Redis 6.2 replicates relative expiry times, so they differ by node.
    pub(crate) has_absolute_expiry: bool,
    pub(crate) has_field_expiry: bool,
    /// The pattern of the function libraries to read.
    pub(crate) libraries: &'static str,
}

impl SnapshotOptions {
    /// Returns the commands whose replies make up a [`KeyspaceSnapshot`]. They fit into one read, so
    /// the server runs nothing between them.
    pub(crate) fn queries(self) -> Vec<Query> {
        let (eval, expiry) = if self.has_absolute_expiry {
            ("EVAL_RO", "PEXPIRETIME")
        } else {
            ("EVAL", "PTTL")
        };
        let fields = if self.has_field_expiry { "fields" } else { "" };

        let mut queries = Vec::new();
        if self.is_cluster {
            queries.push(to_query(&["READONLY"]));
        }
        queries.extend([
            to_query(&[eval, include_str!("keyspace.lua"), "0", expiry, fields]),
            to_query(&[
                "FUNCTION",
                "LIST",
                "WITHCODE",
                "LIBRARYNAME",
                self.libraries,
            ]),
        ]);
        queries
    }
}

/// The value of a key, as `keyspace.lua` returns it.
#[derive(Clone, Debug, PartialEq, Eq)]
struct KeyContents {
    kind: String,
    expiry: Expiry,
    value: Resp,
}

impl KeyContents {
    fn parts(&self, with_metadata: bool) -> ValueParts {
        ValueParts::parse(&self.kind, &self.value, with_metadata)
    }

    /// Returns the number of fields of a hash, including expired ones.
    fn hash_length(&self) -> Option<i64> {
        let [_, _, Resp::Int(length)] = self.value.items()? else {
            return None;
        };
        (self.kind == "hash").then_some(*length)
    }

    fn describe(&self) -> String {
        let value = quoted(&self.parts(false).summary());
        match &*self.kind {
            "string" => format!("{value}{}", self.expiry),
            kind => format!("the {kind} {value}{}", self.expiry),
        }
    }
}

/// The data of a node.
#[derive(Debug, Default)]
pub(crate) struct KeyspaceSnapshot {
    pub(crate) replid: String,
    pub(crate) offset: u64,
    pub(crate) is_primary: bool,
    /// True if it is a replica whose link is up, or a primary with a replica.
    pub(crate) is_replicating: bool,
    /// The node's wall clock, in milliseconds.
    clock: i64,
    /// The number of keys in each database, including expired ones that await deletion.
    sizes: BTreeMap<i64, i64>,
    /// By database and name. The contents are `None` in a slot that the node does not serve.
    keys: BTreeMap<(i64, Vec<u8>), Option<KeyContents>>,
    /// The code of each function library, or `None` if the node has not listed them.
    libraries: Option<BTreeMap<String, String>>,
    /// The first database whose size contradicts its keys.
    pub(crate) miscount: Option<KeyCounts>,
}

/// The numbers that a node gives for one database at one instant.
#[derive(Debug)]
pub(crate) struct KeyCounts {
    database: i64,
    /// The reply to `DBSIZE`.
    size: i64,
    /// The keys that `KEYS` lists.
    listed: i64,
    /// The keys with an expiry time that `KEYS` may have omitted.
    most_hidden: i64,
}

impl KeyCounts {
    /// `DBSIZE` counts an expired key until it is deleted, whereas `keysCommand` (9.1.0) omits it.
    fn are_consistent(&self) -> bool {
        (self.listed..=self.listed + self.most_hidden.max(0)).contains(&self.size)
    }
}

impl fmt::Display for KeyCounts {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            formatter,
            "answers DBSIZE in database {} with {}, but KEYS lists {}, and expired keys do not \
             explain the difference",
            self.database, self.size, self.listed
        )
    }
}

fn into_items<const N: usize>(reply: Resp) -> Option<[Resp; N]> {
    into_list(reply)?.try_into().ok()
}

fn into_list(reply: Resp) -> Option<Vec<Resp>> {
    let Resp::Array(items) = reply else {
        return None;
    };
    Some(items)
}

fn non_key_difference(what: String, values: [Option<String>; 2]) -> KeyDifference {
    let mut difference = KeyDifference::new(what, values);
    difference.is_key = false;
    difference
}

impl KeyspaceSnapshot {
    /// Parses the replies to [`SnapshotOptions::queries`]. Returns `None` if the node has refused
    /// the script, or has too many keys.
    pub(crate) fn parse(mut replies: Vec<Resp>) -> Option<KeyspaceSnapshot> {
        let libraries = replies.pop()?;
        let [info, Resp::Int(clock), Resp::Array(databases)] = into_items(replies.pop()?)? else {
            return None;
        };

        let info = info.text()?;
        let info = info::fields(&info);
        let library =
            |fields: &[Resp]| field(fields, "library_name").zip(field(fields, "library_code"));
        let mut snapshot = KeyspaceSnapshot {
            replid: (*info.get("master_replid")?).to_owned(),
            offset: info.get("master_repl_offset")?.parse().ok()?,
            is_primary: *info.get("role")? == "master",
            is_replicating: match info.get("master_link_status") {
                Some(link) => *link == "up",
                None => *info.get("connected_slaves")? != "0",
            },
            clock,
            libraries: (libraries.items()).map(|all| {
                all.iter()
                    .filter_map(Resp::items)
                    .filter_map(library)
                    .collect()
            }),
            ..KeyspaceSnapshot::default()
        };

        for database in databases {
            snapshot.add_database(database)?;
        }
        Some(snapshot)
    }

    fn add_database(&mut self, reply: Resp) -> Option<()> {
        let [
            Resp::Int(number),
            Resp::Int(size),
            Resp::Array(keys),
            Resp::Int(expiring),
        ] = into_items(reply)?
        else {
            return None;
        };
        self.sizes.insert(number, size);
        let mut counts = KeyCounts {
            database: number,
            size,
            listed: keys.len() as i64,
            most_hidden: expiring,
        };

        for key in keys {
            let mut items = into_list(key)?.into_iter();
            let Resp::Bulk(name) = items.next()? else {
                return None;
            };
            // A key in a slot that the node does not serve has only its name.
            let contents = match (items.next(), items.next(), items.next()) {
                (Some(kind), Some(expiry), Some(value)) => {
                    counts.most_hidden -= i64::from(matches!(expiry, Resp::Int(0..)));
                    Some(KeyContents {
                        kind: kind.text()?,
                        expiry: Expiry::parse(&expiry),
                        value,
                    })
                }
                _ => None,
            };
            self.keys.insert((number, name), contents);
        }

        if !counts.are_consistent() {
            self.miscount.get_or_insert(counts);
        }
        Some(())
    }

    pub(crate) fn key_names(&self) -> impl Iterator<Item = &[u8]> {
        self.keys.keys().map(|(_, name)| &name[..])
    }

    /// Describes a key unless it is the string `expected`, or is missing if that is `None`.
    pub(crate) fn describe_unless_string(
        &self,
        database: i64,
        name: &[u8],
        expected: Option<&[u8]>,
    ) -> Option<String> {
        /// `keyspace.lua` abbreviates longer strings.
        const LONG: usize = 64;
        let Some(contents) = self.keys.get(&(database, name.to_vec())) else {
            return expected.map(|_| "missing".to_owned());
        };
        let contents = contents.as_ref()?;
        let is_expected = |bytes: &[u8]| {
            let is_abbreviated = bytes.len() > LONG || bytes.starts_with(b"HYLL");
            contents.kind == "string"
                && (is_abbreviated || contents.value == Resp::Bulk(bytes.to_vec()))
        };
        (!expected.is_some_and(is_expected)).then(|| contents.describe())
    }

    /// Returns a measure of the work of reading the data: about one for each small key.
    pub(crate) fn read_cost(&self) -> u64 {
        let values = self.keys.values().flatten();
        let elements: usize = values
            .map(|key| key.value.items().map_or(0, <[Resp]>::len))
            .sum();
        (self.keys.len() + elements / 20) as u64
    }

    /// Returns the differences of `replica` from this primary. `with_metadata` includes the
    /// bookkeeping of streams, which depends on the version.
    pub(crate) fn differences(
        &self,
        replica: &KeyspaceSnapshot,
        with_metadata: bool,
    ) -> Vec<KeyDifference> {
        let nodes = [self, replica];
        let keys: BTreeSet<_> = self.keys.keys().chain(replica.keys.keys()).collect();
        let mut found: Vec<KeyDifference> = (keys.into_iter())
            .filter_map(|key| key_difference(nodes, key, with_metadata))
            .collect();

        if found.is_empty() {
            // A replica keeps an expired key until its primary replicates the deletion.
            let databases: BTreeSet<_> = self.sizes.keys().chain(replica.sizes.keys()).collect();
            for database in databases {
                let sizes = nodes.map(|node| node.sizes.get(database).copied().unwrap_or(0));
                if sizes[0] != sizes[1] {
                    let what = format!(
                        "the number of keys in database {database}, including expired ones,"
                    );
                    found.push(non_key_difference(
                        what,
                        sizes.map(|size| Some(size.to_string())),
                    ));
                }
            }
        }

        if let (Some(on_primary), Some(on_replica)) = (&self.libraries, &replica.libraries) {
            let names: BTreeSet<&String> = on_primary.keys().chain(on_replica.keys()).collect();
            for name in names {
                let code = [on_primary.get(name), on_replica.get(name)];
                if code[0] != code[1] {
                    let what = format!("the function library {}", quoted(name));
                    found.push(non_key_difference(
                        what,
                        code.map(|code| code.map(|code| quoted(code))),
                    ));
                }
            }
        }
        found
    }
}

/// Compares one key on a primary and its replica.
fn key_difference(
    nodes: [&KeyspaceSnapshot; 2],
    key: &(i64, Vec<u8>),
    with_metadata: bool,
) -> Option<KeyDifference> {
    let both = nodes.map(|node| node.keys.get(key));
    let describe_both = || {
        both.map(|contents| {
            let unserved = || "present in a slot that the node does not serve".to_owned();
            contents.map(|contents| {
                contents
                    .as_ref()
                    .map_or_else(unserved, KeyContents::describe)
            })
        })
    };

    let values = match both {
        [Some(Some(primary)), Some(Some(replica))] if primary == replica => return None,
        [Some(Some(primary)), Some(Some(replica))]
            if primary.kind != replica.kind || primary.expiry != replica.expiry =>
        {
            describe_both()
        }
        [Some(Some(primary)), Some(Some(replica))] => {
            let parts = [primary, replica].map(|contents| contents.parts(with_metadata));
            let differing = ValueParts::first_difference(&parts, nodes.map(|node| node.clock))?;
            if primary.kind == "string" {
                describe_both()
            } else {
                differing.map(|part| Some(format!("a {} {part}", primary.kind)))
            }
        }
        // A key in a slot that its node does not serve has no contents to compare.
        [Some(_), Some(_)] | [None, None] => return None,
        [Some(only), None] | [None, Some(only)] => {
            let lacking = usize::from(both[0].is_some());
            let size = |node: usize| nodes[node].sizes.get(&key.0).copied().unwrap_or(0);
            // Each node hides expired keys by its own clock, and still counts them.
            let may_be_hidden = match only {
                Some(contents) => contents.expiry.may_have_passed(nodes[lacking].clock),
                // The expiry of a key in an unserved slot is unknown, so the sizes decide.
                None => size(lacking) >= size(1 - lacking),
            };
            if may_be_hidden {
                return None;
            }
            describe_both()
        }
    };

    let name = quoted(&String::from_utf8_lossy(&key.1));
    let name = match key.0 {
        0 => name,
        database => format!("{name} of database {database}"),
    };
    let mut difference = KeyDifference::new(name, values);
    let key_name = String::from_utf8_lossy(&key.1).into_owned();
    difference.details.push(FindingDetail::Key(key_name));
    difference.details.extend(kind_of_difference(nodes, key));
    Some(difference)
}

fn kind_of_difference(
    nodes: [&KeyspaceSnapshot; 2],
    key: &(i64, Vec<u8>),
) -> Option<FindingDetail> {
    match nodes.map(|node| node.keys.get(key)) {
        [None, Some(None)] => Some(FindingDetail::ExtraUnservedKey),
        [Some(Some(hash)), None] if hash.hash_length() == Some(0) => Some(FindingDetail::EmptyHash),
        [Some(Some(primary)), Some(Some(replica))]
            if primary.expiry == replica.expiry && primary.kind == "stream" =>
        {
            let rest = [primary, replica].map(|stream| stream.parts(true).without_idle_consumers());
            let remaining = ValueParts::first_difference(&rest, nodes.map(|node| node.clock));
            remaining.is_none().then_some(FindingDetail::IdleConsumers)
        }
        [Some(Some(primary)), Some(Some(replica))]
            if primary.expiry == replica.expiry
                && primary.hash_length()? < replica.hash_length()? =>
        {
            let fields = [primary, replica].map(|hash| hash.parts(false).into_contents());
            let visible = ValueParts::first_difference(&fields, nodes.map(|node| node.clock));
            visible
                .is_none()
                .then_some(FindingDetail::ExtraExpiredFields)
        }
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    const NOW: i64 = 1_800_000_000_000;

    fn resp(value: &Value) -> Resp {
        match value {
            Value::Array(items) => Resp::Array(items.iter().map(resp).collect()),
            Value::String(text) => Resp::Bulk(text.as_bytes().to_vec()),
            Value::Number(number) => Resp::Int(number.as_i64().unwrap()),
            Value::Null | Value::Bool(_) | Value::Object(_) => Resp::Nil,
        }
    }

    /// Returns the data of a node whose database 3 counts `size` keys, one with an expiry time,
    /// and lists `keys`.
    fn node(size: i64, keys: Value, libraries: Value) -> KeyspaceSnapshot {
        let info = "role:master\nconnected_slaves:1\nmaster_replid:a\nmaster_repl_offset:7";
        let script = json!([info, NOW, [[3, size, keys, 1]]]);
        KeyspaceSnapshot::parse(vec![resp(&script), resp(&libraries)]).unwrap()
    }

    fn first(primary: &KeyspaceSnapshot, replica: &KeyspaceSnapshot) -> Option<String> {
        let found = primary.differences(replica, true).into_iter().next()?;
        let [one, other] =
            [found.at_primary, found.at_replica].map(|value| value.unwrap_or("-".into()));
        Some(format!("{}: {one} / {other}", found.key))
    }

    /// Compares two nodes that each count one key. `null` stands for a key that is not listed.
    fn compare(primary: Value, replica: Value) -> Option<String> {
        let [primary, replica] = [primary, replica].map(|key| {
            let keys = if key.is_null() {
                json!([])
            } else {
                json!([key])
            };
            node(1, keys, Value::Null)
        });
        first(&primary, &replica)
    }

    #[test]
    fn order_and_hidden_expired_keys_are_no_difference() {
        let set = |members: [&str; 2]| json!(["k", "set", -1, members]);
        assert_eq!(compare(set(["a", "b"]), set(["b", "a"])), None);
        assert_eq!(
            compare(set(["a", "b"]), set(["c", "a"])).unwrap(),
            r#""k" of database 3: a set with member "b" / a set without member "b""#
        );
        assert_eq!(
            compare(json!(["k", "string", NOW - 1, "x"]), Value::Null),
            None
        );
        assert!(compare(json!(["k", "string", NOW + 1, "x"]), Value::Null).is_some());
    }

    #[test]
    fn expiry_times_of_keys_and_fields_count() {
        let string = |expiry: i64| json!(["k", "string", expiry, "x"]);
        assert!(compare(string(NOW + 1), string(NOW + 2)).is_some());
        // These are the replies to `PTTL`, which Redis 6.2 computes from each node's clock.
        assert_eq!(compare(string(50), string(51)), None);
        let hash = |expiry: i64| json!(["k", "hash", -1, [["f", "v"], [expiry], 1]]);
        assert!(
            compare(hash(NOW + 1), hash(-1))
                .unwrap()
                .contains("field \"f\"")
        );
        let without_field = |length: i64| json!(["k", "hash", -1, [[], [], length]]);
        assert_eq!(compare(hash(NOW - 1), without_field(1)), None);
        assert!(compare(hash(NOW - 1), without_field(0)).is_some());
    }

    #[test]
    fn consumer_groups_count_but_their_local_times_do_not() {
        let stream = |last: &str, seen: i64| {
            let consumers = json!([["name", "c", "seen-time", seen, "pel-count", 0]]);
            let group = json!([
                "name",
                "g",
                "last-delivered-id",
                last,
                "consumers",
                consumers
            ]);
            json!([
                "k",
                "stream",
                -1,
                ["length", 0, "entries", [], "groups", [group]]
            ])
        };
        assert_eq!(compare(stream("1-1", 5), stream("1-1", 6)), None);
        let found = compare(stream("1-1", 5), stream("1-2", 5)).unwrap();
        assert!(
            found.contains(r#"last-delivered-id of group "g""#),
            "{found}"
        );
    }

    #[test]
    fn only_an_expired_key_may_be_counted_and_not_listed() {
        let is_wrong = |size, expiry: i64| {
            let keys = json!([["k", "string", expiry, "x"]]);
            node(size, keys, Value::Null).miscount.is_some()
        };

        assert_eq!(
            [0, 1, 2, 3].map(|size| is_wrong(size, -1)),
            [true, false, false, true]
        );
        assert!(is_wrong(2, NOW + 1));
    }

    #[test]
    fn unreadable_keys_undeleted_keys_and_functions_count() {
        let empty = node(0, json!([]), json!([]));
        let found = |size, keys, libraries| first(&empty, &node(size, keys, libraries)).unwrap();
        assert!(found(1, json!([["k"]]), json!([])).ends_with("does not serve"));
        assert!(found(1, json!([]), json!([])).ends_with("expired ones,: 0 / 1"));
        let library = json!([["library_name", "l", "library_code", "x"]]);
        assert!(found(0, json!([]), library).starts_with("the function library"));
    }

    #[test]
    fn only_consumers_without_pending_entries_are_idle() {
        let stream = |consumers: Value| {
            let group = json!(["name", "g", "pel-count", 0, "consumers", consumers]);
            let reply = json!(["entries", [], "groups", [group]]);
            ValueParts::parse("stream", &resp(&reply), true).without_idle_consumers()
        };
        let difference = |pending: i64| {
            let consumer = json!(["name", "c", "pel-count", pending, "pending", []]);
            ValueParts::first_difference(&[stream(json!([consumer])), stream(json!([]))], [NOW; 2])
        };

        assert_eq!(difference(0), None);
        let [with, _] = difference(1).unwrap();
        assert_eq!(with, r#"with consumer "c" of group "g""#);
    }
}
