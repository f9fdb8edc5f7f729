//! The options of `rebound compare` that select the benchmark of builds.

use std::path::PathBuf;
use std::time::Duration;

use clap::Args;
use rebound_trial::benchmark::BENCHMARK_CASES;

use super::Arguments;
use crate::arguments::parse_wall_time;
use crate::exit::Failure;

const HEADING: &str = "The benchmark of builds";

/// The options that only the benchmark has.
#[derive(Args)]
pub struct BenchmarkArguments {
    /// Name the builds, in the order of --versions and then --server [default: their paths]
    #[arg(long = "label", alias = "labels", value_name = "NAMES", value_delimiter = ',', help_heading = HEADING)]
    pub labels: Vec<String>,
    /// Run only these failovers: a name such as cluster/crash, either half of such a name, or a
    /// scenario file
    #[arg(long = "failover", conflicts_with = "scenarios", value_name = "NAMES", value_delimiter = ',', help_heading = HEADING)]
    pub cases: Vec<String>,
    /// Exit with 1 if a failover is slower by more than this, or newly loses writes, bounces or fails to
    /// recover
    #[arg(long, value_name = "DURATION", value_parser = rebound_engine::Duration::parse, help_heading = HEADING)]
    pub max_regression: Option<rebound_engine::Duration>,
    /// The patch of the last build as a unified diff, or - for standard input: name the changed lines
    /// that no run executed, and exit with 3 if none was executed
    #[arg(long, value_name = "FILE", help_heading = HEADING)]
    pub diff: Option<PathBuf>,
    /// Start no further seed after this much wall time; each failover runs at least once [default: a
    /// budget of work, or no limit with --seeds]
    #[arg(long, value_name = "DURATION", value_parser = parse_wall_time, conflicts_with = "scenarios", help_heading = HEADING)]
    pub max_time: Option<Duration>,
    /// Save the scenario of each built-in failover in this folder, for `run`, `replay` and `shrink`
    #[arg(long, value_name = "DIR", conflicts_with = "scenarios", help_heading = HEADING)]
    pub keep: Option<PathBuf>,
}

impl BenchmarkArguments {
    /// Returns whether an option makes the command's scenarios the cases of a benchmark.
    pub fn takes_scenarios(&self) -> bool {
        !self.labels.is_empty() || self.max_regression.is_some() || self.diff.is_some()
    }
}

/// Returns whether `name` is a case of the benchmark. A user's scenario already has a file.
pub fn is_built_in(name: &str) -> bool {
    BENCHMARK_CASES.iter().any(|case| case.name == name)
}

/// Refuses the name of a built-in case in the place of a scenario.
pub fn check_scenarios_are_no_cases(arguments: &Arguments) -> Result<(), Failure> {
    for path in &arguments.scenarios {
        let name = path.to_string_lossy();
        if is_built_in(&name) && !path.exists() {
            return Err(Failure::usage(format!(
                "{name} is a failover of the benchmark, not a scenario: write --failover {name}"
            )));
        }
    }
    Ok(())
}
