//! The commands that `exercise` sends. Adding a command takes one row.
//!
//! A row is a list of commands that are sent together, separated by ` ; `. In a command:
//!
//! - `a|b,c|` is one of the alternatives `a`, `b c` and nothing;
//! - text in backticks is one literal argument;
//! - `$name` is a key of [`KEYS`], which is the same throughout a row, or a value that
//!   `BatchWriter::expand_placeholder` generates at random for each use;
//! - a final `$each` repeats the command for each command of a random row of plain writes.
//!
//! A row is skipped if a server lacks one of its commands or options. A row with `$timeout` or
//! `$block` ends in a blocking command, and must write before it.

use rebound_sim::scenario::CommandFamily;

/// The names of the keys. `$copy` may have any type, and the others have one each.
pub(super) const KEYS: [&str; 25] = [
    "string", "string2", "counter", "float", "bits", "hll", "hll2", "hash", "list", "list2", "set",
    "set2", "intset", "zset", "zset2", "geo", "stream", "copy", "temp", "temp2", "temphash",
    "queue", "zqueue", "feed", "big",
];

/// The keys that `$any` chooses from.
pub(super) const ANY_KEYS: [&str; 9] = [
    "string", "counter", "hash", "list", "set", "zset", "stream", "temp", "temphash",
];

/// The row that serves blocked clients.
pub(super) const SERVE_BLOCKED: &str = "RPUSH|LPUSH $queue $value $value ; \
    ZADD $zqueue $score $member $score $member ; XADD $feed MAXLEN 4 * $member $value";

/// Rows that remove more than the workload's own data, if the scenario has any.
pub(super) const FLUSH_KEYS: &str = "FLUSHALL SYNC|ASYNC| ; SELECT 0 ; SET $anchor 1";
pub(super) const FLUSH_FUNCTIONS: [&str; 2] = [
    "FUNCTION FLUSH SYNC|ASYNC|",
    "FUNCTION DUMP ; FUNCTION RESTORE $functions REPLACE|FLUSH",
];

const STRING: &[&str] = &[
    "SET $string $value NX|XX|GET|",
    "SET $string $value ; SET $string $value IFEQ $value",
    "MSET $string $value $string2 $value",
    "GETSET $string2 $value",
    "APPEND $string $value",
    "SETRANGE $string $count $value",
    "GETDEL $string2",
    "INCR $counter",
    "INCRBY $counter $integer",
    "INCRBYFLOAT $float $score",
    "SETBIT $bits $natural 0|1",
    "BITFIELD $bits SET u8 $count $count OVERFLOW WRAP|SAT|FAIL INCRBY i5 $natural $integer",
    "BITOP AND|OR|XOR $string2 $bits $string",
    "PFADD $hll $member $natural ; PFCOUNT $hll",
    "PFADD $hll2 $member ; PFMERGE $hll2 $hll",
    "GET $string",
];

const HASH: &[&str] = &[
    "HSET $hash $member $value $member $value",
    "HSET $hash $member $long",
    "HDEL $hash $member $member",
    "HINCRBY $hash n $integer",
    "HINCRBYFLOAT $hash x $score",
    "HSET $hash f $value ; HGETDEL $hash FIELDS 2 f $member",
    "HRANDFIELD $hash $count",
];

const LIST: &[&str] = &[
    "LPUSH|RPUSH $list $value $member $member",
    "RPUSH $list $long $member",
    "LPOP|RPOP $list $count|",
    "RPUSH $list m1 ; LINSERT $list BEFORE|AFTER m1 $value",
    "RPUSH $list $member ; LSET $list 0|-1 $value",
    "LREM $list -1|0|1 $member",
    "LTRIM $list 0|1 $count",
    "RPUSH $list $member ; LMOVE $list $list2|$list LEFT|RIGHT LEFT|RIGHT",
    "RPOPLPUSH $list2 $list",
    "LMPOP 2 $list2 $list LEFT|RIGHT COUNT,$count|",
    "LRANGE $list 0 $count",
];

const SET: &[&str] = &[
    "SADD $set|$set2 $member $member $member",
    "SADD $set $long",
    "SADD $intset $integer $count $natural",
    "SREM $set $member $member",
    "SADD $set $member $member $member ; SPOP $set $count|",
    "SPOP $intset $count|",
    "SADD $set m1 ; SMOVE $set $set2 m1",
    "SUNIONSTORE|SINTERSTORE|SDIFFSTORE $set2 $set $intset|$set2",
    "SRANDMEMBER $set $count",
];

