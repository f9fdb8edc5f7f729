//! The rules that turn the measurement of a trial into its result.

mod evidence;

use rebound_diagnosis::words::short_span;
use rebound_engine::{Duration, Time};
use rebound_scenario::results::{CheckId, Finding, StepOutcome, Verdict};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::figures::OutageLength;
use crate::limits::{HarmLimits, UnmetLimit};
use crate::measure::MeasuredTrial;
use crate::observation::last_contact;
use crate::prolong::PROLONGATION;
use crate::rhythm::RequestSilence;
use TrialResult::{Failed, Harm, Inconclusive, NotTested};

/// The name of the remark that no replica took over.
pub const NO_FAILOVER: &str = "no-failover";
/// The name of the remark that the failover did not meet the clients. Another placement may.
pub const MISSED: &str = "missed";
/// The name of the remark that a program, or a part of its work, stopped without an error.
pub const STOPPED_EARLY: &str = "stopped-early";
/// The name of the remark that a program resumed a part of its work only after a long pause.
pub const PAUSED: &str = "paused";
/// The name of the remark about harm that only the figures show.
pub const OUTAGE: &str = "outage";

/// The result of a trial. A later one takes precedence.
#[derive(
    Copy, Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema,
)]
#[serde(rename_all = "kebab-case")]
pub enum TrialResult {
    /// The clients recovered soon after the servers. Nothing was lost or repeated.
    Ok,
    /// The clients were harmed, within any limits and through no fault of their own.
    Harm,
    /// The trial failed, but the user has accepted each of its failures.
    Accepted,
    /// The failover did not happen, or did not meet the clients.
    NotTested,
    /// The run does not show whether a client is at fault, or whether a limit was met.
    Inconclusive,
    /// A client is at fault, or a limit was exceeded.
    Failed,
}

impl TrialResult {
    /// Returns the verdict that gives the exit code.
    pub fn verdict(self) -> Verdict {
        match self {
            TrialResult::Ok | Harm | TrialResult::Accepted => Verdict::Clean,
            NotTested | Inconclusive => Verdict::Inconclusive,
            Failed => Verdict::Flagged,
        }
    }

    pub fn word(self) -> &'static str {
        match self {
            TrialResult::Ok => "ok",
            Harm => "harm",
            TrialResult::Accepted => "accepted",
            NotTested => "not tested",
            Inconclusive => "inconclusive",
            Failed => "FAILED",
        }
    }
}

/// A reason why a trial is not "ok".
#[derive(Clone, Debug)]
pub struct TrialRemark {
    pub result: TrialResult,
    /// The name of a check or of a rule below, or the option of a limit.
    pub check: &'static str,
    /// The finding of that check. The rules of trials have none.
    pub finding: Option<Finding>,
    /// Sentences, or for [`MISSED`] a clause that follows "because".
    pub why: String,
    /// The harm in a few words, unless the figures state it.
    pub summary: Option<String>,
    /// The affected request of a program.
    pub request: Option<String>,
    /// The index of the run that shows it.
    pub run: usize,
}

impl TrialRemark {
    pub fn cause(&self) -> &str {
        self.finding.as_ref().map_or("", |it| &it.cause)
    }

    pub fn new(result: TrialResult, check: &'static str, why: impl Into<String>) -> TrialRemark {
        TrialRemark {
            result,
            check,
            finding: None,
            why: why.into(),
            summary: None,
            request: None,
            run: 0,
        }
    }
}

/// The standard by which a trial is judged.
#[derive(Copy, Clone, Debug, Default)]
pub struct TrialCriteria {
    pub limits: HarmLimits,
    /// True if a client's fault counts only as harm, so that the limits alone can fail the trial.
    pub tolerates_clients: bool,
    /// True if the failover meets a request that the program sends only while it starts.
    pub is_at_start: bool,
    /// A time until which the program worked without faults, unless it is a short job or a test suite.
    pub works_until: Option<Time>,
    /// The time for which it ordinarily sends nothing.
    pub think_time: Duration,
}

