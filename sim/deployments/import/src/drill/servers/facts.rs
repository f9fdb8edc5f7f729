//! The facts about each server that decide its restart, for the operator to confirm.

use rebound_engine::Duration;
use rebound_sim::scenario::Plan;
use rebound_sim::valkey::{Config, Persistence};
use rebound_view::short_span;
use schemars::JsonSchema;
use serde::Serialize;

use super::DrillServers;
use crate::deployment::ImportedDeployment;
use crate::deployment::topology::ImportedNode;
use crate::drill::{POD_START, saves_nothing};
use crate::options::{DeploymentMode, HostPlacement, ImportOptions};
use crate::process::{RestartPolicy, SecondStart, VolumeLifetime};
use crate::report::SettingSource;

/// One fact about a server.
#[derive(Clone, PartialEq, Eq, Hash, Serialize, JsonSchema)]
pub struct ServerFact {
    /// The fact, in a few words.
    pub value: String,
    /// Present if the fact is assumed: the option or the input that would state it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub missing_input: Option<&'static str>,
}

impl ServerFact {
    fn new(value: impl Into<String>, is_assumed: bool, input: &'static str) -> ServerFact {
        ServerFact {
            value: value.into(),
            missing_input: is_assumed.then_some(input),
        }
    }
}

/// The facts that decide the restart of a server.
#[derive(Clone, Serialize, JsonSchema)]
pub struct ServerFacts {
    /// Its name in the scenario.
    pub name: String,
    /// `own`, `shared` by all servers, or the name of a host that some share.
    host: ServerFact,
    /// The files in which it saves its data, now and, if that differs, after a restart.
    persistence: ServerFact,
    /// The fate of its data when its pod or container is replaced.
    replacement: ServerFact,
    /// The place from which it takes its role at a restart.
    role_source: ServerFact,
    /// The time from its stop until its replacement has loaded its data, and whether somebody has to
    /// start that.
    return_time: ServerFact,
}

impl ServerFacts {
    /// Returns the facts in the order of the fields.
    pub fn all(&self) -> [&ServerFact; 5] {
        [
            &self.host,
            &self.persistence,
            &self.replacement,
            &self.role_source,
            &self.return_time,
        ]
    }
}

impl DrillServers {
    /// Returns the facts about each node of `plan`, which has the running values.
    pub(crate) fn facts(
        &self,
        deployment: &ImportedDeployment,
        plan: &Plan,
        options: &ImportOptions,
    ) -> Vec<ServerFacts> {
        let machines = &self.shared_machines()[..self.nodes.len()];
        let is_placed = self.placement.is_some()
            || self.declared_placement() == Some(HostPlacement::SeparateHosts);
        let has_one_host = self.has_one_host();

        let mut all = Vec::new();
        for ((node, planned), machine) in self.nodes.iter().zip(&plan.nodes).zip(machines) {
            let config = &planned.config;
            let is_shared = || machines.iter().filter(|other| *other == machine).count() > 1;
            let host = match machine {
                _ if has_one_host => "shared",
                Some(name) if is_shared() => name,
                Some(_) | None => "own",
            };

            all.push(ServerFacts {
                name: node.name.clone(),
                host: ServerFact::new(host, !is_placed, "--placement"),
                persistence: persistence(node, config, options),
                replacement: replacement(node, config, options),
                role_source: self.role_source(node, deployment, options),
                return_time: return_time(node, config, options),
            });
        }
        all
    }

    fn role_source(
        &self,
        node: &ImportedNode,
        deployment: &ImportedDeployment,
        options: &ImportOptions,
    ) -> ServerFact {
        if self.mode == DeploymentMode::Cluster {
            let is_assumed = deployment.cluster_nodes.is_empty();
            return ServerFact::new("nodes.conf", is_assumed, "CLUSTER NODES");
        }

        let settings = &node.settings;
        let source = options.roles.or(settings.role_source);
        let (value, is_assumed) = match source {
            Some(SettingSource::Argument) => ("arguments", false),
            Some(SettingSource::ReadOnlyFile) => ("read-only file", false),
            // Only a manifest shows that a file can be written.
            Some(SettingSource::WritableFile) => (
                "writable file",
                settings.container.is_none() && options.roles.is_none(),
            ),
            None => ("writable file", true),
        };
        ServerFact::new(value, is_assumed, "--roles")
    }
}

fn return_time(node: &ImportedNode, config: &Config, options: &ImportOptions) -> ServerFact {
    let has_boot = options.overrides_key("boot");
    let boot = if has_boot { config.boot } else { POD_START };
    let load = if saves_nothing(config) && node.replica_of.is_none() {
        Duration::ZERO
    } else {
        config.dataset_load
    };
    let mut time = short_span((boot + load).as_nanos());

    if let Some(facts) = &node.settings.container {
        if facts.second_start == SecondStart::Exits && !options.has_scripts {
            return ServerFact::new("never", false, "");
        }
        if matches!(facts.restart, RestartPolicy::ByHand | RestartPolicy::Never) {
            time = format!("by hand, {time}");
        }
    }
    ServerFact::new(time, !has_boot, "--set boot")
}

fn persistence(node: &ImportedNode, running: &Config, options: &ImportOptions) -> ServerFact {
    let mut saved = running.clone();
    for value in node.unsaved_values(options) {
        value.saved.apply(&mut saved);
    }

    let [now, later] = [running, &saved].map(|config| {
        let has_save_points = config
            .save
            .iter()
            .any(|points| !points.to_string().is_empty());
        if config.has_append_only_file() {
            "AOF"
        } else if has_save_points {
            "snapshots"
        } else {
            "none"
        }
    });
    let value = if now == later {
        now.to_owned()
    } else {
        format!("{now}, then {later}")
    };

    let mut containers = node.settings.container.iter();
    let input = if containers.any(|facts| facts.is_uncertain && facts.missing_file.is_none()) {
        "--cli"
    } else {
        "valkey.conf"
    };
    ServerFact::new(value, node.has_assumed_start(options), input)
}

fn replacement(node: &ImportedNode, config: &Config, options: &ImportOptions) -> ServerFact {
    let is_stated = options.overrides_key("persistence");
    let container = node.settings.container.as_ref();
    let value = match container {
        _ if config.persistence == Persistence::None => "loses data",
        Some(_) if is_stated => "keeps data",
        Some(facts) if facts.storage != VolumeLifetime::Persistent => "loses data",
        Some(facts) if facts.erased_file.is_some() => "loses data",
        Some(facts) if facts.has_unnamed_volume || facts.has_host_volume => "may lose data",
        Some(_) | None => "keeps data",
    };

    let is_shown = container.is_some_and(|facts| !facts.is_uncertain || facts.lacks_any_volume);
    ServerFact::new(value, !is_stated && !is_shown, "--set persistence")
}
