//! Transactions and `WAIT`, which are the model's own (multi.c, replication.c).

use rebound_sim::valkey::{Command, Outcome};

use super::{Answer, Call, Halt, Node, integer, native};
use crate::resp::Frame;

pub(super) fn multi(_: &mut Call, node: &mut Node) -> Answer {
    native(node, Command::Multi)
}

pub(super) fn exec(_: &mut Call, _: &mut Node) -> Answer {
    Err(Halt::Deferred(Outcome::Execute(Command::Exec)))
}

pub(super) fn discard(_: &mut Call, node: &mut Node) -> Answer {
    native(node, Command::Discard)
}

pub(super) fn watch(call: &mut Call, node: &mut Node) -> Answer {
    for key in &call.words[1..] {
        native(node, Command::Watch(call.key(key)?))?;
    }
    Ok(Frame::OK)
}

pub(super) fn unwatch(_: &mut Call, node: &mut Node) -> Answer {
    native(node, Command::Unwatch)
}

pub(super) fn wait(call: &mut Call, node: &mut Node) -> Answer {
    let command = Command::Wait {
        replicas: integer(&call.words[1])?.clamp(0, u8::MAX.into()) as u8,
        timeout_ms: match call.words[2].integer() {
            Some(ms @ 0..) => ms.try_into().unwrap_or(u32::MAX),
            Some(_) => return Err(Halt::err("timeout is negative")),
            None => return Err(Halt::err("timeout is not an integer or out of range")),
        },
    };
    if node.may_block() {
        Err(Halt::Deferred(Outcome::Execute(command)))
    } else {
        native(node, command)
    }
}
