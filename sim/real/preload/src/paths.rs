//! Classifies file paths, to restrict a sandboxed server's view of the file system.

use crate::abi::DATA_DIRECTORY;

/// The classification of a path.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub(crate) enum SandboxPathKind {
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
pub(crate) fn locate(path: &[u8]) -> SandboxPathKind {
    let components = || path.split(|byte| *byte == b'/');
    // A path with `..` could lead out of the private directory.
    let unless_escaping = |kind| {
        if components().any(|component| component == b"..") {
            SandboxPathKind::Hidden
        } else {
            kind
        }
    };

    if path.first() != Some(&b'/') {
        return unless_escaping(SandboxPathKind::Private(0));
    }

    if let Some(rest) = path.strip_prefix(DATA_DIRECTORY.as_bytes())
        && matches!(rest, [] | [b'/', ..])
        && components().all(|component| component != b"..")
    {
        return match rest.iter().position(|byte| *byte != b'/') {
            Some(start) => SandboxPathKind::Private(DATA_DIRECTORY.len() + start),
            None => SandboxPathKind::PrivateRoot,
        };
    }

    // Of all other files, only these devices and shared libraries are visible.
    let name = components().next_back().unwrap_or_default();
    match path {
        b"/dev/null" => SandboxPathKind::Null,
        b"/dev/urandom" | b"/dev/random" => SandboxPathKind::Random,
        _ if name
            .split(|byte| *byte == b'.')
            .skip(1)
            .any(|part| part == b"so") =>
        {
            SandboxPathKind::Library
        }
        _ => SandboxPathKind::Hidden,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_private_directory_and_libraries_are_visible() {
        for (path, kind) in [
            ("dump.rdb", SandboxPathKind::Private(0)),
            ("/data/nodes.conf", SandboxPathKind::Private(6)),
            ("/data//etc/passwd", SandboxPathKind::Private(7)),
            ("/data", SandboxPathKind::PrivateRoot),
            ("/data/", SandboxPathKind::PrivateRoot),
            ("/database", SandboxPathKind::Hidden),
            ("/data/../etc/passwd", SandboxPathKind::Hidden),
            ("../other/dump.rdb", SandboxPathKind::Hidden),
            ("/proc/cpuinfo", SandboxPathKind::Hidden),
            ("/etc/resolv.sock", SandboxPathKind::Hidden),
            ("/dev/urandom", SandboxPathKind::Random),
            ("/dev/null", SandboxPathKind::Null),
            ("/etc/ld.so.cache", SandboxPathKind::Library),
            ("/opt/bin/../lib/libgcc_s.so.1", SandboxPathKind::Library),
        ] {
            assert_eq!(locate(path.as_bytes()), kind, "{path}");
        }
    }
}
