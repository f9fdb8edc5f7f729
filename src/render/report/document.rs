//! The results that can be rendered as an HTML page.

use rebound_batch::compare::CompareReport;
use rebound_sim::results::{CheckReport, MODEL, RunReport, SweepReport};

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
        match self {
            Document::Run(run) => run.details.as_ref().err().map(String::as_str),
            Document::SideBySide(_)
            | Document::Sweep(_)
            | Document::Compare(_)
            | Document::Check(_) => None,
        }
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

    pub fn kind(&self) -> Kind {
        match self {
            Document::Run(_) | Document::SideBySide(_) => Kind::Run,
            Document::Sweep(_) => Kind::Sweep,
            Document::Compare(_) => Kind::Compare,
            Document::Check(_) => Kind::Check,
        }
    }
}

/// The command that produced a [`Document`].
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub enum Kind {
    Run,
    Sweep,
    Compare,
    Check,
}

impl Kind {
    pub const ALL: [Kind; 4] = [Kind::Run, Kind::Sweep, Kind::Compare, Kind::Check];

    /// Returns the name of the subcommand.
    pub const fn name(self) -> &'static str {
        match self {
            Kind::Run => "run",
            Kind::Sweep => "sweep",
            Kind::Compare => "compare",
            Kind::Check => "check",
        }
    }

    /// Returns the `schema` field of this kind of JSON result.
    pub const fn schema(self) -> &'static str {
        match self {
            Kind::Run => RunReport::SCHEMA,
            Kind::Sweep => SweepReport::SCHEMA,
            Kind::Compare => CompareReport::SCHEMA,
            Kind::Check => CheckReport::SCHEMA,
        }
    }
}
