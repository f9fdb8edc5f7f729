//! The parts of a run that `--set without=PART` leaves out.
//!
//! An analysis that says "without X" has executed this override, so its reader can do the same.

use std::str::FromStr;

use derive_more::Display;
use rebound_engine::{ChoiceOverride, RandomChoiceName, RunLimits, Time};
use rebound_server::text::quoted;
use serde_json::{Map, Value, json};

use super::action::Action;
use super::load::validate;
use super::plan::{Plan, ResetOptions, StepTiming, TimelineStep};
use super::programs::journal::DelaySelection;

/// The topics of the random choices that lose a segment.
const LOSS_TOPICS: [&str; 2] = ["forward-losses", "backward-losses"];

/// A part of a run that can be left out.
#[derive(Clone, Debug, PartialEq, Eq, Display)]
pub enum Removal {
    /// The action of the timeline step with this index.
    #[display("timeline.{_0}")]
    Step(usize),
    /// A random choice, which takes its default.
    Choice(RandomChoiceName),
    /// Every random loss of a packet, whichever path or fault has it.
    #[display("loss")]
    Loss,
    /// The delays that the seed gives to the threads of programs.
    #[display("delays")]
    Delays,
    /// The versions that single nodes and restarts name.
    #[display("own-versions")]
    OwnVersions,
}

impl FromStr for Removal {
    type Err = String;

    fn from_str(text: &str) -> Result<Removal, String> {
        // Reports name a step with brackets, which a shell would expand.
        let bracketed = || text.strip_prefix("timeline[")?.strip_suffix(']');
        let index = text.strip_prefix("timeline.").or_else(bracketed);
        if let Some(index) = index.and_then(|index| index.parse().ok()) {
            return Ok(Removal::Step(index));
        }

        match text {
            "loss" => Ok(Removal::Loss),
            "delays" => Ok(Removal::Delays),
            "own-versions" => Ok(Removal::OwnVersions),
            _ => text.parse().map(Removal::Choice).map_err(|_| {
                format!(
                    "cannot leave out {}: expected a step such as timeline.0, a random choice \
                     such as \"app/0 think 2\", loss, delays or own-versions",
                    quoted(text)
                )
            }),
        }
    }
}

impl Removal {
    /// The key of `--set`.
    pub(super) const KEY: &str = "without";

    /// Returns whether a random choice loses a packet.
    pub fn is_loss(choice: &RandomChoiceName) -> bool {
        LOSS_TOPICS.contains(&&*choice.what)
    }

    /// Removes the part from a scenario's normalized document, as far as that has it.
    pub(super) fn apply(&self, document: &mut Value) -> Result<(), String> {
        match self {
            Removal::Step(index) => return remove_steps(document, [*index]),
            Removal::Choice(name) => remove_choices(document, |other| other == name),
            Removal::Loss => remove_choices(document, Removal::is_loss),
            Removal::Delays => {}
            Removal::OwnVersions => remove_own_versions(document),
        }
        Ok(())
    }

    fn choice_overrides(self) -> Vec<ChoiceOverride> {
        match self {
            Removal::Choice(name) => vec![ChoiceOverride::Reset(name)],
            Removal::Loss => LOSS_TOPICS
                .map(|topic| ChoiceOverride::Fix(topic, 0))
                .into(),
            Removal::Delays => vec![
                ChoiceOverride::Fix(DelaySelection::IS_CALM, 1),
                ChoiceOverride::Fix(DelaySelection::DEPARTURES, 0),
                ChoiceOverride::Fix(DelaySelection::COUNT, 0),
            ],
            Removal::Step(_) | Removal::OwnVersions => Vec::new(),
        }
    }
}

/// Returns the objects of the list at `pointer`.
fn objects_at<'d>(
    document: &'d mut Value,
    pointer: &str,
) -> impl Iterator<Item = &'d mut Map<String, Value>> + use<'d> {
    let list = document.pointer_mut(pointer).and_then(Value::as_array_mut);
    list.into_iter().flatten().filter_map(Value::as_object_mut)
}

/// Leaves steps that do nothing, so that the others keep their indices and their sequences.
pub(super) fn remove_steps(
    document: &mut Value,
    indices: impl IntoIterator<Item = usize>,
) -> Result<(), String> {
    let limits = limits_of(document);
    let mut steps: Vec<_> = objects_at(document, "/timeline").collect();
    let count = steps.len();
    for index in indices {
        let Some(step) = steps.get_mut(index) else {
            return Err(match count.checked_sub(1) {
                Some(last) => {
                    format!("there is no step {index}: expected timeline.0 to timeline.{last}")
                }
                None => "the scenario has no steps".to_owned(),
            });
        };

        // A removed step must not hold up its sequence by waiting for the effect of another.
        step.remove("wait_for");
        step.remove("do");
        step.insert("may_fail".to_owned(), true.into());
    }

    // The default phases follow the faults. A shorter run could lack a finding for that reason alone.
    if let Some(before) = limits
        && let Some(after) = limits_of(document)
        && (after.heal_at != before.heal_at || after.load_until != before.load_until)
    {
        document["phases"] = json!({
            "faults_until": before.heal_at.since(Time::ZERO),
            "load_until": before.load_until.since(Time::ZERO),
            "settle_within": before.deadline.since(before.load_until),
        });
    }
    Ok(())
}

