//! `test --platform`: the failovers of managed services, compared with a program's own counts.

use serde_json::Value;

use super::{assert_in_order, output, report};
use crate::sampling::{each_in_ci, few_or_more};
use crate::support::commands::validator;
use crate::support::program::Lab;

const TEST: &str = "test --version 9.1 --max-time 0";
const TALLY: &str = "-- python3 -S tally.py";
const NOTICE: &str = "No service was measured";

fn lab() -> Lab {
    let lab = Lab::empty();
    lab.write("tally.py", include_str!("tally.py"));
    lab.write("follower.py", include_str!("follower.py"));
    lab
}

fn first_row(lab: &Lab, options: &str, habit: &str) -> Value {
    report(lab, &format!("{TEST} {options} {TALLY} {habit}"))["programs"][0]["failovers"][0].take()
}

fn outage(figures: &Value) -> f64 {
    figures["outage_ns"].as_f64().expect("an outage") / 1e9
}

/// Requests several failovers in a row. Each has the least and the most seconds that it may take,
/// apart from the second in which the program pauses and retries.
pub fn check_outages(servers: &str) {
    let lab = lab();
    let platforms = [
        (
            "azure",
            vec![
                ("planned", 1, 2),
                ("crash", 15, 16),
                ("silent-host", 15, 16),
            ],
        ),
        (
            "memorystore",
            vec![
                ("planned", 15, 16),
                ("silent-host", 30, 31),
                ("crash", 30, 31),
            ],
        ),
        // The first lookup has just been cached, so the client waits for the whole TTL.
        (
            "elasticache",
            vec![
                ("planned-readonly", 14, 16),
                ("planned", 5, 21),
                ("frozen-primary", 15, 31),
            ],
        ),
    ];

    for (platform, failovers) in platforms {
        let names: Vec<_> = failovers.iter().map(|(name, ..)| *name).collect();
        let options = format!("{servers} --platform {platform} --on-request");
        let run = report(
            &lab,
            &format!("test {options} {TALLY} follows {}", names.join(" ")),
        );
        assert_eq!(run["verdict"], "clean", "{run}");
        assert_eq!(run["platform"]["name"], platform);

        for (index, (name, least, most)) in failovers.into_iter().enumerate() {
            let own: Value = serde_json::from_str(run["output"][index].as_str().unwrap()).unwrap();
            let gap = own["gap"].as_f64().unwrap();
            let figures = &run["failovers"][index]["figures"];
            let context = format!("{platform} {name}: {own} and {figures}");

            assert!(
                (f64::from(least)..f64::from(most) + 1.0).contains(&gap),
                "{context}"
            );
            assert!((outage(figures) - gap).abs() < 0.6, "{context}");
            assert_eq!(
                own["readonly"] != 0,
                name == "planned-readonly",
                "{context}"
            );
        }
    }
}

#[test]
fn outages_are_those_of_the_profile_and_of_the_programs_own_clock() {
    check_outages("--version 9.1");
}

#[test]
fn a_client_that_ignores_readonly_fails_only_where_connections_can_stay_open() {
    let lab = lab();
    let schema = validator(&lab, "test");
    let elasticache = few_or_more(
        "elasticache --failover planned-readonly",
        "elasticache --failover planned,planned-readonly,crash,silent-host,frozen-primary,lost-reply",
    );

    for (platform, expected) in [
        ("azure --failover planned", vec![]),
        (elasticache, vec!["planned-readonly"]),
    ] {
        let test = report(&lab, &format!("{TEST} --platform {platform} {TALLY} stays"));
        assert!(schema.is_valid(&test));

        let rows = test["programs"][0]["failovers"].as_array().unwrap().iter();
        let failed: Vec<_> = rows
            .filter(|row| row["verdict"] != "clean")
            .map(|row| row["failover"].as_str().unwrap())
            .collect();
        assert_eq!(failed, expected, "{platform}");
    }
}

