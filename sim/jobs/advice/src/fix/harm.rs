//! The harm that a search is to reduce.

use rebound_engine::Duration;
use rebound_sim::harm_change::HarmChange;
use rebound_sim::results::{CheckId, Harm, Margin, RunHarm, RunReport};

use crate::rule::{HarmAmounts, removes_most};

/// A quantity that a change should lower.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub enum HarmMeasure {
    /// One of [`Harm::OF_CLIENTS`].
    Suffered(Harm),
    /// The findings of a check, in a run in which the clients suffered nothing.
    Findings(CheckId),
}

pub(super) fn count_findings(report: &RunReport, check: CheckId) -> u64 {
    let total = report.findings_total.get(check.name());
    total.copied().unwrap_or(0)
}

/// Returns the longest time for which one of the reported commands was bounced.
pub(super) fn longest_bounce(report: &RunReport) -> Duration {
    let lengths = report.findings.iter().filter_map(|finding| {
        let (first, last) = finding.chain.first().zip(finding.chain.last())?;
        Some(last.at_ns - first.at_ns)
    });
    Duration(lengths.max().unwrap_or(0))
}

/// The harm that one search is to reduce.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub struct TargetHarm {
    pub measure: HarmMeasure,
    /// The amount up to which a run is harmless.
    pub tolerated: u64,
}

impl TargetHarm {
    /// An outage of any length.
    pub const ANY_OUTAGE: TargetHarm = TargetHarm {
        tolerated: 0,
        ..TargetHarm::of(Harm::LongOutage)
    };

    /// Returns a harm of the clients, whether or not a check flags it.
    pub const fn of(kind: Harm) -> TargetHarm {
        let is_outage = matches!(kind, Harm::LongOutage);
        TargetHarm {
            measure: HarmMeasure::Suffered(kind),
            tolerated: if is_outage { RunHarm::LONG_OUTAGE.0 } else { 0 },
        }
    }

    /// Returns the harms of a run, the worst first. If the clients suffered none, its main finding
    /// stands for them.
    pub fn all_in(report: &RunReport, harm: &RunHarm) -> Vec<TargetHarm> {
        let mut all = Harm::OF_CLIENTS.map(TargetHarm::of).to_vec();
        all.retain(|target| target.figure(report, harm) > target.tolerated);

        if all.is_empty()
            && let Some(finding) = report.main_finding()
        {
            all.push(TargetHarm {
                measure: HarmMeasure::Findings(finding.check),
                tolerated: 0,
            });
        }
        all
    }

    /// Returns its kind, if it is a harm of the clients.
    pub fn kind(self) -> Option<Harm> {
        match self.measure {
            HarmMeasure::Suffered(kind) => Some(kind),
            HarmMeasure::Findings(_) => None,
        }
    }

    /// Returns the harms of clients that are worse than this one.
    pub(crate) fn worse_harms(self) -> Vec<Harm> {
        let all = Harm::OF_CLIENTS.into_iter();
        all.take_while(|kind| !self.is(*kind)).collect()
    }

    pub fn is(self, kind: Harm) -> bool {
        self.kind() == Some(kind)
    }

    /// Returns whether the findings of `check` report this harm itself.
    pub(crate) fn is_reported_by(self, check: CheckId) -> bool {
        self.measure == HarmMeasure::Findings(check) || self.is(check.description().harm)
    }

    /// Returns the figure of a run, even if that is tolerated. An outage without an end has no length.
    pub fn figure(self, report: &RunReport, harm: &RunHarm) -> u64 {
        match self.measure {
            HarmMeasure::Suffered(Harm::LongOutage) => HarmChange::figure(harm, Harm::LongOutage),
            HarmMeasure::Suffered(kind) => harm.amount(kind),
            HarmMeasure::Findings(check) => count_findings(report, check),
        }
    }

    /// Returns a figure, or zero if it is tolerated.
    pub fn beyond_tolerance(self, figure: u64) -> u64 {
        if figure > self.tolerated { figure } else { 0 }
    }

    /// Returns the amounts for the figures of one seed without and with a change.
    pub(crate) fn amounts(self, before: u64, after: u64) -> HarmAmounts {
        let noise = if self.is(Harm::LongOutage) {
            Margin::OUTAGE_NOISE.0
        } else {
            0
        };

        // An outage that only slips across the tolerated length has neither ended nor begun.
        let longer = before.max(after);
        let shorter = before.min(after);
        let is_timing = longer - shorter <= noise && !removes_most(longer, shorter);
        let after = if is_timing { before } else { after };

        HarmAmounts {
            before: self.beyond_tolerance(before),
            after: self.beyond_tolerance(after),
            noise,
        }
    }

    /// Returns whether the phases of an outage can explain it. A bounce and a loss have causes of
    /// their own.
    pub(crate) fn follows_outages(self) -> bool {
        !self.is(Harm::Bounces) && !self.is(Harm::LostData)
    }
}