const SORTED_SET: &[&str] = &[
    "ZADD $zset NX|XX|GT|LT| CH| $score $member $score $member",
    "ZADD $zset $score $long $score $member",
    "ZADD $zset INCR $score $member",
    "ZINCRBY $zset $score $member",
    "ZREM $zset $member $member",
    "ZPOPMIN|ZPOPMAX $zset $count|",
    "ZMPOP 2 $zset2 $zset MIN|MAX COUNT,$count|",
    "ZREMRANGEBYRANK $zset $count -1",
    "ZREMRANGEBYSCORE $zset $score +inf",
    // The order by name is defined only among equal scores.
    "DEL $zset2 ; ZADD $zset2 0 a 0 b 0 c ; ZREMRANGEBYLEX $zset2 [b +",
    "ZUNIONSTORE|ZINTERSTORE $zset2 2 $zset $zset2|$set WEIGHTS,2,1| AGGREGATE,MAX|",
    "ZDIFFSTORE $zset2 2 $zset $set",
    "ZRANGESTORE $zset2 $zset 0 $count REV|",
    "GEOADD $geo 13.4|13.5 52.5|52.6 $member",
    "GEOSEARCHSTORE $zset2 $geo FROMLONLAT 13.4 52.5 BYRADIUS 10|50 KM STOREDIST|",
    "GEORADIUS $geo 13.4 52.5 10|50 km STORE|STOREDIST $zset2",
    "GEOADD $geo 13.4 52.5 m1 ; GEORADIUSBYMEMBER $geo m1 10 km STORE $zset2",
    "ZRANDMEMBER $zset $count",
];

/// Prepends the commands that give `$stream` a group with two consumers and new entries.
///
/// A consumer that a read or a claim creates is replicated only if it gets an entry (`xreadCommand`,
/// 9.1.2, t_stream.c:2366), so the rows create their consumers explicitly.
macro_rules! in_group {
    ($commands:literal) => {
        concat!(
            "XGROUP CREATE $stream g 0 MKSTREAM ; XGROUP CREATECONSUMER $stream g c1 ; ",
            "XGROUP CREATECONSUMER $stream g c2 ; XADD $stream * $member $value ; ",
            $commands
        )
    };
}

const STREAM: &[&str] = &[
    "XADD $stream NOMKSTREAM| * $member $value",
    "XADD $stream MAXLEN =|~ $count * $member $value $member $long",
    "XADD $stream MINID =|~ $past * $member $value",
    "XADD $stream $sequence $member $value",
    "XADD $stream $id $member $value ; XDEL $stream $id",
    "XTRIM $stream MAXLEN =|~ $count",
    "XTRIM $stream MINID $past",
    "XADD $stream * $member $value ; XSETID $stream $id ENTRIESADDED,1000|",
    "XGROUP CREATE $stream g2 0|$ MKSTREAM ; XGROUP CREATECONSUMER $stream g2 c1|c2",
    "XGROUP DESTROY $stream g2|g2|g",
    in_group!("XREADGROUP GROUP g c1|c2 COUNT,$count| STREAMS $stream >"),
    in_group!("XREADGROUP GROUP g c1 NOACK STREAMS $stream >"),
    in_group!(
        "XADD $stream $id f v ; XREADGROUP GROUP g c1 STREAMS $stream > ; XACK $stream g $id"
    ),
    in_group!(
        "XADD $stream $id f v ; XREADGROUP GROUP g c1 STREAMS $stream > ; \
         XCLAIM $stream g c2 0 $id IDLE,$natural|RETRYCOUNT,$count|JUSTID|"
    ),
    in_group!("XAUTOCLAIM $stream g c1|c2 0|100 0 COUNT $count JUSTID|"),
    in_group!("XGROUP SETID $stream g 0|$"),
    in_group!("XGROUP DELCONSUMER $stream g c1|c2"),
    "XREAD COUNT $count STREAMS $stream 0",
];

