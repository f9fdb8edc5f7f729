//! The clients of a drill whose library is only a guess.

use rebound_sim::scenario::Plan;
use rebound_sim::scenario::draft::ScenarioDraft;
use rebound_trial::measure::Trial;

/// Returns the indices of the guessed group and of its probe. Only such a group has probes with
/// another preset, which retries promptly.
fn guessed_group(plan: &Plan) -> Option<(usize, usize)> {
    let groups = &plan.document.clients;

    groups.iter().enumerate().find_map(|(index, group)| {
        let name = format!("{}-writer", group.name);
        let probe = groups.iter().position(|other| other.name == name)?;
        (groups[probe].library != group.library).then_some((index, probe))
    })
}

/// Returns whether a drill has clients whose library no input names.
pub fn guesses_library(plan: &Plan) -> bool {
    guessed_group(plan).is_some()
}

/// Returns the drill in which those clients retry promptly, so that it shows the servers' own outage.
pub fn with_prompt_clients(drill: &Trial) -> Option<Trial> {
    let (index, probe) = guessed_group(&drill.plan)?;
    let mut scenario = ScenarioDraft::of(&drill.plan);
    let library = scenario.client_groups()[probe].library().clone();
    scenario.edit_client_group(index, |group| group.set_library(library));

    super::screening::with_scenario(drill, &scenario)
}
