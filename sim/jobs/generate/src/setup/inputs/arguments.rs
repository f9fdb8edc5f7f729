//! Arguments for a command, derived from its documentation.
//!
//! The documentation gives the structure and the types. The meaning of a value follows from its
//! name, and commands share most names, so a new command usually needs nothing here.

use rebound_sim::real::catalog::{DocumentedArgument, DocumentedCommand};
use rebound_sim::valkey::HashSlot;

use crate::draw::Draw;

/// The groups of commands that work on one type, each with commands that create a `KEY` of it.
const KEY_TYPES: [(&str, &[&str]); 9] = [
    ("string", &["SET KEY 10"]),
    ("bitmap", &["SETBIT KEY 9 1"]),
    ("hyperloglog", &["PFADD KEY 1 2"]),
    ("hash", &["HSET KEY 1 1 2 2"]),
    ("list", &["RPUSH KEY 1 2 3"]),
    ("set", &["SADD KEY 1 2"]),
    ("sorted-set", &["ZADD KEY 1 1 2 2"]),
    ("geo", &["GEOADD KEY 1 1 1 2 2 2"]),
    (
        "stream",
        &[
            "XADD KEY * 1 1",
            "XGROUP DESTROY KEY g",
            "XGROUP CREATE KEY g 0",
        ],
    ),
];

/// Returns the commands that create a key of each type with this hash tag.
pub(super) fn key_creations(tag: &str) -> Vec<String> {
    let of_type = |(group, commands): (&str, &'static [&'static str])| {
        let key = format!("{tag}{group}");
        commands
            .iter()
            .map(move |command| command.replace("KEY", &key))
    };
    KEY_TYPES.into_iter().flat_map(of_type).collect()
}

/// Returns the commands after which those keys expire within a millisecond.
pub(super) fn key_expirations(tag: &str) -> Vec<String> {
    KEY_TYPES
        .map(|(group, _)| format!("PEXPIRE {tag}{group} 1"))
        .into()
}

/// A command with its arguments.
pub(super) struct CommandCall {
    pub(super) words: Vec<String>,
    /// The words that are keys.
    pub(super) keys: Vec<String>,
    /// The stream consumer that it names.
    pub(super) consumer: Option<String>,
}

/// The state for writing one call. Every list gets one element, so every count of elements is 1.
pub(super) struct ArgumentWriter<'a> {
    pub(super) draw: &'a mut Draw,
    pub(super) name: &'a str,
    pub(super) command: &'a DocumentedCommand,
    /// The hash tag of the keys.
    pub(super) tag: &'a str,
    /// The node that addresses and IDs refer to.
    pub(super) peer: &'a str,
}

