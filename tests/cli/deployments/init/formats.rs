//! Replies of Sentinels, parameter groups, and the ways in which any input is saved or pasted.

use itertools::Itertools;
use serde_json::json;

use super::{init, lab, names, refusal, warnings};
use crate::sampling::each_in_ci;

/// Returns a list of instances in each form that `valkey-cli` prints.
fn reply_forms(instances: &[&str]) -> [String; 6] {
    let lines = |pair: fn(usize, &str, &str) -> String, prefix: &str| {
        let instance = |text: &&str| {
            let pairs = text.split(' ').tuples().enumerate();
            prefix.to_owned()
                + &pairs
                    .map(|(index, (name, value))| pair(index + 1, name, value))
                    .join("\n")
        };
        instances.iter().map(instance).join("\n")
    };
    [
        lines(
            |n, name, value| format!(" {}) {name:?}\n {}) {value:?}", 2 * n - 1, 2 * n),
            "1) ",
        ),
        lines(
            |n, name, value| format!(" {n}# {name:?} => {value:?}"),
            "1) ",
        ),
        lines(|_, name, value| format!("{name}\n{value}"), ""),
        lines(|_, name, value| format!("{name} {value}"), ""),
        lines(|_, name, value| format!("{name:?},{value:?}"), "").replace('\n', ","),
        json!(
            instances
                .iter()
                .map(|it| it.split(' ').collect_vec())
                .collect_vec()
        )
        .to_string(),
    ]
}

#[test]
fn sentinel_masters_gives_the_counts_and_the_settings() {
    let scenario = &init(&lab(), "sentinel-masters.txt --from 8.1")["scenario"];
    assert_eq!(names(scenario), ["10.0.0.1:6379", "replica-1"]);
    let expected = json!({"service": "shop", "count": 5, "quorum": 3, "down_after": "8000ms", "version": "8.1"});
    assert_eq!(scenario["sentinel"], expected);
}

#[test]
fn a_session_with_a_sentinel_loads_in_every_form() {
    let lab = lab();
    let primary = reply_forms(&["name shop ip 10.0.0.1 port 7000 runid  flags master quorum 2"]);
    let replicas = reply_forms(&[
        "name b ip 10.0.0.2 port 7000 flags slave slave-priority 0",
        "name c ip 10.0.0.3 port 7000 flags s_down,slave slave-priority 100",
    ]);
    let peers = reply_forms(&[
        "name x ip 10.0.0.4 port 1 flags sentinel",
        "name y ip 10.0.0.5 port 1 flags s_down,sentinel",
    ]);
    for (primary, replicas, peers) in itertools::izip!(primary, replicas, peers) {
        lab.write(
            "session",
            &format!("$ one\n{primary}\n$ two\n{replicas}\n$ three\n{peers}\n"),
        );
        let report = init(&lab, "session");
        let scenario = &report["scenario"];
        assert_eq!(
            names(scenario),
            ["10.0.0.1:7000", "10.0.0.2:7000"],
            "{primary}"
        );
        assert_eq!(scenario["nodes"][1]["config"]["replica-priority"], 0);
        assert_eq!(
            scenario["timeline"][0]["do"]["host_down"]["node"],
            "sentinel/2"
        );
        assert!(warnings(&report).contains("Only 2 of 3 Sentinels"));
    }
}

#[test]
fn a_parameter_group_loads_in_every_output_format() {
    let lab = lab();
    let parameters = [
        ("min-slaves-to-write", "1"),
        ("client-output-buffer-limit-replica-soft-seconds", "90"),
        ("rename-commands", "KEYS canary"),
    ];
    let rows = |row: fn(&str, &str) -> String| {
        parameters
            .iter()
            .map(|(name, value)| row(name, value))
            .join("\n")
    };
    let entries =
        parameters.map(|(name, value)| json!({"ParameterName": name, "ParameterValue": value}));
    for text in [
        format!("{:#}", json!({"Parameters": entries})),
        "Parameters:\n".to_owned()
            + &rows(|name, value| format!("- ParameterName: {name}\n  ParameterValue: '{value}'")),
        rows(|name, value| {
            format!("PARAMETERS\t0-\timmediate\tinteger\tText\tTrue\t7.2.0\t{name}\t{value}\tuser")
        }),
        "-----\n|| Description | ParameterName | ParameterValue | Source ||\n|+---+---+|\n"
            .to_owned()
            + &rows(|name, value| format!("|| a|b | {name} | {value} | user ||")),
    ] {
        lab.write("group", &text);
        let report = init(&lab, "group");
        let config = &report["scenario"]["config"];
        assert_eq!(config["min-replicas-to-write"], 1, "{text}");
        assert_eq!(
            config["client-output-buffer-limit"],
            "normal 0 0 0 replica 256mb 64mb 90 pubsub 32mb 8mb 60"
        );
        assert!(warnings(&report).contains("imitates the documentation of Amazon ElastiCache"));
    }
}

