//! The story of a run: its trace as English sentences, one line per event.
//!
//! A [`StoryFilter`] selects the records, and the [`RunState`] supplies the context, such as a
//! node's previous role. [`NarratingSink`] connects the three to a run.

mod bystanders;
mod client;
mod cluster;
mod focused;
mod losses;
mod phrases;
mod process;
mod repetitions;
mod sentences;
mod sink;
mod stream_folding;
#[cfg(test)]
mod tests;

use std::borrow::Cow;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::format::DescriptionBuffer;
use crate::run::RunState;
pub(crate) use bystanders::{EventGroupId, EventGrouper, EventGroupingDecision};
pub use focused::FocusedNarrator;
pub(crate) use losses::{describe_loss, packet_name};
use rebound_engine::Time;
use rebound_net::{HostId, TcpEvent};
use rebound_sim::client::{ClientEvent, ClientId};
use rebound_sim::scenario::{DisplayNames, HostRole, escape};
use rebound_sim::sentinel::InstanceId;
use rebound_sim::trace::{Event, Record};
use rebound_sim::valkey::{Addr, GateVerdict, NodeId, ServerEvent};
use sentences::EventSentenceWriter;
pub(crate) use sentences::{is_handshake, operator_command};
pub use sink::{NarratingSink, StoryLineOutput};
pub(crate) use stream_folding::REDIRECTS_SHOWN;
use stream_folding::{RepeatedEventCondenser, StoryFoldDecision};
use strum::{EnumCount, IntoStaticStr, VariantArray};

/// The category of a story line.
#[derive(
    Copy,
    Clone,
    Debug,
    PartialEq,
    Eq,
    PartialOrd,
    Ord,
    Serialize,
    Deserialize,
    JsonSchema,
    EnumCount,
    VariantArray,
    IntoStaticStr,
)]
#[serde(rename_all = "kebab-case")]
#[strum(serialize_all = "kebab-case")]
pub enum StoryKind {
    /// A node's role, link or failover state changes, or it runs postponed commands again.
    Node,
    /// Messages of replication handshakes and hand-overs.
    Handshake,
    /// The operator's commands, and Sentinel's observations and decisions.
    Operator,
    /// Faults and lost packets.
    Fault,
    /// Applications' commands, redirects and outcomes.
    Command,
    /// A server's decision to pass, redirect, postpone or reject a command.
    Gate,
    /// Connections.
    Connection,
    /// Every other message.
    Message,
    /// A turning point found by `rebound cause`.
    Cause,
    /// A line of a real server's log.
    Log,
}

impl StoryKind {
    /// Every kind.
    pub const ALL: [StoryKind; StoryKind::COUNT] = *StoryKind::VARIANTS.first_chunk().unwrap();

    /// Returns the name used in JSON and on the command line.
    pub fn name(self) -> &'static str {
        self.into()
    }
}

/// A selection of the records that a story or diagram shows.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StoryFilter {
    /// Clients whose events are shown; absent for all. Events between nodes are shown whichever
    /// clients are selected.
    pub clients: Option<Vec<ClientId>>,
    /// Shows only events that involve one of these nodes; `None` for all.
    pub nodes: Option<Vec<NodeId>>,
    /// The inclusive start of the time window.
    pub from: Time,
    /// The exclusive end of the time window.
    pub until: Time,
    /// The kinds to show.
    pub kinds: Vec<StoryKind>,
    /// Omits routine events and folds long redirect chains into one line.
    pub condensed: bool,
}

impl StoryFilter {
    /// Returns a filter that shows every record.
    pub fn all() -> StoryFilter {
        StoryFilter {
            clients: None,
            nodes: None,
            from: Time::ZERO,
            until: Time::NEVER,
            kinds: StoryKind::ALL.to_vec(),
            condensed: false,
        }
    }

    /// Returns a condensed filter for nodes, the operator, faults and the commands of `clients`.
    pub fn story(clients: Vec<ClientId>) -> StoryFilter {
        let is_shown = |kind: &StoryKind| *kind != StoryKind::Message;
        StoryFilter {
            clients: Some(clients),
            kinds: StoryKind::ALL.into_iter().filter(is_shown).collect(),
            condensed: true,
            ..StoryFilter::all()
        }
    }

