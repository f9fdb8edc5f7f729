//! Turns an event order found by the model checker into a simulator run with concrete times.
//!
//! An interleaving only orders events, whereas a run has times and a named random choice for each
//! segment's delay. So each step is assigned a time, and each segment the delay that makes it
//! arrive then. The run's own checks decide whether it reproduces the violation.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

use rebound_engine::{ChoiceValue, Duration, RandomChoiceName, Schedule, Time};
use rebound_net::{ConnId, HostId, TcpEvent};
use rebound_pool::panics::catch_panic;
use rebound_sim::ScenarioRunner;
use rebound_sim::results::{CheckId, RunReport};
use rebound_sim::scenario::{spell_out, validate_document};
use rebound_sim::trace::{Event, OutgoingMessage, Record, Sink, TraceLevel};
use rebound_sim::valkey::Message;
use serde_json::Value;

use crate::model::ScenarioStateSpace;
use crate::scenario::{START_TIME, UntimedScenario};
use crate::state::ModelCheckerState;
use crate::step::SearchStep;
use crate::transition::ExploredNetworkEvent;
use crate::wire::{ConnectionDirection, ConnectionOpener, InFlightPayload};

/// The intervals between consecutive steps to try, in turn.
const GAPS: [Duration; 3] = [
    Duration::millis(1),
    Duration::micros(500),
    Duration::millis(3),
];

/// The event limit for the probe runs that find out when a segment is sent.
const PROBE_EVENTS: u64 = 20_000;
/// The event limit for the confirming run.
const MAX_EVENTS: u64 = 1_000_000;

/// The time after the last step at which undelivered segments arrive.
const LATE_ARRIVAL: Duration = Duration::millis(300);

/// An interleaving, with the connection events of each step and of the start-up.
pub(crate) struct InterleavingWithNetEvents {
    pub steps: Vec<SearchStep>,
    /// The events that led to each of `states`.
    events: Vec<Vec<ExploredNetworkEvent>>,
    /// The state before each step, and the final state.
    pub states: Vec<ModelCheckerState>,
    /// The clients, in the order in which they start.
    begun: Vec<u8>,
}

/// Returns a seed-independent scenario whose run takes `path` and violates `check`, if one is
/// found.
pub(crate) fn confirm(
    untimed: &UntimedScenario,
    path: &InterleavingWithNetEvents,
    check: CheckId,
) -> Option<Value> {
    GAPS.iter().find_map(|gap| {
        let timing = TimedInterleaving::new(untimed, path, *gap);
        let mut scenario = timing.timed_scenario(check);
        spell_out(&mut scenario);
        let choices = timing.delay_choices(&scenario)?;
        let (report, _) = run_with_choices(&mut limited_runner(&scenario, MAX_EVENTS)?, &choices)?;
        scenario["choices"] = serde_json::to_value(&choices).ok()?;
        let shown = report.found().any(|found| found == check.name());
        shown.then_some(scenario)
    })
}

/// A sink that records the connections and messages of a run.
#[derive(Default)]
struct SentMessageLog {
    dialled: Vec<(HostId, HostId, ConnId)>,
    sent: Vec<OutgoingMessage>,
}

impl Sink for SentMessageLog {
    fn wants(&self) -> TraceLevel {
        TraceLevel::Sendings
    }

    fn record(&mut self, record: &Record) {
        if let Event::Net(TcpEvent::Dialled { conn, from, to }) = record.event {
            self.dialled.push((from, to, conn));
        }
    }

    fn sent(&mut self, sending: &OutgoingMessage) {
        self.sent.push(*sending);
    }
}

/// Returns a runner for `scenario` that stops after `events` events.
fn limited_runner(scenario: &Value, events: u64) -> Option<ScenarioRunner> {
    let mut plan = validate_document(scenario, "explored.json").ok()?;
    plan.limits.max_events = plan.limits.max_events.min(events);
    let version = plan.version;
    Some(ScenarioRunner::new(Arc::new(plan), version))
}

/// Runs with `choices`. Returns `None` if the model panics.
fn run_with_choices(
    runner: &mut ScenarioRunner,
    choices: &Schedule,
) -> Option<(RunReport, SentMessageLog)> {
    let mut log = SentMessageLog::default();
    let report = catch_panic(|| runner.follow(0, choices, &mut log)).ok()?;
    Some((report, log))
}

/// Returns a key that matches a message of the exploration with its counterpart in the run.
fn message_match_key(message: Message) -> (Option<u32>, std::mem::Discriminant<Message>, u64) {
    let what = std::mem::discriminant(&message);
    match message {
        Message::Request(request) => (
            Some(request.tag.word()),
            what,
            request.command.kind() as u64,
        ),
        Message::Reply { tag, .. } => (Some(tag.word()), what, 0),
        Message::Stream(entry) => (None, what, entry.end.bytes()),
        Message::Snapshot(_) | Message::Bus(_) | Message::Bytes { .. } => (None, what, 0),
    }
}

