//! Tests of reading cluster recordings, rejecting unsupported ones and detecting differences.

use std::fs::File;
use std::path::Path;

use flate2::read::GzDecoder;
use rebound_conform::agreement::ModelAgreement;
use rebound_sim::valkey::{Behaviour, HashSlot};

use super::script::RecordedClusterScenario;
use super::*;
use crate::agreement::agreement_table;
use crate::recording::{RecordedEvent, RecordingFileLine};
use crate::{compare_recording, parse};

fn recording() -> Vec<RecordingFileLine> {
    let path = Path::new(env!("CARGO_MANIFEST_DIR"))
        .join("tests/recordings/8.1.8")
        .join("S7-busdelay-1.jsonl.gz");
    let file = File::open(path).expect("a recording of the project");
    let text = std::io::read_to_string(GzDecoder::new(file)).expect("gzip");
    parse(&text).expect("a recording")
}

fn agreement(recording: &[RecordingFileLine]) -> ModelAgreement {
    let version = Behaviour::named("8.0.1").expect("a behaviour");
    compare_recording(recording, version).expect("a recording of a cluster")
}

/// Returns the observations that differ after `change` is applied to every line.
fn differing(change: impl Fn(&mut RecordingFileLine)) -> Vec<String> {
    let mut recording = recording();
    recording.iter_mut().for_each(change);
    let agreement = agreement(&recording);
    let differs = agreement.observations.iter().filter(|o| o.differs());
    differs.map(|o| o.what.clone()).collect()
}

#[test]
fn a_failover_is_read_from_a_recording() {
    let run = read_manual_failover(&recording()).expect("a cluster's recording");
    assert_eq!((&*run.reply, &*run.redirect), ("+OK", "MOVED SLOT"));
    assert_eq!(run.numbers("b election"), [5]);
    assert_eq!(run.numbers("b planned"), [0]);
    assert_eq!(run.numbers("b takes-over-from"), run.numbers("a asks-from"));
    assert!(run.redirects[2] > 0 && run.redirects[3] == 0);
    assert!(run.held().count() > 0);
    assert!(bus_paths(&run).contains("\"200ms\""));
}

#[test]
fn another_reply_is_a_difference() {
    let differs = differing(|line| {
        let answered = line.who == "admin";
        if let RecordedEvent::Rx { reply, .. } = &mut line.event
            && answered
        {
            *reply = "-ERR no".into();
        }
    });
    assert_eq!(differs, ["facts of the failover"]);
}

#[test]
fn another_answer_is_a_difference() {
    let differs = differing(|line| {
        if let RecordedEvent::Op { cmd, last, red, .. } = &mut line.event
            && cmd.starts_with("GET")
            && *red == 0
        {
            *last = "-READONLY".into();
        }
    });
    assert!(
        differs.contains(&"answers in each phase".to_owned()),
        "{differs:?}"
    );
}

#[test]
fn a_chain_that_the_model_does_not_have_is_a_difference() {
    let differs = differing(|line| {
        if let RecordedEvent::Op { red, .. } = &mut line.event {
            *red = (*red * 2).min(3);
        }
    });
    assert_eq!(differs, ["redirects in a row"]);
}

#[test]
fn another_step_duration_is_a_difference() {
    let differs = differing(|line| {
        if let RecordedEvent::Log { line: text } = &line.event
            && text.starts_with("Failover election won")
        {
            line.t -= 150.0;
        }
    });
    assert!(
        differs.contains(&"from `b election` to `b won`".to_owned()),
        "{differs:?}"
    );
}

#[test]
fn logs_without_the_failover_are_rejected() {
    let mut recording = recording();
    recording.retain(|line| {
        let RecordedEvent::Log { line } = &line.event else {
            return true;
        };
        !line.starts_with("Failover election won")
    });
    let error = read_manual_failover(&recording).expect_err("no line of the election");
    assert!(error.to_string().contains("`b won`"), "{error}");
}

#[test]
fn another_script_is_refused() {
    let mut recording = recording();
    recording
        .retain(|line| !matches!(&line.event, RecordedEvent::Start { node, .. } if node == "D"));
    let error = read_manual_failover(&recording).expect_err("three nodes");
    assert!(error.to_string().contains("nodes \"A, B, C\""), "{error}");
}

#[test]
fn a_client_that_is_stopped_has_no_answer_to_compare() {
    let stopped = |lat: f64| {
        let mut recording = recording();
        let end = recording
            .iter()
            .rposition(|line| matches!(line.event, RecordedEvent::End { .. }));
        let end = end.expect("an end");
        let op = recording
            .iter()
            .rfind(|line| matches!(line.event, RecordedEvent::Op { .. }));
        let mut op = op.expect("a command").clone();
        op.t = recording[end].t - 10.0;
        if let RecordedEvent::Op {
            last,
            t0,
            lat: took,
            ..
        } = &mut op.event
        {
            *last = serde_json::Value::Null;
            (*t0, *took) = (op.t - lat, lat);
        }
        recording.insert(end, op);
        read_manual_failover(&recording)
            .expect("a recording")
            .ops
            .len()
    };
    assert_eq!(stopped(1.0) + 1, stopped(500.0));
}

