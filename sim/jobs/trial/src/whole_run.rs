//! The facts of a trial whose failover has a whole run to itself, as in `test` and `drill`.

use rebound_diagnosis::report::ExplainedOutage;
use rebound_diagnosis::state::service::REACTION_TIME;
use rebound_engine::{Duration, Time};
use rebound_scenario::results::{Cause, CheckId, Finding, Owner, RunHarm, StepOutcome};

use crate::facts::{
    ExitExcuse, FailedExit, FindingFact, HiddenOutage, ProgramOutcome, RunFacts, ServerOutcome,
    TrialFacts, TrialMiss,
};
use crate::figures::{FailoverFigures, OutageLength};
use crate::measure::MeasuredTrial;
use crate::observation::{TrialRun, last_contact};
use crate::output::recovered_at;
use crate::rhythm::{RequestLog, RequestSilence};
use crate::tally::{MeasuredOutage, count_duplicates, harm_without_probes, is_old_loss};

/// The behaviour of a program without faults. The default suits modelled clients.
#[derive(Copy, Clone, Debug, Default)]
pub struct ProgramHabits {
    /// True if it sends the request at which the failover is placed only while it starts.
    pub is_at_start: bool,
    /// A time until which it works, unless it is a short job or a test suite.
    pub works_until: Option<Time>,
    /// The time for which it ordinarily sends nothing.
    pub think_time: Duration,
    /// True if it ends by itself, and so may have a final check.
    pub ends_by_itself: bool,
}

impl MeasuredTrial {
    pub fn facts(&self, habits: ProgramHabits) -> TrialFacts {
        let first = &self.runs[0];
        let program = self.program_outcome(habits);

        // A test suite that has met the fault and passed need not stay for the remaining steps.
        let miss = if program == ProgramOutcome::PassedEarly {
            None
        } else {
            first.miss().or_else(|| self.sentinel_miss())
        };

        // A lost message shows the subscriber's outage, so the figures then have it.
        let mut hidden_outages = Vec::new();
        if self.figures.lost_messages == 0 && first.is_subscribed_at_dead_host() {
            hidden_outages.push(HiddenOutage::SubscribedAtDeadHost);
        }

        let is_unfinished = |run: &&TrialRun| habits.ends_by_itself && run.has_unfinished_program();
        let unfinished = self.runs.iter().find(is_unfinished);

        TrialFacts {
            figures: self.figures.clone(),
            runs: self.runs.iter().map(TrialRun::facts).collect(),
            findings: self.findings(habits),
            checks_off: first.report.checks_off.clone(),
            churn: first.churn(&first.outages, |_| true),
            miss,
            moves_primary: self.intent.moves_primary,
            servers: self.server_outcome(),
            program,
            stopped_after: unfinished.map(|run| run.plan.time_to_end()),
            is_at_start: habits.is_at_start,
            silences: self.silences.clone(),
            stopped_work_outages: self.stopped_work_outages(),
            hidden_outages,
            output: self.output.clone(),
            stall_timeouts: first
                .brief_stall()
                .and_then(|stall| first.timeouts_in(stall)),
            // The time that a client may take to follow the servers, plus its usual pause.
            patience: first.patience().map(|time| time + habits.think_time),
            ..TrialFacts::default()
        }
    }

    /// Returns whether the failover was cut short only because the fault stopped the program. Any
    /// other miss must outlive a failure, because the user can accept that failure.
    pub fn has_fault_stopped_program(&self, facts: &TrialFacts) -> bool {
        let first = &self.runs[0];
        let mut steps = first.report.steps.iter();
        if steps.any(|step| step.failed() && step.outcome == StepOutcome::Rejected) {
            return false;
        }

        let mut silences = facts.neglected_work().iter();
        let has_dropped_work = !facts.is_at_start
            && silences.any(|(_, silence)| matches!(silence, RequestSilence::Stopped(_)));
        if has_dropped_work || facts.stopped_silently_at().is_some() || first.has_endless_loop() {
            return true;
        }

        let has_felt_fault = self.figures.harm.outage_ns > 0 || first.exits_during_outage();
        has_felt_fault && (facts.has_stuck_client() || facts.has_unexcused_exit())
    }

