//! `--program` with `--server`: programs and real servers in one simulation.

use std::path::Path;

use serde_json::json;

use super::{Workspace, server};
use crate::real::programs::actors::{causes_after_resend, test_with_crash, test_with_resend};
use crate::real::programs::network;
use crate::real::programs::resends::{self, COMMON_CASES, REAL_SERVER_CASES};

/// Runs a command with a program, and with the server's own `valkey-cli` in `PATH`. The run must be
/// clean.
fn run_clean(workspace: &Workspace, arguments: &str, program: &str) -> String {
    let server = server("9.1.0");
    let tools = server.parent().unwrap().display();
    let mut command = workspace.command(arguments, &server);
    command.env("PATH", format!("{tools}:/usr/bin:/bin"));
    let output = command.args(["--program", program]).output().unwrap();
    assert_eq!(output.status.code(), Some(0), "{output:?}");
    String::from_utf8(output.stdout).unwrap()
}

#[test]
#[ignore = "slow: needs REBOUND_SERVERS"]
fn an_operator_program_moves_slots_under_modelled_clients() {
    let workspace = Workspace::new();
    let example = Path::new(env!("CARGO_MANIFEST_DIR")).join("examples/operator");
    for name in ["reshard.json", "reshard.sh"] {
        std::fs::copy(example.join(name), workspace.path().join(name)).unwrap();
    }
    let story = run_clean(
        &workspace,
        "replay reshard.json --kind message,log --all",
        "operator=./reshard.sh",
    );
    for part in ["MIGRATE", "MOVED", "exits with code 0"] {
        assert!(story.contains(part), "{part}");
    }
}

#[test]
#[ignore = "needs REBOUND_SERVERS"]
fn a_program_shares_the_servers_clock_and_follows_a_name_to_a_new_address() {
    let workspace = Workspace::new();
    let scenario = json!({
        "name": "s",
        "nodes": [{"name": "db"}],
        "dns": {"ttl": "1s"},
        "timeline": [
            {"at": "1s", "do": {"crash": {"node": "db"}}},
            {"at": "2s", "do": {"restart": {"node": "db", "address": "10.0.0.9", "old_address": "refuses"}}},
        ],
        "phases": {"load_until": "6s"},
        "checks": {"no-primary": {"enabled": false}},
    });
    workspace.write("s.json", &scenario.to_string());
    let script = r#"clients=set -ex
        [ "$(valkey-cli time | head -1)" = "$(date +%s)" ]
        sleep 5
        valkey-cli ping && exit 1
        valkey-cli -h db get k"#;
    run_clean(&workspace, "run s.json --verify", script);
}

#[test]
#[ignore = "needs REBOUND_SERVERS"]
fn a_program_is_a_host_on_the_network() {
    let options = format!("--server '{}'", server("9.1.0").display());
    network::assert_addresses(&options);
    network::assert_tcp_rules(&["none", "real", "down", "cut", "pause", "crash"], &options);
}

#[test]
#[ignore = "needs REBOUND_SERVERS"]
fn reports_match_the_log_of_a_client() {
    crate::real::programs::observing::assert_reports_match_logs(Some(&server("9.1.0")));
}

#[test]
#[ignore = "needs REBOUND_SERVERS"]
fn a_subscriber_that_reconnects_last_does_not_end_the_outage_of_a_stuck_writer() {
    let text =
        crate::real::programs::observing::ground_truth("owners.py", "399", Some(&server("9.1.0")));
    assert!(text.contains("keeps-address 1 1 1"), "{text}");
}

