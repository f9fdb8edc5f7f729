//! Judges one process's system calls by what its configuration promises.

use std::collections::BTreeMap;
use std::sync::Arc;

use rebound_engine::{Duration, Time};
use rebound_kernel::{DiskChangeId, DiskEvent, FileId, InodeNumber, KernelOutput, RenamedFile};
use rebound_sim::results::Cause;

use super::renames::must_be_durable;
use super::replies::{DurabilityClaim, ReplyPairing, RequestArrival};
use super::settings::{FsyncPolicy, PersistenceSettings};

/// A longer gap between two iterations of the event loop counts as this, because the process may
/// have been stopped.
const MAX_ITERATION_GAP: Duration = Duration::millis(100);

/// The file to which the server appends its commands.
#[derive(Debug)]
struct OpenCommandLog {
    inode: InodeNumber,
    path: Arc<str>,
    /// The newest append, unless an `fsync` has covered it.
    unsynced_append: Option<DiskChangeId>,
    /// The running time since the oldest unsynced append.
    age: Duration,
}

/// A rename whose directory has not been synced.
#[derive(Debug)]
struct UnsyncedRename {
    to: Arc<str>,
    change: DiskChangeId,
    age: Duration,
}

/// The durability check's view of one process.
#[derive(Debug, Default)]
pub(super) struct DurabilityMonitor {
    pub(super) settings: PersistenceSettings,
    name: String,
    /// True if this version syncs the directory after a rename.
    syncs_directories: bool,
    /// The longest that a server on a healthy disk may leave a promised change unsynced.
    sync_within: Duration,
    /// True if the wall clock, by which the server times its `fsync`s, has been set back.
    pub(super) clock_went_back: bool,
    /// True if the disk has refused a write of this process.
    pub(super) has_refused_write: bool,
    /// `None` until the first append. After a full resync or `CONFIG SET appendonly yes`, a server
    /// has no usable AOF until a rewrite ends.
    log: Option<OpenCommandLog>,
    file_writes: u64,
    connections: BTreeMap<FileId, ReplyPairing>,
    renames: Vec<UnsyncedRename>,
    last_iteration: Time,
    causes: Vec<Cause>,
    /// The first finding of each cause, until it is reported.
    pub(super) unreported_findings: Vec<(Cause, String)>,
}

impl DurabilityMonitor {
    /// Begins to watch the server `name`, which starts with the configuration file `config`.
    pub(super) fn new(
        name: &str,
        config: &str,
        syncs_directories: bool,
        sync_within: Duration,
    ) -> Self {
        DurabilityMonitor {
            settings: PersistenceSettings::parse(config),
            name: name.to_owned(),
            syncs_directories,
            sync_within,
            ..DurabilityMonitor::default()
        }
    }

    /// Returns whether the monitor needs the bytes that reach the server.
    pub(super) fn needs_input(&self) -> bool {
        self.settings.policy.is_some()
    }

    /// Returns whether a reply to a write promises that the write survives any restart.
    pub(super) fn syncs_each_write(&self) -> bool {
        self.settings.policy == Some(FsyncPolicy::Always) && self.log.is_some()
    }

    /// Returns the ID of an append to the AOF, and `None` for any other event.
    pub(super) fn as_aof_append(&self, event: &DiskEvent) -> Option<DiskChangeId> {
        let DiskEvent::Appended { path, change, .. } = event else {
            return None;
        };
        self.settings.is_command_log(path).then_some(*change)
    }

    /// Records a finding, unless its cause has one. `what` follows the server's name.
    pub(super) fn record_finding(&mut self, cause: Cause, what: impl FnOnce() -> String) {
        if !self.causes.contains(&cause) {
            self.causes.push(cause);
            let text = format!("{} {}", self.name, what());
            self.unreported_findings.push((cause, text));
        }
    }

    /// Handles the next output of the process. Returns the claims of `WAITAOF` in it, which only
    /// the disks of all nodes can confirm.
    pub(super) fn observe(&mut self, now: Time, output: &KernelOutput) -> Vec<DurabilityClaim> {
        if let KernelOutput::Disk(event) = output {
            self.observe_disk(event);
        } else if let KernelOutput::Received { socket, bytes } = output {
            let arrival = RequestArrival {
                at: now,
                file_writes: self.file_writes,
            };
            (self.connections.entry(*socket).or_default()).on_bytes_received(bytes, arrival);
        } else if let KernelOutput::Closed(socket) = output {
            self.connections.remove(socket);
        } else if let KernelOutput::Wrote { socket, bytes, .. } = output
            && let Some(connection) = self.connections.get_mut(socket)
        {
            let mut claims = connection.on_bytes_sent(bytes);
            claims.retain(|claim| match *claim {
                DurabilityClaim::Written(command, arrival) => {
                    self.judge_reply(command, arrival);
                    false
                }
                DurabilityClaim::Synced { .. } => true,
            });
            return claims;
        }
        Vec::new()
    }

