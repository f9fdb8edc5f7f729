//! Judges the trial of a combination, and turns its remarks into the findings of a report.

use std::cmp::Reverse;
use std::sync::Arc;

use rebound_advice::programs::setup_instruction;
use rebound_diagnosis::exchange::{ExchangeFocus, WireExchange};
use rebound_engine::Duration;
use rebound_pool::Error;
use rebound_pool::run_spec::RunSpec;
use rebound_sim::results::{CheckId, FindingDetail, Owner};
use rebound_trial::catalogue::FailoverKind;
use rebound_trial::facts::{FindingFact, TrialFacts};
use rebound_trial::judge::{ReasonKind, TrialPolicy, TrialReason, TrialRemark, TrialResult, judge};
use rebound_trial::limits::LimitKind;
use rebound_trial::measure::MeasuredTrial;
use rebound_trial::observation::TrialRun;
use rebound_trial::rhythm::RequestLog;
use rebound_trial::whole_run::ProgramHabits;

use super::acceptance::is_wait;
use super::combination::{Combination, pairs_among};
use super::harmed_keys::{count_keys, harmed_keys};
use super::trial::{CombinationResult, stored_execution};
use super::{SavedTrace, TestDiagnosis, TestFinding, TestOptions};

/// The most outages that a finding stores.
const MAX_OUTAGES: usize = 4;

fn diagnose(run: &TrialRun, reason: &TrialReason, followed_for: Option<Duration>) -> TestDiagnosis {
    let mut outages = run.outages.clone();
    outages.sort_by_key(|outage| {
        // A moment's delay of the client must not hide an outage that never ended.
        let delay = outage.owned_ns(Owner::Client);
        let is_serious = !outage.ended || delay >= Duration::secs(1).0;
        Reverse((is_serious, delay, outage.length_ns()))
    });
    outages.truncate(MAX_OUTAGES);

    // A finding of the servers needs no quotation of itself.
    let is_of_servers = reason
        .fact()
        .is_some_and(|fact| fact.finding.owner() == Owner::Servers);
    let server_findings = if is_of_servers {
        Vec::new()
    } else {
        run.server_findings()
    };

    let focus = match reason.fact() {
        Some(fact) => ExchangeFocus::of_finding(&fact.finding),
        None => ExchangeFocus::at(run.began_at()),
    };

    TestDiagnosis {
        exchange: WireExchange::of_real_client(&run.plan, focus),
        wire: run.wire_evidence(),
        server_findings,
        causing_outage: outages
            .iter()
            .position(|outage| reason.is_symptom_of(outage)),
        outages,
        followed_ns: followed_for.map(|time| time.0),
        execution: stored_execution(run),
        traffic: run.report.traffic.first().cloned(),
    }
}

