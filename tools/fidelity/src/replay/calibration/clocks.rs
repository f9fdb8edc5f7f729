//! Inference of a server's `serverCron` phase and drift from its messages to its primary.

use rebound_engine::{Duration, Time};
use rebound_sim::valkey::{NodeId, Persistence};

use super::GETACK;
use crate::recording::node_table::NodeTable;
use crate::recording::traffic::{connection_openers, proxy_chunks};
use crate::recording::{ProxyDirection, RecordedEvent, RecordingFileLine, time_from_millis};
use crate::replay::script::SigstopInterval;

/// The inferred timing of one server.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct InferredServerTiming {
    /// A time at which its cron ran: a periodic ACK (`replicationCron`, every second), or a
    /// reconnection during a failover (at most every 100 ms).
    pub tick: Option<Time>,
    /// The excess of the cron period over 100 ms, measured from the ACKs that every tenth run
    /// sends.
    pub late: Duration,
    /// The time from `+FULLRESYNC` until the snapshot was loaded.
    pub load: Duration,
    /// The data that the server found on disk after a restart.
    pub persistence: Persistence,
}

const ACK: &str = "REPLCONF\r\n$3\r\nACK";

/// Returns the duration of ten cron runs that are each `late`.
pub(crate) fn cron_second(late: Duration) -> Duration {
    Duration(Duration::secs(1).0 + 10 * late.0)
}

/// The messages of a replica to its primaries that show its timing.
struct ReplicaTraffic {
    /// The times of the ACKs that its cron sent.
    ticks: Vec<Time>,
    /// The times at which it connected.
    dials: Vec<Time>,
    /// The longest time from a `+FULLRESYNC` to the next ACK.
    load: Duration,
}

/// Reads the traffic of the node `of` from the proxies of all other nodes.
fn replica_traffic(
    recording: &[RecordingFileLine],
    servers: &NodeTable,
    of: NodeId,
) -> ReplicaTraffic {
    let mut load = Duration::millis(1);
    let mut ticks = Vec::new();
    let mut dials = Vec::new();
    for primary in servers.other_nodes(of) {
        let openers = connection_openers(recording, servers, primary);
        let mut getack_at = None;
        let mut resync_at: Option<Time> = None;
        for chunk in proxy_chunks(recording, servers, primary) {
            if openers.get(&chunk.link) != Some(&of) || !chunk.incoming {
                continue;
            }
            match chunk.direction {
                ProxyDirection::S2c if chunk.data.starts_with("+FULLRESYNC") => {
                    resync_at = Some(chunk.at)
                }
                ProxyDirection::S2c if chunk.data.contains(GETACK) => getack_at = Some(chunk.at),
                ProxyDirection::C2s if chunk.data.contains(ACK) => {
                    // An ACK that ends a full resync or answers a `GETACK` is not the cron's.
                    let is_periodic =
                        getack_at.is_none_or(|at| chunk.at.since(at) > Duration::millis(100));
                    if let Some(at) = resync_at.take() {
                        load = chunk.at.since(at).max(load);
                    } else if is_periodic {
                        ticks.push(chunk.at);
                    }
                    getack_at = None;
                }
                ProxyDirection::S2c | ProxyDirection::C2s => {}
            }
        }

        for line in servers.proxy_lines(recording, primary) {
            if let RecordedEvent::PxAccept { link, .. } = &line.event
                && openers.get(link) == Some(&of)
            {
                dials.push(time_from_millis(line.t));
            }
        }
    }
    ReplicaTraffic { ticks, dials, load }
}

/// Infers the phase and drift of a node's cron, its time to load a snapshot, and its persistence.
pub(super) fn cron_timing(
    recording: &[RecordingFileLine],
    servers: &NodeTable,
    of: NodeId,
    role_change: Time,
    stops: &[SigstopInterval],
) -> InferredServerTiming {
    let ReplicaTraffic {
        mut ticks,
        mut dials,
        load,
    } = replica_traffic(recording, servers, of);

    // A restarted process has another cron phase.
    let died = killed_at(recording, servers, of);
    ticks.retain(|at| *at < died);
    dials.retain(|at| *at < died);
    ticks.sort_unstable();

    let stop = stops.iter().find(|stop| stop.node == of);
    let late = cron_drift(&ticks, stop);
    // Take the phase from the first tick after the change of role. If the process was stopped
    // before that tick, use the phase that it had before the stop.
    let first_after = ticks.iter().find(|at| **at >= role_change);
    let tick = first_after.or(ticks.last()).copied();
    let tick = match (tick, stop) {
        (Some(tick), Some(stop)) if stop.to <= tick => {
            let before = ticks.iter().rfind(|at| **at < stop.from);
            Some(before.copied().unwrap_or_else(|| before_stop(tick, stop)))
        }
        (tick, _) => tick,
    };

    let getacks: Vec<Time> = servers
        .other_nodes(of)
        .flat_map(|primary| getack_times(recording, servers, primary))
        .collect();
    let tick = tick.map(|tick| move_before_getack(tick, late, &getacks, &ticks));

    // A failover's second connection attempt is the first that the cron times.
    let redial = dials.iter().filter(|at| **at > role_change).nth(1).copied();
    InferredServerTiming {
        tick: match (tick, redial) {
            (Some(tick), Some(redial)) => Some(align_tick(tick, redial)),
            (tick, redial) => tick.or(redial),
        },
        late,
        load,
        persistence: infer_persistence(recording, servers, of),
    }
}

