//! The releases to which advice can upgrade, and their names.

use itertools::Itertools;
use rebound_sim::valkey::{Base, Behaviour};

/// Returns the newest patch of each line that is later than `current`, the nearest first. Earlier
/// patches lack fixes of security defects.
pub(crate) fn later_releases(
    current: &Behaviour,
) -> impl Iterator<Item = &'static Behaviour> + use<> {
    let age = current.age_order();
    let lines = current.base.lineage();
    lines
        .filter(|base| *base != Base::V8_0_0Rc1)
        .map(|base| base.behaviour().newest_patch())
        .dedup_by(|one, other| one.name == other.name)
        .filter(move |release| release.age_order() > age)
}

/// Returns the value of `--version` for the newest patch of a line.
pub(crate) fn version_option(release: &Behaviour) -> String {
    if release.release.is_valkey() {
        release.release.line_name()
    } else {
        release.name.to_owned()
    }
}

/// Returns the name of an upgrade from `current` in a table.
pub(crate) fn upgrade_label(current: &Behaviour, release: &Behaviour) -> String {
    if release.release.is_in_line_of(current.release) {
        format!("upgrade to the latest {}", version_option(release))
    } else {
        format!("upgrade to {}", version_option(release))
    }
}

/// Returns the sentences that advise an upgrade from `current`. `fix` names the first release with the
/// fix, and is empty if only a run shows that `release` helps.
pub(crate) fn describe_upgrade(current: &Behaviour, release: &Behaviour, fix: &str) -> String {
    let may_be_redis = current.base < Base::V8_0_0Rc1;
    let product = if may_be_redis && release.release.is_valkey() {
        "Valkey "
    } else if release.base.is_redis_after_fork() {
        "Redis "
    } else {
        ""
    };
    let line = release.release.line_name();
    let upgrade = format!("Upgrade to the latest {product}{line} patch");

    if fix.is_empty() {
        format!("{upgrade}.")
    } else {
        format!("{upgrade}, or later. {fix}")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_printed_version_selects_the_model_that_was_run() {
        let offered = |from: Base| later_releases(from.behaviour());
        for release in offered(Base::V6_2_7).chain(offered(Base::Redis7_4)) {
            assert_eq!(Behaviour::named(&version_option(release)), Some(release));
        }
    }

    #[test]
    fn the_nearest_upgrade_is_the_newest_patch_of_the_same_line() {
        let later = later_releases(Behaviour::named("9.1.2").unwrap());
        assert_eq!(later.map(version_option).collect_vec(), ["9.1", "9.2"]);
    }
}
