//! RESP, the protocol between clients and servers: requests as Valkey reads them, and replies in
//! both versions.

mod frame;
mod reader;
pub(crate) mod tokens;
mod word;

pub(crate) use frame::{Frame, Protocol};
pub use reader::Reader;
pub use word::Word;
