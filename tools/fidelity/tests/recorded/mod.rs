//! Comparison of the model with every standalone recording, command by command, and of deliberately
//! broken models, which the recordings must detect.
//!
//! `recorded_cluster` covers the recordings of clusters.
//!
//! The scripts `S1` and `S6` have an undisturbed `FAILOVER`, `S2` a held, slow or stopped target,
//! `S3` every kind of command, `S4` aborts and faults, `S5` `REPLICAOF`, and `S7` `CLUSTER
//! FAILOVER`. To add a recording, compress it with `gzip -9n`.

mod fidelity;
mod mutants;
mod recordings;

use rebound_fidelity::agreement_table;
use rebound_sim::valkey::Behaviour;

use crate::sampling::{each_in_ci, few_or_all};

/// The minimum number of facts in a meaningful comparison of a failover.
const LEAST: u32 = 25;

/// Every recording agrees with the model of its version, on at least [`LEAST`] facts.
#[test]
fn all_agree() {
    let agreements = recordings::agreements();
    assert!(
        agreements.len() >= few_or_all(40, 400),
        "{} recordings",
        agreements.len()
    );
    let differ: Vec<_> = agreements.iter().filter(|a| !a.agrees()).collect();
    for agreement in &differ {
        println!("{}", agreement_table(agreement));
    }
    assert!(
        differ.is_empty(),
        "{} of {} recordings differ from the model",
        differ.len(),
        agreements.len()
    );
    for agreement in agreements {
        let compared = agreement.compared();
        assert!(
            compared >= LEAST,
            "only {compared}: {}",
            agreement_table(agreement)
        );
    }
    let compared: u32 = agreements.iter().map(|a| a.compared()).sum();
    assert!(
        compared >= few_or_all(3_000, 40_000),
        "only {compared} facts compared in all"
    );
}

#[test]
#[ignore = "slow: compares every recording, with REBOUND_ALL_CASES=1"]
fn the_report_on_recordings_is_current() {
    assert!(few_or_all(false, true), "set REBOUND_ALL_CASES=1");
    fidelity::assert_report_is_current(recordings::agreements());
}

/// Another version's rules are valid, but they must not match the recording.
#[test]
fn the_version_with_the_defect_is_told_from_the_one_with_the_fix() {
    let fixed = Behaviour::named("8.0.1").expect("a version");
    for bounce in each_in_ci(3, recordings::of("8.0.0-rc1", "S2-hold")) {
        let agreement = recordings::compare(bounce, fixed);
        let table = agreement_table(&agreement);
        assert!(!agreement.agrees(), "{table}");
        assert!(table.contains("redirects"), "{table}");
    }
}
