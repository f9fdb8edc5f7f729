//! The Sentinels' view of one monitored primary, from `sentinel.conf` or a Sentinel's `INFO`.

use rebound_host::info::member;
use rebound_sim::scenario::{is_sentinel_setting, quoted, setting_name};
use serde_json::{Map, Value};

use super::catalog;
use super::directive::{ConfigDirective, InputLineError, is_name};
use super::info::InfoOutput;
use super::report::{SettingImportReport, SettingTreatment};
use super::settings::node_name;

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

/// A primary that Sentinels monitor.
#[derive(Default)]
pub struct MonitoredPrimary {
    /// The name under which it is monitored.
    pub name: String,
    pub primary: Option<String>,
    pub replicas: Vec<String>,
    /// The number of replicas, if `INFO` gives it.
    pub replica_count: Option<usize>,
    /// The number of Sentinels, if an input shows it.
    pub sentinel_count: Option<u64>,
    pub quorum: Option<u64>,
    /// Fields of a scenario's `sentinel`, by their names in `sentinel.conf`.
    pub section: Map<String, Value>,
    pub server_config: Map<String, Value>,
}

fn arguments_of<'d>(
    directives: &'d [ConfigDirective],
    subcommand: &'d str,
) -> impl Iterator<Item = &'d [String]> {
    directives.iter().filter_map(move |directive| {
        let (word, arguments) = directive.arguments.split_first()?;
        (directive.name == "sentinel" && word.eq_ignore_ascii_case(subcommand)).then_some(arguments)
    })
}

/// Returns the names that a `sentinel.conf` monitors.
pub fn services(directives: &[ConfigDirective]) -> Vec<String> {
    let monitors = arguments_of(directives, "monitor");
    monitors.filter_map(|it| it.first().cloned()).collect()
}

impl MonitoredPrimary {
    /// Adds what a Sentinel's `INFO` says about this service.
    pub fn add_info(&mut self, info: &InfoOutput) {
        let mut entries = info.list("master");
        let Some(entry) = entries.find(|it| member(it, "name") == Some(&self.name)) else {
            return;
        };
        let address = member(entry, "address").and_then(|it| it.rsplit_once(':'));
        let primary = address.and_then(|(host, port)| node_name(host, port));
        self.primary = self.primary.take().or(primary);
        self.replica_count = member(entry, "slaves").and_then(|it| it.parse().ok());
        let count = member(entry, "sentinels").and_then(|it| it.parse().ok());
        self.sentinel_count = self.sentinel_count.max(count);
    }

    /// Adds a `sentinel.conf`, and returns the treatment of each directive.
    pub fn add_file(
        &mut self,
        directives: &[ConfigDirective],
    ) -> Result<Vec<SettingImportReport>, InputLineError> {
        let peers = arguments_of(directives, "known-sentinel");
        let peers = peers.filter(|it| it.first() == Some(&self.name)).count() as u64;
        self.sentinel_count = self.sentinel_count.max((peers > 0).then_some(peers + 1));
        let report = |directive: &ConfigDirective| {
            if directive.name == "sentinel" {
                self.apply(directive)
            } else {
                Ok(process_setting(directive))
            }
        };
        directives.iter().map(report).collect()
    }

    /// `sentinelHandleConfiguration` (8.0.1, sentinel.c:1812)
    fn apply(&mut self, line: &ConfigDirective) -> Result<SettingImportReport, InputLineError> {
        let (written, mut arguments) = match &line.arguments[..] {
            [word, arguments @ ..] if is_name(word) && !arguments.is_empty() => (word, arguments),
            _ => return Err(line.error("expected a subcommand and its arguments")),
        };
        let word = setting_name(written);
        let mut is_ours = true;
        if !GLOBAL.contains(&&*word) {
            is_ours = arguments[0] == self.name;
            arguments = &arguments[1..];
        }
        let directive = ConfigDirective {
            line: line.line,
            name: format!("sentinel {}", written.to_ascii_lowercase()),
            arguments: arguments.to_vec(),
        };
        let name = format!("sentinel {word}");
        Ok(
            directive.report(match catalog::classify(&name, &directive.value()) {
                (SettingTreatment::Unknown, _) if !is_simulated(&word) => {
                    (SettingTreatment::Unknown, None)
                }
                _ if !is_ours => (SettingTreatment::OtherService, None),
                (SettingTreatment::Unknown, _) => {
                    self.set(word, &directive)?;
                    (SettingTreatment::Simulated, None)
                }
                (SettingTreatment::RealServers, _) => {
                    self.server_config.insert(name, directive.value().into());
                    (SettingTreatment::RealServers, None)
                }
                other => other,
            }),
        )
    }

    fn set(&mut self, word: String, directive: &ConfigDirective) -> Result<(), InputLineError> {
        let number = |text: &str, least: u64| {
            let number = text.parse::<u64>().ok().filter(|number| *number >= least);
            number.ok_or_else(|| directive.error(&format!("expected a number, at least {least}")))
        };
        match (&*word, &directive.arguments[..]) {
            ("monitor", [host, port, quorum]) => {
                self.primary = node_name(host, port);
                self.quorum = Some(number(quorum, 1)?);
            }
            ("monitor", _) => {
                return Err(directive.error("expected a name, a host, a port and a quorum"));
            }
            ("known-replica", [host, port]) => self.replicas.extend(node_name(host, port)),
            ("known-replica", _) => {
                return Err(directive.error("expected a name, a host and a port"));
            }
            // `add_file` counts the peers, and simulated Sentinels always know the password.
            ("known-sentinel" | "auth-pass", _) => {}
            (_, [value]) => {
                let least = u64::from(!word.contains("reboot"));
                self.section.insert(word, number(value, least)?.into());
            }
            _ => {
                let expected = format!("expected {} and one number", quoted(&self.name));
                return Err(directive.error(&expected));
            }
        }
        Ok(())
    }
}

fn is_simulated(word: &str) -> bool {
    is_sentinel_setting(word)
        || matches!(
            word,
            "monitor" | "known-replica" | "known-sentinel" | "auth-pass"
        )
}

/// Classifies a setting of the Sentinel's own process, which holds no data.
fn process_setting(directive: &ConfigDirective) -> SettingImportReport {
    let name = setting_name(&directive.name);
    directive.report(match catalog::classify(&name, &directive.value()) {
        unsupported @ (SettingTreatment::Unsupported, _) => unsupported,
        _ if catalog::is_known(&name) => (SettingTreatment::Irrelevant, None),
        unknown => unknown,
    })
}
