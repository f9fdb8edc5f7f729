//! The replication proxy in front of a server. It forwards other servers' connections and parses
//! their handshakes, to observe them and to fire triggers.

use std::cell::{Cell, RefCell};
use std::rc::Rc;
use std::time::Duration;

use rebound_host::reply::Resp;
use rebound_host::resp::RespDecoder;
use rebound_net::Direction;
use rebound_sim::scenario::{Trigger, TriggerMessage};
use rebound_sim::valkey::{FailoverState, NodeId, Role};
use tokio::net::TcpStream;
use tokio::sync::{Notify, mpsc};

use super::tcp::{self, ProxyConnectionParams};
use crate::live::context::node_letter;
use crate::live::net::listener::ProxyListener;
use crate::live::net::relay::{EmulatedPathDirection, collect, deliver, write_all};
use crate::live::timeline::{LiveTimelineExecutor, ReplySignal};
use crate::recording::{ProxyDirection, RecordedEvent};

/// A request or a reply in a replication handshake.
#[derive(Clone, Debug, PartialEq, Eq)]
enum ReplicationHandshakeMessage {
    Request(&'static str),
    Reply(String),
}

/// The handshake state of a proxied replication connection.
struct ProxiedHandshakeState {
    number: u32,
    from: NodeId,
    to: NodeId,
    /// True if the connecting node is executing `FAILOVER`.
    hands_over: bool,
    requests: RefCell<RespDecoder>,
    answers: RefCell<RespDecoder>,
    /// True once `PSYNC … FAILOVER` has been forwarded.
    asked_failover: Cell<bool>,
    /// True once the handshake is over and the replication stream flows.
    streams: Cell<bool>,
    /// The operator commands that the connection attempt itself has triggered.
    triggered: RefCell<Vec<ReplySignal>>,
    /// Notified if a triggered step kills the sender of the data that the proxy is holding.
    sender_killed: Notify,
}

/// Longest time that data is held for triggered operator commands. It is limited because some
/// commands block.
const OPERATOR_TIMEOUT: Duration = Duration::from_millis(100);

/// The number of bytes of each chunk that are recorded.
const RECORDED_BYTES: usize = 200;

fn recorded_prefix(bytes: &[u8]) -> String {
    // Recordings store each byte as one character.
    bytes
        .iter()
        .take(RECORDED_BYTES)
        .map(|byte| char::from(*byte))
        .collect()
}

/// Accepts connections from other servers and Sentinels until the run ends.
pub async fn serve(timeline: Rc<LiveTimelineExecutor>, node: NodeId, mut listener: ProxyListener) {
    let mut links = 0;
    let proxy_name = format!("P{}", node_letter(node));
    let context = timeline.context.clone();

    loop {
        // Close the port while the host refuses connections.
        let open = !context.paths.refuses_connections(context.host(node));
        match listener.set(open) {
            Ok(true) if open => context.record_line(&proxy_name, RecordedEvent::PxListen),
            Ok(true) => context.record_line(&proxy_name, RecordedEvent::PxRefuse),
            Ok(false) => {}
            Err(error) => {
                let port = listener.port();
                return context.fail(format!("the proxy's port {port} was taken: {error}"));
            }
        }

        let Some((stream, peer)) = listener.accept(&context.paths).await else {
            continue;
        };

        // A Sentinel's connection has no handshake to observe.
        if let Some(sentinel) = context.connecting_sentinel(peer.ip()) {
            let ends = (context.plan.sentinel_host(sentinel), context.host(node));
            let link = ProxyConnectionParams::unrecorded(ends, context.node(node).ports.own);
            tokio::task::spawn_local(tcp::forward_connection(context.clone(), link, stream));
            continue;
        }

        links += 1;
        let from = context.connecting_node(node, peer.ip());
        let link = open_connection(&timeline, links, from, node);
        if context.paths.refuses_connections(context.host(node)) {
            // This connection has triggered a step that refuses connections.
            let _ = stream.set_zero_linger();
            continue;
        }
        tokio::task::spawn_local(forward_connection(timeline.clone(), link, stream));
    }
}

/// Records a new connection. If it comes from a primary that was sent `FAILOVER`, that primary has
/// just become a replica.
fn open_connection(
    timeline: &LiveTimelineExecutor,
    number: u32,
    from: NodeId,
    to: NodeId,
) -> ProxiedHandshakeState {
    let context = &timeline.context;
    let is_source_known = context.node(from).ports.from.is_some();
    let event = RecordedEvent::PxAccept {
        link: number,
        from: is_source_known.then(|| node_letter(from)),
    };
    context.record_line(format!("P{}", node_letter(to)), event);

    let source = context.node(from);
    let known = source.known.get();
    let is_asked_primary = source.handing_over.get() && known.role == Some(Role::Primary);
    let hands_over = is_asked_primary || known.failover == FailoverState::InProgress;
    let mut triggered = Vec::new();
    if hands_over {
        // The reply to `FAILOVER` may not have been read yet. In that case, fire the triggers of
        // `waiting-for-sync` too.
        let passed = [FailoverState::WaitForSync, FailoverState::InProgress];
        let first = usize::from(known.failover != FailoverState::NoFailover);
        for state in &passed[first..] {
            triggered.extend(timeline.failover(from, *state, context.now()));
        }
        triggered.extend(timeline.role(from, Role::Replica, context.now()));
    }

    ProxiedHandshakeState {
        number,
        from,
        to,
        hands_over,
        requests: RefCell::default(),
        answers: RefCell::default(),
        asked_failover: Cell::new(false),
        streams: Cell::new(false),
        triggered: RefCell::new(triggered),
        sender_killed: Notify::new(),
    }
}

/// Waits for the replies to triggered operator commands, up to [`OPERATOR_TIMEOUT`].
async fn await_replies(answers: Vec<ReplySignal>) {
    let all = async {
        for answered in answers {
            // The sender is dropped when the reply arrives or can no longer arrive.
            let _ = answered.await;
        }
    };
    let _ = tokio::time::timeout(OPERATOR_TIMEOUT, all).await;
}

async fn forward_connection(
    timeline: Rc<LiveTimelineExecutor>,
    link: ProxiedHandshakeState,
    near: TcpStream,
) {
    let context = &timeline.context;
    let proxy_name = format!("P{}", node_letter(link.to));
    let route = ProxyConnectionParams {
        number: link.number,
        ends: (context.host(link.from), context.host(link.to)),
        recorded_as: Some(proxy_name.clone()),
        port: context.node(link.to).ports.own,
    };
    let reset_by_fault = context.paths.open(route.ends);
    await_replies(link.triggered.take()).await;
    let reset = async {
        tokio::select! {
            () = reset_by_fault.notified() => {}
            () = link.sender_killed.notified() => {}
        }
    };
    tcp::relay_connection(context, &route, near, reset, async |lane, from, to| {
        forward_lane(&timeline, &link, &proxy_name, lane, from, to).await;
    })
    .await;
}

/// Forwards one direction of a link. It records and parses the bytes as they are read, and
/// observes their messages both before and after they are written.
async fn forward_lane(
    timeline: &LiveTimelineExecutor,
    link: &ProxiedHandshakeState,
    proxy_name: &str,
    lane: EmulatedPathDirection<'_>,
    from: (Vec<u8>, &TcpStream),
    to: &TcpStream,
) {
    let context = &timeline.context;
    let (dir, source, target) = match lane.way {
        Direction::Forward => (ProxyDirection::C2s, link.from, link.to),
        Direction::Backward => (ProxyDirection::S2c, link.to, link.from),
    };

    let (sender, receiver) = mpsc::unbounded_channel();
    let reading = collect(lane, from, sender, async |bytes| {
        let event = RecordedEvent::Px {
            link: link.number,
            dir,
            n: bytes.len() as u64,
            data: recorded_prefix(bytes),
        };
        context.record_line(proxy_name, event);
        let items = match lane.way {
            Direction::Forward => parse_requests(link, bytes),
            Direction::Backward => parse_replies(link, bytes),
        };
        if items.contains(&ReplicationHandshakeMessage::Request("REPLCONF capa")) {
            // Nagle's algorithm would hold this until the far end acknowledges the previous write.
            // The proxy's kernel acknowledged it at once, so emulate the round trip.
            lane.route.round_trip().await;
        }

        let was_running = context.is_running(source);
        // Hold the message, so that the operator commands that it triggers take effect first.
        await_replies(observe_before_forwarding(timeline, link, &items)).await;
        if was_running && !context.is_running(source) {
            // A step that this message triggered has killed its sender, so it is never sent.
            link.sender_killed.notify_one();
            std::future::pending::<()>().await;
        }
        items
    });

    let writing = deliver(lane, receiver, async |chunk, late| {
        write_all(to, &chunk.bytes).await?;
        if late {
            let event = RecordedEvent::PxFwd {
                link: link.number,
                dir,
                n: chunk.bytes.len() as u64,
                data: recorded_prefix(&chunk.bytes),
            };
            context.record_line(proxy_name, event);
        }
        // A dead process's socket still accepts data for a moment.
        if context.is_running(target) {
            observe_forwarded(timeline, link, chunk.annotation);
        }
        Ok(())
    });

    tokio::join!(reading, writing);
}

/// Parses the handshake requests in `bytes`.
fn parse_requests(link: &ProxiedHandshakeState, bytes: &[u8]) -> Vec<ReplicationHandshakeMessage> {
    let mut decoder = link.requests.borrow_mut();
    decoder.push(bytes);
    let mut items = Vec::new();
    while let Ok(Some(request)) = decoder.next_frame() {
        let Resp::Array(words) = request else {
            continue;
        };
        let word = |index: usize| {
            words
                .get(index)
                .and_then(Resp::text)
                .unwrap_or_default()
                .to_ascii_lowercase()
        };
        let what = match (word(0).as_str(), word(1).as_str()) {
            ("ping", _) => "PING",
            ("replconf", "listening-port" | "ip-address") => "REPLCONF address",
            ("replconf", "capa") => "REPLCONF capa",
            ("replconf", "version") => "REPLCONF version",
            ("psync", _) if word(3) == "failover" => "PSYNC FAILOVER",
            ("psync", _) => "PSYNC",
            _ => continue,
        };
        items.push(ReplicationHandshakeMessage::Request(what));
    }
    items
}

/// Parses the handshake replies in `bytes`.
fn parse_replies(link: &ProxiedHandshakeState, bytes: &[u8]) -> Vec<ReplicationHandshakeMessage> {
    let mut items = Vec::new();
    if link.streams.get() {
        return items;
    }
    let mut decoder = link.answers.borrow_mut();
    decoder.push(bytes);
    while let Ok(Some(reply)) = decoder.next_frame() {
        let text = match &reply {
            Resp::Simple(text) => format!("+{}", text.split(' ').next().unwrap_or(text)),
            Resp::Error(text) => format!("-{text}"),
            Resp::Int(_) | Resp::Bulk(_) | Resp::Nil | Resp::Array(_) => continue,
        };
        let ends = text == "+CONTINUE" || text == "+FULLRESYNC";
        items.push(ReplicationHandshakeMessage::Reply(text));
        if ends {
            link.streams.set(true);
            break;
        }
    }
    items
}

/// Fires the triggers that wait for a node to send these items, before they are forwarded.
fn observe_before_forwarding(
    timeline: &LiveTimelineExecutor,
    link: &ProxiedHandshakeState,
    items: &[ReplicationHandshakeMessage],
) -> Vec<ReplySignal> {
    let mut due = Vec::new();
    let sends = |node, message| timeline.trigger(Trigger::Sends(node, message));
    for item in items {
        match item {
            ReplicationHandshakeMessage::Request("PSYNC FAILOVER") => {
                due.extend(sends(link.from, TriggerMessage::PsyncFailover));
            }
            ReplicationHandshakeMessage::Request("PING") if link.hands_over => {
                due.extend(sends(link.from, TriggerMessage::HandshakePing));
            }
            ReplicationHandshakeMessage::Request(_) => {}
            ReplicationHandshakeMessage::Reply(text) if link.asked_failover.get() => {
                // The target has certainly received the request, and its reply is not delivered
                // yet.
                let received = Trigger::Receives(link.to, TriggerMessage::PsyncFailover);
                due.extend(timeline.trigger(received));
                due.extend(sends(link.to, TriggerMessage::PsyncFailoverReply));
                if text == "+CONTINUE" || text == "+FULLRESYNC" {
                    due.extend(timeline.role(link.to, Role::Primary, timeline.context.now()));
                }
            }
            ReplicationHandshakeMessage::Reply(_) => {}
        }
    }
    due
}

/// Observes forwarded items, and fires the triggers that wait for a node to receive them.
fn observe_forwarded(
    timeline: &LiveTimelineExecutor,
    link: &ProxiedHandshakeState,
    items: Vec<ReplicationHandshakeMessage>,
) {
    let context = &timeline.context;
    let at = context.scenario_time();
    let ends = (link.from, link.to);
    let number = u64::from(link.number);
    let observed = || context.observed.borrow_mut();

    for item in items {
        match item {
            ReplicationHandshakeMessage::Request(what) => {
                if what == "PSYNC FAILOVER" {
                    link.asked_failover.set(true);
                }
                if let Some(at) = at {
                    observed().record_request(at, ends, number, what);
                }
            }
            ReplicationHandshakeMessage::Reply(text) => {
                if let Some(at) = at {
                    observed().record_reply(at, ends, number, text);
                }
                if link.asked_failover.get() {
                    let reply = TriggerMessage::PsyncFailoverReply;
                    timeline.trigger(Trigger::Receives(link.from, reply));
                }
            }
        }
    }
}
