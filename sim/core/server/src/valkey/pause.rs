//! Client pauses (`CLIENT PAUSE`, failover, shutdown): the paused actions and end time for each
//! purpose (8.0.1, networking.c:4484–4600 and server.h:585).

use crate::valkey::{Flags, LegacyRedisRules, PauseKind};
use rebound_engine::{Duration, Time};

/// The reason for a pause.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub(crate) enum PausePurpose {
    /// `CLIENT PAUSE`.
    ByClientCommand,
    /// A failover (`PAUSE_DURING_FAILOVER`).
    DuringFailover,
    /// A shutdown that waits for replicas (`PAUSE_DURING_SHUTDOWN`).
    DuringShutdown,
    /// The end of a slot migration (`PAUSE_DURING_SLOT_MIGRATION`, 9.0).
    DuringSlotMigration,
}

/// A set of paused actions. The values of the two client bits matter, because
/// [`PauseTable::update`] compares them numerically.
#[derive(Copy, Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct PausedActions(u8);

impl PausedActions {
    const CLIENT_WRITE: u8 = 1;
    const CLIENT_ALL: u8 = 2;
    const REPLICA: u8 = 4;
    /// `PAUSE_ACTIONS_CLIENT_WRITE_SET`: writes, and traffic to replicas. Valkey also pauses expiry
    /// and eviction, which have no bit here.
    pub(crate) const WRITE_SET: PausedActions = PausedActions(Self::CLIENT_WRITE | Self::REPLICA);
    /// `PAUSE_ACTIONS_CLIENT_ALL_SET`: every command, and traffic to replicas.
    pub(crate) const ALL_SET: PausedActions = PausedActions(Self::CLIENT_ALL | Self::REPLICA);

    /// Returns the actions that `CLIENT PAUSE` pauses.
    pub(crate) const fn of(kind: PauseKind) -> PausedActions {
        match kind {
            PauseKind::Write => PausedActions::WRITE_SET,
            PauseKind::All => PausedActions::ALL_SET,
        }
    }

    fn of_clients(self) -> u8 {
        self.0 & (Self::CLIENT_WRITE | Self::CLIENT_ALL)
    }
}

/// The pause for one purpose.
#[derive(Copy, Clone, Debug, Default, Hash)]
struct Pause {
    end: Time,
    actions: PausedActions,
}

/// A server's pauses (`client_pause_per_purpose` and `paused_actions`).
#[derive(Clone, Debug, Default, Hash)]
pub(crate) struct PauseTable {
    purposes: [Pause; 4],
    /// The union of all purposes, as of the last update.
    current: PausedActions,
    /// One pause serves all purposes (`client_pause_type` and `client_pause_end_time`, 6.2).
    shared: bool,
}

/// The effect of a pause update on postponed clients.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub(crate) enum PauseUpdateOutcome {
    /// They stay postponed.
    Keep,
    /// All of them run again.
    Postponed,
}

impl PauseTable {
    /// Creates an empty table.
    pub(crate) fn of(redis: &LegacyRedisRules) -> PauseTable {
        PauseTable {
            shared: !redis.pauses_are_apart,
            ..PauseTable::default()
        }
    }

    fn index_of(&self, purpose: PausePurpose) -> usize {
        if self.shared { 0 } else { purpose as usize }
    }

    /// `pauseActions` (8.0.1, networking.c:4549) keeps a later end time that is already set. In
    /// 6.2, `pauseClients` (6.2.14, networking.c:3408) also keeps a pause of all commands.
    pub(crate) fn pause(
        &mut self,
        now: Time,
        purpose: PausePurpose,
        end: Time,
        actions: PausedActions,
    ) -> PauseUpdateOutcome {
        let index = self.index_of(purpose);
        let pause = &mut self.purposes[index];
        let stays = self.shared && pause.actions.0 & PausedActions::CLIENT_ALL != 0;
        if !stays {
            pause.actions = actions;
        }
        pause.end = pause.end.max(end);
        self.update(now)
    }

    /// `pauseClientsByClient`: a pause of writes does not weaken a pause of all commands.
    pub(crate) fn pause_by_client(
        &mut self,
        now: Time,
        duration: Duration,
        actions: PausedActions,
    ) -> PauseUpdateOutcome {
        let running = self.purposes[PausePurpose::ByClientCommand as usize].actions;
        let actions = if running.0 & PausedActions::CLIENT_ALL != 0 {
            PausedActions::ALL_SET
        } else {
            actions
        };
        self.pause(now, PausePurpose::ByClientCommand, now + duration, actions)
    }

    /// `unpauseActions` (8.0.1, networking.c:4568). In 6.2, `unpauseClients` ends the pause
    /// regardless of its purpose, so `CLIENT UNPAUSE` ends a failover's pause.
    pub(crate) fn unpause(&mut self, now: Time, purpose: PausePurpose) -> PauseUpdateOutcome {
        let index = self.index_of(purpose);
        self.purposes[index] = Pause::default();
        self.update(now)
    }

