//! Classification of requests by their words, including the commands that only real servers have.

use rebound_engine::Duration;
use rebound_sim::scenario::wire_evidence::CommandCatalog;
use rebound_sim::valkey::{CommandKind, Flags};

use crate::resp::Arg;

/// The read-only data commands that the model lacks.
const READS: &str = "bitcount bitfield_ro bitpos dump expiretime geodist geohash geopos \
    georadius_ro georadiusbymember_ro geosearch getbit getrange hexists hexpiretime hget hgetall \
    hkeys hlen hmget hpexpiretime hpttl hrandfield hscan hstrlen httl hvals lcs lpos object \
    pexpiretime pfcount randomkey scard sdiff sinter sintercard sismember smembers smismember \
    sort_ro srandmember sscan substr sunion touch xinfo xlen xpending xrange xread xrevrange zcard \
    zcount zdiff zinter zintercard zlexcount zmscore zrandmember zrange zrangebylex zrangebyscore \
    zrank zrevrange zrevrangebylex zrevrangebyscore zrevrank zscan zscore zunion";

/// The writing data commands that the model lacks.
const WRITES: &str = "append bitfield bitop copy delex delifeq geoadd georadius georadiusbymember \
    geosearchstore getex hdel hexpire hexpireat hgetdel hgetex hincrby hincrbyfloat hmset hpersist \
    hpexpire hpexpireat hset hsetex hsetnx incrbyfloat linsert lmpop lpushx lrem lset move msetex \
    msetnx pfadd pfmerge rename renamenx restore rpushx sadd sdiffstore setbit setrange \
    sinterstore smove sort spop srem sunionstore swapdb xack xackdel xautoclaim xclaim xdel xdelex \
    xgroup xreadgroup xsetid xtrim zadd zdiffstore zincrby zinterstore zmpop zpopmax zpopmin \
    zrangestore zrem zremrangebylex zremrangebyrank zremrangebyscore zunionstore";

/// The commands that remove the element which they return.
const POPS: &str = "blmpop blpop brpop bzmpop bzpopmax bzpopmin getdel lmpop lpop rpop spop zmpop \
    zpopmax zpopmin hgetdel json.arrpop";

/// The commands that return the next element, and keep it on the server.
const CLAIMS: &str = "blmove brpoplpush lmove rpoplpush xread xreadgroup";

/// The writes whose result does not depend on how often they run.
const OVERWRITES: &str = "del exec expire expireat function geoadd getex getset hdel hexpire \
    hexpireat hmset hpexpire hpexpireat hset hsetex hsetnx json.set lset mset msetnx persist pexpire \
    pexpireat pfadd psetex sadd set setbit setex setnx setrange srem unlink xack xdel zadd zrem \
    zremrangebylex zremrangebyscore";

/// The effect of executing a command a second time. That of a transaction is the highest of its own.
#[derive(Copy, Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum RepeatEffect {
    /// It stores the same value again, or only reads.
    Overwrites,
    /// It returns the next element, which stays on the server.
    Claims,
    /// It removes and returns the next element.
    Removes,
    /// It may change the data again, as `INCR` and scripts do.
    Accumulates,
}

impl RepeatEffect {
    pub(crate) fn of(kind: CommandKind, args: &[Arg]) -> RepeatEffect {
        let is_in = |list| args.first().is_some_and(|name| is_listed(list, name));
        if is_in("xreadgroup") && stream_option(args, "noack").is_some() {
            // The group moves past the entry, and keeps no pending entry to claim.
            RepeatEffect::Removes
        } else if is_in("zadd") && args.iter().skip(2).any(|arg| arg.is_keyword("incr")) {
            RepeatEffect::Accumulates
        } else if is_in(CLAIMS) {
            RepeatEffect::Claims
        } else if !kind.may_change_data() || is_in(OVERWRITES) {
            RepeatEffect::Overwrites
        } else if is_in(POPS) {
            RepeatEffect::Removes
        } else {
            RepeatEffect::Accumulates
        }
    }

