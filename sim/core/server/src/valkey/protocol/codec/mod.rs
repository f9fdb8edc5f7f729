//! The parser and printer of commands.
//!
//! [`parse`] reads an operator's command from a scenario. [`print()`] splits a command into
//! [`CommandToken`]s, from which [`encode`] builds the request for a real server and the views build a
//! line of a trace.

use super::command::{
    ClientType, ClientUnblockMode, ClusterFailover, Command, MembershipSubcommand, PauseKind,
    SetSlot, Shutdown,
};
use super::config::{ConfigSetting, Parameter};
use super::error::ErrorKind;
use super::message::WriteId;
use crate::text::{hint, no_such, quoted};
use crate::valkey::sentinel_messages::{EVENTS, SentinelQuery};
use crate::valkey::{
    Addr, AddressBook, HASH_SLOTS, HashSlot, KeyList, MigrateArguments, NodeId, Script, SlotRange,
    shard_channel,
};

/// The exclusive upper bound of key and channel numbers.
pub const KEYS: u32 = 10_000_000;

/// The name under which Sentinels monitor their primary.
pub const MONITORED: &str = "mymaster";

pub const GET_SCRIPT: &str = "return redis.call('GET',KEYS[1])";
pub const SET_SCRIPT: &str = "return redis.call('SET',KEYS[1],'x')";

const NO_ARGUMENTS: &str = "no arguments";

/// The commands of an operator, for error messages: name, arguments and an optional example.
#[rustfmt::skip]
const USAGE: &[(&str, &str, &str)] = &[
    ("FAILOVER", "options", ""),
    ("REPLICAOF", "host port", "REPLICAOF new 6379"),
    ("SLAVEOF", "host port", "REPLICAOF new 6379"),
    ("CLIENT", "a subcommand", "CLIENT PAUSE 500 WRITE"),
    ("CLIENT PAUSE", "milliseconds, then WRITE or ALL", "CLIENT PAUSE 500 WRITE"),
    ("CLIENT UNPAUSE", NO_ARGUMENTS, ""),
    ("CLIENT KILL", "TYPE and a type", "CLIENT KILL TYPE normal"),
    ("CLIENT CAPA", "redirect", "CLIENT CAPA redirect"),
    ("CONFIG", "REWRITE, or SET with a parameter and a value",
        "CONFIG SET min-replicas-to-write 1"),
    ("MULTI", NO_ARGUMENTS, ""),
    ("EXEC", NO_ARGUMENTS, ""),
    ("DISCARD", NO_ARGUMENTS, ""),
    ("GET", "a key", "GET 5"),
    ("SET", "a key and a value", "SET 5 x"),
    ("INCR", "a key", "INCR 5"),
    ("DEL", "one key", "DEL 5"),
    ("LPUSH", "a key and an element", "LPUSH 5 x"),
    ("PUBLISH", "a channel and a message", "PUBLISH 5 x"),
    ("SPUBLISH", "a channel and a message", "SPUBLISH 5 x"),
    ("PING", "one argument at most", ""),
    ("INFO", "one section at most", ""),
    ("ROLE", NO_ARGUMENTS, ""),
    ("WAIT", "replicas and milliseconds", "WAIT 1 500"),
    ("READONLY", NO_ARGUMENTS, ""),
    ("READWRITE", NO_ARGUMENTS, ""),
    ("MGET", "keys", "MGET 5 6 7"),
    ("CLUSTER", "a subcommand", "CLUSTER FAILOVER FORCE"),
    ("CLUSTER FAILOVER", "FORCE, TAKEOVER or nothing", "CLUSTER FAILOVER"),
    ("CLUSTER SETSLOT", "a slot, then MIGRATING, IMPORTING or NODE with a node's name, or STABLE",
        "CLUSTER SETSLOT 7000 MIGRATING b"),
    ("CLUSTER GETKEYSINSLOT", "a slot and a count", "CLUSTER GETKEYSINSLOT 7000 10"),
    ("CLUSTER COUNTKEYSINSLOT", "a slot", "CLUSTER COUNTKEYSINSLOT 7000"),
    ("MIGRATE", "a node's name, its port, a key or \"\", the database 0, milliseconds, and \
        optionally COPY, REPLACE, and KEYS with keys", "MIGRATE b 6379 5 0 1000"),
    ("CLUSTER SLOTS", NO_ARGUMENTS, ""),
    ("CLUSTER NODES", NO_ARGUMENTS, ""),
    ("CLUSTER SHARDS", NO_ARGUMENTS, ""),
    ("CLUSTER MIGRATESLOTS", "SLOTSRANGE, a first and a last slot, NODE and a node's name",
        "CLUSTER MIGRATESLOTS SLOTSRANGE 1000 2000 NODE b"),
    ("CLUSTER CANCELSLOTMIGRATIONS", NO_ARGUMENTS, ""),
    ("CLUSTER BUMPEPOCH", NO_ARGUMENTS, ""),
    ("CLUSTER MEET", "a node's name and its port", "CLUSTER MEET b 6379"),
    ("CLUSTER FORGET", "a node's name", "CLUSTER FORGET b"),
    ("CLUSTER REPLICATE", "a node's name", "CLUSTER REPLICATE b"),
    ("RPUSH", "a key and an element", "RPUSH 5 x"),
    ("XADD", "a key, *, a field and a value", "XADD 5 * f x"),
    ("PEXPIRE", "a key and milliseconds", "PEXPIRE 5 200"),
    ("PFCOUNT", "one key", "PFCOUNT 5"),
    ("OBJECT", "ENCODING and a key", "OBJECT ENCODING 5"),
    ("DBSIZE", NO_ARGUMENTS, ""),
    ("SCAN", "the cursor 0", "SCAN 0"),
    ("KEYS", "the pattern *", "KEYS *"),
    ("FLUSHALL", NO_ARGUMENTS, ""),
    ("WATCH", "one key", "WATCH 5"),
    ("UNWATCH", NO_ARGUMENTS, ""),
    ("RESET", NO_ARGUMENTS, ""),
    ("SHUTDOWN", "options", ""),
];

