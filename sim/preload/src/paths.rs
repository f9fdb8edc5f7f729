//! The part of the file system that a hosted server can see.

use crate::abi::DATA_DIRECTORY;

/// The classification of a path.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub(crate) enum Location {
    /// Something in the private directory. The relative path begins at this offset.
    Private(usize),
    /// The private directory, by its absolute path.
    PrivateRoot,
    /// `/dev/null`.
    Null,
    /// A random device.
    Random,
    /// A shared library or the loader's cache, which may be read. Crash reports load `libgcc_s`.
    Library,
    /// Anything else. It appears not to exist, so that no property of the machine reaches a run.
    Hidden,
}

/// Classifies `path`, given that the working directory is the private directory.
pub(crate) fn locate(path: &[u8]) -> Location {
    let components = || path.split(|byte| *byte == b'/');
    let private = |location| {
        if components().any(|component| component == b"..") {
            Location::Hidden
        } else {
            location
        }
    };
    if path.first() != Some(&b'/') {
        return private(Location::Private(0));
    }
    if let Some(rest) = path.strip_prefix(DATA_DIRECTORY.as_bytes())
        && matches!(rest, [] | [b'/', ..])
        && components().all(|component| component != b"..")
    {
        return match rest.iter().position(|byte| *byte != b'/') {
            Some(start) => Location::Private(DATA_DIRECTORY.len() + start),
            None => Location::PrivateRoot,
        };
    }
    let name = components().next_back().unwrap_or_default();
    match path {
        b"/dev/null" => Location::Null,
        b"/dev/urandom" | b"/dev/random" => Location::Random,
        _ if name
            .split(|byte| *byte == b'.')
            .skip(1)
            .any(|part| part == b"so") =>
        {
            Location::Library
        }
        _ => Location::Hidden,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_private_directory_and_libraries_are_visible() {
        for (path, location) in [
            ("dump.rdb", Location::Private(0)),
            ("/data/nodes.conf", Location::Private(6)),
            ("/data//etc/passwd", Location::Private(7)),
            ("/data", Location::PrivateRoot),
            ("/data/", Location::PrivateRoot),
            ("/database", Location::Hidden),
            ("/data/../etc/passwd", Location::Hidden),
            ("../other/dump.rdb", Location::Hidden),
            ("/proc/cpuinfo", Location::Hidden),
            ("/etc/resolv.sock", Location::Hidden),
            ("/dev/urandom", Location::Random),
            ("/dev/null", Location::Null),
            ("/etc/ld.so.cache", Location::Library),
            ("/opt/bin/../lib/libgcc_s.so.1", Location::Library),
        ] {
            assert_eq!(locate(path.as_bytes()), location, "{path}");
        }
    }
}
