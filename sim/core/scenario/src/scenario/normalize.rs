//! Rewrites alternative spellings of a scenario's keys and values to the canonical ones.
//!
//! It begins with the migration of stored scenarios. Everything after this step, including stored
//! copies of the document, sees only canonical keys and values, and no password.

use serde_json::{Map, Value};
use std::sync::LazyLock;

use super::account_secrets::{AccountSecret, conceal_client_password};
use super::error::FieldError;
use super::json_path::{join, strip_key};
use super::nulls::remove_empty_switches;
use super::passwords::RemovedSecrets;
use super::shards::{self, NodeSourceIndices};
use rebound_server::text::quoted;
use rebound_server::valkey::{
    Behaviour, Config, ConfigSetting, Parameter, canonical_version, parse_bytes,
};
use rebound_stored::migrations::scenario::migrate;
use rebound_stored::migrations::scenario_format::{self, ScenarioFormat, ScenarioNotation};

type JsonObject = Map<String, Value>;

/// The settings whose value is a password in valkey.conf, and a boolean in a scenario.
pub(super) const PASSWORD_SETTINGS: [&str; 2] = ["requirepass", "primaryauth"];

/// The settings of sentinel.conf, their fields, and whether a bare number means milliseconds.
pub(super) const SENTINEL_SETTINGS: [(&str, &str, bool); 5] = [
    ("down-after-milliseconds", "down_after", true),
    ("failover-timeout", "failover_timeout", true),
    ("parallel-syncs", "parallel_syncs", false),
    ("master-reboot-down-after-period", "reboot_down_after", true),
    (
        "primary-reboot-down-after-period",
        "reboot_down_after",
        true,
    ),
];

/// The outcome of [`normalize`].
#[derive(Default)]
pub(super) struct NormalizationResult {
    /// The canonical and the written path of each renamed field.
    renamed_paths: Vec<(String, String)>,
    /// The errors, at written paths.
    pub errors: Vec<FieldError>,
    pub removed_password: bool,
    pub secrets: RemovedSecrets,
    pub stated_format: Option<ScenarioFormat>,
    /// The format that the scenario has if it states none.
    pub implied_format: ScenarioFormat,
    pub client_secret: Option<AccountSecret>,
    /// `true` if the nodes could not be generated, so that validation would only report their
    /// absence.
    pub lacks_nodes: bool,
    node_origins: NodeSourceIndices,
}

/// Rewrites `document` in canonical form. It leaves invalid values for validation to report.
pub(super) fn normalize(document: &mut Value) -> NormalizationResult {
    normalize_in(document, ScenarioNotation::Json)
}

/// Like [`normalize`], for a document that was read from a text in `notation`.
pub(super) fn normalize_in(
    document: &mut Value,
    notation: ScenarioNotation,
) -> NormalizationResult {
    let mut state = NormalizationResult {
        stated_format: ScenarioFormat::stated_in(document),
        implied_format: ScenarioFormat::implied_by(document, notation),
        ..NormalizationResult::default()
    };
    let empty_sections = remove_empty_switches(document);
    match state.format() {
        // Loading states the former defaults, so a copy of the document must not select them again.
        ScenarioFormat::Former => *document = scenario_format::without_format(document),
        ScenarioFormat::Current => state.errors = empty_sections,
    }

    for field in migrate(document) {
        state.record_renaming(
            &field.parent,
            field.former,
            field.current,
            field.is_duplicate,
        );
    }

    state.secrets = RemovedSecrets::take_from(document);
    state.removed_password = state.secrets.has_changed;
    state.client_secret = conceal_client_password(document);
    let Some(root) = document.as_object_mut() else {
        return state;
    };

    state.normalize_server_fields("", root);
    for (path, node) in list_entries(root, "nodes") {
        state.normalize_server_fields(&path, node);
        slots_to_text(node);
    }

    for (_, expectation) in list_entries(root, "expect") {
        if let Some(Value::Array(names)) = expectation.get_mut("versions") {
            names.iter_mut().for_each(version);
        }
    }

    for (_, group) in list_entries(root, "clients") {
        let preset = match group.get_mut("library") {
            Some(Value::Object(library)) => library.get_mut("preset"),
            library => library,
        };
        if let Some(Value::String(name)) = preset
            && rebound_client::preset(name).is_some()
        {
            name.make_ascii_lowercase();
        }
    }

    for list in ["timeline", "faults"] {
        root.get_mut(list).into_iter().for_each(normalize_steps);
    }

    if let Some(Value::Object(sentinel)) = root.get_mut("sentinel") {
        state.normalize_sentinel("sentinel", sentinel);
        for (path, instance) in list_entries(sentinel, "instances") {
            state.normalize_sentinel(&join("sentinel", &path), instance);
        }
    }

    match shards::expand(root) {
        Ok(origins) => state.node_origins = origins,
        Err(error) => {
            state.errors.push(error);
            state.lacks_nodes = true;
        }
    }
    state
}

