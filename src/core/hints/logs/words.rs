//! Messages as sequences of words, which survive most changes between versions of a library.

/// The most words that `…` stands for, which is enough for a long host name.
const MAX_GAP: usize = 24;

/// Splits a line into words, without punctuation.
///
/// `ReadOnlyError` has three words. Every number becomes `0`, and each of Valkey's renamed terms
/// gets one spelling. Words become lower case unless they are all capitals, because an error code
/// such as `MOVED` or `LOADING` is also an ordinary word.
pub(super) fn split(line: &str) -> Vec<String> {
    let mut words = Vec::new();
    for run in line.split(|char: char| !char.is_ascii_alphanumeric()) {
        let mut start = 0;
        for end in 1..=run.len() {
            if end == run.len() || starts_word(run.as_bytes(), end) {
                words.push(normalise(&run[start..end]));
                start = end;
            }
        }
    }
    words
}

fn starts_word(run: &[u8], index: usize) -> bool {
    let previous = run[index - 1];
    let current = run[index];
    if current.is_ascii_uppercase() && previous.is_ascii_uppercase() {
        // The second word of `EOFException`.
        return run.get(index + 1).is_some_and(u8::is_ascii_lowercase);
    }
    current.is_ascii_uppercase() || current.is_ascii_digit() != previous.is_ascii_digit()
}

fn normalise(word: &str) -> String {
    if word.starts_with(|char: char| char.is_ascii_digit()) {
        return "0".to_owned();
    }

    let lower = word.to_ascii_lowercase();
    let is_code = word.len() > 1 && !word.ends_with(|char: char| char.is_ascii_lowercase());
    match lower.as_str() {
        "master" | "primary" => "primary".to_owned(),
        "slave" | "replica" => "replica".to_owned(),
        "redis" | "valkey" => "valkey".to_owned(),
        _ if is_code => word.to_owned(),
        _ => lower,
    }
}

/// A message of the page, in which one `…` may stand for any words.
pub(super) struct MessagePattern {
    start: Vec<String>,
    end: Vec<String>,
}

impl MessagePattern {
    pub(super) fn new(message: &str) -> MessagePattern {
        let (start, end) = message.split_once('…').unwrap_or((message, ""));
        MessagePattern {
            start: split(start),
            end: split(end),
        }
    }

    pub(super) fn first_word(&self) -> &str {
        self.start.first().map_or("", String::as_str)
    }

    /// Returns the words that follow the message, if `words` begins with it.
    pub(super) fn strip_from<'line>(&self, words: &'line [String]) -> Option<&'line [String]> {
        let rest = words.strip_prefix(self.start.as_slice())?;
        (0..=MAX_GAP.min(rest.len())).find_map(|gap| rest[gap..].strip_prefix(self.end.as_slice()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn spellings_of_one_message_have_the_same_words() {
        for (one, other) in [
            ("ConnectionRefusedError", "connection refused: error"),
            ("EOFException", "EOF (exception)"),
            ("from MASTER in 7000ms", "From primary in 5 ms."),
        ] {
            assert_eq!(split(one), split(other));
        }
        assert_ne!(split("MOVED"), split("moved"));
    }

    #[test]
    fn a_gap_stands_for_a_limited_number_of_words() {
        let pattern = MessagePattern::new("MOVED 3999 …:6379");
        let begins = |line: &str| pattern.strip_from(&split(line)).is_some();

        assert!(begins("-MOVED 42 db.example.org:7000"));
        assert!(!begins("MOVED 42 files"));
        assert!(!begins("REMOVED 42 db:6379"));
        assert!(!begins(&format!("MOVED 42 {}6379", "word ".repeat(40))));
    }
}
