//! The settings of Valkey, and the rules by which one makes a server unfit to succeed its primary.
//!
//! Replication copies no setting, so a failover replaces all of them at once. `settings.txt` has a
//! verdict for each. The drills, the runbooks and `docs/operators/procedures.md` compare servers by that table.

mod table;

use std::fmt;

use itertools::Itertools;
use rebound_server::valkey::parse_bytes;
use strum::EnumString;

/// The way in which a deployment promotes a replica.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub enum PromotionMode {
    /// An operator promotes it, without Sentinel or a cluster.
    Manual,
    Sentinel,
    Cluster,
}

/// The effect on clients if two servers of a shard differ in a setting.
#[derive(Copy, Clone, Debug, Default, PartialEq, Eq, EnumString)]
#[strum(serialize_all = "lowercase")]
pub enum DifferenceVerdict {
    Harmful(UnfitValue),
    /// The model has the setting, so the runs show its effect.
    Simulated,
    /// Different values can all be right, so the importer checks each against the other processes.
    Checked,
    /// Each server has a value of its own, such as the name of a file.
    Individual,
    Harmless,
    #[default]
    Unknown,
}

/// The values of a setting that make a server unfit.
#[derive(Copy, Clone, Debug, Default, PartialEq, Eq)]
pub enum UnfitValue {
    /// A value that is weaker than another server's. The words have the weakest first, and any other
    /// value is stronger than all of them.
    Weaker(&'static str),
    /// A limit that is below another server's. Zero means no limit.
    Lower,
    /// A set of flags that lacks one of another server's.
    Fewer,
    /// Any value that another server does not share.
    #[default]
    Different,
    /// This value, whatever the other servers have.
    Exactly(&'static str),
    /// This value, which keeps the server from being promoted. That is a defect only if it leaves
    /// some primary without a successor.
    Barred(&'static str),
}

/// The part that a setting plays in a scenario, unless the model has it.
#[derive(Copy, Clone, Debug, Default, PartialEq, Eq)]
pub enum SettingUse {
    #[default]
    None,
    /// It describes the nodes and their addresses.
    Topology,
    /// Real servers get it, unless `server_config` refuses it, as it must for a secret.
    Passed,
    /// It can change a failover, but no run has it, for this reason.
    LeftOut(&'static str),
}

/// A setting of a server or, with the prefix `sentinel `, of a Sentinel.
#[derive(Debug, Default)]
pub struct KnownSetting {
    /// The name in a configuration file. That of a family of settings ends in `*`.
    pub name: &'static str,
    /// The name with `primary` and `replica`.
    key: String,
    alias: Option<&'static str>,
    /// It is stated only if the setting is compared, or passed to real servers.
    pub default: &'static str,
    pub verdict: DifferenceVerdict,
    /// If it is harmful, the consequence, as a sentence about the server with the unfit value.
    pub harm: &'static str,
    pub usage: SettingUse,
    /// The command that shows the running value.
    pub query: Option<&'static str>,
    /// The modes to which it is limited, if any.
    pub modes: &'static [PromotionMode],
    /// Another setting, and the value with which that turns this one off.
    pub unused_with: Option<(&'static str, &'static str)>,
    /// Whether an unfit value also harms a replica that is never promoted.
    pub harms_any_replica: bool,
    pub is_secret: bool,
}

/// The values of one server, running or in its files.
pub trait SuccessorValues {
    /// Returns the value of the setting with this name as it is written, or `None` for the default.
    fn value(&self, name: &str) -> Option<String>;
}

impl KnownSetting {
    /// Returns the settings whose difference is harmful in `mode`.
    pub fn harmful(mode: PromotionMode) -> impl Iterator<Item = &'static KnownSetting> {
        Self::all().iter().filter(move |setting| {
            let applies = setting.modes.is_empty() || setting.modes.contains(&mode);
            applies && setting.unfit().is_some()
        })
    }

    /// Returns the rule of a harmful setting.
    pub fn unfit(&self) -> Option<UnfitValue> {
        let DifferenceVerdict::Harmful(unfit) = self.verdict else {
            return None;
        };
        Some(unfit)
    }

    /// Returns the value that `server` has, which can be the default.
    pub fn value_on(&self, server: &impl SuccessorValues) -> String {
        let written = server.value(&self.key);
        written
            .or_else(|| server.value(self.alias?))
            .unwrap_or_else(|| self.default.to_owned())
    }

    /// Returns a text that is equal for all spellings of `value`.
    pub fn normalize(&self, value: &str) -> String {
        match self.name {
            "notify-keyspace-events" => published_events(value),
            "client-output-buffer-limit" => client_limits(&format!("{} {value}", self.default)),
            _ if self.is_secret => value.to_owned(),
            _ => parse_bytes(value).map_or(value.to_ascii_lowercase(), |size| size.to_string()),
        }
    }

    /// Returns whether the setting makes `server` unfit to replace `primary`.
    pub fn is_unfit(&self, server: &impl SuccessorValues, primary: &impl SuccessorValues) -> bool {
        if self.is_unused_on(server) || self.is_unused_on(primary) {
            return false;
        }

        let own = self.normalize(&self.value_on(server));
        let other = self.normalize(&self.value_on(primary));
        self.unfit().is_some_and(|unfit| match unfit {
            UnfitValue::Weaker(weakest) => strength(weakest, &own) < strength(weakest, &other),
            UnfitValue::Lower => {
                let mut limits = own.split(' ').zip(other.split(' '));
                limits.any(|(own, other)| may_be_lower(own, other))
            }
            UnfitValue::Fewer => other.chars().any(|flag| !own.contains(flag)),
            UnfitValue::Different => own != other,
            UnfitValue::Exactly(value) | UnfitValue::Barred(value) => own == value,
        })
    }

    fn is_unused_on(&self, server: &impl SuccessorValues) -> bool {
        self.unused_with.is_some_and(|(name, value)| {
            Self::find(name).is_some_and(|other| other.normalize(&other.value_on(server)) == value)
        })
    }
}

/// Returns the setting that keeps `server` from being promoted, if it has one.
pub fn promotion_bar(
    server: &impl SuccessorValues,
    mode: PromotionMode,
) -> Option<&'static KnownSetting> {
    KnownSetting::harmful(mode).find(|setting| {
        matches!(setting.unfit(), Some(UnfitValue::Barred(value)) if setting.value_on(server) == value)
    })
}

fn strength(weakest: &str, value: &str) -> usize {
    let position = weakest.split(' ').position(|weak| weak == value);
    position.unwrap_or(usize::MAX)
}

/// Compares two limits. A percentage of `maxmemory` can be below any size, and the reverse.
fn may_be_lower(own: &str, other: &str) -> bool {
    let number = |limit: &str| parse_bytes(limit.trim_end_matches('%')).filter(|size| *size > 0);
    match (number(own), number(other)) {
        (None, _) => false,
        (Some(_), None) => true,
        (Some(low), Some(high)) => low < high || own.ends_with('%') != other.ends_with('%'),
    }
}

/// Returns the sorted flags of `notify-keyspace-events`, if they publish anything
/// (`keyspaceEventsStringToFlags` and `notifyKeyspaceEvent`, 9.2.2, notify.c).
fn published_events(flags: &str) -> String {
    let has_channel = flags.contains(['K', 'E']);
    let has_class = flags.contains(|flag| !matches!(flag, 'K' | 'E'));
    if !has_channel || !has_class {
        return String::new();
    }
    let expanded = flags.replace('A', "g$lshzxetdp");
    expanded.chars().sorted().dedup().collect()
}

/// Returns the last limits of the classes `normal` and `pubsub`. Runs show those of replicas.
fn client_limits(lines: &str) -> String {
    let words = lines.split_whitespace().collect_vec();
    let of_class = |class: &str| {
        let mut limits = words.chunks_exact(4);
        limits.rfind(|limit| limit[0].eq_ignore_ascii_case(class))
    };

    let mut numbers = Vec::new();
    for limit in ["normal", "pubsub"].into_iter().filter_map(of_class) {
        // A class is followed by its hard limit, its soft limit and the seconds for which a client
        // may exceed the latter.
        let [hard, soft, seconds] = [1, 2, 3].map(|index| parse_bytes(limit[index]).unwrap_or(0));
        // Zero seconds are the strictest limit, but among the numbers zero means none.
        let time = if soft == 0 {
            0
        } else {
            seconds.saturating_add(1)
        };
        numbers.extend([hard, soft, time]);
    }
    numbers.iter().join(" ")
}

/// Formats it as the end of the sentence "A server is unfit if its value is".
impl fmt::Display for UnfitValue {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Weaker("") => f.write_str("empty, unlike another server's"),
            Self::Weaker(values) if values.contains(' ') => {
                f.write_str("weaker than another server's")
            }
            Self::Weaker(value) => write!(f, "`{value}`, unlike another server's"),
            Self::Lower => f.write_str("a lower limit than another server's"),
            Self::Fewer => f.write_str("missing a flag of another server's"),
            Self::Different => f.write_str("not the same as the other servers'"),
            Self::Exactly(value) => write!(f, "`{value}`"),
            Self::Barred(value) => write!(f, "`{value}`, and fewer than two servers have another"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    impl SuccessorValues for &[(&str, &str)] {
        fn value(&self, name: &str) -> Option<String> {
            let found = self.iter().find(|(key, _)| *key == name);
            found.map(|(_, value)| (*value).to_owned())
        }
    }

    fn unfit_names(
        successor: &'static [(&str, &str)],
        primary: &'static [(&str, &str)],
    ) -> Vec<&'static str> {
        KnownSetting::harmful(PromotionMode::Sentinel)
            .filter(|setting| setting.is_unfit(&successor, &primary))
            .map(|setting| setting.name)
            .collect()
    }

    #[test]
    fn each_name_leads_to_its_own_row() {
        for setting in KnownSetting::all() {
            let found = KnownSetting::find(setting.name).unwrap();
            assert!(std::ptr::eq(found, setting), "{}", setting.name);
        }
    }

    #[test]
    fn servers_with_the_defaults_are_fit() {
        assert!(unfit_names(&[], &[]).is_empty());
    }

    #[test]
    fn only_the_weaker_server_is_unfit() {
        let durable = &[("appendonly", "yes")];
        assert_eq!(unfit_names(&[], durable), ["appendonly"]);
        assert!(unfit_names(durable, &[]).is_empty());

        let small = &[("maxmemory", "900mb")];
        assert_eq!(unfit_names(small, &[("maxmemory", "1gb")]), ["maxmemory"]);
        assert_eq!(unfit_names(small, &[]), ["maxmemory"]);
        assert!(unfit_names(&[], small).is_empty());
    }

    #[test]
    fn a_setting_without_effect_makes_no_server_unfit() {
        assert_eq!(unfit_names(&[("save", "")], &[]), ["save"]);
        assert!(unfit_names(&[("save", ""), ("appendonly", "yes")], &[]).is_empty());
        assert!(unfit_names(&[("maxmemory-policy", "allkeys-lru")], &[]).is_empty());
        assert!(unfit_names(&[("appendonly", "yes")], &[("appendfsync", "always")]).is_empty());
    }

    #[test]
    fn a_bar_applies_only_in_its_mode() {
        let barred: &[_] = &[("replica-priority", "0")];
        assert!(promotion_bar(&barred, PromotionMode::Sentinel).is_some());
        assert!(promotion_bar(&barred, PromotionMode::Cluster).is_none());
    }
}
