//! The configuration of one server or Sentinel, whichever format it came from.

use std::collections::BTreeMap;

pub use rebound_formats::script_folder::VolumeLifetime;
pub use rebound_trial::site::RestartPolicy;

use crate::directive::ConfigDirective;
use crate::options::HostPlacement;
use crate::report::SettingSource;
use crate::source::{InputLine, InputPlace};

/// The directives with which a process starts, with included files in their places.
#[derive(Clone, Default)]
pub struct ProcessConfig {
    pub place: InputPlace,
    pub is_sentinel: bool,
    /// Whether the source is a server's reply, which does not show ACL users.
    pub is_reply: bool,
    pub directives: Vec<ConfigDirective>,
    /// The directives of a server's next start, if the inputs show all of them. No reply changes these.
    pub next_start: Option<Vec<ConfigDirective>>,
    pub container: Option<ContainerFacts>,
}

/// The facts that a manifest gives about a process, besides its settings.
#[derive(Clone, Default)]
pub struct ContainerFacts {
    pub place: InputPlace,
    /// The name of the pod, or of the Compose service.
    pub host: String,
    /// The name of the container in its pod, or of the Compose service.
    pub container: String,
    /// Its position among the servers and Sentinels of that container.
    pub process_index: usize,
    /// The first word of its command line, unless the image hides that.
    pub program: Option<InputLine>,
    /// Whether the container keeps running without it.
    pub is_background: bool,
    /// The Service below whose name that of the pod resolves.
    pub subdomain: Option<String>,
    pub namespace: Option<String>,
    /// Further names and addresses that lead to it.
    pub aliases: Vec<String>,
    /// The definition of each of those that is a Service.
    pub service_places: Vec<(String, InputPlace)>,
    /// Whether those are Kubernetes Services, which can forward to another port.
    pub is_pod: bool,
    /// `host`, or the Compose service whose network namespace it joins.
    pub shared_network: Option<String>,
    /// The names that `links` and `extra_hosts` define for it.
    pub extra_hosts: Vec<String>,
    /// Each service of `links`, with the alias by which this container knows it.
    pub links: Vec<(String, String)>,
    /// The name of the StatefulSet, Deployment or Compose service.
    pub workload: String,
    /// The product and the image's tag, such as `valkey:8.1`.
    pub version: Option<String>,
    /// The shortest lifetime of the files with its data and its identity.
    pub storage: VolumeLifetime,
    /// Whether its `nodes.conf` outlasts the pod, although its data does not.
    pub keeps_only_identity: bool,
    /// Whether it is a pod whose data is in a directory of whichever host runs it.
    pub has_host_volume: bool,
    /// A file with its state that a script removes or overwrites before a second start.
    pub erased_file: Option<String>,
    /// Whether that is persistent only for as long as its Compose container exists.
    pub has_unnamed_volume: bool,
    /// Whether it is a pod without any persistent mount, whichever directory its data is in.
    pub lacks_any_volume: bool,
    /// A claim of its StatefulSet that no container mounts.
    pub unmounted_claim: Option<String>,
    /// The seconds from SIGTERM until SIGKILL.
    pub grace: u64,
    pub sigterm: SigtermReceiver,
    /// The bytes at which the kernel kills a process of the container.
    pub memory_limit: Option<u64>,
    pub restart: RestartPolicy,
    /// The placement that the manifest prescribes.
    pub placement: Option<HostPlacement>,
    /// The labels of its pod.
    pub labels: BTreeMap<String, String>,
    /// The pods with which its own must not share a host.
    pub avoided: Vec<PodSelector>,
    pub readiness: PodReadiness,
    pub update: UpdateStrategy,
    /// Whether it starts only once the pod with the previous ordinal is ready.
    pub starts_in_order: bool,
    /// Whether it is in a native sidecar, which the kubelet stops after the other containers.
    pub stops_last: bool,
    pub second_start: SecondStart,
    /// The place of a hook that runs before it gets SIGTERM.
    pub pre_stop_hook: Option<InputPlace>,
    /// The path of its configuration file in the container.
    pub config_file: Option<String>,
    /// The path of its data directory there.
    pub directory: String,
    /// The origins of the files with its state that other containers can mount too.
    pub shared_files: Vec<String>,
    /// Whether it starts without the state that it has saved in its file.
    pub has_fresh_config: bool,
    /// Whether that is also so at its second start.
    pub resets_config: bool,
    /// Whether its script writes the pod's address into its own line of `nodes.conf`.
    pub updates_own_address: bool,
    /// Whether its image writes the current addresses of all nodes into that file.
    pub updates_peer_addresses: bool,
    /// The addresses of the nodes that its image joins into a cluster.
    pub created_members: Vec<String>,
    /// Whether its settings are a guess, which an unknown reports.
    pub is_uncertain: bool,
    /// Whether that is because of a script, so that no configuration file settles it.
    pub has_script_doubt: bool,
    /// The unknown to report unless another input supplies the configuration file.
    pub missing_file: Option<InputLine>,
}

/// The requirements of a Kubernetes label selector, all of which a pod must meet.
pub type PodSelector = Vec<LabelRequirement>;

