//! Deliberately broken models, each of which the recordings must detect.

use rebound_sim::valkey::{Behaviour, Defect};

use crate::recorded::recordings;

/// Each defect, with the version and script of the recordings that detect it.
const CAUGHT: &[(Defect, &str, &str)] = &[
    (Defect::PauseBeforeRedirect, "8.0.0-rc1", "S3-probes"),
    (Defect::ReadOnlyBeforeRedirect, "8.0.1", "S2-hold"),
    (Defect::HandOverRedirects, "8.1.8", "S2-hold"),
    (Defect::HandOverServes, "9.1.2", "S2-hold"),
    (Defect::RedirectSparesTransaction, "8.0.1", "S3-probes"),
    (Defect::ThrownOutLate, "8.0.1", "S3-probes"),
    (Defect::ThrownOutEarly, "9.1.2", "S3-probes"),
    (Defect::VersionUnsaid, "8.0.1", "S6-idle"),
    (Defect::DemotedLate, "8.0.1", "S4-refused"),
    (Defect::AskedAgain, "8.0.1", "S4-cut-after-psync"),
    (Defect::PauseLiftedEarly, "8.0.1", "S3-sync"),
    (Defect::PromotedBeforeAsked, "8.0.1", "S1-to"),
    (Defect::NeverPromoted, "8.0.1", "S6-idle"),
    (Defect::NothingRetried, "8.0.1", "S4-refused"),
    (Defect::TimeoutInProgress, "8.0.1", "S2-hold"),
    (Defect::PostponedForgotten, "8.0.1", "S1-to"),
    (Defect::AcknowledgedAtOnce, "8.0.1", "S1-to"),
    (Defect::DemotedForGood, "8.0.1", "S4-abort-inprogress"),
];

/// Each broken model differs from a recording with which the model itself agrees (`all_agree` shows
/// that).
#[test]
fn every_mutant_is_caught() {
    let mut escaped = Vec::new();
    for (defect, label, script) in CAUGHT {
        let sound = Behaviour::of_server(label).expect("a version of the recordings");
        let broken = sound.broken_by(*defect).expect("a version without it");
        let runs = recordings::of(label, script);
        let run = (runs.first()).unwrap_or_else(|| panic!("no recording {label}/{script}"));
        if recordings::compare(run, broken).agrees() {
            escaped.push(format!("{} ({label}/{script})", defect.name()));
        }
    }
    assert!(escaped.is_empty(), "{}", escaped.join("\n"));
}
