//! Aliases for names that earlier releases exported.

use crate::state::{ReplicationRoleState, TrackedNodeState};

impl TrackedNodeState {
    #[doc(hidden)]
    #[deprecated(note = "renamed to `reported`")]
    pub fn said(&self) -> Option<ReplicationRoleState> {
        self.reported()
    }
}
