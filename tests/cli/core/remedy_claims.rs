//! Tests of the "Cures", "Costs" and "Leaves" of each remedy against the built-in scenarios.

use std::collections::BTreeSet;
use std::ops::RangeInclusive;
use std::path::Path;

use serde_json::Value;

use crate::ROOT;
use crate::support::program::Lab;

/// A result of a comparison.
#[derive(Copy, Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Measure<'a> {
    /// The runs with a finding of this check.
    Check(&'a str),
    /// The mean of this figure.
    Figure(&'a str),
}

use Measure::{Check, Figure};

const BOUNCE: Measure = Check("bounce");
const ERRORS: Measure = Check("error-surfaced");
const TWO_PRIMARIES: Measure = Check("two-primaries");
const FAILED: Measure = Figure("failed-commands");
const READ_WAIT: Measure = Figure("read-outage");
const WRITE_WAIT: Measure = Figure("write-outage");

enum Trend {
    /// It is present without the remedy, and falls to a hundredth or less.
    Ends,
    /// It is present with and without the remedy.
    Stays,
    /// It doubles at least.
    Grows,
    /// A wait grows by so many milliseconds.
    GrowsBy(RangeInclusive<u32>),
}

use Trend::{Ends, Grows, GrowsBy, Stays};

/// A remedy, some words of its description, and the scenario and the result that bear them out.
type Claim = (
    &'static str,
    &'static str,
    &'static str,
    Measure<'static>,
    Trend,
);

#[rustfmt::skip]
const CURES: &[Claim] = &[
    ("state-check", "the bounce in a slow hand-over", "handover-slow", BOUNCE, Ends),
    ("pause-first", "bounces of writes", "writes-only", BOUNCE, Ends),
    ("merged", "the bounce in a slow hand-over", "handover-slow", BOUNCE, Ends),
    ("unblock-at-completion", "an abort does not affect clients", "blocked-clients-aborted", ERRORS, Ends),
    ("redirect-at-completion", "UNBLOCKED", "blocked-clients", ERRORS, Ends),
    ("target-holds", "clients that arrive at the target", "late-joiners", BOUNCE, Ends),
    ("demote-when-connected", "reads are served", "handover-refused", READ_WAIT, Ends),
    ("demote-when-connected", "plain writes wait", "target-unreachable", ERRORS, Ends),
    ("idempotent-promotion", "two primaries after a lost", "psync-reply-lost", TWO_PRIMARIES, Ends),
    ("checked-promotion", "an old snapshot", "target-restarts-old-snapshot", Check("lost-write"), Ends),
    ("epoch-redirect", "thousands of redirects become tens", "replicaof-primary-first", Figure("longest-chain"), Ends),
    ("bounce-guard", "thousands of redirects become tens", "replicaof-primary-first", Figure("longest-chain"), Ends),
    ("slots-told-at-once", "slots that return", "cluster-migration-source-fails-over", Check("undone-migration"), Ends),
    ("failover-after-slots", "slots that return", "cluster-migration-source-fails-over", Check("undone-migration"), Ends),
    ("stands-when-synced", "the loss of a shard's keys", "cluster-migrated-replica-elected", Check("lost-write"), Ends),
];

#[rustfmt::skip]
const COSTS: &[Claim] = &[
    ("state-check", "READONLY for writes", "handover-slow", ERRORS, Grows),
    ("state-check", "READONLY for writes", "handover-slow", FAILED, Grows),
    ("state-check", "reads from a demoted node", "stale-reads", Check("stale-read"), Grows),
    ("pause-first", "writes wait", "target-restarts-with-data", WRITE_WAIT, GrowsBy(500..=2_000)),
    ("merged", "as long as the hand-over takes", "target-restarts-with-data", WRITE_WAIT, GrowsBy(500..=2_000)),
    ("merged", "as long as the hand-over takes", "foreign-pause", Check("stuck-client"), Grows),
    ("merged", "including reads", "stale-reads", READ_WAIT, Grows),
    ("merged", "timeouts", "short-timeouts", FAILED, Grows),
    ("target-holds", "reads at the target wait", "partitioned-clients", READ_WAIT, Grows),
    ("target-holds", "a second longer", "rolling-upgrade", WRITE_WAIT, GrowsBy(500..=1_100)),
    ("target-holds", "more READONLY errors", "target-unreachable", FAILED, Grows),
    ("demote-when-connected", "two primaries", "old-primary-crash-in-progress", TWO_PRIMARIES, Grows),
    ("epoch-redirect", "half a second of back-off", "replicaof-primary-first", READ_WAIT, GrowsBy(100..=500)),
    ("epoch-redirect", "five to ten seconds", "chained-replica", READ_WAIT, GrowsBy(5_000..=10_000)),
    ("epoch-redirect", "five to ten seconds", "chained-replica", WRITE_WAIT, GrowsBy(5_000..=10_000)),
    ("bounce-guard", "up to a second of back-off", "replicaof-primary-first", READ_WAIT, GrowsBy(500..=1_000)),
    ("stands-when-synced", "without a primary", "cluster-migrated-replica-elected", Check("no-primary"), Grows),
    ("stands-when-synced", "without a primary", "cluster-migrated-replica-elected", Check("stuck-client"), Grows),
    ("stands-when-synced", "without a primary", "cluster-migrated-replica-elected", READ_WAIT, Grows),
    ("stands-when-synced", "without a primary", "cluster-migrated-replica-elected", WRITE_WAIT, Grows),
];

#[rustfmt::skip]
const LEAVES: &[Claim] = &[
    ("state-check", "bounces outside a failover", "replicaof-primary-first", BOUNCE, Stays),
    ("pause-first", "bounces of reads", "reads-only", BOUNCE, Stays),
    ("merged", "bounces outside a failover", "replicaof-primary-first", BOUNCE, Stays),
    ("unblock-at-completion", "UNBLOCKED", "blocked-clients", ERRORS, Stays),
    ("target-holds", "nodes that do not learn of it", "chained-replica", BOUNCE, Stays),
    ("idempotent-promotion", "after ABORT", "abort-after-promotion", TWO_PRIMARIES, Stays),
    ("epoch-redirect", "receives and ignores", "replicaof-primary-first", BOUNCE, Stays),
    ("epoch-redirect", "a replica of a replica", "chained-replica", BOUNCE, Stays),
    ("bounce-guard", "more than one redirect", "replicaof-primary-first", BOUNCE, Stays),
];

/// The scenarios in which only some seeds have the finding.
const RARE: [&str; 1] = ["cluster-migration-source-fails-over"];

/// Replicas acknowledge once a second, so any change of timing can move a wait by that much.
const WAIT_NOISE_MS: f64 = 1_100.0;

/// Returns the descriptions of all remedies.
fn remedies(lab: &Lab) -> Vec<Value> {
    let (_, listed) = lab.json(&["versions"]);
    listed["remedies"].as_array().unwrap().clone()
}

/// Returns a version that lacks a remedy.
fn base_of(remedy: &str) -> &'static str {
    match remedy {
        "state-check" | "pause-first" | "merged" => "8.0.0-rc1",
        "slots-told-at-once" | "failover-after-slots" | "stands-when-synced" => "9.2",
        _ => "8.0.1",
    }
}

