//! Server settings, step triggers and commands that apply only to real server binaries (`--server`).

use super::identity::SentinelInstancePlan;
use super::{Action, ExercisePlan, Plan, ServerExpectation, TimelineStep, Trigger};
use derive_more::Display;
use rebound_engine::Duration;
use rebound_server::sentinel::{InstanceId, SentinelId};
use rebound_server::valkey::NodeId;

/// A line of a configuration file: a name and its value as the server will parse it.
pub type ServerSetting = (String, String);

/// The settings and trigger conditions of real servers.
#[derive(Clone, Debug, Default)]
pub struct RealServerPlan {
    /// For each node, the scenario's `server_config` followed by its own.
    pub node_settings: Vec<Vec<ServerSetting>>,
    /// The `server_config` that all Sentinels share.
    pub sentinel_settings: Vec<ServerSetting>,
    /// The conditions that [`Trigger::Real`] refers to, each with its process.
    pub conditions: Vec<(InstanceId, RealServerTrigger)>,
    /// The commands that [`Action::Send`] refers to.
    pub commands: Vec<RawCommand>,
    /// The expectations that name real servers, in the order of the file.
    pub expectations: Vec<ServerExpectation>,
    /// The workloads that [`Action::Exercise`] refers to.
    pub exercises: Vec<ExercisePlan>,
    /// The settings of single Sentinels, by Sentinel.
    pub(super) sentinel_instances: Vec<SentinelInstancePlan>,
    /// The value of `cluster.announce_ip`.
    pub announces_cluster_ip: bool,
    /// The value of `clock_step`.
    pub clock_step: Duration,
    /// The value of `budget.max_reconnects`.
    pub max_reconnects: Option<u32>,
    /// True if a `server_config` has passwords, ACL users or renamed commands.
    pub(super) has_access_settings: bool,
    /// See [`Plan::access_restriction`].
    pub(super) access_restriction: Option<String>,
}

impl RealServerPlan {
    pub(super) fn sentinel_instance(&self, id: SentinelId) -> Option<&SentinelInstancePlan> {
        self.sentinel_instances.get(usize::from(id.0))
    }

    /// Returns whether a `send` step has one of these subcommands of `CLUSTER`.
    pub fn sends_cluster_subcommand(&self, names: &[&str]) -> bool {
        (self.commands.iter())
            .filter(|command| command.is("CLUSTER"))
            .filter_map(|command| command.argument(1))
            .any(|sent| names.iter().any(|name| sent.eq_ignore_ascii_case(name)))
    }

    /// Returns whether a `send` step can leave slots without an owner.
    pub fn unassigns_slots(&self) -> bool {
        self.sends_cluster_subcommand(&[
            "DELSLOTS",
            "DELSLOTSRANGE",
            "FLUSHSLOTS",
            "FORGET",
            "RESET",
        ])
    }

    /// Returns the `server_config` of a process: the shared lines, and then its own.
    pub fn settings_of(&self, process: InstanceId) -> impl Iterator<Item = &ServerSetting> {
        let lists = match process {
            InstanceId::Node(node) => [self.node_settings.get(usize::from(node.0)), None],
            InstanceId::Sentinel(id) => [
                Some(&self.sentinel_settings),
                self.sentinel_instance(id).map(|own| &own.settings),
            ],
        };
        lists.into_iter().flatten().flatten()
    }

    /// Returns the lines of every `server_config`.
    pub fn all_settings(&self) -> impl Iterator<Item = &ServerSetting> {
        let instance_settings = self
            .sentinel_instances
            .iter()
            .flat_map(|instance| &instance.settings);
        self.node_settings
            .iter()
            .flatten()
            .chain(&self.sentinel_settings)
            .chain(instance_settings)
    }

    pub(super) fn all_settings_mut(&mut self) -> impl Iterator<Item = &mut ServerSetting> {
        let instances = self.sentinel_instances.iter_mut();
        self.node_settings
            .iter_mut()
            .flatten()
            .chain(&mut self.sentinel_settings)
            .chain(instances.flat_map(|instance| &mut instance.settings))
    }
}

/// A command that goes to a real server uninterpreted.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RawCommand {
    /// The command's name, then its arguments.
    pub arguments: Vec<RawArgument>,
    /// The arguments as the scenario has them, joined by spaces.
    pub text: String,
    /// The number of the operator's connection that carries it.
    pub connection: u8,
}

/// An argument of a [`RawCommand`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum RawArgument {
    /// Literal text.
    Text(String),
    /// A node's IP address.
    Ip(NodeId),
    /// A node's cluster node ID.
    ClusterId(NodeId),
    /// The password of a node's default user, which only the command line may have.
    Password(NodeId),
}

impl RawCommand {
    /// Returns the argument at `index` if it is literal text. The name has index zero.
    pub fn argument(&self, index: usize) -> Option<&str> {
        match self.arguments.get(index)? {
            RawArgument::Text(text) => Some(text),
            RawArgument::Ip(_) | RawArgument::ClusterId(_) | RawArgument::Password(_) => None,
        }
    }

    /// Returns `true` if the command has this name, in any case.
    pub fn is(&self, name: &str) -> bool {
        (self.argument(0)).is_some_and(|own| own.eq_ignore_ascii_case(name))
    }

    /// Returns the words to send, with any password empty. `ip` gives the IP address of a node.
    pub fn words(&self, ip: impl Fn(NodeId) -> String) -> Vec<String> {
        self.words_with_passwords(ip, |_| String::new())
    }

