//! String and counter commands (t_string.c).

use rebound_sim::valkey::{Base, ErrorKind};

use super::keys::ExpiryFormat;
use super::lookup::wrong_arity;
use super::store::{KeyEntry, ValueObject};
use super::{CommandCall, CommandError, HandlerResult, Node, integer};
use crate::resp::{Arg, RespFrame};

/// The condition option of `SET`.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
enum SetCondition<'a> {
    Absent,
    Present,
    /// `IFEQ` (8.1)
    Equal(&'a Arg),
}

/// The expiry option of `SET`.
#[derive(Copy, Clone, Debug)]
enum SetExpiry<'a> {
    Kept,
    Given(ExpiryFormat, &'a Arg),
}

#[derive(Debug, Default)]
struct SetOptions<'a> {
    condition: Option<SetCondition<'a>>,
    lifetime: Option<SetExpiry<'a>>,
    get: bool,
}

impl<'a> SetOptions<'a> {
    /// `parseExtendedStringArgumentsOrReply`: an option may be repeated, but not contradicted.
    fn parse(args: &'a [Arg], base: Base) -> Option<SetOptions<'a>> {
        let mut options = SetOptions::default();
        let mut args = args.iter();
        while let Some(arg) = args.next() {
            match (&*arg.to_keyword(), options.condition, options.lifetime) {
                ("get", ..) => options.get = true,
                ("nx", None | Some(SetCondition::Absent), _) => {
                    options.condition = Some(SetCondition::Absent)
                }
                ("xx", None | Some(SetCondition::Present), _) => {
                    options.condition = Some(SetCondition::Present)
                }
                ("ifeq", None, _) if base >= Base::V8_1_1 => {
                    options.condition = Some(SetCondition::Equal(args.next()?));
                }
                ("keepttl", _, None | Some(SetExpiry::Kept)) => {
                    options.lifetime = Some(SetExpiry::Kept)
                }
                (unit @ ("ex" | "px" | "exat" | "pxat"), _, earlier) => {
                    let unit = ExpiryFormat::of(unit);
                    let has_same_unit =
                        |expiry| matches!(expiry, SetExpiry::Given(other, _) if other == unit);
                    if !earlier.is_none_or(has_same_unit) {
                        return None;
                    }
                    options.lifetime = Some(SetExpiry::Given(unit, args.next()?));
                }
                _ => return None,
            }
        }
        Some(options)
    }
}

/// `setGenericCommand`
fn set_generic(
    call: &mut CommandCall,
    node: &mut Node,
    [key, value]: [&Arg; 2],
    options: SetOptions,
) -> HandlerResult {
    let before = call.get(node, key);
    let expires = match options.lifetime {
        None => None,
        Some(SetExpiry::Kept) => before.as_ref().and_then(|entry| entry.expires),
        Some(SetExpiry::Given(unit, time)) => Some(unit.instant(call, node, time, 1)?),
    };
    let old = options.get.then(|| call.string(node, key)).transpose()?;
    let sets = match options.condition {
        None => true,
        Some(SetCondition::Absent) => before.is_none(),
        Some(SetCondition::Present) => before.is_some(),
        Some(SetCondition::Equal(wanted)) => call.string(node, key)?.as_ref() == Some(wanted),
    };
    if sets {
        let object = ValueObject::String(value.clone());
        call.put(node, key, KeyEntry { object, expires })?;
    }
    let status = if sets { RespFrame::OK } else { RespFrame::Null };
    Ok(old.map_or(status, RespFrame::from))
}

pub(super) fn set(call: &mut CommandCall, node: &mut Node) -> HandlerResult {
    let options = SetOptions::parse(&call.args[3..], call.server.version.base);
    let options = options.ok_or(ErrorKind::Syntax)?;
    set_generic(call, node, [&call.args[1], &call.args[2]], options)
}

pub(super) fn setnx(call: &mut CommandCall, node: &mut Node) -> HandlerResult {
    let options = SetOptions {
        condition: Some(SetCondition::Absent),
        ..SetOptions::default()
    };
    let reply = set_generic(call, node, [&call.args[1], &call.args[2]], options)?;
    Ok(RespFrame::number(reply == RespFrame::OK))
}

/// `SETEX` and `PSETEX`
pub(super) fn setex(call: &mut CommandCall, node: &mut Node) -> HandlerResult {
    let unit = ExpiryFormat::of(&call.args[0].to_keyword());
    let options = SetOptions {
        lifetime: Some(SetExpiry::Given(unit, &call.args[2])),
        ..SetOptions::default()
    };
    set_generic(call, node, [&call.args[1], &call.args[3]], options)
}

pub(super) fn getset(call: &mut CommandCall, node: &mut Node) -> HandlerResult {
    let options = SetOptions {
        get: true,
        ..SetOptions::default()
    };
    set_generic(call, node, [&call.args[1], &call.args[2]], options)
}

pub(super) fn mset(call: &mut CommandCall, node: &mut Node) -> HandlerResult {
    let (pairs, []) = call.args[1..].as_chunks() else {
        return Err(CommandError::Usage(wrong_arity("mset")));
    };
    for [key, value] in pairs {
        set_generic(call, node, [key, value], SetOptions::default())?;
    }
    Ok(RespFrame::OK)
}

pub(super) fn get(call: &mut CommandCall, node: &mut Node) -> HandlerResult {
    Ok(call.string(node, &call.args[1])?.into())
}

pub(super) fn getdel(call: &mut CommandCall, node: &mut Node) -> HandlerResult {
    let value = get(call, node)?;
    call.remove(node, &call.args[1])?;
    Ok(value)
}

pub(super) fn mget(call: &mut CommandCall, node: &mut Node) -> HandlerResult {
    let value = |key| call.string(node, key).unwrap_or_default().into();
    Ok(RespFrame::array(call.args[1..].iter().map(value)))
}

pub(super) fn strlen(call: &mut CommandCall, node: &mut Node) -> HandlerResult {
    let value = call.string(node, &call.args[1])?;
    Ok(RespFrame::number(value.map_or(0, |value| value.len())))
}

/// `INCR` and `INCRBY`
pub(super) fn incrby(call: &mut CommandCall, node: &mut Node) -> HandlerResult {
    add(call, node, call.args.get(2).map_or(Ok(1), integer)?)
}

/// `DECR` and `DECRBY`
pub(super) fn decrby(call: &mut CommandCall, node: &mut Node) -> HandlerResult {
    let step = call.args.get(2).map_or(Ok(1), integer)?.checked_neg();
    let step = step.ok_or_else(|| CommandError::err("decrement would overflow"))?;
    add(call, node, step)
}

/// `incrDecrCommand`
fn add(call: &mut CommandCall, node: &mut Node, step: i64) -> HandlerResult {
    let key = &call.args[1];
    let before = call.string(node, key)?.as_ref().map_or(Ok(0), integer)?;
    let Some(sum) = before.checked_add(step) else {
        return Err(CommandError::err("increment or decrement would overflow"));
    };
    call.update(node, key, ValueObject::String(Arg::new(sum.to_string())))?;
    Ok(RespFrame::Integer(sum))
}
