//! Tests of the assessment of paired runs.

use std::convert::Infallible;
use std::sync::Arc;

use rebound_engine::Duration;
use rebound_sim::results::{CheckId, ClientGroupHarm};
use rebound_sim::scenario::parse;
use rebound_sim::trace::NoTrace;
use rebound_sim::world::ScenarioRunner;

use super::*;
use crate::change::{Change, ChangeBasis};
use crate::remedy::Remedy;
use crate::search::ChangeExperiment;

/// Runs the model, and takes each run for one with a failover.
struct ModelExecutor;

impl RunExecutor for ModelExecutor {
    type Error = Infallible;

    fn execute(&self, run: &PlannedRun) -> Result<Option<Rerun>, Infallible> {
        Ok(Some(execute(run)))
    }

    fn explain(&self, _: &PlannedRun) -> Result<Vec<ExplainedOutage>, Infallible> {
        Ok(Vec::new())
    }
}

fn execute(run: &PlannedRun) -> Rerun {
    let mut runner = ScenarioRunner::new(Arc::clone(&run.plan), run.version);
    let report = runner.run(run.seed, &mut NoTrace);
    Rerun {
        harm: Arc::new(report.harm.clone().unwrap()),
        report: Arc::new(report),
        stale_reads: 0,
        has_promotion: true,
    }
}

fn planned(scenario: &str) -> PlannedRun {
    let plan = Arc::new(parse(scenario, "s.yaml").unwrap());
    PlannedRun::new(Arc::clone(&plan), plan.version, 1)
}

fn fitted(name: &str, case: &PlannedRun) -> Change {
    let situation = Situation {
        plan: &case.plan,
        version: case.version,
        symptoms: &HarmSymptoms::default(),
    };
    situation.fit(Remedy::named(name)).remove(0)
}

const IDLE: &str = "{name: s, version: 8.0.0-rc1, nodes: [{name: a}], phases: {load_until: 8s}}";
const ERRORS: TargetHarm = TargetHarm::of(Harm::FailedCommands);
const LOSS: TargetHarm = TargetHarm::of(Harm::LostData);

/// Returns a run with a failover that has served 1,000 commands, after `edit`.
fn run(edit: impl FnOnce(&mut RunReport)) -> Rerun {
    let mut run = execute(&planned(IDLE));
    let report = Arc::make_mut(&mut run.report);
    report.commands.issued = 1_000;
    report.commands.served = 1_000;
    edit(report);

    run.harm = Arc::new(RunHarm::of_report(report));
    run
}

/// Returns such a run with a harm that its report does not show.
fn harmed(edit: impl FnOnce(&mut RunHarm)) -> Rerun {
    let mut run = run(|_| {});
    edit(Arc::make_mut(&mut run.harm));
    run
}

/// Returns pairs of runs with these numbers of errors.
fn with_errors(counts: &[(u64, u64)]) -> PairedRuns {
    let pair = |&(before, after): &(u64, u64)| RunPair {
        before: run(|report| report.commands.failed = before),
        after: run(|report| report.commands.failed = after),
    };
    PairedRuns(counts.iter().map(pair).collect())
}

fn change(basis: ChangeBasis) -> [Change; 1] {
    let mut change = fitted("append-only", &planned(IDLE));
    change.basis = basis;
    [change]
}

#[test]
fn a_change_that_ends_a_harm_by_adding_a_worse_one_is_only_a_trade_off() {
    let with = |redirects, errors| {
        harmed(|harm| {
            harm.repeated_redirects = redirects;
            harm.failed_commands = Some(errors);
        })
    };
    let confirm = |harm, before: Rerun, after: Rerun| {
        let pair = RunPair { before, after };
        let screened = PairedRuns(vec![pair.clone()]);
        let found = PairedRuns(vec![pair; 6]).confirm(&screened, harm, &change(ChangeBasis::Guess));
        assert!(found.is_accepted());
        found.is_offered()
    };

    let bounces = TargetHarm::of(Harm::Bounces);
    assert!(confirm(bounces, with(50, 20), with(0, 21)));
    assert!(!confirm(bounces, with(50, 20), with(0, 25)));
    assert!(confirm(ERRORS, with(0, 20), with(50, 0)));

    // The report would say that this change raises the stale reads, although no check counts them.
    let mut stale = with(0, 0);
    stale.stale_reads = 3;
    assert!(!confirm(ERRORS, with(0, 20), stale));
}

