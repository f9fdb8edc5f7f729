//! Normalisation of server version strings, as people and container image tags write them.

use std::cmp::Reverse;

use super::behaviour::Behaviour;
use super::release::ServerRelease;
use super::table::{releases, version_called};

/// The last version that Redis and Valkey have in common.
const FORK: (u32, u32) = (7, 2);

/// The first words of the suffixes with which image tags name an operating system.
const IMAGE_VARIANTS: [&str; 8] = [
    "alpine", "bookworm", "bullseye", "buster", "debian", "trixie", "ubi", "ubuntu",
];

/// Returns the plain name of a version, or `None` if `text` is not a version. The model need not
/// have that version.
///
/// | Text | Name |
/// |---|---|
/// | `v8.0.2`, `valkey-8.0.2`, `valkey/valkey:8.0.2-alpine` | `8.0.2` |
/// | `8` | `8.1`, the newest modelled release of 8 |
/// | `latest` | the newest modelled release |
/// | `redis 7.0.15` | `7.0.15` |
/// | `redis:7.4-alpine` | `redis-7.4` |
pub fn canonical_version(text: &str) -> Option<String> {
    canonical_among(text, &known_names())
}

fn known_names() -> Vec<&'static str> {
    releases()
        .flat_map(|version| version.aliases.iter().copied().chain([version.name]))
        .collect()
}

/// A series of releases, such as Redis 8.2.
#[derive(Copy, Clone)]
struct ReleaseSeries {
    is_redis: bool,
    number: (u32, u32),
}

impl ReleaseSeries {
    fn of_name(name: &str) -> Option<ReleaseSeries> {
        let mut parts = name.trim_start_matches("redis-").split(['.', '-']);
        let number = (parts.next()?.parse().ok()?, parts.next()?.parse().ok()?);

        // Valkey went from 7.2 to 8.0, and from 8.1 to 9.0.
        let is_only_of_redis = matches!(number, (7, 4) | (8, 2..));
        Some(ReleaseSeries {
            is_redis: name.starts_with("redis-") || is_only_of_redis,
            number,
        })
    }

    fn of_text(text: &str) -> Option<ReleaseSeries> {
        // A major version alone stands for its last release.
        let name = canonical_version(text).or_else(|| canonical_version(&format!("{text}.999")))?;
        ReleaseSeries::of_name(&name)
    }

    /// Returns the modelled series of the same product, each with every name that it has.
    fn modelled_relatives(self) -> Vec<((u32, u32), &'static str)> {
        let mut relatives = Vec::new();
        for name in known_names() {
            if let Some(known) = ReleaseSeries::of_name(name)
                && (known.is_redis == self.is_redis || known.number <= FORK)
            {
                relatives.push((known.number, name));
            }
        }
        relatives
    }
}

/// Returns the last modelled release of the same product up to `text`, or else the oldest. A later
/// release could have a fix that the user's servers lack.
pub fn nearest_version(text: &str) -> Option<&'static str> {
    if let Some(known) = Behaviour::of_server(&canonical_version(text).unwrap_or_default()) {
        return Some(known.name);
    }
    let wanted = ReleaseSeries::of_text(text)?;
    let relatives = wanted.modelled_relatives();

    // Of the names of one release, the shortest stands for its last patch.
    let earlier = relatives
        .iter()
        .filter(|(number, _)| *number <= wanted.number);
    let best = earlier.min_by_key(|(number, name)| (Reverse(*number), name.len()));
    let (_, name) = best.or(relatives.iter().min())?;
    Some(version_called(name)?.name)
}

/// Returns the warning that `nearest` runs in place of the version `name`.
pub fn substitution_warning(name: &str, nearest: &str) -> String {
    format!(
        "The model lacks the version {name}, so it runs as {nearest}, the nearest one. To test your \
         own, pass its binary with --server."
    )
}

/// Returns whether `text` names a patch of Valkey that is newer than its line in the model, or a line
/// that is newer than any of its product.
pub fn is_newer_than_model(text: &str) -> bool {
    let name = canonical_version(text).unwrap_or_default();
    if let Some(known) = Behaviour::of_server(&name) {
        let is_later = |named: ServerRelease| named.is_valkey() && named > known.release;
        return name != known.release.line_name()
            && ServerRelease::parse(&name).is_some_and(is_later);
    }
    ReleaseSeries::of_text(text).is_some_and(|wanted| {
        let mut relatives = wanted.modelled_relatives().into_iter();
        relatives.all(|(number, _)| number < wanted.number)
    })
}

