//! The check of all output paths on a command line, before any work starts.
//!
//! The usual mistake is an option without its value, as in `check --junit scenarios/*.yaml`. The
//! file at risk is then not among the inputs, so it is recognised by its content.

mod roles;

use std::ffi::OsStr;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

use clap::{ArgMatches, Command};
use rebound_batch::files;

use super::{ScenarioSource, ci, spellings, stdin};
use crate::exit::Failure;
use crate::writer::{FileContent, OutputKind, content_at_risk};
pub use roles::{PathRole, role};

/// An option that names an output file.
pub struct OutputOption<'a> {
    /// The long name, without dashes.
    name: &'a str,
    replaces_stdout: bool,
    pub path: &'a Path,
    pub kind: OutputKind,
}

impl OutputOption<'_> {
    fn is_appended(&self) -> bool {
        self.name == "summary" && ci::is_step_summary(self.path)
    }

    /// Returns whether one of the two outputs would replace the other.
    fn collides_with(&self, other: &OutputOption<'_>) -> bool {
        let are_streams =
            files::is_written_in_place(self.path) && files::is_written_in_place(other.path);
        !are_streams && is_same_file(self.path, other.path)
    }
}

/// The paths on a command line, by role.
#[derive(Default)]
pub struct CommandPaths<'a> {
    command: &'a str,
    inputs: Vec<PathBuf>,
    words: Vec<PathBuf>,
    outputs: Vec<OutputOption<'a>>,
    /// Each output folder, after the name of its option.
    folders: Vec<(&'a str, &'a Path)>,
}

impl<'a> CommandPaths<'a> {
    /// Collects the paths of a subcommand.
    pub fn new(command: &'a Command, matches: &'a ArgMatches) -> CommandPaths<'a> {
        let mut paths = CommandPaths {
            command: command.get_name(),
            ..CommandPaths::default()
        };

