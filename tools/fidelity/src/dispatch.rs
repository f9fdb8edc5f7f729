//! Compares a recording of real servers with the model, dispatching on the kind of deployment.

use rebound_conform::agreement::ModelAgreement;
use rebound_conform::report::DRIVEN;
use rebound_sim::scenario::truncate;
use rebound_sim::valkey::Behaviour;

use crate::observe::{cluster, sentinels};
use crate::recording::error::RecordingError;
use crate::recording::{RecordedEvent, RecordingFileLine};
use crate::replay::compare;

/// Limit on a scenario name in an error message, in characters.
const MAX_NAME_LENGTH: usize = 80;

/// Compares a recording with the model by running its script and its clients' commands on the
/// model's servers.
///
/// # Errors
/// Fails if the recording has no `meta` line or its script cannot be replayed. The recording of a
/// live run cannot: its replication topology is in the servers' configuration files and its
/// triggers are in the scenario, and the recording holds neither.
pub fn compare_recording(
    recording: &[RecordingFileLine],
    behaviour: &'static Behaviour,
) -> Result<ModelAgreement, RecordingError> {
    let meta = recording.first().map(|line| &line.event);
    let Some(RecordedEvent::Meta {
        label,
        version,
        scenario,
        variant,
        n,
    }) = meta
    else {
        return Err(RecordingError::whole(
            "no \"meta\" line at the start",
            "a recording whose first line is \"meta\"",
        ));
    };
    if scenario == DRIVEN {
        return Err(RecordingError::whole(
            format!(
                "a recording of a live run of {}, which does not contain its script",
                truncate(variant, MAX_NAME_LENGTH)
            ),
            "a recording with a script; `fidelity live` compares a live run as it happens",
        ));
    }

    let observations = if sentinels::has_sentinels(recording) {
        sentinels::compare_recording(recording, behaviour)?
    } else if cluster::has_topology(recording) {
        cluster::compare_any_recording(recording, behaviour)?
    } else if cluster::is_cluster(recording) {
        // Without `node` lines, only `CLUSTER FAILOVER` in one fixed topology can be compared.
        cluster::compare_manual_recording(recording, behaviour)?
    } else {
        compare::replay_and_compare(recording, behaviour)?
    };

    Ok(ModelAgreement {
        label: label.clone(),
        version_line: version.clone(),
        version: behaviour.name,
        scenario: scenario.clone(),
        variant: variant.clone(),
        n: *n,
        observations,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_live_recording_cannot_be_replayed() {
        let meta = RecordedEvent::Meta {
            label: "9.1.2".to_owned(),
            version: "v=9.1.2".to_owned(),
            scenario: DRIVEN.to_owned(),
            variant: "clean-failover".to_owned(),
            n: 1,
        };
        let line = RecordingFileLine {
            t: 0.0,
            who: "lab".to_owned(),
            event: meta,
        };
        let behaviour = Behaviour::named("9.1").expect("a version");
        let error = compare_recording(&[line], behaviour).expect_err("no script");
        assert!(error.to_string().contains("live run of clean-failover"));
    }
}
