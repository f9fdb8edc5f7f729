//! The deployment as it appears in the output of `INFO`, from a server or a Sentinel.

use rebound_formats::info;

use crate::directive::{ConfigDirective, is_name};
use crate::source::InputLine;

/// The fields that show a setting, with the setting's name.
const SETTINGS: [(&str, &str); 6] = [
    ("configured_hz", "hz"),
    ("maxclients", "maxclients"),
    ("maxmemory", "maxmemory"),
    ("maxmemory_policy", "maxmemory-policy"),
    ("repl_backlog_size", "repl-backlog-size"),
    ("aof_enabled", "appendonly"),
];

/// One of these is in every section that describes the deployment.
const LANDMARKS: [&str; 7] = [
    "redis_version",
    "connected_clients",
    "used_memory",
    "aof_enabled",
    "role",
    "cluster_enabled",
    "sentinel_masters",
];

/// The fields of one `INFO` reply.
pub struct InfoOutput(Vec<ConfigDirective>);

impl InfoOutput {
    /// The field that `--cli` adds if its port is not the server's, so that a saved state has it too.
    pub(crate) const DIALLED_PORT: &str = "rebound_dialled_port";

    /// Parses the reply. Returns `None` if the text is something else.
    pub fn parse(lines: &[InputLine]) -> Option<InfoOutput> {
        let fields = lines.iter().filter_map(|line| {
            let (name, value) = InfoOutput::field(line)
                .filter(|(name, value)| !value.is_empty() || *name == "config_file")?;
            Some(ConfigDirective::new(&line.place, name, &[value]))
        });
        let info = InfoOutput(fields.collect());

        let has_landmark = LANDMARKS.iter().any(|name| info.get(name).is_some());
        let content_lines = lines.iter().filter(|line| line.has_content()).count();
        let is_mostly_fields = 2 * info.0.len() >= content_lines;
        (has_landmark && is_mostly_fields).then_some(info)
    }

    /// Returns the name and the value in a line that has the form of a field.
    pub fn field(line: &InputLine) -> Option<(&str, &str)> {
        // YAML has a space after the colon.
        info::field(line.text.trim_ascii())
            .filter(|(name, value)| is_name(&name.replace('|', "-")) && !value.starts_with(' '))
    }

    /// Returns the name of its server, if a prompt shows it.
    pub fn server(&self) -> Option<&str> {
        self.0[0].place.server.as_deref()
    }

    pub fn get(&self, name: &str) -> Option<&str> {
        let field = self.0.iter().find(|field| field.name == name)?;
        Some(&field.arguments[0])
    }

    pub fn number(&self, name: &str) -> Option<u64> {
        self.get(name)?.parse().ok()
    }

    /// Returns the values of `PREFIX0`, `PREFIX1` and so on.
    pub fn list<'i>(&'i self, prefix: &'i str) -> impl Iterator<Item = &'i str> {
        let is_entry = move |field: &&ConfigDirective| {
            let index = field.name.strip_prefix(prefix);
            index.is_some_and(|index| index.parse::<u32>().is_ok())
        };
        self.0
            .iter()
            .filter(is_entry)
            .map(|field| &*field.arguments[0])
    }

    /// Returns whether the server was started with arguments alone.
    pub(crate) fn lacks_config_file(&self) -> bool {
        self.get("config_file") == Some("")
    }

    fn mode(&self) -> Option<&str> {
        self.get("server_mode").or(self.get("redis_mode"))
    }

    pub(crate) fn is_sentinel(&self) -> bool {
        self.mode() == Some("sentinel") || self.get("sentinel_masters").is_some()
    }

    pub(crate) fn is_primary(&self) -> bool {
        self.get("role") == Some("master")
    }

    pub(crate) fn is_cluster(&self) -> bool {
        self.mode() == Some("cluster") || self.get("cluster_enabled") == Some("1")
    }

    /// Returns the product and version. Valkey also reports a fixed `redis_version`.
    pub fn version(&self) -> Option<String> {
        let redis = || Some(format!("redis {}", self.get("redis_version")?));
        self.get("valkey_version").map(str::to_owned).or_else(redis)
    }

    /// Returns the settings that a server's reply shows.
    pub(crate) fn settings(&self) -> Vec<ConfigDirective> {
        let setting = |field: &ConfigDirective| {
            let (_, name) = SETTINGS.iter().find(|(own, _)| *own == field.name)?;
            let value = match (*name, &*field.arguments[0]) {
                ("appendonly", "0") => "no",
                ("appendonly", _) => "yes",
                (_, value) => value,
            };
            Some(ConfigDirective::new(&field.place, name, &[value]))
        };
        self.0.iter().filter_map(setting).collect()
    }
}
