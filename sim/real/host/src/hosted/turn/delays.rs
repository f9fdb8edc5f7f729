//! Runs a server's kernel with the delays that the scenario gives to snapshots, file writes and
//! DNS lookups, and suspends a thread that meets a trigger's condition.

use rebound_engine::{Duration, Time};
use rebound_kernel::{KernelError, ServerDiskOrLogEvent};
use rebound_sim::real::{Context, simulated_ip};
use rebound_sim::scenario::{Plan, RealServerTrigger};
use rebound_sim::sentinel::InstanceId;
use rebound_sim::valkey::{Config, LinkState};
use xxhash_rust::xxh3::xxh3_64;

use crate::addresses;
use crate::hosted::launch::config::CONFIG_FILE;
use crate::hosted::launch::padding::{
    PADDED_FILES, SLOW_LOAD, SLOW_SAVE, padding_bytes, startup_load,
};
use crate::hosted::launch::{RealServerInstance, RunClock};
use crate::hosted::observe::ProcessObserver;
use crate::server_log::LogLine;

/// A server that resolves more names at one instant continues in its next turn.
const MAX_LOOKUPS_PER_TURN: u32 = 1_000;

fn meets_condition(
    plan: &Plan,
    condition: &RealServerTrigger,
    event: ServerDiskOrLogEvent<'_>,
) -> bool {
    // A temporary file counts when it is renamed, because a restart ignores it until then.
    let names = |file: &str, wanted: &str| {
        let is_temporary = ["temp", "tmp", ".conf."]
            .iter()
            .any(|mark| file.contains(mark));
        file.contains(wanted) && !is_temporary
    };
    match (condition, event) {
        (RealServerTrigger::Logs(wanted), ServerDiskOrLogEvent::Logged(raw)) => {
            let text = LogLine::parse(raw).text;
            text.contains(wanted) || addresses::with_names(plan, text).contains(wanted)
        }
        (RealServerTrigger::Writes(wanted), ServerDiskOrLogEvent::Writing(file))
        | (RealServerTrigger::Wrote(wanted), ServerDiskOrLogEvent::Wrote(file)) => {
            names(file, wanted)
        }
        _ => false,
    }
}

/// Returns the time that a process takes to read a whole snapshot in its present state.
fn load_time(config: &Config, observer: &ProcessObserver) -> Duration {
    match observer.status() {
        None => startup_load(config),
        // These nodes read a snapshot only to send it.
        Some(_) if observer.is_primary() => Duration::ZERO,
        Some(_) if observer.replication_status().link == LinkState::Up => Duration::ZERO,
        Some(_) => config.snapshot_load,
    }
}

/// Runs the process of `server` until all its threads wait. Adds the numbers of the plan's conditions
/// that it meets to `met`. The warm-up has neither delays nor conditions.
pub(super) fn run_kernel(
    plan: &Plan,
    server: &mut RealServerInstance,
    observer: &ProcessObserver,
    clock: RunClock,
    met: &mut Vec<u16>,
    context: &mut Context<'_>,
) -> Result<(), KernelError> {
    let id = server.id;
    let disk = server.streams.disk;
    let in_scenario = clock.in_scenario();
    let load = load_time(&server.config, observer);
    let save = if in_scenario {
        server.config.snapshot_save
    } else {
        Duration::ZERO
    };

    let kernel = server.kernel_mut().expect("a turn needs a process");
    kernel.fork_delay = save;
    // A slow snapshot is sent while it is written, so that the replica does not time out.
    kernel.child_output_bytes = if save >= SLOW_SAVE {
        padding_bytes(plan)
    } else {
        None
    };
    let chooser = &mut *context.chooser;
    let longest_step = plan.real.clock_step;
    if in_scenario && longest_step > Duration::ZERO {
        // The time of the turn already depends on the seed. A random draw in each turn would make
        // the run's schedule of choices very long.
        let random = xxh3_64(&context.now.nanos().to_le_bytes());
        kernel.set_clock_step(Duration(random % longest_step.as_nanos()));
    }

    let mut delays = |event: ServerDiskOrLogEvent<'_>| {
        if !in_scenario {
            return Duration::ZERO;
        }

        let mut delay = Duration::ZERO;
        for (number, (watched, condition)) in (0..).zip(&plan.real.conditions) {
            if *watched == id && meets_condition(plan, condition, event) {
                met.push(number);
                // Any delay suspends the thread, so that the step runs before its next call.
                delay = Duration(1);
            }
        }

        match (event, id, &plan.sentinel) {
            // Each read takes its share of the load time. An AOF may consist of a snapshot alone.
            (ServerDiskOrLogEvent::Read { name, bytes, size }, ..)
                if (name.ends_with(".rdb") || name.ends_with(PADDED_FILES[0]))
                    && load >= SLOW_LOAD =>
            {
                Duration(load.as_nanos() / size.max(1) * bytes)
            }
            (
                ServerDiskOrLogEvent::Writing(CONFIG_FILE),
                InstanceId::Sentinel(_),
                Some(sentinels),
            ) => delay + chooser.sample(disk, "disk", &sentinels.config.config_write),
            _ => delay,
        }
    };

    let now = clock.kernel_time(context.now);
    kernel.run(now, &mut delays)?;

    // A lookup without latency is answered within this turn, so the process runs on.
    let mut prompt_answers = 0;
    while let Some(lookup) = kernel.take_lookup() {
        let host = plan.names().party_host(id);
        let Some(answer) = context.resolver.look_up(context.now, host, &lookup.name) else {
            continue;
        };
        let address = answer.addresses.first().copied().map(simulated_ip);
        kernel.answer_lookup(&lookup, address, answer.latency);
        if answer.latency == Duration::ZERO && prompt_answers < MAX_LOOKUPS_PER_TURN {
            prompt_answers += 1;
            kernel.run(now, &mut delays)?;
        }
    }

    let at = if in_scenario { context.now } else { Time::ZERO };
    if plan
        .execution
        .times_lines_until
        .is_some_and(|until| at <= until)
    {
        server.time_changed_lines(at);
    }
    Ok(())
}
