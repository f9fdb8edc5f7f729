//! `rebound bisect`: finds the server version or change that fixes or introduces a finding.

use std::path::PathBuf;

use clap::Args;
use itertools::Itertools;
use rebound_batch::bisect::{
    BisectReport, BisectedVersion, BisectedVersionPair, VersionFindingRate,
};
use rebound_batch::{BisectOptions, Seeds};
use rebound_sim::results::CheckId;
use rebound_sim::scenario::shell_word;
use rebound_sim::valkey::{Behaviour, Remedy};

use crate::arguments::{
    JobsArgument, SeedRange, VersionAndSetArguments, check_model_can_run, check_parser, load_plan,
    parse_seed_range,
};
use crate::commands::versions::rules::describe_change;
use crate::exit::{Exit, Failure};
use crate::interrupts;
use crate::output::{Output, Style};
use crate::render::document::{Document, gap, warning};
use crate::render::text::format::{count, detection_limit, grouped, wrap, wrapped_row};
use crate::render::text::former_defaults;
use crate::render::text::own_versions;
use crate::render::text::summary::{caveats, coverage};

const STOPPED: &str = "\nThe bisection was stopped. It has only the rows that had finished.\n";

/// Arguments of `rebound bisect`.
#[derive(Args)]
pub struct Arguments {
    /// A scenario file, or the name of a built-in scenario
    scenario: PathBuf,
    /// The seeds to run under each version; B is excluded [default: the first block of 20 that has
    /// the finding, within a budget of work]
    #[arg(long, value_name = "A..B", value_parser = parse_seed_range)]
    seeds: Option<SeedRange>,
    /// Bisect the finding of this seed; a fix is still confirmed on further seeds
    #[arg(long, value_name = "N", conflicts_with = "seeds")]
    seed: Option<u64>,
    #[command(flatten)]
    version: VersionAndSetArguments,
    /// The check to investigate [default: that of the most harmful finding]
    #[arg(long, value_name = "CHECK", value_parser = check_parser())]
    check: Option<CheckId>,
    #[command(flatten)]
    jobs: JobsArgument,
}

/// Bisects the scenario's finding and prints the report. The exit code says whether there was one.
pub fn run(arguments: &Arguments, out: &mut Output) -> Result<Exit, Failure> {
    let named = arguments.version.find()?;
    let plan = load_plan(&arguments.scenario, &arguments.version.overrides)?;
    let behaviour = named.unwrap_or(plan.version);
    let advice = "bisect runs only the model, but `rebound compare` can run several real builds";
    check_model_can_run(&plan, behaviour, Some(advice))?;

    let version = named.map(|behaviour| format!(" --versions {}", shell_word(behaviour.name)));
    let suggest = format!(
        "rebound compare {} --suggest{}",
        plan.arguments(),
        version.unwrap_or_default()
    );

    let title = plan.name.clone();
    let given = match arguments.seed {
        Some(u64::MAX) => return Err(Failure::usage("--seed: expected a seed below 2^64-1")),
        Some(seed) => Some(Seeds(seed..seed + 1)),
        None => arguments.seeds.clone().map(|range| range.seeds),
    };
    let options = BisectOptions {
        narrows_seeds: given.is_none(),
        seeds: given.unwrap_or_else(|| BisectOptions::default_seeds(&plan, behaviour)),
        plan,
        version: behaviour,
        check: arguments.check,
        threads: arguments.jobs.threads(),
        interruption: interrupts::graceful_interruption()?,
    };

    let report = out.with_spinner(&title, || rebound_batch::bisect(&options))?;
    out.report(&report, |out| {
        let ending = if report.stopped { STOPPED } else { "" };
        former_defaults::text(out, &report.former_defaults)
            + &text(out, &report, &options, &suggest)
            + &list_caveats(out, &report, &options)
            + ending
    })?;

    // `same` is the signature of the finding, and is missing if no run has one.
    Ok(match (&report.same, report.search.verdicts.inconclusive) {
        (Some(_), _) => Exit::Flagged,
        (None, 0) if !report.stopped => Exit::Clean,
        (None, _) => Exit::Inconclusive,
    })
}

/// Returns the caveats of the runs under the starting version.
fn list_caveats(out: &Output, report: &BisectReport, options: &BisectOptions) -> String {
    if out.quiet() {
        return String::new();
    }

    let mut all = caveats::of_sample(&options.plan, options.version, &report.search);
    all.retain(|caveat| report.former_defaults.notice().as_ref() != Some(caveat));
    let warnings: Document = all.iter().map(|caveat| warning(caveat)).collect();
    warnings.below(gap()).text(out.view())
}

