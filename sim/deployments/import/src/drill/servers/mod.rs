//! Writes the nodes and the Sentinels of the scenario, each with its own settings.

mod addresses;
mod connectivity;
mod differences;
mod facts;
mod hidden_access;
mod lookups;
mod machines;
mod next_start;
mod position;
mod proxy;
mod references;
mod resolution;
mod restarts;
mod roles;
mod sections;
mod services;
mod successors;
mod traits;

use std::collections::BTreeMap;

use rebound_sim::scenario::{DEFAULT_SAVE_POINTS, RestartRole};
use rebound_trial::catalogue::StoppedProcesses;

use crate::concern::ImportWarning;
use crate::defect::FactOrigin;
use crate::deployment::ImportedDeployment;
use crate::deployment::sentinel::ImportedSentinel;
use crate::deployment::settings::ImportedSettings;
use crate::deployment::topology::{self, ImportedNode};
use crate::drill::versions;
use crate::files::InfoOutput;
use crate::notes::ImportNotes;
use crate::options::{DeploymentMode, FailoverKind, HostPlacement, ImportOptions};
use crate::process::{ContainerFacts, UpdateStrategy};
use crate::variation::{AssumedSubject, Variation};
pub use addresses::REINTRODUCE_NODES;
pub use facts::{ServerFact, ServerFacts};
pub(crate) use sections::ServerSections;
use sections::{
    ClusterSection, DnsSection, NodeEntry, SentinelEntry, SentinelSection, take_shared_settings,
};
pub use traits::ServerTraits;

/// The zones over which `zone-loss` spreads the processes. The first one fails.
pub(crate) const ZONES: [&str; 3] = ["a", "b", "c"];

/// The processes of the scenario.
pub(crate) struct DrillServers {
    nodes: Vec<ImportedNode>,
    sentinels: Vec<ImportedSentinel>,
    /// The known addresses of running Sentinels, in no particular order.
    sentinel_addresses: Vec<String>,
    /// The roles that no failover changes for good, by the name of the node.
    restart_roles: BTreeMap<String, RestartRole>,
    mode: DeploymentMode,
    /// The value of `--placement`.
    placement: Option<HostPlacement>,
    /// True if the clients write through a Service that stays with the first primary.
    pub has_pinned_service: bool,
    /// The server that the drill's fault strikes, once the nodes are arranged.
    pub primary: ServerTraits,
    /// The settings that make a server unfit to take over, once the nodes are arranged.
    pub unfit_successors: Vec<ImportWarning>,
}

impl DrillServers {
    /// Completes the processes that `deployment` describes.
    pub(crate) fn new(
        deployment: &ImportedDeployment,
        mode: DeploymentMode,
        options: &ImportOptions,
        notes: &mut ImportNotes,
    ) -> Result<DrillServers, String> {
        let nodes = topology::nodes(deployment, mode, options.replicas.map(usize::from), notes)?;
        let mut servers = DrillServers {
            nodes,
            sentinels: Vec::new(),
            sentinel_addresses: deployment.service.sentinel_addresses.clone(),
            restart_roles: BTreeMap::new(),
            mode,
            placement: options.placement,
            has_pinned_service: false,
            primary: ServerTraits::default(),
            unfit_successors: Vec::new(),
        };
        servers.has_pinned_service = servers.check_pinned_service(deployment, notes);

        let lacks_server_settings = deployment.servers().next().is_none();
        if lacks_server_settings
            && deployment.server_infos.is_empty()
            && let Some(pod) = deployment.pods.first()
        {
            notes.unknown(format!(
                "{}: the files have Sentinels, but not their servers. Pass the servers' files as \
                 well.",
                pod.containers[0].place
            ));
        }
        if lacks_server_settings && !notes.inputs.is_empty() {
            notes.assume(format!(
                "Settings that the files do not show have their defaults. Pass {} for yours.",
                deployment.settings_input()
            ));
        }

        // A saved scenario spells out its save points.
        for node in servers
            .nodes
            .iter_mut()
            .filter(|node| !node.settings.config.contains_key("save"))
        {
            node.settings
                .config
                .insert("save".to_owned(), DEFAULT_SAVE_POINTS.into());
            if !options.overrides_key("save") {
                notes.assume(format!(
                    "A server without `save` has the default save points, \
                     {DEFAULT_SAVE_POINTS}."
                ));
            }
        }

        if mode == DeploymentMode::Sentinel {
            servers.sentinels = all_sentinels(deployment, options, notes);
        }

        // Real servers check logins, so the drill needs the accounts that the inputs cannot show.
        servers.add_hidden_logins(deployment, notes);
        let assumes_users = servers.hides_all_users(deployment);
        servers.add_hidden_accounts(deployment, notes);
        servers.add_hidden_passwords(deployment, notes);
        if assumes_users && !options.has_scripts {
            servers.log_in_as_default_user(deployment);
        }

        servers.check_references(deployment, notes);
        Ok(servers)
    }

