//! `rebound schema`: prints the JSON Schema of a file or output format.

use clap::{Args, ValueEnum};
use rebound_batch::ShrinkReport;
use rebound_batch::check::RegressionFile;
use rebound_batch::compare::CompareReport;
use rebound_sim::results::RecordedRandomChoices;
use rebound_view::{RunStateReport, StoryLine};
use schemars::{Schema, schema_for};

use crate::commands::libraries::ClientPolicyList;
use crate::commands::scenarios::ScenarioList;
use crate::commands::versions::VersionList;
use crate::exit::{Exit, Failure};
use crate::hook::PartName;
use crate::output::Output;
use crate::render::report::SweepWithFix;

/// Arguments of `rebound schema`.
#[derive(Args)]
pub struct Arguments {
    /// The format
    of: SchemaName,
}

/// A format that has a schema.
#[derive(Copy, Clone, Debug, PartialEq, Eq, ValueEnum)]
pub enum SchemaName {
    /// Scenario files
    Scenario,
    /// The output of `run --format json`
    Run,
    /// The output of `sweep --format json`
    Sweep,
    /// The output of `sweep --swarm --format json`
    Swarm,
    /// The output of `compare --format json`
    Compare,
    /// A line of the output of `replay --format json`
    Replay,
    /// The output of `replay --state --format json`
    State,
    /// The output of `check --format json`
    Check,
    /// The output of `check-history --format json`
    CheckHistory,
    /// The output of `conform --format json`
    Conform,
    /// The output of `versions --format json`
    Versions,
    /// The output of `libraries --format json`
    Libraries,
    /// The output of `scenarios --format json`
    Scenarios,
    /// The output of `bisect --format json`
    Bisect,
    /// The output of `mutate --format json`
    Mutate,
    /// The file of regression seeds
    Regressions,
    /// The output of `shrink --format json`
    Shrink,
    /// The output of `cause --format json`
    Cause,
    /// The output of `explore --format json`
    Explore,
    /// The schedules of `run --record` and `run --schedule`
    Schedule,
    /// The last line of `serve --format json`
    Serve,
    /// The first line of `serve --format json`, if it starts no program
    Addresses,
    /// The file of `serve --record`
    Session,
    /// The output of `drill --format json` and `init --format json`
    #[value(alias = "drill")]
    Init,
    /// The output of `audit --format json`
    Audit,
    /// The output of `test --format json`
    Test,
    /// The output of `test --on-request --format json`
    OnRequest,
    /// The output of `compare --format json` without a scenario
    Benchmark,
}

/// Prints the schema. `of_parts` has those of the optional parts in this build.
pub fn run(
    arguments: &Arguments,
    of_parts: fn(SchemaName) -> Option<Schema>,
    out: &mut Output,
) -> Result<Exit, Failure> {
    let of_part =
        |part: PartName| of_parts(arguments.of).ok_or_else(|| part.missing_for("this schema"));
    match arguments.of {
        SchemaName::Scenario => out.json(&rebound_sim::scenario::schema()),
        SchemaName::Run => out.json(&schema_for!(rebound_batch::explain::ExplainedRunReport)),
        SchemaName::Sweep => out.json(&schema_for!(SweepWithFix)),
        SchemaName::Swarm => out.json(&schema_for!(rebound_batch::swarm::FaultSearchReport)),
        SchemaName::Compare => out.json(&schema_for!(CompareReport)),
        SchemaName::Replay => out.json(&schema_for!(StoryLine)),
        SchemaName::State => out.json(&schema_for!(RunStateReport)),
        SchemaName::Check => out.json(&schema_for!(rebound_batch::check::CheckReport)),
        SchemaName::Versions => out.json(&schema_for!(VersionList)),
        SchemaName::Libraries => out.json(&schema_for!(ClientPolicyList)),
        SchemaName::Scenarios => out.json(&schema_for!(ScenarioList)),
        SchemaName::Regressions => out.json(&schema_for!(RegressionFile)),
        SchemaName::Bisect => out.json(&schema_for!(rebound_batch::bisect::BisectReport)),
        SchemaName::Cause => out.json(&schema_for!(rebound_batch::cause::RootCauseReport)),
        SchemaName::Shrink => out.json(&schema_for!(ShrinkReport)),
        SchemaName::Schedule => out.json(&schema_for!(RecordedRandomChoices)),
        SchemaName::Addresses
        | SchemaName::Audit
        | SchemaName::Benchmark
        | SchemaName::Conform
        | SchemaName::OnRequest
        | SchemaName::Serve
        | SchemaName::Session
        | SchemaName::Test => out.json(&of_part(PartName::Real)?),
        SchemaName::Init => out.json(&of_part(PartName::Deployments)?),
        SchemaName::CheckHistory | SchemaName::Explore | SchemaName::Mutate => {
            out.json(&of_part(PartName::Specialists)?)
        }
    }?;
    Ok(Exit::Clean)
}
