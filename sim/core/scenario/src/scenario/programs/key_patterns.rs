//! The patterns by which the keys of a program's requests are grouped.

use std::collections::{BTreeMap, BTreeSet};

/// The most segments of a key that a pattern keeps.
pub const MAX_DEPTH: usize = 7;

/// Replaces each UUID or hash with `*`. A part of one may have no digit.
fn without_hashes(key: &str) -> String {
    const MIN_LENGTH: usize = 20;

    let is_part = |word: &str| {
        word.chars()
            .all(|letter| letter.is_ascii_hexdigit() || !letter.is_alphanumeric())
    };

    // Each word keeps its separator. Hexadecimal words that hyphens join form one run.
    let words: Vec<&str> = key
        .split_inclusive(|letter: char| !letter.is_alphanumeric())
        .collect();
    let runs = words.chunk_by(|word, next| word.ends_with('-') && is_part(word) && is_part(next));

    let mut pattern = String::new();
    for run in runs.map(<[&str]>::concat) {
        let rest =
            run.trim_start_matches(|letter: char| letter.is_ascii_hexdigit() || letter == '-');
        if run.len() - rest.len() < MIN_LENGTH {
            pattern += &run;
        } else {
            pattern += if run.ends_with('-') { "*-" } else { "*" };
            pattern += rest;
        }
    }
    pattern
}

/// Returns whether a word has too many rare letters and consonants to come from a language.
fn is_unpronounceable(word: &str) -> bool {
    const MIN_LENGTH: usize = 10;
    const BY_FREQUENCY: &str = "etaoinsrhldcumfpgwybvkxjqz";
    /// The mean rank of a letter is about 7 in English, and 12.5 in random text.
    const MIN_MEAN_RANK: usize = 9;
    const MIN_CONSONANTS_IN_A_ROW: usize = 4;

    let word = word.to_ascii_lowercase();
    let ranks = word.chars().filter_map(|letter| BY_FREQUENCY.find(letter));
    let mut consonants = word.split(['a', 'e', 'i', 'o', 'u', 'y']);
    word.len() >= MIN_LENGTH
        && ranks.sum::<usize>() > MIN_MEAN_RANK * word.len()
        && consonants.any(|run| run.len() >= MIN_CONSONANTS_IN_A_ROW)
}

/// Returns whether a word differs from one key to the next.
fn is_variable(word: &str) -> bool {
    word.contains(char::is_numeric) || is_unpronounceable(word)
}

/// Returns whether a word is spelled as a programmer would: `cart`, `userCart` or `CART`.
fn is_name(word: &str) -> bool {
    let mut humps = word.split(char::is_uppercase).skip(1);
    let is_camel_case = word.len() >= 3 && humps.all(|hump| hump.len() > 1);
    let is_upper_case = word.len() >= 4 && !word.contains(char::is_lowercase);
    (is_camel_case || is_upper_case) && !is_variable(word)
}

/// Replaces each random ID with `*`. In Base64, that includes the signs which separate words elsewhere.
fn without_random_ids(text: &str) -> String {
    const SIGNS: [char; 5] = ['-', '_', '+', '/', '='];
    const MIN_LENGTH: usize = 12;

    let is_base64 = |letter: char| letter.is_ascii_alphanumeric() || SIGNS.contains(&letter);
    let mut result = String::new();
    for piece in text.split_inclusive(|letter| !is_base64(letter)) {
        let token = piece.trim_end_matches(|letter| !is_base64(letter));

        // The names around an ID stay, each with the sign that joins it to the ID.
        let mut id = token;
        while let Some((word, rest)) = id.split_once(SIGNS)
            && is_name(word)
        {
            id = rest;
        }
        let start = token.len() - id.len();
        while let Some((rest, word)) = id.rsplit_once(SIGNS)
            && is_name(word)
        {
            id = rest;
        }

        let has_both_cases = id.contains(char::is_lowercase) && id.contains(char::is_uppercase);
        let may_be_base64 = has_both_cases && id.len() >= MIN_LENGTH;
        let is_random = if may_be_base64 {
            id.split(SIGNS).any(is_variable)
        } else {
            !id.contains(SIGNS) && is_unpronounceable(id)
        };
        if is_random {
            result.extend([&piece[..start], "*", &piece[start + id.len()..]]);
        } else {
            result += piece;
        }
    }
    result
}

/// Replaces each ID and each word that has a digit with `*`, and all that follows `depth` colons too.
pub fn key_pattern(key: &str, depth: usize) -> String {
    let key = without_random_ids(&without_hashes(key));
    let mut segments: Vec<&str> = key.splitn(depth + 1, ':').collect();
    if !key.is_empty()
        && let Some(rest) = segments.get_mut(depth)
    {
        *rest = "*";
    }
    let shortened = segments.join(":");

    let mut pattern = String::new();
    for piece in shortened.split_inclusive(|letter: char| !letter.is_alphanumeric()) {
        let separator = piece.trim_start_matches(char::is_alphanumeric);
        let word = &piece[..piece.len() - separator.len()];
        pattern += if is_variable(word) { "*" } else { word };
        pattern += separator;
    }

    // The parts of a UUID or of a date are one value.
    while let Some(parts) = ["*-*", "*.*", "**", "*…"]
        .into_iter()
        .find(|parts| pattern.contains(parts))
    {
        pattern = pattern.replace(parts, "*");
    }
    pattern
}

