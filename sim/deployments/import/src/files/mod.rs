//! Stage 1: parses all inputs, and resolves their references to each other.

mod client_list;
mod cluster_nodes;
mod concatenation;
pub(crate) mod containers;
mod detect;
mod elasticache;
pub(crate) mod haproxy;
mod include;
mod info;
mod observed;
mod reply;
mod sentinel_reply;
mod terminal;

use rebound_sim::scenario::{ManagedService, truncate};
use rebound_trial::platform::service_with_host;

use crate::directive::{self, ConfigDirective};
use crate::notes::ImportNotes;
use crate::process::ProcessConfig;
use crate::report::InitInputFormat;
use crate::source::{self, GivenTexts, InputLine, InputText, find_by_path};
pub use client_list::ClientList;
pub use cluster_nodes::ClusterNodesEntry;
pub(crate) use concatenation::is_error_reply;
use containers::{ClusterCreation, Manifest, OtherService, PodSpec};
pub use detect::is_deployment_file;
use detect::{EXPECTED, InitInputContent};
pub use haproxy::{ImportedProxy, ProxyFile};
pub use info::InfoOutput;
pub(crate) use observed::ONLY_ANNOUNCED;
pub(crate) use reply::parse_pairs;
pub use sentinel_reply::SentinelReplyEntry;
pub use terminal::is_notice;

/// The content of all inputs.
#[derive(Default)]
pub struct InitInputs {
    /// The inputs as they were given.
    pub texts: GivenTexts,
    /// The processes as the files declare them, without the settings of replies.
    pub declared: Vec<ProcessConfig>,
    /// The passwords of the settings that those of running processes have replaced.
    pub(crate) replaced_passwords: Vec<String>,
    pub pods: Vec<PodSpec>,
    /// The other containers, until all servers are known.
    other_services: Vec<OtherService>,
    pub cluster_creation: Option<ClusterCreation>,
    pub processes: Vec<ProcessConfig>,
    pub infos: Vec<InfoOutput>,
    pub client_lists: Vec<ClientList>,
    pub proxy: Option<ImportedProxy>,
    pub sentinel_replies: Vec<SentinelReplyEntry>,
    pub cluster_nodes: Vec<ClusterNodesEntry>,
    /// The replicas per shard with which a manifest creates its cluster.
    pub cluster_replicas: Option<usize>,
    /// The managed service that a parameter group or a prompt belongs to.
    pub platform: Option<ManagedService>,
    /// A message for each request that got an error or no reply.
    pub refusals: Vec<InputLine>,
}

impl InitInputs {
    /// Parses the `given` files, and those that they mount.
    pub fn parse(given: Vec<InputText>, notes: &mut ImportNotes) -> InitInputs {
        let mut inputs = InitInputs::default();
        for text in &given {
            inputs.texts.push((text.path.clone(), text.lines.clone()));
            // The host name in a prompt can be that of a managed service.
            for server in text.lines.iter().filter_map(terminal::server_of) {
                inputs.platform = inputs.platform.or(service_with_host(&server));
                notes.check_service(&server);
            }
        }
        let (manifests, mut texts, refusals) = separate_manifests(given, notes);
        texts.extend(containers::embedded_files(&manifests));

        // The containers come first, because they use up the texts that they mount.
        inputs.read_containers(&manifests, &texts, notes);
        inputs.cluster_replicas = match &inputs.cluster_creation {
            Some(creation) => Some(creation.replicas),
            None => manifests.iter().find_map(Manifest::cluster_replicas),
        };

        // Parse the other texts, and drop those that turn out to be included by another.
        let mut files = Vec::new();
        for text in texts.iter().filter(|text| !text.is_used.get()) {
            let read = if text.is_embedded {
                let file = ProxyFile::parse(&text.lines, notes);
                inputs.proxy = inputs.proxy.or(file.and_then(|file| file.route));
                inputs.read_embedded(text, notes).into_iter().collect()
            } else {
                inputs.add(text, notes)
            };
            files.extend(read.into_iter().map(|file| (text, file)));
        }
        for (text, file) in &mut files {
            expand_includes(text, file, &texts, notes);
        }
        let has_embedded_file = files.iter().any(|(text, _)| text.is_embedded);
        files.retain(|(text, _)| !text.is_used.get());

        if inputs.processes.is_empty() && !has_embedded_file && inputs.infos.is_empty() {
            notes
                .errors
                .extend(manifests.iter().map(Manifest::explain_no_server));
        }

        let mut files = join_replies(files.into_iter().map(|(_, file)| file));
        let replies = files.extract_if(.., |file| file.is_reply).collect();
        for is_sentinel in [false, true] {
            inputs.give_files_to_containers(is_sentinel, &mut files, notes);
        }
        inputs.processes.extend(files);
        inputs.declared.clone_from(&inputs.processes);
        inputs.apply_observations(replies, notes);

        // A refused request is an error only if there is no other input.
        if manifests.is_empty() && texts.is_empty() {
            for refusal in refusals {
                notes.errors.push(format!("{}: {EXPECTED}", refusal.text));
            }
        } else {
            inputs.refusals = refusals;
        }
        inputs
    }