/// Returns the rows of a comparison, or `None` if the model cannot run the scenario.
fn compare(lab: &Lab, scenario: &str, versions: &[String], seeds: u32) -> Option<Vec<Value>> {
    let seeds = format!("--seeds=0..{seeds}");
    let versions = format!("--versions={}", versions.join(","));
    let ended = lab.run(&["compare", scenario, &seeds, &versions, "--json"]);
    if ended.code == 2 {
        return None;
    }
    let report: Value = serde_json::from_str(&ended.stdout).unwrap();
    report["scenarios"][0]["behaviours"].as_array().cloned()
}

/// Returns a measure of a row. A wait is in milliseconds.
fn measure(row: &Value, measure: Measure<'_>) -> f64 {
    match measure {
        Check(check) => row["findings"][check]["runs"].as_f64().unwrap_or(0.0),
        Figure(name) => {
            let unit = if name.ends_with("outage") { 1e6 } else { 1.0 };
            row["figures"][name]["mean"].as_f64().unwrap() / unit
        }
    }
}

#[test]
fn each_claim_quotes_its_description_and_each_cure_has_a_claim() {
    for remedy in remedies(&Lab::empty()) {
        let name = remedy["name"].as_str().unwrap();
        for (part, claims) in [("cures", CURES), ("costs", COSTS), ("leaves", LEAVES)] {
            let text = remedy[part].as_str().unwrap();
            for (_, words, ..) in claims.iter().filter(|claim| claim.0 == name) {
                assert!(text.contains(words), "{name} {part} {text:?}: no {words:?}");
            }
        }

        assert!(CURES.iter().any(|claim| claim.0 == name), "{name}");
    }
}