/// Parses an operator's command, in which keys and channels are numbers. A host that belongs to no
/// node is added to `addresses` without a listener.
///
/// A scenario may contain a malformed `FAILOVER`: it parses to the error with which Valkey answers
/// it (8.0.1, replication.c:4825).
///
/// # Errors
/// A sentence for the user, if any other command is malformed or unknown.
pub fn parse(text: &str, addresses: &mut AddressBook) -> Result<Command, String> {
    CommandParser { addresses }.parse(text)
}

struct CommandParser<'a> {
    addresses: &'a mut AddressBook,
}

impl CommandParser<'_> {
    /// Parses one command. The name of a `CLIENT` or `CLUSTER` command includes its subcommand.
    fn parse(&mut self, text: &str) -> Result<Command, String> {
        let words: Vec<&str> = text.split_ascii_whitespace().collect();
        let (name, arguments) = match words.as_slice() {
            [] => return Err("empty command".to_owned()),
            [group, _, rest @ ..]
                if is_keyword(group, "CLIENT") || is_keyword(group, "CLUSTER") =>
            {
                (&words[..2], rest)
            }
            [_, rest @ ..] => (&words[..1], rest),
        };

        Ok(match (&*name.join(" ").to_ascii_uppercase(), arguments) {
            ("GET", [key]) => Command::Get(key_number(key)?),
            ("MGET", [first, rest @ ..]) => {
                let (first, more) = consecutive_keys("MGET", first, rest)?;
                Command::MGet(first, more)
            }
            ("MIGRATE", _) => self.parse_migrate(arguments)?,
            // A value is ignored, because the model stores the ID of the write in its place.
            ("SET", [key, _]) => Command::Set(key_number(key)?, WriteId::NONE),
            ("INCR", [key]) => Command::Incr(key_number(key)?, WriteId::NONE),
            ("DEL", [key]) => Command::Del(key_number(key)?, WriteId::NONE),
            ("LPUSH", [key, _]) => Command::LPush(key_number(key)?, WriteId::NONE),
            ("RPUSH", [key, _]) => Command::RPush(key_number(key)?, WriteId::NONE),
            ("XADD", [key, "*", _, _]) => Command::XAdd(key_number(key)?, WriteId::NONE),
            ("PEXPIRE", [key, ms]) => Command::PExpire(key_number(key)?, parse_milliseconds(ms)?),
            ("PFCOUNT", [key]) => Command::PfCount(key_number(key)?),
            ("OBJECT", [word, key]) if is_keyword(word, "ENCODING") => {
                Command::ObjectEncoding(key_number(key)?)
            }
            ("WATCH", [key]) => Command::Watch(key_number(key)?),
            ("PUBLISH", [channel, _]) => Command::Publish(key_number(channel)?),
            ("SPUBLISH", [channel, _]) => Command::Publish(shard_channel(key_number(channel)?)),
            ("SCAN", ["0"]) => Command::Scan,
            ("KEYS", ["*"]) => Command::Keys,
            ("DBSIZE", []) => Command::DbSize,
            ("FLUSHALL", []) => Command::FlushAll(WriteId::NONE),
            ("MULTI", []) => Command::Multi,
            ("EXEC", []) => Command::Exec,
            ("DISCARD", []) => Command::Discard,
            ("UNWATCH", []) => Command::Unwatch,
            ("RESET", []) => Command::Reset,
            ("READONLY", []) => Command::ReadOnly,
            ("READWRITE", []) => Command::ReadWrite,
            ("ROLE", []) => Command::Role,
            ("PING", [] | [_]) => Command::Ping,
            ("INFO", [] | [_]) => Command::Info,
            ("WAIT", [count, timeout]) => Command::Wait {
                replicas: parse_integer(count).ok_or_else(|| {
                    format!("WAIT for {} replicas: expected 0 to 255", quoted(count))
                })?,
                timeout_ms: parse_milliseconds(timeout)?,
            },
            ("FAILOVER", [word]) if is_keyword(word, "ABORT") => Command::FailoverAbort,
            ("FAILOVER", _) => self.parse_failover(arguments)?,
            ("REPLICAOF" | "SLAVEOF", [host, port]) => self.replica_of(host, port)?,
            ("SHUTDOWN", [word]) if is_keyword(word, "ABORT") => Command::ShutdownAbort,
            ("SHUTDOWN", _) => shutdown(arguments)?,
            ("CONFIG", [word]) if is_keyword(word, "REWRITE") => Command::ConfigRewrite,
            ("CONFIG", [word, key, value @ ..]) if is_keyword(word, "SET") && !value.is_empty() => {
                config_set(key, &value.join(" "))?
            }
            ("CLIENT PAUSE", [ms]) => Command::ClientPause(PauseKind::All, parse_milliseconds(ms)?),
            ("CLIENT PAUSE", [ms, kind]) => {
                let kinds = [PauseKind::Write, PauseKind::All].map(|kind| (kind.name(), kind));
                let kind = parse_keyword("CLIENT PAUSE mode", "modes", kind, &kinds)?;
                Command::ClientPause(kind, parse_milliseconds(ms)?)
            }
            ("CLIENT UNPAUSE", []) => Command::ClientUnpause,
            ("CLIENT KILL", [filter, kind, rest @ ..]) => client_kill(filter, kind, rest)?,
            ("CLIENT CAPA", [word]) if is_keyword(word, "redirect") => Command::ClientCapa,
            (upper, _) if upper.starts_with("CLUSTER ") => self
                .parse_cluster_command(upper, arguments)?
                .ok_or_else(|| usage_error(name))?,
            (_, _) => return Err(usage_error(name)),
        })
    }

    /// Parses a subcommand of `CLUSTER`. Returns `None` if the model lacks it with these arguments.
    fn parse_cluster_command(
        &self,
        name: &str,
        arguments: &[&str],
    ) -> Result<Option<Command>, String> {
        Ok(Some(match (name, arguments) {
            ("CLUSTER FAILOVER", []) => Command::ClusterFailover(ClusterFailover::Agreed),
            ("CLUSTER FAILOVER", [mode]) => {
                let what = "CLUSTER FAILOVER mode";
                Command::ClusterFailover(parse_keyword(what, "modes", mode, &FAILOVER_MODES)?)
            }
            ("CLUSTER SLOTS", []) => Command::ClusterSlots,
            ("CLUSTER NODES", []) => Command::ClusterNodes,
            ("CLUSTER SHARDS", []) => Command::ClusterShards,
            ("CLUSTER SETSLOT", [slot, state, node @ ..]) => self.set_slot(slot, state, node)?,
            ("CLUSTER MIGRATESLOTS", &[range, first, last, node, name]) => {
                self.migrate_slots([range, first, last, node, name])?
            }
            ("CLUSTER CANCELSLOTMIGRATIONS", []) => Command::ClusterCancelSlotMigrations,
            ("CLUSTER BUMPEPOCH", []) => Command::ClusterBumpEpoch,
            // The model's bus has no port of its own, so the node's is enough.
            ("CLUSTER MEET", [host, port]) => Command::ClusterPeer(
                MembershipSubcommand::Meet,
                self.parse_listener(name, host, port)?,
            ),
            ("CLUSTER FORGET", [node]) => {
                Command::ClusterPeer(MembershipSubcommand::Forget, self.parse_node(node)?)
            }
            ("CLUSTER REPLICATE", [node]) => {
                Command::ClusterPeer(MembershipSubcommand::Replicate, self.parse_node(node)?)
            }
            ("CLUSTER COUNTKEYSINSLOT", [slot]) => {
                Command::ClusterCountKeysInSlot(hash_slot(slot)?)
            }
            ("CLUSTER GETKEYSINSLOT", [slot, count]) => {
                let count = parse_integer(count)
                    .ok_or_else(|| format!("{} keys: expected 0 to {}", quoted(count), u16::MAX))?;
                Command::ClusterGetKeysInSlot(hash_slot(slot)?, count)
            }
            _ => return Ok(None),
        }))
    }

    /// Parses `MIGRATE`, whose keys must be consecutive numbers.
    fn parse_migrate(&self, arguments: &[&str]) -> Result<Command, String> {
        let usage = || usage_error(&["MIGRATE"]);
        let [host, port, key, "0", timeout, rest @ ..] = arguments else {
            return Err(usage());
        };

        let (options, listed) = match rest.iter().position(|word| is_keyword(word, "KEYS")) {
            Some(at) => (&rest[..at], Some(&rest[at + 1..])),
            None => (rest, None),
        };
        let (first, more) = match (*key, listed) {
            ("\"\"" | "''", Some([first, rest @ ..])) => {
                consecutive_keys("MIGRATE … KEYS", first, rest)?
            }
            (key, None) => (key_number(key)?, 0),
            (_, Some(_)) => return Err(usage()),
        };

        let mut migrate = MigrateArguments {
            target: self.parse_listener("MIGRATE", host, port)?,
            keys: KeyList::consecutive(first, more),
            timeout_ms: parse_milliseconds(timeout)?,
            copy: false,
            replace: false,
        };
        for option in options {
            match &*option.to_ascii_uppercase() {
                "COPY" => migrate.copy = true,
                "REPLACE" => migrate.replace = true,
                _ => {
                    let known = ["COPY", "REPLACE", "KEYS"];
                    return Err(no_such("MIGRATE option", "options", option, &known));
                }
            }
        }
        Ok(Command::Migrate(migrate))
    }

    fn parse_node(&self, name: &str) -> Result<NodeId, String> {
        let found = self.addresses.nodes().find(|(_, host)| *host == name);
        found.map(|(node, _)| node).ok_or_else(|| {
            let names: Vec<&str> = self.addresses.nodes().map(|(_, host)| host).collect();
            no_such("node", "nodes", name, &names)
        })
    }

    /// Parses the options of `FAILOVER` one by one, as `failoverCommand` does.
    fn parse_failover(&mut self, mut rest: &[&str]) -> Result<Command, String> {
        let malformed = |error| Ok(Command::FailoverMalformed(error));
        let mut to = None;
        let mut force = false;
        let mut timeout_ms = None;

        while !rest.is_empty() {
            rest = match rest {
                [word, ms, rest @ ..] if is_keyword(word, "TIMEOUT") && timeout_ms.is_none() => {
                    match parse_integer::<i64>(ms) {
                        None => return malformed(ErrorKind::NotAnInteger),
                        Some(..=0) => return malformed(ErrorKind::FailoverTimeout),
                        // No run lasts the 49 days at which this saturates.
                        Some(ms) => timeout_ms = Some(u32::try_from(ms).unwrap_or(u32::MAX)),
                    }
                    rest
                }
                [word, host, port, rest @ ..] if is_keyword(word, "TO") && to.is_none() => {
                    let Some(port) = parse_integer::<i64>(port) else {
                        return malformed(ErrorKind::NotAnInteger);
                    };
                    // An invalid port parses, and then matches no replica, as port 0 does.
                    let port = u16::try_from(port).unwrap_or(0);
                    to = Some(self.addresses.intern(host, port)?);
                    rest
                }
                [word, rest @ ..] if is_keyword(word, "FORCE") && !force => {
                    force = true;
                    rest
                }
                _ => return malformed(ErrorKind::Syntax),
            };
        }

        Ok(Command::Failover {
            to,
            force,
            timeout_ms,
        })
    }

    fn replica_of(&mut self, host: &str, port: &str) -> Result<Command, String> {
        if is_keyword(host, "NO") && is_keyword(port, "ONE") {
            return Ok(Command::ReplicaOf(None));
        }
        let port = parse_integer(port)
            .ok_or_else(|| format!("REPLICAOF with port {}: expected 0 to 65535", quoted(port)))?;
        Ok(Command::ReplicaOf(Some(self.addresses.intern(host, port)?)))
    }

    fn set_slot(&self, slot: &str, state: &str, node: &[&str]) -> Result<Command, String> {
        let state = match (&*state.to_ascii_uppercase(), node) {
            ("MIGRATING", [node]) => SetSlot::Migrating(self.parse_node(node)?),
            ("IMPORTING", [node]) => SetSlot::Importing(self.parse_node(node)?),
            ("NODE", [node]) => SetSlot::Node(self.parse_node(node)?),
            ("MIGRATING" | "IMPORTING" | "NODE", _) => {
                return Err(usage_error(&["CLUSTER", "SETSLOT"]));
            }
            ("STABLE", []) => SetSlot::Stable,
            ("STABLE", _) => return Err("CLUSTER SETSLOT … STABLE takes no node".to_owned()),
            _ => {
                let known = ["MIGRATING", "IMPORTING", "NODE", "STABLE"];
                return Err(no_such("CLUSTER SETSLOT state", "states", state, &known));
            }
        };
        Ok(Command::ClusterSetSlot(hash_slot(slot)?, state))
    }

    /// Parses the host and port of a node, which are arguments of `command`.
    fn parse_listener(&self, command: &str, host: &str, port: &str) -> Result<NodeId, String> {
        let node = self.parse_node(host)?;
        let node_port = self.addresses.entry(AddressBook::of(node)).port;
        if parse_integer(port) != Some(node_port) {
            let port = quoted(port);
            return Err(format!(
                "{command} with port {port}: expected {node_port}, where {host} listens"
            ));
        }
        Ok(node)
    }

    /// Parses the migration of one range to one node. Valkey accepts several of both.
    fn migrate_slots(&self, arguments: [&str; 5]) -> Result<Command, String> {
        let [range, first, last, node, name] = arguments;
        for (word, expected) in [(range, "SLOTSRANGE"), (node, "NODE")] {
            if !is_keyword(word, expected) {
                let what = "CLUSTER MIGRATESLOTS keyword";
                return Err(no_such(what, "keywords", word, &["SLOTSRANGE", "NODE"]));
            }
        }
        let slots = SlotRange {
            first: hash_slot(first)?,
            last: hash_slot(last)?,
        };
        if slots.first > slots.last {
            return Err(format!(
                "slots {first} to {last}: the first is greater than the last"
            ));
        }
        Ok(Command::ClusterMigrateSlots(slots, self.parse_node(name)?))
    }
}