/// Returns the time at which the server's first process was killed.
fn killed_at(recording: &[RecordingFileLine], servers: &NodeTable, of: NodeId) -> Time {
    let killed = recording.iter().find(|line| {
        let target = line.signal_target("SIGKILL");
        target.and_then(|node| servers.node(node)) == Some(of)
    });
    killed.map_or(Time::NEVER, |line| time_from_millis(line.t))
}

fn infer_persistence(
    recording: &[RecordingFileLine],
    servers: &NodeTable,
    of: NodeId,
) -> Persistence {
    let died = killed_at(recording, servers, of);
    let loaded = recording.iter().any(|line| {
        let of_later = servers.node(&line.who) == Some(of) && time_from_millis(line.t) > died;
        of_later
            && matches!(&line.event, RecordedEvent::Log { line } if line.starts_with("DB loaded from"))
    });
    if loaded {
        Persistence::LastSync
    } else {
        Persistence::None
    }
}

/// Real crons ran up to 1.2 ms late each. More than this is the recorder's own lag.
const MAX_DRIFT: Duration = Duration::millis(2);

/// Estimates the excess of the cron period over 100 ms from the periodic ACKs before any stop.
/// Returns zero if they span less than two seconds.
fn cron_drift(ticks: &[Time], stop: Option<&SigstopInterval>) -> Duration {
    let second = Duration::secs(1).0;
    let until = stop.map_or(Time::NEVER, |stop| stop.from);
    let first = ticks.first().filter(|at| **at < until);
    let last = ticks.iter().rfind(|at| **at < until);
    let (Some(first), Some(last)) = (first, last) else {
        return Duration::ZERO;
    };

    let length = last.since(*first).0;
    let seconds = (length + second / 2) / second;
    if seconds < 2 {
        return Duration::ZERO;
    }
    Duration(length.saturating_sub(seconds * second) / (seconds * 10)).min(MAX_DRIFT)
}

/// Extrapolates an ACK time before a stop from the ACK at `tick` after it. A stopped process misses
/// cron runs and counts only those that it has had. On resuming it runs the cron at once, and every
/// tenth run sends an ACK.
fn before_stop(tick: Time, stop: &SigstopInterval) -> Time {
    let tenth = Duration::millis(100).0;
    let since = (tick.since(stop.to).0 + tenth / 2) / tenth;
    // The last run before the stop came this many runs after one that sent an ACK.
    let after = 9 - since % 10;
    let last = stop.from.0.saturating_sub(tenth / 2);
    Time(last.saturating_sub(after * tenth))
}

/// Returns the time nearest to `tick` that is a multiple of 100 ms away from `again`.
fn align_tick(tick: Time, again: Time) -> Time {
    let period = Duration::millis(100).0;
    let off = (tick.0 + period - again.0 % period) % period;
    if off > period / 2 {
        Time(tick.0 + period - off)
    } else {
        Time(tick.0 - off)
    }
}

pub(super) fn getack_times(
    recording: &[RecordingFileLine],
    servers: &NodeTable,
    of: NodeId,
) -> Vec<Time> {
    let chunks = proxy_chunks(recording, servers, of);
    let asked = chunks
        .filter(|s| s.incoming && s.direction == ProxyDirection::S2c && s.data.contains(GETACK));
    asked.map(|s| s.at).collect()
}

/// Moves `tick` so that no extrapolated ACK falls just after a `GETACK` unless one was recorded
/// there. The drift is not known exactly, so counting back from a later tick can put an ACK just
/// after the request when it really came just before, and it would then acknowledge another offset.
fn move_before_getack(tick: Time, late: Duration, getacks: &[Time], ticks: &[Time]) -> Time {
    let second = cron_second(late).0;
    let near = Duration::millis(30).0;
    for at in getacks.iter().filter(|at| **at < tick) {
        let after = tick.since(*at).0 % second;
        let ticked = |other: &Time| *other > *at && other.since(*at).0 <= near;
        if after <= near && !ticks.iter().any(ticked) {
            return Time(tick.0 - after - Duration::millis(3).0);
        }
    }
    tick
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_tick_is_aligned_with_reconnections() {
        let ms = |n| Time(Duration::millis(n).0);
        assert_eq!(align_tick(ms(1014), ms(509)), ms(1009));
        assert_eq!(align_tick(ms(1014), ms(570)), ms(970));
        assert_eq!(align_tick(ms(1090), ms(505)), ms(1105));
    }

    #[test]
    fn a_clock_ticks_before_its_server_is_asked_rather_than_just_after() {
        let ms = |n| Time(Duration::millis(n).0);
        assert_eq!(
            move_before_getack(ms(2061), Duration::ZERO, &[ms(1058)], &[ms(2061)]),
            ms(2055)
        );
        assert_eq!(
            move_before_getack(ms(2061), Duration::ZERO, &[ms(1500)], &[ms(2061)]),
            ms(2061)
        );
        assert_eq!(
            move_before_getack(ms(2061), Duration::ZERO, &[ms(1058)], &[ms(1060), ms(2061)]),
            ms(2061)
        );
    }

    #[test]
    fn a_stopped_clock_misses_ticks_and_goes_on_counting() {
        let ms = |n| Time(Duration::millis(n).0);
        let stop = SigstopInterval {
            node: NodeId(1),
            from: ms(450),
            to: ms(1300),
        };
        // The cron runs at 1300, 1400, …, and the sixth run after the stop, at 1800, sends an ACK.
        // So the last run before the stop, taken to be at 400, was the fourth after an ACK.
        assert_eq!(before_stop(ms(1801), &stop), ms(0));
        assert_eq!(before_stop(ms(2201), &stop), ms(400));
    }
}
