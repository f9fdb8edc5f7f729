//! The writes of a command, in a form in which two executions can be compared.

use rebound_sim::valkey::CommandKind;
use xxhash_rust::xxh3::{xxh3_64, xxh3_64_with_seed};

use crate::classify::RepeatEffect;
use crate::resp::Arg;

/// The way in which a write depends on the key's earlier value.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub(crate) enum KeyWriteKind {
    Deletes,
    /// It sets only the expiry.
    Expires,
    /// Its arguments alone determine the result, as those of `HSET` do.
    Stores,
    /// It builds on the earlier value, as `INCR` and `LPOP` do.
    Modifies,
}

/// One command's write to one key.
#[derive(Copy, Clone, Debug)]
pub(crate) struct KeyWrite {
    /// A hash of the key.
    pub key: u64,
    pub kind: KeyWriteKind,
    /// A hash of the command without `expires_at`.
    pub digest: u64,
    /// In Unix milliseconds. A primary replicates every expiry in that form.
    pub expires_at: Option<i64>,
}

impl KeyWrite {
    /// Returns the writes of a writing command, as a client or a primary sends it.
    pub(crate) fn all_of(args: &[Arg]) -> Vec<KeyWrite> {
        let Some((name, operands)) = args.split_first() else {
            return Vec::new();
        };
        let name = name.to_keyword();
        let kind = kind_of(&name, args);

        let expiry_index = if name.ends_with("pexpireat") {
            Some(1)
        } else {
            let option = operands.iter().position(|word| word.is_keyword("pxat"));
            option.map(|index| index + 1)
        };
        let expires_at = expiry_index.and_then(|index| operands.get(index)?.to_integer());

        let mut digest = xxh3_64(name.as_bytes());
        for (index, word) in operands.iter().enumerate() {
            // A lock is taken with `NX`, and renewed without it.
            let is_set_option = name == "set" && index > 1;
            if Some(index) != expiry_index && !is_set_option {
                digest = xxh3_64_with_seed(word, digest);
            }
        }

        let write_to = |key: &[u8]| KeyWrite {
            key: xxh3_64(key),
            kind,
            digest,
            expires_at,
        };
        if kind == KeyWriteKind::Deletes {
            operands.iter().map(|key| write_to(key)).collect()
        } else {
            vec![write_to(operands.first().map_or(&[], |key| key))]
        }
    }
}

fn kind_of(name: &str, args: &[Arg]) -> KeyWriteKind {
    // `ZUNIONSTORE` and its like replace their destination, unless that is also a source.
    let replaces_destination = name.ends_with("store")
        && matches!(args, [_, destination, sources @ ..] if !sources.contains(destination));
    let overwrites = RepeatEffect::of(CommandKind::OtherWrite, args) == RepeatEffect::Overwrites;

    match name {
        "del" | "unlink" => KeyWriteKind::Deletes,
        "expire" | "expireat" | "pexpire" | "pexpireat" => KeyWriteKind::Expires,
        _ if overwrites || replaces_destination => KeyWriteKind::Stores,
        _ => KeyWriteKind::Modifies,
    }
}
