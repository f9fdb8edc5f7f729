//! Scenarios that code builds or changes.
//!
//! A [`ScenarioDraft`] takes typed values, and is validated once, when it is complete. It does not
//! hold a `ScenarioFile`, because that type forgets which defaults were stated and how values were
//! spelled. Hashes, checkpoints and the names of saved scenarios depend on both, so a change touches
//! only its own fields.

mod clients;
#[cfg(test)]
mod tests;

use derive_more::From;
use rebound_engine::Duration;
use serde::Serialize;
use serde_json::{Value, json};

use super::error::ScenarioError;
use super::load::validate_document;
use super::managed_service::ManagedService;
use super::plan::Plan;
use super::steps::{self, StepSpec};
use super::string_or_object::NameList;
pub use clients::ClientGroupDraft;

/// A scenario that has not been validated yet.
#[derive(Clone, Debug, From)]
pub struct ScenarioDraft {
    document: Value,
}

/// A field of `phases`.
#[derive(Copy, Clone, Debug, PartialEq, Eq, strum::Display)]
#[strum(serialize_all = "snake_case")]
pub enum RunPhase {
    FaultsUntil,
    LoadUntil,
    SettleWithin,
}

/// An entry of `dns.records`. A field that is `None` is not written.
#[derive(Clone, Debug, Default, Serialize)]
pub struct DnsRecordDraft {
    pub name: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub leads_to: Option<NameList>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub ttl: Option<Duration>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub vanish: Option<bool>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub always_resolves: Option<bool>,
}

/// Appends to a list, which may not exist yet.
fn push(list: &mut Value, item: Value) {
    match list.as_array_mut() {
        Some(items) => items.push(item),
        None => *list = json!([item]),
    }
}

/// The beginning and the end of a draft.
impl ScenarioDraft {
    /// Starts a scenario that has only a name.
    pub fn new(name: &str) -> ScenarioDraft {
        json!({"name": name}).into()
    }

    /// Starts from the scenario of `plan`, with its overrides applied.
    pub fn of(plan: &Plan) -> ScenarioDraft {
        Value::clone(&plan.written).into()
    }

    /// Starts from the [runnable fields](Plan::runnable_fields) of `plan`.
    pub fn of_runnable_fields(plan: &Plan) -> ScenarioDraft {
        Value::Object(plan.runnable_fields()).into()
    }

    /// Returns the plan. See [`validate_document`].
    ///
    /// # Errors
    /// The first mistake, if the scenario is invalid.
    pub fn validate(&self, path_for_messages: &str) -> Result<Plan, ScenarioError> {
        validate_document(&self.document, path_for_messages)
    }

    /// States the fields whose defaults may change, for a scenario that can be saved.
    pub fn spell_out(&mut self) {
        super::spell_out(&mut self.document);
    }

    /// States the format, for a scenario that can be saved and has no need to be spelled out.
    pub fn state_format(&mut self) {
        super::state_format(&mut self.document);
    }

    /// Returns the document, for parts that keep the spelling of a user's input.
    pub fn document_mut(&mut self) -> &mut Value {
        &mut self.document
    }

    /// Returns the document, as files and reports store it.
    pub fn into_document(self) -> Value {
        self.document
    }

    fn remove(&mut self, field: &str) {
        if let Some(fields) = self.document.as_object_mut() {
            fields.remove(field);
        }
    }
}

/// The fields for readers.
impl ScenarioDraft {
    pub fn set_name(&mut self, name: &str) {
        self.document["name"] = name.into();
    }

    pub fn set_description(&mut self, description: &str) {
        self.document["description"] = description.into();
    }

    pub fn set_source(&mut self, source: &str) {
        self.document["source"] = source.into();
    }

    pub fn set_known_problems(&mut self, problems: Vec<String>) {
        self.document["known_problems"] = problems.into();
    }

    pub fn set_unknowns(&mut self, unknowns: &[impl Serialize]) {
        self.document["unknowns"] = json!(unknowns);
    }

