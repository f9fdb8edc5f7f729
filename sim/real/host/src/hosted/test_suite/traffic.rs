//! Turns the events of a suite's machine into the activity of its servers, and applies the invariants
//! that their traffic and their logs can show.

use std::collections::BTreeMap;

use rebound_engine::Time;
use rebound_formats::info;
use rebound_kernel::FileId;
use rebound_kernel::traced::{ProcessChange, SubstituteEvent};
use rebound_sim::results::Cause;
use rebound_sim::scenario::truncate;

use super::boundaries::TestBoundaries;
use super::connection::SuiteConnection;
use super::summary::SuiteActivity;
use crate::coverage::WatchedLines;
use crate::hosted::checks::broken_invariant;
use crate::hosted::checks::exchanges::internal_error;
use crate::hosted::checks::streams::{ReplicationStreamReader, granted_replication_id};
use crate::hosted::launch::command_table::ServerCommandTable;
use crate::hosted::launch::{crash_report, sanitizer};
use crate::reply::Resp;
use crate::server_log::LogLine;

/// The signals that no test sends to end a server.
const FATAL_SIGNALS: [i32; 5] = [
    libc::SIGSEGV,
    libc::SIGBUS,
    libc::SIGILL,
    libc::SIGFPE,
    libc::SIGABRT,
];

#[derive(Default)]
struct SuiteServer {
    /// The process that has started it.
    worker: u32,
    /// The replication IDs with which primaries have granted its resyncs.
    granted_ids: Vec<Vec<u8>>,
}

/// The servers and the connections of one run.
pub(super) struct SuiteTraffic<'a> {
    table: &'a ServerCommandTable,
    lines: Option<&'a WatchedLines>,
    servers: Vec<SuiteServer>,
    /// The index of the server that each process is, or is a child of.
    processes: BTreeMap<u32, u32>,
    /// The index of the server that has written to each socket.
    server_sockets: BTreeMap<FileId, u32>,
    /// By the client's socket.
    connections: BTreeMap<FileId, SuiteConnection>,
    /// By the replica's socket.
    links: BTreeMap<FileId, ReplicationStreamReader>,
    request_count: u64,
}

/// Returns the broken invariant that a line of a server's log shows.
fn judge_log_line(raw: &str) -> Option<SuiteActivity> {
    let line = LogLine::parse(raw.trim_end());
    let is_crash = sanitizer::error_line(raw.trim_start()).is_some()
        || (line.is_notice && !crash_report::summary(&[line.text.to_owned()]).is_empty());
    let cause = if is_crash {
        Cause::ServerCrashed
    } else if line.is_notice {
        broken_invariant(line.text, false)?
    } else {
        return None;
    };
    Some(SuiteActivity::Violation(
        cause,
        format!("a server logged: {}", truncate(line.text, 300)),
    ))
}

impl SuiteServer {
    /// Judges a reply to `INFO`.
    fn judge_replication_id(&self, reply: &str) -> Option<SuiteActivity> {
        let fields = info::fields(reply);
        if *fields.get("master_link_status")? != "up" {
            return None;
        }

        let id = fields.get("master_replid")?;
        let is_wrong = !self.granted_ids.is_empty()
            && self
                .granted_ids
                .iter()
                .all(|granted| granted != id.as_bytes());
        is_wrong.then(|| SuiteActivity::Violation(Cause::WrongReplicationId, format!("a connected replica has the replication ID {id}, which no primary has given it.")))
    }
}

impl<'a> SuiteTraffic<'a> {
    pub(super) fn new(table: &'a ServerCommandTable, lines: Option<&'a WatchedLines>) -> Self {
        SuiteTraffic {
            table,
            lines,
            servers: Vec::new(),
            processes: BTreeMap::new(),
            server_sockets: BTreeMap::new(),
            connections: BTreeMap::new(),
            links: BTreeMap::new(),
            request_count: 0,
        }
    }

    pub(super) fn server_count(&self) -> usize {
        self.servers.len()
    }

