//! The words about the steps that a finding depends on, and the commands that test them.

use rebound_batch::explain::{RequiredSteps, RunExplanation};
use rebound_sim::results::{Finding, RunReport};
use rebound_sim::scenario::Removal;

use super::format::count;

/// The most steps that are named.
const MAX_NAMED: usize = 4;

/// Returns the sentence that names the steps which a finding depends on, if they were tested.
pub fn sentence(
    finding: &Finding,
    report: &RunReport,
    explanation: &RunExplanation,
) -> Option<String> {
    let required = explanation.required_steps_of(finding)?;
    if required.steps.is_empty() {
        return Some("It also happens without the scenario's steps.".to_owned());
    }

    let named = name_steps(&required.steps, report);
    // An earlier release has stored only the steps that are enough, and no command.
    if required.command.is_none() {
        return Some(format!("With this seed, it depends on {named}."));
    }
    if !is_each_necessary(required) {
        return Some(format!(
            "With this seed, it also happens with only {named}."
        ));
    }

    let first = Removal::Step(required.steps[0]);
    let object = if required.steps.len() == 1 {
        "it"
    } else {
        "the first"
    };
    Some(format!(
        "With this seed, it depends on {named}. `--set without={first}` removes {object}."
    ))
}

/// Returns whether the finding needs some steps, and no other step can stand in for one of them.
fn is_each_necessary(required: &RequiredSteps) -> bool {
    !required.steps.is_empty() && required.necessary.len() == required.steps.len()
}

/// Returns a phrase such as "this step: `crash a`".
fn name_steps(steps: &[usize], report: &RunReport) -> String {
    let actions = steps.iter().filter_map(|index| report.steps.get(*index));
    let mut named: Vec<String> = actions
        .take(MAX_NAMED)
        .map(|step| format!("`{}`", step.action))
        .collect();
    let more = steps.len().saturating_sub(MAX_NAMED) as u64;
    if more > 0 {
        named.push(count(more, "more step"));
    }

    let subject = if steps.len() == 1 {
        "this step"
    } else {
        "these steps"
    };
    format!("{subject}: {}", named.join("; "))
}

/// Returns whether the [`sentence`] about `finding` names an option that repeats its run.
pub fn names_option(finding: &Finding, explanation: &RunExplanation) -> bool {
    let required = explanation.required_steps_of(finding);
    required.is_some_and(is_each_necessary)
}

/// Returns a command for each run that [`sentence`] speaks of, with the words that introduce it.
pub fn commands<'e>(
    finding: &Finding,
    report: &RunReport,
    explanation: &'e RunExplanation,
) -> Vec<(String, &'e str)> {
    let Some(required) = explanation.required_steps_of(finding) else {
        return Vec::new();
    };
    if !is_each_necessary(required)
        && let Some(command) = &required.command
    {
        let heading = if required.steps.is_empty() {
            "To run it without any step:"
        } else {
            "To run it without the other steps:"
        };
        return vec![(heading.to_owned(), command)];
    }

    let named = required.necessary.iter().take(MAX_NAMED);
    let commands = named.filter_map(|entry| {
        let action = &report.steps.get(entry.step)?.action;
        Some((format!("To run it without `{action}`:"), &*entry.command))
    });
    commands.collect()
}
