//! The drills that run by default, and their names.

use serde_json::{Value, json};

use super::{LIGHT_LOAD, lab, refusal, table};

fn names(report: &Value) -> Vec<&str> {
    let drills = report["drills"].as_array().unwrap().iter();
    drills.map(|row| row["drill"].as_str().unwrap()).collect()
}

#[test]
#[ignore = "large: runs every drill"]
fn all_drills_run_by_default_except_the_one_that_no_setting_passes() {
    let line = format!("sentinel-fast.conf {LIGHT_LOAD} --seeds 1 --no-advice");
    let (_, report) = table(&lab(), &line);

    assert!(names(&report).contains(&"lost-majority"));
    assert_eq!(report["left_out"], json!(["lagging-replica"]));
}

#[test]
fn a_drill_has_one_name() {
    let lab = lab();
    let line = format!("sentinel-fast.conf {LIGHT_LOAD} --seeds 1 --no-advice --drill split-brain");
    let (_, report) = table(&lab, &line);

    assert_eq!(names(&report), ["split-brain"]);
    assert_eq!(report["risks"][0]["drills"], json!(["split-brain"]));
    let message = refusal(&lab, "--drill partition");
    assert!(message.contains("split-brain"), "{message}");
    assert!(!message.contains("similar"), "{message}");
}

#[test]
fn a_recipe_is_recommended_for_the_clients_part_of_a_partition() {
    let (_, report) = table(
        &lab(),
        "sentinel-fast.conf --client lettuce --clients 1 --seeds 1 --drill client-partition \
         --max-outage 40s",
    );

    let remedy = &report["advice"][0]["remedy"];
    assert_eq!(
        remedy["set"],
        json!(["app:preset=lettuce-sentinel-recipe"]),
        "{report}"
    );
}
