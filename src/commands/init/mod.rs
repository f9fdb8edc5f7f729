//! `rebound init`: generates a failover scenario from a deployment's files and replies.
//!
//! `rebound-import` reads the files and builds the scenario. The modules here run the drills.

mod advice;
mod batch;
mod evidence;
mod guess;
mod harm;
mod inputs;
mod options;
mod outcome;
mod rehearsal;
mod report;
mod rows;
mod sample;
mod scripts;
mod sensitivity;

use std::sync::OnceLock;

use itertools::{Itertools, chain};
use rebound_batch::Error;
use rebound_import::drill::DrillError;
use rebound_import::notes::ImportNotes;
use rebound_trial::catalogue::{FailoverKind, TrialCommand::Init};
use rebound_trial::measure::why_real_servers;
use rebound_trial::platform::PlatformReport;
use serde_json::Value;

use crate::exit::{Exit, Failure};
use crate::output::{Output, print_multiline};
use crate::render::ci::CiReport;
use crate::writer::{self, OutputKind};
use batch::PreparedDrill;
pub use options::Arguments;
use options::DrillSelection;
use rehearsal::Rehearsal;
pub use report::InitReport;

/// Writes the scenario or runs all drills, and reports how each setting was treated.
pub fn run(arguments: &Arguments, out: &mut Output) -> Result<Exit, Failure> {
    let selection = arguments.drill().map_err(Failure::usage)?;
    check_outputs(arguments)?;

    // A mistyped input may hold a password.
    let input = arguments
        .paths()
        .find(|path| path.exists())
        .unwrap_or(".".as_ref());
    let mut ci_report = CiReport::new("rebound init", input);
    let outcome = build(selection, arguments, out).and_then(|(report, ended)| {
        // Without a single row, there is nothing to print before the error.
        if ended.is_err() && report.drills.is_empty() {
            ended.clone()?;
        }
        report.add_cases(&mut ci_report);
        report.save_scenarios();
        print(&report, arguments, out)?;
        match ended {
            Ok(()) | Err(Error::Stopped) => Ok(outcome::exit_code(&report.drills, report.limits)),
            Err(error) => Err(error.into()),
        }
    });

    arguments.formats.finish(ci_report, outcome, out)
}

fn print(report: &InitReport, arguments: &Arguments, out: &mut Output) -> Result<(), Failure> {
    let scenario = rebound_batch::shrink::text(&report.scenario);
    if let Some(path) = &arguments.out
        && report.file.is_some()
    {
        writer::write(path, OutputKind::Scenario, &scenario)?;
    }

    if out.json_wanted() {
        out.json(report)?;
    } else if arguments.out.is_some() || !report.drills.is_empty() {
        out.text(&report.text(out))?;
    } else {
        // The scenario takes standard output, so the summary goes to standard error.
        out.text(&scenario)?;
        out.flush()?;
        let summary = report.text(out);
        if !summary.is_empty() {
            print_multiline(summary.trim_end());
        }
    }
    Ok(())
}

/// Asks for `--force` before a scenario or a saved state is replaced, because users edit those.
fn check_outputs(arguments: &Arguments) -> Result<(), Failure> {
    for path in arguments.out.iter().chain(&arguments.save) {
        let has_content = path
            .metadata()
            .is_ok_and(|file| file.is_file() && file.len() > 0);
        if has_content && !arguments.force {
            return Err(Failure::usage(format!(
                "{} exists: pass --force to replace it",
                path.display()
            )));
        }
    }
    Ok(())
}