    /// Returns whether any input shows a Sentinel.
    pub fn has_sentinels(&self) -> bool {
        self.processes.iter().any(|process| process.is_sentinel)
            || !self.sentinel_replies.is_empty()
            || self.client_lists.iter().any(|list| list.has_sentinels)
            || self.infos.iter().any(InfoOutput::is_sentinel)
    }

    /// Parses an entry of a ConfigMap, if it is a configuration file that the containers lack.
    fn read_embedded(&self, text: &InputText, notes: &mut ImportNotes) -> Option<ProcessConfig> {
        let key = text
            .path
            .file_name()?
            .to_string_lossy()
            .to_ascii_lowercase();
        // An entry of one line is usually a variable, and may be a password.
        let is_file = key.contains("conf") || text.lines.len() > 1;
        if !is_file || key.ends_with(".sh") || !detect::resembles_config_file(&text.lines) {
            return None;
        }

        let mut errors = Vec::new();
        let file = ProcessConfig::of_file(
            &text.lines[0].place,
            directive::parse(&text.lines, &mut errors),
        );

        // The entry is not needed if a container of its kind has a file that is among the inputs.
        let peers = self
            .processes
            .iter()
            .filter(|process| process.is_sentinel == file.is_sentinel);
        if peers
            .flat_map(|process| &process.container)
            .any(|facts| facts.config_file.is_some() && facts.missing_file.is_none())
        {
            return None;
        }

        if !self.processes.is_empty() {
            notes.unknown_in_script(format!(
                "No container is seen to read {} ({}). The drill assumes that it is in use. \
                 Check that a container's command names it.",
                text.path.display(),
                file.place
            ));
        }
        notes.errors.extend(errors);
        Some(file)
    }

    /// Adds the content of `text`, but returns the configurations of processes.
    fn add(&mut self, text: &InputText, notes: &mut ImportNotes) -> Vec<ProcessConfig> {
        let place = &text.lines[0].place;
        let reply = |directives| ProcessConfig::of_reply(place, directives);

        let content = detect::parse(&text.lines, notes);
        let Some(content) = notes.accept(content) else {
            return Vec::new();
        };

        let (format, process) = match content {
            InitInputContent::ConfigFile(directives) => (
                InitInputFormat::ValkeyConf,
                Some(ProcessConfig::of_file(place, directives)),
            ),
            InitInputContent::Pairs(pairs) => {
                let (instances, settings): (Vec<_>, Vec<_>) = concatenation::split_pairs(pairs)
                    .into_iter()
                    .partition(|part| reply::is_from_sentinel(part));
                for fields in &instances {
                    self.sentinel_replies
                        .extend(SentinelReplyEntry::split(fields));
                }
                let format = if settings.is_empty() {
                    InitInputFormat::SentinelReply
                } else {
                    InitInputFormat::ConfigGet
                };
                notes.input(&place.file, format);
                return settings.into_iter().map(reply).collect();
            }
            InitInputContent::ParameterGroup(directives) => {
                self.platform = Some(ManagedService::ElastiCache);
                notes.assume("The parameters that depend on the node type have Valkey's defaults.");
                (InitInputFormat::Elasticache, Some(reply(directives)))
            }
            InitInputContent::Clients(list) => {
                self.client_lists.push(list);
                (InitInputFormat::ClientList, None)
            }
            InitInputContent::Proxy(file) => {
                self.proxy = file.route.or(self.proxy.take());
                (InitInputFormat::Haproxy, None)
            }
            InitInputContent::ClusterNodes(nodes) => {
                if !self.cluster_nodes.is_empty() {
                    notes.assume(format!(
                        "{} replaces an earlier table of nodes.",
                        place.file
                    ));
                }
                self.cluster_nodes = nodes;
                (InitInputFormat::ClusterNodes, None)
            }
            InitInputContent::Info(info) => {
                self.infos.push(info);
                (InitInputFormat::Info, None)
            }
        };

        notes.input(&place.file, format);
        process.into_iter().collect()
    }

    /// Puts the `files` that no container names before the containers' own settings.
    fn give_files_to_containers(
        &mut self,
        is_sentinel: bool,
        files: &mut Vec<ProcessConfig>,
        notes: &mut ImportNotes,
    ) {
        let is_of_kind = |process: &ProcessConfig| process.is_sentinel == is_sentinel;
        let containers: Vec<_> = self
            .processes
            .iter_mut()
            .filter(|process| is_of_kind(process))
            .collect();
        if containers.is_empty() {
            return;
        }

        let files: Vec<_> = files.extract_if(.., |file| is_of_kind(file)).collect();
        let is_one_each = files.len() == containers.len();
        for (index, process) in containers.into_iter().enumerate() {
            let Some(facts) = &mut process.container else {
                continue;
            };
            if files.is_empty()
                && let Some(InputLine { place, text }) = &facts.missing_file
            {
                notes.about_settings([is_sentinel], |notes| {
                    notes.unknown_in_script_at("start", place, text.clone())
                });
            }

            // The user has supplied the settings that an image hides.
            facts.is_uncertain &=
                files.is_empty() || facts.missing_file.is_none() || facts.has_script_doubt;

            // With as many files as containers, each has its own. Otherwise all have all files.
            let (name, its_files) = if is_one_each {
                (&facts.host, &files[index..=index])
            } else {
                (&facts.workload, &files[..])
            };
            for file in its_files.iter().rev() {
                notes.assume(format!("{name} has the settings of {}.", file.place.file));
                process.directives.splice(..0, file.directives.clone());
            }
        }
    }
}

