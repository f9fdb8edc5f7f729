//! The course of `drill`. Each part of the report is printed as soon as it is known.

use std::path::PathBuf;
use std::sync::OnceLock;

use rebound_batch::Error;
use rebound_cli::arguments::baseline::BaselineArguments;
use rebound_cli::arguments::check_model_can_run;
use rebound_cli::arguments::input::read_document;
use rebound_cli::exit::{Exit, Failure};
use rebound_cli::output::Output;
use rebound_cli::render::ci::CiReport;
use rebound_drill::baseline::{DrillBaseline, label_defects};
use rebound_drill::fixes::ReportSearch;
use rebound_drill::own_start::{FileStart, FileStartResult};
use rebound_drill::preparation::DrillPreparation;
use rebound_drill::rehearsal::Rehearsal;
use rebound_drill::risk::DrillRisk;
use rebound_drill::settings::RehearsalSettings;
use rebound_drill::{batch, control, risk, started_scripts};
use rebound_import::deployment::ImportedDeployment;
use rebound_import::notes::ImportNotes;
use rebound_import::options::ImportOptions;
use rebound_import::scripts::StartedContainers;
use rebound_sim::results::MODEL;
use rebound_sim::scenario::Plan;
use rebound_trial::catalogue::FailoverSelection;

use super::{Arguments, InitReport, changes, inputs, text};
use crate::progress;

/// An error here leaves the report unfinished, but worth printing.
type DrillEnding = Result<(), Error>;

impl Arguments {
    pub(super) fn run(&self, out: &mut Output) -> Result<Exit, Failure> {
        self.deployment.check_outputs(None)?;

        // A mistyped input may hold a password.
        let input = self.deployment.paths().find(|path| path.exists());
        let mut ci_report = CiReport::new("rebound drill", input.unwrap_or(".".as_ref()));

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
        self.formats.finish(ci_report, outcome, out)
    }

    fn import_options(&self) -> Result<ImportOptions, Failure> {
        let counts_writes = self.max_lost_writes > Some(0);

        let mut options = self.deployment.import_options(self.selection())?;
        options.has_light_load = !counts_writes;
        options.has_scripts |= self.servers.scripts.folder.is_some();
        Ok(options)
    }

    fn settings(&self) -> Result<RehearsalSettings, Failure> {
        Ok(RehearsalSettings {
            limits: self.limits(),
            seeds: self.seeds,
            servers: self.servers.together()?,
            ..self.deployment.settings(self.selection())
        })
    }

    /// Reads the deployment. With `--scripts`, the settings of the running processes replace any guess.
    fn read_deployment(
        &self,
        options: &ImportOptions,
        settings: RehearsalSettings,
        out: &mut Output,
    ) -> Result<(ImportedDeployment, ImportNotes), Failure> {
        let texts = inputs::read_texts(&self.deployment)?;
        let read = |started: &StartedContainers| {
            inputs::read_deployment(texts.clone(), started, &self.deployment, options)
        };

        let (deployment, notes) = read(&StartedContainers::default())?;
        if self.servers.scripts.folder.is_none() || !notes.has_guessed_settings {
            return Ok((deployment, notes));
        }

        let guessed = Rehearsal {
            deployment: &deployment,
            options,
            notes: &notes,
            settings,
            installed: OnceLock::new(),
        };
        read(&out.with_spinner("starting the scripts", || {
            started_scripts::find_settings(&guessed)
        })?)
    }

    fn build(&self, out: &mut Output) -> Result<(InitReport, DrillEnding), Failure> {
        let options = self.import_options()?;
        let settings = self.settings()?;
        let (deployment, notes) = self.read_deployment(&options, settings, out)?;
        let rehearsal = Rehearsal {
            deployment: &deployment,
            options: &options,
            notes: &notes,
            settings,
            installed: OnceLock::new(),
        };

        let mut prepared =
            DrillPreparation::new(&rehearsal, self.selection()).map_err(Failure::usage)?;
        if self.servers.scripts.folder.is_some() {
            // The scripts run, so the table has the answers.
            prepared
                .notes
                .unknowns
                .retain(|unknown| unknown.script.is_none());
            out.with_spinner("starting the scripts", || {
                started_scripts::require_service(&rehearsal)
            })?;
        }

        let earlier = load_baselines(&self.since, &prepared.plan)?;

        let mut report = InitReport::new(&rehearsal, &prepared);
        report.model = Some(MODEL);
        for part in self.selection() {
            if let FailoverSelection::One(drill) = part {
                report.named_drills.push(*drill);
            }
        }
        report.export_scripts(&prepared, &self.deployment)?;

        let mut ended = Ok(());
        if !self.only_exports() {
            ended = self.run_drills(&rehearsal, &prepared, &earlier, &mut report, out)?;
        }
        if ended.is_ok() && self.shows_variations(out) {
            ended = report.vary_assumptions(&rehearsal, &prepared, out);
        }
        Ok((report, ended))
    }