const FAILOVER_MODES: [(&str, ClusterFailover); 2] = [
    ("FORCE", ClusterFailover::Force),
    ("TAKEOVER", ClusterFailover::Takeover),
];

/// Returns the error for a command that did not parse: its usage, or the nearest known name.
fn usage_error(name: &[&str]) -> String {
    let upper = name.join(" ").to_ascii_uppercase();
    let known = USAGE.iter().map(|(name, ..)| *name);
    match (USAGE.iter().find(|(name, ..)| *name == upper), name) {
        (Some((_, takes, "")), _) => format!("{upper} takes {takes}"),
        (Some((_, takes, example)), _) => {
            format!("{upper} takes {takes}: expected for example \"{example}\"")
        }
        (None, [group, word]) => {
            let group = group.to_ascii_uppercase();
            let subcommands = known.filter_map(|name| name.strip_prefix(&group)?.strip_prefix(' '));
            let known: Vec<&str> = subcommands.collect();
            no_such(&format!("{group} subcommand"), "subcommands", word, &known)
        }
        (None, _) => {
            let known: Vec<&str> = known.filter(|name| !name.contains(' ')).collect();
            no_such("command", "commands", name[0], &known)
        }
    }
}

fn config_set(name: &str, value: &str) -> Result<Command, String> {
    let known: Vec<_> = Parameter::ALL
        .iter()
        .map(|key| (key.name(), *key))
        .collect();
    let parameter = parse_keyword("parameter", "parameters", name, &known)?;

    let unquoted = |quote| value.strip_prefix(quote)?.strip_suffix(quote);
    let value = unquoted('"').or(unquoted('\'')).unwrap_or(value);
    let setting = ConfigSetting::read(parameter, value);
    setting.map(Command::ConfigSet).map_err(|expected| {
        let name = parameter.name();
        let value = quoted(value);
        format!("{value} is not a valid value for {name}: expected {expected}")
    })
}

