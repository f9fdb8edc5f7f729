//! Prints a line for each notable event, such as a fault, while `rebound serve` runs.

use std::cell::Cell;
use std::collections::BTreeMap;

use rebound_engine::{Duration, Time};
use rebound_sim::client::ClientId;
use rebound_sim::trace::{Record, Sink};
use rebound_sim::valkey::{Addr, Reply};
use rebound_view::{FocusedNarrator, RunState, StoryFilter, StoryKind, StoryLine};

use crate::bridge::{DeliveredReply, execution_plan};
use crate::classify::is_data_command;
use crate::config::SessionConfig;
use crate::observer::TrafficObserver;
use crate::traffic::name;

/// The minimum interval between identical lines about a client.
const REPEAT_INTERVAL: Duration = Duration::secs(1);
/// The limit on distinct lines about clients.
const MAX_TOPICS: usize = 100;

/// The receiver of lines. It is cleared when the session ends, although the scenario runs on.
pub(super) type LineSink<'a> = Cell<Option<&'a dyn Fn(StoryLine)>>;

/// A sink that reports node, operator and fault events, as `rebound replay` does.
pub(super) struct ServerEventPrinter<'a> {
    run: RunState,
    story: FocusedNarrator<()>,
    line_sink: &'a LineSink<'a>,
}

impl<'a> ServerEventPrinter<'a> {
    pub(super) fn new(config: &SessionConfig, line_sink: &'a LineSink<'a>, from: Time) -> Self {
        let plan = execution_plan(config);
        let filter = StoryFilter {
            kinds: vec![StoryKind::Node, StoryKind::Operator, StoryKind::Fault],
            from,
            ..StoryFilter::story(vec![ClientId(0)])
        };
        ServerEventPrinter {
            run: RunState::new(&plan, config.version),
            story: FocusedNarrator::new(&plan, filter, None),
            line_sink,
        }
    }
}

impl Sink for ServerEventPrinter<'_> {
    fn record(&mut self, record: &Record) {
        if let Some(emit_line) = self.line_sink.get() {
            self.run.observe(record);
            (self.story).render(&self.run, (record, ()), |line, ()| emit_line(line.clone()));
        }
    }
}

/// A rate-limited report of the errors and redirects that clients get, and of the nodes that serve
/// them.
#[derive(Default)]
pub(super) struct RateLimitedReplyPrinter {
    /// By client, listener and error code: the time of the last line, and the number suppressed
    /// since.
    topics: BTreeMap<(String, Addr, Option<String>), (Time, u64)>,
}

impl RateLimitedReplyPrinter {
    /// Returns the line for a reply to a data command, unless a line on its topic is still recent.
    pub(super) fn story_line(
        &mut self,
        config: &SessionConfig,
        facts: &TrafficObserver,
        delivered: &DeliveredReply,
    ) -> Option<StoryLine> {
        let connection = facts.connection(delivered.connection);
        let error = facts.texts.reply(delivered.call)?.strip_prefix('-');
        let code = error.and_then(|error| error.split(' ').next());
        if !is_data_command(delivered.kind) {
            return None;
        }

        let client_label = connection
            .identity
            .label()
            .map_or("a client".to_owned(), name);
        let topic = (
            client_label.clone(),
            connection.address,
            code.map(str::to_owned),
        );
        let has_room = self.topics.len() < MAX_TOPICS;
        let skipped = match self.topics.get_mut(&topic) {
            None if has_room => 0,
            None => return None,
            // A success is printed once, and an error once in each interval.
            Some((printed_at, skipped))
                if code.is_none() || facts.now.since(*printed_at) < REPEAT_INTERVAL =>
            {
                *skipped += 1;
                return None;
            }
            Some((_, skipped)) => *skipped,
        };
        self.topics.insert(topic, (facts.now, 0));

        let server = config.name(connection.address);
        let request = facts.texts.request(delivered.call)?;
        let mut words = match (delivered.reply, code) {
            (Reply::Redirect(redirect), _) => {
                let to = config.name(redirect.to);
                let kind = &redirect.kind;
                format!("is redirected from {server} to {to} (-{kind}): {request}")
            }
            (_, Some(code)) => format!("gets -{code} from {server}: {request}"),
            (_, None) => format!("is served by {server} for the first time: {request}"),
        };
        if skipped > 0 {
            words += &format!("; {skipped} more since the last such line");
        }
        Some(StoryLine {
            at_ns: facts.now.nanos(),
            kind: StoryKind::Command,
            who: client_label,
            other: Some(server.to_owned()),
            command: None,
            bounce: false,
            outcome: None,
            target: None,
            words,
        })
    }
}
