//! The command line of `rebound init`.

use std::path::{Path, PathBuf};

use clap::builder::{PossibleValue, TypedValueParser};
use clap::{Args, value_parser};
use rebound_engine::Duration;
use rebound_import::collect::is_url;
use rebound_import::options::{
    DeploymentMode, FailoverKind, HostPlacement, ImportOptions, MAX_CLIENTS,
};
use rebound_trial::catalogue::TrialCommand;
use rebound_trial::limits::HarmLimits;

use super::evidence;
use crate::arguments::ci::CiArguments;
use crate::arguments::platform::PlatformArgument;
use crate::arguments::{JobsArgument, OverrideArguments, RealServerArguments, one_of};
use crate::exit::Failure;

/// Arguments of `rebound init`.
#[derive(Args)]
pub struct Arguments {
    /// Configuration files, manifests, pasted replies, or a valkey:// URL [default: write a starter scenario]
    ///
    /// These are valkey.conf, sentinel.conf, nodes.conf, haproxy.cfg, Kubernetes manifests, a Compose
    /// file, an ElastiCache parameter group, and the output of CLUSTER NODES, INFO, CONFIG GET *, CLIENT
    /// LIST or SENTINEL MASTERS; - is standard input
    #[arg(value_name = "FILE")]
    files: Vec<PathBuf>,
    /// Ask the running deployment through this command, such as 'valkey-cli -h HOST --tls'
    #[arg(long, value_name = "COMMAND")]
    cli: Vec<String>,
    /// Save the replies to this file, without secrets, as an input for later
    #[arg(long, value_name = "FILE")]
    pub(super) save: Option<PathBuf>,
    /// The operation or fault to rehearse; extended runs every drill that fits, except
    /// lagging-replica, and prints a table; all also omits client-partition, failback and
    /// lost-majority [default: planned-failover, or rolling-upgrade with --to]
    #[arg(long, value_name = "DRILL", value_parser = drill_parser())]
    pub(super) drill: Option<DrillSelection>,
    /// The client library, such as lettuce; `rebound policies` lists them [default: those of CLIENT LIST, or valkey-go]
    #[arg(long, value_name = "LIBRARY")]
    pub(super) client: Option<String>,
    /// The number of clients [default: that of CLIENT LIST or INFO, or 50]
    #[arg(long, value_name = "N", value_parser = value_parser!(u32).range(1..=MAX_CLIENTS.into()))]
    pub(super) clients: Option<u32>,
    /// The version that the servers run [default: that of INFO or the image, or the latest]
    #[arg(long, value_name = "VERSION", aliases = ["behaviour", "behavior"])]
    pub(super) from: Option<String>,
    /// The version that rolling-upgrade installs [default: the latest of the same product]
    #[arg(long, value_name = "VERSION")]
    pub(super) to: Option<String>,
    /// The kind of deployment, if the files do not show it
    #[arg(long, value_name = "MODE")]
    pub(super) mode: Option<DeploymentMode>,
    #[command(flatten)]
    managed: PlatformArgument,
    /// The number of replicas of each primary, unless CLUSTER NODES lists them
    #[arg(long, value_name = "N")]
    pub(super) replicas: Option<u8>,
    /// Whether all processes share a host [default: one-host for a Compose file]
    #[arg(long, value_name = "PLACEMENT")]
    placement: Option<HostPlacement>,
    /// The primary to rehearse, if the Sentinels monitor several [default: the first]
    #[arg(long, value_name = "NAME")]
    pub(super) service: Option<String>,
    /// Services, fields, variables or directives that init reports as not simulated, and that cannot
    /// affect a failover
    #[arg(long, value_name = "NAME", value_delimiter = ',')]
    pub(super) ignore: Vec<String>,
    #[command(flatten)]
    pub(super) overrides: OverrideArguments,
    /// Write the scenario to this file [default: print it, with the report on standard error]
    #[arg(long, short, value_name = "FILE")]
    pub(super) out: Option<PathBuf>,
    /// Replace the files of --out and --save if they exist
    #[arg(long)]
    pub(super) force: bool,
    /// Exit with 1 only if a drill has a longer outage, or exceeds another limit
    #[arg(long, value_name = "DURATION", value_parser = Duration::parse)]
    max_outage: Option<Duration>,
    /// Exit with 1 only if a drill loses more writes, or exceeds another limit
    #[arg(long, value_name = "N")]
    max_lost_writes: Option<u64>,
    /// Keep the finished drills in this file, and continue from it if it exists
    #[arg(long, value_name = "FILE")]
    pub(super) resume: Option<PathBuf>,
    #[command(flatten)]
    pub(super) jobs: JobsArgument,
    /// Run each drill with this many seeds [default: 3, 8 if those differ, or 20 for a rollout, within a limit on work]
    #[arg(long, value_name = "N", value_parser = value_parser!(u64).range(1..=1_000))]
    pub(super) seeds: Option<u64>,
    /// The failing shard or the primary's pod, as the notes below a table number them [default: 0 for a scenario, and all for a table]
    #[arg(long, value_name = "N", requires = "drill")]
    pub(super) position: Option<usize>,
    /// Do not search for remedies
    #[arg(long)]
    pub(super) no_advice: bool,
    /// Do not test whether the answers depend on the assumptions
    #[arg(long)]
    pub(super) no_variations: bool,
    /// Write the pods' commands, hooks, mounted files and variables to this folder, for --scripts
    #[arg(long, value_name = "DIR")]
    pub(super) export_scripts: Option<PathBuf>,
    #[command(flatten)]
    pub(super) servers: RealServerArguments,
    #[command(flatten)]
    pub(super) formats: CiArguments,
}

