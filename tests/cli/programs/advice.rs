//! The remedies of `test` follow the program's traffic, and work when they are applied.

use super::{assert_in_order, output, report};
use crate::program::Lab;

const TEST: &str = "test --version 9.1 --max-time 0 --failover silent-host";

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

#[test]
fn an_advised_timeout_exceeds_the_blocking_call_and_cures_the_program() {
    let text = advice("library=redis-py block=3", 1);
    assert_in_order(
        &text,
        &[
            "takes over 8 s",
            "does not show whether",
            "Options for redis-py",
            "If a framework builds the client",
            "READ_TIMEOUT_SECONDS = 8",
            "socket_timeout",
        ],
    );
    assert!(
        !text.contains("[resend") && !text.contains("[readonly"),
        "{text}"
    );

    let cured = advice("library=redis-py block=3 read=8 connect=5", 0);
    assert!(!cured.contains("socket_timeout"), "{cured}");
}

#[test]
fn a_call_without_a_limit_gets_keepalive_instead_of_a_timeout() {
    let text = advice("library=redis-py block=0", 1);
    assert_in_order(
        &text,
        &[
            "without a limit",
            "\"socket_timeout\": None",
            "TCP_KEEPIDLE",
        ],
    );
    assert!(!text.contains("READ_TIMEOUT"), "{text}");
}

#[test]
#[ignore = "large: runs three tests, of which two wait out a timeout of 405 s"]
fn a_long_blocking_call_is_told_to_block_for_less() {
    let command =
        format!("{TEST} -- python3 -S patient.py library=redis-py block=400 read=405 connect=5");
    let text = output(&lab(), &command, 1);
    assert_in_order(&text, &["405 s", "TCP_KEEPIDLE"]);
    assert!(!text.contains("already has its timeouts"), "{text}");

    // The shorter call then gets a timeout that cures the program.
    let text = advice("library=redis-py block=2 read=405 connect=5", 1);
    assert_in_order(&text, &["READ_TIMEOUT_SECONDS = 7"]);
    advice("library=redis-py block=2 read=7 connect=5", 0);
}

#[test]
fn keepalive_that_is_in_place_is_not_advised() {
    let text = advice("library=redis-py keepalive=yes", 1);
    assert_in_order(&text, &["already has TCP keepalive", "socket_timeout"]);
    assert!(!text.contains("TCP_KEEPIDLE"), "{text}");
}

#[test]
fn timeouts_that_did_not_suffice_are_not_advised_again() {
    let program = "python3 -S patient.py library=redis-py read=5 connect=5";
    let text = output(&lab(), &format!("{TEST} --max-outage 3s -- {program}"), 1);
    assert_in_order(&text, &["already has its timeouts", "what remains"]);
    assert!(!text.contains("socket_timeout"), "{text}");
}

#[test]
fn an_upgrade_comes_before_an_option_that_the_version_lacks() {
    let text = advice("library=ioredis version=5.3.2", 1);
    assert_in_order(&text, &["remedy Upgrade ioredis to", "5.3.2", "keepAlive"]);
    assert!(!text.contains("READ_TIMEOUT_SECONDS ="), "{text}");
}

#[test]
fn a_framework_gets_its_own_settings_and_a_timeout_above_its_longest_block() {
    let text = advice("library=ioredis queue=bull:mail:marker block=1", 1);
    assert_in_order(&text, &["Options for BullMQ", "READ_TIMEOUT_SECONDS = 15"]);
    assert!(!text.contains("Options for ioredis"), "{text}");
}

#[test]
fn a_cause_without_an_option_gets_the_limit_of_the_library() {
    let command = "test --version 9.1 --max-time 0 --failover frozen-primary \
                   -- python3 -S patient.py library=Lettuce";
    let text = output(&lab(), command, 1);
    assert_in_order(&text, &["No option makes Lettuce leave a frozen server"]);
    assert!(!text.contains("whose reply takes"), "{text}");
}

#[test]
fn a_lost_host_gets_no_advice_about_a_frozen_server() {
    let text = advice("library=Lettuce", 1);
    assert_in_order(&text, &["silent-host", "In Lettuce, set the options"]);
    assert!(!text.contains("frozen server"), "{text}");
    assert!(!text.contains("whose reply takes"), "{text}");
}

#[test]
fn resends_are_turned_off_once_a_write_is_repeated() {
    let command = "test --version 9.1 --max-time 0 --failover closed-connection \
                   -- python3 -S patient.py library=redis-py resend=eof";
    let text = output(&lab(), command, 1);
    assert_in_order(&text, &["duplicate-write", "# [resend"]);
    assert!(!text.contains("socket_timeout"), "{text}");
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
    assert_in_order(&text, &["keeps sending", "socketTimeout: "]);
}

#[test]
fn another_library_gets_a_general_remedy() {
    let text = advice("library=fred", 1);

    assert_in_order(&text, &["takes over 5 s"]);
    assert!(!text.contains("Options for"), "{text}");
}

#[test]
fn each_format_has_the_lines_of_the_recipes_file() {
    let lab = lab();
    let command = format!(
        "{TEST} --html p.html --summary s.md --junit j.xml -- python3 -S patient.py library=valkey-py block=2"
    );
    let result = report(&lab, &command);

    let file = include_str!("../../../sim/recipes/recipes/valkey_py.py");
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
    let command = "test --version 9.1 --max-time 0 --platform elasticache --failover planned \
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

#[test]
fn an_option_in_the_programs_own_code_is_not_printed_again() {
    let lab = lab();
    let unused = r#"
READ_TIMEOUT_SECONDS = 5
OPTIONS = {"socket_timeout": READ_TIMEOUT_SECONDS}
"#;
    lab.write(
        "patient.py",
        &format!("{unused}{}", include_str!("patient.py")),
    );

    let command = format!("{TEST} -- python3 -S patient.py library=redis-py");
    let text = output(&lab, &command, 1);
    assert_in_order(&text, &["already has redis-py's options for [timeout]"]);
    assert!(!text.contains("socket_timeout"), "{text}");
}
