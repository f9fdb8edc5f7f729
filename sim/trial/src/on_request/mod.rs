//! The figures and the result of each failover that a program has asked for.
//!
//! The program's own assertions judge its clients, so only they and the limits can fail a row.

mod coverage;

use rebound_diagnosis::events::ClientOutage;
use rebound_diagnosis::report::{ExplainedOutage, OutagePhaseCause};
use rebound_engine::{CompactSort, Duration, Time};
use rebound_scenario::results::{Cause, CheckId, Finding, Owner, ReadOrWrite};
use rebound_scenario::scenario::Plan;
use rebound_scenario::scenario::programs::control::{
    ControlLog, ControlledTest, RequestedFailover,
};
use rebound_scenario::scenario::programs::requests::ProgramRequest;
use rebound_server::valkey::NodeId;
use schemars::JsonSchema;
use serde::Serialize;

use crate::figures::{FailoverFigures, OutageLength};
use crate::judge::TrialResult::{self, Failed, Harm, Inconclusive, NotTested};
use crate::limits::HarmLimits;
use crate::measure::spans;
use crate::observation::TrialRun;

/// A sentence about a failover or the whole run, with the result that it implies.
#[derive(Clone, Debug, Serialize, JsonSchema)]
pub struct RequestRemark {
    pub result: TrialResult,
    pub why: String,
    /// Present if a test runner may already have reported the same problem.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub subject: Option<RemarkSubject>,
}

/// The problem that a remark about the whole run states.
#[derive(Clone, Debug, Serialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum RemarkSubject {
    FailedCommand,
    FailedTest(String),
    NoFailover,
}

impl RequestRemark {
    fn about(mut self, subject: RemarkSubject) -> RequestRemark {
        self.subject = Some(subject);
        self
    }
}

/// The result of one requested failover.
#[derive(Clone, Debug, Serialize, JsonSchema)]
pub struct RequestResult {
    /// The argument of `TEST`.
    pub test: Option<String>,
    pub failover: &'static str,
    pub result: TrialResult,
    /// Null if it never began.
    pub figures: Option<FailoverFigures>,
    /// The longest outage, with its diagnosis.
    pub outage: Option<ExplainedOutage>,
    pub remarks: Vec<RequestRemark>,
}

/// A run with a control address. Unlike its report, it has the time of everything that is counted.
pub struct ControlledRun<'a> {
    pub run: &'a TrialRun,
    pub log: &'a ControlLog,
    pub findings: Vec<Finding>,
    pub requests: Vec<ProgramRequest>,
    pub failed_calls: Vec<Time>,
    /// The program's attempts to connect to nodes.
    pub dials: Vec<(Time, NodeId)>,
    pub bounces: Vec<(Time, u32)>,
}

fn remark(result: TrialResult, why: impl Into<String>) -> RequestRemark {
    RequestRemark {
        result,
        why: why.into(),
        subject: None,
    }
}

fn shard_of(plan: &Plan, failover: &RequestedFailover) -> NodeId {
    NodeId(plan.shard_of(failover.primary) as u16)
}

/// Returns the end of a test, including its repair.
fn closed_at(test: &ControlledTest) -> Option<Time> {
    test.repair.clone().and_then(Result::ok).or(test.ended_at)
}

/// Returns the end of a test's body, because no assertion depends on its clean-up. If `since` is in
/// the clean-up, returns the end of the test.
fn body_end(test: &ControlledTest, since: Time) -> Time {
    let end = test.ended_at.unwrap_or(Time::NEVER);
    let teardown_at = test.teardown_at.filter(|at| since <= *at);
    teardown_at.map_or(end, |at| at.min(end))
}

/// Cuts the outages to their tests, and adds the servers' downtime: a test that only waits for the
/// recovery has no failed request, but its outage is not zero.
pub fn outages_of_tests(
    plan: &Plan,
    log: &ControlLog,
    observed: &[ClientOutage],
) -> Vec<ClientOutage> {
    let mut outages = Vec::new();
    let mut previous: Option<&ControlledTest> = None;
    for test in log.tests.iter().skip_while(|it| it.failovers.is_empty()) {
        let first = test.failovers.first().map_or(Time::NEVER, |it| it.began_at);
        let end = test.ended_at.unwrap_or(Time::NEVER);
        outages.extend(observed.iter().filter_map(|it| {
            // A kept connection can first fail in a later test. An older outage has been counted.
            let earlier = previous.filter(|earlier| earlier.ended_at <= Some(it.since));
            let since = it.since.max(earlier.and_then(closed_at).unwrap_or(first));
            // A clean-up may use another connection, so its success shows no recovery of the test's.
            let (until, has_ended) = (
                it.until.min(end),
                it.has_ended && it.until <= body_end(test, since),
            );
            (since < until)
                .then(|| ClientOutage::new(it.client, it.kind, it.shard, [since, until], has_ended))
        }));
        previous = Some(test);
        outages.extend(test.failovers.iter().filter_map(|it| {
            let (period, client) = (it.downtime.as_ref()?, plan.first_client_of_program(0));
            Some(ClientOutage::new(
                client,
                ReadOrWrite::Write,
                Some(shard_of(plan, it)),
                [period.start, period.end],
                it.recovery == Some(Ok(())),
            ))
        }));
    }
    outages.compact_sort_by_key(|it| it.client);
    outages
}