    pub(crate) fn consumes(self) -> bool {
        matches!(self, RepeatEffect::Claims | RepeatEffect::Removes)
    }
}

/// The information that a reply gives its caller.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub(crate) enum ReplyMeaning {
    Read,
    /// A status, a value or a count of the changes.
    Result,
    /// An integer that says whether the write's condition held.
    Condition,
    /// The value that has prevented the write, in which a caller can recognize its own.
    Holder,
    Script,
}

impl ReplyMeaning {
    pub(crate) fn of_write(args: &[Arg]) -> ReplyMeaning {
        let name = args.first().map(Arg::to_keyword).unwrap_or_default();
        let has_option = |option| args.iter().skip(3).any(|arg| arg.is_keyword(option));

        if name.ends_with("nx") || name.ends_with("ifeq") {
            ReplyMeaning::Condition
        } else if name == "set" && has_option("nx") && has_option("get") {
            ReplyMeaning::Holder
        } else {
            ReplyMeaning::Result
        }
    }
}

/// Returns true for a data command. Only these count as the application's, not the library's.
pub(crate) fn is_data_command(kind: CommandKind) -> bool {
    let data = Flags::READ.with(Flags::WRITE).with(Flags::MAY_REPLICATE);
    kind.flags().any(data) || kind == CommandKind::EvalNoWrites
}

pub(crate) fn is_subscription(kind: CommandKind) -> bool {
    kind.subscribes() || kind == CommandKind::PSubscribe
}

/// Returns the channels or patterns of a request that publishes or subscribes.
pub(crate) fn channels_of(kind: CommandKind, args: &[Arg]) -> Option<&[Arg]> {
    if matches!(kind, CommandKind::Publish | CommandKind::SPublish) {
        args.get(1..2)
    } else if is_subscription(kind) {
        args.get(1..)
    } else {
        None
    }
}

fn is_listed(list: &str, name: &Arg) -> bool {
    list.split(' ').any(|listed| name.is_keyword(listed))
}

/// Returns the kind of a request that the model lacks, if real servers are known to have it and
/// applications depend on it.
pub(crate) fn unmodelled_kind(args: &[Arg]) -> Option<CommandKind> {
    let name = args.first()?;
    Some(match &*name.to_keyword() {
        "blmpop" => CommandKind::BlMPop,
        "bzmpop" => CommandKind::BzMPop,
        "bzpopmax" => CommandKind::BzPopMax,
        "bzpopmin" => CommandKind::BzPopMin,
        "xread" if stream_option(args, "block").is_some() => CommandKind::XReadBlock,
        "xreadgroup" if stream_option(args, "block").is_some() => CommandKind::XReadGroupBlock,
        "xadd" => CommandKind::XAdd,
        "fcall" => CommandKind::FCall,
        "fcall_ro" => CommandKind::FCallRo,
        "function" if args.get(1)?.is_keyword("load") => CommandKind::Script,
        "spublish" => CommandKind::SPublish,
        "ssubscribe" => CommandKind::SSubscribe,
        "sunsubscribe" => CommandKind::Unsubscribe,
        "waitaof" => CommandKind::Wait,
        _ if is_listed(READS, name) => CommandKind::OtherRead,
        // Modules put a dot into the names of their commands.
        _ if is_listed(WRITES, name) || name.contains(&b'.') => CommandKind::OtherWrite,
        _ => return None,
    })
}

