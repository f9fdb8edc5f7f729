//! A session, as the formats of build servers want it: a case for each check, one for the verdict.

use std::sync::Arc;

use rebound_batch::verify;
use rebound_sim::results::{CheckId, RunReport};

use crate::render::ci::{Case, Checked, Ending, Place, Shown, Subject};
use crate::render::text::format::{Figures, count, judged_checks};

/// Adds the session.
pub fn add(checked: &mut Checked, run: &verify::Case, report: &RunReport) {
    let verdict = report.verdict.name();
    checked.heading = format!(
        "{} under {}, with real clients: {verdict}",
        report.scenario, report.behaviour
    );
    checked.figures = Figures::of_run(report).named();
    let place = Place::of(&run.plan.path);
    let base = Case::pending(
        Subject::Verdict,
        place,
        &report.behaviour,
        format!("seed {}", run.seed),
    );
    let mut push = |case: Case, checks: &[CheckId]| {
        let shown_by = (case.ending != Ending::Passed).then(|| Shown {
            seed: run.seed,
            plan: Arc::clone(&run.plan),
            behaviour: run.behaviour,
            checks: checks.to_vec(),
        });
        checked.cases.push(Case { shown_by, ..case });
    };
    let checks = judged_checks(report.real_servers.as_ref());
    for check in checks.filter(|check| run.plan.checks.enabled(*check)) {
        let findings = report.findings_total.get(check.name());
        let found = findings.map(|total| count(*total, "finding"));
        push(base.for_check(check, found), &[check]);
    }
    let overall = Case {
        ending: report.verdict.into(),
        expected: "clean".to_owned(),
        found: verdict.to_owned(),
        ..base
    };
    push(overall, &CheckId::ALL);
}
