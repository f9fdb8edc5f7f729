//! Structure-aware mutation of texts.
//!
//! Random bytes fail at a parser's first brace. These mutations replace a value, an entry or a
//! number in place, so that an error can be anywhere and the result is often still valid.

use std::ops::Range;

use rebound_generate::Draw;

use crate::spans::{Spans, name};

/// Boundary values of integer types and of the formats' limits.
const NUMBERS: [&str; 22] = [
    "0",
    "1",
    "2",
    "7",
    "16",
    "17",
    "60",
    "100",
    "128",
    "255",
    "256",
    "1000",
    "3600",
    "16384",
    "65535",
    "65536",
    "1000000",
    "4294967295",
    "4294967296",
    "9223372036854775807",
    "18446744073709551615",
    "99999999999999999999999",
];

/// Values of every type, and some that only one format has.
const VALUES: [&str; 24] = [
    "null",
    "true",
    "false",
    "nil",
    "0",
    "-1",
    "1.5",
    "1e300",
    "-0.0",
    "\"\"",
    "\"0\"",
    "\"1ns\"",
    "\"60m\"",
    "\"1s\"",
    "\"all\"",
    "\"old\"",
    "\"\\u0000\"",
    "\"\u{202e}é\u{1f600}\"",
    "[]",
    "{}",
    "[[]]",
    "[\"1s\", \"2s\"]",
    "{\"\": null}",
    ":x",
];

/// Extreme depths and lengths.
const LARGE: [u64; 4] = [50, 127, 200, 20_000];

/// The limit in bytes on a repeated entry.
const MAX_REPEATED_BYTES: usize = 1_000_000;

/// Returns `text` with a few mutations, which may splice in parts of `other`. In half of the calls,
/// mutations that make the text invalid are discarded, since most do and only valid inputs get far.
pub(crate) fn mutate(
    text: &str,
    other: &str,
    is_valid: fn(&str) -> bool,
    draw: &mut Draw,
) -> String {
    let stays_valid = draw.once_in(2);
    let mut mutated = text.to_owned();
    for _ in 0..draw.between(1, if stays_valid { 12 } else { 4 }) {
        let next = mutate_once(&mutated, other, draw);
        if !stays_valid || is_valid(&next) {
            mutated = next;
        }
    }
    mutated
}

fn mutate_once(text: &str, other: &str, draw: &mut Draw) -> String {
    let spans = Spans::of(text);
    if spans.values.is_empty() || spans.entries.is_empty() {
        return other.to_owned();
    }
    let value = draw.entry(&spans.values).clone();
    let entry = draw.entry(&spans.entries).clone();
    match draw.between(0, 16) {
        0..=2 => replace_number(text, &spans, draw),
        3 | 4 => replace(text, value, draw.one_of(&VALUES)),
        5..=7 => splice_entry(text, entry, other, draw),
        8 => {
            let others = Spans::of(other).values;
            let new = others.get(draw.between(0, others.len() as u64) as usize);
            replace(text, value, new.map_or("", |new| &other[new.clone()]))
        }
        9 | 10 => remove_entry(text, entry),
        11 => {
            let twice = format!("{},{}", &text[entry.clone()], &text[entry.clone()]);
            replace(text, entry, &twice)
        }
        12 => {
            let others = Spans::of(other).entries;
            let more = others.get(draw.between(0, others.len() as u64) as usize);
            let more = more.map_or("", |more| &other[more.clone()]);
            let both = format!("{},{more}", &text[entry.clone()]);
            replace(text, entry, &both)
        }
        13 => {
            let new = text[draw.entry(&spans.values).clone()].to_owned();
            replace(text, value, &new)
        }
        14 => inflate(text, value, draw),
        15 => {
            // The entry may already be long from an earlier repetition.
            let room = MAX_REPEATED_BYTES / (entry.len() + 1);
            let times = (*draw.entry(&LARGE) as usize / 8).min(room);
            let many = format!("{},", &text[entry.clone()]).repeat(times);
            replace(text, entry, many.trim_end_matches(','))
        }
        _ => corrupt(text, draw),
    }
}

