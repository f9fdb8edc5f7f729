//! Changes to a drill's deployment: the extremes of an assumption, and remedies.

use std::fmt;

use itertools::Itertools;
use rebound_engine::Duration;
use serde::Serialize;
use strum::IntoStaticStr;

use crate::options::{DeploymentMode, HostPlacement, ImportOptions, RolloutPace};
use crate::report::SettingSource;

/// A fact that no input gave.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Assumption {
    pub text: String,
    /// Present if it can be varied.
    pub subject: Option<AssumedSubject>,
}

/// An assumption with its plausible extremes.
#[derive(Clone)]
pub struct AssumedRange {
    pub subject: AssumedSubject,
    /// Its entry among the assumptions.
    pub text: String,
    pub extremes: Vec<Variation>,
}

/// An end of an assumed fact's range, which a drill tries before it gives a firm answer.
#[derive(Clone)]
pub struct RangeEnd {
    pub variation: Variation,
    /// That end, as the words that follow "if servers".
    pub condition: &'static str,
    /// The assumption, in the same form.
    pub assumed: &'static str,
    /// The option or the input that states the fact.
    pub option: &'static str,
}

/// A property of a deployment that a drill can assume and vary.
#[derive(Copy, Clone, Debug, PartialEq, Eq, Hash, Serialize, IntoStaticStr)]
#[serde(into = "&str")]
pub enum AssumedSubject {
    #[strum(to_string = "the boot time")]
    BootTime,
    #[strum(to_string = "the size of the dataset")]
    DatasetSize,
    #[strum(to_string = "the speed of the disks")]
    DiskSpeed,
    #[strum(to_string = "the time of a failed DNS lookup")]
    FailedLookup,
    #[strum(to_string = "the latency")]
    Latency,
    #[strum(to_string = "the client library")]
    Library,
    #[strum(to_string = "the persistence")]
    Persistence,
    #[strum(to_string = "the placement")]
    Placement,
    #[strum(to_string = "master-reboot-down-after-period")]
    RebootPeriod,
    #[strum(to_string = "the number of replicas")]
    Replicas,
    #[strum(to_string = "the source of the roles")]
    RoleSource,
    #[strum(to_string = "the pace of the rollout")]
    RolloutPace,
    #[strum(to_string = "the number of Sentinels")]
    Sentinels,
    #[strum(to_string = "the version")]
    Version,
}

impl AssumedSubject {
    /// Returns a noun phrase for a report.
    pub fn phrase(self) -> &'static str {
        self.into()
    }
}

/// A change to the options. It displays as a phrase that follows "with".
#[derive(Clone)]
pub enum Variation {
    /// Values of `--set`, which spaces separate.
    Set(String),
    Replicas(u8),
    /// A stopped server's name does not resolve, and its lookup takes this many seconds.
    FailedLookup(u64),
    Version(&'static str),
    Library(&'static str),
    Placement(HostPlacement),
    Pace(RolloutPace),
    Mode(DeploymentMode),
    Position(usize),
    RoleArguments,
}

impl Variation {
    pub fn set(overrides: &str) -> Variation {
        Variation::Set(overrides.to_owned())
    }

    pub fn apply(&self, options: &mut ImportOptions) {
        match self {
            Variation::Set(texts) => options.overrides.extend(
                texts
                    .split(' ')
                    .map(|text| text.parse().expect("it has the form KEY=VALUE")),
            ),
            Variation::Replicas(count) => options.replicas = Some(*count),
            Variation::FailedLookup(seconds) => {
                options.failed_lookup = Some(Duration::secs(*seconds))
            }
            Variation::Version(version) => options.from = Some((*version).to_owned()),
            Variation::Library(name) => options.client = Some((*name).to_owned()),
            Variation::Placement(placement) => options.placement = Some(*placement),
            Variation::Pace(pace) => options.pace = Some(*pace),
            Variation::Mode(mode) => options.mode = Some(*mode),
            Variation::Position(index) => options.position = *index,
            Variation::RoleArguments => options.roles = Some(SettingSource::Argument),
        }
    }
}

impl fmt::Display for Variation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Variation::Set(texts) => write!(f, "--set {}", texts.split(' ').join(" --set ")),
            Variation::Replicas(count) => write!(f, "--replicas {count}"),
            Variation::FailedLookup(seconds) => write!(f, "a failed lookup that takes {seconds}s"),
            Variation::Version(version) => write!(f, "--from {version}"),
            Variation::Library(name) => write!(f, "--client {name}"),
            Variation::Placement(placement) => write!(f, "--placement {placement}"),
            Variation::Pace(pace) => pace.fmt(f),
            Variation::Mode(mode) => write!(f, "--mode {mode}"),
            Variation::Position(index) => write!(f, "--position {index}"),
            Variation::RoleArguments => f.write_str("--roles argument"),
        }
    }
}
