//! File input and output. A regular file is replaced atomically.

mod destination;
mod limits;
mod locks;
mod replacement;

use std::borrow::Cow;
use std::fmt;
use std::fs::File;
use std::io::{Read, Write};
use std::path::{Path, PathBuf};

use rebound_sim::scenario::reword_serde_error;
use rebound_stored::decode;
use serde::Serialize;
use serde::de::DeserializeOwned;

use destination::{Destination, write_to_descriptor};
pub use destination::{is_written_in_place, resolve_links};
pub(crate) use limits::BoundedReader;
pub use locks::{FileLock, lock_as_only_writer, lock_for_update};

/// A file that cannot be read or written. The message names the file.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum FileError {
    #[error("{0}")]
    Read(String),
    #[error("{0}")]
    Write(String),
}

impl FileError {
    fn cannot_write(path: &Path, why: impl fmt::Display) -> FileError {
        FileError::Write(format!("cannot write {}: {why}", path.display()))
    }

    /// Returns the error for a failure to create or replace `path`.
    fn cannot_create(path: &Path, error: &std::io::Error) -> FileError {
        let folder = path.parent();
        let folder = folder.filter(|folder| !folder.as_os_str().is_empty() && !folder.exists());
        match folder {
            Some(folder) => {
                FileError::cannot_write(path, format!("there is no folder {}", folder.display()))
            }
            // This error quotes the temporary file's name, which would confuse the user.
            None if error.get_ref().is_some() && error.kind() != std::io::ErrorKind::Other => {
                FileError::cannot_write(path, std::io::Error::from(error.kind()))
            }
            None => FileError::cannot_write(path, error),
        }
    }

    fn cannot_read(path: &Path, why: impl fmt::Display) -> FileError {
        FileError::Read(format!("cannot read {}: {why}", path.display()))
    }
}

fn folder(path: &Path) -> PathBuf {
    match path.parent() {
        Some(parent) if !parent.as_os_str().is_empty() => parent.to_owned(),
        Some(_) | None => PathBuf::from("."),
    }
}

/// Returns whether `path` is a special file, such as `/dev/null` or a pipe. Those are written in
/// place, never replaced. Opening one can block forever, so they are read only if the user names
/// them, and only once.
pub fn is_special(path: &Path) -> bool {
    std::fs::metadata(path).is_ok_and(|data| !data.is_file() && !data.is_dir())
}

/// Checks a path that is read more than once, or that the user did not name.
///
/// # Errors
/// If it is a special file.
pub fn reject_special(path: &Path) -> Result<(), FileError> {
    if is_special(path) {
        let why = "it is a pipe, a socket or a device: expected a regular file";
        return Err(FileError::cannot_read(path, why));
    }
    Ok(())
}

/// Returns the entries of a folder that have one of `extensions`, sorted by name, without special
/// files.
///
/// # Errors
/// If the folder cannot be read.
pub fn list(folder: &Path, extensions: &[&str]) -> Result<Vec<PathBuf>, FileError> {
    let failed =
        |error| FileError::Read(format!("cannot read folder {}: {error}", folder.display()));
    let mut found = Vec::new();
    for entry in std::fs::read_dir(folder).map_err(failed)? {
        let path = entry.map_err(failed)?.path();
        let extension = path.extension().unwrap_or_default();
        if extensions.iter().any(|wanted| extension == *wanted) && !is_special(&path) {
            found.push(path);
        }
    }
    found.sort_unstable();
    Ok(found)
}

/// Returns whether two paths refer to the same file, which need not exist yet.
pub fn are_same(one: &Path, other: &Path) -> bool {
    let whole = |path: &Path| std::path::absolute(resolve_links(path)).ok();
    one == other || whole(one).is_some_and(|one| Some(one) == whole(other))
}

/// Writes `contents` to `path`. A regular file is replaced atomically and keeps its mode. A
/// descriptor, a pipe or a device is written in place.
///
/// # Errors
/// If the file cannot be written. Its previous contents are then intact.
pub fn write(path: &Path, contents: &[u8]) -> Result<(), FileError> {
    let failed = |error: std::io::Error| FileError::cannot_create(path, &error);
    if path.is_dir() {
        return Err(failed(std::io::ErrorKind::IsADirectory.into()));
    }

    let written = match Destination::of(path) {
        Destination::Descriptor(descriptor) => write_to_descriptor(descriptor, contents),
        Destination::Stream(path) => {
            let stream = File::options().append(true).open(path);
            stream.and_then(|mut stream| stream.write_all(contents))
        }
        Destination::File(target) => replacement::replace(&target, contents),
    };
    written.map_err(failed)
}

/// Writes `value` to `path` atomically, as pretty-printed JSON.
///
/// # Errors
/// As [`fn@write`].
pub fn write_json(path: &Path, value: &impl Serialize) -> Result<(), FileError> {
    let mut text =
        serde_json::to_vec_pretty(value).map_err(|error| FileError::cannot_write(path, error))?;
    text.push(b'\n');
    write(path, &text)
}

