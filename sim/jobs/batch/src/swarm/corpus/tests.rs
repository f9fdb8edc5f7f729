//! Tests that trials return to their corpus entries and try every injection there.

use std::collections::BTreeSet;

use rebound_sim::scenario::{StepTiming, Trigger, TriggerMessage};
use rebound_sim::valkey::NodeId;

use super::*;
use crate::swarm::fuzzer::Fuzzer;
use crate::swarm::tests::options;

/// Returns a search of one failover, with the corpus of its plain run.
fn begun(budget: u32) -> (Fuzzer, FaultInjectionGenerator, Corpus) {
    let options = options("0..1");
    let plan = &options.plan;
    let mut fuzzer = Fuzzer::new(plan, plan.version, budget, 0..1);
    let (_, plain) = fuzzer.next_round().expect("a round").remove(0);
    let mut corpus = Corpus::default();
    let route = fuzzer.run(&plain).expect("a run").coverage.route;
    corpus.add(&plain, &route, true);
    (fuzzer, FaultInjectionGenerator::new(plan, budget), corpus)
}

#[test]
fn each_step_of_a_hand_over_is_a_state_with_a_trigger() {
    let (_, _, corpus) = begun(1);
    let (old, new) = (NodeId(0), NodeId(1));
    let critical = corpus.entries.iter().filter(|entry| entry.in_failover);
    let scenes = critical.map(|entry| &entry.path.scenes[entry.scene].1);
    let steps: Vec<Trigger> = (scenes.filter(|scene| scene.about == [Some(old), Some(new)]))
        .filter_map(|scene| match scene.occasion {
            StepTiming::When { trigger, .. } => Some(trigger),
            StepTiming::At(_) | StepTiming::Then(_) => None,
        })
        .collect();
    let asks = Trigger::Sends(old, TriggerMessage::PsyncFailover);
    assert_eq!(steps, [Trigger::Demoted(old), asks, Trigger::Promoted(new)]);
}

#[test]
fn trials_return_to_states_that_need_injections() {
    let (fuzzer, swarm, mut corpus) = begun(2);
    let (mut aimed, mut returned) = (0, 0);
    for seed in 0..300 {
        let trial = corpus.follow_up_trial(&swarm, &mut Draw::of(seed, "test"));
        let trial = trial.expect("a trial");
        assert_eq!(trial.injections.len(), 2);
        let route = fuzzer.run(&trial).expect("a run").coverage.route;
        let index = trial.entry.expect("a lead");
        if corpus.entries[index].depth > 0 {
            aimed += 1;
            let is_it = |(state, _): &(_, _)| corpus.indices.get(state) == Some(&index);
            returned += u32::from(route.iter().any(is_it));
        }
        corpus.add(&trial, &route, false);
    }
    // An injection at the very instant at which a state begins turns it into a different state.
    assert!(aimed > 30 && returned * 3 > aimed, "{returned} of {aimed}");
}

#[test]
fn no_injection_repeats_in_a_state_until_all_were_tried() {
    let (_, swarm, mut corpus) = begun(1);
    let draw = &mut Draw::of(0, "test");
    let all = swarm.features.len() * FaultTargetSelector::BOTH.len();
    let tried = (0..all).map(|_| corpus.entries[0].next(&swarm, draw));
    assert_eq!(tried.collect::<BTreeSet<_>>().len(), all);
}

#[test]
fn trials_favour_entries_that_found_something_new() {
    let (_, swarm, mut corpus) = begun(1);
    let fruitful = corpus.entries.iter().position(|entry| entry.in_failover);
    let mut there = 0;
    for seed in 0..200 {
        let trial = corpus.follow_up_trial(&swarm, &mut Draw::of(seed, "test"));
        let trial = trial.expect("a trial");
        there += u32::from(trial.entry == fruitful);
        corpus.add(
            &trial,
            &AbstractStateSequence::new(),
            trial.entry == fruitful,
        );
    }
    assert!(there > 100, "{there}");
}
