//! Tests of the removal of secrets from a scenario.

use serde_json::json;

use super::*;
use crate::scenario::parse;

fn masked(mut document: Value) -> Value {
    mask_passwords(&mut document);
    let mut again = document.clone();
    assert!(!mask_passwords(&mut again), "{document} became {again}");
    document
}

fn sending(run: Value) -> Value {
    json!({"timeline": [{"do": {"send": {"node": "old", "run": run}}}]})
}

fn sent(document: &Value) -> &Value {
    &document["timeline"][0]["do"]["send"]["run"]
}

#[test]
fn a_login_gets_the_placeholder_of_its_setting() {
    let mut document = sending(json!([
        "AUTH hunter",
        ["auth", "app1", "other"],
        "AUTH wrong"
    ]));
    document["server_config"] = json!({"requirepass": "hunter", "user": "app1 on >other"});

    let expected = json!([
        "AUTH password-1",
        ["auth", "app1", "password-2"],
        "AUTH password-3"
    ]);
    assert_eq!(sent(&masked(document)), &expected);
}

#[test]
fn a_login_with_the_shared_password_refers_to_its_node() {
    let mut document = sending(json!(["AUTH hunter", ["AUTH", 123456]]));
    document["config"] = json!({"requirepass": "hunter"});
    document["password"] = json!(123456);

    let expected = json!(["AUTH <password:old>", ["AUTH", "<password:old>"]]);
    assert_eq!(sent(&masked(document)), &expected);
}

#[test]
fn each_command_loses_only_its_credentials() {
    for (command, expected) in [
        ("HELLO 3 AUTH app word", "HELLO 3 AUTH app password-1"),
        (
            "MIGRATE h 1 k 0 9 AUTH2 app word",
            "MIGRATE h 1 k 0 9 AUTH2 app password-1",
        ),
        (
            "CONFIG SET hz 9 masterauth word",
            "CONFIG SET hz 9 masterauth password-1",
        ),
        (
            "SENTINEL SET m auth-pass word",
            "SENTINEL SET m auth-pass password-1",
        ),
        ("valkey-cli -a word PING", "valkey-cli -a password-1 PING"),
        ("SET url redis://:word@db", "SET url redis://:password-1@db"),
        ("SET auth word", "SET auth word"),
        ("CONFIG GET requirepass", "CONFIG GET requirepass"),
        ("AUTH <password:old>", "AUTH <password:old>"),
    ] {
        assert_eq!(sent(&masked(sending(json!([command])))), &json!([expected]));
    }
}

#[test]
fn sentences_patterns_and_rules_stay_as_they_are() {
    let document = json!({
        "description": "AUTH fails after requirepass is set, so pass a token. Ask me@example.org.",
        "server_config": {"rename-command": "AUTH login-2", "user": "app on -auth ~v1:*"},
        "timeline": [{"when": {"logs": "Unable to AUTH to PRIMARY: -WRONGPASS"}}],
    });
    assert_eq!(masked(document.clone()), document);
}

#[test]
fn a_description_loses_its_secrets_and_changes_no_other_field() {
    let document = masked(json!({
        "description": "At redis://:replica-01@db, AUTH madeup-77 fails. Use Zq7x-stated.",
        "nodes": [{"name": "replica-01"}],
        "server_config": {"requirepass": "Zq7x-stated"},
    }));

    assert_eq!(
        document["description"],
        "At redis://:***@db, AUTH *** fails. Use ***."
    );
    assert_eq!(document["nodes"][0]["name"], "replica-01");
}

#[test]
fn an_error_quotes_no_password_of_another_field() {
    let text =
        "{name: a, nodes: [{name: a, replica_of: Zq7x}], server_config: {requirepass: Zq7x}}";
    let error = parse(text, "a.yaml").unwrap_err().to_string();

    assert!(
        error.contains("replica_of") && !error.contains("Zq7x"),
        "{error}"
    );
}

#[test]
fn a_written_placeholder_is_not_given_to_another_password() {
    let mut document = sending(json!(["AUTH password-1", "AUTH hunter"]));
    document["server_config"] = json!({"requirepass": "hunter"});

    let expected = json!(["AUTH password-1", "AUTH password-2"]);
    assert_eq!(sent(&masked(document)), &expected);
}

#[test]
fn a_mistyped_setting_loses_its_password() {
    let settings = json!({"requirepas": "hunter", "masteruser": "replica"});

    let expected = json!({"requirepas": "password-1", "masteruser": "replica"});
    assert_eq!(
        masked(json!({"server_config": settings}))["server_config"],
        expected
    );
}

#[test]
fn an_error_lacks_the_part_of_a_password_after_a_comma() {
    let text = "name: s\nnodes: [{name: a}]\nconfig: {requirepass: ab,Zq9aaaa1}\n";

    let error = parse(text, "s.yaml").unwrap_err().to_string();
    assert!(
        error.contains("config") && !error.contains("Zq9"),
        "{error}"
    );
}

#[test]
fn counts_versions_and_contractions_stay_in_a_description() {
    let text = "AUTH (since 6.0) is sent. After AUTH 3 clients retry, if requirepass isn't set.";

    assert_eq!(masked(json!({"description": text}))["description"], text);
}
