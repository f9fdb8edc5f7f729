//! Recognition of what an existing file holds.
//!
//! A scenario with a syntax error is as valuable as a valid one, so these rules look for telling
//! keys instead of parsing. The file's name counts only if its text decides nothing.

use std::ffi::OsStr;
use std::fs::File;
use std::io::{self, BufRead, BufReader, Read};
use std::path::Path;

use rebound_batch::check::regression_file;
use rebound_batch::files;
use rebound_sim::scenario::to_yaml;
use rebound_stored::decode;
use rebound_trial::fitness::KnownSetting;

use crate::hook::{Hook, PartName};
use crate::library::BuiltInScenario;

/// Returns whether a text is an input of the importers.
pub static IS_DEPLOYMENT_FILE: Hook<fn(&str) -> bool> = Hook::new(PartName::Deployments);

/// The length of the part of a file that is examined whole.
const MAX_BYTES: u64 = 1 << 20;

/// The length of the part of each later line that is examined.
const MAX_LINE_BYTES: u64 = 80;

/// The keys that tell Rebound's own files apart. A long description, schedule or list of results can
/// push them beyond [`MAX_BYTES`].
const OWN_KEYS: [&str; 6] = [
    "schema",
    "source",
    "choices",
    "reproduces",
    "tool",
    "driver",
];

const SCENARIO_KEYS: [&str; 4] = ["nodes", "clients", "timeline", "expect"];

/// Keys of Kubernetes manifests, Compose files and ElastiCache parameter groups.
const MANIFEST_KEYS: [&str; 3] = ["apiVersion", "services", "Parameters"];

/// Extensions, or whole names, that none of Rebound's reports has.
const CONFIGURATION_NAMES: &[&str] = &[
    "acl",
    "cfg",
    "cnf",
    "conf",
    "dockerfile",
    "env",
    "ini",
    "j2",
    "jsonc",
    "properties",
    "tf",
    "toml",
    "tpl",
    "yaml",
    "yml",
];
const PROGRAM_NAMES: &[&str] = &[
    "bash", "c", "cc", "cjs", "cpp", "cs", "diff", "ex", "exs", "go", "h", "jar", "java", "js",
    "kt", "lua", "makefile", "mjs", "patch", "php", "pl", "py", "rb", "rs", "scala", "sh", "tcl",
    "ts",
];

/// The content of a file. It displays as the end of the sentence "The file is …".
#[derive(Copy, Clone, Debug, PartialEq, Eq, strum::Display)]
pub enum FileContent {
    /// A missing or empty file, a device or a pipe.
    #[strum(to_string = "empty")]
    Nothing,
    #[strum(to_string = "a report")]
    Report,
    #[strum(to_string = "a JSON result")]
    JsonResult,
    #[strum(to_string = "a history")]
    History,
    #[strum(to_string = "a checkpoint")]
    Checkpoint,
    #[strum(to_string = "a recording")]
    Recording,
    #[strum(to_string = "the saved state of a deployment")]
    SavedReplies,
    #[strum(to_string = "a completion script")]
    CompletionScript,
    /// A scenario that Rebound has saved to repeat one run.
    #[strum(to_string = "a scenario")]
    Reproducer,
    /// An unedited copy of a built-in scenario.
    #[strum(to_string = "a scenario")]
    BuiltInScenario,
    #[strum(to_string = "a scenario")]
    Scenario,
    #[strum(to_string = "a regression file")]
    Regressions,
    /// A file that `init` reads.
    #[strum(to_string = "a configuration file")]
    Deployment,
    #[strum(to_string = "a configuration file")]
    Configuration,
    #[strum(to_string = "a program or its source")]
    Program,
    #[strum(to_string = "a file that cannot be read")]
    Unreadable,
    /// Anything else, which includes Rebound's plain text.
    #[strum(to_string = "a file of another kind")]
    Unknown,
}

impl FileContent {
    /// Returns whether this is an input of `init`.
    pub fn describes_deployment(self) -> bool {
        matches!(self, FileContent::Deployment | FileContent::SavedReplies)
    }
}

