//! Sorts a server's imported settings into simulated ones and those only for real servers.

use rebound_sim::scenario::{parse, setting_name};
use rebound_sim::valkey::{ConfigSetting, Parameter};
use serde_json::{Map, Value, json};

use super::catalog::{self, TOPOLOGY};
use super::directive::{ConfigDirective, InputLineError};
use super::report::{SettingImportReport, SettingTreatment};

/// The settings of a server.
#[derive(Clone, Default)]
pub struct ImportedSettings {
    /// Entries of a scenario's `config`.
    pub config: Map<String, Value>,
    /// Entries of a scenario's `server_config`.
    pub server_config: Map<String, Value>,
    /// The values of the [`TOPOLOGY`] settings.
    topology: Map<String, Value>,
    /// Whether the file includes another one.
    pub has_include: bool,
}

/// Returns the name in a scenario of the node at this address, if that is a valid name.
pub fn node_name(host: &str, port: &str) -> Option<String> {
    let is_ip = host.parse::<std::net::IpAddr>().is_ok();
    let name = match port.parse::<u16>().ok()? {
        0 => host.to_owned(),
        6379 if !is_ip => host.to_owned(),
        port if host.contains(':') => format!("[{host}]:{port}"),
        port => format!("{host}:{port}"),
    };
    let scenario = json!({"name": "probe", "nodes": [{"name": name}]});
    parse(&scenario.to_string(), "").is_ok().then_some(name)
}

impl ImportedSettings {
    /// Applies the directives of one file in order, and returns the treatment of each.
    pub fn read(
        directives: &[ConfigDirective],
    ) -> Result<(ImportedSettings, Vec<SettingImportReport>), InputLineError> {
        let mut settings = ImportedSettings::default();
        let reports = directives.iter().map(|it| settings.apply(it));
        let reports = reports.collect::<Result<_, _>>()?;
        Ok((settings, reports))
    }

    /// Adds the settings of `later`. Returns the names of those whose value it changes.
    pub fn overlay(&mut self, later: &ImportedSettings) -> Vec<String> {
        let mut changed = Vec::new();
        for (own, other) in [
            (&mut self.config, &later.config),
            (&mut self.server_config, &later.server_config),
        ] {
            for (name, value) in other {
                let old = own.insert(name.clone(), value.clone());
                changed.extend(old.filter(|old| old != value).map(|_| name.clone()));
            }
        }
        self.topology.extend(later.topology.clone());
        changed
    }

    fn topology_setting(&self, name: &str) -> Option<&str> {
        let value = self.topology.get(name)?.as_str();
        value.filter(|value| !["", "0"].contains(value))
    }

    pub fn is_cluster(&self) -> bool {
        self.topology_setting("cluster-enabled") == Some("yes")
    }

    pub fn is_replica(&self) -> bool {
        self.topology_setting("replicaof").is_some()
    }

    /// Returns the name of the node that this one replicates.
    pub fn primary_name(&self) -> Option<String> {
        let (host, port) = self.topology_setting("replicaof")?.split_once(' ')?;
        node_name(host, port)
    }

    /// Returns the name that this node announces.
    pub fn own_name(&self) -> Option<String> {
        let port = self
            .topology_setting("replica-announce-port")
            .or(self.topology_setting("port"));
        node_name(
            self.topology_setting("replica-announce-ip")?,
            port.unwrap_or("6379"),
        )
    }

    fn apply(
        &mut self,
        directive: &ConfigDirective,
    ) -> Result<SettingImportReport, InputLineError> {
        let name = setting_name(&directive.name);
        let value = directive.value();
        let treatment = if TOPOLOGY.contains(&&*name) {
            self.set_topology(name, directive)?;
            (SettingTreatment::Simulated, None)
        } else if catalog::is_modelled(&name) {
            check_arity(&name, directive)?;
            (self.set_modelled(name, directive)?, None)
        } else {
            self.has_include |= name == "include";
            let (treatment, reason) = catalog::classify(&name, &value);
            if treatment == SettingTreatment::RealServers {
                check_arity(&name, directive)?;
                self.server_config.insert(name, value.into());
            } else {
                self.server_config.remove(&name);
            }
            (treatment, reason)
        };
        Ok(directive.report(treatment))
    }

    fn set_topology(
        &mut self,
        name: String,
        directive: &ConfigDirective,
    ) -> Result<(), InputLineError> {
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
                return Err(directive.error("expected yes or no"));
            }
            _ => {}
        }
        self.topology.insert(name, value.into());
        Ok(())
    }

    fn set_modelled(
        &mut self,
        name: String,
        directive: &ConfigDirective,
    ) -> Result<SettingTreatment, InputLineError> {
        let text = directive.value();
        let earlier = self.config.get(&name).and_then(Value::as_str);
        let value: Value = match (&*name, earlier) {
            ("requirepass" | "primaryauth", _) => (!text.is_empty()).into(),
            // The server clamps it (`loadServerConfigFromString`, 8.0.1, config.c:413).
            ("hz", _) => (text.parse::<u32>()).map_or(json!(text), |hz| hz.clamp(1, 500).into()),
            // Their lines add up, until `save ""` (`setConfigSaveOption`, 8.0.1, config.c:2728).
            ("save" | "client-output-buffer-limit", Some(earlier)) if !text.is_empty() => {
                format!("{earlier} {text}").trim().into()
            }
            _ => text.as_str().into(),
        };
        // The newest behaviour accepts every value, and the whole scenario is validated later.
        let config = json!({&name: value});
        let scenario = json!({"name": "probe", "behaviour": "9.2", "nodes": [{"name": "a"}], "config": config});
        let Err(error) = parse(&scenario.to_string(), "") else {
            self.server_config.remove(&name);
            self.config.insert(name, value);
            return Ok(SettingTreatment::Simulated);
        };
        let parameter = Parameter::ALL.iter().find(|it| it.name() == name);
        match parameter.map(|parameter| ConfigSetting::read(*parameter, &text)) {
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

/// Requires one argument, unless the setting is a `MULTI_ARG_CONFIG` (8.0.1, config.c).
fn check_arity(name: &str, directive: &ConfigDirective) -> Result<(), InputLineError> {
    let takes_several =
        matches!(name, "save" | "client-output-buffer-limit") || name.starts_with("shutdown-on-");
    if takes_several || directive.arguments.len() == 1 {
        return Ok(());
    }
    Err(directive.error("expected one value, in quotes if it has spaces"))
}
