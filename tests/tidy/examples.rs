//! Checks that every example of a marked test fails on its client. Users copy the examples, and
//! without that setting a stuck client passes.

use ignore::WalkBuilder;

use crate::complaint::{Complaint, assert_none};
use crate::repository::{Source, manual, root};

/// Returns the setting that a line lacks, if it shows a command, a marker or an annotation.
fn missing_setting(line: &str) -> Option<&'static str> {
    let code = line.trim_start();
    let is_command = line.contains("rebound test") && line.contains("--on-request");
    let has_program = line.contains(" -- ") || line.contains(" --'");

    let setting = if is_command && has_program {
        "--fail-on client"
    } else if code.starts_with('@') && code.contains("pytest.mark.rebound") {
        r#"fail_on="client""#
    } else if code.starts_with("@ReboundTest") {
        r#"failOn = "client""#
    } else {
        return None;
    };
    (!line.contains(setting)).then_some(setting)
}

fn complaints(source: &Source) -> Vec<Complaint> {
    let complain = |(number, line): (usize, &str)| {
        let setting = missing_setting(line)?;
        Some(Complaint::new(&source.path, number, line.trim(), setting))
    };
    (1..)
        .zip(source.text.lines())
        .filter_map(complain)
        .collect()
}

/// Returns the text files of the examples, the help texts and the adapters.
fn example_sources() -> Vec<Source> {
    let folders = ["docs/examples", "src", "python/rebound_valkey", "java/src"];
    let mut sources = Vec::new();
    for folder in folders {
        for entry in WalkBuilder::new(root().join(folder)).build() {
            let path = entry.expect("can be read").into_path();
            if let Ok(text) = std::fs::read_to_string(&path) {
                let relative = path.strip_prefix(root()).expect("below the root");
                sources.push(Source::sample(&relative.to_string_lossy(), &text));
            }
        }
    }
    sources
}

#[test]
fn every_example_of_a_marked_test_fails_on_its_client() {
    let sources = manual().into_iter().chain(example_sources());
    assert_none(sources.flat_map(|source| complaints(&source)).collect());
}

#[test]
fn an_example_without_the_setting_is_found() {
    let text = "go test -exec 'rebound test --on-request --' ./...\n\
                rebound test --on-request -- node --test\n\
                @pytest.mark.rebound\n\
                @ReboundTest(mode = SENTINEL)\n\
                @ReboundTest(failOn = \"client\")\n\
                `rebound test --on-request` has a report.";
    let found = complaints(&Source::sample("a.md", text));
    let lines: Vec<usize> = found.iter().map(|complaint| complaint.line).collect();
    assert_eq!(lines, [1, 2, 3, 4]);
}
