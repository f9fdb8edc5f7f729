//! The sections of a drill's scenario that describe its servers and their addresses.
//!
//! Only the settings are untyped, because they keep the spelling of the user's files.

use rebound_engine::Duration;
use rebound_sim::scenario::draft::ScenarioDraft;
use rebound_sim::scenario::{ProxyHealthCheck, RestartRole, mask_passwords};
use serde::Serialize;
use serde_json::{Map, Value};

/// The values of settings by their names.
pub type Settings = Map<String, Value>;

/// The top level of the scenario, without its clients and its timeline.
#[derive(Default, Serialize)]
pub(crate) struct ServerSections {
    pub version: String,
    #[serde(skip_serializing_if = "Settings::is_empty")]
    pub config: Settings,
    #[serde(skip_serializing_if = "Settings::is_empty")]
    pub server_config: Settings,
    pub nodes: Vec<NodeEntry>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub cluster: Option<ClusterSection>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub sentinel: Option<SentinelSection>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub dns: Option<DnsSection>,
    #[serde(rename = "names", skip_serializing_if = "Vec::is_empty")]
    pub proxies: Vec<ProxyEntry>,
}

impl ServerSections {
    /// Returns the location of a process. The nodes are counted first, and then the Sentinels.
    pub(crate) fn location_mut(&mut self, index: usize) -> &mut ProcessLocation {
        let Some(sentinel_index) = index.checked_sub(self.nodes.len()) else {
            return &mut self.nodes[index].location;
        };

        let section = self.sentinel.as_mut().expect("the process is a Sentinel");
        &mut section.instances[sentinel_index].location
    }

    /// Starts a scenario with these sections, in which placeholders replace the passwords.
    pub(crate) fn into_draft(self) -> ScenarioDraft {
        let mut document = serde_json::to_value(self).expect("all keys are strings");
        mask_passwords(&mut document);
        document.into()
    }
}

/// The fields that say which other processes fail together with a node or a Sentinel.
#[derive(Default, PartialEq, Serialize)]
pub struct ProcessLocation {
    #[serde(skip_serializing_if = "Option::is_none")]
    pub zone: Option<&'static str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub machine: Option<String>,
}

/// An entry of `nodes`.
#[derive(Default, Serialize)]
pub(crate) struct NodeEntry {
    pub name: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub replica_of: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub restarts_as: Option<RestartRole>,
    /// Ranges in the form `FIRST-LAST`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub slots: Option<Vec<String>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub version: Option<String>,
    #[serde(skip_serializing_if = "Settings::is_empty")]
    pub config: Settings,
    #[serde(skip_serializing_if = "Settings::is_empty")]
    pub server_config: Settings,
    #[serde(flatten)]
    pub location: ProcessLocation,
}

/// The section `cluster`.
#[derive(Serialize)]
pub struct ClusterSection {
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub announce_ip: bool,
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub uncovered: bool,
}

/// The section `sentinel`.
#[derive(Serialize)]
pub struct SentinelSection {
    pub count: usize,
    pub version: String,
    pub service: String,
    /// The fields in which all Sentinels agree.
    #[serde(flatten)]
    pub shared: SentinelEntry,
    /// The other fields of each Sentinel.
    #[serde(skip_serializing_if = "are_all_empty")]
    pub instances: Vec<SentinelEntry>,
}

impl SentinelSection {
    /// Returns whether all Sentinels both resolve and announce host names.
    pub(crate) fn uses_hostnames(&self) -> bool {
        let is_enabled = |name| self.shared.server_config.get(name) == Some(&"yes".into());
        is_enabled("sentinel announce-hostnames") && is_enabled("sentinel resolve-hostnames")
    }
}

/// The fields of one Sentinel, or those of all.
#[derive(Default, PartialEq, Serialize)]
pub struct SentinelEntry {
    /// The settings that the model has, such as `quorum`.
    #[serde(flatten)]
    pub config: Settings,
    #[serde(skip_serializing_if = "Settings::is_empty")]
    pub server_config: Settings,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub volume: Option<bool>,
    #[serde(flatten)]
    pub location: ProcessLocation,
}

impl SentinelEntry {
    /// Removes and returns the fields that are equal in all `entries`. A location is never shared,
    /// because only a single process can have one.
    pub(crate) fn take_shared(entries: &mut [SentinelEntry]) -> SentinelEntry {
        let mut shared = SentinelEntry {
            config: take_shared_settings(entries, |entry| &mut entry.config),
            server_config: take_shared_settings(entries, |entry| &mut entry.server_config),
            ..SentinelEntry::default()
        };

        let first_volume = entries.first().and_then(|entry| entry.volume);
        if entries.iter().all(|entry| entry.volume == first_volume) {
            shared.volume = first_volume;
            for entry in entries {
                entry.volume = None;
            }
        }
        shared
    }
}

fn are_all_empty(instances: &[SentinelEntry]) -> bool {
    let empty = SentinelEntry::default();
    instances.iter().all(|instance| *instance == empty)
}

/// The section `dns`.
#[derive(Default, Serialize)]
pub struct DnsSection {
    pub hostnames: bool,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub vanish: Option<bool>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub failure_latency: Option<Duration>,
}

/// An entry of `names` that stands for a proxy.
#[derive(Serialize)]
pub(crate) struct ProxyEntry {
    pub name: &'static str,
    pub leads_to: Vec<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub health_check: Option<ProxyHealthCheck>,
}

/// Removes and returns the settings that are equal in all `entries`.
pub(crate) fn take_shared_settings<Entry>(
    entries: &mut [Entry],
    settings_of: impl Fn(&mut Entry) -> &mut Settings,
) -> Settings {
    let Some(first) = entries.first_mut() else {
        return Settings::new();
    };

    let mut shared = settings_of(first).clone();
    for entry in entries.iter_mut() {
        let own = settings_of(entry);
        shared.retain(|name, value| own.get(name) == Some(value));
    }

    for entry in entries {
        settings_of(entry).retain(|name, _| !shared.contains_key(name));
    }
    shared
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn sentinel(quorum: u64, volume: Option<bool>) -> SentinelEntry {
        let mut entry = SentinelEntry {
            volume,
            ..SentinelEntry::default()
        };
        entry.config.insert("down_after".to_owned(), "5s".into());
        entry.config.insert("quorum".to_owned(), quorum.into());
        entry
    }

    fn written(mut instances: Vec<SentinelEntry>) -> Value {
        json!(SentinelSection {
            count: instances.len(),
            version: "9.1".to_owned(),
            service: "mymaster".to_owned(),
            shared: SentinelEntry::take_shared(&mut instances),
            instances,
        })
    }

    #[test]
    fn equal_sentinels_have_no_instances() {
        let section = written(vec![sentinel(2, Some(false)), sentinel(2, Some(false))]);

        assert_eq!(section["quorum"], 2);
        assert_eq!(section["volume"], false);
        assert_eq!(section.get("instances"), None);
    }

    #[test]
    fn an_instance_has_only_the_fields_in_which_sentinels_differ() {
        let section = written(vec![sentinel(1, None), sentinel(2, Some(false))]);

        assert_eq!(section["down_after"], "5s");
        assert_eq!(section.get("volume"), None);
        assert_eq!(
            section["instances"],
            json!([{"quorum": 1}, {"quorum": 2, "volume": false}])
        );
    }
}
