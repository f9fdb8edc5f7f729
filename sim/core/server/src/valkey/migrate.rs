//! The arguments and errors of `MIGRATE`.

use crate::valkey::{Addr, MgetValueTable, NodeId, Reply, ReplyValuesRef, StoredValue};
use rebound_engine::hashed;

/// The arguments of `MIGRATE`. The database is always 0.
#[derive(Copy, Clone, Debug, PartialEq, Eq, Hash)]
pub struct MigrateArguments {
    /// The node that gets the keys.
    pub target: NodeId,
    /// The keys to move.
    pub keys: KeyList,
    /// The time limit for connecting, and for each reply of the target.
    pub timeout_ms: u32,
    /// `COPY`: the source keeps the keys.
    pub copy: bool,
    /// `REPLACE`: the keys overwrite those of the target.
    pub replace: bool,
}

hashed!(struct MigrateArguments { target, keys, timeout_ms, copy, replace });

/// Some keys, in a form that fits into a message.
#[derive(Copy, Clone, Debug, PartialEq, Eq, Hash)]
pub struct KeyList {
    /// The first key, or its index in the run's [`MgetValueTable`].
    first: u32,
    count: u16,
    is_in_table: bool,
}

hashed!(struct KeyList { first, count, is_in_table });

impl KeyList {
    /// Returns the key `first`, and the `more` keys after it.
    pub fn consecutive(first: u32, more: u8) -> KeyList {
        KeyList {
            first,
            count: u16::from(more) + 1,
            is_in_table: false,
        }
    }

    /// Returns the keys of a reply to `CLUSTER GETKEYSINSLOT`.
    pub fn listed(reply: ReplyValuesRef) -> KeyList {
        KeyList {
            first: reply.first,
            count: reply.count,
            is_in_table: true,
        }
    }

    /// Returns the keys, unless they are [listed](Self::listed) in a table.
    pub fn range(self) -> Option<std::ops::Range<u32>> {
        let end = self.first.saturating_add(self.count.into());
        (!self.is_in_table).then_some(self.first..end)
    }

    /// Returns the keys.
    pub fn resolve(self, table: &MgetValueTable) -> Vec<u32> {
        if let Some(range) = self.range() {
            return range.collect();
        }
        let values = table.values(ReplyValuesRef {
            first: self.first,
            count: self.count,
        });
        let key_of = |value: &StoredValue| {
            let StoredValue::Number(key) = *value else {
                return None;
            };
            Some(key)
        };
        values.iter().filter_map(key_of).collect()
    }
}

/// The reason why a `MIGRATE` has failed after it began to send keys.
///
/// The reply is [`ErrorKind::Other`](crate::valkey::ErrorKind), because an `ErrorKind` has a fixed
/// text, and this one can quote the target.
#[derive(Copy, Clone, Debug, PartialEq, Eq, Hash)]
pub enum MigrateError {
    /// The target did not complete the handshake in time.
    Connect,
    /// The target refused the connection.
    Write,
    /// The target closed the connection, or did not reply in time.
    Read,
    /// The target has one of the keys already.
    BusyKey,
    /// The target answered with this error or redirect.
    Target(Reply),
}

impl MigrateError {
    /// Returns the text of `migrateCommand` (8.0.1, cluster.c:411), without its `-`. `address`
    /// formats the target of a redirect.
    pub fn text(self, address: impl Fn(Addr) -> String) -> String {
        const FROM_TARGET: &str = "ERR Target instance replied with error:";
        match self {
            MigrateError::Connect => "IOERR error or timeout connecting to the client".to_owned(),
            MigrateError::Write => "IOERR error or timeout writing to target instance".to_owned(),
            MigrateError::Read => "IOERR error or timeout reading to target instance".to_owned(),
            MigrateError::BusyKey => {
                format!("{FROM_TARGET} BUSYKEY Target key name already exists.")
            }
            MigrateError::Target(reply) => {
                let error = reply.summary(address);
                format!("{FROM_TARGET} {}", error.trim_start_matches('-'))
            }
        }
    }
}

/// The ID of a serialized key in transit, which the driver stores.
#[derive(Copy, Clone, Debug, PartialEq, Eq, Hash)]
pub struct KeyDumpId(pub(crate) u32);

hashed!(struct KeyDumpId(number));
