//! A server's clock: when its `serverCron` runs, as what it says to its primary shows.

use super::{GETACK, Stop, openers, seen_by_proxy};
use crate::members::Members;
use crate::recording::{Event, Line, Way};
use crate::script::instant;
use rebound_engine::{Duration, Time};
use rebound_sim::valkey::{NodeId, Persistence};

/// What is known of a server.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Clock {
    /// An instant at which it acknowledged of itself, as replicas do every second
    /// (`replicationCron`), or dialled again in a failover, as it may every 100 ms.
    pub tick: Option<Time>,
    /// By how much more than 100 ms its cron's runs are apart, as its acknowledgements show, of
    /// which every tenth run sends one.
    pub late: Duration,
    /// How long it took from a snapshot's announcement to having loaded it.
    pub load: Duration,
    /// What a later process found on its disk.
    pub persistence: Persistence,
}

const ACK: &str = "REPLCONF\r\n$3\r\nACK";

/// How long ten runs of a cron take if each comes this late.
pub(crate) fn second(late: Duration) -> Duration {
    Duration(Duration::secs(1).0 + 10 * late.0)
}

pub(super) fn clock(
    recording: &[Line],
    members: &Members,
    of: NodeId,
    turn: Time,
    stops: &[Stop],
) -> Clock {
    let mut load = Duration::millis(1);
    let mut ticks = Vec::new();
    let mut dials = Vec::new();
    for (primary, _) in members.nodes().filter(|(id, _)| *id != of) {
        let openers = openers(recording, members, primary);
        let mut asked = None;
        let mut resyncing: Option<Time> = None;
        for s in seen_by_proxy(recording, members, primary) {
            if openers.get(&s.link) != Some(&of) || !s.came {
                continue;
            }
            match s.way {
                Way::S2c if s.data.starts_with("+FULLRESYNC") => resyncing = Some(s.at),
                Way::S2c if s.data.contains(GETACK) => asked = Some(s.at),
                Way::C2s if s.data.contains(ACK) => {
                    let of_itself = asked.is_none_or(|at| s.at.since(at) > Duration::millis(100));
                    if let Some(at) = resyncing.take() {
                        load = s.at.since(at).max(load);
                    } else if of_itself {
                        ticks.push(s.at);
                    }
                    asked = None;
                }
                Way::S2c | Way::C2s => {}
            }
        }
        for line in recording {
            if members.behind(&line.who) == Some(primary)
                && let Event::PxAccept { link, .. } = &line.event
                && openers.get(link) == Some(&of)
            {
                dials.push(instant(line.t));
            }
        }
    }
    // Another process has another cron.
    let died = died(recording, members, of);
    ticks.retain(|at| *at < died);
    dials.retain(|at| *at < died);
    ticks.sort_unstable();
    let stop = stops.iter().find(|stop| stop.node == of);
    let late = lateness(&ticks, stop);
    let first_after = ticks.iter().find(|at| **at >= turn);
    let tick = first_after.or(ticks.last()).copied();
    let tick = match (tick, stop) {
        (Some(tick), Some(stop)) if stop.to <= tick => {
            let before = ticks.iter().rfind(|at| **at < stop.from);
            Some(before.copied().unwrap_or_else(|| before_stop(tick, stop)))
        }
        (tick, _) => tick,
    };
    let asked = members.nodes().filter(|(id, _)| *id != of);
    let asked: Vec<Time> = asked
        .flat_map(|(primary, _)| asked_times(recording, members, primary))
        .collect();
    let tick = tick.map(|tick| clear_of(tick, late, &asked, &ticks));
    // The second dial of a failover is the first that its clock decides.
    let mut again = dials.iter().filter(|at| **at > turn).skip(1);
    let again = again.next().copied();
    Clock {
        tick: match (tick, again) {
            (Some(tick), Some(again)) => Some(in_step(tick, again)),
            (tick, again) => tick.or(again),
        },
        late,
        load,
        persistence: persistence(recording, members, of),
    }
}

/// When a server's first process was killed.
fn died(recording: &[Line], members: &Members, of: NodeId) -> Time {
    let killed = recording.iter().find(|line| {
        matches!(&line.event, Event::Signal { node, sig }
            if sig == "SIGKILL" && members.node(node) == Some(of))
    });
    killed.map_or(Time::NEVER, |line| instant(line.t))
}

