//! `rebound init`: writes a failover scenario from a deployment's files and replies.
//!
//! With several drills or a limit, it prints the report of `rebound drill`.

use std::path::{Path, PathBuf};

use clap::parser::ValueSource;
use clap::{ArgMatches, Args, Command};
use rebound_drill::preparation::DrillSelection;
use rebound_drill::settings::DrillCommand;
use rebound_sim::scenario::shell_word;
use rebound_trial::catalogue::FailoverKind;

use super::drill::{DrillJob, RehearsalArguments, drill_parser};
use crate::exit::{Exit, Failure};
use crate::output::{Output, print_message};
use crate::writer::{self, FileContent, OutputKind};

/// The scenario of the README, with comments.
const STARTER: &str = include_str!("starter.yaml");

/// Arguments of `rebound init`.
#[derive(Args)]
pub struct Arguments {
    /// The operation or fault of the scenario; all and extended run drills instead, like `rebound
    /// drill` [default: planned-failover, or rolling-upgrade with --to]
    #[arg(long, value_name = "DRILL", value_parser = drill_parser())]
    drill: Option<DrillSelection>,
    /// Write the scenario to this file. A .yaml file gets YAML, and a starter if there is no other
    /// argument [default: print JSON, with the report on standard error]
    #[arg(long, short, value_name = "FILE")]
    out: Option<PathBuf>,
    #[command(flatten)]
    rehearsal: RehearsalArguments,
    /// True if no argument describes a deployment or a drill.
    #[arg(skip)]
    is_bare: bool,
}

/// Writes the scenario or runs drills, and reports how each setting was treated.
pub fn run(arguments: &Arguments, out: &mut Output) -> Result<Exit, Failure> {
    // In JSON, the example stays a Sentinel drill, because scripts pass it to `rebound test`.
    let wants_starter = arguments.is_bare && !out.json_wanted();
    if wants_starter
        && let Some(path) = &arguments.out
        && writer::has_yaml_extension(path)
    {
        return write_starter(path, arguments.rehearsal.force, out);
    }

    let selection = arguments.drill().map_err(Failure::usage)?;
    let is_set = matches!(
        selection,
        Some(DrillSelection::All | DrillSelection::Extended)
    );

    let job = DrillJob {
        command: DrillCommand::Init,
        arguments: &arguments.rehearsal,
        selection: selection.as_slice(),
        runs_drills: is_set || arguments.rehearsal.wants_results(),
        scenario_file: arguments.out.as_deref(),
    };
    let exit = job.run(out)?;

    if wants_starter && !out.quiet() {
        print_message("for a short scenario to edit, run `rebound init -o failover.yaml`");
    }
    Ok(exit)
}

fn write_starter(path: &Path, may_replace: bool, out: &mut Output) -> Result<Exit, Failure> {
    if !may_replace && writer::recognise(path) != FileContent::Nothing {
        return Err(Failure::usage(format!(
            "{} exists: pass --force to replace it",
            path.display()
        )));
    }
    writer::write(path, OutputKind::Scenario, STARTER)?;

    if !out.quiet() {
        let name = path.to_string_lossy();
        let file = shell_word(&name);
        out.text(&format!(
            "Wrote {file}: a planned failover with 50 clients on a lossy network.\n\
             Find the seeds in which clients bounce:\n  rebound sweep {file} --seeds 0..20\n"
        ))?;
    }
    Ok(Exit::Clean)
}

impl Arguments {
    /// Records whether the command line describes a deployment or a drill.
    pub fn note_options(&mut self, matches: &ArgMatches) {
        let command = Arguments::augment_args(Command::new("init"));
        self.is_bare = command
            .get_arguments()
            .map(|argument| argument.get_id().as_str())
            .filter(|id| matches.value_source(id) == Some(ValueSource::CommandLine))
            .all(|id| matches!(id, "out" | "force"));
    }

    /// Returns the drill that was chosen or implied, if any.
    ///
    /// # Errors
    /// If another option does not fit it.
    fn drill(&self) -> Result<Option<DrillSelection>, &'static str> {
        const UPGRADE: DrillSelection = DrillSelection::One(FailoverKind::RollingUpgrade);
        let implied = if self.rehearsal.to.is_some() {
            Some(UPGRADE)
        } else if self.rehearsal.wants_results() {
            Some(DrillSelection::All)
        } else {
            None
        };

        match self.drill.or(implied) {
            Some(DrillSelection::Extended) if self.out.is_some() => Err(
                "--drill extended prints a table and writes no scenario: remove --out, or name \
                    one drill",
            ),
            Some(DrillSelection::All) if self.out.is_some() => Err(
                "--drill all prints a table and writes no scenario: remove --out, or name \
                    one drill",
            ),
            Some(DrillSelection::All | DrillSelection::Extended)
                if self.rehearsal.position.is_some() =>
            {
                Err("--position applies to one drill: name it with --drill")
            }
            all @ Some(DrillSelection::All | DrillSelection::Extended) => Ok(all),
            _ if self.rehearsal.servers.is_given() && !self.rehearsal.wants_results() => Err(
                "--server applies only to --drill all: pass it to `rebound run` with the \
                    scenario",
            ),
            Some(drill) if drill != UPGRADE && self.rehearsal.to.is_some() => {
                Err("--to applies only to --drill rolling-upgrade")
            }
            drill => Ok(drill),
        }
    }
}
