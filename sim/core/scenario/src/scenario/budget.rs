//! Derives a run's default resource limits from the scenario's load.
//!
//! The estimates are upper bounds with a margin, in integers, so that they are the same on every
//! machine. They only have to tell an ordinary run from one in which something loops.

use super::plan::{ClientGroup, Plan};
use rebound_client::WorkloadPace;
use rebound_engine::{Duration, Time};

const NANOS_PER_SECOND: u64 = 1_000_000_000;
/// The factor between the estimates and the budget, which leaves room for redirects and retries.
const MARGIN: u64 = 4;

/// Ten to twenty seconds of work. Lowering it would turn stored scenarios inconclusive.
const RESERVE: u64 = 50_000_000;
/// The additional events of a run with external clients. Memory bounds their requests.
pub(super) const EXTERNAL_CLIENT_EVENTS: u64 = 10_000_000;
/// The default of `budget.max_backlog` for a small load.
const BASE_BACKLOG: u64 = 2_000_000;
/// The default of `budget.max_memory` without a cluster bus, in bytes.
const BASE_MEMORY: u64 = 900_000_000;
/// The bytes for one link of the cluster bus, with its paths and its entry in a node table.
const BUS_LINK_MEMORY: u64 = 2_000;
/// The smallest write in the replication stream, in bytes.
const STREAM_ENTRY: u64 = 22;
/// A closed loop that is faster than this has no network, and counts as a runaway.
const SHORTEST_ROUND_TRIP: Duration = Duration::micros(20);

/// The events that a scenario's load explains, which replace a fixed `budget.max_events`.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub struct EventBudgetRates {
    reserve: u64,
    /// The events of timers and of the cluster bus in one second.
    timers_per_second: u64,
    /// The events of commands in one second, at the clients' full pace.
    commands_per_second: u64,
    /// The events of the most expensive group's average command.
    per_command: u64,
}

impl EventBudgetRates {
    /// Returns the number of events by which any period of a run may exceed its allowance.
    pub fn reserve(&self) -> u64 {
        self.reserve
    }

    /// Returns the allowance up to `now`, by which time the clients have issued `commands`.
    pub fn until(&self, now: Time, commands: u64) -> u64 {
        let so_far = |per_second: u64| {
            let events = u128::from(per_second) * u128::from(now.nanos());
            u64::try_from(events / u128::from(NANOS_PER_SECOND)).unwrap_or(u64::MAX)
        };
        let of_commands = commands.saturating_mul(self.per_command);
        let of_commands = of_commands.min(so_far(self.commands_per_second));
        so_far(self.timers_per_second).saturating_add(of_commands)
    }
}

impl Plan {
    /// The value of `limits.max_events` if the scenario sets none. It is above the largest explicit
    /// value, and makes [`Plan::event_allowance`] apply.
    pub const DEFAULT_MAX_EVENTS: u64 = 4_100_000_000;

    /// Returns the events that the load explains, or `None` if the plan has a fixed event budget.
    pub fn event_allowance(&self) -> Option<EventBudgetRates> {
        if self.limits.max_events != Plan::DEFAULT_MAX_EVENTS {
            return None;
        }
        // Every link of the bus is opened at the start, and again after a partition.
        let reserve = RESERVE + round_down(MARGIN * 8 * self.bus_links(), 1_000_000);
        let mut allowance = EventBudgetRates {
            reserve,
            timers_per_second: MARGIN * self.server_events_per_second(),
            commands_per_second: 0,
            per_command: 0,
        };
        if self.visit.is_some() {
            // External groups are placeholders, and differ between a session and its replay.
            allowance.reserve += EXTERNAL_CLIENT_EVENTS;
        }
        for group in self.modelled_groups() {
            let per_command = MARGIN * self.events_per_command(group);
            let per_second = self.commands_per_second(group).saturating_mul(per_command);
            allowance.per_command = allowance.per_command.max(per_command);
            allowance.commands_per_second =
                allowance.commands_per_second.saturating_add(per_second);
            // Keepalives and reconnections, and queries for the topology.
            let timers = 2 + 4 * group.policy.refresh.map_or(0, per_second_at);
            allowance.timers_per_second += MARGIN * u64::from(group.count) * timers;
        }
        Some(allowance)
    }

    /// Returns the default of `budget.max_backlog`.
    pub(super) fn default_max_backlog(&self) -> u64 {
        let shards = self.nodes.iter().filter(|node| node.replica_of.is_none());
        let reached = self.cluster.as_ref().map_or(1, |_| shards.count() as u64);
        let of_clients = self.groups.iter().map(|group| {
            let connections = reached * u64::from(group.workload.connections);
            u64::from(group.count).saturating_mul(connections + group.workload.open_commands())
        });
        // A partial resync sends the replication backlog at once.
        let backlogs = self.nodes.iter().map(|node| node.config.repl_backlog_size);
        let resync = backlogs.max().unwrap_or(0) / STREAM_ENTRY;
        // A link is a connection, and can have a message and an event in each direction.
        let explained = of_clients.fold(5 * self.bus_links() + resync, u64::saturating_add);
        BASE_BACKLOG.saturating_add(round_down(explained, 1_000_000))
    }

