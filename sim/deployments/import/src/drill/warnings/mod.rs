//! Finds the mistakes that will break a failover, before any run.

mod access;
pub mod acl;

use std::collections::BTreeMap;

use itertools::Itertools;
use rebound_advice::steps::PROMPT_RISE;
use rebound_engine::Duration;
use rebound_sim::scenario::{NodePlan, Plan};
use rebound_view::{count, short_span};

use super::saves_nothing;
use crate::concern::ImportWarning;
use crate::defect::DefectKind;

/// Returns each mistake with its fix. `sentinels_down` of the Sentinels do not run.
pub(crate) fn of_plan(plan: &Plan, sentinels_down: usize) -> Vec<ImportWarning> {
    let mut warnings = access::warnings(plan);
    warnings.extend(of_quorum(plan, sentinels_down));
    warnings.extend(of_sentinel_settings(plan));
    warnings.extend(of_shards(plan));
    warnings.extend(of_proxy(plan));
    if plan.nodes.len() > 1 {
        warnings.extend(plan.nodes.iter().find_map(of_replication_timers));
    }
    warnings
}

/// Moves `unfit` to `warnings`, except for a difference that a failed login already reports.
pub(crate) fn add_unfit_successors(
    warnings: &mut Vec<ImportWarning>,
    unfit: &mut Vec<ImportWarning>,
) {
    unfit.retain(|difference| {
        let mut covered = warnings.iter().flat_map(|other| &other.covered_settings);
        !covered.any(|name| difference.setting == Some(name))
    });
    warnings.append(unfit);

    // A value that has a warning of its own must not spread to further servers.
    let objections = warnings.iter().filter(|own| own.copy_advice.is_none());
    let objections: BTreeMap<_, _> = objections
        .filter_map(|warning| Some((warning.setting?, warning.text.clone())))
        .collect();
    for difference in warnings {
        if let Some(advice) = difference.copy_advice.take() {
            difference.text += &match difference.setting.and_then(|name| objections.get(name)) {
                Some(objection) => format!(" {objection} Only then give all the same value."),
                None => format!(" {advice}"),
            };
        }
    }
}

/// Reports a quorum that the running Sentinels cannot reach, or reach only if none of them fails.
fn of_quorum(plan: &Plan, down: usize) -> Option<ImportWarning> {
    let total = usize::from(plan.sentinel.as_ref()?.count);
    let quorum = plan.lowest_quorum() as usize;
    let running = total.saturating_sub(down);
    let majority = total / 2 + 1;
    let sentinels = count(total as u64, "Sentinel");

    let warning = if quorum > total {
        ImportWarning::of_defect(
            DefectKind::NoMajority,
            format!(
                "The quorum is {quorum}, so {sentinels} can never fail over. Add Sentinels, or lower the quorum to {majority}."
            ),
        ).about("sentinel/0")
    } else if down > 0 {
        ImportWarning::new(format!(
            "Only {running} of {sentinels} can be reached, also in the drill, and a failover needs {}. \
             Start the others, or run SENTINEL RESET on each one that is left.",
            quorum.max(majority)
        ))
    } else if quorum.max(majority) == total {
        ImportWarning::new(format!(
            "With {sentinels} and a quorum of {quorum}, there is no failover if one fails together with \
             the primary. Run at least 3, with a majority as quorum."
        ))
    } else {
        return None;
    };
    Some(warning.with_figures([total as u64, quorum as u64]))
}

