//! Comparison of a standalone recording with its replay in the model.
//!
//! The comparison covers the order and kind of events, not their exact times. Near a phase boundary
//! a recording cannot show on which side a command fell, so the replay is repeated with the clients
//! shifted earlier and later ([`SHIFTS`]). A fact matches if any of these runs reproduces it.

mod commands;
mod final_state;
mod handshakes;
mod operator;
mod phases;
mod probes;
mod states;

use rebound_engine::{Duration, Time};
use rebound_sim::valkey::Behaviour;

use super::calibration::Evidence;
use super::clients::Clients;
use super::command_parser::Words;
use super::milestones::{self, Milestone};
use super::playback::{Pace, Plan, Played, Shift, play};
use super::script::{Act, Script};
use super::time_map::TimeMap;
use crate::agreement::{Difference, Observation, observation};
use crate::recording::error::RecordingError;
use crate::recording::node_table::Members;
use crate::recording::{Event, Line, ms};

/// Limit on the replays that calibrate the time map.
const PASSES: usize = 3;

/// The client shifts to try, in tenths of a millisecond. Shifts beyond twice the recorder's lag are
/// skipped.
const SHIFTS: [i64; 20] = [
    0, 5, -5, 10, 15, -10, 20, 30, -20, 40, 50, 60, -30, 80, 100, 120, 150, -60, 200, -120,
];

/// Minimum uncertainty of a recorded client's times.
const LEAST_LAG: Duration = Duration::millis(5);

/// One replay, with the mapping from recorded times to its own.
struct Run {
    played: Played,
    time_map: TimeMap,
}

/// A recording together with its baseline replay.
struct Sides<'a> {
    recording: &'a [Line],
    plan: &'a Plan,
    milestones: Vec<Milestone>,
    /// True if compaction dropped client commands, so that a key may lack a value in the replay.
    thinned: bool,
    /// The replay without a client shift.
    run: Run,
}

/// Replays a standalone recording in the model and compares the two.
pub(super) fn observe(
    recording: &[Line],
    behaviour: &'static Behaviour,
) -> Result<Vec<Observation>, RecordingError> {
    let plan = plan(recording, behaviour)?;
    let begin = plan.script.begin().map_or(Time::ZERO, |(at, _)| at);
    let mut milestones = milestones::recorded(recording, &plan.members);
    milestones.retain(|milestone| milestone.at >= begin);
    let mut time_map = TimeMap::default();
    let mut run = run(&plan, &milestones, &time_map, Shift::default());
    for _ in 1..PASSES {
        if run.time_map.farthest(&time_map) < Duration::micros(200) {
            break;
        }
        time_map = run.time_map.clone();
        run = self::run(&plan, &milestones, &time_map, Shift::default());
    }
    let time_map = run.time_map.clone();
    let sides = Sides {
        recording,
        plan: &plan,
        milestones,
        thinned: recording.iter().any(is_thinned),
        run,
    };
    let mut crowd = (commands::Open::new(&sides), probes::Open::new(&sides));
    crowd.0.close(&sides, &sides.run);
    crowd.1.close(&sides, &sides.run);
    let mut servers = of_servers(&sides, &sides.run);
    for shift in shifts(sides.lag()) {
        let open = servers.iter().any(Observation::differs);
        if crowd.0.is_closed() && crowd.1.is_closed() && !open {
            break;
        }
        let run = self::run(&plan, &sides.milestones, &time_map, shift);
        crowd.0.close(&sides, &run);
        crowd.1.close(&sides, &run);
        if open {
            // The timing of a client's write also affects what happens between the servers.
            let other = of_servers(&sides, &run);
            for observation in servers.iter_mut().filter(|one| one.differs()) {
                let same = |other: &&Observation| other.what == observation.what;
                if let Some(other) = other.iter().find(same).filter(|other| !other.differs()) {
                    *observation = other.clone();
                }
            }
        }
    }
    servers.extend(crowd.0.observations(&sides));
    servers.extend(crowd.1.observations(&sides));
    Ok(servers)
}

/// Returns whether the failover at `turn` had to wait for the replica to acknowledge writes.
fn waited_for_sync(recording: &[Line], members: &Members, turn: Time) -> bool {
    let milestones = milestones::recorded(recording, members);
    let mut after = milestones
        .iter()
        .skip_while(|m| m.at + Duration::millis(2) < turn);
    let times = (after.next(), after.next());
    matches!(times, (Some(one), Some(next)) if next.at.since(one.at) > Duration::millis(20))
}

fn is_thinned(line: &Line) -> bool {
    let Event::Dropped { lines } = &line.event else {
        return false;
    };
    lines.get("op").is_some_and(|count| *count > 0)
}

