//! List commands, including the blocking ones (t_list.c).

use std::ops::Range;

use rebound_sim::valkey::{ErrorKind, ExternalCommandOutcome};

use super::lookup::wrong_arity;
use super::store::{List, ValueObject};
use super::{CommandCall, CommandError, HandlerResult, Node, integer};
use crate::resp::{Arg, RespFrame};

/// An end of a list.
#[derive(Copy, Clone, Debug)]
enum ListEnd {
    Left,
    Right,
}

impl ListEnd {
    /// Derives the end from the command's name, such as `LPUSH` or `BRPOP`.
    fn of(call: &CommandCall) -> ListEnd {
        if call.args[0].to_keyword().contains('l') {
            ListEnd::Left
        } else {
            ListEnd::Right
        }
    }

    fn named(arg: &Arg) -> Result<ListEnd, ErrorKind> {
        match &*arg.to_keyword() {
            "left" => Ok(ListEnd::Left),
            "right" => Ok(ListEnd::Right),
            _ => Err(ErrorKind::Syntax),
        }
    }

    fn push(self, list: &mut List, element: &Arg) {
        let place = match self {
            ListEnd::Left => list.first().map(|(place, _)| place - 1),
            ListEnd::Right => list.last().map(|(place, _)| place + 1),
        };
        list.insert_mut(place.unwrap_or(0), element.clone());
    }

    fn pop(self, list: &mut List) -> Option<Arg> {
        let (&place, element) = match self {
            ListEnd::Left => list.first(),
            ListEnd::Right => list.last(),
        }?;
        let element = element.clone();
        list.remove_mut(&place);
        Some(element)
    }
}

/// Converts an inclusive range of indexes to positions in the list. Negative indexes count from the
/// end.
fn position_range(list: &List, from: i64, to: i64) -> Range<i64> {
    let first = list.first().map_or(0, |(position, _)| *position);
    let length = list.size() as i64;
    let [from, to] = [from, to].map(|index| if index < 0 { index + length } else { index });
    let from = from.clamp(0, length);
    first + from..first + to.saturating_add(1).clamp(from, length)
}

/// `getTimeoutFromObjectOrReply` (timeout.c): parses seconds and returns milliseconds.
fn timeout(arg: &Arg) -> Result<u32, CommandError> {
    match arg.for_error_message().parse::<f64>() {
        Ok(seconds) if seconds < 0.0 => Err(CommandError::err("timeout is negative")),
        Ok(seconds) if seconds.is_finite() => Ok((seconds * 1e3).ceil() as u32),
        Ok(_) | Err(_) => Err(CommandError::err("timeout is not a float or out of range")),
    }
}

/// `blockForKeys`
fn block(call: &mut CommandCall, keys: &[Arg], timeout_ms: u32) -> HandlerResult {
    let keys = keys.iter().map(|key| call.key(key));
    let keys = keys.collect::<Result<_, _>>()?;
    Err(CommandError::Deferred(ExternalCommandOutcome::Block {
        keys,
        timeout_ms,
    }))
}

/// `LPUSH` and `RPUSH`
pub(super) fn push(call: &mut CommandCall, node: &mut Node) -> HandlerResult {
    let key = &call.args[1];
    let end = ListEnd::of(call);
    let mut list = call.list(node, key)?;
    for element in &call.args[2..] {
        end.push(&mut list, element);
    }
    let length = list.size();
    call.update(node, key, ValueObject::List(list))?;
    Ok(RespFrame::number(length))
}

/// Pops up to `count` elements from a list.
fn take(
    call: &mut CommandCall,
    node: &mut Node,
    key: &Arg,
    end: ListEnd,
    count: i64,
) -> Result<Vec<Arg>, CommandError> {
    let mut list = call.list(node, key)?;
    let taken: Vec<Arg> = (0..count).map_while(|_| end.pop(&mut list)).collect();
    if !taken.is_empty() {
        call.update(node, key, ValueObject::List(list))?;
    }
    Ok(taken)
}

