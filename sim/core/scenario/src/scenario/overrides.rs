//! Overrides of single settings of a scenario, as `--set` gives them.

use std::str::FromStr;
use std::sync::LazyLock;

use derive_more::Display;
use rebound_stored::migrations::library_names::find_removed;
use rebound_stored::migrations::scenario::current_name;
use schemars::JsonSchema;
use serde_json::{Map, Value, json};
use xxhash_rust::xxh3::xxh3_128;

use super::account_secrets::{AccountSecret, conceal_sentinel_password, conceal_user};
use super::config_line::split_config_line;
use super::defaults::{FORMER_DEFAULTS, state_former};
use super::error::{FieldError, ScenarioError};
use super::format::{ClientGroupSection, SentinelSection};
use super::load::{deserialize, validate};
use super::normalize::{
    PASSWORD_SETTINGS, SENTINEL_SETTINGS, normalize, sets_password, setting_name,
};
use super::passwords::mask_passwords;
use super::patches;
use super::plan::{Plan, SENTINEL};
use super::programs::NO_SCENARIO;
use super::programs::held_request::HeldRequest;
use super::removal::{Removal, remove_steps};
use super::removed_libraries::removed_library;
use super::resolve::{STANDALONE_PRESET, default_preset};
use super::syntax::plain_scalar;
use rebound_client::{Policy, Workload};
use rebound_engine::ChosenValue;
use rebound_server::text::{nearest, no_such, quoted};
use rebound_server::valkey::Config;
use rebound_server::valkey::version_named;

/// The key that gives a random choice a value.
const CHOOSE_KEY: &str = "choose";

/// The settings that follow the word `sentinel` in sentinel.conf, and that the model lacks.
const SENTINEL_SUBCOMMANDS: [&str; 3] =
    ["resolve-hostnames", "announce-hostnames", "sentinel-user"];

/// A change to one setting of a scenario, written `[TARGET:]KEY=VALUE`.
///
/// `KEY` is a setting of valkey.conf or sentinel.conf, a field of `config` or `sentinel`, or a field
/// of a client group, its library or its workload. Dots reach nested fields. `TARGET` is a node, a
/// client group, `sentinel` or one Sentinel; without it, the change applies to all of them.
///
/// Its text never has a password: `requirepass=secret` parses as `requirepass=yes`, and the password
/// of a Sentinel or an ACL user becomes a reference to a variable.
///
/// ```
/// use rebound_scenario::scenario::parse;
///
/// let plan = parse(r#"{"name": "one", "nodes": [{"name": "a"}]}"#, "one.json")?;
/// let changed = plan.with_overrides(&["a:repl-backlog-size=64mb".parse()?])?;
/// assert_eq!(changed.nodes[0].config.repl_backlog_size, 64 << 20);
/// # Ok::<(), Box<dyn std::error::Error>>(())
/// ```
#[derive(Clone, Debug, PartialEq, Eq, Display)]
#[display("{}={value}", self.name())]
pub struct ScenarioOverride {
    target: Option<String>,
    key: String,
    value: String,
    /// The passwords that `value` refers to.
    secrets: Vec<AccountSecret>,
}

/// The field of a scenario that an override's key refers to.
enum OverrideField {
    /// A key of `config`.
    Config(String),
    /// The servers' version.
    Version,
    /// The stated rule for the hand-over.
    Rule,
    /// A field of `sentinel`, or its name in sentinel.conf.
    Sentinel(String),
    /// A path in a client group.
    Client(Vec<String>),
    /// A field of `network`.
    Network,
    SlowMachine,
    /// The switch of the check `stale-read`.
    StaleRead,
    /// A request that a test sends late.
    HeldRequest,
    /// The defaults of earlier releases, for the seeds that they have kept.
    Defaults,
    /// The patch for which the name of a line stands, for a seed that was kept with it.
    Patch,
    /// A part to leave out.
    Without,
    /// The value of a random choice.
    Choose,
    /// A key of `server_config`.
    RealServer,
}

impl FromStr for ScenarioOverride {
    type Err = String;

    /// An error never quotes the value, which may be a password.
    fn from_str(text: &str) -> Result<ScenarioOverride, String> {
        let change = ScenarioOverride::from_stored(text)?;
        match change
            .removed_name()
            .and_then(|(name, _)| removed_library(name))
        {
            Some(message) => Err(message),
            None => Ok(change),
        }
    }
}

