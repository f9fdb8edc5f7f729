//! Resends after a lost reply, which are judged by what they changed.

use serde_json::{Value, json};

use super::{assert_in_order, output, report};
use crate::sampling::each_in_ci;
use crate::support::program::Lab;

/// Requests in the notation of `resends.py`, with their causes and the kinds that are not judged.
type ResendCase<'a> = (&'a str, &'a str);

/// The cases that the model can run too.
pub const COMMON_CASES: &[ResendCase<'_>] = &[
    ("SET @ 1 NX EX 99", "misleading-reply"),
    ("SET @ other | SET @ 1 NX", ""),
    ("SET @ token NX > GET @", "changed-reply"),
    ("SET @ token NX GET", "changed-reply"),
    ("SETNX @ 1", "misleading-reply"),
    ("GETSET @ 1", "misleading-reply"),
    ("SET @ 1 | GETDEL @", "lost-pop"),
    ("INCR @", "effect-again"),
    ("SET @ 1 EX 99", "no-effect"),
    ("SET @ 1 | EXPIRE @ 99", "no-effect"),
    ("SET @ 1; EXPIRE @ 99", "no-effect no-effect"),
    ("SET @ 1 | DEL @", "changed-reply"),
    ("PUBLISH unheard @", ""),
    ("MULTI; INCR @; EXPIRE @ 99; EXEC", "effect-again"),
    ("MULTI; DEL @; RPUSH @ a; EXEC", "no-effect changed-reply"),
    (
        "RPUSH @ a b | MULTI; LRANGE @ 0 -1; DEL @; EXEC",
        "misleading-reply",
    ),
    (
        "MULTI; SET @ 9; EXEC > instead MULTI; SET @ 8; EXEC",
        "unconfirmed-transaction",
    ),
    (
        r#"SET @ 1 | EVAL "return redis.call('PEXPIRE', KEYS[1], 99000)" 1 @"#,
        "no-effect",
    ),
    (
        r#"EVAL "return redis.call('SETNX', KEYS[1], 1)" 1 @"#,
        "misleading-reply",
    ),
    (
        r#"EVAL "redis.call('RPUSH', KEYS[1], 1)" 1 @"#,
        "effect-again",
    ),
    ("PUBLISH news @", "effect-again"),
];

/// The cases whose commands or scripts the model lacks.
pub const REAL_SERVER_CASES: &[ResendCase<'_>] = &[
    ("HSETNX @ f 1", "misleading-reply"),
    ("HSET @ f 1", "no-effect changed-reply"),
    ("SADD @ a", "changed-reply"),
    ("XADD @ * f 1", "effect-again"),
    ("XADD @ 1-1 f 1", "changed-reply"),
    ("SADD @s a | SUNIONSTORE @ @s", "no-effect"),
    (
        r#"SET @ 1 | EVAL "redis.call('SET', '@', redis.call('GET', '@') + 1)" 1 @"#,
        "effect-again",
    ),
    (
        r#"SET @ 1 EX 99 | EVAL "redis.call('PEXPIRE', '@', redis.call('PTTL', '@') + 5000)" 1 @"#,
        "effect-again",
    ),
    (
        r#"EVAL "redis.call('SET', '@', 1) redis.call('INCR', '@undeclared')" 1 @"#,
        "effect-again",
    ),
    (
        r#"SET @ me | EVAL "return redis.call('GET', '@') == 'me' and redis.call('DEL', '@')" 1 @"#,
        "misleading-reply",
    ),
    (
        r#"EVAL "return redis.call('SET', '@id', 1, 'NX') and redis.call('INCR', '@')" 1 @"#,
        "changed-reply",
    ),
    (
        r#"EVAL "redis.call('SET', '@', 1, 'EX', 99)" 1 @; EVAL "redis.call('INCR', '@n')" 1 @n"#,
        "effect-again no-effect",
    ),
    // The remedy for a misleading reply.
    (
        "EVAL \"local reply = redis.call('GET', KEYS[2]) if not reply then \
         reply = redis.call('SET', KEYS[1], 1, 'NX') and 'new' or 'exists' \
         redis.call('SET', KEYS[2], reply, 'EX', 3600) end return reply\" 2 @ @id",
        "",
    ),
];

pub fn standalone() -> Value {
    json!({"nodes": [{"name": "a"}, {"name": "b", "replica_of": "a"}]})
}

pub fn cluster() -> Value {
    let nodes =
        json!([{"name": "a"}, {"name": "c"}, {"name": "d"}, {"name": "b", "replica_of": "a"}]);
    json!({"cluster": {}, "nodes": nodes})
}

fn lab(deployment: &Value, requests: &[&str]) -> Lab {
    let clog = json!({"from": "app", "to": "a", "direction": "backward", "lasts": "300ms"});
    let end = format!("{}s", requests.len());

    let mut scenario = deployment.clone();
    scenario["name"] = json!("s");
    scenario["version"] = json!("9.1");
    scenario["clients"] = json!([{"name": "app"}]);
    scenario["phases"] = json!({"faults_until": end, "load_until": end, "settle_within": "15s"});
    scenario["timeline"] = (0..requests.len())
        .map(|second| json!({"at": format!("{second}.3s"), "do": {"clog": clog}}))
        .collect();

    let lab = Lab::empty();
    lab.write("s.json", &scenario.to_string());
    lab.write("cases.json", &json!(requests).to_string());
    lab.write("app.py", include_str!("resends.py"));
    lab
}

/// Runs one case in each second of a run, and compares the conclusions about that second.
pub fn assert_judged(deployment: &Value, options: &str, cases: &[ResendCase<'_>]) {
    let requests: Vec<&str> = cases.iter().map(|(request, _)| *request).collect();
    let run = report(
        &lab(deployment, &requests),
        &format!("run s.json {options} -- python3 -S app.py"),
    );

    let findings = run["findings"]
        .as_array()
        .unwrap()
        .iter()
        .filter(|finding| finding["check"] != "error-surfaced");
    let unjudged = run["traffic"][0]["unjudged_repeats"]
        .as_array()
        .into_iter()
        .flatten();
    let mut by_second = vec![Vec::new(); cases.len()];
    for entry in findings.chain(unjudged) {
        let second = entry["at_ns"].as_u64().unwrap() / 1_000_000_000;
        let name = entry["cause"].as_str().or(entry["kind"].as_str());
        by_second[second as usize].push(name.unwrap());
    }

    for ((request, expected), found) in cases.iter().zip(&by_second) {
        assert_eq!(found.join(" "), *expected, "{request}: {by_second:?}");
    }
}

#[test]
fn a_resend_is_judged_by_its_effect_on_the_model() {
    for scenario in each_in_ci(2, [standalone(), cluster()]) {
        assert_judged(&scenario, "", COMMON_CASES);
    }
}

#[test]
fn a_report_quotes_both_replies_and_leaves_a_lost_commit_open() {
    let requests = [
        "SET @ 1 NX",
        "MULTI; SET @ 9; EXEC > instead SET @ 8",
        "PUBLISH news @",
    ];
    let text = output(
        &lab(&standalone(), &requests),
        "run s.json -v -- python3 -S app.py",
        1,
    );

    for expected in [
        "was +OK, but the caller got nil",
        "did that work again was not judged",
        "received the message more than once",
        "copies: 2",
        "2 to 3 executed twice",
    ] {
        assert_in_order(&text, &[expected]);
    }
}
