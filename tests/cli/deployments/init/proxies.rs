//! The reader of `haproxy.cfg`. `tests/system/haproxy.py` compares it with HAProxy itself.

use serde_json::{Value, json};

use super::{init, lab, table, warnings};
use crate::sampling::each_in_ci;

fn scenario(old: &str, new: &str) -> Value {
    let lab = lab();
    lab.write("proxy", &lab.read("balancer.cfg").replacen(old, new, 1));
    init(&lab, "proxy --drill silent-host")["scenario"].take()
}

#[test]
fn a_directive_applies_where_haproxy_applies_it() {
    for (old, new, field, expected) in [
        (
            "mode tcp",
            "timeout tunnel 50s\ntimeout server 5s",
            "idle_timeout",
            json!("50s"),
        ),
        (
            "mode tcp",
            "timeout client 50s\ntimeout server 20s",
            "idle_timeout",
            json!("20s"),
        ),
        (
            "mode tcp",
            "balance first\nbalance roundrobin",
            "only_first",
            json!(false),
        ),
        (
            "11:6379 check",
            "11:6379 check\ndefault-server fall 1",
            "fall",
            json!(3),
        ),
        (
            "listen shop",
            "defaults a\ndefault-server fall 9\ndefaults b\nlisten shop from a",
            "fall",
            json!(9),
        ),
        (
            "string role:master",
            "string master",
            "only_primary",
            json!(false),
        ),
        ("bind :6379", "bind :6379 name db tfo", "fall", json!(3)),
    ] {
        let scenario = scenario(old, new);
        assert_eq!(
            scenario["names"][0]["health_check"][field], expected,
            "{new}"
        );
        assert!(scenario["unknowns"].is_null(), "{new}");
    }
}

#[test]
fn whatever_a_scenario_cannot_express_is_an_unknown_with_its_line() {
    for (old, new, line) in each_in_ci(
        4,
        [
            (" check inter 2s", "", 1),
            ("inter 2s", "inter 9s", 1),
            ("inter 2s", "weight 0", 7),
            ("mode tcp", "mode http", 3),
            ("mode tcp", "maxconn 10", 1),
            ("bind :6379", "bind :6379 name db accept-proxy", 2),
            ("inter 2s", "init-addr none", 7),
            ("mode tcp", "timeout server 30", 3),
            ("mode tcp", "timeout client 5s", 1),
            ("mode tcp", "timeout server 5s", 1),
            ("mode tcp", "no option tcp-check", 3),
            ("mode tcp", "tcp-check connect port 80", 3),
            ("INFO replication", "PING", 6),
            ("\\r\\n", "", 5),
            ("string role:master", "! string role:slave", 6),
            (
                "listen shop",
                "frontend in\ntcp-request connection reject\nbind :6379\ndefault_backend shop\nbackend shop",
                2,
            ),
            (
                "listen shop",
                "listen other\nbind :6380\nserver c db:6379\nlisten shop",
                1,
            ),
        ],
    ) {
        let unknowns = scenario(old, new)["unknowns"].to_string();
        assert!(
            unknowns.contains(&format!("proxy:{line}:")),
            "{new}: {unknowns}"
        );
    }
}

#[test]
fn a_proxy_must_fit_the_other_inputs() {
    let lab = lab();
    let plain = lab.read("balancer.cfg");
    lab.write(
        "proxy",
        &plain.replace("mode tcp", "tcp-check send \"AUTH check canary\\r\\n\""),
    );
    for (other, fits) in [
        ("user check on >canary +info", true),
        ("user check on >canary2 +info", false),
        ("user check on >canary +ping", false),
        ("user check on >canary +info\nrename-command INFO ''", false),
        ("requirepass canary", false),
        (&plain, false),
        ("role:master\nslave0:ip=192.0.2.99,port=6379", false),
    ] {
        lab.write("other", other);
        assert_eq!(
            init(&lab, "proxy other")["scenario"]["unknowns"].is_null(),
            fits,
            "{other}"
        );
    }
}

#[test]
fn each_address_must_lead_to_a_container_that_listens() {
    let lab = lab();
    let proxy = lab.read("balancer.cfg").replace("192.0.2.10", "a");
    for (address, fits) in [
        ("b:6379", true),
        ("b:6380", false),
        ("bb:6379", false),
        ("a:6379", false),
    ] {
        lab.write("proxy", &proxy.replace("192.0.2.11:6379", address));
        let report = init(&lab, "proxy restart-always.yml");
        assert_eq!(report["scenario"]["unknowns"].is_null(), fits, "{address}");
    }
}

/// Plain HAProxy 2.6 closes new connections for 30 s after such a promotion.
#[test]
fn a_high_rise_is_the_cause_of_its_outage() {
    for drill in ["crash", "planned-failover"] {
        let arguments = format!(
            "slow-rise.cfg --mode sentinel --set down-after-milliseconds=5000 --client ioredis \
             --clients 1 --seeds 1 --drill {drill} --max-outage 5s --no-advice"
        );
        let (_, report) = table(&lab(), &arguments);
        let row = report["drills"][0].to_string();

        assert!(
            row.contains("had no healthy backend") && row.contains("30 checks"),
            "{row}"
        );
        assert!(warnings(&report).contains("With rise 30"));
    }
}

#[test]
fn a_health_check_is_no_client() {
    let lab = lab();
    for check in [
        "10.0.0.2:6379> INFO\nrole:slave\nmaster_host:10.0.0.1\nmaster_port:6379\n\
         10.0.0.2:6379> CLIENT LIST\nid=0 addr= lib-name= count=1\n",
        "10.0.0.1:6379> CLIENT LIST\nid=9 addr=10.0.0.9:4 age=0 flags=N cmd=info lib-name=\n",
    ] {
        lab.write("state", &(lab.read("observed-pair.txt") + check));
        let report = init(&lab, "role-check.cfg state");

        let clients = report["scenario"]["clients"].to_string();
        assert!(
            clients.contains("redis-py") && !clients.contains("go-redis"),
            "{clients}"
        );
    }
}

#[test]
fn a_proxy_without_health_checks_gives_a_scenario() {
    let lab = lab();
    let servers = "server a 10.0.0.10:6379\nserver b 10.0.0.11:6379";
    lab.write(
        "proxy",
        &format!("listen shop\nmode tcp\nbind :6379\n{servers}\n"),
    );

    let report = init(&lab, "proxy --drill silent-host");
    let proxy = &report["scenario"]["names"][0];
    assert_eq!(proxy["leads_to"].as_array().map(Vec::len), Some(2));
    assert_eq!(proxy.get("health_check"), None);
}
