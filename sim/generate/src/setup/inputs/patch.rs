//! The recognition of settings and commands among the words of a patch.

use std::collections::BTreeSet;

/// The words of the changed functions, in the forms that names are compared with.
pub(super) struct PatchMentions {
    /// Each word after [`fold`].
    folded: BTreeSet<String>,
    /// The words in upper case, and the parts of such words as `BLOCKED_WAIT`.
    keywords: BTreeSet<String>,
}

/// Returns a name in lower case without separators, so that all styles of it are equal.
fn fold(name: &str) -> String {
    name.replace(['-', '_', ' '], "").to_ascii_lowercase()
}

impl PatchMentions {
    pub(super) fn new(words: &BTreeSet<String>) -> PatchMentions {
        let upper = words
            .iter()
            .filter(|word| !word.contains(char::is_lowercase));
        PatchMentions {
            folded: words.iter().map(|word| fold(word)).collect(),
            keywords: upper
                .flat_map(|word| word.split('_'))
                .map(str::to_owned)
                .collect(),
        }
    }

    pub(super) fn has_setting(&self, name: &str) -> bool {
        let wanted = fold(name);
        // A name of one word, such as `timeout`, is part of too many identifiers.
        self.folded.contains(&wanted)
            || (name.contains('-') && self.folded.iter().any(|word| word.contains(&wanted)))
    }

    /// Returns whether the words have a command's name, or a function such as `xaddCommand`,
    /// `clusterReset` or `clusterCommandSetSlot`.
    pub(super) fn has_command(&self, name: &str) -> bool {
        let has_function = |name: &str| self.folded.contains(&fold(name));
        let is_named = match name.split_once(' ') {
            Some((container, subcommand)) => {
                let prefix = fold(container);
                let has_container = self.folded.iter().any(|word| word.starts_with(&prefix));
                (has_container && self.keywords.contains(subcommand))
                    || has_function(name)
                    || has_function(&format!("{container}Command{subcommand}"))
            }
            None => self.keywords.contains(name),
        };
        is_named
            || ["Command", "GenericCommand"]
                .iter()
                .any(|suffix| has_function(&format!("{name}{suffix}")))
    }
}
