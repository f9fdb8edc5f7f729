//! The value of a key as named parts, in a form that does not depend on its encoding.

use std::collections::{BTreeMap, BTreeSet};

use derive_more::Display;
use rebound_sim::scenario::quoted;

use crate::reply::{Resp, field, field_items};

/// The fields of `XINFO STREAM FULL` that may differ between a primary and its replica.
const LOCAL_STREAM_FIELDS: [&str; 4] = [
    // These depend on how the entries were inserted and loaded.
    "radix-tree-keys",
    "radix-tree-nodes",
    // Each node sets these by its own clock.
    "seen-time",
    "active-time",
];

/// The expiry of a key or of a hash field.
#[derive(Copy, Clone, Debug, PartialEq, Eq, Display)]
pub(super) enum Expiry {
    #[display("")]
    Never,
    /// At a time that depends on the node.
    #[display(" with an expiry")]
    Relative,
    /// At this Unix time in milliseconds.
    #[display(" (expires at {_0})")]
    At(i64),
}

impl Expiry {
    /// Parses a reply to `PEXPIRETIME` or `PTTL`.
    pub(super) fn parse(reply: &Resp) -> Expiry {
        /// Thirty years: less than any date of a run, and more than any time to live in use.
        const DATES: i64 = 30 * 365 * 86_400_000;
        let Resp::Int(number) = *reply else {
            return Expiry::Never;
        };
        match number {
            DATES.. => Expiry::At(number),
            0.. => Expiry::Relative,
            _ => Expiry::Never,
        }
    }

    /// Returns whether a node whose wall clock shows `clock` may hide the key or field.
    pub(super) fn may_have_passed(self, clock: i64) -> bool {
        match self {
            Expiry::Never => false,
            Expiry::Relative => true,
            Expiry::At(at) => at <= clock,
        }
    }
}

/// A member, field, entry or attribute of a value.
#[derive(Debug)]
struct ValuePart {
    /// The kind of part, such as `field`.
    noun: String,
    name: String,
    value: String,
    expiry: Expiry,
    /// True for a stream's consumer that has no pending entries, and for its attributes.
    is_of_idle_consumer: bool,
}

impl ValuePart {
    fn label(&self) -> String {
        if self.name.is_empty() {
            self.noun.clone()
        } else {
            format!("{} {}", self.noun, quoted(&self.name))
        }
    }
}

/// The parts of a value: its contents in the server's order, and then its attributes.
#[derive(Debug, Default)]
pub(super) struct ValueParts {
    parts: Vec<ValuePart>,
    /// The number of parts that are contents.
    content_count: usize,
}

/// Returns a reply as text. Bytes that are not printable ASCII are escaped, so no two are confused.
fn text(reply: &Resp) -> String {
    match reply {
        Resp::Bulk(bytes) => bytes.escape_ascii().to_string(),
        Resp::Simple(text) | Resp::Error(text) => text.clone(),
        Resp::Int(number) => number.to_string(),
        Resp::Nil => "nil".to_owned(),
        Resp::Array(items) => items.iter().map(text).collect::<Vec<_>>().join(" "),
    }
}

/// Returns whether the `fields` of a consumer in `XINFO STREAM FULL` count no pending entry.
fn has_no_pending_entries(fields: &[Resp]) -> bool {
    let mut pairs = fields.chunks_exact(2);
    pairs.any(|pair| text(&pair[0]) == "pel-count" && text(&pair[1]) == "0")
}

impl ValueParts {
    /// Parses a value of the type `kind`, as `keyspace.lua` returns it.
    pub(super) fn parse(kind: &str, value: &Resp, with_metadata: bool) -> ValueParts {
        let mut parts = ValueParts::default();
        let items = value.items().unwrap_or_default();
        match (kind, items) {
            ("list", _) => {
                for (index, item) in items.iter().enumerate() {
                    parts.add(&format!("element {index}"), String::new(), text(item));
                }
            }
            ("set", _) => {
                for item in items {
                    parts.add("member", text(item), String::new());
                }
            }
            ("zset", _) => {
                for pair in items.chunks_exact(2) {
                    // Versions print the same score with different numbers of digits. Adding zero
                    // turns -0 into 0.
                    let score = text(&pair[1]).parse::<f64>().unwrap_or(f64::NAN) + 0.0;
                    parts.add("member", text(&pair[0]), score.to_string());
                }
            }
            ("hash", [Resp::Array(fields), Resp::Array(expiries), _]) => {
                for pair in fields.chunks_exact(2) {
                    parts.add("field", text(&pair[0]), text(&pair[1]));
                }
                for (part, expiry) in parts.parts.iter_mut().zip(expiries) {
                    part.expiry = Expiry::parse(expiry);
                }
            }
            ("stream", _) => {
                let entries = field_items(items, "entries").unwrap_or_default();
                for entry in entries.iter().filter_map(Resp::items) {
                    if let [id, fields] = entry {
                        parts.add("entry", text(id), text(fields));
                    }
                }
            }
            _ => parts.add("value", String::new(), text(value)),
        }

        // The parts after the contents are attributes.
        parts.content_count = parts.parts.len();
        if let ("hash", [_, _, length]) = (kind, items) {
            parts.add(
                "length, including expired fields,",
                String::new(),
                text(length),
            );
        } else if kind == "stream" && with_metadata {
            parts.add_stream_attributes(items, "");
        }
        parts
    }

