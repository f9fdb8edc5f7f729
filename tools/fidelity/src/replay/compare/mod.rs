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

use rebound_conform::agreement::{
    ComparedAspect, ModelVsRecordingMismatch, compared_aspect, mismatch_at,
};
use rebound_engine::{Duration, Time};
use rebound_sim::valkey::Behaviour;

use super::calibration::RecordingCalibration;
use super::clients::RecordedClientTraffic;
use super::command_parser::RecordedCommandParser;
use super::milestones::{self, FailoverMilestone};
use super::playback::{
    RecordingReplayResult, RedirectResendTiming, ReplayPlan, ReplayedClientTiming, play,
};
use super::script::{ReplayScript, ScriptAction};
use super::time_map::RecordedToModelTimeMap;
use crate::recording::error::RecordingError;
use crate::recording::node_table::NodeTable;
use crate::recording::{RecordedEvent, RecordingFileLine, to_millis};

/// Limit on the replays that calibrate the time map.
const MAX_PASSES: usize = 3;

/// The client shifts to try, in tenths of a millisecond. Shifts beyond twice the recorder's lag are
/// skipped.
const SHIFTS: [i64; 20] = [
    0, 5, -5, 10, 15, -10, 20, 30, -20, 40, 50, 60, -30, 80, 100, 120, 150, -60, 200, -120,
];

/// Minimum uncertainty of a recorded client's times.
const MIN_LAG: Duration = Duration::millis(5);

/// One replay, with the mapping from recorded times to its own.
struct TimeAlignedReplay {
    playback: RecordingReplayResult,
    time_map: RecordedToModelTimeMap,
}

/// A recording together with its baseline replay.
struct CompareContext<'a> {
    recording: &'a [RecordingFileLine],
    plan: &'a ReplayPlan,
    milestones: Vec<FailoverMilestone>,
    /// True if compaction dropped client commands, so that a key may lack a value in the replay.
    compacted: bool,
    /// The replay without a client shift.
    run: TimeAlignedReplay,
}

/// Replays the recording with unshifted clients. Each pass maps the clients' times by the
/// milestones of the previous one, until that map hardly changes.
fn play_until_aligned(plan: &ReplayPlan, milestones: &[FailoverMilestone]) -> TimeAlignedReplay {
    let play = |time_map: &RecordedToModelTimeMap| {
        play_aligned(plan, milestones, time_map, ReplayedClientTiming::default())
    };
    let mut time_map = RecordedToModelTimeMap::default();
    let mut run = play(&time_map);
    for _ in 1..MAX_PASSES {
        if run.time_map.max_distance(&time_map) < Duration::micros(200) {
            break;
        }
        time_map = run.time_map.clone();
        run = play(&time_map);
    }
    run
}

/// Replays a standalone recording in the model and compares the two.
pub(crate) fn replay_and_compare(
    recording: &[RecordingFileLine],
    version: &'static Behaviour,
) -> Result<Vec<ComparedAspect>, RecordingError> {
    let plan = read_plan(recording, version)?;
    let begin = plan.script.begin().map_or(Time::ZERO, |(at, _)| at);
    let mut milestones = milestones::recorded(recording, &plan.servers);
    milestones.retain(|milestone| milestone.at >= begin);

    let run = play_until_aligned(&plan, &milestones);
    let time_map = run.time_map.clone();
    let cx = CompareContext {
        recording,
        plan: &plan,
        milestones,
        compacted: recording.iter().any(has_dropped_commands),
        run,
    };

    let mut commands = commands::UnmatchedCommands::new(&cx);
    let mut probes = probes::UnmatchedRawReplies::new(&cx);
    let mut servers = compare_servers(&cx, &cx.run);

    // Replay with shifted clients for as long as something is unmatched.
    for shift in shifts_to_try(cx.lag()) {
        let servers_differ = servers.iter().any(ComparedAspect::differs);
        if commands.is_empty() && probes.is_empty() && !servers_differ {
            break;
        }

        let run = play_aligned(&plan, &cx.milestones, &time_map, shift);
        commands.remove_matches(&cx, &run);
        probes.remove_matches(&cx, &run);
        if servers_differ {
            // The timing of a client's write also affects what happens between the servers.
            let shifted = compare_servers(&cx, &run);
            for aspect in servers.iter_mut().filter(|aspect| aspect.differs()) {
                if let Some(other) = shifted.iter().find(|other| other.what == aspect.what)
                    && !other.differs()
                {
                    *aspect = other.clone();
                }
            }
        }
    }

    servers.extend(commands.compared_aspects(&cx));
    servers.extend(probes.compared_aspects(&cx));
    Ok(servers)
}

/// Returns whether the failover at `role_change` had to wait for the replica to acknowledge writes.
fn waited_for_sync(
    recording: &[RecordingFileLine],
    servers: &NodeTable,
    role_change: Time,
) -> bool {
    let milestones = milestones::recorded(recording, servers);
    let mut after = milestones
        .iter()
        .skip_while(|milestone| milestone.at + Duration::millis(2) < role_change);
    let times = (after.next(), after.next());
    matches!(times, (Some(first), Some(next)) if next.at.since(first.at) > Duration::millis(20))
}

fn has_dropped_commands(line: &RecordingFileLine) -> bool {
    let RecordedEvent::Dropped { lines } = &line.event else {
        return false;
    };
    lines.get("op").is_some_and(|count| *count > 0)
}