    /// Returns `true` if the filter shows `record`, which `run` has just observed.
    pub(super) fn selects(&self, run: &RunState, record: &Record) -> bool {
        self.accepts(
            record.at,
            &filter_key(run.names(), &record.event),
            run.names(),
        )
    }

    fn accepts(&self, at: Time, scope: &EventFilterKey, names: DisplayNames<'_>) -> bool {
        let hosts = [Some(scope.subject), scope.other_host];
        at >= self.from
            && at < self.until
            && self.matches_kind_and_hosts(scope.kind, hosts.into_iter().flatten(), names)
    }

    /// Returns `true` if the filter shows events of this kind and these hosts, ignoring the time.
    pub(super) fn matches_kind_and_hosts(
        &self,
        kind: StoryKind,
        hosts: impl Iterator<Item = HostId> + Clone,
        names: DisplayNames<'_>,
    ) -> bool {
        let at_node = |node: &NodeId| {
            let mut hosts = hosts.clone();
            hosts.any(|host| names.role(host) == HostRole::Node(*node))
        };
        let chosen = |clients: &Vec<ClientId>| {
            hosts.clone().all(|host| match names.role(host) {
                HostRole::Node(_) | HostRole::Operator | HostRole::Sentinel(_) => true,
                HostRole::Client(client) => clients.contains(&client),
            })
        };
        self.kinds.contains(&kind)
            && (kind != StoryKind::Node || names.has_servers())
            && self.clients.as_ref().is_none_or(chosen)
            && self
                .nodes
                .as_ref()
                .is_none_or(|nodes| nodes.iter().any(at_node))
    }
}

/// One line of a story: `rebound replay --format json` prints one such object a line.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct StoryLine {
    /// The time, in nanoseconds of virtual time.
    pub at_ns: u64,
    /// The line's category.
    pub kind: StoryKind,
    /// The host that is the subject of the sentence.
    pub who: String,
    /// The other host involved.
    pub other: Option<String>,
    /// The client's number for the command.
    pub command: Option<u32>,
    /// True for a redirect to a node that has already redirected the command.
    pub bounce: bool,
    /// The outcome of the command that the line ends: `served`, or the code under which `errors` of
    /// a run counts it, such as `READONLY` or `TIMEOUT`. Missing in other lines.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub outcome: Option<Cow<'static, str>>,
    /// The node or the host name that a redirect names, in the lines in which a server sends that
    /// redirect and a client acts on it. Missing in other lines.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub target: Option<String>,
    /// The rest of the sentence, to be read after `who`.
    pub words: String,
}

impl StoryLine {
    /// Returns a line that involves no other host and no command.
    pub fn new(at: Time, kind: StoryKind, who: impl Into<String>, words: String) -> StoryLine {
        StoryLine {
            at_ns: at.nanos(),
            kind,
            who: who.into(),
            other: None,
            command: None,
            bounce: false,
            outcome: None,
            target: None,
            words,
        }
    }
}

/// A record's category and hosts, which are enough to filter it.
struct EventFilterKey {
    kind: StoryKind,
    subject: HostId,
    other_host: Option<HostId>,
}

/// A story line whose allocations are reused for the next one.
#[derive(Clone)]
pub(crate) struct StoryLineBuffer {
    line: StoryLine,
    /// Keeps the allocation of `other` while the line has none.
    spare_other: String,
    /// Does the same for `target`.
    spare_target: String,
}

impl Default for StoryLineBuffer {
    fn default() -> StoryLineBuffer {
        let line = StoryLine::new(Time::ZERO, StoryKind::Node, "", String::with_capacity(64));
        StoryLineBuffer {
            line,
            spare_other: String::new(),
            spare_target: String::new(),
        }
    }
}

impl StoryLineBuffer {
    /// Like [`render_line`], without allocating.
    pub(crate) fn render(&mut self, run: &RunState, record: &Record) -> &StoryLine {
        let scope = filter_key(run.names(), &record.event);
        write_line(run, record, &scope, true, self);
        &self.line
    }
}

