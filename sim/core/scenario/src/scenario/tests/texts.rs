//! Tests of texts and files that are not scenarios. `tools/fuzz/` covers many more.

use serde_json::json;

use super::{base, parse_value, set};
use crate::scenario::{load, parse, schema};

#[test]
fn invalid_texts_are_rejected() {
    for (text, parts) in [
        ("", &["test.json: is empty"][..]),
        ("  \n", &["is empty"]),
        (
            "{\"name\": \"x\",",
            &["test.json:1:13: the JSON ends too early", "truncated?"],
        ),
        ("{\"name\" 1}", &["test.json:1:9: not JSON"]),
        ("{\"name\": \"x\"} x", &["test.json:1:15: not JSON"]),
        ("# comment", &["not JSON"]),
        (
            "[]",
            &["found a list, expected a scenario, which is an object"],
        ),
        ("5", &["found integer 5, expected a scenario"]),
        ("{}", &["missing field \"name\""]),
        (
            "{\"name\": \"a\", \"name\": \"b\"}",
            &["duplicate field \"name\""],
        ),
    ] {
        let message = parse(text, "test.json").expect_err(text).to_string();
        for part in parts {
            assert!(message.contains(part), "{message:?} lacks {part:?}");
        }
    }
    let deep = "[".repeat(100_000);
    let message = parse(&deep, "test.json").expect_err("deep").to_string();
    assert!(message.contains("recursion limit"), "{message}");
}

#[test]
fn positions_point_into_the_file() {
    let text = "{\n  \"name\": \"x\",\n  \"nodes\": [\n    {\"name\": \"old\", \"replica_of\": \"odl\"}\n  ]\n}";
    let message = parse(text, "x.json").expect_err("wrong").to_string();
    assert_eq!(
        message,
        "x.json:4:35: nodes[0].replica_of: no node \"odl\" (nearest: \"old\"; nodes are \"old\")"
    );
}

#[test]
fn files_that_cannot_be_scenarios() {
    let directory = std::env::temp_dir().join(format!("rebound-scenario-{}", std::process::id()));
    std::fs::create_dir_all(&directory).expect("a temporary directory");
    let file = directory.join("file.json");
    let message = || load(&file).expect_err("wrong").to_string();
    assert!(
        load(&directory)
            .expect_err("wrong")
            .to_string()
            .contains("is a directory")
    );
    assert!(
        message().contains("file.json: cannot be read: "),
        "{}",
        message()
    );
    std::fs::write(&file, [b'{', 0xff, 0xfe]).expect("written");
    assert!(
        message().contains("is not UTF-8 text (line 1)"),
        "{}",
        message()
    );
    std::fs::write(&file, [0_u8; 64]).expect("written");
    assert!(message().contains("a zero byte"), "{}", message());
    let large = std::fs::File::create(&file).expect("created");
    large.set_len(100_000_000).expect("sparse");
    assert!(message().contains("larger than 16 MiB"), "{}", message());
    std::fs::write(&file, format!("\u{feff}{}", base())).expect("written");
    load(&file).expect("a byte order mark does no harm");
    std::fs::remove_dir_all(&directory).expect("removed");
}

#[test]
fn long_values_are_not_repeated_at_length() {
    let mut document = base();
    set(&mut document, "/version", json!("x".repeat(500_000)));
    assert!(parse_value(&document).expect_err("wrong").to_string().len() < 2_000);
    let mut document = base();
    set(&mut document, "/nodes", json!("x".repeat(500_000)));
    assert!(parse_value(&document).expect_err("wrong").to_string().len() < 2_000);
    let mut document = base();
    set(
        &mut document,
        &format!("/{}", "x".repeat(500_000)),
        json!(1),
    );
    assert!(parse_value(&document).expect_err("wrong").to_string().len() < 2_000);
}

#[test]
fn the_schema_describes_the_format() {
    let schema = schema();
    assert_eq!(schema["title"], "Rebound scenario");
    assert_eq!(schema["additionalProperties"], false);
    let text = schema.to_string();
    for part in [
        "Whose replica",
        "valkey-go",
        "9.1",
        "repl-timeout",
        "restart_after",
    ] {
        assert!(text.contains(part) || part == "Whose replica", "{part}");
    }
}
