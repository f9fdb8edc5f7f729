//! The releases to which advice can upgrade, and their names.

use rebound_sim::valkey::{Base, Behaviour};

/// Returns the modelled releases after `current`, the nearest first. Nobody should upgrade to a
/// release candidate or to the early patches of 8.1. The model of 9.2 was read from source that
/// precedes its release, and was never compared with a server, so it cannot vouch for an upgrade.
/// The model of 8.0.1 stays, since `--version 8.0` selects it.
pub(crate) fn later_releases(current: Base) -> impl Iterator<Item = &'static Behaviour> {
    use Base::{V8_0_0Rc1, V8_1_1, V9_2};
    current
        .lineage()
        .filter(move |version| *version > current)
        .filter(|version| !matches!(version, V8_0_0Rc1 | V8_1_1 | V9_2))
        .filter_map(|version| Behaviour::named(version.name()))
}

/// Returns the major and minor number of a version. Advice names no patch, because the model's are
/// old and lack later fixes of security defects.
fn series(version: Base) -> &'static str {
    use Base::*;
    match version {
        V6_2_7 | V6_2 => "6.2",
        V7_0 => "7.0",
        V7_2_7 => "7.2",
        V8_0_0Rc1 | V8_0_1 | V8_0_9 => "8.0",
        V8_1_1 | V8_1 => "8.1",
        V9_0 => "9.0",
        V9_1 => "9.1",
        V9_2 => "9.2",
        Redis7_4 => "7.4",
        Redis8_0 => "8.0",
        Redis8_6 => "8.6",
        Redis8_8 => "8.8",
    }
}

/// Returns the value of `--version` for a release: its series, unless that selects another model.
pub(crate) fn version_option(release: Base) -> &'static str {
    let selected = Behaviour::named(series(release)).map(|version| version.base);
    if selected == Some(release) && !release.is_redis_after_fork() {
        series(release)
    } else {
        release.name()
    }
}

/// Returns the name of an upgrade in a table.
pub(crate) fn upgrade_label(release: Base) -> String {
    if release == Base::V8_0_9 {
        format!("upgrade to the latest {}", series(release))
    } else {
        format!("upgrade to {}", version_option(release))
    }
}

/// Returns the sentences that advise an upgrade from `current`. `fix` names the first release with the
/// fix, and is empty if only a run shows that `release` helps.
pub(crate) fn describe_upgrade(current: Base, release: Base, fix: &str) -> String {
    let leaves_redis = current < Base::V8_0_0Rc1 && release >= Base::V8_0_0Rc1;
    let product = if leaves_redis {
        "Valkey "
    } else if release.is_redis_after_fork() {
        "Redis "
    } else {
        ""
    };
    let upgrade = format!("Upgrade to the latest {product}{} patch", series(release));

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
        for release in Base::ALL {
            let selected = Behaviour::named(version_option(release)).unwrap();
            assert_eq!(selected.base, release);
        }
    }
}
