//! Writes the nodes and the Sentinels of the scenario, each with its own settings.

mod addresses;
mod connectivity;
mod hidden_access;
mod lookups;
mod machines;
mod position;
mod proxy;
mod restarts;

use serde_json::{Map, Value, json};

use crate::deployment::ImportedDeployment;
use crate::deployment::sentinel::ImportedSentinel;
use crate::deployment::settings::ImportedSettings;
use crate::deployment::topology::{self, ImportedNode};
use crate::drill::versions;
use crate::files::InfoOutput;
use crate::files::containers::DEFAULT_GRACE;
use crate::notes::ImportNotes;
use crate::options::{DeploymentMode, FailoverKind, HostPlacement, ImportOptions};
use crate::process::{ContainerFacts, SigtermReceiver, UpdateStrategy};
use crate::variation::Variation;

/// The save points of a server whose file has none (`initServerConfig`, 9.1.2, server.c:2342).
const DEFAULT_SAVE_POINTS: &str = "3600 1 300 100 60 10000";
/// The zones over which `zone-loss` spreads the processes. The first one fails.
pub const ZONES: [&str; 3] = ["a", "b", "c"];

/// The processes of the scenario.
pub struct DrillServers {
    nodes: Vec<ImportedNode>,
    sentinels: Vec<ImportedSentinel>,
    /// The known addresses of running Sentinels, in no particular order.
    sentinel_addresses: Vec<String>,
    mode: DeploymentMode,
    /// The value of `--placement`.
    placement: Option<HostPlacement>,
}

