//! The part of a run that belongs to one requested failover, and its facts.

use itertools::Itertools;
use rebound_diagnosis::report::{ExplainedOutage, ObstacleId, OutagePhaseCause};
use rebound_engine::{Duration, Time};
use rebound_scenario::results::{
    Cause, CheckId, Finding, Harm, JudgedExtent, Owner, RunHarm, UnjudgedRepeat,
};
use rebound_scenario::scenario::programs::control::{ControlledTest, RequestedFailover};
use rebound_server::valkey::NodeId;

use super::{ControlledRun, session, shard_of};
use crate::catalogue::{FailoverKind, STALL_TIME};
use crate::facts::{FindingFact, HiddenOutage, ProgramOutcome, RunFacts, TrialFacts};
use crate::figures::{FailoverFigures, OutageLength};
use crate::judge::{KeyHarm, KeyStatement};
use crate::measure::spans;
use crate::stall::StallTimeouts;
use crate::tally::{MeasuredOutage, count_duplicates, is_old_loss, known_count};

/// One failover of one test.
pub(super) struct FailoverPeriod<'a> {
    pub session: &'a ControlledRun<'a>,
    pub test: &'a ControlledTest,
    pub failover: &'a RequestedFailover,
    /// The index of the test in the run.
    pub test_index: usize,
    /// The index of the failover in its test.
    pub index: usize,
}

