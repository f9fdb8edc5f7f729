//! Splits a shell script into simple commands. Keywords stay ordinary words.

use crate::source::{InputLine, InputPlace, join_lines};

/// The operators that end a command, longer ones first.
const SEPARATORS: [&str; 10] = ["&&", "||", ";;", "()", ";", "|", "&", "(", ")", "\n"];
const REDIRECTIONS: [&str; 10] = ["<<<", "<<-", "<<", "<", "2>&", "2>", ">&", "&>", ">>", ">"];

/// A command whose words still have their quotes and variables.
#[derive(Clone, Default)]
pub struct ShellCommand {
    pub place: InputPlace,
    pub words: Vec<String>,
    /// Each operator with the word that follows it.
    pub redirections: Vec<(&'static str, String)>,
    pub here_document: Vec<InputLine>,
    /// The operator after the command.
    pub separator: &'static str,
}

impl ShellCommand {
    /// Returns the word after the last of `operators`.
    pub fn redirection(&self, operators: &[&str]) -> Option<&str> {
        Some(
            &self
                .redirections
                .iter()
                .rfind(|it| operators.contains(&it.0))?
                .1,
        )
    }
}

/// Parses a script. Malformed text gives commands too, because the result is only inspected.
pub fn parse(lines: &[InputLine]) -> Vec<ShellCommand> {
    let text = join_lines(lines) + "\n";
    let ends: Vec<usize> = text.match_indices('\n').map(|(at, _)| at).collect();
    let line_at =
        |rest: &str| lines.get(ends.partition_point(|end| *end < text.len() - rest.len()));
    let (mut commands, mut command) = (Vec::<ShellCommand>::new(), ShellCommand::default());
    let (mut rest, mut first_of_line) = (text.as_str(), 0);
    while let Some(line) = line_at(rest) {
        let operator = |list: &[&'static str]| list.iter().copied().find(|it| rest.starts_with(it));
        let is_in_test = command.words.iter().take(3).any(|it| it == "[[")
            && command.words.last().is_some_and(|it| it != "]]");
        if let Some(tail) = rest.strip_prefix([' ', '\t']).or(rest.strip_prefix("\\\n")) {
            rest = tail;
        } else if rest.starts_with('#') {
            rest = &rest[rest.find('\n').unwrap_or(rest.len())..];
        } else if let Some(operator) = operator(&REDIRECTIONS).filter(|_| !is_in_test) {
            let (target, tail) =
                split_word(rest[operator.len()..].trim_start_matches(' '), ";&|<>)");
            command.redirections.push((operator, target.to_owned()));
            rest = tail;
        } else if let Some(separator) =
            operator(&SEPARATORS).filter(|it| !is_in_test || *it == "\n")
        {
            rest = &rest[separator.len()..];
            command.separator = separator;
            if !command.words.is_empty() || !command.redirections.is_empty() || separator == ";;" {
                commands.push(std::mem::take(&mut command));
            }
            while separator == "\n"
                && let Some(earlier) = commands.get_mut(first_of_line)
            {
                first_of_line += 1;
                let end = earlier
                    .redirection(&["<<", "<<-"])
                    .map(|it| it.replace(['"', '\'', '\\'], ""));
                while let Some((end, line)) = end.as_ref().zip(line_at(rest)) {
                    rest = rest.split_once('\n').map_or("", |(_, tail)| tail);
                    if line.text.trim() == end {
                        break;
                    }
                    earlier.here_document.push(line.clone());
                }
            }
        } else {
            let (word, tail) = split_word(rest, if is_in_test { "" } else { ";&|<>()" });
            let (word, tail) = if word.starts_with("]]") {
                rest.split_at(2)
            } else {
                (word, tail)
            };
            if command.words.is_empty() {
                command.place = line.place.clone();
            }
            command.words.push(word.to_owned());
            rest = tail;
        }
    }
    commands
}

/// Splits `text` at the first space or one of `operators` that is outside quotes and brackets.
pub fn split_word<'t>(text: &'t str, operators: &str) -> (&'t str, &'t str) {
    let mut rest = text;
    while rest.starts_with(|c| !" \t\n".contains(c) && !operators.contains(c)) {
        rest = &rest[unit_length(rest)..];
    }
    text.split_at(text.len() - rest.len())
}

/// Returns the length of the character, escape, quotation, substitution or array that starts `text`.
pub fn unit_length(text: &str) -> usize {
    let mut closers = Vec::new();
    let mut chars = text.char_indices().peekable();
    while let Some((_, char)) = chars.next() {
        let inside = closers.last().copied();
        match char {
            _ if inside == Some(char) => drop(closers.pop()),
            _ if inside == Some('\'') => {}
            '\\' => drop(chars.next()),
            '$' if chars.next_if(|it| it.1 == '{').is_some() => closers.push('}'),
            '$' if chars.next_if(|it| it.1 == '(').is_some() => closers.push(')'),
            '=' if inside.is_none() && chars.next_if(|it| it.1 == '(').is_some() => {
                closers.push(')')
            }
            '(' if inside == Some(')') => closers.push(')'),
            '\'' if inside != Some('"') => closers.push(char),
            '"' | '`' => closers.push(char),
            _ => {}
        }
        if closers.is_empty() {
            break;
        }
    }
    chars.peek().map_or(text.len(), |(at, _)| *at)
}

/// Splits a command line and removes its quotes, without expanding anything, as Compose does.
pub fn split_words(line: &str) -> Vec<String> {
    let words = shell_words::split(line);
    words.unwrap_or_else(|_| line.split_whitespace().map(str::to_owned).collect())
}
