//! The network faults that are currently active between hosts. Every relay consults them.

use std::cell::{Cell, RefCell};
use std::rc::{Rc, Weak};
use std::time;

use rebound_engine::{Distribution, Duration};
use rebound_net::{Direction, HostId};
use rebound_sim::scenario::{PathFault, Plan};
use tokio::sync::Notify;

struct ActiveNetworkFault {
    number: u64,
    paths: Vec<(HostId, HostId)>,
    fault: PathFault,
}

struct ResettableConnection {
    ends: (HostId, HostId),
    /// Dangling once the connection has ended.
    reset: Weak<Notify>,
}

/// The active faults and the open connections of all paths.
#[derive(Default)]
pub struct LiveNetworkFaults {
    faults: RefCell<Vec<ActiveNetworkFault>>,
    links: RefCell<Vec<ResettableConnection>>,
    refusing_hosts: RefCell<Vec<HostId>>,
    next_id: Cell<u64>,
    changed: Notify,
}

/// Converts a model duration to a wall-clock duration.
pub(crate) fn to_wall_duration(span: Duration) -> time::Duration {
    time::Duration::from_nanos(span.as_nanos())
}

impl LiveNetworkFaults {
    /// Starts a fault on some paths, and returns its number for [`LiveNetworkFaults::remove_fault`].
    pub fn add_fault(&self, paths: Vec<(HostId, HostId)>, fault: PathFault) -> u64 {
        let number = self.next_id.get() + 1;
        self.next_id.set(number);
        self.faults.borrow_mut().push(ActiveNetworkFault {
            number,
            paths,
            fault,
        });
        self.changed.notify_waiters();
        number
    }

    pub(crate) fn remove_fault(&self, number: u64) {
        self.faults
            .borrow_mut()
            .retain(|fault| fault.number != number);
        self.changed.notify_waiters();
    }

    /// Ends all faults.
    pub fn heal(&self) {
        self.faults.borrow_mut().clear();
        self.refusing_hosts.borrow_mut().clear();
        self.changed.notify_waiters();
    }

    /// Starts or ends one refusal of connections to `host`. Refusals nest.
    pub fn refuse(&self, host: HostId, refuses: bool) {
        let mut refusing = self.refusing_hosts.borrow_mut();
        if refuses {
            refusing.push(host);
        } else if let Some(index) = refusing.iter().position(|known| *known == host) {
            refusing.remove(index);
        }
        drop(refusing);
        self.changed.notify_waiters();
    }

    pub(crate) fn refuses_connections(&self, host: HostId) -> bool {
        self.refusing_hosts.borrow().contains(&host)
    }

    /// Wakes the proxies after a process was killed or started.
    pub(crate) fn notify_change(&self) {
        self.changed.notify_waiters();
    }

    /// Waits for the next change of faults or processes.
    pub async fn change(&self) {
        self.changed.notified().await;
    }

    /// Resets the open connections on these paths.
    pub fn reset(&self, paths: &[(HostId, HostId)]) {
        for link in self.links.borrow().iter() {
            if paths.contains(&link.ends)
                && let Some(reset) = link.reset.upgrade()
            {
                reset.notify_one();
            }
        }
    }

    /// Registers an open connection until the result is dropped. A reset notifies the result.
    pub fn open(&self, ends: (HostId, HostId)) -> Rc<Notify> {
        let mut links = self.links.borrow_mut();
        links.retain(|link| link.reset.strong_count() > 0);

        let notify = Rc::new(Notify::new());
        let reset = Rc::downgrade(&notify);
        links.push(ResettableConnection { ends, reset });
        notify
    }

    /// Returns whether a clog holds arriving data.
    pub fn held(&self, ends: (HostId, HostId), way: Direction) -> bool {
        self.covers_direction(ends, way, |fault| match fault {
            PathFault::Clog(only) => Some(only),
            PathFault::Cut(_) | PathFault::Spike(_) | PathFault::Loss(_) => None,
        })
    }

    /// Returns whether data sent now is lost, so that TCP retransmits it later.
    pub fn cut(&self, ends: (HostId, HostId), way: Direction) -> bool {
        self.covers_direction(ends, way, |fault| match fault {
            PathFault::Cut(only) => Some(only),
            PathFault::Clog(_) | PathFault::Spike(_) | PathFault::Loss(_) => None,
        })
    }

