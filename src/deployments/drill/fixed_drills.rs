//! The table of every drill before and after the plain fixes.

use itertools::Itertools;
use rebound_cli::render::document::{Document, Table, gap, line};
use rebound_drill::fixes::FixedDrill;
use rebound_trial::figures::FailoverFigures;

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
    for fixed in &procedure.drills {
        table.row(cells(fixed, report));
    }

    let caption = line(format!("Each drill today, and after {changes}:"));
    Some(gap() + caption + table)
}

fn cells(fixed: &FixedDrill, report: &InitReport) -> Vec<String> {
    let mut figures = report
        .drills
        .iter()
        .filter(|row| row.drill == fixed.drill)
        .flat_map(|row| &row.figures);
    let was_complete = figures.all(|figures| figures.is_complete);

    let unknown = || "unknown".to_owned();
    let outage = |harm: Option<&FailoverFigures>| {
        harm.map_or_else(unknown, |harm| outage_cell(harm.outage()))
    };
    let loss = |harm: Option<&FailoverFigures>, is_complete: bool| {
        harm.map_or_else(unknown, |harm| loss_cell(harm, is_complete))
    };
    let numbers = fixed.helped_by.iter();
    vec![
        fixed.drill.clone(),
        outage(fixed.before.as_ref()),
        outage(fixed.after.as_ref()),
        loss(fixed.before.as_ref(), was_complete),
        loss(fixed.after.as_ref(), true),
        numbers.map(|number| format!("change {number}")).join(", "),
    ]
}
