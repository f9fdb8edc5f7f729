//! The scripts of the failovers that `--failover all` adds.

use rebound_engine::Duration;
use rebound_scenario::scenario::AwaitedState::{InSync, Primary, Ready, Replica};
use rebound_scenario::scenario::steps::{ActionSpec, StepSpec};
use rebound_server::sentinel::FailoverMode;
use rebound_server::valkey::NodeId;

use super::{FailoverKind, FailoverScript, LONG_FAULT, ScriptOrMisfit, in_seconds};
use crate::rollout::Rollout;
use crate::site::{DEMOTION_TIME, FailoverSite, RestartPolicy};
use crate::steps::{
    after, close, command, cut, first, if_now, kill, once, optional, terminate, then,
};

/// The time for an election or a hand-over, with some to spare.
const PROMOTION_TIME: Duration = Duration::secs(5);

/// The time for which the first primary is a replica in sync before it takes over again. Sentinel
/// learns of that state from `INFO`, which it sends every 10 s.
const FAILBACK_PAUSE: Duration = Duration::secs(11);

/// The time without a majority. With the default settings, a cluster's replica considers its data too
/// old for a failover after 175 s (`clusterHandleReplicaFailover`).
pub(super) const MINORITY_TIME: Duration = Duration::secs(200);

pub(super) fn closed_connection() -> FailoverScript {
    FailoverScript::new(
        "A proxy closes the connection with a FIN after the node has executed the request.",
        vec![first(close("clients", "request/node"))],
    )
}

