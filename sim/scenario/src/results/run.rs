//! The report of one run.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::sync::Arc;

use super::CheckId;
use super::cause::{CauseCount, Causes};
use super::finding_data::FindingData;
use super::resyncs::Resyncs;
use super::service::GroupReport;
use super::steps::{BudgetStop, StepReport};
use rebound_client::ClientId;
use strum::IntoStaticStr;

/// The model version. One scenario, behaviour and seed give one trace and one set of findings within
/// a version. `.ci/update-model --raise` raises it, and a test fails if a run changes without that.
pub const MODEL: &str = "3";

/// The verdict on a run.
#[derive(
    Copy,
    Clone,
    Debug,
    PartialEq,
    Eq,
    PartialOrd,
    Ord,
    Serialize,
    Deserialize,
    JsonSchema,
    IntoStaticStr,
)]
#[serde(rename_all = "kebab-case")]
#[strum(serialize_all = "kebab-case")]
pub enum Verdict {
    /// Every step took effect, and no check has a finding.
    Clean,
    /// At least one finding.
    Flagged,
    /// No finding, but a step did not take effect or a budget ran out.
    Inconclusive,
}

impl Verdict {
    /// The word by which reports call it.
    pub fn name(self) -> &'static str {
        self.into()
    }
}

/// The report of one run: `rebound run --format json`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct RunReport {
    /// Always `rebound.run/1`.
    pub schema: String,
    /// The scenario's name.
    pub scenario: String,
    /// Hash of the scenario file, 32 hexadecimal digits.
    pub scenario_hash: String,
    /// The behaviour that nodes followed.
    pub behaviour: String,
    /// What of its rules was read in the source and never compared with a real server, such as
    /// `clusters of 9.2`; missing if all were.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub not_compared: Option<String>,
    /// The binaries, if the servers were real.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub real_servers: Option<super::RealServersReport>,
    /// The model's version.
    pub model: String,
    /// The seed, as a decimal string.
    pub seed: String,
    /// The names of the choices that the run was given in place of a seed's and that no question
    /// asked for: they come from another scenario or version. Missing if there are none.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub unmet_choices: Vec<String>,
    /// The verdict.
    pub verdict: Verdict,
    /// The outcome of each timeline step.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub steps: Vec<StepReport>,
    /// Where a budget stopped the run. Missing if the run reached its end.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub stopped: Option<BudgetStop>,
    /// The checks that are on by default and that the scenario turns off.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub checks_off: Vec<CheckId>,
    /// Hash of the trace, 32 hexadecimal digits.
    pub trace_hash: String,
    /// Events that happened.
    pub events: u64,
    /// Virtual time that passed, in nanoseconds.
    pub virtual_ns: u64,
    /// Clients.
    pub clients: Clients,
    /// Logical commands.
    pub commands: Commands,
    /// Writes that did not go as they should.
    pub writes: Writes,
    /// Redirects that were followed.
    pub hops: Hops,
    /// Redirects that led back to a node which had already redirected the command.
    pub bounces: Bounces,
    /// Errors that reached applications, by code.
    pub errors: BTreeMap<String, u64>,
    /// What the applications of each group of clients felt, in the scenario's order.
    #[serde(default)]
    pub groups: Vec<GroupReport>,
    /// How replicas synchronized with their primaries, by node.
    #[serde(default)]
    pub resyncs: BTreeMap<String, Resyncs>,
    /// Connections that were opened.
    pub connections_opened: u64,
    /// What the checks found, the most important check's and cause's first, each one's in order of
    /// time; of each cause the first few.
    pub findings: Vec<Finding>,
    /// How many findings each check has, the ones that were not kept included.
    pub findings_total: BTreeMap<String, u64>,
    /// How many clients each check's findings are about; without checks whose findings are about
    /// nodes or keys.
    #[serde(default)]
    pub findings_clients: BTreeMap<String, u64>,
    /// The causes of the findings, by check.
    #[serde(default)]
    pub causes: Causes<CauseCount>,
}

/// Clients of a run.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Clients {
    /// How many there were.
    pub total: u64,
    /// How many met more redirects in a row than the `bounce` check allows.
    pub flagged: u64,
}

/// Logical commands of a run.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Commands {
    /// Issued by applications.
    pub issued: u64,
    /// Served.
    pub served: u64,
    /// Ended with an error.
    pub failed: u64,
    /// Without an end when the run ended.
    pub unfinished: u64,
}

impl Commands {
    /// Adds others.
    pub(crate) fn add(&mut self, others: &Commands) {
        self.issued += others.issued;
        self.served += others.served;
        self.failed += others.failed;
        self.unfinished += others.unfinished;
    }
}

/// Writes of a run that did not go as they should.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Writes {
    /// Commands whose acknowledged writes were gone at the end (counted by `lost-write`).
    pub lost: u64,
    /// Writes that were carried out twice, because a client sent them again.
    pub duplicated: u64,
}

/// Redirects of a run.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Hops {
    /// All of them.
    pub total: u64,
    /// The most that one command met.
    pub max_chain: u64,
    /// Commands by the number of redirects that they met, from none upwards; the last place
    /// counts that many and more.
    pub histogram: Vec<u64>,
}

