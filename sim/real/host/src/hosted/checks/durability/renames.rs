//! Decides which renames a server must make durable.

use rebound_formats::cluster_nodes::{ClusterNodesLine, SavedVariables};
use rebound_kernel::RenamedFile;

use super::settings::PersistenceSettings;

/// Returns whether the server must sync the file before this rename, and its directory after it.
///
/// That holds for each file that a restart reads (9.1.2: `rdbSaveInternal`, `writeAofManifestFile`,
/// `rewriteAppendOnlyFile` and `rewriteConfigOverwriteFile`), with two exceptions. A command log
/// follows `appendfsync`. `clusterSaveConfig` syncs only what an election depends on.
pub(super) fn must_be_durable(
    settings: &PersistenceSettings,
    file: &RenamedFile,
    has_refused_write: bool,
) -> bool {
    let name = file.to.rsplit('/').next().unwrap_or_default();
    if name == "nodes.conf" {
        let [old, new] = (file.versions.each_ref()).map(|bytes| SavedEpochs::parse(bytes));
        // After a failed save, the new epoch reaches the disk with the next save, synced or not.
        let may_be_late = settings.may_skip_cluster_saves && has_refused_write;
        return !may_be_late
            && old
                .zip(new)
                .is_some_and(|(old, new)| new.commits_to_more_than(old));
    }
    !name.starts_with("temp-") && !settings.is_command_log(name)
}

/// The epochs in a `nodes.conf`.
#[derive(Copy, Clone)]
struct SavedEpochs {
    current: u64,
    last_vote: u64,
    /// The configuration epoch on the node's own line.
    own_config_epoch: u64,
    is_primary: bool,
}

impl SavedEpochs {
    fn parse(bytes: &[u8]) -> Option<SavedEpochs> {
        let text = std::str::from_utf8(bytes).ok()?;
        let variables = text.lines().find_map(SavedVariables::parse)?;
        let mut nodes = text.lines().filter_map(ClusterNodesLine::parse);
        let myself = nodes.find(|line| line.has_flag("myself"))?;
        Some(SavedEpochs {
            current: variables.current_epoch,
            last_vote: variables.last_vote_epoch,
            own_config_epoch: myself.epoch()?,
            is_primary: myself.is_primary(),
        })
    }

    /// Returns whether the node has voted or taken a new epoch. The cluster specification requires
    /// both to be synced before the node goes on. `CLUSTER SET-CONFIG-EPOCH`, which replaces an
    /// epoch of zero, is exempt.
    fn commits_to_more_than(self, old: SavedEpochs) -> bool {
        let has_new_epoch = self.is_primary
            && self.own_config_epoch == self.current
            && self.own_config_epoch > old.own_config_epoch;
        self.last_vote > old.last_vote || (has_new_epoch && old.own_config_epoch > 0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use rebound_kernel::DiskChangeId;

    fn is_promised(
        to: &str,
        versions: [String; 2],
        settings: &str,
        has_refused_write: bool,
    ) -> bool {
        let file = RenamedFile {
            to: to.into(),
            change: DiskChangeId(0),
            was_synced: false,
            versions: versions.map(String::into_bytes),
        };
        must_be_durable(
            &PersistenceSettings::parse(settings),
            &file,
            has_refused_write,
        )
    }

    #[test]
    fn every_file_that_a_restart_reads_is_promised_except_the_command_log() {
        for (to, expected) in [
            ("dump.rdb", true),
            ("server.conf", true),
            ("appendonlydir/appendonly.aof.manifest", true),
            ("appendonlydir/appendonly.aof.2.base.rdb", true),
            ("appendonlydir/appendonly.aof.2.incr.aof", false),
            ("temp-rewriteaof-bg-7.aof", false),
        ] {
            assert_eq!(
                is_promised(to, Default::default(), "", false),
                expected,
                "{to}"
            );
        }
    }

    #[test]
    fn nodes_conf_is_promised_only_with_a_vote_or_a_new_own_epoch() {
        let conf = |role: &str, own: u32, current: u32, vote: u32| {
            format!(
                "id :0@0 myself,{role} - 0 0 {own} connected\n\
                 vars currentEpoch {current} lastVoteEpoch {vote}\n"
            )
        };
        for (new, expected) in [
            (conf("master", 1, 4, 4), true),
            (conf("master", 4, 4, 0), true),
            (conf("master", 1, 4, 0), false),
            (conf("slave", 4, 4, 0), false),
        ] {
            let versions = [conf("master", 1, 3, 0), new.clone()];
            let waiver = "cluster-config-save-behavior best-effort";
            let promised = |settings, has_refused_write| {
                is_promised("nodes.conf", versions.clone(), settings, has_refused_write)
            };
            assert!(!promised(waiver, true), "{new}");
            assert_eq!(
                [promised(waiver, false), promised("", true)],
                [expected; 2],
                "{new}"
            );
        }
    }
}
