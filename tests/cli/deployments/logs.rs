//! Logs that are given in place of a scenario or a configuration file.

use crate::support::program::Lab;

const CLIENT_LOG: &str = "\
Error: Too many Cluster redirections. Last error: ReplyError: MOVED 42 10.0.0.2:6379
    at handleError (index.js:1:1)
";
const SENTINEL_LOG: &str = "\
1:X 03 Mar 2026 10:05:05.000 # +sdown master prod 10.0.0.1 6379
1:X 03 Mar 2026 10:05:06.000 # -failover-abort-no-good-slave master prod 10.0.0.1 6379
1:X 03 Mar 2026 10:05:09.000 # +tilt #tilt mode entered
";
/// From Valkey 9.1.0, whose replica had `rename-command CONFIG`.
const ABORTED_PROMOTION_LOG: &str = "\
3853:X 04 Jan 2027 23:10:03.964 * +failover-state-wait-promotion slave 127.0.0.1:19311 127.0.0.1 19311 @ m 127.0.0.1 19310
3853:X 04 Jan 2027 23:10:07.017 # -failover-abort-slave-timeout master m 127.0.0.1 19310
3853:X 04 Jan 2027 23:10:07.093 * Next failover delay: I will not start a failover before Mon Jan  4 23:10:10 2027
";
const SERVER_LOG: &str =
    "7:S 03 Mar 2026 10:05:16.000 # Currently unable to failover: Failover attempt expired.\n";
const JSON_LOG: &str = r#"{"name": "web", "msg": "Socket closed unexpectedly"}
{"name": "web", "msg": "retrying"}
"#;

/// Runs a command that must refuse a log, and returns the anchors of the entries that it names.
fn entries(lab: &Lab, line: &str) -> Vec<String> {
    let ended = lab.shell(line);
    assert_eq!(ended.code, 2, "{line}: {}", ended.stderr);
    let messages = ended.stderr.lines();
    let messages: Vec<&str> = messages
        .filter(|line| line.starts_with("rebound: "))
        .collect();
    assert!(
        matches!(messages[..], [answer] if answer.contains("looks like a log")),
        "{line}: {}",
        ended.stderr
    );
    assert!(!ended.stderr.contains("helm"), "{line}: {}", ended.stderr);

    let lines = ended.stderr.lines();
    lines
        .filter_map(|line| line.strip_prefix("  docs/operators/symptoms.md#"))
        .map(str::to_owned)
        .collect()
}

#[test]
fn a_log_leads_to_the_entries_of_its_messages() {
    let lab = Lab::empty();
    for (file, log, expected) in [
        ("errors.txt", CLIENT_LOG, &["too-many-redirects"][..]),
        ("sentinel.log", SENTINEL_LOG, &["no-good-replica", "tilt"]),
        (
            "aborted.log",
            ABORTED_PROMOTION_LOG,
            &["a-promotion-is-aborted", "the-next-failover-is-delayed"],
        ),
        (
            "closed.log",
            "The client is closed\nAttributeError: 'ConnectionError' object has no attribute 'host'\n",
            &["every-call-fails-inside-the-library"],
        ),
        ("server.log.1", SERVER_LOG, &["unable-to-fail-over"]),
        ("web.log", JSON_LOG, &["connection-closed-or-refused"]),
        (
            "pasted",
            "READONLY You can't write against a read only replica.",
            &["readonly"],
        ),
        ("quiet", "1:M 03 Mar 2026 10:00:00.100 * Ready\n", &[]),
    ] {
        lab.write(file, log);
        assert_eq!(entries(&lab, &format!("rebound drill {file}")), expected);
    }
}