    /// Sets `reproduces.limits`.
    pub fn set_saved_limits(&mut self, limits: impl Serialize) {
        self.document["reproduces"]["limits"] = json!(limits);
    }
}

/// The servers.
impl ScenarioDraft {
    pub fn set_version(&mut self, name: &str) {
        self.document["version"] = name.into();
    }

    /// Adds a replica of the node `replica_of`, or else a primary.
    pub fn add_node(&mut self, name: &str, replica_of: Option<&str>) {
        let mut node = json!({"name": name});
        if let Some(primary) = replica_of {
            node["replica_of"] = primary.into();
        }

        push(&mut self.document["nodes"], node);
    }

    /// Adds a primary without slots to the cluster of `plan`, whose scenario this is. Every other
    /// node then lists its slots, because an even split would give the new one a share.
    pub fn add_empty_primary(&mut self, plan: &Plan, name: &str) {
        let slots = plan.cluster.iter().flat_map(|cluster| &cluster.slots);
        for (node, ranges) in plan
            .nodes
            .iter()
            .zip(slots)
            .filter(|(_, ranges)| !ranges.is_empty())
        {
            let texts = ranges
                .iter()
                .map(|(first, last)| format!("{}-{}", first.0, last.0));
            self.set_node_field(&node.name, "slots", texts.collect());
        }
        self.add_node(name, None);
    }

    /// Returns the name of the first node.
    pub fn first_node(&self) -> Option<&str> {
        self.document["nodes"][0]["name"].as_str()
    }

    /// Returns the names of the nodes that begin as primaries.
    pub fn primaries(&self) -> Vec<String> {
        let nodes = self.document["nodes"].as_array().into_iter().flatten();
        nodes
            .filter(|node| node["replica_of"].is_null())
            .filter_map(|node| node["name"].as_str())
            .map(str::to_owned)
            .collect()
    }

    pub fn has_cluster(&self) -> bool {
        self.document["cluster"].is_object()
    }

    /// Makes the nodes a cluster with the default options.
    pub fn enable_cluster(&mut self) {
        self.document["cluster"] = json!({});
    }

    /// Sets `cluster.announce_ip`.
    pub fn enable_cluster_announce_ip(&mut self) {
        self.document["cluster"]["announce_ip"] = true.into();
    }

    /// Adds the default number of Sentinels.
    pub fn enable_sentinel(&mut self, down_after: Duration, failover_timeout: Duration) {
        self.document["sentinel"] =
            json!({"down_after": down_after, "failover_timeout": failover_timeout});
    }

    /// Returns whether the `config` of all nodes states a setting.
    pub fn has_setting(&self, name: &str) -> bool {
        !self.document["config"][name].is_null()
    }

    /// Changes a setting in the `config` of all nodes.
    pub fn set_setting(&mut self, name: &str, value: impl Serialize) {
        self.document["config"][name] = json!(value);
    }

    /// Sets a setting of the node at `index`.
    pub fn set_node_setting(&mut self, index: usize, name: &str, value: impl Serialize) {
        self.document["nodes"][index]["config"][name] = json!(value);
    }

    /// Removes the `config` of all nodes. Each node keeps its own.
    pub fn remove_settings(&mut self) {
        self.remove("config");
    }
}

/// The network and its names.
impl ScenarioDraft {
    /// Draws the default latency uniformly from a range.
    pub fn set_uniform_latency(&mut self, low: Duration, high: Duration) {
        self.document["network"]["latency"] = json!({"uniform": {"low": low, "high": high}});
    }

    /// Replaces `network.paths` with one path between all nodes.
    pub fn set_latency_between_nodes(&mut self, latency: Duration) {
        self.document["network"]["paths"] =
            json!([{"from": "nodes", "to": "nodes", "latency": latency}]);
    }

    pub fn set_mtu(&mut self, bytes: u32) {
        self.document["network"]["tcp"]["mtu"] = bytes.into();
    }

    pub fn has_names(&self) -> bool {
        self.document["names"].is_array()
    }

