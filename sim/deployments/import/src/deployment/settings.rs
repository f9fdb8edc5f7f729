//! Sorts a server's imported settings into simulated ones and those only for real servers.

use std::sync::Arc;

use rebound_sim::scenario::{is_access_setting, setting_name, validate_document};
use rebound_sim::valkey::{ConfigSetting, Parameter, parse_bytes};
use serde_json::{Map, Value, json};

use crate::catalog;
use crate::deployment::access;
use crate::directive::ConfigDirective;
use crate::network::NetworkSettings;
use crate::notes::ImportNotes;
use crate::process::{ContainerFacts, ProcessConfig};
use crate::report::{SettingSource, SettingTreatment};
use crate::source::{InputPlace, node_name};
use crate::template::find_placeholder;

/// The settings with which a server runs.
#[derive(Clone, Default)]
pub struct ImportedSettings {
    /// Entries of a scenario's `config`.
    pub config: Map<String, Value>,
    /// Entries of a scenario's `server_config`.
    pub server_config: Map<String, Value>,
    /// The values of the settings that describe the nodes and their addresses.
    topology: Map<String, Value>,
    /// Whether it includes a file that is not among the inputs.
    pub has_include: bool,
    /// Whether it may have ACL users that the inputs do not show.
    pub has_hidden_users: bool,
    /// Whether a reply shows them.
    pub is_observed: bool,
    /// Whether they are those of another server, because this one has no file.
    pub is_assumed: bool,
    /// The place from which a restart takes its role, if the inputs show that.
    pub role_source: Option<SettingSource>,
    /// The settings of its files and arguments, if the inputs show all of them.
    pub(crate) declared: Option<Box<ImportedSettings>>,
    /// All its directives, in their order.
    pub(crate) directives: Arc<[ConfigDirective]>,
    pub network: NetworkSettings,
    pub place: InputPlace,
    pub container: Option<ContainerFacts>,
}

/// Tells the user if an address of a plain file is a placeholder.
pub(crate) fn note_placeholder_address(directive: &ConfigDirective, notes: &mut ImportNotes) {
    if find_placeholder(&directive.value()).is_some() {
        notes.assume(
            directive.error("the address is a template's placeholder, and is taken to be correct."),
        );
    }
}

impl ImportedSettings {
    /// Applies the directives of a server in order.
    pub fn read(process: &ProcessConfig, notes: &mut ImportNotes) -> ImportedSettings {
        let mut settings = ImportedSettings::empty(process);
        for directive in &process.directives {
            match settings.apply(directive, notes) {
                Ok(treatment) => notes.record(directive, treatment),
                Err(error) => notes.reject(process, directive, error),
            }
        }

        if let Some(directives) = &process.next_start {
            let file = ProcessConfig::of_file(&process.place, directives.clone());
            let mut own_notes = ImportNotes::default();
            let declared = ImportedSettings::read(&file, &mut own_notes);
            // An error means that a value is not in the files.
            settings.declared = own_notes.errors.is_empty().then(|| Box::new(declared));
        }
        settings
    }

    /// Returns the settings with which it restarts, if the inputs show them. A file with another port
    /// is that of another server, or has arguments beside it.
    pub(crate) fn next_start(&self) -> Option<&ImportedSettings> {
        let declared = self.declared.as_deref();
        declared.filter(|declared| declared.port() == self.port())
    }

    /// Returns the facts about `process`, before any of its directives is applied.
    pub fn empty(process: &ProcessConfig) -> ImportedSettings {
        ImportedSettings {
            has_hidden_users: process.is_reply,
            is_observed: process.is_reply,
            role_source: process.source_of("replicaof"),
            directives: process.directives.as_slice().into(),
            network: NetworkSettings::of(process),
            place: process.place.clone(),
            container: process.container.clone(),
            ..ImportedSettings::default()
        }
    }

    /// Adds the settings of `later`. Returns the names of those whose value it changes.
    pub(crate) fn overlay(&mut self, later: &ImportedSettings) -> Vec<String> {
        let mut changed = Vec::new();
        for (own, other) in [
            (&mut self.config, &later.config),
            (&mut self.server_config, &later.server_config),
        ] {
            for (name, value) in other {
                if let Value::Array(lines) = value {
                    lines
                        .iter()
                        .filter_map(Value::as_str)
                        .for_each(|line| access::add_line(own, name, line));
                    continue;
                }
                let old = own.insert(name.clone(), value.clone());
                changed.extend(old.filter(|old| old != value).map(|_| name.clone()));
            }
        }
        self.topology.extend(later.topology.clone());
        self.has_hidden_users |= later.has_hidden_users;
        self.has_include |= later.has_include;
        self.is_observed |= later.is_observed;
        self.role_source = later.role_source.or(self.role_source);
        if let Some(declared) = &later.declared {
            self.declared.get_or_insert_default().overlay(declared);
        }
        self.directives = [&*self.directives, &*later.directives].concat().into();
        self.network.overlay(&later.network);
        self.place = later.place.clone();
        self.container.clone_from(&later.container);
        changed
    }