/// Lines of logs, with the entries that each must lead to. The entries are model-labelled.
const LINES: &[(&str, &[&str])] = &[
    (
        "Error 111 connecting to db:6379. Connection refused.",
        &[CLOSED],
    ),
    (
        "dial tcp 10.0.0.7:6379: connect: connection refused",
        &[CLOSED],
    ),
    ("ConnectionRefusedError: [Errno 111]", &[CLOSED]),
    (
        "JedisConnectionException: Failed to connect to 10.0.0.7:6379.",
        &[CLOSED],
    ),
    ("could not save the cart: EOF", &[CLOSED]),
    (
        "error: EXEC was aborted by redis or connection closed",
        &["a-transaction-was-aborted"],
    ),
    (
        "ConnectionError: Error 99 connecting to db:6379. Cannot assign requested address.",
        &["no-local-address"],
    ),
    (
        "NOPERM No permissions to access a channel",
        &["no-permission"],
    ),
    ("RedisException: Redis server db:6379 went away", &[CLOSED]),
    (
        "RedisTimeoutException: Timeout awaiting response",
        &["timeouts"],
    ),
    (
        "RequestError: ReadOnly: You can't write against a read only replica.",
        &["readonly"],
    ),
    (
        "ClusterAllFailedError: Failed to refresh slots cache.",
        &["no-cluster-node-answers"],
    ),
    (
        "MOVED redirection loop detected. Node //10.0.0.9:6001",
        &["redirected-to-the-same-node"],
    ),
    (
        "SlotNotCoveredError: Slot 1234 not covered by the cluster.",
        &["slot-not-covered"],
    ),
    (
        "ReplyError: NOAUTH Authentication required.",
        &["wrong-or-missing-password"],
    ),
    (
        "# Unexpected reply to PSYNC from primary: -NOAUTH Authentication required.",
        &["noauth-between-servers"],
    ),
    (
        "ReplyError: DENIED Redis is running in protected mode because protected mode is enabled",
        &["protected-mode"],
    ),
    (
        "ResponseError: DENIED Running in protected mode because protected mode is enabled",
        &["protected-mode"],
    ),
    (
        "# Can't load module from /lib/bloom.so: server aborting",
        &["a-module-is-loaded-twice"],
    ),
    (
        "# Manual failover timed out.",
        &["manual-failover-timed-out"],
    ),
    (
        "* receiving streamed RDB from primary with EOF to disk",
        &[],
    ),
    ("starting with socket_timeout=5", &[]),
    ("    raise Error(timeout)", &[]),
    ("error: moved 3 files at 10:05", &[]),
];
const CLOSED: &str = "connection-closed-or-refused";

#[test]
fn a_line_leads_to_its_entry_in_any_wording() {
    let lab = Lab::empty();
    for (line, expected) in LINES {
        lab.write("app.log", line);
        assert_eq!(entries(&lab, "rebound drill app.log"), *expected, "{line}");
    }
}

#[test]
fn the_answer_has_the_causes_in_order() {
    let lab = Lab::empty();
    lab.write("app.log", CLIENT_LOG);
    let answer = lab.run(&["drill", "app.log"]).stderr;
    assert!(
        answer.contains("1. `MOVED` names a node that is down"),
        "{answer}"
    );
}

#[test]
fn the_answers_about_sentinel_name_renamed_commands_and_protected_mode() {
    let lab = Lab::empty();
    for (log, cause) in [
        (
            ABORTED_PROMOTION_LOG,
            "1. The replica has a `rename-command`",
        ),
        (SENTINEL_LOG, "2. The replica is in protected mode"),
    ] {
        lab.write("sentinel.log", log);
        let answer = lab.run(&["drill", "sentinel.log"]).stderr;
        assert!(answer.contains(cause), "{answer}");
    }
}

#[test]
fn an_error_about_another_input_stays() {
    let lab = Lab::empty();
    lab.write("app.log", CLIENT_LOG);
    let error = lab.run(&["drill", "absent.conf", "app.log"]).stderr;
    assert!(error.contains("absent.conf"), "{error}");
}

#[test]
#[ignore = "large: searches a log of 9 MiB"]
fn a_huge_log_is_searched_from_its_end() {
    let lab = Lab::empty();
    let filler = format!("{}\n", "x".repeat(1023)).repeat(9 << 10);
    lab.write("app.log", &(filler + CLIENT_LOG));

    let error = lab.run(&["merge", "app.log"]).stderr;
    assert!(error.contains("Only its last 8 MiB"), "{error}");
    assert!(error.contains("#too-many-redirects"), "{error}");
}

#[test]
fn any_command_recognises_a_log() {
    let lab = Lab::empty();
    lab.write("app.log", CLIENT_LOG);
    for command in [
        "",
        "init",
        "run",
        "sweep",
        "compare",
        "replay",
        "report",
        "check",
        "check-history",
        "merge",
        "run canary",
        "drill - <",
        "run - <",
    ] {
        let line = format!("rebound {command} app.log");
        assert_eq!(entries(&lab, &line), ["too-many-redirects"], "{line}");
    }
}

#[test]
fn a_faulty_input_that_quotes_a_message_is_no_log() {
    let lab = Lab::empty();
    for (command, file, text) in [
        ("run", "s.yaml", "# TTL exhausted\nname: s\nnodes: 5\n"),
        ("drill", "valkey.conf", "# TTL exhausted\nrepl-timeout x\n"),
        ("run", "jepsen.log", "3 :invoke :read nil\n"),
    ] {
        lab.write(file, text);
        let ended = lab.run(&[command, file]);
        assert_eq!(ended.code, 2, "{file}");
        assert!(!ended.stderr.contains("like a log"), "{}", ended.stderr);
    }
}
