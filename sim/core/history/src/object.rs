//! The data types (register, mutex, key-value store) whose histories can be checked.

use clojure_reader::edn::Edn;
use strum::{IntoStaticStr, VariantArray};

use crate::error::ParseError;
use crate::record::{HistoryRecord, HistoryRecordType, abbreviate, truncate};

/// The sequential specification that a history is checked against.
#[derive(Copy, Clone, Debug, PartialEq, Eq, VariantArray, IntoStaticStr)]
#[strum(serialize_all = "kebab-case")]
pub enum HistoryDataType {
    /// A value that is read and written.
    Register,
    /// A register with compare-and-set.
    CasRegister,
    /// Named registers. One operation may read and write several of them.
    MultiRegister,
    /// A lock.
    Mutex,
    /// Named strings with `get`, `put` and `append`.
    Kv,
}

impl HistoryDataType {
    /// All kinds, in the order in which inference tries them.
    pub const ALL: [HistoryDataType; 5] = *HistoryDataType::VARIANTS.first_chunk().unwrap();

    /// Returns the name used on the command line.
    pub fn name(self) -> &'static str {
        self.into()
    }

    /// Returns the values of `:f` that this kind supports.
    pub(crate) const fn supported_functions(self) -> &'static [&'static str] {
        match self {
            HistoryDataType::Register => &["read", "write"],
            HistoryDataType::CasRegister => &["read", "write", "cas"],
            HistoryDataType::MultiRegister => &["txn"],
            HistoryDataType::Mutex => &["acquire", "release"],
            HistoryDataType::Kv => &["get", "put", "append"],
        }
    }

    /// Returns the first kind that supports every operation of a history.
    ///
    /// # Errors
    /// If no kind does. The error names the first operation that does not fit.
    pub(crate) fn infer(records: &[HistoryRecord]) -> Result<HistoryDataType, ParseError> {
        let mut fits = HistoryDataType::ALL.to_vec();
        for record in records {
            let has = |kind: &HistoryDataType| {
                kind.supported_functions()
                    .contains(&record.function.as_str())
            };
            if !fits.iter().any(has) {
                let known = HistoryDataType::ALL.iter().any(has);
                let expected = if known {
                    format!("an operation of a {}", fits[0].name())
                } else {
                    "read, write, cas, txn, acquire, release, get, put or append".into()
                };
                let found = format!(":{}", truncate(&record.function));
                return Err(ParseError::expected(record.line, &expected, &found));
            }
            fits.retain(has);
        }
        Ok(fits[0])
    }
}

/// Returns true if values are `[key value]` pairs, as in Jepsen's histories of independent
/// registers. In those, every read is invoked with `[key nil]`.
pub(crate) fn is_keyed(kind: HistoryDataType, records: &[HistoryRecord]) -> bool {
    if !matches!(
        kind,
        HistoryDataType::Register | HistoryDataType::CasRegister
    ) {
        return false;
    }
    let mut informative = records
        .iter()
        .filter(|record| record.kind == HistoryRecordType::Invoke && record.function != "write")
        .peekable();
    informative.peek().is_some()
        && informative.all(|record| match (record.function.as_str(), &record.value) {
            ("read", Edn::Vector(pair)) => matches!(pair[..], [_, Edn::Nil]),
            (_, Edn::Vector(pair)) => matches!(pair[..], [_, Edn::Vector(_)]),
            _ => false,
        })
}

/// Splits a pair into its two values.
///
/// # Errors
/// If the value is not a pair. The message includes `expected`.
pub(crate) fn split_pair(
    line: usize,
    value: &Edn<'static>,
    expected: &str,
) -> Result<[Edn<'static>; 2], ParseError> {
    if let Edn::Vector(pair) = value
        && let [one, other] = &pair[..]
    {
        return Ok([one.clone(), other.clone()]);
    }
    Err(ParseError::expected(line, expected, &abbreviate(value)))
}
