//! Derives the configuration of a server or a Sentinel from its container's image and command.

use rebound_sim::scenario::{MAX_NODES, split_config_line};

use super::bitnami;
use super::files::{ContainerFiles, file_name};
use super::shell::{self, ScriptOutcome, ShellVariables, split_words};
use crate::directive::{ConfigDirective, is_name};
use crate::files::include;
use crate::notes::ImportNotes;
use crate::process::{ContainerFacts, ProcessConfig};
use crate::source::{InputLine, InputPlace};

/// The working directory of the official images.
pub const DEFAULT_DIRECTORY: &str = "/data";

/// The images whose tag is the server's version, and which start a server by default.
const SERVER_IMAGES: [&str; 5] = [
    "valkey",
    "redis",
    "valkey-bundle",
    "redis-stack",
    "redis-stack-server",
];

/// A container, as Kubernetes and Compose both describe it.
pub struct ContainerSpec {
    pub place: InputPlace,
    pub name: String,
    /// Empty if the image is built locally.
    pub image: String,
    /// The words that replace the image's entry point.
    pub entrypoint: Vec<InputLine>,
    pub arguments: Vec<InputLine>,
    pub variables: ShellVariables,
    /// Its `storage` applies to files outside all mounts.
    pub facts: ContainerFacts,
}

/// Parses the value of the manifest's field `key`.
pub fn count_of(key: &str, value: &InputLine) -> Result<u64, String> {
    let field = ConfigDirective {
        place: value.place.clone(),
        name: key.to_owned(),
        arguments: Vec::new(),
    };
    field.check_rendered(&value.text)?;
    let most = if key == "replicas" {
        MAX_NODES as u64
    } else {
        u32::MAX.into()
    };
    let count = value.text.parse().ok().filter(|count| *count <= most);
    count.ok_or_else(|| field.error(&format!("expected a number from 0 to {most}")))
}

impl ContainerSpec {
    /// Returns the last part of the image's name, and its tag.
    fn image_and_tag(&self) -> (&str, &str) {
        let image = file_name(self.image.split('@').next().unwrap_or_default());
        image.split_once(':').unwrap_or((image, "latest"))
    }

    fn is_bitnami(&self) -> bool {
        let has_variables = ["REDIS_REPLICATION_MODE", "VALKEY_REPLICATION_MODE"]
            .iter()
            .any(|it| self.variables.get(it).is_some());
        // A private registry may mirror the image under another name.
        let is_mirror = self.image.contains("-debian-")
            || has_variables
                && self.image.matches('/').count() > 1
                && !self.image.contains("/library/")
                && !self.image.contains("valkey/valkey");
        (self.image.contains("bitnami") || is_mirror) && names_server(self.image_and_tag().0)
    }

    /// Follows the container's command, which may write to `files`.
    pub fn trace(&self, files: &mut ContainerFiles<'_>) -> ScriptOutcome {
        let mut command = [&self.entrypoint[..], &self.arguments].concat();
        let (image, _) = self.image_and_tag();
        if self.entrypoint.is_empty() && SERVER_IMAGES.contains(&image) && !self.is_bitnami() {
            // These are the rules of the images' entry points.
            if command
                .first()
                .is_none_or(|it| it.text.starts_with('-') || it.text.ends_with(".conf"))
            {
                command.insert(0, self.place.with_text("valkey-server"));
            }
            let flags = match image {
                "redis" => None,
                "valkey" | "valkey-bundle" => self.variables.get("VALKEY_EXTRA_FLAGS"),
                _ => self.variables.get("REDIS_ARGS"),
            };
            command.extend(
                split_words(&flags.unwrap_or_default())
                    .into_iter()
                    .map(|it| self.place.with_text(it)),
            );
        }
        let mut variables = self.variables.clone();
        variables.set("HOSTNAME", self.facts.host.clone());
        shell::trace(&command, variables, files)
    }

    pub fn warn_of_script(&self, notes: &mut ImportNotes) {
        notes.error_hint = Some(
            "init follows start scripts only in part. If the servers start, pass the output of \
             CONFIG GET * and SENTINEL MASTERS instead",
        );
        notes.unknown_in_script("start", format!("{}: the start script of {} makes decisions at run time. init takes the settings of every \
             branch that it cannot decide, and the drill does not run the script again at a restart. \
             For the exact settings, pass the output of CONFIG GET * and SENTINEL MASTERS instead.",self.place,
            self.facts.workload
        ));
    }

