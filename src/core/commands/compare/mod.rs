//! `rebound compare`: runs several server versions, or scenario variants, on the same seeds.

pub mod benchmark_options;
mod csv;
mod default_rows;
mod variants;

use std::path::PathBuf;
use std::sync::Arc;

use clap::{Args, ValueEnum};
use itertools::{Itertools, chain};
use rebound_batch::compare::{CompareReport, Metric, ScenarioComparison, check_versions};
use rebound_batch::sample::SampleBudget;
use rebound_batch::{CompareOptions, Seeds};
use rebound_sim::results::WriteCounts;
use rebound_sim::scenario::Plan;
use rebound_sim::valkey::Behaviour;

use crate::arguments::baseline_recipe::typed_command;
use crate::arguments::ci::CiSummaryArgument;
use crate::arguments::{
    JobsArgument, OverrideArguments, ProgramArguments, RealServerArguments, SeedArguments,
    check_runnable, load_plan, versions_named,
};
use crate::commands::real::REAL_JOBS;
use crate::exit::{Exit, Failure};
use crate::interrupts::{enable_graceful_stop, interrupted};
use crate::output::{Output, ReportView, print_message};
use crate::release::RELEASE;
use crate::render::document::{Document, gap, line};
use crate::render::html;
use crate::render::report::{self, ReportDocument, compare};
use crate::render::text::comparison::{provenance, rows};
use crate::render::text::programs;
use crate::render::text::summary::coverage;
use crate::render::text::summary::warnings::{self, SimulatedVersions};
use crate::{progress, writer};

/// The fewest seeds of a default sample.
const MIN_SEEDS: u64 = 10;

/// Arguments of `rebound compare`.
#[derive(Args)]
pub struct Arguments {
    /// Scenario files or built-in names [default: the failover benchmark of two builds]
    pub scenarios: Vec<PathBuf>,
    /// Try the changes that an operator can make, and rank them by their effect
    #[arg(long)]
    pub suggest: bool,
    /// Compare these values of a setting, rule or client parameter; the first is the baseline.
    /// Repeat it, or add --versions, for a grid: the rules, or else the values of the first --vary,
    /// are compared for each value of the others
    // Clap would quote an invalid value, which may be a password.
    #[arg(long, value_name = "KEY=A,B,…", conflicts_with = "suggest")]
    pub vary: Vec<String>,
    /// Compare the scenarios with each other; the first is the baseline
    #[arg(long, conflicts_with_all = ["suggest", "vary"])]
    pub side_by_side: bool,
    #[command(flatten)]
    pub seeds: SeedArguments,
    /// The server versions to compare, with any remedies; the first is the baseline [default:
    /// the scenario's version, the newest release, and the remedies that apply]
    #[arg(long, value_name = "NAME,…", value_delimiter = ',')]
    pub versions: Vec<String>,
    /// Write the results as an HTML report
    #[arg(long, value_name = "FILE")]
    pub html: Option<PathBuf>,
    #[command(flatten)]
    pub overrides: OverrideArguments,
    #[command(flatten)]
    pub servers: RealServerArguments,
    #[command(flatten)]
    pub jobs: JobsArgument,
    #[command(flatten)]
    pub table: TableFormatArgument,
    #[command(flatten)]
    pub summary: CiSummaryArgument,
    #[command(flatten)]
    pub programs: ProgramArguments,
    #[command(flatten)]
    pub benchmark: benchmark_options::BenchmarkArguments,
}

/// `--table`, shared by `compare` and `merge`.
#[derive(Args, Clone, Copy)]
pub struct TableFormatArgument {
    /// Layout of a comparison's table: for a terminal, as Markdown, or as CSV with one figure per
    /// line. --quiet does not shorten CSV
    #[arg(long, value_name = "LAYOUT", default_value = "terminal")]
    pub table: TableFormat,
}

/// The layout of a comparison's text output.
#[derive(Copy, Clone, Debug, PartialEq, Eq, ValueEnum)]
pub enum TableFormat {
    /// Aligned columns
    Terminal,
    /// Markdown tables
    Markdown,
    /// One figure per line
    Csv,
}

impl Arguments {
    /// Returns whether the rows of the comparison are changes to one scenario.
    fn changes_scenario(&self) -> bool {
        self.suggest || !self.vary.is_empty()
    }

