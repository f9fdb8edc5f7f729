//! Tests of the replay with small recordings.

use rebound_harness::{TimedServerLinkEvent, WireEvent};
use rebound_sim::valkey::{Command, FailoverEnd, Message, NodeId, Request};

use super::*;
use crate::replay::milestones::FailoverMilestoneKind;

const A: NodeId = NodeId(0);
const B: NodeId = NodeId(1);

/// Two servers; the operator makes the second a replica of the first.
const PAIR: &str = r#"{"t":0,"who":"lab","ev":"start","node":"A","port":7001}
{"t":1,"who":"lab","ev":"start","node":"B","port":7002}
{"t":20,"who":"admin","ev":"tx","node":"B","cmd":"REPLICAOF 127.0.0.1 7011"}
{"t":21,"who":"admin","ev":"rx","node":"B","reply":"+OK"}
{"t":60,"who":"lab","ev":"paired"}"#;

const FAILOVER: &str =
    r#"{"t":1500,"who":"admin","ev":"tx","node":"A","cmd":"FAILOVER TO 127.0.0.1 7012"}"#;

/// The handshake of a hand-over, as PB sees it half a second after `FAILOVER`.
const HANDSHAKE: &str = r#"{"t":2000,"who":"PB","ev":"px_accept","link":1}
{"t":2000.1,"who":"PB","ev":"px","link":1,"dir":"c2s","n":14,"data":"*1\r\n$4\r\nPING\r\n"}"#;

const REST: &str = r#"{"t":2000.2,"who":"PB","ev":"px","link":1,"dir":"s2c","n":7,"data":"+PONG\r\n"}
{"t":2000.3,"who":"PB","ev":"px","link":1,"dir":"c2s","n":49,"data":"*3\r\n$8\r\nREPLCONF\r\n$14\r\nlistening-port\r\n$4\r\n7011\r\n"}
{"t":2000.4,"who":"PB","ev":"px","link":1,"dir":"s2c","n":5,"data":"+OK\r\n"}
{"t":2000.5,"who":"PB","ev":"px","link":1,"dir":"c2s","n":151,"data":"*3\r\n$8\r\nREPLCONF\r\n$10\r\nip-address\r\n$9\r\n127.0.0.1\r\n*5\r\n$8\r\nREPLCONF\r\n$4\r\ncapa\r\n$3\r\neof\r\n$4\r\ncapa\r\n$6\r\npsync2\r\n*3\r\n$8\r\nREPLCONF\r\n$7\r\nversion\r\n$5\r\n8.0.1\r\n"}
{"t":2000.6,"who":"PB","ev":"px","link":1,"dir":"s2c","n":15,"data":"+OK\r\n+OK\r\n+OK\r\n"}
{"t":2000.7,"who":"PB","ev":"px","link":1,"dir":"c2s","n":49,"data":"*4\r\n$5\r\nPSYNC\r\n$4\r\nabcd\r\n$4\r\n1001\r\n$8\r\nFAILOVER\r\n"}"#;

fn lines(parts: &[&str]) -> Vec<RecordingFileLine> {
    let text = parts.join("\n");
    let lines = text.lines().filter(|line| !line.is_empty());
    lines
        .map(|line| serde_json::from_str(line).expect(line))
        .collect()
}

fn playback(parts: &[&str]) -> (ReplayPlan, RecordingReplayResult) {
    let version = Behaviour::named("8.0.1").expect("a version");
    let plan = read_plan(&lines(parts), version).expect("a script");
    let run = play_aligned(
        &plan,
        &[],
        &RecordedToModelTimeMap::default(),
        ReplayedClientTiming::default(),
    );
    (plan, run.playback)
}

