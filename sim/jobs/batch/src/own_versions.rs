//! The processes that keep their own version while `bisect` or `compare` varies the run's.

use std::collections::BTreeMap;

use itertools::Itertools;
use rebound_diagnosis::words::join_nodes;
use rebound_sim::scenario::{Plan, QuotedName, Removal, SENTINEL, ScenarioOverride, shell_word};
use rebound_sim::sentinel::Release;
use rebound_sim::valkey::Behaviour;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::seeds::Seeds;

/// The releases of Sentinel that a printed command compares: the last of each series.
const SENTINEL_RELEASES: [&str; 4] = ["8.1", "9.0", "9.1", "9.2"];

/// The processes whose version is not that of each row, and the commands that vary them.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct OwnVersions {
    /// The processes, in the scenario's order.
    pub processes: Vec<OwnVersion>,
    /// The command in which every node and restart has the version of its row. Missing if none has
    /// its own.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub vary_nodes: Option<String>,
    /// The command that compares releases of Sentinel. Missing if the Sentinels follow the rows.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub vary_sentinels: Option<String>,
}

/// A process whose version is not that of each row.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct OwnVersion {
    /// A node, one Sentinel, or `sentinel` for all Sentinels.
    pub process: String,
    /// Its version.
    pub version: String,
    /// The reason why it has that version.
    pub source: OwnVersionSource,
}

/// The reason why a process has its own version.
#[derive(
    Copy, Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema,
)]
#[serde(rename_all = "kebab-case")]
pub enum OwnVersionSource {
    /// The scenario or `--set` names it for this node.
    Node,
    /// A restart names it.
    Restart,
    /// The scenario or `--set` names it for all Sentinels.
    Sentinels,
    /// In results of earlier releases, the Sentinels kept this version in the rows of older ones.
    SentinelDefault,
}

impl OwnVersions {
    /// Finds the processes of `plan` that differ from any of `rows`. `vary_nodes` gives the command
    /// for a plan in which no node has its own version.
    pub(crate) fn of(
        plan: &Plan,
        rows: &[&'static Behaviour],
        seeds: &Seeds,
        vary_nodes: impl FnOnce(Plan) -> String,
    ) -> Option<OwnVersions> {
        // Real servers have the versions of their binaries, whatever the scenario names.
        let modelled = rows.iter().copied().filter(|row| row.binaries().is_none());
        let modelled: Vec<&Behaviour> = modelled.collect();
        let baseline = modelled.first()?;

        let mut own = OwnVersions {
            processes: of_nodes(plan, &modelled),
            vary_nodes: None,
            vary_sentinels: None,
        };
        if !own.processes.is_empty() {
            let uniform = plan.with_overrides(&[Removal::OwnVersions.into()]);
            own.vary_nodes = uniform.ok().map(vary_nodes);
        }
        if let Some(sentinels) = of_sentinels(plan) {
            own.vary_sentinels = Some(vary_sentinels(plan, &sentinels.version, baseline, seeds));
            own.processes.push(sentinels);
        }
        (!own.processes.is_empty()).then_some(own)
    }

    /// Says which processes the rows have not varied.
    pub fn describe(&self) -> String {
        let mut groups: BTreeMap<_, Vec<String>> = BTreeMap::new();
        for own in &self.processes {
            let names = groups.entry((own.source, &own.version)).or_default();
            names.push(QuotedName(&own.process).to_string());
        }

        let sentences = groups.into_iter().map(|((source, version), names)| {
            let is_one = names.len() == 1;
            let names = join_nodes(&names);
            match source {
                OwnVersionSource::Node if is_one => {
                    format!("{names} keeps its own version, {version}, in every row.")
                }
                OwnVersionSource::Node => {
                    format!("{names} keep their own version, {version}, in every row.")
                }
                OwnVersionSource::Restart => {
                    let verb = if is_one { "restarts" } else { "restart" };
                    format!("{names} {verb} as {version} in every row.")
                }
                OwnVersionSource::Sentinels => {
                    format!("The Sentinels keep their own version, {version}, in every row.")
                }
                OwnVersionSource::SentinelDefault => {
                    format!("The Sentinels run {version} in the rows of older versions.")
                }
            }
        });
        sentences.collect::<Vec<_>>().join(" ")
    }

    /// Returns each command with the words that introduce it.
    pub fn commands(&self) -> impl Iterator<Item = (&'static str, &str)> {
        let all = [
            ("To vary the version of every node:", &self.vary_nodes),
            ("To vary the Sentinels:", &self.vary_sentinels),
        ];
        all.into_iter()
            .filter_map(|(heading, command)| Some((heading, command.as_deref()?)))
    }
}

fn of_nodes(plan: &Plan, rows: &[&Behaviour]) -> Vec<OwnVersion> {
    let mut all = Vec::new();
    let mut add = |process: String, behaviour: &Behaviour, source| {
        let own = OwnVersion {
            process,
            version: behaviour.name.to_owned(),
            source,
        };
        if rows.iter().any(|row| row.name != behaviour.name) && !all.contains(&own) {
            all.push(own);
        }
    };

    for node in &plan.nodes {
        if let Some(behaviour) = node.version {
            add(node.name.clone(), behaviour, OwnVersionSource::Node);
        }
    }
    for (process, changes) in plan.restart_changes() {
        if let Some(version) = &changes.version {
            let name = plan.names().party(process);
            add(name, version.version, OwnVersionSource::Restart);
        }
    }
    all
}

fn of_sentinels(plan: &Plan) -> Option<OwnVersion> {
    let version = plan.document.sentinel_version_name()?;
    Some(OwnVersion {
        process: SENTINEL.to_owned(),
        version: version.to_owned(),
        source: OwnVersionSource::Sentinels,
    })
}

/// Returns the command that compares the Sentinels' `own` release with others.
fn vary_sentinels(plan: &Plan, own: &str, servers: &Behaviour, seeds: &Seeds) -> String {
    const KEY: &str = "sentinel:version";

    // An old Sentinel cannot take every step.
    let is_valid = |release: &&str| {
        let change = format!("{KEY}={release}").parse::<ScenarioOverride>();
        change.is_ok_and(|change| plan.with_overrides(&[change]).is_ok())
    };
    let others: Vec<&str> = SENTINEL_RELEASES
        .into_iter()
        .unique_by(|name| Release::of_server(name))
        .filter(|name| Release::of_server(name) != Release::of_server(own))
        .filter(is_valid)
        .collect();

    format!(
        "rebound compare {} --seeds {seeds} --versions {} --vary {KEY}={own},{}",
        plan.arguments(),
        shell_word(servers.name),
        others.join(",")
    )
}

/// Finds the processes that a comparison of the behaviours `rows` does not vary.
pub(crate) fn of_comparison(
    plan: &Plan,
    rows: &[&'static Behaviour],
    seeds: &Seeds,
) -> Option<OwnVersions> {
    OwnVersions::of(plan, rows, seeds, |uniform| {
        let modelled = rows.iter().filter(|row| row.binaries().is_none());
        let names: Vec<&str> = modelled.map(|row| row.name).collect();
        format!(
            "rebound compare {} --seeds {seeds} --versions {}",
            uniform.arguments(),
            shell_word(&names.join(","))
        )
    })
}
