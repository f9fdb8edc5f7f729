//! Checks the refusal of an invalid input.

use crate::support::program::Ended;

/// Asserts that a run ended with one message that contains `parts`, and printed nothing else.
pub fn assert_refused(ended: &Ended, parts: &[&str]) {
    let text = &ended.stderr;
    assert_eq!(
        (ended.code, ended.stdout.as_str()),
        (2, ""),
        "{parts:?}: {text}"
    );
    assert!(text.starts_with("rebound: "), "{parts:?}: {text}");
    assert_eq!(text.matches("rebound: ").count(), 1, "{parts:?}: {text}");
    assert!(!text.contains("panicked"), "{parts:?}: {text}");
    for part in parts {
        assert!(text.contains(part), "{part}: {text}");
    }
}
