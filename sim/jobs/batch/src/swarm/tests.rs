//! Tests that a search is independent of the number of threads, and that its scenarios are
//! self-contained.

use std::sync::Arc;

use rebound_sim::results::FindingIdentity;
use rebound_sim::scenario::parse;
use rebound_sim::trace::NoTrace;
use rebound_sim::world::ScenarioRunner;

use super::*;

pub(crate) fn options(seeds: &str) -> FaultSearchOptions {
    let text = r#"{
        "name": "small",
        "version": "8.0.0-rc1",
        "nodes": [{"name": "a"}, {"name": "b", "replica_of": "a"}],
        "clients": [{"name": "app", "count": 2, "library": "warm",
            "workload": {"pace": {"closed": {"workers": 1, "think": "100ms"}}}}],
        "timeline": [{"at": "300ms", "do": {"command": {"node": "a", "run": ["FAILOVER"]}}}],
        "phases": {"faults_until": "3s", "load_until": "4s", "settle_within": "2s"},
        "budget": {"max_events": 3000}
    }"#;
    let plan = parse(text, "small.json").expect("a scenario");
    FaultSearchOptions {
        version: plan.version,
        plan: Arc::new(plan),
        seeds: seeds.parse().expect("seeds"),
        budget: 3,
        until_covered: None,
        threads: 1,
        max_time: None,
    }
}

fn search(options: &FaultSearchOptions) -> FaultSearchResult {
    let result = swarm(options, &mut ());
    assert!(result.failure.is_none(), "{:?}", result.failure);
    result
}

#[test]
fn threads_change_nothing() {
    let one = options("5..25");
    let three = FaultSearchOptions {
        threads: 3,
        ..one.clone()
    };
    assert_eq!(search(&one).report, search(&three).report);
}

#[test]
fn each_trigger_set_reproduces_its_finding() {
    let found = search(&options("0..60"));
    let finds = found.report.finds;
    assert!(finds.len() > 3, "{finds:?}");
    assert!(finds.iter().any(|find| find.ways.len() > 1));
    let first_seeds = |find: &FaultSearchFinding| -> Vec<u64> {
        let seeds = find.ways.iter().map(|way| way.first_seed.as_deref());
        (seeds.map(|seed| seed.expect("a seed").parse().expect("a number"))).collect()
    };
    assert!((finds.iter().map(first_seeds)).any(|seeds| seeds.iter().any(|one| *one != seeds[0])));
    for find in finds {
        assert!(!find.ways.is_empty(), "{}", find.same);
        let possible = find.first_seed.parse().expect("a seed")..60;
        assert!(first_seeds(&find).iter().all(|one| possible.contains(one)));
        for way in &find.ways {
            let plan = parse(&way.text(), "way.json").expect("a scenario");
            let seed = way.run_seed.parse().expect("a seed");
            let version = plan.version;
            let report = ScenarioRunner::new(Arc::new(plan), version).run(seed, &mut NoTrace);
            let same = FindingIdentity::from(find.same.clone());
            assert!(same.find(&report).is_some(), "{}", way.text());
            let within = |other: &&MinimalFaultSet| {
                other.needs.is_empty() == way.needs.is_empty()
                    && other.needs.iter().all(|one| way.needs.contains(one))
            };
            assert_eq!(find.ways.iter().filter(within).count(), 1, "{find:?}");
        }
    }
}

#[test]
#[ignore = "large: searches until the coverage stops growing"]
fn a_search_ends_when_nothing_is_new() {
    let options = FaultSearchOptions {
        until_covered: Some(15),
        ..options("0..100000")
    };
    let found = search(&options);
    assert!(found.complete);
    let seeds = found.report.sweep.seeds.done;
    assert!(seeds < 50_000, "{seeds}");
    assert_eq!(found.report.coverage.seeds_without_new, 15);
}

#[test]
fn only_the_scenarios_own_steps_are_summed() {
    let options = options("0..8");
    let steps = search(&options).report.sweep.steps;
    assert_eq!(steps.len(), options.plan.timeline.len());
}
