//! `COMMAND` (server.c), from which libraries learn the positions of keys.

use rebound_sim::valkey::{Base, Flags};

use super::lookup::lookup;
use super::table::{CommandTableEntry, KeySpec};
use super::{CommandCall, CommandError, HandlerResult};
use crate::resp::RespFrame;

/// Returns the names of all commands, without subcommands.
fn names(call: &CommandCall) -> Vec<&'static str> {
    let names = call
        .commands()
        .filter_map(|spec| spec.name.split('|').next());
    let mut names: Vec<_> = names.collect();
    names.dedup();
    names
}

/// Returns the commands named in the arguments, or all if there are none. An unknown one is `None`.
fn requested_commands(call: &CommandCall) -> Vec<Option<&'static str>> {
    let mut known = names(call);
    if call.args.len() <= 2 {
        return known.into_iter().map(Some).collect();
    }
    known.extend(call.commands().map(|spec| spec.name));
    let args = call.args[2..].iter();
    args.map(|arg| known.iter().copied().find(|name| arg.is_keyword(name)))
        .collect()
}

pub(super) fn count(call: &mut CommandCall) -> HandlerResult {
    Ok(RespFrame::number(names(call).len()))
}

/// `COMMAND` and `COMMAND INFO`
pub(super) fn info(call: &mut CommandCall) -> HandlerResult {
    let described = |name: Option<_>| name.map_or(RespFrame::Null, |name| describe(call, name));
    Ok(RespFrame::array(
        requested_commands(call).into_iter().map(described),
    ))
}

/// `addReplyCommandInfo`, with the flags that the gates use, and without categories and tips.
fn describe(call: &CommandCall, name: &'static str) -> RespFrame {
    let spec = call.commands().find(|spec| spec.name == name);
    // A container command, such as `CLUSTER`, has entries only for its subcommands.
    let (arity, flags, keys) = spec.map_or((-2, Flags::NONE, KeySpec::None), |spec| {
        (spec.arity, spec.kind.flags(), spec.keys)
    });

    let flag_table = [
        ("write", flags.any(Flags::WRITE)),
        ("readonly", flags.any(Flags::READ)),
        // redis-py routes by the channel if a command has this flag.
        ("pubsub", name == "publish" || name.ends_with("subscribe")),
        ("blocking", flags.any(Flags::BLOCKING)),
        ("loading", flags.any(Flags::LOADING)),
        ("stale", flags.any(Flags::STALE)),
        ("no_multi", flags.any(Flags::NO_MULTI)),
        (
            "movablekeys",
            matches!(keys, KeySpec::Counted | KeySpec::Migrated),
        ),
    ];
    let set_flags = flag_table.into_iter().filter(|(_, is_set)| *is_set);
    let flag_names = RespFrame::Set(set_flags.map(|(flag, _)| RespFrame::Status(flag)).collect());

    let mut fields = vec![RespFrame::text(name), RespFrame::Integer(arity), flag_names];
    fields.extend(keys.range().map(RespFrame::Integer));
    // The ACL categories.
    fields.push(RespFrame::Set(Vec::new()));

    // 7.0 adds the tips, the key specifications and the subcommands.
    if call.server.version.base >= Base::V7_0 {
        let is_subcommand = |spec: &&CommandTableEntry| {
            spec.name
                .split_once('|')
                .is_some_and(|(parent, _)| parent == name)
        };
        let subcommands = call.commands().filter(is_subcommand);
        fields.extend([
            RespFrame::Set(Vec::new()),
            RespFrame::Set(key_spec(keys, flags).into_iter().collect()),
            RespFrame::array(subcommands.map(|spec| describe(call, spec.name))),
        ]);
    }
    RespFrame::Array(fields)
}

/// `addReplyCommandKeySpecs`
fn key_spec(keys: KeySpec, flags: Flags) -> Option<RespFrame> {
    let part = |kind: &str, fields: &[(&'static str, i64)]| {
        let fields = fields
            .iter()
            .map(|(name, n)| (*name, RespFrame::Integer(*n)));
        RespFrame::Map(vec![
            ("type", RespFrame::text(kind)),
            ("spec", RespFrame::Map(fields.collect())),
        ])
    };

    let (first_index, find_keys) = match keys {
        KeySpec::None => return None,
        KeySpec::Counted => {
            let fields = [("keynumidx", 0), ("firstkey", 1), ("keystep", 1)];
            (2, part("keynum", &fields))
        }
        KeySpec::One
        | KeySpec::Two
        | KeySpec::All
        | KeySpec::ButLast
        | KeySpec::Pairs
        | KeySpec::Migrated => {
            let [first, last, step] = keys.range();
            // `lastkey` is relative to the first key, unless it counts from the end.
            let last = if last < 0 { last } else { last - first };
            let fields = [("lastkey", last), ("keystep", step), ("limit", 0)];
            (first, part("range", &fields))
        }
    };

    let access = if flags.any(Flags::READ) { "RO" } else { "RW" };
    Some(RespFrame::Map(vec![
        ("flags", RespFrame::Set(vec![RespFrame::Status(access)])),
        ("begin_search", part("index", &[("index", first_index)])),
        ("find_keys", find_keys),
    ]))
}

/// `COMMAND DOCS`, with the fields that `valkey-cli` needs to list and complete a command.
pub(super) fn docs(call: &mut CommandCall) -> HandlerResult {
    let documented = requested_commands(call).into_iter().flatten().map(|name| {
        let summary = RespFrame::text(format!("See https://valkey.io/commands/{name}"));
        let fields = vec![("summary", summary), ("group", RespFrame::text("generic"))];
        (name, RespFrame::Map(fields))
    });
    Ok(RespFrame::Map(documented.collect()))
}

pub(super) fn getkeys(call: &mut CommandCall) -> HandlerResult {
    let args = &call.args[2..];
    match lookup(args, call.server.server_kind()) {
        None => Err(CommandError::err("Invalid command specified")),
        Some(spec) if spec.keys == KeySpec::None => {
            Err(CommandError::err("The command has no key arguments"))
        }
        Some(spec) if !spec.accepts_arity(args) => Err(CommandError::err(
            "Invalid number of arguments specified for command",
        )),
        Some(spec) => Ok(RespFrame::array(
            spec.keys.of(args).cloned().map(RespFrame::Bulk),
        )),
    }
}
