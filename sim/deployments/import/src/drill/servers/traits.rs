//! The traits in which the servers of a deployment differ, and which make each take a turn as the primary.

use std::collections::BTreeMap;
use std::fmt::Debug;

use itertools::Itertools;
use rebound_sim::scenario::{ScenarioOverride, is_access_setting, validate_document};
use rebound_trial::fitness::KnownSetting;
use serde_json::{Map, Value, json};

use super::DrillServers;
use super::differences::setting_text;
use crate::deployment::topology::ImportedNode;
use crate::options::{DeploymentMode, FailoverKind, ImportOptions};
use crate::process::ContainerFacts;

/// A property that can change a drill.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
enum TraitName {
    Storage,
    RestartRole,
    /// The values that a restart changes.
    NextStart,
    /// A setting, by its name in a scenario.
    Setting(String),
    RestartPolicy,
    Version,
    Sentinels,
}

/// The value that one server has of such a property.
#[derive(Clone)]
struct TraitValue {
    /// A text that is equal for values with the same effect. It can hold a password.
    identity: String,
    /// The value of a setting as the server states it. A secret has none.
    stated: Option<Value>,
}

impl TraitValue {
    fn of_fact(fact: impl Debug) -> TraitValue {
        TraitValue {
            identity: format!("{fact:?}"),
            stated: None,
        }
    }
}

/// A server, with the properties in which some other server differs from it.
#[derive(Clone, Default)]
pub struct ServerTraits {
    pub server: String,
    /// True if the inputs show it as a replica.
    pub is_successor: bool,
    values: BTreeMap<TraitName, TraitValue>,
}

impl ServerTraits {
    /// Returns a key that is equal for servers that would give the same runs.
    pub fn identity(&self) -> Vec<&str> {
        let values = self.values.values();
        values.map(|value| value.identity.as_str()).collect()
    }

    /// Returns the settings in which it differs from another server of the same deployment.
    pub fn settings_unlike<'a>(&'a self, other: &'a ServerTraits) -> impl Iterator<Item = &'a str> {
        self.values.iter().filter_map(|(name, own)| {
            let TraitName::Setting(setting) = name else {
                return None;
            };
            (own.identity != other.values.get(name)?.identity).then_some(setting.as_str())
        })
    }

    /// Returns the `--set` that gives all servers its value of `setting`, if it states one.
    pub fn as_override(&self, setting: &str) -> Option<ScenarioOverride> {
        let value = self.values.get(&TraitName::Setting(setting.to_owned()))?;
        let text = setting_text(value.stated.as_ref()?);
        format!("{setting}={text}").parse().ok()
    }

    /// Forgets the settings that `--set` makes equal on all servers.
    pub(super) fn without_overridden(mut self, options: &ImportOptions) -> ServerTraits {
        for entry in &options.overrides {
            self.values.remove(&TraitName::Setting(entry.name()));
        }
        self
    }
}

/// The values of one property, in the order of the nodes.
type TraitColumn = (TraitName, Vec<TraitValue>);

impl DrillServers {
    /// Returns the traits of each node in `drill`. Equal servers have none.
    ///
    /// A `--set` for all servers does not count, so that a change which is being tried leaves each
    /// position with its primary.
    pub(super) fn traits(&self, drill: FailoverKind, options: &ImportOptions) -> Vec<ServerTraits> {
        let mut columns = self.modelled_settings(options);
        columns.extend(self.other_settings());
        columns.extend(self.container_traits());
        columns.extend(self.sentinel_traits(drill));
        if self.restarts_nodes(drill) {
            // Without `--set`, a change that is being tried leaves each position with its primary.
            columns.push(self.column(TraitName::NextStart, |node| {
                TraitValue::of_fact((
                    node.unsaved_values(&ImportOptions::default()),
                    node.settings.next_start().is_some(),
                ))
            }));
        }
        columns.retain(|(_, values)| !values.iter().map(|value| &value.identity).all_equal());

        let traits_of = |(index, node): (usize, &ImportedNode)| ServerTraits {
            server: node.name.clone(),
            is_successor: node.replica_of.is_some(),
            values: columns
                .iter()
                .map(|(name, values)| (name.clone(), values[index].clone()))
                .collect(),
        };
        self.nodes.iter().enumerate().map(traits_of).collect()
    }

    fn column(&self, name: TraitName, value: impl Fn(&ImportedNode) -> TraitValue) -> TraitColumn {
        (name, self.nodes.iter().map(value).collect())
    }

    fn modelled_settings(&self, options: &ImportOptions) -> Vec<TraitColumn> {
        let configs = self
            .nodes
            .iter()
            .map(|node| with_own_overrides(node, options))
            .collect_vec();

        let mut columns = Vec::new();
        for name in configs.iter().flat_map(Map::keys).unique() {
            let written = configs.iter().map(|config| config.get(name)).collect_vec();
            if written.iter().all_equal() {
                continue;
            }

            // A large cluster has only a few distinct values, and each takes a validation.
            let distinct = written.iter().unique().map(|value| {
                let resolved = TraitValue {
                    identity: effect_of(name, *value),
                    stated: value.cloned(),
                };
                (*value, resolved)
            });
            let distinct = distinct.collect_vec();
            let resolve = |value: &Option<&Value>| {
                let (_, resolved) = distinct.iter().find(|(own, _)| own == value)?;
                Some(resolved.clone())
            };
            let values = written.iter().filter_map(resolve).collect();
            columns.push((TraitName::Setting(name.clone()), values));
        }
        columns
    }

