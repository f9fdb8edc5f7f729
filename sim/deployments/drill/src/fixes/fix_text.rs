//! The sentences of a risk's fix, with the places at which they refer to the numbered changes.

use super::DrillRemedy;
use crate::risk::ChangeReference;

/// A fix that is being written.
#[derive(Default)]
pub(super) struct FixText {
    pub text: String,
    pub references: Vec<ChangeReference>,
}

impl FixText {
    pub fn add(&mut self, sentence: &str) {
        if !self.text.is_empty() {
            self.text.push(' ');
        }
        self.text.push_str(sentence);
    }

    pub fn add_all(&mut self, sentences: impl IntoIterator<Item = impl AsRef<str>>) {
        for sentence in sentences {
            self.add(sentence.as_ref());
        }
    }

    /// Adds a sentence such as "Fix: an AOF (change 1)."
    pub fn name_changes(&mut self, label: &str, remedy: &DrillRemedy) {
        self.add(&format!("{label}: {} ", remedy.with));

        let start = self.text.len();
        self.text += &format!("({})", remedy.numbers());
        if let Some(first) = remedy.changes.first() {
            self.references.push(ChangeReference {
                place: start..self.text.len(),
                first_change: first.number,
            });
        }
        self.text.push('.');
    }
}
