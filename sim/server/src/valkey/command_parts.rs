//! A command's kind, keys and write, whatever its arguments are called.

use super::command::{CallId, Command, Relation};
use super::command_table::CommandKind;
use super::message::WriteId;

/// What a command is, whatever its arguments are called: its kind, its keys and its write.
#[derive(Copy, Clone, Debug)]
struct Parts {
    kind: CommandKind,
    /// Its first key, and how many more follow it.
    keys: Option<(u32, u8)>,
    write: Option<WriteId>,
}

impl Parts {
    /// Of a command without a key.
    const fn of(kind: CommandKind) -> Parts {
        Parts {
            kind,
            keys: None,
            write: None,
        }
    }

    /// Of a command on one key.
    const fn on(kind: CommandKind, key: u32) -> Parts {
        Parts {
            keys: Some((key, 0)),
            ..Parts::of(kind)
        }
    }

    /// The command carries this write.
    const fn writing(self, write: WriteId) -> Parts {
        Parts {
            write: Some(write),
            ..self
        }
    }
}

impl Command {
    /// The one place that says which kind, keys and write a command has.
    #[inline(always)]
    const fn parts(self) -> Parts {
        use CommandKind as Kind;
        match self {
            Command::Get(key) => Parts::on(Kind::Get, key),
            Command::MGet(key, more) => Parts {
                keys: Some((key, more)),
                ..Parts::of(Kind::MGet)
            },
            Command::Set(key, write) => Parts::on(Kind::Set, key).writing(write),
            Command::Incr(key, write) => Parts::on(Kind::Incr, key).writing(write),
            Command::Del(key, write) => Parts::on(Kind::Del, key).writing(write),
            Command::LPush(key, write) => Parts::on(Kind::LPush, key).writing(write),
            Command::BlPop { key, write, .. } => Parts::on(Kind::BlPop, key).writing(write),
            Command::Multi => Parts::of(Kind::Multi),
            Command::Exec => Parts::of(Kind::Exec),
            Command::Discard => Parts::of(Kind::Discard),
            Command::Subscribe(_) => Parts::of(Kind::Subscribe),
            Command::Publish(_) | Command::Hello(_) => Parts::of(Kind::Publish),
            Command::Sentinel(_) => Parts::of(Kind::Sentinel),
            Command::Ping => Parts::of(Kind::Ping),
            Command::Info => Parts::of(Kind::Info),
            Command::Role => Parts::of(Kind::Role),
            Command::Wait { .. } => Parts::of(Kind::Wait),
            Command::ClientCapa | Command::ClientCapaUnknown | Command::ClientCapaBare => {
                Parts::of(Kind::ClientCapa)
            }
            Command::ClientPause(..) => Parts::of(Kind::ClientPause),
            Command::ClientUnpause => Parts::of(Kind::ClientUnpause),
            Command::ClientKill(_) => Parts::of(Kind::ClientKill),
            Command::ConfigRewrite => Parts::of(Kind::ConfigRewrite),
            Command::ConfigSet(_) => Parts::of(Kind::ConfigSet),
            Command::ReadOnly => Parts::of(Kind::ReadOnly),
            Command::ReadWrite => Parts::of(Kind::ReadWrite),
            Command::Failover { .. } | Command::FailoverAbort | Command::FailoverMalformed(_) => {
                Parts::of(Kind::Failover)
            }
            Command::ReplicaOf(_) => Parts::of(Kind::ReplicaOf),
            Command::ReplConfAddress(_)
            | Command::ReplConfCapa
            | Command::ReplConfCapaDualChannel
            | Command::ReplConfVersion
            | Command::ReplConfAck(_) => Parts::of(Kind::ReplConf),
            Command::Psync { .. } => Parts::of(Kind::Psync),
            Command::Asking => Parts::of(Kind::Asking),
            Command::ClusterSlots => Parts::of(Kind::ClusterSlots),
            Command::Shutdown(_) | Command::ShutdownAbort => Parts::of(Kind::Shutdown),
            Command::ClusterNodes => Parts::of(Kind::ClusterNodes),
            Command::ClusterShards => Parts::of(Kind::ClusterShards),
            Command::ClusterFailover(_) => Parts::of(Kind::ClusterFailover),
            Command::ClusterSetSlot(..) => Parts::of(Kind::ClusterSetSlot),
            Command::ClusterMigrateSlots(..) => Parts::of(Kind::ClusterMigrateSlots),
            Command::ClusterCancelSlotMigrations => Parts::of(Kind::ClusterCancelSlotMigrations),
            Command::ClusterBumpEpoch => Parts::of(Kind::ClusterBumpEpoch),
            Command::ClusterPeer(Relation::Meet, _) => Parts::of(Kind::ClusterMeet),
            Command::ClusterPeer(Relation::Forget, _) => Parts::of(Kind::ClusterForget),
            Command::ClusterPeer(Relation::Replicate, _) => Parts::of(Kind::ClusterReplicate),
            Command::ClusterSyncSlots(_) => Parts::of(Kind::ClusterSyncSlots),
            Command::Script(script, key) => Parts {
                write: script.write(),
                ..Parts::on(script.command(), key)
            },
            Command::RPush(key, write) => Parts::on(Kind::RPush, key).writing(write),
            Command::XAdd(key, write) => Parts::on(Kind::XAdd, key).writing(write),
            Command::XRead(key) | Command::XReadBlock { key, .. } => Parts::on(Kind::XRead, key),
            Command::PfCount(key) => Parts::on(Kind::PfCount, key),
            Command::ObjectEncoding(key) => Parts::on(Kind::ObjectEncoding, key),
            // Nobody asks later what became of it.
            Command::PExpire(key, _) => Parts::on(Kind::PExpire, key),
            Command::DbSize => Parts::of(Kind::DbSize),
            Command::Scan => Parts::of(Kind::Scan),
            Command::Keys => Parts::of(Kind::Keys),
            Command::FlushAll(write) => Parts::of(Kind::FlushAll).writing(write),
            Command::Watch(key) => Parts::on(Kind::Watch, key),
            Command::Unwatch => Parts::of(Kind::Unwatch),
            Command::Reset => Parts::of(Kind::Reset),
            Command::ClientUnblock(..) => Parts::of(Kind::ClientUnblock),
            Command::Auth => Parts::of(Kind::Auth),
            // The module knows its keys.
            Command::Module(kind, _) => Parts::of(kind),
        }
    }

