//! The part of the DNS message format (RFC 1035, section 4.1) that a stub resolver needs.

use std::net::Ipv4Addr;

use rebound_engine::Duration;

const HEADER_BYTES: usize = 12;
const RECORD_BYTES: usize = 16;
const MAX_MESSAGE_BYTES: usize = 512;
const MAX_NAME_BYTES: usize = 255;
/// The type `A` and the class `IN`.
const IPV4_ADDRESS: [u8; 4] = [0, 1, 0, 1];

/// A standard query with one question.
pub(super) struct DnsQuestion<'a> {
    pub(super) name: String,
    pub(super) asks_for_ipv4: bool,
    /// The header and the question, which the response repeats.
    bytes: &'a [u8],
}

impl DnsQuestion<'_> {
    /// Returns `None` for any other message.
    pub(super) fn parse(message: &[u8]) -> Option<DnsQuestion<'_>> {
        // The upper five bits of the third byte are the response flag and the opcode.
        let [_, _, 0..8, _, 0, 1, ..] = message else {
            return None;
        };

        // The name is a sequence of labels, each after its length, and ends with a length of zero.
        let mut labels = Vec::new();
        let mut at = HEADER_BYTES;
        while let length @ 1.. = usize::from(*message.get(at)?) {
            labels.push(String::from_utf8_lossy(message.get(at + 1..=at + length)?));
            at += 1 + length;
            if length > 63 || at >= HEADER_BYTES + MAX_NAME_BYTES {
                return None;
            }
        }

        let bytes = message.get(..=at + IPV4_ADDRESS.len())?;
        Some(DnsQuestion {
            name: labels.join("."),
            asks_for_ipv4: bytes.ends_with(&IPV4_ADDRESS),
            bytes,
        })
    }

    /// Encodes the response for a name with these addresses, or `NXDOMAIN` if it has none.
    /// Addresses that do not fit a datagram are left out.
    pub(super) fn response(&self, addresses: &[Ipv4Addr], ttl: Duration) -> Vec<u8> {
        const RESPONSE: u8 = 0x80;
        const RECURSION_DESIRED: u8 = 0x01;
        const RECURSION_AVAILABLE: u8 = 0x80;
        const NXDOMAIN: u8 = 3;
        const POINTER_TO_QUESTION: [u8; 2] = [0xc0, HEADER_BYTES as u8];
        let room = (MAX_MESSAGE_BYTES - self.bytes.len()) / RECORD_BYTES;
        let count = if self.asks_for_ipv4 {
            addresses.len().min(room)
        } else {
            0
        };
        let seconds = (ttl.as_nanos() / Duration::secs(1).as_nanos()) as u32;
        let mut message = self.bytes.to_vec();
        message[2] = RESPONSE | (message[2] & RECURSION_DESIRED);
        message[3] = RECURSION_AVAILABLE | if addresses.is_empty() { NXDOMAIN } else { 0 };
        // The numbers of answers, authorities and additional records.
        message[6..HEADER_BYTES].copy_from_slice(&[0, count as u8, 0, 0, 0, 0]);
        for address in &addresses[..count] {
            message.extend(POINTER_TO_QUESTION);
            message.extend(IPV4_ADDRESS);
            message.extend(seconds.to_be_bytes());
            message.extend(4_u16.to_be_bytes());
            message.extend(address.octets());
        }
        message
    }
}
