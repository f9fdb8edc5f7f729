//! Sans-I/O state machines of Valkey and Sentinel.
//!
//! An input changes a server's state and yields effects. A server reads no clock and owns no random
//! generator, so the simulator, the model checker and the conformance harness share each rule.
//!
//! Each rule cites the function of Valkey that it follows. A citation refers to 8.0.1, unless it or
//! its module names another version.

pub mod sentinel;
pub mod text;
pub mod valkey;
