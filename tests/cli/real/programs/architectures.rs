//! Seeds of the other architecture. `.ci/distribution arm` tests the same with files from a real Arm binary.

use rebound_sim::valkey::Architecture;
use serde_json::{Value, json};

use super::{ONE_READ, assert_in_order, lab_with, output, report};
use crate::sampling::each_in_ci;
use crate::support::program::Lab;

const JOB: &str = "-- bash job.sh";

fn other() -> Architecture {
    if Architecture::CURRENT == Architecture::X86_64 {
        Architecture::Aarch64
    } else {
        Architecture::X86_64
    }
}

fn notice() -> String {
    format!("the seed comes from {}", other())
}

fn write_job(lab: &Lab, exit_code: i32) {
    lab.write("job.sh", &format!("{ONE_READ}; exit {exit_code}"));
}

/// Returns a folder with one regression entry, as the other architecture would have written it.
fn lab_with_foreign_seed(exit_code: i32) -> Lab {
    let lab = lab_with(json!([]));
    write_job(&lab, exit_code);
    output(
        &lab,
        &format!("check s.json --scenarios . --keep --seed 1 {JOB}"),
        0,
    );
    output(&lab, &format!("check s.json --scenarios . {JOB}"), 0);

    let mut file: Value = serde_json::from_str(&lab.read("regressions.json")).unwrap();
    file["regressions"][0]["architecture"] = json!(other());
    lab.write("regressions.json", &file.to_string());
    lab
}

#[test]
fn a_foreign_seed_is_judged_only_by_the_findings_that_it_has() {
    // The program's exit code when it was kept and now, and those of `check` and `check --retest`.
    for (kept, now, checked, retested) in
        each_in_ci(3, [(0, 0, 3, 3), (0, 1, 1, 1), (1, 0, 3, 3), (1, 1, 0, 1)])
    {
        let lab = lab_with_foreign_seed(kept);
        write_job(&lab, now);

        for (option, code) in [("", checked), ("--retest", retested)] {
            let arguments =
                format!("check s.json --scenarios . --seeds-per-scenario 2 {option} {JOB}");
            let text = output(&lab, &arguments, code);
            assert!(code == 0 || text.contains(&notice()), "{text}");
            assert!(!text.contains("is gone"), "{text}");
        }

        let before = lab.read("regressions.json");
        lab.shell(&format!(
            "rebound check s.json --scenarios . --keep --seed 1 {JOB}"
        ));
        assert_eq!(lab.read("regressions.json"), before);
    }
}

#[test]
fn a_foreign_hash_is_not_reported_as_a_changed_input() {
    let lab = lab_with(json!([]));
    write_job(&lab, 0);

    for (option, change) in [
        ("--program-hash", "the same program"),
        ("--trace-hash", "files may differ"),
    ] {
        for origin in [Architecture::CURRENT, other()] {
            let hash = origin.tag("00000000");
            let text = output(&lab, &format!("replay s.json {option} {hash} {JOB}"), 0);
            let is_foreign = origin == other();
            assert_eq!(text.contains(&notice()), is_foreign, "{text}");
            assert_eq!(text.contains(change), !is_foreign, "{text}");
        }
    }
}

#[test]
fn the_model_alone_has_no_architecture() {
    let lab = lab_with(json!([]));
    output(&lab, "check s.json --scenarios . --keep --seed 1", 0);
    assert!(!lab.read("regressions.json").contains("architecture"));
    assert!(!report(&lab, "run s.json").to_string().contains("aarch64"));

    let hash = other().tag("00000000");
    let text = output(&lab, &format!("run s.json --trace-hash {hash}"), 0);
    assert!(!text.contains(&notice()), "{text}");
}

#[test]
fn a_recording_of_foreign_servers_names_their_architecture() {
    let lab = lab_with(json!([]));
    let rename_servers = |name: &str, text: &str| {
        let mut file: Value = serde_json::from_str(text).unwrap();
        file["behaviour"] = json!(format!("valkey-9.1.0@{}", other().tag("00000000")));

        // A session is recognized by its first field.
        let schema = file.as_object_mut().unwrap().remove("schema").unwrap();
        let start = format!(r#"{{"schema":{schema},"#);
        lab.write(name, &file.to_string().replacen('{', &start, 1));
    };

    output(&lab, "run s.json --record choices.json", 0);
    rename_servers("choices.json", &lab.read("choices.json"));
    let text = output(&lab, "run s.json --schedule choices.json", 0);
    assert_in_order(&text, &[&notice()]);

    let session = &crate::archives::read("c058098", "session.json");
    rename_servers("session.json", session);
    let text = output(&lab, "replay session.json", 2);
    assert_in_order(&text, &[&notice()]);
}