/// Returns the manifests of containers, all other texts, and a message for each error reply.
fn separate_manifests(
    given: Vec<InputText>,
    notes: &mut ImportNotes,
) -> (Vec<Manifest>, Vec<InputText>, Vec<InputLine>) {
    let mut manifests = Vec::new();
    let mut texts = Vec::new();
    let mut refusals = Vec::new();
    for text in given {
        if let Some(warning) = detect::byte_order_mark_warning(&text) {
            notes.warn(warning);
        }

        let InputText { path, lines, .. } = text;
        let file = source::display_name(&path);
        let outputs = terminal::split_outputs(&lines);
        if outputs.is_empty() {
            let is_blank = lines.iter().all(|line| line.text.trim().is_empty());
            let problem = if is_blank {
                "is empty"
            } else {
                "has no setting"
            };
            notes.errors.push(format!("{file} {problem}: {EXPECTED}"));
        }

        for lines in outputs {
            if is_error_reply(&lines[0].text) {
                let InputLine { place, text } = &lines[0];
                let error = text
                    .trim_start_matches("(error) ")
                    .trim_end_matches([' ', '.', ':']);
                let error = truncate(error, 300);
                refusals.push(place.with_text(format!("{file} lacks a reply ({error})")));
            } else if detect::resembles_yaml(&lines)
                && let Ok(manifest) = Manifest::parse(&lines)
                && let Some(format) = manifest.format()
            {
                notes.input(&file, format);
                manifests.push(manifest);
            } else {
                texts.push(InputText::new(path.clone(), lines));
            }
        }
    }
    (manifests, texts, refusals)
}

/// Inserts the `texts` that `file` includes. `source` is the text of `file`.
fn expand_includes(
    source: &InputText,
    file: &mut ProcessConfig,
    texts: &[InputText],
    notes: &mut ImportNotes,
) {
    // An included text is used up, and then describes no process of its own.
    // A file that only replicas include still describes the primary.
    let uses_up = !file.sets("replicaof");
    let is_sentinel = file.is_sentinel;
    let mut read = |path: &str| {
        // `*.conf` also matches the files of other processes.
        let is_whole = |text: &InputText| {
            let other =
                ProcessConfig::of_file(&file.place, directive::parse(&text.lines, &mut Vec::new()));
            other.is_sentinel != is_sentinel || other.sets("include") || other.sets("replicaof")
        };

        let others = texts
            .iter()
            .filter(|text| text.path != source.path && !(path.contains('*') && is_whole(text)));
        let mut found = find_by_path(others, path);
        // Files that include each other are an error, which the expansion reports.
        if found.is_empty() && source.is_used.get() {
            found = find_by_path([source], path);
        }
        if found.is_empty() {
            return None;
        }

        if uses_up {
            for text in &found {
                text.is_used.set(true);
            }
        }
        Some(found.iter().flat_map(|text| text.lines.clone()).collect())
    };
    file.directives = include::expand(std::mem::take(&mut file.directives), &mut read, notes);

    // All `sentinel` lines may be in an included file that is missing.
    let includes_sentinel = |directive: &ConfigDirective| {
        let path = directive.value();
        let name = path.rsplit('/').next().unwrap_or_default();
        directive.is("include") && name.contains("sentinel")
    };
    file.is_sentinel = file.sets("sentinel") || file.directives.iter().any(includes_sentinel);
}

/// Joins consecutive replies of one session, unless they repeat a setting.
fn join_replies(files: impl Iterator<Item = ProcessConfig>) -> Vec<ProcessConfig> {
    let continues = |last: &ProcessConfig, next: &ProcessConfig| {
        let is_same_session =
            last.place.file == next.place.file && last.place.server == next.place.server;
        let is_repeated =
            |new: &ConfigDirective| last.directives.iter().any(|old| old.name == new.name);
        last.is_reply
            && next.is_reply
            && is_same_session
            && !next.directives.iter().any(is_repeated)
    };

    let mut joined: Vec<ProcessConfig> = Vec::new();
    for file in files {
        match joined.last_mut() {
            Some(last) if continues(last, &file) => {
                last.directives.extend(file.directives);
            }
            Some(_) | None => joined.push(file),
        }
    }
    joined
}
