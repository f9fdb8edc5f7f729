//! Measures the lag of Rebound's own event loop, so that it is not mistaken for server latency.

use std::cell::Cell;
use std::time::{Duration, Instant};

/// The sampling interval.
const PERIOD: Duration = Duration::from_millis(5);

/// The largest lag of the driver's event loop so far.
#[derive(Debug, Default)]
pub(crate) struct EventLoopLagMonitor(Cell<Duration>);

impl EventLoopLagMonitor {
    /// Samples the lag until the future is dropped. Anything that delays this task, whether a busy
    /// machine or another task, delays the clients and proxies too.
    pub(crate) async fn measure(&self) {
        loop {
            let due = Instant::now() + PERIOD;
            tokio::time::sleep_until(due.into()).await;
            self.0.set(self.0.get().max(due.elapsed()));
        }
    }

    pub(crate) fn max_lag(&self) -> Duration {
        self.0.get()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_blocking_task_shows_as_lag() {
        let lag = EventLoopLagMonitor::default();
        let busy = async {
            tokio::time::sleep(Duration::from_millis(1)).await;
            std::thread::sleep(Duration::from_millis(60));
            tokio::time::sleep(Duration::from_millis(10)).await;
        };
        tokio::select! {
            () = lag.measure() => {}
            () = busy => {}
        }
        assert!(lag.max_lag() >= Duration::from_millis(50), "{lag:?}");
    }
}
