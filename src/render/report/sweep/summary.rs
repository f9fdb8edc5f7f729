//! The text sections of a sweep's page: verdict, totals, findings by check, and the worst seeds.

use itertools::Itertools;
use rebound_engine::CompactSort;
use rebound_sim::results::{HarmTotals, SweepReport, TruncatedSeedList, Verdict};

use crate::render::html::{self, Cell, Markup, Table, code, command, markup};
use crate::render::report::command_line;
use crate::render::text::format::{
    RunOrSweepMetrics, abridged, count, grouped, has_unjudged_parts, not_judged, share, unvalidated,
};
use crate::render::text::programs;
use crate::render::text::summary::findings::{typical_harm, unlisted_seeds_note, worst_runs};
use crate::render::text::summary::owners::owner_names;
use crate::render::text::summary::{SummaryOpening, step_count};

const OTHER_SEEDS: &str = "The same command explains any other seed on this page.";

/// The number of flagged seeds above which their list is folded.
const MAX_UNFOLDED_SEEDS: usize = 100;

/// Returns the page title.
pub fn title(report: &SweepReport) -> String {
    format!(
        "{} under {}, seeds {}",
        report.scenario, report.version, report.seeds
    )
}

/// Renders the title, the verdict and the impact.
pub fn heading(report: &SweepReport) -> Markup {
    let verdict = verdict(report);
    let word = if report.verdicts.total() == 0 {
        "nothing ran"
    } else {
        verdict.name()
    };
    let below = markup!(
        "Sweep: {}, {} of {} seeds done.",
        html::verdict(verdict, word),
        grouped(report.seeds.done),
        grouped(requested_seeds(report))
    );
    let mut html = html::heading(&title(report), &below);
    let answer = SummaryOpening::of_sweep(report, None);
    html.push(html::answer(&answer.caveats, &answer.impact));
    html
}

/// Explains the most important finding, and names the seeds that did the most harm.
pub fn notable(report: &SweepReport, worst_seed: Option<&str>) -> Markup {
    let runs = &report.notable_runs;
    let mut facts = Vec::new();
    if let Some(seed) = worst_seed {
        let run = command(&run_line(report, seed));
        facts.push((
            "worst seed",
            markup!("Start with seed {}: {}<br>{}", seed, run, OTHER_SEEDS),
        ));
    } else {
        let run = command(&run_line(report, &report.seeds.from));
        facts.push(("first seed", markup!("{}<br>{}", run, OTHER_SEEDS)));
    }
    if let Some(found) = &runs.finding {
        let seed = &found.seed;
        let owner = found.owner.name();
        let text = format!("Seed {seed} (owner: {owner}): {}", found.why);
        facts.push((found.check.name(), html::prose(&text)));
    }
    for (label, seed, harm) in worst_runs(runs) {
        let text = markup!("{}, in seed {}", harm, seed);
        facts.push((label, text));
    }

    html::section("What happened", &html::facts(&facts))
}

/// Returns the overall verdict. An unfinished sweep is never clean, since any missing seed could be
/// flagged.
pub fn verdict(report: &SweepReport) -> Verdict {
    let verdicts = &report.verdicts;
    if verdicts.flagged > 0 {
        Verdict::Flagged
    } else if verdicts.inconclusive > 0 || report.seeds.done < requested_seeds(report) {
        Verdict::Inconclusive
    } else {
        Verdict::Clean
    }
}

/// Returns the number of seeds requested.
fn requested_seeds(report: &SweepReport) -> u64 {
    let number = |text: &str| text.parse::<u64>().unwrap_or(0);
    number(&report.seeds.to).saturating_sub(number(&report.seeds.from))
}

/// Renders the totals over all runs.
pub fn facts(report: &SweepReport, harm: HarmTotals) -> Markup {
    let text = |text: String| markup!("{}", text);

    let totals = RunOrSweepMetrics::of_sweep(report)
        .with_risk(harm.writes_at_risk)
        .named()
        .into_iter();
    let mut facts: Vec<_> = totals.map(|(name, value)| (name, text(value))).collect();
    facts.extend([
        (
            "connections",
            markup!("{} opened", grouped(report.connections_opened)),
        ),
        ("events", text(grouped(report.events))),
        ("scenario", code(&report.scenario_hash)),
        ("model", text(report.model.clone())),
        ("digest", code(&report.digest)),
    ]);

    if let Some(options) = programs::options(&report.overrides) {
        facts.push(("programs", code(&options)));
    }
    for step in &report.steps {
        facts.push(("step", html::prose(&step_count(step))));
    }
    if let Some(real) = &report.real_servers {
        facts.push(("not judged", text(not_judged(real))));
    }
    // These are the model's rules that were not validated against a real server.
    if let Some(what) = &report.not_compared {
        facts.push(("from source", text(unvalidated(what))));
    }
    html::facts(&facts)
}

