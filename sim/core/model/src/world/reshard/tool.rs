//! The logic of `valkey-cli --cluster reshard`, as a state machine that does no I/O
//! (`clusterManagerCommandReshard`, 8.0.1, valkey-cli.c:7180). The loop over databases was recorded
//! from 9.1.0.
//!
//! After `-BUSYKEY`, the tool compares the two values with `DEBUG DIGEST-VALUE`, which servers refuse
//! by default from 7.0 on, and then stops. This one stops at once.

use super::survey::{ClusterSurvey, ReshardRefusal};
use crate::real::reshard::{ReshardReply, ReshardRequest};
use rebound_engine::Duration;
use rebound_scenario::scenario::Resharding;
use rebound_server::valkey::{CommandKind, HashSlot, NodeId, SetSlot};

/// The errors that the source may give to its `CLUSTER SETSLOT … NODE`, because it becomes a replica
/// with its last slot (`clusterManagerMoveSlot`, 8.0.1, valkey-cli.c:4993).
const ACCEPTED_FROM_SOURCE: [&str; 3] = [
    "ERR Please use SETSLOT only with",
    "UNBLOCKED",
    "NOREPLICAS",
];

/// The next command for the current slot.
#[derive(Clone, Debug, PartialEq, Eq)]
enum SlotStage {
    Importing,
    Migrating,
    Databases,
    Select(u32),
    ListKeys,
    Migrate {
        is_retry: bool,
    },
    /// `CLUSTER SLOTS`, after `MIGRATE` has failed with this error.
    FindOwner(String),
    /// `SELECT 0`, after the last of several databases.
    Deselect,
    AssignAtTarget,
    AssignAtSource,
    /// The index of one of the other primaries.
    AssignAtOther(usize),
}

/// The reason why a resharding has ended early.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(in crate::world) enum ReshardFailure {
    /// The check before the first slot has failed.
    Refused(ReshardRefusal),
    /// A node has answered a command with this error, or else has lost its connection.
    Command(NodeId, CommandKind, Option<String>),
}

/// The number of slots that a resharding has moved, and its current one.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub(in crate::world) struct ReshardProgress {
    pub moved: usize,
    pub total: usize,
    /// `None` during the first check of the cluster.
    pub slot: Option<HashSlot>,
}

/// One run of the tool.
pub(super) struct ReshardTool {
    arguments: Resharding,
    /// `None` once the cluster has passed the check.
    survey: Option<ClusterSurvey>,
    /// The primaries that were reachable at the start, other than the source and the target.
    other_primaries: Vec<NodeId>,
    slots: Vec<HashSlot>,
    /// The index of the current slot.
    index: usize,
    stage: SlotStage,
    database: u32,
    databases: u32,
}

impl ReshardTool {
    pub(super) fn new(arguments: &Resharding) -> ReshardTool {
        ReshardTool {
            survey: Some(ClusterSurvey::new(arguments.source)),
            other_primaries: Vec::new(),
            slots: arguments.each_slot().collect(),
            index: 0,
            stage: SlotStage::Importing,
            database: 0,
            databases: 1,
            arguments: arguments.clone(),
        }
    }

    pub(super) fn progress(&self) -> ReshardProgress {
        // The slot has moved once the target has taken it.
        let has_moved = matches!(
            self.stage,
            SlotStage::AssignAtSource | SlotStage::AssignAtOther(_)
        );
        ReshardProgress {
            moved: self.index + usize::from(has_moved),
            total: self.slots.len(),
            slot: self
                .slots
                .get(self.index)
                .copied()
                .filter(|_| self.survey.is_none()),
        }
    }

    /// Returns the time to wait before the next command.
    pub(super) fn pause(&self) -> Duration {
        let is_first = self.index == 0 && self.stage == SlotStage::Importing;
        if is_first {
            Resharding::DEFAULT_DELAY
        } else if self.stage == SlotStage::AssignAtTarget {
            self.arguments.delay + self.arguments.hold
        } else {
            self.arguments.delay
        }
    }

    /// Returns the next command with its node, or `None` if all slots have moved.
    pub(super) fn request(&self) -> Option<(NodeId, ReshardRequest)> {
        if let Some(survey) = &self.survey {
            return survey.request();
        }

        let Resharding { source, target, .. } = self.arguments;
        let slot = *self.slots.get(self.index)?;
        let assign = ReshardRequest::SetSlot(slot, SetSlot::Node(target));
        Some(match self.stage {
            SlotStage::Importing => (
                target,
                ReshardRequest::SetSlot(slot, SetSlot::Importing(source)),
            ),
            SlotStage::Migrating => (
                source,
                ReshardRequest::SetSlot(slot, SetSlot::Migrating(target)),
            ),
            SlotStage::Databases => (source, ReshardRequest::Databases),
            SlotStage::Select(database) => (source, ReshardRequest::Select(database)),
            SlotStage::ListKeys => (source, ReshardRequest::ListKeys(slot)),
            SlotStage::Migrate { .. } => (source, ReshardRequest::Migrate(target, self.database)),
            SlotStage::FindOwner(_) => (source, ReshardRequest::Slots),
            SlotStage::Deselect => (source, ReshardRequest::Select(0)),
            SlotStage::AssignAtTarget => (target, assign),
            SlotStage::AssignAtSource => (source, assign),
            SlotStage::AssignAtOther(index) => (self.other_primaries[index], assign),
        })
    }

