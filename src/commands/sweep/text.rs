//! The text output of `rebound sweep`.

use std::iter::once;
use std::sync::Arc;

use itertools::Itertools;
use rebound_batch::advice::report::FindingFix;
use rebound_batch::{Seeds, SweepProgress};
use rebound_sim::results::{
    ChainLengthBucket, MODEL, SweepExtensions, SweepReport, TruncatedSeedList, Verdict,
};
use rebound_sim::scenario::Plan;

use super::featured::FeaturedRun;
use super::finished::FinishedSweep;
use crate::output::{Output, Style};
use crate::render::report::command_line;
use crate::render::text::format::{
    RunOrSweepMetrics, abridged, count, figure_rows, grouped, not_judged_row, rate, row, share,
    short_span, unvalidated_row, verdict, wrapped_row,
};
use crate::render::text::programs;
use crate::render::text::summary::Abbreviations;
use crate::render::text::summary::owners::{excuse, folded_text, is_folded, owner_names};
use crate::render::text::summary::warnings;
use crate::render::text::summary::{SummaryOpening, findings, paragraph, worst_seed};
use crate::render::text::table::AlignedTable;
use crate::render::text::table::TextAlign::{Left, Right};
use crate::render::text::{baseline, latency, width};

/// Returns the whole text. For a flagged sweep, the last line is a replay command.
pub fn text(
    out: &Output,
    finished: &FinishedSweep<'_>,
    featured: Option<&FeaturedRun>,
    fix: Option<&FindingFix>,
) -> String {
    let report = finished.report;
    let mut text = format!(
        "{}, seeds {}: {}{}\n",
        programs::subject(&report.scenario, &report.behaviour),
        finished.seeds,
        verdict(out, finished.verdict()),
        excuse(
            finished.fail_on,
            finished.verdict(),
            finished.deciding_verdict()
        )
    );
    if !out.quiet() {
        text.push_str(&render_body(out, finished, featured, fix));
    } else if finished.verdict() == Verdict::Inconclusive {
        let caveats = SummaryOpening::of_sweep(report).caveats;
        text.extend(caveats.first().map(|caveat| paragraph(caveat, "")));
    }
    if let Some(seed) = featured_seed(finished) {
        if !out.quiet() {
            text += &format!("\nTo see the events of seed {seed}:\n");
        }
        text.push_str(&finished.replay(seed));
        text.push('\n');
    }
    text
}

/// Returns the opening, the main finding with its fix, the next command and the figures.
fn render_body(
    out: &Output,
    finished: &FinishedSweep<'_>,
    featured: Option<&FeaturedRun>,
    fix: Option<&FindingFix>,
) -> String {
    let report = finished.report;
    let mut text = String::new();
    if report.seeds.done < finished.seeds.count() {
        let done = seeds_done(report, finished.seeds);
        text += &paragraph(&format!("The sweep is incomplete ({done})."), "");
    }

    let outage = featured.and_then(FeaturedRun::outage);
    let opening = SummaryOpening::of_explained_sweep(report, outage);
    for sentences in opening.paragraphs() {
        text += &paragraph(sentences, "");
    }
    let names =
        current_plan(finished).map_or_else(Abbreviations::default, |plan| Abbreviations::of(plan));
    if let Some(run) = featured {
        text += &run.text(out, fix, &names);
    }

    if let (Some(seed), Some(plan)) = (seed_to_inspect(finished), current_plan(finished)) {
        let scenario = plan.arguments();
        let options = finished.behaviour.options();
        text += &format!(
            "\nNext, look at seed {seed}:\n  rebound run {scenario} --seed {seed} {options}\n"
        );
        if featured_seed(finished).is_some()
            && let Some(keep) = command_line::to_keep_seed(plan, seed, finished.behaviour)
        {
            text += &format!("Keep it for CI:\n  {keep}\n");
            if let Some(release) = fix.and_then(FindingFix::plain_upgrade) {
                text += &format!("Then test it on the fix:\n  rebound check --version {release}\n");
            }
        }
    }

    text += &render_warnings(out, finished);
    text += &render_findings(out, report, finished.extensions);
    text += &baseline::text(&finished.followed);

    text.push('\n');
    text += &render_metrics(out, finished);
    if out.verbose() {
        text += &programs::processor_row(&finished.programs());
        text += &latency::table(&report.groups);
        text += &longest_chains(report);
        text.push('\n');
    } else {
        text += &latency::outages(&report.groups);
        text += &wrapped_row("more", "--verbose prints all figures");
    }
    text + &render_hashes(out, report)
}

/// Returns the warnings after a blank line, or nothing if there are none.
pub fn render_warnings(out: &Output, finished: &FinishedSweep<'_>) -> String {
    let Some(plan) = finished.plan else {
        return String::new();
    };
    let mut all = warnings::of_scenario(plan, finished.versions());
    all.extend(warnings::of_result(
        plan,
        &finished.report.groups,
        &finished.report.writes,
    ));
    let gap = (!all.is_empty()).then(|| "\n".to_owned());
    gap.into_iter()
        .chain(all.iter().map(|warning| warnings::text(out, warning)))
        .collect()
}

