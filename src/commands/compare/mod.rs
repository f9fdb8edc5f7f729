//! `rebound compare`: runs several behaviours on the same seeds.

mod overview;
mod table;

use std::path::PathBuf;
use std::sync::Arc;

use clap::builder::ArgPredicate;
use clap::{Args, ValueEnum};
use rebound_batch::CompareOptions;
use rebound_batch::compare::{
    CompareOutcome, CompareReport, Metric, ScenarioComparison, check_behaviours,
};
use rebound_sim::results::WriteCounts;
use rebound_sim::scenario::Plan;
use rebound_sim::valkey::Behaviour;

use crate::arguments::ci::SummaryArgument;
use crate::arguments::{
    JobsArgument, OverrideArguments, SeedArguments, ServerArguments, behaviour_named,
    check_runnable, load_plan,
};
use crate::exit::{Exit, Failure};
use crate::output::{Output, print_message};
use crate::progress;
use crate::render::text::comparison::rows;
use crate::render::text::summary::warnings::{self, SimulatedVersions};

/// The release candidate with the redirect loop of Valkey issue 821, and the fixes proposed for it.
pub const DEFAULT_BEHAVIOURS: &str = "8.0.0-rc1,state-check,pause-first,combined,merged,8.0.1";

/// Arguments of `rebound compare`.
#[derive(Args)]
pub struct Arguments {
    /// Scenario files or built-in names
    #[arg(required = true)]
    scenarios: Vec<PathBuf>,
    #[command(flatten)]
    seeds: SeedArguments,
    /// The server versions to compare, with any remedies; the first is the baseline
    #[arg(
        long,
        value_name = "NAME,…",
        alias = "behaviors",
        value_delimiter = ',',
        default_value = DEFAULT_BEHAVIOURS,
        default_value_if("servers", ArgPredicate::IsPresent, None)
    )]
    behaviours: Vec<String>,
    #[command(flatten)]
    overrides: OverrideArguments,
    #[command(flatten)]
    servers: ServerArguments,
    #[command(flatten)]
    jobs: JobsArgument,
    #[command(flatten)]
    table: TableArgument,
    #[command(flatten)]
    summary: SummaryArgument,
}

/// `--table`, shared by `compare` and `merge`.
#[derive(Args, Clone, Copy)]
pub struct TableArgument {
    /// Layout of a comparison's table: for a terminal, as Markdown, or as CSV with one figure per
    /// line
    #[arg(long, value_name = "LAYOUT", default_value = "terminal")]
    table: TableLayout,
}

/// The layout of a comparison's text output.
#[derive(Copy, Clone, Debug, PartialEq, Eq, ValueEnum)]
pub enum TableLayout {
    /// Aligned columns
    Terminal,
    /// Markdown tables
    Markdown,
    /// One figure per line
    Csv,
}

pub fn run(arguments: &Arguments, out: &mut Output) -> Result<Exit, Failure> {
    arguments.summary.probe()?;
    arguments.table.check(out)?;
    let (seeds, part_of) = arguments.seeds.resolve()?;
    // Real servers follow the modelled versions that `--behaviours` names, if any.
    let upgrades = arguments.servers.is_given()
        && (plans(&arguments.scenarios, &arguments.overrides, &[])?.iter())
            .any(|plan| plan.changes_versions());
    let real = if upgrades {
        Vec::from_iter(arguments.servers.together()?)
    } else {
        arguments.servers.each()?
    };
    let real = real.into_iter().map(|real| real.name.to_owned());
    let names: Vec<String> = arguments.behaviours.iter().cloned().chain(real).collect();
    let behaviours = behaviours(&names)?;
    let options = CompareOptions {
        plans: plans(&arguments.scenarios, &arguments.overrides, &behaviours)?,
        behaviours,
        seeds,
        part_of,
        threads: arguments.jobs.threads(),
        resume: arguments.seeds.resume.clone(),
    };
    let result = progress::compare(&options, out)?;
    let report = match result.outcome {
        CompareOutcome::Done(report) => report,
        CompareOutcome::Stopped { runs, of } => {
            let stopped = format!("stopped after {runs} of {of} runs");
            print_message(&format!("{stopped}: the same command continues from there"));
            arguments
                .summary
                .write(|| format!("## rebound compare: {stopped}\n\n"))?;
            result.saved?;
            return Ok(Exit::Inconclusive);
        }
    };
    let versions = SimulatedVersions {
        simulated: &options.behaviours,
        requested: &arguments.behaviours,
    };
    let scenarios = options.plans.iter().zip(&report.scenarios);
    let warnings: Vec<Vec<String>> = scenarios
        .map(|(plan, scenario)| warnings_of(plan, versions, scenario))
        .collect();
    let exit = arguments
        .table
        .print(&report, &warnings, &arguments.summary, out)?;
    result.saved?;
    Ok(exit)
}

fn warnings_of(
    plan: &Plan,
    versions: SimulatedVersions<'_>,
    scenario: &ScenarioComparison,
) -> Vec<String> {
    let mut all = warnings::of_scenario(plan, versions);
    for column in &scenario.behaviours {
        let writes = WriteCounts {
            lost: rows::sum(column, Metric::LostWrites),
            duplicated: rows::sum(column, Metric::DuplicateWrites),
        };
        for warning in warnings::of_result(plan, &column.groups, &writes) {
            if !all.contains(&warning) {
                all.push(warning);
            }
        }
    }
    all
}

impl TableArgument {
    /// Rejects `--table` in combination with `--format json`.
    pub fn check(self, out: &Output) -> Result<(), Failure> {
        if out.json_wanted() && self.table != TableLayout::Terminal {
            Err(Failure::usage(
                "--table lays out text: leave it out with --format json",
            ))
        } else {
            Ok(())
        }
    }

    /// Prints a comparison, writes its summary and returns the exit code.
    pub fn print(
        self,
        report: &CompareReport,
        warnings: &[Vec<String>],
        summary: &SummaryArgument,
        out: &mut Output,
    ) -> Result<Exit, Failure> {
        out.report(report, |out| match self.table {
            TableLayout::Terminal if out.quiet() => table::verdicts(report),
            TableLayout::Terminal => table::terminal(out, report, warnings),
            TableLayout::Markdown => table::markdown(report),
            TableLayout::Csv => table::csv(report),
        })?;
        out.flush()?;
        summary.write(|| format!("{}\n", table::markdown(report)))?;
        let scenarios = report.scenarios.iter();
        let mut columns = scenarios.flat_map(|scenario| &scenario.behaviours);
        Ok(if columns.any(|column| column.verdicts.inconclusive > 0) {
            Exit::Inconclusive
        } else {
            Exit::Clean
        })
    }
}

/// Looks up the named behaviours and checks that they can be compared.
pub fn behaviours(names: &[String]) -> Result<Vec<&'static Behaviour>, Failure> {
    let behaviours = names.iter().map(|name| behaviour_named(name.trim()));
    let behaviours = behaviours.collect::<Result<Vec<_>, Failure>>()?;
    check_behaviours(&behaviours)?;
    Ok(behaviours)
}

/// Loads the scenarios and checks that each can run under all `behaviours`.
pub fn plans(
    scenarios: &[PathBuf],
    overrides: &OverrideArguments,
    behaviours: &[&'static Behaviour],
) -> Result<Vec<Arc<Plan>>, Failure> {
    let plans = scenarios.iter().map(|path| {
        let plan = load_plan(path, overrides)?;
        behaviours
            .iter()
            .try_for_each(|behaviour| check_runnable(&plan, behaviour))?;
        Ok(plan)
    });
    plans.collect()
}
