//! Applies power losses and disk faults to the machines of real servers.

use rebound_sim::real::{Context, Effect, ServerError};
use rebound_sim::scenario::DiskFault;
use rebound_sim::sentinel::InstanceId;

use super::deployment::RealServerDeployment;
use super::directory::unwritable;
use crate::kernel::{DiskEvent, ProcessExit};

/// A disk that fills up has less room than this, so that a write can end anywhere in a command.
const LAST_BYTES: u64 = 128;

/// The disk faults of one machine.
#[derive(Debug, Default)]
pub(super) struct DiskFaultState {
    active: Vec<DiskFault>,
    /// True if the process has given up for lack of space, and restarts when there is some.
    pub(super) awaits_space: bool,
    /// True if a power loss has torn a write.
    has_torn_write: bool,
}

fn note(text: String) -> Effect {
    Effect::Log { text, hashed: true }
}

impl RealServerDeployment {
    /// Tells the ledger what a node had when it appended to its AOF.
    pub(super) fn mark_aof_append(&mut self, index: usize, event: &DiskEvent) {
        let server = &self.servers[index];
        if let Some(change) = server.durability.as_aof_append(event)
            && let (InstanceId::Node(node), Some(process)) = (server.party, &server.process)
        {
            let is_durable = |change| process.machine.disk.is_durable(change);
            (self.ledger).mark_append(node, change, process.streamed, is_durable);
        }
    }

    /// Destroys unsynced changes on the machine at `index`, whose process is dead.
    pub(super) fn lose_power(
        &mut self,
        index: usize,
        context: &mut Context<'_>,
    ) -> Result<(), ServerError> {
        let server = &mut self.servers[index];
        let draw = (context.chooser).below(server.streams.disk, "power-loss", 1 << 32);
        let damage = (server.disk()).lose_power(context.now + self.origin, draw as u32);
        let damage = damage.map_err(|error| unwritable(&error))?;
        server.disk_faults.has_torn_write |= damage.torn.is_some();
        if let InstanceId::Node(node) = server.party {
            self.ledger.lose_appends(node, &damage.lost);
        }
        if damage.unsynced > 0 {
            let (lost, unsynced) = (damage.lost.len(), damage.unsynced);
            let torn = damage
                .torn
                .map(|path| format!(", and tears a write to {path}"));
            context.effects.push(note(format!(
                "(the power loss undoes {lost} of {unsynced} unsynced changes to files{})",
                torn.unwrap_or_default()
            )));
        }
        Ok(())
    }

    /// Begins or ends a fault of the disk at `index`. Of overlapping faults, the worst applies.
    pub(super) fn change_disk(
        &mut self,
        index: usize,
        fault: DiskFault,
        begins: bool,
        context: &mut Context<'_>,
    ) {
        let server = &mut self.servers[index];
        let active = &mut server.disk_faults.active;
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
        let room = (context.chooser).below(server.streams.disk, "free-space", LAST_BYTES);
        let disk = server.disk();
        disk.free_bytes = is_full.then(|| disk.free_bytes.unwrap_or(room));
        disk.sync_latency = latency;
        context
            .effects
            .push(note(match (fault.fsync_latency(), begins) {
                (None, true) => "(the disk is full)".to_owned(),
                (Some(latency), true) => format!("(the disk takes {latency} for each fsync)"),
                (None, false) => "(a fault that filled the disk ends)".to_owned(),
                (Some(_), false) => "(a fault that slowed the disk ends)".to_owned(),
            }));
        if !is_full && std::mem::take(&mut server.disk_faults.awaits_space) {
            context.effects.push(Effect::Restart);
        }
    }

    /// Handles an exit that the server's documentation prescribes after a disk fault. Returns
    /// `false` for any other exit, which is a crash.
    pub(super) fn excuse_exit(
        &mut self,
        index: usize,
        exit: ProcessExit,
        report: Option<&[String]>,
        context: &mut Context<'_>,
    ) -> bool {
        let server = &mut self.servers[index];
        let gives_up = exit == ProcessExit::Code(1) && report.is_none();
        // `flushAppendOnlyFile` (9.1.2, aof.c:1314) and `clusterSaveConfigOrDie` exit. A replica
        // panics in `processCommand` unless `replica-ignore-disk-write-errors` is set.
        let panics = (report.into_iter().flatten())
            .any(|line| line.contains("unable to write command to disk"));
        if server.disk().has_refused_write && (gives_up || panics) {
            let text = "(the process ends because it could not write, and restarts when it can)";
            context.effects.push(note(text.to_owned()));
            server.disk_faults.awaits_space = server.disk().free_bytes.is_some();
            if !server.disk_faults.awaits_space {
                context.effects.push(Effect::Restart);
            }
            return true;
        }
        let is_loading = (server.process.as_ref()).is_some_and(|process| {
            (process.monitor.status.as_ref()).is_none_or(|status| status.loading)
        });
        let refuses_torn_aof = gives_up
            && is_loading
            && server.disk_faults.has_torn_write
            && !server.durability.settings.loads_truncated;
        if refuses_torn_aof {
            let text = "(the process refuses a torn AOF, as `aof-load-truncated no` asks)";
            context.effects.push(note(text.to_owned()));
        }
        refuses_torn_aof
    }
}
