//! Asks the processor for memory before it is needed.
//!
//! A large world does not fit into the cache, and an event would wait for one piece of it after the
//! other. But the queue knows which events come soon. All of this takes shared references and returns
//! nothing, so a wrong guess costs time and cannot change a run.

/// Bytes in a line of the cache.
const LINE: usize = 64;

/// How far the memory of an event has been asked for. An event passes these stages in order, and each
/// can read what the stage before it has asked for without waiting.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub enum Stage {
    /// What the event itself names.
    First,
    /// What that points to.
    Second,
    /// What is two pointers away.
    Third,
    /// What is three pointers away.
    Fourth,
    /// What is four pointers away. Only events in a crowd come this far.
    Fifth,
}

/// Asks for all of a value.
#[inline(always)]
pub fn whole<T>(value: &T) {
    beginning(value, size_of::<T>());
}

/// Asks for the first `bytes` of a value.
#[inline(always)]
pub fn beginning<T>(value: &T, bytes: usize) {
    let start = std::ptr::from_ref(value).cast::<u8>();
    let ask = |offset| branches::prefetch_read_data::<u8, 1>(start.wrapping_add(offset));
    for line in 0..bytes.div_ceil(LINE) {
        ask(line * LINE);
    }
    // It may begin in the middle of a line, and so reach into one more.
    if align_of::<T>() < bytes.min(LINE) {
        ask(bytes - 1);
    }
}

/// Asks for an element of a list, if there is one at `index`.
#[inline(always)]
pub fn element<T>(list: &[T], index: usize) {
    if let Some(value) = list.get(index) {
        whole(value);
    }
}

/// Asks for the first `most` elements of a list.
#[inline(always)]
pub fn first<T>(list: &[T], most: usize) {
    list.iter().take(most).for_each(whole);
}
