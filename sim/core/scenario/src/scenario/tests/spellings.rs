//! Tests of alternative formats and spellings, of overrides, and of several mistakes in one file.

use serde_json::{Value, json};

use super::{base, parse_value, set};
use crate::scenario::{Plan, ScenarioOverride, parse, read_with_all_errors, replay_command};
use rebound_engine::Duration;

/// Returns everything that determines the runs of `plan`.
pub(super) fn meaning(mut plan: Plan) -> String {
    (plan.hash, plan.path, plan.overrides) = Default::default();
    (plan.file_hash, plan.former_defaults) = Default::default();
    plan.written = Value::Null.into();
    plan.document = with(&json!({})).document;
    format!("{plan:?}")
}

fn with(fields: &Value) -> Plan {
    let mut document = base();
    for (key, value) in fields.as_object().unwrap() {
        set(&mut document, &format!("/{key}"), value.clone());
    }
    parse_value(&document).unwrap_or_else(|error| panic!("{fields}: {error}"))
}

fn errors(text: &str) -> Vec<String> {
    let errors = read_with_all_errors(text.as_bytes(), "s").expect_err("a mistake");
    errors.iter().map(ToString::to_string).collect()
}

/// Returns the position and path of each error.
fn places(text: &str) -> Vec<String> {
    let place = |error: &String| error.splitn(3, ": ").take(2).collect::<Vec<_>>().join(" ");
    errors(text).iter().map(place).collect()
}

fn overridden(plan: &Plan, overrides: &str) -> Result<Plan, String> {
    let overrides: Result<Vec<ScenarioOverride>, _> =
        overrides.split(' ').map(str::parse).collect();
    (plan.with_overrides(&overrides?)).map_err(|error| error.to_string())
}

#[test]
fn every_format_gives_the_same_plan() {
    let json = base().to_string();
    let utf16 =
        |text: &str, bytes: fn(u16) -> [u8; 2]| text.encode_utf16().flat_map(bytes).collect();
    let texts: [Vec<u8>; 6] = [
        format!("// a\n{} /* b */", json.replace("}]", "},]")).into(),
        format!("# a\n{json}").into(),
        "name: test\nnodes:\n- &a {name: old}\n- <<: *a\n  name: new\n  replica_of: old\nlive: no\n\
         clients: [name: app]\n---\n"
            .into(),
        "{name: test, nodes: [name: old, {name: new, replica_of: old}], clients: [name: app]}".into(),
        utf16(&format!("\u{feff}{json}"), u16::to_le_bytes),
        utf16(&format!("\u{feff}{json}"), u16::to_be_bytes),
    ];
    for text in texts {
        let plan = read_with_all_errors(&text[..], "s").unwrap();
        assert_eq!(meaning(plan), meaning(with(&json!({}))));
    }
}

#[test]
fn other_formats_are_named_but_not_quoted() {
    for (text, part) in [
        (
            "# a\nname = \"secret\"\n",
            "is TOML: expected a scenario in JSON",
        ),
        ("[[nodes]]\nname = \"secret\"\n", "is TOML"),
        ("port 6379\nrequirepass secret\n", "not JSON or YAML data"),
        (
            "name: a\nconfig: requirepass secret\n",
            "s:2:9: config: found a string",
        ),
        ("name: a\nconfig: {requirepass: !secret }\n", "a YAML tag"),
        (
            "name: a\n---\nname: secret\n",
            "s:3:1: a second YAML document",
        ),
        ("name: a\n  nodes: secret\n", "not JSON or YAML: "),
    ] {
        let all = errors(text).join("\n");
        assert!(all.contains(part) && !all.contains("secret"), "{all}");
    }
}

#[test]
fn nested_aliases_are_bounded() {
    let line = |n: usize| format!("a{n}: &a{n} [{}]\n", format!("*a{}, ", n - 1).repeat(9));
    let text = format!("a0: &a0 x\n{}", (1..30).map(line).collect::<String>());
    assert!(errors(&text)[0].contains("aliases expand to more than"));
    assert!(errors("a: &a [*a]")[0].contains("alias"));
}

