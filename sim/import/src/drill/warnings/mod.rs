//! Finds the mistakes that will break a failover, before any run.

mod access;
pub mod acl;

use itertools::Itertools;
use rebound_sim::scenario::{NodePlan, Plan};
use rebound_trial::platform::Platform;

use rebound_view::{count, short_span};

/// Returns each mistake with its fix. `sentinels_down` of the Sentinels do not run.
pub fn of_plan(plan: &Plan, sentinels_down: usize) -> Vec<String> {
    let mut warnings = access::warnings(plan);
    warnings.extend(of_quorum(plan, sentinels_down));
    warnings.extend(of_sentinel_settings(plan));
    warnings.extend(of_shards(plan));
    warnings.extend(
        plan.nodes
            .iter()
            .filter(|_| plan.nodes.len() > 1)
            .find_map(of_replication_timers),
    );
    warnings
}

fn of_quorum(plan: &Plan, down: usize) -> Option<String> {
    let total = usize::from(plan.sentinel.as_ref()?.count);
    let (quorum, running) = (plan.lowest_quorum() as usize, total.saturating_sub(down));
    let majority = total / 2 + 1;
    let sentinels = count(total as u64, "Sentinel");
    Some(if quorum > total {
        format!(
            "The quorum is {quorum}, so {sentinels} can never fail over. Add Sentinels, or lower the quorum to {majority}."
        )
    } else if down > 0 {
        format!(
            "Only {running} of {sentinels} can be reached, also in the drill, and a failover needs {}. \
             Start the others, or run SENTINEL RESET on each one that is left.",
            quorum.max(majority)
        )
    } else if quorum.max(majority) == total {
        format!(
            "With {sentinels} and a quorum of {quorum}, there is no failover if one fails together with \
             the primary. Run at least 3, with a majority as quorum."
        )
    } else {
        return None;
    })
}

fn of_sentinel_settings(plan: &Plan) -> Vec<String> {
    let configs: Vec<_> = plan
        .sentinels()
        .filter_map(|id| Some(plan.sentinel_plan(id)?.config))
        .collect();
    let mut warnings = Vec::new();
    let timeouts: Vec<_> = configs.iter().map(|it| it.down_after).sorted().collect();
    if let Some(decisive) = timeouts
        .get((plan.lowest_quorum() as usize).saturating_sub(1))
        .filter(|it| **it > timeouts[0])
    {
        warnings.push(format!(
            "The Sentinels differ in down-after-milliseconds, and a quorum of them needs {} to notice a \
             failure. Give all the same value.",
            short_span(decisive.as_nanos())
        ));
    }
    if configs.iter().any(|it| it.parallel_syncs == 0) {
        warnings.push("With parallel-syncs 0, the other replicas follow a new primary only after failover-timeout. Set it to 1.".to_owned());
    }
    warnings
}

/// Returns the first mistake of each kind among the primaries and their replicas.
fn of_shards(plan: &Plan) -> Vec<String> {
    let is_cluster = plan.cluster.is_some();
    let is_managed = Platform::of(plan).is_some();
    let fails_over = is_managed || is_cluster || plan.sentinel.is_some();
    let primaries = plan
        .nodes
        .iter()
        .enumerate()
        .filter(|(_, it)| it.replica_of.is_none());
    let [mut no_candidate, mut too_few, mut no_files] = [None, None, None];
    for (index, primary) in primaries.clone().rev() {
        let name = &primary.name;
        let replicas: Vec<_> = plan
            .nodes
            .iter()
            .filter(|it| it.replica_of.is_some_and(|id| usize::from(id.0) == index))
            .map(|it| &it.config)
            .collect();
        if fails_over && replicas.is_empty() {
            no_candidate = Some(format!(
                "{name} has no replica, so nothing can replace it. Add one."
            ));
        } else if is_cluster
            && replicas.iter().all(|it| {
                it.cluster_replica_no_failover && !it.cluster_replica_no_failover_if_empty
            })
        {
            no_candidate = Some(format!(
                "Every replica of {name} has cluster-replica-no-failover, so none takes over. Set it to no."
            ));
        } else if plan.sentinel.is_some() && replicas.iter().all(|it| it.replica_priority == 0) {
            no_candidate = Some(format!(
                "Every replica of {name} has replica-priority 0, so Sentinel promotes none. Set it to 100 on one."
            ));
        }
        if primary.config.min_replicas_to_write as usize > replicas.len() {
            too_few = Some(format!(
                "{name} has fewer replicas than min-replicas-to-write, so it refuses all writes. Lower the setting, or add replicas."
            ));
        } else if fails_over
            && replicas
                .iter()
                .any(|it| it.min_replicas_to_write as usize >= replicas.len())
        {
            too_few = Some(format!(
                "A successor of {name} has fewer replicas than min-replicas-to-write, so it refuses writes \
                 until {name} returns. Lower the setting, or add a replica."
            ));
        }
        let never_saves = primary
            .config
            .save
            .as_ref()
            .is_some_and(|it| it.to_string().is_empty());
        if never_saves && !is_managed && !primary.config.appendonly && !replicas.is_empty() {
            no_files = Some(format!(
                "{name} saves nothing. If it restarts before a failover, its replicas lose their data too. \
                 Set appendonly yes, or delay its restart."
            ));
        }
    }
    let no_majority = (is_cluster && !is_managed && primaries.count() < 3).then(|| "A cluster with fewer than 3 primaries has no majority once one fails, so it never fails over. Add shards.".to_owned());
    [no_majority, no_candidate, too_few, no_files]
        .into_iter()
        .flatten()
        .collect()
}

fn of_replication_timers(node: &NodePlan) -> Option<String> {
    let period = u64::from(node.config.repl_ping_replica_period) * 1_000_000_000;
    (node.config.repl_timeout.as_nanos() < period).then(|| {
        format!("The repl-timeout of {} is below repl-ping-replica-period, so an idle replication link keeps dropping. Raise it.", node.name)
    })
}
