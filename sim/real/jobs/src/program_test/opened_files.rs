//! The contents of the files that a program has opened, which `--resume` and `merge` compare.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::io;
use std::path::{Path, PathBuf};

use rebound_sim::scenario::escape;
use serde::{Deserialize, Serialize};
use xxhash_rust::xxh3::{Xxh3, xxh3_64};

/// The files on which the result of a combination depends.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct OpenedFiles {
    /// One hash for all files of the control. It also changes if the program now opens other files.
    control: u64,
    /// The hash of each further file, such as a module that only an error handler imports.
    hashes: BTreeMap<String, Option<u64>>,
}

/// Returns the source of Python's cached bytecode. The bytecode holds a time and a path, which differ
/// between equal installations.
fn source_of_bytecode(path: &str) -> Option<String> {
    let (folder, name) = path.strip_suffix(".pyc")?.rsplit_once("__pycache__/")?;
    Some(format!("{folder}{}.py", name.split_once('.')?.0))
}

/// Returns the name of an input, relative to `folder`, or `None` for a file that only describes the
/// machine. The libraries that the loader finds have hashes of their own.
pub(super) fn input_name(path: &Path, folder: &Path) -> Option<String> {
    let prefixes = ["/proc", "/sys", "/etc/ld.so.cache"];
    if prefixes.iter().any(|prefix| path.starts_with(prefix)) {
        return None;
    }

    let relative = path.strip_prefix(folder).unwrap_or(path).to_string_lossy();
    Some(source_of_bytecode(&relative).unwrap_or_else(|| relative.into_owned()))
}

/// Returns `None` for a file that cannot be read.
pub(super) fn hash_file(path: &str) -> Option<u64> {
    let mut file = File::open(path).ok()?;
    let mut hash = Xxh3::new();
    io::copy(&mut file, &mut hash).ok()?;
    Some(hash.digest())
}

impl OpenedFiles {
    pub(super) fn of_control(paths: &BTreeSet<PathBuf>) -> OpenedFiles {
        let hashes = OpenedFiles::default().further_files(paths.iter()).hashes;
        let contents: BTreeSet<&u64> = hashes.values().flatten().collect();
        let bytes: Vec<u8> = contents
            .into_iter()
            .flat_map(|hash| hash.to_le_bytes())
            .collect();
        OpenedFiles {
            control: xxh3_64(&bytes),
            hashes,
        }
    }

    /// Returns the files of a combination, given those of its control.
    pub(super) fn further_files<'a>(
        &self,
        paths: impl Iterator<Item = &'a PathBuf>,
    ) -> OpenedFiles {
        // Shards may run in different folders.
        let folder = std::env::current_dir().unwrap_or_default();

        let mut hashes = BTreeMap::new();
        for name in paths.filter_map(|path| input_name(path, &folder)) {
            if !self.hashes.contains_key(&name) {
                let hash = hash_file(&name);
                hashes.insert(name, hash);
            }
        }

        OpenedFiles {
            control: self.control,
            hashes,
        }
    }

    /// Lists the control's files too, so that a message can name the one that has changed.
    pub(super) fn include(&mut self, control: &OpenedFiles) {
        self.hashes.extend(control.hashes.clone());
    }

    /// Describes a difference between the combinations of one program, as a clause. A pass with one
    /// version of a module says nothing about another.
    pub(super) fn conflict<'a>(all: impl Iterator<Item = &'a OpenedFiles>) -> Option<String> {
        let mut controls = BTreeSet::new();
        let mut known = BTreeMap::new();
        for files in all {
            controls.insert(files.control);
            for (path, hash) in &files.hashes {
                if known.insert(path, hash).is_some_and(|other| other != hash) {
                    return Some(format!("{} differs between the shards", escape(path)));
                }
            }
        }

        if controls.len() > 1 {
            return Some("the files that the program opens differ between the shards".to_owned());
        }
        None
    }

    /// Describes a change since these files were stored, as a clause.
    pub(super) fn change(&self, control: &OpenedFiles) -> Option<String> {
        match self
            .hashes
            .iter()
            .find(|(path, hash)| hash_file(path) != **hash)
        {
            Some((path, _)) => Some(format!("{path} has changed")),
            None => (self.control != control.control)
                .then(|| "the files that the program opens have changed".to_owned()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_module_has_one_name_in_every_folder_and_as_bytecode() {
        let folder = std::env::current_dir().unwrap();
        let paths = ["a/m.py", "a/__pycache__/m.cpython-311.pyc"].map(|it| folder.join(it));
        let files = OpenedFiles::default().further_files(paths.iter());
        assert_eq!(Vec::from_iter(files.hashes.into_keys()), ["a/m.py"]);
    }

    #[test]
    fn shards_must_agree_on_the_control_and_on_each_shared_file() {
        let files = |control, path: &str, hash| OpenedFiles {
            control,
            hashes: [(path.to_owned(), Some(hash))].into(),
        };
        for (other, differs) in [
            (files(1, "a", 1), false),
            (files(1, "b", 2), false),
            (files(1, "a", 2), true),
            (files(2, "a", 1), true),
        ] {
            let both = [files(1, "a", 1), other];
            assert_eq!(OpenedFiles::conflict(both.iter()).is_some(), differs);
        }
    }
}
