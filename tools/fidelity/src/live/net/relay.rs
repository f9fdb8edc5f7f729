//! Forwards bytes between real sockets and applies network faults: a slow link delays them, a
//! clogged link holds them, and a cut link delivers them with the next retransmission.
//!
//! The real connections run over a healthy loopback, so this module emulates TCP's behaviour on a
//! faulty path, by the same rules as the model's network.

use std::time::Duration;

use rebound_engine::Duration as Span;
use rebound_net::{Direction, HostId};
use rebound_sim::scenario::Plan;
use tokio::net::TcpStream;
use tokio::sync::mpsc::{UnboundedReceiver, UnboundedSender};
use tokio::time::{Instant, sleep, sleep_until};

use super::faults::{LiveNetworkFaults, to_wall_duration};

/// Bytes in flight, with an annotation of type `T`.
pub struct DelayedBytes<T> {
    sent_at: Instant,
    delay: Duration,
    /// True if the path was cut at the time of sending.
    lost: bool,
    /// Empty for the end of the connection.
    pub bytes: Vec<u8>,
    pub annotation: T,
}

/// The emulated path of the connections that one host opens to another.
#[derive(Copy, Clone)]
pub struct EmulatedNetworkPath<'a> {
    /// The source of the base latencies and of TCP's timers.
    pub plan: &'a Plan,
    pub paths: &'a LiveNetworkFaults,
    /// The connecting host and the accepting host.
    pub ends: (HostId, HostId),
}

/// One direction of a [`EmulatedNetworkPath`].
#[derive(Copy, Clone)]
pub struct EmulatedPathDirection<'a> {
    pub route: EmulatedNetworkPath<'a>,
    pub way: Direction,
}

/// Converts a wall-clock duration to a model duration.
fn to_model_duration(time: Duration) -> Span {
    Span(u64::try_from(time.as_nanos()).unwrap_or(u64::MAX))
}

impl<'a> EmulatedNetworkPath<'a> {
    /// Returns the forward and the backward direction.
    pub fn lanes(self) -> [EmulatedPathDirection<'a>; 2] {
        Direction::BOTH.map(|way| EmulatedPathDirection { route: self, way })
    }

    /// Waits for one round trip.
    pub(crate) async fn round_trip(&self) {
        for lane in self.lanes() {
            lane.pass().await;
        }
    }

    /// Waits until a TCP handshake that starts now would succeed.
    pub(crate) async fn handshake(&self) {
        let began = Instant::now();
        let lanes = self.lanes();
        while lanes.iter().any(EmulatedPathDirection::is_cut) {
            for lane in &lanes {
                self.paths.wait_until_uncut(self.ends, lane.way).await;
            }
            let tcp = &self.plan.network.tcp;
            match tcp.syn_retransmission_after(to_model_duration(began.elapsed())) {
                Some(again) => sleep_until(began + to_wall_duration(again)).await,
                // The connecting side gives up before the next SYN.
                None => std::future::pending().await,
            }
        }
        self.round_trip().await;
    }
}

impl EmulatedPathDirection<'_> {
    fn is_cut(&self) -> bool {
        self.route.paths.cut(self.route.ends, self.way)
    }

    /// Stamps `bytes` with the current time and the current state of the path.
    pub fn send<T>(&self, bytes: Vec<u8>, annotation: T) -> DelayedBytes<T> {
        let EmulatedNetworkPath { plan, paths, ends } = self.route;
        DelayedBytes {
            sent_at: Instant::now(),
            delay: paths.delay(plan, ends, self.way),
            lost: self.is_cut(),
            bytes,
            annotation,
        }
    }

    /// Waits until a chunk arrives, and returns whether it was delayed. `resumed` is the time of
    /// the last successful retransmission, which also carries every chunk sent before it.
    async fn arrival<T>(&self, chunk: &DelayedBytes<T>, resumed: &mut Option<Instant>) -> bool {
        let EmulatedNetworkPath { plan, paths, ends } = self.route;
        let mut late = false;

        if chunk.lost && resumed.is_none_or(|resumed| resumed < chunk.sent_at) {
            late = true;
            let tcp = &plan.network.tcp;
            let latency = to_model_duration(chunk.delay);
            loop {
                paths.wait_until_uncut(ends, self.way).await;
                let retransmission =
                    tcp.retransmission_after(latency, to_model_duration(chunk.sent_at.elapsed()));
                sleep_until(chunk.sent_at + to_wall_duration(retransmission)).await;
                if !self.is_cut() {
                    break;
                }
            }
            *resumed = Some(Instant::now());
            sleep(chunk.delay).await;
        }

        let due = chunk.sent_at + chunk.delay;
        if due > Instant::now() {
            late = true;
            sleep_until(due).await;
        }

        if paths.held(ends, self.way) {
            late = true;
            paths.wait_until_unclogged(ends, self.way).await;
        }
        late
    }

    /// Waits for one one-way trip.
    pub async fn pass(&self) {
        let chunk = self.send(Vec::new(), ());
        self.arrival(&chunk, &mut None).await;
    }
}

