//! The modelled server versions, and the mapping of version strings to them.

use std::cmp::Ordering;

use strum::{EnumCount, VariantArray};

use super::behaviour::{self, Behaviour, VERSIONS};

/// A server version to which remedies can be applied.
///
/// Versions compare by age, except that Redis 7.4 and later come between 7.2.7 and Valkey 8.0. So
/// `base >= V8_0_0Rc1` means that a version has Valkey's changes.
#[derive(Copy, Clone, Debug, PartialEq, Eq, EnumCount, VariantArray)]
pub enum Base {
    /// Redis 6.2.0 to 6.2.7.
    V6_2_7,
    /// Redis 6.2.8 and later.
    V6_2,
    /// 7.2.7.
    V7_2_7,
    /// 8.0.0-rc1, which has the redirect loop of issue 821.
    V8_0_0Rc1,
    /// 8.0.1, the version with the merged fix.
    V8_0_1,
    /// 8.0.5 and later, which changed cluster elections.
    V8_0_9,
    /// 8.1.0 and 8.1.1.
    V8_1_1,
    /// 8.1.2 and later.
    V8_1,
    /// 9.0.
    V9_0,
    /// 9.1.
    V9_1,
    /// 9.2, modelled in part from its source.
    V9_2,
    /// Redis 7.4.
    Redis7_4,
    /// Redis 8.0 to 8.4.
    Redis8_0,
    /// Redis 8.6.
    Redis8_6,
    /// Redis 8.8.
    Redis8_8,
    /// Redis 7.0.
    V7_0,
}

rebound_engine::hashed!(list Base::VARIANTS);

impl Ord for Base {
    fn cmp(&self, other: &Base) -> Ordering {
        let key = |base: Base| (base.is_after_7_0(), base.is_valkey_after_fork(), base as u8);
        key(*self).cmp(&key(*other))
    }
}

impl PartialOrd for Base {
    fn partial_cmp(&self, other: &Base) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl Base {
    /// All versions, in the order of their declaration. Sort them for the order of their age.
    pub const ALL: [Base; Base::COUNT] = *Base::VARIANTS.first_chunk().unwrap();

    /// Returns the version without remedies.
    pub const fn behaviour(self) -> Behaviour {
        match self {
            Base::V6_2_7 => behaviour::V6_2_7,
            Base::V6_2 => behaviour::V6_2,
            Base::V7_0 => behaviour::V7_0,
            Base::V7_2_7 => behaviour::V7_2_7,
            Base::V8_0_0Rc1 => behaviour::RC1,
            Base::V8_0_1 => behaviour::V8_0_1,
            Base::V8_0_9 => behaviour::V8_0_9,
            Base::V8_1_1 => behaviour::V8_1_1,
            Base::V8_1 => behaviour::V8_1,
            Base::V9_0 => behaviour::V9_0,
            Base::V9_1 => behaviour::V9_1,
            Base::V9_2 => behaviour::V9_2,
            Base::Redis7_4 => behaviour::REDIS_7_4,
            Base::Redis8_0 => behaviour::REDIS_8_0,
            Base::Redis8_6 => behaviour::REDIS_8_6,
            Base::Redis8_8 => behaviour::REDIS_8_8,
        }
    }

    /// Returns whether this is Redis 7.4 or later.
    pub const fn is_redis_after_fork(self) -> bool {
        matches!(
            self,
            Base::Redis7_4 | Base::Redis8_0 | Base::Redis8_6 | Base::Redis8_8
        )
    }

    const fn is_after_7_0(self) -> bool {
        !matches!(self, Base::V6_2_7 | Base::V6_2 | Base::V7_0)
    }

    const fn is_valkey_after_fork(self) -> bool {
        self.is_after_7_0() && !matches!(self, Base::V7_2_7) && !self.is_redis_after_fork()
    }

    /// Returns whether this is Valkey 8.0.1 or later.
    pub(crate) const fn is_stable_valkey_after_fork(self) -> bool {
        self.is_valkey_after_fork() && !matches!(self, Base::V8_0_0Rc1)
    }

    /// Returns the releases that lead to this version and follow it, oldest first. After the fork
    /// they are Valkey's, unless this version is Redis.
    pub fn lineage(self) -> impl Iterator<Item = Base> {
        let mut by_age = Base::ALL;
        by_age.sort();
        by_age.into_iter().filter(move |other| {
            *other <= Base::V7_2_7 || other.is_redis_after_fork() == self.is_redis_after_fork()
        })
    }

    /// Returns the version number, such as `8.0.1`.
    pub const fn name(self) -> &'static str {
        self.behaviour().name
    }
}

