//! Deliberately broken models, each of which the recordings must detect.

use rebound_sim::valkey::{Behaviour, InjectedDefect};

use crate::recorded::recordings;

/// Each defect, with the version and script of the recordings that detect it.
const CAUGHT: &[(InjectedDefect, &str, &str)] = &[
    (
        InjectedDefect::PauseBeforeRedirect,
        "8.0.0-rc1",
        "S3-probes",
    ),
    (InjectedDefect::ReadOnlyBeforeRedirect, "8.0.1", "S2-hold"),
    (InjectedDefect::HandOverRedirects, "8.1.8", "S2-hold"),
    (InjectedDefect::HandOverServes, "9.1.2", "S2-hold"),
    (
        InjectedDefect::RedirectSparesTransaction,
        "8.0.1",
        "S3-probes",
    ),
    (InjectedDefect::ThrownOutLate, "8.0.1", "S3-probes"),
    (InjectedDefect::ThrownOutEarly, "9.1.2", "S3-probes"),
    (InjectedDefect::VersionUnsaid, "8.0.1", "S6-idle"),
    (InjectedDefect::DemotedLate, "8.0.1", "S4-refused"),
    (InjectedDefect::AskedAgain, "8.0.1", "S4-cut-after-psync"),
    (InjectedDefect::PauseLiftedEarly, "8.0.1", "S3-sync"),
    (InjectedDefect::PromotedBeforeAsked, "8.0.1", "S1-to"),
    (InjectedDefect::NeverPromoted, "8.0.1", "S6-idle"),
    (InjectedDefect::NothingRetried, "8.0.1", "S4-refused"),
    (InjectedDefect::TimeoutInProgress, "8.0.1", "S2-hold"),
    (InjectedDefect::PostponedForgotten, "8.0.1", "S1-to"),
    (InjectedDefect::AcknowledgedAtOnce, "8.0.1", "S1-to"),
    (
        InjectedDefect::DemotedForGood,
        "8.0.1",
        "S4-abort-inprogress",
    ),
];

/// Each broken model differs from a recording with which the model itself agrees (`all_agree` shows
/// that).
#[test]
#[ignore = "slow: a broken model is replayed with every timing before it differs"]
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
