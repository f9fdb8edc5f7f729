//! Candidate changes to the settings of servers, Sentinels and client libraries.

use rebound_engine::Duration;
use rebound_sim::client::{ErrorAction, Policy, SelfRedirectAction};
use rebound_sim::results::{Cause, CheckId, RunReport};
use rebound_sim::scenario::Plan;
use rebound_sim::valkey::{BaseVersion, Config, Persistence};

use super::change::CandidateChange;
use super::features::{has_shutdown_failover, oldest_version};
use crate::compare::metrics::Metric;
use crate::compare::report::BehaviourResults;
use crate::compare::variants::ScenarioVariant;

const FALSE_ALARM_COST: &str = "A stall of that length, such as a slow command, causes a failover.";

/// Returns the changes of settings that apply to `baseline`, given its `results`.
pub(super) fn candidate_changes(
    baseline: &ScenarioVariant,
    results: &BehaviourResults,
) -> Vec<CandidateChange> {
    let plan = &*baseline.plan;
    let mut all = replication_changes(plan, results);
    all.extend(sentinel_changes(baseline));
    if plan.cluster.is_some() {
        all.extend(cluster_changes(baseline, results));
    }
    all.extend(client_timeouts(
        plan,
        metric_occurred(results, Metric::Failed),
    ));
    all.extend(client_discovery(plan));
    all
}

/// Returns the change that shortens a phase of an outage which `governing` governs, if there is one.
pub(super) fn for_phase(variant: &ScenarioVariant, governing: &str) -> Option<CandidateChange> {
    let plan = &*variant.plan;
    let mut all = sentinel_changes(variant);
    all.extend(node_timeout(plan));
    all.extend(client_timeouts(plan, false));
    all.extend(client_discovery(plan));
    all.extend(client_setting(
        plan,
        "sentinel.on_switch=0s",
        |it| (it.sentinel.as_ref()).is_some_and(|it| it.on_switch.is_none()),
        (
            "Make clients subscribe to +switch-master, and leave the old primary at once.",
            "Not every library can. Each client keeps a connection to a Sentinel.",
        ),
    ));
    all.extend(client_setting(
        plan,
        "cluster.own_address=reconnect",
        |policy| {
            (policy.cluster.as_ref())
                .is_some_and(|cluster| cluster.own_address == SelfRedirectAction::Resend)
        },
        (
            "Make clients reconnect when a node redirects them to the address that they used.",
            "Not every library can. Each such redirect costs a lookup and a connection.",
        ),
    ));
    all.extend(client_setting(
        plan,
        "on_readonly=leave",
        |policy| {
            matches!(
                policy.on_readonly,
                ErrorAction::Surface | ErrorAction::Retry { .. }
            )
        },
        (
            "Make clients close a connection that answers READONLY.",
            "That command still fails, and the next one needs a new connection.",
        ),
    ));
    let sentinels = plan.sentinel.as_ref();
    if sentinels.is_some_and(|it| it.config.failover_timeout > Duration::secs(20)) {
        all.push(setting_change(
            "failover-timeout=10000",
            "Make the Sentinels retry a failed failover sooner.",
            "A slow promotion or a slow resync is abandoned.",
        ));
    }
    all.push(setting_change(
        "cluster-replica-validity-factor=0",
        "Let a replica fail over however old its data are.",
        "A failover can lose more writes.",
    ));
    // An override has the form `GROUP:KEY=VALUE` or `KEY=VALUE`.
    let governs = |text: &String| {
        let key = text.rsplit_once('=').map_or("", |(key, _)| key);
        (key.rsplit(':').next()).is_some_and(|key| key.starts_with(governing))
    };
    (all.into_iter()).find(|it| it.change.overrides.iter().any(governs))
}

/// Returns the change that keeps a node's writes across a restart, if one of `runs` lost some so.
pub(super) fn persistence_change<'r>(
    plan: &Plan,
    runs: impl Iterator<Item = &'r RunReport>,
) -> Option<CandidateChange> {
    let mut causes = runs.filter_map(|run| run.causes.get(CheckId::LostWrite.name()));
    let restarts_lose = causes.any(|causes| causes.contains_key(Cause::Restart.name()));
    (restarts_lose && any_node(plan, |it| it.persistence != Persistence::Everything)).then(|| {
        setting_change(
            "appendonly=yes",
            "Make each node log its writes, so that it restarts with them.",
            "Each write goes to the disk. A power loss can still lose about a second of writes.",
        )
    })
}

