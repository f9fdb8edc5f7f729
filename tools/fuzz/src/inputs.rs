//! A target's inputs: its corpus, files from the repository, generated texts, and mutations of
//! these.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};

use flate2::read::GzDecoder;
use rebound_generate::Draw;

use crate::mutation::mutate;
use crate::targets::Target;

/// The size limit for repository files. A bug that a large file triggers shows with a small one
/// too.
const MAX_FILE_BYTES: usize = 24_000;

/// The inputs of a target.
#[derive(Debug)]
pub struct Inputs {
    target: &'static Target,
    corpus: Vec<(String, String)>,
    texts: Vec<String>,
}

impl Inputs {
    /// Loads the inputs of a target.
    ///
    /// # Panics
    /// If a directory or a file cannot be read.
    pub fn of(target: &'static Target) -> Inputs {
        let own = Path::new(env!("CARGO_MANIFEST_DIR"));
        let corpus = files(&own.join("corpus").join(target.name));
        let mut texts: Vec<String> = corpus.iter().map(|(_, text)| text.clone()).collect();
        for (folder, prefix, suffix) in target.files {
            let found = files(&own.join("../..").join(folder)).into_iter();
            let wanted = found.filter(|(name, text)| {
                name.starts_with(prefix) && name.ends_with(suffix) && text.len() <= MAX_FILE_BYTES
            });
            texts.extend(wanted.map(|(_, text)| text));
        }
        texts.extend((target.generate)());
        Inputs {
            target,
            corpus,
            texts,
        }
    }

    /// Returns the name and contents of each corpus file.
    pub fn corpus(&self) -> &[(String, String)] {
        &self.corpus
    }

    /// Returns a mutated input, which is determined by `number`.
    pub fn case(&self, number: u64) -> String {
        let text = self.any(&mut Draw::of(number, "text"));
        self.mutate(text, number)
    }

    /// Returns `text` with a few mutations, which are determined by `seed`.
    pub fn mutate(&self, text: &str, seed: u64) -> String {
        let mut draw = Draw::of(seed, self.target.name);
        let other = self.any(&mut draw);
        mutate(text, other, self.target.is_valid, &mut draw)
    }

    fn any(&self, draw: &mut Draw) -> &str {
        let text: &String = draw.entry(&self.texts);
        text
    }
}

/// Returns the name and decompressed contents of each file in a directory, sorted by name.
fn files(folder: &Path) -> Vec<(String, String)> {
    let read = |path: PathBuf| {
        let name = path.file_name().unwrap_or_default().to_string_lossy();
        let text = if path.extension().is_some_and(|extension| extension == "gz") {
            std::io::read_to_string(GzDecoder::new(fs::File::open(&path)?))?
        } else {
            fs::read_to_string(&path)?
        };
        Ok((name.into_owned(), text))
    };
    let paths = fs::read_dir(folder).and_then(|entries| {
        let paths = entries.map(|entry| Ok(entry?.path()));
        paths.collect::<std::io::Result<BTreeSet<PathBuf>>>()
    });
    let files = paths.and_then(|paths| {
        let files = paths.into_iter().filter(|path| path.is_file());
        files.map(read).collect::<std::io::Result<_>>()
    });
    files.unwrap_or_else(|error| panic!("{}: {error}", folder.display()))
}