impl ArgumentWriter<'_> {
    /// Returns `None` if the command needs a value that cannot be made up, such as a serialized key.
    pub(super) fn write_call(mut self) -> Option<CommandCall> {
        let mut call = CommandCall {
            words: self.name.split(' ').map(str::to_owned).collect(),
            keys: Vec::new(),
            consumer: None,
        };
        self.write_all(&self.command.arguments, &mut call)?;
        Some(call)
    }

    fn write_all(
        &mut self,
        arguments: &[DocumentedArgument],
        call: &mut CommandCall,
    ) -> Option<()> {
        // Options often exclude each other without saying so, so a call has few of them.
        let options = arguments
            .iter()
            .filter(|argument| argument.is_optional)
            .count() as u64;
        let mut is_counted = false;
        for argument in arguments {
            if !argument.is_optional || is_counted || self.draw.once_in(options.max(2)) {
                self.write(argument, call)?;
            }
            is_counted = argument.name == "numkeys";
        }
        Some(())
    }

    fn write(&mut self, argument: &DocumentedArgument, call: &mut CommandCall) -> Option<()> {
        call.words.extend(argument.token.clone());
        match argument.kind.as_str() {
            "pure-token" => argument.token.as_ref().map(drop)?,
            "oneof" if !argument.children.is_empty() => {
                let chosen = self.draw.entry(&argument.children);
                self.write(chosen, call)?;
            }
            "block" => self.write_all(&argument.children, call)?,
            "key" => {
                let key = self.key(&argument.name);
                call.keys.push(key.clone());
                call.words.push(key);
            }
            kind => {
                let value = self.value(kind, &argument.name.to_ascii_lowercase())?;
                if argument.name == "consumer" {
                    call.consumer = Some(value.clone());
                }
                call.words.push(value);
            }
        }
        Some(())
    }

    fn key(&mut self, name: &str) -> String {
        let own_type = KEY_TYPES
            .iter()
            .find(|(group, _)| *group == self.command.group);
        let (group, _) = own_type.unwrap_or_else(|| self.draw.entry(&KEY_TYPES));
        let is_target = ["dest", "dst", "new", "store"]
            .iter()
            .any(|prefix| name.starts_with(prefix));
        // A command for any type must not leave another type under the name of a typed key.
        let group = if is_target && own_type.is_none() {
            "any"
        } else {
            group
        };
        let suffix = if is_target || self.draw.once_in(8) {
            "2"
        } else {
            ""
        };
        format!("{}{group}{suffix}", self.tag)
    }

    /// Returns a value for the argument `name` of type `kind`, or `None` if none can be drawn here.
    fn value(&mut self, kind: &str, name: &str) -> Option<String> {
        let is_stream = self.command.group == "stream";
        let choices: &[&str] = match (kind, name) {
            // In a step, `<ip:NODE>` and `<id:NODE>` stand for that node's address and cluster ID.
            (_, "host" | "ip") => return Some(format!("<ip:{}>", self.peer)),
            (_, "node-id" | "node" | "importing" | "migrating") => {
                return Some(format!("<id:{}>", self.peer));
            }
            (_, "slot" | "start-slot" | "end-slot") => {
                return Some(HashSlot::of(self.tag.as_bytes()).0.to_string());
            }
            (_, "shardchannel") => return Some(format!("{}channel", self.tag)),
            // `exercise` sends the commands that need an earlier reply, and `settings` those that
            // change a setting.
            (
                _,
                "serialized-value" | "function-code" | "function" | "library-name" | "sha1"
                | "option" | "password",
            ) => return None,
            (_, "parameter") if !self.name.ends_with("GET") => return None,
            (_, "port") => &["6379"],
            (_, "cluster-bus-port") => &["16379"],
            (_, "primary-name" | "master-name" | "nodename") => &["mymaster"],
            (_, "script") => &["return redis.call('TYPE', KEYS[1])"],
            (_, "username") => &["default"],
            (_, "command" | "command-name") => &["get"],
            (_, "category") => &["write"],
            (_, "capability") => &["redirect"],
            (_, "section") => &["everything", "replication"],
            (_, "metric") => &["key-count"],
            (_, "type") => &["hash", "string"],
            (_, "encoding") => &["u8", "i5"],
            (_, "group") => &["g"],
            (_, "cursor") => &["0"],
            (_, "bit" | "numlocal") => &["0", "1"],
            (_, "value") if self.command.group == "bitmap" => &["0", "1"],
            ("pattern", _) | (_, "runid") => &["*"],
            // A command without a timeout would hold up the operator's later steps.
            ("double", "timeout") => &["0.01", "0.1"],
            (_, "timeout" | "milliseconds") => &["10", "100"],
            // One time has passed, and the other outlasts the run.
            _ if name.contains("unix-time-milli") => &["1000", "4000000000000"],
            ("unix-time", _) => &["1", "4000000000"],
            ("integer", _) if name.starts_with("num") => &["1"],
            ("integer", "start" | "stop" | "end" | "index") => &["0", "1", "-1"],
            ("string", "end") if is_stream => &["+"],
            ("string", "id") if self.name == "XREADGROUP" => &[">", "0"],
            ("string", "id" | "last-id") if is_stream => &["0-1", "4000000000000-1"],
            ("string", "min" | "max") if self.name.contains("LEX") => &["-", "[2", "+"],
            // A small number is valid as text too.
            ("integer" | "double" | "string", _) => &["1", "2", "3"],
            _ => return None,
        };
        Some(self.draw.one_of(choices).to_owned())
    }
}
