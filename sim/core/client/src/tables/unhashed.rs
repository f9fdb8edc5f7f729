//! A wrapper that leaves indexes and caches out of the hash of a client's state.

use std::hash::{Hash, Hasher};

/// A value that is left out of the hash. Clients that differ only in such values behave alike, so
/// the model checker treats them as one state.
#[derive(Copy, Clone, Debug, Default)]
pub(super) struct ExcludedFromHash<T>(pub T);

impl<T> Hash for ExcludedFromHash<T> {
    fn hash<H: Hasher>(&self, _: &mut H) {}
}
