//! Each rule of a cluster node, on messages and files that break it and that do not.

use rebound_sim::results::Cause;

use super::bus::{GOSSIP_BYTES, HEADER_BYTES, offset};
use super::*;

/// Three primaries with ten slots each, and two replicas of `a`.
const FILE: &str = "a master - 1 0-9\nb master - 2 10-19\nc master - 3 20-29\n\
                    d slave a 1\ne slave a 1\nvars currentEpoch 5 lastVoteEpoch 0";
const A_FAILS: (&str, &str) = ("a master", "a master,fail");
const VOTED: (&str, &str) = ("5 lastVoteEpoch 0", "6 lastVoteEpoch 6");
const D_WINS: [(&str, &str); 2] = [(" 1 0-9", " 1"), ("d slave a 1", "d master - 6 0-9")];
const BUS: FileId = FileId(1);

const PING: u16 = 0;
const FAIL: u16 = 3;
const REQUEST: u16 = 5;
const VOTE: u16 = 6;
const MFSTART: u16 = 8;

/// Returns the `nodes.conf` of `me` after some replacements in [`FILE`].
fn file(me: &str, edits: &[(&str, &str)]) -> String {
    let text = (edits.iter()).fold(FILE.to_owned(), |text, (old, new)| text.replace(old, new));
    let line = |line: &str| match line.splitn(5, ' ').collect::<Vec<_>>()[..] {
        [name, flags, primary, epoch, ref slots @ ..] if name != "vars" => {
            let myself = if name == me { "myself," } else { "" };
            let primary = if primary == "-" {
                "-".to_owned()
            } else {
                primary.repeat(40)
            };
            let (name, slots) = (name.repeat(40), slots.concat());
            format!("{name} :0@0 {myself}{flags} {primary} 0 0 {epoch} connected {slots}\n")
        }
        _ => line.to_owned(),
    };
    text.lines().map(line).collect()
}

struct TestBusMessage(Vec<u8>);

/// Returns a message of epoch 6 with the header that [`FILE`] implies.
fn message(kind: u16, sender: &str) -> TestBusMessage {
    let message = TestBusMessage(vec![0; HEADER_BYTES])
        .with(offset::KIND, &kind.to_be_bytes())
        .with(offset::SENDER, sender.repeat(40).as_bytes())
        .with(offset::STATE, &[1])
        .number(offset::CURRENT_EPOCH, 6)
        .number(offset::REPLICATION_OFFSET, 100);
    match sender {
        "a" => message.claims(0, 1),
        "b" => message.claims(10, 2),
        "c" => message.claims(20, 3),
        _ => message.claims(0, 1).with(offset::PRIMARY, &[b'a'; 40]),
    }
}

impl TestBusMessage {
    fn with(mut self, at: usize, bytes: &[u8]) -> TestBusMessage {
        self.0.resize(self.0.len().max(at + bytes.len()), 0);
        self.0[at..][..bytes.len()].copy_from_slice(bytes);
        let length = (self.0.len() as u32).to_be_bytes();
        self.0[offset::LENGTH..][..4].copy_from_slice(&length);
        self
    }

    fn number(self, at: usize, value: u64) -> TestBusMessage {
        self.with(at, &value.to_be_bytes())
    }

    /// Claims ten slots.
    fn claims(self, first: u32, epoch: u64) -> TestBusMessage {
        let slots = (0x3ff_u64 << first).to_le_bytes();
        self.with(offset::SLOTS, &slots)
            .number(offset::CONFIG_EPOCH, epoch)
    }

    fn paused_at(self, at: u64) -> TestBusMessage {
        self.with(offset::MESSAGE_FLAGS, &[1])
            .number(offset::REPLICATION_OFFSET, at)
    }

    /// Adds gossip about `a`.
    fn gossips(self, flags: u16) -> TestBusMessage {
        self.with(offset::GOSSIP_COUNT, &1_u16.to_be_bytes())
            .with(HEADER_BYTES, &[0; GOSSIP_BYTES])
            .with(HEADER_BYTES, &[b'a'; 40])
            .with(HEADER_BYTES + offset::GOSSIP_FLAGS, &flags.to_be_bytes())
    }
}

