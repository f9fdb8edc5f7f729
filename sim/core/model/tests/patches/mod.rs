//! Tests that a scenario tells each patch with a new rule from the patch before it.

use std::path::Path;
use std::sync::Arc;

use rebound_sim::ScenarioRunner;
use rebound_sim::scenario::load;
use rebound_sim::trace::NoTrace;
use rebound_sim::valkey::{Behaviour, RULE_CHANGES, RuleChange, releases};

/// The source of each change, and a scenario of this folder or of the library that shows it.
const SCENARIOS: &[(&str, &str)] = &[
    ("Redis PR 9676", "cluster-sibling-failovers.json"),
    ("Redis PR 12824", "sole-primary.yaml"),
    ("Redis PR 13004", "bug-postponed-blpop.json"),
    ("PR 634", "cluster-zone-isolated.json"),
    ("PR 1067 and PR 1274", "cluster-vote-before-save.json"),
    ("PR 1285", "last-slot.yaml"),
    ("PR 1305 and PR 1356", "cluster-sibling-failovers.json"),
    ("PR 1339", "epoch-taken.yaml"),
    ("PR 1777", "bug-demoted-primary-heard-first.json"),
    ("PR 2109", "bug-postponed-blpop.json"),
    ("PR 2178", "unknown-epoch.yaml"),
    ("PR 2780", "sentinel-reconf-timeout.json"),
    ("PR 2811", "late-demotion.yaml"),
    ("PR 2817", "publish-on-new-link.yaml"),
    ("PR 2840", "cluster-restarted-primary-fails-peer.json"),
    ("PR 3941", "tiny-node-timeout.yaml"),
    ("PR 4068", "coordinated-primary-dies.yaml"),
    ("PR 4171", "unanswered-pings.yaml"),
    ("PR 4533", "cluster-late-votes.json"),
    ("PR 4913", "sentinel-stale-reports.json"),
    ("PR 5033", "cluster-shutdown-barred-replica.json"),
    ("PR 5446", "cluster-retried-election.json"),
    ("PR 5452", "replica-cycle.yaml"),
    ("PR 5826", "sentinel-cut-off-leader.json"),
];

/// No step of a scenario sends `CLIENT UNBLOCK`, so the conformance tests C36 and C37 show this one.
const WITHOUT_SCENARIO: &str = "PR 2117";

const SEEDS: u64 = 4;

/// Returns each release whose next patch brings `change`.
fn releases_before(change: &RuleChange) -> Vec<&'static Behaviour> {
    let has_change = |version: &Behaviour| version.release.has_change_of(change.releases);
    let pairs = releases().zip(releases().skip(1));
    pairs
        .filter(|(before, after)| before.release.is_in_line_of(after.release))
        .filter(|(before, after)| !has_change(before) && has_change(after))
        .map(|(before, _)| before)
        .collect()
}

#[test]
fn each_rule_of_a_patch_changes_a_run_of_the_patch_before_it() {
    let root = Path::new(env!("CARGO_MANIFEST_DIR"));
    let mut shown = Vec::new();
    for change in RULE_CHANGES {
        let earlier = releases_before(change);
        if earlier.is_empty() || change.source == WITHOUT_SCENARIO {
            continue;
        }

        let row = SCENARIOS.iter().find(|row| row.0 == change.source);
        let (_, file) = row.unwrap_or_else(|| panic!("name a scenario for {change}"));
        let folder = if file.ends_with(".yaml") {
            "tests/patches"
        } else {
            "../../../scenarios"
        };
        let plan = Arc::new(load(&root.join(folder).join(file)).unwrap());
        let trace = |version, seed| {
            let mut runner = ScenarioRunner::new(plan.clone(), version);
            runner.run(seed, &mut NoTrace).trace_hash
        };

        // A patch can bring several changes, so each is made alone.
        for before in earlier {
            let changed = Box::leak(Box::new(before.clone()));
            (change.apply)(changed);
            let changed = &*changed;
            let differs = (0..SEEDS).any(|seed| trace(before, seed) != trace(changed, seed));
            assert!(differs, "{file} does not show {change} in {}", before.name);
        }
        shown.push(change.source);
    }
    assert_eq!(shown.len(), SCENARIOS.len(), "{shown:?}");
}
