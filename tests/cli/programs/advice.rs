//! The remedies of `test` follow the program's traffic, and work when they are applied.

use super::{assert_in_order, output, report};
use crate::program::Lab;

const TEST: &str = "test --behaviour 9.1 --max-time 0 --failover silent-host";

pub fn lab() -> Lab {
    let lab = Lab::empty();
    lab.write("patient.py", include_str!("patient.py"));
    lab
}

#[track_caller]
fn advice(settings: &str, exit_code: i32) -> String {
    output(
        &lab(),
        &format!("{TEST} -- python3 -S patient.py {settings}"),
        exit_code,
    )
}

/// Returns the report of a failure with its recipe.
#[track_caller]
fn verbose_advice(settings: &str) -> String {
    let command = format!("{TEST} --verbose -- python3 -S patient.py {settings}");
    output(&lab(), &command, 1)
}

#[test]
fn an_advised_timeout_exceeds_the_blocking_call_and_cures_the_program() {
    let text = verbose_advice("library=redis-py block=3");
    assert_in_order(
        &text,
        &[
            "takes over 4 s",
            "does not show whether",
            "socket_timeout",
            "The tested recipe for redis-py",
            "Price:",
            "LONGEST_COMMAND_SECONDS = 3",
        ],
    );

    let cured = advice("library=redis-py block=3 read=4 connect=1", 0);
    assert!(!cured.contains("recipe"), "{cured}");
}

#[test]
fn a_call_without_a_limit_gets_keepalive_instead_of_a_timeout() {
    let text = verbose_advice("library=redis-py block=0");

    assert_in_order(&text, &["without a limit", "TCP_KEEPIDLE"]);
    assert!(!text.contains("\"socket_timeout\":"), "{text}");
}

#[test]
fn a_timeout_that_is_in_place_is_not_advised() {
    let text = advice("read=1", 1);
    assert_in_order(&text, &["Give up a connection attempt"]);
    assert!(!text.contains("whose reply takes"), "{text}");

    let limited = format!("{TEST} --max-outage 1s -- python3 -S patient.py read=1 connect=1");
    assert_in_order(
        &output(&lab(), &limited, 1),
        &["remedy The program needs none"],
    );
}

#[test]
fn a_client_that_keeps_its_connection_is_told_to_close_it() {
    let text = advice("library=ioredis overlap=yes", 1);
    assert_in_order(&text, &["keeps sending", "`socketTimeout: "]);
}

#[test]
fn another_library_gets_a_general_remedy() {
    let text = advice("library=fred", 1);

    assert_in_order(&text, &["takes over 3 s"]);
    assert!(!text.contains("tested"), "{text}");
}

#[test]
fn each_format_has_the_lines_of_the_recipes_file() {
    let lab = lab();
    let command = format!(
        "{TEST} --html p.html --summary s.md --junit j.xml -- python3 -S patient.py library=valkey-py"
    );
    let result = report(&lab, &command);

    let file = include_str!("../../../sim/batch/recipes/valkey_py.py");
    let printed = result["programs"][0]["recipes"][0]["text"]
        .as_str()
        .unwrap();
    assert!(printed.lines().all(|line| file.contains(line)), "{printed}");

    for text in [
        printed,
        &lab.read("p.html"),
        &lab.read("s.md"),
        &lab.read("j.xml"),
    ] {
        assert!(text.contains("\ndef connect("), "{text}");
        assert!(!text.contains("def connect_cluster"), "{text}");
    }
}

#[test]
fn a_backoff_beyond_the_records_ttl_is_the_programs_delay() {
    let command = "test --behaviour 9.1 --max-time 0 --platform elasticache --failover planned \
                   --verbose -- python3 -S patient.py backoff=11";

    let text = output(&lab(), command, 1);
    assert_in_order(
        &text,
        &[
            "resolved to an old address",
            "had sent nothing since `old` refused",
            "Shorten the longest delay",
        ],
    );
}
