//! The page of a run. It begins with what went wrong, in a sentence and a picture. The diagram of the
//! whole run follows, then the findings, which link to the diagram, and the figures.

mod beside;
mod cause;
mod diagram;
mod drawn;
mod lead;
mod logs;

pub use beside::{Beside, page as pages_beside};
use drawn::Shown;
pub use drawn::{Drawn, draw};

use rebound_batch::across::Followed;
use rebound_engine::Duration;
use rebound_sim::results::{ChainHop, Finding, RunReport};

use super::{followed, look};
use crate::render::html::{self, Cell, Markup, Page, Table, command, markup};
use crate::render::text::format::{
    self, bounced_clients, commands, count, counts, found_by, grouped, instant, redirects,
    unconfirmed, writes,
};

/// The page, as HTML.
pub fn page(run: &Drawn, since: &[Followed]) -> String {
    let report = &run.report;
    let shown = run.shown.as_ref();
    let title = format!(
        "{} under {}, seed {}",
        report.scenario, report.behaviour, report.seed
    );
    let verdict = markup!(
        "Run: <span class=\"verdict {0}\">{0}</span>{1}",
        report.verdict.name(),
        found_by(report)
    );
    let skip = match shown {
        Ok(_) => Markup::fixed("<a class=\"skip\" href=\"#diagram\">To the diagram</a>\n"),
        Err(_) => Markup::default(),
    };
    let body = [
        skip,
        html::heading(&title, &verdict),
        lead::answer(report),
        shown
            .map(|shown| html::caveats(&shown.warnings))
            .unwrap_or_default(),
        shown.map(about).unwrap_or_default(),
        followed::section(since),
        lead::section(run),
        run.cause
            .as_ref()
            .map_or_else(Markup::default, cause::section),
        diagram::section(shown.map(|shown| &shown.picture)),
        findings(report, shown.is_ok()),
        shown.map(|shown| shown.logs.section()).unwrap_or_default(),
        markup!(
            "<details id=\"figures\">\n<summary>Figures and hashes</summary>\n{}</details>\n",
            html::facts(&facts(report))
        ),
    ];
    let styles = [look::STYLES, &[diagram::STYLE]].concat();
    let scripts = match shown {
        Ok(_) => [look::SCRIPTS, &diagram::SCRIPTS].concat(),
        Err(_) => look::SCRIPTS.to_vec(),
    };
    Page {
        title: &title,
        body: body.into_iter().collect(),
        data: shown.ok().map(|shown| {
            let one = (report.behaviour.as_str(), &shown.picture);
            diagram::data(std::iter::once(one))
        }),
        styles: &styles,
        scripts: &scripts,
    }
    .render()
}

/// What the run's scenario is about, and where it comes from.
fn about(shown: &Shown) -> Markup {
    let mut html = Markup::default();
    if let Some(description) = &shown.description {
        html.push(markup!("<p class=\"about\">{}</p>\n", description));
    }
    if let Some(source) = &shown.source {
        html.push(markup!(
            "<details class=\"about\">\n<summary>Source</summary>\n<p>{}</p>\n\
             </details>\n",
            source
        ));
    }
    html
}

/// The figures of a run, each with its name; runs of one scenario have the same ones.
fn facts(report: &RunReport) -> Vec<(&'static str, Markup)> {
    let text = |text: String| markup!("{}", text);
    let code = |text: &str| markup!("<code>{}</code>", text);
    let events = format!(
        "{} in {} of virtual time",
        grouped(report.events),
        Duration(report.virtual_ns)
    );
    let mut facts = vec![
        ("events", text(events)),
        ("clients", text(bounced_clients(&report.clients))),
        ("commands", text(commands(&report.commands))),
        ("writes", text(writes(&report.writes))),
        ("redirects", text(redirects(&report.hops, &report.bounces))),
        ("errors", text(counts(&report.errors))),
        (
            "connections",
            markup!("{} opened", grouped(report.connections_opened)),
        ),
        ("scenario", code(&report.scenario_hash)),
        ("trace", code(&report.trace_hash)),
    ];
    if let Some(real) = &report.real_servers {
        facts.push(("not judged", text(format::not_judged(real))));
    }
    if let Some(what) = &report.not_compared {
        facts.push(("from source", text(unconfirmed(what))));
    }
    facts
}