impl ScenarioOverride {
    /// Parses an override in a stored file, where a library may have a name that was removed since.
    ///
    /// # Errors
    /// As `from_str`.
    pub fn from_stored(text: &str) -> Result<ScenarioOverride, String> {
        let (name, value) = text.split_once('=').unwrap_or((text, ""));
        let name = name.trim();
        let value = value.trim();
        let (target, key) = match name.rsplit_once(':') {
            Some((target, key)) => (Some(target), key),
            None => match name.split_once('.') {
                Some((SENTINEL, key @ ("requirepass" | "user"))) => (Some(SENTINEL), key),
                Some(_) | None => (None, name),
            },
        };

        let is_key = |c: char| c.is_ascii_alphanumeric() || "-_.".contains(c);
        let is_malformed = key.is_empty() || key.len() > 200 || !key.chars().all(is_key);
        if !text.contains('=') || is_malformed {
            return Err("expected KEY=VALUE or TARGET:KEY=VALUE, such as repl-timeout=10".into());
        }

        let mut change = ScenarioOverride {
            target: target.map(str::to_owned),
            key: key.to_ascii_lowercase(),
            value: value.to_owned(),
            secrets: Vec::new(),
        };
        change.conceal_passwords()?;
        Ok(change)
    }

    /// Returns a stored override as today's command line spells it, if that differs.
    pub fn respell(stored: &str) -> Option<String> {
        let mut change = ScenarioOverride::from_stored(stored).ok()?;
        let (removed, successor) = change.removed_name()?;
        change.value = change.value.replace(removed, successor);
        Some(change.to_string())
    }

    /// Returns the removed name of a library that this sets, and its successor.
    fn removed_name(&self) -> Option<(&str, &'static str)> {
        let found = find_removed(&self.value)?;
        let sets_library =
            matches!(self.field(), OverrideField::Client(path) if path[0] == "library");
        sets_library.then_some(found)
    }
}

impl From<Removal> for ScenarioOverride {
    fn from(removal: Removal) -> ScenarioOverride {
        ScenarioOverride {
            target: None,
            key: Removal::KEY.to_owned(),
            value: removal.to_string(),
            secrets: Vec::new(),
        }
    }
}

impl From<&ChosenValue> for ScenarioOverride {
    fn from(chosen: &ChosenValue) -> ScenarioOverride {
        ScenarioOverride {
            target: None,
            key: CHOOSE_KEY.to_owned(),
            value: chosen.to_string(),
            secrets: Vec::new(),
        }
    }
}

impl From<HeldRequest> for ScenarioOverride {
    fn from(held: HeldRequest) -> ScenarioOverride {
        ScenarioOverride {
            target: None,
            key: HeldRequest::KEY.to_owned(),
            value: held.to_string(),
            secrets: Vec::new(),
        }
    }
}

// A search applies hundreds of overrides, and a schema takes long to generate.
static CONFIG_FIELDS: LazyLock<Vec<String>> = LazyLock::new(field_names::<Config>);
static POLICY_FIELDS: LazyLock<Vec<String>> = LazyLock::new(field_names::<Policy>);
static WORKLOAD_FIELDS: LazyLock<Vec<String>> = LazyLock::new(field_names::<Workload>);
static SENTINEL_FIELDS: LazyLock<Vec<String>> = LazyLock::new(field_names::<SentinelSection>);
static GROUP_FIELDS: LazyLock<Vec<String>> = LazyLock::new(field_names::<ClientGroupSection>);

/// Returns the names of the fields of `T`.
fn field_names<T: JsonSchema>() -> Vec<String> {
    let schema = schemars::schema_for!(T).to_value();
    let fields = schema["properties"].as_object().into_iter().flatten();
    fields.map(|(name, _)| name.clone()).collect()
}

fn sentinel_field(key: &str) -> Option<OverrideField> {
    let field = key.replace('-', "_");
    if SENTINEL_SETTINGS.iter().any(|(name, ..)| *name == key) {
        return Some(OverrideField::Sentinel(key.to_owned()));
    }
    let is_field = SENTINEL_FIELDS.contains(&field);
    is_field.then_some(OverrideField::Sentinel(field))
}

