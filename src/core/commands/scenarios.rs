//! `rebound scenarios`: lists the built-in scenarios by topic, or prints one.

use clap::Args;
use rebound_engine::CompactSort;
use rebound_sim::scenario::{Action, ActionClass, Plan, nearest, quoted, truncate};
use rebound_sim::valkey::Command;
use schemars::JsonSchema;
use serde::Serialize;
use strum::Display;

use crate::exit::{Exit, Failure};
use crate::library::BuiltInScenario;
use crate::output::{Output, Style};
use crate::render::text::format::wrap;
use crate::render::text::table::AlignedTable;
use crate::render::text::table::TextAlign::Left;
use crate::render::text::width;

/// Arguments of `rebound scenarios`.
#[derive(Args)]
pub struct Arguments {
    /// Print this scenario as JSON, ready to save and edit; -o FILE.yaml saves it as YAML
    #[arg(value_name = "NAME")]
    name: Option<String>,
}

/// The built-in scenarios: `rebound scenarios --format json`.
#[derive(Serialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct ScenarioList {
    /// Always `rebound.scenarios/1`.
    schema: &'static str,
    /// The scenarios, sorted by topic and then by name.
    scenarios: Vec<ScenarioEntry>,
}

/// A built-in scenario.
#[derive(Serialize, JsonSchema)]
#[serde(deny_unknown_fields)]
struct ScenarioEntry {
    /// The name by which commands accept it.
    name: &'static str,
    /// The heading under which it is listed.
    topic: ScenarioTopic,
    /// The scenario's `description` field.
    description: String,
    /// True if it has a step or a fault that the model lacks, so it runs only with `--server`.
    needs_real_servers: bool,
}

/// The subject of a scenario, derived from its topology and timeline.
#[derive(Copy, Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, JsonSchema, Display)]
#[serde(rename_all = "kebab-case")]
enum ScenarioTopic {
    /// `FAILOVER` with no injected fault.
    #[strum(to_string = "FAILOVER")]
    Failover,
    /// `FAILOVER` with a network fault.
    #[strum(to_string = "FAILOVER with network faults")]
    FailoverNetworkFault,
    /// `FAILOVER` with a server that crashes, restarts or stalls.
    #[strum(to_string = "FAILOVER with server faults")]
    FailoverServerFault,
    /// `FAILOVER ABORT`.
    #[strum(to_string = "FAILOVER ABORT")]
    FailoverAbort,
    /// A manual switchover with `REPLICAOF`.
    #[strum(to_string = "Manual switchover with REPLICAOF")]
    Replicaof,
    /// Standalone servers with no planned failover.
    #[strum(to_string = "Replication and retries")]
    Replication,
    /// Servers monitored by Sentinel.
    Sentinel,
    /// Cluster mode.
    Cluster,
}

impl ScenarioTopic {
    fn of(plan: &Plan) -> ScenarioTopic {
        let actions = || plan.timeline.iter().flat_map(|item| item.action.parts());
        let sends = |wanted: fn(&Command) -> bool| actions().flat_map(Action::commands).any(wanted);
        if plan.cluster.is_some() {
            ScenarioTopic::Cluster
        } else if plan.sentinel.is_some() {
            ScenarioTopic::Sentinel
        } else if sends(|command| matches!(command, Command::FailoverAbort)) {
            ScenarioTopic::FailoverAbort
        } else if sends(|command| matches!(command, Command::Failover { .. })) {
            let faults = || actions().chain(plan.faults.specs.iter().map(|spec| &spec.action));
            let has = |class| faults().any(|action| action.description().class == class);
            // A plain restart ends an outage, whereas one with another version is an upgrade.
            let restarts = faults().any(|action| matches!(action, Action::Restart(_)));
            if has(ActionClass::ServerFault) || restarts {
                ScenarioTopic::FailoverServerFault
            } else if has(ActionClass::NetworkFault) {
                ScenarioTopic::FailoverNetworkFault
            } else {
                ScenarioTopic::Failover
            }
        } else if sends(|command| matches!(command, Command::ReplicaOf(_))) {
            ScenarioTopic::Replicaof
        } else {
            ScenarioTopic::Replication
        }
    }
}

/// Prints the list, or the named scenario.
pub fn run(arguments: &Arguments, out: &mut Output) -> Result<Exit, Failure> {
    match &arguments.name {
        Some(name) => out.text(find(name)?.json)?,
        None => {
            let list = list()?;
            out.report(&list, |out| render(&list, out))?;
        }
    }
    Ok(Exit::Clean)
}

fn find(name: &str) -> Result<BuiltInScenario, Failure> {
    let stem = name.strip_suffix(".json").unwrap_or(name);
    BuiltInScenario::find(stem).ok_or_else(|| {
        let hint = nearest(stem, &BuiltInScenario::names())
            .map_or(String::new(), |near| format!(" (nearest: {near})"));
        Failure::usage(format!(
            "no built-in scenario {}{hint}; `rebound scenarios` lists them",
            quoted(name)
        ))
    })
}

fn list() -> Result<ScenarioList, Failure> {
    let mut scenarios = Vec::new();
    for scenario in BuiltInScenario::all() {
        let plan = scenario.load().map_err(Failure::usage)?;
        let description = plan.document.description.as_deref().unwrap_or_default();
        scenarios.push(ScenarioEntry {
            name: scenario.name,
            topic: ScenarioTopic::of(&plan),
            description: description.to_owned(),
            needs_real_servers: plan.needs_real_servers().is_some(),
        });
    }
    scenarios.compact_sort_by_key(|entry| (entry.topic, entry.name));
    Ok(ScenarioList {
        schema: "rebound.scenarios/1",
        scenarios,
    })
}

fn render(list: &ScenarioList, out: &Output) -> String {
    if out.quiet() {
        let lines = list.scenarios.iter().map(|entry| [entry.name, "\n"]);
        return lines.flatten().collect();
    }
    let mut text = String::new();
    for group in list.scenarios.chunk_by(|a, b| a.topic == b.topic) {
        text.push_str(&out.paint(Style::Bold, &group[0].topic.to_string()));
        text.push('\n');
        let names = group.iter().map(|entry| entry.name.len());
        let name_width = names.max().unwrap_or(0);
        // Two columns of indentation, two after the name, and one for an ellipsis.
        let summary_width = width::table().saturating_sub(name_width + 5);
        let mut table = AlignedTable::new(2, [Left, Left]);
        for entry in group {
            let summary = truncate(first_sentence(&entry.description), summary_width);
            table.push([entry.name, &*summary]);
        }
        text += &table.render();
        text.push('\n');
    }
    let usage = "`rebound run NAME` runs a scenario. `rebound scenarios NAME -o my.yaml` saves a \
                 copy to edit.";
    text + &wrap(usage, "")
}

fn first_sentence(text: &str) -> &str {
    let end = text.find(". ").unwrap_or(text.len());
    text[..end].trim_end_matches('.')
}