/// Returns what `path` holds, following links. A pipe or a device is not opened.
pub fn recognise(path: &Path) -> FileContent {
    if !path.is_file() {
        return FileContent::Nothing;
    }
    let Ok(text) = read_telling_text(path) else {
        return FileContent::Unreadable;
    };

    let target = path.canonicalize().unwrap_or_else(|_| path.to_owned());
    by_text(text.trim())
        .or_else(|| by_name(&target))
        .or_else(|| by_name(path))
        .unwrap_or(FileContent::Unknown)
}

/// Returns the content that a write to `path` would replace.
pub fn content_at_risk(path: &Path) -> FileContent {
    if files::is_written_in_place(path) {
        FileContent::Nothing
    } else {
        recognise(path)
    }
}

/// Like [`recognise`], for a text without a file name.
pub fn recognise_text(text: &str) -> FileContent {
    by_text(text.trim()).unwrap_or(FileContent::Unknown)
}

/// Returns the first `length` bytes of a file as text, which is empty if the file is unreadable.
pub fn read_head(path: &Path, length: u64) -> String {
    let mut bytes = Vec::new();
    let read = File::open(path).and_then(|file| file.take(length).read_to_end(&mut bytes));
    read.map_or(String::new(), |_| decode(&bytes).unchecked().into())
}

/// Returns the start of a file, and then the later lines that begin with a telling key.
fn read_telling_text(path: &Path) -> io::Result<String> {
    let mut file = BufReader::new(File::open(path)?);
    let mut bytes = Vec::new();
    (&mut file).take(MAX_BYTES).read_to_end(&mut bytes)?;

    // Rebound writes no zero byte, and a file such as a snapshot can be too large to read through.
    if bytes.contains(&0) {
        return Ok(decode(&bytes).unchecked().into_owned());
    }

    // The cut must not split a key.
    let mut rest_of_line = (&mut file).take(MAX_LINE_BYTES);
    rest_of_line.read_until(b'\n', &mut bytes)?;
    let mut text = decode(&bytes).unchecked().into_owned();

    let limit = text.len() + MAX_BYTES as usize;
    while text.len() < limit {
        if !bytes.ends_with(b"\n") {
            file.skip_until(b'\n')?;
        }
        bytes.clear();
        let mut start_of_line = (&mut file).take(MAX_LINE_BYTES);
        if start_of_line.read_until(b'\n', &mut bytes)? == 0 {
            break;
        }

        let line = decode(&bytes).unchecked();
        if begins_with_telling_key(&line) {
            text.extend(["\n", line.trim_end()]);
        }
    }
    Ok(text)
}

fn begins_with_telling_key(line: &str) -> bool {
    line.split_once(':').is_some_and(|(key, _)| {
        let key = key.trim().trim_matches('"');
        OWN_KEYS.contains(&key) || SCENARIO_KEYS.contains(&key) || MANIFEST_KEYS.contains(&key)
    })
}

fn by_text(text: &str) -> Option<FileContent> {
    let starts_with_any = |starts: &[&str]| starts.iter().any(|start| text.starts_with(start));
    let is_junit = text.starts_with("<?xml") && text.contains("<testsuites");

    if text.is_empty() {
        Some(FileContent::Nothing)
    } else if is_junit || starts_with_any(&["<!doctype html>", "<svg", "## rebound "]) {
        Some(FileContent::Report)
    } else if starts_with_any(&["{:", "[{:"]) {
        Some(FileContent::History)
    } else if text.starts_with("_rebound()") {
        Some(FileContent::CompletionScript)
    } else if starts_with_any(&["#!", "\x7fELF"]) {
        Some(FileContent::Program)
    } else if is_built_in(text) {
        Some(FileContent::BuiltInScenario)
    } else {
        by_syntax(text)
    }
}

fn is_built_in(text: &str) -> bool {
    let yaml_name = text.lines().find_map(|line| line.strip_prefix("name: "));
    if let Some(known) = yaml_name.and_then(BuiltInScenario::find) {
        return to_yaml(known.json).is_some_and(|yaml| yaml.trim() == text);
    }

    BuiltInScenario::texts()
        .iter()
        .any(|(_, known)| known.trim() == text)
}