fn client_field(key: &str) -> Option<OverrideField> {
    let key = key.replace('-', "_");
    let mut path: Vec<String> = key.split('.').map(str::to_owned).collect();
    path[0] = current_name(&path[0]).to_owned();
    if path[0] == "preset" || POLICY_FIELDS.contains(&path[0]) && path[0] != "readonly" {
        path.insert(0, "library".to_owned());
    } else if WORKLOAD_FIELDS.contains(&path[0]) {
        path.insert(0, "workload".to_owned());
    } else if path[0] == "name" || !GROUP_FIELDS.contains(&path[0]) {
        return None;
    }
    Some(OverrideField::Client(path))
}

impl ScenarioOverride {
    /// Returns the override by which the name of a line means this patch of it.
    pub(super) fn patch(release: &str) -> ScenarioOverride {
        ScenarioOverride {
            target: None,
            key: patches::KEY.to_owned(),
            value: release.to_owned(),
            secrets: Vec::new(),
        }
    }

    /// Returns whether it is such an override.
    pub fn is_patch(&self) -> bool {
        self.key == patches::KEY
    }

    /// Returns the override that gives omitted fields the defaults of releases up to `905181a`.
    pub fn former_defaults() -> ScenarioOverride {
        let (key, value) = FORMER_DEFAULTS;
        ScenarioOverride {
            target: None,
            key: key.to_owned(),
            value: value.to_owned(),
            secrets: Vec::new(),
        }
    }

    /// Removes any password from the value.
    fn conceal_passwords(&mut self) -> Result<(), String> {
        let key = &self.key;
        let target = self.target.as_deref();
        let setting = setting_name(key);

        if self.is_user() {
            (self.value, self.secrets) = conceal_user(target, &self.value)?;
        } else if self.is_sentinel_password() && sets_password(&self.value) {
            (self.value, self.secrets) = conceal_sentinel_password(target, &self.value);
        } else if PASSWORD_SETTINGS.contains(&&*setting) {
            // Only the fact that there is a password is kept.
            let has_password = sets_password(&self.value);
            self.value = if has_password { "yes" } else { "no" }.to_owned();
        } else if key.ends_with("pass") || key.ends_with("password") || setting.ends_with("auth") {
            return Err(format!(
                "{key} is a password, which replay commands would show: expected requirepass=PASSWORD, \
                 sentinel:requirepass=PASSWORD or 'user=NAME on >PASSWORD ~* &* +@all'"
            ));
        }
        Ok(())
    }

    /// Parses a value that turns something on or off.
    fn switch(&self) -> Result<bool, String> {
        match &*self.value {
            "yes" | "true" => Ok(true),
            "no" | "false" => Ok(false),
            _ => Err("expected yes or no".to_owned()),
        }
    }

    /// Returns whether this defines one ACL user. A list in JSON's syntax replaces all users.
    fn is_user(&self) -> bool {
        self.key == "user" && !self.value.starts_with('[')
    }

    fn is_sentinel_password(&self) -> bool {
        self.key == "requirepass" && self.targets_sentinels()
    }

    /// Returns each variable that the value refers to with its password, if the text had that.
    pub fn secrets(&self) -> impl Iterator<Item = (&str, &str)> {
        let secrets = self.secrets.iter();
        secrets.map(|secret| (&*secret.variable, &*secret.password))
    }

    /// Returns `[TARGET:]KEY`.
    pub fn name(&self) -> String {
        match &self.target {
            Some(target) => format!("{target}:{}", self.key),
            None => self.key.clone(),
        }
    }

    /// Returns the key without its target.
    pub fn key(&self) -> &str {
        &self.key
    }

    /// Returns the value as it was written.
    pub fn value(&self) -> &str {
        &self.value
    }

    /// Returns the part that this leaves out, if it is such an override and valid.
    pub(super) fn removal(&self) -> Option<Removal> {
        let value = (self.key == Removal::KEY).then_some(&self.value)?;
        value.parse().ok()
    }

    /// Returns the value that this gives to a random choice, if it is such an override and valid.
    pub fn chosen_value(&self) -> Option<ChosenValue> {
        let value = (self.key == CHOOSE_KEY).then_some(&self.value)?;
        value.parse().ok()
    }

    fn removed_step(&self) -> Option<usize> {
        match self.removal() {
            Some(Removal::Step(index)) if self.target.is_none() => Some(index),
            Some(_) | None => None,
        }
    }

