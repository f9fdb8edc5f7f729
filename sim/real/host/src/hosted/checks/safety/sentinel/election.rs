//! The rules for agreeing on a failure and electing a leader: "SDOWN and ODOWN failure state",
//! "Quorum", "Configuration epochs" and "TILT mode".

use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddrV4;

use rebound_engine::{Duration, Time};
use rebound_sim::results::Cause;

use super::SentinelRules;
use crate::hosted::checks::safety::context::{RuleContext, majority};

/// `sentinel_tilt_trigger` and `sentinel_tilt_period` (9.1.2, sentinel.c).
const TILT_TRIGGER: Duration = Duration::secs(2);
const TILT_PERIOD: Duration = Duration::secs(30);

/// A Sentinel's progress towards a failover.
#[derive(Debug, Default)]
pub(super) struct LeaderElectionState {
    current_epoch: u64,
    /// The epoch of its latest attempt.
    pub(super) failover_epoch: u64,
    /// The time since which it has considered the primary down.
    pub(super) sdown_since: Option<Time>,
    /// True if it could call the primary down at some point of this iteration.
    was_down: bool,
    odown: bool,
    in_tilt: bool,
    /// The end of the last stop that was long enough for TILT.
    resumed_at: Option<Time>,
    /// True if `SENTINEL FAILOVER` has been sent or accepted, and no replica has been selected since.
    is_requested: bool,
    /// True if a request may have begun an SDOWN, which Valkey 9.1 does without an event.
    pub(super) has_silent_sdown: bool,
    /// True if the operator's last request had `COORDINATED`, which needs an election.
    is_coordinated: bool,
    /// True if a request without an election may be under way.
    is_forced: bool,
    /// The time of its last attempt, or of its last vote for another Sentinel.
    deferred_at: Option<Time>,
    /// The peers whose latest answer called the primary down.
    down_reports: BTreeSet<SocketAddrV4>,
    /// The latest vote of each peer.
    peer_votes: BTreeMap<SocketAddrV4, (String, u64)>,
    /// The candidates that it has heard of, each with its epoch.
    candidates: BTreeSet<(String, u64)>,
}

impl LeaderElectionState {
    pub(super) fn new(current_epoch: u64) -> LeaderElectionState {
        LeaderElectionState {
            current_epoch,
            ..LeaderElectionState::default()
        }
    }

    pub(super) fn on_failover_requested(&mut self, coordinated: bool) {
        self.is_requested = true;
        self.is_coordinated = coordinated;
        self.is_forced |= !coordinated;
        self.has_silent_sdown = true;
    }

    pub(super) fn resume(&mut self, since: Time, context: &RuleContext) {
        if context.is_past(since, TILT_TRIGGER) {
            self.resumed_at = Some(context.now);
        }
    }

    pub(super) fn read_question(&mut self, candidate: String, epoch: u64) {
        self.candidates.insert((candidate, epoch));
    }

    pub(super) fn read_answer(
        &mut self,
        peer: SocketAddrV4,
        down: bool,
        vote: Option<(String, u64)>,
    ) {
        if down {
            self.down_reports.insert(peer);
        } else {
            self.down_reports.remove(&peer);
        }
        self.candidates.extend(vote.clone());
        if let Some(vote) = vote {
            self.peer_votes.insert(peer, vote);
        }
    }

    pub(super) fn reset(&mut self) {
        self.sdown_since = None;
        self.odown = false;
        self.deferred_at = None;
        self.has_silent_sdown = false;
    }

    fn may_report_down(&self) -> bool {
        (self.sdown_since.is_some() || self.has_silent_sdown) && !self.in_tilt
    }

    pub(super) fn end_iteration(&mut self) {
        self.was_down = self.may_report_down();
    }
}

