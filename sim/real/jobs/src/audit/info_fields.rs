//! The comparison of `INFO` field by field. As a whole, its reply differs between any two runs.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use rebound_view::count;

use super::streams::quote;

/// The heading of these differences in a report.
pub(super) const INFO: &str = "INFO";
/// The most fields that a report quotes.
const QUOTED_FIELDS: usize = 4;

// Reruns of one build cannot show which fields describe the binary, because those never vary.
/// The sections that have a binary's identity and the sizes of its structures.
const BUILD_SECTIONS: [&str; 2] = ["Server", "Memory"];
/// Parts of the names of fields that depend on its speed, or on the length of those sections.
const BUILD_FIELDS: [&str; 7] = [
    "usec",
    "duration",
    "cpu",
    "eventloop",
    "_buffer",
    "net_output",
    "output_kbps",
];

/// The fields of one reply. Each item of a list such as `db0:keys=1,expires=0` is a field, `db0.keys`.
pub(super) struct InfoFields<'a>(BTreeMap<String, &'a str>);

/// A field whose value differs. `None` means that a reply lacks it.
#[derive(Clone, Debug)]
pub(super) struct FieldDifference {
    pub(super) name: String,
    own: Option<String>,
    other: Option<String>,
}

impl<'a> InfoFields<'a> {
    /// Returns `None` for another command, and for an error.
    pub(super) fn parse(command: &str, lines: Option<&'a str>) -> Option<Self> {
        if command != INFO {
            return None;
        }
        let lines = lines?;

        let mut fields = BTreeMap::new();
        let mut section = "";
        // RESP3 puts the format before the text.
        for line in lines.trim_start_matches("txt:").lines() {
            section = line.strip_prefix("# ").unwrap_or(section);
            if BUILD_SECTIONS.contains(&section) {
                continue;
            }
            let Some((name, value)) = line.split_once(':') else {
                continue;
            };

            // A value such as `keys=1,expires=0` becomes one field for each of its keys.
            let items: Option<Vec<_>> = value.split(',').map(|item| item.split_once('=')).collect();
            match items {
                Some(items) => fields.extend(
                    items
                        .into_iter()
                        .map(|(key, value)| (format!("{name}.{key}"), value)),
                ),
                None => _ = fields.insert(name.to_owned(), value),
            }
        }

        fields.retain(|name, _| !BUILD_FIELDS.iter().any(|part| name.contains(part)));
        Some(InfoFields(fields))
    }

    /// Returns the differences of two replies to `command`, unless they must be compared as a whole.
    pub(super) fn compare(
        command: &str,
        own: Option<&'a str>,
        other: Option<&'a str>,
    ) -> Option<Vec<FieldDifference>> {
        let own = Self::parse(command, own)?.0;
        let other = Self::parse(command, other)?.0;
        let names: BTreeSet<_> = own.keys().chain(other.keys()).collect();
        let changed = names
            .into_iter()
            .filter(|name| own.get(*name) != other.get(*name));
        let differences = changed.map(|name| FieldDifference {
            name: name.clone(),
            own: own.get(name).map(ToString::to_string),
            other: other.get(name).map(ToString::to_string),
        });
        Some(differences.collect())
    }

    /// Returns whether this reply has the value that the other build had.
    pub(super) fn repeats(&self, field: &FieldDifference) -> bool {
        self.0.get(&field.name).copied() == field.other.as_deref()
    }
}

impl fmt::Display for FieldDifference {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let [name, own, other] = [Some(&self.name), self.own.as_ref(), self.other.as_ref()]
            .map(|text| text.map_or("absent".to_owned(), |text| quote(text.as_bytes())));
        write!(formatter, "{name} was {own} instead of {other}")
    }
}

/// Joins the first sentences about single fields, and counts the others.
pub(super) fn summarize(mut sentences: impl ExactSizeIterator<Item = String>) -> Option<String> {
    let mut shown: Vec<String> = sentences.by_ref().take(QUOTED_FIELDS).collect();
    if sentences.len() > 0 {
        shown.push(format!(
            "The replies also differ in {}.",
            count(sentences.len() as u64, "other field")
        ));
    }
    (!shown.is_empty()).then(|| shown.join(" "))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_fields_of_behaviour_differ() {
        let own = Some(
            "txt:# Server\r\nbuild_id:a\r\n# Stats\r\nsync_full:1\r\ncmdstat_get:calls=2,usec=5\r\n",
        );
        let other = Some("# Server\r\nbuild_id:b\r\n# Stats\r\ncmdstat_get:calls=1,usec=6\r\n");
        let found = InfoFields::compare(INFO, own, other).unwrap();
        assert_eq!(
            Vec::from_iter(found.iter().map(ToString::to_string)),
            [
                "cmdstat_get.calls was 2 instead of 1",
                "sync_full was 1 instead of absent"
            ]
        );
        assert!(InfoFields::compare("GET", own, other).is_none());
        assert!(InfoFields::compare(INFO, None, other).is_none());
    }
}