/// A condition on one label of a pod.
#[derive(Clone)]
pub struct LabelRequirement {
    pub key: String,
    /// The values that count. If there are none, any value does.
    pub values: Vec<String>,
    pub is_negated: bool,
}

/// The way in which the pods of a workload are replaced.
#[derive(Copy, Clone, Default, PartialEq, Eq)]
pub enum UpdateStrategy {
    /// No controller does it, so an operator chooses the order.
    #[default]
    Manual,
    /// One pod at a time, by descending ordinal.
    Rolling,
    /// All pods stop before any starts.
    Recreate,
}

impl ContainerFacts {
    /// Returns whether `address`, which may have a domain and a port, names this container alone.
    pub(crate) fn has_address(&self, address: &str) -> bool {
        // The aliases of a pod are Services, which can lead to other pods too.
        let aliases = if self.is_pod { &[] } else { &self.aliases[..] };
        let mut rests = aliases
            .iter()
            .chain([&self.host])
            .filter_map(|name| address.strip_prefix(name));
        rests.any(|rest| rest.is_empty() || rest.starts_with(['.', ':']))
    }

    /// Returns a name that is equal for containers with the same loopback interface.
    pub(crate) fn network_namespace(&self) -> &str {
        self.shared_network.as_ref().unwrap_or(&self.host)
    }
}

/// The conditions under which a rollout proceeds to the next pod. Times are in seconds.
#[derive(Clone, Default)]
pub struct PodReadiness {
    pub state: ReadinessState,
    /// The longest initial delay of a probe.
    pub delay: u16,
    /// The longest period of a probe.
    pub period: u16,
    /// The time for the further successes that `successThreshold` requires.
    pub confirmation: u16,
    /// `minReadySeconds`
    pub min_ready: u16,
    /// The place of a probe that is not understood.
    pub opaque_probe: Option<InputPlace>,
    /// The place of a probe that looks for a replica's link, and has no case for a primary.
    pub replica_probe: Option<InputPlace>,
    /// The ports of `tcpSocket` probes.
    pub ports: Vec<u16>,
    /// The time after which each liveness or startup command, if it fails, restarts the container.
    pub deadlines: Vec<(&'static str, u16)>,
}

/// The state of a server that a probe requires, from the weakest to the strongest.
#[derive(Copy, Clone, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum ReadinessState {
    #[default]
    Listening,
    Loaded,
    ClusterHealthy,
    InSync,
}

/// The effect of SIGTERM, which only a container's first process gets.
#[derive(Copy, Clone, Default, PartialEq, Eq)]
pub enum SigtermReceiver {
    #[default]
    Server,
    /// A shell handles it.
    Trap,
    /// A shell ignores it, so the server is killed after the grace period.
    Nobody,
}

/// The result of a start script that finds the files of an earlier start.
#[derive(Copy, Clone, Default, PartialEq, Eq)]
pub enum SecondStart {
    #[default]
    Same,
    Differs,
    Exits,
    /// Only replies show the result of the first start.
    Unknown,
}

impl ProcessConfig {
    /// Describes the process that reads a file with these directives.
    pub(crate) fn of_file(place: &InputPlace, directives: Vec<ConfigDirective>) -> ProcessConfig {
        ProcessConfig {
            place: place.clone(),
            is_sentinel: directives
                .iter()
                .any(|directive| directive.name == "sentinel"),
            directives,
            ..ProcessConfig::default()
        }
    }

    /// Describes the process that has replied with these settings.
    pub(crate) fn of_reply(place: &InputPlace, directives: Vec<ConfigDirective>) -> ProcessConfig {
        ProcessConfig {
            is_reply: true,
            ..ProcessConfig::of_file(place, directives)
        }
    }

    /// Returns the place from which a restart takes the setting `name`, or its default. It is `None`
    /// if the inputs do not show what a restart does.
    pub(crate) fn source_of(&self, name: &str) -> Option<SettingSource> {
        let Some(facts) = &self.container else {
            return (!self.is_reply).then_some(SettingSource::WritableFile);
        };
        if facts.is_uncertain || facts.second_start != SecondStart::Same {
            return None;
        }

        // An argument overrides the value that the process has saved in its file.
        let is_argument = |directive: &ConfigDirective| {
            directive.is(name) && directive.source == Some(SettingSource::Argument)
        };
        Some(
            if facts.config_file.is_none() || self.directives.iter().any(is_argument) {
                SettingSource::Argument
            } else if facts.resets_config {
                SettingSource::ReadOnlyFile
            } else {
                SettingSource::WritableFile
            },
        )
    }

    /// Returns the value of the setting `name`, unless it is empty.
    pub(crate) fn value(&self, name: &str) -> Option<String> {
        self.directives
            .iter()
            .rfind(|directive| directive.is(name))
            .map(ConfigDirective::value)
            .filter(|value| !value.is_empty())
    }

    /// Returns whether its settings are a guess.
    pub(crate) fn is_uncertain(&self) -> bool {
        self.container.iter().any(|facts| facts.is_uncertain)
    }

    /// Returns whether a directive sets `name`.
    pub fn sets(&self, name: &str) -> bool {
        self.directives.iter().any(|directive| directive.is(name))
    }
}
