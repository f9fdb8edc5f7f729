//! The settings that a server needs in order to succeed its primary.
//!
//! Replication copies no setting, so a failover replaces all of them at once. The drills, the
//! runbooks and `docs/procedures.md` compare the servers of a shard by [`SUCCESSOR_SETTINGS`].

use std::fmt;

use rebound_server::valkey::parse_bytes;

/// The way in which a deployment promotes a replica.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub enum PromotionMode {
    /// An operator promotes it, without Sentinel or a cluster.
    Manual,
    Sentinel,
    Cluster,
}

/// The values of a setting that make a server unfit.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub enum UnfitValue {
    /// A value that is weaker than another server's. The list has the weakest first, and any other
    /// value is stronger than all of it.
    Weaker(&'static [&'static str]),
    /// A limit that is below another server's. Zero means no limit.
    Lower,
    /// Any value that another server does not share.
    Different,
    /// This value, whatever the other servers have.
    Exactly(&'static str),
    /// This value, which keeps the server from being promoted. That is a defect only if it leaves
    /// some primary without a successor.
    Barred(&'static str),
}

/// A setting that decides whether a server can replace its primary without harm.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub struct SuccessorSetting {
    /// The name in a configuration file. Both Valkey and Redis accept it.
    pub name: &'static str,
    pub default: &'static str,
    /// The command that shows the running value, if `CONFIG GET` does not.
    pub query: Option<&'static str>,
    pub modes: &'static [PromotionMode],
    /// Another listed setting, and the value with which it turns this one off.
    pub unused_with: Option<(&'static str, &'static str)>,
    pub unfit: UnfitValue,
    /// The consequence of an unfit value, as a sentence about the server that has it.
    pub harm: &'static str,
}

const ALL_MODES: &[PromotionMode] = &[
    PromotionMode::Manual,
    PromotionMode::Sentinel,
    PromotionMode::Cluster,
];
const OUTSIDE_CLUSTER: &[PromotionMode] = &[PromotionMode::Manual, PromotionMode::Sentinel];

const ERASES_DATA: &str =
    "As the primary, it restarts with old data or none, and its replicas copy that.";
const EVICTS_KEYS: &str = "As the primary, it can evict keys or refuse writes.";
const REFUSES_LOGINS: &str = "After a failover, clients or replicas cannot log in.";
const REFUSES_CLIENTS: &str = "As the primary, it can refuse connections or commands.";

/// The settings, with the worst harm first.
pub const SUCCESSOR_SETTINGS: &[SuccessorSetting] = &[
    SuccessorSetting::new("appendonly", "no", UnfitValue::Weaker(&["no"]), ERASES_DATA),
    SuccessorSetting {
        unused_with: Some(("appendonly", "yes")),
        ..SuccessorSetting::new(
            "save",
            "3600 1 300 100 60 10000",
            UnfitValue::Weaker(&[""]),
            ERASES_DATA,
        )
    },
    SuccessorSetting {
        unused_with: Some(("appendonly", "no")),
        ..SuccessorSetting::new(
            "appendfsync",
            "everysec",
            UnfitValue::Weaker(&["no", "everysec"]),
            "As the primary, it loses more writes in a power failure.",
        )
    },
    SuccessorSetting::new("maxmemory", "0", UnfitValue::Lower, EVICTS_KEYS),
    SuccessorSetting {
        unused_with: Some(("maxmemory", "0")),
        ..SuccessorSetting::new(
            "maxmemory-policy",
            "noeviction",
            UnfitValue::Different,
            EVICTS_KEYS,
        )
    },
    SuccessorSetting::new("requirepass", "", UnfitValue::Different, REFUSES_LOGINS),
    SuccessorSetting::new("masterauth", "", UnfitValue::Different, REFUSES_LOGINS),
    SuccessorSetting::new("masteruser", "", UnfitValue::Different, REFUSES_LOGINS),
    SuccessorSetting {
        query: Some("ACL LIST"),
        ..SuccessorSetting::new("user", "", UnfitValue::Different, REFUSES_LOGINS)
    },
    SuccessorSetting::new("maxclients", "10000", UnfitValue::Lower, REFUSES_CLIENTS),
    SuccessorSetting::new("databases", "16", UnfitValue::Lower, REFUSES_CLIENTS),
    SuccessorSetting {
        query: Some("MODULE LIST"),
        ..SuccessorSetting::new("loadmodule", "", UnfitValue::Different, REFUSES_CLIENTS)
    },
    SuccessorSetting::new(
        "min-replicas-to-write",
        "0",
        UnfitValue::Different,
        "As the primary, it can refuse writes, or accept more that are then lost.",
    ),
    SuccessorSetting {
        modes: OUTSIDE_CLUSTER,
        ..SuccessorSetting::new(
            "replica-read-only",
            "yes",
            UnfitValue::Exactly("no"),
            "As a replica, it accepts writes, and loses them.",
        )
    },
    SuccessorSetting {
        modes: OUTSIDE_CLUSTER,
        ..SuccessorSetting::new(
            "replica-serve-stale-data",
            "yes",
            UnfitValue::Exactly("no"),
            "A planned failover to it can deadlock.",
        )
    },
    SuccessorSetting {
        modes: &[PromotionMode::Sentinel],
        ..SuccessorSetting::new(
            "replica-priority",
            "100",
            UnfitValue::Barred("0"),
            "Sentinel never promotes it.",
        )
    },
    SuccessorSetting {
        modes: &[PromotionMode::Cluster],
        ..SuccessorSetting::new(
            "cluster-replica-no-failover",
            "no",
            UnfitValue::Barred("yes"),
            "It never replaces a failed primary.",
        )
    },
];

