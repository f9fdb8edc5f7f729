//! Gives the replies and the streams of one test the keys by which they are found in another run.

use std::collections::{BTreeMap, BTreeSet};

use rebound_engine::Time;
use rebound_sim::real::test_suite::{LearnedCommand, RecordedTest, SuitePlace, SuiteReply};
use rebound_sim::results::Cause;
use rebound_sim::trace::ReplicatedCommand;

use crate::hosted::checks::exchanges::digest;

/// The most commands that are learned from one test, and the most with one name and length.
const MAX_LEARNED: usize = 80;
const MAX_ALIKE: u32 = 16;

/// Returns whether suites use a command to form a deployment or to wait for its state. A setup has
/// its own deployment and waits for nothing, so these commands would only slow its runs.
fn is_set_up_or_status(name: &str) -> bool {
    match name.split_once(' ') {
        Some(("CLUSTER", "MEET" | "ADDSLOTS" | "ADDSLOTSRANGE" | "SET-CONFIG-EPOCH"))
        | Some(("CLUSTER", "INFO" | "NODES" | "SLOTS" | "SHARDS" | "MYID"))
        | Some(("SENTINEL", "MONITOR" | "MASTER" | "PRIMARY")) => true,
        Some(_) | None => matches!(name, "PING" | "INFO" | "ROLE"),
    }
}

/// An answered request.
pub(super) struct SuiteExchange {
    /// The position of the request among all of the run.
    pub(super) number: u64,
    pub(super) sent_at: Time,
    pub(super) server: u32,
    pub(super) request_digest: u64,
    pub(super) may_write: bool,
    pub(super) reply: SuiteReply,
    pub(super) learned: Option<LearnedCommand>,
}

/// Something that a server has done.
pub(super) enum SuiteActivity {
    Exchange(Box<SuiteExchange>),
    /// It has sent a command to a replica or, if that is `None`, to a client that sent `SYNC`.
    Replicated {
        server: u32,
        replica: Option<u32>,
        command: ReplicatedCommand,
    },
    Violation(Cause, String),
    /// The place of the violation that follows.
    Place(Cause, SuitePlace),
    Line(u32),
}

/// Builds the record of one test. The key of a reply or a stream is a digest of the requests that
/// have led to it.
pub(super) fn summarize(activities: impl Iterator<Item = SuiteActivity>) -> RecordedTest {
    let mut test = RecordedTest::default();
    let mut exchanges = Vec::new();
    let mut streams = BTreeMap::<_, Vec<_>>::new();
    for activity in activities {
        match activity {
            SuiteActivity::Exchange(exchange) => exchanges.push(exchange),
            SuiteActivity::Replicated {
                server,
                replica,
                command,
            } => streams.entry((server, replica)).or_default().push(command),
            SuiteActivity::Violation(cause, why) => _ = test.violations.entry(cause).or_insert(why),
            SuiteActivity::Place(cause, place) => _ = test.places.entry(cause).or_insert(place),
            SuiteActivity::Line(id) => _ = test.lines.insert(id),
        }
    }

    exchanges.sort_by_key(|exchange| exchange.number);
    // Other workers start servers too, so only the order of this test's servers is the same in all runs.
    let servers: BTreeSet<_> = exchanges.iter().map(|exchange| exchange.server).collect();
    let rank = |server| servers.range(..server).count();

    // The digest of the requests so far.
    let mut inputs = 0;
    // The requests since the last one that could write.
    let mut polled = BTreeSet::new();
    // The number of commands with each name and length.
    let mut alike = BTreeMap::new();
    let mut last_learned_at = None;
    for exchange in exchanges {
        let request = (rank(exchange.server), exchange.request_digest);
        // A test polls as often as the schedule makes it, so only the last of those replies counts.
        if exchange.may_write {
            polled.clear();
        }
        let is_repeated = !polled.insert(request);
        if !is_repeated {
            inputs = digest((inputs, request));
        }

        let is_poll = |command: &LearnedCommand| {
            let last = test
                .commands
                .iter()
                .rfind(|earlier| earlier.connection == command.connection);
            is_repeated && last.is_some_and(|last| last.words == command.words)
        };
        if let Some(mut command) = exchange.learned
            && test.commands.len() < MAX_LEARNED
            && !is_set_up_or_status(&exchange.reply.name)
            && !is_poll(&command)
        {
            let count = alike
                .entry((exchange.reply.name.clone(), command.words.len()))
                .or_insert(0);
            *count += 1;
            if *count <= MAX_ALIKE {
                let previous = last_learned_at.replace(exchange.sent_at);
                let delay = exchange.sent_at.since(previous.unwrap_or(exchange.sent_at));
                command.delay_ms = (delay.as_nanos() / 1_000_000) as u32;
                test.commands.push(command);
            }
        }

        test.replies
            .insert(digest((inputs, request)), exchange.reply);
    }

    for ((server, replica), commands) in streams {
        test.streams
            .insert(digest((inputs, rank(server), replica.map(rank))), commands);
    }
    test
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn set_up_and_polling_are_not_learned() {
        let names = "CLUSTER MEET,CLUSTER NODES,INCR,INCR,GET,INFO,GET,GET,INCR,GET";
        let exchanges = (0..).zip(names.split(',')).map(|(number, name)| {
            SuiteActivity::Exchange(Box::new(SuiteExchange {
                number,
                sent_at: Time::ZERO,
                server: 0,
                request_digest: digest(name),
                may_write: name == "INCR",
                reply: SuiteReply {
                    name: name.to_owned(),
                    request: Vec::new(),
                    text: Vec::new(),
                    lines: None,
                    digest: 0,
                },
                learned: Some(LearnedCommand {
                    server: 0,
                    connection: 0,
                    database: 0,
                    delay_ms: 0,
                    words: vec![name.to_owned()],
                    keys: Vec::new(),
                }),
            }))
        });
        let learned = summarize(exchanges)
            .commands
            .into_iter()
            .flat_map(|it| it.words);
        assert_eq!(
            Vec::from_iter(learned),
            ["INCR", "INCR", "GET", "INCR", "GET"]
        );
    }
}