    /// Returns the server or Sentinel that the container runs, if any.
    pub fn read_process(
        &self,
        files: &mut ContainerFiles<'_>,
        notes: &mut ImportNotes,
    ) -> Option<ProcessConfig> {
        let outcome = self.trace(files);
        if outcome.has_several_servers {
            notes.error(&self.place, "the container starts several servers: pass their configuration files, or the output \
                 of CONFIG GET * with CLUSTER NODES or SENTINEL MASTERS");
        }
        let has_server_name = names_server(&self.name)
            || names_server(&format!("{}-{}", self.facts.workload, self.name));
        let (image, _) = self.image_and_tag();
        let has_version = SERVER_IMAGES.contains(&image) || self.is_bitnami();
        let has_no_command = self.entrypoint.is_empty()
            && self
                .arguments
                .first()
                .is_none_or(|it| it.text.starts_with('-'));
        let mut facts = self.facts.clone();
        facts.container.clone_from(&self.name);
        let mut is_sentinel = image.contains("sentinel") || self.name.contains("sentinel");
        let directives = if let Some(command) = &outcome.server_command {
            is_sentinel = command[0].text.ends_with("sentinel")
                || command.iter().any(|it| it.text == "--sentinel");
            parse_arguments(&command[1..], notes)
        } else if self.is_bitnami() && (has_no_command || outcome.image_script.is_some()) {
            is_sentinel = image.contains("sentinel");
            self.check_bitnami_variables(is_sentinel, notes);
            let mut arguments = bitnami::arguments(image, &outcome.variables, files)
                .into_iter()
                .map(|it| self.place.with_text(it))
                .collect::<Vec<_>>();
            let own = outcome
                .image_script
                .as_ref()
                .unwrap_or(&self.arguments)
                .iter();
            arguments.extend(own.skip_while(|it| !it.text.starts_with("--")).cloned());
            parse_arguments(&arguments, notes)
        } else if (has_no_command || outcome.image_script.is_some() || outcome.is_cut_short)
            && (has_server_name || has_no_command && names_server(image))
        {
            facts.missing_file = Some(self.explain_hidden_settings(is_sentinel));
            Vec::new()
        } else {
            if has_version && has_server_name {
                notes.unknown(format!("{}: the command of {} is not seen to start a server, so the drill leaves it out. If it starts one, pass its configuration file instead.", self.place, self.name));
            }
            return None;
        };
        if outcome.is_conditional {
            self.warn_of_script(notes);
        }
        let config_file = directives
            .iter()
            .find(|it| it.name == "include")
            .map(ConfigDirective::value);
        let directives = self.read_files(directives, files, &mut facts, notes);
        facts.version = has_version.then(|| self.version(notes));
        let directory = directives
            .iter()
            .rfind(|it| it.name == "dir")
            .map(ConfigDirective::value);
        // A Sentinel keeps its state in its configuration file.
        let state = config_file
            .filter(|_| is_sentinel)
            .or(directory)
            .unwrap_or_default();
        let (mount, source) = files.resolve(&state);
        facts.storage = mount.map_or(facts.storage, |mount| mount.storage);
        if is_sentinel && source.starts_with("ConfigMap/") {
            notes.problem(format!(
                "A Sentinel does not start with a read-only file such as {source}. Copy it to a \
                 volume first."
            ));
        }
        Some(ProcessConfig {
            place: self.place.clone(),
            is_sentinel,
            is_reply: false,
            directives,
            container: Some(facts),
        })
    }

    fn check_bitnami_variables(&self, is_sentinel: bool, notes: &mut ImportNotes) {
        let names = bitnami::unknown_variables(&self.variables).join(", ");
        if !names.is_empty() {
            notes.unknown_in_script("start", format!("{}: the effect of {names} is unknown. Pass the output of CONFIG GET * and SENTINEL MASTERS instead.", self.place));
        }
        if !is_sentinel
            && !self.variables.is_incomplete
            && self.entrypoint.is_empty()
            && !self.variables.names().any(|name| name.contains("PASSWORD"))
        {
            notes.problem_at(
                &self.place,
                "Bitnami's image exits without a password. Set one, or ALLOW_EMPTY_PASSWORD=yes.",
            );
        }
    }

    fn explain_hidden_settings(&self, is_sentinel: bool) -> String {
        format!(
            "{}: the settings of {} come from its image or from a script that init cannot read: \
                 pass {} as well, or pass only the configuration files",
            self.place,
            self.name,
            if is_sentinel {
                "its sentinel.conf"
            } else {
                "its valkey.conf or the output of CONFIG GET *"
            }
        )
    }