    fn field(&self) -> OverrideField {
        let key = self.key.as_str();
        if key == Removal::KEY {
            return OverrideField::Without;
        }
        if key == patches::KEY {
            return OverrideField::Patch;
        }
        if key == CHOOSE_KEY {
            return OverrideField::Choose;
        }
        if *self == Self::former_defaults() {
            return OverrideField::Defaults;
        }
        if key == HeldRequest::KEY {
            return OverrideField::HeldRequest;
        }
        if key == "rule" {
            return OverrideField::Rule;
        }
        if self.targets_sentinels() {
            return sentinel_field(key).unwrap_or(OverrideField::RealServer);
        }
        let setting = setting_name(key).replace('_', "-");
        if CONFIG_FIELDS.contains(&setting) {
            return OverrideField::Config(setting);
        }
        if current_name(key) == "version" {
            return OverrideField::Version;
        }
        if self.target.is_none() && matches!(current_name(key), "loss" | "latency") {
            return OverrideField::Network;
        }
        if self.target.is_none() && setting == "slow-machine" {
            return OverrideField::SlowMachine;
        }
        if self.target.is_none() && setting == "stale-read" {
            return OverrideField::StaleRead;
        }
        // Another library keeps the scenario's changes to the parameters, unless it has its own.
        if key == "library" && !self.json_value().is_object() {
            return OverrideField::Client(vec![key.to_owned(), "preset".to_owned()]);
        }
        (key.strip_prefix("sentinel.").and_then(sentinel_field))
            .or_else(|| client_field(key))
            .or_else(|| sentinel_field(key))
            .unwrap_or(OverrideField::RealServer)
    }

    /// Returns whether the model has this setting. Otherwise only real servers can use it.
    pub fn is_modelled(&self) -> bool {
        // The model checks the logins of real clients against `server_config`.
        let is_account = self.is_user() || self.is_sentinel_password();
        is_account || !matches!(self.field(), OverrideField::RealServer)
    }

    /// Returns a sentence with the nearest key that the model has, if it lacks this one.
    pub fn why_not_modelled(&self) -> Option<String> {
        if self.is_modelled() {
            return None;
        }
        let known = [
            &*CONFIG_FIELDS,
            &*POLICY_FIELDS,
            &*WORKLOAD_FIELDS,
            &*SENTINEL_FIELDS,
        ];
        let mut known: Vec<&str> = known.into_iter().flatten().map(String::as_str).collect();
        known.extend(SENTINEL_SETTINGS.map(|(name, ..)| name));
        known.extend(["version", "rule", "library", "slow-machine", Removal::KEY]);
        known.extend([HeldRequest::KEY, CHOOSE_KEY]);

        let near = nearest(&self.key, &known);
        let near = near.map_or(String::new(), |name| {
            format!(" (nearest: {})", quoted(name))
        });
        Some(format!(
            "the model has no setting or client parameter {}{near}",
            quoted(&self.key)
        ))
    }

    /// Returns the value as JSON. Only a list or an object needs JSON's syntax.
    fn json_value(&self) -> Value {
        match serde_json::from_str(&self.value) {
            Ok(value @ (Value::Array(_) | Value::Object(_) | Value::String(_))) => value,
            _ if self.value.is_empty() => "".into(),
            _ => plain_scalar(&self.value),
        }
    }

