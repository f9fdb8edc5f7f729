//! The versions of client libraries.

use derive_more::Display;

/// The major, minor and patch numbers of a library's release.
#[derive(Copy, Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Display)]
#[display("{}.{}.{}", _0[0], _0[1], _0[2])]
pub struct LibraryVersion(pub(crate) [u32; 3]);

impl LibraryVersion {
    /// Reads the leading numbers of a text such as `6.6.0.RELEASE/643bd47`. Two are required.
    pub fn parse(text: &str) -> Option<LibraryVersion> {
        let parts = text
            .trim_start_matches('v')
            .split(|c: char| !c.is_ascii_digit());
        let mut numbers = parts.map(|part| part.parse().ok());

        let major = numbers.next()??;
        let minor = numbers.next()??;
        let patch = numbers.next().flatten().unwrap_or(0);
        Some(LibraryVersion([major, minor, patch]))
    }
}
