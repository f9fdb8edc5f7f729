//! No fixture holds a path of the machine that recorded it.
//!
//! The saved runs and checkpoints of `test` list each file that a program has opened, including its
//! interpreter's. The recorder removes those entries, and refuses fixtures with any other such path.

use std::fs;
use std::path::{Path, PathBuf};

use serde_json::Value;
use xxhash_rust::xxh3::xxh3_128;

use crate::archives;

/// The beginnings of the absolute paths that say nothing about a machine.
const PORTABLE_PATHS: [&str; 6] = [
    // Every machine has these.
    "/bin/sh",
    "/dev/null",
    "/usr/bin/env",
    // These are inside the containers of a manifest.
    "/scripts/",
    "/tmp/sentinel.conf",
    // `offered.json` names the elements of JUnit XML in this way.
    "/testsuites/",
];

/// Returns each path of a machine in the files below `directory`, after the name of its file.
pub fn find_in(directory: &Path) -> Vec<String> {
    let mut found = Vec::new();
    for file in files_below(directory) {
        let bytes = fs::read(&file).expect("a readable file");
        for path in machine_paths(&String::from_utf8_lossy(&bytes)) {
            found.push(format!("{}: {path}", file.display()));
        }
    }
    found
}

/// Removes the machine's files from the lists of opened files in the JSON below `directory`.
pub fn remove_opened_files(directory: &Path) {
    for file in files_below(directory) {
        if file.extension().is_some_and(|it| it == "json") {
            let text = fs::read_to_string(&file).expect("a text file");
            let cleaned = without_opened_files(&text);
            if cleaned != text {
                fs::write(&file, with_new_checksum(&cleaned)).expect("a writable file");
            }
        }
    }
}

fn machine_paths(text: &str) -> Vec<String> {
    // After one of these, a slash continues a path, or closes an element of HTML.
    let is_in_word = |it: char| it.is_alphanumeric() || "/._-~*<>)]}".contains(it);
    let text = text.replace("\\n", " ").replace("file://", " ");

    let mut paths = Vec::new();
    for word in text.split(|it| !is_in_word(it)) {
        let Some(rest) = word.strip_prefix('/') else {
            continue;
        };
        let begins_with_name = rest.starts_with(|it: char| it.is_alphabetic() || it == '.');
        let is_portable = PORTABLE_PATHS.iter().any(|it| word.starts_with(it));
        if begins_with_name && rest.contains('/') && !is_portable {
            paths.push(word.to_owned());
        }
    }
    paths
}

/// Removes each field whose name is a path of the machine. It edits the text, so that the other
/// fields keep the order and the spelling that the release gave them.
fn without_opened_files(json: &str) -> String {
    let mut kept = String::new();
    for line in json.split_inclusive('\n') {
        let field = line.trim_start().split_once("\": ");
        let names_machine_file = field
            .is_some_and(|(name, _)| name.starts_with("\"/") && !machine_paths(name).is_empty());

        if !names_machine_file {
            kept.push_str(line);
        } else if !line.ends_with(",\n") && kept.ends_with(",\n") {
            // The previous field is now the last of its object.
            kept.remove(kept.len() - 2);
        }
    }
    kept
}

/// Gives an edited checkpoint the checksum of its origin and content. Other files have none.
fn with_new_checksum(json: &str) -> String {
    let file: Value = serde_json::from_str(json).expect("JSON");
    let Some(old) = file["checksum"].as_str() else {
        return json.to_owned();
    };

    let compact = without_whitespace(json);
    let (_, content) = compact.split_once(r#","content":"#).expect("a content");
    let content = content.strip_suffix('}').expect("an object");
    let covered = format!("{}{content}", file["origin"]);
    json.replacen(old, &format!("{:032x}", xxh3_128(covered.as_bytes())), 1)
}

/// Undoes the indentation of a JSON text that has one value on each line.
fn without_whitespace(json: &str) -> String {
    let mut compact = String::new();
    for line in json.lines().map(str::trim) {
        match line.split_once("\": ") {
            Some((name, value)) if !name.ends_with('\\') => {
                compact.extend([name, "\":", value]);
            }
            _ => compact.push_str(line),
        }
    }
    compact
}

fn files_below(directory: &Path) -> Vec<PathBuf> {
    let mut files = Vec::new();
    for entry in fs::read_dir(directory).expect("a directory") {
        let path = entry.expect("an entry").path();
        if path.is_dir() {
            files.extend(files_below(&path));
        } else {
            files.push(path);
        }
    }
    files
}

#[test]
fn no_fixture_holds_a_path_of_its_machine() {
    for release in archives::names() {
        let directory = archives::unpack(&release);
        assert!(!files_below(directory.path()).is_empty());

        let found = find_in(directory.path());
        assert!(found.is_empty(), "{release}: {}", found.join("\n"));
    }
}

#[test]
fn an_absolute_path_is_found_in_any_text_but_a_url_or_a_relative_path_is_not() {
    for text in [
        r#"{"/home/me/app.py": 1}"#,
        "rebound run --server=/home/me/app.py",
        r#""first\n/home/me/app.py""#,
        "<a href='file:///home/me/app.py'>",
    ] {
        assert_eq!(machine_paths(text), ["/home/me/app.py"], "{text}");
    }
    for text in [
        "https://valkey.io/commands/failover",
        "../pinned/small.json",
        "${{ runner.temp }}/rebound/bin",
        "/usr/bin/env python3",
        "</td></tr>",
    ] {
        assert_eq!(machine_paths(text), [""; 0], "{text}");
    }
}

#[test]
fn only_the_files_of_the_machine_leave_a_list() {
    let list = |lines: &[&str]| format!("{{\n{}\n}}\n", lines.join(",\n"));
    let own = r#"  "app.py": 1"#;
    let foreign = r#"  "/opt/python/os.py": 2"#;

    assert_eq!(without_opened_files(&list(&[foreign, own])), list(&[own]));
    assert_eq!(without_opened_files(&list(&[own, foreign])), list(&[own]));
}
