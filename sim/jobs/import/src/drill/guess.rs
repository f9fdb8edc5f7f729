//! The clients of a drill whose library is only a guess.

use rebound_sim::scenario::draft::ScenarioDraft;
use rebound_trial::measure::Trial;
use serde_json::Value;

/// Returns the index of the guessed group and the policy of its probes. Only such a group has probes
/// with another preset, which retries promptly.
fn guessed_group(scenario: &Value) -> Option<(usize, &Value)> {
    let groups = scenario["clients"].as_array()?;

    groups.iter().enumerate().find_map(|(index, group)| {
        let name = format!("{}-writer", group["name"].as_str()?);
        let probe = groups.iter().find(|other| other["name"] == name)?;
        (probe["policy"] != group["policy"]).then_some((index, &probe["policy"]))
    })
}

/// Returns whether a drill's `scenario` has clients whose library no input names.
pub fn guesses_library(scenario: &Value) -> bool {
    guessed_group(scenario).is_some()
}

/// Returns the drill in which those clients retry promptly, so that it shows the servers' own outage.
pub fn with_prompt_clients(drill: &Trial) -> Option<Trial> {
    let (index, policy) = guessed_group(&drill.plan.written)?;
    let mut scenario = ScenarioDraft::of(&drill.plan);
    scenario.edit_client_group(index, |group| group.set_policy(policy.clone()));

    let plan = scenario.validate(&drill.plan.path).ok()?;
    Some(Trial {
        plan: plan.into(),
        ..*drill
    })
}