impl DrillServers {
    /// Completes the processes that `deployment` describes.
    pub fn new(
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
            mode,
            placement: options.placement,
        };
        if let Some(pod) = deployment
            .pods
            .first()
            .filter(|_| deployment.servers().next().is_none() && deployment.server_infos.is_empty())
        {
            notes.unknown(format!(
                "{}: the files have Sentinels, but not their servers. Pass the servers' files as \
                 well.",
                pod.containers[0].place
            ));
        }
        if deployment.servers().next().is_none() && !notes.inputs.is_empty() {
            notes.assume(format!(
                "Settings that the files do not show have their defaults. Pass {} for yours.",
                deployment.settings_input()
            ));
        }
        for node in servers
            .nodes
            .iter_mut()
            .filter(|it| !it.settings.config.contains_key("save"))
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
        servers.add_hidden_logins(deployment, notes);
        let assumes_users = servers.hides_all_users(deployment);
        servers.add_hidden_accounts(deployment, notes);
        servers.add_hidden_passwords(deployment, notes);
        if assumes_users && !options.has_scripts {
            servers.log_in_as_default_user(deployment);
        }
        Ok(servers)
    }

    fn settings(&self) -> impl Iterator<Item = &ImportedSettings> {
        self.nodes
            .iter()
            .map(|it| &it.settings)
            .chain(self.sentinels.iter().map(|it| &it.settings))
    }

    /// Returns each process with its name in the scenario.
    fn named(&self) -> impl Iterator<Item = (String, &ImportedSettings)> {
        let nodes = self.nodes.iter().map(|node| node.name.clone());
        let sentinels = (0..self.sentinels.len()).map(|index| format!("sentinel/{index}"));
        nodes.chain(sentinels).zip(self.settings())
    }

    /// Returns the container of each process that has one, with the process's name.
    pub fn containers(&self) -> Vec<(String, ContainerFacts)> {
        self.named()
            .filter_map(|(name, settings)| Some((name, settings.container.clone()?)))
            .collect()
    }

    /// Returns the name of each node that has a Sentinel in its pod or container, and that Sentinel's.
    pub fn sidecar_sentinels(&self) -> Vec<(String, String)> {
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
    pub fn rolled_sentinels(&self) -> Vec<String> {
        let rolls = |facts: &ContainerFacts| {
            let mut servers = self.nodes.iter().flat_map(|it| &it.settings.container);
            facts.update != UpdateStrategy::Manual
                && servers.all(|it| it.workload != facts.workload)
        };
        let containers = self.containers().into_iter();
        Vec::from_iter(containers.filter(|it| rolls(&it.1)).map(|it| it.0))
    }

    /// Returns the seconds that each node has for its shutdown.
    pub fn grace_periods(&self) -> Vec<u64> {
        let grace = |facts: &ContainerFacts| {
            if facts.sigterm == SigtermReceiver::Nobody && facts.pre_stop_hook.is_none() {
                0
            } else {
                facts.grace
            }
        };
        self.nodes
            .iter()
            .map(|node| {
                node.settings
                    .container
                    .as_ref()
                    .map_or(DEFAULT_GRACE, grace)
            })
            .collect()
    }

    /// Returns the fields of a scenario that describe the processes in `drill`.
    pub fn to_json(
        &self,
        deployment: &ImportedDeployment,
        drill: FailoverKind,
        options: &ImportOptions,
        notes: &mut ImportNotes,
    ) -> Result<Value, String> {
        let stated = versions::stated(deployment, options, notes)?;
        let version_of = |settings, notes: &mut ImportNotes| {
            if stated.is_some() {
                Ok(stated.clone())
            } else {
                versions::of_image(settings, notes)
            }
        };
        let version = version_of(&self.nodes[0].settings, notes)?
            .map_or_else(|| versions::assumed(drill, notes), Ok)?;
        let mut entries = Vec::new();
        for node in &self.nodes {
            let mut entry = node_entry(node);
            let info = deployment
                .server_infos
                .iter()
                .find(|info| options.from.is_none() && info.server() == Some(&node.name));
            let shown = info.and_then(|info| versions::modelled(&info.version()?, notes).ok());
            if let Some(own) = shown
                .or(version_of(&node.settings, notes)?)
                .filter(|it| *it != version)
            {
                entry["behaviour"] = own.into();
            }
            if restarts::loses_data(&node.settings, drill, notes) {
                entry["config"]["persistence"] = "no-volume".into();
                if entries.is_empty() {
                    self.check_membership(drill, notes);
                }
            }
            entries.push(entry);
        }
        let mut document = json!({"behaviour": version});
        for field in ["config", "server_config"] {
            hoist_shared(&mut document, &mut entries, field);
        }
        if drill == FailoverKind::ZoneLoss && !self.has_one_host() {
            self.assign_zones(&mut entries);
            self.check_reported_zones(notes);
            self.check_sentinel_zones(notes);
            notes.assume(
                "The servers and Sentinels are spread over three zones in turn. Edit \
                their \"zone\" for your layout.",
            );
        }
        document["nodes"] = entries.into();
        if self.mode == DeploymentMode::Cluster {
            document["cluster"] = json!({});
            if self
                .settings()
                .all(|settings| settings.network.get("cluster-announce-ip").is_some())
            {
                document["cluster"]["announce_ip"] = true.into();
            }
            if topology::leaves_slots_uncovered(&self.nodes) {
                document["cluster"]["uncovered"] = true.into();
                notes.assume("Some slots have no owner, as in CLUSTER NODES.");
            }
        }
        if let Some(first) = self.sentinels.first() {
            let own = deployment
                .sentinel_infos
                .iter()
                .find_map(InfoOutput::version);
            let own = own
                .and_then(|version| versions::modelled(&version, notes).ok())
                .or(version_of(&first.settings, notes)?)
                .unwrap_or(version);
            document["sentinel"] = self.sentinels_json(drill, notes);
            // A remedy is not part of a Sentinel's version.
            document["sentinel"]["version"] = json!(own.split('+').next());
            document["sentinel"]["service"] = json!(deployment.service.name);
            let shared = &document["sentinel"]["server_config"];
            if shared["sentinel announce-hostnames"] == "yes"
                && shared["sentinel resolve-hostnames"] == "yes"
            {
                document["dns"] = json!({"hostnames": true});
            }
        }
        Ok(document)
    }

    /// The drill's zones hold a third of each shard, and a third of the primaries.
    fn check_reported_zones(&self, notes: &mut ImportNotes) {
        let zone =
            |node: &ImportedNode| Some(node.settings.network.get("availability-zone")?.value());
        let shards = Vec::from_iter(self.nodes.chunk_by(|_, next| next.replica_of.is_some()));
        let is_exposed = |shard: &&[ImportedNode]| {
            let is_beside =
                |node: &ImportedNode| zone(node).is_some() && zone(node) == zone(&shard[0]);
            let primaries = shards.iter().filter(|it| is_beside(&it[0])).count();
            shard.iter().filter(|it| is_beside(it)).count() > shard.len().div_ceil(ZONES.len())
                || primaries > shards.len().div_ceil(ZONES.len())
        };
        if shards.iter().any(is_exposed) {
            notes.unknown("availability-zone shows more nodes of a shard, or more primaries, in one zone than the \
                 drill has. Spread them, or edit each \"zone\" in its scenario.");
        }
    }

    /// Puts the primaries in the zones in turn, and their replicas in the following ones.
    fn assign_zones(&self, entries: &mut [Value]) {
        let shards = self.nodes.chunk_by(|_, next| next.replica_of.is_some());
        let zones = shards
            .enumerate()
            .flat_map(|(index, shard)| ZONES.iter().cycle().skip(index).take(shard.len()));
        for (entry, zone) in entries.iter_mut().zip(zones) {
            entry["zone"] = json!(zone);
        }
    }

    fn sentinels_json(&self, drill: FailoverKind, notes: &mut ImportNotes) -> Value {
        let (count, restarted) = (self.sentinels.len(), self.restarted(drill));
        let mut entries = Vec::new();
        for (sentinel, zone) in self.sentinels.iter().zip(ZONES.iter().cycle()) {
            let mut entry = Value::Object(sentinel.settings.config.clone());
            entry["quorum"] = sentinel.quorum().unwrap_or(count as u64 / 2 + 1).into();
            entry["server_config"] = sentinel.settings.server_config.clone().into();
            if restarted[self.nodes.len() + entries.len()]
                && restarts::loses_identity(&sentinel.settings, drill, count, notes)
            {
                entry["volume"] = false.into();
            }
            if drill == FailoverKind::ZoneLoss {
                entry["zone"] = json!(zone);
            }
            entries.push(entry);
        }
        let mut section = json!({"count": count});
        hoist_shared(&mut section, &mut entries, "server_config");
        for (name, value) in take_shared(
            entries
                .iter_mut()
                .filter_map(Value::as_object_mut)
                .collect(),
        ) {
            section[name] = value;
        }
        if entries.iter().any(|it| *it != json!({})) {
            section["instances"] = entries.into();
        }
        if drill.is_rolling()
            && self.sidecar_sentinels().is_empty()
            && self.rolled_sentinels().is_empty()
        {
            notes.assume("The Sentinels keep running, and keep their version.");
        }
        section
    }
}

