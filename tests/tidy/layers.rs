//! Checks that the folders of crates depend on each other in one direction, and that Cargo's features
//! select only whole crates.

use std::collections::BTreeSet;

use toml::Value;

use crate::complaint::{Complaint, assert_none};
use crate::repository::{Package, packages, read, sources};

const PAGE: &str = "ARCHITECTURE.md";
const SECTIONS: [&str; 3] = ["dependencies", "dev-dependencies", "build-dependencies"];

/// The folders of the core, each of which may use the earlier ones.
const CORE: [&str; 3] = ["sim/core", "sim/jobs", "src/core"];

#[test]
fn the_folders_depend_on_each_other_in_one_direction() {
    let packages = packages();
    let mut libraries = packages.clone();
    libraries.retain(is_library);
    assert!(libraries.len() > 20, "{libraries:?}");

    let complaints = libraries
        .iter()
        .flat_map(|package| foreign_dependencies(package, &packages));
    assert_none(complaints.collect());
}

#[test]
fn every_library_crate_is_in_one_group() {
    let page = read(PAGE);
    for package in packages().into_iter().filter(is_library) {
        let row = format!("| `{}` | `{}` |", package.folder, package.name);
        assert_eq!(page.matches(&row).count(), 1, "{PAGE}: {row}");
    }
}

#[test]
fn the_readmes_test_command_names_exactly_the_crates_of_the_core() {
    let config: toml::Table = read(".cargo/config.toml").parse().expect("TOML");
    let arguments = config["alias"]["test-core"].as_array().expect("a list");
    let named: BTreeSet<&str> = (arguments.iter())
        .filter_map(|argument| argument.as_str()?.strip_prefix("--package="))
        .collect();

    let packages = packages();
    let of_core: BTreeSet<&str> = (packages.iter())
        .filter(|package| CORE.contains(&group_of(package).as_str()))
        .map(|package| package.name.as_str())
        .collect();
    assert_eq!(named, of_core);
}

#[test]
fn only_the_binary_asks_for_features() {
    let mut files = sources("rs");
    files.retain(|file| file.path.starts_with("src/") || file.path.starts_with("sim/"));
    files.retain(|file| file.text.contains("(feature = "));

    let paths: Vec<&str> = files.iter().map(|file| file.path.as_str()).collect();
    assert_eq!(paths, ["src/main.rs"]);
}

/// The binary and the maintainers' programs may use any crate.
fn is_library(package: &Package) -> bool {
    package.folder.starts_with("sim/") || package.folder.starts_with("src/")
}

/// Returns the folder of a crate's group, such as `sim/real`.
fn group_of(package: &Package) -> String {
    let parts: Vec<&str> = package.folder.split('/').take(2).collect();
    parts.join("/")
}

/// Returns the groups that a crate of `group` may use.
fn usable_groups(group: &str) -> Vec<String> {
    let core = CORE.map(str::to_owned);
    if let Some(index) = CORE.iter().position(|own| *own == group) {
        return core[..=index].to_vec();
    }

    match group.strip_prefix("src/") {
        Some(part) => [&core[..], &[format!("sim/{part}")]].concat(),
        None => [&core[..2], &[group.to_owned()]].concat(),
    }
}

/// Finds the crates of the `workspace` that `package` must not use, on any platform.
fn foreign_dependencies(package: &Package, workspace: &[Package]) -> Vec<Complaint> {
    let mut scopes = vec![&package.manifest];
    if let Some(Value::Table(platforms)) = package.manifest.get("target") {
        scopes.extend(platforms.values().filter_map(Value::as_table));
    }
    let usable = usable_groups(&group_of(package));

    let mut complaints = Vec::new();
    for scope in scopes {
        let tables = SECTIONS
            .iter()
            .filter_map(|section| scope.get(*section)?.as_table());
        for name in tables.flat_map(|table| table.keys()) {
            let used = workspace.iter().find(|other| other.name == *name);
            if used.is_some_and(|used| !usable.contains(&group_of(used))) {
                complaints.push(Complaint::new(
                    package.path("Cargo.toml"),
                    1,
                    format!("a dependency on {name}"),
                    format!("only crates in {}", usable.join(", ")),
                ));
            }
        }
    }
    complaints
}

fn refusals(folder: &str, section: &str, used: &str) -> usize {
    let manifest = format!("[{section}]\nrebound-net = '1'\n{used} = '1'\nserde = '1'");
    let package = Package {
        name: "a".to_owned(),
        folder: folder.to_owned(),
        manifest: manifest.parse().expect("a manifest"),
    };
    foreign_dependencies(&package, &packages()).len()
}

#[test]
fn a_foreign_dependency_is_found_in_every_section() {
    for section in [
        "dependencies",
        "dev-dependencies",
        "target.unix.dependencies",
    ] {
        assert_eq!(
            refusals("sim/core/a", section, "rebound-host"),
            1,
            "{section}"
        );
    }
}

#[test]
fn the_core_uses_no_part_and_a_part_no_other() {
    for (folder, used, is_refused) in [
        ("sim/core/a", "rebound-pool", true),
        ("sim/jobs/a", "rebound-import", true),
        ("src/core", "rebound-host", true),
        ("src/core", "rebound-batch", false),
        ("sim/deployments/a", "rebound-host", true),
        ("sim/real/a", "rebound-cli", true),
        ("sim/real/a", "rebound-trial", false),
        ("src/real", "rebound-cli-deployments", true),
        ("src/real", "rebound-host", false),
    ] {
        let found = refusals(folder, "dependencies", used);
        assert_eq!(found, usize::from(is_refused), "{folder} uses {used}");
    }
}
