//! The part of `sed` with which start scripts edit a file: `s`, `d`, `i`, `a` and `c`.

use regex_lite::Regex;

use super::ScriptTracer;
use super::patterns::compile_posix;
use crate::files::containers::file_text::FileText;
use crate::template::{address_of, is_unknown};

enum SedAddress {
    All,
    Line(usize),
    Last,
    Matching(Regex),
}

enum SedAction {
    /// The replacement has the syntax of [`Regex::replace`]. A `limit` of 0 replaces all matches.
    Substitute {
        pattern: Regex,
        replacement: String,
        limit: usize,
    },
    Insert(String),
    Append(String),
    /// Replaces the line with a text, which is empty for `d`.
    Change(String),
}

impl ScriptTracer<'_, '_> {
    /// Follows a call of `sed`. Returns `None` if it is outside the subset.
    pub(super) fn run_sed(&mut self, mut words: &[&str]) -> Option<()> {
        let mut scripts = Vec::new();
        let mut paths = Vec::new();
        let mut is_in_place = false;
        let mut is_extended = false;
        while let Some(&word) = words.split_off_first() {
            match word {
                "-e" => scripts.push(*words.split_off_first()?),
                "-i" | "-i.bak" => is_in_place = true,
                "-E" | "-r" => is_extended = true,
                "-Ei" | "-ri" => {
                    is_in_place = true;
                    is_extended = true;
                }
                _ if word.starts_with('-') => return None,
                _ => paths.push(word),
            }
        }
        if scripts.is_empty() && !paths.is_empty() {
            scripts.push(paths.remove(0));
        }

        // This idiom gives a cluster node its pod's new address.
        if is_in_place
            && let ([script], [path]) = (&scripts[..], &paths[..])
            && script.starts_with("/myself/")
            && script.contains(&address_of(&self.files.host_name))
            && path.contains("nodes")
        {
            self.files.updates_own_address = true;
            return Some(());
        }

        let commands = parse(&scripts.join("\n"), is_extended);
        if !is_in_place {
            let input = self.read_all(&paths);
            // A script that escapes an unknown secret with `\&`, for a later replacement, leaves it
            // the same secret. Any other edit of an unknown value from standard input is a guess.
            self.uses_guess |= paths.is_empty()
                && input.iter().count() == 1
                && is_unknown(&input.concat())
                && !scripts.concat().contains("\\&");
            // The unchanged text is the best guess for a script outside the subset.
            let output = self.edit(commands.as_deref().unwrap_or_default(), &input)?;
            self.print_file(&output);
            return commands.map(drop);
        }

        for path in paths {
            if self.files.is_mount_point(path) {
                self.doubt("runs `sed -i` on a mounted file, which cannot be replaced");
            }
            let input = self.read(path);
            let output = self.edit(commands.as_ref()?, &input)?;
            self.write(path, &output, false);
        }
        Some(())
    }

    /// Applies `commands` to each line of `input`. Returns `None` if that is too much work.
    fn edit(&mut self, commands: &[(SedAddress, SedAction)], input: &FileText) -> Option<FileText> {
        let mut output = FileText::default();
        let total = input.iter().len();
        for (number, line) in (1..).zip(input.iter()) {
            let (text, mut line_end) = line.text.split_at(line.text.trim_end_matches('\n').len());
            let mut text = text.to_owned();
            let mut inserted = String::new();
            let mut appended = String::new();

            for (address, action) in commands {
                if !self.spend(text.len() + 1) {
                    return None;
                }
                let applies = match address {
                    SedAddress::All => true,
                    SedAddress::Line(wanted) => number == *wanted,
                    SedAddress::Last => number == total,
                    SedAddress::Matching(pattern) => pattern.is_match(&text),
                };
                if !applies {
                    continue;
                }

                match action {
                    SedAction::Substitute {
                        pattern,
                        replacement,
                        limit,
                    } => {
                        if pattern.is_match(&text) {
                            if !self.spend((text.len() + 1).saturating_mul(replacement.len())) {
                                return None;
                            }
                            text = pattern.replacen(&text, *limit, replacement).into_owned();
                        }
                    }
                    SedAction::Insert(added) => inserted += added,
                    SedAction::Append(added) => {
                        appended += added;
                        line_end = "\n";
                    }
                    SedAction::Change(new) => {
                        text = new.clone();
                        line_end = "";
                        break;
                    }
                }
            }

            let edited = inserted + &text + line_end + &appended;
            if !self.spend(edited.len()) {
                return None;
            }
            output.append(&FileText::new(&line.place, &edited));
        }
        Some(output)
    }
}

