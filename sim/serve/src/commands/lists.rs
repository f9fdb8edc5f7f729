//! Lists, and waiting for their elements (t_list.c).

use std::ops::Range;

use rebound_sim::valkey::{ErrorKind, Outcome};

use super::lookup::wrong_arity;
use super::store::{List, Object};
use super::{Answer, Call, Halt, Node, integer};
use crate::resp::{Frame, Word};

/// An end of a list.
#[derive(Copy, Clone, Debug)]
enum End {
    Left,
    Right,
}

impl End {
    /// As a command's name says: `LPUSH`, `BRPOP`.
    fn of(call: &Call) -> End {
        if call.words[0].keyword().contains('l') {
            End::Left
        } else {
            End::Right
        }
    }

    fn named(word: &Word) -> Result<End, ErrorKind> {
        match &*word.keyword() {
            "left" => Ok(End::Left),
            "right" => Ok(End::Right),
            _ => Err(ErrorKind::Syntax),
        }
    }

    fn push(self, list: &mut List, element: &Word) {
        let place = match self {
            End::Left => list.first().map(|(place, _)| place - 1),
            End::Right => list.last().map(|(place, _)| place + 1),
        };
        list.insert_mut(place.unwrap_or(0), element.clone());
    }

    fn pop(self, list: &mut List) -> Option<Word> {
        let (&place, element) = match self {
            End::Left => list.first(),
            End::Right => list.last(),
        }?;
        let element = element.clone();
        list.remove_mut(&place);
        Some(element)
    }
}

/// The places from one index to another; negative ones count from the end.
fn places(list: &List, from: i64, to: i64) -> Range<i64> {
    let (first, length) = (
        list.first().map_or(0, |(place, _)| *place),
        list.size() as i64,
    );
    let [from, to] = [from, to].map(|index| if index < 0 { index + length } else { index });
    let from = from.clamp(0, length);
    first + from..first + to.saturating_add(1).clamp(from, length)
}

/// `getTimeoutFromObjectOrReply` (timeout.c): seconds, as milliseconds.
fn timeout(word: &Word) -> Result<u32, Halt> {
    match word.quoted().parse::<f64>() {
        Ok(seconds) if seconds < 0.0 => Err(Halt::err("timeout is negative")),
        Ok(seconds) if seconds.is_finite() => Ok((seconds * 1e3).ceil() as u32),
        Ok(_) | Err(_) => Err(Halt::err("timeout is not a float or out of range")),
    }
}

/// `blockForKeys`
fn block(call: &mut Call, keys: &[Word], timeout_ms: u32) -> Answer {
    let keys = keys.iter().map(|key| call.key(key));
    let keys = keys.collect::<Result<_, _>>()?;
    Err(Halt::Deferred(Outcome::Block { keys, timeout_ms }))
}

/// `LPUSH` and `RPUSH`
pub(super) fn push(call: &mut Call, node: &mut Node) -> Answer {
    let (key, end) = (&call.words[1], End::of(call));
    let mut list = call.list(node, key)?;
    for element in &call.words[2..] {
        end.push(&mut list, element);
    }
    let length = list.size();
    call.update(node, key, Object::List(list))?;
    Ok(Frame::number(length))
}

/// Takes up to `count` elements from a list.
fn take(
    call: &mut Call,
    node: &mut Node,
    key: &Word,
    end: End,
    count: i64,
) -> Result<Vec<Word>, Halt> {
    let mut list = call.list(node, key)?;
    let taken: Vec<Word> = (0..count).map_while(|_| end.pop(&mut list)).collect();
    if !taken.is_empty() {
        call.update(node, key, Object::List(list))?;
    }
    Ok(taken)
}

/// `LPOP` and `RPOP`
pub(super) fn pop(call: &mut Call, node: &mut Node) -> Answer {
    let end = End::of(call);
    match call.words {
        [_, key] => Ok(take(call, node, key, end, 1)?.pop().into()),
        [_, key, count] => {
            let Some(count @ 0..) = count.integer() else {
                return Err(Halt::err("value is out of range, must be positive"));
            };
            if call.get(node, key).is_none() {
                return Ok(Frame::NullArray);
            }
            let taken = take(call, node, key, end, count)?;
            Ok(Frame::array(taken.into_iter().map(Frame::Bulk)))
        }
        words => Err(Halt::Mistake(wrong_arity(&words[0].keyword()))),
    }
}

/// `BLPOP` and `BRPOP`
pub(super) fn blocking_pop(call: &mut Call, node: &mut Node) -> Answer {
    let last = call.words.len() - 1;
    let (keys, timeout_ms) = (&call.words[1..last], timeout(&call.words[last])?);
    for key in keys {
        if let Some(element) = take(call, node, key, End::of(call), 1)?.pop() {
            return Ok(Frame::array([key.clone(), element].map(Frame::Bulk)));
        }
    }
    if node.may_block() {
        block(call, keys, timeout_ms)
    } else {
        Ok(Frame::NullArray)
    }
}

/// `LMOVE`, `BLMOVE`, `RPOPLPUSH` and `BRPOPLPUSH`
pub(super) fn lmove(call: &mut Call, node: &mut Node) -> Answer {
    let (source, target) = (&call.words[1], &call.words[2]);
    let (from, to, rest) = match &call.words[3..] {
        [from, to, rest @ ..] => (End::named(from)?, End::named(to)?, rest),
        rest => (End::Right, End::Left, rest),
    };
    let timeout_ms = rest.first().map(timeout).transpose()?;
    let mut list = call.list(node, source)?;
    let Some(element) = from.pop(&mut list) else {
        return match timeout_ms.filter(|_| node.may_block()) {
            Some(timeout_ms) => block(call, &call.words[1..2], timeout_ms),
            None => Ok(Frame::Null),
        };
    };
    if source != target {
        let left = std::mem::replace(&mut list, call.list(node, target)?);
        call.update(node, source, Object::List(left))?;
    }
    to.push(&mut list, &element);
    call.update(node, target, Object::List(list))?;
    Ok(Frame::Bulk(element))
}

pub(super) fn llen(call: &mut Call, node: &mut Node) -> Answer {
    Ok(Frame::number(call.list(node, &call.words[1])?.size()))
}

/// The list and the places that `LRANGE` or `LTRIM` names.
fn section(call: &Call, node: &mut Node) -> Result<(List, Range<i64>), Halt> {
    let (from, to) = (integer(&call.words[2])?, integer(&call.words[3])?);
    let list = call.list(node, &call.words[1])?;
    let places = places(&list, from, to);
    Ok((list, places))
}

pub(super) fn lrange(call: &mut Call, node: &mut Node) -> Answer {
    let (list, places) = section(call, node)?;
    Ok(Frame::array(
        places.map(|place| list.get(&place).cloned().into()),
    ))
}

pub(super) fn ltrim(call: &mut Call, node: &mut Node) -> Answer {
    let (mut list, kept) = section(call, node)?;
    let all = places(&list, 0, -1);
    for place in (all.start..kept.start).chain(kept.end..all.end) {
        list.remove_mut(&place);
    }
    call.update(node, &call.words[1], Object::List(list))?;
    Ok(Frame::OK)
}

pub(super) fn lindex(call: &mut Call, node: &mut Node) -> Answer {
    let list = call.list(node, &call.words[1])?;
    if list.is_empty() {
        return Ok(Frame::Null);
    }
    let index = integer(&call.words[2])?;
    let place = places(&list, index, index).next();
    Ok(place.and_then(|place| list.get(&place)).cloned().into())
}