    fn topology_setting(&self, name: &str) -> Option<&str> {
        let value = self.topology.get(name)?.as_str();
        value.filter(|value| !["", "0"].contains(value))
    }

    /// Returns whether the settings are a guess, which an unknown reports.
    pub(crate) fn is_uncertain(&self) -> bool {
        self.container
            .as_ref()
            .is_some_and(|facts| facts.is_uncertain)
    }

    /// Returns a value that is equal for a process and for one that the drills have copied from it.
    pub(crate) fn identity(&self) -> (String, Option<(&str, usize)>) {
        let container = self.container.as_ref();
        let instance = container.map(|facts| (facts.host.as_str(), facts.process_index));
        (self.place.to_string(), instance)
    }

    /// Returns its container, if that is in a Kubernetes pod.
    pub(crate) fn pod(&self) -> Option<&ContainerFacts> {
        self.container.as_ref().filter(|facts| facts.is_pod)
    }

    pub(crate) fn has_server_config(&self, key: &str) -> bool {
        self.server_config.contains_key(key)
    }

    pub(crate) fn set_server_config(&mut self, key: &str, value: &str) {
        self.server_config.insert(key.to_owned(), value.into());
    }

    pub(crate) fn is_cluster(&self) -> bool {
        self.topology_setting("cluster-enabled") == Some("yes")
    }

    pub(crate) fn is_replica(&self) -> bool {
        self.topology_setting("replicaof").is_some()
    }

    pub fn port(&self) -> &str {
        self.topology_setting("port").unwrap_or("6379")
    }

    /// Returns the host and port that this node replicates.
    pub(crate) fn primary_address(&self) -> Option<(&str, &str)> {
        self.topology_setting("replicaof")?.split_once(' ')
    }

    /// Returns the name of the node that this one replicates.
    pub(crate) fn primary_name(&self) -> Option<String> {
        self.primary_address()
            .and_then(|(host, port)| node_name(host, port))
    }

    /// Returns the name that this node announces.
    pub(crate) fn own_name(&self) -> Option<String> {
        if let Some(name) = &self.place.server {
            return Some(name.to_string());
        }
        let port = self
            .topology_setting("replica-announce-port")
            .or(self.topology_setting("port"));
        let tls_port = self
            .network
            .get("tls-port")
            .map(ConfigDirective::value)
            .filter(|port| port != "0");
        node_name(
            self.topology_setting("replica-announce-ip")?,
            port.or(tls_port.as_deref()).unwrap_or("6379"),
        )
    }

    /// Stores one directive of a server. Returns its treatment, and why it is unsupported, if so.
    fn apply(
        &mut self,
        directive: &ConfigDirective,
        notes: &mut ImportNotes,
    ) -> Result<(SettingTreatment, Option<&'static str>), String> {
        let name = setting_name(&directive.name);
        let value = directive.value();

        if catalog::is_topology(&name) {
            self.set_topology(name, directive)?;
            if self.container.is_none() {
                note_placeholder_address(directive, notes);
            }
            return Ok((SettingTreatment::Simulated, None));
        }

        if is_access_setting(&name) {
            access::import((&name, None), directive, &mut self.server_config, notes)?;
            // The model has passwords, but neither ACL users nor renamed commands.
            let treatment = match &*name {
                "requirepass" | "primaryauth" => SettingTreatment::Simulated,
                _ if value.is_empty() => SettingTreatment::Default,
                _ => SettingTreatment::RealServers,
            };
            return Ok((treatment, None));
        }

        if catalog::is_modelled(&name) {
            check_arity(&name, directive)?;
            directive.check_rendered(&value)?;
            return Ok((self.set_modelled(name, directive)?, None));
        }

        if name == "sentinel" {
            return Err(directive.error("a server refuses this line: start it with --sentinel"));
        }
        if matches!(&*name, "include" | "aclfile") && !value.is_empty() {
            self.note_missing_file(directive, notes);
        }
        self.set_unmodelled(name, directive)
    }

    /// Notes that the file of an `include` or an `aclfile` is not among the inputs.
    pub(crate) fn note_missing_file(
        &mut self,
        directive: &ConfigDirective,
        notes: &mut ImportNotes,
    ) {
        self.has_include |= directive.is("include");
        self.has_hidden_users = true;
        notes.unknown(directive.error(
            "the file is not among the inputs, so the drill lacks its settings. Pass it as well.",
        ));
    }

