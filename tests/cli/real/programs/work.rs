//! The executions of a program that a failing `test` takes.

use std::sync::{Arc, Mutex};

use rebound_engine::Duration;
use rebound_host::programs::ProgramCommand;
use rebound_real_jobs::program_test;
use rebound_real_jobs::program_test::{DiscoveryMode, TestDeployment, TestOptions};
use rebound_serve::ProgramSet;
use rebound_sim::scenario::Plan;
use rebound_sim::scenario::programs::{ALL_CLIENTS, ProgramLauncher, ProgramReport, RunChoices};
use rebound_sim::valkey::Behaviour;
use rebound_trial::catalogue::FailoverKind;

use crate::support::program::Lab;

/// A launcher that notes the scenario and the end of the load of each execution.
#[derive(Debug)]
struct CountingLauncher {
    programs: ProgramSet,
    executions: Mutex<Vec<String>>,
}

impl ProgramLauncher for CountingLauncher {
    fn reports(&self) -> Vec<ProgramReport> {
        self.programs.reports()
    }

    fn record(
        &self,
        plan: &Arc<Plan>,
        version: &'static Behaviour,
        choices: RunChoices<'_>,
    ) -> Result<Plan, rebound_sim::real::ServerError> {
        let seconds = plan.limits.load_until.nanos() / 1_000_000_000;
        let execution = format!("{} {seconds}s", plan.name);
        self.executions.lock().unwrap().push(execution);
        self.programs.record(plan, version, choices)
    }
}

#[test]
fn a_dead_worker_costs_one_repetition_and_no_longer_control() {
    let lab = Lab::empty();
    lab.write("habits.py", include_str!("habits.py"));
    let script = lab.path("habits.py").into_os_string();
    let words = vec!["python3".into(), "-S".into(), script, "dies".into()];

    let mut programs = ProgramSet::default();
    let command = ProgramCommand::resolve(words, Vec::new()).unwrap();
    programs.push(ALL_CLIENTS, "habits.py", command);
    let launcher = Arc::new(CountingLauncher {
        programs,
        executions: Mutex::default(),
    });

    let plan = Arc::new(DiscoveryMode::Dns.plan());
    let with_program = plan.with_programs(launcher.clone()).unwrap();
    let options = TestOptions {
        deployment: TestDeployment {
            version: plan.version,
            plan,
            duration: Duration::secs(10),
            time_to_recover: None,
        },
        programs: vec![("app".to_owned(), Arc::new(with_program))],
        failovers: vec![FailoverKind::Planned, FailoverKind::SilentHost],
        optional: Vec::new(),
        limits: Default::default(),
        seed: 1,
        folder: lab.path("kept"),
        threads: 1,
        max_time: None,
        extra_runs: Some(0),
        shard: None,
        resume: None,
    };
    let (report, ended) = program_test::test(&options, &[], &mut (), || ()).unwrap();
    ended.unwrap();

    for (_, row) in report.results() {
        let checks: Vec<&str> = row.failures.iter().map(|found| &*found.check).collect();
        assert_eq!(checks, ["stopped-early"], "{}", row.failover.name());
    }
    assert_eq!(
        *launcher.executions.lock().unwrap(),
        [
            "dns 11s",
            "dns-planned 16s",
            "control 16s",
            "dns-planned 61s",
            "dns-planned 16s",
            "dns-silent-host 24s",
            "control 24s",
            "dns-silent-host 69s",
        ]
    );
}
