//! The report of one run.

use rebound_engine::{CompactSort, Time};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::sync::Arc;

use super::cause::{CauseCount, Causes};
use super::finding_data::FindingCauseAndSubjects;
use super::resyncs::ResyncCounts;
use super::service::ClientGroupReport;
use super::steps::{BudgetExhaustion, StepReport};
use super::{CallCounts, CheckId, ClientTraffic, Owner, RunCoverage, RunHarm};
use crate::scenario::FormerDefaults;
use crate::scenario::programs::ProgramReport;
use rebound_client::ClientId;
use strum::IntoStaticStr;

/// The model version. One scenario, behaviour and seed give one trace and one set of findings within
/// a version. `.ci/update-model --raise` raises it, and a test fails if a run changes without that.
pub const MODEL: &str = "25";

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
    /// No finding, but a step did not take effect, a budget ran out or the model lacks something.
    Inconclusive,
}

impl Verdict {
    /// Returns the name in reports.
    pub fn name(self) -> &'static str {
        self.into()
    }
}

/// The report of one run: `rebound run --format json`.
///
/// It accepts unknown fields, because that command adds the fields of the run's explanation.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct RunReport {
    /// Always `rebound.run/1`.
    pub schema: String,
    /// The scenario's name.
    pub scenario: String,
    /// The values that the scenario has taken from the defaults of format 1. Missing if there are none.
    #[serde(default, skip_serializing_if = "FormerDefaults::is_empty")]
    pub former_defaults: FormerDefaults,
    /// Hash of the scenario file, 32 hexadecimal digits.
    pub scenario_hash: String,
    /// The behaviour that nodes followed.
    #[serde(rename = "behaviour")]
    pub version: String,
    /// The rules that were taken from Valkey's source and never compared with a real server, such
    /// as `clusters of 9.2`. Missing if all were compared.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub not_compared: Option<String>,
    /// The proposed rule for the hand-over, if the scenario states one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub stated_rule: Option<String>,
    /// The binaries, if the servers were real.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub real_servers: Option<super::RealServersReport>,
    /// The model's version.
    pub model: String,
    /// The seed, as a decimal string.
    pub seed: String,
    /// The names of the given choices that the run never drew, because they come from another
    /// scenario or version. Missing if there are none.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub unmet_choices: Vec<String>,
    /// The verdict.
    pub verdict: Verdict,
    /// The outcome of each timeline step.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub steps: Vec<StepReport>,
    /// The point at which a budget stopped the run. Missing if the run reached its end.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub stopped: Option<BudgetExhaustion>,
    /// The checks that are on by default and that the scenario turns off.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub checks_off: Vec<CheckId>,
    /// Hash of the trace, 32 hexadecimal digits.
    pub trace_hash: String,
    /// The number of events.
    pub events: u64,
    /// The requests that servers received, with each command of a transaction. Missing unless they
    /// outnumber the events.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub requests: Option<u64>,
    /// Virtual time that passed, in nanoseconds.
    pub virtual_ns: u64,
    /// Clients.
    pub clients: ClientCounts,
    /// Logical commands.
    pub commands: CommandCounts,
    /// Lost and duplicated writes.
    pub writes: WriteCounts,
    /// Redirects that commands received.
    pub hops: RedirectCounts,
    /// The redirects of each bounced command after its first.
    pub bounces: BounceCounts,
    /// The hand-overs, and the requests that met them. Missing if there was no hand-over, or a
    /// stored report lacks them.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub hand_overs: Option<HandOverCounts>,
    /// Errors that reached applications, by code.
    pub errors: BTreeMap<String, u64>,
    /// The latencies, outages and errors of each client group, in the scenario's order.
    #[serde(default)]
    pub groups: Vec<ClientGroupReport>,
    /// The resyncs of each node.
    #[serde(default)]
    pub resyncs: BTreeMap<String, ResyncCounts>,
    /// Connections that were opened.
    pub connections_opened: u64,
    /// The first few findings of each cause, with at least one for each of its owners. Those behind
    /// the worst harm come first.
    pub findings: Vec<Finding>,
    /// The number of findings of each check, including those that `findings` omits.
    pub findings_total: BTreeMap<String, u64>,
    /// The number of clients affected by each check's findings. Checks about nodes or keys are
    /// omitted.
    #[serde(default)]
    pub findings_clients: BTreeMap<String, u64>,
    /// The causes of the findings, by check.
    #[serde(default)]
    pub causes: Causes<CauseCount>,
    /// The programs that took part. Missing if there were none.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub programs: Vec<ProgramReport>,
    /// The failures on the connections of real clients. Missing if the run had no real client.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub traffic: Vec<ClientTraffic>,
    /// The calls that programs reported in `REBOUND_CALLS`. If it is missing, the counts are unknown.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub calls: Option<CallCounts>,
    /// The number of messages that subscribers missed, by the time of their publication.
    #[serde(skip)]
    pub lost_messages: Vec<(Time, u64)>,
    /// Every client that the `bounce` check flagged, in the scenario's order. If it is missing, they
    /// are unknown: the check was off or could not judge the run, or a stored report lacks them.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub bounced_clients: Option<Vec<BouncedClient>>,
    /// The harm to the clients. Missing if the run was not judged, or a stored report lacks it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub harm: Option<RunHarm>,
    /// The parts of the scenario that the run exercised. Missing if a stored report lacks them.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub coverage: Option<RunCoverage>,
}

