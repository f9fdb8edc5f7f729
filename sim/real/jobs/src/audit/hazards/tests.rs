//! A run that shows each hazard, and similar runs that do not.

use std::collections::BTreeSet;

use rebound_sim::valkey::NodeId;
use serde_json::{Value, json};

use super::*;
use crate::audit::history::{FullResyncAttempt, PartialResync};
use crate::audit::replies::tests::exchanges;
use crate::audit::setups::load;

/// A finding about the node `a3`, one second into a run.
#[derive(Clone)]
struct ExampleFinding {
    cause: Cause,
    details: Vec<FindingDetail>,
    release: &'static str,
    /// Each command follows the name of its node. `crashes` and `resumes a3` stand for those events.
    commands: Vec<&'static str>,
    dual_channel: &'static str,
    io_threads: u8,
    /// The source of a full resync of `a3`.
    resync_from: Option<NodeId>,
    was_promoted: bool,
}

fn example(cause: Cause, details: &[FindingDetail], commands: &[&'static str]) -> ExampleFinding {
    ExampleFinding {
        cause,
        details: details.to_vec(),
        release: "9.1.0",
        commands: commands.to_vec(),
        dual_channel: "yes",
        io_threads: 2,
        resync_from: Some(NodeId(1)),
        was_promoted: true,
    }
}

fn crash(detail: FindingDetail, commands: &[&'static str]) -> ExampleFinding {
    example(Cause::ServerCrashed, &[detail], commands)
}

impl ExampleFinding {
    fn hazard(&self) -> Option<&'static str> {
        let step = |line: &&str| -> Value {
            let (node, command) = line.split_once(' ').unwrap();
            json!({"at": "1ms", "do": {"send": {"node": node, "run": Vec::from_iter(command.split(';'))}}})
        };
        let scenario = json!({
            "name": "example",
            "allow_several_primaries": true,
            "server_config": {"dual-channel-replication-enabled": self.dual_channel, "io-threads": self.io_threads},
            "nodes": [{"name": "a"}, {"name": "a2", "replica_of": "a"}, {"name": "a3", "replica_of": "a"}, {"name": "b"}],
            "timeline": Vec::from_iter(self.commands.iter().map(step)),
        });
        let (plan, node) = (load(&scenario, "example.json").unwrap(), NodeId(2));
        let mut history = RunHistory::default();
        for (index, line) in self.commands.iter().enumerate() {
            let (at, (name, command)) = (Time(index as u64), line.split_once(' ').unwrap());
            let mut nodes = (0..4).map(NodeId);
            let source = nodes.find(|node| plan.node_name(*node) == name).unwrap();
            history
                .exchanges
                .extend(exchanges("ANY=OK").into_iter().map(|mut exchange| {
                    exchange.text = command.to_owned();
                    exchange
                }));
            match command {
                "crashes" => history.crashes.push((at, plan.node_host(source))),
                "resumes a3" => history.partial_resyncs.push(PartialResync {
                    at,
                    source,
                    replica: node,
                }),
                _ => history.steps.push((at, index)),
            }
        }
        history.promoted.extend(self.was_promoted.then_some(node));
        let at = Time(1_000_000_000);
        history
            .sentinel_promotions
            .extend(self.was_promoted.then_some(at));
        history
            .full_resyncs
            .extend(self.resync_from.map(|source| FullResyncAttempt {
                at: Time::ZERO,
                source,
                replica: node,
                is_chained: source != NodeId(0),
                succeeded: true,
            }));
        let run = FindingCircumstances {
            plan: &plan,
            history: &history,
            at,
            node: Some(node),
            details: &self.details,
            causes: vec![self.cause],
        };
        recognize(
            self.cause,
            ServerRelease::parse(self.release).unwrap(),
            &run,
        )
        .map(|hazard| hazard.id)
    }
}

/// A hazard, a finding that shows it, and a change after which the finding does not.
type HazardCase = (&'static str, ExampleFinding, fn(&mut ExampleFinding));

const FAILOVER: &str = "a2 CLUSTER FAILOVER";
const REPLICATE: &str = "a2 CLUSTER REPLICATE other";
const SETSLOT: &str = "a CLUSTER SETSLOT 0 STABLE";
const MIGRATE: &str = "a cluster migrateslots SLOTSRANGE 0 0 NODE other";

fn chained() -> ExampleFinding {
    example(Cause::DifferentData, &[], &["a SELECT 5"])
}

fn reloaded() -> ExampleFinding {
    example(Cause::DifferentAfterReload, &[], &[])
}

fn failback() -> ExampleFinding {
    ExampleFinding {
        release: "8.0.0",
        ..example(Cause::Promotion, &[], &[FAILOVER, "a CLUSTER FAILOVER"])
    }
}

fn cases() -> Vec<HazardCase> {
    vec![
        (
            "cluster-reset-keeps-aof",
            example(
                Cause::DifferentAfterReload,
                &[ExtraUnservedKey],
                &["a3 CLUSTER RESET"],
            ),
            |run| run.commands = vec!["a3 ECHO CLUSTER RESET"],
        ),
        (
            "copy-expired-hash",
            crash(StackFrame("entryGetExpiry".into()), &["a COPY x y"]),
            |run| run.details[0] = StackFrame("dictFind".into()),
        ),
        ("dual-channel-chained-database", chained(), |run| {
            run.dual_channel = "no"
        }),
        ("dual-channel-chained-database", chained(), |run| {
            run.resync_from = Some(NodeId(0))
        }),
        (
            "sentinel-inherited-reports",
            example(Cause::NeverAgreed, &[EarlierOdown], &[]),
            |run| run.was_promoted = false,
        ),
        ("dual-channel-aof-gap", reloaded(), |run| {
            run.resync_from = None
        }),
        ("dual-channel-aof-gap", reloaded(), |run| {
            run.release = "9.0.0"
        }),
        (
            "copy-expired-hash",
            example(
                Cause::DifferentAfterReload,
                &[FindingDetail::Key("y".into()), ExtraExpiredFields],
                &["a COPY x y"],
            ),
            |run| run.commands[0] = "a COPY y x",
        ),
        (
            "aof-torn-transaction",
            example(Cause::TornTransaction, &[], &[]),
            |run| run.release = "9.1.2",
        ),
        (
            "sentinel-coordinated-primary-dies",
            crash(NullDereference, &[]),
            |run| run.was_promoted = false,
        ),
    ]
}

fn further_cases() -> Vec<HazardCase> {
    vec![
        (
            "aof-denied-transaction",
            example(Cause::ReplicatedCommandFailed, &[DeniedWhileLoading], &[]),
            |run| run.release = "9.1.2",
        ),
        (
            "cluster-vote-before-save",
            example(Cause::VoteOvertakesSave, &[], &[]),
            |run| run.cause = Cause::UnsavedVote,
        ),
        (
            "cluster-setslot-replayed",
            example(
                Cause::ReplicatedCommandFailed,
                &[FailedCommand("cluster|setslot".into())],
                &[SETSLOT],
            ),
            |run| run.details[0] = FailedCommand("rename".into()),
        ),
        (
            "sentinel-stale-reports",
            example(Cause::StaleReports, &[], &[]),
            |run| run.release = "9.0.0",
        ),
        (
            "cluster-restarted-primary-fails-peer",
            example(Cause::FailMarkAtStartup, &[], &[]),
            |run| run.cause = Cause::FailWithoutMajority,
        ),
        (
            "cluster-setslot-in-transaction",
            crash(
                AssertionIn("multi.c".into()),
                &["a MULTI;CLUSTER SETSLOT 0 STABLE;EXEC"],
            ),
            |run| run.commands = vec!["b MULTI;EXEC", SETSLOT],
        ),
        (
            "cluster-import-ends-while-paused",
            crash(AssertionOn("isPausedActions".into()), &[MIGRATE]),
            |run| run.commands[0] = "a GET MIGRATESLOTS",
        ),
        (
            "cluster-replica-cycle",
            crash(EndlessLoop, &[REPLICATE, FAILOVER]),
            |run| run.details[0] = NullDereference,
        ),
        (
            "cluster-import-split-request",
            example(Cause::CorruptStream, &[], &[MIGRATE]),
            |run| run.cause = Cause::DifferentData,
        ),
        (
            "cluster-failover-before-first-sync",
            example(Cause::DifferentData, &[OffsetZero], &[REPLICATE, FAILOVER]),
            |run| run.commands[1] = "a3 CLUSTER FAILOVER",
        ),
        (
            "cluster-retry-stale-offset",
            example(Cause::Promotion, &[], &[FAILOVER, FAILOVER]),
            |run| run.commands[1] = "b CLUSTER FAILOVER",
        ),
        (
            "cluster-sibling-failovers",
            example(Cause::TwoHistories, &[], &[FAILOVER, "a3 CLUSTER FAILOVER"]),
            |run| run.commands[1] = "b CLUSTER FAILOVER",
        ),
        ("cluster-failback-stale-offset", failback(), |run| {
            run.release = "8.1.0"
        }),
    ]
}

fn flushed() -> ExampleFinding {
    example(
        Cause::DifferentData,
        &[],
        &["a FLUSHALL", "a crashes", "a resumes a3"],
    )
}

fn command_cases() -> Vec<HazardCase> {
    vec![
        ("flushall-snapshot-offset", flushed(), |run| {
            run.commands.swap(0, 1)
        }),
        ("flushall-snapshot-offset", flushed(), |run| {
            run.commands.swap(1, 2)
        }),
        ("flushall-snapshot-offset", flushed(), |run| {
            run.commands[0] = "b FLUSHALL"
        }),
        ("flushall-snapshot-offset", flushed(), |run| {
            run.commands[1] = "b crashes"
        }),
        (
            "io-threads-reply-before-aof",
            example(Cause::ReplyBeforeWrite, &[], &[]),
            |run| run.io_threads = 1,
        ),
        (
            "cluster-msetex-unrouted",
            example(Cause::ReadonlyError, &[FailedCommand("msetex".into())], &[]),
            |run| run.details[0] = FailedCommand("mset".into()),
        ),
        (
            "cluster-msetex-unrouted",
            example(
                Cause::StrayKeys,
                &[FindingDetail::Key("x".into())],
                &["a MSETEX 1 x 1"],
            ),
            |run| run.commands[0] = "a MSETEX 1 y 1",
        ),
        (
            "cluster-msetex-unrouted",
            example(
                Cause::StrayKeys,
                &[FindingDetail::Key("{a}temp".into())],
                &["a EVAL redis.call('msetex',1,'{a}temp',1) 0"],
            ),
            |run| run.commands[0] = "a SET {a}temp 1",
        ),
        (
            "claim-unreplicated-consumer",
            example(
                Cause::DifferentData,
                &[IdleConsumers],
                &["a XCLAIM s g c 0 1"],
            ),
            |run| run.details.clear(),
        ),
    ]
}

#[test]
fn each_hazard_is_recognized_and_a_similar_run_is_not() {
    let mut untested: BTreeSet<_> = KNOWN_HAZARDS.iter().map(|hazard| hazard.id).collect();
    for (id, mut finding, change) in [cases(), further_cases(), command_cases()].concat() {
        assert_eq!(finding.hazard(), Some(id));
        for index in 0..finding.commands.len() {
            let mut fewer = finding.clone();
            fewer.commands.remove(index);
            assert_ne!(fewer.hazard(), Some(id), "without command {index}");
        }
        change(&mut finding);
        assert_ne!(finding.hazard(), Some(id));
        untested.remove(id);
    }
    assert!(untested.is_empty(), "{untested:?}");
}

#[test]
fn each_released_heading_leads_to_exactly_one_hazard() {
    for (heading, id) in rebound_stored::migrations::audit::RELEASED_HEADINGS {
        let hazards = KNOWN_HAZARDS.iter().filter(|hazard| hazard.id == *id);
        assert_eq!(hazards.count(), 1, "{heading}");
    }
}