    /// Applies the override to a scenario's JSON document, and leaves that in canonical form. This
    /// does not validate the value; [`Plan::with_overrides`] does.
    ///
    /// # Errors
    /// If the scenario has nothing that the override could apply to.
    pub(crate) fn apply(&self, document: &mut Value) -> Result<(), String> {
        if !document.is_object() {
            return Err("expected a scenario, which is an object".to_owned());
        }
        normalize(document);

        let value = self.json_value();
        let is_subcommand = SENTINEL_SUBCOMMANDS.contains(&&*self.key);
        match self.field() {
            OverrideField::Config(key) => self.set_on_nodes(document, &["config", &key], value)?,
            OverrideField::Version => self.set_on_nodes(document, &["version"], value)?,
            OverrideField::Network => {
                remove(document, &["network", current_name(&self.key)]);
                // Live runs cannot drop packets, and `live` would make that an error in every command.
                if self.key != "latency" {
                    remove(document, &["live"]);
                }
                set(document, &["network", &self.key], value);
            }
            OverrideField::SlowMachine => set(document, &["slow_machine"], self.switch()?.into()),
            OverrideField::StaleRead => {
                let path = ["checks", "stale-read", "enabled"];
                set(document, &path, self.switch()?.into());
            }
            OverrideField::Without
            | OverrideField::Patch
            | OverrideField::Choose
            | OverrideField::HeldRequest
            | OverrideField::Rule
                if self.target.is_some() =>
            {
                return Err("this applies to the whole run: expected it without a name".to_owned());
            }
            OverrideField::Rule => {
                remove(document, &["live"]);
                set(document, &["rule"], value);
            }
            OverrideField::Patch => {
                version_named(&self.value)?;
                patches::pin(document, &self.value);
            }
            OverrideField::Defaults => {
                *document = state_former(document).map_err(|error| error.message)?;
            }
            OverrideField::Without => self.value.parse::<Removal>()?.apply(document)?,
            OverrideField::Choose => {
                self.value.parse::<ChosenValue>()?;
            }
            OverrideField::HeldRequest if document["name"] != NO_SCENARIO => {
                return Err("this applies only to a program without a scenario".to_owned());
            }
            OverrideField::HeldRequest => {
                self.value.parse::<HeldRequest>()?;
            }
            OverrideField::Client(path) => self.set_on_groups(document, &path, &value)?,
            OverrideField::Sentinel(key) => {
                // The old value has the field's canonical name. `normalize` renames the new one.
                let setting = SENTINEL_SETTINGS.iter().find(|(name, ..)| *name == key);
                let field = setting.map_or(&*key, |(_, field, _)| field);
                set(
                    self.sentinel_section_without(document, &[field])?,
                    &[&key],
                    value,
                );
            }
            OverrideField::RealServer if self.is_user() => self.define_user(document)?,
            OverrideField::RealServer if self.is_sentinel_password() && self.value == "no" => {
                self.sentinel_section_without(document, &["server_config", &self.key])?;
            }
            OverrideField::RealServer if is_subcommand || self.targets_sentinels() => {
                let prefix = if is_subcommand { "sentinel " } else { "" };
                let path = ["server_config", &format!("{prefix}{}", self.key)];
                set(
                    self.sentinel_section_without(document, &path)?,
                    &path,
                    value,
                );
            }
            OverrideField::RealServer => {
                self.set_on_nodes(document, &["server_config", &self.key], value)?;
            }
        }

        if mask_passwords(document) {
            return Err("replay commands would show this password: expected a placeholder, such as password-1".to_owned());
        }
        let error = normalize(document).errors.into_iter().next();
        error.map_or(Ok(()), |error| Err(error.message))
    }

    /// Adds an ACL user, in place of any earlier one of that name.
    fn define_user(&self, document: &mut Value) -> Result<(), String> {
        let line = &self.value;
        let (section, members) = if self.targets_sentinels() {
            (self.sentinel_section_without(document, &[])?, "instances")
        } else if self.target.is_some() {
            for node in self.selected_entries(document, "nodes", ("node", "nodes"))? {
                set_users(node, line, Some(line));
            }
            return Ok(());
        } else {
            (document, "nodes")
        };

        // A server refuses a second definition of a user.
        let members = section.get_mut(members).and_then(Value::as_array_mut);
        for member in members.into_iter().flatten() {
            set_users(member, line, None);
        }
        set_users(section, line, Some(line));
        Ok(())
    }

    fn targets_sentinels(&self) -> bool {
        self.target
            .as_deref()
            .is_some_and(|target| target.split('/').next() == Some(SENTINEL))
    }

