//! Checks that the README's commands, `cargo run` and `cargo test --workspace` share one build.
//!
//! If the tests enable one more feature of a crate, Cargo compiles that crate again, and with it
//! every crate that depends on it.

use std::collections::{BTreeMap, BTreeSet};
use std::process::Command;

use itertools::Itertools;

use crate::complaint::{Complaint, assert_none};
use crate::repository::root;

#[test]
#[cfg_attr(
    not(target_os = "linux"),
    ignore = "Cargo.toml lists the features for Linux"
)]
fn the_tests_enable_no_further_feature_of_the_programs_dependencies() {
    // The tests of the core enable no more features than all tests do, so they share the build too.
    for package in ["rebound-cli", "rebound"] {
        // Macros and build scripts have their own copy of a crate. The second comparison leaves those
        // copies out, because their features could hide one that the program's copy lacks.
        for edges in ["normal,build", "normal,no-proc-macro"] {
            let program = cargo_tree(&["--package", package, "--edges", edges]);
            let tests = cargo_tree(&["--workspace", "--edges", &format!("{edges},dev")]);

            assert!(features(&program).len() > 50, "{program}");
            assert_none(missing_features(&program, &tests));
        }
    }
}

/// Returns a line `PACKAGE|FEATURES|` for each use of a package.
fn cargo_tree(arguments: &[&str]) -> String {
    let output = Command::new(env!("CARGO"))
        .current_dir(root())
        .args(["tree", "--offline", "--locked"])
        .args(["--prefix", "none", "--format", "{p}|{f}|"])
        .args(arguments)
        .output()
        .expect("Cargo runs");

    assert!(output.status.success(), "{output:?}");
    String::from_utf8(output.stdout).expect("UTF-8")
}

/// Returns the features of each copy of each package in the output of [`cargo_tree`].
fn features(tree: &str) -> BTreeMap<&str, BTreeSet<&str>> {
    let mut packages: BTreeMap<_, BTreeSet<_>> = BTreeMap::new();
    for line in tree.lines() {
        if let Some((package, features)) = line.split('|').next_tuple() {
            packages.entry(package).or_default().insert(features);
        }
    }
    packages
}

/// Finds the packages of the program that the tests do not build with the same features.
fn missing_features(program: &str, tests: &str) -> Vec<Complaint> {
    let tested = features(tests);
    let mut complaints = Vec::new();

    for (package, copies) in features(program) {
        let wanted = &tested[package];
        for enabled in copies.difference(wanted) {
            let found = format!("{package} with the features [{enabled}]");
            let expected = format!("those of the tests, [{}]", wanted.iter().join("] or ["));
            complaints.push(Complaint::new("Cargo.toml", 1, found, expected));
        }
    }
    complaints
}

#[test]
fn a_feature_that_only_the_tests_enable_is_named() {
    let program = "a v1|std|\nb v1||\na v1|std| (*)";
    let tests = "a v1|serde,std|\n\nb v1||\nb v2|std|\nc v1|std|";

    let found = missing_features(program, tests);
    assert_eq!(found.len(), 1, "{found:?}");
    assert_eq!(found[0].found, "a v1 with the features [std]");
    assert_eq!(found[0].expected, "those of the tests, [serde,std]");
}
