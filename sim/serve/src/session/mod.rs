//! A session that is over: run again, and made into a plan that runs like any other.

mod file;

pub use file::SessionFile;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use rebound_engine::Time;
use rebound_sim::guests::{Departure, Guest, Guests, Visit};
use rebound_sim::scenario::Plan;
use rebound_sim::trace::{Event, NoTrace, Record, Sink};
use rebound_sim::valkey::{CallId, NodeId, Note, Role, WriteId};

use crate::bridge::{Bridge, Outside, Status};
use crate::hindsight::Hindsight;
use crate::report::WireReport;
use crate::setting::Setting;
use crate::step::{self, Action, End, Step};

/// What real clients did in a setting.
#[derive(Debug)]
pub struct Session {
    /// The setting.
    pub setting: Setting,
    pub(crate) steps: Vec<Step>,
    /// See [`Bridge::digest`].
    pub(crate) digest: String,
}

impl Session {
    /// A session of given steps, without sockets and without a clock. Also returns the bytes that each
    /// connection was sent.
    ///
    /// # Errors
    /// The step that cannot have happened, and why.
    pub fn play(setting: Setting, steps: Vec<Step>) -> Result<(Session, Vec<Vec<u8>>), String> {
        step::check(&steps, setting.ports.len())?;
        let opened = steps
            .iter()
            .filter(|step| matches!(step.action, Action::Open { .. }));
        let replay = Replay {
            steps: &steps,
            received: vec![Vec::new(); opened.count()],
        };
        let bridge = Bridge::run(&setting, replay, &mut NoTrace);
        let (digest, received) = (bridge.digest(), bridge.outside.received);
        Ok((
            Session {
                setting,
                steps,
                digest,
            },
            received,
        ))
    }

    /// The plan whose run, with the setting's seed and behaviour, is this session; and what the wire
    /// showed. Findings say that it can be replayed from `file`.
    ///
    /// Nothing if the servers do not answer as they did when it was recorded.
    pub fn judge(self, file: &str) -> Option<(Arc<Plan>, WireReport)> {
        let Session {
            setting,
            steps,
            digest,
        } = self;
        let mut climax = Climax::default();
        let bridge = Bridge::run(&setting, Replay::of(&steps), &mut climax);
        let transcript = (bridge.digest() == digest).then_some(bridge.transcript)?;
        let hindsight = Hindsight::of(&transcript, digest);
        let wire = WireReport::of(&setting, &transcript, &hindsight);
        let left = hindsight.departures.iter().map(|left| left.at).max();
        let cut_short = match transcript.end {
            Some(End::Full) => Some(format!(
                "requests and values took more than {} bytes, a third of budget.max_memory",
                setting.room()
            )),
            Some(End::Over | End::Left | End::Stopped) | None => {
                climax.missed(&setting.plan, left.unwrap_or_default())
            }
        };
        let guests = hindsight.guests.clone();
        let channels = transcript.store.channels();
        let recorded = Recorded {
            file: file.to_owned(),
            channels: channels
                .map(|(number, name)| (number, name.to_string()))
                .collect(),
            words: transcript
                .exchanges
                .into_iter()
                .map(|it| (it.said(), it.told))
                .collect(),
            setting: setting.clone(),
            steps,
            hindsight,
            cut_short,
        };
        Some((setting.visited(&guests, recorded), wire))
    }

    /// Accepts the replies that the current model gives to the recorded steps, so that
    /// [`Session::judge`] succeeds. Returns whether they differ from the recorded replies.
    pub fn accept_current_replies(&mut self) -> bool {
        let steps = Replay::of(&self.steps);
        let digest = Bridge::run(&self.setting, steps, &mut Climax::default()).digest();
        let differ = digest != self.digest;
        self.digest = digest;
        differ
    }
}

/// What clients must stay for: the last promotion or, without one, the first disturbance.
#[derive(Default)]
struct Climax {
    replicas: BTreeSet<NodeId>,
    promoted: Option<(Time, NodeId)>,
    disturbed: Option<Time>,
}

