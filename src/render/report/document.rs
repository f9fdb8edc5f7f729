//! The results that can be rendered as an HTML page.

use rebound_batch::compare::CompareReport;
use rebound_sim::results::{CheckReport, MODEL, RunReport, SweepReport};

use super::run::{Beside, Drawn};

/// A report that can be made a page of.
pub enum Document {
    /// A run.
    Run(Box<Drawn>),
    /// Runs of one scenario and seed under several behaviours.
    Beside(Box<Beside>),
    /// A sweep.
    Sweep(Box<SweepReport>),
    /// A comparison.
    Compare(Box<CompareReport>),
    /// A check.
    Check(Box<CheckReport>),
}

impl Document {
    /// Why a run is not drawn, if it is not.
    pub fn no_diagram_reason(&self) -> Option<&str> {
        match self {
            Document::Run(run) => run.shown.as_ref().err().map(String::as_str),
            Document::Beside(_)
            | Document::Sweep(_)
            | Document::Compare(_)
            | Document::Check(_) => None,
        }
    }

    /// Returns the model version that produced it.
    pub fn model(&self) -> &str {
        match self {
            Document::Run(run) => &run.report.model,
            Document::Beside(_) => MODEL,
            Document::Sweep(report) => &report.model,
            Document::Compare(report) => &report.model,
            Document::Check(report) => &report.model,
        }
    }

    /// What it is of.
    pub fn kind(&self) -> Kind {
        match self {
            Document::Run(_) | Document::Beside(_) => Kind::Run,
            Document::Sweep(_) => Kind::Sweep,
            Document::Compare(_) => Kind::Compare,
            Document::Check(_) => Kind::Check,
        }
    }
}

/// The kinds of report that can be made a page of.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub enum Kind {
    /// Of a run.
    Run,
    /// Of a sweep.
    Sweep,
    /// Of a comparison.
    Compare,
    /// Of a check.
    Check,
}

impl Kind {
    /// Every kind.
    pub const ALL: [Kind; 4] = [Kind::Run, Kind::Sweep, Kind::Compare, Kind::Check];

    /// The command that writes it.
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
