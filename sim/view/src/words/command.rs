//! How commands read in a story.

use super::{Phrase, Text, epoch, replid, say};
use rebound_sim::scenario::{MONITORED, Names};
use rebound_sim::sentinel::{self, EVENTS, HELLO};
use rebound_sim::valkey::{
    Addr, AddressBook, ClusterFailover, Command, NodeId, SetSlot, Shutdown, SlotRange, SyncSlots,
    UnblockReason,
};

fn host_and_port(names: Names<'_>, addr: Addr) -> String {
    names.address(addr).replacen(':', " ", 1)
}

/// A command with its arguments, as an operator would type it.
impl Phrase for Command {
    fn say(self, text: &mut Text<'_>) {
        command(self, text);
    }
}

fn command(command: Command, text: &mut Text<'_>) {
    let (names, name) = (text.names, command.kind().name());
    let words = match command {
        Command::MGet(key, more) => format!("MGET key:{key} and {more} more"),
        Command::BlPop {
            key, timeout_ms, ..
        } => format!("BLPOP key:{key} {}", seconds(timeout_ms)),
        Command::Subscribe(HELLO) => "SUBSCRIBE __sentinel__:hello".to_owned(),
        Command::Subscribe(EVENTS) => "PSUBSCRIBE *".to_owned(),
        Command::Hello(_) => "PUBLISH __sentinel__:hello".to_owned(),
        Command::Sentinel(query) => sentinels_query(names, query),
        Command::Subscribe(channel) => format!("SUBSCRIBE channel:{channel}"),
        Command::Publish(channel) => format!("PUBLISH channel:{channel}"),
        Command::Wait {
            replicas,
            timeout_ms,
        } => format!("WAIT {replicas} {timeout_ms}"),
        Command::ClientPause(kind, ms) => format!("{name} {ms} {}", kind.name()),
        Command::ClientKill(kind) => format!("{name} TYPE {}", kind.name()),
        Command::Failover {
            to,
            force,
            timeout_ms,
        } => failover_command(names, to, force, timeout_ms),
        Command::FailoverAbort | Command::ShutdownAbort => format!("{name} ABORT"),
        Command::FailoverMalformed(_) => "FAILOVER with unreadable arguments".to_owned(),
        Command::ReplicaOf(Some(addr)) => format!("REPLICAOF {}", host_and_port(names, addr)),
        Command::ReplicaOf(None) => "REPLICAOF NO ONE".to_owned(),
        Command::ReplConfAddress(addr) => {
            let port = names.address(addr);
            let port = port.rsplit(':').next().unwrap_or_default();
            format!("REPLCONF listening-port {port}")
        }
        Command::ReplConfCapa => "REPLCONF capa eof capa psync2".to_owned(),
        Command::ReplConfVersion => "REPLCONF version".to_owned(),
        Command::ReplConfCapaDualChannel => {
            "REPLCONF capa eof capa psync2 capa dual-channel".to_owned()
        }
        Command::ClusterFailover(how) => match how {
            ClusterFailover::Agreed => "CLUSTER FAILOVER".to_owned(),
            ClusterFailover::Force => "CLUSTER FAILOVER FORCE".to_owned(),
            ClusterFailover::Takeover => "CLUSTER FAILOVER TAKEOVER".to_owned(),
        },
        Command::ClusterSetSlot(slot, what) => {
            format!("CLUSTER SETSLOT {} {}", slot.0, set_slot(names, what))
        }
        Command::ClusterMigrateSlots(slots, to) => migrate_slots(names, slots, to),
        Command::ClusterSyncSlots(said) => sync_slots(said),
        Command::ReplConfAck(offset) => format!("REPLCONF ACK {offset}"),
        Command::Psync {
            replid: None,
            failover,
            ..
        } => format!("PSYNC ? -1{}", if failover { " FAILOVER" } else { "" }),
        Command::Psync {
            replid: Some(id),
            offset,
            failover,
            epoch: said,
        } => {
            let failover = if failover {
                " FAILOVER (\"take over\")"
            } else {
                ""
            };
            format!("PSYNC {} {offset}{failover}{}", replid(id), epoch(said))
        }
        Command::Get(key)
        | Command::Set(key, _)
        | Command::Incr(key, _)
        | Command::Del(key, _)
        | Command::LPush(key, _)
        | Command::Script(_, key)
        | Command::RPush(key, _)
        | Command::XAdd(key, _)
        | Command::XRead(key)
        | Command::PfCount(key)
        | Command::ObjectEncoding(key)
        | Command::Watch(key) => return say!(text, name, " key:", key),
        Command::XReadBlock { key, timeout_ms } => format!("XREAD BLOCK {timeout_ms} key:{key}"),
        Command::PExpire(key, ms) => format!("PEXPIRE key:{key} {ms}"),
        Command::ClientUnblock(id, reason) => match reason {
            UnblockReason::Timeout => format!("CLIENT UNBLOCK {id}"),
            UnblockReason::Error => format!("CLIENT UNBLOCK {id} ERROR"),
        },
        Command::ConfigSet(setting) => {
            format!("{name} {} {}", setting.parameter.name(), setting.text())
        }
        Command::ClusterPeer(_, node) => format!("{name} {}", names.node(node)),
        Command::ClientCapaUnknown => "CLIENT CAPA of an unknown name".to_owned(),
        Command::ClientCapaBare => "CLIENT CAPA without a name".to_owned(),
        Command::DbSize
        | Command::Scan
        | Command::Keys
        | Command::FlushAll(_)
        | Command::Unwatch
        | Command::Reset
        | Command::Auth
        | Command::Multi
        | Command::Exec
        | Command::Discard
        | Command::Ping
        | Command::Info
        | Command::Role
        | Command::ClientCapa
        | Command::ClientUnpause
        | Command::ConfigRewrite
        | Command::ReadOnly
        | Command::ReadWrite
        | Command::Asking
        | Command::ClusterSlots
        | Command::ClusterNodes
        | Command::ClusterShards
        | Command::ClusterCancelSlotMigrations
        | Command::ClusterBumpEpoch => return say!(text, name),
        Command::Shutdown(how) => shutdown(how),
        Command::Module(_, call) => {
            let said = names.visit().and_then(|visit| visit.request(call));
            said.unwrap_or(name).to_owned()
        }
    };
    say!(text, words);
}

