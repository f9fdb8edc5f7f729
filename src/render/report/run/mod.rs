//! The HTML page of a run: an overview, a summary, the timeline, the findings and the metrics.

mod bounced_clients;
mod capture;
mod cause;
mod logs;
mod overview;
mod side_by_side;
mod summary;
mod timeline;

use capture::RunPageDetails;
pub use capture::{RunPageData, capture, capture_verified};
pub use side_by_side::{SideBySideRuns, page as side_by_side_page};

use percent_encoding::utf8_percent_encode;
use rebound_batch::baseline::FindingWithStatus;
use rebound_batch::verify::RunSpec;
use rebound_sim::results::{Finding, RedirectChainHop};
use rebound_sim::scenario::programs::ProgramReport;
use rebound_view::TimeWindow;

use super::{baseline, fix};
use crate::exit::Failure;
use crate::render::html::chart::run_figure;
use crate::render::html::{self, Cell, Markup, Table, code, command, markup};
use crate::render::text::format::{
    self, RunOrSweepMetrics, URI_ESCAPED, count, found_by, grouped, instant, unvalidated,
};
use crate::render::text::summary::findings;
use crate::render::text::{executions, programs};

/// Renders the page.
pub fn page(run: &RunPageData, since: &[FindingWithStatus]) -> String {
    let report = &run.report;
    let details = run.details.as_ref();
    let title = format::run_title(report);
    let verdict = html::verdict(report.verdict, report.verdict.name());

    // A stored result that could not be run again has no details, and lacks these parts.
    let with_details =
        |part: &dyn Fn(&RunPageDetails) -> Markup| details.map(part).unwrap_or_default();
    let body = [
        with_details(&|_| markup!("<a class=\"skip\" href=\"#detail\">To the diagram</a>\n")),
        html::heading(&title, &markup!("{}{}", verdict, found_by(report))),
        overview::render(run),
        with_details(&|details| html::caveats(&details.warnings)),
        with_details(&scenario_section),
        summary::outages(run),
        baseline::section(since),
        summary::section(run),
        run.explanation
            .fix
            .as_ref()
            .map(fix::section)
            .unwrap_or_default(),
        bounced_clients::section(run),
        run.cause
            .as_ref()
            .map_or_else(Markup::default, cause::section),
        timeline::section(details.map(|details| &details.timeline)),
        details.map(summarized_nodes).unwrap_or_default(),
        render_findings(run),
        render_programs(&run.report.programs),
        with_details(&|details| details.logs.section()),
        markup!(
            "<details id=\"figures\">\n<summary>Figures and hashes</summary>\n{}</details>\n",
            html::facts(&labelled_metrics(run))
        ),
    ];

    let timelines = details.map(|details| (&*report.version, &details.timeline));
    timeline::page(&title, body, timelines.into_iter())
}

/// Executes a run, and renders the chart and the explanation for a row of another page.
pub fn excerpt(case: &RunSpec) -> Result<Markup, Failure> {
    let run = capture(
        &case.recorded()?,
        TimeWindow {
            from: 0,
            until: Some(0),
        },
    )?;
    let details = run.details.as_ref().map_err(Failure::usage)?;
    let caption = markup!("Seed {}. Faults are shaded.", case.seed);
    let chart = (!details.chart.is_empty())
        .then(|| run_figure(&details.chart, &run.report.scenario, caption));
    Ok(markup!("{}{}", chart, summary::story(&details.story)))
}

/// Renders the note that says how to see the nodes that have no lane.
fn summarized_nodes(details: &RunPageDetails) -> Markup {
    details
        .focus
        .as_ref()
        .map_or_else(Markup::default, |focus| {
            markup!(
                "<p class=\"note\">{} share one lane, and their similar events one row. \
             <code>rebound replay</code> with <code>--node NAME</code> shows one of them.</p>\n",
                focus.name_others()
            )
        })
}

/// Renders the scenario's description and source.
fn scenario_section(details: &RunPageDetails) -> Markup {
    let description = details
        .description
        .as_ref()
        .map(|text| markup!("<p class=\"about\">{}</p>\n", text));
    let source = details.source.as_ref().map(|source| {
        markup!(
            "<details class=\"about\">\n<summary>Source</summary>\n<p>{}</p>\n</details>\n",
            source
        )
    });
    description.into_iter().chain(source).collect()
}

