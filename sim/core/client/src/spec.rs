//! The validated library settings and workload that a group of simulated clients shares.

use crate::policy::{
    ClusterClientPolicy, ErrorAction, PipelineResendScope, Policy, RedirectConnectionMode,
    RedirectScope, RefreshPolicy,
};
use crate::workload::{CommandMixWeights, Workload, WorkloadPace};
use rebound_engine::{Distribution, Duration, Time};
use rebound_server::valkey::Addr;

/// The limit on a client's open commands, so that batch indexes fit in 16 bits.
const MAX_OPEN: u32 = 32_768;
/// The limit on nodes, which is that of a scenario.
const MAX_NODES: u16 = 2_000;

/// A validated policy and workload, with the layout of the servers.
#[derive(Clone, Debug)]
pub struct ClientSpec {
    /// The library's behaviour.
    pub policy: Policy,
    /// The application's behaviour.
    pub workload: Workload,
    /// The think time of a closed loop, or the inter-arrival time of an open loop.
    pub think: Distribution,
    /// The number of servers, all of which rediscovery queries.
    pub nodes: u16,
    /// The size of each type's key space. It is the maximum over all groups, so that one group's
    /// strings never overlap another's counters.
    pub(crate) key_space: u32,
    /// The address of the first Sentinel, and the number of Sentinels.
    pub(crate) sentinels: (Addr, u16),
    /// The number of consecutive keys that share a hash tag, in a cluster.
    pub(crate) keys_per_tag: Option<u32>,
    pub(crate) mix: CommandMixWeights,
}

impl ClientSpec {
    /// Validates a policy and a workload.
    ///
    /// # Errors
    /// A message that names the invalid or contradictory field.
    pub fn new(policy: Policy, workload: Workload, nodes: u16) -> Result<ClientSpec, String> {
        check_policy(&policy)?;
        check_workload(&workload)?;
        if nodes == 0 || nodes > MAX_NODES {
            return Err(format!("{nodes} nodes: expected 1 to {MAX_NODES}"));
        }
        let think = match workload.pace {
            WorkloadPace::Closed { think, .. } => think,
            WorkloadPace::Open { every, .. } => every,
        };
        Ok(ClientSpec {
            think: Distribution::exponential(think),
            nodes,
            mix: CommandMixWeights::of(&workload.mix),
            key_space: workload.keys,
            sentinels: (Addr(u16::MAX), 0),
            keys_per_tag: None,
            policy,
            workload,
        })
    }

    /// Returns one spec for each command in the mix, which issues only that command.
    pub fn each_command(&self) -> Vec<ClientSpec> {
        let each = self.mix.single_command_mixes().map(|mix| ClientSpec {
            mix,
            ..self.clone()
        });
        each.collect()
    }

    /// Sets the size of the key spaces, which must be that of the largest group.
    pub fn with_key_space(self, key_space: u32) -> ClientSpec {
        ClientSpec { key_space, ..self }
    }

    /// Sets the addresses of the Sentinels: `count` consecutive ones from `first`.
    pub fn with_sentinels(self, first: Addr, count: u16) -> ClientSpec {
        ClientSpec {
            sentinels: (first, count),
            ..self
        }
    }

    /// Adapts the spec to a cluster in which `keys_per_tag` consecutive keys share a hash tag. Each
    /// key space starts with a new tag.
    ///
    /// # Errors
    /// A message that says why the client cannot work in a cluster.
    pub fn in_cluster(self, keys_per_tag: u32) -> Result<ClientSpec, String> {
        check_in_cluster(&self.policy, &self.workload, keys_per_tag)?;
        let key_space = self.key_space.next_multiple_of(keys_per_tag);
        Ok(ClientSpec {
            key_space,
            keys_per_tag: Some(keys_per_tag),
            ..self
        })
    }

    /// Returns true if a Sentinel listens at `addr`.
    pub(crate) fn is_sentinel(&self, addr: Addr) -> bool {
        let (first, count) = self.sentinels;
        (first.0..first.0 + count).contains(&addr.0)
    }

    /// Returns the time at which a wait of at most `timeout` for `addr` ends.
    pub(crate) fn deadline_for(&self, addr: Addr, now: Time, timeout: Duration) -> Time {
        match &self.policy.sentinel {
            Some(policy) if policy.waits_forever && self.is_sentinel(addr) => Time::NEVER,
            Some(_) | None => now + timeout,
        }
    }

    /// Returns the address of the Sentinel with this index, wrapping around.
    pub(crate) fn sentinel_addr(&self, place: u16) -> Addr {
        let (first, count) = self.sentinels;
        Addr(first.0 + place % count.max(1))
    }
}