    /// Returns the settings of the targeted Sentinel, or those of all, with `path` removed.
    fn sentinel_section_without<'d>(
        &self,
        document: &'d mut Value,
        path: &[&str],
    ) -> Result<&'d mut Value, String> {
        let section = document
            .get_mut(SENTINEL)
            .filter(|section| section.is_object());
        let section = section.ok_or("the scenario has no Sentinels")?;

        let Some(target) = self.target.as_deref().filter(|target| *target != SENTINEL) else {
            // A Sentinel's own value would hide the shared one.
            if let Some(Value::Array(instances)) = section.get_mut("instances") {
                for instance in instances {
                    remove(instance, path);
                }
            }
            remove(section, path);
            return Ok(section);
        };

        let number = target.strip_prefix("sentinel/");
        let Some(index) = number.and_then(|number| number.parse::<u8>().ok()) else {
            let message = "this is a setting of Sentinels: expected it without a name, or with one \
                               such as sentinel/0";
            return Err(message.to_owned());
        };
        let index = usize::from(index);

        // The list need not have an entry for every Sentinel.
        let mut instances = section["instances"].as_array().cloned().unwrap_or_default();
        instances.resize(instances.len().max(index + 1), json!({}));
        remove(&mut instances[index], path);
        section["instances"] = instances.into();
        Ok(&mut section["instances"][index])
    }

    /// Returns the entries of the document's `list` that the target selects.
    fn selected_entries<'d>(
        &self,
        document: &'d mut Value,
        list: &str,
        (kind, plural): (&str, &str),
    ) -> Result<Vec<&'d mut Value>, String> {
        let entries = document.get_mut(list).and_then(Value::as_array_mut);
        let mut entries: Vec<&mut Value> = entries.into_iter().flatten().collect();
        if let Some(target) = self.target.as_deref().filter(|target| *target != list) {
            let names: Vec<&str> = entries
                .iter()
                .filter_map(|entry| entry["name"].as_str())
                .collect();
            if !names.contains(&target) {
                return Err(no_such(kind, plural, target, &names));
            }
            entries.retain(|entry| entry["name"] == target);
        }
        if entries.is_empty() {
            return Err(format!("the scenario has no {plural}"));
        }
        Ok(entries)
    }

    fn set_on_nodes(
        &self,
        document: &mut Value,
        path: &[&str],
        value: Value,
    ) -> Result<(), String> {
        let nodes = self.selected_entries(document, "nodes", ("node", "nodes"))?;
        if self.target.is_some() {
            (nodes.into_iter()).for_each(|node| set(node, path, value.clone()));
        } else {
            // A node's own value would hide the scenario's.
            nodes.into_iter().for_each(|node| remove(node, path));
            set(document, path, value);
        }
        Ok(())
    }

    fn set_on_groups(
        &self,
        document: &mut Value,
        path: &[String],
        value: &Value,
    ) -> Result<(), String> {
        let scenario = deserialize(document).ok();
        let path: Vec<&str> = path.iter().map(String::as_str).collect();
        for group in
            self.selected_entries(document, "clients", ("client group", "client groups"))?
        {
            match path[..] {
                ["library", _, ..] if !group["library"].is_object() => {
                    let name = group["name"].as_str().unwrap_or_default();
                    let default = scenario
                        .as_ref()
                        .map_or(STANDALONE_PRESET, |scenario| default_preset(scenario, name));
                    let library = json!({"preset": group["library"].as_str().unwrap_or(default)});
                    set(group, &["library"], library);
                }
                // The other parts of the field keep their defaults.
                ["workload", field, _, ..] if group["workload"][field].is_null() => {
                    set(group, &path[..2], json!(Workload::default())[field].take());
                }
                _ => {}
            }
            set(group, &path, value.clone());
        }
        Ok(())
    }
}

/// Removes the user that `replaced` defines from the `server_config` of `section`, and adds `added`.
fn set_users(section: &mut Value, replaced: &str, added: Option<&str>) {
    const PATH: [&str; 2] = ["server_config", "user"];
    let name_in = |line: &str| split_config_line(line)?.into_iter().next();

    let mut lines = match &section[PATH[0]][PATH[1]] {
        Value::Array(lines) => lines.clone(),
        Value::Null => Vec::new(),
        line @ (Value::Bool(_) | Value::Number(_) | Value::String(_) | Value::Object(_)) => {
            vec![line.clone()]
        }
    };
    lines.retain(|line| line.as_str().and_then(name_in) != name_in(replaced));
    lines.extend(added.map(Value::from));

    match &lines[..] {
        [] => remove(section, &PATH),
        [only] => set(section, &PATH, only.clone()),
        _ => set(section, &PATH, lines.into()),
    }
}

/// Stores `value` at `path`, and creates the objects on the way.
fn set(mut place: &mut Value, path: &[&str], value: Value) {
    for key in path {
        if !place.is_object() {
            *place = Value::Object(Map::new());
        }
        place = &mut place[*key];
    }
    *place = value;
}

