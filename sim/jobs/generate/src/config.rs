//! Random server configuration for scenarios that also run on real servers. The keys come from the
//! server's table of parameters, so a new one is covered as soon as it exists.

use rebound_sim::valkey::{Config, ConfigSetting, Parameter};
use serde_json::{Map, Value, json};

use crate::draw::Draw;
use crate::topology::Topology;

/// Returns the value of `parameter` in `config`, as a scenario writes it.
fn parameter_json(parameter: Parameter, config: &Config) -> Value {
    json!(config)[parameter.name()].take()
}

fn field_after(setting: ConfigSetting) -> Value {
    let mut config = Config::default();
    setting.apply(&mut config);
    parameter_json(setting.parameter, &config)
}

/// Keywords that are never drawn. `flush-before-load` needs 8.1, and drawing `on-empty-db` would
/// change the scenarios of existing seeds.
const SKIPPED_KEYWORDS: [&str; 2] = ["flush-before-load", "on-empty-db"];

/// Returns valid values that can take effect within a run of a few seconds.
fn candidate_settings(parameter: Parameter) -> Vec<ConfigSetting> {
    let read = |text: &&str| ConfigSetting::read(parameter, text).ok();
    let unit = read(&"1").map(field_after).unwrap_or_default();
    let default = parameter_json(parameter, &Config::default());
    let texts: &[&str] = match (unit.as_str(), default.as_u64()) {
        (Some("1ms"), _) => &["500", "1000", "2000", "3000"],
        _ if read(&"16kb").is_some() => &["16kb", "64kb"],
        // Limits on the number of connections. The bus of the largest cluster takes 14.
        (_, Some(1_000..)) => &["18", "40"],
        _ => &["yes", "no", "0", "1", "2", "3", "5"],
    };
    let is_new = |word: &&&str| {
        default != **word && !texts.contains(word) && !SKIPPED_KEYWORDS.contains(word)
    };
    let keywords = parameter.keywords().iter().filter(is_new);
    // Shutdown options, save points and buffer limits, each valid for one parameter.
    let others = ["nosave", "1 5", "replica 64kb 0 0"];
    let all = texts.iter().chain(keywords).chain(&others);
    all.filter_map(read).collect()
}

fn random_setting(kind: Topology, draw: &mut Draw) -> ConfigSetting {
    let applies =
        |parameter: &&Parameter| kind == Topology::Cluster || !parameter.is_cluster_only();
    let parameters = Parameter::ALL.iter().filter(applies);
    let mut choices: Vec<_> = parameters.map(|one| candidate_settings(*one)).collect();
    choices.retain(|values| !values.is_empty());
    let values = draw.entry(&choices);
    *draw.entry(values)
}

/// Returns up to three settings.
pub(crate) fn random_settings(kind: Topology, draw: &mut Draw) -> Map<String, Value> {
    let settings = (0..draw.between(0, 3)).map(|_| random_setting(kind, draw));
    let fields = settings.map(|one| (one.parameter.name().to_owned(), field_after(one)));
    fields.collect()
}

/// Returns the configuration of all nodes.
pub(crate) fn random_shared_config(kind: Topology, draw: &mut Draw) -> Value {
    let mut config = random_settings(kind, draw);
    let mut unless_set = |name: &str, value: String| {
        config.entry(name).or_insert(json!(value));
    };
    // The defaults of these two are as long as a run.
    let delay = draw.one_of(&["0s", "0s", "1s", "2s"]);
    unless_set("repl-diskless-sync-delay", delay.to_owned());
    if kind == Topology::Cluster {
        unless_set("cluster-node-timeout", draw.duration_text(500, 2_000));
    }
    let kept = draw.one_of(&["none", "last-sync", "last-sync"]);
    unless_set("persistence", kept.to_owned());
    if draw.once_in(4) {
        config.entry("appendonly").or_insert(json!(true));
    }
    Value::Object(config)
}

/// Returns a `CONFIG SET`.
pub(crate) fn random_config_set(kind: Topology, draw: &mut Draw) -> String {
    let setting = random_setting(kind, draw);
    format!("CONFIG SET {} {}", setting.parameter.name(), setting.text())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_parameter_has_a_value_other_than_its_default() {
        for &parameter in Parameter::ALL {
            let default = parameter_json(parameter, &Config::default());
            let mut values = candidate_settings(parameter).into_iter().map(field_after);
            assert!(values.any(|value| value != default), "{}", parameter.name());
        }
    }

    #[test]
    fn keywords_other_than_the_default_are_drawn_in_a_stable_order() {
        let texts = |parameter| {
            Vec::from_iter(
                candidate_settings(parameter)
                    .into_iter()
                    .map(|it| it.text()),
            )
        };
        assert_eq!(texts(Parameter::Appendfsync), ["no", "always"]);
        assert_eq!(texts(Parameter::ReplDisklessLoad), ["swapdb"]);
    }
}
