//! The report below its opening, for a page and for a summary.

use rebound_drill::outcome::DrillOutcome;
use rebound_drill::risk::DrillRisk;

use super::{InitReport, changes};
use crate::output::ReportView;
use crate::render::document::{Document, RichText, heading, list, paragraph, paragraphs, title};
use crate::render::html;
use crate::render::report::trial::{chart, table_below_causes};
use crate::render::text::format::count;
use crate::render::text::row::TrialRow;

const TITLE: &str = "Failover drills";

impl InitReport {
    pub(super) fn page(&self) -> String {
        let view = ReportView::PAGE;
        html::page(TITLE, title(TITLE) + self.opening(view) + self.body(view)).render()
    }

    pub(super) fn body(&self, view: ReportView) -> Document {
        let mut body: Document = (1..).zip(&self.risks).map(describe_risk).collect();
        body += paragraphs(self.conclusion());

        let has_risk = |row: &TrialRow| self.risks.iter().any(|risk| risk.is_shown_in(&row.name));
        let details = |index: usize| self.row_details(&self.drills[index]);
        body += table_below_causes(view, &self.table(false), details, has_risk);

        body += changes::document(self);
        body += list(&self.warnings).below(heading("Warnings"));
        body += heading("Notes") + paragraph(self.summary()) + list(self.caveats());
        let assumptions = count(self.assumptions.len() as u64, "assumption");
        body + list(self.open_assumptions(true)).folded(assumptions)
    }

    fn row_details(&self, drill: &DrillOutcome) -> Document {
        let mut sources =
            "The row has the worst figures of all its runs, and the chart is of one of them."
                .to_owned();
        if self.guesses_library {
            sources += " Its clients stand in for a library that no input names, so the row does not \
                        count their own mistakes, such as a repeated write.";
        }
        let run = drill
            .evidence
            .first()
            .and_then(|evidence| evidence.run.as_ref());
        paragraphs(&drill.description) + chart(run).below(paragraph(sources).classed("note"))
    }
}

fn describe_risk((number, risk): (usize, &DrillRisk)) -> Document {
    let mut name = RichText::bold(format!("Risk {number}: {}", risk.title));
    if !risk.drills.is_empty() {
        name = name + format!(" ({})", risk.drills.join(", "));
    }
    paragraph(name) + paragraph(&risk.why) + paragraphs(&risk.fix)
}
