//! A sweep, as the formats of build servers want it: a case for each check, one for the verdict.

use std::sync::Arc;

use rebound_sim::results::{CheckId, MODEL};

use super::over::Over;
use super::text::{seeds_done, story_worth, verdicts, worst};
use crate::render::ci::{Case, Checked, Place, Shown, Subject};
use crate::render::report::{Document, page};
use crate::render::text::baseline;
use crate::render::text::format::judged_checks;
use crate::render::text::format::model_notice;
use crate::render::text::format::{Figures, count, grouped, share};
use crate::render::text::summary::step_count;

/// Adds the sweep.
pub fn add(checked: &mut Checked, over: &Over<'_>) {
    checked.heading = format!(
        "{} under {}, seeds {}: {}",
        over.report.scenario,
        over.report.behaviour,
        over.seeds,
        over.judged().name()
    );
    checked.figures = figures(over);
    let report = Document::Sweep(Box::new(over.report.clone()));
    let followed = over.followed.clone();
    checked.page = Some(Box::new(move || page(&report, &followed)));
    let checks = judged_checks(over.report.real_servers.as_ref());
    let checks = checks.filter(|check| over.plan.is_none_or(|plan| plan.checks.enabled(*check)));
    checked.cases.extend(checks.map(|check| over.check(check)));
    checked.cases.push(over.verdict());
}

/// What does not depend on the clock.
fn figures(over: &Over<'_>) -> Vec<(&'static str, String)> {
    let report = over.report;
    // What is new is read first.
    let followed = over.followed.iter();
    let mut figures: Vec<_> = followed
        .map(|one| (one.course.name(), baseline::line(one)))
        .collect();
    figures.extend([
        ("seeds", seeds_done(report, over.seeds)),
        ("verdicts", verdicts(report)),
    ]);
    figures.extend(Figures::of_sweep(report).named());
    if let Some(worst) = worst(report) {
        figures.push(("worst", worst));
    }
    if let Some(notice) = model_notice(&report.model) {
        figures.push(("model", format!("this result {notice}")));
    }
    figures.push(("scenario", report.scenario_hash.clone()));
    figures.push(("digest", report.digest.clone()));
    figures
}

impl Over<'_> {
    fn check(&self, check: CheckId) -> Case {
        let of = |counts: &std::collections::BTreeMap<String, u64>| {
            counts.get(check.name()).copied().unwrap_or(0)
        };
        let findings = of(&self.report.findings);
        let first = self.report.finding_first.get(check.name());
        let first = first.and_then(|seed| seed.parse().ok());
        // The longest chain tells more than the first one.
        let longest = story_worth(self.report).filter(|_| check == CheckId::Bounce);
        let (flagged, runs) = (of(&self.report.finding_seeds), self.report.seeds.done);
        let found = (findings > 0).then(|| {
            format!(
                "{} in {} of {} ({})",
                count(findings, "finding"),
                grouped(flagged),
                count(runs, "run"),
                share(flagged, runs)
            )
        });
        let mut case = self.blank().for_check(check, found);
        if findings > 0 {
            if matches!(check, CheckId::Bounce | CheckId::StaleRedirect) {
                case.details.extend(worst(self.report).map(worst_line));
            }
            case.shown_by = longest
                .or(first)
                .and_then(|seed| self.shown(seed, vec![check]));
        }
        let followed = self.followed.iter().filter(|one| one.same.check == check);
        // Statuses are ordered with the most serious first.
        case.course = followed.clone().map(|one| one.course).min();
        case.details
            .extend(followed.map(|one| (one.course.name(), baseline::line(one))));
        case
    }

    fn verdict(&self) -> Case {
        let inconclusive = || self.report.inconclusive_seeds.first.first()?.parse().ok();
        let seed = story_worth(self.report).or_else(inconclusive);
        let failed_steps = self.report.steps.iter().filter(|step| step.failed > 0);
        Case {
            ending: self.judged().into(),
            expected: "every run clean".to_owned(),
            found: format!(
                "{}; {}",
                seeds_done(self.report, self.seeds),
                verdicts(self.report)
            ),
            details: (worst(self.report).map(worst_line).into_iter())
                .chain(failed_steps.map(|step| ("step", step_count(step))))
                .collect(),
            shown_by: seed.and_then(|seed| self.shown(seed, CheckId::ALL.to_vec())),
            ..self.blank()
        }
    }

    /// Returns the run to show, unless this program cannot repeat it.
    fn shown(&self, seed: u64, checks: Vec<CheckId>) -> Option<Shown> {
        let plan = self.plan.filter(|_| self.report.model == MODEL)?;
        Some(Shown {
            seed,
            plan: Arc::clone(plan),
            behaviour: self.behaviour,
            checks,
        })
    }

    fn blank(&self) -> Case {
        let (place, seeds) = (Place::of(self.path()), format!("seeds {}", self.seeds));
        Case::pending(Subject::Verdict, place, self.behaviour.name, seeds)
    }
}

fn worst_line(worst: String) -> (&'static str, String) {
    ("worst", worst)
}
