//! Tests of the tables of releases.

use super::*;
use crate::valkey::VersionRuleAccessor;

#[test]
fn version_strings_map_to_releases() {
    for (version, release) in [
        ("Server v=7.2.7 sha=00000000:0 malloc=libc", Some("7.2.7")),
        ("Redis server v=7.2.7 sha=00000000:0", Some("redis-7.2")),
        ("7.2.3", Some("redis-7.2")),
        ("Redis server v=7.0.15 sha=00000000:0", Some("7.0")),
        ("8.0.0-rc1", Some("8.0.0-rc1")),
        ("Valkey server v=7.9.240 sha=00000000:1", Some("8.0.0-rc1")),
        ("Valkey server v=7.9.241 sha=00000000:1", Some("8.0.0")),
        ("8.0.0-rc2", Some("8.0.0")),
        ("8.0.1+dfsg1-1~bpo12+1", Some("8.0.1")),
        ("8.0.3", Some("8.0.3")),
        ("8.0", Some("8.0.14")),
        ("9.1", Some("9.1.5")),
        ("Valkey server v=9.1.2 sha=00000000:1", Some("9.1.2")),
        ("9.1.60", Some("9.1.5")),
        ("Valkey server v=255.255.255 sha=00000000:1", Some("9.2.2")),
        ("7.4.1", Some("redis-7.4")),
        ("8.2.1", Some("redis-8.0")),
        ("Redis server v=8.0.3 sha=00000000:0", Some("redis-8.0")),
        ("Redis server v=9.0.0 sha=00000000:0", None),
        ("6.2.6", Some("6.2.7")),
        ("6.2.8", Some("6.2")),
        ("6.2", Some("6.2")),
        ("redis-8.1", None),
        ("8.3.1", None),
        ("10.0.0", None),
        ("6.0.16", None),
        ("8", None),
        ("8.0.1.2", None),
        ("eight", None),
        ("", None),
    ] {
        let found = Behaviour::of_server(version).map(|found| found.name);
        assert_eq!(found, release, "{version}");
    }
}

#[test]
fn names_and_aliases_are_unique() {
    let names = KNOWN.all.iter();
    let mut names = names.flat_map(|known| known.aliases.iter().chain([&known.name]));
    assert!(names.all_unique());
}

#[test]
fn each_base_has_one_listed_release() {
    for base in Base::ALL {
        assert_eq!(base.behaviour().base, base);
        assert!(versions().contains(base.behaviour()), "{base:?}");
    }
}

#[test]
fn the_tables_name_only_known_patches() {
    let changes = RULE_CHANGES.iter().map(|change| change.releases);
    let defects = KNOWN_DEFECTS.iter();
    let lists = changes.chain(defects.flat_map(|defect| [defect.since, defect.fixed]));

    for name in lists.flat_map(str::split_whitespace) {
        let release = table_release(name);
        let known = Behaviour::of_release(release).unwrap_or_else(|| panic!("{name}"));
        assert!(known.release == release || !release.is_valkey(), "{name}");
    }
}

/// Otherwise the row is in the wrong place, or `bisect` cannot name its rule.
#[test]
fn a_patch_with_a_change_has_other_rules_than_the_one_before() {
    for (before, patch) in releases().tuple_windows() {
        if !patch.release.is_valkey() || !patch.release.is_in_line_of(before.release) {
            continue;
        }

        let mut expected = before.clone();
        for change in RULE_CHANGES {
            if change.first_releases().contains(&patch.release) {
                let unchanged = expected.clone();
                (change.apply)(&mut expected);
                assert_ne!(expected, unchanged, "{}: {change}", patch.name);
            }
        }

        let is_changed = expected != *before;
        let mut differences = VersionRuleAccessor::between(before, patch);
        assert_eq!(differences.next().is_some(), is_changed, "{}", patch.name);
    }
}
