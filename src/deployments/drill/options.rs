//! The options that `rebound drill` and `rebound init` share.

use std::ffi::OsStr;
use std::path::{Path, PathBuf};

use clap::builder::{PossibleValue, TypedValueParser};
use clap::error::ErrorKind;
use clap::{Arg, Args, Command, value_parser};
use rebound_cli::arguments::platform::PlatformArgument;
use rebound_cli::arguments::{JobsArgument, OverrideArguments, RealServerArguments, one_of};
use rebound_cli::exit::Failure;
use rebound_cli::interrupts::interrupted;
use rebound_drill::settings::{OUTPUT_FOLDER, RehearsalSettings};
use rebound_import::collect::is_url;
use rebound_import::options::{
    DeploymentMode, FailoverKind, HostPlacement, ImportOptions, MAX_CLIENTS,
};
use rebound_import::report::SettingSource;
use rebound_sim::valkey::Behaviour;
use rebound_trial::catalogue::{FailoverSelection, TrialCommand};
use rebound_trial::limits::HarmLimits;

/// A deployment, and the choices that shape its scenarios.
#[derive(Args)]
pub struct DeploymentArguments {
    /// Configuration files, manifests, pasted replies, or a valkey:// URL [default: an example deployment]
    ///
    /// These are valkey.conf, sentinel.conf, nodes.conf, haproxy.cfg, Kubernetes manifests, a Compose
    /// file, an ElastiCache parameter group, and the output of CLUSTER NODES, INFO, CONFIG GET *, CLIENT
    /// LIST or SENTINEL MASTERS; - is standard input
    ///
    /// A log is not simulated. Rebound names the entries of docs/operators/symptoms.md that explain its messages.
    #[arg(value_name = "FILE")]
    files: Vec<PathBuf>,
    /// Ask the running deployment through this command, such as 'valkey-cli -h HOST --tls'
    #[arg(long, value_name = "COMMAND")]
    cli: Vec<String>,
    /// Save the replies to this file, without secrets, as an input for later
    #[arg(long, value_name = "FILE")]
    pub save: Option<PathBuf>,
    /// The client library, such as lettuce; `rebound libraries` lists them [default: those of CLIENT LIST, or a guess]
    #[arg(long, value_name = "LIBRARY")]
    pub client: Option<String>,
    /// The number of clients [default: that of CLIENT LIST or INFO, or 50]
    #[arg(long, value_name = "N", value_parser = value_parser!(u32).range(1..=MAX_CLIENTS.into()))]
    pub clients: Option<u32>,
    /// The version that the servers run [default: that of INFO or the image, or the latest]
    #[arg(long, value_name = "VERSION")]
    pub from: Option<String>,
    /// The version that rolling-upgrade installs [default: the latest of the same product]
    #[arg(long, value_name = "VERSION")]
    pub to: Option<String>,
    /// The kind of deployment, if the files do not show it
    #[arg(long, value_name = "MODE")]
    pub mode: Option<DeploymentMode>,
    #[command(flatten)]
    managed: PlatformArgument,
    /// The number of replicas of each primary, unless CLUSTER NODES lists them
    #[arg(long, value_name = "N")]
    pub replicas: Option<u8>,
    /// Whether all processes share a host [default: one-host for a Compose file]
    #[arg(long, value_name = "PLACEMENT")]
    placement: Option<HostPlacement>,
    /// The place from which the servers take their roles at a restart [default: as the inputs show, or writable-file]
    #[arg(long, value_name = "SOURCE")]
    roles: Option<SettingSource>,
    /// The primary to rehearse, if the Sentinels monitor several [default: the first]
    #[arg(long, value_name = "NAME")]
    pub service: Option<String>,
    /// Services, fields, variables or directives that are reported as not simulated, and that cannot
    /// affect a failover
    #[arg(long, value_name = "NAME", value_delimiter = ',')]
    pub ignore: Vec<String>,
    #[command(flatten)]
    pub overrides: OverrideArguments,
    /// Replace an existing scenario, saved state or folder of scripts
    #[arg(long)]
    pub force: bool,
    #[command(flatten)]
    pub jobs: JobsArgument,
    /// The failing shard or the primary's pod, as --verbose numbers them [default: 0 for a scenario, and all for a table]
    #[arg(long, value_name = "N", requires = "drill")]
    pub position: Option<usize>,
    /// Do not test whether the answers depend on the assumptions
    #[arg(long)]
    pub no_variations: bool,
    /// Write the pods' commands, hooks, mounted files and variables to this folder, for --scripts
    #[arg(long, value_name = "DIR")]
    pub export_scripts: Option<PathBuf>,
}

/// Parses the name of one drill.
pub fn drill_parser() -> impl TypedValueParser<Value = FailoverKind> {
    let drills = FailoverKind::all_of(TrialCommand::Drill);
    DrillParser(one_of(drills, |drill| drill.name().into()))
}

