//! The command line of `rebound init`.

use std::path::PathBuf;

use clap::{Args, ValueEnum, value_parser};
use rebound_sim::scenario::ScenarioOverride;

use crate::arguments::OverrideArguments;

/// Arguments of `rebound init`.
#[derive(Args)]
pub struct Arguments {
    /// valkey.conf, redis.conf, sentinel.conf, nodes.conf, or the output of CLUSTER NODES, INFO or
    /// CONFIG GET *; - is standard input [default: write a starter scenario]
    #[arg(value_name = "FILE")]
    pub(super) files: Vec<PathBuf>,
    /// The operation or fault to rehearse [default: planned-failover, or rolling-upgrade with --to]
    #[arg(long, value_name = "DRILL")]
    pub(super) drill: Option<FailoverDrill>,
    /// The client library, such as lettuce; `rebound policies` lists them [default: valkey-go]
    #[arg(long, value_name = "LIBRARY")]
    pub(super) client: Option<String>,
    /// The number of clients [default: connected_clients of INFO, or 50]
    #[arg(long, value_name = "N", value_parser = value_parser!(u32).range(1..=MAX_CLIENTS.into()))]
    pub(super) clients: Option<u32>,
    /// The version that the servers run [default: that of INFO, or the latest]
    #[arg(long, value_name = "VERSION", aliases = ["behaviour", "behavior"])]
    pub(super) from: Option<String>,
    /// The version that rolling-upgrade installs [default: the latest]
    #[arg(long, value_name = "VERSION")]
    pub(super) to: Option<String>,
    /// The kind of deployment, if the files do not show it
    #[arg(long, value_name = "MODE")]
    pub(super) mode: Option<DeploymentMode>,
    /// The number of replicas of each primary, unless CLUSTER NODES lists them
    #[arg(long, value_name = "N")]
    pub(super) replicas: Option<u8>,
    /// The primary to rehearse, if the Sentinels monitor several [default: the first]
    #[arg(long, value_name = "NAME")]
    pub(super) service: Option<String>,
    #[command(flatten)]
    pub(super) overrides: OverrideArguments,
    /// Write the scenario to this file [default: print it, with the report on standard error]
    #[arg(long, short, value_name = "FILE")]
    pub(super) out: Option<PathBuf>,
    /// Replace the file if it exists
    #[arg(long, requires = "out")]
    pub(super) force: bool,
}

/// The most clients that a scenario can have.
pub const MAX_CLIENTS: u32 = 100_000;

/// An operation or a fault to rehearse.
// Doc comments on the variants would switch the help to its long layout.
#[derive(Copy, Clone, PartialEq, Eq, ValueEnum, strum::Display)]
#[strum(serialize_all = "kebab-case")]
pub enum FailoverDrill {
    PlannedFailover,
    PrimaryCrash,
    HostLoss,
    Partition,
    RollingRestart,
    RollingUpgrade,
}

/// The way in which a deployment replaces a primary.
#[derive(Copy, Clone, PartialEq, Eq, ValueEnum, strum::Display)]
#[strum(serialize_all = "kebab-case")]
pub enum DeploymentMode {
    Standalone,
    Sentinel,
    Cluster,
}

impl Arguments {
    /// Returns the drill that was chosen or implied.
    pub(super) fn drill(&self) -> FailoverDrill {
        let implied = self.to.as_ref().map(|_| FailoverDrill::RollingUpgrade);
        self.drill
            .or(implied)
            .unwrap_or(FailoverDrill::PlannedFailover)
    }

    /// Returns whether `--set` changes `key`.
    pub(super) fn overrides_key(&self, key: &str) -> bool {
        let overrides = self.overrides.parse().unwrap_or_default();
        let mut names = overrides.iter().map(ScenarioOverride::name);
        names.any(|name| name.rsplit([':', '.']).next() == Some(key))
    }
}