/// Reads `from` until it closes, and queues each chunk, followed by an empty one. `annotate`
/// labels each chunk and may delay it. `first` holds bytes that were already read.
pub async fn collect<T: Default>(
    lane: EmulatedPathDirection<'_>,
    (first, from): (Vec<u8>, &TcpStream),
    to: UnboundedSender<DelayedBytes<T>>,
    mut annotate: impl AsyncFnMut(&[u8]) -> T,
) {
    let mut bytes = first;
    let mut buffer = vec![0; 64 * 1024];
    loop {
        if bytes.is_empty() {
            let Ok(length @ 1..) = read(from, &mut buffer).await else {
                break;
            };
            bytes.extend_from_slice(&buffer[..length]);
        }
        let bytes = std::mem::take(&mut bytes);
        let annotation = annotate(&bytes).await;
        if to.send(lane.send(bytes, annotation)).is_err() {
            return;
        }
    }
    // The receiver may be gone too.
    let _ = to.send(lane.send(Vec::new(), T::default()));
}

/// Passes each queued chunk to `arrived` at its arrival time, until the connection ends.
pub async fn deliver<T>(
    lane: EmulatedPathDirection<'_>,
    mut from: UnboundedReceiver<DelayedBytes<T>>,
    mut arrived: impl AsyncFnMut(DelayedBytes<T>, bool) -> std::io::Result<()>,
) {
    let mut resumed = None;
    while let Some(chunk) = from.recv().await {
        let late = lane.arrival(&chunk, &mut resumed).await;
        if chunk.bytes.is_empty() || arrived(chunk, late).await.is_err() {
            return;
        }
    }
}

/// Waits for data and reads it. Returns zero at the end of the stream.
pub async fn read(from: &TcpStream, buffer: &mut [u8]) -> std::io::Result<usize> {
    loop {
        from.readable().await?;
        match from.try_read(buffer) {
            Err(error) if error.kind() == std::io::ErrorKind::WouldBlock => {}
            other => return other,
        }
    }
}

pub async fn write_all(to: &TcpStream, mut bytes: &[u8]) -> std::io::Result<()> {
    while !bytes.is_empty() {
        to.writable().await?;
        match to.try_write(bytes) {
            Ok(written) => bytes = &bytes[written..],
            Err(error) if error.kind() == std::io::ErrorKind::WouldBlock => {}
            Err(error) => return Err(error),
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use rebound_sim::scenario::{PathFault, parse};

    const ENDS: (HostId, HostId) = (HostId(0), HostId(1));
    const SCENARIO: &str =
        r#"{"name": "two", "nodes": [{"name": "a"}, {"name": "b", "replica_of": "a"}]}"#;

    /// Returns the virtual milliseconds that `what` takes under a fault that ends after `lasts`.
    async fn takes(
        fault: PathFault,
        lasts: u64,
        what: impl AsyncFnOnce(EmulatedNetworkPath<'_>),
    ) -> u128 {
        let plan = parse(SCENARIO, "two.json").expect("a scenario");
        let paths = LiveNetworkFaults::default();
        let number = paths.add_fault(vec![ENDS], fault);
        let end_fault = async {
            sleep(Duration::from_millis(lasts)).await;
            paths.remove_fault(number);
        };
        let begins = Instant::now();
        let route = EmulatedNetworkPath {
            plan: &plan,
            paths: &paths,
            ends: ENDS,
        };
        let (ended, ()) = tokio::join!(
            async {
                what(route).await;
                begins.elapsed()
            },
            end_fault
        );
        ended.as_millis()
    }

    async fn there(route: EmulatedNetworkPath<'_>) {
        route.lanes()[0].pass().await;
    }

    #[tokio::test(start_paused = true)]
    async fn data_lost_in_a_cut_is_retransmitted() {
        let cut = PathFault::Cut(Some(Direction::Forward));
        assert_eq!(takes(cut, 500, there).await, 800);
        let back = async |route: EmulatedNetworkPath<'_>| route.lanes()[1].pass().await;
        assert_eq!(takes(cut, 500, back).await, 0);
        assert_eq!(takes(PathFault::Clog(None), 500, there).await, 500);
    }

    #[tokio::test(start_paused = true)]
    async fn one_retransmission_carries_all_lost_data() {
        let cut = PathFault::Cut(None);
        let three = async |route: EmulatedNetworkPath<'_>| {
            let (sender, receiver) = tokio::sync::mpsc::unbounded_channel();
            let lane = route.lanes()[0];
            for text in ["one", "two", ""] {
                let sent = sender.send(lane.send(text.into(), ()));
                sent.unwrap_or_else(|_| panic!("the receiver is there"));
                sleep(Duration::from_millis(150)).await;
            }
            deliver(lane, receiver, async |_, _| Ok(())).await;
        };
        // Retransmitted separately, the chunks would arrive up to 300 ms later.
        assert_eq!(takes(cut, 500, three).await, 800);
    }

    #[tokio::test(start_paused = true)]
    async fn a_connection_takes_a_round_trip_and_a_lost_one_a_second() {
        let shake = async |route: EmulatedNetworkPath<'_>| route.handshake().await;
        let slow = PathFault::Spike(Span::millis(150));
        assert_eq!(takes(slow, 5_000, shake).await, 300);
        assert_eq!(takes(PathFault::Cut(None), 300, shake).await, 1_000);
    }
}
