//! Tests of the comparison, on journals that are written by hand.

use std::sync::Arc;

use rebound_engine::{Duration, Time};
use rebound_sim::scenario::programs::journal::{
    JournalEntry, JournalEvent, JournalMessage, JournalProcess, JournalRead, JournalRequest,
    MachineJournal,
};

use super::alignment::{AlignedRuns, RunRequest};
use super::events::{ServerAction, ServerEventLog};
use super::holds::suspects;
use super::race::RequestRace;
use super::replies::{ReplySignificance, compare, find_differences, likely_cause};

const TEST: u32 = 10;
const SERVER: u32 = 11;

fn push(journal: &mut MachineJournal, process: u32, event: JournalEvent) -> usize {
    let index = journal.entries.len();
    let at = Time::ZERO + Duration::millis(index as u64);
    journal.entries.push(JournalEntry { at, process, event });
    index
}

fn send(journal: &mut MachineJournal, sender: u32, receiver: u32, text: &str) -> usize {
    let event = JournalEvent::Sent {
        thread: sender,
        receiver: Some(receiver),
        message: JournalMessage::Text(text.to_owned()),
    };
    push(journal, sender, event)
}

/// Returns the journal of a test with one server. A line is `REQUEST -> REPLY`, or is logged by the
/// server after it has read the previous request and before it has replied.
fn run(lines: &[&str]) -> Arc<MachineJournal> {
    let mut journal = MachineJournal::default();
    let server = JournalProcess {
        program: "valkey-server".to_owned(),
        is_server: true,
        port: Some(7001),
        child_of: None,
    };
    journal.processes.insert(SERVER, server);

    for line in lines {
        let Some((request, reply)) = line.split_once(" -> ") else {
            let reply = journal.entries.pop().expect("a request precedes it");
            let text = format!("11:M 01 Jan 2026 00:00:00.001 * {line}\n");
            let logged = push(&mut journal, SERVER, JournalEvent::Logged(text));
            journal.entries.push(reply);
            journal.requests.last_mut().unwrap().reply_entry = Some(logged + 1);
            continue;
        };

        let entry = send(&mut journal, TEST, SERVER, request);
        journal.reads.push(JournalRead {
            message: entry,
            at: journal.entries[entry].at,
            position: entry + 1,
        });
        let reply_entry = Some(send(&mut journal, SERVER, TEST, reply));
        journal.requests.push(JournalRequest {
            entry,
            server: SERVER,
            reply_entry,
            reply: reply.to_owned(),
        });
    }
    Arc::new(journal)
}

/// Returns the requests whose replies differ, in the order in which they would be held back.
fn suspected(failing: &[&str], passing: &[&[&str]]) -> Vec<usize> {
    let failing = run(failing);
    let passing: Vec<_> = passing.iter().map(|lines| run(lines)).collect();
    let differences = find_differences(&AlignedRuns::new(&failing, &passing));
    let suspects = suspects(&differences);
    suspects.iter().map(|own| own.request).collect()
}

/// Returns the sentences about the reply that is reported without an experiment.
fn reported(failing: &[&str], passing: &[&[&str]]) -> Option<String> {
    let failing = run(failing);
    let passing: Vec<_> = passing.iter().map(|lines| run(lines)).collect();
    let runs = AlignedRuns::new(&failing, &passing);
    let differences = find_differences(&runs);
    let words = RequestRace::unconfirmed(&runs, likely_cause(&runs, &differences)?).words;
    let (reply, _) = words.split_once(" No rerun has shown").unwrap();
    Some(reply.to_owned())
}

fn info(fields: &str) -> String {
    format!(
        "# Replication role:slave master_host:127.0.0.1 slave_priority:100 replica_announced:yes {fields}"
    )
}

#[test]
fn numbers_and_ids_that_vary_between_passing_runs_do_not_matter() {
    let reply = |offset: u32, id: &str| info(&format!("offset:{offset} id:{}", id.repeat(20)));
    assert!(compare(&reply(7, "a1"), &[&reply(14, "b2"), &reply(28, "b2")]).is_none());
    assert!(compare(":3", &[":4", ":5"]).is_none());
    assert!(compare("+OK", &[]).is_none());
}

#[test]
fn words_matter_more_than_numbers_and_short_replies_more_than_long_ones() {
    let significance = |reply: &str, passing: &str| compare(reply, &[passing, passing]).unwrap().0;

    assert_eq!(significance("-LOADING wait", "5"), ReplySignificance::Words);
    assert_eq!(significance("b a", "a b"), ReplySignificance::Words);
    assert_eq!(
        significance(&info("link:down"), &info("link:up")),
        ReplySignificance::Words
    );
    assert_eq!(significance(":0", ":1"), ReplySignificance::Number);
    assert_eq!(
        significance(&info("replicas:0"), &info("replicas:1")),
        ReplySignificance::Detail
    );
}

#[test]
fn a_long_reply_is_quoted_by_the_terms_that_set_it_apart() {
    let line = |fields: &str| format!("INFO -> {}", info(fields));
    let passing: [&[&str]; 2] = [&[&line("link:up offset:1")], &[&line("link:up offset:2")]];

    assert_eq!(
        reported(&[&line("link:down offset:3")], &passing).unwrap(),
        "`INFO` got a reply with `link:down` from port 7001 at 0.000s. In passing runs, the reply \
         had `link:up`."
    );
}