    /// The command without its arguments.
    #[inline(always)]
    pub const fn kind(self) -> CommandKind {
        self.parts().kind
    }

    /// The keys that the command is about, if it is about any.
    #[inline]
    pub fn keys(self) -> Option<std::ops::RangeInclusive<u32>> {
        let (first, more) = self.parts().keys?;
        Some(first..=first.saturating_add(u32::from(more)))
    }

    /// The key that the command reads or writes; the first of an `MGET`.
    #[inline]
    pub const fn key(self) -> Option<u32> {
        match self.parts().keys {
            Some((first, _)) => Some(first),
            None => None,
        }
    }

    /// Which request of a real client it is, if it is one.
    pub const fn call(self) -> Option<CallId> {
        if let Command::Module(_, call) = self {
            Some(call)
        } else {
            None
        }
    }

    /// The write that the command carries.
    pub const fn write(self) -> Option<WriteId> {
        self.parts().write
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::valkey::command_table::Writes;
    use crate::valkey::script::Script;

    #[test]
    fn keys_follow_one_another() {
        assert_eq!(Command::MGet(5, 2).keys(), Some(5..=7));
        assert_eq!(Command::MGet(5, 2).key(), Some(5));
        assert_eq!(Command::Get(5).keys(), Some(5..=5));
        assert_eq!(Command::DbSize.keys(), None);
    }

    #[test]
    fn what_carries_a_write_is_said_to_write() {
        let write = WriteId(7);
        let pop = Command::BlPop {
            key: 1,
            timeout_ms: 0,
            write,
        };
        for command in [
            Command::Set(1, write),
            Command::Incr(1, write),
            Command::Del(1, write),
            Command::LPush(1, write),
            Command::RPush(1, write),
            Command::XAdd(1, write),
            Command::FlushAll(write),
            Command::Script(Script::Set(write), 1),
            Command::Script(Script::ShebangSet(write), 1),
            Command::Script(Script::FunctionSet(write), 1),
            pop,
        ] {
            assert_eq!(command.write(), Some(write), "{command:?}");
            assert_ne!(command.kind().writes(), Writes::Nothing, "{command:?}");
        }
        for script in [Script::Get, Script::NoWritesGet, Script::FunctionRoGet] {
            assert_eq!(Command::Script(script, 1).write(), None, "{script:?}");
        }
    }
}
