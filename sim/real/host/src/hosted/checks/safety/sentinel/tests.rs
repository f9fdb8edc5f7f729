//! Each rule of a Sentinel, on messages, files and events that break it and that do not.

use rebound_engine::Duration;
use rebound_sim::results::Cause;

use super::*;
use crate::resp::encode;

/// Host 1 is the primary, hosts 2 and 3 are its replicas, and hosts 8 and 9 are Sentinels.
const FILE: &str = "sentinel myid me\nsentinel monitor m 192.0.2.1 1 2\n\
    sentinel down-after-milliseconds m 1000\nsentinel failover-timeout m 3000\n\
    sentinel config-epoch m 4\nsentinel leader-epoch m 4\nsentinel current-epoch 4\n\
    sentinel known-replica m 192.0.2.2 1\nsentinel known-replica m 192.0.2.3 1\n\
    sentinel known-sentinel m 192.0.2.8 1 x\nsentinel known-sentinel m 192.0.2.9 1 y\n";
const VOTED: [(&str, &str); 2] = [
    ("leader-epoch m 4", "leader-epoch m 5"),
    ("current-epoch 4", "current-epoch 5"),
];
const MOVED: (&str, &str) = ("monitor m 192.0.2.1", "monitor m 192.0.2.2");
const ACCEPTED: FileId = FileId(0);

fn file(edits: &[(&str, &str)]) -> String {
    (edits.iter()).fold(FILE.to_owned(), |text, (old, new)| text.replace(old, new))
}

fn question(candidate: &str, epoch: u64) -> Vec<u8> {
    encode(&[
        "SENTINEL",
        "is-master-down-by-addr",
        "192.0.2.1",
        "1",
        &epoch.to_string(),
        candidate,
    ])
}

fn answer(down: u8, leader: &str) -> String {
    format!("*3\r\n:{down}\r\n${}\r\n{leader}\r\n:5\r\n", leader.len())
}

fn hello(host: u8, epoch: u64) -> String {
    format!("192.0.2.8,1,x,5,m,192.0.2.{host},1,{epoch}")
}

/// A Sentinel whose every step is one iteration.
struct TestSentinel {
    rules: SentinelRules,
    context: RuleContext,
}

fn start(edits: &[(&str, &str)], promises: SentinelPromises) -> TestSentinel {
    let mut context = RuleContext::default();
    let mut rules = SentinelRules::new(
        &file(edits),
        NodeAddressMap::default(),
        promises,
        &mut context,
    )
    .unwrap();
    for host in 1..10 {
        let to = SocketAddrV4::new([192, 0, 2, host].into(), 1);
        let subscription = FileId(100 + u32::from(host));
        rules.on_dialed(FileId(host.into()), to);
        rules.on_dialed(subscription, to);
        rules.read(subscription, b"+OK\r\n", &mut context);
    }
    TestSentinel { rules, context }
}

fn sentinel() -> TestSentinel {
    start(&[], SentinelPromises::default())
}

impl TestSentinel {
    fn step(mut self, action: impl FnOnce(&mut SentinelRules, &mut RuleContext)) -> Self {
        action(&mut self.rules, &mut self.context);
        self.rules.end_iteration(&mut self.context);
        self
    }

    fn log(self, line: &str) -> Self {
        self.step(|rules, context| rules.on_log_line(line, context))
    }

    fn event(self, event: &str, host: u8) -> Self {
        let kind = if host == 1 { "master" } else { "slave" };
        self.log(&format!("{event} {kind} name 192.0.2.{host} 1"))
    }

    fn save(self, edits: &[(&str, &str)]) -> Self {
        self.step(|rules, _| rules.on_file_saved(&file(edits)))
    }

    fn wait(self, millis: u64) -> Self {
        self.step(|_, context| context.now += Duration::millis(millis))
    }

    fn call(self, host: u32, command: &[u8], reply: &str) -> Self {
        self.step(|rules, context| {
            rules.on_bytes_written(FileId(host), command, context);
            rules.read(FileId(host), reply.as_bytes(), context);
        })
    }

    /// Lets a node answer `PING` and `INFO`.
    fn info(self, host: u32, fields: &str) -> Self {
        let text = format!("run_id:{host}\r\n{}", fields.replace(' ', "\r\n"));
        let reply = format!("${}\r\n{text}\r\n", text.len());
        self.call(host, &encode(&["PING"]), "+PONG\r\n")
            .call(host, &encode(&["INFO"]), &reply)
    }

    fn hear(self, host: u8, epoch: u64) -> Self {
        let push = encode(&["message", "__sentinel__:hello", &hello(host, epoch)]);
        self.step(|rules, context| rules.read(FileId(101), &push, context))
    }