/// A renderer of trace records as story lines.
///
/// It holds the lines that condensing has deferred or counted, so a clone continues from the same
/// point.
#[derive(Clone, Default)]
pub struct Story {
    condenser: RepeatedEventCondenser,
    line_buffer: StoryLineBuffer,
}

impl Story {
    /// Returns the lines for `record`, which `run` must have just observed.
    ///
    /// There are none if `filter` rejects or defers the record, and several if deferred lines are
    /// due. Their times never decrease.
    pub fn render(
        &mut self,
        run: &RunState,
        record: &Record,
        filter: &StoryFilter,
    ) -> Vec<StoryLine> {
        let scope = filter_key(run.names(), &record.event);
        let admitted = filter.accepts(record.at, &scope, run.names());
        let lines = match (admitted, filter.condensed) {
            (true, false) => vec![new_line(run, record, &scope, false)],
            (true, true) => self.condensed_lines(run, record, &scope, filter),
            (false, _) => self.flush_redirects(run, &record.event),
        };
        if let Event::Client(client, ClientEvent::Ended { command, .. }) = record.event {
            self.condenser.forget(client, command);
        }
        lines
    }

    /// Like [`render`](Self::render), but lends each line to `take`. Without condensing, this
    /// reuses one buffer instead of allocating.
    pub fn render_each(
        &mut self,
        run: &RunState,
        record: &Record,
        filter: &StoryFilter,
        mut take: impl FnMut(&StoryLine),
    ) {
        if filter.condensed {
            return self.render(run, record, filter).iter().for_each(take);
        }
        let scope = filter_key(run.names(), &record.event);
        if filter.accepts(record.at, &scope, run.names()) {
            write_line(run, record, &scope, false, &mut self.line_buffer);
            take(&self.line_buffer.line);
        }
    }

    /// Returns the deferred lines and a line for `text` from a real server's log or a program.
    pub fn render_log(
        &mut self,
        run: &RunState,
        (at, host): (Time, HostId),
        text: &str,
        filter: &StoryFilter,
    ) -> Vec<StoryLine> {
        let program = run.names().program(host);
        // A program's output belongs to none of its clients, so it appears whichever are followed.
        let hosts = program.is_none().then_some(host).into_iter();
        if !(filter.from..filter.until).contains(&at)
            || !filter.matches_kind_and_hosts(StoryKind::Log, hosts, run.names())
        {
            return Vec::new();
        }
        let (who, verb) = program.map_or((run.host_name(host), "logs: "), |name| (name, ""));
        let mut lines = self.finish(run);
        let words = format!("{verb}{}", escape(text));
        lines.push(StoryLine::new(at, StoryKind::Log, who, words));
        lines
    }

    /// Returns the deferred lines. Call this when the run has ended.
    pub fn finish(&mut self, run: &RunState) -> Vec<StoryLine> {
        self.condenser.flush(run)
    }

    /// Flushes the folded redirects of a command whose end is filtered out.
    fn flush_redirects(&mut self, run: &RunState, event: &Event) -> Vec<StoryLine> {
        if let Event::Client(client, ClientEvent::Ended { command, .. }) = *event
            && self.condenser.has_unreported_redirects(client, command)
        {
            self.finish(run)
        } else {
            Vec::new()
        }
    }

    /// Returns the lines that a condensed story shows for a record: none if it is folded, and
    /// otherwise what was folded before it, followed by its own.
    fn condensed_lines(
        &mut self,
        run: &RunState,
        record: &Record,
        scope: &EventFilterKey,
        filter: &StoryFilter,
    ) -> Vec<StoryLine> {
        let action = self.condenser.fold_decision(record, run);
        // Folded events are summarized in a `Command` line. If the filter hides those, show the
        // events instead.
        let shows_summaries = filter.kinds.contains(&StoryKind::Command);
        match action {
            StoryFoldDecision::Omit if shows_summaries || !concerns_client(run, scope) => {
                return Vec::new();
            }
            StoryFoldDecision::Defer(client, command) if shows_summaries => {
                let line = new_line(run, record, scope, true);
                self.condenser.defer(client, command, line);
                return Vec::new();
            }
            StoryFoldDecision::CountServed(client, command) => {
                self.condenser.count_served(client, command, record.at);
                return Vec::new();
            }
            StoryFoldDecision::CountRedirect(client, command, from, to) => {
                let line = || new_line(run, record, scope, true);
                self.condenser.count_redirect(
                    (client, command),
                    (from, to),
                    record.at,
                    run.names(),
                    line,
                );
                return Vec::new();
            }
            StoryFoldDecision::Omit | StoryFoldDecision::Defer(..) | StoryFoldDecision::Show => {}
        }

        let mut lines = self.finish(run);
        lines.push(new_line(run, record, scope, true));
        if let Event::Client(client, ClientEvent::Hop { command, hops, .. }) = record.event {
            self.condenser.begin_chain(client, command, hops);
        }
        lines
    }
}

