//! The results that can be rendered as an HTML page.

use rebound_batch::compare::CompareReport;
use rebound_sim::results::{CheckReport, MODEL, RunReport, SweepReport};
use strum::IntoStaticStr;

use super::run::{RunPageData, SideBySide};

/// A result that can be rendered as a page.
pub enum Document {
    Run(Box<RunPageData>),
    /// Runs of one scenario and seed under several behaviours.
    SideBySide(Box<SideBySide>),
    Sweep(Box<SweepReport>),
    Compare(Box<CompareReport>),
    Check(Box<CheckReport>),
}

impl Document {
    /// Returns the reason why a run has no diagram, if it has none.
    pub fn no_diagram_reason(&self) -> Option<&str> {
        let Document::Run(run) = self else {
            return None;
        };
        run.details.as_ref().err().map(String::as_str)
    }

    /// Returns the model version that produced it.
    pub fn model(&self) -> &str {
        match self {
            Document::Run(run) => &run.report.model,
            Document::SideBySide(_) => MODEL,
            Document::Sweep(report) => &report.model,
            Document::Compare(report) => &report.model,
            Document::Check(report) => &report.model,
        }
    }

    pub fn kind(&self) -> DocumentKind {
        match self {
            Document::Run(_) | Document::SideBySide(_) => DocumentKind::Run,
            Document::Sweep(_) => DocumentKind::Sweep,
            Document::Compare(_) => DocumentKind::Compare,
            Document::Check(_) => DocumentKind::Check,
        }
    }
}

/// The command that produced a [`Document`].
#[derive(Copy, Clone, Debug, PartialEq, Eq, IntoStaticStr)]
#[strum(serialize_all = "lowercase")]
pub enum DocumentKind {
    Run,
    Sweep,
    Compare,
    Check,
}

impl DocumentKind {
    pub const ALL: [DocumentKind; 4] = [
        DocumentKind::Run,
        DocumentKind::Sweep,
        DocumentKind::Compare,
        DocumentKind::Check,
    ];

    /// Returns the name of the subcommand.
    pub fn name(self) -> &'static str {
        self.into()
    }

    /// Returns the `schema` field of this kind of JSON result.
    pub const fn schema(self) -> &'static str {
        match self {
            DocumentKind::Run => RunReport::SCHEMA,
            DocumentKind::Sweep => SweepReport::SCHEMA,
            DocumentKind::Compare => CompareReport::SCHEMA,
            DocumentKind::Check => CheckReport::SCHEMA,
        }
    }
}
