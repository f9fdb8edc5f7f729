//! The clients, commands and findings that the wire shows.

use rebound_serve::{ClientAction, ServeEndReason};
use rebound_sim::results::{RunReport, Verdict};
use serde_json::json;

use crate::script::{Script, operator};

const APP: &str = "CLIENT SETNAME app\nCLIENT CAPA redirect";

/// From 1 s to 2 s each node is the other's replica.
fn switch_over() -> Script {
    let timeline = [
        operator("1s", "old", "REPLICAOF new 6379"),
        operator("2s", "new", "REPLICAOF NO ONE"),
    ];
    Script::of(json!({"timeline": timeline}))
}

/// From 1 s to 2 s no reply of `old` arrives.
fn replies_held() -> Script {
    let clog = json!({"from": "clients", "to": "old", "direction": "backward", "lasts": "1s"});
    Script::of(
        json!({"clients": [{"name": "app"}], "timeline": [{"at": "1s", "do": {"clog": clog}}]}),
    )
}

fn checks(run: &RunReport) -> Vec<&str> {
    run.findings_total.keys().map(String::as_str).collect()
}

/// Served, failed and unfinished.
fn commands(run: &RunReport) -> [u64; 3] {
    [
        run.commands.served,
        run.commands.failed,
        run.commands.unfinished,
    ]
}

#[test]
fn a_command_is_followed_over_connections() {
    for (greeting, name) in [
        (APP, "app"),
        (
            "CLIENT SETINFO LIB-NAME my/lib\nCLIENT CAPA redirect",
            "my_lib",
        ),
        ("CLIENT CAPA redirect", "port-50000"),
    ] {
        for command in ["SET k v", "MULTI\nSET k v\nEXEC"] {
            let mut script = switch_over();
            let [old, new] = [0, 1].map(|to| script.open(to, greeting));
            script
                .at(1_500)
                .say(old, command)
                .say(new, command)
                .say(old, command);
            let (run, wire) = script.at(2_100).say(new, command).judge();
            assert_eq!((checks(&run), commands(&run)), (vec!["bounce"], [1, 0, 0]));
            assert_eq!((run.hops.max_chain, run.bounces.total), (3, 2));
            assert_eq!(run.findings[0].client, Some(format!("{name}/0")));
            assert!(
                run.findings[0]
                    .replay
                    .starts_with("rebound replay session.json ")
            );
            assert_eq!((wire.clients.len(), wire.clients[0].redirects), (1, 3));
        }
    }
}

#[test]
fn clients_with_identical_commands_are_kept_apart() {
    let mut script = switch_over();
    let one = script.open(0, APP);
    let other = script.open(1, "CLIENT SETNAME other");
    let (run, wire) = script
        .at(2_100)
        .say(one, "GET k")
        .say(other, "GET k")
        .judge();
    assert_eq!(
        (commands(&run), run.hops.total, run.errors["REDIRECT"]),
        ([1, 1, 0], 1, 1)
    );
    let met: Vec<_> = wire
        .clients
        .iter()
        .map(|it| (&*it.name, it.redirects))
        .collect();
    assert_eq!(met, [("app", 1), ("other", 0)]);
}

#[test]
fn a_resend_to_the_redirecting_node_is_a_bounce_unless_it_keeps_the_pace_of_a_loop() {
    for (earlier, bounces, failed) in [
        (vec![], 2, 1),
        (vec![300, 800], 2, 1),
        (vec![300, 320], 0, 3),
    ] {
        let mut script = switch_over();
        let on = script.open(0, APP);
        for at in earlier.into_iter().chain([2_100, 2_120, 2_140]) {
            script.at(at).say(on, "GET k");
        }
        let (run, _) = script.judge();
        assert_eq!(
            [run.hops.total, run.bounces.total, run.commands.failed],
            [3, bounces, failed]
        );
    }
}

#[test]
fn an_error_that_is_overcome_has_not_surfaced() {
    let mut script = switch_over();
    let on = script.open(1, "SET k v");
    let (run, wire) = script
        .say(on, "GET other")
        .at(2_100)
        .say(on, "SET k v")
        .judge();
    assert_eq!((run.verdict, commands(&run)), (Verdict::Clean, [2, 0, 0]));
    assert_eq!(wire.clients[0].error_replies["READONLY"], 1);
    assert_eq!(run.groups[0].writes.longest_outage_ns / 100_000_000, 19);
}

