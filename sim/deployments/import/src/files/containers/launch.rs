//! Derives the configuration of a server or a Sentinel from its container's image and command.

use rebound_sim::scenario::split_config_line;

use super::bitnami;
use super::file_text::FileText;
use super::files::{ContainerFiles, ContainerMount, HOST_PREFIX, MountKind};
use super::image::names_server;
use super::shell::{self, ScriptOutcome};
use super::spec::{ContainerSpec, PodSpec};
use crate::directive::{ConfigDirective, is_name};
use crate::files::include;
use crate::notes::{ImportNotes, UnreadKind};
use crate::process::{
    ContainerFacts, ProcessConfig, RestartPolicy, SigtermReceiver, VolumeLifetime,
};
use crate::report::SettingSource;
use crate::source::{InputLine, is_listed};
use crate::template::{UNKNOWN_OUTPUT, is_unknown};

/// Stands for the state that a Sentinel adds to its file.
const REWRITE_MARK: &str = "\n# State of the first start\n";

/// A container whose command has been followed.
pub(crate) struct ContainerLaunch<'a> {
    pub pod: &'a PodSpec,
    pub spec: &'a ContainerSpec,
    pub outcome: &'a ScriptOutcome<'a>,
    /// Whether the outcome, or that of an init container, is a guess.
    pub is_uncertain: bool,
}

/// Returns whether a process can save the file at `path`. Unless it writes in place, it renames a new
/// file, which fails on a mount point.
fn can_save(path: &str, is_in_place: bool, files: &ContainerFiles<'_>) -> bool {
    !files.is_read_only(path) && (is_in_place || !files.is_mount_point(path))
}

/// Returns the origins of those `paths` that another container could overwrite.
fn shared_origins(paths: &[String], is_in_place: bool, files: &ContainerFiles<'_>) -> Vec<String> {
    let is_shared = |path: &&String| {
        let (mount, _) = files.resolve(path);
        can_save(path, is_in_place, files)
            && mount.is_some_and(|mount| mount.kind != MountKind::Private)
    };
    let shared = paths.iter().filter(is_shared);
    shared.map(|path| files.describe(path)).collect()
}

/// Notes how long the files at `paths` last. The first has the process's identity, and the last its data.
fn resolve_storage(paths: &[String], facts: &mut ContainerFacts, files: &ContainerFiles<'_>) {
    let [identity, data] = [&paths[0], &paths[paths.len() - 1]].map(|path| files.resolve(path).0);
    let [of_identity, of_data] =
        [identity, data].map(|mount| mount.map_or(facts.storage, |mount| mount.storage));

    facts.keeps_only_identity =
        of_identity == VolumeLifetime::Persistent && of_data != VolumeLifetime::Persistent;
    facts.storage = if of_identity == VolumeLifetime::Persistent {
        of_data
    } else {
        of_identity
    };

    let is_private = |mount: &Option<&ContainerMount>| {
        mount.is_none_or(|mount| mount.kind == MountKind::Private)
    };
    facts.has_unnamed_volume = !facts.is_pod
        && facts.storage == VolumeLifetime::Persistent
        && [identity, data].iter().any(is_private);
    facts.has_host_volume =
        facts.is_pod && data.is_some_and(|mount| mount.source.starts_with(HOST_PREFIX));

    let mut storages = files.mounts.iter().map(|mount| mount.storage);
    facts.lacks_any_volume =
        facts.is_pod && storages.all(|storage| storage != VolumeLifetime::Persistent);
}