/// A node whose every step is one iteration.
struct TestClusterNode {
    me: &'static str,
    rules: ClusterNodeRules,
    context: RuleContext,
}

/// Starts a node with a node timeout of 3 s.
fn start(
    me: &'static str,
    edits: &[(&str, &str)],
    promises: ClusterNodePromises,
) -> TestClusterNode {
    let mut context = RuleContext {
        running_since: Some(Time::ZERO),
        ..RuleContext::default()
    };
    let config = Config {
        cluster_node_timeout: Duration::secs(3),
        ..Config::default()
    };
    let rules = ClusterNodeRules::new(&config, false, &file(me, edits), promises, &mut context);
    let mut rules = rules.unwrap();
    rules.record_link_up(Time::ZERO);
    TestClusterNode { me, rules, context }.write(message(PING, me))
}

fn node(me: &'static str, edits: &[(&str, &str)]) -> TestClusterNode {
    start(me, edits, ClusterNodePromises::default())
}

impl TestClusterNode {
    fn step(mut self, action: impl FnOnce(&mut ClusterNodeRules, &mut RuleContext)) -> Self {
        action(&mut self.rules, &mut self.context);
        self.rules.end_iteration(&mut self.context);
        self
    }

    fn read(self, message: TestBusMessage) -> Self {
        let (head, tail) = message.0.split_at(100);
        self.step(|rules, context| {
            rules.read(BUS, head, context);
            rules.read(BUS, tail, context);
        })
    }

    fn write(self, message: TestBusMessage) -> Self {
        self.step(|rules, context| rules.on_bytes_written(BUS, &message.0, context))
    }

    fn save(self, edits: &[(&str, &str)]) -> Self {
        let text = file(self.me, edits);
        self.step(|rules, _| rules.on_file_saved(&text))
    }

    fn wait(self, millis: u64) -> Self {
        self.step(|_, context| context.now += Duration::millis(millis))
    }

    fn failover(self, option: &str) -> Self {
        self.step(|rules, _| rules.on_failover_requested(&["CLUSTER", "FAILOVER", option]))
    }

    fn acknowledge(self) -> Self {
        self.step(ClusterNodeRules::judge_write)
    }

    fn vote(self, request: TestBusMessage, edits: &[(&str, &str)]) -> Self {
        let vote = message(VOTE, self.me);
        self.read(request).save(edits).write(vote)
    }

    fn causes(self) -> Vec<Cause> {
        self.context.causes()
    }
}

fn voter() -> TestClusterNode {
    node("b", &[A_FAILS]).vote(message(REQUEST, "d"), &[A_FAILS, VOTED])
}

#[test]
fn a_primary_votes_once_in_an_epoch_across_restarts() {
    assert_eq!(voter().causes(), []);
    let restarted = |edits: &[_]| start("b", edits, voter().rules.promises);
    assert_eq!(restarted(&[VOTED]).causes(), []);
    assert_eq!(restarted(&[]).causes(), [Cause::UnsavedVote]);
    let again = restarted(&[A_FAILS, VOTED]).vote(message(REQUEST, "e"), &[A_FAILS, VOTED]);
    assert_eq!(again.causes(), [Cause::DoubleVote]);
}

#[test]
fn a_vote_is_saved_before_it_is_sent() {
    let asked = || node("b", &[A_FAILS]).read(message(REQUEST, "d"));
    assert_eq!(
        asked().write(message(VOTE, "b")).causes(),
        [Cause::UnsavedVote]
    );
    let together = TestBusMessage([message(PING, "b").0, message(VOTE, "b").0].concat());
    assert_eq!(asked().write(together).causes(), [Cause::VoteOvertakesSave]);
}

#[test]
fn a_vote_needs_a_voter_and_a_current_request() {
    let old = message(REQUEST, "d").number(offset::CURRENT_EPOCH, 5);
    assert_eq!(
        node("b", &[A_FAILS]).vote(old, &[A_FAILS, VOTED]).causes(),
        [Cause::StaleVote]
    );
    let replica = node("e", &[A_FAILS]).vote(message(REQUEST, "d"), &[A_FAILS, VOTED]);
    assert_eq!(replica.causes(), [Cause::IneligibleVoter]);
}