/// Chooses the rules by the first line that is not a comment.
fn by_syntax(text: &str) -> Option<FileContent> {
    let mut lines = text.lines().map(str::trim);
    let first_line = lines.find(|line| !line.is_empty() && !line.starts_with(['#', '/', '*']))?;
    let first_word = first_line.split_whitespace().next()?;

    if first_word.starts_with(['{', '[', '"']) {
        by_json_keys(text)
    } else if first_word.ends_with(':') || first_word == "---" {
        by_keys(|key| {
            text.lines()
                .any(|line| line.starts_with(&format!("{key}:")))
        })
    } else if first_line.contains("> INFO") {
        Some(FileContent::SavedReplies)
    } else {
        // A report begins with its scenario's name, which can also be that of a setting, such as
        // `sentinel`. A directive has no such punctuation.
        let is_prose = first_line.contains(", ") || first_line.contains(": ");
        (!is_prose && is_deployment_file(text, first_line)).then_some(FileContent::Deployment)
    }
}

fn is_deployment_file(text: &str, first_line: &str) -> bool {
    if let Some(is_imported) = IS_DEPLOYMENT_FILE.get() {
        return is_imported(text);
    }

    // Without the importers, whatever resembles a setting, a field of `INFO` or a node is protected.
    let line = first_line.trim();
    let has_name =
        line.starts_with(|char: char| char.is_ascii_lowercase() || char.is_ascii_digit());
    let has_value = line.contains([' ', '\t', ':']);
    // A raw reply of `CONFIG GET` has each value on the next line.
    has_name && (has_value || KnownSetting::find(line).is_some())
}

fn by_json_keys(text: &str) -> Option<FileContent> {
    // Without quotes and spaces, JSON and the flow style of YAML look alike.
    let compact = text.replace(|char: char| char.is_whitespace() || char == '"', "");
    let has_key = |key: &str| compact.contains(&format!("{key}:"));

    let is_json_schema = compact.contains("$schema:https://json-schema.org/");
    let is_sarif = compact.contains("tool:{driver:");
    if is_json_schema || is_sarif {
        return Some(FileContent::Report);
    }

    if let Some((_, schema)) = compact.split_once("schema:rebound.")
        && let Some((format, _)) = schema.split_once('/')
        && format
            .chars()
            .all(|char| char.is_ascii_lowercase() || char == '-')
    {
        return Some(match format {
            "regressions" => FileContent::Regressions,
            "scenario" => FileContent::Scenario,
            "session" | "recording" => FileContent::Recording,
            _ if format.ends_with("-state") => FileContent::Checkpoint,
            _ => FileContent::JsonResult,
        });
    }

    // The events of `replay` have no schema.
    if has_key("at_ns") {
        return Some(FileContent::Report);
    }
    by_keys(has_key).or_else(|| has_key("name").then_some(FileContent::Configuration))
}

fn by_keys(has_key: impl Fn(&str) -> bool) -> Option<FileContent> {
    if has_key("reproduces") || (has_key("choices") && has_key("source")) {
        Some(FileContent::Reproducer)
    } else if MANIFEST_KEYS.into_iter().any(&has_key) {
        Some(FileContent::Deployment)
    } else if SCENARIO_KEYS.into_iter().any(&has_key) {
        Some(FileContent::Scenario)
    } else {
        None
    }
}

fn by_name(path: &Path) -> Option<FileContent> {
    let folder = path.parent()?;
    let is_kept_schedule =
        folder.ends_with("schedules") && regression_file(folder.parent()?).exists();
    if is_kept_schedule || path == regression_file(folder) {
        return Some(FileContent::Regressions);
    }

    let name = path.file_name().map(OsStr::to_string_lossy)?.to_lowercase();
    let ending = name.rsplit('.').next()?;
    if CONFIGURATION_NAMES.contains(&ending) {
        Some(FileContent::Configuration)
    } else if PROGRAM_NAMES.contains(&ending) {
        Some(FileContent::Program)
    } else if ending == "edn" {
        Some(FileContent::History)
    } else {
        None
    }
}
