//! The contents of a file or a pipe in a container.

use std::sync::Arc;

use crate::source::{InputLine, InputPlace};

/// Lines with their origins and their line ends. Only the last can lack its end.
#[derive(Clone, Default)]
pub struct FileText(Arc<Vec<InputLine>>);

impl FileText {
    pub fn new(place: &InputPlace, text: &str) -> FileText {
        FileText(Arc::new(
            text.split_inclusive('\n')
                .map(|line| place.with_text(line))
                .collect(),
        ))
    }

    /// Joins lines that have no ends.
    pub(crate) fn from_lines(mut lines: Vec<InputLine>, ends_line: bool) -> FileText {
        for line in lines.iter_mut().rev().skip(usize::from(!ends_line)) {
            line.text.push('\n');
        }
        FileText(Arc::new(lines))
    }

    pub fn iter(&self) -> std::slice::Iter<'_, InputLine> {
        self.0.iter()
    }

    pub fn concat(&self) -> String {
        self.iter().map(|line| &*line.text).collect()
    }

    /// Returns the lines without their ends.
    pub fn lines(&self) -> Vec<InputLine> {
        self.iter()
            .map(|line| line.place.with_text(line.text.trim_end_matches('\n')))
            .collect()
    }

    pub(crate) fn append(&mut self, other: &FileText) {
        let lines = Arc::make_mut(&mut self.0);
        for line in other.iter() {
            match lines.last_mut().filter(|last| !last.text.ends_with('\n')) {
                Some(open) => open.text += &line.text,
                None => lines.push(line.clone()),
            }
        }
    }

    /// Replaces or drops each line, like a filter that ends every line that it prints.
    pub(crate) fn map_lines(&self, mut change: impl FnMut(&str) -> Option<String>) -> FileText {
        let mut result = FileText::default();
        for line in self.lines() {
            if let Some(text) = change(&line.text) {
                result.append(&FileText::new(&line.place, &(text + "\n")));
            }
        }
        result
    }
}