/// Parses `CLIENT KILL TYPE`, the only filter that the model has.
fn client_kill(filter: &str, kind: &str, rest: &[&str]) -> Result<Command, String> {
    parse_keyword("CLIENT KILL filter", "filters", filter, &[("TYPE", ())])?;
    let kinds = [ClientType::Normal, ClientType::PubSub, ClientType::Replica];
    let kinds = kinds.map(|kind| (kind.name(), kind));
    let kind = if is_keyword(kind, "slave") {
        "replica"
    } else {
        kind
    };
    let kill = Command::ClientKill(parse_keyword("client type", "types", kind, &kinds)?);
    let error = match rest {
        [] => return Ok(kill),
        [word, yes] if is_keyword(word, "SKIPME") && is_keyword(yes, "yes") => return Ok(kill),
        [word, ..] if is_keyword(word, "SKIPME") => {
            "CLIENT KILL with SKIPME other than yes: expected \"SKIPME yes\" or nothing, since the \
             operator's own connection always exists"
        }
        _ => {
            "CLIENT KILL takes TYPE, a type, and optionally SKIPME yes: expected for example \
             \"CLIENT KILL TYPE normal\""
        }
    };
    Err(error.to_owned())
}

fn shutdown(arguments: &[&str]) -> Result<Command, String> {
    if arguments.iter().any(|word| is_keyword(word, "ABORT")) {
        return Err("SHUTDOWN ABORT takes nothing else".to_owned());
    }
    let mut options = Shutdown::default();
    for word in arguments {
        if !options.set(word) {
            let known = [&Shutdown::OPTIONS[..], &["ABORT"]].concat();
            let hint = hint("the options", word, &known);
            return Err(format!("SHUTDOWN {} is not supported{hint}", quoted(word)));
        }
    }
    if options.save && options.nosave {
        return Err("SHUTDOWN with SAVE and NOSAVE: expected one of them".to_owned());
    }
    Ok(Command::Shutdown(options))
}

