//! Conversion of an interleaving into a timed run.
//!
//! An interleaving only orders events, whereas a run has times and a named random choice for each
//! segment's delay. So each step is assigned a time, and each segment the delay that makes it
//! arrive then. The run's own checks decide whether it reproduces the violation.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

use rebound_batch::panics::catch_panic;
use rebound_engine::{Answer, ChoiceName, Duration, Schedule, Time};
use rebound_net::{ConnId, HostId, Note as NetNote};
use rebound_sim::Runner;
use rebound_sim::results::{CheckId, RunReport};
use rebound_sim::scenario::parse;
use rebound_sim::trace::{Event, Record, Sending, Sink, Wants};
use rebound_sim::valkey::Message;
use serde_json::Value;

use crate::model::Exploration;
use crate::moment::Told;
use crate::setting::{BEGINS, Setting};
use crate::state::State;
use crate::step::Step;
use crate::wire::{Carried, Opener, Way};

/// The intervals between consecutive steps to try, in turn.
const GAPS: [Duration; 3] = [
    Duration::millis(1),
    Duration::micros(500),
    Duration::millis(3),
];

/// The event limit for the probe runs that find out when a segment is sent.
const SOME: u64 = 20_000;
/// The event limit for the confirming run.
const MOST: u64 = 1_000_000;

/// The time after the last step at which undelivered segments arrive.
const LATER: Duration = Duration::millis(300);

/// An interleaving, with the connection events of each step and of the start-up.
pub(crate) struct Path {
    pub steps: Vec<Step>,
    /// The exploration's time after each step.
    now: Vec<Time>,
    told: Vec<Vec<Told>>,
    first: Vec<Told>,
    /// The state before each step.
    pub before: Vec<State>,
    /// The clients, in the order in which they start.
    begun: Vec<u8>,
}

/// Returns a seed-independent scenario whose run takes `steps` and violates `check`, if one is
/// found.
pub(crate) fn confirmed(
    exploration: &Exploration,
    steps: &[Step],
    check: CheckId,
) -> Option<Value> {
    let path = exploration.path(steps);
    GAPS.iter().find_map(|gap| {
        let timing = Timing::new(exploration.setting(), &path, *gap);
        let mut scenario = timing.scenario(check);
        let choices = timing.choices(&scenario)?;
        let (report, _) = follow(&mut runner(&scenario, MOST)?, &choices)?;
        scenario["choices"] = serde_json::to_value(&choices).ok()?;
        let shown = report.found().any(|found| found == check.name());
        shown.then_some(scenario)
    })
}

/// A sink that records the connections and messages of a run.
#[derive(Default)]
struct Log {
    dialled: Vec<(HostId, HostId, ConnId)>,
    sent: Vec<Sending>,
}

impl Sink for Log {
    fn wants(&self) -> Wants {
        Wants::Sendings
    }

    fn record(&mut self, record: &Record) {
        if let Event::Net(NetNote::Dialled { conn, from, to }) = record.event {
            self.dialled.push((from, to, conn));
        }
    }

    fn sent(&mut self, sending: &Sending) {
        self.sent.push(*sending);
    }
}

/// Returns a runner for `scenario` that stops after `events` events.
fn runner(scenario: &Value, events: u64) -> Option<Runner> {
    let mut plan = parse(&scenario.to_string(), "explored.json").ok()?;
    plan.limits.max_events = plan.limits.max_events.min(events);
    let behaviour = plan.behaviour;
    Some(Runner::new(Arc::new(plan), behaviour))
}

/// Runs with `choices`. Returns `None` if the model panics.
fn follow(runner: &mut Runner, choices: &Schedule) -> Option<(RunReport, Log)> {
    let mut log = Log::default();
    let report = catch_panic(|| runner.follow(0, choices, &mut log)).ok()?;
    Some((report, log))
}

