//! The owner's files with the edits so far. Nothing is written to disk.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::path::Path;

use super::diff::{SecretFilter, patch_command};
use crate::deployment::ImportedDeployment;
use crate::files::InitInputs;
use crate::files::containers::ContainerSpec;
use crate::notes::ImportNotes;
use crate::process::{ContainerFacts, ProcessConfig};
use crate::source::{GivenTexts, InputPlace, InputText};

/// The most edits that are tried for one purpose. Each costs an import of all files.
const MAX_ATTEMPTS: usize = 40;

/// The replacement of some lines of a file.
pub struct LineEdit {
    pub file: String,
    /// The indices of the old lines, from 0.
    pub old: Range<usize>,
    pub new: Vec<String>,
}

/// A line of a file that can be edited. It has no `Debug`, because it may hold a password.
#[derive(Clone)]
pub(crate) struct DraftLine {
    pub file: String,
    pub index: usize,
    pub text: String,
}

impl DraftLine {
    pub(crate) fn indentation(&self) -> &str {
        &self.text[..self.text.len() - self.text.trim_start().len()]
    }

    /// Returns the edit that replaces the bytes in `range` by `text`.
    pub(crate) fn replace(&self, range: Range<usize>, text: &str) -> LineEdit {
        let mut line = self.text.clone();
        line.replace_range(range, text);
        LineEdit {
            file: self.file.clone(),
            old: self.index..self.index + 1,
            new: vec![line],
        }
    }

    /// Returns the edit that adds the lines of `text` above this one, with its indentation.
    pub(crate) fn insert_above(&self, text: &str) -> LineEdit {
        LineEdit {
            file: self.file.clone(),
            old: self.index..self.index,
            new: text
                .lines()
                .map(|line| format!("{}{line}", self.indentation()))
                .collect(),
        }
    }

    pub(crate) fn insert_below(&self, text: &str) -> LineEdit {
        LineEdit {
            old: self.index + 1..self.index + 1,
            ..self.insert_above(text)
        }
    }
}

/// The inputs of a deployment, some of which are edited.
#[derive(Default)]
pub struct EditedInputs {
    /// The result of importing them.
    pub inputs: InitInputs,
    pub secrets: SecretFilter,
    /// The number of errors, problems and unknowns in that import.
    doubts: usize,
    /// The text of each edited file.
    edited: BTreeMap<String, String>,
    /// The texts that the current change has replaced.
    replaced: BTreeMap<String, String>,
    /// The files that the owner edits by hand in the current change, after its diff.
    left_to_owner: BTreeSet<String>,
    /// Those of earlier changes. Their text is unknown, so they get no further diff.
    rewritten: BTreeSet<String>,
}

fn import(texts: GivenTexts) -> (InitInputs, usize) {
    let mut notes = ImportNotes::default();
    let texts = texts
        .into_iter()
        .map(|(path, lines)| InputText::new(path, lines));
    let inputs = InitInputs::parse(texts.collect(), &mut notes);
    (
        inputs,
        notes.errors.len() + notes.problems.len() + notes.unknowns.len(),
    )
}

impl EditedInputs {
    pub fn new(deployment: &ImportedDeployment) -> EditedInputs {
        let (inputs, doubts) = import(deployment.texts.clone());
        EditedInputs {
            inputs,
            secrets: SecretFilter::of(deployment),
            doubts,
            ..EditedInputs::default()
        }
    }

    /// Returns the Sentinels or the servers that the files declare.
    pub(crate) fn processes(&self, are_sentinels: bool) -> impl Iterator<Item = &ProcessConfig> {
        let declared = self.inputs.declared.iter();
        declared.filter(move |process| process.is_sentinel == are_sentinels)
    }

    pub(crate) fn containers(&self, of_sentinels: bool) -> impl Iterator<Item = &ContainerFacts> {
        self.processes(of_sentinels)
            .flat_map(|process| &process.container)
    }

