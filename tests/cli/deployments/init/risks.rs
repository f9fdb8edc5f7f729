//! `rebound drill` ranks the risks by harm, gives each a cause and a fix, and exits by the harm.

use itertools::Itertools;
use serde_json::Value;

use crate::all_parts::rows::{FORMATS, all_formats, replay_commands, replayed};
use crate::sampling::each_in_ci;
use crate::support::commands::assert_valid;
use crate::support::program::Lab;

const SECOND: u64 = 1_000_000_000;

/// Returns a lab with three more inputs: `prod`, `aof` and `cluster`.
fn lab() -> Lab {
    let lab = super::lab();
    lab.write(
        "prod",
        "sentinel monitor prod 10.0.0.1 6379 2\nsentinel down-after-milliseconds prod 5000\n",
    );
    lab.write("aof", "appendonly yes\n");
    lab.write("cluster", "cluster-enabled yes\nappendonly yes\n");
    lab
}

/// Returns the exit code and the text, without a real server.
fn drill(lab: &Lab, arguments: &str) -> (i32, String) {
    let ended = lab.shell(&format!("PATH=${{PATH%%:*}} rebound drill {arguments}"));
    assert!(!ended.stdout.is_empty(), "{arguments}: {}", ended.stderr);
    (ended.code, ended.stdout)
}

/// Returns the file of changes that the `text` of a report names.
fn changes_file(text: &str) -> &str {
    let mut words = text.split_whitespace();
    let file = words.find(|word| word.starts_with("rebound-drill/changes-"));
    file.expect(text).trim_end_matches('.')
}

fn report(lab: &Lab, arguments: &str) -> Value {
    let (_, text) = drill(lab, &format!("{arguments} --json"));
    serde_json::from_str(&text).expect("a report")
}

#[track_caller]
fn assert_in_order(text: &str, parts: &[&str]) {
    let flat = text.split_whitespace().join(" ");
    let mut rest = flat.as_str();
    for part in parts {
        (_, rest) = rest
            .split_once(part)
            .unwrap_or_else(|| panic!("{part}: {text}"));
    }
}

#[test]
fn every_format_opens_with_the_worst_harm_and_only_the_terminal_omits_the_evidence() {
    let lab = lab();
    let (code, text) = drill(
        &lab,
        &format!(
            "prod --drill split-brain,quick-restart --seeds 1 --no-advice --no-variations {FORMATS}"
        ),
    );
    assert_eq!(code, 1);
    assert!(replay_commands(&text).is_empty(), "{text}");

    let [terminal, junit, summary, page] = all_formats(&lab, &text);
    for text in [&terminal, &summary, &page] {
        assert_in_order(
            text,
            &[
                "found 2 risks",
                "retry promptly",
                "erases all data",
                "replicas copy it",
                "is cut off loses",
                "lost writes",
            ],
        );
    }
    assert_eq!(
        junit_parser::from_reader(junit.as_bytes())
            .unwrap()
            .failures,
        2
    );
    assert!(replayed(&lab, replay_commands(&summary)[0])["writes"]["lost"].as_u64() > Some(0));
}

#[test]
fn the_exit_code_follows_the_harm_or_else_the_limits() {
    let lab = lab();
    for (arguments, expected) in each_in_ci(
        4,
        [
            ("prod --drill crash,client-partition", 0),
            ("prod --drill quick-restart", 1),
            ("prod aof --drill quick-restart", 0),
            ("prod --drill quick-restart --max-outage 20s", 1),
            ("prod --drill crash --max-outage 2s", 1),
            ("prod --drill client-partition --max-outage 20s", 1),
            ("prod --drill silent-host --client ioredis", 1),
            ("prod --drill silent-host --client jedis", 0),
            // The assumed client meets this limit, but a common library does not.
            ("prod --drill silent-host --max-outage 20s", 3),
            (
                "never-fails-over.yaml --drill split-brain --max-outage 20s",
                1,
            ),
            (
                "never-fails-over.yaml --drill split-brain --max-outage 20s --accept unnamed-volume",
                1,
            ),
            (
                "never-fails-over.yaml --drill split-brain --max-outage 20s --accept unnamed-volume \
                 --accept no-majority",
                3,
            ),
        ],
    ) {
        let (code, text) = drill(&lab, &format!("{arguments} --seeds 1 --no-advice"));
        assert_eq!(code, expected, "{arguments}: {text}");
    }
}

