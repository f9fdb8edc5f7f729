//! The options that replace the modelled servers with real binaries.

use std::ffi::OsString;
use std::io::stdin;
use std::path::{Path, PathBuf};
use std::sync::{Arc, OnceLock};

use clap::Args;
use itertools::{Either, Itertools};
use rebound_engine::{Duration, Time};
use rebound_host::coverage::WatchedLines;
use rebound_host::{DebuggerAttachPoint, ServerBinarySelection};
use rebound_sim::scenario::{Plan, ScenarioOverride};
use rebound_sim::valkey::Behaviour;

use super::OverrideArguments;
use super::architecture::is_other_build;
use super::load::{load, version_named};
use super::programs::warn_of_address_limits;
use super::scripts::ScriptArguments;
use crate::exit::Failure;
use crate::interrupts;
use crate::output::{print_multiline, print_warning};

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
    servers: Vec<OsString>,
    /// Keep the servers' logs, in DIR/SCENARIO-seed-N/
    #[arg(
        long,
        value_name = "DIR",
        requires = "servers",
        help_heading = "Real servers"
    )]
    logs: Option<PathBuf>,
    /// Load this module in every node. Its arguments may follow the path, within the same quotes
    #[arg(
        long = "module",
        value_name = "PATH",
        requires = "servers",
        help_heading = "Real servers"
    )]
    modules: Vec<String>,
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
    build: Vec<String>,
    /// Probing a binary starts it, so that happens once.
    #[arg(skip)]
    probed: Arc<OnceLock<Vec<&'static Behaviour>>>,
    #[arg(skip)]
    probed_together: Arc<OnceLock<Vec<&'static Behaviour>>>,
    /// The instant of `--stop-at`, for the commands that have it.
    #[arg(skip)]
    pub stop_at: Option<Duration>,
    /// The lines whose coverage each `--server PATH` measures, from the last one backwards.
    #[arg(skip)]
    watched_lines: Vec<Arc<WatchedLines>>,
}

/// Splits `NODE=PATH`. A path that contains `=` needs a directory in front, such as `./`.
fn split_override(argument: &OsString) -> Option<(String, PathBuf)> {
    let (node, path) = argument.to_str()?.split_once('=')?;
    let is_name = !node.strip_prefix("sentinel/").unwrap_or(node).contains('/');
    is_name.then(|| (node.to_owned(), path.into()))
}

/// Returns `module` or `script` if the hash in `label` does not start with `expected`.
///
/// A launcher describes both only by labels such as `module@5f3a09c1`. Their form is fixed, because
/// they are part of the behaviour's name in reports and checkpoints.
fn kind_if_hash_differs(label: &str, expected: &str) -> Option<&'static str> {
    if label.contains(&format!("@{expected}")) {
        None
    } else if label.starts_with("module@") {
        Some("module")
    } else {
        Some("script")
    }
}

/// Tells the user how to attach a debugger, and waits for Enter.
fn wait_for_debugger(at: Duration, servers: &[(String, i32)]) {
    let mut text = format!("stopped at {at} of virtual time; no timeout fires while you debug");
    for (name, pid) in servers {
        text += &format!("\n  {name}: gdb -p {pid} -ex 'handle SIGSYS nostop noprint pass'");
    }
    print_multiline(&(text + "\nSet breakpoints and continue in gdb, then press Enter here."));
    // Without a terminal there is nobody to wait for.
    let _ = stdin().read_line(&mut String::new());
}

impl RealServerArguments {
    /// Returns whether `--server` was given.
    pub fn is_given(&self) -> bool {
        !self.servers.is_empty()
    }

    /// Returns the behaviour of the server `name`, if that is in `PATH`.
    pub fn installed(name: &str) -> Result<Option<&'static Behaviour>, Failure> {
        let path = std::env::var_os("PATH").unwrap_or_default();
        if !std::env::split_paths(&path).any(|folder| folder.join(name).is_file()) {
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

    /// Returns these servers with line coverage. The first of `lines` is for the last `--server PATH`,
    /// and the second for the one before it.
    pub fn watching(&self, lines: Vec<Arc<WatchedLines>>) -> RealServerArguments {
        RealServerArguments {
            watched_lines: lines,
            probed: Arc::default(),
            probed_together: Arc::default(),
            ..self.clone()
        }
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

        let (overrides, defaults): (Vec<_>, Vec<_>) =
            self.servers
                .iter()
                .partition_map(|argument| match split_override(argument) {
                    Some(node_override) => Either::Left(node_override),
                    None => Either::Right(argument),
                });
        if let ([], [(node, _), ..]) = (&defaults[..], &overrides[..]) {
            return Err(Failure::usage(format!(
                "--server {node}=… names the binary of one node: add --server PATH for the others. To \
                 name the builds of `compare`, use --label OLD,NEW."
            )));
        }

        if self.is_given() {
            interrupts::install_handler()?;
            warn_of_address_limits();
        }

        let mut versions = Vec::new();
        for (number, programs) in (1..).zip(defaults.chunks(group)) {
            let mut selection = ServerBinarySelection::new(programs[0]);
            selection.alternatives = programs[1..].iter().map(PathBuf::from).collect();
            selection.overrides.clone_from(&overrides);
            selection.modules.clone_from(&self.modules);
            let from_last = defaults.len().div_ceil(group) - number;
            selection.watched_lines = self.watched_lines.get(from_last).cloned();
            self.scripts.add_to(&mut selection)?;
            selection.warn = print_warning;
            // With several behaviours, each logs to a folder of its own.
            selection.logs = self
                .logs
                .as_ref()
                .map(|logs| match defaults.len().div_ceil(group) {
                    1 => logs.clone(),
                    _ => logs.join(format!("server-{number}")),
                });
            selection.breakpoint = self.stop_at.map(|at| {
                DebuggerAttachPoint::new(Time::ZERO + at, move |servers| {
                    wait_for_debugger(at, servers)
                })
            });
            versions.push(selection.behaviour().map_err(Failure::usage)?);
        }

        self.warn_of_other_builds(&versions);
        Ok(cache.get_or_init(|| versions).clone())
    }

    /// Warns of each binary, module and script whose hash is not the one that `--build` recorded.
    fn warn_of_other_builds(&self, versions: &[&Behaviour]) {
        // The hashes are consumed in order: for each behaviour its builds, then its scripts.
        let mut recorded = self.build.iter().map(|hash| hash.to_ascii_lowercase());
        for launcher in versions.iter().filter_map(|version| version.binaries()) {
            for (build, expected) in launcher.builds().iter().zip(&mut recorded) {
                if is_other_build(&expected, &build.hash) {
                    print_warning(&format!(
                        "the server is {}, but this run was recorded with build {expected}; \
                         a seed gives the same run only with the same binary",
                        build.label()
                    ));
                }
            }

            for (label, expected) in launcher.script_labels().iter().zip(&mut recorded) {
                if let Some(kind) = kind_if_hash_differs(label, &expected) {
                    print_warning(&format!(
                        "the {kind} is {label}, but this run was recorded with {expected}; \
                         a seed gives the same run only with the same {kind}"
                    ));
                }
            }
        }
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
