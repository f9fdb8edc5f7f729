//! The words in which the occurrences of a message differ.

use std::collections::BTreeMap;

use super::message::LoggedMessage;

const WILDCARD: &str = "*";

/// The characters that join the parts of one value, such as an address, a time or an identifier.
const JOINERS: [char; 5] = ['.', ':', '-', '_', '*'];

fn is_in_value(letter: char) -> bool {
    letter.is_alphanumeric() || JOINERS.contains(&letter)
}

/// Splits a text into values, each with the character that follows it.
fn pieces(text: &str) -> impl Iterator<Item = &str> {
    text.split_inclusive(|letter| !is_in_value(letter))
}

/// Groups the occurrences that have the same number of pieces.
pub(super) fn by_length<'a>(
    occurrences: &[&'a LoggedMessage],
) -> impl Iterator<Item = Vec<&'a LoggedMessage>> {
    let mut groups: BTreeMap<usize, Vec<&LoggedMessage>> = BTreeMap::new();
    for &message in occurrences {
        let length = pieces(&message.text).count();
        groups.entry(length).or_default().push(message);
    }
    groups.into_values()
}

/// Returns the text of one such group with a wildcard for each value that varies, if any does.
pub(super) fn pattern(alike: &[&LoggedMessage]) -> Option<String> {
    let first: Vec<&str> = pieces(&alike[0].text).collect();
    let mut varies = vec![false; first.len()];
    for message in alike {
        for (index, piece) in pieces(&message.text).enumerate() {
            varies[index] |= piece != first[index];
        }
    }
    if !varies.contains(&true) {
        return None;
    }

    let mut pattern = String::new();
    for (piece, varies) in first.into_iter().zip(varies) {
        if varies {
            // The punctuation after the value stays.
            let value = piece.trim_end_matches(|letter: char| !letter.is_alphanumeric());
            pattern += WILDCARD;
            pattern += &piece[value.len()..];
        } else {
            pattern += piece;
        }
    }
    Some(pattern)
}