    /// Returns the logins, and the settings of a successor that only real servers have.
    fn other_settings(&self) -> Vec<TraitColumn> {
        let configs = self.nodes.iter().map(|node| &node.settings.server_config);
        let mut columns = Vec::new();
        for name in configs.flat_map(Map::keys).unique() {
            let is_secret = is_access_setting(name);
            let is_listed = KnownSetting::find(name).is_some_and(|known| known.unfit().is_some());
            if !is_secret && !is_listed {
                continue;
            }

            columns.push(self.column(TraitName::Setting(name.clone()), |node| {
                let value = node.settings.server_config.get(name);
                TraitValue {
                    identity: value.map(Value::to_string).unwrap_or_default(),
                    stated: if is_secret { None } else { value.cloned() },
                }
            }));
        }
        columns
    }

    fn container_traits(&self) -> Vec<TraitColumn> {
        if self.nodes[0].settings.container.is_none() {
            return Vec::new();
        }

        let column = |name, value: fn(&ContainerFacts) -> TraitValue| {
            self.column(name, |node| {
                let facts = node.settings.container.as_ref();
                value(facts.unwrap_or(&ContainerFacts::default()))
            })
        };
        vec![
            column(TraitName::Storage, |facts| {
                TraitValue::of_fact(facts.storage)
            }),
            column(TraitName::RestartPolicy, |facts| {
                TraitValue::of_fact(facts.restart)
            }),
            column(TraitName::Version, |facts| {
                TraitValue::of_fact(&facts.version)
            }),
        ]
    }

    fn sentinel_traits(&self, drill: FailoverKind) -> Vec<TraitColumn> {
        if self.mode != DeploymentMode::Sentinel {
            return Vec::new();
        }

        // A restart undoes the promotion of such a node. If the primary is one, no node does worse.
        let mut columns = Vec::new();
        if self.restarts_nodes(drill) && !self.restarts_as_replica(0) {
            let roles = (0..self.nodes.len()).map(|index| self.restarts_as_replica(index));
            let roles = roles.map(TraitValue::of_fact);
            columns.push((TraitName::RestartRole, roles.collect()));
        }

        if drill.stops().is_host_loss() && !self.has_one_host() {
            let machines = self.shared_machines();
            let (of_nodes, of_sentinels) = machines.split_at(self.nodes.len());
            let count_beside = |machine: &Option<String>| {
                let shared = of_sentinels.iter().filter(|other| other.is_some());
                shared.filter(|other| *other == machine).count()
            };

            // A server with fewer Sentinels on its host than the primary cannot do worse.
            let of_primary = count_beside(&of_nodes[0]);
            let counts = of_nodes.iter().map(count_beside);
            let counts = counts.map(|count| TraitValue::of_fact(count.max(of_primary)));
            columns.push((TraitName::Sentinels, counts.collect()));
        }
        columns
    }
}

/// Returns the modelled settings of `node`, with those that `--set` gives to it alone.
fn with_own_overrides(node: &ImportedNode, options: &ImportOptions) -> Map<String, Value> {
    let mut config = node.settings.config.clone();
    for entry in &options.overrides {
        if entry.name() == format!("{}:{}", node.name, entry.key()) {
            config.insert(entry.key().to_owned(), entry.value().into());
        }
    }
    config
}

/// Returns a text that is equal for all spellings of a value, and for a default that is written out.
fn effect_of(name: &str, value: Option<&Value>) -> String {
    // The order among the promotable servers changes no harm, once each has had its turn.
    if name == "replica-priority" {
        return value
            .is_some_and(|value| setting_text(value) == "0")
            .to_string();
    }

    let config: Map<String, Value> = value
        .map(|value| (name.to_owned(), value.clone()))
        .into_iter()
        .collect();
    let scenario =
        json!({"name": "probe", "version": "9.2", "nodes": [{"name": "a"}], "config": config});
    match validate_document(&scenario, "") {
        Ok(plan) => format!("{:?}", plan.nodes[0].config),
        Err(_) => format!("{value:?}"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_effect_of_a_value_tells_servers_apart() {
        let effect = |name, value: Option<&str>| effect_of(name, value.map(Value::from).as_ref());

        for (name, one, other, is_equal) in [
            ("appendonly", Some("no"), None, true),
            ("appendonly", Some("yes"), None, false),
            ("repl-backlog-size", Some("1mb"), Some("1048576"), true),
            ("replica-priority", Some("10"), None, true),
            ("replica-priority", Some("0"), None, false),
        ] {
            assert_eq!(effect(name, one) == effect(name, other), is_equal, "{name}");
        }
    }
}
