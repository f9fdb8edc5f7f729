//! The parts that the pages of `test`, `init` and the benchmark share.

use rebound_batch::verify::RunSpec;
use rebound_sim::results::Verdict;

use super::run;
use crate::interrupts::interrupted;
use crate::render::html::{self, Markup, markup};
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
    Markup::from_iter(case.filter(|_| !interrupted()).map(|case| {
        run::excerpt(case)
            .unwrap_or_else(|why| paragraphs([format!("This run has no chart: {}", why.message)]))
    }))
}

/// Renders rows that open to show their `details`. An outage without an end has a full, hatched bar.
pub fn table(table: &TrialTable, details: impl Iterator<Item = Markup>) -> Markup {
    let lengths = table.rows.iter().filter_map(|it| it.outage?.known_ns());
    let longest = lengths.fold(1, u64::max) as f64;
    let rows = table.rows.iter().zip(details).map(|(row, details)| {
        let bar = row.outage.map(|outage| match outage.known_ns() {
            Some(nanos) => markup!(
                "<span class=\"bar\" style=\"width:{:.1}%\"></span>",
                nanos as f64 / longest * 100.0
            ),
            None => markup!("<span class=\"bar endless\"></span>"),
        });
        let figures = row.figures.iter().enumerate().map(|(index, cell)| {
            let bar = bar.as_ref().filter(|_| index == table.bar);
            markup!(
                "<span class=\"figure\"><small>{}</small> {}{}</span>\n",
                table.columns[index + 1],
                cell,
                bar
            )
        });
        markup!(
            "<details class=\"trial is-{0}\"><summary>\n<span class=\"subject\"><b>{1}</b> \
             <span class=\"verdict {0}\">{2}</span></span>\n{3}</summary>\n{4}</details>\n",
            row.tone.map_or("neutral", Verdict::name),
            row.name,
            row.result,
            Markup::from_iter(figures),
            details
        )
    });
    markup!(
        "<div class=\"trials\">\n{}</div>\n",
        Markup::from_iter(rows)
    )
}
