//! A row of `drill` has the harm that `run` gives for its saved scenario and seed.

use serde_json::Value;

use super::{lab, table};
use crate::support::program::Lab;

fn lab_with_monitor() -> Lab {
    let lab = lab();
    lab.write("monitor", "sentinel monitor prod 10.0.0.1 6379 2\n");
    lab
}

/// Asserts that law for each row that has run, and returns their worst harms.
fn worst_harms(lab: &Lab, arguments: &str) -> Vec<Value> {
    let (_, report) = table(lab, &format!("{arguments} --no-advice"));
    let rows = report["drills"].as_array().unwrap().iter();

    let mut worst = Vec::new();
    for row in rows.filter(|row| row["figures"].is_object()) {
        let saved = &row["evidence"][0];
        lab.write("saved.json", &saved["scenario"].to_string());
        let seed = saved["seed"].as_str().unwrap();
        let (_, mut run) = lab.json(&["run", "saved.json", "--seed", seed, "--no-advice"]);

        // Only the lost writes of the probes are left out.
        let lost = &row["harm"]["lost_writes"];
        assert!(lost.as_u64() <= run["harm"]["lost_writes"].as_u64());
        run["harm"]["lost_writes"] = lost.clone();
        assert_eq!(row["harm"], run["harm"], "{}", row["drill"]);
        worst.push(row["harm"]["worst"].clone());
    }
    worst
}

#[test]
fn a_row_has_the_harm_of_its_saved_run() {
    let drills = "--drill crash,silent-host,quick-restart --seeds 2";
    let arguments = format!("monitor --client lettuce --clients 1 {drills}");
    let worst = worst_harms(&lab_with_monitor(), &arguments);

    assert!(worst.iter().all(Value::is_string), "{worst:?}");
    assert_eq!(worst[2], "lost-data");
}

#[test]
#[ignore = "large: runs every drill of a cluster and of a Sentinel deployment"]
fn every_drill_has_the_harm_of_its_saved_run() {
    for inputs in ["nodes --client go-redis", "monitor --client redis-py"] {
        let worst = worst_harms(
            &lab_with_monitor(),
            &format!("{inputs} --clients 2 --seeds 1"),
        );
        for harm in ["lost-data", "failed-commands"] {
            assert!(worst.contains(&harm.into()), "{worst:?}");
        }
    }
}

#[test]
fn an_unknown_count_is_null() {
    let arguments = "wrong-service-name.yaml --drill crash --clients 1 --seeds 1 --no-advice";
    let (_, report) = table(&lab(), arguments);
    let row = &report["drills"][0];

    for record in [&row["harm"], &row["figures"]["measured"]] {
        assert_eq!(record.get("lost_writes"), Some(&Value::Null), "{row}");
    }
}
