//! Checkpoints of sweeps and comparisons in format versions 1 and 4, and those of early audits.

use serde_json::{Map, Value, json};

use super::audit;
use crate::checksum;

/// The origin and the content of a checkpoint, in today's format.
#[derive(Debug)]
pub struct MigratedCheckpoint {
    pub origin: Value,
    pub content: Value,
}

/// The reason that a checkpoint cannot be trusted.
#[derive(Debug, thiserror::Error)]
pub enum DamagedCheckpoint {
    #[error("it is damaged or was edited: the checksum does not match; delete it to start over")]
    Checksum,
    #[error("it is damaged: {0}")]
    Syntax(#[from] serde_json::Error),
}

/// Verifies and migrates the checkpoint `text`, whose header has this `schema` and `model` version.
/// Returns `None` if no migration applies to it.
///
/// # Errors
/// If it needs a migration, but is damaged.
pub fn migrate(
    schema: &str,
    model: Option<&str>,
    text: &str,
) -> Result<Option<MigratedCheckpoint>, DamagedCheckpoint> {
    let migrated = match (schema, model) {
        ("rebound.sweep-state/1", _) => from_version_1(text, migrate_sweep)?,
        ("rebound.compare-state/1", _) => from_version_1(text, migrate_comparison)?,
        ("rebound.sweep-state/4" | "rebound.compare-state/4", _) => MigratedCheckpoint {
            origin: origin_of_release("5b112ed"),
            content: verified_content(text, None)?,
        },
        ("rebound.audit-state/1", Some(audit::MODEL_WITH_HEADINGS)) => {
            let origin = json!({"model": model});
            let mut content = verified_content(text, Some(&origin))?;
            audit::replace_headings(&mut content);
            MigratedCheckpoint { origin, content }
        }
        _ => return Ok(None),
    };
    Ok(Some(migrated))
}

/// Returns the origin of a release that recorded none. Two releases with different traces both had
/// model version 1, so it names the commit.
fn origin_of_release(commit: &str) -> Value {
    json!({"model": "1", "release": commit})
}

/// Returns the content of a checkpoint whose checksum also covers `origin`, if there is one.
fn verified_content(text: &str, origin: Option<&Value>) -> Result<Value, DamagedCheckpoint> {
    let mut file: Map<String, Value> = serde_json::from_str(text)?;
    let stored = file.get("checksum").and_then(Value::as_str);
    if stored.is_none() || checksum::of_text(origin, text).as_deref() != stored {
        return Err(DamagedCheckpoint::Checksum);
    }
    Ok(file.remove("content").unwrap_or_default())
}

/// Version 1 has no envelope and no checksum.
fn from_version_1(
    text: &str,
    migrate_job: fn(&mut Map<String, Value>),
) -> Result<MigratedCheckpoint, DamagedCheckpoint> {
    let mut fields: Map<String, Value> = serde_json::from_str(text)?;
    for obsolete in ["schema", "model", "wall_ns", "witness"] {
        fields.remove(obsolete);
    }
    migrate_job(&mut fields);

    Ok(MigratedCheckpoint {
        origin: origin_of_release("d236899"),
        content: Value::Object(fields),
    })
}

fn migrate_sweep(fields: &mut Map<String, Value>) {
    let tally = fields.get_mut("tally");
    let detail = tally.and_then(|tally| tally.get_mut("detail")?.as_object_mut());
    let outages = detail.map(|detail| {
        detail.insert("apart".to_owned(), json!({}));
        ["read_outages", "write_outages"].map(|field| detail.remove(field))
    });
    fields.extend([
        ("scenario_path".to_owned(), json!("")),
        ("verify".to_owned(), json!(false)),
        ("detail".to_owned(), json!(outages.is_some())),
        ("outages".to_owned(), json!(outages)),
    ]);
}

fn migrate_comparison(fields: &mut Map<String, Value>) {
    let scenarios = fields.get_mut("scenarios").and_then(Value::as_array_mut);
    let scenarios = scenarios.into_iter().flatten();
    for scenario in scenarios.filter_map(Value::as_object_mut) {
        scenario.insert("scenario_path".to_owned(), Value::from(""));
    }
}
