//! Calibration of the model to the machine that made a recording: link latencies, cron phases and
//! snapshot load times.

mod clocks;

use std::collections::BTreeMap;

use rebound_engine::{Duration, Time};
use rebound_host::server_log::ReplicationLogEvent;
use rebound_sim::valkey::NodeId;

use super::script::{ScriptAction, SigstopInterval};
use crate::recording::node_table::NodeTable;
use crate::recording::traffic::{ProxyChunk, proxy_chunks};
use crate::recording::{ProxyDirection, RecordedEvent, RecordingFileLine, time_from_millis};
use clocks::{cron_timing, getack_times};

pub(super) use clocks::{InferredServerTiming, cron_second};

/// The measured properties of the proxy in front of a server.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ProxyTiming {
    /// One-way latency without any delay from the script.
    pub latency: Duration,
    /// True if the handshake's writes after `PING` arrived together, so that none waited for the
    /// TCP ACK of the first.
    pub early: bool,
}

/// The properties of the recording machine that a replay reproduces.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RecordingCalibration {
    /// Indexed by node.
    pub clocks: Vec<InferredServerTiming>,
    /// Indexed by the node behind the proxy.
    pub paths: Vec<ProxyTiming>,
    /// The actions of proxies that the recording only implies: delays that no `px_delay` line
    /// states, and the starts and ends of the periods in which they reset connections.
    pub proxy_actions: Vec<(Time, ScriptAction)>,
    /// Each `REPLCONF GETACK` that no recorded `WAIT` explains, with the primary that sent it.
    pub asked: Vec<(Time, NodeId)>,
    /// The periods in which servers loaded a snapshot, by their logs. With a small dataset, a
    /// loading server does nothing else.
    pub loading: Vec<(NodeId, Time, Time)>,
    /// `repl-diskless-sync-delay`. Zero if a full resync was seen to start at once.
    pub sync_delay: Duration,
}

const GETACK: &str = "GETACK";

impl RecordingCalibration {
    /// Calibrates from a recording whose first role change was requested at `role_change`.
    pub fn of(
        recording: &[RecordingFileLine],
        servers: &NodeTable,
        role_change: Time,
        stops: &[SigstopInterval],
    ) -> RecordingCalibration {
        let nodes = || servers.nodes().map(|(id, _)| id);
        let paths = nodes().map(|of| proxy_timing(recording, servers, of));
        let clocks = nodes().map(|of| cron_timing(recording, servers, of, role_change, stops));
        let asked = nodes().flat_map(|of| unexplained_getacks(recording, servers, of));

        let is_stated =
            |line: &RecordingFileLine| matches!(line.event, RecordedEvent::PxDelay { .. });
        let mut proxy_actions = Vec::new();
        if !recording.iter().any(is_stated) {
            proxy_actions.extend(nodes().flat_map(|of| infer_delays(recording, servers, of)));
        }
        proxy_actions.extend(nodes().flat_map(|of| infer_reset_periods(recording, servers, of)));

        RecordingCalibration {
            clocks: clocks.collect(),
            paths: paths.collect(),
            proxy_actions,
            asked: asked.collect(),
            loading: loading_periods(recording, servers),
            sync_delay: sync_delay(recording, servers),
        }
    }
}

fn proxy_timing(recording: &[RecordingFileLine], servers: &NodeTable, of: NodeId) -> ProxyTiming {
    let chunks: Vec<ProxyChunk<'_>> = proxy_chunks(recording, servers, of).collect();
    let latency = half_round_trip(&chunks).unwrap_or(Duration::micros(300));
    ProxyTiming {
        // An outlier comes from a busy machine and is not part of the script.
        latency: latency.clamp(Duration::micros(50), Duration::micros(1_500)),
        early: is_early(&chunks),
    }
}

