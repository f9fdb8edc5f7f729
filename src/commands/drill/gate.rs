//! The exit code of the drills, and the sentences that say what does and does not decide it.

use itertools::{Itertools, chain};
use rebound_batch::baseline::FindingBaselineStatus::{self, New, Ongoing, Regressed};
use rebound_batch::row_changes::has_status;
use rebound_drill::baseline::ReportedDefect;
use rebound_drill::outcome::{self, DrillOutcome};
use rebound_drill::risk::{DrillRisk, RiskKind};
use rebound_sim::results::{Harm, Verdict};
use rebound_trial::growth::HarmChangeStatus;
use rebound_trial::judge::TrialResult;

use super::InitReport;
use crate::arguments::baseline_recipe::BaselineRecipe;
use crate::render::text::baseline::describe_harm_change;

pub(super) fn has_regressed(row: &DrillOutcome) -> bool {
    has_status(&row.harm_changes, HarmChangeStatus::Regressed)
}

/// Returns the verdict of one row, whether or not its failures are known.
pub(super) fn row_verdict(row: &DrillOutcome) -> Option<Verdict> {
    let own = row.result()?.verdict();
    if has_regressed(row) {
        Some(Verdict::Flagged)
    } else if own == Verdict::Clean && is_undecided(row) {
        Some(Verdict::Inconclusive)
    } else {
        Some(own)
    }
}

/// Returns whether a row keeps the exit code from being 0, even if its failures are known.
fn is_undecided(row: &DrillOutcome) -> bool {
    let lacks_answer = match row.result().map(TrialResult::verdict) {
        Some(Verdict::Flagged) => row.is_open(),
        Some(Verdict::Inconclusive) => true,
        Some(Verdict::Clean) | None => false,
    };
    lacks_answer || has_status(&row.harm_changes, HarmChangeStatus::Unconfirmed)
}

impl InitReport {
    /// Returns the verdict that gives the exit code.
    pub(super) fn verdict(&self) -> Verdict {
        if self.standing_failure().is_some() {
            return Verdict::Flagged;
        }

        let own = outcome::verdict(&self.drills);
        if !self.since.is_given() {
            return own;
        }

        let changes = self.drills.iter().flat_map(|row| &row.changes);
        let statuses = chain!(
            changes.map(|change| change.status),
            self.new_defects().map(|_| Regressed)
        );
        let is_flagged = own == Verdict::Flagged || self.has_regression();
        if is_flagged && self.since.fails(statuses) {
            Verdict::Flagged
        } else if own == Verdict::Inconclusive || self.drills.iter().any(is_undecided) {
            // A known failure does not excuse a drill without an answer.
            Verdict::Inconclusive
        } else {
            Verdict::Clean
        }
    }

    /// Returns the risk of a harm without any fault, if that fails the command.
    ///
    /// No limit tolerates it, and a client that retries can hide it from every row. Like any failure,
    /// it passes if a baseline knows it, or if the user has accepted the rows that show it.
    pub(super) fn standing_failure(&self) -> Option<&DrillRisk> {
        let risk = self.risks.iter().find(|risk| risk.is_without_fault)?;

        let results = self.rows_of(risk).map(DrillOutcome::result).dedup();
        let is_accepted = results.eq([Some(TrialResult::Accepted)]);
        let status = if self.worked_without_fault {
            Regressed
        } else {
            Ongoing
        };
        let is_known = self.since.is_given() && !self.since.fails([status]);

        (!is_accepted && !is_known).then_some(risk)
    }

    /// Returns the defects of the files that the baseline lacks.
    pub(super) fn new_defects(&self) -> impl Iterator<Item = &ReportedDefect> {
        let defects = self.defects.iter().flatten();
        defects.filter(|defect| defect.status == Some(Regressed))
    }

    fn has_regression(&self) -> bool {
        self.drills.iter().any(has_regressed) || self.new_defects().next().is_some()
    }

    /// Describes the changes in harm that have one of these statuses.
    fn harm_changes(&self, statuses: [HarmChangeStatus; 2]) -> impl Iterator<Item = String> {
        self.drills.iter().flat_map(move |row| {
            let changes = row.harm_changes.iter();
            changes
                .filter(move |change| statuses.contains(&change.status))
                .map(|change| describe_harm_change(&row.drill, change))
        })
    }