/// Major, minor and patch number.
type VersionNumber = (u32, u32, u32);

/// The lowest patch number of a release candidate for the next minor version. 8.0.0-rc1 reports
/// 7.9.240 (`VALKEY_VERSION`, version.h).
const CANDIDATE: u32 = 240;

/// The prefix of a Redis version's name.
const REDIS_PREFIX: &str = "redis-";

impl Behaviour {
    /// Returns the base of a server with this version, or `None` if the version is not
    /// modelled. Accepts `8.1.8`, `8.0.0-rc1`, `unstable`, or the output of `--version`, such as
    /// `Valkey server v=9.1.2 sha=…`.
    ///
    /// - Redis 6.2 has two bases: up to 6.2.7, and from 6.2.8. Redis 7.2 maps to 7.2.7.
    /// - A number that Valkey has means Valkey, unless `redis-` or `Redis server` precedes it. A
    ///   number that only Redis has, such as 7.4 or 8.6, means Redis.
    /// - 8.0.0-rc2 and later candidates map to 8.0.1, as does the development version of October
    ///   2024 (`unstable`, `v=255.255.255`). That of 2 June 2026 (`unstable-20260602`) maps to 9.1,
    ///   from which it differs by PR 3505. Other development versions are not modelled, and their
    ///   version strings do not distinguish them.
    /// - Patch releases that changed cluster elections have their own bases: 8.0.5 and later
    ///   map to 8.0.9, and 8.1.0 and 8.1.1 map to 8.1.1.
    /// - Release candidates of 9.0 are not modelled, because it is unknown which of them include PR
    ///   2329.
    pub fn of_server(version: &str) -> Option<&'static Behaviour> {
        let number = extract_version(version);
        let base = match number.strip_prefix(REDIS_PREFIX) {
            Some(number) => redis_base_of(number),
            None if version.trim_start().starts_with("Redis") => redis_base_of(number),
            None => base_of(number),
        };
        base.map(version_of)
    }

    /// Returns the base of a plain release number such as `8.0.7`, `7.0` or `redis-8.0.3`, if
    /// it is modelled.
    pub(super) fn of_release(number: &str) -> Option<&'static Behaviour> {
        let is_number = |c: char| c.is_ascii_digit() || c == '.';
        let digits = number.strip_prefix(REDIS_PREFIX).unwrap_or(number);
        (digits.chars().all(is_number)).then(|| Behaviour::of_server(number))?
    }
}

fn version_of(base: Base) -> &'static Behaviour {
    let plain = VERSIONS.iter().find(|known| known.name == base.name());
    plain.expect("every version has a behaviour")
}

/// Returns the word after `v=`, or all of `version` if there is none.
fn extract_version(version: &str) -> &str {
    let words = || version.split_whitespace();
    let after = words().find_map(|word| word.strip_prefix("v="));
    after.unwrap_or(version.trim())
}

/// Splits a version into its number and suffix. The suffix of `8.0.0-rc1` is `rc1`.
fn parse_version(version_string: &str) -> Option<(VersionNumber, &str)> {
    let (number, suffix) = version_string
        .split_once(['-', '+'])
        .unwrap_or((version_string, ""));
    let mut parts = number.split('.').map(|part| part.parse::<u32>().ok());
    let number = (
        parts.next()??,
        parts.next()??,
        parts.next().unwrap_or(Some(0))?,
    );
    parts.next().is_none().then_some((number, suffix))
}