/// Returns the objects in the list `key`, with their paths.
fn list_entries<'d>(
    root: &'d mut JsonObject,
    key: &'d str,
) -> impl Iterator<Item = (String, &'d mut JsonObject)> {
    let items = root.get_mut(key).and_then(Value::as_array_mut);
    (items.into_iter().flatten().enumerate())
        .filter_map(move |(index, item)| Some((format!("{key}[{index}]"), item.as_object_mut()?)))
}

impl NormalizationResult {
    pub(super) fn format(&self) -> ScenarioFormat {
        self.stated_format.unwrap_or(self.implied_format)
    }

    /// Returns `path` with the keys that the author wrote.
    pub(crate) fn written_path(&self, path: &str) -> String {
        let unexpanded = self.node_origins.written_path(path);
        let path = unexpanded.as_deref().unwrap_or(path);
        let mut renamed = self.renamed_paths.iter();
        let written = renamed.find_map(|(canonical, written)| {
            Some(format!("{written}{}", strip_key(path, canonical)?))
        });
        written.unwrap_or_else(|| path.to_owned())
    }

    fn rename(&mut self, path: &str, object: &mut JsonObject, written: &str, canonical: &str) {
        if written == canonical {
            return;
        }
        let Some(value) = object.remove(written) else {
            return;
        };
        self.record_renaming(path, written, canonical, object.contains_key(canonical));
        object.entry(canonical).or_insert(value);
    }

    /// Notes that the object at `path` had a field under another name, or under both.
    fn record_renaming(&mut self, path: &str, written: &str, canonical: &str, has_both: bool) {
        if has_both {
            let message = format!(
                "duplicate field: it also stands here as {}",
                quoted(canonical)
            );
            self.errors
                .push(FieldError::in_key(join(path, written), message));
        } else {
            self.renamed_paths
                .push((join(path, canonical), join(path, written)));
        }
    }

    /// Normalizes the fields that a scenario and a node have in common.
    fn normalize_server_fields(&mut self, path: &str, section: &mut JsonObject) {
        section.get_mut("version").into_iter().for_each(version);
        self.reject_pasted_files(path, section);
        let Some(Value::Object(config)) = section.get_mut("config") else {
            return;
        };

        let path = join(path, "config");
        let defaults = &*DEFAULT_SETTINGS;
        for written in config.keys().cloned().collect::<Vec<_>>() {
            let key = setting_name(&written);
            let parameter = Parameter::ALL
                .iter()
                .find(|parameter| parameter.name() == key);
            if parameter.is_none() && !defaults.contains_key(&key) {
                continue;
            }

            // Validation would accept some of these, and let them undo the scenario's own setting.
            if config[&written].is_null() {
                config.remove(&written);
                continue;
            }

            let value = &mut config[&written];
            if !PASSWORD_SETTINGS.contains(&&*key) {
                normalize_setting_value(parameter.copied(), defaults.get(&key), value);
            } else if !value.is_boolean() {
                // Keep only whether there is a password.
                let text = scalar_text(value);
                let has_password = text.is_none_or(|text| sets_password(&text));
                *value = has_password.into();
                self.removed_password = true;
            }
            self.rename(&path, config, &written, &key);
        }
    }

    fn reject_pasted_files(&mut self, path: &str, section: &mut JsonObject) {
        for key in ["config", "server_config"] {
            // Validation would quote the text, which is probably a valkey.conf with its passwords.
            if section.get(key).is_some_and(Value::is_string) {
                section.remove(key);
                let message = "found a string, expected an object with keys of valkey.conf";
                self.errors.push(FieldError::new(join(path, key), message));
            }
        }
    }

