//! Command-line arguments that select one run: its scenario, server version and seed.

use std::path::{Path, PathBuf};

use clap::Args;
use rebound_batch::verify::RunSpec;
use rebound_engine::Duration;
use rebound_sim::results::RecordedRandomChoices;
use rebound_sim::scenario::portable_file_name;
use rebound_sim::scenario::programs::NO_SCENARIO;
use rebound_sim::valkey::{Architecture, Behaviour};

use super::architecture::warn_if_foreign;
use super::load::version_named;
use super::real::REAL_INPUTS;
use super::{
    ModelOrServerArguments, OverrideArguments, ProgramArguments, TraceHashArgument, session,
};
use crate::exit::Failure;
use crate::output::print_message;

/// `--version` and `--set`, for commands that cannot run real servers.
#[derive(Args, Clone)]
pub struct VersionAndSetArguments {
    /// The server version to simulate, such as 9.1 or 9.1+target-holds [default: the scenario's]
    #[arg(long, value_name = "NAME")]
    pub version: Option<String>,
    #[command(flatten)]
    pub overrides: OverrideArguments,
}

impl VersionAndSetArguments {
    /// Returns the named behaviour, if any.
    pub fn find(&self) -> Result<Option<&'static Behaviour>, Failure> {
        self.version.as_deref().map(version_named).transpose()
    }
}

/// The arguments of a run, except for its seed.
#[derive(Args)]
pub struct RunArguments {
    /// A scenario file in JSON or YAML, - for standard input, or the name of a built-in scenario.
    /// Leave it out for a program that starts its own servers, such as a test suite
    #[arg(required_unless_present = ProgramArguments::TRAILING, default_value = NO_SCENARIO, hide_default_value = true)]
    pub scenario: PathBuf,
    #[command(flatten)]
    pub version: ModelOrServerArguments,
    /// Replay the random choices saved by `run --record`
    #[arg(long, value_name = "FILE")]
    pub schedule: Option<PathBuf>,
    /// Stop at this virtual time, such as 1.5s, so that a debugger can attach to a server
    #[arg(long, value_name = "TIME", value_parser = Duration::parse, requires = "servers", help_heading = "Real servers")]
    pub stop_at: Option<Duration>,
    #[command(flatten)]
    pub programs: ProgramArguments,
    #[command(flatten)]
    pub trace: TraceHashArgument,
    /// Keep the programs' output and the files that they write, in DIR/SCENARIO-seed-N/programs/
    #[arg(long, value_name = "DIR", help_heading = super::programs::HEADING)]
    pub keep_files: Option<PathBuf>,
}

/// The arguments of a run, including its seed.
#[derive(Args)]
pub struct SeededRunArguments {
    /// The run's seed [default: 1]
    #[arg(long, allow_negative_numbers = true, value_name = "N")]
    seed: Option<u64>,
    #[command(flatten)]
    run: RunArguments,
}

impl SeededRunArguments {
    /// Loads the selected run.
    pub fn case(&self) -> Result<RunSpec, Failure> {
        self.run.case(self.seed)
    }

    pub fn schedule(&self) -> Option<&Path> {
        self.run.schedule.as_deref()
    }

    pub fn trace(&self) -> &TraceHashArgument {
        &self.run.trace
    }
}

impl RunArguments {
    pub const DEFAULT_SEED: u64 = 1;

    /// Loads the scenario, behaviour and schedule for `seed`, or the session if the file is one.
    pub fn case(&self, seed: Option<u64>) -> Result<RunSpec, Failure> {
        if session::is_session(&self.scenario) {
            return self.load_session(seed);
        }
        let mut target = self.version.clone();
        target.servers.stop_at = self.stop_at;
        let (plan, version) = target.load(&self.scenario)?;
        let mut case = RunSpec::new(plan, version, seed.unwrap_or(RunArguments::DEFAULT_SEED));
        if let Some(path) = &self.schedule {
            case.schedule = Some(read_schedule(path, &case)?.into());
        }
        let mut programs = self.programs.clone();
        programs.kept_files = self.keep_files.as_ref().map(|parent| {
            let name = portable_file_name(&case.plan.name);
            parent.join(format!("{name}-seed-{}/programs", case.seed))
        });
        case.plan = programs.apply(case.plan)?;
        Ok(case)
    }

    /// Loads a session. Its seed and behaviour are fixed, but the options may repeat them, as
    /// printed replay commands do.
    fn load_session(&self, seed: Option<u64>) -> Result<RunSpec, Failure> {
        let version = self.version.find()?;
        let case = REAL_INPUTS
            .require("a recorded session")?
            .read_session(&self.scenario)?;

        if seed.is_some_and(|seed| seed != case.seed) {
            session::reject(&case, &format!("a seed other than {}", case.seed))?;
        }
        if version.is_some_and(|other| other.name != case.version.name) {
            let recorded = case.version.name;
            session::reject(&case, &format!("a version other than {recorded}"))?;
        }
        if self.version.overrides.is_given() {
            session::reject(&case, "--set")?;
        }
        if self.programs.is_given() || self.keep_files.is_some() {
            session::reject(&case, "a program")?;
        }
        if self.schedule.is_some() {
            session::reject(&case, "--schedule")?;
        }
        Ok(case)
    }
}

fn read_schedule(path: &Path, case: &RunSpec) -> Result<RecordedRandomChoices, Failure> {
    let loaded = rebound_batch::schedule::read(path, case)?;
    warn_if_foreign(Architecture::of_version(&loaded.choices.version));
    for stream in &loaded.unconverted {
        print_message(&format!(
            "{}: no counterpart in this model version for stream {stream}",
            path.display()
        ));
    }
    Ok(loaded.choices)
}