/// Returns the scenario if this build can reproduce the sweep's runs.
pub fn current_plan<'a>(finished: &FinishedSweep<'a>) -> Option<&'a Arc<Plan>> {
    if finished.report.model == MODEL {
        finished.plan
    } else {
        None
    }
}

/// Returns the figures and hashes of the runs.
pub fn summary(out: &Output, finished: &FinishedSweep<'_>) -> String {
    render_metrics(out, finished) + &render_hashes(out, finished.report)
}

fn render_metrics(out: &Output, finished: &FinishedSweep<'_>) -> String {
    let report = finished.report;
    let seeds = finished.seeds;
    let mut done = seeds_done(report, seeds);
    if report.seeds.done < seeds.count() {
        done = out.paint(Style::Warning, &done);
    }
    let speed = finished.progress.filter(|progress| progress.seeds > 0);
    let figures = RunOrSweepMetrics::of_sweep(report);
    let steps = report.steps.iter().map(|step| {
        let applied = grouped(step.applied);
        let runs = count(step.runs, "seed");
        let text = format!("{}: took effect in {applied} of {runs}", step.action);
        wrapped_row(&format!("timeline[{}]", step.index), &text)
    });

    [
        row("seeds", &done),
        wrapped_row("verdicts", &verdicts(report)),
        steps.collect(),
        figure_rows(out.verbose(), &figures),
        speed.map_or(String::new(), |progress| {
            wrapped_row("speed", &describe_speed(progress))
        }),
        unvalidated_row(report.not_compared.as_deref()),
        not_judged_row(report.real_servers.as_ref()),
        programs::rows(&finished.programs()),
    ]
    .concat()
}

fn render_hashes(out: &Output, report: &SweepReport) -> String {
    let scenario = out
        .verbose()
        .then(|| row("scenario", &report.scenario_hash));
    scenario.unwrap_or_default() + &row("digest", &report.digest)
}

fn describe_speed(progress: &SweepProgress) -> String {
    let seconds = progress.elapsed.as_secs_f64().max(1e-9);
    let nanos = u64::try_from(progress.elapsed.as_nanos()).unwrap_or(u64::MAX);
    format!(
        "{} seeds/s, {} events/s, {} in {}",
        rate(progress.seeds as f64 / seconds),
        rate(progress.events as f64 / seconds),
        count(progress.events, "event"),
        short_span(nanos)
    )
}

/// Formats progress such as `40 of 100 done: stopped early`.
pub fn seeds_done(report: &SweepReport, seeds: &Seeds) -> String {
    let done = report.seeds.done;
    let early = if done < seeds.count() {
        ": stopped early"
    } else {
        ""
    };
    format!(
        "{} of {} done{early}",
        grouped(done),
        grouped(seeds.count())
    )
}

/// Formats the number of runs with each verdict.
pub fn verdicts(report: &SweepReport) -> String {
    format!(
        "{} clean, {} flagged ({}), {} inconclusive",
        grouped(report.verdicts.clean),
        grouped(report.verdicts.flagged),
        share(report.verdicts.flagged, report.seeds.done),
        grouped(report.verdicts.inconclusive)
    )
}

/// Lists the seeds with the longest chains, unless no command was redirected twice.
pub fn worst(report: &SweepReport) -> Option<String> {
    if report.hops.max_chain <= 1 {
        return None;
    }
    let worst = report.worst_seeds.iter();
    let worst = worst.map(|worst| format!("{} ({})", worst.seed, worst.max_chain));
    let worst = worst.collect::<Vec<_>>().join(", ");
    Some(format!("{worst}: seed (longest chain)"))
}

/// Returns the table of findings by check and cause, and the seeds that are worth a look.
fn render_findings(out: &Output, report: &SweepReport, extensions: &SweepExtensions) -> String {
    let mut text = findings_table(out, report, extensions);
    let lists = seed_lists(out, report, extensions);
    if !lists.is_empty() {
        text.push('\n');
        text.push_str(&lists);
    }
    text
}

