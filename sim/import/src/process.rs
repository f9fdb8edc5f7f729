//! The configuration of one server or Sentinel, whichever format it came from.

use crate::directive::ConfigDirective;
use crate::source::InputPlace;

/// The directives with which a process starts, with included files in their places.
#[derive(Clone, Default)]
pub struct ProcessConfig {
    pub place: InputPlace,
    pub is_sentinel: bool,
    /// Whether the source is a server's reply, which does not show ACL users.
    pub is_reply: bool,
    pub directives: Vec<ConfigDirective>,
    pub container: Option<ContainerFacts>,
}

/// The facts that a manifest gives about a process, besides its settings.
#[derive(Clone, Default)]
pub struct ContainerFacts {
    /// The name of the pod, or of the Compose service.
    pub host: String,
    /// The name of the container in its pod, or of the Compose service.
    pub container: String,
    /// Further names and addresses that lead to it.
    pub aliases: Vec<String>,
    /// Whether those are Kubernetes Services, which can forward to another port.
    pub is_pod: bool,
    /// `host`, or the Compose service whose network namespace it joins.
    pub shared_network: Option<String>,
    /// The names that `links` and `extra_hosts` define for it.
    pub extra_hosts: Vec<String>,
    /// The name of the StatefulSet, Deployment or Compose service.
    pub workload: String,
    /// The product and the image's tag, such as `valkey:8.1`.
    pub version: Option<String>,
    pub storage: DataStorage,
    /// The seconds from SIGTERM until SIGKILL.
    pub grace: u64,
    /// Whether its restart policy starts it again at once after a crash.
    pub restarts_at_once: bool,
    /// The place of a hook that runs before it gets SIGTERM.
    pub pre_stop_hook: Option<InputPlace>,
    /// Whether the process reads a configuration file.
    pub has_config_file: bool,
    /// The error to report unless another input supplies the configuration file.
    pub missing_file: Option<String>,
}

impl ContainerFacts {
    /// Returns a name that is equal for containers with the same loopback interface.
    pub fn network_namespace(&self) -> &str {
        self.shared_network.as_ref().unwrap_or(&self.host)
    }
}

/// The lifetime of a container's data directory.
#[derive(Copy, Clone, Default, PartialEq, Eq)]
pub enum DataStorage {
    #[default]
    Persistent,
    /// An `emptyDir`, which survives the container but not the pod.
    Pod,
    /// Nothing survives a restart.
    Container,
}

impl ProcessConfig {
    /// Describes the process that reads a file with these directives.
    pub fn of_file(place: &InputPlace, directives: Vec<ConfigDirective>) -> ProcessConfig {
        ProcessConfig {
            place: place.clone(),
            is_sentinel: directives.iter().any(|it| it.name == "sentinel"),
            directives,
            ..ProcessConfig::default()
        }
    }

    /// Returns whether a directive sets `name`.
    pub fn sets(&self, name: &str) -> bool {
        self.directives.iter().any(|it| it.is(name))
    }
}