    fn asked(self, candidate: &str, epoch: u64) -> Self {
        self.step(|rules, context| rules.read(ACCEPTED, &question(candidate, epoch), context))
    }

    fn reply(self, down: u8, leader: &str) -> Self {
        self.step(|rules, context| {
            rules.on_bytes_written(ACCEPTED, answer(down, leader).as_bytes(), context)
        })
    }

    fn vote(self, leader: &str, edits: &[(&str, &str)]) -> Self {
        let sentinel = self.asked(leader, 5).save(edits);
        sentinel
            .log(&format!("+vote-for-leader {leader} 5"))
            .reply(0, leader)
    }

    fn odown(self) -> Self {
        self.event("+sdown", 1)
            .call(8, &question("*", 4), &answer(1, "*"))
            .event("+odown", 1)
    }

    fn attempt(self) -> Self {
        self.log("+new-epoch 5")
            .event("+try-failover", 1)
            .log("+vote-for-leader me 5")
    }

    fn causes(self) -> Vec<Cause> {
        self.context.causes()
    }
}

#[test]
fn a_sentinel_saves_one_vote_in_an_epoch() {
    let voter = || sentinel().vote("x", &VOTED);
    assert_eq!(voter().asked("y", 5).reply(0, "x").causes(), []);
    assert_eq!(
        sentinel().vote("x", &VOTED[1..]).causes(),
        [Cause::UnsavedVote]
    );
    assert_eq!(
        start(&[], voter().rules.promises).causes(),
        [Cause::UnsavedVote]
    );
    assert_eq!(
        start(&VOTED, voter().rules.promises)
            .vote("y", &VOTED)
            .causes(),
        [Cause::DoubleVote]
    );
    assert_eq!(
        sentinel()
            .asked("x", 4)
            .log("+vote-for-leader x 5")
            .causes(),
        [Cause::StaleVote]
    );
}

#[test]
fn sdown_needs_silence_and_a_report_needs_sdown() {
    let sdown = |role, wait| sentinel().info(1, role).wait(wait).event("+sdown", 1);
    assert_eq!(
        sdown("role:master", 1_000)
            .asked("*", 4)
            .reply(1, "*")
            .causes(),
        []
    );
    assert_eq!(sdown("role:slave", 500).causes(), []);
    assert_eq!(sdown("role:master", 500).causes(), [Cause::EarlySdown]);
    assert_eq!(
        sentinel().asked("*", 4).reply(1, "*").causes(),
        [Cause::FalseDownReport]
    );
}

#[test]
fn odown_needs_a_quorum_and_an_attempt_needs_odown() {
    assert_eq!(sentinel().odown().attempt().causes(), []);
    let withdrawn = sentinel()
        .odown()
        .call(8, &question("*", 4), &answer(0, "*"));
    assert_eq!(
        withdrawn.event("+odown", 1).causes(),
        [Cause::OdownWithoutQuorum]
    );
    assert_eq!(
        sentinel().attempt().causes(),
        [Cause::ElectionWithoutFailure]
    );
    assert_eq!(
        sentinel()
            .log("Executing user requested FAILOVER")
            .attempt()
            .causes(),
        []
    );
}

#[test]
fn a_voter_defers_its_own_attempt() {
    let retry = |wait| {
        sentinel()
            .vote("x", &VOTED)
            .odown()
            .wait(wait)
            .event("+try-failover", 1)
            .causes()
    };
    assert_eq!(retry(6_000), []);
    assert_eq!(retry(3_000), [Cause::EarlyRetry]);
}

#[test]
fn a_leader_needs_a_majority_and_the_quorum() {
    let elect = |vote, quorum| {
        let sentinel = sentinel().odown().attempt().save(&[("2.1 1 2", quorum)]);
        sentinel
            .call(8, &question("me", 5), &answer(1, vote))
            .event("+elected-leader", 1)
            .causes()
    };
    assert_eq!(elect("me", "2.1 1 2"), []);
    assert_eq!(elect("x", "2.1 1 1"), [Cause::LeaderWithoutMajority]);
    assert_eq!(elect("me", "2.1 1 3"), [Cause::LeaderWithoutMajority]);
}

#[test]
fn a_sentinel_does_not_act_after_a_stop() {
    let resumed = |stop| {
        sentinel()
            .wait(stop)
            .step(|rules, context| rules.resume(Time::ZERO, context))
    };
    assert_eq!(resumed(1_900).odown().causes(), []);
    assert_eq!(resumed(3_000).wait(30_000).odown().causes(), []);
    assert_eq!(resumed(3_000).odown().causes(), [Cause::ActionInTilt]);
}

