//! Runs one placement, and decides what the run says about the program.

use std::sync::Arc;

use rebound_engine::{Duration, Time};
use rebound_sim::results::{Cause, CheckId, Finding, JudgedExtent, Owner, RunReport, StepOutcome};
use rebound_sim::scenario::Plan;
use rebound_sim::scenario::programs::requests::RequestNames;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use xxhash_rust::xxh3::xxh3_64;

use super::placement::Placement;
use super::report::{FailoverFigures, TestFinding};
use super::{SuiteFailover, TestOptions};
use crate::Error;
use crate::error::RunError;
use crate::explain::WorstOutages;
use crate::saved_seed;
use crate::verify::RunSpec;

/// The harm that fails a test, whoever caused it.
#[derive(Copy, Clone, Debug, Default, Serialize)]
pub struct HarmLimits {
    pub outage: Option<Duration>,
    pub failed_calls: Option<u64>,
    pub lost_writes: Option<u64>,
}

impl HarmLimits {
    /// Returns the option and an explanation for each limit that is exceeded.
    fn exceeded(self, figures: &FailoverFigures) -> impl Iterator<Item = (&'static str, String)> {
        let outage = Duration(figures.outage_ns);
        let above = |count: Option<u64>, limit: Option<u64>, what: &str| {
            let (count, limit) = count.zip(limit).filter(|(count, limit)| count > limit)?;
            Some(format!(
                "The number of {what} was {count}, and the limit is {limit}."
            ))
        };
        let texts = [
            (
                "--max-outage",
                self.outage
                    .filter(|limit| outage > *limit)
                    .map(|limit| format!("The outage lasted {outage}, and the limit is {limit}.")),
            ),
            (
                "--max-failed-calls",
                above(figures.failed_calls, self.failed_calls, "failed calls"),
            ),
            (
                "--max-lost-writes",
                above(figures.lost_writes, self.lost_writes, "lost writes"),
            ),
        ];
        texts
            .into_iter()
            .filter_map(|(option, why)| Some((option, why?)))
    }

    /// Returns the option and an explanation for each limit whose figure the run does not show.
    fn unverified(self, figures: &FailoverFigures) -> impl Iterator<Item = (&'static str, String)> {
        let limits = [
            (
                "--max-outage",
                self.outage.is_some() && !figures.recovered,
                "The outage had not ended with the run",
            ),
            (
                "--max-lost-writes",
                self.lost_writes.is_some() && figures.lost_writes.is_none(),
                "Lost writes were not judged",
            ),
        ];
        limits
            .into_iter()
            .filter(|(_, is_unknown, _)| *is_unknown)
            .map(|(option, _, why)| (option, format!("{why}, so the limit may be exceeded.")))
    }
}

/// The result of one placement.
#[derive(Serialize, Deserialize)]
pub(super) struct Trial {
    pub program: usize,
    pub failover: SuiteFailover,
    pub figures: Option<FailoverFigures>,
    pub failures: Vec<TestFinding>,
    pub doubts: Vec<TestFinding>,
    /// The reason why the run could not test the program.
    pub not_judged: Option<String>,
}

pub(super) fn has_cause(finding: &Finding, cause: Cause) -> bool {
    finding
        .data
        .as_ref()
        .is_some_and(|data| data.cause == cause)
}

/// Returns the last time at which the program of a recorded run had a connection or tried for one.
pub(super) fn last_contact(plan: &Plan) -> Time {
    let departures = plan.visit.iter().flat_map(|clients| clients.departures());
    departures
        .map(|departure| departure.at)
        .fold(Time::ZERO, Time::max)
}

fn affected_request(plan: &Plan, finding: &Finding) -> Option<String> {
    let (data, clients) = finding.data.as_ref().zip(plan.visit.as_ref())?;
    let request = clients.command_request(data.client?, data.command?.0)?;
    Some(request.label(&request.key))
}