fn failover_command(
    names: Names<'_>,
    to: Option<Addr>,
    force: bool,
    timeout_ms: Option<u32>,
) -> String {
    let mut text = "FAILOVER".to_owned();
    if let Some(to) = to {
        text.push_str(&format!(" TO {}", host_and_port(names, to)));
    }
    if force {
        text.push_str(" FORCE");
    }
    if let Some(ms) = timeout_ms {
        text.push_str(&format!(" TIMEOUT {ms}"));
    }
    text
}

fn set_slot(names: Names<'_>, what: SetSlot) -> String {
    match what {
        SetSlot::Migrating(node) => format!("MIGRATING {}", names.node(node)),
        SetSlot::Importing(node) => format!("IMPORTING {}", names.node(node)),
        SetSlot::Node(node) => format!("NODE {}", names.node(node)),
        SetSlot::Stable => "STABLE".to_owned(),
    }
}

fn migrate_slots(names: Names<'_>, slots: SlotRange, to: NodeId) -> String {
    let to = names.node(to);
    format!("CLUSTER MIGRATESLOTS SLOTSRANGE {slots} NODE {to}")
}

/// What the ends of a slot migration say to each other.
fn sync_slots(said: SyncSlots) -> String {
    let what = match said {
        SyncSlots::Establish { slots, .. } => {
            return format!("CLUSTER SYNCSLOTS ESTABLISH {slots}");
        }
        SyncSlots::Snapshot(_) => return "the keys of the slots".to_owned(),
        SyncSlots::Write(_) => return "a write on one of the slots".to_owned(),
        SyncSlots::Ack => "ACK",
        SyncSlots::RequestPause => "REQUEST-PAUSE",
        SyncSlots::Paused => "PAUSED",
        SyncSlots::RequestFailover => "REQUEST-FAILOVER",
        SyncSlots::FailoverGranted => "FAILOVER-GRANTED",
    };
    format!("CLUSTER SYNCSLOTS {what}")
}

fn shutdown(how: Shutdown) -> String {
    let Shutdown {
        nosave,
        now,
        failover,
    } = how;
    let words = [(nosave, " NOSAVE"), (now, " NOW"), (failover, " FAILOVER")];
    let said = words
        .iter()
        .filter(|(said, _)| *said)
        .map(|(_, word)| *word);
    ["SHUTDOWN"].into_iter().chain(said).collect()
}

fn seconds(ms: u32) -> String {
    if ms.is_multiple_of(1_000) {
        (ms / 1_000).to_string()
    } else {
        format!("{}.{:03}", ms / 1_000, ms % 1_000)
    }
}

/// What is asked of a Sentinel, as one would type it.
fn sentinels_query(names: Names<'_>, query: sentinel::Query) -> String {
    match query {
        sentinel::Query::IsPrimaryDown {
            primary,
            epoch,
            candidate,
        } => {
            let candidate = candidate.map_or("*".to_owned(), |id| names.sentinel(id));
            let primary = host_and_port(names, AddressBook::of(primary));
            format!("SENTINEL is-master-down-by-addr {primary} {epoch} {candidate}")
        }
        sentinel::Query::PrimaryAddress => {
            format!("SENTINEL get-master-addr-by-name {MONITORED}")
        }
        sentinel::Query::Primaries => "SENTINEL masters".to_owned(),
    }
}
