//! Cache prefetch hints, shared by the crates of this workspace.
//!
//! A large world does not fit in the cache, so each event would wait for a chain of misses. The
//! queue knows which events are due soon, which allows loading their memory early. Every function
//! takes shared references and returns nothing, so a wrong guess costs time but cannot change a
//! run.

/// The size of a cache line in bytes.
const LINE: usize = 64;

/// A stage of the prefetch pipeline. Each can read, without a miss, what the one before prefetched.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub enum Stage {
    /// The memory that the event itself names.
    First,
    /// The memory one pointer away.
    Second,
    /// The memory two pointers away.
    Third,
    /// The memory three pointers away.
    Fourth,
    /// The memory four pointers away. Only events in a burst reach this stage.
    Fifth,
}

/// Prefetches all of `value`.
#[inline]
pub fn whole<T>(value: &T) {
    beginning(value, size_of::<T>());
}

/// Prefetches the first `bytes` of `value`.
#[inline]
pub fn beginning<T>(value: &T, bytes: usize) {
    let start = std::ptr::from_ref(value).cast::<u8>();
    let ask = |offset| branches::prefetch_read_data::<u8, 1>(start.wrapping_add(offset));
    for line in 0..bytes.div_ceil(LINE) {
        ask(line * LINE);
    }
    // An unaligned value can reach into one more line.
    if align_of::<T>() < bytes.min(LINE) {
        ask(bytes - 1);
    }
}

/// Prefetches `list[index]`, if it exists.
#[inline]
pub fn element<T>(list: &[T], index: usize) {
    if let Some(value) = list.get(index) {
        whole(value);
    }
}

/// Prefetches the first `most` elements of `list`.
#[inline]
pub fn first<T>(list: &[T], most: usize) {
    list.iter().take(most).for_each(whole);
}