/// Returns the reason why even a correct program may fail its own assertions in this run.
fn excuse_for_exit(placement: &Placement<'_>, report: &RunReport) -> Option<&'static str> {
    let has = |check, owner| {
        report
            .findings
            .iter()
            .any(|finding| (finding.check, finding.owner()) == (check, owner))
    };
    if placement.is_at_start() {
        Some("the program failed after a fault during its start")
    } else if has(CheckId::LostWrite, Owner::Scenario) || has(CheckId::LostWrite, Owner::Servers) {
        Some("the program failed, but the servers had lost its writes")
    } else {
        has(CheckId::NoPrimary, Owner::Servers).then_some("the servers did not recover")
    }
}

/// Returns the reason why the failover did not meet the program, if it did not.
fn why_missed(report: &RunReport) -> Option<String> {
    if let Some(step) = report.steps.iter().find(|step| step.failed()) {
        return Some(
            if step.index == 0 && step.outcome == StepOutcome::NeverTriggered {
                "the request did not occur again".to_owned()
            } else {
                format!("the step \"{}\" did not take effect", step.action)
            },
        );
    }
    report.findings.iter().find_map(|finding| {
        if has_cause(finding, Cause::Untouched) {
            Some("no request of the program met the failover".to_owned())
        } else if finding.check == CheckId::BudgetExceeded {
            Some("the run ended before the failover did".to_owned())
        } else {
            ((finding.check, finding.owner()) == (CheckId::NoPrimary, Owner::Servers))
                .then(|| "the servers did not recover".to_owned())
        }
    })
}

/// Executes a run once. Explaining it only replays its trace.
fn measure(case: &RunSpec) -> Result<(RunSpec, RunReport, FailoverFigures), RunError> {
    let case = case.try_recorded()?;
    let mut worst = WorstOutages::new(&case.plan, None);
    let (report, extensions) = case.try_run(&mut worst)?;
    let outages = worst.explain(&case, &report)?;
    let count = |cause: Cause| {
        report
            .causes
            .get(cause.check().name())
            .and_then(|causes| causes.get(cause.name()))
            .map_or(0, |count| count.findings)
    };
    let longest_part = |owner| {
        outages
            .iter()
            .map(|outage| outage.owned_ns(owner))
            .fold(0, u64::max)
    };
    let figures = FailoverFigures {
        outage_ns: outages.first().map_or(0, |outage| outage.length_ns()),
        client_outage_ns: Some(longest_part(Owner::Client))
            .filter(|known| *known >= longest_part(Owner::Unknown)),
        recovered: outages.iter().all(|outage| outage.ended),
        failed_calls: extensions.calls.map(|calls| calls.failed),
        lost_writes: JudgedExtent::of_run(CheckId::LostWrite, &report).known(report.writes.lost),
        duplicates: Some(count(Cause::EffectAgain))
            .filter(|certain| *certain > 0 || count(Cause::IdenticalRequests) == 0),
        bounces: report.bounces.total,
    };
    Ok((case, report, figures))
}

/// Returns a name that no other scenario gets, so that a regression seed can refer to it.
pub(super) fn file_name(failover: SuiteFailover, scenario: &Value) -> String {
    format!(
        "{}-{:08x}.json",
        failover.name(),
        xxh3_64(scenario.to_string().as_bytes()) as u32
    )
}

/// Returns the run of a placement, and the fields that all of its findings share.
fn prepare(
    options: &TestOptions,
    placement: &Placement<'_>,
) -> Result<(RunSpec, TestFinding), Error> {
    let (mut scenario, kind) = (placement.scenario(&options.deployment), placement.kind);
    saved_seed::write(
        &mut scenario,
        options.seed,
        "test",
        "a result of rebound test",
    );
    let name = file_name(placement.failover, &scenario);
    let file = options.folder.join(name).to_string_lossy().into_owned();
    let mut case = options.case(placement.program, &scenario, &file)?;
    // The control shows where the request goes, which saves the run from starting over.
    let names = kind
        .example
        .node
        .map(|node| RequestNames::of(&case.plan, node, kind.example.slot));
    if let Some(Ok(aimed)) = names.map(|names| case.plan.with_request_names(names)) {
        case.plan = Arc::new(aimed);
    }
    let servers = case
        .behaviour
        .binaries()
        .map_or(String::new(), |_| format!(" {}", case.behaviour.options()));
    let finding = TestFinding {
        check: String::new(),
        request: kind.pattern.clone(),
        why: String::new(),
        placed_at: kind.pattern.clone(),
        stage: placement.stage,
        replay: case.replay(),
        keep: format!("rebound check --bless {}{servers}", case.plan.arguments()),
        scenario,
        file,
    };
    Ok((case, finding))
}

/// Runs a placement. A failure is repeated once, to prove that it reproduces.
pub(super) fn run(options: &TestOptions, placement: &Placement<'_>) -> Result<Trial, Error> {
    let (case, shared) = prepare(options, placement)?;
    let found = |check: &str, why| TestFinding {
        check: check.to_owned(),
        why,
        ..shared.clone()
    };
    let mut trial = Trial {
        program: placement.program,
        failover: placement.failover,
        figures: None,
        failures: Vec::new(),
        doubts: Vec::new(),
        not_judged: None,
    };
    let (case, report, figures) = match measure(&case) {
        Ok(measured) => measured,
        Err(RunError::Job(error)) => return Err(error),
        Err(RunError::Process(why)) => {
            return Ok(Trial {
                doubts: vec![found(CheckId::NotJudged.name(), why.to_string())],
                ..trial
            });
        }
    };
    let has_exited = report
        .findings
        .iter()
        .any(|finding| finding.check == CheckId::ProgramFailed);
    let excuse = excuse_for_exit(placement, &report).filter(|_| has_exited);
    let left_at = last_contact(&case.plan);
    // A test suite that has met the fault and passed need not stay for the recovery.
    let has_passed = placement.kind.works_until.is_none()
        && !has_exited
        && figures.outage_ns > 0
        && left_at < case.plan.limits.heal_at
        && report.stopped.is_none();
    let missed = excuse
        .map(str::to_owned)
        .or_else(|| why_missed(&report).filter(|_| !has_passed));
    for finding in report.worst_first() {
        let list = match finding.owner() {
            _ if finding.check == CheckId::ProgramFailed && excuse.is_some() => continue,
            Owner::Client => &mut trial.failures,
            Owner::Unknown
                if has_passed
                    && [CheckId::StuckClient, CheckId::BudgetExceeded].contains(&finding.check) =>
            {
                continue;
            }
            Owner::Unknown if missed.is_none() || finding.check == CheckId::NotSimulated => {
                &mut trial.doubts
            }
            Owner::Unknown | Owner::Servers | Owner::Scenario => continue,
        };
        if list.iter().all(|known| known.check != finding.check.name()) {
            let request = affected_request(&case.plan, finding).unwrap_or(shared.request.clone());
            list.push(TestFinding {
                request,
                ..found(finding.check.name(), finding.why.clone())
            });
        }
    }
    if trial.failures.is_empty()
        && !has_exited
        && !placement.is_at_start()
        && report.stopped.is_none()
        && Some(left_at) < placement.kind.works_until
    {
        let why = format!(
            "The program neither had a connection nor tried for one after {left_at}, and did not fail. Without a fault, it goes on working."
        );
        trial.failures.push(found("stopped-early", why));
    }
    trial.failures.extend(
        options
            .limits
            .exceeded(&figures)
            .map(|(option, why)| found(option, why)),
    );
    if trial.failures.is_empty() {
        let unverified = options
            .limits
            .unverified(&figures)
            .filter(|_| missed.is_none());
        trial
            .doubts
            .extend(unverified.map(|(option, why)| found(option, why)));
        trial.not_judged = missed;
    } else {
        case.reproduce(&report)?;
    }
    trial.figures = trial.not_judged.is_none().then_some(figures);
    Ok(trial)
}