/// Checks that no timeout or count of a policy is zero, and that its redirect settings agree.
fn check_policy(policy: &Policy) -> Result<(), String> {
    let reject_zero = |name: &str, span: Duration| {
        if span == Duration::ZERO {
            Err(format!(
                "library.{name} is zero: nothing could ever succeed"
            ))
        } else {
            Ok(())
        }
    };

    reject_zero("dial_timeout", policy.dial_timeout)?;
    if let Some(keepalive) = policy.keepalive {
        keepalive
            .check()
            .map_err(|why| format!("library.keepalive: {why}"))?;
    }
    if let Some(timeout) = policy.command_timeout {
        reject_zero("command_timeout", timeout)?;
    }
    if let Some(timeout) = policy.unsent_timeout {
        reject_zero("unsent_timeout", timeout)?;
    }
    if let Some(refresh) = policy.refresh {
        reject_zero("refresh", refresh)?;
    }

    let breaker = policy.dial_breaker;
    for (name, is_zero) in [
        ("dial_round.dials", policy.dials_per_round() == 0),
        (
            "dial_breaker.failures",
            breaker.is_some_and(|breaker| breaker.failures == 0),
        ),
        (
            "dial_breaker.probe_every",
            breaker.is_some_and(|breaker| breaker.probe_every == Duration::ZERO),
        ),
        (
            "subscriber_redial",
            policy.subscriber_redial == Some(Duration::ZERO),
        ),
    ] {
        if is_zero {
            return Err(format!("library.{name} is 0: expected more than 0"));
        }
    }

    if policy.scope == RedirectScope::Command && policy.reach != RedirectConnectionMode::Warm {
        return Err(
            "library.scope \"command\" needs library.reach \"warm\": a new connection or pool \
             replaces the whole client's"
                .to_owned(),
        );
    }
    if policy.stale_filter && policy.reach == RedirectConnectionMode::Warm {
        return Err(
            "library.stale_filter needs library.reach \"dial\" or \"new-pool\": with \"warm\" no \
             connection is ever abandoned"
                .to_owned(),
        );
    }
    Ok(())
}

/// Checks that a policy and a workload suit a cluster in which `keys_per_tag` consecutive keys
/// share a hash tag.
///
/// # Errors
/// A message that names the unsuitable field.
pub fn check_in_cluster(
    policy: &Policy,
    workload: &Workload,
    keys_per_tag: u32,
) -> Result<(), String> {
    let Some(cluster) = &policy.cluster else {
        return Err("library.cluster is missing: the library does not support clusters".to_owned());
    };

    let moves_single_commands = policy.scope == RedirectScope::Command
        && policy.reach == RedirectConnectionMode::Warm
        && policy.batch == PipelineResendScope::Each;
    if !moves_single_commands {
        return Err(
            "library.cluster needs library.scope \"command\", library.reach \"warm\" and library.batch \
             \"each\": a MOVED is about one slot, so it moves one command"
                .to_owned(),
        );
    }
    check_errors(policy, cluster)?;

    for (name, refresh) in [
        ("on_moved", cluster.on_moved),
        ("on_ask", cluster.on_ask),
        ("on_trouble", cluster.on_trouble),
    ] {
        if refresh == RefreshPolicy::EveryNth(0) {
            return Err(format!(
                "library.cluster.{name} is every 0th time: expected at least 1"
            ));
        }
    }
    for (name, span) in [
        ("every", cluster.every),
        ("ask_timeout", cluster.ask_timeout),
    ] {
        if span == Some(Duration::ZERO) {
            return Err(format!(
                "library.cluster.{name} is 0: expected a longer time, or null for none"
            ));
        }
    }
    if policy.refresh.is_some() {
        return Err(
            "library.refresh asks ROLE, which is useless in a cluster: expected null, and \
             library.cluster.every"
                .to_owned(),
        );
    }
    check_keys_share_slot(workload, keys_per_tag)
}

/// Checks that the keys of each `MGET` and of each transaction are in one hash slot.
fn check_keys_share_slot(workload: &Workload, keys_per_tag: u32) -> Result<(), String> {
    let mix = &workload.mix;
    for (command, share, field, count) in [
        ("mget", mix.mget, "mget_keys", workload.mget_keys),
        (
            "multi",
            mix.multi,
            "transaction_size",
            workload.transaction_size,
        ),
    ] {
        if share == 0 {
            continue;
        }
        if u32::from(count) > keys_per_tag {
            return Err(format!(
                "workload.{field} is {count}, but cluster.keys_per_tag is {keys_per_tag}: the keys \
                 of one {command} would be in several slots (expected keys_per_tag to be at least \
                 {count})"
            ));
        }
        if !workload.keys.is_multiple_of(keys_per_tag) {
            return Err(format!(
                "workload.keys is {}, but the mix has {command}: expected a multiple of \
                 cluster.keys_per_tag ({keys_per_tag})",
                workload.keys
            ));
        }
    }
    Ok(())
}

/// Rejects `rediscover` as the response to any error, since a cluster has no single primary.
fn check_errors(policy: &Policy, cluster: &ClusterClientPolicy) -> Result<(), String> {
    for (name, action) in [
        ("on_readonly", Some(policy.on_readonly)),
        ("on_transient", Some(policy.on_transient)),
        ("on_loading", policy.on_loading),
        ("on_masterdown", policy.on_masterdown),
        ("on_noreplicas", Some(policy.on_noreplicas)),
        ("cluster.on_tryagain", Some(cluster.on_tryagain)),
        ("cluster.on_clusterdown", Some(cluster.on_clusterdown)),
    ] {
        if matches!(action, Some(ErrorAction::Rediscover { .. })) {
            return Err(format!(
                "library.{name} is \"rediscover\", but a cluster has no single primary: expected \
                 \"surface\", \"retry\" or \"reconnect\""
            ));
        }
    }
    Ok(())
}