#[test]
#[ignore = "slow: compares each remedy on the scenarios of its claims"]
fn each_claim_about_a_remedy_holds() {
    let lab = Lab::empty();
    let mut wrong = Vec::new();
    for (remedy, words, scenario, measured, trend) in CURES.iter().chain(COSTS).chain(LEAVES) {
        let base = base_of(remedy);
        let versions = [base.to_owned(), format!("{base}+{remedy}")];
        let seeds = if RARE.contains(scenario) { 12 } else { 4 };
        let rows = compare(&lab, scenario, &versions, seeds).expect(scenario);

        let without = measure(&rows[0], *measured);
        let with = measure(&rows[1], *measured);
        let holds = match trend {
            Ends => without > 0.0 && with <= without / 100.0,
            Stays => without > 0.0 && with > 0.0,
            Grows => with > 0.0 && with >= 2.0 * without,
            GrowsBy(range) => range.contains(&((with - without) as u32)),
        };
        if !holds {
            wrong.push(format!(
                "{remedy}, {words:?}: {measured:?} of {scenario} goes from {without} to {with}"
            ));
        }
    }
    assert!(wrong.is_empty(), "{wrong:#?}");
}

/// Returns the measures that are clearly worse in the row `with`, of so many `seeds`.
fn regressions<'a>(without: &Value, with: &'a Value, seeds: u32) -> Vec<Measure<'a>> {
    let checks = with["findings"].as_object().unwrap().keys();
    // The waits have their own figures, and this check is silent beside a worse finding.
    let checks = checks.filter(|check| *check != "long-outage");

    let mut measures: Vec<Measure> = checks.map(|check| Check(check)).collect();
    measures.extend([FAILED, READ_WAIT, WRITE_WAIT]);
    measures.retain(|measured| {
        let before = measure(without, *measured);
        let after = measure(with, *measured);
        match *measured {
            Check(_) => before == 0.0 && after == f64::from(seeds),
            FAILED => after > 2.0 * before + 10.0,
            Figure(_) => after > before + WAIT_NOISE_MS,
        }
    });
    measures
}

/// Returns the built-in scenarios with a fixed story, each with the bases of the remedies that it can
/// concern.
fn scenarios() -> Vec<(String, &'static [&'static str])> {
    let mut all = Vec::new();
    for entry in Path::new(ROOT).join("scenarios").read_dir().unwrap() {
        let text = std::fs::read_to_string(entry.unwrap().path()).unwrap_or_default();
        let scenario: Value = serde_json::from_str(&text).unwrap_or_default();
        let Some(name) = scenario["name"].as_str() else {
            continue;
        };
        // Random faults differ between versions, and the large scenarios repeat small ones.
        let is_large = ["thousand-clients", "remedies-at-scale"].contains(&name);
        if is_large || name == "swarm" || name.starts_with("anything") || name.starts_with("bug-") {
            continue;
        }

        let bases: &[&str] = if scenario.get("cluster").is_some() {
            &["9.2"]
        } else if scenario.get("sentinel").is_some() {
            &["9.1"]
        } else {
            &["8.0.0-rc1", "8.0.1"]
        };
        all.push((name.to_owned(), bases));
    }
    all
}

#[test]
#[ignore = "slow: compares each remedy on the built-in scenarios"]
fn no_remedy_has_a_cost_that_its_description_omits() {
    const SEEDS: u32 = 3;
    let lab = Lab::empty();
    let remedies = remedies(&lab);
    let names: Vec<&str> = remedies
        .iter()
        .filter_map(|remedy| remedy["name"].as_str())
        .collect();

    let mut compared = BTreeSet::new();
    let mut omitted = Vec::new();
    for (scenario, bases) in scenarios() {
        for base in bases {
            let mut fitting = names.clone();
            fitting.retain(|remedy| base_of(remedy) == *base);
            let mut versions = vec![base.to_string()];
            versions.extend(fitting.iter().map(|remedy| format!("{base}+{remedy}")));
            let Some(rows) = compare(&lab, &scenario, &versions, SEEDS) else {
                continue;
            };

            for (remedy, row) in fitting.into_iter().zip(&rows[1..]) {
                compared.insert(remedy);
                for worse in regressions(&rows[0], row, SEEDS) {
                    if !COSTS
                        .iter()
                        .any(|claim| claim.0 == remedy && claim.3 == worse)
                    {
                        omitted.push(format!("{remedy}: {worse:?} in {scenario}"));
                    }
                }
            }
        }
    }
    assert!(omitted.is_empty(), "{omitted:#?}");
    assert_eq!(compared.len(), names.len());
}