/// A segment that must arrive at the time `at`.
struct PlannedSegmentArrival {
    wire: u32,
    direction: ConnectionDirection,
    payload: InFlightPayload,
    /// The number of earlier payloads with the same key.
    number: usize,
    /// The approximate time of sending.
    sent_at: Time,
    at: Time,
}

pub(crate) struct TimedInterleaving<'t> {
    pub scenario: &'t UntimedScenario,
    pub path: &'t InterleavingWithNetEvents,
    pub times: Vec<Time>,
    /// The group name of each client that starts.
    pub names: Vec<Option<String>>,
}

impl<'t> TimedInterleaving<'t> {
    /// Names the clients that begin, and gives each step a time at least `gap` after the last.
    fn new(
        scenario: &'t UntimedScenario,
        path: &'t InterleavingWithNetEvents,
        gap: Duration,
    ) -> TimedInterleaving<'t> {
        let mut times = Vec::new();
        let mut last = START_TIME;
        for state in &path.states[1..] {
            last = (last + gap).max(state.now);
            times.push(last);
        }

        // The first client of a group has the group's name, and the others are numbered from 2.
        let mut names = vec![None; scenario.clients.len()];
        for &client in &path.begun {
            let client = usize::from(client);
            let group = scenario.clients[client].group;
            let name = &scenario.plan.groups[group].name;
            let first = scenario
                .clients
                .iter()
                .position(|other| other.group == group);
            names[client] = Some(match client - first.unwrap_or(client) {
                0 => name.clone(),
                more => format!("{name}-{}", more + 1),
            });
        }

