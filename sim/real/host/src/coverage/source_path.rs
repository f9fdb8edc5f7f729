//! Matches the path of a file in a diff against the paths in a binary's line table.

use std::cmp::Reverse;

fn components_from_end(path: &str) -> impl Iterator<Item = &str> {
    path.rsplit('/').filter(|part| !matches!(*part, "" | "."))
}

fn common_suffix(left: &str, right: &str) -> usize {
    let pairs = components_from_end(left).zip(components_from_end(right));
    pairs.take_while(|(left, right)| left == right).count()
}

/// The path of a source file, which may begin with directories that the compiler did not see.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct SourcePath {
    pub(super) text: String,
    /// The number of trailing components that must match.
    significant_components: usize,
}

impl SourcePath {
    /// Creates a path that must match as a whole.
    pub(super) fn from_suffix(text: &str) -> SourcePath {
        SourcePath {
            text: text.to_owned(),
            significant_components: components_from_end(text).count(),
        }
    }

    /// Creates the path of the new side of a diff. `old` is `None` for a new file.
    pub(super) fn of_diff(old: Option<&str>, new: &str) -> SourcePath {
        if let Some(in_repository) = new.strip_prefix("b/") {
            return SourcePath::from_suffix(in_repository);
        }
        // The parent directory tells `src/cluster.c` from `tests/modules/cluster.c`, unless it is
        // the root of one of the two trees.
        let is_below_root = old.is_none_or(|old| common_suffix(old, new) != 1);
        let mut path = SourcePath::from_suffix(new);
        path.significant_components = path
            .significant_components
            .min(1 + usize::from(is_below_root));
        path
    }

    /// Returns the index of the best match.
    ///
    /// Among equally long matches, Valkey's own `src/dict.c` wins over the one below `deps`. Then a
    /// path with code wins, because link-time optimization can list a file under two roots.
    pub(super) fn find_in(
        &self,
        sources: &[String],
        has_code: impl Fn(usize) -> bool,
    ) -> Option<usize> {
        let candidates = sources.iter().enumerate().filter_map(|(index, source)| {
            let common = common_suffix(&self.text, source);
            let depth = components_from_end(source).count();
            // `-fdebug-prefix-map` can leave fewer directories than the diff has.
            let is_match = common >= self.significant_components.min(depth).max(1);
            let is_vendored = components_from_end(source).any(|part| part == "deps");
            is_match.then(|| (Reverse(common), is_vendored, !has_code(index), depth, index))
        });
        candidates.min().map(|(.., index)| index)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn any_prefix_matches_but_another_directory_does_not() {
        let sources = ["/v/deps/client/src/dict.c", "/v/src/dict.c"].map(str::to_owned);
        for (old, new, expected) in [
            ("a/src/dict.c", "b/src/dict.c", Some(1)),
            (
                "a/deps/client/src/dict.c",
                "b/deps/client/src/dict.c",
                Some(0),
            ),
            ("a/deps/other/src/dict.c", "b/deps/other/src/dict.c", None),
            ("a/tests/dict.c", "b/tests/dict.c", None),
            ("tests/dict.c", "tests/dict.c", None),
            ("/x/old/src/dict.c", "/y/new/src/dict.c", Some(1)),
            ("old/dict.c", "new/dict.c", Some(1)),
            ("dict.c.orig", "./dict.c", Some(1)),
            ("a/src/ict.c", "b/src/ict.c", None),
        ] {
            let path = SourcePath::of_diff(Some(old), new);
            assert_eq!(path.find_in(&sources, |_| true), expected, "{new}");
        }
    }

    #[test]
    fn of_two_roots_the_one_with_code_matches() {
        let sources = ["/v/src/a.c", "/v/deps/src/a.c", "/x/y/build/src/a.c"].map(str::to_owned);
        let found = SourcePath::from_suffix("src/a.c").find_in(&sources, |index| index > 0);
        assert_eq!(found, Some(2));
    }
}
