//! The public Rust API keeps everything that a release had, and grows only by listed entry points.
//!
//! `releases/union.txt` lists what any release had. The current listing comes from rustdoc's JSON,
//! which is unstable, so these tests run through `.ci/api` and not with `cargo test` alone.
//! `.ci/record-release` adds the listing of a release.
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

use crate::repository::read;
use rustdoc::Crates;

#[test]
#[ignore = "needs rustdoc's JSON: run .ci/api"]
fn the_public_api_keeps_what_was_released() {
    let folder = std::env::var_os("REBOUND_RUSTDOC_JSON").expect("`.ci/api` sets the variable");
    let folder = PathBuf::from(folder);
    let current = listing::of(&Crates::read(&folder));
    let released = released();
    let stable = stable_lines(&released, &current);
    let text: String = stable.iter().map(|line| format!("{line}\n")).collect();
    fs::write(folder.join("listing.txt"), text).expect("a writable folder");
    let page = read("docs/appendix/rust-api.md");
    let catalogues = paths_in_table(&page, "Catalogue");
    let mut breaks = breaks(&released, &current, &catalogues);
    let entry_points = paths_in_table(&page, "Entry point");
    breaks.extend(
        unlisted_additions(&released, &current, &catalogues, &entry_points)
            .iter()
            .map(|path| {
                format!(
                    "new documented item: {path}; make it private or #[doc(hidden)], \
                 or list it as an entry point in docs/appendix/rust-api.md"
                )
            }),
    );
    assert!(breaks.is_empty(), "\n{}\n", breaks.join("\n"));
}

/// Returns the paths in the table of `page` whose first column has `heading`.
fn paths_in_table<'p>(page: &'p str, heading: &str) -> Vec<&'p str> {
    let table = page
        .lines()
        .skip_while(|line| !line.starts_with(&format!("| {heading} |")))
        .take_while(|line| line.starts_with('|'));
    let spans = table.flat_map(|row| row.split('`').skip(1).step_by(2));
    spans.collect()
}

/// Returns the lines of `current` that a release would promise. A hidden item that no release had
/// is internal, and so is everything inside it.
fn stable_lines(released: &BTreeSet<String>, current: &BTreeSet<String>) -> BTreeSet<String> {
    let aliases = Aliases::of(current);
    let subjects = released.iter().map(|line| parts(line).0);
    let known: BTreeSet<String> = subjects.map(|path| aliases.canonicalize(path)).collect();
    let mut internal = subjects_with(current, "hidden");
    internal.retain(|path| !known.contains(*path));
    let is_stable = |line: &&String| {
        // A conversion into a name belongs to the type that it converts.
        let converted = line
            .strip_prefix("&'static str impl ")
            .and_then(|it| it[it.find("rebound_")?..].split('>').next());
        let subject = aliases.canonicalize(converted.unwrap_or(parts(line).0));
        let path = subject.split('<').next().unwrap_or_default();
        let parents = path.match_indices("::").map(|(end, _)| &path[..end]);
        !parents.chain([path]).any(|it| internal.contains(it))
    };
    current.iter().filter(is_stable).cloned().collect()
}

/// Returns the documented items that no release had, except `entry_points` and the variants of
/// `catalogues`. A new type stands for its members, but a new module does not.
fn unlisted_additions(
    released: &BTreeSet<String>,
    current: &BTreeSet<String>,
    catalogues: &[&str],
    entry_points: &[&str],
) -> BTreeSet<String> {
    const ITEMS: [&str; 11] = [
        "const", "enum", "field", "fn", "foreign", "macro", "static", "struct", "trait", "type",
        "variant",
    ];
    let aliases = Aliases::of(current);
    let known: BTreeSet<String> = released
        .iter()
        .map(|line| aliases.canonicalize(parts(line).0))
        .collect();
    let lists =
        |paths: &[&str], item: &str| paths.iter().any(|path| aliases.canonicalize(path) == item);
    let stable = stable_lines(released, current);
    let added: BTreeMap<&str, &str> = stable
        .iter()
        .map(|line| parts(line))
        .filter(|(path, keyword, _)| ITEMS.contains(keyword) && !known.contains(*path))
        .map(|(path, keyword, _)| (path, keyword))
        .collect();
    let is_allowed = |path: &str, keyword: &str| {
        let owner = path.rsplit_once("::").map_or("", |(owner, _)| owner);
        added.contains_key(owner)
            || lists(entry_points, path)
            || (keyword == "variant" && lists(catalogues, owner))
    };
    let unlisted = added
        .iter()
        .filter(|(path, keyword)| !is_allowed(path, keyword));
    unlisted.map(|(path, _)| (*path).to_owned()).collect()
}

fn subjects_with<'a>(lines: &'a BTreeSet<String>, wanted: &str) -> BTreeSet<&'a str> {
    let lines = lines.iter().map(|line| parts(line));
    let matching = lines.filter(|(_, keyword, _)| *keyword == wanted);
    matching.map(|(subject, ..)| subject).collect()
}

/// The lines of all releases.
pub fn released() -> BTreeSet<String> {
    let union = read("tests/tidy/api/releases/union.txt");
    let lines: BTreeSet<String> = union.lines().map(str::to_owned).collect();
    assert!(!lines.is_empty(), "no release is listed");
    lines
}