fn concerns_client(run: &RunState, scope: &EventFilterKey) -> bool {
    let hosts = [Some(scope.subject), scope.other_host];
    let mut hosts = hosts.into_iter().flatten();
    hosts.any(|host| run.client_at(host).is_some())
}

/// Returns the kind of an event and the hosts that it involves, by which a filter selects it.
fn filter_key(names: DisplayNames<'_>, event: &Event) -> EventFilterKey {
    let is_node = |host: HostId| matches!(names.role(host), HostRole::Node(_));
    let node_host = |node: NodeId| HostId(u32::from(node.0));
    let client_host = |client: ClientId| names.client_host(client);
    let scope = |kind, subject, other| EventFilterKey {
        kind,
        subject,
        other_host: other,
    };

    match *event {
        Event::Net(
            TcpEvent::Dialled { from, to, .. }
            | TcpEvent::Connected { from, to, .. }
            | TcpEvent::ConnectFailed { from, to, .. },
        ) => scope(StoryKind::Connection, from, Some(to)),
        Event::Net(TcpEvent::Closed { from, to, .. }) => {
            scope(StoryKind::Connection, to, Some(from))
        }
        Event::Net(TcpEvent::Delivered {
            from, to, message, ..
        }) => {
            let is_forwarded = message.number().is_some();
            let kind = if is_node(from) && is_node(to) && is_handshake(message) && !is_forwarded {
                StoryKind::Handshake
            } else {
                StoryKind::Message
            };
            scope(kind, to, Some(from))
        }
        Event::Node(
            node,
            ServerEvent::Gate { peer, .. }
            | ServerEvent::Repeated { peer, .. }
            | ServerEvent::Published { peer, .. },
        ) => scope(StoryKind::Gate, node_host(node), Some(peer)),
        Event::Node(node, ServerEvent::Resync { peer, .. }) => {
            scope(StoryKind::Node, node_host(node), Some(peer))
        }
        Event::Node(
            node,
            ServerEvent::Released { .. }
            | ServerEvent::Role { .. }
            | ServerEvent::Failover { .. }
            | ServerEvent::Cluster(_)
            | ServerEvent::Process(_),
        ) => scope(StoryKind::Node, node_host(node), None),
        Event::Node(node, ServerEvent::Operator { .. }) => {
            scope(StoryKind::Operator, node_host(node), None)
        }
        Event::Sentinel {
            by, what, about, ..
        } => {
            let kind = if what.is_process_event() {
                StoryKind::Fault
            } else {
                StoryKind::Operator
            };
            let sentinel = names.party_host(InstanceId::Sentinel(by));
            scope(kind, sentinel, Some(names.party_host(about)))
        }
        Event::Client(
            client,
            ClientEvent::Issued { .. }
            | ClientEvent::Element { .. }
            | ClientEvent::Ended { .. }
            | ClientEvent::Heard { .. }
            | ClientEvent::SubscriptionLost { .. },
        ) => scope(StoryKind::Command, client_host(client), None),
        Event::Client(
            client,
            ClientEvent::Hop { from, .. } | ClientEvent::Ignored { from, .. },
        ) => scope(
            StoryKind::Command,
            client_host(client),
            Some(node_host(from)),
        ),
        Event::Fault { from, to, .. } => scope(StoryKind::Fault, from, (from != to).then_some(to)),
    }
}

