//! The table of commands for real clients (8.0.1, src/commands/*.json). A command's flags are those
//! of its kind in the model's command table.

use rebound_sim::sentinel::SentinelInfo;
use rebound_sim::valkey::CommandKind;

use super::{
    CommandCall, HandlerResult, Node, cluster, connection, info, introspection, keys, lists,
    migrate, pubsub, scripting, sentinel, strings, transactions,
};
use crate::resp::Arg;

/// An entry of the command table: a command or a subcommand.
#[derive(Debug)]
pub(crate) struct CommandTableEntry {
    /// The full name, such as `get` or `client|id`.
    pub name: &'static str,
    /// The number of arguments, including the name. If negative, the minimum.
    pub arity: i64,
    pub kind: CommandKind,
    pub keys: KeySpec,
    pub handler: CommandHandler,
}

/// A command's implementation, by the kinds of server that have it.
#[derive(Copy, Clone, Debug)]
pub(crate) enum CommandHandler {
    Node(fn(&mut CommandCall, &mut Node) -> HandlerResult),
    Sentinel(fn(&mut CommandCall, &SentinelInfo) -> HandlerResult),
    Both(fn(&mut CommandCall) -> HandlerResult),
}

/// The positions of a command's keys among its arguments.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub(crate) enum KeySpec {
    None,
    One,
    Two,
    All,
    ButLast,
    /// Every other argument.
    Pairs,
    /// The second argument gives the number of keys.
    Counted,
    /// The third argument, or those after `KEYS`.
    Migrated,
}

impl KeySpec {
    /// Returns the first key, last key and step that `COMMAND` reports.
    pub(super) const fn range(self) -> [i64; 3] {
        match self {
            KeySpec::None | KeySpec::Counted => [0, 0, 0],
            KeySpec::One => [1, 1, 1],
            KeySpec::Two => [1, 2, 1],
            KeySpec::Migrated => [3, 3, 1],
            KeySpec::All => [1, -1, 1],
            KeySpec::ButLast => [1, -2, 1],
            KeySpec::Pairs => [1, -1, 2],
        }
    }

    /// Returns the keys among a request's arguments.
    pub(crate) fn of(self, args: &[Arg]) -> impl Iterator<Item = &Arg> {
        let (keys, step) = match self {
            KeySpec::None => (None, 1),
            KeySpec::One => (args.get(1..2), 1),
            KeySpec::Two => (args.get(1..3), 1),
            KeySpec::All => (args.get(1..), 1),
            KeySpec::ButLast => (args.get(1..args.len() - 1), 1),
            KeySpec::Pairs => (args.get(1..), 2),
            KeySpec::Migrated => (migrate::keys_of(args), 1),
            KeySpec::Counted => {
                let count = args.get(2).and_then(Arg::to_integer);
                let keys = count.and_then(|count| args[3..].get(..count.try_into().ok()?));
                (keys, 1)
            }
        };
        keys.unwrap_or_default().iter().step_by(step)
    }
}

macro_rules! table {
    ($($name:literal $arity:literal $kind:ident $keys:ident $server:ident $handler:path;)*) => {
        pub(super) const TABLE: &[CommandTableEntry] = &[$(CommandTableEntry {
            name: $name,
            arity: $arity,
            kind: CommandKind::$kind,
            keys: KeySpec::$keys,
            handler: CommandHandler::$server($handler),
        },)*];
    };
}

