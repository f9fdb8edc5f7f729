//! The warning for a command or a recording that comes from the other architecture.

use std::sync::Once;

use rebound_sim::valkey::Architecture;

use crate::output::print_warning;

/// The digits of a hash in a printed command.
const PRINTED_DIGITS: usize = 8;

/// Splits the value of an option into its digits and, if it shows one, its architecture. Only a
/// printed hash implies x86-64, because the whole hashes in JSON never have a suffix.
pub fn split_hash(hash: &str) -> (&str, Option<Architecture>) {
    let (digits, architecture) = Architecture::untag(hash);
    let is_known = digits != hash || digits.len() == PRINTED_DIGITS;
    (digits, is_known.then_some(architecture))
}

/// Returns whether `origin` is the other architecture, and warns the first time that it is.
pub fn warn_if_foreign(origin: Option<Architecture>) -> bool {
    static WARNING: Once = Once::new();

    let Some(mismatch) = origin.and_then(Architecture::mismatch) else {
        return false;
    };
    WARNING.call_once(|| {
        print_warning(&format!(
            "{mismatch}; to find a seed for this machine, repeat the test or the sweep here"
        ));
    });
    true
}

/// Returns whether a recorded hash names another build for this architecture than `found`. If it is
/// for the other architecture, this function warns instead.
pub fn is_other_build(recorded: &str, found: &str) -> bool {
    let recorded = recorded.to_ascii_lowercase();
    let (digits, origin) = split_hash(&recorded);
    !warn_if_foreign(origin) && !found.starts_with(digits)
}