/// A client with commands that were redirected more often than the `bounce` check allows.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct BouncedClient {
    /// The client, as `group/number`.
    pub client: String,
    /// The number of its bounced commands, including failed and unfinished ones.
    pub commands: u64,
    /// The highest number of redirects of one command.
    pub max_chain: u64,
    /// The virtual time of the first redirect of those commands, in nanoseconds.
    pub since_ns: u64,
    /// The virtual time of their last redirect, in nanoseconds.
    pub until_ns: u64,
}

/// Client counts.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct ClientCounts {
    /// All clients.
    pub total: u64,
    /// Clients with more consecutive redirects than the `bounce` check allows.
    pub flagged: u64,
}

/// Counts of logical commands.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct CommandCounts {
    /// Issued by applications.
    pub issued: u64,
    /// Served.
    pub served: u64,
    /// Ended with an error.
    pub failed: u64,
    /// Still pending when the run ended.
    pub unfinished: u64,
}

impl CommandCounts {
    pub(crate) fn add(&mut self, others: &CommandCounts) {
        self.issued += others.issued;
        self.served += others.served;
        self.failed += others.failed;
        self.unfinished += others.unfinished;
    }
}

/// Counts of lost and duplicated writes.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct WriteCounts {
    /// Commands whose acknowledged writes were gone at the end (counted by `lost-write`).
    pub lost: u64,
    /// Writes that were executed twice because a client retried them.
    pub duplicated: u64,
}

/// Counts of the hand-overs of `FAILOVER`, and of the requests that met them.
#[derive(Copy, Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct HandOverCounts {
    /// All hand-overs.
    pub total: u64,
    /// The hand-overs that at least one request met.
    pub met: u64,
    /// The commands that reached the old primary during a hand-over, or its target before the
    /// promotion. A command counts once for each hand-over. If the scenario states a rule, these
    /// are instead the commands to which the rule applied.
    pub requests: u64,
}

impl HandOverCounts {
    pub(crate) fn add(&mut self, others: HandOverCounts) {
        self.total += others.total;
        self.met += others.met;
        self.requests += others.requests;
    }
}

/// Redirects of a run.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct RedirectCounts {
    /// All redirects.
    pub total: u64,
    /// The highest number of redirects of one command.
    pub max_chain: u64,
    /// Commands by their number of redirects, starting at zero. The last entry includes all longer
    /// chains.
    pub histogram: Vec<u64>,
}

/// The bounces of a run. A command bounces if it receives more redirects than the `bounce` check
/// allows, and each of them after its first is a bounce.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct BounceCounts {
    /// All bounces.
    pub total: u64,
    /// The highest number of bounces of one command.
    pub max: u64,
}

impl BounceCounts {
    /// Counts the bounces of one command.
    pub fn add_command(&mut self, bounces: u64) {
        self.total += bounces;
        self.max = self.max.max(bounces);
    }
}

/// A violation that a check found.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Finding {
    /// The check.
    pub check: CheckId,
    /// The cause, by which `causes` counts it.
    #[serde(default)]
    pub cause: String,
    /// The virtual time, in nanoseconds.
    pub at_ns: u64,
    /// The node, where one is concerned.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub node: Option<String>,
    /// The client, as `group/number`, where one is concerned.
    pub client: Option<String>,
    /// The command, as `NAME #number` in its client's numbering, where one is concerned.
    pub command: Option<String>,
    /// The redirects of the command, if the finding is about them.
    pub chain: Vec<RedirectChainHop>,
    /// An explanation in a sentence or two.
    pub why: String,
    /// The command that replays the run.
    pub replay: String,
    /// The party that is responsible.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub owner: Option<Owner>,
    /// The typed data from which the fields above were rendered. A stored report lacks it.
    #[serde(skip)]
    pub data: Option<FindingCauseAndSubjects>,
}

impl RunReport {
    /// The value of [`RunReport::schema`].
    pub const SCHEMA: &str = "rebound.run/1";

    /// Returns the size of the run for a budget, in events. One event can carry a whole pipeline or
    /// transaction, each of whose commands costs about as much as an event.
    pub fn effective_events(&self) -> u64 {
        self.requests
            .unwrap_or(self.events)
            .max(self.commands.issued)
    }

    /// Returns whether the scenario states a rule that applied to no request of this run.
    pub fn has_untested_rule(&self) -> bool {
        self.stated_rule.is_some() && self.hand_overs.is_none_or(|counts| counts.requests == 0)
    }

    /// Returns the verdict as one of several seeds, of which only one needs to test a stated rule.
    pub fn verdict_among_seeds(&self) -> Verdict {
        let is_sound = self.findings_total.is_empty() && !self.steps.iter().any(StepReport::failed);
        if self.has_untested_rule() && is_sound {
            Verdict::Clean
        } else {
            self.verdict
        }
    }

