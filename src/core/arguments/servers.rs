//! The options that replace the modelled servers with real binaries.

use std::ffi::OsString;
use std::path::{Path, PathBuf};
use std::sync::{Arc, OnceLock};

use clap::Args;
use rebound_engine::Duration;
use rebound_sim::scenario::{Plan, ScenarioOverride};
use rebound_sim::valkey::Behaviour;

use super::OverrideArguments;
use super::load::{load, version_named};
use super::real::REAL_INPUTS;
use super::scripts::ScriptArguments;
use crate::exit::Failure;

/// Real server binaries.
#[derive(Args, Clone, Default)]
pub struct RealServerArguments {
    /// Run this valkey-server or redis-server instead of the model. It runs in virtual time. A bare
    /// name is looked up in PATH. NODE=PATH gives one node, sentinel/N or all Sentinels another binary.
    /// Repeat it for a scenario whose restarts name versions
    #[arg(
        long = "server",
        value_name = "[NODE=]PATH",
        help_heading = "Real servers"
    )]
    pub servers: Vec<OsString>,
    /// Keep the servers' logs, in DIR/SCENARIO-seed-N/
    #[arg(
        long,
        value_name = "DIR",
        requires = "servers",
        help_heading = "Real servers"
    )]
    pub logs: Option<PathBuf>,
    /// Load this module in every node. Its arguments may follow the path, within the same quotes
    #[arg(
        long = "module",
        value_name = "PATH",
        requires = "servers",
        help_heading = "Real servers"
    )]
    pub modules: Vec<String>,
    #[command(flatten)]
    pub scripts: ScriptArguments,
    /// Warn unless binaries and scripts have these hashes; printed replay commands include this
    #[arg(
        long,
        value_name = "HASH,…",
        value_delimiter = ',',
        requires = "servers",
        help_heading = "Real servers"
    )]
    pub build: Vec<String>,
    /// Probing a binary starts it, so that happens once.
    #[arg(skip)]
    probed: Arc<OnceLock<Vec<&'static Behaviour>>>,
    #[arg(skip)]
    probed_together: Arc<OnceLock<Vec<&'static Behaviour>>>,
    /// The instant of `--stop-at`, for the commands that have it.
    #[arg(skip)]
    pub stop_at: Option<Duration>,
}

/// Splits `NODE=PATH`. A path that contains `=` needs a directory in front, such as `./`.
pub fn split_override(argument: &OsString) -> Option<(String, PathBuf)> {
    let (node, path) = argument.to_str()?.split_once('=')?;
    let is_name = !node.strip_prefix("sentinel/").unwrap_or(node).contains('/');
    is_name.then(|| (node.to_owned(), path.into()))
}

impl RealServerArguments {
    /// Returns whether `--server` was given.
    pub fn is_given(&self) -> bool {
        !self.servers.is_empty()
    }

    /// Returns the behaviour of the server `name`, if that is in `PATH` and this build can run it.
    pub fn installed(name: &str) -> Result<Option<&'static Behaviour>, Failure> {
        let path = std::env::var_os("PATH").unwrap_or_default();
        let is_in_path = std::env::split_paths(&path).any(|folder| folder.join(name).is_file());
        if !is_in_path || REAL_INPUTS.get().is_none() {
            return Ok(None);
        }
        RealServerArguments {
            servers: vec![name.into()],
            ..RealServerArguments::default()
        }
        .together()
    }

    /// Returns each `--server PATH` as the user wrote it.
    pub fn paths(&self) -> Vec<String> {
        let plain = self
            .servers
            .iter()
            .filter(|argument| split_override(argument).is_none());
        plain
            .map(|argument| argument.to_string_lossy().into_owned())
            .collect()
    }

    /// Returns whether `--logs` was given.
    pub fn keeps_logs(&self) -> bool {
        self.logs.is_some()
    }

    /// Returns one behaviour for each `--server PATH`. Each has all `NODE=PATH` overrides.
    ///
    /// # Errors
    /// If a program cannot be hosted, or there are only overrides.
    pub fn each(&self) -> Result<Vec<&'static Behaviour>, Failure> {
        self.probe(1, &self.probed)
    }

    /// Returns one behaviour with every `--server PATH`, among which a scenario's versions choose.
    ///
    /// # Errors
    /// As [`each`](Self::each).
    pub fn together(&self) -> Result<Option<&'static Behaviour>, Failure> {
        Ok(self.probe(usize::MAX, &self.probed_together)?.pop())
    }

    /// Returns one behaviour for every `group` values of `--server PATH`. A scenario's versions
    /// choose among the binaries of a group. All groups get the `NODE=PATH` overrides.
    fn probe(
        &self,
        group: usize,
        cache: &OnceLock<Vec<&'static Behaviour>>,
    ) -> Result<Vec<&'static Behaviour>, Failure> {
        if let Some(probed) = cache.get() {
            return Ok(probed.clone());
        }
        if !self.is_given() {
            return Ok(Vec::new());
        }

        let versions = REAL_INPUTS.require("--server")?.servers(self, group)?;
        Ok(cache.get_or_init(|| versions).clone())
    }

    /// Returns the behaviour of the real servers, if `--server` was given, and the `overrides`.
    ///
    /// # Errors
    /// As [`each`](Self::each), if there are several, or if the model lacks an overridden setting.
    pub fn single_with(
        &self,
        overrides: &OverrideArguments,
    ) -> Result<(Option<&'static Behaviour>, Vec<ScenarioOverride>), Failure> {
        match self.each()?[..] {
            [] => Ok((None, overrides.parse_modelled()?)),
            [only] => Ok((Some(only), overrides.parse()?)),
            _ => Err(Failure::usage(SEVERAL_SERVERS)),
        }
    }
}

/// The error for several plain `--server` paths where one is expected.
pub(super) const SEVERAL_SERVERS: &str = "--server PATH is given more than once: `rebound compare` runs several builds, \
     --server NODE=PATH mixes them in one run, and restarts that name a \"version\" switch between them";

/// The servers of a run: a modelled version, or real binaries.
#[derive(Args, Clone)]
pub struct ModelOrServerArguments {
    /// Server version (and remedies) to simulate; overrides the scenario
    #[arg(long, value_name = "NAME", conflicts_with = "servers")]
    pub version: Option<String>,
    #[command(flatten)]
    pub overrides: OverrideArguments,
    #[command(flatten)]
    pub servers: RealServerArguments,
}

impl ModelOrServerArguments {
    /// Returns the behaviour that the options select, if any.
    ///
    /// # Errors
    /// If the name is unknown or a program cannot be hosted.
    pub fn find(&self) -> Result<Option<&'static Behaviour>, Failure> {
        match &self.version {
            Some(name) => version_named(name).map(Some),
            None => self.servers.together(),
        }
    }

    /// Loads `scenario` with the overrides, and the behaviour to run it under.
    ///
    /// # Errors
    /// As `find`, and if the scenario is invalid or cannot run under the behaviour.
    pub fn load(&self, scenario: &Path) -> Result<(Arc<Plan>, &'static Behaviour), Failure> {
        load(scenario, self.find()?, &self.overrides)
    }
}
