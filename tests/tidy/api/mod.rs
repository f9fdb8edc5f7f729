//! The public Rust API keeps everything that a release had.
//!
//! `releases/` holds a listing of each release. The current listing comes from rustdoc's JSON,
//! which is unstable, so these tests run through `.ci/api` and not with `cargo test` alone. To
//! record a release, run `.ci/api` and copy `target/api/listing.txt` to `releases/COMMIT.txt`.
//!
//! The comparison is stricter than the compiler in one respect: it reports every changed
//! signature, even one that still accepts all old callers.

mod listing;
mod rustdoc;
mod signature;
mod tests;

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::PathBuf;

use crate::repository::{read, root};
use rustdoc::Crates;

#[test]
#[ignore = "needs rustdoc's JSON: run .ci/api"]
fn the_public_api_keeps_what_was_released() {
    let folder = std::env::var_os("REBOUND_RUSTDOC_JSON").expect("`.ci/api` sets the variable");
    let folder = PathBuf::from(folder);
    let current = listing::of(&Crates::read(&folder));
    let text: String = current.iter().map(|line| format!("{line}\n")).collect();
    fs::write(folder.join("listing.txt"), text).expect("a writable folder");
    let breaks = breaks(&released(), &current, &read("CHANGELOG.md"));
    assert!(breaks.is_empty(), "\n{}\n", breaks.join("\n"));
}

/// The lines of all releases.
pub fn released() -> BTreeSet<String> {
    let files = fs::read_dir(root().join("tests/tidy/api/releases")).expect("the listings");
    let mut lines = BTreeSet::new();
    for file in files {
        let text = fs::read_to_string(file.expect("a directory entry").path());
        lines.extend(text.expect("a listing").lines().map(str::to_owned));
    }
    assert!(!lines.is_empty(), "no release is listed");
    lines
}

/// Splits a line into its subject, its keyword and the details.
pub fn parts(line: &str) -> (&str, &str, &str) {
    let (subject, rest) = line.split_once(' ').unwrap_or((line, ""));
    let (keyword, details) = rest.split_once(' ').unwrap_or((rest, ""));
    (subject, keyword, details)
}

/// Describes each way in which `current` breaks the promise made by `released`.
fn breaks(released: &BTreeSet<String>, current: &BTreeSet<String>, changelog: &str) -> Vec<String> {
    let aliases = Aliases::of(current);
    let mut breaks = Vec::new();
    let mut promised = BTreeSet::new();
    for line in released {
        let renamed = aliases.canonicalize(line);
        let (subject, keyword, details) = parts(&renamed);
        let holds = match keyword {
            "is" => subject == details,
            // A default for a required item breaks no implementation.
            "required" => true,
            // Documenting a hidden item breaks no program.
            "hidden" => true,
            _ => current.contains(&renamed),
        };
        if !holds {
            breaks.push(format!("removed or changed: {line}"));
        }
        promised.insert(renamed);
    }
    let known: BTreeSet<&str> = promised.iter().map(|line| parts(line).0).collect();
    let with_keyword = |lines: &'_ BTreeSet<String>, wanted: &str| -> BTreeSet<String> {
        let lines = lines.iter().map(|line| parts(line));
        let matching = lines.filter(|(_, keyword, _)| *keyword == wanted);
        matching.map(|(subject, ..)| subject.to_owned()).collect()
    };
    let was_exhaustive = with_keyword(&promised, "exhaustive");
    let is_exhaustive = with_keyword(current, "exhaustive");
    let variants = with_keyword(current, "variant");
    // A hidden item that no release had is internal, and so is everything inside it.
    let hidden = with_keyword(current, "hidden");
    let is_internal = |path: &str| {
        let mut parents = path.match_indices("::").map(|(end, _)| &path[..end]);
        hidden.contains(path) || parents.any(|it| hidden.contains(it) && !known.contains(it))
    };
    let is_new_type =
        |path: &str| !known.contains(path) && !variants.contains(path) && !is_internal(path);
    let mut exhaustive_new_types = BTreeSet::new();
    for line in current.difference(&promised) {
        let (subject, keyword, _) = parts(line);
        let Some((owner, member)) = subject.rsplit_once("::") else {
            continue;
        };
        match keyword {
            "required" if known.contains(owner) => {
                breaks.push(format!("new trait item without a default: {subject}"));
            }
            "variant" | "field" if was_exhaustive.contains(owner) => {
                let is_new = !released_member(&promised, subject, keyword);
                let short_owner = last_segment(owner);
                let mut names = aliases.paths_of(owner).map(last_segment);
                if is_new && !names.any(|name| is_listed(changelog, name, member)) {
                    breaks.push(format!(
                        "new {keyword} of an exhaustive type: {subject}; \
                         if it cannot be avoided, list `{short_owner}::{member}` in CHANGELOG.md"
                    ));
                }
            }
            "variant" | "field" if is_exhaustive.contains(owner) && is_new_type(owner) => {
                exhaustive_new_types.insert(owner);
            }
            _ => {}
        }
    }
    let new_types = exhaustive_new_types.into_iter();
    breaks.extend(new_types.map(|path| format!("new type without #[non_exhaustive]: {path}")));
    breaks
}

