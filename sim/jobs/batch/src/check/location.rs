//! Source locations for error messages and CI annotations.

use std::fmt;
use std::path::{Path, PathBuf};

use rebound_sim::scenario::{ScenarioError, position_of};

/// A file, and optionally a position in it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FileLocation {
    /// The file.
    pub file: PathBuf,
    /// The line and column, counted from 1, if known.
    pub position: Option<(usize, usize)>,
}

impl FileLocation {
    /// Returns the location of a whole file.
    pub fn of(file: impl Into<PathBuf>) -> FileLocation {
        FileLocation {
            file: file.into(),
            position: None,
        }
    }

    /// Returns the location of a scenario error.
    pub fn of_error(error: &ScenarioError) -> FileLocation {
        FileLocation {
            position: error.position,
            ..FileLocation::of(&error.file)
        }
    }

    /// Returns the location of the value at `path`, such as `expect[2]`, in a file whose text is
    /// `json`. Falls back to the whole file if there is no such value.
    pub fn inside(file: &Path, json: Option<&str>, path: &str) -> FileLocation {
        FileLocation {
            position: json.and_then(|json| position_of(json, path)),
            ..FileLocation::of(file)
        }
    }
}

impl fmt::Display for FileLocation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", self.file.display())?;
        match self.position {
            Some((line, column)) => write!(f, ":{line}:{column}"),
            None => Ok(()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_path_gives_its_line_and_column() {
        let file = Path::new("a.json");
        let found = FileLocation::inside(file, Some("{\n\"expect\": [1,\n2]}"), "expect[1]");
        assert_eq!(found.position, Some((3, 1)));
    }
}
