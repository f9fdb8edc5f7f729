//! One row for each rule, with its result in each command.

mod drills;
mod recovery;
mod whole_runs;

use rebound_engine::{Duration, Time};
use rebound_scenario::results::{Cause, CheckId, Owner, RunHarm};
use rebound_scenario::scenario::programs::busy_loop::BusyLoop;
use rebound_scenario::scenario::programs::requests::{DroppedJob, ProgramRequest, RequestRisk};
use serde_json::{from_value, json};

use super::TrialResult::{Failed, Harm, Inconclusive, NotTested, Ok};
use super::*;
use crate::facts::{FindingFact, HiddenOutage, ProgramOutcome, RunFacts, ServerOutcome, TrialMiss};
use crate::figures::{FailoverFigures, OutageLength};
use crate::limits::HarmLimits;
use crate::output::{MessageHarm, MessageKind, NewMessage, NewOutput};
use crate::rhythm::RequestSilence::{self, Paused, Stopped};
use crate::stall::StallTimeouts;
use crate::tally::MeasuredOutage;

type FactEdit = fn(&mut TrialFacts);

const LIMITS: HarmLimits = HarmLimits {
    outage: Some(Duration::secs(20)),
    failed_calls: Some(5),
    lost_writes: None,
    errors: None,
};

/// Returns the facts of a harmless failover, after an edit.
fn facts_with(edit: FactEdit) -> TrialFacts {
    let mut facts = TrialFacts {
        figures: FailoverFigures {
            recovered: true,
            harm: RunHarm {
                lost_writes: Some(0),
                ..RunHarm::default()
            },
            failed_calls: Some(0),
            ..FailoverFigures::default()
        },
        runs: vec![RunFacts::default()],
        moves_primary: true,
        patience: Some(Duration::secs(5)),
        ..TrialFacts::default()
    };

    edit(&mut facts);
    facts
}

fn find(facts: &mut TrialFacts, cause: Cause, owner: Owner) {
    let finding = json!({
        "check": cause.check(), "cause": cause.name(), "owner": owner,
        "at_ns": 0, "chain": [], "why": "It happened.", "replay": "",
    });
    facts
        .findings
        .push(FindingFact::new(&from_value(finding).unwrap()));
}

/// Adds an outage with these seconds of the client, and of an unknown owner.
fn wait(facts: &mut TrialFacts, client: u64, unexplained: u64) {
    let observed_ns = Duration::secs(client + unexplained).0;
    let outage = MeasuredOutage {
        client: "app/0".into(),
        of_writes: true,
        of_probe: false,
        has_ended: true,
        observed_ns,
        length: OutageLength::Ns(observed_ns),
        client_ns: Duration::secs(client).0,
        unexplained_ns: Duration::secs(unexplained).0,
        main_obstacle: None,
    };

    facts.figures.include(&outage);
    facts.runs[0].outages.push(outage);
}

fn neglect(facts: &mut TrialFacts, silence: RequestSilence) {
    facts.silences.push(("SET a".into(), silence));
}

fn print(facts: &mut TrialFacts, harm: Option<MessageHarm>) {
    let message = NewMessage {
        pattern: None,
        text: "call failed".into(),
        new_part: "failed".into(),
        kind: MessageKind::Error,
        count: 3,
        last_at_ns: 1,
        harm,
    };
    let output = facts.output.get_or_insert_with(NewOutput::default);
    output.messages.push(message);
}

fn print_until_served(facts: &mut TrialFacts) {
    print(facts, Some(MessageHarm::Continues));
    facts.output.get_or_insert_default().unserved_until = Time(2);
}

fn drop_job(facts: &mut TrialFacts) {
    facts.churn.get_or_insert_default().dropped_job = Some(DroppedJob {
        popped_at: Time(1),
        queue: "jobs".into(),
        missing_command: "SET".into(),
        other_jobs: 20,
    });
}

fn bounce(facts: &mut TrialFacts, is_program: bool) {
    facts.figures.bounces = 1;
    facts.churn = is_program.then(Default::default);
}

/// Adds a redirect that ended its command. `is_ignored` says that the client could have followed it.
fn end_at_redirect(facts: &mut TrialFacts, is_ignored: bool) {
    find(facts, Cause::Error("REDIRECT"), Owner::Scenario);

    let churn = facts.churn.get_or_insert_default();
    if is_ignored {
        churn.ignored_redirects.push(ProgramRequest {
            is_unanswered: false,
            command: "SET".into(),
            key: "k".into(),
            qualifier: String::new(),
            sent_at: Time(1),
            node: None,
            client: None,
            database: 0,
            slot: None,
            risk: RequestRisk::Overwrites,
            failed_or_empty: true,
            is_refused: true,
            error: Some("MOVED 1 b:6379".into()),
        });
    }
}

fn change_database(facts: &mut TrialFacts) {
    facts.churn.get_or_insert_default().database_changes =
        vec![crate::database_change::DatabaseChange {
            request: "SET k".into(),
            database: 0,
            since: Time(1),
            is_blocking: false,
            why: "SET k ran in another database.".into(),
        }];
}