    fn observe_disk(&mut self, event: &DiskEvent) {
        match event {
            DiskEvent::Appended {
                inode,
                path,
                change,
            } => {
                self.file_writes += 1;
                if self.settings.is_command_log(path) {
                    self.log.take_if(|log| log.inode != *inode);
                    let log = self.log.get_or_insert_with(|| OpenCommandLog {
                        inode: *inode,
                        path: Arc::clone(path),
                        unsynced_append: None,
                        age: Duration::ZERO,
                    });
                    log.unsynced_append = Some(*change);
                }
            }
            DiskEvent::Synced { inode, end } => {
                if let Some(log) = self.log.as_mut().filter(|log| log.inode == *inode) {
                    log.unsynced_append.take_if(|newest| *newest < *end);
                    log.age = Duration::ZERO;
                }
            }
            DiskEvent::Closed(inode) => drop(self.log.take_if(|log| log.inode == *inode)),
            DiskEvent::Renamed(file) => self.judge_rename(file),
        }
    }

    /// Under `always`, `beforeSleep` (9.1.2, server.c:1920) writes and syncs the AOF before it
    /// sends any reply.
    fn judge_reply(&mut self, command: &str, arrival: RequestArrival) {
        let Some(log) = &self.log else {
            return;
        };
        if !self.syncs_each_write() {
            return;
        }

        let (cause, verb) = if arrival.file_writes == self.file_writes {
            (Cause::ReplyBeforeWrite, "written the command to")
        } else if log.unsynced_append.is_some() {
            (Cause::ReplyBeforeSync, "synced")
        } else {
            return;
        };
        let path = Arc::clone(&log.path);
        self.record_finding(cause, || {
            format!(
                "acknowledged {command} before it had {verb} {path}, although appendfsync is always."
            )
        });
    }

    /// Judges a replica's report that it has synced all that it has applied. Every release overstates
    /// that under `everysec`.
    pub(super) fn judge_sync_report(&mut self) {
        if matches!(
            self.settings.policy,
            Some(FsyncPolicy::Always | FsyncPolicy::Never)
        ) && self
            .log
            .as_ref()
            .is_some_and(|log| log.unsynced_append.is_some())
        {
            self.record_finding(Cause::OverstatedWaitaof, || {
                "reported unsynced data to its primary as synced, so WAITAOF counts it too early."
                    .to_owned()
            });
        }
    }

    fn judge_rename(&mut self, file: &RenamedFile) {
        if !must_be_durable(&self.settings, file, self.has_refused_write) {
            return;
        }
        if !file.was_synced {
            self.record_finding(Cause::RenameBeforeSync, || {
                format!(
                    "renamed a file to {} before it had synced its data, so a power loss can \
                     leave that file empty or incomplete.",
                    file.to
                )
            });
        } else if self.syncs_directories {
            self.renames.push(UnsyncedRename {
                to: Arc::clone(&file.to),
                change: file.change,
                age: Duration::ZERO,
            });
        }
    }

    /// Ages the unsynced changes after an iteration of the event loop.
    pub(super) fn end_iteration(
        &mut self,
        now: Time,
        is_disk_impaired: bool,
        is_durable: impl Fn(DiskChangeId) -> bool,
    ) {
        let previous = std::mem::replace(&mut self.last_iteration, now);
        let gap = now.since(previous.min(now)).min(MAX_ITERATION_GAP);

        // A slow or full disk excuses any delay, and a server may cancel a child that waits for it.
        self.renames
            .retain(|rename| !is_disk_impaired && !is_durable(rename.change));
        for rename in &mut self.renames {
            rename.age += gap;
        }
        let sync_within = self.sync_within;
        let is_overdue = |rename: &UnsyncedRename| rename.age > sync_within;
        if let Some(overdue) = self.renames.iter().rposition(is_overdue) {
            let rename = self.renames.remove(overdue);
            self.record_finding(Cause::UnsyncedRename, || {
                format!(
                    "renamed a file to {} and had not synced its directory {sync_within} \
                     later, so a power loss can undo the rename.",
                    rename.to
                )
            });
        }

        // Under `everysec`, appended data has the same deadline.
        let Some(log) = self
            .log
            .as_mut()
            .filter(|log| log.unsynced_append.is_some())
        else {
            return;
        };
        let is_excused = is_disk_impaired || self.clock_went_back;
        log.age = if is_excused {
            Duration::ZERO
        } else {
            log.age + gap
        };

        if log.age > sync_within && self.settings.policy == Some(FsyncPolicy::EverySecond) {
            let path = Arc::clone(&log.path);
            self.record_finding(Cause::LateSync, || {
                format!(
                    "left data in {path} unsynced for more than {sync_within} on a healthy \
                     disk, although appendfsync is everysec."
                )
            });
        }
    }
}
