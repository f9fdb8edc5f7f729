//! The refusals between servers: failed replication handshakes, and complaints in their logs.

use std::collections::BTreeMap;

use crate::events::{Annotation, Event, Record};
use rebound_engine::Time;
use rebound_net::{HostId, TcpEvent};
use rebound_scenario::scenario::Plan;
use rebound_server::valkey::{
    CommandKind, ErrorKind, LinkState, Message, NodeId, Reply, ServerEvent,
};

/// The most distinct lines that are kept of one process.
const MAX_LINES: usize = 64;

/// A replica's attempts to sync with one node, since its link was last up.
#[derive(Copy, Clone, Debug, Default)]
pub(crate) struct SyncAttempts {
    pub(crate) dials: u64,
    /// An attempt has included `AUTH`.
    pub(crate) has_sent_password: bool,
    /// The last error, and the number of attempts that got it and no resync.
    pub(crate) rejected: Option<(ErrorKind, u64)>,
    pub(crate) granted: u64,
    is_current_rejected: bool,
}

/// An [`Annotation::Complaint`], with the last time at which it was logged.
#[derive(Clone)]
pub(crate) struct LoggedComplaint {
    at: Time,
    pub(crate) host: HostId,
    pub(crate) line: String,
    pub(crate) gives_reason: bool,
}

/// The refusals of a run.
#[derive(Default)]
pub(crate) struct Refusals {
    /// By the hosts of the replica and its primary.
    syncs: BTreeMap<(HostId, HostId), SyncAttempts>,
    /// By host: its distinct complaints.
    complaints: BTreeMap<HostId, Vec<LoggedComplaint>>,
    /// The names whose outcome has changed, with `true` for those that no longer exist.
    lookups: Vec<(Time, HostId, String, bool)>,
}

impl Refusals {
    /// Tracks each node's dials, with their replies, until its replication link is up.
    pub(crate) fn observe(&mut self, plan: &Plan, record: &Record) {
        match record.event {
            Event::Net(TcpEvent::Dialled { from, to, .. }) => {
                // A node's end of the cluster bus is a host of its own, which does not replicate.
                if plan
                    .node_at(from)
                    .is_some_and(|node| plan.node_host(node) == from)
                {
                    let attempts = self.syncs.entry((from, to)).or_default();
                    attempts.dials += 1;
                    attempts.is_current_rejected = false;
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
                message: Message::Reply { tag, reply },
                ..
            }) if tag.number().is_none() => {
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

    pub(crate) fn annotate(&mut self, at: Time, host: HostId, annotation: &Annotation) {
        if let Annotation::LookupChanged(name, answer) = annotation {
            let is_missing = answer
                .as_ref()
                .is_some_and(|answer| answer.addresses.is_empty());
            self.lookups.push((at, host, name.clone(), is_missing));
        } else if let Annotation::Complaint { line, gives_reason } = annotation {
            let lines = self.complaints.entry(host).or_default();
            lines.retain(|earlier| earlier.line != *line);
            if lines.len() == MAX_LINES {
                lines.remove(0);
            }
            lines.push(LoggedComplaint {
                at,
                host,
                line: line.clone(),
                gives_reason: *gives_reason,
            });
        }
    }

    pub(crate) fn sync_attempts(
        &self,
        plan: &Plan,
        replica: NodeId,
        primary: NodeId,
    ) -> SyncAttempts {
        let path = (plan.node_host(replica), plan.node_host(primary));
        self.syncs.get(&path).copied().unwrap_or_default()
    }

    /// Returns the last complaint of one of `hosts` in a period. One that gives a reason is preferred.
    pub(crate) fn last_complaint(
        &self,
        hosts: &[HostId],
        since: Time,
        until: Time,
    ) -> Option<&LoggedComplaint> {
        (self.complaints.values().flatten())
            .filter(|logged| hosts.contains(&logged.host) && (since..=until).contains(&logged.at))
            .max_by_key(|logged| (logged.gives_reason, logged.at))
    }

    /// Returns whether the last lookup of `name` by `host` up to `time` found no record.
    pub(crate) fn lacked_record(&self, host: HostId, name: &str, time: Time) -> bool {
        (self.lookups.iter())
            .rfind(|(at, asker, asked, _)| *at <= time && *asker == host && asked == name)
            .is_some_and(|(.., is_missing)| *is_missing)
    }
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
            self.rejected = None;
            self.is_current_rejected = false;
            self.granted += 1;
        }
    }
}