impl ContainerLaunch<'_> {
    /// Returns the container's servers and Sentinels, and adds the files that they write.
    pub(crate) fn read_processes(
        &self,
        files: &mut ContainerFiles<'_>,
        notes: &mut ImportNotes,
    ) -> Vec<ProcessConfig> {
        let earlier_errors = notes.errors.len();
        let mut processes = self.read_commands(notes);
        if processes.is_empty() {
            processes.extend(self.read_image(files, notes));
        }
        if !processes.is_empty() {
            notes.about_settings(
                processes.iter().map(|process| process.is_sentinel),
                |notes| self.check_hidden_settings(notes),
            );
        }
        if self.is_uncertain {
            // A malformed line may be the result of a wrong guess, which is reported anyway.
            notes.errors.truncate(earlier_errors);
        }
        for process in &mut processes {
            self.store_state(process, files, notes);
            if let Some(facts) = process.container.as_mut().filter(|facts| facts.is_pod) {
                facts.readiness.add_commands(self.spec, files);
            }
        }
        processes
    }

    fn check_hidden_settings(&self, notes: &mut ImportNotes) {
        if !self.spec.command().is_empty() {
            self.check_image(notes);
        }

        let reads_variables = self.spec.image.is_bitnami
            || (self.spec.entrypoint.is_empty() && self.spec.image.name != "redis");
        if reads_variables
            && let Some(InputLine { place, text }) = &self.spec.variables.missing_source
        {
            notes.unknown(format!(
                "{place}: the variables of {text} may configure the image. Pass it as \
                 well."
            ));
        }
    }

    fn facts(&self, notes: &mut ImportNotes) -> ContainerFacts {
        ContainerFacts {
            place: self.spec.place.clone(),
            container: self.spec.name.clone(),
            version: self.spec.image.version(notes),
            is_uncertain: self.is_uncertain,
            has_script_doubt: self.is_uncertain,
            stops_last: self.spec.is_native_sidecar,
            memory_limit: self.spec.memory_limit,
            ..self.pod.facts.clone()
        }
    }

    /// Returns a process for each server or Sentinel that the container's command starts.
    fn read_commands(&self, notes: &mut ImportNotes) -> Vec<ProcessConfig> {
        let mut processes = Vec::new();
        for (index, server) in self.outcome.servers.iter().enumerate() {
            let command = &server.command;
            let is_sentinel = command[0].text.ends_with("sentinel")
                || command.iter().any(|word| word.text == "--sentinel");

            let mut facts = self.facts(notes);
            facts.process_index = index;
            facts.program = Some(command[0].clone());
            facts.is_background = server.is_background;
            if server.is_background {
                // The container outlives the process, so its policy does not apply.
                facts.restart = RestartPolicy::Unstated;
            }
            // Only a container's first process gets SIGTERM, and here that is a shell.
            if server.is_below_shell && !self.is_uncertain {
                facts.sigterm = if self.outcome.has_trap {
                    SigtermReceiver::Trap
                } else {
                    SigtermReceiver::Nobody
                };
            }

            if !self.outcome.keeps_running && !self.is_uncertain {
                notes.problem_at(
                    &self.spec.place,
                    "A container stops at once if its server runs in the background. Set \
                     daemonize no, and start the server last.",
                );
            }
            processes.push(self.configure(&command[1..], is_sentinel, facts, &server.files, notes));
        }
        processes
    }

    /// Names what the image may add to a command that starts a server.
    fn check_image(&self, notes: &mut ImportNotes) {
        let ContainerSpec { place, image, .. } = self.spec;
        if is_unknown(&image.name) {
            notes.unknown(format!(
                "{}: the image {} is not in the files. Add .env, or run `docker compose config | \
                 rebound drill -`.",
                place.file, image.name
            ));
        } else if self.spec.entrypoint.is_empty()
            && !image.has_known_entry_point()
            && !image.reference.is_empty()
        {
            notes.unread(UnreadKind::Image, place, &image.reference);
        }
        for (name, _) in self.spec.variables.exported() {
            if is_listed(&name, "LD_PRELOAD BASH_ENV RES_OPTIONS") {
                notes.unread(UnreadKind::Variable, place, &name);
            } else if is_listed(&name, "*_REPLICATION_MODE")
                && image.is_plain()
                && self.spec.has_default_program()
            {
                notes.warn(format!(
                    "{} ignores {name} and the other variables of Bitnami's images. Put the \
                     settings in its command.",
                    image.reference
                ));
            }
        }
    }

    /// Returns the process of a container that leaves its start to the image.
    fn read_image(
        &self,
        files: &ContainerFiles<'_>,
        notes: &mut ImportNotes,
    ) -> Option<ProcessConfig> {
        let ContainerSpec {
            place, name, image, ..
        } = self.spec;
        if image.is_bitnami
            && let Some((command, variables)) = &self.outcome.image_script
        {
            let mut arguments = bitnami::arguments(self.spec, variables, files, notes);
            let options = command
                .iter()
                .skip_while(|word| !word.text.starts_with("--"));
            arguments.extend(options.cloned());
            let facts = self.facts(notes);
            let is_sentinel = image.name.contains("sentinel");
            let mut process = self.configure(&arguments, is_sentinel, facts, files, notes);
            if process.is_sentinel {
                // The image copies the file to its volume, unless that has one.
                let facts = process.container.as_mut()?;
                facts.config_file = Some(format!("/bitnami/{}/conf/sentinel.conf", image.name));
            }
            return Some(process);
        }

        // The start of any other image cannot be seen, so only a name can suggest a server.
        let is_default = self.spec.has_default_program();
        let is_hidden =
            is_default || (self.outcome.doubt.is_some() && self.outcome.requests.is_empty());
        let has_server_name =
            names_server(name) || names_server(&format!("{}-{name}", self.pod.facts.workload));
        let suggests_server = has_server_name || (is_default && names_server(&image.name));
        if !is_hidden || image.is_harmless() || !suggests_server || notes.is_ignored(name) {
            return None;
        }

        let is_sentinel =
            name.contains("sentinel") || (image.name.contains("sentinel") && !has_server_name);
        let reference = &image.reference;
        let build = if self.pod.facts.is_pod {
            ""
        } else {
            ", or give the service the `build` of that image"
        };
        let file = if is_sentinel {
            "its sentinel.conf"
        } else {
            "its valkey.conf or the output of CONFIG GET *"
        };
        let missing_file = if self.outcome.doubt.is_some() {
            // A doubt about the script is reported already.
            None
        } else {
            Some(place.with_text(format!(
                "the settings come from the image {reference}. Pass {file} as well{build}. If the \
                 deployment runs, add --cli."
            )))
        };
        let facts = ContainerFacts {
            is_uncertain: true,
            missing_file,
            ..self.facts(notes)
        };
        Some(self.configure(&[], is_sentinel, facts, files, notes))
    }

    /// Turns a server's arguments into directives, and inserts the files that they name.
    fn configure(
        &self,
        arguments: &[InputLine],
        is_sentinel: bool,
        mut facts: ContainerFacts,
        files: &ContainerFiles<'_>,
        notes: &mut ImportNotes,
    ) -> ProcessConfig {
        let directives = parse_arguments(arguments, notes);

        let is_include = |directive: &ConfigDirective| {
            directive.name == "include" && !directive.value().contains('*')
        };
        facts.config_file = directives
            .iter()
            .find(|directive| is_include(directive))
            .map(|directive| files.absolute(&directive.value()));
        facts.directory.clone_from(&files.working_directory);
        facts.updates_own_address = files.updates_own_address;
        facts.updates_peer_addresses = bitnami::updates_peer_addresses(self.spec);
        facts.created_members = bitnami::created_members(self.spec);

        let mut read = |path: &str| {
            if !path.contains('*') || files.exists(path) != Some(false) {
                return Some(files.read_or_find(path)?.lines());
            }
            Some(
                files
                    .matching(path)
                    .iter()
                    .filter_map(|path| files.read(path))
                    .flat_map(|text| text.lines())
                    .collect(),
            )
        };

        // An `include` that remains after the expansion names a file that is missing.
        let mut directives = include::expand(directives, &mut read, notes);
        for missing in directives.extract_if(.., |directive| is_include(directive)) {
            let source = files.origin(&missing.value());
            facts.is_uncertain = true;
            // A stray first argument counts as a file, and may be a password.
            let source = if source.contains("conf") {
                &source
            } else {
                "a configuration file"
            };
            facts.missing_file = Some(missing.place.with_text(format!(
                "{} reads {source}, which is not among the inputs. Pass it as well.",
                facts.workload
            )));
        }

        ProcessConfig {
            place: self.spec.place.clone(),
            is_sentinel,
            directives,
            container: Some(facts),
            ..ProcessConfig::default()
        }
    }

    /// Writes the file in which the process keeps its state, and notes how long that lasts.
    fn store_state(
        &self,
        process: &mut ProcessConfig,
        files: &mut ContainerFiles<'_>,
        notes: &mut ImportNotes,
    ) {
        let setting = |name, default: &str| {
            process
                .directives
                .iter()
                .rfind(|directive| directive.is(name))
                .map_or(default.to_owned(), ConfigDirective::value)
        };
        let Some(facts) = &mut process.container else {
            return;
        };
        let place = &self.spec.place;

        // `dir` is relative to the directory in which the process starts, and its files to `dir`.
        let outer = std::mem::replace(&mut files.working_directory, facts.directory.clone());
        facts.directory = files.absolute(&setting("dir", "."));
        files.working_directory.clone_from(&facts.directory);

        // The last of `paths` is the file from which the process loads its data, and the first the one
        // with its identity.
        let mut paths = Vec::new();
        let is_cluster = setting("cluster-enabled", "no") == "yes";
        if is_cluster {
            paths.push(files.absolute(&setting("cluster-config-file", "nodes.conf")));
        }
        paths.push(files.absolute(&setting("dbfilename", "dump.rdb")));
        if setting("appendonly", "no") == "yes" {
            let folder = setting("appenddirname", "appendonlydir");
            let name = setting("appendfilename", "appendonly.aof");
            paths.push(files.absolute(&format!("{folder}/{name}")));
        }
        files.working_directory = outer;
        if process.is_sentinel {
            paths = facts.config_file.iter().cloned().collect();
        }

        let Some(path) = paths.last() else {
            if !facts.is_uncertain {
                notes.problem_at(
                    place,
                    "A Sentinel does not start without a configuration file. Pass it one that it \
                     can write.",
                );
            }
            return;
        };

        resolve_storage(&paths, facts, files);
        let is_in_place = process.is_sentinel && self.spec.image.rewrites_config_in_place();
        facts.shared_files = shared_origins(&paths, is_in_place, files);

        if !process.is_sentinel {
            return self.store_server_state(&paths, is_cluster, facts, files, notes);
        }

        let origin = files.describe(path);
        if files.is_read_only(path) {
            notes.problem_at(
                place,
                format!(
                    "A Sentinel does not start with a read-only file such as {origin}. Copy \
                     it to a writable volume first."
                ),
            );
        }
        // A Sentinel rewrites its file. The mark stands for that state, so a second start shows
        // whether the start script keeps it.
        let mut text = files.read_or_find(path).unwrap_or_default();
        facts.has_fresh_config = !text.concat().contains(REWRITE_MARK);
        if can_save(path, is_in_place, files) && facts.missing_file.is_none() {
            text.append(&FileText::new(place, REWRITE_MARK));
            files.write(path, text);
        }
    }

    /// Writes a server's data files at `paths`, and rewrites its configuration file if that
    /// outlives a restart. A second start of the container then finds them.
    fn store_server_state(
        &self,
        paths: &[String],
        is_cluster: bool,
        facts: &mut ContainerFacts,
        files: &mut ContainerFiles<'_>,
        notes: &mut ImportNotes,
    ) {
        let place = &self.spec.place;
        if let Some(path) = paths.iter().find(|path| files.is_read_only(path))
            && !facts.is_uncertain
        {
            notes.unknown(format!(
                "{place}: {} cannot write {path}, but does so in the drill. Mount a writable \
                 volume there.",
                facts.workload
            ));
        }

        // A script may edit `nodes.conf`, but the data must be as the first start has left it.
        let [identity, data] = [&paths[0], &paths[paths.len() - 1]];
        let has_identity = !is_cluster || files.read(identity).is_some();
        let has_data = files
            .read(data)
            .is_some_and(|text| text.concat() == UNKNOWN_OUTPUT);
        if !has_data {
            facts.erased_file = Some(data.clone());
        } else if !has_identity {
            facts.erased_file = Some(identity.clone());
        }

        for path in paths {
            files.create_directory(&format!("{path}/.."));
            files.write(path, FileText::new(place, UNKNOWN_OUTPUT));
        }

        let is_kept = |path: &&String| {
            if !can_save(path, self.spec.image.rewrites_config_in_place(), files) {
                return false;
            }
            let (mount, _) = files.resolve(path);
            // Files outside the mounts survive a restart under Docker, but not in a pod.
            mount.map_or(!facts.is_pod, |mount| {
                mount.storage == VolumeLifetime::Persistent
            })
        };
        let saved = facts
            .config_file
            .iter()
            .filter(is_kept)
            .find_map(|path| Some((path, files.read(path)?)));
        let was_rewritten = saved
            .as_ref()
            .is_some_and(|(_, text)| text.concat().contains(REWRITE_MARK));
        facts.has_fresh_config = !was_rewritten;
        if let Some((path, mut text)) = saved {
            text.append(&FileText::new(place, REWRITE_MARK));
            files.write(path, text);
        }
    }
}