/// Returns whether the rest of a handshake arrived before the reply to its first `REPLCONF`.
fn is_early(chunks: &[ProxyChunk<'_>]) -> bool {
    let Some(begin) = chunks
        .iter()
        .position(|s| s.data.contains("listening-port"))
    else {
        return false;
    };
    let link = chunks[begin].link;
    let mut mine = chunks[begin..]
        .iter()
        .filter(|s| s.incoming && s.link == link);
    let answered = |s: &&ProxyChunk<'_>| s.direction == ProxyDirection::S2c;
    let first = mine.find(|s| answered(s) || s.data.contains("ip-address"));
    first.is_some_and(|s| !answered(&s))
}

fn unexplained_getacks(
    recording: &[RecordingFileLine],
    servers: &NodeTable,
    of: NodeId,
) -> Vec<(Time, NodeId)> {
    let waits = recording.iter().filter(
        |line| matches!(&line.event, RecordedEvent::Tx { cmd, .. } if cmd.starts_with("WAIT")),
    );
    let waits = waits.map(|line| time_from_millis(line.t));
    let waits: Vec<Time> = waits.collect();
    let asked = getack_times(recording, servers, of).into_iter();
    let unexplained = asked.filter(|asked| {
        let near = |at: &Time| at <= asked && asked.since(*at) < Duration::millis(50);
        !waits.iter().any(near)
    });
    unexplained.map(|asked| (asked, of)).collect()
}

fn loading_periods(
    recording: &[RecordingFileLine],
    servers: &NodeTable,
) -> Vec<(NodeId, Time, Time)> {
    let mut periods = Vec::new();
    let mut since: BTreeMap<NodeId, Time> = BTreeMap::new();
    for line in recording {
        if let (Some(node), RecordedEvent::Log { line: text }) =
            (servers.node(&line.who), &line.event)
        {
            let event = ReplicationLogEvent::parse(text);
            // From 9.0 on, a thread downloads the snapshot while the server keeps serving.
            if let Some(
                ReplicationLogEvent::FullResyncBegins | ReplicationLogEvent::SnapshotDownloaded,
            ) = event
            {
                since.insert(node, time_from_millis(line.t));
            } else if event == Some(ReplicationLogEvent::FullResyncFinished)
                && let Some(from) = since.remove(&node)
            {
                // Log timestamps are rounded down.
                periods.push((node, from, time_from_millis(line.t) + Duration::millis(2)));
            }
        }
    }
    periods
}

/// Estimates a proxy's one-way latency as the mean of two turnarounds: from the first `PING` to its
/// `+PONG`, and from there to the next command.
fn half_round_trip(chunks: &[ProxyChunk<'_>]) -> Option<Duration> {
    let pong = chunks.iter().position(|s| s.data.starts_with("+PONG"))?;
    let link = chunks[pong].link;
    let mine = |s: &&ProxyChunk<'_>| s.link == link;
    let before = chunks[..pong].iter().rev().filter(mine);
    let ping = before
        .clone()
        .find(|s| s.direction == ProxyDirection::C2s)?;
    let to_server = chunks[pong].at.since(ping.at);
    let mut after = chunks[pong + 1..].iter().filter(mine);
    let next = after.find(|s| s.direction == ProxyDirection::C2s && s.incoming)?;
    let went_on = chunks[pong..].iter().filter(mine);
    let went_on = went_on.filter(|s| s.direction == ProxyDirection::S2c && s.at <= next.at);
    let from = went_on.map(|s| s.at).max()?;
    Some(Duration((to_server.0 + next.at.since(from).0) / 2))
}

/// Returns the periods in which a proxy held data.
fn proxy_hold_periods(
    recording: &[RecordingFileLine],
    servers: &NodeTable,
    of: NodeId,
) -> Vec<(Time, Time)> {
    let mut holds = Vec::new();
    let mut since = None;
    for line in servers.proxy_lines(recording, of) {
        match (&line.event, since) {
            (RecordedEvent::PxHold { .. }, None) => since = Some(time_from_millis(line.t)),
            (RecordedEvent::PxRelease { .. }, Some(from)) => {
                holds.push((from, time_from_millis(line.t)));
                since = None;
            }
            _ => {}
        }
    }
    holds.extend(since.map(|from| (from, Time::NEVER)));
    holds
}

/// Infers a proxy's delays from the bytes that it forwarded late outside of holds. The delay is
/// taken to be their median, and to change halfway between a late chunk and a prompt one.
fn infer_delays(
    recording: &[RecordingFileLine],
    servers: &NodeTable,
    of: NodeId,
) -> Vec<(Time, ScriptAction)> {
    let chunks: Vec<ProxyChunk<'_>> = proxy_chunks(recording, servers, of).collect();
    let holds = proxy_hold_periods(recording, servers, of);
    let mut delays = Vec::new();
    for way in [ProxyDirection::C2s, ProxyDirection::S2c] {
        let gaps = forward_gaps(&chunks, way, &holds);
        let mut late: Vec<Duration> = gaps.iter().filter_map(|(_, gap)| *gap).collect();
        late.sort_unstable();
        let Some(usual) = late.get(late.len() / 2).copied() else {
            continue;
        };

        let mut previous_delay = Duration::ZERO;
        let mut previous_arrival = None;
        for (arrival, gap) in gaps {
            let delay = if gap.is_some() { usual } else { Duration::ZERO };
            if delay != previous_delay {
                let at = previous_arrival.map_or(Time::ZERO, |previous: Time| {
                    previous + Duration(arrival.since(previous).0 / 2)
                });
                delays.push((at, ScriptAction::Delay(of, way, delay)));
            }
            previous_delay = delay;
            previous_arrival = Some(arrival);
        }
    }
    delays
}

/// Infers the periods in which a proxy reset connections. Each boundary lies halfway between a
/// connection that it reset and one that it accepted.
fn infer_reset_periods(
    recording: &[RecordingFileLine],
    servers: &NodeTable,
    of: NodeId,
) -> Vec<(Time, ScriptAction)> {
    let mut rejections = Vec::new();
    let mut was_rejecting = false;
    let mut last = Time::ZERO;
    for line in servers.proxy_lines(recording, of) {
        let rejects = matches!(line.event, RecordedEvent::PxReject { .. });
        let accepts = matches!(
            line.event,
            RecordedEvent::PxAccept { .. } | RecordedEvent::PxListen
        );
        if !rejects && !accepts {
            continue;
        }

        let at = time_from_millis(line.t);
        if rejects != was_rejecting {
            let halfway = last + Duration(at.since(last).0 / 2);
            rejections.push((halfway, ScriptAction::Reject(of, rejects)));
        }
        was_rejecting = rejects;
        last = at;
    }
    rejections
}

/// Returns each chunk's arrival time, and its forwarding delay if it had one. Held chunks are
/// skipped.
fn forward_gaps(
    chunks: &[ProxyChunk<'_>],
    way: ProxyDirection,
    holds: &[(Time, Time)],
) -> Vec<(Time, Option<Duration>)> {
    let mut gaps: Vec<(Time, Option<Duration>)> = Vec::new();
    // Chunks not yet seen to be forwarded: link, size, index in `gaps`.
    let mut waiting: Vec<(u32, u64, usize)> = Vec::new();
    for chunk in chunks.iter().filter(|chunk| chunk.direction == way) {
        if chunk.incoming {
            waiting.push((chunk.link, chunk.bytes, gaps.len()));
            gaps.push((chunk.at, None));
            continue;
        }

        let is_same =
            |(link, bytes, _): &&(u32, u64, usize)| *link == chunk.link && *bytes == chunk.bytes;
        if let Some(&(_, _, index)) = waiting.iter().find(is_same) {
            // Earlier chunks on this connection must have been forwarded by now.
            waiting.retain(|(link, _, other)| *link != chunk.link || *other > index);
            let (arrival, gap) = &mut gaps[index];
            *gap = Some(chunk.at.since(*arrival));
        }
    }

    gaps.retain(|(arrival, gap)| {
        let departure = *arrival + gap.unwrap_or_default();
        holds
            .iter()
            .all(|(from, to)| departure < *from || *to < *arrival)
    });
    gaps
}

fn sync_delay(recording: &[RecordingFileLine], servers: &NodeTable) -> Duration {
    for (of, _) in servers.nodes() {
        let mut asked = None;
        for s in proxy_chunks(recording, servers, of) {
            match (s.direction, asked) {
                (ProxyDirection::C2s, _) if s.data.contains("PSYNC") => asked = Some(s.at),
                (ProxyDirection::S2c, Some(at)) if s.data.starts_with("+FULLRESYNC") => {
                    let slow = s.at.since(at) > Duration::secs(1);
                    return Duration::secs(if slow { 5 } else { 0 });
                }
                _ => {}
            }
        }
    }
    Duration::ZERO
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::recording::traffic::connection_openers;

    fn lines(text: &str) -> Vec<RecordingFileLine> {
        let parse = |line| serde_json::from_str(line).expect("a line");
        text.lines().map(parse).collect()
    }

    #[test]
    fn the_opener_is_identified_by_its_announced_port() {
        let recording = lines(
            r#"{"t":0,"who":"lab","ev":"start","node":"A","port":7001}
{"t":0,"who":"lab","ev":"start","node":"B","port":7002}
{"t":0,"who":"lab","ev":"start","node":"C","port":7003}
{"t":2,"who":"PA","ev":"px_accept","link":1}
{"t":2,"who":"PA","ev":"px_accept","link":2,"from":"B"}
{"t":2,"who":"PA","ev":"px_accept","link":3}
{"t":3,"who":"PA","ev":"px","link":1,"dir":"c2s","n":49,"data":"*3\r\n$8\r\nREPLCONF\r\n$14\r\nlistening-port\r\n$4\r\n7013\r\n"}"#,
        );
        let servers = NodeTable::of(&recording).expect("three servers");
        let openers = connection_openers(&recording, &servers, NodeId(0));
        let expected = [(1, NodeId(2)), (2, NodeId(1))];
        assert_eq!(openers, BTreeMap::from(expected));
    }

    #[test]
    fn delays_are_inferred_from_late_forwarding() {
        let recording = lines(
            r#"{"t":0,"who":"lab","ev":"start","node":"A","port":7001}
{"t":0,"who":"lab","ev":"start","node":"B","port":7002}
{"t":2,"who":"PB","ev":"px_accept","link":1}
{"t":3,"who":"PB","ev":"px","link":1,"dir":"c2s","n":9,"data":"*1\r\n$4\r\n"}
{"t":11,"who":"PB","ev":"px","link":1,"dir":"c2s","n":14,"data":"*1\r\n$4\r\nPING\r\n"}
{"t":161,"who":"PB","ev":"px_fwd","link":1,"dir":"c2s","n":14,"data":"*1\r\n$4\r\nPING\r\n"}
{"t":161.4,"who":"PB","ev":"px","link":1,"dir":"s2c","n":7,"data":"+PONG\r\n"}
{"t":312,"who":"PB","ev":"px_fwd","link":1,"dir":"s2c","n":7,"data":"+PONG\r\n"}
{"t":312.2,"who":"PB","ev":"px","link":1,"dir":"c2s","n":50,"data":"*3\r\nlistening-port\r\nip-address"}
{"t":462.2,"who":"PB","ev":"px_fwd","link":1,"dir":"c2s","n":50,"data":"*3"}
{"t":900,"who":"PB","ev":"px","link":1,"dir":"c2s","n":34,"data":"*3\r\n$8\r\nREPLCONF\r\n$3\r\nACK\r\n$1\r\n0\r\n"}
{"t":1050,"who":"PB","ev":"px_fwd","link":1,"dir":"c2s","n":34,"data":"*3"}"#,
        );
        let servers = NodeTable::of(&recording).expect("two servers");
        let calibration = RecordingCalibration::of(&recording, &servers, Time::ZERO, &[]);
        let there = ScriptAction::Delay(NodeId(1), ProxyDirection::C2s, Duration::millis(150));
        let back = ScriptAction::Delay(NodeId(1), ProxyDirection::S2c, Duration::micros(150_600));
        let expected = [(Time(7_000_000), there), (Time::ZERO, back)];
        assert_eq!(calibration.proxy_actions, expected);
        assert_eq!(calibration.paths[1].latency, Duration::micros(300));
        assert!(calibration.paths[1].early);
        assert_eq!(calibration.clocks[0].tick, Some(Time(900_000_000)));
        assert_eq!(calibration.clocks[1].tick, None);
    }
}