    /// Returns whether an active fault covers this direction. `hits` returns `None` to ignore a
    /// fault, and otherwise its direction, or `Some(None)` for both.
    fn covers_direction(
        &self,
        ends: (HostId, HostId),
        way: Direction,
        hits: impl Fn(PathFault) -> Option<Option<Direction>>,
    ) -> bool {
        self.faults.borrow().iter().any(|fault| {
            let here = hits(fault.fault).is_some_and(|only| only.is_none_or(|only| only == way));
            here && fault.paths.contains(&ends)
        })
    }

    pub async fn wait_until_unclogged(&self, ends: (HostId, HostId), way: Direction) {
        self.until(|| !self.held(ends, way)).await;
    }

    pub async fn wait_until_uncut(&self, ends: (HostId, HostId), way: Direction) {
        self.until(|| !self.cut(ends, way)).await;
    }

    async fn until(&self, over: impl Fn() -> bool) {
        loop {
            let change = self.changed.notified();
            if over() {
                return;
            }
            change.await;
        }
    }

    /// Returns the latency to add in this direction: the scenario's, plus any active spikes.
    pub fn delay(&self, plan: &Plan, ends: (HostId, HostId), way: Direction) -> time::Duration {
        let faults = self.faults.borrow();
        let spikes = faults.iter().filter_map(|fault| match fault.fault {
            PathFault::Spike(extra) if fault.paths.contains(&ends) => Some(extra),
            PathFault::Spike(_) | PathFault::Cut(_) | PathFault::Clog(_) | PathFault::Loss(_) => {
                None
            }
        });
        let extra: time::Duration = spikes.map(to_wall_duration).sum();
        base_latency(plan, ends.0, ends.1, way) + extra
    }
}

/// Returns the scenario's constant latency for a direction. A random latency is left to loopback.
fn base_latency(plan: &Plan, from: HostId, to: HostId, way: Direction) -> time::Duration {
    let mut paths = plan.network.paths.iter().rev();
    let path = paths.find(|path| plan.selects(path.from, from) && plan.selects(path.to, to));
    let Some(path) = path else {
        return time::Duration::ZERO;
    };
    let profile = match way {
        Direction::Forward => path.forward,
        Direction::Backward => path.backward,
    };
    match plan.network.profiles[profile].latency {
        Distribution::Constant(span) => to_wall_duration(span),
        Distribution::Uniform { .. } | Distribution::Table(_) => time::Duration::ZERO,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const ENDS: (HostId, HostId) = (HostId(0), HostId(1));

    #[test]
    fn a_clog_holds_its_direction_until_it_is_over() {
        let paths = LiveNetworkFaults::default();
        let clog = paths.add_fault(vec![ENDS], PathFault::Clog(Some(Direction::Forward)));
        let second = paths.add_fault(vec![ENDS], PathFault::Clog(None));
        assert!(paths.held(ENDS, Direction::Backward));
        paths.remove_fault(second);
        assert!(paths.held(ENDS, Direction::Forward));
        assert!(!paths.held(ENDS, Direction::Backward));
        assert!(!paths.held((ENDS.1, ENDS.0), Direction::Forward));
        paths.remove_fault(clog);
        assert!(!paths.held(ENDS, Direction::Forward));
    }

    #[test]
    fn a_cut_loses_and_does_not_hold() {
        let paths = LiveNetworkFaults::default();
        let cut = paths.add_fault(vec![ENDS], PathFault::Cut(Some(Direction::Backward)));
        assert!(paths.cut(ENDS, Direction::Backward));
        assert!(!paths.cut(ENDS, Direction::Forward));
        assert!(!paths.held(ENDS, Direction::Backward));
        paths.remove_fault(cut);
        assert!(!paths.cut(ENDS, Direction::Backward));
    }

    #[test]
    fn refusals_are_counted() {
        let paths = LiveNetworkFaults::default();
        paths.refuse(HostId(1), true);
        paths.refuse(HostId(1), true);
        paths.refuse(HostId(1), false);
        assert!(paths.refuses_connections(HostId(1)));
        paths.refuse(HostId(1), false);
        assert!(!paths.refuses_connections(HostId(1)));
    }
}
