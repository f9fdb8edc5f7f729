//! Access to the files and packages of this checkout.

use std::fs;
use std::path::{Path, PathBuf};

use ignore::WalkBuilder;

/// A text file.
#[derive(Clone, Debug)]
pub struct Source {
    /// Relative to the repository's root, with `/` between folders.
    pub path: String,
    pub text: String,
}

impl Source {
    /// Creates an in-memory file, for testing a check.
    pub fn sample(path: &str, text: &str) -> Source {
        Source {
            path: path.to_owned(),
            text: text.to_owned(),
        }
    }
}

/// A package of the workspace.
#[derive(Clone, Debug)]
pub struct Package {
    pub name: String,
    /// Relative to the repository's root. Empty for the root package.
    pub folder: String,
    pub manifest: toml::Table,
}

impl Package {
    /// Returns the folder of the sources, with a final slash. The crates below `src/` have no
    /// second folder of that name.
    pub fn source_folder(&self) -> String {
        let is_flat = self.folder.starts_with("src/");
        self.path(if is_flat { "" } else { "src/" })
    }

    /// Converts a path in the package to one relative to the repository's root.
    pub fn path(&self, inside: &str) -> String {
        if self.folder.is_empty() {
            inside.to_owned()
        } else {
            format!("{}/{inside}", self.folder)
        }
    }
}

pub fn root() -> &'static Path {
    Path::new(env!("CARGO_MANIFEST_DIR"))
}

/// Reads the file at `path`, which is relative to the repository's root.
pub fn read(path: &str) -> String {
    fs::read_to_string(root().join(path)).unwrap_or_else(|error| panic!("{path}: {error}"))
}

/// Returns the files with this extension that git does not ignore, sorted by path.
pub fn sources(extension: &str) -> Vec<Source> {
    let mut walk = WalkBuilder::new(root());
    // Only this repository's .gitignore counts, so that every machine sees the same files.
    walk.parents(false)
        .git_global(false)
        .git_exclude(false)
        .require_git(false);
    let paths = walk.build().map(|entry| entry.expect("can be read"));
    let paths = paths.map(|entry| entry.into_path());
    let mut found: Vec<Source> = paths
        .filter(|path| path.extension().is_some_and(|found| found == extension))
        .map(|path| {
            let path = relative(&path);
            let text = read(&path);
            Source { path, text }
        })
        .collect();
    found.sort_by(|a, b| a.path.cmp(&b.path));
    assert!(found.len() > 10, "only {} .{extension} files", found.len());
    found
}

/// Returns the README, the manual and the guide for operators.
pub fn manual() -> Vec<Source> {
    let mut pages = sources("md");
    let places = ["README.md", "docs/"];
    pages.retain(|page| places.iter().any(|place| page.path.starts_with(place)));
    pages
}

fn relative(path: &Path) -> String {
    let path = path.strip_prefix(root()).expect("below the root");
    let parts: Vec<_> = path.iter().map(|part| part.to_string_lossy()).collect();
    parts.join("/")
}

/// Returns the members of the workspace, starting with the root package.
pub fn packages() -> Vec<Package> {
    let workspace = manifest("");
    let members = workspace["workspace"]["members"].as_array();
    let members = members.expect("[workspace] has members");
    let folders = members.iter().map(|member| {
        let member = member.as_str().expect("members are strings");
        assert!(!member.contains('*'), "members are listed one by one");
        if member == "." { "" } else { member }
    });
    let found: Vec<Package> = folders
        .map(|folder| {
            let manifest = manifest(folder);
            let name = manifest["package"]["name"].as_str().expect("a name");
            Package {
                name: name.to_owned(),
                folder: folder.to_owned(),
                manifest,
            }
        })
        .collect();
    assert!(found.len() > 2, "only {} packages", found.len());
    found
}

fn manifest(folder: &str) -> toml::Table {
    let path = PathBuf::from(folder).join("Cargo.toml");
    let path = path.to_string_lossy();
    let text = read(&path);
    text.parse()
        .unwrap_or_else(|error| panic!("{path}: {error}"))
}