#[test]
fn a_drill_that_was_not_named_exceeds_no_limit_by_its_faults_own_length() {
    let (code, text) = drill(
        &lab(),
        "--platform azure --client go-redis --max-outage 29s --seeds 1 --no-advice",
    );
    let row = text
        .lines()
        .find(|line| line.starts_with("client-partition"))
        .unwrap();

    assert!(!row.contains("limit"), "{code}: {text}");
    assert_in_order(&text, &["added to --max-outage"]);
}

#[test]
fn the_time_of_a_loss_is_its_count_divided_by_the_rate_of_writes() {
    for clients in [2, 10] {
        let report = report(
            &lab(),
            &format!(
                "prod --client go-redis --clients {clients} --set pace.closed.think=50ms --drill split-brain --seeds 1 --no-advice"
            ),
        );
        assert_valid(&lab(), "drill", &report);

        // Half of each client's 20 commands a second are writes.
        let figures = &report["drills"][0]["figures"]["measured"];
        let expected = figures["lost_writes"].as_u64().unwrap() * SECOND / (clients * 10);
        let time = figures["lost_span_ns"].as_u64().unwrap();
        assert!(time.abs_diff(expected) < expected / 5, "{figures}");
    }
}

#[test]
#[ignore = "large: checks the remedies of two deployments in every drill"]
fn a_deployment_that_cannot_fail_over_has_one_risk_with_its_cause() {
    let lab = lab();
    let [a, b, c, d] = ["a", "b", "c", "d"].map(|digit| digit.repeat(40));
    lab.write(
        "one-shard",
        &format!(
            "{a} 10.0.0.1:7000@17000 master - 0 0 2 connected 0-16383\n\
         {b} 10.0.0.2:7000@17000 myself,slave {a} 0 0 1 connected\n\
         {c} 10.0.0.3:7000@17000 master - 0 0 0 connected\n\
         {d} 10.0.0.4:7000@17000 master - 0 0 3 connected\n"
        ),
    );

    for (inputs, cause, fix) in [
        (
            "never-fails-over.yaml",
            "1 Sentinel can never fail over",
            "three Sentinels",
        ),
        (
            "one-shard cluster",
            "All slots are on 10.0.0.1:7000",
            "Spread the slots",
        ),
    ] {
        let (code, text) = drill(
            &lab,
            &format!("{inputs} --drill crash,split-brain,failback --seeds 1"),
        );
        assert_eq!(code, 1);
        assert_in_order(
            &text,
            &["1. ", "stops the service", cause, fix, "lost writes"],
        );
        assert_eq!(text.matches("stops the service").count(), 1, "{text}");
        assert!(
            !text.contains("not tested") && !text.contains("has no replica"),
            "{text}"
        );
    }
}

#[test]
fn a_single_failure_outranks_a_lost_majority_and_a_guessed_library_fails_nothing() {
    let (_, text) = drill(
        &lab(),
        "cluster --clients 3 --drill split-brain,client-partition,lost-majority --seeds 1 --no-advice",
    );

    assert_in_order(
        &text,
        &[
            "found 2 risks",
            "1. A primary that is cut off",
            "2. Losing",
            "no recovery",
            "validity-factor",
            "ok for a fault of 30s",
        ],
    );
}

#[test]
#[ignore = "slow: runs every drill with each remedy"]
fn a_replica_of_any_age_is_offered_with_its_price() {
    let (_, text) = drill(
        &lab(),
        "cluster --client go-redis --clients 1 --drill lost-majority --max-outage 300s --seeds 1",
    );

    assert_in_order(
        &text,
        &[
            "Trade-off: `cluster-replica-validity-factor 0`",
            "an outage of 2",
            "lose",
        ],
    );
}