    /// Replaces `names` with one name that leads to `nodes`, and lets all client groups start there.
    pub fn set_endpoint(&mut self, name: &str, nodes: &NameList) {
        self.document["names"] = json!([{"name": name, "leads_to": nodes}]);
        self.edit_client_groups(|group| group.set_start(&NameList::One(name.to_owned())));
    }

    /// Adds an entry of `names` that leads to `node`, with a DNS record that follows it.
    pub fn add_dns_name(&mut self, name: &str, node: &str) {
        let record = json!({"name": name});
        push(&mut self.document["dns"]["records"], record);

        let entry = json!({"name": name, "leads_to": node});
        push(&mut self.document["names"], entry);
    }

    /// Lets a node of a cluster announce an entry of `names` to clients.
    pub fn set_hostname(&mut self, node: &str, hostname: &str) {
        self.set_node_field(node, "hostname", hostname.into());
    }

    fn set_node_field(&mut self, node: &str, field: &str, value: Value) {
        let nodes = &mut self.document["nodes"];
        let mut entries = nodes.as_array_mut().into_iter().flatten();
        match entries.find(|entry| entry["name"] == node) {
            Some(entry) => entry[field] = value,
            // A generated node has no entry yet.
            None => push(nodes, json!({"name": node, field: value})),
        }
    }

    /// Sets `on_localhost` for the entry of `names` at `index`, which must exist.
    pub fn set_name_on_localhost(&mut self, index: usize) {
        self.document["names"][index]["on_localhost"] = true.into();
    }

    /// Sets `platform`, and replaces `dns` with a section that has only the service's domain.
    pub fn set_platform(&mut self, service: ManagedService) {
        self.document["platform"] = json!(service);
        self.document["dns"] = json!({"domain": service.domain()});
    }

    pub fn has_dns_records(&self) -> bool {
        self.document["dns"].get("records").is_some()
    }

    pub fn set_dns_records(&mut self, records: &[DnsRecordDraft]) {
        self.document["dns"]["records"] = json!(records);
    }
}

/// The course of a run.
impl ScenarioDraft {
    pub fn set_timeline(&mut self, timeline: &[StepSpec]) {
        self.document["timeline"] = steps::write(timeline);
    }

    /// Takes the timeline of `plan` as its author spelled it.
    pub fn copy_timeline(&mut self, plan: &Plan) {
        self.document["timeline"] = plan.written["timeline"].clone();
    }

    pub fn remove_timeline(&mut self) {
        self.remove("timeline");
    }

    /// Removes the random faults, and the choices that fix a run's draws.
    pub fn remove_faults_and_choices(&mut self) {
        self.remove("faults");
        self.remove("choices");
    }

    pub fn enable_on_request(&mut self) {
        self.document["on_request"] = true.into();
    }

    pub fn set_phase(&mut self, phase: RunPhase, time: Duration) {
        self.document["phases"][phase.to_string()] = json!(time);
    }

    /// Like [`set_phase`](Self::set_phase), but writes `1.5s` instead of `1500ms`, with three
    /// decimals at most.
    pub fn set_decimal_phase(&mut self, phase: RunPhase, time: Duration) {
        self.document["phases"][phase.to_string()] = time.to_string().into();
    }

    pub fn remove_phases(&mut self) {
        self.remove("phases");
    }

    /// Sets `budget.max_reconnects`.
    pub fn set_max_reconnects(&mut self, count: u64) {
        self.document["budget"]["max_reconnects"] = count.into();
    }

    /// Sets `within` of the check `stuck-client`.
    pub fn set_time_to_recover(&mut self, within: Duration) {
        self.document["checks"]["stuck-client"]["within"] = json!(within);
    }

    /// Sets `max_opened` of the check `connection-storm`, unless the scenario states it.
    pub fn set_default_storm_limit(&mut self, max_opened: u64) {
        let limit = &mut self.document["checks"]["connection-storm"]["max_opened"];
        if !limit.is_u64() {
            *limit = max_opened.into();
        }
    }
}
