//! Stage 2: merges the parsed files into one description of the user's deployment.

pub(crate) mod access;
mod managed;
pub(crate) mod passwords;
pub(crate) mod sentinel;
pub(crate) mod service;
pub(crate) mod settings;
pub(crate) mod topology;

use std::cmp::Reverse;

use itertools::Itertools;
use rebound_sim::client::preset;
use rebound_sim::scenario::{ManagedService, is_sentinel_setting, setting_name};
use rebound_trial::platform::PlatformProfile;

use crate::catalog::is_modelled;
use crate::files::containers::{ClusterCreation, PodSpec};
use crate::files::{ClientList, ClusterNodesEntry, ImportedProxy, InfoOutput, InitInputs};
use crate::notes::ImportNotes;
use crate::options::{DeploymentMode, ImportOptions};
use crate::process::ProcessConfig;
use crate::source::GivenTexts;
use service::MonitoredPrimary;
use settings::ImportedSettings;

/// The facts that the inputs give about a deployment.
#[derive(Default)]
pub struct ImportedDeployment {
    /// The inputs as they were given.
    pub(crate) texts: GivenTexts,
    /// The pods and Compose services that run a server or a Sentinel.
    pub pods: Vec<PodSpec>,
    /// The passwords in all settings.
    pub(crate) passwords: Vec<String>,
    pub cluster_creation: Option<ClusterCreation>,
    /// The settings of the files that describe no other node, merged in order.
    pub primary: Option<ImportedSettings>,
    /// The settings of each file with `replicaof`, outside a cluster.
    pub replicas: Vec<ImportedSettings>,
    /// The settings of each file with `cluster-enabled yes`.
    pub cluster_members: Vec<ImportedSettings>,
    /// The settings of each server that a manifest starts. If there are any, there are no files.
    pub containers: Vec<ImportedSettings>,
    /// The settings that each of `server_infos` shows.
    pub observed: Vec<ImportedSettings>,
    pub client_lists: Vec<ClientList>,
    pub proxy: Option<ImportedProxy>,
    pub server_infos: Vec<InfoOutput>,
    pub sentinel_infos: Vec<InfoOutput>,
    pub service: MonitoredPrimary,
    pub cluster_nodes: Vec<ClusterNodesEntry>,
    /// The replicas per shard with which a manifest creates its cluster.
    pub cluster_replicas: Option<usize>,
    /// The addresses by which replies know the current primary.
    pub observed_primary: Vec<String>,
    /// The managed service that runs the servers.
    pub platform: Option<ManagedService>,
    /// True if that service is set not to disconnect the clients of a demoted primary.
    pub keeps_writers_connected: bool,
    has_sentinels: bool,
    has_server_file: bool,
}

impl ImportedDeployment {
    /// Combines `inputs`. The result is incomplete if `notes` has errors.
    pub fn collect(
        mut inputs: InitInputs,
        options: &ImportOptions,
        notes: &mut ImportNotes,
    ) -> ImportedDeployment {
        let platform = managed::platform(&inputs, options, notes);
        managed::report_refusals(&inputs, platform, options, notes);

        access::mask_command_names(&mut inputs.processes);
        let mut passwords = passwords::collect(&inputs.processes);
        passwords.append(&mut inputs.replaced_passwords);
        let mut deployment = ImportedDeployment {
            passwords,
            platform,
            keeps_writers_connected: platform == Some(ManagedService::ElastiCache)
                && managed::keeps_writers_connected(&inputs),
            has_sentinels: inputs.has_sentinels(),
            ..ImportedDeployment::default()
        };
        passwords::match_unknown(&mut inputs.processes, notes);
        for process in inputs
            .processes
            .iter()
            .filter(|process| !process.is_sentinel)
        {
            deployment.add_server(ImportedSettings::read(process, notes), notes);
        }

        give_files_to_replies(&mut deployment.replicas);
        give_files_to_replies(&mut deployment.cluster_members);

        deployment.service = MonitoredPrimary::collect(&inputs, options, notes);
        deployment.observed_primary = inputs.observed_primary(&deployment.service.name);
        deployment.has_server_file = inputs.has_server_file();
        (deployment.sentinel_infos, deployment.server_infos) =
            inputs.infos.into_iter().partition(InfoOutput::is_sentinel);
        for info in &deployment.server_infos {
            let process = ProcessConfig {
                directives: info.settings(),
                ..ProcessConfig::default()
            };
            deployment
                .observed
                .push(ImportedSettings::read(&process, notes));
        }

        deployment.pods = inputs.pods;
        deployment.client_lists = inputs.client_lists;
        deployment.proxy = inputs.proxy;
        deployment.cluster_creation = inputs.cluster_creation;
        deployment.cluster_nodes = inputs.cluster_nodes;
        deployment.cluster_replicas = inputs.cluster_replicas;
        deployment.texts = inputs.texts;
        deployment.drop_health_checks();
        notes.has_guessed_settings = inputs.processes.iter().any(ProcessConfig::is_uncertain);
        deployment
    }