#[test]
#[ignore = "large: measures the costs of a remedy in every drill"]
fn a_required_replica_is_offered_with_its_costs() {
    let lab = lab();
    let (_, text) = drill(&lab, "prod aof --drill split-brain --seeds 1");
    assert_in_order(
        &text,
        &[
            "Trade-off: `min-replicas-to-write 1`",
            "It then loses",
            "It worsens",
            "With --replicas 1, crash",
        ],
    );
    assert_in_order(
        &lab.read(changes_file(&text)),
        &[
            "cost:",
            "all-pods-restart",
            "CONFIG SET min-replicas-to-write 1",
            "patch --forward aof",
            "+min-replicas-to-write 1",
        ],
    );
}

#[test]
#[ignore = "large: checks three remedies in every drill of a cluster"]
fn a_trade_off_comes_after_the_plain_fixes_of_lesser_risks() {
    let lab = lab();
    let drills = "--drill split-brain,crash,lost-majority --seeds 1";
    let (_, text) = drill(&lab, &format!("cluster {drills}"));

    assert_in_order(
        &text,
        &[
            "cut off loses",
            "(changes",
            "Fix: `cluster-node-timeout 5000` (change 1)",
            "Trade-off: `cluster-replica-validity-factor 0` (change 4)",
        ],
    );
    assert_in_order(
        &lab.read(changes_file(&text)),
        &[
            "after change 1:",
            "| split-brain |",
            "| change 1 |",
            "helps:** crash, split-brain",
            "validity-factor 0` (optional)",
            "cluster_state:ok",
        ],
    );
}

#[test]
#[ignore = "large: waits for a table before it interrupts the search"]
fn an_interrupted_search_saves_no_changes_and_says_so() {
    let lab = lab();
    lab.shell(
        "rebound drill prod --drill quick-restart,split-brain --seeds 1 --jobs 1 \
         --summary r.md --junit r.xml --html r.html > r.txt & \
         until grep -q '^1\\. ' r.txt || ! kill -0 $!; do sleep 0.01; done; kill -INT $!; wait",
    );

    assert_ne!(lab.shell("ls rebound-drill/changes*").code, 0);
    for file in ["r.txt", "r.md", "r.xml", "r.html"] {
        assert_in_order(&lab.read(file), &["search for fixes was interrupted"]);
    }
}

#[test]
fn two_deployments_do_not_share_their_file_of_changes() {
    let lab = lab();
    let [shop, cart] = ["shop", "cart"].map(|name| {
        lab.write(name, "appendonly no\n");
        let options = "--mode standalone --replicas 0 --drill quick-restart --seeds 1";
        drill(&lab, &format!("{name} {options}")).1
    });

    assert_in_order(&lab.read(changes_file(&shop)), &["patch --forward shop"]);
    assert_in_order(&lab.read(changes_file(&cart)), &["patch --forward cart"]);
}

#[test]
fn a_fix_on_the_page_links_to_the_section_of_its_change() {
    let lab = lab();
    lab.write("shop", "appendonly no\n");
    let options = "--mode standalone --replicas 0 --drill quick-restart --seeds 1";
    drill(&lab, &format!("shop {options} --html page.html"));

    let page = lab.read("page.html");
    let (before, _) = page.split_once("\">(change 1)</a>. ").unwrap();
    let (_, anchor) = before.rsplit_once("href=\"#").unwrap();
    assert!(anchor.starts_with("change-1-"), "{anchor}");
    assert!(page.contains(&format!("id=\"{anchor}\"")), "{anchor}");
}

#[test]
fn the_steps_are_printed_if_they_cannot_be_saved() {
    let lab = lab();
    lab.write("rebound-drill", "My notes\n");
    let (_, text) = drill(
        &lab,
        "--mode standalone --replicas 0 --drill quick-restart --seeds 1",
    );

    assert_eq!(lab.read("rebound-drill"), "My notes\n");
    assert_in_order(&text, &["CONFIG SET appendonly yes"]);
}

