//! Converts the result of a sweep to CI test cases: one per check, and one for the verdict.

use std::collections::BTreeMap;
use std::sync::Arc;

use rebound_sim::results::CheckId;

use super::finished::FinishedSweep;
use super::text::{current_plan, seed_to_inspect, seeds_done, verdicts, worst};
use crate::render::ci::{CiAssertionKind, CiCase, CiReport, Reproducer, SourceLocation};
use crate::render::report::{ReportDocument, page};
use crate::render::text::baseline;
use crate::render::text::format::judged_checks;
use crate::render::text::format::model_notice;
use crate::render::text::format::{RunOrSweepMetrics, count, grouped, share};
use crate::render::text::summary::model_limits;
use crate::render::text::summary::warnings::default_version;
use crate::render::text::summary::{step_count, worst_seed};

pub fn add(ci_report: &mut CiReport, finished: &FinishedSweep<'_>) {
    ci_report.heading = format!(
        "{} under {}, seeds {}: {}",
        finished.report.scenario,
        finished.report.behaviour,
        finished.seeds,
        finished.verdict().name()
    );
    ci_report.figures = summary_metrics(finished);
    let warning = finished
        .plan
        .and_then(|plan| model_limits::warning(plan, &[finished.behaviour]));
    ci_report
        .figures
        .splice(..0, warning.map(|warning| ("warning", warning)));
    let report = ReportDocument::Sweep(
        Box::new(finished.report.clone()),
        Box::new(finished.extensions.clone()),
        finished
            .plan
            .and_then(|it| default_version(it, finished.versions())),
    );
    let followed = finished.followed.clone();
    ci_report.page = Some(Box::new(move || page(&report, &followed)));
    let checks = judged_checks(
        finished.report.real_servers.as_ref(),
        finished.has_programs(),
    );
    let checks = checks.filter(|check| {
        finished
            .plan
            .is_none_or(|plan| plan.is_check_enabled(*check))
    });
    ci_report
        .cases
        .extend(checks.map(|check| finished.check_case(check)));
    ci_report.cases.push(finished.verdict_case());
}

/// Returns the summary's figures. None depends on the wall clock.
fn summary_metrics(finished: &FinishedSweep<'_>) -> Vec<(&'static str, String)> {
    let report = finished.report;
    // Changes since the last report come first.
    let followed = finished.followed.iter();
    let mut figures: Vec<_> = followed
        .map(|finding| (finding.course.name(), baseline::line(finding)))
        .collect();
    figures.extend([
        ("seeds", seeds_done(report, finished.seeds)),
        ("verdicts", verdicts(report)),
    ]);
    figures.extend(RunOrSweepMetrics::of_sweep(report).named());
    figures.extend(worst(report).map(|worst| ("worst", worst)));
    if let Some(notice) = model_notice(&report.model) {
        figures.push(("model", format!("this result {notice}")));
    }
    figures.push(("scenario", report.scenario_hash.clone()));
    figures.push(("digest", report.digest.clone()));
    figures
}

impl FinishedSweep<'_> {
    fn check_case(&self, check: CheckId) -> CiCase {
        let of = |counts: &BTreeMap<String, u64>| counts.get(check.name()).copied().unwrap_or(0);
        let findings = if self.counts(check.name(), None) {
            of(&self.report.findings)
        } else {
            0
        };
        let deciding = self.extensions.owners.iter().find(|found| {
            found.check == check
                && self
                    .fail_on
                    .is_some_and(|owners| found.owner.may_be_among(owners))
        });
        let first = deciding
            .map(|found| &found.first_seed)
            .or(self.report.finding_first.get(check.name()));
        let first = first.and_then(|seed| seed.parse().ok());
        let worst_seed = worst_seed::of_check(check, self.extensions, self.fail_on);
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
        let mut case = self.pending_case().for_check(check, found);
        if findings > 0 {
            if matches!(check, CheckId::Bounce | CheckId::StaleRedirect) {
                case.details
                    .extend(worst(self.report).map(|it| ("worst", it)));
            }
            case.reproducer = worst_seed
                .or(first)
                .and_then(|seed| self.reproducer(seed, vec![check]));
        }
        let followed = self
            .followed
            .iter()
            .filter(|finding| finding.same.check == check);
        // Statuses are ordered with the most serious first.
        case.course = followed.clone().map(|finding| finding.course).min();
        case.details
            .extend(followed.map(|finding| (finding.course.name(), baseline::line(finding))));
        case
    }

    fn verdict_case(&self) -> CiCase {
        let seed = seed_to_inspect(self);
        let failed_steps = self.report.steps.iter().filter(|step| step.failed > 0);
        CiCase {
            status: self.deciding_verdict().into(),
            expected: "every run clean".to_owned(),
            found: format!(
                "{}; {}",
                seeds_done(self.report, self.seeds),
                verdicts(self.report)
            ),
            details: (worst(self.report).map(|it| ("worst", it)).into_iter())
                .chain(failed_steps.map(|step| ("step", step_count(step))))
                .collect(),
            reproducer: seed.and_then(|seed| self.reproducer(seed, CheckId::ALL.to_vec())),
            ..self.pending_case()
        }
    }

    /// Returns the run to show, unless this program cannot repeat it.
    fn reproducer(&self, seed: u64, checks: Vec<CheckId>) -> Option<Reproducer> {
        let plan = current_plan(self)?;
        Some(Reproducer {
            seed,
            plan: Arc::clone(plan),
            behaviour: self.behaviour,
            checks,
        })
    }

    fn pending_case(&self) -> CiCase {
        let place = SourceLocation::of(self.path());
        let seeds = format!("seeds {}", self.seeds);
        CiCase::pending(CiAssertionKind::Verdict, place, self.behaviour.name, seeds)
    }
}