#[test]
#[ignore = "needs REBOUND_SERVERS"]
fn keys_and_flags_come_from_the_servers_command_table() {
    let workspace = Workspace::new();
    let scenario = json!({
        "name": "s",
        "nodes": [{"name": "a"}],
        "timeline": [{"at": "1s", "do": {"crash": {"node": "a", "restart_after": "100ms"}}}],
        "phases": {"load_until": "3s"},
    });
    workspace.write("s.json", &scenario.to_string());
    let script = r#"exec 3<>/dev/tcp/$REBOUND_HOST/$REBOUND_PORT
        printf '%s\r\n' 'CLIENT NO-SUCH-OPTION on' 'NO-SUCH-COMMAND k' 'CLIENT REPLY OFF' \
            'XGROUP CREATE stream g 0 MKSTREAM' 'XADD stream 1 f v' 'ZADD ranks 1 m' 'CLIENT REPLY ON' >&3
        for request in 'ZMPOP 1 ranks MIN' 'XREADGROUP GROUP g w STREAMS stream >' 'HGET h f'; do
            sleep 0.1; echo "$request" >&3
        done
        cat <&3 > /dev/null"#;
    workspace.write("app.sh", script);
    let mut command = workspace.command("run s.json --format json", &server("9.1.0"));
    let output = command.args(["--", "bash", "app.sh"]).output().unwrap();
    let run: serde_json::Value = serde_json::from_slice(&output.stdout).unwrap();
    let figures = json!([
        run["commands"]["served"],
        run["writes"]["lost"],
        run["traffic"][0]["unread_replies"],
        run["outages"]
    ]);
    assert_eq!(figures, json!([6, 2, 3, null]), "{run}");
    for key in ["ranks", "stream"] {
        assert!(
            run["findings"]
                .to_string()
                .contains(&format!(r#"key is \"{key}\""#)),
            "{run}"
        );
    }
}

#[test]
#[ignore = "slow: needs REBOUND_SERVERS"]
fn resends_are_judged_by_their_effects_on_real_servers() {
    let options = format!("--server {}", server("9.1.0").display());
    for deployment in [resends::standalone(), resends::cluster()] {
        resends::assert_judged(&deployment, &options, COMMON_CASES);
        resends::assert_judged(&deployment, &options, REAL_SERVER_CASES);
    }
}

#[test]
#[ignore = "needs REBOUND_SERVERS"]
fn a_lost_marker_of_a_sorted_set_is_no_lost_job() {
    let servers = format!("--server {}", server("9.1.0").display());
    crate::real::programs::habits::assert_only_lost_job_is_flagged(
        &servers, "BZPOPMIN", "marker", 0,
    );
}

#[test]
#[ignore = "needs REBOUND_SERVERS"]
fn a_lost_reply_strands_an_entry_of_a_stream() {
    let servers = format!("--server {}", server("9.1.0").display());
    crate::real::programs::gates::check_stranded_job(&servers, "XREADGROUP");
}

#[test]
#[ignore = "needs REBOUND_SERVERS"]
fn resends_of_scripts_do_not_pass_without_a_replication_stream() {
    let options = format!("--server {}", server("9.1.0").display());
    let cases = [
        (r#"EVAL "redis.call('INCR', KEYS[1])" 1 @"#, "unseen-effect"),
        ("MULTI; INCR @; EXPIRE @ 99; EXEC", "effect-again"),
    ];
    resends::assert_judged(&json!({"nodes": [{"name": "a"}]}), &options, &cases);
}

#[test]
#[ignore = "needs REBOUND_SERVERS"]
fn a_script_that_is_resent_to_the_successor_is_judged() {
    let options = format!("--server {}", server("9.1.0").display());
    let text = test_with_crash(
        &options,
        "EVAL \"redis.call('RPUSH', KEYS[1], ARGV[1])\" 1 k {}",
    );
    assert!(text.contains("FAILED: duplicate-write"), "{text}");
}

#[test]
#[ignore = "slow: needs REBOUND_SERVERS"]
fn a_resent_script_is_a_duplicate_unless_it_recognizes_the_repetition() {
    let options = format!("--server {}", server("9.1.0").display());
    let add = "local id = ARGV[1] local count = redis.call('INCR', 'k') \
        if redis.call('SADD', 'ids', id) == 1 then redis.call('RPUSH', 'jobs', id) end";
    let text = test_with_resend(&options, &format!("EVAL \"{add} return id\" 1 k {{}}"));
    assert!(text.contains("script's writes were not judged"), "{text}");
    for (rest, cause) in [
        ("return id", "no-effect"),
        ("return count", "effect-again"),
        ("return 1", "effect-again"),
        ("redis.call('RPUSH', 'mail', id) return id", "effect-again"),
    ] {
        let request = format!("EVAL \"{add} {rest}\" 1 k {{}}");
        assert_eq!(
            causes_after_resend(&options, &request, 0.03),
            [cause],
            "{rest}"
        );
    }
}

#[test]
#[ignore = "slow: needs REBOUND_SERVERS"]
fn failovers_on_request_can_be_repeated_and_their_losses_are_counted() {
    let servers = format!("--server '{}'", super::server("9.1.0").display());
    crate::real::programs::on_request::check_losses(&servers);
    crate::real::programs::on_request::check_every_failover(&servers);
}

#[test]
#[ignore = "slow: needs REBOUND_SERVERS"]
fn a_correct_program_survives_the_replacement_of_all_real_servers() {
    let servers = format!("--server '{}'", super::server("9.1.0").display());
    for mode in ["dns", "standalone", "sentinel", "cluster"] {
        crate::real::programs::replacements::check_correct_program(&servers, mode);
    }
}

#[test]
#[ignore = "needs REBOUND_SERVERS"]
fn managed_services_have_the_outages_that_a_program_measures() {
    let servers = format!("--server '{}'", super::server("9.1.0").display());
    crate::real::programs::managed::check_outages(&servers);
}

#[test]
#[ignore = "needs REBOUND_SERVERS"]
fn every_failover_has_the_same_harm_on_request() {
    let servers = format!("--server '{}'", super::server("9.1.0").display());
    crate::real::programs::one_judge::check_every_failover(&servers, 6);
}

#[test]
#[ignore = "needs REBOUND_SERVERS"]
fn work_that_waits_for_a_lock_to_expire_has_only_paused() {
    let servers = format!("--server '{}'", super::server("9.1.0").display());
    crate::real::programs::one_judge::check_pause_for_a_lock(&servers);
    crate::real::programs::one_judge::check_resent_lock(&servers);
}

#[test]
#[ignore = "slow: needs REBOUND_SERVERS"]
fn the_other_shards_are_down_during_an_election_on_request() {
    let servers = format!("--server '{}'", super::server("9.1.0").display());
    crate::real::programs::on_request::check_election_time(&servers);
}

#[test]
#[ignore = "needs REBOUND_SERVERS"]
fn the_added_failovers_work_on_real_servers() {
    let servers = format!("--server '{}'", super::server("9.1.0").display());
    crate::real::programs::extended::check_orderly_close(&servers);
    for mode in ["dns", "sentinel", "cluster"] {
        crate::real::programs::extended::check_correct_client(&servers, mode);
    }
}

#[test]
#[ignore = "slow: needs REBOUND_SERVERS"]
fn the_routing_failovers_work_on_real_servers() {
    use crate::real::programs::routing;

    let servers = format!("--server '{}'", super::server("9.1.0").display());
    routing::check_moved_name(&servers);
    routing::check_frozen_sentinel(&servers);
    for mode in ["sentinel", "cluster"] {
        routing::check_replica_loss(&servers, mode);
        routing::check_slow_server(&servers, mode);
    }
}

#[test]
#[ignore = "needs REBOUND_SERVERS"]
fn a_function_that_a_demoted_primary_keeps_refusing_fails_the_program() {
    let lab = crate::real::programs::advice::lab();
    lab.write(
        "request",
        r##"FUNCTION LOAD "#!lua name=l\nredis.register_function('f', function() end)""##,
    );

    let ended = lab.shell(&format!(
        "rebound test --server '{}' --max-time 0 --failover planned \
         -- python3 -S patient.py \"also=$(cat request)\"",
        super::server("9.1.0").display()
    ));
    assert_eq!(ended.code, 1, "{}{}", ended.stdout, ended.stderr);
    assert!(ended.stdout.contains("READONLY"), "{}", ended.stdout);
}