#[test]
#[ignore = "large: checks two remedies in every drill"]
fn a_later_change_promises_its_figure_on_top_of_the_earlier_ones() {
    let lab = lab();
    let line = "prod --client ioredis --drill silent-host,quick-restart --seeds 1";
    let first = report(&lab, line);
    let remedy = &first["advice"][1]["remedy"];
    assert_eq!(remedy["changes"][0]["number"], 2, "{remedy}");

    let settings = remedy["set"]
        .as_array()
        .unwrap()
        .iter()
        .map(|value| format!("--set {value}"))
        .join(" ");
    let next = report(&lab, &format!("{line} --no-advice {settings}"));
    assert_eq!(
        next["drills"][0]["figures"]["measured"]["write_outage"],
        remedy["harm"]["write_outage"]
    );
    assert_eq!(next["drills"][1]["figures"]["measured"]["lost_writes"], 0);
}

#[test]
#[ignore = "slow: runs every drill with each remedy"]
fn a_procedure_behind_a_proxy_is_measured_with_the_sessions_closed() {
    let report = report(
        &lab(),
        "prod aof role-check.cfg --ignore '*' --from 7.2 --client hiredis --drill planned-failover --seeds 1",
    );
    let [outage, loss] = [0, 1].map(|index| &report["advice"][index]["remedy"]);

    assert_eq!(
        outage["changes"][0]["with"], "`on-marked-down shutdown-sessions`",
        "{}",
        report["risks"]
    );
    assert_eq!(loss["harm"]["lost_writes"], 0, "{loss}");
    assert!(loss["harm"]["write_outage"]["ns"].is_u64(), "{loss}");
}

#[test]
#[ignore = "large: checks the remedy in every drill behind a proxy"]
fn a_slow_health_check_is_the_cause_of_its_outage() {
    let lab = lab();
    lab.write(
        "proxy",
        &include_str!("inputs/balancer.cfg").replace("inter 2s", "inter 1s fall 1 rise 30"),
    );
    let (_, text) = drill(
        &lab,
        "proxy aof --mode sentinel --set down-after-milliseconds=5000 --client ioredis --drill crash --seeds 1",
    );

    assert_in_order(
        &text,
        &["no healthy backend", "(rise)", "`rise 2`", "lost writes"],
    );
}

#[test]
#[ignore = "large: needs 12 seeds for a race, and checks its remedy in every drill"]
fn repeated_failovers_are_a_risk_with_their_setting() {
    let (_, text) = drill(
        &lab(),
        "prod aof --set down-after-milliseconds=500 --set failover-timeout=1000 --from redis-6.2 \
         --client go-redis --clients 1 --drill crash --seeds 12",
    );

    assert_in_order(
        &text,
        &[
            "promotions in one shard",
            "`down-after-milliseconds",
            "lost writes",
        ],
    );
}

#[test]
fn a_managed_service_has_its_caveat_once_above_the_table_and_a_range_for_its_dns_cache() {
    let (_, text) = drill(
        &lab(),
        "--platform elasticache --drill crash --seeds 1 --no-advice",
    );

    assert_in_order(
        &text,
        &[
            "No managed service was measured",
            "s to ",
            "cached DNS record",
            "lost writes",
        ],
    );
    assert_eq!(text.matches("was measured").count(), 1);
}

#[test]
fn a_variation_gives_a_drill_no_second_figure() {
    let (_, text) = drill(
        &lab(),
        "prod aof --set min-replicas-to-write=1 --client go-redis --drill silent-host --no-advice -v",
    );

    assert_in_order(&text, &["The answer depends on"]);
    assert!(!text.contains("assumed, silent-host"), "{text}");
}

#[test]
fn a_checkpoint_serves_only_the_limits_that_judged_it() {
    let lab = lab();
    let line = "prod --client go-redis --clients 1 --drill quick-restart --seeds 1 --no-advice \
        --max-lost-writes 5 --resume state.json";

    assert_eq!(drill(&lab, line), drill(&lab, line));
    assert_eq!(
        lab.shell(&format!("rebound drill {line} --max-outage 1m"))
            .code,
        2
    );
}

