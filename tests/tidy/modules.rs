//! Checks that each module has a descriptive name and header.

use std::collections::BTreeSet;

use crate::complaint::{Complaint, assert_none};
use crate::repository::{Source, sources};

/// Module names that do not describe their contents.
const NAMELESS: [&str; 8] = [
    "util", "utils", "helper", "helpers", "common", "misc", "shared", "stuff",
];

const QUESTION_WORDS: [&str; 8] = [
    "What", "Which", "Who", "How", "Where", "When", "Whether", "Why",
];

#[test]
fn modules_have_descriptive_headers() {
    assert_none(headers(&sources("rs")));
}

#[test]
fn modules_have_descriptive_names() {
    assert_none(names(&sources("rs")));
}

#[test]
fn every_integration_test_file_is_compiled() {
    assert_none(undeclared_tests(&sources("rs")));
}

/// Finds the modules beside a `tests/main.rs` that it does not declare. Such a package sets
/// `autotests = false`, so Cargo would skip their tests without a warning.
fn undeclared_tests(sources: &[Source]) -> Vec<Complaint> {
    let mut complaints = Vec::new();
    for main in sources
        .iter()
        .filter(|s| s.path.ends_with("/tests/main.rs"))
    {
        let folder = main.path.trim_end_matches("main.rs");
        let modules: BTreeSet<&str> = sources
            .iter()
            .filter_map(|source| source.path.strip_prefix(folder)?.split(['/', '.']).next())
            .filter(|module| *module != "main")
            .collect();
        for module in modules {
            let declaration = format!("mod {module};");
            if !main.text.lines().any(|line| line == declaration) {
                let found = format!("tests in `{module}` that are never compiled");
                complaints.push(Complaint::new(&main.path, 1, found, declaration));
            }
        }
    }
    complaints
}

fn headers(sources: &[Source]) -> Vec<Complaint> {
    let unclear = |source: &&Source| {
        let first = source.text.lines().next().unwrap_or_default();
        let word = first
            .strip_prefix("//! ")
            .and_then(|text| text.split(' ').next());
        word.is_none_or(|word| word.is_empty() || QUESTION_WORDS.contains(&word))
    };
    let complaint = |source: &Source| {
        let first = source.text.lines().next().unwrap_or_default();
        Complaint::new(
            &source.path,
            1,
            format!("`{first}`"),
            "`//!` and a description that does not begin with a question word",
        )
    };
    sources.iter().filter(unclear).map(complaint).collect()
}

fn names(sources: &[Source]) -> Vec<Complaint> {
    let nameless = |source: &&Source| {
        let path = source.path.strip_suffix(".rs").unwrap_or(&source.path);
        path.split('/').any(|part| NAMELESS.contains(&part))
    };
    let complaint = |source: &Source| {
        Complaint::new(
            &source.path,
            1,
            "a module whose name says nothing",
            "a name that says what is in it",
        )
    };
    sources.iter().filter(nameless).map(complaint).collect()
}

#[test]
fn a_module_without_a_purpose_is_seen() {
    for text in [
        "",
        "use a;\n//! Late.",
        "//!",
        "// No doc comment.",
        "//! What is kept.",
    ] {
        let found = headers(&[Source::sample("a.rs", text)]);
        assert_eq!(found.len(), 1, "{text:?}");
    }
    assert!(headers(&[Source::sample("a.rs", "//! Time.\n")]).is_empty());
}

#[test]
fn a_module_without_a_name_is_seen() {
    for path in [
        "src/utils.rs",
        "tests/common/mod.rs",
        "sim/a/src/helpers.rs",
    ] {
        assert_eq!(names(&[Source::sample(path, "")]).len(), 1, "{path}");
    }
    assert!(names(&[Source::sample("src/utility_function.rs", "")]).is_empty());
}

#[test]
fn an_undeclared_test_file_is_reported() {
    let sources = [
        Source::sample("sim/a/tests/main.rs", "mod declared;\n"),
        Source::sample("sim/a/tests/declared/mod.rs", ""),
        Source::sample("sim/a/tests/forgotten.rs", ""),
    ];
    let complaints = undeclared_tests(&sources);
    assert_eq!(complaints.len(), 1, "{complaints:?}");
    assert_eq!(complaints[0].expected, "mod forgotten;");
}
