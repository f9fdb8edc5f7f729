//! A node's operator. Like the model's operator, it has one connection and sends each command when
//! it is due, without waiting for earlier replies.

use std::collections::VecDeque;
use std::rc::Rc;
use std::time::Duration;

use rebound_engine::Time;
use rebound_sim::scenario::request::request;
use rebound_sim::trace::Event;
use rebound_sim::valkey::{
    Command, CommandKind, FailoverState, NodeId, Note as NodeNote, Relation, Role,
};
use tokio::sync::mpsc::UnboundedReceiver;
use tokio::sync::oneshot;

use super::context::{Order, letter};
use super::net::admin_connection::Line;
use super::timeline::Script;
use crate::answer::{Resp, answer};
use crate::recording::Event as LineEvent;

/// The interval between attempts to connect to a server that has just started.
const AGAIN: Duration = Duration::from_millis(5);

/// An operator's command that has no reply yet.
struct Asked {
    command: Command,
    /// The time of sending.
    at: Time,
    /// The commands that it executes: itself, a transaction's commands for `EXEC`, or none.
    runs: Vec<Command>,
    /// Set on the last command of an [`Order`].
    answered: Option<oneshot::Sender<()>>,
}

/// The commands queued since `MULTI`, or `None` outside a transaction.
#[derive(Debug, Default)]
struct Transaction(Option<Vec<Command>>);

impl Transaction {
    /// Tracks a sent command, and returns the commands that it executes unless it fails.
    fn send(&mut self, command: Command) -> Vec<Command> {
        match (command, &mut self.0) {
            (Command::Multi, queued @ None) => {
                *queued = Some(Vec::new());
                Vec::new()
            }
            // These are rejected at once and not queued.
            (Command::Multi | Command::Watch(_), Some(_)) => Vec::new(),
            (Command::Exec, queued) => queued.take().unwrap_or_default(),
            (Command::Discard | Command::Reset, queued) => {
                *queued = None;
                Vec::new()
            }
            (_, Some(queued)) => {
                queued.push(command);
                Vec::new()
            }
            (_, None) => vec![command],
        }
    }
}

/// Returns the commands that `reply` shows to have succeeded.
fn carried_out<'a>(asked: &'a Asked, reply: &Resp) -> Vec<&'a Command> {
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

struct Operator {
    script: Rc<Script>,
    node: NodeId,
    line: Option<Line>,
    open: VecDeque<Asked>,
    transaction: Transaction,
}

/// Runs a node's operator until the run ends.
pub async fn work(script: Rc<Script>, node: NodeId, mut orders: UnboundedReceiver<Order>) {
    let mut operator = Operator {
        script,
        node,
        line: None,
        open: VecDeque::new(),
        transaction: Transaction::default(),
    };
    loop {
        tokio::select! {
            // Notice a closed connection before sending on it.
            biased;
            reply = hear(&mut operator.line) => operator.heard(reply),
            order = orders.recv() => match order {
                Some(order) => operator.send(order).await,
                None => return,
            },
        }
    }
}

/// Waits for a reply, or forever if there is no connection.
async fn hear(line: &mut Option<Line>) -> std::io::Result<Resp> {
    match line {
        Some(line) => line.hear().await,
        None => std::future::pending().await,
    }
}

impl Operator {
    async fn send(&mut self, order: Order) {
        let script = self.script.clone();
        let stage = &script.stage;
        let Order { commands, answered } = order;
        if !self.connected().await {
            // As in the model, commands for a dead server are dropped.
            return;
        }
        let mut said = Vec::new();
        let cluster = stage.plan.cluster.as_ref();
        for command in &commands {
            let Ok(mut words) = request(*command, cluster, |addr| stage.real_address(addr)) else {
                let name = command.kind().name();
                stage.fail(format!("{name} cannot be sent to a real server"));
                return;
            };
            if let Command::ClusterPeer(Relation::Meet, peer) = command
                && let Some(bus) = stage.node(*peer).ports.bus
            {
                words.push(bus.proxy.to_string());
            }
            let (node, cmd) = (letter(self.node), words.join(" "));
            stage.line("admin", LineEvent::Tx { node, cmd });
            said.push(words);
        }
        let sent = match &self.line {
            Some(line) => line.send(&said).await.is_ok(),
            None => false,
        };
        if !sent {
            self.closed();
            return;
        }
        for command in commands {
            let runs = self.transaction.send(command);
            let hands_over = |command: &Command| matches!(command, Command::Failover { .. });
            if runs.iter().any(hands_over) {
                // The server may connect to its target before its reply is read.
                stage.node(self.node).ordered.set(true);
            }
            if matches!(command, Command::Shutdown(_)) {
                stage.node(self.node).told_to_end.set(true);
            }
            self.open.push_back(Asked {
                command,
                at: stage.now(),
                runs,
                answered: None,
            });
        }
        if let Some(last) = self.open.back_mut() {
            last.answered = Some(answered);
        }
    }