    fn settings(&self) -> impl Iterator<Item = &ImportedSettings> {
        self.nodes
            .iter()
            .map(|node| &node.settings)
            .chain(self.sentinels.iter().map(|sentinel| &sentinel.settings))
    }

    /// Returns each process with its name in the scenario.
    fn named(&self) -> impl Iterator<Item = (String, &ImportedSettings)> {
        let nodes = self.nodes.iter().map(|node| node.name.clone());
        let sentinels = (0..self.sentinels.len()).map(|index| format!("sentinel/{index}"));
        nodes.chain(sentinels).zip(self.settings())
    }

    /// Returns the source of the settings of the process with this name in the scenario.
    pub(crate) fn origin_of(&self, process: &str) -> Option<FactOrigin> {
        let (name, settings) = self.named().find(|(name, _)| name == process)?;

        if let Some(facts) = &settings.container {
            Some(FactOrigin::Read(facts.place.to_string()))
        } else if settings.is_assumed {
            Some(FactOrigin::Assumed(name))
        } else if settings.place.file.is_empty() {
            None
        } else {
            Some(FactOrigin::Read(settings.place.file.to_string()))
        }
    }

    /// Returns the container of each process that has one, with the process's name.
    pub(crate) fn containers(&self) -> Vec<(String, ContainerFacts)> {
        self.named()
            .filter_map(|(name, settings)| Some((name, settings.container.clone()?)))
            .collect()
    }

    /// Returns the name of each node that has a Sentinel in its pod or container, and that Sentinel's.
    pub(crate) fn sidecar_sentinels(&self) -> Vec<(String, String)> {
        let machines = self.shared_machines();
        let mut placed = self
            .named()
            .zip(&machines)
            .map(|((name, settings), machine)| {
                Some((
                    name,
                    &machine.as_ref().and(settings.container.as_ref())?.host,
                ))
            });
        let nodes: Vec<_> = placed.by_ref().take(self.nodes.len()).flatten().collect();
        placed
            .flatten()
            .filter_map(|(sentinel, pod)| {
                Some((
                    nodes.iter().find(|(_, own)| *own == pod)?.0.clone(),
                    sentinel,
                ))
            })
            .collect()
    }

    /// Returns the Sentinels of workloads without servers. An update of the manifests replaces them too.
    pub(crate) fn rolled_sentinels(&self) -> Vec<String> {
        let rolls = |facts: &ContainerFacts| {
            let mut servers = self.nodes.iter().flat_map(|node| &node.settings.container);
            facts.update != UpdateStrategy::Manual
                && servers.all(|server| server.workload != facts.workload)
        };
        let containers = self.containers().into_iter();
        containers
            .filter(|(_, facts)| rolls(facts))
            .map(|(name, _)| name)
            .collect()
    }