impl SentinelRules {
    /// Checks that a starting Sentinel's file still has its last vote.
    pub(super) fn judge_loaded_file(&self, context: &mut RuleContext) {
        let promised = self.promises.saved_vote;
        let loaded = self.saved.leader_epoch;
        if loaded < promised {
            let text =
                format!("voted in epoch {promised}, but restarted with leader-epoch {loaded}.");
            context.report(Cause::UnsavedVote, text);
        }
    }

    /// Judges a reply to `SENTINEL IS-MASTER-DOWN-BY-ADDR` (`sentinelVoteLeader`, 9.1.2,
    /// sentinel.c:4636).
    pub(super) fn judge_answer(
        &mut self,
        down: bool,
        vote: Option<(String, u64)>,
        context: &mut RuleContext,
    ) {
        if down && !self.election.was_down && !self.election.may_report_down() {
            let state = if self.election.in_tilt {
                "in TILT mode"
            } else {
                "without SDOWN"
            };
            let text = format!("told another Sentinel that the primary is down {state}.");
            context.report(Cause::FalseDownReport, text);
        }
        let Some((leader, epoch)) = vote else { return };
        if self.saved.leader_epoch.min(self.saved.current_epoch) >= epoch {
            self.promises.saved_vote = self.promises.saved_vote.max(epoch);
        } else if !context.cannot_save {
            let text = format!(
                "sent its vote for epoch {epoch} while its configuration file had current-epoch {} \
                 and leader-epoch {}. After a restart it could vote again in that epoch.",
                self.saved.current_epoch, self.saved.leader_epoch
            );
            context.report(Cause::UnsavedVote, text);
        }
        self.judge_single_vote(&leader, epoch, context);
    }

    fn judge_single_vote(&mut self, leader: &str, epoch: u64, context: &mut RuleContext) {
        if context.cannot_save {
            return;
        }
        let earlier = self.promises.votes.insert(epoch, leader.to_owned());
        if earlier.is_some_and(|earlier| earlier != leader) {
            context.report(
                Cause::DoubleVote,
                format!("voted for two leaders in epoch {epoch}."),
            );
        }
    }

    /// Handles the words of a log line.
    pub(super) fn judge_election_event(&mut self, words: &[&str], context: &mut RuleContext) {
        let election = &mut self.election;
        match *words {
            ["Executing", "user", "requested", ..] => {
                election.on_failover_requested(election.is_coordinated)
            }
            ["+tilt", ..] => election.in_tilt = true,
            ["-tilt", ..] => election.in_tilt = false,
            ["+sdown", "master", ..] => election.sdown_since = Some(context.now),
            ["-sdown", "master", ..] => {
                election.sdown_since = None;
                election.has_silent_sdown = false;
            }
            ["-odown", ..] => election.odown = false,
            ["+odown", ..] => self.judge_odown(context),
            ["+try-failover", ..] => self.judge_attempt(context),
            ["+elected-leader", ..] => self.judge_leader(context),
            ["+new-epoch", epoch] => {
                let old = election.current_epoch;
                let new = epoch.parse().unwrap_or(u64::MAX);
                if new <= old {
                    let text = format!("began epoch {new} when it was already in epoch {old}.");
                    context.report(Cause::EpochDecreased, text);
                }
                election.current_epoch = new;
            }
            ["+vote-for-leader", leader, epoch] => {
                if let Ok(epoch) = epoch.parse() {
                    self.judge_new_vote(leader, epoch, context);
                }
            }
            _ => {}
        }

        self.election.was_down |= self.election.may_report_down();
        if let ["+odown" | "+elected-leader" | "+selected-slave", ..] = words {
            self.judge_tilt(words[0], context);
        }
    }

    /// Checks that the Sentinel does not act after a stop (`sentinelCheckTiltCondition`, 9.1.2,
    /// sentinel.c:5452).
    fn judge_tilt(&self, event: &str, context: &mut RuleContext) {
        let resumed = self.election.resumed_at;
        if self.election.in_tilt || resumed.is_some_and(|at| context.is_within(at, TILT_PERIOD)) {
            let text = format!("logged {event} while it had to be in TILT mode.");
            context.report(Cause::ActionInTilt, text);
        }
    }

