//! Classification of requests by their words, including the commands that only real servers have.

use rebound_engine::Duration;
use rebound_sim::valkey::CommandKind;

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

/// The commands with arguments that neither read nor write an application's data.
const ADMINISTRATIVE: &str = "acl bgsave client cluster command commandlog config debug failover \
    function latency lolwut memory migrate module psync pubsub replconf replicaof script sentinel \
    shutdown slaveof slowlog";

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

/// Returns the kind of a request to a real node that the model lacks. An unfamiliar command counts
/// as a write, and the node's change count decides whether it was one.
pub(crate) fn kind_at_real_node(args: &[Arg]) -> CommandKind {
    unmodelled_kind(args).unwrap_or(match args {
        [name, _, ..] if !is_listed(ADMINISTRATIVE, name) => CommandKind::OtherWrite,
        _ => CommandKind::Unknown,
    })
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

/// Returns the first key or channel of a data command.
pub(crate) fn first_key(args: &[Arg]) -> Option<&Arg> {
    match &*args.first()?.to_keyword() {
        "xread" | "xreadgroup" => stream_option(args, "streams"),
        "blmpop" | "bzmpop" | "eval" | "evalsha" | "fcall" => {
            args.get(3).filter(|_| args[2].to_integer() != Some(0))
        }
        "bitop" | "lmpop" | "msetex" | "xgroup" | "zmpop" => args.get(2),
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
            let limit = blocking_limit(kind_at_real_node(&args), &args);
            assert_eq!(limit, millis.map(Duration::millis), "{request}");
            assert_eq!(first_key(&args), Some(&Arg::new("q")), "{request}");
        }
    }
}
