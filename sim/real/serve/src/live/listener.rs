//! Listening sockets that accept connections only while their simulated process does.

use std::io;
use std::net::SocketAddr;

use mio::net::{TcpListener, TcpStream};
use mio::{Interest, Registry, Token};
use socket2::{Domain, Socket, Type};

use crate::config::HOST;

/// `tcp-backlog`
const BACKLOG: i32 = 511;

/// A loopback port that stays reserved while it refuses connections.
#[derive(Debug)]
pub(super) struct PortHoldingListener {
    pub port: u16,
    token: Token,
    listener: Option<TcpListener>,
    /// While the port is closed, a bound socket that keeps other programs from taking it.
    placeholder: Option<Socket>,
}

fn bind_socket(port: u16) -> io::Result<Socket> {
    let socket = Socket::new(Domain::IPV4, Type::STREAM, None)?;
    socket.set_reuse_address(true)?;
    socket.set_nonblocking(true)?;
    socket.bind(&SocketAddr::from((HOST, port)).into())?;
    Ok(socket)
}

impl PortHoldingListener {
    /// Listens on `port`, or on any free port if it is zero.
    pub(super) fn new(
        port: u16,
        token: Token,
        registry: &Registry,
    ) -> io::Result<PortHoldingListener> {
        let mut listener = PortHoldingListener {
            port,
            token,
            listener: None,
            placeholder: None,
        };
        listener.set_open(true, registry)?;
        Ok(listener)
    }

    pub(super) fn set_open(&mut self, open: bool, registry: &Registry) -> io::Result<()> {
        let changed = match (open, &self.listener) {
            (true, None) => self.open(registry),
            (false, Some(_)) => {
                self.listener = None;
                bind_socket(self.port).map(|socket| self.placeholder = Some(socket))
            }
            (true, Some(_)) | (false, None) => Ok(()),
        };
        changed.map_err(|error| {
            io::Error::other(format!("cannot listen at {HOST}:{}: {error}", self.port))
        })
    }

    fn open(&mut self, registry: &Registry) -> io::Result<()> {
        let socket = self
            .placeholder
            .take()
            .map_or_else(|| bind_socket(self.port), Ok)?;
        socket.listen(BACKLOG)?;
        let mut listener = TcpListener::from_std(socket.into());
        registry.register(&mut listener, self.token, Interest::READABLE)?;
        self.port = listener.local_addr()?.port();
        self.listener = Some(listener);
        Ok(())
    }

    pub(super) fn accept(&self) -> io::Result<(TcpStream, SocketAddr)> {
        self.listener
            .as_ref()
            .ok_or(io::ErrorKind::WouldBlock)?
            .accept()
    }
}