/// Returns the kind and the keys of a request to a real node, by that server's own command table.
/// `modelled` is its kind if the model has the command.
pub(crate) fn describe_at_real_node<'a>(
    catalog: Option<&dyn CommandCatalog>,
    modelled: Option<CommandKind>,
    args: &'a [Arg],
) -> (CommandKind, Vec<&'a Arg>) {
    let words: Vec<&[u8]> = args.iter().map(|arg| &**arg).collect();
    let entry = catalog.and_then(|catalog| catalog.describe(&words));

    // `FUNCTION LOAD` is no housekeeping like `SCRIPT LOAD`: it is a write, which a replica refuses.
    let is_specific = |kind: &CommandKind| {
        !matches!(
            kind,
            CommandKind::OtherRead | CommandKind::OtherWrite | CommandKind::Script
        )
    };
    let kind = modelled.or_else(|| unmodelled_kind(args).filter(is_specific));
    let kind = kind.unwrap_or(match &entry {
        Some(entry) if entry.is_write => CommandKind::OtherWrite,
        Some(entry) if entry.is_read => CommandKind::OtherRead,
        // The table lacks renamed commands. The node's change count decides whether one wrote.
        None if args.len() > 1 => CommandKind::OtherWrite,
        Some(_) | None => CommandKind::Unknown,
    });

    let keys = match entry.and_then(|entry| entry.keys) {
        Some(positions) => positions.into_iter().map(|index| &args[index]).collect(),
        None if is_data_command(kind) => first_key(args).into_iter().collect(),
        None => Vec::new(),
    };
    (kind, keys)
}

/// Returns the word after an option of `XREAD` or `XREADGROUP`.
fn stream_option<'a>(args: &'a [Arg], wanted: &str) -> Option<&'a Arg> {
    let mut index = 1;
    while !args.get(index)?.is_keyword(wanted) {
        index += match &*args[index].to_keyword() {
            "streams" => return None,
            "group" => 3,
            "noack" => 1,
            _ => 2,
        };
    }
    args.get(index + 1)
}

/// Returns the first key of a command whose keys the table does not locate, as in Redis 6.2.
fn first_key(args: &[Arg]) -> Option<&Arg> {
    match &*args.first()?.to_keyword() {
        "xread" | "xreadgroup" => stream_option(args, "streams"),
        "blmpop" | "bzmpop" | "eval" | "evalsha" | "fcall" => {
            // The second argument is the number of keys.
            let key = args.get(3)?;
            let has_keys = args[2].to_integer() != Some(0);
            has_keys.then_some(key)
        }
        "bitop" | "lmpop" | "zdiff" | "zinter" | "zmpop" | "zunion" => args.get(2),
        _ => args.get(1),
    }
}

/// Returns the time for which a healthy server may hold a request, or `None` if there is no limit.
pub(crate) fn blocking_limit(kind: CommandKind, args: &[Arg]) -> Option<Duration> {
    let (word, nanos_per_unit) =
        if matches!(kind, CommandKind::XReadBlock | CommandKind::XReadGroupBlock) {
            (stream_option(args, "block"), 1e6)
        } else if matches!(kind, CommandKind::BlMPop | CommandKind::BzMPop) {
            (args.get(1), 1e9)
        } else if kind == CommandKind::Wait {
            (args.last(), 1e6)
        } else if kind.is_blocking_pop() {
            (args.last(), 1e9)
        } else {
            return Some(Duration::ZERO);
        };
    let timeout: f64 = word?.to_keyword().parse().ok()?;
    // A timeout of years is as good as none, and would overflow the clock.
    let nanos =
        Some((timeout * nanos_per_unit) as u64).filter(|nanos| (1..1 << 56).contains(nanos));
    nanos.map(Duration)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_key_and_the_timeout_are_found_in_every_form() {
        for (request, millis) in [
            ("BZPOPMIN q other 0.5", Some(500)),
            ("BZPOPMAX q 0", None),
            ("BZPOPMAX q 1e300", None),
            ("BLMPOP 2 1 q LEFT", Some(2_000)),
            ("XREAD COUNT 1 BLOCK 7 STREAMS q $", Some(7)),
            (
                "XREADGROUP GROUP block streams NOACK BLOCK 7 STREAMS q >",
                Some(7),
            ),
            ("XREAD STREAMS q block 0 0", Some(0)),
            ("JSON.SET q $ 1", Some(0)),
        ] {
            let args = Vec::from_iter(request.split(' ').map(Arg::new));
            let limit = blocking_limit(describe_at_real_node(None, None, &args).0, &args);
            assert_eq!(limit, millis.map(Duration::millis), "{request}");
            assert_eq!(first_key(&args), Some(&Arg::new("q")), "{request}");
        }
    }
}
