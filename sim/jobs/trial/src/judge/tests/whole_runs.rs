//! The results of constructed runs, which are measured and turned into facts as real ones are.

use std::sync::Arc;

use rebound_diagnosis::report::ExplainedOutage;
use rebound_engine::{Duration, Time};
use rebound_scenario::results::{
    BudgetExhaustion, Cause, CheckId, Owner, RunHarm, StepOutcome, StepReport,
};
use rebound_scenario::scenario::parse;
use serde_json::{from_value, json};

use crate::catalogue::FailoverIntent;
use crate::judge::TrialResult::{self, Failed, Harm, Inconclusive, NotTested};
use crate::judge::{TrialPolicy, judge};
use crate::limits::HarmLimits;
use crate::measure::{MeasuredTrial, Trial};
use crate::observation::{FailoverEvents, TrialRun};
use crate::whole_run::ProgramHabits;
use Owner::{Client, Scenario, Servers, Unknown};

const SECOND: u64 = 1_000_000_000;

/// Edits a run, given the second at which its fault ends.
type Edit = fn(&mut TrialRun, u64);

fn outage(run: &mut TrialRun, until: u64, owner: Owner) -> &mut ExplainedOutage {
    let phase = json!({"since_ns": 10 * SECOND, "length_ns": (until - 10) * SECOND, "cause": "no-primary", "owner": owner, "why": ""});
    let outage = json!({"group": "app", "client": "app/0", "of_writes": true, "since_ns": 10 * SECOND, "until_ns": until * SECOND, "ended": true, "phases": [phase]});
    run.outages.push(from_value(outage).unwrap());
    run.outages.last_mut().unwrap()
}

fn find(run: &mut TrialRun, cause: Cause, owner: Owner, second: u64) -> &mut TrialRun {
    let finding = json!({"check": cause.check(), "cause": cause.name(), "owner": owner, "at_ns": second * SECOND, "chain": [], "why": "", "replay": ""});
    run.report.findings.push(from_value(finding).unwrap());
    run.report.writes.lost += u64::from(cause.check() == CheckId::LostWrite);
    run
}

fn lose(run: &mut TrialRun, owner: Owner) -> &mut TrialRun {
    find(run, Cause::Promotion, owner, 10)
}

fn harm(run: &mut TrialRun) -> &mut RunHarm {
    run.report.harm.insert(RunHarm {
        groups: vec![Default::default()],
        ..RunHarm::default()
    })
}

fn exit(run: &mut TrialRun, second: u64) -> &mut TrialRun {
    find(run, Cause::ExitCode, Client, second)
}

/// Measures a freeze from 10 s to 18 s, in which a replica is promoted at 12 s.
fn measure(edit: Edit) -> MeasuredTrial {
    let scenario = json!({
        "name": "s", "nodes": [{"name": "a"}], "phases": {"faults_until": "18s", "load_until": "90s"},
        "clients": [{"name": "steady-writer"}],
        "timeline": [{"at": "10s", "do": {"pause": {"node": "a", "lasts": "8s"}}}],
    });
    let report = json!({
        "schema": "", "scenario": "", "scenario_hash": "", "behaviour": "", "model": "", "seed": "1",
        "verdict": "clean", "trace_hash": "", "events": 0, "virtual_ns": 90 * SECOND, "errors": {},
        "clients": {"total": 1, "flagged": 0}, "writes": {"lost": 0, "duplicated": 0},
        "commands": {"issued": 1, "served": 1, "failed": 0, "unfinished": 0},
        "hops": {"total": 0, "max_chain": 0, "histogram": []}, "bounces": {"total": 0, "max": 0},
        "connections_opened": 1, "findings": [], "findings_total": {},
    });
    let plan = Arc::new(parse(&scenario.to_string(), "s").unwrap());
    let intent = FailoverIntent {
        moves_primary: true,
        is_custom: false,
        needs_used_sentinel: false,
        arbitrary_length: Some(Duration::secs(8)),
    };
    let trial = Trial {
        version: plan.version,
        plan,
        intent,
    };
    let measured = trial.measure(|plan| {
        let end = 10 + plan.timeline[0].action.duration().unwrap().0 / SECOND;
        let mut run = TrialRun {
            database_changes: Vec::new(),
            omitted_findings: Vec::new(),
            plan,
            report: from_value(report.clone()).unwrap(),
            outages: Vec::new(),
            events: FailoverEvents {
                step_times: [(0, Time(10 * SECOND))].into(),
                promoted_at: Some(Time(12 * SECOND)),
                has_fault: true,
                ..FailoverEvents::default()
            },
            idle_periods: Vec::new(),
            has_struck_unused_sentinel: false,
        };
        edit(&mut run, end);
        Ok::<_, ()>(run)
    });
    measured.unwrap()
}

fn result(edit: Edit, policy: TrialPolicy) -> TrialResult {
    let facts = measure(edit).facts(ProgramHabits::default());
    judge(&facts, &policy).result()
}

fn with_loss_limit(lost_writes: Option<u64>) -> TrialPolicy {
    TrialPolicy::test(HarmLimits {
        lost_writes,
        ..HarmLimits::default()
    })
}

