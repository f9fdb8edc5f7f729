//! Source locations for error messages and CI annotations.

use std::fmt;
use std::path::{Path, PathBuf};

use rebound_sim::scenario::{ScenarioError, ValuePositions};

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

    /// Returns the location of the value at `path`, such as `expect[2]`, in a file that has these
    /// `positions`. Without them, it is that of the whole file.
    pub fn inside(file: &Path, positions: Option<&ValuePositions>, path: &str) -> FileLocation {
        FileLocation {
            position: positions.map(|positions| positions.of(path)),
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
        let positions = ValuePositions::parse("{\n\"expect\": [1,\n2]}".to_owned());
        let found = FileLocation::inside(file, positions.as_ref(), "expect[1]");
        assert_eq!(found.position, Some((3, 1)));
    }
}
