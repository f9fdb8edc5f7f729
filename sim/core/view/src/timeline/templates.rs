//! Text interning for timelines. Most texts differ only in their numbers, so they are stored as a
//! shared template and a list of numbers.

use std::collections::BTreeMap;

use serde::Serialize;
use xxhash_rust::xxh3::xxh3_128;

/// The placeholder for a number in a template.
const PLACEHOLDER: char = '\u{1}';

/// Text templates, in which U+0001 is the placeholder for a number.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct TextTemplateTable {
    /// The templates, in order of first use.
    pub sentences: Vec<String>,
    /// The index of each template by its hash. Templates share long prefixes, and compare slowly.
    #[serde(skip)]
    places: BTreeMap<u128, u32>,
    /// The latest template, whose allocation is reused.
    #[serde(skip)]
    template: String,
}

impl TextTemplateTable {
    /// Appends the numbers of `text` to `numbers`, and returns the index of its template. Digits
    /// that would not survive parsing, such as `007`, stay in the template.
    pub(super) fn intern_template(&mut self, text: &str, numbers: &mut Vec<u64>) -> u32 {
        let mut template = std::mem::take(&mut self.template);
        template.clear();

        let mut rest = text;
        while let Some(start) = rest.bytes().position(|byte| byte.is_ascii_digit()) {
            let (before, from) = rest.split_at(start);
            let length = from.bytes().take_while(u8::is_ascii_digit).count();
            let (digits, after) = from.split_at(length);
            template.push_str(before);
            // JavaScript's numbers are exact up to 2^53.
            match digits.parse() {
                Ok(number) if length < 16 && (length == 1 || !digits.starts_with('0')) => {
                    template.push(PLACEHOLDER);
                    numbers.push(number);
                }
                Ok(_) | Err(_) => template.push_str(digits),
            }
            rest = after;
        }
        template.push_str(rest);

        let index = self.intern(&template);
        self.template = template;
        index
    }

    /// Interns `text` without extracting its numbers.
    pub(super) fn intern(&mut self, text: &str) -> u32 {
        let place = self.places.entry(xxh3_128(text.as_bytes()));
        *place.or_insert_with(|| {
            self.sentences.push(text.to_owned());
            self.sentences.len() as u32 - 1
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
        let mut numbers = Vec::new();
        let one = texts.intern_template("redirect 2 of GET #131 at 1.5s", &mut numbers);
        let other = texts.intern_template("redirect 17 of GET #0 at 3.25s", &mut numbers);
        assert_eq!(one, other);
        texts.intern_template("1.005s, 12345678901234567890", &mut numbers);
        assert_eq!(numbers, [2, 131, 1, 5, 17, 0, 3, 25, 1]);

        assert_eq!(
            texts.sentences,
            [
                "redirect \u{1} of GET #\u{1} at \u{1}.\u{1}s",
                "\u{1}.005s, 12345678901234567890"
            ]
        );
    }
}
