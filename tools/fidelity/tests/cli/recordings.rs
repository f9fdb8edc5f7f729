//! `fidelity recordings`, with the recordings of every release and with bad files.

use std::fs;
use std::os::unix::fs::symlink;
use std::process::Command;

use flate2::read::GzDecoder;
use serde_json::{Value, json};

use super::lab::Lab;
use crate::sampling::one_in;

/// A short recording that agrees with the model.
const GOOD: &[u8] = include_bytes!("../recordings/8.0.1/S6-idle-2.jsonl.gz");

/// A string that ends a line, moves the cursor and reverses the text direction.
const EVIL: &str = "x\u{1b}[31m\r\nforged\u{7}\u{9b}2J\u{202e}z";

#[test]
fn the_recording_of_every_release_opens_and_agrees() {
    let names = crate::archives::names();
    let releases: Vec<_> = names
        .iter()
        .map(|name| crate::archives::unpack(name))
        .collect();
    let count = releases.len();

    let mut arguments = vec!["recordings".to_owned()];
    for release in &releases {
        let recording = release.path().join("recording.jsonl");
        arguments.push(recording.display().to_string());
    }
    let arguments: Vec<&str> = arguments.iter().map(String::as_str).collect();
    let (code, report) = Lab::new().json(&arguments);
    assert_eq!((code, &report["agree"]), (0, &json!(count)), "{report:#}");
}

/// A bad recording in a folder is reported in its place, and the others are still compared.
#[test]
fn a_bad_recording_does_not_stop_the_comparison_of_a_folder() {
    let lab = Lab::new();
    let folder = lab.path("recordings");
    fs::create_dir(&folder).expect("a folder");
    fs::write(folder.join("good.jsonl.gz"), GOOD).expect("a recording");
    fs::write(folder.join("bad.jsonl"), "{\"ev\": \"metal\"}\n").expect("a file");
    let (code, report) = lab.json(&["recordings", "recordings"]);
    assert_eq!(
        (code, &report["agree"], &report["differ"]),
        (1, &json!(1), &json!(1))
    );
    let row = &report["runs"][0]["agreement"]["observations"][0];
    let why = row["outcome"]["not_compared"]["why"]
        .as_str()
        .expect("a reason");
    assert!(why.contains("bad.jsonl: line 1: found"), "{why}");
    // A bad recording that is named explicitly is an error.
    let ended = lab.run(&["recordings", "recordings/bad.jsonl"]);
    assert_eq!(ended.code, 2, "{}", ended.stderr);
}

#[test]
fn a_recording_opens_with_a_byte_order_mark() {
    let lab = Lab::new();
    let text = std::io::read_to_string(GzDecoder::new(GOOD)).expect("a recording");
    lab.write("marked.jsonl", &format!("\u{feff}{text}"));

    let ended = lab.run(&["recordings", "marked.jsonl"]);
    assert_eq!(ended.code, 0, "{}", ended.stderr);
}

#[test]
fn pipes_and_loops_of_links_in_a_folder_are_passed_over() {
    let lab = Lab::new();
    fs::create_dir(lab.path("folder")).expect("a folder");
    for link in ["folder/a", "folder/b"] {
        symlink(".", lab.path(link)).expect("a link");
    }
    let made = Command::new("mkfifo")
        .arg(lab.path("folder/a.jsonl"))
        .status();
    assert!(made.expect("mkfifo").success());

    let ended = lab.run(&["recordings", "folder"]);
    assert_eq!(ended.code, 2);
    assert!(
        ended.stderr.contains("has no recordings"),
        "{}",
        ended.stderr
    );
}

#[test]
fn no_file_name_reaches_the_terminal_unescaped() {
    let lab = Lab::new();
    lab.write(&format!("folder/{EVIL}.jsonl"), "not a recording");

    let ended = lab.run(&["recordings", "folder"]);
    assert_eq!(ended.code, 1, "{}", ended.stderr);
    assert_escaped(&ended.stdout);
}

#[test]
#[ignore = "large: checks a recording once for each changed string of every kind of line"]
fn no_string_of_a_recording_reaches_the_terminal_unescaped() {
    let lab = Lab::new();
    let text = std::io::read_to_string(GzDecoder::new(GOOD)).expect("a recording");
    let lines: Vec<&str> = text.lines().collect();

    let mut kinds = Vec::new();
    for (place, line) in lines.iter().enumerate() {
        let line: Value = serde_json::from_str(line).expect("JSON");
        let kind = (line["ev"].clone(), line["who"].clone());
        if kinds.contains(&kind) {
            continue;
        }
        kinds.push(kind);

        for pointer in one_in(7, string_pointers(&line)) {
            let mut changed = line.clone();
            *changed.pointer_mut(&pointer).expect("a string") = json!(EVIL);
            let changed = changed.to_string();
            let mut lines = lines.clone();
            lines[place] = &changed;
            lab.write("x.jsonl", &lines.join("\n"));

            let ended = lab.run(&["recordings", "x.jsonl"]);
            let names_file = ended.code == 2 && ended.stderr.contains("x.jsonl");
            assert!(ended.code < 2 || names_file, "{changed}: {}", ended.stderr);
            assert_escaped(&(ended.stdout + &ended.stderr));
        }
    }
    assert!(kinds.len() > 8, "{kinds:?}");
}

fn assert_escaped(output: &str) {
    let is_unseen = |char: char| (char.is_control() && char != '\n') || char == '\u{202e}';
    assert!(!output.contains(is_unseen), "{output:?}");
    assert!(
        !output.lines().any(|line| line.starts_with("forged")),
        "{output}"
    );
}

/// Returns the JSON pointer of each string in `value`.
fn string_pointers(value: &Value) -> Vec<String> {
    let children: Vec<(String, &Value)> = match value {
        Value::String(_) => return vec![String::new()],
        Value::Array(items) => (0..)
            .map(|index: usize| index.to_string())
            .zip(items)
            .collect(),
        Value::Object(fields) => fields.keys().cloned().zip(fields.values()).collect(),
        Value::Null | Value::Bool(_) | Value::Number(_) => Vec::new(),
    };

    let mut pointers = Vec::new();
    for (key, child) in children {
        pointers.extend(
            string_pointers(child)
                .iter()
                .map(|rest| format!("/{key}{rest}")),
        );
    }
    pointers
}
