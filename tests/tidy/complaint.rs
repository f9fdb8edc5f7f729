//! Violations of a repository rule.

use std::fmt;

/// A violation of a rule, with its location.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Complaint {
    /// Relative to the repository's root.
    pub file: String,
    /// Counted from 1.
    pub line: usize,
    pub found: String,
    pub expected: String,
}

impl Complaint {
    pub fn new(
        file: impl Into<String>,
        line: usize,
        found: impl Into<String>,
        expected: impl Into<String>,
    ) -> Complaint {
        Complaint {
            file: file.into(),
            line,
            found: found.into(),
            expected: expected.into(),
        }
    }
}

impl fmt::Display for Complaint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Complaint {
            file,
            line,
            found,
            expected,
        } = self;
        write!(f, "{file}:{line}: found {found}; expected {expected}")
    }
}

/// Panics with one line per complaint, if there are any.
#[track_caller]
pub fn assert_none(mut complaints: Vec<Complaint>) {
    complaints.sort();
    let lines: Vec<String> = complaints.iter().map(Complaint::to_string).collect();
    assert!(lines.is_empty(), "\n{}\n", lines.join("\n"));
}

#[test]
#[should_panic(expected = "a.rs:7: found a tab; expected spaces")]
fn a_complaint_names_its_place() {
    assert_none(vec![Complaint::new("a.rs", 7, "a tab", "spaces")]);
}