const KEYSPACE: &[&str] = &[
    "SET $string $value ; DEL|UNLINK $any $copy",
    "RENAME|RENAMENX $any $copy",
    "COPY $any $copy REPLACE|",
    "DUMP $any ; RESTORE $copy 0|$millis|$lasting $dump REPLACE",
    "RESTORE $copy $at_millis $dump REPLACE ABSTTL",
    "SORT $list|$set|$zset ALPHA DESC| LIMIT,0,$count| STORE $list2",
    "SORT $intset STORE $list2",
    "PUBLISH exercise $value",
    "RANDOMKEY",
    "SCAN 0 COUNT 20",
    "TOUCH $any",
];

const EXPIRY: &[&str] = &[
    "SET $temp|$temp2 $value PX,$millis|EX,$seconds|PXAT,$at_millis|EXAT,$at_seconds",
    "SET $temp|$temp2 $value PX $millis",
    "SET $temp $value PX $lasting GET|NX|XX|",
    "SET $temp $value KEEPTTL",
    "SETEX $temp2 $seconds $value",
    "PSETEX $temp $millis $value",
    "GETEX $temp PX,$millis|EX,$seconds|PXAT,$at_millis|EXAT,$at_seconds|PERSIST",
    "MSETEX 2 $temp $value $temp2 $value PX,$millis|EX,$seconds|KEEPTTL",
    "PEXPIRE $any $millis|$lasting|$lasting|-1",
    "EXPIRE $any $seconds|$lasting NX|XX|GT|LT|",
    "PEXPIREAT $any $at_millis",
    "EXPIREAT $any $at_seconds",
    "PERSIST $any",
    "APPEND $temp|$temp2 $member",
    "SET $temp2 1 PX $millis|$lasting ; INCRBYFLOAT $temp2 $score",
    "HSETEX $temphash PX,$millis|EX,$seconds|PXAT,$at_millis|PX,$lasting|KEEPTTL FIELDS 2 $member $value f 1",
    "HSET $temphash f 1 g $long|$value ; HPEXPIRE $temphash $millis|$lasting|0 NX|GT|LT| FIELDS 2 f g",
    "HSET $temphash f 1 ; HEXPIRE $temphash $seconds|$lasting FIELDS 2 f $member",
    "HPEXPIREAT $temphash $at_millis FIELDS 2 g $member",
    "HEXPIREAT $temphash $at_seconds FIELDS 2 f $member",
    "HGETEX $temphash PX,$millis|EX,$seconds|PXAT,$at_millis|PERSIST FIELDS 2 f $member",
    "HPERSIST $temphash FIELDS 2 f $member",
    "HINCRBY|HINCRBYFLOAT $temphash f $count",
    "GET $temp|$temp2",
    "EXISTS $temp $temp2 $any",
    "PTTL $any",
    "HGETALL $temphash",
];

/// Only `$database` may be flushed or swapped, because the scenario's clients use database 0.
const DATABASE: &[&str] = &[
    "SET $string $value ; MOVE $any $database",
    "COPY $any $copy DB $database REPLACE",
    "MULTI ; INCR $counter ; SELECT $database ; INCR $counter ; EXEC",
    "SELECT $database ; INCR $counter ; SWAPDB 1 2",
    "SELECT $database ; FLUSHDB SYNC|ASYNC| ; INCR $counter",
    "EVAL `redis.call('SELECT', ARGV[1]) return redis.call('INCR', KEYS[1])` 1 $counter $database",
];

/// The argument `atomic` marks the writes that [`atomicity`](super::atomicity) looks for.
const TRANSACTION: &[&str] = &[
    "MULTI ; APPEND $string atomic ; APPEND $string atomic ; EXEC",
    "MULTI ; APPEND $string atomic ; $each ; APPEND $string atomic ; EXEC",
    "MULTI ; INCR $counter ; $each ; EXEC",
    "MULTI ; $each ; $each ; $each ; EXEC",
    "MULTI ; $each ; GET $temp ; $each ; EXEC",
    "WATCH $temp $counter ; MULTI ; $each ; INCR $counter ; EXEC",
    "MULTI ; $each ; DISCARD",
    "MULTI ; RPUSH $list $value ; BLPOP $list 0 ; BLMOVE $list $list2 LEFT RIGHT 0 ; EXEC",
    "MULTI ; INCR $counter ; EVAL `return redis.pcall(unpack(ARGV))` 1 $string $each ; EXEC",
];

