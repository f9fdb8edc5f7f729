//! What a client keeps only to find things faster.

use std::hash::{Hash, Hasher};

/// It is not hashed: clients that differ only in it do the same, and are one state to the explorer.
#[derive(Copy, Clone, Debug, Default)]
pub(super) struct Derived<T>(pub T);

impl<T> Hash for Derived<T> {
    fn hash<H: Hasher>(&self, _: &mut H) {}
}
