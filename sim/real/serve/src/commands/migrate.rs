//! `MIGRATE`, and the commands that list a slot's keys (8.0.1, cluster.c).

use rebound_sim::valkey::{
    AddressBook, Command, ErrorKind, ExternalCommandOutcome, HASH_SLOTS, HashSlot,
    MigrateArguments, NodeId,
};

use super::{CommandCall, CommandError, HandlerResult, Node, integer};
use crate::resp::{Arg, RespFrame};

/// The index of the first option of `MIGRATE`.
const FIRST_OPTION: usize = 6;

/// Returns the number of arguments that an option of `MIGRATE` takes, other than `KEYS`.
fn option_arguments(option: &Arg) -> usize {
    usize::from(option.is_keyword("auth")) + 2 * usize::from(option.is_keyword("auth2"))
}

/// `migrateGetKeys` (8.0.1, db.c): returns the keys after `KEYS`, or else the single key.
pub(super) fn keys_of(args: &[Arg]) -> Option<&[Arg]> {
    let mut index = FIRST_OPTION;
    while let Some(option) = args.get(index) {
        if option.is_keyword("keys") {
            return args.get(index + 1..).filter(|_| args[3].is_empty());
        }
        index += 1 + option_arguments(option);
    }
    args.get(3..4)
}

fn keys_in_slot(call: &CommandCall, node: &Node, invalid: &str) -> Result<Vec<u32>, CommandError> {
    let slot = u16::try_from(integer(&call.args[2])?)
        .ok()
        .filter(|slot| *slot < HASH_SLOTS);
    let slot = HashSlot(slot.ok_or_else(|| CommandError::err(invalid))?);
    let keys = node.server().keys_in_slot(slot);
    keys.ok_or(ErrorKind::ClusterDisabled.into())
}

pub(super) fn countkeysinslot(call: &mut CommandCall, node: &mut Node) -> HandlerResult {
    let keys = keys_in_slot(call, node, "Invalid slot")?;
    Ok(RespFrame::number(call.names_of(keys).len()))
}

pub(super) fn getkeysinslot(call: &mut CommandCall, node: &mut Node) -> HandlerResult {
    const INVALID: &str = "Invalid slot or number of keys";
    let keys = keys_in_slot(call, node, INVALID)?;
    let count = usize::try_from(integer(&call.args[3])?).map_err(|_| CommandError::err(INVALID))?;
    let names = call.names_of(keys).into_iter().take(count);
    Ok(RespFrame::array(names.map(RespFrame::Bulk)))
}

/// `migrateCommand`. The server sends the keys, and then calls this again for the reply.
pub(super) fn migrate(call: &mut CommandCall, node: &mut Node) -> HandlerResult {
    if let Some(result) = node.migrate_result() {
        let address = |address| call.announced().host_and_port(address);
        return match result {
            Ok(()) => Ok(RespFrame::OK),
            Err(error) => Err(CommandError::Usage(error.text(address))),
        };
    }

    let (copy, replace) = parse_options(call.args)?;
    let timeout = integer(&call.args[5])?;
    let database = integer(&call.args[4])?;

    let mut keys = Vec::new();
    for name in keys_of(call.args).unwrap_or_default() {
        if call.get(node, name).is_some() {
            keys.push(call.key(name)?);
        }
    }
    if keys.is_empty() {
        return Ok(RespFrame::Status("NOKEY"));
    }

    let is_modelled = node.cluster().is_some()
        && node.may_block()
        && database == 0
        && keys.len() <= u16::MAX.into();
    let Some(target) = find_target(call).filter(|_| is_modelled) else {
        return Err(CommandError::Unknown {
            what: "MIGRATE other than directly between the nodes of a cluster".to_owned(),
            text: "ERR Rebound runs MIGRATE only between the nodes of a cluster, outside \
                   transactions and scripts"
                .to_owned(),
        });
    };
    let command = Command::Migrate(MigrateArguments {
        target,
        keys: node.list_keys(&keys),
        timeout_ms: u32::try_from(timeout.max(0)).unwrap_or(u32::MAX),
        copy,
        replace,
    });
    Err(CommandError::Deferred(ExternalCommandOutcome::Execute(
        command,
    )))
}

/// Returns whether `MIGRATE` has `COPY`, and whether it has `REPLACE`. A login is not checked.
fn parse_options(args: &[Arg]) -> Result<(bool, bool), CommandError> {
    let mut copy = false;
    let mut replace = false;
    let mut index = FIRST_OPTION;
    while let Some(option) = args.get(index) {
        index += 1 + option_arguments(option);
        match &*option.to_keyword() {
            "copy" => copy = true,
            "replace" => replace = true,
            "auth" | "auth2" if index <= args.len() => {}
            "keys" if args[3].is_empty() => break,
            "keys" => {
                return Err(CommandError::err(
                    "When using MIGRATE KEYS option, the key argument must be set to the empty string",
                ));
            }
            _ => return Err(ErrorKind::Syntax.into()),
        }
    }
    Ok((copy, replace))
}

/// Returns the node at the host and port of a `MIGRATE`.
fn find_target(call: &CommandCall) -> Option<NodeId> {
    let wanted = format!("{}:{}", call.args[1], call.args[2]);
    let mut nodes = call.config.plan.buses();
    nodes.find(|node| call.announced().host_and_port(AddressBook::of(*node)) == wanted)
}
