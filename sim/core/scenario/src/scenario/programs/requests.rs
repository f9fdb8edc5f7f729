//! Steps that wait for a program's request, and that act on its node or slot.
//!
//! A plan has no variables, so names such as `request/node` are replaced before it is validated. A
//! run whose request goes elsewhere starts over with the right values. It is deterministic, so it
//! meets the same request again.

use rebound_client::ClientId;
use rebound_engine::Time;
use rebound_server::valkey::{HashSlot, NodeId};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use strum::IntoStaticStr;

use super::key_patterns::{MAX_DEPTH, key_pattern};
use crate::scenario::load::validate_for;
use crate::scenario::{Action, Plan, ScenarioError};

/// A point in the life of a request.
#[derive(
    Copy, Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema, IntoStaticStr,
)]
#[serde(rename_all = "kebab-case")]
#[strum(serialize_all = "kebab-case")]
pub enum RequestStage {
    /// The program is sending it.
    #[default]
    BeforeExecution,
    /// The node has executed it, and is about to reply.
    BeforeReply,
    /// The reply has reached the program.
    AfterReply,
}

/// The condition of a step that waits for a request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RequestTrigger {
    /// The first words of the request's [label](ProgramRequest::label). `*` matches any text.
    pub pattern: String,
    pub stage: RequestStage,
    /// The node to which the request must go.
    pub node: Option<NodeId>,
}

/// The harm that a client can do if it loses a request's reply, the greatest first.
#[derive(Copy, Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum RequestRisk {
    /// It takes an element from a queue.
    Consumes,
    /// A second execution may change the data again.
    Accumulates,
    Overwrites,
    Reads,
    Subscribes,
}

/// A data request, a subscription or a whole transaction of a program.
#[derive(Clone, Debug)]
pub struct ProgramRequest {
    /// In upper case. For a transaction, the first command that has a key.
    pub command: String,
    /// The first key or channel. It may be empty.
    pub key: String,
    /// The words that tell transactions and scripts from each other. They may be empty.
    pub qualifier: String,
    pub sent_at: Time,
    /// Known only after the run.
    pub node: Option<NodeId>,
    /// Known only after the run.
    pub client: Option<ClientId>,
    pub database: u32,
    pub slot: Option<HashSlot>,
    pub risk: RequestRisk,
    /// True if it failed, or found a queue empty. Nothing then depends on its reply.
    pub failed_or_empty: bool,
    /// True if it was redirected, or failed as it would not on a healthy primary.
    pub is_refused: bool,
    /// True if it does not block, and its client gave it up or ended without a reply.
    pub is_unanswered: bool,
    /// The start of its error reply, without the dash.
    pub error: Option<String>,
}

/// A popped job after which a worker did not send what it sent after each of its other jobs.
#[derive(Clone, Debug)]
pub struct DroppedJob {
    pub popped_at: Time,
    pub queue: String,
    /// The first command that followed each of the other jobs.
    pub missing_command: String,
    pub other_jobs: u64,
}

impl ProgramRequest {
    /// Returns whether its error has this code or text, which `EXEC` or a script may have wrapped.
    pub fn failed_with(&self, code: &str) -> bool {
        self.error
            .as_ref()
            .is_some_and(|error| error.contains(code))
    }

    /// Returns a text such as `RPUSH orders in MULTI`, with `key` in place of its own.
    pub fn label(&self, key: &str) -> String {
        let words = [&*self.command, key, &self.qualifier].into_iter();
        let words: Vec<&str> = words.filter(|word| !word.is_empty()).collect();
        words.join(" ")
    }

    /// Returns the finest pattern that matches it, such as `SET user:*`.
    pub fn pattern(&self) -> String {
        self.label(&key_pattern(&self.key, MAX_DEPTH))
    }
}

impl RequestTrigger {
    /// Creates a trigger whose command may be in any case.
    pub fn new(text: &str, stage: RequestStage, node: Option<NodeId>) -> RequestTrigger {
        let (command, rest) = text.split_at(text.find(' ').unwrap_or(text.len()));
        RequestTrigger {
            pattern: command.to_ascii_uppercase() + rest,
            stage,
            node,
        }
    }

