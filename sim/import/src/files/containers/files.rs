//! The files that a container sees: its mounts, and what its scripts write.

use std::collections::BTreeMap;
use std::path::Path;
use std::rc::Rc;

use crate::process::DataStorage;
use crate::source::{InputLine, InputText, find_by_path, matches_glob};

/// A file or a directory that appears at another path in a container.
#[derive(Clone)]
pub struct ContainerMount {
    pub target: String,
    /// A name such as `ConfigMap/NAME`, or a path on the host.
    pub source: String,
    pub storage: DataStorage,
    /// Whether its files exist, but not in the manifests.
    pub is_external: bool,
}

/// The file system of a container. The containers of a pod share `contents`.
#[derive(Clone)]
pub struct ContainerFiles<'t> {
    pub mounts: Vec<ContainerMount>,
    pub working_directory: String,
    /// The known files, by the paths that `resolve` gives.
    pub contents: BTreeMap<String, Rc<[InputLine]>>,
    /// The directory of a Compose file.
    pub project: Option<&'t Path>,
    texts: &'t [InputText],
}

impl<'t> ContainerFiles<'t> {
    /// Creates an empty file system, which looks for external files among `texts`.
    pub fn new(texts: &'t [InputText]) -> ContainerFiles<'t> {
        ContainerFiles {
            mounts: Vec::new(),
            working_directory: String::new(),
            contents: BTreeMap::new(),
            project: None,
            texts,
        }
    }

    /// Returns the innermost mount that holds `path`, and the path at its source.
    pub fn resolve(&self, path: &str) -> (Option<&ContainerMount>, String) {
        let absolute = if path.starts_with('/') {
            path.to_owned()
        } else {
            format!("{}/{path}", self.working_directory)
        };
        let parts = absolute.split('/').filter(|part| !["", "."].contains(part));
        let path: String = parts.flat_map(|part| ["/", part]).collect();
        let mounts = self.mounts.iter().filter_map(|mount| {
            let rest = path.strip_prefix(mount.target.trim_end_matches('/'))?;
            (rest.is_empty() || rest.starts_with('/')).then_some((mount, rest))
        });
        match mounts.min_by_key(|(_, rest)| rest.len()) {
            Some((mount, rest)) => (
                Some(mount),
                format!("{}{rest}", mount.source.trim_end_matches('/')),
            ),
            None => (None, path),
        }
    }

    /// Returns whether `path` is on a mount whose files the manifests do not show.
    pub fn is_external(&self, path: &str) -> bool {
        self.resolve(path).0.is_some_and(|mount| mount.is_external)
    }

    /// Returns the names and contents of the known files that match `pattern`.
    pub fn matching(&self, pattern: &str) -> Vec<(String, Rc<[InputLine]>)> {
        let (_, source) = self.resolve(pattern);
        let found = self
            .contents
            .iter()
            .filter(|(path, _)| matches_glob(path, &source));
        found
            .map(|(path, lines)| (file_name(path).to_owned(), Rc::clone(lines)))
            .collect()
    }

    /// Returns whether `path` is a mount point, or a directory with a known file.
    pub fn has_directory(&self, path: &str) -> bool {
        self.mounts
            .iter()
            .any(|it| Path::new(&it.target).starts_with(path))
            || !self.matching(&format!("{path}/*")).is_empty()
    }

    /// Returns a file, or all that match a pattern.
    pub fn read(&self, path: &str) -> Option<Vec<InputLine>> {
        if path.contains('*') && !self.is_external(path) {
            return Some(
                self.matching(path)
                    .iter()
                    .flat_map(|(_, lines)| lines.to_vec())
                    .collect(),
            );
        }
        let (_, source) = self.resolve(path);
        let known = self.contents.get(&source).map(|lines| lines.to_vec());
        known.or_else(|| {
            self.is_external(path)
                .then(|| self.read_external(&source))?
        })
    }

    /// Like `read`, but settles for any input with the file's name.
    pub fn read_or_find(&self, path: &str) -> Option<Vec<InputLine>> {
        self.read(path)
            .or_else(|| use_texts(&find_by_path(self.texts, path)))
    }

    /// Reads a file below the Compose file's directory, or else the input with its name.
    pub fn read_external(&self, source: &str) -> Option<Vec<InputLine>> {
        let given = self.texts.iter().filter(|it| !it.is_embedded);
        let in_project = self.project.and_then(|project| {
            let path = project.join(source.trim_start_matches("./"));
            let real = path.canonicalize().ok()?;
            // Somebody else's Compose file must not make `init` read arbitrary files.
            let is_inside = real.starts_with(project.join(".").canonicalize().ok()?);
            let same = given
                .clone()
                .find(|it| it.path.canonicalize().is_ok_and(|it| it == real));
            use_texts(same.as_slice()).or_else(|| {
                (is_inside && real.is_file()).then(|| Some(InputText::read(&path).ok()?.lines))?
            })
        });
        in_project.or_else(|| use_texts(&find_by_path(given, source)))
    }

    pub fn write(&mut self, path: &str, lines: Vec<InputLine>) {
        self.contents.insert(self.resolve(path).1, lines.into());
    }
}

fn use_texts(texts: &[&InputText]) -> Option<Vec<InputLine>> {
    texts.iter().for_each(|text| text.is_used.set(true));
    (!texts.is_empty()).then(|| texts.iter().flat_map(|it| it.lines.clone()).collect())
}

/// Returns the last part of a path.
pub fn file_name(path: &str) -> &str {
    path.rsplit('/').next().unwrap_or(path)
}