/// Returns a row for each check and each of its causes. Folded checks are only named.
fn findings_table(out: &Output, report: &SweepReport, extensions: &SweepExtensions) -> String {
    let mut table =
        AlignedTable::new(2, [Left, Right, Right, Right, Left, Left]).min_widths(&[18, 6, 6, 10]);
    table.push(["check", "seeds", "", "findings", "first seed", "owner"]);
    let mut push = |label: &str, seeds, findings, first_seed: &str, owner: &str| {
        let share = share(seeds, report.seeds.done);
        table.push([
            label,
            &grouped(seeds),
            &share,
            &grouped(findings),
            first_seed,
            owner,
        ]);
    };

    let owner_of = |check: &str| {
        extensions
            .owners
            .of(check, None)
            .pop_first()
            .unwrap_or_default()
    };
    let ranked = report
        .findings
        .iter()
        .sorted_by_key(|(check, _)| owner_of(check));
    // A check other than lost writes is folded if the scenario's faults make its findings
    // unavoidable.
    let (folded, shown): (Vec<_>, Vec<_>) =
        ranked.partition(|(check, _)| !out.verbose() && is_folded(check, owner_of(check)));
    for &(check, findings) in &shown {
        let seeds = report.finding_seeds.get(check).copied().unwrap_or(0);
        let first_seed = report.finding_first.get(check).map_or("", String::as_str);
        push(check, seeds, *findings, first_seed, "");
        for (cause, tally) in report.causes.get(check).into_iter().flatten() {
            push(
                &format!("  {cause}"),
                tally.runs,
                tally.findings,
                &tally.first_seed,
                &owner_names(&extensions.owners.of(check, Some(cause))),
            );
        }
    }

    let mut text = String::new();
    if !shown.is_empty() {
        // In a narrow terminal, the owner takes the place of the number of findings.
        let is_narrow = table.width() > width::table();
        text = format!(
            "\n{}",
            table.render_columns((1..6).filter(|column| *column != 3 || !is_narrow))
        );
    }
    text + &folded_text(folded.iter().map(|(check, _)| check))
}

/// Returns the rows that name the flagged, the inconclusive and the worst seeds.
fn seed_lists(out: &Output, report: &SweepReport, extensions: &SweepExtensions) -> String {
    let mut lists = seed_row(out, "flagged", &report.flagged_seeds);
    if let Some(note) = findings::unlisted_seeds_note(&report.flagged_seeds) {
        lists += &wrapped_row("", &note);
    }
    lists.push_str(&seed_row(out, "inconclusive", &report.inconclusive_seeds));
    for (label, seed, harm) in findings::worst_runs(&extensions.notable) {
        lists += &wrapped_row(label, &format!("{harm}, in seed {seed}"));
    }
    if out.verbose()
        && let Some(worst) = worst(report)
    {
        lists.push_str(&wrapped_row("worst", &worst));
    }
    lists
}

/// The histogram's width limit, even on a wider terminal.
const HISTOGRAM_COLUMNS: usize = 80;

/// Returns a histogram of the runs by their longest redirect chain.
fn longest_chains(report: &SweepReport) -> String {
    let label = |lengths: &ChainLengthBucket| match (lengths.from, lengths.to) {
        (0, _) => "none".to_owned(),
        (from, to) if from == to => grouped(from),
        (from, to) => format!("{} to {}", grouped(from), grouped(to)),
    };
    let chains = &report.longest_chains;
    let Some(most) = chains.iter().map(|lengths| lengths.seeds).max() else {
        return String::new();
    };

    let mut table = AlignedTable::new(2, [Right; 3]).min_widths(&[0, 0, 6]);
    table.push(["redirects", "seeds"]);
    for lengths in chains {
        table.push([
            label(lengths),
            grouped(lengths.seeds),
            share(lengths.seeds, report.seeds.done),
        ]);
    }

    let columns = HISTOGRAM_COLUMNS.min(width::text());
    let room = columns.saturating_sub(table.width() + 2).max(1);
    let bars = chains.iter().map(|lengths| {
        let length = u128::from(lengths.seeds) * room as u128 / u128::from(most.max(1));
        // Even the smallest bucket gets a visible bar.
        format!("  {}", "█".repeat((length as usize).max(1)))
    });

    let mut text = "\n  the longest chain of each seed\n".to_owned();
    // The table's header has no bar.
    for (line, bar) in table.lines().zip(once(String::new()).chain(bars)) {
        text += &format!("{line}{bar}\n");
    }
    text
}

/// The most seeds that a row names without `--verbose`.
const BRIEF_SEEDS: usize = 10;

fn seed_row(out: &Output, label: &str, seeds: &TruncatedSeedList) -> String {
    if seeds.count == 0 {
        return String::new();
    }

    let listed = if out.verbose() || seeds.first.len() <= BRIEF_SEEDS {
        abridged(&seeds.first, seeds.count)
    } else {
        abridged(&seeds.first[..BRIEF_SEEDS], seeds.count) + " (--verbose)"
    };
    wrapped_row(label, &format!("seeds {listed}"))
}

/// Returns the seed to explain and recommend, which is the worst flagged one.
pub fn featured_seed(finished: &FinishedSweep<'_>) -> Option<u64> {
    worst_seed::of_sweep(finished.report, finished.extensions, finished.fail_on)
}

/// Returns the featured seed or, if no run is flagged, the first inconclusive one.
pub fn seed_to_inspect(finished: &FinishedSweep<'_>) -> Option<u64> {
    let report = finished.report;
    featured_seed(finished).or_else(|| report.inconclusive_seeds.first.first()?.parse().ok())
}