fn redis_base_of(version_string: &str) -> Option<Base> {
    match parse_version(version_string)?.0 {
        (6, 2, _) | (7, 0 | 2, _) => base_of(version_string),
        (7, 4, _) => Some(Base::Redis7_4),
        (8, 0 | 2 | 4, _) => Some(Base::Redis8_0),
        (8, 6, _) => Some(Base::Redis8_6),
        (8, 8, _) => Some(Base::Redis8_8),
        _ => None,
    }
}

/// Returns the modelled version that stands for a version string, if there is one.
fn base_of(version_string: &str) -> Option<Base> {
    match version_string {
        // A version without a patch number means its latest patch release.
        "6.2" => return Some(Base::V6_2),
        "8.1" => return Some(Base::V8_1),
        "unstable" => return Some(Base::V8_0_1),
        "unstable-20260602" => return Some(Base::V9_1),
        _ => {}
    }

    let (number, suffix) = parse_version(version_string)?;
    let is_release_candidate = suffix.starts_with("rc");
    match number {
        // A development build reports 255.255.255. It is taken for that of October 2024.
        (255, 255, 255) => Some(Base::V8_0_1),
        (6, 2, 0..8) => Some(Base::V6_2_7),
        (6, 2, _) => Some(Base::V6_2),
        (7, 0, _) => Some(Base::V7_0),
        (7, 2, _) => Some(Base::V7_2_7),
        // These numbers belong to Redis releases.
        (7, 4, _) | (8, 2.., _) => redis_base_of(version_string),
        // A patch number from `CANDIDATE` on is a release candidate of the next version.
        (7, 9, CANDIDATE) => Some(Base::V8_0_0Rc1),
        (7, 9, patch) if patch > CANDIDATE => Some(Base::V8_0_1),
        (8, 0, 0) if suffix == "rc1" => Some(Base::V8_0_0Rc1),
        (8, 0, patch) if patch >= CANDIDATE => Some(Base::V8_1_1),
        (8, 0, 0..5) => Some(Base::V8_0_1),
        (8, 0, _) => Some(Base::V8_0_9),
        (8, 1, 0..2) => Some(Base::V8_1_1),
        (8, 1, patch) if patch < CANDIDATE => Some(Base::V8_1),
        // It is unknown which of these candidates include PR 2329.
        (9, 0, 0) if is_release_candidate => None,
        (9, 0, patch) if patch >= CANDIDATE => Some(Base::V9_1),
        (9, 0, _) => Some(Base::V9_0),
        (9, 1, patch) if patch < CANDIDATE => Some(Base::V9_1),
        (9, 2, patch) if patch < CANDIDATE => Some(Base::V9_2),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn version_strings_map_to_versions() {
        for (version, behaviour) in [
            ("7.2.7", Some("7.2.7")),
            (
                "Server v=7.2.7 sha=00000000:0 malloc=libc bits=64",
                Some("7.2.7"),
            ),
            (
                "Redis server v=7.0.15 sha=00000000:0 malloc=jemalloc",
                Some("7.0"),
            ),
            ("8.0.0-rc1", Some("8.0.0-rc1")),
            (
                "Valkey server v=7.9.240 sha=00000000:1 malloc=libc",
                Some("8.0.0-rc1"),
            ),
            ("Valkey server v=7.9.241 sha=00000000:1", Some("8.0.1")),
            ("8.0.0-rc2", Some("8.0.1")),
            ("8.0.1", Some("8.0.1")),
            ("8.0.1-deb", Some("8.0.1")),
            ("8.0.1+dfsg1-1~bpo12+1", Some("8.0.1")),
            (
                "Valkey server v=8.0.1 sha=00000000:0 malloc=jemalloc-5.3.0",
                Some("8.0.1"),
            ),
            ("unstable", Some("8.0.1")),
            ("Valkey server v=255.255.255 sha=00000000:1", Some("8.0.1")),
            ("unstable-20260602", Some("9.1")),
            ("8.0.4", Some("8.0.1")),
            ("8.0.5", Some("8.0.9")),
            ("8.0.11", Some("8.0.9")),
            ("8.0.240", Some("8.1.1")),
            ("8.1.0", Some("8.1.1")),
            ("8.1.2", Some("8.1")),
            ("8.1", Some("8.1")),
            ("8.1.8", Some("8.1")),
            ("8.1.240", None),
            ("9.0.0-rc1", None),
            ("9.0.0", Some("9.0")),
            ("Valkey server v=9.0.5 sha=00000000:1", Some("9.0")),
            ("9.0.240", Some("9.1")),
            ("9.1.0", Some("9.1")),
            (
                "Valkey server v=9.1.2 sha=00000000:1 malloc=libc bits=64",
                Some("9.1"),
            ),
            ("9.1.240", None),
            ("9.2.0", Some("9.2")),
            ("9.2.240", None),
            ("7.4.1", Some("redis-7.4")),
            ("8.0.3", Some("8.0.1")),
            ("Redis server v=8.0.3 sha=00000000:0", Some("redis-8.0")),
            ("Redis server v=8.8.0 sha=46690297:0", Some("redis-8.8")),
            ("Redis server v=9.0.0 sha=00000000:0", None),
            ("10.0.0", None),
            ("6.2.6", Some("6.2.7")),
            ("6.2.8", Some("6.2")),
            (
                "Redis server v=6.2.14 sha=40305114:0 malloc=libc",
                Some("6.2"),
            ),
            ("6.0.16", None),
            ("5.0.7", None),
            ("8", None),
            ("8.0.1.2", None),
            ("eight", None),
            ("", None),
        ] {
            let found = Behaviour::of_server(version).map(|behaviour| behaviour.name);
            assert_eq!(found, behaviour, "{version}");
        }
    }

    #[test]
    fn a_release_is_known_by_its_number_alone() {
        for (number, version) in [
            ("8.1.3", Some("8.1")),
            ("8.0.2", Some("8.0.1")),
            ("7.0.15", Some("7.0")),
            ("8.2.1", Some("redis-8.0")),
            ("8.6.1", Some("redis-8.6")),
            ("redis-8.0.3", Some("redis-8.0")),
            ("redis-6.2", Some("6.2")),
            ("redis-8.1", None),
            ("8.3.1", None),
            ("8.0.1-target-holds", None),
            ("8.0.1+dfsg1", None),
            ("unstable", None),
            ("", None),
        ] {
            let found = Behaviour::of_release(number).map(|version| version.name);
            assert_eq!(found, version, "{number}");
        }
        let found = Behaviour::find("8.1.3+target-holds").map(|version| version.name);
        assert_eq!(found, Ok("8.1+target-holds"));
    }

    #[test]
    fn redis_has_none_of_valkeys_changes() {
        assert!(Base::V7_2_7 < Base::Redis7_4);
        assert!(Base::Redis8_8 < Base::V8_0_0Rc1);
        let names = |base: Base| base.lineage().map(Base::name).collect::<Vec<_>>();
        assert_eq!(
            names(Base::Redis8_6)[1..5],
            ["6.2", "7.0", "7.2.7", "redis-7.4"]
        );
        assert_eq!(names(Base::V6_2).last(), Some(&"9.2"));
    }

    /// The name and aliases of each base version map back to it.
    #[test]
    fn names_of_versions_are_versions() {
        for base in Base::ALL {
            let version = base.behaviour();
            let aliases = version.aliases.iter().filter(|alias| **alias != "none");
            for name in aliases.chain([&version.name]) {
                let found = Behaviour::of_server(name).map(|found| found.name);
                assert_eq!(found, Some(version.name), "{name}");
            }
        }
    }
}
