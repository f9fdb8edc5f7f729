//! Converts the result of a sweep to CI test cases: one per check, and one for the verdict.

use std::collections::BTreeMap;
use std::sync::Arc;

use rebound_advice::report::FindingFix;
use rebound_sim::results::{CheckId, RareFinding};
use rebound_trial::judge::{Tolerance, verdict};

use super::featured::FeaturedRun;
use super::finished::FinishedSweep;
use super::text::{add_causes, current_plan, featured_seed, figures, seed_to_inspect};
use crate::output::ReportView;
use crate::render::ci::{CiAssertionKind, CiCase, CiReport, Reproducer, SourceLocation};
use crate::render::report::{model_note, sweep_page};
use crate::render::text::baseline;
use crate::render::text::fix::next_command;
use crate::render::text::format::{count, grouped, judged_checks, share};
use crate::render::text::summary::{OneScreenReport, step_count, worst_seed};
use crate::render::text::sweep::{seeds_done, verdicts, worst};

/// Adds the sweep's heading, figures, page and cases to `ci_report`.
pub fn add(
    ci_report: &mut CiReport,
    finished: &FinishedSweep<'_>,
    featured: Option<&FeaturedRun>,
    fix: Option<&FindingFix>,
) {
    ci_report.heading = format!(
        "{} under {}, seeds {}: {}",
        finished.report.scenario,
        finished.report.version,
        finished.seeds,
        finished.verdict().name()
    );

    let view = ReportView::SUMMARY;
    let mut causes = OneScreenReport::default();
    add_causes(&mut causes, view.brief(), finished, featured, fix);
    let opening = causes.render(view) + next_command(fix);
    let mut layout = OneScreenReport::default();
    figures(finished).add_to(&mut layout, view);
    let details = layout.render(view);

    ci_report.document = model_note(&finished.report.model) + opening.clone() + details.clone();
    let report = finished.report.clone();
    ci_report.page = Some(Box::new(move || {
        sweep_page(&report, opening.clone(), details.clone())
    }));

    let checks = judged_checks(
        finished.report.real_servers.as_ref(),
        finished.has_programs(),
    );
    for check in checks {
        if finished
            .plan
            .is_none_or(|plan| plan.checks.is_enabled(check))
        {
            ci_report.cases.push(finished.check_case(check));
        }
    }
    ci_report.cases.push(finished.verdict_case());
}

impl FinishedSweep<'_> {
    /// Returns the case of one check. Findings that `--fail-on` excuses do not fail it.
    fn check_case(&self, check: CheckId) -> CiCase {
        let count_in =
            |counts: &BTreeMap<String, u64>| counts.get(check.name()).copied().unwrap_or(0);
        let findings = if self.counts(check.name(), None) {
            count_in(&self.report.findings)
        } else {
            0
        };

        // The reproducer is the worst seed, or else the first that counts under `--fail-on`.
        let deciding = self.report.owners.iter().find(|found| {
            found.check == check
                && self
                    .fail_on
                    .is_some_and(|owners| found.owner.may_be_among(owners))
        });
        let first_seed = deciding
            .map(|found| &found.first_seed)
            .or(self.report.finding_first.get(check.name()));
        let first_seed = first_seed.and_then(|seed| seed.parse().ok());
        let worst_seed = worst_seed::of_check(check, self.report, self.fail_on);

        let flagged = count_in(&self.report.finding_seeds);
        let runs = self.report.seeds.done;
        let found = (findings > 0).then(|| {
            format!(
                "{} in {} of {} ({})",
                count(findings, "finding"),
                grouped(flagged),
                count(runs, "run"),
                share(flagged, runs)
            )
        });

        let mut case = self.pending_case().for_check(check, found);
        if findings > 0 {
            if matches!(check, CheckId::Bounce | CheckId::StaleRedirect)
                && let Some(worst) = worst(self.report)
            {
                case.details.push(("worst", worst));
            }
            case.reproducer = worst_seed
                .or(first_seed)
                .and_then(|seed| self.reproducer(seed, vec![check]));
        }

        if let Some(rare) = self.rare_findings().find(|rare| rare.check == check) {
            case = self
                .pending_case()
                .for_check(check, Some(rare.describe(runs)));
            case.status = verdict([self.objection_to(rare)], Tolerance::Known).into();
            case.reproducer = self.aimed_reproducer(rare);
        }

        // A finding's `course` is its status relative to the `--since` reports, such as new.
        let followed = self
            .followed
            .iter()
            .filter(|finding| finding.same.check == check);
        // Statuses are ordered with the most serious first.
        case.course = followed.clone().map(|finding| finding.course).min();
        if case.course.is_some() && findings > 0 && !check.is_inconclusive() {
            case.status = verdict(self.objections_since(&[check]), Tolerance::Known).into();
        }
        case.details
            .extend(followed.map(|finding| (finding.course.name(), baseline::line(finding))));
        case
    }

    fn verdict_case(&self) -> CiCase {
        let seed = seed_to_inspect(self);
        let mut details = Vec::new();
        if let Some(worst) = worst(self.report) {
            details.push(("worst", worst));
        }
        for step in self.report.steps.iter().filter(|step| step.failed > 0) {
            details.push(("step", step_count(step)));
        }

        CiCase {
            status: verdict(self.objections(), Tolerance::Known).into(),
            expected: "every run clean".to_owned(),
            found: format!(
                "{}; {}",
                seeds_done(self.report, self.seeds.count()),
                verdicts(self.report)
            ),
            details,
            reproducer: match self.rare_findings().next() {
                Some(rare) if featured_seed(self).is_none() => self.aimed_reproducer(rare),
                Some(_) | None => seed.and_then(|it| self.reproducer(it, CheckId::ALL.to_vec())),
            },
            ..self.pending_case()
        }
    }

    /// Returns the run to show, unless this program cannot repeat it.
    fn reproducer(&self, seed: u64, checks: Vec<CheckId>) -> Option<Reproducer> {
        let plan = current_plan(self)?;
        Some(Reproducer {
            seed,
            plan: Arc::clone(plan),
            version: self.version,
            checks,
        })
    }

    fn aimed_reproducer(&self, rare: &RareFinding) -> Option<Reproducer> {
        let case = self.run_of(rare)?;
        Some(Reproducer {
            seed: case.seed,
            plan: case.plan,
            version: self.version,
            checks: vec![rare.check],
        })
    }

    fn pending_case(&self) -> CiCase {
        let place = SourceLocation::of(self.path());
        let seeds = format!("seeds {}", self.seeds);
        CiCase::pending(CiAssertionKind::Verdict, place, self.version.name, seeds)
    }
}