#[test]
fn each_rule_gives_its_result() {
    use TrialResult::Ok;
    // The results without limits, and with limits that alone decide: 80 s, and no lost write.
    #[rustfmt::skip]
    let rows: &[(&str, Edit, [TrialResult; 2])] = &[
        ("a prompt recovery", |run, _| _ = outage(run, 13, Scenario), [Ok, Ok]),
        ("a late client", |run, _| _ = outage(run, 13, Client), [Harm, Harm]),
        ("a long outage", |run, _| _ = outage(run, 30, Scenario), [Harm, Harm]),
        ("a long unexplained outage", |run, _| _ = outage(run, 30, Unknown), [Inconclusive, Harm]),
        ("a timeout that outlasts both faults", |run, _| _ = outage(run, 70, Client), [Failed, Harm]),
        ("servers that need the fault's end", |run, end| _ = outage(run, end, Scenario), [Harm, Failed]),
        ("a client that needs it", |run, end| _ = outage(run, end, Client), [Failed, Failed]),
        ("no recovery", |run, _| outage(run, 90, Scenario).ended = false, [Harm, Failed]),
        ("an unseen recovery", |run, _| outage(run, 11, Scenario).ended = false, [Inconclusive; 2]),
        ("an unavoidable loss", |run, _| _ = lose(run, Scenario), [Harm, Failed]),
        ("an unexplained loss", |run, _| _ = lose(run, Unknown), [Inconclusive, Failed]),
        ("a probe's loss", |run, _| harm(lose(run, Scenario)).groups[0].lost_writes = 1, [Harm, Inconclusive]),
        ("a write at risk", |run, _| harm(run).writes_at_risk = 1, [Harm, Inconclusive]),
        ("an unchecked loss", |run, _| run.report.checks_off.push(CheckId::LostWrite), [Harm, Inconclusive]),
        ("a lost message", |run, _| _ = find(run, Cause::ConnectionLost, Scenario, 11), [Harm, Harm]),
        ("a wait during the fault", |run, _| _ = find(run, Cause::NoReply, Scenario, 11), [Ok, Ok]),
        ("a server's finding", |run, _| _ = find(run, Cause::DifferentData, Servers, 11), [Harm, Harm]),
        ("a server's crash", |run, _| _ = find(run, Cause::ServerCrashed, Servers, 11), [Inconclusive; 2]),
        ("a failed program", |run, _| _ = exit(run, 20), [Failed, Harm]),
        ("a failure after a loss", |run, _| _ = exit(lose(run, Scenario), 20), [Harm, Failed]),
        ("a failure before the promotion", |run, _| _ = exit(lose(run, Scenario), 11), [Failed; 2]),
        ("a failure after the client's loss", |run, _| _ = exit(lose(run, Client), 20), [Failed; 2]),
        ("a failure without a recovery", |run, _| outage(exit(lose(run, Scenario), 13), 13, Scenario).ended = false, [Failed; 2]),
        ("no promotion", |run, _| run.events.promoted_at = None, [NotTested, Inconclusive]),
        ("a rejected step", |run, _| run.report.steps.push(StepReport::new(0, "".into(), StepOutcome::Rejected)), [NotTested; 2]),
        ("an exhausted budget", |run, _| run.report.stopped = Some(BudgetExhaustion::new(Time(1), Time(2), "", 1)), [NotTested; 2]),
    ];
    let limited = TrialPolicy::drill(HarmLimits {
        outage: Some(Duration::secs(80)),
        failed_calls: None,
        lost_writes: Some(0),
        errors: None,
    });
    for (name, edit, expected) in rows {
        let found = [with_loss_limit(None), limited].map(|policy| result(*edit, policy));
        assert_eq!(&found, expected, "{name}");
    }
}

#[test]
fn a_program_that_cannot_start_is_not_tested() {
    let facts = measure(|run, _| _ = exit(run, 11)).facts(ProgramHabits {
        is_at_start: true,
        ..ProgramHabits::default()
    });
    assert_eq!(judge(&facts, &with_loss_limit(None)).result(), NotTested);
}

#[test]
fn turning_off_another_check_does_not_excuse_unjudged_writes() {
    let edit: Edit = |run, _| {
        let check = CheckId::NotSimulated.name().to_owned();
        run.report.causes.insert(check, Default::default());
        run.report.checks_off.push(CheckId::StuckClient);
    };
    assert_eq!(result(edit, with_loss_limit(None)), Inconclusive);
}

#[test]
fn a_loss_in_the_prolonged_run_counts_against_a_limit_of_zero() {
    let edit: Edit = |run, end| {
        outage(run, end, Scenario);
        if end > 18 {
            lose(run, Scenario);
        }
    };
    assert_eq!(result(edit, with_loss_limit(Some(0))), Failed);
}

#[test]
fn a_loss_that_grows_with_the_fault_counts_against_any_limit() {
    let edit: Edit = |run, end| {
        outage(lose(run, Scenario), end, Scenario);
        if end > 18 {
            lose(run, Scenario);
        }
    };
    for (limit, expected) in [(1, Failed), (2, Harm)] {
        assert_eq!(result(edit, with_loss_limit(Some(limit))), expected);
    }
}

#[test]
fn only_a_program_that_the_fault_has_stopped_explains_a_miss() {
    let explains = |edit: Edit| {
        let measured = measure(edit);
        measured.has_fault_stopped_program(&measured.facts(ProgramHabits::default()))
    };
    assert!(explains(|run, _| _ = outage(exit(run, 11), 11, Scenario)));
    assert!(!explains(|run, _| _ = exit(run, 90)));
    assert!(!explains(
        |run, _| _ = outage(lose(run, Client), 11, Scenario)
    ));
}
