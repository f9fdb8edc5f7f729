//! The releases that Rebound knows, and the rules and defects that each of them has.
//!
//! A release has the rules of Redis 6.2.0, and then every [change](changes) that lists it.

mod changes;
mod defects;
mod lines;

use std::sync::LazyLock;

use itertools::Itertools;

pub use self::changes::{RULE_CHANGES, RuleChange};
pub use self::defects::{KNOWN_DEFECTS, KnownDefect};
use self::lines::{REDIS_LINES, VALKEY_LINES, ValkeyLine};
use super::base::Base;
use super::behaviour::{Behaviour, OLDEST, PROPOSED_VERSIONS};
use super::release::{REDIS_PREFIX, ServerRelease};

/// The releases and the proposed versions.
struct KnownVersions {
    /// The releases that stand for a [`Base`], the proposed versions, and then the other releases.
    all: Vec<Behaviour>,
    /// The number of versions before the other releases.
    listed: usize,
}

static KNOWN: LazyLock<KnownVersions> = LazyLock::new(|| {
    let valkey = VALKEY_LINES.iter().flat_map(patches_of);
    let (mut all, others): (Vec<_>, Vec<_>) = redis_releases()
        .chain(valkey)
        .partition(|release| release.is_called(release.base.name()));
    all.sort_by_key(|release| (release.base.is_redis_after_fork(), release.base));

    for proposed in &PROPOSED_VERSIONS {
        let release = all.iter().find(|known| known.name == proposed.release);
        all.push(proposed.applied_to(release.expect("the release stands for a base")));
    }

    let listed = all.len();
    all.extend(others);
    KnownVersions { all, listed }
});

/// Returns one release for each [`Base`], and the combinations that were proposed or merged as a
/// unit. [`Behaviour::find`] also resolves every other release and combination.
pub fn versions() -> &'static [Behaviour] {
    &KNOWN.all[..KNOWN.listed]
}

/// Returns every release, those of Redis first and then by number.
pub fn releases() -> impl DoubleEndedIterator<Item = &'static Behaviour> + Clone {
    static RELEASES: LazyLock<Vec<&'static Behaviour>> = LazyLock::new(|| {
        let plain = KNOWN.all.iter().filter(|known| known.remedies.is_empty());
        plain.sorted_by_key(|known| known.release).collect()
    });
    RELEASES.iter().copied()
}

/// Returns the release or the proposed version that has this name or alias.
pub(super) fn version_called(name: &str) -> Option<&'static Behaviour> {
    KNOWN.all.iter().find(|known| known.is_called(name))
}

/// Returns the rules of `release`, without its name and description.
fn rules_of(release: ServerRelease) -> Behaviour {
    let mut rules = Behaviour {
        release,
        base: Base::of(release),
        ..OLDEST
    };
    for change in RULE_CHANGES {
        if release.has_change_of(change.releases) {
            (change.apply)(&mut rules);
        }
    }
    rules
}

fn table_release(name: &str) -> ServerRelease {
    ServerRelease::parse(name).expect("the tables name only releases")
}

fn redis_releases() -> impl Iterator<Item = Behaviour> {
    REDIS_LINES.iter().map(|line| Behaviour {
        name: line.name,
        aliases: line.aliases,
        summary: line.summary,
        source: line.source,
        ..rules_of(table_release(line.release))
    })
}

/// Returns each release of `line`. Their texts are leaked, because they last as long as the program.
fn patches_of(line: &ValkeyLine) -> Vec<Behaviour> {
    let first = table_release(line.first);
    let newest = table_release(line.newest);

    let mut summary = line.summary.to_owned();
    let mut patches = Vec::new();
    for patch in first.patch()..=newest.patch() {
        let release = first.with_patch(patch);
        let name = release.to_string();

        let begins_here = |change: &&RuleChange| change.first_releases().contains(&release);
        let changes = RULE_CHANGES.iter().filter(begins_here).join(", and ");
        if release != first && !changes.is_empty() {
            summary += &format!("; since {name}, {changes}");
        }

        let aliases = if release == newest {
            line.aliases
        } else if release == first {
            line.candidates
        } else {
            &[]
        };
        patches.push(Behaviour {
            name: name.leak(),
            aliases,
            summary: summary.clone().leak(),
            source: line.source,
            ..rules_of(release)
        });
    }
    patches
}

impl Behaviour {
    /// Returns the newest release of Valkey.
    pub fn newest() -> &'static Behaviour {
        releases().next_back().expect("there are releases")
    }

    /// Returns the release whose rules a server with this version has, or `None` if its line is not
    /// modelled. Accepts `8.1.8`, `8.0.0-rc1`, or the output of `--version`, such as
    /// `Valkey server v=9.1.2 sha=…`.
    ///
    /// A line's name, and a patch that the table lacks, mean the line's newest patch. A development
    /// build means the newest release. Of the release candidates, only 8.0.0-rc1 has its own rules.
    pub fn of_server(version: &str) -> Option<&'static Behaviour> {
        let mut words = version.split_whitespace();
        let number = words.find_map(|word| word.strip_prefix("v="));
        let number = number.unwrap_or(version.trim());

        if version.trim_start().starts_with("Redis") {
            Behaviour::of_release(ServerRelease::parse(&format!("{REDIS_PREFIX}{number}"))?)
        } else {
            Behaviour::of_release(ServerRelease::parse(number)?)
        }
    }

    /// Like [`of_server`](Self::of_server), for a parsed number.
    pub fn of_release(release: ServerRelease) -> Option<&'static Behaviour> {
        if release == ServerRelease::DEVELOPMENT {
            return Some(Behaviour::newest());
        }
        if !release.is_valkey() {
            let (major, minor) = release.line();
            let line = version_called(&format!("{REDIS_PREFIX}{major}.{minor}"))?;
            let is_early_6_2 = line.base == Base::V6_2 && release.patch() < 8;
            return Some(if is_early_6_2 {
                Base::V6_2_7.behaviour()
            } else {
                line
            });
        }

        // The later candidates of 8.0 report 7.9.241 and so on.
        let is_later_candidate =
            release.is_in_line_of(ServerRelease::RC1) && release > ServerRelease::RC1;
        if is_later_candidate {
            return version_called("8.0.0");
        }
        releases().rfind(|known| known.release.is_in_line_of(release) && known.release <= release)
    }

    /// Returns its release, without any remedy, defect or real binary.
    pub fn plain_release(&self) -> &'static Behaviour {
        Behaviour::of_release(self.release).expect("a version is made from a known release")
    }

    /// Returns the newest patch of its line.
    pub fn newest_patch(&self) -> &'static Behaviour {
        let newest = releases().rfind(|known| known.release.is_in_line_of(self.release));
        newest.expect("a version is made from a known release")
    }

    /// Returns a key by which versions compare as their [`Base`]s do, and then by patch.
    pub fn age_order(&self) -> impl Ord + Copy + use<> {
        (self.base, self.release)
    }

    fn is_called(&self, name: &str) -> bool {
        self.name == name || self.aliases.contains(&name)
    }
}

#[cfg(test)]
mod tests;
