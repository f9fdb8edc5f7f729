//! The names of drills in JSON. Reports print the catalogue's name of each, as `test` does, but JSON
//! keeps the one with which `drill` released it.

use rebound_trial::catalogue::{FailoverKind, TrialCommand};
use serde::{Deserialize, Deserializer, Serializer};

fn released(name: &str) -> &str {
    let properties = FailoverKind::properties_of(name);
    properties
        .and_then(|row| row.released_drill_name)
        .unwrap_or(name)
}

pub fn write<S: Serializer>(name: &str, serializer: S) -> Result<S::Ok, S::Error> {
    serializer.serialize_str(released(name))
}

pub fn write_all<S: Serializer>(
    names: &[impl AsRef<str>],
    serializer: S,
) -> Result<S::Ok, S::Error> {
    serializer.collect_seq(names.iter().map(|name| released(name.as_ref())))
}

pub fn read<'de, D: Deserializer<'de>>(deserializer: D) -> Result<String, D::Error> {
    let stored = String::deserialize(deserializer)?;
    let mut drills = FailoverKind::all_of(TrialCommand::Drill);
    let drill = drills.find(|drill| drill.drill_name() == stored);
    Ok(drill.map_or(stored, |drill| drill.name().to_owned()))
}
