//! `drill` exits with 0 only if nothing is wrong, and a sound deployment can pass.

use itertools::Itertools;
use serde_json::Value;

use super::cluster_nodes;
use crate::support::program::Lab;

const ONE_RUN: &str = "--seeds 1 --clients 1 --no-advice";
const KNOWN: &str = "--since old.json";
const FENCED: &str = "appendonly yes\nmin-replicas-to-write 1\nmin-replicas-max-lag 3\n";
/// A lost packet prolongs the hand-over, in which both servers of 8.0.0-rc1 redirect.
const LOSSY_HAND_OVER: &str =
    "plain.conf --client valkey-go-redirect --clients 10 --seeds 6 --set loss=10% --no-advice";

fn lab() -> Lab {
    let lab = Lab::empty();
    lab.write("plain.conf", "port 6379\n");
    lab.write("fenced.conf", FENCED);
    lab.write(
        "sentinel.conf",
        "sentinel monitor prod 10.0.0.1 6379 2\nsentinel down-after-milliseconds prod 5000\n",
    );
    lab
}

/// Returns all output with single spaces.
#[track_caller]
fn drill(lab: &Lab, arguments: &str, code: i32) -> String {
    let ended = lab.shell(&format!("PATH=${{PATH%%:*}} rebound drill {arguments}"));
    let text = ended.stdout + &ended.stderr;
    assert_eq!(ended.code, code, "{arguments}: {text}");
    text.split_whitespace().join(" ")
}

fn record(lab: &Lab, arguments: &str) -> Value {
    lab.shell(&format!("rebound drill {arguments} --json > old.json"));
    serde_json::from_str(&lab.read("old.json")).unwrap()
}

#[test]
fn a_bounce_of_the_servers_fails_and_is_on_the_first_screen() {
    let lab = lab();
    let affected = format!("{LOSSY_HAND_OVER} --from 8.0.0-rc1 --drill planned-failover");

    for more in ["", ",crash,silent-host,quick-restart,all-pods-restart"] {
        let report = lab.shell(&format!("rebound drill {affected}{more}"));
        let screen = report
            .stdout
            .lines()
            .take(24)
            .flat_map(str::split_whitespace)
            .join(" ");
        assert_eq!(report.code, 1, "{screen}");
        assert!(screen.contains("bounces commands"), "{screen}");
        assert!(screen.contains("both were replicas"), "{screen}");
    }

    let others = "--max-outage 1m --max-lost-writes 9 --accept planned-failover:lost-write";
    drill(&lab, &format!("{affected} {others}"), 1);
    drill(
        &lab,
        &format!("{affected} --accept planned-failover:bounce"),
        0,
    );
}

#[test]
fn a_rare_bounce_is_new_since_a_version_without_it() {
    let lab = lab();
    let hand_over = format!("{LOSSY_HAND_OVER} --drill planned-failover");
    record(&lab, &format!("{hand_over} --from 8.0.1"));

    drill(&lab, &format!("{hand_over} --from 8.0.1 {KNOWN}"), 0);
    let text = drill(&lab, &format!("{hand_over} --from 8.0.0-rc1 {KNOWN}"), 1);
    assert!(text.contains("has a new failure: bounce"), "{text}");
    assert!(!text.contains("may be chance"), "{text}");
}

#[test]
fn a_limit_leaves_the_other_harms_to_their_defaults() {
    let lab = lab();
    for (options, code) in [
        ("redis-py --drill quick-restart --max-outage 60s", 1),
        ("lettuce --drill silent-host --max-lost-writes 0", 1),
        ("go-redis --drill split-brain --max-outage 60s", 1),
        ("go-redis --drill split-brain --max-lost-writes 100000", 0),
    ] {
        drill(
            &lab,
            &format!("sentinel.conf {ONE_RUN} --client {options}"),
            code,
        );
    }
}

#[test]
fn only_its_name_lets_a_loss_of_old_data_pass() {
    let lab = lab();
    let restart = format!("sentinel.conf {ONE_RUN} --client redis-py --drill quick-restart");
    record(&lab, &restart);

    for (options, code) in [
        (KNOWN, 1),
        ("--exit-zero-on-findings", 1),
        (
            "--max-lost-writes 100000 --accept quick-restart:lost-write",
            1,
        ),
        ("--accept quick-restart:old-data-lost", 0),
    ] {
        drill(&lab, &format!("{restart} {options}"), code);
    }
}

#[test]
fn only_its_name_lets_a_defect_pass_that_loses_old_data() {
    let lab = lab();
    lab.write(
        "compose.yml",
        "services:\n  db:\n    image: valkey/valkey:9.1\n    restart: always\n    \
         command: valkey-server --appendonly yes --appendfsync always\n",
    );
    let crash = format!("compose.yml {ONE_RUN} --client redis-py --drill crash");
    record(&lab, &crash);

    for options in ["--max-lost-writes 0", "--accept crash", KNOWN] {
        let text = drill(&lab, &format!("{crash} {options} --junit out.xml"), 1);
        assert!(text.contains("--accept unnamed-volume"), "{text}");
        assert!(text.contains("Risk 1 fails the command."), "{text}");
        assert!(lab.read("out.xml").contains("<failure"));
    }
    drill(&lab, &format!("{crash} --accept unnamed-volume"), 0);
}

