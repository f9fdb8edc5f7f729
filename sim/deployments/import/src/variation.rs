//! Changes to a drill's deployment: the extremes of an assumption, and remedies.

use derive_more::Display;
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
#[derive(Clone, Display)]
pub enum Variation {
    /// Values of `--set`, which spaces separate.
    #[display("--set {}", _0.split(' ').join(" --set "))]
    Set(String),
    #[display("--replicas {_0}")]
    Replicas(u8),
    /// A stopped server's name does not resolve, and its lookup takes this many seconds.
    #[display("a failed lookup that takes {_0}s")]
    FailedLookup(u64),
    #[display("--from {_0}")]
    Version(&'static str),
    #[display("--client {_0}")]
    Library(&'static str),
    #[display("--placement {_0}")]
    Placement(HostPlacement),
    Pace(RolloutPace),
    #[display("--mode {_0}")]
    Mode(DeploymentMode),
    #[display("--position {_0}")]
    Position(usize),
    #[display("--roles argument")]
    RoleArguments,
    #[display("`restart: unless-stopped`")]
    RestartPolicy,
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
            Variation::RestartPolicy => options.adds_restart_policy = true,
        }
    }
}