    fn plans(&self, versions: &[&'static Behaviour]) -> Result<Vec<Arc<Plan>>, Failure> {
        plans(&self.scenarios, &self.overrides, &self.programs, versions)
    }

    /// Prints the report, writes the requested files and returns the exit code.
    fn finish(
        &self,
        comparison: CompareReport,
        warnings: &[Vec<String>],
        notice: Option<&str>,
        out: &mut Output,
    ) -> Result<Exit, Failure> {
        let exit = self
            .table
            .print(&comparison, warnings, notice, &self.summary, out)?;

        if let Some(path) = &self.html {
            let body = document(ReportView::PAGE, &comparison, warnings, notice);
            let page = html::page(compare::title(&comparison), body);
            writer::write_report(
                path,
                report::finish(&ReportDocument::Compare(Box::new(comparison)), page),
            )?;
        }
        Ok(exit)
    }
}

pub fn run(arguments: &Arguments, out: &mut Output) -> Result<Exit, Failure> {
    arguments.table.check(out)?;
    benchmark_options::check_scenarios_are_no_cases(arguments)?;
    if arguments.scenarios.is_empty() || arguments.benchmark.takes_scenarios() {
        return REAL_JOBS
            .require("the benchmark of builds")?
            .benchmark(arguments, out);
    }

    // The sample is sized before the first run.
    enable_graceful_stop()?;

    // Real servers follow the modelled versions that `--versions` names, if any.
    let real = real_servers(arguments)?;
    let real = real.into_iter().map(|real| real.name.to_owned());
    let names: Vec<String> = arguments.versions.iter().cloned().chain(real).collect();

    if arguments.side_by_side && arguments.scenarios.len() < 2 {
        return Err(Failure::usage(
            "--side-by-side needs at least two scenarios",
        ));
    }

    if arguments.changes_scenario() || arguments.side_by_side {
        let (comparison, warnings) = variants::run(arguments, &versions_named(&names)?, out)?;
        if interrupted() {
            let notice =
                "The comparison was stopped. It lacks the seeds and rows that had not finished.";
            arguments.finish(comparison, &warnings, Some(notice), out)?;
            return Ok(Exit::Inconclusive);
        }
        return arguments.finish(comparison, &warnings, None, out);
    }

    compare_versions(arguments, &names, out)
}

/// Returns a behaviour for each `--server`. If a scenario changes versions, it chooses among the
/// servers itself, so they form one behaviour together.
fn real_servers(arguments: &Arguments) -> Result<Vec<&'static Behaviour>, Failure> {
    if arguments.servers.is_given() {
        let plans = arguments.plans(&[])?;
        if plans.iter().any(|plan| plan.changes_versions()) {
            return Ok(arguments.servers.together()?.into_iter().collect());
        }
    }
    arguments.servers.each()
}

/// Runs each scenario under each of the behaviours `names`, or else under the default ones.
fn compare_versions(
    arguments: &Arguments,
    names: &[String],
    out: &mut Output,
) -> Result<Exit, Failure> {
    let named = if names.is_empty() {
        Vec::new()
    } else {
        versions(names)?
    };
    let plans = arguments.plans(&named)?;
    let behaviours = if named.is_empty() {
        default_versions(&plans)?
    } else {
        named
    };

    let sample = || {
        let rows = plans.iter().cartesian_product(behaviours.iter().copied());
        let baselines = plans.iter().map(|plan| (plan, behaviours[0]));
        SampleBudget::shorten(default_seeds(rows.collect()), MIN_SEEDS, baselines)
    };
    // With `--shard`, `part_of` is the whole range, of which `seeds` is one part.
    let (seeds, part_of) = arguments.seeds.resolve(sample)?;
    let options = CompareOptions {
        plans,
        versions: behaviours,
        seeds,
        part_of,
        threads: arguments.jobs.threads(),
        resume: arguments.seeds.resume.clone(),
    };

    let result = progress::compare(&options, out)?;
    let was_stopped = result.runs < result.of;
    let mut notice = None;
    if was_stopped {
        let stopped = format!("stopped after {} of {} runs", result.runs, result.of);
        let resume = if options.resume.is_some() {
            ": the same command continues from there"
        } else {
            ""
        };
        print_message(&format!("{stopped}{resume}"));

        if result.runs == 0 {
            arguments
                .summary
                .write(|| format!("## rebound compare: {stopped}\n\n"))?;
            result.saved?;
            return Ok(Exit::Inconclusive);
        }
        notice = Some(format!(
            "The comparison {stopped}. It lacks the other seeds, and any scenario that had not begun."
        ));
    } else if names.is_empty() && !out.quiet() {
        notice = default_rows::note(&options.versions).map(str::to_owned);
    }

    let versions = SimulatedVersions {
        simulated: &options.versions,
        requested: &arguments.versions,
    };
    let scenarios = options.plans.iter().zip(&result.report.scenarios);
    let warnings: Vec<Vec<String>> = scenarios
        .map(|(plan, scenario)| warnings_of(plan, versions, scenario))
        .collect();

    let exit = arguments.finish(result.report, &warnings, notice.as_deref(), out)?;
    // A failure to save the checkpoint is reported only now, so that the results are not lost.
    result.saved?;
    Ok(if was_stopped {
        Exit::Inconclusive
    } else {
        exit
    })
}