fn canonical_among(text: &str, known: &[&str]) -> Option<String> {
    // Reduce an image reference to its tag, without registry, digest and product.
    let text = text.trim().to_ascii_lowercase();
    let image = text.split("@sha256:").next()?.rsplit('/').next()?;
    let is_redis = image.starts_with("redis");
    let tag = match image.strip_prefix("redis").or(image.strip_prefix("valkey")) {
        Some(tag) => tag.trim_start_matches([' ', ':', '-', '_']),
        None => image,
    };

    // Drop the image variant, and split off a release candidate.
    let is_variant = |word: &&str| {
        IMAGE_VARIANTS
            .iter()
            .any(|variant| word.starts_with(variant))
    };
    let words: Vec<&str> = tag
        .split('-')
        .take_while(|word| !is_variant(word))
        .collect();
    let (number, candidate) = match words[..] {
        // A tag that is only a variant, as in `valkey:alpine`.
        [] if tag != image => ("latest", None),
        [number] => (number.strip_prefix('v').unwrap_or(number), None),
        [number, rc] if rc.starts_with("rc") => (number.trim_start_matches('v'), Some(rc)),
        _ => return None,
    };

    // A version without a minor number means the newest matching release.
    let parts = if number == "latest" {
        Vec::new()
    } else {
        version_numbers(number)?
    };
    let (version, number) = match parts[..] {
        [] | [_] => {
            let (major, minor) = newest_release(known, is_redis, parts.first().copied())?;
            ((major, minor), format!("{major}.{minor}"))
        }
        [major, minor] | [major, minor, _] => ((major, minor), number.to_owned()),
        _ => return None,
    };
    let number = candidate.map_or(number.clone(), |rc| format!("{number}-{rc}"));

    // Before the fork, a Redis version has no prefix.
    if !is_redis || version < FORK {
        return Some(number);
    }
    let exact = format!("redis-{number}");
    Some(if known.contains(&&*exact) {
        exact
    } else {
        format!("redis-{}.{}", version.0, version.1)
    })
}

fn version_numbers(version: &str) -> Option<Vec<u32>> {
    let number = |part: &str| {
        // `parse` would accept a plus sign.
        if part.starts_with('+') {
            None
        } else {
            part.parse().ok()
        }
    };
    version.split('.').map(number).collect()
}

fn major_and_minor(name: &str) -> Option<(u32, u32)> {
    let [major, minor] = *version_numbers(name)?.first_chunk()?;
    Some((major, minor))
}

/// Returns the newest released version of a product among the `known` names.
fn newest_release(known: &[&str], is_redis: bool, major: Option<u32>) -> Option<(u32, u32)> {
    let versions = known
        .iter()
        .filter_map(|name| match name.strip_prefix("redis-") {
            Some(number) if is_redis => major_and_minor(number),
            Some(_) => None,
            // `7.4` is an alias of Redis, and so no release of Valkey.
            None => major_and_minor(name).filter(|version| match version {
                (7, 4) => is_redis,
                _ => !is_redis || *version <= FORK,
            }),
        });
    versions
        .filter(|version| major.is_none_or(|major| version.0 == major))
        .max()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_version_that_the_model_lacks_has_the_nearest_of_its_own_product() {
        for (text, nearest, is_newer) in [
            ("8.10.3", "redis-8.8", true),
            ("redis:9.0-alpine", "redis-8.8", true),
            ("9.4.1", "9.2.2", true),
            ("10", "9.2.2", true),
            ("valkey:9.1.6", "9.1.5", true),
            ("9.1", "9.1.5", false),
            ("redis:7.2.30", "redis-7.2", false),
            ("8.7.1", "redis-8.6", false),
            ("5.0.14", "6.2", false),
        ] {
            assert_eq!(nearest_version(text), Some(nearest), "{text}");
            assert_eq!(is_newer_than_model(text), is_newer, "{text}");
        }
        assert!(!is_newer_than_model("9.2.2") && !is_newer_than_model("merged"));
    }

    #[test]
    fn spellings_of_a_version_have_one_name() {
        let known = [
            "6.2",
            "7.2.7",
            "8.1",
            "9.1",
            "9.2",
            "redis-7.4",
            "redis-8.6",
            "redis-8.10",
        ];
        for (text, name) in [
            ("v8.0.2", "8.0.2"),
            ("8.0.3", "8.0.3"),
            ("8", "8.1"),
            ("9", "9.2"),
            ("latest", "9.2"),
            ("valkey:alpine", "9.2"),
            ("Valkey 9.0.1", "9.0.1"),
            ("valkey-8.0.0-rc1", "8.0.0-rc1"),
            ("8.1-alpine3.21", "8.1"),
            ("docker.io/bitnami/valkey:8.1.3-debian-12-r0", "8.1.3"),
            ("redis 6", "6.2"),
            ("redis-7.0.15", "7.0.15"),
            ("redis 7", "redis-7.4"),
            ("redis:8.6.1-alpine", "redis-8.6"),
            ("redis:latest", "redis-8.10"),
            ("redis 8.0.3", "redis-8.0"),
        ] {
            assert_eq!(
                canonical_among(text, &known).as_deref(),
                Some(name),
                "{text}"
            );
        }
        for text in [
            "",
            "redis",
            "5",
            "8.1-beta",
            "8.1.2.3",
            "8.1+merged",
            "alpine",
        ] {
            assert_eq!(canonical_among(text, &known), None, "{text}");
        }
    }
}