/// Returns the pattern of each of the `keys` of one command.
///
/// A random ID can look like a name, in whole or in part. Its key then takes the pattern of a key of
/// the same length whose ID was recognized.
pub fn patterns_of_keys<'a>(keys: &BTreeSet<&'a str>, depth: usize) -> BTreeMap<&'a str, String> {
    const MIN_ID_LENGTH: usize = 8;
    /// This bounds the cost of many keys that have nothing in common.
    const MAX_CANDIDATES: usize = 16;

    let shape = |key: &str| key.split(':').map(str::len).collect::<Vec<_>>();
    let mut patterns = BTreeMap::new();
    let mut with_ids: BTreeMap<_, BTreeSet<_>> = BTreeMap::new();
    for &key in keys {
        let pattern = key_pattern(key, depth);
        if pattern.len() + MIN_ID_LENGTH <= key.len() + 1 {
            let shortest_first = with_ids.entry(shape(key)).or_default();
            shortest_first.insert((pattern.len(), pattern.clone()));
        }
        patterns.insert(key, pattern);
    }

    for (key, pattern) in &mut patterns {
        let mut candidates = with_ids
            .get(&shape(key))
            .into_iter()
            .flatten()
            .take(MAX_CANDIDATES);
        let fits = |other: &str| other.split('*').all(|literal| key.contains(literal));
        if let Some((_, broadest)) = candidates.find(|(_, other)| fits(other)) {
            pattern.clone_from(broadest);
        }
    }
    patterns
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns `count` IDs of this alphabet, which are the same in each run.
    fn ids(alphabet: &str, length: usize, count: u64) -> impl Iterator<Item = String> {
        (0..count).map(move |number| {
            let letter = |place: usize| {
                let hash = xxhash_rust::xxh3::xxh3_64(format!("{number} {place}").as_bytes());
                char::from(alphabet.as_bytes()[hash as usize % alphabet.len()])
            };
            (0..length).map(letter).collect()
        })
    }

    #[test]
    fn random_ids_are_one_wildcard_in_any_alphabet() {
        let lower = "abcdefghijklmnopqrstuvwxyz";
        let letters = format!("{lower}{}", lower.to_uppercase());
        let alphabets = [
            "0123456789abcdef".to_owned(),
            lower.to_owned(),
            format!("{}234567", lower.to_uppercase()),
            format!("{letters}0123456789-_"),
            format!("{letters}0123456789+/"),
            letters,
        ];

        for alphabet in &alphabets {
            for (length, count) in [(11, 10), (16, 5), (22, 300), (43, 20)] {
                for form in ["sess:*", "cart_*:items", "{*}"] {
                    let mut keys: Vec<String> = ids(alphabet, length, count)
                        .map(|id| form.replace('*', &id))
                        .collect();
                    keys.push("sess:index".to_owned());

                    let keys = keys.iter().map(String::as_str).collect();
                    let patterns = patterns_of_keys(&keys, MAX_DEPTH);
                    let found: BTreeSet<&str> = patterns.values().map(String::as_str).collect();
                    assert_eq!(found, [form, "sess:index"].into(), "{alphabet}, {length}");
                }
            }
        }
    }

    #[test]
    fn a_pattern_keeps_the_fixed_parts_of_a_key() {
        for (key, depth, pattern) in [
            ("orders", 7, "orders"),
            ("{user:17}:cart", 7, "{user:*}:cart"),
            ("job:3f2a-11ee-8c90", 7, "job:*"),
            ("user:alice:cart", 1, "user:*"),
            (
                "rq:job:3f2a11ee-aebc-4c90-beef-0123456789ab:deps",
                7,
                "rq:job:*:deps",
            ),
            (
                "task-meta-deadbeef-aebc-4c90-beef-abcdefabcdef-x",
                7,
                "task-meta-*-x",
            ),
            ("sess:SJP_x8Qm2Lw-aa9TzKd0_yt", 7, "sess:*"),
            ("cart_-Fq+7ZmP/dw3LkXa==:items", 7, "cart_*:items"),
            ("{cart/uHkWqZbnXvRtLp}/lock", 7, "{cart/*}/lock"),
            ("lock:qjxwbnkdfzpvmg", 7, "lock:*"),
            ("OrderService-17-processing", 7, "OrderService-*-processing"),
            ("httpclient:subscriptions", 7, "httpclient:subscriptions"),
            ("feed-face", 7, "feed-face"),
            ("alice", 0, "*"),
            ("", 0, ""),
        ] {
            assert_eq!(key_pattern(key, depth), pattern);
        }
    }
}