impl TimelineStep {
    /// Makes the change of [`remove_steps`] to a resolved step.
    pub(super) fn make_idle(&mut self) {
        if let StepTiming::Then(wait) = &mut self.occasion {
            *wait = None;
        }
        self.action = Action::Wait;
        self.may_fail = true;
        self.reset = ResetOptions::default();
    }
}

fn limits_of(document: &Value) -> Option<RunLimits> {
    validate(document, "", 0).ok().map(|plan| plan.limits)
}

fn remove_choices(document: &mut Value, is_removed: impl Fn(&RandomChoiceName) -> bool) {
    if let Some(Value::Object(choices)) = document.get_mut("choices") {
        choices.retain(|name, _| !name.parse().is_ok_and(|name| is_removed(&name)));
    }
}

fn remove_own_versions(document: &mut Value) {
    for node in objects_at(document, "/nodes") {
        node.remove("version");
    }

    for list in ["/timeline", "/faults/may"] {
        for entry in objects_at(document, list) {
            let restart = entry
                .get_mut("do")
                .and_then(|action| action.get_mut("restart"));
            if let Some(Value::Object(restart)) = restart {
                restart.remove("version");
            }
        }
    }
}

impl Plan {
    /// Returns whether no other part of the plan depends on the step at `index`. Some actions add
    /// addresses or raw commands, and a program's request resolves the timeline again.
    pub(super) fn is_step_separable(&self, index: usize) -> bool {
        let Some(step) = self.timeline.get(index) else {
            return false;
        };
        let extends_plan = matches!(
            step.action,
            Action::RestartWith(..) | Action::Send(..) | Action::Exercise(..)
        );
        !extends_plan && self.request_names.is_empty() && self.removed_steps.is_empty()
    }

    /// Returns the exceptions that the plan's overrides make to a seed or a schedule.
    pub fn choice_overrides(&self) -> Vec<ChoiceOverride> {
        let mut exceptions = Vec::new();
        for change in &self.overrides {
            if let Some(removal) = change.removal() {
                exceptions.extend(removal.choice_overrides());
            } else if let Some(chosen) = change.chosen_value() {
                exceptions.push(ChoiceOverride::Choose(chosen));
            }
        }
        exceptions
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::scenario::{ScenarioOverride, parse};

    const SCENARIO: &str = "
name: upgrade
nodes: [{name: a, version: '8.0'}, {name: b, replica_of: a}]
timeline:
  - {at: 1s, do: {pause: {node: a, lasts: 20s}}}
  - {then: true, do: {crash: {node: b}}}
  - {then: true, wait_for: {node: b, is: stopped}, do: {restart: {node: b, version: '9.1'}}}
";

    fn without(parts: &[&str]) -> Result<Plan, String> {
        let overrides = parts.iter().map(|part| format!("without={part}").parse());
        let overrides: Vec<ScenarioOverride> = overrides.collect::<Result<_, _>>()?;
        let plan = parse(SCENARIO, "upgrade.yaml").unwrap();
        plan.with_overrides(&overrides)
            .map_err(|error| error.to_string())
    }

    #[test]
    fn a_removed_step_keeps_its_place_and_the_phases() {
        let whole = without(&[]).unwrap();
        let plan = without(&["timeline.0", "timeline[2]"]).unwrap();

        let is_idle = |index: usize| matches!(plan.timeline[index].action, Action::Wait);
        assert_eq!([0, 1, 2].map(is_idle), [true, false, true]);
        assert_eq!(plan.limits.heal_at, whole.limits.heal_at);
        assert_eq!(plan.limits.deadline, whole.limits.deadline);
    }

    #[test]
    fn own_versions_go_from_nodes_and_restarts() {
        assert!(without(&[]).unwrap().changes_versions());

        let plan = without(&["own-versions"]).unwrap();
        assert!(plan.nodes[0].version.is_none() && !plan.changes_versions());
    }

    #[test]
    fn an_unknown_part_names_the_valid_ones() {
        let error = without(&["timeline.3"]).unwrap_err();
        assert!(error.contains("timeline.0 to timeline.2"), "{error}");
        let error = without(&["losses"]).unwrap_err();
        assert!(error.contains("loss, delays or own-versions"), "{error}");
    }
}