#[test]
fn a_gain_needs_six_further_seeds_or_else_a_diagnosis_that_no_seed_contradicts() {
    use ChangeBasis::{Diagnosis, Guess};
    let screened = with_errors(&[(9, 0)]);

    for (fresh, basis, is_accepted, may_be_luck) in [
        (&[(9, 0); 6][..], Guess, true, false),
        (&[(9, 0); 5], Guess, false, false),
        (&[(9, 0); 5], Diagnosis, true, true),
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
    let stuck = TargetHarm::of(Harm::NoRecovery);
    let before = harmed(|harm| harm.unrecovered_clients = 1);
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
    let mut without_failover = run(|_| {});
    without_failover.has_promotion = false;
    assert!(!is_accepted(without_failover));
}

#[test]
fn a_change_that_only_turns_redirects_off_needs_a_gain_that_the_clients_notice() {
    let with = |redirects, outage_seconds| {
        harmed(|harm| {
            harm.repeated_redirects = redirects;
            harm.outage_ns = Duration::secs(outage_seconds).0;
        })
    };
    let is_accepted = |hides_harm, outage_after| {
        let pairs = PairedRuns(vec![RunPair {
            before: with(500, 8),
            after: with(0, outage_after),
        }]);
        let mut change = change(ChangeBasis::Diagnosis);
        change[0].hides_harm = hides_harm;
        let bounces = TargetHarm::of(Harm::Bounces);
        pairs.assess(bounces, &change).is_accepted()
    };

    assert!(is_accepted(false, 8));
    assert!(!is_accepted(true, 8));
    assert!(is_accepted(true, 1));
}

#[test]
fn an_endless_outage_in_one_confirming_run_withholds_a_change() {
    let with = |errors, is_unrecovered| {
        harmed(|harm| {
            harm.failed_commands = Some(errors);
            harm.groups = vec![ClientGroupHarm {
                is_unrecovered: [is_unrecovered; 2],
                ..ClientGroupHarm::default()
            }];
        })
    };
    let pair = |is_unrecovered| RunPair {
        before: with(9, false),
        after: with(0, is_unrecovered),
    };
    let screened = PairedRuns(vec![pair(false)]);
    let mut fresh = PairedRuns(vec![pair(false); 19]);
    let change = change(ChangeBasis::Diagnosis);
    assert!(fresh.confirm(&screened, ERRORS, &change).is_accepted());

    fresh.0.push(pair(true));
    let found = fresh.confirm(&screened, ERRORS, &change);
    assert_eq!(found.effect, ChangeEffect::StopsService);
}

#[test]
fn writes_that_a_change_only_leaves_at_risk_are_not_saved() {
    let pairs = PairedRuns(vec![RunPair {
        before: harmed(|harm| harm.lost_writes = Some(100)),
        after: harmed(|harm| harm.writes_at_risk = 100),
    }]);
    let found = pairs.assess(LOSS, &change(ChangeBasis::Diagnosis));
    assert_eq!(found.effect, ChangeEffect::NoGain);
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
    let screened = PairedRuns(vec![pair.clone()]);
    let change = change(ChangeBasis::Diagnosis);
    assert!(screened.assess(ERRORS, &change).is_accepted());

    let found = PairedRuns(vec![pair; 6]).confirm(&screened, ERRORS, &change);
    assert_eq!(found.effect, ChangeEffect::LosesMore);
}

#[test]
fn the_reruns_stay_within_their_budget() {
    let text = "{name: s, nodes: [{name: a}], clients: [{name: app}]}";
    let case = planned(text);
    let report = execute(&case).report;

    let work = case.plan.work_of(report.effective_events());
    let mut reruns = Reruns::new(&ModelExecutor, case);
    reruns.limit(work * 7 / 2, &report, &[]);
    let executed = (0..10).filter(|seed| reruns.run(&[], *seed, 0).unwrap().is_some());
    assert_eq!(executed.count(), 3);
    assert!(reruns.is_exhausted);
}

#[test]
fn the_commands_of_a_pipeline_count_against_the_budget() {
    let text = "{name: s, nodes: [{name: a}], clients: [{name: app, workload: {pipeline: 20}}]}";
    let case = planned(text);
    let report = execute(&case).report;
    let commands = report.commands.issued;
    assert!(commands > 3 * report.events);

    let mut reruns = Reruns::new(&ModelExecutor, case);
    reruns.limit(commands * 3, &report, &[]);
    let executed = (0..10).filter(|seed| reruns.run(&[], *seed, 0).unwrap().is_some());
    assert_eq!(executed.count(), 2);
}

#[test]
fn fixed_choices_apply_only_to_their_own_seed() {
    let text = "{name: s, nodes: [{name: a}], clients: [{name: app}], choices: {}}";
    let mut reruns = reruns_of(text);
    let mut trace = |seed| {
        let rerun = reruns.run(&[], seed, 0).unwrap().unwrap();
        rerun.report.trace_hash.clone()
    };

    let fixed = PlannedRun {
        seed: 2,
        ..planned(text)
    };
    assert_eq!(trace(1), execute(&fixed).report.trace_hash);
    assert_ne!(trace(2), trace(3));
}

/// The primary is cut off from its replica and goes on serving, until the replica replaces it.
const SPLIT_BRAIN: &str = "
name: s
version: '9.1'
nodes: [{name: a}, {name: b, replica_of: a}]
clients: [{name: app, workload: {mix: {set: 1}, pace: {closed: {workers: 1, think: 100ms}}}}]
timeline:
  - {at: 1s, do: {cut: {from: b, to: a, both_ways: true, lasts: 20s}}}
  - {at: 20s, do: {command: {node: b, run: [REPLICAOF NO ONE]}}}
  - {at: 22s, do: {command: {node: a, run: [REPLICAOF b 6379]}}}
phases: {faults_until: 23s, load_until: 24s}";

fn reruns_of(scenario: &str) -> Reruns<'static, ModelExecutor> {
    Reruns::new(&ModelExecutor, planned(scenario))
}

