//! Updates of the failover counter in redirects ([`Remedy::EpochRedirect`](crate::valkey::Remedy)).
//!
//! A node increments its epoch when it demotes or promotes itself, including by an abort.
//! Replication spreads it both ways: a replica takes the maximum of its own and the one in
//! `+CONTINUE` or `+FULLRESYNC`, and a primary does the same with the one in `PSYNC`.
//!
//! A demoted node thus redirects with an epoch that the new primary also has after their handshake.
//! A target that is not promoted yet still has the previous epoch, so clients recognise its
//! redirects as stale.

use super::{EventLoopTurn, Server};
use crate::valkey::{Addr, Epoch, Redirect, RedirectEpochSupport, RedirectKind, Reply};

impl Server {
    /// Returns a `-REDIRECT` to `to`.
    #[inline]
    pub(super) fn redirect_to(&self, to: Addr, turn: &EventLoopTurn<'_>) -> Reply {
        Reply::Redirect(Redirect {
            epoch: self.advertised_epoch(turn),
            ..Redirect::new(RedirectKind::Redirect, to, self.replication_status())
        })
    }

    /// Returns the epoch to send in redirects and in the PSYNC exchange.
    #[inline]
    pub(super) fn advertised_epoch(&self, turn: &EventLoopTurn<'_>) -> Option<Epoch> {
        match turn.version.redirect_epoch {
            RedirectEpochSupport::Absent => None,
            RedirectEpochSupport::Carried => Some(self.redirect_epoch),
        }
    }

    /// Increments the epoch after the node has changed its own role.
    pub(super) fn increment_epoch(&mut self, turn: &EventLoopTurn<'_>) {
        match turn.version.redirect_epoch {
            RedirectEpochSupport::Absent => {}
            RedirectEpochSupport::Carried => self.redirect_epoch = self.redirect_epoch.next(),
        }
    }

    /// Adopts another node's epoch if it is higher.
    pub(super) fn adopt_epoch(&mut self, other: Option<Epoch>) {
        if let Some(other) = other {
            self.redirect_epoch = self.redirect_epoch.max(other);
        }
    }
}
