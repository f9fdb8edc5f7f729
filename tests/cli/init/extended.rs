//! The drills that only `--drill extended` includes, and the names that `test` has for a drill.

use serde_json::{Value, json};

use super::{LIGHT_LOAD, init, lab, table};

fn names(report: &Value) -> Vec<&str> {
    let drills = report["drills"].as_array().unwrap().iter();
    drills.map(|row| row["drill"].as_str().unwrap()).collect()
}

#[test]
#[ignore = "large: runs every drill twice"]
fn all_drills_keep_their_set_and_name_the_rest() {
    let lab = lab();
    let line = format!("sentinel-fast.conf {LIGHT_LOAD} --seeds 1 --no-advice --drill");
    let (_, all) = table(&lab, &format!("{line} all"));
    let (_, extended) = table(&lab, &format!("{line} extended"));

    let mut added = names(&extended);
    added.retain(|name| !names(&all).contains(name));
    assert_eq!(added, ["client-partition", "failback", "lost-majority"]);
    assert_eq!(
        all["left_out"],
        json!([
            "lagging-replica",
            "client-partition",
            "failback",
            "lost-majority"
        ])
    );
    assert_eq!(extended["left_out"], json!(["lagging-replica"]));
}

#[test]
fn a_drill_has_the_name_of_its_failover_too() {
    let lab = lab();
    let timeline = |drill: &str| {
        init(&lab, &format!("sentinel-fast.conf --drill {drill}"))["scenario"]["timeline"].take()
    };

    assert_eq!(timeline("crash"), timeline("primary-crash"));
    assert_eq!(timeline("silent-host"), timeline("host-loss"));
    assert_eq!(timeline("split-brain"), timeline("partition"));
    assert_ne!(timeline("crash"), timeline("silent-host"));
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