/// Returns the commands of a `sed` script, or `None` if it is outside the subset.
fn parse(mut script: &str, is_extended: bool) -> Option<Vec<(SedAddress, SedAction)>> {
    // Both are outside the subset: an empty pattern repeats the previous one, and POSIX takes the
    // longest alternative, whereas `Regex` takes the first.
    let compile = |pattern: String| {
        if pattern.is_empty() || pattern.contains('|') {
            return None;
        }
        compile_posix(&pattern, is_extended)
    };

    let mut commands = Vec::new();
    loop {
        script = script.trim_start_matches([';', ' ', '\n']);
        if script.is_empty() {
            return Some(commands);
        }

        let (position, rest) =
            script.split_at(script.find(|char: char| !char.is_ascii_digit() && char != '$')?);
        script = rest;
        let address = match position {
            "" if script.starts_with('/') => {
                script = &script[1..];
                SedAddress::Matching(compile(take_delimited(&mut script, '/')?)?)
            }
            "" => SedAddress::All,
            "$" => SedAddress::Last,
            number => SedAddress::Line(number.parse().ok()?),
        };

        let (letter, rest) = script.trim_start().split_at_checked(1)?;
        script = rest;
        let action = match letter {
            "d" => SedAction::Change(String::new()),
            "i" => SedAction::Insert(take_text(&mut script)?),
            "a" => SedAction::Append(take_text(&mut script)?),
            "c" => SedAction::Change(take_text(&mut script)?),
            "s" => {
                let delimiter = script.chars().next()?;
                script = script.get(1..)?;
                let pattern = compile(take_delimited(&mut script, delimiter)?)?;
                let replacement = translate_replacement(&take_delimited(&mut script, delimiter)?)?;
                let flags;
                (flags, script) = script.split_once([';', '\n']).unwrap_or((script, ""));
                // A limit of 0 replaces every match.
                let limit = match flags.trim() {
                    "g" => 0,
                    "" => 1,
                    _ => return None,
                };
                SedAction::Substitute {
                    pattern,
                    replacement,
                    limit,
                }
            }
            _ => return None,
        };
        commands.push((address, action));
    }
}

/// Takes the text up to an unescaped `delimiter`.
fn take_delimited(script: &mut &str, delimiter: char) -> Option<String> {
    let mut text = String::new();
    let mut chars = script.chars();
    loop {
        match chars.next().filter(|char| *char != '\n')? {
            '\\' => text.extend(['\\', chars.next()?]),
            char if char == delimiter => break,
            char => text.push(char),
        }
    }
    *script = chars.as_str();
    Some(text)
}

/// Takes the line that `i`, `a` or `c` adds.
fn take_text(script: &mut &str) -> Option<String> {
    let start = script.trim_start_matches(' ');
    let start = start
        .strip_prefix("\\\n")
        .or(start.strip_prefix('\\'))
        .unwrap_or(start);
    let text;
    (text, *script) = start.split_once('\n').unwrap_or((start, ""));
    (!text.is_empty() && !text.contains('\\')).then(|| format!("{text}\n"))
}

/// Translates the replacement of an `s` command into the syntax of the `regex` crate.
fn translate_replacement(text: &str) -> Option<String> {
    let mut replacement = String::new();
    let mut chars = text.chars();
    while let Some(char) = chars.next() {
        let is_escaped = char == '\\';
        let char = if is_escaped { chars.next()? } else { char };
        match (is_escaped, char) {
            (_, '$') => replacement += "$$",
            (false, '&') => replacement += "${0}",
            (true, 'n') => replacement.push('\n'),
            (true, group @ '0'..='9') => replacement += &format!("${{{group}}}"),
            (true, char) if char.is_alphabetic() => return None,
            (_, char) => replacement.push(char),
        }
    }
    Some(replacement)
}
