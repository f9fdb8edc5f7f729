//! The quoting rules of `valkey.conf` and `sentinel.conf`.

use rebound_stored::distinct_text;

/// Returns `word` as one argument of a line, in quotes if it needs them.
pub fn quote_config_word(word: &str) -> String {
    let is_plain = |byte: u8| byte.is_ascii_graphic() && !br#""'\"#.contains(&byte);
    if !word.is_empty() && word.bytes().all(is_plain) {
        return word.to_owned();
    }
    let escape = |byte: u8| {
        if is_plain(byte) {
            char::from(byte).to_string()
        } else {
            format!("\\x{byte:02x}")
        }
    };
    format!("\"{}\"", word.bytes().map(escape).collect::<String>())
}

pub(super) fn join_config_words(words: &[String]) -> String {
    let quoted: Vec<String> = words.iter().map(|word| quote_config_word(word)).collect();
    quoted.join(" ")
}

/// Splits a line into arguments like `sdssplitargs` (8.0.1, sds.c:1054). As in 9.1.2, text may
/// follow a closing quote. Returns `None` if a quote is not closed.
pub fn split_config_line(line: &str) -> Option<Vec<String>> {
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
        words.push(distinct_text(&word));
        rest = rest.trim_ascii_start();
    }
    Some(words)
}

/// Appends the text up to the closing `quote` to `word`, and returns what follows the quote.
pub fn unquote<'t>(quote: u8, mut rest: &'t [u8], word: &mut Vec<u8>) -> Option<&'t [u8]> {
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
            assert_eq!(split_config_line(line).expect("balanced"), words, "{line}");
        }
        for line in [r#"a "b"#, r"a 'b\'", r#"a "b\"#] {
            assert_eq!(split_config_line(line), None, "{line}");
        }
    }
}
