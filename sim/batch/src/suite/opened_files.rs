//! The contents of the files that a program has opened, by which `--resume` notices a changed module.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::io::{BufRead, BufReader};
use std::path::PathBuf;

use serde::{Deserialize, Serialize};
use xxhash_rust::xxh3::{Xxh3, xxh3_64};

/// The files on which the result of a placement depends.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct OpenedFiles {
    /// One hash for all files of the control. It also changes if the program now opens other files.
    control: u64,
    /// The hash of each further file, such as a module that only an error handler imports.
    hashes: BTreeMap<String, Option<u64>>,
}

/// Returns `None` for a file that cannot be read.
fn hash_file(path: &str) -> Option<u64> {
    let (mut file, mut hash) = (BufReader::new(File::open(path).ok()?), Xxh3::new());
    while let bytes @ [_, ..] = file.fill_buf().ok()? {
        hash.update(bytes);
        let length = bytes.len();
        file.consume(length);
    }
    Some(hash.digest())
}

impl OpenedFiles {
    pub(super) fn of_control(paths: &BTreeSet<PathBuf>) -> OpenedFiles {
        let hashes = OpenedFiles::default().further_files(paths.iter()).hashes;
        let contents = BTreeSet::from_iter(hashes.values().flatten());
        let bytes = Vec::from_iter(contents.into_iter().flat_map(|it| it.to_le_bytes()));
        OpenedFiles {
            control: xxh3_64(&bytes),
            hashes,
        }
    }

    /// Returns the files of a placement, given those of its control.
    pub(super) fn further_files<'a>(
        &self,
        paths: impl Iterator<Item = &'a PathBuf>,
    ) -> OpenedFiles {
        let stored = paths.filter(|it| !["/proc", "/sys"].iter().any(|live| it.starts_with(live)));
        let further = stored
            .map(|it| it.to_string_lossy())
            .filter(|it| !self.hashes.contains_key(&**it));
        OpenedFiles {
            control: self.control,
            hashes: further.map(|it| (it.to_string(), hash_file(&it))).collect(),
        }
    }

    /// Lists the control's files too, so that a message can name the one that has changed.
    pub(super) fn include(&mut self, control: &OpenedFiles) {
        self.hashes.extend(control.hashes.clone());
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
