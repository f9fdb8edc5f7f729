//! Sentinel's trace events, named as in its log and its Pub/Sub channels.

use rebound_engine::hashed;
use strum::VariantArray;

/// Defines [`SentinelEvent`] from its variants and their names.
macro_rules! events {
    ($($(#[$doc:meta])* $event:ident = $name:literal,)*) => {
        /// An event of Sentinel (`sentinelEvent`), or its refusal of a command.
        #[derive(Copy, Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, VariantArray)]
        #[repr(u8)]
        pub enum SentinelEvent {
            $($(#[$doc])* $event,)*
        }

        impl SentinelEvent {
            const ALL: &[SentinelEvent] = SentinelEvent::VARIANTS;

            /// Returns the event's name, or the error text of a refusal.
            pub const fn name(self) -> &'static str {
                match self {
                    $(SentinelEvent::$event => $name,)*
                }
            }
        }
    };
}

events! {
    Down = "+sdown",
    Up = "-sdown",
    TryFailover = "+try-failover",
    Selected = "+selected-slave",
    NoGoodReplica = "-failover-abort-no-good-slave",
    PrimaryTimeout = "-failover-abort-master-timeout",
    ReplicaTimeout = "-failover-abort-slave-timeout",
    WaitPromotion = "+failover-state-wait-promotion",
    Promoted = "+promoted-slave",
    ReconfSent = "+slave-reconf-sent",
    ReconfSentBestEffort = "+slave-reconf-sent-be",
    ReconfSentTimeout = "-slave-reconf-sent-timeout",
    ReconfInProgress = "+slave-reconf-inprog",
    ReconfDone = "+slave-reconf-done",
    FailoverEnd = "+failover-end",
    FailoverEndTimeout = "+failover-end-for-timeout",
    SwitchPrimary = "+switch-master",
    ConvertToReplica = "+convert-to-slave",
    FixReplica = "+fix-slave-config",
    RefusedInProgress = "-INPROG Failover already in progress",
    RefusedNoGoodReplica = "-NOGOODSLAVE No suitable replica to promote",
    Reboot = "+reboot",
    ObjectivelyDown = "+odown",
    ObjectivelyUp = "-odown",
    NewEpoch = "+new-epoch",
    VoteForLeader = "+vote-for-leader",
    ElectedLeader = "+elected-leader",
    NotElected = "-failover-abort-not-elected",
    ConfigUpdateFrom = "+config-update-from",
    MetSentinel = "+sentinel",
    MetReplica = "+slave",
    Reset = "+reset-master",
    TiltBegins = "+tilt",
    TiltEnds = "-tilt",
    /// The process is stopped. This and the next five events are not in Sentinel's log.
    Stopped = "is stopped",
    GoesOn = "goes on",
    Dies = "dies",
    StartsAgain = "is started again",
    HostDown = "goes silent with its machine",
    HostUp = "has its machine back",
    /// `SENTINEL MONITOR`. This and the following events concern operator commands.
    Monitor = "+monitor",
    Removed = "-monitor",
    Set = "+set",
    RefusedDuplicate = "-ERR Duplicate master name",
    RefusedNoSuchName = "-ERR No such master with that name",
}

hashed!(list SentinelEvent);

impl SentinelEvent {
    /// Returns whether this is an error reply to a command, rather than a logged event.
    pub const fn is_refusal(self) -> bool {
        matches!(
            self,
            SentinelEvent::RefusedInProgress
                | SentinelEvent::RefusedNoGoodReplica
                | SentinelEvent::RefusedDuplicate
                | SentinelEvent::RefusedNoSuchName
        )
    }

    /// Returns whether this is one of the `-failover-abort-*` events.
    pub const fn aborts_failover(self) -> bool {
        matches!(
            self,
            SentinelEvent::NoGoodReplica
                | SentinelEvent::PrimaryTimeout
                | SentinelEvent::ReplicaTimeout
                | SentinelEvent::NotElected
        )
    }

    /// Returns whether this is a change in the state of Sentinel's process or host.
    pub const fn is_process_event(self) -> bool {
        self as u8 >= SentinelEvent::Stopped as u8 && self as u8 <= SentinelEvent::HostUp as u8
    }

    /// Returns whether Rebound reads this event from a real Sentinel's output or replies. It skips
    /// `+monitor`, which a real Sentinel also logs at every start.
    pub const fn is_observable(self) -> bool {
        !self.is_process_event() && !matches!(self, SentinelEvent::Monitor)
    }

    /// Returns the [observable](Self::is_observable) events that Sentinel logs and publishes.
    pub fn events() -> impl Iterator<Item = SentinelEvent> {
        let logged = |event: &SentinelEvent| event.is_observable() && !event.is_refusal();
        SentinelEvent::ALL.iter().copied().filter(logged)
    }
}
