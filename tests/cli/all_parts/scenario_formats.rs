//! Each command states the format of a scenario that it saves, and names former defaults.

use crate::support::scenario_formats::{BOUNCING, lab, text, words};

const NOTICE: &str = r#"clients[0].library "valkey-go-redirect""#;

#[test]
fn every_report_names_the_former_defaults() {
    let expectation = "expect: [{verdict: flagged}]\n";
    let lab = lab(&format!("format: 1\n{BOUNCING}{expectation}"));

    for (line, pointer) in [
        ("run s.yaml --no-advice", "/former_defaults"),
        ("sweep s.yaml --seeds 2 --no-advice", "/former_defaults"),
        ("sweep s.yaml --seeds 1 --swarm", "/sweep/former_defaults"),
        (
            "check s.yaml --seeds-per-scenario 2",
            "/former_defaults/0/values",
        ),
        (
            "compare s.yaml --seeds 2 --versions 8.0.0-rc1,9.1",
            "/scenarios/0/former_defaults",
        ),
        ("replay s.yaml --state", "/former_defaults"),
        ("cause s.yaml", "/former_defaults"),
        ("shrink s.yaml", "/former_defaults"),
        ("bisect s.yaml --seed 1", "/former_defaults"),
        ("explore s.yaml --states 100", "/former_defaults"),
        ("mutate s.yaml --seeds 1", "/scenarios/0/former_defaults"),
    ] {
        assert!(text(&lab, line).contains(NOTICE), "{line}");

        let (_, report) = lab.json(&words(line));
        let taken = report.pointer(pointer).expect(line);
        assert_eq!(taken["clients[0].library"], "valkey-go-redirect", "{line}");
        assert_eq!(taken["version"], "8.0.0-rc1", "{line}");
    }

    assert!(text(&lab, "replay s.yaml").contains(NOTICE));
    assert!(text(&lab, "replay s.yaml --format json").contains("clients[0].library"));
    let drawn = lab.run(&words("replay s.yaml --format mermaid"));
    assert!(drawn.stderr.contains(NOTICE), "{}", drawn.stderr);
}

#[test]
fn every_saved_scenario_states_its_format() {
    let lab = lab(&format!("format: 1\n{BOUNCING}"));
    for command in ["shrink s.yaml", "init", "scenarios handover-slow"] {
        let name = words(command)[0];
        text(&lab, &format!("{command} -o {name}.yaml"));
        assert!(lab.read(&format!("{name}.yaml")).contains("\nformat: 2\n"));

        text(&lab, &format!("{command} -o {name}.json"));
        assert!(lab.read(&format!("{name}.json")).contains("\"format\": 2,"));
    }

    // The copy spells out the former defaults, and so needs them no longer.
    let (_, report) = lab.json(&words("run shrink.yaml --no-advice"));
    assert!(report["findings_total"]["bounce"].is_number());
    assert!(report["former_defaults"].is_null());

    lab.write("valkey.conf", "appendonly no\n");
    let drill = "drill valkey.conf --drill quick-restart --clients 1 --seeds 1 --no-variations";
    text(&lab, &format!("{drill} --no-advice"));
    text(&lab, "sweep s.yaml --seeds 1 --swarm --keep found");
    for folder in ["rebound-drill", "found/bounce-hand-over-aba"] {
        let files = lab.path(folder).read_dir().expect("a folder");
        let paths = files.map(|entry| entry.expect("an entry").path());
        let scenarios: Vec<_> = paths
            .filter_map(|path| rebound_sim::scenario::load(&path).ok())
            .collect();
        assert!(!scenarios.is_empty(), "{folder}");
        for plan in scenarios {
            assert_eq!(plan.document.format, Some(2), "{}", plan.path);
        }
    }
}
