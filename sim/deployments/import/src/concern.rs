//! The identity of a warning, a known problem or an unknown, apart from its sentence.

use std::panic::Location;

use crate::defect::DefectKind;

/// One application of a rule of the importer. It is comparable only within one process.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Concern {
    /// The place in the source that raises it. Each rule has its own.
    rule: &'static Location<'static>,
    /// The figures that a change of the deployment can move, perhaps for the worse.
    figures: Vec<u64>,
}

impl Concern {
    #[track_caller]
    pub(crate) fn of_caller() -> Concern {
        Concern {
            rule: Location::caller(),
            figures: Vec::new(),
        }
    }
}

/// Returns whether `after` has a concern more often than `before`.
///
/// A rule that applies to one more server is news, and so is one that applies with other figures:
/// lowering a timeout that is already too low is a mistake of its own.
pub fn has_new_concern(before: &[Concern], after: &[Concern]) -> bool {
    after.iter().any(|concern| {
        let count = |all: &[Concern]| all.iter().filter(|other| *other == concern).count();
        count(after) > count(before)
    })
}

/// A warning's sentence and its identity.
pub(crate) struct ImportWarning {
    pub text: String,
    pub concern: Concern,
    pub defect: Option<DefectKind>,
    /// The names of the processes whose settings show the defect.
    pub subjects: Vec<String>,
    /// A further process that it concerns, but whose settings need not change.
    pub counterpart: Option<String>,
    pub setting: Option<&'static str>,
    /// The settings whose difference between servers it makes needless to report.
    pub covered_settings: Vec<&'static str>,
    /// The advice to copy a value of `setting`, which is safe only if no warning concerns that.
    pub copy_advice: Option<String>,
}

impl ImportWarning {
    #[track_caller]
    pub fn new(text: impl Into<String>) -> ImportWarning {
        ImportWarning {
            text: text.into(),
            concern: Concern::of_caller(),
            defect: None,
            subjects: Vec::new(),
            counterpart: None,
            setting: None,
            covered_settings: Vec::new(),
            copy_advice: None,
        }
    }

    #[track_caller]
    pub(crate) fn of_defect(kind: DefectKind, text: impl Into<String>) -> ImportWarning {
        ImportWarning {
            defect: Some(kind),
            ..ImportWarning::new(text)
        }
    }

    pub fn about(mut self, process: &str) -> ImportWarning {
        self.subjects.push(process.to_owned());
        self
    }

    pub(crate) fn of_setting(mut self, name: &'static str) -> ImportWarning {
        self.setting = Some(name);
        self
    }

    pub(crate) fn with_figures(mut self, figures: impl Into<Vec<u64>>) -> ImportWarning {
        self.concern.figures = figures.into();
        self
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::notes::ImportNotes;

    /// Applies one rule once for each text.
    fn warned(texts: &[&str], figure: u64) -> ImportNotes {
        let mut notes = ImportNotes::default();
        for text in texts {
            notes.add_warning(ImportWarning::new(*text).with_figures([figure]));
        }
        notes
    }

    #[test]
    fn a_concern_is_new_by_its_rule_and_figures_and_not_by_its_sentence() {
        let before = warned(&["too low"], 500);
        let is_news = |after: ImportNotes| has_new_concern(&before.concerns, &after.concerns);

        assert!(!is_news(warned(&[], 500)));
        assert!(!is_news(warned(&["reworded"], 500)));
        assert!(is_news(warned(&["too low"], 200)));
        assert!(is_news(warned(&["too low", "too low elsewhere"], 500)));
    }

    #[test]
    fn two_rules_differ_even_if_they_share_a_sentence() {
        let mut before = ImportNotes::default();
        before.unknown("not understood");
        let mut after = ImportNotes::default();
        after.unknown("not understood");

        assert!(has_new_concern(&before.concerns, &after.concerns));
    }
}
