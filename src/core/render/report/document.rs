//! The results that can be rendered as an HTML page.

use std::any::Any;

use rebound_advice::report::FindingFix;
use rebound_batch::check::CheckReport;
use rebound_batch::compare::CompareReport;
use rebound_batch::stored::RealJob;
use rebound_sim::results::{MODEL, RunReport, SweepReport};
use strum::{EnumIter, IntoStaticStr};

use super::metadata::ReportIndexColumns;
use super::run::{RunPageData, SideBySideRuns};
use crate::output::ReportView;
use crate::render::document::Document;
use crate::render::html::HtmlPage;
use crate::render::text::keep_advice::KeepAdvice;

/// A result that can be rendered as a page.
pub enum ReportDocument {
    Run(Box<RunPageData>),
    /// Runs of one scenario and seed under several behaviours.
    SideBySide(Box<SideBySideRuns>),
    Sweep(Box<SweepReport>, Option<Box<FindingFix>>),
    Compare(Box<CompareReport>),
    Check(Box<CheckReport>, Vec<Option<KeepAdvice>>),
    OfPart(Box<dyn PartDocument>),
}

/// The result of an optional part's command.
pub trait PartDocument: Any + Send + Sync {
    fn kind(&self) -> ReportPageKind;

    /// Returns the model version that produced it.
    fn model(&self) -> &str;

    fn page(&self) -> HtmlPage;

    /// Returns the text of its command with `--verbose`, if the result has all of that.
    fn details(&self, view: ReportView) -> Option<Document>;

    fn index_columns(&self) -> ReportIndexColumns;

    /// Returns the default name of the page's file, without its extension.
    fn file_stem(&self) -> String;
}

impl ReportDocument {
    /// Returns the reason why a run has no diagram, if it has none.
    pub fn no_diagram_reason(&self) -> Option<&str> {
        let ReportDocument::Run(run) = self else {
            return None;
        };
        run.details.as_ref().err().map(String::as_str)
    }

    /// Returns the model version that produced it.
    pub fn model(&self) -> &str {
        match self {
            ReportDocument::Run(run) => &run.report.model,
            ReportDocument::SideBySide(_) => MODEL,
            ReportDocument::Sweep(report, ..) => &report.model,
            ReportDocument::Compare(comparison) => &comparison.model,
            ReportDocument::Check(report, _) => &report.model,
            ReportDocument::OfPart(document) => document.model(),
        }
    }

    pub fn kind(&self) -> ReportPageKind {
        match self {
            ReportDocument::Run(_) | ReportDocument::SideBySide(_) => ReportPageKind::Run,
            ReportDocument::Sweep(..) => ReportPageKind::Sweep,
            ReportDocument::Compare(_) => ReportPageKind::Compare,
            ReportDocument::Check(..) => ReportPageKind::Check,
            ReportDocument::OfPart(document) => document.kind(),
        }
    }
}

/// The command that produced a [`ReportDocument`].
#[derive(Copy, Clone, Debug, PartialEq, Eq, EnumIter, IntoStaticStr)]
#[strum(serialize_all = "lowercase")]
pub enum ReportPageKind {
    Run,
    Sweep,
    Compare,
    Check,
    Audit,
    Test,
}

impl ReportPageKind {
    /// Returns the name of the subcommand.
    pub fn name(self) -> &'static str {
        self.into()
    }

    /// Returns the `schema` field of this kind of JSON result.
    pub const fn schema(self) -> &'static str {
        match self {
            ReportPageKind::Run => RunReport::SCHEMA,
            ReportPageKind::Sweep => SweepReport::SCHEMA,
            ReportPageKind::Compare => CompareReport::SCHEMA,
            ReportPageKind::Check => CheckReport::SCHEMA,
            ReportPageKind::Test => RealJob::Test.report_schema(),
            ReportPageKind::Audit => RealJob::Audit.report_schema(),
        }
    }
}
