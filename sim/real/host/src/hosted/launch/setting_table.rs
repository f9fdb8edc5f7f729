//! A server's settings, as its own `CONFIG GET` lists them, with values that it accepts.
//!
//! A server does not report the type or the range of a setting. Its default and its error for a
//! nonsensical value suggest candidates, and each candidate is then tried on the server.

use std::collections::BTreeMap;

use rebound_sim::real::catalog::ProbedSetting;
use rebound_sim::scenario::{is_access_setting, server_config_refusal, setting_name};

use super::probe::{ProbedProgram, ServerProbe, ServerProbeError};
use crate::reply::Resp;

/// The value for settings that take text. It is also a set of flags for `notify-keyspace-events`.
const TEXT: &str = "KEA";

/// Returns the settings that a scenario may change, and that have a value other than their default.
pub(super) fn query(
    program: ProbedProgram<'_>,
) -> Result<BTreeMap<String, ProbedSetting>, ServerProbeError> {
    let mut server = program.start(&[])?;
    let listed = server.ask(&["CONFIG", "GET", "*"])?;
    let defaults: BTreeMap<String, String> = (listed.items().unwrap_or_default().chunks_exact(2))
        .filter_map(|pair| pair[0].text().zip(pair[1].text()))
        .collect();
    let mut prober = SettingProber { program, server };
    let mut settings = BTreeMap::new();
    for (name, default) in &defaults {
        let modern_name = setting_name(name);
        let is_alias = modern_name != *name && defaults.contains_key(&modern_name);
        // Setups add I/O threads themselves, and only at the start.
        if is_alias
            || name.starts_with("io-threads")
            || is_access_setting(name)
            || server_config_refusal(name, default).is_some()
        {
            continue;
        }
        let setting = prober.probe_setting(name, default)?;
        if !setting.values.is_empty() {
            settings.insert(name.clone(), setting);
        }
    }
    Ok(settings)
}

/// A server that has its default settings between two trials.
struct SettingProber<'a> {
    program: ProbedProgram<'a>,
    server: ServerProbe,
}

impl SettingProber<'_> {
    /// Finds out whether a setting can change at run time, and which other values it accepts.
    fn probe_setting(
        &mut self,
        name: &str,
        default: &str,
    ) -> Result<ProbedSetting, ServerProbeError> {
        // `CONFIG SET` refuses even the current value of an immutable setting.
        let is_mutable = self.try_value(name, default, default)?.is_none();
        let complaint = self.try_value(name, TEXT, default)?;

        let mut values = Vec::new();
        for value in candidates(default, complaint.as_deref()) {
            if value == default
                || values.contains(&value)
                || server_config_refusal(name, &value).is_some()
            {
                continue;
            }

            let is_accepted = if is_mutable {
                self.try_value(name, &value, default)?.is_none()
            } else {
                // An immutable setting can be tried only at the start of another process.
                let mut other = self.program.start(&[&format!("--{name}"), &value])?;
                other.ask(&["PING"]).is_ok()
            };
            if is_accepted {
                values.push(value);
            }
        }

        Ok(ProbedSetting {
            default: default.to_owned(),
            values,
            is_mutable,
        })
    }

    /// Returns the error with which `CONFIG SET` rejects a value. A value that kills the server is
    /// not rejected, so that an audit can find that crash.
    fn try_value(
        &mut self,
        name: &str,
        value: &str,
        default: &str,
    ) -> Result<Option<String>, ServerProbeError> {
        let reply = self.server.ask(&["CONFIG", "SET", name, value]);
        if let Ok(Resp::Error(error)) = reply {
            return Ok(Some(error));
        }
        let restored = reply.and_then(|_| self.server.ask(&["CONFIG", "SET", name, default]));
        if !matches!(restored, Ok(Resp::Simple(_))) {
            self.server = self.program.start(&[])?;
        }
        Ok(None)
    }
}

/// Returns values for a setting with this `default`. `complaint` is the server's error for [`TEXT`]
/// (`enumConfigSet` and `numericParseString`, 9.1.2, config.c:2012 and 2217).
fn candidates(default: &str, complaint: Option<&str>) -> Vec<String> {
    let Some(complaint) = complaint else {
        return vec![TEXT.to_owned()];
    };
    if let Some((_, names)) = complaint.split_once("one of the following: ") {
        return names.split(", ").map(str::to_owned).collect();
    }
    let numbers = match default.parse::<i64>() {
        Ok(bytes) if complaint.contains("must be a memory") => {
            vec![0, bytes / 16, 16 << 10, 1 << 20]
        }
        Ok(0) => vec![1, 2, 100],
        Ok(number) => vec![0, 1, 2, number / 10, number.saturating_mul(4)],
        Err(_) if ["yes", "no"].contains(&default) => {
            return vec!["yes".to_owned(), "no".to_owned()];
        }
        Err(_) => Vec::new(),
    };
    numbers.iter().map(i64::to_string).collect()
}