    fn judge_new_vote(&mut self, leader: &str, epoch: u64, context: &mut RuleContext) {
        self.judge_single_vote(leader, epoch, context);
        let election = &mut self.election;
        let has_asked = if leader == self.saved.id {
            epoch == election.failover_epoch
        } else {
            election.deferred_at = Some(context.now);
            false
        };
        if epoch < election.current_epoch {
            let text = format!(
                "voted in epoch {epoch} when it was in epoch {}.",
                election.current_epoch
            );
            context.report(Cause::StaleVote, text);
        } else if !has_asked && !election.candidates.contains(&(leader.to_owned(), epoch)) {
            let text =
                format!("voted in epoch {epoch} for a Sentinel that had not asked in that epoch.");
            context.report(Cause::StaleVote, text);
        }
    }

    /// `sentinelCheckObjectivelyDown` (9.1.2, sentinel.c:4508). `false-quorum` judges the age of the
    /// reports.
    fn judge_odown(&mut self, context: &mut RuleContext) {
        let election = &mut self.election;
        election.odown = true;

        let reports = election.down_reports.len() + 1;
        let quorum = self.saved.quorum;
        if election.sdown_since.is_none() && !election.has_silent_sdown {
            let text = "marked the primary as ODOWN without considering it down itself.";
            context.report(Cause::OdownWithoutQuorum, text.to_owned());
        } else if reports < quorum && !context.cannot_save {
            let text = format!(
                "marked the primary as ODOWN with the reports of {reports} Sentinels, including \
                 itself. The quorum is {quorum}."
            );
            context.report(Cause::OdownWithoutQuorum, text);
        }
    }

    /// `sentinelStartFailoverIfNeeded` (9.1.2, sentinel.c:4961).
    fn judge_attempt(&mut self, context: &mut RuleContext) {
        let election = &mut self.election;
        let epoch = election.current_epoch;
        election.failover_epoch = epoch;
        let deferred_at = election.deferred_at.replace(context.now);
        if election.is_requested {
            return;
        }
        let delay = self.saved.failover_timeout.times(2);
        if !election.odown {
            let text = format!("started a failover in epoch {epoch} without ODOWN or a request.");
            context.report(Cause::ElectionWithoutFailure, text);
        } else if let Some(at) = deferred_at.filter(|at| context.is_within(*at, delay)) {
            let text = format!(
                "started a failover in epoch {epoch} only {} after its last attempt or its vote for \
                 another Sentinel. It must wait {delay}.",
                context.elapsed_since(at)
            );
            context.report(Cause::EarlyRetry, text);
        }
    }

    /// `sentinelGetLeader` (9.1.2, sentinel.c:4690). Every release also counts the votes of a later
    /// epoch than the attempt's.
    fn judge_leader(&self, context: &mut RuleContext) {
        let epoch = self.election.failover_epoch;
        let id = &self.saved.id;
        let voted_for_itself = self
            .promises
            .votes
            .range(epoch..)
            .any(|(_, leader)| leader == id);
        let peer_votes = self
            .election
            .peer_votes
            .values()
            .filter(|(leader, vote_epoch)| leader == id && *vote_epoch >= epoch)
            .count();
        let votes = usize::from(voted_for_itself) + peer_votes;

        let needed = majority(self.saved.sentinel_count).max(self.saved.quorum);
        if votes < needed && !self.election.is_forced && !context.cannot_save {
            let text = format!(
                "became the leader of epoch {epoch} with the votes of {votes} of {} Sentinels. It \
                 needs {needed}.",
                self.saved.sentinel_count
            );
            context.report(Cause::LeaderWithoutMajority, text);
        }
    }

    /// Ends the exemptions of a requested failover, which has got past the choice of a replica.
    pub(super) fn end_request(&mut self) {
        let election = &mut self.election;
        (
            election.is_requested,
            election.is_forced,
            election.is_coordinated,
        ) = (false, false, false);
    }
}