#[test]
fn a_client_without_a_timeout_needs_a_service_that_closes_silent_connections() {
    let lab = lab();
    for (platform, result) in [("azure", "failed"), ("memorystore", "harm")] {
        let row = first_row(
            &lab,
            &format!("--platform {platform} --failover silent-host"),
            "waits",
        );
        assert_eq!(row["result"], result, "{platform}");
    }
}

#[test]
#[ignore = "large: takes a failure through seven commands, from the test to its acceptance"]
fn exhausted_retries_can_be_replayed_kept_and_accepted() {
    let lab = lab();
    assert_eq!(first_row(&lab, "--failover crash", "quits")["result"], "ok");

    let options = "--platform memorystore --failover crash";
    let failure = &first_row(&lab, options, "quits")["failures"][0];
    let text = |field: &str| failure[field].as_str().unwrap();
    assert_eq!(text("check"), "program-failed");
    assert!(lab.shell(text("replay")).stdout.contains("out of retries"));

    assert_eq!(lab.shell(text("keep")).code, 0);
    output(&lab, &format!("check {TALLY} quits"), 0);

    let again = first_row(&lab, &format!("{} --failover crash", text("file")), "quits");
    assert_eq!(again["result"], "failed");

    let accepted = first_row(
        &lab,
        &format!("{options} --accept crash:program-failed"),
        "quits",
    );
    assert_eq!(accepted["result"], "accepted");
}

#[test]
#[ignore = "large: takes the results of a test through seven commands, from the reports to a merge"]
fn every_format_names_the_imitation_and_results_of_platforms_do_not_mix() {
    let lab = lab();
    let test = |options: &str, code| {
        output(
            &lab,
            &format!("{TEST} --failover planned {options} {TALLY} follows"),
            code,
        )
    };

    let text = test(
        "--platform azure --resume state --html r.html --junit r.xml --summary r.md",
        0,
    );
    assert_in_order(&text, &["in azure mode", NOTICE, "Documented:", "Assumed:"]);
    assert_eq!(
        lab.shell(&format!("grep -l '{NOTICE}' r.*")).stdout,
        "r.html\nr.md\nr.xml\n"
    );

    lab.write(
        "earlier.json",
        &test("--platform azure --format json --quiet", 0),
    );
    test("--platform azure --since earlier.json", 0);
    assert!(test("--since earlier.json", 2).contains("in dns mode"));
    assert!(test("--platform memorystore --resume state", 2).contains("deployment"));

    // Only a finished checkpoint can be merged.
    let rest = "--version 9.1 --failover planned --platform azure --resume state --max-time 1h";
    output(&lab, &format!("test {rest} {TALLY} follows"), 0);
    assert!(
        lab.shell("rebound merge state --format json")
            .stdout
            .contains(NOTICE)
    );
}

#[test]
fn a_cluster_has_the_services_detection_time_unless_the_user_sets_one() {
    let lab = lab();
    let settings = [
        ("", 15.0..24.0),
        ("--set cluster-node-timeout=3s", 3.0..7.0),
    ];
    for (setting, seconds) in each_in_ci(2, settings) {
        let options = format!("--platform elasticache --mode cluster --failover crash {setting}");
        let test = report(&lab, &format!("{TEST} {options} -- python3 -S follower.py"));

        let figures = &test["programs"][0]["failovers"][0]["worst"];
        assert!(seconds.contains(&outage(figures)), "{figures}");
        assert_eq!(
            test["platform"]
                .to_string()
                .contains("cluster-node-timeout"),
            setting.is_empty()
        );
    }
}