    /// `updatePausedActions` (8.0.1, networking.c:4484) recomputes the union of all purposes. It
    /// releases postponed clients only if the client bits have decreased *numerically*, so the end
    /// of a failover releases none while a `CLIENT PAUSE … WRITE` is active.
    pub(crate) fn update(&mut self, now: Time) -> PauseUpdateOutcome {
        let before = self.current;
        let mut union = 0;
        for pause in &mut self.purposes {
            if pause.end > now {
                union |= pause.actions.0;
            } else if self.shared {
                // `checkClientPauseTimeoutAndReturnIfPaused` calls `unpauseClients`.
                *pause = Pause::default();
            }
        }
        self.current = PausedActions(union);
        if self.current.of_clients() < before.of_clients() {
            PauseUpdateOutcome::Postponed
        } else {
            PauseUpdateOutcome::Keep
        }
    }

    /// `getPausedActionsWithPurpose`: returns whether a pause for `purpose` is active.
    pub(crate) fn is_for(&self, now: Time, purpose: PausePurpose) -> bool {
        self.purposes[self.index_of(purpose)].end > now
    }

    #[inline]
    pub fn is_empty(&self) -> bool {
        self.current.0 == 0
    }

    /// Returns whether every command is paused.
    #[inline]
    pub fn all(&self) -> bool {
        self.current.0 & PausedActions::CLIENT_ALL != 0
    }

    /// Returns whether commands that may replicate are paused.
    #[inline]
    pub fn writes(&self) -> bool {
        self.current.0 & PausedActions::CLIENT_WRITE != 0
    }

    /// Returns whether the pause holds back a command with these flags.
    #[inline]
    pub(crate) fn postpones(&self, flags: Flags) -> bool {
        self.all() || (self.writes() && flags.any(Flags::WRITE.with(Flags::MAY_REPLICATE)))
    }

    /// Returns whether traffic to replicas (GETACK) is paused.
    #[inline]
    pub fn replicas(&self) -> bool {
        self.current.0 & PausedActions::REPLICA != 0
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const NOW: Time = Time(1_000);

    #[test]
    fn the_end_of_a_failover_under_a_foreign_write_pause_releases_nobody() {
        let mut table = PauseTable::default();
        table.pause_by_client(NOW, Duration::secs(4), PausedActions::WRITE_SET);
        table.pause(
            NOW,
            PausePurpose::DuringFailover,
            Time::NEVER,
            PausedActions::WRITE_SET,
        );
        assert_eq!(
            table.unpause(NOW, PausePurpose::DuringFailover),
            PauseUpdateOutcome::Keep
        );
        assert_eq!(
            table.update(NOW + Duration::secs(4)),
            PauseUpdateOutcome::Postponed
        );
    }

    #[test]
    fn a_pause_of_everything_that_runs_out_in_a_failover_releases_all() {
        let mut table = PauseTable::default();
        table.pause(
            NOW,
            PausePurpose::DuringFailover,
            Time::NEVER,
            PausedActions::WRITE_SET,
        );
        table.pause_by_client(NOW, Duration::millis(500), PausedActions::ALL_SET);
        assert!(table.all() && table.writes());
        assert_eq!(
            table.update(NOW + Duration::millis(500)),
            PauseUpdateOutcome::Postponed
        );
        assert!(!table.all() && table.writes());
        assert_eq!(
            table.unpause(NOW, PausePurpose::ByClientCommand),
            PauseUpdateOutcome::Keep
        );
    }

    /// In 6.2, `CLIENT PAUSE` and a failover share one pause.
    #[test]
    fn a_shared_pause_is_lifted_for_all_purposes() {
        let shared = || PauseTable::of(&crate::valkey::Base::V6_2.behaviour().redis);
        let failover = |table: &mut PauseTable| {
            let purpose = PausePurpose::DuringFailover;
            table.pause(NOW, purpose, Time::NEVER, PausedActions::WRITE_SET)
        };
        let mut table = shared();
        failover(&mut table);
        let released = table.unpause(NOW, PausePurpose::ByClientCommand);
        assert_eq!(released, PauseUpdateOutcome::Postponed);
        assert!(table.is_empty());
        // A short pause of all commands lasts as long as the failover.
        table = shared();
        table.pause_by_client(NOW, Duration::millis(500), PausedActions::ALL_SET);
        failover(&mut table);
        assert_eq!(
            table.update(NOW + Duration::secs(60)),
            PauseUpdateOutcome::Keep
        );
        assert!(table.all());
        let released = table.unpause(NOW, PausePurpose::DuringFailover);
        assert_eq!(released, PauseUpdateOutcome::Postponed);
        // An expired pause does not make a later one stricter.
        table.pause_by_client(NOW, Duration::millis(500), PausedActions::ALL_SET);
        let later = NOW + Duration::secs(1);
        assert_eq!(table.update(later), PauseUpdateOutcome::Postponed);
        table.pause_by_client(later, Duration::secs(1), PausedActions::WRITE_SET);
        assert!(table.writes() && !table.all());
    }

    #[test]
    fn a_pause_of_writes_does_not_weaken_a_pause_of_everything() {
        let mut table = PauseTable::default();
        table.pause_by_client(NOW, Duration::secs(2), PausedActions::ALL_SET);
        table.pause_by_client(NOW, Duration::secs(1), PausedActions::WRITE_SET);
        assert!(table.all());
        assert_eq!(
            table.update(NOW + Duration::millis(1_500)),
            PauseUpdateOutcome::Keep
        );
        assert!(table.all());
    }
}
