//! Tests of the assessment of paired runs.

use std::sync::Arc;

use rebound_sim::results::{CheckId, RunReport};
use rebound_sim::scenario::parse;
use rebound_sim::trace::NoTrace;

use super::*;

const ERRORS: TargetHarm = TargetHarm::of_measure(HarmMeasure::FailedCommands);

/// Returns a run with a failover that has served 1,000 commands, after `edit`.
fn run(edit: impl FnOnce(&mut RunReport)) -> Rerun {
    let plan = Arc::new(parse("{name: s, nodes: [{name: a}]}", "s.yaml").unwrap());
    let case = RunSpec::new(Arc::clone(&plan), plan.behaviour, 1);
    let mut report = case.run(&mut NoTrace).unwrap();
    report.commands.issued = 1_000;
    report.commands.served = 1_000;
    edit(&mut report);

    Rerun {
        report: Arc::new(report),
        stale_reads: 0,
        has_promotion: true,
    }
}

/// Returns pairs of runs with these numbers of errors.
fn with_errors(counts: &[(u64, u64)]) -> PairedRuns {
    let pair = |&(before, after): &(u64, u64)| RunPair {
        before: run(|report| report.commands.failed = before),
        after: run(|report| report.commands.failed = after),
    };
    PairedRuns(counts.iter().map(pair).collect())
}

fn change(basis: ChangeBasis) -> CandidateChange {
    CandidateChange::of_settings("change", Vec::new(), "", "").based_on(basis)
}

#[test]
fn a_gain_needs_five_further_seeds_or_else_a_diagnosis_that_no_seed_contradicts() {
    use ChangeBasis::{Diagnosis, Guess};
    let screened = with_errors(&[(9, 0)]);

    for (fresh, basis, is_accepted, may_be_luck) in [
        (&[(9, 0); 5][..], Guess, true, false),
        (&[(9, 0); 4], Guess, false, false),
        (&[(9, 0); 4], Diagnosis, true, true),
        (&[(0, 0); 20], Diagnosis, true, true),
        // A change that only shifts the timing moves the harm to other seeds.
        (&[(9, 0), (9, 0), (0, 9), (0, 0)], Diagnosis, false, false),
    ] {
        let found = with_errors(fresh).confirm(&screened, ERRORS, &change(basis));
        assert_eq!(
            (found.is_accepted(), found.may_be_luck),
            (is_accepted, may_be_luck),
            "{fresh:?}"
        );
    }
}

#[test]
fn a_change_that_stops_the_failover_or_the_traffic_has_no_gain() {
    let stuck = TargetHarm::of_check(CheckId::StuckClient);
    let before = run(|report| {
        let check = CheckId::StuckClient.name().to_owned();
        report.findings_total.insert(check, 1);
    });
    let is_accepted = |after| {
        let before = before.clone();
        let pairs = PairedRuns(vec![RunPair { before, after }]);
        pairs
            .assess(stuck, &change(ChangeBasis::Diagnosis))
            .is_accepted()
    };

    assert!(is_accepted(run(|_| {})));
    assert!(!is_accepted(run(|report| report.commands.served = 100)));
    assert!(!is_accepted(run(|report| report.commands.failed = 100)));
    assert!(!is_accepted(Rerun {
        has_promotion: false,
        ..run(|_| {})
    }));
}

#[test]
fn a_small_loss_in_every_seed_withholds_a_change() {
    let lose = |errors, writes| {
        run(|report| {
            report.commands.failed = errors;
            report.writes.lost = writes;
            let check = CheckId::LostWrite.name().to_owned();
            report.findings_total.insert(check, writes);
        })
    };
    let pair = RunPair {
        before: lose(9, 100),
        after: lose(0, 140),
    };
    let effect = |seeds| {
        let pairs = PairedRuns(vec![pair.clone(); seeds]);
        pairs.assess(ERRORS, &change(ChangeBasis::Diagnosis)).effect
    };

    assert_eq!(effect(1), ChangeEffect::Complete);
    assert_eq!(effect(5), ChangeEffect::LosesMore);
}

#[test]
fn the_reruns_stay_within_their_budget() {
    let text = "{name: s, nodes: [{name: a}], clients: [{name: app}]}";
    let plan = Arc::new(parse(text, "s.yaml").unwrap());
    let case = RunSpec::new(Arc::clone(&plan), plan.behaviour, 1);
    let report = case.run(&mut NoTrace).unwrap();
    let budget = Reruns::cost(&report) * 7 / 2;

    let mut reruns = Reruns::within(budget, case, &report, &[]);
    let executed = (0..10).filter(|seed| reruns.run(&[], *seed, 0).unwrap().is_some());
    assert_eq!(executed.count(), 3);
    assert!(reruns.is_exhausted);
}

#[test]
fn fixed_choices_apply_only_to_their_own_seed() {
    let text = "{name: s, nodes: [{name: a}], clients: [{name: app}], choices: {}}";
    let plan = Arc::new(parse(text, "s.yaml").unwrap());
    let mut reruns = Reruns::new(RunSpec::new(Arc::clone(&plan), plan.behaviour, 1));
    let mut trace = |seed| {
        let rerun = reruns.run(&[], seed, 0).unwrap().unwrap();
        rerun.report.trace_hash.clone()
    };

    let fixed = RunSpec::new(Arc::clone(&plan), plan.behaviour, 2);
    assert_eq!(trace(1), fixed.run(&mut NoTrace).unwrap().trace_hash);
    assert_ne!(trace(2), trace(3));
}
