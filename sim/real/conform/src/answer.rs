//! RESP replies of real servers, and their translation to the model's replies.

pub use rebound_host::reply::{Resp, UnmodelledReply, answer};

pub(crate) use rebound_host::reply::{field, topology, write_of};
