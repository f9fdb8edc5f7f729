//! The rows and remarks of a report on requested failovers.

use itertools::Itertools;
use rebound_diagnosis::exchange::{ExchangeFocus, WireExchange};
use rebound_diagnosis::report::ExplainedOutage;
use rebound_engine::Time;
use rebound_scenario::results::CheckId;
use schemars::JsonSchema;
use serde::Serialize;

use super::ControlledRun;
use super::period::FailoverPeriod;
use crate::figures::FailoverFigures;
use crate::judge::{
    KeyHarm, KeyStatement, RowJudgement, SessionProblem, TrialJudgement, TrialPolicy, TrialReason,
    TrialRemark, TrialResult, judge,
};

/// A source of remedies for one reason why the named failover does not pass.
type RemedySource<'a> = &'a dyn Fn(&'static str, &TrialReason) -> Vec<String>;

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

impl RemarkSubject {
    fn of(reason: &TrialReason) -> Option<RemarkSubject> {
        if let TrialReason::Session(SessionProblem::Failure { test, .. }) = reason {
            return Some(test.clone().map_or(Self::FailedCommand, Self::FailedTest));
        }

        let is_idle = matches!(reason, TrialReason::Session(SessionProblem::NoFailover));
        is_idle.then_some(Self::NoFailover)
    }
}

impl RequestRemark {
    /// Returns a remark that changes no result.
    fn note(why: String) -> RequestRemark {
        RequestRemark {
            result: TrialResult::Ok,
            why,
            subject: None,
        }
    }

    fn new(remark: &TrialRemark) -> RequestRemark {
        let mut why = remark.reason.why();

        // A finding gives only the number of its command, which a test's author cannot look up.
        if let Some(fact) = remark.reason.fact()
            && fact.finding.check == CheckId::LostWrite
            && let Some(request) = &fact.request
        {
            let time = Time(fact.finding.at_ns);
            why = format!("The write {request} was acknowledged at {time}, and then lost. {why}");
        }

        RequestRemark {
            result: remark.result,
            why,
            subject: RemarkSubject::of(&remark.reason),
        }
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
    /// The outage in which a failed test ended, or else the longest, with its diagnosis.
    pub outage: Option<ExplainedOutage>,
    /// The traffic at which the client stopped making progress, unless the failover passes.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub exchange: Option<WireExchange>,
    pub remarks: Vec<RequestRemark>,
    /// A phrase for each kind of harm.
    pub harms: Vec<String>,
    /// The checks and limits that decide a result that is worse than harm.
    pub checks: Vec<String>,
    /// The changes that follow from the diagnosis, as sentences.
    pub remedies: Vec<String>,
    /// The values of `--accept` that cover its harm to keys, unless it passes.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub accept: Vec<String>,
}

impl ControlledRun<'_> {
    /// Returns a row for each failover, in order.
    pub fn results(
        &self,
        policy: &TrialPolicy,
        statements: &[KeyStatement],
        remedies: RemedySource<'_>,
    ) -> Vec<RequestResult> {
        let mut rows = Vec::new();

        for (test_index, test) in self.log.tests.iter().enumerate() {
            for (index, failover) in test.failovers.iter().enumerate() {
                let period = FailoverPeriod {
                    session: self,
                    test,
                    failover,
                    test_index,
                    index,
                };
                rows.push(period.row(policy, statements, remedies));
            }

            if let Some((failover, why)) = &test.unfired {
                let remark = policy.weigh(TrialReason::NeverFired(why.clone()));
                rows.push(RequestResult {
                    test: test.name.clone(),
                    failover,
                    result: remark.result,
                    figures: None,
                    outage: None,
                    exchange: None,
                    remarks: vec![RequestRemark::new(&remark)],
                    harms: Vec::new(),
                    checks: Vec::new(),
                    remedies: Vec::new(),
                    accept: Vec::new(),
                });
            }
        }

        rows
    }

    /// Returns the remarks that concern no single failover.
    pub fn remarks(&self, policy: &TrialPolicy) -> Vec<RequestRemark> {
        self.session_reasons()
            .into_iter()
            .map(|reason| RequestRemark::new(&policy.weigh(reason)))
            .collect()
    }
}

impl FailoverPeriod<'_> {
    fn row(
        &self,
        policy: &TrialPolicy,
        statements: &[KeyStatement],
        remedies: RemedySource<'_>,
    ) -> RequestResult {
        let facts = self.facts(&[]);
        let mut judgement = judge(&facts, policy);
        let mut least = TrialResult::Ok;
        if judgement.result() > TrialResult::Accepted && !statements.is_empty() {
            judgement = judge(&self.facts(statements), policy);
            least = TrialResult::Accepted;
        }
        let row = RowJudgement::from(&judgement);
        let outages = self.outages();

        let mut remarks = vec![RequestRemark::note(self.describe_fault())];
        remarks.extend(judgement.explained().map(RequestRemark::new));

        let repeats = self.unjudged_repeats().sorted_by_key(|repeat| repeat.kind);
        for example in repeats.dedup_by(|one, next| one.kind == next.kind) {
            remarks.push(RequestRemark::note(example.why.clone()));
        }

        // A row that passes gets no advice.
        let remedies = if judgement.result() > TrialResult::Accepted {
            let reasons = judgement.remarks.iter().map(|remark| &remark.reason);
            let all = reasons.flat_map(|reason| remedies(self.failover.name, reason));
            all.unique().collect()
        } else {
            Vec::new()
        };

        let longest = outages.iter().max_by_key(|outage| outage.length_ns());
        let outage = self.final_outage(&outages).or(longest).cloned();

        RequestResult {
            test: self.test.name.clone(),
            failover: self.failover.name,
            result: judgement.result().max(least),
            figures: Some(facts.figures.clone()),
            outage,
            exchange: self.exchange(&judgement),
            remarks,
            harms: row.harms(&facts.figures),
            checks: row.deciding_names().into_iter().map_into().collect(),
            remedies,
            accept: self.proposed_statements(&judgement, statements),
        }
    }

    fn proposed_statements(
        &self,
        judgement: &TrialJudgement,
        given: &[KeyStatement],
    ) -> Vec<String> {
        let remarks = judgement.remarks.iter();
        let harms = remarks
            .filter(|remark| remark.result > TrialResult::Accepted)
            .filter_map(|remark| KeyHarm::of(remark.reason.kind(), remark.reason.cause()));
        let statements = harms.flat_map(|harm| self.missing_statements(harm, given));
        statements.map(|one| one.to_string()).unique().collect()
    }

    fn exchange(&self, judgement: &TrialJudgement) -> Option<WireExchange> {
        if judgement.result() <= TrialResult::Accepted {
            return None;
        }
        let began_at = self.failover.began_at;
        let focus = match judgement
            .explained()
            .find_map(|remark| remark.reason.fact())
        {
            Some(fact) => ExchangeFocus::of_finding(&fact.finding),
            None => ExchangeFocus::at(began_at),
        };

        // The run has the traffic of all tests.
        let plan = &self.session.run.plan;
        let mut log = plan.visit.as_ref()?.wire_log(focus.client, focus.command);
        log.disturbed_at = began_at;
        log.ends_at = self.test.ended_at.unwrap_or(log.ends_at);
        log.entries.retain(|entry| entry.at_ns <= log.ends_at.0);
        WireExchange::of(plan, &log, focus)
    }

    fn describe_fault(&self) -> String {
        let began_at = self.failover.began_at;
        let node = self.session.run.plan.quoted_node(self.failover.primary);
        format!(
            "It began at {began_at}, on {node}. {}",
            self.failover.description
        )
    }
}
