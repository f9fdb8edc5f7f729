//! A build of the core runs the model, and says how to get what it lacks.

use std::fs;
use std::process::Command;

use serde_json::Value;
use tempfile::TempDir;

use crate::PROGRAM;

/// Returns the exit code of a command line, and all that it has printed.
fn rebound(folder: &TempDir, line: &str) -> (i32, String) {
    let output = Command::new(PROGRAM)
        .current_dir(folder)
        .args(line.split(' '))
        .output()
        .unwrap();
    let text = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
    (output.status.code().unwrap(), text)
}

#[test]
fn a_bounce_is_found_and_kept() {
    let folder = TempDir::new().unwrap();

    let (code, text) = rebound(&folder, "run handover-slow --no-advice");
    assert_eq!(code, 1, "{text}");
    assert!(text.contains("\nbounce from "), "{text}");

    assert_eq!(rebound(&folder, "check handover-slow --keep --seed 1").0, 0);
    let (code, text) = rebound(&folder, "check");
    assert_eq!(code, 0, "{text}");
    assert!(text.contains("1 passed"), "{text}");
}

#[test]
fn a_command_of_a_part_is_listed_and_names_its_feature() {
    let folder = TempDir::new().unwrap();
    let (_, help) = rebound(&folder, "--help");

    for (feature, commands) in [
        ("real", "test audit serve conform"),
        ("deployments", "drill init"),
        ("specialists", "tui explore mutate check-history"),
    ] {
        for command in commands.split(' ') {
            assert!(
                help.contains(&format!("\n  {command} ")),
                "{command}: {help}"
            );

            for arguments in ["", " --help", " a.conf --mode cluster -o out -- ./app -x"] {
                let (code, text) = rebound(&folder, &format!("{command}{arguments}"));
                assert_eq!(code, 2, "{command}{arguments}: {text}");
                let expected = format!("`rebound {command}` needs the feature `{feature}`");
                assert!(
                    text.contains(&expected) && text.contains("cargo install"),
                    "{text}"
                );
            }
        }
    }
}

#[test]
fn an_option_or_a_file_of_a_part_names_its_feature() {
    let folder = TempDir::new().unwrap();
    for (name, schema) in [("audit.json", "audit/1"), ("shard.json", "test-state/1")] {
        let text = format!(r#"{{"schema": "rebound.{schema}"}}"#);
        fs::write(folder.path().join(name), text).unwrap();
    }

    for line in [
        "run handover-slow --server valkey-server",
        "sweep handover-slow -- true",
        "compare --versions 8.0.1,9.1",
        "report audit.json",
        "report shard.json",
        "merge shard.json",
        "schema audit",
    ] {
        let (code, text) = rebound(&folder, line);
        assert_eq!(code, 2, "{line}: {text}");
        assert!(text.contains("needs the feature `real`"), "{line}: {text}");
    }
}

#[test]
fn a_kept_seed_of_real_servers_is_skipped() {
    let folder = TempDir::new().unwrap();
    rebound(&folder, "check handover-slow --keep --seed 1 --seed 2");
    let path = folder.path().join("scenarios/regressions.json");
    let mut file: Value = serde_json::from_slice(&fs::read(&path).unwrap()).unwrap();
    file["regressions"][1]["behaviour"] = "server".into();
    fs::write(&path, file.to_string()).unwrap();

    let (code, text) = rebound(&folder, "check");
    assert_eq!(code, 3, "{text}");
    assert!(
        text.contains("1 passed") && text.contains("skipped"),
        "{text}"
    );
}

#[test]
fn a_configuration_file_is_protected_without_the_importers() {
    let folder = TempDir::new().unwrap();
    let path = folder.path().join("primary");

    for content in [
        "port 6379\n",
        "maxmemory\n0\n",
        "# Replication\nrole:master\n",
    ] {
        fs::write(&path, content).unwrap();
        let (code, text) = rebound(&folder, "versions -o primary");
        assert_eq!(code, 2, "{text}");
        assert_eq!(fs::read_to_string(&path).unwrap(), content);
    }

    for _ in 0..2 {
        let (code, text) = rebound(&folder, "run handover-slow --no-advice -o report");
        assert_eq!(code, 1, "{text}");
    }
}
