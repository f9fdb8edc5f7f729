//! Mistakes in a deployment reach the scenario, and are announced with their fixes.

use serde_json::{Value, json};

use super::{LIGHT_LOAD, init, lab, warnings};
use crate::sampling::each_in_ci;
use crate::support::commands::validator;
use crate::support::program::Lab;

/// Returns the model's report for the scenario that `init` writes.
fn rehearse(lab: &Lab, arguments: &str) -> Value {
    init(
        lab,
        &format!("{arguments} {LIGHT_LOAD} --out drill.json --force"),
    );
    lab.json(&["run", "drill.json", "--no-advice"]).1
}

#[test]
fn the_model_does_not_judge_accounts_and_renamed_commands() {
    let lab = lab();
    for (file, start) in [
        (
            "password-both.conf",
            "warning: sentinel/0 has no `sentinel auth-pass`",
        ),
        ("rename-config.conf", "warning: db-0 does not have CONFIG"),
        ("acl.conf", "drill.json: 3 servers"),
    ] {
        let arguments = format!("{file} sentinel-fast.conf --drill crash");
        assert_eq!(
            rehearse(&lab, &arguments)["verdict"],
            "inconclusive",
            "{file}"
        );
        let text = lab
            .shell(&format!(
                "rebound init {arguments} --out drill.json --force"
            ))
            .stdout;
        assert!(
            text.starts_with(start) && text.contains("run drill.json --server"),
            "{text}"
        );
    }
}

#[test]
fn a_failover_waits_for_the_slow_sentinels() {
    let run = rehearse(
        &lab(),
        "sentinel-slow.conf sentinel-slow.conf sentinel-fast.conf --drill crash",
    );
    let outage = run["groups"][0]["writes"]["longest_outage_ns"]
        .as_u64()
        .unwrap();
    assert!((25..40).contains(&(outage / 1_000_000_000)), "{outage}");
}

#[test]
fn the_settings_of_a_cluster_replica_give_a_cluster() {
    let lab = lab();
    assert!(init(&lab, "cluster-replica.txt")["scenario"]["cluster"].is_object());
    assert_eq!(
        rehearse(&lab, "cluster-replica.txt --drill silent-host")["writes"]["lost"],
        0
    );
}

#[test]
fn a_server_without_save_has_the_default_save_points() {
    let scenario = &init(&lab(), "acl.conf sentinel-long-names.conf")["scenario"];
    assert_eq!(scenario["config"]["save"], "3600 1 300 100 60 10000");
}

#[test]
fn a_replicas_file_describes_one_replica() {
    let lab = lab();
    lab.write("backup", "replicaof db-0 6379\nreplica-priority 0\n");
    let report = init(&lab, "backup sentinel-fast.conf");
    let priorities = [0, 1, 2]
        .map(|index| report["scenario"]["nodes"][index]["config"]["replica-priority"].as_u64());
    assert_eq!(priorities, [None, Some(0), None]);
    assert!(
        report["assumptions"]
            .to_string()
            .contains("db-2 has no file of its own")
    );
}

#[test]
fn a_visible_mistake_is_the_first_warning_and_a_sound_setup_has_none() {
    let lab = lab();
    for (server, sentinel, expected) in each_in_ci(
        3,
        [
            (
                "requirepass canary\nmasterauth canary",
                "2\nsentinel auth-pass s canary",
                "",
            ),
            (
                "rename-command CONFIG canary",
                "2\nsentinel rename-command s config CANARY",
                "",
            ),
            ("rename-command FLUSHALL ''", "2", ""),
            (
                "requirepass canary\nmasterauth canary2",
                "2\nsentinel auth-pass s canary",
                "Set `masterauth` to",
            ),
            (
                "requirepass canary",
                "2\nsentinel auth-pass s canary",
                "Add `masterauth`",
            ),
            ("masterauth canary", "2", "refuses AUTH"),
            ("masteruser r\nmasterauth canary", "2", "missing or off"),
            (
                "user default on nopass ~* &* +@all -config",
                "2",
                "Add +config|rewrite to",
            ),
            (
                "user default on nopass ~* +@all",
                "2",
                "Add &__sentinel__:hello",
            ),
            (
                "rename-command CONFIG canary",
                "2\nsentinel rename-command s CONFIG canary2",
                "not have CONFIG",
            ),
            ("replica-priority 0", "2", "promotes none"),
            ("min-replicas-to-write 2", "2", "refuses writes until"),
            ("protected-mode yes", "2", "Set requirepass"),
            ("port 0\ntls-port 6379", "2", "Set tls-replication yes"),
            ("bind 127.0.0.1 -::1", "2", "only loopback"),
            (
                "hz 10",
                "3\nsentinel known-sentinel s 10.0.0.9 26379 abc",
                "2 Sentinels can never",
            ),
            (
                "hz 10",
                "2\nsentinel parallel-syncs s 0",
                "parallel-syncs 0",
            ),
        ],
    ) {
        lab.write("server", server);
        lab.write(
            "sentinel",
            &format!("sentinel monitor s 10.0.0.1 6379 {sentinel}"),
        );
        let report = init(&lab, "server sentinel");
        let first = report["warnings"][0].as_str().unwrap_or_default();
        assert!(
            first.contains(expected) && first.is_empty() == expected.is_empty(),
            "{server}: {first}"
        );
    }
    let report = init(&lab, "sentinel-fast.conf --set sentinel:count=1");
    assert!(warnings(&report).contains("can never fail over"));
}