    /// Returns the product and the version in the image's tag.
    fn version(&self, notes: &mut ImportNotes) -> String {
        let (image, tag) = self.image_and_tag();
        let product = if image.starts_with("redis") {
            "redis"
        } else {
            "valkey"
        };
        let number = tag
            .trim_start_matches('v')
            .split('-')
            .next()
            .filter(|it| it.starts_with(|c: char| c.is_ascii_digit()));
        if number.is_none() {
            notes.assume("An image without a version number has the latest version (--from).");
        }
        let mut parts = number
            .unwrap_or_default()
            .split('.')
            .map_while(|part| part.parse::<u32>().ok());
        if parts
            .next()
            .is_some_and(|major| (major, parts.next().unwrap_or(u32::MAX)) < (6, 2))
        {
            notes.warn("An image is older than 6.2, the oldest version that Rebound simulates. It runs as 6.2 (--from).");
        }
        format!("{product}:{}", number.unwrap_or("latest"))
    }

    /// Inserts the files that the directives name, and notes in `facts` whether one is missing.
    fn read_files(
        &self,
        directives: Vec<ConfigDirective>,
        files: &ContainerFiles<'_>,
        facts: &mut ContainerFacts,
        notes: &mut ImportNotes,
    ) -> Vec<ConfigDirective> {
        let is_include = |it: &ConfigDirective| it.name == "include" && !it.value().contains('*');
        facts.has_config_file = directives.iter().any(is_include);
        let mut directives =
            include::expand(directives, &mut |path| files.read_or_find(path), notes);
        for missing in directives.extract_if(.., |it| is_include(it)) {
            let (_, source) = files.resolve(&missing.value());
            // A stray first argument counts as a file, and may be a password.
            let source = if source.contains("conf") {
                &source
            } else {
                "a configuration file"
            };
            facts.has_config_file = false;
            facts.missing_file = Some(format!(
                "{}: {} reads {source}, which is not among the inputs: pass it to init as well",
                missing.place, self.facts.workload
            ));
        }
        directives
    }
}

/// Returns whether a name is like `redis-replica-1`, and unlike `redis-exporter`.
fn names_server(name: &str) -> bool {
    const PRODUCTS: [&str; 3] = ["redis", "valkey", "sentinel"];
    const ROLES: [&str; 14] = [
        "", "leader", "follower", "replicas", "master", "primary", "slave", "replica", "node",
        "server", "cluster", "ha", "cache", "db",
    ];
    let mut words = name.split(|c: char| !c.is_ascii_alphabetic());
    words.clone().any(|it| PRODUCTS.contains(&it))
        && words.all(|it| PRODUCTS.contains(&it) || ROLES.contains(&it))
}

/// Converts a server's arguments to directives, like `main` (8.0.1, server.c).
fn parse_arguments(arguments: &[InputLine], notes: &mut ImportNotes) -> Vec<ConfigDirective> {
    let mut directives: Vec<ConfigDirective> = Vec::new();
    for InputLine { place, text } in arguments {
        // The word after an option is its value, even if it starts with dashes.
        let is_value = directives
            .last()
            .is_some_and(|it| it.arguments.is_empty() && !matches!(&*it.name, "save" | "sentinel"));
        match (
            text.strip_prefix("--").filter(|_| !is_value),
            directives.last_mut(),
        ) {
            (Some(option), _) => match split_config_line(option).as_deref() {
                Some([name, values @ ..]) if is_name(name) => {
                    directives.push(ConfigDirective {
                        arguments: values.to_vec(),
                        ..ConfigDirective::new(place, name, &[])
                    });
                }
                Some(_) | None => notes.error(
                    place,
                    "expected an option, a space and its value, such as --appendonly yes",
                ),
            },
            (None, Some(last)) => last.arguments.push(text.clone()),
            (None, None) => directives.push(ConfigDirective::new(
                place,
                "include",
                &[if text == "-" {
                    shell::STANDARD_INPUT
                } else {
                    text
                }],
            )),
        }
    }
    directives.retain(|it| it.name != "sentinel" || !it.arguments.is_empty());
    for directive in &mut directives {
        if directive.name == "include" && directive.arguments.len() > 1 {
            notes.error(
                &directive.place,
                "expected an option such as --port after the configuration file",
            );
            directive.arguments.truncate(1);
        }
    }
    directives
}
