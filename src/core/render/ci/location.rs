//! File locations relative to the repository's root.

use std::path::{Component, Path};

use rebound_batch::check::FileLocation;
use rebound_sim::scenario::escape;

/// A file, with an optional position in it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct SourceLocation {
    /// The path with `/` separators. It is relative if the file is inside the repository.
    pub file: String,
    /// The one-based line and column, if known.
    pub position: Option<(usize, usize)>,
}

impl SourceLocation {
    /// Returns the location of a whole file.
    pub fn of(file: impl AsRef<Path>) -> SourceLocation {
        SourceLocation {
            file: repository_path(file.as_ref()),
            position: None,
        }
    }

    /// Formats the location as `file:line`.
    pub fn file_and_line(&self) -> String {
        let file = escape(&self.file);
        match self.position {
            Some((line, _)) => format!("{file}:{line}"),
            None => file,
        }
    }
}

impl From<&FileLocation> for SourceLocation {
    fn from(location: &FileLocation) -> SourceLocation {
        SourceLocation {
            position: location.position,
            ..SourceLocation::of(&location.file)
        }
    }
}

/// The variables in which GitHub and GitLab runners pass the repository's root.
const ROOT_VARIABLES: [&str; 2] = ["GITHUB_WORKSPACE", "CI_PROJECT_DIR"];

/// Returns `file` relative to the runner's root, or else to the working directory. A file outside
/// the root gets its absolute path.
fn repository_path(file: &Path) -> String {
    let mut roots = ROOT_VARIABLES.iter().filter_map(std::env::var_os);
    let root = roots.find(|root| !root.is_empty());
    let root = root.map_or_else(std::env::current_dir, std::path::absolute);
    let absolute = std::path::absolute(file);
    match (root, absolute) {
        (Ok(root), Ok(absolute)) => relative_to(&root, &absolute),
        (_, _) => with_slashes(file),
    }
}

fn relative_to(root: &Path, file: &Path) -> String {
    let root = normalize(root);
    let file = normalize(file);
    with_slashes(file.strip_prefix(&root).unwrap_or(&file))
}

/// Removes `.` and `..` lexically, without following symbolic links.
fn normalize(path: &Path) -> std::path::PathBuf {
    let mut normal = std::path::PathBuf::new();
    for part in path.components() {
        match part {
            Component::ParentDir => {
                normal.pop();
            }
            Component::CurDir => {}
            Component::Prefix(_) | Component::RootDir | Component::Normal(_) => normal.push(part),
        }
    }
    normal
}

fn with_slashes(path: &Path) -> String {
    (path.to_string_lossy()).replace(std::path::MAIN_SEPARATOR, "/")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[cfg(unix)]
    #[test]
    fn files_are_named_from_the_root() {
        for (root, file, expected) in [
            ("/r", "/r/s/a.json", "s/a.json"),
            ("/r/", "/r/x/../s/./a.json", "s/a.json"),
            ("/r", "/other/a.json", "/other/a.json"),
            ("/r", "/r/../q/a.json", "/q/a.json"),
        ] {
            assert_eq!(
                relative_to(Path::new(root), Path::new(file)),
                expected,
                "{file}"
            );
        }
    }

    #[test]
    fn a_location_is_formatted_on_one_line() {
        let mut place = SourceLocation {
            position: Some((3, 1)),
            ..SourceLocation::of("s/a\nb.json")
        };
        assert!(
            place.file_and_line().ends_with("a\\nb.json:3"),
            "{}",
            place.file_and_line()
        );
        place.position = None;
        assert!(place.file_and_line().ends_with("a\\nb.json"));
    }
}