/// Returns the text of the report. `suggest` is the command that looks for an operator's remedies.
fn text(out: &Output, report: &BisectReport, options: &BisectOptions, suggest: &str) -> String {
    let seeds = &report.seed_range;
    let under = format!("{} under {}", report.scenario, report.under.version);
    let Some(same) = &report.same else {
        let mut text = format!("{under}, seeds {seeds}: nothing found\n");
        if !out.quiet() {
            let tested = coverage::describe_all(report.search.coverage.iter());
            let limit = detection_limit(report.search.verdicts.clean);
            for sentence in tested.into_iter().chain(limit) {
                text += &wrap(&sentence, "");
            }
        }
        return text;
    };
    let mut text = format!("{under}, seeds {seeds}: {same}\n");
    if out.quiet() {
        return text;
    }

    if let Some(own) = &report.own_versions {
        text += &own_versions::note(own).text(out.view());
    }

    let heading = |title: &str| format!("\n{}\n", out.paint(Style::Bold, title));
    if !report.versions.is_empty() {
        text += &heading("Runs with the finding, by version");
        text += &version_rows(report);
    }
    // A turn is a pair of adjacent versions of which only one has the finding.
    for turn in &report.turns {
        let unaffected = report.runs_of(&turn.without);
        let state = if unaffected.runs > 0 {
            "affected in other seeds"
        } else if unaffected.altered > 0 {
            "affected in another form"
        } else if unaffected.replaced_by.is_some() {
            "with a worse harm instead"
        } else {
            "not affected"
        };
        text += &heading(&format!(
            "Rules that differ between {} (affected) and {} ({state})",
            turn.with, turn.without
        ));
        text += &describe_rules(report, turn);
    }

    let start = &report.under.version;
    if !report.stopped || !report.remedies.is_empty() {
        text += &heading(&format!("Remedies, each added to {start}"));
        text += &remedy_rows(report, options.version);
    }
    if !report.stopped {
        text += &conclusion(report, suggest);
    }
    text
}

/// Returns the command that repeats a row, and the advice if no row is free of the finding.
fn conclusion(report: &BisectReport, suggest: &str) -> String {
    let newest_first = report.versions.iter().rev();
    let rows = report.remedies.iter().chain(newest_first);
    let cure = (rows.map(|row| report.runs_of(&row.version))).find(|runs| runs.is_cured());

    let example = cure.unwrap_or(report.runs_of(&report.under.version));
    let mut text = format!(
        "\nTo repeat a row, give its version to a sweep:\n  {}\n",
        example.command
    );
    if cure.is_none() {
        let scope = if report.own_versions.is_some() {
            "No row fixes it, but the rows do not vary every process."
        } else {
            "No version or remedy fixes it."
        };
        text += &format!("\n{scope} Try other settings and procedures:\n  {suggest}\n");
    }
    text
}

/// Divides the remedies by their effect.
fn remedy_rows(report: &BisectReport, start: &Behaviour) -> String {
    let runs = |row: &VersionFindingRate| report.runs_of(&row.version);
    let remedies = report.remedies.iter();
    let (fixes, others): (Vec<_>, Vec<_>) = remedies.partition(|row| runs(row).is_cured());
    let (changes, others): (Vec<_>, Vec<_>) =
        (others.into_iter()).partition(|row| row.runs == 0 && runs(row).altered > 0);

    let (worse, others): (Vec<_>, Vec<_>) =
        (others.into_iter()).partition(|row| runs(row).replaced_by.is_some());
    let (unjudged, others): (Vec<_>, Vec<_>) =
        (others.into_iter()).partition(|row| runs(row).is_not_judged());

    let mut fixing = remedy_names(&fixes, start);
    if report.stopped && fixes.is_empty() {
        "none so far".clone_into(&mut fixing);
    }
    let mut others_label = "do not";
    let own_versions = report.own_versions.as_ref();
    if own_versions.is_some_and(|own| own.vary_nodes.is_some()) {
        others_label = "not enough";
        if fixes.is_empty() {
            fixing = "unknown, because a node with its own version gets no remedy".to_owned();
        }
    }

    let mut text = wrapped_row("fix it", &fixing);
    if !changes.is_empty() {
        text += &wrapped_row("change it", &remedy_names(&changes, start));
    }
    for row in worse {
        let name = remedy_names(&[row], start);
        text += &wrapped_row(
            "worsens it",
            &format!("{name}. {}", describe_harm(runs(row))),
        );
    }
    if !unjudged.is_empty() {
        text += &wrapped_row("not judged", &remedy_names(&unjudged, start));
    }
    text + &wrapped_row(others_label, &remedy_names(&others, start))
}

