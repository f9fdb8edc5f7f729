//! The meaning of version names in files that earlier releases of Rebound have written.

use super::release::ServerRelease;
use super::table::{RULE_CHANGES, RuleChange};

/// The patches that the names of Valkey's lines meant up to `b33b1f9`, which stored those names.
pub const FORMER_PATCHES: [&str; 6] = ["7.2.7", "8.0.1", "8.1.8", "9.0.5", "9.1.2", "9.2.0"];

/// The remedies that upstream has released, each with the source of its change.
pub const SHIPPED_REMEDIES: [(&str, &str); 4] = [
    ("answers-by-voter", "PR 4655"),
    ("curable-refusals", "PR 4700"),
    ("no-late-votes", "PR 4655"),
    ("expire-down-reports", "PR 4913"),
];

/// Returns the change that has replaced the remedy `name`.
pub(super) fn shipped_remedy(name: &str) -> Option<&'static RuleChange> {
    let (_, source) = SHIPPED_REMEDIES.iter().find(|(known, _)| *known == name)?;
    let mut changes = RULE_CHANGES.iter();
    changes.find(|change| change.source.contains(source))
}

/// Returns the version `name` with `patch` wherever it names the line of that patch, as in
/// `9.1+target-holds`.
pub fn with_patch(name: &str, patch: &str) -> String {
    const SEPARATORS: [char; 2] = ['+', ' '];
    let line = ServerRelease::parse(patch).map(ServerRelease::line_name);

    let replace = |part: &str| {
        let word = part.trim_end_matches(SEPARATORS);
        if line.as_deref() == Some(word) {
            part.replacen(word, patch, 1)
        } else {
            part.to_owned()
        }
    };
    name.split_inclusive(SEPARATORS).map(replace).collect()
}

/// Returns today's name of the version that a stored result calls `name`.
pub fn stored_version_name(name: &str) -> String {
    let patches = FORMER_PATCHES.iter();
    patches.fold(name.to_owned(), |name, patch| with_patch(&name, patch))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_name_of_a_line_gets_its_former_patch() {
        for (stored, today) in [
            ("9.1", "9.1.2"),
            ("9.1.5", "9.1.5"),
            ("redis-8.0", "redis-8.0"),
            ("9.0+target-holds but x", "9.0.5+target-holds but x"),
            ("8.1 with capa of 9.2", "8.1.8 with capa of 9.2.0"),
        ] {
            assert_eq!(stored_version_name(stored), today);
        }
    }
}
