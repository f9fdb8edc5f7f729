//! The error replies that a program still gets after the servers have recovered.
//!
//! They are counted as they crossed the wire, whichever command each is taken to belong to.

use std::cmp::Reverse;
use std::collections::BTreeMap;

pub use rebound_diagnosis::state::service::REACTION_TIME;
use rebound_engine::Time;
use rebound_scenario::scenario::wire_evidence::ErrorReply;
use rebound_server::valkey::{NodeId, Role};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::observation::TrialRun;
use crate::output::recovered_at;

/// The errors with one code with which one server answered one command after the recovery.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct LateErrors {
    /// The node. Missing for a Sentinel.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub node: Option<String>,
    /// True if the node was a replica at each of these replies.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_replica: bool,
    /// The name of the command, in upper case.
    pub command: String,
    /// The first word of the error, such as `READONLY`.
    pub code: String,
    /// The number of replies.
    pub count: u64,
    /// The virtual time of the last one, in nanoseconds.
    pub last_at_ns: u64,
    /// True if the command got this error before the failover too, from any server.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_usual: bool,
}

impl TrialRun {
    /// Returns the error replies after the recovery. New ones come first, then the most frequent.
    pub fn late_errors(&self) -> Vec<LateErrors> {
        let Some((clients, recovered_at)) = self.plan.visit.as_ref().zip(recovered_at(self)) else {
            return Vec::new();
        };
        let replies = clients.error_replies();
        let began_at = self.began_at();
        let earlier = &replies[..replies.partition_point(|reply| reply.at < began_at)];

        let mut groups = BTreeMap::<_, Vec<&ErrorReply>>::new();
        for reply in replies.iter().filter(|reply| reply.at >= recovered_at) {
            let key = (reply.node, &reply.command, &reply.code);
            groups.entry(key).or_default().push(reply);
        }

        let mut errors = Vec::new();
        for ((node, command, code), alike) in groups {
            let was_replica = |reply: &&ErrorReply| {
                node.is_some_and(|node| self.role_at(node, reply.at) == Some(Role::Replica))
            };
            errors.push(LateErrors {
                node: node.map(|node| self.plan.node_name(node).to_owned()),
                is_replica: alike.iter().all(was_replica),
                command: command.clone(),
                code: code.clone(),
                count: alike.len() as u64,
                last_at_ns: alike[alike.len() - 1].at.0,
                is_usual: earlier
                    .iter()
                    .any(|reply| reply.command == *command && reply.code == *code),
            });
        }
        errors.sort_by_key(|errors| (errors.is_usual, Reverse(errors.count)));
        errors
    }

    /// Returns the role that a node had last reported by `time`.
    pub fn role_at(&self, node: NodeId, time: Time) -> Option<Role> {
        let mut reports = self.events.roles.iter();
        let (.., role) = reports.rfind(|(at, id, _)| *id == node && *at <= time)?;
        Some(*role)
    }
}
