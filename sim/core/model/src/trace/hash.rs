//! The trace hash: a streaming XXH3-128 over the bytes of all records.

use rebound_engine::{MAX_RECORD_BYTES, Time, TraceHashable};
use rebound_net::HostId;
use twox_hash::xxhash3_128::{DEFAULT_SECRET_LENGTH, RawHasher, SecretBuffer};
use xxhash_rust::xxh3::xxh3_64;

use super::Event;
use rebound_client::{self as client, ClientId};
use rebound_server::valkey::{self, Message, NodeId};

/// The size of the input buffer. Longer inputs hash faster per byte, and this is exactly eight of
/// XXH3's 256-byte blocks.
const BUFFER_BYTES: usize = 2_048;

/// A running hash of a trace.
///
/// Each event type defines its bytes through [`TraceHashable`]. Different sequences of records have
/// different bytes.
pub struct TraceHasher {
    state: RawHasher<&'static [u8; DEFAULT_SECRET_LENGTH]>,
    buffer: [u8; BUFFER_BYTES + MAX_RECORD_BYTES],
    used: usize,
}

impl Default for TraceHasher {
    fn default() -> Self {
        TraceHasher {
            state: RawHasher::new(SecretBuffer::default()),
            buffer: [0; BUFFER_BYTES + MAX_RECORD_BYTES],
            used: 0,
        }
    }
}

impl TraceHasher {
    /// Restarts the hash.
    pub fn reset(&mut self) {
        *self = TraceHasher::default();
    }

    /// Adds one record.
    pub fn absorb(&mut self, at: Time, event: &Event) {
        self.absorb_parts(at, &(), &(), event);
    }

    /// Adds a line of a real server's log.
    pub(crate) fn absorb_log(&mut self, at: Time, host: HostId, line: &str) {
        self.absorb_parts(at, &u8::MAX, &host, &xxh3_64(line.as_bytes()));
    }

    /// Equivalent to `absorb` of an [`Event::Net`], without building one.
    #[inline(always)]
    pub(crate) fn absorb_net(&mut self, at: Time, event: &rebound_net::TcpEvent<Message>) {
        self.absorb_parts(at, &0_u8, &(), event);
    }

    /// Equivalent to `absorb` of an [`Event::Node`], without building one.
    #[inline(always)]
    pub(crate) fn absorb_node(&mut self, at: Time, id: NodeId, event: &valkey::ServerEvent) {
        self.absorb_parts(at, &1_u8, &id, event);
    }

    /// Equivalent to `absorb` of an [`Event::Client`], without building one.
    #[inline(always)]
    pub(crate) fn absorb_client(&mut self, at: Time, id: ClientId, event: &client::ClientEvent) {
        self.absorb_parts(at, &2_u8, &id, event);
    }

    #[inline(always)]
    fn absorb_parts(
        &mut self,
        at: Time,
        variant: &impl TraceHashable,
        source: &impl TraceHashable,
        what: &impl TraceHashable,
    ) {
        // `used` is always below `BUFFER_BYTES`. The remainder proves that to the compiler, which
        // drops the bounds checks.
        if let Some(bytes) = self.buffer[self.used % BUFFER_BYTES..].first_chunk_mut() {
            let next = at.put(bytes, 0);
            let next = variant.put(bytes, next);
            let next = source.put(bytes, next);
            self.used += what.put(bytes, next);
        }
        if self.used >= BUFFER_BYTES {
            self.flush();
        }
    }

    /// Returns the hash of all records so far.
    pub fn finish(&mut self) -> u128 {
        self.state.write(&self.buffer[..self.used]);
        self.used = 0;
        self.state.finish_128()
    }

    #[cold]
    fn flush(&mut self) {
        self.state.write(&self.buffer[..BUFFER_BYTES]);
        self.buffer.copy_within(BUFFER_BYTES..self.used, 0);
        self.used -= BUFFER_BYTES;
    }
}

#[cfg(test)]
mod tests {
    use std::collections::{BTreeMap, BTreeSet};

