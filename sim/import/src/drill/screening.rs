//! A cheap form of a drill, with which many variations can be screened.

use rebound_sim::scenario::parse;
use rebound_trial::measure::{Trial, why_real_servers};
use rebound_trial::observation::PROBE_THINK;
use serde_json::{Value, json};

fn items(list: Option<&mut Value>) -> impl Iterator<Item = &mut Value> {
    list.and_then(Value::as_array_mut).into_iter().flatten()
}

/// Lets a node or a Sentinel without a volume lose only its data, and drops its accounts, so that the
/// model can simulate it.
fn keep_identity(section: &mut Value) {
    section.as_object_mut().map(|it| it.remove("server_config"));
    if section["config"]["persistence"] == "no-volume" {
        section["config"]["persistence"] = "none".into();
    } else if let Some(volume) = section.get_mut("volume") {
        *volume = true.into();
    }
}

/// Returns the scenario of `drill` with one slow client in each group.
fn lighten(drill: &Trial) -> Value {
    let mut document = Value::clone(&drill.plan.written);
    for group in items(document.get_mut("clients")) {
        group["count"] = 1.into();
        group["workload"]["pace"] = json!({"closed": {"workers": 1, "think": PROBE_THINK}});
    }
    document
}

/// Returns the drill with one slow client in each group, on the same servers.
pub fn with_light_load(drill: &Trial) -> Option<Trial> {
    let plan = parse(&lighten(drill).to_string(), &drill.plan.path).ok()?;
    Some(Trial {
        plan: plan.into(),
        ..*drill
    })
}

/// Returns the drill on the model with one slow client in each group, if that can approximate it.
pub fn approximate(drill: &Trial) -> Option<Trial> {
    let mut document = lighten(drill);
    if why_real_servers(&drill.plan).is_some() {
        for (shared, own) in [("", "/nodes"), ("/sentinel", "/sentinel/instances")] {
            document.pointer_mut(shared).map(keep_identity);
            items(document.pointer_mut(own)).for_each(keep_identity);
        }
    }
    let plan = parse(&document.to_string(), &drill.plan.path).ok()?;
    why_real_servers(&plan).is_none().then(|| Trial {
        behaviour: plan.behaviour,
        plan: plan.into(),
        ..*drill
    })
}
