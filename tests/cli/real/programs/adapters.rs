//! The parts of `rebound test --on-request` that the adapters of test runners share.

use serde_json::{Value, json};

use super::on_request::{assert_prints, command, lab};
use super::{assert_in_order, report};
use crate::sampling::each_in_ci;

const CRASH: &str = "'FAILOVER crash' WAIT-RECOVERED";

#[test]
fn a_run_and_its_replay_inherit_the_environment_without_storing_it() {
    let lab = lab();
    lab.write("p.sh", "echo ${#SHOP_URL} $ROLE $TZ $HOME $REBOUND_PORT");
    let variables = "SHOP_URL=Zq7madeup ROLE=outer TZ=CET REBOUND_PORT=1";
    let ended = lab.shell(&format!(
        "{variables} rebound test --on-request --version 9.1 --format json --junit j.xml \
         --html p.html --env '*' --plain-env ROLE=given -- sh p.sh"
    ));

    let result: Value = serde_json::from_str(&ended.stdout).expect(&ended.stderr);
    let line = "9 given CET /_home 6379";
    assert_eq!(result["output"], json!([line]));
    assert!(!ended.stdout.contains("Zq7madeup"));
    assert_eq!(lab.shell("grep -r Zq7madeup .").code, 1);

    let replay = result["replay"].as_str().unwrap();
    let story = lab.shell(&format!("{variables} {replay} --kind log"));
    assert_in_order(&story.stdout, &[line]);
}

#[test]
fn only_a_data_request_of_the_test_itself_meets_the_requirement() {
    let cases = [
        CRASH.to_owned(),
        format!("'data FLUSHDB' {CRASH} 'data PING'"),
        format!("{CRASH} TEARDOWN 'data DEL a'"),
        format!("'data INCR a' RESET {CRASH}"),
    ];
    for steps in each_in_ci(4, cases) {
        let steps = format!("inline {steps}");
        let parts = ["not tested", "the test sent no data request"];
        assert_prints("", &steps, 3, &parts);
    }

    let steps = format!("inline {CRASH} 'data GET a'");
    assert_prints("", &steps, 0, &[]);
}

#[test]
fn the_explanation_is_the_text_report_without_the_output() {
    let lab = lab();
    let command = command("--version 9.1 --max-outage 1s", &format!("inline {CRASH}"));
    let result = report(&lab, &command);
    let explanation = result["explanation"].as_str().unwrap();

    let text = lab.shell(&format!("rebound {command}")).stdout;
    assert_eq!(text, format!("| +OK\n| +OK\n{explanation}"));
}

#[test]
fn a_command_that_the_model_lacks_needs_real_servers() {
    for (request, expected) in [("SCARD", true), ("GET", false)] {
        let command = command("--version 9.1", &format!("inline 'data {request} a'"));
        assert_eq!(report(&lab(), &command)["needs_real_servers"], expected);
    }
}

#[test]
fn the_control_address_echoes() {
    let command = command("--version 9.1", "inline 'ECHO x' 'PING yz'");
    let result = report(&lab(), &command);
    assert_eq!(result["output"], json!(["$1", "x", "$2", "yz"]));
}
