//! Paths between hosts: their latency and loss profiles, and their current faults.
//!
//! There is a path from every host to every server, so each is kept small. Faults live in a side
//! table, with an entry for each path that has had one in this run. Entry zero means no fault.
//! Random streams live in another, with an entry for each path that has been used.

use std::ops::Range;

use crate::timers::{MAX_LOSSES, consecutive_losses};
use crate::types::{ConnId, Direction, HostId, LatencyLossProfile};
use rebound_engine::{
    Duration, Probability, RandomChoicePurpose, RandomChooser, RandomStreamName, StreamId,
};

/// The index of no connection.
pub(super) const NONE: u32 = u32::MAX;

/// The choice topics of a segment's delay and losses, indexed by direction.
const DELAYS: [&str; 2] = ["forward-delay", "backward-delay"];
const LOSSES: [&str; 2] = ["forward-losses", "backward-losses"];

/// The most servers whose streams are registered before their first use.
const MAX_EAGER_SERVERS: u32 = 48;

/// The random streams of a path, indexed by direction and by [`SegmentDraw`].
type PathRandomStreams = [[Option<StreamId>; 2]; 2];

#[derive(Copy, Clone)]
enum SegmentDraw {
    Delay,
    Losses,
}

/// An ordered pair of hosts.
#[derive(Clone)]
pub(super) struct HostPairPath {
    /// Its entry in the table of streams, or [`NONE`].
    streams: u32,
    /// Each direction's profile.
    profiles: [u16; 2],
    /// Its entry in the table of faults.
    pub faults: u32,
    /// The oldest of its connections, which form a doubly linked list.
    pub oldest_conn: u32,
    /// The newest of its connections.
    pub newest_conn: u32,
}

impl HostPairPath {
    const UNUSED: HostPairPath = HostPairPath {
        streams: NONE,
        profiles: [0; 2],
        faults: 0,
        oldest_conn: NONE,
        newest_conn: NONE,
    };
}

/// The active faults of a path.
#[derive(Copy, Clone, PartialEq)]
pub(super) struct PathFaults {
    path: u32,
    /// The number of active cuts in each direction.
    pub cuts: [u32; 2],
    /// The number of active clogs in each direction.
    pub clogs: [u32; 2],
    /// Additional one-way delay.
    pub extra: Duration,
    /// `true` if the profile's delay and losses do not apply.
    pub is_instant: bool,
    /// A loss probability that overrides the profile's.
    pub loss: Option<Probability>,
}

impl PathFaults {
    fn none(path: u32) -> PathFaults {
        PathFaults {
            path,
            cuts: [0; 2],
            clogs: [0; 2],
            extra: Duration::ZERO,
            is_instant: false,
            loss: None,
        }
    }

    pub(crate) fn is_cut(&self, direction: Direction) -> bool {
        self.cuts[direction.index()] > 0
    }

    pub(crate) fn is_clogged(&self, direction: Direction) -> bool {
        self.clogs[direction.index()] > 0
    }
}

/// The constant properties of one direction of a path. Each pipe has a copy, which saves a lookup.
#[derive(Copy, Clone)]
pub(super) struct CachedPathParameters {
    pub latency_stream: StreamId,
    /// Valid only if `is_lossy`. An `Option` would add a cache line to each connection.
    loss_stream: StreamId,
    profile: u16,
    /// `true` if the profile loses segments even without a fault.
    is_lossy: bool,
}

impl CachedPathParameters {
    /// Returns the loss stream, if the profile loses segments even without a fault.
    #[inline]
    pub fn losses(&self) -> Option<StreamId> {
        self.is_lossy.then_some(self.loss_stream)
    }
}

/// The random draws for one segment.
#[derive(Copy, Clone)]
pub(super) struct SegmentRandomDraws {
    /// Its one-way delay, the same for every transmission.
    pub latency: Duration,
    /// The number of consecutive lost transmissions.
    pub losses: u32,
}

/// The table of all paths.
pub(super) struct PathTable {
    names: Vec<String>,
    servers: u32,
    profiles: Vec<LatencyLossProfile>,
    paths: Vec<HostPairPath>,
    faults: Vec<PathFaults>,
    streams: Vec<PathRandomStreams>,
    /// The servers that form a full mesh, and their common name.
    pub mesh: (Range<u32>, String),
    /// The other hosts that accept connections, but only from each other. Their paths come last.
    pub peers: Vec<HostId>,
}

