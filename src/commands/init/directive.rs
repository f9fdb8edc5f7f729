//! Parser for the directives of `valkey.conf` and `sentinel.conf`.

use super::report::{SettingImportReport, SettingTreatment};

/// A line of an input, with its number from 1.
pub type InputLine<'t> = (usize, &'t str);

/// A line of a configuration file. It has no `Debug`, because an argument may be a password.
#[derive(Clone)]
pub struct ConfigDirective {
    pub line: usize,
    /// In lower case.
    pub name: String,
    /// Without quotes and escapes.
    pub arguments: Vec<String>,
}

/// A mistake in a line of an input.
#[derive(Debug)]
pub struct InputLineError {
    line: usize,
    message: String,
}

impl InputLineError {
    pub fn new(line: usize, message: impl Into<String>) -> InputLineError {
        let message = message.into();
        InputLineError { line, message }
    }

    /// Returns the message, preceded by its place in `file`.
    pub fn in_file(&self, file: &str) -> String {
        format!("{file}:{}: {}", self.line, self.message)
    }
}

impl ConfigDirective {
    /// Creates a directive with one argument.
    pub fn new(line: usize, name: &str, value: &str) -> ConfigDirective {
        ConfigDirective {
            line,
            name: name.to_ascii_lowercase(),
            arguments: vec![value.to_owned()],
        }
    }

    /// Returns the arguments, joined by spaces.
    pub fn value(&self) -> String {
        self.arguments.join(" ")
    }

    /// Returns the report that gives the directive this treatment, for this reason.
    pub fn report(
        &self,
        (treatment, reason): (SettingTreatment, Option<&'static str>),
    ) -> SettingImportReport {
        SettingImportReport {
            line: self.line,
            name: self.name.clone(),
            treatment,
            reason,
        }
    }

    /// Returns an error that names the directive. The server reads no comment after a value.
    pub fn error(&self, expected: &str) -> InputLineError {
        let has_comment = self.arguments.iter().skip(1).any(|it| it.starts_with('#'));
        let hint = if has_comment {
            "; a comment needs a line of its own"
        } else {
            ""
        };
        InputLineError::new(self.line, format!("{}: {expected}{hint}", self.name))
    }
}

/// Returns whether `word` has the form of a setting's name.
pub fn is_name(word: &str) -> bool {
    let fits = |c: char| c.is_ascii_alphanumeric() || "-_.".contains(c);
    word.starts_with(|c: char| c.is_ascii_alphabetic())
        && word.len() <= 100
        && word.chars().all(fits)
}

/// Returns whether the server skips the line as blank or as a comment.
pub fn is_skipped(line: &str) -> bool {
    let line = line.trim_ascii_start();
    line.is_empty() || line.starts_with('#')
}

/// Parses a file like `loadServerConfigFromString` (8.0.1, config.c:413).
pub fn parse(lines: &[InputLine<'_>]) -> Result<Vec<ConfigDirective>, InputLineError> {
    let directive = |&(line, text): &InputLine<'_>| {
        let error = |message| InputLineError::new(line, message);
        let words = split(text).ok_or_else(|| error("unbalanced quotes: close each quote"))?;
        match words.split_first() {
            Some((name, arguments)) if is_name(name) && !arguments.is_empty() => {
                Ok(ConfigDirective {
                    line,
                    name: name.to_ascii_lowercase(),
                    arguments: arguments.to_vec(),
                })
            }
            Some(_) | None => Err(error(
                "expected a setting and its value, such as `repl-timeout 60`",
            )),
        }
    };
    // The word `sentinel` alone only selects the mode.
    let is_read = |(_, text): &&InputLine<'_>| {
        !is_skipped(text) && !text.trim().eq_ignore_ascii_case("sentinel")
    };
    lines.iter().filter(is_read).map(directive).collect()
}

/// Splits a line into arguments like `sdssplitargs` (8.0.1, sds.c:1054). As in 9.1.2, text may
/// follow a closing quote. Returns `None` if a quote is not closed.
pub fn split(line: &str) -> Option<Vec<String>> {
    let mut words = Vec::new();
    let mut rest = line.as_bytes().trim_ascii_start();
    while !rest.is_empty() {
        let mut word = Vec::new();
        while let [byte, tail @ ..] = rest
            && !byte.is_ascii_whitespace()
        {
            rest = if matches!(byte, b'"' | b'\'') {
                unquote(*byte, tail, &mut word)?
            } else {
                word.push(*byte);
                tail
            };
        }
        words.push(String::from_utf8_lossy(&word).into_owned());
        rest = rest.trim_ascii_start();
    }
    Some(words)
}

/// Appends the text up to the closing `quote` to `word`, and returns what follows the quote.
fn unquote<'t>(quote: u8, mut rest: &'t [u8], word: &mut Vec<u8>) -> Option<&'t [u8]> {
    let digit = |byte: &u8| char::from(*byte).to_digit(16).map(|digit| digit as u8);
    loop {
        let (byte, tail) = match (quote, rest) {
            (_, []) => return None,
            (b'"', [b'\\', b'x', high, low, tail @ ..])
                if high.is_ascii_hexdigit() && low.is_ascii_hexdigit() =>
            {
                (digit(high)? * 16 + digit(low)?, tail)
            }
            (b'"', [b'\\', escaped, tail @ ..]) => (unescape(*escaped), tail),
            (b'\'', [b'\\', b'\'', tail @ ..]) => (b'\'', tail),
            (_, [byte, tail @ ..]) if *byte == quote => return Some(tail),
            (_, [byte, tail @ ..]) => (*byte, tail),
        };
        word.push(byte);
        rest = tail;
    }
}

const fn unescape(letter: u8) -> u8 {
    match letter {
        b'n' => b'\n',
        b'r' => b'\r',
        b't' => b'\t',
        b'b' => 0x08,
        b'a' => 0x07,
        other => other,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn arguments_are_split_as_the_server_splits_them() {
        for (line, words) in [
            ("  save\t60  1 ", &["save", "60", "1"][..]),
            (r#"save """#, &["save", ""]),
            (r#"a "b c\x41\n\"\xZ""#, &["a", "b cA\n\"xZ"]),
            (r"a 'b\n\'c'", &["a", r"b\n'c"]),
            (r#"a b"c d"e #f"#, &["a", "bc de", "#f"]),
        ] {
            assert_eq!(split(line).expect("balanced"), words, "{line}");
        }
        for line in [r#"a "b"#, r"a 'b\'", r#"a "b\"#] {
            assert_eq!(split(line), None, "{line}");
        }
    }
}