    use super::*;
    use crate::trace::Record;
    use rebound_client::{ClientEvent, ClientId, WriteRange, WrittenKeys};
    use rebound_engine::RandomChooser;
    use rebound_server::valkey::CommandKind;

    fn issued(at: u64, command: u32) -> Record {
        let event = Event::Client(
            ClientId(3),
            ClientEvent::Issued {
                command,
                kind: CommandKind::Get,
                writes: WriteRange::NONE,
                keys: WrittenKeys::one(0),
                queued_us: 0,
            },
        );
        Record {
            at: Time(at),
            event,
        }
    }

    fn hash(records: &[Record]) -> u128 {
        let mut hash = TraceHasher::default();
        for record in records {
            hash.absorb(record.at, &record.event);
        }
        hash.finish()
    }

    /// Pinned: a change here changes every trace hash.
    #[test]
    fn a_trace_has_a_known_hash() {
        let records: Vec<_> = (0..100).map(|n| issued(n * 7, n as u32)).collect();
        assert_eq!(
            format!("{:032x}", hash(&records)),
            "914d8b2d05cfe26d62fa4e7be0d98663"
        );
    }

    #[test]
    fn time_order_and_content_count() {
        let base = hash(&[issued(1, 1), issued(2, 2)]);
        assert_ne!(base, hash(&[issued(2, 2), issued(1, 1)]));
        assert_ne!(base, hash(&[issued(1, 1), issued(2, 3)]));
        assert_ne!(base, hash(&[issued(1, 1)]));
        assert_eq!(base, hash(&[issued(1, 1), issued(2, 2)]));
    }

    #[test]
    fn a_note_is_hashed_as_its_record_is() {
        let mut chooser = RandomChooser::default();
        let stream = chooser.stream("records");
        chooser.reset(1);
        let [mut whole, mut parts] = [TraceHasher::default(), TraceHasher::default()];
        for at in (0..1_000).map(Time) {
            let event = Event::any(&mut |bound| chooser.below(stream, "value", bound));
            whole.absorb(at, &event);
            match &event {
                Event::Net(event) => parts.absorb_net(at, event),
                Event::Node(id, event) => parts.absorb_node(at, *id, event),
                Event::Client(id, event) => parts.absorb_client(at, *id, event),
                Event::Sentinel { .. } | Event::Fault { .. } => parts.absorb(at, &event),
            }
        }
        assert_eq!(whole.finish(), parts.finish());
    }

    fn bytes(record: &Record) -> Vec<u8> {
        let mut bytes = [0xaa; MAX_RECORD_BYTES];
        let at = record.at.put(&mut bytes, 0);
        let end = record.event.put(&mut bytes, at);
        bytes[..end].to_vec()
    }

    /// Generates every kind of record with small and boundary values. No encoding may equal
    /// another, or be a prefix of one.
    #[test]
    #[ignore = "large: looks for collisions among 400,000 records"]
    fn different_records_have_different_bytes() {
        let mut chooser = RandomChooser::default();
        let stream = chooser.stream("records");
        chooser.reset(1);
        let mut draw = |bound: u64| chooser.below(stream, "value", bound);
        let mut kinds = BTreeSet::new();
        let mut all: BTreeMap<Vec<u8>, Record> = BTreeMap::new();
        for _ in 0..400_000 {
            let record = Record {
                at: Time(draw(2)),
                event: Event::any(&mut draw),
            };
            // Stripping the digits leaves the names of the variants.
            let told = format!("{:?}", record.event);
            kinds.insert(told.replace(|c: char| c.is_ascii_digit(), ""));
            if let Some(other) = all.insert(bytes(&record), record) {
                assert_eq!(record, other);
            }
        }
        for message in [
            "Psync",
            "FullResync",
            "SlotsMoved",
            "Moved",
            "HandOver",
            "Ended",
            "Bus",
        ] {
            assert!(kinds.iter().any(|kind| kind.contains(message)), "{message}");
        }
        let neighbours = all.keys().zip(all.keys().skip(1));
        for (one, other) in neighbours {
            assert!(
                !other.starts_with(one),
                "{:?} begins {:?}",
                all[one],
                all[other]
            );
        }
    }
}