impl PathTable {
    /// Creates the paths from each of `names` to each of the first `servers`. Streams between a
    /// few servers are registered at once, and all others on first use.
    pub fn new(
        names: &[String],
        servers: u32,
        profiles: Vec<LatencyLossProfile>,
        chooser: &mut RandomChooser,
    ) -> PathTable {
        assert!(!profiles.is_empty(), "a network needs a profile");
        assert!(servers as usize <= names.len(), "servers are hosts");

        let mut paths = PathTable {
            paths: vec![HostPairPath::UNUSED; names.len() * servers as usize],
            names: names.to_vec(),
            servers,
            profiles,
            faults: vec![PathFaults::none(NONE)],
            streams: Vec::new(),
            mesh: (0..0, String::new()),
            peers: Vec::new(),
        };

        let eager_servers = if servers <= MAX_EAGER_SERVERS {
            servers
        } else {
            0
        };
        for path in 0..eager_servers * eager_servers {
            for direction in Direction::BOTH {
                paths.stream(path, direction, SegmentDraw::Delay, chooser);
            }
        }
        paths
    }

    /// Returns the number of hosts that accept connections.
    pub fn servers(&self) -> u32 {
        self.servers
    }

    pub fn hosts(&self) -> u32 {
        self.names.len() as u32
    }

    /// Returns the index of the path between two hosts.
    pub fn index(&self, from: HostId, to: HostId) -> u32 {
        if to.0 < self.servers && from.0 < self.hosts() {
            return from.0 * self.servers + to.0;
        }
        let places = [from, to].map(|host| self.peers.iter().position(|peer| *peer == host));
        let [Some(row), Some(column)] = places else {
            panic!("no path from host {} to host {}", from.0, to.0);
        };
        self.hosts() * self.servers + (row * self.peers.len() + column) as u32
    }

    /// Returns the hosts that open and accept the connections of a path.
    fn ends(&self, path: u32) -> [u32; 2] {
        let count = self.peers.len() as u32;
        match path.checked_sub(self.hosts() * self.servers) {
            None => [path / self.servers, path % self.servers],
            Some(rest) => [rest / count, rest % count].map(|place| self.peers[place as usize].0),
        }
    }

    pub(crate) fn set_peers(&mut self, hosts: Vec<HostId>) {
        let length = self.paths.len() + hosts.len().pow(2);
        self.paths.resize(length, HostPairPath::UNUSED);
        self.peers = hosts;
    }

    #[inline]
    pub fn path(&self, path: u32) -> &HostPairPath {
        &self.paths[path as usize]
    }

    pub(crate) fn path_mut(&mut self, path: u32) -> &mut HostPairPath {
        &mut self.paths[path as usize]
    }

    pub(crate) fn assign(&mut self, path: u32, forward: usize, backward: usize) {
        assert!(
            forward.max(backward) < self.profiles.len(),
            "no such profile"
        );
        self.paths[path as usize].profiles = [forward, backward]
            .map(|profile| u16::try_from(profile).expect("fewer than 65,536 profiles"));
    }

    #[inline]
    pub fn faults(&self, path: u32) -> &PathFaults {
        &self.faults[self.paths[path as usize].faults as usize]
    }

    /// Returns whether any path has had a fault in this run.
    #[inline]
    pub(crate) fn has_had_faults(&self) -> bool {
        self.faults.len() > 1
    }

    /// Returns the faults of a path, and allocates its entry if it has none.
    pub(crate) fn faults_mut(&mut self, path: u32) -> &mut PathFaults {
        let entry = &mut self.paths[path as usize].faults;
        if *entry == 0 {
            *entry = self.faults.len() as u32;
            self.faults.push(PathFaults::none(path));
        }
        &mut self.faults[*entry as usize]
    }

    /// Frees the entries of faults if none is active, so that later draws skip their lookup.
    pub(crate) fn forget_ended_faults(&mut self) {
        let has_ended = |faults: &PathFaults| *faults == PathFaults::none(faults.path);
        if self.faults.iter().all(has_ended) {
            self.heal();
        }
    }

    /// Removes all faults.
    pub(crate) fn heal(&mut self) {
        for faults in self.faults.drain(1..) {
            self.paths[faults.path as usize].faults = 0;
        }
    }

