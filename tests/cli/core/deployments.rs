//! Deployments with mistakes, on the model: it simulates them, or says that it cannot.

use rebound_sim::scenario::{Plan, mask_passwords, parse};
use serde_json::{Value, json};

use crate::support::deployments::{no_primary, primary_crash, settings};
use crate::support::program::Lab;

fn load(changes: &Value) -> Result<Plan, String> {
    parse(&primary_crash(changes), "s.json").map_err(|error| error.to_string())
}

fn lab(changes: &Value) -> Lab {
    let lab = Lab::empty();
    lab.write("s.json", &primary_crash(changes));
    lab
}

#[test]
fn a_failover_waits_for_a_quorum_of_each_sentinels_own_timeout() {
    let lab = lab(&json!({
        "sentinel": {"down_after": "30s", "instances": [{}, {}, {"down-after-milliseconds": 2000}]},
        "phases": {"load_until": "40s"},
    }));
    let outage = |options: &[&str]| {
        no_primary(&lab.json(&[&["run", "s.json"], options].concat()).1).to_owned()
    };
    assert!(outage(&[]).contains("no primary for 30."));
    assert_eq!(outage(&["--set", "sentinel/0:down_after=2s"]), "");
    assert!(outage(&["--set", "down_after=9s", "--set", "quorum=1"]).contains("no primary for 9."));
    assert!(outage(&["--set", "quorum=4"]).contains("until the end of the run"));
}

#[test]
fn only_access_settings_that_can_matter_are_unsimulated() {
    let both = json!({"requirepass": "x", "masterauth": "x"});
    let (none, auth) = (json!({}), json!({"sentinel auth-pass": "mymaster x"}));
    for (nodes, sentinels, reason) in [
        (&both, &auth, ""),
        (
            &json!({"rename-command": "flushall ''", "user": "app on >y +get"}),
            &none,
            "",
        ),
        (
            &json!({"user": "default on >x ~* &* +@all", "masterauth": "x"}),
            &auth,
            "",
        ),
        (
            &both,
            &none,
            "sentinel/0 has no auth-pass, but `a` requires a password",
        ),
        (
            &json!({"requirepass": "x", "masterauth": "y"}),
            &auth,
            "the masterauth of `a` is not the password of `b`",
        ),
        (
            &json!({"requirepass": "x"}),
            &auth,
            "`b` has no masterauth, but `a` requires a password",
        ),
        (
            &json!({"user": "default on nopass ~* +@all"}),
            &none,
            "`a` has ACL rules for the default user",
        ),
        (
            &json!({"masteruser": "repl"}),
            &none,
            "`a` logs in as an ACL user (masteruser)",
        ),
        (
            &json!({"rename-command": "config ''"}),
            &none,
            "`a` disables CONFIG (rename-command)",
        ),
    ] {
        let plan = load(&settings(nodes, sentinels)).unwrap();
        assert_eq!(plan.unsimulated_setting().unwrap_or_default(), reason);
    }
}

#[test]
fn a_tolerated_hook_does_not_hide_another_unknown() {
    let hook = json!({"text": "A hook.", "script": "pre-stop"});
    let other = json!({"text": "A sidecar."});
    let judge = |unknowns: &[&Value], checks_hooks: bool| {
        let lab = lab(&json!({
            "timeline": [],
            "unknowns": unknowns,
            "checks": {"not-simulated": {"enabled": checks_hooks}},
        }));
        let (code, report) = lab.json(&["run", "s.json"]);
        (code, report["findings_total"].clone())
    };

    assert_eq!(judge(&[&hook], false), (0, json!({})));
    assert_eq!(
        judge(&[&hook, &other], false),
        (3, json!({"not-judged": 1}))
    );
    assert_eq!(
        judge(&[&hook, &other], true),
        (3, json!({"not-simulated": 1}))
    );
}

#[test]
fn an_unsimulated_setting_replaces_the_findings_and_shows_no_password() {
    let lab = lab(&json!({"server_config": {"requirepass": "canary"}, "sentinel": {"quorum": 4}}));
    let (code, report) = lab.json(&["run", "s.json"]);
    assert_eq!(
        (code, &report["findings_total"]),
        (3, &json!({"not-simulated": 1}))
    );
    for command in [
        &["run", "s.json"][..],
        &["sweep", "s.json", "--seeds", "0..2", "--html", "s.html"],
    ] {
        let ended = lab.run(command);
        assert_eq!(ended.code, 3);
        assert!(
            ended.stdout.contains("auth-pass") && ended.stdout.contains("--server"),
            "{}",
            ended.stdout
        );
        assert!(!ended.stdout.contains("canary"));
    }
    assert!(!lab.read("s.html").contains("canary"));
}