/// Lists the remedy that each of the `tried` behaviours adds to `start`.
fn remedy_names(tried: &[&VersionFindingRate], start: &Behaviour) -> String {
    if tried.is_empty() {
        return "none".to_owned();
    }
    tried
        .iter()
        .filter_map(|rate| Behaviour::named(&rate.version))
        .flat_map(|version| version.remedies.iter())
        .filter(|remedy| !start.remedies.has(*remedy))
        .map(Remedy::name)
        .join(", ")
}

fn version_rows(report: &BisectReport) -> String {
    let mut text = String::new();
    let mut has_other_form = false;
    for version in &report.versions {
        let tried = report.runs_of(&version.version);
        let mut runs = format!("{} of {}", grouped(tried.runs), grouped(tried.seeds));
        if tried.altered > 0 {
            runs += &format!(", {} more in another form", grouped(tried.altered));
            has_other_form = true;
        }
        if tried.inconclusive == tried.seeds {
            "not judged, because no run was conclusive".clone_into(&mut runs);
        } else if tried.inconclusive > 0 {
            runs += &format!(", {} inconclusive", grouped(tried.inconclusive));
        }
        if let Some(change) = tried.replaced_by {
            runs += &format!(", but worse. {change}");
        }
        text += &wrapped_row(&version.version, &runs);
    }

    if has_other_form {
        let meaning =
            "Another form has the same cause, with another owner, harm or order of redirects.";
        text += &wrap(meaning, "  ");
    }
    if report.tried.iter().any(|row| row.seeds > 1) {
        text += "  Counts of clients, commands and redirects are totals over the seeds.\n";
    }
    text
}

/// Lists the rules that fix or introduce the finding in isolation, and counts the others.
fn describe_rules(report: &BisectReport, turn: &BisectedVersionPair) -> String {
    let with = &turn.with;
    let without = &turn.without;
    let statement = |words: String, runs: &BisectedVersion| {
        format!(
            "{}        {}\n",
            wrap(words.trim_end(), "      "),
            runs.command
        )
    };

    let mut text = String::new();
    let mut others = 0;
    for rule in &turn.rules {
        if rule.runs_cured > 0 && rule.runs_broken == 0 {
            others += 1;
            continue;
        }

        let [changed, reverted] = turn.swapped_names(rule).map(|name| report.runs_of(&name));
        text += &wrap(&describe_change(&rule.rule, with, without), "  ");
        text += &statement(describe_adoption(changed, with), changed);
        text += &statement(describe_reversal(reverted, without), reverted);
    }

    if others > 0 {
        let rules = count(others, "other rule");
        text += &format!("  {rules} with no effect in isolation\n");
    }
    text
}

/// Describes the `runs` of the affected `version` with a rule of the other one.
fn describe_adoption(runs: &BisectedVersion, version: &str) -> String {
    let seeds = runs.seeds;
    let (state, number) = if runs.runs > 0 {
        ("still fails", runs.runs)
    } else if runs.altered > 0 {
        ("fails in another form", runs.altered)
    } else if runs.inconclusive > 0 {
        ("is inconclusive", runs.inconclusive)
    } else if runs.replaced_by.is_some() {
        let harm = describe_harm(runs);
        return format!("this change gives {version} a worse harm instead. {harm}");
    } else {
        return format!(
            "this change fixes {version} in {}. {}",
            count(seeds, "run"),
            describe_harm(runs)
        );
    };
    format!("with this change, {version} {state} in {number} of {seeds} runs:")
}

/// Gives both figures of each harm that has clearly changed.
fn describe_harm(runs: &BisectedVersion) -> String {
    runs.harm_changes.iter().join(" ")
}

/// Describes the `runs` of the unaffected `version` with a rule of the affected one.
fn describe_reversal(runs: &BisectedVersion, version: &str) -> String {
    let seeds = runs.seeds;
    match (runs.runs, runs.altered) {
        (0, 0) if runs.is_not_judged() => format!("without it, {version} is inconclusive:"),
        (0, 0) => format!("reverting it does not break {version}:"),
        (0, altered) => {
            format!("without it, {version} fails in another form in {altered} of {seeds} runs:")
        }
        (broken, _) => format!("reverting it breaks {version} in {broken} of {seeds} runs:"),
    }
}