#[test]
fn the_best_eligible_replica_is_selected() {
    let select = |chosen, other| {
        sentinel()
            .info(3, chosen)
            .info(2, other)
            .event("+selected-slave", 3)
            .causes()
    };
    let worse = [Cause::WorseReplicaSelected];
    assert_eq!(select("slave_repl_offset:9", "slave_repl_offset:8"), []);
    assert_eq!(select("slave_repl_offset:8", "slave_repl_offset:9"), worse);
    assert_eq!(select("slave_priority:1", "slave_repl_offset:9"), []);
    assert_eq!(select("slave_repl_offset:9", "slave_priority:1"), worse);
    assert_eq!(select("", ""), worse);
    for unfit in ["slave_priority:0", "master_link_down_since_seconds:12"] {
        assert_eq!(select("", unfit), []);
        assert_eq!(select(unfit, ""), [Cause::IneligibleCandidate]);
    }
    let down = || sentinel().info(2, "").info(3, "").event("+sdown", 2);
    assert_eq!(down().event("+selected-slave", 3).causes(), []);
    assert_eq!(
        down().event("+selected-slave", 2).causes(),
        [Cause::IneligibleCandidate]
    );
    assert_eq!(
        down().wait(31_000).event("+selected-slave", 3).causes(),
        [Cause::IneligibleCandidate]
    );
    let promote = |host| {
        down()
            .event("+selected-slave", 3)
            .call(host, &encode(&["SLAVEOF", "NO", "ONE"]), "+OK\r\n")
            .causes()
    };
    assert_eq!(promote(3), []);
    assert_eq!(promote(2), worse);
}

#[test]
fn a_promotion_is_confirmed_and_saved_with_its_epoch() {
    let promote = |role, epoch| {
        let sentinel = sentinel().odown().attempt().info(2, role);
        sentinel
            .save(&[MOVED, ("config-epoch m 4", epoch)])
            .event("+promoted-slave", 2)
    };
    let publish = encode(&["PUBLISH", "__sentinel__:hello", &hello(2, 5)]);
    assert_eq!(
        promote("role:master", "config-epoch m 5")
            .call(2, &publish, ":1\r\n")
            .causes(),
        []
    );
    assert_eq!(
        promote("role:slave", "config-epoch m 5").causes(),
        [Cause::UnconfirmedPromotion]
    );
    assert_eq!(
        promote("role:master", "config-epoch m 4").causes(),
        [Cause::StaleConfigEpoch]
    );
    assert_eq!(
        sentinel().call(2, &publish, ":1\r\n").causes(),
        [Cause::UnsavedEpoch]
    );
}

#[test]
fn only_a_higher_epoch_is_adopted() {
    let switch = |epoch| {
        sentinel()
            .hear(2, epoch)
            .log("+switch-master m 192.0.2.1 1 192.0.2.2 1")
            .causes()
    };
    assert_eq!(switch(5), []);
    assert_eq!(switch(4), [Cause::OlderConfigAdopted]);
    let ignore = |host, epoch| {
        (0..4)
            .fold(sentinel(), |sentinel, _| sentinel.hear(host, epoch))
            .causes()
    };
    assert_eq!([ignore(2, 4), ignore(1, 5)], [[], []]);
    assert_eq!(ignore(2, 5), [Cause::NewerConfigIgnored]);
    assert_eq!(
        sentinel().save(&VOTED).save(&[]).causes(),
        [Cause::EpochDecreased; 2]
    );
    assert_eq!(
        sentinel().log("+new-epoch 4").causes(),
        [Cause::EpochDecreased]
    );
}

#[test]
fn replicas_are_reconfigured_one_after_another() {
    let next = |link| {
        let sentinel = sentinel().event("+slave-reconf-sent", 2).info(2, link);
        sentinel
            .event("+slave-reconf-done", 2)
            .event("+slave-reconf-sent", 3)
            .causes()
    };
    assert_eq!(next("master_link_status:up"), []);
    assert_eq!(next("master_link_status:down"), [Cause::TooManySyncs]);
}

#[test]
fn a_rival_primary_is_converted_only_after_a_delay() {
    let rival = |wait| sentinel().info(2, "role:master").wait(wait);
    let convert = |sentinel: TestSentinel| sentinel.event("+convert-to-slave", 2).causes();
    assert_eq!(convert(rival(8_000)), []);
    assert_eq!(convert(rival(4_000)), [Cause::EarlyReconfiguration]);
    assert_eq!(
        convert(rival(8_000).event("+sdown", 1)),
        [Cause::EarlyReconfiguration]
    );
}
