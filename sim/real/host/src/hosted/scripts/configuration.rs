//! Reads the configuration with which a start script has executed the server.

use std::collections::BTreeSet;
use std::io;

use rebound_sim::scenario::{
    Plan, RESERVED_NAME_PREFIX, ServerSetting, quote_config_word, quoted, server_config_refusal,
    setting_name, split_config_line,
};

use crate::hosted::launch::RealServerInstance;
use crate::hosted::launch::config::{CONFIG_FILE, initial_files};

/// The limit also ends a cycle of `include` lines.
const MAX_FILES: usize = 32;
/// The settings that a scenario may not have, but that are a start script's job.
const TOPOLOGY: [&str; 9] = [
    "replicaof",
    "replica-announce-ip",
    "cluster-announce-ip",
    "sentinel monitor",
    "sentinel myid",
    "sentinel known-replica",
    "sentinel known-slave",
    "sentinel known-sentinel",
    "sentinel announce-ip",
];
/// The settings that most containers have, and whose absence changes no failover.
const INCIDENTAL: [&str; 14] = [
    "bind",
    "cluster-config-file",
    "cluster-enabled",
    "crash-memcheck-enabled",
    "dir",
    "jemalloc-bg-thread",
    "locale-collate",
    "logfile",
    "loglevel",
    "oom-score-adj",
    "oom-score-adj-values",
    "pidfile",
    "port",
    "protected-mode",
];
/// The settings that `--start-script` leaves to the scenario.
const ACCESS: [&str; 6] = [
    "requirepass",
    "primaryauth",
    "primaryuser",
    "user",
    "role",
    "rename-command",
];

/// Returns the contents of a file as the script sees it.
type ReadFile<'a> = &'a dyn Fn(&str) -> io::Result<Vec<u8>>;

/// The settings in a server's command line and in the files that it names.
#[derive(Debug, Default)]
pub(super) struct ScriptedConfiguration {
    /// The path of the configuration file.
    pub(super) file: Option<String>,
    pub(super) settings: Vec<ServerSetting>,
    /// Every line, also of the settings that are left out.
    pub(super) lines: Vec<String>,
    pub(super) port: Option<u16>,
    /// True for a container, whose settings replace the scenario's.
    is_complete: bool,
    /// The names of the settings that were left out.
    pub(super) ignored: BTreeSet<String>,
    files_read: usize,
}

impl ScriptedConfiguration {
    /// Reads the arguments that follow the server's name: a file, and then `--name value…`.
    ///
    /// # Errors
    /// A sentence without its subject, which is the script. It quotes no value.
    pub(super) fn read(
        arguments: &[String],
        is_complete: bool,
        read_file: ReadFile<'_>,
    ) -> Result<ScriptedConfiguration, String> {
        if let [only] = arguments
            && ["-v", "--version"].contains(&only.as_str())
        {
            return Err("asked the server for its version, which Rebound does not support: use valkey-cli --version".to_owned());
        }

        let mut configuration = ScriptedConfiguration {
            is_complete,
            ..ScriptedConfiguration::default()
        };
        for group in arguments.chunk_by(|_, next| !next.starts_with("--")) {
            if let Some(option) = group[0].strip_prefix("--") {
                // One argument may hold both the name and its values, as in `--save 60 1`.
                let mut words = split_config_line(option).unwrap_or_default();
                words.extend_from_slice(&group[1..]);
                configuration.add(&words, read_file)?;
            } else if let [file] = group
                && !file.starts_with('-')
            {
                configuration.file = Some(file.clone());
                configuration.include(file, read_file)?;
            } else {
                return Err(
                    "gave the server other arguments than a file and --NAME VALUE".to_owned(),
                );
            }
        }
        Ok(configuration)
    }

    /// Returns the server's configuration file: the scenario's settings without the node's role, and
    /// then the script's.
    pub(super) fn file_text(&self, plan: &Plan, server: &RealServerInstance) -> String {
        let files = initial_files(plan, server.id, server.incarnation, &server.binary);
        let generated = files
            .iter()
            .filter(|(name, _)| *name == CONFIG_FILE)
            .flat_map(|(_, text)| text.lines());
        let base = generated.filter(|line| !line.starts_with("replicaof "));
        let scripted = self
            .settings
            .iter()
            .map(|(name, value)| format!("{name} {value}\n"));
        base.map(|line| format!("{line}\n"))
            .chain(scripted)
            .collect()
    }

    fn is_incidental(&self, name: &str, value: &str) -> bool {
        INCIDENTAL.contains(&name)
            || value == "no"
            || (name.ends_with("announce-port") && value.parse().ok() == self.port)
    }