    /// Says what has become worse since the baseline.
    pub(super) fn regressions(&self) -> Vec<String> {
        let mut lines = Vec::new();
        for row in &self.drills {
            let new = row.changes.iter().filter(|change| change.status == New);
            let checks = new.map(|change| &change.check).join(", ");
            if !checks.is_empty() {
                lines.push(format!("{} has a new failure: {checks}.", row.drill));
            }
        }

        lines.extend(
            self.harm_changes([HarmChangeStatus::Regressed, HarmChangeStatus::Unconfirmed]),
        );
        let defects = self.new_defects().unique_by(|defect| defect.kind);
        lines.extend(defects.map(|defect| format!("The files have regressed. {}", defect.text)));
        lines
    }

    /// Describes the changes since the baseline that do not affect the exit code.
    pub(super) fn harmless_changes(&self) -> impl Iterator<Item = String> {
        self.harm_changes([HarmChangeStatus::Chance, HarmChangeStatus::Improved])
    }

    /// Returns whether a row fails the command because of a harm that `is_relevant`.
    fn fails_for(&self, row: &DrillOutcome, is_relevant: impl Fn(Harm) -> bool) -> bool {
        let harms = || {
            Harm::OF_CLIENTS
                .into_iter()
                .filter(|harm| is_relevant(*harm))
        };
        let status_of = |name: &str| -> Option<FindingBaselineStatus> {
            let change = row.changes.iter().find(|change| change.check == name)?;
            Some(change.status)
        };

        let has_failure = row.reasons(TrialResult::Failed).any(|failure| {
            harms().any(|harm| failure.is_measured_by(harm))
                && self.since.fails(status_of(failure.name()))
        });
        let has_growth = row.changes.iter().any(|change| {
            change.status < Ongoing && harms().any(|harm| change.is_measured_by(harm))
        });
        has_failure || (has_growth && self.since.fails([Regressed]))
    }

    fn rows_of<'a>(&'a self, risk: &'a DrillRisk) -> impl Iterator<Item = &'a DrillOutcome> {
        self.drills
            .iter()
            .filter(|row| risk.is_shown_in(&row.drill))
    }

    /// Returns whether a risk makes the exit code 1.
    fn is_failure(&self, risk: &DrillRisk) -> bool {
        let is_relevant = |harm| match risk.kind {
            RiskKind::OldDataLost | RiskKind::RecentWritesLost => harm == Harm::LostData,
            RiskKind::NoRecovery | RiskKind::LongOutage => harm != Harm::LostData,
            // These have no figure of their own, and can be behind any harm.
            RiskKind::Misconfigured | RiskKind::NoFailover | RiskKind::RepeatedFailovers => true,
        };
        let is_new_defect = self
            .new_defects()
            .any(|defect| Some(defect.kind) == risk.defect);

        self.rows_of(risk)
            .any(|row| self.fails_for(row, is_relevant))
            || (risk.is_without_fault && self.standing_failure().is_some())
            || (is_new_defect && self.since.fails([Regressed]))
    }

    /// Names the risks that leave the exit code as it would be without them.
    pub(super) fn passing_risks_note(&self) -> Option<String> {
        // A mistake that keeps the drills from running is the reason for exit code 3.
        let has_unrun_drill = self
            .drills
            .iter()
            .any(|row| row.figures.is_none() && row.is_open());
        let passes = |risk: &DrillRisk| {
            let may_block = self.rows_of(risk).next().is_none() && has_unrun_drill;
            !may_block && !self.is_failure(risk) && !self.rows_of(risk).any(is_undecided)
        };
        let numbers = (1..).zip(&self.risks).filter(|(_, risk)| passes(risk));
        let numbers: Vec<usize> = numbers.map(|(number, _)| number).collect();

        Some(match numbers.split_last()? {
            (only, []) => format!("Risk {only} does not change the exit code."),
            (last, others) => format!(
                "Risks {} and {last} do not change the exit code.",
                others.iter().join(", ")
            ),
        })
    }

    /// Returns the commands of a baseline, if nothing better remains for the failures.
    pub(super) fn baseline_recipe(&self) -> Option<BaselineRecipe> {
        // A baseline must not be the answer to a regression, or to a loss of old data.
        let loses_old_data = self
            .risks
            .iter()
            .any(|risk| risk.kind == RiskKind::OldDataLost);
        if self.has_regression() || loses_old_data {
            return None;
        }

        let mut failures = self
            .risks
            .iter()
            .filter(|risk| self.is_failure(risk))
            .peekable();
        let is_past_help = failures.peek().is_some() && failures.all(|risk| risk.lacks_fix);
        is_past_help.then(|| BaselineRecipe::new(&self.since, "drill-baseline.json", &[]))
    }
}