/// The servers' downtime has no requests, which a diagnosis takes for a delay of the client.
fn explain_downtime(mut outage: ExplainedOutage, failover: &RequestedFailover) -> ExplainedOutage {
    let is_downtime = failover
        .downtime
        .iter()
        .any(|it| it.end.0 == outage.until_ns);
    for phase in &mut outage.phases {
        if is_downtime && phase.cause == OutagePhaseCause::ClientDelay {
            phase.cause = OutagePhaseCause::Unreachable;
            phase.why = "a primary was up, but not every client could find or use it".to_owned();
        }
    }
    outage
}

/// Returns the index of the latest failover at `time`, or else of the first.
fn failover_at(test: &ControlledTest, time: Time) -> usize {
    test.failovers
        .iter()
        .rposition(|it| it.began_at <= time)
        .unwrap_or(0)
}

/// A write is lost by a failover of the node that acknowledged it: the one that was replacing that
/// node, or else the next.
fn failover_of_loss(test: &ControlledTest, node: Option<NodeId>, at: Time) -> usize {
    let is_cause = |it: &RequestedFailover| {
        at <= it.began_at || it.moves_primary && it.repaired_at.is_none_or(|end| at <= end)
    };
    let own = test
        .failovers
        .iter()
        .position(|it| Some(it.primary) == node && is_cause(it));
    own.unwrap_or(failover_at(test, at))
}

