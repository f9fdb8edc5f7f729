//! The parser of recorded commands.

use rebound_sim::valkey::codec::{self, SymbolTable};
use rebound_sim::valkey::{AddressBook, Command};

/// Collapses each run of white space to one space.
pub(crate) fn on_one_line(text: &str) -> String {
    let words: Vec<&str> = text.split_ascii_whitespace().collect();
    words.join(" ")
}

/// Parses the commands of one recording, and numbers their keys, channels and writes.
pub struct Words {
    /// The addresses of the servers, and of any other host that a command names.
    pub addresses: AddressBook,
    symbols: SymbolTable,
}

impl Words {
    /// Creates a parser for a recording of these servers.
    pub fn new(addresses: AddressBook) -> Words {
        Words {
            addresses,
            symbols: SymbolTable::default(),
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

    fn words() -> Words {
        let nodes = [7011, 7012].map(|port| ("127.0.0.1".to_owned(), port));
        Words::new(AddressBook::new(nodes))
    }

    #[test]
    fn keys_and_writes_are_numbered() {
        let mut words = words();
        let Ok(Command::Set(key, first)) = words.command("SET k:c0 12") else {
            panic!("a SET");
        };
        assert_eq!(words.command("GET k:c0"), Ok(Command::Get(key)));
        assert_ne!(words.command("GET other"), Ok(Command::Get(key)));
        let second = words.command("SET k:c0 13").map(|command| command.write());
        assert_ne!(second, Ok(Some(first)));
    }

    #[test]
    fn operators_commands_name_servers() {
        let mut words = words();
        assert_eq!(
            words.command("FAILOVER TO 127.0.0.1 7012 TIMEOUT 100 FORCE"),
            Ok(Command::Failover {
                to: Some(Addr(1)),
                force: true,
                timeout_ms: Some(100)
            })
        );
        assert_eq!(
            words.command("FAILOVER BOGUS"),
            Ok(Command::FailoverMalformed(ErrorKind::Syntax))
        );
        assert_eq!(words.command("BLPOP l 0.5").map(|c| c.key()), Ok(Some(0)));
        assert!(words.command("OBJECT FREQ k").is_err());
        let script = "EVAL #!lua\nreturn server.call('SET',KEYS[1],'x') 1 foo";
        let script = words.command(script).map(|command| command.kind());
        assert_eq!(script, Ok(CommandKind::EvalShebang));
        assert!(words.command("EVAL return 1 1 foo").is_err());
        assert!(words.command("").is_err());
    }
}
