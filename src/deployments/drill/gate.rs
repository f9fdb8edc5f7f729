//! The exit code of the drills, and the sentences that say what decides it.

use itertools::{Itertools, chain};
use rebound_batch::baseline::FindingBaselineStatus::{New, Ongoing, Regressed};
use rebound_batch::row_changes::has_status;
use rebound_cli::arguments::baseline_recipe::offer_baseline;
use rebound_cli::render::text::baseline::describe_harm_change;
use rebound_drill::acceptance::Acceptance;
use rebound_drill::baseline::ReportedDefect;
use rebound_drill::outcome::DrillOutcome;
use rebound_drill::own_start::FileStartResult;
use rebound_drill::risk::{DrillRisk, RiskKind};
use rebound_import::defect::DefectKind::{self, NoVolume, NothingSaved};
use rebound_sim::results::{Harm, Verdict};
use rebound_trial::growth::HarmChangeStatus;
use rebound_trial::judge::{Objection, ReasonKind, Tolerance, TrialResult, verdict};

use super::InitReport;

pub(super) fn has_regressed(row: &DrillOutcome) -> bool {
    has_status(&row.harm_changes, HarmChangeStatus::Regressed)
}

/// Returns the verdict of one row, without the failures that a baseline has.
pub(super) fn row_verdict(row: &DrillOutcome) -> Option<Verdict> {
    row.result()?;
    Some(verdict(objections_to(row, |_| true), Tolerance::Known))
}

/// Returns the doubts about a row, and the objections to each of its harms that `is_relevant`.
fn objections_to(
    row: &DrillOutcome,
    is_relevant: impl Fn(Harm) -> bool + Copy,
) -> impl Iterator<Item = Objection> {
    let failures = row.reasons(TrialResult::Failed).filter(move |failure| {
        // A failure without a figure of its own can be behind any harm.
        let harms = Harm::OF_CLIENTS.into_iter();
        let mut own = harms
            .filter(|harm| failure.is_measured_by(*harm))
            .peekable();
        own.peek().is_none() || own.any(is_relevant)
    });
    let growths = row
        .harm_changes
        .iter()
        .filter(move |growth| is_relevant(growth.change.harm));

    let lacks_answer = match row.result().map(TrialResult::verdict) {
        Some(Verdict::Flagged) => row.is_open(),
        Some(Verdict::Inconclusive) => true,
        Some(Verdict::Clean) | None => false,
    };
    chain!(
        failures.map(|failure| objection_to_failure(row, failure)),
        growths.filter_map(|growth| Objection::of_change(growth.status)),
        (lacks_answer || row.lacks_baseline).then_some(Objection::Doubt)
    )
}

fn objection_to_failure(row: &DrillOutcome, failure: ReasonKind) -> Objection {
    if failure == ReasonKind::OldDataLost {
        return Objection::OldDataLoss;
    }

    let change = row
        .changes
        .iter()
        .find(|change| change.check == failure.name());
    let is_known = match change {
        Some(change) => change.status == Ongoing,
        // A failure that chance explains has no label, but its growth has.
        None => has_status(&row.harm_changes, HarmChangeStatus::Chance),
    };
    Objection::of_failure(is_known)
}

/// Any other defect than these is left to the drills, which measure its harm.
pub(super) fn objection_to(defect: &ReportedDefect) -> Option<Objection> {
    if defect.is_accepted {
        None
    } else if defect.loses_old_data {
        Some(Objection::OldDataLoss)
    } else if defect.prevents_failover {
        Some(Objection::of_failure(defect.status == Some(Ongoing)))
    } else {
        (defect.status == Some(Regressed)).then_some(Objection::NewFailure)
    }
}

impl InitReport {
    /// Returns the verdict that gives the exit code.
    pub(super) fn verdict(&self) -> Verdict {
        // If no drill fits, nothing was tested.
        let is_untested = self.drills.iter().map(DrillOutcome::result).max() == Some(None);
        let objections = chain!(
            self.drills
                .iter()
                .flat_map(|row| objections_to(row, |_| true)),
            self.all_defects().filter_map(objection_to),
            self.standing_failure().map(|_| self.standing_objection()),
            (is_untested || self.has_doubtful_start()).then_some(Objection::Doubt)
        );
        verdict(objections, self.since.tolerance())
    }

    fn has_doubtful_start(&self) -> bool {
        let mut starts = self.start.iter();
        starts.any(|start| start.result == FileStartResult::Inconclusive)
    }

    pub(super) fn fails(&self, objection: Objection) -> bool {
        objection.fails(self.since.tolerance())
    }

    fn standing_objection(&self) -> Objection {
        Objection::of_failure(self.since.has_earlier_reports() && !self.worked_without_fault)
    }

    /// Returns the risk of a harm without any fault or of a certain mistake, if that fails the command.
    ///
    /// No limit tolerates it, and a client that retries can hide it from every row. Like any failure,
    /// it passes if a baseline knows it, or if the user has accepted the rows that show it.
    pub(super) fn standing_failure(&self) -> Option<&DrillRisk> {
        let risk = self.risks.iter().find(|risk| risk.fails_by_itself())?;

        let results = self.rows_of(risk).map(DrillOutcome::result).dedup();
        let is_accepted = results.eq([Some(TrialResult::Accepted)]);
        (!is_accepted && self.fails(self.standing_objection())).then_some(risk)
    }

    pub(super) fn all_defects(&self) -> impl Iterator<Item = &ReportedDefect> {
        self.defects.iter().flatten()
    }

