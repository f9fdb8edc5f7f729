//! Runs get back to the situations that they aim at, and try everything there.

use std::collections::BTreeSet;

use rebound_sim::scenario::{Occasion, Trigger, TriggerMessage};
use rebound_sim::valkey::NodeId;

use super::*;
use crate::swarm::Guide;
use crate::swarm::hunt::Hunt;
use crate::swarm::tests::options;

/// A search of one failover, and the leads of its plain run.
fn begun(budget: u32) -> (Hunt, Swarm, Leads) {
    let options = options("0..1", Guide::Coverage);
    let plan = &options.plan;
    let mut hunt = Hunt::new(plan, plan.behaviour, options.guide, budget, 0..1);
    let (_, plain) = hunt.round().expect("a round").remove(0);
    let mut leads = Leads::default();
    let route = hunt.run(&plain).expect("a run").visited.route;
    leads.add(&plain, &route, true);
    (hunt, Swarm::new(plan, budget), leads)
}

#[test]
fn each_step_of_a_hand_over_is_a_situation_that_a_timeline_can_wait_for() {
    let (_, _, leads) = begun(1);
    let (old, new) = (NodeId(0), NodeId(1));
    let delicate = leads.leads.iter().filter(|lead| lead.is_delicate);
    let scenes = delicate.map(|lead| &lead.path.scenes[lead.scene].1);
    let steps: Vec<Trigger> = (scenes.filter(|scene| scene.about == [Some(old), Some(new)]))
        .filter_map(|scene| match scene.occasion {
            Occasion::When { trigger, .. } => Some(trigger),
            Occasion::At(_) => None,
        })
        .collect();
    let asks = Trigger::Sends(old, TriggerMessage::PsyncFailover);
    assert_eq!(steps, [Trigger::Demoted(old), asks, Trigger::Promoted(new)]);
}

#[test]
fn runs_return_to_situations_that_only_added_things_lead_to() {
    let (hunt, swarm, mut leads) = begun(2);
    let (mut aimed, mut returned) = (0, 0);
    for seed in 0..300 {
        let trial = leads.follow(&swarm, &mut Draw::of(seed, "test"));
        let trial = trial.expect("a trial");
        assert_eq!(trial.added.len(), 2);
        let route = hunt.run(&trial).expect("a run").visited.route;
        let place = trial.lead.expect("a lead");
        if leads.leads[place].depth > 0 {
            aimed += 1;
            let is_it = |(situation, _): &(_, _)| leads.places.get(situation) == Some(&place);
            returned += u32::from(route.iter().any(is_it));
        }
        leads.add(&trial, &route, false);
    }
    // What is added at the very instant at which a situation begins makes another of it.
    assert!(aimed > 30 && returned * 3 > aimed, "{returned} of {aimed}");
}

#[test]
fn nothing_is_tried_twice_in_a_situation_before_all_was_tried() {
    let (_, swarm, mut leads) = begun(1);
    let draw = &mut Draw::of(0, "test");
    let all = swarm.features().len() * Side::BOTH.len();
    let tried = (0..all).map(|_| leads.leads[0].next(&swarm, draw));
    assert_eq!(tried.collect::<BTreeSet<_>>().len(), all);
}

#[test]
fn runs_go_where_others_saw_something_new() {
    let (_, swarm, mut leads) = begun(1);
    let fruitful = leads.leads.iter().position(|lead| lead.is_delicate);
    let mut there = 0;
    for seed in 0..200 {
        let trial = leads.follow(&swarm, &mut Draw::of(seed, "test"));
        let trial = trial.expect("a trial");
        there += u32::from(trial.lead == fruitful);
        leads.add(&trial, &Route::new(), trial.lead == fruitful);
    }
    assert!(there > 100, "{there}");
}