/// Converts a server's arguments to directives, like `main` (8.0.1, server.c).
fn parse_arguments(arguments: &[InputLine], notes: &mut ImportNotes) -> Vec<ConfigDirective> {
    let mut directives: Vec<ConfigDirective> = Vec::new();
    for InputLine { place, text } in arguments {
        // The word after an option is its value, even if it starts with dashes.
        let is_value = directives.last().is_some_and(|last| {
            // `--save` and `--sentinel` can stand alone.
            last.arguments.is_empty() && !matches!(&*last.name, "save" | "sentinel")
        });
        let option = if is_value {
            None
        } else {
            text.strip_prefix("--")
        };
        match (option, directives.last_mut()) {
            (Some(option), _) => match split_config_line(option).as_deref() {
                Some([name, values @ ..]) if is_name(name) => {
                    directives.push(ConfigDirective {
                        arguments: values.to_vec(),
                        source: Some(SettingSource::Argument),
                        ..ConfigDirective::new(place, name, &[])
                    });
                }
                Some(_) | None => notes.error(
                    place,
                    "expected an option, a space and its value, such as --appendonly yes",
                ),
            },
            (None, Some(last)) => last.arguments.push(text.clone()),
            // A first argument without dashes is the configuration file.
            (None, None) => {
                let path = if text == "-" {
                    shell::STANDARD_INPUT
                } else {
                    text
                };
                directives.push(ConfigDirective::new(place, "include", &[path]));
            }
        }
    }

    // `--sentinel` alone only selects the mode.
    directives.retain(|directive| directive.name != "sentinel" || !directive.arguments.is_empty());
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
