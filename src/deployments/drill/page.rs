//! The report below its opening, for a page and for a summary.

use rebound_cli::output::ReportView;
use rebound_cli::render::document::{Document, RichText, heading, paragraph, paragraphs, title};
use rebound_cli::render::html;
use rebound_cli::render::report::trial::{chart, table_below_causes};
use rebound_cli::render::text::row::TrialRow;
use rebound_drill::outcome::DrillOutcome;
use rebound_drill::risk::DrillRisk;

use super::{InitReport, changes};

const TITLE: &str = "Failover drills";

impl InitReport {
    pub(super) fn page(&self) -> String {
        let view = ReportView::PAGE;
        html::page(TITLE, title(TITLE) + self.opening() + self.body(view)).render()
    }

    pub(super) fn body(&self, view: ReportView) -> Document {
        let risks = (1..)
            .zip(&self.risks)
            .map(|(number, risk)| self.describe_risk(number, risk));
        let mut body: Document = risks.collect();
        body += paragraphs(self.conclusion());

        let has_risk = |row: &TrialRow| self.risks.iter().any(|risk| risk.is_shown_in(&row.name));
        let details = |index: usize| row_details(&self.drills[index]);
        body += table_below_causes(view, &self.table(false), details, has_risk);

        body + changes::document(self) + heading("Notes") + self.origin(view)
    }

    fn describe_risk(&self, number: usize, risk: &DrillRisk) -> Document {
        let mut name = RichText::bold(format!("Risk {number}: {}", risk.title));
        if !risk.drills.is_empty() {
            name = name + format!(" ({})", risk.drills.join(", "));
        }
        let fix = changes::linked_fix(risk, self);
        paragraph(name) + paragraph(&risk.why) + paragraphs(fix)
    }
}

fn row_details(drill: &DrillOutcome) -> Document {
    let first = drill.evidence.first();
    paragraphs(&drill.description) + chart(first.and_then(|evidence| evidence.run.as_ref()))
}
