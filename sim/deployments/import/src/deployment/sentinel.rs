//! Imports the settings that one Sentinel has for one monitored primary.

use std::collections::BTreeSet;

use rebound_sim::scenario::{is_access_setting, is_sentinel_setting, quoted, setting_name};
use rebound_trial::fitness::KnownSetting;

use crate::catalog;
use crate::deployment::access;
use crate::deployment::settings::{ImportedSettings, note_placeholder_address};
use crate::directive::{ConfigDirective, is_name};
use crate::notes::ImportNotes;
use crate::process::ProcessConfig;
use crate::report::SettingTreatment;
use crate::source::node_name;

/// The subcommands whose first argument is not the name of a monitored primary.
const GLOBAL: [&str; 9] = [
    "announce-hostnames",
    "announce-ip",
    "announce-port",
    "current-epoch",
    "deny-scripts-reconfig",
    "myid",
    "resolve-hostnames",
    "sentinel-pass",
    "sentinel-user",
];

/// A Sentinel, as its file or its reply describes it.
#[derive(Clone, Default)]
pub struct ImportedSentinel {
    /// Its `config` holds fields of a scenario's `sentinel`, by their names in `sentinel.conf`.
    pub settings: ImportedSettings,
    /// The host and port of the primary.
    pub primary: Option<(String, String)>,
    pub replicas: Vec<String>,
    /// The other Sentinels that it knows.
    pub peers: BTreeSet<String>,
    /// Its `monitor`, `known-replica` and `known-sentinel` lines, without the primary's name.
    pub address_lines: Vec<ConfigDirective>,
    /// Whether the input would show a password if it had one.
    pub shows_credentials: bool,
    /// Whether a file shows the settings that no reply has, such as renamed commands.
    pub has_file: bool,
}

/// Returns the names of the primaries for which `process` has the subcommand `wanted`.
pub(crate) fn services_with(
    process: &ProcessConfig,
    wanted: fn(&str) -> bool,
) -> impl Iterator<Item = &str> {
    process
        .directives
        .iter()
        .filter_map(move |directive| match &directive.arguments[..] {
            [word, name, _, ..] if directive.name == "sentinel" && wanted(&setting_name(word)) => {
                Some(&**name)
            }
            _ => None,
        })
}

/// Returns the names that `process` monitors.
pub(crate) fn services(process: &ProcessConfig) -> impl Iterator<Item = &str> {
    services_with(process, |word| word == "monitor")
}

impl ImportedSentinel {
    /// Applies the directives that concern `service`.
    pub fn read(
        process: &ProcessConfig,
        service: &str,
        notes: &mut ImportNotes,
    ) -> ImportedSentinel {
        let mut sentinel = ImportedSentinel {
            settings: ImportedSettings::empty(process),
            shows_credentials: !process.is_reply,
            has_file: !process.is_reply,
            ..ImportedSentinel::default()
        };
        let monitored: BTreeSet<&str> = services(process).collect();
        for directive in &process.directives {
            let result = if directive.name == "sentinel" {
                sentinel.apply(directive, service, &monitored, notes)
            } else {
                sentinel.apply_to_process(directive, notes)
            };
            if let Err(error) = result {
                notes.reject(process, directive, error);
            }
        }
        sentinel
    }

    pub(crate) fn quorum(&self) -> Option<u64> {
        self.settings.config.get("quorum")?.as_u64()
    }

