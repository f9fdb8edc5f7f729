//! The numbers of Valkey's and Redis's releases.

use std::fmt;

use rebound_engine::hashed;

/// A release of Valkey or Redis. Those of one product compare by number, and Redis comes first.
#[derive(Copy, Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct ServerRelease {
    is_valkey: bool,
    major: u8,
    minor: u8,
    patch: u8,
}

hashed!(struct ServerRelease { is_valkey, major, minor, patch });

/// The prefix of a Redis version's name.
pub(super) const REDIS_PREFIX: &str = "redis-";

/// The last line that Redis and Valkey have in common.
const FORK: (u8, u8) = (7, 2);

impl ServerRelease {
    /// 8.0.0-rc1, under the number that it reports (`VALKEY_VERSION`, version.h).
    pub(super) const RC1: ServerRelease = ServerRelease::valkey(7, 9, 240);

    /// The number that every development build reports.
    pub(super) const DEVELOPMENT: ServerRelease = ServerRelease::valkey(255, 255, 255);

    pub(super) const fn valkey(major: u8, minor: u8, patch: u8) -> ServerRelease {
        ServerRelease {
            is_valkey: true,
            major,
            minor,
            patch,
        }
    }

    /// Parses a number such as `9.1.5`, `8.0.0-rc1` or `redis-7.4.1`. Other suffixes are ignored.
    ///
    /// A number that Valkey has means Valkey, and one that only Redis has means Redis. Without a
    /// patch number, the release comes after every patch of its line.
    pub fn parse(text: &str) -> Option<ServerRelease> {
        let number = text.strip_prefix(REDIS_PREFIX).unwrap_or(text);
        if number == "8.0.0-rc1" {
            return Some(ServerRelease::RC1);
        }

        let parts = number.split(['-', '+']).next()?.split('.');
        let parts: Vec<u8> = parts.map(|part| part.parse().ok()).collect::<Option<_>>()?;
        let (major, minor, patch) = match parts[..] {
            [major, minor] => (major, minor, u8::MAX),
            [major, minor, patch] => (major, minor, patch),
            _ => return None,
        };

        // Valkey began with 7.2.4, went from 7.2 to 8.0, and from 8.1 to 9.0.
        let is_only_of_redis =
            (major, minor, patch) < (7, 2, 4) || matches!((major, minor), (7, 3..=8) | (8, 2..));
        Some(ServerRelease {
            is_valkey: number == text && !is_only_of_redis,
            major,
            minor,
            patch,
        })
    }

    /// Returns whether it is a release of Valkey rather than of Redis.
    pub const fn is_valkey(self) -> bool {
        self.is_valkey
    }

    /// Returns the major and the minor number.
    pub const fn line(self) -> (u8, u8) {
        (self.major, self.minor)
    }

    pub(super) const fn patch(self) -> u8 {
        self.patch
    }

    pub(super) const fn with_patch(self, patch: u8) -> ServerRelease {
        ServerRelease { patch, ..self }
    }

    /// Returns the major and the minor number as text, such as `9.1`.
    pub fn line_name(self) -> String {
        format!("{}.{}", self.major, self.minor)
    }

    /// Returns the version that the server reports, such as `9.1.5`.
    pub fn number(self) -> String {
        format!("{}.{}", self.line_name(), self.patch)
    }

    /// Returns whether the two differ at most in their patch.
    pub fn is_in_line_of(self, other: ServerRelease) -> bool {
        self.is_valkey == other.is_valkey && self.line() == other.line()
    }

    /// Returns whether its line has the code of `earlier`'s line in its history, or is that line.
    fn is_related_to(self, earlier: ServerRelease) -> bool {
        self.is_valkey == earlier.is_valkey || (self.is_valkey && earlier.line() <= FORK)
    }

    /// Returns whether it has a change. `first_releases` names the first release with the change in
    /// each line that got it, separated by spaces. Every line after the last of them has it too.
    ///
    /// # Panics
    /// If a word is no release.
    pub fn has_change_of(self, first_releases: &str) -> bool {
        let parse = |name| ServerRelease::parse(name).expect("the tables name only releases");
        let related = first_releases.split_whitespace().map(parse);
        let related: Vec<_> = related.filter(|first| self.is_related_to(*first)).collect();

        match related.iter().find(|first| first.is_in_line_of(self)) {
            Some(first) => self >= *first,
            None => related.iter().max().is_some_and(|last| self > *last),
        }
    }
}

impl fmt::Display for ServerRelease {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if *self == ServerRelease::RC1 {
            f.write_str("8.0.0-rc1")
        } else if self.is_valkey || self.line() < FORK {
            f.write_str(&self.number())
        } else {
            write!(f, "{REDIS_PREFIX}{}", self.number())
        }
    }
}

#[cfg(test)]
mod tests {
    use super::ServerRelease;

    #[test]
    fn a_backport_reaches_its_own_line_and_only_the_last_reaches_later_lines() {
        for (first_releases, with, without) in [
            (
                "8.0.13 9.0.5 9.1.0",
                "8.0.13 8.0.14 9.0.5 9.1.0 9.2.0 10.0.0",
                "7.2.17 8.0.12 8.1.13 9.0.4 redis-8.8.0",
            ),
            ("6.2.8 7.0.0", "6.2.8 7.0.0 7.2.4 8.6.2", "6.2.7"),
            ("7.2.6", "7.2.6 8.0.0-rc1 9.2.2", "7.2.5 redis-7.2.6 7.4.7"),
            ("redis-7.2.0", "redis-7.2.0 7.2.4 7.4.7 9.2.2", "7.0.15"),
            (
                "redis-7.4.0 9.0.0",
                "7.4.0 redis-8.0.0 9.0.0",
                "redis-7.2.7 8.0.0 8.1.13",
            ),
            ("8.0.0", "8.0.0 8.1.0", "8.0.0-rc1 7.2.17"),
            ("", "", "6.2.0 9.2.2"),
        ] {
            for (names, expected) in [(with, true), (without, false)] {
                for name in names.split_whitespace() {
                    let release = ServerRelease::parse(name).unwrap();
                    let has_change = release.has_change_of(first_releases);
                    assert_eq!(has_change, expected, "{name} in {first_releases}");
                }
            }
        }
    }
}
