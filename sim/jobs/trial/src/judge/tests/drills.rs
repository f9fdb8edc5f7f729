//! The failures of `drill`, and the values of `--accept` that cover them.

use super::*;
use crate::catalogue::TrialCommand;

const NO_LIMITS: HarmLimits = HarmLimits {
    outage: None,
    failed_calls: None,
    lost_writes: None,
    errors: None,
};
const NO_LOSS: HarmLimits = HarmLimits {
    lost_writes: Some(0),
    ..NO_LIMITS
};
const SOME_LOSS: HarmLimits = HarmLimits {
    lost_writes: Some(100),
    ..NO_LIMITS
};
const BRIEF: HarmLimits = HarmLimits {
    outage: Some(Duration::secs(5)),
    ..NO_LIMITS
};

fn lose_recent_writes(facts: &mut TrialFacts) {
    facts.figures.harm.lost_writes = Some(9);
}

fn lose_unavoidably(facts: &mut TrialFacts) {
    lose_recent_writes(facts);
    facts.unavoidable.loss = true;
}

fn lose_old_data(facts: &mut TrialFacts) {
    lose_recent_writes(facts);
    facts.figures.loses_old_data = true;
}

fn stay_down(facts: &mut TrialFacts) {
    facts.servers = ServerOutcome::NotPromoted;
    facts.figures.write_outage = Some(OutageLength::UntilRestarted);
}

fn miss_promotion(facts: &mut TrialFacts) {
    facts.miss = Some(TrialMiss::RunEndedFirst);
    facts.lacks_promotion = true;
}

fn row(edit: FactEdit, limits: HarmLimits) -> RowJudgement {
    RowJudgement::from(&judge(&facts_with(edit), &TrialPolicy::drill(limits)))
}

#[test]
fn a_limit_replaces_the_default_only_for_its_own_harm() {
    let cases: [(FactEdit, HarmLimits, TrialResult); 13] = [
        (lose_recent_writes, NO_LIMITS, Failed),
        (lose_recent_writes, BRIEF, Failed),
        (lose_recent_writes, SOME_LOSS, Harm),
        (lose_unavoidably, NO_LIMITS, Harm),
        (lose_unavoidably, NO_LOSS, Failed),
        (lose_old_data, NO_LIMITS, Failed),
        (lose_old_data, BRIEF, Failed),
        (lose_old_data, SOME_LOSS, Failed),
        (stay_down, NO_LIMITS, Failed),
        (stay_down, NO_LOSS, Failed),
        (
            |facts| find(facts, Cause::HandOver, Owner::Servers),
            BRIEF,
            Failed,
        ),
        (
            |facts| facts.servers = ServerOutcome::NotPromoted,
            NO_LIMITS,
            Inconclusive,
        ),
        (miss_promotion, NO_LIMITS, Inconclusive),
    ];

    for (index, (edit, limits, expected)) in cases.into_iter().enumerate() {
        assert_eq!(row(edit, limits).result(), expected, "case {index}");
    }
}

#[test]
fn a_harm_and_its_limit_are_accepted_separately() {
    use TrialResult::Accepted;

    let cases: [(FactEdit, HarmLimits, &str, TrialResult); 11] = [
        (lose_recent_writes, NO_LIMITS, "crash:lost-write", Accepted),
        (lose_recent_writes, NO_LOSS, "crash:lost-write", Failed),
        (
            lose_recent_writes,
            NO_LOSS,
            "crash:max-lost-writes",
            Accepted,
        ),
        (lose_recent_writes, NO_LOSS, "crash:old-data-lost", Failed),
        (lose_old_data, NO_LIMITS, "crash:lost-write", Failed),
        (lose_old_data, NO_LOSS, "crash:max-lost-writes", Failed),
        (lose_old_data, NO_LOSS, "crash:old-data-lost", Failed),
        (lose_old_data, NO_LOSS, "crash", Accepted),
        (stay_down, BRIEF, "crash:no-recovery", Failed),
        (stay_down, BRIEF, "crash:max-outage", Accepted),
        (
            |facts| wait(facts, 0, 6),
            BRIEF,
            "crash:no-recovery",
            Failed,
        ),
    ];

    for (index, (edit, limits, text, expected)) in cases.into_iter().enumerate() {
        let value = AcceptedFailure::parse(text, TrialCommand::Drill).unwrap();
        let mut row = row(edit, limits);
        row.accept(&[&value], true);
        assert_eq!(row.result(), expected, "case {index}");
    }
}

#[test]
fn an_accepted_row_without_firm_figures_is_inconclusive() {
    let value = AcceptedFailure::parse("crash", TrialCommand::Drill).unwrap();
    let mut row = row(lose_recent_writes, NO_LIMITS);
    row.accept(&[&value], false);
    assert_eq!(row.result(), Inconclusive);
}