impl MeasuredTrial {
    /// Returns every reason why the trial is not "ok". The worst of their results is the trial's.
    pub fn judge(&self, criteria: TrialCriteria) -> Vec<TrialRemark> {
        let first = &self.runs[0];
        let left_at = first.plan.visit.as_ref().map(|_| last_contact(&first.plan));
        let has_succeeded =
            first.report.stopped.is_none() && first.finding(CheckId::ProgramFailed).is_none();
        // A test suite that has met the fault and passed need not stay for the recovery.
        let has_passed = has_succeeded
            && criteria.works_until.is_none()
            && self.figures.outage_ns > 0
            && left_at.is_some_and(|at| at < first.plan.limits.heal_at);
        let missed = first.why_missed().filter(|_| !has_passed);
        let mut remarks = Vec::new();
        for (index, run) in self.runs.iter().enumerate() {
            let findings = run.report.worst_first().into_iter();
            let mut own = Vec::from_iter(
                findings.filter_map(|it| run.judge_finding(it, missed.is_some(), has_passed)),
            );
            // A stuck client has a finding of its own, which says what it was waiting for.
            if !own
                .iter()
                .any(|it| (it.result, it.check) == (Failed, CheckId::StuckClient.name()))
            {
                own.splice(
                    ..0,
                    run.slow_recovery(self.figures.outage(), criteria.think_time),
                );
            }
            remarks.extend(own.into_iter().map(|it| TrialRemark { run: index, ..it }));
        }
        if self.figures.outage().ends_with_fault() {
            // The wait explains the errors and losses that follow it.
            remarks.sort_by_key(|it| it.check != CheckId::StuckClient.name());
        }
        for remark in remarks.iter_mut().filter(|_| criteria.tolerates_clients) {
            if CheckId::named(remark.check)
                .is_some_and(|it| !it.is_inconclusive() && it != CheckId::ServerCrash)
            {
                remark.result = Harm;
            }
        }
        self.excuse_exit(&mut remarks, criteria);
        // Only a program that is stuck or dead has a reason for missing requests and figures. No
        // other failure may hide those, because the user can accept it.
        let fails = |check: CheckId| {
            remarks
                .iter()
                .any(|it| (it.result, it.check) == (Failed, check.name()))
        };
        let has_exited = first.fails_during_load() || !self.figures.recovered;
        let mut is_stuck_or_dead = fails(CheckId::StuckClient) && !self.figures.recovered
            || fails(CheckId::ProgramFailed) && has_exited;
        let has_stayed =
            !is_stuck_or_dead && first.report.stopped.is_none() && !first.fails_during_load();
        // A service that stops without an error has no failed request to show for it.
        if let Some(at) = left_at
            .filter(|at| has_stayed && !criteria.is_at_start && Some(*at) < criteria.works_until)
        {
            let why = format!(
                "The program neither had a connection nor tried for one after {at}, and did not \
                 fail then. Without a fault, it goes on working."
            );
            remarks.push(TrialRemark::new(Failed, STOPPED_EARLY, why));
            is_stuck_or_dead = true;
        } else if has_stayed && self.figures.recovered {
            let silences = self.silences.iter();
            remarks.extend(silences.map(|(request, it)| judge_silence(request, *it, criteria)));
        }
        remarks.extend(missed.map(|why| TrialRemark::new(NotTested, MISSED, why)));
        let is_tested = remarks.iter().all(|it| it.result != NotTested);
        for unmet in self
            .unmet_limits(criteria.limits)
            .into_iter()
            .filter(|it| it.is_exceeded || is_tested || is_stuck_or_dead)
        {
            let result = if unmet.is_exceeded {
                Failed
            } else {
                Inconclusive
            };
            remarks.push(TrialRemark {
                run: unmet.run,
                ..TrialRemark::new(result, unmet.option, unmet.why)
            });
        }
        if is_tested {
            remarks.extend(self.missing_failover(has_passed));
            if !is_stuck_or_dead && remarks.iter().all(|it| it.result != NotTested) {
                remarks.extend(self.unknown_figure(has_passed, criteria));
            }
        }
        // Harm needs a run that shows it, even if no check has a finding for it.
        if !self.figures.harms().is_empty() && remarks.iter().all(|it| it.result != Harm) {
            remarks.push(TrialRemark::new(Harm, OUTAGE, first.describe_outage()));
        }
        remarks
    }