/// Returns the line for `record`, which `run` must have just observed, unfiltered and in the short
/// wording of a condensed story.
pub fn render_line(run: &RunState, record: &Record) -> StoryLine {
    let scope = filter_key(run.names(), &record.event);
    new_line(run, record, &scope, true)
}

/// Returns the host that is an event's subject, and the other host involved.
pub(super) fn hosts_involved(run: &RunState, event: &Event) -> (HostId, Option<HostId>) {
    let scope = filter_key(run.names(), event);
    (scope.subject, scope.other_host)
}

fn new_line(run: &RunState, record: &Record, scope: &EventFilterKey, condensed: bool) -> StoryLine {
    let mut line_buffer = StoryLineBuffer::default();
    write_line(run, record, scope, condensed, &mut line_buffer);
    line_buffer.line
}

/// Sets an optional field of a line. While the field is empty, `spare` keeps its allocation.
fn overwrite(field: &mut Option<String>, value: Option<&str>, spare: &mut String) {
    if let Some(value) = value {
        let text = field.get_or_insert_with(|| std::mem::take(spare));
        text.clear();
        text.push_str(value);
    } else if let Some(text) = field.take() {
        *spare = text;
    }
}

/// Returns the address in the redirect that a server sends or a client acts on.
fn redirect_target(names: DisplayNames<'_>, event: &Event) -> Option<Addr> {
    match *event {
        Event::Node(
            _,
            ServerEvent::Gate {
                verdict: GateVerdict::Redirected(_, to),
                ..
            },
        )
        | Event::Client(_, ClientEvent::Ignored { to, .. }) => Some(to),
        Event::Client(
            client,
            ClientEvent::Hop {
                command, hops, to, ..
            },
        ) => {
            // The hop of a real client leads to where it went, whatever the redirect said.
            let observed = names
                .visit()
                .and_then(|clients| clients.command_hops(client, command).get(hops as usize - 1));
            Some(observed.map_or(to, |hop| hop.named))
        }
        Event::Net(_)
        | Event::Node(..)
        | Event::Client(..)
        | Event::Sentinel { .. }
        | Event::Fault { .. } => None,
    }
}

/// Overwrites `line_buffer` with the line for `record`, reusing its strings.
fn write_line(
    run: &RunState,
    record: &Record,
    scope: &EventFilterKey,
    condensed: bool,
    line_buffer: &mut StoryLineBuffer,
) {
    let StoryLineBuffer {
        line,
        spare_other,
        spare_target,
    } = line_buffer;
    line.at_ns = record.at.nanos();
    line.kind = scope.kind;
    line.who.clear();
    line.who.push_str(run.host_name(scope.subject));

    let other = scope.other_host.map(|host| run.host_name(host));
    overwrite(&mut line.other, other, spare_other);
    let target = redirect_target(run.names(), &record.event);
    let target = target.map(|address| run.names().host_at(address));
    overwrite(&mut line.target, target, spare_target);

    line.outcome = None;
    if let Event::Client(_, ClientEvent::Ended { outcome, .. }) = record.event {
        line.outcome = Some(outcome.code().unwrap_or("served").into());
    }

    (line.command, line.bounce) = match record.event {
        Event::Client(
            _,
            ClientEvent::Issued { command, .. }
            | ClientEvent::Ignored { command, .. }
            | ClientEvent::Element { command, .. }
            | ClientEvent::Ended { command, .. },
        ) => (Some(command), false),
        Event::Client(
            _,
            ClientEvent::Hop {
                command, bounce, ..
            },
        ) => (Some(command), bounce),
        Event::Node(_, ServerEvent::Gate { .. }) => {
            (run.links.attempt.map(|attempt| attempt.number), false)
        }
        Event::Net(_)
        | Event::Node(..)
        | Event::Client(_, ClientEvent::Heard { .. } | ClientEvent::SubscriptionLost { .. })
        | Event::Sentinel { .. }
        | Event::Fault { .. } => (None, false),
    };

    let names = run.names().quoted();
    let writer = EventSentenceWriter {
        names,
        run,
        condensed,
    };
    let buffer = &mut line.words;
    buffer.clear();
    let errors = &run.error_texts;
    writer.append_to(
        record,
        &mut DescriptionBuffer {
            names,
            errors,
            buffer,
        },
    );
}
