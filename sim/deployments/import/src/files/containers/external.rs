//! The files that a manifest refers to: other inputs, and those below a Compose file's directory.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

use itertools::Itertools;

use super::file_text::FileText;
use crate::files::detect::byte_order_mark_warning;
use crate::source::{InputText, find_by_path};

/// The only access of the readers to the disk.
#[derive(Default)]
pub struct ExternalFiles<'t> {
    texts: &'t [InputText],
    /// The directory of a Compose file.
    project: Option<&'t Path>,
    /// The mounted files that containers have read, by their sources.
    pub mounted: RefCell<BTreeMap<String, FileText>>,
    /// The warnings about files that were read from the disk.
    pub warnings: RefCell<BTreeSet<String>>,
}

impl<'t> ExternalFiles<'t> {
    pub fn new(texts: &'t [InputText], project: Option<&'t Path>) -> Self {
        ExternalFiles {
            texts,
            project,
            mounted: RefCell::default(),
            warnings: RefCell::default(),
        }
    }

    /// Returns the path of `source` if it exists in the project. Somebody else's Compose file must
    /// not make `init` read arbitrary files.
    pub(crate) fn locate(&self, source: &str) -> Option<PathBuf> {
        let root = self.project?.join(".").canonicalize().ok()?;
        let real = root.join(source).canonicalize().ok()?;
        Some(self.project?.join(real.strip_prefix(root).ok()?))
    }

    /// Returns the names in a directory of the project, or `None` if it is not one.
    pub fn list(&self, source: &str) -> Option<Vec<String>> {
        let entries = self.locate(source)?.join(".").read_dir().ok()?.flatten();
        Some(
            entries
                .filter_map(|entry| entry.file_name().into_string().ok())
                .sorted()
                .collect(),
        )
    }

    /// Reads a file of the project, or else the input with its name.
    pub fn read(&self, source: &str) -> Option<FileText> {
        let real = self
            .project
            .and_then(|project| project.join(source).canonicalize().ok());
        let same = self
            .given()
            .find(|text| real.is_some() && text.path.canonicalize().ok() == real);
        let on_disk = || {
            let path = self.locate(source).filter(|path| path.is_file())?;
            let text = InputText::read(&path).ok()?;
            self.warnings
                .borrow_mut()
                .extend(byte_order_mark_warning(&text));
            Some(FileText::from_lines(text.lines, true))
        };
        use_texts(same.as_slice())
            .or_else(on_disk)
            .or_else(|| self.find(source))
    }

    /// Returns the input whose path ends like `path`.
    pub fn find(&self, path: &str) -> Option<FileText> {
        use_texts(&find_by_path(self.given(), path))
    }

    fn given(&self) -> impl Iterator<Item = &'t InputText> {
        self.texts.iter().filter(|text| !text.is_embedded)
    }
}

fn use_texts(texts: &[&InputText]) -> Option<FileText> {
    texts.iter().for_each(|text| text.is_used.set(true));
    let lines = texts.iter().flat_map(|text| text.lines.clone());
    (!texts.is_empty()).then(|| FileText::from_lines(lines.collect(), true))
}