#[test]
fn a_drill_keeps_its_platform_and_contradictions_are_refused() {
    let lab = lab();
    output(
        &lab,
        "init --platform azure --drill crash --no-variations -o d.json",
        0,
    );
    for failover in each_in_ci(2, ["drill", "crash"]) {
        let row = first_row(&lab, &format!("d.json --failover {failover}"), "follows");
        assert!((14.4..16.5).contains(&outage(&row["worst"])), "{row}");
        assert_eq!(row["verdict"], "clean", "{row}");
    }

    for (options, fix) in [
        (
            "d.json --platform memorystore",
            "rebound init --platform memorystore",
        ),
        (
            "--platform azure --mode sentinel",
            "expected dns or cluster",
        ),
        (
            "--platform azure --failover restart",
            "expected planned, crash",
        ),
    ] {
        assert_in_order(
            &output(&lab, &format!("{TEST} {options} {TALLY} follows"), 2),
            &[fix],
        );
    }
}

#[test]
fn the_operator_passes_over_a_replica_with_priority_zero() {
    let lab = lab();
    lab.write(
        "s.yaml",
        "name: s\nnames: [{name: db, leads_to: a}]\nclients: [{name: app, start: db}]\nnodes:\n\
         - {name: a}\n- {name: backup, replica_of: a, config: {replica-priority: 0}}\n\
         - {name: standby, replica_of: a}\n",
    );

    let row = first_row(&lab, "s.yaml --failover planned", "follows");
    assert_eq!(row["result"], "ok");
    assert_eq!(
        row["scenario"]["timeline"][1]["do"]["point"]["to"],
        "standby"
    );

    let run = report(
        &lab,
        &format!("test s.yaml --version 9.1 --on-request {TALLY} follows planned"),
    );
    assert_in_order(
        &lab.shell(run["replay"].as_str().unwrap()).stdout,
        &["FAILOVER TO standby"],
    );
}

#[test]
fn a_drill_stays_on_its_platform_with_another_domain_or_with_only_its_domain() {
    let lab = lab();
    lab.write("writer.py", include_str!("writer.py"));
    let init = "init --client go-redis --clients 1 --no-variations --platform elasticache";
    output(&lab, &format!("{init} --drill crash --out e.json"), 0);
    let written: Value = serde_json::from_str(&lab.read("e.json")).unwrap();

    let seconds_without_service = |drill: &Value| {
        lab.write("s.json", &drill.to_string());
        let test = "test s.json --failover crash --max-time 0 -- python3 -S writer.py";
        outage(&report(&lab, test)["programs"][0]["failovers"][0]["worst"])
    };
    let without_field = |drill: &Value| {
        let mut drill = drill.clone();
        drill.as_object_mut().unwrap().remove("platform").unwrap();
        drill
    };
    let mut renamed = written.clone();
    renamed["dns"]["domain"] = "shop.test".into();

    // The service alone takes 15 s to replace a primary. Release `c058098` wrote no field.
    assert!(seconds_without_service(&renamed) > 25.0);
    assert!(seconds_without_service(&without_field(&written)) > 25.0);
    assert!(seconds_without_service(&without_field(&renamed)) < 15.0);

    renamed["sentinel"] = serde_json::json!({});
    lab.write("s.json", &renamed.to_string());
    assert_in_order(&output(&lab, "run s.json", 2), &["has no Sentinels"]);
}

#[test]
fn a_command_that_the_service_is_too_old_for_gets_a_warning() {
    let lab = lab();
    lab.write(
        "mover.py",
        "import os, socket\n\
         address = os.environ['REBOUND_HOST'], int(os.environ['REBOUND_PORT'])\n\
         server = socket.create_connection(address)\n\
         server.sendall(b'BLMOVE jobs taken LEFT RIGHT 1\\r\\n')\n\
         server.recv(99)\n",
    );

    for (options, warns) in [
        ("azure --failover planned --max-time 0", true),
        ("azure --on-request", true),
        ("elasticache --on-request", false),
    ] {
        let ended = lab.shell(&format!(
            "rebound test --version 9.1 --platform {options} -- python3 -S mover.py"
        ));
        let text = (ended.stdout + &ended.stderr).replace('\n', " ");
        assert_eq!(text.contains("BLMOVE needs version 6.2"), warns, "{text}");
    }
}