fn of_sentinel_settings(plan: &Plan) -> Vec<ImportWarning> {
    let configs: Vec<_> = plan
        .sentinels()
        .filter_map(|id| Some(plan.sentinel_plan(id)?.config))
        .collect();
    let mut warnings = Vec::new();

    // A quorum agrees only once its slowest member has noticed the failure.
    let timeouts: Vec<_> = configs
        .iter()
        .map(|config| config.down_after)
        .sorted()
        .collect();
    let slowest_member = (plan.lowest_quorum() as usize).saturating_sub(1);
    if let Some(decisive) = timeouts.get(slowest_member)
        && *decisive > timeouts[0]
    {
        warnings.push(ImportWarning::new(format!(
            "The Sentinels differ in down-after-milliseconds, and a quorum of them needs {} to notice a \
             failure. Give all the same value.",
            short_span(decisive.as_nanos())
        )).with_figures([decisive.as_nanos()]));
    }

    // A Sentinel redials a node at most once a second, and each failover closes its connections.
    if let Some(decisive) = timeouts.get(slowest_member)
        && *decisive < Duration::secs(1)
    {
        warnings.push(ImportWarning::new(format!(
            "With a down-after-milliseconds of {}, the Sentinels can replace a healthy primary, even \
             one that they have just promoted. Raise it to 5000.",
            short_span(decisive.as_nanos())
        )).with_figures([decisive.as_nanos()]));
    }

    if configs.iter().any(|config| config.parallel_syncs == 0) {
        warnings.push(ImportWarning::new("With parallel-syncs 0, the other replicas follow a new primary only after failover-timeout. Set it to 1."));
    }
    warnings
}

/// Reports a `rise` that takes longer than a usual failover.
fn of_proxy(plan: &Plan) -> Option<ImportWarning> {
    let (_, check) = plan.proxies.first()?;
    let wait = check.every.times(check.rise.into());
    if !check.only_primary || check.rise <= PROMPT_RISE || wait < Duration::secs(10) {
        return None;
    }

    Some(ImportWarning::new(format!(
        "With rise {}, the proxy has no backend for about {} after each promotion. A lower value \
         shortens that, but can send writes to a former primary that returns.",
        check.rise,
        short_span(wait.as_nanos())
    )).with_figures([check.rise.into(), wait.as_nanos()]))
}

/// Returns the first mistake of each kind among the primaries and their replicas.
fn of_shards(plan: &Plan) -> Vec<ImportWarning> {
    // A primary without slots serves no client, and has no vote (`clusterUpdateState`).
    let has_slots = |index: usize| {
        plan.cluster
            .as_ref()
            .is_none_or(|cluster| !cluster.slots[index].is_empty())
    };
    let primaries = plan
        .nodes
        .iter()
        .enumerate()
        .filter(|(index, node)| node.replica_of.is_none() && has_slots(*index));
    let shards: Vec<(&NodePlan, Vec<&NodePlan>)> = primaries
        .map(|(index, primary)| {
            let is_replica =
                |node: &&NodePlan| node.replica_of.is_some_and(|id| usize::from(id.0) == index);
            let replicas = plan.nodes.iter().filter(is_replica);
            (primary, replicas.collect())
        })
        .collect();

    let mut warnings = Vec::new();
    if plan.cluster.is_some() && plan.platform.is_none() && shards.len() < 3 {
        let all = plan.nodes.iter().filter(|node| node.replica_of.is_none());
        warnings.push(if all.count() > shards.len() {
            ImportWarning::of_defect(DefectKind::NoMajority, format!(
                "All slots are on {}, and a primary without slots has no vote, so the cluster never \
                 fails over. Spread the slots over at least 3 primaries.",
                shards.iter().map(|(primary, _)| &primary.name).join(" and ")
            ))
        } else {
            ImportWarning::of_defect(DefectKind::NoMajority, "A cluster with fewer than 3 primaries has no majority once one fails, so it never fails \
             over. Add shards.")
        });
    }

    for check in [of_candidates, of_min_replicas, of_persistence] {
        let first = shards.iter().find_map(|(primary, replicas)| {
            let warning = check(plan, primary, replicas)?;
            if warning.subjects.is_empty() {
                Some(warning.about(&primary.name))
            } else {
                Some(warning)
            }
        });
        warnings.extend(first);
    }
    warnings
}

/// Returns whether a failed primary is meant to be replaced without an operator.
fn fails_over(plan: &Plan) -> bool {
    plan.platform.is_some() || plan.cluster.is_some() || plan.sentinel.is_some()
}

