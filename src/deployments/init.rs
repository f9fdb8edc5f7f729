//! `rebound init`: writes a failover scenario from a deployment's files and replies.

use std::path::{Path, PathBuf};
use std::sync::OnceLock;

use clap::Args;
use rebound_cli::exit::{Exit, Failure};
use rebound_cli::output::{Output, print_multiline};
use rebound_cli::writer;
use rebound_cli::writer::OutputKind;
use rebound_drill::preparation::DrillPreparation;
use rebound_drill::rehearsal::Rehearsal;
use rebound_drill::settings::RehearsalSettings;
use rebound_import::options::ImportOptions;
use rebound_import::scripts::StartedContainers;
use rebound_trial::catalogue::{FailoverKind, FailoverSelection};

use super::drill::{DeploymentArguments, InitReport, drill_parser, read_deployment, read_texts};

/// Arguments of `rebound init`.
#[derive(Args)]
pub struct Arguments {
    /// The operation or fault of the scenario [default: planned-failover, or rolling-upgrade with --to]
    #[arg(long, value_name = "DRILL", value_parser = drill_parser())]
    drill: Option<FailoverKind>,
    /// Write the scenario to this file, as YAML if it is a .yaml file [default: print JSON, with
    /// the report on standard error]
    #[arg(long, short, value_name = "FILE")]
    out: Option<PathBuf>,
    #[command(flatten)]
    deployment: DeploymentArguments,
}

/// Writes the scenario, and reports how each setting was treated.
///
/// Without arguments, the scenario is a Sentinel drill in every format. Scripts pass it to
/// `rebound test`, and their programs connect to its Sentinels.
pub fn run(arguments: &Arguments, out: &mut Output) -> Result<Exit, Failure> {
    let report = arguments.build_report(out)?;

    let scenario = rebound_batch::shrink::text(&report.scenario);
    if let Some(path) = &arguments.out {
        writer::write(path, OutputKind::Scenario, &scenario)?;
    }

    let summary = report.origin(out.view()) + (!out.quiet()).then(|| report.next_steps());
    let summary = summary.text(out.view());
    if out.json_wanted() {
        out.json(&report)?;
    } else if arguments.out.is_some() {
        out.text(&summary)?;
    } else {
        // The scenario takes standard output, so the summary goes to standard error.
        out.text(&scenario)?;
        out.flush()?;
        if !summary.is_empty() {
            print_multiline(summary.trim_end());
        }
    }
    Ok(Exit::Clean)
}

impl Arguments {
    /// Returns the drill that was chosen or implied, if any.
    fn drill(&self) -> Result<Option<FailoverKind>, Failure> {
        if self.deployment.to.is_none() {
            return Ok(self.drill);
        }

        let upgrade = FailoverKind::RollingUpgrade;
        if self.drill.is_some_and(|drill| drill != upgrade) {
            return Err(Failure::usage(
                "--to applies only to --drill rolling-upgrade",
            ));
        }
        Ok(Some(upgrade))
    }

    /// Reads the deployment, builds its scenario, and exports any scripts.
    fn build_report(&self, out: &mut Output) -> Result<InitReport, Failure> {
        let selection = self.drill()?.map(FailoverSelection::One);
        let scenario_file = self.out.as_deref();
        self.deployment.check_outputs(scenario_file)?;

        let stem = scenario_file.and_then(Path::file_stem);
        let options = ImportOptions {
            name: stem.map(|stem| stem.to_string_lossy().into_owned()),
            ..self.deployment.import_options(selection.as_slice())?
        };
        let texts = read_texts(&self.deployment)?;
        let (deployment, notes) = read_deployment(
            texts,
            &StartedContainers::default(),
            &self.deployment,
            &options,
        )?;
        let rehearsal = Rehearsal {
            deployment: &deployment,
            options: &options,
            notes: &notes,
            settings: RehearsalSettings {
                writes_scenario: true,
                ..self.deployment.settings(selection.as_slice())
            },
            installed: OnceLock::new(),
        };
        let prepared =
            DrillPreparation::new(&rehearsal, selection.as_slice()).map_err(Failure::usage)?;

        let mut report = InitReport::new(&rehearsal, &prepared);
        report.file = scenario_file.map(|path| path.display().to_string());
        report.export_scripts(&prepared, &self.deployment)?;
        if !self.deployment.no_variations {
            report.vary_assumptions(&rehearsal, &prepared, out)?;
        }
        Ok(report)
    }
}
