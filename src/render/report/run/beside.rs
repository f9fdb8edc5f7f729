//! Runs of one scenario and seed under several behaviours, in one page: what went wrong under each,
//! where they part, and their diagrams along one time.

use rebound_batch::verify::Case;
use rebound_sim::results::Verdict;
use rebound_view::{Parting, Picture, Told, Window};

use super::drawn::{Drawn, draw, story};
use super::{about, diagram, facts, in_diagram, lead};
use crate::exit::Failure;
use crate::render::html::{self, Cell, Markup, Page, Table, command, markup};
use crate::render::report::look;
use crate::render::text::format::instant;

/// The runs, that under the first behaviour first.
pub struct Beside {
    /// Each run, drawn.
    pub runs: Vec<Drawn>,
    /// The command that tells the story of each.
    replays: Vec<String>,
}

impl Beside {
    /// Makes and draws the run of each case. What a client met is drawn of the same client in all.
    ///
    /// # Errors
    /// If the model fails, or a flagged run does not reproduce.
    pub fn new(cases: &[Case], window: Window) -> Result<Beside, Failure> {
        let mut runs = Vec::new();
        for case in cases {
            let drawn = draw(case, window)?;
            if drawn.report.verdict == Verdict::Flagged {
                case.reproduce(&drawn.report)?;
            }
            runs.push(drawn);
        }
        let shown = |run: &Drawn| run.shown.as_ref().ok()?.story.client.clone();
        let flagged = runs.iter().find(|run| !run.report.findings.is_empty());
        let client = flagged.or(runs.first()).and_then(shown);
        for (case, run) in cases.iter().zip(&mut runs) {
            let Some(name) = client
                .as_ref()
                .filter(|name| shown(run).as_ref() != Some(name))
            else {
                continue;
            };
            if let (Ok(shown), Ok(client)) = (&mut run.shown, case.names().client_named(name)) {
                shown.story = story(case, Some(client), &run.report)?;
            }
        }
        let replays = cases.iter().map(Case::replay).collect();
        Ok(Beside { runs, replays })
    }
}

/// The page, as HTML.
pub fn page(beside: &Beside) -> String {
    let runs = &beside.runs;
    let names: Vec<&str> = runs
        .iter()
        .map(|run| run.report.behaviour.as_str())
        .collect();
    let of = &runs[0].report;
    let title = format!(
        "{}, seed {}, under {}",
        of.scenario,
        of.seed,
        names.join(" and ")
    );
    let shown = || runs.iter().filter_map(|run| run.shown.as_ref().ok());
    let pictures = names
        .iter()
        .copied()
        .zip(shown().map(|shown| &shown.picture));
    let under = runs.iter().map(under).collect::<Markup>();
    let body = [
        Markup::fixed("<a class=\"skip\" href=\"#diagram\">To the diagrams</a>\n"),
        html::heading(
            &title,
            &markup!("The same scenario and seed under each behaviour."),
        ),
        shown().next().map(about).unwrap_or_default(),
        markup!("<div class=\"runs\">\n{}</div>\n", under),
        partings(runs),
        diagram::section(runs[0].shown.as_ref().map(|shown| &shown.picture)),
        compared(beside),
    ];
    Page {
        title: &title,
        body: body.into_iter().collect(),
        data: Some(diagram::data(pictures)),
        styles: &[look::STYLES, &[diagram::STYLE]].concat(),
        scripts: &[look::SCRIPTS, &diagram::SCRIPTS].concat(),
    }
    .render()
}

/// What went wrong in a run, and what that was like for the client that all runs are looked at with.
fn under(run: &Drawn) -> Markup {
    let report = &run.report;
    let story = run.shown.as_ref().map(|shown| lead::story(&shown.story));
    markup!(
        "<section>\n<h2>Under {0}: <span class=\"verdict {1}\">{1}</span></h2>\n{2}{3}{4}</section>\n",
        report.behaviour,
        report.verdict.name(),
        lead::answer(report),
        lead::told(run),
        story.unwrap_or_default()
    )
}

/// Where each run parts from the first.
fn partings(runs: &[Drawn]) -> Markup {
    let (first, others) = runs.split_first().expect("there are several");
    let parted = others.iter().map(|other| {
        let parting = Parting::of(picture(first)?, picture(other)?);
        Some(match parting {
            None => markup!(
                "<p>Under {} everything happens as under {}.</p>\n",
                other.report.behaviour,
                first.report.behaviour
            ),
            Some(parting) => {
                let under = |run: &Drawn, told| {
                    let next = next(told, parting.at);
                    markup!("<li>under {}, {}</li>\n", run.report.behaviour, next)
                };
                markup!(
                    "<p>Until <a href=\"{}\">{}</a> the runs are identical under {} and {}. \
                     Then:</p>\n\
                     <ul>\n{}{}</ul>\n",
                    in_diagram(parting.at, None),
                    instant(parting.at),
                    first.report.behaviour,
                    other.report.behaviour,
                    under(first, parting.one.as_ref()),
                    under(other, parting.other.as_ref())
                )
            }
        })
    });
    markup!(
        "<section>\n<h2 id=\"parting\">Where the runs diverge</h2>\n{}</section>\n",
        parted.flatten().collect::<Markup>()
    )
}

fn picture(run: &Drawn) -> Option<&Picture> {
    run.shown.as_ref().ok().map(|shown| &shown.picture)
}

/// What happens next in a run that parts from another at `at`.
fn next(told: Option<&Told>, at: u64) -> Markup {
    match told {
        None => markup!("nothing more happens."),
        Some(told) if told.at == at => markup!("<strong>{}</strong> {}.", told.who, told.what),
        Some(Told { at, who, what }) => {
            markup!("<strong>{}</strong> {}, at {}.", who, what, instant(*at))
        }
    }
}

/// The figures of all runs in columns, and the commands that repeat them.
fn compared(Beside { runs, replays }: &Beside) -> Markup {
    let mut table = Table::new("Figures").text("Figure");
    for run in runs {
        table = table.text(&run.report.behaviour);
    }
    let mut columns: Vec<_> = runs
        .iter()
        .map(|run| facts(&run.report).into_iter())
        .collect();
    while let Some(cells) = columns
        .iter_mut()
        .map(Iterator::next)
        .collect::<Option<Vec<_>>>()
    {
        let mut row = vec![Cell::text(cells[0].0)];
        row.extend(cells.into_iter().map(|(_, value)| Cell::html(value)));
        table.row(row);
    }
    let replays = replays.iter();
    let replays = replays.map(|replay| markup!("<p>{}</p>\n", command(replay)));
    markup!(
        "<section>\n<h2 id=\"figures\">Figures</h2>\n{}{}</section>\n",
        table.render(),
        replays.collect::<Markup>()
    )
}
