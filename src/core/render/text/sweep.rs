//! The parts of a sweep's document that its report determines.

use itertools::Itertools;
use rebound_batch::explain::ExplainedOutage;
use rebound_sim::results::{
    ChainLengthBucket, CheckId, RareFinding, SweepReport, TruncatedSeedList, Verdict,
};
use rebound_sim::scenario::programs::ProgramReport;

use super::format::{
    RunOrSweepMetrics, abridged, count, figure_rows, grouped, not_judged_row, share, short_span,
    unvalidated_row,
};
use super::summary::owners::owner_names;
use super::summary::{
    OneScreenReport, PartRank, SummaryOpening, findings, worst_check, worst_seed,
};
use super::{latency, programs};
use crate::output::{ReportView, Style};
use crate::render::document::{
    Cell, Document, RichText, Table, command, fact, fact_with, gap, line, next_command, paragraph,
    paragraphs,
};
use crate::render::report::command_line::{for_aimed_run, for_seed_of};

/// The most seeds that a row names without `--verbose`.
const BRIEF_SEEDS: usize = 10;

/// The ID of the words above the command that explains a seed. `seeds.js` knows it too.
const SEED_COMMAND: &str = "seed-command";

/// A sweep's figures, with the parts that its report lacks.
pub struct SweepFigures<'a> {
    pub report: &'a SweepReport,
    pub requested_seeds: u64,
    /// The section that compares it with earlier reports.
    pub since: Document,
    pub speed: Option<String>,
    pub programs: Vec<ProgramReport>,
}

/// The run of a sweep that its document explains.
#[derive(Copy, Clone, PartialEq, Eq)]
pub enum ExplainedRun<'a> {
    Seed(u64),
    Aimed(&'a RareFinding),
}

/// Returns the caveats and the harm. The `featured` run and its `outage` are explained after them.
pub fn opening(
    report: &SweepReport,
    requested_seeds: u64,
    featured: Option<ExplainedRun<'_>>,
    outage: Option<&ExplainedOutage>,
) -> Document {
    let mut opening = SummaryOpening::of_sweep(report, outage);
    if report.seeds.done < requested_seeds {
        let done = seeds_done(report, requested_seeds);
        opening
            .caveats
            .insert(0, format!("The sweep is incomplete ({done})."));
    }
    if let Some(ExplainedRun::Seed(seed)) = featured {
        opening.impact += &format!(" Seed {seed} is explained below.");
    }

    let ordinary = paragraph(opening.impact).classed("answer");
    let rare = rare_findings(report, featured);
    let harm_of = |check: CheckId| check.description().harm;
    let worst_rare = report
        .rare_findings()
        .first()
        .map(|rare| harm_of(rare.check));
    let is_ordinary_worse = worst_check(report).is_some_and(|it| Some(harm_of(it)) <= worst_rare);
    let harm = if is_ordinary_worse {
        ordinary + rare
    } else {
        rare + ordinary
    };
    paragraphs(opening.caveats).classed("caveat") + harm + opening.tested.map(paragraph)
}

/// Returns a paragraph for each aimed run with a rare finding. Unless the run is `featured`, the
/// command that replays it follows.
fn rare_findings(report: &SweepReport, featured: Option<ExplainedRun<'_>>) -> Document {
    let mut document = Document::default();
    let runs = report.rare_findings().iter();
    for rare in runs.unique_by(|rare| (&rare.seed, &rare.set)) {
        let is_of_run = |other: &&RareFinding| other.seed == rare.seed && other.set == rare.set;
        let of_run: Vec<_> = report.rare_findings().iter().filter(is_of_run).collect();

        let mut text = rare.describe(report.seeds.done);
        if of_run.len() > 1 {
            let checks = of_run[1..].iter().map(|other| other.check.name());
            text += &format!(" It also has {}.", checks.format(", "));
        }

        if (of_run.iter()).any(|it| featured == Some(ExplainedRun::Aimed(it))) {
            document += paragraph(text + " It is explained below.").classed("answer");
        } else {
            document += paragraph(text).classed("answer") + command(for_aimed_run(report, rare));
        }
    }
    document
}