    /// Returns the sections of a scenario that describe the processes in `drill`.
    pub(crate) fn sections(
        &self,
        deployment: &ImportedDeployment,
        drill: FailoverKind,
        options: &ImportOptions,
        notes: &mut ImportNotes,
    ) -> Result<ServerSections, String> {
        // A version from `--from` or `INFO` replaces those of the images.
        let stated = versions::stated(deployment, options, notes)?;
        let version_of = |settings, notes: &mut ImportNotes| {
            if stated.is_some() {
                Ok(stated.clone())
            } else {
                versions::of_image(settings, notes)
            }
        };
        let version = match version_of(&self.nodes[0].settings, notes)? {
            Some(version) => version,
            None => versions::assumed(drill, notes)?,
        };

        self.check_unnamed_volumes(notes);

        let mut entries = Vec::new();
        for node in &self.nodes {
            let mut entry = node_entry(node);
            entry.restarts_as = self.restart_roles.get(&node.name).cloned();

            // A node has a `version` only if its `INFO` or its image differs from the first node.
            let info = deployment
                .server_infos
                .iter()
                .find(|info| options.from.is_none() && info.server() == Some(&node.name));
            let shown = info.and_then(|info| versions::modelled(&info.version()?, notes).ok());
            let configured = version_of(&node.settings, notes)?;
            if let Some(node_version) = shown.or(configured)
                && node_version != version
            {
                entry.version = Some(node_version);
            }

            if restarts::loses_data(node, drill, notes) {
                let mut containers = node.settings.container.iter();
                let keeps_identity = containers.any(|facts| facts.keeps_only_identity);
                let persistence = if keeps_identity { "none" } else { "no-volume" };
                entry
                    .config
                    .insert("persistence".to_owned(), persistence.into());
                // This is the first node, the primary that the drill's fault strikes.
                if entries.is_empty() && !keeps_identity {
                    self.check_membership(drill, notes);
                }
            }
            entries.push(entry);
        }

        if drill.stops() == StoppedProcesses::Zone && !self.has_one_host() {
            self.assign_zones(&mut entries);
            self.check_reported_zones(notes);
            self.check_sentinel_zones(notes);
            notes.assume(
                "The servers and Sentinels are spread over three zones in turn. Edit \
                their \"zone\" for your layout.",
            );
        }

        let mut sections = ServerSections {
            version: version.clone(),
            config: take_shared_settings(&mut entries, |entry| &mut entry.config),
            server_config: take_shared_settings(&mut entries, |entry| &mut entry.server_config),
            nodes: entries,
            ..ServerSections::default()
        };

        if self.mode == DeploymentMode::Cluster {
            sections.cluster = Some(self.cluster_section(notes));
        }

        if let Some(first) = self.sentinels.first() {
            let shown = deployment
                .sentinel_infos
                .iter()
                .find_map(InfoOutput::version)
                .and_then(|version| versions::modelled(&version, notes).ok());
            let configured = version_of(&first.settings, notes)?;
            let behaviour = shown.or(configured).unwrap_or(version);

            let sentinel =
                self.sentinel_section(&deployment.service.name, &behaviour, drill, notes);
            if sentinel.uses_hostnames() {
                sections.dns = Some(DnsSection {
                    hostnames: true,
                    ..DnsSection::default()
                });
            }
            sections.sentinel = Some(sentinel);
        }
        Ok(sections)
    }

    fn cluster_section(&self, notes: &mut ImportNotes) -> ClusterSection {
        let mut networks = self.settings().map(|settings| &settings.network);
        let announce_ip = networks.all(|network| network.get("cluster-announce-ip").is_some());
        let uncovered = topology::leaves_slots_uncovered(&self.nodes);
        if uncovered {
            notes.assume("Some slots have no owner, as in CLUSTER NODES.");
        }
        ClusterSection {
            announce_ip,
            uncovered,
        }
    }

    /// The drill's zones hold a third of each shard, and a third of the primaries.
    fn check_reported_zones(&self, notes: &mut ImportNotes) {
        let zone =
            |node: &ImportedNode| Some(node.settings.network.get("availability-zone")?.value());
        // Each primary is followed by its replicas.
        let shards: Vec<&[ImportedNode]> = self
            .nodes
            .chunk_by(|_, next| next.replica_of.is_some())
            .collect();

        let is_exposed = |shard: &&[ImportedNode]| {
            let is_beside =
                |node: &ImportedNode| zone(node).is_some() && zone(node) == zone(&shard[0]);
            let members = shard.iter().filter(|node| is_beside(node)).count();
            let primaries = shards.iter().filter(|other| is_beside(&other[0])).count();
            members > shard.len().div_ceil(ZONES.len())
                || primaries > shards.len().div_ceil(ZONES.len())
        };
        if shards.iter().any(is_exposed) {
            notes.unknown("availability-zone shows more nodes of a shard, or more primaries, in one zone than the \
                 drill has. Spread them, or edit each \"zone\" in its scenario.");
        }
    }

    /// Puts the primaries in the zones in turn, and their replicas in the following ones.
    fn assign_zones(&self, entries: &mut [NodeEntry]) {
        let shards = self.nodes.chunk_by(|_, next| next.replica_of.is_some());
        let zones = shards
            .enumerate()
            .flat_map(|(index, shard)| ZONES.iter().cycle().skip(index).take(shard.len()));
        for (entry, zone) in entries.iter_mut().zip(zones) {
            entry.location.zone = Some(zone);
        }
    }