/// Compares everything except the clients.
fn compare_servers(cx: &CompareContext<'_>, run: &TimeAlignedReplay) -> Vec<ComparedAspect> {
    let mut observations = operator::compare_run(cx, run);
    observations.extend(phases::compare_run(cx, run));
    observations.extend(states::compare_run(cx, run));
    observations.extend(handshakes::compare_run(cx, run));
    observations.extend(final_state::compare_run(cx, run));
    observations
}

/// Reads a recording's servers, script and clients, and adds to the script what only the traffic
/// shows, such as the proxies' delays.
fn read_plan(
    recording: &[RecordingFileLine],
    version: &'static Behaviour,
) -> Result<ReplayPlan, RecordingError> {
    let servers = NodeTable::of(recording)?;
    let mut reader = RecordedCommandParser::new(servers.addresses());
    let mut script = ReplayScript::of(recording, &servers, &mut reader)?;
    let clients = RecordedClientTraffic::of(recording, &servers, &mut reader)?;

    let role_change = first_role_change(recording, &script);
    let calibration = RecordingCalibration::of(
        recording,
        &servers,
        role_change,
        &script.sigstop_intervals(),
    );
    for (at, action) in &calibration.proxy_actions {
        script.insert(*at, action.clone());
    }
    script.ask_for_acknowledgements(&calibration.asked, &mut reader);
    // Compaction may have dropped the writes that the failover waited for, so one stands in.
    if recording.iter().any(has_dropped_commands)
        && waited_for_sync(recording, &servers, role_change)
    {
        script.write_before(role_change, &mut reader);
    }

    Ok(ReplayPlan {
        servers,
        reader,
        script,
        clients,
        calibration,
        version,
    })
}

/// Returns the time of the first successful `FAILOVER` or `REPLICAOF` after the initial sync.
fn first_role_change(recording: &[RecordingFileLine], script: &ReplayScript) -> Time {
    let begin = script.begin().map_or(0, |(_, index)| index);
    let mut steps = script.steps[begin..].iter();
    let moved = steps.find(|step| match step.act() {
        Some(ScriptAction::Command { text, .. }) => {
            let moves = text.starts_with("FAILOVER") || text.starts_with("REPLICAOF");
            let reply = operator::reply_after(recording, step.line);
            moves && reply.is_some_and(|reply| reply == "+OK")
        }
        _ => false,
    });
    moved.map_or(Time::ZERO, |step| step.at)
}

fn play_aligned(
    plan: &ReplayPlan,
    milestones: &[FailoverMilestone],
    time_map: &RecordedToModelTimeMap,
    shift: ReplayedClientTiming,
) -> TimeAlignedReplay {
    let mut playback = play(plan, time_map, shift);
    // The setup before the script starts is not compared.
    let begin = plan.script.begin().map(|(_, index)| playback.steps[index]);
    playback
        .milestones
        .retain(|milestone| begin.is_none_or(|begin| milestone.at >= begin));
    // Only actions anchor the time map, because polling saw the awaited conditions late.
    let steps = plan.script.steps.iter().zip(&playback.steps);
    let done = steps.filter(|(step, _)| step.act().is_some());
    let mut knots: Vec<(Time, Time)> = done.map(|(step, at)| (step.at, *at)).collect();
    knots.extend(milestones::paired_times(milestones, &playback.milestones));
    TimeAlignedReplay {
        time_map: RecordedToModelTimeMap::from_knots(knots),
        playback,
    }
}

/// Returns the client shifts to try after the baseline.
fn shifts_to_try(lag: Duration) -> impl Iterator<Item = ReplayedClientTiming> {
    let fits = move |tenths: &i64| tenths.unsigned_abs() * 100_000 <= lag.0.max(MIN_LAG.0) * 2;
    let moved = SHIFTS.into_iter().filter(fits).flat_map(|tenths| {
        [
            RedirectResendTiming::AsRecorded,
            RedirectResendTiming::AtOnce,
            RedirectResendTiming::Late,
        ]
        .map(|pace| ReplayedClientTiming {
            by: tenths * 100_000,
            pace,
        })
    });
    moved.skip(1)
}

impl CompareContext<'_> {
    /// Returns the recorder's largest lag, but at least [`MIN_LAG`].
    fn lag(&self) -> Duration {
        self.plan.script.lag.max(MIN_LAG)
    }
}

/// An [`ComparedAspect`] under construction.
struct ConformanceCheckBuilder {
    description: String,
    compared: u32,
    differences: Vec<ModelVsRecordingMismatch>,
}

impl ConformanceCheckBuilder {
    fn new(what: impl Into<String>) -> ConformanceCheckBuilder {
        ConformanceCheckBuilder {
            description: what.into(),
            compared: 0,
            differences: Vec::new(),
        }
    }

    /// Counts one fact, and records a difference if the texts are not equal.
    fn compare_texts(&mut self, at: Time, about: &str, recorded: &str, model: &str) {
        self.compared += 1;
        if recorded != model {
            self.add_mismatch(at, format!("{about}{recorded}"), format!("{about}{model}"));
        }
    }

    fn add_mismatch(&mut self, at: Time, recorded: String, model: String) {
        self.differences
            .push(mismatch_at(to_millis(at), recorded, model));
    }

    fn finish(self) -> ComparedAspect {
        compared_aspect(self.description, self.compared as usize, self.differences)
    }
}

#[cfg(test)]
mod tests;
