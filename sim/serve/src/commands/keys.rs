//! Keys of any type, and their times to live (db.c, expire.c).

use rebound_sim::valkey::ErrorKind;

use super::store::{DATABASES, Entry, Object};
use super::{Answer, Call, Halt, Node, glob, integer};
use crate::resp::{Frame, Word};

/// How a time is meant.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub(super) struct Expiry {
    /// Milliseconds in its unit.
    unit: i64,
    absolute: bool,
}

impl Expiry {
    /// As the name of a command or an option says: `expire`, `pttl`, `pxat`.
    pub(super) fn of(keyword: &str) -> Expiry {
        Expiry {
            unit: if keyword.starts_with('p') { 1 } else { 1_000 },
            absolute: keyword.ends_with("at"),
        }
    }

    /// A time that must be `least` or more, in milliseconds since 1970.
    pub(super) fn instant(
        self,
        call: &Call,
        node: &Node,
        time: &Word,
        least: i64,
    ) -> Result<i64, Halt> {
        let base = if self.absolute { 0 } else { call.unix_ms(node) };
        let time = Some(integer(time)?).filter(|time| *time >= least);
        let instant = time.and_then(|time| time.checked_mul(self.unit)?.checked_add(base));
        let name = call.words[0].keyword();
        instant.ok_or_else(|| Halt::err(format!("invalid expire time in '{name}' command")))
    }
}

/// `DEL` and `UNLINK`
pub(super) fn del(call: &mut Call, node: &mut Node) -> Answer {
    let mut removed = 0;
    for key in &call.words[1..] {
        removed += i64::from(call.remove(node, key)?);
    }
    Ok(Frame::Integer(removed))
}

pub(super) fn exists(call: &mut Call, node: &mut Node) -> Answer {
    let there = call.words[1..].iter().filter_map(|key| call.get(node, key));
    Ok(Frame::number(there.count()))
}

fn type_name(entry: Option<Entry>) -> &'static str {
    match entry.map(|entry| entry.object) {
        None => "none",
        Some(Object::String(_)) => "string",
        Some(Object::List(_)) => "list",
    }
}

pub(super) fn type_of(call: &mut Call, node: &mut Node) -> Answer {
    Ok(Frame::Status(type_name(call.get(node, &call.words[1]))))
}

/// `EXPIRE`, `PEXPIRE`, `EXPIREAT` and `PEXPIREAT`
pub(super) fn expire(call: &mut Call, node: &mut Node) -> Answer {
    const OPTIONS: [&str; 4] = ["nx", "xx", "gt", "lt"];
    let (key, given) = (&call.words[1], &call.words[3..]);
    if let Some(other) = given
        .iter()
        .find(|word| !OPTIONS.contains(&&*word.keyword()))
    {
        return Err(Halt::err(format!("Unsupported option {}", other.quoted())));
    }
    let [nx, xx, gt, lt] = OPTIONS.map(|option| given.iter().any(|word| word.is(option)));
    if (nx && (xx || gt || lt)) || (gt && lt) {
        let which = if nx {
            "NX and XX, GT or LT"
        } else {
            "GT and LT"
        };
        return Err(Halt::err(format!(
            "{which} options at the same time are not compatible"
        )));
    }
    let at = Expiry::of(&call.words[0].keyword()).instant(call, node, &call.words[2], i64::MIN)?;
    let entry = call.get(node, key).filter(|entry| match entry.expires {
        None => !xx && !gt,
        Some(before) => !nx && (!gt || at > before) && (!lt || at < before),
    });
    set_expiry(call, node, entry, Some(at))
}

pub(super) fn persist(call: &mut Call, node: &mut Node) -> Answer {
    let entry = call.get(node, &call.words[1]);
    set_expiry(
        call,
        node,
        entry.filter(|entry| entry.expires.is_some()),
        None,
    )
}

fn set_expiry(
    call: &mut Call,
    node: &mut Node,
    entry: Option<Entry>,
    expires: Option<i64>,
) -> Answer {
    let Some(entry) = entry else {
        return Ok(Frame::Integer(0));
    };
    call.put(node, &call.words[1], Entry { expires, ..entry })?;
    Ok(Frame::Integer(1))
}

/// `TTL` and `PTTL`
pub(super) fn ttl(call: &mut Call, node: &mut Node) -> Answer {
    let unit = Expiry::of(&call.words[0].keyword()).unit;
    let expires = call.get(node, &call.words[1]).map(|entry| entry.expires);
    Ok(Frame::Integer(match expires {
        None => -2,
        Some(None) => -1,
        Some(Some(at)) => (at - call.unix_ms(node)).saturating_add(unit / 2) / unit,
    }))
}

fn matching(call: &Call, node: &mut Node, pattern: &[u8], of_type: Option<&Word>) -> Frame {
    let mut keys = call.all_keys(node);
    keys.retain(|key| {
        let entry = call.get(node, key).filter(|_| glob::matches(pattern, key));
        entry.is_some() && of_type.is_none_or(|wanted| wanted.is(type_name(entry)))
    });
    Frame::array(keys.into_iter().map(Frame::Bulk))
}

pub(super) fn keys(call: &mut Call, node: &mut Node) -> Answer {
    Ok(matching(call, node, &call.words[1], None))
}

/// All keys in one step: `COUNT` is only a hint.
pub(super) fn scan(call: &mut Call, node: &mut Node) -> Answer {
    if call.words[1].quoted().parse::<u64>().is_err() {
        return Err(Halt::err("invalid cursor"));
    }
    let (mut pattern, mut of_type) = (&b"*"[..], None);
    for pair in call.words[2..].chunks(2) {
        match pair {
            [option, value] if option.is("match") => pattern = value,
            [option, value] if option.is("type") => of_type = Some(value),
            [option, value] if option.is("count") && integer(value)? > 0 => {}
            _ => return Err(ErrorKind::Syntax.into()),
        }
    }
    Ok(Frame::array([
        Frame::text(0),
        matching(call, node, pattern, of_type),
    ]))
}

pub(super) fn dbsize(call: &mut Call, node: &mut Node) -> Answer {
    Ok(Frame::number(call.all_keys(node).len()))
}

/// `FLUSHALL` and `FLUSHDB`
pub(super) fn flush(call: &mut Call, node: &mut Node) -> Answer {
    match &call.words[1..] {
        [] => {}
        [how] if how.is("sync") || how.is("async") => {}
        _ => return Err(ErrorKind::Syntax.into()),
    }
    let (own, all) = (call.client.database, call.words[0].is("flushall"));
    for database in (0..DATABASES).filter(|database| all || *database == own) {
        call.client.database = database;
        for key in call.all_keys(node) {
            call.remove(node, &key)?;
        }
    }
    call.client.database = own;
    Ok(Frame::OK)
}
