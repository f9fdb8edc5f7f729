//! Comparison of replication handshakes, connection by connection, and of the number of connection
//! attempts.
//!
//! The model sends `REPLCONF listening-port` and `REPLCONF ip-address` as one command, so the
//! recorded `ip-address` and its reply are skipped. The argument of `REPLCONF version` is ignored.

use std::collections::BTreeMap;

use rebound_conform::agreement::ComparedAspect;
use rebound_engine::Time;
use rebound_harness::WireEvent;
use rebound_host::server_log::ReplicationLogEvent;
use rebound_sim::valkey::{Command, Message, NodeId, Request};

use super::{CompareContext, ConformanceCheckBuilder, TimeAlignedReplay};
use crate::agreement::not_compared_reason;
use crate::recording::traffic::{self, HandshakeLog, connection_openers, first_word};
use crate::recording::{RecordedEvent, RecordingFileLine};
use crate::replay::replies;

/// Returns one aspect for each pair of servers in which one connected to the other.
pub(super) fn compare_run(cx: &CompareContext<'_>, run: &TimeAlignedReplay) -> Vec<ComparedAspect> {
    let proxied = |line: &RecordingFileLine| cx.plan.servers.behind_proxy(&line.who).is_some();
    if !cx.recording.iter().any(proxied) {
        let why = "the recording has no proxy between the servers";
        return vec![not_compared_reason("servers: handshakes", why)];
    }

    let mut observations = Vec::new();
    for (to, member) in cx.plan.servers.nodes() {
        for (from, other) in cx.plan.servers.nodes().filter(|(from, _)| *from != to) {
            let name = &member.name;
            let opener = &other.name;
            let recorded = recorded_handshakes(cx, from, to);
            let (model, dials) = modelled_handshakes(cx, run, from, to);
            if recorded.is_empty() && model.is_empty() {
                continue;
            }

            let mut builder =
                ConformanceCheckBuilder::new(format!("{opener} to {name}: handshakes"));
            compare_handshakes(&recorded, &model, &mut builder);

            // The numbers of attempts may differ by a tenth or by one, whichever is more.
            let tries = recorded.len() + count_refused(cx, from, to) + count_rejected(cx, from, to);
            builder.compared += 1;
            if tries.abs_diff(dials) > (tries / 10).max(1) {
                let at = recorded.first().map_or(Time::ZERO, |(at, _)| *at);
                builder.add_mismatch(at, format!("{tries} tries"), format!("{dials} tries"));
            }
            observations.push(builder.finish());
        }
    }
    observations
}

/// Compares handshakes in order. Consecutive equal ones count once, because their number depends on
/// timing.
fn compare_handshakes(
    recorded: &[(Time, HandshakeLog)],
    model: &[(Time, HandshakeLog)],
    builder: &mut ConformanceCheckBuilder,
) {
    let distinct = |handshakes: &[(Time, HandshakeLog)]| {
        let mut handshakes: Vec<(Time, HandshakeLog)> = handshakes.to_vec();
        handshakes.dedup_by(|a, b| a.1 == b.1);
        // A connection without a command carries no information.
        handshakes.retain(|(_, handshake)| !handshake.requests.is_empty());
        handshakes
    };
    let recorded = distinct(recorded);
    let model = distinct(model);

    for index in 0..recorded.len().max(model.len()) {
        let at = recorded.get(index).or(recorded.last());
        let [real, modelled] = [&recorded, &model]
            .map(|handshakes| handshakes.get(index).cloned().unwrap_or_default().1);
        builder.compared += (real.requests.len() + real.replies.len()) as u32;
        if real != modelled {
            let at = at.map_or(Time::ZERO, |(at, _)| *at);
            builder.add_mismatch(at, real.to_string(), modelled.to_string());
        }
    }
}