    pub(crate) fn container_of<'a>(
        &'a self,
        process: &'a ProcessConfig,
    ) -> Option<(&'a ContainerFacts, &'a ContainerSpec)> {
        let facts = process.container.as_ref()?;
        Some((facts, self.spec_of(facts)?))
    }

    pub(crate) fn spec_of(&self, facts: &ContainerFacts) -> Option<&ContainerSpec> {
        facts.spec_in(&self.inputs.pods)
    }

    /// Returns the exact text of a file, unless a diff cannot apply to it. A pipe cannot be patched,
    /// and a report escapes control characters such as CR.
    fn text_of(&self, file: &str) -> Option<String> {
        if self.rewritten.contains(file) {
            return None;
        }
        if let Some(text) = self.edited.get(file) {
            return Some(text.clone());
        }
        if !Path::new(file).is_file() || file.contains(char::is_control) {
            return None;
        }

        // A diff must match the bytes on disk, so they are not decoded.
        let text = std::fs::read_to_string(file).ok()?;
        let is_escaped = |char: char| char.is_control() && !"\n\t".contains(char);
        (!text.contains(is_escaped)).then_some(text)
    }

    /// Returns the lines of a file that are neither blank nor comments, from the one with this number.
    pub(crate) fn lines_from(&self, file: &str, number: usize) -> Vec<DraftLine> {
        let text = self.text_of(file).unwrap_or_default();
        let mut lines = Vec::new();
        for (index, text) in text.lines().enumerate().skip(number.saturating_sub(1)) {
            if !text.trim().is_empty() && !text.trim_start().starts_with('#') {
                lines.push(DraftLine {
                    file: file.to_owned(),
                    index,
                    text: text.to_owned(),
                });
            }
        }
        lines
    }

    pub(crate) fn lines_at(&self, place: &InputPlace) -> Vec<DraftLine> {
        self.lines_from(&place.file, place.line)
    }

    /// Combines `edits` of one file, which are in ascending order.
    pub fn join(&self, edits: Vec<LineEdit>) -> Option<LineEdit> {
        let file = edits.first()?.file.clone();
        let mut text = self.text_of(&file)?;
        let old = 0..text.lines().count();
        for edit in edits.iter().rev() {
            text = edit.apply_to(&text);
        }

        let new = text.lines().map(str::to_owned).collect();
        Some(LineEdit { file, old, new })
    }

    /// Makes the first of the `edits` that shows no secret, raises no new doubt, and for which
    /// `is_right` holds with the imports before and after it. Returns whether there is one.
    pub(crate) fn apply_first(
        &mut self,
        edits: Vec<LineEdit>,
        is_right: impl Fn(&InitInputs, &InitInputs) -> bool,
    ) -> bool {
        for edit in edits.into_iter().take(MAX_ATTEMPTS) {
            let Some(old) = self.text_of(&edit.file) else {
                continue;
            };
            let new = edit.apply_to(&old);
            if self.secrets.unified_diff(&edit.file, &old, &new).is_none() {
                continue;
            }
            let Some((inputs, doubts)) = self.import_with(&edit.file, &new) else {
                continue;
            };

            let has_same_processes = inputs.declared.len() == self.inputs.declared.len();
            if doubts <= self.doubts && has_same_processes && is_right(&self.inputs, &inputs) {
                self.inputs = inputs;
                self.replaced.entry(edit.file.clone()).or_insert(old);
                self.edited.insert(edit.file, new);
                return true;
            }
        }
        false
    }

    /// A file that a manifest refers to becomes an input, which outranks the one on disk.
    fn import_with(&self, file: &str, text: &str) -> Option<(InitInputs, usize)> {
        let edited = InputText::decode(Path::new(file), text.as_bytes()).ok()?;
        let mut texts = self.inputs.texts.clone();
        match texts.iter_mut().find(|(path, _)| *path == edited.path) {
            Some((_, lines)) => *lines = edited.lines,
            None => texts.push((edited.path, edited.lines)),
        }
        Some(import(texts))
    }

    /// Makes the edits so far the base of the next diff.
    pub(crate) fn begin_change(&mut self) {
        self.replaced.clear();
        self.rewritten.append(&mut self.left_to_owner);
    }

    /// Notes that the current change has the owner edit `file` by hand.
    pub(crate) fn leave_to_owner(&mut self, file: &str) {
        self.left_to_owner.insert(file.to_owned());
    }

    /// Returns the files that any change so far edits.
    pub(crate) fn touched_files(&self) -> impl Iterator<Item = &String> {
        let by_hand = self.rewritten.iter().chain(&self.left_to_owner);
        self.edited.keys().chain(by_hand)
    }

    pub(crate) fn changed_files(&self) -> impl Iterator<Item = &str> {
        self.replaced.keys().map(String::as_str)
    }

    /// Returns the diff of the current change and the commands that apply it, if it has edited a file.
    pub(crate) fn diff(&self) -> Option<(String, String)> {
        let mut diff = String::new();
        let mut commands = String::new();
        for (file, old) in &self.replaced {
            let own = self.secrets.unified_diff(file, old, &self.edited[file])?;
            commands += &patch_command(file, &own);
            diff += &own;
        }
        (!diff.is_empty()).then_some((diff, commands))
    }
}

impl LineEdit {
    fn apply_to(&self, text: &str) -> String {
        let mut lines: Vec<&str> = text.lines().collect();
        lines.splice(self.old.clone(), self.new.iter().map(String::as_str));
        let end = if text.ends_with('\n') { "\n" } else { "" };
        lines.join("\n") + end
    }
}