fn end(at: u32) -> String {
    format!(r#"{{"t":{at},"who":"lab","ev":"end","loop_maxlag_ms":1}}"#)
}

/// Returns the events on the connections that `from` has opened to `to`.
fn wire(
    playback: &RecordingReplayResult,
    from: NodeId,
    to: NodeId,
) -> impl Iterator<Item = &TimedServerLinkEvent> {
    let all = playback.wire.iter();
    all.filter(move |passed| (passed.from, passed.to) == (from, to))
}

fn passes(playback: &RecordingReplayResult, node: NodeId, what: FailoverMilestoneKind) -> bool {
    let mut milestones = playback.milestones.iter();
    milestones.any(|milestone| milestone.node == node && milestone.what == what)
}

#[test]
fn connections_are_reset_until_one_is_accepted() {
    let rejected = r#"{"t":1501,"who":"PB","ev":"px_reject"}
{"t":1601,"who":"PB","ev":"px_reject"}
{"t":1701,"who":"PB","ev":"px_reject"}
{"t":1801,"who":"PB","ev":"px_accept","link":1}"#;
    let (_, playback) = playback(&[PAIR, FAILOVER, rejected, &end(3000)]);
    let made: Vec<Time> = wire(&playback, A, B)
        .filter(|passed| passed.what == WireEvent::Made)
        .map(|passed| passed.at)
        .collect();
    assert!((3..=5).contains(&made.len()), "{made:?}");
    let mut answered = wire(&playback, A, B);
    let answered = answered.find(|passed| matches!(passed.what, WireEvent::Answered(_)));
    let answered = answered.expect("a hand-over at last").at;
    assert!(answered >= made[made.len() - 1], "{made:?}");
    assert!(passes(
        &playback,
        A,
        FailoverMilestoneKind::Over(FailoverEnd::Success)
    ));
}

/// The recorded message came half a second after `FAILOVER`, but the model's comes at once.
#[test]
fn a_connection_is_cut_at_the_recorded_handshake_message() {
    let cut = |t, why| format!(r#"{{"t":{t},"who":"PB","ev":"px_cut","link":1,"why":"{why}"}}"#);
    let (_, ping) = playback(&[
        PAIR,
        FAILOVER,
        HANDSHAKE,
        &cut(2000.2, "cutbefore"),
        &end(4000),
    ]);
    let said: Vec<WireEvent> = wire(&ping, A, B).map(|passed| passed.what).collect();
    assert!(
        matches!(
            said[..3],
            [WireEvent::Made, WireEvent::Sent(_), WireEvent::Made]
        ),
        "PING has no reply: {said:?}"
    );
    assert!(passes(
        &ping,
        A,
        FailoverMilestoneKind::Over(FailoverEnd::Success)
    ));

    // One cut is long after the model has forwarded the message, the other long before.
    for (t, why, promoted) in [(2003.0, "cutbefore", false), (2000.7, "cut", true)] {
        let (_, psync) = playback(&[PAIR, FAILOVER, HANDSHAKE, REST, &cut(t, why), &end(4000)]);
        assert!(
            passes(
                &psync,
                A,
                FailoverMilestoneKind::Over(FailoverEnd::Rejected)
            ),
            "{why}"
        );
        assert_eq!(
            passes(&psync, B, FailoverMilestoneKind::Promoted),
            promoted,
            "{why}"
        );
    }
}

#[test]
fn each_start_uses_the_configured_primary() {
    let start = r#"{"t":0,"who":"lab","ev":"start","node":"A","port":7001}
{"t":1,"who":"lab","ev":"start","node":"B","port":7002}
{"t":5,"who":"B","ev":"log","line":"Connecting to PRIMARY 127.0.0.1:7011"}
{"t":60,"who":"lab","ev":"paired"}
{"t":1000,"who":"lab","ev":"signal","node":"B","sig":"SIGKILL"}
{"t":1500,"who":"lab","ev":"start","node":"B","port":7002}"#;
    let configured =
        r#"{"t":1505,"who":"B","ev":"log","line":"Connecting to MASTER 127.0.0.1:7011"}"#;
    let info = r#"{"t":1505,"who":"B","ev":"info","d":{"role":"slave","master_port":"7011"}}"#;
    let ordered = r#"{"t":2900,"who":"B","ev":"log","line":"Before turning into a replica, using my own"}
{"t":2900,"who":"B","ev":"log","line":"Connecting to PRIMARY 127.0.0.1:7011"}"#;
    for (then, linked) in [
        (configured, true),
        (info, true),
        (ordered, false),
        ("", false),
    ] {
        let (_, playback) = playback(&[start, then, &end(3000)]);
        assert_eq!(playback.timed_out, [0; 0]);
        let state = playback.final_states[1].state.expect("a process");
        assert_eq!(state.linked, linked, "{then}");
    }
}

#[test]
fn a_server_that_is_started_later_is_not_waited_for() {
    let later = r#"{"t":1000,"who":"lab","ev":"start","node":"C","port":7003}
{"t":1020,"who":"admin","ev":"tx","node":"C","cmd":"REPLICAOF 127.0.0.1 7011"}
{"t":1100,"who":"lab","ev":"reached","node":"C","what":"linked"}"#;
    let (_, playback) = playback(&[PAIR, later, &end(2000)]);
    assert_eq!(playback.timed_out, [0; 0]);
    assert!(playback.final_states[2].state.expect("a process").linked);
}

#[test]
fn a_replica_is_waited_for_until_it_is_online() {
    let start = r#"{"t":0,"who":"lab","ev":"start","node":"A","port":7001}
{"t":1,"who":"lab","ev":"start","node":"B","port":7002}"#;
    let hold = r#"{"t":10,"who":"PA","ev":"px_hold","dirs":["c2s"]}"#;
    let order = r#"{"t":20,"who":"admin","ev":"tx","node":"B","cmd":"REPLICAOF 127.0.0.1 7011"}"#;
    for node in ["A", "B"] {
        let online = format!(
            r#"{{"t":60,"who":"lab","ev":"reached","node":"{node}","what":"replica online"}}"#
        );
        let (plan, reached) = playback(&[start, order, &online, &end(100)]);
        assert_eq!((plan.script.unknown.len(), reached.timed_out.len()), (0, 0));
        let (_, held) = playback(&[start, hold, order, &online, &end(100)]);
        assert_eq!(held.timed_out.len(), 1);
    }
}

#[test]
fn a_cron_keeps_the_period_that_its_acknowledgements_have() {
    let acknowledged = |n: u32| {
        let data = r"*3\r\n$8\r\nREPLCONF\r\n$3\r\nACK\r\n$1\r\n0\r\n";
        let t = 700 + n * 1006;
        format!(r#"{{"t":{t},"who":"PA","ev":"px","link":1,"dir":"c2s","n":34,"data":"{data}"}}"#)
    };
    let accepted = r#"{"t":25,"who":"PA","ev":"px_accept","link":1}"#;
    let lines: Vec<String> = (0..8).map(acknowledged).collect();
    let (_, playback) = playback(&[PAIR, accepted, &lines.join("\n"), &end(8000)]);
    let acknowledges = |passed: &&TimedServerLinkEvent| {
        matches!(
            passed.what,
            WireEvent::Sent(Message::Request(Request {
                command: Command::ReplConfAck(_),
                ..
            }))
        )
    };
    let times: Vec<u64> = wire(&playback, B, A)
        .filter(acknowledges)
        .map(|passed| passed.at.0 / 1_000_000)
        .collect();
    // The first ACK reports that the snapshot has been loaded.
    let recorded = (0..8).map(|n| 700 + n * 1006);
    for (model, recorded) in times[1..].iter().zip(recorded) {
        assert!(model.abs_diff(recorded) <= 2, "{times:?}");
    }
    assert_eq!(times.len(), 9);
}

#[test]
fn of_several_connections_one_is_cut() {
    let cut = r#"{"t":1000,"who":"lab","ev":"start","node":"C","port":7003}
{"t":1020,"who":"admin","ev":"tx","node":"C","cmd":"REPLICAOF 127.0.0.1 7011"}
{"t":1021,"who":"PA","ev":"px_accept","link":2,"from":"C"}
{"t":1500,"who":"PA","ev":"px_cut","link":2,"why":"cut"}"#;
    let (_, playback) = playback(&[PAIR, cut, &end(2000)]);
    let made = |from| {
        let made = wire(&playback, from, A).filter(|passed| passed.what == WireEvent::Made);
        made.count()
    };
    assert_eq!((made(B), made(NodeId(2))), (1, 2));
}

/// The recorder has no proxies and keeps only some fields of `INFO`, and its clients send commands
/// that the model does not support.
#[test]
fn data_missing_from_a_recording_is_no_difference() {
    let rest = r#"{"t":61,"who":"A","ev":"info","d":{"role":"master","master_replid":"a1"}}
{"t":61,"who":"B","ev":"info","d":{"role":"slave","master_link_status":"up","master_replid":"a1"}}
{"t":510,"who":"c0","ev":"op","kind":"plain","cmd":"SADD k 1","t0":490,"start":"A","node":"A","final":":1","red":0,"back":0,"hops":[],"errs":[],"nerr":0,"lat":20}
{"t":500,"who":"admin","ev":"tx","node":"A","cmd":"ROLE"}
{"t":501,"who":"admin","ev":"rx","node":"A","reply":["$master",":10",[["$127.0.0.1","$7012","$10"]]]}
{"t":502,"who":"admin","ev":"tx","node":"B","cmd":"ROLE"}
{"t":503,"who":"admin","ev":"rx","node":"B","reply":["$slave","$127.0.0.1",":7011","$connected",":70"]}"#;
    let version = Behaviour::named("8.0.1").expect("a version");
    let observed =
        replay_and_compare(&lines(&[PAIR, rest, &end(1000)]), version).expect("a script");
    assert!(
        !observed.iter().any(ComparedAspect::differs),
        "{observed:#?}"
    );
    let compared: u32 = observed.iter().map(|one| one.compared).sum();
    assert!(compared > 5, "{observed:#?}");
}
