//! The admin connection that sends a scenario's operator commands to one real node.
//!
//! As in the model, each command is sent when it is due, without waiting for earlier replies.

use std::collections::VecDeque;
use std::rc::Rc;
use std::time::Duration;

use rebound_engine::Time;
use rebound_host::reply::{Resp, answer};
use rebound_sim::scenario::request::request;
use rebound_sim::trace::Event;
use rebound_sim::valkey::{
    Command, CommandKind, FailoverState, MembershipSubcommand, NodeId, Role, ServerEvent,
};
use tokio::sync::mpsc::UnboundedReceiver;
use tokio::sync::oneshot;

use super::context::{OperatorPipeline, node_letter};
use super::net::admin_connection::LiveAdminConnection;
use super::timeline::LiveTimelineExecutor;
use crate::recording::RecordedEvent;

/// The interval between attempts to connect to a server that has just started.
const RECONNECT_DELAY: Duration = Duration::from_millis(5);

/// An operator's command that has no reply yet.
struct PendingOperatorCommand {
    command: Command,
    /// The time of sending.
    sent_at: Time,
    /// The commands that it executes: itself, a transaction's commands for `EXEC`, or none.
    runs: Vec<Command>,
    /// Set on the last command of an [`OperatorPipeline`].
    answered: Option<oneshot::Sender<()>>,
}

/// The commands queued since `MULTI`, or `None` outside a transaction.
#[derive(Debug, Default)]
struct MultiCommandQueue(Option<Vec<Command>>);

impl MultiCommandQueue {
    /// Tracks a sent command, and returns the commands that it executes unless it fails.
    fn send(&mut self, command: Command) -> Vec<Command> {
        match (command, &mut self.0) {
            (Command::Multi, queued @ None) => *queued = Some(Vec::new()),
            // These are rejected at once and not queued.
            (Command::Multi | Command::Watch(_), Some(_)) => {}
            (Command::Exec, queued) => return queued.take().unwrap_or_default(),
            (Command::Discard | Command::Reset, queued) => *queued = None,
            (_, Some(queued)) => queued.push(command),
            (_, None) => return vec![command],
        }
        Vec::new()
    }
}

/// Returns the commands that `reply` shows to have succeeded.
fn succeeded_commands<'a>(asked: &'a PendingOperatorCommand, reply: &Resp) -> Vec<&'a Command> {
    let succeeded = |reply: &Resp| matches!(reply, Resp::Simple(text) if text.starts_with("OK"));
    match (asked.command, reply) {
        (Command::Exec, Resp::Array(replies)) => {
            let each = asked.runs.iter().zip(replies);
            let done = each.filter(|(_, reply)| succeeded(reply));
            done.map(|(command, _)| command).collect()
        }
        (Command::Exec, _) => Vec::new(),
        _ if succeeded(reply) => asked.runs.iter().collect(),
        _ => Vec::new(),
    }
}

struct LiveOperatorClient {
    timeline: Rc<LiveTimelineExecutor>,
    node: NodeId,
    conn: Option<LiveAdminConnection>,
    open_commands: VecDeque<PendingOperatorCommand>,
    transaction: MultiCommandQueue,
}

/// Runs a node's operator until the run ends.
pub async fn run(
    timeline: Rc<LiveTimelineExecutor>,
    node: NodeId,
    mut batches: UnboundedReceiver<OperatorPipeline>,
) {
    let mut operator = LiveOperatorClient {
        timeline,
        node,
        conn: None,
        open_commands: VecDeque::new(),
        transaction: MultiCommandQueue::default(),
    };
    loop {
        tokio::select! {
            // Notice a closed connection before sending on it.
            biased;
            reply = next_reply(&mut operator.conn) => operator.handle_reply(reply),
            batch = batches.recv() => match batch {
                Some(batch) => operator.send(batch).await,
                None => return,
            },
        }
    }
}