    /// Like [`words`](Self::words), where `password` gives the password of a node.
    pub fn words_with_passwords(
        &self,
        ip: impl Fn(NodeId) -> String,
        password: impl Fn(NodeId) -> String,
    ) -> Vec<String> {
        let word = |argument: &RawArgument| match argument {
            RawArgument::Text(text) => text.clone(),
            RawArgument::Ip(node) => ip(*node),
            RawArgument::ClusterId(node) => super::request::cluster_id(*node),
            RawArgument::Password(node) => password(*node),
        };
        self.arguments.iter().map(word).collect()
    }
}

/// Formats the start of the command on one line.
impl std::fmt::Display for RawCommand {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let line = self.text.replace(super::is_unprintable, " ");
        write!(f, "{}", super::truncate(&line, 80))
    }
}

/// A fault of a real server's disk.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub enum DiskFault {
    /// No file can grow.
    Full,
    /// Each `fsync` takes this long.
    Slow(Duration),
}

impl DiskFault {
    /// Returns the duration of an `fsync`, if the fault changes it.
    pub const fn fsync_latency(self) -> Option<Duration> {
        match self {
            DiskFault::Full => None,
            DiskFault::Slow(latency) => Some(latency),
        }
    }
}

/// An event that a step can wait for only on a real server.
#[derive(Clone, Debug, PartialEq, Eq, Display)]
pub enum RealServerTrigger {
    /// It has logged a line that contains this text.
    #[display("logged {}", super::quoted(_0))]
    Logs(String),
    /// It is about to write a file whose name contains this text.
    #[display("wrote {}", super::quoted(_0))]
    Writes(String),
    /// It has written such a file.
    #[display("wrote {}", super::quoted(_0))]
    Wrote(String),
}

impl Plan {
    /// Returns the JSON path of the first step that the model cannot perform, such as
    /// `timeline[2]`.
    pub fn needs_real_servers(&self) -> Option<String> {
        self.unsimulated_step().map(|(place, _)| place)
    }

    /// Returns the path of [`needs_real_servers`](Self::needs_real_servers), and the reason.
    pub fn unsimulated_step(&self) -> Option<(String, String)> {
        self.placed_actions()
            .enumerate()
            .find_map(|(index, (place, action))| {
                let trigger = self.timeline.get(index).and_then(TimelineStep::trigger);
                let waits = matches!(trigger, Some(Trigger::Real(_)));
                let why = if waits || action.description().needs_real_servers {
                    "the model has no logs, files, wall clock, DNS or raw commands".to_owned()
                } else {
                    let change = action
                        .parts()
                        .iter()
                        .find_map(|part| self.identity_change(part))?;
                    format!("{change}, which the model does not simulate")
                };
                Some((place, why))
            })
            .or_else(|| self.changing_hostnames())
    }

    /// Returns that path and reason if the servers use names whose records can change.
    fn changing_hostnames(&self) -> Option<(String, String)> {
        let dns = &self.dns;
        let place = if dns.uses_hostnames {
            "dns.hostnames"
        } else if !dns.announcing.is_empty() {
            "server_config"
        } else {
            return None;
        };

        let can_change =
            self.changes_addresses() || dns.records.iter().any(|record| record.vanishes);
        let why = "records change in this scenario, and the model's servers do not resolve names";
        can_change.then(|| (place.to_owned(), why.to_owned()))
    }

    /// Describes the scenario's `known_problems`, which keep every run from being judged.
    pub fn describe_known_problems(&self) -> Option<String> {
        let problems = &self.document.known_problems;
        (!problems.is_empty()).then(|| {
            format!(
                "{} No run reproduces this. Once it is fixed or ruled out, run `rebound init` again \
                 or remove \"known_problems\" from the scenario.",
                problems.join(" ")
            )
        })
    }

    /// Describes a Sentinel that cannot resolve the name that a node announces, if there is one.
    pub(super) fn unresolved_announcement(&self) -> Option<String> {
        let dns = Some(&self.dns).filter(|dns| dns.is_configured)?;
        let mut nodes = self.addresses.nodes();
        let (_, node) = nodes.find(|(id, _)| dns.announces_name(InstanceId::Node(*id)))?;
        let resolves = |id: &SentinelId| {
            let settings = self.real.settings_of(InstanceId::Sentinel(*id));
            let own = settings.filter(|(name, _)| name == "sentinel resolve-hostnames");
            own.last().map_or(dns.uses_hostnames, |(_, value)| {
                value.eq_ignore_ascii_case("yes")
            })
        };
        let sentinel = self
            .names()
            .sentinel(self.sentinels().find(|id| !resolves(id))?);
        Some(format!(
            "{} announces a host name, but {sentinel} lacks resolve-hostnames",
            super::QuotedName(node)
        ))
    }

    /// Returns the action of each step and then of each random fault, with its JSON path.
    pub(super) fn placed_actions(&self) -> impl Iterator<Item = (String, &Action)> {
        let steps = self
            .timeline
            .iter()
            .enumerate()
            .map(|(index, step)| (format!("timeline[{index}]"), &step.action));
        let faults = self
            .faults
            .specs
            .iter()
            .enumerate()
            .map(|(index, fault)| (format!("faults.may[{index}]"), &fault.action));
        steps.chain(faults)
    }
}