/// Replaces a range of the text.
fn replace(text: &str, place: Range<usize>, new: &str) -> String {
    [&text[..place.start], new, &text[place.end..]].concat()
}

/// Removes an entry and its comma.
fn remove_entry(text: &str, mut entry: Range<usize>) -> String {
    let bytes = text.as_bytes();
    if bytes.get(entry.end) == Some(&b',') {
        entry.end += 1;
    } else if entry.start > 0 && bytes[entry.start - 1] == b',' {
        entry.start -= 1;
    }
    replace(text, entry, "")
}

/// Replaces the digits in a value, keeping any unit, sign or name around them.
fn replace_number(text: &str, spans: &Spans, draw: &mut Draw) -> String {
    let has_digit = |value: &&Range<usize>| {
        let value = &text.as_bytes()[(*value).clone()];
        value.len() < 100 && value.iter().any(u8::is_ascii_digit)
    };
    let with_digits: Vec<_> = spans.values.iter().filter(has_digit).collect();
    if with_digits.is_empty() {
        return corrupt(text, draw);
    }
    let value = (*draw.entry(&with_digits)).clone();
    let bytes = text.as_bytes();
    let digit = |at: &usize| bytes[*at].is_ascii_digit();
    let from = value.clone().find(digit).unwrap_or(value.start);
    let length = (from..value.end).take_while(digit).count();
    let new = match (text[from..from + length].parse::<u64>(), draw.between(0, 3)) {
        (Ok(old), 0) => old.saturating_add(1).to_string(),
        (Ok(old), 1) => old.saturating_sub(1).to_string(),
        (_, _) => draw.one_of(&NUMBERS).to_owned(),
    };
    replace(text, from..from + length, &new)
}

/// Replaces an entry with one of the same name from `other`, or removes it if there is none.
fn splice_entry(text: &str, entry: Range<usize>, other: &str, draw: &mut Draw) -> String {
    let named = name(&text[entry.clone()]);
    let others = Spans::of(other).entries.into_iter();
    let same_name: Vec<_> = others
        .filter(|range| name(&other[range.clone()]) == named)
        .collect();
    if same_name.is_empty() {
        remove_entry(text, entry)
    } else {
        replace(text, entry, &other[draw.entry(&same_name).clone()])
    }
}

/// Replaces a value with a very long or deeply nested one.
fn inflate(text: &str, value: Range<usize>, draw: &mut Draw) -> String {
    let times = *draw.entry(&LARGE) as usize;
    let new = match draw.between(0, 3) {
        0 => format!("\"{}\"", "x".repeat(times)),
        1 => format!("{}{}", "[".repeat(times), "]".repeat(times)),
        2 => format!("{}1{}", "{\"a\":".repeat(times), "}".repeat(times)),
        _ => format!("[{}1]", "1,".repeat(times)),
    };
    replace(text, value, &new)
}

/// Changes, deletes or repeats a few characters, or truncates the text.
fn corrupt(text: &str, draw: &mut Draw) -> String {
    let places: Vec<usize> = text.char_indices().map(|(at, _)| at).collect();
    if places.is_empty() {
        return String::new();
    }
    let first = draw.between(0, places.len() as u64 - 1) as usize;
    let last = first + draw.between(1, 12) as usize;
    let place = places[first]..places.get(last).copied().unwrap_or(text.len());
    match draw.between(0, 3) {
        0 => replace(text, place, ""),
        1 => text[..place.start].to_owned(),
        2 => {
            let twice = text[place.clone()].repeat(2);
            replace(text, place, &twice)
        }
        _ => {
            let new = char::from_u32(draw.between(0, 0x2fff) as u32).unwrap_or('"');
            let end = places.get(first + 1).copied().unwrap_or(text.len());
            replace(text, place.start..end, &new.to_string())
        }
    }
}