/// Returns the first key of `command`, and the number of keys after it.
fn consecutive_keys(command: &str, first: &str, rest: &[&str]) -> Result<(u32, u8), String> {
    let first = key_number(first)?;
    let mut more = 0_u8;
    for key in rest {
        let key = key_number(key)?;
        let next = more.checked_add(1);
        more = next.filter(|next| key == first + u32::from(*next)).ok_or_else(|| {
            format!("{command} with key {key}: expected up to 256 consecutive keys, such as \"{command} 5 6 7\"")
        })?;
    }
    Ok((first, more))
}

fn is_keyword(word: &str, keyword: &str) -> bool {
    word.eq_ignore_ascii_case(keyword)
}

/// Looks `word` up in `known`, ignoring case. `what` and `plural` name the entries in the error.
fn parse_keyword<T: Copy>(
    what: &str,
    plural: &str,
    word: &str,
    known: &[(&str, T)],
) -> Result<T, String> {
    let found = known.iter().find(|(name, _)| is_keyword(word, name));
    found.map(|(_, value)| *value).ok_or_else(|| {
        let names: Vec<&str> = known.iter().map(|(name, _)| *name).collect();
        no_such(what, plural, word, &names)
    })
}

/// Parses an integer as `string2ll` does: without a plus sign or leading zeros.
fn parse_integer<T: TryFrom<i64>>(text: &str) -> Option<T> {
    let value: i64 = text.parse().ok()?;
    let narrowed = T::try_from(value).ok()?;
    let is_canonical = value.to_string() == text;
    is_canonical.then_some(narrowed)
}

