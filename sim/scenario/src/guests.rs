//! Guests: real clients that take the place of a scenario's own, live or recorded.
//!
//! They use the simulated network and servers as the model's clients do, by the same inputs and
//! effects, and so the same checks judge them. All of them are on one machine: which client a
//! connection is said to belong to changes nothing but the names in the trace.

use std::fmt::Debug;
use std::sync::Arc;

use crate::scenario::{Action, ClientGroup, Plan, Selector};
use rebound_client::{self as client, ClientId, ConnSlot, Pending, Policy, Workload};
use rebound_engine::{Duration, Time};
use rebound_server::sentinel::Survey;
use rebound_server::valkey::{Addr, CallId, Module, NodeId, Reply, Request, WriteId};

/// What guests want done, and for which of them. Slots are numbered through all guests, in the order
/// of their dials, and none is used twice.
pub type Effects = Vec<(ClientId, client::Effect)>;

/// The guests of one run.
pub trait Guests: Module {
    /// When they next do something of their own accord, if that is before `until`. `listening` says
    /// of each host that is a server whether it accepts connections.
    fn next_step(&mut self, now: Time, until: Time, listening: &[bool]) -> Option<Time>;

    /// They do it.
    fn step(&mut self, now: Time, effects: &mut Effects);

    /// The network has something for them.
    fn handle(&mut self, now: Time, input: client::Input, effects: &mut Effects);

    /// Carries out a request to a Sentinel. Returns whether its connection is a subscriber's now.
    fn call_sentinel(&mut self, call: CallId, sentinel: &Survey<'_>) -> bool;

    /// Whether they have all left for good.
    fn are_gone(&self) -> bool;

    /// Returns the bytes of a request that has reached a real server.
    fn request_bytes(&mut self, _request: Request) -> Vec<u8> {
        Vec::new()
    }

    /// Takes bytes that a real server has written to a connection, and returns the replies that
    /// they complete. The guests keep the bytes until the network delivers each reply.
    fn server_wrote(
        &mut self,
        _on: ConnSlot,
        _bytes: &[u8],
        _server: &RealServer<'_>,
    ) -> Vec<RealReply> {
        Vec::new()
    }

    /// Returns the guests' wall clock at the start of the run, since 1970.
    fn wall_clock(&self) -> Option<Duration> {
        None
    }
}

/// A reply of a real server, with the request that it answers unless it was pushed.
pub type RealReply = (Option<Request>, Reply);

/// A real server that has written to a guest.
#[non_exhaustive]
pub struct RealServer<'a> {
    /// The node, or `None` for a Sentinel.
    pub node: Option<NodeId>,
    /// Translates the text of an error reply, if it is a redirect or an error that the model has.
    pub read_error: &'a dyn Fn(&str) -> Option<Reply>,
}

impl<'a> RealServer<'a> {
    /// Describes a server.
    pub fn new(node: Option<NodeId>, read_error: &'a dyn Fn(&str) -> Option<Reply>) -> Self {
        RealServer { node, read_error }
    }
}

/// What guests did, so that it can be run again and put into words.
pub trait Visit: Debug + Send + Sync {
    /// Guests that do the same again.
    fn guests(&self) -> Box<dyn Guests + '_>;

    /// The file from which it can be replayed.
    fn file(&self) -> &str;

    /// A request as it was written, shortened for a story.
    fn request(&self, call: CallId) -> Option<&str>;

    /// Its reply, likewise.
    fn reply(&self, call: CallId) -> Option<&str>;

    /// The servers' number of a write that guests' notes name, unless it has changed nothing. Notes
    /// count writes as they are issued, and servers as they carry them out.
    fn stored(&self, write: WriteId) -> Option<WriteId>;

    /// What they call a key that their notes name.
    fn key(&self, key: u32) -> Option<&str>;

    /// What they call a channel.
    fn channel(&self, channel: u32) -> Option<&str>;

    /// How each client's visit ended, in their order.
    fn departures(&self) -> &[Departure];

    /// Why a run without findings proves nothing, if that is so.
    fn cut_short(&self) -> Option<&str>;
}

/// Who a guest is.
#[derive(Clone, Debug)]
pub struct Guest {
    /// What reports call it.
    pub name: String,
    /// Whether it has said `READONLY`, and so reads what may be old on purpose.
    pub readonly: bool,
}

/// The end of a guest's visit.
#[derive(Clone, Debug, Default)]
pub struct Departure {
    /// When it was last there. Nothing later counts as its outage.
    pub at: Time,
    /// Its commands without an end, the oldest first.
    pub unfinished: Vec<Pending>,
}

/// Events that a run may have in addition if it has guests. Their requests are bounded by the memory that they take.
const EVENTS: u64 = 10_000_000;

impl Plan {
    /// The scenario with these guests instead of its clients. They have the paths and meet
    /// the faults of the group at `place`, and know the address `start`.
    pub fn with_guests(
        &self,
        (place, start): (usize, Addr),
        guests: &[Guest],
        visit: Arc<dyn Visit>,
    ) -> Plan {
        let group = |guest: &Guest| ClientGroup {
            name: guest.name.clone(),
            count: 1,
            start: vec![start],
            arrive: (Time::ZERO, Time::ZERO),
            // Nothing runs by these two.
            policy: Policy {
                readonly: guest.readonly,
                ..client::PRESETS[0].policy()
            },
            workload: Workload::default(),
        };
        let mut plan = Plan {
            groups: guests.iter().map(group).collect(),
            visit: Some(visit),
            ..self.clone()
        };
        let stays = |end: &mut Selector| {
            if *end == Selector::Group(place) {
                *end = Selector::Clients;
            }
            !matches!(end, Selector::Group(_))
        };
        plan.network.paths.retain_mut(|path| stays(&mut path.from));
        let timeline = plan.timeline.iter_mut().map(|item| &mut item.action);
        for action in timeline.chain(plan.faults.specs.iter_mut().map(|spec| &mut spec.action)) {
            if let Action::Paths(paths, ..) | Action::Reset(paths) = action {
                paths.ends.retain_mut(|(from, to)| stays(from) && stays(to));
            }
        }
        plan.limits.max_events += EVENTS;
        // A run must not end at another instant because its guests are told apart differently.
        plan.limits.max_memory = u64::MAX;
        plan
    }
}
