//! The part of a report that identifies real servers.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::results::CheckId;
use crate::scenario::Plan;
use crate::valkey::Behaviour;

/// A server binary.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[non_exhaustive]
pub struct ServerBuild {
    /// The node or Sentinel that runs it. Absent for the default binary.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub node: Option<String>,
    /// `valkey` or `redis`.
    pub product: String,
    /// The version that `--version` prints.
    pub version: String,
    /// The XXH3-128 hash of the executable, as `xxhsum -H2` prints it.
    pub hash: String,
}

impl ServerBuild {
    /// Returns the first eight digits of the hash.
    pub fn short_hash(&self) -> &str {
        self.hash.get(..8).unwrap_or(&self.hash)
    }

    /// Returns a label such as `valkey-9.1.0@5f3a09c1` or `old=redis-7.0.15@77b20c4e`.
    pub fn label(&self) -> String {
        let node = self.node.as_ref().map(|node| format!("{node}="));
        let (node, hash) = (node.unwrap_or_default(), self.short_hash());
        format!("{node}{}-{}@{hash}", self.product, self.version)
    }
}

/// The real servers of a run.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[non_exhaustive]
pub struct RealServersReport {
    /// The binaries, the default one first.
    pub builds: Vec<ServerBuild>,
    /// The checks that cannot be judged from outside a server.
    pub not_judged: Vec<CheckId>,
}

impl RealServersReport {
    /// Describes the runs of `plan` under `behaviour`. Returns `None` for a modelled version.
    pub fn of(behaviour: &Behaviour, plan: &Plan) -> Option<RealServersReport> {
        let checks = CheckId::ALL.into_iter();
        behaviour.launcher().map(|launcher| RealServersReport {
            builds: launcher.builds(),
            not_judged: checks.filter(|check| !can_judge(plan, *check)).collect(),
        })
    }
}

/// Returns whether the replies, logs and `INFO` of real servers are enough to judge a check.
pub(crate) fn can_judge(plan: &Plan, check: CheckId) -> bool {
    // These recognize a write or a message by contents that only the model's clients send.
    let needs_marked_values = matches!(
        check,
        CheckId::LostWrite
            | CheckId::DuplicateWrite
            | CheckId::StaleRead
            | CheckId::Linearizability
            | CheckId::LostMessage
    );
    // `undone-migration` needs each step of an atomic slot migration, with its slots and both ends.
    check != CheckId::UndoneMigration && !(needs_marked_values && plan.visit.is_some())
}