#[test]
fn a_change_that_ends_a_loss_is_withheld_if_writes_are_never_served_again() {
    let change = [fitted("require-replicas", &planned(SPLIT_BRAIN))];
    let pair = reruns_of(SPLIT_BRAIN).pair(&change, 1, 0);
    let pairs = PairedRuns(vec![pair.unwrap().unwrap()]);

    let [before, after] = pairs.totals(|run| run.report.writes.lost);
    assert!(after < before / 2, "{before} {after}");
    let assessment = pairs.assess(LOSS, &change);
    assert_eq!(assessment.effect, ChangeEffect::StopsService);
}

#[test]
fn a_change_that_refuses_commands_without_any_fault_is_no_fix() {
    // The client never finds the new primary, so its writes end in an outage with or without a change.
    let scenario = SPLIT_BRAIN
        .replace(
            "command: {node: a, run: [REPLICAOF b 6379]}",
            "crash: {node: a}",
        )
        .replace("load_until: 24s", "load_until: 30s")
        .replace("mix: {set: 1}", "mix: {set: 1, get: 1}");
    let mut reruns = reruns_of(&scenario);
    let mut experiment = ScenarioExperiment::new(&mut reruns, LOSS, vec![1]);

    let with_one = fitted("require-replicas", &planned(&scenario));
    assert!(
        experiment
            .screen(&[with_one])
            .unwrap()
            .unwrap()
            .is_accepted()
    );

    // This change keeps the count of the scenario that it is fitted to, and the pair has one replica.
    let strict = scenario + "\nconfig: {min-replicas-to-write: 2}";
    let with_two = fitted("require-replicas", &planned(&strict));
    assert!(experiment.screen(&[with_two]).unwrap().is_none());
    let (_, ChangeScreening::Incomparable(why)) = &experiment.screened[1] else {
        panic!("the change was assessed");
    };
    assert!(why.contains("without a fault"), "{why}");
}

#[test]
fn only_a_confirmed_fix_is_recommended() {
    // The release candidate loses every transaction after the failover.
    let scenario = "
name: s
version: 8.0.0-rc1
nodes: [{name: old}, {name: new, replica_of: old}]
clients: [{name: tx, count: 1, library: warm, workload: {mix: {multi: 1}}}]
timeline: [{at: 1s, do: {command: {node: old, run: [FAILOVER TIMEOUT 5000]}}}]
phases: {load_until: 8s}";
    let case = planned(scenario);
    let Rerun { report, harm, .. } = execute(&case);
    let flagged = FlaggedRun {
        case,
        report: &report,
        harm: &harm,
        outages: &[],
    };

    for (budget, status) in [
        (0, FixStatus::NoneFound),
        (
            7 * flagged.case.plan.work_of(report.effective_events()),
            FixStatus::Unconfirmed,
        ),
        (EVENT_BUDGET, FixStatus::Confirmed),
    ] {
        let fix = flagged.fix(&ModelExecutor, budget).unwrap().unwrap();
        assert_eq!(fix.status, status);
        assert_eq!(fix.change.is_none(), status == FixStatus::NoneFound);
        assert_eq!(
            fix.change.is_some_and(|change| change.recommended),
            status == FixStatus::Confirmed
        );
    }
}
