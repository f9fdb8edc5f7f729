//! The fields that a saved scenario spells out, so that it keeps its meaning if their defaults change.
//!
//! These are `version`, `save`, `sentinel.version`, each `library`, and `phases`. Format 1 has
//! other defaults for them, which [`state_former`] writes into a scenario.

use rebound_engine::{Duration, RunLimits, Time};
use rebound_server::valkey::{Base, Behaviour};
use rebound_stored::migrations::library_names::{former_meaning, rename_libraries, successor};
use rebound_stored::migrations::scenario_format::{self, ScenarioFormat};
use serde_json::{Value, json};

use super::error::FieldError;
use super::load::{validate, validate_document};
use super::overrides::ScenarioOverride;
use super::patches;
use super::plan::Plan;
use super::resolve::{STANDALONE_PRESET, default_preset, limits_around_steps};

/// The save points of a server whose configuration has none (`initServerConfig`, 9.1.2,
/// server.c:2342).
pub const DEFAULT_SAVE_POINTS: &str = "3600 1 300 100 60 10000";

/// The earliest of the [`DEFAULT_SAVE_POINTS`].
const FIRST_SAVE: Duration = Duration::secs(60);

/// A save point that no run reaches. With it, a server saves only at `SHUTDOWN`.
const UNREACHED_SAVE_POINT: &str = "65535 65535";

/// The override that applies [`state_former`].
pub(super) const FORMER_DEFAULTS: (&str, &str) = ("defaults", "former");

/// Spells out the defaults of a scenario that is about to be saved. An invalid one stays as it is.
pub fn spell_out(document: &mut Value) {
    if let Ok(plan) = validate_document(document, "") {
        *document = plan.spelled_out(plan.version);
    }
}

/// Marks a normalized scenario that is about to be saved as one in today's format.
pub fn state_format(document: &mut Value) {
    rename_libraries(document, successor);
    document[scenario_format::FIELD] = ScenarioFormat::Current.number().into();
}

impl Plan {
    /// Returns the scenario with the defaults that it has in a run under `version`.
    pub fn spelled_out(&self, version: &Behaviour) -> Value {
        let mut document = Value::clone(&self.written);
        state_format(&mut document);

        state(&mut document["version"], self.version.name);
        state_save(self, &mut document, DEFAULT_SAVE_POINTS);
        for (index, group) in self.document.clients.iter().enumerate() {
            let preset = default_preset(&self.document, &group.name);
            state(&mut document["clients"][index]["library"], preset);
        }
        if self.document.phases.load_until.is_none() {
            state_phases(&mut document, self.limits);
        }

        if patches::is_recording(&document) {
            patches::pin_all(&mut document, self.floating_patches());
        }

        // A scenario may not name a release that lacks one of its commands.
        let oldest = self.oldest_version(version).plain_release();
        if self.sentinel_release(version) == Some(oldest.sentinel) {
            let mut complete = document.clone();
            state(&mut complete["sentinel"]["version"], oldest.name);
            if validate_document(&complete, "").is_ok() {
                return complete;
            }
        }
        document
    }

    /// Returns the plan with the defaults of `905181a`, if they can give another run.
    pub fn under_former_defaults(&self) -> Option<Plan> {
        let former = self.with_overrides(&[ScenarioOverride::former_defaults()]);
        let former = former.ok()?;

        let mut groups = self.groups.iter().zip(&former.groups);
        let mut nodes = self.nodes.iter().zip(&former.nodes);
        let can_save = self.limits.load_until > Time::ZERO + FIRST_SAVE;
        let differs = self.limits.load_until != former.limits.load_until
            || self.sentinel_release(self.version) != former.sentinel_release(former.version)
            || groups.any(|(now, then)| now.policy != then.policy)
            || (can_save && nodes.any(|(now, then)| now.config.save != then.config.save));
        differs.then_some(former)
    }
}

/// Returns a normalized scenario with the meaning that it has in format 1.
pub(super) fn state_former(document: &Value) -> Result<Value, FieldError> {
    let mut document = document.clone();
    rename_libraries(&mut document, former_meaning);
    if document.is_object() {
        state(&mut document["version"], Base::V8_0_0Rc1.name());
    }
    if document["sentinel"].is_object() {
        let groups = document.get_mut("clients").and_then(Value::as_array_mut);
        for group in groups
            .into_iter()
            .flatten()
            .filter(|group| group.is_object())
        {
            state(&mut group["library"], STANDALONE_PRESET);
        }
    }

    let plan = &validate(&document, "", 0)?;
    state_save(plan, &mut document, UNREACHED_SAVE_POINT);
    if let Some(limits) = limits_around_steps(plan) {
        state_phases(&mut document, limits);
    }

    // The Sentinels were of 9.0, or of 9.1 with servers from that release on.
    let (former, is_implied) = match (plan.version.base, plan.oldest_version(plan.version).base) {
        (Base::V9_1 | Base::V9_2, oldest) => ("9.1", oldest >= Base::V9_1),
        (_, oldest) => ("9.0", oldest == Base::V9_0),
    };
    if plan.sentinel.is_some() && !is_implied {
        state(&mut document["sentinel"]["version"], former);
    }
    Ok(document)
}

/// Sets a field, unless it has a value.
fn state(field: &mut Value, default: impl Into<Value>) {
    if field.is_null() {
        *field = default.into();
    }
}

/// Gives `points` to the nodes that have the default save points.
fn state_save(plan: &Plan, document: &mut Value, points: &str) {
    let states_save = |section: &Value| !section["config"]["save"].is_null();
    if states_save(document) {
        return;
    }

    let has_default = |index: &usize| {
        plan.nodes[*index].config.save.is_some() && !states_save(&document["nodes"][*index])
    };
    let nodes: Vec<usize> = (0..plan.nodes.len()).filter(has_default).collect();
    if nodes.len() == plan.nodes.len() {
        document["config"]["save"] = points.into();
        return;
    }
    for index in nodes {
        document["nodes"][index]["config"]["save"] = points.into();
    }
}

fn state_phases(document: &mut Value, limits: RunLimits) {
    let phases = &mut document["phases"];
    for (field, length) in [
        ("faults_until", limits.heal_at.since(Time::ZERO)),
        ("load_until", limits.load_until.since(Time::ZERO)),
        ("settle_within", limits.deadline.since(limits.load_until)),
    ] {
        state(&mut phases[field], json!(length));
    }
}
