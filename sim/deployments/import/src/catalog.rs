//! The treatment of each setting in a scenario, which follows from the table of [`KnownSetting`].
//!
//! The model's own settings take precedence over that table.

use std::sync::LazyLock;

use rebound_sim::scenario::{server_config_refusal, setting_name};
use rebound_sim::valkey::{Config, parse_bytes};
use rebound_trial::fitness::{DifferenceVerdict, KnownSetting, SettingUse};
use serde_json::{Value, json};

use crate::report::SettingTreatment;

/// The parameter of ElastiCache that selects the steps of a planned failover.
pub(crate) const CLOSE_ON_REPLICA_WRITE: &str = "close-on-replica-write";

/// Returns whether the model has the setting with this current name.
pub(crate) fn is_modelled(name: &str) -> bool {
    static FIELDS: LazyLock<Value> = LazyLock::new(|| json!(Config::default()));
    FIELDS.get(name).is_some()
}

/// Returns whether the setting describes the nodes and their addresses.
pub(crate) fn is_topology(name: &str) -> bool {
    KnownSetting::find(name).is_some_and(|setting| setting.usage == SettingUse::Topology)
}

/// Returns whether a server has a setting that is written like this.
pub(crate) fn is_known(written: &str) -> bool {
    let name = setting_name(written);
    crate::directive::is_name(written)
        && (is_modelled(&name) || name == "rename-commands" || KnownSetting::find(&name).is_some())
}

/// Returns the treatment of a setting that the model lacks, and the reason if it is unsupported.
pub(crate) fn classify(name: &str, value: &str) -> (SettingTreatment, Option<&'static str>) {
    let Some(setting) = KnownSetting::find(name) else {
        return (SettingTreatment::Unknown, None);
    };

    let is_default = setting.normalize(value) == setting.normalize(setting.default);
    let treatment = match (setting.usage, setting.verdict) {
        (SettingUse::Passed | SettingUse::LeftOut(_), _) if is_default => SettingTreatment::Default,
        (SettingUse::LeftOut(reason), _) => return (SettingTreatment::Unsupported, Some(reason)),
        (SettingUse::Passed, _) => match server_config_refusal(name, value) {
            None => SettingTreatment::RealServers,
            reason => return (SettingTreatment::Unsupported, reason),
        },
        (SettingUse::Topology, _) | (SettingUse::None, DifferenceVerdict::Simulated) => {
            SettingTreatment::Simulated
        }
        (SettingUse::None, DifferenceVerdict::Individual | DifferenceVerdict::Harmless) => {
            SettingTreatment::Irrelevant
        }
        (
            SettingUse::None,
            DifferenceVerdict::Harmful(_) | DifferenceVerdict::Checked | DifferenceVerdict::Unknown,
        ) => SettingTreatment::Checked,
    };
    (treatment, None)
}

/// Checks the value of a setting for real servers against the syntax that its default has.
///
/// # Errors
/// A description of the valid values.
pub(crate) fn check_value(name: &str, value: &str) -> Result<(), String> {
    let default = KnownSetting::find(name).map_or("", |setting| setting.default);
    let words: &[&str] = match default {
        // Its default is `no`, but it also takes the name of an algorithm, such as `lz4`.
        _ if name == "repl-compression" => return Ok(()),
        "yes" | "no" => &["yes", "no"],
        "noeviction" => &[
            "noeviction",
            "volatile-lru",
            "volatile-lfu",
            "volatile-lrm",
            "volatile-random",
            "volatile-ttl",
            "allkeys-lru",
            "allkeys-lfu",
            "allkeys-lrm",
            "allkeys-random",
        ],
        "ignore" => &["ignore", "panic", "panic-on-replicas"],
        "strict" => &["strict", "relaxed"],
        _ => {
            let expects_number = parse_bytes(default).is_some();
            let is_percentage = name == "maxmemory-clients" && value.ends_with('%');
            let is_number = value == "-1" || parse_bytes(value).is_some() || is_percentage;
            if expects_number && !is_number {
                return Err("a number, or a size such as 64mb".to_owned());
            }
            return Ok(());
        }
    };

    if words.iter().any(|word| word.eq_ignore_ascii_case(value)) {
        Ok(())
    } else {
        Err(format!("one of {}", words.join(", ")))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_setting_that_may_hold_a_secret_is_never_kept() {
        for name in [
            "loadmodule",
            "tls-key-file-pass",
            "tls-client-key-file-pass",
            "hash-seed",
            "ldap.search_bind_passwd",
            "sentinel client-reconfig-script",
        ] {
            let (treatment, _) = classify(name, "secret");
            assert_ne!(treatment, SettingTreatment::RealServers, "{name}");
        }
    }
}