/// Waits for a reply, or forever if there is no connection.
async fn next_reply(conn: &mut Option<LiveAdminConnection>) -> std::io::Result<Resp> {
    match conn {
        Some(conn) => conn.read_reply().await,
        None => std::future::pending().await,
    }
}

impl LiveOperatorClient {
    /// Sends a batch of commands as one pipeline, and notes each as awaiting its reply.
    async fn send(&mut self, batch: OperatorPipeline) {
        let timeline = self.timeline.clone();
        let context = &timeline.context;
        let OperatorPipeline { commands, answered } = batch;
        if !self.connected().await {
            // As in the model, commands for a dead server are dropped.
            return;
        }

        let mut pipeline = Vec::new();
        let cluster = context.plan.cluster.as_ref();
        for command in &commands {
            let Ok(mut words) = request(*command, cluster, |addr| context.real_address(addr))
            else {
                let name = command.kind().name();
                context.fail(format!("{name} cannot be sent to a real server"));
                return;
            };
            // `CLUSTER MEET` would assume the client port plus 10000, not the bus proxy's port.
            if let Command::ClusterPeer(MembershipSubcommand::Meet, peer) = command
                && let Some(bus) = context.node(*peer).ports.bus
            {
                words.push(bus.proxy.to_string());
            }
            let node = node_letter(self.node);
            let cmd = words.join(" ");
            context.record_line("admin", RecordedEvent::Tx { node, cmd });
            pipeline.push(words);
        }

        let sent = match &self.conn {
            Some(conn) => conn.send(&pipeline).await.is_ok(),
            None => false,
        };
        if !sent {
            self.on_closed();
            return;
        }

        for command in commands {
            let runs = self.transaction.send(command);
            let hands_over = |command: &Command| matches!(command, Command::Failover { .. });
            if runs.iter().any(hands_over) {
                // The server may connect to its target before its reply is read.
                context.node(self.node).handing_over.set(true);
            }
            if matches!(command, Command::Shutdown(_)) {
                // Otherwise the server's exit would count as unexpected, and fail the run.
                context.node(self.node).shutting_down.set(true);
            }
            self.open_commands.push_back(PendingOperatorCommand {
                command,
                sent_at: context.now(),
                runs,
                answered: None,
            });
        }

        // The batch is answered once its last command is.
        if let Some(last) = self.open_commands.back_mut() {
            last.answered = Some(answered);
        }
    }

    /// Connects if necessary, waiting for a server that is still starting. Returns false if the
    /// server is not running.
    async fn connected(&mut self) -> bool {
        let context = self.timeline.context.clone();
        let node = context.node(self.node);
        while node.server.borrow_mut().is_running() {
            if self.conn.is_some() {
                return true;
            }
            match LiveAdminConnection::open(node.ports.own).await {
                Ok(conn) => {
                    let event = RecordedEvent::Connect {
                        node: node_letter(self.node),
                        port: node.ports.own,
                        lport: conn.local_port(),
                    };
                    context.record_line("admin", event);
                    self.conn = Some(conn);
                }
                Err(_) => tokio::time::sleep(RECONNECT_DELAY).await,
            }
        }
        self.forget();
        false
    }

    fn forget(&mut self) {
        self.conn = None;
        self.open_commands.clear();
        self.transaction = MultiCommandQueue::default();
    }

    fn on_closed(&mut self) {
        let node = node_letter(self.node);
        let event = RecordedEvent::ClosedByServer { node };
        self.timeline.context.record_line("admin", event);
        self.forget();
    }

    fn handle_reply(&mut self, reply: std::io::Result<Resp>) {
        let Ok(reply) = reply else {
            self.on_closed();
            return;
        };
        // Pub/Sub messages are not replies.
        let pushed = matches!(&reply, Resp::Array(items) if items.len() == 3
            && items.first().and_then(Resp::text).as_deref() == Some("message"));
        if pushed {
            return;
        }
        if let Some(asked) = self.open_commands.pop_front() {
            self.record_reply(asked.command.kind(), &reply);
            self.update_state(&asked, &reply);
        }
    }

