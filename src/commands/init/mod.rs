//! `rebound init`: generates a failover scenario from a deployment's configuration files.
//!
//! `rebound-import` reads the files and builds the scenario.

mod all_drills;
mod options;
mod report;
mod scripts;

use std::path::Path;

use clap::ValueEnum;
use itertools::Itertools;
use rebound_batch::files;
use rebound_import::deployment::ImportedDeployment;
use rebound_import::drill;
use rebound_import::files::InitInputs;
use rebound_import::notes::ImportNotes;
use rebound_import::options::{FailoverDrill, ImportOptions};
use rebound_import::source::{self, InputText};
use serde_json::Value;

use crate::arguments::{report_all, stdin};
use crate::exit::{Exit, Failure};
use crate::output::{Output, print_multiline};
use all_drills::DrillOutcome;
pub use options::Arguments;
use options::DrillSelection;
pub use report::InitReport;

/// The most errors that are printed.
const MAX_ERRORS: usize = 50;

/// Writes the scenario or runs all drills, and reports how each setting was treated.
pub fn run(arguments: &Arguments, out: &mut Output) -> Result<Exit, Failure> {
    let selection = arguments.drill().map_err(Failure::usage)?;
    if let Some(path) = &arguments.out {
        check_output(path, arguments)?;
    }
    let report = build(selection, arguments, out)?;
    let scenario = rebound_batch::shrink::text(&report.scenario);
    if let Some(path) = &arguments.out {
        files::write(path, scenario.as_bytes())?;
    }
    if out.json_wanted() {
        out.json(&report)?;
    } else if arguments.out.is_some() || !report.drills.is_empty() {
        out.text(&report.text(out))?;
    } else {
        out.text(&scenario)?;
        out.flush()?;
        let summary = report.text(out);
        if !summary.is_empty() {
            print_multiline(summary.trim_end());
        }
    }
    Ok(all_drills::exit_code(&report.drills))
}

fn check_output(path: &Path, arguments: &Arguments) -> Result<(), Failure> {
    let name = path.display();
    if (arguments.files.iter()).any(|input| files::are_same(input, path)) {
        let message = format!("{name} is also an input: expected another file for --out");
        return Err(Failure::usage(message));
    }
    if path.is_file() && !arguments.force {
        let message = format!("{name} exists: pass --force to replace it");
        return Err(Failure::usage(message));
    }
    Ok(files::probe(path)?)
}

fn read_input(path: &Path) -> Result<InputText, String> {
    if path != Path::new(stdin::ARGUMENT) {
        return InputText::read(path);
    }
    let bytes = stdin::bytes().map_err(|why| format!("cannot read standard input: {why}"))?;
    InputText::decode(path, bytes)
}

fn read_deployment(
    arguments: &Arguments,
    options: &ImportOptions,
) -> Result<(ImportedDeployment, ImportNotes), Failure> {
    let mut notes = ImportNotes::ignoring(arguments.ignore.clone());
    let texts = arguments
        .files
        .iter()
        .filter_map(|path| notes.accept(read_input(path)))
        .collect();
    let inputs = InitInputs::parse(texts, &mut notes);
    let deployment = ImportedDeployment::collect(inputs, options, &mut notes);
    notes.remove_repetitions();
    if !notes.errors.is_empty() {
        let omitted = notes.errors.len().saturating_sub(MAX_ERRORS);
        let last = (omitted > 0).then(|| format!("and {omitted} more"));
        return Err(report_all(
            notes.errors.into_iter().take(MAX_ERRORS).chain(last),
        ));
    }
    let names: Vec<String> = arguments
        .files
        .iter()
        .map(|it| source::display_name(it))
        .collect();
    notes.inputs.sort_by_key(|input| {
        names
            .iter()
            .position(|it| *it == input.file)
            .unwrap_or(names.len())
    });
    Ok((deployment, notes))
}

fn build(
    selection: Option<DrillSelection>,
    arguments: &Arguments,
    out: &Output,
) -> Result<InitReport, Failure> {
    let options = arguments.import_options()?;
    let (deployment, mut notes) = read_deployment(arguments, &options)?;
    let of_inputs = notes.clone();
    let mut script_files = None;
    let mut plan_of = |drill| {
        // A drill that does not fit leaves no notes.
        let mut own = of_inputs.clone();
        drill::build(&deployment, drill, &options, &mut own)
            .and_then(|built| {
                if !options.has_scripts {
                    return Ok(built.plan);
                }
                let scripted = rebound_import::scripts::export(&deployment, &built)?;
                script_files = Some(scripted.files);
                Ok(scripted.plan)
            })
            .inspect(|_| notes.merge(own))
    };
    let plan = match selection {
        Some(DrillSelection::One(drill)) => plan_of(drill),
        Some(DrillSelection::All) => plan_of(FailoverDrill::PrimaryCrash),
        // A single server has no planned failover.
        None => plan_of(FailoverDrill::PlannedFailover)
            .or_else(|_| plan_of(FailoverDrill::PrimaryCrash)),
    };
    let plan = plan.map_err(Failure::usage)?;
    let mut drills = Vec::new();
    if selection == Some(DrillSelection::All) {
        if arguments.to.is_some() {
            plan_of(FailoverDrill::RollingUpgrade).map_err(Failure::usage)?;
        }
        for &drill in FailoverDrill::value_variants() {
            let run = || DrillOutcome::measure(drill, plan_of(drill), &arguments.servers);
            drills.push(out.with_spinner(&drill.to_string(), run)?);
        }
    }
    notes.remove_repetitions();
    if arguments.servers.scripts.folder.is_some() {
        // The scripts have run, so the table has the answers.
        notes.unknowns.retain(|unknown| unknown.script.is_none());
    }
    let export = arguments.export_scripts.as_ref().zip(script_files);
    Ok(InitReport {
        script_instructions: export
            .map(|(folder, files)| scripts::write_folder(folder, &files, arguments))
            .transpose()?,
        schema: InitReport::SCHEMA,
        file: (arguments.out.as_ref()).map(|path| path.display().to_string()),
        inputs: notes.inputs,
        warnings: notes
            .unknowns
            .into_iter()
            .map(|unknown| unknown.text)
            .chain(notes.problems.into_iter().map(|problem| problem.warning))
            .unique()
            .chain(notes.warnings)
            .collect(),
        assumptions: notes.assumptions,
        scenario: Value::clone(&plan.written),
        needs_real_servers: all_drills::why_real_servers(&plan)
            .filter(|_| drills.is_empty() && plan.describe_known_problems().is_none()),
        drills,
    })
}
