//! Comparison of replication handshakes, connection by connection, and of the number of connection
//! attempts.
//!
//! The model sends `REPLCONF listening-port` and `REPLCONF ip-address` as one command, so the
//! recorded `ip-address` and its reply are skipped. The argument of `REPLCONF version` is ignored.

use std::collections::BTreeMap;

use rebound_engine::Time;
use rebound_sim::valkey::{Command, Message, NodeId, Request};

use super::{Run, Sides, Tally};
use crate::agreement::{Observation, not_compared};
use crate::harness::WireEvent;
use crate::recording::traffic::{self, Talk, first_word, openers};
use crate::recording::{Event, Line};
use crate::replay::replies;

pub(super) fn observe(sides: &Sides<'_>, run: &Run) -> Vec<Observation> {
    let proxied = |line: &Line| sides.plan.members.behind(&line.who).is_some();
    if !sides.recording.iter().any(proxied) {
        let why = "the recording has no lines of a proxy between servers";
        return vec![not_compared("servers: handshakes", why)];
    }
    let mut observations = Vec::new();
    for (to, member) in sides.plan.members.nodes() {
        for (from, other) in sides.plan.members.nodes().filter(|(from, _)| *from != to) {
            let (name, opener) = (&member.name, &other.name);
            let recorded = recorded(sides, from, to);
            let (model, dials) = modelled(sides, run, from, to);
            if recorded.is_empty() && model.is_empty() {
                continue;
            }
            let mut tally = Tally::of(format!("{opener} to {name}: handshakes"));
            talks(&recorded, &model, &mut tally);
            let tries = recorded.len() + refusals(sides, from, to) + rejected(sides, from, to);
            tally.compared += 1;
            if tries.abs_diff(dials) > (tries / 10).max(1) {
                let at = recorded.first().map_or(Time::ZERO, |(at, _)| *at);
                tally.differ(at, format!("{tries} tries"), format!("{dials} tries"));
            }
            observations.push(tally.observation());
        }
    }
    observations
}

/// Compares handshakes in order. Consecutive equal ones count once, because their number depends on
/// timing.
fn talks(recorded: &[(Time, Talk)], model: &[(Time, Talk)], tally: &mut Tally) {
    let distinct = |talks: &[(Time, Talk)]| {
        let mut talks: Vec<(Time, Talk)> = talks.to_vec();
        talks.dedup_by(|a, b| a.1 == b.1);
        // A connection without a command carries no information.
        talks.retain(|(_, talk)| !talk.said.is_empty());
        talks
    };
    let (recorded, model) = (distinct(recorded), distinct(model));
    for place in 0..recorded.len().max(model.len()) {
        let at = recorded.get(place).or(recorded.last());
        let nothing = Talk::default();
        let talk = |talks: &[(Time, Talk)]| {
            let talk = talks.get(place).map_or(&nothing, |(_, talk)| talk);
            talk.clone()
        };
        let (one, other) = (talk(&recorded), talk(&model));
        tally.compared += (one.said.len() + one.answered.len()) as u32;
        if one != other {
            let at = at.map_or(Time::ZERO, |(at, _)| *at);
            tally.differ(at, one.to_string(), other.to_string());
        }
    }
}

/// Counts refused connection attempts in the log of `from`. A proxy that is not listening cannot
/// record them.
fn refusals(sides: &Sides<'_>, from: NodeId, to: NodeId) -> usize {
    let name = sides.plan.members.name(from);
    let port = sides.plan.members.nodes().find(|(id, _)| *id == to);
    let port = format!(":{}", port.map_or(0, |(_, member)| member.announced));
    let mut towards = false;
    let mut count = 0;
    for line in sides.recording.iter().filter(|line| line.who == name) {
        if let Event::Log { line } = &line.event {
            let dials = line.starts_with("Connecting to") || line.starts_with("Reconnecting to");
            if dials {
                towards = line.ends_with(&port);
            } else if line.ends_with("Connection refused") && towards {
                count += 1;
            }
        }
    }
    count
}

/// Counts the connections that a proxy reset as soon as it had accepted them.
fn rejected(sides: &Sides<'_>, from: NodeId, to: NodeId) -> usize {
    let members = &sides.plan.members;
    let rejected = sides.recording.iter().filter(|line| {
        let Event::PxReject { from: named } = &line.event else {
            return false;
        };
        members.behind(&line.who) == Some(to) && members.dialler(named.as_deref(), to) == Some(from)
    });
    rejected.count()
}

fn recorded(sides: &Sides<'_>, from: NodeId, to: NodeId) -> Vec<(Time, Talk)> {
    let openers = openers(sides.recording, &sides.plan.members, to);
    let talks = traffic::talks(sides.recording, &sides.plan.members, to).into_iter();
    let mine = talks.filter(|(link, _)| openers.get(link) == Some(&from));
    mine.map(|(_, talk)| talk).collect()
}

fn modelled(sides: &Sides<'_>, run: &Run, from: NodeId, to: NodeId) -> (Vec<(Time, Talk)>, usize) {
    let mut links: BTreeMap<u32, (Time, Talk)> = BTreeMap::new();
    let mut dials = 0;
    for passed in &run.played.wire {
        if (passed.from, passed.to) != (from, to) {
            continue;
        }
        let link = links.entry(passed.link.0);
        match passed.what {
            WireEvent::Refused => dials += 1,
            WireEvent::Made => {
                dials += 1;
                link.or_insert((passed.at, Talk::default()));
            }
            WireEvent::Sent(Message::Request(Request { command, .. })) => {
                let (_, talk) = link.or_default();
                if let Some(text) = request(command, sides) {
                    talk.said.push(text);
                }
            }
            WireEvent::Answered(Message::Reply { reply, .. }) => {
                let (_, talk) = link.or_default();
                if talk.answered.len() < talk.said.len() {
                    let text = replies::modelled(&reply, &sides.plan.words, &sides.plan.members);
                    talk.answered.push(first_word(&text));
                }
            }
            WireEvent::Sent(_) | WireEvent::Answered(_) => {}
        }
    }
    (links.into_values().collect(), dials)
}

/// Formats a handshake command as a recorded one is formatted. Returns `None` for `REPLCONF ACK`.
fn request(command: Command, sides: &Sides<'_>) -> Option<String> {
    let name = |addr| {
        let node = sides.plan.words.addresses.node(addr);
        node.map_or("somebody else", |node| sides.plan.members.name(node))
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
    if let Command::ReplConfAck(_) = command {
        return None;
    }
    let text = if command == Command::ReplConfCapa {
        "REPLCONF capa eof capa psync2"
    } else if command == Command::ReplConfVersion {
        "REPLCONF version"
    } else {
        command.kind().name()
    };
    Some(text.to_owned())
}