fn spin(facts: &mut TrialFacts) {
    facts.churn.get_or_insert_default().busy_loop = Some(BusyLoop {
        period: Time::ZERO..Time::ZERO + Duration::secs(3),
        repeats: 6000,
        server: "a".into(),
        exchange: None,
        has_ended_run: false,
    });
}

fn spin_without_end(facts: &mut TrialFacts) {
    find(facts, Cause::BusyLoop, Owner::Client);
    facts.program = ProgramOutcome::EndedInLoop;
}

fn give_up(facts: &mut TrialFacts) {
    facts.stall_timeouts = Some(StallTimeouts {
        count: 2,
        longest_wait: Duration::secs(1),
    });
}

fn end_in_outage(facts: &mut TrialFacts, program: ProgramOutcome) {
    facts.figures.recovered = false;
    facts.program = program;
}

/// The results in `test`, in `drill` with [`LIMITS`], on request, and in the benchmark.
#[rustfmt::skip]
const ROWS: &[(&str, FactEdit, [TrialResult; 4])] = &[
    ("no harm", |_| (), [Ok; 4]),
    ("a wait within the patience", |facts| wait(facts, 2, 3), [Ok; 4]),
    ("a slow client", |facts| wait(facts, 6, 0), [Failed, Harm, Failed, Harm]),
    ("a client that may be slow", |facts| wait(facts, 3, 3), [Inconclusive, Harm, Inconclusive, Harm]),
    ("an outage beyond the limit", |facts| wait(facts, 21, 0), [Failed, Failed, Failed, Harm]),
    ("a client's finding", |facts| find(facts, Cause::EffectAgain, Owner::Client), [Failed, Harm, Failed, Harm]),
    ("a redirect loop", |facts| find(facts, Cause::HandOver, Owner::Servers), [Harm, Failed, Harm, Harm]),
    ("a timeout in a brief stall", give_up, [Harm; 4]),
    ("a program's bounce", |facts| bounce(facts, true), [Harm; 4]),
    ("a modelled client's bounce without a finding", |facts| bounce(facts, false), [Ok; 4]),
    ("an ignored redirect", |facts| end_at_redirect(facts, true), [Harm; 4]),
    ("a redirect to a dead node", |facts| end_at_redirect(facts, false), [Ok; 4]),
    ("a changed database", change_database, [Failed, Harm, Failed, Harm]),
    ("reads without READONLY", |facts| facts.churn.get_or_insert_default().redirected_reads = Some(("GET k".into(), 9)), [Harm; 4]),
    ("a connection storm", |facts| facts.churn.get_or_insert_default().storm = Some(600), [Harm; 4]),
    ("a loop that ends by itself", spin, [Harm; 4]),
    ("a loop that has ended the run", spin_without_end, [Failed, Harm, Failed, Harm]),
    ("a test that ends unserved", |facts| facts.final_obstacle = Some("a was down".into()), [Harm; 4]),
    ("an unavoidable wait", |facts| find(facts, Cause::NoReply, Owner::Scenario), [Ok; 4]),
    ("an unowned finding", |facts| find(facts, Cause::Unseen, Owner::Unknown), [Inconclusive, Harm, Inconclusive, Harm]),
    ("an undecided check", |facts| find(facts, Cause::IdenticalRequests, Owner::Unknown), [Inconclusive, Inconclusive, Harm, Harm]),
    ("a server's crash", |facts| find(facts, Cause::ServerCrashed, Owner::Servers), [Inconclusive; 4]),
    ("a service that stops", |facts| facts.program = ProgramOutcome::Left(Time(1)), [Failed, Harm, Failed, Harm]),
    ("work that stops", |facts| neglect(facts, Stopped(Time(1))), [Failed, Harm, Failed, Harm]),
    ("a short pause", |facts| neglect(facts, Paused(Duration::secs(20))), [Harm; 4]),
    ("a pause beyond the limit", |facts| neglect(facts, Paused(Duration::secs(21))), [Harm, Inconclusive, Harm, Harm]),
    ("a miss", |facts| facts.miss = Some(TrialMiss::Untouched), [NotTested; 4]),
    ("no disturbance", |facts| facts.servers = ServerOutcome::Undisturbed, [NotTested; 4]),
    ("no promotion", |facts| facts.servers = ServerOutcome::NotPromoted, [NotTested, Inconclusive, NotTested, Harm]),
    ("no primary", |facts| facts.servers = ServerOutcome::NoPrimary, [NotTested, Inconclusive, NotTested, Harm]),
    ("two primaries", |facts| facts.servers = ServerOutcome::TwoPrimaries, [Inconclusive, Inconclusive, Inconclusive, Harm]),
    ("an unknown loss", |facts| facts.figures.harm.lost_writes = None, [Inconclusive, Inconclusive, Inconclusive, Harm]),
    ("a check that is off", |facts| facts.checks_off.push(CheckId::Bounce), [Harm; 4]),
    ("lost messages", |facts| facts.figures.lost_messages = 64, [Harm; 4]),
    ("errors during the outage", |facts| print(facts, None), [Ok; 4]),
    ("errors that continue", |facts| print(facts, Some(MessageHarm::Continues)), [Inconclusive, Harm, Inconclusive, Harm]),
    ("errors that end with the client's outage", print_until_served, [Harm; 4]),
    ("a dropped job", drop_job, [Failed, Harm, Failed, Harm]),
    ("a program that was stopped", |facts| facts.stopped_after = Some(Duration::secs(300)), [Inconclusive; 4]),
    ("many failed calls", |facts| facts.figures.failed_calls = Some(6), [Ok, Failed, Ok, Ok]),
    ("unknown failed calls", |facts| facts.figures.failed_calls = None, [Ok, Inconclusive, Ok, Ok]),
    ("dials of the old primary", |facts| facts.hidden_outages.push(HiddenOutage::DialsOldPrimary), [Ok, Inconclusive, Ok, Ok]),
    ("an idle subscriber at a dead host", |facts| facts.hidden_outages.push(HiddenOutage::SubscribedAtDeadHost), [Inconclusive, Inconclusive, Inconclusive, Harm]),
    ("a wait for the fault's end", |facts| facts.hidden_outages.push(HiddenOutage::OutlastedFault), [Harm; 4]),
    ("a job that ends in its outage", |facts| end_in_outage(facts, ProgramOutcome::PassedEarly), [NotTested, Inconclusive, NotTested, NotTested]),
    ("a test that ends in its outage", |facts| end_in_outage(facts, ProgramOutcome::TestEnded { failure: None }), [Harm, Inconclusive, Harm, Harm]),
    ("a failed test", |facts| facts.program = ProgramOutcome::TestEnded { failure: Some("no".into()) }, [Failed; 4]),
];