fn last_segment(path: &str) -> &str {
    path.rsplit("::").next().unwrap_or(path)
}

/// Returns whether the changelog has `Owner::member` or `Owner::{other, member}`.
fn is_listed(changelog: &str, owner: &str, member: &str) -> bool {
    let spans = changelog.split('`');
    let lists = spans.filter_map(|span| span.strip_prefix(owner)?.strip_prefix("::"));
    let mut members = lists.flat_map(|list| list.trim_matches(['{', '}']).split(", "));
    members.any(|listed| listed == member)
}

/// Whether a release had this field or variant, of any type.
fn released_member(promised: &BTreeSet<String>, subject: &str, keyword: &str) -> bool {
    let start = format!("{subject} {keyword}");
    let next = promised.range(start.clone()..).next();
    next.is_some_and(|line| line.starts_with(&start))
}

/// Renamed types without a public path, and renamed generic parameters. Released signatures show
/// these names, but no program can write them.
const UNNAMEABLE: [(&str, &str); 5] = [
    ("MOST", "MAX"),
    ("Mark", "TimelineFindingMarker"),
    ("MemberState", "ClusterStateReport"),
    ("Often", "CommandOutcomeStats"),
    ("Progress", "CommandEventKind"),
];

/// The canonical path of each type that has several public paths.
struct Aliases<'a>(BTreeMap<&'a str, &'a str>);

impl<'a> Aliases<'a> {
    fn of(listing: &'a BTreeSet<String>) -> Aliases<'a> {
        let lines = listing.iter().map(|line| parts(line));
        let aliases = lines.filter(|(_, keyword, _)| *keyword == "is");
        let aliases = aliases.map(|(path, _, target)| (path, target));
        Aliases(aliases.chain(UNNAMEABLE).collect())
    }

    /// Returns a type's canonical path and its other paths.
    fn paths_of(&self, canonical: &'a str) -> impl Iterator<Item = &'a str> {
        let others = self.0.iter().filter(move |(_, to)| **to == canonical);
        others.map(|(path, _)| *path).chain([canonical])
    }

    /// Rewrites every path in `line`, so that a type compares equal after it has moved.
    fn canonicalize(&self, line: &str) -> String {
        let ends_path = |c: char| !(c.is_alphanumeric() || c == '_' || c == ':');
        let mut renamed = String::new();
        for piece in line.split_inclusive(ends_path) {
            let prefixes = piece.match_indices(|c| c == ':' || ends_path(c));
            let mut ends = prefixes.map(|(end, _)| end).chain([piece.len()]);
            match ends.find_map(|end| Some((self.0.get(&piece[..end])?, &piece[end..]))) {
                Some((canonical, rest)) => renamed.extend([*canonical, rest]),
                None => renamed.push_str(piece),
            }
        }
        renamed
    }
}
