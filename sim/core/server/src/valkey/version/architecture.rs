//! The processor architecture of real servers and programs.

use derive_more::Display;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

const AARCH64_SUFFIX: &str = "-aarch64";

/// The architecture of a real process. A seed gives another run on the other one.
#[derive(
    Copy, Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema, Display,
)]
pub enum Architecture {
    /// x86-64, which files and hashes leave unnamed.
    #[default]
    #[serde(rename = "x86-64")]
    #[display("x86-64")]
    X86_64,
    /// 64-bit Arm.
    #[serde(rename = "aarch64")]
    #[display("aarch64")]
    Aarch64,
}

impl Architecture {
    /// The architecture of the processes that this program can run.
    pub const CURRENT: Architecture = if cfg!(target_arch = "aarch64") {
        Architecture::Aarch64
    } else {
        Architecture::X86_64
    };

    /// Returns whether files omit it. Releases that knew no other architecture can then read them.
    pub fn is_default(&self) -> bool {
        *self == Architecture::default()
    }

    /// Returns a hash as names and printed commands show it: `5f3a09c1` or `5f3a09c1-aarch64`.
    pub fn tag(self, hash: &str) -> String {
        match self {
            Architecture::X86_64 => hash.to_owned(),
            Architecture::Aarch64 => format!("{hash}{AARCH64_SUFFIX}"),
        }
    }

    /// Splits the result of [`tag`](Self::tag) into the digits and the architecture.
    pub fn untag(hash: &str) -> (&str, Architecture) {
        match hash.strip_suffix(AARCH64_SUFFIX) {
            Some(digits) => (digits, Architecture::Aarch64),
            None => (hash, Architecture::X86_64),
        }
    }

    /// Returns the architecture of the real servers that a version's name stands for, if any.
    pub fn of_version(name: &str) -> Option<Architecture> {
        // The default binary comes first, before any scripts.
        let (_, hash) = name.split(',').next()?.rsplit_once('@')?;
        Some(Architecture::untag(hash).1)
    }

    /// Returns the reason that this machine cannot repeat a run of this architecture, if it cannot.
    pub fn mismatch(self) -> Option<String> {
        let current = Architecture::CURRENT;
        (self != current).then(|| {
            format!("the seed comes from {self}, and gives real processes another run on {current}")
        })
    }
}
