//! Gives the replies and the streams of one test the keys by which they are found in another run.

use std::collections::{BTreeMap, BTreeSet};

use rebound_engine::Time;
use rebound_sim::real::test_suite::{LearnedCommand, RecordedTest, SuiteReply};
use rebound_sim::results::Cause;
use rebound_sim::trace::ReplicatedCommand;

use crate::hosted::checks::exchanges::digest;

/// The most commands that are learned from one test, and the most with one name and length.
const MAX_LEARNED: usize = 80;
const MAX_ALIKE: u32 = 16;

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
    Line(u32),
}

pub(super) fn summarize(activities: impl Iterator<Item = SuiteActivity>) -> RecordedTest {
    let (mut test, mut exchanges) = (RecordedTest::default(), Vec::new());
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
            SuiteActivity::Line(id) => _ = test.lines.insert(id),
        }
    }
    exchanges.sort_by_key(|exchange| exchange.number);
    // Other workers start servers too, so only the order of this test's servers is the same in all runs.
    let servers = BTreeSet::from_iter(exchanges.iter().map(|exchange| exchange.server));
    let rank = |server| servers.range(..server).count();
    let (mut inputs, mut polled, mut alike, mut previous) =
        (0, BTreeSet::new(), BTreeMap::new(), None);
    for exchange in exchanges {
        let request = (rank(exchange.server), exchange.request_digest);
        // A test polls as often as the schedule makes it, so only the last of those replies counts.
        if exchange.may_write {
            polled.clear();
        }
        if polled.insert(request) {
            inputs = digest((inputs, request));
        }
        if let Some(mut command) = exchange
            .learned
            .filter(|_| test.commands.len() < MAX_LEARNED)
        {
            let count = alike
                .entry((exchange.reply.name.clone(), command.words.len()))
                .or_insert(0);
            *count += 1;
            if *count <= MAX_ALIKE {
                let delay = exchange.sent_at.since(
                    previous
                        .replace(exchange.sent_at)
                        .unwrap_or(exchange.sent_at),
                );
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
