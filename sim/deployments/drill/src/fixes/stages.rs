//! The order of a report's search: the plain fixes for all risks, and only then the trade-offs.
//!
//! Each change is measured on top of the earlier ones. A reader may refuse a trade-off, so no plain
//! fix must rest on one.

use rebound_advice::rule::HarmKind;
use rebound_advice::steps::MOVE_TO_VOLUMES;
use rebound_batch::Error;
use rebound_import::defect::DefectKind::{NoVolume, UnnamedVolume};

use super::procedure::ChangeProcedure;
use super::search::{RemedySearch, SearchStage};
use super::{AdviceTarget, DrillAdvice, DrillRemedy, fix, restart_policy};
use crate::outcome::DrillOutcome;
use crate::rehearsal::Rehearsal;
use crate::risk::{DrillRisk, RiskKind};

/// One harm of one drill, and the advice for it so far.
struct TreatedHarm<'a> {
    target: AdviceTarget<'a>,
    /// The second entry, if any, is for the harm that a partial fix leaves.
    advice: Vec<DrillAdvice>,
}

impl TreatedHarm<'_> {
    fn remedies(&self) -> impl Iterator<Item = &DrillRemedy> {
        self.advice.iter().filter_map(DrillAdvice::recommended)
    }

    /// Returns whether no later change can alter the advice.
    fn is_settled(&self) -> bool {
        let is_cured = self.remedies().any(|remedy| !remedy.is_partial);
        is_cured || self.target.row.whole_harm().is_none()
    }

    /// Adds the result of a further `stage`. A change that is in the report stays there.
    fn update(&mut self, new: DrillAdvice, stage: SearchStage) {
        let has_remedy = self.remedies().next().is_some();
        let Some(remedy) = new.recommended() else {
            if !has_remedy && stage != SearchStage::Credit {
                self.advice = vec![new];
            }
            return;
        };

        let is_known = self.remedies().any(|old| old.numbers() == remedy.numbers());
        let adds_nothing = is_known || (remedy.is_repeated && remedy.is_partial);
        if !has_remedy {
            self.advice = vec![new];
        } else if !adds_nothing {
            self.advice.push(new);
        }
    }
}

/// The search for the changes of one report.
pub struct ReportSearch<'a> {
    search: RemedySearch<'a>,
    table: &'a [DrillOutcome],
    /// The harms of each risk, the worst risk first.
    risks: Vec<Vec<TreatedHarm<'a>>>,
    /// The number of risks for which plain fixes have been tried.
    plainly_treated: usize,
    is_finished: bool,
}

impl<'a> ReportSearch<'a> {
    pub fn new(
        rehearsal: &'a Rehearsal<'a>,
        table: &'a [DrillOutcome],
        risks: &[DrillRisk],
    ) -> Self {
        // No fix may rest on a guessed setting.
        let measured = if rehearsal.notes.has_guessed_settings {
            &[]
        } else {
            table
        };
        ReportSearch {
            search: RemedySearch::new(rehearsal, table),
            table,
            risks: risks.iter().map(|risk| harms_of(risk, measured)).collect(),
            plainly_treated: 0,
            is_finished: false,
        }
    }

    /// Gives `risk`, which has this `index`, its fix, and returns the advice for each of its drills.
    /// Call it for each risk in turn. It returns early if a plain fix cures the risk.
    pub fn treat(&mut self, index: usize, risk: &mut DrillRisk) -> Result<Vec<DrillAdvice>, Error> {
        // A risk that only the files show has its fix in its own words, and no figure to improve.
        if risk.drills.is_empty() {
            if matches!(risk.defect, Some(NoVolume | UnnamedVolume)) {
                risk.fix = Some(MOVE_TO_VOLUMES.to_owned());
            }
            return Ok(Vec::new());
        }

        self.try_plain_fixes(index + 1)?;
        if !self.is_finished && !self.risks[index].iter().all(TreatedHarm::is_settled) {
            self.finish()?;
        }

        let harms = self.risks[index].iter();
        let all: Vec<DrillAdvice> = harms.flat_map(|harm| harm.advice.clone()).collect();
        let restart = restart_policy::offer(risk, self.search.runs.rehearsal)?;
        risk.lacks_fix = restart.is_none() && !fix::exists(risk, &all);

        let fix = fix::describe(risk, &all, restart);
        risk.fix = (!fix.text.is_empty()).then_some(fix.text);
        risk.fix_references = fix.references;
        Ok(all)
    }

    /// Returns the steps for the changes in `advice`, unless it has none.
    pub fn procedure(&self, advice: &[DrillAdvice]) -> Option<ChangeProcedure> {
        ChangeProcedure::new(&self.search.runs, advice)
    }

    /// Measures every drill with all plain fixes of `procedure`.
    pub fn compare_drills(&self, procedure: &mut ChangeProcedure) -> Result<(), Error> {
        procedure.compare_drills(&self.search.runs, self.table)
    }

    fn try_plain_fixes(&mut self, count: usize) -> Result<(), Error> {
        while self.plainly_treated < count {
            self.run_stage(self.plainly_treated, SearchStage::PlainFixes)?;
            self.plainly_treated += 1;
        }
        Ok(())
    }

    fn finish(&mut self) -> Result<(), Error> {
        use SearchStage::{Credit, TradeOffs};

        self.try_plain_fixes(self.risks.len())?;
        for stage in [Credit, TradeOffs, Credit] {
            for index in 0..self.risks.len() {
                self.run_stage(index, stage)?;
            }
        }
        self.is_finished = true;
        Ok(())
    }

    fn run_stage(&mut self, index: usize, stage: SearchStage) -> Result<(), Error> {
        for harm in &mut self.risks[index] {
            if harm.advice.is_empty() || !harm.is_settled() {
                let advice = self.search.advise(harm.target, stage)?;
                harm.update(advice, stage);
            }
        }
        Ok(())
    }
}

fn harms_of<'a>(risk: &DrillRisk, table: &'a [DrillOutcome]) -> Vec<TreatedHarm<'a>> {
    let kind = match risk.kind {
        RiskKind::OldDataLost | RiskKind::RecentWritesLost => HarmKind::Loss,
        RiskKind::NoRecovery | RiskKind::LongOutage => HarmKind::Outage,
        // These have no figure by which a change could be measured.
        RiskKind::NoFailover
        | RiskKind::RepeatedFailovers
        | RiskKind::Misconfigured
        | RiskKind::Bounces => {
            return Vec::new();
        }
    };

    let mut harms = Vec::new();
    for name in &risk.drills {
        if let Some(row) = table.iter().find(|row| row.drill == *name)
            && let Some(harm) = row.harm()
            && kind.shows_in(harm)
        {
            harms.push(TreatedHarm {
                target: AdviceTarget { kind, row, harm },
                advice: Vec::new(),
            });
        }
    }
    harms
}