    fn normalize_sentinel(&mut self, path: &str, sentinel: &mut JsonObject) {
        self.reject_pasted_files(path, sentinel);
        for (setting, field, is_millis) in SENTINEL_SETTINGS {
            if let Some(value) = sentinel.get_mut(setting)
                && let Some(number) = scalar_text(value).and_then(|text| text.parse::<u64>().ok())
            {
                *value = match (field, number) {
                    // Zero turns this limit off (sentinel.conf).
                    ("reboot_down_after", 0) => Value::Null,
                    _ if is_millis => format!("{number}ms").into(),
                    _ => number.into(),
                };
            }
            self.rename(path, sentinel, setting, field);
        }

        if let Some(written) = sentinel.get_mut("version") {
            version(written);
        }
    }
}

/// Returns whether `text` sets a password. An empty string, `no` and `false` do not.
pub(super) fn sets_password(text: &str) -> bool {
    !["", "\"\"", "''", "no", "false"].contains(&&*text.to_ascii_lowercase())
}

/// Returns whether a scenario's `sentinel` accepts this subcommand of sentinel.conf as a field.
pub fn is_sentinel_setting(name: &str) -> bool {
    SENTINEL_SETTINGS.iter().any(|(known, ..)| *known == name)
}

/// Returns the current name of a setting of valkey.conf. Valkey's aliases have `slave` for
/// `replica` and `master` for `primary` (9.1.2, `static_configs` in config.c).
pub fn setting_name(written: &str) -> String {
    let name = written.to_ascii_lowercase();
    name.replace("slave", "replica")
        .replace("master", "primary")
}

static DEFAULT_SETTINGS: LazyLock<JsonObject> = LazyLock::new(|| fields_of(&Config::default()));

fn fields_of(config: &Config) -> JsonObject {
    let value = serde_json::to_value(config).unwrap_or_default();
    serde_json::from_value(value).unwrap_or_default()
}

fn scalar_text(value: &Value) -> Option<String> {
    match value {
        Value::String(text) => Some(text.trim().to_owned()),
        Value::Number(number) => Some(number.to_string()),
        Value::Null | Value::Bool(_) | Value::Array(_) | Value::Object(_) => None,
    }
}

/// Converts a value in the syntax of valkey.conf to the type of its field, which `default` shows.
fn normalize_setting_value(
    parameter: Option<Parameter>,
    default: Option<&Value>,
    value: &mut Value,
) {
    let Some(text) = scalar_text(value) else {
        return;
    };

    let converted = match default {
        Some(Value::Bool(_)) => match &*text.to_ascii_lowercase() {
            "yes" | "true" => Some(true.into()),
            "no" | "false" => Some(false.into()),
            _ => None,
        },
        Some(Value::Number(_)) => {
            // The only number that is not a parameter is `value-size`.
            let is_size =
                parameter.is_none_or(|parameter| ConfigSetting::read(parameter, "1kb").is_ok());
            let number = if is_size {
                parse_bytes(&text)
            } else {
                text.parse().ok()
            };
            number.map(Value::from)
        }
        // Let the server's parser read any other value, and take the field that it sets.
        _ => parameter.and_then(|parameter| {
            let mut config = Config::default();
            ConfigSetting::read(parameter, &text)
                .ok()?
                .apply(&mut config);
            fields_of(&config).remove(parameter.name())
        }),
    };

    if let Some(converted) = converted {
        *value = converted;
    }
}

fn number_to_text(value: &mut Value) {
    if value.is_number() {
        *value = value.to_string().into();
    }
}

fn version(value: &mut Value) {
    number_to_text(value);
    if let Value::String(name) = value
        && let Some(canonical) = canonical_version(name)
        && Behaviour::named(&canonical).is_some()
    {
        *name = canonical;
    }
}

/// Normalizes each version and each list of slots in steps or faults.
fn normalize_steps(value: &mut Value) {
    if let Value::Array(items) = value {
        items.iter_mut().for_each(normalize_steps);
    } else if let Value::Object(fields) = value {
        fields.get_mut("version").into_iter().for_each(version);
        slots_to_text(fields);
        fields.values_mut().for_each(normalize_steps);
    }
}

/// Turns each single slot that was written as a number into a string.
fn slots_to_text(object: &mut JsonObject) {
    if let Some(Value::Array(slots)) = object.get_mut("slots") {
        slots.iter_mut().for_each(number_to_text);
    }
}