    /// Keeps a setting that the model lacks for real servers, if it matters and they can use it.
    pub(crate) fn set_unmodelled(
        &mut self,
        name: String,
        directive: &ConfigDirective,
    ) -> Result<(SettingTreatment, Option<&'static str>), String> {
        let value = directive.value();
        let (treatment, reason) = catalog::classify(&name, &value);
        if treatment == SettingTreatment::RealServers {
            check_arity(&name, directive)?;
            directive.check_rendered(&value)?;
            catalog::check_value(&name, &value)
                .map_err(|expected| directive.error(&format!("expected {expected}")))?;
            self.server_config.insert(name, value.into());
        } else {
            self.server_config.remove(&name);
        }
        Ok((treatment, reason))
    }

    fn set_topology(&mut self, name: String, directive: &ConfigDirective) -> Result<(), String> {
        let mut value = directive.value().to_ascii_lowercase();
        if name != "replicaof" {
            check_arity(&name, directive)?;
        }
        match &*name {
            "replicaof" if value == "no one" => value.clear(),
            "replicaof" if !value.is_empty() && value.split(' ').count() != 2 => {
                return Err(directive.error("expected a host and a port"));
            }
            "cluster-enabled" if value != "yes" && value != "no" => {
                directive.check_rendered(&directive.value())?;
                return Err(directive.error("expected yes or no"));
            }
            _ => {}
        }
        self.topology.insert(name, value.into());
        Ok(())
    }

    /// Stores a setting that the model has. A valid value beyond the model's limits is kept for
    /// real servers instead.
    fn set_modelled(
        &mut self,
        name: String,
        directive: &ConfigDirective,
    ) -> Result<SettingTreatment, String> {
        let text = directive.value();
        let parameter = Parameter::ALL
            .iter()
            .copied()
            .find(|parameter| parameter.name() == name);
        check_server_syntax(&name, parameter, &text)
            .map_err(|expected| directive.error(&format!("expected {expected}")))?;

        let earlier = self.config.get(&name).and_then(Value::as_str);
        let value: Value = match (&*name, earlier) {
            // The server clamps it (`loadServerConfigFromString`, 8.0.1, config.c:413).
            ("hz", _) => (text.parse::<u32>()).map_or(json!(text), |hz| hz.clamp(1, 500).into()),
            // Their lines add up, until `save ""` (`setConfigSaveOption`, 8.0.1, config.c:2728).
            ("save" | "client-output-buffer-limit", Some(earlier)) if !text.is_empty() => {
                format!("{earlier} {text}").trim_ascii().into()
            }
            _ => text.as_str().into(),
        };

        // A minimal scenario tests the value against the model's limits. It has the newest version,
        // which accepts every value. The drill is validated later with its own version.
        let config = json!({&name: value});
        let scenario =
            json!({"name": "probe", "version": "9.2", "nodes": [{"name": "a"}], "config": config});
        let Err(error) = validate_document(&scenario, "") else {
            self.server_config.remove(&name);
            self.config.insert(name, value);
            return Ok(SettingTreatment::Simulated);
        };

        match parameter.map(|parameter| ConfigSetting::read(parameter, &text)) {
            // The value is valid, but beyond the limits of the model.
            Some(Ok(_)) => {
                self.config.remove(&name);
                self.server_config.insert(name, text.into());
                Ok(SettingTreatment::RealServers)
            }
            Some(Err(expected)) => Err(directive.error(&format!("expected {expected}"))),
            None => Err(directive.error(&error.message)),
        }
    }
}

/// Refuses the spellings that a scenario accepts and a server does not, such as `30s` and `true`.
fn check_server_syntax(
    name: &str,
    parameter: Option<Parameter>,
    text: &str,
) -> Result<(), &'static str> {
    let accepts =
        |text| parameter.is_some_and(|parameter| ConfigSetting::read(parameter, text).is_ok());

    if name == "repl-backlog-size" {
        if parse_bytes(text).is_none_or(|size| size == 0) {
            return Err("at least one byte, such as 16384 or 1mb");
        }
    } else if accepts("100") {
        // The model's parser accepts a number, so the setting is numeric.
        if !text
            .parse()
            .is_ok_and(|number: u64| number.to_string() == text)
        {
            return Err("a number without a unit, a sign or leading zeros");
        }
    } else if text.eq_ignore_ascii_case("true") || text.eq_ignore_ascii_case("false") {
        return Err("yes or no");
    }
    Ok(())
}

/// Requires one argument, unless the setting is a `MULTI_ARG_CONFIG` (8.0.1, config.c).
fn check_arity(name: &str, directive: &ConfigDirective) -> Result<(), String> {
    let takes_several =
        matches!(name, "save" | "client-output-buffer-limit") || name.starts_with("shutdown-on-");
    if takes_several || directive.arguments.len() == 1 {
        return Ok(());
    }
    Err(directive.error("expected one value, in quotes if it has spaces"))
}