    fn sentinel_section(
        &self,
        service: &str,
        behaviour: &str,
        drill: FailoverKind,
        notes: &mut ImportNotes,
    ) -> SentinelSection {
        let count = self.sentinels.len();
        let majority = count as u64 / 2 + 1;
        let restarted = self.restarted(drill);

        let mut instances = Vec::new();
        for (sentinel, zone) in self.sentinels.iter().zip(ZONES.iter().cycle()) {
            let mut entry = SentinelEntry {
                config: sentinel.settings.config.clone(),
                server_config: sentinel.settings.server_config.clone(),
                ..SentinelEntry::default()
            };
            let quorum = sentinel.quorum().unwrap_or(majority);
            entry.config.insert("quorum".to_owned(), quorum.into());

            if restarted[self.nodes.len() + instances.len()]
                && restarts::loses_identity(&sentinel.settings, drill, count, notes)
            {
                entry.volume = Some(false);
            }
            if drill.stops() == StoppedProcesses::Zone {
                entry.location.zone = Some(zone);
            }
            instances.push(entry);
        }

        if drill.is_rolling()
            && self.sidecar_sentinels().is_empty()
            && self.rolled_sentinels().is_empty()
        {
            notes.assume("The Sentinels keep running, and keep their version.");
        }

        // A behaviour has the form `VERSION+REMEDY`, and a Sentinel takes only the version.
        let (version, _remedies) = behaviour.split_once('+').unwrap_or((behaviour, ""));
        SentinelSection {
            count,
            version: version.to_owned(),
            service: service.to_owned(),
            shared: SentinelEntry::take_shared(&mut instances),
            instances,
        }
    }
}

/// The bound of the Sentinels that are created. A scenario refuses far fewer, with a message.
const MAX_SENTINELS: usize = 1_000;

/// Returns the number of Sentinels if no input states it, and `known` of them have a file or a reply.
fn assume_sentinel_count(known: usize, quorum: Option<u64>, notes: &mut ImportNotes) -> usize {
    // A single file may be the template for all. The quorum is then taken to be a majority.
    let quorum = quorum.map_or(1, |quorum| quorum.min(MAX_SENTINELS as u64) as usize);
    let count = if known > 1 {
        known
    } else {
        (2 * quorum - 1).max(3)
    };

    notes.assume_within(
        AssumedSubject::Sentinels,
        [Variation::set("sentinel:count=2")],
        format!("There are {count} Sentinels (--set sentinel:count=N)."),
    );
    if count > known.max(3) {
        notes.add_warning(
            ImportWarning::new(format!(
                "A quorum of {quorum} never fails over with fewer than {quorum} running \
         Sentinels. The drill assumes {count}. Pass your number with --set \
         sentinel:count=N."
            ))
            .with_figures([quorum as u64, count as u64]),
        );
    }
    count
}

/// Returns the known Sentinels, and copies of the first for the others.
fn all_sentinels(
    deployment: &ImportedDeployment,
    options: &ImportOptions,
    notes: &mut ImportNotes,
) -> Vec<ImportedSentinel> {
    let service = &deployment.service;
    let mut sentinels = service.sentinels.clone();
    let first = sentinels.first().cloned().unwrap_or_default();

    let stated = options
        .override_value("sentinel:count")
        .and_then(|text| text.parse().ok());
    let reported = service
        .sentinel_count
        .map(|count| count.max(sentinels.len()));
    let count = stated
        .or(reported)
        .unwrap_or_else(|| assume_sentinel_count(sentinels.len(), first.quorum(), notes));

    if (2..count).contains(&sentinels.len()) {
        notes.assume(format!(
            "The Sentinels without a file have the settings of {}.",
            first.settings.place.file
        ));
    }
    sentinels.resize(count.clamp(1, MAX_SENTINELS), first);
    if options.has_scripts {
        align_with_dns_names(&mut sentinels);
    }
    sentinels
}

/// Moves a container named `sentinel-N` to index N, to which that name always leads in a run.
fn align_with_dns_names(sentinels: &mut [ImportedSentinel]) {
    for index in 0..sentinels.len() {
        let name = format!("sentinel-{index}");
        let has_name = |facts: &ContainerFacts| facts.host == name || facts.aliases.contains(&name);
        let owner = sentinels
            .iter()
            .position(|sentinel| sentinel.settings.container.as_ref().is_some_and(has_name));
        sentinels.swap(index, owner.unwrap_or(index));
    }
}

fn node_entry(node: &ImportedNode) -> NodeEntry {
    let format_range = |(first, last): &(u16, u16)| format!("{first}-{last}");
    let slots = node.slots.as_ref();

    NodeEntry {
        name: node.name.clone(),
        replica_of: node.replica_of.clone(),
        slots: slots.map(|ranges| ranges.iter().map(format_range).collect()),
        config: node.settings.config.clone(),
        server_config: node.settings.server_config.clone(),
        ..NodeEntry::default()
    }
}
