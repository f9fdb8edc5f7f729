//! The settings from which a server's promises of durability follow.

/// The value of `appendfsync`.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub(super) enum FsyncPolicy {
    Always,
    EverySecond,
    Never,
}

/// The persistence settings of one process.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct PersistenceSettings {
    /// `None` if there is no AOF, or if its policy does not hold at all times.
    pub(super) policy: Option<FsyncPolicy>,
    /// `aof-load-truncated`.
    pub(super) loads_truncated: bool,
    /// True if `maxmemory-policy` lets the server delete keys.
    pub(super) evicts: bool,
    /// True if `cluster-config-save-behavior` lets the node go on after a failed save.
    pub(super) may_skip_cluster_saves: bool,
    /// The path of the manifest within the directory, if there is an AOF.
    pub(super) manifest: Option<String>,
    /// `appendfilename`.
    aof_name: String,
}

impl PersistenceSettings {
    /// Reads a configuration file, in which the last line of a setting counts.
    pub(super) fn parse(text: &str) -> PersistenceSettings {
        let value = |name: &str, default: &'static str| {
            let mut settings = text.lines().rev().filter_map(|line| line.split_once(' '));
            let found = settings.find(|(key, _)| key.eq_ignore_ascii_case(name));
            found.map_or(default, |(_, value)| value.trim().trim_matches(['"', '\'']))
        };
        let is = |name, default, wanted| value(name, default).eq_ignore_ascii_case(wanted);
        let policy = match &*value("appendfsync", "everysec").to_ascii_lowercase() {
            "always" => FsyncPolicy::Always,
            "everysec" => FsyncPolicy::EverySecond,
            _ => FsyncPolicy::Never,
        };
        let aof_name = value("appendfilename", "appendonly.aof").to_owned();
        let holds = is("appendonly", "no", "yes") && is("no-appendfsync-on-rewrite", "no", "no");
        PersistenceSettings {
            policy: holds.then_some(policy),
            loads_truncated: is("aof-load-truncated", "yes", "yes"),
            evicts: !is("maxmemory-policy", "noeviction", "noeviction"),
            may_skip_cluster_saves: is("cluster-config-save-behavior", "sync", "best-effort"),
            manifest: is("appendonly", "no", "yes").then(|| {
                format!(
                    "{}/{aof_name}.manifest",
                    value("appenddirname", "appendonlydir")
                )
            }),
            aof_name,
        }
    }

    /// Returns whether a restart replays the commands that are appended to the file at `path`.
    pub(super) fn is_command_log(&self, path: &str) -> bool {
        let name = path.rsplit('/').next().unwrap_or(path);
        let suffix = name.strip_prefix(&self.aof_name);
        suffix.is_some_and(|suffix| suffix.is_empty() || suffix.ends_with(".incr.aof"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_policy_needs_an_aof_that_is_synced_at_all_times() {
        let policy = |text| PersistenceSettings::parse(text).policy;
        assert_eq!(policy("appendfsync always\n"), None);
        assert_eq!(policy("appendonly yes\n"), Some(FsyncPolicy::EverySecond));
        assert_eq!(
            policy("appendonly yes\nappendfsync always\nappendfsync \"no\"\n"),
            Some(FsyncPolicy::Never)
        );
        assert_eq!(
            policy("appendonly yes\nno-appendfsync-on-rewrite yes"),
            None
        );
    }

    #[test]
    fn temporary_files_and_snapshots_are_no_command_logs() {
        let settings = PersistenceSettings::parse("appendfilename \"x\"");
        let paths = [
            "x",
            "dir/x.2.incr.aof",
            "dir/temp-x.incr",
            "dir/x.2.base.aof",
        ];
        assert_eq!(
            paths.map(|path| settings.is_command_log(path)),
            [true, true, false, false]
        );
    }
}
