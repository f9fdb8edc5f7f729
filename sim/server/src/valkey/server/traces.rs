//! What the node says of itself, in notes and with redirects.

use super::{Effect, Server, Turn};
use crate::valkey::message::{Belief, LinkState, Role};
use crate::valkey::note::{Claim, FailoverEnd, Note};

impl Server {
    /// Returns the node's role, failover state and link state.
    #[inline]
    pub fn belief(&self) -> Belief {
        Belief {
            role: if self.primary.is_some() {
                Role::Replica
            } else {
                Role::Primary
            },
            failover: self.failover.state,
            link: if self.primary.is_some() {
                self.link.state()
            } else {
                LinkState::None
            },
        }
    }

    /// Returns the slots and epoch that the node advertises, in cluster mode.
    pub fn claim(&self) -> Option<Claim> {
        self.cluster.as_ref().map(|cluster| cluster.claim())
    }

    pub(super) fn trace_role(&self, turn: &mut Turn<'_>) {
        let belief = self.belief();
        turn.effects.push(Effect::Note(Note::Role {
            role: belief.role,
            primary: self.primary,
            link: belief.link,
            replid: self.replid,
            offset: self.offset,
            claim: self.claim(),
        }));
    }

    pub(super) fn trace_failover(&self, how: FailoverEnd, turn: &mut Turn<'_>) {
        turn.effects.push(Effect::Note(Note::Failover {
            state: self.failover.state,
            target: self.failover.target,
            how,
        }));
    }
}
