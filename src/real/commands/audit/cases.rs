//! Converts the result of an audit to CI test cases: one per regression, and one for the verdict.

use rebound_cli::output::ReportView;
use rebound_cli::render::ci::{CiAssertionKind, CiCase, CiCaseStatus, CiReport, SourceLocation};
use rebound_cli::render::report::page;
use rebound_cli::render::text::summary::Abbreviations;
use rebound_real_jobs::audit::{AuditFinding, AuditReport};

use crate::documents::RealDocument;
use crate::render::text::{audit as wording, audit_document};

pub fn add(ci_report: &mut CiReport, report: &AuditReport) {
    let verdict = wording::verdict(report).0;
    let headline = wording::headline(report);
    ci_report.heading = format!("{}: {headline}", wording::subject(report));
    ci_report.document = audit_document::body(ReportView::SUMMARY, report);

    let document = RealDocument::of_audit(report);
    ci_report.page = Some(Box::new(move || page(&document, &[])));

    // The names of cases leave the build out, so that CI can follow them from commit to commit.
    let place = ci_report.default_location.clone();
    let overall = CiCase {
        seeds: Some(format!("seeds {}", report.seeds)),
        status: verdict.into(),
        expected: "no regression".to_owned(),
        ..CiCase::broken(CiAssertionKind::Verdict, place, headline)
    };
    let regressions = report.regressions.iter();
    let cases = regressions.map(|finding| regression_case(finding, &overall));
    ci_report.cases.extend(cases);
    ci_report.cases.push(overall);
}

fn regression_case(finding: &AuditFinding, overall: &CiCase) -> CiCase {
    let mut details = vec![
        ("seen", wording::frequency(finding)),
        ("scenario", wording::steps(finding)),
    ];
    details.extend(finding.known_as.clone().map(|hazard| ("known as", hazard)));
    details
        .extend((finding.evidence.recent_lines.iter()).map(|lines| ("ran before", lines.clone())));
    details.extend((finding.evidence.log.iter()).map(|line| ("log", line.clone())));
    details.extend(finding.replay.clone().map(|replay| ("replay", replay)));
    CiCase {
        subject: (finding.check).map_or(CiAssertionKind::Baseline, CiAssertionKind::Check),
        scenario: finding.symptom.clone(),
        place: (finding.file.as_ref()).map_or(overall.place.clone(), SourceLocation::of),
        status: CiCaseStatus::Failed,
        expected: String::new(),
        found: format!(
            "{}: {}",
            finding.symptom,
            Abbreviations::default().apply(&finding.evidence.why)
        ),
        details,
        ..overall.clone()
    }
}
