//! Strings and counters (t_string.c).

use rebound_sim::valkey::{Base, ErrorKind};

use super::keys::Expiry;
use super::lookup::wrong_arity;
use super::store::{Entry, Object};
use super::{Answer, Call, Halt, Node, integer};
use crate::resp::{Frame, Word};

/// When `SET` sets.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
enum Condition<'a> {
    Absent,
    Present,
    /// `IFEQ` (8.1)
    Equal(&'a Word),
}

/// The time to live that `SET` gives.
#[derive(Copy, Clone, Debug)]
enum Lifetime<'a> {
    Kept,
    Given(Expiry, &'a Word),
}

#[derive(Debug, Default)]
struct Options<'a> {
    condition: Option<Condition<'a>>,
    lifetime: Option<Lifetime<'a>>,
    get: bool,
}

impl<'a> Options<'a> {
    /// `parseExtendedStringArgumentsOrReply`: an option may be repeated, but not contradicted.
    fn parse(words: &'a [Word], base: Base) -> Option<Options<'a>> {
        let (mut options, mut words) = (Options::default(), words.iter());
        while let Some(word) = words.next() {
            match (&*word.keyword(), options.condition, options.lifetime) {
                ("get", ..) => options.get = true,
                ("nx", None | Some(Condition::Absent), _) => {
                    options.condition = Some(Condition::Absent)
                }
                ("xx", None | Some(Condition::Present), _) => {
                    options.condition = Some(Condition::Present)
                }
                ("ifeq", None, _) if base >= Base::V8_1_1 => {
                    options.condition = Some(Condition::Equal(words.next()?));
                }
                ("keepttl", _, None | Some(Lifetime::Kept)) => {
                    options.lifetime = Some(Lifetime::Kept)
                }
                (unit @ ("ex" | "px" | "exat" | "pxat"), _, before) => {
                    let unit = Expiry::of(unit);
                    let same =
                        |before| matches!(before, Lifetime::Given(other, _) if other == unit);
                    let time = words.next().filter(|_| before.is_none_or(same))?;
                    options.lifetime = Some(Lifetime::Given(unit, time));
                }
                _ => return None,
            }
        }
        Some(options)
    }
}

/// `setGenericCommand`
fn set_generic(
    call: &mut Call,
    node: &mut Node,
    [key, value]: [&Word; 2],
    options: Options,
) -> Answer {
    let before = call.get(node, key);
    let expires = match options.lifetime {
        None => None,
        Some(Lifetime::Kept) => before.as_ref().and_then(|entry| entry.expires),
        Some(Lifetime::Given(unit, time)) => Some(unit.instant(call, node, time, 1)?),
    };
    let old = options.get.then(|| call.string(node, key)).transpose()?;
    let sets = match options.condition {
        None => true,
        Some(Condition::Absent) => before.is_none(),
        Some(Condition::Present) => before.is_some(),
        Some(Condition::Equal(wanted)) => call.string(node, key)?.as_ref() == Some(wanted),
    };
    if sets {
        let object = Object::String(value.clone());
        call.put(node, key, Entry { object, expires })?;
    }
    Ok(old.map_or(if sets { Frame::OK } else { Frame::Null }, Frame::from))
}

pub(super) fn set(call: &mut Call, node: &mut Node) -> Answer {
    let options = Options::parse(&call.words[3..], call.server.behaviour.base);
    let options = options.ok_or(ErrorKind::Syntax)?;
    set_generic(call, node, [&call.words[1], &call.words[2]], options)
}

pub(super) fn setnx(call: &mut Call, node: &mut Node) -> Answer {
    let options = Options {
        condition: Some(Condition::Absent),
        ..Options::default()
    };
    let reply = set_generic(call, node, [&call.words[1], &call.words[2]], options)?;
    Ok(Frame::number(reply == Frame::OK))
}

/// `SETEX` and `PSETEX`
pub(super) fn setex(call: &mut Call, node: &mut Node) -> Answer {
    let unit = Expiry::of(&call.words[0].keyword());
    let options = Options {
        lifetime: Some(Lifetime::Given(unit, &call.words[2])),
        ..Options::default()
    };
    set_generic(call, node, [&call.words[1], &call.words[3]], options)
}

pub(super) fn getset(call: &mut Call, node: &mut Node) -> Answer {
    let options = Options {
        get: true,
        ..Options::default()
    };
    set_generic(call, node, [&call.words[1], &call.words[2]], options)
}

pub(super) fn mset(call: &mut Call, node: &mut Node) -> Answer {
    let (pairs, []) = call.words[1..].as_chunks() else {
        return Err(Halt::Mistake(wrong_arity("mset")));
    };
    for [key, value] in pairs {
        set_generic(call, node, [key, value], Options::default())?;
    }
    Ok(Frame::OK)
}

pub(super) fn get(call: &mut Call, node: &mut Node) -> Answer {
    Ok(call.string(node, &call.words[1])?.into())
}

pub(super) fn getdel(call: &mut Call, node: &mut Node) -> Answer {
    let value = get(call, node)?;
    call.remove(node, &call.words[1])?;
    Ok(value)
}

pub(super) fn mget(call: &mut Call, node: &mut Node) -> Answer {
    let value = |key| call.string(node, key).unwrap_or_default().into();
    Ok(Frame::array(call.words[1..].iter().map(value)))
}

pub(super) fn strlen(call: &mut Call, node: &mut Node) -> Answer {
    let value = call.string(node, &call.words[1])?;
    Ok(Frame::number(value.map_or(0, |value| value.len())))
}

/// `INCR` and `INCRBY`
pub(super) fn incrby(call: &mut Call, node: &mut Node) -> Answer {
    add(call, node, call.words.get(2).map_or(Ok(1), integer)?)
}

/// `DECR` and `DECRBY`
pub(super) fn decrby(call: &mut Call, node: &mut Node) -> Answer {
    let step = call.words.get(2).map_or(Ok(1), integer)?.checked_neg();
    add(
        call,
        node,
        step.ok_or_else(|| Halt::err("decrement would overflow"))?,
    )
}

/// `incrDecrCommand`
fn add(call: &mut Call, node: &mut Node, step: i64) -> Answer {
    let key = &call.words[1];
    let before = call.string(node, key)?.as_ref().map_or(Ok(0), integer)?;
    let Some(sum) = before.checked_add(step) else {
        return Err(Halt::err("increment or decrement would overflow"));
    };
    call.update(node, key, Object::String(Word::new(sum.to_string())))?;
    Ok(Frame::Integer(sum))
}