/// Creates the change of one setting, which also names it.
fn setting_change(text: &str, description: &str, cost: &str) -> CandidateChange {
    CandidateChange::of_settings(text, vec![text.to_owned()], description, cost)
}

fn any_node(plan: &Plan, predicate: impl Fn(&Config) -> bool) -> bool {
    plan.nodes.iter().any(|node| predicate(&node.config))
}

fn metric_occurred(results: &BehaviourResults, metric: Metric) -> bool {
    (results.figures.get(metric.name())).is_some_and(|it| it.max > 0)
}

/// Returns the next shorter of the usual failure detection timeouts, in milliseconds.
fn shorter_detection(timeout: Duration) -> Option<u64> {
    [5_000, 2_000]
        .into_iter()
        .find(|millis| Duration::millis(*millis) < timeout)
}

fn replication_changes(plan: &Plan, results: &BehaviourResults) -> Vec<CandidateChange> {
    let mut all = Vec::new();
    if plan.nodes.iter().all(|node| node.replica_of.is_none()) {
        return all;
    }
    let is_unguarded = any_node(plan, |it| it.min_replicas_to_write == 0);
    let is_lax = any_node(plan, |it| it.min_replicas_max_lag > Duration::secs(3));
    if metric_occurred(results, Metric::LostWrites) && (is_unguarded || is_lax) {
        let overrides = [
            is_unguarded.then_some("min-replicas-to-write=1"),
            is_lax.then_some("min-replicas-max-lag=3"),
        ];
        let overrides: Vec<String> = overrides.into_iter().flatten().map(Into::into).collect();
        all.push(CandidateChange::of_settings(
            &overrides[0].clone(),
            overrides,
            "Make a primary refuse writes once it has had no current replica for 3s.",
            "Writes fail whenever too few replicas are connected and current.",
        ));
    }
    if results.errors.contains_key("NOREPLICAS") {
        all.push(setting_change(
            "min-replicas-to-write=0",
            "Let a primary accept writes without replicas.",
            "An isolated primary accepts writes without limit, and a failover loses them.",
        ));
    }
    if metric_occurred(results, Metric::FullResyncs) {
        let sizes = plan.nodes.iter().map(|node| node.config.repl_backlog_size);
        let megabytes = sizes.max().unwrap_or(0).div_ceil(1 << 20).max(8) * 8;
        all.push(setting_change(
            &format!("repl-backlog-size={megabytes}mb"),
            "Keep a larger backlog, so that more replicas can resync partially.",
            "Each node uses up to that much memory for it.",
        ));
        if any_node(plan, |it| it.repl_diskless_sync_delay > Duration::ZERO) {
            all.push(setting_change(
                "repl-diskless-sync-delay=0",
                "Start a full resync without waiting for more replicas.",
                "Replicas that arrive later need a snapshot of their own.",
            ));
        }
    }
    all
}

fn sentinel_changes(baseline: &ScenarioVariant) -> Vec<CandidateChange> {
    let mut all = Vec::new();
    let Some(sentinel) = &baseline.plan.sentinel else {
        return all;
    };
    if let Some(millis) = shorter_detection(sentinel.config.down_after) {
        all.push(setting_change(
            &format!("down-after-milliseconds={millis}"),
            "Make the Sentinels detect a dead primary sooner.",
            FALSE_ALARM_COST,
        ));
    }
    // The setting is new in Redis 7.0.
    if sentinel.config.reboot_down_after.is_none()
        && any_node(&baseline.plan, |it| it.dataset_load > Duration::secs(1))
        && oldest_version(baseline) > BaseVersion::V6_2
    {
        all.push(CandidateChange::of_settings(
            "fail over a loading primary",
            vec!["master-reboot-down-after-period=1000".to_owned()],
            "Make the Sentinels fail over a restarted primary that is still loading its dataset.",
            "A restart of the primary causes a failover even if loading would end soon.",
        ));
    }
    all
}

fn cluster_changes(baseline: &ScenarioVariant, results: &BehaviourResults) -> Vec<CandidateChange> {
    let plan = &*baseline.plan;
    let mut all = Vec::new();
    let mut steps = plan.written["timeline"].as_array().into_iter().flatten();
    if has_shutdown_failover(baseline) && steps.any(|step| step["do"]["terminate"].is_object()) {
        all.push(setting_change(
            "shutdown-on-sigterm=failover",
            "Make a primary promote a replica when it receives SIGTERM.",
            "Without a replica that has caught up, it is an ordinary shutdown.",
        ));
    }
    all.extend(node_timeout(plan));
    if results.errors.contains_key("CLUSTERDOWN")
        && any_node(plan, |it| it.cluster_require_full_coverage)
    {
        all.push(setting_change(
            "cluster-require-full-coverage=no",
            "Keep the other shards serving while one has no primary.",
            "The application sees only part of its keys meanwhile.",
        ));
    }
    all
}

