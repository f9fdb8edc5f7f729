//! The differences between versions in how they queue and route a request.

use super::base::Base;

impl Base {
    /// Returns whether a transaction loses its queued commands as soon as it is bound to fail, so
    /// that `EXEC` has no keys and no flags (PR 961; `flagTransaction`, 8.0.1, multi.c:113, and
    /// `touchWatchedKey`, multi.c:403).
    pub(crate) const fn frees_failed_transaction(self) -> bool {
        self.is_stable_valkey_after_fork()
    }

    /// Returns whether a transaction still queues commands after a watched key has changed
    /// (`queueMultiCommand`, 6.2, multi.c:66; compare 7.2.7, multi.c:67).
    pub(crate) const fn queues_after_watched_change(self) -> bool {
        matches!(self, Base::V6_2_7 | Base::V6_2)
    }

    /// Returns whether only `EXEC` looks up a transaction's keys in a slot that is moving. Before,
    /// each command did so too when it was queued (`getNodeByQuery`, 9.1.2, cluster.c:1227).
    pub(crate) const fn looks_up_keys_only_at_exec(self) -> bool {
        matches!(self, Base::V9_0 | Base::V9_1 | Base::V9_2)
    }

    /// Returns whether each slot has its own table of keys (`kvstore`, 8.0.1, kvstore.c).
    pub(crate) const fn stores_keys_by_slot(self) -> bool {
        !matches!(self, Base::V6_2_7 | Base::V6_2 | Base::V7_0 | Base::V7_2_7)
    }

    /// Returns whether keys of several slots get `-CROSSSLOT` even if the first slot has no owner
    /// (`getNodeByQuery`, 9.1.2, cluster.c:1048; measured with Redis 8.6.2 and 8.8.0).
    pub(crate) const fn compares_slots_first(self) -> bool {
        matches!(
            self,
            Base::V9_0 | Base::V9_1 | Base::V9_2 | Base::Redis8_6 | Base::Redis8_8
        )
    }
}
