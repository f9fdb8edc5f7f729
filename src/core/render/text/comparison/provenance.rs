//! The facts that a comparison needs once it is pasted elsewhere: what was compared, and with what.

use itertools::Itertools;
use rebound_batch::compare::{CompareReport, ScenarioComparison, VersionResults};
use rebound_sim::results::RuleLineCoverage;
use rebound_sim::valkey::Behaviour;

use super::variants::labels;
use crate::render::document::{Document, command, heading, list, paragraph, paragraphs};
use crate::render::text::format::count;

/// The most steps that the sentence about a scenario names.
const MAX_STEPS: usize = 4;

/// Returns the scenarios, the rules, the `command_line` and the `release` of Rebound that ran it.
pub fn section(report: &CompareReport, release: &str, command_line: &str) -> Document {
    let scenarios = report.scenarios.iter().filter_map(describe_scenario);
    heading("What was compared")
        + paragraphs(scenarios.unique())
        + list(rules(report))
        + paragraph(format!("Made by Rebound {release} with:"))
        + command(command_line)
}

fn describe_scenario(scenario: &ScenarioComparison) -> Option<String> {
    let results = scenario.versions.first()?;
    let runs = results.verdicts.total().max(1);
    let groups = results.groups.iter().map(|group| {
        let clients = count(group.clients / runs, "client");
        format!("`{}` ({clients})", group.group)
    });
    let clients = rebound_view::join_names(&groups.collect_vec());

    let steps = results.steps.iter().take(MAX_STEPS);
    let mut steps = steps.map(|step| format!("`{}`", step.action)).collect_vec();
    if results.steps.len() > MAX_STEPS {
        steps.push(count((results.steps.len() - MAX_STEPS) as u64, "more step"));
    }

    let mut sentence = format!("The scenario `{}` runs", scenario.scenario);
    sentence += &match &steps[..] {
        [] => " no step".to_owned(),
        steps => format!(" {}", steps.join(", then ")),
    };
    if !clients.is_empty() {
        sentence += &format!(", under the load of {clients}");
    }
    Some(sentence + ".")
}

/// Spells out each stated rule, and each proposed version.
fn rules(report: &CompareReport) -> Vec<String> {
    let labels = report.variants.as_ref().map(labels);
    let mut rules = Vec::new();

    for (index, scenario) in report.scenarios.iter().enumerate() {
        let label = labels.as_ref().and_then(|labels| labels.get(index));
        for results in &scenario.versions {
            if let Some(rule) = stated_rule(results) {
                rules.push(format!("{}: {rule}", label.unwrap_or(&scenario.scenario)));
            }
            rules.extend(describe_version(results));
        }
    }
    rules.into_iter().unique().collect()
}

fn stated_rule(results: &VersionResults) -> Option<String> {
    let lines = &results.coverage.as_ref()?.rule;
    (!lines.is_empty()).then(|| lines.iter().map(RuleLineCoverage::name).join(", "))
}

/// Describes a proposed version. The reader knows a release by its name.
fn describe_version(results: &VersionResults) -> Option<String> {
    let version = Behaviour::of_results(&results.version).ok()?;
    let is_proposal = version.binaries().is_none() && version.name != version.plain_release().name;
    is_proposal.then(|| format!("{}: {}", results.version, version.summary))
}