/// The value of `--drill`.
#[derive(Copy, Clone, PartialEq, Eq)]
pub enum DrillSelection {
    One(FailoverKind),
    All,
    Extended,
}

fn drill_parser() -> impl TypedValueParser<Value = DrillSelection> {
    let drills = FailoverKind::all_of(TrialCommand::Init).map(DrillSelection::One);
    let sets = [DrillSelection::All, DrillSelection::Extended];
    one_of(drills.chain(sets), |selection| match selection {
        DrillSelection::One(drill) => {
            PossibleValue::new(drill.drill_name()).aliases(drill.alias_in(TrialCommand::Init))
        }
        DrillSelection::All => "all".into(),
        DrillSelection::Extended => "extended".into(),
    })
}

impl Arguments {
    pub(super) fn paths(&self) -> impl Iterator<Item = &Path> {
        self.files
            .iter()
            .map(PathBuf::as_path)
            .filter(|path| !path.to_str().is_some_and(is_url))
            // A repeated `rebound init *` also names the folder that the first one created.
            .filter(|path| !(path.ends_with(evidence::FOLDER) && path.is_dir()))
    }

    /// Returns the commands and URLs that lead to running servers.
    pub(super) fn commands(&self) -> impl Iterator<Item = &str> {
        let urls = self
            .files
            .iter()
            .filter_map(|path| path.to_str())
            .filter(|text| is_url(text));
        self.cli.iter().map(String::as_str).chain(urls)
    }

    /// Returns whether an option needs the results of the drills, even of a single one.
    pub(super) fn wants_results(&self) -> bool {
        self.limits().is_given() || self.formats.is_given() || self.resume.is_some()
    }

    pub(super) fn limits(&self) -> HarmLimits {
        HarmLimits {
            outage: self.max_outage,
            lost_writes: self.max_lost_writes,
            ..HarmLimits::default()
        }
    }

    /// Returns the drill that was chosen or implied, if any.
    ///
    /// # Errors
    /// If another option does not fit it.
    pub(super) fn drill(&self) -> Result<Option<DrillSelection>, &'static str> {
        const UPGRADE: DrillSelection = DrillSelection::One(FailoverKind::RollingUpgrade);
        let implied = if self.to.is_some() {
            Some(UPGRADE)
        } else if self.wants_results() {
            Some(DrillSelection::All)
        } else {
            None
        };

        match self.drill.or(implied) {
            _ if self.save.is_some() && self.commands().next().is_none() => {
                Err("--save keeps the replies of running servers: pass --cli or a URL")
            }
            Some(DrillSelection::Extended) if self.out.is_some() => Err(
                "--drill extended prints a table and writes no scenario: remove --out, or name \
                    one drill",
            ),
            Some(DrillSelection::All) if self.out.is_some() => Err(
                "--drill all prints a table and writes no scenario: remove --out, or name \
                    one drill",
            ),
            Some(DrillSelection::All | DrillSelection::Extended) if self.position.is_some() => {
                Err("--position applies to one drill: name it with --drill")
            }
            all @ Some(DrillSelection::All | DrillSelection::Extended) => Ok(all),
            _ if self.servers.is_given() && !self.wants_results() => Err(
                "--server applies only to --drill all: pass it to `rebound run` with the \
                    scenario",
            ),
            Some(drill) if drill != UPGRADE && self.to.is_some() => {
                Err("--to applies only to --drill rolling-upgrade")
            }
            drill => Ok(drill),
        }
    }

    /// Returns the arguments that shape the scenario.
    pub(super) fn import_options(&self) -> Result<ImportOptions, Failure> {
        let stem = self.out.as_ref().and_then(|path| path.file_stem());
        Ok(ImportOptions {
            name: stem.map(|stem| stem.to_string_lossy().into_owned()),
            client: self.client.clone(),
            clients: self.clients,
            from: self.from.clone(),
            to: self.to.clone(),
            mode: self.mode,
            platform: self.managed.platform,
            replicas: self.replicas,
            service: self.service.clone(),
            has_scripts: self.export_scripts.is_some() || self.servers.scripts.folder.is_some(),
            overrides: self.overrides.parse()?,
            placement: self.placement,
            position: self.position.unwrap_or(0),
            ..ImportOptions::default()
        })
    }
}
