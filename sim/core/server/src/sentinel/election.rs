//! Agreement that the primary is down (`ODOWN`), and the election of a leader to replace it.

use super::interface::{ConnSlot, Context};
use super::monitor::SentinelRequestKind;
use super::{
    InstanceId, Sentinel, SentinelEvent, SentinelId, SentinelQuery, SentinelReply, Vote,
    elapsed_exceeds,
};
use crate::valkey::Command;
use rebound_engine::{DefaultChoice, Duration, Time};

/// A Sentinel's latest vote and, for a peer, its latest report on the primary.
#[derive(Copy, Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct SentinelVoteState {
    /// `leader`
    pub(super) leader: Option<SentinelId>,
    /// `leader_epoch`
    pub(super) epoch: u32,
    /// `SRI_PRIMARY_DOWN`: the peer considers the primary down.
    pub(super) primary_down: bool,
    /// `last_primary_down_reply_time`
    pub(super) answered_at: Time,
}

impl Sentinel {
    /// `sentinelCheckObjectivelyDown`: each Sentinel counts its peers' recent reports on its own.
    /// There is no consensus.
    pub(super) fn check_objectively_down(&mut self, ctx: &mut Context<'_>) {
        let primary = self.primary_index();
        let down =
            self.instances[primary].is_sdown && self.count_down_reports() >= self.config.quorum;
        if down == self.objectively_down {
            return;
        }
        self.objectively_down = down;
        let kind = if down {
            SentinelEvent::ObjectivelyDown
        } else {
            SentinelEvent::ObjectivelyUp
        };
        self.emit(kind, InstanceId::Node(self.primary), ctx);
    }

    /// Returns the number of Sentinels that consider the primary down, assuming that this one does.
    pub(super) fn count_down_reports(&self) -> u32 {
        let agreeing = self.peers().filter(|peer| peer.vote_state.primary_down);
        1 + agreeing.count() as u32
    }

    /// `sentinelAskPrimaryStateToOtherSentinels`: asks once a second while the primary is down, and
    /// at once (`forced`) when a failover starts. During a failover the query also requests a vote.
    /// Replies expire after five seconds.
    ///
    /// 9.1.0 to 9.1.3 return early while the primary is up (9.1.2, sentinel.c:4583), so nothing expires then.
    /// The next `sentinelCheckObjectivelyDown` runs first, and counts reports of any age.
    pub(super) fn ask_peers(&mut self, forced: bool, ctx: &mut Context<'_>) {
        let down = self.instances[self.primary_index()].is_sdown;
        if !down && self.config.release.keeps_stale_down_reports {
            return;
        }

        let query = SentinelQuery::IsPrimaryDown {
            primary: self.primary,
            epoch: self.epoch,
            candidate: self.failover.is_in_progress().then_some(self.id),
        };
        for index in 0..self.instances.len() {
            let instance = &mut self.instances[index];
            if !instance.is_sentinel() {
                continue;
            }

            let answered_at = instance.vote_state.answered_at;
            if elapsed_exceeds(ctx.now, answered_at, self.config.timers.ask_period.times(5)) {
                instance.vote_state.primary_down = false;
                instance.vote_state.leader = None;
            }

            let answered_recently = ctx.now.since(answered_at) < self.config.timers.ask_period;
            if down && instance.is_connected() && (forced || !answered_recently) {
                self.send(
                    index,
                    SentinelRequestKind::Ask,
                    Command::Sentinel(query),
                    ctx,
                );
            }
        }
    }

    /// `sentinelReceiveIsPrimaryDownReply`
    pub(super) fn handle_primary_down_reply(
        &mut self,
        slot: ConnSlot,
        answer: SentinelReply,
        now: Time,
    ) {
        let Some(index) = self.index_of(slot.instance()) else {
            return;
        };
        if let SentinelReply::PrimaryDown { down, vote } = answer {
            let vote_state = &mut self.instances[index].vote_state;
            vote_state.answered_at = now;
            vote_state.primary_down = down;
            if let Some(vote) = vote {
                vote_state.leader = Some(vote.leader);
                vote_state.epoch = vote.epoch;
            }
        }
    }