    /// Applies one `sentinel` line, unless it is about another monitored primary than `service`
    /// (`sentinelHandleConfiguration`, 8.0.1, sentinel.c:1812).
    fn apply(
        &mut self,
        line: &ConfigDirective,
        service: &str,
        monitored: &BTreeSet<&str>,
        notes: &mut ImportNotes,
    ) -> Result<(), String> {
        let (written, arguments) = match &line.arguments[..] {
            [word, arguments @ ..] if is_name(word) && !arguments.is_empty() => (word, arguments),
            _ => return Err(line.error("expected a subcommand and its arguments")),
        };

        // Except for a global setting, the first argument names a monitored primary.
        let word = setting_name(written);
        let subject = (!GLOBAL.contains(&&*word)).then(|| &*arguments[0]);
        let directive = ConfigDirective {
            source: line.source,
            place: line.place.clone(),
            name: format!("sentinel {}", written.to_ascii_lowercase()),
            arguments: arguments[usize::from(subject.is_some())..].to_vec(),
        };

        let name = format!("sentinel {word}");
        let has_address = matches!(&*word, "monitor" | "known-replica" | "known-sentinel");

        let treatment = match subject {
            _ if KnownSetting::find(&name).is_none() => (SettingTreatment::Unknown, None),
            Some(other) if !monitored.is_empty() && !monitored.contains(other) => {
                let expected = format!(
                    "expected the name of a monitored primary first, such as {}",
                    quoted(service)
                );
                return Err(directive.error(&expected));
            }
            Some(other) if other != service => (SettingTreatment::OtherService, None),
            _ if has_address || is_sentinel_setting(&word) => {
                self.set(word, &directive, notes)?;
                if has_address {
                    self.address_lines.push(directive.clone());
                }
                (SettingTreatment::Simulated, None)
            }
            _ if is_access_setting(&name) => {
                access::import(
                    (&name, subject),
                    &directive,
                    &mut self.settings.server_config,
                    notes,
                )?;
                // The model has passwords, but neither ACL users nor renamed commands.
                let treatment = if word == "auth-pass" {
                    SettingTreatment::Simulated
                } else {
                    SettingTreatment::RealServers
                };
                (treatment, None)
            }
            _ => self.settings.set_unmodelled(name, &directive)?,
        };
        notes.record(&directive, treatment);
        Ok(())
    }

    /// Stores the simulated setting `word`. The arguments of `directive` lack the primary's name.
    fn set(
        &mut self,
        word: String,
        directive: &ConfigDirective,
        notes: &mut ImportNotes,
    ) -> Result<(), String> {
        let number = |text: &str, least: u64| {
            directive.check_rendered(text)?;
            let number = text.parse::<u64>().ok().filter(|number| *number >= least);
            number.ok_or_else(|| directive.error(&format!("expected a number, at least {least}")))
        };

        match (&*word, &directive.arguments[..]) {
            ("monitor", [host, port, quorum]) => {
                self.primary = Some((host.clone(), port.clone()));
                self.settings
                    .config
                    .insert("quorum".to_owned(), number(quorum, 1)?.into());
                if self.settings.container.is_none() {
                    note_placeholder_address(directive, notes);
                }
            }
            ("monitor", _) => {
                directive.check_rendered(&directive.value())?;
                return Err(directive.error("expected a name, a host, a port and a quorum"));
            }
            // A manifest lists the Sentinels itself.
            ("known-sentinel", _) if self.settings.container.is_some() => {}
            // A Sentinel ignores the old form of this line, which has no ID.
            ("known-sentinel", [_, _]) => {}
            ("known-replica", [host, port]) => {
                if let Some(name) = node_name(host, port) {
                    self.replicas.push(name);
                }
            }
            ("known-replica", _) => {
                return Err(directive.error("expected a name, a host and a port"));
            }
            ("known-sentinel", _) => {
                self.peers.insert(directive.value());
            }
            (_, [value]) => {
                let may_be_zero = word.contains("reboot") || word == "parallel-syncs";
                let least = if may_be_zero { 0 } else { 1 };
                self.settings
                    .config
                    .insert(word, number(value, least)?.into());
            }
            _ => return Err(directive.error("expected the primary's name and one number")),
        }
        Ok(())
    }

    /// Applies a setting of the Sentinel's own process, which holds no data.
    fn apply_to_process(
        &mut self,
        directive: &ConfigDirective,
        notes: &mut ImportNotes,
    ) -> Result<(), String> {
        let name = setting_name(&directive.name);
        if matches!(&*name, "include" | "aclfile") {
            self.settings.note_missing_file(directive, notes);
        }
        let treatment = match catalog::classify(&name, &directive.value()) {
            _ if matches!(&*name, "requirepass" | "user" | "role") => {
                access::import(
                    (&name, None),
                    directive,
                    &mut self.settings.server_config,
                    notes,
                )?;
                (SettingTreatment::RealServers, None)
            }
            unsupported @ (SettingTreatment::Unsupported, _) => unsupported,
            checked if matches!(&*name, "bind" | "protected-mode") => checked,
            _ if catalog::is_known(&name) => (SettingTreatment::Irrelevant, None),
            unknown => unknown,
        };
        notes.record(directive, treatment);
        Ok(())
    }
}
