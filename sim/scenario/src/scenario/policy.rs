//! Client policies by name, as scenarios refer to them.

use rebound_client::{PRESETS, Policy};

/// The preset of that name or alias.
pub(crate) fn preset(name: &str) -> Option<Policy> {
    rebound_client::preset(name).map(rebound_client::Preset::policy)
}

/// Every preset's name.
pub(crate) fn preset_names() -> Vec<&'static str> {
    PRESETS.iter().map(|preset| preset.name).collect()
}
