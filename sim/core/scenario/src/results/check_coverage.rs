//! The checks that judged a run, and the parameters that decide how much they tolerate.

use std::cmp::Ordering::{self, Greater, Less};
use std::collections::{BTreeMap, BTreeSet};

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{CheckId, ChecksConfig};

/// The checks of a run.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct CheckCoverage {
    /// The checks that were on, and could flag a run on such servers.
    pub on: Vec<CheckId>,
    /// The checks that are on by default, and that the scenario has turned off.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub off: Vec<CheckId>,
    /// The parameters that differ from their defaults, such as `bounce.max_hops`. Times are in
    /// nanoseconds, and `true` is 1.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub limits: BTreeMap<String, u64>,
    /// The codes that `error-surfaced` ignored.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub ignored_errors: BTreeSet<String>,
}

/// A parameter of a check.
struct Limit {
    name: &'static str,
    /// The direction in which a value lets more runs pass.
    looser: Ordering,
    value: fn(&ChecksConfig) -> u64,
}

impl Limit {
    const fn new(name: &'static str, looser: Ordering, value: fn(&ChecksConfig) -> u64) -> Limit {
        Limit {
            name,
            looser,
            value,
        }
    }
}

#[rustfmt::skip]
const LIMITS: [Limit; 16] = [
    Limit::new("bounce.max_hops", Greater, |of| of.bounce.max_hops.into()),
    Limit::new("two-primaries.allowed_for", Greater, |of| of.two_primaries.allowed_for.0),
    Limit::new("no-primary.allowed_for", Greater, |of| of.no_primary.allowed_for.0),
    Limit::new("orphaned-replica.allowed_for", Greater, |of| of.orphaned_replica.allowed_for.0),
    Limit::new("inconsistent-slots.allowed_for", Greater, |of| of.inconsistent_slots.allowed_for.0),
    Limit::new("stuck-client.within", Greater, |of| of.stuck_client.within.0),
    Limit::new("lost-message.within", Greater, |of| of.lost_message.within.0),
    Limit::new("still-blocked.within", Greater, |of| of.still_blocked.within.0),
    Limit::new("broken-durability.within", Greater, |of| of.broken_durability.within.0),
    Limit::new("connection-storm.max_opened", Greater, |of| of.connection_storm.max_opened.into()),
    Limit::new("connection-storm.within", Less, |of| of.connection_storm.within.0),
    Limit::new("thundering-herd.max_requests", Greater, |of| of.thundering_herd.max_requests.into()),
    Limit::new("thundering-herd.within", Less, |of| of.thundering_herd.within.0),
    Limit::new("stale-redirect.most", Greater, |of| of.stale_redirect.most),
    Limit::new("stale-read.readonly_clients", Less, |of| of.stale_read.readonly_clients.into()),
    Limit::new("linearizability.readonly_clients", Less, |of| of.linearizability.readonly_clients.into()),
];

impl CheckCoverage {
    /// Describes the checks that are `on`, with their parameters in `config`.
    pub fn new(on: Vec<CheckId>, config: &ChecksConfig) -> CheckCoverage {
        let defaults = ChecksConfig::default();
        let is_changed = |limit: &&Limit| (limit.value)(config) != (limit.value)(&defaults);
        let changed = LIMITS.iter().filter(is_changed);
        let limits = changed.map(|limit| (limit.name.to_owned(), (limit.value)(config)));

        CheckCoverage {
            on,
            off: config.turned_off(),
            limits: limits.collect(),
            ignored_errors: config.error_surfaced.ignore.iter().cloned().collect(),
        }
    }

    pub(super) fn is_empty(&self) -> bool {
        *self == CheckCoverage::default()
    }

    /// Returns a phrase for each check that is off `now`, and for each that tolerates more.
    pub fn losses_in(&self, now: &CheckCoverage) -> Vec<String> {
        let off = self.on.iter().filter(|check| !now.on.contains(check));
        let mut losses: Vec<String> = off
            .map(|check| format!("the check {}", check.name()))
            .collect();

        for limit in &LIMITS {
            let mut checks = self.on.iter().filter(|check| now.on.contains(check));
            let is_on = checks.any(|check| limit.name.starts_with(check.name()));
            if is_on && now.value_of(limit).cmp(&self.value_of(limit)) == limit.looser {
                losses.push(format!("the former limit of {}", limit.name));
            }
        }

        if self.on.contains(&CheckId::ErrorSurfaced) {
            let ignored = now.ignored_errors.difference(&self.ignored_errors);
            losses.extend(ignored.map(|code| format!("the error {code}")));
        }
        losses
    }

    fn value_of(&self, limit: &Limit) -> u64 {
        let stated = self.limits.get(limit.name).copied();
        stated.unwrap_or_else(|| (limit.value)(&ChecksConfig::default()))
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn coverage(config: serde_json::Value) -> CheckCoverage {
        let config: ChecksConfig = serde_json::from_value(config).unwrap();
        let on = CheckId::ALL
            .into_iter()
            .filter(|check| config.is_enabled(*check));
        CheckCoverage::new(on.collect(), &config)
    }

    #[test]
    fn only_a_check_that_is_off_or_looser_is_a_loss() {
        let default = coverage(json!({}));
        let looser = coverage(json!({
            "bounce": {"max_hops": 2},
            "lost-write": {"enabled": false},
            "connection-storm": {"within": "1ms"},
            "error-surfaced": {"ignore": ["READONLY"]},
        }));
        assert_eq!(
            default.losses_in(&looser),
            [
                "the check lost-write",
                "the former limit of bounce.max_hops",
                "the former limit of connection-storm.within",
                "the error READONLY"
            ]
        );
        assert_eq!(looser.losses_in(&default), [""; 0]);
    }

    #[test]
    fn every_parameter_of_a_check_is_recorded() {
        let defaults = serde_json::to_value(ChecksConfig::default()).unwrap();
        for (check, parameters) in defaults.as_object().unwrap() {
            for parameter in parameters.as_object().unwrap().keys() {
                let name = format!("{check}.{parameter}");
                let is_limit = LIMITS.iter().any(|limit| limit.name == name);
                let is_other = parameter == "enabled" || name == "error-surfaced.ignore";
                assert!(is_limit || is_other, "{name}");
            }
        }
    }
}
