//! RESP: a request parser that matches Valkey's, and replies in RESP2 and RESP3.

mod arg;
mod frame;
mod reader;
pub(crate) mod tokens;

pub use arg::Arg;
pub(crate) use frame::{RespFrame, RespVersion};
pub use reader::RequestReader;
