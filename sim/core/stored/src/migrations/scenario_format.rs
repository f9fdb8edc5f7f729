//! The format of a scenario, which decides what its omitted fields and its libraries' names mean.
//!
//! Releases up to `b33b1f9` did not write the field `format`. Those up to `905181a` wrote format 1.

use std::borrow::Cow;

use serde_json::Value;

/// The field in which a scenario states its format.
pub const FIELD: &str = "format";

/// The names that `init --drill` had up to `905181a`.
const FORMER_DRILLS: &str = "\
    all-pods-restart client-partition closed-connection crash-in-migration failback \
    frozen-primary frozen-sentinel host-loss lagging-replica long-outage lost-majority \
    lost-reply moved-name partition planned planned-failover planned-online planned-readonly \
    primary-crash quick-restart replica-loss restart retired-node rolling-restart \
    rolling-upgrade scale-out silent-host-and-sentinel slot-migration slow-hand-over slow-server \
    zone-loss";

/// A meaning of a scenario's fields.
#[derive(Copy, Clone, Debug, Default, PartialEq, Eq)]
pub enum ScenarioFormat {
    /// The defaults and the libraries' names of releases up to `905181a`.
    Former = 1,
    /// The format of a scenario that states none, unless an earlier release has written it.
    #[default]
    Current = 2,
}

/// The notation of a scenario's text.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub enum ScenarioNotation {
    /// JSON, the flow style of YAML, or a document in memory.
    Json,
    BlockYaml,
}

impl ScenarioFormat {
    /// Returns the value of the field.
    pub fn number(self) -> u64 {
        self as u64
    }

    /// Returns the format that `document` states. Validation rejects a value that names none.
    pub fn stated_in(document: &Value) -> Option<ScenarioFormat> {
        let stated = &document[FIELD];
        if stated.is_null() {
            None
        } else if *stated == Self::Former.number() {
            Some(Self::Former)
        } else {
            Some(Self::Current)
        }
    }

    /// Returns the format that `document` has if it states none. Call this before its migration.
    pub fn implied_by(document: &Value, notation: ScenarioNotation) -> ScenarioFormat {
        // Only `init` and `shrink` wrote YAML, which had today's names of fields.
        let is_former_yaml = notation == ScenarioNotation::BlockYaml
            && (is_former_drill(document) || is_former_shrunk_run(document));

        if has_former_fields(document) || is_former_yaml {
            Self::Former
        } else {
            Self::Current
        }
    }
}

fn client_groups(document: &Value) -> impl Iterator<Item = &Value> {
    document["clients"].as_array().into_iter().flatten()
}

/// Every JSON file that a release has written in format 1 has one of these fields.
fn has_former_fields(document: &Value) -> bool {
    document.get("behaviour").is_some()
        || document.get("behavior").is_some()
        || client_groups(document).any(|group| group.get("policy").is_some())
}

/// Returns whether `document` has the source and all the fields that `init` wrote.
fn is_former_drill(document: &Value) -> bool {
    let source = document["source"].as_str().unwrap_or_default();
    let Some(drill) = source.strip_prefix("rebound init --drill ") else {
        return false;
    };

    let has_all =
        |object: &Value, fields: &[&str]| fields.iter().all(|field| object.get(field).is_some());
    let phases = ["faults_until", "load_until", "settle_within"];
    FORMER_DRILLS.split_whitespace().any(|name| name == drill)
        && has_all(document, &["version", "nodes", "clients", "timeline"])
        && has_all(&document["phases"], &phases)
        && client_groups(document).all(|group| has_all(group, &["count", "library", "workload"]))
}

/// Returns whether `document` has the source and all the fields that `shrink` wrote.
fn is_former_shrunk_run(document: &Value) -> bool {
    let Some(version) = document["source"].as_str().and_then(version_of_shrunk_run) else {
        return false;
    };

    // A run with real servers or programs got no expectation.
    let expected = &document["expect"][0]["versions"];
    document["choices"].is_object()
        && document.get("version").is_some()
        && (expected.is_null() || expected[0] == version)
}

/// Returns the version in `Shrunk from NAME, seed NUMBER, under VERSION.`
fn version_of_shrunk_run(source: &str) -> Option<&str> {
    let rest = source.strip_prefix("Shrunk from ")?.strip_suffix('.')?;
    let (rest, version) = rest.rsplit_once(", under ")?;
    let (_name, seed) = rest.rsplit_once(", seed ")?;
    seed.parse::<u64>().is_ok().then_some(version)
}

/// Returns `document` as it was saved before it had the field, so that its hash stays the same.
pub fn without_format(document: &Value) -> Value {
    let mut document = document.clone();
    if let Some(fields) = document.as_object_mut() {
        fields.remove(FIELD);
    }
    document
}

/// Like [`without_format`], for a file in which the field has a line of its own, as it has when saved.
pub fn without_format_line(file: &[u8], format: ScenarioFormat) -> Cow<'_, [u8]> {
    let number = format.number();
    let json = format!("\"{FIELD}\": {number},");
    let yaml = format!("{FIELD}: {number}");

    let mut start = 0;
    for line in file.split_inclusive(|byte| *byte == b'\n') {
        let end = start + line.len();
        if line.trim_ascii() == json.as_bytes() || line.trim_ascii() == yaml.as_bytes() {
            return [&file[..start], &file[end..]].concat().into();
        }
        start = end;
    }
    file.into()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::ScenarioFormat::{Current, Former};
    use super::ScenarioNotation::{BlockYaml, Json};
    use super::*;

    #[test]
    fn a_saved_yaml_file_is_recognised_only_with_all_its_fields() {
        let drill = json!({
            "source": "rebound init --drill primary-crash",
            "version": "9.1",
            "nodes": [],
            "clients": [{"count": 1, "library": "jedis", "workload": {}}],
            "timeline": [],
            "phases": {"faults_until": "1s", "load_until": "2s", "settle_within": "3s"},
        });
        let shrunk = json!({
            "source": "Shrunk from small, seed 1, under 8.0.0-rc1.",
            "version": "8.0.0-rc1",
            "choices": {},
        });

        for saved in [drill, shrunk] {
            assert_eq!(ScenarioFormat::implied_by(&saved, BlockYaml), Former);
            assert_eq!(ScenarioFormat::implied_by(&saved, Json), Current);

            let mut reworded = saved.clone();
            reworded["source"] = format!("{} again", saved["source"].as_str().unwrap()).into();
            assert_eq!(ScenarioFormat::implied_by(&reworded, BlockYaml), Current);

            for field in saved.as_object().unwrap().keys() {
                let mut partial = saved.clone();
                partial.as_object_mut().unwrap().remove(field);
                let format = ScenarioFormat::implied_by(&partial, BlockYaml);
                assert_eq!(format, Current, "{field}");
            }
        }
    }
}