    /// Updates the node's known state from a reply, which shows a change earlier than any poll.
    fn update_state(&self, asked: &PendingOperatorCommand, reply: &Resp) {
        let timeline = &self.timeline;
        let node = self.node;
        for command in succeeded_commands(asked, reply) {
            if let Command::Failover { .. } = command {
                timeline.failover(node, FailoverState::WaitForSync, asked.sent_at);
            } else if *command == Command::FailoverAbort {
                timeline.failover(node, FailoverState::NoFailover, asked.sent_at);
            } else if let Command::ReplicaOf(primary) = command {
                let role = match primary {
                    Some(_) => Role::Replica,
                    None => Role::Primary,
                };
                timeline.role(node, role, asked.sent_at);
            }
        }

        let live_node = timeline.context.node(node);
        if !asked.runs.is_empty() && live_node.known.get().failover == FailoverState::NoFailover {
            live_node.handing_over.set(false);
        }
    }

    fn record_reply(&self, kind: CommandKind, reply: &Resp) {
        let context = &self.timeline.context;
        let node = self.node;
        let at = context.now();
        let event = RecordedEvent::Rx {
            node: node_letter(node),
            reply: reply.json(),
        };
        context.record_line("admin", event);

        let status = context.node(node).status.get();
        match answer(kind, reply, status, |host, port| {
            context.plan_address(host, port)
        }) {
            Ok(reply) => {
                let event = ServerEvent::Operator {
                    command: kind,
                    reply,
                    claim: None,
                };
                context.record(at, Event::Node(node, event));
            }
            Err(unknown) => {
                let what = format!("{} got the reply {}", kind.name(), unknown.0);
                context.unknown.borrow_mut().push((at, what));
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const FAILOVER: Command = Command::Failover {
        to: None,
        force: false,
        timeout_ms: None,
    };

    fn ok() -> Resp {
        Resp::Simple("OK".to_owned())
    }

    /// Returns, for each reply, the kinds of the commands that it shows to have succeeded.
    fn done(exchange: &[(Command, Resp)]) -> Vec<Vec<CommandKind>> {
        let mut transaction = MultiCommandQueue::default();
        let each = exchange.iter().map(|(command, reply)| {
            let asked = PendingOperatorCommand {
                command: *command,
                sent_at: Time::ZERO,
                runs: transaction.send(*command),
                answered: None,
            };
            let done = succeeded_commands(&asked, reply);
            done.into_iter().map(|command| command.kind()).collect()
        });
        each.collect()
    }

    #[test]
    fn a_queued_failover_begins_with_its_transaction() {
        let queued = Resp::Simple("QUEUED".to_owned());
        let replies = Resp::Array(vec![ok(), ok()]);
        let exchange = [
            (Command::Multi, ok()),
            (Command::Ping, queued.clone()),
            (FAILOVER, queued.clone()),
            (Command::Exec, replies),
            (
                FAILOVER,
                Resp::Error("ERR FAILOVER already in progress.".to_owned()),
            ),
        ];
        let failover = FAILOVER.kind();
        let expected = [
            vec![],
            vec![],
            vec![],
            vec![CommandKind::Ping, failover],
            vec![],
        ];
        assert_eq!(done(&exchange), expected);
        let aborted = [
            (Command::Multi, ok()),
            (FAILOVER, queued.clone()),
            (Command::Exec, Resp::Error("EXECABORT …".to_owned())),
            (Command::Multi, ok()),
            (FAILOVER, queued),
            (Command::Discard, ok()),
            (FAILOVER, ok()),
        ];
        let mut expected = vec![Vec::new(); 6];
        expected.push(vec![failover]);
        assert_eq!(done(&aborted), expected);
    }
}
