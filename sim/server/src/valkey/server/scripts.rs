//! What scripts do once the gates have let their command pass.

use super::{ConnSlot, Server, Turn};
use crate::valkey::behaviour::Wording;
use crate::valkey::error::ErrorKind;
use crate::valkey::message::{Reply, WriteId};
use crate::valkey::replication::ReplOp;
use crate::valkey::script::Script;

impl Server {
    /// `EVAL`, `FCALL` and the like.
    pub(super) fn run_script(
        &mut self,
        slot: ConnSlot,
        script: Script,
        key: u32,
        turn: &mut Turn<'_>,
    ) -> Reply {
        match script {
            // In 6.2 a shebang is a line that Lua does not understand.
            Script::NoWritesGet | Script::ShebangSet(_)
                if !turn.behaviour.redis.scripts_declare =>
            {
                Reply::Error(ErrorKind::ScriptShebang)
            }
            Script::Get
            | Script::NoWritesGet
            | Script::RoGet
            | Script::FunctionGet
            | Script::FunctionRoGet => self.get(key, turn),
            Script::Set(write) => match self.may_write_in_script(turn) {
                Ok(()) => self.script_sets(slot, key, write, turn),
                Err(error) => Reply::Error(error),
            },
            // The gates have looked at what it declares.
            Script::ShebangSet(write) | Script::FunctionSet(write) => {
                self.script_sets(slot, key, write, turn)
            }
        }
    }

    fn script_sets(
        &mut self,
        slot: ConnSlot,
        key: u32,
        write: WriteId,
        turn: &mut Turn<'_>,
    ) -> Reply {
        self.write(slot, ReplOp::Set(key, write), turn)
    }

    /// `scriptVerifyWriteCommandAllow` (8.0.1, script.c; in 6.2 `luaRedisGenericCommand`): no gate
    /// knows that a script without a shebang writes, so it learns of it when it does. `server.call`
    /// adds to the error where in the script that was; in 6.2 it stands in front of the error.
    pub(super) fn may_write_in_script(&self, turn: &Turn<'_>) -> Result<(), ErrorKind> {
        let wording = turn.behaviour.wording;
        if self.primary.is_some() {
            // `scriptVerifyClusterState`: the slot is its primary's.
            if self.cluster.is_some()
                && (turn.behaviour.cluster.script_slots_first || !turn.config.replica_read_only)
            {
                return Err(match wording {
                    Wording::V6_2 => ErrorKind::ScriptRaisedNonLocal,
                    Wording::V7_2 | Wording::V8 | Wording::V9_0 => ErrorKind::ScriptNonLocal,
                    Wording::V9_1 => ErrorKind::ScriptNonLocalUnnamed,
                });
            }
            if !turn.config.replica_read_only {
                return Ok(());
            }
            return Err(match wording {
                Wording::V6_2 => ErrorKind::ScriptRaisedReadOnly,
                Wording::V7_2 | Wording::V8 | Wording::V9_0 => ErrorKind::ScriptReadOnly,
                Wording::V9_1 => ErrorKind::ScriptReadOnlyUnnamed,
            });
        }
        let wanted = turn.config.min_replicas_to_write;
        if wanted == 0 || self.good_replicas(turn) >= wanted {
            return Ok(());
        }
        Err(match wording {
            Wording::V6_2 => ErrorKind::ScriptRaisedNoReplicas,
            Wording::V7_2 | Wording::V8 | Wording::V9_0 => ErrorKind::ScriptNoReplicas,
            Wording::V9_1 => ErrorKind::ScriptNoReplicasUnnamed,
        })
    }
}
