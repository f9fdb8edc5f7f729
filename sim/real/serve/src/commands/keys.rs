//! Commands on keys of any type, and expiry (db.c, expire.c).

use rebound_sim::valkey::ErrorKind;

use super::store::{DATABASES, KeyEntry, ValueObject};
use super::{CommandCall, CommandError, HandlerResult, Node, glob, integer};
use crate::resp::{Arg, RespFrame};

/// The unit and origin of an expiry time.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub(super) struct ExpiryFormat {
    /// Milliseconds per unit.
    unit: i64,
    absolute: bool,
}

impl ExpiryFormat {
    /// Derives the format from a command or option name such as `expire`, `pttl` or `pxat`.
    pub(super) fn of(keyword: &str) -> ExpiryFormat {
        ExpiryFormat {
            unit: if keyword.starts_with('p') { 1 } else { 1_000 },
            absolute: keyword.ends_with("at"),
        }
    }

    /// Parses a time of at least `least`, and converts it to Unix milliseconds.
    pub(super) fn instant(
        self,
        call: &CommandCall,
        node: &Node,
        time: &Arg,
        least: i64,
    ) -> Result<i64, CommandError> {
        let base = if self.absolute { 0 } else { call.unix_ms(node) };
        let time = Some(integer(time)?).filter(|time| *time >= least);
        let instant = time.and_then(|time| time.checked_mul(self.unit)?.checked_add(base));
        let name = call.args[0].to_keyword();
        instant.ok_or_else(|| CommandError::err(format!("invalid expire time in '{name}' command")))
    }
}

/// `DEL` and `UNLINK`
pub(super) fn del(call: &mut CommandCall, node: &mut Node) -> HandlerResult {
    let mut removed = 0;
    for key in &call.args[1..] {
        removed += i64::from(call.remove(node, key)?);
    }
    Ok(RespFrame::Integer(removed))
}

pub(super) fn exists(call: &mut CommandCall, node: &mut Node) -> HandlerResult {
    let there = call.args[1..].iter().filter_map(|key| call.get(node, key));
    Ok(RespFrame::number(there.count()))
}

fn type_name(entry: Option<KeyEntry>) -> &'static str {
    match entry.map(|entry| entry.object) {
        None => "none",
        Some(ValueObject::String(_)) => "string",
        Some(ValueObject::List(_)) => "list",
    }
}

pub(super) fn type_of(call: &mut CommandCall, node: &mut Node) -> HandlerResult {
    Ok(RespFrame::Status(type_name(call.get(node, &call.args[1]))))
}

/// `EXPIRE`, `PEXPIRE`, `EXPIREAT` and `PEXPIREAT`
pub(super) fn expire(call: &mut CommandCall, node: &mut Node) -> HandlerResult {
    const OPTIONS: [&str; 4] = ["nx", "xx", "gt", "lt"];

    let key = &call.args[1];
    let given = &call.args[3..];
    if let Some(other) = given
        .iter()
        .find(|arg| !OPTIONS.contains(&&*arg.to_keyword()))
    {
        return Err(CommandError::err(format!(
            "Unsupported option {}",
            other.for_error_message()
        )));
    }

    let [nx, xx, gt, lt] = OPTIONS.map(|option| given.iter().any(|arg| arg.is_keyword(option)));
    let conflicts_with_nx = nx && (xx || gt || lt);
    if conflicts_with_nx || (gt && lt) {
        let which = if nx {
            "NX and XX, GT or LT"
        } else {
            "GT and LT"
        };
        return Err(CommandError::err(format!(
            "{which} options at the same time are not compatible"
        )));
    }

    let format = ExpiryFormat::of(&call.args[0].to_keyword());
    // Unlike `SET`, these commands accept a time of zero or less.
    let expiry = format.instant(call, node, &call.args[2], i64::MIN)?;
    let entry = call.get(node, key).filter(|entry| match entry.expires {
        // For `GT` and `LT`, a key without an expiry lives forever.
        None => !xx && !gt,
        Some(current) => !nx && (!gt || expiry > current) && (!lt || expiry < current),
    });
    set_expiry(call, node, entry, Some(expiry))
}

pub(super) fn persist(call: &mut CommandCall, node: &mut Node) -> HandlerResult {
    let entry = call.get(node, &call.args[1]);
    let volatile = entry.filter(|entry| entry.expires.is_some());
    set_expiry(call, node, volatile, None)
}

fn set_expiry(
    call: &mut CommandCall,
    node: &mut Node,
    entry: Option<KeyEntry>,
    expires: Option<i64>,
) -> HandlerResult {
    let Some(entry) = entry else {
        return Ok(RespFrame::Integer(0));
    };
    call.put(node, &call.args[1], KeyEntry { expires, ..entry })?;
    Ok(RespFrame::Integer(1))
}

/// `TTL` and `PTTL`
pub(super) fn ttl(call: &mut CommandCall, node: &mut Node) -> HandlerResult {
    let unit = ExpiryFormat::of(&call.args[0].to_keyword()).unit;
    let expires = call.get(node, &call.args[1]).map(|entry| entry.expires);
    Ok(RespFrame::Integer(match expires {
        None => -2,
        Some(None) => -1,
        Some(Some(at)) => (at - call.unix_ms(node)).saturating_add(unit / 2) / unit,
    }))
}

fn matching(
    call: &CommandCall,
    node: &mut Node,
    pattern: &[u8],
    of_type: Option<&Arg>,
) -> RespFrame {
    let mut keys = call.all_keys(node);
    keys.retain(|key| {
        let entry = call.get(node, key);
        entry.is_some()
            && glob::matches(pattern, key)
            && of_type.is_none_or(|wanted| wanted.is_keyword(type_name(entry)))
    });
    RespFrame::array(keys.into_iter().map(RespFrame::Bulk))
}

pub(super) fn keys(call: &mut CommandCall, node: &mut Node) -> HandlerResult {
    Ok(matching(call, node, &call.args[1], None))
}

/// Returns all keys in one step, which is valid because `COUNT` is only a hint.
pub(super) fn scan(call: &mut CommandCall, node: &mut Node) -> HandlerResult {
    if call.args[1].for_error_message().parse::<u64>().is_err() {
        return Err(CommandError::err("invalid cursor"));
    }

    let mut pattern = &b"*"[..];
    let mut of_type = None;
    for pair in call.args[2..].chunks(2) {
        match pair {
            [option, value] if option.is_keyword("match") => pattern = value,
            [option, value] if option.is_keyword("type") => of_type = Some(value),
            [option, value] if option.is_keyword("count") && integer(value)? > 0 => {}
            _ => return Err(ErrorKind::Syntax.into()),
        }
    }

    let keys = matching(call, node, pattern, of_type);
    Ok(RespFrame::array([RespFrame::text(0), keys]))
}

pub(super) fn dbsize(call: &mut CommandCall, node: &mut Node) -> HandlerResult {
    Ok(RespFrame::number(call.all_keys(node).len()))
}

/// `FLUSHALL` and `FLUSHDB`
pub(super) fn flush(call: &mut CommandCall, node: &mut Node) -> HandlerResult {
    match &call.args[1..] {
        [] => {}
        [how] if how.is_keyword("sync") || how.is_keyword("async") => {}
        _ => return Err(ErrorKind::Syntax.into()),
    }

    let selected = call.client.database;
    let flushes_all = call.args[0].is_keyword("flushall");
    for database in (0..DATABASES).filter(|database| flushes_all || *database == selected) {
        call.client.database = database;
        for key in call.all_keys(node) {
            call.remove(node, &key)?;
        }
    }

    call.client.database = selected;
    Ok(RespFrame::OK)
}
