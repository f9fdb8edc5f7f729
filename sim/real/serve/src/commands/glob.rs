//! Glob patterns for keys and channels (`stringmatchlen`, 8.0.1, util.c).

/// Returns true if the pattern matches all of `text`.
pub(crate) fn matches(mut pattern: &[u8], mut text: &[u8]) -> bool {
    // Backtrack only to the last star, so that no pattern takes exponential time.
    let mut star: Option<(&[u8], &[u8])> = None;
    while let [byte, after @ ..] = text {
        if let [b'*', rest @ ..] = pattern {
            pattern = rest;
            star = Some((rest, text));
        } else if let Some(rest) = match_byte(pattern, *byte) {
            (pattern, text) = (rest, after);
        } else if let Some((rest, [_, later @ ..])) = star {
            (pattern, text) = (rest, later);
            star = Some((rest, later));
        } else {
            return false;
        }
    }
    pattern.iter().all(|byte| *byte == b'*')
}

/// Matches one byte against the start of the pattern, and returns the rest of the pattern.
fn match_byte(pattern: &[u8], byte: u8) -> Option<&[u8]> {
    let (wanted, mut class) = match pattern {
        [] => return None,
        [b'?', rest @ ..] => return Some(rest),
        [b'[', b'^', class @ ..] => (false, class),
        [b'[', class @ ..] => (true, class),
        [b'\\', own, rest @ ..] | [own, rest @ ..] => return (*own == byte).then_some(rest),
    };
    let mut found = false;
    loop {
        let (from, to, rest) = match class {
            [b'\\', own, rest @ ..] => (own, own, rest),
            [b']', rest @ ..] | rest @ [] => return (found == wanted).then_some(rest),
            [from, b'-', to, rest @ ..] => (from, to, rest),
            [own, rest @ ..] => (own, own, rest),
        };
        found |= (from.min(to)..=from.max(to)).contains(&&byte);
        class = rest;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn patterns_match_as_valkeys_do() {
        for (pattern, yes, no) in [
            ("h?llo", "hallo", "hllo"),
            ("h*l*o", "heelllo", "hellos"),
            ("h[^e]llo", "hallo", "hello"),
            ("h[c-a]llo", "hbllo", "hdllo"),
            ("[-+]sdown", "+sdown", ",sdown"),
            (r"a\*", "a*", "ab"),
            ("a[b", "ab", "a[b"),
        ] {
            let found = [yes, no].map(|text| matches(pattern.as_bytes(), text.as_bytes()));
            assert_eq!(found, [true, false], "{pattern}");
        }
    }
}