#[test]
fn all_drills_give_one_table() {
    let lab = lab();
    // The path has no real server.
    let all = |inputs| {
        lab.shell(&format!(
            "PATH=${{PATH%%:*}} rebound drill {inputs} {LIGHT_LOAD} --no-variations --no-advice --seeds 1"
        ))
    };
    let ended = all("sentinel-fast.conf --format json");
    let report: Value = serde_json::from_str(&ended.stdout).unwrap();
    assert!(validator(&lab, "init").is_valid(&report));
    let drills = report["drills"].as_array().unwrap();
    let skipped: Vec<_> = drills
        .iter()
        .filter(|it| it["figures"].is_null())
        .map(|it| &it["drill"])
        .collect();
    assert_eq!(skipped, [&json!("rolling-upgrade")]);
    init(
        &lab,
        &format!("sentinel-fast.conf {LIGHT_LOAD} --drill split-brain -o s.json"),
    );
    // Every write that the isolated primary acknowledges to the application is lost.
    let trace = lab
        .shell("rebound replay s.json --client app/0 --all --from 10s")
        .stdout;
    let acknowledged = trace
        .lines()
        .filter(|it| it.contains(" app/0 ") && it.contains("receives +OK from `db-0`"));
    assert_eq!(
        drills[3]["figures"]["measured"]["lost_writes"],
        acknowledged.count()
    );
    assert_eq!(ended.code, 1);
    let unknown = all("password-both.conf sentinel-fast.conf");
    assert!(
        unknown.stdout.contains("No drill could run"),
        "{}",
        unknown.stdout
    );
    assert_eq!(unknown.code, 1);
}

#[test]
fn channels_and_protected_mode_have_their_old_rules_before_7_0() {
    let lab = lab();
    lab.write(
        "old",
        "user default on nopass ~* +@all\nbind 0.0.0.0\nprotected-mode yes",
    );
    for (version, count) in [("6.2", 0), ("7.2", 2)] {
        let text = warnings(&init(
            &lab,
            &format!("old sentinel-fast.conf --from {version}"),
        ));
        assert_eq!(text.lines().count(), count, "{text}");
    }
}

#[test]
fn a_primary_without_masterauth_could_not_follow_its_successor() {
    let lab = lab();
    lab.write("a", "requirepass canary");
    lab.write(
        "b",
        "requirepass canary\nmasterauth canary\nreplicaof a 6379",
    );
    assert!(warnings(&init(&lab, "a b")).contains("a has no `masterauth`"));
}

#[test]
fn selectors_channel_patterns_and_the_settings_of_9_2_are_understood() {
    let lab = lab();
    let settings = "cluster-replica-priority 5\nrepl-compression lz4\nrepl-throttling-enabled yes\nbgsave-default-method fork";
    for (rules, works) in [
        ("&* +@all (-@all +get ~x:*)", true),
        ("&*sentinel* +@all", true),
        ("&__sentinel__:x +@all", false),
        ("&* (+@all) clearselectors", false),
    ] {
        lab.write(
            "acl",
            &format!("{settings}\nuser default on nopass ~* {rules}"),
        );
        let text = warnings(&init(&lab, "acl sentinel-fast.conf --from 9.2"));
        assert_eq!(text.is_empty(), works, "{rules}: {text}");
    }
}

#[test]
fn passwords_that_differ_get_one_fix_and_one_variable_gives_one_password() {
    let lab = lab();
    lab.write("a", "requirepass canary");
    lab.write(
        "b",
        "requirepass canary2\nmasterauth canary\nreplicaof a 6379",
    );
    lab.write(
        "s",
        "sentinel monitor m a 6379 2\nsentinel auth-pass m canary",
    );
    assert_eq!(
        warnings(&init(&lab, "a b s"))
            .matches("the same requirepass")
            .count(),
        2
    );
    assert_eq!(
        init(&lab, "same-variable.yaml")["scenario"]["sentinel"]["server_config"]["requirepass"],
        "password-1"
    );
}