impl ControlledRun<'_> {
    /// Returns a row for each failover, in order.
    pub fn results(&self, limits: HarmLimits) -> Vec<RequestResult> {
        let mut rows = Vec::new();
        for (number, test) in self.log.tests.iter().enumerate() {
            rows.extend((0..test.failovers.len()).map(|index| self.judge(number, index, limits)));
            rows.extend(test.unfired.iter().map(|(failover, why)| RequestResult {
                test: test.name.clone(),
                failover,
                result: Failed,
                figures: None,
                outage: None,
                remarks: vec![remark(Failed, format!("The failover {why}."))],
            }));
        }
        rows
    }

    /// Returns the remarks that concern no single failover.
    pub fn remarks(&self) -> Vec<RequestRemark> {
        let (log, run) = (self.log, self.run);
        let doubts = run.report.findings.iter().filter(|it| {
            matches!(it.check, CheckId::NotSimulated | CheckId::ServerCrash)
                || it.cause == Cause::UnknownInput.name()
        });
        let mut remarks = Vec::from_iter(doubts.map(|it| remark(Inconclusive, &*it.why)));
        // The model rejects a command that it lacks, which fails a correct program too.
        let failed = if run.count(Cause::UnsimulatedCommand) > 0 {
            Inconclusive
        } else {
            Failed
        };
        remarks.extend(
            log.failure
                .iter()
                .map(|why| remark(failed, why).about(RemarkSubject::FailedCommand)),
        );
        let last = log
            .tests
            .last()
            .and_then(|it| it.name.as_deref())
            .unwrap_or("The command");
        let deadline = run.plan.program_deadline();
        if log.exited_at.unwrap_or(Time(run.report.virtual_ns)) >= deadline {
            remarks.push(remark(Failed, format!("{last} was still running after {deadline} of virtual time. Give its client a timeout, or split a long suite.")));
        } else if log.exited_at.is_none() || run.report.stopped.is_some() {
            let why = run
                .finding(CheckId::BudgetExceeded)
                .map_or("The run was stopped.", |it| &it.why);
            remarks.push(remark(Inconclusive, why));
        }
        for test in &log.tests {
            let name = test.name.as_deref().unwrap_or("A test");
            remarks.extend(
                test.failure
                    .iter()
                    .filter(|_| test.failovers.is_empty())
                    .map(|why| {
                        remark(failed, format!("{name} failed: {why}"))
                            .about(RemarkSubject::FailedTest(name.to_owned()))
                    }),
            );
            if let Some(Err(why)) = &test.repair {
                remarks.push(remark(Inconclusive, format!("{name} ended, but {why}.")));
            }
        }
        remarks.extend(self.requests.is_empty().then(|| {
            remark(
                TrialResult::Ok,
                "The command sent no data request, so the figures are those of the servers alone.",
            )
        }));
        // The program has got these errors, and may have expected them.
        remarks.extend(
            log.refusals
                .iter()
                .map(|why| remark(TrialResult::Ok, format!("A request was refused: {why}."))),
        );
        if log
            .tests
            .iter()
            .all(|it| it.failovers.is_empty() && it.unfired.is_none())
        {
            remarks.push(
                remark(
                    NotTested,
                    "The command started no failover. It must send FAILOVER to REBOUND_CONTROL.",
                )
                .about(RemarkSubject::NoFailover),
            );
        }
        remarks
    }

    /// Returns the index of the test at `time`. Its repair belongs to it.
    fn test_at(&self, time: Time) -> usize {
        let earlier = &self.log.tests[..self.log.tests.len() - 1];
        earlier.partition_point(|it| closed_at(it) < Some(time))
    }

    /// Returns whether a failover is the last one before `time`, which may be in a later test.
    fn is_latest(&self, number: usize, index: usize, time: Time) -> bool {
        let all = self.log.tests[number..].iter().flat_map(|it| &it.failovers);
        all.skip(index)
            .take(2)
            .filter(|it| it.began_at < time)
            .count()
            == 1
    }

    /// An outage that goes on into a later failover counts in full for both.
    fn outages_of(&self, number: usize, index: usize) -> Vec<&ExplainedOutage> {
        let (plan, test) = (&*self.run.plan, &self.log.tests[number]);
        let failover = &test.failovers[index];
        Vec::from_iter(self.run.outages.iter().filter(|it| {
            let (since, until) = (Time(it.since_ns), Time(it.until_ns));
            let is_in_shard = it.shard.as_deref() == Some(plan.node_name(shard_of(plan, failover)))
                && Some(since) < failover.repaired_at;
            self.is_latest(number, index, until)
                || self.test_at(until) == number
                    && failover.began_at < until
                    && (failover_at(test, since) <= index || is_in_shard)
        }))
    }

    fn judge(&self, number: usize, index: usize, limits: HarmLimits) -> RequestResult {
        let test = &self.log.tests[number];
        let (failover, (figures, mut remarks)) =
            (&test.failovers[index], self.measure(number, index));
        let (at, node) = (
            failover.began_at,
            self.run.plan.quoted_node(failover.primary),
        );
        let result = figures.harms().first().map_or(TrialResult::Ok, |_| Harm);
        let fault = format!("It began at {at}, on {node}. {}", failover.description);
        remarks.insert(0, remark(result, fault));
        if figures.lost_writes.is_none()
            && !self.run.report.checks_off.contains(&CheckId::LostWrite)
        {
            remarks.push(remark(Inconclusive, "Lost writes were not judged."));
        } else if !figures.recovered {
            remarks.push(remark(
                Harm,
                "The test ended before a request like the failed one was served.",
            ));
        }
        if limits.failed_calls.is_some() && !figures.outage().ends() {
            remarks.push(remark(
                Inconclusive,
                "The outage did not end by itself, so more calls may fail.",
            ));
        }
        if limits.outage.is_some() && self.dials_only_old_primary(test, failover) {
            let why = "The test dialled only the old primary, so it may exceed --max-outage.";
            remarks.push(remark(Inconclusive, why));
        }
        // A subscriber sends no request, so the figures may lack the time for which it got nothing.
        let missed = (self.findings.iter()).find(|it| {
            it.check == CheckId::LostMessage && self.is_latest(number, index, Time(it.at_ns))
        });
        remarks.extend(missed.map(|it| remark(Harm, &*it.why)));
        if limits.outage.is_some() && missed.is_some_and(|it| it.owner() != Owner::Scenario) {
            remarks.push(remark(
                Inconclusive,
                "The subscriber's outage may exceed --max-outage.",
            ));
        }
        remarks.extend(
            self.why_untested(number, index)
                .map(|why| remark(NotTested, why)),
        );
        remarks.extend(
            limits
                .unmet_by(&figures)
                .into_iter()
                .map(|it| remark(if it.is_exceeded { Failed } else { Inconclusive }, it.why)),
        );
        remarks.extend(
            test.failure
                .iter()
                .map(|why| remark(Failed, format!("The test failed: {why}"))),
        );
        RequestResult {
            test: test.name.clone(),
            failover: failover.name,
            result: remarks
                .iter()
                .map(|it| it.result)
                .fold(TrialResult::Ok, Ord::max),
            figures: Some(figures),
            outage: self
                .outages_of(number, index)
                .into_iter()
                .max_by_key(|it| it.length_ns())
                .map(|it| explain_downtime(it.clone(), failover)),
            remarks,
        }
    }

    /// Returns the figures of a test's failover, and the remarks that explain them.
    fn measure(&self, number: usize, index: usize) -> (FailoverFigures, Vec<RequestRemark>) {
        let (test, whole) = (&self.log.tests[number], self.run.figures());
        let failover = &test.failovers[index];
        // A test without a failover can still suffer from the latest one, as on a kept connection.
        let is_inherited = |at| {
            self.log.tests[self.test_at(at)].failovers.is_empty()
                && self.is_latest(number, index, at)
        };
        let is_own =
            |at| self.test_at(at) == number && failover_at(test, at) == index || is_inherited(at);
        let lost = Vec::from_iter(self.findings.iter().filter(|it| {
            let (node, at) = (it.data.as_ref().and_then(|data| data.node), Time(it.at_ns));
            it.check == CheckId::LostWrite
                && (self.test_at(at) == number && failover_of_loss(test, node, at) == index
                    || is_inherited(at))
        }));
        let with_cause = |cause: Cause| {
            self.findings
                .iter()
                .filter(move |it| it.cause == cause.name() && is_own(Time(it.at_ns)))
        };
        let outages = self.outages_of(number, index);
        let part = |owner| {
            outages
                .iter()
                .map(|it| it.owned_ns(owner))
                .fold(0, u64::max)
        };
        let none = Some(if failover.recovery == Some(Ok(())) {
            OutageLength::Ns(0)
        } else {
            OutageLength::AtLeastNs(0)
        });
        let is_certain = with_cause(Cause::IdenticalRequests).next().is_none()
            && !self
                .run
                .report
                .checks_off
                .contains(&CheckId::DuplicateWrite);
        let is_settled = (whole.lost_writes.is_some() || self.requests.is_empty())
            && matches!(test.repair, Some(Ok(_)));
        let failed_calls = self
            .failed_calls
            .iter()
            .filter(|at| self.is_latest(number, index, **at + Duration(1)));
        let mut figures = FailoverFigures {
            client_outage_ns: Some(part(Owner::Client))
                .filter(|known| *known >= part(Owner::Unknown)),
            recovered: true,
            failed_calls: whole.failed_calls.map(|_| failed_calls.count() as u64),
            lost_writes: Some(lost.len() as u64).filter(|count| *count > 0 || is_settled),
            duplicates: Some(with_cause(Cause::EffectAgain).count() as u64)
                .filter(|count| *count > 0 || is_certain),
            bounces: self
                .bounces
                .iter()
                .filter(|it| is_own(it.0))
                .map(|it| u64::from(it.1))
                .sum(),
            write_outage: none,
            read_outage: none,
            ..FailoverFigures::default()
        };
        // The command runs only once, so no longer fault can show the whole length of such an outage.
        let needs_end = |it: &ExplainedOutage| {
            it.ended
                && failover
                    .fault_ends_at
                    .into_iter()
                    .chain(failover.repaired_at)
                    .any(|end| spans(it, end))
        };
        for outage in &outages {
            let length = if outage.ended && !needs_end(outage) {
                OutageLength::Ns
            } else {
                OutageLength::AtLeastNs
            };
            figures.include(outage, length(outage.length_ns()));
        }
        let mut remarks = Vec::new();
        remarks.extend(outages.iter().any(|it| needs_end(it)).then(|| {
            remark(
                Harm,
                "The outage ended only after the fault did, and a real fault can last longer.",
            )
        }));
        remarks.extend(lost.iter().min_by_key(|it| it.at_ns).map(|it| {
            let request = self.run.request_of(it).unwrap_or("a command".to_owned());
            remark(
                Harm,
                format!(
                    "The first lost write was {request}, acknowledged at {}.",
                    Time(it.at_ns)
                ),
            )
        }));
        remarks.extend(
            with_cause(Cause::EffectAgain)
                .next()
                .map(|it| remark(Harm, &*it.why)),
        );
        (figures, remarks)
    }
}
