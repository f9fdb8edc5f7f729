//! The replication proxy in front of a server. It forwards other servers' connections and parses
//! their handshakes, to observe them and to fire triggers.

use std::cell::{Cell, RefCell};
use std::net::Ipv4Addr;
use std::rc::Rc;
use std::time::Duration;

use rebound_host::resp::Decoder;
use rebound_net::Direction;
use rebound_sim::scenario::{Trigger, TriggerMessage};
use rebound_sim::valkey::{FailoverState, NodeId, Role};
use tokio::net::TcpStream;
use tokio::sync::{Notify, mpsc};

use super::tcp::{self, opened, sever};
use crate::answer::Resp;
use crate::live::context::letter;
use crate::live::net::listener::Door;
use crate::live::net::relay::{Lane, collect, hand_over, write_all};
use crate::live::timeline::{Answered, Script};
use crate::recording::{Event as LineEvent, Way};

/// A request or a reply in a replication handshake.
#[derive(Clone, Debug, PartialEq, Eq)]
enum Said {
    Asked(&'static str),
    Answered(String),
}

/// The handshake state of a proxied replication connection.
struct Link {
    number: u32,
    from: NodeId,
    to: NodeId,
    /// True if the connecting node is executing `FAILOVER`.
    hands_over: bool,
    asks: RefCell<Decoder>,
    answers: RefCell<Decoder>,
    /// True once `PSYNC … FAILOVER` has been forwarded.
    asked_failover: Cell<bool>,
    /// True once the handshake is over and the replication stream flows.
    streams: Cell<bool>,
    /// The operator commands that the connection attempt itself has triggered.
    dialled: RefCell<Vec<Answered>>,
    /// Notified if a triggered step kills the sender of the data that the proxy is holding.
    unsaid: Notify,
}

/// Longest time that data is held for triggered operator commands. It is limited because some
/// commands block.
const OPERATOR: Duration = Duration::from_millis(100);

/// The number of bytes of each chunk that are recorded.
const SHOWN: usize = 200;

fn shown(bytes: &[u8]) -> String {
    // Recordings store each byte as one character.
    bytes
        .iter()
        .take(SHOWN)
        .map(|byte| char::from(*byte))
        .collect()
}

/// Accepts connections from other servers and Sentinels until the run ends.
pub async fn serve(script: Rc<Script>, node: NodeId, mut door: Door) {
    let mut links = 0;
    let who = format!("P{}", letter(node));
    let stage = script.stage.clone();
    loop {
        let open = !stage.paths.refuses(stage.host(node));
        match door.set(open) {
            Ok(true) if open => stage.line(&who, LineEvent::PxListen),
            Ok(true) => stage.line(&who, LineEvent::PxRefuse),
            Ok(false) => {}
            Err(error) => {
                stage.fail(format!(
                    "the proxy's port {} was taken: {error}",
                    door.port()
                ));
                return;
            }
        }
        let Some((stream, peer)) = door.guest(&stage.paths).await else {
            continue;
        };
        if let Some(sentinel) = stage.connecting_sentinel(peer.ip()) {
            let link = tcp::Link {
                number: 0,
                ends: (stage.plan.sentinel_host(sentinel), stage.host(node)),
                who: None,
                port: stage.node(node).ports.own,
            };
            tokio::task::spawn_local(tcp::carry(stage.clone(), link, stream));
            continue;
        }
        links += 1;
        let from = stage.connecting_node(node, peer.ip());
        let link = begin(&script, links, from, node);
        if stage.paths.refuses(stage.host(node)) {
            // This connection has triggered a step that refuses connections.
            let _ = stream.set_zero_linger();
            continue;
        }
        tokio::task::spawn_local(carry(script.clone(), link, stream));
    }
}

/// Records a new connection. If it comes from a primary that was sent `FAILOVER`, that primary has
/// just become a replica.
fn begin(script: &Script, number: u32, from: NodeId, to: NodeId) -> Link {
    let stage = &script.stage;
    let told_apart = stage.node(from).ports.from.is_some();
    stage.line(
        format!("P{}", letter(to)),
        LineEvent::PxAccept {
            link: number,
            from: told_apart.then(|| letter(from)),
        },
    );
    let own = stage.node(from);
    let known = own.known.get();
    let hands_over = own.ordered.get() && known.role == Some(Role::Primary)
        || known.failover == FailoverState::InProgress;
    let mut dialled = Vec::new();
    if hands_over {
        // The reply to `FAILOVER` may not have been read yet.
        let passed = [FailoverState::WaitForSync, FailoverState::InProgress];
        let first = usize::from(known.failover != FailoverState::NoFailover);
        for state in &passed[first..] {
            dialled.extend(script.failover(from, *state, stage.now()));
        }
        dialled.extend(script.role(from, Role::Replica, stage.now()));
    }
    Link {
        number,
        from,
        to,
        hands_over,
        asks: RefCell::default(),
        answers: RefCell::default(),
        asked_failover: Cell::new(false),
        streams: Cell::new(false),
        dialled: RefCell::new(dialled),
        unsaid: Notify::new(),
    }
}

/// Waits for the replies to triggered operator commands, up to [`OPERATOR`].
async fn heed(answers: Vec<Answered>) {
    let all = async {
        for answered in answers {
            // The sender is dropped when the reply arrives or can no longer arrive.
            let _ = answered.await;
        }
    };
    let _ = tokio::time::timeout(OPERATOR, all).await;
}

async fn carry(script: Rc<Script>, link: Link, near: TcpStream) {
    let stage = script.stage.clone();
    let who = format!("P{}", letter(link.to));
    let ends = (stage.host(link.from), stage.host(link.to));
    let held = stage.paths.open(ends.0, ends.1);
    heed(link.dialled.take()).await;
    let Some(first) = opened(stage.road(ends), &near).await else {
        let dir = Way::C2s;
        stage.line(
            &who,
            LineEvent::PxClose {
                link: link.number,
                dir,
            },
        );
        return;
    };
    let to = (Ipv4Addr::LOCALHOST, stage.node(link.to).ports.own);
    let far = match TcpStream::connect(to).await {
        Ok(far) => far,
        Err(error) => {
            let err = error.to_string();
            stage.line(
                &who,
                LineEvent::PxTargetError {
                    link: link.number,
                    err,
                },
            );
            // A reset is the closest that a proxy can come to refusing the connection.
            let _ = near.set_zero_linger();
            return;
        }
    };
    // Disable Nagle's algorithm, so that each write is sent at once.
    let _ = (near.set_nodelay(true), far.set_nodelay(true));
    let done = both_ways(&script, &link, &who, (first, &near), &far);
    let reset = async {
        tokio::select! {
            () = held.reset.notified() => {}
            () = link.unsaid.notified() => {}
        }
    };
    tokio::select! {
        biased;
        () = reset => {
            let why = "cut".to_owned();
            stage.line(&who, LineEvent::PxCut { link: link.number, why });
            sever(stage.road(ends), near, far).await;
        }
        dir = done => {
            stage.line(&who, LineEvent::PxClose { link: link.number, dir });
        }
    }
}

/// Forwards both directions until one end closes, and returns the direction of the close.
async fn both_ways(
    script: &Script,
    link: &Link,
    who: &str,
    near: (Vec<u8>, &TcpStream),
    far: &TcpStream,
) -> Way {
    let back = near.1;
    let ends = (script.stage.host(link.from), script.stage.host(link.to));
    let [there, here] = script.stage.road(ends).lanes();
    let forward = one_way(script, link, who, there, near, far);
    let far = (Vec::new(), far);
    let backward = one_way(script, link, who, here, far, back);
    tokio::select! {
        biased;
        () = forward => Way::C2s,
        () = backward => Way::S2c,
    }
}

async fn one_way(
    script: &Script,
    link: &Link,
    who: &str,
    lane: Lane<'_>,
    from: (Vec<u8>, &TcpStream),
    to: &TcpStream,
) {
    let stage = &script.stage;
    let dir = match lane.way {
        Direction::Forward => Way::C2s,
        Direction::Backward => Way::S2c,
    };
    let (speaker, hearer) = match lane.way {
        Direction::Forward => (stage.node(link.from), stage.node(link.to)),
        Direction::Backward => (stage.node(link.to), stage.node(link.from)),
    };
    let (sender, receiver) = mpsc::unbounded_channel();
    let collected = collect(lane, from, sender, async |bytes| {
        stage.line(
            who,
            LineEvent::Px {
                link: link.number,
                dir,
                n: bytes.len() as u64,
                data: shown(bytes),
            },
        );
        let said = match lane.way {
            Direction::Forward => asked(link, bytes),
            Direction::Backward => answered(link, bytes),
        };
        if said.contains(&Said::Asked("REPLCONF capa")) {
            // Nagle's algorithm would hold this until the far end acknowledges the previous write.
            // The proxy's kernel acknowledged it at once, so emulate the round trip.
            lane.road.round_trip().await;
        }
        let spoke = speaker.server.borrow_mut().runs();
        heed(before(script, link, &said)).await;
        if spoke && !speaker.server.borrow_mut().runs() {
            // A step that this message triggered has killed its sender, so it is never sent.
            link.unsaid.notify_one();
            std::future::pending::<()>().await;
        }
        said
    });
    let handed = hand_over(lane, receiver, async |parcel, late| {
        write_all(to, &parcel.bytes).await?;
        if late {
            stage.line(
                who,
                LineEvent::PxFwd {
                    link: link.number,
                    dir,
                    n: parcel.bytes.len() as u64,
                    data: shown(&parcel.bytes),
                },
            );
        }
        // A dead process's socket still accepts data for a moment.
        if hearer.server.borrow_mut().runs() {
            after(script, link, parcel.note);
        }
        Ok(())
    });
    tokio::join!(collected, handed);
}

/// Parses the handshake requests in `bytes`.
fn asked(link: &Link, bytes: &[u8]) -> Vec<Said> {
    let mut decoder = link.asks.borrow_mut();
    decoder.push(bytes);
    let mut said = Vec::new();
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
        said.push(Said::Asked(what));
    }
    said
}