        TimedInterleaving {
            scenario,
            path,
            times,
            names,
        }
    }

    /// Returns the delays that make each segment arrive on time.
    fn delay_choices(&self, scenario: &Value) -> Option<Schedule> {
        let mut runner = limited_runner(scenario, PROBE_EVENTS)?;
        let mut schedule = self.command_choices();
        for arrival in self.planned_arrivals() {
            let (_, log) = run_with_choices(&mut runner, &schedule)?;
            if let Some((name, sent)) = self.segment_delay_choice(&arrival, &log) {
                let delay = ChoiceValue::Time(arrival.at.since(sent));
                schedule.choices.insert(name, delay);
            }
        }
        Some(schedule)
    }

    /// Returns the choices that select the clients' commands.
    fn command_choices(&self) -> Schedule {
        let mut choices = BTreeMap::new();
        for step in &self.path.steps {
            let SearchStep::Begin {
                client,
                mut program,
                ..
            } = *step
            else {
                continue;
            };
            let kinds = self.scenario.clients[usize::from(client)].specs.len() as u32;
            for number in 1..=u32::from(self.scenario.bounds.commands) {
                if program % kinds > 0 {
                    let name = RandomChoiceName {
                        subject: self.client_name(client).into(),
                        what: "kind".into(),
                        part: None,
                        number,
                    };
                    choices.insert(name, ChoiceValue::Number((program % kinds).into()));
                }
                program /= kinds;
            }
        }
        Schedule { choices }
    }

    /// Returns the segments that steps deliver, and the undelivered ones, which arrive after the
    /// end.
    fn planned_arrivals(&self) -> Vec<PlannedSegmentArrival> {
        // The segments in flight, by connection and direction.
        let mut in_flight: BTreeMap<(u32, ConnectionDirection), VecDeque<PlannedSegmentArrival>> =
            BTreeMap::new();
        let mut sent = Vec::new();
        let mut arrivals = Vec::new();
        let end = self.times.last().map_or(START_TIME, |last| *last) + LATE_ARRIVAL;

        let path = self.path;
        let initial = path.events[0]
            .iter()
            .map(|event| (Time::ZERO, false, event));
        let steps = path.steps.iter().zip(&self.times).zip(&path.events[1..]);
        let steps = steps.flat_map(|((step, at), events)| {
            let delivers = matches!(step, SearchStep::Deliver(..));
            // Further arrivals within the same step need no delay of their own.
            events
                .iter()
                .enumerate()
                .map(move |(index, event)| (*at, delivers && index == 0, event))
        });

        for (at, is_step, event) in initial.chain(steps) {
            match *event {
                ExploredNetworkEvent::Made(..) => {}
                ExploredNetworkEvent::Sent(wire, direction, payload, starts_segment) => {
                    let message_kind = match payload {
                        InFlightPayload::Message(message) => Some(message_match_key(message)),
                        InFlightPayload::End(_) => None,
                    };
                    let key = (wire, direction, message_kind);
                    // Its position among messages of its kind identifies it in the timed run.
                    let number = sent.iter().filter(|other| **other == key).count();
                    sent.push(key);

                    if starts_segment {
                        in_flight.entry((wire, direction)).or_default().push_back(
                            PlannedSegmentArrival {
                                wire,
                                direction,
                                payload,
                                number,
                                sent_at: at,
                                at: end,
                            },
                        );
                    }
                }
                ExploredNetworkEvent::Arrived(wire, direction, payload) => {
                    let segments = in_flight.entry((wire, direction)).or_default();
                    // Lost segments are ahead of the one that arrived.
                    while let Some(segment) = segments.pop_front() {
                        if segment.payload == payload {
                            if is_step {
                                arrivals.push(PlannedSegmentArrival { at, ..segment });
                            }
                            break;
                        }
                        arrivals.push(segment);
                    }
                }
            }
        }

        arrivals.extend(in_flight.into_values().flatten());
        arrivals.sort_by_key(|arrival| arrival.sent_at);
        arrivals
    }

    fn client_name(&self, client: u8) -> String {
        let name = self.names[usize::from(client)].as_deref();
        format!("{}/0", name.unwrap_or_default())
    }

    /// Returns the name of the delay choice for a segment, and its time of sending.
    fn segment_delay_choice(
        &self,
        arrival: &PlannedSegmentArrival,
        log: &SentMessageLog,
    ) -> Option<(RandomChoiceName, Time)> {
        // The run's connection is the one with the same position among those of the same two hosts.
        let events = self.path.events.iter().flatten();
        let connections: Vec<_> = events
            .filter_map(|event| match event {
                ExploredNetworkEvent::Made(number, opener, to) => {
                    Some((*number, self.host_of(*opener), *to))
                }
                ExploredNetworkEvent::Sent(..) | ExploredNetworkEvent::Arrived(..) => None,
            })
            .collect();
        let (_, opener, to) = *connections
            .iter()
            .find(|(number, ..)| *number == arrival.wire)?;
        let position = connections
            .iter()
            .take_while(|(number, ..)| *number != arrival.wire)
            .filter(|(_, from, other)| *from == opener && *other == to)
            .count();
        let to_host = HostId(to.0.into());
        let (_, _, conn) = *log
            .dialled
            .iter()
            .filter(|(from, other, _)| *from == opener && *other == to_host)
            .nth(position)?;

        // Messages of one instant share a segment, and so a draw.
        let (sender, what) = match arrival.direction {
            ConnectionDirection::Forward => (opener, "forward-delay"),
            ConnectionDirection::Backward => (to_host, "backward-delay"),
        };
        let sent = log
            .sent
            .iter()
            .filter(|sent| sent.conn == conn && sent.from == sender);
        let mut instants: Vec<Time> = sent.clone().map(|sent| sent.at).collect();
        instants.dedup();
        let at = match arrival.payload {
            InFlightPayload::Message(message) => {
                let mut matching = sent
                    .filter(|sent| message_match_key(sent.message) == message_match_key(message));
                matching.nth(arrival.number)?.at
            }
            InFlightPayload::End(_) => {
                instants.push(arrival.sent_at);
                arrival.sent_at
            }
        };

        // Draws count from 1, and the handshake has taken the first.
        let number = instants.iter().position(|instant| *instant == at)? as u32 + 2;
        let acceptor = self.scenario.plan.node_name(to);
        let name = RandomChoiceName {
            subject: format!("{}>{acceptor}", self.host_name(opener)).into(),
            what: what.into(),
            part: Some(position as u32 + 1),
            number,
        };
        Some((name, at))
    }

    /// Returns the run's host for `opener`. Clients are numbered in the order in which they start.
    fn host_of(&self, opener: ConnectionOpener) -> HostId {
        match opener {
            ConnectionOpener::Node(node, _) => HostId(node.0.into()),
            ConnectionOpener::Client(client, _) => {
                let begun = self.path.begun.iter();
                let index = begun.take_while(|other| **other != client).count();
                HostId(self.scenario.plan.nodes.len() as u32 + index as u32)
            }
        }
    }

    fn host_name(&self, host: HostId) -> String {
        let nodes = self.scenario.plan.nodes.len() as u32;
        match host.0.checked_sub(nodes) {
            None => self.scenario.plan.nodes[host.0 as usize].name.clone(),
            Some(index) => self.client_name(self.path.begun[index as usize]),
        }
    }
}

impl ScenarioStateSpace {
    /// Replays `steps` and records their connection events.
    pub(crate) fn path(&self, steps: &[SearchStep]) -> InterleavingWithNetEvents {
        let (mut state, first) = self.with_recorded_events(|| self.initial_state());
        let mut path = InterleavingWithNetEvents {
            steps: steps.to_vec(),
            events: vec![first],
            states: vec![state.clone()],
            begun: Vec::new(),
        };
        for step in steps {
            let (next, events) = self.with_recorded_events(|| self.state_after(&state, *step));
            if let SearchStep::Begin { client, .. } = *step {
                path.begun.push(client);
            }
            path.events.push(events);
            path.states.push(next.clone());
            state = next;
        }
        path
    }
}
