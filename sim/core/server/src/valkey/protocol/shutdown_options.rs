//! The options of `SHUTDOWN` and of `shutdown-on-sigterm`, and the versions that have them.

use std::fmt;
use std::str::FromStr;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::command::Shutdown;
use crate::valkey::Behaviour;

impl Shutdown {
    /// The names of the options, in the order of [`flags_mut`](Self::flags_mut).
    pub(super) const OPTIONS: [&'static str; 6] =
        ["NOSAVE", "SAVE", "NOW", "FORCE", "SAFE", "FAILOVER"];

    fn flags_mut(&mut self) -> [&mut bool; 6] {
        let Shutdown {
            nosave,
            save,
            now,
            force,
            safe,
            failover,
        } = self;
        [nosave, save, now, force, safe, failover]
    }

    /// Sets the option named `word`, ignoring case. Returns `false` for an unknown option.
    pub(super) fn set(&mut self, word: &str) -> bool {
        let mut options = Shutdown::OPTIONS.into_iter().zip(self.flags_mut());
        let found = options.find(|(name, _)| name.eq_ignore_ascii_case(word));
        found.map(|(_, flag)| *flag = true).is_some()
    }

    /// Returns the names of the options that are set.
    pub(super) fn option_names(mut self) -> impl Iterator<Item = &'static str> {
        let options = Shutdown::OPTIONS
            .into_iter()
            .zip(self.flags_mut().map(|flag| *flag));
        options.filter_map(|(name, is_set)| is_set.then_some(name))
    }

    /// Returns whether a version has all the options. `NOW` and `FORCE` are new in 7.0 (PR 9872),
    /// and `FAILOVER` and `SAFE` in 9.0 (`shutdown_on_sig_enum`, 9.1.2, config.c:104).
    pub(crate) fn exists_in(self, version: &Behaviour) -> bool {
        (version.redis.shutdown_waits || !(self.now || self.force))
            && (version.cluster.shutdown_failover || !(self.failover || self.safe))
    }
}

/// The value of `shutdown-on-sigterm`: `default`, or options of `SHUTDOWN` such as `nosave now`.
#[derive(Copy, Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize, JsonSchema)]
#[serde(try_from = "String", into = "String")]
#[schemars(with = "String")]
pub struct ShutdownOnSignal(Shutdown);

impl ShutdownOnSignal {
    /// Returns the options.
    pub fn options(self) -> Shutdown {
        self.0
    }

    /// Returns whether a version accepts the value. The setting is new in 7.0.
    pub fn exists_in(self, version: &Behaviour) -> bool {
        self == ShutdownOnSignal::default()
            || (version.redis.shutdown_waits && self.0.exists_in(version))
    }

    /// Returns one bit for each option.
    pub(super) fn pack(mut self) -> u128 {
        let flags = self.0.flags_mut().into_iter().enumerate();
        flags.map(|(bit, flag)| u128::from(*flag) << bit).sum()
    }

    /// The inverse of [`pack`](Self::pack).
    pub(super) fn unpack(bits: u128) -> ShutdownOnSignal {
        let mut options = Shutdown::default();
        for (bit, flag) in options.flags_mut().into_iter().enumerate() {
            *flag = (bits >> bit) & 1 == 1;
        }
        ShutdownOnSignal(options)
    }

    /// Returns the value of its line in `valkey.conf`. The default has none, since 6.2 would reject it.
    pub(super) fn config_lines(self) -> Vec<String> {
        if self == ShutdownOnSignal::default() {
            Vec::new()
        } else {
            vec![self.to_string()]
        }
    }
}

impl FromStr for ShutdownOnSignal {
    /// A description of the valid values.
    type Err = &'static str;

    /// `isValidShutdownOnSigFlags` (9.1.2, config.c:2448)
    fn from_str(text: &str) -> Result<ShutdownOnSignal, &'static str> {
        let mut options = Shutdown::default();
        let mut words = text.split_whitespace();
        let known = words.all(|word| word.eq_ignore_ascii_case("default") || options.set(word));
        if !known || text.trim().is_empty() || (options.save && options.nosave) {
            return Err("default, or any of save or nosave, now, force, safe and failover");
        }
        Ok(ShutdownOnSignal(options))
    }
}

impl TryFrom<String> for ShutdownOnSignal {
    type Error = String;

    fn try_from(text: String) -> Result<ShutdownOnSignal, String> {
        let found = crate::text::quoted(&text);
        text.parse()
            .map_err(|valid| format!("found {found}, expected {valid}"))
    }
}

impl From<ShutdownOnSignal> for String {
    fn from(value: ShutdownOnSignal) -> String {
        value.to_string()
    }
}

impl fmt::Display for ShutdownOnSignal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let words: Vec<String> = self.0.option_names().map(str::to_ascii_lowercase).collect();
        if words.is_empty() {
            f.write_str("default")
        } else {
            f.write_str(&words.join(" "))
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn values_are_read_as_valkey_reads_them() {
        for (text, canonical) in [("default", "default"), ("FAILOVER  now", "now failover")] {
            let value: ShutdownOnSignal = text.parse().unwrap();
            assert_eq!(
                ShutdownOnSignal::unpack(value.pack()).to_string(),
                canonical
            );
        }
        for text in ["", "save nosave", "abort"] {
            assert!(text.parse::<ShutdownOnSignal>().is_err(), "{text}");
        }
    }
}
