//! Converts the result of `rebound serve` to CI test cases: one per check, one for the verdict.

use std::sync::Arc;

use rebound_batch::verify;
use rebound_cli::render::ci::{
    CiAssertionKind, CiCase, CiCaseStatus, CiReport, Reproducer, SourceLocation,
};
use rebound_cli::render::text::format::{count, judged_checks};
use rebound_sim::results::{CheckId, RunReport};

/// Adds the cases of the session's run. Each case that did not pass gets a reproducer.
pub fn add(ci_report: &mut CiReport, run: &verify::RunSpec, report: &RunReport) {
    let verdict = report.verdict.name();
    ci_report.heading = format!(
        "{} under {}, with real clients: {verdict}",
        report.scenario, report.version
    );

    let place = SourceLocation::of(&run.plan.path);
    let base = CiCase::pending(
        CiAssertionKind::Verdict,
        place,
        &report.version,
        format!("seed {}", run.seed),
    );
    let mut push = |case: CiCase, checks: &[CheckId]| {
        let reproducer = (case.status != CiCaseStatus::Passed).then(|| Reproducer {
            seed: run.seed,
            plan: Arc::clone(&run.plan),
            version: run.version,
            checks: checks.to_vec(),
        });
        ci_report.cases.push(CiCase { reproducer, ..case });
    };

    let checks = judged_checks(report.real_servers.as_ref(), false);
    for check in checks.filter(|check| run.plan.checks.is_enabled(*check)) {
        let findings = report.findings_total.get(check.name());
        let found = findings.map(|total| count(*total, "finding"));
        push(base.for_check(check, found), &[check]);
    }

    let overall = CiCase {
        status: report.verdict.into(),
        expected: "clean".to_owned(),
        found: verdict.to_owned(),
        ..base
    };
    push(overall, &CheckId::ALL);
}
