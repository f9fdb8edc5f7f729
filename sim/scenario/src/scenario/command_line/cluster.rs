//! `CLUSTER …`, as an operator types it.

use super::{integer, usage};
use rebound_server::text::{no_such, quoted};
use rebound_server::valkey::{
    AddressBook, ClusterFailover, Command, HASH_SLOTS, HashSlot, NodeId, Relation, SetSlot,
    SlotRange,
};

/// Reads what follows `CLUSTER`.
///
/// # Errors
/// A sentence that says what is wrong.
pub(super) fn command(arguments: &[&str], addresses: &AddressBook) -> Result<Command, String> {
    let Some((subcommand, arguments)) = arguments.split_first() else {
        return Err(usage("CLUSTER", "a subcommand", "CLUSTER FAILOVER FORCE"));
    };
    match (subcommand.to_ascii_uppercase().as_str(), arguments) {
        ("FAILOVER", []) => Ok(Command::ClusterFailover(ClusterFailover::Agreed)),
        ("FAILOVER", [how]) => match how.to_ascii_uppercase().as_str() {
            "FORCE" => Ok(Command::ClusterFailover(ClusterFailover::Force)),
            "TAKEOVER" => Ok(Command::ClusterFailover(ClusterFailover::Takeover)),
            _ => {
                let known = ["FORCE", "TAKEOVER"];
                Err(no_such("kind of CLUSTER FAILOVER", "kinds", how, &known))
            }
        },
        ("FAILOVER", _) => Err(usage(
            "CLUSTER FAILOVER",
            "FORCE, TAKEOVER or nothing",
            "CLUSTER FAILOVER",
        )),
        ("SLOTS", []) => Ok(Command::ClusterSlots),
        ("NODES", []) => Ok(Command::ClusterNodes),
        ("SHARDS", []) => Ok(Command::ClusterShards),
        (what @ ("SLOTS" | "NODES" | "SHARDS"), _) => {
            Err(format!("CLUSTER {what} takes no arguments"))
        }
        ("SETSLOT", [slot, what @ ..]) => {
            let what = set_slot(what, addresses)?;
            Ok(Command::ClusterSetSlot(hash_slot(slot)?, what))
        }
        ("SETSLOT", []) => Err(usage("CLUSTER SETSLOT", SETSLOT_TAKES, SETSLOT)),
        ("MIGRATESLOTS", what) => migrate_slots(what, addresses),
        ("CANCELSLOTMIGRATIONS", []) => Ok(Command::ClusterCancelSlotMigrations),
        ("BUMPEPOCH", []) => Ok(Command::ClusterBumpEpoch),
        ("MEET", [host, port]) => meet(host, port, addresses),
        ("MEET", _) => Err(usage(
            "CLUSTER MEET",
            "a node's name and its port",
            "CLUSTER MEET b 6379",
        )),
        ("FORGET", [name]) => {
            named(name, addresses).map(|node| Command::ClusterPeer(Relation::Forget, node))
        }
        ("REPLICATE", [name]) => {
            named(name, addresses).map(|node| Command::ClusterPeer(Relation::Replicate, node))
        }
        (what @ ("FORGET" | "REPLICATE"), _) => {
            let what = format!("CLUSTER {what}");
            Err(usage(&what, "a node's name", &format!("{what} b")))
        }
        (what @ ("CANCELSLOTMIGRATIONS" | "BUMPEPOCH"), _) => {
            Err(format!("CLUSTER {what} takes no arguments"))
        }
        (_, _) => {
            let known = [
                "FAILOVER",
                "SETSLOT",
                "SLOTS",
                "NODES",
                "SHARDS",
                "MIGRATESLOTS",
                "CANCELSLOTMIGRATIONS",
                "BUMPEPOCH",
                "MEET",
                "FORGET",
                "REPLICATE",
            ];
            Err(no_such(
                "subcommand of CLUSTER",
                "subcommands",
                subcommand,
                &known,
            ))
        }
    }
}

const SETSLOT_TAKES: &str =
    "a slot, then MIGRATING, IMPORTING or NODE with a node's name, or STABLE";
const SETSLOT: &str = "CLUSTER SETSLOT 7000 MIGRATING b";

fn set_slot(what: &[&str], addresses: &AddressBook) -> Result<SetSlot, String> {
    let [how, node @ ..] = what else {
        return Err(usage("CLUSTER SETSLOT", SETSLOT_TAKES, SETSLOT));
    };
    let make: fn(NodeId) -> SetSlot = match how.to_ascii_uppercase().as_str() {
        "MIGRATING" => SetSlot::Migrating,
        "IMPORTING" => SetSlot::Importing,
        "NODE" => SetSlot::Node,
        "STABLE" if node.is_empty() => return Ok(SetSlot::Stable),
        "STABLE" => return Err("CLUSTER SETSLOT … STABLE takes no node".to_owned()),
        _ => {
            let known = ["MIGRATING", "IMPORTING", "NODE", "STABLE"];
            return Err(no_such("kind of CLUSTER SETSLOT", "kinds", how, &known));
        }
    };
    let [name] = node else {
        return Err(usage("CLUSTER SETSLOT", SETSLOT_TAKES, SETSLOT));
    };
    named(name, addresses).map(make)
}

fn named(name: &str, addresses: &AddressBook) -> Result<NodeId, String> {
    let nodes: Vec<(NodeId, &str)> = addresses.nodes().collect();
    let found = nodes.iter().find(|(_, host)| *host == name);
    found.map(|(node, _)| *node).ok_or_else(|| {
        let names: Vec<&str> = nodes.iter().map(|(_, host)| *host).collect();
        no_such("node", "nodes", name, &names)
    })
}

/// The bus has no address of its own here, so the node's is enough.
fn meet(host: &str, port: &str, addresses: &AddressBook) -> Result<Command, String> {
    let node = named(host, addresses)?;
    let own = addresses.entry(AddressBook::of(node)).port;
    if integer(port) == Some(own.into()) {
        Ok(Command::ClusterPeer(Relation::Meet, node))
    } else {
        Err(format!(
            "CLUSTER MEET with port {}: expected {own}, where {host} listens",
            quoted(port)
        ))
    }
}

/// One range towards one node; Valkey takes several of both.
fn migrate_slots(what: &[&str], addresses: &AddressBook) -> Result<Command, String> {
    let [slotsrange, first, last, node, name] = what else {
        return Err(usage(
            "CLUSTER MIGRATESLOTS",
            "SLOTSRANGE, a first and a last slot, NODE and a node's name",
            "CLUSTER MIGRATESLOTS SLOTSRANGE 1000 2000 NODE b",
        ));
    };
    for (word, known) in [(slotsrange, "SLOTSRANGE"), (node, "NODE")] {
        if !word.eq_ignore_ascii_case(known) {
            let what = "CLUSTER MIGRATESLOTS keyword";
            return Err(no_such(what, "words", word, &["SLOTSRANGE", "NODE"]));
        }
    }
    let slots = SlotRange {
        first: hash_slot(first)?,
        last: hash_slot(last)?,
    };
    if slots.first > slots.last {
        return Err(format!(
            "slots {first} to {last}: the first is greater than the last"
        ));
    }
    Ok(Command::ClusterMigrateSlots(slots, named(name, addresses)?))
}

fn hash_slot(text: &str) -> Result<HashSlot, String> {
    integer(text)
        .and_then(|slot| u16::try_from(slot).ok())
        .filter(|slot| *slot < HASH_SLOTS)
        .map(HashSlot)
        .ok_or_else(|| format!("slot {}: expected 0 to {}", quoted(text), HASH_SLOTS - 1))
}