    /// Returns the route of one direction, and registers its streams if necessary.
    pub(crate) fn route(
        &mut self,
        path: u32,
        direction: Direction,
        chooser: &mut RandomChooser,
    ) -> CachedPathParameters {
        let latency_stream = self.stream(path, direction, SegmentDraw::Delay, chooser);
        let profile = self.path(path).profiles[direction.index()];
        let is_lossy = self.profiles[usize::from(profile)].loss != Probability::NEVER;
        let loss_stream =
            is_lossy.then(|| self.stream(path, direction, SegmentDraw::Losses, chooser));
        CachedPathParameters {
            latency_stream,
            loss_stream: loss_stream.unwrap_or(latency_stream),
            profile,
            is_lossy,
        }
    }

    /// Draws the delay and the losses of a connection's next segment. They use separate streams, so
    /// that a loss fault shifts no delay.
    #[inline(always)]
    pub fn draw(
        &mut self,
        (path, conn): (u32, ConnId),
        direction: Direction,
        route: CachedPathParameters,
        chooser: &mut RandomChooser,
    ) -> SegmentRandomDraws {
        let profile = &self.profiles[usize::from(route.profile)];
        let delay = RandomChoicePurpose::from(DELAYS[direction.index()]).part_of(conn.number());
        let mut latency = chooser.sample(route.latency_stream, delay, &profile.latency);
        let mut probability = profile.loss;
        let mut is_lossless = false;
        if self.has_had_faults() {
            let faults = self.faults(path);
            if faults.is_instant {
                latency = Duration::ZERO;
                is_lossless = faults.loss.is_none();
            }
            latency += faults.extra;
            probability = faults.loss.unwrap_or(probability);
        }
        let losses = if probability == Probability::NEVER {
            0
        } else {
            let stream = (route.losses())
                .unwrap_or_else(|| self.stream(path, direction, SegmentDraw::Losses, chooser));
            let topic = RandomChoicePurpose::from(LOSSES[direction.index()])
                .counted_with(DELAYS[direction.index()])
                .part_of(conn.number());
            let draw = |raw| u64::from(consecutive_losses(raw, probability));
            chooser.repeats(stream, topic, (probability, MAX_LOSSES.into()), draw) as u32
        };

        // An instant path makes the same draws, so that it shifts none of the later ones.
        let losses = if is_lossless { 0 } else { losses };
        SegmentRandomDraws { latency, losses }
    }

    /// Returns a stream of one direction, and registers it if necessary.
    #[cold]
    fn stream(
        &mut self,
        path: u32,
        direction: Direction,
        draw: SegmentDraw,
        chooser: &mut RandomChooser,
    ) -> StreamId {
        if let Some(stream) = self.streams_mut(path)[direction.index()][draw as usize] {
            return stream;
        }

        let [from, mut to] = self.ends(path).map(|host| &self.names[host as usize]);
        if self.is_in_mesh(path) {
            to = &self.mesh.1;
        }
        let purpose = match (direction, draw) {
            (Direction::Forward, SegmentDraw::Delay) => "forward",
            (Direction::Forward, SegmentDraw::Losses) => "forward/loss",
            (Direction::Backward, SegmentDraw::Delay) => "backward",
            (Direction::Backward, SegmentDraw::Losses) => "backward/loss",
        };
        let name = RandomStreamName::new("net", &[from, ">", to].concat(), purpose);
        *self.streams_mut(path)[direction.index()][draw as usize].insert(chooser.stream(name))
    }

    /// Returns the streams of a path, and allocates their entry if it has none.
    fn streams_mut(&mut self, path: u32) -> &mut PathRandomStreams {
        if self.paths[path as usize].streams == NONE {
            // A host's path to itself holds the streams that its paths in the mesh share.
            let from = path / self.servers;
            let holder = if self.is_in_mesh(path) {
                from * self.servers + from
            } else {
                path
            };
            let entry = &mut self.paths[holder as usize].streams;
            if *entry == NONE {
                *entry = self.streams.len() as u32;
                self.streams.push(PathRandomStreams::default());
            }
            self.paths[path as usize].streams = self.paths[holder as usize].streams;
        }
        &mut self.streams[self.paths[path as usize].streams as usize]
    }

    fn is_in_mesh(&self, path: u32) -> bool {
        let ends = self.ends(path);
        ends.iter().all(|host| self.mesh.0.contains(host))
    }
}
