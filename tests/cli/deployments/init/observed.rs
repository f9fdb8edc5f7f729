//! The replies of running servers: collecting them, and their precedence over files.

use itertools::Itertools;
use serde_json::json;

use super::{init, lab, names, refusal, warnings};
use crate::sampling::each_in_ci;

const INFO: &str = "# Server\nvalkey_version:8.1.3\n\n# Replication\nrole:master\nconnected_slaves:0\ninstantaneous_ops_per_sec:100\n";
const CONFIG: &str = "appendonly\nno\nmin-replicas-to-write\n1\nrepl-timeout\n7\nsave\n\n";
const CLIENTS: &str = "id=1 addr=a:1 flags=N cmd=set lib-name=redis-py(django)\nid=2 addr=a:2 flags=S cmd=replconf\n\
    id=3 addr=a:3 flags=N cmd=client|list\nid=4 addr=a:4 flags=N cmd=get lib-name=redis-py\n";
const MASTERS: &str = "name\nshop\nip\n10.0.0.9\nport\n6379\nflags\nmaster\ndown-after-milliseconds\n4000\n\
    num-other-sentinels\n2\nquorum\n2\n";

/// A primary whose replicas refuse `CONFIG`, answer, are down, and have an address with shell syntax.
const CLI: &str = r#"echo "$*" >> asked
case "$*" in
*"-h down"*) echo "Could not connect with $2" >&2 ;;
*"-h managed"*CONFIG*) echo "(error) ERR unknown command" ;;
*"-h "[rm]*INFO) printf 'run_id:%s\nrole:slave\nmaster_host:db\nmaster_port:1\n' "$4" ;;
*INFO) printf 'run_id:db\nvalkey_version:8.0.1\nrole:master\n'
    printf 'slave%s:ip=%s,port=1\n' 0 managed 1 replica 2 down 3 '$(odd)' ;;
*CONFIG*) printf '1) "%s"\n' requirepass canary masterauth canary tls-key-file-pass canary ldap.key canary
    [ "$4" != replica ] || printf '1) "%s"\n' replicaof 'db 1' replica-priority 5 ;;
*LIST) echo "id=1 addr=canary:1 name=canary flags=N lib-name=jedis" ;;
esac"#;

#[test]
fn the_users_cli_finds_the_other_nodes_and_saves_no_secret() {
    let lab = lab();
    lab.write("cli", CLI);
    let live = init(&lab, "--cli 'sh cli -a canary' --save state");
    let scenario = &live["scenario"];
    assert_eq!(
        names(scenario),
        ["db:1", "managed:1", "replica:1", "down:1"]
    );
    assert_eq!(scenario["nodes"][2]["config"]["replica-priority"], 5);
    assert_eq!(scenario["clients"][0]["library"], "jedis");
    for unknown in [
        "CONFIG GET * at managed:1",
        "INFO at down:1",
        "special characters",
        "ldap.key",
    ] {
        assert!(
            scenario["unknowns"].to_string().contains(unknown),
            "{unknown}: {scenario}"
        );
    }
    assert_eq!(lab.shell("grep canary state || grep odd asked").code, 1);
    assert_eq!(init(&lab, "state")["scenario"], *scenario);
    assert!(refusal(&lab, "--cli 'sh cli' --save state").contains("--force"));
    assert!(refusal(&lab, "--cli 'sh cli -a canary -h down'").contains("Could not connect"));
    assert!(refusal(&lab, "--cli 'AUTH=canary sh cli'").contains("no variable"));
}

/// A primary on which a stranger has published a hello message, and a Sentinel with one peer.
const ANNOUNCING_CLI: &str = r#"echo "$*" >> asked
case "$*" in
*"-h peer"*INFO) printf 'run_id:peer\nsentinel_masters:1\nredis_mode:sentinel\n' ;;
*"-h db"*INFO) printf 'run_id:db\nvalkey_version:8.0.1\nrole:master\n' ;;
*"-h watcher"*INFO) printf 'run_id:watcher\nsentinel_masters:1\nredis_mode:sentinel\n' ;;
*"MASTER shop") printf '1) "%s"\n' name shop ip db port 1 flags master quorum 2 ;;
*SENTINELS*) printf '1) "%s"\n' name peer ip peer port 2 flags sentinel ;;
*REPLICAS*) echo '(empty array)' ;;
*CONFIG*) printf '1) "%s"\n' appendonly yes ;;
*LIST) echo "id=1 addr=stranger:1 name=sentinel-1-cmd flags=N" ;;
*SUBSCRIBE*) echo '3) "stranger,2,id,0,shop,db,1,0"' ;;
esac"#;

