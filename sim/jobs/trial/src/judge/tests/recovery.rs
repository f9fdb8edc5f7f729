//! The results of a test on request.

use super::*;

fn wait_for_fault(facts: &mut TrialFacts, millis: u64) {
    facts.hidden_outages.push(HiddenOutage::OutlastedFault);
    facts.wait_until_fault_end = Duration::millis(millis);
}

fn wait_to_the_end(facts: &mut TrialFacts, seconds: u64) {
    wait(facts, seconds, 0);
    facts.runs[0].outages[0].has_ended = false;
    facts.figures.recovered = false;
}

#[rustfmt::skip]
const ROWS: &[(&str, FactEdit, TrialResult)] = &[
    ("a timeout within the patience", |facts| wait(facts, 9, 0), Ok),
    ("a slow client", |facts| wait(facts, 11, 0), Failed),
    ("a fault that nobody could avoid", |facts| wait_for_fault(facts, 0), Harm),
    ("a request just before the fault's end", |facts| wait_for_fault(facts, 2_000), Harm),
    ("a timeout that may have been due", |facts| wait_for_fault(facts, 5_000), Inconclusive),
    ("a wait for the fault's end", |facts| wait_for_fault(facts, 5_001), Failed),
    ("a test that ends at a timeout", |facts| wait_to_the_end(facts, 5), Harm),
    ("a test that ends in a long wait", |facts| wait_to_the_end(facts, 6), Inconclusive),
    ("dials of the old primary", |facts| facts.hidden_outages.push(HiddenOutage::DialsOldPrimary), Inconclusive),
    ("a client's finding", |facts| find(facts, Cause::EffectAgain, Owner::Client), Failed),
    ("a redirect loop", |facts| find(facts, Cause::HandOver, Owner::Servers), Harm),
    ("an undecided check", |facts| find(facts, Cause::IdenticalRequests, Owner::Unknown), Harm),
];

#[test]
fn a_client_that_may_be_stuck_does_not_pass_its_test() {
    let policy = TrialPolicy::on_request(HarmLimits::default());

    for (name, edit, expected) in ROWS {
        let mut facts = facts_with(*edit);
        facts.program = ProgramOutcome::TestEnded { failure: None };
        facts.patience = Some(Duration::secs(10));

        let found = judge(&facts, &policy).result();
        assert_eq!(&found, expected, "{name}");
    }
}