/// Parses the handshake replies in `bytes`.
fn answered(link: &Link, bytes: &[u8]) -> Vec<Said> {
    let mut said = Vec::new();
    if link.streams.get() {
        return said;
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
        said.push(Said::Answered(text));
        if ends {
            link.streams.set(true);
            break;
        }
    }
    said
}

/// Fires the triggers that wait for a node to send these items, before they are forwarded.
fn before(script: &Script, link: &Link, said: &[Said]) -> Vec<Answered> {
    let mut due = Vec::new();
    for each in said {
        match each {
            Said::Asked("PSYNC FAILOVER") => {
                due.extend(
                    script.trigger(Trigger::Sends(link.from, TriggerMessage::PsyncFailover)),
                );
            }
            Said::Asked("PING") if link.hands_over => {
                due.extend(
                    script.trigger(Trigger::Sends(link.from, TriggerMessage::HandshakePing)),
                );
            }
            Said::Asked(_) => {}
            Said::Answered(text) if link.asked_failover.get() => {
                // The target has certainly received the request, and its reply is not delivered
                // yet.
                let (taken, sent) = (
                    TriggerMessage::PsyncFailover,
                    TriggerMessage::PsyncFailoverReply,
                );
                due.extend(script.trigger(Trigger::Receives(link.to, taken)));
                due.extend(script.trigger(Trigger::Sends(link.to, sent)));
                if text == "+CONTINUE" || text == "+FULLRESYNC" {
                    due.extend(script.role(link.to, Role::Primary, script.stage.now()));
                }
            }
            Said::Answered(_) => {}
        }
    }
    due
}

/// Observes forwarded items, and fires the triggers that wait for a node to receive them.
fn after(script: &Script, link: &Link, said: Vec<Said>) {
    let stage = &script.stage;
    let at = stage.script_time();
    let ends = (link.from, link.to);
    let number = u64::from(link.number);
    for each in said {
        match each {
            Said::Asked(what) => {
                if what == "PSYNC FAILOVER" {
                    link.asked_failover.set(true);
                }
                if let Some(at) = at {
                    stage.seen.borrow_mut().asked(at, ends, number, what);
                }
            }
            Said::Answered(text) => {
                if let Some(at) = at {
                    stage.seen.borrow_mut().answered(at, ends, number, text);
                }
                if link.asked_failover.get() {
                    script.trigger(Trigger::Receives(
                        link.from,
                        TriggerMessage::PsyncFailoverReply,
                    ));
                }
            }
        }
    }
}
