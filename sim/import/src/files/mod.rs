//! Stage 1: parses all inputs, and resolves their references to each other.

mod client_list;
mod cluster_nodes;
mod concatenation;
pub(crate) mod containers;
mod detect;
mod elasticache;
mod haproxy;
mod include;
mod info;
mod observed;
mod reply;
mod sentinel_reply;
mod terminal;

use std::cell::Cell;

use rebound_sim::scenario::truncate;
use rebound_trial::platform::Platform;

use crate::directive::{self, ConfigDirective};
use crate::notes::ImportNotes;
use crate::process::ProcessConfig;
use crate::report::InitInputFormat;
use crate::source::{self, InputLine, InputPlace, InputText, find_by_path};
pub use client_list::ClientList;
pub use cluster_nodes::ClusterNodesEntry;
pub use concatenation::is_error_reply;
use containers::{ClusterCreation, Manifest, PodSpec, ServerPods};
pub use detect::is_deployment_file;
use detect::{EXPECTED, InitInputContent};
pub use haproxy::ImportedProxy;
pub use info::InfoOutput;
pub use reply::parse_pairs;
pub use sentinel_reply::SentinelReplyEntry;
pub use terminal::is_notice;

/// The content of all inputs.
#[derive(Default)]
pub struct InitInputs {
    pub pods: Vec<PodSpec>,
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
    pub platform: Option<Platform>,
    /// A message for each request that got an error or no reply.
    pub refusals: Vec<InputLine>,
}

