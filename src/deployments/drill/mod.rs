//! `rebound drill`: runs the drills of a deployment, and reports its risks.
//!
//! `rebound-import` reads the files, and `rebound-drill` runs the drills. `job` calls both. The
//! other modules render the `report`, which `rebound init` prints too.

mod changes;
mod ci;
mod facts;
mod fixed_drills;
mod gate;
mod inputs;
mod job;
mod opening;
mod options;
mod page;
mod report;
mod rows;
mod scripts;
mod settings;
mod text;

use std::path::PathBuf;

use clap::{Args, value_parser};
pub use inputs::{read_deployment, read_texts};
use options::selection_parser;
pub use options::{DeploymentArguments, drill_parser};
use rebound_cli::arguments::RealServerArguments;
use rebound_cli::arguments::baseline::BaselineArguments;
use rebound_cli::arguments::ci::CiArguments;
use rebound_cli::exit::{Exit, Failure};
use rebound_cli::output::Output;
use rebound_drill::acceptance::Acceptance;
use rebound_engine::Duration;
use rebound_trial::catalogue::FailoverSelection;
use rebound_trial::limits::HarmLimits;
pub use report::InitReport;

/// Arguments of `rebound drill`.
#[derive(Args)]
pub struct Arguments {
    /// Run only these drills, separated by commas [default: all that apply, except lagging-replica]
    #[arg(long, value_name = "DRILL", value_parser = selection_parser(), value_delimiter = ',')]
    drill: Vec<FailoverSelection>,
    /// Pass despite this failure or defect, which the report still shows, as in split-brain:lost-write or no-volume; repeatable
    #[arg(long, value_name = "DRILL[:FAILURE]", value_delimiter = ',', value_parser = Acceptance::parse)]
    accept: Vec<Acceptance>,
    #[command(flatten)]
    since: BaselineArguments,
    #[command(flatten)]
    deployment: DeploymentArguments,
    /// Fail a drill that has a longer outage [default: fail one that stays down]
    #[arg(long, value_name = "DURATION", value_parser = Duration::parse)]
    max_outage: Option<Duration>,
    /// Fail a drill that loses more writes; a loss of old data always fails [default: fail an avoidable loss]
    #[arg(long, value_name = "N")]
    max_lost_writes: Option<u64>,
    /// Keep the finished drills in this file, and continue from it if it exists
    #[arg(long, value_name = "FILE")]
    resume: Option<PathBuf>,
    /// Run each drill with this many seeds [default: 3, 8 if those differ, or 20 for a rollout, within a limit on work]
    #[arg(long, value_name = "N", value_parser = value_parser!(u64).range(1..=1_000))]
    seeds: Option<u64>,
    /// Do not search for remedies
    #[arg(long)]
    no_advice: bool,
    #[command(flatten)]
    servers: RealServerArguments,
    #[command(flatten)]
    formats: CiArguments,
}

impl Arguments {
    fn selection(&self) -> &[FailoverSelection] {
        match &self.drill[..] {
            [] => &[FailoverSelection::All],
            named => named,
        }
    }

    fn limits(&self) -> HarmLimits {
        HarmLimits {
            outage: self.max_outage,
            lost_writes: self.max_lost_writes,
            ..HarmLimits::default()
        }
    }

    /// Returns whether it exports scripts, and has no option that needs the results of the drills.
    fn only_exports(&self) -> bool {
        let wants_results = self.limits().is_given()
            || self.formats.is_given()
            || self.resume.is_some()
            || self.since.is_given();
        self.deployment.export_scripts.is_some() && !wants_results
    }
}

/// Runs the drills, and prints the risks with their fixes.
pub fn run(arguments: &Arguments, out: &mut Output) -> Result<Exit, Failure> {
    let is_one_drill = matches!(arguments.drill[..], [FailoverSelection::One(_)]);
    if arguments.deployment.position.is_some() && !is_one_drill {
        return Err(Failure::usage(
            "--position applies to one drill: name it with --drill",
        ));
    }

    arguments.run(out)
}
