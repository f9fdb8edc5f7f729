//! The pages of audits and tests, for `rebound report` and `--html`.

use std::any::Any;

use rebound_batch::stored::RealJob;
use rebound_cli::arguments::input::deserialize;
use rebound_cli::output::ReportView;
use rebound_cli::render::document::{Document, title};
use rebound_cli::render::html::{self, HtmlPage};
use rebound_cli::render::report::metadata::ReportIndexColumns;
use rebound_cli::render::report::{PartDocument, ReportDocument, ReportPageKind};
use rebound_real_jobs::audit::AuditReport;
use rebound_real_jobs::program_test::TestReport;
use rebound_real_jobs::stored::RealJobReport;

use crate::render::text::suite_terminal::{self, NextSteps};
use crate::render::{report, text};

/// The report of an audit or a test, as a document with a page.
pub struct RealDocument(pub RealJobReport);

impl RealDocument {
    pub fn of_audit(report: &AuditReport) -> ReportDocument {
        let report = RealJobReport::Audit(Box::new(report.clone()));
        ReportDocument::OfPart(Box::new(RealDocument(report)))
    }

    pub fn of_test(report: &TestReport) -> ReportDocument {
        let report = RealJobReport::Test(Box::new(report.clone()));
        ReportDocument::OfPart(Box::new(RealDocument(report)))
    }

    /// Parses the JSON result of `job`.
    pub fn parse(job: RealJob, text: &str) -> Result<RealDocument, String> {
        Ok(RealDocument(match job {
            RealJob::Audit => RealJobReport::Audit(deserialize(text, ReportPageKind::Audit)?),
            RealJob::Test => RealJobReport::Test(deserialize(text, ReportPageKind::Test)?),
        }))
    }

    /// Returns the report in `document`, if it is that of a test.
    pub fn into_test(document: Box<dyn PartDocument>) -> Option<TestReport> {
        let document: Box<dyn Any> = document;
        match document.downcast::<RealDocument>().ok()?.0 {
            RealJobReport::Test(report) => Some(*report),
            RealJobReport::Audit(_) => None,
        }
    }
}

impl PartDocument for RealDocument {
    fn kind(&self) -> ReportPageKind {
        match &self.0 {
            RealJobReport::Audit(_) => ReportPageKind::Audit,
            RealJobReport::Test(_) => ReportPageKind::Test,
        }
    }

    fn model(&self) -> &str {
        match &self.0 {
            RealJobReport::Audit(audit) => &audit.model,
            RealJobReport::Test(test) => &test.model,
        }
    }

    fn page(&self) -> HtmlPage {
        let view = ReportView::PAGE;
        match &self.0 {
            RealJobReport::Audit(audit) => html::page(
                format!("Audit of {}", audit.server),
                text::audit_document::document(view, audit),
            ),
            RealJobReport::Test(test) => {
                let body = title(text::suite::verdict_line(test)) + report::suite::body(view, test);
                html::page("Failover test", body)
            }
        }
    }

    fn details(&self, view: ReportView) -> Option<Document> {
        match &self.0 {
            RealJobReport::Audit(_) => None,
            RealJobReport::Test(test) => {
                Some(suite_terminal::document(view, test, &NextSteps::default()))
            }
        }
    }

    fn index_columns(&self) -> ReportIndexColumns {
        let kind = self.kind().name().to_owned();
        match &self.0 {
            RealJobReport::Audit(audit) => {
                let (verdict, result) = text::audit::verdict(audit);
                let builds = [&audit.server].into_iter().chain(&audit.baseline);
                ReportIndexColumns {
                    kind,
                    verdict: Some(verdict),
                    result: result.to_owned(),
                    seeds: audit.seeds.to_string(),
                    versions: builds.cloned().collect(),
                }
            }
            RealJobReport::Test(test) => ReportIndexColumns {
                kind,
                verdict: Some(test.verdict),
                result: test.verdict.name().to_owned(),
                seeds: test.seed.clone(),
                versions: vec![test.version.clone()],
            },
        }
    }

    fn file_stem(&self) -> String {
        match &self.0 {
            RealJobReport::Audit(audit) => format!("audit-{}", audit.server),
            RealJobReport::Test(test) => format!("test-{}", test.deployment().replace(' ', "-")),
        }
    }
}
