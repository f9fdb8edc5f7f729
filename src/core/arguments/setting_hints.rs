//! Hints for a name that a user takes for a setting, as in `--clients 100` or `--set max_hops=2`.

use itertools::Itertools;
use rebound_sim::scenario::{self, ScenarioOverride, nearest, shell_word};
use serde_json::{Map, Value};

/// Everyday words for the most used keys of `--set`.
const SYNONYMS: [(&str, &[&str]); 5] = [
    ("count", &["clients", "client-count", "num-clients"]),
    ("loss", &["packet-loss", "loss-rate", "network.loss"]),
    ("latency", &["network.latency"]),
    ("library", &["client", "client-library"]),
    ("version", &["server-version", "valkey-version"]),
];

/// Returns the key of `--set` for which `word` is another name.
pub fn key_for(word: &str) -> Option<&'static str> {
    let word = word.replace('_', "-");
    let (key, _) = SYNONYMS.iter().find(|(_, words)| words.contains(&&*word))?;
    Some(key)
}

/// Returns the advice for a parameter of a check, if `key` is the end of exactly one's path.
pub fn for_check_parameter(key: &str, value: &str) -> Option<String> {
    let schema = scenario::schema();
    let checks = &schema["properties"]["checks"]["default"];
    let wanted = format!(".{key}").replace('-', "_");

    let parameters = checks.as_object()?.iter().flat_map(|(check, settings)| {
        let fields = settings.as_object().into_iter().flatten();
        fields.map(move |(parameter, _)| (check, parameter))
    });
    let matching = parameters.filter(|(check, parameter)| {
        format!(".checks.{check}.{parameter}")
            .replace('-', "_")
            .ends_with(&wanted)
    });
    let (check, parameter) = matching.exactly_one().ok()?;

    // JSON is also valid in a YAML file.
    let value: Value = serde_json::from_str(value).unwrap_or_else(|_| value.into());
    Some(format!(
        "{parameter} belongs to checks.{check} in the scenario file: \
         add `\"checks\": {{\"{check}\": {{\"{parameter}\": {value}}}}}`"
    ))
}

/// Returns the advice for a key that names a part of the scenario file, such as `phases.load_until`
/// or only `load_until`. No server has such a setting either.
fn for_scenario_field(key: &str) -> Option<String> {
    let schema = scenario::schema();
    let sections = schema["properties"].as_object()?;
    let first_part = key.split('.').next()?;

    // A bare name such as `port` may be a server's too, but those have hyphens between their words.
    let has_field = |section: &&String| {
        let fields = fields_of(&schema, &sections[*section]);
        key.contains('_') && fields.is_some_and(|fields| fields.contains_key(key))
    };
    let section = match sections.get_key_value(first_part) {
        Some((section, _)) => section,
        None => sections.keys().filter(has_field).exactly_one().ok()?,
    };

    Some(format!(
        "\"{key}\" is no setting of servers or clients: edit \"{section}\" in the scenario file"
    ))
}

/// Returns the fields of a section of the scenario's `schema`, if that section is an object.
fn fields_of<'s>(schema: &'s Value, section: &'s Value) -> Option<&'s Map<String, Value>> {
    // An optional section is either its type or null.
    let section = section.pointer("/anyOf/0").unwrap_or(section);
    let definition = section["$ref"].as_str()?.strip_prefix('#')?;
    schema.pointer(definition)?["properties"].as_object()
}

/// Returns what the user probably meant by an override that the model lacks. `option` is the
/// command-line option that gave it.
pub fn for_override(option: &str, change: &ScenarioOverride) -> Option<String> {
    if change.is_modelled() {
        return None;
    }

    let written = change.key();
    if matches!(written, "seed" | "seeds") {
        return Some(
            "a seed is not a setting: `run` takes --seed N, and `sweep` --seeds A..B".into(),
        );
    }
    if let Some(advice) = for_check_parameter(written, change.value()) {
        return Some(advice);
    }

    for_other_name(option, change).or_else(|| for_scenario_field(written))
}

/// Returns the edit that gives an override the model's key, if it has a synonym, a typo, or the
/// path of a setting in the scenario file.
fn for_other_name(option: &str, change: &ScenarioOverride) -> Option<String> {
    let written = change.key();
    let key = key_for(written)
        .or_else(|| written.strip_prefix("config."))
        .or_else(|| written.strip_prefix("clients."))
        .or_else(|| nearest(written, &SYNONYMS.map(|(key, _)| key)))?;
    let name = change.name();
    let target = name.strip_suffix(written)?;
    let meant: ScenarioOverride = format!("{target}{key}={}", change.value()).parse().ok()?;
    if !meant.is_modelled() {
        return None;
    }

    Some(format!(
        "there is no setting \"{written}\"; replace `{option} {}` with `{option} {}`",
        shell_word(&change.to_string()),
        shell_word(&meant.to_string())
    ))
}