impl Sink for Climax {
    fn record(&mut self, record: &Record) {
        if let Event::Node(node, Note::Role { role, .. }) = record.event {
            if role == Role::Replica {
                self.replicas.insert(node);
            } else if self.replicas.remove(&node) {
                self.promoted = Some((record.at, node));
            }
        } else if let Event::Fault { .. } | Event::Node(_, Note::Operator { .. }) = record.event {
            self.disturbed.get_or_insert(record.at);
        }
    }
}

impl Climax {
    /// What clients that left then have missed.
    fn missed(&self, plan: &Plan, left: Time) -> Option<String> {
        let (at, what) = match self.promoted {
            Some((at, node)) => (at, format!("{} became a primary", plan.node_name(node))),
            None => (
                self.disturbed?,
                "the first fault or operator's command came".to_owned(),
            ),
        };
        (left < at).then(|| format!("no client was connected after {left}, and {what} at {at}"))
    }
}

/// Steps that have happened before.
struct Replay<'a> {
    steps: &'a [Step],
    /// What each connection is sent; empty if nobody wants to know.
    received: Vec<Vec<u8>>,
}

impl Replay<'_> {
    fn of(steps: &[Step]) -> Replay<'_> {
        Replay {
            steps,
            received: Vec::new(),
        }
    }
}

impl Outside for Replay<'_> {
    fn next_step(&mut self, _: Time, until: Time, _: &Status) -> Option<Time> {
        Some(Time(self.steps.first()?.at_ns)).filter(|at| *at < until)
    }

    fn take_step(&mut self, _: Time) -> Action {
        let step = self.steps.split_off_first().expect("it was announced");
        step.action.clone()
    }

    fn send(&mut self, connection: u32, bytes: &[u8]) {
        if let Some(received) = self.received.get_mut(connection as usize) {
            received.extend_from_slice(bytes);
        }
    }
}

/// A session as a plan has it.
#[derive(Debug)]
pub(crate) struct Recorded {
    file: String,
    setting: Setting,
    steps: Vec<Step>,
    hindsight: Hindsight,
    /// Each request and its reply, shortened.
    words: Vec<(String, String)>,
    channels: BTreeMap<u32, String>,
    cut_short: Option<String>,
}

impl Recorded {
    /// The plan of a session that is still to come.
    pub(crate) fn nothing(setting: &Setting) -> Arc<Plan> {
        let nothing = Recorded {
            file: String::new(),
            setting: setting.clone(),
            steps: Vec::new(),
            hindsight: Hindsight::NONE,
            words: Vec::new(),
            channels: BTreeMap::new(),
            cut_short: None,
        };
        let all = Guest {
            name: "clients".to_owned(),
            readonly: false,
        };
        setting.visited(&[all], nothing)
    }
}

impl Visit for Recorded {
    fn guests(&self) -> Box<dyn Guests + '_> {
        Box::new(Bridge::new(
            &self.setting,
            &self.hindsight,
            Replay::of(&self.steps),
        ))
    }

    fn file(&self) -> &str {
        &self.file
    }

    fn request(&self, call: CallId) -> Option<&str> {
        Some(&self.words.get(call.0 as usize)?.0)
    }

    fn reply(&self, call: CallId) -> Option<&str> {
        Some(&*self.words.get(call.0 as usize)?.1).filter(|told| !told.is_empty())
    }

    fn stored(&self, write: WriteId) -> Option<WriteId> {
        self.hindsight.history.stored(write)
    }

    fn key(&self, key: u32) -> Option<&str> {
        self.hindsight
            .history
            .keys
            .get(key as usize)
            .map(String::as_str)
    }

    fn channel(&self, channel: u32) -> Option<&str> {
        self.channels.get(&channel).map(String::as_str)
    }

    fn departures(&self) -> &[Departure] {
        &self.hindsight.departures
    }

    fn cut_short(&self) -> Option<&str> {
        self.cut_short.as_deref()
    }
}