    /// Returns the outage of each regular request that never resumed. It has no phases.
    fn stopped_work_outages(&self) -> Vec<MeasuredOutage> {
        let run = &self.runs[0];
        let log = RequestLog::of(&run.plan);
        let mut outages = Vec::new();
        for (request, silence) in &self.silences {
            let RequestSilence::Stopped(last) = *silence else {
                continue;
            };

            // Work that was served again after the failover has recovered, and stopped only later.
            if recovered_at(run).is_some_and(|at| log.is_served_after(request, at)) {
                continue;
            }

            let observed_ns = run.plan.limits.load_until.since(last.max(run.began_at())).0;
            outages.push(MeasuredOutage {
                client: request.clone(),
                of_writes: log.may_write(request),
                of_probe: false,
                has_ended: false,
                observed_ns,
                length: OutageLength::NeverEnds,
                client_ns: 0,
                unexplained_ns: observed_ns,
                main_obstacle: None,
            });
        }
        outages
    }

    /// A client that recovers without contacting the disabled Sentinel has met only a crash.
    fn sentinel_miss(&self) -> Option<TrialMiss> {
        let is_spared = self.runs[0].has_struck_unused_sentinel && self.figures.recovered;
        (is_spared && self.intent.needs_used_sentinel).then_some(TrialMiss::SentinelNotUsed)
    }

    fn findings(&self, habits: ProgramHabits) -> Vec<FindingFact> {
        let mut facts = Vec::new();
        for (index, run) in self.runs.iter().enumerate() {
            let kept = run.report.worst_first().into_iter();
            for finding in kept.chain(&run.omitted_findings) {
                // A row has its own figures and limits for the outage.
                if finding.check == CheckId::LongOutage || run.is_about_idle_time(finding) {
                    continue;
                }

                let is_exit = finding.check == CheckId::ProgramFailed;
                facts.push(FindingFact {
                    run: index,
                    exit: is_exit.then(|| run.failed_exit(habits)),
                    ..run.fact_of(finding)
                });
            }
        }

        // A wait for the end of the fault explains the errors and losses that follow it.
        if self.figures.outage().ends_with_fault() {
            facts.sort_by_key(|fact| fact.finding.check != CheckId::StuckClient);
        }
        facts
    }

    fn server_outcome(&self) -> ServerOutcome {
        let first = &self.runs[0];
        let is_promoted = self.runs.iter().any(|run| run.events.promoted_at.is_some());

        if self.intent.moves_primary && !is_promoted {
            ServerOutcome::NotPromoted
        } else if first.has_no_primary() {
            ServerOutcome::NoPrimary
        } else if self.intent.is_custom && first.is_undisturbed() {
            ServerOutcome::Undisturbed
        } else if first.ends_with_two_primaries() {
            ServerOutcome::TwoPrimaries
        } else {
            ServerOutcome::Recovered
        }
    }

    fn program_outcome(&self, habits: ProgramHabits) -> ProgramOutcome {
        let run = &self.runs[0];
        if run.fails_during_load() {
            return ProgramOutcome::FailedAtWork;
        }
        if run.has_endless_loop() {
            return ProgramOutcome::EndedInLoop;
        }
        if run.report.stopped.is_some() {
            return ProgramOutcome::Interrupted;
        }
        if run.plan.visit.is_none() {
            return ProgramOutcome::Stayed;
        }

        let left_at = last_contact(&run.plan);
        let has_succeeded = run.finding(CheckId::ProgramFailed).is_none();
        let has_left_in_fault =
            self.figures.harm.outage_ns > 0 && left_at < run.plan.limits.heal_at;

        match habits.works_until {
            Some(until) if left_at < until && !habits.is_at_start => ProgramOutcome::Left(left_at),
            None if has_succeeded && has_left_in_fault => ProgramOutcome::PassedEarly,
            Some(_) | None => ProgramOutcome::Stayed,
        }
    }
}