    fn add(&mut self, noun: &str, name: String, value: String) {
        self.parts.push(ValuePart {
            noun: noun.to_owned(),
            name,
            value,
            expiry: Expiry::Never,
            is_of_idle_consumer: false,
        });
    }

    /// Adds the attributes of a stream, group or consumer, which `owner` names.
    fn add_stream_attributes(&mut self, fields: &[Resp], owner: &str) {
        for pair in fields.chunks_exact(2) {
            let name = text(&pair[0]);
            let children = pair[1]
                .items()
                .unwrap_or_default()
                .iter()
                .filter_map(Resp::items);

            match &*name {
                "groups" | "consumers" => {
                    for child in children {
                        let quoted_name = quoted(&field(child, "name").unwrap_or_default());
                        let child_name =
                            format!("{} {quoted_name}{owner}", name.trim_end_matches('s'));
                        let first_part = self.parts.len();
                        self.add(&child_name, String::new(), String::new());
                        self.add_stream_attributes(child, &format!(" of {child_name}"));

                        if name == "consumers" && has_no_pending_entries(child) {
                            for part in &mut self.parts[first_part..] {
                                part.is_of_idle_consumer = true;
                            }
                        }
                    }
                }
                "pending" => {
                    for (id, rest) in children.filter_map(<[Resp]>::split_first) {
                        // The time before the delivery count is left out, because a replica limits
                        // it to its own clock (`xclaimCommand`, 9.1.2).
                        let [consumer @ .., _, count] = rest else {
                            continue;
                        };
                        let consumer: String =
                            consumer.iter().map(|name| text(name) + ", ").collect();
                        let delivery = format!("{consumer}delivery count {}", text(count));
                        self.add(
                            &format!("pending entry {}{owner}", text(id)),
                            String::new(),
                            delivery,
                        );
                    }
                }
                "entries" | "name" => {}
                local if LOCAL_STREAM_FIELDS.contains(&local) => {}
                _ => self.add(&format!("{name}{owner}"), String::new(), text(&pair[1])),
            }
        }
    }

    /// Returns the contents as one line.
    pub(super) fn summary(&self) -> String {
        let word = |part: &ValuePart| match (&*part.name, &*part.value) {
            (only, "") | ("", only) => only.to_owned(),
            (name, value) => format!("{name}={value}"),
        };
        let words: Vec<String> = self.parts[..self.content_count].iter().map(word).collect();
        words.join(" ")
    }

    /// Returns the value without its attributes.
    pub(super) fn into_contents(mut self) -> ValueParts {
        self.parts.truncate(self.content_count);
        self
    }

    /// Returns a stream without the consumers that have no pending entries.
    pub(super) fn without_idle_consumers(mut self) -> ValueParts {
        self.parts.retain(|part| !part.is_of_idle_consumer);
        self
    }

    /// Describes the first part in which two values differ, as a phrase for each value. `clocks` are
    /// the wall clocks of their nodes.
    pub(super) fn first_difference(
        values: &[ValueParts; 2],
        clocks: [i64; 2],
    ) -> Option<[String; 2]> {
        let maps = values.each_ref().map(|value| {
            let parts = value.parts.iter();
            parts
                .map(|part| ((&part.noun, &part.name), part))
                .collect::<BTreeMap<_, _>>()
        });
        let contents = values
            .iter()
            .flat_map(|value| &value.parts[..value.content_count]);
        let attributes = values
            .iter()
            .flat_map(|value| &value.parts[value.content_count..]);

        let mut seen = BTreeSet::new();
        for part in contents.chain(attributes) {
            let id = (&part.noun, &part.name);
            if !seen.insert(id) {
                continue;
            }

            let both = maps.each_ref().map(|map| map.get(&id).copied());
            let differs = match both {
                [Some(first), Some(second)] => {
                    first.value != second.value || first.expiry != second.expiry
                }
                // A node may lack a part because that has expired by its clock.
                [Some(_), None] => !part.expiry.may_have_passed(clocks[1]),
                [None, _] => !part.expiry.may_have_passed(clocks[0]),
            };
            if differs {
                return Some(both.map(|found| match found {
                    None => format!("without {}", part.label()),
                    Some(found) if found.value.is_empty() => {
                        format!("with {}{}", found.label(), found.expiry)
                    }
                    Some(found) => format!(
                        "whose {} is {}{}",
                        found.label(),
                        quoted(&found.value),
                        found.expiry
                    ),
                }));
            }
        }
        None
    }
}
