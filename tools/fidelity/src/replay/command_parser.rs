//! Parses the text of recorded Valkey commands into the model's command type.

use rebound_sim::valkey::codec::{self, RecordedKeyAndWriteIds};
use rebound_sim::valkey::{AddressBook, Command};

/// Collapses each run of white space to one space.
fn on_one_line(text: &str) -> String {
    let words: Vec<&str> = text.split_ascii_whitespace().collect();
    words.join(" ")
}

/// Parses the commands of one recording, and numbers their keys, channels and writes.
pub struct RecordedCommandParser {
    /// The addresses of the servers, and of any other host that a command names.
    pub addresses: AddressBook,
    symbols: RecordedKeyAndWriteIds,
}

impl RecordedCommandParser {
    /// Creates a parser for a recording of these servers.
    pub fn new(addresses: AddressBook) -> RecordedCommandParser {
        RecordedCommandParser {
            addresses,
            symbols: RecordedKeyAndWriteIds::default(),
        }
    }

    /// Parses a command.
    ///
    /// # Errors
    /// If the model lacks the command or this form of it.
    pub fn command(&mut self, text: &str) -> Result<Command, String> {
        codec::parse_recorded(text, &mut self.addresses, &mut self.symbols)
            .map_err(|_| format!("the model has no {}", on_one_line(text)))
    }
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