/// `LPOP` and `RPOP`
pub(super) fn pop(call: &mut CommandCall, node: &mut Node) -> HandlerResult {
    let end = ListEnd::of(call);
    match call.args {
        [_, key] => Ok(take(call, node, key, end, 1)?.pop().into()),
        [_, key, count] => {
            let Some(count @ 0..) = count.to_integer() else {
                return Err(CommandError::err("value is out of range, must be positive"));
            };
            if call.get(node, key).is_none() {
                return Ok(RespFrame::NullArray);
            }
            let taken = take(call, node, key, end, count)?;
            Ok(RespFrame::array(taken.into_iter().map(RespFrame::Bulk)))
        }
        args => Err(CommandError::Usage(wrong_arity(&args[0].to_keyword()))),
    }
}

/// `BLPOP` and `BRPOP`
pub(super) fn blocking_pop(call: &mut CommandCall, node: &mut Node) -> HandlerResult {
    let last = call.args.len() - 1;
    let keys = &call.args[1..last];
    let timeout_ms = timeout(&call.args[last])?;

    for key in keys {
        if let Some(element) = take(call, node, key, ListEnd::of(call), 1)?.pop() {
            return Ok(RespFrame::array(
                [key.clone(), element].map(RespFrame::Bulk),
            ));
        }
    }

    if node.may_block() {
        block(call, keys, timeout_ms)
    } else {
        Ok(RespFrame::NullArray)
    }
}

/// `LMOVE`, `BLMOVE`, `RPOPLPUSH` and `BRPOPLPUSH`
pub(super) fn lmove(call: &mut CommandCall, node: &mut Node) -> HandlerResult {
    let source = &call.args[1];
    let target = &call.args[2];
    let (from, to, rest) = match &call.args[3..] {
        [from, to, rest @ ..] => (ListEnd::named(from)?, ListEnd::named(to)?, rest),
        rest => (ListEnd::Right, ListEnd::Left, rest),
    };
    let timeout_ms = rest.first().map(timeout).transpose()?;

    let mut list = call.list(node, source)?;
    let Some(element) = from.pop(&mut list) else {
        return match timeout_ms {
            Some(timeout_ms) if node.may_block() => block(call, &call.args[1..2], timeout_ms),
            _ => Ok(RespFrame::Null),
        };
    };

    if source != target {
        let source_list = std::mem::replace(&mut list, call.list(node, target)?);
        call.update(node, source, ValueObject::List(source_list))?;
    }
    to.push(&mut list, &element);
    call.update(node, target, ValueObject::List(list))?;
    Ok(RespFrame::Bulk(element))
}

pub(super) fn llen(call: &mut CommandCall, node: &mut Node) -> HandlerResult {
    Ok(RespFrame::number(call.list(node, &call.args[1])?.size()))
}

/// Returns the list and the positions that `LRANGE` or `LTRIM` selects.
fn section(call: &CommandCall, node: &mut Node) -> Result<(List, Range<i64>), CommandError> {
    let from = integer(&call.args[2])?;
    let to = integer(&call.args[3])?;
    let list = call.list(node, &call.args[1])?;
    let positions = position_range(&list, from, to);
    Ok((list, positions))
}

pub(super) fn lrange(call: &mut CommandCall, node: &mut Node) -> HandlerResult {
    let (list, places) = section(call, node)?;
    Ok(RespFrame::array(
        places.map(|place| list.get(&place).cloned().into()),
    ))
}

pub(super) fn ltrim(call: &mut CommandCall, node: &mut Node) -> HandlerResult {
    let (mut list, kept) = section(call, node)?;
    let all = position_range(&list, 0, -1);
    for place in (all.start..kept.start).chain(kept.end..all.end) {
        list.remove_mut(&place);
    }
    call.update(node, &call.args[1], ValueObject::List(list))?;
    Ok(RespFrame::OK)
}

pub(super) fn lindex(call: &mut CommandCall, node: &mut Node) -> HandlerResult {
    let list = call.list(node, &call.args[1])?;
    if list.is_empty() {
        return Ok(RespFrame::Null);
    }
    let index = integer(&call.args[2])?;
    let place = position_range(&list, index, index).next();
    Ok(place.and_then(|place| list.get(&place)).cloned().into())
}