    /// Returns the default of `budget.max_memory`.
    pub(super) fn default_max_memory(&self) -> u64 {
        BASE_MEMORY + round_down(BUS_LINK_MEMORY * self.bus_links(), 100_000_000)
    }

    /// Returns the number of outbound links on the cluster bus.
    fn bus_links(&self) -> u64 {
        let nodes = self.cluster.as_ref().map_or(0, |_| self.nodes.len() as u64);
        nodes * nodes.saturating_sub(1)
    }

    /// Returns the events that servers and Sentinels cause without clients.
    fn server_events_per_second(&self) -> u64 {
        // A tick of the cron may retry a connection, and a replica acknowledges once a second.
        let crons = self.nodes.iter().map(|node| 4 * u64::from(node.config.hz));

        // `clusterCron` pings every node at least twice in a node timeout. Each PING and PONG
        // arrives and wakes its receiver.
        let timeouts = (self.nodes.iter()).map(|node| node.config.cluster_node_timeout);
        let timeout = timeouts.min().unwrap_or_default();
        let pings = self.bus_links() * 2 * NANOS_PER_SECOND / timeout.as_nanos().max(200_000_000);

        // It also redials dead nodes ten times a second. At worst half of the nodes are dead.
        let redials = 2 * self.bus_links();

        // Each Sentinel pings every instance, and every node relays its hello to all Sentinels.
        let nodes = self.nodes.len() as u64;
        let sentinels = self.sentinels().count() as u64;
        let monitoring = sentinels * (40 * (nodes + sentinels) + nodes * sentinels);

        crons.sum::<u64>() + 4 * pings + redials + monitoring
    }

    /// Returns the most commands that a group completes in a second.
    fn commands_per_second(&self, group: &ClientGroup) -> u64 {
        let profiles = self.network.profiles.iter();
        let medians = profiles.map(|profile| profile.latency.sample(u64::MAX / 2));
        let round_trip = medians.min().unwrap_or_default().times(2);
        let (workers, interval) = match group.workload.pace {
            WorkloadPace::Closed { workers, think } => (workers, think + round_trip),
            WorkloadPace::Open { every, .. } => (1, every),
        };
        let at_once = u64::from(workers) * u64::from(group.workload.pipeline);
        let per_client = at_once * per_second_at(interval.max(SHORTEST_ROUND_TRIP));
        let capacity = (self.nodes.iter())
            .map(|node| per_second_at(node.config.service_time.max(Duration::micros(1))));
        (u64::from(group.count).saturating_mul(per_client)).min(capacity.sum())
    }

    /// Returns the events of a group's average command, with replication and fan-out.
    fn events_per_command(&self, group: &ClientGroup) -> u64 {
        let mix = &group.workload.mix;
        let nodes = self.nodes.len() as u64;
        let primaries = self.nodes.iter().filter(|node| node.replica_of.is_none());
        let shard_size = nodes.div_ceil((primaries.count() as u64).max(1));

        // A transaction adds `MULTI` and `EXEC` to its commands.
        let requests = match mix.multi {
            0 => 1,
            _ => u64::from(group.workload.transaction_size) + 2,
        };

        let subscribers = self.groups.iter().filter(|other| {
            let mix = &other.workload.mix;
            mix.subscribe > 0 || mix.ssubscribe > 0
        });
        let subscribers: u64 = subscribers.map(|other| u64::from(other.count)).sum();
        let fan_out = u64::from(mix.publish) * (subscribers + 2 * nodes)
            + u64::from(mix.spublish) * subscribers;
        let shares: u64 = mix.shares().map(|(_, share)| u64::from(share)).sum();

        // Each request and its reply arrive, and so does the write at every node of the shard, which
        // wakes it.
        2 * requests + 2 * shard_size + fan_out.div_ceil(shares.max(1))
    }
}

/// Returns how often an interval begins in a second, rounded up.
fn per_second_at(interval: Duration) -> u64 {
    NANOS_PER_SECOND.div_ceil(interval.as_nanos().max(1))
}

/// Keeps the defaults of small scenarios at their round base values.
fn round_down(value: u64, unit: u64) -> u64 {
    value / unit * unit
}

/// The cost of a run to a search. Its unit is one event of a small deployment, because a limit on time
/// would make a report depend on the machine.
impl Plan {
    /// Returns the cost of one event. The messages and the cron of a cluster grow with its nodes.
    pub fn event_weight(&self) -> u64 {
        const NODES_PER_UNIT: u64 = 30;
        match self.cluster {
            Some(_) => 1 + self.nodes.len() as u64 / NODES_PER_UNIT,
            None => 1,
        }
    }

    /// Returns the cost of a run with this many [events](crate::results::RunReport::effective_events),
    /// including its plan, world and report.
    pub fn work_of(&self, events: u64) -> u64 {
        const MIN_PREPARATION: u64 = 2_000;
        const PREPARATION_PER_STEP: u64 = 20;
        let preparation = PREPARATION_PER_STEP * self.timeline.len() as u64;
        events * self.event_weight() + preparation.max(MIN_PREPARATION)
    }
}
