//! Comparison of the cluster recordings of `crate::folder` with the model of their version.

use rebound_fidelity::compare_recording;
use rebound_fidelity::recording::RecordedEvent;
use rebound_sim::valkey::Behaviour;

use crate::folder::{all_agree, files, read};

#[test]
#[ignore = "slow: runs the model many times for each recording"]
fn recordings_of_a_folder_agree() {
    all_agree(&files(), |path| {
        let lines = read(path);
        if !lines
            .iter()
            .any(|line| matches!(line.event, RecordedEvent::Node { .. }))
        {
            return None;
        }
        let RecordedEvent::Meta { label, .. } = &lines[0].event else {
            panic!("{path:?}: no meta");
        };
        let version = Behaviour::of_server(label);
        let version = version.unwrap_or_else(|| panic!("no version {label}"));
        let agreement = compare_recording(&lines, version);
        Some(agreement.unwrap_or_else(|error| panic!("{path:?}: {error}")))
    });
}
