//! Tests that a draft gives the same plan as the text of its document.

use rebound_stored::migrations::scenario::hashed_text;

use super::*;
use crate::scenario::parse;

const PATH: &str = "draft.json";

fn pair() -> ScenarioDraft {
    let mut draft = ScenarioDraft::new("pair");
    draft.add_node("old", None);
    draft.add_node("new", Some("old"));
    draft.set_client_groups(vec![ClientGroupDraft::new("app")]);
    draft
}

/// Returns the plan of a valid draft, after comparing it with the plan of the draft's text.
fn validate_like_text(draft: &ScenarioDraft) -> Plan {
    let plan = draft.validate(PATH).expect("a valid draft");
    let hashed = parse(&hashed_text(&draft.document), PATH).expect("a valid text");
    assert_eq!(plan.hash, hashed.hash);

    // The hashed text has the former names of fields, which would select the former defaults.
    let mut parsed = parse(&draft.document.to_string(), PATH).expect("a valid text");
    parsed.hash = plan.hash;
    parsed.file_hash = plan.file_hash;
    assert_eq!(format!("{plan:?}"), format!("{parsed:?}"));
    plan
}

#[test]
fn a_draft_writes_only_the_fields_that_were_set() {
    let plan = validate_like_text(&pair());

    let expected = json!({
        "name": "pair",
        "nodes": [{"name": "old"}, {"name": "new", "replica_of": "old"}],
        "clients": [{"name": "app"}],
    });
    assert_eq!(*plan.written, expected);
}

#[test]
fn the_changes_of_a_draft_reach_its_plan() {
    let mut draft = pair();
    draft.set_endpoint("db", &NameList::One("old".to_owned()));
    draft.set_name_on_localhost(0);
    draft.set_dns_records(&[DnsRecordDraft {
        name: "db".to_owned(),
        ttl: Some(Duration::secs(7)),
        ..DnsRecordDraft::default()
    }]);
    draft.set_phase(RunPhase::FaultsUntil, Duration::millis(1500));
    draft.set_decimal_phase(RunPhase::LoadUntil, Duration::millis(2500));
    draft.set_max_reconnects(9);
    draft.edit_client_groups(|group| {
        group.set_count(3);
        group.set_only_command("set");
        group.set_think_time(Duration::millis(50));
    });

    let plan = validate_like_text(&draft);

    let phases = json!({"faults_until": "1500ms", "load_until": "2.5s"});
    assert_eq!(plan.written["phases"], phases);
    assert_eq!(plan.clients(), 3);
    assert_eq!(plan.dns_name_at(plan.groups[0].start[0]), Some(0));
    assert_eq!(plan.localhost_name, Some(0));
    assert_eq!(plan.real.max_reconnects, Some(9));

    let record = plan.dns.record_at(plan.groups[0].start[0]);
    let ttl = plan.dns.records[record.expect("a record")].ttl;
    assert_eq!(ttl, Duration::secs(7));
}

#[test]
fn a_change_keeps_the_spelling_of_other_fields() {
    let text = r#"{"name": "one", "nodes": [{"name": "a", "alone": false}],
        "phases": {"faults_until": "2000ms"},
        "checks": {"connection-storm": {"max_opened": 5}}}"#;
    let original = parse(text, PATH).expect("a valid text");

    let mut draft = ScenarioDraft::of(&original);
    draft.set_phase(RunPhase::LoadUntil, Duration::secs(60));
    draft.set_default_storm_limit(1000);
    draft.edit_client_groups(|group| group.set_count(2));

    let mut expected = Value::clone(&original.written);
    expected["phases"] = json!({"faults_until": "2000ms", "load_until": "60s"});
    assert_eq!(*validate_like_text(&draft).written, expected);
}

#[test]
fn a_draft_is_normalized_like_a_file() {
    let mut draft = pair();
    draft.document_mut()["version"] = json!(9.1);

    let plan = validate_like_text(&draft);

    assert_eq!(plan.written["version"], "9.1");
}

#[test]
fn the_hash_of_a_draft_does_not_depend_on_a_password() {
    let hash_with = |password: &str| {
        let mut draft = pair();
        draft.document_mut()["server_config"] =
            json!({"requirepass": password, "masterauth": password});
        validate_like_text(&draft).hash
    };

    assert_eq!(hash_with("first"), hash_with("second"));
}

#[test]
fn an_invalid_draft_has_the_error_of_its_text() {
    let mut unknown_primary = pair();
    unknown_primary.add_node("third", Some("absent"));

    // Only normalization notices that two spellings name the same field.
    let mut duplicate_field = pair();
    duplicate_field.set_version("9.1");
    duplicate_field.document_mut()["behaviour"] = "9.1".into();

    for draft in [unknown_primary, duplicate_field] {
        let error = draft.validate(PATH).expect_err("an invalid draft");
        let expected = parse(&draft.document.to_string(), PATH).expect_err("an invalid text");
        assert_eq!(error.to_string(), expected.to_string());
    }
}
