//! Formats Valkey commands as text for the readable event log.

use super::text::KeyName;
use super::{Describe, DescriptionBuffer, append, format_epoch, format_replid};
use rebound_sim::scenario::DisplayNames;
use rebound_sim::sentinel::{self, HELLO};
use rebound_sim::valkey::codec::{self, CommandToken};
use rebound_sim::valkey::{Addr, AddressBook, Command, SyncSlotsSubcommand};

fn host_and_port(names: DisplayNames<'_>, addr: Addr) -> String {
    let entry = names.addresses().entry(addr);
    format!("{} {}", entry.host, entry.port)
}

/// Formats a command as an operator would type it, without its values.
impl Describe for Command {
    fn append_to(self, text: &mut DescriptionBuffer<'_>) {
        let names = text.names;
        if let Some(description) = describe_special(self, names) {
            return append!(text, description);
        }
        let mut separator = "";
        let printed = codec::print(self, |token| {
            let gap = std::mem::replace(&mut separator, " ");
            match token {
                CommandToken::Keywords(words) => append!(text, gap, words),
                CommandToken::Text(value) if value.is_empty() || value.contains(' ') => {
                    append!(text, " \"", value, "\"");
                }
                CommandToken::Text(value) => append!(text, gap, value),
                CommandToken::Number(number) => append!(text, gap, number),
                CommandToken::Key(key) => append!(text, gap, KeyName(key)),
                CommandToken::Channel(channel) => append!(text, " channel:", channel),
                CommandToken::Address(addr) => append!(text, gap, host_and_port(names, addr)),
                CommandToken::Node(node) => append!(text, gap, names.node(node)),
                CommandToken::Value(_) | CommandToken::Filler(_) => {}
            }
        });
        if printed.is_err() {
            append!(text, self.kind().name());
        }
    }
}

/// Describes a command whose arguments the codec lacks, or prints at a length that would clutter a
/// story.
#[expect(
    clippy::wildcard_enum_match_arm,
    reason = "the codec prints all other commands"
)]
fn describe_special(command: Command, names: DisplayNames<'_>) -> Option<String> {
    let name = command.kind().name();
    Some(match command {
        Command::MGet(key, more) => format!("MGET {} and {more} more", names.key(key)),
        Command::Script(_, key) => format!("{name} {}", names.key(key)),
        Command::Subscribe(HELLO) | Command::Hello(_) => format!("{name} __sentinel__:hello"),
        Command::Subscribe(_) | Command::Publish(_) => format!("{name} channel:{}", command.key()?),
        Command::Sentinel(query) => sentinel_query(names, query),
        Command::FailoverMalformed(_) => "FAILOVER with unreadable arguments".to_owned(),
        Command::ReplConfAddress(addr) => {
            let port = names.addresses().entry(addr).port;
            format!("REPLCONF listening-port {port}")
        }
        Command::ForwardedFor { hops, .. } => format!("the header of forward {hops}"),
        Command::ReplConfCapa => "REPLCONF capa eof capa psync2".to_owned(),
        Command::ReplConfVersion | Command::ReplConfRdbVersion(_) => "REPLCONF version".to_owned(),
        Command::ReplConfCapaDualChannel => {
            "REPLCONF capa eof capa psync2 capa dual-channel".to_owned()
        }
        Command::ClusterMigrateSlots(slots, to) => {
            format!("{name} SLOTSRANGE {slots} NODE {}", names.node(to))
        }
        Command::ClusterSyncSlots(message) => sync_slots(message),
        Command::ReplNewline => "a keepalive newline".to_owned(),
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
            epoch: sent,
        } => {
            let failover = if failover {
                " FAILOVER (\"take over\")"
            } else {
                ""
            };
            format!(
                "PSYNC {} {offset}{failover}{}",
                format_replid(id),
                format_epoch(sent)
            )
        }
        Command::ClusterPeer(_, node) => format!("{name} {}", names.node(node)),
        Command::ClientCapaUnknown => "CLIENT CAPA of an unknown name".to_owned(),
        Command::ClientCapaBare => "CLIENT CAPA without a name".to_owned(),
        // A real client's command, whose text is in the recording (`visit`).
        Command::Module(_, call) => {
            let request = names.visit().and_then(|visit| visit.request(call));
            request.unwrap_or(name).to_owned()
        }
        _ => return None,
    })
}

/// Describes a message between the source and the target of a slot migration.
fn sync_slots(message: SyncSlotsSubcommand) -> String {
    let what = match message {
        SyncSlotsSubcommand::Establish { slots, .. } => {
            return format!("CLUSTER SYNCSLOTS ESTABLISH {slots}");
        }
        SyncSlotsSubcommand::Snapshot(_) => return "the keys of the slots".to_owned(),
        SyncSlotsSubcommand::Write(_) => return "a write on one of the slots".to_owned(),
        SyncSlotsSubcommand::Ack => "ACK",
        SyncSlotsSubcommand::RequestPause => "REQUEST-PAUSE",
        SyncSlotsSubcommand::Paused => "PAUSED",
        SyncSlotsSubcommand::RequestFailover => "REQUEST-FAILOVER",
        SyncSlotsSubcommand::FailoverGranted => "FAILOVER-GRANTED",
    };
    format!("CLUSTER SYNCSLOTS {what}")
}

fn sentinel_query(names: DisplayNames<'_>, query: sentinel::SentinelQuery) -> String {
    match query {
        sentinel::SentinelQuery::IsPrimaryDown {
            primary,
            epoch,
            candidate,
        } => {
            let candidate = candidate.map_or("*".to_owned(), |id| names.sentinel(id));
            let primary = host_and_port(names, AddressBook::of(primary));
            format!("SENTINEL is-master-down-by-addr {primary} {epoch} {candidate}")
        }
        sentinel::SentinelQuery::PrimaryAddress => {
            format!(
                "SENTINEL get-master-addr-by-name {}",
                names.sentinel_service()
            )
        }
        sentinel::SentinelQuery::Primaries => "SENTINEL masters".to_owned(),
    }
}
