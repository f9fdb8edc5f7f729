//! Replies that send a client to another node.

use crate::valkey::{Addr, Epoch, HashSlot, ReplicationStatus};
use derive_more::Display;
use rebound_engine::hashed;

/// The kind of redirect error.
#[derive(Copy, Clone, Debug, PartialEq, Eq, Hash, Display)]
pub enum RedirectKind {
    /// `-REDIRECT`: a standalone replica names its primary.
    #[display("REDIRECT")]
    Redirect,
    /// `-MOVED`: another node owns the slot.
    #[display("MOVED {}", _0.0)]
    Moved(HashSlot),
    /// `-ASK`: the slot is migrating to another node.
    #[display("ASK {}", _0.0)]
    Ask(HashSlot),
}

hashed!(
    enum RedirectKind {
        Redirect,
        Moved(slot),
        Ask(slot),
    }
);

impl RedirectKind {
    /// Returns the first word of the error.
    pub const fn code(self) -> &'static str {
        match self {
            RedirectKind::Ask(_) => "ASK",
            RedirectKind::Moved(_) => "MOVED",
            RedirectKind::Redirect => "REDIRECT",
        }
    }

    /// Returns the slot in the reply. `REDIRECT` has none.
    pub const fn slot(self) -> Option<HashSlot> {
        match self {
            RedirectKind::Redirect => None,
            RedirectKind::Moved(slot) | RedirectKind::Ask(slot) => Some(slot),
        }
    }
}

/// A redirect reply.
#[derive(Copy, Clone, Debug, PartialEq, Eq, Hash)]
pub struct Redirect {
    /// The kind of error.
    pub kind: RedirectKind,
    /// The node to ask instead, as far as the sender knows.
    pub to: Addr,
    /// The epoch that orders redirects, under the remedy `epoch-redirect`.
    pub epoch: Option<Epoch>,
    /// The sender's role, failover state and link state.
    pub belief: ReplicationStatus,
}

hashed!(struct Redirect { to, belief, kind, epoch });

impl Redirect {
    /// Creates a redirect without an epoch.
    pub const fn new(kind: RedirectKind, to: Addr, status: ReplicationStatus) -> Redirect {
        Redirect {
            kind,
            to,
            epoch: None,
            belief: status,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_kind_displays_as_the_start_of_its_reply() {
        let slot = HashSlot(7000);
        for (kind, text, names) in [
            (RedirectKind::Redirect, "REDIRECT", None),
            (RedirectKind::Moved(slot), "MOVED 7000", Some(slot)),
            (RedirectKind::Ask(slot), "ASK 7000", Some(slot)),
        ] {
            assert_eq!((kind.to_string().as_str(), kind.slot()), (text, names));
        }
    }
}
