//! Tests of the masking of secrets. The encoded texts come from Python's standard library.

use proptest::prelude::*;

use super::*;
use crate::text::{quoted, truncate};

fn masked(secrets: &[(&str, &str)], text: &str) -> String {
    let mut matcher = SecretMatcher::new();
    for (name, value) in secrets {
        matcher.add(
            &format!("${{{name}}}"),
            value.as_bytes(),
            SecretReach::of(value),
        );
    }
    String::from_utf8_lossy(&matcher.mask(text.as_bytes())).into_owned()
}

#[test]
fn every_escaped_form_is_masked() {
    let forms = [
        r#"p+/ "ä'<\n%41🦀x"#,
        "p%2B/%20%22%C3%A4%27%3C%5Cn%2541%F0%9F%A6%80x",
        "p%2B%2F+%22%C3%A4%27%3C%5Cn%2541%F0%9F%A6%80x",
        "p%252B%252F%2520%2522%25C3%25A4%2527%253C%255Cn%252541%25F0%259F%25A6%2580x",
        r#"p+/ \"\u00e4'<\\n%41\ud83e\udd80x"#,
        r#"p+/ \\\"\\u00e4'<\\\\n%41\\ud83e\\udd80x"#,
        r#"p+/ "\xc3\xa4\'<\\n%41\xf0\x9f\xa6\x80x"#,
        r"p+/ &quot;ä&#x27;&lt;\n%41🦀x",
        "702b2f2022c3a4273c5c6e253431f09fa68078",
    ];
    for form in forms {
        let text = format!("%20({form})&lt;");
        assert_eq!(masked(&[("T", forms[0])], &text), "%20(${T})&lt;", "{form}");
    }
}

#[test]
fn base64_is_masked_at_every_alignment() {
    for text in ["aHVudGVyMiE=", "Omh1bnRlcjIh", "dTpodW50ZXIyIQ=="] {
        assert!(masked(&[("T", "hunter2")], text).contains("${T}"), "{text}");
    }
}

#[test]
fn long_parts_are_masked_and_ordinary_words_are_not() {
    let secrets = [
        ("URL", "redis://app:pa%2Fss-1@sentinel:26379"),
        ("KEY", "0123456789abcdefghij\nline-2"),
        ("NEXT", "hijklmn"),
        ("LEVEL", "debug"),
        ("MY_SECRET", "SECRET"),
    ];
    for (text, expected) in [
        ("AUTH app pa/ss-1", "AUTH app ${URL}"),
        ("01234567... ...89abcdefghij", "${KEY}... ...${KEY}"),
        ("line-2", "${KEY}"),
        ("0123456789abcdefghijklmn.", "${KEY}."),
        (
            "debug: the sentinel of redis",
            "debug: the sentinel of redis",
        ),
        ("SECRET ${MY_SECRET}", "${MY_SECRET} ${MY_SECRET}"),
    ] {
        assert_eq!(masked(&secrets, text), expected);
    }
}

#[test]
fn a_short_secret_is_masked_only_where_it_cannot_be_other_text() {
    let secrets = [("MIXED", "Zq7x"), ("WORD", "redis")];
    for (text, expected) in [
        ("bad login Zq7x, Zq7xy", "bad login ${MIXED}, Zq7xy"),
        ("redis://:redis@redis", "redis://:${WORD}@redis"),
        (
            "redis-cli -a redis GET redis",
            "redis-cli -a ${WORD} GET redis",
        ),
        ("{'password': 'redis'}", "{'password': '${WORD}'}"),
    ] {
        assert_eq!(masked(&secrets, text), expected);
    }
}

#[test]
fn no_cut_leaves_the_start_of_a_secret() {
    register_secret("T", b"Zq7madeup");
    for padding in 0..200 {
        let text = "-".repeat(padding) + "Zq7madeup";
        let shown = excerpt(text.as_bytes(), 40) + &truncate(&text, 40) + &quoted(&text);
        assert!(!shown.contains('Z'), "{shown}");
    }
}

proptest! {
    #[test]
    fn no_surrounding_text_reveals_a_secret(
        secret in r"[%\\&#;ux4dä']{6,20}",
        before in r"[%\\&#;ux4dä'{}]{0,9}",
        after in r"[%\\&#;ux4dä'{}]{0,9}",
    ) {
        let text = masked(&[("T", &secret)], &[&*before, &secret, &after].concat());
        prop_assert!(!text.contains(&secret));
    }
}