    /// Attributes a forked process to the server of its parent, and reports a fatal signal.
    pub(super) fn on_change(
        &mut self,
        process: u32,
        change: &ProcessChange,
        tests: &mut TestBoundaries,
    ) {
        if let ProcessChange::Forked { parent } = change {
            if let Some(&server) = self.processes.get(parent) {
                self.processes.insert(process, server);
            }
        } else if let Some(server) = self.processes.remove(&process)
            && let ProcessChange::Exited { wait_status, .. } = change
            && let signal = libc::WTERMSIG(*wait_status)
            && FATAL_SIGNALS.contains(&signal)
        {
            let crash = SuiteActivity::Violation(
                Cause::ServerCrashed,
                format!("a server was killed by signal {signal}."),
            );
            tests.add(self.servers[server as usize].worker, crash);
        }
    }

    /// Handles an event of a process. One that belongs to no server is a part of the suite.
    pub(super) fn on_event(
        &mut self,
        now: Time,
        process: u32,
        event: SubstituteEvent,
        tests: &mut TestBoundaries,
    ) {
        let (server, activities) = match (event, self.processes.get(&process).copied()) {
            (SubstituteEvent::Started { parent }, _) => {
                self.processes.insert(process, self.servers.len() as u32);
                return self.servers.push(SuiteServer {
                    worker: parent,
                    ..SuiteServer::default()
                });
            }
            (
                SubstituteEvent::Sent {
                    socket,
                    peer,
                    bytes,
                },
                None,
            ) => {
                tests.progress.on_write(process, socket, peer, &bytes);
                tests.on_message(process, &bytes);
                return self.connections.entry(socket).or_default().on_request(
                    &bytes,
                    now,
                    &mut self.request_count,
                );
            }
            (_, None) => return,
            (
                SubstituteEvent::Sent {
                    socket,
                    peer,
                    bytes,
                },
                Some(server),
            ) => {
                self.server_sockets.insert(socket, server);
                (server, self.read_output(now, server, peer, &bytes))
            }
            (SubstituteEvent::Logged(bytes), Some(server)) => {
                let violation = judge_log_line(&String::from_utf8_lossy(&bytes));
                (server, violation.into_iter().collect())
            }
            (SubstituteEvent::Reached(index), Some(server)) => {
                let ids = self
                    .lines
                    .iter()
                    .flat_map(|lines| &lines.lines_at[lines.changed_breakpoints[index]]);
                (server, ids.copied().map(SuiteActivity::Line).collect())
            }
        };

        for activity in activities {
            tests.add(self.servers[server as usize].worker, activity);
        }
    }

    /// Handles bytes that a server has sent to the socket `peer`.
    fn read_output(
        &mut self,
        now: Time,
        server: u32,
        peer: FileId,
        bytes: &[u8],
    ) -> Vec<SuiteActivity> {
        let granted = granted_replication_id(bytes);
        let replica = self.server_sockets.get(&peer).copied();
        if let Some((id, replica)) = granted.zip(replica) {
            self.servers[replica as usize].granted_ids.push(id.to_vec());
        }

        // Once a connection is a replication link, it carries commands and no replies.
        let connection = self.connections.get_mut(&peer);
        if granted.is_some()
            || connection
                .as_ref()
                .is_some_and(|connection| connection.awaits_stream())
        {
            self.links.entry(peer).or_default();
        }
        if let Some(link) = self.links.get_mut(&peer) {
            link.push(bytes);
            let commands = std::iter::from_fn(|| link.next_command(now));
            return commands
                .map(|command| SuiteActivity::Replicated {
                    server,
                    replica,
                    command,
                })
                .collect();
        }

        let Some(connection) = connection else {
            return Vec::new();
        };
        let mut activities = Vec::new();
        for exchange in connection.on_reply(bytes, now, server, peer.0, self.table) {
            let name = &exchange.reply.name;
            let text = String::from_utf8_lossy(&exchange.reply.text);
            if name == "INFO" {
                let info = String::from_utf8_lossy(bytes);
                if let Some(violation) = self.servers[server as usize].judge_replication_id(&info) {
                    activities.push(violation);
                }
            } else if text.starts_with('-')
                && internal_error(name, &Resp::Error(text.to_string())).is_some()
            {
                activities.push(SuiteActivity::Violation(
                    Cause::InternalError,
                    format!("a server answered {name} with {text}."),
                ));
            }
            activities.push(SuiteActivity::Exchange(Box::new(exchange)));
        }
        activities
    }
}