const SCRIPT: &[&str] = &[
    "EVAL `for i = 1, 2 do redis.call('APPEND', KEYS[1], 'atomic') end return 1` 1 $string",
    "EVAL `return redis.pcall(unpack(ARGV))` 1 $string $each",
    "EVAL `redis.call('INCR', KEYS[1]) return redis.pcall(unpack(ARGV))` 1 $counter $each",
    "EVAL `redis.call('SET', KEYS[1], redis.call('TIME')[2]) \
     return redis.call('SADD', KEYS[2], math.random(9))` 2 $string $intset",
    // The first write stays, although the script fails.
    "EVAL `redis.call('INCR', KEYS[1]) return redis.call('LPOP', KEYS[1])` 1 $counter",
    "SCRIPT LOAD `return redis.call('INCR', KEYS[1])` ; EVALSHA $sha 1 $counter",
    "SCRIPT FLUSH",
    "FUNCTION LOAD REPLACE $library ; FCALL exercise 1 $string $each",
    "FUNCTION LOAD $library ; FCALL exercise 1 $string $each",
    "FUNCTION DELETE exercise",
    "EVAL_RO `return redis.call('EXISTS', KEYS[1], KEYS[2])` 2 $temp $temp2",
];

const BLOCKING: &[&str] = &[
    "DEL $queue ; BLPOP|BRPOP $queue $timeout",
    "DEL $queue ; BLMOVE $queue $list2 LEFT|RIGHT LEFT|RIGHT $timeout",
    "DEL $queue ; BRPOPLPUSH $queue $list2 $timeout",
    "DEL $queue ; BLMPOP $timeout 1 $queue LEFT|RIGHT COUNT,$count|",
    "DEL $zqueue ; BZPOPMIN|BZPOPMAX $zqueue $timeout",
    "DEL $zqueue ; BZMPOP $timeout 1 $zqueue MIN|MAX COUNT,$count|",
    "XTRIM $feed MAXLEN 2 ; XREAD BLOCK $block STREAMS $feed $",
    "XGROUP CREATE $feed g $ MKSTREAM ; XGROUP CREATECONSUMER $feed g c1 ; \
     XREADGROUP GROUP g c1 BLOCK $block NOACK| STREAMS $feed >",
    "INCR $counter ; WAIT 1000 $block",
    // These commands find an element, and do not block.
    "RPUSH $list $value ; BLPOP|BRPOP $list 1",
    "ZADD $zset $score $member ; BZPOPMIN|BZPOPMAX $zset 1",
];

/// The write before the last command must always take effect, so that the wait covers it.
const WAIT: &[&str] = &[
    "INCR $counter ; WAIT 1|2 $millis",
    "SET $string $value ; WAIT 1|2 $millis",
    "MULTI ; INCR $counter ; SET $string $value ; EXEC ; WAIT 1|2 $millis",
    "INCR $counter ; WAITAOF 0|1 0|1 $millis",
];

const LARGE: &[&str] = &[
    "SET $big $large",
    "RPUSH $list $large $member ; LPOP $list",
    "DEL $big ; SADD $big $many ; SPOP $big 3|120",
    "MULTI ; INCR $counter ; SET $big $large ; SET $big $large ; INCR $counter ; EXEC",
    "MULTI ; $each ; SET $big $large ; $each ; DEL $big ; EXEC",
    "EVAL `for i = 1, 3 do redis.call('INCR', KEYS[1]) redis.call('SET', KEYS[2], ARGV[1]) end \
     return 1` 2 $counter $big $large",
];

/// Returns the rows of a family.
pub(super) fn family_rows(family: CommandFamily) -> &'static [&'static str] {
    const ROWS: [(CommandFamily, &[&str]); 14] = [
        (CommandFamily::String, STRING),
        (CommandFamily::Hash, HASH),
        (CommandFamily::List, LIST),
        (CommandFamily::Set, SET),
        (CommandFamily::SortedSet, SORTED_SET),
        (CommandFamily::Stream, STREAM),
        (CommandFamily::Keyspace, KEYSPACE),
        (CommandFamily::Expiry, EXPIRY),
        (CommandFamily::Database, DATABASE),
        (CommandFamily::Transaction, TRANSACTION),
        (CommandFamily::Script, SCRIPT),
        (CommandFamily::Blocking, BLOCKING),
        (CommandFamily::Wait, WAIT),
        (CommandFamily::Large, LARGE),
    ];
    let found = ROWS.iter().find(|(listed, _)| *listed == family);
    found.map_or(&[], |(_, rows)| rows)
}
