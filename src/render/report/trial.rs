//! The parts that the pages of `test`, `drill` and the benchmark share.

use std::cmp::Reverse;

use itertools::Itertools;
use rebound_batch::verify::RunSpec;
use rebound_recipes::RecipeExcerpt;
use rebound_sim::results::Verdict;
use rebound_sim::scenario::escape;

use super::run;
use crate::interrupts::interrupted;
use crate::render::html::{self, Markup, markup};
use crate::render::text::recipe;
use crate::render::text::row::{RowFactForm, TrialRow};
use crate::render::text::trial::TrialTable;

pub fn verdict(tone: Option<Verdict>, text: &str) -> Markup {
    markup!(
        "<p class=\"answer verdict {}\">{}</p>\n",
        tone.map(Verdict::name),
        text
    )
}

/// Renders sentences in which backticks enclose code.
pub fn paragraphs(texts: impl IntoIterator<Item: AsRef<str>>) -> Markup {
    let texts = texts.into_iter().map(|text| html::prose(text.as_ref()));
    Markup::from_iter(texts.map(|text| markup!("<p class=\"prose\">{}</p>\n", text)))
}

/// Renders sentences under a heading, unless there are none.
pub fn section(title: &str, texts: &[String]) -> Markup {
    if texts.is_empty() {
        return Markup::default();
    }
    html::section(title, &paragraphs(texts))
}

pub fn folded(title: &str, texts: &[String]) -> Markup {
    Markup::from_iter(texts.first().map(|_| {
        markup!(
            "<details><summary>{}</summary>\n{}</details>\n",
            title,
            paragraphs(texts)
        )
    }))
}

/// Executes a run again for its chart and its explanation, unless the user has pressed Ctrl-C.
pub fn chart(case: Option<&RunSpec>) -> Markup {
    match case {
        Some(case) if !interrupted() => run::excerpt(case)
            .unwrap_or_else(|why| paragraphs([format!("This run has no chart: {}", why.message)])),
        _ => Markup::default(),
    }
}

/// Renders a section for each of some rows that are in no table.
pub fn explanations(rows: &[TrialRow]) -> Markup {
    let sections = rows.iter().map(|row| {
        let titles = row
            .explanations
            .iter()
            .map(|explanation| &explanation.title)
            .join(", ");
        let heading = format!("{}: {}", row.name, titles.replace('`', ""));
        html::section(&heading, &facts(row))
    });
    sections.collect()
}

fn facts(row: &TrialRow) -> Markup {
    let facts = row.facts().into_iter().map(|fact| {
        let render = match fact.form {
            RowFactForm::Prose => html::prose,
            RowFactForm::Command => html::command,
            RowFactForm::Quotation => html::quotation,
        };
        (fact.label, render(&fact.text))
    });
    match &facts.collect_vec()[..] {
        [] => Markup::default(),
        facts => html::facts(facts),
    }
}

/// Renders the reason that a closed row shows, or names the row above it that has the same cause.
fn preview<'a>(row: &TrialRow, mut above: impl Iterator<Item = &'a TrialRow>) -> Option<Markup> {
    if row.tone == Some(Verdict::Clean) {
        return None;
    }
    let explanation = row.explanations.first()?;
    let reason = explanation.reasons.first()?;

    let is_shareable = explanation.cause.is_some() && reason.kind.is_some();
    let same = above.find(|other| {
        other
            .explanations
            .first()
            .is_some_and(|first| first.cause == explanation.cause)
    });
    let text = match same {
        Some(other) if is_shareable => markup!("The same cause as in {}.", other.name),
        Some(_) | None => html::prose(&escape(&reason.why)),
    };
    Some(markup!("<span class=\"reason\">{}</span>\n", text))
}

pub fn recipes<'a>(excerpts: impl IntoIterator<Item = &'a RecipeExcerpt>) -> Markup {
    let sections = excerpts.into_iter().map(|excerpt| {
        let notes = paragraphs(recipe::notes(excerpt));
        let code = Markup::joined(recipe::lines(excerpt), "\n");
        html::section(
            &recipe::heading(excerpt),
            &markup!("{}<pre>{}</pre>\n", notes, code),
        )
    });
    sections.collect()
}

/// Renders rows, the worst first, that open to show their facts and `details`.
/// An outage without an end has a full, hatched bar.
pub fn table(table: &TrialTable, details: impl Iterator<Item = Markup>) -> Markup {
    table_below_causes(table, details, |_| false)
}

/// Like [`table`], but a closed row shows no reason if the page has already explained it.
pub fn table_below_causes(
    table: &TrialTable,
    details: impl Iterator<Item = Markup>,
    is_explained: impl Fn(&TrialRow) -> bool,
) -> Markup {
    let lengths = table.rows.iter().filter_map(|row| row.outage?.known_ns());
    let longest = lengths.fold(1, u64::max) as f64;
    let mut sorted = table.rows.iter().zip(details).collect_vec();
    sorted.sort_by_key(|(row, _)| Reverse(row.severity));

    let rows = sorted.iter().enumerate().map(|(place, (row, details))| {
        let bar = row.outage.map(|outage| match outage.known_ns() {
            Some(nanos) => markup!(
                "<span class=\"bar\" style=\"width:{:.1}%\"></span>",
                nanos as f64 / longest * 100.0
            ),
            None => markup!("<span class=\"bar endless\"></span>"),
        });
        let figures = row.figures.iter().enumerate().map(|(index, cell)| {
            let bar = if index == table.bar {
                bar.as_ref()
            } else {
                None
            };
            markup!(
                "<span class=\"figure\"><small>{}</small> {}{}</span>\n",
                table.columns[index + 1],
                cell,
                bar
            )
        });
        let above = sorted[..place].iter().map(|(above, _)| *above);
        let reason = if is_explained(row) {
            None
        } else {
            preview(row, above)
        };
        markup!(
            "<details class=\"trial is-{0}\"><summary>\n<span class=\"subject\"><b>{1}</b> \
             <span class=\"verdict {0}\">{2}</span></span>\n{3}{4}</summary>\n{5}{6}</details>\n",
            row.tone.map_or("neutral", Verdict::name),
            row.name,
            row.result,
            figures.collect::<Markup>(),
            reason,
            facts(row),
            details
        )
    });
    markup!(
        "<div class=\"trials\">\n{}</div>\n",
        rows.collect::<Markup>()
    )
}