        for argument in command.get_arguments() {
            let id = argument.get_id().as_str();
            let name = argument.get_long().unwrap_or(id);
            for value in matches.get_raw(id).into_iter().flatten() {
                let path = Path::new(value);
                match role(paths.command, argument) {
                    Some(PathRole::Input) => paths
                        .inputs
                        .push(resolve_input(path, argument.is_positional())),
                    Some(PathRole::Words) => paths.words.extend(split_words(value)),
                    Some(PathRole::OutputFolder) => paths.folders.push((name, path)),
                    Some(PathRole::Output(kind)) => paths.outputs.push(OutputOption {
                        name,
                        replaces_stdout: id == spellings::REDIRECT,
                        path,
                        kind,
                    }),
                    Some(PathRole::ProgramOutput) | None => {}
                }
            }
        }
        paths
    }

    /// Returns the file that replaces standard output.
    pub fn redirection(&self) -> Option<&OutputOption<'a>> {
        self.outputs.iter().find(|output| output.replaces_stdout)
    }

    /// Checks that the outputs destroy nothing, are distinct, and can be written.
    pub fn check(&self) -> Result<(), Failure> {
        if let Some((name, path)) = self.folders.iter().find(|(_, path)| path.is_file()) {
            return Err(Failure::usage(format!(
                "--{name}: cannot create {}, which is a file: expected a folder after --{name}",
                path.display()
            )));
        }

        for (index, output) in self.outputs.iter().enumerate() {
            self.check_replaceable(output)?;

            let mut earlier = self.outputs[..index].iter();
            if let Some(other) = earlier.find(|other| other.collides_with(output)) {
                return Err(Failure::usage(format!(
                    "--{} and --{} both name {}: expected a file for each",
                    other.name,
                    output.name,
                    output.path.display()
                )));
            }
        }

        if let Some(output) = self.redirection()
            && output.path.extension() == Some("html".as_ref())
        {
            return Err(Failure::usage(format!(
                "--out {}: this option saves the printed output; for a page, use --html or `rebound report`",
                output.path.display()
            )));
        }

        self.outputs
            .iter()
            .try_for_each(|output| self.check_writable(output))
    }

    fn check_replaceable(&self, output: &OutputOption<'_>) -> Result<(), Failure> {
        let name = output.name;
        let shown = output.path.display();
        let content = content_at_risk(output.path);

        if self.destroys_input(output, content) {
            return Err(Failure::usage(format!(
                "--{name} would replace {shown}, which is also an input: expected another file"
            )));
        }

        // These earlier outputs are what the command reads, so the option has swallowed one.
        let is_likely_input = matches!(
            (self.command, content),
            ("report", FileContent::JsonResult) | ("check-history", FileContent::History)
        );
        if output.is_appended() || (output.kind.may_replace(content) && !is_likely_input) {
            return Ok(());
        }
        Err(Failure::usage(format!(
            "--{name} would replace {shown}, which is {content}. Is the output's name missing? \
             Name another file directly after --{name}"
        )))
    }

    fn destroys_input(&self, output: &OutputOption<'_>, content: FileContent) -> bool {
        let is_among = |paths: &[PathBuf]| paths.iter().any(|path| is_same_file(path, output.path));

        // `merge all.json new.json -o all.json` and a second `shrink` continue their own work.
        let is_update = matches!(
            (output.kind, content),
            (OutputKind::Checkpoint, FileContent::Checkpoint)
                | (OutputKind::Reproducer, FileContent::Reproducer)
        );
        if is_update || !output.path.is_file() {
            return false;
        }

        // A program's command can also name its own report, as in `pytest --junitxml out.xml`.
        let is_result = matches!(
            content,
            FileContent::Nothing | FileContent::Report | FileContent::JsonResult
        );
        is_among(&self.inputs) || (!is_result && is_among(&self.words))
    }

    fn check_writable(&self, output: &OutputOption<'_>) -> Result<(), Failure> {
        if output.is_appended() {
            return ci::open_for_append(output.path).map(drop);
        }

        // The file may go to a folder that another option creates.
        if let Some(parent) = output.path.parent()
            && !parent.exists()
            && self
                .folders
                .iter()
                .any(|(_, folder)| folder.starts_with(parent))
        {
            files::prepare_folder(parent)?;
        }
        files::probe(output.path)?;

        // Another command may be about to save its first checkpoint there.
        files::lock_as_only_writer(output.path)?;
        Ok(())
    }
}

/// Returns the file that an input stands for. A positional one can be the bare name of a scenario.
fn resolve_input(argument: &Path, is_positional: bool) -> PathBuf {
    if argument == Path::new(stdin::ARGUMENT) {
        return "/dev/stdin".into();
    }

    // In `check DIR --json -o DIR.json`, the input is the folder.
    if is_positional
        && !argument.exists()
        && let Ok(ScenarioSource::File(file)) = ScenarioSource::resolve(argument)
    {
        return file;
    }
    argument.to_owned()
}

/// Returns `value`, and each of its parts that could be a path.
fn split_words(value: &OsStr) -> Vec<PathBuf> {
    let words = shell_words::split(&value.to_string_lossy()).unwrap_or_default();
    let parts = words.iter().flat_map(|word| word.split('='));
    parts.map(PathBuf::from).chain([value.into()]).collect()
}

/// Returns whether two paths lead to one regular file, which need not exist yet.
fn is_same_file(first: &Path, second: &Path) -> bool {
    if let (Ok(first), Ok(second)) = (first.metadata(), second.metadata()) {
        return first.is_file() && first.dev() == second.dev() && first.ino() == second.ino();
    }

    let first = files::resolve_links(first);
    let second = files::resolve_links(second);
    let folder = |path: &Path| Path::new(".").join(path).with_file_name("");
    first.file_name() == second.file_name() && files::are_same(&folder(&first), &folder(&second))
}
