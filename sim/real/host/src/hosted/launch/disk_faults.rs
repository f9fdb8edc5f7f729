//! Applies power losses and disk faults to the machine of a real server.

use rebound_engine::{StreamId, Time};
use rebound_kernel::{DiskChangeId, EmulatedDisk, ProcessExit};
use rebound_sim::real::{Context, Effect, ServerError};
use rebound_sim::scenario::DiskFault;
use rebound_sim::trace::Annotation;

use crate::hosted::launch::run_files::write_error;

/// A disk that fills up has less room than this, so that a write can end anywhere in a command.
const LAST_BYTES: u64 = 128;

/// The disk faults of one machine.
#[derive(Debug, Default)]
pub(super) struct DiskFaultState {
    active: Vec<DiskFault>,
    /// True if the process has given up for lack of space, and restarts when there is some.
    awaits_space: bool,
    /// True if a power loss has torn a write.
    has_torn_write: bool,
}

fn log_effect(text: String) -> Effect {
    Effect::Log { text, hashed: true }
}

impl DiskFaultState {
    /// Cancels the restart that waits for space, because a process has started.
    pub(super) fn forget_restart(&mut self) {
        self.awaits_space = false;
    }

    /// Destroys unsynced changes at the kernel's time `at`, and returns them.
    pub(super) fn lose_power(
        &mut self,
        disk: &mut EmulatedDisk,
        stream: StreamId,
        at: Time,
        context: &mut Context<'_>,
    ) -> Result<Vec<DiskChangeId>, ServerError> {
        let draw = context.chooser.below(stream, "power-loss", 1 << 32);
        let damage = disk
            .lose_power(at, draw as u32)
            .map_err(|error| write_error(&error))?;
        self.has_torn_write |= damage.torn.is_some();

        if damage.unsynced_changes > 0 {
            let lost = damage.lost_changes.len();
            let unsynced = damage.unsynced_changes;
            let torn = damage
                .torn
                .map(|path| format!(", and tears a write to {path}"));
            context.effects.push(log_effect(format!(
                "(the power loss undoes {lost} of {unsynced} unsynced changes to files{})",
                torn.unwrap_or_default()
            )));
        }
        Ok(damage.lost_changes)
    }

    /// Begins or ends a fault. Of overlapping faults, the worst applies.
    pub(super) fn begin_or_end(
        &mut self,
        disk: &mut EmulatedDisk,
        stream: StreamId,
        fault: DiskFault,
        begins: bool,
        context: &mut Context<'_>,
    ) {
        let active = &mut self.active;
        if begins {
            active.push(fault);
        } else if let Some(position) = active.iter().position(|other| *other == fault) {
            active.remove(position);
        }

        let is_full = active.contains(&DiskFault::Full);
        let latency = active
            .iter()
            .filter_map(|fault| fault.fsync_latency())
            .max();
        let room = context.chooser.below(stream, "free-space", LAST_BYTES);
        // A disk that is already full keeps the room that it has left.
        disk.free_bytes = is_full.then(|| disk.free_bytes.unwrap_or(room));
        disk.sync_latency = latency;

        context.effects.push(Effect::Annotate(if begins {
            Annotation::DiskFaultBegins(fault)
        } else {
            Annotation::DiskFaultEnds(fault)
        }));
        if !is_full && std::mem::take(&mut self.awaits_space) {
            context.effects.push(Effect::Restart);
        }
    }

    /// Handles an exit that the server's documentation prescribes after a disk fault. Returns
    /// `false` for any other exit, which is a crash.
    ///
    /// `is_loading_strictly` says that the process was loading under `aof-load-truncated no`.
    pub(super) fn excuse_exit(
        &mut self,
        disk: &EmulatedDisk,
        exit: ProcessExit,
        report: Option<&[String]>,
        full_disk_panic: &str,
        is_loading_strictly: bool,
        effects: &mut Vec<Effect>,
    ) -> bool {
        let gives_up = exit == ProcessExit::Code(1) && report.is_none();
        // `flushAppendOnlyFile` (9.1.2, aof.c:1314) and `clusterSaveConfigOrDie` exit. A replica
        // panics in `processCommand` unless `replica-ignore-disk-write-errors` is set.
        let panics = (report.into_iter().flatten()).any(|line| line.contains(full_disk_panic));
        if disk.has_refused_write && (gives_up || panics) {
            let text = "(the process ends because it could not write, and restarts when it can)";
            effects.push(log_effect(text.to_owned()));
            self.awaits_space = disk.free_bytes.is_some();
            if !self.awaits_space {
                effects.push(Effect::Restart);
            }
            return true;
        }
        let refuses_torn_aof = gives_up && is_loading_strictly && self.has_torn_write;
        if refuses_torn_aof {
            let text = "(the process refuses a torn AOF, as `aof-load-truncated no` asks)";
            effects.push(log_effect(text.to_owned()));
        }
        refuses_torn_aof
    }
}
