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

/// Returns the preset of the clients in a drill's `scenario` whose library no input names.
pub fn guessed_library(scenario: &Value) -> Option<&str> {
    let (index, _) = guessed_group(scenario)?;
    let policy = &scenario["clients"][index]["policy"];
    policy.get("preset").unwrap_or(policy).as_str()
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
