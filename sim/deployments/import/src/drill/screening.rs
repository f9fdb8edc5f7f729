//! A cheap form of a drill, with which many variations can be screened.

use rebound_engine::Duration;
use rebound_sim::scenario::draft::ScenarioDraft;
use rebound_trial::measure::{Trial, why_real_servers};
use rebound_trial::observation::PROBE_THINK;
use serde_json::{Value, json};

/// Lets a node or a Sentinel without a volume lose only its data, and drops its accounts, so that the
/// model can simulate it.
fn keep_identity(section: &mut Value) {
    if let Some(fields) = section.as_object_mut() {
        fields.remove("server_config");
    }

    if section["config"]["persistence"] == "no-volume" {
        section["config"]["persistence"] = "none".into();
    } else if let Some(volume) = section.get_mut("volume") {
        *volume = true.into();
    }
}

/// Applies [`keep_identity`] to a section of shared settings, and to each entry of its list `members`.
fn keep_identities(section: &mut Value, members: &str) {
    keep_identity(section);
    if let Some(Value::Array(members)) = section.get_mut(members) {
        for member in members {
            keep_identity(member);
        }
    }
}

/// Returns `drill` with another scenario, if that is valid.
pub(super) fn with_scenario(drill: &Trial, scenario: &ScenarioDraft) -> Option<Trial> {
    let plan = scenario.validate(&drill.plan.path).ok()?;
    Some(Trial {
        plan: plan.into(),
        ..*drill
    })
}

/// Returns the scenario of `drill` with one slow client in each group.
fn lighten(drill: &Trial) -> ScenarioDraft {
    let mut scenario = ScenarioDraft::of(&drill.plan);
    scenario.edit_client_groups(|group| {
        group.set_count(1);
        group.set_think_time(PROBE_THINK);
    });
    scenario
}

/// Returns the drill with one slow client in each group, on the same servers.
pub fn with_light_load(drill: &Trial) -> Option<Trial> {
    with_scenario(drill, &lighten(drill))
}

/// Returns the drill with one client in each group, which tries only twice a second. That resolves an
/// outage of minutes well enough.
pub fn with_sparse_load(drill: &Trial) -> Option<Trial> {
    const PAUSE: Duration = Duration::millis(500);

    let mut scenario = lighten(drill);
    scenario.edit_client_groups(|group| {
        group.set_think_time(PAUSE);

        // A library keeps its own retries.
        let mut policy = group.library().clone();
        if policy["preset"] == super::clients::PROMPT_SENTINEL_PRESET {
            let backoff = json!({"low": PAUSE, "base": PAUSE, "high": PAUSE, "factor": 1});
            policy["on_disconnect"] = json!({"rediscover": {"attempts": 60, "backoff": backoff}});
            group.set_library(policy);
        }
    });

    with_scenario(drill, &scenario)
}

/// Returns the drill on the model with one slow client in each group, if that can approximate it.
pub fn approximate(drill: &Trial) -> Option<Trial> {
    let mut scenario = lighten(drill);
    if why_real_servers(&drill.plan).is_some() {
        let document = scenario.document_mut();
        keep_identities(document, "nodes");
        if let Some(sentinel) = document.get_mut("sentinel") {
            keep_identities(sentinel, "instances");
        }
    }

    let mut trial = with_scenario(drill, &scenario)?;
    trial.version = trial.plan.version;
    why_real_servers(&trial.plan).is_none().then_some(trial)
}
