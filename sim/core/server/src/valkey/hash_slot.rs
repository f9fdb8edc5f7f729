//! Cluster hash slots (8.0.1, `keyHashSlot` in cluster.c, and crc16.c).

use derive_more::Display;
use rebound_engine::hashed;

/// The number of hash slots (`CLUSTER_SLOTS`).
pub const HASH_SLOTS: u16 = 16_384;

/// The first key number for keys that real clients name. The number of such a key encodes its slot.
pub(super) const NAMED_KEYS: u32 = 1 << 31;

/// A cluster hash slot, below [`HASH_SLOTS`]. It is unrelated to `ConnSlot`, a connection.
#[derive(Copy, Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct HashSlot(pub u16);

hashed!(struct HashSlot(number));

/// An inclusive range of hash slots.
#[derive(Copy, Clone, Debug, PartialEq, Eq, Hash, Display)]
#[display("{}-{}", first.0, last.0)]
pub struct SlotRange {
    /// The first slot.
    pub first: HashSlot,
    /// The last slot, inclusive.
    pub last: HashSlot,
}

hashed!(struct SlotRange { first, last });

impl SlotRange {
    pub(super) const ALL: SlotRange = SlotRange {
        first: HashSlot(0),
        last: HashSlot(HASH_SLOTS - 1),
    };

    /// Returns whether the range contains `slot`.
    #[inline]
    pub fn contains(self, slot: HashSlot) -> bool {
        self.first <= slot && slot <= self.last
    }

    pub(super) fn overlaps(self, other: SlotRange) -> bool {
        self.first <= other.last && other.first <= self.last
    }

    /// Returns the number of slots.
    pub fn count(self) -> u32 {
        u32::from(self.last.0 - self.first.0) + 1
    }

    pub(super) fn iter(self) -> impl Iterator<Item = HashSlot> {
        (self.first.0..=self.last.0).map(HashSlot)
    }
}

impl From<HashSlot> for SlotRange {
    fn from(slot: HashSlot) -> SlotRange {
        SlotRange {
            first: slot,
            last: slot,
        }
    }
}

impl HashSlot {
    /// Returns the slot of a key. If the key has a non-empty `{…}` hash tag, only the tag is
    /// hashed.
    pub fn of(text: &[u8]) -> HashSlot {
        let tag = text.iter().position(|byte| *byte == b'{').and_then(|open| {
            let rest = &text[open + 1..];
            let len = rest.iter().position(|byte| *byte == b'}')?;
            (len > 0).then(|| &rest[..len])
        });
        HashSlot(crc16(tag.unwrap_or(text)) % HASH_SLOTS)
    }

    /// Returns the number of the `nth` key (from zero) that real clients name in this slot, or
    /// `None` beyond 131,072 keys.
    pub fn named_key(self, nth: u32) -> Option<u32> {
        let before = nth.checked_mul(HASH_SLOTS.into())?;
        before.checked_add(NAMED_KEYS + u32::from(self.0))
    }

    /// Returns the slot of key number `key`. Its name is `{tag}:key`, where the tag is `key /
    /// keys_per_tag`, so that many consecutive keys share a slot.
    #[inline]
    pub fn of_key(key: u32, keys_per_tag: u32) -> HashSlot {
        if key >= NAMED_KEYS {
            return HashSlot(key as u16 % HASH_SLOTS);
        }
        let tag = key / keys_per_tag;
        let crc = FIRST_TAGS.get(tag as usize).copied();
        HashSlot(crc.unwrap_or_else(|| crc16_of_number(tag)) % HASH_SLOTS)
    }
}

/// Precomputed checksums of the tags that most scenarios use.
static FIRST_TAGS: [u16; 4_096] = {
    let mut sums = [0; 4_096];
    let mut tag = 0;
    while tag < sums.len() {
        sums[tag] = crc16_of_number(tag as u32);
        tag += 1;
    }
    sums
};

/// Returns the [`crc16`] of a number's decimal digits.
const fn crc16_of_number(number: u32) -> u16 {
    let before = if number < 10 {
        0
    } else {
        crc16_of_number(number / 10)
    };
    crc16_step(before, b'0' + (number % 10) as u8)
}

/// CRC16 with polynomial 0x1021 (XMODEM), as in the cluster specification.
#[inline]
fn crc16(bytes: &[u8]) -> u16 {
    bytes.iter().copied().fold(0, crc16_step)
}

const fn crc16_step(crc: u16, byte: u8) -> u16 {
    (crc << 8) ^ CRC16[((crc >> 8) as u8 ^ byte) as usize]
}

static CRC16: [u16; 256] = crc16_table();

const fn crc16_table() -> [u16; 256] {
    let mut table = [0; 256];
    let mut byte = 0;
    while byte < 256 {
        let mut crc = (byte as u16) << 8;
        let mut bit = 0;
        while bit < 8 {
            crc = if crc & 0x8000 == 0 {
                crc << 1
            } else {
                (crc << 1) ^ 0x1021
            };
            bit += 1;
        }
        table[byte] = crc;
        byte += 1;
    }
    table
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The specification's own check value, and slots that `CLUSTER KEYSLOT` is documented to
    /// give.
    #[test]
    fn known_slots() {
        assert_eq!(crc16(b"123456789"), 0x31c3);
        assert_eq!(HashSlot::of(b"foo"), HashSlot(12_182));
        assert_eq!(HashSlot::of(b"somekey"), HashSlot(11_058));
        assert_eq!(HashSlot::of(b"foo{hash_tag}"), HashSlot(2_515));
        assert_eq!(HashSlot::of(b"foo{}{bar}"), HashSlot(8_363));
        assert_eq!(HashSlot::of(b"foo{{bar}}zap"), HashSlot::of(b"{bar"));
    }

    #[test]
    fn a_named_key_keeps_its_slot() {
        for slot in [0, 7, HASH_SLOTS - 1].map(HashSlot) {
            let slot_of = |nth| slot.named_key(nth).map(|key| HashSlot::of_key(key, 10));
            let slots = [0, 131_071, 131_072].map(slot_of);
            assert_eq!(slots, [Some(slot), Some(slot), None]);
        }
    }

    #[test]
    fn a_numbered_key_has_the_slot_of_its_text() {
        for key in [0, 1, 9, 10, 99, 12_345, NAMED_KEYS - 1] {
            for keys_per_tag in [1, 10] {
                let text = format!("{{{}}}:{key}", key / keys_per_tag);
                assert_eq!(
                    HashSlot::of(text.as_bytes()),
                    HashSlot::of_key(key, keys_per_tag)
                );
            }
        }
    }
}
