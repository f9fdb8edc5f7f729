//! The report in the formats for CI systems.

use itertools::{Itertools, chain};
use rebound_cli::output::ReportView;
use rebound_cli::render::ci::{CiAssertionKind, CiCase, CiCaseStatus, CiReport};
use rebound_cli::render::document::Document;
use rebound_cli::render::text::baseline::describe_harm_change;
use rebound_cli::render::text::row::TrialRow;
use rebound_drill::fixes::recipe_excerpts;
use rebound_drill::outcome::DrillOutcome;

use super::report::INTERRUPTED_SEARCH;
use super::{InitReport, changes, facts, gate};

impl InitReport {
    /// Fills `ci_report` with the risks, the table, its explanations and one case for each drill.
    pub(super) fn add_cases(&self, ci_report: &mut CiReport) {
        let table = self.table(false);
        ci_report.heading = self.headline();
        ci_report.document = self.lead_and_servers() + self.body(ReportView::SUMMARY);
        ci_report.recipes = recipe_excerpts(&self.advice).cloned().collect();

        for (drill, row) in self.drills.iter().zip(&table.rows) {
            ci_report.cases.push(self.case(drill, row, ci_report));
        }

        // CI must show a failed case whenever the exit code is 1.
        let place = &ci_report.default_location;
        let failed = |text: String, course| CiCase {
            status: CiCaseStatus::Failed,
            course,
            ..CiCase::broken(CiAssertionKind::Verdict, place.clone(), text)
        };
        if let Some(risk) = self.standing_failure() {
            let text = format!("{} {}", risk.title, risk.why);
            ci_report.cases.push(failed(text, None));
        }

        for defect in self.all_defects() {
            if gate::objection_to(defect).is_some_and(|objection| self.fails(objection)) {
                let text = defect.text.clone();
                ci_report.cases.push(failed(text, defect.status));
            }
        }

        let report = self.clone();
        ci_report.page = Some(Box::new(move || report.page()));
    }

    /// Returns a case that stands alone, with its risks, caveats and changes.
    fn case(&self, drill: &DrillOutcome, row: &TrialRow, ci_report: &CiReport) -> CiCase {
        let subject = CiAssertionKind::Survives(drill.failover.name());
        let mut case = CiCase {
            status: gate::row_verdict(drill).map_or(CiCaseStatus::NotJudged, Into::into),
            course: drill.changes.iter().map(|change| change.status).min(),
            ..CiCase::broken(subject, ci_report.default_location.clone(), String::new())
        };
        for (number, risk) in self.risks_of(drill) {
            let text = chain!([&risk.title, &risk.why], &risk.fix).join(" ");
            case.details.push(("risk", format!("{number}. {text}")));
        }

        let mut case = case.with_row(row);
        case.found = match drill.worst_harm() {
            Some(harm) => format!("It {} ({}).", harm.describe(), row.result),
            None => drill.summary(),
        };

        for change in &drill.harm_changes {
            case.details
                .push(("note", describe_harm_change(&drill.drill, change)));
        }
        case.details
            .extend(changes::details_for(&drill.drill, self));
        if self.is_search_interrupted {
            case.details.push(("note", INTERRUPTED_SEARCH.to_owned()));
        }
        let servers = Document::from(facts::table(&self.servers).map(Document::from));
        let servers = servers.text(ReportView::SUMMARY);
        for line in servers.lines().chain(self.legend.as_deref()) {
            case.details.push(("facts", line.to_owned()));
        }
        if let Some(platform) = &self.platform {
            case.details.push(("note", platform.sentences().join(" ")));
        }
        case
    }
}
