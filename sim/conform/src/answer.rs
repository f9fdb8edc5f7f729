//! Replies of real servers and of the model, as text for comparisons.

pub use rebound_host::reply::{Resp, UnknownReply, answer};
pub(crate) use rebound_host::reply::{field, topology, write_of};
use rebound_sim::valkey::{Addr, Reply};

pub(crate) fn reply_text(reply: Reply, address: impl Fn(Addr) -> String) -> String {
    reply.summary(address)
}