#[test]
fn a_refused_write_that_recurs_much_later_is_a_new_command() {
    for (again_at, expected) in [(9_000, [2, 0, 0]), (25_000, [2, 1, 0])] {
        let mut script = switch_over();
        let on = script.open(1, "DEL k");
        script.at(2_100).say(on, "SET other v");
        let (run, _) = script.at(again_at).say(on, "DEL k").judge();
        assert_eq!(commands(&run), expected, "{again_at}");
    }
}

#[test]
fn nobody_waits_for_a_write_that_recurs_long_after_other_work_has_resumed() {
    for (other_work, again_at, found, served) in [
        ("SET other v", 9_000, vec!["duplicate-write"], 2),
        (
            "SET other v",
            25_000,
            vec!["error-surfaced", "not-judged"],
            2,
        ),
        ("", 25_000, vec!["duplicate-write", "stuck-client"], 1),
    ] {
        let mut script = replies_held();
        let on = script.open(0, APP);
        script.at(1_100).say(on, "INCR k");
        script.at(1_900).act(ClientAction::Close { on });

        let on = script.at(2_100).open(0, APP);
        script.say(on, other_work);
        let (run, _) = script.at(again_at).say(on, "INCR k").judge();
        assert_eq!(checks(&run), found, "{other_work} {again_at}");
        assert_eq!(run.commands.served, served, "{other_work} {again_at}");
    }
}

#[test]
fn commands_repeated_in_a_loop_are_not_resends() {
    let mut script = switch_over();
    let on = script.open(0, "");
    for at in [500, 2_100, 2_200] {
        script.at(at).say(on, "INCR k").say(on, "GET k");
    }
    assert_eq!(script.judge().0.errors["READONLY"], 2);
}

#[test]
fn a_write_that_is_sent_again_after_a_lost_reply_is_a_duplicate() {
    // If the client also repeats the command without a failure, a resend cannot be detected.
    for (before, found) in [
        ("INCR other", vec!["duplicate-write"]),
        ("INCR k", vec!["not-judged"]),
    ] {
        let mut script = replies_held();
        let on = script.open(0, before);
        script
            .at(1_100)
            .say(on, "INCR k")
            .at(1_900)
            .act(ClientAction::Close { on });
        script.at(2_100).open(0, "INCR k");
        assert_eq!(checks(&script.judge().0), found);
    }
}

#[test]
fn closing_is_a_timeout_unless_it_ends_a_blocking_pop() {
    for (command, timeouts) in [("GET k", Some(&1)), ("BRPOP k 0", None)] {
        let mut script = replies_held();
        let on = script.open(0, "");
        script
            .at(1_100)
            .say(on, command)
            .at(1_900)
            .act(ClientAction::Close { on });
        assert_eq!(script.judge().0.errors.get("TIMEOUT"), timeouts);
    }
}

#[test]
fn only_what_was_written_can_be_lost() {
    let timeline = [
        operator("1s", "new", "REPLICAOF NO ONE"),
        operator("2s", "old", "REPLICAOF new 6379"),
    ];
    let mut script = Script::of(json!({"timeline": timeline}));
    let on = script.open(0, "SET k kept");
    script.at(1_500).say(
        on,
        "SET k other NX\nDEL nothing\nRPUSH list lost\nINCR lost",
    );
    assert_eq!(script.judge().0.writes.lost, 2);
}

#[test]
fn a_subscriber_that_comes_back_has_missed_a_message() {
    let timeline = [operator("1s", "old", "CLIENT KILL TYPE pubsub")];
    let mut script = Script::of(json!({"timeline": timeline}));
    let listening = "CLIENT SETNAME ear\nSUBSCRIBE news";
    script.open(0, listening);
    let on = script.open(0, "PUBLISH news heard");
    script
        .at(1_100)
        .say(on, "PUBLISH news missed")
        .open(0, listening);
    let why = script.at(4_000).judge().0.findings.remove(0).why;
    assert!(
        why.contains("channel news") && why.contains("1 of 2"),
        "{why}"
    );
}