/// Reports a primary that none of its replicas can replace, or whose successor nothing can.
fn of_candidates(plan: &Plan, primary: &NodePlan, replicas: &[&NodePlan]) -> Option<ImportWarning> {
    let name = &primary.name;
    if fails_over(plan) && replicas.is_empty() {
        return Some(ImportWarning::of_defect(
            DefectKind::NoReplica,
            format!("{name} has no replica, so nothing can replace it. Add one."),
        ));
    }

    let (bar, consequence, cure) = if plan.cluster.is_some() {
        ("cluster-replica-no-failover", "none takes over", "no")
    } else if plan.sentinel.is_some() {
        ("replica-priority 0", "Sentinel promotes none", "100")
    } else {
        return None;
    };
    let is_barred = |node: &NodePlan| {
        let config = &node.config;
        if plan.cluster.is_some() {
            config.cluster_replica_no_failover && !config.cluster_replica_no_failover_if_empty
        } else {
            config.replica_priority == 0
        }
    };

    let candidates = replicas.iter().filter(|replica| !is_barred(replica));
    let (text, subject) = match candidates.collect_vec()[..] {
        [] => (
            format!(
                "Every replica of {name} has {bar}, so {consequence}. Set it to {cure} on one."
            ),
            replicas[0],
        ),
        [successor] if is_barred(primary) => (
            format!(
                "Once {} has replaced {name}, every replica has {bar}, so {consequence}. Set it to \
                 {cure} on {name}.",
                successor.name
            ),
            primary,
        ),
        _ => return None,
    };
    Some(ImportWarning::of_defect(DefectKind::NoCandidate, text).about(&subject.name))
}

/// Reports a `min-replicas-to-write` that the primary or its successor cannot meet.
fn of_min_replicas(
    plan: &Plan,
    primary: &NodePlan,
    replicas: &[&NodePlan],
) -> Option<ImportWarning> {
    let name = &primary.name;
    // A successor has one replica fewer, because it was one itself. The primary can become one too.
    let mut servers = replicas.iter().chain([&primary]);
    let needs_too_many =
        |successor: &&NodePlan| successor.config.min_replicas_to_write as usize >= replicas.len();

    let warning = if primary.config.min_replicas_to_write as usize > replicas.len() {
        ImportWarning::of_defect(
            DefectKind::RefusedWrites,
            format!(
                "{name} has fewer replicas than min-replicas-to-write, so it refuses all writes. Lower \
                 the setting, or add replicas."
            ),
        )
    } else if fails_over(plan) && !replicas.is_empty() {
        ImportWarning::new(format!(
            "After a failover to {}, it has fewer replicas than min-replicas-to-write, so it refuses \
             writes until the failed server returns. Lower the setting, or add a replica.",
            servers.find(|server| needs_too_many(server))?.name
        ))
    } else {
        return None;
    };
    Some(warning.of_setting("min-replicas-to-write"))
}

/// Reports a primary that would restart empty, and then empty its replicas.
fn of_persistence(
    plan: &Plan,
    primary: &NodePlan,
    replicas: &[&NodePlan],
) -> Option<ImportWarning> {
    if !saves_nothing(&primary.config) || replicas.is_empty() || plan.platform.is_some() {
        return None;
    }

    Some(ImportWarning::of_defect(
        DefectKind::NothingSaved,
        format!(
            "{} saves nothing. If it restarts before a failover, its replicas lose their data too. Set \
             appendonly yes with CONFIG SET before you edit any file, because a restart loses the data.",
            primary.name
        ),
    ))
}

fn of_replication_timers(node: &NodePlan) -> Option<ImportWarning> {
    let period = u64::from(node.config.repl_ping_replica_period) * 1_000_000_000;
    (node.config.repl_timeout.as_nanos() < period).then(|| {
        ImportWarning::new(format!("The repl-timeout of {} is below repl-ping-replica-period, so an idle replication link keeps dropping. Raise it.", node.name))
    })
}