impl TrialRun {
    /// Returns the record that `rebound run` gives, without the lost writes of the probes.
    pub fn harm(&self) -> RunHarm {
        harm_without_probes(&self.report, self.lost_by_probes())
    }

    /// Returns whether a primary that nobody replaced lost writes by restarting without an AOF. That
    /// erases data of any age, although a program that has just started has only recent writes.
    fn has_forgotten_data(&self) -> bool {
        let lacks_log = |name: &String| {
            let mut nodes = self.plan.nodes.iter();
            nodes.any(|node| node.name == *name && !node.config.has_append_only_file())
        };
        let is_forgotten = |finding: &Finding| {
            finding.check == CheckId::LostWrite
                && finding.cause == Cause::Restart.name()
                && finding.node.as_ref().is_some_and(lacks_log)
        };
        self.events.promotions.is_empty() && self.report.findings.iter().any(is_forgotten)
    }

    pub(crate) fn figures(&self) -> FailoverFigures {
        let report = &self.report;
        let count = |cause| report.count_findings(cause);
        let has_unjudged_repeats = self.unjudged_repeats().next().is_some();
        let began_at = self.began_at();
        let mut findings = report.findings.iter();
        let has_old_loss = findings.any(|finding| is_old_loss(finding, began_at));

        let counts = FailoverFigures {
            harm: self.harm(),
            failed_calls: report.calls.as_ref().map(|calls| calls.failed),
            lost_messages: report.lost_messages.iter().map(|(_, count)| count).sum(),
            unanswered_requests: self.unanswered_requests().len() as u64,
            duplicates: count_duplicates(report, count, has_unjudged_repeats),
            bounces: report.bounces.total,
            loses_old_data: has_old_loss || self.has_forgotten_data(),
            probe_lost_writes: self.lost_by_probes() > 0,
            ..FailoverFigures::default()
        };
        let is_complete = self.is_complete() && !self.exits_during_outage();
        counts.with_outages(&self.facts().outages, is_complete)
    }

    fn facts(&self) -> RunFacts {
        let measure = |outage| MeasuredOutage::new(outage, self.length_of(outage));
        RunFacts {
            outages: self.outages.iter().map(measure).collect(),
            lost_writes: self.harm().lost_writes,
        }
    }

    fn length_of(&self, outage: &ExplainedOutage) -> OutageLength {
        // A program ends when it likes, so its last request may just happen to be one that failed.
        let is_too_short = self.plan.programs().is_some() && !outage.is_without_recovery();

        if self.outlasts_load(outage) && !is_too_short && self.election_pause().is_none() {
            OutageLength::NeverEnds
        } else {
            OutageLength::observed(outage.length_ns(), outage.ended)
        }
    }

    /// If the run or the program ended earlier, the client did not yet have to have recovered.
    pub(crate) fn outlasts_load(&self, outage: &ExplainedOutage) -> bool {
        !outage.ended
            && !self.is_cut_short()
            && Time(outage.until_ns) + REACTION_TIME >= self.plan.limits.load_until
    }

    /// Returns the time that a client may take to follow the servers, if that is checked.
    pub(crate) fn patience(&self) -> Option<Duration> {
        let check = &self.plan.checks.stuck_client;
        check.enabled.then_some(check.within)
    }

    /// Returns the earliest finding of a check.
    pub fn finding(&self, check: CheckId) -> Option<&Finding> {
        self.report
            .findings
            .iter()
            .filter(|finding| finding.check == check)
            .min_by_key(|finding| finding.at_ns)
    }

    pub(crate) fn fact_of(&self, finding: &Finding) -> FindingFact {
        FindingFact {
            request: self.request_of(finding),
            keys: self.keys_of(finding),
            ..FindingFact::new(finding)
        }
    }