/// Compares everything except the clients.
fn of_servers(sides: &Sides<'_>, run: &Run) -> Vec<Observation> {
    let mut observations = operator::observe(sides, run);
    observations.extend(phases::observe(sides, run));
    observations.extend(states::observe(sides, run));
    observations.extend(handshakes::observe(sides, run));
    observations.extend(final_state::observe(sides, run));
    observations
}

fn plan(recording: &[Line], behaviour: &'static Behaviour) -> Result<Plan, RecordingError> {
    let members = Members::of(recording)?;
    let mut words = Words::new(members.addresses());
    let mut script = Script::of(recording, &members, &mut words)?;
    let clients = Clients::of(recording, &members, &mut words)?;
    let turn = turn(recording, &script);
    let evidence = Evidence::of(recording, &members, turn, &script.stops());
    script.delay(&evidence.delays);
    script.reject(&evidence.rejections);
    script.ask_for_acknowledgements(&evidence.asked, &mut words);
    if recording.iter().any(is_thinned) && waited_for_sync(recording, &members, turn) {
        script.write_before(turn, &mut words);
    }
    Ok(Plan {
        members,
        words,
        script,
        clients,
        evidence,
        behaviour,
    })
}

/// Returns the time of the first successful `FAILOVER` or `REPLICAOF` after the initial sync.
fn turn(recording: &[Line], script: &Script) -> Time {
    let begin = script.begin().map_or(0, |(_, index)| index);
    let mut steps = script.steps[begin..].iter();
    let moved = steps.find(|step| match step.act() {
        Some(Act::Say { text, .. }) => {
            let moves = text.starts_with("FAILOVER") || text.starts_with("REPLICAOF");
            let reply = operator::reply_after(recording, step.line);
            moves && reply.is_some_and(|(_, reply)| reply == "+OK")
        }
        _ => false,
    });
    moved.map_or(Time::ZERO, |step| step.at)
}

fn run(plan: &Plan, milestones: &[Milestone], time_map: &TimeMap, shift: Shift) -> Run {
    let mut played = play(plan, time_map, shift);
    // The setup before the script starts is not compared.
    let begin = plan.script.begin().map(|(_, index)| played.steps[index]);
    played
        .milestones
        .retain(|milestone| begin.is_none_or(|begin| milestone.at >= begin));
    // Only actions anchor the time map, because polling saw the awaited conditions late.
    let steps = plan.script.steps.iter().zip(&played.steps);
    let done = steps.filter(|(step, _)| step.act().is_some());
    let mut knots: Vec<(Time, Time)> = done.map(|(step, at)| (step.at, *at)).collect();
    let pairs = milestones::pairs(milestones, &played.milestones);
    knots.extend(
        pairs
            .iter()
            .map(|(recorded, model)| (recorded.at, model.at)),
    );
    Run {
        time_map: TimeMap::joining(knots),
        played,
    }
}

/// Returns the client shifts to try after the baseline.
fn shifts(lag: Duration) -> impl Iterator<Item = Shift> {
    let fits = move |tenths: &i64| tenths.unsigned_abs() * 100_000 <= lag.0.max(LEAST_LAG.0) * 2;
    let moved = SHIFTS.into_iter().filter(fits).flat_map(|tenths| {
        [Pace::AsRecorded, Pace::AtOnce, Pace::Late].map(|pace| Shift {
            by: tenths * 100_000,
            pace,
        })
    });
    moved.skip(1)
}

impl Sides<'_> {
    /// Returns the recorder's largest lag, but at least [`LEAST_LAG`].
    fn lag(&self) -> Duration {
        self.plan.script.lag.max(LEAST_LAG)
    }
}

/// An [`Observation`] under construction.
struct Tally {
    what: String,
    compared: u32,
    differences: Vec<Difference>,
}

impl Tally {
    fn of(what: impl Into<String>) -> Tally {
        Tally {
            what: what.into(),
            compared: 0,
            differences: Vec::new(),
        }
    }

    /// Counts one fact, and records a difference if the texts are not equal.
    fn same(&mut self, at: Time, about: &str, recorded: &str, model: &str) {
        self.compared += 1;
        if recorded != model {
            self.differ(at, format!("{about}{recorded}"), format!("{about}{model}"));
        }
    }

    fn differ(&mut self, at: Time, recorded: String, model: String) {
        self.differences.push(Difference {
            at_ms: ms(at),
            recorded,
            model,
        });
    }

    fn observation(self) -> Observation {
        observation(self.what, self.compared as usize, self.differences)
    }
}

#[cfg(test)]
mod tests;
