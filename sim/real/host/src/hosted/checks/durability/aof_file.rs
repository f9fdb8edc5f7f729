//! A reader of append-only files that is independent of the server's.

use std::collections::BTreeMap;

use crate::resp::parse_number;

/// A command of an append-only file.
pub(super) type AofCommand<'a> = Vec<&'a [u8]>;

/// The longest prefix of a file that consists of whole commands and whole transactions.
#[derive(Debug, Default)]
pub(super) struct WholeAofPrefix<'a> {
    /// The commands, without `MULTI` and `EXEC`.
    pub(super) commands: Vec<AofCommand<'a>>,
    pub(super) length: usize,
}

fn take_line<'a>(rest: &mut &'a [u8]) -> Option<&'a [u8]> {
    let line = rest.split_off(..=memchr::memchr(b'\n', rest)?)?;
    line.strip_suffix(b"\r\n")
}

/// Reads a command. An annotation, such as a timestamp, has no words.
fn take_command<'a>(rest: &mut &'a [u8]) -> Option<AofCommand<'a>> {
    let header = take_line(rest)?;
    if header.starts_with(b"#") {
        return Some(Vec::new());
    }
    let take_word = |_| {
        let length: usize = parse_number(take_line(rest)?.strip_prefix(b"$")?)?;
        rest.split_off(..length.checked_add(2)?)?
            .strip_suffix(b"\r\n")
    };
    (0..parse_number::<u32>(header.strip_prefix(b"*")?)?)
        .map(take_word)
        .collect()
}

impl<'a> WholeAofPrefix<'a> {
    /// Reads the commands of `file` up to its last whole command or transaction.
    pub(super) fn of(file: &'a [u8]) -> WholeAofPrefix<'a> {
        let mut prefix = WholeAofPrefix::default();
        let mut rest = file;
        let mut queued = Vec::new();
        let mut in_transaction = false;

        while let Some(command) = take_command(&mut rest) {
            let Some(name) = command.first() else {
                continue;
            };
            match (&name.to_ascii_uppercase()[..], in_transaction) {
                (b"MULTI", true) | (b"EXEC", false) => break,
                (b"MULTI" | b"EXEC", _) => in_transaction = !in_transaction,
                _ => queued.push(command),
            }
            if !in_transaction {
                prefix.commands.append(&mut queued);
                prefix.length = file.len() - rest.len();
            }
        }
        prefix
    }
}

/// Returns whether `bytes` have nothing but whole commands, transactions and annotations.
pub(super) fn is_whole(bytes: &[u8]) -> bool {
    let rest = &bytes[WholeAofPrefix::of(bytes).length..];
    let mut lines = rest.split_inclusive(|byte| *byte == b'\n');
    // A torn timestamp is harmless: a restarted server first appends another, which ends the line.
    lines.all(|line| line.starts_with(b"#"))
}

/// The keys that a file's commands leave deleted, or as a known string without an expiry.
#[derive(Debug, Default)]
pub(super) struct PredictedStrings {
    /// By name and database. A deleted key has `None`.
    pub(super) values: BTreeMap<Vec<u8>, BTreeMap<i64, Option<Vec<u8>>>>,
    database: i64,
}

impl PredictedStrings {
    /// Applies the next command. `names_its_keys` says that it changes no key but its arguments.
    pub(super) fn apply(&mut self, command: &[&[u8]], names_its_keys: bool) {
        let known = |key: &[u8]| self.values.get(key)?.get(&self.database).cloned();
        let value = match (&command[0].to_ascii_uppercase()[..], &command[1..]) {
            (b"SELECT", [database]) => {
                self.database = parse_number(database).unwrap_or_default();
                return;
            }
            (b"SET", [_, value]) => Some(Some(value.to_vec())),
            (b"DEL" | b"UNLINK", [_]) => Some(None),
            (b"APPEND", [key, more]) => {
                known(key).map(|old| Some([&old.unwrap_or_default(), *more].concat()))
            }
            (b"INCR", [key]) => known(key)
                .and_then(|old| {
                    old.map_or(Some(0_i64), |old| parse_number(&old))?
                        .checked_add(1)
                })
                .map(|new| Some(new.to_string().into_bytes())),
            _ => None,
        };
        match value {
            Some(value) => {
                let by_database = self.values.entry(command[1].to_vec()).or_default();
                by_database.insert(self.database, value);
            }
            None => self.forget(command, names_its_keys),
        }
    }

    /// Forgets the keys that a command may change, in every database.
    pub(super) fn forget(&mut self, command: &[&[u8]], names_its_keys: bool) {
        if names_its_keys {
            for word in command {
                self.values.remove(*word);
            }
        } else if !command[0].eq_ignore_ascii_case(b"SELECT") {
            self.values.clear();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::resp::encode;

    fn file(commands: &str) -> Vec<u8> {
        let encoded = |command: &str| encode(&Vec::from_iter(command.split(' ')));
        commands.split(';').flat_map(encoded).collect()
    }

    #[test]
    fn a_transaction_that_is_cut_anywhere_is_left_out() {
        let (first, all) = (file("SET a 1"), file("SET a 1;MULTI;SET b 2;SET c 3;EXEC"));
        for length in first.len() + 1..all.len() {
            assert_eq!(WholeAofPrefix::of(&all[..length]).length, first.len());
            assert!(!is_whole(&[&all[..length], &all].concat()), "{length}");
        }
        assert!(is_whole(&[&b"#TS:1\r\n"[..], &all, b"#TS:2\r\n"].concat()));
        assert!(is_whole(&[&all[..], b"#TS:2"].concat()));
        assert!(!is_whole(&[&b"#TS:2"[..], &first].concat()));
    }

    #[test]
    fn only_values_that_the_file_determines_are_predicted() {
        let bytes = file(
            "SET a 1;SWAPDB 0 1;SET b 1;PEXPIREAT b 5;INCR c;SELECT 2;DEL d;INCR d;APPEND d x;MULTI;DEL d",
        );
        let mut strings = PredictedStrings::default();
        for command in WholeAofPrefix::of(&bytes).commands {
            strings.apply(&command, command[0] != b"SWAPDB");
        }
        let only = (b"d".to_vec(), [(2, Some(b"1x".to_vec()))].into());
        assert_eq!(strings.values, [only].into());
    }
}
