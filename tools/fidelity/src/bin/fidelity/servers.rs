//! The options of the commands that start servers, and their pool of runs.

use std::collections::BTreeMap;
use std::ops::ControlFlow;
use std::path::PathBuf;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use clap::Args;
use rebound_batch::pool::{Pool, ResultOrder};
use rebound_conform::ServerBinary;
use rebound_conform::report::{ConformResults, ConformRun};
use rebound_fidelity::live::end_servers_on_signals;
use rebound_sim::scenario::version_named;
use rebound_sim::valkey::Behaviour;

use crate::{Error, print_message};

#[derive(Args)]
pub struct ServerArguments {
    /// A valkey-server or redis-server binary to run; can be repeated
    #[arg(long, value_name = "PATH", required = true)]
    server: Vec<PathBuf>,
    /// Compare with this version of the model, whatever the server reports
    #[arg(long, value_name = "NAME", value_parser = version_named)]
    version: Option<&'static Behaviour>,
    /// Seconds that servers may take to start and to synchronize
    #[arg(long, value_name = "S", default_value_t = 20, value_parser = clap::value_parser!(u64).range(1..=3600))]
    timeout: u64,
    /// Number of runs at a time
    #[arg(long, short, value_name = "N", default_value_t = 4, value_parser = clap::value_parser!(u16).range(1..=64))]
    jobs: u16,
}

impl ServerArguments {
    /// Asks each binary for its version.
    pub fn binaries(&self) -> Result<Vec<ServerBinary>, Error> {
        let paths = self.server.iter();
        paths
            .map(|path| Ok(ServerBinary::find(path, self.version)?))
            .collect()
    }

    pub fn timeout(&self) -> Duration {
        Duration::from_secs(self.timeout)
    }

    /// Calls `work` in parallel, and adds the completed runs to `results` in the order of `jobs`.
    /// The first failure cancels the remaining jobs.
    pub fn run_all<J: Sync>(
        &self,
        jobs: &[J],
        results: &mut ConformResults,
        work: impl Fn(&J) -> Result<ConformRun, Error> + Sync,
    ) -> Result<(), Error> {
        end_servers_on_signals(|| {
            print_message("stopped: the servers were shut down and their folders removed");
        })?;

        let mut runs = BTreeMap::new();
        let collect = |done: Vec<(usize, ConformRun)>| {
            runs.extend(done);
            ControlFlow::Continue(())
        };
        let pool = Pool::new(usize::from(self.jobs), ResultOrder::AsDone);
        let outcome = pool.run(
            jobs.iter().enumerate(),
            || (),
            |(), (index, job), _| work(job).map(|run| (index, run)).into(),
            collect,
        );
        results.runs.extend(runs.into_values());
        outcome
    }
}

pub fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