fn default_seeds(rows: Vec<(&Arc<Plan>, &'static Behaviour)>) -> Seeds {
    SampleBudget::new(rows.len(), MIN_SEEDS).seeds(rows)
}

/// Returns the warnings about a scenario, its programs and its results, each once.
fn warnings_of(
    plan: &Plan,
    versions: SimulatedVersions<'_>,
    scenario: &ScenarioComparison,
) -> Vec<String> {
    let of_results = scenario.versions.iter().flat_map(|column| {
        let writes = WriteCounts {
            lost: rows::sum(column, Metric::LostWrites),
            duplicated: rows::sum(column, Metric::DuplicateWrites),
        };
        warnings::of_result(plan, &column.groups, &writes)
    });
    let untested = scenario.versions.iter().flat_map(|column| {
        let is_flagged = column.verdicts.flagged > 0;
        let records = column.coverage.iter();
        let parts = records.flat_map(move |record| coverage::untested_parts(record, is_flagged));
        parts.map(|sentence| format!("Under {}: {sentence}", column.version))
    });
    let of_scenario = warnings::of_scenario(plan, versions);
    let limited = plan
        .program_reports()
        .into_iter()
        .filter(|program| !program.unsupported_calls.is_empty());
    let of_programs =
        limited.map(|program| format!("The program for {}.", programs::describe(&program)));

    let all = chain!(
        scenario.former_defaults.notice(),
        of_scenario,
        of_programs,
        of_results,
        untested
    );
    all.unique().collect()
}

impl TableFormatArgument {
    /// Rejects `--table` in combination with `--format json`.
    pub fn check(self, out: &Output) -> Result<(), Failure> {
        if out.json_wanted() && self.table != TableFormat::Terminal {
            Err(Failure::usage(
                "--table lays out text: leave it out with --format json",
            ))
        } else {
            Ok(())
        }
    }

    /// Prints a comparison below any `notice`, writes its summary and returns the exit code.
    pub fn print(
        self,
        report: &CompareReport,
        warnings: &[Vec<String>],
        notice: Option<&str>,
        summary: &CiSummaryArgument,
        out: &mut Output,
    ) -> Result<Exit, Failure> {
        let markdown = |view: ReportView| {
            let mut text = document(view, report, warnings, notice);
            if !view.is_quiet {
                text += provenance::section(report, &RELEASE, &typed_command());
            }
            text.markdown_file()
        };
        out.report(report, |out| match (self.table, &report.variants) {
            (TableFormat::Terminal, _) => {
                document(out.view(), report, warnings, notice).text(out.view())
            }
            (TableFormat::Markdown, _) if out.quiet() => markdown(out.view()),
            (TableFormat::Markdown, _) => markdown(ReportView::SUMMARY),
            (TableFormat::Csv, Some(variants)) => csv::of_variants(report, variants),
            (TableFormat::Csv, None) => csv::of_versions(report),
        })?;
        out.flush()?;

        // These forms have only figures, which are misleading without this note.
        if !out.json_wanted() && (out.quiet() || self.table == TableFormat::Csv) {
            let tables = report.tables.iter();
            for own in tables.filter_map(|table| table.own_versions.as_ref()) {
                print_message(&own.describe());
            }
        }
        summary.write(|| markdown(ReportView::SUMMARY) + "\n")?;

        let scenarios = report.scenarios.iter();
        let mut columns = scenarios.flat_map(|scenario| &scenario.versions);
        Ok(if columns.any(|column| column.verdicts.inconclusive > 0) {
            Exit::Inconclusive
        } else {
            Exit::Clean
        })
    }
}

fn document(
    view: ReportView,
    report: &CompareReport,
    warnings: &[Vec<String>],
    notice: Option<&str>,
) -> Document {
    let notice = notice.map(|notice| line(notice).classed("note") + gap());
    Document::from(notice) + compare::document(view, report, warnings)
}

/// Looks up the named behaviours and checks that they can be compared.
pub fn versions(names: &[String]) -> Result<Vec<&'static Behaviour>, Failure> {
    let versions = versions_named(names)?;
    check_versions(&versions)?;
    Ok(versions)
}

/// Returns the behaviours of a comparison that names none, and checks that `plans` can run under
/// them.
pub fn default_versions(plans: &[Arc<Plan>]) -> Result<Vec<&'static Behaviour>, Failure> {
    let versions = default_rows::for_scenarios(plans);
    for (plan, version) in plans.iter().cartesian_product(&versions) {
        check_runnable(plan, version)?;
    }
    Ok(versions)
}

/// Loads the scenarios and checks that each can run under all `versions`.
pub fn plans(
    scenarios: &[PathBuf],
    overrides: &OverrideArguments,
    programs: &ProgramArguments,
    versions: &[&'static Behaviour],
) -> Result<Vec<Arc<Plan>>, Failure> {
    let plans = scenarios.iter().map(|path| {
        let plan = load_plan(path, overrides)?;
        for version in versions {
            check_runnable(&plan, version)?;
        }
        programs.apply(plan)
    });
    plans.collect()
}