#[test]
fn only_the_last_reply_of_a_poll_counts() {
    let short_poll = ["ROLE -> sync", "ROLE -> connected", "GET k -> v"];
    let long_poll = [
        "ROLE -> sync",
        "ROLE -> sync",
        "ROLE -> connected",
        "GET k -> v",
    ];

    let failing = ["ROLE -> connect", "ROLE -> connected", "GET k -> nil"];
    assert_eq!(suspected(&failing, &[&short_poll, &long_poll]), [2]);

    // The passing runs agree on the number of polls by chance.
    let failing = ["ROLE -> connected", "GET k -> nil"];
    assert_eq!(suspected(&failing, &[&short_poll, &short_poll]), [1]);
}

#[test]
fn a_loop_that_stops_early_is_compared_at_that_round() {
    let passing = ["GET k1 -> one", "GET k2 -> two", "GET k3 -> three"];
    let words = reported(&["GET k1 -> one", "GET k2 -> nil"], &[&passing, &passing]).unwrap();
    assert!(
        words.starts_with("`GET k2` got `nil`") && words.ends_with("it got `two`."),
        "{words}"
    );
}

#[test]
fn a_request_is_not_compared_with_one_of_a_later_phase() {
    let passing = ["GET k -> v", "DEL k -> :1", "GET k -> nil"];
    assert_eq!(suspected(&["GET k -> nil"], &[&passing, &passing]), [0]);
}

#[test]
fn a_poll_is_not_compared_with_a_later_one_that_has_the_same_command() {
    let start = [
        "NODES -> one",
        "INFO -> down",
        "MEET -> +OK",
        "INFO -> down",
    ];
    let passing = [&start[..], &["NODES -> one", "INFO -> up"]].concat();
    let failing = [&start[..], &["NODES -> two"]].concat();

    let words = reported(&failing, &[&passing, &passing]).unwrap();
    assert!(words.starts_with("`NODES` got `two`"), "{words}");
}

#[test]
fn a_poll_is_reported_only_if_it_has_outlasted_those_of_passing_runs() {
    let passing = ["ROLE -> sync", "ROLE -> online"];
    assert_eq!(reported(&["ROLE -> sync"], &[&passing, &passing]), None);
    assert!(reported(&["ROLE -> sync"; 3], &[&passing, &passing]).is_some());
}

#[test]
fn the_first_difference_is_reported_but_later_ones_are_held_back_first() {
    let passing = ["SET k v -> +OK", "GET k -> v"];
    let failing = ["SET k v -> -READONLY", "GET k -> nil"];

    assert_eq!(suspected(&failing, &[&passing, &passing]), [1, 0]);
    let words = reported(&failing, &[&passing, &passing]).unwrap();
    assert!(words.starts_with("`SET k v` got `-READONLY`"), "{words}");
}

#[test]
fn a_retried_request_and_a_single_passing_run_are_no_evidence() {
    let passing = ["SET k v -> +OK", "PING -> +PONG", "SET k v -> +OK"];
    let failing = ["SET k v -> -TRYAGAIN", "PING -> +PONG", "SET k v -> +OK"];
    assert_eq!(reported(&failing, &[&passing, &passing]), None);

    assert_eq!(reported(&["TIME -> 17"], &[&["TIME -> 18"]]), None);
}

#[test]
fn only_a_blocking_command_sees_what_follows_its_read() {
    let earlier = |request: &str| {
        let journal = run(&[request, "Replica is online"]);
        let log = ServerEventLog::of(RunRequest {
            journal: &journal,
            index: 0,
        });
        log.earlier().first().map(|event| event.action.clone())
    };

    assert_eq!(earlier("ROLE -> master"), None);
    assert_eq!(
        earlier("wait 1 100 -> :1"),
        Some(ServerAction::Logged("Replica is online".to_owned()))
    );
}

#[test]
fn an_error_is_reported_before_an_earlier_difference() {
    let passing = ["SHARDS -> none", "GET k -> v"];
    let failing = ["SHARDS -> some", "GET k -> -CLUSTERDOWN"];

    let words = reported(&failing, &[&passing, &passing]).unwrap();
    assert!(words.starts_with("`GET k` got `-CLUSTERDOWN`"), "{words}");
}

#[test]
fn a_negative_value_keeps_its_sign() {
    let passing = ["GET stock -> 6"];
    let words = reported(&["GET stock -> -1"], &[&passing, &passing]).unwrap();
    assert!(words.starts_with("`GET stock` got `-1`"), "{words}");
}

#[test]
fn a_difference_long_before_the_end_is_not_reported_without_a_rerun() {
    let later = ('A'..='M').map(|name| format!("{name} -> +OK"));
    let later: Vec<String> = later.collect();
    let lines = |first| {
        let rest = later.iter().map(String::as_str);
        Vec::from_iter(std::iter::once(first).chain(rest))
    };
    let passing = lines("SHARDS -> none");

    assert!(reported(&lines("SHARDS -> some"), &[&passing, &passing]).is_none());
    assert!(reported(&lines("SHARDS -> -ERR"), &[&passing, &passing]).is_some());
}
