//! `init` goes on without an input, names its guess, and does not let the guess decide.

use super::{LIGHT_LOAD, init, lab, refusal, table, warnings};
use crate::support::program::Lab;

const ONE_RUN: &str = "--clients 1 --set pace.closed.think=200ms --seeds 1 --no-advice";

/// Returns a lab with the file `shared`, in which a Sentinel is on the primary's host.
fn lab_with_shared_host() -> Lab {
    let lab = lab();
    let text = "bind 10.0.0.1\nsentinel monitor prod 10.0.0.1 6379 2\n\
        sentinel down-after-milliseconds prod 5000\n";
    lab.write("shared", text);
    lab
}

#[test]
fn a_guessed_library_fails_no_drill_that_the_servers_pass() {
    let lab = lab_with_shared_host();
    let drill = format!("shared {ONE_RUN} --drill silent-host");

    for (options, expected) in [
        ("--max-outage 20s --client valkey-go", 1),
        ("--max-outage 20s --client redis-py", 0),
        ("--max-outage 20s", 3),
        ("--max-outage 2s", 1),
    ] {
        assert_eq!(
            table(&lab, &format!("{drill} {options}")).0,
            expected,
            "{options}"
        );
    }

    let text = lab
        .shell(&format!(
            "rebound drill {drill} --no-variations --max-outage 20s"
        ))
        .stdout;
    let (first_lines, table) = text.split_once("lost writes").unwrap();
    assert!(first_lines.contains("--client"), "{text}");
    assert!(table.contains(" 7s "), "{text}");
}

#[test]
fn a_guessed_library_meets_no_limit_that_another_exceeds() {
    let lab = lab_with_shared_host();
    let drill =
        format!("shared {ONE_RUN} --drill silent-host --placement separate-hosts --max-outage 40s");

    for (options, expected) in [("--client valkey-go", 0), ("--client ioredis", 1), ("", 3)] {
        assert_eq!(
            table(&lab, &format!("{drill} {options}")).0,
            expected,
            "{options}"
        );
    }
}

#[test]
fn another_port_may_be_a_proxy_even_in_the_saved_state() {
    let lab = lab();
    let script = r#"case "$*" in
*INFO) printf 'valkey_version:8.0.1\nrole:master\ntcp_port:7000\n' ;;
*CONFIG*) printf '1) "%s"\n' appendonly yes tls-port 7443 ;;
*LIST) echo "id=1 addr=a:1 flags=N lib-name=jedis" ;;
esac"#;
    lab.write("cli", script);

    for (arguments, may_have_proxy) in [
        ("--cli 'sh cli -p 7006' --save state", true),
        ("--cli 'sh cli -u redis://db'", true),
        ("--cli 'sh cli -p 7000'", false),
        ("--cli 'sh cli -p 7443'", false),
        ("--cli 'sh cli'", false),
        ("state", true),
        ("state --ignore proxy", false),
        ("state balancer.cfg", false),
    ] {
        let unknowns = init(&lab, arguments)["scenario"]["unknowns"].to_string();
        assert_eq!(
            unknowns.contains("use no proxy"),
            may_have_proxy,
            "{arguments}"
        );
    }

    let ended = lab.shell(&format!(
        "rebound drill state {ONE_RUN} --no-variations --drill quick-restart --max-outage 1m"
    ));
    assert_eq!(ended.code, 3);
    assert!(ended.stdout.lines().nth(1).unwrap().contains("no proxy"));
}

#[test]
fn a_version_that_the_model_lacks_runs_as_the_nearest() {
    let lab = lab();
    for (version, expected) in [
        ("8.10.1", "redis-8.8"),
        ("7.1.0", "7.0"),
        ("6.0.14", "6.2"),
        ("5", "6.2"),
    ] {
        lab.write("info", &format!("redis_version:{version}\nrole:master\n"));
        lab.write(
            "compose",
            &format!("services:\n  db: {{image: 'redis:{version}'}}"),
        );

        for input in ["info", "compose", &format!("--from redis:{version}")] {
            let report = init(&lab, input);
            assert_eq!(report["scenario"]["version"], expected, "{input}");
            assert!(warnings(&report).contains("the nearest"), "{input}");
        }
    }

    assert!(refusal(&lab, "--from newest").contains("no version"));
}

