//! The parts of a sweep's document that need its scenario or its options.

use std::sync::Arc;

use rebound_advice::report::FindingFix;
use rebound_batch::SweepProgress;
use rebound_sim::results::{MODEL, Verdict};
use rebound_sim::scenario::Plan;
use rebound_trial::judge::{self, Tolerance};

use super::featured::FeaturedRun;
use super::finished::FinishedSweep;
use crate::output::ReportView;
use crate::render::document::{
    Document, RichText, command, gap, line, next_command, paragraph, title, warning,
};
use crate::render::report::command_line;
use crate::render::text::format::{count, rate, short_span};
use crate::render::text::summary::owners::excuse;
use crate::render::text::summary::{
    Abbreviations, OneScreenReport, PartRank, SummaryOpening, warnings, worst_seed,
};
use crate::render::text::sweep::{self, ExplainedRun, SweepFigures};
use crate::render::text::{baseline, fix, programs};

/// Returns the whole document. For a flagged sweep, the last line is a replay command.
pub fn document(
    view: ReportView,
    finished: &FinishedSweep<'_>,
    featured: Option<&FeaturedRun>,
    fix: Option<&FindingFix>,
) -> Document {
    let report = finished.report;
    let verdict = finished.verdict();
    let subject = programs::subject(&report.scenario, &report.version);
    let subject = RichText::from(format!("{subject}, seeds {}: ", finished.seeds));
    let deciding = judge::verdict(finished.objections(), Tolerance::None);
    let excuse = excuse(finished.fail_on, verdict, deciding);

    let mut layout = OneScreenReport::default();
    layout.required(title(
        subject + RichText::verdict(verdict, verdict.name()) + excuse,
    ));
    if !view.is_quiet {
        add_causes(&mut layout, view, finished, featured, fix);
        figures(finished).add_to(&mut layout, view);
        add_next_commands(&mut layout, finished, fix);
    } else if verdict == Verdict::Inconclusive {
        layout.required(SummaryOpening::sweep_caveats(report).first().map(paragraph));
    }

    if let Some(seed) = featured_seed(finished) {
        if !view.is_quiet {
            layout.required(line(format!("To see the events of seed {seed}:")));
        }
        layout.required(command(finished.replay(seed)));
    } else if let Some(case) = finished.featured_aimed_run() {
        if !view.is_quiet {
            add_commands_of_flagged(&mut layout, &case.plan, case.seed, finished, fix);
            layout.required(line("To see the events of the aimed run:"));
        }
        layout.required(command(case.replay()));
    }
    layout.render(view)
}

/// Adds the opening, the causes and the fix of the `featured` run, and the warnings.
pub fn add_causes(
    layout: &mut OneScreenReport,
    view: ReportView,
    finished: &FinishedSweep<'_>,
    featured: Option<&FeaturedRun>,
    fix: Option<&FindingFix>,
) {
    let explained = featured.and_then(|_| match featured_seed(finished) {
        Some(seed) => Some(ExplainedRun::Seed(seed)),
        None => finished.rare_findings().next().map(ExplainedRun::Aimed),
    });
    let outage = featured.and_then(FeaturedRun::outage);
    layout.required(sweep::opening(
        finished.report,
        finished.seeds.count(),
        explained,
        outage.as_ref(),
    ));

    if let Some(run) = featured {
        let plan = finished.plan;
        let names = plan.map_or_else(Abbreviations::default, |plan| Abbreviations::of(plan));
        run.add_to(layout, view, fix, &names);
    }
    layout.optional(PartRank::Warning, list_warnings(finished));
}

pub fn figures<'a>(finished: &FinishedSweep<'a>) -> SweepFigures<'a> {
    let progress = finished.progress.filter(|progress| progress.seeds > 0);
    SweepFigures {
        report: finished.report,
        requested_seeds: finished.seeds.count(),
        since: baseline::section(&finished.followed, &finished.remarks()),
        speed: progress.map(describe_speed),
        programs: finished.programs(),
    }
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
        return layout.required(is_flagged.then(gap));
    };

    if is_flagged {
        add_commands_of_flagged(layout, plan, seed, finished, fix);
    } else if finished.rare_findings().next().is_none() {
        layout.required(gap() + to_explain(plan, seed, finished));
    }
}

fn to_explain(plan: &Plan, seed: u64, finished: &FinishedSweep<'_>) -> Document {
    let options = finished.version.options();
    let run = format!("rebound run {} --seed {seed} {options}", plan.arguments());
    if featured_seed(finished).is_none() && finished.rare_findings().next().is_some() {
        next_command("To explain the aimed run:", run)
    } else {
        next_command(format!("To explain seed {seed}:"), run)
    }
}

/// Adds the commands that try the fix, and that explain and keep the featured run.
fn add_commands_of_flagged(
    layout: &mut OneScreenReport,
    plan: &Plan,
    seed: u64,
    finished: &FinishedSweep<'_>,
    fix: Option<&FindingFix>,
) {
    layout.required(gap() + fix::next_command(fix));
    layout.optional(PartRank::NextCommand, to_explain(plan, seed, finished));
    layout.required(command_line::to_find_delays(plan, seed, finished.version));

    if let Some(keep) = command_line::to_keep_seed(plan, seed, finished.version) {
        let keep = next_command("To keep it for CI:", keep);
        let mut commands = keep.clone();
        if let Some(release) = fix.and_then(FindingFix::plain_upgrade) {
            let retest = format!("rebound check --version {release}");
            commands += next_command("To test it on the fix:", retest);
        }
        let forms = vec![commands, keep, Document::default()];
        layout.first_fitting(PartRank::NextCommand, forms);
    }
}

/// Returns the warnings after a blank line, or nothing if there are none.
pub fn list_warnings(finished: &FinishedSweep<'_>) -> Document {
    let Some(plan) = finished.plan else {
        return Document::default();
    };
    let report = finished.report;
    let mut all = warnings::of_scenario(plan, finished.versions());
    all.extend(warnings::of_result(plan, &report.groups, &report.writes));
    all.iter()
        .map(|text| warning(text))
        .collect::<Document>()
        .below(gap())
}

/// Returns the scenario if this build can reproduce the sweep's runs.
pub fn current_plan<'a>(finished: &FinishedSweep<'a>) -> Option<&'a Arc<Plan>> {
    if finished.report.model == MODEL {
        finished.plan
    } else {
        None
    }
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

/// Returns the seed to explain and recommend, which is the worst flagged one.
pub fn featured_seed(finished: &FinishedSweep<'_>) -> Option<u64> {
    worst_seed::of_sweep(finished.report, finished.fail_on)
}

/// Returns the featured seed or, if no run is flagged, the first inconclusive one.
pub fn seed_to_inspect(finished: &FinishedSweep<'_>) -> Option<u64> {
    let report = finished.report;
    featured_seed(finished).or_else(|| report.inconclusive_seeds.first.first()?.parse().ok())
}
