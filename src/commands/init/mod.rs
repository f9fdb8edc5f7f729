//! `rebound init`: generates a failover scenario from a deployment's files and replies.
//!
//! `rebound-import` reads the files and builds the scenario. The modules here run the drills.

mod advice;
mod harm;
mod inputs;
mod options;
mod outcome;
mod rehearsal;
mod report;
mod scripts;
mod sensitivity;

use clap::ValueEnum;
use itertools::Itertools;
use rebound_batch::files;
use rebound_import::drill::DrillError;
use rebound_import::options::FailoverDrill;
use serde_json::Value;

use crate::exit::{Exit, Failure};
use crate::output::{Output, print_multiline};
pub use options::Arguments;
use options::DrillSelection;
use outcome::DrillOutcome;
use rehearsal::Rehearsal;
pub use report::InitReport;

/// Writes the scenario or runs all drills, and reports how each setting was treated.
pub fn run(arguments: &Arguments, out: &mut Output) -> Result<Exit, Failure> {
    let selection = arguments.drill().map_err(Failure::usage)?;
    check_outputs(arguments)?;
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
    if let Some(path) = &arguments.html {
        files::write(path, report.page().as_bytes())?;
    }
    Ok(arguments.limits.exit_code(&report.drills))
}

fn check_outputs(arguments: &Arguments) -> Result<(), Failure> {
    let mut taken = arguments
        .paths()
        .map(|path| ("an input", path))
        .collect_vec();
    for (option, path) in [
        ("--out", &arguments.out),
        ("--save", &arguments.save),
        ("--html", &arguments.html),
    ] {
        let Some(path) = path else {
            continue;
        };
        let name = path.display();
        if let Some((role, _)) = taken.iter().find(|(_, other)| files::are_same(other, path)) {
            return Err(Failure::usage(format!(
                "{name} is also {role}: expected another file for {option}"
            )));
        }
        // Users edit scenarios and states, but not pages.
        if path.is_file() && !arguments.force && option != "--html" {
            return Err(Failure::usage(format!(
                "{name} exists: pass --force to replace it"
            )));
        }
        files::probe(path)?;
        taken.push(("another output", path));
    }
    Ok(())
}

fn build(
    selection: Option<DrillSelection>,
    arguments: &Arguments,
    out: &Output,
) -> Result<InitReport, Failure> {
    let options = arguments.import_options()?;
    let servers = arguments.servers.together()?;
    let (deployment, mut notes) = inputs::read_deployment(arguments, &options)?;
    let rehearsal = Rehearsal {
        deployment: &deployment,
        options: &options,
        notes: &notes.clone(),
        servers,
    };
    let mut script_files = None;
    let mut prepare = |drill| -> Result<_, DrillError> {
        let (mut built, mut own) = rehearsal.build(drill, &[])?;
        if options.has_scripts {
            let scripted = rebound_import::scripts::export(&deployment, &built)?;
            (built.plan, script_files) = (scripted.plan, Some(scripted.files));
        }
        let ranges = std::mem::take(&mut own.ranges);
        notes.merge(own);
        Ok((rehearsal.prepare(built), ranges))
    };
    let (first, selected) = match &selection {
        Some(DrillSelection::One(drill)) => (prepare(*drill), std::slice::from_ref(drill)),
        Some(DrillSelection::All) => (
            prepare(FailoverDrill::PrimaryCrash),
            FailoverDrill::value_variants(),
        ),
        // A single server has no planned failover.
        None => (
            prepare(FailoverDrill::PlannedFailover)
                .or_else(|_| prepare(FailoverDrill::PrimaryCrash)),
            &[][..],
        ),
    };
    let refuse = |error: DrillError| Failure::usage(error.to_string());
    let plan = first.map_err(refuse)?.0.plan;
    if arguments.to.is_some() {
        prepare(FailoverDrill::RollingUpgrade).map_err(refuse)?;
    }
    let (mut drills, mut varied) = (Vec::new(), Vec::new());
    for &drill in selected {
        out.with_spinner(&drill.to_string(), || -> Result<(), Failure> {
            let prepared = prepare(drill);
            if let Some((_, ranges)) = prepared.as_ref().ok().filter(|_| !arguments.no_variations) {
                sensitivity::vary(&rehearsal, drill, ranges, &mut varied)?;
            }
            if selected.len() > 1 || arguments.wants_results() {
                drills.push(DrillOutcome::measure(
                    drill,
                    prepared.map(|(run, _)| run),
                    arguments.limits,
                )?);
            }
            Ok(())
        })?;
    }
    varied.retain(|assumption| !assumption.tried_drills.is_empty());
    let harms = selected
        .iter()
        .zip(&drills)
        .filter_map(|(drill, outcome)| Some((*drill, outcome.whole_harm()?)))
        .collect_vec();
    let advice = out.with_spinner("trying changes", || advice::conclude(&rehearsal, &harms))?;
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
        needs_real_servers: harm::why_real_servers(&plan)
            .filter(|_| drills.is_empty() && plan.describe_known_problems().is_none()),
        drills,
        varied,
        advice,
    })
}
