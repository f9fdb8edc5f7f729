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
        let body = self.body(view);
        let opening = title(TITLE) + self.opening() + body.contents();
        html::page(TITLE, opening + body).render()
    }

    pub(super) fn body(&self, view: ReportView) -> Document {
        let page_heading = |name: &str| Document::from(view.is_page().then(|| heading(name)));
        let risks = (1..)
            .zip(&self.risks)
            .map(|(number, risk)| self.describe_risk(number, risk));
        let mut body = risks.collect::<Document>().below(page_heading("Risks"));
        body += paragraphs(self.conclusion());

        let mut table = self.table(false);
        for (row, drill) in table.rows.iter_mut().zip(&self.drills) {
            row.figures = self.marked_cells(drill).into();
        }
        let has_risk = |row: &TrialRow| self.risks.iter().any(|risk| risk.is_shown_in(&row.name));
        let details = |index: usize| row_details(&self.drills[index], &table.rows[index]);
        body += page_heading("Drills") + table_below_causes(view, &table, details, has_risk);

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

fn row_details(drill: &DrillOutcome, row: &TrialRow) -> Document {
    let first = drill.evidence.first();
    let pictures = chart(first.and_then(|evidence| evidence.run.as_ref()), row);
    let assumption = drill.worse_case.as_ref().map(|case| {
        let condition = &case.condition;
        paragraph(format!(
            "The run below is as assumed, so it does not show the {condition}."
        ))
    });
    paragraphs(&drill.description) + pictures.below(assumption.into())
}
