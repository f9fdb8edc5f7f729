//! The refusals between servers: failed replication handshakes, and complaints in their logs.

use std::collections::BTreeMap;

use rebound_engine::Time;
use rebound_net::{HostId, TcpEvent};
use rebound_sim::scenario::Plan;
use rebound_sim::trace::{Event, Record};
use rebound_sim::valkey::{CommandKind, ErrorKind, LinkState, Message, NodeId, Reply, ServerEvent};

/// The most distinct lines that are kept of one process.
const MAX_LINES: usize = 64;

/// Parts of log lines that give the reason for a refusal.
const REASONS: &[&str] = &[
    "NOAUTH",
    "WRONGPASS",
    "NOPERM",
    "DENIED",
    "NOMASTERLINK",
    "MISCONF",
    "-ERR",
    "-LOADING",
    "Unable to AUTH",
    "Failed to resolve",
    "Can't handle RDB",
    "output buffer limits",
    "No space left",
    "Permission denied",
    "Read-only file system",
    "Failover auth denied",
];

/// Parts of log lines that report only a failure.
const SYMPTOMS: &[&str] = &[
    "Unable to",
    "unable to",
    "Timeout",
    "timedout",
    "Error condition",
    "Failed",
];

/// A replica's attempts to sync with one node, since its link was last up.
#[derive(Copy, Clone, Debug, Default)]
pub(super) struct SyncAttempts {
    pub(super) dials: u64,
    /// An attempt has included `AUTH`.
    pub(super) has_sent_password: bool,
    /// The last error, and the number of attempts that got it and no resync.
    pub(super) rejected: Option<(ErrorKind, u64)>,
    pub(super) granted: u64,
    is_current_rejected: bool,
}

/// The refusals of a run.
#[derive(Default)]
pub(super) struct Refusals {
    /// By the hosts of the replica and its primary.
    syncs: BTreeMap<(HostId, HostId), SyncAttempts>,
    /// By host: its distinct complaints, each with the last time at which it was logged.
    complaints: BTreeMap<HostId, Vec<(Time, String)>>,
    /// The resolver's notes of changed answers, without their frame.
    lookups: Vec<(Time, HostId, String)>,
}

impl Refusals {
    pub(super) fn observe(&mut self, plan: &Plan, record: &Record) {
        match record.event {
            Event::Net(TcpEvent::Dialled { from, to, .. }) => {
                if plan
                    .node_at(from)
                    .is_some_and(|node| plan.node_host(node) == from)
                {
                    let attempts = self.syncs.entry((from, to)).or_default();
                    (attempts.dials, attempts.is_current_rejected) = (attempts.dials + 1, false);
                }
            }
            Event::Net(TcpEvent::Delivered {
                from,
                to,
                message: Message::Request(request),
                ..
            }) if request.command.kind() == CommandKind::Auth => {
                self.syncs
                    .entry((from, to))
                    .and_modify(|attempts| attempts.has_sent_password = true);
            }
            Event::Net(TcpEvent::Delivered {
                from,
                to,
                message: Message::Reply { reply, .. },
                ..
            }) => {
                self.syncs
                    .entry((to, from))
                    .and_modify(|attempts| attempts.add_reply(reply));
            }
            Event::Node(
                node,
                ServerEvent::Role {
                    link: LinkState::Up,
                    ..
                },
            ) => {
                self.syncs
                    .retain(|(replica, _), _| *replica != plan.node_host(node));
            }
            Event::Net(_)
            | Event::Node(..)
            | Event::Client(..)
            | Event::Sentinel { .. }
            | Event::Fault { .. } => {}
        }
    }

    /// Takes a line of a server's or a Sentinel's log. Rebound's own notes and the servers'
    /// "(Non critical)" lines are no complaints.
    pub(super) fn observe_log(&mut self, at: Time, host: HostId, line: &str) {
        if let Some(note) = line
            .strip_prefix("(DNS: ")
            .and_then(|rest| rest.strip_suffix(')'))
        {
            self.lookups.push((at, host, note.to_owned()));
        } else if !line.starts_with('(') && (has_any(line, REASONS) || has_any(line, SYMPTOMS)) {
            let lines = self.complaints.entry(host).or_default();
            lines.retain(|(_, earlier)| earlier != line);
            if lines.len() == MAX_LINES {
                lines.remove(0);
            }
            lines.push((at, line.to_owned()));
        }
    }

    pub(super) fn sync_attempts(
        &self,
        plan: &Plan,
        replica: NodeId,
        primary: NodeId,
    ) -> SyncAttempts {
        let path = (plan.node_host(replica), plan.node_host(primary));
        self.syncs.get(&path).copied().unwrap_or_default()
    }

    /// Returns the last complaint of one of `hosts` in a period. One that gives a reason is preferred,
    /// and comes with `true`.
    pub(super) fn last_complaint(
        &self,
        hosts: &[HostId],
        since: Time,
        until: Time,
    ) -> Option<(HostId, &str, bool)> {
        let logs = self
            .complaints
            .iter()
            .filter(|(host, _)| hosts.contains(host));
        let lines = logs
            .flat_map(|(host, lines)| lines.iter().map(|(at, line)| (*at, *host, line.as_str())));
        let within = lines.filter(|(at, ..)| (since..=until).contains(at));
        let (_, host, line) = within.max_by_key(|(at, _, line)| (has_any(line, REASONS), *at))?;
        Some((host, line, has_any(line, REASONS)))
    }

    /// Returns whether the last lookup of `name` by `host` up to `time` found no record.
    pub(super) fn lacked_record(&self, host: HostId, name: &str, time: Time) -> bool {
        let notes = self
            .lookups
            .iter()
            .rev()
            .filter(|(at, asker, _)| *at <= time && *asker == host);
        let mut outcomes =
            notes.filter_map(|(.., note)| note.strip_prefix(name)?.strip_prefix(' '));
        outcomes.next() == Some("does not exist")
    }
}

fn has_any(line: &str, parts: &[&str]) -> bool {
    parts.iter().any(|part| line.contains(part))
}

impl SyncAttempts {
    fn add_reply(&mut self, reply: Reply) {
        if let Reply::Error(error) = reply {
            let earlier = self.rejected.map_or(0, |(_, count)| count);
            self.rejected = Some((error, earlier + u64::from(!self.is_current_rejected)));
            self.is_current_rejected = true;
        } else if matches!(
            reply,
            Reply::Continue { .. } | Reply::FullResync { .. } | Reply::DualChannelSync
        ) {
            // A handshake goes on after some errors, such as NOAUTH for its PING.
            (self.rejected, self.is_current_rejected) = (None, false);
            self.granted += 1;
        }
    }
}
