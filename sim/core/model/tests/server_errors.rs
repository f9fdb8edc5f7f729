//! Errors of real servers reach the caller as values.

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};

use rebound_engine::{Duration, RandomChooser, Time};
use rebound_net::HostId;
use rebound_sim::ScenarioRunner;
use rebound_sim::real::{
    self, Context, FinalNodeState, Input, RealServerProcesses, ServerBuild, ServerError,
    ServerLauncher, SocketId,
};
use rebound_sim::scenario::{self, Plan};
use rebound_sim::sentinel::InstanceId;
use rebound_sim::trace::NoTrace;
use rebound_sim::valkey::{Behaviour, OpaqueServerBinaries};

/// The seeds on which each call fails. Any other seed has a result.
const FAILS_IN: [&str; 4] = ["begin", "handle", "turn", "finish"];

/// Launches idle servers, and counts the sets of processes that have been dropped.
#[derive(Debug)]
struct Launcher(&'static str, Arc<AtomicU32>);

struct IdleServers {
    seed: u64,
    has_failed: bool,
    next_turn: Time,
    dropped: Arc<AtomicU32>,
}

impl OpaqueServerBinaries for Launcher {
    fn builds(&self) -> Vec<ServerBuild> {
        let mut build = ServerBuild::default();
        (build.product, build.version) = ("valkey".to_owned(), "9.1.0".to_owned());
        build.hash = self.0.to_owned();
        vec![build]
    }

    fn options(&self) -> String {
        String::new()
    }
}

impl ServerLauncher for Launcher {
    fn prepare(&self, _: &Arc<Plan>, _: &mut RandomChooser) -> Box<dyn RealServerProcesses> {
        Box::new(IdleServers {
            seed: 0,
            has_failed: false,
            next_turn: Time::ZERO,
            dropped: Arc::clone(&self.1),
        })
    }
}

impl IdleServers {
    fn call(&mut self, name: &str) -> Result<(), ServerError> {
        assert!(!self.has_failed, "{name} was called after an error");
        self.has_failed = FAILS_IN.get(self.seed as usize) == Some(&name);
        if self.has_failed {
            return Err(ServerError::new(name));
        }
        Ok(())
    }
}

impl Drop for IdleServers {
    fn drop(&mut self) {
        self.dropped.fetch_add(1, Ordering::Relaxed);
    }
}

impl RealServerProcesses for IdleServers {
    fn begin(&mut self, seed: u64, _: &mut Context<'_>) -> Result<(), ServerError> {
        (self.seed, self.next_turn) = (seed, Time::ZERO);
        self.call("begin")
    }

    fn handle(&mut self, _: InstanceId, _: Input, _: &mut Context<'_>) -> Result<(), ServerError> {
        self.call("handle")
    }

    fn accept(&mut self, _: HostId, _: HostId, _: u32) -> Option<SocketId> {
        None
    }

    fn turn(&mut self, _: InstanceId, context: &mut Context<'_>) -> Result<Duration, ServerError> {
        self.next_turn = context.now + Duration::secs(1);
        self.call("turn").map(|()| Duration::ZERO)
    }

    fn next_turn(&self, _: InstanceId) -> Time {
        self.next_turn
    }

    fn kill(&mut self, _: InstanceId) {}

    fn finish(&mut self, _: &mut Context<'_>) -> Result<Vec<FinalNodeState>, ServerError> {
        self.call("finish")?;
        Ok(vec![FinalNodeState::default(), FinalNodeState::default()])
    }
}

fn plan() -> Arc<Plan> {
    let text = r#"{"name": "idle", "nodes": [{"name": "a"}, {"name": "b", "replica_of": "a"}]}"#;
    Arc::new(scenario::parse(text, "idle.json").expect("a scenario"))
}

#[test]
fn each_error_is_returned_and_the_runner_stays_usable() {
    let dropped = Arc::new(AtomicU32::new(0));
    let version = real::register(Launcher("00000001", Arc::clone(&dropped)));
    let expected = ScenarioRunner::new(plan(), version).run(9, &mut NoTrace);
    let mut runner = ScenarioRunner::try_new(plan(), version).expect("a launcher");
    for (seed, call) in (0..).zip(FAILS_IN) {
        let before = dropped.load(Ordering::Relaxed);
        let error = runner.try_run(seed, &mut NoTrace).err();
        assert_eq!(error, Some(ServerError::new(call)));
        assert_eq!(dropped.load(Ordering::Relaxed), before + 1, "{call}");
        let report = runner.try_run(9, &mut NoTrace).expect("a result");
        assert_eq!(report.trace_hash, expected.trace_hash, "{call}");
    }
}

#[test]
fn the_released_method_unwinds_with_the_error() {
    let version = real::register(Launcher("00000002", Arc::default()));
    let mut runner = ScenarioRunner::new(plan(), version);
    let payload = catch_unwind(AssertUnwindSafe(|| runner.run(2, &mut NoTrace))).unwrap_err();
    assert_eq!(payload.downcast_ref(), Some(&ServerError::new("turn")));
}

#[test]
fn binaries_that_only_results_name_are_an_error() {
    let version = Behaviour::of_results("valkey-9.1.0@0badc0de").expect("a label");
    let error = ScenarioRunner::try_new(plan(), version).err();
    let message = error.expect("no binaries").to_string();
    assert!(message.contains("--server"), "{message}");
}
