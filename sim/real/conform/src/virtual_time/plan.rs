//! A scenario, adjusted so that the model and real servers can both run it.

use std::sync::Arc;

use rebound_engine::{Duration, Time};
use rebound_sim::scenario::{LIVE_FALLBACK, Plan};
use rebound_sim::sentinel::Release;
use rebound_sim::world::ScenarioRunner;

use super::metric::ComparedRunMetrics;
use super::observer::RunMetricsTraceSink;
use crate::warm_up::{postpone, warm_up_end};

/// Time for the model's cluster nodes and Sentinels to connect, which they do in their first crons.
const CONNECT: Duration = Duration::millis(300);

/// A scenario, adjusted so that its runs on the model and on real servers can be compared.
///
/// Real servers are connected at time zero, whereas the model's connect then. Everything in the
/// scenario is therefore postponed until they have, and nothing earlier is measured.
#[derive(Clone, Debug)]
pub struct ModelVsRealPlan {
    plan: Arc<Plan>,
    /// The time in the adjusted plan at which the scenario starts.
    pub(crate) begins_at: Time,
}

impl ModelVsRealPlan {
    /// Adjusts `plan` for servers of `version`, such as `9.1.0`, which also run its Sentinels.
    ///
    /// # Errors
    /// The reason, if the scenario uses something that only real servers have.
    pub fn new(plan: &Plan, version: &str) -> Result<ModelVsRealPlan, String> {
        if let Some((place, why)) = plan.unsimulated_step() {
            return Err(format!("{place}: {why}"));
        }
        if let Some((name, _)) = plan.real.all_settings().next() {
            return Err(format!("server_config: the model ignores {name}"));
        }
        let begins = warm_up_end(plan) + CONNECT;
        let mut plan = postpone(plan, begins.since(Time::ZERO));
        // With default choices, all seeds would give one run, and a sample of one proves nothing.
        plan.unnamed = LIVE_FALLBACK;
        if let Some(cluster) = &mut plan.cluster {
            cluster.loaded = true;
        }
        if let Some(sentinel) = &mut plan.sentinel {
            sentinel.config.release = Release::of_server(version);
            sentinel.has_servers_version = false;
        }
        let plan = Arc::new(plan);
        Ok(ModelVsRealPlan {
            plan,
            begins_at: begins,
        })
    }

    /// Returns the adjusted plan.
    pub fn plan(&self) -> &Arc<Plan> {
        &self.plan
    }

    /// Runs `seed` and measures it. `runner` must have been built for [`Self::plan`].
    pub fn measure(&self, runner: &mut ScenarioRunner, seed: u64) -> ComparedRunMetrics {
        let mut observer = RunMetricsTraceSink::new(&self.plan, self.begins_at);
        let report = runner.run(seed, &mut observer);
        observer.finish(&report)
    }
}