    /// Connects if necessary, waiting for a server that is still starting. Returns false if the
    /// server is not running.
    async fn connected(&mut self) -> bool {
        let stage = self.script.stage.clone();
        let node = stage.node(self.node);
        while node.server.borrow_mut().runs() {
            if self.line.is_some() {
                return true;
            }
            match Line::open(node.ports.own).await {
                Ok(line) => {
                    let event = LineEvent::Connect {
                        node: letter(self.node),
                        port: node.ports.own,
                        lport: line.local_port(),
                    };
                    stage.line("admin", event);
                    self.line = Some(line);
                }
                Err(_) => tokio::time::sleep(AGAIN).await,
            }
        }
        self.forget();
        false
    }

    fn forget(&mut self) {
        self.line = None;
        self.open.clear();
        self.transaction = Transaction::default();
    }

    fn closed(&mut self) {
        let node = letter(self.node);
        let event = LineEvent::ClosedByServer { node };
        self.script.stage.line("admin", event);
        self.forget();
    }

    fn heard(&mut self, reply: std::io::Result<Resp>) {
        let Ok(reply) = reply else {
            self.closed();
            return;
        };
        // Pub/Sub messages are not replies.
        let pushed = matches!(&reply, Resp::Array(items) if items.len() == 3
            && items.first().and_then(Resp::text).as_deref() == Some("message"));
        if pushed {
            return;
        }
        if let Some(asked) = self.open.pop_front() {
            self.told(asked.command.kind(), &reply);
            self.learn(&asked, &reply);
        }
    }

    /// Updates the node's known state from a reply, which shows a change earlier than any poll.
    fn learn(&self, asked: &Asked, reply: &Resp) {
        let (script, node) = (&self.script, self.node);
        for command in carried_out(asked, reply) {
            if let Command::Failover { .. } = command {
                script.failover(node, FailoverState::WaitForSync, asked.at);
            } else if *command == Command::FailoverAbort {
                script.failover(node, FailoverState::NoFailover, asked.at);
            } else if let Command::ReplicaOf(primary) = command {
                let role = match primary {
                    Some(_) => Role::Replica,
                    None => Role::Primary,
                };
                script.role(node, role, asked.at);
            }
        }
        let own = script.stage.node(node);
        if !asked.runs.is_empty() && own.known.get().failover == FailoverState::NoFailover {
            own.ordered.set(false);
        }
    }

    fn told(&self, kind: CommandKind, reply: &Resp) {
        let (stage, node) = (&self.script.stage, self.node);
        let at = stage.now();
        let event = LineEvent::Rx {
            node: letter(node),
            reply: reply.json(),
        };
        stage.line("admin", event);
        let belief = stage.node(node).belief.get();
        match answer(kind, reply, belief, |host, port| {
            stage.plan_address(host, port)
        }) {
            Ok(reply) => {
                let note = NodeNote::Operator {
                    command: kind,
                    reply,
                    claim: None,
                };
                stage.record(at, Event::Node(node, note));
            }
            Err(unknown) => {
                let what = format!("{} is answered {}", kind.name(), unknown.0);
                stage.unknown.borrow_mut().push((at, what));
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
    fn done(talk: &[(Command, Resp)]) -> Vec<Vec<CommandKind>> {
        let mut transaction = Transaction::default();
        let each = talk.iter().map(|(command, reply)| {
            let asked = Asked {
                command: *command,
                at: Time::ZERO,
                runs: transaction.send(*command),
                answered: None,
            };
            let done = carried_out(&asked, reply);
            done.into_iter().map(|command| command.kind()).collect()
        });
        each.collect()
    }

    #[test]
    fn a_queued_failover_begins_with_its_transaction() {
        let queued = Resp::Simple("QUEUED".to_owned());
        let replies = Resp::Array(vec![ok(), ok()]);
        let talk = [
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
        assert_eq!(done(&talk), expected);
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