table! {
    // Name             Arity  Kind          Keys     Known to
    "hello"                -1  Hello         None     Both     connection::hello;
    "auth"                 -2  Auth          None     Both     connection::auth;
    "ping"                 -1  Ping          None     Both     connection::ping;
    "echo"                  2  Echo          None     Node     connection::echo;
    "select"                2  Select        None     Node     connection::select;
    "quit"                 -1  Quit          None     Node     connection::quit;
    "reset"                 1  Reset         None     Node     connection::reset;
    "client|id"             2  Client        None     Both     connection::id;
    "client|setname"        3  Client        None     Both     connection::setname;
    "client|getname"        2  Client        None     Both     connection::getname;
    "client|setinfo"        4  Client        None     Both     connection::setinfo;
    "client|info"           2  Client        None     Both     connection::info;
    "client|capa"          -3  ClientCapa    None     Node     connection::capa;
    "readonly"              1  ReadOnly      None     Node     cluster::readonly;
    "readwrite"             1  ReadWrite     None     Node     cluster::readwrite;
    "asking"                1  Asking        None     Node     cluster::asking;
    "command"              -1  Command       None     Both     introspection::info;
    "command|info"         -2  Command       None     Both     introspection::info;
    "command|count"         2  Command       None     Both     introspection::count;
    "command|docs"         -2  Command       None     Both     introspection::docs;
    "command|getkeys"      -3  Command       None     Both     introspection::getkeys;
    "info"                 -1  Info          None     Node     info::info;
    "role"                  1  Role          None     Node     info::role;
    "time"                  1  Time          None     Node     info::time;
    "cluster|slots"         2  ClusterSlots  None     Node     cluster::slots;
    "cluster|shards"        2  ClusterShards None     Node     cluster::shards;
    "cluster|nodes"         2  ClusterNodes  None     Node     cluster::nodes;
    "cluster|info"          2  Cluster       None     Node     cluster::info;
    "cluster|myid"          2  Cluster       None     Node     cluster::myid;
    "cluster|keyslot"       3  Cluster       None     Node     cluster::keyslot;
    "cluster|countkeysinslot" 3 ClusterCountKeysInSlot None Node migrate::countkeysinslot;
    "cluster|getkeysinslot" 4  ClusterGetKeysInSlot None Node  migrate::getkeysinslot;
    "migrate"              -6  Migrate       Migrated Node     migrate::migrate;
    "get"                   2  Get           One      Node     strings::get;
    "mget"                 -2  MGet          All      Node     strings::mget;
    "strlen"                2  StrLen        One      Node     strings::strlen;
    "set"                  -3  Set           One      Node     strings::set;
    "setnx"                 3  Set           One      Node     strings::setnx;
    "setex"                 4  Set           One      Node     strings::setex;
    "psetex"                4  Set           One      Node     strings::setex;
    "getset"                3  Set           One      Node     strings::getset;
    "getdel"                2  GetDel        One      Node     strings::getdel;
    "mset"                 -3  MSet          Pairs    Node     strings::mset;
    "incr"                  2  Incr          One      Node     strings::incrby;
    "incrby"                3  IncrBy        One      Node     strings::incrby;
    "decr"                  2  DecrBy        One      Node     strings::decrby;
    "decrby"                3  DecrBy        One      Node     strings::decrby;
    "del"                  -2  Del           All      Node     keys::del;
    "unlink"               -2  Del           All      Node     keys::del;
    "exists"               -2  Exists        All      Node     keys::exists;
    "type"                  2  Type          One      Node     keys::type_of;
    "expire"               -3  PExpire       One      Node     keys::expire;
    "pexpire"              -3  PExpire       One      Node     keys::expire;
    "expireat"             -3  PExpire       One      Node     keys::expire;
    "pexpireat"            -3  PExpire       One      Node     keys::expire;
    "persist"               2  Persist       One      Node     keys::persist;
    "ttl"                   2  Ttl           One      Node     keys::ttl;
    "pttl"                  2  Ttl           One      Node     keys::ttl;
    "keys"                  2  Keys          None     Node     keys::keys;
    "scan"                 -2  Scan          None     Node     keys::scan;
    "dbsize"                1  DbSize        None     Node     keys::dbsize;
    "flushdb"              -1  FlushAll      None     Node     keys::flush;
    "flushall"             -1  FlushAll      None     Node     keys::flush;
    "lpush"                -3  LPush         One      Node     lists::push;
    "rpush"                -3  RPush         One      Node     lists::push;
    "lpop"                 -2  LPop          One      Node     lists::pop;
    "rpop"                 -2  RPop          One      Node     lists::pop;
    "blpop"                -3  BlPop         ButLast  Node     lists::blocking_pop;
    "brpop"                -3  BrPop         ButLast  Node     lists::blocking_pop;
    "lmove"                 5  LMove         Two      Node     lists::lmove;
    "blmove"                6  BlMove        Two      Node     lists::lmove;
    "rpoplpush"             3  LMove         Two      Node     lists::lmove;
    "brpoplpush"            4  BlMove        Two      Node     lists::lmove;
    "llen"                  2  LLen          One      Node     lists::llen;
    "lrange"                4  LRange        One      Node     lists::lrange;
    "lindex"                3  LIndex        One      Node     lists::lindex;
    "ltrim"                 4  LTrim         One      Node     lists::ltrim;
    "multi"                 1  Multi         None     Node     transactions::multi;
    "exec"                  1  Exec          None     Node     transactions::exec;
    "discard"               1  Discard       None     Node     transactions::discard;
    "watch"                -2  Watch         All      Node     transactions::watch;
    "unwatch"               1  Unwatch       None     Node     transactions::unwatch;
    "wait"                  3  Wait          None     Node     transactions::wait;
    "subscribe"            -2  Subscribe     None     Both     pubsub::subscribe;
    "psubscribe"           -2  PSubscribe    None     Both     pubsub::subscribe;
    "unsubscribe"          -1  Unsubscribe   None     Both     pubsub::unsubscribe;
    "punsubscribe"         -1  PUnsubscribe  None     Both     pubsub::unsubscribe;
    "publish"               3  Publish       None     Node     pubsub::publish;
    "eval"                 -3  Eval          Counted  Node     scripting::eval;
    "evalsha"              -3  Eval          Counted  Node     scripting::eval;
    "eval_ro"              -3  EvalRo        Counted  Node     scripting::eval;
    "evalsha_ro"           -3  EvalRo        Counted  Node     scripting::eval;
    "script|load"           3  Script        None     Node     scripting::load;
    "script|exists"        -3  Script        None     Node     scripting::exists;
    "script|flush"         -2  Script        None     Node     scripting::flush;
    "info"                 -1  Info          None     Sentinel sentinel::info;
    "role"                  1  Role          None     Sentinel sentinel::role;
    "sentinel|myid"         2  Sentinel      None     Sentinel sentinel::myid;
    "sentinel|masters"      2  Sentinel      None     Sentinel sentinel::primaries;
    "sentinel|primaries"    2  Sentinel      None     Sentinel sentinel::primaries;
    "sentinel|master"       3  Sentinel      None     Sentinel sentinel::primary;
    "sentinel|primary"      3  Sentinel      None     Sentinel sentinel::primary;
    "sentinel|slaves"       3  Sentinel      None     Sentinel sentinel::replicas;
    "sentinel|replicas"     3  Sentinel      None     Sentinel sentinel::replicas;
    "sentinel|sentinels"    3  Sentinel      None     Sentinel sentinel::sentinels;
    "sentinel|get-master-addr-by-name"  3  Sentinel      None     Sentinel sentinel::address;
    "sentinel|get-primary-addr-by-name"  3  Sentinel      None     Sentinel sentinel::address;
}