#[test]
fn a_vote_needs_a_failed_primary_unless_it_is_forced() {
    let vote = |request| node("b", &[]).vote(request, &[VOTED]).causes();
    assert_eq!(vote(message(REQUEST, "d")), [Cause::VoteWithoutFailure]);
    assert_eq!(
        vote(message(REQUEST, "d").with(offset::MESSAGE_FLAGS, &[2])),
        []
    );
}

#[test]
fn a_vote_is_refused_to_a_stale_claim_unless_the_owner_has_released_the_slots() {
    let vote = |node: TestClusterNode| {
        node.vote(message(REQUEST, "d").claims(20, 1), &[A_FAILS, VOTED])
            .causes()
    };
    assert_eq!(vote(node("b", &[A_FAILS])), [Cause::VoteForStaleClaim]);
    assert_eq!(
        vote(node("b", &[A_FAILS]).read(message(PING, "c").claims(40, 3))),
        []
    );
}

#[test]
fn an_automatic_election_needs_a_failure_and_a_valid_replica() {
    let ask = |node: TestClusterNode| node.write(message(REQUEST, "d")).causes();
    assert_eq!(ask(node("d", &[A_FAILS]).wait(40_000)), []);
    assert_eq!(ask(node("d", &[])), [Cause::ElectionWithoutFailure]);
    assert_eq!(
        ask(node("d", &[A_FAILS]).wait(50_000)),
        [Cause::IneligibleCandidate]
    );
    let unwilling = message(REQUEST, "d").with(offset::NODE_FLAGS, &[2, 0]);
    assert_eq!(
        node("d", &[A_FAILS]).write(unwilling).causes(),
        [Cause::IneligibleCandidate]
    );
}

#[test]
fn a_replica_waits_for_one_with_a_higher_offset() {
    let elect = |other, rank, wait| {
        let node = node("d", &[A_FAILS])
            .read(message(PING, "e").number(offset::REPLICATION_OFFSET, other));
        let node = node.step(|rules, context| rules.judge_rank(rank, 100, context));
        node.wait(wait).write(message(REQUEST, "d")).causes()
    };
    assert_eq!(elect(100, 0, 0), []);
    assert_eq!(elect(101, 1, 300), []);
    assert_eq!(elect(101, 0, 300), [Cause::RankIgnored]);
    assert_eq!(elect(101, 1, 100), [Cause::RankIgnored]);
}

#[test]
fn a_manual_failover_waits_for_the_paused_offset() {
    let ask = |option, paused| {
        let node = node("d", &[])
            .failover(option)
            .read(message(PING, "a").paused_at(paused));
        node.write(message(REQUEST, "d")).causes()
    };
    assert_eq!(ask("", 100), []);
    assert_eq!(ask("", 101), [Cause::FailoverBeforeCatchUp]);
    assert_eq!(ask("FORCE", 101), []);
}

#[test]
fn a_promotion_needs_a_majority_and_takes_the_epoch() {
    let elected = |voters: &[&str]| {
        let node = node("d", &[A_FAILS]).write(message(REQUEST, "d"));
        voters
            .iter()
            .fold(node, |node, voter| node.read(message(VOTE, voter)))
    };
    let won = [D_WINS[0], D_WINS[1], VOTED];
    assert_eq!(elected(&["b", "c"]).save(&won).causes(), []);
    assert_eq!(
        elected(&["b", "b"]).save(&won).causes(),
        [Cause::LeaderWithoutMajority]
    );
    assert_eq!(elected(&[]).failover("TAKEOVER").save(&won).causes(), []);
    let kept = [won[0], won[1], VOTED, ("- 6", "- 4")];
    assert_eq!(
        elected(&["b", "c"]).save(&kept).causes(),
        [Cause::StaleConfigEpoch]
    );
}