/// Returns a key that matches a message of the exploration with its counterpart in the run.
fn kind(message: Message) -> (Option<u32>, std::mem::Discriminant<Message>, u64) {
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

fn is_alike(one: Carried, other: Carried) -> bool {
    match (one, other) {
        (Carried::Message(one), Carried::Message(other)) => kind(one) == kind(other),
        (Carried::End(_), Carried::End(_)) => true,
        (Carried::Message(_), Carried::End(_)) | (Carried::End(_), Carried::Message(_)) => false,
    }
}

/// A segment that must arrive at the time `at`.
struct Arrival {
    wire: u32,
    way: Way,
    what: Carried,
    /// The number of earlier payloads with the same key.
    number: usize,
    /// The approximate time of sending.
    sent: Time,
    at: Time,
}

pub(crate) struct Timing<'t> {
    pub setting: &'t Setting,
    pub path: &'t Path,
    pub times: Vec<Time>,
    /// The group name of each client that starts.
    pub names: Vec<Option<String>>,
}

impl<'t> Timing<'t> {
    fn new(setting: &'t Setting, path: &'t Path, gap: Duration) -> Timing<'t> {
        let mut last = BEGINS;
        let times = path.now.iter().map(|now| {
            last = (last + gap).max(*now);
            last
        });
        let times = times.collect();
        let mut names = vec![None; setting.callers.len()];
        for step in &path.steps {
            if let Step::Begin { client, .. } = *step {
                let client = usize::from(client);
                let group = setting.callers[client].group;
                let name = &setting.plan.groups[group].name;
                let first = setting
                    .callers
                    .iter()
                    .position(|caller| caller.group == group);
                names[client] = Some(match client - first.unwrap_or(client) {
                    0 => name.clone(),
                    more => format!("{name}-{}", more + 1),
                });
            }
        }
        Timing {
            setting,
            path,
            times,
            names,
        }
    }

    /// Returns the delays that make each segment arrive on time.
    fn choices(&self, scenario: &Value) -> Option<Schedule> {
        let mut runner = runner(scenario, SOME)?;
        let mut schedule = self.kinds();
        for arrival in self.arrivals() {
            let (_, log) = follow(&mut runner, &schedule)?;
            if let Some((name, sent)) = self.segment(&arrival, &log) {
                let delay = Answer::Time(arrival.at.since(sent));
                schedule.choices.insert(name, delay);
            }
        }
        Some(schedule)
    }

    /// Returns the choices that select the clients' commands.
    fn kinds(&self) -> Schedule {
        let mut choices = BTreeMap::new();
        for step in &self.path.steps {
            let Step::Begin {
                client,
                mut program,
                ..
            } = *step
            else {
                continue;
            };
            let kinds = self.setting.callers[usize::from(client)].specs.len() as u32;
            for number in 1..=u32::from(self.setting.bounds.commands) {
                if program % kinds > 0 {
                    let name = ChoiceName {
                        subject: self.client(client),
                        what: "kind".to_owned(),
                        part: None,
                        number,
                    };
                    choices.insert(name, Answer::Number((program % kinds).into()));
                }
                program /= kinds;
            }
        }
        Schedule { choices }
    }

    /// Returns the segments that steps deliver, and the undelivered ones, which arrive after the
    /// end.
    fn arrivals(&self) -> Vec<Arrival> {
        // The segments in flight, by connection and direction.
        let mut on_its_way: BTreeMap<(u32, Way), VecDeque<Arrival>> = BTreeMap::new();
        let mut sent: Vec<(u32, Way, Carried)> = Vec::new();
        let mut arrivals = Vec::new();
        let end = self.times.last().map_or(BEGINS, |last| *last) + LATER;
        let first = self.path.first.iter().map(|told| (Time::ZERO, false, told));
        let steps = self.path.steps.iter().zip(&self.times).zip(&self.path.told);
        let steps = steps.flat_map(|((step, at), told)| {
            let delivers = matches!(step, Step::Deliver(..));
            // Further arrivals within the same step need no delay of their own.
            let told = told.iter().enumerate();
            told.map(move |(place, told)| (*at, delivers && place == 0, told))
        });
        for (at, is_step, told) in first.chain(steps) {
            match *told {
                Told::Made(..) => {}
                Told::Sent(wire, way, what, first) => {
                    let alike = |other: &&(u32, Way, Carried)| {
                        (other.0, other.1) == (wire, way) && is_alike(other.2, what)
                    };
                    let number = sent.iter().filter(alike).count();
                    sent.push((wire, way, what));
                    if first {
                        on_its_way
                            .entry((wire, way))
                            .or_default()
                            .push_back(Arrival {
                                wire,
                                way,
                                what,
                                number,
                                sent: at,
                                at: end,
                            });
                    }
                }
                Told::Arrived(wire, way, what) => {
                    let segments = on_its_way.entry((wire, way)).or_default();
                    // Lost segments are ahead of the one that arrived.
                    while let Some(segment) = segments.pop_front() {
                        let arrived = segment.what == what;
                        if arrived && is_step {
                            arrivals.push(Arrival { at, ..segment });
                        } else if !arrived {
                            arrivals.push(segment);
                        }
                        if arrived {
                            break;
                        }
                    }
                }
            }
        }
        arrivals.extend(on_its_way.into_values().flatten());
        arrivals.sort_by_key(|arrival| arrival.sent);
        arrivals
    }

    fn client(&self, client: u8) -> String {
        let name = self.names[usize::from(client)].as_deref();
        format!("{}/0", name.unwrap_or_default())
    }

    /// Returns the name of the delay choice for a segment, and its time of sending.
    fn segment(&self, arrival: &Arrival, log: &Log) -> Option<(ChoiceName, Time)> {
        let told = self
            .path
            .first
            .iter()
            .chain(self.path.told.iter().flatten());
        let made = told.filter_map(|told| match told {
            Told::Made(number, opener, to) => Some((*number, self.host(*opener), *to)),
            Told::Sent(..) | Told::Arrived(..) => None,
        });
        let made: Vec<_> = made.collect();
        let (_, opener, to) = *made.iter().find(|(number, ..)| *number == arrival.wire)?;
        let earlier = made
            .iter()
            .take_while(|(number, ..)| *number != arrival.wire);
        let part = earlier
            .filter(|(_, from, other)| (from, other) == (&opener, &to))
            .count();
        let to_host = HostId(to.0.into());
        let dialled = log
            .dialled
            .iter()
            .filter(|(from, other, _)| *from == opener && *other == to_host);
        let (_, _, conn) = *dialled.clone().nth(part)?;
        let sender = match arrival.way {
            Way::Forward => opener,
            Way::Backward => to_host,
        };
        let sent = log
            .sent
            .iter()
            .filter(|sent| sent.conn == conn && sent.from == sender);
        let mut instants: Vec<Time> = sent.clone().map(|sent| sent.at).collect();
        instants.dedup();
        let at = match arrival.what {
            Carried::Message(message) => {
                let mut alike = sent.filter(|sent| kind(sent.message) == kind(message));
                alike.nth(arrival.number)?.at
            }
            Carried::End(_) => {
                instants.push(arrival.sent);
                arrival.sent
            }
        };
        let number = instants.iter().position(|instant| *instant == at)? as u32 + 2;
        let what = match arrival.way {
            Way::Forward => "forward-delay",
            Way::Backward => "backward-delay",
        };
        let name = ChoiceName {
            subject: format!(
                "{}>{}",
                self.host_name(opener),
                self.setting.plan.node_name(to)
            ),
            what: what.to_owned(),
            part: Some(part as u32 + 1),
            number,
        };
        Some((name, at))
    }

    /// Returns the run's host for `opener`. Clients are numbered in the order in which they start.
    fn host(&self, opener: Opener) -> HostId {
        match opener {
            Opener::Node(node, _) => HostId(node.0.into()),
            Opener::Client(client, _) => {
                let begun = self.path.begun.iter();
                let place = begun.take_while(|other| **other != client).count();
                HostId(self.setting.plan.nodes.len() as u32 + place as u32)
            }
        }
    }

    fn host_name(&self, host: HostId) -> String {
        let nodes = self.setting.plan.nodes.len() as u32;
        match host.0.checked_sub(nodes) {
            None => self.setting.plan.nodes[host.0 as usize].name.clone(),
            Some(place) => self.client(self.path.begun[place as usize]),
        }
    }
}

impl Exploration {
    /// Replays `steps` and records their connection events.
    fn path(&self, steps: &[Step]) -> Path {
        let (mut state, first) = self.telling(|| self.first());
        let mut path = Path {
            steps: steps.to_vec(),
            now: Vec::new(),
            told: Vec::new(),
            first,
            before: vec![state.clone()],
            begun: Vec::new(),
        };
        for step in steps {
            let (next, told) = self.telling(|| self.after(&state, *step));
            if let Step::Begin { client, .. } = *step {
                path.begun.push(client);
            }
            path.now.push(next.now);
            path.told.push(told);
            path.before.push(next.clone());
            state = next;
        }
        path
    }
}
