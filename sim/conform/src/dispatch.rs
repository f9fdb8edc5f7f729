//! The entry point that selects the comparator for a recording.

use rebound_sim::scenario::cut;
use rebound_sim::valkey::Behaviour;

use crate::agreement::Agreement;
use crate::observe::{cluster, sentinels};
use crate::recording::error::RecordingError;
use crate::recording::{DRIVEN, Event, Line};
use crate::replay::compare;

/// Limit on a scenario name in an error message, in characters.
const LONGEST_NAME: usize = 80;

/// Compares a recording with the model by running its script and its clients' commands on the
/// model's servers.
///
/// # Errors
/// Fails if the recording has no `meta` line or its script cannot be replayed. The recording of a
/// live run cannot: its replication topology is in the servers' configuration files and its
/// triggers are in the scenario, and the recording holds neither.
pub fn against_model(
    recording: &[Line],
    behaviour: &'static Behaviour,
) -> Result<Agreement, RecordingError> {
    let meta = recording.first().map(|line| &line.event);
    let Some(Event::Meta {
        label,
        version,
        scenario,
        variant,
        n,
    }) = meta
    else {
        return Err(RecordingError::whole(
            "no \"meta\" line at its beginning",
            "a recording, whose first line says what it records",
        ));
    };
    if scenario == DRIVEN {
        return Err(RecordingError::whole(
            format!(
                "a recording of the driven scenario {}, whose script is not in it",
                cut(variant, LONGEST_NAME)
            ),
            "one of a script; `rebound conform --server` compares while it drives",
        ));
    }
    Ok(Agreement {
        label: label.clone(),
        version: version.clone(),
        behaviour: behaviour.name,
        scenario: scenario.clone(),
        variant: variant.clone(),
        n: *n,
        observations: if sentinels::has_sentinels(recording) {
            sentinels::observe(recording, behaviour)?
        } else if cluster::describes_itself(recording) {
            cluster::observe_any(recording, behaviour)?
        } else if cluster::is_cluster(recording) {
            cluster::observe(recording, behaviour)?
        } else {
            compare::observe(recording, behaviour)?
        },
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_driven_scenario_has_no_script_of_its_own() {
        let meta = Event::Meta {
            label: "9.1.2".to_owned(),
            version: "v=9.1.2".to_owned(),
            scenario: DRIVEN.to_owned(),
            variant: "clean-failover".to_owned(),
            n: 1,
        };
        let line = Line {
            t: 0.0,
            who: "lab".to_owned(),
            event: meta,
        };
        let behaviour = Behaviour::named("9.1").expect("a version");
        let error = against_model(&[line], behaviour).expect_err("no script");
        assert!(error.to_string().contains("driven scenario clean-failover"));
    }
}