fn key_number(text: &str) -> Result<u32, String> {
    parse_integer(text).filter(|key: &u32| *key < KEYS).ok_or_else(|| {
        let text = quoted(text);
        format!("key {text}: expected a number below {KEYS}, since keys and channels are numbers here")
    })
}

fn hash_slot(text: &str) -> Result<HashSlot, String> {
    let slot = parse_integer(text).filter(|slot: &u16| *slot < HASH_SLOTS);
    slot.map(HashSlot)
        .ok_or_else(|| format!("slot {}: expected 0 to {}", quoted(text), HASH_SLOTS - 1))
}

fn parse_milliseconds(text: &str) -> Result<u32, String> {
    parse_integer(text).ok_or_else(|| {
        let text = quoted(text);
        let max = u32::MAX;
        format!("{text} milliseconds: expected a whole number from 0 to {max}")
    })
}

/// A part of a printed command.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub enum CommandToken<'a> {
    /// One or more literal arguments, separated by spaces.
    Keywords(&'a str),
    /// A numeric argument.
    Number(u32),
    /// A key, by number.
    Key(u32),
    /// A channel, by number.
    Channel(u32),
    /// Two arguments: host and port.
    Address(Addr),
    /// The ID of a cluster node.
    Node(NodeId),
    /// The value that a write stores. Traces omit it.
    Value(WriteId),
    /// One argument that the syntax requires and the model ignores. Traces omit it.
    Filler(&'a str),
    /// One argument, which may be empty or contain spaces.
    Text(&'a str),
}

/// The reason why a command cannot be sent to a real server.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub enum CommandEncodeError {
    /// Only servers send the command, to each other.
    ServersOwn,
    /// The command calls a function, and no functions are loaded.
    Functions,
    /// The command comes from an external client, and only its module has the arguments.
    Modules,
}

impl CommandEncodeError {
    /// Returns the reason as a clause for an error message.
    pub const fn reason(self) -> &'static str {
        match self {
            CommandEncodeError::ServersOwn => "only servers send it, to each other",
            CommandEncodeError::Modules => "a real client sent it",
            CommandEncodeError::Functions => "no functions are loaded into real servers",
        }
    }
}

/// Returns a node's ID in a real cluster. IDs sort in the order of the nodes, as in the model,
/// because they decide replica ranks and epoch collisions.
pub fn cluster_id(node: NodeId) -> String {
    format!("{:040x}", u64::from(node.0) + 1)
}

/// Returns the arguments of the request for a real server. `key` names a key, and `address` maps an
/// address to a host and port.
///
/// # Errors
/// If a client cannot send the command to a real server.
pub fn encode(
    command: Command,
    key: impl Fn(u32) -> String,
    address: impl Fn(Addr) -> (String, u16),
) -> Result<Vec<String>, CommandEncodeError> {
    let mut words = Vec::new();
    print(command, |token| match token {
        CommandToken::Keywords(text) => words.extend(text.split(' ').map(str::to_owned)),
        CommandToken::Number(number) | CommandToken::Channel(number) => {
            words.push(number.to_string())
        }
        CommandToken::Key(number) => words.push(key(number)),
        CommandToken::Address(addr) => {
            let (host, port) = address(addr);
            words.extend([host, port.to_string()]);
        }
        CommandToken::Node(node) => words.push(cluster_id(node)),
        CommandToken::Value(write) => words.push(write.payload()),
        CommandToken::Filler(text) | CommandToken::Text(text) => words.push(text.to_owned()),
    })?;
    Ok(words)
}