#[test]
fn alternative_spellings_give_the_same_plan() {
    let config = |config| json!({"config": config});
    let sentinel = |sentinel| json!({"sentinel": sentinel});
    let policy = |policy| json!({"clients": [{"name": "app", "library": policy}]});
    for (written, canonical) in [
        (json!({"version": 8.1}), json!({"version": "8.1"})),
        (json!({"version": 9}), json!({"version": "9.2"})),
        (json!({"version": "redis 6.2"}), json!({"version": "6.2"})),
        (
            json!({"version": "v8.0.2+target-holds"}),
            json!({"version": "8.0.2+target-holds"}),
        ),
        (
            config(json!({"repl-timeout": 7, "cluster-node-timeout": "900", "HZ": "20"})),
            config(json!({"repl-timeout": "7s", "cluster-node-timeout": "900ms", "hz": 20})),
        ),
        (
            config(json!({"repl-backlog-size": "8GB", "slave-read-only": "no", "masterauth": "x"})),
            config(
                json!({"repl-backlog-size": 8_u64 << 30, "replica-read-only": false, "primaryauth": true}),
            ),
        ),
        (
            config(json!({"repl-backlog-size": "64m", "min-slaves-max-lag": 3, "requirepass": ""})),
            config(json!({"repl-backlog-size": 64_000_000, "min-replicas-max-lag": "3s"})),
        ),
        (
            sentinel(
                json!({"down-after-milliseconds": 5000, "failover-timeout": "9000", "version": "7.0.15"}),
            ),
            sentinel(json!({"down_after": "5s", "failover_timeout": "9s", "version": "7.0"})),
        ),
        (
            sentinel(
                json!({"version": "valkey:9.0.3-alpine", "master-reboot-down-after-period": 0}),
            ),
            sentinel(json!({"version": "9.0.3"})),
        ),
        (policy(json!("Valkey-Java")), policy(json!("valkey-java"))),
    ] {
        assert_eq!(
            meaning(with(&written)),
            meaning(with(&canonical)),
            "{written}"
        );
    }
}

#[test]
fn ambiguous_spellings_are_errors_at_the_written_key() {
    for (field, part) in [
        ("behavior: 7.10", "s:3:11: behavior: no version \"7.10\""),
        ("sentinel: {down_after: 5000}", "expected a duration"),
        ("config: {boot: 5}", "expected a duration"),
        (
            "config: {slave-priority: x}",
            "s:3:26: config.slave-priority",
        ),
        (
            "config: {slave-priority: 1, replica-priority: 2}",
            "duplicate field",
        ),
    ] {
        let all = errors(&format!("name: a\nnodes: [name: a]\n{field}"));
        assert!(all.len() == 1 && all[0].contains(part), "{all:?}");
    }
}

#[test]
fn former_fields_and_overrides_give_the_same_plan() {
    let former = "{name: s, behaviour: '9.1', nodes: [name: a], network: {loss_ppm: 20000}, \
                  clients: [{name: c, policy: {preset: warm, max_redirects: 2}}]}";
    let current = "{name: s, version: '9.1', nodes: [name: a], network: {loss: 2%}, \
                   clients: [{name: c, library: {preset: warm, max_redirects: 2}}], \
                   config: {save: 65535 65535}, \
                   phases: {faults_until: 5s, load_until: 8s, settle_within: 30s}}";
    let [former, current] = [former, current].map(|text| parse(text, "s.yaml").unwrap());
    assert_eq!(former.written, current.written);

    let former = overridden(
        &former,
        "behaviour=8.1 loss_ppm=5 policy=jedis policy.max_redirects=3",
    );
    let current = overridden(
        &current,
        r#"version=8.1 loss=0.0005% library={"preset":"jedis"} max_redirects=3"#,
    );
    assert_eq!(former.unwrap().written, current.unwrap().written);

    let both = errors("name: a\nnodes: [name: a]\nversion: 9.1\nbehaviour: 9.1");
    assert!(
        both[0].starts_with("s:4:1: behaviour: duplicate field"),
        "{both:?}"
    );
}

#[test]
fn a_password_leaves_no_trace() {
    let plan = |password: &str| {
        let plan = with(&json!({"config": {"requirepass": password}}));
        overridden(&plan, &format!("new:MasterAuth={password}")).unwrap()
    };
    let config = &plan("secret").nodes[1].config;
    assert!(config.requirepass && config.primaryauth);
    assert_eq!(
        format!("{:?}", plan("secret")),
        format!("{:?}", plan("other"))
    );
    for text in [
        "requirepass:secret",
        "sentinel:auth-pass=secret",
        "x:masterauth=secret",
    ] {
        let error = overridden(&plan("a"), text).unwrap_err();
        assert!(!error.contains("secret"), "{error}");
    }
}

#[test]
fn independent_mistakes_are_reported_together() {
    let text = "\
nam: a
nodes:
- {name: old, prot: 1}
- {name: new, replica_of: odl}
config: {hz: 0, timeout: soon}
clients:
- {name: app, library: nope}
timeline:
- {at: 1x, do: {crash: {node: old}}}
- {at: 1s, do: {crash: {node: new}}}
- {at: 1s, do: {crash: {node: nwe}}}
- {at: 1s, do: {crush: {node: old}}}
- {at: 1s, do: {cut: {from: ap, to: old, lasts: 1s}}}
";
    assert_eq!(
        places(text),
        [
            "s:1:1 nam",
            "s:3:15 nodes[0].prot",
            "s:4:27 nodes[1].replica_of",
            "s:5:14 config.hz",
            "s:5:26 config.timeout",
            "s:7:24 clients[0].library",
            "s:9:8 timeline[0].at",
            "s:11:31 timeline[2].do.crash.node",
            "s:12:16 timeline[3].do",
            "s:13:29 timeline[4].do.cut.from",
        ]
    );
}