/// Checks that a file could be written to `path`. A full disk passes, because it may have space
/// again later.
///
/// # Errors
/// If the file could never be written.
pub fn probe(path: &Path) -> Result<(), FileError> {
    if path.is_dir() {
        return Err(FileError::cannot_write(path, "it is a folder"));
    }

    let probed = match Destination::of(path) {
        Destination::Descriptor(descriptor) => write_to_descriptor(descriptor, &[]),
        // Opening a pipe waits for its reader.
        Destination::Stream(_) => Ok(()),
        Destination::File(target) => replacement::probe(&target),
    };
    probed.map_err(|error| FileError::cannot_create(path, &error))
}

/// Creates `folder` if it is missing, and checks that it is writable.
///
/// # Errors
/// If it cannot be created or written to.
pub fn prepare_folder(folder: &Path) -> Result<(), FileError> {
    std::fs::create_dir_all(folder).map_err(|error| {
        FileError::Write(format!("cannot create {}: {error}", folder.display()))
    })?;
    replacement::probe_folder(folder).map_err(|error| {
        let why = std::io::Error::from(error.kind());
        FileError::Write(format!("cannot write in {}: {why}", folder.display()))
    })
}

/// Opens a file for reading. Unlike `File::open`, this refuses a folder.
fn open_file(path: &Path) -> Result<File, FileError> {
    let unreadable = |error: std::io::Error| FileError::cannot_read(path, error);
    if path.is_dir() {
        return Err(unreadable(std::io::ErrorKind::IsADirectory.into()));
    }
    File::open(path).map_err(unreadable)
}

/// Reads the bytes of a file.
///
/// # Errors
/// If the file cannot be read or exceeds 256 MiB.
pub fn read_bytes(path: &Path) -> Result<Vec<u8>, FileError> {
    read_to_end(BoundedReader::text(open_file(path)?), path)
}

fn read_to_end(mut input: impl Read, name: &Path) -> Result<Vec<u8>, FileError> {
    let mut bytes = Vec::new();
    input
        .read_to_end(&mut bytes)
        .map_err(|error| FileError::cannot_read(name, error))?;
    Ok(bytes)
}

fn decode_file<'a>(bytes: &'a [u8], name: &Path) -> Result<Cow<'a, str>, FileError> {
    let text = decode(bytes).strict();
    text.map_err(|why| FileError::Read(format!("{} {why}", name.display())))
}

/// Reads the text of a file.
///
/// # Errors
/// If the file cannot be read, exceeds 256 MiB, or is not text.
pub fn read_text(path: &Path) -> Result<String, FileError> {
    Ok(decode_file(&read_bytes(path)?, path)?.into_owned())
}

/// Reads the text of a JSON file.
///
/// # Errors
/// If the file cannot be read, exceeds the limits of `BoundedReader::json`, or is not text.
pub fn read_json_text(path: &Path) -> Result<String, FileError> {
    read_json_text_from(open_file(path)?, path)
}

/// Like [`read_json_text`], for any `input`. Errors call it `name`.
///
/// # Errors
/// As [`read_json_text`].
pub fn read_json_text_from(input: impl Read, name: &Path) -> Result<String, FileError> {
    let bytes = read_to_end(BoundedReader::json(input), name)?;
    Ok(decode_json(&bytes, name, None)?.into_owned())
}

/// Decodes JSON that a [`BoundedReader`] has read. `log_field` is that of a log.
fn decode_json<'a>(
    bytes: &'a [u8],
    name: &Path,
    log_field: Option<&'static str>,
) -> Result<Cow<'a, str>, FileError> {
    let text = decode_file(bytes, name)?;

    // The reader can count JSON values only in UTF-8, so a converted text is counted again.
    if let Cow::Owned(converted) = &text {
        let mut reader = BoundedReader::json_log(converted.as_bytes(), log_field);
        std::io::copy(&mut reader, &mut std::io::sink())
            .map_err(|error| FileError::cannot_read(name, error))?;
    }
    Ok(text)
}

/// Reads JSON from `path`.
///
/// # Errors
/// As [`read_json_text`], and if the file is not `what`.
pub fn read_json<T: DeserializeOwned>(path: &Path, what: &str) -> Result<T, FileError> {
    parse_json(&read_json_text(path)?, path, what)
}

/// Like [`read_json`], but the top-level array `field` can have any length. `T` must store its
/// elements compactly, because only each of them is limited.
///
/// # Errors
/// As [`read_json`].
pub fn read_json_log<T: DeserializeOwned>(
    path: &Path,
    what: &str,
    field: &'static str,
) -> Result<T, FileError> {
    let bytes = read_to_end(BoundedReader::json_log(open_file(path)?, Some(field)), path)?;
    parse_json(&decode_json(&bytes, path, Some(field))?, path, what)
}

/// Deserializes JSON. Every stored format is read through this one reader type, so that its
/// deserializer is compiled once.
///
/// # Errors
/// If the text is not a `T`.
pub fn deserialize<T: DeserializeOwned>(text: &str) -> serde_json::Result<T> {
    serde_json::from_reader(text.as_bytes())
}

/// Deserializes the `text` of the file at `path`.
///
/// # Errors
/// If it is not `what`.
pub(crate) fn parse_json<T: DeserializeOwned>(
    text: &str,
    path: &Path,
    what: &str,
) -> Result<T, FileError> {
    deserialize(text).map_err(|error| {
        let line = error.line();
        let column = error.column();
        let why = reword_serde_error(&error.to_string());
        FileError::Read(format!(
            "{} is not {what}: {why} (line {line}, column {column})",
            path.display()
        ))
    })
}