    /// Returns whether the failover was cut short only because the fault stopped the program. Any
    /// other miss must outlive a failure, because the user can accept that failure.
    pub fn has_fault_stopped_program(&self, remarks: &[TrialRemark]) -> bool {
        let first = &self.runs[0];
        let fails = |check: &str| {
            remarks
                .iter()
                .any(|it| it.result == Failed && it.check == check)
        };
        let has_met_fault = self.figures.outage_ns > 0 || first.exits_during_outage();
        let is_stuck_or_dead =
            fails(CheckId::StuckClient.name()) || fails(CheckId::ProgramFailed.name());
        let mut steps = first.report.steps.iter();
        (fails(STOPPED_EARLY) || has_met_fault && is_stuck_or_dead)
            && !steps.any(|it| it.failed() && it.outcome == StepOutcome::Rejected)
    }

    /// Returns the limits that the trial has not been shown to meet.
    pub fn unmet_limits(&self, limits: HarmLimits) -> Vec<UnmetLimit> {
        let mut unmet = limits.unmet_by(&self.figures);
        unmet.extend(self.excess_loss_in_longer_run(limits));
        unmet
    }

    /// The figures omit counts that grow with the fault's length, but a limit applies to every run.
    fn excess_loss_in_longer_run(&self, limits: HarmLimits) -> Option<UnmetLimit> {
        let limit = limits
            .lost_writes
            .filter(|limit| self.figures.lost_writes <= Some(*limit))?;
        let mut longer_runs = self.runs.iter().enumerate().skip(1);
        let (run, lost) = longer_runs.find_map(|(index, run)| {
            Some((index, run.figures().lost_writes.filter(|it| *it > limit)?))
        })?;
        let why = format!(
            "A fault that lasted {PROLONGATION} longer raised the number of lost writes to {lost}, and the limit is {limit}."
        );
        Some(UnmetLimit {
            option: "--max-lost-writes",
            limit: limit.to_string(),
            is_exceeded: true,
            why,
            run,
        })
    }

    /// Turns a program's failure into harm if even a correct program could have failed.
    fn excuse_exit(&self, remarks: &mut Vec<TrialRemark>, criteria: TrialCriteria) {
        let failures = remarks.iter_mut().filter(|it| it.result == Failed);
        let (exits, others): (Vec<_>, Vec<_>) =
            failures.partition(|it| it.check == CheckId::ProgramFailed.name());
        // A client with another fault may have caused the loss, or failed for that other reason.
        if !others.is_empty() {
            return;
        }
        let mut untested = None;
        for exit in exits {
            let run = &self.runs[exit.run];
            if run.lost_writes_before_exit() {
                exit.why
                    .insert_str(0, "The servers lost writes of the program first. ");
            } else if criteria.is_at_start {
                // A supervisor restarts a program that cannot start.
                untested = Some("the program failed after a fault during its start");
            } else if !run.has_no_primary() {
                continue;
            }
            exit.result = Harm;
        }
        remarks.extend(untested.map(|why| TrialRemark::new(NotTested, MISSED, why)));
    }

