//! The words in the functions that a patch changes, from which an audit chooses its inputs.

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;

use super::diff::ChangedFile;

/// The levels of callers whose names count as words of the patch.
const CALLER_DEPTH: usize = 2;

/// A function with more callers than this is a utility, and points to no command in particular.
const MAX_CALLERS: usize = 6;

/// The most functions of one level whose callers are looked up. Each costs a pass over all sources.
const MAX_CALLEES: usize = 20;

/// Returns the words of a file's hunks. If its source is at `compiled_path` or at the diff's own
/// path, adds those of the changed functions, the settings whose variables they use, and the names
/// of their callers.
pub(super) fn of_file(change: &ChangedFile, compiled_path: &str) -> BTreeSet<String> {
    let mut text = change.hunk_text.clone();
    let paths = [compiled_path, &change.path.text].map(Path::new);
    let found = paths
        .into_iter()
        .find_map(|path| Some((path, read_source(path)?)));
    if let Some((path, source)) = found {
        let functions =
            changed_functions(&source, &(&change.added_lines | &change.after_deletions));
        text += &functions;
        let definitions = read_source(&path.with_file_name("config.c")).unwrap_or_default();
        text += &settings_used_by(&text, &definitions);
        let sources = read_neighbours(path);
        text.extend(
            callers_of(&functions, &sources)
                .into_iter()
                .flat_map(|name| ["\n", name]),
        );
    }
    words(&text)
}

fn read_source(path: &Path) -> Option<String> {
    // Reading a pipe or a device might never end.
    let bytes = path.is_file().then(|| fs::read(path))?.ok()?;
    Some(String::from_utf8_lossy(&bytes).into_owned())
}

/// Returns the C sources in the folder of `path`.
fn read_neighbours(path: &Path) -> Vec<String> {
    let entries = fs::read_dir(path.with_file_name("."))
        .into_iter()
        .flatten()
        .flatten();
    entries
        .map(|entry| entry.path())
        .filter(|path| path.extension().is_some_and(|extension| extension == "c"))
        .filter_map(|path| read_source(&path))
        .collect()
}

/// Returns the name of each function in `source`, and its text from the parameters on.
fn definitions(source: &str) -> impl Iterator<Item = (&str, &str)> {
    source.split("\n}").filter_map(|text| {
        // Prototypes can precede the definition, and its body is indented.
        let is_heading = |line: &&str| line.starts_with(char::is_alphabetic) && line.contains('(');
        let heading = text.lines().rfind(is_heading)?;
        let (before, rest) = text[text.rfind(heading)?..].split_once('(')?;
        Some((
            before
                .rsplit(|character| !is_identifier_part(character))
                .next()?,
            rest,
        ))
    })
}

/// Returns the names of the functions in `sources` that lead to those in `code`.
fn callers_of<'a>(code: &'a str, sources: &'a [String]) -> BTreeSet<&'a str> {
    let functions: Vec<_> = sources
        .iter()
        .flat_map(|source| definitions(source))
        .collect();
    let direct_callers = |callee: &&str| {
        let call = format!("{callee}(");
        let callers = functions.iter().filter(|(_, body)| body.contains(&call));
        let names: Vec<_> = callers.map(|(name, _)| *name).collect();
        (names.len() <= MAX_CALLERS).then_some(names)
    };

    let mut level: BTreeSet<_> = definitions(code).map(|(name, _)| name).collect();
    let mut found = BTreeSet::new();
    for _ in 0..CALLER_DEPTH {
        level = level
            .iter()
            .take(MAX_CALLEES)
            .filter_map(direct_callers)
            .flatten()
            .collect();
        found.extend(&level);
    }
    found
}

/// Returns the functions that have one of the `changed` lines, each with the comment above it.
fn changed_functions(source: &str, changed: &BTreeSet<u32>) -> String {
    let lines: Vec<(u32, &str)> = (1..).zip(source.split_inclusive('\n')).collect();
    let definitions = lines.split_inclusive(|(_, line)| line.starts_with('}'));
    // A table or a struct ends in `};`, and its entries have nothing to do with each other.
    let functions =
        definitions.filter(|lines| lines.last().is_some_and(|(_, last)| last.trim() == "}"));
    functions
        .filter(|lines| lines.iter().any(|(number, _)| changed.contains(number)))
        .flatten()
        .map(|(_, line)| *line)
        .collect()
}

fn is_identifier_part(character: char) -> bool {
    character.is_ascii_alphanumeric() || character == '_'
}

/// Returns each `name` in `server.name`.
fn server_fields(text: &str) -> impl Iterator<Item = &str> {
    let uses = text.split("server.").skip(1);
    uses.filter_map(|rest| {
        rest.split(|character| !is_identifier_part(character))
            .next()
    })
}

/// Returns a line with the name of each setting whose variable `code` uses. `definitions` has lines
/// such as `createBoolConfig("appendonly", NULL, MODIFIABLE_CONFIG, server.aof_enabled, …)`.
fn settings_used_by(code: &str, definitions: &str) -> String {
    let used: BTreeSet<&str> = server_fields(code).collect();
    let lines = definitions
        .lines()
        .filter(|line| server_fields(line).any(|field| used.contains(field)));
    let names = lines.filter_map(|line| line.split_once("Config(\"")?.1.split('"').next());
    names.flat_map(|name| ["\n", name]).collect()
}

/// Returns the identifiers and hyphenated words. A string of one word is also returned in upper case,
/// because a server compares subcommands in any case.
fn words(text: &str) -> BTreeSet<String> {
    let is_word_part = |character| is_identifier_part(character) || character == '-';
    let plain = text.split(|character| !is_word_part(character));
    let plain = plain.map(|word| word.trim_matches('-').to_owned());
    let quoted = text
        .split('"')
        .filter(|part| part.chars().all(is_word_part));
    plain
        .chain(quoted.map(str::to_ascii_uppercase))
        .filter(|word| !word.is_empty())
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn callers_are_followed_for_two_levels_unless_there_are_many() {
        let function = |name: &str, callee: &str| {
            format!(
                "void leaf(void);\nstatic int *{name}(int a,\n  int b) {{\n  {callee}(a);\n}}\n"
            )
        };
        let changed = function("leaf", "free");
        let mut sources = vec![
            function("near", "leaf") + &function("other", "free"),
            function("getCommand", "near") + &function("far", "getCommand"),
        ];
        assert_eq!(
            callers_of(&changed, &sources),
            ["getCommand", "near"].into()
        );
        sources.push(function("user", "near").repeat(MAX_CALLERS));
        assert_eq!(callers_of(&changed, &sources), ["near"].into());
    }

    #[test]
    fn a_changed_function_names_its_settings_and_subcommands() {
        let source = "void a(void) {\n  server.hz++;\n}\n\
                      void b(client *c) {\n  if (server.aof_enabled)\n    is(c->argv, \"reset\");\n}\n\
                      int table[] = {\n  entry,\n};\n";
        let code = changed_functions(source, &BTreeSet::from([6, 9]));
        let found = words(&code);
        let has = ["RESET", "argv", "aof_enabled", "hz", "entry"].map(|word| found.contains(word));
        assert_eq!(has, [true, true, true, false, false]);
        let definitions = "createIntConfig(\"hz\", NULL, server.hz, 10),\n\
                           createBoolConfig(\"appendonly\", NULL, server.aof_enabled, 0),\n";
        assert_eq!(settings_used_by(&code, definitions), "\nappendonly");
    }
}
