//! The table of every drill before and after the plain fixes.

use itertools::Itertools;
use rebound_cli::render::document::{Document, Table, gap, line, wide_paragraph};
use rebound_drill::fixes::FixedDrill;
use rebound_drill::outcome::DrillOutcome;

use super::InitReport;
use super::rows::{loss_cell, outage_cell};

const HEAD: [&str; 6] = [
    "drill",
    "outage",
    "after",
    "lost writes",
    "after",
    "helped by",
];

/// Returns `None` without a plain fix.
pub fn table(report: &InitReport) -> Option<Document> {
    let procedure = report.procedure.as_ref()?;
    if procedure.drills.is_empty() {
        return None;
    }

    let changes = match procedure.plain_count() {
        1 => "change 1".to_owned(),
        2 => "changes 1 and 2".to_owned(),
        last => format!("changes 1 to {last}"),
    };
    let mut table = Table::new("The effect of the changes").texts(HEAD);
    let mut notes = Document::default();
    for fixed in &procedure.drills {
        let today = report.drills.iter().find(|row| row.drill == fixed.drill)?;
        table.row(cells(fixed, today, report));
        if let Some(case) = &today.worse_case {
            notes += wide_paragraph(format!(
                "{}: The figures after the changes are as assumed. They do not show whether the \
                 changes remove the {} ({}).",
                fixed.drill, case.condition, case.options
            ));
        }
    }

    let caption = line(format!("Each drill today, and after {changes}:"));
    Some(gap() + caption + table + notes)
}

fn cells(fixed: &FixedDrill, today: &DrillOutcome, report: &InitReport) -> [String; 6] {
    let [outage, _, loss] = report.marked_cells(today);
    let [outage_after, loss_after] = match &fixed.after {
        Some(harm) => [outage_cell(harm.outage()), loss_cell(harm, true)],
        None => ["unknown"; 2].map(str::to_owned),
    };
    let numbers = fixed.helped_by.iter();
    [
        fixed.drill.clone(),
        outage,
        outage_after,
        loss,
        loss_after,
        numbers.map(|number| format!("change {number}")).join(", "),
    ]
}