impl InitInputs {
    /// Parses the `given` files, and those that they mount.
    pub fn parse(given: Vec<InputText>, notes: &mut ImportNotes) -> InitInputs {
        let platform = given
            .iter()
            .find_map(|text| terminal::prompted_platform(&text.lines));
        let (manifests, mut texts, refusals) = separate_manifests(given, notes);
        texts.extend(containers::embedded_files(&manifests));
        let ServerPods {
            pods,
            proxy,
            processes,
            cluster_creation,
        } = ServerPods::read(&manifests, &texts, notes);
        let created = cluster_creation.as_ref().map(|creation| creation.replicas);
        let mut inputs = InitInputs {
            platform,
            pods,
            proxy,
            processes,
            cluster_creation,
            cluster_replicas: created
                .or_else(|| manifests.iter().find_map(Manifest::cluster_replicas)),
            ..InitInputs::default()
        };
        let mut files = Vec::new();
        for text in texts.iter().filter(|it| !it.is_used.get()) {
            let read = if text.is_embedded {
                inputs.proxy = inputs.proxy.or(ImportedProxy::parse(&text.lines, notes));
                Vec::from_iter(inputs.read_embedded(text, notes))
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
        inputs.apply_observations(replies, notes);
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
        let of_kind = self
            .processes
            .iter()
            .filter(|it| it.is_sentinel == file.is_sentinel);
        if of_kind
            .flat_map(|it| &it.container)
            .any(|facts| facts.config_file.is_some() && facts.missing_file.is_none())
        {
            return None;
        }
        if !self.processes.is_empty() {
            notes.unknown_in_script(
                "start",
                format!(
                    "No container is seen to read {} ({}). The drill assumes that it is in use. \
                     Check that a container's command names it.",
                    text.path.display(),
                    file.place
                ),
            );
        }
        notes.errors.extend(errors);
        Some(file)
    }

    /// Adds the content of `text`, but returns the configurations of processes.
    fn add(&mut self, text: &InputText, notes: &mut ImportNotes) -> Vec<ProcessConfig> {
        let place: &InputPlace = &text.lines[0].place;
        let reply = |directives: Vec<ConfigDirective>| {
            Some(ProcessConfig {
                is_reply: true,
                ..ProcessConfig::of_file(place, directives)
            })
        };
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
                self.sentinel_replies.extend(
                    instances
                        .iter()
                        .flat_map(|fields| SentinelReplyEntry::split(fields)),
                );
                notes.input(
                    &place.file,
                    if settings.is_empty() {
                        InitInputFormat::SentinelReply
                    } else {
                        InitInputFormat::ConfigGet
                    },
                );
                return settings.into_iter().filter_map(reply).collect();
            }
            InitInputContent::ParameterGroup(directives) => {
                self.platform = Some(Platform::ElastiCache);
                notes.assume("The parameters that depend on the node type have Valkey's defaults.");
                (InitInputFormat::Elasticache, reply(directives))
            }
            InitInputContent::Clients(list) => {
                self.client_lists.push(list);
                (InitInputFormat::ClientList, None)
            }
            InitInputContent::Proxy(proxy) => {
                self.proxy = Some(proxy);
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
        Vec::from_iter(process)
    }

    /// Puts the `files` that no container names before the containers' own settings.
    fn give_files_to_containers(
        &mut self,
        is_sentinel: bool,
        files: &mut Vec<ProcessConfig>,
        notes: &mut ImportNotes,
    ) {
        let is_of_kind = |it: &ProcessConfig| it.is_sentinel == is_sentinel;
        let containers: Vec<_> = self
            .processes
            .iter_mut()
            .filter(|it| is_of_kind(it))
            .collect();
        if containers.is_empty() {
            return;
        }
        let files: Vec<_> = files.extract_if(.., |it| is_of_kind(it)).collect();
        let is_one_each = files.len() == containers.len();
        for (index, process) in containers.into_iter().enumerate() {
            let Some(facts) = &mut process.container else {
                continue;
            };
            if let Some(text) = facts.missing_file.clone().filter(|_| files.is_empty()) {
                notes.about_settings([is_sentinel], |notes| {
                    notes.unknown_in_script("start", text)
                });
            }
            // The user has supplied the settings that an image hides.
            facts.is_uncertain &=
                files.is_empty() || facts.missing_file.is_none() || facts.has_script_doubt;
            let own = if is_one_each {
                &files[index..=index]
            } else {
                &files
            };
            for file in own.iter().rev() {
                let name = if is_one_each {
                    &facts.host
                } else {
                    &facts.workload
                };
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
    let (mut manifests, mut texts, mut refusals) = (Vec::new(), Vec::new(), Vec::new());
    for InputText { path, lines, .. } in given {
        let file = source::display_name(&path);
        let outputs = terminal::split_outputs(&lines);
        if outputs.is_empty() {
            let is_blank = lines.iter().all(|it| it.text.trim().is_empty());
            let problem = if is_blank {
                "is empty"
            } else {
                "has no setting"
            };
            notes.errors.push(format!("{file} {problem}: {EXPECTED}"));
        }
        for lines in outputs {
            if is_error_reply(&lines[0].text) {
                let error = truncate(
                    lines[0]
                        .text
                        .trim_start_matches("(error) ")
                        .trim_end_matches([' ', '.', ':']),
                    300,
                );
                refusals.push(
                    lines[0]
                        .place
                        .with_text(format!("{file} lacks a reply ({error})")),
                );
            } else if detect::resembles_yaml(&lines)
                && let Ok(manifest) = Manifest::parse(&lines)
                && let Some(format) = manifest.format()
            {
                notes.input(&file, format);
                manifests.push(manifest);
            } else {
                texts.push(InputText {
                    path: path.clone(),
                    lines,
                    is_embedded: false,
                    is_used: Cell::new(false),
                });
            }
        }
    }
    (manifests, texts, refusals)
}

/// Inserts the `texts` that `file` includes. `own` is the text of `file`.
fn expand_includes(
    own: &InputText,
    file: &mut ProcessConfig,
    texts: &[InputText],
    notes: &mut ImportNotes,
) {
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
            .filter(|it| it.path != own.path && !(path.contains('*') && is_whole(it)));
        let mut found = find_by_path(others, path);
        // Files that include each other are an error, which the expansion reports.
        if found.is_empty() && own.is_used.get() {
            found = find_by_path([own], path);
        }
        found
            .iter()
            .for_each(|it| it.is_used.update(|used| used || uses_up));
        (!found.is_empty()).then(|| found.iter().flat_map(|it| it.lines.clone()).collect())
    };
    file.directives = include::expand(std::mem::take(&mut file.directives), &mut read, notes);
    // All `sentinel` lines may be in an included file that is missing.
    let includes_sentinel = |it: &ConfigDirective| {
        it.is("include")
            && it
                .value()
                .rsplit('/')
                .take(1)
                .any(|name| name.contains("sentinel"))
    };
    file.is_sentinel = file.sets("sentinel") || file.directives.iter().any(includes_sentinel);
}

/// Joins consecutive replies of one session, unless they repeat a setting.
fn join_replies(files: impl Iterator<Item = ProcessConfig>) -> Vec<ProcessConfig> {
    let mut joined: Vec<ProcessConfig> = Vec::new();
    for file in files {
        match joined.last_mut() {
            Some(last)
                if last.is_reply
                    && file.is_reply
                    && last.place.file == file.place.file
                    && last.place.server == file.place.server
                    && !file
                        .directives
                        .iter()
                        .any(|new| last.directives.iter().any(|it| it.name == new.name)) =>
            {
                last.directives.extend(file.directives);
            }
            Some(_) | None => joined.push(file),
        }
    }
    joined
}