fn remove(place: &mut Value, path: &[&str]) {
    match (path, place) {
        ([key], Value::Object(fields)) => drop(fields.remove(*key)),
        ([key, rest @ ..], Value::Object(fields)) => {
            (fields.get_mut(*key).into_iter()).for_each(|inner| remove(inner, rest));
        }
        _ => {}
    }
}

/// Returns the hash of the scenario with `hash` after `overrides`.
pub fn hash_with(hash: u128, overrides: &[impl std::fmt::Display]) -> u128 {
    overrides.iter().fold(hash, |hash, change| {
        xxh3_128(format!("{hash:032x} {change}").as_bytes())
    })
}

impl Plan {
    /// Returns the request that the last such override holds back.
    pub fn held_request(&self) -> Option<HeldRequest> {
        let mut overrides = self.overrides.iter();
        let last = overrides.rfind(|change| change.key == HeldRequest::KEY)?;
        last.value.parse().ok()
    }

    /// Returns the plan of this scenario with `overrides` applied in order, after those that it
    /// already has. Its hash and its replay commands include them.
    ///
    /// # Errors
    /// If an override does not apply, or the result is invalid.
    pub fn with_overrides(&self, overrides: &[ScenarioOverride]) -> Result<Plan, ScenarioError> {
        self.with_overrides_of("--set", overrides)
    }

    /// Like [`with_overrides`](Self::with_overrides), for overrides that the command-line `option`
    /// gave.
    ///
    /// # Errors
    /// As `with_overrides`. The error names `option`.
    pub fn with_overrides_of(
        &self,
        option: &str,
        overrides: &[ScenarioOverride],
    ) -> Result<Plan, ScenarioError> {
        if overrides.is_empty() {
            return Ok(self.clone());
        }

        let fail = |blamed: &[ScenarioOverride], error: FieldError| {
            let options = blamed
                .iter()
                .map(|change| format!(" {option} {}", change.name()));
            error.in_file(format!("{} with{}", self.path, options.collect::<String>()))
        };

        let mut document = Value::clone(&self.written);
        let mut former_defaults = self.former_defaults.clone();
        // A printed command can remove hundreds of steps, so those go in one edit.
        let removes_step = |change: &ScenarioOverride| change.removed_step().is_some();
        for group in overrides.chunk_by(|last, next| removes_step(last) && removes_step(next)) {
            let applied = match group {
                [change] if *change == ScenarioOverride::former_defaults() => {
                    let written = document.clone();
                    let applied = change.apply(&mut document);
                    former_defaults.add_differences("", &written, &document);
                    applied
                }
                [change] => change.apply(&mut document),
                removals => {
                    let steps = removals.iter().filter_map(ScenarioOverride::removed_step);
                    remove_steps(&mut document, steps)
                }
            };
            applied.map_err(|why| fail(&group[..1], FieldError::new("", why)))?;
        }

        former_defaults.retain_those_in(&mut document);

        let hash = hash_with(self.hash, overrides);
        let mut plan =
            validate(&document, &self.path, hash).map_err(|error| fail(overrides, error))?;
        plan.overrides = [&self.overrides, overrides].concat();
        plan.file_hash = self.file_hash;
        plan.former_defaults = former_defaults;
        plan.client_secret.clone_from(&self.client_secret);
        plan.with_programs_of(self)
    }

    /// Returns the plan of `--set without=timeline.N` for each of `indices`, for a trial. It may share
    /// the unchanged scenario's documents, so it is only for running and for its replay command.
    ///
    /// # Errors
    /// If there is no such step, or the other steps need one of these.
    pub fn without_steps(&self, indices: &[usize]) -> Result<Plan, ScenarioError> {
        let removals = indices.iter().map(|index| Removal::Step(*index).into());
        let removals: Vec<ScenarioOverride> = removals.collect();
        if !indices.iter().all(|index| self.is_step_separable(*index)) {
            return self.with_overrides(&removals);
        }

        let mut plan = self.clone();
        for index in indices {
            plan.timeline[*index].make_idle();
        }
        plan.hash = hash_with(self.hash, &removals);
        plan.overrides.extend(removals);
        Ok(plan)
    }

    /// Returns the overrides as text, as reports and checkpoints store them: `KEY=VALUE` for each
    /// setting, then the [options of programs](Self::program_options).
    pub fn override_texts(&self) -> Vec<String> {
        let settings = self.overrides.iter().map(ToString::to_string);
        settings.chain(self.program_options()).collect()
    }
}
