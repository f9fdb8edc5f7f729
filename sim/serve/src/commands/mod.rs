//! What real clients' commands do once a server has let them pass, in Valkey's words. Each function
//! is named after its command, and follows 8.0.1 unless it says otherwise.

mod cluster;
mod connection;
mod glob;
mod info;
mod introspection;
mod keys;
mod lists;
mod lookup;
mod lua;
mod pubsub;
mod scripting;
mod sentinel;
mod store;
mod strings;
mod table;
mod transactions;

pub(crate) use connection::Client;
pub(crate) use lookup::{Side, lookup};
pub(crate) use pubsub::Mode;
pub(crate) use sentinel::event;
pub(crate) use store::Store;
pub(crate) use table::Spec;

use rebound_sim::sentinel::Survey;
use rebound_sim::valkey::{
    Behaviour, Command, ErrorKind, ModuleContext as Node, Outcome, Reply, Role,
};

use self::table::Handler;
use crate::resp::{Frame, Word};
use crate::setting::Setting;

/// A command that is being carried out.
pub(crate) struct Call<'a> {
    pub words: &'a [Word],
    pub client: &'a mut Client,
    pub store: &'a mut Store,
    pub setting: &'a Setting,
    pub server: Identity,
}

impl Call<'_> {
    pub(crate) fn on_node(&mut self, spec: &Spec, node: &mut Node) -> Answer {
        match spec.handler {
            Handler::Node(handler) => handler(self, node),
            Handler::Both(handler) => handler(self),
            Handler::Sentinel(_) => unreachable!("looked up for a node"),
        }
    }

    pub(crate) fn on_sentinel(&mut self, spec: &Spec, sentinel: &Survey) -> Answer {
        match spec.handler {
            Handler::Sentinel(handler) => handler(self, sentinel),
            Handler::Both(handler) => handler(self),
            Handler::Node(_) => unreachable!("looked up for a Sentinel"),
        }
    }
}

/// Who carries it out.
#[derive(Copy, Clone, Debug)]
pub(crate) struct Identity {
    pub behaviour: &'static Behaviour,
    /// A Sentinel has none.
    pub role: Option<Role>,
    pub requirepass: bool,
}

impl Identity {
    pub(crate) fn of(node: &Node) -> Identity {
        Identity {
            behaviour: node.behaviour(),
            role: Some(
                node.server()
                    .primary()
                    .map_or(Role::Primary, |_| Role::Replica),
            ),
            requirepass: node.config().requirepass,
        }
    }

    fn side(self) -> Side {
        self.role.map_or(Side::Sentinel, |_| Side::Node)
    }
}

/// What a command comes to.
pub(crate) type Answer = Result<Frame, Halt>;

/// Why a command has no result. Texts are without their minus.
#[derive(Debug)]
pub(crate) enum Halt {
    /// The caller's own mistake, which it would meet without a failover, too.
    Mistake(String),
    /// The server does not serve it.
    Refused(ErrorKind, String),
    /// Rebound lacks `what`, whether Valkey has it or not.
    Unknown { what: String, text: String },
    /// The server takes over.
    Deferred(Outcome),
}

impl Halt {
    /// An error that begins with `ERR`.
    fn err(text: impl std::fmt::Display) -> Halt {
        Halt::Mistake(format!("ERR {text}"))
    }

    pub(crate) fn out_of_memory() -> Halt {
        Halt::Mistake("OOM command not allowed when used memory > 'maxmemory'.".to_owned())
    }
}

impl From<ErrorKind> for Halt {
    fn from(error: ErrorKind) -> Halt {
        Halt::Mistake(error.text()[1..].to_owned())
    }
}

/// `getLongLongFromObjectOrReply`
fn integer(word: &Word) -> Result<i64, Halt> {
    word.integer().ok_or(ErrorKind::NotAnInteger.into())
}

/// Runs a command of the server's own that answers `+OK`, a number or an error.
fn native(node: &mut Node, command: Command) -> Answer {
    let reply = node.call(command);
    if let Reply::Error(error) = reply {
        Err(error.into())
    } else if let Reply::Int(number) = reply {
        Ok(Frame::number(number))
    } else {
        Ok(Frame::OK)
    }
}

/// Forty hexadecimal digits, as ids of processes and histories have.
fn long_id(number: u64) -> String {
    format!("{number:040x}")
}