/// Splits a line into its subject, its keyword and the details.
pub fn parts(line: &str) -> (&str, &str, &str) {
    let (subject, rest) = line.split_once(' ').unwrap_or((line, ""));
    let (keyword, details) = rest.split_once(' ').unwrap_or((rest, ""));
    (subject, keyword, details)
}

/// Describes each way in which `current` breaks the promise made by `released`. Among exhaustive
/// types, only the enums in `catalogues` may grow.
fn breaks(
    released: &BTreeSet<String>,
    current: &BTreeSet<String>,
    catalogues: &[&str],
) -> Vec<String> {
    let current: &BTreeSet<String> = &current.iter().map(|line| anonymize(line)).collect();
    let aliases = Aliases::of(current);
    let mut breaks = Vec::new();
    let mut promised = BTreeSet::new();
    for line in released {
        let renamed = aliases.canonicalize(&anonymize(line));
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
    let was_exhaustive = subjects_with(&promised, "exhaustive");
    let is_exhaustive = subjects_with(current, "exhaustive");
    let variants = subjects_with(current, "variant");
    let is_new_type = |path: &str| !known.contains(path) && !variants.contains(path);
    let catalogues = catalogues.iter().map(|path| aliases.canonicalize(path));
    let catalogues: BTreeSet<String> = catalogues.collect();
    let enums = subjects_with(current, "enum");
    let unknown = catalogues.iter().filter(|it| !enums.contains(it.as_str()));
    breaks.extend(unknown.map(|path| format!("a catalogue that is not a public enum: {path}")));
    let mut exhaustive_new_types = BTreeSet::new();
    let stable = stable_lines(released, current);
    // A hidden field, variant or required method breaks programs as a documented one does.
    for line in current.difference(&promised) {
        let (subject, keyword, _) = parts(line);
        let Some((owner, _)) = subject.rsplit_once("::") else {
            continue;
        };
        match keyword {
            "required" if known.contains(owner) => {
                breaks.push(format!("new trait item without a default: {subject}"));
            }
            "variant" | "field" if released_member(&promised, subject, keyword) => {}
            "field" if was_exhaustive.contains(owner) => breaks.push(format!(
                "new field of a type that users can construct: {subject}; \
                 put the data on a #[non_exhaustive] type"
            )),
            "variant" if was_exhaustive.contains(owner) && !catalogues.contains(owner) => {
                breaks.push(format!(
                    "new variant of an exhaustive enum: {subject}; \
                     only the catalogues in docs/appendix/rust-api.md may grow"
                ));
            }
            "variant" | "field"
                if stable.contains(line) && is_exhaustive.contains(owner) && is_new_type(owner) =>
            {
                exhaustive_new_types.insert(owner.to_owned());
            }
            _ => {}
        }
    }
    let new_types = exhaustive_new_types.into_iter();
    breaks.extend(new_types.map(|path| format!("new type without #[non_exhaustive]: {path}")));
    breaks
}

/// Whether a release had this field or variant, of any type.
fn released_member(promised: &BTreeSet<String>, subject: &str, keyword: &str) -> bool {
    let start = format!("{subject} {keyword}");
    let next = promised.range(start.clone()..).next();
    next.is_some_and(|line| line.starts_with(&start))
}

/// Numbers the generic parameters of `line`, and its types without a public path, in the order of
/// their first appearance. No program can write these names, so renaming them breaks nothing.
fn anonymize(line: &str) -> String {
    let mut names: Vec<&str> = Vec::new();
    let mut anonymous = String::new();
    let mut rest = line;
    while let Some(start) = rest.find(is_in_path) {
        let (before, from_path) = rest.split_at(start);
        let end = from_path.find(|c| !is_in_path(c));
        let (path, after) = from_path.split_at(end.unwrap_or(from_path.len()));
        anonymous.push_str(before);
        // A colon after a name starts its bounds.
        let (name, colon) = path.split_at(path.trim_end_matches(':').len());
        // `Item = u8` names an associated type.
        let is_unnameable = name.starts_with(char::is_uppercase)
            && !name.contains(':')
            && name != "Self"
            && (names.contains(&name) || !after.starts_with(" = "));
        if is_unnameable {
            let known = names.iter().position(|other| *other == name);
            let number = known.unwrap_or(names.len());
            names.extend(known.is_none().then_some(name));
            anonymous.push_str(&format!("${number}{colon}"));
        } else {
            anonymous.push_str(path);
        }
        rest = after;
    }
    anonymous + rest
}

fn is_in_path(c: char) -> bool {
    c.is_alphanumeric() || c == '_' || c == ':'
}

/// The canonical path of each type that has several public paths.
struct Aliases<'a>(BTreeMap<&'a str, &'a str>);

impl<'a> Aliases<'a> {
    fn of(listing: &'a BTreeSet<String>) -> Aliases<'a> {
        let lines = listing.iter().map(|line| parts(line));
        let aliases = lines.filter(|(_, keyword, _)| *keyword == "is");
        let aliases = aliases.map(|(path, _, target)| (path, target));
        Aliases(aliases.collect())
    }

    /// Rewrites every path in `line`, so that a type compares equal after it has moved.
    fn canonicalize(&self, line: &str) -> String {
        let ends_path = |c: char| !is_in_path(c);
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