#[test]
fn placeholders_keep_passwords_equal_or_different() {
    let hash_of_abc = "ba7816bf8f01cfea414140de5dae2223b00361a396177a9cb410ff61f20015ad";
    let mut document = settings(
        &json!({"masterauth": "password-1", "requirepass": "'abc'", "user": [format!("app on #{hash_of_abc} '>a b' ~*")]}),
        &json!({"sentinel auth-pass": "mymaster abc"}),
    );
    assert!(mask_passwords(&mut document));
    let expected = settings(
        &json!({"masterauth": "password-1", "requirepass": "password-2", "user": ["app on >password-2 >password-3 ~*"]}),
        &json!({"sentinel auth-pass": "mymaster password-2"}),
    );
    assert_eq!(document, expected);
    assert!(!mask_passwords(&mut document));

    let [one, other] =
        ["canary", "other"].map(|it| load(&json!({"server_config": {"requirepass": it}})).unwrap());
    assert_eq!((one.hash, &one.written), (other.hash, &other.written));

    let settings = [
        "user=app on >canary",
        "user=web on >canary",
        "user=app on >canary ~*",
    ];
    let changed = one
        .with_overrides(&settings.map(|text| text.parse().unwrap()))
        .unwrap();
    assert_eq!(
        changed.written["server_config"]["user"],
        json!([
            "web on >${REBOUND_PASSWORD_WEB}",
            "app on >${REBOUND_PASSWORD_APP} ~*"
        ])
    );
    assert!(!format!("{changed:?} {}", changed.arguments()).contains("canary"));

    let error = one
        .with_overrides(&[r#"user=["app on >canary"]"#.parse().unwrap()])
        .unwrap_err()
        .to_string();
    assert!(
        error.contains("placeholder") && !error.contains("canary"),
        "{error}"
    );
}

#[test]
fn mistakes_in_access_settings_are_named_without_their_values() {
    let nodes = |lines: Value| json!({"server_config": lines});
    let send = |command: &str| {
        json!({
            "server_config": {"rename-command": ["CONFIG cfg", "DEBUG ''"]},
            "timeline": [{"at": "1s", "do": {"send": {"node": "a", "run": [command]}}}],
        })
    };
    for (changes, hint) in [
        (
            nodes(json!({"requirepass": "'canary"})),
            "unbalanced quotes",
        ),
        (nodes(json!({"requirepass": "my canary"})), "with quotes"),
        (nodes(json!({"user": "rebound-admin off"})), "reserved"),
        (
            settings(&json!({}), &json!({"sentinel auth-pass": "canary"})),
            "mymaster PASSWORD",
        ),
        (
            settings(&json!({}), &json!("requirepass canary")),
            "expected an object",
        ),
        (send("CFG GET dir"), "standard name"),
        (send("rebound-debug sleep 0"), "standard name"),
        (send("CONFIG SET requirepass canary"), "lock out"),
        (
            json!({"sentinel": {"instances": [{}, {}, {}, {}]}}),
            "\"count\": 4",
        ),
    ] {
        let error = load(&changes).unwrap_err();
        assert!(error.contains(hint) && !error.contains("canary"), "{error}");
    }
}

#[test]
fn the_model_refuses_only_the_restarts_that_change_an_identity() {
    let crash =
        |node: &str| json!([{"at": "1s", "do": {"crash": {"node": node, "restart_after": "1s"}}}]);
    let moves = json!([{"at": "1s", "do": {"restart": {"node": "sentinel/0", "address": "new"}}}]);
    let no_volume = json!({"persistence": "no-volume"});
    for (changes, is_refused) in [
        (json!({"config": no_volume}), false),
        (
            json!({"config": no_volume, "timeline": crash("a"), "sentinel": null}),
            false,
        ),
        (
            json!({"config": {"persistence": "none"}, "timeline": crash("a")}),
            false,
        ),
        (json!({"config": no_volume, "timeline": crash("a")}), true),
        (
            json!({"sentinel": {"volume": false}, "timeline": crash("sentinel/1")}),
            true,
        ),
        (json!({"timeline": moves}), true),
    ] {
        let ended = lab(&changes).run(&["run", "s.json"]);
        assert_eq!(
            (ended.code == 2, ended.stderr.contains("--server")),
            (is_refused, is_refused),
            "{changes}"
        );
    }
}

#[test]
fn a_zone_that_is_lost_for_good_takes_its_sentinels_along() {
    for (lasts, never_recovers) in [(Value::Null, true), (json!("2s"), false)] {
        let lab = lab(&json!({
            "nodes": [{"name": "a", "zone": "x"}, {"name": "b", "replica_of": "a"}],
            "sentinel": {"instances": [{"zone": "x"}, {"zone": "x"}]},
            "timeline": [{"at": "2s", "do": {"host_down": {"node": "zone/x", "lasts": lasts}}}],
        }));
        let (_, report) = lab.json(&["run", "s.json"]);
        assert_eq!(
            no_primary(&report).contains("until the end"),
            never_recovers
        );
    }
}

#[test]
fn a_client_with_a_stale_slot_map_never_recovers_from_a_lost_host() {
    let lab = lab(&json!({
        "sentinel": null,
        "nodes": [],
        "cluster": {"shards": 3},
        "config": {"cluster-node-timeout": "2s"},
        "clients": [{"name": "app", "library": {"preset": "lettuce-6-cluster", "command_timeout": "5s"}}],
        "timeline": [{"at": "2s", "do": {"host_down": {"node": "shard-1-0"}}}],
        "phases": {"load_until": "60s"},
    }));
    let text = lab.run(&["run", "s.json", "--no-advice"]).stdout;
    assert!(
        text.contains("never recovered") && text.contains("old slot map"),
        "{text}"
    );
}
