//! The edits that make a `reshard` step move fewer slots.

use std::ops::RangeInclusive;

use rebound_generate::parts::{JsonPath, JsonPathSegment, at, places};
use serde_json::{Value, json};

use super::candidate::ShrinkCandidate;
use super::edits::ShrinkEdit;

/// Replaces each range of slots with a half of it, and then with the range less a half, a quarter
/// and so on at either end. Other edits remove whole ranges.
pub(super) fn fewer_slot_edits(best: &ShrinkCandidate) -> Vec<ShrinkEdit> {
    let mut edits = Vec::new();
    let paths = places(&best.scenario).into_iter();
    for path in paths.filter(is_resharded_range) {
        let text = at(&best.scenario, &path).and_then(Value::as_str);
        let Some(range) = text.and_then(parse_range) else {
            continue;
        };
        for smaller in smaller_ranges(&range) {
            edits.push(ShrinkEdit::With(path.clone(), to_json(&smaller)));
        }
    }
    edits
}

fn is_resharded_range(path: &JsonPath) -> bool {
    use JsonPathSegment::{Element, Member};
    matches!(&path[..], [.., Member(action), Member(field), Element(_)] if action == "reshard" && field == "slots")
}

fn parse_range(text: &str) -> Option<RangeInclusive<u16>> {
    let (first, last) = text.split_once('-')?;
    Some(first.parse().ok()?..=last.parse().ok()?)
}

fn to_json(range: &RangeInclusive<u16>) -> Value {
    match (range.start(), range.end()) {
        (first, last) if first == last => json!(first.to_string()),
        (first, last) => json!(format!("{first}-{last}")),
    }
}

/// Returns the ranges to try, the smallest first.
fn smaller_ranges(range: &RangeInclusive<u16>) -> Vec<RangeInclusive<u16>> {
    let first = *range.start();
    let last = *range.end();

    let mut ranges = Vec::new();
    let mut cut = last.saturating_sub(first).div_ceil(2);
    while cut > 0 {
        ranges.extend([first..=last - cut, first + cut..=last]);
        cut /= 2;
    }
    ranges
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_range_can_shrink_to_any_of_its_slots() {
        for wanted in 0..=20 {
            let mut range = 0..=20;
            while let Some(smaller) = smaller_ranges(&range)
                .into_iter()
                .find(|it| it.contains(&wanted))
            {
                range = smaller;
            }
            assert_eq!(to_json(&range), json!(wanted.to_string()));
        }
    }
}
