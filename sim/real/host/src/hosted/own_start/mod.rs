//! Starts a user's deployment from its own settings, and takes it through a crash and a failback.
//!
//! A scenario assigns its own addresses and identities, so it cannot show a wrong one. These processes
//! have the user's, on a [`network`] of their own. Each stage ends once the processes and a client
//! agree that the deployment works, and fails if they do not within the time that its settings allow.

mod cluster;
mod halt;
mod network;
mod process;
mod requests;
mod sentinels;
mod servers;

use rebound_engine::Duration;
use rebound_kernel::affinity::CpuPin;
use rebound_sim::real::ServerError;
use rebound_sim::real::own_start::{OwnRole, OwnStart, OwnStartResult, StartStage};

use self::halt::Halt;
use self::network::Network;
use super::launch::binary::VerifiedServerBinary;

/// The process that crashes.
const FIRST_PRIMARY: usize = 0;

/// The time between two starts. Sentinels that start together would also stand for election together.
const START_INTERVAL: Duration = Duration::millis(137);
/// The first time between two checks. It grows, because a deployment that fails can take minutes.
const CHECK_INTERVAL: Duration = Duration::millis(500);
/// Sentinel asks each server for its `INFO` every 10 s.
const INFO_PERIOD: Duration = Duration::secs(11);

pub(super) fn run(
    binary: &VerifiedServerBinary,
    deployment: &OwnStart,
) -> Result<OwnStartResult, ServerError> {
    let _processor = CpuPin::to_idlest_processor();
    let mut network = Network::new(binary, deployment)?;

    let has_replica = !network
        .with_role(|role| role == OwnRole::Replica(FIRST_PRIMARY))
        .is_empty();
    let can_fail_over = has_replica && (deployment.is_cluster || deployment.service.is_some());
    let stages: &[StartStage] = {
        use StartStage::{Crash, Failback, Health, Launch, Return};
        if can_fail_over {
            &[Launch, Health, Crash, Return, Failback]
        } else {
            &[Launch, Health, Return]
        }
    };

    for &stage in stages {
        let (stage, evidence) = match network.pass(stage) {
            Ok(()) => continue,
            Err(Halt::Error(error)) => return Err(error),
            Err(Halt::Refused(evidence)) => (StartStage::Launch, evidence),
            Err(Halt::Exited(evidence)) if stage == StartStage::Launch => {
                (StartStage::Health, evidence)
            }
            Err(Halt::Exited(evidence)) => (stage, evidence),
            Err(Halt::Unwell { symptom, witness }) => {
                match witness.and_then(|process| network.processes[process].quote_warning()) {
                    Some(warning) => (stage, format!("{symptom} {warning}")),
                    None => (stage, symptom),
                }
            }
        };
        return Ok(OwnStartResult::Failed { stage, evidence });
    }
    Ok(OwnStartResult::Passed(stages[stages.len() - 1]))
}

impl Network<'_> {
    fn pass(&mut self, stage: StartStage) -> Result<(), Halt> {
        for process in &mut self.processes {
            process.forget_warning();
        }

        match stage {
            StartStage::Launch => self.launch(),
            StartStage::Health => self.become_healthy(),
            StartStage::Crash => self.replace_primary(),
            StartStage::Return => self.restart_primary(),
            StartStage::Failback => self.fail_back(),
        }
    }

    /// Repeats `check` until it passes, for at most `patience`.
    fn wait_for<T>(
        &mut self,
        patience: Duration,
        mut check: impl FnMut(&mut Self) -> Result<T, Halt>,
    ) -> Result<T, Halt> {
        let start = self.now;
        loop {
            let result = check(self);
            let waited = self.now.since(start);
            if waited >= patience || !matches!(result, Err(Halt::Unwell { .. })) {
                return result;
            }
            self.run_for(CHECK_INTERVAL + Duration(waited.as_nanos() / 8))?;
        }
    }

    fn check_health(&mut self) -> Result<(), Halt> {
        match &self.deployment.service {
            Some(service) => self.check_sentinels(service).map(drop),
            None if self.deployment.is_cluster => self.check_cluster(),
            None => self.check_standalone(),
        }
    }

    fn launch(&mut self) -> Result<(), Halt> {
        for process in 0..self.processes.len() {
            self.start(process)?;
            self.run_for(START_INTERVAL)?;
        }
        Ok(())
    }

    fn become_healthy(&mut self) -> Result<(), Halt> {
        let patience = self.deployment.time_to_connect;
        if self.deployment.is_cluster {
            self.introduce_nodes()?;
            self.wait_for(patience, Self::check_bus)?;
            self.assign_replicas()?;
        }

        // A wrong announcement needs time to reach the others, and so to do its harm.
        self.wait_for(patience, Self::check_health)?;
        self.run_for(INFO_PERIOD)?;
        self.wait_for(patience, Self::check_health)
    }

    fn replace_primary(&mut self) -> Result<(), Halt> {
        self.kill(FIRST_PRIMARY);

        let deployment = self.deployment;
        self.wait_for(deployment.time_to_fail_over, |network| {
            match &deployment.service {
                Some(service) => network.check_replaced(service, FIRST_PRIMARY),
                None => network.check_promoted(),
            }
        })
    }

    fn restart_primary(&mut self) -> Result<(), Halt> {
        // It still runs if nothing can replace it.
        self.kill(FIRST_PRIMARY);
        self.start(FIRST_PRIMARY)?;
        self.run_for(START_INTERVAL)?;

        self.wait_for(self.deployment.time_to_fail_over, Self::check_health)
    }

    fn fail_back(&mut self) -> Result<(), Halt> {
        let deployment = self.deployment;
        let patience = deployment.time_to_fail_over;
        if let Some(service) = &deployment.service {
            self.ask_sentinel_for_failback(service)?;
        } else {
            self.wait_for(patience, Self::take_slots_back)?;
        }

        self.wait_for(patience, Self::check_health)?;
        self.run_for(INFO_PERIOD)?;
        self.wait_for(deployment.time_to_connect, Self::check_health)
    }

    fn ask_sentinel_for_failback(&mut self, service: &str) -> Result<(), Halt> {
        let patience = self.deployment.time_to_fail_over;

        // Without `CONFIG`, Sentinel may choose another replica, which must work too.
        let renamed = &self.processes[FIRST_PRIMARY].own.renamed_commands;
        if !renamed.get("CONFIG").is_some_and(String::is_empty) {
            let request = ["CONFIG", "SET", "replica-priority", "1"];
            self.wait_for(patience, |network| network.ask(FIRST_PRIMARY, &request))?;
            self.run_for(INFO_PERIOD)?;
        }

        let successor = self.wait_for(patience, |network| network.check_sentinels(service))?;
        let sentinel = self.sentinels()[0];
        let request = ["SENTINEL", "FAILOVER", service];
        self.wait_for(patience, |network| network.ask(sentinel, &request))?;
        self.wait_for(patience, |network| {
            network.check_replaced(service, successor)
        })
    }

    fn take_slots_back(&mut self) -> Result<(), Halt> {
        if self.is_primary(FIRST_PRIMARY)? {
            return Ok(());
        }

        self.ask(FIRST_PRIMARY, &["CLUSTER", "FAILOVER"])?;
        let symptom = format!("{} is still a replica.", self.name(FIRST_PRIMARY));
        Err(Halt::seen_by(FIRST_PRIMARY, symptom))
    }
}
