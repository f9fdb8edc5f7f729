//! Reads from a real server's reply whether its request wrote, or whether `WAIT` succeeded.

use rebound_sim::scenario::wire_evidence::WriteEvidence;
use rebound_sim::valkey::CommandKind;

use crate::resp::Arg;
use crate::resp::tokens::RespToken;

/// Returns `None` if the request cannot have been acknowledged as a write.
pub(super) fn write_evidence(
    kind: CommandKind,
    args: &[Arg],
    reply: &RespToken,
) -> Option<WriteEvidence> {
    let is_error_or_queued = matches!(
        (reply.kind, &*reply.text),
        (b'-' | b'!', _) | (b'+', b"QUEUED")
    );
    if !kind.may_change_data() || is_error_or_queued {
        return None;
    }

    let is_zero_or_empty = matches!(
        (reply.kind, &*reply.text),
        (b':' | b'*' | b'%' | b'~', b"0")
    );
    let has_result = !reply.is_null() && !is_zero_or_empty;

    // `HSET` counts only the new fields in its reply, but it stores all. `FLUSHALL` may save a
    // snapshot, which resets the server's count of changes.
    if ["hset", "hmset", "flushall"]
        .iter()
        .any(|name| args[0].is_keyword(name))
    {
        return Some(WriteEvidence::Certain);
    }

    // For some kinds, such as scripts, the reply is only a hint of whether data changed.
    if !WriteEvidence::is_in_reply(kind) {
        return Some(if has_result {
            WriteEvidence::Likely
        } else {
            WriteEvidence::Unlikely
        });
    }

    // A `SET` has its options after the command's name, the key and the value.
    let has_option = |name| args.iter().skip(3).any(|arg| arg.is_keyword(name));
    let wrote = match &*args[0].to_keyword() {
        // These have written even if they reply with 0 or nil.
        "incr" | "incrby" | "decr" | "decrby" | "getset" => true,
        // The reply is the old value, on which a condition depends.
        "set" if has_option("get") && has_option("nx") => !has_result,
        "set" if has_option("get") && has_option("ifeq") => args
            .windows(2)
            .any(|pair| pair[0].is_keyword("ifeq") && *pair[1] == *reply.text),
        "set" if has_option("get") && !has_option("xx") => true,
        _ => has_result,
    };
    wrote.then_some(WriteEvidence::Certain)
}

/// Returns the most by which a request can have raised `server.dirty`, which counts keys, fields
/// and elements. A script or a transaction has no such limit.
pub(super) fn max_changes(evidence: WriteEvidence, args: &[Arg], reply: &RespToken) -> Option<u64> {
    let counted = matches!(reply.kind, b':' | b'*' | b'~')
        .then(|| String::from_utf8_lossy(&reply.text).parse().ok())
        .flatten();
    let operands = args.len().saturating_sub(2) as u64;
    Some(match &*args[0].to_keyword() {
        "eval" | "evalsha" | "fcall" | "exec" => return None,
        "mset" | "msetnx" | "hset" | "hmset" => operands.div_ceil(2),
        "lpush" | "rpush" => operands,
        "del" | "unlink" | "lpop" | "rpop" | "sadd" | "srem" | "hdel" | "zrem" | "xack" => {
            counted.unwrap_or(1)
        }
        _ if evidence == WriteEvidence::Certain => 1,
        _ => operands.max(counted.unwrap_or(1)),
    })
}

/// Returns true if the `counts` in the reply to `WAIT` or `WAITAOF` reach those that were asked for,
/// and include at least one copy.
pub(super) fn is_wait_satisfied(args: &[Arg], counts: &[i64]) -> bool {
    let wanted = args.iter().skip(1).map(Arg::to_integer);
    counts.iter().any(|count| *count > 0)
        && wanted
            .zip(counts)
            .all(|(wanted, count)| wanted <= Some(*count))
}
