//! The limits that a user sets on the figures of a trial.

use rebound_engine::Duration;
use rebound_scenario::scenario::Plan;
use serde::Serialize;
use strum::{EnumString, IntoStaticStr, VariantArray};

use crate::facts::{HiddenOutage, TrialFacts};
use crate::figures::OutageLength;

/// The harm that fails a trial, whoever caused it.
#[derive(Copy, Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct HarmLimits {
    pub outage: Option<Duration>,
    pub failed_calls: Option<u64>,
    pub lost_writes: Option<u64>,
    /// It is left out if it is unset, so that scenarios and checkpoints keep their released form.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub errors: Option<u64>,
}

/// A figure that can have a limit.
#[derive(Copy, Clone, Debug, PartialEq, Eq, Hash, EnumString, IntoStaticStr, VariantArray)]
pub enum LimitKind {
    #[strum(serialize = "--max-outage")]
    Outage,
    #[strum(serialize = "--max-failed-calls")]
    FailedCalls,
    #[strum(serialize = "--max-lost-writes")]
    LostWrites,
    #[strum(serialize = "--max-errors")]
    Errors,
}

impl LimitKind {
    pub fn option(self) -> &'static str {
        self.into()
    }
}

/// A limit that a trial has not been shown to meet.
#[derive(Clone, Debug)]
pub struct UnmetLimit {
    pub kind: LimitKind,
    /// The value of its option.
    pub limit: String,
    pub evidence: LimitEvidence,
}

/// The fact that exceeds a limit, or leaves it open.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub enum LimitEvidence {
    LongOutage(OutageLength),
    HighCount(u64),
    /// The count of the run with this index, whose fault was longer.
    HighCountInLongerRun {
        run: usize,
        count: u64,
    },
    /// The outage was within the limit when it was last observed.
    OpenOutage(OutageLength),
    DialsOldPrimary,
    UnknownCount,
    /// Calls were still failing when the fault or the test ended.
    GrowingCount,
    ProbeLoss,
    /// The run ended before the roles had settled, with this many writes at risk.
    WritesAtRisk(u64),
}

impl UnmetLimit {
    fn new(kind: LimitKind, limit: impl ToString, evidence: LimitEvidence) -> UnmetLimit {
        UnmetLimit {
            kind,
            limit: limit.to_string(),
            evidence,
        }
    }

    /// Returns false if the limit may still hold.
    pub(crate) fn is_exceeded(&self) -> bool {
        use LimitEvidence::*;

        match self.evidence {
            LongOutage(_) | HighCount(_) | HighCountInLongerRun { .. } => true,
            OpenOutage(_) | DialsOldPrimary | UnknownCount | GrowingCount | ProbeLoss
            | WritesAtRisk(_) => false,
        }
    }
}

impl HarmLimits {
    /// Takes each missing limit from the test that saved `plan`.
    pub fn or_saved_in(self, plan: &Plan) -> HarmLimits {
        let run = plan.document.reproduces.as_ref();
        let saved = run.map(|run| run.limits).unwrap_or_default();
        HarmLimits {
            outage: self.outage.or(saved.outage),
            failed_calls: self.failed_calls.or(saved.failed_calls),
            lost_writes: self.lost_writes.or(saved.lost_writes),
            errors: self.errors.or(saved.errors),
        }
    }

    pub fn is_given(self) -> bool {
        self != HarmLimits::default()
    }

    /// Returns whether an outage of this length would exceed the limit.
    pub(crate) fn is_too_long(self, length: Duration) -> bool {
        self.outage.is_some_and(|limit| length > limit)
    }

    /// Returns the limits that the facts do not show to hold.
    pub(crate) fn unmet_by(self, facts: &TrialFacts) -> Vec<UnmetLimit> {
        let mut unmet = Vec::new();

        if let Some(limit) = self.outage
            && let Some(evidence) = check_outage(limit, facts)
        {
            unmet.push(UnmetLimit::new(LimitKind::Outage, limit, evidence));
        }

        if let Some(limit) = self.failed_calls
            && let Some(evidence) = check_failed_calls(limit, facts)
        {
            unmet.push(UnmetLimit::new(LimitKind::FailedCalls, limit, evidence));
        }

        if let Some(limit) = self.lost_writes
            && let Some(evidence) = check_lost_writes(limit, facts)
        {
            unmet.push(UnmetLimit::new(LimitKind::LostWrites, limit, evidence));
        }

        if let Some(limit) = self.errors
            && let Some(evidence) = check_errors(limit, facts)
        {
            unmet.push(UnmetLimit::new(LimitKind::Errors, limit, evidence));
        }

        unmet
    }
}

fn check_outage(limit: Duration, facts: &TrialFacts) -> Option<LimitEvidence> {
    let outage = facts.reported_figures().outage();
    let allowed_ns = limit.0.saturating_add(facts.imposed_outage.0);

    // An outage that lasts as long as its fault has no length, and a real fault outlasts any limit.
    if outage.known_ns().is_none_or(|nanos| nanos > allowed_ns) {
        Some(LimitEvidence::LongOutage(outage))
    } else if facts.may_hide(HiddenOutage::DialsOldPrimary) {
        Some(LimitEvidence::DialsOldPrimary)
    } else if !outage.ends() && !facts.has_passed_before_recovery() {
        Some(LimitEvidence::OpenOutage(outage))
    } else {
        None
    }
}

fn check_failed_calls(limit: u64, facts: &TrialFacts) -> Option<LimitEvidence> {
    let Some(count) = facts.figures.failed_calls else {
        return Some(LimitEvidence::UnknownCount);
    };
    if count > limit {
        return Some(LimitEvidence::HighCount(count));
    }

    // The count is final only if the outage ended by itself, or if no call fails in it.
    let outage = facts.figures.outage();
    let grows_with_fault = outage.needs_repair() && count > 0;
    let is_cut_short = facts.may_end_early() && !outage.ends();
    (grows_with_fault || is_cut_short).then_some(LimitEvidence::GrowingCount)
}

/// Only harmful errors count, because even a correct program reports the outage of a crash.
fn check_errors(limit: u64, facts: &TrialFacts) -> Option<LimitEvidence> {
    let Some(output) = &facts.output else {
        return Some(LimitEvidence::UnknownCount);
    };

    let count = output.harmful_count();
    if count > limit {
        return Some(LimitEvidence::HighCount(count));
    }
    output.is_partial.then_some(LimitEvidence::UnknownCount)
}

fn check_lost_writes(limit: u64, facts: &TrialFacts) -> Option<LimitEvidence> {
    let harm = &facts.figures.harm;
    let excess = |lost: Option<u64>| lost.filter(|count| *count > limit);
    if let Some(count) = excess(harm.lost_writes) {
        return Some(LimitEvidence::HighCount(count));
    }

    // The figures omit counts that grow with the fault's length, but a limit applies to every run.
    for (run, longer) in facts.runs.iter().enumerate().skip(1) {
        if let Some(count) = excess(longer.lost_writes) {
            return Some(LimitEvidence::HighCountInLongerRun { run, count });
        }
    }

    let Some(lost) = harm.lost_writes else {
        return Some(LimitEvidence::UnknownCount);
    };
    // A run that has not settled has no final count.
    if lost + harm.writes_at_risk > limit {
        return Some(LimitEvidence::WritesAtRisk(harm.writes_at_risk));
    }

    // A probe's writes do not count, but they refute the claim that none can be lost.
    (limit == 0 && facts.figures.probe_lost_writes).then_some(LimitEvidence::ProbeLoss)
}
