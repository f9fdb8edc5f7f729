//! The library and version that a client reports, and the preset that covers them.

use std::fmt;

use rebound_recipes::{KnownLibrary, LibraryVersion};
use rebound_sim::client::{ClientLibraryPreset, preset};

use crate::directive::is_name;
use crate::options::DeploymentMode;

/// A client's `lib-name` and `lib-ver`.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct ReportedLibrary {
    /// In lower case. It is empty for a client that gives none.
    pub name: String,
    pub version: Option<LibraryVersion>,
}

/// The relation between a reported version and the preset that is nearest to it.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub(crate) enum VersionCoverage {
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
    pub(crate) fn nearest_preset(
        &self,
        mode: DeploymentMode,
    ) -> Option<(&'static ClientLibraryPreset, VersionCoverage)> {
        let ranges = KnownLibrary::declaring(&self.name)?.presets;
        let latest = ranges.last()?;

        let Some(version) = self.version else {
            return Some((
                with_defaults(latest.preset, mode)?,
                VersionCoverage::Unreported,
            ));
        };

        let nearest = ranges.iter().find(|range| version < range.versions.end);
        let nearest = nearest.unwrap_or(latest);
        let coverage = if nearest.versions.contains(&version) {
            VersionCoverage::Covered
        } else {
            VersionCoverage::Uncovered
        };
        Some((with_defaults(nearest.preset, mode)?, coverage))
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

/// Returns the preset of a library's defaults.
fn with_defaults(library: &str, mode: DeploymentMode) -> Option<&'static ClientLibraryPreset> {
    if mode == DeploymentMode::Standalone {
        preset(library)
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
            ("go-redis", "9.23.0", "go-redis-9.22", Covered),
            ("go-redis", "9.24.0", "go-redis", Covered),
            ("valkey", "1.0.76", "valkey-go", Covered),
        ] {
            let library = ReportedLibrary::parse(name, version);
            let (preset, found) = library.nearest_preset(Standalone).expect("a preset");
            assert_eq!(preset.name, expected, "{library}");
            assert_eq!(found, coverage, "{library}");
        }
    }

    #[test]
    fn every_row_has_its_presets() {
        for range in KnownLibrary::all().flat_map(|library| library.presets) {
            let library = range.preset;
            let has_sentinel = !["glide", "valkey-java"].contains(&library);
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
