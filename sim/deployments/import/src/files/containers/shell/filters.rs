//! The programs that turn one text into another, each with its most common options.

use itertools::Itertools;

use super::patterns::compile_posix;
use super::{ScriptTracer, split_options};
use crate::files::containers::file_text::FileText;
use crate::template::{is_unknown, leading_identifier};

/// The longest output of `seq`.
const MAX_SEQUENCE: u32 = 1_000;

impl ScriptTracer<'_, '_> {
    /// Returns whether the program succeeds, or `None` if the call is outside the subset.
    pub(super) fn filter(&mut self, name: &str, words: &[&str]) -> Option<bool> {
        let output = match (name, words) {
            ("cat", _) => self.read_all(&split_options(words, "")?.1),
            ("grep", _) => return self.grep(words),
            ("cut", _) => self.cut(&words.concat())?,
            ("awk", [program]) => {
                let number: usize = program
                    .replace(' ', "")
                    .strip_prefix("{print$")?
                    .strip_suffix('}')?
                    .parse()
                    .ok()?;
                let index = number.checked_sub(1)?;
                self.take_input().map_lines(|line| {
                    let field = line.split_ascii_whitespace().nth(index).unwrap_or_default();
                    Some(field.to_owned())
                })
            }
            ("head", ["-1" | "-n1"] | ["-n", "1"]) => {
                let input = self.take_input();
                input
                    .iter()
                    .next()
                    .map(|line| FileText::new(&line.place, &line.text))
                    .unwrap_or_default()
            }
            ("seq", [first, last]) => {
                let first: u32 = first.parse().ok()?;
                let last: u32 = last.parse().ok()?;
                if last.saturating_sub(first) >= MAX_SEQUENCE {
                    return None;
                }
                let numbers = first..=last;
                FileText::new(
                    &self.place,
                    &numbers.map(|number| format!("{number}\n")).join(""),
                )
            }
            // The hash of a placeholder matches the same placeholder, as that of its value would.
            ("sha1sum" | "sha256sum", []) => {
                let input = self.take_input().concat();
                let hash = if name == "sha1sum" {
                    sha1_smol::Sha1::from(input).digest().to_string()
                } else {
                    rebound_sim::scenario::sha256(&input)
                };
                FileText::new(&self.place, &format!("{hash}  -\n"))
            }
            ("envsubst", []) => self
                .take_input()
                .map_lines(|line| Some(self.substitute_environment(line))),
            _ => return None,
        };

        self.print_file(&output);
        Some(true)
    }

    fn grep(&mut self, words: &[&str]) -> Option<bool> {
        let (options, operands) = split_options(words, "qvE")?;
        let (pattern, paths) = operands
            .split_first()
            .filter(|(_, paths)| paths.len() < 2)?;
        self.uses_guess |= is_unknown(pattern);
        let pattern = compile_posix(pattern, options.contains('E'))?;
        if paths
            .iter()
            .any(|path| self.files.exists(path) == Some(false))
        {
            return Some(false);
        }
        let found = self.read_all(paths).map_lines(|line| {
            self.uses_guess |= paths.is_empty() && is_unknown(line);
            (pattern.is_match(line) != options.contains('v')).then(|| line.to_owned())
        });
        if !options.contains('q') {
            self.print_file(&found);
        }
        Some(found.iter().next().is_some())
    }

    /// Follows `-c1-N` or `-dX -fN`, whose words are joined in `options`.
    fn cut(&mut self, options: &str) -> Option<FileText> {
        if let Some(length) = options.strip_prefix("-c1-") {
            let length = length.parse().ok()?;
            let input = self.take_input();
            self.uses_guess |= is_unknown(&input.concat());
            return Some(input.map_lines(|line| Some(line.chars().take(length).collect())));
        }

        let (before, after) = options.split_once("-d")?;
        let (delimiter, after) = after.split_at_checked(1)?;
        let index = format!("{before}{after}")
            .strip_prefix("-f")?
            .parse::<usize>()
            .ok()?
            .checked_sub(1)?;

        let input = self.take_input();
        self.uses_guess |= delimiter != " " && is_unknown(&input.concat());
        Some(input.map_lines(|line| {
            if !line.contains(delimiter) {
                return Some(line.to_owned());
            }
            let field = line.split(delimiter).nth(index).unwrap_or_default();
            Some(field.to_owned())
        }))
    }

    fn substitute_environment(&mut self, line: &str) -> String {
        let mut pieces = line.split('$');
        let mut text = pieces.next().unwrap_or_default().to_owned();
        for piece in pieces {
            let braced = piece
                .strip_prefix('{')
                .and_then(|inner| inner.split_once('}'));
            let (name, rest) = braced.unwrap_or(piece.split_at(leading_identifier(piece).len()));
            if name != leading_identifier(name)
                || !name.starts_with(|char: char| !char.is_ascii_digit())
            {
                text.extend(["$", piece]);
                continue;
            }
            let value = self.look_up(name).concat();
            if self
                .shell
                .variables
                .values
                .get(name)
                .is_none_or(|variable| variable.is_exported)
                && self.spend(value.len())
            {
                text += &value;
            }
            text += rest;
        }
        text
    }
}