    /// Adds a line in place of an earlier one for the same user or command. A rewritten file repeats the lines
    /// of the command line and of Rebound, and a server rejects duplicates.
    fn replace(&mut self, name: String, value: String) {
        let subject = value.split(' ').next();
        self.settings
            .retain(|(other, line)| *other != name || line.split(' ').next() != subject);
        if !value.starts_with(RESERVED_NAME_PREFIX) {
            self.settings.push((name, value));
        }
    }

    fn include(&mut self, path: &str, read_file: ReadFile<'_>) -> Result<(), String> {
        let problem = |why: String| format!("gave the server the file {}, {why}", quoted(path));
        self.files_read += 1;
        if self.files_read > MAX_FILES {
            return Err(problem(format!(
                "which exceeds the limit of {MAX_FILES} included files"
            )));
        }
        let bytes =
            read_file(path).map_err(|error| problem(format!("which cannot be read: {error}")))?;
        for (number, line) in (1..).zip(String::from_utf8_lossy(&bytes).lines()) {
            if !line.trim_start().starts_with('#') {
                let words = split_config_line(line)
                    .ok_or_else(|| problem(format!("whose line {number} has an unclosed quote")))?;
                self.add(&words, read_file)?;
            }
        }
        Ok(())
    }

    /// Adds one line of configuration. A setting that Rebound does not apply is noted as ignored.
    fn add(&mut self, words: &[String], read_file: ReadFile<'_>) -> Result<(), String> {
        let [name, values @ ..] = words else {
            return Ok(());
        };

        let name = name.to_ascii_lowercase();
        let (prefix, name, values) = match (&*name, values) {
            ("include", [path]) => return self.include(path, read_file),
            // An ACL file has the syntax of `user` lines.
            ("aclfile", [path]) if self.is_complete && !path.is_empty() => {
                return self.include(path, read_file);
            }
            // This is the flag `--sentinel`.
            ("sentinel", []) if self.is_complete => return Ok(()),
            ("sentinel", [word, rest @ ..]) if self.is_complete => {
                ("sentinel ", word.to_ascii_lowercase(), rest)
            }
            _ => ("", name, values),
        };

        if name.is_empty()
            || !name
                .chars()
                .all(|c| c.is_ascii_alphanumeric() || "-_.".contains(c))
        {
            return Err("gave the server a setting with a malformed name".to_owned());
        }

        let name = format!("{prefix}{name}");
        let values: Vec<String> = values.iter().map(|word| quote_config_word(word)).collect();
        let value = values.join(" ");
        let current_name = setting_name(&name);
        self.lines.push(format!("{name} {value}"));

        let is_refused =
            server_config_refusal(&name, &value).is_some() && !TOPOLOGY.contains(&&*current_name);
        if self.is_complete && is_refused {
            // Connections to the script's port will lead to the one that Rebound has assigned.
            if name == "port" {
                self.port = value.parse().ok();
            }
            if !self.is_incidental(&name, &value) {
                self.ignored.insert(name);
            }
        } else if self.is_complete && ["user", "role", "rename-command"].contains(&&*name) {
            self.replace(name, value);
        } else if !self.is_complete && (is_refused || ACCESS.contains(&&*current_name)) {
            self.ignored.insert(name);
        } else {
            self.settings.push((name, value));
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(arguments: &str) -> Result<ScriptedConfiguration, String> {
        let arguments: Vec<String> = arguments.split(' ').map(str::to_owned).collect();
        ScriptedConfiguration::read(&arguments, false, &|path| match path {
            "main" => Ok(b"# it's a comment\r\nhz 5\r\ninclude more\n\nSLAVEOF a 1".into()),
            "more" => Ok(b"\"dir\" elsewhere\nmasterauth secret\nsave \"\"".into()),
            "cycle" => Ok(b"include cycle".into()),
            "unclosed" => Ok(b"hz 5\nrequirepass \"secret".into()),
            _ => Err(io::ErrorKind::NotFound.into()),
        })
    }

    #[test]
    fn files_and_options_are_read_in_order_without_the_refused_settings() {
        let configuration = read("main --loadmodule x.so --hz 6\nport").unwrap();
        let settings = configuration.settings.iter();
        let lines: Vec<String> = settings
            .map(|(name, value)| format!("{name} {value}"))
            .collect();
        assert_eq!(
            lines,
            ["hz 5", "save \"\"", "slaveof a 1", "hz \"6\\x0aport\""]
        );
        assert_eq!(
            Vec::from_iter(configuration.ignored),
            ["dir", "loadmodule", "masterauth"]
        );
    }

    #[test]
    fn a_bad_file_is_named_without_its_contents() {
        for (arguments, expected) in [
            ("missing", "\"missing\", which cannot be read"),
            ("cycle", "limit of 32"),
            ("unclosed", "line 2"),
            ("--version", "valkey-cli --version"),
            ("main more", "other arguments"),
        ] {
            let error = read(arguments).unwrap_err();
            assert!(
                error.contains(expected) && !error.contains("secret"),
                "{error}"
            );
        }
    }
}
