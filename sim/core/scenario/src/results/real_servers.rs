//! The section of a report that identifies the real server binaries that were run.

use std::collections::{BTreeMap, BTreeSet};

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::results::{CheckEvidence, CheckId, RedirectPatternSummary};
use crate::scenario::Plan;
use rebound_server::valkey::{Behaviour, ServerBuild};

/// The real servers of a run.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct RealServersReport {
    /// The binaries, the default one first.
    pub builds: Vec<ServerBuild>,
    /// The checks that cannot be judged from outside a server.
    pub not_judged: Vec<CheckId>,
    /// The runs in which a server crashed, by the failed assertion, the innermost function, or `unknown`.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub crashes: BTreeMap<String, RedirectPatternSummary>,
    /// In a single run, the commands of `send` and `exercise` that got an error which blames the server.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub failed_commands: BTreeSet<String>,
}

impl RealServersReport {
    /// Describes the runs of `plan` under `version`. Returns `None` for a modelled version.
    pub fn of(version: &Behaviour, plan: &Plan) -> Option<RealServersReport> {
        let checks = CheckId::ALL.into_iter();
        version.binaries().map(|binaries| RealServersReport {
            builds: binaries.builds(),
            crashes: BTreeMap::new(),
            failed_commands: BTreeSet::new(),
            not_judged: checks.filter(|check| !can_judge(plan, *check)).collect(),
        })
    }
}

/// Returns whether the replies, logs and `INFO` of real servers are enough to judge a check.
pub fn can_judge(plan: &Plan, check: CheckId) -> bool {
    match check.description().evidence {
        CheckEvidence::Trace | CheckEvidence::RealServerInternals => true,
        CheckEvidence::MarkedValues => !plan.has_external_clients(),
        CheckEvidence::ModelInternals => false,
    }
}