/// The values of one server, running or in its files.
pub trait SuccessorValues {
    /// Returns the value of the setting with this [name](SuccessorSetting::name), as `CONFIG GET`
    /// writes it, or `None` for the default. Several `user` or `loadmodule` lines are one text, in
    /// an order that is the same for all servers.
    fn value(&self, name: &str) -> Option<String>;
}

impl SuccessorSetting {
    const fn new(
        name: &'static str,
        default: &'static str,
        unfit: UnfitValue,
        harm: &'static str,
    ) -> SuccessorSetting {
        SuccessorSetting {
            name,
            default,
            query: None,
            modes: ALL_MODES,
            unused_with: None,
            unfit,
            harm,
        }
    }

    /// Returns the settings that matter in `mode`.
    pub fn of(mode: PromotionMode) -> impl Iterator<Item = &'static SuccessorSetting> {
        let settings = SUCCESSOR_SETTINGS.iter();
        settings.filter(move |setting| setting.modes.contains(&mode))
    }

    /// Returns the value that `server` has, which can be the default.
    pub fn value_on(&self, server: &impl SuccessorValues) -> String {
        let value = server.value(self.name);
        value.unwrap_or_else(|| self.default.to_owned())
    }

    /// Returns whether the setting makes `server` unfit to replace `primary`.
    pub fn is_unfit(&self, server: &impl SuccessorValues, primary: &impl SuccessorValues) -> bool {
        if self.is_unused_on(server) {
            return false;
        }

        let own = self.value_on(server);
        let other = self.value_on(primary);
        match self.unfit {
            UnfitValue::Weaker(weakest) => strength(weakest, &own) < strength(weakest, &other),
            UnfitValue::Lower => match (limit(&own), limit(&other)) {
                (Some(own), Some(other)) => own < other,
                // A value that is no number, such as a placeholder, shows nothing.
                (None, _) | (_, None) => false,
            },
            UnfitValue::Different => own != other,
            UnfitValue::Exactly(value) | UnfitValue::Barred(value) => own == value,
        }
    }

    fn is_unused_on(&self, server: &impl SuccessorValues) -> bool {
        let Some((name, value)) = self.unused_with else {
            return false;
        };
        let mut settings = SUCCESSOR_SETTINGS.iter();
        settings.any(|other| other.name == name && other.value_on(server) == value)
    }
}

/// Returns the setting that keeps `server` from being promoted, if it has one.
pub fn promotion_bar(
    server: &impl SuccessorValues,
    mode: PromotionMode,
) -> Option<&'static SuccessorSetting> {
    SuccessorSetting::of(mode).find(|setting| {
        matches!(setting.unfit, UnfitValue::Barred(value) if setting.value_on(server) == value)
    })
}

fn strength(weakest: &[&str], value: &str) -> usize {
    let position = weakest.iter().position(|weak| *weak == value);
    position.unwrap_or(weakest.len())
}

fn limit(value: &str) -> Option<u64> {
    match parse_bytes(value)? {
        0 => Some(u64::MAX),
        limit => Some(limit),
    }
}

/// Formats it as the end of the sentence "A server is unfit if its value is".
impl fmt::Display for UnfitValue {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Weaker([""]) => f.write_str("empty, unlike another server's"),
            Self::Weaker([value]) => write!(f, "`{value}`, unlike another server's"),
            Self::Weaker(_) => f.write_str("weaker than another server's"),
            Self::Lower => f.write_str("a lower limit than another server's"),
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
        SuccessorSetting::of(PromotionMode::Sentinel)
            .filter(|setting| setting.is_unfit(&successor, &primary))
            .map(|setting| setting.name)
            .collect()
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
    }

    #[test]
    fn a_bar_applies_only_in_its_mode() {
        let barred: &[_] = &[("replica-priority", "0")];
        assert!(promotion_bar(&barred, PromotionMode::Sentinel).is_some());
        assert!(promotion_bar(&barred, PromotionMode::Cluster).is_none());
    }
}