    /// Returns whether two executions of one run agree. What a real program prints and the
    /// processor time that it takes may differ.
    pub fn agrees_with(&self, other: &RunReport) -> bool {
        let without_programs = |report: &RunReport| RunReport {
            programs: Vec::new(),
            traffic: Vec::new(),
            ..report.clone()
        };
        self == other || without_programs(self) == without_programs(other)
    }

    /// Returns the names of the checks that have a finding.
    pub fn found(&self) -> impl Iterator<Item = &str> {
        self.findings_total
            .iter()
            .filter(|(_, count)| **count > 0)
            .map(|(check, _)| check.as_str())
    }

    /// Groups the reported findings by check and cause, the most important cause first.
    pub fn by_cause(&self) -> Vec<FindingsOfCause<'_>> {
        let mut causes: Vec<FindingsOfCause<'_>> = Vec::new();
        for finding in &self.findings {
            let of = |group: &&mut FindingsOfCause<'_>| {
                let first = group.findings[0];
                (first.check, &first.cause) == (finding.check, &finding.cause)
            };
            if let Some(group) = causes.iter_mut().find(of) {
                group.findings.push(finding);
                continue;
            }
            let counts = self.causes.get(finding.check.name());
            causes.push(FindingsOfCause {
                findings: vec![finding],
                count: counts.and_then(|counts| counts.get(&finding.cause)),
            });
        }
        causes.compact_sort_by_key(|group| !group.findings[0].check.is_root_cause());
        causes
    }

    /// Returns the reported findings, the most important cause first and the longest redirect chain
    /// first within a cause.
    pub fn worst_first(&self) -> Vec<&Finding> {
        let causes = self.by_cause();
        causes
            .iter()
            .flat_map(FindingsOfCause::worst_first)
            .collect()
    }
}

/// The findings of one cause.
#[derive(Clone, Debug)]
pub struct FindingsOfCause<'r> {
    /// The reported findings, in order. There is at least one.
    pub findings: Vec<&'r Finding>,
    /// The totals, which include omitted findings. Older reports lack them.
    pub count: Option<&'r CauseCount>,
}

impl<'r> FindingsOfCause<'r> {
    /// Returns the findings with the most redirects first, and otherwise in the order of the report.
    /// Those with another harm or owner than the report's first come last.
    pub fn worst_first(&self) -> Vec<&'r Finding> {
        let rank = |finding: &Finding| (finding.harm(), finding.owner());
        let first = self.findings.first().map(|finding| rank(finding));

        let mut findings = self.findings.clone();
        findings.compact_sort_by_key(|finding| {
            let is_lesser = Some(rank(finding)) != first;
            (is_lesser, std::cmp::Reverse(finding.chain.len()))
        });
        findings
    }
}

impl Finding {
    /// Returns the client that the finding is about. See [`Finding::data`].
    pub fn client_id(&self) -> Option<ClientId> {
        self.data.as_ref()?.client
    }

    /// Returns the virtual time that best shows the finding, in nanoseconds: that of a chain's
    /// second redirect, the first that can bounce, or else that of the finding.
    pub fn shows_at(&self) -> u64 {
        self.chain.get(1).map_or(self.at_ns, |hop| hop.at_ns)
    }

    /// The default number of findings that a report keeps for each cause.
    pub const KEPT_PER_CAUSE: u64 = 10;
}

/// One redirect.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct RedirectChainHop {
    /// The virtual time at which the client received it, in nanoseconds.
    pub at_ns: u64,
    /// The details. A chain can have thousands of redirects, so equal ones share them.
    #[serde(flatten)]
    pub what: Arc<RedirectEndpoints>,
}

// With `flatten`, a parse error would lose its position and the list of expected fields.
impl<'de> Deserialize<'de> for RedirectChainHop {
    fn deserialize<D: serde::Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        #[derive(Deserialize)]
        #[serde(deny_unknown_fields, expecting = "struct ChainHop")]
        struct SerializedRedirectHop {
            at_ns: u64,
            node: String,
            to: String,
            via: Option<String>,
            bounce: bool,
            belief: String,
        }
        let flat = SerializedRedirectHop::deserialize(deserializer)?;
        Ok(RedirectChainHop {
            at_ns: flat.at_ns,
            what: Arc::new(RedirectEndpoints {
                node: flat.node,
                to: flat.to,
                via: flat.via,
                bounce: flat.bounce,
                belief: flat.belief,
            }),
        })
    }
}

/// The source and target of a redirect.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, JsonSchema)]
pub struct RedirectEndpoints {
    /// The node that redirected.
    pub node: String,
    /// The address to which it redirected, or the node to which a real client went instead.
    pub to: String,
    /// In a cluster, the error and its slot: `MOVED 7000` or `ASK 7000`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub via: Option<String>,
    /// True if the target had already redirected the command.
    pub bounce: bool,
    /// The node's replication status, such as `replica, failover-in-progress, link down`.
    pub belief: String,
}
