//! The account that a report gives of an imitated service.

use itertools::Itertools;
use rebound_scenario::scenario::{ManagedService, Plan};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::endpoint_ttl;
use super::profiles::{PlatformProfile, Sourced, assumed};

const OWN_CHOICE: &str = "Rebound's approximation";

/// The managed service that the servers imitate.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct PlatformReport {
    /// The value of `--platform`.
    pub name: ManagedService,
    /// The sentence that says that no service was measured.
    pub notice: String,
    /// The behaviours of the imitation, except those that the user has set.
    pub facts: Vec<PlatformFact>,
}

/// One behaviour of an imitated service.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct PlatformFact {
    /// The behaviour, as a clause.
    pub text: String,
    /// The kind of evidence.
    pub basis: PlatformFactBasis,
    /// The vendor's page, the users' reports, or the reason for an assumption.
    pub source: String,
}

/// The kind of evidence for a behaviour.
#[derive(Copy, Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema, strum::Display)]
#[serde(rename_all = "lowercase")]
pub enum PlatformFactBasis {
    /// The vendor states it.
    Documented,
    /// Only users state it.
    #[strum(to_string = "Reported by users")]
    Reported,
    /// No source that Rebound knows states it.
    Assumed,
}

impl PlatformReport {
    /// Describes the service that a scenario imitates, if any.
    pub fn of(plan: &Plan) -> Option<PlatformReport> {
        let platform = plan.platform?;
        let mut facts = if plan.cluster.is_some() {
            cluster_facts(PlatformProfile::of(platform), plan)
        } else {
            endpoint_facts(PlatformProfile::of(platform), plan)
        };
        if let Some(version) = &PlatformProfile::of(platform).server_version {
            facts.push(version.fact(format!("the service runs version {}", version.value)));
        }

        Some(PlatformReport {
            name: platform,
            notice: format!(
                "This imitates the documentation of {}. No service was measured.",
                PlatformProfile::of(platform).title
            ),
            facts,
        })
    }

    /// Returns the notice, and a sentence for each kind of evidence.
    pub fn sentences(&self) -> Vec<String> {
        use PlatformFactBasis::{Assumed, Documented, Reported};

        let mut sentences = vec![self.notice.clone()];
        for basis in [Documented, Reported, Assumed] {
            let facts = self
                .facts
                .iter()
                .filter(|fact| fact.basis == basis)
                .collect_vec();
            if facts.is_empty() {
                continue;
            }

            let by_source = facts.chunk_by(|one, next| one.source == next.source);
            let mut clauses = by_source.map(|group| {
                let texts = group.iter().map(|fact| &fact.text).join(", ");
                format!("{texts} ({})", group[0].source)
            });
            sentences.push(format!("{basis}: {}.", clauses.join("; ")));
        }
        sentences
    }
}

impl<T> Sourced<T> {
    fn fact(&self, text: impl Into<String>) -> PlatformFact {
        PlatformFact {
            text: text.into(),
            basis: self.basis,
            source: self.source.to_owned(),
        }
    }
}

fn endpoint_facts(profile: &PlatformProfile, plan: &Plan) -> Vec<PlatformFact> {
    let mut facts = Vec::new();

    let record = &profile.record_ttl;
    if endpoint_ttl(plan) == record.value {
        facts.push(match record.value {
            Some(ttl) => record.fact(format!("the DNS record that moves has a TTL of {ttl}")),
            None => record.fact("the address stays"),
        });
    }

    let maintenance = &profile.maintenance_time;
    let repair = &profile.repair_time;
    let silent = &profile.closes_silent_connections;
    facts.extend([
        profile
            .closes_connections
            .fact("maintenance closes the connections"),
        maintenance.fact(format!("maintenance takes {}", maintenance.value)),
        repair.fact(format!(
            "a failed primary is replaced after {}",
            repair.value
        )),
        silent.fact(if silent.value {
            "the connections to a silent host are closed"
        } else {
            "the connections to a silent host stay open"
        }),
    ]);

    if let Some(evidence) = &profile.serves_in_maintenance {
        facts.push(
            evidence
                .fact("maintenance can also go on serving writes, as in the drill planned-online"),
        );
    }
    if let Some(evidence) = &profile.leaves_connections {
        facts.push(evidence.fact("writes can also get READONLY, as in planned-readonly"));
    }
    facts.push(
        assumed((), OWN_CHOICE).fact("a node that has closed its connections refuses new ones"),
    );
    facts
}

fn cluster_facts(profile: &PlatformProfile, plan: &Plan) -> Vec<PlatformFact> {
    let config = &plan.nodes[0].config;
    let mut facts = Vec::new();

    let timeout = &profile.node_timeout;
    if config.cluster_node_timeout == timeout.value {
        facts.push(timeout.fact(format!("cluster-node-timeout is {}", timeout.value)));
    }

    let coverage = &profile.requires_full_coverage;
    if config.cluster_require_full_coverage == coverage.value {
        facts.push(coverage.fact(if coverage.value {
            "a failed shard stops the others"
        } else {
            "a failed shard does not stop the others"
        }));
    }

    facts.push(
        assumed((), OWN_CHOICE).fact("clients start at the nodes, which fail over as Valkey's do"),
    );
    facts
}
