//! A TCP proxy that forwards bytes without parsing them, for the cluster bus and for Sentinels.

use std::cell::RefCell;
use std::net::{IpAddr, Ipv4Addr};
use std::rc::Rc;

use rebound_net::HostId;
use tokio::net::TcpStream;
use tokio::sync::mpsc::unbounded_channel;

use crate::live::context::LiveRunState;
use crate::live::net::listener::ProxyListener;
use crate::live::net::relay::{
    EmulatedNetworkPath, EmulatedPathDirection, collect, deliver, read, write_all,
};
use crate::live::process::server::LiveProcess;
use crate::recording::{ProxyDirection, RecordedEvent};

/// The parameters of one proxied connection.
pub(crate) struct ProxyConnectionParams {
    /// The connection's number at this proxy.
    pub number: u32,
    /// The connecting host and the accepting host.
    pub ends: (HostId, HostId),
    /// The proxy's name in the recording, or `None` if it is not recorded.
    pub recorded_as: Option<String>,
    /// The port of the process behind the proxy.
    pub port: u16,
}

impl ProxyConnectionParams {
    /// Returns the parameters of a connection that the recording omits.
    pub(crate) fn unrecorded(ends: (HostId, HostId), port: u16) -> ProxyConnectionParams {
        ProxyConnectionParams {
            number: 0,
            ends,
            recorded_as: None,
            port,
        }
    }
}

/// Accepts connections until the run ends. `link_from` maps a peer address to its connection's
/// parameters, or to `None` to close the connection.
///
/// While the process behind the proxy is dead, connections are refused, as its own port would do.
/// This matters because a node whose connection fails only after it was established counts the time
/// since the last reply differently (`clusterLinkConnectHandler`).
pub(crate) async fn serve(
    context: &Rc<LiveRunState>,
    (whose, server): (&str, &RefCell<LiveProcess>),
    mut listener: ProxyListener,
    mut link_from: impl FnMut(IpAddr) -> Option<ProxyConnectionParams>,
) {
    loop {
        let runs = server.borrow_mut().is_running();
        if let Err(error) = listener.set(runs) {
            let port = listener.port();
            context.fail(format!("{whose}'s port {port} was taken: {error}"));
            return;
        }
        if let Some((stream, peer)) = listener.accept(&context.paths).await
            && let Some(link) = link_from(peer.ip())
        {
            tokio::task::spawn_local(forward_connection(context.clone(), link, stream));
        }
    }
}

/// Forwards both directions until one end closes.
pub(crate) async fn forward_connection(
    context: Rc<LiveRunState>,
    link: ProxyConnectionParams,
    near: TcpStream,
) {
    let reset = context.paths.open(link.ends);
    relay_connection(&context, &link, near, reset.notified(), forward_lane).await;
}

/// Connects to the process behind the proxy and runs `forward_lane` for each direction, until one
/// end closes or `reset` completes.
pub(super) async fn relay_connection(
    context: &LiveRunState,
    link: &ProxyConnectionParams,
    near: TcpStream,
    reset: impl Future<Output = ()>,
    forward_lane: impl AsyncFn(EmulatedPathDirection<'_>, (Vec<u8>, &TcpStream), &TcpStream),
) {
    let route = context.path_between(link.ends);
    let record = |event| {
        if let Some(name) = &link.recorded_as {
            context.record_line(name, event);
        }
    };

    let number = link.number;
    let Some(first) = await_handshake(route, &near).await else {
        let dir = ProxyDirection::C2s;
        record(RecordedEvent::PxClose { link: number, dir });
        return;
    };

    let far = match TcpStream::connect((Ipv4Addr::LOCALHOST, link.port)).await {
        Ok(far) => far,
        Err(error) => {
            let err = error.to_string();
            record(RecordedEvent::PxTargetError { link: number, err });
            // A reset is the closest that a proxy can come to refusing the connection.
            let _ = near.set_zero_linger();
            return;
        }
    };

    // Disable Nagle's algorithm, so that each write is sent at once.
    let _ = near.set_nodelay(true);
    let _ = far.set_nodelay(true);

    let [forward, backward] = route.lanes();
    let ended = async {
        tokio::select! {
            biased;
            () = forward_lane(forward, (first, &near), &far) => ProxyDirection::C2s,
            () = forward_lane(backward, (Vec::new(), &far), &near) => ProxyDirection::S2c,
        }
    };
    tokio::select! {
        biased;
        () = reset => {
            let why = "cut".to_owned();
            record(RecordedEvent::PxCut { link: number, why });
            reset_both_ends(route, near, far).await;
        }
        dir = ended => record(RecordedEvent::PxClose { link: number, dir }),
    }
}

async fn forward_lane(
    lane: EmulatedPathDirection<'_>,
    from: (Vec<u8>, &TcpStream),
    to: &TcpStream,
) {
    let (sender, receiver) = unbounded_channel();
    let collected = collect(lane, from, sender, async |_| ());
    let handed = deliver(lane, receiver, async |chunk, _| {
        write_all(to, &chunk.bytes).await
    });
    tokio::join!(collected, handed);
}

/// Resets both ends of a connection, each after its direction's latency. Data in flight is lost.
async fn reset_both_ends(route: EmulatedNetworkPath<'_>, near: TcpStream, far: TcpStream) {
    let [forward, backward] = route.lanes();
    tokio::join!(reset_end(forward, far), reset_end(backward, near));
}

/// Resets `stream` once the reset has crossed `lane`.
async fn reset_end(lane: EmulatedPathDirection<'_>, stream: TcpStream) {
    lane.pass().await;
    let _ = stream.set_zero_linger();
}

/// Waits for the emulated TCP handshake, although the real one with the proxy has succeeded.
/// Returns the bytes received meanwhile, or `None` if the connecting side has given up.
async fn await_handshake(route: EmulatedNetworkPath<'_>, near: &TcpStream) -> Option<Vec<u8>> {
    let mut open = std::pin::pin!(route.handshake());
    let mut received = Vec::new();
    let mut buffer = [0; 4096];
    loop {
        tokio::select! {
            biased;
            () = &mut open => return Some(received),
            length = read(near, &mut buffer) => match length {
                Ok(length @ 1..) => received.extend_from_slice(&buffer[..length]),
                Ok(0) | Err(_) => return None,
            },
        }
    }
}