fn render_programs(all: &[ProgramReport]) -> Markup {
    let paragraph = |program| {
        markup!(
            "<p class=\"about\">Program for {}</p>\n",
            programs::describe(program)
        )
    };
    let children = executions::named(all)
        .flat_map(|(name, execution)| executions::describe_children(&name, execution, usize::MAX))
        .map(|sentence| markup!("<p class=\"about\">{}</p>\n", sentence));
    all.iter().map(paragraph).chain(children).collect()
}

/// Returns the labelled metrics of a run. Runs of one scenario have the same labels.
fn labelled_metrics(run: &RunPageData) -> Vec<(&'static str, Markup)> {
    let report = &run.report;
    let text = |text: String| markup!("{}", text);

    let mut facts = vec![("events", text(format::events(report)))];
    let totals = RunOrSweepMetrics::of_run(report)
        .explained(&run.explanation)
        .named()
        .into_iter();
    facts.extend(totals.map(|(name, value)| (name, text(value))));
    facts.extend([
        (
            "connections",
            markup!("{} opened", grouped(report.connections_opened)),
        ),
        ("scenario", code(&report.scenario_hash)),
        ("trace", code(&report.trace_hash)),
    ]);
    if let Some(real) = &report.real_servers {
        facts.push(("not judged", text(format::not_judged(real))));
    }
    if let Some(what) = &report.not_compared {
        facts.push(("from source", text(unvalidated(what))));
    }
    facts
}

/// Renders the worst finding of each cause, with the others folded below it.
fn render_findings(run: &RunPageData) -> Markup {
    let report = &run.report;
    let mut html = markup!("<section>\n<h2 id=\"findings\">Findings</h2>\n");
    if report.findings.is_empty() {
        html.push(markup!("<p>No check found anything.</p>\n"));
    }

    for cause in report.by_cause() {
        let mut articles = cause
            .worst_first()
            .into_iter()
            .map(|finding| finding_article(finding, run));
        html.push(articles.next().unwrap_or_default());
        let others = articles.len() as u64;
        if others > 0 {
            html.push(markup!(
                "<details class=\"alike\">\n<summary>{} like this</summary>\n{}</details>\n",
                count(others, "more finding"),
                articles.collect::<Markup>()
            ));
        }
    }

    let kept = report.findings.len() as u64;
    let total: u64 = report
        .findings_total
        .values()
        .fold(0, |sum, findings| sum.saturating_add(*findings));
    if total > kept {
        html.push(markup!(
            "<p>{} more findings were counted but not kept.</p>\n",
            grouped(total - kept)
        ));
    }
    html.push(markup!("</section>\n"));
    html
}

fn finding_article(finding: &Finding, run: &RunPageData) -> Markup {
    let mut html = markup!(
        "<article>\n<h3>{} {}</h3>\n<p>{}</p>\n",
        finding.check.name(),
        findings::circumstances(finding),
        html::prose(&run.abbreviations().explanation(finding))
    );
    if run.details.is_ok() {
        html.push(markup!(
            "<p><a href=\"{}\">Show it in the diagram</a></p>\n",
            finding_fragment(finding)
        ));
    }
    if !finding.chain.is_empty() {
        let summary = count(finding.chain.len() as u64, "redirect");
        html.push(html::details(&summary, &render_chain(&finding.chain)));
    }
    html.push(markup!("<p>{}</p>\n</article>\n", command(&finding.replay)));
    html
}

/// Returns the URL fragment that shows a finding on the timeline.
fn finding_fragment(finding: &Finding) -> String {
    timeline_fragment(finding.shows_at(), finding.client.as_deref())
}

/// Returns the URL fragment for a time and client on the timeline.
fn timeline_fragment(at_ns: u64, client: Option<&str>) -> String {
    let client = client.map_or(String::new(), |client| {
        format!("&client={}", utf8_percent_encode(client, URI_ESCAPED))
    });
    format!("#t={at_ns}ns{client}")
}

/// The number of hops shown at each end of a long redirect chain.
const HOPS_SHOWN: usize = 20;

fn render_chain(hops: &[RedirectChainHop]) -> Markup {
    let mut table = Table::new("The redirects of the command")
        .number("At")
        .text("From")
        .text("To")
        .text("Bounce")
        .text("The node's own state");
    let omitted = HOPS_SHOWN..hops.len().saturating_sub(HOPS_SHOWN);
    for (index, hop) in hops.iter().enumerate() {
        if omitted.contains(&index) {
            if index == omitted.start {
                let more = grouped(omitted.len() as u64);
                table.row(vec![Cell::text(&format!("… {more} more"))]);
            }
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
