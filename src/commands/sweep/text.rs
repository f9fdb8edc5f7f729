//! The text output of `rebound sweep`.

use std::iter::once;
use std::sync::Arc;

use itertools::Itertools;
use rebound_advice::report::FindingFix;
use rebound_batch::{Seeds, SweepProgress};
use rebound_sim::results::{ChainLengthBucket, MODEL, SweepReport, TruncatedSeedList, Verdict};
use rebound_sim::scenario::Plan;
use rebound_trial::judge::{self, Tolerance};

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
use crate::render::text::summary::owners::{excuse, owner_names};
use crate::render::text::summary::warnings;
use crate::render::text::summary::{
    OneScreenReport, PartRank, SummaryOpening, findings, paragraph, worst_seed,
};
use crate::render::text::table::AlignedTable;
use crate::render::text::table::TextAlign::{Left, Right};
use crate::render::text::{baseline, fix, latency, width};

/// Returns the whole text. For a flagged sweep, the last line is a replay command.
pub fn text(
    out: &Output,
    finished: &FinishedSweep<'_>,
    featured: Option<&FeaturedRun>,
    fix: Option<&FindingFix>,
) -> String {
    let report = finished.report;
    let mut layout = OneScreenReport::default();
    layout.required(format!(
        "{}, seeds {}: {}{}\n",
        programs::subject(&report.scenario, &report.version),
        finished.seeds,
        verdict(out, finished.verdict()),
        excuse(
            finished.fail_on,
            finished.verdict(),
            judge::verdict(finished.objections(), Tolerance::None)
        )
    ));

    if !out.quiet() {
        add_causes(&mut layout, out, finished, featured, fix);
        add_figures(&mut layout, out, finished);
        add_next_commands(&mut layout, finished, fix);
    } else if finished.verdict() == Verdict::Inconclusive
        && let Some(caveat) = SummaryOpening::sweep_caveats(report).first()
    {
        layout.required(paragraph(caveat, ""));
    }

    if let Some(seed) = featured_seed(finished) {
        if !out.quiet() {
            layout.required(format!("To see the events of seed {seed}:\n"));
        }
        layout.required(finished.replay(seed) + "\n");
    }
    layout.render(out.verbose())
}

/// Adds the opening, and the causes and the fix of the `featured` run.
fn add_causes(
    layout: &mut OneScreenReport,
    out: &Output,
    finished: &FinishedSweep<'_>,
    featured: Option<&FeaturedRun>,
    fix: Option<&FindingFix>,
) {
    let report = finished.report;
    if report.seeds.done < finished.seeds.count() {
        let done = seeds_done(report, finished.seeds);
        layout.required(paragraph(&format!("The sweep is incomplete ({done})."), ""));
    }

    let outage = featured.and_then(FeaturedRun::outage);
    let mut opening = SummaryOpening::of_sweep(report, outage.as_ref());
    if let Some(run) = featured {
        opening.impact += &format!(" Seed {} is explained below.", run.seed());
    }
    for sentences in opening.paragraphs() {
        layout.required(paragraph(sentences, ""));
    }

    if let Some(run) = featured {
        let plan = finished.plan;
        let names = plan.map_or_else(Abbreviations::default, |plan| Abbreviations::of(plan));
        run.add_to(layout, out, fix, &names);
    }
    layout.optional(PartRank::Warning, render_warnings(out, finished));
}

/// Adds the findings by check, the seeds that are worth a look, and the figures.
fn add_figures(layout: &mut OneScreenReport, out: &Output, finished: &FinishedSweep<'_>) {
    let report = finished.report;
    let table = findings_table(report);
    layout.shortenable(PartRank::MainDetail, table, name_checks(report));
    layout.required(baseline::text(&finished.followed, &finished.remarks()));

    layout.required("\n");
    layout.required(seed_lists(out, report));
    layout.optional(PartRank::Evidence, worst_rows(out, report));
    for (rank, rows) in metric_rows(out, finished) {
        match rank {
            Some(rank) => layout.optional(rank, rows),
            None => layout.required(rows),
        }
    }

    let groups = latency::groups_of_sweep(report);
    if out.verbose() {
        layout.required(programs::processor_row(&finished.programs()));
        layout.required(latency::table(&groups));
        layout.required(longest_chains(report) + "\n");
    } else {
        layout.optional(PartRank::Remark, latency::outages(&groups));
        let more = wrapped_row("more", "--verbose prints all figures");
        layout.optional(PartRank::Figures, more);
    }
    layout.required(render_hashes(out, report));
}