#[test]
fn each_fact_has_its_result_in_each_command() {
    let policies = [
        TrialPolicy::test(HarmLimits::default()),
        TrialPolicy::drill(LIMITS),
        TrialPolicy::on_request(HarmLimits::default()),
        TrialPolicy::benchmark(),
    ];

    for (name, edit, expected) in ROWS {
        let facts = facts_with(*edit);
        let found = policies.map(|policy| judge(&facts, &policy).result());
        assert_eq!(&found, expected, "{name}");
    }
}

/// A stored row of `test` is "ok" if it has no phrase, so harm without one would be a false pass.
#[test]
fn all_harm_of_a_test_has_a_phrase() {
    for (name, edit, [result, ..]) in ROWS {
        let facts = facts_with(*edit);
        let judgement = judge(&facts, &TrialPolicy::test(HarmLimits::default()));
        if *result == Harm {
            let harms = RowJudgement::from(&judgement).harms(&facts.figures);
            assert!(!harms.is_empty(), "{name}");
        }
    }
}

#[test]
fn a_tolerated_stuck_client_hides_no_unknown_figure() {
    let facts = facts_with(|facts| {
        find(facts, Cause::NoReply, Owner::Client);
        facts.figures.recovered = false;
        facts.servers = ServerOutcome::TwoPrimaries;
    });
    let limits = HarmLimits {
        lost_writes: Some(0),
        ..HarmLimits::default()
    };

    assert_eq!(
        judge(&facts, &TrialPolicy::drill(limits)).result(),
        Inconclusive
    );

    let judgement = judge(&facts, &TrialPolicy::test(limits));
    assert_eq!(
        RowJudgement::from(&judgement).deciding_names(),
        ["stuck-client"]
    );
    assert_eq!(judgement.reasons(Inconclusive).count(), 0);
}

#[test]
fn a_command_that_the_model_lacks_turns_a_failure_into_a_doubt() {
    let policy = TrialPolicy::on_request(HarmLimits::default());

    for (lacks_command, expected) in [(false, Failed), (true, Inconclusive)] {
        let reason = TrialReason::Session(SessionProblem::Failure {
            test: None,
            message: String::new(),
            lacks_command,
        });
        assert_eq!(policy.severity(&reason), expected);
    }
}

#[test]
fn the_limit_of_errors_counts_only_the_harmful_ones() {
    let result = |edit, errors| {
        let limits = HarmLimits {
            errors: Some(errors),
            ..HarmLimits::default()
        };
        judge(&facts_with(edit), &TrialPolicy::test(limits)).result()
    };

    assert_eq!(result(|facts| print(facts, None), 0), Ok);
    let needless: FactEdit = |facts| print(facts, Some(MessageHarm::Needless));
    assert_eq!(result(needless, 3), Harm);
    assert_eq!(result(needless, 2), Failed);
    assert_eq!(result(|_| (), 0), Inconclusive);
}

#[test]
fn each_stored_name_has_one_kind() {
    for kind in ReasonKind::all() {
        assert_eq!(ReasonKind::named(kind.name()), Some(kind));
    }
}