    /// Returns the defects of the files that the baseline lacks.
    fn new_defects(&self) -> impl Iterator<Item = &ReportedDefect> {
        self.all_defects()
            .filter(|defect| defect.status == Some(Regressed))
    }

    /// Marks the failures and the defects that `--accept` covers.
    pub(super) fn accept(&mut self) {
        // Servers that keep no data also explain a loss that a row has only under other assumptions.
        let mut defects = self.risks.iter().filter_map(|risk| risk.defect);
        let general = defects.find(|kind| matches!(kind, NothingSaved | NoVolume));
        for row in &mut self.drills {
            let loss = (self.risks.iter())
                .find(|risk| risk.kind == RiskKind::OldDataLost && risk.is_shown_in(&row.drill));
            row.accept(&self.accepted, loss.map_or(general, |risk| risk.defect));
        }

        let kinds = self.all_defects().map(|defect| defect.kind);
        let accepted = kinds.filter(|kind| self.accepts(*kind)).collect_vec();
        for defect in self.defects.iter_mut().flatten() {
            defect.is_accepted = accepted.contains(&defect.kind);
        }
    }

    /// Returns whether `--accept` names a defect, or its harm in each drill that shows it.
    fn accepts(&self, defect: DefectKind) -> bool {
        let is_accepted_in_rows = |risk: &DrillRisk| {
            let accepts_harm = |row: &DrillOutcome| {
                if risk.kind == RiskKind::OldDataLost {
                    row.reasons(TrialResult::Accepted)
                        .contains(&ReasonKind::OldDataLost)
                } else {
                    row.result() == Some(TrialResult::Accepted)
                }
            };
            self.rows_of(risk).next().is_some() && self.rows_of(risk).all(accepts_harm)
        };
        let mut risks = self
            .risks
            .iter()
            .filter(|risk| risk.defect == Some(defect))
            .peekable();
        let is_accepted_in_drills = risks.peek().is_some() && risks.all(is_accepted_in_rows);

        is_accepted_in_drills || self.accepted.contains(&Acceptance::Defect(defect))
    }

    /// Names the defects that fail the command although no drill may have shown their loss.
    pub(super) fn failing_defects_note(&self) -> Option<String> {
        let failing = self
            .all_defects()
            .filter(|defect| objection_to(defect) == Some(Objection::OldDataLoss));
        let names = failing.map(|defect| defect.kind).unique().join(",");
        (!names.is_empty()).then(|| {
            format!("A defect that can lose old data fails every selection of drills. For data that you can afford to lose, pass --accept {names}.")
        })
    }

    /// Names the failures that make the exit code 1 although the user has accepted others.
    pub(super) fn unaccepted_failures_note(&self) -> Option<String> {
        let mut failures = self.drills.iter().flat_map(|row| {
            row.reasons(TrialResult::Failed)
                .filter(|failure| self.fails(objection_to_failure(row, *failure)))
                .map(|failure| format!("{}:{}", row.drill, failure.name_without_dashes()))
        });
        let names = failures.join(",");
        let is_needed = !self.accepted.is_empty() && !names.is_empty();
        is_needed.then(|| format!("The command still fails, because --accept lacks {names}."))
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

    /// Says what has become worse since the baseline, and what limits that comparison.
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

        let uncompared = self.drills.iter().filter(|row| row.lacks_baseline);
        let names = uncompared.map(|row| &row.drill).join(", ");
        if !names.is_empty() {
            lines.push(format!("The baseline has no complete result of {names}, so nothing was compared there. Record it again."));
        }
        if self.has_model_changed {
            lines.push(
                "The model has changed too since the baseline, which may explain a difference."
                    .to_owned(),
            );
        }
        lines
    }

    /// Describes the changes since the baseline that do not affect the exit code.
    pub(super) fn harmless_changes(&self) -> impl Iterator<Item = String> {
        self.harm_changes([HarmChangeStatus::Chance, HarmChangeStatus::Improved])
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
            RiskKind::NoRecovery | RiskKind::LongOutage => {
                !matches!(harm, Harm::LostData | Harm::Bounces)
            }
            RiskKind::Bounces => harm == Harm::Bounces,
            // These have no figure of their own, and can be behind any harm.
            RiskKind::Misconfigured | RiskKind::NoFailover | RiskKind::RepeatedFailovers => true,
        };
        let defects = self
            .all_defects()
            .filter(|defect| Some(defect.kind) == risk.defect);
        let mut objections = chain!(
            self.rows_of(risk)
                .flat_map(|row| objections_to(row, is_relevant)),
            defects.filter_map(objection_to)
        );

        objections.any(|objection| self.fails(objection))
            || (risk.fails_by_itself() && self.standing_failure().is_some())
    }

    /// Names the risks that make the exit code 1.
    pub(super) fn failing_risks_note(&self) -> Option<String> {
        let numbered = (1..).zip(&self.risks);
        let failing = numbered.filter(|(_, risk)| self.is_failure(risk));
        let numbers: Vec<usize> = failing.map(|(number, _)| number).collect();

        Some(match numbers.split_last()? {
            (only, []) => format!("Risk {only} fails the command."),
            (last, others) => format!(
                "Risks {} and {last} fail the command.",
                others.iter().join(", ")
            ),
        })
    }

    /// Returns the commands of a baseline, if nothing better remains for the failures.
    pub(super) fn baseline_offer(&self) -> Option<String> {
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
        is_past_help.then(|| offer_baseline(&self.since, "drill-baseline.json", &[]))
    }
}