#[test]
fn an_address_that_only_a_hello_message_names_gets_no_credentials() {
    let lab = lab();
    lab.write("cli", ANNOUNCING_CLI);
    lab.write("file", "sentinel monitor shop db 1 2");
    let server = "--cli 'sh cli -a canary -h db'";
    let names_stranger = |more: &str| {
        let report = init(&lab, &format!("{server} {more}"));
        let unknowns = report["scenario"]["unknowns"].to_string();
        unknowns.contains("only a hello message names stranger:2")
    };

    assert!(names_stranger(""));
    assert!(!names_stranger("file"));
    assert!(!names_stranger("--cli 'sh cli -a canary -h watcher'"));

    let asked = lab.read("asked");
    assert!(asked.contains("-h peer -p 2"), "{asked}");
    assert!(!asked.contains("stranger"), "{asked}");
}

#[test]
fn replies_can_be_concatenated_in_any_order() {
    let lab = lab();
    let orders = [INFO, CONFIG, CLIENTS, MASTERS].into_iter().permutations(4);

    // In the sample, each reply comes first once.
    for replies in each_in_ci(7, orders) {
        lab.write("all", &replies.concat());
        let report = init(&lab, "all");
        let scenario = &report["scenario"];
        assert_eq!(scenario["config"]["repl-timeout"], "7s", "{replies:?}");
        assert_eq!(scenario["sentinel"]["down_after"], "4000ms");
        let pace = json!({"pace": {"closed": {"workers": 1, "think": "20000us"}}});
        assert_eq!(
            scenario["clients"][0],
            json!({"name": "app", "count": 2, "library": "redis-py-sentinel", "workload": pace})
        );
        assert_eq!(names(scenario).len(), 1);
        assert!(warnings(&report).contains("No replica is connected"));
    }
}

#[test]
fn observed_values_outrank_declared_ones_and_resolve_their_unknowns() {
    let lab = lab();
    lab.write("config", CONFIG);
    lab.write("masters", MASTERS);
    assert!(warnings(&init(&lab, "opaque-sentinel.yaml config")).contains("--cli"));
    let scenario = &init(
        &lab,
        "config opaque-sentinel.yaml masters --drill silent-host",
    )["scenario"];
    assert_eq!(scenario["sentinel"]["down_after"], "4000ms");
    assert_eq!(scenario["config"]["appendonly"], false);
    assert!(scenario["unknowns"].is_null(), "{scenario}");
    assert_eq!(
        init(&lab, "config valkey")["scenario"]["config"]["repl-timeout"],
        "7s"
    );
}

#[test]
fn the_files_that_init_asks_for_cause_no_false_alarm() {
    let lab = lab();
    assert_eq!(warnings(&init(&lab, "acl-state.txt acl-list.txt")), "");
    assert!(warnings(&init(&lab, "no-config.txt")).contains("valkey.conf"));
    lab.write("whole", "cluster-enabled yes\nrename-command FLUSHALL ''");
    lab.write(
        "renamed",
        &lab.read("no-config.txt").replace("NOPERM", "ERR"),
    );
    assert_eq!(warnings(&init(&lab, "no-config.txt whole")), "");
    for files in ["no-config.txt extra.conf", "renamed whole"] {
        assert!(
            warnings(&init(&lab, files)).contains("lacks a reply"),
            "{files}"
        );
    }
    lab.write(
        "users",
        &lab.read("acl-list.txt").replace("+@all", "+@all -config"),
    );
    lab.write("renames", "rename-command CONFIG canary");
    for files in ["acl-state.txt users", "observed-pair.txt renames"] {
        assert!(
            init(&lab, files)["scenario"]["unknowns"]
                .to_string()
                .contains("Pass sentinel.conf"),
            "{files}"
        );
    }
}