/// A node whose bus is held cannot announce its new epoch.
#[test]
fn bus_holds_and_epoch_bumps_become_timeline_steps() {
    let text = r#"{"t":1,"who":"lab","ev":"node","node":"A","id":"a","port":1,"bus":2,"primary":null,"slots":[0,16383]}
{"t":1,"who":"lab","ev":"node","node":"B","id":"b","port":3,"bus":4,"primary":"A","slots":null}
{"t":2,"who":"lab","ev":"paired"}
{"t":500,"who":"busA","ev":"px_hold","dirs":["c2s","s2c"],"frm":"B"}
{"t":600,"who":"admin","ev":"tx","node":"A","cmd":"CLUSTER BUMPEPOCH"}
{"t":700,"who":"lab","ev":"signal","node":"A","sig":"SIGKILL"}
{"t":900,"who":"busA","ev":"px_release","dirs":["c2s","s2c"],"frm":"B"}
{"t":2000,"who":"lab","ev":"end","loop_maxlag_ms":1}"#;
    let lines = text
        .lines()
        .map(|line| serde_json::from_str(line).expect(line));
    let script =
        RecordedClusterScenario::of(&lines.collect::<Vec<RecordingFileLine>>()).expect("a script");
    assert!(script.is_complete, "{:?}", script.skipped);
    let scenario = script.scenario_json(0).to_string();
    for done in [
        r#"{"clog":{"from":"b@bus","lasts":"400000us","to":"a@bus"}}"#,
        r#"{"command":{"node":"a","run":["CLUSTER BUMPEPOCH"]}}"#,
    ] {
        assert!(scenario.contains(done), "{scenario}");
    }
    rebound_sim::scenario::parse(&scenario, "recorded.json").expect("a scenario");
}

/// Returns a short recording in which B is told to take over without A. The log lines are those of
/// 8.1.8.
fn without_the_primary(how: &str, log: &[(f64, &str, &str)]) -> Vec<RecordingFileLine> {
    let slot = HashSlot::of(b"k").0;
    let moved = format!("MOVED {slot} 127.0.0.1:7004");
    let mut text = format!(
        r#"{{"t":0,"who":"lab","ev":"meta","label":"8.1.8","version":"v=8.1.8","scenario":"S7","variant":"{how}","n":1}}
{{"t":1,"who":"lab","ev":"start","node":"A","port":7001}}
{{"t":1,"who":"lab","ev":"start","node":"C","port":7002}}
{{"t":1,"who":"lab","ev":"start","node":"D","port":7003}}
{{"t":1,"who":"lab","ev":"start","node":"B","port":7004}}
{{"t":500,"who":"c0","ev":"op","kind":"plain","cmd":"SET k 1","t0":499,"start":"A","node":"A","final":"+OK","red":0,"back":0,"hops":[],"errs":[],"nerr":0,"lat":1}}
{{"t":1000,"who":"admin","ev":"tx","node":"B","cmd":"CLUSTER FAILOVER {how}"}}
{{"t":1001,"who":"admin","ev":"rx","node":"B","reply":"+OK"}}
{{"t":1500,"who":"c0","ev":"op","kind":"plain","cmd":"GET k","t0":1499,"start":"A","node":"B","final":"$1","red":1,"back":0,"hops":[["A",1499.5,"-{moved}"]],"errs":[],"nerr":0,"lat":1}}
{{"t":2000,"who":"lab","ev":"end","loop_maxlag_ms":1}}"#
    );
    for (t, who, line) in log {
        text += &format!("\n{{\"t\":{t},\"who\":\"{who}\",\"ev\":\"log\",\"line\":\"{line}\"}}");
    }
    let mut lines: Vec<RecordingFileLine> = text
        .lines()
        .map(|line| serde_json::from_str(line).expect(line))
        .collect();
    lines.sort_by(|a, b| a.t.total_cmp(&b.t));
    lines
}

const AFTERWARDS: [(f64, &str, &str); 4] = [
    (
        1004.0,
        "B",
        "Setting secondary replication ID to abc, valid up to offset: 99. New",
    ),
    (
        1005.0,
        "A",
        "Before turning into a replica, using my own primary parameters",
    ),
    (
        1006.0,
        "A",
        "Trying a partial resynchronization (request abc:99).",
    ),
    (
        1007.0,
        "A",
        "Successful partial resynchronization with primary.",
    ),
];

#[test]
fn a_replica_may_take_over_by_force_or_without_a_vote() {
    // B already has the greatest epoch, because it joined the cluster last.
    let takeover = [(
        1001.0,
        "B",
        "Taking over the primary (user request from 'id=11').",
    )];
    let force = [
        (
            1001.0,
            "B",
            "Forced failover user request accepted (user request from 'id=11').",
        ),
        (
            1001.0,
            "B",
            "Start of election delayed for 0 milliseconds (rank #0, offset 98).",
        ),
        (
            1001.0,
            "B",
            "Starting a failover election for epoch 5, node config epoch is 1",
        ),
        (1002.0, "C", "Failover auth granted to b () for epoch 5"),
        (1003.0, "B", "Failover election won: I'm the new primary."),
        (
            1003.0,
            "B",
            "configEpoch set to 5 after successful failover",
        ),
    ];
    for (how, log) in [("TAKEOVER", &takeover[..]), ("FORCE", &force)] {
        let agreement = agreement(&without_the_primary(how, &[log, &AFTERWARDS].concat()));
        assert!(agreement.agrees(), "{}", agreement_table(&agreement));
    }
    // A takeover has no vote, so a log with a vote must differ.
    let confused = without_the_primary("TAKEOVER", &[&force[..], &AFTERWARDS].concat());
    let confused = agreement(&confused);
    assert!(!confused.agrees(), "{}", agreement_table(&confused));
}