impl FailoverSite<'_> {
    pub(super) fn long_outage(&self) -> FailoverScript {
        let mut script = match self.replica {
            Some((_, replica)) if self.can_fail_over() => self.late_replacement(replica),
            Some(_) | None => self.crash_for(LONG_FAULT),
        };
        script.duration = LONG_FAULT + PROMOTION_TIME;
        script
    }

    /// Returns a crash whose length is part of the failover, and so is never prolonged.
    fn crash_for(&self, length: Duration) -> FailoverScript {
        let seconds = length.as_nanos().div_ceil(1_000_000_000);
        self.crash(RestartPolicy::AfterSeconds(seconds))
    }

    fn late_replacement(&self, replica: &str) -> FailoverScript {
        let mut steps = vec![first(kill(self.primary, None))];

        if self.plan.sentinel.is_some() {
            steps.extend(self.set_detection_time(Some(LONG_FAULT)));
        } else if self.plan.cluster.is_some() {
            // A cluster's own detection varies by half of its timeout, so a command ends the wait.
            steps.extend(self.set_detection_time(Some(LONG_FAULT.times(2))));
            steps.push(after(
                LONG_FAULT,
                command(replica, "CLUSTER FAILOVER FORCE"),
            ));
            steps.push(once(replica, Primary, None));
        } else {
            steps.push(after(LONG_FAULT, command(replica, "REPLICAOF NO ONE")));
            steps.extend(self.repoint(replica));
        }

        let description = format!(
            "The {} crashes, and is replaced after {}.",
            self.subject(),
            in_seconds(LONG_FAULT)
        );
        FailoverScript::new(description, steps).moving_primary(true)
    }

    /// Returns the steps that give each Sentinel or cluster node this timeout, or else its own again.
    pub(crate) fn set_detection_time(&self, timeout: Option<Duration>) -> Vec<StepSpec> {
        let plan = self.plan;
        let millis = |own: Duration| timeout.unwrap_or(own).as_nanos() / 1_000_000;
        let mut steps = Vec::new();

        for id in plan.sentinels() {
            if let Some(sentinel) = plan.sentinel_plan(id) {
                let text = format!(
                    "SENTINEL SET {} down-after-milliseconds {}",
                    plan.sentinel_service(),
                    millis(sentinel.config.down_after)
                );
                steps.push(then(command(&format!("sentinel/{}", id.0), text)));
            }
        }

        if plan.cluster.is_some() {
            for node in &plan.nodes {
                let value = millis(node.config.cluster_node_timeout);
                let text = format!("CONFIG SET cluster-node-timeout {value}");
                // The crashed primary is among these.
                steps.push(optional(then(command(&node.name, text))));
            }
        }

        steps
    }

    pub(super) fn client_partition(&self) -> FailoverScript {
        let mut servers = vec!["nodes"];
        if self.plan.sentinel.is_some() {
            servers.push("sentinel");
        }

        let description = format!(
            "The clients reach no server for {}, and then all of them again.",
            in_seconds(LONG_FAULT)
        );
        let steps = vec![first(cut("clients", &servers, LONG_FAULT))];

        FailoverScript {
            duration: LONG_FAULT,
            ..FailoverScript::new(description, steps)
        }
    }

    /// Returns a failover, and a planned one back. The first is a crash if anything reacts to one.
    pub(super) fn failback(&self) -> ScriptOrMisfit {
        let (successor_id, successor) = self.replica.ok_or("needs a replica")?;
        let original = self.primary;

        let away = if self.can_fail_over() {
            self.crash_for(self.fault_length)
        } else {
            self.planned()?
        };
        let reversed = FailoverSite {
            primary: successor,
            replica: Some((self.plan.root_of(successor_id), original)),
            companions: Vec::new(),
            rollout: Rollout::default(),
            ..*self
        };
        let mut back = reversed.planned()?.steps;
        back[0].then = true;
        back[0].after = Some(FAILBACK_PAUSE);

        let mut steps = away.steps;
        if self.lets_sentinel_choose() {
            // Sentinel chooses the replica itself, and prefers the lowest priority.
            steps.push(then(command(successor, "CONFIG SET replica-priority 2")));
            steps.push(once(
                original,
                Ready,
                command(original, "CONFIG SET replica-priority 1"),
            ));
        }
        steps.push(once(original, Replica, None));
        steps.push(once(original, InSync, None));
        steps.extend(back);
        steps.push(once(original, Primary, None));

        // `moves_primary` stays false: the roles end as they began, and the steps await each change.
        let description = format!(
            "{} After its resync, a planned failover makes it the primary again.",
            away.description
        );
        Ok(FailoverScript {
            duration: self.fault_length + self.rejoin_time() + FAILBACK_PAUSE + PROMOTION_TIME,
            ..FailoverScript::new(description, steps)
        })
    }

    /// Returns the script of a drill, which unlike a program's test must leave every setting alone.
    ///
    /// # Errors
    /// If the failover does not fit the deployment.
    pub fn script_as_configured(&self, kind: FailoverKind) -> ScriptOrMisfit {
        if kind.properties().fails_back && self.lets_sentinel_choose() {
            Ok(self.second_failover())
        } else {
            self.script(kind)
        }
    }

    /// Returns whether Sentinel has several replicas, of which no command can name one.
    fn lets_sentinel_choose(&self) -> bool {
        self.plan.sentinel.is_some() && self.plan.nodes.len() > 2
    }

    /// Returns a crash, and a planned failover to the replica that Sentinel then prefers.
    fn second_failover(&self) -> FailoverScript {
        /// The time in which a server stops accepting writes after SIGTERM. Its cron acts on the signal.
        const SIGNAL_TIME: Duration = Duration::millis(500);

        let away = self.crash_for(self.fault_length);
        let by_sentinel = |failover| ActionSpec::Sentinel { failover };

        let mut steps = away.steps;
        steps.push(once(self.primary, Replica, None));
        steps.push(once(self.primary, InSync, None));
        if self.coordinates() {
            steps.push(after(
                FAILBACK_PAUSE,
                by_sentinel(FailoverMode::Coordinated),
            ));
        } else {
            // A classic failover leaves a running primary writable, so that one shuts down first.
            steps.push(after(FAILBACK_PAUSE, None));
            let others = self.plan.nodes.iter().map(|node| node.name.as_str());
            for name in others.filter(|name| *name != self.primary) {
                steps.push(if_now(name, Primary, terminate(name, None)));
            }
            steps.push(after(SIGNAL_TIME, by_sentinel(FailoverMode::Classic)));
        }

        let description = format!(
            "{} After its resync, a planned failover promotes the replica that Sentinel chooses.",
            away.description
        );
        FailoverScript {
            duration: self.fault_length + self.rejoin_time() + FAILBACK_PAUSE + PROMOTION_TIME,
            ..FailoverScript::new(description, steps)
        }
    }

    /// Returns the time in which a restarted primary becomes a replica that is in sync.
    pub(super) fn rejoin_time(&self) -> Duration {
        let resyncs = self.plan.nodes.iter().map(|node| {
            let config = &node.config;
            let start = config.boot + config.dataset_load;
            start + config.repl_diskless_sync_delay + config.snapshot_save + config.snapshot_load
        });
        let resync = resyncs.max().unwrap_or_default() + Duration::secs(2);

        match self.plan.sentinel {
            Some(_) => DEMOTION_TIME + resync,
            None => resync,
        }
    }

    /// Returns the loss of the primary and of most voters. All voters but one return, which is enough
    /// for a majority.
    pub(super) fn lost_majority(&self) -> ScriptOrMisfit {
        let voters = self.voters();
        if voters.len() < 3 {
            return Err("needs three Sentinels or three shards");
        }
        self.successor()?;

        let lost = &voters[..voters.len() / 2 + 1];
        let mut steps = vec![first(kill(self.primary, None))];
        // The first voter stays down. In a cluster it is the primary itself, and otherwise a
        // Sentinel.
        if lost[0] != self.primary {
            steps.push(first(kill(&lost[0], None)));
        }
        for voter in &lost[1..] {
            steps.push(first(kill(voter, Some(MINORITY_TIME))));
        }

        let share = format!("{} of {}", lost.len(), voters.len());
        let subject = match self.plan.cluster {
            Some(_) => format!("{share} primaries"),
            None => format!("The {} and {share} Sentinels", self.subject()),
        };
        let description = format!(
            "{subject} crash. After {}, only {} {} again.",
            in_seconds(MINORITY_TIME),
            lost[1..].join(", "),
            if lost.len() == 2 { "starts" } else { "start" }
        );

        // A Sentinel that has tried in vain waits for twice its timeout before the next election.
        let sentinel = self.plan.sentinel.as_ref();
        let backoff = sentinel.map(|sentinel| sentinel.config.failover_timeout.times(2));

        // `moves_primary` stays false: a missing promotion is this drill's harm, and not a miss.
        Ok(FailoverScript {
            duration: MINORITY_TIME + backoff.unwrap_or_default() + self.fault_length.times(2),
            ..FailoverScript::new(description, steps)
        })
    }

    /// Returns the processes that vote in an election. In a cluster, the site's primary is first.
    fn voters(&self) -> Vec<String> {
        let Some(cluster) = &self.plan.cluster else {
            let sentinels = self.plan.sentinels();
            return sentinels.map(|id| format!("sentinel/{}", id.0)).collect();
        };

        let mut voters = vec![self.primary.to_owned()];
        for (id, slots) in (0..).map(NodeId).zip(&cluster.slots) {
            let name = self.plan.node_name(id);
            if !slots.is_empty() && name != self.primary {
                voters.push(name.to_owned());
            }
        }
        voters
    }
}