#[test]
fn line_ends_indentation_and_prompts_change_nothing() {
    let lab = lab();
    lab.write(
        "cache",
        "# Cache\nappendonly yes\nmin-replicas-to-write 1\n",
    );
    for file in each_in_ci(
        3,
        [
            "cache",
            "nodes",
            "chart.yaml",
            "compose.yml",
            "sentinel-masters.txt",
            "cluster-replica.txt",
        ],
    ) {
        let (text, expected) = (lab.read(file), init(&lab, file));
        for variant in [
            text.replace('\n', "\r"),
            format!("\u{feff}{}", text.replace('\n', "\r\n")),
            format!("\t{}", text.replace('\n', "\n\t")),
            format!("me@host:~$ show \\\n  it\n{text}me@host:~$ "),
            format!("[root@db ~]# show\n{text}PS C:\\> "),
        ] {
            lab.write("variant", &variant);
            assert_eq!(
                init(&lab, "variant")["scenario"],
                expected["scenario"],
                "{variant}"
            );
        }
    }
}

#[test]
fn a_file_is_not_taken_for_a_format_that_it_resembles() {
    let lab = lab();
    for (text, expected) in [
        ("# maxmemory 1gb\n", "has no setting"),
        ("port = 5432\nlog_level = 2\n", "is not recognised"),
        (
            "frontend cache\n  bind *:6379\n  timeout client 5s\n",
            "is not recognised",
        ),
        ("labels:\n  role: master\n", "is not recognised"),
        (
            "commonConfiguration: |\n  appendonly yes\n  hz 5\n",
            "helm template RELEASE CHART -f file |",
        ),
        (
            "apiVersion: v1\nkind: {{ .Values.kind }}\n",
            "file:2: the line has a template's placeholder",
        ),
        (
            "apiVersion: example/v1\nkind: RedisFailover\n",
            "kubectl get",
        ),
        ("services:\n  web: {image: nginx}\n", "has no container"),
        (r#"{"name": "a", "nodes": []}"#, "already a scenario"),
    ] {
        lab.write("file", text);
        let message = refusal(&lab, "file");
        assert!(message.contains(expected), "{text}: {message}");
    }
}

#[test]
fn every_line_that_a_server_refuses_is_reported_at_once() {
    let lab = lab();
    let text = "repl-timeout 030\nrepl-timeout +30\nrepl-timeout 30s\nrepl-backlog-size 0\nappendonly true\n\
                maxmemory banana\nmaxmemory-policy nonsense\nuser app on canary\nhz {{ rate }}\n";
    lab.write("bad", text);
    let message = refusal(&lab, "bad sentinel-placeholder.conf absent");
    for line in 1..=text.lines().count() {
        assert!(
            message.contains(&format!("bad:{line}: ")),
            "{line}: {message}"
        );
    }
    for expected in [
        "\"{{rate}}\" is a template's",
        "\"$QUORUM\" is a template's",
        "cannot read absent",
    ] {
        assert!(message.contains(expected), "{message}");
    }
}

#[test]
fn an_included_file_takes_the_place_of_its_line() {
    let lab = lab();
    lab.write(
        "main.conf",
        "hz 20\ninclude /etc/common.conf\ntimeout 7\nsave 60 5\n",
    );
    lab.write("common.conf", "hz 30\ntimeout 9\nsave 900 1\n");
    for files in ["main.conf common.conf", "common.conf main.conf"] {
        let expected = json!({"hz": 30, "timeout": "7s", "save": "900 1 60 5"});
        assert_eq!(init(&lab, files)["scenario"]["config"], expected);
    }
    lab.write("common.conf", r"include C:\valkey\main.conf");
    assert!(refusal(&lab, "main.conf common.conf").contains("include itself"));
}

#[test]
fn a_damaged_row_of_a_parameter_group_is_an_error() {
    let lab = lab();
    let start = "PARAMETERS\t0-\timmediate\tinteger\tText\tTrue\t7.2.0";
    for row in [
        "PARAMETERS\t0-",
        "PARAMETERS 0- True 7.2.0 hz 5 user",
        start,
        &format!("{start}\thz\t5"),
        &format!("{start}\thz\tuser"),
    ] {
        lab.write("group", &format!("{start}\ttimeout\t30\tuser\n{row}\n"));
        assert!(
            refusal(&lab, "group").contains("group:2: expected a row"),
            "{row}"
        );
    }
}

#[test]
fn a_session_may_start_with_a_command_without_its_prompt() {
    let lab = lab();
    lab.write(
        "session",
        "docker exec -it db sh\n/data # cat valkey.conf\nhz 20\n",
    );
    assert_eq!(init(&lab, "session")["scenario"]["config"]["hz"], 20);
}

#[test]
fn files_with_missing_includes_stay_separate_processes() {
    let lab = lab();
    lab.write("a", "include common.conf\nhz 20");
    lab.write("b", "include common.conf\nreplicaof 10.0.0.1 6379");
    lab.write("c", "include common-sentinel.conf\nport 8001");
    let scenario = &init(&lab, "a b c")["scenario"];
    assert_eq!(scenario["sentinel"]["count"], 3);
    let hz = [0, 1].map(|index| scenario["nodes"][index]["config"]["hz"].as_u64());
    assert_eq!(hz, [Some(20), None]);
}
