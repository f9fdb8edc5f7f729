//! Finds the process at the other end of a loopback connection, as `ss --processes` does.
//!
//! Linux names the peer's socket (sock_diag(7)), and `/proc` shows which process holds it. The
//! process stays unknown on other systems, if it is another user's, or if it has already closed.

use std::collections::BTreeMap;
use std::io::Read;
use std::net::SocketAddr;

use socket2::{Domain, Protocol, Socket, Type};

use crate::config::HOST;

const AF_NETLINK: i32 = 16;
const NETLINK_SOCK_DIAG: i32 = 4;
const SOCK_DIAG_BY_FAMILY: u16 = 20;
const NLM_F_REQUEST: u16 = 1;
const AF_INET: u8 = 2;
const IPPROTO_TCP: u8 = 6;
/// The size of an `nlmsghdr` with an `inet_diag_req_v2`.
const REQUEST_BYTES: u32 = 72;
/// The position of `idiag_inode` in an `nlmsghdr` with an `inet_diag_msg`.
const INODE_OFFSET: usize = 84;
/// The limit on searches of all processes that find nothing, since each delays the servers.
const MAX_FAILED_SEARCHES: u32 = 20;

/// Numbers the processes of clients in order of appearance.
#[derive(Debug)]
pub(super) struct PeerProcessFinder {
    diagnostics: Option<Socket>,
    /// By process ID.
    numbers: BTreeMap<u32, u32>,
    /// The ID of the process that was found last.
    latest: Option<u32>,
    failed_searches: u32,
}

impl PeerProcessFinder {
    pub(super) fn new() -> PeerProcessFinder {
        let open = || {
            let protocol = Protocol::from(NETLINK_SOCK_DIAG);
            let socket = Socket::new(Domain::from(AF_NETLINK), Type::DGRAM, Some(protocol)).ok()?;
            socket.set_nonblocking(true).ok()?;
            Some(socket)
        };
        PeerProcessFinder {
            diagnostics: cfg!(target_os = "linux").then(open).flatten(),
            numbers: BTreeMap::new(),
            latest: None,
            failed_searches: 0,
        }
    }

    /// Returns the number of the process that has connected from `peer` to our `port`.
    pub(super) fn find(&mut self, peer: SocketAddr, port: u16) -> Option<u32> {
        let target = format!("socket:[{}]", self.socket_inode(peer, port)?);
        let holds = |pid: &u32| {
            newest_entries(&format!("/proc/{pid}/fd")).any(|fd| {
                let link = std::fs::read_link(format!("/proc/{pid}/fd/{fd}"));
                link.is_ok_and(|link| link.as_os_str() == &*target)
            })
        };
        let mut pid = self.latest.filter(holds);
        if pid.is_none() && self.failed_searches < MAX_FAILED_SEARCHES {
            pid = newest_entries("/proc").find(holds);
            self.failed_searches = pid.map_or(self.failed_searches + 1, |_| 0);
        }
        self.latest = Some(pid?);
        let next = self.numbers.len() as u32;
        Some(*self.numbers.entry(pid?).or_insert(next))
    }

    fn socket_inode(&mut self, peer: SocketAddr, port: u16) -> Option<u32> {
        let (SocketAddr::V4(peer), Some(diagnostics)) = (peer, &mut self.diagnostics) else {
            return None;
        };

        let request = [
            &REQUEST_BYTES.to_ne_bytes()[..],
            &SOCK_DIAG_BY_FAMILY.to_ne_bytes(),
            &NLM_F_REQUEST.to_ne_bytes(),
            &[0; 8], // The sequence number and the sender.
            &[AF_INET, IPPROTO_TCP, 0, 0],
            &[0xff; 4], // Any state.
            &peer.port().to_be_bytes(),
            &port.to_be_bytes(),
            &peer.ip().octets(),
            &[0; 12], // An address has room for IPv6.
            &HOST.octets(),
            &[0; 12],
            &[0; 4],    // Any interface.
            &[0xff; 8], // `INET_DIAG_NOCOOKIE`
        ];
        diagnostics.send(&request.concat()).ok()?;

        let mut reply = [0; 512];
        let length = diagnostics.read(&mut reply).ok()?;
        let inode = u32::from_ne_bytes(*reply.get(INODE_OFFSET..length)?.first_chunk()?);
        (reply[4..6] == SOCK_DIAG_BY_FAMILY.to_ne_bytes() && inode != 0).then_some(inode)
    }
}

/// Returns the numeric names in a directory of `/proc`, highest first.
fn newest_entries(directory: &str) -> impl Iterator<Item = u32> + use<> {
    let entries = std::fs::read_dir(directory).into_iter().flatten().flatten();
    let numbers: Vec<u32> = entries
        .filter_map(|entry| entry.file_name().to_str()?.parse().ok())
        .collect();
    numbers.into_iter().rev()
}
