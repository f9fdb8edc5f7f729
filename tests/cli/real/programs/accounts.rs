//! ACL users and the password of Sentinels.
//!
//! The `assert_` functions take further options, with which they also run on real servers.

use serde_json::json;

use super::tls::{CLIENT, lab_with, printed};
use super::{assert_in_order, output, report};
use crate::sampling::each_in_ci;
use crate::support::program::Lab;

const TEST: &str = "test --mode sentinel --failover frozen-primary --max-time 0 --duration 5s";
const USER: &str = "--set 'user=app on >open-sesame ~* &* +@all'";
const SENTINEL_PASSWORD: &str = "--set sentinel:requirepass=swordfish";

pub fn assert_passwords_work_and_stay_secret(options: &str) {
    let lab = lab_with(json!([]));
    let settings = format!("{USER} --set 'user=other on nopass' {SENTINEL_PASSWORD}");
    let logins = "--login 'app open-sesame' --sentinel-login swordfish";
    let test = report(
        &lab,
        &format!("{TEST} {options} {settings} -- {CLIENT} {logins} --timeout 1000"),
    );

    let failure = &test["programs"][0]["failovers"][0]["failures"][0];
    assert_eq!(failure["check"], "stuck-client", "{test}");
    let shown = test.to_string() + &lab.shell("cat rebound-test/*").stdout;
    assert!(
        !shown.contains("open-sesame") && !shown.contains("swordfish"),
        "{shown}"
    );

    let variables = "REBOUND_PASSWORD_APP=open-sesame REBOUND_SENTINEL_PASSWORD=swordfish";
    let replay = lab.shell(&format!(
        "{variables} {}",
        failure["replay"].as_str().unwrap()
    ));
    assert_in_order(&replay.stdout, &["prints: served"]);

    let file = failure["file"].as_str().unwrap();
    assert_in_order(
        &output(&lab, &format!("run {file} -- true"), 2),
        &["--env REBOUND_PASSWORD_APP="],
    );
}

pub fn assert_rejections_name_their_setting(options: &str) {
    assert_sampled_rejections(options, 1);
}

/// Checks each kind of rejected login in CI, and otherwise every `step`th.
fn assert_sampled_rejections(options: &str, step: usize) {
    let lab = lab_with(json!([]));
    let cases = [
        (
            "",
            "--login 'app open-sesame'",
            ["no user \"app\"", "--set 'user=app on >PASSWORD"],
        ),
        (
            USER,
            "--login 'app another-one'",
            ["password for the user \"app\"", "--set 'user=app"],
        ),
        (
            "",
            "--sentinel-login swordfish",
            ["sentinel/0 rejected its AUTH", "sentinel:requirepass="],
        ),
        (
            SENTINEL_PASSWORD,
            "--sentinel-login another-one",
            ["sentinel/0 rejected its password", "sentinel:requirepass="],
        ),
        (
            SENTINEL_PASSWORD,
            "",
            ["sentinel/0 answered NOAUTH", "sentinel:requirepass="],
        ),
    ];
    for (settings, logins, parts) in each_in_ci(step, cases) {
        let client = format!("{CLIENT} --plain --calls 1 {logins}");
        let text = output(&lab, &format!("{TEST} {options} {settings} -- {client}"), 4);
        assert_in_order(&text, &parts);
        assert!(!text.contains("must ask"), "{text}");
    }
}

#[test]
#[ignore = "large: a Python client with TLS goes through a test, its replay and a further run"]
fn passwords_work_and_stay_secret() {
    assert_passwords_work_and_stay_secret("--version 9.1");
}

#[test]
fn a_rejected_login_names_its_setting() {
    assert_sampled_rejections("--version 9.1", 4);
}

#[test]
fn other_accounts_leave_the_default_user_its_password() {
    let settings = format!("--set requirepass=another-one {USER} {SENTINEL_PASSWORD}");
    let client = format!("{CLIENT} --plain --login another-one --sentinel-login swordfish");
    let test = format!("{TEST} --version 9.1 {settings} -- {client}");
    output(&lab_with(json!([])), &test, 0);
}

#[test]
fn run_takes_a_user_too() {
    let client = format!("{CLIENT} --plain --calls 1 --login 'app open-sesame'");
    let text = printed(&lab_with(json!([])), &format!("{USER} -- {client}"));
    assert_in_order(&text, &["served"]);
}

#[test]
fn the_model_does_not_pass_a_user_whose_permissions_it_would_ignore() {
    let user = "--set 'user=app on >open-sesame ~* +@read'";
    let client = format!("{CLIENT} --plain --calls 1 --login 'app open-sesame'");
    let test = format!("{TEST} --version 9.1 {user} -- {client}");
    assert_in_order(
        &output(&lab_with(json!([])), &test, 3),
        &["ACL restrictions", "install"],
    );
}

#[test]
fn a_client_that_gives_up_without_tracking_needs_a_real_server() {
    let lab = Lab::empty();
    let test = |next: &str, code| {
        let dial = "exec 3<>/dev/tcp/db/6379; echo CLIENT TRACKING ON >&3; read -r <&3";
        let test = "test --version 9.1 --on-request";
        output(&lab, &format!("{test} -- bash -c '{dial}; {next}'"), code)
    };

    assert_in_order(&test("exit 1", 3), &["CLIENT TRACKING", "install"]);
    let carried_on = test("echo GET k >&3; read -r <&3; exit 1", 1);
    assert!(!carried_on.contains("install"), "{carried_on}");
}
