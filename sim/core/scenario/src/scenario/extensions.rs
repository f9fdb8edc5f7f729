//! The part of a [`Plan`] that can gain fields.

use std::collections::{BTreeMap, BTreeSet};

use rebound_engine::{Duration, Time};
use rebound_server::sentinel::SentinelId;
use rebound_server::valkey::{Addr, NodeId};

use super::check_settings::ExtendedChecksConfig;
use super::identity::SentinelInstancePlan;
use super::programs::ProgramPlan;
use super::programs::requests::RequestNames;
use super::unknowns::ScenarioUnknown;
use super::{DnsPlan, ManagedService, Plan, ProxyHealthCheck};

/// The data of a plan that has no field in [`Plan`], which users can construct.
#[derive(Clone, Debug, Default)]
pub struct PlanExtensions {
    /// The settings of the checks that [`Plan::checks`] lacks.
    pub checks: ExtendedChecksConfig,
    /// True if the logs of real servers are not kept, because the run is only an internal attempt.
    pub discards_server_logs: bool,
    /// The value of `cluster.announce_ip`.
    pub announces_cluster_ip: bool,
    /// The time until which real servers record when each changed line of a patch runs.
    pub times_lines_until: Option<Time>,
    /// Changes the random bytes, the addresses and the clock of real servers, and no choice of the scheduler.
    pub entropy_salt: u64,
    /// The index of the first entry of `names` that has `on_localhost`.
    pub localhost_name: Option<usize>,
    /// The value of `reproduces.limits`.
    pub saved_limits: super::format::SavedLimits,
    /// The value of `clock_step`.
    pub clock_step: Duration,
    /// The value of `budget.max_reconnects`.
    pub max_reconnects: Option<u32>,
    /// The health checks, each after the index of its name.
    pub proxies: Vec<(usize, ProxyHealthCheck)>,
    /// The primary, if any, of each node with `restarts_as`.
    pub restart_roles: BTreeMap<NodeId, Option<NodeId>>,
    /// The values that the timeline has for names such as `request/node`.
    pub request_names: RequestNames,
    /// The value of `on_request`: the program asks for its failovers at the control address.
    pub is_on_request: bool,
    /// The value of `slow_machine`.
    pub has_slow_machine: bool,
    /// True if the machine of a program that starts its own servers keeps a journal.
    pub keeps_journal: bool,
    /// The managed service that the servers imitate.
    pub platform: Option<ManagedService>,
    /// The indices that [`Plan::with_steps`] has removed from the timeline, in that order.
    pub(super) removed_steps: Vec<usize>,
    /// By step.
    pub(super) reset_options: Vec<ResetOptions>,
    pub(super) dns: DnsPlan,
    /// The programs that the command line has added.
    pub(super) programs: Option<ProgramPlan>,
    /// By Sentinel.
    pub(super) sentinel_instances: Vec<SentinelInstancePlan>,
    /// The addresses to which restarts move Sentinels.
    pub(super) sentinel_addresses: Vec<(Addr, SentinelId)>,
    pub(super) nodes_without_volume: BTreeSet<NodeId>,
    /// True if a `server_config` has passwords, ACL users or renamed commands.
    pub(super) has_access_settings: bool,
    /// See [`Plan::access_restriction`].
    pub(super) access_restriction: Option<String>,
    /// See [`Plan::describe_unknowns`].
    pub(super) unknowns: Vec<ScenarioUnknown>,
    /// See [`Plan::describe_known_problems`].
    pub(super) known_problems: Vec<String>,
}

impl PlanExtensions {
    pub(super) fn sentinel_instance(&self, id: SentinelId) -> Option<&SentinelInstancePlan> {
        self.sentinel_instances.get(usize::from(id.0))
    }
}

impl Plan {
    /// Returns the data that has no field of its own.
    pub fn extensions(&self) -> &PlanExtensions {
        &self.real.extensions
    }

    /// Returns [`extensions`](Self::extensions) for changing.
    pub fn extensions_mut(&mut self) -> &mut PlanExtensions {
        &mut self.real.extensions
    }

    /// Returns whether the `reset` at this index of the timeline sends a FIN.
    pub fn is_orderly_step(&self, index: usize) -> bool {
        let options = self.extensions().reset_options.get(index);
        options.is_some_and(|options| options.is_orderly)
    }

    /// Returns whether the `reset` at this index of the timeline ends only its request's connection.
    pub fn resets_only_request(&self, index: usize) -> bool {
        let options = self.extensions().reset_options.get(index);
        options.is_some_and(|options| options.is_only_of_request)
    }

    /// Returns the names that resolve.
    pub fn dns(&self) -> &DnsPlan {
        &self.extensions().dns
    }
}

/// The options of a `reset` that the released action cannot express.
#[derive(Copy, Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct ResetOptions {
    pub is_orderly: bool,
    pub is_only_of_request: bool,
}