/// Returns the known Sentinels, and copies of the first for the others.
fn all_sentinels(
    deployment: &ImportedDeployment,
    options: &ImportOptions,
    notes: &mut ImportNotes,
) -> Vec<ImportedSentinel> {
    /// A scenario refuses far fewer, with a message.
    const MAX_COUNT: usize = 1_000;
    let service = &deployment.service;
    let mut sentinels = service.sentinels.clone();
    let first = sentinels.first().cloned().unwrap_or_default();
    let wanted = options
        .override_value("sentinel:count")
        .and_then(|it| it.parse().ok());
    let count = wanted
        .or(service.sentinel_count.map(|it| it.max(sentinels.len())))
        .unwrap_or_else(|| {
            let quorum = first
                .quorum()
                .map_or(1, |it| it.min(MAX_COUNT as u64) as usize);
            let count = if sentinels.len() > 1 {
                sentinels.len()
            } else {
                (2 * quorum - 1).max(3)
            };
            notes.assume_within(
                "the number of Sentinels",
                [Variation::set("sentinel:count=2")],
                format!("There are {count} Sentinels (--set sentinel:count=N)."),
            );
            if count > sentinels.len().max(3) {
                notes.warn(format!(
                    "A quorum of {quorum} never fails over with fewer than {quorum} running \
                     Sentinels. The drill assumes {count}. Pass your number with --set \
                     sentinel:count=N."
                ));
            }
            count
        });
    if (2..count).contains(&sentinels.len()) {
        notes.assume(format!(
            "The Sentinels without a file have the settings of {}.",
            first.settings.place.file
        ));
    }
    sentinels.resize(count.clamp(1, MAX_COUNT), first);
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

fn node_entry(node: &ImportedNode) -> Value {
    let mut entry = json!({"name": node.name, "config": node.settings.config, "server_config": node.settings.server_config});
    if let Some(primary) = &node.replica_of {
        entry["replica_of"] = json!(primary);
    }
    if let Some(slots) = &node.slots {
        let range = |(first, last): &(u16, u16)| format!("{first}-{last}");
        entry["slots"] = slots.iter().map(range).collect();
    }
    entry
}

/// Removes and returns the settings that are equal in all `sections`.
fn take_shared(sections: Vec<&mut Map<String, Value>>) -> Map<String, Value> {
    let mut shared = sections
        .first()
        .map(|it| Map::clone(it))
        .unwrap_or_default();
    // Only a single process can have a zone.
    shared.retain(|name, value| {
        name != "zone" && sections.iter().all(|it| it.get(name) == Some(value))
    });
    for section in sections {
        section.retain(|name, _| !shared.contains_key(name));
    }
    shared
}

/// Moves the settings that all `entries` have in `field` to that field of `parent`.
fn hoist_shared(parent: &mut Value, entries: &mut [Value], field: &str) {
    parent[field] = take_shared(
        entries
            .iter_mut()
            .filter_map(|it| it[field].as_object_mut())
            .collect(),
    )
    .into();
    for section in entries
        .iter_mut()
        .chain([parent])
        .filter_map(Value::as_object_mut)
    {
        section.retain(|name, value| name != field || *value != json!({}));
    }
}
