//! The source code of a program, in which the options of a recipe may already stand.
//!
//! The traffic shows few of a client's settings. Without its source, a report could not mark the
//! options that a user has just pasted.

use std::collections::BTreeSet;
use std::ffi::OsStr;
use std::fs;
use std::path::{Path, PathBuf};

use rebound_stored::decode;

use crate::selection::READ_TIMEOUT_NAMES;
use crate::source::RecipeOption;

/// The folders of installed packages and of Python's own modules, which begin with these names.
const FOREIGN_FOLDERS: [&str; 4] = ["site-packages", "dist-packages", "node_modules", "python3."];

/// The starts of a line that is only a comment.
const COMMENT_STARTS: [&str; 4] = ["#", "//", "/*", "*"];

/// A larger file is generated, and has the code of libraries too.
const MAX_FILE_BYTES: u64 = 256 * 1024;

/// The names and numbers in the program's own files of one language, without comment lines.
#[derive(Default)]
pub(crate) struct ProgramSource {
    words: Vec<String>,
}

impl ProgramSource {
    /// Reads those of the `opened` files that are in the language of `recipe_file`.
    pub(crate) fn read(recipe_file: &str, opened: &BTreeSet<PathBuf>) -> ProgramSource {
        let extensions = source_extensions(recipe_file);

        let mut source = ProgramSource::default();
        for path in opened.iter().filter(|path| !is_foreign(path)) {
            let path = uncompiled(path);
            let extension = path.extension().and_then(OsStr::to_str).unwrap_or_default();
            if extensions.contains(&extension)
                && fs::metadata(&path).is_ok_and(|file| file.len() <= MAX_FILE_BYTES)
                && let Ok(bytes) = fs::read(&path)
            {
                source.add(&decode(&bytes).unchecked());
            }
        }
        source
    }

    pub(crate) fn add(&mut self, text: &str) {
        for line in text.lines().map(str::trim_start) {
            if !COMMENT_STARTS.iter().any(|start| line.starts_with(start)) {
                self.words.extend(words_of(line).map(str::to_owned));
            }
        }
    }

    /// Returns whether it has each line of `option`, with the same values. Quotes and punctuation
    /// may differ, as between a dictionary and keyword arguments.
    pub(crate) fn has(&self, option: &RecipeOption<'_>, longest_timeout: u64) -> bool {
        option.code.iter().all(|line| {
            let words: Vec<&str> = words_of(line).collect();
            let constant = words.iter().find(|word| READ_TIMEOUT_NAMES.contains(word));
            let is_short = |name: &&str| {
                self.value_of(name)
                    .is_some_and(|seconds| seconds <= longest_timeout)
            };
            self.has_words(&words) && constant.is_none_or(is_short)
        })
    }

    fn has_words(&self, words: &[&str]) -> bool {
        words.is_empty() || self.words.windows(words.len()).any(|own| own == words)
    }

    /// Returns the number after the first mention of a constant, which is its definition.
    fn value_of(&self, name: &str) -> Option<u64> {
        let index = self.words.iter().position(|word| word == name)?;
        self.words.get(index + 1)?.parse().ok()
    }
}

/// Returns the extensions of the source files that a program in the language of `recipe_file` opens.
fn source_extensions(recipe_file: &str) -> &'static [&'static str] {
    match Path::new(recipe_file).extension().and_then(OsStr::to_str) {
        Some("py") => &["py"],
        Some("mjs") => &["js", "mjs", "cjs", "ts", "mts"],
        _ => &[],
    }
}

fn words_of(line: &str) -> impl Iterator<Item = &str> {
    line.split(|c: char| !c.is_alphanumeric() && c != '_')
        .filter(|word| !word.is_empty())
}

fn is_foreign(path: &Path) -> bool {
    let mut folders = path.iter().filter_map(OsStr::to_str);
    folders.any(|folder| FOREIGN_FOLDERS.iter().any(|name| folder.starts_with(name)))
}

/// Returns the source of a file such as `__pycache__/app.cpython-311.pyc`, which Python opens in
/// its place.
fn uncompiled(path: &Path) -> PathBuf {
    if let Some(cache) = path
        .parent()
        .filter(|folder| folder.ends_with("__pycache__"))
        && let Some(name) = path.file_name().and_then(OsStr::to_str)
        && let Some((module, _)) = name.split_once('.')
    {
        cache.with_file_name(format!("{module}.py"))
    } else {
        path.to_owned()
    }
}
