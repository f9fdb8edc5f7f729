//! Loss recovery ahead of the retransmission timeout: RACK and the tail loss probe (RFC 8985).
//!
//! A segment's losses are drawn when it is sent, and it is scheduled as if only timeouts resent it.
//! Each later segment can bring that schedule forward. After a timeout the congestion window is one
//! segment (RFC 5681), so later segments no longer help.

use super::{Connection, PipeItems, SegmentTiming};
use crate::types::{Direction, TcpTimers};
use rebound_engine::{Duration, Time};

/// The tail loss probe's wait beyond two round trips, if several segments are unacknowledged. Linux
/// adds 2 ms and rounds up to its timer ticks (`tcp_schedule_loss_probe`); 7 ms were measured.
const PROBE_SLACK: Duration = Duration::millis(7);

impl SegmentTiming {
    fn round_trip(&self) -> Duration {
        self.latency.times(2)
    }

    /// Returns the transmission from which the timeouts count.
    fn timer_start(&self) -> Time {
        self.first_transmitted_at + Duration::micros(self.timer_start_micros.into())
    }

    /// Returns whether it is still missing at `at`, and its timeout has passed.
    fn has_timed_out(&self, at: Time, timers: &TcpTimers) -> bool {
        self.transmitted_at > at
            && at >= self.timer_start() + timers.nth_retransmission_time(self.latency, 1)
    }

    /// Moves the next retransmission forward to `at`, and returns whether that is earlier. If it is
    /// lost too, the timeouts count from there.
    fn retransmit(&mut self, at: Time, timers: &TcpTimers) -> bool {
        let timeout = self.timer_start() + timers.nth_retransmission_time(self.latency, 1);
        if at >= timeout.min(self.transmitted_at) {
            return false;
        }
        if self.losses == 1 {
            self.transmitted_at = at;
        } else {
            let Ok(micros) = u32::try_from(
                at.since(self.first_transmitted_at)
                    .as_nanos()
                    .div_ceil(1_000),
            ) else {
                return false;
            };
            self.timer_start_micros = micros;
            self.losses -= 1;
            self.transmitted_at = self.timer_start()
                + timers.nth_retransmission_time(self.latency, self.losses.into());
        }
        self.arrives_at = self.transmitted_at + self.latency;
        true
    }

    /// Lets the first transmission at or after `now` get through, and returns whether that is
    /// earlier than drawn.
    fn cancel_losses(&mut self, now: Time, timers: &TcpTimers) -> bool {
        let start = self.timer_start();
        let latency = self.latency;
        let resent_at = |losses: u8| start + timers.nth_retransmission_time(latency, losses.into());
        let pending = now..self.transmitted_at;
        let Some(losses) = (0..self.losses).find(|losses| pending.contains(&resent_at(*losses)))
        else {
            return false;
        };

        self.losses = losses;
        self.transmitted_at = resent_at(losses);
        if !self.is_stuck() {
            self.arrives_at = self.transmitted_at + latency;
        }
        true
    }
}

impl Connection {
    /// Cancels the losses that were drawn for transmissions at or after `now`. Returns whether
    /// there were any.
    pub(crate) fn cancel_losses<M>(
        &mut self,
        items: &mut PipeItems<M>,
        direction: Direction,
        now: Time,
        timers: &TcpTimers,
    ) -> bool {
        let pipe = &mut self.pipes[direction.index()];
        let mut changed = false;
        items.for_each(pipe.oldest_item, |item| {
            changed |= item.timing.cancel_losses(now, timers);
        });
        if !changed {
            return false;
        }
        pipe.recompute_delivery(items);
        if let Some(nagle) = &mut self.nagle
            && nagle.sender == direction.sender()
        {
            nagle.reschedule(pipe, items, now, timers);
        }
        true
    }

    /// Applies the effect of a `new` segment, which is not in the pipe yet, on those that were lost
    /// before it. Returns whether a delivery time changed.
    #[cold]
    pub(crate) fn recover_losses<M>(
        &mut self,
        items: &mut PipeItems<M>,
        direction: Direction,
        new: &mut SegmentTiming,
        timers: &TcpTimers,
    ) -> bool {
        // Both mechanisms need an acknowledgement.
        if self.pipes.iter().any(|pipe| pipe.cut || pipe.clogged) {
            return false;
        }
        let pipe = &mut self.pipes[direction.index()];
        let (Some(oldest), Some(newest)) = (pipe.front(items), pipe.back(items)) else {
            return false;
        };
        if oldest
            .timing
            .has_timed_out(new.first_transmitted_at, timers)
        {
            return false;
        }

        let round_trip = new.round_trip();
        // If the new segment is lost too, it takes a tail loss probe to reveal the earlier losses.
        if new.losses > 0 {
            // The probe resends the last segment. If that is the only one missing, the probe waits
            // as long as the timeout.
            let probe_at = new.first_transmitted_at + round_trip.times(2) + PROBE_SLACK;
            let probe_gets_through = new.losses == 1;
            let is_probed = newest.deliver_at > probe_at && new.retransmit(probe_at, timers);
            // Only a transmission that gets through is acknowledged.
            if !(is_probed && probe_gets_through) {
                return false;
            }
        }

        // RACK: a segment is lost once a later transmission is acknowledged, and a round trip and
        // the reordering window of a quarter of one have passed.
        let reorder_timeout = round_trip + Duration(round_trip.as_nanos() / 4);
        let acknowledged_at = new.transmitted_at + round_trip;
        let mut changed = false;
        let mut until = Time::ZERO;
        items.for_each(pipe.oldest_item, |item| {
            let lost = &mut item.timing;
            if lost.losses == 0 {
                return;
            }
            if !lost.is_stuck() && lost.timer_start() <= new.transmitted_at {
                let detected_at = acknowledged_at.max(lost.timer_start() + reorder_timeout);
                changed |= lost.retransmit(detected_at, timers);
            }
            until = until.max(lost.transmitted_at);
        });

        pipe.recovering_until = until;
        if changed {
            pipe.recompute_delivery(items);
        }
        changed
    }
}
