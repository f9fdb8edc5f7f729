//! The library and version that a client reports, and the preset that covers them.

use std::fmt;
use std::ops::Range;

use rebound_sim::client::{ClientLibraryPreset, preset};

use crate::directive::is_name;
use crate::options::DeploymentMode;
use crate::source::is_listed;

/// The patterns of a `lib-name`, a range of `lib-ver`, and the name of their presets without a mode. A
/// library's rows are in ascending order. A range ends where the defaults change, or else at the next
/// major version, which may change them.
const COVERAGE: &[(&str, Range<[u32; 3]>, &str)] = &[
    ("redis-py", [5, 0, 0]..[6, 0, 0], "redis-py-5"),
    ("redis-py", [6, 0, 0]..[8, 0, 0], "redis-py-7"),
    ("redis-py", [8, 0, 0]..[9, 0, 0], "redis-py"),
    ("valkey-py", [6, 1, 0]..[7, 0, 0], "valkey-py"),
    ("ioredis", [5, 0, 0]..[6, 0, 0], "ioredis-5"),
    ("ioredis", [6, 0, 0]..[7, 0, 0], "ioredis"),
    ("iovalkey", [0, 4, 0]..[0, 5, 0], "iovalkey"),
    ("node-redis", [6, 0, 0]..[7, 0, 0], "node-redis"),
    ("lettuce", [6, 0, 0]..[7, 0, 0], "lettuce-6"),
    ("lettuce", [7, 0, 0]..[7, 5, 0], "lettuce-7.0"),
    ("lettuce", [7, 5, 0]..[8, 0, 0], "lettuce"),
    ("jedis", [5, 0, 0]..[9, 0, 0], "jedis"),
    ("redisson", [4, 0, 0]..[5, 0, 0], "redisson"),
    ("valkey-java", [5, 0, 0]..[6, 0, 0], "valkey-java"),
    ("go-redis", [9, 16, 0]..[9, 22, 0], "go-redis-9.17"),
    ("go-redis", [9, 22, 0]..[10, 0, 0], "go-redis"),
    (
        "valkey valkey-go rueidis",
        [1, 0, 0]..[2, 0, 0],
        "valkey-go",
    ),
    ("se.redis*", [2, 7, 10]..[3, 0, 25], "stackexchange-redis"),
    ("se.redis*", [3, 0, 25]..[4, 0, 0], "stackexchange-redis-3"),
    ("glide*", [2, 0, 0]..[3, 0, 0], "glide"),
    ("redis-rs", [1, 0, 0]..[2, 0, 0], "redis-rs"),
    ("valkey-swift", [1, 0, 0]..[2, 0, 0], "valkey-swift"),
];

/// The major, minor and patch numbers of a library's release.
#[derive(Copy, Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct LibraryVersion([u32; 3]);

impl LibraryVersion {
    /// Reads the leading numbers of a text such as `6.6.0.RELEASE/643bd47`. Two are required.
    fn parse(text: &str) -> Option<LibraryVersion> {
        let parts = text
            .trim_start_matches('v')
            .split(|c: char| !c.is_ascii_digit());
        let mut numbers = parts.map(|part| part.parse().ok());

        let major = numbers.next()??;
        let minor = numbers.next()??;
        let patch = numbers.next().flatten().unwrap_or(0);
        Some(LibraryVersion([major, minor, patch]))
    }
}

impl fmt::Display for LibraryVersion {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let [major, minor, patch] = self.0;
        write!(f, "{major}.{minor}.{patch}")
    }
}

/// A client's `lib-name` and `lib-ver`.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct ReportedLibrary {
    /// In lower case. It is empty for a client that gives none.
    pub name: String,
    pub version: Option<LibraryVersion>,
}

/// The relation between a reported version and the preset that is nearest to it.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub enum VersionCoverage {
    Covered,
    Uncovered,
    /// The client gave no version, so the preset is that of the latest release.
    Unreported,
}

impl ReportedLibrary {
    pub fn parse(name: &str, version: &str) -> ReportedLibrary {
        // Frameworks add their own name in parentheses.
        let name = name.split('(').next().unwrap_or_default();
        if !is_name(name) {
            return ReportedLibrary::default();
        }

        ReportedLibrary {
            name: name.to_ascii_lowercase(),
            version: LibraryVersion::parse(version),
        }
    }

    /// Returns the preset with the defaults of the nearest release, if the library has one in `mode`.
    pub fn nearest_preset(
        &self,
        mode: DeploymentMode,
    ) -> Option<(&'static ClientLibraryPreset, VersionCoverage)> {
        let mut rows = COVERAGE
            .iter()
            .filter(|(patterns, _, _)| is_listed(&self.name, patterns));
        let latest = rows.clone().next_back()?;

        let Some(LibraryVersion(version)) = self.version else {
            let (_, _, library) = latest;
            return Some((with_defaults(library, mode)?, VersionCoverage::Unreported));
        };

        let nearest = rows.find(|(_, versions, _)| version < versions.end);
        let (_, versions, library) = nearest.unwrap_or(latest);
        let coverage = if versions.contains(&version) {
            VersionCoverage::Covered
        } else {
            VersionCoverage::Uncovered
        };
        Some((with_defaults(library, mode)?, coverage))
    }
}

impl fmt::Display for ReportedLibrary {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.version {
            Some(version) => write!(f, "{} {version}", self.name),
            None => f.write_str(&self.name),
        }
    }
}

/// Returns the preset of a library's defaults. A standalone preset that needs an option, such as the
/// redirect capability, has a `-plain` counterpart.
fn with_defaults(library: &str, mode: DeploymentMode) -> Option<&'static ClientLibraryPreset> {
    if mode == DeploymentMode::Standalone {
        preset(&format!("{library}-plain")).or_else(|| preset(library))
    } else {
        preset(&format!("{library}-{mode}"))
    }
}

#[cfg(test)]
mod tests {
    use super::DeploymentMode::{Cluster, Sentinel, Standalone};
    use super::VersionCoverage::{Covered, Uncovered, Unreported};
    use super::*;

    #[test]
    fn the_version_selects_the_preset() {
        for (name, version, expected, coverage) in [
            ("redis-py", "4.6.0", "redis-py-5", Uncovered),
            ("redis-py(django)", "5.2.1", "redis-py-5", Covered),
            ("redis-py", "6.0.0b2", "redis-py-7", Covered),
            ("redis-py", "8.2", "redis-py", Covered),
            ("redis-py", "99.99.99", "redis-py", Uncovered),
            ("redis-py", "unknown", "redis-py", Unreported),
            ("Lettuce", "7.4.1.RELEASE/643bd47", "lettuce-6", Covered),
            ("go-redis(,go1.26)", "v9.21.0", "go-redis-9.17", Covered),
            ("valkey", "1.0.76", "valkey-go-plain", Covered),
        ] {
            let library = ReportedLibrary::parse(name, version);
            let (preset, found) = library.nearest_preset(Standalone).expect("a preset");
            assert_eq!(preset.name, expected, "{library}");
            assert_eq!(found, coverage, "{library}");
        }
    }

    #[test]
    fn every_row_has_its_presets() {
        for (_, _, library) in COVERAGE {
            let has_sentinel = !["glide", "valkey-java", "valkey-swift"].contains(library);
            assert!(with_defaults(library, Standalone).is_some(), "{library}");
            assert!(with_defaults(library, Cluster).is_some(), "{library}");
            assert_eq!(
                with_defaults(library, Sentinel).is_some(),
                has_sentinel,
                "{library}"
            );
        }
    }
}
