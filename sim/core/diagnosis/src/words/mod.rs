//! The sentences for annotations and diagnoses. This stage sees no state, so it concludes nothing.

mod annotations;
mod client;
mod delays;
mod findings;
mod origins;
mod phrases;
mod servers;
mod wire;

use rebound_net::HostId;
use rebound_scenario::scenario::{Plan, QuotedName};
use rebound_server::sentinel::SentinelId;
use rebound_server::valkey::{Addr, NodeId};

pub use self::phrases::{count, count_votes, join_nodes, join_with_and, short_span, times};
use crate::governing::GoverningSetting;
use crate::state::{RoleLogEntry, RoleTransition};

/// Words the facts of a run, with the names of its plan.
#[derive(Copy, Clone)]
pub struct Wording<'a>(pub &'a Plan);

/// The reason for a phase of an outage, and the setting that governs its length.
pub(crate) struct PhaseClause {
    pub(crate) text: String,
    pub(crate) setting: Option<GoverningSetting>,
}

impl PhaseClause {
    fn governed_by(self, setting: GoverningSetting) -> PhaseClause {
        let setting = Some(setting);
        PhaseClause { setting, ..self }
    }

    fn after(mut self, start: &str) -> PhaseClause {
        self.text.insert_str(0, start);
        self
    }

    fn with_detail(mut self, detail: Option<String>) -> PhaseClause {
        if let Some(detail) = detail {
            self.text += &format!(": {detail}");
        }
        self
    }
}

/// Formats a [`PhaseClause`].
macro_rules! clause {
    ($($arguments:tt)*) => {
        PhaseClause { text: format!($($arguments)*), setting: None }
    };
}
use clause;

/// Returns `text` if it applies, and otherwise nothing.
fn only_if(applies: bool, text: &str) -> &str {
    if applies { text } else { "" }
}

impl Wording<'_> {
    fn node(self, id: NodeId) -> String {
        self.0.quoted_node(id).to_string()
    }

    fn host_at(self, address: Addr) -> String {
        QuotedName(self.0.names().host_at(address)).to_string()
    }

    fn host(self, host: HostId) -> String {
        self.0.names().quoted().host(host)
    }

    fn sentinel(self, id: SentinelId) -> String {
        self.0.names().sentinel(id)
    }

    fn nodes(self, nodes: &[NodeId]) -> String {
        let names: Vec<_> = nodes.iter().map(|node| self.node(*node)).collect();
        join_nodes(&names)
    }

    fn role_changes(self, entries: &[RoleLogEntry]) -> String {
        let changes = entries.iter().map(|entry| {
            let became = match entry.became {
                RoleTransition::Primary => "became a primary",
                RoleTransition::Replica => "became a replica",
                RoleTransition::Forced => "forced a failover",
                RoleTransition::Dead => "died",
            };
            format!("{} {became} at {}", self.node(entry.node), entry.at)
        });
        join_with_and(&changes.collect::<Vec<_>>())
    }
}
