//! Parses the text of recorded Valkey commands into the model's command type.

use std::collections::BTreeMap;

use itertools::Itertools;
use rebound_sim::valkey::codec::{self, GET_SCRIPT, SET_SCRIPT};
use rebound_sim::valkey::{AddressBook, Command, Script, WriteId, shard_channel};

/// Collapses each run of white space to one space.
fn on_one_line(text: &str) -> String {
    text.split_ascii_whitespace().join(" ")
}

/// Parses the commands of one recording, and numbers their keys, channels and writes.
pub struct RecordedCommandParser {
    /// The addresses of the servers, and of any other host that a command names.
    pub addresses: AddressBook,
    keys: BTreeMap<String, u32>,
    writes: u32,
}

impl RecordedCommandParser {
    /// Creates a parser for a recording of these servers.
    pub fn new(addresses: AddressBook) -> RecordedCommandParser {
        RecordedCommandParser {
            addresses,
            keys: BTreeMap::new(),
            writes: 0,
        }
    }

    /// Parses a command.
    ///
    /// # Errors
    /// If the model lacks the command or this form of it.
    pub fn command(&mut self, text: &str) -> Result<Command, String> {
        self.parse(text)
            .ok_or_else(|| format!("the model has no {}", on_one_line(text)))
    }

    /// Parses the commands that have named keys or that only clients send. The others are an
    /// operator's.
    fn parse(&mut self, text: &str) -> Option<Command> {
        let words: Vec<&str> = text.split_ascii_whitespace().collect();
        let (name, arguments) = words.split_first()?;

        Some(match (&*name.to_ascii_uppercase(), arguments) {
            ("GET", [key]) => Command::Get(self.key(key)),
            ("SET", [key, _]) => Command::Set(self.key(key), self.write()),
            ("INCR", [key]) => Command::Incr(self.key(key), self.write()),
            ("DEL", [key]) => Command::Del(self.key(key), self.write()),
            ("LPUSH", [key, _]) => Command::LPush(self.key(key), self.write()),
            ("RPUSH", [key, _]) => Command::RPush(self.key(key), self.write()),
            ("XADD", [key, "*", _, _]) => Command::XAdd(self.key(key), self.write()),
            ("PEXPIRE", [key, ms]) => Command::PExpire(self.key(key), milliseconds(ms)?),
            ("PFCOUNT", [key]) => Command::PfCount(self.key(key)),
            ("OBJECT", [word, key]) if word.eq_ignore_ascii_case("ENCODING") => {
                Command::ObjectEncoding(self.key(key))
            }
            ("WATCH", [key]) => Command::Watch(self.key(key)),
            ("PUBLISH", [channel, _]) => Command::Publish(self.key(channel)),
            ("SPUBLISH", [channel, _]) => Command::Publish(shard_channel(self.key(channel))),
            ("SUBSCRIBE", [channel]) => Command::Subscribe(self.key(channel)),
            ("FLUSHALL", []) => Command::FlushAll(self.write()),
            ("BLPOP", [key, timeout]) => Command::BlPop {
                key: self.key(key),
                timeout_ms: seconds_as_ms(timeout)?,
                write: self.write(),
            },
            ("XREAD", ["BLOCK", ms, "STREAMS", key, "$"]) => Command::XReadBlock {
                key: self.key(key),
                timeout_ms: milliseconds(ms)?,
            },
            (name @ ("EVAL" | "EVAL_RO"), [body @ .., "1", key]) => {
                Command::Script(self.script(name, &body.join(" "))?, self.key(key))
            }
            ("PSYNC", ["?", "-1"] | ["?", "-1", "FAILOVER"]) => Command::Psync {
                replid: None,
                // Without a replication ID the offset is not compared.
                offset: 0.into(),
                failover: arguments.len() == 3,
                epoch: None,
            },
            // In the model, these take consecutive key numbers.
            ("MGET" | "MIGRATE", _) => return None,
            _ => codec::parse(text, &mut self.addresses).ok()?,
        })
    }

