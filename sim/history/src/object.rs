//! The kinds of objects, and what their operations are called.

use clojure_reader::edn::Edn;

use crate::mistake::Mistake;
use crate::record::{Record, Stage, cut, shortened};

/// What operations are carried out on.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub enum ObjectKind {
    /// A value that is read and written.
    Register,
    /// A register with compare-and-set.
    CasRegister,
    /// Registers with names. One operation may read and write several of them.
    MultiRegister,
    /// A lock.
    Mutex,
    /// Texts by name, which are read, written and appended to.
    Kv,
}

impl ObjectKind {
    /// All of them.
    pub const ALL: [ObjectKind; 5] = [
        ObjectKind::Register,
        ObjectKind::CasRegister,
        ObjectKind::MultiRegister,
        ObjectKind::Mutex,
        ObjectKind::Kv,
    ];

    /// Its name on the command line.
    pub const fn name(self) -> &'static str {
        match self {
            ObjectKind::Register => "register",
            ObjectKind::CasRegister => "cas-register",
            ObjectKind::MultiRegister => "multi-register",
            ObjectKind::Mutex => "mutex",
            ObjectKind::Kv => "kv",
        }
    }

    /// What its operations are called.
    pub(crate) const fn functions(self) -> &'static [&'static str] {
        match self {
            ObjectKind::Register => &["read", "write"],
            ObjectKind::CasRegister => &["read", "write", "cas"],
            ObjectKind::MultiRegister => &["txn"],
            ObjectKind::Mutex => &["acquire", "release"],
            ObjectKind::Kv => &["get", "put", "append"],
        }
    }

    /// The first kind that has all operations of a history.
    ///
    /// # Errors
    /// If none has: names the operation that does not fit.
    pub(crate) fn guess(records: &[Record]) -> Result<ObjectKind, Mistake> {
        let mut fits = ObjectKind::ALL.to_vec();
        for record in records {
            let has = |kind: &ObjectKind| kind.functions().contains(&record.function.as_str());
            if !fits.iter().any(has) {
                let known = ObjectKind::ALL.iter().any(has);
                let expected = if known {
                    format!("an operation of a {}", fits[0].name())
                } else {
                    "read, write, cas, txn, acquire, release, get, put or append".into()
                };
                let found = format!("the operation :{}", cut(&record.function));
                return Err(Mistake::new(
                    record.line,
                    format!("{found}, but {expected} is expected"),
                ));
            }
            fits.retain(has);
        }
        Ok(fits[0])
    }
}

/// Whether the values of registers are pairs of a key and a value, as in histories of many
/// independent registers: then every read begins with `[key nil]`.
pub(crate) fn is_keyed(kind: ObjectKind, records: &[Record]) -> bool {
    if !matches!(kind, ObjectKind::Register | ObjectKind::CasRegister) {
        return false;
    }
    let mut telling = records
        .iter()
        .filter(|record| record.stage == Stage::Invoke && record.function != "write")
        .peekable();
    telling.peek().is_some()
        && telling.all(|record| match (record.function.as_str(), &record.value) {
            ("read", Edn::Vector(pair)) => matches!(pair[..], [_, Edn::Nil]),
            (_, Edn::Vector(pair)) => matches!(pair[..], [_, Edn::Vector(_)]),
            _ => false,
        })
}

/// The two values of a pair.
///
/// # Errors
/// If the value is no pair. The message says what was expected.
pub(crate) fn pair(
    line: usize,
    value: &Edn<'static>,
    expected: &str,
) -> Result<[Edn<'static>; 2], Mistake> {
    if let Edn::Vector(pair) | Edn::List(pair) = value
        && let [one, other] = &pair[..]
    {
        return Ok([one.clone(), other.clone()]);
    }
    let found = shortened(value);
    Err(Mistake::new(
        line,
        format!("{found}, but {expected} is expected"),
    ))
}
