//! The report as an HTML page.

use rebound_drill::fixes::recipe_excerpts;
use rebound_drill::risk::DrillRisk;

use super::{InitReport, changes, facts};
use crate::render::html::{self, Markup, markup};
use crate::render::report::assets;
use crate::render::report::trial::{
    chart, folded, paragraphs, recipes, section, table_below_causes, verdict,
};
use crate::render::text::row::TrialRow;

const TITLE: &str = "Failover drills";

impl InitReport {
    pub(super) fn page(&self) -> String {
        let details = self.drills.iter().map(|drill| {
            let run = drill
                .evidence
                .first()
                .and_then(|evidence| evidence.run.as_ref());
            markup!("{}{}", paragraphs(&drill.description), chart(run))
        });

        let has_risk = |row: &TrialRow| {
            let mut risks = self.risks.iter();
            risks.any(|risk| risk.is_shown_in(&row.name))
        };

        let parts = [
            html::heading(TITLE, &markup!("{}", self.summary())),
            verdict(Some(self.tone()), &self.headline()),
            paragraphs(self.lead()),
            facts::table(&self.servers).map_or_else(Markup::default, |table| table.html()),
            paragraphs(&self.legend),
            risks(&self.risks),
            paragraphs(self.conclusion()),
            table_below_causes(&self.table(false), details, has_risk),
            changes::html(self),
            recipes(recipe_excerpts(&self.advice)),
            section("Warnings", &self.warnings),
            section("Caveats", &self.caveats()),
            folded("Assumed", &self.open_assumptions(true)),
        ];
        assets::page(TITLE, parts, None)
    }
}

fn risks(risks: &[DrillRisk]) -> Markup {
    if risks.is_empty() {
        return Markup::default();
    }

    let items = risks.iter().map(|risk| {
        markup!(
            "<li><p class=\"prose\"><b>{}</b> <small>{}</small><br>\n{}<br>\n{}</p></li>\n",
            risk.title,
            risk.drills.join(", "),
            html::prose(&risk.why),
            risk.fix.as_deref().map(html::prose)
        )
    });
    markup!("<ol>\n{}</ol>\n", items.collect::<Markup>())
}