#[test]
fn consequences_of_a_mistake_are_not_reported() {
    let step = "timeline: [{at: 7s, do: {crash: {node: sentinel/0}}}]";
    for fields in [
        "nodes: [name: a]\nsentinel: {}\nphases: {faults_until: 9}",
        "nodes: [name: a]\nsentinal: {}\nphases: {faults_until: 9s}",
        "nodes: [nme: a, {name: b, replica_of: a}]\nsentinel: {}\nphases: {faults_until: 9s}",
    ] {
        let all = errors(&format!("name: a\n{fields}\n{step}"));
        assert_eq!(all.len(), 1, "{all:?}");
    }
}

#[test]
fn a_node_can_be_named_by_its_address() {
    let names = [
        "10.0.0.1:7000",
        "10.0.0.1:7001",
        "[2001:db8::1]:7002",
        "::1",
    ];
    let nodes = names.map(|name| json!({"name": name}));
    let run = ["CLUSTER FORGET 10.0.0.1:7001"];
    let plan = with(&json!({
        "nodes": nodes,
        "cluster": {},
        "timeline": [{"at": "1s", "do": {"command": {"node": "::1", "run": run}}}],
    }));
    let address = |index| plan.addresses.text(rebound_server::valkey::Addr(index));
    assert_eq!(
        [0, 1, 2, 3].map(address),
        [
            "10.0.0.1:7000",
            "10.0.0.1:7001",
            "2001:db8::1:7002",
            "::1:6379"
        ]
    );
    for (nodes, part) in [
        ("[name: 'a:0']", "expected HOST, HOST:PORT"),
        ("[{name: 'a:1', port: 2}]", "the name says 1"),
        (
            "[name: a, {name: 'a:6379', replica_of: a}]",
            "has this host and port",
        ),
    ] {
        let all = errors(&format!("name: a\nnodes: {nodes}"));
        assert!(all[0].contains(part), "{all:?}");
    }
}

#[test]
fn an_override_is_the_same_as_an_edit() {
    let plan = with(&json!({"sentinel": {"down_after": "9s"}}));
    let changed = overridden(
        &plan,
        "new:hz=50 hz=20 new:slave-priority=0 down-after-milliseconds=500 sentinel:count=5 count=3 \
         app:library=Warm command-timeout=1.5s redirect_delay.high=1s pipeline=2 old:version=v9.0",
    );
    let edited = with(&json!({
        "config": {"hz": 20},
        "nodes": [
            {"name": "old", "version": "9.0"},
            {"name": "new", "replica_of": "old", "config": {"replica-priority": 0}},
        ],
        "sentinel": {"down_after": "500ms", "count": 5},
        "clients": [{
            "name": "app", "count": 3, "workload": {"pipeline": 2},
            "library": {"preset": "warm", "command_timeout": "1500ms", "redirect_delay": {"high": "1s"}},
        }],
    }));
    assert_eq!(meaning(changed.unwrap()), meaning(edited));
}

#[test]
fn overrides_are_part_of_the_hash_and_of_replay_commands() {
    let plan = parse(&base().to_string(), "-").unwrap();
    let both = overridden(&plan, "repl-timeout=5 maxmemory=1gb").unwrap();
    let first = overridden(&plan, "repl-timeout=5").unwrap();
    assert_eq!(overridden(&first, "maxmemory=1gb").unwrap().hash, both.hash);
    assert!(first.hash != both.hash && first.hash != plan.hash);
    assert_eq!(both.nodes[1].config.repl_timeout, Duration::secs(5));
    assert_eq!(
        both.real.node_settings[1],
        [("maxmemory".into(), "1gb".into())]
    );
    assert!(both.overrides[0].why_not_modelled().is_none());
    assert!(both.overrides[1].why_not_modelled().is_some());
    let command = replay_command(&both, both.version, 3);
    let start = "rebound replay - --set repl-timeout=5 --set maxmemory=1gb --seed 3";
    assert!(command.starts_with(start), "{command}");
}

#[test]
fn an_invalid_override_is_named() {
    for (text, part) in [
        ("hz", "expected KEY=VALUE"),
        ("hz=0", "with --set hz: config.hz: 0 is out of range"),
        ("odl:hz=5", "no node \"odl\" (nearest: \"old\""),
        ("old:count=5", "no client group \"old\""),
        ("quorum=2", "has no Sentinels"),
        ("command_timeout=5", "expected a duration"),
        ("dir=x", "private directory"),
    ] {
        let error = overridden(&with(&json!({})), text).unwrap_err();
        assert!(error.contains(part), "{text}: {error}");
    }
}
