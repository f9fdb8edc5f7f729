//! Deterministic memory estimates, and the release of oversized buffers.
//!
//! The estimates are computed from lengths, not read from the allocator. Otherwise a memory budget could
//! give one seed different results on different machines.

/// Returns the most bytes that a vector of `len` entries takes, assuming that it grows by doubling.
pub fn of_list<T>(len: usize) -> u64 {
    match len {
        0 => 0,
        len => (len.next_power_of_two() as u64).saturating_mul(size_of::<T>() as u64),
    }
}

/// Frees the spare capacity of a reused buffer after a burst, such as a partial resync of millions
/// of writes. Buffers of ordinary size keep theirs.
#[inline]
pub fn release_burst<T>(buffer: &mut Vec<T>) {
    const KEPT_ENTRIES: usize = 1 << 17;
    if buffer.capacity() > KEPT_ENTRIES {
        buffer.shrink_to(KEPT_ENTRIES);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lists_grow_by_doubling() {
        assert_eq!(of_list::<u64>(0), 0);
        assert_eq!(of_list::<u64>(1), 8);
        assert_eq!(of_list::<u64>(1_000), 8 * 1_024);
        let mut list = Vec::new();
        for entry in 0..5_000_u64 {
            list.push(entry);
            let taken = (list.capacity() * size_of::<u64>()) as u64;
            assert!(list.len() < 4 || taken <= of_list::<u64>(list.len()));
        }
    }
}