/// Calls `emit` with each token of `command`, starting with its name.
///
/// # Errors
/// If a client cannot send the command to a real server. No token is emitted then.
#[expect(clippy::too_many_lines, reason = "one arm for each command")]
pub fn print(
    command: Command,
    mut emit: impl FnMut(CommandToken<'_>),
) -> Result<(), CommandEncodeError> {
    use CommandToken::{Address, Channel, Filler, Key, Keywords, Node, Number, Value};
    let name = Keywords(command.kind().name());
    let mut out = |tokens: &[CommandToken<'_>]| tokens.iter().copied().for_each(&mut emit);

    match command {
        Command::Get(key)
        | Command::Incr(key, _)
        | Command::Del(key, _)
        | Command::PfCount(key)
        | Command::ObjectEncoding(key)
        | Command::Watch(key) => out(&[name, Key(key)]),
        Command::MGet(first, more) => {
            out(&[name]);
            (first..=first.saturating_add(more.into())).for_each(|key| out(&[Key(key)]));
        }
        Command::Set(key, write) | Command::LPush(key, write) | Command::RPush(key, write) => {
            out(&[name, Key(key), Value(write)]);
        }
        Command::BlPop {
            key, timeout_ms, ..
        } => match (timeout_ms / 1_000, timeout_ms % 1_000) {
            (seconds, 0) => out(&[name, Key(key), Number(seconds)]),
            (seconds, ms) => out(&[name, Key(key), Keywords(&format!("{seconds}.{ms:03}"))]),
        },
        Command::XAdd(key, write) => out(&[name, Key(key), Filler("*"), Filler("f"), Value(write)]),
        Command::XRead(key) => out(&[name, Filler("STREAMS"), Key(key), Filler("0")]),
        Command::XReadBlock { key, timeout_ms } => {
            out(&[name, Keywords("BLOCK"), Number(timeout_ms)]);
            out(&[Filler("STREAMS"), Key(key), Filler("$")]);
        }
        Command::PExpire(key, ms) => out(&[name, Key(key), Number(ms)]),
        Command::Scan => out(&[name, Filler("0")]),
        Command::Keys => out(&[name, Filler("*")]),
        Command::Script(script, key) => {
            let (name, body) = script_source(script).ok_or(CommandEncodeError::Functions)?;
            out(&[Keywords(name), Filler(&body), Filler("1"), Key(key)]);
        }
        Command::Subscribe(EVENTS) => out(&[Keywords("PSUBSCRIBE *")]),
        // Only a shard channel has a key, by which it is routed.
        Command::Subscribe(channel) => out(&[name, command.key().map_or(Channel(channel), Key)]),
        Command::Publish(channel) => out(&[
            name,
            command.key().map_or(Channel(channel), Key),
            Filler("x"),
        ]),
        Command::Wait {
            replicas,
            timeout_ms,
        } => out(&[name, Number(replicas.into()), Number(timeout_ms)]),
        Command::ClientPause(kind, ms) => out(&[name, Number(ms), Keywords(kind.name())]),
        Command::ClientKill(kind) => out(&[name, Keywords("TYPE"), Keywords(kind.name())]),
        Command::ClientUnblock(id, reason) => match reason {
            ClientUnblockMode::Timeout => out(&[name, Number(id), Filler("TIMEOUT")]),
            ClientUnblockMode::Error => out(&[name, Number(id), Keywords("ERROR")]),
        },
        Command::ClientCapaUnknown => out(&[Keywords("CLIENT CAPA nothing")]),
        Command::ClientCapaBare => out(&[Keywords("CLIENT CAPA")]),
        Command::ConfigSet(setting) => {
            let key = Keywords(setting.parameter.name());
            out(&[name, key, CommandToken::Text(&setting.text())]);
        }
        Command::Failover {
            to,
            force,
            timeout_ms,
        } => {
            out(&[name]);
            if let Some(to) = to {
                out(&[Keywords("TO"), Address(to)]);
            }
            if force {
                out(&[Keywords("FORCE")]);
            }
            if let Some(ms) = timeout_ms {
                out(&[Keywords("TIMEOUT"), Number(ms)]);
            }
        }
        Command::FailoverAbort | Command::ShutdownAbort => out(&[name, Keywords("ABORT")]),
        // The original arguments are gone, so these are examples that provoke the same error.
        Command::FailoverMalformed(ErrorKind::FailoverTimeout) => {
            out(&[name, Keywords("TIMEOUT 0")])
        }
        Command::FailoverMalformed(ErrorKind::NotAnInteger) => {
            out(&[name, Keywords("TIMEOUT soon")])
        }
        Command::FailoverMalformed(_) => out(&[name, Keywords("NOW")]),
        Command::ReplicaOf(primary) => out(&[name, primary.map_or(Keywords("NO ONE"), Address)]),
        Command::Shutdown(options) => {
            out(&[name]);
            options
                .option_names()
                .for_each(|word| out(&[Keywords(word)]));
        }
        Command::ClusterFailover(mode) => match FAILOVER_MODES.iter().find(|row| row.1 == mode) {
            Some((word, _)) => out(&[name, Keywords(word)]),
            None => out(&[name]),
        },
        Command::ClusterSetSlot(slot, state) => {
            out(&[name, Number(slot.0.into())]);
            match state {
                SetSlot::Migrating(node) => out(&[Keywords("MIGRATING"), Node(node)]),
                SetSlot::Importing(node) => out(&[Keywords("IMPORTING"), Node(node)]),
                SetSlot::Node(node) => out(&[Keywords("NODE"), Node(node)]),
                SetSlot::Stable => out(&[Keywords("STABLE")]),
            }
        }
        Command::ClusterMigrateSlots(slots, target) => {
            let [first, last] = [slots.first, slots.last].map(|slot| Number(slot.0.into()));
            out(&[name, Keywords("SLOTSRANGE"), first, last]);
            out(&[Keywords("NODE"), Node(target)]);
        }
        Command::ClusterGetKeysInSlot(slot, count) => {
            out(&[name, Number(slot.0.into()), Number(count.into())]);
        }
        Command::ClusterCountKeysInSlot(slot) => out(&[name, Number(slot.0.into())]),
        Command::Migrate(migrate) => {
            out(&[name, Address(AddressBook::of(migrate.target))]);
            out(&[Filler(""), Filler("0"), Number(migrate.timeout_ms)]);
            if migrate.copy {
                out(&[Keywords("COPY")]);
            }
            if migrate.replace {
                out(&[Keywords("REPLACE")]);
            }
            // The caller adds the keys that a reply has listed.
            out(&[Keywords("KEYS")]);
            for key in migrate.keys.range().into_iter().flatten() {
                out(&[Key(key)]);
            }
        }
        Command::ClusterPeer(MembershipSubcommand::Meet, node) => {
            out(&[name, Address(AddressBook::of(node))])
        }
        Command::ClusterPeer(_, node) => out(&[name, Node(node)]),
        Command::Sentinel(SentinelQuery::PrimaryAddress) => {
            out(&[name, Keywords("GET-MASTER-ADDR-BY-NAME"), Filler(MONITORED)]);
        }
        Command::Sentinel(SentinelQuery::Primaries) => out(&[name, Keywords("MASTERS")]),
        Command::Multi
        | Command::Exec
        | Command::Discard
        | Command::Ping
        | Command::Info
        | Command::Role
        | Command::ClientCapa
        | Command::ClientUnpause
        | Command::ConfigRewrite
        | Command::ReadOnly
        | Command::ReadWrite
        | Command::Asking
        | Command::ClusterSlots
        | Command::ClusterNodes
        | Command::ClusterShards
        | Command::ClusterCancelSlotMigrations
        | Command::ClusterBumpEpoch
        | Command::DbSize
        | Command::FlushAll(_)
        | Command::Unwatch
        | Command::Reset => out(&[name]),
        Command::Auth
        | Command::ReplConfCapaDualChannel
        | Command::ReplConfAddress(_)
        | Command::ReplConfCapa
        | Command::ReplConfVersion
        | Command::ReplConfRdbVersion(_)
        | Command::ReplConfAck(_)
        | Command::ReplNewline
        | Command::ClusterSyncSlots(_)
        | Command::RestoreAsking { .. }
        | Command::ForwardedFor { .. }
        | Command::Hello(_)
        | Command::Sentinel(SentinelQuery::IsPrimaryDown { .. })
        | Command::Psync { .. } => return Err(CommandEncodeError::ServersOwn),
        Command::Module(..) => return Err(CommandEncodeError::Modules),
    }
    Ok(())
}

/// Returns the command that runs a script and its Lua source, or `None` for a function.
fn script_source(script: Script) -> Option<(&'static str, String)> {
    Some(match script {
        Script::Get => ("EVAL", GET_SCRIPT.to_owned()),
        Script::Set(_) => ("EVAL", SET_SCRIPT.to_owned()),
        Script::ShebangSet(_) => ("EVAL", format!("#!lua\n{SET_SCRIPT}")),
        Script::NoWritesGet => ("EVAL", format!("#!lua flags=no-writes\n{GET_SCRIPT}")),
        Script::RoGet => ("EVAL_RO", GET_SCRIPT.to_owned()),
        Script::FunctionSet(_) | Script::FunctionGet | Script::FunctionRoGet => return None,
    })
}

#[cfg(test)]
mod tests;