    fn miss(&self) -> Option<TrialMiss> {
        if self.report.stopped.is_none() && self.report.count_findings(Cause::Untouched) > 0 {
            return Some(TrialMiss::Untouched);
        }

        if let Some(miss) = TrialMiss::of_steps(&self.report, &self.plan) {
            return Some(miss);
        }

        let is_undecided = self.finding(CheckId::BudgetExceeded).is_some();
        is_undecided.then_some(TrialMiss::RunEndedFirst)
    }

    fn is_subscribed_at_dead_host(&self) -> bool {
        let node = RequestLog::of(&self.plan).subscribed_at();
        node.is_some_and(|node| self.events.dead_hosts.contains(&node))
    }

    fn is_undisturbed(&self) -> bool {
        !self.events.has_fault && self.events.promoted_at.is_none() && self.outages.is_empty()
    }

    pub(crate) fn has_open_outage(&self) -> bool {
        self.outages.iter().any(|outage| !outage.ended)
    }

    pub(crate) fn has_no_primary(&self) -> bool {
        let is_overdue = |finding: &Finding| {
            finding.check == CheckId::NoPrimary && finding.owner() == Owner::Servers
        };
        self.has_open_outage() && self.report.findings.iter().any(is_overdue)
    }

    fn ends_with_two_primaries(&self) -> bool {
        self.report
            .findings
            .iter()
            .filter_map(|finding| finding.data.as_ref())
            .filter(|data| matches!(data.cause, Cause::SeveralWritten | Cause::OneWritten))
            .filter_map(|data| data.period)
            .any(|(_, until)| until.0 >= self.report.virtual_ns)
    }

    fn failed_exit(&self, habits: ProgramHabits) -> FailedExit {
        let excuse = if self.lost_writes_before_exit() {
            Some(ExitExcuse::LostWrites)
        } else if habits.is_at_start {
            Some(ExitExcuse::Starting)
        } else if self.has_no_primary() {
            Some(ExitExcuse::NoPrimary)
        } else {
            None
        };

        let mut executions = self.executions().rev();
        FailedExit {
            last_message: executions.find_map(|execution| execution.last_message.clone()),
            excuse,
        }
    }

    /// Returns whether the program failed at its work, and not in a check after it.
    fn fails_during_load(&self) -> bool {
        let exit = self.finding(CheckId::ProgramFailed);
        exit.is_some_and(|exit| Time(exit.at_ns) + REACTION_TIME < self.plan.limits.load_until)
    }

    /// Returns whether the program failed before it was served again.
    fn exits_during_outage(&self) -> bool {
        if !self.fails_during_load() {
            return false;
        }
        if self.has_open_outage() {
            return true;
        }

        // An outage that ended before the fault shows no recovery from it.
        let began_at = self.began_at();
        let mut outages = self.outages.iter();
        if outages.any(|outage| outage.until_ns >= began_at.0) {
            return false;
        }

        // A program that dies of its first error has no outage, but leaves before the recovery.
        let replaced_at = self.events.promoted_at.or(self.events.restarted_at);
        let recovered_at = replaced_at.unwrap_or(began_at + REACTION_TIME);
        self.plan.visit.is_some() && last_contact(&self.plan) < recovered_at
    }

    /// A program can notice a loss only if it is served again, by a node that lacks the write.
    fn lost_writes_before_exit(&self) -> bool {
        if let Some(loss) = self.finding(CheckId::LostWrite)
            && let Some(exit) = self.finding(CheckId::ProgramFailed)
            && let Some(replaced_at) = self
                .events
                .promoted_at
                .into_iter()
                .chain(self.events.restarted_at)
                .min()
        {
            let is_blameless = matches!(loss.owner(), Owner::Scenario | Owner::Servers);
            let is_earlier = loss.at_ns.max(replaced_at.0) < exit.at_ns;
            return is_blameless && is_earlier && !self.has_open_outage();
        }

        false
    }
}