impl SweepFigures<'_> {
    /// Adds the findings by check, the seeds that are worth a look, and the figures.
    pub fn add_to(&self, layout: &mut OneScreenReport, view: ReportView) {
        let report = self.report;
        layout.shortenable(
            PartRank::MainDetail,
            findings_table(view, report),
            name_checks(report),
        );
        layout.required(self.since.clone() + gap() + seed_lists(view, report));
        layout.optional(PartRank::Evidence, worst_rows(view, report));
        layout.required((!view.is_terminal()).then(|| seed_command(report)));
        self.add_totals(layout, view);

        let groups = latency::groups_of_sweep(report);
        if view.is_verbose {
            layout.required(programs::processor_row(&self.programs));
            layout.required(latency::table(&groups));
            layout.required(longest_chains(view, report) + gap());
        } else {
            layout.optional(PartRank::Remark, latency::outages(&groups));
            layout.optional(
                PartRank::Figures,
                fact("more", "--verbose prints all figures"),
            );
        }
        layout.required(hashes(view, report));
    }

    /// Adds the rows of the totals. The required ones limit what the result claims.
    pub fn add_totals(&self, layout: &mut OneScreenReport, view: ReportView) {
        let report = self.report;
        let style = (report.seeds.done < self.requested_seeds).then_some(Style::Warning);
        let done = RichText::styled(style, seeds_done(report, self.requested_seeds));
        layout.optional(PartRank::Figures, fact_with("seeds", line(done)));
        layout.optional(PartRank::Figures, fact("verdicts", verdicts(report)));
        if let Some(aimed) = &report.aimed {
            let findings = count(aimed.findings.len() as u64, "rare finding");
            let runs = format!("{}, {findings}", count(aimed.runs, "run"));
            layout.optional(PartRank::Figures, fact("aimed", runs));
        }

        let steps = report.steps.iter().map(|step| {
            let applied = grouped(step.applied);
            let runs = count(step.runs, "seed");
            let text = format!("{}: took effect in {applied} of {runs}", step.action);
            fact(&format!("timeline[{}]", step.index), text)
        });
        layout.optional(PartRank::Figures, steps.collect::<Document>());

        let at_risk = report.notable_runs.harm.writes_at_risk;
        let figures = RunOrSweepMetrics::of_sweep(report).with_risk(at_risk);
        layout.optional(PartRank::Figures, figure_rows(view.is_verbose, &figures));
        if let Some(speed) = &self.speed {
            layout.optional(PartRank::Remark, fact("speed", speed).only_in_terminal());
        }

        layout.required(unvalidated_row(report.not_compared.as_deref()));
        layout.required(not_judged_row(report.real_servers.as_ref()));
        layout.required(programs::rows(&self.programs));
    }
}

pub fn hashes(view: ReportView, report: &SweepReport) -> Document {
    let scenario = view
        .is_verbose
        .then(|| fact("scenario", &report.scenario_hash));
    Document::from(scenario) + fact("digest", &report.digest)
}

/// Returns the overall verdict. An unfinished sweep is never clean, since any missing seed could be
/// flagged.
pub fn verdict(report: &SweepReport) -> Verdict {
    let verdicts = &report.verdicts;
    if report.is_flagged() {
        Verdict::Flagged
    } else if verdicts.inconclusive > 0 || report.seeds.done < requested_seeds(report) {
        Verdict::Inconclusive
    } else {
        Verdict::Clean
    }
}

/// Returns the number of seeds requested.
pub fn requested_seeds(report: &SweepReport) -> u64 {
    let number = |text: &str| text.parse::<u64>().unwrap_or(0);
    number(&report.seeds.to).saturating_sub(number(&report.seeds.from))
}

/// Formats progress such as `40 of 100 done: stopped early`.
pub fn seeds_done(report: &SweepReport, requested: u64) -> String {
    let done = report.seeds.done;
    let early = if done < requested {
        ": stopped early"
    } else {
        ""
    };
    format!("{} of {} done{early}", grouped(done), grouped(requested))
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
    let mut worst = worst.map(|worst| format!("{} ({})", worst.seed, worst.max_chain));
    Some(format!("{}: seed (longest chain)", worst.join(", ")))
}

/// Returns the checks that have findings, the worst harm first.
fn ranked_checks(report: &SweepReport) -> impl Iterator<Item = (&String, &u64)> {
    let checks = report.findings.iter();
    checks.sorted_by_key(|(check, _)| findings::typical_harm(check))
}

/// Returns the sentence that stands for the table of findings, unless only one check has any.
fn name_checks(report: &SweepReport) -> Document {
    if report.findings.len() < 2 {
        return Document::default();
    }
    let describe = |(check, _): (&String, &u64)| {
        let seeds = report.finding_seeds.get(check).copied().unwrap_or(0);
        format!("{check} in {}", count(seeds, "seed"))
    };
    let checks = ranked_checks(report).map(describe).join(", ");
    gap() + paragraph(format!("Found: {checks}."))
}

