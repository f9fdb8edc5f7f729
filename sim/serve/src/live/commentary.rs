//! A line for each event worth telling, while a session runs.

use std::cell::Cell;
use std::collections::BTreeMap;

use rebound_engine::{Duration, Time};
use rebound_sim::client::ClientId;
use rebound_sim::trace::{Record, Sink};
use rebound_sim::valkey::{Addr, Reply};
use rebound_view::{Filter, Run, Story, StoryKind, StoryLine};

use crate::hindsight::name;
use crate::session::Recorded;
use crate::setting::Setting;
use crate::transcript::{Connection, Exchange};

/// How often the same is said again of a client.
const REPEATED_AFTER: Duration = Duration::secs(1);
/// Different things that are said of clients at most.
const MOST_TOPICS: usize = 100;

/// Whom lines are told. What the scenario does after the session's end is told to nobody.
pub(super) type Audience<'a> = Cell<Option<&'a dyn Fn(StoryLine)>>;

/// Tells what nodes, operators and faults do, as `rebound replay` does.
pub(super) struct OfServers<'a> {
    run: Run,
    story: Story,
    filter: Filter,
    audience: &'a Audience<'a>,
}

impl<'a> OfServers<'a> {
    pub(super) fn new(setting: &Setting, audience: &'a Audience<'a>, from: Time) -> Self {
        OfServers {
            run: Run::new(&Recorded::nothing(setting), setting.behaviour),
            story: Story::default(),
            filter: Filter {
                kinds: vec![StoryKind::Node, StoryKind::Operator, StoryKind::Fault],
                from,
                ..Filter::story(vec![ClientId(0)])
            },
            audience,
        }
    }
}

impl Sink for OfServers<'_> {
    fn record(&mut self, record: &Record) {
        if let Some(tell) = self.audience.get() {
            self.run.observe(record);
            self.story
                .tell(&self.run, record, &self.filter)
                .into_iter()
                .for_each(tell);
        }
    }
}

/// Tells which errors and redirects clients get, and who serves them.
#[derive(Default)]
pub(super) struct OfClients {
    /// By client, listener and error code: when it was told last, and how often it came since.
    topics: BTreeMap<(String, Addr, Option<String>), (Time, u64)>,
}

impl OfClients {
    pub(super) fn line(
        &mut self,
        setting: &Setting,
        connection: &Connection,
        exchange: &Exchange,
    ) -> Option<StoryLine> {
        let ((moment, reply), code) = (exchange.answer?, exchange.error_code());
        if !exchange.is_about_data() {
            return None;
        }
        let who = connection
            .client
            .label()
            .map_or("a client".to_owned(), name);
        let topic = (
            who.clone(),
            connection.client.address,
            code.map(str::to_owned),
        );
        let has_room = self.topics.len() < MOST_TOPICS;
        let more = match self.topics.get_mut(&topic) {
            None => has_room.then_some(0)?,
            Some((told, more)) if code.is_none() || moment.at.since(*told) < REPEATED_AFTER => {
                *more += 1;
                return None;
            }
            Some((_, more)) => *more,
        };
        self.topics.insert(topic, (moment.at, 0));
        let (server, said) = (setting.name(connection.client.address), exchange.said());
        let mut words = match (reply, code) {
            (Reply::Redirect(redirect), _) => {
                let to = setting.name(redirect.to);
                format!(
                    "is redirected from {server} to {to} (-{}): {said}",
                    redirect.kind
                )
            }
            (_, Some(code)) => format!("gets -{code} from {server}: {said}"),
            (_, None) => format!("is served by {server} for the first time: {said}"),
        };
        if more > 0 {
            words += &format!("; {more} more since the last such line");
        }
        Some(StoryLine {
            at_ns: moment.at.nanos(),
            kind: StoryKind::Command,
            who,
            other: Some(server.to_owned()),
            command: None,
            bounce: false,
            words,
        })
    }
}