#[test]
fn a_setting_that_no_reply_shows_is_unknown_where_it_matters() {
    let lab = lab();
    lab.write("masters", &MASTERS.repeat(3));
    lab.write(
        "file",
        "sentinel monitor shop 10.0.0.9 6379 2\nsentinel master-reboot-down-after-period shop 5000",
    );
    let scenario = |more| {
        init(
            &lab,
            &format!("masters --set dataset-load=9s --drill {more}"),
        )["scenario"]
            .take()
    };
    assert!(scenario("quick-restart")["unknowns"].is_array());
    assert!(scenario("silent-host")["unknowns"].is_null());
    let known = scenario("quick-restart file");
    assert!(
        known["unknowns"].is_null() && known["sentinel"]["instances"].is_null(),
        "{known}"
    );
}

#[test]
fn an_unrelated_server_is_not_taken_for_a_replica() {
    let lab = lab();
    let primary = "a:1> INFO\nrole:master\nmaster_replid:x\nslave0:ip=b,port=1";
    for (role, id, is_related) in [
        ("slave", "x", true),
        ("slave", "y", false),
        ("master", "y", false),
    ] {
        lab.write(
            "state",
            &format!("{primary}\nb:1> INFO\nrole:{role}\nmaster_replid:{id}"),
        );
        assert_eq!(
            init(&lab, "state")["scenario"]["unknowns"].is_null(),
            is_related
        );
    }
    assert!(warnings(&init(&lab, "sentinel")).contains("cache"));
}

#[test]
fn a_fault_that_the_replies_show_is_an_unknown() {
    let (lab, pair) = (lab(), "observed-pair.txt");
    for (file, old, new, expected) in [
        (pair, "online", "wait_bgsave", "state wait_bgsave"),
        (pair, "lag=0", "lag=55", "lag 55"),
        (
            pair,
            "role:",
            "aof_last_write_status:err\nrole:",
            "status err",
        ),
        (pair, "slaves => 1", "slaves => 0", "does not reach"),
        (
            "failed-node.txt",
            " master ",
            " master,fail ",
            "may be down",
        ),
    ] {
        lab.write("state", &lab.read(file).replacen(old, new, 1));
        let unknowns = init(&lab, "state")["scenario"]["unknowns"].to_string();
        assert!(unknowns.contains(expected), "{new}: {unknowns}");
    }
}

#[test]
fn a_replica_has_the_priority_in_its_own_info() {
    let lab = lab();
    let replica = "10.0.0.2:6379> INFO\nrole:slave\nslave_priority:0\n";
    lab.write("state", &(lab.read("observed-pair.txt") + replica));
    let nodes = &init(&lab, "state")["scenario"]["nodes"];
    assert_eq!(nodes[1]["config"]["replica-priority"], 0);
}

#[test]
fn a_sentinel_at_the_address_of_a_server_shares_its_machine() {
    let lab = lab();
    let file = "sentinel monitor m 10.0.0.1 6379 2\nsentinel known-sentinel m 10.0.0.1 26379 abc";
    let replies = lab.read("observed-pair.txt").replace("0.3:", "0.1:");
    let own = "sentinel monitor m 10.0.0.1 6379 2\nsentinel announce-ip 10.0.0.1";
    for input in [file, own, replies.as_str()] {
        lab.write("input", input);
        let scenario = &init(&lab, "input --drill silent-host")["scenario"];
        assert_eq!(scenario["nodes"][0]["machine"], "10.0.0.1");
        assert_eq!(scenario["sentinel"]["instances"][0]["machine"], "10.0.0.1");
    }
    lab.write("input", &replies.replace("10.0.0.", "db"));
    let scenario = &init(&lab, "input --drill silent-host")["scenario"];
    assert_eq!(scenario["sentinel"]["instances"][0]["machine"], "db1");
}

#[test]
fn an_obstacle_to_a_promotion_is_not_dropped() {
    let lab = lab();
    for (reply, expected) in [
        (
            "localhost:7001> INFO\nrole:slave\nslave_priority:0\n",
            "replica-priority 0",
        ),
        (
            "10.0.0.3:26379> INFO\nsentinel_masters:1\nmaster0:name=shop,status=odown\n",
            "status odown",
        ),
        (
            "10.0.0.3:26379> SENTINEL REPLICAS shop\n1# name => 10.0.0.2:6379\n2# ip => 10.0.0.2\n\
             3# port => 6379\n4# flags => slave,disconnected\n",
            "no link to 10.0.0.2",
        ),
    ] {
        lab.write("state", &(lab.read("observed-pair.txt") + reply));
        let unknowns = init(&lab, "state")["scenario"]["unknowns"].to_string();
        assert!(unknowns.contains(expected), "{unknowns}");
    }
}