#[test]
fn an_application_is_no_unknown_but_a_tool_is() {
    let lab = lab();
    lab.write("tcp.conf", "stream { server { listen 6379; } }");

    for (service, is_unknown) in [
        ("web: {build: .}", false),
        (
            "shop: {image: example/shop, environment: [REDIS_URL=db]}",
            false,
        ),
        (
            "worker: {image: example/redis-demo, command: python jobs.py}",
            false,
        ),
        ("front: {image: nginx}", false),
        (
            "front: {image: nginx, volumes: ['./tcp.conf:/etc/nginx/nginx.conf']}",
            true,
        ),
        ("front: {image: envoyproxy/envoy, depends_on: [db]}", true),
        ("redis-setup: {image: example/tools}", true),
        (
            "fix: {image: example/tools, command: valkey-cli -h db failover}",
            true,
        ),
        (
            "heal: {image: example/tools, volumes: ['socket:/run/docker.sock']}",
            true,
        ),
    ] {
        lab.write(
            "compose",
            &format!("services:\n  db: {{image: valkey/valkey}}\n  {service}"),
        );
        let unknowns = &init(&lab, "compose")["scenario"]["unknowns"];
        assert_eq!(unknowns.is_array(), is_unknown, "{service}: {unknowns}");
    }
}

#[test]
fn only_known_acl_rules_or_a_mismatch_need_real_servers() {
    let lab = lab();
    let monitor =
        "sentinel monitor m 10.0.0.1 6379 2\nsentinel auth-user m watch\nsentinel auth-pass m";
    lab.write("one", &format!("{monitor} canary-1"));
    lab.write("other", &format!("{monitor} canary-2"));

    for (inputs, expected) in [
        ("acl-state.txt", 0),
        ("acl-state.txt acl-list.txt", 3),
        ("one", 0),
        ("one other", 1),
    ] {
        let options = "--drill crash --max-outage 1m --seeds 1 --no-advice";
        let (code, report) = table(&lab, &format!("{inputs} {LIGHT_LOAD} {options}"));
        assert_eq!(
            code, expected,
            "{inputs}: {}",
            report["drills"][0]["reason"]
        );
    }
}

#[test]
fn an_assumed_persistence_is_varied() {
    let lab = lab_with_shared_host();
    lab.write("server", "appendonly no");

    for (inputs, is_assumed) in [("shared", true), ("shared server", false)] {
        let text = lab
            .shell(&format!(
                "rebound init {inputs} {LIGHT_LOAD} --drill quick-restart"
            ))
            .stderr;
        assert_eq!(
            text.contains("The answer depends on the persistence"),
            is_assumed,
            "{text}"
        );
    }
}

#[test]
fn the_default_drill_is_varied_like_a_named_one() {
    let lab = lab_with_shared_host();
    let [default, named] = ["", "--drill planned-failover"].map(|drill| {
        lab.shell(&format!("rebound init shared {LIGHT_LOAD} {drill}"))
            .stderr
    });

    assert!(default.contains("depend"), "{default}");
    assert_eq!(default, named);
}

#[test]
fn missing_inputs_are_named_in_the_brief_report() {
    let lab = lab_with_shared_host();
    lab.write(
        "refused",
        "(error) INFO at 10.0.0.1:26379: NOAUTH Authentication required",
    );

    let ended = lab.shell(&format!(
        "rebound drill shared refused {ONE_RUN} --drill crash"
    ));
    let text = ended
        .stdout
        .split_whitespace()
        .collect::<Vec<_>>()
        .join(" ");
    assert!(text.contains("a second --cli"), "{text}");
    assert!(text.contains("valkey.conf"), "{text}");
}
