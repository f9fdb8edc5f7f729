//! The time that a deployment takes to detect the failure of a primary.

use rebound_engine::Duration;
use rebound_server::sentinel::InstanceId;

use super::Plan;

/// A process that can declare a primary down.
struct FailureDetector {
    process: InstanceId,
    /// The silence after which it suspects a primary.
    timeout: Duration,
    /// The number of suspicions that it requires, or `None` if its own does not count.
    quorum: Option<usize>,
}

impl Plan {
    /// Returns the time from a primary's failure until enough processes consider it down, or `None`
    /// without Sentinel or a cluster. In a cluster, it is the longest for any primary.
    pub fn detection_time(&self) -> Option<Duration> {
        self.detection_time_among(|_| true)
    }

    /// Returns [`Plan::detection_time`] if only some processes run. If those can form no quorum, it
    /// is the timeout of the slowest, after which nothing changes any more.
    pub fn detection_time_among(
        &self,
        is_running: impl Fn(InstanceId) -> bool,
    ) -> Option<Duration> {
        let mut detectors = self.failure_detectors();
        detectors.sort_by_key(|detector| detector.timeout);
        let (running, down): (Vec<_>, Vec<_>) = detectors
            .iter()
            .partition(|detector| is_running(detector.process));

        // The failed primary of a cluster does not report itself. At worst, it is the fastest.
        let includes_failed =
            self.cluster.is_some() && down.iter().all(|detector| detector.quorum.is_none());
        let voters = running
            .iter()
            .filter_map(|detector| Some((detector.timeout, detector.quorum?)));

        let mut needed = usize::MAX;
        for (suspicions, (timeout, quorum)) in (1..).zip(voters.skip(includes_failed.into())) {
            // A process applies its quorum only once it suspects the primary itself.
            needed = needed.min(quorum);
            if suspicions >= needed {
                return Some(timeout);
            }
        }

        running
            .last()
            .or(down.last())
            .map(|detector| detector.timeout)
    }

    /// Each Sentinel has its own quorum (`sentinelCheckObjectivelyDown`, 8.0.1, sentinel.c:4383). A
    /// cluster needs a majority of the primaries with slots (`markNodeAsFailingIfNeeded`).
    fn failure_detectors(&self) -> Vec<FailureDetector> {
        let Some(cluster) = &self.cluster else {
            let detectors = self.sentinels().filter_map(|id| {
                let config = self.sentinel_plan(id)?.config;
                Some(FailureDetector {
                    process: InstanceId::Sentinel(id),
                    timeout: config.down_after,
                    quorum: Some(config.quorum as usize),
                })
            });
            return detectors.collect();
        };

        let majority = cluster
            .slots
            .iter()
            .filter(|slots| !slots.is_empty())
            .count()
            / 2
            + 1;
        let members = self.buses().zip(&self.nodes).zip(&cluster.slots);
        members
            .map(|((id, node), slots)| FailureDetector {
                process: InstanceId::Node(id),
                timeout: node.config.cluster_node_timeout,
                quorum: (!slots.is_empty()).then_some(majority),
            })
            .collect()
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    /// Returns the detection time while the Sentinels or nodes with the numbers in `down` are down.
    fn detection_time(scenario: &Value, down: &[u16]) -> Option<Duration> {
        let plan = crate::scenario::parse(&scenario.to_string(), "s.json").unwrap();
        plan.detection_time_among(|process| match process {
            InstanceId::Node(id) => !down.contains(&id.0),
            InstanceId::Sentinel(id) => !down.contains(&id.0.into()),
        })
    }

    #[test]
    fn the_first_sentinel_to_reach_its_own_quorum_decides() {
        let mut scenario = json!({"name": "s", "nodes": [{"name": "a"}]});
        assert_eq!(detection_time(&scenario, &[]), None);
        for (quorums, down, seconds) in [
            ([2, 2, 2], &[][..], 10),
            ([1, 3, 3], &[], 2),
            ([2, 3, 3], &[], 10),
            ([3, 3, 1], &[], 30),
            ([2, 2, 2], &[0], 30),
            ([3, 3, 3], &[2], 10),
            ([2, 2, 2], &[0, 1, 2], 30),
        ] {
            let own = |(time, quorum)| json!({"down_after": time, "quorum": quorum});
            let instances = ["2s", "10s", "30s"].into_iter().zip(quorums).map(own);
            scenario["sentinel"] = json!({"instances": Value::from_iter(instances)});
            let found = detection_time(&scenario, down);
            assert_eq!(found, Some(Duration::secs(seconds)), "{quorums:?} {down:?}");
        }
    }

    #[test]
    fn a_cluster_needs_a_majority_of_its_primaries_without_the_failed_one() {
        let scenario = json!({"name": "s", "cluster": {}, "nodes": [
            {"name": "a", "config": {"cluster-node-timeout": "1s"}},
            {"name": "b", "config": {"cluster-node-timeout": "2s"}},
            {"name": "c", "config": {"cluster-node-timeout": "3s"}},
            {"name": "a2", "replica_of": "a", "config": {"cluster-node-timeout": "9s"}},
        ]});
        for (down, seconds) in [(&[][..], 3), (&[0], 3), (&[2], 2), (&[3], 3), (&[0, 1], 9)] {
            let found = detection_time(&scenario, down);
            assert_eq!(found, Some(Duration::secs(seconds)), "{down:?}");
        }
    }
}