/// Adds the list of next commands, apart from its last entry, which replays the featured seed.
fn add_next_commands(
    layout: &mut OneScreenReport,
    finished: &FinishedSweep<'_>,
    fix: Option<&FindingFix>,
) {
    let Some(seed) = seed_to_inspect(finished) else {
        return;
    };
    let is_flagged = featured_seed(finished).is_some();
    let Some(plan) = current_plan(finished) else {
        return layout.required(if is_flagged { "\n" } else { "" });
    };

    layout.required(format!("\n{}", fix::next_command(fix)));
    let scenario = plan.arguments();
    let options = finished.version.options();
    let explain =
        format!("To explain seed {seed}:\nrebound run {scenario} --seed {seed} {options}\n");
    if !is_flagged {
        return layout.required(explain);
    }
    layout.optional(PartRank::NextCommand, explain);
    layout.required(command_line::to_find_delays(plan, seed, finished.version));

    if let Some(keep) = command_line::to_keep_seed(plan, seed, finished.version) {
        let mut commands = format!("To keep it for CI:\n{keep}\n");
        if let Some(release) = fix.and_then(FindingFix::plain_upgrade) {
            commands += &format!("To test it on the fix:\nrebound check --version {release}\n");
        }
        layout.optional(PartRank::NextCommand, commands);
    }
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
    let rows = metric_rows(out, finished).map(|(_, rows)| rows);
    rows.concat() + &render_hashes(out, finished.report)
}

/// Returns the rows of the figures. Those without a rank limit what the result claims.
fn metric_rows(out: &Output, finished: &FinishedSweep<'_>) -> [(Option<PartRank>, String); 8] {
    let report = finished.report;
    let seeds = finished.seeds;
    let mut done = seeds_done(report, seeds);
    if report.seeds.done < seeds.count() {
        done = out.paint(Style::Warning, &done);
    }
    let speed = finished.progress.filter(|progress| progress.seeds > 0);
    let at_risk = finished.report.notable_runs.harm.writes_at_risk;
    let figures = RunOrSweepMetrics::of_sweep(report).with_risk(at_risk);
    let steps = report.steps.iter().map(|step| {
        let applied = grouped(step.applied);
        let runs = count(step.runs, "seed");
        let text = format!("{}: took effect in {applied} of {runs}", step.action);
        wrapped_row(&format!("timeline[{}]", step.index), &text)
    });

    let speed = speed.map_or(String::new(), |progress| {
        wrapped_row("speed", &describe_speed(progress))
    });

    let figure = Some(PartRank::Figures);
    [
        (figure, row("seeds", &done)),
        (figure, wrapped_row("verdicts", &verdicts(report))),
        (figure, steps.collect()),
        (figure, figure_rows(out.verbose(), &figures)),
        (Some(PartRank::Remark), speed),
        (None, unvalidated_row(report.not_compared.as_deref())),
        (None, not_judged_row(report.real_servers.as_ref())),
        (None, programs::rows(&finished.programs())),
    ]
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

/// Returns the checks that have findings, the worst harm first.
fn ranked_checks(report: &SweepReport) -> impl Iterator<Item = (&String, &u64)> {
    let checks = report.findings.iter();
    checks.sorted_by_key(|(check, _)| findings::typical_harm(check))
}

/// Returns the sentence that stands for the table of findings, unless only one check has any.
fn name_checks(report: &SweepReport) -> String {
    if report.findings.len() < 2 {
        return String::new();
    }
    let describe = |(check, _): (&String, &u64)| {
        let seeds = report.finding_seeds.get(check).copied().unwrap_or(0);
        format!("{check} in {}", count(seeds, "seed"))
    };
    let checks = ranked_checks(report).map(describe).join(", ");
    format!("\n{}", paragraph(&format!("Found: {checks}."), ""))
}

/// Returns a row for each check and each of its causes.
fn findings_table(report: &SweepReport) -> String {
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

    for (check, findings) in ranked_checks(report) {
        let seeds = report.finding_seeds.get(check).copied().unwrap_or(0);
        let first_seed = report.finding_first.get(check).map_or("", String::as_str);
        push(check, seeds, *findings, first_seed, "");
        for (cause, tally) in report.causes.get(check).into_iter().flatten() {
            push(
                &format!("  {cause}"),
                tally.runs,
                tally.findings,
                &tally.first_seed,
                &owner_names(&report.owners.of(check, Some(cause))),
            );
        }
    }

    if report.findings.is_empty() {
        return String::new();
    }

    // In a narrow terminal, the owner takes the place of the number of findings.
    let is_narrow = table.width() > width::table();
    let columns = (1..6).filter(|column| *column != 3 || !is_narrow);
    format!("\n{}", table.render_columns(columns))
}

/// Returns the rows that name the flagged and the inconclusive seeds.
fn seed_lists(out: &Output, report: &SweepReport) -> String {
    let mut lists = seed_row(out, "flagged", &report.flagged_seeds);
    if let Some(note) = findings::unlisted_seeds_note(&report.flagged_seeds) {
        lists += &wrapped_row("", &note);
    }
    lists + &seed_row(out, "inconclusive", &report.inconclusive_seeds)
}

/// Returns the rows that name the worst seeds.
fn worst_rows(out: &Output, report: &SweepReport) -> String {
    let mut lists = String::new();
    for (label, seed, harm) in findings::worst_runs(&report.notable_runs) {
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
    worst_seed::of_sweep(finished.report, finished.fail_on)
}

/// Returns the featured seed or, if no run is flagged, the first inconclusive one.
pub fn seed_to_inspect(finished: &FinishedSweep<'_>) -> Option<u64> {
    let report = finished.report;
    featured_seed(finished).or_else(|| report.inconclusive_seeds.first.first()?.parse().ok())
}