/// Prints the table as soon as it is known. Also returns any error that left the report unfinished.
fn build(
    selection: Option<DrillSelection>,
    arguments: &Arguments,
    out: &mut Output,
) -> Result<(InitReport, Result<(), Error>), Failure> {
    let options = arguments.import_options()?;
    let servers = arguments.servers.together()?;
    let (deployment, mut notes) = inputs::read_deployment(arguments, &options)?;
    let rehearsal = Rehearsal {
        deployment: &deployment,
        options: &options,
        notes: &notes.clone(),
        servers,
        installed: OnceLock::new(),
        // The drill to which `--position` applies.
        pinned: FailoverKind::all_of(Init).find(|drill| {
            arguments.position.is_some() && selection == Some(DrillSelection::One(*drill))
        }),
    };

    // Preparing a drill also collects its notes, its assumptions and the exported scripts.
    let mut script_files = None;
    let mut fixed_assumptions = Vec::new();
    let mut prepare = |drill: FailoverKind| -> Result<_, DrillError> {
        let (mut built, mut drill_notes) = rehearsal.build(drill, &[])?;
        if options.has_scripts {
            let scripted = rebound_import::scripts::export(&deployment, &built)?;
            built.plan = scripted.plan;
            script_files = Some(scripted.files);
        }

        // An assumption without a range of values cannot be varied.
        let mut ranges = std::mem::take(&mut drill_notes.ranges);
        for text in &drill_notes.assumptions {
            if ranges.iter().all(|range| range.text != *text) {
                fixed_assumptions.push((text.clone(), drill.drill_name()));
            }
        }
        if arguments.no_variations {
            ranges.clear();
        }

        notes.merge(drill_notes);
        Ok((rehearsal.prepare(built), ranges))
    };

    // The first drill supplies the report's scenario, so it must fit the deployment.
    // `PlannedReadonly` is the maintenance of a managed service, so it needs `--platform`.
    let offered = FailoverKind::all_of(Init)
        .filter(|drill| *drill != FailoverKind::PlannedReadonly || deployment.platform.is_some());
    let (first, selected) = match selection {
        Some(DrillSelection::One(drill)) => (prepare(drill), vec![drill]),
        Some(DrillSelection::All) => {
            let all = offered.filter(|drill| drill.is_default_in(Init));
            (prepare(FailoverKind::Crash), all.collect())
        }
        Some(DrillSelection::Extended) => {
            let extended = offered.filter(|drill| drill.is_extended_in(Init));
            (prepare(FailoverKind::Crash), extended.collect())
        }
        // A single server has no planned failover.
        None => match prepare(FailoverKind::PlannedFailover) {
            Ok(planned) => (Ok(planned), vec![FailoverKind::PlannedFailover]),
            Err(_) => (prepare(FailoverKind::Crash), vec![FailoverKind::Crash]),
        },
    };

    let refuse = |error: DrillError| Failure::usage(error.to_string());
    let plan = first.map_err(refuse)?.0.plan;
    // `--to` asks for the upgrade, so a deployment that does not fit that drill is an error.
    if arguments.to.is_some() {
        prepare(FailoverKind::RollingUpgrade).map_err(refuse)?;
    }
    let prepared: Vec<_> = selected
        .into_iter()
        .map(|drill| (drill, prepare(drill)))
        .collect();
    keep_relevant(&mut notes, &prepared, selection, arguments);

    let (drills, ended) = if prepared.len() > 1 || arguments.wants_results() {
        if !out.quiet() && !out.json_wanted() {
            inputs::announce_missing(&deployment, &notes, &plan);
        }
        batch::run(&rehearsal, &prepared, arguments, out)?
    } else {
        (Vec::new(), Ok(()))
    };

    let needs_real_servers = if drills.is_empty() && plan.describe_known_problems().is_none() {
        why_real_servers(&plan)
    } else {
        None
    };
    let export = arguments.export_scripts.as_ref().zip(script_files);
    let mut report = InitReport {
        script_instructions: export
            .map(|(folder, files)| scripts::write_folder(folder, &files, arguments))
            .transpose()?,
        schema: InitReport::SCHEMA,
        file: None,
        warnings: warnings(&notes),
        leading: notes.leading,
        inputs: notes.inputs,
        assumptions: name_drills(notes.assumptions, &fixed_assumptions),
        scenario: Value::clone(&plan.written),
        platform: PlatformReport::of(&plan),
        needs_real_servers,
        drills,
        left_out: left_out(&rehearsal, &prepared),
        varied: Vec::new(),
        advice: Vec::new(),
        limits: arguments.limits(),
    };
    if !out.json_wanted() {
        out.text(&report.opening(out))?;
        out.flush()?;
    }

    let ended = ended.and_then(|()| complete(&mut report, &rehearsal, &prepared, arguments, out));
    Ok((report, ended))
}

/// Returns the drills that fit the deployment, but that a table of several drills does not have.
fn left_out(rehearsal: &Rehearsal<'_>, prepared: &[PreparedDrill]) -> Vec<FailoverKind> {
    if prepared.len() == 1 {
        return Vec::new();
    }

    FailoverKind::all_of(Init)
        .filter(|drill| prepared.iter().all(|(selected, _)| selected != drill))
        .filter(|drill| rehearsal.build(*drill, &[]).is_ok())
        .collect()
}

/// Adds the parts of the report that take longer than its table.
fn complete(
    report: &mut InitReport,
    rehearsal: &Rehearsal<'_>,
    prepared: &[PreparedDrill],
    arguments: &Arguments,
    out: &Output,
) -> Result<(), Error> {
    report.varied = out.with_spinner("varying the assumptions", || {
        sensitivity::vary_all(rehearsal, prepared, arguments.jobs.threads())
    })?;
    report.advice = out.with_spinner("trying changes", || {
        advice::conclude(rehearsal, &report.drills, arguments)
    })?;

    // An unfinished command writes no file, so that it can be repeated without --force.
    report.file = arguments
        .out
        .as_ref()
        .map(|path| path.display().to_string());
    Ok(())
}

/// Removes repetitions, and the unknowns that do not concern the selected drills.
fn keep_relevant(
    notes: &mut ImportNotes,
    prepared: &[PreparedDrill],
    selection: Option<DrillSelection>,
    arguments: &Arguments,
) {
    notes.remove_repetitions();

    if selection.is_some() {
        notes.unknowns.retain(|unknown| {
            prepared
                .iter()
                .any(|(drill, _)| unknown.scope.includes(*drill))
        });
    }
    if arguments.servers.scripts.folder.is_some() {
        // The scripts run, so the table has the answers.
        notes.unknowns.retain(|unknown| unknown.script.is_none());
    }
}

/// Returns the unknowns, the problems and the other warnings, in that order.
fn warnings(notes: &ImportNotes) -> Vec<String> {
    let unknowns = notes.unknowns.iter().map(|unknown| &unknown.text);
    let problems = notes.problems.iter().map(|problem| &problem.warning);

    chain!(&notes.leading, unknowns, problems, &notes.warnings)
        .unique()
        .cloned()
        .collect()
}

/// Puts the names of its drills before each assumption that only some drills make.
fn name_drills(mut assumptions: Vec<String>, uses: &[(String, &str)]) -> Vec<String> {
    let total = uses.iter().unique_by(|(_, drill)| drill).count();
    for text in &mut assumptions {
        let uses_of_text = uses.iter().filter(|(used, _)| used == text);
        let drills = uses_of_text.map(|(_, drill)| *drill).unique().collect_vec();
        if (1..total).contains(&drills.len()) {
            *text = format!("{}: {text}", drills.join(", "));
        }
    }
    assumptions
}