impl Combination<'_> {
    /// Returns the [subject](TestFinding::subject) of a remark. A stuck client is stuck at any request.
    fn subject(&self, remark: &TrialRemark) -> Option<String> {
        if remark.result == TrialResult::Harm {
            return None;
        }

        let fact = remark.reason.fact()?;
        if let Some(exit) = &fact.exit {
            let message = exit.last_message.as_deref().unwrap_or_default();
            return Some(FindingDetail::site_of_exit("exit", message));
        }

        self.harmed_request(fact)
    }

    /// Returns the kind of request whose data a finding has harmed.
    fn harmed_request(&self, fact: &FindingFact) -> Option<String> {
        let request = fact.request.as_ref()?;
        let harms_data = matches!(
            fact.finding.check,
            CheckId::DuplicateWrite | CheckId::LostMessage
        );
        harms_data.then(|| self.control.pattern_of(request).to_owned())
    }

    /// Returns the [kind of request](TestFinding::request_kind) to which a failure is tied.
    fn request_kind(&self, remark: &TrialRemark) -> Option<String> {
        if remark.result != TrialResult::Failed {
            return None;
        }
        if let TrialReason::WorkStopped { request, .. } = &remark.reason {
            return Some(request.clone());
        }
        if let TrialReason::ChangedDatabase(change) = &remark.reason {
            return Some(change.request.clone());
        }

        // The other failovers strike all requests, wherever they begin.
        let drops_reply = self.failover.properties().drops_reply;
        let harmed = remark
            .reason
            .fact()
            .and_then(|fact| self.harmed_request(fact));
        harmed.or_else(|| drops_reply.then(|| self.kind.pattern.clone()))
    }

    /// Returns the facts of a trial, with those that only its failover and its control show.
    fn facts(
        &self,
        options: &TestOptions,
        measured: &MeasuredTrial,
        habits: ProgramHabits,
    ) -> Result<TrialFacts, Error> {
        let run = &measured.runs[0];
        let mut facts = measured.facts(habits);
        facts.failed_hand_over = run.describe_failed_hand_over(self.failover);
        facts.imposed_outage = self.failover.properties().imposed_outage;
        facts.lasting_changes = self.lasting_changes(options, run)?;

        // A request that the program also sends twice without a fault need not have been resent.
        if !self.control.pairs.is_empty() {
            let pairs = pairs_among(RequestLog::of(&run.plan).requests());
            facts.doubt_duplicates(|request| {
                pairs.contains(request) && self.control.pairs.contains(request)
            });
        }
        Ok(facts)
    }

    /// Judges a measured trial, and stores the first remark of each kind.
    pub(super) fn add_judgement(
        &self,
        result: &mut CombinationResult,
        options: &TestOptions,
        measured: &MeasuredTrial,
        habits: ProgramHabits,
    ) -> Result<(), Error> {
        let facts = self.facts(options, measured, habits)?;
        let mut judgement = judge(&facts, &TrialPolicy::test(options.limits));
        if self.failover == FailoverKind::NoFault {
            // The other reasons would blame a failover for what the redirects have caused.
            judgement.remarks.retain(|remark| {
                let redirects = [
                    ReasonKind::Check(CheckId::Bounce),
                    ReasonKind::RedirectedReads,
                ];
                redirects.contains(&remark.reason.kind())
            });
        }

        // One repeated run for each kind of failure shows whether the program is deterministic.
        if let Some(failure) = judgement.reasons(TrialResult::Failed).next() {
            let run = &measured.runs[failure.run()];
            let version = options.deployment.version;
            let case = RunSpec::new(Arc::clone(&run.plan), version, options.seed);
            let kind = (failure.kind().name(), failure.cause().to_owned());
            let repetitions = &self.control.repetitions;
            repetitions.get(kind, || case.reproduce(&run.report))?;
        }

        for remark in judgement.explained() {
            // A miss is a run that proved nothing. It is no finding, because another combination
            // may meet the program.
            if let TrialReason::Missed(miss) = &remark.reason {
                if !measured.has_fault_stopped_program(&facts) {
                    result.not_judged.get_or_insert_with(|| miss.to_string());
                }
            } else {
                self.add_remark(result, remark, options, measured, &facts)?;
            }
        }

        // The figures of a miss would pass for those of a harmless failover.
        let is_harmed = !result.failures.is_empty() || measured.figures.shows_harm();
        if is_harmed || result.not_judged.is_none() {
            result.figures = Some(facts.reported_figures());
            result.harm = Some(measured.runs[0].harm());
        }
        if result.not_judged.is_none() {
            result.moment = self.moment();
        }
        Ok(())
    }

    fn add_remark(
        &self,
        result: &mut CombinationResult,
        remark: &TrialRemark,
        options: &TestOptions,
        measured: &MeasuredTrial,
        facts: &TrialFacts,
    ) -> Result<(), Error> {
        let list = match remark.result {
            TrialResult::Failed => &mut result.failures,
            TrialResult::Inconclusive | TrialResult::NotTested => &mut result.doubts,
            TrialResult::Accepted | TrialResult::Harm | TrialResult::Ok => &mut result.harms,
        };

        let reason = &remark.reason;
        let subject = self.subject(remark).unwrap_or_default();
        let request_kind = self.request_kind(remark).unwrap_or_default();
        let keys = harmed_keys(remark, facts);
        let known = list.iter_mut().find(|known| {
            known.kind() == Some(reason.kind())
                && known.cause == reason.cause()
                && known.subject == subject
                && known.request_kind == request_kind
        });
        if let Some(known) = known {
            count_keys(&mut known.keys, keys);
            return Ok(());
        }

        // Only the first run was followed with a longer load.
        let followed_for = if reason.run() == 0 {
            measured.followed_for
        } else {
            None
        };

        let run = &measured.runs[reason.run()];
        if remark.result == TrialResult::Failed {
            let mut profile = self.control.profile.clone();
            profile.add_run(run);
            let combined = result.profile.get_or_insert_with(|| profile.clone());
            combined.include(&profile);
        }

        let remedies = if remark.result > TrialResult::Accepted {
            setup_instruction(run, reason).into_iter().collect()
        } else {
            Vec::new()
        };

        let trace = Some(SavedTrace::of(run, options));
        let mut finding = self.finding(remark, options, &run.plan.written, trace)?;
        // A client that is stuck without a command lacks the request that it no longer sends.
        if reason.kind() == ReasonKind::Check(CheckId::StuckClient)
            && reason.request().is_none()
            && let Some(request) = measured.stopped_work().next()
        {
            request.clone_into(&mut finding.request);
        }

        count_keys(&mut finding.keys, keys);
        if reason.kind() == ReasonKind::Limit(LimitKind::LostWrites) {
            finding.tolerated = options.limits.lost_writes.unwrap_or(0);
        }
        let has_no_end =
            facts.reported_figures().outage().needs_repair() || finding.is_endless_loop();

        list.push(TestFinding {
            is_endless: is_wait(reason.kind()) && has_no_end,
            remedies,
            subject,
            request_kind,
            diagnosis: Some(diagnose(run, reason, followed_for)),
            ..finding
        });
        Ok(())
    }
}