    /// The variations take longer than the table, so they run only for an output that has them.
    fn shows_variations(&self, out: &Output) -> bool {
        let is_detailed = out.verbose() || self.formats.has_page();
        is_detailed && !self.deployment.no_variations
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

        report.start =
            out.with_spinner("starting the files", || FileStart::run(rehearsal, prepared));

        // Real servers that cannot log in to each other take minutes to show it again in every drill.
        let without_installed = Rehearsal {
            installed: OnceLock::from(None),
            ..*rehearsal
        };
        let mut starts = report.start.iter();
        let has_failed = starts.any(|start| start.result == FileStartResult::Failed);
        let rehearsal = if has_failed {
            &without_installed
        } else {
            rehearsal
        };

        let resume = self.resume.as_deref();
        let (mut drills, mut ended) = progress::drills(out, |listener| {
            batch::run(rehearsal, &prepared.drills, resume, listener)
        })??;

        let mut standing_harm = None;
        if ended.is_ok() {
            ended = control::find_standing_harm(rehearsal, &prepared.drills)
                .map(|harm| standing_harm = harm);
        }

        report.defects = Some(label_defects(
            &prepared.notes.defects,
            &prepared.plan,
            earlier.last(),
        ));
        report.accepted = self.accept.clone();
        report.since = self.since.clone();
        report.has_model_changed = earlier.last().is_some_and(|last| last.model != MODEL);
        report.worked_without_fault = earlier
            .last()
            .is_some_and(DrillBaseline::rules_out_standing_harm);
        report.risks = risk::rank(
            &drills,
            standing_harm.as_ref(),
            &prepared.notes,
            &prepared.plan,
        );
        if let Some(start) = &report.start {
            DrillRisk::add_start(&mut report.risks, start);
            start.doubt_passes(&mut drills);
        }
        report.drills = drills;
        report.accept();
        if !earlier.is_empty() {
            for drill in &mut report.drills {
                let compared = out.with_spinner("comparing with the baseline", || {
                    drill.compare_with(earlier, rehearsal)
                });
                ended = ended.and(compared);
            }
        }
        print_now(&report.opening().text(out.view()), out)?;

        let ended = self.find_fixes(rehearsal, report, ended, out)?;
        print_now(&report.table_text(out), out)?;

        // The steps of an unfinished search must not pass for those of a finished one.
        if !self.no_advice {
            report.is_search_interrupted = matches!(ended, Err(Error::Stopped));
            if ended.is_ok() {
                report.changes_file = changes::save(report);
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
        let is_wanted = !self.no_advice && ended.is_ok() && !report.risks.is_empty();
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

    /// Prints the rest of the report.
    fn finish(&self, report: &InitReport, out: &mut Output) -> Result<(), Failure> {
        if out.json_wanted() {
            out.json(report)
        } else if self.only_exports() {
            out.text(report.next_steps().text(out.view()).trim_start())
        } else {
            out.text(&report.closing(out.view()).text(out.view()))
        }
    }
}

fn print_now(text: &str, out: &mut Output) -> Result<(), Failure> {
    if out.json_wanted() {
        return Ok(());
    }
    out.text(text)?;
    out.flush()
}

/// Reads the `--since` reports, which must be finished drills of the deployment of `plan`.
fn load_baselines(since: &BaselineArguments, plan: &Plan) -> Result<Vec<DrillBaseline>, Failure> {
    let expected = "expected the output of `rebound drill --format json`";
    let read = |path: &PathBuf| {
        let baseline: DrillBaseline = read_document(path, "rebound.init/1", expected)?;
        match baseline.obstacle(plan) {
            Some(why) => Err(Failure::usage(format!(
                "--since {}: {why}: record the baseline again",
                path.display()
            ))),
            None => Ok(baseline),
        }
    };
    since.files().iter().map(read).collect()
}