#[test]
fn epochs_rise_and_are_saved() {
    assert_eq!(node("b", &[]).save(&[VOTED]).causes(), []);
    assert_eq!(
        node("b", &[]).save(&[("- 2", "- 1")]).causes(),
        [Cause::EpochDecreased]
    );
    assert_eq!(
        node("b", &[VOTED]).save(&[]).causes(),
        [Cause::EpochDecreased; 2]
    );
    assert_eq!(
        node("b", &[]).read(message(PING, "c")).save(&[]).causes(),
        [Cause::NewerConfigIgnored]
    );
    let announce = |node: TestClusterNode| node.write(message(PING, "b").claims(10, 6)).causes();
    assert_eq!(announce(node("b", &[])), [Cause::UnsavedEpoch]);
    assert_eq!(announce(node("b", &[]).save(&[("- 2", "- 6")])), []);
}

#[test]
fn a_slot_follows_the_higher_config_epoch() {
    assert_eq!(node("b", &[]).save(&D_WINS).causes(), []);
    let older = [D_WINS[0], D_WINS[1], ("- 6", "- 1")];
    assert_eq!(
        node("b", &[]).save(&older).causes(),
        [Cause::OlderConfigAdopted]
    );
    let claimed = |epoch| {
        (0..4).fold(node("b", &[]), |node, _| {
            node.read(message(PING, "a").claims(10, epoch))
        })
    };
    assert_eq!(claimed(1).causes(), []);
    assert_eq!(claimed(6).causes(), [Cause::NewerConfigIgnored]);
}

#[test]
fn a_fail_mark_needs_current_reports_from_a_majority() {
    let mark = |node: TestClusterNode| node.save(&[A_FAILS, VOTED]).causes();
    let running = || node("b", &[]).wait(3_000);
    let reported = |by| running().read(message(PING, by).gossips(4));
    assert_eq!(mark(reported("c")), []);
    assert_eq!(
        mark(running().read(message(FAIL, "c").with(HEADER_BYTES, &[b'a'; 40]))),
        []
    );
    assert_eq!(mark(reported("d")), [Cause::FailWithoutMajority]);
    assert_eq!(
        mark(reported("c").wait(8_000)),
        [Cause::FailWithoutMajority]
    );
    let withdrawn = reported("c")
        .read(message(PING, "c").gossips(0))
        .save(&[VOTED]);
    assert_eq!(mark(withdrawn), [Cause::FailWithoutMajority]);
    assert_eq!(mark(node("b", &[])), [Cause::FailMarkAtStartup]);
}

#[test]
fn a_primary_stays_failed_for_twice_the_timeout() {
    let clear = |wait| {
        let node = node("b", &[]).read(message(PING, "c").gossips(4));
        node.save(&[A_FAILS, VOTED])
            .wait(wait)
            .save(&[VOTED])
            .causes()
    };
    assert_eq!(clear(6_000), []);
    assert_eq!(clear(3_000), [Cause::FailClearedEarly]);
}

#[test]
fn a_primary_is_not_writable_right_after_its_start() {
    let ok = || message(PING, "b").with(offset::STATE, &[0]);
    assert_eq!(
        node("b", &[])
            .wait(2_000)
            .write(ok())
            .acknowledge()
            .causes(),
        []
    );
    assert_eq!(
        node("b", &[]).wait(1_000).write(ok()).causes(),
        [Cause::WritableAfterStart]
    );
    assert_eq!(
        node("b", &[]).acknowledge().causes(),
        [Cause::WritableAfterStart]
    );
}

#[test]
fn a_primary_is_not_writable_in_a_minority_or_right_after() {
    assert_eq!(node("b", &[]).wait(5_000).acknowledge().causes(), []);
    assert_eq!(
        node("b", &[]).wait(6_000).acknowledge().causes(),
        [Cause::WriteInMinority]
    );
    let rejoined = |wait| {
        node("b", &[])
            .wait(6_000)
            .read(message(PING, "c"))
            .wait(wait)
            .acknowledge()
            .causes()
    };
    assert_eq!(rejoined(1_000), [Cause::WritableAfterRejoin]);
    assert_eq!(rejoined(3_000), []);
}

#[test]
fn a_paused_primary_keeps_its_offset() {
    let pause = |later| {
        let node = node("a", &[]).read(message(MFSTART, "d"));
        node.write(message(PING, "a").paused_at(100))
            .write(message(PING, "a").paused_at(later))
            .causes()
    };
    assert_eq!(pause(100), []);
    assert_eq!(pause(130), [Cause::WriteWhilePaused]);
}