#[test]
fn the_longest_drill_has_a_sparse_load() {
    let report = report(
        &lab(),
        "prod --set failover-timeout=10000 --drill lost-majority --seeds 1 --no-advice",
    );

    assert_eq!(report["scenario"]["clients"][0]["count"], 1);
    assert!(report["drills"][0]["figures"]["measured"]["outage_ns"].as_u64() > Some(200 * SECOND));
}

#[test]
fn servers_at_a_loopback_address_are_lost_together() {
    let lab = lab();
    lab.write("local", &lab.read("prod").replace("10.0.0.1", "127.0.0.1"));
    let line = "local aof --drill silent-host --seeds 1 --no-advice --client jedis";

    let (code, text) = drill(&lab, line);
    assert_eq!(code, 1, "{text}");
    assert_in_order(&text, &["shared?", "stops the service"]);

    let (code, text) = drill(&lab, &format!("{line} --placement separate-hosts"));
    assert_eq!(code, 0, "{text}");
}

#[test]
fn a_proxy_before_two_primaries_is_the_first_risk() {
    let lab = lab();
    lab.write(
        "proxy.cfg",
        "listen db\n  bind :6379\n  server a a:6379 check\n  server b b:6379 check\n",
    );

    for (arguments, is_split) in [("", true), ("--replicaof a 6379", false)] {
        lab.write(
            "pair.yml",
            &format!(
                "services:\n  a:\n    image: valkey/valkey:9.1\n  b:\n    \
                 image: valkey/valkey:9.1\n    command: valkey-server {arguments}\n"
            ),
        );
        let report = report(
            &lab,
            "pair.yml proxy.cfg --drill crash --seeds 1 --no-advice",
        );

        let cause = report["risks"][0]["why"].to_string();
        assert_eq!(cause.contains("both primaries"), is_split, "{cause}");
    }
}

#[test]
fn a_missing_volume_is_a_risk_without_a_real_server_but_never_a_pass() {
    let lab = lab();
    lab.write(
        "bare.yaml",
        "apiVersion: apps/v1\nkind: Deployment\nmetadata: {name: db}\n\
         spec: {template: {spec: {containers: [{name: db, image: 'valkey/valkey:9.1'}]}}}\n",
    );
    let line = "bare.yaml --mode sentinel --replicas 2 --drill quick-restart --seeds 1";

    let (code, text) = drill(&lab, line);
    assert_eq!(code, 1, "{text}");
    assert_in_order(
        &text,
        &["erases all data", "persistent volume", "only estimates"],
    );

    let (code, text) = drill(&lab, &format!("{line} --accept quick-restart"));
    assert_eq!(code, 3, "{text}");
}

#[test]
#[ignore = "slow: runs every drill with each remedy"]
fn a_change_gets_no_credit_for_a_drill_that_it_does_not_alter() {
    let report = report(
        &lab(),
        "prod aof --placement one-host --drill silent-host,planned-failover --seeds 1",
    );

    let advice = report["advice"].as_array().unwrap();
    let of_loss = advice
        .iter()
        .find(|advice| advice["drill"] == "silent-host" && advice["worst"] == "loss");
    assert_eq!(
        of_loss.unwrap()["remedy"]["with"],
        "the processes on separate hosts"
    );
}

#[test]
fn a_file_that_was_not_read_is_marked_and_gives_no_figures() {
    let lab = lab();
    lab.write(
        "one.yml",
        "services:\n  db:\n    image: valkey/valkey:9.1\n    \
         command: valkey-server /etc/db.conf\n    volumes: ['../db.conf:/etc/db.conf']\n",
    );
    let line = "--drill quick-restart --seeds 1 --no-advice";

    let (_, text) = drill(&lab, &format!("one.yml {line}"));
    assert_in_order(
        &text,
        &[
            "snapshots?",
            "valkey.conf",
            "../db.conf",
            "guessed settings",
        ],
    );

    let (_, text) = drill(&lab, &format!("one.yml aof {line}"));
    assert!(!text.contains("valkey.conf"), "{text}");
}
