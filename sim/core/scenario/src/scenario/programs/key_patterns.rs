//! The patterns by which the keys of a program's requests are grouped.

/// The most segments of a key that a pattern keeps.
pub const MAX_DEPTH: usize = 7;

/// Replaces each UUID or hash with `*`. A part of one may have no digit.
fn without_identifiers(key: &str) -> String {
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

/// Replaces each word that has a digit with `*`, and all that follows `depth` colons too.
pub fn key_pattern(key: &str, depth: usize) -> String {
    let key = without_identifiers(key);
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
        let has_digit = word.contains(char::is_numeric);
        pattern += if has_digit { "*" } else { word };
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

#[cfg(test)]
mod tests {
    use super::key_pattern;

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
            ("feed-face", 7, "feed-face"),
            ("alice", 0, "*"),
            ("", 0, ""),
        ] {
            assert_eq!(key_pattern(key, depth), pattern);
        }
    }
}