fn findings(report: &RunReport, drawn: bool) -> Markup {
    let mut html = markup!("<section>\n<h2 id=\"findings\">Findings</h2>\n");
    if report.findings.is_empty() {
        html.push(markup!("<p>No check found anything.</p>\n"));
    }
    for finding in &report.findings {
        html.push(tell(finding, drawn));
    }
    let kept = report.findings.len() as u64;
    let total: u64 = report
        .findings_total
        .values()
        .fold(0, |sum, n| sum.saturating_add(*n));
    if total > kept {
        html.push(markup!(
            "<p>{} more findings were counted but not kept.</p>\n",
            grouped(total - kept)
        ));
    }
    html.push(markup!("</section>\n"));
    html
}

fn tell(finding: &Finding, drawn: bool) -> Markup {
    let who: Markup = format::about(finding)
        .map(|part| markup!(", {}", part))
        .collect();
    let mut html = markup!(
        "<article>\n<h3>{} at {}{}</h3>\n<p>{}</p>\n",
        finding.check.name(),
        instant(finding.at_ns),
        who,
        finding.why
    );
    if drawn {
        html.push(markup!(
            "<p><a href=\"{}\">Show it in the diagram</a></p>\n",
            link(finding)
        ));
    }
    if !finding.chain.is_empty() {
        html.push(markup!(
            "<details>\n<summary>{}</summary>\n{}</details>\n",
            count(finding.chain.len() as u64, "redirect"),
            chain(&finding.chain)
        ));
    }
    html.push(markup!("<p>{}</p>\n</article>\n", command(&finding.replay)));
    html
}

/// Where a finding is in the diagram.
fn link(finding: &Finding) -> String {
    in_diagram(finding.shows_at(), finding.client.as_deref())
}

/// A place in the diagram.
fn in_diagram(at_ns: u64, client: Option<&str>) -> String {
    let client = client.map_or(String::new(), |client| {
        format!("&client={}", in_link(client))
    });
    format!("#t={at_ns}ns{client}")
}

/// A client's name in a link: what has a meaning there is escaped.
fn in_link(name: &str) -> String {
    let mut text = String::new();
    for byte in name.bytes() {
        match byte {
            b if b.is_ascii_alphanumeric() || b"-_./~".contains(&b) => text.push(b as char),
            b => text.push_str(&format!("%{b:02X}")),
        }
    }
    text
}

/// Hops of a chain that are shown at its beginning, and again at its end.
const SHOWN: usize = 20;

fn chain(hops: &[ChainHop]) -> Markup {
    let mut table = Table::new("The redirects of the command")
        .number("At")
        .text("From")
        .text("To")
        .text("Back?")
        .text("The node's own state");
    for (place, hop) in hops.iter().enumerate() {
        if hops.len() > 2 * SHOWN && place == SHOWN {
            let left = (hops.len() - 2 * SHOWN) as u64;
            table.row(vec![Cell::text(&format!("… {} more", grouped(left)))]);
        }
        if hops.len() > 2 * SHOWN && (SHOWN..hops.len() - SHOWN).contains(&place) {
            continue;
        }
        table.row(vec![
            Cell::number(&instant(hop.at_ns), hop.at_ns as f64),
            Cell::text(&hop.what.node),
            Cell::text(&hop.what.to),
            Cell::text(if hop.what.bounce { "BOUNCE" } else { "" }),
            Cell::text(&hop.what.belief),
        ]);
    }
    table.render()
}