/// Parses the name of one drill, or `all`.
pub(super) fn selection_parser() -> impl TypedValueParser<Value = FailoverSelection> {
    let values = FailoverSelection::all_of(TrialCommand::Drill);
    DrillParser(one_of(values, |value| value.name().into()))
}

/// Parses `--drill`, and points to `rebound test` for a slot migration, which only that command has.
#[derive(Clone)]
struct DrillParser<P>(P);

impl<P: TypedValueParser> TypedValueParser for DrillParser<P> {
    type Value = P::Value;

    fn parse_ref(
        &self,
        command: &Command,
        argument: Option<&Arg>,
        value: &OsStr,
    ) -> Result<P::Value, clap::Error> {
        self.0.parse_ref(command, argument, value).map_err(|error| {
            let mut names = FailoverKind::all_of(TrialCommand::Test)
                .filter(|kind| kind.properties().moves_slot)
                .map(FailoverKind::name);
            let Some(name) = names.find(|name| value == *name) else {
                return error;
            };
            let message = format!(
                "{name} is not a drill, but a failover for your own program: run `rebound test --failover {name} -- COMMAND`\n"
            );
            clap::Error::raw(ErrorKind::InvalidValue, message)
        })
    }

    fn possible_values(&self) -> Option<Box<dyn Iterator<Item = PossibleValue> + '_>> {
        self.0.possible_values()
    }
}

/// A repeated `rebound drill *` also names the folder that the first one created.
fn is_output_folder(path: &Path) -> bool {
    path.ends_with(OUTPUT_FOLDER) && path.is_dir()
}

fn find_server() -> Option<&'static Behaviour> {
    let find = |name| RealServerArguments::installed(name).ok().flatten();
    find("valkey-server").or_else(|| find("redis-server"))
}

impl DeploymentArguments {
    pub fn paths(&self) -> impl Iterator<Item = &Path> {
        self.files
            .iter()
            .map(PathBuf::as_path)
            .filter(|path| !path.to_str().is_some_and(is_url))
            .filter(|path| !is_output_folder(path))
    }

    /// Returns the commands and URLs that lead to running servers.
    pub fn commands(&self) -> impl Iterator<Item = &str> {
        let urls = self
            .files
            .iter()
            .filter_map(|path| path.to_str())
            .filter(|text| is_url(text));
        self.cli.iter().map(String::as_str).chain(urls)
    }

    /// Asks for `--force` before a scenario or a saved state is replaced, because users edit those.
    pub fn check_outputs(&self, scenario_file: Option<&Path>) -> Result<(), Failure> {
        if self.save.is_some() && self.commands().next().is_none() {
            return Err(Failure::usage(
                "--save keeps the replies of running servers: pass --cli or a URL",
            ));
        }

        for path in scenario_file.into_iter().chain(self.save.as_deref()) {
            let has_content = path
                .metadata()
                .is_ok_and(|file| file.is_file() && file.len() > 0);
            if has_content && !self.force && !rebound_batch::files::is_written_in_place(path) {
                return Err(Failure::usage(format!(
                    "{} exists: pass --force to replace it",
                    path.display()
                )));
            }
        }
        Ok(())
    }

    /// Returns the settings for the drills of `selection`, on the model and without limits.
    pub fn settings(&self, selection: &[FailoverSelection]) -> RehearsalSettings {
        let pinned = match selection {
            [FailoverSelection::One(drill)] if self.position.is_some() => Some(*drill),
            _ => None,
        };

        RehearsalSettings {
            writes_scenario: false,
            limits: HarmLimits::default(),
            excuses_imposed_outage: selection.contains(&FailoverSelection::All),
            seeds: None,
            varies_assumptions: !self.no_variations,
            threads: self.jobs.threads(),
            servers: None,
            pinned,
            find_server,
            is_interrupted: interrupted,
        }
    }

    /// Returns the arguments that shape the scenario.
    pub fn import_options(
        &self,
        selection: &[FailoverSelection],
    ) -> Result<ImportOptions, Failure> {
        Ok(ImportOptions {
            // A user who asks for this drill alone wants to know what a restart policy would do.
            adds_restart_policy: matches!(
                selection,
                [FailoverSelection::One(FailoverKind::QuickRestart)]
            ),
            client: self.client.clone(),
            clients: self.clients,
            from: self.from.clone(),
            to: self.to.clone(),
            mode: self.mode,
            platform: self.managed.platform,
            replicas: self.replicas,
            service: self.service.clone(),
            has_scripts: self.export_scripts.is_some(),
            overrides: self.overrides.parse()?,
            placement: self.placement,
            roles: self.roles,
            position: self.position.unwrap_or(0),
            ..ImportOptions::default()
        })
    }
}