    /// Recognizes a script by its text, because the model runs no Lua. The recordings spell the two
    /// with a shebang as `server.call`.
    fn script(&mut self, command: &str, body: &str) -> Option<Script> {
        Some(match (command, body) {
            ("EVAL", GET_SCRIPT) => Script::Get,
            ("EVAL", SET_SCRIPT) => Script::Set(self.write()),
            ("EVAL", "#!lua return server.call('SET',KEYS[1],'x')") => {
                Script::ShebangSet(self.write())
            }
            ("EVAL", "#!lua flags=no-writes return server.call('GET',KEYS[1])") => {
                Script::NoWritesGet
            }
            ("EVAL_RO", GET_SCRIPT) => Script::RoGet,
            _ => return None,
        })
    }

    /// Returns the number of a key or channel.
    fn key(&mut self, name: &str) -> u32 {
        let next = self.keys.len() as u32;
        *self.keys.entry(name.to_owned()).or_insert(next)
    }

    /// Returns the ID of the next write. Its value is dropped, since replies are compared by type.
    fn write(&mut self) -> WriteId {
        self.writes += 1;
        WriteId(self.writes - 1)
    }
}

/// Parses a number as `string2ll` does: without a plus sign or leading zeros.
fn milliseconds(text: &str) -> Option<u32> {
    text.parse().ok().filter(|ms: &u32| ms.to_string() == text)
}

/// Parses the timeout of `BLPOP`, which is in seconds and may have a fraction.
fn seconds_as_ms(text: &str) -> Option<u32> {
    let seconds: f64 = text.parse().ok()?;
    let is_in_range = (0.0..=4_000_000.0).contains(&seconds);
    is_in_range.then(|| (seconds * 1000.0).round() as u32)
}

#[cfg(test)]
mod tests {
    use super::*;
    use rebound_sim::valkey::{Addr, CommandKind, ErrorKind};

    fn reader() -> RecordedCommandParser {
        let nodes = [7011, 7012].map(|port| ("127.0.0.1".to_owned(), port));
        RecordedCommandParser::new(AddressBook::new(nodes))
    }

    #[test]
    fn keys_and_writes_are_numbered() {
        let mut reader = reader();
        let Ok(Command::Set(key, first)) = reader.command("SET k:c0 12") else {
            panic!("a SET");
        };
        assert_eq!(reader.command("GET k:c0"), Ok(Command::Get(key)));
        assert_ne!(reader.command("GET other"), Ok(Command::Get(key)));
        let second = reader.command("SET k:c0 13").map(|command| command.write());
        assert_ne!(second, Ok(Some(first)));
    }

    #[test]
    fn recordings_have_blocking_commands_and_named_keys() {
        for text in ["BLPOP 5 0.5", "SUBSCRIBE 5", "PSYNC ? -1", "GET name"] {
            assert!(reader().command(text).is_ok(), "{text}");
        }
    }

    #[test]
    fn operators_commands_name_servers() {
        let mut reader = reader();
        assert_eq!(
            reader.command("FAILOVER TO 127.0.0.1 7012 TIMEOUT 100 FORCE"),
            Ok(Command::Failover {
                to: Some(Addr(1)),
                force: true,
                timeout_ms: Some(100)
            })
        );
        assert_eq!(
            reader.command("FAILOVER BOGUS"),
            Ok(Command::FailoverMalformed(ErrorKind::Syntax))
        );
        assert_eq!(reader.command("BLPOP l 0.5").map(|c| c.key()), Ok(Some(0)));
        assert!(reader.command("OBJECT FREQ k").is_err());
        let script = "EVAL #!lua\nreturn server.call('SET',KEYS[1],'x') 1 foo";
        let script = reader.command(script).map(|command| command.kind());
        assert_eq!(script, Ok(CommandKind::EvalShebang));
        assert!(reader.command("EVAL return 1 1 foo").is_err());
        assert!(reader.command("").is_err());
    }
}