fn node_timeout(plan: &Plan) -> Option<CandidateChange> {
    let timeouts = plan.nodes.iter().map(|it| it.config.cluster_node_timeout);
    let millis = timeouts.max().and_then(shorter_detection)?;
    Some(setting_change(
        &format!("cluster-node-timeout={millis}"),
        "Make the cluster detect a dead primary sooner.",
        FALSE_ALARM_COST,
    ))
}

/// Returns the change that applies `text` to the client groups whose policy `needs` it.
fn client_setting(
    plan: &Plan,
    text: &str,
    needs: impl Fn(&Policy) -> bool,
    (description, cost): (&str, &str),
) -> Option<CandidateChange> {
    let groups = plan
        .modelled_groups()
        .iter()
        .filter(|group| needs(&group.policy));
    let overrides: Vec<String> = groups.map(|it| format!("{}:{text}", it.name)).collect();
    (!overrides.is_empty())
        .then(|| CandidateChange::of_settings(text, overrides, description, cost))
}

fn client_timeouts(plan: &Plan, has_errors: bool) -> Vec<CandidateChange> {
    let second = Duration::secs(1);
    let all = [
        client_setting(
            plan,
            "command_timeout=2s",
            |it| (it.command_timeout).is_none_or(|it| it > Duration::secs(5)),
            (
                "Make clients give up sooner on a node that does not answer.",
                "A slow or paused command fails, or is sent again and may run twice.",
            ),
        ),
        client_setting(
            plan,
            "command_timeout=30s",
            |it| has_errors && (it.command_timeout).is_some_and(|it| it <= Duration::secs(5)),
            (
                "Make clients wait longer for a reply.",
                "Requests pile up in the application while a node does not answer.",
            ),
        ),
        client_setting(
            plan,
            "dial_timeout=1s",
            |it| it.dial_timeout > Duration::secs(2),
            (
                "Make clients give up sooner on a connection attempt.",
                "One lost SYN fails the attempt.",
            ),
        ),
        client_setting(
            plan,
            "dial_backoff.high=1s",
            |it| it.dial_backoff.high > second,
            (
                "Limit the clients' delay between connection attempts.",
                "A node that is down receives more connection attempts.",
            ),
        ),
        client_setting(
            plan,
            "retry_budget.retries=20",
            |it| has_errors && it.retry_budget.is_some_and(|it| it.retries < 10),
            (
                "Make clients retry a command more often.",
                "Commands take longer to fail, and a write that is sent again may run twice.",
            ),
        ),
    ];
    all.into_iter().flatten().collect()
}

fn client_discovery(plan: &Plan) -> Vec<CandidateChange> {
    let is_rare = |interval: Duration| interval > Duration::secs(2);
    let mut all = Vec::from_iter(client_setting(
        plan,
        "cluster.every=2s",
        |it| {
            plan.cluster.is_some()
                && (it.cluster.as_ref()).is_some_and(|it| it.every.is_none_or(is_rare))
        },
        (
            "Make clients refresh the cluster's topology periodically.",
            "Every client sends CLUSTER SLOTS at that interval, also while nothing changes.",
        ),
    ));
    all.extend(client_setting(
        plan,
        "refresh=2s",
        |it| it.refresh.is_some_and(is_rare),
        (
            "Make clients check their node's role more often.",
            "Every client sends ROLE at that interval, also while nothing changes.",
        ),
    ));
    let groups = plan.modelled_groups().iter().enumerate();
    let unaware = groups.filter(|(_, it)| plan.sentinel.is_some() && it.policy.sentinel.is_none());
    let presets = unaware.filter_map(|(index, group)| {
        let policy = plan.written_policy(index);
        let name = format!(
            "{}-sentinel",
            policy.as_str().or(policy["preset"].as_str())?
        );
        rebound_sim::client::preset(&name).map(|_| format!("{}:preset={name}", group.name))
    });
    let overrides: Vec<String> = presets.collect();
    if !overrides.is_empty() {
        all.push(CandidateChange::of_settings(
            "connect through Sentinel",
            overrides,
            "Make clients ask the Sentinels for the primary.",
            "Clients must be able to reach the Sentinels.",
        ));
    }
    all
}
