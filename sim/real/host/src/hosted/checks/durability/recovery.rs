//! The rules for a restart from an append-only file (`loadSingleAppendOnlyFile`, 9.1.2, aof.c).
//!
//! A node must recover exactly the file's whole transactions, and cut off the rest. Otherwise its
//! next writes would continue a torn transaction, and a second restart would give other data.

use std::fs;
use std::path::{Path, PathBuf};

use rebound_sim::results::Cause;
use rebound_sim::scenario::wire_evidence::CommandCatalog;
use rebound_sim::scenario::{quoted, split_config_line};

use super::aof_file::{PredictedStrings, WholeAofPrefix, is_whole};
use crate::hosted::checks::keyspace::KeyspaceSnapshot;

/// The last incremental file of a node, before its process starts.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct RecoverableAof {
    manifest_path: PathBuf,
    manifest: String,
    path: PathBuf,
    /// The bytes of its whole transactions.
    whole: Vec<u8>,
}

impl RecoverableAof {
    pub(super) fn read(manifest_path: &Path) -> Option<RecoverableAof> {
        let manifest = fs::read_to_string(manifest_path).ok()?;
        // The line is `file NAME seq NUMBER type i`.
        let line = manifest.lines().rfind(|line| line.contains(" type i"))?;
        let name = split_config_line(line).into_iter().flatten().nth(1)?;
        let path = manifest_path.with_file_name(name);
        let mut whole = fs::read(&path).ok()?;
        whole.truncate(WholeAofPrefix::of(&whole).length);
        Some(RecoverableAof {
            manifest_path: manifest_path.to_owned(),
            manifest,
            path,
            whole,
        })
    }

    /// Judges the file once the node has loaded it. The text follows the node's name.
    pub(super) fn judge_file(&self) -> Option<(Cause, String)> {
        let file = fs::read(&self.path).ok()?;
        let length = self.whole.len();
        let name = self.path.file_name()?.display();

        let Some(rest) = file.strip_prefix(&self.whole[..]) else {
            let text = format!(
                "restarted and did not keep the first {length} bytes of {name}, which were whole transactions."
            );
            return Some((Cause::WrongRecovery, text));
        };

        (!is_whole(rest)).then(|| {
            let text = format!(
                "restarted and left an incomplete transaction or command in {name}, after byte \
                 {length}. Later writes continue it, so a second restart gives other data."
            );
            (Cause::TornTransaction, text)
        })
    }

    /// Returns the bytes that the node has appended since it started, unless it has begun another file.
    pub(super) fn appended(&self) -> Option<Vec<u8>> {
        if fs::read_to_string(&self.manifest_path).ok()? != self.manifest {
            return None;
        }
        let file = fs::read(&self.path).ok()?;
        file.strip_prefix(&self.whole[..]).map(<[u8]>::to_vec)
    }

    /// Describes a key in which the node's `data` differ from the file's whole transactions.
    pub(super) fn judge_data(
        &self,
        data: &KeyspaceSnapshot,
        appended: &[u8],
        catalog: &impl CommandCatalog,
    ) -> Option<String> {
        let names_its_keys = |command: &[&[u8]]| {
            // `PFCOUNT` is a read that gets logged. A script, which is neither, can change any key.
            let request = catalog.describe(command);
            request
                .filter(|request| request.is_write || request.is_read)
                .and_then(|request| request.keys)
                .is_some_and(|keys| !keys.is_empty())
        };

        let mut strings = PredictedStrings::default();
        for command in WholeAofPrefix::of(&self.whole).commands {
            strings.apply(&command, names_its_keys(&command));
        }
        // These may have run before or after the data were read.
        for command in WholeAofPrefix::of(appended).commands {
            strings.forget(&command, names_its_keys(&command));
        }

        let quote = |bytes: &[u8]| quoted(&String::from_utf8_lossy(bytes));
        strings.values.iter().find_map(|(key, by_database)| {
            by_database.iter().find_map(|(database, expected)| {
                let found = data.describe_unless_string(*database, key, expected.as_deref())?;
                Some(format!(
                    "restarted, and key {} of database {database} is {found}. After the whole \
                     transactions of its append-only file, it is {}.",
                    quote(key),
                    expected.as_deref().map_or("missing".to_owned(), quote)
                ))
            })
        })
    }
}

/// Describes a difference between the data of two restarts from the same files.
pub(super) fn compare_restarts(
    first: &KeyspaceSnapshot,
    second: &KeyspaceSnapshot,
) -> Option<String> {
    let found = first
        .differences(second, false)
        .into_iter()
        .find(|found| found.is_key)?;
    let [first, second] = [found.at_primary, found.at_replica]
        .map(|value| value.unwrap_or_else(|| "missing".to_owned()));
    Some(format!(
        "restarted twice from the same append-only file. Key {} was {first} at first, and is now {second}.",
        found.key
    ))
}