    /// Drops the nameless connections of replicas behind a proxy that sends clients only to the
    /// primary. Its check stays connected to each replica while it waits for `role:master`.
    fn drop_health_checks(&mut self) {
        let check = self.proxy.as_ref().and_then(|proxy| proxy.check);
        if !check.is_some_and(|check| check.only_primary) {
            return;
        }

        for list in &mut self.client_lists {
            let is_of_replica = |info: &InfoOutput| {
                info.server() == list.server.as_deref() && info.get("role") == Some("slave")
            };
            if list.server.is_some() && self.server_infos.iter().any(is_of_replica) {
                list.libraries.retain(|library, _| !library.name.is_empty());
            }
        }
    }

    fn add_server(&mut self, settings: ImportedSettings, notes: &mut ImportNotes) {
        if settings.container.is_some() {
            self.containers.push(settings);
        } else if settings.is_cluster() {
            let mut member = self.primary.clone().unwrap_or_default();
            member.overlay(&settings);
            self.cluster_members.push(member);
        } else if settings.is_replica() {
            self.replicas.push(settings);
        } else {
            for earlier in self
                .cluster_members
                .iter_mut()
                .filter(|member| settings.is_observed || !member.is_observed)
                .chain([self.primary.get_or_insert_default()])
            {
                let is_elsewhere = |name: &&str| {
                    let [old, new] = [&*earlier, &settings].map(|own| own.network.get(name));
                    old.zip(new)
                        .is_some_and(|(old, new)| old.value() != new.value())
                };
                let moved = ["port", "bind"]
                    .into_iter()
                    .filter(is_elsewhere)
                    .collect_vec();
                let changed = earlier.overlay(&settings);
                let names = moved
                    .into_iter()
                    .chain(changed.iter().map(String::as_str))
                    .join(", ");
                // A reply shows what runs now, whereas two files may be those of two servers.
                if names.is_empty() || settings.is_observed {
                    continue;
                }

                let text = format!(
                    "{} overrides an earlier file: {names}.",
                    settings.place.file
                );
                notes.leading.push(format!(
                    "{text} Files without replicaof are merged into one server."
                ));
                notes.assume(text);
            }
        }
    }

    /// Returns the settings of every server that has a file or a container.
    pub fn servers(&self) -> impl Iterator<Item = &ImportedSettings> {
        self.primary
            .iter()
            .chain(&self.replicas)
            .chain(&self.cluster_members)
            .chain(&self.containers)
    }