/// Renders the findings by check, ordered by their harm and by the number of runs affected.
pub fn findings(report: &SweepReport) -> Markup {
    const TITLE: &str = "Findings by check";
    let seeds = |check| report.finding_seeds.get(check).copied().unwrap_or(0);
    let mut checks: Vec<_> = report
        .findings
        .iter()
        .filter(|(_, found)| **found > 0)
        .collect();
    // The sort is stable, so ties stay in alphabetical order.
    checks
        .compact_sort_by_key(|(check, _)| (typical_harm(check), std::cmp::Reverse(seeds(*check))));
    if checks.is_empty() {
        return html::section(TITLE, &markup!("<p>No check found anything.</p>\n"));
    }

    let mut table = Table::new("Findings of each check in all runs")
        .text("Check")
        .number("Runs affected")
        .number("Share")
        .number("Findings")
        .text("Causes")
        .text("Owners")
        .number("First seed")
        .sortable();

    let runs = report.verdicts.total();
    for (check, &found) in checks {
        let seeds = seeds(check);
        let causes = report.causes.get(check).into_iter().flatten();
        let mut causes =
            causes.map(|(cause, tally)| format!("{cause}: {}", grouped(tally.findings)));
        let first = report.finding_first.get(check).map_or("", String::as_str);
        table.row(vec![
            Cell::text(check),
            Cell::count(seeds),
            Cell::number(&share(seeds, runs), seeds as f64).bar(seeds as f64 / runs.max(1) as f64),
            Cell::count(found),
            Cell::text(&causes.join(", ")),
            Cell::text(&owner_names(&report.owners.of(check, None))),
            seed_cell(first),
        ]);
    }
    html::section(TITLE, &table.render())
}

/// Renders the seeds with the longest chains, and the lowest inconclusive seeds.
pub fn worst(report: &SweepReport) -> Markup {
    let mut section = Markup::default();

    // One redirect is how a failover should look.
    let seeds: Vec<_> = report
        .worst_seeds
        .iter()
        .filter(|seed| seed.max_chain > 1)
        .collect();
    if seeds.is_empty() {
        section.push(markup!("<p>{}</p>\n", describe_short_chains(report)));
    } else {
        let mut table = Table::new("The seeds with the longest chains of redirects")
            .number("Seed")
            .number("Longest chain")
            .sortable();
        let chains = report.worst_seeds.iter().map(|seed| seed.max_chain);
        let most = chains.fold(1, u64::max) as f64;
        for seed in seeds {
            table.row(vec![
                seed_cell(&seed.seed),
                Cell::count(seed.max_chain).bar(seed.max_chain as f64 / most),
            ]);
        }
        section.push(table.render());
    }

    if report.flagged_seeds.count == 0 {
        section.push(markup!("<p>No run was flagged.</p>\n"));
    }
    section.push(inconclusive_seeds(&report.inconclusive_seeds));
    html::section("Seeds worth a look", &section)
}

/// Lists the flagged seeds.
pub fn flagged_seeds(report: &SweepReport) -> Markup {
    let seeds = &report.flagged_seeds;
    if seeds.count == 0 {
        return Markup::default();
    }

    let caption = format!(
        "{}, the lowest first",
        count(seeds.first.len() as u64, "flagged seed")
    );
    let numbers = seeds.first.join(", ");
    let list = if seeds.first.len() > MAX_UNFOLDED_SEEDS {
        html::details(&caption, &markup!("<p>{}</p>\n", numbers))
    } else {
        markup!("<p>{}: {}.</p>\n", caption, numbers)
    };

    let note = unlisted_seeds_note(seeds).map(|note| markup!("<p class=\"note\">{}</p>\n", note));
    html::section("Flagged seeds", &markup!("{}{}", note, list))
}

/// Describes the redirects of a sweep in which no command was seen to get two.
fn describe_short_chains(report: &SweepReport) -> String {
    if report.commands.issued == 0 {
        return "Rebound saw no commands, so it cannot judge redirects.".to_owned();
    }
    let extent = if report.worst_seeds.is_empty() {
        ""
    } else {
        " more than once"
    };
    if has_unjudged_parts(&report.findings) {
        format!(
            "No command that Rebound saw was redirected{extent}, but some runs were not judged in full."
        )
    } else {
        format!("No command was redirected{extent} in any run.")
    }
}

fn inconclusive_seeds(seeds: &TruncatedSeedList) -> Markup {
    if seeds.count == 0 {
        return markup!("<p>No run was inconclusive.</p>\n");
    }
    let listed = abridged(&seeds.first, seeds.count);
    markup!(
        "<p>Seeds of inconclusive runs, the lowest first: {}.</p>\n",
        listed
    )
}

/// Returns the `rebound replay` command for a seed.
pub fn replay_line(report: &SweepReport, seed: &str) -> String {
    let scenario = command_line::scenario_of(report);
    command_line::for_seed("replay", &scenario, seed, &report.version)
}

/// Returns the `rebound run` command for a seed.
fn run_line(report: &SweepReport, seed: &str) -> String {
    let scenario = command_line::scenario_of(report);
    command_line::for_seed("run", &scenario, seed, &report.version)
}

/// The `f64` sort key loses precision for large seeds, which is harmless for sorting.
fn seed_cell(seed: &str) -> Cell {
    Cell::number(seed, seed.parse::<u64>().unwrap_or(0) as f64)
}
