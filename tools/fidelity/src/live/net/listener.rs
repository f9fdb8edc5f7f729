//! A proxy's listening port, which can refuse connections while it stays reserved.

use std::io::ErrorKind;
use std::net::{Ipv4Addr, SocketAddr};
use std::time::{Duration, Instant};

use tokio::net::{TcpListener, TcpSocket, TcpStream};

use super::faults::LiveNetworkFaults;
use crate::live::error::LiveError;
use crate::live::process::ports::free_port;

/// The length of the kernel's accept queue.
const BACKLOG: u32 = 1024;

pub(crate) struct ProxyListener {
    port: u16,
    state: ListenerState,
}

enum ListenerState {
    Listening(TcpListener),
    /// The socket is bound but not listening, so connections are refused and the port stays ours.
    Reserved(TcpSocket),
    /// The socket is being replaced.
    Unbound,
}

/// Time for which binding a port that should be free is retried. A forked child holds copies of all
/// our sockets until it execs, including those that we have just closed.
const TIMEOUT: Duration = Duration::from_secs(2);

fn reserve(port: u16) -> std::io::Result<TcpSocket> {
    let until = Instant::now() + TIMEOUT;
    loop {
        let socket = TcpSocket::new_v4()?;
        // Sockets in `TIME_WAIT` must not block the port.
        socket.set_reuseaddr(true)?;
        match socket.bind(SocketAddr::from((Ipv4Addr::LOCALHOST, port))) {
            Err(error) if error.kind() == ErrorKind::AddrInUse && Instant::now() < until => {
                std::thread::sleep(Duration::from_millis(1));
            }
            bound => return bound.map(|()| socket),
        }
    }
}

impl ProxyListener {
    /// Reserves a free port, without listening yet.
    ///
    /// # Errors
    /// Fails if no port is free.
    pub(crate) fn new() -> Result<ProxyListener, LiveError> {
        let port = free_port()?;
        let taken = |error| LiveError::new(format!("port {port}: {error}"));
        let socket = reserve(port).map_err(taken)?;
        Ok(ProxyListener {
            port,
            state: ListenerState::Reserved(socket),
        })
    }

    pub(crate) fn port(&self) -> u16 {
        self.port
    }

    fn listener(&self) -> Option<&TcpListener> {
        match &self.state {
            ListenerState::Listening(listener) => Some(listener),
            ListenerState::Reserved(_) | ListenerState::Unbound => None,
        }
    }

    /// Waits for the next connection. Returns `None` if the path faults change first.
    pub(crate) async fn accept(
        &self,
        paths: &LiveNetworkFaults,
    ) -> Option<(TcpStream, SocketAddr)> {
        let Some(listener) = self.listener() else {
            paths.change().await;
            return None;
        };
        tokio::select! {
            biased;
            () = paths.change() => None,
            accepted = listener.accept() => accepted.ok(),
        }
    }

    /// Starts or stops listening, and returns whether that was a change.
    ///
    /// # Errors
    /// Fails if another process took the port while it was briefly unbound.
    pub(crate) fn set(&mut self, open: bool) -> std::io::Result<bool> {
        if open == self.listener().is_some() {
            return Ok(false);
        }
        self.state = match std::mem::replace(&mut self.state, ListenerState::Unbound) {
            ListenerState::Reserved(socket) => ListenerState::Listening(socket.listen(BACKLOG)?),
            ListenerState::Listening(listener) => {
                drop(listener);
                ListenerState::Reserved(reserve(self.port)?)
            }
            ListenerState::Unbound => ListenerState::Reserved(reserve(self.port)?),
        };
        Ok(true)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use tokio::net::TcpStream;

    #[tokio::test]
    async fn a_reserved_port_refuses_connections() {
        let mut listener = ProxyListener::new().expect("a port");
        let at = (Ipv4Addr::LOCALHOST, listener.port());
        for _ in 0..2 {
            let refused = TcpStream::connect(at).await.expect_err("nobody listens");
            assert_eq!(refused.kind(), std::io::ErrorKind::ConnectionRefused);
            assert!(listener.set(true).expect("a port"));
            assert!(!listener.set(true).expect("a port"));
            TcpStream::connect(at).await.expect("somebody listens");
            assert!(listener.set(false).expect("a port"));
        }
    }
}
