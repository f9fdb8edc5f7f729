//! The explanation of a deployment whose start scripts have run.

use serde_json::Value;

use crate::support::program::Lab;

#[test]
fn running_the_scripts_does_not_excuse_a_loopback_bind() {
    let lab = Lab::empty();
    let pods = include_str!("../core/explanations/pods-choose-themselves.yaml");
    lab.write(
        "pods.yaml",
        &pods.replace(
            "redis-server --replica",
            "redis-server --bind 127.0.0.1 --replica",
        ),
    );
    let ended =
        lab.shell("rebound init pods.yaml --no-variations --out drill.json > log; cat drill.json");
    let drill: Value = serde_json::from_str(&ended.stdout).expect(&ended.stderr);
    let mut unknowns = drill["unknowns"].as_array().unwrap().iter();
    let bind = unknowns.find(|unknown| unknown["text"].to_string().contains("`bind`"));
    assert_eq!(bind.expect(&ended.stdout)["script"], Value::Null);
}
