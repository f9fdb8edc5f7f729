//! `--accept`: the failures of drills that a user knows, and cannot or will not remove.

use std::fmt;
use std::str::FromStr;

use rebound_sim::scenario::no_such;
use rebound_trial::catalogue::{FailoverKind, TrialCommand};
use rebound_trial::judge::TrialResult;
use rebound_trial::limits::{HarmLimits, LimitKind};
use strum::{IntoStaticStr, VariantArray};

use crate::outcome::DrillOutcome;

/// A reason why a drill fails.
#[derive(Copy, Clone, Debug, PartialEq, Eq, IntoStaticStr, VariantArray)]
#[strum(serialize_all = "kebab-case")]
enum DrillFailure {
    /// It loses writes from around its fault.
    LostWrite,
    /// It loses older writes too. Nobody who accepts the last seconds has accepted that.
    OldDataLost,
    NoRecovery,
    MaxOutage,
    MaxLostWrites,
}

/// A value of `--accept`: `DRILL` or `DRILL:FAILURE`.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub struct AcceptedDrillFailure {
    pub drill: FailoverKind,
    failure: Option<DrillFailure>,
}

impl AcceptedDrillFailure {
    /// Returns whether a report may suggest it. A loss of old data is too grave for that.
    pub fn may_be_suggested(self) -> bool {
        self.failure != Some(DrillFailure::OldDataLost)
    }
}

impl FromStr for AcceptedDrillFailure {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let (drill, failure) = match text.split_once(':') {
            Some((drill, failure)) => (drill, Some(failure)),
            None => (text, None),
        };

        Ok(AcceptedDrillFailure {
            drill: drill_named(drill.trim())?,
            failure: failure.map(|name| failure_named(name.trim())).transpose()?,
        })
    }
}

fn drill_named(name: &str) -> Result<FailoverKind, String> {
    let drills = || FailoverKind::all_of(TrialCommand::Drill);
    let found = drills().find(|drill| drill.is_called(name, TrialCommand::Drill));
    found.ok_or_else(|| {
        let names: Vec<&str> = drills().map(FailoverKind::name).collect();
        no_such("drill", "drills", name, &names)
    })
}

/// A limit may keep the dashes of its option.
fn failure_named(name: &str) -> Result<DrillFailure, String> {
    let names: Vec<&str> = DrillFailure::VARIANTS.iter().map(Into::into).collect();
    match names
        .iter()
        .position(|own| *own == name.trim_start_matches('-'))
    {
        Some(index) => Ok(DrillFailure::VARIANTS[index]),
        None => Err(no_such("failure of a drill", "failures", name, &names)),
    }
}

impl fmt::Display for AcceptedDrillFailure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.drill.name())?;
        if let Some(failure) = self.failure {
            write!(f, ":{}", <&str>::from(failure))?;
        }
        Ok(())
    }
}

impl DrillOutcome {
    /// Returns the narrowest values of `--accept` that together cover a failed row.
    pub fn failures(&self, limits: HarmLimits) -> Vec<AcceptedDrillFailure> {
        if self.result != Some(TrialResult::Failed) {
            return Vec::new();
        }
        let Some(figures) = &self.figures else {
            return Vec::new();
        };

        // A limit replaces the default rule.
        let harm = figures.harm;
        let is_default = !limits.is_given();
        let loses_old_data = harm.measured.loses_old_data;
        let candidates = [
            (
                DrillFailure::LostWrite,
                is_default && harm.loses_writes() && !loses_old_data,
            ),
            (DrillFailure::OldDataLost, is_default && loses_old_data),
            (
                DrillFailure::NoRecovery,
                is_default && harm.outage().needs_repair(),
            ),
            (DrillFailure::MaxOutage, figures.exceeds(LimitKind::Outage)),
            (
                DrillFailure::MaxLostWrites,
                figures.exceeds(LimitKind::LostWrites),
            ),
        ];

        let found = candidates.into_iter().filter(|(_, applies)| *applies);
        found
            .map(|(failure, _)| AcceptedDrillFailure {
                drill: self.failover,
                failure: Some(failure),
            })
            .collect()
    }

    /// Passes a failed row if `values` cover each of its failures. A row without a firm answer may
    /// hide another failure, so it becomes inconclusive instead.
    pub fn accept(&mut self, values: &[AcceptedDrillFailure], limits: HarmLimits) {
        let is_covered = |failure: &AcceptedDrillFailure| {
            let covers_row = |value: &AcceptedDrillFailure| {
                value.drill == failure.drill && value.failure.is_none()
            };
            values.contains(failure) || values.iter().any(covers_row)
        };
        let failures = self.failures(limits);
        if failures.is_empty() || !failures.iter().all(is_covered) {
            return;
        }

        let result = if self.is_open() {
            TrialResult::Inconclusive
        } else {
            TrialResult::Accepted
        };
        self.result = Some(result);
        self.summary = self
            .summary
            .replacen(TrialResult::Failed.word(), result.word(), 1);
        self.short_summary = result.word().to_owned();
    }
}