    /// Takes the reply to the current [request](Self::request).
    ///
    /// # Errors
    /// If the tool stops at this reply. It does not close the slot then.
    pub(super) fn handle(&mut self, reply: ReshardReply) -> Result<(), ReshardFailure> {
        let Some((node, request)) = self.request() else {
            return Ok(());
        };
        let failure = |error| ReshardFailure::Command(node, request.kind(), error);

        if let Some(survey) = &mut self.survey {
            survey.handle(reply).map_err(failure)?;
            if survey.request().is_none() {
                let approval = survey
                    .approve(&self.arguments)
                    .map_err(ReshardFailure::Refused)?;
                self.other_primaries = approval.other_primaries;
                self.slots = approval.slots;
                self.survey = None;
            }
            return Ok(());
        }

        self.stage = match (&self.stage, reply) {
            (SlotStage::FindOwner(error), reply) => self.after_failed_migrate(error, &reply)?,
            (_, ReshardReply::Closed) => return Err(failure(None)),
            (_, ReshardReply::Error(error)) => match self.after_error(&error) {
                Some(next) => next,
                None => return Err(failure(Some(error))),
            },
            (_, ReshardReply::Count(count)) => self.after_success(count),
            (_, ReshardReply::Ok | ReshardReply::Nodes(_) | ReshardReply::ServedSlots(_)) => {
                self.after_success(0)
            }
        };
        Ok(())
    }

    /// Returns the stage that follows a successful command. `count` is the number in its reply.
    fn after_success(&mut self, count: u32) -> SlotStage {
        match self.stage {
            SlotStage::Importing => SlotStage::Migrating,
            SlotStage::Migrating => SlotStage::Databases,
            SlotStage::Databases => {
                self.databases = count.max(1);
                self.database = 0;
                SlotStage::ListKeys
            }
            SlotStage::Select(database) => {
                self.database = database;
                SlotStage::ListKeys
            }
            SlotStage::ListKeys if count > 0 => SlotStage::Migrate { is_retry: false },
            SlotStage::ListKeys if self.database + 1 < self.databases => {
                SlotStage::Select(self.database + 1)
            }
            SlotStage::ListKeys if self.database > 0 => SlotStage::Deselect,
            SlotStage::ListKeys | SlotStage::Deselect => SlotStage::AssignAtTarget,
            SlotStage::Migrate { .. } | SlotStage::FindOwner(_) => SlotStage::ListKeys,
            SlotStage::AssignAtTarget => SlotStage::AssignAtSource,
            SlotStage::AssignAtSource => self.assign_at_other(0),
            SlotStage::AssignAtOther(index) => self.assign_at_other(index + 1),
        }
    }

    /// Continues with another primary, or after the last of them with the next slot.
    fn assign_at_other(&mut self, index: usize) -> SlotStage {
        if index < self.other_primaries.len() {
            return SlotStage::AssignAtOther(index);
        }
        self.index += 1;
        SlotStage::Importing
    }

    /// Returns the stage that follows an error, unless the tool stops at it.
    fn after_error(&mut self, error: &str) -> Option<SlotStage> {
        if self.stage == (SlotStage::Migrate { is_retry: false }) && !error.contains("BUSYKEY") {
            return Some(SlotStage::FindOwner(error.to_owned()));
        }

        let is_accepted = self.stage == SlotStage::AssignAtSource
            && ACCEPTED_FROM_SOURCE
                .iter()
                .any(|start| error.starts_with(start));
        // A server that refuses `CONFIG` counts as having one database.
        let is_ignored = self.stage == SlotStage::Databases;
        (is_accepted || is_ignored).then(|| self.after_success(0))
    }

    /// `clusterManagerMigrateKeysInSlot` (8.0.1, valkey-cli.c:4822) repeats a failed `MIGRATE` once,
    /// and only if the source knows no owner of the slot.
    fn after_failed_migrate(
        &self,
        error: &str,
        slots: &ReshardReply,
    ) -> Result<SlotStage, ReshardFailure> {
        let slot = self.slots[self.index];
        if let ReshardReply::ServedSlots(served) = slots
            && !served.iter().any(|range| range.contains(slot))
        {
            return Ok(SlotStage::Migrate { is_retry: true });
        }
        let error = Some(error.to_owned());
        Err(ReshardFailure::Command(
            self.arguments.source,
            CommandKind::Migrate,
            error,
        ))
    }
}
