//! The administrative commands that a server has executed, as its replies prove.
//!
//! A step may never fire, a server may refuse it, and a program may send the same command. Owners
//! therefore depend on these values, and never on the scenario's steps.

use rebound_engine::Duration;
use rebound_server::valkey::{HashSlot, NodeId, PauseKind};

/// An action on a process that bears on owners, and that the events of the trace do not describe.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub enum Intervention {
    Pause(PauseKind, Duration),
    Unpause,
    ReplicaOf,
    /// `CLUSTER SETSLOT`, with the owner that it names, unless it opens a migration.
    SetSlot(HashSlot, Option<NodeId>),
    /// Any other command that reassigns slots.
    MoveSlots,
    /// Anything else that can make requests fail, such as `CLIENT KILL`.
    Disruption,
}

/// Finds the interventions among the requests and replies of one connection.
#[derive(Debug, Default)]
pub struct InterventionReader {
    queued: Vec<Intervention>,
}

/// The part of a reply that says whether its command has done anything.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub enum ExecutionEvidence {
    Executed,
    Queued,
    /// An error, a null or a count of zero.
    NoEffect,
}

impl InterventionReader {
    /// Returns the interventions that have taken effect with the reply to `words`.
    pub fn read<'a>(
        &mut self,
        words: impl Iterator<Item = &'a [u8]> + Clone,
        reply: ExecutionEvidence,
    ) -> Vec<Intervention> {
        let word = |index| str::from_utf8(words.clone().nth(index)?).ok();
        match reply {
            ExecutionEvidence::NoEffect => {}
            ExecutionEvidence::Queued => {
                if let Some(intervention) = parse(word) {
                    self.queued.push(intervention);
                }
            }
            ExecutionEvidence::Executed if is_any(word(0), &["MULTI"]) => self.queued.clear(),
            ExecutionEvidence::Executed if is_any(word(0), &["EXEC"]) => {
                return std::mem::take(&mut self.queued);
            }
            ExecutionEvidence::Executed => return parse(word).into_iter().collect(),
        }
        Vec::new()
    }
}

fn is_any(word: Option<&str>, keywords: &[&str]) -> bool {
    word.is_some_and(|word| {
        keywords
            .iter()
            .any(|keyword| keyword.eq_ignore_ascii_case(word))
    })
}

fn parse<'a>(word: impl Fn(usize) -> Option<&'a str>) -> Option<Intervention> {
    if !is_any(word(0), &["CLIENT", "CLUSTER"]) {
        return is_any(word(0), &["REPLICAOF", "SLAVEOF"]).then_some(Intervention::ReplicaOf);
    }
    let keyword = |index| word(index).unwrap_or_default().to_ascii_uppercase();
    let length = || Some(Duration::millis(1).times(word(2)?.parse().ok()?));
    let slot = || word(2)?.parse().ok().map(HashSlot);
    // The inverse of `cluster_id`.
    let node = || u16::from_str_radix(word(4)?, 16).ok()?.checked_sub(1);
    Some(match (&*keyword(1), &*keyword(3)) {
        ("PAUSE", "WRITE") => Intervention::Pause(PauseKind::Write, length()?),
        ("PAUSE", "ALL" | "") => Intervention::Pause(PauseKind::All, length()?),
        ("UNPAUSE", _) => Intervention::Unpause,
        ("KILL" | "UNBLOCK", _) => Intervention::Disruption,
        ("SETSLOT", "MIGRATING" | "IMPORTING") => Intervention::SetSlot(slot()?, None),
        ("SETSLOT", "NODE") => Intervention::SetSlot(slot()?, node().map(NodeId)),
        ("MIGRATESLOTS" | "ADDSLOTS" | "ADDSLOTSRANGE", _) => Intervention::MoveSlots,
        _ => return None,
    })
}

#[cfg(test)]
mod tests {
    use super::ExecutionEvidence::{Executed, NoEffect, Queued};
    use super::*;
    use crate::scenario::request::cluster_id;

    #[test]
    fn only_an_executed_command_is_an_intervention() {
        let pause = |kind| Some(Intervention::Pause(kind, Duration::millis(70)));
        let set_slot = format!("CLUSTER SETSLOT 7 NODE {}", cluster_id(NodeId(17)));
        let assignment = Intervention::SetSlot(HashSlot(7), Some(NodeId(17)));
        let mut reader = InterventionReader::default();
        for (request, reply, expected) in [
            ("client pause 70", Executed, pause(PauseKind::All)),
            ("CLIENT PAUSE 70", NoEffect, None),
            ("SET PAUSE 70", Executed, None),
            ("SLAVEOF NO ONE", Executed, Some(Intervention::ReplicaOf)),
            ("CLUSTER SETSLOT 7 STABLE", Executed, None),
            (&set_slot, Executed, Some(assignment)),
            ("MULTI", Executed, None),
            ("CLIENT UNPAUSE", Queued, None),
            ("DISCARD", Executed, None),
            ("EXEC", NoEffect, None),
            ("MULTI", Executed, None),
            ("CLIENT PAUSE 70 WRITE", Queued, None),
            ("EXEC", Executed, pause(PauseKind::Write)),
        ] {
            let found = reader.read(request.split(' ').map(str::as_bytes), reply);
            assert_eq!(found, expected.as_slice(), "{request}");
        }
    }
}