/// Checks that a workload can issue commands, and that its settings agree and are within limits.
fn check_workload(workload: &Workload) -> Result<(), String> {
    let mix = &workload.mix;
    if CommandMixWeights::of(mix).total() == 0 {
        return Err("workload.mix is all zero: there is no command to issue".to_owned());
    }
    for (name, value) in [
        ("keys", workload.keys),
        ("pipeline", u32::from(workload.pipeline)),
        ("connections", u32::from(workload.connections)),
    ] {
        if value == 0 {
            return Err(format!("workload.{name} is 0: expected at least 1"));
        }
    }
    if mix.mget > 0 && workload.mget_keys == 0 {
        return Err("workload.mget_keys is 0, but the mix has mget".to_owned());
    }
    if mix.multi > 0 && workload.transaction_size == 0 {
        return Err("workload.transaction_size is 0, but the mix has multi".to_owned());
    }

    let not_pipelinable = [
        ("multi", mix.multi),
        ("blpop", mix.blpop),
        ("subscribe", mix.subscribe),
        ("ssubscribe", mix.ssubscribe),
    ];
    if let Some((name, _)) = not_pipelinable
        .iter()
        .find(|(_, share)| workload.pipeline > 1 && *share > 0)
    {
        return Err(format!(
            "workload.pipeline is {}, but the mix has {name}, which needs a connection of its \
             own: give it another group",
            workload.pipeline
        ));
    }

    let timeout = workload.blpop_timeout.as_nanos();
    if !timeout.is_multiple_of(1_000_000) || timeout / 1_000_000 > u64::from(u32::MAX) {
        return Err(format!(
            "workload.blpop_timeout {}: expected whole milliseconds, fewer than 2^32",
            workload.blpop_timeout
        ));
    }

    let pipeline = u32::from(workload.pipeline);
    let most_open = match workload.pace {
        WorkloadPace::Closed { workers: 0, .. } => {
            return Err("workload.pace has 0 workers: expected at least 1".to_owned());
        }
        WorkloadPace::Closed { workers, .. } => u32::from(workers).saturating_mul(pipeline),
        WorkloadPace::Open {
            every: Duration::ZERO,
            ..
        } => {
            return Err("workload.pace issues every 0: expected a longer interval".to_owned());
        }
        WorkloadPace::Open { max_open, .. } if u32::from(max_open) < pipeline => {
            return Err(format!(
                "workload.pace allows {max_open} open commands, fewer than a pipeline of {pipeline}"
            ));
        }
        WorkloadPace::Open { max_open, .. } => u32::from(max_open),
    };
    // The limit keeps the indexes of batches within 16 bits.
    if most_open > MAX_OPEN {
        return Err(format!(
            "a client could have {most_open} commands open: expected at most {MAX_OPEN}"
        ));
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::policy::{ConnectAttemptPolicy, ConnectCircuitBreaker};
    use crate::presets::preset;
    use crate::workload::CommandMix;

    fn rejects(change: impl FnOnce(&mut Policy, &mut Workload), named: &str) {
        let mut policy = preset("warm").expect("known").policy();
        let mut workload = Workload::default();
        change(&mut policy, &mut workload);
        let error = ClientSpec::new(policy, workload, 2).expect_err(named);
        assert!(error.contains(named), "{error}");
    }

    #[test]
    fn contradictions_are_named() {
        rejects(|_, w| w.mix = CommandMix::default(), "workload.mix");
        rejects(|_, w| w.keys = 0, "workload.keys");
        rejects(|_, w| w.pipeline = 0, "workload.pipeline");
        rejects(|_, w| w.connections = 0, "workload.connections");
        rejects(
            |_, w| {
                w.pipeline = 2;
                w.mix.multi = 1;
            },
            "multi",
        );
        rejects(
            |_, w| {
                w.pace = WorkloadPace::Closed {
                    workers: 0,
                    think: Duration::ZERO,
                };
            },
            "workers",
        );
        rejects(
            |_, w| w.blpop_timeout = Duration::micros(1),
            "blpop_timeout",
        );
        rejects(
            |p, _| p.command_timeout = Some(Duration::ZERO),
            "command_timeout",
        );
        rejects(
            |p, _| {
                p.scope = RedirectScope::Command;
                p.reach = RedirectConnectionMode::Dial;
            },
            "library.scope",
        );
        let round = ConnectAttemptPolicy {
            dials: 0,
            pause: Duration::ZERO,
        };
        rejects(|p, _| p.dial_round = Some(round), "dial_round.dials");
        let breaker = ConnectCircuitBreaker {
            failures: 1,
            probe_every: Duration::ZERO,
        };
        rejects(|p, _| p.dial_breaker = Some(breaker), "probe_every");
        let error = ClientSpec::new(
            preset("warm").expect("known").policy(),
            Workload::default(),
            0,
        );
        assert!(error.is_err());
    }
}
