//! The upgrade steps of `CHANGELOG.md`, which announce the breaks since the newest release.

use pulldown_cmark::{Event, Parser};

/// A difference that can stop a program that was written for the newest release.
#[derive(Debug)]
pub struct Break {
    pub what: String,
    /// An upgrade step announces the break if it has one of these names in backticks.
    pub names: Vec<String>,
}

impl Break {
    pub fn of(name: &str, what: String) -> Break {
        let names = vec![name.to_owned()];
        Break { what, names }
    }
}

/// The code spans of the upgrade steps that are newer than a release.
pub struct UpgradeSteps(Vec<String>);

impl UpgradeSteps {
    /// Reads "When you upgrade" in the newest section of `changelog`. If that section is the one of
    /// `release`, its steps lead to the release, and announce nothing since.
    pub fn since(release: &str, changelog: &str) -> UpgradeSteps {
        let newest = changelog.split("\n## ").nth(1).expect("a section");
        let (heading, body) = newest.split_once('\n').expect("a heading");
        if heading.contains(release) {
            return UpgradeSteps(Vec::new());
        }

        let mut parts = body.split("\n### ");
        let steps = parts.find_map(|part| part.strip_prefix("When you upgrade"));
        let mut spans = Vec::new();
        for event in Parser::new(steps.unwrap_or_default()) {
            if let Event::Code(span) = event {
                spans.push(span.into_string());
            }
        }
        UpgradeSteps(spans)
    }

    pub fn announce(&self, found: &Break) -> bool {
        let is_named = |name: &String| self.0.iter().any(|span| has_word(span, name));
        found.names.iter().any(is_named)
    }
}

/// Returns whether `name` occurs in `span`, and not just as a part of a longer name.
fn has_word(span: &str, name: &str) -> bool {
    let is_in_name = |char: char| char.is_alphanumeric() || char == '-' || char == '_';
    span.match_indices(name).any(|(start, _)| {
        let (before, after) = (&span[..start], &span[start + name.len()..]);
        !before.ends_with(is_in_name) && !after.starts_with(is_in_name)
    })
}

#[test]
fn only_a_whole_name_in_backticks_in_the_newest_steps_announces_a_break() {
    let changelog = "# Changelog\n\n## Unreleased\n\n`--intro`\n\n### When you upgrade\n\n\
        - `run --record-all` and `harm.worst` are gone, and so is --plain.\n\n\
        ### Additions\n\n- `--added`\n\n## `abc` (2027)\n\n### When you upgrade\n\n- `--earlier`\n";
    let steps = UpgradeSteps::since("abc", changelog);
    let announces = |name| steps.announce(&Break::of(name, String::new()));

    for name in ["--record-all", "worst"] {
        assert!(announces(name), "{name}");
    }
    for name in [
        "--record",
        "all",
        "--plain",
        "--intro",
        "--added",
        "--earlier",
    ] {
        assert!(!announces(name), "{name}");
    }
}

#[test]
fn the_steps_of_the_release_itself_announce_nothing() {
    let changelog = "# Changelog\n\n## `abc` (2027)\n\n### When you upgrade\n\n- `--gone`\n";
    let gone = Break::of("--gone", String::new());

    assert!(!UpgradeSteps::since("abc", changelog).announce(&gone));
    assert!(UpgradeSteps::since("older", changelog).announce(&gone));
}
