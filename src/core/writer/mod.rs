//! The writer of output files, which refuses to replace a file that the user cannot get back.

mod recognition;
mod unfinished;

use std::fs;
use std::path::Path;

use rebound_batch::files;
use rebound_sim::scenario::to_yaml;
use serde::Serialize;
use serde_json::Value;

use crate::exit::Failure;
pub use recognition::{
    FileContent, IS_DEPLOYMENT_FILE, content_at_risk, read_head, recognise, recognise_text,
};
pub use unfinished::{describe_kept_files, mark_unfinished, written_path};

/// The kind of an output, which decides what it may replace.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub enum OutputKind {
    /// Results in any format.
    Report,
    Checkpoint,
    /// A recording of real clients or real servers.
    Recording,
    /// A scenario that repeats one run.
    Reproducer,
    /// A copy of a built-in scenario.
    BuiltInScenario,
    /// A scenario whose file is known to be free, because of `--force` or a generated name.
    Scenario,
    /// The replies of a deployment.
    SavedReplies,
    CompletionScript,
    /// A file that the user's program would have written itself outside the simulation.
    ProgramFile,
    /// The executable of a replay command.
    TestBinary,
}

impl OutputKind {
    /// Returns the kind of a generated scenario that goes to `path`. It may replace a scenario of the
    /// same name, which is taken for its earlier version.
    pub fn of_generated(scenario: &Value, path: &Path) -> OutputKind {
        let has_same_name = |earlier: Value| earlier["name"] == scenario["name"];
        if path.is_file() && files::read_json(path, "a scenario").is_ok_and(has_same_name) {
            OutputKind::Scenario
        } else {
            OutputKind::Reproducer
        }
    }

    fn is_scenario(self) -> bool {
        matches!(
            self,
            Self::Scenario | Self::BuiltInScenario | Self::Reproducer
        )
    }

    /// Returns whether a command that is stopped early has less of it than a finished one.
    fn is_result(self) -> bool {
        matches!(self, Self::Report | Self::Recording | Self::Reproducer)
    }

    /// Returns whether this output may replace a file with `content`.
    ///
    /// Results can be computed again, so any output may replace them. A file that Rebound has
    /// written as an input for later gives way only to another of its kind.
    pub fn may_replace(self, content: FileContent) -> bool {
        if self == Self::ProgramFile {
            return true;
        }

        match content {
            FileContent::Nothing
            | FileContent::Report
            | FileContent::JsonResult
            | FileContent::History
            | FileContent::Unknown => true,
            FileContent::Checkpoint => self == Self::Checkpoint,
            FileContent::Recording => self == Self::Recording,
            FileContent::SavedReplies => self == Self::SavedReplies,
            FileContent::CompletionScript => self == Self::CompletionScript,
            FileContent::Reproducer => matches!(self, Self::Reproducer | Self::Scenario),
            FileContent::BuiltInScenario => matches!(self, Self::BuiltInScenario | Self::Scenario),
            FileContent::Scenario => self == Self::Scenario,
            FileContent::Program => self == Self::TestBinary,
            FileContent::Regressions
            | FileContent::Deployment
            | FileContent::Configuration
            | FileContent::Unreadable => false,
        }
    }
}

/// Writes `contents` to `path` atomically. A scenario becomes YAML if the file is named so, and if
/// it is within the limit of that format. The result of a stopped command replaces no file.
///
/// The paths of options were checked before the work began. The check here covers the files in
/// output folders, and those that have appeared since.
///
/// # Errors
/// If the file cannot be written, or `kind` may not replace it. It is then unchanged.
pub fn write(path: &Path, kind: OutputKind, contents: impl AsRef<[u8]>) -> Result<(), Failure> {
    let path = &if kind.is_result() {
        unfinished::choose_path(path, contents.as_ref())
    } else {
        path.to_owned()
    };

    let content = content_at_risk(path);
    if !kind.may_replace(content) {
        return Err(Failure::usage(format!(
            "cannot write {}: it is {content}; move it, or choose another place for the output",
            path.display()
        )));
    }

    let contents = contents.as_ref();
    if kind.is_scenario()
        && has_yaml_extension(path)
        && let Some(yaml) = str::from_utf8(contents).ok().and_then(to_yaml)
    {
        return Ok(files::write(path, yaml.as_bytes())?);
    }
    Ok(files::write(path, contents)?)
}

fn has_yaml_extension(path: &Path) -> bool {
    path.extension()
        .is_some_and(|extension| extension == "yaml" || extension == "yml")
}

/// Like [`write()`], for results in any format.
pub fn write_report(path: &Path, contents: impl AsRef<[u8]>) -> Result<(), Failure> {
    write(path, OutputKind::Report, contents)
}

/// Like [`write()`], for pretty-printed JSON.
pub fn write_json(path: &Path, kind: OutputKind, value: &impl Serialize) -> Result<(), Failure> {
    let text = serde_json::to_string_pretty(value)
        .map_err(|error| Failure::usage(format!("cannot write {}: {error}", path.display())))?;
    write(path, kind, text + "\n")
}

/// Like [`write()`], for a copy of `source`. It gets the same permissions, and its folder is created.
pub fn write_copy(
    source: &Path,
    path: &Path,
    kind: OutputKind,
    contents: &[u8],
) -> Result<(), Failure> {
    if let Some(folder) = path.parent() {
        files::prepare_folder(folder)?;
    }
    write(path, kind, contents)?;

    // The path may name a device, whose permissions are not ours to change.
    if files::is_written_in_place(path) {
        return Ok(());
    }
    fs::metadata(source)
        .and_then(|metadata| fs::set_permissions(path, metadata.permissions()))
        .map_err(|error| Failure::usage(format!("cannot write {}: {error}", path.display())))
}

/// Saves a generated scenario, and creates its folder.
pub fn write_scenario(path: &Path, scenario: &Value) -> Result<(), Failure> {
    if let Some(folder) = path.parent() {
        files::prepare_folder(folder)?;
    }
    write_json(path, OutputKind::of_generated(scenario, path), scenario)
}