/// Counts refused connection attempts in the log of `from`. A proxy that is not listening cannot
/// record them.
fn count_refused(cx: &CompareContext<'_>, from: NodeId, to: NodeId) -> usize {
    let name = cx.plan.servers.name(from);
    let port = cx.plan.servers.nodes().find(|(id, _)| *id == to);
    let port = format!(":{}", port.map_or(0, |(_, member)| member.announced));
    let mut towards = false;
    let mut count = 0;
    for line in cx.recording.iter().filter(|line| line.who == name) {
        if let RecordedEvent::Log { line } = &line.event {
            if let Some(ReplicationLogEvent::Connecting { to, .. }) =
                ReplicationLogEvent::parse(line)
            {
                towards = to.ends_with(&port);
            } else if line.ends_with("Connection refused") && towards {
                count += 1;
            }
        }
    }
    count
}

/// Counts the connections that a proxy reset as soon as it had accepted them.
fn count_rejected(cx: &CompareContext<'_>, from: NodeId, to: NodeId) -> usize {
    let servers = &cx.plan.servers;
    let rejected = servers.proxy_lines(cx.recording, to).filter(|line| {
        let RecordedEvent::PxReject { from: named } = &line.event else {
            return false;
        };
        servers.connecting_node(named.as_deref(), to) == Some(from)
    });
    rejected.count()
}

fn recorded_handshakes(
    cx: &CompareContext<'_>,
    from: NodeId,
    to: NodeId,
) -> Vec<(Time, HandshakeLog)> {
    let openers = connection_openers(cx.recording, &cx.plan.servers, to);
    let handshakes = traffic::recorded_handshakes(cx.recording, &cx.plan.servers, to).into_iter();
    let mine = handshakes.filter(|(link, _)| openers.get(link) == Some(&from));
    mine.map(|(_, handshake)| handshake).collect()
}

/// Returns the model's handshakes from one node to another, and its number of connection attempts.
fn modelled_handshakes(
    cx: &CompareContext<'_>,
    run: &TimeAlignedReplay,
    from: NodeId,
    to: NodeId,
) -> (Vec<(Time, HandshakeLog)>, usize) {
    let mut links: BTreeMap<u32, (Time, HandshakeLog)> = BTreeMap::new();
    let mut dials = 0;
    for event in &run.playback.wire {
        if event.from != from || event.to != to {
            continue;
        }

        let link = links.entry(event.link.0);
        match event.what {
            WireEvent::Refused => dials += 1,
            WireEvent::Made => {
                dials += 1;
                link.or_insert((event.at, HandshakeLog::default()));
            }
            WireEvent::Sent(Message::Request(Request { command, .. })) => {
                let (_, handshake) = link.or_default();
                if let Some(text) = describe_request(command, cx) {
                    handshake.requests.push(text);
                }
            }
            WireEvent::Answered(Message::Reply { reply, .. }) => {
                let (_, handshake) = link.or_default();
                if handshake.replies.len() < handshake.requests.len() {
                    let text =
                        replies::format_model_reply(&reply, &cx.plan.reader, &cx.plan.servers);
                    handshake.replies.push(first_word(&text));
                }
            }
            WireEvent::Sent(_) | WireEvent::Answered(_) => {}
        }
    }
    (links.into_values().collect(), dials)
}

/// Formats a handshake command as a recorded one is formatted. Returns `None` for `REPLCONF ACK`.
fn describe_request(command: Command, cx: &CompareContext<'_>) -> Option<String> {
    let name = |addr| {
        let node = cx.plan.reader.addresses.node(addr);
        node.map_or("somebody else", |node| cx.plan.servers.name(node))
    };

    if let Command::ReplConfAddress(addr) = command {
        return Some(format!("REPLCONF listening-port of {}", name(addr)));
    }

    if let Command::Psync {
        replid, failover, ..
    } = command
    {
        let id = if replid.is_some() {
            "with an id"
        } else {
            "without an id"
        };
        let failover = if failover { " FAILOVER" } else { "" };
        return Some(format!("PSYNC {id}{failover}"));
    }

    if let Command::ReplConfAck(_) | Command::ReplNewline = command {
        return None;
    }

    let text = if command == Command::ReplConfCapa {
        "REPLCONF capa eof capa psync2"
    } else if let Command::ReplConfVersion | Command::ReplConfRdbVersion(_) = command {
        "REPLCONF version"
    } else {
        command.kind().name()
    };
    Some(text.to_owned())
}