    /// Returns whether `pattern` matches the first words of a request's label.
    pub fn matches_label(pattern: &str, label: &str) -> bool {
        // The spaces make the pattern end at the end of a word.
        let label = format!("{label} ");
        let pattern = format!("{pattern} ");

        // The part before the first `*` begins the label, and the others follow in their order.
        let mut literals = pattern.split('*');
        let rest = literals.next().and_then(|first| label.strip_prefix(first));
        rest.and_then(|rest| {
            literals.try_fold(rest, |rest, literal| Some(rest.split_once(literal)?.1))
        })
        .is_some()
    }

    pub fn matches(&self, request: &ProgramRequest, node: NodeId) -> bool {
        Self::matches_label(&self.pattern, &request.label(&request.key))
            && self.node.is_none_or(|wanted| wanted == node)
            && (self.stage == RequestStage::BeforeExecution || !request.failed_or_empty)
    }
}

/// The value of each name of a request that a timeline uses.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct RequestNames(Vec<(&'static str, String)>);

impl RequestNames {
    /// Returns the values for a request to `node`. The roles are those at the start of the run.
    pub fn of(plan: &Plan, node: NodeId, slot: Option<HashSlot>) -> RequestNames {
        let replica_of = |primary| {
            let index = plan
                .nodes
                .iter()
                .position(|node| node.replica_of == Some(primary))?;
            Some(NodeId(index as u16))
        };
        let mut names = RequestNames::with_roles(plan, node, slot, |first| first, replica_of);

        // Keep only the names that the timeline mentions.
        let timeline = plan.written["timeline"].to_string();
        names.0.retain(|(name, _)| timeline.contains(name));
        names
    }

    /// Returns all values. The functions map a shard's first primary to its current one, and to a replica.
    pub fn with_roles(
        plan: &Plan,
        node: NodeId,
        slot: Option<HashSlot>,
        current: impl Fn(NodeId) -> NodeId,
        replica_of: impl Fn(NodeId) -> Option<NodeId>,
    ) -> RequestNames {
        let cluster = plan.cluster.as_ref();
        let first_slot = |node: NodeId| Some(cluster?.slots[usize::from(node.0)].first()?.0);
        let primary = slot
            .and_then(|slot| cluster?.initial_owner(slot))
            .unwrap_or(plan.root_of(node));
        // `buses` lists the nodes of a cluster, and is empty outside one.
        let other_primary = plan
            .buses()
            .find(|other| *other != primary && first_slot(*other).is_some());

        let name = |node| plan.node_name(node).to_owned();
        let values = [
            ("request/node", Some(name(node))),
            ("request/primary", Some(name(current(primary)))),
            ("request/replica", replica_of(primary).map(name)),
            (
                "request/other-primary",
                other_primary.map(current).map(name),
            ),
            (
                "request/slot",
                slot.or(first_slot(primary)).map(|slot| slot.0.to_string()),
            ),
        ];
        RequestNames(
            values
                .into_iter()
                .filter_map(|(name, value)| Some((name, value?)))
                .collect(),
        )
    }

    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(in crate::scenario) fn substitute(&self, part: &mut Value) {
        match part {
            Value::String(text) => self
                .0
                .iter()
                .for_each(|(name, value)| *text = text.replace(name, value)),
            Value::Array(items) => items.iter_mut().for_each(|item| self.substitute(item)),
            // A request's pattern holds the user's keys.
            Value::Object(fields) => fields
                .iter_mut()
                .filter(|(field, _)| *field != "request")
                .for_each(|(_, value)| self.substitute(value)),
            Value::Null | Value::Bool(_) | Value::Number(_) => {}
        }
    }
}

impl Plan {
    /// Returns the plan whose steps use these values.
    ///
    /// # Errors
    /// If a step is then invalid, as when it names the replica of a shard without one.
    pub fn with_request_names(&self, names: RequestNames) -> Result<Plan, ScenarioError> {
        let mut aimed = validate_for(&self.written, &self.path, self.hash, &names)
            .map_err(|error| error.in_file(&self.path))?
            .with_programs_of(self)?;
        for index in &self.removed_steps {
            aimed.timeline.remove(*index);
        }
        let mut plan = self.clone();
        for (step, aimed) in plan.timeline.iter_mut().zip(aimed.timeline) {
            step.occasion = aimed.occasion;
            if !matches!(step.action, Action::Wait) {
                step.action = aimed.action;
            }
        }
        (plan.real.commands, plan.real.conditions) = (aimed.real.commands, aimed.real.conditions);
        plan.awaited_requests = aimed.awaited_requests;
        plan.addresses = aimed.addresses;
        plan.request_names = names;
        Ok(plan)
    }
}