#[test]
fn a_defect_is_accepted_with_the_drill_that_shows_its_loss() {
    let lab = lab();
    lab.write("cache.conf", "appendonly no\nsave \"\"\n");
    let cache = format!("cache.conf sentinel.conf {ONE_RUN} --accept quick-restart:old-data-lost");

    drill(&lab, &format!("{cache} --drill quick-restart"), 0);
    drill(&lab, &format!("{cache} --drill crash"), 1);
}

#[test]
fn an_accepted_defect_covers_its_loss_and_no_other_failure() {
    let lab = lab();
    lab.write("cache.conf", "appendonly no\nsave \"\"\n");
    let restart = format!("cache.conf sentinel.conf {ONE_RUN} --drill quick-restart");
    assert!(drill(&lab, &restart, 1).contains("pass --accept nothing-saved."));

    let accepted = format!("{restart} --accept nothing-saved");
    drill(&lab, &accepted, 0);
    drill(&lab, &format!("{accepted} --drill rolling-restart"), 0);
    let text = drill(&lab, &format!("{accepted} --drill split-brain"), 1);
    assert!(text.contains("lacks split-brain:lost-write."), "{text}");
}

#[test]
fn a_failure_that_the_baseline_has_fails_no_case() {
    let lab = lab();
    let split = format!("sentinel.conf {ONE_RUN} --client go-redis --drill split-brain");
    record(&lab, &split);

    for (options, code) in [("", 1), ("--since old.json", 0)] {
        drill(&lab, &format!("{split} {options} --junit out.xml"), code);
        assert_eq!(lab.read("out.xml").contains("<failure"), code == 1);
    }
}

#[test]
fn a_loss_that_no_setting_prevents_passes() {
    let lab = lab();
    lab.write("lax.conf", &FENCED.replace("lag 3", "lag 30"));
    lab.write("nodes.conf", &cluster_nodes(3));
    let partition = format!("{ONE_RUN} --drill split-brain --client");

    for inputs in [
        "go-redis fenced.conf sentinel.conf",
        "redis-py fenced.conf sentinel.conf",
        "go-redis nodes.conf --set cluster-node-timeout=5000",
    ] {
        let text = drill(&lab, &format!("{partition} {inputs}"), 0);
        assert!(!text.contains("cut off loses"), "{text}");
        drill(
            &lab,
            &format!("{partition} {inputs} --max-lost-writes 0"),
            1,
        );
    }

    for inputs in [
        "plain.conf sentinel.conf",
        "lax.conf sentinel.conf",
        "nodes.conf",
    ] {
        drill(&lab, &format!("{partition} redis-py {inputs}"), 1);
    }
}

#[test]
fn a_client_that_stays_with_a_cut_off_primary_fails_if_its_recipe_leaves() {
    let lab = lab();
    let partition = format!("fenced.conf sentinel.conf {ONE_RUN} --drill split-brain --client");

    drill(&lab, &format!("{partition} ioredis-5"), 1);
    let text = drill(&lab, &format!("{partition} redis-py"), 0);
    assert!(text.contains("found no risk"), "{text}");
    drill(&lab, &format!("{partition} redis-py --max-outage 1m"), 1);
}

#[test]
#[ignore = "large: runs every drill of two deployments"]
fn a_sound_deployment_passes_every_drill() {
    let lab = lab();
    let cluster = "--mode cluster --set appendonly=yes --set cluster-node-timeout=5000 \
        --set cluster-replica-validity-factor=0";
    let sentinel = "fenced.conf sentinel.conf --set failover-timeout=10000 --client redis-py";

    for inputs in [sentinel, cluster] {
        drill(&lab, &format!("{inputs} {ONE_RUN}"), 0);
    }
}

#[test]
fn a_baseline_of_another_kind_of_deployment_is_refused() {
    let lab = lab();
    lab.write("nodes.conf", &cluster_nodes(3));
    record(
        &lab,
        &format!("sentinel.conf {ONE_RUN} --drill split-brain"),
    );

    let text = drill(
        &lab,
        &format!("nodes.conf {ONE_RUN} --drill split-brain {KNOWN}"),
        2,
    );
    assert!(
        text.contains("a Sentinel deployment, but the inputs show a cluster"),
        "{text}"
    );
}

#[test]
fn an_incomplete_baseline_never_passes() {
    let lab = lab();
    let sound = format!("fenced.conf sentinel.conf {ONE_RUN} --client go-redis --drill crash");
    let mut baseline = record(&lab, &sound);

    drill(&lab, &format!("{sound} {KNOWN}"), 0);
    let text = drill(&lab, &format!("{sound},quick-restart {KNOWN}"), 3);
    assert!(
        text.contains("no complete result of quick-restart"),
        "{text}"
    );

    // An interrupted command writes such a row.
    baseline["drills"][0]["figures"] = Value::Null;
    baseline["drills"][0]["judgement"]["remarks"] =
        serde_json::json!([{"check": "not-judged", "result": "not-tested"}]);
    lab.write("old.json", &baseline.to_string());
    let text = drill(&lab, &format!("{sound} {KNOWN}"), 2);
    assert!(text.contains("interrupted, and lacks crash"), "{text}");
}