    /// Adopts a peer's epoch if it is higher.
    pub(super) fn adopt_epoch(&mut self, epoch: u32, ctx: &mut Context<'_>) {
        if epoch > self.epoch {
            self.epoch = epoch;
            self.flush_config(ctx);
            self.emit(SentinelEvent::NewEpoch, InstanceId::Node(self.primary), ctx);
        }
    }

    /// `sentinelVoteLeader`: the first candidate to ask gets the epoch's vote, even if the voter
    /// considers the primary up. A Sentinel that votes for another starts no failover for twice
    /// `failover-timeout`.
    pub(super) fn vote_for(
        &mut self,
        epoch: u32,
        candidate: SentinelId,
        ctx: &mut Context<'_>,
    ) -> Option<Vote> {
        self.adopt_epoch(epoch, ctx);
        if self.vote.epoch < epoch && self.epoch <= epoch {
            self.vote.leader = Some(candidate);
            self.vote.epoch = self.epoch;
            self.flush_config(ctx);
            let leader = InstanceId::Sentinel(candidate);
            self.emit(SentinelEvent::VoteForLeader, leader, ctx);
            if candidate != self.id {
                self.failover.started_at = Some(self.desynced_now(ctx));
            }
        }
        let epoch = self.vote.epoch;
        self.vote.leader.map(|leader| Vote { leader, epoch })
    }

    /// `sentinelGetLeader`: returns the Sentinel that has the votes of a majority of all known
    /// Sentinels, and at least the quorum. If this one has not voted yet, it votes for the
    /// front-runner, or else for itself.
    pub(super) fn get_leader(&mut self, epoch: u32, ctx: &mut Context<'_>) -> Option<SentinelId> {
        let voters = 1 + self.peers().count();
        let front_runner = self.front_runner();
        let candidate = front_runner.map_or(self.id, |(candidate, _)| candidate);
        let my_vote = self.vote_for(epoch, candidate, ctx);
        let my_vote = my_vote.filter(|vote| vote.epoch == epoch);
        let (winner, votes) = match (front_runner, my_vote) {
            (None, None) => return None,
            (Some(front_runner), None) => front_runner,
            (front_runner, Some(Vote { leader, .. })) => {
                let votes = self.votes_for(leader) + 1;
                front_runner
                    .filter(|(_, most)| *most >= votes)
                    .unwrap_or((leader, votes))
            }
        };
        let enough = votes > voters / 2 && votes >= self.config.quorum as usize;
        enough.then_some(winner)
    }

    /// Returns the number of peers that have voted for `candidate` in the current epoch.
    fn votes_for(&self, candidate: SentinelId) -> usize {
        let voted = |vote_state: &SentinelVoteState| {
            vote_state.leader == Some(candidate) && vote_state.epoch == self.epoch
        };
        self.peers().filter(|peer| voted(&peer.vote_state)).count()
    }

    /// Returns the candidate with the most votes from peers, and their number. Valkey iterates over
    /// a hash table, so it breaks ties arbitrarily.
    fn front_runner(&self) -> Option<(SentinelId, usize)> {
        let mut front_runner: Option<(SentinelId, usize)> = None;
        for candidate in self.peers().filter_map(|peer| peer.vote_state.leader) {
            let votes = self.votes_for(candidate);
            if votes > front_runner.map_or(0, |(_, most)| most) {
                front_runner = Some((candidate, votes));
            }
        }
        front_runner
    }

    /// Returns a random time within the next second, so that Sentinels that start a failover
    /// together do not collide again.
    pub(super) fn desynced_now(&self, ctx: &mut Context<'_>) -> Time {
        let most = self.config.timers.max_desync.as_nanos() / 1_000_000;
        let default = DefaultChoice::Always(self.phase_offset(most));
        let wait = (ctx.chooser).one_of(ctx.desync_stream, "election-wait", most, default);
        ctx.now + Duration::millis(wait)
    }
}
