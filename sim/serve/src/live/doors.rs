//! Ports that accept connections while their simulated process does, and refuse them otherwise.

use std::io;
use std::net::SocketAddr;

use mio::net::{TcpListener, TcpStream};
use mio::{Interest, Registry, Token};
use socket2::{Domain, Socket, Type};

use crate::setting::HOST;

/// `tcp-backlog`
const BACKLOG: i32 = 511;

/// A port on loopback.
#[derive(Debug)]
pub(super) struct Door {
    pub port: u16,
    token: Token,
    listener: Option<TcpListener>,
    /// While it is shut: a socket that does not listen, so that the port is given to nobody else.
    placeholder: Option<Socket>,
}

fn bound(port: u16) -> io::Result<Socket> {
    let socket = Socket::new(Domain::IPV4, Type::STREAM, None)?;
    socket.set_reuse_address(true)?;
    socket.set_nonblocking(true)?;
    socket.bind(&SocketAddr::from((HOST, port)).into())?;
    Ok(socket)
}

impl Door {
    /// Listens at a port, or at any that is free if it is zero.
    pub(super) fn new(port: u16, token: Token, registry: &Registry) -> io::Result<Door> {
        let mut door = Door {
            port,
            token,
            listener: None,
            placeholder: None,
        };
        door.set_open(true, registry)?;
        Ok(door)
    }

    pub(super) fn set_open(&mut self, open: bool, registry: &Registry) -> io::Result<()> {
        let changed = match (open, &self.listener) {
            (true, None) => self.open(registry),
            (false, Some(_)) => {
                self.listener = None;
                bound(self.port).map(|socket| self.placeholder = Some(socket))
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
            .map_or_else(|| bound(self.port), Ok)?;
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
