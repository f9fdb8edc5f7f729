//! Runs the commands that the README and the manual show, and compares their output.
//!
//! Each page runs in its own empty folder, from top to bottom:
//!
//! - A block marked `file=NAME` is saved under that name.
//! - In a `console` block, a line that starts with `$ ` is a command, and the lines after it are
//!   its output. A line with only `…` stands for omitted lines.
//! - A command of the README must not print a warning, even in its omitted lines.
//! - Commands with `--server` run only if `REBOUND_SERVERS` is set.
//!
//! `REBOUND_BLESS=1` rewrites the output shown. Excerpts keep their position and length.

use std::path::Path;

use crate::program::Lab;

const GAP: &str = "…";

macro_rules! pages {
    ($($name:ident: $path:literal,)*) => {$(
        #[test]
        fn $name() {
            check_page($path);
        }
    )*};
}

pages! {
    readme: "README.md",
    tutorial: "docs/tutorial.md",
    check_a_history: "docs/how-to/check-a-history.md",
    compare_remedies: "docs/how-to/compare-remedies.md",
    investigate_a_finding: "docs/how-to/investigate-a-finding.md",
    rehearse_a_failover: "docs/how-to/rehearse-a-failover.md",
    search_for_bugs: "docs/how-to/search-for-bugs.md",
    write_a_scenario: "docs/how-to/write-a-scenario.md",
    unvoted_election: "docs/checks/unvoted-election.md",
}

fn check_page(page: &str) {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join(page);
    let shown = std::fs::read_to_string(&path).expect("a page");
    assert!(shown.contains("```console\n$ "), "{page} shows no command");
    let (actual, warnings) = run_page(&shown);
    assert!(
        page != "README.md" || warnings.is_empty(),
        "{page}: {warnings:#?}"
    );
    if std::env::var_os("REBOUND_BLESS").is_some() {
        std::fs::write(&path, actual).expect("a writable page");
        return;
    }
    for (index, (shown, actual)) in shown.lines().zip(actual.lines()).enumerate() {
        let line = index + 1;
        assert_eq!(shown, actual, "{page}:{line}; REBOUND_BLESS=1 rewrites it");
    }
}

/// Returns the page with the real output in its `console` blocks, and the warnings printed.
fn run_page(page: &str) -> (String, Vec<String>) {
    let lab = Lab::empty();
    let mut result = Vec::new();
    let mut warnings = Vec::new();
    let mut lines = page.lines();
    while let Some(line) = lines.next() {
        result.push(line.to_owned());
        let Some(info) = line.strip_prefix("```") else {
            continue;
        };
        let body: Vec<&str> = lines.by_ref().take_while(|line| *line != "```").collect();
        if let Some((_, file)) = info.split_once("file=") {
            lab.write(file, &(body.join("\n") + "\n"));
        }
        if info == "console" {
            for example in body.chunk_by(|_, next| !next.starts_with("$ ")) {
                result.push(example[0].to_owned());
                result.extend(run_example(&lab, example[0], &example[1..], &mut warnings));
            }
        } else {
            result.extend(body.into_iter().map(str::to_owned));
        }
        result.push("```".to_owned());
    }
    (result.join("\n") + "\n", warnings)
}

/// Runs a command, and returns the lines that the page should show for it.
fn run_example(lab: &Lab, line: &str, shown: &[&str], warnings: &mut Vec<String>) -> Vec<String> {
    let command = line.strip_prefix("$ ").expect("a command after ```console");
    if command.contains("--server") && std::env::var_os("REBOUND_SERVERS").is_none() {
        eprintln!("skipped, because REBOUND_SERVERS is not set: {command}");
        return shown.iter().map(|line| (*line).to_owned()).collect();
    }
    let ended = lab.shell(command);
    assert!(ended.code <= 1, "{command}: {}", ended.stderr);
    let printed = ended.stdout.lines().chain(ended.stderr.lines());
    warnings.extend(
        printed
            .filter(|line| line.contains("warning:"))
            .map(str::to_owned),
    );
    let output: Vec<&str> = ended.stdout.lines().map(str::trim_end).collect();
    let lines = excerpt(&output, shown);
    lines.into_iter().map(str::to_owned).collect()
}

/// Cuts `output` down to the shape of `shown`, which equals the result if it is accurate.
fn excerpt<'a>(output: &[&'a str], shown: &[&str]) -> Vec<&'a str> {
    let parts: Vec<&[&str]> = shown.split(|line| *line == GAP).collect();
    let [head, middle @ .., tail] = &parts[..] else {
        return output.to_vec();
    };
    let (head, rest) = output.split_at(head.len().min(output.len()));
    let (mut rest, tail) = rest.split_at(rest.len().saturating_sub(tail.len()));
    let mut result = head.to_vec();
    for part in middle {
        let first = part.first().expect("a line between two gaps");
        // The first word still locates an excerpt whose figures have changed.
        let word = first.split_whitespace().next();
        let start = (rest.iter().position(|line| line == first))
            .or_else(|| (rest.iter()).position(|line| line.split_whitespace().next() == word))
            .unwrap_or_else(|| panic!("no line like {first:?} in:\n{}", output.join("\n")));
        let end = rest.len().min(start + part.len());
        result.push(GAP);
        result.extend(&rest[start..end]);
        rest = &rest[end..];
    }
    result.push(GAP);
    result.extend(tail);
    result
}

#[test]
fn an_excerpt_equals_what_is_shown_only_if_that_is_accurate() {
    let output = ["a 1", "b 2", "c 3", "d 4", "e 5", "f 6"];
    let accurate = ["a 1", GAP, "c 3", "d 4", GAP, "f 6"];
    assert_eq!(excerpt(&output, &accurate), accurate);
    let stale = ["a 0", GAP, "c 0", "x", GAP, "y"];
    assert_eq!(excerpt(&output, &stale), accurate);
    assert_eq!(excerpt(&output, &["a 1"]), output);
}