impl FailoverPeriod<'_> {
    /// Returns its facts, without the harm that the `statements` cover.
    pub(super) fn facts(&self, statements: &[KeyStatement]) -> TrialFacts {
        let run = self.session.run;
        let outages = self.outages();
        let mut findings = self.findings();
        findings.retain(|finding| !self.is_covered(finding, statements));
        let counts = self.counts(&outages, &findings);
        let own = RunFacts {
            outages: outages.iter().map(|outage| self.measure(outage)).collect(),
            lost_writes: counts.harm.lost_writes,
        };

        let mut hidden_outages = Vec::new();
        if outages.iter().any(|outage| self.outlasts_fault(outage)) {
            hidden_outages.push(HiddenOutage::OutlastedFault);
        }
        if self.dials_only_old_primary() {
            hidden_outages.push(HiddenOutage::DialsOldPrimary);
        }

        // The figures count them all, so the first of each kind is enough.
        let mut examples: Vec<FindingFact> = Vec::new();
        for finding in findings {
            let mut known = examples.iter();
            let is_known = known.any(|example| is_same_kind(&example.finding, finding));
            // A row has its own figures and limits for the outage.
            if !is_known && finding.check != CheckId::LongOutage {
                examples.push(run.fact_of(finding));
            }
        }

        let properties = FailoverKind::properties_of(self.failover.name);
        let mut facts = TrialFacts {
            figures: counts.with_outages(&own.outages, self.failover.recovery == Some(Ok(()))),
            runs: vec![own],
            findings: examples,
            checks_off: run.report.checks_off.clone(),
            churn: run.churn(&outages, |time| self.owns(time)),
            final_obstacle: self.final_obstacle(&outages),
            miss: self.miss(&outages),
            moves_primary: self.failover.moves_primary,
            program: ProgramOutcome::TestEnded {
                failure: self.test.failure.clone(),
            },
            hidden_outages,
            wait_until_fault_end: self.wait_until_fault_end(&outages),
            stall_timeouts: self.stall_timeouts(),
            patience: run.patience(),
            imposed_outage: properties.map_or(Duration::ZERO, |row| row.imposed_outage),
            ..TrialFacts::default()
        };

        // No run without the fault shows how often the test makes a call.
        if run.report.calls.is_none() {
            facts.doubt_duplicates(|request| !self.session.varies_values_of(request));
        }
        facts
    }

    fn is_covered(&self, finding: &Finding, statements: &[KeyStatement]) -> bool {
        let Some(harm) = KeyHarm::of_finding(finding) else {
            return false;
        };
        let is_stated = |key: &String| statements.iter().any(|one| one.covers(harm, key));
        self.session.run.keys_of(finding).iter().all(is_stated)
    }

    /// Returns the statements that would cover this harm, beside the given ones.
    pub(super) fn missing_statements(
        &self,
        harm: KeyHarm,
        statements: &[KeyStatement],
    ) -> Vec<KeyStatement> {
        let mut findings = self.findings();
        findings.retain(|finding| {
            KeyHarm::of_finding(finding) == Some(harm) && !self.is_covered(finding, statements)
        });

        let run = self.session.run;
        let keys = findings.iter().flat_map(|finding| run.keys_of(finding));
        let keys = keys.collect_vec();
        KeyStatement::covering(harm, &keys.iter().map(String::as_str).collect_vec())
    }

    fn stall_timeouts(&self) -> Option<StallTimeouts> {
        if !FailoverKind::properties_of(self.failover.name)?.is_brief_stall {
            return None;
        }

        let start = self.failover.began_at;
        self.session.run.timeouts_in(start..start + STALL_TIME)
    }

    /// Returns the figures that do not depend on the length of an outage.
    fn counts(&self, outages: &[ExplainedOutage], findings: &[&Finding]) -> FailoverFigures {
        let session = self.session;
        let report = &session.run.report;
        let began_at = self.failover.began_at;

        let count = |cause: Cause| {
            let all = findings.iter().filter_map(|finding| finding.data.as_ref());
            all.filter(|data| data.cause == cause).count() as u64
        };
        let has_unjudged_repeats = self.unjudged_repeats().next().is_some();

        // A call that fails in the instant of the fault is its first victim.
        let failed_calls = session
            .failed_calls
            .iter()
            .filter(|time| self.is_latest_at(**time + Duration(1)));

        let unanswered = session.run.unanswered_requests().into_iter();

        FailoverFigures {
            harm: self.harm(outages, findings),
            failed_calls: report.calls.as_ref().map(|_| failed_calls.count() as u64),
            lost_messages: self.share_of(&report.lost_messages),
            unanswered_requests: unanswered.filter(|time| self.owns(*time)).count() as u64,
            duplicates: count_duplicates(report, count, has_unjudged_repeats),
            bounces: self.share_of(&session.bounces),
            loses_old_data: findings.iter().any(|found| is_old_loss(found, began_at)),
            ..FailoverFigures::default()
        }
    }

    /// Returns this failover's part of the run's record, without its outage.
    fn harm(&self, outages: &[ExplainedOutage], findings: &[&Finding]) -> RunHarm {
        let report = &self.session.run.report;

        // Writes can still be lost until the old primary has rejoined.
        let is_repaired = matches!(self.test.repair, Some(Ok(_)));
        let is_loss_judged = JudgedExtent::of_run(CheckId::LostWrite, report)
            == JudgedExtent::Whole
            || self.session.requests.is_empty();
        let losses = findings
            .iter()
            .filter(|finding| finding.check == CheckId::LostWrite);

        let causes = || {
            findings
                .iter()
                .filter_map(|finding| Some(finding.data.as_ref()?.cause))
        };
        let wrong_data = causes().filter(|cause| cause.harm() == Harm::WrongData);
        let endless = outages.iter().filter(|outage| outage.is_without_recovery());
        let mut harm = RunHarm {
            lost_writes: known_count(losses.count() as u64, is_repaired && is_loss_judged),
            unrecovered_clients: endless.unique_by(|outage| &outage.client).count() as u64,
            wrong_data: wrong_data.count() as u64,
            ..RunHarm::default()
        };

        if causes().any(|cause| cause.check() == CheckId::Bounce) {
            harm.repeated_redirects = self.share_of(&self.session.bounces).max(1);
        }
        // Only the end of a session can leave a write at risk, and a repair has not.
        if !is_repaired && let Some(whole) = &report.harm {
            harm.writes_at_risk = whole.writes_at_risk;
            harm.risk.clone_from(&whole.risk);
        }
        harm
    }

    pub(super) fn unjudged_repeats(&self) -> impl Iterator<Item = &UnjudgedRepeat> {
        let all = self.session.run.unjudged_repeats();
        all.filter(|repeat| self.owns(Time(repeat.at_ns)))
    }

    /// Adds up the counts whose times belong to this failover.
    fn share_of(&self, counts: &[(Time, u64)]) -> u64 {
        let own = counts.iter().filter(|(time, _)| self.owns(*time));
        own.map(|(_, count)| count).sum()
    }

    fn measure(&self, outage: &ExplainedOutage) -> MeasuredOutage {
        let is_whole = outage.ended && !self.outlasts_fault(outage);
        MeasuredOutage::new(outage, OutageLength::observed(outage.length_ns(), is_whole))
    }

    /// The command runs only once, so no longer fault can show the whole length of such an outage.
    fn outlasts_fault(&self, outage: &ExplainedOutage) -> bool {
        let ends = [self.failover.fault_ends_at, self.failover.repaired_at];
        outage.ended && ends.into_iter().flatten().any(|end| spans(outage, end))
    }

    /// Returns the longest time for which a client could have been served while the fault lasted, and
    /// was served only afterwards.
    fn wait_until_fault_end(&self, outages: &[ExplainedOutage]) -> Duration {
        let ends = [self.failover.fault_ends_at, self.failover.repaired_at];
        let Some(end) = ends.into_iter().flatten().min() else {
            return Duration::default();
        };

        let wait_of = |outage: &ExplainedOutage| -> u64 {
            let phases = outage.phases.iter();
            phases
                .filter(|phase| phase.owner == Some(Owner::Client))
                .map(|phase| phase.length_ns.min(end.0.saturating_sub(phase.since_ns)))
                .sum()
        };
        let outlasting = outages
            .iter()
            .filter(|outage| outage.ended && spans(outage, end));
        Duration(outlasting.map(wait_of).max().unwrap_or(0))
    }

    /// Returns the findings of this failover, the earliest first.
    fn findings(&self) -> Vec<&Finding> {
        self.session
            .findings
            .iter()
            .filter(|finding| !session::concerns_whole_run(finding) && self.has_caused(finding))
            .sorted_by_key(|finding| finding.at_ns)
            .collect()
    }

    fn has_caused(&self, finding: &Finding) -> bool {
        let time = Time(finding.at_ns);

        // A lost write has the time of its acknowledgement, which can precede the fault.
        if finding.check == CheckId::LostWrite {
            let node = finding.data.as_ref().and_then(|data| data.node);
            let is_own = self.is_in_test(time) && self.failover_of_loss(node, time) == self.index;
            return is_own || self.is_inherited(time);
        }

        // A test may provoke errors of its own before it asks for the failover.
        if finding.check == CheckId::ErrorSurfaced && time < self.failover.began_at {
            return false;
        }

        self.owns(time)
    }

    /// Returns its outages. One that goes on into a later failover counts in full for both.
    pub(super) fn outages(&self) -> Vec<ExplainedOutage> {
        let run = self.session.run;
        let shard = run.plan.node_name(shard_of(&run.plan, self.failover));

        let is_own = |outage: &&ExplainedOutage| {
            let since = Time(outage.since_ns);
            let until = Time(outage.until_ns);

            let ends_later_in_test = self.is_in_test(until) && self.failover.began_at < until;
            let precedes_next = self.failover_at(since) <= self.index;
            let is_in_unrepaired_shard =
                outage.shard.as_deref() == Some(shard) && Some(since) < self.failover.repaired_at;

            let overlaps = ends_later_in_test && (precedes_next || is_in_unrepaired_shard);
            overlaps || self.is_latest_at(until)
        };

        let own = run.outages.iter().filter(is_own).cloned();
        own.map(|mut outage| {
            // The test's idle time before its first failure has been cut from these phases.
            outage.phases.retain(|phase| phase.length_ns > 0);
            self.explain_downtime(outage)
        })
        .collect()
    }

    /// Returns whether the test failed, or is the last one of a command that did.
    fn has_failed(&self) -> bool {
        let log = self.session.log;
        let is_last = self.test_index + 1 == log.tests.len();
        self.test.failure.is_some() || (is_last && log.failure.is_some())
    }

    /// Returns the outage in which a failed test ended. It explains the failure, however short it is.
    pub(super) fn final_outage<'o>(
        &self,
        outages: &'o [ExplainedOutage],
    ) -> Option<&'o ExplainedOutage> {
        if !self.has_failed() {
            return None;
        }

        let open = outages.iter().filter(|outage| !outage.ended);
        open.max_by_key(|outage| (outage.owned_ns(Owner::Client), outage.until_ns))
    }

    /// Says what kept a failed test from being served when it ended, if anything did.
    fn final_obstacle(&self, outages: &[ExplainedOutage]) -> Option<String> {
        if let Some(outage) = self.final_outage(outages) {
            // A test that ended before the servers had recovered met only their downtime.
            let longest = outage.phases.iter().max_by_key(|phase| phase.length_ns);
            return Some(outage.final_obstacle().or(longest)?.why.clone());
        }

        // A refused dial is no request, so it begins no outage.
        if self.has_failed() && self.dials_only_old_primary() {
            let node = self.session.run.plan.quoted_node(self.failover.primary);
            return Some(format!(
                "the client dialled only {node}, which had been replaced"
            ));
        }
        None
    }

    /// The servers' downtime has no requests, which a diagnosis takes for a delay of the client.
    fn explain_downtime(&self, mut outage: ExplainedOutage) -> ExplainedOutage {
        let downtime = self.failover.downtime.as_ref();
        if downtime.is_none_or(|period| period.end.0 != outage.until_ns) {
            return outage;
        }

        for phase in &mut outage.phases {
            if phase.cause == OutagePhaseCause::ClientDelay {
                phase.cause = OutagePhaseCause::Unreachable;
                phase.obstacle = ObstacleId::partial_service();
                phase.owner = Some(Owner::Scenario);
                phase.why = "a primary was up, but not every client could find or use it".into();
            }
        }
        outage
    }

    /// Returns whether an event at `time` counts for this failover.
    fn owns(&self, time: Time) -> bool {
        let is_own = self.is_in_test(time) && self.failover_at(time) == self.index;
        is_own || self.is_inherited(time)
    }

    pub(super) fn is_in_test(&self, time: Time) -> bool {
        self.session.test_at(time) == self.test_index
    }

    /// A test without a failover can still suffer from the latest one, as on a kept connection.
    fn is_inherited(&self, time: Time) -> bool {
        let test = &self.session.log.tests[self.session.test_at(time)];
        test.failovers.is_empty() && self.is_latest_at(time)
    }

    /// Returns whether this failover is the last one before `time`, which may be in a later test.
    fn is_latest_at(&self, time: Time) -> bool {
        let tests = self.session.log.tests[self.test_index..].iter();
        let next = tests.flat_map(|test| &test.failovers).nth(self.index + 1);

        self.failover.began_at < time && next.is_none_or(|next| time <= next.began_at)
    }

    /// Returns the index of the test's latest failover at `time`, or else of its first.
    fn failover_at(&self, time: Time) -> usize {
        let mut failovers = self.test.failovers.iter();
        let latest = failovers.rposition(|failover| failover.began_at <= time);
        latest.unwrap_or(0)
    }

    /// A write is lost by a failover of the node that acknowledged it: the one that was replacing
    /// that node, or else the next.
    fn failover_of_loss(&self, node: Option<NodeId>, acknowledged_at: Time) -> usize {
        let is_cause = |failover: &RequestedFailover| {
            let is_later = acknowledged_at <= failover.began_at;
            let is_replacing = failover.moves_primary
                && acknowledged_at <= failover.repaired_at.unwrap_or(Time::NEVER);
            Some(failover.primary) == node && (is_later || is_replacing)
        };

        let cause = self.test.failovers.iter().position(is_cause);
        cause.unwrap_or(self.failover_at(acknowledged_at))
    }
}

fn is_same_kind(one: &Finding, other: &Finding) -> bool {
    one.check == other.check && one.cause == other.cause && one.owner() == other.owner()
}
