//! The flagged seeds that a sweep lists, and the one that it recommends.

use rebound_sim::results::{RunReport, SweepIdentity, SweepReport, SweepTally};
use serde_json::{Value, json};

use crate::bounced_clients::lossy_lab;
use crate::support::program::{CANARY, Lab};

/// A crash under two Sentinels, whose election takes longer in some seeds.
const SENTINEL_CRASH: &str = "
name: sentinel-crash
version: 9.1
nodes: [{name: a}, {name: b, replica_of: a}]
sentinel: {count: 2, quorum: 2, down_after: 5s, failover_timeout: 5s, config_write: 80ms}
clients:
  - name: app
    library: sentinel-aware
    workload: {mix: {set: 1}, pace: {closed: {workers: 1, think: 400ms}}}
timeline: [{at: 3s, do: {crash: {node: a}}}]
phases: {faults_until: 35s, load_until: 40s}
";

/// Runs each seed of `s.yaml` below `end` by itself, and returns the flagged runs.
fn flagged_runs(lab: &Lab, end: u64) -> Vec<Value> {
    let run = |seed: &str| lab.json(&["run", "s.yaml", "--no-advice", "--seed", seed]);
    (0..end)
        .map(|seed| run(&seed.to_string()).1)
        .filter(|run| run["verdict"] == "flagged")
        .collect()
}

/// Asserts that a sweep recommends the first of `runs` with the highest value at `pointer`.
fn assert_recommends_highest(lab: &Lab, seeds: &str, runs: &[Value], pointer: &str) {
    let worst = runs
        .iter()
        .rev()
        .max_by_key(|run| run.pointer(pointer).unwrap().as_u64());
    let seed = worst.unwrap()["seed"].as_str().unwrap();
    assert_ne!(runs[0]["seed"], seed, "the scenario is too easy");

    let text = lab
        .run(&["sweep", "s.yaml", "--seeds", seeds, "--html", "p.html"])
        .stdout;
    for command in ["run s.yaml", "check s.yaml --keep", "replay s.yaml"] {
        assert!(
            text.contains(&format!("{command} --seed {seed} ")),
            "{seed}: {text}"
        );
    }
    let page = lab.read("p.html");
    assert!(page.contains(&format!("Start with seed {seed}.")));
    assert!(page.contains(&format!("Seed {seed} is explained below.")));
}

#[test]
#[ignore = "large: runs 30 seeds one by one, and then in six sweeps"]
fn every_flagged_seed_is_listed_however_the_sweep_is_divided() {
    let lab = lossy_lab();
    lab.write(
        "s.yaml",
        &lab.read("s.yaml").replace("count: 16", "count: 3"),
    );
    let runs = flagged_runs(&lab, 30);
    let seeds: Vec<&str> = runs
        .iter()
        .map(|run| run["seed"].as_str().unwrap())
        .collect();
    assert!((11..30).contains(&seeds.len()), "{seeds:?}");

    let sweep = |more: &[&str]| {
        lab.json(&[&["sweep", "s.yaml", "--seeds", "0..30"], more].concat())
            .1
    };
    let whole = sweep(&[]);
    assert_eq!(
        whole["flagged_seeds"],
        json!({"count": seeds.len(), "first": seeds})
    );

    sweep(&["--shard", "1/2", "--resume", "1.json"]);
    sweep(&["--shard", "2/2", "--resume", "2.json"]);
    let (_, merged) = lab.json(&["merge", "2.json", "1.json", "--out", "all.json"]);
    assert_eq!(merged, whole);
    assert_eq!(sweep(&["--resume", "2.json"]), whole);
    assert_eq!(sweep(&["--resume", "all.json"]), whole);

    assert_recommends_highest(&lab, "0..30", &runs, "/hops/max_chain");
    let page = lab.read("p.html");
    let link = |seed| format!("<a href=\"#seed-command\">{seed}</a>");
    let links: Vec<String> = seeds.iter().map(link).collect();
    assert!(page.contains(&format!("<p>seeds {}</p>", links.join(", "))));
    assert_eq!(page.matches("<code>rebound run ").count(), 1);
    assert!(!page.contains("<code>rebound replay "));
}

#[test]
fn the_seed_with_the_longest_outage_is_recommended() {
    let lab = Lab::empty();
    lab.write("s.yaml", SENTINEL_CRASH);
    let runs = flagged_runs(&lab, 12);
    assert_recommends_highest(&lab, "0..12", &runs, "/groups/0/writes/longest_outage_ns");
}

/// Returns a tally in which each of `seeds` has the same flagged run.
fn tally_of(lab: &Lab, seeds: impl Iterator<Item = u64>) -> SweepTally {
    let mut run: RunReport =
        serde_json::from_value(lab.json(&["run", CANARY, "--no-advice"]).1).unwrap();
    run.findings.truncate(1);
    run.findings[0].chain.truncate(2);

    let mut tally = SweepTally::default();
    for seed in seeds {
        tally.add(seed, &run);
    }
    tally
}

/// Returns the flagged seeds of a tally's report, and its page.
fn seeds_and_page(lab: &Lab, tally: &SweepTally) -> (Vec<u64>, String) {
    let report = tally.report(SweepIdentity {
        scenario: "canary",
        scenario_path: CANARY,
        scenario_hash: "0".repeat(32),
        version: "8.0.0-rc1",
        not_compared: None,
        seeds: 0..tally.verdicts().total(),
    });
    lab.write("sweep.json", &serde_json::to_string(&report).unwrap());
    lab.run(&["report", "sweep.json", "--out", "p.html"]);

    let seeds = report.flagged_seeds.first.iter();
    (
        seeds.map(|seed| seed.parse().unwrap()).collect(),
        lab.read("p.html"),
    )
}

#[test]
fn the_list_ends_at_its_stated_limit() {
    let lab = Lab::new();
    let mut tally = tally_of(&lab, (5_000..10_050).rev());
    tally.merge(tally_of(&lab, 0..5_000));

    let (seeds, page) = seeds_and_page(&lab, &tally);
    assert!(seeds.into_iter().eq(0..10_000));
    assert!(page.contains("10,000 of 10,050 flagged seeds. That is the limit"));
}

#[test]
fn the_gap_that_an_old_checkpoint_leaves_is_stated() {
    let lab = Lab::new();
    let mut old = serde_json::to_value(tally_of(&lab, 0..15)).unwrap();
    old.as_object_mut().unwrap().remove("further_flagged");
    old["owners"][0].as_object_mut().unwrap().remove("worst");
    let mut tally = tally_of(&lab, 15..30);
    tally.merge(serde_json::from_value(old).unwrap());

    let (seeds, page) = seeds_and_page(&lab, &tally);
    assert!(seeds.into_iter().eq((0..10).chain(15..30)));
    assert!(page.contains("25 of 30 flagged seeds. An earlier release"));
    let report: SweepReport = serde_json::from_str(&lab.read("sweep.json")).unwrap();
    assert_eq!(report.owners.iter().next().unwrap().worst, None);
}