    /// Returns the input that would show the setting `name`, if its value is only a guess.
    pub fn missing_source(&self, name: &str) -> Option<&'static str> {
        let shows = |settings: &ImportedSettings| settings.config.contains_key(&setting_name(name));
        if is_sentinel_setting(name) {
            let mut sentinels = self.service.sentinels.iter();
            let is_read = sentinels.any(|sentinel| sentinel.has_file || shows(&sentinel.settings));
            return (!is_read).then_some("sentinel.conf");
        }
        let is_read = self.has_server_file || self.servers().chain(&self.observed).any(shows);
        (is_modelled(name) && !is_read).then_some(self.settings_input())
    }

    /// Returns the input that shows the settings of the servers.
    pub(crate) fn settings_input(&self) -> &'static str {
        self.platform
            .map_or("valkey.conf or the output of CONFIG GET *", |platform| {
                PlatformProfile::of(platform).settings_input
            })
    }

    /// Returns whether the servers were only asked, so that no input shows their users.
    pub fn hides_acl_rules(&self) -> bool {
        self.platform.is_none()
            && self.servers().any(|server| server.is_observed)
            && !self
                .servers()
                .any(|server| server.has_server_config("user"))
    }

    /// Returns whether a reply shows a replica that is connected.
    pub(crate) fn shows_replication(&self) -> bool {
        let mut replicas = self.server_infos.iter().flat_map(|info| info.list("slave"));
        replicas.next().is_some() || !self.service.replica_settings.is_empty()
    }

    /// Returns the number of the primary's replicas, if a reply shows it.
    pub(crate) fn observed_replicas(&self) -> Option<usize> {
        let primaries = self.server_infos.iter().filter(|info| info.is_primary());
        let connected = primaries
            .filter_map(|info| info.number("connected_slaves"))
            .max();
        connected
            .map(|count| count as usize)
            .or(self.service.replica_count)
    }

    /// Returns the mode that the inputs show, or else the one that the options ask for.
    pub(crate) fn mode(
        &self,
        options: &ImportOptions,
        notes: &mut ImportNotes,
    ) -> Result<DeploymentMode, String> {
        // `valkey-cli --cluster create` shows a cluster even if the servers' settings are hidden.
        let is_created = self.cluster_creation.is_some()
            && !self.has_sentinels
            && self.containers.iter().any(ImportedSettings::is_uncertain);
        let is_cluster = is_created
            || !self.cluster_nodes.is_empty()
            || self.servers().any(ImportedSettings::is_cluster)
            || self.server_infos.iter().any(InfoOutput::is_cluster);
        let shown_mode = match (is_cluster, self.has_sentinels) {
            // Manifests can hold both kinds of deployment, and `--mode` then selects one.
            (true, true) if options.mode.is_some() && !self.containers.is_empty() => None,
            (true, true) => {
                let fix = if self.containers.is_empty() {
                    "expected the files of one deployment"
                } else {
                    "choose one with --mode"
                };
                return Err(format!(
                    "the files describe both a cluster and Sentinels: {fix}"
                ));
            }
            (true, false) => Some(DeploymentMode::Cluster),
            (false, true) => Some(DeploymentMode::Sentinel),
            (false, false) => None,
        };

        if let (Some(shown_mode), Some(asked)) = (shown_mode, options.mode)
            && shown_mode != asked
        {
            return Err(format!(
                "--mode {asked}: the files describe a {shown_mode} deployment: remove the option"
            ));
        }

        // A standalone client says nothing about the mode.
        let client = options.client.as_deref().and_then(preset);
        let client_mode = client
            .map(DeploymentMode::of_preset)
            .filter(|mode| *mode != DeploymentMode::Standalone);
        if let Some(mode) = shown_mode.or(options.mode).or(client_mode) {
            return match self.platform {
                Some(platform) if mode == DeploymentMode::Sentinel => Err(format!(
                    "--client: {} has no Sentinels: expected a client of one endpoint or a cluster",
                    PlatformProfile::of(platform).title
                )),
                Some(_) | None => Ok(mode),
            };
        }

        if self.platform.is_some() {
            notes.assume("The service has one endpoint, and is no cluster (--mode).");
            return Ok(DeploymentMode::Standalone);
        }
        let (mode, assumption) = if notes.inputs.is_empty() {
            let text = "No file was given, so this is a starter with Sentinels and default \
                        settings (--mode). The file name - reads standard input.";
            (DeploymentMode::Sentinel, text)
        } else {
            let text = "There is no Sentinel and no cluster, so nothing replaces a failed primary \
                        (--mode).";
            (DeploymentMode::Standalone, text)
        };
        notes.assume(assumption);
        Ok(mode)
    }
}

/// Gives each of the `servers` that only a reply describes its next start, from a file with its port.
fn give_files_to_replies(servers: &mut [ImportedSettings]) {
    let (mut files, replies): (Vec<_>, Vec<_>) = servers
        .iter_mut()
        .map(|server| (server, 0))
        .partition(|(server, _)| server.declared.is_some());

    for (reply, _) in replies.into_iter().filter(|(server, _)| server.is_observed) {
        // The best file announces this server, is the least used, and agrees with it the most.
        let candidates = files
            .iter_mut()
            .filter(|(file, _)| file.port() == reply.port());
        let best = candidates.min_by_key(|(file, uses)| {
            let is_of_other = file
                .own_name()
                .is_some_and(|name| Some(name) != reply.own_name());
            let values = file.config.iter();
            let equal = values.filter(|(name, value)| reply.config.get(*name) == Some(value));
            (is_of_other, *uses, Reverse(equal.count()))
        });
        if let Some((file, uses)) = best {
            *uses += 1;
            reply.declared.clone_from(&file.declared);
            reply.role_source = file.role_source;
        }
    }
}
