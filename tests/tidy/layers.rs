//! Checks that the simulator's crates depend on no crate for real processes or jobs.

use toml::Value;

use crate::complaint::{Complaint, assert_none};
use crate::repository::{Package, packages, read};

const PAGE: &str = "ARCHITECTURE.md";
const SECTIONS: [&str; 3] = ["dependencies", "dev-dependencies", "build-dependencies"];

#[test]
fn the_simulator_depends_on_no_other_group() {
    let page = read(PAGE);
    let simulator = crates_under(&page, "The simulator");
    assert!(simulator.contains(&"rebound-sim"), "{simulator:?}");

    let mut packages = packages();
    packages.retain(|package| simulator.contains(&package.name.as_str()));
    assert_eq!(packages.len(), simulator.len(), "{simulator:?}");

    let complaints = packages
        .iter()
        .flat_map(|package| foreign_dependencies(package, &simulator));
    assert_none(complaints.collect());
}

#[test]
fn every_library_crate_is_in_one_group() {
    let page = read(PAGE);
    let groups = ["The simulator", "Real processes", "Jobs"];
    let listed = groups.map(|heading| crates_under(&page, heading)).concat();

    for package in packages() {
        if package.folder.starts_with("sim/") {
            let rows = listed.iter().filter(|name| **name == package.name);
            assert_eq!(rows.count(), 1, "{PAGE}: rows of {}", package.name);
        }
    }
}

/// Returns the second column of the table under a heading.
fn crates_under<'p>(page: &'p str, heading: &str) -> Vec<&'p str> {
    let (_, rest) = page.split_once(&format!("### {heading}\n")).expect(heading);
    let section = rest.lines().take_while(|line| !line.starts_with('#'));
    let rows = section.filter(|line| line.starts_with("| `"));
    rows.filter_map(|row| row.split('`').nth(3)).collect()
}

/// Finds the crates of the workspace outside `group` that `package` uses on any platform.
fn foreign_dependencies(package: &Package, group: &[&str]) -> Vec<Complaint> {
    let mut scopes = vec![&package.manifest];
    if let Some(Value::Table(platforms)) = package.manifest.get("target") {
        scopes.extend(platforms.values().filter_map(Value::as_table));
    }

    let mut complaints = Vec::new();
    for scope in scopes {
        let tables = SECTIONS
            .iter()
            .filter_map(|section| scope.get(*section)?.as_table());
        for name in tables.flat_map(|table| table.keys()) {
            if name.starts_with("rebound") && !group.contains(&name.as_str()) {
                complaints.push(Complaint::new(
                    package.path("Cargo.toml"),
                    1,
                    format!("a dependency on {name}"),
                    format!("only the simulator's crates, which {PAGE} lists"),
                ));
            }
        }
    }
    complaints
}

#[test]
fn a_foreign_dependency_is_found_in_every_section() {
    for section in [
        "dependencies",
        "dev-dependencies",
        "target.unix.dependencies",
    ] {
        let manifest = format!("[{section}]\nrebound-net = '1'\nrebound-host = '1'\nserde = '1'");
        let package = Package {
            name: "a".to_owned(),
            folder: "sim/a".to_owned(),
            manifest: manifest.parse().expect("a manifest"),
        };

        let found = foreign_dependencies(&package, &["rebound-net"]);
        assert_eq!(found.len(), 1, "{section}: {found:?}");
        assert_eq!(found[0].found, "a dependency on rebound-host");
    }
}