fn persistence(recording: &[Line], members: &Members, of: NodeId) -> Persistence {
    let died = died(recording, members, of);
    let loaded = recording.iter().any(|line| {
        let of_later = members.node(&line.who) == Some(of) && instant(line.t) > died;
        of_later && matches!(&line.event, Event::Log { line } if line.starts_with("DB loaded from"))
    });
    if loaded {
        Persistence::LastSync
    } else {
        Persistence::None
    }
}

/// Real crons came up to 1.2 ms late each; more than this is the recorder's lateness.
const LATEST: Duration = Duration::millis(2);

/// By how much more than 100 ms a cron's runs are apart that acknowledged at these times, every
/// tenth time; none if that was not often enough to tell. A stopped process has no runs.
fn lateness(ticks: &[Time], stop: Option<&Stop>) -> Duration {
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
    Duration(length.saturating_sub(seconds * second) / (seconds * 10)).min(LATEST)
}

/// When a clock ticked that acknowledged at `tick` after a stop. A stopped process misses ticks
/// of its clock, and counts those that it has had: when it goes on, the next comes at once, and
/// every tenth acknowledges.
fn before_stop(tick: Time, stop: &Stop) -> Time {
    let tenth = Duration::millis(100).0;
    let since = (tick.since(stop.to).0 + tenth / 2) / tenth;
    // The last before the stop was so many tenths after one that acknowledged.
    let after = 9 - since % 10;
    let last = stop.from.0.saturating_sub(tenth / 2);
    Time(last.saturating_sub(after * tenth))
}

/// The instant nearest to `tick` that is a whole number of 100 ms from `again`.
fn in_step(tick: Time, again: Time) -> Time {
    let period = Duration::millis(100).0;
    let off = (tick.0 + period - again.0 % period) % period;
    if off > period / 2 {
        Time(tick.0 + period - off)
    } else {
        Time(tick.0 - off)
    }
}

fn asked_times(recording: &[Line], members: &Members, of: NodeId) -> Vec<Time> {
    let seen = seen_by_proxy(recording, members, of);
    let asked = seen.filter(|s| s.came && s.way == Way::S2c && s.data.contains(GETACK));
    asked.map(|s| s.at).collect()
}

/// A clock's second is a little longer than one, by how much is not known exactly: counted back from
/// a later tick it may seem to tick just after its server was asked for an acknowledgement, when it
/// had ticked just before. What it would acknowledge then makes a difference.
fn clear_of(tick: Time, late: Duration, asked: &[Time], ticks: &[Time]) -> Time {
    let (second, near) = (second(late).0, Duration::millis(30).0);
    for at in asked.iter().filter(|at| **at < tick) {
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
    fn the_tick_falls_in_step_with_repetitions() {
        let ms = |n| Time(Duration::millis(n).0);
        assert_eq!(in_step(ms(1014), ms(509)), ms(1009));
        assert_eq!(in_step(ms(1014), ms(570)), ms(970));
        assert_eq!(in_step(ms(1090), ms(505)), ms(1105));
    }

    #[test]
    fn a_clock_ticks_before_its_server_is_asked_rather_than_just_after() {
        let ms = |n| Time(Duration::millis(n).0);
        assert_eq!(
            clear_of(ms(2061), Duration::ZERO, &[ms(1058)], &[ms(2061)]),
            ms(2055)
        );
        assert_eq!(
            clear_of(ms(2061), Duration::ZERO, &[ms(1500)], &[ms(2061)]),
            ms(2061)
        );
        assert_eq!(
            clear_of(ms(2061), Duration::ZERO, &[ms(1058)], &[ms(1060), ms(2061)]),
            ms(2061)
        );
    }

    #[test]
    fn a_stopped_clock_misses_ticks_and_goes_on_counting() {
        let ms = |n| Time(Duration::millis(n).0);
        let stop = Stop {
            node: NodeId(1),
            from: ms(450),
            to: ms(1300),
        };
        // Ticks at 1300, 1400, …, of which that at 1800 acknowledges, the sixth after the stop: so
        // the last before it, taken to be at 400, was the fourth after one that did.
        assert_eq!(before_stop(ms(1801), &stop), ms(0));
        assert_eq!(before_stop(ms(2201), &stop), ms(400));
    }
}
