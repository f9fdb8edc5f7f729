//! Mutation testing: a mutant's result depends on neither the threads nor the other mutants.

use std::ops::ControlFlow;
use std::sync::Arc;

use rebound_batch::{ProgressListener, Seeds};
use rebound_mutate::mutate;
use rebound_mutate::{MutantOutcome, MutateOptions, MutateProgress, ScenarioMutationResults};
use rebound_sim::scenario::{Plan, parse};
use rebound_sim::valkey::InjectedDefect;

/// Returns a scenario with a briefly delayed failover and this expectation.
fn plan(expect: &str) -> Arc<Plan> {
    let text = format!(
        r#"{{
          "name": "small", "version": "8.0.1",
          "nodes": [{{"name": "old"}}, {{"name": "new", "replica_of": "old"}}],
          "clients": [{{"name": "app", "count": 3, "start": "old"}}],
          "timeline": [
            {{"at": "500ms", "do": {{"command": {{"node": "old", "run": ["FAILOVER"]}}}}}},
            {{"when": {{"node": "old", "failover_state": "failover-in-progress"}},
              "do": {{"clog": {{"from": "old", "to": "new", "lasts": "100ms"}}}}}}
          ],
          "phases": {{"faults_until": "2s", "load_until": "2s"}},
          "expect": [{expect}]
        }}"#
    );
    Arc::new(parse(&text, "small.json").unwrap_or_else(|error| panic!("{error}")))
}

fn options(expect: &str, defects: &[InjectedDefect], threads: usize) -> MutateOptions {
    MutateOptions {
        plans: vec![plan(expect)],
        version: None,
        seeds: Seeds(0..3),
        defects: defects.to_vec(),
        threads,
    }
}

fn tried(expect: &str, defects: &[InjectedDefect], threads: usize) -> ScenarioMutationResults {
    let report = mutate(&options(expect, defects, threads), &mut ());
    let mut scenarios = report.unwrap_or_else(|error| panic!("{error}")).scenarios;
    scenarios.remove(0)
}

const CLEAN: &str = r#"{"verdict": "clean", "max_chain": 1}"#;

#[test]
fn each_is_judged_alone_on_any_number_of_threads() {
    let together = tried(CLEAN, &InjectedDefect::ALL, 1);
    assert_eq!(together, tried(CLEAN, &InjectedDefect::ALL, 4));
    for outcome in [
        MutantOutcome::Noticed,
        MutantOutcome::Unseen,
        MutantOutcome::NotReached,
    ] {
        assert!(together.with(outcome).count() > 3, "{outcome:?}");
    }
    for (place, defect) in InjectedDefect::ALL.into_iter().enumerate().step_by(7) {
        let alone = tried(CLEAN, &[defect], 1);
        assert_eq!(alone.broken, together.broken[place..=place]);
    }
}

#[test]
fn the_expectation_decides_detection() {
    let anything = r#"{"verdict": {"share": {"least_per_mille": 0, "most_per_mille": 1000}}}"#;
    for (expect, outcome) in [
        (CLEAN, MutantOutcome::Noticed),
        // A check detects a defect if it fires only in the mutant.
        ("", MutantOutcome::Noticed),
        (anything, MutantOutcome::Unseen),
    ] {
        let scenario = tried(expect, &[InjectedDefect::NeverPromoted], 1);
        assert_eq!(scenario.unexpected, None);
        assert_eq!(scenario.broken[0].outcome, outcome, "{expect}");
    }
    let wrong = tried(
        r#"{"verdict": "flagged"}"#,
        &[InjectedDefect::NeverPromoted],
        1,
    );
    assert_eq!(
        wrong.unexpected.as_deref(),
        Some("0 of 3 runs flagged, longest chain 1")
    );
    assert_eq!(wrong.broken, []);
}

struct Impatient;

impl ProgressListener<MutateProgress> for Impatient {
    fn progress(&mut self, _: &MutateProgress) -> ControlFlow<()> {
        ControlFlow::Break(())
    }

    fn warn(&mut self, _: &str) {}
}

#[test]
fn it_can_be_stopped() {
    let options = options(CLEAN, &InjectedDefect::ALL, 1);
    let report = mutate(&options, &mut Impatient).unwrap();
    assert!(report.stopped);
    assert!(report.scenarios[0].broken.len() < InjectedDefect::ALL.len());
}
