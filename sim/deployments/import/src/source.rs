//! The text of the input files, as lines that know their place.

use std::cell::Cell;
use std::fs::File;
use std::io::Read;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use derive_more::Display;
use itertools::Itertools;
use rebound_sim::scenario::is_node_name;
use rebound_stored::{decode, distinct_text, has_byte_order_mark};
use wildmatch::WildMatchPattern;

/// The size of the largest input. The stock `valkey.conf` has about 130 KB.
pub(crate) const MAX_BYTES: usize = 4 << 20;

/// A line's file and number from 1. It displays as `FILE:LINE`.
#[derive(Clone, Default, Display)]
#[display("{file}:{line}")]
pub struct InputPlace {
    pub file: Arc<str>,
    pub line: usize,
    /// The name of the server that gave this line, if the prompts of a session tell servers apart.
    pub server: Option<Arc<str>>,
}

impl InputPlace {
    /// Returns one line at this place.
    pub(crate) fn with_text(&self, text: impl Into<String>) -> InputLine {
        InputLine {
            place: self.clone(),
            text: text.into(),
        }
    }

    /// Returns the lines of a generated text, all at this place.
    pub(crate) fn with_lines(&self, text: &str) -> Vec<InputLine> {
        text.lines().map(|line| self.with_text(line)).collect()
    }
}

/// A line of an input. It has no `Debug`, because it may hold a password.
#[derive(Clone)]
pub struct InputLine {
    pub place: InputPlace,
    pub text: String,
}

impl InputLine {
    /// Returns whether the line is neither blank nor a comment.
    pub(crate) fn has_content(&self) -> bool {
        let text = self.text.trim_ascii_start();
        !text.is_empty() && !text.starts_with('#')
    }
}

/// Returns the text of `lines`, without a final line end.
pub(crate) fn join_lines(lines: &[InputLine]) -> String {
    lines.iter().map(|line| &line.text).join("\n")
}

/// Splits the text of `file`, which may have any line ends.
fn split_lines(file: &Arc<str>, text: &str) -> Vec<InputLine> {
    // A terminal adds a second CR to the line ends of `INFO`.
    let lines = text
        .lines()
        .flat_map(|line| line.trim_end_matches('\r').split('\r'));
    let number = |(line, text): (usize, &str)| {
        let place = InputPlace {
            file: Arc::clone(file),
            line,
            server: None,
        };
        place.with_text(text)
    };
    (1..).zip(lines).map(number).collect()
}

/// Returns the name of an input in messages.
pub fn display_name(path: &Path) -> String {
    if path == Path::new("-") {
        "standard input".to_owned()
    } else {
        path.display().to_string()
    }
}

/// A file of the command line or of a ConfigMap, to which other inputs can refer by name.
#[derive(Clone)]
pub struct InputText {
    pub path: PathBuf,
    pub lines: Vec<InputLine>,
    /// Whether the file began with a byte order mark, which `lines` lacks.
    pub has_byte_order_mark: bool,
    /// Whether it is an entry of a ConfigMap or a Secret.
    pub is_embedded: bool,
    /// Whether it is part of another input, and so describes no process of its own.
    pub is_used: Cell<bool>,
}

/// The paths and the lines of some inputs, from which they can be imported again.
pub type GivenTexts = Vec<(PathBuf, Vec<InputLine>)>;

impl InputText {
    /// Returns a file of the command line.
    pub fn new(path: PathBuf, lines: Vec<InputLine>) -> InputText {
        InputText {
            path,
            lines,
            has_byte_order_mark: false,
            is_embedded: false,
            is_used: Cell::new(false),
        }
    }

    /// Reads a file from disk.
    pub fn read(path: &Path) -> Result<InputText, String> {
        let mut bytes = Vec::new();
        File::open(path)
            .and_then(|file| file.take(MAX_BYTES as u64 + 1).read_to_end(&mut bytes))
            .map_err(|why| format!("cannot read {}: {why}", path.display()))?;
        InputText::decode(path, &bytes)
    }

    /// Decodes the content of `path`, which is `-` for standard input.
    pub fn decode(path: &Path, bytes: &[u8]) -> Result<InputText, String> {
        let file: Arc<str> = display_name(path).into();
        if bytes.len() > MAX_BYTES {
            return Err(format!(
                "{file} is larger than 4 MiB: pass only the part that describes the servers"
            ));
        }

        // A server reads bytes, so a comment or a password may have any encoding.
        let has_byte_order_mark = has_byte_order_mark(bytes);
        let mut text = decode(bytes)
            .lossy()
            .map_err(|why| format!("{file} {why}"))?;
        if !has_byte_order_mark {
            text = distinct_text(bytes).into();
        }

        Ok(InputText {
            has_byte_order_mark,
            ..InputText::new(path.to_owned(), split_lines(&file, &text))
        })
    }
}

/// Returns the texts whose paths share the longest ending with `path`, which may have wildcards.
pub(crate) fn find_by_path<'t>(
    texts: impl IntoIterator<Item = &'t InputText>,
    path: &str,
) -> Vec<&'t InputText> {
    let shared_parts = |text: &&InputText| {
        let parts = text
            .path
            .iter()
            .rev()
            .zip(path.rsplit(['/', '\\']).filter(|part| !part.is_empty()));
        parts
            .take_while(|(part, pattern)| matches_glob(&part.to_string_lossy(), pattern))
            .count()
    };

    let mut found = texts
        .into_iter()
        .filter(|text| shared_parts(text) > 0)
        .max_set_by_key(shared_parts);
    if !path.contains('*') {
        found.truncate(1);
    }
    found.sort_by_key(|text| &text.path);
    found
}

/// Returns whether `text` matches `pattern`, in which `*` stands for any text.
pub(crate) fn matches_glob(text: &str, pattern: &str) -> bool {
    // No input has a zero byte, so this turns the wildcard for one character off.
    WildMatchPattern::<'*', '\0'>::new(pattern).matches(text)
}

/// Returns whether `text` matches one of the patterns in `list`, which spaces separate.
pub(crate) fn is_listed(text: &str, list: &str) -> bool {
    list.split_whitespace()
        .any(|pattern| matches_glob(text, pattern))
}

/// Returns the name in a scenario of the node at this address, if that is a valid name.
pub(crate) fn node_name(host: &str, port: &str) -> Option<String> {
    let is_ip = host.parse::<std::net::IpAddr>().is_ok();
    let name = match port.parse::<u16>().ok()? {
        0 => host.to_owned(),
        6379 if !is_ip => host.to_owned(),
        port if host.contains(':') => format!("[{host}]:{port}"),
        port => format!("{host}:{port}"),
    };
    is_node_name(&name).then_some(name)
}
