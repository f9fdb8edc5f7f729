//! Texts that are nearly right: a good one, changed in a few places.
//!
//! Random bytes end at a reader's first brace. What is changed here is a value, an entry or a number
//! in its place, so that a mistake can be anywhere, and the text may still be right.

use std::ops::Range;

use rebound_generate::Draw;

use crate::parts::{Parts, name};

/// Numbers at which something ends: of types, of what the formats allow.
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

/// How deep and how long something is that nobody expects.
const LARGE: [u64; 4] = [50, 127, 200, 20_000];

/// Bytes that repeated parts come to at most.
const LONGEST: usize = 1_000_000;

/// `text` after some changes. Parts of `other`, a text of the same kind, may be in it. Half of the time
/// a change that makes it wrong is taken back, since most do, and only what is right gets far.
pub(crate) fn changed(
    text: &str,
    other: &str,
    is_right: fn(&str) -> bool,
    draw: &mut Draw,
) -> String {
    let stays_right = draw.once_in(2);
    let mut changed = text.to_owned();
    for _ in 0..draw.between(1, if stays_right { 12 } else { 4 }) {
        let next = once(&changed, other, draw);
        if !stays_right || is_right(&next) {
            changed = next;
        }
    }
    changed
}

fn once(text: &str, other: &str, draw: &mut Draw) -> String {
    let parts = Parts::of(text);
    if parts.values.is_empty() || parts.entries.is_empty() {
        return other.to_owned();
    }
    let value = draw.entry(&parts.values).clone();
    let entry = draw.entry(&parts.entries).clone();
    match draw.between(0, 16) {
        0..=2 => number(text, &parts, draw),
        3 | 4 => with(text, value, draw.one_of(&VALUES)),
        5..=7 => same_entry(text, entry, other, draw),
        8 => {
            let others = Parts::of(other).values;
            let new = others.get(draw.between(0, others.len() as u64) as usize);
            with(text, value, new.map_or("", |new| &other[new.clone()]))
        }
        9 | 10 => without(text, entry),
        11 => {
            let twice = format!("{},{}", &text[entry.clone()], &text[entry.clone()]);
            with(text, entry, &twice)
        }
        12 => {
            let others = Parts::of(other).entries;
            let more = others.get(draw.between(0, others.len() as u64) as usize);
            let more = more.map_or("", |more| &other[more.clone()]);
            let both = format!("{},{more}", &text[entry.clone()]);
            with(text, entry, &both)
        }
        13 => {
            let new = text[draw.entry(&parts.values).clone()].to_owned();
            with(text, value, &new)
        }
        14 => large(text, value, draw),
        15 => {
            // A part that was repeated before may be long already.
            let room = LONGEST / (entry.len() + 1);
            let times = (*draw.entry(&LARGE) as usize / 8).min(room);
            let many = format!("{},", &text[entry.clone()]).repeat(times);
            with(text, entry, many.trim_end_matches(','))
        }
        _ => damaged(text, draw),
    }
}

/// With something else in one place.
fn with(text: &str, place: Range<usize>, new: &str) -> String {
    [&text[..place.start], new, &text[place.end..]].concat()
}

/// Without an entry and the comma beside it.
fn without(text: &str, mut entry: Range<usize>) -> String {
    let bytes = text.as_bytes();
    if bytes.get(entry.end) == Some(&b',') {
        entry.end += 1;
    } else if entry.start > 0 && bytes[entry.start - 1] == b',' {
        entry.start -= 1;
    }
    with(text, entry, "")
}

/// With another number in a value, and what stands around it as it was: a unit, a sign, a name.
fn number(text: &str, parts: &Parts, draw: &mut Draw) -> String {
    let has_digit = |value: &&Range<usize>| {
        let value = &text.as_bytes()[(*value).clone()];
        value.len() < 100 && value.iter().any(u8::is_ascii_digit)
    };
    let with_digits: Vec<_> = parts.values.iter().filter(has_digit).collect();
    if with_digits.is_empty() {
        return damaged(text, draw);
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
    with(text, from..from + length, &new)
}

/// With the entry of the same name that the other text has, or has somewhere.
fn same_entry(text: &str, entry: Range<usize>, other: &str, draw: &mut Draw) -> String {
    let named = name(&text[entry.clone()]);
    let others = Parts::of(other).entries.into_iter();
    let alike: Vec<_> = others
        .filter(|range| name(&other[range.clone()]) == named)
        .collect();
    if alike.is_empty() {
        without(text, entry)
    } else {
        with(text, entry, &other[draw.entry(&alike).clone()])
    }
}

/// With a value that is deep in brackets, or a text without an end.
fn large(text: &str, value: Range<usize>, draw: &mut Draw) -> String {
    let times = *draw.entry(&LARGE) as usize;
    let new = match draw.between(0, 3) {
        0 => format!("\"{}\"", "x".repeat(times)),
        1 => format!("{}{}", "[".repeat(times), "]".repeat(times)),
        2 => format!("{}1{}", "{\"a\":".repeat(times), "}".repeat(times)),
        _ => format!("[{}1]", "1,".repeat(times)),
    };
    with(text, value, &new)
}

/// With some characters changed, cut out or repeated.
fn damaged(text: &str, draw: &mut Draw) -> String {
    let places: Vec<usize> = text.char_indices().map(|(at, _)| at).collect();
    if places.is_empty() {
        return String::new();
    }
    let first = draw.between(0, places.len() as u64 - 1) as usize;
    let last = first + draw.between(1, 12) as usize;
    let place = places[first]..places.get(last).copied().unwrap_or(text.len());
    match draw.between(0, 3) {
        0 => with(text, place, ""),
        1 => text[..place.start].to_owned(),
        2 => {
            let twice = text[place.clone()].repeat(2);
            with(text, place, &twice)
        }
        _ => {
            let new = char::from_u32(draw.between(0, 0x2fff) as u32).unwrap_or('"');
            let end = places.get(first + 1).copied().unwrap_or(text.len());
            with(text, place.start..end, &new.to_string())
        }
    }
}
