//! The rules of the `FAILOVER` command (`failoverCommand` and `updateFailoverStatus`, 9.1.2,
//! replication.c:5596 and 5701), judged from a node's status and its replication links.

use std::collections::BTreeMap;

use rebound_sim::results::Cause;
use rebound_sim::valkey::{FailoverState, LinkState};

use super::context::RuleContext;
use crate::hosted::observe::status::NodeStatus;

/// Returns whether a primary has replicated more than its periodic `PING` between two offsets.
pub(super) fn has_writes_between(earlier: u64, later: u64, context: &RuleContext) -> bool {
    const PING_BYTES: u64 = b"*1\r\n$4\r\nping\r\n".len() as u64;
    // A server that shuts down asks for acknowledgements even during a pause.
    !later.saturating_sub(earlier).is_multiple_of(PING_BYTES) && !context.shutting_down
}

/// Returns the lines of a short command whose name is `name`.
pub(super) fn command_lines<'a>(bytes: &'a [u8], name: &str) -> Option<Vec<&'a str>> {
    const LONGEST: usize = 4_096;
    let text = str::from_utf8(Some(bytes).filter(|bytes| bytes.len() <= LONGEST)?).ok()?;
    let lines = text.split("\r\n");
    (lines.clone().nth(2) == Some(name)).then(|| lines.collect())
}

/// Returns the highest offset of the `REPLCONF ACK` commands in `bytes`.
pub(super) fn acknowledged_offset(bytes: &[u8]) -> Option<u64> {
    let lines = command_lines(bytes, "REPLCONF")?;
    let acks = lines.windows(3).filter(|lines| lines[0] == "ACK");
    acks.filter_map(|lines| lines[2].parse().ok()).max()
}

/// The rules' state for one process of a node.
#[derive(Debug, Default)]
pub(super) struct FailoverCommandRules {
    /// The highest offset that each server has acknowledged, by the server's index.
    acknowledged_offsets: BTreeMap<usize, u64>,
    /// The offset at which the current failover has paused writes.
    paused_at: Option<u64>,
    /// True if a `FAILOVER` may have had `FORCE`.
    pub(super) may_be_forced: bool,
}

impl FailoverCommandRules {
    /// Handles bytes that have arrived from the server `peer`.
    pub(super) fn on_bytes_arrived(&mut self, peer: usize, bytes: &[u8]) {
        if let Some(offset) = acknowledged_offset(bytes) {
            let highest = self.acknowledged_offsets.entry(peer).or_default();
            *highest = offset.max(*highest);
        }
    }

    /// Notes that the node may have accepted a `FAILOVER`.
    pub(super) fn on_failover_accepted(&mut self) {
        self.paused_at = None;
    }

    pub(super) fn on_status(&mut self, status: &NodeStatus, context: &mut RuleContext) {
        match status.replication.failover {
            FailoverState::WaitForSync => {
                self.judge_offset(status.offset, context);
                self.paused_at.get_or_insert(status.offset);
            }
            FailoverState::InProgress => {}
            FailoverState::NoFailover => {
                self.paused_at = None;
                if status.replication.link == LinkState::Sync {
                    self.acknowledged_offsets.clear();
                }
            }
        }
    }

    fn judge_offset(&self, offset: u64, context: &mut RuleContext) {
        if let Some(paused) = self.paused_at
            && has_writes_between(paused, offset, context)
        {
            let text =
                format!("advanced from offset {paused} to {offset} during the pause of FAILOVER.");
            context.report(Cause::WriteWhilePaused, text);
        }
    }

    /// Handles bytes that the node has written to the server `peer`, which is called `name`.
    pub(super) fn on_bytes_written(
        &mut self,
        peer: usize,
        name: &str,
        bytes: &[u8],
        context: &mut RuleContext,
    ) {
        let lines = command_lines(bytes, "PSYNC").unwrap_or_default();
        let [_, _, _, _, _, _, next, _, "FAILOVER", ..] = lines[..] else {
            return;
        };
        let Some(offset) = next
            .parse::<u64>()
            .ok()
            .and_then(|next| next.checked_sub(1))
        else {
            return;
        };
        self.judge_offset(offset, context);
        let acknowledged = self.acknowledged_offsets.get(&peer).copied().unwrap_or(0);
        if acknowledged < offset && !self.may_be_forced {
            let text = format!(
                "handed over to {name} at offset {offset} without FORCE, but {name} had \
                 acknowledged only offset {acknowledged}."
            );
            context.report(Cause::FailoverBeforeCatchUp, text);
        }
    }
}
