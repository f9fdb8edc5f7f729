//! Standard input as a file named `-`.

use std::io::{Read, stdin};
use std::sync::OnceLock;

/// The argument that stands for standard input.
pub const ARGUMENT: &str = "-";

/// The size of the largest input. One more byte is read, so that callers notice the excess.
pub const MAX_BYTES: u64 = 256 << 20;

static BYTES: OnceLock<Result<Vec<u8>, String>> = OnceLock::new();

/// Returns standard input if [`bytes`] has read it, and never waits for it.
pub fn bytes_if_read() -> Option<&'static [u8]> {
    BYTES.get()?.as_deref().ok()
}

/// Returns all of standard input. It can be read only once, and a command may need it twice.
pub fn bytes() -> Result<&'static [u8], String> {
    let read = BYTES.get_or_init(|| {
        let mut bytes = Vec::new();
        let read = stdin().take(MAX_BYTES + 1).read_to_end(&mut bytes);
        read.map(|_| bytes).map_err(|error| error.to_string())
    });
    read.as_deref().map_err(String::clone)
}
