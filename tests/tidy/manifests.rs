//! Checks that every package inherits the workspace's lints, explains its dependencies and runs its
//! debug assertions.

use crate::complaint::{Complaint, assert_none};
use crate::repository::{Package, packages, read, sources};

#[test]
fn packages_keep_the_workspaces_lints() {
    let packages = packages();
    // The preloaded library needs `unsafe`, which the workspace forbids.
    let others = packages
        .iter()
        .filter(|package| package.name != "rebound-preload");
    assert_none(others.filter_map(lints).collect());
}

#[test]
fn dependencies_have_reasons() {
    let manifest = |package: &Package| read(&package.path("Cargo.toml"));
    let manifests: String = packages().iter().map(manifest).collect();
    let complaints = packages()
        .iter()
        .flat_map(|package| dependencies(package, &manifests))
        .collect();
    assert_none(complaints);
}

#[test]
fn no_debug_assertion_is_turned_off() {
    let (packages, sources) = (packages(), sources("rs"));
    let profile = &packages[0].manifest["profile"]["dev"];
    let is_off = |package: &&Package| {
        let own = profile["package"].get(&package.name);
        let setting = own
            .and_then(|settings| settings.get("debug-assertions"))
            .or(profile.get("debug-assertions"));
        setting.and_then(toml::Value::as_bool) == Some(false)
    };
    let mut complaints = Vec::new();
    for package in packages.iter().filter(is_off) {
        let folder = package.source_folder();
        for source in sources.iter().filter(|it| it.path.starts_with(&folder)) {
            if let Some(index) = source
                .text
                .lines()
                .position(|it| it.contains("debug_assert"))
            {
                let fix = format!("debug assertions for {} in the dev profile", package.name);
                complaints.push(Complaint::new(
                    &source.path,
                    index + 1,
                    "a debug assertion that never runs",
                    fix,
                ));
            }
        }
    }
    assert_none(complaints);
}

fn lints(package: &Package) -> Option<Complaint> {
    let lints = package.manifest.get("lints");
    let inherited = lints.and_then(|lints| lints.get("workspace")?.as_bool());
    let complaint = || {
        Complaint::new(
            package.path("Cargo.toml"),
            1,
            "lints of its own",
            "[lints] workspace = true",
        )
    };
    (inherited != Some(true)).then(complaint)
}

/// Finds dependencies that have no comment above them anywhere in `manifests`. Packages of this
/// workspace need none.
fn dependencies(package: &Package, manifests: &str) -> Vec<Complaint> {
    let lines: Vec<&str> = manifests.lines().collect();
    let mut complaints = Vec::new();
    for section in ["dependencies", "dev-dependencies", "build-dependencies"] {
        let Some(named) = package
            .manifest
            .get(section)
            .and_then(|named| named.as_table())
        else {
            continue;
        };
        for (name, source) in named {
            let entry = format!("{name} = ");
            let given = (lines.windows(2))
                .any(|pair| pair[0].starts_with("# ") && pair[1].starts_with(&entry));
            let is_ours = source.get("path").is_some() || name.starts_with("rebound-");
            if !is_ours && !given {
                complaints.push(Complaint::new(
                    package.path("Cargo.toml"),
                    1,
                    format!("`{name}` among the {section}"),
                    "a comment above it with the reason",
                ));
            }
        }
    }
    complaints
}

mod tests {
    use super::*;

    fn package(manifest: &str) -> Package {
        Package {
            name: "a".to_owned(),
            folder: "sim/a".to_owned(),
            manifest: manifest.parse().expect("a manifest"),
        }
    }

    #[test]
    fn lints_of_its_own_are_seen() {
        for manifest in [
            "",
            "[lints]\nworkspace = false",
            "[lints.rust]\nx = \"warn\"",
        ] {
            let complaint = lints(&package(manifest)).expect("a complaint");
            assert_eq!(complaint.file, "sim/a/Cargo.toml", "{manifest}");
        }
        assert_eq!(lints(&package("[lints]\nworkspace = true")), None);
    }

    #[test]
    fn a_dependency_without_a_reason_is_seen() {
        let package = package(
            "[dependencies]\nours = { path = \"../ours\" }\nserde = \"1\"\n\
             [dev-dependencies]\nrand = \"1\"",
        );
        let found = dependencies(&package, "# Unlike rand.\nserde = \"1\"\nrand = \"1\"");
        assert_eq!(found.len(), 1, "{found:?}");
        assert_eq!(found[0].found, "`rand` among the dev-dependencies");
    }
}