/// Returns a row for each check and each of its causes.
fn findings_table(view: ReportView, report: &SweepReport) -> Document {
    if report.findings.is_empty() {
        return Document::default();
    }

    let mut table = Table::new("Findings of each check in all runs")
        .text("check")
        .numbers(["seeds", "", "findings"])
        .texts(["first seed", "owner"]);
    let runs = report.seeds.done;
    let mut push = |label: RichText, seeds, findings, first_seed: &str, owner: &str| {
        table.row([
            label.into(),
            Cell::count(seeds),
            Cell::from(share(seeds, runs)).bar(seeds as f64 / runs.max(1) as f64),
            Cell::count(findings),
            first_seed.into(),
            owner.into(),
        ]);
    };

    for (check, findings) in ranked_checks(report) {
        let seeds = report.finding_seeds.get(check).copied().unwrap_or(0);
        let first_seed = report.finding_first.get(check).map_or("", String::as_str);
        push(check.into(), seeds, *findings, first_seed, "");
        for (cause, tally) in report.causes.get(check).into_iter().flatten() {
            let indent = if view.is_terminal() { "  " } else { "↳ " };
            let owners = owner_names(&report.owners.of(check, Some(cause)));
            push(
                RichText::from(indent) + cause,
                tally.runs,
                tally.findings,
                &tally.first_seed,
                &owners,
            );
        }
    }

    gap() + Document::from(table).indented(2)
}

/// Returns the rows that name the flagged and the inconclusive seeds.
fn seed_lists(view: ReportView, report: &SweepReport) -> Document {
    let note = findings::unlisted_seeds_note(&report.flagged_seeds).map(|note| fact("", note));
    seed_row(view, "flagged", &report.flagged_seeds)
        + note
        + seed_row(view, "inconclusive", &report.inconclusive_seeds)
}

fn seed_row(view: ReportView, label: &str, seeds: &TruncatedSeedList) -> Document {
    if seeds.count == 0 {
        return Document::default();
    }
    if !view.is_terminal() {
        return fact(label, linked_seeds(seeds));
    }

    let listed = if view.is_verbose || seeds.first.len() <= BRIEF_SEEDS {
        abridged(&seeds.first, seeds.count)
    } else {
        abridged(&seeds.first[..BRIEF_SEEDS], seeds.count) + " (--verbose)"
    };
    fact(label, format!("seeds {listed}"))
}

/// Lists seeds, each of which leads to the command that explains it.
fn linked_seeds(seeds: &TruncatedSeedList) -> RichText {
    let mut text = RichText::from("seeds ");
    for (index, seed) in seeds.first.iter().enumerate() {
        if index > 0 {
            text = text + ", ";
        }
        text = text + RichText::from(seed).linked_to(&format!("#{SEED_COMMAND}"));
    }

    match seeds.count.saturating_sub(seeds.first.len() as u64) {
        0 => text,
        more => text + format!(" and {} more", grouped(more)),
    }
}

/// Returns the command for the seeds that the lists name. A terminal has it among its next commands.
fn seed_command(report: &SweepReport) -> Document {
    let worst = worst_seed::of_sweep(report, None).map(|seed| seed.to_string());
    let seed = worst.as_ref().unwrap_or(&report.seeds.from);
    let words = format!("Start with seed {seed}. The same command explains any other:");
    next_command(
        RichText::from(words).with_id(SEED_COMMAND.to_owned()),
        for_seed_of("run", report, seed),
    )
}

/// Returns the rows that name the worst seeds.
fn worst_rows(view: ReportView, report: &SweepReport) -> Document {
    let mut rows = Document::default();
    if let Some(run) = &report.notable_runs.outage {
        rows += fact(
            "worst outage",
            format!("{}, in seed {}", short_span(run.value), run.seed),
        );
    }
    if let Some(run) = &report.notable_runs.loss {
        rows += fact(
            "worst loss",
            format!("{}, in seed {}", count(run.value, "write"), run.seed),
        );
    }
    if view.is_verbose {
        rows += worst(report).map(|worst| fact("worst", worst));
    }
    rows
}

/// Returns a histogram of the runs by their longest redirect chain.
fn longest_chains(view: ReportView, report: &SweepReport) -> Document {
    const NAME: &str = "the longest chain of each seed";
    const LONGEST_BAR: f64 = 40.0;
    let label = |lengths: &ChainLengthBucket| match (lengths.from, lengths.to) {
        (0, _) => "none".to_owned(),
        (from, to) if from == to => grouped(from),
        (from, to) => format!("{} to {}", grouped(from), grouped(to)),
    };
    let chains = &report.longest_chains;
    let Some(most) = chains.iter().map(|lengths| lengths.seeds.max(1)).max() else {
        return Document::default();
    };

    let mut table = Table::new(NAME)
        .numbers(["redirects", "seeds", ""])
        .text("");
    for lengths in chains {
        let length = lengths.seeds as f64 / most as f64;
        let blocks = if view.is_terminal() { LONGEST_BAR } else { 0.0 };
        table.row([
            label(lengths).into(),
            Cell::count(lengths.seeds).bar(length),
            share(lengths.seeds, report.seeds.done).into(),
            "█".repeat((length * blocks).ceil() as usize).into(),
        ]);
    }
    gap() + (line(NAME).only_in_terminal() + table).indented(2)
}