#[test]
fn a_delayed_message_is_an_outage_but_no_loss() {
    let clog = json!({"from": "new", "to": "old", "direction": "backward", "lasts": "3s"});
    let mut script = Script::of(json!({"timeline": [{"at": "1s", "do": {"clog": clog}}]}));
    script.open(1, "CLIENT SETNAME ear\nSUBSCRIBE news");
    let publisher = script.open(0, "PUBLISH news prompt");
    script.at(2_000).say(publisher, "PUBLISH news late");

    let (run, _) = script.at(9_000).judge();
    assert_eq!(run.findings, []);
    assert_eq!(
        (run.groups[0].reads.longest_outage_ns + 50_000_000) / 100_000_000,
        20
    );
}

#[test]
fn the_pause_of_a_publisher_does_not_lengthen_a_silence() {
    let timeline = [operator("1s", "old", "CLIENT KILL TYPE pubsub")];
    let mut script = Script::of(json!({"timeline": timeline}));
    let listening = "CLIENT SETNAME ear\nSUBSCRIBE news";
    script.open(0, listening);
    let publisher = script.at(1_100).open(0, "PUBLISH news missed");
    script.at(1_550).open(0, listening);
    script.at(8_000).say(publisher, "PUBLISH news heard");

    let (run, _) = script.judge();
    assert_eq!(run.groups[0].reads.longest_outage_ns / 100_000_000, 5);
}

#[test]
fn a_command_that_never_ends_is_stuck() {
    for (until, cause) in [(9_000, "never-recovered"), (20_000, "no-reply")] {
        let timeline = [operator("1s", "old", "CLIENT PAUSE 60000 WRITE")];
        let mut script = Script::of(json!({"timeline": timeline}));
        script.at(1_100).open(0, "SET k v");
        let (run, _) = script.at(until).judge();
        let causes = Vec::from_iter(run.findings.iter().map(|finding| &*finding.cause));
        assert_eq!((causes, commands(&run)), (vec![cause], [0, 0, 1]));
    }
}

#[test]
fn a_client_that_is_cut_off_has_not_given_up() {
    for (end, counts) in [
        (ServeEndReason::Stopped, [0, 0, 1]),
        (ServeEndReason::Left, [0, 1, 0]),
    ] {
        let mut script = switch_over();
        let on = script.open(0, APP);
        script
            .at(2_100)
            .say(on, "GET k")
            .act(ClientAction::End(end));
        assert_eq!(commands(&script.judge().0), counts);
    }
}

#[test]
fn leaving_before_the_failover_proves_nothing() {
    let mut script = switch_over();
    script.open(0, "SET k v");
    let (run, _) = script.judge();
    assert_eq!(run.verdict, Verdict::Inconclusive);
    assert!(
        run.findings[0]
            .why
            .contains("`new` became a primary at 2.0"),
        "{run:?}"
    );
}

#[test]
fn usage_errors_flag_nothing() {
    let mut script = Script::of(json!({}));
    script.open(
        0,
        "SET k v\nINCR k\nGET\ntypo h f v\nCLIENT TRACKING on\nMULTI\nTYPO h\nEXEC",
    );
    let (run, wire) = script.judge();
    assert_eq!(run.verdict, Verdict::Clean);
    assert_eq!(
        json!(wire.unknown_commands),
        json!({"CLIENT TRACKING": 1, "TYPO": 2})
    );
}

#[test]
fn a_command_that_the_model_lacks_leaves_the_verdict_open() {
    for (request, named) in [
        ("HSET h f v", "HSET (once)"),
        ("MULTI\nXADD s * f v\nEXEC", "XADD"),
        ("SCRIPT LOAD \"local x = 1\"", "a script"),
        (
            "EVAL \"return redis.call('ZCARD', 'z')\" 0",
            "ZCARD in a script",
        ),
    ] {
        let mut script = switch_over();
        let on = script.open(0, request);
        let (run, _) = script.at(2_100).say(on, "SET refused v").judge();
        assert_eq!(
            (run.verdict, checks(&run)),
            (Verdict::Inconclusive, vec!["not-simulated"])
        );
        let why = &run.findings[0].why;
        assert!(why.contains(named) && why.contains("--server"), "{why}");
    }
}

