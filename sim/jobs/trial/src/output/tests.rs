//! The kinds of message, and the rules that make a new one harm.

use super::MessageHarm::{Continues, Needless};
use super::MessageKind::{Error, Notice, Tally, Warning};
use super::*;

const MILLI: u64 = 1_000_000;

/// A crash at 2 s, from which the servers have recovered at 7 s.
const CRASH: FailoverCourse = FailoverCourse {
    began_at: Time(2_000 * MILLI),
    recovered_at: Some(Time(7_000 * MILLI)),
    load_until: Time(20_000 * MILLI),
    leaves_node_down: true,
    needs_no_error: false,
};

const HAND_OVER: FailoverCourse = FailoverCourse {
    leaves_node_down: false,
    needs_no_error: true,
    ..CRASH
};

/// Returns the lines of `text`, printed once in each of these seconds. `#` becomes the second.
fn printed(text: &str, seconds: impl IntoIterator<Item = u64>) -> Vec<PrintedLine> {
    let mut lines = Vec::new();
    for second in seconds {
        lines.extend(text.lines().map(|line| PrintedLine {
            at: Time(second * 1_000 * MILLI),
            text: line.replace('#', &second.to_string()),
        }));
    }
    lines
}

fn new_messages(
    ordinary: &[PrintedLine],
    lines: &[PrintedLine],
    course: FailoverCourse,
) -> Vec<NewMessage> {
    NewOutput::compare(lines, &OrdinaryOutput::of(ordinary), course).messages
}

fn harm(lines: &[PrintedLine], course: FailoverCourse) -> Option<MessageHarm> {
    new_messages(&[], lines, course)[0].harm
}

