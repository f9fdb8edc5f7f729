//! The architecture of a checkpoint, which is part of the hashes that identify its real processes.

use rebound_sim::valkey::Architecture;

/// The length of a binary's hash in a name or an option. A scenario's hash is longer.
const SHORT_HASH_DIGITS: usize = 8;

/// Returns the architecture of the servers or programs that an input of a job names, if any.
pub(super) fn of_input(input: &str) -> Option<Architecture> {
    // A program's command can contain anything, so its option takes precedence.
    let marker = ["--program-hash ", "@"]
        .into_iter()
        .find(|marker| input.contains(marker))?;

    input.split(marker).skip(1).find_map(|rest| {
        let (digits, architecture) = Architecture::untag(rest.split([' ', ',', '"']).next()?);
        let is_hash = digits.len() == SHORT_HASH_DIGITS
            && digits.bytes().all(|byte| byte.is_ascii_hexdigit());
        is_hash.then_some(architecture)
    })
}

#[cfg(test)]
mod tests {
    use super::Architecture::{Aarch64, X86_64};
    use super::of_input;

    #[test]
    fn only_the_hashes_of_real_processes_name_an_architecture() {
        for (input, expected) in [
            ("9.1", None),
            ("dns@0123456789abcdef0123456789abcdef", None),
            ("valkey-9.1.0@5f3a09c1", Some(X86_64)),
            ("9.1, valkey-9.1.0@5f3a09c1-aarch64", Some(Aarch64)),
            (
                r#""valkey-9.1.0@5f3a09c1-aarch64,start-script@77b20c4e""#,
                Some(Aarch64),
            ),
            (
                "--program app=./app-aarch64 --program-hash 5f3a09c1",
                Some(X86_64),
            ),
            (
                r#"["--program app=run @77b20c4e","--program-hash 5f3a09c1-aarch64"]"#,
                Some(Aarch64),
            ),
        ] {
            assert_eq!(of_input(input), expected, "{input}");
        }
    }
}