#[test]
fn stale_values_are_found_on_keys_with_only_simple_commands() {
    let both = vec!["linearizability", "stale-read"];
    for (writes, reader, found, left_out) in [
        ("SET k v", (1, "GET k"), both, 0),
        ("INCR k", (1, "GET k"), vec!["linearizability"], 0),
        ("DEL k\nSET k v", (0, "GET k"), vec![], 0),
        ("SET k v", (1, "READONLY\nGET k"), vec![], 0),
        ("SET k v PX 1", (0, "GET k"), vec![], 1),
        ("SET k 5\nINCR k", (0, "GET k"), vec![], 1),
        ("SET k v\nFLUSHALL", (0, "GET k"), vec![], 1),
    ] {
        let mut script = Script::of(json!({
            "timeline": [{"at": "1s", "do": {"clog": {"from": "new", "to": "old", "lasts": "1s"}}}],
            "checks": {"stale-read": {"enabled": true}, "linearizability": {"enabled": true}},
        }));
        let on = script.open(0, writes);
        script.at(1_100).say(on, writes).open(reader.0, reader.1);
        let (run, wire) = script.judge();
        assert_eq!(
            (checks(&run), wire.keys_not_judged),
            (found, left_out),
            "{writes}"
        );
        assert!(
            run.findings.iter().all(|it| it.why.contains("key k")),
            "{run:?}"
        );
    }
}

#[test]
fn a_client_that_repeats_itself_retries_only_at_once_or_beside_other_work() {
    // `DEL rare` fails at 200 ms, and comes again after other commands.
    for (between, again, failed) in [
        ("GET a", 2_100, 1),
        ("GET a\nGET b", 2_100, 0),
        ("GET a\nGET b", 3_000, 1),
    ] {
        let mut script = switch_over();
        let on = script.open(1, "DEL rare");
        script.say(on, between).at(again).say(on, "DEL rare");
        for key in 0..10 {
            script.say(on, &format!("DEL often{}", key % 5));
        }
        let (run, _) = script.judge();
        assert_eq!(run.commands.failed, failed, "{between} {again}");
    }
}

#[test]
fn a_write_is_not_lost_if_only_its_resend_is_undone() {
    let clog = json!({"from": "clients", "to": "old", "direction": "backward", "lasts": "1s"});
    let timeline = [
        json!({"at": "1s", "do": {"clog": clog}}),
        operator("2s", "new", "REPLICAOF NO ONE"),
        operator("3s", "old", "REPLICAOF new 6379"),
    ];
    for (second, lost) in [("RPUSH jobs 1", 0), ("RPUSH jobs 2", 1)] {
        let mut script = Script::of(json!({"clients": [{"name": "app"}], "timeline": timeline}));
        let on = script.open(0, "");
        script
            .at(1_100)
            .say(on, "RPUSH jobs 1")
            .at(1_900)
            .act(ClientAction::Close { on });
        script.at(2_500).open(0, second);
        assert_eq!(script.judge().0.writes.lost, lost, "{second}");
    }
}

#[test]
fn noscript_is_a_failure_unless_the_client_loads_the_script() {
    let source = "return redis.call('INCR', KEYS[1])";
    let call = format!("EVALSHA {} 1 k", sha1_smol::Sha1::from(source).digest());
    for (next, failed) in [
        (format!("EVAL \"{source}\" 1 k"), 0),
        ("SET k v".to_owned(), 1),
    ] {
        let mut script = Script::of(json!({}));
        let on = script.open(0, &call);
        let (run, _) = script.say(on, &next).judge();
        let quotes = run
            .findings
            .iter()
            .filter(|finding| finding.why.contains("got \"NOSCRIPT"));
        assert_eq!(
            [run.commands.failed, quotes.count() as u64],
            [failed; 2],
            "{run:?}"
        );
    }
}

#[test]
fn a_final_read_does_not_end_the_outage_of_a_write_that_hung() {
    let timeline = [operator("1s", "old", "CLIENT PAUSE 60000 WRITE")];
    let mut script = Script::of(
        json!({"timeline": timeline, "phases": {"faults_until": "2s", "load_until": "5s"}}),
    );
    let on = script.open(0, "CLIENT SETNAME app\nSET k 1");
    script
        .at(1_100)
        .say(on, "SET k 2")
        .at(5_100)
        .act(ClientAction::Close { on });
    script.open(0, "CLIENT SETNAME app\nGET k");
    let (run, _) = script.judge();
    assert!(
        run.findings
            .iter()
            .any(|finding| finding.cause == "never-recovered"),
        "{run:?}"
    );
}
