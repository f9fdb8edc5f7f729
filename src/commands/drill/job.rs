//! The course of `drill` and `init`. Each part of the report is printed as soon as it is known.

use std::path::Path;
use std::sync::OnceLock;

use rebound_batch::Error;
use rebound_drill::baseline::{DrillBaseline, label_defects};
use rebound_drill::fixes::ReportSearch;
use rebound_drill::preparation::{DrillPreparation, DrillSelection};
use rebound_drill::rehearsal::Rehearsal;
use rebound_drill::settings::{DrillCommand, RehearsalSettings};
use rebound_drill::{batch, control, risk, sensitivity};
use rebound_import::options::ImportOptions;
use rebound_sim::valkey::Behaviour;
use rebound_trial::judge::AcceptedFailure;

use super::{InitReport, RehearsalArguments, changes, inputs, scripts, text};
use crate::arguments::baseline::BaselineArguments;
use crate::arguments::{RealServerArguments, check_model_can_run};
use crate::exit::{Exit, Failure};
use crate::interrupts::interrupted;
use crate::output::{Output, print_multiline};
use crate::progress;
use crate::render::ci::CiReport;
use crate::writer::{self, OutputKind};

/// One invocation of `drill` or `init`.
pub struct DrillJob<'a> {
    pub command: DrillCommand,
    pub arguments: &'a RehearsalArguments,
    pub selection: &'a [DrillSelection],
    /// The values of `--accept`.
    pub accepted: &'a [AcceptedFailure],
    pub since: &'a BaselineArguments,
    /// False if it only writes a scenario or exports scripts.
    pub runs_drills: bool,
    /// The value of `--out`.
    pub scenario_file: Option<&'a Path>,
}

/// An error here leaves the report unfinished, but worth printing.
type DrillEnding = Result<(), Error>;

