//! A TCP proxy that forwards bytes without parsing them, for the cluster bus and for Sentinels.

use std::cell::RefCell;
use std::net::{IpAddr, Ipv4Addr};
use std::rc::Rc;

use rebound_net::HostId;
use tokio::net::TcpStream;
use tokio::sync::mpsc::unbounded_channel;

use crate::live::context::Stage;
use crate::live::net::listener::Door;
use crate::live::net::relay::{Lane, Road, collect, hand_over, read, write_all};
use crate::live::process::server::Server;
use crate::recording::{Event as LineEvent, Way};

/// The parameters of one proxied connection.
pub(crate) struct Link {
    /// The connection's number at this proxy.
    pub number: u32,
    /// The connecting host and the accepting host.
    pub ends: (HostId, HostId),
    /// The proxy's name in the recording, or `None` if it is not recorded.
    pub who: Option<String>,
    /// The port of the process behind the proxy.
    pub port: u16,
}

/// Accepts connections until the run ends. `link_from` maps a peer address to its connection's
/// parameters, or to `None` to close the connection.
///
/// While the process behind the proxy is dead, connections are refused, as its own port would do.
/// This matters because a node whose connection fails only after it was established counts the time
/// since the last reply differently (`clusterLinkConnectHandler`).
pub(crate) async fn serve(
    stage: &Rc<Stage>,
    (whose, server): (&str, &RefCell<Server>),
    mut door: Door,
    mut link_from: impl FnMut(IpAddr) -> Option<Link>,
) {
    loop {
        let runs = server.borrow_mut().runs();
        if let Err(error) = door.set(runs) {
            let port = door.port();
            stage.fail(format!("{whose}'s port {port} was taken: {error}"));
            return;
        }
        if let Some((stream, peer)) = door.guest(&stage.paths).await
            && let Some(link) = link_from(peer.ip())
        {
            tokio::task::spawn_local(carry(stage.clone(), link, stream));
        }
    }
}

/// Forwards both directions until one end closes.
pub(crate) async fn carry(stage: Rc<Stage>, link: Link, near: TcpStream) {
    let held = stage.paths.open(link.ends.0, link.ends.1);
    let road = stage.road(link.ends);
    let say = |event| {
        if let Some(who) = &link.who {
            stage.line(who, event);
        }
    };
    let number = link.number;
    let Some(first) = opened(road, &near).await else {
        let dir = Way::C2s;
        say(LineEvent::PxClose { link: number, dir });
        return;
    };
    let far = match TcpStream::connect((Ipv4Addr::LOCALHOST, link.port)).await {
        Ok(far) => far,
        Err(error) => {
            let err = error.to_string();
            say(LineEvent::PxTargetError { link: number, err });
            // The process has started but is not listening yet.
            let _ = near.set_zero_linger();
            return;
        }
    };
    let _ = (near.set_nodelay(true), far.set_nodelay(true));
    let [there, here] = road.lanes();
    let ended = async {
        tokio::select! {
            biased;
            () = one_way(there, (first, &near), &far) => Way::C2s,
            () = one_way(here, (Vec::new(), &far), &near) => Way::S2c,
        }
    };
    tokio::select! {
        biased;
        () = held.reset.notified() => {
            let why = "cut".to_owned();
            say(LineEvent::PxCut { link: number, why });
            sever(road, near, far).await;
        }
        dir = ended => say(LineEvent::PxClose { link: number, dir }),
    }
}

async fn one_way(lane: Lane<'_>, from: (Vec<u8>, &TcpStream), to: &TcpStream) {
    let (sender, receiver) = unbounded_channel();
    let collected = collect(lane, from, sender, async |_| ());
    let handed = hand_over(lane, receiver, async |parcel, _| {
        write_all(to, &parcel.bytes).await
    });
    tokio::join!(collected, handed);
}

/// Resets both ends of a connection, each after its direction's latency. Data in flight is lost.
pub(crate) async fn sever(road: Road<'_>, near: TcpStream, far: TcpStream) {
    let [forward, backward] = road.lanes();
    let far = async {
        forward.pass().await;
        let _ = far.set_zero_linger();
        drop(far);
    };
    let near = async {
        backward.pass().await;
        let _ = near.set_zero_linger();
        drop(near);
    };
    tokio::join!(far, near);
}

/// Waits for the emulated TCP handshake, although the real one with the proxy has succeeded.
/// Returns the bytes received meanwhile, or `None` if the connecting side has given up.
pub(crate) async fn opened(road: Road<'_>, near: &TcpStream) -> Option<Vec<u8>> {
    let mut open = std::pin::pin!(road.shake_hands());
    let mut said = Vec::new();
    let mut buffer = [0; 4096];
    loop {
        tokio::select! {
            biased;
            () = &mut open => return Some(said),
            length = read(near, &mut buffer) => match length {
                Ok(length @ 1..) => said.extend_from_slice(&buffer[..length]),
                Ok(0) | Err(_) => return None,
            },
        }
    }
}
