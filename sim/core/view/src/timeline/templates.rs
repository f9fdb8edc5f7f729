//! Text interning for timelines. Most texts differ only in their numbers, so they are stored as a
//! shared template and a list of numbers.

use std::collections::BTreeMap;

use serde::Serialize;

/// The placeholder for a number in a template.
const PLACEHOLDER: char = '\u{1}';

/// A template index and the numbers that fill it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct InternedText {
    pub sentence: u32,
    pub numbers: Vec<u64>,
}

/// Text templates, in which U+0001 is the placeholder for a number.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct TextTemplateTable {
    /// The templates, in order of first use.
    pub sentences: Vec<String>,
    #[serde(skip)]
    places: BTreeMap<String, u32>,
}

impl TextTemplateTable {
    /// Splits `text` into a template and numbers. Digits that would not survive parsing, such as
    /// `007`, stay in the template.
    pub(super) fn intern_template(&mut self, text: &str) -> InternedText {
        let mut sentence = String::with_capacity(text.len());
        let mut numbers = Vec::new();
        let mut rest = text;
        while let Some(start) = rest.find(|c: char| c.is_ascii_digit()) {
            let (before, from) = rest.split_at(start);
            let length = from
                .find(|c: char| !c.is_ascii_digit())
                .unwrap_or(from.len());
            let (digits, after) = from.split_at(length);
            sentence.push_str(before);
            // JavaScript's numbers are exact up to 2^53.
            match digits.parse() {
                Ok(number) if length < 16 && (length == 1 || !digits.starts_with('0')) => {
                    sentence.push(PLACEHOLDER);
                    numbers.push(number);
                }
                Ok(_) | Err(_) => sentence.push_str(digits),
            }
            rest = after;
        }
        sentence.push_str(rest);
        InternedText {
            sentence: self.index_of(sentence),
            numbers,
        }
    }

    /// Interns `text` without extracting its numbers.
    pub(super) fn intern(&mut self, text: &str) -> u32 {
        self.index_of(text.to_owned())
    }

    fn index_of(&mut self, sentence: String) -> u32 {
        let next = self.sentences.len() as u32;
        *self.places.entry(sentence).or_insert_with_key(|sentence| {
            self.sentences.push(sentence.clone());
            next
        })
    }
}

/// Fills a template's placeholders from `numbers`.
pub(super) fn fill_template<'n>(
    sentence: &str,
    numbers: &mut impl Iterator<Item = &'n u64>,
) -> String {
    let mut pieces = sentence.split(PLACEHOLDER);
    let mut text = pieces.next().unwrap_or_default().to_owned();
    for piece in pieces {
        if let Some(number) = numbers.next() {
            text.push_str(&number.to_string());
        }
        text.push_str(piece);
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sentences_are_shared_and_numbers_are_not_lost() {
        let mut texts = TextTemplateTable::default();
        let one = texts.intern_template("redirect 2 of GET #131 at 1.5s");
        let other = texts.intern_template("redirect 17 of GET #0 at 3.25s");
        assert_eq!(one.sentence, other.sentence);
        assert_eq!(one.numbers, [2, 131, 1, 5]);
        assert_eq!(other.numbers, [17, 0, 3, 25]);
        let odd = texts.intern_template("1.005s, 12345678901234567890");
        assert_eq!(odd.numbers, [1]);

        assert_eq!(
            texts.sentences,
            [
                "redirect \u{1} of GET #\u{1} at \u{1}.\u{1}s",
                "\u{1}.005s, 12345678901234567890"
            ]
        );
    }
}
