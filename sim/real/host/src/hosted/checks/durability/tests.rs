//! Tests of the rules on sequences of system calls.

use rebound_engine::Duration;
use rebound_kernel::{DiskChangeId, DiskEvent, FileId, InodeNumber, RenamedFile};

use super::*;
use crate::resp::encode;

/// Returns the causes that a server with this `appendfsync` is flagged for after `calls`.
fn causes(policy: &str, calls: &str) -> Vec<Cause> {
    let config = format!("appendonly yes\nappendfsync {policy}\n");
    let mut monitor = DurabilityMonitor::new("a", &config, true, Duration::secs(2));
    let (socket, inode, mut now) = (FileId(1), InodeNumber::default(), Time::ZERO);
    let mut directory_synced = false;
    for (change, call) in (0..).map(DiskChangeId).zip(calls.split(' ')) {
        let rename = |was_synced| RenamedFile {
            to: "dump.rdb".into(),
            change,
            was_synced,
            versions: Default::default(),
        };
        let output = match call {
            "request" => KernelOutput::Received {
                socket,
                bytes: encode(&["SET", "k", "v"]),
            },
            "reply" => KernelOutput::Wrote {
                socket,
                bytes: b"+OK\r\n".to_vec(),
                nodelay: true,
            },
            "append" => KernelOutput::Disk(DiskEvent::Appended {
                inode,
                path: "appendonly.aof".into(),
                change,
            }),
            "fsync" => KernelOutput::Disk(DiskEvent::Synced { inode, end: change }),
            "close" => KernelOutput::Disk(DiskEvent::Closed(inode)),
            "rename" => KernelOutput::Disk(DiskEvent::Renamed(rename(true).into())),
            "rename-unsynced" => KernelOutput::Disk(DiskEvent::Renamed(rename(false).into())),
            "fsync-directory" => {
                directory_synced = true;
                continue;
            }
            "run-1.5s" | "run-1.5s-on-slow-disk" | "stop-1.5s" => {
                let steps = if call == "stop-1.5s" { 1 } else { 15 };
                for _ in 0..steps {
                    now += Duration::millis(1_500 / steps);
                    monitor.end_iteration(now, call.ends_with("disk"), |_| directory_synced);
                }
                continue;
            }
            _ => panic!("unknown call {call}"),
        };
        monitor.observe(now, &output);
    }
    monitor
        .unreported_findings
        .iter()
        .map(|(cause, _)| *cause)
        .collect()
}

#[test]
fn under_always_a_reply_follows_the_write_and_its_fsync() {
    let after_start = |calls: &str| causes("always", &format!("append fsync {calls}"));
    assert_eq!(after_start("request append fsync reply"), []);
    assert_eq!(
        after_start("request append reply fsync"),
        [Cause::ReplyBeforeSync]
    );
    assert_eq!(
        after_start("request reply append fsync"),
        [Cause::ReplyBeforeWrite]
    );
    assert_eq!(after_start("close request reply"), []);
    assert_eq!(causes("everysec", "append request reply"), []);
}

#[test]
fn under_everysec_only_running_time_on_a_healthy_disk_ages_the_data() {
    assert_eq!(
        causes("everysec", "append run-1.5s run-1.5s"),
        [Cause::LateSync]
    );
    for calls in [
        "append run-1.5s fsync append run-1.5s",
        "append run-1.5s stop-1.5s",
        "append run-1.5s run-1.5s-on-slow-disk run-1.5s",
    ] {
        assert_eq!(causes("everysec", calls), [], "{calls}");
    }
    assert_eq!(causes("no", "append run-1.5s run-1.5s"), []);
}

#[test]
fn a_rename_needs_an_fsync_before_it_and_after_it() {
    assert_eq!(causes("no", "rename-unsynced"), [Cause::RenameBeforeSync]);
    assert_eq!(
        causes("no", "rename run-1.5s run-1.5s"),
        [Cause::UnsyncedRename]
    );
    assert_eq!(causes("no", "rename fsync-directory run-1.5s run-1.5s"), []);
}

#[test]
fn a_later_rename_does_not_hide_an_overdue_one() {
    assert_eq!(
        causes("no", "rename run-1.5s rename run-1.5s fsync-directory"),
        [Cause::UnsyncedRename]
    );
}
