//! Execution of scripts and functions that have passed the checks of `processCommand`.

use super::{ConnSlot, EventLoopTurn, Server};
use crate::valkey::{ClusterHealth, ErrorKind, ErrorWording, ReplOp, Reply, Script};

impl Server {
    /// `EVAL`, `FCALL` and their variants.
    pub(super) fn run_script(
        &mut self,
        slot: ConnSlot,
        script: Script,
        key: u32,
        turn: &mut EventLoopTurn<'_>,
    ) -> Reply {
        // `scriptPrepareForRun` (8.0.1, script.c:209). Outside `EXEC`, the gate has checked this.
        if self.refuses_stale_data(turn) {
            return Reply::Error(ErrorKind::MasterDown);
        }

        match script {
            // In 6.2 a shebang is a Lua syntax error.
            Script::NoWritesGet | Script::ShebangSet(_) if !turn.version.redis.scripts_declare => {
                Reply::Error(ErrorKind::ScriptShebang)
            }
            Script::Get
            | Script::NoWritesGet
            | Script::RoGet
            | Script::FunctionGet
            | Script::FunctionRoGet => self.get(key, turn),
            Script::Set(write) => match self.may_write_in_script(slot, turn) {
                Ok(()) => self.write(slot, ReplOp::Set(key, write), turn),
                Err(error) => Reply::Error(error),
            },
            // The gates have already checked the declared flags.
            Script::ShebangSet(write) | Script::FunctionSet(write) => {
                self.write(slot, ReplOp::Set(key, write), turn)
            }
        }
    }

    /// `scriptVerifyWriteCommandAllow` (8.0.1, script.c; `luaRedisGenericCommand` in 6.2). The
    /// gates cannot know that a script without a shebang writes, so the write itself is checked.
    /// `server.call` appends the script location to the error, and 6.2 prepends it.
    pub(super) fn may_write_in_script(
        &self,
        slot: ConnSlot,
        turn: &EventLoopTurn<'_>,
    ) -> Result<(), ErrorKind> {
        let wording = turn.version.wording;
        if self.primary.is_some() {
            // `scriptVerifyClusterState`: the slot belongs to the node's primary. A script inherits
            // `ASKING`, so it passes in a slot that is being imported (`VM_Call`, 9.1.2, module.c:6797).
            if self.cluster.is_some()
                && !self.clients[slot.0 as usize].uses_imported_slot
                && (turn.version.cluster.script_slots_first || !turn.config.replica_read_only)
            {
                return Err(match wording {
                    ErrorWording::V6_2 => ErrorKind::ScriptRaisedNonLocal,
                    ErrorWording::V7_2 | ErrorWording::V8 | ErrorWording::V9_0 => {
                        ErrorKind::ScriptNonLocal
                    }
                    ErrorWording::V9_1 => ErrorKind::ScriptNonLocalUnnamed,
                });
            }

            if !turn.config.replica_read_only {
                return Ok(());
            }
            return Err(match wording {
                ErrorWording::V6_2 => ErrorKind::ScriptRaisedReadOnly,
                ErrorWording::V7_2 | ErrorWording::V8 | ErrorWording::V9_0 => {
                    ErrorKind::ScriptReadOnly
                }
                ErrorWording::V9_1 => ErrorKind::ScriptReadOnlyUnnamed,
            });
        }

        // If the cluster is down and replicas are lacking too, the version decides the error.
        let lacks_replicas = self.lacks_good_replicas(turn.config);
        let is_down = self
            .cluster_health()
            .is_some_and(|state| state != ClusterHealth::Ok);
        if is_down
            && turn.config.cluster_allow_reads_when_down
            && (turn.version.cluster.script_slots_first || !lacks_replicas)
        {
            return Err(match wording {
                ErrorWording::V6_2 | ErrorWording::V7_2 | ErrorWording::V8 | ErrorWording::V9_0 => {
                    ErrorKind::ScriptClusterDown
                }
                ErrorWording::V9_1 => ErrorKind::ScriptClusterDownUnnamed,
            });
        }

        if !lacks_replicas {
            return Ok(());
        }
        Err(match wording {
            ErrorWording::V6_2 => ErrorKind::ScriptRaisedNoReplicas,
            ErrorWording::V7_2 | ErrorWording::V8 | ErrorWording::V9_0 => {
                ErrorKind::ScriptNoReplicas
            }
            ErrorWording::V9_1 => ErrorKind::ScriptNoReplicasUnnamed,
        })
    }
}
