//! The world's interface to real servers.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;

use rebound_engine::{Duration, RandomChooser, Time};
use rebound_kernel::FileId;
use rebound_net::HostId;
use rebound_sim::real::catalog::BuildCatalog;
use rebound_sim::real::own_start::{OwnStart, OwnStartResult};
use rebound_sim::real::test_suite::{SuiteRecording, SuiteRun};
use rebound_sim::real::{
    Context, FinalNodeState, Input, RealServerProcesses, ServerError, ServerLauncher, SocketId,
};
use rebound_sim::scenario::Plan;
use rebound_sim::sentinel::InstanceId;
use rebound_sim::trace::ServerCoverage;

use super::deployment::RealServerDeployment;
use super::launch::{VerifiedBinarySet, is_script_socket, owning_server};
use super::{inspection, own_start, test_suite, warm_up};

impl ServerLauncher for VerifiedBinarySet {
    fn query_catalog(&self) -> Result<BuildCatalog, ServerError> {
        self.default.query_catalog()
    }

    fn record_suite(&self, run: SuiteRun<'_>) -> Result<SuiteRecording, ServerError> {
        test_suite::record(&self.default, run)
    }

    fn start_own(&self, deployment: &OwnStart) -> Result<OwnStartResult, ServerError> {
        let binary = self.nearest_to_version(deployment.version);
        own_start::run(binary.unwrap_or(&self.default), deployment)
    }

    fn scripted_settings(&self) -> BTreeMap<String, Vec<String>> {
        self.lock_scripted_settings().clone()
    }

    fn scripts_expose_rdrand(&self) -> bool {
        self.scripts_expose_rdrand.load(Relaxed)
    }

    fn prepare(
        &self,
        plan: &Arc<Plan>,
        chooser: &mut RandomChooser,
    ) -> Box<dyn RealServerProcesses> {
        Box::new(HostedProcesses(RealServerDeployment::new(
            self.clone(),
            plan,
            chooser,
        )))
    }
}

/// A deployment whose runs begin with the warm-up and end with the inspection.
struct HostedProcesses(RealServerDeployment);

impl HostedProcesses {
    fn index_of(&self, process: InstanceId) -> usize {
        self.0.servers.index_of(process)
    }
}

impl RealServerProcesses for HostedProcesses {
    fn begin(&mut self, seed: u64, context: &mut Context<'_>) -> Result<(), ServerError> {
        self.0.begin_run(seed, context)?;
        warm_up::run(&mut self.0, context)?;
        self.0.end_warm_up(context.now);
        Ok(())
    }

    fn handle(
        &mut self,
        process: InstanceId,
        input: Input,
        context: &mut Context<'_>,
    ) -> Result<(), ServerError> {
        self.0.handle(self.index_of(process), input, context)
    }

    fn accept(&mut self, host: HostId, peer: HostId, cookie: u32) -> Option<SocketId> {
        self.0.accept(host, peer, cookie)
    }

    fn turn(
        &mut self,
        process: InstanceId,
        context: &mut Context<'_>,
    ) -> Result<Duration, ServerError> {
        self.0.servers.stop_if_due(context.now);
        self.0.run_turn(self.index_of(process), context)
    }

    fn next_turn(&self, process: InstanceId) -> Time {
        self.0.next_turn(self.index_of(process))
    }

    fn is_backlog_full(&self, host: HostId) -> bool {
        let servers = &self.0.servers;
        servers.listener_at(host).is_some_and(|(index, port)| {
            servers[index]
                .kernel()
                .is_some_and(|kernel| kernel.files.is_backlog_full(port))
        })
    }

    fn has_unread_input(&self, socket: SocketId) -> bool {
        let socket = FileId(socket.0);
        let kernel = self.0.servers[owning_server(socket)].kernel();
        !is_script_socket(socket)
            && kernel.is_some_and(|kernel| kernel.files.resets_on_close(socket))
    }

    fn wall_clock(&self) -> Option<Duration> {
        Some(self.0.servers.clock.wall_clock_at_start())
    }

    fn extend_plan(&mut self, plan: &Arc<Plan>) {
        self.0.plan = Arc::clone(plan);
    }

    fn kill(&mut self, process: InstanceId) {
        self.0.kill(self.index_of(process));
    }

    fn finish(&mut self, context: &mut Context<'_>) -> Result<Vec<FinalNodeState>, ServerError> {
        self.0.servers.stop_if_due(context.now);
        self.0.end_scenario(context);
        let finals = inspection::run(&mut self.0, context)?;
        self.0.servers.end_run()?;
        Ok(finals)
    }

    fn coverage(&self) -> ServerCoverage {
        self.0.coverage()
    }
}