impl DrillJob<'_> {
    pub fn run(&self, out: &mut Output) -> Result<Exit, Failure> {
        self.check_outputs()?;

        // A mistyped input may hold a password.
        let input = self.arguments.paths().find(|path| path.exists());
        let mut ci_report = CiReport::new(self.command.name(), input.unwrap_or(".".as_ref()));

        let outcome = self.build(out).and_then(|(report, ended)| {
            // Without a single row, there is nothing to print before the error.
            if report.drills.is_empty() {
                ended.clone()?;
            }
            report.add_cases(&mut ci_report);
            report.save_scenarios();
            self.finish(&report, out)?;

            match ended {
                Ok(()) | Err(Error::Stopped) => Ok(report.verdict().into()),
                Err(error) => Err(error.into()),
            }
        });
        self.arguments.formats.finish(ci_report, outcome, out)
    }

    /// Asks for `--force` before a scenario or a saved state is replaced, because users edit those.
    fn check_outputs(&self) -> Result<(), Failure> {
        let arguments = self.arguments;
        if arguments.save.is_some() && arguments.commands().next().is_none() {
            return Err(Failure::usage(
                "--save keeps the replies of running servers: pass --cli or a URL",
            ));
        }

        for path in self
            .scenario_file
            .into_iter()
            .chain(arguments.save.as_deref())
        {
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

    fn import_options(&self) -> Result<ImportOptions, Failure> {
        let stem = self.scenario_file.and_then(Path::file_stem);
        let counts_writes = self.arguments.limits().lost_writes > Some(0);

        Ok(ImportOptions {
            name: stem.map(|stem| stem.to_string_lossy().into_owned()),
            has_light_load: self.command == DrillCommand::Drill && !counts_writes,
            ..self.arguments.import_options()?
        })
    }

    fn settings(&self) -> Result<RehearsalSettings, Failure> {
        let arguments = self.arguments;
        let pinned = match self.selection {
            [DrillSelection::One(drill)] if arguments.position.is_some() => Some(*drill),
            _ => None,
        };

        Ok(RehearsalSettings {
            command: self.command,
            limits: arguments.limits(),
            excuses_imposed_outage: self.command == DrillCommand::Drill
                && self.selection.contains(&DrillSelection::Extended),
            seeds: arguments.seeds,
            threads: arguments.jobs.threads(),
            servers: arguments.servers.together()?,
            pinned,
            find_server,
            is_interrupted: interrupted,
        })
    }

    fn build(&self, out: &mut Output) -> Result<(InitReport, DrillEnding), Failure> {
        let arguments = self.arguments;
        let options = self.import_options()?;
        let settings = self.settings()?;
        let earlier = self.since.load_drills()?;
        let (deployment, notes) = inputs::read_deployment(arguments, &options)?;
        let rehearsal = Rehearsal {
            deployment: &deployment,
            options: &options,
            notes: &notes,
            settings,
            installed: OnceLock::new(),
        };

        let mut prepared = DrillPreparation::new(&rehearsal, self.selection)
            .map_err(|error| Failure::usage(error.to_string()))?;
        if arguments.servers.scripts.folder.is_some() {
            // The scripts run, so the table has the answers.
            prepared
                .notes
                .unknowns
                .retain(|unknown| unknown.script.is_none());
        }

        let mut report = InitReport::new(&rehearsal, &prepared);
        if let Some(folder) = &arguments.export_scripts
            && let Some(files) = &prepared.script_files
        {
            report.script_instructions = Some(scripts::write_folder(
                folder,
                files,
                self.scenario_file,
                arguments,
            )?);
        }

        let mut ended = Ok(());
        if self.runs_drills {
            ended = self.run_drills(&rehearsal, &prepared, &earlier, &mut report, out)?;
        }
        if ended.is_ok() && self.shows_variations(out) {
            let varied = out.with_spinner("varying the assumptions", || {
                sensitivity::vary_all(&rehearsal, &prepared.drills)
            });
            ended = varied.map(|varied| report.varied = varied);
        }

        // An unfinished command writes no file, so that it can be repeated without --force.
        if ended.is_ok() {
            report.file = self.scenario_file.map(|path| path.display().to_string());
        }
        Ok((report, ended))
    }

    /// The variations take longer than the table, so they run only for an output that has them.
    fn shows_variations(&self, out: &Output) -> bool {
        let is_detailed = out.verbose() || self.arguments.formats.has_page();
        let is_part_of_init =
            self.command == DrillCommand::Init && (out.json_wanted() || !self.runs_drills);
        !self.arguments.no_variations && (is_detailed || is_part_of_init)
    }

    /// Adds the table, the risks and the advice to `report`, and prints them.
    fn run_drills(
        &self,
        rehearsal: &Rehearsal<'_>,
        prepared: &DrillPreparation,
        earlier: &[DrillBaseline],
        report: &mut InitReport,
        out: &mut Output,
    ) -> Result<DrillEnding, Failure> {
        for (trial, _) in prepared.drills.iter().flat_map(|(_, built)| built) {
            if rehearsal.settings.servers.is_none() && trial.obstacle().is_none() {
                check_model_can_run(&trial.plan, trial.version, None)?;
            }
        }

        let resume = self.arguments.resume.as_deref();
        let (mut drills, mut ended) = progress::trials("drills", out, |listener| {
            batch::run(rehearsal, &prepared.drills, resume, listener)
        })??;
        for drill in &mut drills {
            drill.accept(self.accepted);
        }
        if !earlier.is_empty() {
            for drill in &mut drills {
                let compared = out.with_spinner("comparing with the baseline", || {
                    drill.compare_with(earlier, rehearsal)
                });
                ended = ended.and(compared);
            }
        }

        let mut standing_harm = None;
        if ended.is_ok() {
            ended = control::find_standing_harm(rehearsal, &prepared.drills)
                .map(|harm| standing_harm = harm);
        }

        if self.command == DrillCommand::Drill {
            report.defects = Some(label_defects(&prepared.notes.defects, earlier.last()));
        }
        report.accepted = self.accepted.to_vec();
        report.since = self.since.clone();
        report.worked_without_fault = earlier
            .last()
            .is_some_and(DrillBaseline::rules_out_standing_harm);
        report.risks = risk::rank(
            &drills,
            standing_harm.as_ref(),
            &prepared.notes,
            &prepared.plan,
        );
        report.drills = drills;
        print_now(&report.opening_text(out), out)?;

        let ended = self.find_fixes(rehearsal, report, ended, out)?;
        print_now(&report.table_text(out), out)?;

        // The steps of an unfinished search must not replace those of a finished one.
        if !self.arguments.no_advice {
            report.is_search_interrupted = matches!(ended, Err(Error::Stopped));
            if ended.is_ok() {
                report.changes_file = changes::save(self.command, report);
            }
        }
        Ok(ended)
    }

    /// Prints each risk, and adds its fix to `report` unless the drills have `ended` early.
    fn find_fixes(
        &self,
        rehearsal: &Rehearsal<'_>,
        report: &mut InitReport,
        mut ended: DrillEnding,
        out: &mut Output,
    ) -> Result<DrillEnding, Failure> {
        let is_wanted = !self.arguments.no_advice && ended.is_ok() && !report.risks.is_empty();
        let mut search =
            is_wanted.then(|| ReportSearch::new(rehearsal, &report.drills, &report.risks));

        // A fix takes seconds to find, so a terminal shows the later risks meanwhile.
        let titles: Vec<String> = (1..)
            .zip(&report.risks)
            .map(|(number, risk)| format!("{number}. {}", risk.title))
            .collect();

        for (index, risk) in report.risks.iter_mut().enumerate() {
            print_now(&text::risk(index + 1, risk, out), out)?;
            if let Some(search) = &mut search
                && ended.is_ok()
            {
                let later = &titles[index + 1..];
                let advice =
                    out.with_preview("trying changes", later, || search.treat(index, risk));
                ended = advice.map(|advice| report.advice.extend(advice));
                print_now(&text::fix(risk), out)?;
            }
        }

        let Some(search) = search else {
            return Ok(ended);
        };
        report.procedure = search.procedure(&report.advice);
        if let Some(procedure) = &mut report.procedure
            && ended.is_ok()
        {
            ended = out.with_spinner("measuring the fixes", || search.compare_drills(procedure));
        }
        Ok(ended)
    }

    /// Writes the scenario, and prints the rest of the report.
    fn finish(&self, report: &InitReport, out: &mut Output) -> Result<(), Failure> {
        let scenario = rebound_batch::shrink::text(&report.scenario);
        if let Some(path) = self.scenario_file
            && report.file.is_some()
        {
            writer::write(path, OutputKind::Scenario, &scenario)?;
        }

        if out.json_wanted() {
            return out.json(report);
        }
        if self.runs_drills {
            return out.text(&report.closing_text(out));
        }
        if self.command == DrillCommand::Drill {
            return out.text(report.next_steps().trim_start());
        }

        let summary = report.scenario_text(out);
        if self.scenario_file.is_some() {
            return out.text(&summary);
        }

        // The scenario takes standard output, so the summary goes to standard error.
        print_now(&scenario, out)?;
        if !summary.is_empty() {
            print_multiline(summary.trim_end());
        }
        Ok(())
    }
}

fn print_now(text: &str, out: &mut Output) -> Result<(), Failure> {
    if out.json_wanted() {
        return Ok(());
    }
    out.text(text)?;
    out.flush()
}

fn find_server() -> Option<&'static Behaviour> {
    let find = |name| RealServerArguments::installed(name).ok().flatten();
    find("valkey-server").or_else(|| find("redis-server"))
}