#[test]
fn the_words_of_a_message_give_its_kind() {
    for (text, expected) in [
        ("reconnected", Notice),
        ("failover detected, new primary is 10.0.0.2", Notice),
        ("level=info msg=resubscribed err=<nil>", Notice),
        ("sent 9, errors: 0, gaps={}", Notice),
        ("finished without error, errors={}", Notice),
        ("2026-01-01 00:00:03,120 WARNING cache is degraded", Warning),
        ("skipping cleanup of shard 3: not a primary", Warning),
        (r#"{"level":"info","msg":"inventory","ok":false}"#, Warning),
        ("stats dropped=0, no errors", Notice),
        ("attempt 2 failed: ReadOnlyError, retrying in 0.2s", Warning),
        ("[main] INFO Watchdog - connection refused", Warning),
        (r#"{"level":30,"msg":"read timeout"}"#, Warning),
        ("stats ok=17 errors={'ConnectionError': 3}", Tally),
        ("health: last_error=timeout", Tally),
        ("ok=17 failed=2", Tally),
        ("error: the scan found 7 of 10 items on 2 primaries", Error),
        ("request failed: MOVED 3999 10.0.0.2:6379", Error),
        ("call failed: INFO got no reply", Error),
        ("giving up after 3 attempts, no retry left", Error),
        ("WARN could not save order 17", Error),
        (r#"{"level":50,"msg":"job dropped"}"#, Error),
        (
            "READONLY You can't write against a read only replica.",
            Error,
        ),
        ("dial tcp 10.0.0.1:6379: connect: connection refused", Error),
    ] {
        let messages = LoggedMessage::all(&printed(text, [3]));
        assert_eq!(messages[0].kind, expected, "{text}");
    }
}

#[test]
fn a_stack_trace_is_one_message_that_names_its_exception() {
    for (text, expected) in [
        (
            "Traceback (most recent call last):\n  File \"a.py\"\n    f()\nOSError: gone\n\n\
             During handling of the above exception, another exception occurred:\n\n\
             Traceback (most recent call last):\n  File \"a.py\"\nredis.ConnectionError: closed",
            "redis.ConnectionError: closed",
        ),
        (
            "ERROR Shop - no order\njava.net.ConnectException: refused\n\tat a.B(B.java:1)\n\
             Caused by: java.io.IOException\n\t... 3 more",
            "ERROR Shop - no order | java.net.ConnectException: refused",
        ),
        (
            "ReplyError: READONLY\n    at parse (p.js:1) {\n  command: {}\n}",
            "ReplyError: READONLY",
        ),
    ] {
        let messages = new_messages(&[], &printed(text, [3]), CRASH);
        let texts: Vec<_> = messages.iter().map(|message| &*message.text).collect();
        assert_eq!(texts, [expected]);
    }
}

#[test]
fn numbers_identifiers_and_names_make_no_message_new() {
    let names = ["ann", "bob", "cy", "dee", "eve", "flo"];
    let greetings = |names: &[&str]| -> Vec<PrintedLine> {
        let lines = names.iter().map(|name| format!("INFO served user {name}"));
        printed(&lines.collect::<Vec<_>>().join("\n"), [3])
    };

    let mut ordinary = printed("00:00:0# job 3f2a-beef-1# took #ms", 0..9);
    ordinary.extend(printed("ERROR the card of ann was rejected", [4]));
    ordinary.extend(greetings(&names));

    let mut lines = greetings(&["gus"]);
    lines.extend(printed("00:00:# job 77aa-face-# took 1.#s", 9..19));
    lines.extend(printed("ERROR the card of gus was rejected", [12, 15]));
    assert_eq!(new_messages(&ordinary, &lines, HAND_OVER), []);
}

#[test]
fn an_ordinary_error_is_new_if_it_multiplies_or_names_another_failure() {
    let ordinary = printed("ERROR job # failed: ValueError", [5]);

    let other = printed("ERROR job # failed: ConnectionError", [5]);
    assert_eq!(new_messages(&ordinary, &other, CRASH).len(), 1);

    let frequent = printed("ERROR job # failed: ValueError", 3..19);
    let message = &new_messages(&ordinary, &frequent, CRASH)[0];
    assert_eq!(message.count, 16);
    assert_eq!(message.last_at_ns, 18_000 * MILLI);
    assert_eq!(message.harm, Some(Continues));
}

#[test]
fn an_error_is_harm_only_if_it_recurs_after_the_recovery() {
    let errors = |seconds: &[u64]| printed("call # failed", seconds.iter().copied());

    assert_eq!(harm(&errors(&[2, 3, 4, 5, 6]), CRASH), None);
    assert_eq!(harm(&errors(&[3, 12]), CRASH), None, "one stale connection");
    assert_eq!(harm(&errors(&[3, 20, 22]), CRASH), None, "the shutdown");
    assert_eq!(harm(&errors(&[8, 9]), CRASH), Some(Continues));

    let stays_down = FailoverCourse {
        recovered_at: None,
        ..CRASH
    };
    assert_eq!(harm(&errors(&[8, 9]), stays_down), None);
}

#[test]
fn any_error_is_harm_in_a_failover_that_needed_none() {
    assert_eq!(
        harm(&printed("call failed", [2]), HAND_OVER),
        Some(Needless)
    );
    assert_eq!(
        harm(&printed("errors={'Moved': 2}", [21]), HAND_OVER),
        Some(Needless)
    );
    assert_eq!(harm(&printed("timeout, retrying", [2]), HAND_OVER), None);
    assert_eq!(
        new_messages(&[], &printed("call failed", [1, 3]), HAND_OVER),
        []
    );
}

#[test]
fn notices_tallies_and_warnings_of_a_dead_node_may_go_on() {
    let warning = "WARN Unable to connect to [10.0.0.1:6379]";
    let health = "WARNING the primary has no replica";
    for text in ["reconnected", "errors={'Timeout': #}", warning, health] {
        assert_eq!(harm(&printed(text, 3..19), CRASH), None, "{text}");
    }

    assert_eq!(harm(&printed(warning, 3..19), HAND_OVER), Some(Continues));
    let error = "call failed: connect to 10.0.0.1:6379";
    assert_eq!(harm(&printed(error, 3..19), CRASH), Some(Continues));
}

#[test]
fn a_warning_is_harm_only_if_it_lasts_to_the_end() {
    let warning = "level=INFO msg=\"redelivered failed event\"";

    assert_eq!(harm(&printed(warning, 5..13), CRASH), None);
    assert_eq!(harm(&printed(warning, 5..20), CRASH), Some(Continues));
    assert_eq!(harm(&printed(warning, [9, 15]), CRASH), Some(Continues));
}

#[test]
fn the_new_part_of_a_message_leaves_out_the_loggers_fields() {
    let ordinary = printed("12:00:0# shop.orders: saved", 0..3);
    let lines = printed("12:00:0# shop.orders: no primary", [3]);
    assert_eq!(
        new_messages(&ordinary, &lines, CRASH)[0].new_part,
        "no primary"
    );
}

#[test]
fn two_endings_of_one_error_begin_alike() {
    let mut lines = printed("set # failed: too many redirects: closed", 3..9);
    lines.extend(printed(
        "set # failed: too many redirects: moved to b",
        9..12,
    ));
    lines.extend(printed("set # failed: too late", 12..14));

    let messages = new_messages(&[], &lines, CRASH);
    assert!(messages[0].begins_like(&messages[1]));
    assert!(!messages[0].begins_like(&messages[2]));
}

#[test]
fn the_last_of_merged_messages_is_kept_whole() {
    let error = |name| format!("{name} failed: the connection to the database is closed");
    let mut lines = printed(&error("janitor"), 3..8);
    lines.extend(printed(&error("metrics"), 8..14));
    lines.extend(printed(&error("night shift"), 14..16));

    let messages = new_messages(&[], &lines, CRASH);
    let counts: Vec<_> = messages
        .iter()
        .map(|message| (&*message.text, message.count))
        .collect();
    assert_eq!(
        counts,
        [(&*error("metrics"), 11), (&*error("night shift"), 2)]
    );
}
