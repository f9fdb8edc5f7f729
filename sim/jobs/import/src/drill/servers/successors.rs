//! Compares the servers of a shard with their primary, by the settings that a successor needs.
//!
//! A run shows only the settings that the model has, and only in the drills that the user selects.
//! This comparison also covers the others, such as `maxmemory`.

use itertools::Itertools;
use rebound_trial::fitness::{
    PromotionMode, SuccessorSetting, SuccessorValues, UnfitValue, promotion_bar,
};
use serde_json::Value;

use super::DrillServers;
use super::hidden_access::entries;
use crate::concern::ImportWarning;
use crate::defect::DefectKind;
use crate::deployment::settings::ImportedSettings;
use crate::deployment::topology::ImportedNode;
use crate::directive::ConfigDirective;
use crate::options::{DeploymentMode, ImportOptions};

/// Different values of these can all be right, so `warnings::access` tries each login instead.
const LOGIN_SETTINGS: [&str; 3] = ["requirepass", "masterauth", "masteruser"];

/// Returns the value of a setting as a configuration file spells it.
pub(super) fn setting_text(value: &Value) -> String {
    match value {
        Value::Bool(true) => "yes".to_owned(),
        Value::Bool(false) => "no".to_owned(),
        Value::String(text) => text.to_ascii_lowercase(),
        Value::Null | Value::Number(_) | Value::Array(_) | Value::Object(_) => value.to_string(),
    }
}

/// Returns a setting's line in backquotes.
pub(super) fn quote_setting(name: &str, value: &str) -> String {
    if value.is_empty() {
        format!("`{name} \"\"`")
    } else {
        format!("`{name} {value}`")
    }
}

impl SuccessorValues for ImportedSettings {
    fn value(&self, name: &str) -> Option<String> {
        match self.config.get(name).or(self.server_config.get(name)) {
            Some(value) => Some(setting_text(value)),
            // A scenario has no place for some settings, such as `databases`.
            None => self.network.get(name).map(ConfigDirective::value),
        }
    }
}

impl DrillServers {
    /// Returns whether `node` may become a primary. An operator respects a priority of 0 too.
    pub(super) fn is_promotable(&self, node: &ImportedNode) -> bool {
        let mode = match self.mode {
            DeploymentMode::Standalone | DeploymentMode::Sentinel => PromotionMode::Sentinel,
            DeploymentMode::Cluster => PromotionMode::Cluster,
        };
        promotion_bar(&node.settings, mode).is_none()
    }

    /// Returns a defect for each setting that makes some server unfit to take over. The nodes must
    /// not have been rearranged yet.
    pub(crate) fn check_successors(&self, options: &ImportOptions) -> Vec<ImportWarning> {
        let mode = match self.mode {
            DeploymentMode::Standalone => PromotionMode::Manual,
            DeploymentMode::Sentinel => PromotionMode::Sentinel,
            DeploymentMode::Cluster => PromotionMode::Cluster,
        };

        let mut warnings = Vec::new();
        for setting in SuccessorSetting::of(mode) {
            if LOGIN_SETTINGS.contains(&setting.name) || options.overrides_key(setting.name) {
                continue;
            }

            let mut shards = self.nodes.chunk_by(|_, next| next.replica_of.is_some());
            warnings.extend(shards.find_map(|shard| self.find_unfit(setting, shard)));
        }
        warnings
    }

    /// Reports the servers of `shard` that `setting` makes unfit. The first one is the primary.
    fn find_unfit(
        &self,
        setting: &'static SuccessorSetting,
        shard: &[ImportedNode],
    ) -> Option<ImportWarning> {
        let (reference, unfit) = match setting.unfit {
            // `warnings` reports a shard that such values leave without a successor.
            UnfitValue::Barred(_) => return None,
            // The primary is a replica after a failover. If all servers agree, that is a choice.
            UnfitValue::Exactly(value) => {
                let (unfit, fit): (Vec<_>, Vec<_>) = shard
                    .iter()
                    .partition(|node| setting.value_on(&node.settings) == value);
                (*fit.first()?, unfit)
            }
            UnfitValue::Weaker(_) | UnfitValue::Lower | UnfitValue::Different => {
                let primary = &shard[0];
                let unfit = shard[1..].iter().filter(|node| {
                    self.is_promotable(node) && is_unfit(setting, &node.settings, &primary.settings)
                });
                (primary, unfit.collect())
            }
        };

        let first = unfit.first()?;
        let text = describe(setting, &unfit, reference);
        let warning = ImportWarning::of_defect(DefectKind::UnfitSuccessor, text);
        Some(
            warning
                .about(&first.name)
                .about(&reference.name)
                .of_setting(setting.name),
        )
    }
}

fn is_unfit(
    setting: &SuccessorSetting,
    server: &ImportedSettings,
    primary: &ImportedSettings,
) -> bool {
    match setting.name {
        "user" => missing_user(server, primary).is_some(),
        // The paths of one module can differ, so only a server without any shows a mistake.
        "loadmodule" => {
            primary.value("loadmodule").is_some() && server.value("loadmodule").is_none()
        }
        _ => setting.is_unfit(server, primary),
    }
}

/// Returns an ACL user of `primary` that `server` lacks, or has with other rules. A further user on
/// `server` harms nobody.
fn missing_user(server: &ImportedSettings, primary: &ImportedSettings) -> Option<String> {
    if server.has_hidden_users || primary.has_hidden_users {
        return None;
    }

    // A server that has rewritten its file has a line for the default user, with a hashed password.
    // Its rules are in another order too, so only the names can be compared.
    let own = entries(server, "user");
    let mut names = entries(primary, "user").into_iter().map(|(name, _)| name);
    names.find(|name| name != "default" && own.iter().all(|(other, _)| other != name))
}

/// Returns the evidence, the harm and the fix. The rules of a user may hold a password.
fn describe(
    setting: &SuccessorSetting,
    unfit: &[&ImportedNode],
    reference: &ImportedNode,
) -> String {
    let server = unfit[0];
    let name = &server.name;
    let other = &reference.name;
    let line_of =
        |node: &ImportedNode| quote_setting(setting.name, &setting.value_on(&node.settings));

    let evidence = match setting.name {
        "user" => {
            let user = missing_user(&server.settings, &reference.settings).unwrap_or_default();
            format!("{name} lacks the ACL user {user}, which {other} has")
        }
        "loadmodule" => format!("{name} has no `loadmodule`, unlike {other}"),
        _ => format!(
            "{name} has {}, whereas {other} has {}",
            line_of(server),
            line_of(reference)
        ),
    };

    let servers = unfit.iter().map(|node| &node.name).join(" and ");
    // A server that starts with a new, empty AOF ignores its snapshot (`loadDataFromDisk`).
    let order = if setting.name == "appendonly" {
        ", with CONFIG SET before you edit any file"
    } else {
        ""
    };
    format!(
        "{evidence}. {} Give {servers} the setting of {other}{order}.",
        setting.harm
    )
}
