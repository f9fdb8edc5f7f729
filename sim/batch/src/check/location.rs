//! Source locations for error messages and CI annotations.

use std::fmt;
use std::path::{Path, PathBuf};

use rebound_sim::scenario::{ScenarioError, position_of};

/// A file, and optionally a position in it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Location {
    /// The file.
    pub file: PathBuf,
    /// The line and column, counted from 1, if known.
    pub position: Option<(usize, usize)>,
}

impl Location {
    /// Returns the location of a whole file.
    pub fn of(file: impl Into<PathBuf>) -> Location {
        Location {
            file: file.into(),
            position: None,
        }
    }

    /// Returns the location of a scenario error.
    pub fn of_error(error: &ScenarioError) -> Location {
        Location {
            position: error.position,
            ..Location::of(&error.file)
        }
    }

    /// Returns the location of the value at `path`, such as `expect[2]`, in a file whose text is
    /// `json`. Falls back to the whole file if there is no such value.
    pub fn inside(file: &Path, json: Option<&str>, path: &str) -> Location {
        let json = json.map(|json| json.strip_prefix('\u{feff}').unwrap_or(json));
        Location {
            position: json.and_then(|json| position_of(json, path)),
            ..Location::of(file)
        }
    }
}

impl fmt::Display for Location {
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
    fn a_place_is_found_behind_a_byte_order_mark() {
        let file = Path::new("a.json");
        let found = Location::inside(file, Some("{\n\"expect\": [1,\n2]}"), "expect[1]");
        assert_eq!(found.position, Some((3, 1)));
        let bom = Location::inside(file, Some("\u{feff}{\"expect\": 5}"), "expect");
        assert_eq!(bom.position, Some((1, 12)));
    }
}
