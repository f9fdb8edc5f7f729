//! The destination of an output path, which decides how it is written.

use std::fs::{self, File};
use std::io::{self, Write};
use std::iter::successors;
use std::os::fd::{AsFd, AsRawFd, BorrowedFd, RawFd};
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

use filedescriptor::FileDescriptor;

use super::{folder, is_special};

/// The most links that Linux follows in one lookup.
const MAX_LINKS: usize = 40;

/// The place to which an output path leads.
pub(super) enum Destination {
    /// A descriptor of this process, such as `/dev/stdout`. Its duplicate shares the position with
    /// the other writers, such as the shell of a CI job.
    Descriptor(RawFd),
    /// A pipe, a device, or a descriptor of another process, such as a container's `/proc/1/fd/1`.
    Stream(PathBuf),
    /// A regular file or a free name, without a link at its end.
    File(PathBuf),
}

impl Destination {
    pub(super) fn of(path: &Path) -> Destination {
        if let Some(descriptor) = link_chain(path).find_map(|link| named_descriptor(&link)) {
            return descriptor;
        }
        if is_special(path) {
            return Destination::Stream(path.to_owned());
        }

        // A replacement would cut the stream off from its file, as in `--summary log >> log`.
        let stdout = io::stdout();
        let stderr = io::stderr();
        let mut streams = [stdout.as_fd(), stderr.as_fd()].into_iter();
        match streams.find(|stream| is_open_as(path, *stream)) {
            Some(stream) => Destination::Descriptor(stream.as_raw_fd()),
            None => Destination::File(resolve_links(path)),
        }
    }
}

/// Returns whether a write to `path` goes to an open descriptor, a pipe or a device, and so replaces
/// nothing.
pub fn is_written_in_place(path: &Path) -> bool {
    !matches!(Destination::of(path), Destination::File(_))
}

/// Writes to a descriptor of this process. Without `contents`, it only checks that it can.
pub(super) fn write_to_descriptor(descriptor: RawFd, contents: &[u8]) -> io::Result<()> {
    let mut duplicate = FileDescriptor::dup(&descriptor)
        .map_err(|_| io::Error::other(format!("descriptor {descriptor} is not open")))?;
    if contents.is_empty() {
        return duplicate.write(contents).map(drop);
    }
    duplicate.write_all(contents)
}

/// Resolves symbolic links, so that a write replaces or creates the target and keeps the link.
pub fn resolve_links(path: &Path) -> PathBuf {
    fs::canonicalize(path).unwrap_or_else(|_| link_chain(path).last().unwrap_or_default())
}

/// Returns `path`, and then the target of each link in turn.
fn link_chain(path: &Path) -> impl Iterator<Item = PathBuf> {
    let target = |link: &PathBuf| Some(link.with_file_name("").join(fs::read_link(link).ok()?));
    successors(Some(path.to_owned()), target).take(MAX_LINKS)
}

/// Returns the destination if `path` is an entry in the list of a process's descriptors.
fn named_descriptor(path: &Path) -> Option<Destination> {
    let descriptor: RawFd = path.file_name()?.to_str()?.parse().ok()?;
    let list = fs::canonicalize(folder(path)).ok()?;
    if !list.ends_with("fd") {
        return None;
    }

    // On Linux, `/dev/fd` is a link into `/proc`.
    let is_own = list == Path::new("/dev/fd")
        || fs::canonicalize("/proc/self").is_ok_and(|own| list.starts_with(own));
    if is_own {
        Some(Destination::Descriptor(descriptor))
    } else if list.starts_with("/proc") {
        Some(Destination::Stream(path.to_owned()))
    } else {
        None
    }
}

fn is_open_as(path: &Path, descriptor: BorrowedFd<'_>) -> bool {
    let open = descriptor.try_clone_to_owned();
    let open = open.and_then(|duplicate| File::from(duplicate).metadata());
    match (fs::metadata(path), open) {
        (Ok(named), Ok(open)) => named.dev() == open.dev() && named.ino() == open.ino(),
        _ => false,
    }
}
