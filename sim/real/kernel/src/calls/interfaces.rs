//! The network interfaces of a machine, `lo` and `eth0`, as netlink and `ioctl`
//! describe them. Libraries derive client IDs from them.

use std::net::{Ipv4Addr, SocketAddrV4};

use rustix::io::Errno;

use super::{CallResult, Caller};
use crate::error::{CallError, unsupported};
use crate::files::encode_address;
use crate::memory::Address;

const PREFIX_LENGTH: u8 = 8;

struct NetworkInterface {
    index: u32,
    /// With its terminator.
    name: &'static [u8],
    hardware_type: u16,
    hardware_address: [u8; 6],
    flags: i32,
    address: Ipv4Addr,
}

fn interfaces_of(address: Ipv4Addr) -> [NetworkInterface; 2] {
    let flags = libc::IFF_UP | libc::IFF_RUNNING;
    // A locally administered prefix, followed by the IP address.
    let mut hardware_address = [2; 6];
    hardware_address[2..].copy_from_slice(&address.octets());
    [
        NetworkInterface {
            index: 1,
            name: b"lo\0",
            hardware_type: libc::ARPHRD_LOOPBACK,
            hardware_address: [0; 6],
            flags: flags | libc::IFF_LOOPBACK,
            address: Ipv4Addr::LOCALHOST,
        },
        NetworkInterface {
            index: 2,
            name: b"eth0\0",
            hardware_type: libc::ARPHRD_ETHER,
            hardware_address,
            flags,
            address,
        },
    ]
}

fn encode_ip(ip: Ipv4Addr) -> [u8; 8] {
    encode_address(SocketAddrV4::new(ip, 0)).to_le_bytes()
}

/// Appends a `struct rtattr`.
fn push_attribute(message: &mut Vec<u8>, kind: u16, value: &[u8]) {
    message.extend((4 + value.len() as u16).to_le_bytes());
    message.extend(kind.to_le_bytes());
    message.extend(value);
    message.resize(message.len().next_multiple_of(4), 0);
}

impl NetworkInterface {
    /// Returns the type and the body of the netlink message with its `struct ifinfomsg`.
    fn link_message(&self) -> (u16, Vec<u8>) {
        let header = [
            u32::from(self.hardware_type) << 16,
            self.index,
            self.flags as u32,
            0,
        ];
        let mut body = header.map(u32::to_le_bytes).concat();
        push_attribute(&mut body, libc::IFLA_IFNAME, self.name);
        push_attribute(&mut body, libc::IFLA_ADDRESS, &self.hardware_address);
        (libc::RTM_NEWLINK, body)
    }

    /// Returns the type and the body of the netlink message with its `struct ifaddrmsg`.
    fn address_message(&self) -> (u16, Vec<u8>) {
        let mut body = [
            [libc::AF_INET as u8, PREFIX_LENGTH, 0, 0],
            self.index.to_le_bytes(),
        ]
        .concat();
        push_attribute(&mut body, libc::IFA_ADDRESS, &self.address.octets());
        push_attribute(&mut body, libc::IFA_LABEL, self.name);
        (libc::RTM_NEWADDR, body)
    }

    /// Returns a `struct ifreq` with its name and `value`.
    fn to_ifreq(&self, value: &[u8]) -> [u8; size_of::<libc::ifreq>()] {
        let mut request = [0; size_of::<libc::ifreq>()];
        request[..self.name.len()].copy_from_slice(self.name);
        request[libc::IFNAMSIZ..][..value.len()].copy_from_slice(value);
        request
    }
}

/// Returns the datagram that answers a netlink request.
pub(super) fn answer_netlink(own_address: Ipv4Addr, request: &[u8]) -> Result<Vec<u8>, CallError> {
    // `struct nlmsghdr`: the length, the type, the flags, the sequence number, the port ID.
    let header: &[u8; 16] = request.first_chunk().ok_or(Errno::INVAL)?;
    let describe = match u16::from_le_bytes([header[4], header[5]]) {
        libc::RTM_GETLINK => NetworkInterface::link_message,
        libc::RTM_GETADDR => NetworkInterface::address_message,
        kind => return unsupported(format!("netlink request {kind}")),
    };

    let done = (libc::NLMSG_DONE as u16, vec![0; 4]);
    let mut reply = Vec::new();
    for (kind, body) in interfaces_of(own_address)
        .iter()
        .map(describe)
        .chain([done])
    {
        // Each message has a header with the request's sequence number.
        reply.extend(((header.len() + body.len()) as u32).to_le_bytes());
        reply.extend(
            [kind, libc::NLM_F_MULTI as u16]
                .map(u16::to_le_bytes)
                .concat(),
        );
        reply.extend([&header[8..12], &[0; 4], &body].concat());
    }
    Ok(reply)
}

/// Serves an `ioctl` that asks about interfaces. Any other fails with `ENOTTY`.
pub(super) fn interface_ioctl(
    caller: &mut impl Caller,
    request: u64,
    argument: Address,
) -> CallResult {
    let interfaces = interfaces_of(caller.files().address());
    let value_of: fn(&NetworkInterface) -> Vec<u8> = match request {
        libc::SIOCGIFCONF => {
            let [capacity, buffer] = caller.memory().read_words(argument)?;
            let entries =
                interfaces.map(|interface| interface.to_ifreq(&encode_ip(interface.address)));
            // A null buffer asks for the length.
            let room = if buffer == 0 {
                entries.len()
            } else {
                capacity as u32 as usize / size_of::<libc::ifreq>()
            };
            let bytes = entries[..room.min(entries.len())].as_flattened();
            caller.memory().write(buffer, bytes)?;
            return caller.succeed_with(argument, &(bytes.len() as u32).to_le_bytes());
        }
        libc::SIOCGIFINDEX => |interface| interface.index.to_le_bytes().into(),
        libc::SIOCGIFFLAGS => |interface| interface.flags.to_le_bytes().into(),
        libc::SIOCGIFADDR => |interface| encode_ip(interface.address).into(),
        libc::SIOCGIFHWADDR => |interface| {
            [
                &interface.hardware_type.to_le_bytes()[..],
                &interface.hardware_address,
            ]
            .concat()
        },
        libc::SIOCGIFNETMASK => {
            |_| encode_ip(Ipv4Addr::from_bits(!(u32::MAX >> PREFIX_LENGTH))).into()
        }
        libc::SIOCGIFMTU => |_| 1_500_u32.to_le_bytes().into(),
        _ => return Err(Errno::NOTTY.into()),
    };

    // The remaining requests name an interface in a `struct ifreq`, which receives the answer.
    let name = caller.memory().read(argument, libc::IFNAMSIZ)?;
    let interface = (interfaces
        .iter()
        .find(|interface| name.starts_with(interface.name)))
    .ok_or(Errno::NODEV)?;
    caller.succeed_with(argument, &interface.to_ifreq(&value_of(interface)))
}
