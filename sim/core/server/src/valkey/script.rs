//! The fixed set of modelled Lua scripts and functions, whose flags decide when they may run.

use crate::valkey::{CommandKind, WriteId};
use rebound_engine::hashed;

/// A script or function that gets or sets the key that it is given.
///
/// A script without a shebang declares nothing. The modelled ones are `return
/// redis.call('GET',KEYS[1])` and `return redis.call('SET',KEYS[1],'x')`, whose SHA-1 appears in
/// some errors.
#[derive(Copy, Clone, Debug, PartialEq, Eq, Hash)]
pub enum Script {
    /// `EVAL` without a shebang, which gets the key.
    Get,
    /// `EVAL` without a shebang, which sets the key.
    Set(WriteId),
    /// `EVAL` with `#!lua`, which sets the key.
    ShebangSet(WriteId),
    /// `EVAL` with `#!lua flags=no-writes`, which gets the key.
    NoWritesGet,
    /// `EVAL_RO`, which gets the key.
    RoGet,
    /// `FCALL` of a function that sets the key.
    FunctionSet(WriteId),
    /// `FCALL` of a function with the flag `no-writes`, which gets the key.
    FunctionGet,
    /// `FCALL_RO` of such a function.
    FunctionRoGet,
}

hashed!(
    enum Script {
        Get,
        Set(write),
        ShebangSet(write),
        NoWritesGet,
        RoGet,
        FunctionSet(write),
        FunctionGet,
        FunctionRoGet,
    }
);

impl Script {
    /// Returns the command that runs the script, including its declared flags.
    pub const fn command(self) -> CommandKind {
        match self {
            Script::Get | Script::Set(_) => CommandKind::Eval,
            Script::ShebangSet(_) => CommandKind::EvalShebang,
            Script::NoWritesGet => CommandKind::EvalNoWrites,
            Script::RoGet => CommandKind::EvalRo,
            Script::FunctionSet(_) => CommandKind::FCall,
            Script::FunctionGet => CommandKind::FCallNoWrites,
            Script::FunctionRoGet => CommandKind::FCallRo,
        }
    }

    /// Returns the script's write, if it makes one.
    pub const fn write(self) -> Option<WriteId> {
        match self {
            Script::Set(write) | Script::ShebangSet(write) | Script::FunctionSet(write) => {
                Some(write)
            }
            Script::Get
            | Script::NoWritesGet
            | Script::RoGet
            | Script::FunctionGet
            | Script::FunctionRoGet => None,
        }
    }
}
