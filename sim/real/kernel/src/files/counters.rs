//! The counters behind eventfds and timerfds.

use rustix::io::Errno;

use super::{EmulatedFileKind, FileId, OpenFileTable};

/// The largest value of an eventfd.
pub(super) const MAX_COUNT: u64 = u64::MAX - 1;

/// A counter that is readable while it is not zero.
#[derive(Debug, Default)]
pub(crate) struct EmulatedCounter {
    pub(crate) value: u64,
    /// True if a read takes one unit instead of all (`EFD_SEMAPHORE`).
    pub(crate) is_semaphore: bool,
}

impl EmulatedCounter {
    /// Serves a read.
    pub(crate) fn take(&mut self) -> Result<u64, Errno> {
        let taken = match self.value {
            0 => return Err(Errno::AGAIN),
            _ if self.is_semaphore => 1,
            all => all,
        };
        self.value -= taken;
        Ok(taken)
    }
}

impl OpenFileTable {
    pub(crate) fn counter(&mut self, id: FileId) -> Option<&mut EmulatedCounter> {
        let EmulatedFileKind::Counter(counter) = &mut self.open_mut(id)?.kind else {
            return None;
        };
        Some(counter)
    }

    /// Serves a write to an eventfd.
    pub(crate) fn write_counter(&mut self, id: FileId, amount: u64) -> Result<usize, Errno> {
        if amount > MAX_COUNT {
            return Err(Errno::INVAL);
        }
        let counter = self.counter(id).ok_or(Errno::INVAL)?;
        if counter.value > MAX_COUNT - amount {
            return Err(Errno::AGAIN);
        }
        self.add_to_counter(id, amount);
        Ok(size_of::<u64>())
    }

    pub(crate) fn add_to_counter(&mut self, id: FileId, amount: u64) {
        if let Some(counter) = self.counter(id) {
            counter.value = counter.value.saturating_add(amount);
            self.notify(id);
        }
    }
}