/// Bounces of a run.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Bounces {
    /// All of them.
    pub total: u64,
    /// The most that one command met.
    pub max: u64,
}

/// Something that a check found.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Finding {
    /// The check.
    pub check: CheckId,
    /// The cause, by which `causes` counts it.
    #[serde(default)]
    pub cause: String,
    /// When, in nanoseconds of virtual time.
    pub at_ns: u64,
    /// The node, where one is concerned.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub node: Option<String>,
    /// The client, as `group/number`, where one is concerned.
    pub client: Option<String>,
    /// The command, as `NAME #number of the client's`, where one is concerned.
    pub command: Option<String>,
    /// The redirects of the command, where that is the matter.
    pub chain: Vec<ChainHop>,
    /// What happened and why, in a sentence or two.
    pub why: String,
    /// The command that tells the story of this run.
    pub replay: String,
    /// The typed data from which the fields above were rendered. A report that was read from JSON
    /// has none.
    #[serde(skip)]
    pub data: Option<FindingData>,
}

impl RunReport {
    /// The value of [`RunReport::schema`].
    pub const SCHEMA: &str = "rebound.run/1";

    /// The checks that have a finding, by name.
    pub fn found(&self) -> impl Iterator<Item = &str> {
        self.findings_total
            .iter()
            .filter(|(_, count)| **count > 0)
            .map(|(check, _)| check.as_str())
    }

    /// The findings that are kept, by check and cause, the most important cause first.
    pub fn by_cause(&self) -> Vec<Alike<'_>> {
        let mut causes: Vec<Alike<'_>> = Vec::new();
        for finding in &self.findings {
            let of = |alike: &&mut Alike<'_>| {
                let first = alike.findings[0];
                (first.check, &first.cause) == (finding.check, &finding.cause)
            };
            if let Some(alike) = causes.iter_mut().find(of) {
                alike.findings.push(finding);
                continue;
            }
            let counts = self.causes.get(finding.check.name());
            causes.push(Alike {
                findings: vec![finding],
                count: counts.and_then(|counts| counts.get(&finding.cause)),
            });
        }
        // A crash usually explains the other findings, although its check comes last.
        causes.sort_by_key(|alike| alike.findings[0].check != CheckId::ServerCrash);
        causes
    }

    /// The findings that are kept, the most important cause first, and of each cause the worst.
    pub fn worst_first(&self) -> Vec<&Finding> {
        let causes = self.by_cause();
        causes.iter().flat_map(Alike::worst_first).collect()
    }
}

/// The findings of one cause.
#[derive(Clone, Debug)]
pub struct Alike<'r> {
    /// Those that are kept, in their order; there is at least one.
    pub findings: Vec<&'r Finding>,
    /// How many there were; absent in a report of an earlier build.
    pub count: Option<&'r CauseCount>,
}

impl<'r> Alike<'r> {
    /// The findings, those with the most redirects first.
    pub fn worst_first(&self) -> Vec<&'r Finding> {
        let mut findings = self.findings.clone();
        findings.sort_by_key(|finding| std::cmp::Reverse(finding.chain.len()));
        findings
    }
}

impl Finding {
    /// Returns the client that the finding is about. See [`Finding::data`].
    pub fn client_id(&self) -> Option<ClientId> {
        self.data.as_ref()?.client
    }

    /// The instant at which to look at it: of a chain its second redirect, which is the first that
    /// can lead back, or else when it was found.
    pub fn shows_at(&self) -> u64 {
        self.chain.get(1).map_or(self.at_ns, |hop| hop.at_ns)
    }

    /// How many findings of one cause a report keeps, if nobody asks for more.
    pub const KEPT_PER_CAUSE: u64 = 10;
}

/// One redirect.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct ChainHop {
    /// When the client met it, in nanoseconds of virtual time.
    pub at_ns: u64,
    /// What it was. A chain can have thousands of redirects, and those that are alike share this.
    #[serde(flatten)]
    pub what: Arc<Redirection>,
}

// Read through `flatten`, a mistake would lose its place and the names that were expected.
impl<'de> Deserialize<'de> for ChainHop {
    fn deserialize<D: serde::Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        #[derive(Deserialize)]
        #[serde(deny_unknown_fields, expecting = "struct ChainHop")]
        struct Flat {
            at_ns: u64,
            node: String,
            to: String,
            via: Option<String>,
            bounce: bool,
            belief: String,
        }
        let flat = Flat::deserialize(deserializer)?;
        Ok(ChainHop {
            at_ns: flat.at_ns,
            what: Arc::new(Redirection {
                node: flat.node,
                to: flat.to,
                via: flat.via,
                bounce: flat.bounce,
                belief: flat.belief,
            }),
        })
    }
}

/// Who sent a client where.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, JsonSchema)]
pub struct Redirection {
    /// The node that redirected.
    pub node: String,
    /// The address to which it redirected.
    pub to: String,
    /// In a cluster, the reply by which it did: `MOVED 7000` or `ASK 7000`, with the slot.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub via: Option<String>,
    /// Whether that led back to a node which had already redirected the command.
    pub bounce: bool,
    /// What the node believed of itself, such as `replica, failover-in-progress, link down`.
    pub belief: String,
}
