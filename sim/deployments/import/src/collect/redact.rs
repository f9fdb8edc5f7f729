//! Reduces replies to the parts that a drill needs, so that a saved state holds no secret.

use itertools::Itertools;
use rebound_sim::scenario::{quote_config_word, setting_name};
use rebound_trial::fitness::KnownSetting;
use rebound_trial::platform::service_with_os;

use crate::catalog;
use crate::directive::{ConfigDirective, MASK};
use crate::report::SettingTreatment;
use crate::source::is_listed;

const INFO_FIELDS: &str = "*_version *_mode tcp_port configured_hz connected_clients maxclients used_memory \
    aof_last_write_status rdb_last_bgsave_status sentinel_tilt loading async_loading \
    cluster_connections mem_not_counted_for_evict paused_actions shutdown_in_milliseconds db* \
    maxmemory maxmemory_policy aof_enabled instantaneous_ops_per_sec role connected_slaves slave* master* \
    config_file repl_backlog_size cluster_enabled sentinel_masters";

pub fn info(reply: &str) -> String {
    reply
        .lines()
        .map(str::trim)
        .filter(|line| {
            line.split_once(':').is_some_and(|(name, value)| {
                let names_service = name == "os" && service_with_os(value).is_some();
                names_service || is_listed(name, INFO_FIELDS)
            })
        })
        .join("\n")
}

/// Returns names and values as `valkey-cli` prints a map.
pub(crate) fn pairs(pairs: &[ConfigDirective]) -> String {
    (1..)
        .zip(pairs)
        .map(|(index, pair)| {
            format!(
                "{index}# {} => {}",
                pair.name,
                quote_config_word(&pair.value())
            )
        })
        .join("\n")
}

/// Returns the settings that matter. Equal `passwords` get equal replacements on all servers.
pub(crate) fn settings(mut settings: Vec<ConfigDirective>, passwords: &mut Vec<String>) -> String {
    settings.retain_mut(|setting| {
        let name = setting_name(&setting.name);
        let value = setting.value();
        let known = KnownSetting::find(&name);
        let is_compared = known.is_some_and(|known| known.unfit().is_some());
        if is_compared && known.is_some_and(|known| known.is_secret) && !value.is_empty() {
            let index = match passwords.iter().position(|known| *known == value) {
                Some(index) => index,
                None => {
                    passwords.push(value.clone());
                    passwords.len() - 1
                }
            };
            setting.arguments = vec![format!("{MASK}{}", index + 1)];
        }

        // A setting that the table does not name, such as one of a module, can be a password too.
        let is_plain = matches!(&*value, "" | "yes" | "no") || value.parse::<i64>().is_ok();
        let may_be_secret = known.is_none_or(|known| known.name.ends_with('*') && !is_plain);
        if may_be_secret && !catalog::is_modelled(&name) {
            setting.arguments = vec!["hidden".to_owned()];
        }

        // A setting at its default stays too. Only those without effect on a failover are dropped.
        let (treatment, _) = catalog::classify(&name, &value);
        treatment != SettingTreatment::Irrelevant
    });

    // A server lists its settings in the order of a hash table.
    settings.sort_by(|left, right| left.name.cmp(&right.name));
    pairs(&settings)
}
