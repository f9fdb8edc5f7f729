//! Replies of real servers and of the model, as text for comparisons.

pub use rebound_host::reply::{Resp, UnknownReply, answer};
pub(crate) use rebound_host::reply::{field, topology, write_of};
use rebound_sim::valkey::{Addr, Redirect, Reply};

/// A reply of the model as a server would write it, as far as observers see it.
pub(crate) fn reply_text(reply: Reply, address: impl Fn(Addr) -> String) -> String {
    match reply {
        Reply::Ok => "+OK".to_owned(),
        Reply::Pong => "+PONG".to_owned(),
        Reply::Queued => "+QUEUED".to_owned(),
        Reply::Nil => "$-1".to_owned(),
        Reply::Int(number) => format!(":{number}"),
        Reply::Value(write) => format!("${}", rebound_sim::scenario::request::value(write)),
        Reply::Array(count) => format!("*{count}"),
        Reply::Elements(elements) => format!("*{}", elements.count),
        Reply::Subscribed => "subscribed".to_owned(),
        Reply::Published(_) => "message".to_owned(),
        Reply::Error(error) => error.text().to_owned(),
        Reply::Redirect(Redirect { kind, to, .. }) => format!("-{kind} {}", address(to)),
        Reply::Info { .. } => "what the node is".to_owned(),
        Reply::Sentinel(_) => "what a Sentinel says".to_owned(),
        Reply::Continue { .. } => "+CONTINUE".to_owned(),
        Reply::FullResync { .. } => "+FULLRESYNC".to_owned(),
        Reply::NewLine => "newline".to_owned(),
        Reply::Module(_) => "module".to_owned(),
        Reply::DualChannelSync => "+DUALCHANNELSYNC".to_owned(),
        Reply::Reset => "+RESET".to_owned(),
        Reply::ConfigEpoch {
            bumped: true,
            epoch,
        } => format!("+BUMPED {epoch}"),
        Reply::ConfigEpoch {
            bumped: false,
            epoch,
        } => format!("+STILL {epoch}"),
        Reply::Encoding(encoding) => format!("${}", encoding.name()),
        Reply::Topology(_) => "slots".to_owned(),
    }
}
