//! Handlers that pass real clients' transactions and `WAIT` to the model (multi.c, replication.c).

use rebound_sim::valkey::{Command, ExternalCommandOutcome};

use super::{CommandCall, CommandError, HandlerResult, Node, integer, native};
use crate::resp::RespFrame;

pub(super) fn multi(_: &mut CommandCall, node: &mut Node) -> HandlerResult {
    native(node, Command::Multi)
}

pub(super) fn exec(_: &mut CommandCall, _: &mut Node) -> HandlerResult {
    Err(CommandError::Deferred(ExternalCommandOutcome::Execute(
        Command::Exec,
    )))
}

pub(super) fn discard(_: &mut CommandCall, node: &mut Node) -> HandlerResult {
    native(node, Command::Discard)
}

pub(super) fn watch(call: &mut CommandCall, node: &mut Node) -> HandlerResult {
    for key in &call.args[1..] {
        native(node, Command::Watch(call.key(key)?))?;
    }
    Ok(RespFrame::OK)
}

pub(super) fn unwatch(_: &mut CommandCall, node: &mut Node) -> HandlerResult {
    native(node, Command::Unwatch)
}

pub(super) fn wait(call: &mut CommandCall, node: &mut Node) -> HandlerResult {
    let command = Command::Wait {
        replicas: integer(&call.args[1])?.clamp(0, u8::MAX.into()) as u8,
        timeout_ms: match call.args[2].to_integer() {
            Some(ms @ 0..) => ms.try_into().unwrap_or(u32::MAX),
            Some(_) => return Err(CommandError::err("timeout is negative")),
            None => {
                return Err(CommandError::err(
                    "timeout is not an integer or out of range",
                ));
            }
        },
    };
    if node.may_block() {
        Err(CommandError::Deferred(ExternalCommandOutcome::Execute(
            command,
        )))
    } else {
        native(node, command)
    }
}