    /// Clients that never had to find a new primary have not shown that they can.
    fn missing_failover(&self, has_passed: bool) -> Option<TrialRemark> {
        let is_unmoved =
            self.intent.moves_primary && self.runs.iter().all(|run| run.promoted_at.is_none());
        let why = if has_passed
            && (is_unmoved || self.intent.moves_primary && !self.figures.recovered)
        {
            let why = "the program ended before the failover did: keep it busy for REBOUND_SECONDS";
            return Some(TrialRemark::new(NotTested, MISSED, why));
        } else if is_unmoved {
            "No replica was promoted, so no client was tested through a failover."
        } else if self.runs[0].has_no_primary() {
            "The servers did not recover, so no client could."
        } else if self.intent.is_custom && self.runs[0].is_undisturbed() {
            let why =
                "the timeline disturbed nothing: add a fault, or select others with --failover";
            return Some(TrialRemark::new(NotTested, MISSED, why));
        } else {
            return None;
        };
        let remedy = "Check the quorum, and that a replica may be promoted.";
        Some(TrialRemark::new(
            NotTested,
            NO_FAILOVER,
            format!("{why} {remedy}"),
        ))
    }

    /// "ok" claims that the clients recovered and lost nothing, so both must have been observed.
    fn unknown_figure(&self, has_passed: bool, criteria: TrialCriteria) -> Option<TrialRemark> {
        let (run, outage) = (&self.runs[0], self.figures.outage());
        let doubt = |why| {
            Some(TrialRemark::new(
                Inconclusive,
                CheckId::NotJudged.name(),
                why,
            ))
        };
        if matches!(outage, OutageLength::AtLeastNs(_)) && !has_passed {
            doubt(
                "No run shows how long the outage lasts. Keep the clients busy until the load ends, in a scenario of well under an hour.",
            )
        } else if !has_passed && run.is_subscribed_at_dead_host() {
            doubt(
                "The program last subscribed at a host that is down, and no missed message shows whether it still waits there. Publish in the test, and give the subscriber a health check.",
            )
        } else if !criteria.tolerates_clients && run.may_recover_slowly(criteria.think_time) {
            doubt("A long part of the outage is unexplained, so the client may be at fault.")
        } else if run.ends_with_two_primaries() {
            doubt(
                "Two primaries are left at the end, so acknowledged writes may still be lost. Raise phases.load_until, or demote one.",
            )
        } else if self.figures.lost_writes.is_none()
            && !run.report.checks_off.contains(&CheckId::LostWrite)
        {
            doubt("Lost writes were not judged. `rebound run` on the scenario says why.")
        } else if let off @ [first, ..] = &run.report.checks_off[..] {
            let names = Vec::from_iter(off.iter().map(|it| it.name())).join(", ");
            // The user has accepted their findings, which is not the same as having none.
            Some(TrialRemark {
                summary: Some(format!("not checked for {names}")),
                ..TrialRemark::new(Harm, first.name(), "The scenario turns this check off.")
            })
        } else {
            None
        }
    }
}

/// Work that never resumes is a fault. A long pause may be a back-off, in which nobody was waiting.
fn judge_silence(request: &str, silence: RequestSilence, criteria: TrialCriteria) -> TrialRemark {
    let (result, check, harm) = match silence {
        // A supervisor restarts a program that cannot start.
        RequestSilence::Stopped(at) => (
            if criteria.is_at_start { Harm } else { Failed },
            STOPPED_EARLY,
            format!("sends no {request} after {}", short_span(at.0)),
        ),
        RequestSilence::Paused(time) => {
            let may_exceed = criteria.limits.outage.is_some_and(|limit| time > limit);
            (
                if may_exceed { Inconclusive } else { Harm },
                PAUSED,
                format!("sends no {request} for {}", short_span(time.0)),
            )
        }
    };
    let why = format!("The program {harm}. Without the fault, it keeps sending that request.");
    TrialRemark {
        summary: Some(harm),
        request: Some(request.to_owned()),
        ..TrialRemark::new(result, check, why)
    }
}

#[cfg(test)]
mod tests;
